//! The second location of snapshots: a folder, another host (with rsync), or S3-compatible storage (with rclone).
//!
//! **Invariants:** a snapshot has its name there only once it is complete. Keys of the storage are in no argument list.
//!
//! Not here: which files are copied and deleted ([`crate::copies`]).

use crate::catalogue::Listing;
use crate::file::{self, files_in, with_suffix};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::OnceLock;

/// The exit status of rclone for a missing folder or bucket.
const NOT_FOUND: Option<i32> = Some(3);
/// The variable with the region of rclone's remote.
const REGION: &str = "RCLONE_CONFIG_QUORATE_REGION";
/// What rclone prints if a request has gone to another region than the bucket's.
const WRONG_REGION: [&str; 5] = [
    "ode: 301",
    "PermanentRedirect",
    "BucketRegionError",
    "AuthorizationHeaderMalformed",
    "Failed to update region",
];
/// What messages call the host of a member.
const MEMBER: &str = "this host";

/// How to connect to S3-compatible storage. Empty settings are not used.
#[derive(Clone, Default, serde::Serialize, serde::Deserialize)]
pub struct S3Settings {
    /// Without it: AWS.
    pub endpoint: String,
    /// The region of the bucket.
    pub region: String,
    /// Without it: the controller's AWS credentials.
    pub access_key: String,
    /// The secret of `access_key`.
    pub secret_key: String,
    /// A file with the endpoint's CA.
    pub ca_file: String,
    /// More options of rclone's backend, by their names. They override those above.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub options: BTreeMap<String, String>,
}

/// A place for snapshots.
pub struct Location {
    /// As the user has written it.
    text: String,
    kind: Kind,
    /// The folder, as the program for this kind takes it.
    folder: String,
    environment: Vec<(String, String)>,
    /// What messages call the machine on which this runs.
    machine: &'static str,
    /// The region that the storage has named for the bucket, once it has turned a request away.
    region: OnceLock<Option<String>>,
}

#[derive(Clone, Copy)]
enum Kind {
    Folder,
    Rsync,
    S3,
}

impl std::fmt::Display for Location {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.text)
    }
}

impl Location {
    /// Whether files leave this machine to get there.
    pub fn is_remote(&self) -> bool {
        !matches!(self.kind, Kind::Folder)
    }

    /// Takes an absolute path, `HOST:FOLDER` or `s3://BUCKET/FOLDER`. `environment` is for rsync and rclone.
    pub fn new(text: &str, s3: &S3Settings, mut environment: Vec<(String, String)>) -> Self {
        let (machine, region) = ("the controller", OnceLock::new());
        let Some(path) = text.strip_prefix("s3://") else {
            let kind = if text.split('/').next().is_some_and(|host| host.contains(':')) {
                Kind::Rsync
            } else {
                Kind::Folder
            };
            if std::env::var_os("RSYNC_RSH").is_none() {
                environment
                    .insert(0, ("RSYNC_RSH".into(), "ssh -o BatchMode=yes -o ConnectTimeout=30".into()));
            }
            return Self {
                text: text.to_owned(),
                kind,
                folder: text.to_owned(),
                environment,
                machine,
                region,
            };
        };
        let settings = [
            ("TYPE", "s3"),
            // a missing bucket is not created
            ("NO_CHECK_BUCKET", "true"),
            ("PROVIDER", if s3.endpoint.is_empty() { "AWS" } else { "Other" }),
            ("ENDPOINT", &s3.endpoint),
            ("REGION", &s3.region),
            ("ENV_AUTH", if s3.access_key.is_empty() { "true" } else { "false" }),
            ("ACCESS_KEY_ID", &s3.access_key),
            ("SECRET_ACCESS_KEY", &s3.secret_key),
        ];
        let options = s3.options.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let settings = settings.into_iter().chain(options).map(|(name, value)| {
            (format!("RCLONE_CONFIG_QUORATE_{}", name.to_uppercase().replace('-', "_")), value.to_owned())
        });
        // rclone 1.60 fails if AWS_CA_BUNDLE is set, so it gets that file by its own setting
        let bundle =
            environment.iter().rfind(|(name, _)| name == "AWS_CA_BUNDLE").map(|(_, file)| file.clone());
        let ca = Some(s3.ca_file.clone()).filter(|file| !file.is_empty()).or(bundle);
        let ca = ca.or_else(|| std::env::var("AWS_CA_BUNDLE").ok()).unwrap_or_default();
        environment.push(("AWS_CA_BUNDLE".into(), String::new()));
        let settings = settings.chain([("RCLONE_CA_CERT".into(), ca)]);
        environment.extend(settings.filter(|(_, value)| !value.is_empty()));
        // the user's configuration of rclone is not read
        environment.push(("RCLONE_CONFIG".into(), String::new()));
        Self {
            text: text.to_owned(),
            kind: Kind::S3,
            folder: format!("quorate:{}", path.trim_end_matches('/')),
            environment,
            machine,
            region,
        }
    }

