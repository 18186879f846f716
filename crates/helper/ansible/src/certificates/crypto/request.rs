//! Creates and checks certificate signing requests by the arguments of a task.

use quorate_module::Failure;
use quorate_module::args::Args;
use quorate_pki::cert::SigningRequest;
use quorate_pki::ext::{self, Authority, CrlPoint, Extension};
use quorate_pki::general::{Encoding, GeneralName};
use quorate_pki::key::{Digest, PrivateKey};
use quorate_pki::name::{NameAttribute, X509Name, parse_attribute};
use quorate_pki::show::{self, FingerprintSet};
use quorate_pki::{PkiError, from_colons, oid};
use quorate_value::{BigInt, Dict, Value, dict, str_of};

/// The parameters of all modules that create requests, followed by those of one module.
macro_rules! request_params {
    ($($own:expr),* $(,)?) => {
        &[
            Param::str("digest").default_str("sha256").doc("Digest algorithm of the signature: sha1, sha256, sha384 or sha512. Not used with Ed25519 keys."),
            Param::path("privatekey_path").doc("Path of the private key that signs the request."),
            Param::str("privatekey_content").no_log().doc("The private key itself, instead of `privatekey_path`."),
            Param::str("privatekey_passphrase").no_log().doc("Passphrase of the private key."),
            Param::int("version").choices(&["1"]).default_int(1).doc("Version of the request; must be 1."),
            Param::new("subject", ParamType::Dict).doc("Fields of the subject by name. A list adds the field several times."),
            Param::list("subject_ordered", ParamType::Dict).doc("Fields of the subject in order, each as a mapping with one entry."),
            Param::str("country_name").aliases(&["C", "countryName"]).doc("Country in the subject, as a two-letter code."),
            Param::str("state_or_province_name").aliases(&["ST", "stateOrProvinceName"]).doc("State or province in the subject."),
            Param::str("locality_name").aliases(&["L", "localityName"]).doc("City in the subject."),
            Param::str("organization_name").aliases(&["O", "organizationName"]).doc("Organization in the subject."),
            Param::str("organizational_unit_name").aliases(&["OU", "organizationalUnitName"]).doc("Organizational unit in the subject."),
            Param::str("common_name").aliases(&["CN", "commonName"]).doc("Common name in the subject."),
            Param::str("email_address").aliases(&["E", "emailAddress"]).doc("Email address in the subject."),
            Param::list("subject_alt_name", ParamType::Str).aliases(&["subjectAltName"]).doc("Names for which the certificate is valid, each with its type in front: `DNS:`, `IP:`, `email:`, `URI:`, `RID:`, `dirName:` or `otherName:`."),
            Param::bool("subject_alt_name_critical").aliases(&["subjectAltName_critical"]).default_bool(false).doc("Marks the alternative names as critical."),
            Param::bool("use_common_name_for_san").aliases(&["useCommonNameForSAN"]).default_bool(true).doc("Uses the common name as `DNS:` name if `subject_alt_name` is not set."),
            Param::list("key_usage", ParamType::Str).aliases(&["keyUsage"]).doc("Allowed uses of the key, such as `digitalSignature`."),
            Param::bool("key_usage_critical").aliases(&["keyUsage_critical"]).default_bool(false).doc("Marks the key usage as critical."),
            Param::list("extended_key_usage", ParamType::Str).aliases(&["extKeyUsage", "extendedKeyUsage"]).doc("Allowed purposes of the certificate, by name, such as `serverAuth`, or by OID."),
            Param::bool("extended_key_usage_critical").aliases(&["extKeyUsage_critical", "extendedKeyUsage_critical"]).default_bool(false).doc("Marks the extended key usage as critical."),
            Param::list("basic_constraints", ParamType::Str).aliases(&["basicConstraints"]).doc("`CA:TRUE` or `CA:FALSE`, and optionally `pathlen:` with a number."),
            Param::bool("basic_constraints_critical").aliases(&["basicConstraints_critical"]).default_bool(false).doc("Marks the basic constraints as critical."),
            Param::bool("ocsp_must_staple").aliases(&["ocspMustStaple"]).default_bool(false).doc("Requires servers to staple an OCSP response (OCSP Must Staple)."),
            Param::bool("ocsp_must_staple_critical").aliases(&["ocspMustStaple_critical"]).default_bool(false).doc("Marks OCSP Must Staple as critical."),
            Param::list("name_constraints_permitted", ParamType::Str).doc("For a CA: names for which it may sign certificates."),
            Param::list("name_constraints_excluded", ParamType::Str).doc("For a CA: names for which it may not sign certificates."),
            Param::bool("name_constraints_critical").default_bool(false).doc("Marks the name constraints as critical."),
            Param::bool("create_subject_key_identifier").default_bool(false).doc("Computes the subject key identifier from the key."),
            Param::str("subject_key_identifier").doc("Subject key identifier, in the format `00:11:22`."),
            Param::str("authority_key_identifier").doc("Identifier of the CA's key, in the format `00:11:22`."),
            Param::list("authority_cert_issuer", ParamType::Str).doc("Issuer of the CA certificate."),
            Param::int("authority_cert_serial_number").doc("Serial number of the CA certificate."),
            Param::list("crl_distribution_points", ParamType::Dict)
                .options(&[
                    Param::list("full_name", ParamType::Str).doc("Location of the CRL, such as `URI:https://...`."),
                    Param::list("relative_name", ParamType::Str).doc("Location of the CRL, relative to its issuer, such as `CN=example`."),
                    Param::list("crl_issuer", ParamType::Str).doc("Issuer of the CRL."),
                    Param::list("reasons", ParamType::Str)
                        .choices(&["key_compromise", "ca_compromise", "affiliation_changed", "superseded", "cessation_of_operation", "certificate_hold", "privilege_withdrawn", "aa_compromise"])
                        .doc("Revocation reasons that the CRL covers."),
                ])
                .option_rules(ParamRules { mutually_exclusive: &[&["full_name", "relative_name"]], required_one_of: &[&["full_name", "relative_name", "crl_issuer"]], ..ParamRules::NONE })
                .doc("Locations of certificate revocation lists (CRLs)."),
            crate::certificates::crypto::BACKEND,
            $($own),*
        ]
    };
}
pub(crate) use request_params;

