//! `x509_certificate`: a certificate in a file, signed by the user's CA or by its own key.
//!
//! In: a signing request, keys and times. Out: whether a certificate was created, its serial number and its times.
//!
//! **Invariant:** a certificate with the requested fields that is signed by the right key is replaced only if `force`
//! is set. Its expiry is not checked (`x509_certificate_info` reports it).

use super::crypto::certificate::{self, WantedCertificate, certificate_params};
use super::crypto::{COLLECTION, ManagedFile, content, need_directory, read, with_copy};
use quorate_module::args::Args;
use quorate_module::spec::{Param, RequiredIf, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_pki::cert::Certificate;

/// The `x509_certificate` module.
pub struct X509Certificate;

static SPEC: Spec = Spec::new("x509_certificate", "Creates a certificate file.")
    .collection(COLLECTION)
    .params(certificate_params![
        Param::str("provider").choices(&["acme", "ownca", "selfsigned"]).only_in_original(&["acme"]).doc(
            "Who signs the certificate: a CA (`ownca`) or its own key (`selfsigned`). `acme` \
             needs the original module."
        ),
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("Whether the certificate should exist."),
        Param::path("path").required().doc("File for the certificate."),
        Param::bool("backup").default_bool(false).doc("Keeps a copy of the previous file."),
        Param::bool("return_content").default_bool(false).doc("Returns the certificate as `certificate`."),
        Param::path("acme_accountkey_path").doc("Only for `acme`, which needs the original module."),
        Param::path("acme_challenge_path").doc("Only for `acme`, which needs the original module."),
        Param::bool("acme_chain")
            .default_bool(false)
            .doc("Only for `acme`, which needs the original module."),
        Param::str("acme_directory")
            .default_str("https://acme-v02.api.letsencrypt.org/directory")
            .doc("Only for `acme`, which needs the original module."),
    ])
    .mutually_exclusive(&[
        &["csr_path", "csr_content"],
        &["privatekey_path", "privatekey_content"],
        &["ownca_path", "ownca_content"],
        &["ownca_privatekey_path", "ownca_privatekey_content"],
    ])
    .required_if(&[RequiredIf::str("state", "present", &["provider"])])
    .files()
    .diff();

impl Module for X509Certificate {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let path = args.text("path");
        need_directory(path)?;
        let target = ManagedFile { path, args, mode: None };
        if args.text("state") == "absent" {
            let (changed, copy) = target.remove(ctx)?;
            let outcome =
                Outcome::changed_if(changed).with_all(certificate::origins(args)).with("filename", path);
            return Ok(with_copy(outcome, copy));
        }
        let wanted = WantedCertificate::of(args)?;
        let existing = read(path)?;
        let found = existing.as_ref().and_then(|content| Certificate::load(content).ok());
        let up_to_date = match &found {
            Some(found) if !args.bool("force") => wanted.matches(found)?,
            _ => false,
        };
        let before = certificate::diff_side(existing.as_deref());
        let (mut after, mut copy, mut text) = (before.clone(), None, existing);
        let now = match found {
            Some(found) if up_to_date => found,
            _ => {
                let made = wanted.create()?;
                if !ctx.check {
                    let pem = made.to_pem().into_bytes();
                    copy = target.write(&pem)?;
                    after = certificate::diff_side(Some(&pem));
                    text = Some(pem);
                }
                made
            }
        };
        let changed = target.apply_attributes(ctx)? || !up_to_date;
        let mut outcome = Outcome::changed_if(changed)
            .with_all(wanted.facts(&now))
            .with("filename", path)
            .diff(Diff::dicts(before, after));
        if args.bool("return_content") {
            outcome.set("certificate", text.map_or_else(Default::default, |text| content(&text, false)));
        }
        Ok(with_copy(outcome, copy))
    }
}
