//! `x509_crl`: a certificate revocation list in a file.
//!
//! In: the CA's key and name, times, and the revoked certificates. Out: whether a list was created, and its fields.

use super::crypto::{
    BACKEND, COLLECTION, ManagedFile, content, need_directory, private_key, python_error, read, with_copy,
};
use super::openssl_csr_info::NAME_ENCODING;
use base64::Engine as _;
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamRules, ParamType, RequiredIf, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_pki::cert::Certificate;
use quorate_pki::crl::{Crl, RevokedCertificate};
use quorate_pki::general::{Encoding, GeneralName};
use quorate_pki::key::{Digest, PrivateKey};
use quorate_pki::name::{NameAttribute, X509Name};
use quorate_pki::{PkiError, der, from_colons, times};
use quorate_value::{BigInt, Dict, Value, dict, repr, str_of};

/// The `x509_crl` module.
pub struct X509Crl;

static SPEC: Spec = Spec::new("x509_crl", "Creates a certificate revocation list (CRL) file.")
    .collection(COLLECTION)
    .params(&[
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("Whether the list should exist."),
        Param::str("crl_mode")
            .choices(&["generate", "update"])
            .default_str("generate")
            .doc("`generate` writes only the given entries; `update` also keeps the existing ones."),
        Param::bool("force").default_bool(false).doc("Creates a new list even if the existing one matches."),
        Param::bool("backup").default_bool(false).doc("Keeps a copy of the previous file."),
        Param::path("path").required().doc("File for the list."),
        Param::str("format")
            .choices(&["pem", "der"])
            .default_str("pem")
            .doc("Format of the file. An existing list in the other format is converted."),
        Param::path("privatekey_path").doc("File with the CA's private key."),
        Param::str("privatekey_content")
            .no_log()
            .doc("The CA's private key as text, instead of `privatekey_path`."),
        Param::str("privatekey_passphrase").no_log().doc("Passphrase of the private key."),
        Param::new("issuer", ParamType::Dict)
            .doc("Name of the issuer, such as `CN: My CA`. A list sets the same part several times."),
        Param::list("issuer_ordered", ParamType::Dict)
            .doc("Name of the issuer as a list of parts, such as `CN: My CA`, in this order."),
        Param::str("last_update")
            .default_str("+0s")
            .doc("Start of the validity: relative, such as `+0s`, or `YYYYMMDDHHMMSSZ`."),
        Param::str("next_update")
            .doc("When the next list is due: relative, such as `+7d`, or `YYYYMMDDHHMMSSZ`."),
        Param::str("digest").default_str("sha256").doc("Digest of the signature."),
        Param::bool("ignore_timestamps")
            .default_bool(false)
            .doc("Keeps an existing list that differs only in its times. Relative times differ on each run."),
        Param::bool("return_content")
            .default_bool(false)
            .doc("Returns the list as `crl`. A DER list is in Base64."),
        Param::list("revoked_certificates", ParamType::Dict)
            .options(&[
                Param::path("path").doc("File with the revoked certificate."),
                Param::str("content").doc("The revoked certificate as text."),
                Param::raw("serial_number").doc("Serial number of the revoked certificate."),
                Param::str("revocation_date")
                    .default_str("+0s")
                    .doc("When the certificate was revoked: relative, or `YYYYMMDDHHMMSSZ`."),
                Param::list("issuer", ParamType::Str).doc("Issuer of the revoked certificate."),
                Param::bool("issuer_critical").default_bool(false).doc("Marks the issuer as critical."),
                Param::str("reason")
                    .choices(&[
                        "unspecified",
                        "key_compromise",
                        "ca_compromise",
                        "affiliation_changed",
                        "superseded",
                        "cessation_of_operation",
                        "certificate_hold",
                        "privilege_withdrawn",
                        "aa_compromise",
                        "remove_from_crl",
                    ])
                    .doc("Reason for the revocation."),
                Param::bool("reason_critical").default_bool(false).doc("Marks the reason as critical."),
                Param::str("invalidity_date")
                    .doc("When the key was compromised, or the certificate became invalid."),
                Param::bool("invalidity_date_critical")
                    .default_bool(false)
                    .doc("Marks the invalidity date as critical."),
            ])
            .option_rules(ParamRules {
                required_one_of: &[&["path", "content", "serial_number"]],
                mutually_exclusive: &[&["path", "content", "serial_number"]],
                ..ParamRules::NONE
            })
            .doc("Certificates that are revoked."),
        Param::str("serial_numbers")
            .choices(&["integer", "hex-octets"])
            .default_str("integer")
            .doc("Format of `serial_number`: a number (`integer`), or `01:02:AF` (`hex-octets`)."),
        NAME_ENCODING,
        BACKEND,
    ])
    .required_if(&[
        RequiredIf::str("state", "present", &["privatekey_path", "privatekey_content"]).any(),
        RequiredIf::str("state", "present", &["issuer", "issuer_ordered"]).any(),
        RequiredIf::str("state", "present", &["next_update", "revoked_certificates"]),
    ])
    .mutually_exclusive(&[&["privatekey_path", "privatekey_content"], &["issuer", "issuer_ordered"]])
    .files()
    .diff();

