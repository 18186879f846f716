# Keys are copied before certificates. etcd reads both at every handshake, so renewed ones need no restart. It reads the CA only
# when it starts: if the CA has changed, launch.yml restarts the members one by one.
#
# With etcd_keep, nothing is copied. A container or pod that Quorate did not create keeps its certificates if they work, and the
# owners and modes of its files in any case.
#
#   etcd_cert_replaces   true: the run is there to replace certificates (roles/etcd_cert)
- when: etcd_tls | bool and not etcd_keep | bool
  block:
    - when: etcd_foreign
      block:
        - ansible.builtin.import_tasks: owner.yml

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

    - name: Copy keys and certificates
      ansible.builtin.copy:
        src: "{{ pki_dir }}/{{ item.src }}"
        dest: "{{ item.dest }}"
        owner: "{{ omit if item.dest in theirs else item.owner | default(etcd_owner) }}"
        group: "{{ omit if item.dest in theirs else item.owner | default(etcd_group) }}"
        mode: "{{ omit if item.dest in theirs else item.mode }}"
      loop: "{{ files | from_yaml | rejectattr('dest', 'in', kept) | list }}"
      loop_control:
        label: "{{ item.dest | basename if not etcd_foreign else item.dest }}"
      vars:
        theirs: "{{ etcd_their_files.results | default([]) | selectattr('stat', 'defined') | selectattr('stat.exists') | map(attribute='item') | list }}"
        names: "{{ ['IP:' ~ etcd_me.address, 'DNS:' ~ etcd_me.address, etcd_me.address | regex_replace('^[^.]+', 'DNS:*')] }}"
        valid: >-
          {{ etcd_their_certs.results | default([]) | selectattr('subject_alt_name', 'defined') | selectattr('subject_alt_name') | rejectattr('expired')
             | map(attribute='subject_alt_name') | map('intersect', names) | select | list }}
        work: "{{ valid | length == etcd_paths.cert | length and etcd_paths.key | difference(theirs) == [] }}"
        kept: "{{ [] if etcd_cert_replaces | default(false) or etcd_distrusts else theirs if work else theirs | intersect(etcd_paths.ca) }}"
        files: |
          {% for path in etcd_paths.key %}
          - { src: "etcd/{{ inventory_hostname }}.key", dest: {{ path | to_json }}, mode: "0600" }
          {% endfor %}
          {% for path in etcd_paths.cert %}
          - { src: "etcd/{{ inventory_hostname }}.crt", dest: {{ path | to_json }}, mode: "0644" }
          {% endfor %}
          - { src: "etcd/{{ inventory_hostname }}-client.key", dest: /etc/etcd/client.key, owner: root, mode: "0600" }
          - { src: "etcd/{{ inventory_hostname }}-client.crt", dest: /etc/etcd/client.crt, owner: root, mode: "0644" }
          {% for path in (etcd_paths.ca + ['/etc/etcd/ca.crt']) | unique %}
          - { src: ca.crt, dest: {{ path | to_json }}, owner: root, mode: "0644" }
          {% endfor %}
      register: etcd_copied

    - name: Create /etc/etcd on admin hosts
      ansible.builtin.file:
        path: /etc/etcd
        state: directory
        mode: "0755"
      loop: "{{ etcd_admins }}"
      delegate_to: "{{ item }}"
      when: inventory_hostname == etcd_speaker

    - name: Copy keys and certificates to admin hosts
      ansible.builtin.copy:
        src: "{{ pki_dir }}/{{ item.1.src | default('etcd/' ~ item.0 ~ '-' ~ item.1.dest) }}"
        dest: "/etc/etcd/{{ item.1.dest }}"
        owner: root
        group: root
        mode: "{{ item.1.mode }}"
      loop: "{{ etcd_admins | product(files) | list }}"
      loop_control:
        label: "{{ item.1.dest }}"
      vars:
        files:
          - { dest: client.key, mode: "0600" }
          - { dest: client.crt, mode: "0644" }
          - { dest: ca.crt, mode: "0644", src: ca.crt }
      delegate_to: "{{ item.0 }}"
      when: inventory_hostname == etcd_speaker
