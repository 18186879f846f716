# etcd ignores unknown settings, and exits if a value is invalid. Both are found here, before the file is written.
- when: etcd_extra_config | length > 0 and not etcd_keeps_unit
  block:
    - name: Check that Quorate writes the member's configuration
      ansible.builtin.assert:
        that: etcd_do.settings.refusal == ''
        fail_msg: "{{ etcd_do.settings.refusal }}"
        quiet: true

    - name: Check that the member's version supports etcd_extra_config
      etcd_settings:
        settings: "{{ etcd_extra_config }}"
        command: "{{ etcd_do.settings.command }}"
        version: "{{ etcd_version | string }}"
