//! A small HTTP client: one request per connection, redirects, authentication, proxies, Unix sockets, and TLS if it was
//! built with the feature `https`.
//!
//! In: a [`HttpRequest`]. Out: a [`HttpResponse`] whose body is read on demand, or a [`HttpError`] with ansible-core's
//! message.
//!
//! **Invariant:** names are resolved by `resolve`, never by the C library; a redirect to another host never passes on
//! the credentials; a cancelled job stops within moments.
//!
//! Not here: what modules do with the response (`quorate_ansible::network`).

mod auth;
mod body;
mod cookies;
#[cfg(feature = "https")]
mod plain_certificate;
mod proxy;
mod stream;
#[cfg(feature = "https")]
mod tls;
mod url;

pub use auth::credentials_from_netrc;
pub use body::ResponseBody;
pub use cookies::CookieJar;
pub use url::Url;

use quorate_system::process::Cancel;
use std::collections::HashMap;
use std::io::{self, Write as _};
use std::time::Duration;
pub use stream::HttpStream;

/// Which redirects are followed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Redirects {
    /// All of them.
    All,
    /// None.
    None,
    /// Those of GET and HEAD.
    Safe,
    /// As Python's `urllib` does: those of GET and HEAD, and those that turn POST into GET.
    Urllib,
}

/// How the server's certificate is checked, and which certificate the client has.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TlsOptions {
    /// Accept any certificate.
    pub insecure: bool,
    /// Accept a trusted certificate for any host name.
    pub any_name: bool,
    /// File or directory with CA certificates to trust instead of the system's.
    pub ca_path: Option<String>,
    /// Files and directories with CA certificates to trust besides the system's. Missing ones are ignored.
    pub more_roots: Vec<String>,
    /// File with the client's certificate, and possibly its key.
    pub client_cert: Option<String>,
    /// File with the client's key.
    pub client_key: Option<String>,
}

impl TlsOptions {
    /// Also trusts what OpenSSL's variables name in the environment of a task.
    pub fn of_environment(variable: impl Fn(&str) -> Option<String>) -> Self {
        let folders = variable("SSL_CERT_DIR").unwrap_or_default();
        let more_roots =
            folders.split_terminator(':').map(str::to_owned).chain(variable("SSL_CERT_FILE")).collect();
        TlsOptions { more_roots, ..TlsOptions::default() }
    }
}

/// An HTTP request.
#[derive(Clone)]
pub struct HttpRequest {
    /// `GET`, `POST`, …
    pub method: String,
    /// URL.
    pub url: String,
    /// Headers that the task sets.
    pub headers: Vec<(String, String)>,
    /// Body of the request.
    pub body: Option<Vec<u8>>,
    /// User name and password.
    pub credentials: Option<(String, String)>,
    /// Send the credentials at once, not only after the server has demanded them.
    pub force_basic_auth: bool,
    /// Path of a netrc file, which is used without `credentials`.
    pub netrc: Option<String>,
    /// Which redirects are followed.
    pub redirects: Redirects,
    /// Headers that are not sent to the target of a redirect.
    pub unredirected: Vec<String>,
    /// Maximum time without any progress.
    pub timeout: Duration,
    /// Settings for TLS.
    pub tls: TlsOptions,
    /// Unix socket to connect to instead of the URL's host.
    pub unix_socket: Option<String>,
    /// Variables that select a proxy (`http_proxy`, …). `None`: no proxy is used.
    pub proxy_environment: Option<HashMap<String, String>>,
    /// Decompress a body that is compressed.
    pub decompress: bool,
    /// `User-Agent`.
    pub agent: String,
    /// Cancels the request.
    pub cancel: Cancel,
}

impl HttpRequest {
    /// A plain GET with the defaults of Ansible's modules.
    pub fn get(url: &str) -> Self {
        HttpRequest {
            method: "GET".into(),
            url: url.into(),
            headers: Vec::new(),
            body: None,
            credentials: None,
            force_basic_auth: false,
            netrc: None,
            redirects: Redirects::Urllib,
            unredirected: Vec::new(),
            timeout: Duration::from_secs(10),
            tls: TlsOptions::default(),
            unix_socket: None,
            proxy_environment: None,
            decompress: true,
            agent: "ansible-httpget".into(),
            cancel: Cancel::default(),
        }
    }

