//! `quorate check`: finds mistakes in playbooks, roles and inventories, and reports all of them together.
//!
//! In: files and folders. Out: diagnostics as text, as JSON, or as annotations for GitHub Actions.
//!
//! **Invariant:** it only reads files: it connects to no host, and runs no inventory script and no lookup. It reports
//! only what is certainly wrong, because a false alarm is a defect.

pub(crate) mod files;
mod members;
pub(super) mod names;
mod plugins;
mod selection;
pub(crate) mod tasks;
mod values;

use super::common::{self, CommonArgs, Project};
use super::error::CommandError;
use super::{status, unknown_names};
use clap::Parser;
use files::ProjectFileKind;
use quorate_playbook::diag::{Diag, Severity};
use quorate_playbook::playbook::{Keywords, LoadContext, RoleArguments, RoleFrom, TaskEntry};
use quorate_playbook::program::TagFilter;
use quorate_report::display::{self, OutputStyle};
use quorate_run::Playbook;
use quorate_value::{JsonStyle, Span, Value, dict, source_of};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};

/// The format of the output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Format {
    /// Text for the terminal
    Text,
    /// A JSON list of problems
    Json,
    /// Annotations for GitHub Actions (`::error file=…`)
    Github,
}

/// Check playbooks, roles and inventories without connecting to any host.
#[derive(Debug, Parser)]
#[command(
    name = "quorate check",
    disable_version_flag = true,
    after_help = "Examples:\n  quorate check\n  quorate check playbooks roles/etcd\n  quorate check site.yml -i inventories/prod.yml\n  quorate check --format github\n\nExit status:\n  0  no errors (there may be warnings)\n  1  a file or an inventory cannot be read\n  3  errors were found"
)]
struct Args {
    /// Files and folders to check (default: the working directory)
    #[arg(value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Inventory: a file, a directory, or `host1,host2,`. Repeatable
    #[arg(short, long, value_name = "INVENTORY")]
    inventory: Vec<String>,
    /// Variables for the names of imports and roles: name=value, YAML or JSON, or @FILE. Repeatable
    #[arg(short, long, value_name = "VARS")]
    extra_vars: Vec<String>,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
    /// Treat warnings as errors
    #[arg(long)]
    strict: bool,
    /// File (or script) with the vault password. Repeatable
    #[arg(long, value_name = "FILE", alias = "vault-pass-file")]
    vault_password_file: Vec<String>,
}

pub(crate) fn command() -> clap::Command {
    <Args as clap::CommandFactory>::command()
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String]) -> u8 {
    super::run(super::parsed("quorate check", args, false), |args: Args| check(&args))
}

fn check(args: &Args) -> Result<u8, CommandError> {
    let mut paths = Vec::new();
    let named = if args.paths.is_empty() { vec![PathBuf::from(".")] } else { args.paths.clone() };
    for path in &named {
        if path.is_dir() {
            let dir = if path == Path::new(".") { PathBuf::new() } else { path.clone() };
            files::walk(if dir.as_os_str().is_empty() { Path::new(".") } else { &dir }, &mut paths, 0);
        } else if path.exists() {
            paths.push(path.clone());
        } else {
            return Err(CommandError::start(format!("there is no file or folder `{}`", path.display())));
        }
    }
    for path in &mut paths {
        if let Ok(rest) = path.strip_prefix("./") {
            *path = rest.to_path_buf();
        }
    }
    // an inventory among the arguments is the one of the playbooks beside it
    let kind = |path: &Path| {
        let text = quorate_value::read(path).unwrap_or_default();
        files::kind_of(path, &String::from_utf8_lossy(&text))
    };
    let mut inventory = args.inventory.clone();
    if inventory.is_empty() && paths.iter().any(|path| kind(path) == ProjectFileKind::Playbook) {
        let named = named.iter().filter(|path| path.is_file() && kind(path) == ProjectFileKind::Inventory);
        inventory.extend(named.map(|path| path.display().to_string()));
    }
    let shape = CommonArgs {
        inventory,
        extra_vars: args.extra_vars.clone(),
        vault_password_file: args.vault_password_file.clone(),
        ..CommonArgs::default()
    };
    let mut found = all(&paths, &shape)?;
    let settings = quorate_playbook::settings::Settings::load(
        &quorate_playbook::environment,
        &quorate_playbook::whole_folder(Path::new("")),
    )?;
    names::check(&paths, &shape.extra_vars, &quorate_vars::render::engine(&settings), &mut found.diags);
    if let Some(own) = common::roles_before_installation(&settings).filter(|_| found.playbooks > 0) {
        let text =
            format!("no folder of `roles_path` exists, so the roles in {} were checked", own.display());
        found.diags.push(
            Diag::warning("E0121", text)
                .help("before a run, install the project there, or correct `roles_path`"),
        );
    }
    sort_and_dedup(&mut found.diags);
    let is_unread = |path: &PathBuf| path.is_dir() || kind(path) == ProjectFileKind::Other;
    if found.playbooks + found.roles + found.inventories == 0
        && found.diags.is_empty()
        && named.iter().all(is_unread)
    {
        let folders: Vec<String> = named.iter().map(|path| format!("`{}`", path.display())).collect();
        return Err(CommandError::start(format!(
            "nothing to check in {}: no playbook, role or inventory was found. To check an inventory of any name, pass it with -i",
            folders.join(", ")
        )));
    }
    let (text, code) = summary(args, &found);
    for line in text {
        display::out(&line);
    }
    Ok(code)
}

