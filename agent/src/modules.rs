//! The list of all modules. To add one, create its file and add a line to each of two sorted lists: `mod` and
//! [`MODULES`].

pub mod acl;
pub mod alternatives;
pub mod apk;
pub mod apt;
pub mod apt_key;
pub mod apt_repository;
pub mod archive;
pub mod assemble;
pub mod async_status;
pub mod at;
pub mod authorized_key;
pub mod blockinfile;
pub mod capabilities;
pub mod command;
pub mod copy;
pub mod cron;
pub mod cronvar;
pub mod crypto;
pub mod deb822_repository;
pub mod debconf;
pub mod detached;
pub mod dnf;
pub mod dpkg_selections;
mod edit;
pub mod etcd_apiserver;
pub mod etcd_ca;
pub mod etcd_certificate;
pub mod etcd_facts;
pub mod etcd_files;
pub mod etcd_host_facts;
pub mod etcd_log;
pub mod etcd_release_facts;
pub mod etcd_service;
pub mod etcd_setting;
pub mod etcd_survey;
pub mod etcd_timer;
pub mod etcd_trial;
pub mod expect;
pub mod fetch;
pub mod file;
pub mod filesystem;
pub mod find;
pub mod firewalld;
pub mod firewalld_info;
pub mod foreign;
pub mod get_certificate;
pub mod get_url;
pub mod getent;
pub mod git;
pub mod git_config;
pub mod group;
pub mod hostname;
pub mod htpasswd;
pub mod ini_file;
pub mod interfaces_file;
pub mod iptables;
pub mod kept;
pub mod kernel_blacklist;
pub mod known_hosts;
pub mod lineinfile;
pub mod listen_ports_facts;
pub mod locale_gen;
pub mod lvg;
pub mod lvol;
pub mod make;
pub mod modprobe;
pub mod mount;
pub mod mount_facts;
pub mod mysql_db;
pub mod mysql_query;
pub mod mysql_user;
pub mod openssh_keypair;
pub mod openssl_csr;
pub mod openssl_csr_info;
pub mod openssl_csr_pipe;
pub mod openssl_dhparam;
pub mod openssl_pkcs12;
pub mod openssl_privatekey;
pub mod openssl_privatekey_info;
pub mod openssl_privatekey_pipe;
pub mod openssl_publickey;
pub mod openssl_publickey_info;
pub mod package;
pub mod package_facts;
pub mod pam_limits;
pub mod pamd;
pub mod parted;
pub mod patch;
pub mod pids;
pub mod ping;
pub mod pip;
pub mod postgresql_db;
pub mod postgresql_ext;
pub mod postgresql_info;
pub mod postgresql_ping;
pub mod postgresql_privs;
pub mod postgresql_query;
pub mod postgresql_user;
pub mod read_csv;
pub mod replace;
pub mod rhel_facts;
pub mod rhel_rpm_ostree;
pub mod rpm_key;
pub mod rpm_ostree_upgrade;
pub mod script;
pub mod seboolean;
pub mod selinux;
pub mod service;
pub mod service_facts;
pub mod setup;
pub mod slurp;
pub mod ssh_config;
pub mod stat;
pub mod subversion;
pub mod sudoers;
pub mod supervisorctl;
pub mod synchronize;
pub mod sysctl;
pub mod systemd_service;
pub mod sysvinit;
pub mod tempfile;
pub mod timezone;
pub mod ufw;
pub mod unarchive;
pub mod uri;
pub mod user;
pub mod wait_for;
pub mod wakeonlan;
mod web;
pub mod x509_certificate;
pub mod x509_certificate_info;
pub mod x509_certificate_pipe;
pub mod x509_crl;
pub mod x509_crl_info;
pub mod xattr;
pub mod xml;
pub mod yum_repository;

use crate::module::Module;
use std::borrow::Cow;

