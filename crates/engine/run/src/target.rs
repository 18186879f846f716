//! Determines on which machine and as which user a task runs: from keywords, `ansible_*` variables, the command line
//! and the configuration.
//!
//! Source: "Controlling how Ansible behaves: precedence rules" and the documentation of the ssh connection.

use super::task::TaskFailure;
use super::{FailureCause, Run};
use quorate_connect::{Become, ConnectionKind, Target, kubectl};
use quorate_playbook::playbook::{InheritedKeyword, number, span_of};
use quorate_playbook::program::Step;
use quorate_playbook::settings::{SettingSource, Settings};
use quorate_value::{Span, Str, Value, str_of};
use quorate_vars::{CommandLine, TaskScope, aliases, render};
use std::path::PathBuf;
use std::time::Duration;

/// Why the target of a task cannot be determined.
#[derive(Debug, Clone)]
pub struct TargetError {
    /// The message.
    pub text: String,
    /// The place of the invalid value in the playbook.
    pub span: Span,
    /// The kind of failure.
    pub cause: Option<FailureCause>,
}

impl TargetError {
    /// Converts the error to the failure of the task.
    pub fn failure(self, step: &Step) -> TaskFailure {
        let failure = TaskFailure::task(step, vec![(self.text, self.span)]);
        TaskFailure { cause: self.cause, ..failure }
    }
}

impl From<(String, Span)> for TargetError {
    fn from((text, span): (String, Span)) -> Self {
        TargetError { text, span, cause: None }
    }
}

/// Determines the connection of a step: to its host, or to the host to which it is delegated. Keywords are rendered
/// with `task_scope`, connection variables are read from `connection_scope`.
pub fn resolve(
    run: &Run,
    task_scope: &TaskScope,
    connection_scope: &TaskScope,
    step: &Step,
    delegated: Option<&str>,
) -> Result<(Target, Option<Become>), TargetError> {
    let sources = Sources {
        settings: &run.shared.settings,
        cli: &run.shared.options.connection,
        task_scope,
        connection_scope,
        step,
    };
    let host = delegated.unwrap_or(&task_scope.host);
    let is_implicit_localhost = matches!(host, "localhost" | "127.0.0.1" | "::1") && {
        let inventory = run.shared.inventory();
        inventory.host_id(host).is_some_and(|id| inventory.host(id).is_implicit())
    };
    let target = sources.target(host.to_owned(), sources.kind(is_implicit_localhost)?)?;
    let become_ = sources.escalation(&target)?;
    Ok((target, become_))
}

/// A value that may not be set, or cannot be rendered.
type Found<T> = Result<Option<T>, TargetError>;

/// Where connection settings come from, the strongest first: variables, keywords, the command line, the configuration.
struct Sources<'a> {
    connection_scope: &'a TaskScope,
    task_scope: &'a TaskScope,
    step: &'a Step,
    cli: &'a CommandLine,
    settings: &'a Settings,
}

