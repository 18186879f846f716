//! Facts about a host. Each file gathers one family from files and system calls, and rarely runs a program.
//!
//! In: a [`FactSource`], which is a directory tree and, for the current host, also the running system. Out: mappings with
//! Ansible's names, without their prefix `ansible_`.
//!
//! **Invariant:** gathering facts changes nothing, and a file that is missing or invalid is never an error.
//!
//! Not here: the families that a task selects (`modules::setup`).

pub mod distribution;
pub mod hardware;
pub mod local;
pub mod network;
pub mod packages;
pub mod platform;
pub mod security;
pub mod service_manager;
pub mod software;
pub mod surroundings;
pub mod virtualization;

use crate::process::{self, Command};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The source of the facts: this host, or in tests a directory with files of another host.
#[derive(Debug, Clone)]
pub struct FactSource {
    root: PathBuf,
    environment: Vec<(String, String)>,
    timeout: Duration,
    python: Vec<String>,
}

impl FactSource {
    /// This host. Programs run with `environment` and are ended after `timeout`.
    pub fn here(environment: &[(String, String)], timeout: Duration) -> Self {
        FactSource { root: "/".into(), environment: environment.to_vec(), timeout, python: Vec::new() }
    }

    /// Sets the command line of the Python that the facts describe.
    #[must_use]
    pub fn with_python(self, python: Vec<String>) -> Self {
        FactSource { python, ..self }
    }

    /// A directory tree with files of a host. No programs are run.
    pub fn at(root: impl Into<PathBuf>) -> Self {
        FactSource {
            root: root.into(),
            environment: Vec::new(),
            timeout: Duration::from_secs(1),
            python: Vec::new(),
        }
    }

    /// Whether this is the current host, so that system calls and programs describe it.
    pub fn is_live(&self) -> bool {
        self.root == Path::new("/")
    }

    /// The task's environment.
    pub fn environment(&self) -> &[(String, String)] {
        &self.environment
    }

    /// Time limit for a program, and for querying the sizes of all file systems.
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// The path under which this process finds a path of the host.
    pub fn path(&self, path: &str) -> PathBuf {
        self.root.join(path.trim_start_matches('/'))
    }

    /// A file's text; `None` if it cannot be read.
    pub fn read(&self, path: &str) -> Option<String> {
        std::fs::read(self.path(path)).ok().map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
    }

    /// A file's text without leading and trailing white space; `None` if it cannot be read or nothing is left.
    pub fn line(&self, path: &str) -> Option<String> {
        self.read(path).map(|text| text.trim().to_owned()).filter(|text| !text.is_empty())
    }

    /// Whether the path exists.
    pub fn exists(&self, path: &str) -> bool {
        self.path(path).exists()
    }

    /// The target of a symbolic link.
    pub fn link(&self, path: &str) -> Option<String> {
        std::fs::read_link(self.path(path)).ok().map(|target| target.to_string_lossy().into_owned())
    }

    /// The names in a directory, in the order the file system has them.
    pub fn list(&self, path: &str) -> Vec<String> {
        let entries = std::fs::read_dir(self.path(path)).into_iter().flatten().flatten();
        entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect()
    }

    /// The path of a program, if it is installed.
    pub fn program(&self, name: &str) -> Option<String> {
        if self.is_live() {
            return process::which(name, &self.environment);
        }
        ["/sbin", "/usr/sbin", "/usr/local/sbin", "/usr/local/bin", "/usr/bin", "/bin"]
            .iter()
            .map(|directory| format!("{directory}/{name}"))
            .find(|file| self.exists(file))
    }

    /// Runs a program and returns its standard output; `None` if it is not installed, fails, or takes too long.
    pub fn output_of(&self, program: &str, arguments: &[&str]) -> Option<String> {
        if !self.is_live() {
            return None;
        }
        let command = Command::new([self.program(program)?])
            .args(arguments.iter().copied())
            .envs(&self.environment)
            .env("LC_ALL", "C")
            .timeout(self.timeout);
        let output = command.run_quietly().ok()?;
        (output.ok() && !output.timed_out).then(|| output.stdout_text())
    }
}
