//! Replaces a file of a client, and keeps its rollback on the host until the change has passed its check.
//!
//! **Invariant:** a rollback belongs to one change. Once something else has written the file, it is dropped.
//!
//! Not here: the kept files, which the host handles as those of members (`crates/etcd/member/src/rollback.rs`); the checks, and
//! when a change is taken back ([`roll`](super::roll)).

use super::Work;
use super::files::{File, Text};
use quorate_host::ROLLBACK;
use quorate_host::clients::variables_drop_in;
use quorate_observe::clients::script;
use quorate_observe::context::cluster::EtcdContext;
use quorate_observe::patroni::editor::{Edit, Editor, Preparation};
use quorate_value::{Dict, Value, dict, str_of};
use zeroize::Zeroizing;

/// Gives the owner of the file `$1` a copy. Earlier ones get a number.
const COPY: &str = r#"file=$(readlink -f "$1") && ln -f --backup=numbered "$file" "$file.before-quorate""#;

/// Writes the file of variables `$1`, and adds the lines `$3` to the drop-in `$2`. Neither changes what the program runs with,
/// so the file keeps its time. A new drop-in needs the file, and a changed file needs the drop-in. The group of the user of the
/// unit `$4` may read the file, but root runs it, so only root may write it.
const PREPARE: &str = r#"set -e; file=$1 unit=$2 lines=$3 user=$(systemctl show --value -p User "$4")
install -d -m 755 "${file%/*}" "${unit%/*}"
variables() {
  (umask 077; cat >"$file.next"); touch -d @1 "$file.next"; [ ! -e "$file" ] || touch -r "$file" "$file.next"
  chgrp "$(id -g "${user:-root}")" "$file.next"; chmod g+r "$file.next"; sync "$file.next"; mv -T "$file.next" "$file"
}
drop_in() {
  [ -n "$lines" ] || return 0
  (umask 022; { [ ! -e "$unit" ] || cat "$unit"; printf %s "$lines"; } >"$unit.next")
  sync "$unit.next"; mv -T "$unit.next" "$unit"; systemctl daemon-reload
}
if [ -e "$unit" ]; then drop_in; variables; else variables; drop_in; fi"#;

/// What a change that was not verified has left beside a file.
pub(super) struct Kept {
    pub(super) former: Text,
    /// `None` if it is not known.
    pub(super) tried: Option<Text>,
    pub(super) present: Text,
}

fn text_in(result: &Dict, name: &str) -> Option<Text> {
    result.get(name).and_then(Value::as_str).map(|text| Zeroizing::new(text.to_owned()))
}

impl Kept {
    /// The text that takes the change back; `None` if the present one is from another change. Operations on etcd write only
    /// the lines for etcd, so those stay, and the rest keeps its rollback.
    pub(super) fn rollback(self, file: File) -> Option<Text> {
        let present = &self.present;
        match &self.tried {
            Some(tried) if !file.is_same(&file.with_etcd_of(tried, present), present) => None,
            Some(tried) if !file.is_same(tried, present) => Some(file.with_etcd_of(&self.former, present)),
            _ => Some(self.former),
        }
    }
}

/// The files of the clients on one host.
pub(crate) struct Files<'a> {
    pub(crate) context: &'a EtcdContext,
    pub(crate) host: &'a str,
}

impl Files<'_> {
    /// Replaces a file, and keeps its present version, unless an earlier one is kept. Only its owner may read a file of
    /// vip-manager that has a password.
    pub(super) async fn replace(&self, path: &str, text: &str) -> Result<(), String> {
        let is_secret = text.lines().any(|line| line.starts_with("etcd-password:"));
        self.ask("replaced", &[path], dict! {"text" => text, "is_secret" => is_secret}).await.map(drop)
    }

    /// The same for a program that Quorate has not installed. Its file keeps its mode, and a copy.
    pub(crate) async fn edit(&self, editor: &Editor, edit: &Edit) -> Result<(), String> {
        if let Some(Preparation { variables, drop_in }) = editor.preparation(edit) {
            self.run(
                PREPARE,
                &[&edit.path, &variables_drop_in(&editor.unit), &drop_in, &editor.unit],
                &variables,
            )
            .await?;
        }
        self.run(COPY, &[&edit.path], "").await?;
        self.ask("replaced", &[&edit.path], dict! {"text" => edit.text.as_str()}).await.map(drop)
    }

    /// Puts the kept version of a file in its place.
    pub(super) async fn put_back(&self, path: &str) -> Result<(), String> {
        self.ask("put_back", &[path], Dict::new()).await.map(drop)
    }

    /// `None` if it does not exist.
    pub(crate) async fn read(&self, path: &str) -> Result<Option<Text>, String> {
        Ok(text_in(&self.ask("read", &[path], Dict::new()).await?, "present"))
    }

    /// What an interrupted change has kept of a file.
    pub(super) async fn kept(&self, path: &str) -> Result<Option<Kept>, String> {
        let texts = self.ask("read", &[path], Dict::new()).await?;
        let (tried, present) = (text_in(&texts, "tried"), text_in(&texts, "present").unwrap_or_default());
        Ok(text_in(&texts, "former").map(|former| Kept { former, tried, present }))
    }

    pub(crate) async fn drop_rollback(&self, paths: &[&str]) -> Result<(), String> {
        self.ask("dropped", paths, Dict::new()).await.map(drop)
    }

    async fn ask(&self, state: &str, paths: &[&str], mut args: Dict) -> Result<Dict, String> {
        args.insert("state", state);
        args.insert("paths", paths.iter().map(|path| Value::from(*path)).collect::<Value>());
        let host = self.host;
        let result = script::module(self.context, host, ROLLBACK, args, true).await;
        let result = result.map_err(|error| format!("{host}: {error}"))?;
        if result.get("failed").is_some_and(Value::is_truthy) {
            return Err(format!("{host}: {}", result.get("msg").map_or_default(str_of)));
        }
        Ok(result)
    }

    pub(crate) async fn run(&self, script: &str, args: &[&str], input: &str) -> Result<String, String> {
        let host = self.host;
        script::run(self.context, host, script, args, input).await.map_err(|error| format!("{host}: {error}"))
    }
}

impl Work<'_> {
    pub(super) fn on<'a>(&'a self, host: &'a str) -> Files<'a> {
        Files { context: &self.context, host }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rollback(file: File, [former, tried, present]: [&str; 3]) -> Option<String> {
        let text = |text: &str| Zeroizing::new(text.to_owned());
        let kept = Kept { former: text(former), tried: Some(text(tried)), present: text(present) };
        kept.rollback(file).map(|text| (*text).clone())
    }

    #[test]
    fn certificate_of_a_later_change_ends_the_rollback() {
        assert_eq!(rollback(File::Certificate, ["old", "renewed", "renewed"]).as_deref(), Some("old"));
        assert_eq!(rollback(File::Certificate, ["old", "renewed", "of a new CA"]), None);
    }

    #[test]
    fn rollback_keeps_the_members_that_an_operation_has_written_since() {
        let file = |member, port| format!("etcd3:\n  hosts: {member}\nport: {port}\n");
        let after = |present: &str| rollback(File::Patroni, [&file("a", 1), &file("b", 2), present]);

        assert_eq!(after(&file("b", 2)), Some(file("a", 1)));
        assert_eq!(after(&file("c", 2)), Some(file("c", 1)));
        assert_eq!(after(&file("b", 3)), None);
    }
}
