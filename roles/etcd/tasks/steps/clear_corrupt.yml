- name: Clear the alarm CORRUPT
  etcd_alarm:
    alarm: corrupt
    force: true
