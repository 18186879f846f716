//! Checks what the loader does not: the arguments of modules, and the syntax of templates and conditions.
//!
//! In: nodes of a file. Out: diagnostics with the place of the wrong word.
//!
//! **Invariant:** reports only what is certainly wrong, and so nothing that depends on the value of a template.

mod releases;

use crate::cli::doc;
use quorate_module::args::{CheckedOn, convert};
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::{Loader, kv, short_name, task_keys};
use quorate_template::{Engine, PluginKind, Template};
use quorate_value::{Span, Str, Value, str_of};
use quorate_vars::render;
use quorate_yaml::{Mapping, Node};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

/// The spec of a module, by any of its names.
pub(crate) fn spec_of(name: &str) -> Option<&'static Spec> {
    static SPECS: OnceLock<HashMap<String, &'static Spec>> = OnceLock::new();
    let specs = SPECS.get_or_init(|| {
        let mut all = HashMap::new();
        for spec in doc::all_modules() {
            for name in std::iter::once(&spec.name).chain(spec.aliases) {
                all.insert((*name).to_owned(), spec);
                all.insert(format!("{}.{name}", spec.collection), spec);
            }
        }
        all
    });
    specs.get(short_name(name)).copied()
}

/// Whether a key of a task is a keyword, and not a module.
pub(crate) fn is_keyword(key: &str) -> bool {
    key.starts_with("with_") || entry_keys().any(|known| known == key)
}

/// The keywords that an entry in a list of tasks may have: those of tasks, handlers and blocks.
pub(crate) fn entry_keys() -> impl Iterator<Item = &'static str> {
    task_keys().into_iter().chain(["listen", "block", "rescue", "always", "rollback_after"])
}

/// Checks the nodes of files, and collects the diagnostics.
pub(crate) struct Lint<'a> {
    loader: &'a Loader,
    engine: &'a Engine,
    releases: releases::Check<'a>,
    /// Whether a file has `module_defaults`, which may set arguments that a task lacks.
    defaults: bool,
    /// Why each file of a plug-in cannot be imported. Finding that out starts Python.
    import_errors: HashMap<PathBuf, Option<String>>,
    /// Check only tasks whose failure would end the run.
    pub fatal_only: bool,
    /// Places of tasks that will not run.
    pub left_out: HashSet<Span>,
    /// The diagnostics.
    pub found: Vec<Diag>,
    /// The lookups that are called, each with its place.
    pub lookups: Vec<(String, Span)>,
}

impl<'a> Lint<'a> {
    pub(crate) fn new(loader: &'a Loader, engine: &'a Engine, defaults: bool) -> Self {
        let releases = releases::Check::new(loader);
        Lint {
            loader,
            engine,
            releases,
            defaults,
            import_errors: HashMap::new(),
            fatal_only: false,
            left_out: HashSet::new(),
            found: Vec::new(),
            lookups: Vec::new(),
        }
    }

    /// Checks a playbook.
    pub(crate) fn playbook(&mut self, node: &Node) {
        for play in node.as_sequence().into_iter().flatten().filter_map(Node::as_mapping) {
            for (key, entry) in play.iter() {
                match key.as_str().unwrap_or_default() {
                    "pre_tasks" | "tasks" | "post_tasks" | "handlers" => self.tasks(&entry.value),
                    "when" => self.conditions(&entry.value),
                    _ => self.templates(&entry.value),
                }
            }
        }
    }

    /// Checks a list of tasks.
    pub(crate) fn tasks(&mut self, node: &Node) {
        for item in node.as_sequence().into_iter().flatten() {
            if let Some(task) = item.as_mapping().filter(|_| !self.left_out.contains(&item.span)) {
                self.task(task);
            }
        }
    }

