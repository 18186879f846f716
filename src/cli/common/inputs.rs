//! What the user gives a command besides its settings: passwords, and variables with `-e`.
//!
//! **Invariant:** a secret is registered for masking as soon as it is read.

use super::CommonArgs;
use crate::cli::error::CommandError;
use quorate_playbook::settings::Settings;
use quorate_report::display;
use quorate_value::{Dict, FileId, Str, Value};
use quorate_vars::CommandLine;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;

/// Reads the passwords for connections and for `become` from their files, or asks for them.
pub(super) fn add_passwords(
    flags: &CommonArgs,
    settings: &Settings,
    to: &mut CommandLine,
) -> Result<(), CommandError> {
    let configured = |name| settings.some(name).map(Path::new);
    let asks_for_ssh = flags.ask_pass || settings.flag("DEFAULT_ASK_PASS");
    to.password = password(
        asks_for_ssh,
        flags.connection_password_file.as_deref().or(configured("CONNECTION_PASSWORD_FILE")),
        "SSH password: ",
    )?;

    to.become_password = password(
        flags.ask_become_pass || settings.flag("DEFAULT_BECOME_ASK_PASS"),
        flags.become_password_file.as_deref().or(configured("BECOME_PASSWORD_FILE")),
        "BECOME password: ",
    )?;
    if asks_for_ssh && to.become_password.as_ref().is_some_and(|typed| typed.as_str().is_empty()) {
        to.become_password.clone_from(&to.password);
    }
    Ok(())
}

/// The options that another command needs to log in as this one does. Variables are repeated only if they are in a file.
pub(super) fn login_options(flags: &CommonArgs) -> String {
    let mut options = String::new();
    let mut add =
        |option: &str, value: &str| options += &format!(" {option} {}", quorate_value::quote::shell(value));
    for (option, value) in [
        ("-u", &flags.user),
        ("--ssh-common-args", &flags.ssh_common_args),
        ("--ssh-extra-args", &flags.ssh_extra_args),
        ("--become-method", &flags.become_method),
    ] {
        if let Some(value) = value {
            add(option, value);
        }
    }
    for (option, file) in [
        ("--private-key", &flags.private_key),
        ("--connection-password-file", &flags.connection_password_file),
        ("--become-password-file", &flags.become_password_file),
    ] {
        if let Some(file) = file {
            add(option, &file.to_string_lossy());
        }
    }
    flags.timeout.iter().for_each(|seconds| add("-T", &seconds.to_string()));
    flags.vault_id.iter().for_each(|id| add("--vault-id", id));
    flags.vault_password_file.iter().for_each(|file| add("--vault-password-file", file));
    flags.extra_vars.iter().filter(|set| set.starts_with('@')).for_each(|file| add("-e", file));
    let asked = [(" -k", flags.ask_pass), (" -K", flags.ask_become_pass), (" -J", flags.ask_vault_pass)];
    options.extend(asked.into_iter().filter(|(_, is_set)| *is_set).map(|(option, _)| option));
    options
}

fn password(ask: bool, file: Option<&Path>, prompt: &str) -> Result<Option<Str>, CommandError> {
    if let Some(path) = file {
        let secret = quorate_vault::read_password_file(path, "default", &quorate_vault::VaultSecrets::new())
            .map_err(|e| CommandError::start(e.to_string()))?;
        let text = String::from_utf8_lossy(secret.expose()).into_owned();
        quorate_playbook::secrets::register_password(&text);
        return Ok(Some(Str::from(text).secret()));
    }
    if !ask {
        return Ok(None);
    }
    // a command that loads the project several times prompts only once
    static ENTERED: Mutex<BTreeMap<String, Str>> = Mutex::new(BTreeMap::new());
    let mut entered = ENTERED.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    if let Some(text) = entered.get(prompt) {
        return Ok(Some(text.clone()));
    }
    let text = quorate_report::ask::password(prompt)
        .map_err(|e| CommandError::start(format!("no password was given: {e}")))?;
    quorate_playbook::secrets::register_password(&text);
    let text = Str::from(text).secret();
    entered.insert(prompt.to_owned(), text.clone());
    Ok(Some(text))
}

pub(super) fn vault_secrets(
    flags: &CommonArgs,
    settings: &Settings,
) -> Result<quorate_vault::VaultSecrets, CommandError> {
    let mut secrets = quorate_vault::VaultSecrets::new().match_ids(settings.flag("DEFAULT_VAULT_ID_MATCH"));
    let mut sources: Vec<String> = settings.list("DEFAULT_VAULT_IDENTITY_LIST");
    sources.extend(flags.vault_id.iter().cloned());
    // the password file is used in addition to the identities, it does not replace them
    if let Some(file) = settings.some("DEFAULT_VAULT_PASSWORD_FILE") {
        sources.push(format!("default@{file}"));
    }
    sources.extend(flags.vault_password_file.iter().map(|file| format!("default@{file}")));
    if flags.ask_vault_pass || (settings.flag("DEFAULT_ASK_VAULT_PASS") && sources.is_empty()) {
        sources.push("default@prompt_ask_vault_pass".into());
    }
    let mut missing = None;
    for source in sources {
        let quorate_vault::SecretSource { id, file } = quorate_vault::SecretSource::parse(&source);
        if let Some(path) = file {
            missing = crate::cli::vault::add_file(&mut secrets, &path, &id).err().or(missing);
            continue;
        }
        let prompt =
            if id == "default" { "Vault password: ".to_owned() } else { format!("Vault password ({id}): ") };
        let text = quorate_report::ask::password(&prompt)
            .map_err(|e| CommandError::start(format!("no vault password was given: {e}")))?;
        let secret = quorate_vault::VaultPassword::new(text.as_bytes())
            .map_err(|e| CommandError::start(e.to_string()))?;
        secrets.push(&id, secret);
    }
    // a task may print the password file, so its content is masked
    for secret in secrets.all() {
        quorate_playbook::secrets::register_written_password(&String::from_utf8_lossy(secret.expose()));
    }
    crate::cli::vault::at_least_one(secrets, missing)
}

