# An API server of Kubernetes in a static pod. The planner decides on its endpoints (crates/etcd/planner/src/clients/kubernetes.rs). kubeadm lets it
# use only the member on its own host; while that one is away, the file etcd_client_before has its endpoint.
- name: Read the endpoint that the API server had before its member left
  etcd_facts:
    data: "{{ etcd_client_before | dirname }}"
    files: ["{{ etcd_client_before }}"]
  register: etcd_client_had

- vars:
    etcd_client_urls: "{{ etcd_client.urls }}"
    etcd_client_recorded: "{{ etcd_client_had.files.values() | join }}"
    etcd_client_kubectl: [kubectl, --kubeconfig=/etc/kubernetes/admin.conf, --namespace=kube-system, --request-timeout=30s]
  when: etcd_client_change.urls != []
  block:
    - name: Record the endpoint of the API server
      ansible.builtin.copy:
        content: "{{ etcd_client_change.records }}\n"
        dest: "{{ etcd_client_before }}"
        mode: "0600"
      when: etcd_client_change.records != ''

    - name: Update the endpoints of {{ etcd_client.what }}
      ansible.builtin.replace:
        path: "{{ etcd_client.file }}"
        regexp: "{{ etcd_client.find }}"
        replace: "{{ etcd_client.with.replace('...', etcd_client_change.urls | join(',')) }}"

    # even if nothing has changed: an earlier run may have been interrupted, and two API servers must not be down at once
    - name: Wait until the new process of the API server is ready
      etcd_apiserver:
        state: started
        wait: "{{ etcd_client_ready }}"
        timeout: "{{ etcd_client_timeout | int * 6 }}"    # the old process may take a minute to end, and the kubelet may delay the new one

    - name: Delete the record of the endpoint
      ansible.builtin.file:
        path: "{{ etcd_client_before }}"
        state: absent
      when: etcd_client_change.forgets

    # `kubeadm upgrade` and `kubeadm join` write the manifest from it
    - name: Read the configuration of kubeadm
      ansible.builtin.command:
        argv: "{{ etcd_client_kubectl + ['get', 'configmap', 'kubeadm-config', '-o', 'jsonpath={.data.ClusterConfiguration}'] }}"
      register: etcd_client_kubeadm
      changed_when: false
      failed_when: false    # another tool may have set the API server up
      check_mode: false
      when: etcd_client_change.is_shared

    - name: Update the endpoints in the configuration of kubeadm
      ansible.builtin.command:
        argv: "{{ etcd_client_kubectl + ['patch', 'configmap', 'kubeadm-config', '--type=merge', '-p', {'data': {'ClusterConfiguration': changed | to_nice_yaml(indent=2)}} | to_json] }}"
      vars:
        settings: "{{ etcd_client_kubeadm.stdout | default('') | from_yaml or {} }}"
        changed: "{{ settings | combine({'etcd': {'external': {'endpoints': etcd_client_change.urls}}}, recursive=true) }}"
      when: settings.etcd.external.endpoints | default(etcd_client_change.urls) | sort != etcd_client_change.urls | sort