struct Wanted<'a> {
    args: &'a Args,
    key: PrivateKey,
    issuer: Vec<(String, String)>,
    entries: Vec<RevokedCertificate>,
    last_update: i64,
    next_update: i64,
    digest: Digest,
}

fn parts(entries: &Dict) -> Vec<(String, String)> {
    let mut out = Vec::new();
    for (key, value) in entries {
        let key = str_of(&key.to_value());
        match value {
            Value::List(items) => out.extend(items.iter().map(|item| (key.clone(), str_of(item)))),
            value => out.push((key, str_of(value))),
        }
    }
    out
}

fn serial(args: &Args, value: &Value, at: &str) -> Result<Vec<u8>, Failure> {
    if args.text("serial_numbers") == "hex-octets" {
        let text = value.as_str().ok_or_else(|| {
            let kind = value.type_name();
            Failure::new(format!("The value for {at} must be of type string (got <class '{kind}'>)"))
        })?;
        let bytes = from_colons(text).map_err(|trouble| {
            Failure::new(format!("Error while parsing {at} as a hex octet string: {trouble}"))
        })?;
        let encoded = der::unsigned(&bytes);
        return Ok(der::one(&encoded, der::INTEGER).map_err(PkiError::from)?.body.to_vec());
    }
    let number = match value {
        Value::Int(number) => Some(BigInt::from(*number)),
        Value::Big(number) => Some((**number).clone()),
        Value::Str(text) => text.trim().parse().ok(),
        _ => None,
    };
    number.map(|number| number.to_signed_bytes_be()).ok_or_else(|| {
        let shown = repr(value);
        Failure::new(format!(
            "Error while parsing {at} as an integer: \"{shown}\" cannot be converted to an int"
        ))
    })
}

fn entry(args: &Args, given: &Args, number: usize, now: i64) -> Result<RevokedCertificate, Failure> {
    let at = |name: &str| format!("revoked_certificates[{number}].{name}");
    let from_certificate = |content: &[u8]| -> Result<Vec<u8>, Failure> {
        let certificate = Certificate::load(content).map_err(|trouble| {
            Failure::new(format!("Cannot read certificate for {}: {trouble}", at("path")))
        })?;
        Ok(certificate.serial)
    };
    let serial = if let Some(path) = given.str("path") {
        let content = std::fs::read(path).map_err(|error| {
            Failure::new(format!("Cannot read certificate {path}: {}", python_error(path, &error)))
        })?;
        from_certificate(&content)?
    } else if let Some(text) = given.str("content") {
        from_certificate(text.as_bytes())?
    } else {
        serial(args, given.value("serial_number").unwrap_or(&Value::Null), &at("serial_number"))?
    };
    let issuer = if given.has("issuer") {
        let names: Result<Vec<_>, _> =
            given.strings("issuer").iter().map(|name| GeneralName::parse(name, "issuer")).collect();
        Some((names?, given.bool("issuer_critical")))
    } else {
        None
    };
    let reason = given
        .str("reason")
        .and_then(RevokedCertificate::reason)
        .map(|reason| (reason, given.bool("reason_critical")));
    let invalidity = match given.str("invalidity_date") {
        Some(text) => {
            Some((times::parse(text, &at("invalidity_date"), now)?, given.bool("invalidity_date_critical")))
        }
        None => None,
    };
    let date = times::parse(given.text("revocation_date"), &at("revocation_date"), now)?;
    Ok(RevokedCertificate { serial, date, issuer, reason, invalidity })
}

