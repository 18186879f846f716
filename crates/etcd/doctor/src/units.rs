//! Numbers as findings show them.

pub(crate) const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
pub(crate) const DAY: i64 = 86_400;

/// Formats a number of bytes, with at least two digits: `512 B`, `1.5 KiB`, `20 MiB`, `12.0 GiB`.
pub fn size(bytes: u64) -> String {
    let (unit, name) = match bytes {
        0..1024 => return format!("{bytes} B"),
        1024..MIB => (1024, "KiB"),
        MIB..GIB => (MIB, "MiB"),
        _ => (GIB, "GiB"),
    };
    if bytes < 10 * unit || unit == GIB {
        format!("{:.1} {name}", bytes as f64 / unit as f64)
    } else {
        format!("{} {name}", bytes / unit)
    }
}

pub(crate) fn ms(ms: f64) -> String {
    format!("{ms:.*} ms", usize::from(ms < 0.95))
}

pub(crate) fn span(seconds: f64) -> String {
    match seconds as u64 {
        0..10 => format!("{seconds:.1} s"),
        seconds @ 10..120 => format!("{seconds} s"),
        seconds @ 120..7200 => format!("{} min", seconds / 60),
        seconds @ 7200..172_800 => format!("{} h", seconds / 3600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

pub(crate) fn percent(share: f64) -> String {
    format!("{:.0} %", share * 100.0)
}

pub(crate) fn date(time: i64) -> String {
    jiff::Timestamp::from_second(time)
        .map_or_else(|_| time.to_string(), |it| it.strftime("%Y-%m-%d").to_string())
}

#[cfg(test)]
mod tests {
    #[test]
    fn sizes_have_at_least_two_digits() {
        let sizes = [1023, 1536, 20 << 10, 3 << 19, 1023 << 20, 12 << 30].map(super::size);
        assert_eq!(sizes, ["1023 B", "1.5 KiB", "20 KiB", "1.5 MiB", "1023 MiB", "12.0 GiB"]);
    }
}
