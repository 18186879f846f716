//! Writes to standard output and standard error, which no other part of Quorate does. Also finds the size of the
//! terminal, and whether to use colours.

use crate::delivery;
use std::collections::HashSet;
use std::io::Write as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};

/// The meaning of text, which determines its colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Tone {
    /// Text without a colour.
    Plain,
    /// A success.
    Ok,
    /// A change.
    Changed,
    /// Something that was skipped.
    Skipped,
    /// A failure.
    Error,
    /// A warning.
    Warning,
    /// Additional details.
    Verbose,
    /// Removed lines of a diff.
    DiffMinus,
    /// Added lines of a diff.
    DiffPlus,
    /// Line numbers in a diff.
    DiffLines,
}

/// The look of the output.
#[derive(Debug, Clone, Copy)]
pub struct OutputStyle {
    /// Whether to use colours.
    pub colour: bool,
    /// The width of a banner, in columns.
    pub columns: usize,
}

/// Whether this program prints colours. If not, colour codes in its output are from a host, and are removed.
static HAS_COLOURS: AtomicBool = AtomicBool::new(false);

impl OutputStyle {
    /// Detects the look for standard output. Colours are used on a terminal unless `no_colour` is set, and always with
    /// `force`.
    pub fn detect(no_colour: bool, force: bool) -> Self {
        use std::io::IsTerminal as _;
        let terminal = std::io::stdout().is_terminal();
        let columns = terminal
            .then(|| {
                rustix::termios::tcgetwinsize(std::io::stdout()).ok().map(|size| usize::from(size.ws_col))
            })
            .flatten()
            .unwrap_or(0);
        let colour = force || (terminal && !no_colour);
        HAS_COLOURS.fetch_or(colour, Ordering::Relaxed);
        OutputStyle { colour, columns: columns.saturating_sub(1).max(79) }
    }

    /// Adds the colour for a tone, to each line separately. Without colours, the text stays as it is.
    pub fn paint(&self, tone: Tone, text: &str) -> String {
        let code = match tone {
            Tone::Plain => return text.to_owned(),
            Tone::Ok | Tone::DiffPlus => "0;32",
            Tone::Changed => "0;33",
            Tone::Skipped | Tone::DiffLines => "0;36",
            Tone::Error | Tone::DiffMinus => "0;31",
            Tone::Warning => "1;35",
            Tone::Verbose => "0;34",
        };
        if !self.colour {
            return text.to_owned();
        }
        let painted: Vec<String> =
            text.split('\n').map(|line| format!("\x1b[{code}m{line}\x1b[0m")).collect();
        painted.join("\n")
    }
}

/// The lines that stay below the scrolling output.
#[derive(Default)]
struct Region {
    /// The lines to show.
    lines: Vec<String>,
    /// The lines that are on the screen.
    drawn: Vec<String>,
    /// Whether a prompt is open. The region is not drawn then.
    asking: bool,
}

static REGION: Mutex<Region> = Mutex::new(Region { lines: Vec::new(), drawn: Vec::new(), asking: false });

/// Whether the final message has been printed. Nothing may be printed after it.
static SILENT: AtomicBool = AtomicBool::new(false);

/// Prints a final message and suppresses all later output. For a program that ends at once: errors that this causes are
/// not reported.
pub fn last_words(text: &str) {
    let text = displayable(&crate::secrets::scrub(text)).into_owned();
    let mut region = lock_region();
    let drawn = std::mem::take(&mut region.drawn);
    if !drawn.is_empty() {
        let mut stdout = std::io::stdout().lock();
        write!(stdout, "{}", erase_sequence(&drawn, size().0)).and_then(|()| stdout.flush()).ok();
    }
    writeln!(std::io::stderr().lock(), "{text}").ok();
    log(&text);
    SILENT.store(true, Ordering::Relaxed);
}

fn is_silent() -> bool {
    SILENT.load(Ordering::Relaxed)
}