    /// The same location, used from a member's host.
    #[must_use]
    pub fn on_member(self) -> Self {
        Self { machine: MEMBER, ..self }
    }

    /// The names and sizes of all files there.
    fn list(&self) -> io::Result<BTreeMap<String, u64>> {
        let folder = self.path("");
        let output = match self.kind {
            Kind::Folder if Path::new(&folder).is_dir() => return files_in(Path::new(&folder)),
            Kind::Folder => {
                let Self { folder, machine, .. } = self;
                return Err(io::Error::other(format!(
                    "{folder} is not a folder on {machine}: create or mount it"
                )));
            }
            Kind::Rsync => self.output(&["--list-only", "--no-human-readable", "--", &folder])?,
            Kind::S3 => self.output(&["lsf", "--files-only", "--format=sp", "--separator= ", &folder])?,
        };
        // the first copy creates the folder
        let is_new = match self.kind {
            Kind::S3 => {
                let bucket = folder.split('/').next().unwrap_or_default();
                output.status.code() == NOT_FOUND && self.output(&["lsf", bucket])?.status.code() != NOT_FOUND
            }
            _ => String::from_utf8_lossy(&output.stderr).contains("No such file or directory (2)"),
        };
        let text = if is_new { String::new() } else { self.checked(&output)? };
        let entry = |line: &str| {
            // rsync prints the mode before the size, and the time behind it
            let size =
                line.split_whitespace().nth(usize::from(matches!(self.kind, Kind::Rsync)))?.parse().ok()?;
            let name = line.split_whitespace().skip(if matches!(self.kind, Kind::Rsync) { 4 } else { 1 });
            Some((name.collect::<Vec<_>>().join(" "), size))
        };
        Ok(text.lines().filter_map(entry).collect())
    }

    /// A sentence about the files of a cluster that a bucket with versions keeps after they were deleted or overwritten.
    /// `None` if there are none, or if they may not be listed.
    pub fn hidden(&self, cluster: &str) -> Option<String> {
        let list = |more: &[&str]| {
            let words = ["lsf", "--files-only", "--format=sp", "--separator= ", &self.path("")];
            self.checked(&self.output(&[&words, more].concat()).ok()?).ok()
        };
        let all = matches!(self.kind, Kind::S3).then(|| list(&["--s3-versions"]))??;
        let shown = list(&[])?;
        let shown: BTreeSet<&str> = shown.lines().collect();
        let is_ours = |name: &str| name.strip_prefix(cluster).is_some_and(|rest| rest.starts_with('-'));
        let hidden: BTreeMap<&str, u64> = all
            .lines()
            .filter(|line| !shown.contains(line))
            .filter_map(|line| line.split_once(' ').and_then(|(size, name)| Some((name, size.parse().ok()?))))
            .filter(|(name, _)| is_ours(name) && !name.contains(".json"))
            .collect();
        let newest = hidden.keys().rfind(|name| name.contains(".db")).or(hidden.keys().next_back())?;
        Some(format!(
            "{self} keeps hidden versions of files that were deleted or overwritten: {} with {} MiB, such as {}. A \
             lifecycle rule for noncurrent versions deletes them, and `rclone copy --s3-versions` reads them",
            hidden.len(),
            hidden.values().sum::<u64>().div_ceil(1 << 20),
            newest.escape_debug()
        ))
    }

