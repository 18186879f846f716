# The unit is written before the package is installed: Debian's package starts a one-member cluster immediately, while this unit
# does not start without a configuration. So no unit has to be masked, and a package upgrade does not replace this one.
- ansible.builtin.import_tasks: owner.yml

- when: etcd_runner.has_programs
  block:
    - ansible.builtin.import_tasks: download.yml
    - ansible.builtin.import_tasks: unit.yml
      when: etcd_runner.is_unit

    - name: Create the folders below the prefix
      ansible.builtin.file:
        path: "{{ etcd_top }}{{ item }}"
        state: directory
        mode: "0755"
      loop: "{{ ['/etc/profile.d', '/usr/bin', '/usr/local/bin'] if etcd_runner.is_process else [] }}"

    - name: Check whether etcd and etcdctl are installed
      ansible.builtin.stat:
        path: "{{ item }}"
        get_checksum: false
        get_mime: false
        get_attributes: false
      loop: "{{ etcd_packaged_programs | difference(etcd_seen.programs | default({}, true) | list) if etcd_program in etcd_packaged_programs else [] }}"
      vars:
        etcd_packaged_programs: ["{{ etcd_top }}/usr/bin/etcd", "{{ etcd_top }}/usr/bin/etcdctl"]
      register: etcd_programs

    - name: Install etcd
      ansible.builtin.package:
        name: "{{ etcd_do.install.package.name }}"
        state: present
        update_cache: "{{ etcd_do.install.package.update_cache | default(omit) }}"
        cache_valid_time: "{{ etcd_do.install.package.cache_valid_time | default(omit) }}"
      when: etcd_do.install.package != {}

    - name: Install etcd from files on the controller, or switch back to the programs of the package
      ansible.builtin.include_tasks: "{{ etcd_install_file }}"
      loop: "{{ etcd_do.install.files }}"
      loop_control:
        loop_var: etcd_install_file

    - name: Report how to change the version of the member
      ansible.builtin.debug:
        msg: "{{ etcd_do.install.note }}"
      vars:
        quorate_summary: true
      when: etcd_do.install.note != ''

- ansible.builtin.import_tasks: image.yml
