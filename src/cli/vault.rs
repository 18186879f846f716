//! `quorate vault` and `ansible-vault`: encrypt and decrypt files and strings.
//!
//! In: flags, files, standard input, passwords. Out: files that both tools can decrypt.
//!
//! **Invariant:** messages contain no password and no plain text. Files with plain text are created with the mode 0600,
//! and temporary ones are overwritten before they are deleted.
//!
//! Not here: the cipher (`crates/engine/vault`).

mod keys;

use super::error::CommandError;
use super::status;
use clap::{Parser, Subcommand};
use quorate_playbook::settings::Settings;
use quorate_report::{ask, display};
use quorate_vault::{Encryption, PIECE, SecretSource, VaultError, VaultPassword, VaultSecrets, VaultWriter};
use std::io::{IsTerminal as _, Read, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

/// Encrypt and decrypt files and strings in the format of Ansible Vault.
#[derive(Debug, Parser)]
#[command(name = "quorate vault", disable_version_flag = true, disable_help_subcommand = true)]
struct Args {
    /// Print the version
    #[arg(long)]
    version: bool,
    /// Accepted for compatibility; has no effect
    #[arg(short, long, global = true, action = clap::ArgAction::Count)]
    verbose: u8,
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Write a new encrypted file in an editor
    Create {
        #[command(flatten)]
        given: PasswordArgs,
        #[command(flatten)]
        with: EncryptArgs,
        /// Open the editor even if standard output is not a terminal
        #[arg(long)]
        skip_tty_check: bool,
        #[arg(value_name = "FILE")]
        files: Vec<String>,
    },
    /// Decrypt files (or standard input) in place
    Decrypt {
        #[command(flatten)]
        given: PasswordArgs,
        /// File to write to; `-` is standard output
        #[arg(long, value_name = "FILE")]
        output: Option<String>,
        #[arg(value_name = "FILE")]
        files: Vec<String>,
    },
    /// Edit encrypted files in an editor
    Edit {
        #[command(flatten)]
        given: PasswordArgs,
        #[command(flatten)]
        with: EncryptArgs,
        #[arg(value_name = "FILE")]
        files: Vec<String>,
    },
    /// Show the content of encrypted files
    View {
        #[command(flatten)]
        given: PasswordArgs,
        #[arg(value_name = "FILE")]
        files: Vec<String>,
    },
    /// Encrypt files (or standard input) in place
    Encrypt {
        #[command(flatten)]
        given: PasswordArgs,
        #[command(flatten)]
        with: EncryptArgs,
        /// File to write to; `-` is standard output
        #[arg(long, value_name = "FILE")]
        output: Option<String>,
        #[arg(value_name = "FILE")]
        files: Vec<String>,
    },
    /// Encrypt strings, ready to paste into YAML
    #[command(name = "encrypt_string")]
    EncryptString {
        #[command(flatten)]
        given: PasswordArgs,
        #[command(flatten)]
        with: EncryptArgs,
        /// File to write to
        #[arg(long, value_name = "FILE")]
        output: Option<String>,
        /// Ask for the string
        #[arg(short, long)]
        prompt: bool,
        /// Show the string while it is typed
        #[arg(long)]
        show_input: bool,
        /// Name of the variable. Repeatable, in the order of the strings
        #[arg(short, long, value_name = "NAME")]
        name: Vec<String>,
        /// Name of the variable for the string on standard input
        #[arg(long, value_name = "NAME")]
        stdin_name: Option<String>,
        /// Strings to encrypt; `-` is standard input
        #[arg(value_name = "STRING")]
        strings: Vec<String>,
    },
    /// Put the keys and passwords of this project into files/keys.vault, to be committed
    Pack {
        #[command(flatten)]
        given: PasswordArgs,
        #[command(flatten)]
        with: EncryptArgs,
    },
    /// Write the keys and passwords of files/keys.vault that this project lacks
    Unpack {
        #[command(flatten)]
        given: PasswordArgs,
    },
    /// Change the password of encrypted files
    Rekey {
        #[command(flatten)]
        given: PasswordArgs,
        #[command(flatten)]
        with: EncryptArgs,
        /// File (or script) with the new password
        #[arg(long, value_name = "FILE", conflicts_with = "new_vault_id")]
        new_vault_password_file: Option<String>,
        /// New vault identity: label@prompt or label@file
        #[arg(long, value_name = "VAULT_ID")]
        new_vault_id: Option<String>,
        #[arg(value_name = "FILE")]
        files: Vec<String>,
    },
}

/// The sources of vault passwords.
#[derive(Debug, clap::Args)]
struct PasswordArgs {
    /// Vault identity: label@prompt, label@file, or a file. Repeatable
    #[arg(long, value_name = "VAULT_ID")]
    vault_id: Vec<String>,
    /// File (or script) with the vault password. Repeatable
    #[arg(long, value_name = "FILE", alias = "vault-pass-file")]
    vault_password_file: Vec<String>,
    /// Ask for the vault password
    #[arg(short = 'J', long, alias = "ask-vault-password", conflicts_with = "vault_password_file")]
    ask_vault_pass: bool,
}

/// Which of the passwords encrypts.
#[derive(Debug, clap::Args)]
struct EncryptArgs {
    /// Vault identity to encrypt with, if several are given
    #[arg(long, value_name = "LABEL")]
    encrypt_vault_id: Option<String>,
}

pub(crate) fn command() -> clap::Command {
    <Args as clap::CommandFactory>::command()
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String], ansible: bool) -> u8 {
    let name = if ansible { "ansible-vault" } else { "quorate vault" };
    let args = match super::parsed::<Args>(name, args, ansible) {
        Ok(args) => args,
        Err(status) => return status,
    };
    if args.version {
        return super::print_version(name);
    }
    let Some(action) = args.action else {
        let status = if ansible { 2 } else { status::USAGE };
        return CommandError::new(status, "the following arguments are required: action").report(ansible);
    };
    super::finish(Tool::new().and_then(|tool| tool.act(action)), ansible)
}

