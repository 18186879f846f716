//! Changes the settings for etcd of a Patroni or vip-manager that Quorate did not install, wherever it has them.
//!
//! In: its files, variables and flags. Out: [`Edit`]s. Settings from a file are changed in that file. Variables and flags can
//! come from anywhere in a unit, so they are overridden by one file of variables, which a drop-in names.
//!
//! **Invariants.** An edit of Patroni is read back before it is returned. No password gets into a unit or a command.
//!
//! Not here: the lines of YAML ([`configuration`]), and writing an edit.

use super::sources::Sources;
use quorate_host::clients::{self as reported, variables_file};
use quorate_planner::clients::Api;
use quorate_planner::clients::configuration::{self, File, MARK, VIP_LISTS};
use quorate_planner::clients::endpoints::{pair, split_login};
use quorate_value::{FileId, Value, dict, to_json};
use quorate_yaml::{EmitStyle, to_yaml};
use std::collections::BTreeMap;
use zeroize::Zeroizing;

/// It may have a password.
pub type Text = Zeroizing<String>;
/// Settings with their names in a program's file.
pub type Settings = Vec<(&'static str, Text)>;
type Variables = BTreeMap<String, Text>;

/// Patroni's setting for TLS. vip-manager has it in its URLs.
pub const PROTOCOL: &str = "protocol";
/// A single quote between such quotes. systemd does not take a backslash there.
const QUOTE: &str = r#"'"'"'"#;
const ETCD3: &str = "PATRONI_ETCD3_";
const V2: &str = "PATRONI_ETCD_";

/// A file with its new text.
#[derive(Clone)]
pub struct Edit {
    pub path: String,
    pub text: Text,
}

/// What a unit needs before its file of variables is edited. With both, its program runs as before.
pub struct Preparation {
    /// That file, with the present values of all that the edit sets.
    pub variables: Text,
    /// The lines that its drop-in lacks.
    pub drop_in: String,
}

/// The settings of one program.
#[derive(Clone, PartialEq)]
pub struct Editor {
    program: File,
    pub unit: String,
    /// In their order.
    files: Vec<(String, Text)>,
    /// With its flags for etcd, under the names of their variables.
    variables: Variables,
    /// Its command without these flags, if it has any, and their names as variables.
    command: Option<(Vec<String>, Vec<String>)>,
    /// Quorate's file of variables; `None` if such a file would have no effect.
    overrides: Option<Text>,
}

fn text(text: &str) -> Text {
    Zeroizing::new(text.to_owned())
}

fn pairs<'a>(lines: impl Iterator<Item = &'a str>) -> Variables {
    lines.filter_map(|it| it.split_once('=')).map(|(name, value)| (name.to_owned(), text(value))).collect()
}

fn of_vip(name: &str) -> String {
    format!("VIP_{}", name.replace('-', "_").to_uppercase())
}

fn is_vip_setting(variable: &str) -> bool {
    variable.starts_with("VIP_ETCD_") || VIP_LISTS.iter().any(|name| of_vip(name) == variable)
}

fn parse(text: &str) -> Option<Value> {
    Some(quorate_yaml::parse(text, FileId::default()).ok()?.root.to_value())
}

/// The text in which the lines of a section can be edited. Only what has the flow style is written again.
fn in_block_style(text: &str, section: &str) -> Option<String> {
    let dump = |value: &Value| {
        let style = EmitStyle {
            sort_keys: false,
            default_flow_style: Some(false),
            allow_unicode: true,
            width: Some(-1),
            ..EmitStyle::default()
        };
        to_yaml(value, &style).ok()
    };
    let all = parse(text)?;
    let first = text.lines().map(str::trim).find(|it| !it.is_empty() && !it.starts_with('#') && *it != "---");
    if first?.starts_with('{') {
        return dump(&all);
    }
    match all.get(section).filter(|_| !configuration::has_block(text, section)) {
        Some(own) => configuration::with_entry(text, section, &dump(&dict! {section => own.clone()}.into())?),
        None => Some(text.to_owned()),
    }
}

/// Quorate's file with these variables, in a form that systemd and the shell read alike.
fn with_variables(file: &str, variables: &Variables) -> Option<Text> {
    let is_kept = |line: &&str| !variables.contains_key(line.split('=').next().unwrap_or_default());
    let mut lines: Text = Zeroizing::new(file.split_inclusive('\n').filter(is_kept).collect());
    if lines.is_empty() {
        lines.push_str(&format!(
            "{MARK}. These override the variables of the unit, and the program's file. An empty one is unset.\n"
        ));
    }
    for (name, value) in variables {
        if value.contains('\n') {
            return None;
        }
        lines.push_str(&format!("{name}='{}'\n", value.replace('\'', QUOTE)));
    }
    Some(lines)
}

