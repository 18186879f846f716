# One example for each module, for the reference. The tests of `doc` check each against the parameters of its module.
- name: Add a host to the inventory of this run
  add_host: {name: 10.10.10.13, groups: [etcd_new], etcd_seq: 4}
- name: Install packages on Debian
  apt: {name: [etcd-server, etcd-client], update_cache: true, cache_valid_time: 3600}
- name: Add a key that signs packages
  apt_key: {url: "https://repo.example.com/key.asc", keyring: /etc/apt/trusted.gpg.d/example.gpg}
- name: Add a package repository
  apt_repository: {repo: "deb https://repo.example.com/debian bookworm main", filename: example}
- name: Assemble a file from parts
  assemble: {src: /etc/haproxy/conf.d, dest: /etc/haproxy/haproxy.cfg, validate: haproxy -c -f %s}
- name: Check the variables before any change
  assert:
    that: [etcd_seq is defined, "etcd_cluster is match('^[a-z][a-z0-9-]*$')"]
    fail_msg: each host of the group etcd needs an etcd_seq
- name: Wait until the backup has ended
  async_status: {jid: "{{ backup.ansible_job_id }}"}
  register: job
  until: job is finished
  retries: 30
- name: Write a block of lines into /etc/hosts
  blockinfile:
    path: /etc/hosts
    block: |
      10.10.10.10 etcd-1
      10.10.10.11 etcd-2
    marker: "# {mark} ETCD"
- name: Save a snapshot, unless the file exists
  command:
    argv: [etcdctl, snapshot, save, /data/backup/today.db]
    creates: /data/backup/today.db
- name: Write a file with this content
  copy: {content: "vm.swappiness = 1\n", dest: /etc/sysctl.d/90-db.conf, owner: root, group: root, mode: "0644"}
- name: Save a snapshot every night
  cron: {name: etcd snapshot, hour: "3", minute: "30", job: /usr/local/bin/etcd-snapshot, user: root}
- name: Add a package repository in deb822 format
  deb822_repository:
    name: example
    uris: https://repo.example.com/debian
    suites: bookworm
    components: main
    signed_by: https://repo.example.com/key.asc
- name: Answer a package's configuration question
  debconf: {name: tzdata, question: tzdata/Areas, value: Europe, vtype: select}
- name: Print a variable
  debug: {var: etcd_endpoints}
- name: Install a package on Fedora or Red Hat Enterprise Linux
  dnf: {name: etcd, state: present}
- name: Keep a package at its present version
  dpkg_selections: {name: etcd-server, selection: hold}
- name: Run a program that prompts for input
  expect: {command: passwd etcd, responses: {"(?i)password": "{{ etcd_password }}"}}
  no_log: true
- name: Stop with an error message
  fail: {msg: "this host is in no cluster"}
  when: etcd_cluster is not defined
- name: Copy a file from the host to the controller
  fetch: {src: /etc/etcd/etcd.conf, dest: fetched/}
- name: Create the data directory
  file: {path: /data/etcd, state: directory, owner: etcd, group: etcd, mode: "0700"}
- name: Find old snapshots
  find: {paths: /data/backup, patterns: "*.db", age: 2w}
  register: old
- name: Gather facts
  gather_facts:
- name: Download a file, and verify its checksum
  get_url:
    url: https://repo.example.com/etcd-v3.5.16.tar.gz
    dest: /var/tmp/etcd.tar.gz
    checksum: sha256:b414b27a5ad05f7cb01395c447c85d3227e3fb1c176e51757a283b817f645ccc
- name: Read a user from the passwd database
  getent: {database: passwd, key: etcd}
- name: Check out a repository at a tag
  git: {repo: "https://git.example.com/scripts.git", dest: /opt/scripts, version: v1.4.0}
- name: Create a group
  group: {name: etcd, system: true}
- name: Group the hosts by distribution
  group_by: {key: "os_{{ ansible_facts.distribution | lower }}"}
- name: Set the host name
  hostname: {name: etcd-1}
- name: Run another playbook
  import_playbook: etcd.yml
- name: Run the tasks of a role, read before the run
  import_role: {name: etcd, tasks_from: check.yml}
- name: Run the tasks of a file, read before the run
  import_tasks: check.yml
- name: Run a role, read during the run
  include_role: {name: etcd}
- name: Run the tasks of a file, read during the run
  include_tasks: "{{ ansible_facts.os_family }}.yml"
