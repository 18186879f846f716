//! What the user does about the own words of a program, if no rule has found a cause.
//!
//! **Invariant:** a remedy is a sentence beside the quoted words, and never a command, since nothing has confirmed it.

/// Parts of messages, with `|` between alternatives, each with its remedy. The first row that matches counts.
pub type Remedies = [(&'static str, &'static str)];

/// How the failure of a vip-manager ends if its Patroni uses the v2 API. That has a command, and no remedy.
pub const PATRONI_HAS_V2: &str = "its Patroni writes with the v2 API";

const OTHER_ARCHITECTURE: &str = "install the program for the architecture of its host";

/// For the answer to a client's request.
pub const OF_REQUESTS: &Remedies = &[
    ("timed out|no route to host", "open the way from its host to that port"),
    ("refused", "give it the address and the port of a member, or open that port"),
    ("not known|name resolution", "correct that name, or let its host resolve it"),
    (
        "no answer in http/1",
        "give it the scheme of that port, such as `protocol: https`, or the port for HTTP",
    ),
    (
        "badcertificate|unknownca|certificaterequired",
        "give it a certificate that has not expired, of a CA in the members' trusted-ca-file; if an intermediate CA has signed it, \
         append that one's certificate to its file",
    ),
    ("private key", "give it a key in PEM without a passphrase"),
    ("user name is empty", "give it the name and the password of a user of etcd"),
    ("authentication failed", "correct its user or its password"),
    ("permission denied", "let its user of etcd read and write its keys"),
    ("cannot read", "let its user read that file"),
];

/// For Patroni, its database, and vip-manager.
pub const OF_CLIENTS: &Remedies = &[
    (
        "watchdog device is not usable|requires watchdog",
        "let its user write the watchdog device, or set watchdog.mode to automatic",
    ),
    (
        "password authentication failed|no password supplied",
        "give all Patronis the password that this role has on the primary, in postgresql.authentication, and no variable PGPASSWORD, which wins over it",
    ),
    (
        "no pg_hba.conf entry|pg_hba.conf rejects|peer authentication failed|ident authentication failed",
        "allow that connection in pg_hba, and reload Patroni there",
    ),
    (
        "has already been removed|not a child of this server's history|not in this server's history|forked off current",
        "if the primary has the right data, copy it to this replica with `patronictl reinit`",
    ),
    (
        "exceeds maximum replication lag|is behind last known cluster timeline",
        "start the former primary. If its last writes may be lost, choose a replica with `patronictl failover`",
    ),
    ("not allowed to promote", "start another Patroni, or remove the tag nofailover of this one"),
    (
        "system id mismatch",
        "its data directory is of another PostgreSQL cluster than the one that etcd knows under its scope. If the leader has the right \
         data, stop this Patroni and move its directory aside: it then copies the leader's data. If this directory has the right data, \
         stop all Patronis of that scope, run `patronictl remove`, and start this one first",
    ),
    ("suitable configuration of distributed", "install the package python-etcd for its Python"),
    ("already a node named", "give each Patroni a name of its own"),
    (
        "invalid permissions|wrong ownership|group or world access",
        "let only the user of Patroni own and read that path",
    ),
    ("cannot be run as root|\"root\" execution", "run Patroni as the user postgres"),
    (
        ".failed'",
        "initdb has failed before this, and says why; its directory has to be empty, also of lost+found",
    ),
    // This error names a program, too.
    ("exec format error", OTHER_ARCHITECTURE),
    (
        "incompatible with server|: 'pg_ctl'|: 'postgres'|/pg_ctl'|bin/postgres'|: 'initdb'|/initdb'|pg_controldata'|calling pg_controldata: filenotfound",
        "set postgresql.bin_dir to the programs of the version that has written the data",
    ),
    (
        "system id is invalid",
        "let postgresql.data_dir name an empty directory, or the data of PostgreSQL itself",
    ),
    (
        "unrecognized configuration parameter|invalid value for parameter|could not access file|could not map anonymous",
        "correct that parameter with `patronictl edit-config` or in its file, or provide what it asks for",
    ),
    ("failed to resolve host", "correct that name in its settings, or let its host resolve it"),
    (
        "exists but is not empty",
        "move the content of that directory aside, or give this PostgreSQL another one",
    ),
    ("pre-promote script failed", "make the script in postgresql.pre_promote succeed"),
    (
        "wal_level=minimal",
        "set wal_level to replica on the primary, and copy its data with `patronictl reinit`",
    ),
    ("invalid locale", "install that locale, or choose one that the host has"),
    (
        "too many clients|connection slots are reserved|exceeds max_wal_senders",
        "close connections, or raise that limit with `patronictl edit-config`",
    ),
    ("no such network interface", "give it the name of an interface of its host"),
    (
        "could not connect to the primary server",
        "start the primary, or check its postgresql.listen and connect_address, and the way to its port",
    ),
    (
        "waiting for leader to bootstrap",
        "it has no data, and etcd's key `initialize` says that the cluster exists. Start the Patroni that has the data, or correct data_dir. \
         Only for a new, empty database, run `patronictl remove`",
    ),
];

