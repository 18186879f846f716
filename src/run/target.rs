//! Determines on which machine and as which user a task runs: from keywords, `ansible_*` variables, the command line
//! and the configuration.
//!
//! Source: "Controlling how Ansible behaves: precedence rules" and the documentation of the ssh connection.

use super::task::TaskFailure;
use super::{FailureCause, Run};
use crate::connect::{Become, ConnectionKind, Target, kubectl};
use crate::playbook::InheritedKeyword;
use crate::program::Step;
use crate::settings::SettingSource;
use crate::vars::{TaskScope, aliases, render};
use quorate_value::{Span, Str, Value, str_of};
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
    let settings = &run.shared.settings;
    let cli = &run.shared.options.connection;
    let var = |names: &[&str]| -> Result<Option<Value>, TargetError> {
        for name in names {
            let found = if connection_scope.locals.contains_key(name) {
                connection_scope.locals.get(name).cloned()
            } else {
                connection_scope.lookup(name)
            };
            if let Some(raw) = found {
                let value = render::value(connection_scope, &raw).map_err(|e| TargetError {
                    text: format!("Error while resolving value for '{name}': {e}"),
                    span: crate::playbook::span_of(&raw, step.task.span),
                    cause: Some(FailureCause::from(&e)),
                })?;
                if !matches!(value, Value::Null | Value::Omit) {
                    return Ok(Some(value));
                }
            }
        }
        Ok(None)
    };
    let text = |names: &[&str]| var(names).map(|v| v.map(|v| str_of(&v)));
    let secret = |names: &[&str]| {
        var(names).map(|v| {
            v.map(|v| match v {
                Value::Str(text) => text.secret(),
                other => Str::from(str_of(&other)).secret(),
            })
            .inspect(|text| crate::secrets::register(text))
        })
    };
    let keyword = |kw: InheritedKeyword| -> Result<Option<Value>, TargetError> {
        // `omit` keeps the value that the task inherits
        for keywords in [&step.keywords, &step.context.keywords] {
            let Some(value) = keywords.get(kw) else { return Ok(None) };
            let rendered = render::value(task_scope, value).map_err(|e| TargetError {
                text: e.to_string(),
                span: crate::playbook::span_of(value, step.task.span),
                cause: Some(FailureCause::from(&e)),
            })?;
            if !matches!(rendered, Value::Omit) {
                return Ok(Some(rendered).filter(|v| !v.is_null()));
            }
        }
        Ok(None)
    };
    let host = delegated.unwrap_or(&task_scope.host).to_owned();
    let implicit_local = {
        let name = host.as_str();
        let inventory = run.shared.inventory();
        matches!(name, "localhost" | "127.0.0.1" | "::1")
            && inventory.host_id(name).is_some_and(|id| inventory.host(id).is_implicit())
    };
    let connection = match text(&["ansible_connection"])? {
        Some(kind) => kind,
        None if implicit_local => "local".into(),
        None => match keyword(InheritedKeyword::Connection)?
            .map(|v| str_of(&v))
            .filter(|_| delegated.is_none() || !implicit_local)
        {
            Some(kind) => kind,
            None => cli.connection.clone().unwrap_or_else(|| settings.text("DEFAULT_TRANSPORT").to_owned()),
        },
    };
    let short = connection.rsplit('.').next().unwrap_or(&connection);
    let kind = match short {
        "local" => ConnectionKind::Local,
        "ssh" | "smart" | "paramiko" | "paramiko_ssh" | "openssh" => ConnectionKind::Ssh,
        "docker" | "podman" => ConnectionKind::Container(short.to_owned()),
        "kubectl" => ConnectionKind::Pod(Box::new(kubectl_options(&var, step.task.span)?)),
        other => {
            return Err((format!("the connection plugin '{other}' was not found"), step.task.span).into());
        }
    };
    let in_a_pod = matches!(kind, ConnectionKind::Pod(_));
    let address = match &kind {
        ConnectionKind::Local => "localhost".to_owned(),
        ConnectionKind::Pod(options) if options.pod.is_some() => options.pod.clone().unwrap_or_default(),
        ConnectionKind::Ssh => text(aliases::HOST)?.unwrap_or_else(|| host.clone()),
        _ => text(&["ansible_host", "ansible_ssh_host"])?.unwrap_or_else(|| host.clone()),
    };
    // `kubectl exec` has no option for the user: commands run as the container's user
    let remote_user = match text(aliases::USER)?.filter(|_| !in_a_pod) {
        None if in_a_pod => None,
        Some(user) => Some(user),
        None => match keyword(InheritedKeyword::RemoteUser)? {
            Some(user) => Some(str_of(&user)),
            None => cli.user.clone().or_else(|| settings.some("DEFAULT_REMOTE_USER").map(str::to_owned)),
        },
    };
    let target = if kind == ConnectionKind::Local {
        Target { address, ..Target::local(host) }
    } else {
        let port = match var(aliases::PORT)? {
            Some(port) => Some(port),
            None => keyword(InheritedKeyword::Port)?,
        };
        let port = match port {
            Some(value) => Some(
                crate::playbook::number(&value)
                    .filter(|n| (1.0..=65535.0).contains(n))
                    .map(|n| n as u16)
                    .ok_or_else(|| (format!("`{}` is not a port number", str_of(&value)), step.task.span))?,
            ),
            None => settings.number("DEFAULT_REMOTE_PORT").map(|n| n as u16),
        };
        let key = match text(aliases::KEY)? {
            Some(key) => Some(PathBuf::from(expand_home(&key))),
            None => cli
                .private_key
                .clone()
                .or_else(|| settings.some("DEFAULT_PRIVATE_KEY_FILE").map(PathBuf::from)),
        };
        let mut ssh_args = Vec::new();
        let configured = text(&["ansible_ssh_args"])?.unwrap_or_else(|| {
            let args = settings.text("ANSIBLE_SSH_ARGS");
            // compression (`-C`) usually takes longer than sending the data uncompressed, so it is not a default here
            let is_default = matches!(settings.source("ANSIBLE_SSH_ARGS"), SettingSource::Default);
            args.strip_prefix("-C ").filter(|_| is_default).unwrap_or(args).to_owned()
        });
        for args in [
            Some(configured),
            text(&["ansible_ssh_common_args"])?
                .or_else(|| cli.ssh_common_args.clone())
                .or_else(|| settings.some("SSH_COMMON_ARGS").map(str::to_owned)),
            text(&["ansible_ssh_extra_args"])?
                .or_else(|| cli.ssh_extra_args.clone())
                .or_else(|| settings.some("SSH_EXTRA_ARGS").map(str::to_owned)),
        ]
        .into_iter()
        .flatten()
        {
            let words = quorate_agent::system::shlex::split(&args)
                .map_err(|e| (format!("cannot parse the ssh arguments `{args}`: {e}"), step.task.span))?;
            ssh_args.extend(words);
        }
        let checking = match var(&["ansible_host_key_checking", "ansible_ssh_host_key_checking"])? {
            Some(value) => value.to_bool_loose(),
            None => settings.some("HOST_KEY_CHECKING").and_then(|t| Value::from(t).to_bool_loose()),
        };
        let timeout = match var(aliases::TIMEOUT)?.and_then(|v| crate::playbook::number(&v)) {
            Some(seconds) => seconds as u64,
            None => cli
                .timeout
                .or_else(|| settings.number("DEFAULT_TIMEOUT").map(|n| n.max(0) as u64))
                .unwrap_or(10),
        };
        let retries = match var(&["ansible_ssh_retries"])?.and_then(|v| crate::playbook::number(&v)) {
            Some(n) => n as u32,
            None => settings.number("SSH_RETRIES").unwrap_or(0).max(0) as u32,
        };
        let replaced = replaced_by_lab(remote_user.as_deref());
        Target {
            host,
            kind,
            address,
            port,
            user: remote_user,
            private_key: key.filter(|_| replaced < ReplacedByLab::Login),
            password: secret(aliases::PASSWORD)?
                .or_else(|| cli.password.clone())
                .filter(|_| replaced < ReplacedByLab::Login),
            ssh_args: match replaced {
                ReplacedByLab::Nothing => without_multiplexing(ssh_args),
                _ => without_jump_hosts(without_multiplexing(ssh_args)),
            },
            ssh_executable: text(&["ansible_ssh_executable"])?
                .or_else(|| settings.some("SSH_EXECUTABLE").map(str::to_owned)),
            host_key_checking: checking,
            timeout: Duration::from_secs(timeout),
            retries,
        }
    };
    let wanted = match var(&["ansible_become"])? {
        Some(value) => value.to_bool_loose().unwrap_or(false),
        None => match keyword(InheritedKeyword::Become)? {
            Some(value) => value.to_bool_loose().unwrap_or(false),
            None => cli.become_ || settings.flag("DEFAULT_BECOME"),
        },
    };
    if !wanted {
        return Ok((target, None));
    }
    let pick = |names: &[&str],
                kw: InheritedKeyword,
                cli: Option<String>,
                config: &str|
     -> Result<Option<String>, TargetError> {
        Ok(match text(names)? {
            Some(value) => Some(value),
            None => match keyword(kw)? {
                Some(value) => Some(str_of(&value)),
                None => cli.or_else(|| settings.some(config).map(str::to_owned)),
            },
        })
    };
    let method = pick(
        &["ansible_become_method"],
        InheritedKeyword::BecomeMethod,
        cli.become_method.clone(),
        "DEFAULT_BECOME_METHOD",
    )?
    .unwrap_or_else(|| "sudo".into());
    let method = method.rsplit('.').next().unwrap_or(&method).to_owned();
    if !matches!(method.as_str(), "sudo" | "su" | "doas") {
        let text =
            format!("the privilege escalation method '{method}' is not supported: use sudo, su or doas");
        return Err((text, step.task.span).into());
    }
    let user_vars = ["ansible_become_user".to_owned(), format!("ansible_{method}_user")];
    let names: Vec<&str> = user_vars.iter().map(String::as_str).collect();
    let user = pick(&names, InheritedKeyword::BecomeUser, cli.become_user.clone(), "DEFAULT_BECOME_USER")?
        .unwrap_or_else(|| "root".into());
    // no privilege escalation is needed if the connection already has this user
    let same = settings.flag("BECOME_ALLOW_SAME_USER");
    let already = !same
        && match target.kind {
            ConnectionKind::Local => {
                quorate_agent::system::users::current().is_some_and(|own| own.name == user)
            }
            _ => target.user.as_deref() == Some(user.as_str()),
        };
    if already {
        return Ok((target, None));
    }
    let password_vars = [
        "ansible_become_password".to_owned(),
        "ansible_become_pass".to_owned(),
        format!("ansible_{method}_pass"),
        format!("ansible_{method}_password"),
    ];
    let names: Vec<&str> = password_vars.iter().map(String::as_str).collect();
    // how long to wait for the password prompt: as in Ansible, but only if a timeout is set
    let patience = match target.kind {
        ConnectionKind::Local => var(&["ansible_local_become_success_timeout"])?,
        _ => match var(aliases::TIMEOUT)? {
            Some(seconds) => crate::playbook::number(&seconds).map(|seconds| Value::Float(seconds + 2.0)),
            None => None,
        },
    };
    let patience = patience
        .and_then(|seconds| crate::playbook::number(&seconds))
        .filter(|seconds| *seconds >= 0.0)
        .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    let section = format!("{method}_become_plugin");
    let own = |key: &str| settings.written(&section, key).map(str::to_owned);
    let (exe_var, flags_var) = (format!("ansible_{method}_exe"), format!("ansible_{method}_flags"));
    let mut exe =
        pick(&["ansible_become_exe", &exe_var], InheritedKeyword::BecomeExe, None, "DEFAULT_BECOME_EXE")?
            .or_else(|| own("executable"));
    if method == "sudo"
        && let Some(dir) = text(&["ansible_sudo_chdir"])?.or_else(|| own("chdir"))
    {
        exe = Some(format!("cd {} && {}", crate::connect::quote(&dir), exe.as_deref().unwrap_or("sudo")));
    }
    let become_ = Become {
        exe,
        prompts: match var(&["ansible_su_prompt_l10n"])? {
            Some(Value::List(prompts)) => prompts.iter().map(str_of).collect(),
            Some(prompt) if method == "su" => vec![str_of(&prompt)],
            _ => Vec::new(),
        },
        patience,
        flags: pick(
            &["ansible_become_flags", &flags_var],
            InheritedKeyword::BecomeFlags,
            None,
            "DEFAULT_BECOME_FLAGS",
        )?
        .or_else(|| own("flags")),
        password: secret(&names)?
            .or_else(|| cli.become_password.clone())
            .filter(|_| replaced_by_lab(target.user.as_deref()) < ReplacedByLab::Login),
        method,
        user,
    };
    Ok((target, Some(become_)))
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
    kubectl::KubectlOptions::new(&lookup, &|name| crate::environment(name))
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
        _ if crate::environment("QUORATE_LAB_RUN").is_none() => ReplacedByLab::Nothing,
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
        Some(rest) => format!("{}/{rest}", crate::home().display()),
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
