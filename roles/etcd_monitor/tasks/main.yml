# Sets up Prometheus on this host to scrape etcd, with a certificate and alert rules.
- name: Check whether Prometheus is installed
  ansible.builtin.stat:
    path: "{{ etcd_monitor_config }}"
    get_checksum: false
  register: etcd_monitor_there

- name: Check that Prometheus is installed
  ansible.builtin.assert:
    that: etcd_monitor_there.stat.exists
    fail_msg: >-
      {{ etcd_monitor_config }} does not exist on {{ inventory_hostname }}. Nothing was changed there. Install Prometheus (apt install prometheus), or set etcd_monitor_config
    quiet: true

- name: Create the directory for certificate and alert rules
  ansible.builtin.file:
    path: "{{ etcd_monitor_dir }}"
    state: directory
    owner: root
    group: "{{ etcd_monitor_group }}"
    mode: "0750"

- ansible.builtin.import_tasks: certificate.yml

- ansible.builtin.import_tasks: databases.yml

- name: Copy the alert rules
  ansible.builtin.copy:
    src: etcd.rules.yml
    dest: "{{ etcd_monitor_dir }}/rules.yml"
    mode: "0644"
  register: etcd_monitor_rules

- name: Read the configuration of Prometheus
  ansible.builtin.slurp:
    src: "{{ etcd_monitor_config }}"
  register: etcd_monitor_text

- name: Load the alert rules
  ansible.builtin.blockinfile:
    path: "{{ etcd_monitor_config }}"
    marker: "# {mark} rules for etcd, by etcd-monitor.yml"
    insertafter: '^rule_files:'
    block: "{{ etcd_monitor_blocks.rules }}"
    validate: "{{ etcd_monitor_validate }}"
  register: etcd_monitor_loads

# An existing job with the name `etcd` is not changed.
- name: Add the scrape jobs for etcd and Patroni
  ansible.builtin.blockinfile:
    path: "{{ etcd_monitor_config }}"
    marker: "# {mark} job for etcd, by etcd-monitor.yml"
    insertafter: '^scrape_configs:'
    block: "{{ etcd_monitor_blocks.job }}"
    validate: "{{ etcd_monitor_validate }}"
  register: etcd_monitor_scrapes
  when: etcd_monitor_blocks.job != ''

# an earlier run may have been interrupted before the reload
- name: Find configuration files that Prometheus has not loaded yet
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        since=$(systemctl show --timestamp=us+utc -p StateChangeTimestamp --value prometheus) && [ -n "$since" ] || exit 0
        find "$@" -type f -newermt "$since"
      - sh
      - "{{ etcd_monitor_config }}"
      - "{{ etcd_monitor_dir }}/rules.yml"
  register: etcd_monitor_unread
  changed_when: false
  failed_when: false
  check_mode: false

- name: Reload Prometheus
  ansible.builtin.systemd_service:
    name: prometheus
    state: reloaded
  when: etcd_monitor_unread.stdout | default('') != '' or etcd_monitor_rules is changed or etcd_monitor_loads is changed or etcd_monitor_scrapes is changed

- name: Copy the dashboard
  ansible.builtin.copy:
    src: etcd.dashboard.json
    dest: "{{ etcd_monitor_dashboards }}/etcd.json"
    mode: "0644"
  when: etcd_monitor_dashboards != ''