impl Sources<'_> {
    /// The value of the first of these variables that has one.
    fn var(&self, names: &[&str]) -> Found<Value> {
        let scope = self.connection_scope;
        for name in names {
            let Some(raw) = scope.locals.get(name).cloned().or_else(|| scope.lookup(name)) else { continue };
            let value = render::value(scope, &raw).map_err(|e| TargetError {
                text: format!("Error while resolving value for '{name}': {e}"),
                span: span_of(&raw, self.step.task.span),
                cause: Some(FailureCause::from(&e)),
            })?;
            if !matches!(value, Value::Null | Value::Omit) {
                return Ok(Some(value));
            }
        }
        Ok(None)
    }

    fn text(&self, names: &[&str]) -> Found<String> {
        Ok(self.var(names)?.as_ref().map(str_of))
    }

    fn number(&self, names: &[&str]) -> Found<f64> {
        Ok(self.var(names)?.as_ref().and_then(number))
    }

    fn secret(&self, names: &[&str]) -> Found<Str> {
        let secret = self.var(names)?.map(|value| match value {
            Value::Str(text) => text.secret(),
            other => Str::from(str_of(&other)).secret(),
        });
        Ok(secret.inspect(|text| quorate_playbook::secrets::register(text)))
    }

    fn keyword(&self, keyword: InheritedKeyword) -> Found<Value> {
        // `omit` keeps the value that the task inherits
        for keywords in [&self.step.keywords, &self.step.context.keywords] {
            let Some(value) = keywords.get(keyword) else { return Ok(None) };
            let rendered = render::value(self.task_scope, value).map_err(|e| TargetError {
                text: e.to_string(),
                span: span_of(value, self.step.task.span),
                cause: Some(FailureCause::from(&e)),
            })?;
            if !matches!(rendered, Value::Omit) {
                return Ok(Some(rendered).filter(|v| !v.is_null()));
            }
        }
        Ok(None)
    }

    fn var_or_keyword(&self, names: &[&str], keyword: InheritedKeyword) -> Found<Value> {
        self.var(names)?.map_or_else(|| self.keyword(keyword), |value| Ok(Some(value)))
    }

    /// A text from the strongest of all four sources.
    fn pick(
        &self,
        names: &[&str],
        keyword: InheritedKeyword,
        flag: Option<&String>,
        setting: &str,
    ) -> Found<String> {
        Ok(self
            .var_or_keyword(names, keyword)?
            .as_ref()
            .map(str_of)
            .or_else(|| self.configured(flag, setting)))
    }

    fn configured(&self, flag: Option<&String>, setting: &str) -> Option<String> {
        flag.cloned().or_else(|| self.settings.some(setting).map(str::to_owned))
    }

    fn error(&self, text: String) -> TargetError {
        (text, self.step.task.span).into()
    }

    fn kind(&self, is_implicit_localhost: bool) -> Result<ConnectionKind, TargetError> {
        let (variable, flag) = (&["ansible_connection"], self.cli.connection.as_ref());
        let name = if is_implicit_localhost {
            self.text(variable)?.unwrap_or_else(|| "local".into())
        } else {
            self.pick(variable, InheritedKeyword::Connection, flag, "DEFAULT_TRANSPORT")?.unwrap_or_default()
        };
        Ok(match name.rsplit('.').next().unwrap_or(&name) {
            "local" => ConnectionKind::Local,
            "ssh" | "smart" | "paramiko" | "paramiko_ssh" | "openssh" => ConnectionKind::Ssh,
            program @ ("docker" | "podman") => ConnectionKind::Container(program.to_owned()),
            "kubectl" => {
                ConnectionKind::Pod(Box::new(kubectl_options(&|names| self.var(names), self.step.task.span)?))
            }
            other => return Err(self.error(format!("the connection plugin '{other}' was not found"))),
        })
    }

    fn target(&self, host: String, kind: ConnectionKind) -> Result<Target, TargetError> {
        let address = match &kind {
            ConnectionKind::Local => Some("localhost".to_owned()),
            ConnectionKind::Pod(options) if options.pod.is_some() => options.pod.clone(),
            ConnectionKind::Ssh => self.text(aliases::HOST)?,
            _ => self.text(&["ansible_host", "ansible_ssh_host"])?,
        };
        let address = address.unwrap_or_else(|| host.clone());
        let user = match kind {
            // `kubectl exec` has no option for the user: commands run as the container's user
            ConnectionKind::Pod(_) => None,
            _ => self.pick(
                aliases::USER,
                InheritedKeyword::RemoteUser,
                self.cli.user.as_ref(),
                "DEFAULT_REMOTE_USER",
            )?,
        };
        let is_set = *self.settings.source("DEFAULT_REMOTE_TMP") != SettingSource::Default;
        let configured = || is_set.then(|| self.settings.text("DEFAULT_REMOTE_TMP").to_owned());
        let remote_tmp = self.text(&["ansible_remote_tmp"])?.or_else(configured);
        if kind == ConnectionKind::Local {
            return Ok(Target { address, remote_tmp, ..Target::local(host) });
        }
        let replaced = replaced_by_lab(user.as_deref());
        let has_own_login = replaced < ReplacedByLab::Login;
        Ok(Target {
            host,
            kind,
            address,
            user,
            remote_tmp,
            port: self.port()?,
            private_key: self.private_key()?.filter(|_| has_own_login),
            ssh_args: match replaced {
                ReplacedByLab::Nothing => self.ssh_args()?,
                _ => without_jump_hosts(self.ssh_args()?),
            },
            host_key_checking: self.host_key_checking()?,
            timeout: self.timeout()?,
            retries: match self.number(&["ansible_ssh_retries"])? {
                Some(retries) => retries as u32,
                None => self.settings.number("SSH_RETRIES").unwrap_or(0).max(0) as u32,
            },
            password: self
                .secret(aliases::PASSWORD)?
                .or_else(|| self.cli.password.clone())
                .filter(|_| has_own_login),
            ssh_executable: self
                .text(&["ansible_ssh_executable"])?
                .or_else(|| self.configured(None, "SSH_EXECUTABLE")),
        })
    }

    fn port(&self) -> Found<u16> {
        let Some(value) = self.var_or_keyword(aliases::PORT, InheritedKeyword::Port)? else {
            return Ok(self.settings.number("DEFAULT_REMOTE_PORT").map(|port| port as u16));
        };
        match number(&value).filter(|port| (1.0..=65535.0).contains(port)) {
            Some(port) => Ok(Some(port as u16)),
            None => Err(self.error(format!("`{}` is not a port number", str_of(&value)))),
        }
    }

    fn private_key(&self) -> Found<PathBuf> {
        let configured = || self.settings.some("DEFAULT_PRIVATE_KEY_FILE").map(PathBuf::from);
        let of_host = self.text(aliases::KEY)?.map(|key| PathBuf::from(expand_home(&key)));
        Ok(of_host.or_else(|| self.cli.private_key.clone()).or_else(configured))
    }

    fn ssh_args(&self) -> Result<Vec<String>, TargetError> {
        let basic = self.text(&["ansible_ssh_args"])?.unwrap_or_else(|| {
            let args = self.settings.text("ANSIBLE_SSH_ARGS");
            // compression (`-C`) usually takes longer than sending the data uncompressed, so it is not a default here
            let is_default = matches!(self.settings.source("ANSIBLE_SSH_ARGS"), SettingSource::Default);
            args.strip_prefix("-C ").filter(|_| is_default).unwrap_or(args).to_owned()
        });
        let common = (self.text(&["ansible_ssh_common_args"])?)
            .or_else(|| self.configured(self.cli.ssh_common_args.as_ref(), "SSH_COMMON_ARGS"));
        let extra = (self.text(&["ansible_ssh_extra_args"])?)
            .or_else(|| self.configured(self.cli.ssh_extra_args.as_ref(), "SSH_EXTRA_ARGS"));
        let mut words = Vec::new();
        for args in [Some(basic), common, extra].into_iter().flatten() {
            let split = quorate_system::shlex::split(&args);
            words.extend(
                split.map_err(|e| self.error(format!("cannot parse the ssh arguments `{args}`: {e}")))?,
            );
        }
        Ok(without_multiplexing(words))
    }

    fn host_key_checking(&self) -> Found<bool> {
        let value = self.var(&["ansible_ssh_host_key_checking", "ansible_host_key_checking"])?;
        Ok(value
            .or_else(|| self.settings.some("HOST_KEY_CHECKING").map(Value::from))
            .and_then(|value| value.to_bool_loose()))
    }

    fn timeout(&self) -> Result<Duration, TargetError> {
        let configured = || self.settings.number("DEFAULT_TIMEOUT").map(|seconds| seconds.max(0) as u64);
        let of_host = self.number(aliases::TIMEOUT)?.map(|seconds| seconds as u64);
        Ok(Duration::from_secs(of_host.or(self.cli.timeout).or_else(configured).unwrap_or(10)))
    }

    /// How the task becomes another user; `None` if it does not, or if the connection already has that user.
    fn escalation(&self, target: &Target) -> Found<Become> {
        let is_wanted = match self.var_or_keyword(&["ansible_become"], InheritedKeyword::Become)? {
            Some(value) => value.to_bool_loose().unwrap_or(false),
            None => self.cli.become_ || self.settings.flag("DEFAULT_BECOME"),
        };
        if !is_wanted {
            return Ok(None);
        }
        let method = self.become_method()?;
        let of_method = |what: &str| format!("ansible_{method}_{what}");
        let flag = self.cli.become_user.as_ref();
        let user = self
            .become_option(&method, "user", InheritedKeyword::BecomeUser, flag, "DEFAULT_BECOME_USER")?
            .unwrap_or_else(|| "root".into());
        if !self.settings.flag("BECOME_ALLOW_SAME_USER") && logs_in_as(target, &user) {
            return Ok(None);
        }
        let password =
            [&of_method("pass"), "ansible_become_pass", "ansible_become_password", &of_method("password")];
        Ok(Some(Become {
            patience: self.become_patience(target)?,
            exe: self.become_program(&method)?,
            prompts: match self.var(&["ansible_su_prompt_l10n"])? {
                Some(Value::List(prompts)) => prompts.iter().map(str_of).collect(),
                Some(prompt) if method == "su" => vec![str_of(&prompt)],
                _ => Vec::new(),
            },
            flags: self.become_option(
                &method,
                "flags",
                InheritedKeyword::BecomeFlags,
                None,
                "DEFAULT_BECOME_FLAGS",
            )?,
            password: (self.secret(&password)?.or_else(|| self.cli.become_password.clone()))
                .filter(|_| replaced_by_lab(target.user.as_deref()) < ReplacedByLab::Login),
            method: method.clone(),
            user,
        }))
    }

    fn become_method(&self) -> Result<String, TargetError> {
        let flag = self.cli.become_method.as_ref();
        let name = self.pick(
            &["ansible_become_method"],
            InheritedKeyword::BecomeMethod,
            flag,
            "DEFAULT_BECOME_METHOD",
        )?;
        match name.as_deref().and_then(|name| name.rsplit('.').next()).unwrap_or("sudo") {
            method @ ("sudo" | "su" | "doas") => Ok(method.to_owned()),
            other => Err(self.error(format!(
                "the privilege escalation method '{other}' is not supported: use sudo, su or doas"
            ))),
        }
    }

    /// The command that starts the method, if it is not just its name.
    fn become_program(&self, method: &str) -> Found<String> {
        let program =
            self.become_option(method, "exe", InheritedKeyword::BecomeExe, None, "DEFAULT_BECOME_EXE")?;
        if method == "sudo"
            && let Some(dir) = self
                .text(&["ansible_sudo_chdir"])?
                .or_else(|| self.of_become_plugin(method, "chdir", &SettingSource::Default))
        {
            return Ok(Some(format!(
                "cd {} && {}",
                quorate_connect::quote(&dir),
                program.as_deref().unwrap_or("sudo")
            )));
        }
        Ok(program)
    }

    /// How long to wait for the password prompt: as in Ansible, but only if a timeout is set.
    fn become_patience(&self, target: &Target) -> Found<Duration> {
        let seconds = match target.kind {
            ConnectionKind::Local => self.number(&["ansible_local_become_success_timeout"])?,
            _ => self.number(aliases::TIMEOUT)?.map(|seconds| seconds + 2.0),
        };
        Ok(seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()))
    }

    /// An option of privilege escalation. In each source, its name with the method wins over that with `become`.
    fn become_option(
        &self,
        method: &str,
        option: &str,
        keyword: InheritedKeyword,
        flag: Option<&String>,
        setting: &str,
    ) -> Found<String> {
        let (own, general) = (format!("ansible_{method}_{option}"), format!("ansible_become_{option}"));
        let of_plugin = self.of_become_plugin(method, option, self.settings.source(setting));
        self.pick(&[&own, &general], keyword, flag.or(of_plugin.as_ref()), setting)
    }

    /// The setting for one method, unless the `general` one has a stronger source.
    fn of_become_plugin(&self, method: &str, option: &str, general: &SettingSource) -> Option<String> {
        let key = if option == "exe" { "executable" } else { option };
        let written = self.settings.written(&format!("{method}_become_plugin"), key);
        let written = written.filter(|_| !matches!(general, SettingSource::Env(_))).map(str::to_owned);
        let value =
            quorate_playbook::environment(&format!("ansible_{method}_{option}").to_uppercase()).or(written);
        value.filter(|text| !text.is_empty() || option == "flags")
    }
}

