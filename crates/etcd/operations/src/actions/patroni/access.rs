//! What a Patroni or vip-manager of others needs to be let in: TLS, a CA, a certificate and a login.
//!
//! In: what an operation `gives`. Out: settings for the two files, whose certificates and users exist.
//!
//! **Invariant:** no file that a program uses is changed. New certificates get new names in [`FOLDER`], so the change of
//! its configuration is the only step, and the former configuration still works with the former files.
//!
//! Not here: writing the settings, and the restarts ([`adopted`](super::adopted)).

use super::Work;
use quorate_cluster::Scheme;
use quorate_cluster::rbac::Permission;
use quorate_observe::clients::authority::Authority;
use quorate_observe::clients::certificates::{self, common_name};
use quorate_observe::context::cluster::{text, value};
use quorate_observe::patroni::editor::{PROTOCOL, Settings};
use quorate_observe::patroni::host::Instance;
use quorate_planner::certificates::{distrusts, lacks_one};
use quorate_planner::clients::configuration::File;
use quorate_planner::clients::credentials::{Credentials, own_user};
use quorate_protocol::hex;
use quorate_run::task::TaskFailure;
use zeroize::Zeroizing;

/// It has a folder for each unit.
const FOLDER: &str = "/etc/quorate";

/// Writes the file `$2` for the user of the unit `$1`.
const INSTALL: &str = r#"set -e; user=$(systemctl show --value -p User "$1"); install -d -m 755 "${2%/*/*}" "${2%/*}"
umask 077; cat >"$2"; chown "${user:-root}" "$2"; case $2 in *.crt) chmod 644 "$2"; esac; sync "$2""#;
/// Lets only its owner and the group of the user of the unit `$1` read the file `$2`, if all could.
pub(super) const CLOSE: &str = r#"set -e; user=$(systemctl show --value -p User "$1")
[ -z "$(find -L "$2" -perm -o=r)" ] || { chgrp "$(id -g "${user:-root}")" "$2"; chmod g+r,o= "$2"; }"#;
/// Deletes the files in the folder `$1` that neither the files in the other arguments nor their copies name.
const SWEEP: &str = r#"folder=$1; shift; [ $# -gt 0 ] || exit 0
for used; do shift; used=$(readlink -f "$used"); [ -r "$used" ] || exit 0; set -- "$@" "$used" "$used.before-quorate"; done
for file in "$folder"/*; do grep -qsF "$file" "$@" || rm -f "$file"; done"#;

/// What an operation has for these programs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Gift {
    /// The members are about to close their URLs without TLS.
    Tls,
    /// The CA is being replaced.
    Ca,
    /// Authentication is on, or is about to be.
    Login,
}

/// The name of a user, and its password.
type Login = (String, Zeroizing<String>);

/// One of the two programs of a host.
struct Client<'a> {
    file: File,
    host: &'a str,
    unit: &'a str,
    has_tls: bool,
    user: Option<&'a str>,
    credentials: &'a Credentials,
}

impl<'a> Client<'a> {
    /// `None` if there is no such program that uses etcd, or the roles write its file.
    fn of(instance: &'a Instance, file: File) -> Option<Self> {
        let host = &instance.host;
        if file == File::Patroni {
            let (unit, user) = (instance.unit_name(), instance.user.as_deref());
            let (has_tls, credentials) = (instance.has_tls, &instance.credentials);
            return (!instance.managed).then_some(Self { file, host, unit, has_tls, user, credentials });
        }
        let vip = instance.vip.as_ref().filter(|vip| !vip.managed && !vip.endpoints.is_empty())?;
        let (unit, user) = (&vip.unit, vip.user.as_deref());
        Some(Self { file, host, unit, has_tls: vip.has_tls, user, credentials: &vip.credentials })
    }

    fn folder(&self) -> String {
        format!("{FOLDER}/{}", self.unit)
    }
}

/// What the cluster demands of the programs of one PostgreSQL cluster.
pub(super) struct Demand {
    gift: Gift,
    has_tls: bool,
    has_auth: bool,
    authority: Authority,
    /// All users, if a login is needed now or soon.
    users: Option<Vec<String>>,
    /// The login for Patronis that have none, once it exists in etcd.
    login: Option<Login>,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Lacks {
    ca: bool,
    certificate: bool,
    login: bool,
}

impl Demand {
    /// A program may verify the members by a company's CA, and they may accept any name from it. Only one that
    /// `is_locked_out` is known to need more than it has.
    fn lacks(&self, client: &Client<'_>, is_locked_out: bool) -> Lacks {
        let Credentials { password, ca, certificate } = client.credentials;
        let (all, own) = (&self.authority.all, certificate.as_ref().map(|file| file.text.as_str()));
        let mut lacks = Lacks::default();
        match self.gift {
            Gift::Tls if self.has_tls && !client.has_tls => (lacks.ca, lacks.certificate) = (true, true),
            Gift::Ca if client.has_tls => {
                lacks.ca = match ca {
                    Some(file) if file.path.starts_with(FOLDER) => {
                        lacks_one(&file.text, all) || lacks_one(all, &file.text)
                    }
                    Some(file) if !distrusts(&file.text, all) => lacks_one(&file.text, all),
                    _ => is_locked_out,
                };
                lacks.certificate = certificate.as_ref().is_some_and(|file| {
                    self.authority.would_replace(client.host, &file.text, file.path.starts_with(FOLDER))
                });
            }
            // etcd's JSON gateway rejects a certificate with a common name
            Gift::Login if client.file == File::Patroni => {
                lacks.certificate = (is_locked_out || !self.has_auth) && own.and_then(common_name).is_some();
            }
            _ => {}
        }

        let is_user_by_certificate = |users: &Vec<String>| {
            !lacks.certificate && client.user.is_some_and(|own| users.iter().any(|user| user == own))
        };
        lacks.login = password.is_none() && self.users.as_ref().is_some_and(|it| !is_user_by_certificate(it));
        lacks
    }
}

impl Work<'_> {
    /// `None` if the task gives nothing.
    pub(super) async fn demand(&mut self, instances: &[Instance]) -> Result<Option<Demand>, TaskFailure> {
        let Some(gift) = self.request.gift() else { return Ok(None) };
        let members = &self.store.session.cluster.spec.members;
        let has_tls = members.iter().any(|it| it.client.scheme() == Scheme::Https);
        let is_external = text(self.call.scope, "pki_ca_file").is_some_and(|file| !file.is_empty());
        let authority =
            Authority::in_folder(&certificates::folder(self.call.scope, "pki_dir", "files/pki"), is_external);

        let has_auth = self.store.has_auth().await?;
        let mut demand = Demand { gift, has_tls, has_auth, authority, users: None, login: None };
        if gift == Gift::Login || has_auth {
            demand.users = Some(self.store.retry(|client| async move { client.users().await }).await?);
            demand.login = Box::pin(self.own_login(instances)).await?;
        }
        Ok(Some(demand))
    }

    /// The user of these Patronis alone, if one of them has it or needs it. Its password is only in their files, from which
    /// it gets into etcd again after a restore.
    async fn own_login(&mut self, instances: &[Instance]) -> Result<Option<Login>, TaskFailure> {
        let (first, user) = (&instances[0], own_user(&instances[0].prefix));
        let known =
            instances.iter().find_map(|it| it.password.clone().filter(|_| it.user.as_ref() == Some(&user)));
        let password = match known {
            Some(password) => password,
            None if instances.iter().all(|it| it.managed || it.password.is_some()) => return Ok(None),
            None => Zeroizing::new(random::<20>()?),
        };
        if self.call.check {
            return Ok(Some((user, password)));
        }

        // the name of a prefix is from a host, which must not get the keys of other programs by it
        if self.store.read(&first.prefix).await?.settings.is_none() {
            return Err(TaskFailure::action(format!(
                "Patroni on {} gets no login, since etcd has no settings of a Patroni below {}. Start it first",
                first.host, first.prefix
            )));
        }
        let groups = first.prefix.trim_end_matches('/').rsplit_once('/').filter(|_| first.has_group);
        let (name, keys) =
            (&user, &groups.map_or_else(|| first.prefix.clone(), |(all, _)| format!("{all}/")));
        self.store.set_password(name, &password).await?;
        let granted = self.store.retry(|client| async move {
            client.role_add(name).await?;
            if client.role(name).await?.is_none_or(|permissions| permissions.is_empty()) {
                client.role_permit(name, Permission::read_write(keys.as_str()).with_prefix()).await?;
            }
            client.user_grant(name, name).await
        });
        granted.await?;
        Ok(Some((user, password)))
    }

    /// The settings that a program lacks. The files that they name are on its host afterwards.
    pub(super) async fn settings(
        &self,
        demand: Option<&Demand>,
        instance: &Instance,
        file: File,
    ) -> Result<Settings, TaskFailure> {
        let Some((demand, client)) = demand.zip(Client::of(instance, file)) else { return Ok(Vec::new()) };
        // vip-manager comes after its Patroni, which may have got the new CA just now
        let has_new_ca = instance.credentials.ca.as_ref().is_some_and(|it| it.path.starts_with(FOLDER));
        let is_locked_out = demand.gift == Gift::Ca && has_new_ca
            || instance.patronictl(&self.context, "list -f json").await.is_err();
        let lacks = demand.lacks(&client, is_locked_out);
        let [ca, certificate, key, user, password] = file.access();

        let (mut files, mut settings) = (Vec::new(), Settings::new());
        if lacks.ca {
            files.push((ca, "ca.crt", Zeroizing::new(demand.authority.all.clone())));
        }
        if lacks.certificate && self.call.check {
            files.push((certificate, "client.crt", Zeroizing::default()));
        } else if lacks.certificate {
            let days =
                |name, default| value(self.call.scope, name).and_then(|it| it.as_int()).unwrap_or(default);
            let issued = demand
                .authority
                .issue(client.host, days("pki_days", 3650), days("pki_back_days", 1))
                .map_err(|why| {
                    TaskFailure::action(format!(
                        "cannot issue a certificate for {} on {}: {why}",
                        client.unit, instance.host
                    ))
                })?;
            files.extend([(certificate, "client.crt", issued.0.into()), (key, "client.key", issued.1)]);
        }
        let series = random::<4>()?;
        for (name, suffix, text) in files {
            let path = format!("{}/{series}-{suffix}", client.folder());
            self.prepare(instance, INSTALL, &[client.unit, &path], &text).await?;
            settings.push((name, path.into()));
        }

        let own = instance.user.clone().zip(instance.password.clone());
        if let Some(login) = own.or_else(|| demand.login.clone()).filter(|_| lacks.login) {
            settings.extend([(user, login.0.into()), (password, login.1)]);
        }
        if lacks.ca && !client.has_tls {
            settings.push((PROTOCOL, "https".to_owned().into()));
        }
        Ok(settings)
    }

    /// Deletes the certificates and keys that the programs of a host have had before their last change.
    pub(super) async fn sweep(&self, instance: &Instance) -> Result<(), TaskFailure> {
        for (file, editor) in [(File::Patroni, &instance.editor), (File::VipManager, &instance.vip_editor)] {
            let Some(client) = Client::of(instance, file) else { continue };
            let words = [vec![client.folder()], editor.paths()].concat();
            self.prepare(instance, SWEEP, &words.iter().map(String::as_str).collect::<Vec<_>>(), "").await?;
        }
        Ok(())
    }

    async fn prepare(
        &self,
        instance: &Instance,
        script: &str,
        args: &[&str],
        input: &str,
    ) -> Result<(), TaskFailure> {
        if self.call.check {
            return Ok(());
        }
        self.on(&instance.host).run(script, args, input).await.map(drop).map_err(TaskFailure::action)
    }
}

/// Whether a program runs with these settings at its next start. A flag or a variable may override its file.
pub(super) fn has_all(instance: &Instance, file: File, settings: &Settings) -> bool {
    let Some(client) = Client::of(instance, file) else { return settings.is_empty() };
    let [ca, certificate, _, user, _] = file.access();
    let Credentials { ca: own_ca, certificate: own, .. } = client.credentials;
    settings.iter().all(|(name, value)| match *name {
        PROTOCOL => client.has_tls,
        _ if *name == ca => own_ca.as_ref().is_some_and(|it| it.path == **value),
        _ if *name == certificate => own.as_ref().is_some_and(|it| it.path == **value),
        _ => *name != user || client.user == Some(value),
    })
}

/// So many random bytes, in hexadecimal.
fn random<const COUNT: usize>() -> Result<String, TaskFailure> {
    let bytes = quorate_playbook::os::random::<COUNT>();
    bytes
        .map(|it| hex(&it))
        .map_err(|error| TaskFailure::action(format!("cannot get random numbers: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_planner::clients::credentials::PemFile;

    fn pem(bodies: &str) -> String {
        bodies.split_whitespace().flat_map(|it| ["-----BEGIN CERTIFICATE-----", it, "-----END"]).collect()
    }

    fn demand(gift: Gift, authorities: &str, users: Option<&str>) -> Demand {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("ca.crt"), pem(authorities)).unwrap();
        let (authority, users) =
            (Authority::in_folder(folder.path(), false), users.map(|it| vec![it.to_owned()]));
        Demand { gift, has_tls: true, has_auth: false, authority, users, login: None }
    }

    fn client<'a>(credentials: &'a Credentials, user: Option<&'a str>) -> Client<'a> {
        Client { file: File::VipManager, host: "a", unit: "", has_tls: true, user, credentials }
    }

    #[test]
    fn file_of_cas_is_replaced_only_if_it_needs_it() {
        for (path, trusted, authorities, is_locked_out, lacks) in [
            ("/own", "old", "old new", false, true),
            ("/own", "old new", "new", false, false),
            ("/etc/quorate/a", "old new", "new", false, true),
            ("/etc/quorate/a", "new", "new", false, false),
            ("/own", "company", "old new", false, false),
            ("/own", "lost", "new", true, true),
        ] {
            let ca = Some(PemFile { path: path.into(), text: pem(trusted), is_unread: false });
            let credentials = Credentials { ca, ..Credentials::default() };
            let found = demand(Gift::Ca, authorities, None).lacks(&client(&credentials, None), is_locked_out);
            assert_eq!(found, Lacks { ca: lacks, ..Lacks::default() }, "{path} {trusted} {authorities}");
        }
    }

    #[test]
    fn certificate_follows_what_a_company_has_signed() {
        let folder = tempfile::tempdir().unwrap();
        let lacks = |path: &str, present| {
            let authority = Authority::in_folder(folder.path(), true);
            let certificate = Some(PemFile { path: path.into(), text: pem(present), is_unread: false });
            let credentials = Credentials { certificate, ..Credentials::default() };
            Demand { authority, ..demand(Gift::Ca, "", None) }
                .lacks(&client(&credentials, None), false)
                .certificate
        };
        assert!(!lacks("/own", "theirs") && lacks("/etc/quorate/a", "retired"));

        std::fs::create_dir(folder.path().join("patroni")).unwrap();
        for name in ["a.crt", "a.key"] {
            std::fs::write(folder.path().join("patroni").join(name), pem("signed")).unwrap();
        }
        assert!(lacks("/own", "theirs") && !lacks("/etc/quorate/a", "signed"));
    }

    #[test]
    fn only_a_program_that_is_no_user_gets_a_login() {
        for (password, user, lacks) in [
            (None, None, true),
            (None, Some("node"), true),
            (None, Some("db"), false),
            (Some("p"), Some("own"), false),
        ] {
            let credentials = Credentials::new(password, None, None);
            let found = demand(Gift::Login, "ca", Some("db")).lacks(&client(&credentials, user), false);
            assert_eq!(found.login, lacks, "{password:?} {user:?}");
        }
    }
}
