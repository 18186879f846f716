//! `etcd_setting`: changes, renames and removes settings of a member in the files that have them.
//!
//! In: a unit, a manifest, or a container with a configuration file, and the new values. Out: the changed files.
//!
//! **Invariants.** Before a file is written, the new texts are read back: they have exactly the wanted settings. If etcd
//! accepts the present settings, it has accepted the new ones in a trial start. A copy of each file stays beside it.
//!
//! Not here: the restart, and the flags of a container, which `etcd_service` creates again.

pub(crate) mod text;

use super::etcd_service::{self, PROCESS, manifest};
use super::etcd_trial::{self, Member, Wishes};
use crate::examiner::settings::{StartSettings, UnitVersion};
use crate::rollback::Rollback;
use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes, io_failure};
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_settings::Settings;
use quorate_settings::releases::{as_flag, in_file, known};
use quorate_settings::trial::Trial;
use quorate_value::{Dict, Value, dict, str_of};
use std::collections::BTreeMap;
use std::os::unix::fs::{MetadataExt as _, chown};

/// The `etcd_setting` module.
pub struct EtcdSetting;

static SPEC: Spec = Spec::new(
    "etcd_setting",
    "Changes or removes settings of an etcd member in its own files, after a trial start with them. It does not restart the member.",
)
.collection("quorate.etcd")
.params(&[
    Param::new("settings", ParamType::Dict).doc("The new values by the names of etcd's flags. An empty one removes its setting."),
    Param::new("replace", ParamType::Dict).doc("Texts to replace in all files that have its settings, each with its new text, such as a new address."),
    Param::new("process", ParamType::Dict).options(PROCESS).apply_defaults().doc("How the member runs."),
    Param::path("data").doc("The data directory of the running member. Default: the one in its settings."),
    Param::str("suffix").default_str(".before-set").doc("The end of the name of each file's copy. An existing copy is kept."),
    Param::bool("hide_copy").default_bool(false).doc("Begin the copy's name with a dot if a pattern in the unit's `EnvironmentFile` could match it."),
    Param::bool("rollback").default_bool(false).doc("Whether `etcd_fallback` takes the edit back if the next restart does not pass its check."),
]);

/// New texts by the paths of their files.
type Texts = BTreeMap<String, String>;

impl Module for EtcdSetting {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let process = etcd_service::process(args);

        // An edit would go into that file, which the next restart deletes.
        let way_back = super::etcd_fallback::drop_in(process.nonempty("name").unwrap_or("etcd"));
        if way_back.exists() {
            return Err(Failure::new(format!(
                "etcd runs with its former settings from {}: first correct its own files, and run quorate restart",
                way_back.display()
            )));
        }

        let member = Member::find(ctx, &process, args.nonempty("data"))?;
        let editor = Editor { ctx, member: &member };
        let mut texts = editor.replace(args.dict("replace"))?;
        let mut names = Vec::new();
        for (name, value) in args.dict("settings").into_iter().flatten() {
            let (name, value) =
                (name.json_text(), Some(str_of(value)).filter(|text| !text.is_empty() && !value.is_null()));
            if value.as_ref().is_some_and(|value| !quorate_settings::is_plain(value)) {
                return Err(Failure::new(format!(
                    "the value of {name} has a character that a file of settings may take for more than text"
                )));
            }
            names.extend(value.is_some().then(|| name.to_string()));
            texts = editor.change(&texts, &name, value.as_deref()).ok_or_else(|| {
                Failure::new(format!("no line was found in which {name} can be changed, and nothing else with it: change it by hand"))
            })?;
        }
        texts.retain(|path, text| read(path).as_ref() != Some(text));
        editor.check_reading(&texts, &names)?;

        let tried = |files: &Texts| {
            let wishes = Wishes { version: UnitVersion::Written, files: Some(files), ..Wishes::default() };
            etcd_trial::next_start(ctx, &member, &wishes)
        };
        let trial = if texts.is_empty() { Trial::NotNeeded } else { tried(&texts) };
        // of several mistakes, one may be corrected first
        if let Trial::Refused(refusal) = &trial
            && !matches!(tried(&Texts::new()), Trial::Refused(_))
        {
            return Err(Failure::new(format!("etcd does not start with these settings: {}", refusal.words)));
        }