- name: Read variables from a file
  include_vars: {file: versions.yml, name: versions}
- name: Allow clients of etcd in iptables
  iptables: {chain: INPUT, protocol: tcp, destination_port: "2379", source: 10.10.10.0/24, jump: ACCEPT}
- name: Add a host key to known_hosts
  known_hosts: {name: 10.10.10.10, key: "10.10.10.10 ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIPQc1LCMR3kG4lyKLFBpGhGcfiNbpoiGTXIkMkJxNBJL"}
- name: Set one line of a file
  lineinfile: {path: /etc/ssh/sshd_config, regexp: "^#?PermitRootLogin", line: PermitRootLogin no, validate: sshd -t -f %s}
- name: Run the notified handlers now
  meta: flush_handlers
- name: List the mounted file systems
  mount_facts: {fstypes: [ext4, xfs]}
- name: Start the rollback timer of a `rollback_after` block
  quorate_switch: {state: armed, after: 60s}
- name: Install a package with any package manager
  package: {name: chrony, state: present}
- name: List the installed packages
  package_facts:
- name: Wait for five seconds
  pause: {seconds: 5}
- name: Check that the host answers
  ping:
- name: Install a Python package in a virtual environment
  pip: {name: [patroni], virtualenv: /opt/patroni}
- name: Run a command without the helper
  raw: cat /etc/os-release
  changed_when: false
- name: Reboot the host
  reboot: {reboot_timeout: 300}
- name: Replace an address in the whole file
  replace: {path: /etc/patroni/patroni.yml, regexp: '10\.10\.10\.9\b', replace: 10.10.10.10}
- name: Add a key that signs RPM packages
  rpm_key: {key: "https://repo.example.com/key.asc"}
- name: Run a script from the controller
  script: {cmd: tune-disks.sh /dev/vdb, creates: /var/lib/tuned-disks}
- name: Start a service with any service manager
  service: {name: etcd, state: started, enabled: true}
- name: List the services
  service_facts:
- name: Set a variable for the rest of the run
  set_fact: {etcd_url: "https://{{ inventory_hostname }}:2379"}
- name: Add a number to the statistics of the run
  set_stats: {data: {members_added: 1}}
- name: Gather only network facts
  setup: {gather_subset: [network, "!all"]}
- name: Run a shell pipeline
  shell: df -P /data | awk 'NR == 2 {print $5}'
  register: used
  changed_when: false
- name: Read a file on the host
  slurp: {src: /etc/etcd/etcd.conf}
  register: conf
- name: Get the status of a file
  stat: {path: /data/etcd/member, get_checksum: false}
  register: member
- name: Check out a Subversion repository
  subversion: {repo: "svn://svn.example.com/tools", dest: /opt/tools}
- name: Start and enable a systemd unit
  systemd_service: {name: etcd, state: started, enabled: true, daemon_reload: true}
- name: Start and enable a SysV service
  sysvinit: {name: apache2, state: started, enabled: true}
- name: Create a temporary file
  tempfile: {state: file, suffix: .snap}
  register: temporary
- name: Write a file from a template
  template: {src: etcd.conf.j2, dest: /etc/etcd/etcd.conf, owner: root, group: etcd, mode: "0640"}
- name: Unpack an archive
  unarchive: {src: etcd-v3.5.16.tar.gz, dest: /opt, owner: root}
- name: Send an HTTP request
  uri: {url: "http://10.10.10.20:8008/cluster", return_content: true, status_code: [200]}
  register: cluster
- name: Create a system user
  user: {name: etcd, system: true, home: /data/etcd, create_home: false, shell: /usr/sbin/nologin}
- name: Check the arguments of a role
  validate_argument_spec:
    argument_spec: {etcd_seq: {type: int, required: true}}
    provided_arguments: {etcd_seq: "{{ etcd_seq }}"}
- name: Wait until a port accepts connections
  wait_for: {host: 10.10.10.10, port: 2379, timeout: 60}
- name: Wait until the host is reachable again
  wait_for_connection: {timeout: 300}
- name: Add a package repository on Fedora or Red Hat Enterprise Linux
  yum_repository: {name: example, description: Example, baseurl: "https://repo.example.com/el9"}
- name: Add an SSH key for a user
  authorized_key: {user: dba, key: "{{ lookup('file', 'keys/dba.pub') }}"}
