//! Tests of the modules for keys, requests and certificates, some of them with files and results of `community.crypto`.
//!
//! `crypto/made` has files that this collection has created; the keys are used only by these tests. `odd.*` are
//! unusual files from OpenSSL.
//! `crypto/recorded.jsonl` has the results of its modules when they ran on these files a second time.
//! `crypto/keys` has keys from the programs in their names; `crypto/keys.txt` has the public key that OpenSSL reads in each.

use super::{check, flag, run, text};
use quorate_pki::cert::SigningRequest;
use quorate_pki::keyfile;
use quorate_value::{Dict, Value, dict, from_json_str};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

fn recorded() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/modules/crypto")
}

/// Copies the recorded files to a new directory and sets their original modes, which Git does not store.
fn copy_recorded_files() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    for entry in std::fs::read_dir(recorded().join("made")).unwrap() {
        let from = entry.unwrap().path();
        let name = from.file_name().unwrap().to_string_lossy().into_owned();
        let to = directory.path().join(&name);
        std::fs::copy(&from, &to).unwrap();
        let mode = if from.extension().is_some_and(|end| end == "key") { 0o600 } else { 0o644 };
        std::fs::set_permissions(&to, std::fs::Permissions::from_mode(mode)).unwrap();
    }
    directory
}

/// Replaces integers of more than 64 bits by `{"big": "DIGITS"}`, as in the recorded results.
fn replace_big_integers(value: &Value) -> Value {
    match value {
        Value::Big(number) => Value::from(dict! {"big" => number.to_string()}),
        Value::List(items) => items.iter().map(replace_big_integers).collect(),
        Value::Dict(entries) => Value::dict(
            entries.iter().map(|(key, value)| (key.clone(), replace_big_integers(value))).collect(),
        ),
        other => other.clone(),
    }
}

#[test]
fn files_of_community_crypto_are_read_and_not_changed() {
    let directory = copy_recorded_files();
    let root = directory.path().to_string_lossy().into_owned();
    let lines = std::fs::read_to_string(recorded().join("recorded.jsonl")).unwrap();
    assert!(lines.lines().count() >= 62, "the record is complete");
    for line in lines.lines() {
        let case = from_json_str(&line.replace("{dir}", &root)).unwrap();
        let case = case.as_dict().unwrap();
        let module = text(case, "module");
        let args = case.get("args").and_then(Value::as_dict).unwrap().clone();
        let result = run(module, args.clone());
        for (key, expected) in case.get("result").and_then(Value::as_dict).unwrap() {
            let found = result.get_key(key).map_or_default(replace_big_integers);
            assert_eq!(
                found,
                *expected,
                "`{}` of {module} {args:?}: {:?}",
                key.json_text(),
                result.get("msg")
            );
        }
        assert!(!flag(&result, "changed"), "{module} {args:?}");
    }
}

fn path(directory: &tempfile::TempDir, name: &str) -> String {
    directory.path().join(name).to_string_lossy().into_owned()
}

fn key(directory: &tempfile::TempDir, name: &str, more: Dict) -> Dict {
    let mut args =
        dict! {"path" => path(directory, name), "type" => "ECC", "curve" => "secp256r1", "format" => "pkcs8"};
    args.extend(more);
    args
}

fn names(directory: &tempfile::TempDir) -> Vec<String> {
    let mut names: Vec<_> = std::fs::read_dir(directory.path())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().to_string_lossy().into_owned())
        .collect();
    names.sort();
    names
}

#[test]
fn key_is_created_once_and_readable_only_by_its_owner() {
    let directory = tempfile::tempdir().unwrap();
    let args = key(&directory, "a.key", Dict::new());
    assert!(flag(&check("openssl_privatekey", args.clone()), "changed"));
    assert_eq!(names(&directory), Vec::<String>::new(), "check mode writes nothing");
    let first = run("openssl_privatekey", args.clone());
    assert!(flag(&first, "changed"));
    assert!(!first.contains_key("privatekey"), "the key itself stays where it is");
    assert_eq!(std::fs::metadata(path(&directory, "a.key")).unwrap().mode() & 0o7777, 0o600);
    let again = run("openssl_privatekey", args.clone());
    assert!(!flag(&again, "changed"));
    assert_eq!(first.get("fingerprint"), again.get("fingerprint"));

    let mut changed = args;
    changed.insert("mode", "0640");
    changed.insert("return_content", true);
    let result = run("openssl_privatekey", changed);
    assert!(flag(&result, "changed"), "only the mode");
    let content = result.get("privatekey").unwrap();
    assert!(matches!(content, Value::Str(text) if text.is_secret()), "content is marked as secret");
    assert_eq!(first.get("fingerprint"), result.get("fingerprint"));
}