fn variables_in(file: &str) -> Variables {
    let mut all = pairs(file.lines().filter(|line| !line.starts_with('#')));
    for value in all.values_mut() {
        let inside = value.strip_prefix('\'').and_then(|it| it.strip_suffix('\'')).unwrap_or(value);
        *value = inside.replace(QUOTE, "'").into();
    }
    all
}

impl Editor {
    pub(super) fn empty(program: File) -> Self {
        let (files, variables) = (Vec::new(), Variables::new());
        Self { program, unit: String::new(), files, variables, command: None, overrides: None }
    }

    pub(super) fn of_patroni(found: &reported::Patroni) -> Self {
        let mut variables = pairs(found.environment.split('\0'));
        variables.retain(|name, _| name.starts_with("PATRONI_"));
        let service = found.service.as_ref();
        Self {
            unit: service.map_or_default(|it| it.unit.clone()),
            files: found.paths.iter().cloned().zip(found.texts.iter().map(|it| text(it))).collect(),
            variables,
            overrides: service.and_then(|it| it.overrides.as_deref()).map(text),
            ..Self::empty(File::Patroni)
        }
    }

    pub(super) fn of_vip_manager(found: &reported::VipManager) -> Self {
        let (mut variables, mut rest, mut flags) = (pairs(found.environment.lines()), Vec::new(), Vec::new());
        let mut words = found.words.lines();
        while let Some(word) = words.next() {
            let (flag, value) =
                word.split_once('=').map_or((word, None), |(flag, value)| (flag, Some(value)));
            let name = of_vip(flag.trim_start_matches('-'));
            if word.starts_with('-') && is_vip_setting(&name) {
                variables.insert(name.clone(), text(value.or_else(|| words.next()).unwrap_or_default()));
                flags.push(name);
            } else {
                rest.push(word.to_owned());
            }
        }

        // Only a process shows the whole command, and systemd reads these signs in its own way.
        let is_plain = |word: &String| !word.contains([' ', '"', '\'', '\\', '$', '%', ';']);
        let is_known = flags.is_empty() || found.service.pid.is_some() && rest.iter().all(is_plain);
        let file = (!found.config.is_empty()).then(|| (found.config.clone(), text(&found.text)));
        Self {
            program: File::VipManager,
            unit: found.service.unit.clone(),
            files: file.into_iter().collect(),
            variables,
            command: (!flags.is_empty()).then_some((rest, flags)),
            overrides: found.service.overrides.as_deref().filter(|_| is_known).map(text),
        }
    }

    /// The files that have its settings now.
    pub fn paths(&self) -> Vec<String> {
        let own = self.overrides.iter().filter(|it| !it.is_empty()).map(|_| variables_file(&self.unit));
        self.files.iter().map(|it| it.0.clone()).chain(own).collect()
    }

    /// Its variables after these edits.
    pub(super) fn variables_after(&self, edits: &[Edit]) -> Variables {
        let own = edits.iter().filter(|it| it.path == variables_file(&self.unit));
        let mut all: Variables =
            self.variables.clone().into_iter().chain(own.flat_map(|it| variables_in(&it.text))).collect();
        all.retain(|_, value| !value.is_empty());
        all
    }

    /// Patroni's configuration after these edits.
    fn after(&self, edits: &[Edit]) -> Option<Sources> {
        let new = |path: &String| edits.iter().find(|it| it.path == *path).map(|it| &it.text);
        let texts: Vec<&str> =
            self.files.iter().map(|(path, old)| new(path).unwrap_or(old).as_str()).collect();
        let variables = self.variables_after(edits);
        Sources::parse(
            &texts,
            variables.iter().flat_map(|(name, it)| [name.as_str(), "=", it, "\0"]).collect(),
        )
    }

    fn overriding(&self, changed: Variables) -> Option<Edit> {
        let flags = self.command.iter().flat_map(|it| &it.1);
        let all = flags.map(|name| (name.clone(), self.variables[name].clone())).chain(changed).collect();
        let edit =
            Edit { path: variables_file(&self.unit), text: with_variables(self.overrides.as_ref()?, &all)? };
        self.preparation(&edit).map(|_| edit)
    }