/// The diagnostics, and the number of checked files and roles.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub diags: Vec<Diag>,
    pub playbooks: usize,
    pub roles: usize,
    pub inventories: usize,
    /// The modules and plug-ins that run in Python.
    pub in_python: BTreeSet<String>,
}

/// Checks the names of the variables in an inventory of etcd whose project has no playbooks.
fn check_with_shipped_roles(
    project: &common::Project,
    shape: &CommonArgs,
    out: &mut Vec<Diag>,
) -> Result<(), CommandError> {
    let has_members = project.shared.inventory().group_id("etcd").is_some();
    if !has_members {
        return Ok(());
    }
    let folder = super::project::shipped_folder()?;
    let project = common::inspect(shape, Some(&folder.join("etcd.yml")), &mut Vec::new())?;
    let mut books = Vec::new();
    for name in quorate_vars::shipped::playbooks() {
        let (plays, _) = project.shared.loader().playbook_with_mistakes(&folder.join(name));
        books.push(Playbook { path: name.to_owned(), plays });
    }
    let selection = unknown_names::RunSelection { tags: &[], start_at: None, limit: &[] };
    out.extend(unknown_names::check(&project, &books, &selection));
    Ok(())
}

/// Checks files of all kinds.
pub(crate) fn all(paths: &[PathBuf], shape: &CommonArgs) -> Result<Findings, CommandError> {
    let mut kinds: BTreeMap<PathBuf, ProjectFileKind> = BTreeMap::new();
    for path in paths {
        let text = quorate_value::read(path).unwrap_or_default();
        kinds.insert(path.clone(), files::kind_of(path, &String::from_utf8_lossy(&text)));
    }
    let of = |kind: ProjectFileKind| {
        kinds.iter().filter(move |(_, it)| **it == kind).map(|(path, _)| path.clone())
    };
    let mut found = Findings::default();

    // inventories that belong to no playbook
    let plain = |path: &String| PathBuf::from(path.strip_prefix("./").unwrap_or(path));
    let given: BTreeSet<PathBuf> = shape.inventory.iter().map(plain).collect();
    let mut seen_inventories: HashSet<PathBuf> = HashSet::new();
    for path in of(ProjectFileKind::Inventory).filter(|path| !given.contains(path)) {
        found.inventories += 1;
        seen_inventories.insert(path.clone());
        let single = CommonArgs { inventory: vec![path.display().to_string()], ..shape.clone() };
        let project = common::inspect(&single, None, &mut found.diags)?;
        if of(ProjectFileKind::Playbook).next().is_none() {
            check_with_shipped_roles(&project, &single, &mut found.diags)?;
        }
        members::check(&project, &mut found.diags);
        values::check_shipped(&project, &mut found.diags);
        found.in_python.extend(project.sources_in_python.used());
    }
    found.inventories += given.len();
    if !given.is_empty() && of(ProjectFileKind::Playbook).next().is_none() {
        let project = common::inspect(shape, None, &mut found.diags)?;
        members::check(&project, &mut found.diags);
        values::check_shipped(&project, &mut found.diags);
        check_with_shipped_roles(&project, shape, &mut found.diags)?;
        found.in_python.extend(project.sources_in_python.used());
    }

    // playbooks by folder, because each folder may have `group_vars` and `roles`
    let mut by_dir: BTreeMap<PathBuf, Vec<PathBuf>> = BTreeMap::new();
    for path in of(ProjectFileKind::Playbook) {
        by_dir.entry(path.parent().unwrap_or(Path::new("")).to_path_buf()).or_default().push(path);
    }
    let mut roles: BTreeSet<PathBuf> =
        kinds.keys().filter_map(|path| files::role_of(path)).map(|(role, _)| role).collect();
    let mut linted: HashSet<PathBuf> = HashSet::new();
    for books in by_dir.values() {
        found.playbooks += books.len();
        let mut noted = Vec::new();
        let project = common::inspect(shape, books.first().map(PathBuf::as_path), &mut noted)?;
        found.diags.extend(noted);
        members::check(&project, &mut found.diags);
        values::check_shipped(&project, &mut found.diags);
        let mut read = Vec::new();
        let mut all_loaded = true;
        for path in books {
            let (plays, diags) = project.shared.loader().playbook_with_mistakes(path);
            all_loaded &= diags.is_empty();
            found.diags.extend(diags);
            read.push(Playbook { path: path.display().to_string(), plays });
        }
        found.diags.extend(project.shared.loader().take_warnings());
        plugins::check(&project, &read, &mut found);
        if has_inventory(&project) {
            for play in read.iter().flat_map(|book| &book.plays) {
                values::check(&project, play, &mut found.diags);
            }
            let selection = unknown_names::RunSelection { tags: &[], start_at: None, limit: &[] };
            let mistakes = unknown_names::check(&project, &read, &selection);
            // if a file could not be read, it is unknown which names it uses
            found.diags.extend(mistakes.into_iter().filter(|diag| all_loaded || diag.code == "E0302"));
        }
        for (path, _) in project.shared.loader().files() {
            roles.extend(files::role_of(&path).map(|(role, _)| role));
        }
        lint(&project, &mut linted, &mut found);
        plugins::check_variables(&project, of(ProjectFileKind::Vars), &mut found);
    }

    // all roles, also those that no playbook uses, with the files that only dynamic includes load
    let roles: BTreeSet<PathBuf> =
        roles.into_iter().map(|role| role.canonicalize().unwrap_or(role)).collect();
    found.roles = roles.len();
    if !roles.is_empty() || of(ProjectFileKind::Tasks).next().is_some() {
        let project = common::inspect(shape, None, &mut Vec::new())?;
        let tasks: Vec<TaskEntry> =
            roles.iter().flat_map(|role| check_role(&project, role, &mut found.diags)).collect();
        plugins::check_without_play(&project, &tasks, &mut found);
        for path in of(ProjectFileKind::Tasks)
            .chain(of(ProjectFileKind::Handlers))
            .filter(|path| files::role_of(path).is_none())
        {
            let around = LoadContext {
                dir: path.parent().unwrap_or(Path::new("")).to_path_buf(),
                ..LoadContext::default()
            };
            let read = project.shared.loader().task_file(&path, &around).map(drop);
            add_mistakes_without_play(read, &project, &mut found.diags);
        }
        found.diags.extend(project.shared.loader().take_warnings());
        lint(&project, &mut linted, &mut found);
        let engine = quorate_vars::render::engine(&project.shared.settings);
        let mut templates: Vec<PathBuf> = of(ProjectFileKind::Template).collect();
        for role in &roles {
            files::walk(&role.join("templates"), &mut templates, 0);
        }
        let mut lint = tasks::Lint::new(project.shared.loader(), &engine, false);
        for path in templates.iter().filter(|path| path.extension().is_some_and(|ext| ext == "j2")) {
            let full = path.canonicalize().unwrap_or_else(|_| path.clone());
            if linted.insert(full.clone()) {
                lint.template_file(&full);
            }
        }
        add_lint(&project, lint, &mut found);
    }

    // other YAML files
    for path in of(ProjectFileKind::Yaml).chain(of(ProjectFileKind::Meta)).chain(of(ProjectFileKind::Vars)) {
        let full = path.canonicalize().unwrap_or_else(|_| path.clone());
        if linted.insert(full) {
            found.diags.extend(check_syntax(&path));
        }
    }
    // the tests in a role may find it, and the roles beside it, only with the settings of these tests
    let neighbours: HashSet<String> =
        roles.iter().filter_map(|role| role.file_name()?.to_str().map(str::to_owned)).collect();
    found.diags.retain(|diag| {
        let wanted = diag.message.strip_prefix("the role '").and_then(|rest| rest.split('\'').next());
        let inside = || {
            let source = source_of(diag.span.file)?;
            let path = source.path.canonicalize().ok()?;
            Some(roles.iter().any(|role| path.starts_with(role)))
        };
        !(diag.code == "E0121"
            && wanted.is_some_and(|name| neighbours.contains(name))
            && inside().unwrap_or(false))
    });
    sort_and_dedup(&mut found.diags);
    Ok(found)
}