fn usage(text: impl std::fmt::Display) -> CommandError {
    CommandError::usage(text)
}

/// The message for a vault error. If Ansible has a message for it, it is the same.
fn error_text(error: &VaultError) -> String {
    match error {
        VaultError::NotAVault => "Input is not vault encrypted data.".into(),
        VaultError::WrongSecret { .. } | VaultError::NoSecretForId { .. } => {
            "Decryption failed (no vault secrets were found that could decrypt).".into()
        }
        VaultError::NoSecrets => "A vault password is required to use Ansible's Vault".into(),
        VaultError::PasswordFile { path, source } if source.kind() == std::io::ErrorKind::NotFound => {
            format!("The vault password file {} was not found", absolute(path).display())
        }
        other => {
            let mut text = other.to_string();
            let mut cause = std::error::Error::source(other);
            while let Some(next) = cause {
                text.push_str(&format!(": {next}"));
                cause = next.source();
            }
            text
        }
    }
}

/// Adds the password from a file. If it cannot be read, prints a warning, because another file may have the right one.
pub(super) fn add_file(known: &mut VaultSecrets, path: &Path, id: &str) -> Result<(), VaultError> {
    let secret = quorate_vault::read_password_file(path, id, known).inspect_err(|error| {
        let there = path.is_file();
        let what = if there { "in vault password file loading" } else { "getting vault password file" };
        display::warning(&format!("Error {what} ({id}): {}", error_text(error)));
    })?;
    known.push(id, secret);
    Ok(())
}

/// The passwords; or, if there are none, the reason why one is missing.
pub(super) fn at_least_one(
    known: VaultSecrets,
    missing: Option<VaultError>,
) -> Result<VaultSecrets, CommandError> {
    match missing {
        Some(error) if known.ids().next().is_none() => Err(CommandError::start(error_text(&error))),
        _ => Ok(known),
    }
}

fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf())
}

struct Tool {
    settings: Settings,
}

impl Tool {
    fn new() -> Result<Self, CommandError> {
        let cwd = std::env::current_dir()
            .map_err(|e| CommandError::start(format!("cannot read the working directory: {e}")))?;
        let settings = Settings::load(&quorate_playbook::environment, &cwd)?;
        settings.warnings.iter().for_each(|warning| display::warning(warning));
        Ok(Tool { settings })
    }

    fn act(&self, action: Action) -> Result<(), CommandError> {
        match action {
            Action::Create { given, with, skip_tty_check, files } => {
                self.create(&given, &with, skip_tty_check, &files)
            }
            Action::Decrypt { given, output, files } => self.decrypt(&given, output.as_deref(), &files),
            Action::Edit { given, with, files } => self.edit(&given, &with, &files),
            Action::View { given, files } => self.view(&given, &files),
            Action::Encrypt { given, with, output, files } => {
                self.encrypt(&given, &with, output.as_deref(), &files)
            }
            Action::EncryptString { given, with, output, prompt, show_input, name, stdin_name, strings } => {
                let what = Strings { prompt, show_input, names: name, stdin_name, strings };
                self.encrypt_string(&given, &with, output.as_deref(), what)
            }
            Action::Pack { given, with } => keys::pack(self, &given, &with),
            Action::Unpack { given } => keys::unpack(self, &given),
            Action::Rekey { given, with, new_vault_password_file, new_vault_id, files } => {
                self.rekey(&given, &with, new_vault_password_file, new_vault_id, &files)
            }
        }
    }