/// All modules.
#[rustfmt::skip] // one line for each module, so that additions cause no merge conflicts
pub const MODULES: &[&dyn Module] = &[
    &acl::Acl,
    &alternatives::Alternatives,
    &apk::Apk,
    &apt::Apt,
    &apt_key::AptKey,
    &apt_repository::AptRepository,
    &archive::Archive,
    &assemble::Assemble,
    &async_status::AsyncStatus,
    &at::At,
    &authorized_key::AuthorizedKey,
    &blockinfile::BlockInFile,
    &capabilities::Capabilities,
    &command::CommandModule,
    &copy::Copy,
    &cron::Cron,
    &cronvar::Cronvar,
    &deb822_repository::Deb822Repository,
    &debconf::Debconf,
    &dnf::Dnf,
    &dpkg_selections::DpkgSelections,
    &etcd_apiserver::EtcdApiserver,
    &etcd_ca::EtcdCa,
    &etcd_certificate::EtcdCertificate,
    &etcd_facts::EtcdFacts,
    &etcd_files::EtcdFiles,
    &etcd_host_facts::EtcdHostFacts,
    &etcd_log::EtcdLog,
    &etcd_release_facts::EtcdReleaseFacts,
    &etcd_service::EtcdService,
    &etcd_setting::EtcdSetting,
    &etcd_survey::EtcdSurvey,
    &etcd_timer::EtcdTimer,
    &etcd_trial::EtcdTrial,
    &expect::Expect,
    &fetch::Fetch,
    &file::FileModule,
    &filesystem::Filesystem,
    &find::Find,
    &firewalld::Firewalld,
    &firewalld_info::FirewalldInfo,
    &foreign::Foreign,
    &get_certificate::GetCertificate,
    &get_url::GetUrl,
    &getent::Getent,
    &git::Git,
    &git_config::GitConfig,
    &group::GroupModule,
    &hostname::Hostname,
    &htpasswd::Htpasswd,
    &ini_file::IniFile,
    &interfaces_file::InterfacesFile,
    &iptables::Iptables,
    &kept::Kept,
    &kernel_blacklist::KernelBlacklist,
    &known_hosts::KnownHosts,
    &lineinfile::LineInFile,
    &listen_ports_facts::ListenPortsFacts,
    &locale_gen::LocaleGen,
    &lvg::Lvg,
    &lvol::Lvol,
    &make::Make,
    &modprobe::Modprobe,
    &mount::Mount,
    &mount_facts::MountFacts,
    &mysql_db::MysqlDb,
    &mysql_query::MysqlQuery,
    &mysql_user::MysqlUser,
    &openssh_keypair::OpensshKeypair,
    &openssl_csr::OpensslCsr,
    &openssl_csr_info::OpensslCsrInfo,
    &openssl_csr_pipe::OpensslCsrPipe,
    &openssl_dhparam::OpensslDhparam,
    &openssl_pkcs12::OpensslPkcs12,
    &openssl_privatekey::OpensslPrivatekey,
    &openssl_privatekey_info::OpensslPrivatekeyInfo,
    &openssl_privatekey_pipe::OpensslPrivatekeyPipe,
    &openssl_publickey::OpensslPublickey,
    &openssl_publickey_info::OpensslPublickeyInfo,
    &package::Package,
    &package_facts::PackageFacts,
    &pam_limits::PamLimits,
    &pamd::Pamd,
    &parted::Parted,
    &patch::Patch,
    &pids::Pids,
    &ping::Ping,
    &pip::Pip,
    &postgresql_db::PostgresqlDb,
    &postgresql_ext::PostgresqlExt,
    &postgresql_info::PostgresqlInfo,
    &postgresql_ping::PostgresqlPing,
    &postgresql_privs::PostgresqlPrivs,
    &postgresql_query::PostgresqlQuery,
    &postgresql_user::PostgresqlUser,
    &read_csv::ReadCsv,
    &command::Shell,
    &replace::Replace,
    &rhel_facts::RhelFacts,
    &rhel_rpm_ostree::RhelRpmOstree,
    &rpm_key::RpmKey,
    &rpm_ostree_upgrade::RpmOstreeUpgrade,
    &script::Script,
    &seboolean::Seboolean,
    &selinux::Selinux,
    &service::Service,
    &service_facts::ServiceFacts,
    &setup::Setup,
    &slurp::Slurp,
    &ssh_config::SshConfig,
    &stat::Stat,
    &subversion::Subversion,
    &sudoers::Sudoers,
    &supervisorctl::Supervisorctl,
    &synchronize::Synchronize,
    &sysctl::Sysctl,
    &systemd_service::SystemdService,
    &sysvinit::Sysvinit,
    &tempfile::TempFile,
    &timezone::Timezone,
    &ufw::Ufw,
    &unarchive::Unarchive,
    &uri::Uri,
    &user::UserModule,
    &wait_for::WaitFor,
    &wakeonlan::Wakeonlan,
    &x509_certificate::X509Certificate,
    &x509_certificate_info::X509CertificateInfo,
    &x509_certificate_pipe::X509CertificatePipe,
    &x509_crl::X509Crl,
    &x509_crl_info::X509CrlInfo,
    &xattr::Xattr,
    &xml::Xml,
    &yum_repository::YumRepository,
];

