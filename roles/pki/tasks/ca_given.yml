# Copies the certificates of an external CA to ca.crt, which members and clients trust. A CA that has signed a certificate in use must not
# be removed from it.
- name: Check that pki_ca_file exists
  ansible.builtin.assert:
    that: pki_ca_file is file or lookup('ansible.builtin.file', pki_ca_file, errors='ignore') | default('', true) != ''
    fail_msg: "the pki_ca_file {{ pki_ca_file }} does not exist on the controller. Nothing was changed"
    quiet: true

- name: Read the certificates of the CA
  ansible.builtin.set_fact:
    pki_ca_blocks: "{{ lookup('ansible.builtin.file', pki_ca_file).splitlines() | join('\n') | regex_findall('(?s)-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----') }}"
    pki_ca_before: "{{ lookup('ansible.builtin.file', pki_dir ~ '/ca.crt', errors='ignore') | default('', true) | regex_findall('(?s)-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----') }}"

- name: Check that the file has certificates in PEM format
  ansible.builtin.assert:
    that: pki_ca_blocks | length > 0
    fail_msg: "the pki_ca_file {{ pki_ca_file }} has no certificate in PEM format (-----BEGIN CERTIFICATE-----). Nothing was changed. To convert it from DER: openssl x509 -inform der -in FILE -out ca.pem"
    quiet: true

- name: Read each certificate
  community.crypto.x509_certificate_info:
    content: "{{ item }}"
  loop: "{{ pki_ca_blocks }}"
  loop_control:
    label: certificate
  register: pki_ca_seen

- name: Check that the certificates are valid CA certificates
  ansible.builtin.assert:
    that: not item.expired and 'CA:TRUE' in item.basic_constraints | default([], true)
    fail_msg: >-
      certificate {{ item.subject.commonName | default('without a common name') }} in the pki_ca_file {{ pki_ca_file }}
      {{ 'expired on ' ~ item.not_after if item.expired else 'is not a CA certificate' }}. Nothing was changed
    quiet: true
  loop: "{{ pki_ca_seen.results }}"
  loop_control:
    label: "{{ item.subject.commonName | default('certificate') }}"

# A CA that was removed from the file must not have signed a certificate in use.
- name: Find certificates that no CA in the file has signed
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        command -v openssl >/dev/null || { echo "all certificates (not checked, since openssl is not installed on the controller)"; exit; }
        for cert in "$1"/etcd/*.crt "$1"/patroni/*.crt "$1"/apps/*/*/client.crt; do
          [ ! -e "$cert" ] || openssl verify -no_check_time -partial_chain -CAfile "$2" -untrusted "$cert" "$cert" >/dev/null 2>&1 || echo "${cert##*/}"
        done
      - sh
      - "{{ pki_dir }}"
      - "{{ pki_ca_file }}"
  register: pki_ca_orphans
  changed_when: false
  check_mode: false
  when: pki_ca_before | difference(pki_ca_blocks) | length > 0

- name: Check that no certificate in use loses its CA
  ansible.builtin.assert:
    that: pki_ca_orphans is skipped or pki_ca_orphans.stdout == '' or pki_anew | default(false)
    fail_msg: >-
      the pki_ca_file {{ pki_ca_file }} lacks the CA that has signed {{ pki_ca_orphans.stdout_lines | default([]) | join(', ') }}, so members would not trust each other.
      Nothing was changed. Put the certificates of both CAs into the file (the old one is in {{ pki_dir }}/ca.crt). Remove the old one once the new CA has signed
      all certificates
    quiet: true

- name: Rename the key of the former CA
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        set -e; cd "$1"; name=ca.replaced number=1
        while [ -e $name.key ] || [ -e $name.crt ]; do number=$((number + 1)); name=ca.replaced.$number; done
        mv ca.key $name.key
      - sh
      - "{{ pki_dir }}"
    removes: "{{ pki_dir }}/ca.key"
  when: pki_ca_before | length > 0 and pki_ca_before[0] != pki_ca_blocks[0]

- name: Write the certificates to ca.crt
  ansible.builtin.copy:
    content: "{{ pki_ca_blocks | join('\n') }}\n"
    dest: "{{ pki_dir }}/ca.crt"
    mode: "0644"