/// Whether the inventory has hosts besides the implicit localhost.
fn has_inventory(project: &Project) -> bool {
    let inventory = project.shared.inventory();
    inventory.hosts().any(|id| !inventory.host(id).is_implicit())
}

/// Checks a role without a play: its main files, and all other files of tasks and handlers. Returns their tasks.
fn check_role(project: &Project, role: &Path, out: &mut Vec<Diag>) -> Vec<TaskEntry> {
    let loader = project.shared.loader();
    let around = LoadContext { dir: role.to_path_buf(), ..LoadContext::default() };
    let name = role.display().to_string();
    let read = loader
        .role(
            &name,
            Span::default(),
            Keywords::default(),
            RoleArguments::default(),
            RoleFrom::default(),
            &around,
            true,
            false,
        )
        .map(drop);
    add_mistakes_without_play(read, project, out);
    let inside = LoadContext { role_dir: Some(role.to_path_buf()), ..around };
    let mut tasks = Vec::new();
    for (part, handlers) in [("tasks", false), ("handlers", true)] {
        let mut files = Vec::new();
        files::walk(&role.join(part), &mut files, 0);
        for path in files
            .iter()
            .filter(|path| matches!(path.extension().and_then(|e| e.to_str()), Some("yml" | "yaml")))
        {
            let read = loader.task_file(path, &LoadContext { handlers, ..inside.clone() });
            add_mistakes_without_play(read.map(|entries| tasks.extend(entries)), project, out);
        }
    }
    tasks
}