/// Fields of the subject that have a separate parameter, in the order of the subject.
const PARTS: [(&str, &str); 7] = [
    ("C", "country_name"),
    ("ST", "state_or_province_name"),
    ("L", "locality_name"),
    ("O", "organization_name"),
    ("OU", "organizational_unit_name"),
    ("CN", "common_name"),
    ("emailAddress", "email_address"),
];

/// The request that a task describes.
pub(crate) struct WantedRequest<'a> {
    args: &'a Args,
    subject: Vec<(String, String)>,
    alternative: Option<Vec<String>>,
}

fn values(key: &str, value: &Value) -> Vec<(String, String)> {
    let one = |value: &Value| (key.to_owned(), str_of(value));
    match value {
        Value::List(items) => items.iter().map(one).collect(),
        value => vec![one(value)],
    }
}

impl<'a> WantedRequest<'a> {
    /// Reads the task's arguments.
    pub(crate) fn of(args: &'a Args) -> Result<Self, Failure> {
        let mut subject: Vec<(String, String)> = PARTS
            .iter()
            .filter_map(|(name, param)| {
                args.nonempty(param).map(|value| ((*name).to_owned(), value.to_owned()))
            })
            .collect();
        if args.has("subject_ordered") {
            if !subject.is_empty() {
                return Err(Failure::new("subject_ordered cannot be combined with any other subject field"));
            }
            for (index, entry) in args.list("subject_ordered").iter().filter_map(Value::as_dict).enumerate() {
                if entry.len() != 1 {
                    return Err(Failure::new(format!(
                        "Entry #{} in subject_ordered must be a dictionary with exactly one key-value pair",
                        index + 1
                    )));
                }
                subject.extend(entry.iter().flat_map(|(key, value)| values(&str_of(&key.to_value()), value)));
            }
        }
        if let Some(more) = args.dict("subject") {
            subject.extend(more.iter().flat_map(|(key, value)| values(&str_of(&key.to_value()), value)));
        }
        subject.retain(|(_, value)| !value.is_empty());
        let mut alternative = Some(args.strings("subject_alt_name")).filter(|names| !names.is_empty());
        if alternative.is_none() && args.bool("use_common_name_for_san") {
            let common = subject.iter().find(|(key, _)| matches!(key.as_str(), "CN" | "commonName"));
            alternative = common.map(|(_, value)| vec![format!("DNS:{value}")]);
        }
        Ok(WantedRequest { args, subject, alternative })
    }

    /// Loads the private key of the request.
    pub(crate) fn key(&self) -> Result<PrivateKey, Failure> {
        let names = ["privatekey_path", "privatekey_content", "privatekey_passphrase"];
        let key = super::private_key(self.args, names, |_| None)?;
        key.ok_or_else(|| Failure::new("one of privatekey_path and privatekey_content is required"))
    }