    fn has_header(&self, name: &str) -> bool {
        self.headers.iter().any(|(known, _)| known.eq_ignore_ascii_case(name))
    }
}

/// An HTTP response.
pub struct HttpResponse {
    /// Status code.
    pub status: u16,
    /// Text after the status code.
    pub reason: String,
    /// Headers, in their order.
    pub headers: Vec<(String, String)>,
    /// The final URL.
    pub url: Url,
    /// Whether too many redirects were followed, so that this one was not.
    pub endless: bool,
    /// The cookies of this response, and of the redirects before it.
    pub cookies: CookieJar,
    /// Body, which is read on demand.
    pub body: ResponseBody,
}

impl HttpResponse {
    /// The value of a header; the last one if there are several.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers
            .iter()
            .rev()
            .find(|(known, _)| known.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_str())
    }

    /// Whether the status is 2xx, which is what Ansible accepts.
    pub fn is_good(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// The message of Ansible's modules: `OK (12 bytes)` or `HTTP Error 404: Not Found`.
    pub fn message(&self) -> String {
        if self.is_good() {
            return format!("OK ({} bytes)", self.header("content-length").unwrap_or("unknown"));
        }
        let (status, reason) = (self.status, &self.reason);
        if self.endless {
            return format!(
                "HTTP Error {status}: The HTTP server returned a redirect error that would lead to an infinite loop.\n\
                 The last 30x error message was:\n{reason}"
            );
        }
        format!("HTTP Error {status}: {reason}")
    }
}

/// Why a request has no response.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// The URL is invalid.
    #[error("unknown url type: '{0}'")]
    Url(String),
    /// No connection could be established.
    #[error("Request failed: <urlopen error {0}>")]
    Connect(String),
    /// The connection failed during the request.
    #[error("Connection failure: {0}")]
    Broken(String),
    /// The response is not valid HTTP.
    #[error("Connection failure: connection was closed before a valid response was received: {0}")]
    Nonsense(String),
    /// The job was cancelled.
    #[error("cancelled")]
    Cancelled,
}

impl HttpError {
    /// The error after a failure on an open connection.
    fn broken(error: &io::Error, cancel: &Cancel) -> HttpError {
        if cancel.is_cancelled() {
            return HttpError::Cancelled;
        }
        match error.kind() {
            io::ErrorKind::TimedOut | io::ErrorKind::WouldBlock => HttpError::Broken("timed out".into()),
            io::ErrorKind::UnexpectedEof => {
                HttpError::Nonsense("Remote end closed connection without response".into())
            }
            _ => HttpError::Broken(quorate_system::process::errno(error)),
        }
    }
}

/// Sends the request, follows redirects as configured, and returns the response.
pub fn fetch(request: &HttpRequest) -> Result<HttpResponse, HttpError> {
    let mut request = request.clone();
    let mut url = Url::parse(&request.url).ok_or_else(|| HttpError::Url(request.url.clone()))?;
    if let Some((user, password)) = url.take_credentials() {
        request.credentials = Some((user, password));
        request.force_basic_auth = true;
    }
    let mut seen: HashMap<String, u32> = HashMap::new();
    let mut cookies = CookieJar::default();
    for hop in 0.. {
        let own_headers = request.headers.len();
        let stored = cookies.header(&url).filter(|_| !request.has_header("cookie"));
        request.headers.extend(stored.map(|line| ("Cookie".to_owned(), line)));
        let mut response = send_with_credentials(&request, &url)?;
        request.headers.truncate(own_headers);
        for (_, line) in response.headers.iter().filter(|(name, _)| name.eq_ignore_ascii_case("set-cookie")) {
            cookies.set(line, &url);
        }
        response.cookies = cookies.clone();
        let Some(target) = redirect_target(&request, &response, &url) else { return Ok(response) };
        let visits = seen.entry(target.text()).or_default();
        *visits += 1;
        if *visits > 4 || hop >= 10 {
            response.endless = true;
            return Ok(response);
        }
        redirect(&mut request, &response, &url, &target);
        url = target;
    }
    Err(HttpError::Broken("too many redirects".into()))
}

