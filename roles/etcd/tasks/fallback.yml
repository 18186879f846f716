# For etcd_source_fallback. One host decides for the whole cluster, so that all members have the same release.
- name: Try to download the release to the controller
  etcd_release:
    version: "{{ etcd_version | string }}"
    url: "{{ etcd_release_url }}"
    files: "{{ etcd_do.download.files }}"
    machine: "{{ etcd_machine }}"
    cache: "{{ etcd_release_cache }}"
  register: etcd_tried
  failed_when: false
  when: inventory_hostname == etcd_speaker

- name: Stop at a wrong checksum, which may be a sign of tampering
  ansible.builtin.assert:
    that: not etcd_tried.is_damaged | default(false)
    fail_msg: "{{ etcd_tried.msg | default('') }}"
    quiet: true
  any_errors_fatal: true

- vars:
    tried: "{{ hostvars[etcd_speaker].etcd_tried | default({}) }}"
  when: tried.programs is not defined and tried.msg is defined
  block:
    - name: Use the package if the download failed
      ansible.builtin.set_fact:
        etcd_source_missed: "{{ tried.msg }}"

    - name: Warn about the package before it is installed
      ansible.builtin.debug:
        msg: >-
          WARNING: the controller cannot download the release in the inventory, so the hosts get their package: {{ etcd_source_missed }}
      vars:
        quorate_summary: true
