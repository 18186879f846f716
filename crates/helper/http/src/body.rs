//! Reading a response: status and headers at once, the body on demand.

use super::stream::HttpStream;
use super::{HttpError, HttpRequest, HttpResponse, Url};
use std::io::{self, BufRead as _, BufReader, Read};

const MAX_HEADERS: u64 = 256 * 1024;

/// The body of a response.
pub struct ResponseBody(Box<dyn Read>);

impl ResponseBody {
    /// A body that is read from `reader`.
    pub fn of(reader: impl Read + 'static) -> ResponseBody {
        ResponseBody(Box::new(reader))
    }
}

impl Read for ResponseBody {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

/// How the end of a body is determined.
enum Framing {
    Length { left: u64, read: u64 },
    Chunks { left: u64, first: bool, done: bool },
    Close,
}

struct Framed {
    reader: BufReader<HttpStream>,
    framing: Framing,
}

impl Framed {
    /// Reads the size of the next chunk, which is 0 after the last one.
    fn next_chunk(&mut self, first: bool) -> io::Result<u64> {
        let bad = || io::Error::new(io::ErrorKind::InvalidData, "the response has an invalid chunk size");
        let mut line = String::new();
        let mut limited = (&mut self.reader).take(1024);
        if !first {
            // The line end after the previous chunk.
            limited.read_line(&mut line)?;
            line.clear();
        }
        limited.read_line(&mut line)?;
        let size = line.split(';').next().unwrap_or("").trim();
        let size = u64::from_str_radix(size, 16).map_err(|_| bad())?;
        if size == 0 {
            // Trailers are ignored.
            loop {
                line.clear();
                if (&mut self.reader).take(64 * 1024).read_line(&mut line)? == 0 || line.trim().is_empty() {
                    break;
                }
            }
        }
        Ok(size)
    }
}

impl Read for Framed {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match &mut self.framing {
            Framing::Close => self.reader.read(buffer),
            Framing::Length { left: 0, .. } | Framing::Chunks { done: true, .. } => Ok(0),
            Framing::Length { left, read } => {
                let limit = usize::try_from(*left).unwrap_or(usize::MAX).min(buffer.len());
                let count = self.reader.read(&mut buffer[..limit])?;
                if count == 0 && limit > 0 {
                    let (left, read) = (*left, *read);
                    return Err(io::Error::new(
                        io::ErrorKind::UnexpectedEof,
                        format!("IncompleteRead({read} bytes read, {left} more expected)"),
                    ));
                }
                *left -= count as u64;
                *read += count as u64;
                Ok(count)
            }
            Framing::Chunks { left: 0, first, .. } => {
                let first = *first;
                let size = self.next_chunk(first)?;
                self.framing = Framing::Chunks { left: size, first: false, done: size == 0 };
                if size == 0 { Ok(0) } else { self.read(buffer) }
            }
            Framing::Chunks { left, .. } => {
                let limit = usize::try_from(*left).unwrap_or(usize::MAX).min(buffer.len());
                let count = self.reader.read(&mut buffer[..limit])?;
                if count == 0 && limit > 0 {
                    return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "IncompleteRead(0 bytes read)"));
                }
                *left -= count as u64;
                Ok(count)
            }
        }
    }
}

/// Reads the status and headers of a response. The body is read on demand.
pub(super) fn read_response(
    stream: HttpStream,
    request: &HttpRequest,
    url: Url,
) -> Result<HttpResponse, HttpError> {
    let mut reader = BufReader::new(stream);
    let (status, reason, headers) = loop {
        let (status, reason, headers) = read_head(&mut reader, request)?;
        // Interim responses such as `100 Continue` are followed by the final one.
        if !(100..200).contains(&status) || status == 101 {
            break (status, reason, headers);
        }
    };
    let header = |name: &str| {
        headers
            .iter()
            .rev()
            .find(|(known, _)| known.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_str())
    };
    let none = request.method == "HEAD" || matches!(status, 204 | 304);
    let framing = if none {
        Framing::Length { left: 0, read: 0 }
    } else if header("transfer-encoding").is_some_and(|value| value.to_lowercase().contains("chunked")) {
        Framing::Chunks { left: 0, first: true, done: false }
    } else if let Some(length) = header("content-length").and_then(|value| value.trim().parse().ok()) {
        Framing::Length { left: length, read: 0 }
    } else {
        Framing::Close
    };
    let packed = header("content-encoding").map(str::to_lowercase).filter(|_| request.decompress && !none);
    let framed = Framed { reader, framing };
    let body = match packed.as_deref() {
        Some("gzip" | "x-gzip") => ResponseBody::of(flate2::read::MultiGzDecoder::new(framed)),
        _ => ResponseBody::of(framed),
    };
    Ok(HttpResponse {
        status,
        reason,
        headers,
        url,
        endless: false,
        cookies: super::CookieJar::default(),
        body,
    })
}

type Head = (u16, String, Vec<(String, String)>);

fn read_head(reader: &mut BufReader<HttpStream>, request: &HttpRequest) -> Result<Head, HttpError> {
    let mut limited = reader.take(MAX_HEADERS);
    let mut line = |what: &'static str| -> Result<String, HttpError> {
        let mut bytes = Vec::new();
        limited.read_until(b'\n', &mut bytes).map_err(|error| HttpError::broken(&error, &request.cancel))?;
        if !bytes.ends_with(b"\n") {
            return Err(HttpError::Nonsense(what.into()));
        }
        while matches!(bytes.last(), Some(b'\n' | b'\r')) {
            bytes.pop();
        }
        // Headers that are not UTF-8 are read as Latin-1, their original encoding.
        Ok(String::from_utf8(bytes)
            .unwrap_or_else(|error| error.as_bytes().iter().map(|b| char::from(*b)).collect()))
    };
    let first = line("Remote end closed connection without response")?;
    let mut words = first.splitn(3, ' ');
    let version = words.next().unwrap_or("");
    let status = words.next().and_then(|code| code.parse().ok()).filter(|_| version.starts_with("HTTP/"));
    let Some(status) = status else { return Err(HttpError::Nonsense(first)) };
    let reason = words.next().unwrap_or("").trim().to_owned();
    let mut headers: Vec<(String, String)> = Vec::new();
    loop {
        let line = line("the response headers are incomplete")?;
        if line.is_empty() {
            return Ok((status, reason, headers));
        }
        if line.starts_with([' ', '\t'])
            && let Some((_, value)) = headers.last_mut()
        {
            value.push(' ');
            value.push_str(line.trim());
        } else if let Some((name, value)) = line.split_once(':') {
            headers.push((name.trim().to_owned(), value.trim().to_owned()));
        }
    }
}