/// Adds the mistakes of a file that was loaded without a play, except those that a play could correct.
fn add_mistakes_without_play(read: Result<(), Diag>, project: &Project, out: &mut Vec<Diag>) {
    let diags = read.err().into_iter().chain(project.shared.loader().take_mistakes());
    // variables that a play would define, and roles and files that are searched beside the playbook
    let elsewhere = |diag: &Diag| match diag.code {
        "E0112" | "E0121" | "E0101" | "E0123" => true,
        // a collection in the `collections` of a play may have the module, unless the name looks like a typo
        "E0140" => diag.help.is_none(),
        _ => false,
    };
    out.extend(diags.filter(|diag| !elsewhere(diag)));
}

/// Checks arguments and templates in all files that the project's loader has read, except those in `linted`.
fn lint(project: &Project, linted: &mut HashSet<PathBuf>, found: &mut Findings) {
    let loader = project.shared.loader();
    let engine = quorate_vars::render::engine(&project.shared.settings);
    let files = loader.files();
    let defaults = files.iter().any(|(_, node)| tasks::has_defaults(node));
    let mut lint = tasks::Lint::new(loader, &engine, defaults);
    for (path, node) in files {
        let full = path.canonicalize().unwrap_or_else(|_| path.clone());
        if !linted.insert(full) {
            continue;
        }
        let text = quorate_value::read(&path).unwrap_or_default();
        if text.starts_with(b"$ANSIBLE_VAULT") {
            continue;
        }
        match files::kind_of(&path, &String::from_utf8_lossy(&text)) {
            ProjectFileKind::Playbook => lint.playbook(&node),
            ProjectFileKind::Tasks | ProjectFileKind::Handlers => lint.tasks(&node),
            ProjectFileKind::Vars => lint.templates(&node),
            _ => {}
        }
    }
    add_lint(project, lint, found);
}

