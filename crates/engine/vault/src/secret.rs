//! Passwords of vaults: how they are stored and read, and which of them are tried for a vault.

use crate::{VaultError, envelope::DEFAULT_ID};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use zeroize::Zeroizing;

/// A vault password. It is wiped from memory when the last copy is dropped, and cannot be printed or compared.
#[derive(Clone)]
pub struct VaultPassword(Arc<Zeroizing<Vec<u8>>>);

impl VaultPassword {
    /// Creates a password. White space around it is removed, as in ansible-core.
    pub fn new(password: &[u8]) -> Result<Self, VaultError> {
        let password = password.trim_ascii();
        if password.is_empty() {
            return Err(VaultError::EmptySecret);
        }
        Ok(VaultPassword(Arc::new(Zeroizing::new(password.to_vec()))))
    }

    /// The password as bytes, for code that passes it to another program. Use a pipe for this, never a command line.
    pub fn expose(&self) -> &[u8] {
        &self.0
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// The passwords of a run, each with its vault id, in the order in which they were given.
#[derive(Clone, Default)]
pub struct VaultSecrets {
    secrets: Vec<(String, VaultPassword)>,
    match_ids: bool,
}

impl VaultSecrets {
    /// No passwords.
    pub fn new() -> Self {
        VaultSecrets::default()
    }

    /// Adds a password.
    pub fn push(&mut self, id: impl Into<String>, secret: VaultPassword) {
        self.secrets.push((id.into(), secret));
    }

    /// Sets whether only passwords with the vault's id are tried (ansible-core's `DEFAULT_VAULT_ID_MATCH`).
    #[must_use]
    pub fn match_ids(mut self, only: bool) -> Self {
        self.match_ids = only;
        self
    }

    /// Whether there are no passwords.
    pub fn is_empty(&self) -> bool {
        self.secrets.is_empty()
    }

    /// The ids of the passwords, in order.
    pub fn ids(&self) -> impl Iterator<Item = &str> {
        self.secrets.iter().map(|(id, _)| id.as_str())
    }

    /// The passwords, in order.
    pub fn all(&self) -> impl Iterator<Item = &VaultPassword> {
        self.secrets.iter().map(|(_, secret)| secret)
    }

    /// The first password with an id.
    pub fn get(&self, id: &str) -> Option<&VaultPassword> {
        self.secrets.iter().find(|(name, _)| name == id).map(|(_, secret)| secret)
    }

    /// The passwords to try for a vault: those with its id first, then all others unless `match_ids` excludes them.
    pub(crate) fn candidates(&self, id: &str) -> Result<Vec<(&str, &VaultPassword)>, VaultError> {
        if self.secrets.is_empty() {
            return Err(VaultError::NoSecrets);
        }
        let all = || self.secrets.iter().map(|(name, secret)| (name.as_str(), secret));
        let mut found: Vec<_> = all().filter(|(name, _)| *name == id).collect();
        if !self.match_ids {
            found.extend(all().filter(|(name, _)| *name != id));
        } else if found.is_empty() {
            let known = self.ids().map(str::to_owned).collect();
            return Err(VaultError::NoSecretForId { id: id.to_owned(), known });
        }
        Ok(found)
    }
}

/// The source of a password, from `--vault-id` or `--vault-password-file`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretSource {
    /// The id for the password.
    pub id: String,
    /// The password file or script; `None` for a prompt.
    pub file: Option<PathBuf>,
}

impl SecretSource {
    /// Parses `id@prompt`, `id@file`, `prompt` or `file`.
    pub fn parse(text: &str) -> Self {
        let (id, from) = text.split_once('@').filter(|(id, _)| !id.is_empty()).unwrap_or((DEFAULT_ID, text));
        let from = from.strip_prefix('@').unwrap_or(from);
        let prompt = matches!(from, "prompt" | "prompt_ask_vault_pass");
        SecretSource { id: id.to_owned(), file: (!prompt).then(|| PathBuf::from(from)) }
    }
}

/// Reads a password from a file. If the file is executable, runs it and takes its output.
///
/// A script whose name without extension ends with `-client` gets the arguments `--vault-id ID`; its exit status 2
/// means that it has no password with this id. A password file may be a vault itself; it is decrypted with the
/// passwords in `known`.
pub fn read_password_file(path: &Path, id: &str, known: &VaultSecrets) -> Result<VaultPassword, VaultError> {
    let bytes = if is_executable(path)? { run_script(path, id)? } else { read_file(path)? };
    let opened = match std::str::from_utf8(&bytes).map(str::trim) {
        Ok(text) if crate::is_vault(text) => crate::decrypt(text, known)?,
        _ => bytes,
    };
    VaultPassword::new(&opened).map_err(|_| VaultError::EmptyPasswordFile(path.to_path_buf()))
}

fn read_error(path: &Path) -> impl FnOnce(std::io::Error) -> VaultError {
    let path = path.to_path_buf();
    |source| VaultError::PasswordFile { path, source }
}

fn is_executable(path: &Path) -> Result<bool, VaultError> {
    use std::os::unix::fs::PermissionsExt as _;
    let about = std::fs::metadata(path).map_err(read_error(path))?;
    Ok(about.is_file() && about.permissions().mode() & 0o111 != 0)
}

fn read_file(path: &Path) -> Result<Zeroizing<Vec<u8>>, VaultError> {
    std::fs::read(path).map(Zeroizing::new).map_err(read_error(path))
}

fn run_script(path: &Path, id: &str) -> Result<Zeroizing<Vec<u8>>, VaultError> {
    // an absolute path, so that a bare name is not searched in PATH
    let program = std::path::absolute(path).map_err(read_error(path))?;
    let mut command = Command::new(program);
    let client = path.file_stem().is_some_and(|name| name.to_string_lossy().ends_with("-client"));
    if client {
        command.args(["--vault-id", id]);
    }
    // The script may prompt on the terminal and print errors there. Only its standard output is the password.
    let output = command.stdin(Stdio::inherit()).stderr(Stdio::inherit()).output();
    let output = output.map_err(|source| VaultError::ScriptStart { path: path.to_path_buf(), source })?;
    let printed = Zeroizing::new(output.stdout);
    match output.status.code() {
        Some(0) => Ok(printed),
        Some(2) if client => Err(VaultError::ScriptUnknownId { path: path.to_path_buf(), id: id.to_owned() }),
        _ => Err(VaultError::ScriptFailed { path: path.to_path_buf(), status: output.status }),
    }
}
