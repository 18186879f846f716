//! The parameters that modules with HTTP requests share, and the request that they describe.

use quorate_http::{HttpError, HttpRequest, HttpResponse, Redirects, TlsOptions};
use quorate_module::args::Args;
use quorate_module::spec::{ConstValue, Param, ParamType};
use quorate_module::{Ctx, Failure};
use quorate_value::str_of;
use std::collections::HashMap;
use std::time::{Duration, SystemTime};

pub(crate) const URL: Param = Param::str("url").required().doc("URL to request: `http://…` or `https://…`.");
pub(crate) const FORCE: Param =
    Param::bool("force").default_bool(false).doc("Bypasses caches (`Cache-Control: no-cache`).");
pub(crate) const HTTP_AGENT: Param =
    Param::str("http_agent").default_str("ansible-httpget").doc("Value of the `User-Agent` header.");
pub(crate) const USE_PROXY: Param = Param::bool("use_proxy")
    .default_bool(true)
    .doc("Uses the proxies set in environment variables, such as `https_proxy`.");
pub(crate) const VALIDATE_CERTS: Param =
    Param::bool("validate_certs").default_bool(true).doc("Checks the server's certificate.");
pub(crate) const FORCE_BASIC_AUTH: Param = Param::bool("force_basic_auth")
    .default_bool(false)
    .doc("Sends the user name and password with the first request.");
pub(crate) const CLIENT_CERT: Param =
    Param::path("client_cert").doc("Client certificate, in PEM. The file may also contain the key.");
pub(crate) const CLIENT_KEY: Param = Param::path("client_key").doc("Key of the client certificate, in PEM.");
pub(crate) const USE_GSSAPI: Param =
    Param::bool("use_gssapi").default_bool(false).only_in_original(&[]).doc("Needs the original module.");
pub(crate) const CIPHERS: Param =
    Param::list("ciphers", ParamType::Str).only_in_original(&[]).doc("Needs the original module.");
pub(crate) const UNREDIRECTED_HEADERS: Param = Param::list("unredirected_headers", ParamType::Str)
    .default(ConstValue::List(&[]))
    .doc("Headers to leave out after a redirect.");
pub(crate) const DECOMPRESS: Param =
    Param::bool("decompress").default_bool(true).doc("Decompresses responses that are compressed with gzip.");
pub(crate) const USE_NETRC: Param = Param::bool("use_netrc")
    .default_bool(true)
    .doc("Gets the user name and password from `~/.netrc` if the task has none.");
pub(crate) const URL_PASSWORD: Param = Param { no_log: Some(true), ..Param::str("url_password") }
    .aliases(&["password"])
    .doc("Password for the server.");

/// Creates the request from a task's parameters.
pub(crate) fn request(args: &Args, ctx: &Ctx) -> Result<HttpRequest, Failure> {
    if args.bool("use_gssapi") {
        return Err(Failure::new("`use_gssapi` is not supported"));
    }
    if args.has("ciphers") {
        return Err(Failure::new("`ciphers` is not supported: TLS 1.2 and 1.3 always use secure ciphers"));
    }
    let user = args.str("url_username").map(|user| (user.to_owned(), args.text("url_password").to_owned()));
    let mut headers: Vec<(String, String)> = args
        .dict("headers")
        .into_iter()
        .flatten()
        .map(|(key, value)| (key.json_text().into_owned(), str_of(value)))
        .collect();
    if args.bool("force") {
        headers.push(("Cache-Control".into(), "no-cache".into()));
    }
    Ok(HttpRequest {
        headers,
        credentials: user,
        force_basic_auth: args.bool("force_basic_auth"),
        netrc: args.bool("use_netrc").then(|| netrc(ctx)).flatten(),
        unredirected: args.strings("unredirected_headers"),
        timeout: timeout(args),
        tls: TlsOptions {
            insecure: !args.bool("validate_certs"),
            client_cert: args.str("client_cert").map(str::to_owned),
            client_key: args.str("client_key").map(str::to_owned),
            ..TlsOptions::of_environment(|name| ctx.env(name))
        },
        proxy_environment: args.bool("use_proxy").then(|| proxies(ctx)),
        decompress: args.bool("decompress"),
        agent: args.text("http_agent").to_owned(),
        cancel: ctx.cancel.clone(),
        redirects: Redirects::Urllib,
        ..HttpRequest::get(args.text("url"))
    })
}

