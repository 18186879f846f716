- ansible.builtin.import_role:
    name: etcd
    tasks_from: observe
  vars:
    etcd_init: existing

- name: Get the releases of the members
  etcd_info:
    timeout: 10     # an election may be under way
  register: etcd_before

- name: Check that the run sets etcd_version
  ansible.builtin.assert:
    that: etcd_version is defined and etcd_version | string is match('^3\.[0-9]+(\.[0-9]+)?$')
    fail_msg: "set the new release: -e etcd_version=3.5 (or 3.5.16). Nothing was changed"
    quiet: true

- ansible.builtin.import_tasks: clients.yml
  when: inventory_hostname == etcd_speaker

- name: Check that etcd supports this upgrade
  ansible.builtin.assert:
    that: wrong == []
    fail_msg: "{{ wrong | join('; ') }}. Nothing was changed"
    quiet: true
  vars:
    wrong: "{{ ways | rejectattr('ok') | map(attribute='or') | list }}"
    ways:
      - ok: "{{ etcd_source == 'package' or not etcd_keep | bool }}"
        or: "etcd_keep is on, so the unit is not changed, and would not start the programs of etcd_source: {{ etcd_source }}"
      - ok: "{{ etcd_runtime != 'staticpod' }}"
        or: "kubeadm sets the release of static pods: run kubeadm upgrade node"
      - ok: "{{ not etcd_contained or etcd_image != '' }}"
        or: "set the image of the new release: -e etcd_image=NAME:TAG"
      - ok: "{{ etcd_before.quorum }}"
        or: "the cluster has no quorum: {{ etcd_before.why | join('; ') }}"
      - ok: "{{ etcd_before.members | rejectattr('learner') | rejectattr('healthy') | list | length == 0 }}"
        or: "not every member is healthy: {{ etcd_before.why | join('; ') }}"
      - ok: "{{ etcd_before.members | selectattr('learner') | list | length == 0 }}"
        or: "the cluster has a learner: promote or remove it first"
      - ok: "{{ etcd_before.alarms | length == 0 }}"
        or: "an alarm is raised: {{ etcd_before.alarms | join(', ') }}"
      - ok: "{{ wanted - lowest <= 1 }}"
        or: "from 3.{{ lowest }} to 3.{{ wanted }} is more than one minor release: upgrade to 3.{{ lowest + 1 }} first"
      - ok: "{{ wanted >= highest or lowest < highest or etcd_downgrade | bool and highest >= 6 and wanted == highest - 1 }}"
        or: >-
          the cluster already runs 3.{{ highest }}, and etcd {{ 'can be downgraded to 3.' ~ wanted ~ ' without an outage. To do so, add -e etcd_downgrade=true'
          if highest | int >= 6 and wanted | int == highest | int - 1 else
          'cannot be downgraded to 3.' ~ wanted ~ ', which cannot read the newer data. Instead, restore a snapshot from before the upgrade with etcd-restore.yml, on hosts
          with the packages of 3.' ~ wanted ~ '; all later writes are lost. Snapshots on the controller: ' ~ (query('fileglob', etcd_backup_dir ~ '/*.db*') | map('basename') | select('search', '[.]db([.]vault)?$') | sort | join(', ') or 'none in ' ~ etcd_backup_dir) }}
      - ok: "{{ etcd_version | string not in ['3.5.0', '3.5.1', '3.5.2'] }}"
        or: "releases 3.5.0 to 3.5.2 can corrupt data in a crash"
      # Older releases of 3.5 do not write promotions to the place where 3.6 reads the member list, and 3.6 then does not start. It also exits if
      # the log has v2 data, which only `etcdutl check v2store` of 3.5.32 and later finds.
      - ok: "{{ wanted | int < 6 or early == [] }}"
        or: "an upgrade from {{ early | join(' and ') }} to 3.6 is not safe, only from 3.5.32 and later. Upgrade to the newest 3.5 first: -e etcd_version=3.5{{ official }}"
      - ok: "{{ wanted | int < 7 or too_early == [] }}"
        or: "an upgrade from {{ too_early | join(' and ') }} to 3.7 is not safe, only from 3.6.11 and later. Upgrade to the newest 3.6 first: -e etcd_version=3.6{{ official }}"
    minors: "{{ etcd_before.members | map(attribute='status') | selectattr('version', 'defined') | map(attribute='version') | map('regex_replace', '^3\\.([0-9]+).*', '\\1') | map('int') | list }}"
    lowest: "{{ minors | min if minors else wanted }}"
    early: "{{ etcd_before.members | map(attribute='status') | selectattr('version', 'defined') | map(attribute='version') | select('match', '^3[.]5[.]([0-9]|[12][0-9]|3[01])$') | unique | sort }}"
    too_early: "{{ etcd_before.members | map(attribute='status') | selectattr('version', 'defined') | map(attribute='version') | select('match', '^3[.]6[.]([0-9]|10)$') | unique | sort }}"
    highest: "{{ minors | max if minors else wanted }}"
    wanted: "{{ (etcd_version | string).split('.')[1] | int }}"
    official: "{{ ' (add -e etcd_source=release if the repositories have no package that is new enough)' if etcd_source == 'package' and etcd_runtime == 'systemd' else '' }}"
  when: inventory_hostname == etcd_speaker

- name: Check that the new release supports etcd_extra_config
  etcd_settings:
    settings: "{{ etcd_extra_config }}"
    version: "{{ etcd_version }}"
  when: etcd_extra_config | length > 0

# so that a release that does not exist, or not for this CPU architecture, is found before anything is changed
- ansible.builtin.include_role:
    name: etcd
    tasks_from: fetch
  when: etcd_source != 'package' and etcd_runtime == 'systemd'

- ansible.builtin.include_role:
    name: etcd_bound
  when: etcd_postgres | length > 0

- name: Save a snapshot, unless one is less than an hour old
  etcd_snapshot:
    dest: "{{ etcd_backup_dir }}/"
    max_age: 3600
    passphrase_file: "{{ etcd_backup_passphrase or omit }}"
  when: inventory_hostname == etcd_speaker

- name: Get the installed release
  ansible.builtin.command:
    argv: "{{ etcd_version_of }}"
  register: etcd_installed
  changed_when: false
  check_mode: false

- name: Record the releases of the member, and whether it is the leader
  ansible.builtin.set_fact:
    etcd_leads: "{{ etcd_entry.id | default('none') == etcd_known.leader | default('') }}"
    # as the member reports it, and part of a path below
    etcd_runs: "{{ [(etcd_before.members | selectattr('peer_urls', 'contains', etcd_me.peer) | first | default({})).status.version | default('')] | select('match', '[0-9]+([.][0-9]+)+([-+][A-Za-z0-9.]+)?\\Z') | first | default('') }}"
    etcd_has: "{{ etcd_installed.stdout_lines[0].split() | last }}"
    etcd_newest: "{{ etcd_release.version | default('') if etcd_source != 'package' and etcd_runtime == 'systemd' else '' }}"

# `3.5` means the newest patch release of 3.5, even if the member already runs an older one
- name: Find a newer patch release in the packages
  ansible.builtin.include_tasks: newest.yml
  when: etcd_source == 'package' and etcd_runtime == 'systemd' and (etcd_runs ~ '.').startswith(etcd_version ~ '.') and etcd_runs != etcd_version | string

- name: Record whether the member has to be upgraded
  ansible.builtin.set_fact:
    etcd_due: "{{ not (etcd_runs ~ '.').startswith(etcd_version ~ '.') or etcd_newest != '' and etcd_runs is version(etcd_newest, '<') }}"
    etcd_lacks: "{{ not (etcd_has ~ '.').startswith(etcd_version ~ '.') or etcd_newest != '' and etcd_has is version(etcd_newest, '<') }}"

# 3.6 exits if the log has v2 data. Only etcdutl of 3.5 has this check. If a host already has that of 3.6, an interrupted run has done the check
# before.
- name: Check whether the log has v2 data
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        for tool in "/opt/etcd/$2/bin/etcdutl" etcdutl; do
          command -v "$tool" >/dev/null || continue
          said=$("$tool" check v2store --data-dir "$1" 2>&1) && exit
          case $said in *"unknown command"*) ;; *) printf '%s\n' "$said"; exit 1 ;; esac
        done
      - sh
      - "{{ etcd_data }}"
      - "{{ etcd_runs }}"
  register: etcd_v2
  changed_when: false
  failed_when: false
  check_mode: false
  when: etcd_version | string is match('3[.]6') and etcd_runs is match('3[.]5') and etcd_runtime == 'systemd'

- name: Check that the log has no v2 data
  ansible.builtin.assert:
    that: etcd_v2.rc == 0
    fail_msg: >-
      {{ inventory_hostname }}: the member has data of the v2 API, which 3.6 cannot read: {{ etcd_v2.stdout_lines | last | default('') }}. Nothing was changed.
      {{ 'With `enable-v2` off, the next snapshot of the log deletes this data: in etcd_extra_config, set `snapshot-count: 1` and remove `enable-v2`; run etcd.yml -e etcd_init=existing;
      remove `snapshot-count` again, and run it once more' if etcd_v2.stdout is search('content in WAL') else
      "Delete this data, or migrate it to v3, as etcd's upgrade guide describes" }}. Then run the same command again
    quiet: true
  when: etcd_v2.rc is defined

# 3.5 writes names and the release to its log in a format that 3.7 cannot read. After a restart on 3.6, 3.7 does not read that part of the log.
- name: Restart every member once on 3.6, the leader last
  ansible.builtin.include_role:
    name: etcd
    tasks_from: restart
  loop: "{{ due | selectattr('etcd_has', 'match', '3[.]6') | map(attribute='inventory_hostname') | list if etcd_version | string is match('3[.]7') else [] }}"
  loop_control:
    loop_var: etcd_turn
  vars: &due
    due: "{{ etcd_here | map('extract', hostvars) | selectattr('etcd_due') | sort(attribute='etcd_leads') | list }}"

# From 3.6 on, the members first remove the data that the older release cannot read. Then the cluster accepts members of that release.
- name: Enable the downgrade to {{ etcd_version }}
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        PATH=$PATH:/usr/local/bin; . /etc/profile.d/etcdctl.sh
        status() { etcdctl endpoint status --cluster -w json; }
        case $(status) in *'"targetVersion":"'"$1"*) ;; *) etcdctl downgrade enable "$1" >&2 && echo announced || exit 1 ;; esac
        for _ in $(seq 60); do
          [ "$(status | grep -o "\"storageVersion\":\"$1[.]" | wc -l)" -lt "$2" ] || exit 0
          sleep 1
        done
        echo "after 60 s, not all members have data that $1 can read" >&2; exit 1
      - sh
      - "{{ etcd_version | regex_replace('^(3[.][0-9]+).*', '\\1') }}"
      - "{{ etcd_before.members | length }}"
  register: etcd_announced_back
  changed_when: "'announced' in etcd_announced_back.stdout"
  when: inventory_hostname == etcd_speaker and etcd_downgrade | bool and lowest > (etcd_version | string).split('.')[1] | int
  vars:
    lowest: "{{ etcd_before.members | map(attribute='status.version') | map('regex_replace', '^3[.]([0-9]+).*', '\\1') | map('int') | min }}"

# The packages, too, are installed one after another: a host that reboots meanwhile must start the release that the cluster runs.
- name: Upgrade the members one after another, the leader last
  ansible.builtin.include_tasks: turn.yml
  loop: "{{ due | map(attribute='inventory_hostname') | list }}"
  loop_control:
    loop_var: etcd_turn
  vars: *due

- name: Get the releases of the members again
  etcd_info:
  register: etcd_after
  when: inventory_hostname == etcd_speaker

- name: Check that all members run the new release
  ansible.builtin.assert:
    that: ansible_check_mode or others | length == 0 or etcd_rest | length > 0
    fail_msg: "these members do not run {{ etcd_version }}: {{ others | map(attribute='name') | join(', ') }}"
    quiet: true
  vars:
    others: "{{ etcd_after.members | rejectattr('status.version', 'match', '^' ~ etcd_version ~ '(\\.|$)') | list }}"
  when: inventory_hostname == etcd_speaker
