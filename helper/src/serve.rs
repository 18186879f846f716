//! The helper's main loop.
//!
//! In: requests. Out: replies, in the order in which they become ready. Each job runs on a separate thread.
//!
//! **Invariant:** when the input ends, no further job begins. The helper exits as soon as the jobs that change the host have
//! finished; `jobs` says which others it cancels. If a module panics, only its own task fails.
//!
//! Not here: the modules (`modules`), the format of messages (`protocol`).

mod jobs;
mod session;
mod spool;
mod tidy;
mod tunnel;

use jobs::Jobs;
use quorate_member::modules::etcd_timer;
use quorate_module::detached;
use quorate_protocol::{self as protocol, FrameError, Reply, Request};
use quorate_system::scratch;
use spool::{AfterChunk, Spools};
use std::io::{Read, Write};
use std::os::fd::AsFd as _;
use std::process::ExitCode;
use std::sync::{Arc, Mutex, PoisonError};
use tunnel::Tunnels;

/// The output for replies. Clones share it; each reply is written as a whole.
#[derive(Clone)]
pub(crate) struct Replies(Arc<Mutex<Box<dyn Write + Send>>>);

impl Replies {
    /// Sends a reply. Errors of the connection are ignored: the input ends, too, and so does the helper.
    pub(crate) fn send(&self, reply: &Reply) {
        self.write(reply).ok();
    }

    /// Sends the result of a job. If it is too large for a message, sends a failure instead, and returns false.
    pub(crate) fn send_result(&self, id: u64, result: quorate_value::Dict) -> bool {
        let Err(FrameError::TooLarge(size)) = self.write(&Reply::Done { id, result }) else { return true };
        let msg = format!("the result of this task is too large: {size} bytes");
        self.send(&Reply::Done { id, result: quorate_module::Failure::new(msg).into_result() });
        false
    }

    fn write(&self, reply: &Reply) -> Result<(), FrameError> {
        protocol::write_message(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner), reply)
    }
}

/// The main function of the helper binary.
pub fn main() -> ExitCode {
    match std::env::args().nth(1).as_deref() {
        Some(detached::FLAG) => return detached::main(),
        Some(etcd_timer::FLAG) => return etcd_timer::main(),
        Some("--version") => {
            let line =
                format!("quorate-helper {} protocol {}\n", env!("CARGO_PKG_VERSION"), protocol::VERSION);
            return match std::io::stdout().write_all(line.as_bytes()) {
                Ok(()) => ExitCode::SUCCESS,
                Err(_) => ExitCode::FAILURE,
            };
        }
        _ => {}
    }
    // a panic is reported in a reply; printed on standard error, its message could reveal secrets
    std::panic::set_hook(Box::new(|_| {}));
    enter_readable_directory();
    tidy::record_use();
    scratch::remove_abandoned();
    // `Stdout` would search all output for line ends, a plain file does not
    let Ok(out) = std::io::stdout().as_fd().try_clone_to_owned() else { return ExitCode::FAILURE };
    let out = Box::new(std::fs::File::from(out));
    let ended = serve(&mut std::io::stdin().lock(), out);
    quorate_ansible::commands::foreign::stop_interpreters();
    tidy::remove_unused();
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::FAILURE,
    }
}

/// Leaves the working directory if this user cannot read it, as after `sudo` from the home of root. Programs such as
/// `find`, `git` and `psql` fail there, or warn.
fn enter_readable_directory() {
    let usual = [std::env::current_dir().ok(), std::env::var_os("HOME").map(Into::into)];
    let mut candidates = usual.into_iter().flatten().chain([std::env::temp_dir(), "/".into()]);
    candidates.any(|dir| dir.read_dir().is_ok() && std::env::set_current_dir(&dir).is_ok());
}

/// Handles the requests of one controller until the input ends.
pub fn serve(from: &mut impl Read, to: Box<dyn Write + Send>) -> Result<(), FrameError> {
    let replies = Replies(Arc::new(Mutex::new(to)));
    replies.send(&Reply::Hello { version: protocol::VERSION });
    let spools = Arc::new(Spools::new(replies.clone()));
    let jobs = Jobs::new(replies.clone(), Arc::clone(&spools));
    let mut tunnels = Tunnels::new(replies);
    let ended = loop {
        match protocol::read_message(from) {
            Ok(Some(Request::Goodbye) | None) => break Ok(()),
            Ok(Some(request)) => handle(request, &jobs, &spools, &mut tunnels),
            Err(error) => break Err(error),
        }
    };
    jobs.stop();
    tunnels.stop();
    spools.stop();
    ended
}

fn handle(request: Request, jobs: &Jobs, spools: &Spools, tunnels: &mut Tunnels) {
    match request {
        Request::Run { id, job } => jobs.run(id, *job),
        Request::Content { hash, offset, data, last, sums } => {
            spools.receive(&hash, offset, &data, if last { AfterChunk::End(sums) } else { AfterChunk::More });
        }
        Request::Contents(all) => spools.receive_all(&all),
        Request::NoContent { hash, why } => spools.refuse(&hash, why),
        Request::Cancel { id } => jobs.cancel(id),
        Request::Withdraw { id } => jobs.withdraw(id),
        Request::TunnelOpen { id, host, port, container } => tunnels.open(id, host, port, container),
        Request::TunnelData { id, data } => tunnels.data(id, data),
        Request::TunnelClose { id } => tunnels.close(id),
        Request::Read { id, path, offset } => jobs.read(id, path, offset),
        Request::Forget => quorate_protocol::result_store::forget(),
        // the caller ends at `Goodbye`, and `read_message` joins the parts
        Request::Goodbye | Request::Part { .. } => {}
    }
}

#[cfg(test)]
mod tests;
