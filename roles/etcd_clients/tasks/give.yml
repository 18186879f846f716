# Gives the Patronis and vip-managers that pgsql.yml did not set up what the cluster is about to demand, and restarts those that get it.
#
#   etcd_client_gives     tls, ca or login
#   etcd_client_members   the endpoints that they get, if these change
- ansible.builtin.import_tasks: signed.yml

- name: Give other Patronis and vip-managers the settings for etcd that they lack
  etcd_patroni:
    state: working
    hosts: "{{ groups['etcd_clients'] | difference(groups['pgsql'] | default([])) }}"
    gives: "{{ etcd_client_gives }}"
    uses: "{{ etcd_client_members | default([]) }}"
    adopt: true
    timeout: "{{ etcd_client_timeout }}"
    required: "{{ etcd_client_ready }}"
  when: groups['etcd_clients'] is defined and inventory_hostname == etcd_speaker
