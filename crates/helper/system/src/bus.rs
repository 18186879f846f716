//! Queries properties of a unit over systemd's private socket, in a tenth of the time that starting `systemctl` takes.
//!
//! In: the names of a unit and of properties. Out: the lines that `systemctl show` would print, or `None`, in which case
//! the caller runs `systemctl`.
//!
//! The socket uses the [D-Bus protocol](https://dbus.freedesktop.org/doc/dbus-specification.html) without a bus daemon,
//! and accepts only root. **Invariant:** a reply that does not have exactly the expected form is an error.

use std::io::{self, BufRead as _, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

/// The socket that `systemctl` uses.
const SOCKET: &str = "/run/systemd/private";
/// Suffixes of unit names. A name without any of them is that of a service.
const UNIT_SUFFIXES: [&str; 11] = [
    ".service",
    ".socket",
    ".device",
    ".mount",
    ".automount",
    ".swap",
    ".target",
    ".path",
    ".timer",
    ".slice",
    ".scope",
];
/// Maximum size of the header fields and of the body of a message, in bytes. Replies to these requests are far smaller.
const MAX_LENGTH: usize = 1 << 20;

const METHOD_CALL: u8 = 1;
const METHOD_RETURN: u8 = 2;
const ERROR: u8 = 3;

/// Properties of a unit. `None` if systemd did not return all of them, or if this process does not run as root.
pub fn properties(unit: &str, names: &[&str]) -> Option<String> {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, ':' | '-' | '_' | '.' | '@');
    if unit.is_empty() || !unit.chars().all(plain) || !rustix::process::geteuid().is_root() {
        return None;
    }
    let stream = UnixStream::connect(Path::new(SOCKET)).ok()?;
    let timeout = Some(Duration::from_secs(2));
    stream.set_read_timeout(timeout).ok()?;
    stream.set_write_timeout(timeout).ok()?;
    request(&stream, &stream, unit, names).ok()
}

/// Authenticates, and requests one property after another.
fn request(from: impl Read, mut to: impl Write, unit: &str, names: &[&str]) -> io::Result<String> {
    let mut from = BufReader::new(from);
    // The user ID as hexadecimal text: 30 is `0`, which is root.
    to.write_all(b"\0AUTH EXTERNAL 30\r\nBEGIN\r\n")?;
    let mut line = Vec::new();
    from.by_ref().take(512).read_until(b'\n', &mut line)?;
    if !line.starts_with(b"OK ") {
        return Err(invalid_reply());
    }
    let mut lines = String::new();
    let mut serial = 0;
    let mut get = |interface: &str, name: &str| {
        serial += 1;
        to.write_all(&request_message(unit, interface, name, serial))?;
        read_reply(&mut from)
    };
    for name in names {
        // a property belongs to services, or to all kinds of units
        let body = match get("Service", name)? {
            Some(body) => body,
            None => get("Unit", name)?.ok_or_else(invalid_reply)?,
        };
        for value in (Body { bytes: &body, at: 0 }).values().ok_or_else(invalid_reply)? {
            lines.push_str(&format!("{name}={value}\n"));
        }
    }
    Ok(lines)
}

/// The body of the next reply; `None` if systemd has refused the request.
fn read_reply(from: &mut impl Read) -> io::Result<Option<Vec<u8>>> {
    // systemd sends signals about other events to each client, so the reply may not be the first message.
    for _ in 0..1000 {
        let mut head = [0; 16];
        from.read_exact(&mut head)?;
        let number =
            |at: usize| u32::from_le_bytes([head[at], head[at + 1], head[at + 2], head[at + 3]]) as usize;
        let (body, fields) = (number(4), number(12).next_multiple_of(8));
        if head[0] != b'l' || body > MAX_LENGTH || fields > MAX_LENGTH {
            return Err(invalid_reply());
        }
        let mut rest = vec![0; fields + body];
        from.read_exact(&mut rest)?;
        match head[1] {
            METHOD_RETURN => return Ok(Some(rest.split_off(fields))),
            ERROR => return Ok(None),
            _ => {}
        }
    }
    Err(invalid_reply())
}

fn invalid_reply() -> io::Error {
    io::Error::from(io::ErrorKind::InvalidData)
}

