//! `openssl_pkcs12`: writes a key and certificates to a PKCS#12 file, or converts such a file to PEM.
//!
//! **Invariant:** the file has its final mode before it has content: 0400 unless the task sets another one.

use super::crypto::{
    BACKEND, COLLECTION, ManagedFile, need_directory, private_key, python_error, read, with_copy,
};
use base64::Engine as _;
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, RequiredIf, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome, files};
use quorate_pki::cert::Certificate;
use quorate_pki::key::SecretBytes;
use quorate_pki::keyfile::{self, KeyFormat};
use quorate_pki::pkcs12::{self, KeyStore, Protection};
use quorate_pki::{PkiError, pem};
use quorate_value::Str;
use zeroize::Zeroizing;

/// The `openssl_pkcs12` module.
pub struct OpensslPkcs12;

static SPEC: Spec = Spec::new(
    "openssl_pkcs12",
    "Creates a PKCS#12 file from a key and certificates, or converts one to PEM.",
)
.collection(COLLECTION)
.params(&[
    Param::str("action")
        .choices(&["export", "parse"])
        .default_str("export")
        .doc("`export` creates a PKCS#12 file from PEM files, `parse` converts a PKCS#12 file to PEM."),
    Param::list("other_certificates", ParamType::Path)
        .aliases(&["ca_certificates"])
        .doc("`export`: files with further certificates, such as those of the CAs."),
    Param::list("other_certificates_content", ParamType::Str).doc("`export`: further certificates as text."),
    Param::bool("other_certificates_parse_all")
        .default_bool(false)
        .doc("`export`: reads all certificates of each file in `other_certificates`, not only the first."),
    Param::path("certificate_path").doc("`export`: file with the certificate of the key."),
    Param::str("certificate_content").doc("`export`: the certificate as text."),
    Param::bool("force").default_bool(false).doc("Writes the file even if the existing one matches."),
    Param::str("friendly_name")
        .aliases(&["name"])
        .doc("`export`: friendly name of the key and its certificate. Required."),
    Param::str("encryption_level")
        .choices(&["auto", "compatibility2022"])
        .default_str("auto")
        .doc("`export`: `auto` encrypts with AES-256, `compatibility2022` with triple DES."),
    Param::int("iter_size")
        .doc("`export`: iterations of the key derivation for `compatibility2022`. Default: 50000."),
    Param::int("maciter_size").doc("Accepted for compatibility; has no effect."),
    Param::str("passphrase").no_log().doc("Passphrase of the PKCS#12 file."),
    Param::path("path").required().doc("File to write."),
    Param::str("privatekey_passphrase").no_log().doc("Passphrase of the private key."),
    Param::path("privatekey_path").doc("`export`: file with the private key."),
    Param::str("privatekey_content").no_log().doc("`export`: the private key as text."),
    Param::str("state")
        .choices(&["absent", "present"])
        .default_str("present")
        .doc("Whether the file should exist."),
    Param::path("src").doc("`parse`: PKCS#12 file to read."),
    Param::bool("backup").default_bool(false).doc("Keeps a copy of the previous file."),
    Param::bool("return_content")
        .default_bool(false)
        .doc("Returns the content of the file, in Base64, as `pkcs12`."),
    BACKEND,
])
.required_if(&[RequiredIf::str("action", "parse", &["src"])])
.mutually_exclusive(&[
    &["privatekey_path", "privatekey_content"],
    &["certificate_path", "certificate_content"],
    &["other_certificates", "other_certificates_content"],
])
.files();

fn read_file(path: &str) -> Result<Vec<u8>, Failure> {
    std::fs::read(path).map_err(|error| Failure::new(python_error(path, &error)))
}

fn others(args: &Args) -> Result<Vec<Certificate>, Failure> {
    let mut contents: Vec<Vec<u8>> = Vec::new();
    for path in args.strings("other_certificates") {
        contents.push(read_file(&path)?);
    }
    contents.extend(args.strings("other_certificates_content").into_iter().map(String::into_bytes));
    let mut all = Vec::new();
    for content in contents {
        if !args.bool("other_certificates_parse_all") {
            all.push(Certificate::load(&content)?);
            continue;
        }
        let blocks = if pem::is_pem(&content) { pem::parse(&content)? } else { Vec::new() };
        for block in blocks.iter().filter(|block| block.label == "CERTIFICATE") {
            all.push(Certificate::read(&block.data).map_err(PkiError::from)?);
        }
    }
    Ok(all)
}

