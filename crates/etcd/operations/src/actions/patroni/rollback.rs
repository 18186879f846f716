//! Replaces a file of a client, and keeps its rollback on the host until the change has passed its check.
//!
//! `FILE.former` has the last version that was verified, and `FILE.tried` the one that the change has written.
//!
//! **Invariant:** a rollback belongs to one change. Once something else has written the file, it is dropped.
//!
//! Not here: the checks, and when a change is taken back ([`roll`](super::roll)).

use super::Work;
use super::files::{File, Text};
use zeroize::Zeroizing;

/// Replaces the file `$1` by the input. Only root may read a file of vip-manager that has a password, unless `$2` says that
/// it is of others. Such a file keeps its mode, and a copy for its owner.
const REPLACE: &str = r#"set -e; [ -e "$1" ] || (umask 022; install -D -m 640 -g postgres /dev/null "$1")
file=$(readlink -f "$1"); trap 'rm -f "$file.next" "$file.part"' EXIT
umask 077; cat >"$file.next"; cp "$file.next" "$file.part"
chown --reference="$file" "$file.next"; [ -z "$2" ] && grep -q '^etcd-password:' "$file.next" || chmod --reference="$file" "$file.next"
[ -z "$2" ] || ln -f --backup=numbered "$file" "$file.before-quorate"
sync "$file.next" "$file.part"
[ -e "$file.former" ] || ln "$file" "$file.former"
mv -T "$file.part" "$file.tried"; mv -T "$file.next" "$file""#;

/// Prints the file `$1` with the suffix `$2`, if that exists, and then `#`.
const READ: &str = r#"file=$(readlink -m "$1")$2; [ ! -e "$file" ] || { cat "$file" && echo '#'; }"#;

/// The file keeps its time, so a program that has not restarted since need not.
const PUT_BACK: &str = r#"file=$(readlink -f "$1") && mv -T "$file.former" "$file" && rm -f "$file.tried""#;

const FORGET: &str = r#"for file; do file=$(readlink -m "$file"); rm -f "$file.former" "$file.tried"; done"#;

/// What a change that was not verified has left beside a file.
pub(super) struct Kept {
    pub(super) former: Text,
    /// `None` if it is not known.
    pub(super) tried: Option<Text>,
}

impl Kept {
    /// The text that takes the change back; `None` if the `present` one is from another change. Operations on etcd write only
    /// the lines for etcd, so those stay, and the rest keeps its rollback.
    pub(super) fn rollback(self, file: File, present: &str) -> Option<Text> {
        match &self.tried {
            Some(tried) if !file.is_same(&file.with_etcd_of(tried, present), present) => None,
            Some(tried) if !file.is_same(tried, present) => Some(file.with_etcd_of(&self.former, present)),
            _ => Some(self.former),
        }
    }
}

impl Work<'_> {
    /// Replaces a file, and keeps its present version, unless an earlier one is kept.
    pub(super) async fn replace_file(&self, host: &str, path: &str, text: &str) -> Result<(), String> {
        self.run(host, REPLACE, &[path], text).await.map(drop)
    }

    /// The same for a file that Quorate has not written.
    pub(super) async fn edit_file(&self, host: &str, path: &str, text: &str) -> Result<(), String> {
        self.run(host, REPLACE, &[path, "of others"], text).await.map(drop)
    }

    /// Puts the kept version of a file in its place.
    pub(super) async fn put_file_back(&self, host: &str, path: &str) -> Result<(), String> {
        self.run(host, PUT_BACK, &[path], "").await.map(drop)
    }

    /// A file of a host; `None` if it does not exist.
    pub(super) async fn read_file(&self, host: &str, path: &str) -> Result<Option<Text>, String> {
        self.read_beside(host, path, "").await
    }

    /// What an interrupted change has kept of a file.
    pub(super) async fn kept(&self, host: &str, path: &str) -> Result<Option<Kept>, String> {
        let Some(former) = self.read_beside(host, path, ".former").await? else { return Ok(None) };
        Ok(Some(Kept { former, tried: self.read_beside(host, path, ".tried").await? }))
    }

    /// Drops the rollback of these files.
    pub(super) async fn drop_rollback(&self, host: &str, paths: &[&str]) -> Result<(), String> {
        self.run(host, FORGET, paths, "").await.map(drop)
    }

    async fn read_beside(&self, host: &str, path: &str, suffix: &str) -> Result<Option<Text>, String> {
        let printed = Zeroizing::new(self.run(host, READ, &[path, suffix], "").await?);
        Ok(printed.strip_suffix('#').map(|text| Zeroizing::new(text.to_owned())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rollback(file: File, [former, tried, present]: [&str; 3]) -> Option<String> {
        let text = |text: &str| Zeroizing::new(text.to_owned());
        let kept = Kept { former: text(former), tried: Some(text(tried)) };
        kept.rollback(file, present).map(|text| (*text).clone())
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
