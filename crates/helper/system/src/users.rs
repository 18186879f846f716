//! Users and groups without NSS: from `/etc/passwd` and `/etc/group`, otherwise from `getent`.
//!
//! **Invariant:** never calls `getpwnam` and similar functions, which a static binary cannot do safely.

use super::process::Command;
use std::collections::HashMap;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

/// A line of `passwd`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct User {
    /// Login name.
    pub name: String,
    /// Password field, which is usually `x`.
    pub password: String,
    /// User ID.
    pub uid: u32,
    /// ID of the primary group.
    pub gid: u32,
    /// Comment.
    pub gecos: String,
    /// Home directory.
    pub home: String,
    /// Login shell.
    pub shell: String,
}

/// A line of `group`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UserGroup {
    /// Name.
    pub name: String,
    /// Password field.
    pub password: String,
    /// Group ID.
    pub gid: u32,
    /// Users for whom this is a supplementary group.
    pub members: Vec<String>,
}

impl User {
    /// Parses a line of `passwd`. `None` for comments, NIS lines and invalid lines.
    pub fn parse(line: &str) -> Option<User> {
        let fields: Vec<_> = line.split(':').collect();
        let [name, password, uid, gid, gecos, home, shell, ..] = fields.as_slice() else { return None };
        Some(User {
            name: (*name).into(),
            password: (*password).into(),
            uid: uid.parse().ok()?,
            gid: gid.parse().ok()?,
            gecos: (*gecos).into(),
            home: (*home).into(),
            shell: (*shell).into(),
        })
    }
}

impl UserGroup {
    /// Parses a line of `group`. `None` for comments, NIS lines and invalid lines.
    pub fn parse(line: &str) -> Option<UserGroup> {
        let fields: Vec<_> = line.split(':').collect();
        let [name, password, gid, members, ..] = fields.as_slice() else { return None };
        let members = members.split(',').filter(|m| !m.is_empty()).map(str::to_owned).collect();
        Some(UserGroup {
            name: (*name).into(),
            password: (*password).into(),
            gid: gid.parse().ok()?,
            members,
        })
    }
}

fn read_lines(path: &str) -> Vec<String> {
    let bytes = std::fs::read(path).unwrap_or_default();
    String::from_utf8_lossy(&bytes).lines().map(str::to_owned).collect()
}

type Cache = HashMap<(&'static str, String), (Instant, Option<String>)>;

/// Queries NSS through `getent`. Results are cached for 2 seconds, since a directory may have many files with the same
/// unknown owner.
fn getent(database: &'static str, key: &str) -> Option<String> {
    static CACHE: OnceLock<Mutex<Cache>> = OnceLock::new();
    let cache = || CACHE.get_or_init(Mutex::default).lock().unwrap_or_else(PoisonError::into_inner);
    let name = (database, key.to_owned());
    if let Some((asked, answer)) = cache().get(&name).cloned()
        && asked.elapsed() < Duration::from_secs(2)
    {
        return answer;
    }
    let answer = run_getent(database, key);
    cache().insert(name, (Instant::now(), answer.clone()));
    answer
}

fn run_getent(database: &str, key: &str) -> Option<String> {
    // `getent` would read it as an option, and could return another entry
    if key.starts_with('-') {
        return None;
    }
    let output = Command::new(["getent", database, key]).env("LC_ALL", "C").run_quietly().ok()?;
    (output.rc == 0).then(|| output.stdout_text().lines().next().unwrap_or_default().to_owned())
}

/// All local users.
pub fn users() -> Vec<User> {
    read_lines("/etc/passwd").iter().filter_map(|line| User::parse(line)).collect()
}

/// All local groups.
pub fn groups() -> Vec<UserGroup> {
    read_lines("/etc/group").iter().filter_map(|line| UserGroup::parse(line)).collect()
}

/// The user with this name, local or from NSS.
pub fn by_name(name: &str) -> Option<User> {
    users().into_iter().find(|user| user.name == name).or_else(|| {
        let user = User::parse(&getent("passwd", name)?)?;
        (user.name == name).then_some(user)
    })
}

/// The user with this ID, local or from NSS.
pub fn by_uid(uid: u32) -> Option<User> {
    let local = users().into_iter().find(|user| user.uid == uid);
    local.or_else(|| User::parse(&getent("passwd", &uid.to_string())?))
}

/// The group with this name, local or from NSS.
pub fn group_by_name(name: &str) -> Option<UserGroup> {
    groups().into_iter().find(|group| group.name == name).or_else(|| {
        let group = UserGroup::parse(&getent("group", name)?)?;
        (group.name == name).then_some(group)
    })
}

/// The group with this ID, local or from NSS.
pub fn group_by_gid(gid: u32) -> Option<UserGroup> {
    let local = groups().into_iter().find(|group| group.gid == gid);
    local.or_else(|| UserGroup::parse(&getent("group", &gid.to_string())?))
}

/// The user as whom this process runs.
pub fn current() -> Option<User> {
    by_uid(rustix::process::geteuid().as_raw())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwd_and_group_lines_are_parsed() {
        let user = User::parse("etcd:x:997:995:etcd user:/var/lib/etcd:/usr/sbin/nologin").unwrap();
        assert_eq!((user.uid, user.gid, user.home.as_str()), (997, 995, "/var/lib/etcd"));
        assert_eq!(User::parse("+@netgroup::::::").map(|u| u.name), None);
        let group = UserGroup::parse("adm:x:4:syslog,me").unwrap();
        assert_eq!(group.members, ["syslog", "me"]);
        assert_eq!(UserGroup::parse("g:x:9:").unwrap().members, [""; 0]);
    }

    #[test]
    fn root_is_found() {
        assert_eq!(by_name("root").map(|user| user.uid), Some(0));
        assert_eq!(group_by_gid(0).map(|group| group.name).as_deref(), Some("root"));
        assert_eq!(by_name("no such user here"), None);
    }
}