    fn task(&mut self, task: &Mapping) {
        let may_fail = ["ignore_errors", "failed_when", "rescue"].iter().any(|key| task.get(key).is_some());
        if self.fatal_only && may_fail {
            return;
        }
        for (key, entry) in task.iter() {
            match key.as_str().unwrap_or_default() {
                "block" | "rescue" | "always" => self.tasks(&entry.value),
                "when" | "changed_when" | "failed_when" | "until" => self.conditions(&entry.value),
                "register" if entry.value.as_mapping().is_some() => {
                    for (_, projection) in entry.value.as_mapping().into_iter().flat_map(Mapping::iter) {
                        if let Some(text) = projection.value.as_text() {
                            self.syntax(self.engine.compile_expression(text), projection.value.span);
                        }
                    }
                }
                key if is_keyword(key) => {
                    self.lookups
                        .extend(key.strip_prefix("with_").map(|name| (name.to_owned(), entry.key.span)));
                    self.templates(&entry.value);
                }
                module => self.module(module, task),
            }
        }
    }

    fn module(&mut self, name: &str, task: &Mapping) {
        let Some(entry) = task.entry(name) else { return };
        let full = self.loader.resolve_action(name, &[]);
        let short = full.as_deref().map_or_default(short_name);
        let mut all_known = true;
        for part in [Some(&entry.value), task.get("args")].into_iter().flatten() {
            for (key, inner) in part.as_mapping().into_iter().flat_map(Mapping::iter) {
                match (short, key.as_str().unwrap_or_default()) {
                    ("assert", "that") => self.conditions(&inner.value),
                    ("debug", "var") => {
                        if let Some(text) = inner.value.as_text().filter(|text| !text.is_template()) {
                            let compiled = self.engine.compile_expression(text);
                            self.syntax(compiled, inner.value.span);
                        }
                    }
                    (_, "mode" | "directory_mode") => {
                        self.found.extend(
                            inner.value.as_text().and_then(|text| self.releases.mode(self.engine, text)),
                        );
                        self.templates(&inner.value);
                    }
                    _ => self.templates(&inner.value),
                }
            }
            if part.as_mapping().is_none() {
                self.templates(part);
                // the value of a template is not known yet
                all_known &= !part.as_text().is_some_and(|text| text.as_str().trim_start().starts_with("{{"));
            }
        }
        let Some(spec) = full.as_deref().and_then(spec_of) else { return };
        if spec.any_params || !all_known || self.loader.is_own_action(name) {
            return;
        }
        let mut given: Vec<(String, Span, Value)> = Vec::new();
        for part in [Some(&entry.value), task.get("args")].into_iter().flatten() {
            match (part.as_mapping(), part.as_text()) {
                (Some(mapping), _) => given.extend(mapping.iter().map(|(key, inner)| {
                    (key.json_text().into_owned(), inner.key.span, inner.value.to_value())
                })),
                (None, Some(text)) => {
                    let shell = matches!(short, "command" | "shell" | "script" | "raw");
                    let Ok(pairs) = kv::parse_kv(text, shell) else { return };
                    given.extend(
                        pairs
                            .iter()
                            .map(|(key, value)| (key.json_text().into_owned(), part.span, value.clone())),
                    );
                }
                _ => {}
            }
        }
        let args = given.iter().map(|(name, _, value)| (name.as_str(), value.clone())).collect();
        if !self.loader.installed_takes_over(spec, &args) {
            self.arguments(spec, name, entry.key.span, &given);
        }
    }