fn lock_region() -> std::sync::MutexGuard<'static, Region> {
    REGION.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}

/// The control sequence that erases the region. It depends on the current width: after a resize, terminals wrap long
/// lines again.
pub(super) fn erase_sequence(drawn: &[String], columns: usize) -> String {
    use unicode_width::UnicodeWidthStr as _;
    if drawn.is_empty() {
        return String::new();
    }
    let rows: usize = drawn.iter().map(|line| line.width().div_ceil(columns.max(1)).max(1)).sum();
    if rows > 1 { format!("\x1b[{}A\r\x1b[J", rows - 1) } else { "\r\x1b[J".to_owned() }
}

/// Draws these lines below all other output, until the next call. An empty list removes them.
pub fn region(lines: Vec<String>) {
    let mut region = lock_region();
    region.lines = lines;
    if is_silent() || region.asking || (region.lines.is_empty() && region.drawn.is_empty()) {
        return;
    }
    // synchronised output (mode 2026): the terminal shows the whole change at once, without flicker
    let mut text = String::from("\x1b[?2026h");
    text.push_str(&erase_sequence(&region.drawn, size().0));
    text.push_str(
        &region.lines.iter().map(|line| escape_control_characters(line)).collect::<Vec<_>>().join("\n"),
    );
    text.push_str("\x1b[?2026l");
    let region = &mut *region;
    region.drawn.clone_from(&region.lines);
    let mut stdout = std::io::stdout().lock();
    write!(stdout, "{text}").and_then(|()| stdout.flush()).ok();
}

/// Columns and rows of the terminal; 80 and 24 if they are unknown.
pub fn size() -> (usize, usize) {
    rustix::termios::tcgetwinsize(std::io::stdout()).ok().filter(|size| size.ws_col > 0).map_or(
        (80, 24),
        |size| {
            // a pseudo-terminal may report a height of 0
            let rows = if size.ws_row == 0 { 24 } else { usize::from(size.ws_row).max(2) };
            (usize::from(size.ws_col), rows)
        },
    )
}

/// Whether the locale uses UTF-8, so that characters outside ASCII can be shown.
pub fn unicode() -> bool {
    ["LC_ALL", "LC_CTYPE", "LANG"]
        .iter()
        .find_map(|name| crate::environment(name).filter(|value| !value.is_empty()))
        .is_some_and(|value| {
            let value = value.to_lowercase();
            value.contains("utf-8") || value.contains("utf8")
        })
}

/// Erases the region, calls `print`, and draws the region again below the new output.
fn print_above_region(print: impl FnOnce()) {
    let mut region = lock_region();
    if is_silent() {
        return;
    }
    let drawn = std::mem::take(&mut region.drawn);
    let there = !drawn.is_empty();
    if there {
        let mut stdout = std::io::stdout().lock();
        write!(stdout, "\x1b[?2026h{}", erase_sequence(&drawn, size().0)).ok();
        // `print` may write to the other stream
        stdout.flush().ok();
    }
    print();
    region.asking = false;
    if there {
        let mut stdout = std::io::stdout().lock();
        write!(stdout, "{}\x1b[?2026l", drawn.join("\n")).and_then(|()| stdout.flush()).ok();
        region.drawn = drawn;
    }
}

/// Writes one or more lines to standard output, with secrets masked. [`delivery`] reports a failed write.
pub fn out(text: &str) {
    let text = &*displayable(&crate::secrets::scrub(text)).into_owned();
    line(text);
    log(text);
}

/// Writes text to standard output without masking secrets, since the user has asked for them. It is not written to the
/// log.
pub fn out_with_secrets(text: &str) {
    line(&displayable(text));
}

/// Prints a line about an event. Secrets from hosts are masked already, by [`Event::sanitize`](super::Event::sanitize).
pub(crate) fn event_out(text: &str) {
    masked_out(&crate::secrets::scrub_own(text));
}