/// Modules that were moved to another collection: the current and the original beginning of their full names.
const MOVED: &[(&str, &str)] = &[
    ("ansible.mariadb.mariadb_", "community.mysql.mysql_"),
    ("ansible.mysql.mysql_", "community.mysql.mysql_"),
];

/// The name that a module had before its collection was renamed or split. Other names are returned unchanged.
pub fn first_name(name: &str) -> Cow<'_, str> {
    let to_original =
        |(current, original): &(&str, &str)| Some(format!("{original}{}", name.strip_prefix(current)?));
    MOVED.iter().find_map(to_original).map_or(Cow::Borrowed(name), Cow::Owned)
}

/// The names of a module in the collections that it was moved to; `full` is its original full name.
pub fn later_names(full: &str) -> impl Iterator<Item = String> {
    MOVED
        .iter()
        .filter_map(move |(current, original)| Some(format!("{current}{}", full.strip_prefix(original)?)))
}

/// Finds a module by its short name, `ansible.builtin.NAME`, `ansible.legacy.NAME`, or its full name in its original or
/// current collection.
pub fn find(name: &str) -> Option<&'static dyn Module> {
    let name = &*first_name(name);
    let (collection, short) = match name.rsplit_once('.') {
        Some((collection, short)) => (Some(collection), short),
        None => (None, name),
    };
    MODULES.iter().copied().find(|module| {
        let spec = module.spec();
        let named = spec.name == short || spec.aliases.contains(&short);
        named
            && collection
                .is_none_or(|c| c == spec.collection || matches!(c, "ansible.builtin" | "ansible.legacy"))
    })
}

/// All short names that [`find`] accepts, aliases included.
pub fn names() -> impl Iterator<Item = &'static str> {
    MODULES.iter().flat_map(|m| std::iter::once(m.spec().name).chain(m.spec().aliases.iter().copied()))
}

/// The module name that is most similar to `name`, if one is similar enough.
pub fn nearest(name: &str) -> Option<&'static str> {
    let short = name.rsplit('.').next().unwrap_or(name);
    let names =
        MODULES.iter().flat_map(|m| std::iter::once(m.spec().name).chain(m.spec().aliases.iter().copied()));
    crate::args::nearest(short, names)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spec::{ConstValue, Param};
    use std::collections::BTreeSet;

    #[test]
    fn names_and_aliases_are_unique() {
        let names: Vec<_> = MODULES.iter().map(|module| module.spec().name).collect();
        let mut seen = BTreeSet::new();
        for module in MODULES {
            for name in std::iter::once(module.spec().name).chain(module.spec().aliases.iter().copied()) {
                assert!(seen.insert(name), "{name} twice");
            }
        }
        assert!(!names.is_empty());
    }

    #[test]
    fn moved_modules_are_found_by_old_and_new_names() {
        for name in
            ["mysql_db", "community.mysql.mysql_db", "ansible.mysql.mysql_db", "ansible.mariadb.mariadb_db"]
        {
            assert_eq!(find(name).map(|module| module.spec().name), Some("mysql_db"), "{name}");
        }
        assert!(find("ansible.mysql.stat").is_none() && find("ansible.mariadb.mysql_db").is_none());
        let later: Vec<String> = later_names("community.mysql.mysql_user").collect();
        assert_eq!(later, ["ansible.mariadb.mariadb_user", "ansible.mysql.mysql_user"]);
    }

    #[test]
    fn every_parameter_is_documented_and_consistent() {
        fn check_param(module: &str, param: &Param) {
            assert!(!param.doc.is_empty(), "{module}.{} has no documentation", param.name);
            assert!(
                !(param.required && param.default != ConstValue::None),
                "{module}.{}: required with a default",
                param.name
            );
            if let (ConstValue::Str(text), false) = (param.default, param.choices.is_empty()) {
                assert!(param.choices.contains(&text), "{module}.{}: default is not a choice", param.name);
            }
            param.options.iter().for_each(|option| check_param(module, option));
        }
        for module in MODULES {
            let spec = module.spec();
            assert!(!spec.summary.is_empty(), "{} has no summary", spec.name);
            spec.all_params()
                .filter(|p| !p.name.starts_with('_'))
                .for_each(|param| check_param(spec.name, param));
        }
    }
}
