//! Tests of the main loop over pipes, as a controller uses it.

use super::*;
use quorate_protocol::{Content, Job, VERSION, read_message, write_message};
use quorate_value::{Dict, Value, dict};
use std::io::PipeWriter;
use std::thread::JoinHandle;
use std::time::Duration;

struct Helper {
    to: Option<PipeWriter>,
    from: std::io::PipeReader,
    thread: JoinHandle<()>,
}

impl Helper {
    fn start() -> Helper {
        let (mut requests, to) = std::io::pipe().unwrap();
        let (from, replies) = std::io::pipe().unwrap();
        let thread = std::thread::spawn(move || serve(&mut requests, Box::new(replies)).unwrap());
        let mut helper = Helper { to: Some(to), from, thread };
        assert!(matches!(helper.next(), Reply::Hello { version: VERSION }));
        helper
    }

    fn send(&mut self, request: &Request) {
        write_message(self.to.as_mut().unwrap(), request).unwrap();
    }

    fn run(&mut self, id: u64, module: &str, args: Dict, after: Option<u64>) {
        let job = Job { module: module.into(), args, after, ..Job::default() };
        self.send(&Request::Run { id, job: Box::new(job) });
    }

    fn next(&mut self) -> Reply {
        read_message(&mut self.from).unwrap().expect("a reply")
    }

    fn next_result(&mut self) -> (u64, Dict) {
        match self.next() {
            Reply::Done { id, result } => (id, result),
            other => panic!("{other:?} is no result"),
        }
    }

    fn finish(mut self) {
        drop(self.to.take());
        self.thread.join().unwrap();
    }
}

#[test]
fn helper_answers_and_ends_with_its_input() {
    let mut helper = Helper::start();
    helper.run(1, "ansible.builtin.ping", dict! {}, None);
    let (id, result) = helper.next_result();
    assert_eq!((id, result.get("ping").and_then(Value::as_str)), (1, Some("pong")));
    helper.run(2, "pong", dict! {}, None);
    let (_, result) = helper.next_result();
    assert_eq!(result.get("hint").and_then(Value::as_str), Some("did you mean `ping`?"));
    helper.finish();
}

#[test]
fn later_jobs_wait_and_are_skipped_after_a_failure() {
    let mut helper = Helper::start();
    helper.run(1, "shell", dict! {"_raw_params" => "sleep 0.1; exit 1"}, None);
    helper.run(2, "ping", dict! {}, Some(1));
    helper.run(3, "ping", dict! {}, Some(2));
    helper.run(4, "ping", dict! {}, None);
    assert_eq!(helper.next_result().0, 4);
    assert_eq!(helper.next_result().0, 1);
    for expected in [2, 3] {
        let (id, result) = helper.next_result();
        assert_eq!((id, result.get("skipped")), (expected, Some(&Value::Bool(true))));
    }
    helper.finish();
}

#[test]
fn waiting_jobs_can_be_withdrawn() {
    let mut helper = Helper::start();
    let dir = tempfile::tempdir().unwrap();
    let opened = dir.path().join("opened");
    let wait = format!("until [ -e {} ]; do sleep 0.02; done", opened.display());
    helper.run(1, "shell", dict! {"_raw_params" => wait}, None);
    helper.run(2, "ping", dict! {}, Some(1));
    helper.run(3, "ping", dict! {}, Some(2));
    helper.send(&Request::Withdraw { id: 2 });
    for (expected, before) in [(2, 1), (3, 2)] {
        let (id, result) = helper.next_result();
        assert_eq!((id, result.get(quorate_protocol::NOT_RUN)), (expected, Some(&Value::Int(before))));
    }
    // a job that has begun continues
    helper.send(&Request::Withdraw { id: 1 });
    std::fs::write(opened, "").unwrap();
    let (id, result) = helper.next_result();
    assert_eq!((id, result.get("rc")), (1, Some(&Value::Int(0))));
    helper.finish();
}

/// Starts a script that creates `begun` in the folder, waits for `go`, and creates `ended`.
fn start_waiting_script(helper: &mut Helper, id: u64, folder: &std::path::Path) {
    let script = "touch begun; until [ -e go ]; do sleep 0.02; done; echo printed; touch ended";
    helper.run(id, "shell", dict! {"_raw_params" => script, "chdir" => folder.display().to_string()}, None);
    let has_begun = (0..2000).any(|_| {
        std::thread::sleep(Duration::from_millis(10));
        folder.join("begun").exists()
    });
    assert!(has_begun, "job {id} has not begun");
}