    fn arguments(&mut self, spec: &'static Spec, called: &str, span: Span, given: &[(String, Span, Value)]) {
        let params: Vec<&'static Param> = spec.all_params().collect();
        let find = |name: &str| {
            params.iter().find(|param| {
                param.name == name
                    || param.aliases.contains(&name)
                    || param.deprecated_aliases.iter().any(|(alias, ..)| *alias == name)
            })
        };
        let free = spec.free_form || quorate_playbook::playbook::actions::takes_free_form(called);
        // parameters that misspelled names were meant for are not reported as missing
        let mut intended: Vec<&str> = Vec::new();
        // after free text instead of `name=value`, no parameter is reported as missing
        let mut has_free_text = false;
        for (name, place, value) in given {
            if free && matches!(name.as_str(), "_raw_params" | "free_form" | "cmd" | "argv") {
                continue;
            }
            let Some(param) = find(name) else {
                if name.contains("{{") {
                    continue;
                }
                if name == "_raw_params" {
                    self.found.push(free_text_error(called, value, *place));
                    has_free_text = true;
                    continue;
                }
                let known = params.iter().filter(|param| !param.hidden && !param.name.starts_with('_'));
                let known: BTreeSet<&str> = known.map(|param| param.name).collect();
                // `fetch` ignores unknown arguments
                let ignores_unknown = matches!(short_name(called), "fetch");
                let diag = if ignores_unknown {
                    Diag::warning("W0145", format!("`{called}` has no argument `{name}`, and ignores it"))
                } else if value.as_text().is_some_and(Self::may_be_omitted) {
                    Diag::warning(
                        "W0145",
                        format!(
                            "`{called}` has no argument `{name}`: the task fails unless its value is `omit`"
                        ),
                    )
                } else {
                    Diag::error("E0145", format!("`{called}` takes no argument `{name}`"))
                };
                // a keyword of the task that is indented too far
                if task_keys().contains(&name.as_str()) {
                    self.found.push(diag.at(*place).label("a keyword of the task").help(format!(
                        "write `{name}: …` on a separate line, in the same column as `{called}:`"
                    )));
                    continue;
                }
                let mut diag = diag.at(*place).did_you_mean(name, &known);
                intended.extend(quorate_yaml::nearest(name, known.iter().copied()).first().copied());
                if diag.help.is_none() && known.len() <= 12 {
                    diag = diag.note(format!(
                        "its arguments are {}",
                        known.into_iter().collect::<Vec<_>>().join(", ")
                    ));
                }
                self.found.push(diag);
                continue;
            };
            self.value(param, called, *place, value);
        }
        if self.defaults || has_free_text {
            return;
        }
        let missing: Vec<&str> = params
            .iter()
            .filter(|param| param.required && !param.hidden && !param.name.starts_with('_'))
            .filter(|param| {
                !given.iter().any(|(name, ..)| find(name).is_some_and(|found| found.name == param.name))
            })
            .map(|param| param.name)
            .filter(|name| !intended.contains(name))
            .collect();
        let takes_text = free && given.iter().any(|(name, ..)| name == "_raw_params");
        if !missing.is_empty() && !takes_text {
            self.found.push(
                Diag::error("E0146", format!("`{called}` needs {}", quoted(&missing)))
                    .at(span)
                    .label("missing here")
                    .help(format!("`quorate doc {called}` lists the arguments")),
            );
        }
    }