    /// The vault identities from the settings and the command line, in the format of `--vault-id`.
    fn sources(&self, given: &PasswordArgs) -> Vec<String> {
        let mut sources = self.settings.list("DEFAULT_VAULT_IDENTITY_LIST");
        sources.extend(given.vault_id.iter().cloned());
        let label = self.settings.text("DEFAULT_VAULT_IDENTITY");
        let files = match self.settings.some("DEFAULT_VAULT_PASSWORD_FILE") {
            Some(file) if given.vault_password_file.is_empty() => vec![file.to_owned()],
            _ => given.vault_password_file.clone(),
        };
        sources.extend(files.iter().map(|file| format!("{label}@{file}")));
        if given.ask_vault_pass || sources.is_empty() {
            sources.push(format!("{label}@prompt_ask_vault_pass"));
        }
        sources
    }

    /// Reads the passwords of identities. At a prompt, a new password must be typed twice.
    fn passwords(&self, sources: &[String], new: bool) -> Result<VaultSecrets, CommandError> {
        let mut known = VaultSecrets::new().match_ids(self.settings.flag("DEFAULT_VAULT_ID_MATCH"));
        let mut missing = None;
        for written in sources {
            let source = SecretSource::parse(written);
            if let Some(path) = &source.file {
                missing = add_file(&mut known, path, &source.id).err().or(missing);
            } else {
                let secret = prompt_password(&source.id, written.ends_with("prompt_ask_vault_pass"), new)?;
                known.push(source.id, secret);
            }
        }
        at_least_one(known, missing)
    }

    /// The label and the password to encrypt with.
    fn encryption_password(
        &self,
        given: &PasswordArgs,
        with: &EncryptArgs,
    ) -> Result<(String, VaultPassword), CommandError> {
        let secrets = self.passwords(&self.sources(given), true)?;
        let wanted_label = self.wanted_label(with);
        let labels: Vec<&str> = secrets.ids().collect();
        if labels.len() > 1 && wanted_label.is_none() {
            return Err(usage(format!(
                "The vault-ids {} are available to encrypt. Specify the vault-id to encrypt with --encrypt-vault-id",
                labels.join(",")
            )));
        }
        choose(&secrets, wanted_label)
    }

    fn wanted_label<'a>(&'a self, with: &'a EncryptArgs) -> Option<&'a str> {
        with.encrypt_vault_id.as_deref().or_else(|| self.settings.some("DEFAULT_VAULT_ENCRYPT_IDENTITY"))
    }

    fn encrypt(
        &self,
        given: &PasswordArgs,
        with: &EncryptArgs,
        output: Option<&str>,
        files: &[String],
    ) -> Result<(), CommandError> {
        one_output(output, files)?;
        let (label, secret) = self.encryption_password(given, with)?;
        for name in or_stdin(files) {
            if name == "-" && std::io::stdin().is_terminal() {
                display::err("Reading plaintext input from stdin");
            }
            let output = output.unwrap_or(name);
            // The HMAC comes first in a vault, so only a file can be written in pieces.
            let (plain, rest) = read_start(name, if output == "-" { u64::MAX } else { PIECE as u64 })?;
            if plain.starts_with(b"$ANSIBLE_VAULT") {
                return Err(CommandError::start("input is already encrypted"));
            }

            let encryption = encryption(&self.settings, &secret, &label)?;
            if output == "-" {
                display::out_bytes(encryption.of(&plain).as_bytes());
                continue;
            }
            replace_file(output, KeptAttributes::Nothing, |file| {
                let mut vault = VaultWriter::with(file, encryption)?;
                std::io::copy(&mut std::io::BufReader::with_capacity(PIECE, plain.chain(rest)), &mut vault)?;
                vault.finish().map(drop)
            })?;
        }
        print_success("Encryption");
        Ok(())
    }

    fn decrypt(
        &self,
        given: &PasswordArgs,
        output: Option<&str>,
        files: &[String],
    ) -> Result<(), CommandError> {
        one_output(output, files)?;
        let secrets = self.passwords(&self.sources(given), false)?;
        for name in or_stdin(files) {
            if name == "-" && std::io::stdin().is_terminal() {
                display::err("Reading ciphertext input from stdin");
            }
            let plain = decrypt_file(name, &absolute(Path::new(name)), &secrets)?;
            write(output.unwrap_or(name), &plain, KeptAttributes::Nothing)?;
        }
        print_success("Decryption");
        Ok(())
    }

    fn view(&self, given: &PasswordArgs, files: &[String]) -> Result<(), CommandError> {
        let secrets = self.passwords(&self.sources(given), false)?;
        for name in files {
            page(&decrypt_file(name, Path::new(name), &secrets)?);
        }
        Ok(())
    }

