- ansible.builtin.import_tasks: ../../look.yml

# the guard checks this step, and a leader first transfers its leadership
- name: Stop and disable the member
  etcd_service:
    state: stopped
    enabled: false
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"

- name: Wait until no process uses the data
  etcd_live:
    endpoint: "{{ etcd_me.endpoint }}"
    peer: "{{ etcd_me.peer }}"
    process:
      runtime: "{{ etcd_runtime }}"
      name: "{{ etcd_process.name }}"
    data: "{{ etcd_data }}"
    ca: "{{ etcd_operator.ca }}"
    cert: "{{ etcd_operator.cert }}"
    key: "{{ etcd_operator.key }}"
  register: etcd_gone
  until: etcd_gone.verdict == 'dormant'
  retries: 20
  delay: 0.5

- ansible.builtin.import_tasks: ../../aside.yml

- name: Pack the data
  etcd_volume:
    action: pack
    archive: "{{ etcd_beside }}.tar"
    data: "{{ etcd_data }}"
    process: "{{ etcd_process }}"

- name: Copy the archive to the controller
  ansible.builtin.fetch:
    src: "{{ etcd_beside }}.tar"
    dest: "{{ etcd_stage }}"
    flat: true

- name: Delete the archive on the old host
  ansible.builtin.file:
    path: "{{ etcd_beside }}.tar"
    state: absent