    /// Whether a template may give `omit`: it has that word, or uses a variable whose line has it.
    fn may_be_omitted(text: &Str) -> bool {
        fn words(text: &str) -> impl Iterator<Item = &str> {
            text.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty())
        }
        let has_omit = |text: &str| words(text).any(|word| word == "omit");
        let defines =
            |line: &str| has_omit(line) && words(text).any(|word| line.contains(&format!("{word}:")));
        text.is_template()
            && (has_omit(text) || quorate_value::sources().iter().any(|file| file.text.lines().any(defines)))
    }

    fn value(&mut self, param: &Param, called: &str, span: Span, value: &Value) {
        if !is_literal(value) {
            return;
        }
        let items: Vec<&Value> = match (value, param.elements) {
            (Value::List(items), Some(_)) => items.iter().collect(),
            _ => vec![value],
        };
        for item in items {
            // the module converts values first: it splits lists at commas, and accepts many words for booleans
            let wrong_choice = !param.choices.is_empty()
                && !matches!(item, Value::Bool(_) | Value::Null)
                && !str_of(item).contains(',')
                && !param.choices.contains(&str_of(item).as_str());
            if wrong_choice {
                let text = quorate_playbook::secrets::value_at(span, str_of(item));
                self.found.push(
                    Diag::error("E0147", format!("`{}` of `{called}` cannot be `{text}`", param.name))
                        .at(span)
                        .did_you_mean(&text, param.choices)
                        .note(format!("expected one of {}", param.choices.join(", "))),
                );
                return;
            }
        }
        let kind = param.kind;
        if !value.is_null()
            && !matches!(
                kind,
                ParamType::Raw | ParamType::Json | ParamType::JsonArg | ParamType::Path | ParamType::Str
            )
            && let Err(error) = convert(kind, value, CheckedOn::Controller)
        {
            self.found.push(
                Diag::error("E0147", format!("`{}` of `{called}` must be {}", param.name, type_name(kind)))
                    .at(span)
                    .note(quorate_playbook::secrets::value_at(span, error.to_string())),
            );
        }
    }

    fn conditions(&mut self, node: &Node) {
        if let Some(items) = node.as_sequence() {
            for item in items {
                self.conditions(item);
            }
            return;
        }
        let Some(text) = node.as_text() else { return };
        if !self.fatal_only {
            self.found.extend(self.releases.condition(self.engine, text));
        }
        if text.is_template() {
            self.templates(node);
        } else if !text.as_str().trim().is_empty() {
            let compiled = self.engine.compile_condition(text);
            self.syntax(compiled, node.span);
        }
    }

    /// Checks every template in a value.
    pub(crate) fn templates(&mut self, node: &Node) {
        if node.tag.as_deref().is_some_and(|tag| tag.starts_with("!unsafe") || tag.starts_with("!vault")) {
            return;
        }
        if let Some(text) = node.as_text().filter(|text| text.is_template()) {
            let compiled = self.engine.compile(text);
            self.found
                .extend(compiled.iter().filter_map(|template| self.releases.template(template, node.span)));
            self.syntax(compiled, node.span);
        }
        for item in node.as_sequence().into_iter().flatten() {
            self.templates(item);
        }
        for (_, entry) in node.as_mapping().into_iter().flat_map(Mapping::iter) {
            self.templates(&entry.value);
        }
    }

    /// Checks a template file.
    pub(crate) fn template_file(&mut self, path: &std::path::Path) {
        let Ok(bytes) = quorate_value::read(path) else { return };
        let Ok(text) = String::from_utf8(bytes) else { return };
        // the first line sets other delimiters
        if text.starts_with("#jinja2:") {
            return;
        }
        let full = std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf());
        let file = quorate_value::FileId::register(&full, text.as_str().into());
        let span = Span::new(file, 1, 1);
        let source = quorate_template::TemplateSource {
            name: full.display().to_string().into(),
            text: Str::written(&text, span),
        };
        let compiled = self.engine.compile_source(&source, &self.engine.file_syntax());
        self.syntax(compiled, span);
    }

    fn syntax(&mut self, compiled: quorate_template::Result<Arc<Template>>, span: Span) {
        let error = match compiled {
            Ok(template) => {
                self.lookups.extend(template.reads().lookups.iter().map(|name| (name.clone(), span)));
                return;
            }
            Err(error) => error,
        };

        let place = render::place_of(&error).unwrap_or(span);
        let mut diag = Diag::error("E0160", error.detail().to_owned()).at(place);
        if let Some((plugin, name)) = error.unknown_plugin() {
            // the task may have a `when` that is only true if the plugin exists
            if self.fatal_only {
                return;
            }
            let kind = plugin.word();
            let known = match plugin {
                PluginKind::Filter => quorate_template::filter_names(),
                PluginKind::Test => quorate_template::test_names(),
            };
            let file = python_plugin(place, kind, name);
            let import_error = file.as_ref().and_then(|path| {
                let known = self.import_errors.entry(path.clone());
                known.or_insert_with(|| quorate_vars::bridge::import_error(path)).clone()
            });
            diag = if let (Some(path), Some(why)) = (&file, import_error) {
                diag.note(format!("it is defined in {}, which cannot be loaded: {why}", path.display()))
                    .help("correct that file, or install what it imports in the Python of ansible-core")
            } else if let Some(path) = file {
                diag.note(format!(
                    "it is defined in {}: {kind}s written in Python need ansible-core on this controller",
                    path.display()
                ))
                .help("install ansible-core, or use a Jinja expression instead")
            } else {
                let mut diag = diag.did_you_mean(name, known.iter().copied());
                // the controller that runs the playbook may have the collection
                if name.matches('.').count() >= 2 && short_name(name) == name && diag.help.is_none() {
                    diag.severity = quorate_playbook::diag::Severity::Warning;
                    diag.help = Some(format!(
                        "install ansible-core and the collection of this {kind} on the controller"
                    ));
                }
                diag.help.get_or_insert_with(|| format!("`quorate doc -t {kind} -l` lists all {kind}s"));
                diag
            };
        }
        self.found.push(diag);
    }
}

