//! `synchronize`: determines the arguments of `rsync` for the connection to the host. The module runs `rsync`.

use super::{ActionCall, ActionResult};
use crate::target;
use crate::task::{TaskFailure, connection_failure};
use quorate_connect::{ConnectionKind, Target, check_names};
use quorate_module::args::CheckedOn;
use quorate_system::shlex;
use quorate_value::{Dict, Str, Value, str_of};
use quorate_vars::render;

/// Adds the host's address to `src` or `dest`, and runs the module on the controller, or on the host to which the task
/// is delegated.
pub(super) async fn synchronize(call: &ActionCall<'_>) -> ActionResult {
    let mut args = call.args.clone();
    let text = |args: &Dict, name: &str| args.get(name).filter(|v| !v.is_null()).map(str_of);
    let (Some(src), Some(dest)) = (text(&args, "src"), text(&args, "dest")) else {
        return Err(TaskFailure::action("synchronize requires both src and dest parameters are set"));
    };
    let pull = text(&args, "mode").as_deref() == Some("pull");
    // the connection to the host of the task; a host to which the task is delegated only runs `rsync`
    let (host, _) = target::resolve(call.run, call.scope, call.scope, call.step, None)
        .map_err(|problem| problem.failure(call.step))?;
    if let Some(program) = host.kind.program() {
        return Err(TaskFailure::action(format!(
            "synchronize does not support hosts that are reached with `{program} exec`; use copy"
        )));
    }
    let runs_on_host = call.delegated.is_some_and(|name| name == call.host.as_ref());
    let remote = host.kind != ConnectionKind::Local && !runs_on_host;
    if remote {
        check_names(&host).map_err(|error| connection_failure(call.step, &error))?;
        if host.address.contains('/') {
            return Err(TaskFailure::action(format!(
                "`{}` is not a host to which rsync can connect",
                host.address
            )));
        }
    }
    let on_controller = call.delegated.is_none() || call.target.kind == ConnectionKind::Local;
    let with_user = args.get("set_remote_user").is_none_or(|v| v.to_bool_loose() != Some(false));
    // the path on the machine on which `rsync` runs; with a remote host, the other path names that host
    let near = |name: &str, path: &str| {
        if !remote && may_name_host(call, name, path) {
            path.to_owned()
        } else if on_controller {
            local_path(call, path)
        } else {
            plain_path(path)
        }
    };
    let far = |name: &str, path: &str| {
        if may_name_host(call, name, path) && (!remote || is_daemon(path)) {
            path.to_owned()
        } else if remote {
            rsync_path(&host, path, with_user)
        } else {
            plain_path(path)
        }
    };
    let (src, dest) =
        if pull { (far("src", &src), near("dest", &dest)) } else { (near("src", &src), far("dest", &dest)) };
    if remote {
        let mut default = |name: &str, value: Option<Value>| {
            if let (None, Some(value)) = (args.get(name).filter(|v| !v.is_null()), value) {
                args.insert(name, value);
            }
        };
        default("dest_port", host.port.map(|port| Value::Int(port.into())));
        default("private_key", host.private_key.as_ref().map(|path| Value::from(path.display().to_string())));
        if let Some(become_) = call.become_ {
            if become_.method != "sudo" {
                return Err(TaskFailure::action(format!(
                    "synchronize supports privilege escalation only with sudo, not with {}",
                    become_.method
                )));
            }
            default(
                "rsync_path",
                Some(Value::from(format!("sudo -u {} rsync", shlex::quote(&become_.user)))),
            );
        }
        if args.get("use_ssh_args").is_some_and(Value::is_truthy) {
            args.insert("_ssh_args", shlex::join(&host.ssh_args));
        }
    }
    args.insert("src", src);
    args.insert("dest", dest);
    if let (None, Some(path)) =
        (args.get("rsync_path"), call.scope.lookup("ansible_rsync_path").map(|v| str_of(&v)))
    {
        args.insert("rsync_path", path);
    }
    let local_target;
    let target = if call.delegated.is_some() {
        call.target
    } else if remote {
        local_target = Target::local("localhost".into());
        &local_target
    } else {
        call.target
    };
    let become_ = call.become_.filter(|_| !remote);
    let result = super::remote::module_at(call, target, become_, "ansible.posix.synchronize", args).await?;
    Ok((result, Vec::new()))
}