impl<'a> Wanted<'a> {
    fn of(args: &'a Args) -> Result<Self, Failure> {
        let now = times::now();
        let last_update = times::parse(args.text("last_update"), "last_update", now)?;
        let next_update = times::parse(args.text("next_update"), "next_update", now)?;
        let digest = Digest::named(args.text("digest"))
            .map_err(|_| Failure::new(format!("The digest \"{}\" is not supported", args.text("digest"))))?;
        let issuer: Vec<(String, String)> = match args.dict("issuer") {
            Some(entries) => parts(entries),
            None => args.list("issuer_ordered").iter().filter_map(Value::as_dict).flat_map(parts).collect(),
        };
        let issuer: Vec<_> = issuer.into_iter().filter(|(_, value)| !value.is_empty()).collect();
        let mut entries = Vec::new();
        for (index, given) in args.dicts("revoked_certificates").iter().enumerate() {
            entries.push(entry(args, given, index + 1, now)?);
        }
        let names = ["privatekey_path", "privatekey_content", "privatekey_passphrase"];
        let key = private_key(args, names, |_| None)?.ok_or_else(|| {
            Failure::new("a private key is required: set `privatekey_path` or `privatekey_content`")
        })?;
        Ok(Wanted { args, key, issuer, entries, last_update, next_update, digest })
    }

    fn name(&self) -> Result<X509Name, PkiError> {
        let parts: Result<Vec<_>, _> =
            self.issuer.iter().map(|(key, value)| NameAttribute::named(key, value)).collect();
        Ok(X509Name::of(parts?))
    }

    /// An entry in the form for comparisons, which has no date if timestamps are ignored.
    fn compared(&self, entry: &RevokedCertificate) -> RevokedCertificate {
        let date = if self.args.bool("ignore_timestamps") { 0 } else { entry.date };
        RevokedCertificate { date, ..entry.clone() }
    }

    fn has(&self, list: &[RevokedCertificate], entry: &RevokedCertificate) -> bool {
        let entry = self.compared(entry);
        list.iter().any(|other| self.compared(other) == entry)
    }

    fn fits(&self, existing: &Crl) -> Result<bool, PkiError> {
        let times = self.args.bool("ignore_timestamps")
            || (existing.last_update == self.last_update && existing.next_update == Some(self.next_update));
        let (algorithm, _) = self.key.sign(self.digest, &[])?;
        let name = self.name()?;
        let ordered = self.args.has("issuer_ordered");
        let sorted = |name: &X509Name| {
            let mut parts: Vec<_> = name.attributes().map(|a| (a.oid.clone(), a.value.clone())).collect();
            parts.sort();
            parts
        };
        let all = self.entries.iter().all(|entry| self.has(&existing.entries, entry));
        let only = self.args.text("crl_mode") == "update"
            || (existing.entries.len() == self.entries.len()
                && existing.entries.iter().all(|entry| self.has(&self.entries, entry)));
        Ok(times
            && all
            && only
            && existing.signed.algorithm == algorithm
            && (if ordered { name == existing.issuer } else { sorted(&name) == sorted(&existing.issuer) })
            && existing.signed.is_signed_by(&self.key.public()?)?)
    }

