//! `x509_certificate_pipe`: a certificate that is returned and never written to disk.

use super::crypto::certificate::{self, WantedCertificate, certificate_params};
use super::crypto::{COLLECTION, content};
use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_pki::cert::Certificate;

/// The `x509_certificate_pipe` module.
pub struct X509CertificatePipe;

static SPEC: Spec = Spec::new("x509_certificate_pipe", "Creates a certificate and returns it.")
    .collection(COLLECTION)
    .params(certificate_params![
        Param::str("provider")
            .choices(&["ownca", "selfsigned"])
            .required()
            .doc("Who signs the certificate: a CA (`ownca`) or its own key (`selfsigned`)."),
        Param::str("content")
            .doc("The existing certificate. It is returned unchanged if it matches the task."),
    ])
    .mutually_exclusive(&[
        &["csr_path", "csr_content"],
        &["privatekey_path", "privatekey_content"],
        &["ownca_path", "ownca_content"],
        &["ownca_privatekey_path", "ownca_privatekey_content"],
    ])
    .diff();

impl Module for X509CertificatePipe {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        let wanted = WantedCertificate::of(args)?;
        let existing = args.str("content").map(str::as_bytes);
        let found = existing.and_then(|content| Certificate::load(content).ok());
        let up_to_date = match &found {
            Some(found) if !args.bool("force") => wanted.matches(found)?,
            _ => false,
        };
        let before = certificate::diff_side(existing);
        let (now, text) = match (found, existing) {
            (Some(found), Some(existing)) if up_to_date => (found, existing.to_vec()),
            _ => {
                let made = wanted.create()?;
                let pem = made.to_pem().into_bytes();
                (made, pem)
            }
        };
        let after = certificate::diff_side(Some(&text));
        Ok(Outcome::changed_if(!up_to_date)
            .with_all(wanted.facts(&now))
            .with("certificate", content(&text, false))
            .diff(Diff::dicts(before, after)))
    }
}
