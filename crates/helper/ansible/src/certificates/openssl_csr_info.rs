//! `openssl_csr_info`: the fields of a certificate signing request.

use super::crypto::{BACKEND, COLLECTION, info_input};
use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_pki::cert::SigningRequest;
use quorate_pki::general::Encoding;
use quorate_pki::show::{self, FingerprintSet};

/// The `openssl_csr_info` module.
pub struct OpensslCsrInfo;

/// Parameter for the form of domain names in results.
pub const NAME_ENCODING: Param = Param::str("name_encoding")
    .choices(&["ignore", "idna", "unicode"])
    .default_str("ignore")
    .doc("Converts domain names in the result: `idna` to ASCII, `unicode` to Unicode, `ignore` not at all.");

static SPEC: Spec =
    Spec::new("openssl_csr_info", "Returns the content of a certificate signing request (CSR).")
        .collection(COLLECTION)
        .params(&[
            Param::path("path").doc("File with the request, in PEM or DER."),
            Param::str("content").doc("The request as text, instead of `path`."),
            NAME_ENCODING,
            BACKEND,
        ])
        .required_one_of(&[&["path", "content"]])
        .mutually_exclusive(&[&["path", "content"]]);

impl Module for OpensslCsrInfo {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        let request = SigningRequest::load(&info_input(args, "CSR")?)?;
        let facts =
            show::request(&request, Encoding::named(args.text("name_encoding")), FingerprintSet::All)?;
        if !request.is_valid() {
            return Err(Failure::new("CSR signature is invalid!").with_all(facts));
        }
        Ok(Outcome::ok().with_all(facts))
    }
}
