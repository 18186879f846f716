//! A connection over TCP or a Unix socket, optionally with TLS, that fails after a time without progress.

use super::proxy::Proxy;
use super::{HttpError, HttpRequest, TlsOptions, Url};
use quorate_system::process::{Cancel, errno};
use quorate_system::resolve;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

enum Wire {
    Tcp(TcpStream),
    Unix(UnixStream),
}

impl AsFd for Wire {
    fn as_fd(&self) -> BorrowedFd<'_> {
        match self {
            Wire::Tcp(stream) => stream.as_fd(),
            Wire::Unix(stream) => stream.as_fd(),
        }
    }
}

/// A socket that fails after `timeout` without progress, or if the job is cancelled.
pub struct Socket {
    wire: Wire,
    timeout: Duration,
    cancel: Cancel,
}

impl Socket {
    fn wait(&self, what: PollFlags) -> io::Result<()> {
        let end = quorate_system::clock::deadline(self.timeout);
        loop {
            if self.cancel.is_cancelled() {
                return Err(io::Error::other("cancelled"));
            }
            let left = end.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Err(io::ErrorKind::TimedOut.into());
            }
            let slice = left.min(Duration::from_millis(200));
            let time = Timespec { tv_sec: 0, tv_nsec: i64::from(slice.subsec_nanos()) };
            match poll(&mut [PollFd::new(&self.wire, what)], Some(&time)) {
                Ok(0) | Err(rustix::io::Errno::INTR) => {}
                Ok(_) => return Ok(()),
                Err(error) => return Err(error.into()),
            }
        }
    }
}

impl Read for Socket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.wait(PollFlags::IN)?;
        match &mut self.wire {
            Wire::Tcp(stream) => stream.read(buffer),
            Wire::Unix(stream) => stream.read(buffer),
        }
    }
}

impl Write for Socket {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        self.wait(PollFlags::OUT)?;
        // Small chunks, so that a slow receiver cannot block this call for longer than the timeout.
        let chunk = &buffer[..buffer.len().min(16 * 1024)];
        match &mut self.wire {
            Wire::Tcp(stream) => stream.write(chunk),
            Wire::Unix(stream) => stream.write(chunk),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A connection to a server.
pub enum HttpStream {
    /// Without TLS.
    Plain(Socket),
    /// With TLS.
    #[cfg(feature = "https")]
    Tls(Box<super::tls::TlsStream>),
}

impl Read for HttpStream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            HttpStream::Plain(socket) => socket.read(buffer),
            #[cfg(feature = "https")]
            HttpStream::Tls(stream) => match stream.read(buffer) {
                // Many servers close without a `close_notify`; the length of the body shows whether all of it arrived.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(0),
                result => result,
            },
        }
    }
}

impl Write for HttpStream {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        match self {
            HttpStream::Plain(socket) => socket.write(buffer),
            #[cfg(feature = "https")]
            HttpStream::Tls(stream) => stream.write(buffer),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            HttpStream::Plain(socket) => socket.flush(),
            #[cfg(feature = "https")]
            HttpStream::Tls(stream) => stream.flush(),
        }
    }
}

impl HttpStream {
    /// Connects over TCP, for other protocols than HTTP. The connection fails after `timeout` without progress.
    pub fn tcp(host: &str, port: u16, timeout: Duration, cancel: &Cancel) -> io::Result<HttpStream> {
        let stream = resolve::connect(host, port, timeout)?;
        stream.set_nodelay(true).ok(); // an error affects only speed
        Ok(HttpStream::Plain(Socket { wire: Wire::Tcp(stream), timeout, cancel: cancel.clone() }))
    }

    /// Connects to a Unix socket, for other protocols than HTTP. The connection fails after `timeout` without progress.
    pub fn unix(path: &str, timeout: Duration, cancel: &Cancel) -> io::Result<HttpStream> {
        let stream = UnixStream::connect(path)?;
        Ok(HttpStream::Plain(Socket { wire: Wire::Unix(stream), timeout, cancel: cancel.clone() }))
    }

