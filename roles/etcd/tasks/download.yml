- name: Download the release before anything is changed
  ansible.builtin.include_tasks: fetch.yml
  when: etcd_do.download.is_due
