# Its key, names, owner and mode stay. Patroni reads the file for each new connection.
- name: Read the certificate of a client
  ansible.builtin.slurp:
    src: "{{ etcd_client_certificate.path }}"
  register: etcd_client_present
  delegate_to: "{{ etcd_client_certificate.host }}"
  no_log: true    # the file may have the key, too

- name: Renew the certificate with its key and names
  etcd_certificate:
    content: "{{ etcd_client_present.content | b64decode }}"
    ca: "{{ pki_dir }}/ca.crt"
    ca_key: "{{ pki_dir }}/ca.key"
    renew_days: "{{ lookup('quorate.etcd', 'client_renew_days') }}"
    days: "{{ pki_days | default(3650) }}"
    back_days: "{{ pki_back_days | default(1) }}"
  register: etcd_client_renewed
  delegate_to: localhost
  become: false
  changed_when: false
  failed_when: false
  no_log: true

- name: Check that the certificate could be renewed
  ansible.builtin.assert:
    that: etcd_client_renewed.not_after is defined or not etcd_client_ready | bool
    fail_msg: >-
      cannot renew {{ etcd_client_certificate.path }} on {{ etcd_client_certificate.host }}, with which Patroni or vip-manager connects:
      {{ etcd_client_renewed.msg | default('') }}. Renew it with the tool that has issued it. To continue without it: {{ lookup('quorate.allow', 'broken-clients') }}
    quiet: true
  vars:
    quorate_code: E0431

- name: Write the renewed certificate of the client on {{ etcd_client_certificate.host }}, without a rollback
  ansible.builtin.copy:  # noqa: risky-file-permissions
    content: "{{ etcd_client_renewed.certificate }}"
    dest: "{{ etcd_client_certificate.path }}"
    follow: true
  delegate_to: "{{ etcd_client_certificate.host }}"
  diff: false
  when: etcd_client_renewed.certificate is defined

- name: Restart vip-manager if it has started with an older certificate
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        started=$(systemctl show --value -p ExecMainStartTimestamp "$1")
        if find -L "$2" -newermt "$started" | grep .; then sleep 1; systemctl try-restart "$1"; fi
      - sh
      - "{{ etcd_client_certificate.restart }}"
      - "{{ etcd_client_certificate.path }}"
  register: etcd_client_restarted
  changed_when: etcd_client_restarted.stdout | default('') != ''
  delegate_to: "{{ etcd_client_certificate.host }}"
  when: etcd_client_certificate.restart != ''
