# Renews the certificates that another tool has issued, such as kubeadm. Keys, names, owners and modes stay, so that this tool can renew
# them later, too. etcd and the API server read their certificates at each handshake: nothing restarts.
- name: Read the certificates of the member
  etcd_facts:
    data: "{{ etcd_data }}"
    files: "{{ etcd_renewal.needed + etcd_renewal.beside }}"
  register: etcd_cert_read
  no_log: true    # a file may have the key, too

- name: Renew the certificates with their keys and names
  etcd_certificate:
    content: "{{ item.text }}"
    ca: "{{ etcd_paths.ca | first if etcd_node_signs else etcd_ca_dir ~ '/ca.crt' }}"
    ca_key: "{{ etcd_ca_key_of_node.stat.path if etcd_node_signs else etcd_ca_dir ~ '/ca.key' }}"
    renew_days: "{{ etcd_cert_stages.renew_days }}"
    days: "{{ pki_days | default(3650) }}"
    back_days: "{{ pki_back_days | default(1) }}"
  loop: "{{ lookup('quorate.etcd', 'present_certificates') }}"
  register: etcd_cert_renewed
  delegate_to: "{{ inventory_hostname if etcd_node_signs else 'localhost' }}"
  become: "{{ etcd_node_signs }}"
  changed_when: false
  failed_when: false
  no_log: true

- name: Check that all certificates could be renewed
  ansible.builtin.assert:
    that: etcd_cert_new.refusal == ''
    fail_msg: "{{ etcd_cert_new.refusal }}"
    quiet: true
  vars:
    quorate_code: E0431

# Its next run would otherwise put the old certificate back.
- name: Write the renewed certificate where Pigsty keeps its copy
  ansible.builtin.copy:
    content: "{{ etcd_cert_new.remote['/etc/etcd/server.crt'] }}"
    dest: "{{ pki_dir }}/etcd/{{ etcd_me.name }}.crt"
    mode: "0644"
  delegate_to: localhost
  become: false
  diff: false
  when:
    - etcd_ca_dir != pki_dir and '/etc/etcd/server.crt' in etcd_cert_new.remote
    - (pki_dir ~ '/etcd/' ~ etcd_me.name ~ '.crt') is file

- name: Write the renewed certificate of the operator
  ansible.builtin.copy:
    content: "{{ etcd_cert_new.local[item] }}"
    dest: "{{ item }}"
    mode: "0644"
  loop: "{{ etcd_cert_new.local | list }}"
  delegate_to: localhost
  become: false
  diff: false
