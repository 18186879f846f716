# etcd starts without its list of revoked certificates, and then refuses each connection.
- name: Look for {{ etcd_named_file }}
  ansible.builtin.stat:
    path: "{{ item }}"
    follow: true
  loop: ["{{ etcd_named_file }}", "{{ etcd_named_file | dirname }}"]
  register: etcd_named

- when: not etcd_named.results[0].stat.exists
  block:
    - name: Check that another member can provide it
      ansible.builtin.assert:
        that: etcd_configuration_models | length > 0
        fail_msg: "{{ inventory_hostname }} lacks {{ etcd_named_file }}, which etcd_extra_config names. Copy it there, and run this command again"
        quiet: true

    - name: Read it from another member
      ansible.builtin.slurp:
        src: "{{ etcd_named_file }}"
      delegate_to: "{{ etcd_configuration_models | first | default(inventory_hostname) }}"
      register: etcd_named_content
      no_log: true

    - name: Create its directory
      ansible.builtin.file:
        path: "{{ etcd_named_file | dirname }}"
        state: directory
        mode: "0755"
      when: not etcd_named.results[1].stat.exists

    # `copy` writes only text, and such a list may be binary.
    - name: Write it
      ansible.builtin.command:
        argv: [sh, -c, 'umask 027 && base64 -d >"$0.part" && chgrp "$1" "$0.part" && mv "$0.part" "$0"', "{{ etcd_named_file }}", "{{ etcd_group }}"]
        stdin: "{{ etcd_named_content.content }}"
        creates: "{{ etcd_named_file }}"
        expand_argument_vars: false
      no_log: true