#[test]
fn key_is_replaced_only_if_regenerate_allows_it() {
    // (changed arguments, `regenerate`) => whether the key is replaced, or the beginning of the error
    let other_curve = dict! {"curve" => "secp384r1"};
    let other_format = dict! {"format" => "pkcs1"};
    let passphrase = dict! {"passphrase" => "hunter2"};
    let cases: [(&Dict, &str, Result<bool, &str>); 15] = [
        (&other_curve, "never", Ok(false)),
        (&other_curve, "fail", Err("Key has wrong type and/or size.")),
        (&other_curve, "partial_idempotence", Ok(true)),
        (&other_curve, "full_idempotence", Ok(true)),
        (&other_curve, "always", Ok(true)),
        (&other_format, "never", Ok(false)),
        (&other_format, "fail", Err("Key has wrong format.")),
        (&other_format, "partial_idempotence", Ok(true)),
        (&other_format, "full_idempotence", Ok(true)),
        (&other_format, "always", Ok(true)),
        (&passphrase, "never", Err("Unable to read the key.")),
        (&passphrase, "fail", Err("Unable to read the key.")),
        (&passphrase, "partial_idempotence", Err("Unable to read the key.")),
        (&passphrase, "full_idempotence", Ok(true)),
        (&passphrase, "always", Ok(true)),
    ];
    for (changed_args, regenerate, expected) in cases {
        let directory = tempfile::tempdir().unwrap();
        run("openssl_privatekey", key(&directory, "a.key", Dict::new()));
        let before = std::fs::read(path(&directory, "a.key")).unwrap();
        let mut args = key(&directory, "a.key", changed_args.clone());
        args.insert("regenerate", regenerate);
        let in_check_mode = check("openssl_privatekey", args.clone());
        assert_eq!(std::fs::read(path(&directory, "a.key")).unwrap(), before, "check mode writes nothing");
        let result = run("openssl_privatekey", args.clone());
        match expected {
            Ok(changed) => {
                assert_eq!(flag(&result, "changed"), changed, "{changed_args:?} {regenerate} {result:?}");
                assert_eq!(flag(&in_check_mode, "changed"), changed, "check mode says the same");
                assert_eq!(std::fs::read(path(&directory, "a.key")).unwrap() != before, changed);
            }
            Err(why) => {
                assert!(text(&result, "msg").starts_with(why), "{changed_args:?} {regenerate} {result:?}");
                assert!(text(&in_check_mode, "msg").starts_with(why));
            }
        }
        assert!(!format!("{result:?}").contains("hunter2"), "secrets are masked");
    }
}

#[test]
fn key_in_another_format_is_converted_if_requested() {
    let directory = tempfile::tempdir().unwrap();
    let first = run("openssl_privatekey", key(&directory, "a.key", Dict::new()));
    let more =
        dict! {"format" => "pkcs1", "format_mismatch" => "convert", "backup" => true, "regenerate" => "fail"};
    let converted = run("openssl_privatekey", key(&directory, "a.key", more));
    assert!(flag(&converted, "changed"));
    assert_eq!(first.get("fingerprint"), converted.get("fingerprint"));
    let copy = text(&converted, "backup_file");
    assert_eq!(std::fs::metadata(copy).unwrap().mode() & 0o7777, 0o600);
    let content = std::fs::read_to_string(path(&directory, "a.key")).unwrap();
    assert!(content.starts_with("-----BEGIN EC PRIVATE KEY-----"));
}

