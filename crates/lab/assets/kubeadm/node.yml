# Makes lab hosts ready for kubeadm. A lab host has no cgroup controllers, keyrings or /dev/kmsg, may not raise limits or write kernel
# settings, and has an overlay as its root.
#
#   programs, debs   folders of `programs` and of the packages of containerd
#   images           names of the images to load, with commas
- hosts: all
  gather_facts: false
  become: true
  tasks:
    - name: Write the settings for a lab host
      ansible.builtin.shell:
        cmd: install -D -m {{ '755' if 'sbin' in item.key else '644' }} /dev/stdin {{ item.key }}
        stdin: "{{ item.value }}"
      loop: "{{ files | dict2items }}"
      loop_control: { label: "{{ item.key }}" }
      vars:
        files:
          /usr/local/sbin/runc-lab: |
            #!/usr/bin/python3 -IS
            import json, os, sys
            words = sys.argv[1:]
            if "create" in words:
                bundle = words[words.index("--bundle") + 1]
                with open(bundle + "/config.json") as file:
                    spec = json.load(file)
                for part, key in ("linux", "resources"), ("process", "oomScoreAdj"), ("process", "rlimits"):
                    spec[part].pop(key, None)
                spec["linux"]["cgroupsPath"] = "/kubepods/" + os.path.basename(bundle)
                with open(bundle + "/config.json", "w") as file:
                    json.dump(spec, file)
                words.insert(words.index("create") + 1, "--no-new-keyring")
            os.execv("/usr/sbin/runc", ["runc", "--rootless=true", *words])
          /etc/containerd/config.toml: |
            version = 2
            [plugins."io.containerd.grpc.v1.cri"]
            sandbox_image = "localhost/lab/pause:lab"
            disable_apparmor = true
            restrict_oom_score_adj = true
            cni.bin_dir = "/usr/lib/cni"
            containerd.snapshotter = "native"
            containerd.runtimes.runc = { runtime_type = "io.containerd.runc.v2", options = { BinaryName = "/usr/local/sbin/runc-lab" } }
          # a network for the pods of one node; its bridge is made by the test that needs it
          /etc/cni/net.d/pods.conflist: |
            {"name": "pods", "cniVersion": "0.4.0",
             "plugins": [{"type": "bridge", "bridge": "pods", "ipam": {"type": "host-local", "subnet": "10.10.10.128/26"}}]}
          /etc/systemd/system/containerd.service.d/lab.conf: |
            [Service]
            ExecStartPre=
            OOMScoreAdjust=0
            LimitCORE=
            LimitNPROC=
            LimitNOFILE=4096
          # with protectKernelDefaults, the kubelet only reads these settings: it gets files with the values that it expects
          /usr/local/sbin/kubelet-lab: |
            #!/bin/sh
            ln -sf /dev/null /dev/kmsg
            show() { echo "$2" >"/run/${1#*/}"; mountpoint -q "/proc/sys/$1" || mount --bind -o ro "/run/${1#*/}" "/proc/sys/$1"; }
            show vm/overcommit_memory 1; show vm/panic_on_oom 0; show kernel/panic 10; show kernel/panic_on_oops 1
            . /var/lib/kubelet/kubeadm-flags.env
            cd /etc/kubernetes
            exec kubelet --config /var/lib/kubelet/config.yaml --kubeconfig $PWD/kubelet.conf --bootstrap-kubeconfig $PWD/bootstrap-kubelet.conf $KUBELET_KUBEADM_ARGS
          /etc/systemd/system/kubelet.service: |
            [Service]
            ExecStart=/usr/local/sbin/kubelet-lab
            Restart=always
            RestartSec=5
            [Install]
            WantedBy=multi-user.target

    - name: Copy programs and packages
      ansible.builtin.copy: { src: "{{ item.0 }}/", dest: "{{ item.1 }}", mode: "0755" }
      loop: [["{{ programs }}/bin", /usr/bin], ["{{ debs }}", /root/debs]]

    - name: Copy images
      ansible.builtin.copy: { src: "{{ programs }}/images/{{ item }}.tar", dest: /root/images/, mode: "0644" }
      loop: "{{ images.split(',') }}"

    - name: Look for a member of an external etcd
      ansible.builtin.stat:
        path: /etc/etcd/etcd.conf
      register: external

    - name: Remove the image's own etcd
      ansible.builtin.shell: dpkg -P etcd-server etcd-client && rm -rf /var/lib/etcd
      when: not external.stat.exists

    - name: Install containerd, and load the images
      ansible.builtin.shell: |
        set -e
        dpkg -i --force-confold --force-unsafe-io /root/debs/*.deb
        systemctl daemon-reload; systemctl enable kubelet; systemctl restart containerd
        for image in /root/images/*; do ctr -n k8s.io images import --snapshotter native "$image"; done
        rm -r /root/images /root/debs
