# Stage 1: creates a second CA, and all members and clients trust both.
- name: Create the new CA, and append it to ca.crt
  etcd_ca:
    directory: "{{ pki_dir }}"
    state: second
    name: "{{ pki_ca_name | default(omit) }}"
    days: "{{ pki_ca_days | default(omit) }}"
    back_days: "{{ pki_back_days | default(omit) }}"
  delegate_to: localhost
  become: false
  run_once: true

- ansible.builtin.import_tasks: roll.yml
