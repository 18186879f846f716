# Installs the programs of an official release (etcd_source: release, or file), each version in a separate directory. A symlink selects
# the version for the member's next start: it changes in one step, once all programs are copied. A running member keeps its old
# release until it restarts.
#
#   etcd_release   the release that fetch.yml has downloaded to the controller
- name: Create the directory of the release
  ansible.builtin.file:
    path: "{{ etcd_top }}/opt/etcd/{{ etcd_release.version }}/bin"
    state: directory
    owner: "{{ etcd_admin.owner }}"
    group: "{{ etcd_admin.group }}"
    mode: "0755"

- name: Copy the programs of the release
  ansible.builtin.copy:
    src: "{{ item }}"
    dest: "{{ etcd_top }}/opt/etcd/{{ etcd_release.version }}/bin/{{ item | basename }}"
    owner: "{{ etcd_admin.owner }}"
    group: "{{ etcd_admin.group }}"
    mode: "0755"
  loop: "{{ etcd_release.programs }}"
  loop_control:
    label: "{{ item | basename }}"
  when: not (ansible_check_mode and etcd_release is changed)    # a release that is not downloaded yet cannot be compared

- ansible.builtin.import_tasks: user.yml
  when: etcd_runner.is_unit

# without the right SELinux label, systemd does not start a program
- name: Set the SELinux labels of the programs
  ansible.builtin.command:
    argv: [sh, -c, 'case $(getenforce 2>/dev/null) in Enforcing|Permissive) restorecon -R -v /opt/etcd ;; esac']
  register: etcd_labels
  changed_when: etcd_labels.stdout | default('') != ''
  when: etcd_by_dnf and etcd_runner.is_unit

# Its rules let only root run a program that no package has brought.
- name: Let fapolicyd trust the programs
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        [ -d /etc/fapolicyd/trust.d ] || exit 0
        file=/etc/fapolicyd/trust.d/quorate-etcd
        wanted=$(for program in /opt/etcd/3.*/bin/*; do echo "$program $(stat -c %s "$program") $(sha256sum <"$program" | cut -c -64)"; done)
        [ "$wanted" = "$(cat "$file" 2>/dev/null)" ] || { echo "$wanted" >"$file" && chmod 644 "$file" && echo changed; } || exit
        runs() { runuser -u etcd -- "$0" --version >/dev/null 2>&1; }
        systemctl is-active -q fapolicyd && ! runs || exit 0
        fapolicyd-cli --update >/dev/null
        for _ in $(seq 120); do runs && exit; sleep 1; done
        echo "fapolicyd does not let the user etcd run $0, although $file lists it: check trust in fapolicyd.conf" >&2; exit 1
      - "/opt/etcd/{{ etcd_release.version }}/bin/etcd"
    expand_argument_vars: false
  register: etcd_trusted
  changed_when: etcd_trusted.stdout | default('') != ''
  when: etcd_runner.is_unit

# Once the release is selected, a host that boots starts it.
- when: etcd_tries_release | default(false) and not ansible_check_mode
  block:
    - name: Try the version with a copy of the data
      etcd_trial:
        process: "{{ etcd_process }}"
        data: "{{ etcd_data }}"
        program: "/opt/etcd/{{ etcd_release.version }}/bin/etcd"
        reload: true
      register: etcd_trial

    - name: Check that the version starts
      ansible.builtin.assert:
        that: etcd_trial.refusal | default('') == ''
        fail_msg: >-
          {{ inventory_hostname }}: etcd {{ etcd_release.version }} does not start with the member's settings and a copy of its data: {{ etcd_trial.refusal | default('') }}.
          The member keeps its version, also at its next start. Correct that, run `{{ lookup('quorate.command', 'sync') }}`, and then this command again
        quiet: true

- name: Select the release
  ansible.builtin.file:
    src: "{{ etcd_release.version }}"
    dest: "{{ etcd_top }}/opt/etcd/current"
    state: link
    force: true     # in check mode there is no such directory yet

# before those of the package, which may be installed, too
- name: Add the programs of the release to the path
  ansible.builtin.file:
    src: "{{ etcd_top }}/opt/etcd/current/bin/{{ item | basename }}"
    dest: "{{ etcd_top }}/usr/local/bin/{{ item | basename }}"
    state: link
    force: true
  loop: "{{ etcd_release.programs }}"
  loop_control:
    label: "{{ item | basename }}"

- name: Use the programs of the release for the member
  ansible.builtin.set_fact:
    etcd_program: "{{ etcd_released_program }}"
  when: not ansible_check_mode
