//! `x509_crl_info`: the fields of a certificate revocation list.

use super::crypto::{COLLECTION, info_input};
use super::openssl_csr_info::NAME_ENCODING;
use base64::Engine as _;
use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_pki::crl::Crl;
use quorate_pki::general::Encoding;

/// The `x509_crl_info` module.
pub struct X509CrlInfo;

static SPEC: Spec = Spec::new("x509_crl_info", "Returns the content of a certificate revocation list (CRL).")
    .collection(COLLECTION)
    .params(&[
        Param::path("path").doc("File with the list, in PEM or DER."),
        Param::str("content").doc("The list as text, in PEM or Base64, instead of `path`."),
        Param::bool("list_revoked_certificates")
            .default_bool(true)
            .doc("Also returns the revoked certificates."),
        NAME_ENCODING,
    ])
    .required_one_of(&[&["path", "content"]])
    .mutually_exclusive(&[&["path", "content"]]);

impl Module for X509CrlInfo {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        let content = match args.str("content").filter(|text| !text.contains("-----BEGIN ")) {
            Some(text) => base64::engine::general_purpose::STANDARD
                .decode(text.split_whitespace().collect::<String>())
                .map_err(|error| Failure::new(format!("Error while Base64 decoding content: {error}")))?,
            None => info_input(args, "CRL")?,
        };
        let list = Crl::load(&content)
            .map_err(|trouble| Failure::new(format!("Error while decoding CRL: {trouble}")))?;
        let encoding = Encoding::named(args.text("name_encoding"));
        Ok(Outcome::ok().with_all(list.show(encoding, args.bool("list_revoked_certificates"))?))
    }
}