/// Prints text in which all secrets are masked already.
pub(crate) fn masked_out(text: &str) {
    let text = &*displayable(text);
    line(text);
    log(text);
}

/// Writes a control sequence for a program that reads standard output. It is neither masked nor logged.
pub(crate) fn control(sequence: &str) {
    out_bytes(sequence.as_bytes());
}

/// Writes the content of a file that the user has asked for to standard output. It is not masked, escaped or logged.
pub fn out_bytes(bytes: &[u8]) {
    print_above_region(|| {
        let mut stdout = std::io::stdout().lock();
        delivery::note("standard output", &stdout.write_all(bytes).and_then(|()| stdout.flush()));
    });
}

fn line(text: &str) {
    print_above_region(|| {
        let mut stdout = std::io::stdout().lock();
        delivery::note("standard output", &writeln!(stdout, "{text}").and_then(|()| stdout.flush()));
    });
}

/// Whether a question waits for its answer.
pub fn is_asking() -> bool {
    lock_region().asking
}

/// Prints a question. The cursor stays on its line.
pub fn prompt(text: &str) {
    let mut region = lock_region();
    let drawn = std::mem::take(&mut region.drawn);
    region.asking = true;
    let mut stdout = std::io::stdout().lock();
    let text = crate::secrets::scrub(text);
    let text = escape_control_characters(&text);
    write!(stdout, "{}{text}", erase_sequence(&drawn, size().0)).and_then(|()| stdout.flush()).ok();
}

/// Escapes control characters for all output, including pipes and logs, since their content will be shown on a terminal
/// at some time. Bytes that are not UTF-8 become question marks.
fn displayable(text: &str) -> std::borrow::Cow<'_, str> {
    use quorate_value::raw;
    if !raw::has_invalid_bytes(text) {
        return escape_control_characters(text);
    }
    warning("Non UTF-8 encoded data replaced with \"?\" while displaying text to stdout/stderr.");
    let text: String = text.chars().map(|c| if raw::byte_of(c).is_some() { '?' } else { c }).collect();
    escape_control_characters(&text).into_owned().into()
}

/// Escapes all control characters, including colour codes. For names and output of hosts.
pub fn escape_controls(text: &str) -> std::borrow::Cow<'_, str> {
    if text.chars().all(is_printable) {
        return text.into();
    }
    let mut out = String::with_capacity(text.len());
    for c in text.replace("\r\n", "\n").chars() {
        push_escaped(&mut out, c);
    }
    out.into()
}

/// Like [`escape_controls`], but also escapes line ends. For names and warnings, which take one line of output: with a line
/// end in them, a host could forge lines.
pub fn one_line(text: &str) -> std::borrow::Cow<'_, str> {
    let text = text.trim_end_matches(['\n', '\r']);
    let ends = ['\n', '\u{2028}', '\u{2029}'];
    if !text.contains(ends) {
        return escape_controls(text);
    }
    escape_controls(text)
        .replace('\n', "\u{240a}")
        .replace('\u{2028}', "\\u2028")
        .replace('\u{2029}', "\\u2029")
        .into()
}

/// Whether a character can be printed as it is. Control characters for the text direction cannot: they show words in
/// another order than the one in which programs read them.
pub fn is_printable(c: char) -> bool {
    match c {
        '\n' | '\t' => true,
        '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => false,
        c => !c.is_control(),
    }
}

/// Appends a character, or a visible replacement if it is a control character.
fn push_escaped(out: &mut String, c: char) {
    match c {
        c if is_printable(c) => out.push(c),
        // U+2400 to U+241F are the symbols for the control characters 0 to 31
        '\0'..='\x1f' => out.extend(char::from_u32(0x2400 + u32::from(c))),
        // as in JSON, where this means the same character
        c => out.push_str(&format!("\\u{:04x}", u32::from(c))),
    }
}

