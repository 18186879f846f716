//! `etcd_certificate`: renews a certificate that another tool has issued, such as kubeadm.
//!
//! In: the certificate, and the CA with its key. Out: a certificate that differs only in dates and serial number. It
//! belongs to the same key, so no key leaves its host, and the tool that issued it finds the names that it expects.
//!
//! **Invariant:** only what this CA has signed before is signed again. So a host gets no name that it did not have,
//! except the new address for an old one that it had.

use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_pki::cert::{Certificate, CertificateFields};
use quorate_pki::general::{Encoding, GeneralName};
use quorate_pki::key::Digest;
use quorate_pki::{ext, keyfile, pem, times};

/// The `etcd_certificate` module.
pub struct EtcdCertificate;

static SPEC: Spec =
    Spec::new("etcd_certificate", "Renews a certificate with its key, names and usages, and returns it.")
        .collection("quorate.etcd")
        .params(&[
            Param::str("content").required().doc("The certificate in PEM format. It may have expired."),
            Param::path("ca").required().doc("File with the certificate of the CA that has signed it."),
            Param::path("ca_key").required().doc("File with the CA's key. It is read only for a renewal."),
            Param::new("renew_days", ParamType::Int)
                .default_int(90)
                .doc("Renew only if the certificate has fewer days left."),
            Param::new("days", ParamType::Int)
                .default_int(3650)
                .doc("Days that the new certificate is valid. A renewal never brings the expiry forward."),
            Param::new("back_days", ParamType::Int)
                .default_int(1)
                .doc("The new certificate is valid from this many days ago."),
            Param::new("addresses", ParamType::Dict).doc("Old addresses or host names, each with its new one. If the certificate has an old one, it gets the new one, too."),
        ]);

const DAY: i64 = 86_400;

impl Module for EtcdCertificate {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        let content = args.text("content");
        let old = Certificate::load(content.as_bytes())?;
        let now = times::now();
        let from_now = |name: &str| args.int(name).unwrap_or(0).clamp(0, 36_500) * DAY;
        let extended = with_addresses(&old, args)?;
        if old.not_after > now + from_now("renew_days") && extended.is_none() {
            return Ok(Outcome::ok().with("not_after", times::show(old.not_after)));
        }
        let (ca, ca_key) = (args.text("ca"), args.text("ca_key"));
        let read = |path: &str| {
            std::fs::read(path).map_err(|error| Failure::new(format!("cannot read {path}: {error}")))
        };
        let key = keyfile::load(&zeroize::Zeroizing::new(read(ca_key)?), None)?;
        let public = key.public()?;
        let authorities = pem::parse(&read(ca)?)?;
        let mut authorities = authorities.iter().filter_map(|block| Certificate::read(&block.data).ok());
        if !authorities.any(|authority| authority.public == public) {
            return Err(Failure::new(format!("the key in {ca_key} belongs to no CA in {ca}")));
        }
        if !old.signed.is_signed_by(&public).unwrap_or(false) {
            return Err(Failure::new(format!("the CA with the key in {ca_key} has not signed it")));
        }
        let constraints = ext::find(&old.extensions, ext::BASIC);
        if constraints.is_some_and(|basic| !matches!(ext::read_basic(&basic.value), Ok((false, _)))) {
            return Err(Failure::new("it is the certificate of a CA"));
        }
        let fields = CertificateFields {
            issuer: &old.issuer,
            subject: &old.subject,
            not_before: now - from_now("back_days"),
            not_after: old.not_after.max(now + from_now("days")),
            public: &old.public,
            extensions: extended.as_ref().unwrap_or(&old.extensions),
        };
        let new = Certificate::make(&fields, &key, Digest::Sha256)?;
        // the file may also have a chain or a key
        let (before, after) = around_first_certificate(content)
            .ok_or_else(|| Failure::new("it is not a certificate in PEM format"))?;
        Ok(Outcome::changed_if(true)
            .with("certificate", format!("{before}{}{after}", new.to_pem().trim_end()))
            .with("not_after", times::show(new.not_after)))
    }
}

fn names(certificate: &Certificate) -> Vec<GeneralName> {
    let extension = ext::find(&certificate.extensions, ext::ALT_NAME);
    extension.and_then(|extension| ext::read_alt_names(&extension.value).ok()).unwrap_or_default()
}

/// The addresses and host names in a certificate.
pub(crate) fn hosts(certificate: &Certificate) -> Vec<String> {
    let host = |name: &GeneralName| Some(name.display(Encoding::AsIs).split_once(':')?.1.to_lowercase());
    names(certificate).iter().filter_map(host).collect()
}

/// The extensions with the new `addresses`; `None` if the certificate needs none.
fn with_addresses(certificate: &Certificate, args: &Args) -> Result<Option<Vec<ext::Extension>>, Failure> {
    let (present, mut added) = (hosts(certificate), Vec::new());
    for (old, new) in args.dict("addresses").into_iter().flatten() {
        let new = quorate_value::str_of(new);
        if present.iter().any(|host| old.as_str() == Some(host)) && !present.contains(&new) {
            let kind = if new.parse::<std::net::IpAddr>().is_ok() { "IP" } else { "DNS" };
            added.push(GeneralName::parse(&format!("{kind}:{new}"), "address")?);
        }
    }
    let extend = |extension: &ext::Extension| match extension.oid.as_str() {
        ext::ALT_NAME => ext::alt_names(&[names(certificate), added.clone()].concat(), extension.critical),
        _ => extension.clone(),
    };
    Ok((!added.is_empty()).then(|| certificate.extensions.iter().map(extend).collect()))
}

fn around_first_certificate(text: &str) -> Option<(&str, &str)> {
    let (before, rest) = text.split_once("-----BEGIN CERTIFICATE-----")?;
    Some((before, rest.split_once("-----END CERTIFICATE-----")?.1))
}