/// The content that the file should have.
fn wanted(args: &Args) -> Result<KeyStore, Failure> {
    if !args.has("friendly_name") {
        return Err(Failure::new("Friendly_name is required"));
    }
    let names = ["privatekey_path", "privatekey_content", "privatekey_passphrase"];
    let key = private_key(args, names, |_| None)?;
    let certificate = match (args.str("certificate_content"), args.str("certificate_path")) {
        (Some(text), _) => Some(Certificate::load(text.as_bytes())?),
        (None, Some(path)) => Some(Certificate::load(&read_file(path)?)?),
        (None, None) => None,
    };
    let store = KeyStore {
        key,
        certificate,
        name: args.str("friendly_name").map(str::to_owned),
        others: others(args)?,
    };
    if let (Some(key), Some(certificate)) = (&store.key, &store.certificate)
        && key.public()? != certificate.public
    {
        return Err(Failure::new("Certificate public key and provided private key do not match"));
    }
    if store.key.is_none() && store.certificate.is_none() && store.others.is_empty() {
        return Err(Failure::new("You must supply at least one of key, cert, or cas"));
    }
    Ok(store)
}

fn same(existing: &KeyStore, wanted: &KeyStore) -> Result<bool, PkiError> {
    let public = |store: &KeyStore| store.key.as_ref().map(quorate_pki::key::PrivateKey::public).transpose();
    let certificate = |store: &KeyStore| store.certificate.as_ref().map(|c| c.signed.der.clone());
    let others = |store: &KeyStore| {
        let mut all: Vec<_> = store.others.iter().map(|other| other.signed.der.clone()).collect();
        all.sort();
        all
    };
    let unnamed = wanted.key.is_none() && wanted.certificate.is_none();
    Ok(public(existing)? == public(wanted)?
        && certificate(existing) == certificate(wanted)
        && others(existing) == others(wanted)
        && (unnamed || existing.name == wanted.name))
}

/// The key and the certificates of a file, as PEM.
fn as_pem(store: &KeyStore) -> Result<SecretBytes, PkiError> {
    let mut out = Zeroizing::new(Vec::new());
    if let Some(key) = &store.key {
        let old = keyfile::save(key, KeyFormat::Pkcs1, None)
            .or_else(|_| keyfile::save(key, KeyFormat::Pkcs8, None))?;
        out.extend_from_slice(&old);
    }
    for certificate in store.certificate.iter().chain(&store.others) {
        out.extend_from_slice(certificate.to_pem().as_bytes());
    }
    Ok(out)
}

impl Module for OpensslPkcs12 {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let path = args.text("path");
        need_directory(path)?;
        let target = ManagedFile { path, args, mode: Some("0400") };
        let facts = |changed: bool| {
            let outcome = Outcome::changed_if(changed).with("filename", path);
            match args.value("privatekey_path") {
                Some(key) => outcome.with("privatekey_path", key.clone()),
                None => outcome,
            }
        };
        if args.text("state") == "absent" {
            let (changed, copy) = target.remove(ctx)?;
            return Ok(with_copy(facts(changed), copy));
        }
        let existing = read(path)?.map(Zeroizing::new);
        let passphrase = args.nonempty("passphrase");
        let (up_to_date, made) = if args.text("action") == "parse" {
            let store = pkcs12::load(&read_file(args.text("src"))?, passphrase.unwrap_or_default())?;
            let text = as_pem(&store)?;
            (existing.as_ref().is_some_and(|existing| **existing == *text), Some(text))
        } else {
            let wanted = wanted(args)?;
            let found = existing
                .as_ref()
                .and_then(|existing| pkcs12::load(existing, passphrase.unwrap_or_default()).ok());
            let up_to_date = match found {
                Some(found) => same(&found, &wanted)?,
                None => false,
            };
            let rounds =
                args.int("iter_size").and_then(|rounds| u32::try_from(rounds).ok()).unwrap_or(50_000);
            let protection = match args.text("encryption_level") {
                "auto" => Protection::Modern,
                _ => Protection::Old(rounds.max(1)),
            };
            let keep = up_to_date && !args.bool("force");
            let made =
                if keep || ctx.check { None } else { Some(pkcs12::save(&wanted, passphrase, protection)?) };
            (up_to_date, made)
        };
        let up_to_date = up_to_date && !args.bool("force");
        let (mut copy, mut now) = (None, existing);
        if let (Some(made), false, false) = (made, up_to_date, ctx.check) {
            copy = target.write(&made)?;
            now = Some(made);
        }
        let mut outcome = facts(target.apply_attributes(ctx)? || !up_to_date);
        if let Ok(metadata) = std::fs::metadata(path) {
            outcome.set("mode", format!("0{:03o}", files::permission_bits(&metadata)));
        }
        if args.bool("return_content") {
            let text = now.map(|now| base64::engine::general_purpose::STANDARD.encode(now.as_slice()));
            outcome.set(
                "pkcs12",
                text.map_or_else(Default::default, |text| {
                    quorate_value::Value::Str(Str::from(text).secret())
                }),
            );
        }
        Ok(with_copy(outcome, copy))
    }
}
