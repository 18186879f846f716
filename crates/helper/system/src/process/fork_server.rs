//! A program that stays, and forks for each request, so that its start is paid only once.
//!
//! Its standard input is a socket, and numbers on it have four bytes, the lowest first. The server begins with its own
//! process ID. A request is a length, which carries the three standard files of the new process, and so many bytes. The
//! server answers with the ID of a new group that has that process, and later with its status of `waitpid`. It exits to
//! refuse a request, and when the socket is closed.
//!
//! **Invariant:** the new process gets its input only after that ID has arrived. So a refused request has had no effect.

use super::{Cancel, Command, CommandFailure, Output, Pipes, start};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg};
use rustix::process::{Pid, Signal, kill_process_group};
use std::io::{self, IoSlice, Read as _, Write as _};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Child, ExitStatus, Stdio};

/// A running server. It is killed when this value is dropped; a process that it has forked is not.
#[derive(Debug)]
pub struct ForkServer {
    child: Child,
    socket: UnixStream,
}

impl ForkServer {
    /// Starts a server. `None` if it does not answer, or is not the process that was started: behind a wrapper, its
    /// process IDs may be those of a container.
    pub fn start(command: &Command, cancel: &Cancel) -> Option<ForkServer> {
        let (socket, theirs) = UnixStream::pair().ok()?;
        let mut command = command.prepare().ok()?;
        command.stdin(OwnedFd::from(theirs)).stdout(Stdio::null()).stderr(Stdio::null());
        let mut server = ForkServer { child: start(&mut command).ok()?, socket };
        drop(command);

        let pid = server.wait_for_number(cancel).ok()?;
        (pid as u32 == server.child.id()).then_some(server)
    }

    /// Runs a request with this standard input, like [`Command::run`]. `None` if the server has refused it.
    pub fn run(
        &mut self,
        request: &[u8],
        input: Vec<u8>,
        cancel: &Cancel,
    ) -> Result<Option<Output>, CommandFailure> {
        let (stdin, stdout, stderr) = (io::pipe()?, io::pipe()?, io::pipe()?);
        let sent = self.send(request, [stdin.0.as_fd(), stdout.1.as_fd(), stderr.1.as_fd()]);
        drop((stdin.0, stdout.1, stderr.1));

        let pid = sent.and_then(|()| self.wait_for_number(cancel));
        if cancel.is_cancelled() {
            return Err(CommandFailure::Cancelled);
        }
        let Ok(Some(group)) = pid.map(Pid::from_raw) else { return Ok(None) };

        let mut pipes = Pipes::new(
            Some((OwnedFd::from(stdin.1).into(), input)),
            Some(OwnedFd::from(stdout.0).into()),
            Some(OwnedFd::from(stderr.0).into()),
        )?;
        let mut output = Output::default();
        cancel.add_group(group);
        let ended = self.wait_for_exit(&mut pipes, &mut output);
        cancel.remove_group(group);

        if cancel.is_cancelled() {
            return Err(CommandFailure::Cancelled);
        }
        output.with_status(ended?).map(Some)
    }

    fn send(&mut self, request: &[u8], files: [BorrowedFd<'_>; 3]) -> io::Result<()> {
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(3))];
        let mut control = SendAncillaryBuffer::new(&mut space);
        control.push(SendAncillaryMessage::ScmRights(&files));

        let length = (request.len() as u32).to_le_bytes();
        sendmsg(&self.socket, &[IoSlice::new(&length)], &mut control, SendFlags::NOSIGNAL)?;
        self.socket.write_all(request)
    }

    fn wait_for_exit(&mut self, pipes: &mut Pipes, output: &mut Output) -> io::Result<ExitStatus> {
        while !self.has_answer() {
            pipes.exchange(output, 1000, Some(self.socket.as_fd()))?;
        }

        let status = self.read_number();
        // If the server was killed, its process continues, and only the end of its output shows its exit.
        while status.is_err() && pipes.stdout.is_some() {
            pipes.exchange(output, 1000, None)?;
        }
        while pipes.exchange(output, 0, None)? {}
        Ok(ExitStatus::from_raw(status.unwrap_or(Signal::KILL.as_raw())))
    }

    fn has_answer(&self) -> bool {
        poll(&mut [PollFd::new(&self.socket, PollFlags::IN)], Some(&Timespec::default())) == Ok(1)
    }

    /// Waits for a number while no forked process has begun its work. Cancelling the job kills the server.
    fn wait_for_number(&mut self, cancel: &Cancel) -> io::Result<i32> {
        let group = Pid::from_child(&self.child);
        cancel.add_group(group);
        let number = self.read_number();
        cancel.remove_group(group);
        number
    }

    fn read_number(&mut self) -> io::Result<i32> {
        let mut bytes = [0; 4];
        self.socket.read_exact(&mut bytes)?;
        Ok(i32::from_le_bytes(bytes))
    }
}

impl Drop for ForkServer {
    fn drop(&mut self) {
        // It is no error if the server has exited. One of another user exits when the socket is closed.
        kill_process_group(Pid::from_child(&self.child), Signal::KILL).ok();
        self.socket.shutdown(std::net::Shutdown::Both).ok();
        self.child.wait().ok();
    }
}