/// The body of a reply, and how much of it was read.
struct Body<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> Body<'a> {
    /// The variant that the body holds, as the values of lines.
    fn values(mut self) -> Option<Vec<String>> {
        let length = self.take(1, 1)?[0];
        let values = match self.take(1, usize::from(length) + 1)? {
            b"s\0" => vec![self.text()?],
            b"u\0" => vec![self.number()?.to_string()],
            b"b\0" => vec![if self.number()? == 0 { "no" } else { "yes" }.to_owned()],
            b"as\0" => {
                let words = self.array(4, Self::text)?;
                // `systemctl` would quote them
                let is_plain = |word: &String| !word.contains([' ', '\t', '"', '\'', '\\', '#']);
                vec![words.iter().all(is_plain).then(|| words.join(" "))?]
            }
            // files of variables
            b"a(sb)\0" => self.array(8, |body| {
                let path = body.text()?;
                Some(format!("{path} (ignore_errors={})", if body.number()? == 0 { "no" } else { "yes" }))
            })?,
            // commands, each with the times and the result of its last run
            b"a(sasbttttuii)\0" => self.array(8, |body| {
                let (path, words) = (body.text()?, body.array(4, Self::text)?);
                body.number()?;
                body.take(8, 4 * 8 + 3 * 4)?;
                Some(format!("{{ path={path} ; argv[]={} ; }}", words.join(" ")))
            })?,
            _ => return None,
        };
        (self.at == self.bytes.len()).then_some(values)
    }

    fn take(&mut self, alignment: usize, length: usize) -> Option<&'a [u8]> {
        let start = self.at.next_multiple_of(alignment);
        self.at = start.checked_add(length)?;
        self.bytes.get(start..self.at)
    }

    fn number(&mut self) -> Option<usize> {
        Some(u32::from_le_bytes(self.take(4, 4)?.try_into().ok()?) as usize)
    }

    fn text(&mut self) -> Option<String> {
        let length = self.number()?;
        let bytes = self.take(1, length.checked_add(1)?)?.strip_suffix(b"\0")?;
        String::from_utf8(bytes.to_vec()).ok().filter(|text| !text.contains('\n'))
    }

    fn array(&mut self, alignment: usize, item: impl Fn(&mut Self) -> Option<String>) -> Option<Vec<String>> {
        let length = self.number()?;
        self.take(alignment, 0)?;
        let (end, mut items) = (self.at.checked_add(length)?, Vec::new());
        while self.at < end {
            self.take(alignment, 0)?;
            items.push(item(self)?);
        }
        Some(items)
    }
}

/// The message that calls `org.freedesktop.DBus.Properties.Get` for a unit.
fn request_message(unit: &str, interface: &str, name: &str, serial: u32) -> Vec<u8> {
    let mut body = Vec::new();
    put_string(&mut body, &format!("org.freedesktop.systemd1.{interface}"));
    align(&mut body, 4);
    put_string(&mut body, name);

    let mut out = vec![b'l', METHOD_CALL, 0, 1];
    out.extend((body.len() as u32).to_le_bytes());
    out.extend(serial.to_le_bytes());
    out.extend([0; 4]); // length of the header fields, filled in below
    let fields = [
        (1, 'o', object_path(unit)),
        (2, 's', "org.freedesktop.DBus.Properties".into()),
        (3, 's', "Get".into()),
    ];
    for (code, kind, value) in fields {
        align(&mut out, 8);
        out.extend([code, 1, kind as u8, 0]);
        put_string(&mut out, &value);
    }
    align(&mut out, 8);
    out.extend(*b"\x08\x01g\0\x02ss\0");
    let length = (out.len() - 16) as u32;
    out[12..16].copy_from_slice(&length.to_le_bytes());
    align(&mut out, 8);
    out.extend(body);
    out
}

fn align(out: &mut Vec<u8>, to: usize) {
    out.resize(out.len().next_multiple_of(to), 0);
}

fn put_string(out: &mut Vec<u8>, text: &str) {
    out.extend((text.len() as u32).to_le_bytes());
    out.extend(text.bytes());
    out.push(0);
}