    fn rekey(
        &self,
        given: &PasswordArgs,
        with: &EncryptArgs,
        password_file: Option<String>,
        id: Option<String>,
        files: &[String],
    ) -> Result<(), CommandError> {
        let secrets = self.passwords(&self.sources(given), false)?;
        let label = self.settings.text("DEFAULT_VAULT_IDENTITY");
        let new = match (id, password_file) {
            (Some(id), _) => id,
            (None, Some(file)) => format!("{label}@{file}"),
            (None, None) => format!("{label}@prompt_ask_vault_pass"),
        };
        let (label, secret) = choose(&self.passwords(&[new], true)?, self.wanted_label(with))?;
        for name in files {
            let plain = decrypt_file(name, &absolute(Path::new(name)), &secrets)?;
            write(
                name,
                encrypt_text(&self.settings, &plain, &secret, &label)?.as_bytes(),
                KeptAttributes::Access,
            )?;
        }
        display::err("Rekey successful");
        Ok(())
    }

    fn create(
        &self,
        given: &PasswordArgs,
        with: &EncryptArgs,
        skip_tty_check: bool,
        files: &[String],
    ) -> Result<(), CommandError> {
        let [name] = files else {
            return Err(usage("ansible-vault create can take only one filename argument"));
        };
        let (label, secret) = self.encryption_password(given, with)?;
        if !skip_tty_check && !std::io::stdout().is_terminal() {
            return Err(usage("not a tty, editor cannot be opened"));
        }
        let path = Path::new(name);
        if path.is_file() {
            return Err(CommandError::start(format!("{name} exists, please use 'edit' instead")));
        }
        if let Some(dir) = path.parent().filter(|dir| !dir.as_os_str().is_empty() && !dir.exists()) {
            display::warning(&format!("{} does not exist, creating...", dir.display()));
            std::fs::create_dir_all(dir).map_err(|e| {
                CommandError::start(format!("cannot create {}: {}", dir.display(), super::errno(&e, None)))
            })?;
        }
        let plain = edit_text(&self.settings, path, b"")?;
        write(
            name,
            encrypt_text(&self.settings, &plain, &secret, &label)?.as_bytes(),
            KeptAttributes::Nothing,
        )
    }

    fn edit(&self, given: &PasswordArgs, with: &EncryptArgs, files: &[String]) -> Result<(), CommandError> {
        let secrets = self.passwords(&self.sources(given), false)?;
        for name in files {
            let path = absolute(Path::new(name));
            let text = read(name)?;
            let about = |error: &VaultError| {
                CommandError::start(format!("{} for {}", error_text(error), path.display()))
            };
            let text = std::str::from_utf8(&text).map_err(|_| about(&VaultError::NotAVault))?;
            let (label, secret, plain) = decrypt_with_label(text, &secrets).map_err(|error| about(&error))?;
            let (label, secret) = match self.wanted_label(with) {
                Some(wanted_label) => choose(&secrets, Some(wanted_label))?,
                None => (label, secret),
            };
            let changed = edit_text(&self.settings, &path, &plain)?;
            if *changed != *plain {
                write(
                    name,
                    encrypt_text(&self.settings, &changed, &secret, &label)?.as_bytes(),
                    KeptAttributes::Access,
                )?;
            }
        }
        Ok(())
    }

    fn encrypt_string(
        &self,
        given: &PasswordArgs,
        with: &EncryptArgs,
        output: Option<&str>,
        what: Strings,
    ) -> Result<(), CommandError> {
        let from_stdin = what.strings.iter().any(|s| s == "-") || (what.strings.is_empty() && !what.prompt);
        if what.prompt && from_stdin {
            return Err(usage("The --prompt option is not supported if also reading input from stdin"));
        }
        let (label, secret) = self.encryption_password(given, with)?;
        let found = what.collect(from_stdin)?;
        let mut blocks = Vec::new();
        for (index, string) in found.iter().enumerate() {
            if found.len() > 1 {
                let number = index + 1;
                display::err(&match &string.name {
                    Some(name) => format!(
                        "# The encrypted version of variable (\"{name}\", the string #{number} from {}).",
                        string.from
                    ),
                    None => {
                        format!("# The encrypted version of the string #{number} from {}.)", string.from)
                    }
                });
            }
            blocks.push(yaml_block(
                string.name.as_deref(),
                &encrypt_text(&self.settings, &string.text, &secret, &label)?,
            ));
        }
        let text = blocks.join("\n");
        match output {
            None | Some("-") => display::out(&text),
            Some(path) => write(path, format!("{text}\n").as_bytes(), KeptAttributes::Nothing)?,
        }
        print_success("Encryption");
        Ok(())
    }
}

/// The strings that `encrypt_string` encrypts, as given on the command line.
struct Strings {
    prompt: bool,
    show_input: bool,
    names: Vec<String>,
    stdin_name: Option<String>,
    strings: Vec<String>,
}

struct PlainString {
    name: Option<String>,
    text: Zeroizing<Vec<u8>>,
    from: &'static str,
}

