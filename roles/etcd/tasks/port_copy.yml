- ansible.builtin.import_tasks: port_issue.yml

- name: Get the version of the member
  etcd_release_facts:
    process: "{{ etcd_process }}"
    program: "{{ etcd_program }}"
  register: etcd_port_release

# The gateway is a client of its own member, and only later versions give it a separate certificate.
- name: Check that no client needs the JSON gateway of etcd 3.4
  ansible.builtin.assert:
    that: etcd_postgres == [] and (etcd_noted == '' or 'client-port.crt' in etcd_noted or not etcd_client_ready | default(true) | bool)
    fail_msg: >-
      with etcd_server_ca_file, the JSON gateway of etcd 3.4 does not work, which Patroni and libraries without gRPC use. First run
      {{ lookup('quorate.command', 'upgrade 3.5') }} without this variable.{{ '' if etcd_postgres else ' If all clients use gRPC: ' ~ lookup('quorate.allow', 'broken-clients') }}
    quiet: true
  when: etcd_port_release.version | default('', true) is match('3[.]4[.]')

- name: Copy the key and the certificate of the client port
  ansible.builtin.copy:
    content: "{{ etcd_port_texts[item] }}"
    dest: "{{ item }}"
    owner: "{{ etcd_owner }}"
    group: "{{ etcd_group }}"
    mode: "{{ '0600' if item.endswith('.key') else '0644' }}"
  loop: "{{ etcd_port_texts | list }}"
  loop_control:
    label: "{{ item | basename }}"
  diff: false
