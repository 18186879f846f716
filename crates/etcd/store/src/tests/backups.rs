//! Whose snapshots are, and which ones are copied and deleted.

use super::{PAGE, snapshot, writes};
use crate::catalogue::{self, Catalogue, Entry, Flaw, Listing, Origin, Owner};
use crate::copies::{self, Policy, Synced, Trouble};
use crate::file::{self, Facts, Format, Source, Writer};
use crate::identity::{Event, Sighting};
use crate::keys::Keys;
use crate::location::{Location, S3Settings, last_message};
use crate::retention::Retention;
use quorate_cluster::snapshot::SnapshotInfo;
use quorate_cluster::{ClusterId, MemberId};
use quorate_vault::{VaultPassword, VaultSecrets};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use tempfile::{TempDir, tempdir};

const ONE: Retention = Retention { newest: 1, hourly: 0, daily: 0, weekly: 0 };

/// A project whose cluster has the name `etcd`.
struct Project {
    folder: TempDir,
    owner: Owner,
    id: u64,
}

/// `0102.gz` is a compressed snapshot of 1 January 2020, 2 o'clock.
fn name(short: &str) -> String {
    format!("etcd-202001{}T{}0000Z.db{}", &short[..2], &short[2..4], &short[4..])
}

fn names<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> Vec<String> {
    entries.into_iter().map(|it| it.name.clone()).collect()
}

fn phrase() -> VaultPassword {
    VaultPassword::new(b"phrase").unwrap()
}

impl Project {
    fn new(id: u64, peers: &str) -> Self {
        let peers = peers.split(' ').map(str::to_owned).collect();
        Self {
            folder: tempdir().unwrap(),
            owner: Owner { name: "etcd".into(), peers, ..Owner::default() },
            id,
        }
    }

    fn path(&self, short: &str) -> PathBuf {
        self.folder.path().join(name(short))
    }

    fn write(&self, name: &str, bytes: &[u8]) -> Facts {
        let (cluster, member) = (ClusterId::new(self.id), MemberId::new(2));
        let info = SnapshotInfo {
            cluster,
            member,
            version: "3".into(),
            revision: 1,
            bytes: 0,
            sha256: String::new(),
        };
        let format = Format {
            compress: name.contains(".gz"),
            passphrase: name.contains(".vault").then(phrase),
            ..Format::default()
        };
        let mut writer = Writer::create(&self.folder.path().join(name), &format, 0).unwrap();
        writer.write_all(bytes).unwrap();
        let source =
            Source { peers: self.owner.peers.clone(), ca: self.owner.ca.clone(), ..Source::default() };
        writer.finish(&info, source).unwrap()
    }

    fn save(&self, short: &str) -> Facts {
        self.write(&name(short), &snapshot(&writes(&format!("{short}={}", self.folder.path().display()))))
    }

    fn read(&self, there: Option<&Location>) -> Catalogue {
        let there = there.map_or_else(Listing::default, |it| it.read("etcd").unwrap());
        Catalogue::read(self.folder.path(), self.owner.clone(), &there)
    }

    fn sync(&self, to: &Location, plain: Option<bool>) -> io::Result<Synced> {
        let policy = Policy { retention: Retention { daily: 2, ..ONE }, plain };
        copies::sync(self.folder.path(), &self.owner, to, policy, false)
    }
}

/// What a user sets who has no passphrase.
fn plain(location: &Location) -> Option<bool> {
    location.is_remote().then_some(true)
}

