# The same as packages.yml, for the Red Hat family. A running member keeps its old version until it restarts: packages are installed
# without their scripts, which would restart it. The tasks below do the rest of what these scripts do.
- name: Copy the packages
  ansible.builtin.copy:
    src: "{{ item }}"
    dest: "{{ etcd_package_cache }}{{ item | basename }}"
    mode: "0644"
  loop: "{{ etcd_debs }}"

- ansible.builtin.import_tasks: try_packages.yml

# an interrupted upgrade may leave two versions of a package: the older one is removed
- name: Finish an installation that was interrupted
  ansible.builtin.command:
    argv: "{{ ['sh', '-c', 'old=$(' ~ etcd_rpm_leftovers ~ '); [ -z \"$old\" ] || { rpm -e --noscripts --nodeps $old && echo changed; }', 'sh'] + etcd_packages }}"
  register: etcd_finished
  changed_when: "'changed' in etcd_finished.stdout_lines | default([])"

- name: Install packages
  ansible.builtin.command:
    argv: >-
      {{ ['dnf', '-y', '--setopt=tsflags=noscripts', 'install']
         + (etcd_debs | map('basename') | map('regex_replace', '^', etcd_package_cache) | list or etcd_rpms) }}
  environment:
    LC_ALL: C
  register: etcd_rpm_run
  changed_when: etcd_rpm_run.stdout | default('') is not search('(?m)^Nothing to do')

- ansible.builtin.import_tasks: user.yml
