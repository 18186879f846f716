# For tasks/apiserver.yml and tasks/container.yml.
etcd_client_change: "{{ lookup('quorate.etcd', 'api_change') }}"
etcd_client_before: "{{ etcd_client.file | dirname | dirname }}/etcd-servers.before"