impl Strings {
    fn collect(self, from_stdin: bool) -> Result<Vec<PlainString>, CommandError> {
        let empty = |from: &str| {
            usage(match from {
                "stdin" => "stdin was empty, not encrypting".to_owned(),
                from => format!("The plaintext provided from {from} was empty, not encrypting"),
            })
        };
        let mut found = Vec::new();
        if self.prompt {
            const FROM: &str = "the prompt";
            let name =
                ask::visible("Variable name (enter for no name): ").map_err(|e| no_answer(&e, "name"))?;
            let text = if self.show_input {
                ask::visible("String to encrypt: ")
            } else {
                ask::password("String to encrypt (hidden): ")
            };
            let text = Zeroizing::new(text.map_err(|e| no_answer(&e, "string"))?.into_bytes());
            if text.is_empty() {
                return Err(empty(FROM));
            }
            found.push(PlainString { name: Some(name).filter(|n| !n.is_empty()), text, from: FROM });
        }
        if from_stdin {
            if std::io::stdin().is_terminal() {
                display::err(
                    "Reading plaintext input from stdin. (ctrl-d to end input, twice if your content does not already have a newline)",
                );
            }
            let text = read("-")?;
            if text.is_empty() {
                return Err(empty("stdin"));
            }
            found.push(PlainString { name: self.stdin_name, text, from: "stdin" });
        }
        let strings: Vec<&String> = self.strings.iter().filter(|s| s.as_str() != "-").collect();
        if let Some(last) = self.names.last().filter(|_| self.names.len() < strings.len()) {
            display::err("The number of --name options do not match the number of args.");
            display::err(&format!(
                "The last named variable will be \"{last}\". The rest will not have names."
            ));
        }
        for (index, text) in strings.into_iter().enumerate() {
            const FROM: &str = "the command line args";
            if text.is_empty() {
                return Err(empty(FROM));
            }
            let text = Zeroizing::new(text.clone().into_bytes());
            found.push(PlainString { name: self.names.get(index).cloned(), text, from: FROM });
        }
        Ok(found)
    }
}

fn no_answer(error: &std::io::Error, what: &str) -> CommandError {
    CommandError::start(format!("no {what} was given: {error}"))
}

fn one_output(output: Option<&str>, files: &[String]) -> Result<(), CommandError> {
    if output.is_some() && files.len() > 1 {
        return Err(usage("At most one input file may be used with the --output option"));
    }
    Ok(())
}

fn or_stdin(files: &[String]) -> Vec<&str> {
    if files.is_empty() { vec!["-"] } else { files.iter().map(String::as_str).collect() }
}

fn print_success(what: &str) {
    if std::io::stdout().is_terminal() {
        display::err(&format!("{what} successful"));
    }
}

/// Prompts for a password, and for a new one twice.
fn prompt_password(id: &str, plain: bool, new: bool) -> Result<VaultPassword, CommandError> {
    let about = if plain { String::new() } else { format!(" ({id})") };
    let word = if plain { "Vault" } else { "vault" };
    let answer = |prompt: &str| {
        let text = ask::password(prompt).map_err(|_| {
            CommandError::start(format!(
                "EOFError (ctrl-d) on prompt for ({id}); without a terminal, use --vault-password-file FILE"
            ))
        })?;
        VaultPassword::new(text.as_bytes())
            .map_err(|_| CommandError::start("Invalid vault password was provided, it must not be empty"))
    };
    if !new {
        return answer(&format!("Vault password{about}: "));
    }
    let first = answer(&format!("New {word} password{about}: "))?;
    let second = answer(&format!("Confirm new {word} password{about}: ").replace("new Vault", "New Vault"))?;
    if first.expose() != second.expose() {
        return Err(CommandError::start("Passwords do not match"));
    }
    Ok(first)
}

/// The password to encrypt with: the one with the label `wanted_label`, or else the first.
fn choose(
    secrets: &VaultSecrets,
    wanted_label: Option<&str>,
) -> Result<(String, VaultPassword), CommandError> {
    let label = wanted_label.or_else(|| secrets.ids().next()).unwrap_or_default().to_owned();
    if let Some(secret) = secrets.get(&label) {
        Ok((label, secret.clone()))
    } else {
        let known: Vec<String> = secrets.ids().map(|id| format!("'{id}'")).collect();
        Err(CommandError::start(format!(
            "Did not find a match for --encrypt-vault-id={label} in the known vault-ids [{}]",
            known.join(", ")
        )))
    }
}

fn encrypt_text(
    settings: &Settings,
    plain: &[u8],
    secret: &VaultPassword,
    label: &str,
) -> Result<String, CommandError> {
    Ok(encryption(settings, secret, label)?.of(plain))
}

