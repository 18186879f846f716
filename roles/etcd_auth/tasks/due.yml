# After a cluster has got new data. If that lacks the authentication of the inventory, the playbook continues with etcd-auth.yml.
- when: etcd_auth | default(false) | bool and inventory_hostname == etcd_speaker
  block:
    - name: Check whether authentication is on
      etcd_client_plan:
        request: auth_state
      register: etcd_auth_now
      when: not (ansible_check_mode and etcd_new)    # then the cluster does not exist yet

    - name: Record that authentication has to be turned on
      ansible.builtin.add_host:
        name: "{{ inventory_hostname }}"
        groups: etcd_auth_due
      changed_when: false
      when: not etcd_auth_now.enabled | default(false)

    - name: Record that the Patronis need their logins first
      ansible.builtin.add_host:
        name: "{{ item }}"
        groups: etcd_auth_due_logins
      loop: "{{ groups.pgsql | default([]) }}"
      changed_when: false
      when: not etcd_auth_now.enabled | default(false)