/// The target of a redirect, if it is to be followed.
fn redirect_target(request: &HttpRequest, response: &HttpResponse, url: &Url) -> Option<Url> {
    if !matches!(response.status, 301 | 302 | 303 | 307 | 308) {
        return None;
    }
    let get = matches!(request.method.as_str(), "GET" | "HEAD");
    let follow = match request.redirects {
        Redirects::All => true,
        Redirects::None => false,
        Redirects::Safe => get,
        Redirects::Urllib => get || request.method == "POST" && matches!(response.status, 301..=303),
    };
    let location = response.header("location").filter(|_| follow)?;
    url.join(location).filter(|target| matches!(target.scheme.as_str(), "http" | "https"))
}

/// Changes the request to the one for a redirect's target.
fn redirect(request: &mut HttpRequest, response: &HttpResponse, from: &Url, to: &Url) {
    let keeps = matches!(response.status, 307 | 308);
    if !keeps {
        let becomes_get = match response.status {
            302 | 303 => request.method != "HEAD",
            _ => request.method == "POST",
        };
        if becomes_get {
            request.method = "GET".into();
        }
        request.body = None;
        request.headers.retain(|(name, _)| {
            !["content-length", "content-type", "transfer-encoding"].contains(&name.to_lowercase().as_str())
        });
    }
    let unredirected = std::mem::take(&mut request.unredirected);
    request.headers.retain(|(name, _)| !unredirected.iter().any(|other| other.eq_ignore_ascii_case(name)));
    request.unredirected = unredirected;
    if (&from.host, from.port) != (&to.host, to.port) {
        request.credentials = None;
        request.headers.retain(|(name, _)| {
            !name.eq_ignore_ascii_case("authorization") && !name.eq_ignore_ascii_case("cookie")
        });
    }
}

/// Sends a request. If the server demands credentials, sends it again with them.
fn send_with_credentials(request: &HttpRequest, url: &Url) -> Result<HttpResponse, HttpError> {
    let credentials =
        request.credentials.clone().or_else(|| credentials_from_netrc(request.netrc.as_deref()?, &url.host));
    let at_once =
        (request.force_basic_auth || request.credentials.is_none()) && !request.has_header("authorization");
    let first = credentials.as_ref().filter(|_| at_once).map(|(user, password)| auth::basic(user, password));
    let response = send(request, url, first.as_deref())?;
    let Some((user, password)) = credentials.filter(|_| response.status == 401 && first.is_none()) else {
        return Ok(response);
    };
    let challenges: Vec<&str> = response
        .headers
        .iter()
        .filter(|(name, _)| name.eq_ignore_ascii_case("www-authenticate"))
        .map(|(_, value)| value.as_str())
        .collect();
    match auth::answer_challenge(&challenges, &user, &password, &request.method, &url.target()) {
        Some(answer) => send(request, url, Some(&answer)),
        None => Ok(response),
    }
}

/// Sends a request on a new connection.
fn send(request: &HttpRequest, url: &Url, authorization: Option<&str>) -> Result<HttpResponse, HttpError> {
    let proxy = request.proxy_environment.as_ref().and_then(|variables| proxy::proxy_for(url, variables));
    let mut stream = HttpStream::open(request, url, proxy.as_ref())?;
    let plain_proxy = proxy.filter(|_| url.scheme == "http" && request.unix_socket.is_none());
    let head = head(request, url, authorization, plain_proxy.as_ref())?;
    let broken = |error: io::Error| HttpError::broken(&error, &request.cancel);
    let sent = stream.write_all(head.as_bytes()).and_then(|()| match &request.body {
        Some(body) => stream.write_all(body),
        None => Ok(()),
    });
    // A server may respond and close the connection before it has read the whole request. Its response is used.
    if let Err(error) = sent.and_then(|()| stream.flush())
        && !matches!(error.kind(), io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset)
    {
        return Err(broken(error));
    }
    body::read_response(stream, request, url.clone())
}

