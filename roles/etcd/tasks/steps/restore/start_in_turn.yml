- when: inventory_hostname == etcd_starting
  block:
    - name: Start etcd before the next member
      etcd_service:
        state: started
        enabled: "{{ etcd_do.conf.enabled }}"
        no_block: true
        process: "{{ etcd_process }}"
        data: "{{ etcd_data }}"

    # Whether it works is checked once all have started.
    - name: Wait until it listens
      ansible.builtin.wait_for:
        host: "{{ etcd_me.peer | urlsplit('hostname') }}"
        port: "{{ etcd_me.peer | urlsplit('port') }}"
        timeout: 3
      failed_when: false

    - name: Wait until its peer port answers
      ansible.builtin.uri:
        url: "{{ etcd_me.peer }}/version"
        ca_path: "{{ '/etc/etcd/ca.crt' if etcd_tls | bool else omit }}"
        client_cert: "{{ '/etc/etcd/server.crt' if etcd_tls | bool else omit }}"
        client_key: "{{ '/etc/etcd/server.key' if etcd_tls | bool else omit }}"
        use_proxy: false
        timeout: 7
      failed_when: false