    /// Starts TLS on this connection.
    pub fn secure(self, tls: &TlsOptions, host: &str, cancel: &Cancel) -> Result<HttpStream, HttpError> {
        match self {
            HttpStream::Plain(socket) => secure(socket, tls, host, cancel),
            #[cfg(feature = "https")]
            HttpStream::Tls(_) => Ok(self),
        }
    }

    /// Connects to the server of a request, through a proxy if there is one.
    pub(super) fn open(
        request: &HttpRequest,
        url: &Url,
        proxy: Option<&Proxy>,
    ) -> Result<HttpStream, HttpError> {
        if !matches!(url.scheme.as_str(), "http" | "https") {
            return Err(HttpError::Connect(format!("unknown url type: {}", url.scheme)));
        }
        let wire = match (&request.unix_socket, proxy) {
            (Some(path), _) => Wire::Unix(UnixStream::connect(path).map_err(|error| {
                HttpError::Connect(format!("Invalid Socket File ({path}): {}", errno(&error)))
            })?),
            (None, Some(proxy)) => Wire::Tcp(connect(&proxy.host, proxy.port, request.timeout)?),
            (None, None) => Wire::Tcp(connect(&url.host, url.port, request.timeout)?),
        };
        let mut socket = Socket { wire, timeout: request.timeout, cancel: request.cancel.clone() };
        if url.scheme == "http" {
            return Ok(HttpStream::Plain(socket));
        }
        if let Some(proxy) = proxy.filter(|_| request.unix_socket.is_none()) {
            tunnel(&mut socket, url, proxy)?;
        }
        secure(socket, &request.tls, &url.host, &request.cancel)
    }
}

fn connect(host: &str, port: u16, timeout: Duration) -> Result<TcpStream, HttpError> {
    let stream = resolve::connect(host, port, timeout).map_err(|error| {
        HttpError::Connect(match error.kind() {
            io::ErrorKind::NotFound => "[Errno -2] Name or service not known".into(),
            io::ErrorKind::TimedOut => "timed out".into(),
            _ => errno(&error),
        })
    })?;
    stream.set_nodelay(true).ok(); // an error affects only speed
    Ok(stream)
}

/// Requests a tunnel to the URL's host from a proxy.
fn tunnel(socket: &mut Socket, url: &Url, proxy: &Proxy) -> Result<(), HttpError> {
    let target = format!("{}:{}", url.host, url.port);
    let mut head = format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n");
    if let Some(authorization) = &proxy.authorization {
        head += &format!("Proxy-Authorization: {authorization}\r\n");
    }
    head += "\r\n";
    let failed = |what: String| HttpError::Connect(format!("Tunnel connection failed: {what}"));
    socket.write_all(head.as_bytes()).map_err(|error| failed(error.to_string()))?;
    let mut answer = Vec::new();
    let mut byte = [0];
    while !answer.ends_with(b"\r\n\r\n") && answer.len() < 16 * 1024 {
        match socket.read(&mut byte) {
            Ok(1) => answer.push(byte[0]),
            Ok(_) => break,
            Err(error) => return Err(failed(error.to_string())),
        }
    }
    let line = String::from_utf8_lossy(&answer).lines().next().unwrap_or_default().to_owned();
    let mut words = line.splitn(3, ' ').skip(1);
    match words.next() {
        Some("200") => Ok(()),
        Some(status) => Err(failed(format!("{status} {}", words.next().unwrap_or_default()))),
        None => Err(failed("no answer".into())),
    }
}

#[cfg(feature = "https")]
fn secure(socket: Socket, tls: &TlsOptions, host: &str, cancel: &Cancel) -> Result<HttpStream, HttpError> {
    Ok(HttpStream::Tls(Box::new(super::tls::handshake(socket, tls, host, cancel)?)))
}

#[cfg(not(feature = "https"))]
fn secure(_: Socket, _: &TlsOptions, _: &str, _: &Cancel) -> Result<HttpStream, HttpError> {
    Err(HttpError::Connect("this build does not support TLS".into()))
}