/// Whether a text has a URL with a login. The user name of SSH URLs, such as `git@`, is no login.
pub(crate) fn has_login(text: &str) -> bool {
    text.match_indices("://").any(|(at, _)| {
        let rest = &text[at + 3..];
        let server = &rest[..rest.find(['/', '?', '#']).unwrap_or(rest.len())];
        let login = server.rsplit_once('@').map(|(login, _)| login);
        login.is_some_and(|login| login.contains(':') || !text[..at].ends_with("ssh"))
    })
}

/// A simple download, for modules that have no parameters for requests.
pub(crate) fn plain_request(ctx: &Ctx, url: &str) -> HttpRequest {
    HttpRequest {
        timeout: Duration::from_secs(30),
        netrc: netrc(ctx),
        tls: TlsOptions::of_environment(|name| ctx.env(name)),
        proxy_environment: Some(proxies(ctx)),
        cancel: ctx.cancel.clone(),
        ..HttpRequest::get(url)
    }
}

fn timeout(args: &Args) -> Duration {
    Duration::from_secs(args.int("timeout").unwrap_or(10).try_into().unwrap_or(10).max(1))
}

fn netrc(ctx: &Ctx) -> Option<String> {
    ctx.env("NETRC").or_else(|| Some(format!("{}/.netrc", ctx.env("HOME")?)))
}

fn proxies(ctx: &Ctx) -> HashMap<String, String> {
    ["http_proxy", "https_proxy", "all_proxy", "no_proxy"]
        .into_iter()
        .flat_map(|name| [name.to_owned(), name.to_uppercase()])
        .filter_map(|name| Some((name.clone(), ctx.env(&name)?)))
        .collect()
}

/// The header `If-Modified-Since`, with the time of a file.
pub(crate) fn modified_header(path: &str) -> Option<(String, String)> {
    let time = std::fs::metadata(path).ok()?.modified().ok()?;
    let since = time.duration_since(SystemTime::UNIX_EPOCH).ok()?;
    let at = jiff::Timestamp::from_second(since.as_secs().try_into().ok()?).ok()?;
    let text =
        at.to_zoned_datetime(jiff::tz::TimeZone::UTC).strftime("%a, %d %b %Y %H:%M:%S GMT").to_string();
    Some(("If-Modified-Since".into(), text))
}

/// The file name that a server suggests.
pub(crate) fn suggested_name(response: &HttpResponse) -> Option<String> {
    let header = response.header("content-disposition")?;
    let name = header.split(';').find_map(|part| {
        let (key, value) = part.split_once('=')?;
        key.trim().eq_ignore_ascii_case("filename").then(|| value.trim().trim_matches('"').to_owned())
    })?;
    // Only the last part is used, so that a server cannot choose a directory.
    name.rsplit('/').next().filter(|name| !name.is_empty() && *name != "..").map(str::to_owned)
}

/// The failure for a request that had no response.
pub(crate) fn failure(error: &HttpError) -> Failure {
    Failure::new(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_http::{ResponseBody, Url};

    #[test]
    fn suggested_names_have_no_directories() {
        for (header, expected) in [
            ("attachment; filename=\"real.txt\"", Some("real.txt")),
            ("attachment; filename=../../etc/passwd", Some("passwd")),
            ("inline", None),
            ("attachment; filename=\"..\"", None),
        ] {
            let response = HttpResponse {
                status: 200,
                reason: String::new(),
                headers: vec![("Content-Disposition".into(), header.into())],
                url: Url::parse("http://h/x").unwrap(),
                endless: false,
                cookies: quorate_http::CookieJar::default(),
                body: ResponseBody::of(std::io::empty()),
            };
            assert_eq!(suggested_name(&response).as_deref(), expected, "{header}");
        }
    }
}
