//! The cluster as its clients see it: through `etcdctl`, and through a program that writes all the while.

#![expect(clippy::print_stderr, reason = "the longest wait of a client is reported, and not judged")]

use crate::site::{Output, Site};
use std::process::{Child, Stdio};

/// The newest snapshot on the controller, as a word of the shell.
pub(crate) const SNAPSHOT: &str = "$(ls files/backup/etcd/*Z.db | tail -n 1)";

impl Site {
    #[track_caller]
    pub(crate) fn etcdctl(&self, arguments: &str) -> Output {
        self.on("$A", &format!("etcdctl {arguments}"))
    }

    /// Writes so many keys with a prefix. A write that meets an election is repeated.
    #[track_caller]
    pub(crate) fn put(&self, prefix: &str, count: usize) {
        let put = format!(
            "for try in $(seq 20); do etcdctl put {prefix}$i yes && continue 2; sleep 0.2; done; exit 1"
        );
        self.on("$A", &format!("for i in $(seq {count}); do {put}; done"));
    }

    #[track_caller]
    pub(crate) fn has(&self, prefix: &str, count: usize) {
        let keys = self.etcdctl(&format!("get {prefix} --prefix --keys-only"));
        assert_eq!(keys.count(&format!("^{prefix}")), count, "keys below {prefix}");
    }

    #[track_caller]
    pub(crate) fn wait_for_quorum(&self) {
        self.on("$A", "for i in $(seq 60); do etcdctl get /none && exit; sleep 0.5; done; exit 1");
    }

    /// These hosts are the members, each is healthy, and the 20 keys of [`Site::with_cluster`] are there.
    #[track_caller]
    pub(crate) fn is_whole(&self, voters: &str) {
        let mut list = self.etcdctl("member list");
        for host in voters.split(' ') {
            list = list.says(&format!(", started, .*//{host}:[0-9]+, false$"));
        }
        assert_eq!(list.count("started, "), voters.split(' ').count(), "{}", list.text);
        self.etcdctl("endpoint health --cluster");
        self.has("/app/", 20);
    }

    /// Starts a client that writes and reads every 50 ms, tries the next of these URLs within 1.5 s, and notes each answer.
    pub(crate) fn writer<'a>(&'a self, name: &'a str, urls: &str) -> Writer<'a> {
        let script =
            format!("exec quorate-chaos client --pki files/pki --prefix {name} --log {name}.log {urls}");
        let process = self.command(&script).stdin(Stdio::piped()).spawn().expect("bash");
        self.here(&format!("for i in $(seq 100); do [ -s {name}.log ] && exit; sleep 0.1; done; exit 1"));
        Writer { site: self, name, process }
    }

    /// Runs playbooks or faults under a writer. Afterwards these are the voters, and they have all that it wrote.
    #[track_caller]
    pub(crate) fn under_load(&self, voters: &str, work: impl FnOnce()) {
        let writer = self.writer("load", "https://{$A,$B,$C,$D}:2379");
        work();
        self.is_whole(voters);
        let urls: Vec<String> = voters.split(' ').map(|host| format!("https://{host}:2379")).collect();
        writer.verify(&urls.join(" "));
    }
}

pub(crate) struct Writer<'a> {
    site: &'a Site,
    name: &'a str,
    /// It ends with its standard input.
    process: Child,
}

impl Writer<'_> {
    /// Ends the client. No acknowledged write is lost, and no read was stale. Prints the longest wait.
    #[track_caller]
    pub(crate) fn verify(mut self, urls: &str) {
        assert!(self.process.wait().expect("a child").success(), "the writer has failed");
        let name = self.name;
        let verify = format!(
            "quorate-chaos verify --pki files/pki --prefix {name} --log {name}.log --members '' {urls}"
        );
        eprintln!("{}", self.site.here(&verify).trimmed());
    }
}
