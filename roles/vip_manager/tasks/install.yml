- ansible.builtin.import_role:
    name: patroni
    tasks_from: found

- name: Create the directory for vip-manager's ip
  ansible.builtin.file:
    path: /usr/local/lib/quorate/vip-manager
    state: directory
    mode: "0755"

- name: Install the ip that leaves the address to a Patroni that leads
  ansible.builtin.copy:
    src: ip
    dest: /usr/local/lib/quorate/vip-manager/ip
    mode: "0755"

- name: Give the vip-managers that are set up their unit one at a time, and verify each
  etcd_patroni:
    state: configured
    program: vip-manager
    cluster: "{{ pg_etcd_cluster }}"
    hosts: "{{ pg_hosts }}"
    "on": "{{ pg_with_address }}"
  vars:
    pg_vip_unit_text: "{{ lookup('ansible.builtin.template', 'vip-manager.service.j2') }}"
    pg_vip_text: null
  any_errors_fatal: true
  when: inventory_hostname == pg_with_address | first | default('')

# The unit is written before the package is installed, so that vip-manager does not start without a configuration.
- name: Write the unit
  ansible.builtin.template:
    src: vip-manager.service.j2
    dest: /etc/systemd/system/vip-manager.service
    mode: "0644"
  register: pg_vip_unit

- name: Reload systemd
  ansible.builtin.systemd_service:
    daemon_reload: true
  when: pg_vip_unit is changed

- name: Get the version of vip-manager
  ansible.builtin.command:
    argv: [vip-manager, --version]
  register: pg_vip_version
  changed_when: false
  failed_when: false
  check_mode: false

- name: Install vip-manager
  vars:
    by_dnf: "{{ ansible_facts.os_family | default('') == 'RedHat' }}"
    file: "{{ '/var/cache' if by_dnf else '/var/cache/apt/archives' }}/{{ pg_vip_deb | basename }}"
  when: pg_vip_version.rc != 0 or pg_vip_version.stdout is not search('version. ([2-9]|[1-9][0-9])')
  block:
    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ pg_vip_deb }}"
        dest: "{{ file }}"
        mode: "0644"
      when: pg_vip_deb | length > 0

    - name: Install the package
      ansible.builtin.apt:
        deb: "{{ file }}"
      when: pg_vip_deb | length > 0 and not by_dnf

    - name: Install the rpm package
      ansible.builtin.dnf:
        name: "{{ file }}"
        disable_gpg_check: true
      when: pg_vip_deb | length > 0 and by_dnf

    - name: Install the package from the repositories
      ansible.builtin.package:
        name: "{{ pg_vip_package }}"
        state: present
        update_cache: "{{ omit if by_dnf else true }}"
        cache_valid_time: "{{ omit if by_dnf else 3600 }}"
      when: pg_vip_deb | length == 0