fn logs_in_as(target: &Target, user: &str) -> bool {
    match target.kind {
        ConnectionKind::Local => quorate_system::users::current().is_some_and(|own| own.name == user),
        _ => target.user.as_deref() == Some(user),
    }
}

/// The options of `kubectl` for a host that is a pod, from its variables.
fn kubectl_options(
    var: &dyn Fn(&[&str]) -> Result<Option<Value>, TargetError>,
    span: Span,
) -> Result<kubectl::KubectlOptions, TargetError> {
    /// The message, with the place of the variable if it cannot be rendered.
    struct Wrong(String, Option<Span>);
    impl From<String> for Wrong {
        fn from(text: String) -> Self {
            Wrong(text, None)
        }
    }
    let lookup = |names: &[&str]| var(names).map_err(|problem| Wrong(problem.text, Some(problem.span)));
    kubectl::KubectlOptions::new(&lookup, &|name| quorate_playbook::environment(name))
        .map_err(|Wrong(text, at)| (text, at.unwrap_or(span)).into())
}

/// Which connection settings a lab replaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd)]
enum ReplacedByLab {
    /// None: the hosts are real.
    Nothing,
    /// Jump hosts and proxies: a lab has none.
    JumpHosts,
    /// Also keys and passwords: the lab creates the user with the lab's key, and the user can become root without a
    /// password.
    Login,
}

