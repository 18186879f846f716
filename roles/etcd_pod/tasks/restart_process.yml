- name: Delete the pod of {{ etcd_turn }}; its StatefulSet creates it again
  ansible.builtin.command:
    argv: "{{ etcd_kubectl + ['delete', 'pod', etcd_pod, '--wait=true', '--timeout=' ~ etcd_pod_timeout ~ 's'] }}"
  delegate_to: localhost
  become: false

- name: Wait for the new pod
  ansible.builtin.wait_for_connection:
    timeout: "{{ etcd_pod_timeout }}"
    sleep: 1
