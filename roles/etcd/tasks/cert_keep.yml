# Before a member gets other keys or certificates: its host keeps the present ones until cert_check.yml has passed, also if the run is killed.
#
#   etcd_replacing   {files: {path: new text}, follow}
- name: Compare the certificates with those of the member
  etcd_rollback:
    state: compared
    files: "{{ etcd_replacing.files }}"
    follow: "{{ etcd_replacing.follow }}"
  register: etcd_compared

- when: etcd_compared.differs or etcd_compared.is_unchecked
  block:
    - name: Check whether the member is healthy with its present certificate
      etcd_info:
      register: etcd_before_copy
      failed_when: false    # the operator's certificate may have expired, too

    - name: Keep the present certificates
      etcd_rollback:
        state: kept
        files: "{{ etcd_replacing.files }}"
        follow: "{{ etcd_replacing.follow }}"
        works: "{{ etcd_worked_before_copy }}"
      when: etcd_has_former_certificates

    - name: Report that the new certificate has no rollback
      ansible.builtin.debug:
        msg: "{{ inventory_hostname }} is not healthy with its present certificate, so the new one has no rollback"
      when: not etcd_has_former_certificates and etcd_move_begun is not defined
