# The file /run/etcd-client-… marks a client that has to be reloaded. If the run is interrupted before that, the next run finds the right
# endpoints in the client's file, but sees from the mark that the client still uses the old ones.
- name: Mark that {{ etcd_client.item.what }} has to be reloaded
  ansible.builtin.file:
    path: "{{ etcd_client_mark }}"
    state: touch
    mode: "0644"
  changed_when: false
  when: etcd_client.item.reload | default('') != '' and etcd_client_text != etcd_client_text | regex_replace(etcd_client.item.find, etcd_client_list, multiline=true)

- name: Update the endpoints of {{ etcd_client.item.what }}
  ansible.builtin.replace:
    path: "{{ etcd_client.item.file }}"
    regexp: "{{ etcd_client.item.find }}"
    replace: "{{ etcd_client_list }}"
  register: etcd_client_told

- name: Reload {{ etcd_client.item.what }}
  ansible.builtin.command:
    cmd: "{{ etcd_client.item.reload }}"
  when: etcd_client.item.reload | default('') != '' and (etcd_client_told is changed or etcd_client_mark in etcd_client_unread.stdout_lines)

- name: Delete the mark of {{ etcd_client.item.what }}
  ansible.builtin.file:
    path: "{{ etcd_client_mark }}"
    state: absent
  changed_when: false
  when: etcd_client.item.reload | default('') != '' and (etcd_client_told is changed or etcd_client_mark in etcd_client_unread.stdout_lines)

# even if nothing has changed: an earlier run may have been interrupted, and two clients must not be down at once
- name: Wait until {{ etcd_client.item.what }} is ready again
  ansible.builtin.command:
    cmd: "{{ etcd_client.item.ready }}"
  register: etcd_client_is_ready
  until: etcd_client_is_ready.rc == 0
  retries: "{{ etcd_client_timeout | int }}"
  delay: 1
  changed_when: false
  ignore_errors: true
  check_mode: false
  when: etcd_client_ready | bool and etcd_client.item.ready | default('') != ''

- name: Check that {{ etcd_client.item.what }} is ready
  ansible.builtin.assert:
    that: etcd_client_is_ready.rc | default(0) == 0
    fail_msg: >-
      {{ inventory_hostname }}: {{ etcd_client.item.what }} is not ready
      {{ 'after its endpoints were changed' if etcd_client_told is changed else 'although its endpoints were right' }} in
      {{ etcd_client.item.file }}: `{{ etcd_client.item.ready | default('') }}` fails. The next hosts were not changed. Fix the client, then run the same
      command again. If it is stopped on purpose: -e etcd_client_ready=false
    quiet: true