- name: Mount a file system, now and at every boot
  mount: {path: /data, src: /dev/vdb, fstype: xfs, opts: noatime, state: mounted}
- name: Synchronize a directory from the controller
  synchronize: {src: dashboards/, dest: /etc/grafana/dashboards/, delete: true}
- name: Set a kernel parameter
  sysctl: {name: vm.overcommit_memory, value: "2", sysctl_file: /etc/sysctl.d/90-db.conf}
- name: Create a certificate signing request
  openssl_csr:
    path: /etc/pki/etcd.csr
    privatekey_path: /etc/pki/etcd.key
    common_name: etcd-1
    subject_alt_name: ["IP:10.10.10.10", "DNS:etcd-1"]
- name: Create a certificate signing request without a file
  openssl_csr_pipe: {privatekey_path: /etc/pki/etcd.key, common_name: etcd-1}
  register: request
- name: Create a private key
  openssl_privatekey: {path: /etc/pki/etcd.key, type: ECC, curve: secp256r1, mode: "0600"}
- name: Read the properties of a private key
  openssl_privatekey_info: {path: /etc/pki/etcd.key}
- name: Issue a certificate with your own CA
  x509_certificate:
    path: /etc/pki/etcd.crt
    csr_path: /etc/pki/etcd.csr
    provider: ownca
    ownca_path: /etc/pki/ca.crt
    ownca_privatekey_path: /etc/pki/ca.key
    ownca_not_after: +365d
- name: Check whether a certificate is still valid in a month
  x509_certificate_info: {path: /etc/pki/etcd.crt, valid_at: {in_a_month: +30d}}
- name: Create a self-signed certificate without a file
  x509_certificate_pipe: {csr_path: /etc/pki/etcd.csr, privatekey_path: /etc/pki/etcd.key, provider: selfsigned}
- name: Set an option in an INI file
  ini_file: {path: /etc/systemd/system.conf, section: Manager, option: DefaultLimitNOFILE, value: "65536"}
- name: Load a kernel module, now and at every boot
  modprobe: {name: br_netfilter, persistent: present}
- name: Shut down the host in a minute
  shutdown: {delay: 60}
- name: Set the time zone
  timezone: {name: Europe/Zurich}
- name: Clear the NOSPACE alarm
  etcd_alarm: {alarm: nospace}
- name: Turn on authentication in etcd
  etcd_auth: {state: enabled}
- name: Compact the history, except for the last 1,000 revisions
  etcd_compact: {keep: 1000}
- name: Release free pages to the file system
  etcd_defrag: {min_free_percent: 20}
- name: Check with the guard that this member may stop
  etcd_guard: {step: stop, hosts: ["{{ inventory_hostname }}"]}
- name: Wait until three voters are healthy
  etcd_health: {count: 3, timeout: 120}
- name: Get the members of the cluster
  etcd_info:
  register: seen
- name: Write a key
  etcd_key: {name: /config/feature, value: "on"}
- name: Move the leadership to another member
  etcd_leader: {away_from: ["{{ inventory_hostname }}"]}
- name: Lock the cluster until the end of this run
  etcd_lock: {timeout: 10}
- name: Add a member as a learner
  etcd_member: {host: 10.10.10.13, learner: true}
- name: Download an official release to the controller
  etcd_release: {version: 3.5.21, machine: x86_64, cache: files/etcd}
- name: Create a data directory from a snapshot
  etcd_restore:
    snapshot: /var/tmp/etcd.db
    data: /data/etcd
    name: etcd-1
    peer: https://10.10.10.10:2380
    initial_cluster: etcd-1=https://10.10.10.10:2380
    token: etcd-restored-20260101
- name: Create a role with its permissions
  etcd_role:
    name: patroni
    permissions: [{key: /pg/, recursive: true, permission: readwrite}]
- name: Save a snapshot on the controller, and keep the last seven
  etcd_snapshot: {dest: backup/, keep: 7}
- name: Copy a snapshot to a host, decrypted
  etcd_snapshot_copy: {src: backup/etcd-20261121T134501Z.db.vault, passphrase_file: backup.key, dest: /var/tmp/etcd.db}
- name: Copy the encrypted snapshots to S3
  etcd_snapshot_sync: {src: backup, dest: "s3://backups/etcd", cluster: etcd, keep: 14, retention: {daily: 30}, encrypted_only: true}
- name: Create a user with a role
  etcd_user: {name: patroni, roles: [patroni]}
