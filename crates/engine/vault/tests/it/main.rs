//! Vaults that `ansible-vault` of ansible-core 2.19 wrote, vaults from this crate, broken vaults, and the sources of
//! passwords.
#![expect(clippy::unwrap_used, reason = "a test that panics has failed")]

use proptest::prelude::*;
use quorate_vault::{
    Encryption, SecretSource, VaultError, VaultPassword, VaultSecrets, decrypt, encrypt, is_vault,
    read_password_file, vault_id,
};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

const PLAIN_11: &str = include_str!("fixtures/plain-1.1.vault");
const PLAIN_12: &str = include_str!("fixtures/plain-1.2.vault");
const BLOCK: &str = include_str!("fixtures/block.vault");
const BINARY: &str = include_str!("fixtures/bin.vault");
const EMPTY: &str = include_str!("fixtures/empty.vault");
const SALTED: &str = include_str!("fixtures/salted.vault");

fn secret(password: &str) -> VaultPassword {
    VaultPassword::new(password.as_bytes()).unwrap()
}

fn secrets(list: &[(&str, &str)]) -> VaultSecrets {
    let mut secrets = VaultSecrets::new();
    for (id, password) in list {
        secrets.push(*id, secret(password));
    }
    secrets
}

fn message(result: Result<impl Sized, VaultError>) -> String {
    match result {
        Ok(_) => panic!("no error"),
        Err(error) => error.to_string(),
    }
}

#[test]
fn vaults_from_ansible_vault_are_decrypted() {
    let all = secrets(&[("default", "hunter2"), ("prod", "pässwörd zwei")]);
    for (text, id, plain) in [
        (PLAIN_11, "default", &b"key: value\n"[..]),
        (PLAIN_12, "prod", b"key: value\n"),
        (BLOCK, "default", b"0123456789abcdef"),
        (BINARY, "dev", &[0xff; 300]),
        (EMPTY, "default", b""),
        (SALTED, "dev", b"key: value\n"),
    ] {
        assert!(is_vault(text));
        assert_eq!(vault_id(text).unwrap(), id);
        assert_eq!(*decrypt(text, &all).unwrap(), plain);
    }
    // a vault in YAML is indented
    let indented: String = PLAIN_11.lines().flat_map(|line| ["          ", line, "\n"]).collect();
    assert_eq!(*decrypt(&indented, &all).unwrap(), b"key: value\n");
}

#[test]
fn vaults_have_the_format_of_ansible_vault() {
    let written =
        Encryption::new(&secret("hunter2"), Some("dev"), Some(b"pinch-of-salt")).unwrap().of(b"key: value\n");
    assert_eq!(written, SALTED);
    for (id, header) in [
        (None, "$ANSIBLE_VAULT;1.1;AES256\n"),
        (Some("default"), "$ANSIBLE_VAULT;1.1;AES256\n"),
        (Some("prod"), "$ANSIBLE_VAULT;1.2;AES256;prod\n"),
    ] {
        let written = encrypt(b"x", &secret("a"), id).unwrap();
        assert!(written.starts_with(header) && written.ends_with('\n'));
        assert!(written.lines().all(|line| line.len() <= 80));
    }
    assert_ne!(encrypt(b"x", &secret("a"), None).unwrap(), encrypt(b"x", &secret("a"), None).unwrap());
    for id in ["", "a;b", "a b", "a\nb", "é"] {
        assert!(matches!(encrypt(b"x", &secret("a"), Some(id)), Err(VaultError::BadId(_))), "{id:?}");
    }
}

#[test]
fn passwords_are_tried_by_vault_id() {
    let prod = ("prod", "pässwörd zwei");
    assert!(decrypt(PLAIN_12, &secrets(&[("other", "x"), prod])).is_ok());
    // a password with another id is tried, unless ids must match
    let renamed = secrets(&[("other", "pässwörd zwei")]);
    assert!(decrypt(PLAIN_12, &renamed).is_ok());
    assert_eq!(
        message(decrypt(PLAIN_12, &renamed.match_ids(true))),
        "no vault password has the ID `prod`; given IDs: `other`"
    );
    assert!(decrypt(PLAIN_12, &secrets(&[("other", "x"), prod]).match_ids(true)).is_ok());
    assert_eq!(
        message(decrypt(PLAIN_12, &secrets(&[("a", "x"), ("prod", "y")]))),
        "no password decrypts the vault with the ID `prod` (tried `prod`, `a`): the password is wrong, or the file is damaged"
    );
    assert_eq!(
        message(decrypt(PLAIN_12, &VaultSecrets::new())),
        "the text is encrypted, but no vault password was given"
    );
}

