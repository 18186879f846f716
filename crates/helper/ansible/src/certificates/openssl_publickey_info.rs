//! `openssl_publickey_info`: the type and the numbers of a public key.

use super::crypto::{BACKEND, COLLECTION, info_input};
use super::openssl_publickey::parse;
use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_pki::show::{self, FingerprintSet};

/// The `openssl_publickey_info` module.
pub struct OpensslPublickeyInfo;

static SPEC: Spec = Spec::new("openssl_publickey_info", "Returns the type and parameters of a public key.")
    .collection(COLLECTION)
    .params(&[
        Param::path("path").doc("File with the key, in PEM."),
        Param::str("content").doc("The key as text, instead of `path`."),
        BACKEND,
    ])
    .required_one_of(&[&["path", "content"]])
    .mutually_exclusive(&[&["path", "content"]]);

impl Module for OpensslPublickeyInfo {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        let key = parse(&info_input(args, "public key")?)
            .map_err(|trouble| Failure::new(format!("Error while deserializing key: {trouble}")))?;
        Ok(Outcome::ok()
            .with("type", key.kind())
            .with("public_data", show::public_data(&key))
            .with("fingerprints", show::fingerprints(&key.der, FingerprintSet::All)))
    }
}
