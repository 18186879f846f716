# Installs the requested version, or the newest in the repositories. A running member keeps its old version until it restarts.
- name: Copy the packages
  ansible.builtin.copy:
    src: "{{ item }}"
    dest: "/var/cache/apt/archives/{{ item | basename }}"
    mode: "0644"
  loop: "{{ etcd_debs }}"

- ansible.builtin.import_tasks: try_packages.yml

# packages restart their services, but members have to restart one by one, in a certain order
- name: Prevent packages from starting or stopping services
  ansible.builtin.copy:
    content: "#!/bin/sh\n# by etcd-upgrade.yml, for a moment\nexit 101\n"
    dest: /usr/sbin/policy-rc.d
    mode: "0755"
    force: false

# An interrupted run may have left packages half installed: until that is fixed, apt installs nothing.
- name: Finish an installation that was interrupted
  ansible.builtin.command:
    argv: "{{ ['sh', '-c', unfinished ~ ' || exit 0; dpkg --configure -a --force-confold && echo changed', 'sh'] + etcd_packages }}"
  vars:
    unfinished: '[ -n "$(ls /var/lib/dpkg/updates 2>/dev/null)" ] || dpkg -s "$@" 2>/dev/null | grep -qE "^Status: .*(half-|unpacked|triggers-)"'
  register: etcd_finished
  changed_when: "'changed' in etcd_finished.stdout_lines | default([])"

- name: Install packages from the controller
  ansible.builtin.command:
    argv: "{{ ['dpkg', '-i', '--force-confold'] + etcd_debs | map('basename') | map('regex_replace', '^', '/var/cache/apt/archives/') | list }}"
  when: etcd_debs | length > 0

- name: Install packages from the repositories
  ansible.builtin.apt:
    name: "{{ etcd_packages }}"
    state: latest
    update_cache: true
  environment:
    NEEDRESTART_SUSPEND: "1"    # it ignores policy-rc.d
  when: etcd_debs | length == 0