/// Adds the diagnostics of a lint, and the plug-ins in Python that the templates of its files need.
fn add_lint(project: &Project, lint: tasks::Lint, found: &mut Findings) {
    found.diags.extend(lint.found);
    plugins::check_templates(project, lint.lookups, found);
}

/// Errors in arguments and syntax that would make a selected task fail, and those of a copy of Quorate's roles. A run reports them before it connects to hosts.
pub(super) fn errors_before_run(project: &Project, books: &[Playbook], tags: &TagFilter) -> Vec<Diag> {
    let loader = project.shared.loader();
    let files = loader.files();
    let defaults = files.iter().any(|(_, node)| tasks::has_defaults(node));
    let mut lint = tasks::Lint::new(loader, &project.shared.engine, defaults);
    lint.fatal_only = true;
    lint.left_out = selection::left_out(books, tags);
    for (path, node) in &files {
        let Some(items) = node.as_sequence() else { continue };
        let is_playbook =
            items.iter().any(|item| ["hosts", "import_playbook"].iter().any(|key| item.get(key).is_some()));
        match files::role_of(path) {
            _ if is_playbook => lint.playbook(node),
            Some((_, "tasks" | "handlers")) | None => lint.tasks(node),
            Some(_) => {}
        }
    }
    let mut found = lint.found;
    sort_and_dedup(&mut found);
    for unknown in found.iter().filter(|diag| diag.code == "W0145") {
        display::err(&unknown.render(project.look.colour));
    }
    found.retain(|diag| diag.severity == Severity::Error);
    found
}

/// Errors in the arguments of a task from the command line.
pub(super) fn check_task(project: &Project, text: &str, file: quorate_value::FileId) -> Vec<Diag> {
    // free text and `key=value` arguments need not be YAML
    let Ok(document) = quorate_yaml::parse(text, file) else { return Vec::new() };
    let mut lint = tasks::Lint::new(project.shared.loader(), &project.shared.engine, false);
    lint.tasks(&document.root);
    lint.found.retain(|diag| matches!(diag.code, "E0145" | "E0146" | "E0147"));
    lint.found
}

/// Checks only the YAML syntax of a file.
pub(crate) fn check_syntax(path: &Path) -> Vec<Diag> {
    let Ok(bytes) = quorate_value::read(path) else { return Vec::new() };
    if bytes.starts_with(b"$ANSIBLE_VAULT") {
        return Vec::new();
    }
    let text = String::from_utf8_lossy(&bytes).into_owned();
    let full = std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf());
    let file = quorate_value::FileId::register(&full, text.as_str().into());
    // several documents in one file are fine if it is not a playbook or inventory
    match quorate_yaml::parse_all(&text, file) {
        Ok(documents) => documents
            .iter()
            .flat_map(|document| &document.warnings)
            .map(|warning| Diag::warning("W0101", warning.to_string()).at(warning.span()))
            .collect(),
        Err(error) => vec![quorate_playbook::playbook::yaml_diag(&error)],
    }
}

/// Sorts diagnostics by file and line, and removes duplicates.
fn sort_and_dedup(diags: &mut Vec<Diag>) {
    let key = |diag: &Diag| {
        let path = source_of(diag.span.file)
            .map(|source| source.path.canonicalize().unwrap_or_else(|_| source.path.clone()));
        (path, diag.span.line, diag.span.column, diag.code, diag.message.clone())
    };
    diags.sort_by_cached_key(key);
    let mut seen = HashSet::new();
    diags.retain(|diag| seen.insert(key(diag)));
}