/// For a member. None of these shows a loss of data.
pub const OF_ETCD: &Remedies = &[
    (
        "device or resource busy",
        "etcd renames the directory of a new log, so let wal-dir name a directory below the mount point",
    ),
    (
        "any pem data|does not match public key",
        "put back that key and its certificate. With auto-tls, move `fixtures` out of the data directory, and etcd creates new ones",
    ),
    (
        "couldn't find local name|has duplicate url|but missing from --initial",
        "let initial-cluster have each member once, with its name and its initial-advertise-peer-urls",
    ),
    (
        "member count is unequal|error validating peerurls",
        "set initial-cluster to what `etcdctl member add` has printed for this member",
    ),
    (
        "cannot fetch cluster info|could not retrieve cluster information",
        "for a new cluster, set initial-cluster-state to new. To join one, let initial-cluster name members that run",
    ),
    (
        "certificate authentication failed",
        "let peer-cert-allowed-cn and peer-cert-allowed-hostname fit the certificates of all members",
    ),
    (
        "--advertise-client-urls is required",
        "set advertise-client-urls to the URL at which clients reach this member",
    ),
    (
        "does not look like a tls handshake|http response to https|malformed http response",
        "use the same scheme in the URLs of both sides",
    ),
    ("${|$(", "write the value itself: neither an EnvironmentFile nor etcd's own file expands variables"),
    (
        "expected ip in url for binding",
        "give the listen URLs an address, such as 0.0.0.0, and only the advertised ones a name",
    ),
    (
        "invalid value|url scheme must|url address does not|url must not|cannot unmarshal|is not a valid flag",
        "correct the value that it quotes. A URL has the form http://HOST:PORT, and a list has commas without spaces",
    ),
    (
        "certificate is valid for|any ip sans|does not match any of dnsnames",
        "issue that member's certificate with this address, too. etcd also checks the address from which a peer connects",
    ),
    ("both member and proxy", "move the directory `proxy` out of its data directory"),
    ("signed by unknown authority", "give all members the same CA, and certificates that it has signed"),
    ("incompatible key usage", "issue that certificate with both serverAuth and clientAuth"),
    (
        "keyfile and certfile|must be provided for client url|cannot listen on tls",
        "set a certificate and its key for each https URL, or use http",
    ),
    (
        "no such host|failed to resolve|srv records|server misbehaving",
        "correct that name, or let all hosts resolve it",
    ),
    (
        "from discovery serv|discovery cluster|discovery:|multiple discovery",
        "remove the setting for discovery, and list the members in initial-cluster",
    ),
    (
        "file already locked|another etcd process|flocked by another process",
        "stop the other etcd that uses this directory, or give each its own data-dir",
    ),
    (
        "unsupported platform|unsupported architecture",
        "install a version that supports this architecture, or set ETCD_UNSUPPORTED_ARCH",
    ),
];

/// For errors of the operating system, in any program.
const OF_ALL: &Remedies = &[
    (
        "address already in use",
        "let only one program, and only one of its URLs, listen at this address and port",
    ),
    (
        "cannot assign requested address",
        "let it listen on an address that its host has. For a name such as localhost, check /etc/hosts",
    ),
    ("no space left", "make room on that disk"),
    ("read-only file system", "let it write there: check the mount, and ReadWritePaths of its unit"),
    (
        ": permission denied|] permission denied|error listing data dir",
        "give its user access to that path, and to the directories above it. It has to own a data directory, with mode 0700",
    ),
    (
        "operation not permitted",
        "give it the privileges for that: check User and the capabilities in its unit",
    ),
    ("exec format error", OTHER_ARCHITECTURE),
    ("no module named", "install that package for its Python"),
];

/// These appear in logs of clients that work.
const HARMLESS: [&str; 2] = ["could not activate linux watchdog", "failed to import"];

/// The remedy for a message, in this table or among those for any program.
pub fn find(table: &Remedies, words: &str) -> Option<&'static str> {
    let words = words.to_lowercase();
    if HARMLESS.iter().any(|sign| words.contains(sign)) {
        return None;
    }
    let mut rows = table.iter().chain(OF_ALL);
    rows.find(|(signs, _)| signs.split('|').any(|sign| words.contains(sign))).map(|(_, remedy)| *remedy)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_that_come_with_any_failure_have_no_remedy() {
        assert_eq!(find(OF_ETCD, "discovery failed: walpb: crc mismatch"), None);
        assert_eq!(
            find(OF_CLIENTS, "Could not activate Linux watchdog device: [Errno 13] Permission denied"),
            None
        );
        assert!(find(OF_ETCD, "discovery failed: member count is unequal").unwrap().contains("member add"));
    }
}
