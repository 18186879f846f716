//! The cookies that servers set during one request and its redirects.
//!
//! **Invariant:** a cookie goes only to the domain and the path that it is for, and with `Secure` only over TLS.
//!
//! Source: RFC 6265.

use super::Url;

/// Cookies, in the order in which they were set.
#[derive(Clone, Default)]
pub struct CookieJar(Vec<Cookie>);

#[derive(Clone)]
struct Cookie {
    name: String,
    value: String,
    domain: String,
    has_subdomains: bool,
    path: String,
    is_secure: bool,
}

impl Cookie {
    fn fits_host(&self, url: &Url) -> bool {
        let host = url.host.to_lowercase();
        let is_name = self.domain.contains('.') && host.parse::<std::net::IpAddr>().is_err();
        host == self.domain
            || (self.has_subdomains && is_name && host.ends_with(&format!(".{}", self.domain)))
    }

    fn fits(&self, url: &Url) -> bool {
        let is_below =
            |rest: &str| rest.is_empty() || rest.starts_with(['/', '?']) || self.path.ends_with('/');
        self.fits_host(url)
            && url.target().strip_prefix(&self.path).is_some_and(is_below)
            && (!self.is_secure || url.scheme == "https")
    }
}

impl CookieJar {
    /// Applies a `Set-Cookie` header of the response from `url`.
    pub(super) fn set(&mut self, header: &str, url: &Url) {
        let (pair, rest) = header.split_once(';').unwrap_or((header, ""));
        let Some((name, value)) = pair.split_once('=') else { return };
        let attribute = |wanted: &str| {
            let mut all = rest.split(';').map(|part| part.split_once('=').unwrap_or((part, "")));
            all.rfind(|(name, _)| name.trim().eq_ignore_ascii_case(wanted)).map(|(_, value)| value.trim())
        };
        let target = url.target();
        let folder =
            target.split('?').next().and_then(|path| path.rsplit_once('/')).map(|(folder, _)| folder);
        let domain = attribute("domain").filter(|domain| !domain.is_empty());
        let cookie = Cookie {
            name: name.trim().to_owned(),
            value: value.trim().to_owned(),
            domain: domain.unwrap_or(&url.host).trim_start_matches('.').to_lowercase(),
            has_subdomains: domain.is_some(),
            path: [attribute("path"), folder]
                .into_iter()
                .flatten()
                .find(|it| it.starts_with('/'))
                .unwrap_or("/")
                .to_owned(),
            is_secure: attribute("secure").is_some(),
        };
        if !cookie.fits_host(url) {
            return;
        }
        self.0.retain(|old| {
            (&old.name, &old.domain, &old.path) != (&cookie.name, &cookie.domain, &cookie.path)
        });
        let is_expired = match attribute("max-age").and_then(|seconds| seconds.parse::<i64>().ok()) {
            Some(seconds) => seconds <= 0,
            None => attribute("expires").is_some_and(is_past),
        };
        self.0.extend((!is_expired).then_some(cookie));
    }

    /// The `Cookie` header of a request to `url`.
    pub(super) fn header(&self, url: &Url) -> Option<String> {
        let mut fitting: Vec<&Cookie> = self.0.iter().filter(|cookie| cookie.fits(url)).collect();
        fitting.sort_by_key(|cookie| std::cmp::Reverse(cookie.path.len()));
        let pairs: Vec<String> = fitting.iter().map(|it| format!("{}={}", it.name, it.value)).collect();
        (!pairs.is_empty()).then(|| pairs.join("; "))
    }

    /// The name and the value of each cookie.
    pub fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|cookie| (cookie.name.as_str(), cookie.value.as_str()))
    }
}

fn is_past(date: &str) -> bool {
    let date = date.rsplit(',').next().unwrap_or(date).trim().replace('-', " ");
    jiff::fmt::rfc2822::DateTimeParser::new()
        .parse_timestamp(date)
        .is_ok_and(|end| end <= jiff::Timestamp::now())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cookies_go_only_where_they_belong() {
        let mut jar = CookieJar::default();
        for header in [
            "own=1",
            "wide=2; Domain=.example.test; Path=/",
            "tls=3; Secure; Path=/",
            "foreign=4; Domain=other.test; Path=/",
            "top=5; Domain=test; Path=/",
            "gone=6",
            "gone=; Expires=Thu, 01-Jan-1970 00:00:01 GMT",
            "never=7; Max-Age=0",
        ] {
            jar.set(header, &Url::parse("https://a.example.test/app/login").unwrap());
        }
        let sent = |url| jar.header(&Url::parse(url).unwrap()).unwrap_or_default();
        assert_eq!(sent("https://a.example.test/app/x"), "own=1; wide=2; tls=3");
        assert_eq!(sent("http://a.example.test/apple"), "wide=2");
        assert_eq!(sent("https://b.example.test/app"), "wide=2");
        assert_eq!(sent("https://other.test/") + &sent("https://badexample.test/"), "");
    }
}
