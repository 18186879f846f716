//! `x509_certificate_info`: the fields of a certificate, and whether it is valid at given times.

use super::crypto::{BACKEND, COLLECTION, info_input};
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_pki::cert::Certificate;
use quorate_pki::general::Encoding;
use quorate_pki::show::{self, FingerprintSet};
use quorate_pki::times;
use quorate_value::{Dict, str_of};

/// The `x509_certificate_info` module.
pub struct X509CertificateInfo;

/// Parameter for the form of domain names in results.
const NAME_ENCODING: Param = Param::str("name_encoding")
    .choices(&["ignore", "idna", "unicode"])
    .default_str("ignore")
    .doc("Converts domain names in the result: `idna` to ASCII, `unicode` to Unicode, `ignore` not at all.");

static SPEC: Spec = Spec::new("x509_certificate_info", "Returns the content of a certificate.")
    .collection(COLLECTION)
    .params(&[
        Param::path("path").doc("File with the certificate, in PEM or DER."),
        Param::str("content").doc("The certificate as text, instead of `path`."),
        Param::new("valid_at", ParamType::Dict).doc(
            "Times to check, by name: relative, such as `+90d`, or `YYYYMMDDHHMMSSZ`. For each \
             name, the result `valid_at` shows whether the certificate is valid at that time.",
        ),
        NAME_ENCODING,
        BACKEND,
    ])
    .required_one_of(&[&["path", "content"]])
    .mutually_exclusive(&[&["path", "content"]]);

impl Module for X509CertificateInfo {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        let content = info_input(args, "certificate")?;
        let mut requested = Vec::new();
        for (name, at) in args.dict("valid_at").into_iter().flat_map(Dict::iter) {
            let label = format!("valid_at.{}", str_of(&name.to_value()));
            let Some(text) = at.as_str() else {
                let kind = at.type_name();
                return Err(Failure::new(format!(
                    "The value for {label} must be of type string (got <class '{kind}'>)"
                )));
            };
            requested.push((name.clone(), times::parse(text, &label, times::now())?));
        }
        let certificate = Certificate::load(&content)?;
        let encoding = Encoding::named(args.text("name_encoding"));
        let valid: Dict =
            requested.into_iter().map(|(name, at)| (name, certificate.is_valid_at(at))).collect();
        Ok(Outcome::ok()
            .with_all(show::certificate(&certificate, encoding, FingerprintSet::All)?)
            .with("valid_at", valid))
    }
}
