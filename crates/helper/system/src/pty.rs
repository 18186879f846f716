//! Runs a program on a separate terminal, for programs that require one.
//!
//! In: a command, and a function that answers its output. Out: all output, and the exit status.
//!
//! **Invariant:** only what the function returns is typed. The program has ended when this returns.

use super::process::Cancel;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// What to do after the program has printed something.
pub enum PtyAction {
    /// Wait for more output.
    Wait,
    /// Type this. The next call gets only the output that follows.
    Type(Vec<u8>),
    /// Stop the program.
    Stop,
}

/// The result of a program on a terminal.
#[derive(Debug, Default)]
pub struct PtyOutput {
    /// All output.
    pub printed: Vec<u8>,
    /// Exit status; `None` if the program was stopped.
    pub rc: Option<i32>,
    /// Whether the program was stopped because of the timeout.
    pub timed_out: bool,
}

/// Runs a program on a terminal, and passes its output to `answer`. `timeout` is the maximum time until something is
/// typed, and starts again after that.
pub fn run_on_terminal(
    mut command: Command,
    echo: bool,
    timeout: Option<Duration>,
    cancel: &Cancel,
    answer: &mut dyn FnMut(&[u8]) -> PtyAction,
) -> io::Result<PtyOutput> {
    let master = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC)?;
    grantpt(&master)?;
    unlockpt(&master)?;
    let name = ptsname(&master, Vec::new())?;
    let open = || {
        let flags = rustix::fs::OFlags::RDWR | rustix::fs::OFlags::NOCTTY | rustix::fs::OFlags::CLOEXEC;
        rustix::fs::open(name.as_c_str(), flags, rustix::fs::Mode::empty())
    };
    let slave = open()?;
    let mut modes = tcgetattr(&slave)?;
    modes.local_modes.set(LocalModes::ECHO, echo);
    tcsetattr(&slave, OptionalActions::Now, &modes)?;
    command.stdin(Stdio::from(open()?)).stdout(Stdio::from(open()?)).stderr(Stdio::from(open()?));
    let mut child = super::process::start(&mut command)?;
    drop(command);
    drop(slave);
    let mut output = PtyOutput::default();
    let mut settled = 0;
    let mut deadline = timeout.map(super::clock::deadline);
    let ended = loop {
        if cancel.is_cancelled() {
            break None;
        }
        if read(&master, &mut output.printed)? {
            match answer(&output.printed[settled..]) {
                PtyAction::Wait => {}
                PtyAction::Stop => break None,
                PtyAction::Type(bytes) => {
                    settled = output.printed.len();
                    deadline = timeout.map(super::clock::deadline);
                    write(&master, &bytes)?;
                }
            }
            continue;
        }
        if let Some(status) = child.try_wait()? {
            while read(&master, &mut output.printed)? {}
            break Some(status);
        }
        if deadline.is_some_and(|at| Instant::now() > at) {
            output.timed_out = true;
            break None;
        }
    };
    output.rc = if let Some(status) = ended {
        Some(status.code().unwrap_or_else(|| -status.signal().unwrap_or(1)))
    } else {
        // Closing the terminal ends the session, but the program itself may ignore that.
        child.kill().ok();
        child.wait()?;
        None
    };
    Ok(output)
}

/// Reads available output, and waits up to 20 ms for it. Returns whether there was any.
fn read(master: &OwnedFd, into: &mut Vec<u8>) -> io::Result<bool> {
    let mut fds = [PollFd::new(master, PollFlags::IN)];
    let moment = Timespec { tv_sec: 0, tv_nsec: 20_000_000 };
    if poll(&mut fds, Some(&moment))? == 0 || !fds[0].revents().contains(PollFlags::IN) {
        if fds[0].revents().contains(PollFlags::HUP) {
            std::thread::sleep(Duration::from_millis(5));
        }
        return Ok(false);
    }
    let mut chunk = [0u8; 4096];
    match rustix::io::read(master, &mut chunk) {
        Ok(0) => Ok(false),
        Ok(count) => {
            into.extend(&chunk[..count]);
            Ok(true)
        }
        Err(rustix::io::Errno::IO | rustix::io::Errno::AGAIN | rustix::io::Errno::INTR) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

fn write(master: &OwnedFd, mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        let count = rustix::io::write(master, bytes)?;
        bytes = &bytes[count..];
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_is_answered() {
        let mut command = Command::new("sh");
        command.args(["-c", "printf 'Name: '; read x; echo got $x; exit 3"]);
        let mut answer = |seen: &[u8]| {
            if seen.ends_with(b"Name: ") { PtyAction::Type(b"bob\n".to_vec()) } else { PtyAction::Wait }
        };
        let timeout = Some(Duration::from_secs(20));
        let talk = run_on_terminal(command, false, timeout, &Cancel::default(), &mut answer).unwrap();
        assert_eq!(
            (String::from_utf8(talk.printed).unwrap().as_str(), talk.rc),
            ("Name: got bob\r\n", Some(3))
        );
    }

    #[test]
    fn program_without_output_is_stopped() {
        let mut command = Command::new("sleep");
        command.arg("60");
        let timeout = Some(Duration::from_millis(100));
        let talk =
            run_on_terminal(command, false, timeout, &Cancel::default(), &mut |_| PtyAction::Wait).unwrap();
        assert!(talk.timed_out && talk.rc.is_none());
    }
}