/// The error for free text in a module that takes none.
fn free_text_error(module: &str, text: &Value, place: Span) -> Diag {
    let free = quorate_playbook::playbook::actions::free_form().collect::<Vec<_>>().join(", ");
    let text = quorate_playbook::secrets::value_at(place, quorate_value::str_of(text));
    Diag::error(
        "E0143",
        format!(
            "this task '{module}' has extra params, which is only allowed in the following modules: {free}"
        ),
    )
    .at(place)
    .label(format!("`{text}` is not a `key=value` pair"))
    .help("write `key=value` pairs, or a mapping")
}

/// The Python file that defines a filter or test: in `filter_plugins/` or `test_plugins/` of the six folders above
/// `place`.
fn python_plugin(place: Span, kind: &str, name: &str) -> Option<PathBuf> {
    let source = quorate_value::source_of(place.file)?;
    let words = [format!("'{name}'"), format!("\"{name}\"")];
    source.path.ancestors().skip(1).take(6).find_map(|dir| {
        let entries = std::fs::read_dir(dir.join(format!("{kind}_plugins"))).ok()?;
        let paths = entries.flatten().map(|entry| entry.path());
        paths.filter(|path| path.extension().is_some_and(|end| end == "py")).find(|path| {
            let text = std::fs::read_to_string(path).unwrap_or_default();
            words.iter().any(|word| text.contains(word)) || path.file_stem().is_some_and(|stem| stem == name)
        })
    })
}

/// Whether a value contains no template and no encrypted string.
pub(super) fn is_literal(value: &Value) -> bool {
    match value {
        Value::Str(text) => !text.is_template(),
        Value::Vault(_) => false,
        Value::List(items) => items.iter().all(is_literal),
        Value::Dict(entries) => entries
            .iter()
            .all(|(key, value)| key.as_str().is_none_or(|key| !key.contains("{{")) && is_literal(value)),
        _ => true,
    }
}

fn quoted(names: &[&str]) -> String {
    names.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(" and ")
}

fn type_name(kind: ParamType) -> &'static str {
    match kind {
        ParamType::Int => "a whole number",
        ParamType::Float => "a number",
        ParamType::Bool => "true or false",
        ParamType::List => "a list",
        ParamType::Dict => "a mapping",
        ParamType::Bytes | ParamType::Bits => "a size such as 10M",
        _ => "text",
    }
}

/// Whether a document contains `module_defaults`.
pub(crate) fn has_defaults(node: &Node) -> bool {
    match (node.as_mapping(), node.as_sequence()) {
        (Some(mapping), _) => mapping
            .iter()
            .any(|(key, entry)| key.as_str() == Some("module_defaults") || has_defaults(&entry.value)),
        (_, Some(items)) => items.iter().any(has_defaults),
        _ => false,
    }
}
