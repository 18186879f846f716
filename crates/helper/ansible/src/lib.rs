//! The modules of Ansible and its collections, by topic.

pub mod accounts;
pub mod certificates;
pub mod commands;
pub mod facts;
pub mod files;
pub mod machine;
pub mod network;
pub mod packages;
pub mod services;
pub mod storage;
pub mod text;

#[cfg(test)]
use quorate_helper as _;

/// All modules of this crate.
pub const MODULES: &[&dyn quorate_module::Module] = &[
    &accounts::authorized_key::AuthorizedKey,
    &accounts::getent::Getent,
    &accounts::group::GroupModule,
    &accounts::known_hosts::KnownHosts,
    &accounts::user::UserModule,
    &certificates::openssl_csr::OpensslCsr,
    &certificates::openssl_csr_pipe::OpensslCsrPipe,
    &certificates::openssl_privatekey::OpensslPrivatekey,
    &certificates::openssl_privatekey_info::OpensslPrivatekeyInfo,
    &certificates::x509_certificate::X509Certificate,
    &certificates::x509_certificate_info::X509CertificateInfo,
    &certificates::x509_certificate_pipe::X509CertificatePipe,
    &commands::async_status::AsyncStatus,
    &commands::command::CommandModule,
    &commands::command::Shell,
    &commands::expect::Expect,
    &commands::foreign::Foreign,
    &commands::kept::Kept,
    &commands::ping::Ping,
    &commands::script::Script,
    &facts::mount_facts::MountFacts,
    &facts::package_facts::PackageFacts,
    &facts::service_facts::ServiceFacts,
    &facts::setup::Setup,
    &files::assemble::Assemble,
    &files::copy::Copy,
    &files::fetch::Fetch,
    &files::file::FileModule,
    &files::find::Find,
    &files::slurp::Slurp,
    &files::stat::Stat,
    &files::synchronize::Synchronize,
    &files::tempfile::TempFile,
    &files::unarchive::Unarchive,
    &machine::hostname::Hostname,
    &machine::modprobe::Modprobe,
    &machine::sysctl::Sysctl,
    &machine::timezone::Timezone,
    &network::get_url::GetUrl,
    &network::iptables::Iptables,
    &network::uri::Uri,
    &network::wait_for::WaitFor,
    &packages::apt::Apt,
    &packages::apt_key::AptKey,
    &packages::apt_repository::AptRepository,
    &packages::deb822_repository::Deb822Repository,
    &packages::debconf::Debconf,
    &packages::dnf::Dnf,
    &packages::dpkg_selections::DpkgSelections,
    &packages::git::Git,
    &packages::package::Package,
    &packages::pip::Pip,
    &packages::rpm_key::RpmKey,
    &packages::subversion::Subversion,
    &packages::yum_repository::YumRepository,
    &services::cron::Cron,
    &services::service::Service,
    &services::systemd_service::SystemdService,
    &services::sysvinit::Sysvinit,
    &storage::mount::Mount,
    &text::blockinfile::BlockInFile,
    &text::ini_file::IniFile,
    &text::lineinfile::LineInFile,
    &text::replace::Replace,
];
