# Patroni's unit starts it through files/patroni, if that corrects faults of the installed release. follow.yml restarts a Patroni that runs
# without one of pg_corrections.
- name: Ask the wrapper which faults the installed Patroni has
  ansible.builtin.command:
    argv:
      - sh
      - -ec
      - |
        [ -e /usr/bin/patroni ] || exit 0
        # Python imports from the folder of its script, so nobody else may write there.
        folder=$(mktemp -d); trap 'rm -r "$folder"' EXIT; copy=$folder/wrapper
        head -n 1 /usr/bin/patroni | tee "$copy"; tail -n +2 >>"$copy"
        $(sed -n '1s/^#!//p' "$copy") "$copy" --corrections
    stdin: "{{ lookup('ansible.builtin.file', role_path ~ '/files/patroni') }}"
    expand_argument_vars: false
  register: pg_program
  changed_when: false
  check_mode: false

- vars:
    corrections: "{{ pg_program.stdout_lines[1:] }}"
    program: /usr/local/lib/quorate/patroni
    # Additions of the user come later, and override it. On the Red Hat family, it has to follow quorate.conf.
    addition: "/etc/systemd/system/patroni.service.d/{{ 'quorate.wrapper' if pg_by_dnf else '00-quorate-wrapper' }}.conf"
  block:
    - name: Create the directories for Patroni's wrapper
      ansible.builtin.file:
        path: "{{ item | dirname }}"
        state: directory
        mode: "0755"
      loop: ["{{ program }}", "{{ addition }}"]
      when: corrections != []

    - name: Install Patroni's wrapper
      ansible.builtin.copy:
        content: "{{ pg_program.stdout_lines[0] }}\n{{ lookup('ansible.builtin.file', role_path ~ '/files/patroni').split('\n', 1)[1] }}\n"
        dest: "{{ program }}"
        mode: "0755"
        validate: "{{ pg_program.stdout_lines[0][2:] }} %s --version"
      diff: false
      when: corrections != []

    - name: Let Patroni's unit start the wrapper
      ansible.builtin.copy:
        content: |
          # Written by pgsql.yml.
          [Service]
          ExecStart=
          ExecStart={{ program }} /etc/patroni/config.yml
        dest: "{{ addition }}"
        mode: "0644"
      register: pg_wrapped
      when: corrections != []

    - name: Let Patroni's unit start a Patroni without known faults directly
      ansible.builtin.file:
        path: "{{ addition }}"
        state: absent
      when: corrections == []

    # An earlier run may have ended before this, so systemd is asked.
    - name: Let systemd read a changed unit of Patroni
      ansible.builtin.command:
        argv: [sh, -c, '[ "$(systemctl show --value -p NeedDaemonReload patroni)" = no ] || { systemctl daemon-reload && echo reloaded; }']
      register: pg_unit_read
      changed_when: pg_unit_read.stdout != ''

    - name: Read which program Patroni's unit starts
      ansible.builtin.command:
        argv: [systemctl, show, --value, -p, ExecStart, patroni]
      register: pg_unit_start
      changed_when: false
      check_mode: false

    - name: Note the corrections of Patroni's next start
      ansible.builtin.set_fact:
        pg_corrections: "{{ corrections if program in pg_unit_start.stdout or ansible_check_mode and pg_wrapped is changed else [] }}"
