# Only `quorate client` and a renewal replace a certificate, since the user has to hand it over.
#
#   etcd_app_renews   true: the run renews the certificates that are due, or requests them
- name: Create the folder of applications
  ansible.builtin.file:
    path: "{{ pki_dir }}/apps"
    state: directory
    mode: "0700"
  register: etcd_apps_folder
  when: (pki_dir ~ '/apps') is not directory

# Without this file, the members restrict their peer port (etcd_has_open_apps of the role etcd).
- name: Record that no certificate of an application opens the peer port
  ansible.builtin.copy:
    content: "No certificate in this folder opens the peer port of a member, and none has ever done so.\n"
    dest: "{{ pki_dir }}/apps/.confined"
    mode: "0644"
  when: etcd_apps_folder is changed

- name: Create the folder of {{ etcd_app_now.name }}
  ansible.builtin.file:
    path: "{{ etcd_app_now.folder }}"
    state: directory
    mode: "0700"

- name: Generate the password of {{ etcd_app_now.name }}
  ansible.builtin.copy:
    content: "{{ etcd_app_new_password }}"
    dest: "{{ etcd_app_password_file }}"
    mode: "0600"
    force: false
  no_log: true
  when: etcd_app_now.has_password and not pki_request_only | default(false)

- when: etcd_tls | bool and (etcd_app_is_named or etcd_app_renews | default(false) or not etcd_app_now.is_certified)
  block:
    # `quorate status` reports its date, until `quorate client` is run to hand the new one over
    - name: Keep the certificate that the application has
      ansible.builtin.copy:
        src: "{{ etcd_app_now.folder }}/client.crt"
        dest: "{{ etcd_app_now.folder }}/.replaced.crt"
        mode: "0644"
        force: false
      changed_when: false
      when: etcd_app_now.is_certified and not etcd_app_is_named

    - ansible.builtin.import_role:
        name: pki
        tasks_from: leaf
      vars:
        pki_leaf: "apps/{{ etcd_cluster }}/{{ etcd_app_now.name }}/client"
        pki_cn: "{{ '' if etcd_app_now.has_password else etcd_app_now.name }}"
        pki_usage: [clientAuth]
        # On its peer port, and only there, etcd rejects a certificate with addresses unless the connection comes from one of them.
        pki_sans: ["IP:0.0.0.0"]
        # An external CA may leave that name out. That must not stop a renewal, but the files are not handed over.
        pki_needs: "{{ pki_sans if needs_name and (etcd_app_is_named or pki_request_only | default(false)) else [] }}"
        needs_name: "{{ etcd_auth | default(true) | bool and etcd_allowed_cns + etcd_peer_sans == [] }}"
        pki_needs_reason: >-
          without which it opens the peer port. If the CA cannot sign that name, set allowed-cn or allowed-hostname for that port in
          etcd_extra_config, or accept it with -e etcd_auth=false

    - name: Forget the certificate that the application had
      ansible.builtin.file:
        path: "{{ etcd_app_now.folder }}/.replaced.crt"
        state: absent
      changed_when: false
      when: etcd_app_is_named