/// The request line and the headers.
fn head(
    request: &HttpRequest,
    url: &Url,
    authorization: Option<&str>,
    proxy: Option<&proxy::Proxy>,
) -> Result<String, HttpError> {
    let target = if proxy.is_some() { url.text() } else { url.target() };
    let mut head = format!("{} {target} HTTP/1.1\r\nAccept-Encoding: identity\r\n", request.method);
    let mut add_header = |name: &str, value: &str| {
        if name.contains(['\r', '\n', ':']) || value.contains(['\r', '\n']) {
            return Err(HttpError::Broken(format!("Invalid header value {value:?}")));
        }
        head.push_str(name);
        head.push_str(": ");
        head.push_str(value);
        head.push_str("\r\n");
        Ok(())
    };
    if !request.has_header("host") {
        add_header("Host", &url.authority())?;
    }
    if !request.has_header("user-agent") {
        add_header("User-Agent", &request.agent)?;
    }
    if let Some(body) = &request.body {
        add_header("Content-Length", &body.len().to_string())?;
        if !request.has_header("content-type") {
            add_header("Content-Type", "application/x-www-form-urlencoded")?;
        }
    } else if matches!(request.method.as_str(), "POST" | "PUT" | "PATCH") {
        // Servers refuse such a request without a length, with status 411.
        add_header("Content-Length", "0")?;
    }
    if let Some(authorization) = authorization {
        add_header("Authorization", authorization)?;
    }
    if let Some(authorization) = proxy.and_then(|proxy| proxy.authorization.as_deref()) {
        add_header("Proxy-Authorization", authorization)?;
    }
    for (name, value) in &request.headers {
        let ours = ["accept-encoding", "content-length", "connection"];
        if !ours.contains(&name.to_lowercase().as_str()) {
            add_header(name, value)?;
        }
    }
    add_header("Connection", "close")?;
    head.push_str("\r\n");
    Ok(head)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead as _, BufReader, Read as _};
    use std::net::TcpListener;

    /// Sends one of `answers` on each connection. Returns the URL, and a thread that returns the headers of the
    /// requests.
    fn serve(answers: Vec<String>) -> (String, std::thread::JoinHandle<Vec<String>>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let thread = std::thread::spawn(move || {
            let mut heads = Vec::new();
            for answer in answers {
                let (mut stream, _) = listener.accept().unwrap();
                let mut reader = BufReader::new(stream.try_clone().unwrap());
                let mut head = String::new();
                while !head.ends_with("\r\n\r\n") {
                    assert_ne!(reader.read_line(&mut head).unwrap(), 0);
                }
                heads.push(head);
                stream.write_all(answer.as_bytes()).unwrap();
            }
            heads
        });
        (format!("http://127.0.0.1:{port}"), thread)
    }

    fn answer(head: &str, body: &str) -> String {
        format!("HTTP/1.1 {head}\r\nContent-Length: {}\r\n\r\n{body}", body.len())
    }

    fn read(response: &mut HttpResponse) -> String {
        let mut text = String::new();
        response.body.read_to_string(&mut text).unwrap();
        text
    }

    #[test]
    fn bodies_are_read_with_each_framing() {
        let chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n5;x=y\r\ndefgh\r\n0\r\nT: 1\r\n\r\n";
        for (answer, expected) in [
            (answer("200 OK", "hello"), "hello"),
            (chunked.to_owned(), "abcdefgh"),
            ("HTTP/1.0 200 OK\r\n\r\nto the end".to_owned(), "to the end"),
            ("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok".to_owned(), "ok"),
            ("HTTP/1.1 204 No Content\r\n\r\n".to_owned(), ""),
        ] {
            let (url, _server) = serve(vec![answer.clone()]);
            let mut response = fetch(&HttpRequest::get(&url)).unwrap();
            assert_eq!(read(&mut response), expected, "{answer}");
        }
    }

    #[test]
    fn post_without_a_body_sends_content_length() {
        for (method, length) in [("POST", true), ("PUT", true), ("GET", false), ("DELETE", false)] {
            let (url, server) = serve(vec![answer("200 OK", "")]);
            fetch(&HttpRequest { method: method.into(), ..HttpRequest::get(&url) }).unwrap();
            let head = server.join().unwrap().remove(0);
            assert_eq!(head.contains("Content-Length: 0\r\n"), length, "{method}");
            assert!(!head.contains("Content-Type"), "{method}");
        }
    }

    #[test]
    fn a_body_that_is_cut_short_is_an_error() {
        let (url, _server) = serve(vec!["HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nshort".into()]);
        let mut response = fetch(&HttpRequest::get(&url)).unwrap();
        let error = response.body.read_to_end(&mut Vec::new()).unwrap_err();
        assert_eq!(error.to_string(), "IncompleteRead(5 bytes read, 95 more expected)");
    }

    #[test]
    fn redirects_keep_or_drop_the_body() {
        for (status, method, sent) in [("303 See", "GET", false), ("307 Temporary", "POST", true)] {
            let there = answer(&format!("{status}\r\nLocation: /b?x=1"), "");
            let (url, server) = serve(vec![there, answer("200 OK", "done")]);
            let request = HttpRequest {
                method: "POST".into(),
                body: Some(b"data".to_vec()),
                redirects: Redirects::All,
                ..HttpRequest::get(&format!("{url}/a"))
            };
            let mut response = fetch(&request).unwrap();
            assert_eq!(read(&mut response), "done");
            let heads = server.join().unwrap();
            assert!(heads[1].starts_with(&format!("{method} /b?x=1 HTTP/1.1")), "{}", heads[1]);
            assert_eq!(heads[1].contains("Content-Length: 4"), sent, "{status}");
        }
    }

    #[test]
    fn password_is_sent_on_demand_and_not_to_other_hosts() {
        let challenge = answer("401 No\r\nWWW-Authenticate: Basic realm=\"x\"", "");
        let (other, other_server) = serve(vec![answer("200 OK", "")]);
        let away = answer(&format!("302 Found\r\nLocation: {other}/"), "");
        let (url, server) = serve(vec![challenge, away]);
        let request = HttpRequest { credentials: Some(("u".into(), "p".into())), ..HttpRequest::get(&url) };
        assert_eq!(fetch(&request).unwrap().status, 200);
        let heads = server.join().unwrap();
        assert!(!heads[0].contains("Authorization"));
        assert!(heads[1].contains("Authorization: Basic dTpw\r\n"));
        assert!(!other_server.join().unwrap()[0].contains("Authorization"));
    }

    #[test]
    fn endless_redirects_are_detected() {
        let circle = || answer("302 Found\r\nLocation: /", "");
        let (url, _server) = serve((0..6).map(|_| circle()).collect());
        let response = fetch(&HttpRequest::get(&url)).unwrap();
        assert!(response.endless && response.message().contains("infinite loop"));
    }

    #[test]
    fn errors_have_ansibles_messages() {
        let refused = {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            format!("http://{}", listener.local_addr().unwrap())
        };
        for (url, expected) in [
            ("nonsense", "unknown url type: 'nonsense'"),
            (refused.as_str(), "Request failed: <urlopen error [Errno 111] Connection refused>"),
            ("ftp://127.0.0.1/x", "Request failed: <urlopen error unknown url type: ftp>"),
        ] {
            let error = fetch(&HttpRequest::get(url)).err().unwrap();
            assert_eq!(error.to_string(), expected, "{url}");
        }
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let silent = format!("http://{}", listener.local_addr().unwrap());
        let request = HttpRequest { timeout: Duration::from_millis(50), ..HttpRequest::get(&silent) };
        assert_eq!(fetch(&request).err().unwrap().to_string(), "Connection failure: timed out");
    }

    #[test]
    fn headers_with_line_breaks_are_refused() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let request =
            HttpRequest { headers: vec![("X".into(), "a\r\nEvil: 1".into())], ..HttpRequest::get(&url) };
        assert!(fetch(&request).err().unwrap().to_string().contains("Invalid header value"));
    }
}
