//! `quorate config` and `ansible-config`: list the settings, their values, and where each value is set.
//!
//! In: `ansible.cfg`, `ANSIBLE_*`. Out: text in the formats of ansible-core 2.19.
//!
//! Not here: reading settings (`settings`).

mod about;

use super::error::CommandError;
use super::status;
use about::{SettingEffect, about};
use clap::{Parser, Subcommand, ValueEnum};
use quorate_playbook::settings::{KEYS, SettingKey, SettingSource, SettingType, Settings, parse_ini};
use quorate_report::display;
use quorate_value::{Dict, JsonStyle, Value, dict, str_of};
use quorate_yaml::{EmitStyle, to_yaml};
use std::path::{Path, PathBuf};

/// Show settings, their values, and where each value comes from.
#[derive(Debug, Parser)]
#[command(
    name = "quorate config",
    disable_version_flag = true,
    disable_help_subcommand = true,
    after_help = "Examples:\n  quorate config dump --only-changed\n  quorate config init --disabled > ansible.cfg"
)]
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
    /// List all settings, and where each can be set
    List {
        #[command(flatten)]
        of: ConfigArgs,
        /// Output format
        #[arg(short, long, default_value = "yaml")]
        format: ListFormat,
    },
    /// Show the current values, and where each comes from
    Dump {
        #[command(flatten)]
        of: ConfigArgs,
        /// Show only settings that differ from their default
        #[arg(long, alias = "changed-only")]
        only_changed: bool,
        /// Output format
        #[arg(short, long, default_value = "display")]
        format: DumpFormat,
    },
    /// Show the configuration file
    View {
        #[command(flatten)]
        of: ConfigArgs,
    },
    /// Print a configuration file to start from
    Init {
        #[command(flatten)]
        of: ConfigArgs,
        /// Output format
        #[arg(short, long, default_value = "ini")]
        format: InitFormat,
        /// Comment out all settings
        #[arg(long)]
        disabled: bool,
    },
    /// Report settings that have no effect
    Validate {
        #[command(flatten)]
        of: ConfigArgs,
        /// What to check: the configuration file, or environment variables
        #[arg(short, long, default_value = "ini")]
        format: ValidateFormat,
    },
}

