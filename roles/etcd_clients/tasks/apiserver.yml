# An API server of Kubernetes in a static pod. kubeadm lets it use only the member on its own host. It gets the other members only while
# that one is away, and the file etcd_client_before has its endpoint meanwhile.
- name: Read the endpoint that the API server had before its member left
  ansible.builtin.slurp:
    src: "{{ etcd_client_before }}"
  register: etcd_client_had
  failed_when: false

- vars:
    own: "{{ ['//127.0.0.1:', '//localhost:', '//[::1]:'] + ['//' ~ etcd_client_own.pair] if etcd_client_own else [] }}"
    present: "{{ (text | regex_findall('--etcd-servers=([^\\s\"'']+)') or ['']) | first | split(',') }}"
    at_first: "{{ etcd_client_had.content | default('') | b64decode | trim or present | join(',') }}"
    is_local: "{{ ',' not in at_first and own | select('in', at_first) | list != [] }}"
    serving: "{{ etcd_client_serving | map(attribute='url') | list }}"
    # another order is no reason for a restart
    etcd_client_servers: "{{ at_first if is_local and etcd_client_own.serves else (present if present | sort == serving | sort else serving) | join(',') }}"
  when: not (is_local and etcd_client_own.serves) or etcd_client_had.content is defined
  block:
    - name: Record the endpoint of the API server
      ansible.builtin.copy:
        content: "{{ at_first }}\n"
        dest: "{{ etcd_client_before }}"
        mode: "0600"
      when: is_local and not etcd_client_own.serves

    - ansible.builtin.import_tasks: other.yml
      when: is_local or etcd_client_is_ours

    - name: Delete the record of the endpoint
      ansible.builtin.file:
        path: "{{ etcd_client_before }}"
        state: absent
      when: is_local and etcd_client_own.serves

    # `kubeadm upgrade` and `kubeadm join` write the manifest from it
    - name: Read the configuration of kubeadm
      ansible.builtin.command:
        argv: "{{ etcd_client_kubectl + ['get', 'configmap', 'kubeadm-config', '-o', 'jsonpath={.data.ClusterConfiguration}'] }}"
      register: etcd_client_kubeadm
      changed_when: false
      failed_when: false    # another tool may have set the API server up
      check_mode: false
      when: not is_local and etcd_client_is_ours

    - name: Update the endpoints in the configuration of kubeadm
      ansible.builtin.command:
        argv: "{{ etcd_client_kubectl + ['patch', 'configmap', 'kubeadm-config', '--type=merge', '-p', {'data': {'ClusterConfiguration': changed | to_nice_yaml(indent=2)}} | to_json] }}"
      vars:
        settings: "{{ etcd_client_kubeadm.stdout | default('') | from_yaml or {} }}"
        changed: "{{ settings | combine({'etcd': {'external': {'endpoints': serving}}}, recursive=true) }}"
      when: settings.etcd.external.endpoints | default(serving) | sort != serving | sort
