# A Patroni before 3.0.3 loses confirmed rows even with synchronous replication, and one before 4.1.1 steps down if its login has expired.
# So its unit starts it through files/patroni. follow.yml restarts one that runs without it, and has one of these faults.
- name: Read Patroni's version and its interpreter
  ansible.builtin.command:
    argv: [sh, -c, '[ ! -e "$1" ] || { "$1" --version && head -n 1 "$1"; }', sh, /usr/bin/patroni]
  register: pg_program
  changed_when: false
  check_mode: false

- vars:
    is_affected: "{{ pg_program.stdout != '' and pg_program.stdout.split()[1] is version('4.1.1', '<') }}"
    program: /usr/local/lib/quorate/patroni
    # Additions of the user come later, and override it. On the Red Hat family, it has to follow quorate.conf.
    addition: "/etc/systemd/system/patroni.service.d/{{ 'quorate.fence' if pg_by_dnf else '00-quorate-fence' }}.conf"
  block:
    - name: Create the directories for the fence of an old Patroni
      ansible.builtin.file:
        path: "{{ item | dirname }}"
        state: directory
        mode: "0755"
      loop: ["{{ program }}", "{{ addition }}"]
      when: is_affected

    - name: Install the fence of an old Patroni
      ansible.builtin.copy:
        content: "{{ pg_program.stdout_lines[1] }}\n{{ lookup('ansible.builtin.file', role_path ~ '/files/patroni').split('\n', 1)[1] }}\n"
        dest: "{{ program }}"
        mode: "0755"
        validate: "{{ pg_program.stdout_lines[1][2:] }} %s --version"
      diff: false
      register: pg_fence
      when: is_affected

    - name: Let Patroni's unit start the fence
      ansible.builtin.copy:
        content: |
          # Written by pgsql.yml.
          [Service]
          ExecStart=
          ExecStart={{ program }} /etc/patroni/config.yml
        dest: "{{ addition }}"
        mode: "0644"
      when: is_affected

    - name: Let Patroni's unit start a newer Patroni directly
      ansible.builtin.file:
        path: "{{ addition }}"
        state: absent
      when: not is_affected

# An earlier run may have ended before this, so systemd is asked.
- name: Let systemd read a changed unit of Patroni
  ansible.builtin.command:
    argv: [sh, -c, '[ "$(systemctl show --value -p NeedDaemonReload patroni)" = no ] || { systemctl daemon-reload && echo reloaded; }']
  register: pg_unit_read
  changed_when: pg_unit_read.stdout != ''
