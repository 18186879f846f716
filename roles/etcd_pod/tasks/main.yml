# Replaces a member whose pod has lost its volume: removes it from the cluster, and adds it again as a learner with an empty volume. All pods
# of a StatefulSet have the same flags, so initial-cluster-state is set to `existing` for all of them: pods with data ignore it, and a pod
# without data must not create another cluster. The update strategy is set to OnDelete, since otherwise the new template would restart all pods.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert
  vars:
    etcd_pods: true

- name: Get the members of the cluster
  etcd_info:
    timeout: 10     # an election may be under way
  register: etcd_before

- name: Record the member of this pod
  ansible.builtin.set_fact:
    etcd_mine: "{{ etcd_before.members | selectattr('peer_urls', 'contains', etcd_me.peer) | first | default({}) }}"

- name: Check that -l names a pod, and that the cluster has a quorum
  ansible.builtin.assert:
    that: wrong == []
    fail_msg: "{{ wrong | join('; ') }}. Nothing was changed"
    quiet: true
  vars:
    wrong: "{{ ways | rejectattr('ok') | map(attribute='or') | list }}"
    ways:
      - ok: "{{ etcd_runtime == 'statefulset' }}"
        or: "{{ inventory_hostname }} is not a pod of a StatefulSet (its etcd_runtime is {{ etcd_runtime }}): use etcd-replace.yml instead"
      - ok: "{{ ansible_limit is defined or ansible_play_hosts_all | length == 1 }}"
        or: "name the pod with -l HOST"
      - ok: "{{ etcd_before.quorum }}"
        or: "cluster {{ etcd_cluster }} has no quorum, so no member can be replaced: {{ etcd_before.why | join('; ') }}"

- name: Check whether the pod still has the member's data
  ansible.builtin.command:
    argv: "{{ etcd_kubectl + ['exec', etcd_pod] + (['--container=' ~ etcd_pod_container] if etcd_pod_container else []) + ['--', 'ls', etcd_data ~ '/member/wal'] }}"
  register: etcd_pod_data
  changed_when: false
  failed_when: false
  check_mode: false
  delegate_to: localhost
  become: false
  when: etcd_member_is_dead
  vars: &dead
    etcd_member_is_dead: "{{ etcd_mine.started | default(false) and not etcd_mine.healthy and not etcd_mine.learner }}"

- name: Check that the member's data is lost
  ansible.builtin.assert:
    that: not etcd_member_is_dead or etcd_replace_intact | default(false) | bool or gone
    fail_msg: >-
      member {{ etcd_mine.id }} on {{ inventory_hostname }} is not healthy, but {{ 'still has its data: if you delete its pod, it comes back as the same member' if etcd_pod_data.rc | default(1) == 0
      else 'it is unknown whether its data is lost: ' ~ etcd_pod_data.stderr_lines | default([]) | last | default('kubectl exec failed') }}. Nothing was changed. If the data is lost or damaged: -e etcd_replace_intact=true
    quiet: true
  vars:
    <<: *dead
    gone: "{{ etcd_pod_data.rc | default(0) != 0 and 'No such file' in etcd_pod_data.stderr | default('') }}"