        let hides_copies =
            args.bool("hide_copy") && !texts.is_empty() && editor.read_back(&Texts::new()).has_open_pattern();
        let (mut outcome, mut edits) = (Outcome::changed_if(!texts.is_empty()), Vec::new());
        for (path, new) in &texts {
            let (old, copy) =
                (read(path).unwrap_or_default(), copy_of(path, args.text("suffix"), hides_copies));
            if !ctx.check {
                write(path, new, &copy, args.bool("rollback"))?;
            }
            edits.push(Value::from(
                dict! {"path" => path, "copy" => copy, "lines" => changed_lines(&old, new)},
            ));
            if ctx.diff {
                outcome = outcome.diff(Diff::texts(old, new.clone()).headers(path, path));
            }
        }
        if !ctx.check && texts.values().any(|text| text.contains("[Service]")) {
            ctx.run_ok(&ctx.command(["systemctl", "daemon-reload"]), "systemd has not read the unit again")?;
        }
        Ok(outcome.with("edits", Value::list(edits)).with("trial", etcd_trial::as_value(&trial)))
    }
}

struct Editor<'a> {
    ctx: &'a Ctx,
    member: &'a Member<'a>,
}

fn is_packaged(path: &str) -> bool {
    path.starts_with("/usr/lib/systemd/") || path.starts_with("/lib/systemd/")
}

impl Editor<'_> {
    fn read_back(&self, texts: &Texts) -> StartSettings {
        let member = self.member;
        StartSettings::exactly(
            self.ctx,
            &member.details,
            member.unit,
            member.pid(),
            UnitVersion::Written,
            texts,
        )
    }

    /// etcd starts with variables and keys that it does not know. If it cannot be asked, the table of releases decides.
    fn check_reading(&self, texts: &Texts, names: &[String]) -> Result<(), Failure> {
        let wishes = Wishes { version: UnitVersion::Written, files: Some(texts), ..Wishes::default() };
        match (
            etcd_trial::reading(self.ctx, self.member, &wishes, names),
            names.iter().find(|name| known(name).is_none()),
        ) {
            (Trial::Refused(refusal), _) => {
                Err(Failure::new(format!("{}: `etcd --help` lists its settings", refusal.words)))
            }
            (Trial::Inconclusive(why), Some(name)) => {
                Err(Failure::new(format!("it is not known whether etcd reads {name}, since {why}")))
            }
            _ => Ok(()),
        }
    }

    /// The texts in which each of these texts is replaced by its value, if that reaches all settings which have one.
    fn replace(&self, pairs: Option<&Dict>) -> Result<Texts, Failure> {
        let Some(pairs) = pairs else { return Ok(Texts::new()) };
        let replaced = |text: &str| {
            pairs
                .iter()
                .fold(text.to_owned(), |text, (old, new)| text.replace(&*old.json_text(), &str_of(new)))
        };
        let before = self.read_back(&Texts::new());
        let files = before.sources.iter().map(String::as_str).chain(before.config_file());
        let texts: Texts = files.filter_map(|path| Some((path.to_owned(), replaced(&read(path)?)))).collect();
        let after = self.read_back(&texts);
        match before.all().iter().find(|(name, value)| after.all().get(*name) != Some(&replaced(value))) {
            Some((name, value)) => Err(Failure::new(format!(
                "{name} is {value}, but no file has it in that form. Change it to {} by hand, and run this command again",
                replaced(value)
            ))),
            None => Ok(texts),
        }
    }

    /// The texts with one more change: of the ways to make it, the first one that changes nothing else.
    fn change(&self, texts: &Texts, name: &str, value: Option<&str>) -> Option<Texts> {
        let before = self.read_back(texts);
        let text_of = |path: &str| texts.get(path).cloned().or_else(|| read(path));
        let with = |edits: Vec<(&str, Option<String>)>| -> Option<Texts> {
            let edits: Option<Vec<_>> =
                edits.into_iter().map(|(path, text)| Some((path.to_owned(), text?))).collect();
            Some(texts.clone().into_iter().chain(edits?).collect())
        };
        let sources: Vec<(&str, String)> =
            before.sources.iter().filter_map(|path| Some((path.as_str(), text_of(path)?))).collect();
        let in_all = |edit: &dyn Fn(&str) -> String| -> Vec<(&str, Option<String>)> {
            sources.iter().map(|(path, text)| (*path, Some(edit(text)))).collect()
        };
        let removed = || in_all(&|text| text::assignment(&text::flag(text, name, None), name, None));
        let (mut wanted, mut ways) = (before.all().clone(), Vec::new());
        wanted.remove(name);
        if let Some(path) = before.config_file() {
            let json = value.map(|value| in_file(name, value));
            wanted.extend(json.as_ref().map(|json| (name.to_owned(), as_read(json))));
            let edit = (path, text::in_file(&text_of(path)?, name, json.as_deref()));
            ways.push([if value.is_none() { removed() } else { Vec::new() }, vec![edit]].concat());
        } else if let Some(value) = value.map(|value| as_flag(name, value)) {
            wanted.insert(name.to_owned(), value.clone());
            // of a flag and a variable, etcd accepts only one
            let as_variable =
                in_all(&|text| text::assignment(&text::flag(text, name, None), name, Some(&value)));
            let as_flag = in_all(&|text| text::flag(text, name, Some(&value)));
            let is_unit = |text: &str| text.contains("[Service]");
            let mut places: Vec<&(&str, String)> =
                sources.iter().rev().filter(|(_, text)| !text.starts_with("#!")).collect();
            places.sort_by_key(|(_, text)| is_unit(text));
            let added = places.into_iter().map(|(path, text)| {
                let edited = if before.is_manifest {
                    manifest::change(text, &[(name.to_owned(), value.clone())], None)
                } else {
                    Some(text::add_assignment(&text::assignment(text, name, None), name, &value))
                };
                vec![(*path, edited)]
            });
            let only_own = as_variable.iter().filter(|(path, _)| !is_packaged(path)).cloned().collect();
            ways.extend([as_variable, as_flag, only_own].into_iter().chain(added));
        } else {
            ways.push(removed());
        }

        // an upgrade of the package would undo a change of its unit
        let mut ways: Vec<Texts> = ways.into_iter().filter_map(with).collect();
        ways.sort_by_key(|new| {
            new.iter().any(|(path, text)| is_packaged(path) && text_of(path).as_ref() != Some(text))
        });
        ways.dedup();
        ways.into_iter().find(|new| {
            let after = self.read_back(new);
            same(after.all(), &wanted) && !after.conflicts(name) && after.has_same_frame(&before)
        })
    }
}

