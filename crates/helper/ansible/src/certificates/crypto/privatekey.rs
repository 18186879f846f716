//! Creates and checks private keys by the arguments of a task.
//!
//! **Invariant:** a key that can be read and matches the task is replaced only with `regenerate: always` or `force`.
//! So is one whose form or encryption is not supported.

use quorate_module::Failure;
use quorate_module::args::Args;
use quorate_pki::key::{Curve, KeySpec, PrivateKey, SecretBytes};
use quorate_pki::keyfile::{self, KeyFormat};
use quorate_pki::show::{self, FingerprintSet};
use quorate_value::{Dict, Value, dict};

/// The parameters of all modules that create private keys, followed by those of one module.
macro_rules! privatekey_params {
    ($($own:expr),* $(,)?) => {
        &[
            Param::int("size").default_int(4096).doc("Size of an RSA key, in bits."),
            Param::str("type")
                .choices(&["DSA", "ECC", "Ed25519", "Ed448", "RSA", "X25519", "X448"])
                .default_str("RSA")
                .only_in_original(&["DSA", "Ed448", "X448"])
                .doc("Type of the key. DSA, Ed448 and X448 need the original module."),
            Param::str("curve")
                .choices(&[
                    "secp224r1", "secp256k1", "secp256r1", "secp384r1", "secp521r1", "secp192r1", "brainpoolP256r1",
                    "brainpoolP384r1", "brainpoolP512r1", "sect163k1", "sect163r2", "sect233k1", "sect233r1",
                    "sect283k1", "sect283r1", "sect409k1", "sect409r1", "sect571k1", "sect571r1",
                ])
                .only_in_original(&[
                    "secp224r1", "secp192r1", "brainpoolP256r1", "brainpoolP384r1", "brainpoolP512r1", "sect163k1", "sect163r2",
                    "sect233k1", "sect233r1", "sect283k1", "sect283r1", "sect409k1", "sect409r1", "sect571k1", "sect571r1",
                ])
                .doc("Curve of an ECC key. Others than `secp256r1`, `secp384r1`, `secp521r1` and `secp256k1` need the original module."),
            Param::str("passphrase").no_log().doc("Passphrase of the key, new or existing."),
            Param::str("cipher").default_str("auto").doc("Cipher that encrypts the key if there is a passphrase. Only `auto` is supported: AES-256."),
            Param::str("format")
                .choices(&["pkcs1", "pkcs8", "raw", "auto", "auto_ignore"])
                .default_str("auto_ignore")
                .doc("Format of the private key. `auto` selects `pkcs1` for RSA and ECC keys and `pkcs8` for all others; `auto_ignore` does the same, but accepts an existing key in any format."),
            Param::str("format_mismatch")
                .choices(&["regenerate", "convert"])
                .default_str("regenerate")
                .doc("What to do if the existing key matches but has another format."),
            Param::str("regenerate")
                .choices(&["never", "fail", "partial_idempotence", "full_idempotence", "always"])
                .default_str("full_idempotence")
                .doc("What to do with an existing key: `never` keeps it; `fail` fails if it does not match the task; `partial_idempotence` replaces it if it can be read and does not match; `full_idempotence` also replaces a key with another passphrase, and content that is no key; `always` replaces it."),
            crate::certificates::crypto::BACKEND,
            $($own),*
        ]
    };
}
pub(crate) use privatekey_params;

/// The private key that a task requests.
pub(crate) struct WantedKey<'a> {
    args: &'a Args,
    spec: KeySpec,
    passphrase: Option<&'a str>,
    regenerate: &'a str,
}

/// What the module must do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeyAction {
    /// Keep the existing key.
    Keep,
    /// Write the same key in another format.
    Convert,
    /// Create a new key.
    Generate,
}

const UNREADABLE: &str = "Unable to read the key. The key is protected with a another passphrase / no passphrase or broken. Will not proceed. To force regeneration, call the module with `regenerate` set to `full_idempotence` or `always`, or with `force=true`.";
const WRONG_TYPE: &str = "Key has wrong type and/or size. Will not proceed. To force regeneration, call the module with `regenerate` set to `partial_idempotence`, `full_idempotence` or `always`, or with `force=true`.";
const WRONG_FORMAT: &str = "Key has wrong format. Will not proceed. To force regeneration, call the module with `regenerate` set to `partial_idempotence`, `full_idempotence` or `always`, or with `force=true`. To convert the key, set `format_mismatch` to `convert`.";

impl<'a> WantedKey<'a> {
    /// Reads the task's arguments.
    pub(crate) fn of(args: &'a Args) -> Result<Self, Failure> {
        let kind = args.text("type");
        let spec = match kind {
            "RSA" => KeySpec::Rsa(usize::try_from(args.int("size").unwrap_or(4096)).unwrap_or_default()),
            "ECC" => {
                let name = args.text("curve");
                KeySpec::Ec(Curve::named(name).ok_or_else(|| {
                    Failure::new(format!(
                        "The curve {name} is not supported: use secp256r1, secp384r1, secp521r1 or secp256k1"
                    ))
                })?)
            }
            "Ed25519" => KeySpec::Ed25519,
            "X25519" => KeySpec::X25519,
            other => {
                return Err(Failure::new(format!(
                    "Keys of type {other} are not supported: use RSA, ECC, Ed25519 or X25519"
                )));
            }
        };
        let regenerate = if args.bool("force") { "always" } else { args.text("regenerate") };
        Ok(WantedKey { args, spec, passphrase: args.nonempty("passphrase"), regenerate })
    }

