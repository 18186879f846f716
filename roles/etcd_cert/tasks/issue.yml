# Issues new certificates, without a restart: for a renewal, and as stage 2 of a new CA.
# A member that has not restarted since stage 1 trusts only the old CA, and would not accept the new certificates of the others.
- name: Finish stage 1 if it was interrupted
  ansible.builtin.include_tasks: roll.yml
  when: etcd_cert_stages.catches_up

- name: Sign new certificates with the new CA
  etcd_ca:
    directory: "{{ pki_dir }}"
    state: switched
  delegate_to: localhost
  become: false
  run_once: true
  when: etcd_cert_stages.switches

# for the paths of the certificates; the skipped tasks of earlier stages have reset the facts
- ansible.builtin.import_role:
    name: etcd
    tasks_from: look

- ansible.builtin.import_tasks: in_place.yml
  when: not etcd_cert_replaces and quorate_pigsty is not defined

- name: Renew the certificates with Pigsty's playbook, one after another
  ansible.builtin.include_role:
    name: etcd
    tasks_from: pigsty/renew
  loop: "{{ etcd_here }}"
  loop_control:
    loop_var: etcd_turn
  when: quorate_pigsty is defined and inventory_hostname == etcd_speaker

- ansible.builtin.import_role:
    name: etcd
    tasks_from: cert_issue
  vars:
    pki_renew_days: "{{ etcd_cert_stages.renew_days }}"

- name: Copy the new certificates to the members, one after another
  ansible.builtin.include_tasks:
    file: write.yml
    apply:
      when: inventory_hostname == etcd_turn
  loop: "{{ etcd_cert_stages.turns }}"
  loop_control:
    loop_var: etcd_turn

- ansible.builtin.import_tasks: write.yml
  when: etcd_cert_stages.turns == []

- name: Check that all members are healthy with their certificates
  etcd_health:
    timeout: 60
