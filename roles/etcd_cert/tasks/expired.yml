# The CA has expired or is lost, or members trust different ones, so they cannot be changed one by one. Creates a new CA and new
# certificates, and restarts all members at once. The data is not changed.
- name: Move the old CA aside
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        set -e; umask 077; mkdir -p "$1"; cd "$1"
        [ -e ca.expired.crt ] && exit
        : >ca.expired.part; [ ! -e ca.crt ] || cp ca.crt ca.expired.part
        if [ -e ca.key ]; then mv ca.key ca.expired.key; fi
        mv ca.expired.part ca.expired.crt; rm -f ca.crt ca.next.* ca.old.*
      - sh
      - "{{ pki_dir }}"
  delegate_to: localhost
  become: false
  run_once: true

- ansible.builtin.import_role:
    name: etcd
    tasks_from: cert_issue
  vars:
    pki_renew_days: 36500
    pki_anew: true
    etcd_ca_anew: true

# the guard checks all members together: it does not allow stopping a part of a cluster that cannot be queried
- name: Check with the guard that the whole cluster may stop
  etcd_guard:
    step: purge
    hosts: "{{ etcd_here }}"
  when: inventory_hostname == etcd_speaker

- name: Stop etcd
  etcd_service:
    state: stopped
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"

- ansible.builtin.import_role:
    name: etcd
    tasks_from: cert_copy

- name: Start etcd, all members at once
  etcd_service:
    state: started
    no_block: true
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"

- name: Wait until the members answer
  etcd_health:
    members: "{{ {inventory_hostname: etcd_me} }}"
    timeout: "{{ etcd_launch_timeout }}"
    ca: "{{ etcd_operator.ca }}"
    cert: "{{ etcd_operator.cert }}"
    key: "{{ etcd_operator.key }}"
  delegate_to: localhost
  become: false

# The old CA is kept, since clients outside of the inventory may still have certificates of it.
- name: Rename the old CA
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        set -e; cd "$1"; name=ca.replaced number=1
        while [ -e $name.key ] || [ -e $name.crt ]; do number=$((number + 1)); name=ca.replaced.$number; done
        [ ! -e ca.expired.key ] || mv ca.expired.key $name.key
        mv ca.expired.crt $name.crt
      - sh
      - "{{ pki_dir }}"
    removes: "{{ pki_dir }}/ca.expired.crt"
  delegate_to: localhost
  become: false
  run_once: true