/// Runs a test with a folder, and with rsync, whose other host is this one.
fn in_each_location(test: impl Fn(&Location, &Path)) {
    for host in ["", "host:"] {
        let (there, shell) = (tempdir().unwrap(), r#"sh -c 'shift; eval "$@"' sh"#);
        let place = format!("{host}{}", there.path().display());
        test(
            &Location::new(&place, &S3Settings::default(), vec![("RSYNC_RSH".into(), shell.into())]),
            there.path(),
        );
    }
}

#[test]
fn second_location_keeps_its_days_and_gets_no_plain_snapshot() {
    in_each_location(|location, there| {
        let (lost, clone) = (Project::new(1, "a b c"), Project::new(1, "a b d"));
        let _saved = ["0101", "0201"].map(|it| lost.save(it));
        assert_eq!(
            lost.sync(location, None).is_err(),
            location.is_remote(),
            "plain ones stay on this machine"
        );
        lost.sync(location, Some(true)).unwrap();
        std::fs::write(there.join("notes.txt"), "").unwrap();
        let _saved = ["0301.vault", "0302.vault", "0303.vault", "0304"].map(|it| clone.save(it));
        std::fs::write(clone.path("0303.vault"), "decrypted in place").unwrap();
        assert!(clone.sync(location, None).unwrap_err().to_string().contains("not encrypted"));
        let synced = clone.sync(location, Some(false)).unwrap();
        assert_eq!(synced.withheld, ["0303.vault", "0304"].map(name));
        assert_eq!(synced.plain_there, [name("0201")]);
        let left: Vec<String> = file::files_in(there).unwrap().into_keys().collect();
        assert_eq!(left[..4], ["0201", "0201.json", "0302.vault", "0302.vault.json"].map(name));
        assert_eq!(left[4..], ["notes.txt"]);
        assert_eq!(clone.sync(location, Some(false)).unwrap().copied, [""; 0]);
        lost.save("0305");
        assert!(lost.sync(location, None).is_err(), "only the copies show that snapshots are encrypted");
        location.fetch(&name("0302.vault"), lost.folder.path()).unwrap();
        assert!(file::is_encrypted(&lost.path("0302.vault")).unwrap());
        lost.sync(location, Some(true)).unwrap();
        lost.save("0306");
        assert_eq!(lost.sync(location, plain(location)).unwrap().copied, [name("0306")]);
    });
}

#[test]
fn projects_in_one_location_keep_their_own_copies() {
    in_each_location(|location, _| {
        // the last one has the same addresses in another network
        let mut projects = [Project::new(1, "a b c"), Project::new(2, "c d e"), Project::new(1, "a b c")];
        for day in ["0100", "0200", "0300"] {
            for (ca, project) in projects.iter_mut().enumerate() {
                project.owner.ca = Some(ca.to_string());
                project.save(day);
                assert_eq!(project.sync(location, plain(location)).unwrap().copied.len(), 1);
            }
        }
        for project in &projects {
            let all = project.read(Some(location));
            assert_eq!(
                names(all.originals().filter(|it| all.copy_of(it).is_some())),
                ["0300", "0200"].map(name)
            );
            assert_eq!((all.copies().count(), all.best().unwrap().origin), (6, Origin::Own));
        }
        assert!(Project::new(0, "a b c").read(Some(location)).sign_of_life().is_some());
        assert!(Project::new(0, "x").read(Some(location)).sign_of_life().is_none());
    });
}

#[test]
fn earlier_data_of_these_hosts_is_advised_before_an_empty_cluster() {
    in_each_location(|location, _| {
        let (mut lost, mut new) = (Project::new(1, "a"), Project::new(1, "a"));
        (lost.owner.ca, new.owner.ca) = (Some("old".into()), Some("new".into()));
        Facts { revision: 50, ..lost.save("0100") }.write(&lost.path("0100")).unwrap();
        lost.sync(location, plain(location)).unwrap();
        let facts = new.save("0200");
        for (revision, best) in [(1, "0100"), (2, "0200")] {
            Facts { revision, ..facts.clone() }.write(&new.path("0200")).unwrap();
            assert_eq!(names(new.read(Some(location)).best()), [name(best)]);
        }
    });
}

#[test]
fn cut_or_missing_copy_is_found_and_repaired() {
    in_each_location(|location, there| {
        let (project, copy) = (Project::new(1, "a"), there.join(name("0100")));
        let trouble = || Trouble::of(&project.read(Some(location)), Some((&location.to_string(), None)));
        let cure = || {
            assert_eq!((project.sync(location, plain(location)).unwrap().copied.len(), trouble()), (1, None));
        };
        project.save("0100");
        assert!(matches!(trouble(), Some(Trouble::Behind(_))));
        project
            .sync(&Location::new(&copy.to_string_lossy(), &S3Settings::default(), Vec::new()), None)
            .unwrap_err();
        assert!(matches!(trouble(), Some(Trouble::CopyFailed { .. })));
        cure();
        std::fs::write(&copy, "cut").unwrap();
        assert!(matches!(trouble(), Some(Trouble::Flawed { flaw: Flaw::Truncated, .. })));
        cure();
        std::fs::remove_file(&copy).unwrap();
        assert!(matches!(trouble(), Some(Trouble::CopyMissing { .. })));
        cure();
        std::fs::write(project.path("0100"), "cut").unwrap();
        assert_eq!(project.sync(location, plain(location)).unwrap(), Synced::default());
        assert!(project.read(Some(location)).best().unwrap().is_copy);
    });
}

#[test]
fn only_a_verified_snapshot_replaces_the_last_one() {
    let (project, whole) = (Project::new(1, "a"), snapshot(&writes("a=1")));
    let expired = || names(catalogue::expired(project.read(None).originals(), &ONE));
    assert!(project.save("0100.gz.vault").verified);
    let mut damaged = whole.clone();
    damaged[2 * PAGE..3 * PAGE].fill(0);
    assert!(["0200", "0300.gz"].iter().all(|it| project.write(&name(it), &damaged).damage.is_some()));
    project.write("etcd-29990101T000000Z.db", &whole);
    project.write("etcd-b-20200101T000000Z.db", &whole);
    Facts { verified: false, ..project.save("0400") }.write(&project.path("0400")).unwrap();
    assert_eq!(names(project.read(None).of_this_life()), ["0400", "0100.gz.vault"].map(name));
    assert_eq!(expired(), [""; 0]);
    project.save("0500");
    assert_eq!(expired(), ["0400", "0300.gz", "0200", "0100.gz.vault"].map(name));
}

#[test]
fn cluster_is_followed_through_moves_restores_and_rebuilds() {
    let mut project = Project::new(1, "a");
    // facts of earlier releases
    for (short, id) in [("0100", 9), ("0200", 1)] {
        project.save(short);
        let facts = format!(r#"{{"cluster": "{}", "revision": 2}}"#, ClusterId::new(id));
        std::fs::write(project.path(&format!("{short}.json")), facts).unwrap();
    }
    project.save("0300");
    project.owner.peers = vec!["b".into()];
    project.save("0400");
    project.id = 2;
    // a restore raises the revision
    let restored = Facts { revision: 1 << 40, ..project.save("0500") };
    restored.write(&project.path("0500")).unwrap();
    project.owner.ids = vec![restored.cluster];
    assert_eq!(
        names(catalogue::expired(project.read(None).originals(), &ONE)),
        ["0400", "0300", "0200"].map(name)
    );
    assert_eq!(names(project.read(None).of_this_life()), [name("0500")]);
    project.write("etcd-purged-20200106T000000Z.db", &snapshot(&[]));
    assert!(project.read(None).sign_of_life().is_none());
    project.save("0700");
    assert_eq!(names(project.read(None).of_this_life()), [name("0700")]);
    project.owner.revision = Some(1);
    assert_eq!(project.read(None).of_this_life().count(), 0);
}

#[test]
fn only_abandoned_parts_are_deleted() {
    let project = Project::new(1, "a");
    let files = ["0100.part", "0200", "0300.part"].map(|it| project.path(it));
    let [old, whole, _running] = files.each_ref().map(|it| std::fs::File::create(it).unwrap());
    old.set_modified(std::time::UNIX_EPOCH).and(whole.set_modified(std::time::UNIX_EPOCH)).unwrap();
    file::remove_parts(project.folder.path(), "etcd");
    assert_eq!(files.map(|it| it.exists()), [false, true, true]);
}

#[tokio::test]
async fn two_runs_get_different_names() {
    let (folder, format) = (tempdir().unwrap(), Format::default());
    let reserve = || format.reserve(folder.path(), "etcd");
    let (first, second) = tokio::try_join!(reserve(), reserve()).unwrap();
    assert_ne!(first.0, second.0);
}

#[test]
fn archive_is_own_only_with_the_seal_for_its_content_and_its_host() {
    use crate::archive::{open, save, seals};
    // made for this test
    const AGE_PRIVATE: &str = "AGE-SECRET-KEY-1Q6MLV2UUL8LNA0C2RVPH4EEUWAUGWJJ0093TW3ZDL7MHZGQ7TKQQZUSN9X";
    const AGE_PUBLIC: &str = "age1ctk8p7vv3rs5pwfcxcdngxl77nzzcyalqmcfat9dt76c3wftldwqqhaa8y";
    let (folder, mut secrets) = (tempdir().unwrap(), VaultSecrets::new());
    secrets.push("default", VaultPassword::new(AGE_PRIVATE.as_bytes()).unwrap());
    let format = Format { recipients: vec![AGE_PUBLIC.to_owned()], ..Format::default() };
    let saved = |tar: &[u8], seal: Option<&str>| {
        let name = save(tar, folder.path(), "etcd", &format, None, seal).unwrap();
        open(&folder.path().join(name), &secrets).unwrap()
    };
    let seal = seals(AGE_PRIVATE.as_bytes(), Some("a"), b"files").next();
    let own = saved(b"files", seal.as_deref());
    assert_eq!([Some("a"), Some("b"), None].map(|host| own.is_own(&secrets, host)), [true, false, false]);
    assert!(!saved(b"other files", seal.as_deref()).is_own(&secrets, Some("a")));
    let unsealed = saved(b"files", None);
    assert!(*unsealed.tar == b"files" && !unsealed.is_own(&secrets, Some("a")));
}

#[test]
fn keys_are_saved_when_they_change_and_replace_no_file() {
    let [old, new, saved] = [(); 3].map(|()| tempdir().unwrap());
    let folders = |it: &TempDir| [("pki", it.path().to_owned())];
    let save = |last: Option<&str>| {
        let format = Format { passphrase: Some(phrase()), ..Format::default() };
        let tar = Keys::collect(&folders(&old)).unwrap().tar().unwrap()?;
        Some(crate::archive::save(&tar, saved.path(), "etcd", &format, last, None).unwrap())
    };
    assert_eq!(save(None), None);
    std::fs::create_dir(old.path().join("etcd")).unwrap();
    std::fs::write(old.path().join("etcd/root.key"), "key").unwrap();
    let first = save(None);
    assert_eq!(save(first.as_deref()), first);
    std::fs::write(old.path().join("ca.crt"), "old").unwrap();
    std::fs::write(new.path().join("ca.crt"), "new").unwrap();
    let (archive, mut secrets) = (saved.path().join(save(first.as_deref()).unwrap()), VaultSecrets::new());
    assert!(!archive.ends_with(first.unwrap()) && Keys::open(&archive, &secrets).is_err());
    secrets.push("default", phrase());
    Keys::open(&archive, &secrets).unwrap().unpack(&folders(&new)).unwrap();
    assert_eq!(
        ["ca.crt", "etcd/root.key"].map(|it| std::fs::read_to_string(new.path().join(it)).unwrap()),
        ["new", "key"]
    );
}

#[test]
fn error_of_rclone_keeps_its_cause() {
    let errors = "2026/01/02 03:04:05 ERROR : : error listing\n2026/01/02 03:04:05 Failed to lsf with 2 errors: last error \
                  was: SignatureDoesNotMatch: wrong key\n\tstatus code: 403, request id: , host id: \n";
    assert_eq!(last_message(errors), "SignatureDoesNotMatch: wrong key status code: 403");
}

#[test]
fn snapshot_of_a_member_that_was_cut_off_displaces_no_later_writes() {
    let project = Project::new(1, "a:1");
    for (short, revision, no_quorum) in [("0101", 9, false), ("0102", 9, true), ("0103", 5, true)] {
        Facts { revision, no_quorum, ..project.save(short) }.write(&project.path(short)).unwrap();
    }
    let all = project.read(None);
    assert_eq!(names(all.best()), [name("0102")]);
    assert_eq!(names(catalogue::expired(all.originals(), &ONE)), [name("0101")]);
}

#[test]
fn timers_that_save_nothing_are_late() {
    use crate::timer::{self, HostTimer, Installed, TimerFault};
    let (member, controller) = (Project::new(1, "a:1"), Project::new(1, "a:1"));
    let wanted = timer::Policy { period: 3600, members: 3, place: 2, ..timer::Policy::default() };
    assert_eq!(wanted.calendar().as_deref(), Some("*-*-* 0/1:20:0 UTC"));
    let installed = Some(Installed { policy: wanted.clone(), is_active: true, ..Installed::default() });
    let timers = [HostTimer { host: "a".into(), wanted, installed }];
    let there = Location::new(member.folder.path().to_str().unwrap(), &S3Settings::default(), Vec::new());
    let fault = || TimerFault::of(&timers, None, &controller.read(Some(&there)), true);
    assert_eq!(fault(), Some(TimerFault::Late));
    member.save("0101");
    assert_eq!(fault(), Some(TimerFault::Late));
    member.write(&file::name("etcd", jiff::Timestamp::now(), ""), &snapshot(&writes("a=1")));
    assert_eq!(fault(), None);
}

impl Project {
    /// Saves a snapshot with this revision as a backup does: it copies it, and deletes the expired ones.
    fn back_up(&self, short: &str, revision: i64, to: &Location) {
        let (identity, facts) = (self.read(Some(to)).owner.identity.condensed(), self.save(short));
        let source = Source { identity, ..facts.source.clone() };
        Facts { revision, source, ..facts }.write(&self.path(short)).unwrap();
        self.sync(to, None).unwrap();
        for entry in catalogue::expired(self.read(None).originals(), &ONE) {
            file::remove(&self.folder.path().join(&entry.name)).unwrap();
        }
    }
}

#[test]
fn cluster_that_starts_empty_displaces_no_snapshot_until_it_is_accepted() {
    for id in [1, 2] {
        let (mut project, there) = (Project::new(1, "a"), tempdir().unwrap());
        let to = Location::new(there.path().to_str().unwrap(), &S3Settings::default(), Vec::new());
        project.back_up("0100", 22, &to);
        project.id = id;
        // its revision passes the earlier one
        for day in 2..=29 {
            project.back_up(&format!("{day:02}00"), 2 * day - 3, &to);
        }
        let all = project.read(Some(&to));
        assert_eq!(names(all.originals()), ["2900", "0100"].map(name));
        assert_eq!(names(all.copies()), ["2900", "2800", "0100"].map(name));
        for catalogue in [all, Project::new(0, "a").read(Some(&to))] {
            assert_eq!(names(catalogue.best()), [name("0100")]);
        }
        let time = file::time_in(&name("3000"), "etcd").unwrap().as_second();
        project.owner.identity.add(Sighting {
            time,
            event: Event::Began,
            id: ClusterId::new(id).to_string(),
            revision: 60,
        });
        project.back_up("3000", 60, &to);
        project.back_up("3100", 61, &to);
        let elsewhere = Project::new(0, "a").read(Some(&to));
        assert_eq!(
            (names(elsewhere.copies()), names(elsewhere.best())),
            (["3100", "3000"].map(name).into(), vec![name("3100")])
        );
    }
}

#[test]
fn member_that_has_become_another_cluster_displaces_no_snapshot_of_the_others() {
    let (healthy, alone, there) = (Project::new(1, "a b c"), Project::new(2, "a b c"), tempdir().unwrap());
    let to = Location::new(there.path().to_str().unwrap(), &S3Settings::default(), Vec::new());
    for day in 1..=5 {
        healthy.back_up(&format!("{day:02}00"), 20 + day, &to);
        alone.back_up(&format!("{day:02}01"), 10 * day, &to);
    }
    let all = Project::new(0, "a b c").read(Some(&to));
    assert_eq!(names(all.copies().filter(|it| !it.is_stray)), ["0500", "0400"].map(name));
    assert_eq!(names(all.best()), [name("0500")]);
}

#[test]
fn passphrase_opens_what_a_member_has_encrypted_without_it() {
    let key = crate::locked::key_for(&phrase(), None).unwrap();
    let mut out =
        crate::encryption::encrypt(std::slice::from_ref(&key.public), key.vault.clone().into_bytes())
            .unwrap();
    out.write_all(b"a snapshot").unwrap();
    let folder = tempdir().unwrap();
    let path = folder.path().join(name("0101.age"));
    std::fs::write(&path, out.finish().unwrap()).unwrap();

    let other = VaultPassword::new(b"other").unwrap();
    let read = |secret| {
        let mut secrets = VaultSecrets::new();
        secrets.push("default", secret);
        io::read_to_string(file::open(&path, &secrets, &|_| {}).ok()?.file).ok()
    };
    assert_eq!(read(phrase()).as_deref(), Some("a snapshot"));
    assert_eq!(read(other.clone()), None);

    assert_eq!(crate::locked::key_for(&phrase(), Some(key.clone())).unwrap(), key);
    assert_ne!(crate::locked::key_for(&other, Some(key.clone())).unwrap().public, key.public);
}

#[test]
fn password_of_a_location_is_in_no_facts_and_no_message() {
    for place in
        ["s3://me:Zq@bucket/a", "s3://me:Zq/Zq@bucket/a", "rsync://me:Zq@127.0.0.1:1/a", "me:Zq@127.0.0.1:/a"]
    {
        let project = Project::new(1, "a:1");
        project.save("0101.vault");
        let to = Location::new(place, &S3Settings::default(), Vec::new());
        let error = project.sync(&to, None).unwrap_err().to_string();
        assert!(error.starts_with("etcd_backup_copy has a login"), "{error}");
        let facts = std::fs::read_to_string(project.path("0101.vault.json")).unwrap();
        assert!(facts.contains("****@") && !facts.contains("Zq"), "{facts}");
    }
}
