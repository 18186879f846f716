- ansible.builtin.import_tasks: urls.yml

- name: Check that the database fits into the quota
  ansible.builtin.assert:
    that: etcd_setup.configuration_refusal == ''
    fail_msg: "{{ etcd_setup.configuration_refusal }}. /etc/etcd/etcd.conf was not changed"
    quiet: true

- ansible.builtin.import_tasks: settings.yml    # not include_tasks, which makes all hosts wait for each other

- name: Read the configuration of another member, for a host that has none yet
  etcd_facts:
    data: "{{ etcd_data }}"
    files: [/etc/etcd/etcd.conf, /etc/etcd/quorate.json]
  loop: "{{ etcd_configuration_models }}"
  delegate_to: "{{ item }}"
  register: etcd_conf_models
  ignore_unreachable: true
  any_errors_fatal: false   # otherwise an unreachable host would end the play for all hosts, without a message

- ansible.builtin.import_tasks: template.yml

- name: Copy the files that etcd_extra_config names from another member
  ansible.builtin.include_tasks:
    file: named_file.yml
    apply:
      tags: always
  loop: "{{ etcd_named_files }}"
  loop_control:
    loop_var: etcd_named_file
  when: not etcd_adopted

- name: Record the corruption checks of the member
  ansible.builtin.set_fact:
    etcd_checks_written: "{{ etcd_corruption_checks }}"

- name: Copy the company's certificate before the configuration names it
  ansible.builtin.include_tasks:
    file: port_copy.yml
    apply:
      tags: always
  when:
    - etcd_server_ca_file != ''
    - etcd_tls | bool and not etcd_adopted and 'client-port.crt' not in etcd_noted

# The unit deletes this file once the member is ready. If the data is lost later, the member does not start, so it cannot create another cluster.
- name: Allow the member to start without data once
  ansible.builtin.copy:
    content: "new\n"
    dest: "{{ etcd_top }}/etc/etcd/joining"
    owner: "{{ etcd_admin.owner }}"
    group: "{{ etcd_group }}"
    mode: "0644"
  when: etcd_do.conf.founds_unit

# With a value that etcd refuses, the member would not come back after a restart.
- name: Try the configuration
  etcd_trial:
    configuration: "{{ etcd_conf_text }}"
    program: "{{ etcd_program }}"
    user: "{{ etcd_owner }}"
  register: etcd_trial
  timeout: 1800    # a file system may hang
  when: etcd_runner.is_unit and not etcd_adopted

- name: Check that etcd starts with this configuration
  ansible.builtin.assert:
    that: etcd_trial.refusal | default('') == ''
    fail_msg: >-
      {{ inventory_hostname }}: etcd does not start with the new configuration: {{ etcd_trial.refusal | default('') | trim('.') }}. /etc/etcd/etcd.conf was not changed, and no
      member has restarted. Correct the variable that sets this value (etcd_extra_config, or another one of `quorate doc -t role etcd`)
    quiet: true

- name: Note the configuration that the member runs with
  etcd_fallback:
    state: noted
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"
  when: not etcd_adopted and etcd_conf_text | trim != etcd_noted | trim

# Before the configuration, from which these marks are taken if the member is of an earlier release, or is taken over.
- name: Write what the member has to remember
  ansible.builtin.copy:
    content: "{{ etcd_marks | to_nice_json }}\n"
    dest: "{{ etcd_top }}/etc/etcd/quorate.json"
    owner: "{{ etcd_admin.owner }}"
    group: "{{ etcd_group }}"
    mode: "0644"
  when: not etcd_adopted

# A crash or a boot would apply settings that no member has been seen to serve with.
- name: Record whether the file waits for the member's restart
  ansible.builtin.set_fact:
    etcd_conf_waits: >-
      {{ etcd_launches | default(false) and not etcd_adopted and etcd_noted != '' and etcd_seen.verdict | default('') == 'live'
         and (etcd_entry.healthy | default(false) or etcd_entry.learner | default(false)) and etcd_has_new_settings }}

- ansible.builtin.import_tasks: write_conf.yml
  when: not etcd_adopted and not etcd_conf_waits

- ansible.builtin.import_tasks: joined.yml

# etcd would take the log of a former member, and cannot create one in a mount point.
- name: Write the empty log with which the member joins
  etcd_volume:
    action: join
    data: "{{ etcd_data }}"
    process: "{{ etcd_process }}"
    member: "{{ etcd_entry.id }}"
    cluster: "{{ etcd_known.cluster_id }}"
    log: "{{ etcd_wal }}"
  when:
    - etcd_wal != '' and not etcd_adopted
    - "'joining' in etcd_do.conf.id_files"