    /// `None` unless the edit is one of its variables.
    pub fn preparation(&self, edit: &Edit) -> Option<Preparation> {
        let file = self.overrides.as_ref().filter(|_| edit.path == variables_file(&self.unit))?;
        let mut present = variables_in(&edit.text);
        for (name, value) in &mut present {
            *value = self.variables.get(name).cloned().unwrap_or_default();
        }

        let mut drop_in = String::new();
        if file.is_empty() {
            drop_in = format!("{MARK}\n[Service]\nEnvironmentFile=-{}\n", edit.path);
        }
        drop_in.extend(self.command.iter().map(|it| format!("ExecStart=\nExecStart={}\n", it.0.join(" "))));
        // To Patroni, an empty variable is a setting. These lines unset only an empty one.
        let known = variables_in(file);
        let new = present.keys().filter(|name| !known.contains_key(*name));
        drop_in.extend(new.map(|name| format!("UnsetEnvironment={name}=\n")));
        Some(Preparation { variables: with_variables(file, &present)?, drop_in })
    }

    /// The edit that gives the program these settings, and this `list` of members: `HOST:PORT` for Patroni, and URLs for
    /// vip-manager. `None` if no edit would do.
    pub fn with(&self, list: Option<&[String]>, settings: &Settings) -> Option<Edit> {
        match self.program {
            File::Patroni => self.patroni_with(list, settings),
            File::VipManager => self.vip_manager_with(list, settings),
        }
    }

    /// Whether it can get other members.
    pub(super) fn has_list(&self) -> bool {
        self.with(Some(&["member:1".to_owned()]), &Settings::new()).is_some()
    }

    /// Whether it can get another CA, certificate and login.
    pub(super) fn has_access(&self) -> bool {
        self.with(None, &self.program.access().map(|name| (name, text("x"))).into()).is_some()
    }

    fn patroni_with(&self, list: Option<&[String]>, settings: &Settings) -> Option<Edit> {
        let now = self.after(&[]).filter(|it| it.section().is_some_and(|(api, _)| api == Api::V3))?;
        let (place, members) = now.members("etcd3")?;
        let (own, mut all) = (now.endpoints("etcd3"), BTreeMap::<&str, Text>::new());
        let list = match place.trim_start_matches("etcd3.") {
            // A URL overrides the protocol and the login, so it becomes a list with the same ones.
            "url" => {
                for name in ["username", "password"] {
                    let value = now.of_etcd("etcd3", name).map(Zeroizing::new);
                    if value.is_some() || now.text(&format!("etcd3.{name}")).is_some() {
                        all.insert(name, value.unwrap_or_default());
                    }
                }
                all.insert(PROTOCOL, text(if members.starts_with("https") { "https" } else { "http" }));
                Some(list.unwrap_or(&own))
            }
            "hosts" | "host" => {
                all.extend(members.contains("https://").then(|| (PROTOCOL, text("https"))));
                list
            }
            // DNS or a proxy leads to the members, and decides on TLS.
            _ if list.is_some() || settings.iter().any(|it| it.0 == PROTOCOL) => return None,
            _ => None,
        };
        all.extend(settings.iter().cloned());

        // At its start, Patroni takes the login from this URL, and at a change of its cluster's settings from the section.
        if place.ends_with("proxy")
            && let Some((user, password)) = all.get("username").zip(all.get("password"))
        {
            let url = split_login(&members).0.replacen("://", &format!("://{}:{}@", **user, **password), 1);
            all.insert("proxy", url.into());
        }

        let has_section = |it: &&(String, Text)| parse(&it.1).is_some_and(|it| it.get("etcd3").is_some());
        let in_file = |(path, old): &(String, Text)| {
            let mut new = Zeroizing::new(in_block_style(old, "etcd3")?);
            if !configuration::has_block(&new, "etcd3") {
                new = format!("{}\netcd3:\n  {}: ''\n", new.trim_end(), all.keys().next()?).into();
            }
            if let Some(list) = list {
                new = configuration::with_hosts(&new, list)?.into();
            }
            for (name, value) in &all {
                new = File::Patroni.with_setting(&new, name, value)?.into();
            }
            Some(Edit { path: path.clone(), text: new })
        };
        let in_variables = || {
            let named = |name: &str| format!("{ETCD3}{}", name.to_uppercase());
            let mut changed: Variables = all.iter().map(|(name, it)| (named(name), it.clone())).collect();
            if let Some(list) = list {
                let others =
                    ["url", "host"].map(named).into_iter().filter(|it| self.variables.contains_key(it));
                changed.extend(others.map(|name| (name, Text::default())));
                changed.insert(named("hosts"), to_json(&list.iter().map(Value::from).collect()).into());
            }
            self.overriding(changed)
        };
        let counts = |edit: &Edit| {
            self.after(std::slice::from_ref(edit)).is_some_and(|new| {
                let has = |name: &str| Zeroizing::new(new.of_etcd("etcd3", name).unwrap_or_default());
                new.endpoints("etcd3")
                    == list.map_or(own.clone(), |it| it.iter().map(|it| pair(it)).collect())
                    && new.members("etcd3").is_some_and(|it| match list {
                        Some(_) => it.0.starts_with("etcd3.host"),
                        None => it.0 == place,
                    })
                    && all.iter().all(|(name, value)| has(name) == *value)
            })
        };
        let with_section = self.files.iter().rfind(has_section);
        let edit = with_section.and_then(in_file).filter(counts).or_else(|| in_variables().filter(counts));
        // A script sets its variables, which Patroni merges with a new section.
        edit.or_else(|| self.files.last().filter(|_| with_section.is_none()).and_then(in_file).filter(counts))
    }

