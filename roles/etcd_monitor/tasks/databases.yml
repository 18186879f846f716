# Gives Prometheus a target for each Patroni, and for each virtual IP. It reads that file again by itself.
- name: Find the Patronis of each cluster
  etcd_client_plan:
    request: hosts
    cluster: "{{ item }}"
  loop: "{{ groups['etcd'] | map('extract', hostvars) | map(attribute='etcd_cluster', default='') | select | unique }}"
  register: etcd_monitor_found

- name: Report the Patronis that Prometheus cannot read
  ansible.builtin.debug:
    msg: >-
      WARNING: there are no alerts for Patroni on {{ unread | join(', ') }}: its REST API has a certificate that pgsql.yml has not issued, or
      only a local address. Add it to a job of your own with the label job=etcd_patroni
  vars:
    quorate_summary: true
    unread: "{{ etcd_monitor_found.results | map(attribute='unmonitored') | flatten | unique }}"
  when: unread != []

- name: Read the former targets of Patroni
  ansible.builtin.slurp:
    src: "{{ etcd_monitor_dir }}/patroni.json"
  register: etcd_monitor_former
  failed_when: false

- name: Copy the CA of Patroni
  ansible.builtin.copy:
    src: "{{ etcd_monitor_pki }}/ca.crt"
    dest: "{{ etcd_monitor_dir }}/ca.crt"
    mode: "0644"
  when: etcd_monitor_has_ca and not etcd_monitor_tls

# Nothing that Prometheus could scrape listens at a virtual IP. So systemd starts a script for each of its requests.
- when: etcd_monitor_patronis | selectattr('labels.__meta_probe') | list != []
  block:
    - name: Copy the probe for virtual IPs
      ansible.builtin.copy:
        src: probe
        dest: /usr/local/bin/quorate-vip-probe
        mode: "0755"

    - name: Write the units of the probe
      ansible.builtin.copy:
        content: "{{ item.text }}"
        dest: /etc/systemd/system/{{ item.name }}
        mode: "0644"
      loop:
        - name: quorate-vip-probe.socket
          text: |
            [Unit]
            Description=Probe for the virtual IPs of PostgreSQL, by etcd-monitor.yml
            [Socket]
            ListenStream=127.0.0.1:{{ etcd_monitor_probe_port | int }}
            Accept=yes
            [Install]
            WantedBy=sockets.target
        - name: quorate-vip-probe@.service
          text: |
            [Unit]
            Description=Probe for a virtual IP of PostgreSQL
            CollectMode=inactive-or-failed
            [Service]
            ExecStart=/usr/local/bin/quorate-vip-probe {{ etcd_monitor_patronis | map(attribute='labels.__meta_probe') | select | unique | join(' ') }}
            StandardInput=socket
            DynamicUser=yes
            LogLevelMax=warning
      loop_control:
        label: "{{ item.name }}"
      register: etcd_monitor_units

    - name: Start the probe
      ansible.builtin.systemd_service:
        name: quorate-vip-probe.socket
        state: "{{ 'restarted' if etcd_monitor_units is changed else 'started' }}"
        enabled: true
        daemon_reload: "{{ etcd_monitor_units is changed }}"
      when: not (ansible_check_mode and etcd_monitor_units is changed)

- name: Write the targets of Patroni
  ansible.builtin.copy:
    content: "{{ (etcd_monitor_patronis + etcd_monitor_addresses | from_json) | to_nice_json }}\n"
    dest: "{{ etcd_monitor_dir }}/patroni.json"
    mode: "0644"
  when: etcd_monitor_has_databases or etcd_monitor_former.content is defined
