//! The output of a program that has to outlive this process. It goes to files in memory, since a write to a pipe without
//! a reader would kill the program.

use super::{LARGEST_OUTPUT, Output};
use rustix::fs::{MemfdFlags, OFlags};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

/// The name of the files, by which other processes know such a program.
const NAME: &str = "quorate-must-finish";

/// Whether a process was started with [`super::Command::must_finish`], so that it must get no signal.
pub fn must_finish(pid: u32) -> bool {
    std::fs::read_link(format!("/proc/{pid}/fd/1")).is_ok_and(|file| file.to_string_lossy().contains(NAME))
}

pub(super) struct OutputFiles {
    stdout: File,
    stderr: File,
}

impl OutputFiles {
    pub(super) fn attach(command: &mut std::process::Command) -> io::Result<Self> {
        let files = OutputFiles { stdout: create()?, stderr: create()? };
        command.stdout(files.stdout.try_clone()?).stderr(files.stderr.try_clone()?);
        Ok(files)
    }

    pub(super) fn read(&self, output: &mut Output) -> io::Result<()> {
        let (out, err) = (self.stdout.metadata()?.len(), self.stderr.metadata()?.len());
        output.dropped = (out + err).saturating_sub(LARGEST_OUTPUT as u64);
        if output.dropped > 0 {
            return Ok(());
        }

        (output.stdout, output.stderr) = (vec![0; out as usize], vec![0; err as usize]);
        self.stdout.read_exact_at(&mut output.stdout, 0)?;
        self.stderr.read_exact_at(&mut output.stderr, 0)
    }
}

fn create() -> io::Result<File> {
    let file = rustix::fs::memfd_create(NAME, MemfdFlags::CLOEXEC)?;
    rustix::fs::fcntl_setfl(&file, OFlags::APPEND)?;
    Ok(file.into())
}