fn encryption(settings: &Settings, secret: &VaultPassword, label: &str) -> Result<Encryption, CommandError> {
    // with a fixed salt, the same text always gives the same encrypted text, which is useful for files in git
    let salt = settings.some("VAULT_ENCRYPT_SALT").map(str::as_bytes);
    Encryption::new(secret, Some(label), salt).map_err(|error| CommandError::start(error_text(&error)))
}

/// Decrypts a file, or standard input for `-`. `called` is its name in an error.
fn decrypt_file(
    name: &str,
    called: &Path,
    secrets: &VaultSecrets,
) -> Result<Zeroizing<Vec<u8>>, CommandError> {
    // a vault need not be wiped, and has four times the size of its content
    let text = std::mem::take(&mut *read(name)?);
    let text = std::str::from_utf8(&text).map_err(|_| VaultError::NotAVault);
    text.and_then(|text| quorate_vault::decrypt(text, secrets)).map_err(|error| {
        let of = if name == "-" { String::new() } else { format!(" for {}", called.display()) };
        CommandError::start(format!("{}{of}", error_text(&error)))
    })
}

/// Decrypts a text. Returns its label, the password that decrypted it, and its content.
fn decrypt_with_label(
    text: &str,
    secrets: &VaultSecrets,
) -> Result<(String, VaultPassword, Zeroizing<Vec<u8>>), VaultError> {
    let label = quorate_vault::vault_id(text)?;
    let plain = quorate_vault::decrypt(text, secrets)?;
    for id in secrets.ids() {
        let Some(secret) = secrets.get(id) else { continue };
        let mut alone = VaultSecrets::new();
        alone.push(id, secret.clone());
        if quorate_vault::decrypt(text, &alone).is_ok() {
            return Ok((label, secret.clone(), plain));
        }
    }
    Err(VaultError::NoSecrets)
}

/// An encrypted variable as YAML.
fn yaml_block(name: Option<&str>, vault: &str) -> String {
    let mut text = name.map_or_else(String::new, |name| format!("{name}: "));
    text.push_str("!vault |");
    for line in vault.lines() {
        text.push_str("\n          ");
        text.push_str(line);
    }
    text
}

fn read(name: &str) -> Result<Zeroizing<Vec<u8>>, CommandError> {
    Ok(read_start(name, u64::MAX)?.0)
}

/// At most so many bytes of a file or of standard input, and its rest.
fn read_start(name: &str, most: u64) -> Result<(Zeroizing<Vec<u8>>, Box<dyn Read>), CommandError> {
    let path = absolute(Path::new(name));
    let read = || {
        let mut bytes = Zeroizing::new(Vec::new());
        let mut input: Box<dyn Read> = if name == "-" {
            Box::new(std::io::stdin().lock())
        } else {
            // A buffer that grows would leave copies behind.
            bytes.try_reserve_exact(path.metadata()?.len().min(most) as usize)?;
            Box::new(std::fs::File::open(&path)?)
        };

        // A terminal can be read again after its end.
        if (input.by_ref().take(most).read_to_end(&mut bytes)? as u64) < most {
            input = Box::new(std::io::empty());
        }
        Ok((bytes, input))
    };
    read().map_err(|e: std::io::Error| {
        CommandError::start(match name {
            "-" => format!("cannot read standard input: {}", super::errno(&e, None)),
            _ => {
                format!("Unable to read source file ({}): {}", path.display(), super::errno(&e, Some(&path)))
            }
        })
    })
}

/// What a new file keeps from the file that it replaces.
#[derive(Clone, Copy, PartialEq, Eq)]
enum KeptAttributes {
    /// Nothing: the mode is 0600, and the owner is the user.
    Nothing,
    /// Owner, group and mode.
    Access,
}

/// `-` is standard output.
fn write(name: &str, bytes: &[u8], keep: KeptAttributes) -> Result<(), CommandError> {
    if name == "-" {
        display::out_bytes(bytes);
        return Ok(());
    }
    replace_file(name, keep, |file| file.write_all(bytes))
}

/// Replaces a file in one step, and overwrites the old content.
fn replace_file(
    name: &str,
    keep: KeptAttributes,
    fill: impl FnOnce(&mut std::fs::File) -> std::io::Result<()>,
) -> Result<(), CommandError> {
    let failed = |what: &str, error: &std::io::Error| {
        CommandError::start(format!("cannot {what} {name}: {}", super::errno(error, None)))
    };
    let path = std::fs::canonicalize(name).unwrap_or_else(|_| absolute(Path::new(name)));
    let dir = path.parent().unwrap_or(Path::new("/"));
    let mut new = tempfile::Builder::new()
        .prefix(".quorate-")
        .permissions(std::fs::Permissions::from_mode(0o600))
        .tempfile_in(dir)
        .map_err(|e| failed("write", &e))?;
    let old = std::fs::metadata(&path).ok().filter(std::fs::Metadata::is_file);
    let finish = || -> std::io::Result<()> {
        fill(new.as_file_mut())?;
        if let (Some(old), KeptAttributes::Access) = (&old, keep) {
            std::os::unix::fs::fchown(new.as_file(), Some(old.uid()), Some(old.gid()))?;
            new.as_file().set_permissions(std::fs::Permissions::from_mode(old.mode() & 0o7777))?;
        }
        new.as_file().sync_all()?;
        let before = std::fs::OpenOptions::new().write(true).open(&path).ok();
        new.persist(&path).map_err(|e| e.error)?;
        if let (Some(file), Some(old)) = (before, &old) {
            shred(file, old.len());
        }
        Ok(())
    };
    finish().map_err(|e| failed("write", &e))
}

