# Takes the virtual IP from a host whose vip-manager pgsql.yml has set up. The unit stays, and does not start without the configuration.
- ansible.builtin.import_role:
    name: patroni
    tasks_from: found

- when: pg_found.virtual_ip is defined
  block:
    - ansible.builtin.import_tasks: recheck.yml

    - name: Stop vip-manager for good
      ansible.builtin.systemd_service:
        name: vip-manager
        state: stopped
        enabled: false

    # vip-manager leaves it behind.
    - name: Remove the former virtual IP
      ansible.builtin.command:
        argv: [ip, address, flush, to, "{{ pg_found.virtual_ip }}"]
      changed_when: true
      when: pg_found.virtual_ip != ''

    # Last, since a run that was interrupted finds the address there.
    - name: Remove vip-manager's configuration
      ansible.builtin.file:
        path: "/etc/default/{{ item }}"
        state: absent
      loop: [vip-manager.yml.former, vip-manager.yml.tried, vip-manager.yml, vip-manager.quorate.json]
