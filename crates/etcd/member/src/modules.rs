//! The modules for etcd that run on a host.

pub mod etcd_apiserver;
pub mod etcd_ca;
pub mod etcd_certificate;
pub mod etcd_facts;
pub mod etcd_fallback;
pub mod etcd_files;
pub mod etcd_host_facts;
pub mod etcd_log;
pub mod etcd_release_facts;
pub mod etcd_rollback;
pub mod etcd_service;
pub mod etcd_setting;
pub mod etcd_survey;
pub mod etcd_timer;
pub mod etcd_trial;
pub mod etcd_volume;

pub const MODULES: &[&dyn quorate_module::Module] = &[
    &etcd_apiserver::EtcdApiserver,
    &etcd_ca::EtcdCa,
    &etcd_certificate::EtcdCertificate,
    &etcd_facts::EtcdFacts,
    &etcd_fallback::EtcdFallback,
    &etcd_files::EtcdFiles,
    &etcd_host_facts::EtcdHostFacts,
    &etcd_log::EtcdLog,
    &etcd_release_facts::EtcdReleaseFacts,
    &etcd_rollback::EtcdRollback,
    &etcd_service::EtcdService,
    &etcd_setting::EtcdSetting,
    &etcd_survey::EtcdSurvey,
    &etcd_timer::EtcdTimer,
    &etcd_trial::EtcdTrial,
    &etcd_volume::EtcdVolume,
];
