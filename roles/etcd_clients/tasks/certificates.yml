# Renews the certificates with which Patronis and vip-managers that pgsql.yml did not set up connect to etcd.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert

- name: Find the certificates of other Patronis
  etcd_client_plan:
    request: certificates
  register: etcd_client_certificates
  when: inventory_hostname == etcd_speaker

- name: Renew one certificate after another
  ansible.builtin.include_tasks: certificate.yml
  loop: "{{ etcd_client_certificates.certificates | default([]) }}"
  loop_control:
    loop_var: etcd_client_certificate
  vars:
    is_ours: "{{ etcd_client_certificate.path is match('/etc/quorate/') }}"
  when:
    - pki_ca_file | default('') == '' or not is_ours    # give.yml has replaced those
    - is_ours or not etcd_renews_only_ours | default(false)
