- delegate_to: localhost
  become: false
  block:
    - name: Write the files of {{ etcd_app_now.name }}
      ansible.builtin.template:
        src: "{{ item }}.j2"
        dest: "{{ etcd_app_now.folder }}/{{ item }}"
        mode: "0644"
      loop: "{{ ['endpoints', 'env.sh'] + (['ca.crt'] if etcd_tls | bool else []) }}"
      register: etcd_app_written
      # a plan has not created the folder, and that of a new cluster has no CA yet
      when: >-
        etcd_app_now.folder is directory
        or etcd_app_has_folder | default(false) and (not etcd_tls | bool or (pki_dir ~ '/ca.crt') is file)

    - name: Report that the application needs its new files
      ansible.builtin.debug:
        msg: "the application {{ etcd_app_now.name }} has new files: copy the folder {{ etcd_app_now.folder | relpath }} to it"
      vars:
        quorate_summary: true
        former: "{{ etcd_app_now.folder }}/.replaced.crt"
        is_renewed: >-
          {{ etcd_app_renews | default(false) and former is file
             and lookup('ansible.builtin.file', former) != lookup('ansible.builtin.file', etcd_app_now.folder ~ '/client.crt') }}
      when: not etcd_app_is_named and (etcd_app_written is changed or is_renewed)