/// Creates a CA and a key. Returns the arguments that create a certificate for the key.
fn create_ca(directory: &tempfile::TempDir) -> Dict {
    for name in ["ca.key", "leaf.key"] {
        run("openssl_privatekey", key(directory, name, Dict::new()));
    }
    let request = run(
        "openssl_csr_pipe",
        dict! {
            "privatekey_path" => path(directory, "ca.key"), "common_name" => "CA", "use_common_name_for_san" => false,
            "basic_constraints" => Value::list(vec!["CA:TRUE".into()]), "basic_constraints_critical" => true,
            "key_usage" => Value::list(vec!["keyCertSign".into(), "cRLSign".into()]), "key_usage_critical" => true,
        },
    );
    let made = run(
        "x509_certificate",
        dict! {
            "path" => path(directory, "ca.crt"), "provider" => "selfsigned", "csr_content" => text(&request, "csr"),
            "privatekey_path" => path(directory, "ca.key"), "selfsigned_not_before" => "-5m",
        },
    );
    assert!(flag(&made, "changed"), "{made:?}");
    leaf_args(directory, "leaf.key", &["DNS:n1", "IP:10.0.0.1"])
}

fn leaf_args(directory: &tempfile::TempDir, key: &str, names: &[&str]) -> Dict {
    let request = run(
        "openssl_csr_pipe",
        dict! {
            "privatekey_path" => path(directory, key), "common_name" => "n1", "use_common_name_for_san" => false,
            "subject_alt_name" => names.iter().map(|name| Value::from(*name)).collect::<Value>(),
            "extended_key_usage" => Value::list(vec!["serverAuth".into(), "clientAuth".into()]),
        },
    );
    dict! {
        "path" => path(directory, "leaf.crt"), "provider" => "ownca", "csr_content" => text(&request, "csr"),
        "ownca_path" => path(directory, "ca.crt"), "ownca_privatekey_path" => path(directory, "ca.key"),
        "ownca_not_before" => "-5m", "ownca_not_after" => "+730d", "mode" => "0644",
    }
}

#[test]
fn certificate_is_replaced_if_it_does_not_match_the_arguments() {
    let directory = tempfile::tempdir().unwrap();
    let args = create_ca(&directory);
    assert!(flag(&check("x509_certificate", args.clone()), "changed"));
    assert!(!Path::new(&path(&directory, "leaf.crt")).exists());
    assert!(flag(&run("x509_certificate", args.clone()), "changed"));
    assert!(
        !flag(&run("x509_certificate", args.clone()), "changed"),
        "the second run finds it as it should be"
    );
    assert!(!flag(
        &run("x509_certificate", leaf_args(&directory, "leaf.key", &["IP:10.0.0.1", "DNS:n1"])),
        "changed"
    ));
    let changes = [
        ("other names", leaf_args(&directory, "leaf.key", &["DNS:n2"])),
        ("another key", leaf_args(&directory, "ca.key", &["DNS:n1", "IP:10.0.0.1"])),
        ("times that count", {
            let mut args = args.clone();
            args.insert("ignore_timestamps", false);
            args.insert("ownca_not_after", "20500101000000Z");
            args
        }),
        ("no identifier", {
            let mut args = args.clone();
            args.insert("ownca_create_subject_key_identifier", "never_create");
            args
        }),
        ("force", {
            let mut args = args.clone();
            args.insert("force", true);
            args
        }),
    ];
    for (why, changed) in changes {
        assert!(!flag(&check("x509_certificate", args.clone()), "changed"), "before {why}");
        assert!(flag(&check("x509_certificate", changed), "changed"), "{why}");
    }
    // another CA with the same name
    run("openssl_privatekey", key(&directory, "ca.key", dict! {"force" => true}));
    let refused = run("x509_certificate", args);
    assert_eq!(text(&refused, "msg"), "The CA private key does not belong to the CA certificate");
    let args = create_ca(&directory);
    assert!(flag(&run("x509_certificate", args.clone()), "changed"), "signed by the new CA");
    assert!(!flag(&run("x509_certificate", args), "changed"));
}

#[test]
fn info_reports_validity() {
    let directory = tempfile::tempdir().unwrap();
    let mut args = create_ca(&directory);
    args.insert("ownca_not_after", "+80d");
    run("x509_certificate", args);
    let times = dict! {"now" => "+0s", "renewal" => "+90d", "earlier" => "-1d"};
    let result =
        run("x509_certificate_info", dict! {"path" => path(&directory, "leaf.crt"), "valid_at" => times});
    let expected = dict! {"now" => true, "renewal" => false, "earlier" => false};
    assert_eq!(result.get("valid_at"), Some(&Value::dict(expected)));
    assert!(!flag(&result, "expired"));
}

