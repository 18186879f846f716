argument_specs:
  main:
    short_description: Certificates on the controller, signed by a private or an external CA
    options:
      pki_dir:
        type: path
        default: "{{ inventory_dir }}/files/pki"
        description: Folder on the controller for the CA, keys and certificates.
      pki_ca_name:
        type: str
        default: quorate-ca
        description: Common name of the private CA.
      pki_ca_days:
        type: int
        default: 7300
        description: Days that the private CA is valid.
      pki_days:
        type: int
        default: 3650
        description: Days that a certificate of the private CA is valid.
      pki_renew_days:
        type: int
        default: 90
        description: A run renews certificates that expire in fewer days.
      pki_back_days:
        type: int
        default: 1
        description: Certificates are valid from this many days before they are issued, since hosts' clocks may be behind the controller's.
      pki_new_keys:
        type: bool
        default: false
        description: Give a host a new key if the controller lacks the one that it uses. Otherwise the run is refused.
      pki_ca_file:
        type: path
        default: ""
        description: PEM file on the controller with the certificates of an external CA. With it, Quorate signs no certificates.
      pki_cert_file:
        type: str
        default: "{{ pki_dir }}/signed/{{ pki_leaf | replace('/', '-') }}.crt"
        description: Path on the controller of a certificate that the external CA has signed. `pki_leaf` is the name of the certificate.
      pki_key_file:
        type: str
        default: ""
        description: "Path on the controller of the key of that certificate. Empty: keys and signing requests are created on the controller."
      pki_request_only:
        type: bool
        default: false
        description: Only write signing requests, even if certificates are missing.
      pki_subject:
        type: dict
        default: {}
        description: "More fields of the subject in signing requests, such as `{O: Example, C: DE}`."
      pki_key_type:
        type: str
        default: p256
        choices: [p256, p384, rsa2048, rsa3072, rsa4096]
        description: Type of new keys for signing requests. A key that exists is kept.
      pki_local_names:
        type: bool
        default: true
        description: Whether the signing request of a member also has `localhost`, `127.0.0.1` and the member's name, besides `etcd_address` and `etcd_sans`.