#[test]
fn broken_vaults_name_the_error() {
    let all = secrets(&[("default", "hunter2")]);
    let body = PLAIN_11.split_once('\n').unwrap().1;
    for (text, expected) in [
        ("key: value".to_owned(), "this is not a vault: it does not start with `$ANSIBLE_VAULT;`"),
        (String::new(), "this is not a vault: it does not start with `$ANSIBLE_VAULT;`"),
        ("$ANSIBLE_VAULT".into(), "the vault is damaged: the header has no format version"),
        ("$ANSIBLE_VAULT;1.1".into(), "the vault is damaged: the header has no cipher"),
        ("$ANSIBLE_VAULT;1.1;AES256".into(), "the vault is damaged: there is no data after the header"),
        (
            "$ANSIBLE_VAULT;1.1;AES256\nxyzz\n".into(),
            "Vault format unhexlify error: Non-hexadecimal digit found",
        ),
        ("$ANSIBLE_VAULT;1.1;AES256\n616\n".into(), "Vault format unhexlify error: Odd-length string"),
        (
            "$ANSIBLE_VAULT;1.1;AES256\n6161\n".into(),
            "the vault is damaged: the salt, the HMAC or the ciphertext is missing",
        ),
        (
            format!("$ANSIBLE_VAULT;1.0;AES\n{body}"),
            "vault format `1.0` is not supported (only 1.1 and 1.2 are)",
        ),
        (format!("$ANSIBLE_VAULT;1.1;AES\n{body}"), "vault cipher `AES` is not supported (only AES256 is)"),
    ] {
        assert_eq!(message(decrypt(&text, &all)), expected, "{text:?}");
    }
    assert!(!is_vault("key: value") && !is_vault("$ANSIBLE_VAULT;é"));
    // Change the last digit. The ciphertext is encoded in hexadecimal twice, so its digits are 3x, and 30 or 31 is
    // still a digit.
    let mut flipped = PLAIN_11.trim_end().to_owned();
    let last = if flipped.ends_with('0') { '1' } else { '0' };
    flipped.pop();
    flipped.push(last);
    assert!(matches!(decrypt(&flipped, &all), Err(VaultError::WrongSecret { .. } | VaultError::Damaged(_))));
}

#[test]
fn passwords_are_read_from_files_scripts_and_vaults() {
    for (text, id, file) in [
        ("prod@prompt", "prod", None),
        ("prompt", "default", None),
        ("prod@prompt_ask_vault_pass", "prod", None),
        ("prod@/etc/pw", "prod", Some("/etc/pw")),
        ("pw.txt", "default", Some("pw.txt")),
        ("@pw.txt", "default", Some("pw.txt")),
        ("a@b@c", "a", Some("b@c")),
    ] {
        assert_eq!(
            SecretSource::parse(text),
            SecretSource { id: id.into(), file: file.map(PathBuf::from) },
            "{text}"
        );
    }

    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str, mode: u32| {
        let path = dir.path().join(name);
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
        path
    };
    let none = VaultSecrets::new();
    let opens = |path: &std::path::Path, id: &str, known: &VaultSecrets| {
        let mut secrets = VaultSecrets::new();
        secrets.push(id, read_password_file(path, id, known).unwrap_or_else(|error| panic!("{error}")));
        decrypt(PLAIN_11, &secrets).is_ok()
    };
    assert!(opens(&file("plain", "  hunter2\n", 0o600), "x", &none));
    assert!(opens(&file("script.sh", "#!/bin/sh\necho hunter2\n", 0o700), "x", &none));
    let client =
        file("my-client.sh", "#!/bin/sh\n[ \"$1 $2\" = '--vault-id dev' ] || exit 2\necho hunter2\n", 0o700);
    assert!(opens(&client, "dev", &none));
    assert!(
        message(read_password_file(&client, "prod", &none)).ends_with("has no password for the ID `prod`")
    );
    let failing = file("fails", "#!/bin/sh\necho half\nexit 3\n", 0o700);
    assert!(message(read_password_file(&failing, "x", &none)).ends_with("failed: exit status: 3"));
    assert!(message(read_password_file(&file("empty", " \n", 0o600), "x", &none)).ends_with("is empty"));
    assert!(message(read_password_file(&dir.path().join("nowhere"), "x", &none)).ends_with("cannot be read"));
    // a password file may be a vault itself
    let inner = encrypt(b"hunter2\n", &secret("outer"), None).unwrap();
    let vaulted = file("vaulted", &inner, 0o600);
    assert!(opens(&vaulted, "x", &secrets(&[("outer", "outer")])));
    assert!(matches!(read_password_file(&vaulted, "x", &none), Err(VaultError::NoSecrets)));
    assert!(matches!(VaultPassword::new(b" \n"), Err(VaultError::EmptySecret)));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    #[test]
    fn encrypted_text_decrypts(plain in proptest::collection::vec(any::<u8>(), 0..200), password in "\\PC{1,20}[a-z]") {
        let written = encrypt(&plain, &secret(&password), Some("id")).unwrap();
        prop_assert_eq!(&**decrypt(&written, &secrets(&[("id", &password)])).unwrap(), &plain[..]);
    }

    #[test]
    fn invalid_vaults_are_errors_and_not_panics(body in "[0-9a-f\\n]{0,200}", header in "(;1\\.[12];AES256(;[a-z]{0,3})?|\\PC{0,20})") {
        let text = format!("$ANSIBLE_VAULT{header}\n{body}");
        prop_assert!(decrypt(&text, &secrets(&[("a", "b")])).is_err());
    }
}