/// The D-Bus object path of a unit. systemd escapes characters other than letters and digits as `_` and their
/// hexadecimal code, and also a digit at the start.
fn object_path(unit: &str) -> String {
    let end = if UNIT_SUFFIXES.iter().any(|kind| unit.ends_with(kind)) { "" } else { ".service" };
    let mut out = String::from("/org/freedesktop/systemd1/unit/");
    for (index, byte) in unit.bytes().chain(end.bytes()).enumerate() {
        if byte.is_ascii_alphabetic() || (index > 0 && byte.is_ascii_digit()) {
            out.push(byte as char);
        } else {
            out.push_str(&format!("_{byte:02x}"));
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A message from systemd: its type, and a body with a string in a variant.
    fn message(kind: u8, text: &str) -> Vec<u8> {
        let mut body = b"\x01s\0\0".to_vec();
        put_string(&mut body, text);
        let mut out = vec![b'l', kind, 1, 1];
        out.extend((body.len() as u32).to_le_bytes());
        out.extend([9, 0, 0, 0, 8, 0, 0, 0, 5, 1, b'u', 0, 1, 0, 0, 0]);
        out.extend(body);
        out
    }

    fn state_from(reply: &[&[u8]]) -> Option<String> {
        let line = request(&*reply.concat(), io::sink(), "etcd", &["ActiveState"]).ok()?;
        Some(line.strip_prefix("ActiveState=")?.trim_end().to_owned())
    }

    #[test]
    fn only_a_valid_reply_is_used() {
        let ok = b"OK 0123\r\n".as_slice();
        let active = message(METHOD_RETURN, "active");
        let signal = message(4, "failed");
        assert_eq!(state_from(&[ok, &active]).as_deref(), Some("active"));
        assert_eq!(state_from(&[ok, &signal, &signal, &active]).as_deref(), Some("active"));
        assert_eq!(state_from(&[ok, &message(ERROR, "unknown"), &active]).as_deref(), Some("active"));
        for invalid_reply in [
            [b"REJECTED\r\n".as_slice(), &active],
            [ok, &message(ERROR, "active")],
            [ok, &message(METHOD_RETURN, "active\nUser=root")],
            [ok, &active[..active.len() - 4]],
            [ok, &active[1..]],
            [ok, b""],
        ] {
            assert_eq!(state_from(&invalid_reply), None);
        }
    }

    #[test]
    fn lists_are_printed_as_by_systemctl() {
        let values = |bytes: &[u8]| Body { bytes, at: 0 }.values();
        assert_eq!(values(b"\x02as\0\x0e\0\0\0\x03\0\0\0A=1\0\x01\0\0\0B\0").unwrap(), ["A=1 B"]);
        assert_eq!(values(b"\x02as\0\x08\0\0\0\x03\0\0\0A B\0"), None, "it needs quotes");
        let file = b"\x05a(sb)\0\0\x0c\0\0\0\0\0\0\0\x02\0\0\0/e\0\0\x01\0\0\0";
        assert_eq!(values(file).unwrap(), ["/e (ignore_errors=yes)"]);
        let command =
            b"\x0ea(sasbttttuii)\0\x4c\0\0\0\0\0\0\0\x02\0\0\0/e\0\0\x0e\0\0\0\x02\0\0\0/e\0\0\x01\0\0\0x\0";
        let command = [command.as_slice(), &[0; 2 + 4 + 44]].concat();
        assert_eq!(values(&command).unwrap(), ["{ path=/e ; argv[]=/e x ; }"]);
        assert!((0..command.len()).all(|length| values(&command[..length]).is_none()));
    }

    #[test]
    fn object_paths_are_escaped_as_by_systemd() {
        assert_eq!(object_path("etcd"), "/org/freedesktop/systemd1/unit/etcd_2eservice");
        assert_eq!(object_path("etcd@7.service"), "/org/freedesktop/systemd1/unit/etcd_407_2eservice");
        assert_eq!(object_path("3proxy.socket"), "/org/freedesktop/systemd1/unit/_33proxy_2esocket");
    }

    #[test]
    fn damaged_replies_do_not_panic() {
        let whole = message(METHOD_RETURN, "active");
        for at in 0..whole.len() {
            for value in [0, 1, 0x7f, 0xff] {
                let mut bytes = whole.clone();
                bytes[at] = value;
                state_from(&[b"OK 1\r\n", &bytes]);
                state_from(&[b"OK 1\r\n", &bytes[..at]]);
            }
        }
    }
}