/// Which settings to replace if the program runs inside a lab (`quorate lab exec`). With this, an inventory of real
/// hosts works there without changes.
fn replaced_by_lab(user: Option<&str>) -> ReplacedByLab {
    match user {
        _ if quorate_playbook::environment("QUORATE_LAB_RUN").is_none() => ReplacedByLab::Nothing,
        // every host of a lab has these users, with different privileges
        None | Some("root" | "admin" | "dba" | "plain") => ReplacedByLab::JumpHosts,
        Some(_) => ReplacedByLab::Login,
    }
}

/// Removes ssh options for jump hosts, proxies, and key files that belong to the real hosts.
fn without_jump_hosts(args: Vec<String>) -> Vec<String> {
    const OPTIONS: [&str; 8] = [
        "proxyjump",
        "proxycommand",
        "identityfile",
        "identitiesonly",
        "certificatefile",
        "userknownhostsfile",
        "stricthostkeychecking",
        "globalknownhostsfile",
    ];
    let mut out: Vec<String> = Vec::with_capacity(args.len());
    let mut words = args.into_iter().peekable();
    while let Some(word) = words.next() {
        if matches!(word.as_str(), "-J" | "-i" | "-F") {
            words.next();
            continue;
        }
        if word.len() > 2 && (word.starts_with("-J") || word.starts_with("-F")) {
            continue;
        }
        let option = match word.strip_prefix("-o") {
            Some("") => words.peek().cloned(),
            Some(joined) => Some(joined.to_owned()),
            None => None,
        };
        let is_removed = option.is_some_and(|option| {
            let name = option.trim().to_lowercase();
            OPTIONS.iter().any(|known| name.starts_with(known))
        });
        if is_removed {
            if word == "-o" {
                words.next();
            }
            continue;
        }
        out.push(word);
    }
    out
}

