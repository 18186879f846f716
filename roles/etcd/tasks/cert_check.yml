# After the copy: a member that is not healthy with its new certificate gets the one that cert_keep.yml has kept.
- when: etcd_has_former_certificates
  any_errors_fatal: true
  block:
    - name: Test the new certificate
      etcd_health:
        members: "{{ {inventory_hostname: etcd_me | combine(etcd_at | default({}))} }}"    # in a move, it still has its old URLs
        expect: "{{ etcd_expected }}"
        timeout: 30
      register: etcd_after_copy
      failed_when: false

    - name: Drop the former certificates, or put them back
      etcd_rollback:
        state: "{{ 'dropped' if etcd_after_copy.live is defined else 'put_back' }}"
        files: "{{ etcd_replacing.files }}"
        follow: "{{ etcd_replacing.follow }}"

    - name: Report the rollback of the certificate
      ansible.builtin.assert:
        that: etcd_after_copy.live is defined
        fail_msg: >-
          {{ inventory_hostname }} is not healthy with its new certificate, so it has its former one again: {{ etcd_after_copy.msg | default('') }}. To find
          the cause: {{ lookup('quorate.command', 'doctor') }}
        quiet: true
      vars:
        quorate_code: E0431