    /// The files there, with the facts of the snapshots that have this cluster's name.
    pub fn read(&self, cluster: &str) -> io::Result<Listing> {
        self.read_newest(cluster, usize::MAX)
    }

    /// The same, with the facts of only so many. A location that forbids deletion has thousands.
    pub fn read_newest(&self, cluster: &str, count: usize) -> io::Result<Listing> {
        let files = self.list()?;
        let has_facts = |name: &&String| {
            file::time_in(name, cluster).is_some() && files.contains_key(&format!("{name}.json"))
        };
        let names: Vec<&String> = files.keys().rev().filter(has_facts).take(count).collect();
        let (fetched, from) = (tempfile::tempdir()?, self.path(""));
        let folder = if matches!(self.kind, Kind::Folder) || names.is_empty() {
            Path::new(&from)
        } else {
            let mut list = tempfile::NamedTempFile::new()?;
            names.iter().try_for_each(|name| writeln!(list, "{name}.json"))?;
            let (only, to) =
                (format!("--files-from={}", list.path().display()), format!("{}/", fetched.path().display()));
            let output = match self.kind {
                Kind::S3 => self.output(&["copy", "--transfers=16", "--max-depth=1", &only, &from, &to]),
                _ => self.output(&[only.as_str(), "--", &from, &to]),
            };
            // the files of another project may be unreadable, or expire meanwhile
            let output = output?;
            if files_in(fetched.path())?.is_empty() && !matches!(output.status.code(), Some(23 | 24)) {
                self.checked(&output)?;
            }
            fetched.path()
        };
        let facts = names
            .into_iter()
            .filter_map(|name| Some((name.clone(), file::facts(&folder.join(name))?)))
            .collect();
        Ok(Listing { files, facts })
    }

    /// Copies a snapshot from there into a folder, with its facts and its archives.
    pub fn fetch(&self, name: &str, to: &Path) -> io::Result<()> {
        let there = self.list()?;
        if !there.contains_key(name) {
            return Err(io::Error::other(
                "there is no such file; `quorate backups` lists the saved snapshots",
            ));
        }
        let folder = format!("{}/", std::path::absolute(to)?.display());
        let get = |name: &str| {
            if there.contains_key(name) {
                self.transfer(self.path(name).as_ref(), &folder, name)
            } else {
                Ok(())
            }
        };
        get(&format!("{name}.json"))?;
        file::facts(&to.join(name)).unwrap_or_default().source.archives().chain([name]).try_for_each(get)
    }

    pub(crate) fn put(&self, file: &Path, name: &str) -> io::Result<()> {
        self.transfer(std::path::absolute(file)?.as_os_str(), &self.path(""), name)
    }

    /// rsync and rclone remove their own incomplete files.
    pub(crate) fn remove_parts(&self, cluster: &str) {
        if matches!(self.kind, Kind::Folder) {
            file::remove_parts(Path::new(&self.folder), cluster);
        }
    }

    /// Copies a file with this name into `folder`, which ends with a separator.
    fn transfer(&self, from: &OsStr, folder: &str, name: &str) -> io::Result<()> {
        let to = format!("{folder}{name}");
        let (words, to): (&[&str], &str) = match self.kind {
            Kind::Folder => {
                let part = with_suffix(Path::new(&to), ".part");
                let (mut from, mut file) = (File::open(from)?, file::create_private(&part)?);
                let part = tempfile::TempPath::try_from_path(part)?;
                io::copy(&mut from, &mut file)?;
                // not every file system of a second location keeps times
                from.metadata().and_then(|from| file.set_modified(from.modified()?)).ok();
                file.sync_all()?;
                return Ok(part.persist(to)?);
            }
            // rsync creates a missing folder only if it is the destination
            Kind::Rsync => {
                (&["-t", "--chmod=F600", "--"], if Path::new(from).ends_with(name) { folder } else { &to })
            }
            Kind::S3 => (&["copyto"], &to),
        };
        let words: Vec<&OsStr> = words.iter().map(OsStr::new).chain([from, to.as_ref()]).collect();
        self.checked(&self.output(&words)?).map(drop)
    }

