- name: Clear the alarm NOSPACE
  etcd_alarm:
