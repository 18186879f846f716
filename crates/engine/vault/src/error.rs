//! Errors of reading and writing vaults and their passwords.

use std::path::PathBuf;

/// The reason why a vault cannot be read or written. Never contains plain text or passwords.
#[derive(Debug, thiserror::Error)]
pub enum VaultError {
    /// The text does not start with `$ANSIBLE_VAULT`.
    #[error("this is not a vault: it does not start with `$ANSIBLE_VAULT;`")]
    NotAVault,
    /// The text starts like a vault, but is incomplete or has wrong padding.
    #[error("the vault is damaged: {0}")]
    Damaged(&'static str),
    /// The text after the header is not hexadecimal. The message is ansible-core's.
    #[error("Vault format unhexlify error: {0}")]
    NotHex(&'static str),
    /// A format version other than 1.1 and 1.2.
    #[error("vault format `{0}` is not supported (only 1.1 and 1.2 are)")]
    UnsupportedVersion(String),
    /// A cipher other than AES256.
    #[error("vault cipher `{0}` is not supported (only AES256 is)")]
    UnsupportedCipher(String),
    /// The text is a vault, but there are no passwords.
    #[error("the text is encrypted, but no vault password was given")]
    NoSecrets,
    /// No password has the vault's id, and `DEFAULT_VAULT_ID_MATCH` requires one.
    #[error("no vault password has the ID `{id}`; given IDs: {}", format_ids(.known))]
    NoSecretForId {
        /// The id in the vault's header.
        id: String,
        /// The ids of the given passwords.
        known: Vec<String>,
    },
    /// No password decrypts the vault. A wrong password and a damaged vault cannot be told apart.
    #[error("no password decrypts the vault with the ID `{id}` (tried {}): the password is wrong, or the file is damaged", format_ids(.tried))]
    WrongSecret {
        /// The id in the vault's header.
        id: String,
        /// The ids of the secrets that were tried.
        tried: Vec<String>,
    },
    /// The password is empty. ansible-core refuses this, too.
    #[error("a vault password cannot be empty")]
    EmptySecret,
    /// An id that cannot be written in a vault's header.
    #[error(
        "invalid vault ID `{0}`: it must not be empty or contain `;`, white space or non-ASCII characters"
    )]
    BadId(String),
    /// A password file cannot be read.
    #[error("the vault password file `{}` cannot be read", path.display())]
    PasswordFile {
        /// The file's path.
        path: PathBuf,
        /// The reason.
        source: std::io::Error,
    },
    /// A password file is empty, or a password script printed nothing.
    #[error("the vault password from `{}` is empty", .0.display())]
    EmptyPasswordFile(PathBuf),
    /// A password script cannot be started.
    #[error("the vault password script `{}` cannot be started", path.display())]
    ScriptStart {
        /// The script's path.
        path: PathBuf,
        /// The reason.
        source: std::io::Error,
    },
    /// A password script failed.
    #[error("the vault password script `{}` failed: {status}", path.display())]
    ScriptFailed {
        /// The script's path.
        path: PathBuf,
        /// The script's exit status.
        status: std::process::ExitStatus,
    },
    /// A client script has no password with this id: its exit status was 2.
    #[error("the vault password script `{}` has no password for the ID `{id}`", path.display())]
    ScriptUnknownId {
        /// The script's path.
        path: PathBuf,
        /// The requested id.
        id: String,
    },
    /// The system has no random bytes for the salt.
    #[error("cannot generate a salt: {0}")]
    Random(String),
}

fn format_ids(ids: &[String]) -> String {
    if ids.is_empty() {
        return "none".to_owned();
    }
    ids.iter().map(|id| format!("`{id}`")).collect::<Vec<_>>().join(", ")
}