    fn subject(&self) -> Result<X509Name, PkiError> {
        let parts: Result<Vec<_>, _> =
            self.subject.iter().map(|(key, value)| NameAttribute::named(key, value)).collect();
        Ok(X509Name::of(parts?))
    }

    fn nonempty_list(&self, name: &str) -> Option<Vec<String>> {
        Some(self.args.strings(name)).filter(|list| !list.is_empty())
    }

    /// The extensions of the new request.
    fn extensions(&self, key: &PrivateKey) -> Result<Vec<Extension>, PkiError> {
        let args = self.args;
        let mut all = Vec::new();
        if let Some(alternative) = &self.alternative {
            let names = parse_names(alternative, "Subject Alternative Name")?;
            all.push(ext::alt_names(&names, args.bool("subject_alt_name_critical")));
        }
        if let Some(usage) = self.nonempty_list("key_usage") {
            all.push(ext::key_usage(&usage, args.bool("key_usage_critical"))?);
        }
        if let Some(purposes) = self.nonempty_list("extended_key_usage") {
            let oids: Result<Vec<String>, PkiError> = purposes
                .iter()
                .map(|name| {
                    oid::named(name).ok_or_else(|| PkiError(format!("Cannot find OID for \"{name}\"")))
                })
                .collect();
            all.push(ext::extended(&oids?, args.bool("extended_key_usage_critical")));
        }
        if let Some(constraints) = self.nonempty_list("basic_constraints") {
            all.push(ext::basic(&constraints, args.bool("basic_constraints_critical"))?);
        }
        if args.bool("ocsp_must_staple") {
            all.push(ext::must_staple(args.bool("ocsp_must_staple_critical")));
        }
        let permitted =
            parse_names(&args.strings("name_constraints_permitted"), "Name Constraints permitted")?;
        let excluded = parse_names(&args.strings("name_constraints_excluded"), "Name Constraints excluded")?;
        if !permitted.is_empty() || !excluded.is_empty() {
            all.push(ext::names(&permitted, &excluded, args.bool("name_constraints_critical")));
        }
        if args.bool("create_subject_key_identifier") {
            all.push(ext::subject_key(&key.public()?.identifier()?));
        } else if let Some(text) = args.nonempty("subject_key_identifier") {
            all.push(ext::subject_key(&parse_identifier(text, "subject_key_identifier")?));
        }
        all.extend(self.authority()?.map(|authority| ext::authority_key(&authority)));
        let points = crl_points(args)?;
        if !points.is_empty() {
            all.push(ext::crl_points(&points));
        }
        Ok(all)
    }

    fn authority(&self) -> Result<Option<Authority>, PkiError> {
        let args = self.args;
        let key = match args.nonempty("authority_key_identifier") {
            Some(text) => Some(parse_identifier(text, "authority_key_identifier")?),
            None => None,
        };
        let issuer = match self.nonempty_list("authority_cert_issuer") {
            Some(names) => Some(parse_names(&names, "Authority Cert Issuer")?),
            None => None,
        };
        let serial = match args.value("authority_cert_serial_number") {
            Some(number) => Some(to_bytes(number)?),
            None => None,
        };
        let authority = Authority { key, issuer, serial };
        Ok(Some(authority).filter(|authority| *authority != Authority::default()))
    }

    /// Whether an existing request matches the task. Extensions that no parameter can set do not matter.
    pub(crate) fn matches(&self, existing: &SigningRequest, key: &PrivateKey) -> Result<bool, Failure> {
        const MANAGED: [&str; 9] = [
            ext::ALT_NAME,
            ext::KEY_USAGE,
            ext::EXTENDED,
            ext::BASIC,
            ext::TLS_FEATURE,
            ext::NAMES,
            ext::SUBJECT_KEY,
            ext::AUTHORITY_KEY,
            ext::CRL_POINTS,
        ];
        let subject = self.subject()?;
        let extensions = self.extensions(key)?;
        let same_subject = if self.args.has("subject_ordered") {
            subject == existing.subject
        } else {
            let all = |name: &X509Name| {
                let mut parts: Vec<_> = name.attributes().map(|a| (a.oid.clone(), a.value.clone())).collect();
                parts.sort();
                parts
            };
            all(&subject) == all(&existing.subject)
        };
        let same_extension =
            |oid: &&str| match (ext::find(&extensions, oid), ext::find(&existing.extensions, oid)) {
                (Some(wanted), Some(found)) => ext::same(wanted, found),
                (wanted, found) => wanted.is_none() && found.is_none(),
            };
        Ok(same_subject
            && MANAGED.iter().all(same_extension)
            && existing.public == key.public()?
            && existing.is_valid())
    }

