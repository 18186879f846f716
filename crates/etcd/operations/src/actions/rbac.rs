//! `etcd_user`, `etcd_role` and `etcd_auth`: manage etcd's authentication.
//!
//! **Invariant:** authentication is turned on only if a login as root is possible afterwards.

use quorate_cluster::error::Answer;
use quorate_cluster::rbac::{AuthState, Permission, PermissionType};
use quorate_observe::EtcdCall;
use quorate_observe::clients::certificates::common_name;
use quorate_observe::clients::logins::patroni_without_login;
use quorate_observe::session::{EtcdSession, to_failure};
use quorate_planner::command::{Command, UPGRADE};
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, dict};
use zeroize::Zeroizing;

pub(super) async fn user(call: &EtcdCall<'_>) -> Result<Dict, TaskFailure> {
    let mut session = EtcdSession::open(call).await?;
    let (client, seen) = session.voter_with_users().await?;
    let args = &session.args;
    let name = args.text("name");
    let has = client.user(name).await.map_err(to_failure)?;
    let (exists, enabled) =
        (has.is_some(), client.auth_status().await.map_err(to_failure)? == AuthState::Enabled);
    let result =
        |changed: bool| Ok(dict! {"changed" => changed, "exists" => exists, "auth_enabled" => enabled});
    if args.text("state") == "absent" {
        if has.is_none() {
            return result(false);
        }
        if name == "root" && enabled {
            return Err(TaskFailure::action(
                "cannot delete the user root while authentication is on: it could not be turned off again",
            ));
        }
        if !call.check {
            client.user_delete(name).await.map_err(to_failure)?;
        }
        return result(true);
    }
    let releases: Vec<&str> =
        seen.members.iter().filter_map(|it| Some(it.status.as_ref()?.version.as_str())).collect();
    let password = args.nonempty("password").map(|text| Zeroizing::new(text.to_owned()));
    let mut changed = false;
    match (&has, &password) {
        (None, _) => {
            changed = true;
            if password.is_some() {
                check_one_password_format(name, &releases)?;
            }
            if !call.check {
                client.user_add(name, password.as_ref()).await.map_err(to_failure)?;
            }
        }
        (Some(_), Some(password)) if args.text("update_password") == "always" => {
            // passwords can be compared only by a login, which is impossible while authentication is off
            let same = match client.authenticate(name, password).await {
                Ok(()) => true,
                Err(error) if error.is_answer(&Answer::AuthNotEnabled) => false,
                Err(error) if error.answer().is_some() => false,
                Err(error) => return Err(to_failure(error)),
            };
            if !same {
                changed = true;
                check_one_password_format(name, &releases)?;
                if !call.check {
                    client.user_password(name, password).await.map_err(to_failure)?;
                }
            }
        }
        _ => {}
    }
    let now = has.unwrap_or_default();
    let roles = args.strings("roles");
    if args.has("roles") {
        for role in roles.iter().filter(|role| !now.contains(role)) {
            changed = true;
            if !call.check {
                client.user_grant(name, role).await.map_err(|error| {
                    TaskFailure::action(format!(
                        "cannot grant the role {role} to the user {name}: {error}. If the role does not exist, \
                         create it with the module etcd_role or the variable etcd_roles"
                    ))
                })?;
            } else if name == "root" && role == "root" {
                call.memory.with_foreseen_root.lock().await.insert(session.cluster.name().to_owned());
            }
        }
        for role in now.iter().filter(|role| !args.bool("append") && !roles.contains(role)) {
            changed = true;
            if !call.check {
                client.user_revoke(name, role).await.map_err(to_failure)?;
            }
        }
    }
    result(changed)
}

/// 3.5 writes passwords to the log in a form that 3.4 misreads: its members would accept neither the old nor the new one.
fn check_one_password_format(user: &str, releases: &[&str]) -> Result<(), TaskFailure> {
    let old = releases.iter().filter(|release| release.starts_with("3.4.")).count();
    if old == 0 || old == releases.len() {
        return Ok(());
    }
    Err(TaskFailure::action(format!(
        "cannot set the password of {user} while members of 3.4 and 3.5 run together: those of 3.4 would reject it. \
         Finish the upgrade with {UPGRADE} first"
    )))
}

/// A permission as etcd stores it: key, end of the range, and type.
type Stored = (Vec<u8>, Vec<u8>, PermissionType);

fn wanted(args: &quorate_module::args::Args) -> Result<Vec<Stored>, TaskFailure> {
    let mut all = Vec::new();
    for item in args.dicts("permissions") {
        let key = item.text("key").as_bytes().to_vec();
        let recursive = item.bool("recursive");
        let end = item.nonempty("range_end").map(|end| end.as_bytes().to_vec());
        if recursive && end.is_some() {
            return Err(TaskFailure::action(
                "permissions: `recursive` and `range_end` are mutually exclusive",
            ));
        }
        if key.is_empty() && !recursive {
            return Err(TaskFailure::action(
                "permissions: an empty `key` means every key, and needs `recursive: true`",
            ));
        }
        let kind = match item.text("permission") {
            "read" => PermissionType::Read,
            "write" => PermissionType::Write,
            _ => PermissionType::Readwrite,
        };
        let (key, end) = match (key.is_empty(), recursive, end) {
            (true, true, _) => (vec![0], vec![0]), // in etcd, this means all keys
            (false, true, _) => (key.clone(), prefix_end(&key)),
            (_, false, end) => (key, end.unwrap_or_default()),
        };
        all.push((key, end, kind));
    }
    Ok(all)
}

/// The first key after all keys with this prefix, as the end of a range.
fn prefix_end(prefix: &[u8]) -> Vec<u8> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if last < 0xff {
            end.push(last + 1);
            return end;
        }
    }
    vec![0]
}