    fn vip_manager_with(&self, urls: Option<&[String]>, settings: &Settings) -> Option<Edit> {
        let settings = || settings.iter().filter(|it| it.0 != PROTOCOL);
        let mut changed: Variables = settings().map(|(name, it)| (of_vip(name), it.clone())).collect();
        if let Some(urls) = urls {
            let given = VIP_LISTS.map(of_vip).into_iter().filter(|name| self.variables.contains_key(name));
            changed.extend(given.map(|name| (name, Text::default())));
            changed.insert(of_vip(VIP_LISTS[0]), urls.join(",").into());
        }

        let in_file = || {
            let (path, old) = self.files.first()?;
            let mut new = Zeroizing::new(in_block_style(old, "")?);
            if let Some(urls) = urls {
                new = configuration::with_dcs_endpoints(&new, urls)?.into();
            }
            for (name, value) in settings() {
                new = File::VipManager.with_setting(&new, name, value)?.into();
            }
            parse(&new).map(|_| Edit { path: path.clone(), text: new })
        };
        let is_overridden =
            changed.keys().any(|name| self.variables.get(name).is_some_and(|it| !it.is_empty()));
        in_file().filter(|_| !is_overridden).or_else(|| self.overriding(changed))
    }

    /// The edits with which Patroni has its settings for the v2 API as those for `etcd3`. `None` if no edit would do.
    pub fn with_etcd3(&self) -> Option<Vec<Edit>> {
        let mut edits = Vec::new();
        for (path, old) in &self.files {
            let new = match parse(old)? {
                all if all.get("etcd").is_some() => configuration::with_etcd3(&in_block_style(old, "etcd")?)?,
                all if all.get("etcd3").is_some() => configuration::without_etcd3(old),
                _ => continue,
            };
            edits.push(Edit { path: path.clone(), text: new.into() });
        }

        let given = || self.variables.iter().filter(|(_, value)| !value.is_empty());
        let unset = given().filter(|(name, _)| name.starts_with(V2) || name.starts_with(ETCD3));
        let mut changed: Variables = unset.map(|(name, _)| (name.clone(), Text::default())).collect();
        changed.extend(
            given().filter_map(|(name, it)| Some((format!("{ETCD3}{}", name.strip_prefix(V2)?), it.clone()))),
        );
        if !changed.is_empty() {
            edits.push(self.overriding(changed)?);
        }

        let (old, new) = (self.after(&[])?, self.after(&edits)?);
        (new.section()?.0 == Api::V3 && new.endpoints("etcd3") == old.endpoints("etcd")).then_some(edits)
    }

    /// The edits with new addresses in place of old ones. `None` if variables have some, and cannot be overridden.
    pub fn with_addresses(&self, moved: &[(&str, &str)]) -> Option<Vec<Edit>> {
        let changed =
            |old: &Text| Some(self.program.with_addresses(old, moved).into()).filter(|new| new != old);
        let in_file = |(path, old): &(String, Text)| Some(Edit { path: path.clone(), text: changed(old)? });
        let mut edits: Vec<Edit> = self.files.iter().filter_map(in_file).collect();

        let names_none =
            |name: &str| !name.ends_with("PASSWORD") && name != "PATRONI_NAME" && name != "PATRONI_SCOPE";
        let variables = self.variables.iter().filter(|(name, _)| names_none(name));
        let variables: Variables =
            variables.filter_map(|(name, old)| Some((name.clone(), changed(old)?))).collect();
        if !variables.is_empty() {
            edits.push(self.overriding(variables)?);
        }
        Some(edits)
    }
}

#[cfg(test)]
mod tests;
