# A paused primary keeps its role, whatever etcd answers. Otherwise it may step down when a member restarts: while a member stops or hands
# its leadership over, it may answer the renewal of a lease with an error that Patroni takes for a lost lock. The restart also ends Patroni's
# login, and a Patroni before 4.1.1 without its wrapper does not log in again at a recent etcd. resume.yml ends the pause.
#
#   etcd_turn   the host whose member restarts, if it is only one: the pause is left out or ends early if that is safe
- name: Pause PostgreSQL clusters, so that no primary steps down
  etcd_patroni:
    hosts: "{{ etcd_patronis }}"
    state: paused
    member: "{{ etcd_turn | default(omit) }}"
    optional: true    # a full database takes no pause, and needs the restart for a larger quota
    required: "{{ etcd_client_ready | default(true) }}"
  changed_when: false
