# The order matters: all checks run before the first task that changes anything.
- ansible.builtin.import_tasks: assert.yml
  vars:
    etcd_processes: true
  tags: etcd_assert

- ansible.builtin.import_tasks: observe.yml
  when: ansible_run_tags | list != ['etcd_refresh']    # that tag has plays of its own, which continue without a lost host
  tags: always      # not only the tags that need it: --skip-tags with one of them would skip this file for all

- tags: etcd_clean
  block:
    - ansible.builtin.import_tasks: check.yml
      tags: etcd_check
    - ansible.builtin.import_tasks: preflight/host.yml
      when: etcd_do.main.checks_host
      tags: etcd_check
    - name: Try the ports between the members of a new cluster
      etcd_plan:
        request: ports
        hosts: "{{ etcd_here }}"
      when: etcd_do.main.tries_ports
      tags: etcd_check
    - ansible.builtin.import_tasks: purge.yml
      tags: etcd_purge
    - ansible.builtin.import_tasks: login.yml
      when: etcd_removing
      tags: etcd_purge

# A member that Quorate did not set up (etcd_keep) is started if it is stopped, and otherwise not changed.
- tags: etcd_launch
  block:
    - name: Start a member that Quorate did not set up
      ansible.builtin.include_tasks: "{{ etcd_do.main.wakes_by }}"
      when: etcd_do.main.wakes_by is string

- when: not etcd_keep | bool
  block:
    - ansible.builtin.import_tasks: install.yml
      tags: etcd_install
    - ansible.builtin.import_tasks: given.yml
      tags: etcd_install

    - ansible.builtin.import_tasks: dir.yml
      tags: etcd_dir

    - tags: etcd_config
      block:
        - tags: etcd_conf
          block:
            - name: Check that the host is set up, if tags leave that out
              ansible.builtin.include_tasks:
                file: set_up.yml
                apply:
                  tags: always
              when: etcd_data_parent is not defined and etcd_noted == '' and not etcd_foreign
            - name: Check that no PostgreSQL primary steps down during a slower election
              etcd_client_plan:
                request: restart
                required: "{{ etcd_bound | default(true) }}"
              when: etcd_do.main.slows_elections
            - ansible.builtin.import_tasks: conf.yml
              vars:
                etcd_launches: "{{ ansible_run_tags | intersect(['all', 'etcd_launch']) != [] and 'etcd_launch' not in ansible_skip_tags }}"
            - name: Report that the members still run with their former settings
              ansible.builtin.debug:
                msg: "New settings take effect once the members restart: {{ lookup('quorate.command', 'play etcd.yml -t etcd_launch') }}"
              vars:
                quorate_summary: true
              when:
                - etcd_conf_file is changed and ansible_run_tags | intersect(['all', 'etcd_launch']) == [] and not ansible_check_mode
                - etcd_has_new_settings
        - tags: etcd_cert
          block:
            - ansible.builtin.import_tasks: cert_issue.yml
              vars:
                etcd_trust_is_checked: "{{ etcd_existing and etcd_host.clock is defined }}"
              tags: etcd_cert_issue
            - ansible.builtin.import_tasks: cert_copy.yml
              tags: etcd_cert_copy
        - ansible.builtin.import_tasks: env.yml
          tags: etcd_env
        - ansible.builtin.import_tasks: login.yml
          when: etcd_setup.joins
          tags: etcd_env

    - tags: etcd_launch
      block:
        - ansible.builtin.import_tasks: owner.yml
        - ansible.builtin.import_tasks: launch.yml

    - ansible.builtin.import_tasks: register.yml
      tags: etcd_register
