//! Prompts: read a line or a password from the user.
//!
//! Passwords are read from the terminal (`/dev/tty`) if there is one, so that standard input can carry data.

use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcgetpgrp, tcsetattr};
use std::fs::File;
use std::io::{BufReader, Write as _};
use std::os::fd::{AsFd, BorrowedFd};

/// Reads a line from standard input, without its newline.
pub fn line() -> std::io::Result<String> {
    answer(true, || ())
}

/// Reads a line from standard input, without echo if `echo` is false. `ask` prints the question. It is called after the
/// echo is off, so that nothing the user types becomes visible.
pub fn answer(echo: bool, ask: impl FnOnce()) -> std::io::Result<String> {
    let stdin = std::io::stdin();
    let echo_off = if echo { None } else { EchoOff::new(stdin.as_fd()) };
    ask();
    let text = read_line(&mut stdin.lock())?.unwrap_or_default();
    drop(echo_off);
    Ok(text)
}

/// Prints a prompt on standard error and reads a line from standard input.
pub fn visible(prompt: &str) -> std::io::Result<String> {
    let mut stderr = std::io::stderr().lock();
    write!(stderr, "{prompt}")?;
    stderr.flush()?;
    line()
}

/// Prompts for a password on the terminal. Without a terminal, uses standard error and standard input.
pub fn password(prompt: &str) -> std::io::Result<String> {
    if let Ok(terminal) = File::options().read(true).write(true).open("/dev/tty") {
        let echo_off = EchoOff::new(terminal.as_fd());
        let mut screen = &terminal;
        write!(screen, "{prompt}")?;
        let text = read_line(&mut BufReader::new(&terminal));
        writeln!(screen)?;
        drop(echo_off);
        return text.and_then(require_line);
    }
    let mut stderr = std::io::stderr().lock();
    write!(stderr, "{prompt}")?;
    stderr.flush()?;
    let stdin = std::io::stdin();
    let echo_off = EchoOff::new(stdin.as_fd());
    let text = read_line(&mut stdin.lock());
    drop(echo_off);
    writeln!(stderr)?;
    text.and_then(require_line)
}

/// The terminal of this process, unless the process runs in the background and must not read it.
fn terminal() -> Option<File> {
    let terminal = File::options().read(true).write(true).open("/dev/tty").ok()?;
    (tcgetpgrp(&terminal).ok()? == rustix::process::getpgrp()).then_some(terminal)
}

/// Whether [`confirm`] can reach the user.
pub fn has_terminal() -> bool {
    terminal().is_some()
}

/// Asks a question on the terminal, and returns whether the answer is yes.
pub fn confirm(question: &str) -> bool {
    let Some(mut terminal) = terminal() else { return false };
    // the live view would be drawn over the question
    crate::display::prompt("");
    let asked = write!(terminal, "{}", crate::display::escape_controls(question));
    let answer = asked.and_then(|()| read_line(&mut BufReader::new(&terminal))).ok().flatten();
    answer.is_some_and(|answer| matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

/// Turns a missing line into an error, so that the end of the input does not count as an empty password.
fn require_line(text: Option<String>) -> std::io::Result<String> {
    text.ok_or_else(|| {
        std::io::Error::new(std::io::ErrorKind::UnexpectedEof, "the input ended without an answer")
    })
}

/// Reads one line without its newline. Returns `None` if the input has ended.
fn read_line(from: &mut dyn std::io::BufRead) -> std::io::Result<Option<String>> {
    let mut text = String::new();
    if from.read_line(&mut text)? == 0 {
        return Ok(None);
    }
    Ok(Some(text.trim_end_matches(['\n', '\r']).to_owned()))
}

/// Keeps the terminal's echo off until it is dropped.
struct EchoOff<'a> {
    terminal: BorrowedFd<'a>,
    before: Termios,
}

impl<'a> EchoOff<'a> {
    fn new(terminal: BorrowedFd<'a>) -> Option<Self> {
        let before = tcgetattr(terminal).ok()?;
        let mut without_echo = before.clone();
        without_echo.local_modes.remove(LocalModes::ECHO);
        tcsetattr(terminal, OptionalActions::Now, &without_echo).ok()?;
        Some(EchoOff { terminal, before })
    }
}

impl Drop for EchoOff<'_> {
    fn drop(&mut self) {
        tcsetattr(self.terminal, OptionalActions::Now, &self.before).ok();
    }
}