/// Removes ssh options for connection sharing, which would conflict with those of Quorate.
fn without_multiplexing(args: Vec<String>) -> Vec<String> {
    let mut out: Vec<String> = Vec::with_capacity(args.len());
    let mut words = args.into_iter().peekable();
    while let Some(word) = words.next() {
        let option = match word.strip_prefix("-o") {
            Some("") => words.peek().cloned(),
            Some(joined) => Some(joined.to_owned()),
            None => None,
        };
        let is_removed = option.as_ref().is_some_and(|o| {
            let o = o.trim().to_lowercase();
            o.starts_with("controlmaster") || o.starts_with("controlpersist") || o.starts_with("controlpath")
        });
        if is_removed {
            if word == "-o" {
                words.next();
            }
            continue;
        }
        out.push(word);
    }
    out
}

fn expand_home(path: &str) -> String {
    match path.strip_prefix("~/") {
        Some(rest) => format!("{}/{rest}", quorate_playbook::home().display()),
        None => path.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jump_hosts_are_removed_for_a_lab() {
        let words = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        assert_eq!(
            without_jump_hosts(words(
                "-C -J a -Jb -o ProxyJump=a -oProxyCommand=x -i key -o ServerAliveInterval=5 -o IdentityFile=z -4"
            )),
            words("-C -o ServerAliveInterval=5 -4")
        );
    }

    #[test]
    fn user_multiplexing_options_are_removed() {
        let words = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        assert_eq!(
            without_multiplexing(words(
                "-C -o ControlMaster=auto -o ControlPersist=60s -oControlPath=/x -o ProxyJump=a"
            )),
            words("-C -o ProxyJump=a")
        );
    }
}
