# Stage 3: members trust only the new CA, once it has signed all certificates in use.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: look

- name: Read the member's certificate
  ansible.builtin.slurp:
    src: "{{ etcd_paths.cert | first }}"
  register: etcd_shown
  no_log: true    # the file may have the key, too

- name: Remove the old CA from ca.crt
  etcd_ca:
    directory: "{{ pki_dir }}"
    state: single
    in_use: "{{ dict(ansible_play_hosts | zip(ansible_play_hosts | map('extract', hostvars, ['etcd_shown', 'content']) | map('b64decode'))) }}"
  delegate_to: localhost
  become: false
  run_once: true

- ansible.builtin.import_tasks: roll.yml