    /// Creates the request.
    pub(crate) fn create(&self, key: &PrivateKey) -> Result<SigningRequest, Failure> {
        let digest = Digest::named(self.args.text("digest"))?;
        Ok(SigningRequest::make(&self.subject()?, &self.extensions(key)?, key, digest)?)
    }

    /// The entries for the results of all modules that create requests.
    pub(crate) fn facts(&self) -> Dict {
        let list = |name: &str| match self.args.value(name) {
            Some(Value::List(items)) if !items.is_empty() => Value::List(items.clone()),
            _ => Value::Null,
        };
        let strings =
            |name: &str| -> Value { self.args.strings(name).into_iter().map(Value::from).collect() };
        let subject: Vec<Value> = self
            .subject
            .iter()
            .map(|(key, value)| Value::list(vec![Value::from(key.as_str()), Value::from(value.as_str())]))
            .collect();
        let alternative = self
            .alternative
            .as_ref()
            .map_or(Value::Null, |names| names.iter().map(|name| Value::from(name.as_str())).collect());
        dict! {
            "privatekey" => self.args.value("privatekey_path").cloned().unwrap_or_default(),
            "subject" => subject,
            "subjectAltName" => alternative,
            "keyUsage" => list("key_usage"),
            "extendedKeyUsage" => list("extended_key_usage"),
            "basicConstraints" => list("basic_constraints"),
            "ocspMustStaple" => self.args.bool("ocsp_must_staple"),
            "name_constraints_permitted" => strings("name_constraints_permitted"),
            "name_constraints_excluded" => strings("name_constraints_excluded"),
        }
    }
}

/// The description of a request for a difference; empty if there is none.
pub(crate) fn diff_side(content: Option<&[u8]>) -> Dict {
    let Some(content) = content else { return Dict::new() };
    let shown = SigningRequest::load(content)
        .and_then(|request| show::request(&request, Encoding::AsIs, FingerprintSet::One));
    if let Ok(facts) = shown {
        let mut side = dict! {"can_parse_csr" => true};
        side.extend(facts);
        side
    } else {
        dict! {"can_parse_csr" => false}
    }
}

fn parse_names(names: &[String], what: &str) -> Result<Vec<GeneralName>, PkiError> {
    names.iter().map(|name| GeneralName::parse(name, what)).collect()
}

fn parse_identifier(text: &str, what: &str) -> Result<Vec<u8>, PkiError> {
    from_colons(text).map_err(|trouble| PkiError(format!("Cannot parse {what}: {trouble}")))
}

/// Converts a number of any size to big-endian bytes.
fn to_bytes(number: &Value) -> Result<Vec<u8>, PkiError> {
    match number {
        Value::Int(number) if *number >= 0 => Ok(number.to_be_bytes().to_vec()),
        Value::Big(number) if **number > BigInt::from(0) => Ok(number.to_signed_bytes_be()),
        _ => Err(PkiError::new("authority_cert_serial_number must not be negative")),
    }
}

fn crl_points(args: &Args) -> Result<Vec<CrlPoint>, PkiError> {
    let mut points = Vec::new();
    for (index, entry) in args.dicts("crl_distribution_points").iter().enumerate() {
        let point = || -> Result<CrlPoint, PkiError> {
            let names = |name: &str, what: &str| -> Result<Option<Vec<GeneralName>>, PkiError> {
                if entry.has(name) { parse_names(&entry.strings(name), what).map(Some) } else { Ok(None) }
            };
            let relative = if entry.has("relative_name") {
                let parts: Result<Vec<_>, _> = entry
                    .strings("relative_name")
                    .iter()
                    .map(|part| {
                        parse_attribute(part, part).map_err(|trouble| {
                            PkiError(format!(
                                "Error while parsing relative distinguished name '{part}': {trouble}"
                            ))
                        })
                    })
                    .collect();
                Some(parts?)
            } else {
                None
            };
            let bit = |name: &String| ext::REASONS.iter().position(|reason| reason == name);
            Ok(CrlPoint {
                full: names("full_name", "CRL distribution point's full name")?,
                relative,
                issuer: names("crl_issuer", "CRL issuer")?,
                reasons: entry
                    .has("reasons")
                    .then(|| entry.strings("reasons").iter().filter_map(bit).collect()),
            })
        };
        let failed =
            |trouble| PkiError(format!("Error while parsing CRL distribution point #{index}: {trouble}"));
        points.push(point().map_err(failed)?);
    }
    Ok(points)
}
