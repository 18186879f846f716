//! `quorate etcdctl`: runs etcdctl on the host of a member, with the certificates and endpoints configured there.
//!
//! In: options of `quorate run` that select the inventory and the host, then the arguments for etcdctl, and standard
//! input if etcdctl reads it. Out: the arguments for `quorate run`.
//!
//! **Invariant:** command lines on the host, which every user there can read, contain no password.

use quorate_agent::system::shlex::quote;
use quorate_value::{Value, dict, str_repr, to_json};
use std::io::{IsTerminal as _, Read as _};

/// The options that may come before the arguments for etcdctl. Each takes a value.
const OWN_OPTIONS: [&str; 4] = ["-i", "--inventory", "-l", "--limit"];
const USAGE: &str = "quorate etcdctl [-i INVENTORY] [-l HOST] ARGS…: runs etcdctl on the host of a member, by default the first one that answers\n\nExamples:\n  quorate etcdctl member list\n  quorate etcdctl get --prefix /app/\n  quorate etcdctl -l 10.0.0.12 endpoint status";

/// Runs the command and returns its exit status.
pub(super) fn main(args: &[String]) -> u8 {
    let input = || {
        let mut text = String::new();
        let mut stdin = std::io::stdin();
        (!stdin.is_terminal() && stdin.read_to_string(&mut text).is_ok()).then_some(text)
    };
    let Some(mut words) = words(args, input) else {
        crate::report::display::out(USAGE);
        return super::status::DONE;
    };
    let mut code = super::adhoc::main(&words, false);
    // if the host is unreachable, try those of the next members
    for host in 1..3 {
        if code != super::status::UNREACHABLE || !words[0].ends_with(']') {
            break;
        }
        words[0] = format!("etcd[{host}]");
        code = super::adhoc::main(&words, false);
    }
    code
}

/// The arguments for `quorate run`; `None` if the usage is to be printed.
fn words(args: &[String], input: impl FnOnce() -> Option<String>) -> Option<Vec<String>> {
    let mut own = 0;
    while args.get(own).is_some_and(|word| OWN_OPTIONS.contains(&word.as_str())) {
        own += 2;
    }
    let (own, for_etcdctl) = args.split_at(own.min(args.len()));
    if for_etcdctl.is_empty() || for_etcdctl[0] == "--help" || for_etcdctl[0] == "-h" {
        return None;
    }
    let limited = own.iter().any(|word| word == "-l" || word == "--limit");
    let mut call = Call::of(for_etcdctl);
    if call.input.is_none() && call.reads_input() {
        call.input = input();
    }
    let for_etcdctl: Vec<String> = call.words.iter().map(|word| quote_for_template(word)).collect();
    let logins: String =
        call.logins.iter().map(|(name, _)| format!("read -r {name}; export {name}; ")).collect();
    // this file sets the endpoints and certificates; without it, etcdctl uses its defaults
    let command = format!(
        "[ ! -e /etc/profile.d/etcdctl.sh ] || . /etc/profile.d/etcdctl.sh; {logins}etcdctl {}",
        for_etcdctl.join(" ")
    );
    let mut words = vec![if limited { "etcd" } else { "etcd[0]" }.to_owned()];
    words.extend_from_slice(own);
    words.extend(["-b", "-m", "shell", "-a"].map(str::to_owned));
    let lines: String = call.logins.iter().map(|(_, login)| format!("{login}\n")).collect();
    let input = lines + call.input.as_deref().unwrap_or_default();
    words.push(if input.is_empty() {
        command
    } else {
        // a string in an expression, so that braces in the input are not taken for a template
        let stdin = format!("{{{{ {} }}}}", str_repr(&input));
        to_json(&Value::from(dict! {"cmd" => command, "stdin" => stdin, "stdin_add_newline" => false}))
    });
    Some(words)
}