#[test]
fn cancelling_kills_a_running_job() {
    let mut helper = Helper::start();
    let dir = tempfile::tempdir().unwrap();
    start_waiting_script(&mut helper, 1, dir.path());
    helper.send(&Request::Cancel { id: 1 });
    assert_eq!(helper.next_result().1.get("msg").and_then(Value::as_str), Some("cancelled"));
    helper.finish();
}

#[test]
fn without_its_controller_a_change_finishes_a_wait_ends_and_nothing_begins() {
    let mut helper = Helper::start();
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    start_waiting_script(&mut helper, 1, dir.path());
    helper.run(2, "file", dict! {"path" => path("next"), "state" => "touch"}, Some(1));
    helper.run(3, "wait_for", dict! {"path" => path("never")}, None);

    drop(helper.to.take());
    let (id, result) = helper.next_result();
    assert_eq!((id, result.get("msg").and_then(Value::as_str)), (3, Some("cancelled")));

    std::fs::write(path("go"), "").unwrap();
    helper.finish();
    assert!(dir.path().join("ended").exists(), "the script was killed");
    assert!(!dir.path().join("next").exists(), "a job has begun");
}

#[test]
fn files_are_sent_in_chunks() {
    let mut helper = Helper::start();
    let file = tempfile::NamedTempFile::new().unwrap();
    let bytes: Vec<u8> = (0..700_000u32).map(|n| n as u8).collect();
    std::fs::write(file.path(), &bytes).unwrap();
    let path = file.path().to_string_lossy().into_owned();
    helper.send(&Request::Read { id: 9, path, offset: 10 });
    let mut got = Vec::new();
    loop {
        let Reply::Chunk { data, last, .. } = helper.next() else { panic!("no chunk") };
        got.extend(data);
        if last {
            break;
        }
    }
    assert!(got == bytes[10..]);
    helper.send(&Request::Read { id: 10, path: "/no/such/file".into(), offset: 0 });
    let message = helper.next_result().1.get("msg").and_then(Value::as_str).map(str::to_owned);
    assert_eq!(message.as_deref(), Some("could not read /no/such/file: [Errno 2] No such file or directory"));
    helper.finish();
}

#[test]
fn tunnels_transfer_data_in_both_directions() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let echo = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).unwrap();
        stream.write_all(&bytes).unwrap();
    });
    let mut helper = Helper::start();
    helper.send(&Request::TunnelOpen { id: 5, host: "127.0.0.1".into(), port, container: None });
    assert!(matches!(helper.next(), Reply::TunnelOpened { id: 5 }));
    helper.send(&Request::TunnelData { id: 5, data: b"hello".to_vec() });
    helper.send(&Request::TunnelData { id: 5, data: Vec::new() });
    assert!(matches!(helper.next(), Reply::TunnelData { data, .. } if data == b"hello"));
    assert!(matches!(helper.next(), Reply::TunnelClosed { error: None, .. }));
    echo.join().unwrap();
    helper.finish();
}

fn tree_args(root: &std::path::Path, files: &[(&str, &str)]) -> Dict {
    let manifest: Vec<Value> = files
        .iter()
        .map(|(path, text)| {
            let hash = quorate_protocol::hex(&quorate_protocol::hash_of(text.as_bytes()));
            Value::from(dict! {"path" => *path, "kind" => "file", "hash" => hash, "size" => text.len()})
        })
        .collect();
    dict! {"dest" => root.to_string_lossy().into_owned(), "_manifest" => Value::list(manifest), "_source" => "t/"}
}

fn content(text: &str) -> Request {
    let hash = quorate_protocol::hash_of(text.as_bytes());
    Request::Content { hash, offset: 0, data: text.as_bytes().to_vec(), last: true, sums: None }
}

