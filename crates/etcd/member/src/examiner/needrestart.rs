//! Whether needrestart restarts a unit without asking, after apt has replaced one of its libraries.

use super::{entries, text};

pub(super) fn restarts(unit: &str) -> bool {
    if !std::path::Path::new("/usr/sbin/needrestart").exists() {
        return false;
    }
    let mut settings = vec![text("/etc/needrestart/needrestart.conf")];
    let additions = entries("/etc/needrestart/conf.d").into_iter();
    settings.extend(additions.filter(|path| path.extension().is_some_and(|end| end == "conf")).map(text));
    is_automatic(&settings.join("\n"), &text("/etc/apt/apt.conf.d/99needrestart"), unit)
}

/// The settings are a program in Perl, which is not run. A line that names the unit counts as a decision about it.
fn is_automatic(settings: &str, apt_hook: &str, unit: &str) -> bool {
    let mut lines = settings.lines().map(|line| line.split('#').next().unwrap_or_default().trim());
    let letters = |text: &str| text.replace(|c: char| !c.is_ascii_alphanumeric(), "");
    if lines.clone().any(|line| letters(line).contains(&letters(unit))) {
        return false;
    }
    match lines.rfind(|line| line.starts_with("$nrconf{restart}")) {
        Some(mode) => mode.contains("'a'") || mode.contains("\"a\""),
        // Ubuntu's mode, which applies unless one is set.
        None => apt_hook.contains("-m u"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unit_is_restarted_in_an_automatic_mode_unless_it_is_exempt() {
        let ubuntu = "apt-pinvoke -m u || true";
        assert!(is_automatic("#$nrconf{restart} = 'i'; # etcd", ubuntu, "etcd"));
        assert!(is_automatic("$nrconf{restart} = 'a';", "", "etcd"));
        assert!(!is_automatic("", "apt-pinvoke || true", "etcd"));
        assert!(!is_automatic("$nrconf{restart} = 'l';", ubuntu, "etcd"));
        assert!(!is_automatic("$nrconf{override_rc}{qr(^etcd)} = 0;", ubuntu, "etcd"));
    }
}
