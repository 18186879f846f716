//! `openssl_privatekey_info`: the type of a private key, and its public key.
//!
//! **Invariant:** the private numbers of the key are only returned if the task requests them.

use super::crypto::{BACKEND, COLLECTION, info_input};
use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_pki::keyfile;
use quorate_pki::show::{self, FingerprintSet};
use quorate_value::{Value, dict};

/// The `openssl_privatekey_info` module.
pub struct OpensslPrivatekeyInfo;

static SPEC: Spec = Spec::new("openssl_privatekey_info", "Returns the type and parameters of a private key.")
    .collection(COLLECTION)
    .params(&[
        Param::path("path").doc("File with the key."),
        Param::str("content").no_log().doc("The key as text, instead of `path`."),
        Param::str("passphrase").no_log().doc("Passphrase of the key."),
        Param::bool("return_private_key_data")
            .default_bool(false)
            .doc("Returns the secret parameters of the key as `private_data`."),
        Param::bool("check_consistency")
            .default_bool(false)
            .doc("Checks with a test signature that the public and the private key match."),
        BACKEND,
    ])
    .required_one_of(&[&["path", "content"]])
    .mutually_exclusive(&[&["path", "content"]]);

impl Module for OpensslPrivatekeyInfo {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        let state = |load: bool, parse: bool| {
            dict! {"can_load_key" => load, "can_parse_key" => parse, "key_is_consistent" => Value::Null}
        };
        let content =
            info_input(args, "private key").map_err(|failure| failure.with_all(state(false, false)))?;
        let key = keyfile::load(&content, args.nonempty("passphrase"))
            .map_err(|error| Failure::from(error).with_all(state(true, false)))?;
        let mut outcome =
            Outcome::ok().with_all(state(true, true)).with_all(show::private_key(&key, FingerprintSet::All)?);
        if args.bool("check_consistency") {
            let consistent = key.is_consistent();
            if consistent == Some(false) {
                let msg = "Private key is not consistent! (See https://blog.hboeck.de/archives/888-How-I-tricked-Symantec-with-a-Fake-Private-Key.html)";
                return Err(Failure::new(msg).with_all(state(true, true)).with("key_is_consistent", false));
            }
            outcome.set("key_is_consistent", consistent.map_or(Value::Null, Value::Bool));
        }
        if args.bool("return_private_key_data") {
            outcome.set("private_data", show::private_data(&key)?);
        }
        Ok(outcome)
    }
}