/// All missing content is requested before the first of it arrives: one round trip for many files, and none if the host
/// has all of it.
#[test]
fn directory_copy_requests_content_ahead() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("t");
    let mut helper = Helper::start();
    std::fs::create_dir(&root).unwrap();
    std::fs::write(root.join("here"), "here").unwrap();
    let files = [("a", "one"), ("b", "two"), ("c", "one"), ("here", "here")];
    helper.run(1, "copy", tree_args(&root, &files), None);
    let Reply::NeedMany { id: 1, hashes } = helper.next() else { panic!("not asked for") };
    assert_eq!(hashes, ["one", "two"].map(|text| quorate_protocol::hash_of(text.as_bytes())));
    // the answers can arrive in any order
    let complete =
        |text: &str| Content { hash: quorate_protocol::hash_of(text.as_bytes()), data: text.into() };
    helper.send(&Request::Contents(vec![complete("two"), complete("one")]));
    let (_, result) = helper.next_result();
    assert_eq!(result.get("changed"), Some(&Value::Bool(true)), "{result:?}");
    for (path, text) in files {
        assert_eq!(std::fs::read_to_string(root.join(path)).unwrap(), text);
    }
    helper.run(2, "copy", tree_args(&root, &files), None);
    let (_, result) = helper.next_result();
    assert_eq!(result.get("changed"), Some(&Value::Bool(false)), "{result:?}");
    // if one file of the tree has changed, only that one is requested
    helper.run(3, "copy", tree_args(&root, &[("a", "one"), ("b", "three"), ("c", "one")]), None);
    let Reply::NeedMany { id: 3, .. } = helper.next() else { panic!("not asked for") };
    helper.send(&content("three"));
    assert_eq!(helper.next_result().1.get("changed"), Some(&Value::Bool(true)));
    helper.finish();
}

/// Content that a failed job requested and did not fetch must not block the next job.
#[test]
fn failed_directory_copy_releases_content() {
    let dir = tempfile::tempdir().unwrap();
    let (root, other) = (dir.path().join("t"), dir.path().join("u"));
    std::fs::create_dir_all(root.join("a/a")).unwrap();
    let mut helper = Helper::start();
    helper.run(1, "copy", tree_args(&root, &[("a", "one"), ("b", "two")]), None);
    assert!(matches!(helper.next(), Reply::NeedMany { id: 1, hashes } if hashes.len() == 2));
    // `a` and `a/a` are directories, so the job cannot write the first file, and never fetches the second content
    helper.send(&content("one"));
    let (_, result) = helper.next_result();
    assert_eq!(result.get("failed"), Some(&Value::Bool(true)), "{result:?}");
    // the controller refuses content for a job that has ended
    let two = quorate_protocol::hash_of(b"two");
    helper.run(2, "copy", tree_args(&other, &[("b", "two")]), None);
    helper.send(&Request::NoContent { hash: two, why: "the controller has no such content".into() });
    // `NeedContent` if the second job has relied on the request of the first one
    assert!(matches!(helper.next(), Reply::NeedMany { id: 2, .. } | Reply::NeedContent { id: 2, .. }));
    helper.send(&content("two"));
    let (_, result) = helper.next_result();
    assert_eq!(result.get("changed"), Some(&Value::Bool(true)), "{result:?}");
    helper.finish();
}

/// Large content is written once, next to its destination, and the result has the checksums that the controller has
/// sent. Damaged content leaves no file.
#[test]
fn large_content_is_written_directly_to_its_destination() {
    let dir = tempfile::tempdir().unwrap();
    let bytes = vec![7u8; (1 << 20) + 5];
    let hash = quorate_protocol::hash_of(&bytes);
    let mut helper = Helper::start();
    let copy = |name: &str| {
        let dest = dir.path().join(name).to_string_lossy().into_owned();
        dict! {"dest" => dest, "_content" => quorate_protocol::hex(&hash), "_size" => bytes.len(), "_original_basename" => "x"}
    };
    let end = |data: Vec<u8>, offset: usize| {
        let sums = Some(quorate_protocol::ContentChecksums { sha1: "sha1".into(), md5: "md5".into() });
        Request::Content { hash, offset: offset as u64, data, last: true, sums }
    };
    helper.run(1, "copy", copy("big"), None);
    assert!(matches!(helper.next(), Reply::NeedContent { id: 1, .. }));
    helper.send(&Request::Content { hash, offset: 0, data: bytes.clone(), last: false, sums: None });
    helper.send(&end(Vec::new(), bytes.len()));
    let (_, result) = helper.next_result();
    assert_eq!(result.get("checksum"), Some(&Value::from("sha1")), "{result:?}");
    assert_eq!(result.get("md5sum"), Some(&Value::from("md5")));
    assert_eq!(std::fs::read(dir.path().join("big")).unwrap(), bytes);
    helper.run(2, "copy", copy("other"), None);
    assert!(matches!(helper.next(), Reply::NeedContent { id: 2, .. }));
    helper.send(&end(vec![8; bytes.len()], 0));
    let (_, result) = helper.next_result();
    assert_eq!(result.get("failed"), Some(&Value::Bool(true)), "{result:?}");
    let left: Vec<_> =
        std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    assert_eq!(left, ["big"]);
    helper.finish();
}
