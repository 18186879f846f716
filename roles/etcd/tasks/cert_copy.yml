# Keys are copied before certificates. etcd reads both at every handshake, so renewed ones need no restart. It reads the CA only
# when it starts: if the CA has changed, launch.yml restarts the members one by one.
#
# With etcd_keep, nothing is copied. A container or pod that Quorate did not create keeps its certificates if they work, and the
# owners and modes of its files in any case.
#
#   etcd_cert_replaces   true: the run is there to replace certificates (roles/etcd_cert)
- when: etcd_tls | bool and not etcd_keep | bool
  vars:
    etcd_replacing: { files: "{{ dict(leaves | map(attribute='dest') | zip(texts)) | combine(etcd_port_texts) }}", follow: false }
    leaves: "{{ etcd_do.certificate_files | rejectattr('src', 'eq', 'ca.crt') | list }}"    # a restart applies the CA, and has its own rollback
    sources: "{{ [pki_dir] | product(leaves | map(attribute='src')) | map('join', '/') | list }}"
    texts: "{{ query('ansible.builtin.file', *sources, rstrip=false) if sources | reject('file') | list == [] else [] }}"
  block:
    - ansible.builtin.import_tasks: owner.yml

    - when: etcd_foreign
      block:
        - name: Create the certificate directories of a member that Quorate did not set up
          ansible.builtin.file:
            path: "{{ item }}"
            state: directory
          loop: "{{ (etcd_paths.key + etcd_paths.cert + etcd_paths.ca) | map('dirname') | union(['/etc/etcd']) }}"

        - name: Check which keys and certificates the member has
          ansible.builtin.stat:
            path: "{{ item }}"
            get_checksum: false
          loop: "{{ etcd_paths.key + etcd_paths.cert + etcd_paths.ca }}"
          register: etcd_their_files

        - name: Read the certificates of the member
          community.crypto.x509_certificate_info:
            path: "{{ item }}"
          loop: "{{ etcd_paths.cert }}"
          register: etcd_their_certs
          failed_when: false

    - ansible.builtin.import_tasks: cert_keep.yml

    - name: Copy keys and certificates
      ansible.builtin.copy:
        src: "{{ pki_dir }}/{{ item.src }}"
        dest: "{{ item.dest }}"
        owner: "{{ item.owner | default(omit) }}"
        group: "{{ item.group | default(omit) }}"
        mode: "{{ item.mode | default(omit) }}"
      loop: "{{ etcd_do.certificate_files }}"
      loop_control:
        label: "{{ item.dest }}"

    - name: Copy the company's certificate for the client port
      ansible.builtin.include_tasks:
        file: port_copy.yml
        apply:
          tags: always
      when: etcd_server_ca_file != ''

    - ansible.builtin.import_tasks: cert_check.yml

    - name: Check the admin hosts
      ansible.builtin.include_tasks:
        file: admins.yml
        apply:
          tags: always
      when: etcd_own_admins != []

    - name: Copy keys and certificates to admin hosts
      ansible.builtin.copy:
        src: "{{ pki_dir }}/{{ item.1.src | default('etcd/' ~ item.0 ~ '-' ~ item.1.dest) }}"
        dest: "/etc/etcd/{{ item.1.dest }}"
        owner: root
        group: root
        mode: "{{ item.1.mode }}"
      loop: "{{ etcd_do.admin_files.hosts | product(files) | list }}"
      loop_control:
        label: "{{ item.1.dest }}"
      vars:
        files:
          - { dest: client.key, mode: "0600" }
          - { dest: client.crt, mode: "0644" }
          - { dest: ca.crt, mode: "0644", src: ca.crt }
      delegate_to: "{{ item.0 }}"