pub(super) async fn role(call: &EtcdCall<'_>) -> Result<Dict, TaskFailure> {
    let mut session = EtcdSession::open(call).await?;
    let wanted = wanted(&session.args)?;
    let (client, _) = session.voter_with_users().await?;
    let args = &session.args;
    let name = args.text("name");
    let has = client.role(name).await.map_err(to_failure)?;
    if args.text("state") == "absent" {
        if has.is_some() && !call.check {
            client.role_delete(name).await.map_err(to_failure)?;
        }
        return Ok(dict! {"changed" => has.is_some()});
    }
    let mut changed = false;
    if has.is_none() {
        changed = true;
        if !call.check {
            client.role_add(name).await.map_err(to_failure)?;
        }
    }
    let now: Vec<Stored> = has
        .unwrap_or_default()
        .iter()
        .map(|permission| {
            let kind = match permission.get_type() {
                kind if kind == PermissionType::Read as i32 => PermissionType::Read,
                kind if kind == PermissionType::Write as i32 => PermissionType::Write,
                _ => PermissionType::Readwrite,
            };
            (permission.key().to_vec(), permission.range_end().to_vec(), kind)
        })
        .collect();
    if args.has("permissions") {
        for (key, end, kind) in &wanted {
            if now.contains(&(key.clone(), end.clone(), *kind)) {
                continue;
            }
            changed = true;
            if !call.check {
                let make = match kind {
                    PermissionType::Read => Permission::read(key.clone()),
                    PermissionType::Write => Permission::write(key.clone()),
                    PermissionType::Readwrite => Permission::read_write(key.clone()),
                };
                let make = if end.is_empty() { make } else { make.with_range_end(end.clone()) };
                client.role_permit(name, make).await.map_err(to_failure)?;
            }
        }
        let kept = |key: &[u8], end: &[u8]| wanted.iter().any(|(k, e, _)| k == key && e == end);
        for (key, end, _) in now.iter().filter(|(key, end, _)| !args.bool("append") && !kept(key, end)) {
            changed = true;
            if !call.check {
                client.role_forbid(name, key, end).await.map_err(to_failure)?;
            }
        }
    }
    Ok(dict! {"changed" => changed})
}

pub(super) async fn auth(call: &EtcdCall<'_>) -> Result<Dict, TaskFailure> {
    let mut session = EtcdSession::open(call).await?;
    let (client, _) = session.voter_with_users().await?;
    let on = client.auth_status().await.map_err(to_failure)? == AuthState::Enabled;
    let wanted = session.args.text("state") == "enabled";
    if on == wanted {
        return Ok(dict! {"changed" => false, "enabled" => on, "was_enabled" => on});
    }
    if wanted {
        let root = client.user("root").await.map_err(to_failure)?;
        let is_foreseen =
            call.check && call.memory.with_foreseen_root.lock().await.contains(session.cluster.name());
        if !is_foreseen && !root.is_some_and(|roles| roles.iter().any(|role| role == "root")) {
            return Err(TaskFailure::action(
                "cannot turn authentication on: it could not be turned off again, since there is no user root with \
                 the role root. Create this user first: etcd_user: {name: root, roles: [root]}",
            ));
        }
        // while authentication is off, etcd does not check logins, so it can only be checked that there is one
        if session.args.nonempty("login_user") != Some("root") && !has_root_cn(&session.cluster.pki.cert) {
            return Err(TaskFailure::action(format!(
                "cannot turn authentication on: afterwards, no login as root would succeed, since the certificate {} \
                 does not have CN=root, and login_user is not root. Use a certificate for CN=root, or set \
                 login_user: root with login_password",
                session.cluster.pki.cert.display()
            )));
        }
    }
    let locked_out = if wanted {
        patroni_without_login(&super::context(call), session.cluster.name())
    } else {
        Vec::new()
    };
    if !locked_out.is_empty() {
        return Err(TaskFailure::action(format!(
            "cannot turn authentication on: Patroni on {} has no etcd user, so its primary would step down. Nothing \
             was changed. Set `etcd_auth: true` in the cluster's variables and run {}, or set \
             pg_etcd_user and pg_etcd_password",
            locked_out.join(", "),
            Command::fixed("auth")
        )));
    }
    if call.check {
        return Ok(dict! {"changed" => true, "enabled" => wanted, "was_enabled" => on});
    }
    let done = if wanted { client.auth_enable().await } else { client.auth_disable().await };
    done.map_err(to_failure)?;
    if wanted {
        // a new client, because the first one could not log in while authentication was off
        let (client, _) = session.voter_with_users().await?;
        client.users().await.map_err(|error| {
            TaskFailure::action(format!("authentication is on now, but the login as root fails: {error}"))
        })?;
    }
    Ok(dict! {"changed" => true, "enabled" => wanted, "was_enabled" => on})
}

/// Whether the common name of a certificate is `root`. etcd uses this name as the user.
fn has_root_cn(path: &std::path::Path) -> bool {
    let name = std::fs::read_to_string(path).ok().and_then(|pem| common_name(&pem));
    name.as_deref() == Some("root")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_password_is_set_during_an_upgrade_from_3_4() {
        assert!(check_one_password_format("app", &["3.4.23", "3.5.16", "3.4.23"]).is_err());
        assert!(check_one_password_format("app", &["3.4.23", "3.4.37"]).is_ok());
        assert!(check_one_password_format("app", &["3.5.33", "3.6.14"]).is_ok());
    }

    #[test]
    fn ends_of_prefixes() {
        assert_eq!(prefix_end(b"/a/"), b"/a0");
        assert_eq!(prefix_end(&[1, 0xff]), [2]);
        assert_eq!(prefix_end(&[0xff]), [0]);
    }
}