    fn make(&self, existing: Option<&Crl>) -> Result<Crl, PkiError> {
        let mut entries = Vec::new();
        if let Some(existing) = existing.filter(|_| self.args.text("crl_mode") == "update") {
            let old = existing.entries.iter().filter(|entry| !self.has(&self.entries, entry));
            entries.extend(old.cloned());
        }
        entries.extend(self.entries.iter().cloned());
        Crl::make(&self.name()?, self.last_update, self.next_update, &entries, &self.key, self.digest)
    }

    /// The fields that a new list would have, without creating it.
    fn planned(&self) -> Dict {
        let pairs: Vec<Value> = self
            .issuer
            .iter()
            .map(|(key, value)| Value::list(vec![Value::from(key.as_str()), Value::from(value.as_str())]))
            .collect();
        let issuer: Dict = self.issuer.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
        let encoding = Encoding::named(self.args.text("name_encoding"));
        let entries: Vec<Value> =
            self.entries.iter().map(|entry| Value::dict(entry.show(encoding))).collect();
        dict! {
            "format" => self.args.text("format"),
            "digest" => self.args.text("digest"),
            "issuer" => issuer,
            "issuer_ordered" => pairs,
            "last_update" => times::show(self.last_update),
            "next_update" => times::show(self.next_update),
            "revoked_certificates" => entries,
        }
    }
}

fn diff_side(content: Option<&[u8]>) -> Dict {
    let Some(content) = content else { return Dict::new() };
    if let Ok(facts) = Crl::load(content).and_then(|list| list.show(Encoding::AsIs, true)) {
        let mut facts_with_state = dict! {"can_parse_crl" => true};
        facts_with_state.extend(facts);
        facts_with_state
    } else {
        dict! {"can_parse_crl" => false}
    }
}

impl Module for X509Crl {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let path = args.text("path");
        need_directory(path)?;
        let target = ManagedFile { path, args, mode: None };
        let facts = dict! {
            "filename" => path,
            "privatekey" => args.value("privatekey_path").cloned().unwrap_or_default(),
        };
        if args.text("state") == "absent" {
            let (changed, copy) = target.remove(ctx)?;
            return Ok(with_copy(Outcome::changed_if(changed).with_all(facts), copy));
        }
        let wanted = Wanted::of(args)?;
        let as_pem = args.text("format") == "pem";
        let existing = read(path)?;
        let found = existing.as_ref().and_then(|content| Crl::load(content).ok());
        let up_to_date = match &found {
            Some(found) if !args.bool("force") => wanted.fits(found)?,
            _ => false,
        };
        let format_matches = found.as_ref().is_some_and(|found| found.is_pem == as_pem);
        let keep = up_to_date && format_matches;
        let before = diff_side(existing.as_deref());
        let (mut after, mut copy, mut now, mut details) = (before.clone(), None, existing, None);
        if keep || !ctx.check {
            let list = match found {
                Some(found) if up_to_date => found,
                found => wanted.make(found.as_ref())?,
            };
            let list = Crl { is_pem: as_pem, ..list };
            if !keep {
                let bytes = if as_pem { list.to_pem().into_bytes() } else { list.signed.der.clone() };
                copy = target.write(&bytes)?;
                after = diff_side(Some(&bytes));
                now = Some(bytes);
            }
            details = Some(list.show(Encoding::named(args.text("name_encoding")), true)?);
        }
        let changed = target.apply_attributes(ctx)? || !keep;
        let mut outcome = Outcome::changed_if(changed)
            .with_all(facts)
            .with_all(details.unwrap_or_else(|| wanted.planned()))
            .diff(Diff::dicts(before, after));
        if args.bool("return_content") {
            let shown = now.map(|now| {
                if as_pem {
                    content(&now, false)
                } else {
                    Value::from(base64::engine::general_purpose::STANDARD.encode(now))
                }
            });
            outcome.set("crl", shown.unwrap_or_default());
        }
        Ok(with_copy(outcome, copy))
    }
}
