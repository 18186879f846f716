//! `openssl_csr`: a certificate signing request in a file.
//!
//! In: subject, names, key usage and the private key. Out: whether a request was created, and its fields.
//!
//! **Invariant:** an existing request with the task's fields and the same key is replaced only if `force` is set.

use super::crypto::request::{self, WantedRequest, request_params};
use super::crypto::{COLLECTION, ManagedFile, content, need_directory, read, with_copy};
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamRules, ParamType, RequiredIf, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_pki::cert::SigningRequest;
use quorate_value::Dict;

/// The `openssl_csr` module.
pub struct OpensslCsr;

static SPEC: Spec = Spec::new("openssl_csr", "Creates a certificate signing request (CSR) file.")
    .collection(COLLECTION)
    .params(request_params![
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("Whether the request should exist."),
        Param::bool("force")
            .default_bool(false)
            .doc("Creates a new request even if the existing one matches."),
        Param::path("path").required().doc("File for the request."),
        Param::bool("backup").default_bool(false).doc("Keeps a copy of the previous file."),
        Param::bool("return_content").default_bool(false).doc("Returns the request as `csr`."),
    ])
    .required_together(&[&["authority_cert_issuer", "authority_cert_serial_number"]])
    .mutually_exclusive(&[&["privatekey_path", "privatekey_content"], &["subject", "subject_ordered"]])
    .required_if(&[RequiredIf::str("state", "present", &["privatekey_path", "privatekey_content"]).any()])
    .files()
    .diff();

impl Module for OpensslCsr {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let path = args.text("path");
        need_directory(path)?;
        let target = ManagedFile { path, args, mode: None };
        let wanted = WantedRequest::of(args)?;
        if args.text("state") == "absent" {
            let (changed, copy) = target.remove(ctx)?;
            let outcome = Outcome::changed_if(changed)
                .with_all(wanted.facts())
                .with("filename", path)
                .diff(Diff::dicts(Dict::new(), Dict::new()));
            return Ok(with_copy(outcome, copy));
        }
        let key = wanted.key()?;
        let existing = read(path)?;
        let up_to_date = match existing.as_ref().and_then(|content| SigningRequest::load(content).ok()) {
            Some(request) => wanted.matches(&request, &key)?,
            None => false,
        };
        // In check mode, the request is also created, so that invalid parameters are an error there, too.
        let made = if up_to_date && !args.bool("force") { None } else { Some(wanted.create(&key)?.to_pem()) };
        let before = request::diff_side(existing.as_deref());
        let (mut after, mut copy, mut now) = (before.clone(), None, existing);
        if let (Some(made), false) = (&made, ctx.check) {
            copy = target.write(made.as_bytes())?;
            after = request::diff_side(Some(made.as_bytes()));
            now = Some(made.clone().into_bytes());
        }
        let changed = target.apply_attributes(ctx)? || made.is_some();
        let mut outcome = Outcome::changed_if(changed)
            .with_all(wanted.facts())
            .with("filename", path)
            .diff(Diff::dicts(before, after));
        if args.bool("return_content") {
            outcome.set("csr", now.map_or_else(Default::default, |now| content(&now, false)));
        }
        Ok(with_copy(outcome, copy))
    }
}