/// Overwrites a file's content. Best effort: a copy-on-write file system keeps the old blocks.
fn shred(mut file: std::fs::File, mut left: u64) {
    let zeros = vec![0; 1 << 20];
    while left > 0 {
        let part = left.min(zeros.len() as u64);
        if file.write_all(&zeros[..part as usize]).is_err() {
            return;
        }
        left -= part;
    }
    file.sync_all().ok();
}

/// Opens a text in the user's editor, and returns the edited text. If a signal ends this program, the temporary file is
/// removed first.
fn edit_text(settings: &Settings, path: &Path, plain: &[u8]) -> Result<Zeroizing<Vec<u8>>, CommandError> {
    let failed = |e: std::io::Error| {
        CommandError::start(format!("cannot prepare a file to edit: {}", super::errno(&e, None)))
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(failed)?;
    // before the file exists
    let mut ending = runtime.block_on(async { EndingSignals::new() }).map_err(failed)?;
    // in memory instead of on a disk, if possible
    let memory = Path::new("/dev/shm");
    let place = if memory.is_dir() { memory.to_path_buf() } else { std::env::temp_dir() };
    let dir = tempfile::Builder::new()
        .prefix("quorate-vault-")
        .permissions(std::fs::Permissions::from_mode(0o700))
        .tempdir_in(&place)
        .or_else(|_| tempfile::tempdir())
        .map_err(failed)?;
    let file = dir.path().join(path.file_name().unwrap_or(std::ffi::OsStr::new("vault.yml")));
    let mut open = std::fs::OpenOptions::new();
    let mut made = open.write(true).create_new(true).mode(0o600).open(&file).map_err(failed)?;
    made.write_all(plain).map_err(failed)?;
    drop(made);
    let visual = quorate_playbook::environment("VISUAL").filter(|editor| !editor.is_empty());
    let editor = settings.some("EDITOR").or(visual.as_deref()).unwrap_or("vi").to_owned();
    let words = quorate_system::shlex::split(&editor).unwrap_or_default();
    let outcome = match words.split_first() {
        Some((program, rest)) => {
            let mut command = tokio::process::Command::new(program);
            command.args(rest).arg(&file);
            runtime.block_on(run_editor(command, &mut ending)).map_err(|e| {
                let what = Path::new(program);
                CommandError::start(format!(
                    "Unable to execute the command \"{editor} {}\": {}",
                    file.display(),
                    super::errno(&e, Some(what))
                ))
            })
        }
        None => Err(CommandError::start(format!("EDITOR is `{editor}`, which is not a command"))),
    };
    let mut after = Zeroizing::new(Vec::new());
    let read = std::fs::File::open(&file).and_then(|mut file| file.read_to_end(&mut after));
    for entry in std::fs::read_dir(dir.path()).into_iter().flatten().flatten() {
        let length = entry.metadata().map_or(0, |m| m.len());
        if let Ok(file) = std::fs::OpenOptions::new().write(true).open(entry.path()) {
            shred(file, length);
        }
    }
    if let Some(signal) = outcome? {
        drop(dir);
        let status = u8::try_from(128 + signal).unwrap_or(super::status::CANNOT_START);
        return Err(CommandError::new(status, "the editor was ended by a signal; the vault is unchanged"));
    }
    read.map_err(failed)?;
    Ok(after)
}

/// The signals that end this program: SIGHUP, if its terminal is closed, and SIGTERM.
struct EndingSignals {
    hangup: tokio::signal::unix::Signal,
    terminate: tokio::signal::unix::Signal,
    /// Ctrl-C also goes to the editor, where it may be a command. So it does not end this program.
    _interrupt: tokio::signal::unix::Signal,
}

impl EndingSignals {
    fn new() -> std::io::Result<Self> {
        use tokio::signal::unix::{SignalKind, signal};
        Ok(EndingSignals {
            hangup: signal(SignalKind::hangup())?,
            terminate: signal(SignalKind::terminate())?,
            _interrupt: signal(SignalKind::interrupt())?,
        })
    }

    /// Waits for the next signal.
    async fn next(&mut self) -> rustix::process::Signal {
        tokio::select! {
            _ = self.hangup.recv() => rustix::process::Signal::HUP,
            _ = self.terminate.recv() => rustix::process::Signal::TERM,
        }
    }
}

/// Runs an editor until it ends. Returns the number of the signal that ended the editor or this program, if any. A
/// signal for this program is also sent to the editor.
async fn run_editor(
    mut command: tokio::process::Command,
    ending: &mut EndingSignals,
) -> std::io::Result<Option<i32>> {
    use std::os::unix::process::ExitStatusExt as _;
    /// After a signal, an editor may ask whether to save the file. It gets no answer, so it is killed after this time.
    const GRACE_PERIOD: std::time::Duration = std::time::Duration::from_secs(1);
    let mut editor = command.spawn()?;
    let signal = tokio::select! {
        status = editor.wait() => return status.map(|status| status.signal()),
        signal = ending.next() => signal,
    };
    if let Some(pid) = editor.id().and_then(|pid| rustix::process::Pid::from_raw(pid as i32)) {
        rustix::process::kill_process(pid, signal).ok();
    }
    if tokio::time::timeout(GRACE_PERIOD, editor.wait()).await.is_err() {
        editor.kill().await.ok();
    }
    Ok(Some(signal.as_raw()))
}

/// Shows a text in a pager. If standard output is no terminal, it gets the bytes as they are.
fn page(text: &[u8]) {
    if !std::io::stdout().is_terminal() {
        return display::out_bytes(text);
    }
    let pager =
        quorate_playbook::environment("PAGER").filter(|p| !p.is_empty()).unwrap_or_else(|| "less".into());
    let child = std::process::Command::new("sh")
        .args(["-c", &pager])
        .env("LESS", quorate_playbook::environment("LESS").unwrap_or_else(|| "FRSX".into()))
        .stdin(std::process::Stdio::piped())
        .spawn();
    if let Ok(mut child) = child {
        // a pager that was closed early is not an error
        child.stdin.take().map(|mut pipe| pipe.write_all(text));
        if child.wait().is_ok_and(|status| status.code() != Some(127)) {
            return;
        }
    }
    display::out(String::from_utf8_lossy(text).trim_end_matches('\n'));
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;

    #[test]
    fn command_line_definition_is_valid() {
        Args::command().debug_assert();
    }

    #[test]
    fn encrypted_string_is_a_yaml_block() {
        let text = yaml_block(Some("password"), "$ANSIBLE_VAULT;1.1;AES256\n0102\n");
        assert_eq!(text, "password: !vault |\n          $ANSIBLE_VAULT;1.1;AES256\n          0102");
        assert!(yaml_block(None, "x").starts_with("!vault |\n"));
    }

    #[test]
    fn first_password_encrypts_by_default() {
        let mut secrets = VaultSecrets::new();
        secrets.push("one", VaultPassword::new(b"1").unwrap());
        secrets.push("two", VaultPassword::new(b"2").unwrap());
        assert_eq!(choose(&secrets, None).map(|c| c.0).ok().as_deref(), Some("one"));
        assert_eq!(choose(&secrets, Some("two")).map(|c| c.0).ok().as_deref(), Some("two"));
        let refused = choose(&secrets, Some("three")).err().map(|c| c.words().to_owned()).unwrap();
        assert_eq!(
            refused,
            "Did not find a match for --encrypt-vault-id=three in the known vault-ids ['one', 'two']"
        );
    }

    #[test]
    fn editing_keeps_the_label_and_the_password() {
        let mut secrets = VaultSecrets::new();
        secrets.push("wrong", VaultPassword::new(b"1").unwrap());
        secrets.push("right", VaultPassword::new(b"2").unwrap());
        let vault = quorate_vault::encrypt(b"x", &VaultPassword::new(b"2").unwrap(), Some("old")).unwrap();
        let (label, secret, plain) = decrypt_with_label(&vault, &secrets).unwrap();
        assert_eq!((label.as_str(), secret.expose(), plain.as_slice()), ("old", &b"2"[..], &b"x"[..]));
    }

    #[test]
    fn replacing_keeps_access_only_on_request() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("f");
        let mode = || std::fs::metadata(&path).unwrap().permissions().mode() & 0o777;
        std::fs::write(&path, "plain").unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o644)).unwrap();
        write(path.to_str().unwrap(), b"a", KeptAttributes::Access)
            .unwrap_or_else(|c| panic!("{}", c.words()));
        assert_eq!(mode(), 0o644);
        write(path.to_str().unwrap(), b"b", KeptAttributes::Nothing)
            .unwrap_or_else(|c| panic!("{}", c.words()));
        assert_eq!((mode(), std::fs::read(&path).unwrap()), (0o600, b"b".to_vec()));
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1, "nothing stays behind");
    }
}
