//! A location whose name has a login. Names appear in messages and beside snapshots, so it is never used.

use super::{Backend, Place};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

/// Why such a location is not used.
pub const HAS_LOGIN: &str = "etcd_backup_copy has a login: remove it. For S3, set etcd_backup_s3_access_key and \
                             etcd_backup_s3_secret_key; for ssh, use a key";

/// The name of a location with stars for its login; `None` if it has no password, and no user of S3.
pub fn masked_login(place: &str) -> Option<String> {
    let Some((scheme, rest)) = place.split_once("://") else {
        let (login, rest) = place.split('/').next()?.rsplit_once('@')?;
        return (login.contains(':') && rest.contains(':')).then(|| format!("****{}", &place[login.len()..]));
    };
    // a key of S3 may have a `/`
    let (first, (_, after)) = (rest.split('/').next()?, rest.rsplit_once('@')?);
    let has_login = first.split('@').next()?.contains(':') || scheme == "s3" && first.contains('@');
    has_login.then(|| format!("{scheme}://****@{after}"))
}

/// A message with stars for the passwords of its URLs.
pub(crate) fn without_passwords(message: &str) -> String {
    let masked =
        |word: &str| word.contains("://").then(|| masked_login(word)).flatten().unwrap_or(word.into());
    message.split(' ').map(masked).collect::<Vec<_>>().join(" ")
}

pub(super) struct Refused;

fn refusal<T>() -> io::Result<T> {
    Err(io::Error::other(HAS_LOGIN))
}

impl Backend for Refused {
    fn list(&self, _: &Place) -> io::Result<BTreeMap<String, u64>> {
        refusal()
    }

    fn put(&self, _: &Place, _: &Path, _: &str) -> io::Result<()> {
        refusal()
    }

    fn get(&self, _: &Place, _: &str, _: &Path) -> io::Result<()> {
        refusal()
    }

    fn gather(&self, _: &Place, _: &[String], _: &Path) -> io::Result<PathBuf> {
        refusal()
    }

    fn delete(&self, _: &Place, _: &str) -> io::Result<()> {
        refusal()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_logins_are_masked() {
        for place in
            ["/srv/a@b", "me@host:/srv", "host:/srv/a@b", "s3://bucket/a:b@c", "rsync://me@host:873/a"]
        {
            assert_eq!(masked_login(place), None);
        }
        assert_eq!(
            without_passwords("no answer from https://me:word@s3:9000/a, twice"),
            "no answer from https://****@s3:9000/a, twice"
        );
    }
}
