//! `uri`: sends a request to a web service.
//!
//! **Invariant:** writes only `dest`, and replaces it in one step.
//!
//! Not here: the client (`system::http`), and downloads that are compared and verified (`get_url`).

mod form;

use super::web;
use quorate_http::{self as http, HttpError, HttpRequest, HttpResponse, Redirects};
use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, ConstValue, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome, files};
use quorate_protocol::hash_from_hex;
use quorate_system::glob;
use quorate_value::encoding::Codec;
use quorate_value::{Dict, Value, from_json_str, to_json};
use std::io::Read as _;
use std::path::Path;
use std::time::Instant;

/// The `uri` module.
pub struct Uri;

static SPEC: Spec = Spec::new("uri", "Sends an HTTP request and returns the response.")
    .check(CheckSupport::None)
    .files()
    .params(&[
        web::URL,
        Param::path("dest").doc("File or directory to save the response body to."),
        Param::str("url_username").aliases(&["user"]).doc("User name for the server."),
        web::URL_PASSWORD,
        Param::raw("body").doc("Body of the request. Lists and mappings are encoded in `body_format`."),
        Param::str("body_format")
            .choices(&["form-urlencoded", "json", "raw", "form-multipart"])
            .default_str("raw")
            .doc("Format of `body`. It also sets the `Content-Type` header."),
        Param::path("src")
            .doc("File to send as the body, on the controller or, with `remote_src`, on the host."),
        Param::str("_content").hidden().doc("Names `src`'s content; set by the controller."),
        Param::str("method").default_str("GET").doc("HTTP method: `GET`, `POST`, `PUT`, …"),
        Param::bool("return_content")
            .default_bool(false)
            .doc("Returns the body of the response as `content`."),
        Param::str("follow_redirects")
            .choices(&["all", "no", "none", "safe", "urllib2", "yes"])
            .default_str("safe")
            .doc("Which redirects to follow; `safe` follows those of GET and HEAD requests only."),
        Param::path("creates").doc("Path or pattern. If it exists, no request is sent."),
        Param::path("removes").doc("Path or pattern. If it does not exist, no request is sent."),
        Param::list("status_code", ParamType::Int)
            .default(ConstValue::List(&["200"]))
            .doc("Status codes that count as success."),
        Param::int("timeout").default_int(30).doc("Seconds without any data after which the request fails."),
        Param::new("headers", ParamType::Dict).default(ConstValue::EmptyDict).doc("More request headers."),
        Param::path("unix_socket").doc("Unix socket to connect to instead of the URL's host."),
        Param::bool("remote_src").default_bool(false).doc("Whether `src` is on the host."),
        Param::path("ca_path").doc("File with the CA certificates to trust instead of the system's."),
        web::FORCE,
        web::HTTP_AGENT,
        web::USE_PROXY,
        web::VALIDATE_CERTS,
        web::FORCE_BASIC_AUTH,
        web::CLIENT_CERT,
        web::CLIENT_KEY,
        web::USE_GSSAPI,
        web::CIPHERS,
        web::UNREDIRECTED_HEADERS,
        web::DECOMPRESS,
        web::USE_NETRC,
    ])
    .mutually_exclusive(&[&["body", "src"]]);

impl Module for Uri {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        if let Some(path) = args.nonempty("creates").filter(|path| glob::matches_any(path, None)) {
            return Ok(Outcome::ok().with("stdout", format!("skipped, since '{path}' exists")));
        }
        if let Some(path) = args.nonempty("removes").filter(|path| !glob::matches_any(path, None)) {
            return Ok(Outcome::ok().with("stdout", format!("skipped, since '{path}' does not exist")));
        }
        let request = prepare(args, ctx)?;
        let start = Instant::now();
        let result = http::fetch(&request);
        let elapsed = start.elapsed().as_secs() as i64;
        match result {
            Ok(response) => conclude(args, ctx, &request, response, elapsed),
            Err(HttpError::Cancelled) => Err(Failure::new("cancelled")),
            Err(error @ HttpError::Url(_)) => {
                Err(web::failure(&error).with("status", -1i64).with("url", args.text("url")))
            }
            Err(error) => Err(Failure::new(format!(
                "Status code was -1 and not {}: {error}",
                listed(&args.strings("status_code"))
            ))
            .with("status", -1i64)
            .with("url", args.text("url"))
            .with("redirected", false)
            .with("elapsed", elapsed)),
        }
    }
}

fn listed(codes: &[String]) -> String {
    format!("[{}]", codes.join(", "))
}

fn prepare(args: &Args, ctx: &Ctx) -> Result<HttpRequest, Failure> {
    let mut request = web::request(args, ctx)?;
    request.method = args.text("method").to_uppercase();
    request.tls.ca_path = args.str("ca_path").map(str::to_owned);
    request.unix_socket = args.str("unix_socket").map(str::to_owned);
    request.redirects = match args.text("follow_redirects") {
        "all" | "yes" => Redirects::All,
        "none" | "no" => Redirects::None,
        "safe" => Redirects::Safe,
        _ => Redirects::Urllib,
    };
    let (body, content_type) =
        form::encode(args.text("body_format"), args.value("body").unwrap_or(&Value::Null))?;
    if let Some(hash) = args.str("_content").and_then(hash_from_hex) {
        let read = |error: std::io::Error| Failure::new(format!("could not read the request body: {error}"));
        request.body = Some(ctx.content(&hash)?.bytes().map_err(read)?);
    } else if let Some(src) = args.str("src") {
        if !args.bool("remote_src") {
            return Err(Failure::new("the controller did not send the content of `src`"));
        }
        request.body = Some(std::fs::read(src).map_err(|error| {
            Failure::new(format!(
                "Unable to open source file {src}: {}",
                quorate_system::process::errno(&error)
            ))
        })?);
    } else {
        request.body = body;
    }
    if let Some(kind) = content_type
        && !request.headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("content-type"))
    {
        request.headers.push(("Content-Type".into(), kind));
    }
    if let Some(dest) = args.str("dest").filter(|dest| Path::new(dest).is_file()) {
        request.headers.extend(web::modified_header(dest));
    }
    Ok(request)
}