/// The output and the exit status.
fn summary(args: &Args, found: &Findings) -> (Vec<String>, u8) {
    let errors = found.diags.iter().filter(|diag| diag.severity == Severity::Error).count();
    let warnings = found.diags.len() - errors;
    let cannot_read = |diag: &Diag| matches!(diag.code, "E0101" | "E0300" | "E0303" | "E0111");
    let code = match errors {
        0 if warnings > 0 && args.strict => status::DOES_NOT_COMPILE,
        0 => status::DONE,
        _ if found.diags.iter().all(|diag| diag.severity == Severity::Warning || cannot_read(diag)) => {
            status::CANNOT_START
        }
        _ => status::DOES_NOT_COMPILE,
    };
    let text = match args.format {
        Format::Json => {
            let list: Value = found.diags.iter().map(json).collect();
            vec![JsonStyle { indent: Some(2), sort_keys: false, ascii: false, compact: false }.write(&list)]
        }
        Format::Github => found.diags.iter().map(annotation).collect(),
        Format::Text => {
            let look = OutputStyle::detect(quorate_playbook::environment("NO_COLOR").is_some(), false);
            let mut text: Vec<String> =
                merged(&found.diags).iter().map(|diag| diag.render(look.colour) + "\n").collect();
            if !found.in_python.is_empty() {
                let names: Vec<&str> = found.in_python.iter().map(String::as_str).collect();
                text.push(format!(
                    "these run in Python, and need ansible-core on the controller: {}",
                    names.join(", ")
                ));
            }
            let checked = [
                count(found.playbooks, "playbook"),
                count(found.roles, "role"),
                format!("{} inventor{}", found.inventories, if found.inventories == 1 { "y" } else { "ies" }),
            ];
            let outcome = match (errors, warnings) {
                (0, 0) => "no problems found".into(),
                _ => format!("{}, {}", count(errors, "error"), count(warnings, "warning")),
            };
            text.push(format!("{}: {outcome}", checked.join(", ")));
            text
        }
    };
    (text, code)
}

/// A message that so many places share is printed once.
const MERGED_FROM: usize = 4;

/// Merges diagnostics with the same message into one, which lists the other places.
fn merged(diags: &[Diag]) -> Vec<Diag> {
    let key = |diag: &Diag| (diag.code, diag.message.clone(), diag.help.clone());
    let mut places: HashMap<_, Vec<Span>> = HashMap::new();
    for diag in diags {
        places.entry(key(diag)).or_default().push(diag.span);
    }
    let mut out = Vec::new();
    for diag in diags {
        match places.get(&key(diag)).map_or(0, Vec::len) {
            0 => {}
            n if n < MERGED_FROM => out.push(diag.clone()),
            n => {
                let others = places.remove(&key(diag)).unwrap_or_default();
                let some: Vec<String> = others[1..]
                    .iter()
                    .take(3)
                    .map(|span| quorate_playbook::diag::short_place(*span))
                    .collect();
                let rest = if n > 4 { format!(" and {} more", n - 4) } else { String::new() };
                let mut first = diag.clone();
                let text = format!("the same in {} more places: {}{rest}", n - 1, some.join(", "));
                first.related.push((Span::default(), text));
                out.push(first);
            }
        }
    }
    out
}

/// `1 host`, `2 hosts`.
pub(crate) fn count(number: usize, what: &str) -> String {
    format!("{number} {what}{}", if number == 1 { "" } else { "s" })
}

/// The path of a place, relative to the working directory.
fn path_of(span: Span) -> String {
    let Some(source) = source_of(span.file) else { return String::new() };
    let cwd = std::env::current_dir().unwrap_or_default();
    source.path.strip_prefix(&cwd).unwrap_or(&source.path).display().to_string()
}

fn word(diag: &Diag) -> &'static str {
    match diag.severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
    }
}

fn json(diag: &Diag) -> Value {
    let notes: Value = diag.notes.iter().map(|note| Value::from(note.as_str())).collect();
    Value::dict(dict! {
        "severity" => word(diag),
        "code" => diag.code,
        "message" => diag.message.as_str(),
        "file" => path_of(diag.span),
        "line" => i64::from(diag.span.line),
        "column" => i64::from(diag.span.column),
        "help" => diag.help.as_deref().map_or(Value::Null, Value::from),
        "notes" => notes,
    })
}

/// `::error file=…,line=…::…`: an annotation for GitHub Actions.
fn annotation(diag: &Diag) -> String {
    let data = |text: &str| text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A");
    let property = |text: &str| data(text).replace(':', "%3A").replace(',', "%2C");
    let mut message = diag.message.clone();
    for more in diag.help.iter().chain(&diag.notes) {
        message.push_str(&format!("\n{more}"));
    }
    let mut place = String::new();
    if diag.span.is_known() {
        place = format!(
            "file={},line={},col={},",
            property(&path_of(diag.span)),
            diag.span.line.max(1),
            diag.span.column.max(1)
        );
    }
    format!("::{} {place}title={}::{}", word(diag), diag.code, data(&message))
}