- name: Replace the old member with a new one
  when: etcd_mine == {} or not etcd_mine.healthy or etcd_mine.learner
  vars:
    <<: *dead
    made: "{{ etcd_pod_set.stdout | from_json }}"
    flags: "{{ made.spec.template.spec.containers | to_json }}"
    # as a flag with its value after `=` or in the next argument, or as an environment variable
    then: >-
      {{ flags | regex_replace('(initial-cluster-state(?:=| +|", *"))new\b', '\1existing')
             | regex_replace('("ETCD_INITIAL_CLUSTER_STATE", *"value": *")new"', '\1existing"') }}
    patch:
      metadata: { resourceVersion: "{{ made.metadata.resourceVersion }}" }    # rejected if the StatefulSet has changed meanwhile
      spec:
        updateStrategy: { type: OnDelete, rollingUpdate: null }
        template: { spec: { containers: "{{ then | from_json }}" } }
    mounts: >-
      {{ (made.spec.template.spec.containers | selectattr('name', 'equalto', etcd_pod_container) | first
          | default(made.spec.template.spec.containers | first)).volumeMounts | default([]) }}
    mounted: "{{ mounts | selectattr('mountPath', 'in', [etcd_data, etcd_data | dirname, etcd_data | dirname | dirname]) | map(attribute='name') | list }}"
    claims: "{{ made.spec.volumeClaimTemplates | default([]) | map(attribute='metadata.name') | select('in', mounted) | map('regex_replace', '$', '-' ~ etcd_pod) | list }}"
  block:
    - name: Read the StatefulSet
      ansible.builtin.command:
        argv: "{{ etcd_kubectl + ['get', 'statefulset', etcd_statefulset, '-o', 'json'] }}"
      register: etcd_pod_set
      changed_when: false
      check_mode: false
      delegate_to: localhost
      become: false

    - name: Check that a new pod without data can join the cluster
      ansible.builtin.assert:
        that:
          - >-
            then is search('initial-cluster-state(=| +|", *")existing|"ETCD_INITIAL_CLUSTER_STATE", *"value": *"existing"')
          - claims | length > 0
        fail_msg: >-
          {{ 'no container of StatefulSet ' ~ etcd_statefulset ~ ' has the flag --initial-cluster-state or the variable ETCD_INITIAL_CLUSTER_STATE: with an empty volume, etcd would create another cluster'
          if claims | length > 0 else 'no volumeClaimTemplate of StatefulSet ' ~ etcd_statefulset ~ ' is mounted at etcd_data, ' ~ etcd_data }}. Nothing was changed
        quiet: true

    - name: Set initial-cluster-state to existing, and the update strategy to OnDelete
      ansible.builtin.command:
        argv: "{{ etcd_kubectl + ['patch', 'statefulset', etcd_statefulset, '--type=merge', '--patch=' ~ patch | to_json] }}"
      when: then != flags or made.spec.updateStrategy.type | default('RollingUpdate') != 'OnDelete'
      delegate_to: localhost
      become: false

    - name: Remove the dead member from the cluster
      etcd_member:
        state: absent
        id: "{{ etcd_mine.id }}"
      when: etcd_member_is_dead

    - name: Announce the new member
      etcd_member:
        state: present

    # without waiting, since the claim is deleted only once its pod is, in the next task
    - name: Delete the volume
      ansible.builtin.command:
        argv: "{{ etcd_kubectl + ['delete', 'pvc', item, '--wait=false', '--ignore-not-found'] }}"
      loop: "{{ claims }}"
      when: not etcd_mine.learner | default(false) or not etcd_mine.started
      delegate_to: localhost
      become: false

    - name: Delete the pod; its StatefulSet creates it again
      ansible.builtin.command:
        argv: "{{ etcd_kubectl + ['delete', 'pod', etcd_pod, '--wait=true', '--ignore-not-found', '--timeout=' ~ etcd_pod_timeout ~ 's'] }}"
      when: not etcd_mine.learner | default(false) or not etcd_mine.started
      delegate_to: localhost
      become: false

    - name: Wait for the new pod
      ansible.builtin.wait_for_connection:
        timeout: "{{ etcd_pod_timeout }}"
        sleep: 1

    - name: Wait until the new member has joined
      etcd_health:
        members: "{{ {inventory_hostname: etcd_me} }}"
        expect: learner
        timeout: "{{ etcd_pod_timeout }}"
        ca: "{{ etcd_operator.ca }}"
        cert: "{{ etcd_operator.cert }}"
        key: "{{ etcd_operator.key }}"
      delegate_to: localhost
      become: false
      when: not ansible_check_mode

    - name: Promote the new member once it has caught up
      etcd_member:
        state: promoted
