//! Ansible Vault: encrypts and decrypts text like `ansible-vault`, in the formats 1.1 and 1.2.
//!
//! In: text that starts with `$ANSIBLE_VAULT;`, and [`VaultSecrets`]. Out: decrypted bytes, which are wiped from memory
//! when dropped; and the same in the other direction.
//!
//! **Invariant:** a [`VaultPassword`] has no `Debug`, no `Display` and no serialization, and is wiped when dropped. No error
//! of this crate contains plain text or a password.
//!
//! Not here: password prompts (the caller has the terminal), `!vault` in YAML (`quorate-yaml`), and the choice of a
//! run's vault ids.

mod crypt;
mod envelope;
mod error;
mod secret;
mod stream;

pub use envelope::{PIECE, VaultId, is_vault, vault_id};
pub use error::VaultError;
pub use secret::{SecretSource, VaultPassword, VaultSecrets, read_password_file};
pub use stream::{Encryption, VaultReader, VaultWriter};

use zeroize::Zeroizing;

/// Decrypts a vault. Tries the passwords with the vault's id first, then all others, unless [`VaultSecrets::match_ids`]
/// excludes them.
pub fn decrypt(text: &str, secrets: &VaultSecrets) -> Result<Zeroizing<Vec<u8>>, VaultError> {
    let envelope = envelope::Envelope::parse(text)?;
    let candidates = secrets.candidates(envelope.id)?;
    for (_, secret) in &candidates {
        if let Some(plain) = crypt::open(&envelope.payload, secret)? {
            return Ok(plain);
        }
    }
    Err(VaultError::WrongSecret {
        id: envelope.id.to_owned(),
        tried: candidates.iter().map(|(id, _)| (*id).to_owned()).collect(),
    })
}

/// Encrypts bytes as a vault, with a random salt.
pub fn encrypt(plain: &[u8], secret: &VaultPassword, id: Option<&str>) -> Result<String, VaultError> {
    Ok(Encryption::new(secret, id, None)?.of(plain))
}
