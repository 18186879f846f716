//! Asks the user about the keys of new hosts, with one question for all that a run meets at the same time.
//!
//! In: targets that `ssh` does not know. Out: for each, a file with its key if the user has accepted it.
//!
//! **Invariant:** a host gets no login before its key is accepted, and must then have the key that the user saw. `ssh`
//! itself decides that a key is new, so a changed or revoked key is never in the question.

use super::SshSettings;
use crate::{ConnectionKind, Pool, Target, ssh};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use sha2::Digest as _;
use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;
use std::path::Path;
use std::process::Stdio;
use std::sync::{Arc, LazyLock, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use tempfile::NamedTempFile;
use tokio::sync::{OnceCell, Semaphore, watch};

/// The question comes when no host has tried to connect for this time.
const QUIET: Duration = Duration::from_millis(300);

/// Prints a question, and returns whether the user agrees. It is set only if there is a terminal.
static CONFIRM: OnceLock<fn(&str) -> bool> = OnceLock::new();

/// A process has one terminal, so all its hosts share this state.
static STATE: LazyLock<watch::Sender<State>> = LazyLock::new(watch::Sender::default);

/// Limits the `ssh` processes that look for keys, which may all pass through one jump host.
static TURNS: Semaphore = Semaphore::const_new(crate::MAX_HANDSHAKES_PER_JUMP_HOST);

#[derive(Default)]
struct State {
    /// The number of `ssh` processes that may still find a new key.
    connecting: usize,
    /// The new keys, by their line in the question.
    keys: BTreeMap<String, NewKey>,
    /// Whether a task collects keys for a question, or asks it.
    is_asking: bool,
}

struct NewKey {
    /// What `ssh` would add to `known_hosts`.
    lines: String,
    /// The file that gets them.
    file: Option<String>,
    is_accepted: Option<bool>,
}

impl State {
    fn unanswered(&self) -> Vec<String> {
        self.keys
            .iter()
            .filter(|(_, key)| key.is_accepted.is_none())
            .map(|(shown, _)| shown.clone())
            .collect()
    }
}

/// Delays the question while it exists.
pub(crate) struct Connecting(());

impl Connecting {
    pub(crate) fn begin() -> Self {
        STATE.send_modify(|state| state.connecting += 1);
        Connecting(())
    }
}

impl Drop for Connecting {
    fn drop(&mut self) {
        STATE.send_modify(|state| state.connecting -= 1);
    }
}

impl Pool {
    /// From now on, asks about new hosts with this function. Without one, they are refused.
    pub fn ask_about_new_hosts(confirm: fn(&str) -> bool) {
        CONFIRM.get_or_init(|| confirm);
    }

    /// Asks about the key of a host if it is new. A connection does so, too; code that limits the time of a connection
    /// calls this before, so that the user's time does not count.
    pub async fn meet(&self, target: &Target) {
        static MET: LazyLock<Mutex<HashMap<Target, Arc<OnceCell<()>>>>> = LazyLock::new(Mutex::default);
        if CONFIRM.get().is_none()
            || target.kind != ConnectionKind::Ssh
            || target.host_key_checking == Some(false)
            || crate::check_names(target).is_err()
            || ssh::socket_of(target, &self.control_dir).exists()
            || self.native.knows(target)
        {
            return;
        }
        let once =
            MET.lock().unwrap_or_else(PoisonError::into_inner).entry(target.clone()).or_default().clone();
        let meet = async {
            let connecting = (Connecting::begin(), TURNS.acquire().await);
            let settings = SshSettings::of(target).await;
            drop(connecting);
            if settings.is_some_and(|settings| settings.file_with_key(target).is_none()) {
                ask(target).await;
            }
        };
        once.get_or_init(|| Box::pin(meet)).await;
    }
}

/// Asks about the key of a host, unless the settings of `ssh` forbid that. If the user accepts it, returns a `known_hosts`
/// file with that key: as with `ssh`, it counts for this run even if it cannot be stored.
pub(crate) async fn ask(target: &Target) -> Option<NamedTempFile> {
    let confirm = *CONFIRM.get()?;
    let connecting = (Connecting::begin(), TURNS.acquire().await);
    let settings = SshSettings::of(target).await.filter(SshSettings::asks)?;
    let files = settings.files("userknownhostsfile");
    let own_file = fetch_key(target, &files).await?;
    let lines = std::fs::read_to_string(own_file.path()).ok()?;
    let shown = format!("{}  {}", settings.name(target), fingerprint(&lines)?);
    STATE.send_modify(|state| {
        let key = NewKey { lines, file: files.into_iter().next(), is_accepted: None };
        let is_open = state.keys.entry(shown.clone()).or_insert(key).is_accepted.is_none();
        if is_open && !std::mem::replace(&mut state.is_asking, true) {
            tokio::spawn(ask_about_all(confirm));
        }
    });
    drop(connecting);
    let answer = |state: &State| state.keys.get(&shown).and_then(|key| key.is_accepted);
    let is_accepted = answer(&*STATE.subscribe().wait_for(|state| answer(state).is_some()).await.ok()?)?;
    is_accepted.then_some(own_file)
}

/// The option that makes `ssh` read these `known_hosts` files, and write the first.
pub(crate) fn known_hosts_option(first: &Path, others: &[String]) -> [String; 2] {
    let files = std::iter::once(first.display().to_string()).chain(others.iter().cloned());
    let quoted: Vec<String> = files.map(|file| format!("\"{file}\"")).collect();
    ["-o".to_owned(), format!("UserKnownHostsFile={}", quoted.join(" "))]
}

/// Lets `ssh` write the host's key to a file of its own, without a login. The file stays empty if the key is not new.
async fn fetch_key(target: &Target, known: &[String]) -> Option<NamedTempFile> {
    let file = NamedTempFile::new().ok()?;
    let mut command = ssh::detached(target);
    // the first value of an option counts
    command.args(known_hosts_option(file.path(), known));
    for option in [
        "StrictHostKeyChecking=accept-new",
        "PreferredAuthentications=none",
        "BatchMode=yes",
        "ControlPath=none",
        "ClearAllForwardings=yes",
        "RemoteCommand=none",
    ] {
        command.args(["-o", option]);
    }
    command.args(&target.ssh_args).args(["-a", "-x", "-o", &ssh::connect_timeout(target)]);
    command.args(ssh::destination(target)).arg("true");
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
    tokio::time::timeout(target.timeout + Duration::from_secs(20), command.status()).await.ok()?.ok()?;
    Some(file)
}

/// The type and the fingerprint of the key in a line of `known_hosts`.
fn fingerprint(line: &str) -> Option<String> {
    let mut words = line.split_whitespace().skip(1);
    let (kind, key) = (words.next()?, STANDARD.decode(words.next()?).ok()?);
    Some(format!("{kind} SHA256:{}", STANDARD_NO_PAD.encode(sha2::Sha256::digest(key))))
}

/// Asks until each new key has its answer, and stores those that are accepted.
async fn ask_about_all(confirm: fn(&str) -> bool) {
    let mut is_asking = true;
    while is_asking {
        wait_for_other_hosts().await;
        let asked = STATE.borrow().unanswered();
        let (sender, answer) = tokio::sync::oneshot::channel();
        let text = question(&asked);
        // a read of the terminal cannot be cancelled, so it has a thread that ends with the process
        std::thread::spawn(move || sender.send(confirm(&text)));
        let is_accepted = answer.await.unwrap_or(false);
        STATE.send_modify(|state| {
            for (_, key) in state.keys.iter_mut().filter(|(shown, _)| asked.binary_search(shown).is_ok()) {
                key.is_accepted = Some(is_accepted);
                if let Some(file) = key.file.as_ref().filter(|_| is_accepted) {
                    crate::native::add_known_lines(Path::new(file), key.lines.trim_end());
                }
            }
            is_asking = !state.unanswered().is_empty();
            state.is_asking = is_asking;
        });
    }
}

async fn wait_for_other_hosts() {
    let mut changes = STATE.subscribe();
    loop {
        let is_last = changes.borrow_and_update().connecting == 0;
        if tokio::time::timeout(QUIET, changes.changed()).await.is_err() && is_last {
            return;
        }
    }
}

fn question(keys: &[String]) -> String {
    let mut text = String::from("These host keys are not known yet:\n");
    for key in keys {
        let _ = writeln!(text, "  {key}");
    }
    text + "A host shows its own with: ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub\n\
            Trust these keys, and add them to known_hosts? (yes/no) "
}