#[test]
fn damaged_requests_and_certificates_are_not_accepted() {
    let directory = copy_recorded_files();
    let request = std::fs::read_to_string(path(&directory, "p256.leaf.csr")).unwrap();
    let data: String = request.lines().filter(|line| !line.starts_with('-')).collect();
    use base64::Engine as _;
    let mut der = base64::engine::general_purpose::STANDARD.decode(data).unwrap();
    let at = der.windows(2).position(|pair| pair == b"n1").unwrap();
    der[at + 1] = b'2';
    let changed = SigningRequest::load(&der).unwrap();
    assert!(!changed.signed.is_signed_by(&changed.public).unwrap());
    // if the data is cut off or a byte is changed, it is rejected or its signature is invalid, without a panic
    let certificate = std::fs::read(path(&directory, "p256.full.crt")).unwrap();
    let text = String::from_utf8(certificate).unwrap();
    let data: String = text.lines().filter(|line| !line.starts_with('-')).collect();
    let der = base64::engine::general_purpose::STANDARD.decode(data).unwrap();
    for at in 0..der.len() {
        quorate_pki::cert::Certificate::load(&der[..at]).unwrap_err();
        let mut other = der.clone();
        other[at] ^= 0xff;
        if let Ok(read) = quorate_pki::cert::Certificate::load(&other) {
            assert!(!read.signed.is_signed_by(&read.public).unwrap_or(false));
        }
    }
}

#[test]
fn key_that_is_merely_unsupported_is_replaced_only_by_force() {
    let module = "openssl_privatekey";
    for (name, cure) in [
        ("pbes1-encrypted", "openssl pkey -in"),
        ("explicit-sec1", "openssl ec -param_enc named_curve"),
        ("explicit-pkcs8", "openssl ec -param_enc named_curve"),
        ("explicit-sec1-encrypted", "-aes256 -out NEW"),
        ("camellia-encrypted", "openssl pkey -in"),
        ("der", "-inform DER"),
        ("with-byte-order-mark", "openssl pkey -in"),
        ("ssh-des3-encrypted", "ssh-keygen -y"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let (file, stored) =
            (path(&directory, "key"), std::fs::read(recorded().join("unsupported").join(name)).unwrap());
        std::fs::write(&file, &stored).unwrap();
        let mut args = dict! {
            "path" => file.as_str(),
            "type" => "Ed25519",
            "regenerate" => "full_idempotence",
        };
        if name.ends_with("encrypted") {
            args.insert("passphrase", "secret");
        }
        let refused = run(module, args.clone());
        assert!(
            flag(&refused, "failed") && text(&refused, "msg").contains(cure),
            "{module} {name}: {refused:?}"
        );
        assert_eq!(std::fs::read(&file).unwrap(), stored, "{module} {name}");

        args.insert("force", true);
        assert!(flag(&run(module, args), "changed"), "{module} {name}");
        assert_ne!(std::fs::read(&file).unwrap(), stored, "{module} {name}");
    }
}

#[test]
fn keys_of_the_last_release_and_of_openssl_open() {
    let load = |text: &str, passphrase| keyfile::load(text.as_bytes(), passphrase);
    for line in std::fs::read_to_string(recorded().join("keys.txt")).unwrap().lines() {
        let (name, public) = line.split_once(' ').unwrap();
        let stored = std::fs::read_to_string(recorded().join("keys").join(name)).unwrap();
        let passphrase = name.ends_with("encrypted").then_some("secret");
        let saved_by_user = format!("The key of Jörg:\n{}\nend", stored.trim_end()).replace('\n', " \r\n");
        let key = load(&saved_by_user, passphrase).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert_eq!(quorate_value::hex(&key.public().unwrap().der), public, "{name}");
        assert!(load(&stored, Some("wrong")).is_err(), "{name}");

        let format = keyfile::format_of(stored.as_bytes());
        let written = keyfile::save(&key, format, passphrase);
        let written = String::from_utf8(written.unwrap().to_vec()).unwrap();
        assert_eq!(load(&written, passphrase).unwrap().public(), key.public(), "{name}");
        if name.starts_with("416bfcab") && passphrase.is_none() {
            assert_eq!(written, stored, "{name}");
        }
    }
}
