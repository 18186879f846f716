# For `ansible-lint playbooks`, which follows the playbooks into all roles. With `roles` on the command line, too, it starts ansible-core
# once more for each role, and finds the same.
profile: production
offline: true

skip_list:
  - var-naming[no-role-prefix]   # the roles of a cluster share their variables: all begin with etcd_, pg_ or pki_
  - name[casing]                 # names of plays begin with the name of their playbook
  - name[missing]                # an import has the name of what it imports
  - name[play]                   # and so has an imported playbook
  - name[template]               # the host or client stands where the sentence has it
  - no-handler                   # members restart one by one, in an order, and not at the end of a play
  - no-changed-when              # commands that run only if there is something to change
  - jinja[invalid]               # templates are rendered without the results that they read
  - jinja[spacing]               # some templates are shell scripts
  - yaml[line-length]            # a message is one line
  - risky-file-permissions       # parents of data directories keep the mode that they have
  - package-latest               # a new member gets the newest packages; members that have data keep theirs
  - schema[tasks]                # it has no `delay: 0.5`, which ansible-core takes

# Quorate has these built in; ansible-core does not.
mock_modules:
  - community.crypto.openssl_csr
  - community.crypto.openssl_csr_pipe
  - community.crypto.openssl_privatekey
  - community.crypto.openssl_privatekey_info
  - community.crypto.x509_certificate
  - community.crypto.x509_certificate_info
  - etcd_alarm
  - etcd_apiserver
  - etcd_auth
  - etcd_backup_timer
  - etcd_ca
  - etcd_certificate
  - etcd_check
  - etcd_client_plan
  - etcd_compact
  - etcd_defrag
  - etcd_facts
  - etcd_fallback
  - etcd_rollback
  - etcd_files
  - etcd_guard
  - etcd_health
  - etcd_host_facts
  - etcd_info
  - etcd_key
  - etcd_leader
  - etcd_live
  - etcd_lock
  - etcd_log
  - etcd_member
  - etcd_patroni
  - etcd_plan
  - etcd_pod
  - etcd_release
  - etcd_release_facts
  - etcd_setting
  - etcd_trial
  - etcd_restore
  - etcd_role
  - etcd_service
  - etcd_settings
  - etcd_snapshot
  - etcd_snapshot_copy
  - etcd_snapshot_sync
  - etcd_timer
  - etcd_survey
  - etcd_user
  - etcd_volume
