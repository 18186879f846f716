# Takes a host out of service. Its units stay enabled or disabled as they are: a condition keeps them from starting.
- name: Check that the others serve without this host
  etcd_client_plan:
    request: drain
    hosts: "{{ [inventory_hostname] if etcd_for_playbook is defined else ansible_play_hosts_all }}"
    inputs: "{{ etcd_for_playbook | default(omit) }}"
  register: etcd_drains

- name: Take the host out
  ansible.builtin.include_tasks: out.yml
  loop: "{{ etcd_drains.turns }}"
  loop_control:
    loop_var: etcd_drain
    label: "{{ etcd_drain.host }}"