/// Escapes control characters except for line ends and colours. Output of a host must not be able to move the cursor
/// over earlier output, set the terminal's title, or make the terminal send input.
fn escape_control_characters(text: &str) -> std::borrow::Cow<'_, str> {
    escape_except_colours(text, HAS_COLOURS.load(Ordering::Relaxed))
}

/// Escapes control characters except for line ends. Colour codes are kept or removed.
fn escape_except_colours(text: &str, keep_colours: bool) -> std::borrow::Cow<'_, str> {
    if text.chars().all(is_printable) {
        return text.into();
    }
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(c) = rest.chars().next() {
        if let Some(length) = colour_code_length(rest) {
            if keep_colours {
                out.push_str(&rest[..length]);
            }
            rest = &rest[length..];
            continue;
        }
        match c {
            // a line end of Windows
            '\r' if rest[1..].starts_with('\n') => out.push(c),
            c => push_escaped(&mut out, c),
        }
        rest = &rest[c.len_utf8()..];
    }
    out.into()
}

/// The length of the colour code at the start of the text: `ESC [ … m`. `None` if there is none, or if it would hide
/// text.
fn colour_code_length(text: &str) -> Option<usize> {
    let code = text.strip_prefix("\x1b[")?;
    let end = code.find(|c: char| !c.is_ascii_digit() && c != ';')?;
    let mut numbers = code[..end].split(';').map(|number| number.trim_start_matches('0'));
    while let Some(number) = numbers.next() {
        match number {
            "8" => return None,
            // a colour as `5;NUMBER` or `2;RED;GREEN;BLUE`
            "38" | "48" => {
                let more = if numbers.next() == Some("5") { 1 } else { 3 };
                numbers.by_ref().take(more).for_each(drop);
            }
            _ => {}
        }
    }
    code[end..].starts_with('m').then_some(end + 3)
}

/// Writes one or more lines to standard error, with secrets masked.
pub fn err(text: &str) {
    err_masked(&crate::secrets::scrub(text));
}

/// Like [`err`], for a line about an event; see [`event_out`].
pub(crate) fn event_err(text: &str) {
    err_masked(&crate::secrets::scrub_own(text));
}

fn err_masked(text: &str) {
    let text = &*displayable(text).into_owned();
    print_above_region(|| {
        let mut stderr = std::io::stderr().lock();
        delivery::note("standard error", &writeln!(stderr, "{text}"));
    });
    log(text);
}

/// Prints `[WARNING]: …` on standard error. Each text is printed only once.
pub fn warning(text: &str) {
    static SEEN: OnceLock<Mutex<HashSet<String>>> = OnceLock::new();
    let seen = SEEN.get_or_init(Mutex::default);
    if seen.lock().expect("no panic while printing").insert(text.to_owned()) {
        err(&OutputStyle::detect(true, false)
            .paint(Tone::Warning, &format!("[WARNING]: {}", escape_controls(text))));
    }
}

static LOG: OnceLock<Mutex<std::fs::File>> = OnceLock::new();

/// Writes all output to this file, too (`log_path`).
pub fn log_to(path: &std::path::Path) -> std::io::Result<()> {
    let file = super::file::open(path, super::file::IfExists::Append)?;
    LOG.set(Mutex::new(file)).ok();
    Ok(())
}

/// Writes a record to the log: time, process, user, level and message.
pub fn log(text: &str) {
    let Some(file) = LOG.get() else { return };
    let now = std::time::SystemTime::now();
    let millis = now.duration_since(std::time::UNIX_EPOCH).unwrap_or_default().subsec_millis();
    let level = if text.starts_with("[ERROR]") {
        "ERROR"
    } else if text.starts_with("[WARNING]") {
        "WARNING"
    } else {
        "INFO"
    };
    let user = quorate_system::users::current().map_or_default(|user| user.name);
    let text = escape_except_colours(text, false);
    let text = text.trim_start_matches('\n');
    if text.is_empty() {
        return;
    }
    let head = format!(
        "{},{millis:03} p={} u={user} n=ansible {level}| ",
        quorate_system::clock::format(now, "%Y-%m-%d %H:%M:%S"),
        std::process::id(),
    );
    let written =
        writeln!(file.lock().expect("no panic while printing"), "{}", format_log_record(&head, text));
    delivery::note("the file of `log_path`", &written);
}