/// The name of a header as a key of the result: `Content-Type` becomes `content_type`.
fn header_key(name: &str) -> String {
    name.replace('-', "_").to_lowercase()
}

fn conclude(
    args: &Args,
    ctx: &Ctx,
    request: &HttpRequest,
    mut response: HttpResponse,
    elapsed: i64,
) -> Result<Outcome, Failure> {
    let url = response.url.text();
    let mut entries = Dict::new();
    for (name, value) in &response.headers {
        let key = header_key(name);
        let joined = match entries.get(&key).and_then(Value::as_str) {
            Some(before) => format!("{before}, {value}"),
            None => value.clone(),
        };
        entries.insert(key, joined);
    }
    if let Some(location) = entries.get("location").and_then(Value::as_str) {
        let absolute = response.url.join(location).map(|url| url.text());
        if let Some(absolute) = absolute {
            entries.insert("location", absolute);
        }
    }
    entries.insert("redirected", url != request.url);
    entries.insert("url", url.as_str());
    entries.insert("status", i64::from(response.status));
    entries.insert("elapsed", elapsed);
    if response.is_good() {
        let (cookies, line) = cookies(&response);
        entries.insert("cookies", cookies);
        entries.insert("cookies_string", line);
    }
    let message = response.message();
    let unchanged = response.status == 304 && args.has("dest");
    let accepted =
        unchanged || args.strings("status_code").iter().any(|code| *code == response.status.to_string());
    let mut bytes = Vec::new();
    response
        .body
        .read_to_end(&mut bytes)
        .map_err(|error| Failure::new(format!("HTTP Error while fetching {}: {error}", args.text("url"))))?;
    let kind = response.header("content-type").unwrap_or("").to_lowercase();
    let text = decode(&bytes, &kind);
    if is_json(&kind)
        && let Ok(value) = from_json_str(&text)
    {
        entries.insert("json", value);
    }
    if !accepted {
        let failure = entries.into_iter().fold(
            Failure::new(format!(
                "Status code was {} and not {}: {message}",
                response.status,
                listed(&args.strings("status_code"))
            )),
            |failure, (key, value)| failure.with(key, value),
        );
        return Err(if args.bool("return_content") { failure.with("content", text) } else { failure });
    }
    let mut outcome = Outcome::ok().with_all(entries).msg(message);
    if args.bool("return_content") {
        outcome.set("content", text);
    } else if !response.is_good() {
        outcome.set("body", text);
    }
    if let Some(dest) = args.str("dest") {
        let path = if Path::new(dest).is_dir() {
            let name = web::suggested_name(&response).unwrap_or_else(|| response.url.file_name());
            Path::new(dest).join(name).to_string_lossy().into_owned()
        } else {
            dest.to_owned()
        };
        if !unchanged {
            files::write(&path, &bytes, &args.wanted_attributes())?;
        }
        let adjusted = args.wanted_attributes().apply(&path, ctx, None)?;
        outcome.set_changed(!unchanged || adjusted);
        outcome.set("path", path);
    }
    Ok(outcome)
}

/// Whether a media type is a form of JSON.
fn is_json(kind: &str) -> bool {
    let subtype = kind.split(';').next().unwrap_or("").split_once('/').map_or("", |(_, subtype)| subtype);
    subtype.contains("json") || subtype.contains("javascript")
}

/// Decodes text by the character set in its media type.
fn decode(bytes: &[u8], kind: &str) -> String {
    let charset = kind.split(';').find_map(|part| part.trim().strip_prefix("charset=")).unwrap_or("utf-8");
    let text = Codec::named(charset.trim_matches('"')).and_then(|codec| codec.decode_keeping(bytes));
    // the response may have done its work, so a wrong name in it must not fail the task
    text.unwrap_or_else(|_| quorate_value::raw::decode(bytes))
}

fn cookies(response: &HttpResponse) -> (Dict, String) {
    let mut found = Dict::new();
    for (name, value) in response.cookies.pairs() {
        found.insert(name, value);
    }
    let line = found
        .iter()
        .map(|(name, value)| format!("{}={}", name.json_text(), value.as_str().unwrap_or_default()));
    let line = line.collect::<Vec<_>>().join("; ");
    (found, line)
}

/// The text for a raw body. Structures become JSON.
fn raw_text(value: &Value) -> String {
    match value {
        Value::List(_) | Value::Dict(_) => to_json(value),
        other => quorate_value::str_of(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_media_types_are_recognised() {
        for (kind, expected) in [
            ("application/json; charset=utf-8", true),
            ("application/vnd.api+json", true),
            ("text/javascript", true),
            ("text/plain", false),
            ("", false),
        ] {
            assert_eq!(is_json(kind), expected, "{kind}");
        }
    }

    #[test]
    fn text_is_decoded_by_its_character_set() {
        assert_eq!(decode(b"caf\xe9", "text/plain; charset=iso-8859-1"), "café");
        assert_eq!(decode("café".as_bytes(), "text/plain"), "café");
    }
}
