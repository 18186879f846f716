//! URLs of members: scheme (`http` or `https`), host and port, and nothing else.
//!
//! In: URLs as written in inventories, configuration files and member lists. Out: one normal form, so that two
//! spellings of a URL are equal. IPv6 addresses are stored without brackets and printed with them.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The scheme of a URL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Scheme {
    /// Without TLS.
    Http,
    /// With TLS.
    Https,
}

impl fmt::Display for Scheme {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Http => "http",
            Self::Https => "https",
        })
    }
}

/// A host and a port.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address {
    /// IP address or DNS name, lower case, no brackets.
    pub host: String,
    /// TCP port.
    pub port: u16,
}

impl Address {
    /// Whether it leads to the host that uses it.
    pub fn is_loopback(&self) -> bool {
        self.host == "localhost"
            || self.host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified())
    }
}

/// Whether all these URLs lead to the host that uses them, and there is one. A package starts etcd before it is
/// configured, and the member keeps such a peer URL whatever its settings say later.
pub fn are_loopback(urls: &[String]) -> bool {
    !urls.is_empty()
        && urls.iter().all(|url| url.parse::<Endpoint>().is_ok_and(|url| url.address.is_loopback()))
}

/// Replaces the loopback URLs of an only member with the peer URL of the host that has reported them.
pub fn place(urls: &mut Vec<String>, peer: &Endpoint) {
    let has_port = || urls.iter().any(|url| url.ends_with(&format!(":{}", peer.address.port)));
    if are_loopback(urls) && (!peer.address.is_loopback() || has_port()) {
        *urls = vec![peer.to_string()];
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// A client or peer URL.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Endpoint {
    scheme: Scheme,
    address: Address,
}

/// The text is not a URL that etcd accepts.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid etcd URL `{text}`: {why}")]
pub struct NotAnEndpoint {
    text: String,
    why: &'static str,
}

impl Endpoint {
    /// Creates an endpoint from its parts. The host may be in brackets.
    pub fn new(scheme: Scheme, host: &str, port: u16) -> Self {
        let bare = host.trim_start_matches('[').trim_end_matches(']').to_ascii_lowercase();
        // An IPv6 address has one spelling, however its zeros were written.
        let host = bare.parse::<IpAddr>().map_or(bare, |ip| ip.to_string());
        Self { scheme, address: Address { host, port } }
    }

    /// Reads a URL at which etcd listens. Without a host, that is each address.
    pub fn of_listener(url: &str) -> Option<Self> {
        url.replace("://:", "://0.0.0.0:").parse().ok()
    }

    /// The scheme of the URL.
    pub fn scheme(&self) -> Scheme {
        self.scheme
    }

    /// The host and port to connect to.
    pub fn address(&self) -> &Address {
        &self.address
    }
}

impl FromStr for Endpoint {
    type Err = NotAnEndpoint;

    fn from_str(text: &str) -> Result<Self, NotAnEndpoint> {
        let fail = |why| NotAnEndpoint { text: text.to_owned(), why };
        let (scheme, rest) =
            text.trim().split_once("://").ok_or_else(|| fail("`http://` or `https://` is missing"))?;
        let scheme = match scheme.to_ascii_lowercase().as_str() {
            "http" => Scheme::Http,
            "https" => Scheme::Https,
            _ => return Err(fail("the scheme must be `http` or `https`")),
        };
        let authority = rest.strip_suffix('/').unwrap_or(rest);
        if authority.contains(['/', '?', '#']) {
            return Err(fail("a path is not allowed"));
        }
        if authority.contains('@') {
            return Err(fail("a user name is not allowed"));
        }
        let (host, port) = match authority.strip_prefix('[') {
            Some(v6) => {
                let (host, port) = v6.split_once("]:").ok_or_else(|| fail("a port is required after `]`"))?;
                host.parse::<std::net::Ipv6Addr>()
                    .map_err(|_| fail("the text between the brackets is not an IPv6 address"))?;
                (host, port)
            }
            None => authority.rsplit_once(':').ok_or_else(|| fail("a port is required"))?,
        };
        if host.is_empty() {
            return Err(fail("the host is missing"));
        }
        if !host.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_' | ':')) {
            return Err(fail("the host has an invalid character"));
        }
        if authority.starts_with('[') == host.contains(':') {
            let port = port.parse().map_err(|_| fail("the port must be a number from 1 to 65535"))?;
            if port == 0 {
                return Err(fail("the port must be a number from 1 to 65535"));
            }
            return Ok(Self::new(scheme, host, port));
        }
        Err(fail("an IPv6 address must be in brackets"))
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.scheme, self.address)
    }
}

impl Serialize for Endpoint {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Endpoint {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// Whether a URL has the scheme `https`, even if the rest of it is not valid.
pub fn has_tls(url: &str) -> bool {
    url.get(..6).is_some_and(|scheme| scheme.eq_ignore_ascii_case("https:"))
}

/// Whether two URLs are the same endpoint, possibly in different spellings. A text that is not a URL is equal only to
/// itself.
pub fn same_place(a: &str, b: &str) -> bool {
    match (a.parse::<Endpoint>(), b.parse::<Endpoint>()) {
        (Ok(a), Ok(b)) => a == b,
        _ => a == b,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[rustfmt::skip] // read in columns
    const CASES: &[(&str, Result<&str, &str>)] = &[
        ("http://10.10.10.10:2379",   Ok("http://10.10.10.10:2379")),
        ("HTTPS://Etcd-1.Local:2380/", Ok("https://etcd-1.local:2380")),
        ("https://[2001:DB8:0::1]:2379", Ok("https://[2001:db8::1]:2379")),
        ("10.10.10.10:2379",          Err("is missing")),
        ("http://10.10.10.10",        Err("port is required")),
        ("http://:2379",              Err("host is missing")),
        ("http://2001:db8::1:2379",   Err("in brackets")),
        ("http://[etcd]:2379",        Err("not an IPv6 address")),
        ("http://hos\\:2379",         Err("invalid character")),
        ("http://h:0",                Err("1 to 65535")),
        ("http://h:99999",            Err("1 to 65535")),
        ("http://h:2379/v3",          Err("path")),
        ("http://u:p@h:2379",         Err("user name")),
        ("unix:///run/etcd.sock",     Err("the scheme must be")),
    ];

    #[test]
    fn urls() {
        for (text, expected) in CASES {
            match (text.parse::<Endpoint>(), expected) {
                (Ok(seen), Ok(expected)) => assert_eq!(seen.to_string(), *expected, "{text}"),
                (Err(seen), Err(part)) => assert!(seen.to_string().contains(part), "{text}: {seen}"),
                (seen, _) => panic!("{text}: {seen:?}"),
            }
        }
    }

    #[test]
    fn one_place_two_spellings() {
        assert!(same_place("https://A:2380", "https://a:2380/"));
        assert!(!same_place("https://a:2380", "http://a:2380"));
        assert!(same_place("odd", "odd"));
    }
}
