//! `openssl_csr_pipe`: a certificate signing request that is returned and never written to disk.
//!
//! In: subject, names, key usage, the private key, and optionally an existing request. Out: a request.

use super::crypto::request::{self, WantedRequest, request_params};
use super::crypto::{COLLECTION, content};
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamRules, ParamType, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_pki::cert::SigningRequest;

/// The `openssl_csr_pipe` module.
pub struct OpensslCsrPipe;

static SPEC: Spec =
    Spec::new("openssl_csr_pipe", "Creates a certificate signing request (CSR) and returns it.")
        .collection(COLLECTION)
        .params(request_params![
            Param::str("content")
                .doc("The existing request. It is returned unchanged if it matches the task."),
        ])
        .required_together(&[&["authority_cert_issuer", "authority_cert_serial_number"]])
        .mutually_exclusive(&[&["privatekey_path", "privatekey_content"], &["subject", "subject_ordered"]])
        .required_one_of(&[&["privatekey_path", "privatekey_content"]])
        .diff();

impl Module for OpensslCsrPipe {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        let wanted = WantedRequest::of(args)?;
        let key = wanted.key()?;
        let existing = args.str("content").map(str::as_bytes);
        let up_to_date = match existing.and_then(|content| SigningRequest::load(content).ok()) {
            Some(request) => wanted.matches(&request, &key)?,
            None => false,
        };
        let before = request::diff_side(existing);
        let now = match existing {
            Some(existing) if up_to_date => existing.to_vec(),
            _ => wanted.create(&key)?.to_pem().into_bytes(),
        };
        let after = request::diff_side(Some(&now));
        Ok(Outcome::changed_if(!up_to_date)
            .with_all(wanted.facts())
            .with("csr", content(&now, false))
            .diff(Diff::dicts(before, after)))
    }
}