/// A value of JSON as the reader of the configuration file returns it.
fn as_read(json: &str) -> String {
    json.trim_start_matches('[').trim_end_matches(']').replace("\", \"", ",").replace('"', "")
}

/// Whether two sets of settings are the same for etcd.
fn same(one: &Settings, other: &Settings) -> bool {
    let set = |settings: &'_ Settings| {
        settings
            .iter()
            .filter(|(_, value)| !value.is_empty())
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect::<Vec<_>>()
    };
    set(one) == set(other)
}

fn read(path: &str) -> Option<String> {
    files::read_text(path).ok()
}

pub(super) fn copy_of(path: &str, suffix: &str, is_hidden: bool) -> String {
    // The kubelet would take a visible copy for a second manifest.
    let is_hidden = is_hidden || path.contains("/kubernetes/manifests/");

    match path.rsplit_once('/') {
        Some((folder, name)) if is_hidden => format!("{folder}/.{name}{suffix}"),
        _ => format!("{path}{suffix}"),
    }
}

fn write(path: &str, text: &str, copy: &str, has_rollback: bool) -> Result<(), Failure> {
    let keep = || {
        let original = std::fs::metadata(path)?;
        std::fs::copy(path, copy)?;
        chown(copy, Some(original.uid()), Some(original.gid()))
    };
    if !std::path::Path::new(copy).exists() {
        keep().map_err(|error| io_failure("could not write", copy, &error))?;
    }
    let rollback = Rollback::of_member(path);
    if has_rollback {
        rollback.validate()?;
        return rollback.replace(text, &WantedAttributes::default());
    }
    files::write_text(&rollback.file, text, &WantedAttributes::default())
}

/// The lines that differ, each with `-` or `+`.
fn changed_lines(old: &str, new: &str) -> Value {
    let (old, new): (Vec<&str>, Vec<&str>) = (old.lines().collect(), new.lines().collect());
    let (mut lines, mut rest) = (Vec::new(), &new[..]);
    let line = |mark: &str, text: &str| Value::from(dict! {"mark" => mark, "text" => text});
    for (at, text) in old.iter().enumerate() {
        // what stands before this line in the new text is added, unless the old text has it later
        let found = rest
            .iter()
            .position(|other| other == text)
            .filter(|count| rest[..*count].iter().all(|added| !old[at..].contains(added)));
        match found {
            Some(count) => {
                lines.extend(rest[..count].iter().map(|added| line("+", added)));
                rest = &rest[count + 1..];
            }
            None => lines.push(line("-", text)),
        }
    }
    lines.extend(rest.iter().map(|added| line("+", added)));
    Value::list(lines)
}
