# Once a package is installed, a host that boots starts its program.
- when: etcd_tries_release | default(false) and not ansible_check_mode
  block:
    - name: Update the lists of packages
      ansible.builtin.apt:
        update_cache: true
      changed_when: false
      when: not etcd_by_dnf and etcd_debs | length == 0

    - name: Try the program of the packages with a copy of the data
      etcd_trial:
        process: "{{ etcd_process }}"
        data: "{{ etcd_data }}"
        packages: "{{ etcd_debs | map('basename') | map('regex_replace', '^', etcd_package_cache) | list or (etcd_rpms if etcd_by_dnf else etcd_packages) }}"
        release: "{{ etcd_version | string }}"
        reload: true
      register: etcd_trial

    - name: Check that the program of the packages starts
      ansible.builtin.assert:
        that: etcd_trial.refusal | default('') == ''
        fail_msg: >-
          {{ inventory_hostname }}: etcd {{ etcd_version }} does not start with the member's settings and a copy of its data: {{ etcd_trial.refusal | default('') }}.
          Its packages were not installed. Correct that, and run this command again
        quiet: true

- when: etcd_tries_release | default(false) and ansible_check_mode and etcd_debs | length == 0
  block:
    - name: Get the version in the present lists of packages
      etcd_release_facts:
        candidate: "{{ etcd_do.upgrade.candidate }}"
      register: etcd_candidate

    - name: Report what a plan cannot know
      ansible.builtin.debug:
        msg: >-
          WARNING: it is unknown whether {{ inventory_hostname }} can get etcd {{ etcd_version }}: its lists of packages have
          {{ etcd_candidate.offered or 'no version' }}. The run updates them, and fails if they still lack it
      vars:
        quorate_summary: true
      when: not (etcd_candidate.offered ~ '.').startswith(etcd_version ~ '.')
