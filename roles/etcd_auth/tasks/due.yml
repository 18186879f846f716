# After a cluster has got new data. If that lacks the authentication of the inventory, the playbook continues with etcd-auth-due.yml.
#
#   etcd_auth_of_new_data   for a plan, which cannot ask the cluster: whether the new data has authentication; none if it keeps its data
- when: etcd_auth | default(false) | bool and inventory_hostname == etcd_speaker
  vars:
    etcd_auth_is_foreseen: "{{ ansible_check_mode and etcd_auth_of_new_data is boolean }}"
    etcd_auth_is_on: "{{ etcd_auth_of_new_data if etcd_auth_is_foreseen else etcd_auth_now.enabled | default(false) }}"
  block:
    - name: Check whether authentication is on
      etcd_client_plan:
        request: auth_state
      register: etcd_auth_now
      when: not etcd_auth_is_foreseen

    - name: Record that authentication has to be turned on
      ansible.builtin.add_host:
        name: "{{ inventory_hostname }}"
        groups: etcd_auth_due
      changed_when: false
      when: not etcd_auth_is_on

    - name: Record that the Patronis need their logins first
      ansible.builtin.add_host:
        name: "{{ item }}"
        groups: etcd_auth_due_logins
      loop: "{{ groups.pgsql | default([]) }}"
      changed_when: false
      when: not etcd_auth_is_on
