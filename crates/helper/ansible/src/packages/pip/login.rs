//! Passes URLs with a login to `pip` through its environment and its standard input, since every user of a host can
//! read the arguments of a process.
//!
//! In: the arguments. Out: the arguments without logins, environment variables, and the lines of a requirements file.

use super::super::git::login::UrlLogin;
use crate::network::web::has_login;
use quorate_module::Ctx;
use quorate_system::process::Command;

/// The names of an option that can have a URL, the environment variable that replaces it, and the beginning of its line
/// in a requirements file. Options that add to a list have no variable, since it would replace the list in `pip.conf`.
type UrlOption = (&'static [&'static str], Option<&'static str>, Option<&'static str>);

const OPTIONS: [UrlOption; 7] = [
    (&["-i", "--index-url", "--pypi-url"], Some("PIP_INDEX_URL"), Some("--index-url ")),
    (&["--proxy"], Some("PIP_PROXY"), None),
    (&["--extra-index-url"], None, Some("--extra-index-url ")),
    (&["-f", "--find-links"], None, Some("--find-links ")),
    (&["-r", "--requirement"], None, Some("-r ")),
    (&["-c", "--constraint"], None, Some("-c ")),
    (&["-e", "--editable"], None, Some("-e ")),
];

/// Arguments of `pip` whose logins are elsewhere.
#[derive(Default)]
pub(super) struct PipArguments {
    words: Vec<String>,
    variables: Vec<(&'static str, String)>,
    requirements: String,
    git: Option<UrlLogin>,
}

impl PipArguments {
    pub(super) fn of(words: &[String]) -> Self {
        let mut all = PipArguments::default();
        // with this option, `pip` ignores its environment variables
        let isolated = words.iter().any(|word| word == "--isolated");
        let mut words = words.iter();
        while let Some(word) = words.next() {
            let names = || OPTIONS.iter().flat_map(|(names, ..)| names.iter().copied());
            let joined = names().find_map(|name| {
                let value = word.strip_prefix(name)?;
                if name.starts_with("--") {
                    value.strip_prefix('=')
                } else {
                    Some(value).filter(|it| !it.is_empty())
                }
                .map(|value| (name, value))
            });
            let (name, value, parts) = match (joined, names().find(|name| name == word)) {
                (Some((name, value)), _) => (name, value, vec![word]),
                (None, Some(name)) => match words.next() {
                    Some(value) => (name, value.as_str(), vec![word, value]),
                    None => ("", word.as_str(), vec![word]),
                },
                (None, None) => ("", word.as_str(), vec![word]),
            };
            if !all.hide(name, value, isolated) {
                all.words.extend(parts.into_iter().cloned());
            }
        }
        all
    }

    /// Moves a URL with a login to its other place. Returns false if it has no login, or no other place.
    fn hide(&mut self, option: &str, value: &str, isolated: bool) -> bool {
        if !has_login(value) {
            return false;
        }
        let value = self.without_git_login(value);
        // without an option, the value is a package
        let known = OPTIONS.iter().find(|(names, ..)| names.contains(&option));
        let (variable, line) = known.map_or((None, Some("")), |(_, variable, line)| (*variable, *line));
        match (variable.filter(|_| !isolated), line) {
            (Some(variable), _) => self.variables.push((variable, value)),
            (None, Some(line)) => self.requirements += &format!("{line}{value}\n"),
            (None, None) => return false,
        }
        true
    }

    /// Removes the login of a `git+https` URL, which `pip` would pass to `git` as an argument. `git` gets it from its
    /// environment, which has room for one login.
    fn without_git_login(&mut self, value: &str) -> String {
        let Some(at) = value.find("git+http").map(|at| at + 4) else { return value.to_owned() };
        let Some(login) = UrlLogin::of(&value[at..]) else { return value.to_owned() };
        if self.git.as_ref().is_some_and(|other| !other.has_same_server(&login)) {
            return value.to_owned();
        }
        let bare = format!("{}{}", &value[..at], login.url);
        self.git = Some(login);
        bare
    }

    /// Adds the arguments to a command, and sets its environment and its input.
    pub(super) fn pass_to(self, command: Command, ctx: &Ctx) -> Command {
        let mut command = command.args(self.words);
        for (name, value) in self.variables {
            command = command.env(name, value);
        }
        if let Some(login) = self.git {
            command = login.pass_to(command, ctx.env("GIT_CONFIG_PARAMETERS"));
        }
        if self.requirements.is_empty() {
            return command;
        }
        command.args(["-r", "/dev/stdin"]).input(self.requirements)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_with_a_login_are_not_arguments() {
        let hidden = |line: &str| {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            let found = PipArguments::of(&words);
            let variables: Vec<String> =
                found.variables.iter().map(|(name, url)| format!("{name}={url}")).collect();
            (found.words.join(" "), variables.join(" "), found.requirements)
        };
        let (url, plain) = ("https://joe:pw@h/simple", "https://h/simple");
        for (line, words, variables, requirements) in [
            (
                format!("install -i {plain} -U x"),
                format!("install -i {plain} -U x"),
                String::new(),
                String::new(),
            ),
            (
                format!("install -i {url} x"),
                "install x".into(),
                format!("PIP_INDEX_URL={url}"),
                String::new(),
            ),
            (
                format!("install --index-url={url} x"),
                "install x".into(),
                format!("PIP_INDEX_URL={url}"),
                String::new(),
            ),
            (
                format!("install --proxy {url} x"),
                "install x".into(),
                format!("PIP_PROXY={url}"),
                String::new(),
            ),
            (
                format!("install --isolated -i{url} x"),
                "install --isolated x".into(),
                String::new(),
                format!("--index-url {url}\n"),
            ),
            (
                format!("install --extra-index-url {url} -f{url} -U {url}/x.whl"),
                "install -U".into(),
                String::new(),
                format!("--extra-index-url {url}\n--find-links {url}\n{url}/x.whl\n"),
            ),
            (
                "install -e git+https://T0ken@h/x.git@v1#egg=x git+ssh://git@h/y".into(),
                "install git+ssh://git@h/y".into(),
                String::new(),
                "-e git+https://h/x.git@v1#egg=x\n".into(),
            ),
        ] {
            assert_eq!(hidden(&line), (words, variables, requirements), "{line}");
        }
    }
}
