//! Configurations of ssh: the first line has arguments of `ssh`, the rest is the configuration file for `-F`.
#![no_main]

use libfuzzer_sys::fuzz_target;
use quorate_connect::{ConnectionKind, Target, ssh_config};
use std::time::Duration;

fuzz_target!(|text: &str| {
    let Some((words, config)) = text.split_once('\n') else { return };
    // both could read any file
    if words.contains("-F") || config.to_lowercase().contains("include") {
        return;
    }
    let path = std::env::temp_dir().join(format!("quorate-fuzz-{}.conf", std::process::id()));
    std::fs::write(&path, config).expect("a temporary file");
    let file = path.to_string_lossy().into_owned();
    let mut ssh_args = vec!["-F".to_owned(), file.clone()];
    ssh_args.extend(words.split(' ').map(str::to_owned));
    let address = "db1.example.org".to_owned();
    let _jump_host = ssh_config::jump_host(&ssh_args, &address);
    let _is_set = ssh_config::is_set("ciphers", &ssh_args, &address);
    let config_file = ssh_config::file_of(&ssh_args).map(str::to_owned);
    let target = Target {
        host: "db1".into(),
        kind: ConnectionKind::Ssh,
        address,
        port: None,
        user: None,
        private_key: None,
        password: None,
        ssh_args,
        ssh_executable: None,
        host_key_checking: None,
        timeout: Duration::from_secs(10),
        retries: 0,
        remote_tmp: None,
    };
    let _settings = ssh_config::SshConfigFiles::named(config_file.as_deref()).options_for(&target);
});
