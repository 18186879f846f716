//! `/etc/shadow`, and the settings in `/etc/login.defs` for new home directories.
//!
//! **Invariant:** password hashes are only used for comparisons, and are never printed.

use quorate_module::{Ctx, Failure};
use quorate_system::process::Output;

/// The fields of a `shadow` line that modules compare.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Shadow {
    /// The password hash, possibly locked with `!`.
    pub password: String,
    /// Minimum number of days between changes of the password.
    pub min: Option<i64>,
    /// Maximum number of days between changes of the password.
    pub max: Option<i64>,
    /// Days of warning before the password expires.
    pub warn: Option<i64>,
    /// Days from the password's expiry until the account is disabled.
    pub inactive: Option<i64>,
    /// The last day of the account, counted from the epoch.
    pub expires: Option<i64>,
}

impl Shadow {
    /// Parses a line of `shadow`. Returns the user's name and the other fields.
    pub fn parse(line: &str) -> Option<(&str, Shadow)> {
        let fields: Vec<_> = line.split(':').collect();
        let number = |at: usize| fields.get(at).and_then(|field| field.parse().ok());
        let shadow = Shadow {
            password: (*fields.get(1)?).to_owned(),
            min: number(3),
            max: number(4),
            warn: number(5),
            inactive: number(6),
            expires: number(7),
        };
        Some((fields[0], shadow))
    }

    /// The fields of a user. `None` if this process may not read the file, or if the user is not in it.
    pub fn of(name: &str) -> Option<Shadow> {
        let text = std::fs::read_to_string("/etc/shadow").ok()?;
        let found = text.lines().filter_map(Shadow::parse).find(|(user, _)| *user == name);
        found.map(|(_, shadow)| shadow)
    }
}

/// Sets a password hash. It is passed through a pipe, so that it is not in the process list.
pub fn set_password(ctx: &Ctx, user: &str, hash: &str) -> Result<Output, Failure> {
    if hash.is_empty() {
        // `chpasswd` refuses an empty hash, which need not be hidden.
        let usermod = ctx.program("usermod")?;
        return ctx.run(&ctx.command([usermod.as_str(), "-p", "", user]));
    }
    let chpasswd = ctx.program("chpasswd")?;
    ctx.run(&ctx.command([chpasswd.as_str(), "-e"]).input(format!("{user}:{hash}\n")).env("LC_ALL", "C"))
}

/// The permission bits of a new home directory, from the umask if there is one, otherwise from `login.defs`.
pub fn home_mode(login_defs: &str, umask: Option<u32>) -> u32 {
    let setting = |name: &str| {
        login_defs.lines().find_map(|line| {
            let mut words = line.split_whitespace();
            (words.next() == Some(name)).then(|| words.next()).flatten().and_then(octal)
        })
    };
    match umask {
        Some(mask) => 0o777 & !mask,
        None => setting("HOME_MODE").unwrap_or_else(|| 0o777 & !setting("UMASK").unwrap_or(0o022)),
    }
}

/// Parses octal text, with or without the prefix `0o`.
pub fn octal(text: &str) -> Option<u32> {
    u32::from_str_radix(text.trim_start_matches("0o"), 8).ok()
}

/// Whether a text does not look like a password hash. `*` and `!`, which disable the account, are accepted.
pub fn looks_unhashed(password: &str) -> bool {
    if matches!(password, "*" | "!" | "*************") {
        return false;
    }
    if password.contains([':', '*', '!']) {
        return true;
    }
    let fields: Vec<_> = password.split('$').collect();
    let [_, scheme, .., last] = fields.as_slice() else { return true };
    if fields.len() < 3 || last.contains(|c: char| !c.is_ascii_alphanumeric() && !"./=".contains(c)) {
        return true;
    }
    match *scheme {
        "1" => last.len() != 22,
        "5" | "y" => last.len() != 43,
        "6" => last.len() != 86,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shadow_lines_are_parsed() {
        let (name, shadow) = Shadow::parse("u2:bad:20778:2:20:5:5:21990:").unwrap();
        assert_eq!((name, shadow.min, shadow.max, shadow.warn), ("u2", Some(2), Some(20), Some(5)));
        assert_eq!((shadow.inactive, shadow.expires), (Some(5), Some(21990)));
        assert_eq!(Shadow::parse("u3:!:20778::::::").unwrap().1.max, None);
        assert!(Shadow::parse("nonsense").is_none());
    }

    #[test]
    fn home_mode_follows_the_settings() {
        for (defs, umask, expected) in [
            ("", None, 0o755),
            ("UMASK\t\t022\n#HOME_MODE 0700\n", None, 0o755),
            ("UMASK 027\n", None, 0o750),
            ("UMASK 022\nHOME_MODE\t0700\n", None, 0o700),
            ("HOME_MODE 0700\n", Some(0o077), 0o700),
            ("HOME_MODE 0700\n", Some(0o022), 0o755),
        ] {
            assert_eq!(home_mode(defs, umask), expected, "{defs:?}");
        }
    }

    #[test]
    fn passwords_without_hash_are_detected() {
        let sha512 = format!("$6$saltsalt${}", "x".repeat(86));
        for (password, expected) in [
            ("*", false),
            ("!", false),
            ("secret", true),
            ("$6$abc$def", true),
            ("a:b", true),
            (sha512.as_str(), false),
        ] {
            assert_eq!(looks_unhashed(password), expected, "{password}");
        }
    }
}
