# A private CA on the controller, in the folder of the inventory. A host's key is copied to this host only.
pki_dir: "{{ inventory_dir }}/files/pki"    # folder for the CA, keys and certificates

pki_ca_name: quorate-ca       # common name of the CA
pki_ca_days: 7300             # days that the CA is valid; a new CA needs two rolling restarts
pki_days: 3650                # days that a certificate is valid; etcd needs no restart for a renewed one
pki_renew_days: 90            # a run renews a certificate that has fewer days left
pki_back_days: 1              # certificates are valid from this many days before they are issued, since hosts' clocks may be behind the controller's
pki_new_keys: false           # true: give a host a new key if the controller lacks the one that it uses

# ── Certificates of an external CA ──────────────────────────────────────────────────────────────────────────
# With pki_ca_file, Quorate signs no certificates. They are read from pki_cert_file, a path with a different file for each pki_leaf:
# etcd/root (the operator), etcd/HOST (a member), etcd/HOST-client (etcdctl on its host), patroni/HOST.
pki_ca_file: ""               # PEM file on the controller with the certificates of the external CA
pki_cert_file: "{{ pki_dir }}/signed/{{ pki_leaf | replace('/', '-') }}.crt"
pki_key_file: ""              # path of its key. Empty: keys are created on the controller, with a signing request for each certificate in pki_dir/requests
pki_request_only: false       # true: only write signing requests, even if certificates are missing (etcd-csr.yml)
pki_subject: {}               # more fields of the subject in requests, such as {O: Example, C: DE}
pki_key_type: p256            # type of new keys for requests: p256, p384, rsa2048, rsa3072 or rsa4096
pki_local_names: true         # false: a member's request has only etcd_address and etcd_sans, and not localhost, 127.0.0.1 or its own name