    /// Loads an existing key; `None` if it cannot be read with the task's passphrase. Fails if it may be a valid one, and
    /// the task does not demand a new key. `name` is its file.
    pub(crate) fn load(&self, content: &[u8], name: &str) -> Result<Option<PrivateKey>, Failure> {
        if keyfile::format_of(content) == KeyFormat::Raw
            && self.passphrase.is_none()
            && let Ok(key) = keyfile::load_raw(content, self.args.text("type"))
        {
            return Ok(Some(key));
        }
        let key = keyfile::load(content, self.passphrase);
        if let (Err(error), false) = (&key, self.regenerate == "always") {
            keyfile::refuse_to_replace(content, name, error)?;
        }
        Ok(key.ok())
    }

    fn format(&self) -> KeyFormat {
        match (self.args.text("format"), self.spec) {
            ("pkcs1", _) => KeyFormat::Pkcs1,
            ("pkcs8", _) => KeyFormat::Pkcs8,
            ("raw", _) => KeyFormat::Raw,
            (_, KeySpec::Rsa(_) | KeySpec::Ec(_)) => KeyFormat::Pkcs1,
            _ => KeyFormat::Pkcs8,
        }
    }

    /// Decides what to do. `existing` is the content of the existing file, `key` the key in it if it can be read.
    pub(crate) fn decide(
        &self,
        existing: Option<&[u8]>,
        key: Option<&PrivateKey>,
    ) -> Result<KeyAction, Failure> {
        let (Some(content), true) = (existing, self.regenerate != "always") else {
            return Ok(KeyAction::Generate);
        };
        let Some(key) = key else {
            return if self.regenerate == "full_idempotence" {
                Ok(KeyAction::Generate)
            } else {
                Err(Failure::new(UNREADABLE))
            };
        };
        if self.regenerate != "never" && !key.matches(self.spec) {
            return if self.regenerate == "fail" {
                Err(Failure::new(WRONG_TYPE))
            } else {
                Ok(KeyAction::Generate)
            };
        }
        if self.args.text("format") == "auto_ignore" || keyfile::format_of(content) == self.format() {
            return Ok(KeyAction::Keep);
        }
        match (self.args.text("format_mismatch"), self.regenerate) {
            ("convert", _) => Ok(KeyAction::Convert),
            (_, "never") => Ok(KeyAction::Keep),
            (_, "fail") => Err(Failure::new(WRONG_FORMAT)),
            _ => Ok(KeyAction::Generate),
        }
    }

    /// Creates a new key.
    pub(crate) fn generate(&self) -> Result<PrivateKey, Failure> {
        Ok(PrivateKey::generate(self.spec)?)
    }

    /// The content of the file for a key.
    pub(crate) fn file_content(&self, key: &PrivateKey) -> Result<SecretBytes, Failure> {
        if self.passphrase.is_some() && self.args.text("cipher") != "auto" {
            return Err(Failure::new("Cryptography backend can only use \"auto\" for cipher option."));
        }
        Ok(keyfile::save(key, self.format(), self.passphrase)?)
    }

    /// The description of a key for a difference; empty if there is no file.
    pub(crate) fn diff_side(&self, content: Option<&[u8]>) -> Dict {
        let Some(content) = content else { return Dict::new() };
        let unknown = dict! {"can_parse_key" => false, "key_is_consistent" => Value::Null};
        let Ok(key) = keyfile::load(content, self.passphrase) else { return unknown };
        let Ok(facts) = show::private_key(&key, FingerprintSet::One) else { return unknown };
        let mut side = dict! {"can_parse_key" => true, "key_is_consistent" => Value::Null};
        side.extend(facts);
        side
    }

    /// The entries for the results of all modules that create private keys.
    pub(crate) fn facts(&self, key: Option<&PrivateKey>) -> Dict {
        let fingerprints = key
            .and_then(|key| key.public().ok())
            .map_or(Value::Null, |public| Value::dict(show::fingerprints(&public.der, FingerprintSet::All)));
        let mut facts = facts_without_key(self.args);
        facts.insert("fingerprint", fingerprints);
        facts
    }
}

/// The same entries without a key.
pub(crate) fn facts_without_key(args: &Args) -> Dict {
    let mut facts = dict! {
        "size" => args.int("size").unwrap_or_default(),
        "type" => args.text("type"),
        "fingerprint" => Value::Null,
    };
    if args.text("type") == "ECC" {
        facts.insert("curve", args.value("curve").cloned().unwrap_or_default());
    }
    facts
}

/// The content of a key for a result; in Base64 if the key has the format `raw`.
pub(crate) fn result_content(content: &[u8]) -> Value {
    if keyfile::format_of(content) == KeyFormat::Raw {
        use base64::Engine as _;
        let encoded = base64::engine::general_purpose::STANDARD.encode(content);
        return super::content(encoded.as_bytes(), true);
    }
    super::content(content, true)
}