    pub(crate) fn delete(&self, name: &str) -> io::Result<()> {
        let output = match self.kind {
            Kind::Folder => return std::fs::remove_file(self.path(name)),
            // rsync deletes the included files that the source lacks
            Kind::Rsync => {
                let empty = tempfile::tempdir()?;
                let (include, from) = (format!("--include=/{name}"), format!("{}/", empty.path().display()));
                self.output(&["--dirs", "--delete", &include, "--exclude=*", "--", &from, &self.path("")])?
            }
            Kind::S3 => self.output(&["deletefile", &self.path(name)])?,
        };
        self.checked(&output).map(drop)
    }

    fn path(&self, name: &str) -> String {
        // `HOST:` is the home folder
        let slash = if self.folder.ends_with([':', '/']) { "" } else { "/" };
        format!("{}{slash}{name}", self.folder)
    }

    /// rclone finds the region of a bucket only with the permission `s3:GetBucketLocation`. But S3 names it in a header of each
    /// answer, so a command that has failed for lack of it is run again with it.
    fn output(&self, words: &[impl AsRef<OsStr>]) -> io::Result<Output> {
        let output = self.run(words)?;
        let lacks_region =
            self.region.get().is_none() && self.environment.iter().all(|(name, _)| name != REGION);
        let errors = String::from_utf8_lossy(&output.stderr);
        if output.status.success() || !lacks_region || !WRONG_REGION.iter().any(|text| errors.contains(text))
        {
            return Ok(output);
        }
        let dump = self.run(&["lsf", "--dump=headers", "--max-depth=1", &self.path("")])?.stderr;
        let named = String::from_utf8_lossy(&dump)
            .to_lowercase()
            .lines()
            .find_map(|line| Some(line.strip_prefix("x-amz-bucket-region:")?.trim().to_owned()));
        if self.region.get_or_init(|| named).is_some() { self.run(words) } else { Ok(output) }
    }

    fn run(&self, words: &[impl AsRef<OsStr>]) -> io::Result<Output> {
        let (program, options): (_, &[&str]) = match self.kind {
            Kind::S3 => (
                "rclone",
                &[
                    "--retries=2",
                    "--retries-sleep=2s",
                    "--low-level-retries=3",
                    "--contimeout=10s",
                    "--timeout=60s",
                ],
            ),
            _ => ("rsync", &["--timeout=300"]),
        };
        let mut command = Command::new(program);
        command.args(options).args(words).envs(self.environment.iter().cloned()).stdin(Stdio::null());
        command.envs(self.region.get().into_iter().flatten().map(|region| (REGION, region)));
        command.output().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => io::Error::other(format!(
                "{program} is not installed on {}: install its package, as with `apt install {program}`",
                self.machine
            )),
            _ => io::Error::other(format!("cannot run {program}: {error}")),
        })
    }

    /// The lines of rsync in one. If a member cannot log in, those of ssh, with the cure.
    fn rsync_failure(&self, errors: &str) -> String {
        let joined = |text: &str| text.lines().collect::<Vec<_>>().join("; ");
        match errors.split_once("rsync: connection unexpectedly closed (0 bytes") {
            // the login has worked
            Some((of_ssh, _)) if of_ssh.contains("rrsync error") => joined(of_ssh),
            Some((of_ssh, _)) if self.machine == MEMBER => format!(
                "{}. Root on each member logs in there itself, without the inventory and the controller's ssh settings, \
                 and needs rsync there. As root on this host, create a key with ssh-keygen if there is none. In \
                 authorized_keys of {}, put this before it: restrict,command=\"rrsync -no-lock -no-del FOLDER\"; \
                 the folder in etcd_backup_copy is then /",
                joined(of_ssh).trim_end_matches('.'),
                self.folder.split('/').next().and_then(|start| start.rsplit_once(':')).unwrap_or_default().0
            ),
            _ => joined(errors),
        }
    }

    /// The standard output of a program that has succeeded; otherwise its reason, with advice.
    fn checked(&self, output: &Output) -> io::Result<String> {
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        let errors = String::from_utf8_lossy(&output.stderr);
        let Some(path) = self.folder.strip_prefix("quorate:").filter(|_| matches!(self.kind, Kind::S3))
        else {
            return Err(io::Error::other(self.rsync_failure(&errors)));
        };
        let bucket = path.split('/').next().unwrap_or_default();
        let has = |texts: &[&str]| texts.iter().any(|text| errors.contains(text));
        let help = if has(&["NoSuchBucket"]) || output.status.code() == NOT_FOUND {
            format!("Create the bucket {bucket}, or correct etcd_backup_copy")
        } else if has(&WRONG_REGION) {
            format!("Set etcd_backup_s3_region to the region of the bucket {bucket}")
        } else if has(&["RequestTimeTooSkewed"]) {
            format!("Correct the clock of {}, or that of the storage", self.machine)
        } else if has(&["corrupted on transfer", "Etag differ"]) {
            "If the bucket encrypts with KMS, add `server_side_encryption: aws:kms` to etcd_backup_s3_options"
                .into()
        } else if has(&["ode: 401", "ode: 403", "redentials"]) {
            format!(
                "Check that the bucket {bucket} exists, and that etcd_backup_s3_access_key and \
                 etcd_backup_s3_secret_key may list, read and write in it"
            )
        } else if has(&["x509:", "ca-cert"]) {
            "Set etcd_backup_s3_ca_file to a file with the CA of the storage".into()
        } else {
            "Check etcd_backup_s3_endpoint, and that the storage is running".into()
        };
        Err(io::Error::other(format!("{}. {help}", last_message(&errors))))
    }
}

