# `kubeadm upgrade` and `kubeadm join` write the manifest from the ConfigMap kubeadm-config, so that gets `etcd_new_flags`, too.
- name: Check whether the node belongs to kubeadm
  ansible.builtin.stat:
    path: /etc/kubernetes/admin.conf
    get_checksum: false
  register: etcd_admin_conf

- when: etcd_admin_conf.stat.exists
  vars:
    kubectl: [kubectl, --kubeconfig=/etc/kubernetes/admin.conf, --namespace=kube-system, --request-timeout=30s]
  block:
    - name: Wait until the API server is ready
      etcd_apiserver:
        state: started

    - name: Read the configuration of kubeadm
      ansible.builtin.command:
        argv: "{{ kubectl + ['get', 'configmap', 'kubeadm-config', '--ignore-not-found', '-o', 'jsonpath={.data.ClusterConfiguration}'] }}"
      register: etcd_kubeadm_has
      changed_when: false

    - name: Write the settings into the configuration of kubeadm
      ansible.builtin.command:
        argv: "{{ kubectl + ['patch', 'configmap', 'kubeadm-config', '--type=merge', '--patch-file=/dev/stdin'] }}"
        stdin: "{{ {'data': {'ClusterConfiguration': changed | to_nice_yaml(indent=2)}} | to_json }}"
      vars:
        settings: "{{ etcd_kubeadm_has.stdout | from_yaml or {} }}"
        present: "{{ settings.etcd.local.extraArgs | default({}) }}"
        # an empty value removes its flag
        new: "{{ etcd_new_flags | dict2items(key_name='name') | selectattr('value') | list }}"
        # a mapping up to v1beta3, and a list since
        flags: >-
          {{ (present | dict2items(key_name='name') | rejectattr('name', 'in', etcd_new_flags) | list + new) | items2dict(key_name='name')
             if settings.apiVersion is search('v1beta[123]$') else present | rejectattr('name', 'in', etcd_new_flags) | list + new }}
        changed: "{{ settings | combine({'etcd': settings.etcd | combine({'local': settings.etcd.local | combine({'extraArgs': flags})})}) }}"
      when: settings.etcd.local is defined and changed != settings