#[derive(Debug, clap::Args)]
struct ConfigArgs {
    /// Configuration file to use
    #[arg(short, long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Type of settings: `base` or `all`, which are the same
    #[arg(short = 't', long = "type", value_name = "TYPE", default_value = "base")]
    kind: String,
    /// Not supported, as plug-ins have no separate settings
    #[arg(value_name = "NAME")]
    names: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum ListFormat {
    Json,
    Yaml,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum DumpFormat {
    Json,
    Yaml,
    Display,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum InitFormat {
    Ini,
    Env,
    Vars,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum ValidateFormat {
    Ini,
    Env,
}

pub(crate) fn command() -> clap::Command {
    <Args as clap::CommandFactory>::command()
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String], ansible: bool) -> u8 {
    let name = if ansible { "ansible-config" } else { "quorate config" };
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
    super::finish(act(&action, ansible), ansible)
}

fn act(action: &Action, ansible: bool) -> Result<u8, CommandError> {
    let (Action::List { of, .. }
    | Action::Dump { of, .. }
    | Action::View { of }
    | Action::Init { of, .. }
    | Action::Validate { of, .. }) = action;
    if !matches!(of.kind.as_str(), "base" | "all") || !of.names.is_empty() {
        return Err(CommandError::usage(format!(
            "plug-ins of type `{}` have no separate settings: the settings of connections, caches and callbacks are among the `base` settings",
            of.kind
        )));
    }
    let settings = read(of.config.as_deref())?;
    if let Some(path) = settings.config_file.as_ref().filter(|_| !ansible) {
        quorate_playbook::secrets::mask_plain();
        quorate_playbook::secrets::register_source(&read_text(path)?);
    }
    match action {
        Action::List { format, .. } => {
            let all: Dict =
                KEYS.iter().map(|key| (quorate_value::Key::from(key.name), description(key))).collect();
            let all = Value::dict(all.sorted());
            display::out(serialized(&all, *format == ListFormat::Json)?.trim_end());
        }
        Action::Dump { only_changed, format, .. } => dump(&settings, *only_changed, *format)?,
        Action::View { .. } => {
            let Some(path) = &settings.config_file else {
                return Err(CommandError::start("Invalid or no config file was supplied"));
            };
            let text = read_text(path)?;
            display::out(text.strip_suffix('\n').unwrap_or(&text));
        }
        Action::Init { format, disabled, .. } => init(*format, *disabled)?,
        Action::Validate { format, .. } => return validate(&settings, *format),
    }
    Ok(status::DONE)
}

fn read(config: Option<&Path>) -> Result<Settings, CommandError> {
    let cwd = std::env::current_dir()
        .map_err(|e| CommandError::start(format!("cannot read the working directory: {e}")))?;
    let config = config.map(|path| cwd.join(path));
    if let Some(path) = config.as_ref().filter(|path| !path.is_file()) {
        return Err(CommandError::usage(format!(
            "The provided configuration file is missing or not accessible: {}",
            path.display()
        )));
    }
    let chosen = config.map(|path| path.display().to_string());
    let env = |name: &str| match (name, &chosen) {
        ("ANSIBLE_CONFIG", Some(path)) => Some(path.clone()),
        _ => quorate_playbook::environment(name),
    };
    let settings = Settings::load(&env, &cwd)?;
    settings.warnings.iter().for_each(|warning| display::warning(warning));
    Ok(settings)
}

fn read_text(path: &Path) -> Result<String, CommandError> {
    quorate_value::read_text(path).map_err(|e| {
        CommandError::start(format!("cannot read {}: {}", path.display(), super::errno(&e, None)))
    })
}

fn serialized(value: &Value, json: bool) -> Result<String, CommandError> {
    if json {
        return Ok(JsonStyle { indent: Some(4), sort_keys: true, ascii: false, compact: false }.write(value));
    }
    let style = EmitStyle { default_flow_style: Some(false), ..EmitStyle::default() };
    to_yaml(value, &style).map_err(|e| CommandError::new(status::BUG, e.to_string()))
}

/// Ansible's name for the type of a setting.
fn type_name(shape: SettingType) -> &'static str {
    match shape {
        SettingType::Text => "string",
        SettingType::Number => "integer",
        SettingType::Flag => "boolean",
        SettingType::Path => "path",
        SettingType::PathSpec => "pathspec",
        SettingType::PathList => "pathlist",
        SettingType::List => "list",
    }
}

fn description(key: &SettingKey) -> Value {
    let mut entry = dict! { "default" => key.default_value(), "type" => type_name(key.shape) };
    if !key.choices.is_empty() {
        entry.insert("choices", key.choices.iter().map(|choice| Value::from(*choice)).collect::<Value>());
    }
    if let Some((effect, text)) = about(key.name) {
        entry.insert("description", text);
        match effect {
            SettingEffect::Works => {}
            SettingEffect::Moot => drop(entry.insert("quorate", "accepted for compatibility; has no effect")),
        }
    }
    let env = key.env.iter().map(|name| Value::dict(dict! { "name" => *name }));
    entry.insert("env", env.collect::<Value>());
    let ini =
        key.ini.iter().map(|(section, key)| Value::dict(dict! { "section" => *section, "key" => *key }));
    entry.insert("ini", ini.collect::<Value>());
    Value::dict(entry.sorted())
}

fn dump(settings: &Settings, only_changed: bool, format: DumpFormat) -> Result<(), CommandError> {
    let mut rows: Vec<(&str, String, Value)> = KEYS
        .iter()
        .map(|key| (key, settings.source(key.name)))
        .filter(|(_, source)| !only_changed || **source != SettingSource::Default)
        .map(|(key, source)| {
            let origin = match source {
                SettingSource::Default => "default".to_owned(),
                SettingSource::Env(name) => format!("env: {name}"),
                SettingSource::File(path) => path.display().to_string(),
            };
            (key.name, origin, settings.value(key.name).unwrap_or_default())
        })
        .collect();
    let file =
        settings.config_file.as_ref().map_or(Value::Null, |path| Value::from(path.display().to_string()));
    rows.push(("CONFIG_FILE", String::new(), file));
    rows.sort_by_key(|(name, ..)| *name);
    let servers = servers(settings);
    if format == DumpFormat::Display {
        for (name, origin, value) in rows {
            display::out(&format!("{name}({origin}) = {}", str_of(&value)));
        }
        display::out("\nGALAXY_SERVERS:");
        if !servers.is_empty() {
            display::out("");
        }
        for (server, rows) in servers {
            let mut rows: Vec<_> =
                rows.iter().filter(|(_, origin, _)| !only_changed || origin != "default").collect();
            rows.sort_by_key(|(name, ..)| *name);
            display::out(&format!("\n{server}\n{}", "=".repeat(server.chars().count())));
            for (name, origin, value) in rows {
                display::out(&format!("{name}({origin}) = {}", str_of(value)));
            }
        }
        return Ok(());
    }
    let mut all: Vec<Value> = rows
        .into_iter()
        .map(|(name, origin, value)| {
            Value::dict(dict! { "name" => name, "origin" => origin, "value" => value })
        })
        .collect();
    let servers: Dict = servers
        .into_iter()
        .map(|(server, rows)| {
            let rows = rows.into_iter().map(|(name, origin, value)| {
                Value::dict(
                    dict! { "name" => name, "origin" => origin, "type" => Value::Null, "value" => value },
                )
            });
            (quorate_value::Key::from(server.as_str()), rows.collect::<Value>())
        })
        .collect();
    all.push(Value::dict(dict! { "GALAXY_SERVERS" => Value::dict(servers) }));
    display::out(serialized(&Value::list(all), format == DumpFormat::Json)?.trim_end());
    Ok(())
}

/// The settings of a Galaxy server.
const SERVER: [&str; 10] = [
    "url",
    "username",
    "password",
    "token",
    "auth_url",
    "api_version",
    "validate_certs",
    "client_id",
    "client_secret",
    "timeout",
];

type ServerSetting = (&'static str, String, Value);

/// The Galaxy servers in `server_list`, each with the names, origins and values of its settings.
fn servers(settings: &Settings) -> Vec<(String, Vec<ServerSetting>)> {
    let about = |server: &str, name: &'static str| {
        let variable = format!("ANSIBLE_GALAXY_SERVER_{}_{}", server.to_uppercase(), name.to_uppercase());
        let typed = |text: &str| match name {
            "timeout" | "api_version" => text.parse().map_or_else(|_| Value::from(text), Value::Int),
            "validate_certs" => {
                Value::from(text).to_bool_loose().map_or_else(|| Value::from(text), Value::Bool)
            }
            _ => Value::from(text),
        };
        if let Some(text) = quorate_playbook::environment(&variable) {
            return (name, format!("env: {variable}"), typed(&text));
        }
        if let Some(text) = settings.written(&format!("galaxy_server.{server}"), name) {
            let file = settings.config_file.as_ref().map(|path| path.display().to_string());
            return (name, file.unwrap_or_default(), typed(text));
        }
        (name, "default".to_owned(), if name == "timeout" { Value::Int(60) } else { Value::Null })
    };
    settings
        .list("GALAXY_SERVER_LIST")
        .into_iter()
        .map(|server| {
            let rows = SERVER.iter().map(|name| about(&server, name)).collect();
            (server, rows)
        })
        .collect()
}

fn init(format: InitFormat, disabled: bool) -> Result<(), CommandError> {
    let mark = if disabled { ";" } else { "" };
    let comment = |key: &SettingKey| {
        let (effect, text) = about(key.name).unwrap_or((SettingEffect::Works, ""));
        let note = match effect {
            SettingEffect::Works => "",
            SettingEffect::Moot => " (accepted for compatibility; has no effect)",
        };
        format!("# ({}) {text}{note}", type_name(key.shape))
    };
    let shown = |key: &SettingKey| match key.default_value() {
        Value::Null => String::new(),
        Value::Bool(flag) => if flag { "True" } else { "False" }.to_owned(),
        _ => key.default.to_owned(),
    };
    match format {
        InitFormat::Ini => {
            let mut sections: Vec<&str> = Vec::new();
            for (section, _) in KEYS.iter().filter_map(|key| key.ini.first()) {
                if !sections.contains(section) {
                    sections.push(section);
                }
            }
            for section in sections {
                display::out(&format!("[{section}]"));
                for key in KEYS {
                    if let Some((_, name)) = key.ini.first().filter(|(of, _)| *of == section) {
                        display::out(&format!("{}\n{mark}{name}={}\n", comment(key), shown(key)));
                    }
                }
            }
        }
        InitFormat::Env => {
            let mark = if disabled { "#" } else { "" };
            for key in KEYS {
                if let Some(name) = key.env.first() {
                    let value = shown(key);
                    let plain = !value.is_empty()
                        && value.bytes().all(|b| b.is_ascii_alphanumeric() || b"_-./,:".contains(&b));
                    let value = if plain || value.is_empty() { value } else { format!("'{value}'") };
                    display::out(&format!("{}\n{mark}{name}={value}\n", comment(key)));
                }
            }
        }
        InitFormat::Vars => {
            return Err(CommandError::usage("the format `vars` is not supported: use `ini` or `env`"));
        }
    }
    Ok(())
}

/// Whether Ansible or one of its plug-ins has a setting with this name.
fn is_ansible_setting(section: &str, name: &str) -> bool {
    include_str!("config/names.txt")
        .lines()
        .filter_map(|line| line.split_once(' '))
        .any(|(known_section, names)| known_section == section && names.split(' ').any(|known| known == name))
}

/// Reports settings that do not exist.
fn validate(settings: &Settings, format: ValidateFormat) -> Result<u8, CommandError> {
    let mut unknown = Vec::new();
    match format {
        ValidateFormat::Env => {
            let names: Vec<String> =
                std::env::vars_os().filter_map(|(name, _)| name.into_string().ok()).collect();
            let known = |name: &str| {
                KEYS.iter().any(|key| key.env.contains(&name))
                    || name == "ANSIBLE_CONFIG"
                    // variables of ansible-test
                    || name.starts_with("ANSIBLE_TEST_")
                    || is_ansible_setting("env", name)
            };
            for name in names.iter().filter(|name| name.starts_with("ANSIBLE_") && !known(name)) {
                unknown.push(format!("Found unknown environment variable '{name}'."));
            }
        }
        ValidateFormat::Ini => {
            let text = settings.config_file.as_deref().map(read_text).transpose()?.unwrap_or_default();
            let ini = parse_ini(text.as_bytes()).map_err(|error| CommandError::start(error.text))?;
            let entries =
                ini.sections.iter().flat_map(|(name, own)| own.entries.iter().map(move |it| (name, it)));
            for (section, (name, entry)) in entries {
                let is_own =
                    quorate_playbook::settings::OWN_KEYS.contains(&(section.as_str(), name.as_str()));
                if is_own || (section.starts_with("galaxy_server.") && SERVER.contains(&name.as_str())) {
                    continue;
                }
                let is_of_become = ["sudo", "su", "doas"]
                    .contains(&section.strip_suffix("_become_plugin").unwrap_or_default());
                if is_of_become && ["user", "executable", "flags", "chdir"].contains(&name.as_str()) {
                    continue;
                }
                let here = |key: &&SettingKey| key.ini.iter().any(|(s, k)| *s == section && *k == name);
                if KEYS.iter().find(here).is_none() && is_ansible_setting(&format!("[{section}]"), name) {
                    display::warning(&format!(
                        "'{name}' in section '{section}' is read by Ansible, not by Quorate"
                    ));
                } else if KEYS.iter().find(here).is_none() {
                    let names =
                        KEYS.iter().flat_map(|key| key.ini).filter(|(s, _)| *s == section).map(|(_, k)| *k);
                    let near = quorate_yaml::nearest(name, names);
                    let hint = near.first().map_or_else(String::new, |n| format!(" Did you mean '{n}'?"));
                    unknown.push(format!(
                        "Found unknown configuration '{name}' in section '{section}' (line {}).{hint}",
                        entry.line
                    ));
                }
            }
        }
    }
    if unknown.is_empty() {
        display::out("All configurations seem valid!");
        return Ok(status::DONE);
    }
    Err(CommandError::start(unknown.join("\n")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;

    #[test]
    fn command_line_definition_is_valid() {
        Args::command().debug_assert();
    }
}