/// A path on a host in the form of `rsync`: `user@address:path`.
fn rsync_path(host: &Target, path: &str, with_user: bool) -> String {
    let address =
        if host.address.contains(':') { format!("[{}]", host.address) } else { host.address.clone() };
    match host.user.as_ref().filter(|_| with_user) {
        Some(user) => format!("{user}@{address}:{path}"),
        None => format!("{address}:{path}"),
    }
}

/// Whether `rsync` reads this as a path on another host: `host:path`, `host::module/path` or a URL.
fn names_host(path: &str) -> bool {
    path.split('/').next().is_some_and(|first| first.contains(':'))
}

/// Whether this is a path in a module of an `rsync` daemon.
fn is_daemon(path: &str) -> bool {
    path.starts_with("rsync://") || path.split('/').next().is_some_and(|first| first.contains("::"))
}

/// Whether this argument is a path on another host, and people have written it so: in the task, or in a variable. The
/// output of a host must not decide from where and to where files are copied.
fn may_name_host(call: &ActionCall<'_>, name: &str, path: &str) -> bool {
    let is_trusted = || call.args.get(name).and_then(Value::as_text).is_some_and(Str::is_trusted);
    let written = call.step.task.action.args.get(name).and_then(Value::as_str);
    names_host(path) && (is_trusted() || written.is_some_and(|text| names_host(&outside_templates(text))))
}

/// The text outside of `{{ }}`.
fn outside_templates(text: &str) -> String {
    let mut parts = text.split("{{");
    let first = parts.next().unwrap_or_default().to_owned();
    first + &parts.filter_map(|part| part.split_once("}}")).map(|(_, literal)| literal).collect::<String>()
}

/// A relative path that `rsync` does not read as one on another host.
fn plain_path(path: &str) -> String {
    if names_host(path) { format!("./{path}") } else { path.to_owned() }
}

/// The absolute form of a path on the controller. A slash at the end is kept, since it has a meaning for `rsync`.
fn local_path(call: &ActionCall<'_>, path: &str) -> String {
    let path = if path.starts_with('~') { CheckedOn::Host(&[]).expand_path(path) } else { path.to_owned() };
    if path.starts_with('/') {
        return path;
    }
    let slash = if path.ends_with('/') { "/" } else { "" };
    let name = path.trim_end_matches('/');
    let found =
        render::find_file(call.scope, "files", name).unwrap_or_else(|_| call.scope.play.dir.join(name));
    let full = std::path::absolute(&found).unwrap_or(found);
    format!("{}{slash}", full.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remote_paths_have_the_form_of_rsync() {
        let host = Target {
            address: "10.0.0.1".into(),
            user: Some("u".into()),
            ..Target::local("localhost".into())
        };
        assert_eq!(rsync_path(&host, "/x", true), "u@10.0.0.1:/x");
        assert_eq!(rsync_path(&host, "/x", false), "10.0.0.1:/x");
        let six = Target { address: "fe80::1".into(), ..host };
        assert_eq!(rsync_path(&six, "/x", true), "u@[fe80::1]:/x");
    }

    #[test]
    fn only_a_colon_before_the_first_slash_names_a_host() {
        for path in ["h:/x", "u@h:x", "h::module/x", "rsync://h/x", "[fe80::1]:/x"] {
            assert!(names_host(path), "{path}");
            assert_eq!(plain_path(path), format!("./{path}"));
        }
        for path in ["/a:b", "./a:b", "a/b:c", "a"] {
            assert!(!names_host(path), "{path}");
            assert_eq!(plain_path(path), path);
        }
        assert_eq!(outside_templates("{{ user }}@{{ host }}:/x{{ y }}"), "@:/x");
        assert!(!names_host(&outside_templates("{{ text }}/a:b")));
    }
}
