# An API server of Kubernetes in a container of Docker, as RKE runs it. The planner decides on its endpoints
# (crates/etcd/planner/src/clients/kubernetes.rs).
- name: Read the endpoints of the API server
  etcd_apiserver:
    state: read
  register: etcd_client_api
  ignore_unreachable: "{{ 'etcd' in group_names }}"

# even if nothing changes: an earlier run may have been interrupted, and two API servers must not be down at once
- name: Create the container of the API server again if it has other endpoints, and wait until it is ready
  etcd_apiserver:
    state: started
    urls: "{{ etcd_client_change.urls }}"
    wait: "{{ etcd_client_ready }}"
    timeout: "{{ etcd_client_timeout | int * 6 }}"
  vars:
    etcd_client_urls: "{{ etcd_client_api.urls }}"
  when: etcd_client_api.is_container | default(false) and etcd_client_change.urls != []
