- ansible.builtin.import_tasks: urls.yml

- name: Check that the store fits into the quota
  ansible.builtin.assert:
    that: etcd_setup.configuration_refusal == ''
    fail_msg: "{{ etcd_setup.configuration_refusal }}. /etc/etcd/etcd.conf was not changed"
    quiet: true

- ansible.builtin.import_tasks: settings.yml    # not include_tasks, which makes all hosts wait for each other
  when: etcd_extra_config | length > 0

# The unit deletes this file once the member is ready. If the data is lost later, the member does not start, so it cannot create another cluster.
- name: Allow the member to start without data once
  ansible.builtin.copy:
    content: "new\n"
    dest: /etc/etcd/joining
    owner: root
    group: "{{ etcd_owner }}"
    mode: "0644"
  when: etcd_setup.founds and etcd_runtime == 'systemd' and not etcd_adopted

- name: Write etcd.conf
  ansible.builtin.template:
    src: etcd.conf.j2
    dest: /etc/etcd/etcd.conf
    owner: root
    group: "{{ etcd_owner }}"
    mode: "0640"
    validate: "{{ 'sh -c ' ~ lookup('ansible.builtin.file', role_path ~ '/files/try.sh') | quote ~ ' sh %s ' ~ etcd_program ~ ' ' ~ etcd_owner if etcd_runtime == 'systemd' else omit }}"
  register: etcd_conf_file
  failed_when: etcd_conf_file.failed | default(false) and etcd_conf_file.exit_status is not defined
  when: not etcd_adopted

# `validate` above has started etcd with this configuration: with an invalid value, the member would not come back after a restart.
- name: Check that etcd starts with this configuration
  ansible.builtin.assert:
    that: etcd_conf_file.exit_status | default(0) == 0
    fail_msg: >-
      {{ inventory_hostname }}: etcd does not start with the new configuration: {{ etcd_conf_file.stderr | default('') | trim }}. /etc/etcd/etcd.conf was not changed, and no
      member has restarted. Correct the variable that sets this value (etcd_extra_config, or another one in roles/etcd/defaults/main.yml)
    quiet: true

# If the run is interrupted, the next one sees from /etc/etcd/joined that the data on this host belongs to this member.
- name: Record the ID of the member on this host
  ansible.builtin.copy:
    content: "{{ etcd_entry.id }}\n"
    dest: "/etc/etcd/{{ item }}"
    owner: root
    group: "{{ etcd_owner }}"
    mode: "0644"
  loop: "{{ ['joined', 'joining'] if etcd_runtime == 'systemd' else ['joined'] }}"
  when: etcd_joining and not etcd_setup.has_served
