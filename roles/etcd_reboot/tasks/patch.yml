# One host of a reboot with a playbook. One that a person has drained stays so.
- ansible.builtin.include_tasks: drain.yml
  vars:
    etcd_for_playbook: "{{ etcd_playable.inputs }}"

- &still_drained
  name: Check that the host is drained for this run
  etcd_plan:
    request: drained
    cluster: "{{ etcd_turn_of.clusters[0].name }}"
    inputs: "{{ etcd_playable.inputs }}"
    is_by_hand: "{{ etcd_turn_of.stays_drained }}"

- name: Run {{ etcd_reboot_playbook ~ ' on ' ~ etcd_turn_of.host }}
  etcd_plan:
    request: playbook
    cluster: "{{ etcd_turn_of.clusters[0].name }}"
    file: "{{ etcd_reboot_playbook }}"
    round: "{{ etcd_reboots.round }}"

- name: Log in again, in case the playbook has rebooted the host
  ansible.builtin.wait_for_connection:
    timeout: "{{ etcd_reboot_timeout }}"

# by the marks of Debian and of Red Hat, or by a kernel that was installed after the boot
- name: Find out whether the host needs a reboot
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        [ ! -e /run/reboot-required ] || exec echo yes
        needs-restarting -r >/dev/null 2>&1; [ $? != 1 ] || exec echo yes
        find /boot -maxdepth 1 -name 'vmlinuz-*' -newerct "@$(sed -n 's/^btime //p' /proc/stat)" 2>/dev/null || true
  register: etcd_needs_reboot
  changed_when: false
  check_mode: false

- *still_drained

- name: Reboot {{ etcd_turn_of.host }}
  ansible.builtin.reboot:
    reboot_timeout: "{{ etcd_reboot_timeout }}"
    msg: Reboot by Quorate
  when: etcd_reboot_always or etcd_needs_reboot.stdout != ''

- *still_drained

- ansible.builtin.include_tasks: undrain.yml
  when: not etcd_turn_of.stays_drained
