# Writes the expiry dates of certificates to a file for node_exporter's textfile collector. The file stays correct until a certificate is
# replaced, even if no playbook runs.
#
#   etcd_cert_files   certificates on this host; those of its Patroni and its Prometheus are added
- when: etcd_textfile_dir != ''
  block:
    - name: Read the certificates
      community.crypto.x509_certificate_info:
        path: "{{ item }}"
      loop: "{{ etcd_cert_files + (['/etc/patroni/tls/patroni.crt'] if 'pgsql' in group_names else []) + prometheus }}"
      vars:
        prometheus: "{{ [etcd_monitor_dir | default('/etc/prometheus/etcd') ~ '/client.crt'] if 'infra' in group_names else [] }}"
      register: etcd_cert_ends
      failed_when: false
      check_mode: false

    - name: Write the expiry dates of the certificates
      ansible.builtin.copy:
        # in quotes, since only there is \n a line break
        content: "\
          # HELP etcd_certificate_not_after_seconds Time when a certificate expires, in seconds since 1970.\n\
          # TYPE etcd_certificate_not_after_seconds gauge\n\
          {{ lookup('quorate.etcd', 'expiry_metrics') | unique | sort | join('\n') }}\n"
        dest: "{{ etcd_textfile_dir }}/etcd_certificates.prom"
        mode: "0644"