/// `-e`: files, JSON or YAML, or `k=v` words. Later ones win.
pub(super) fn extra_vars(
    given: &[String],
    vault: &quorate_vault::VaultSecrets,
    settings: &Settings,
    is_lenient: bool,
) -> Result<Dict, CommandError> {
    let mut all = Dict::new();
    for text in given {
        let text = text.trim();
        let mut vaulted = false;
        let (source, name) = match text.strip_prefix('@') {
            Some(path) => {
                let bytes = quorate_value::read(Path::new(path)).map_err(|e| {
                    CommandError::start(format!(
                        "cannot read the variables of -e @{path}: {}",
                        quorate_playbook::os::plain_io(&e)
                    ))
                })?;
                vaulted = bytes.starts_with(b"$ANSIBLE_VAULT");
                let bytes = if vaulted {
                    quorate_vault::decrypt(&String::from_utf8_lossy(&bytes), vault)
                        .map_err(|e| CommandError::start(format!("{e}: {path}")))?
                        .to_vec()
                } else {
                    bytes
                };
                let text = quorate_value::encoding::Codec::UTF_8
                    .decode(&bytes)
                    .map_err(|error| CommandError::start(error.in_file(path)))?;
                (text, path.to_owned())
            }
            None if text.starts_with(['{', '[']) => (text.to_owned(), "<command line>".into()),
            None => {
                let shown = quorate_playbook::secrets::pairs_without_secrets(text);
                let parsed = quorate_playbook::playbook::kv::parse_kv(&Str::new(text).trusted(), false)
                    .map_err(|e| {
                        quorate_playbook::secrets::register_pairs(text);
                        // the error repeats the text, so it may contain a secret
                        let hidden = matches!(shown, std::borrow::Cow::Owned(_));
                        let why =
                            if hidden { "a quote or a template is not closed".into() } else { e.to_string() };
                        CommandError::start(format!("-e {shown}: {why}"))
                    })?;
                if let Some(rest) = parsed.get("_raw_params") {
                    let rest = quorate_value::str_of(rest);
                    let file = Path::new(&rest).exists();
                    // the rest may be part of a password with a space
                    let hidden = matches!(shown, std::borrow::Cow::Owned(_));
                    if hidden {
                        quorate_playbook::secrets::register_pairs(text);
                    }
                    let rest = if hidden { shown.into_owned() } else { rest };
                    let help = if hidden {
                        "a value with spaces needs quotes: -e 'name=\"a b\"'".to_owned()
                    } else if file {
                        format!("did you mean `-e @{rest}`?")
                    } else {
                        "write -e name=value, or -e @file".to_owned()
                    };
                    let message = format!("-e {rest}: this is neither name=value nor @file; {help}");
                    if is_lenient {
                        display::warning(&message);
                    } else {
                        return Err(CommandError::rendered(
                            crate::cli::status::USAGE,
                            format!("error[E0301]: {message}"),
                        ));
                    }
                }
                all.extend(
                    parsed
                        .iter()
                        .filter(|(k, _)| k.as_str() != Some("_raw_params"))
                        .map(|(k, v)| (k.clone(), v.clone())),
                );
                continue;
            }
        };
        let value = if let Ok(value) = quorate_value::from_json_str(&source) {
            value.trusted()
        } else {
            // diagnostics never show the decrypted text of a vault
            let shown = if vaulted { "" } else { source.as_str() };
            let file = FileId::register(Path::new(&name), shown.into());
            quorate_yaml::parse(&source, file).map_err(|e| CommandError::start(e.report()))?.root.to_value()
        };
        let value = if vaulted { quorate_playbook::secrets::values(&value) } else { value };
        match value {
            Value::Dict(entries) => settings.combine(&mut all, &entries),
            Value::Null => {}
            other => {
                return Err(CommandError::start(format!(
                    "the variables of -e {name} must be a mapping, found {}",
                    other.type_name()
                )));
            }
        }
    }
    quorate_playbook::secrets::register_named(&all);
    if let Some(bad) =
        all.keys().find(|key| !key.as_str().is_some_and(quorate_playbook::playbook::is_identifier))
    {
        return Err(CommandError::start(format!("invalid variable name in -e: `{}`", bad.json_text())));
    }
    Ok(all)
}