/// The arguments, the login and the standard input of etcdctl.
struct Call {
    words: Vec<String>,
    /// Environment variables that replace the options with a login.
    logins: Vec<(&'static str, String)>,
    input: Option<String>,
}

impl Call {
    /// Moves passwords from the arguments to the environment and to standard input.
    fn of(words: &[String]) -> Self {
        let mut call = Call { words: Vec::new(), logins: Vec::new(), input: None };
        let mut rest = words.iter();
        while let Some(word) = rest.next() {
            let (option, value) =
                word.split_once('=').map_or((word.as_str(), None), |(option, value)| (option, Some(value)));
            let name = match option {
                "--user" => "ETCDCTL_USER",
                "--password" => "ETCDCTL_PASSWORD",
                _ => {
                    call.words.push(word.clone());
                    continue;
                }
            };
            if let Some(login) = value.map(str::to_owned).or_else(|| rest.next().cloned()) {
                let password = login.split_once(':').map_or(login.as_str(), |(_, password)| password);
                if option == "--password" || login.contains(':') {
                    crate::secrets::register_password(password);
                }
                call.logins.push((name, login));
            }
        }
        // etcdctl 3.4 has no variable for `--password` alone
        if let [("ETCDCTL_USER", user), ("ETCDCTL_PASSWORD", password)]
        | [("ETCDCTL_PASSWORD", password), ("ETCDCTL_USER", user)] = &call.logins[..]
        {
            call.logins = vec![("ETCDCTL_USER", format!("{user}:{password}"))];
        }
        // `user add NAME:PASSWORD`
        let at = call.words.windows(2).position(|pair| pair == ["user", "add"]);
        let new = at.and_then(|at| call.words[at + 2..].iter_mut().find(|word| !word.starts_with('-')));
        if let Some((name, password)) = new.as_ref().and_then(|new| new.split_once(':')) {
            let (name, password) = (name.to_owned(), password.to_owned());
            crate::secrets::register_password(&password);
            new.into_iter().for_each(|new| new.clone_from(&name));
            call.words.push("--interactive=false".into());
            call.input = Some(password + "\n");
        }
        call
    }

    /// Whether etcdctl reads its standard input: passwords, transactions, and the value of `put KEY`.
    fn reads_input(&self) -> bool {
        let plain: Vec<&str> =
            self.words.iter().map(String::as_str).filter(|word| !word.starts_with('-')).collect();
        self.words.iter().any(|word| word == "--interactive=false")
            || plain.contains(&"txn")
            || matches!(plain[..], ["put", _])
    }
}

/// Quotes a word so that neither the shell nor a template changes it: the quotes end and begin again between two
/// braces.
fn quote_for_template(word: &str) -> String {
    quote(word).replace("{{", "{''{").replace("{%", "{''%").replace("{#", "{''#")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run_args(line: &[&str]) -> Option<Vec<String>> {
        words(&line.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>(), || Some("typed {{ in".into()))
    }

    #[test]
    fn words_after_the_options_are_for_etcdctl() {
        let words = run_args(&["-i", "prod.yml", "get", "--prefix", "/a b/"]).unwrap();
        assert_eq!(words[..3], ["etcd[0]", "-i", "prod.yml"]);
        assert!(words.last().unwrap().ends_with("; etcdctl get --prefix '/a b/'"), "{words:?}");
        assert_eq!(quote_for_template("{{ a }}{% b %}"), "'{''{ a }}{''% b %}'");
        assert_eq!(run_args(&["-l", "h2", "member", "list"]).unwrap()[..3], ["etcd", "-l", "h2"]);
        assert!(run_args(&[]).is_none() && run_args(&["-i", "prod.yml"]).is_none());
    }

    #[test]
    fn passwords_are_not_in_the_command_line() {
        for (line, command, stdin) in [
            (
                &["--user=me:s3cret", "get", "k"][..],
                "read -r ETCDCTL_USER; export ETCDCTL_USER; etcdctl get k",
                "me:s3cret\n",
            ),
            (
                &["--user", "me", "--password", "s3cret", "get", "k"],
                "; read -r ETCDCTL_USER; export ETCDCTL_USER; etcdctl get k",
                "me:s3cret\n",
            ),
            (&["user", "add", "new:s3cret"], "etcdctl user add new --interactive=false", "s3cret\n"),
            (
                &["user", "passwd", "me", "--interactive=false"],
                "etcdctl user passwd me --interactive=false",
                "typed {{ in",
            ),
            (&["put", "k"], "etcdctl put k", "typed {{ in"),
        ] {
            let last = run_args(line).unwrap().pop().unwrap();
            let args = quorate_value::from_json_str(&last).unwrap();
            let text = |name: &str| args.as_dict().unwrap().get(name).map(quorate_value::str_of).unwrap();
            assert!(text("cmd").ends_with(command) && !text("cmd").contains("s3cret"), "{last}");
            assert_eq!(text("stdin"), format!("{{{{ {} }}}}", str_repr(stdin)));
        }
        assert!(run_args(&["put", "k", "v"]).unwrap().pop().unwrap().ends_with("; etcdctl put k v"));
    }
}