/// The cause in rclone's last message. A message begins with its date and time, and can have several lines.
pub fn last_message(errors: &str) -> String {
    let is_time = |word: &&str| word.bytes().all(|it| it.is_ascii_digit() || b"/:".contains(&it));
    let lines: Vec<&str> = errors.lines().collect();
    let first = lines.iter().rposition(|line| line.get(..10).as_ref().is_some_and(is_time)).unwrap_or(0);
    let words = lines[first..].iter().flat_map(|line| line.split_whitespace()).skip_while(is_time);
    let message = words.collect::<Vec<_>>().join(" ");
    let why = ["api error ", "request send failed, ", "last error was: "]
        .iter()
        .find_map(|mark| message.rsplit_once(mark));
    let why = why.map_or(message.as_str(), |(_, why)| why);
    why.split(", request id:").next().unwrap_or(why).trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;

    /// Lists a bucket with a shell script in place of rclone.
    fn list(script: &str, region: &str) -> Result<Vec<String>, String> {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("rclone");
        std::fs::write(&program, format!("#!/bin/sh\n{script}\n")).unwrap();
        std::fs::set_permissions(program, std::fs::Permissions::from_mode(0o755)).unwrap();
        let settings = S3Settings { region: region.into(), ..S3Settings::default() };
        let location =
            Location::new("s3://b/f", &settings, vec![("PATH".into(), folder.path().display().to_string())]);
        location.list().map(|files| files.into_keys().collect()).map_err(|error| error.to_string())
    }

    #[test]
    fn region_is_that_which_the_storage_names_unless_one_is_set() {
        let script = r#"[ "$RCLONE_CONFIG_QUORATE_REGION" != eu-west-1 ] || { echo 1 file; exit; }
            case "$*" in *--dump=headers*) printf 'X-Amz-Bucket-Region: eu-west-1\r\n' >&2; esac
            echo 'Failed to update region for bucket: StatusCode: 403, api error AccessDenied' >&2; exit 1"#;
        assert_eq!(list(script, "").unwrap(), ["file"]);
        assert!(
            list(script, "us-west-2")
                .unwrap_err()
                .ends_with("Set etcd_backup_s3_region to the region of the bucket b")
        );
    }

    #[test]
    fn advice_names_the_cause() {
        for (error, advice) in [
            ("StatusCode: 403, api error RequestTimeTooSkewed", "Correct the clock of the controller"),
            ("corrupted on transfer: md5 hashes differ", "server_side_encryption: aws:kms"),
            ("StatusCode: 403, api error AccessDenied", "etcd_backup_s3_access_key"),
        ] {
            let message = list(&format!("echo {error} >&2; exit 1"), "").unwrap_err();
            assert!(message.contains(advice), "{message}");
        }
    }
}