/// Formats a message as a log record. A line in it that looks like the start of a record gets the message's own header,
/// so that programs do not take it for a separate record.
fn format_log_record(head: &str, text: &str) -> String {
    let mut record = head.to_owned();
    for (number, line) in text.split('\n').enumerate() {
        if number > 0 {
            record.push('\n');
            if line.contains("n=ansible") {
                record.push_str(head);
            }
        }
        record.push_str(line);
    }
    record
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terminal_control_sequences_are_escaped() {
        for (text, shown) in [
            ("plain\ttext\nhere ü", "plain\ttext\nhere ü"),
            ("\x1b[0;31mred\x1b[0m", "\x1b[0;31mred\x1b[0m"),
            ("\x1b[1;38;5;8mgrey\x1b[48;2;8;8;8m\x1b[m", "\x1b[1;38;5;8mgrey\x1b[48;2;8;8;8m\x1b[m"),
            ("\x1b[8mhidden \x1b[0;08m", "␛[8mhidden ␛[0;08m"),
            ("a\x1b[2Jb", "a␛[2Jb"),
            ("\x1b]0;title\x07", "␛]0;title␇"),
            ("over\rwritten", "over␍written"),
            ("dos\r\n", "dos\r\n"),
            ("\x1b[31", "␛[31"),
            ("\u{9b}2J\u{7f}", "\\u009b2J\\u007f"),
            ("a\u{202e}b\u{2066}c", "a\\u202eb\\u2066c"),
            ("عربي עברית", "عربي עברית"),
        ] {
            assert_eq!(escape_except_colours(text, true), shown);
        }
        assert_eq!(displayable("\x1b[30;40mblack\x1b[0m \x1b[2J"), "black ␛[2J", "without a terminal");
        assert_eq!(escape_controls("a\x1b[31mred\r\nb\tc"), "a␛[31mred\nb\tc", "nor coloured by a host");
    }

    #[test]
    fn no_text_brings_control_sequences_into_output() {
        // invalid UTF-8 is represented by characters of the last private use plane, which a host can also send as such
        for beside in ["", "\u{10ff80}", "\u{10ffff}", "\u{10ff00}", "ü", "\x1b[0m"] {
            for control in
                ["\x1b]0;title\x07", "\x1b[2J", "\u{9b}2J", "\x08", "\r", "\u{7f}", "\u{202e}", "\x1b"]
            {
                for text in [format!("{beside}{control}x"), format!("{control}{beside}")] {
                    let shown = displayable(&text).replace("\x1b[0m", "");
                    assert!(shown.chars().all(is_printable), "{text:?}: {shown:?}");
                }
            }
        }
    }

    #[test]
    fn name_with_line_ends_is_one_line() {
        for (name, shown) in [
            ("h1", "h1"),
            ("h1\nok: [h9]", "h1␊ok: [h9]"),
            ("h1\r\n\x1b[31mh2\u{2028}h3\n", "h1␊␛[31mh2\\u2028h3"),
        ] {
            assert_eq!(one_line(name), shown);
            assert_eq!(one_line(&one_line(name)), shown);
        }
    }

    #[test]
    fn hosts_cannot_forge_log_records() {
        let head = "2026-12-23 05:40:07,583 p=7 u=root n=ansible INFO| ";
        assert_eq!(format_log_record(head, "{\n    \"a\": 1\n}"), format!("{head}{{\n    \"a\": 1\n}}"));
        let forged = "2026-12-23 05:40:07,600 p=7 u=root n=ansible INFO| ok: [h1]";
        assert_eq!(format_log_record(head, &format!("x\n{forged}")), format!("{head}x\n{head}{forged}"));
    }
}
