//! Finds tags, tasks, hosts and variables on the command line and in the inventory that do not exist or that nothing
//! reads.
//!
//! In: the loaded playbooks, the inventory, and the command line. Out: diagnostics with the nearest name, before the
//! run connects to any host. Under Ansible's names, and with `--lenient`, all of them are warnings.
//!
//! **Invariant:** only certain mistakes are errors. A name that occurs anywhere in the text that the playbooks can read
//! is accepted. If a dynamic include may load other files, this text is everything in the playbook's folder and in the
//! folders of roles.
//!
//! Not here: unknown modules, keywords and roles, which the loader reports.

use super::common::Project;
use quorate_inventory::split_pattern;
use quorate_observe::context::cluster::text;
use quorate_planner::naming::Naming;
use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::{Play, TaskEntry};
use quorate_playbook::program::{SlotContent, TagFilter};
use quorate_run::Playbook;
use quorate_run::compile::PlayCompiler;
use quorate_value::{SourceFile, Span, Str, Value, str_of};
use quorate_vars::{GUARD_VARIABLES, PlayVars, TaskScope, collect_roles, shipped};
use quorate_yaml::one_typo;
use std::cell::OnceCell;
use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Tags with a special meaning, which no playbook has to define.
const SPECIAL_TAGS: [&str; 5] = ["all", "always", "never", "tagged", "untagged"];
/// How the tags and variables begin that other tools add to each run, whether its playbook has them or not.
const OF_TOOLS: [&str; 10] = [
    "ara_",
    "awx_",
    "molecule-",
    "molecule_",
    "notest",
    "packer_",
    "quorate_result",
    "semaphore_",
    "tower_",
    "vagrant_",
];
/// Variables that configure the connection to a host. No playbook has to read them.
const CONNECTION_VARIABLES: [&str; 24] = [
    "ansible_become",
    "ansible_become_exe",
    "ansible_become_flags",
    "ansible_become_method",
    "ansible_become_pass",
    "ansible_become_password",
    "ansible_become_user",
    "ansible_connection",
    "ansible_host",
    "ansible_password",
    "ansible_pipelining",
    "ansible_port",
    "ansible_private_key_file",
    "ansible_python_interpreter",
    "ansible_ssh_args",
    "ansible_ssh_common_args",
    "ansible_ssh_executable",
    "ansible_ssh_extra_args",
    "ansible_ssh_host",
    "ansible_ssh_pass",
    "ansible_ssh_port",
    "ansible_ssh_private_key_file",
    "ansible_ssh_user",
    "ansible_user",
];
/// Prefixes of the variables of the shipped roles, each with a variable that a project reads only if it has such a
/// role.
const SHIPPED: [(&str, &str); 5] = [
    ("etcd_", "etcd_safeguard"),
    ("patroni_", "pg_launch_timeout"),
    ("pg_", "pg_launch_timeout"),
    ("pki_", "pki_renew_days"),
    ("vip_", "pg_vip_interface"),
];
/// Limits of a search: the number of files and folders, and the size of a file in bytes.
const MAX_FILES: usize = 20_000;
const MAX_BYTES: u64 = 1 << 20;

/// The options that select what a run does.
pub(super) struct RunSelection<'a> {
    /// `-t` and `--skip-tags`.
    pub tags: &'a [String],
    /// `--start-at-task`.
    pub start_at: Option<&'a str>,
    /// The patterns of `-l`.
    pub limit: &'a [String],
}

/// Finds the mistakes. Errors stop the run, except under Ansible's names and with `--lenient`; warnings never do.
pub(super) fn check(project: &Project, books: &[Playbook], selection: &RunSelection) -> Vec<Diag> {
    let known = KnownNames::read(project, books, selection);
    let mut found = Vec::new();
    known.tags(selection.tags, &mut found);
    known.start_at(selection.start_at, &mut found);
    known.limit(books, selection.limit, &mut found);
    known.hosts(books, &mut found);
    if found.iter().all(|diag| diag.code != "E0302") {
        found.extend(known.empty_limit(books));
    }
    known.extra(&mut found);
    known.inventory(&mut found);
    found
}

pub(super) fn is_of_a_tool(name: &str) -> bool {
    OF_TOOLS.iter().any(|start| name.starts_with(start))
}

/// Text, and the set of its words.
#[derive(Default)]
struct Corpus {
    words: HashSet<String>,
    text: String,
    /// The folders that were read, without links.
    folders: HashSet<PathBuf>,
    /// Files and folders that are skipped. If there are any, `group_vars` and `host_vars` are skipped, too.
    excluded: Vec<PathBuf>,
}

impl Corpus {
    fn add(&mut self, text: &str) {
        for word in text.split(|c: char| !(c.is_alphanumeric() || c == '_')) {
            if !word.is_empty() && !self.words.contains(word) {
                self.words.insert(word.to_owned());
            }
        }
        self.text.push_str(text);
        self.text.push('\n');
    }

    fn file(&mut self, path: &Path) {
        if std::fs::metadata(path).is_ok_and(|meta| meta.is_file() && meta.len() <= MAX_BYTES)
            && let Ok(text) = std::fs::read_to_string(path)
        {
            self.add(&text);
        }
    }

    fn folder(&mut self, path: &Path, budget: &mut usize, depth: usize) {
        let Ok(entries) = std::fs::read_dir(path) else { return };
        if !path.canonicalize().is_ok_and(|real| self.folders.insert(real)) {
            return;
        }
        for entry in entries.flatten() {
            if *budget == 0 || depth > 12 {
                return;
            }
            *budget -= 1;
            let name = entry.file_name();
            // a role may be a link
            let kind = entry.path().metadata();
            if name.to_string_lossy().starts_with('.') {
                continue;
            }
            if !self.excluded.is_empty()
                && (matches!(name.to_str(), Some("group_vars" | "host_vars"))
                    || std::fs::canonicalize(entry.path()).is_ok_and(|path| self.excluded.contains(&path)))
            {
                continue;
            }
            match kind {
                Ok(kind) if kind.is_dir() => self.folder(&entry.path(), budget, depth + 1),
                Ok(kind) if kind.is_file() => self.file(&entry.path()),
                _ => {}
            }
        }
    }

    fn value(&mut self, value: &Value) {
        quorate_playbook::program::graph::words(value, &mut |word| {
            self.words.insert(word.to_owned());
        });
    }
}

/// Whether a text contains a name as a whole word. [`Corpus::add`] splits text into the same words.
pub(super) fn has_word(text: &str, name: &str) -> bool {
    let joins = |c: char| c.is_alphanumeric() || c == '_';
    text.match_indices(name).any(|(at, _)| {
        !text[..at].chars().next_back().is_some_and(joins)
            && !text[at + name.len()..].chars().next().is_some_and(joins)
    })
}

/// The tags, tasks and words that the playbooks can read. Files are only read when they are needed: usually, those that
/// were loaded to compile the playbooks contain all names, and no other file has to be searched.
struct KnownNames<'a> {
    project: &'a Project,
    books: &'a [Playbook],
    files: OnceCell<Vec<Arc<SourceFile>>>,
    loaded: OnceCell<Corpus>,
    on_disk: OnceCell<Corpus>,
    /// The text that all playbooks and roles of the project can read, because they share the inventory.
    whole_project: OnceCell<Corpus>,
    values: OnceCell<Corpus>,
    /// The text of the files that the playbooks name.
    reachable: OnceCell<Corpus>,
    role_variables: OnceCell<BTreeSet<String>>,
    /// The files and folders for `on_disk`.
    places: BTreeSet<PathBuf>,
    tags: BTreeSet<String>,
    tasks: BTreeSet<String>,
    /// Whether tasks may load more files during the run, such as `include_tasks`.
    loads_files: bool,
    /// Whether tasks may add hosts or groups during the run.
    adds_hosts: bool,
    /// The words in the arguments of these tasks.
    added_words: HashSet<String>,
    /// Whether `tags` and `tasks` are needed.
    needs_tasks: bool,
}

impl<'a> KnownNames<'a> {
    fn read(project: &'a Project, books: &'a [Playbook], selection: &RunSelection) -> Self {
        let compiler = PlayCompiler::silent(&project.shared, TagFilter::new(&[], &[]), None);
        let mut known = KnownNames {
            project,
            books,
            files: OnceCell::new(),
            loaded: OnceCell::new(),
            on_disk: OnceCell::new(),
            whole_project: OnceCell::new(),
            values: OnceCell::new(),
            reachable: OnceCell::new(),
            role_variables: OnceCell::new(),
            places: BTreeSet::new(),
            tags: BTreeSet::new(),
            tasks: BTreeSet::new(),
            loads_files: false,
            adds_hosts: false,
            added_words: HashSet::new(),
            // without these options, there is no need to collect all tags and tasks
            needs_tasks: !selection.tags.is_empty() || selection.start_at.is_some(),
        };
        for book in books {
            known.places.insert(PathBuf::from(&book.path));
            for play in &book.plays {
                let vars = Arc::new(PlayVars::new(play));
                known.tags.extend(play.keywords.tags.iter().map(|tag| tag.as_str().to_owned()));
                let steps = if known.needs_tasks {
                    compiler.outline(play, &vars, &Arc::from("localhost"))
                } else {
                    Vec::new()
                };
                for slot in &steps {
                    if let SlotContent::Step(step) = &slot.node {
                        known.tags.extend(step.tags.iter().cloned());
                        known.tasks.insert(step.title());
                        known.tasks.extend(step.task.name.iter().map(|name| name.as_str().to_owned()));
                        known.add_dynamic_task(step.module(), &step.task.action.args);
                    }
                }
                for entries in [&play.pre_tasks, &play.roles, &play.tasks, &play.post_tasks, &play.handlers] {
                    let mut roles = Vec::new();
                    collect_roles(entries, &mut roles);
                    known.places.extend(roles.iter().map(|role| role.role.path.clone()));
                    for role in &roles {
                        known.entries(&role.handlers);
                    }
                    known.entries(entries);
                }
                known.play(play);
                for name in ["tasks", "templates", "vars", "handlers"] {
                    known.places.insert(vars.dir.join(name));
                }
            }
        }
        if known.loads_files {
            // the files may be anywhere in these folders
            known.places.insert(project.shared.options.playbook_dir.clone());
            known.places.extend(project.shared.loader().paths().roles.iter().cloned());
        }
        known
    }

    /// The files that were read to compile the playbooks, without those of the inventory.
    fn files(&self) -> &[Arc<SourceFile>] {
        self.files.get_or_init(|| {
            let sources = &self.project.shared.options.sources;
            let of_inventory = |file: &Arc<SourceFile>| {
                let variables = |part: std::path::Component<'_>| {
                    matches!(part.as_os_str().to_str(), Some("group_vars" | "host_vars"))
                };
                sources.iter().any(|source| file.path.starts_with(source.as_str()))
                    || file.path.components().any(variables)
            };
            let mut files = quorate_value::sources();
            files.retain(|file| !of_inventory(file));
            files
        })
    }

    /// Whether one of these files contains a name. For a few names, this is much cheaper than collecting all words.
    fn in_loaded_files(&self, name: &str) -> bool {
        self.files().iter().any(|file| has_word(&file.text, name))
    }

    /// The text of these files, and the variables and hosts of the plays.
    fn loaded(&self) -> &Corpus {
        self.loaded.get_or_init(|| {
            let mut text = Corpus::default();
            self.files().iter().for_each(|file| text.add(&file.text));
            for play in self.books.iter().flat_map(|book| &book.plays) {
                for value in play.vars.values().chain(&play.vars_files).chain([&play.hosts]) {
                    text.value(value);
                }
            }
            text
        })
    }

    /// The text of the files in `places`, and the values (not the names) of all variables of the inventory, because
    /// they may be templates.
    fn on_disk(&self) -> &Corpus {
        self.on_disk.get_or_init(|| {
            let mut text = Corpus::default();
            let mut budget = MAX_FILES;
            for place in &self.places {
                if place.is_dir() {
                    text.folder(place, &mut budget, 0);
                } else {
                    text.file(place);
                }
            }
            self.add_included_roles(&mut text);
            let inventory = self.project.shared.inventory();
            let of_hosts = inventory.hosts().map(|id| inventory.host(id).vars());
            let of_groups = inventory.groups().map(|id| inventory.group(id).vars());
            for (_, value, _) in of_hosts.chain(of_groups).flat_map(quorate_inventory::Vars::iter) {
                text.value(value);
            }
            for value in self.project.shared.extra.values() {
                text.value(value);
            }
            text
        })
    }

    /// Adds the roles that the text names, wherever the loader finds them, and then those that these name.
    fn add_included_roles(&self, text: &mut Corpus) {
        if !self.loads_files {
            return;
        }
        let loader = self.project.shared.loader();
        let (mut seen, mut budget) = (HashSet::new(), MAX_FILES);
        let mut unread = format!("{}{}", self.loaded().text, text.text);
        while !unread.is_empty() {
            let end = text.text.len();
            let words = unread.split(|c: char| !(c.is_alphanumeric() || "_./-".contains(c)));
            for word in words.filter(|word| word.contains(['.', '/']) && seen.insert((*word).to_owned())) {
                let folder = if word.contains('/') {
                    let role = loader.find_role(word, &quorate_playbook::playbook::LoadContext::default());
                    role.map(|(folder, _)| folder).filter(|folder| folder.join("tasks").is_dir())
                } else {
                    // all roles of a collection, since they include each other by their short names
                    let collection: String = word.split('.').take(2).flat_map(|part| [part, "."]).collect();
                    loader.paths().collections.file(&collection, "roles")
                };
                if let Some(folder) = folder {
                    text.folder(&folder, &mut budget, 0);
                }
            }
            text.text[end..].clone_into(&mut unread);
        }
    }

    /// The text of all playbooks and roles of the project, without the files that define variables of hosts and groups.
    fn whole_project(&self) -> &Corpus {
        self.whole_project.get_or_init(|| {
            let mut text = Corpus::default();
            let mut budget = MAX_FILES;
            let shared = &self.project.shared;
            let sources = shared.options.sources.iter().filter(|source| !source.contains(','));
            text.excluded =
                sources.filter_map(|source| std::fs::canonicalize(source.as_str()).ok()).collect();
            text.folder(&shared.options.playbook_dir, &mut budget, 0);
            for roles in &shared.loader().paths().roles {
                text.folder(roles, &mut budget, 0);
            }
            for place in &self.places {
                if place.is_dir() {
                    text.folder(place, &mut budget, 0);
                } else {
                    text.file(place);
                }
            }
            text
        })
    }

    /// Whether any playbook, role or template in the project, or the value of another variable, uses a variable.
    fn uses(&self, name: &str) -> bool {
        GUARD_VARIABLES.contains(&name)
            || self.loaded().words.contains(name)
            || self.whole_project().words.contains(name)
            || self.values().words.contains(name)
    }

    /// The words of the files that the playbooks name, and of the inventory's values. Unrelated files cost nothing here.
    fn reachable_words(&self) -> impl Iterator<Item = &String> {
        self.reachable().words.iter().chain(&self.values().words)
    }

    fn reachable(&self) -> &Corpus {
        self.reachable.get_or_init(|| {
            let mut text = Corpus::default();
            let loaded = self.files().iter().map(|file| file.path.clone());
            super::reachable::files(self.project, self.books, loaded).for_each(|file| text.add(&file.text));
            text
        })
    }

    /// The values of all variables of all hosts.
    fn values(&self) -> &Corpus {
        self.values.get_or_init(|| {
            let mut values = Corpus::default();
            let inventory = self.project.shared.inventory();
            for vars in inventory.hosts().filter_map(|host| inventory.host_vars(host).ok()) {
                vars.values().for_each(|value| values.value(value));
            }
            values
        })
    }

    /// Whether a variable has the prefix of a shipped role that the project has, and nothing uses it.
    fn is_unused_by_roles(&self, name: &str) -> bool {
        let lower = name.to_lowercase();
        let Some((_, mark)) = SHIPPED.iter().find(|(prefix, _)| lower.starts_with(prefix)) else {
            return false;
        };
        if self.in_loaded_files(name) || self.loaded().words.contains(name) {
            return false;
        }

        if is_shipped_variable(name) || self.reaches(name) {
            return false;
        }

        // Only then the whole project is read: another project's own variables cost its playbooks nothing.
        let concerns_ours = self.reaches("etcd_setup_input")
            || self.reaches(mark)
            || self.role_variables().iter().any(|known| is_near_miss(name, known));
        concerns_ours && self.uses(mark) && !self.uses(name)
    }

    /// The variables of the shipped roles, and those of the guard.
    fn role_variables(&self) -> &BTreeSet<String> {
        self.role_variables.get_or_init(|| {
            let of_guard = GUARD_VARIABLES.iter().map(|name| (*name).to_owned());
            crate::cli::schema::role_variables().into_iter().chain(of_guard).collect()
        })
    }

    /// Whether a name is in the files that the playbooks name.
    fn reaches(&self, name: &str) -> bool {
        self.in_loaded_files(name)
            || self.reachable().words.contains(name)
            || self.values().words.contains(name)
    }

    /// Reports such variables. One that is no near miss of ours belongs to another project.
    fn unused_by_roles(&self, unused: Vec<(String, Span)>, found: &mut Vec<Diag>) {
        if unused.is_empty() {
            return;
        }
        let known: BTreeSet<&str> = self.role_variables().iter().map(String::as_str).collect();

        let mut of_others = Vec::new();
        for (name, span) in unused {
            let near =
                known.iter().copied().filter(|known| is_near_miss(&name, known)).collect::<BTreeSet<_>>();
            if near.is_empty() {
                of_others.push((name, span));
                continue;
            }
            let error =
                Diag::error("E0313", format!("no role has a variable `{name}`, and nothing else uses it"));
            found.push(error.at(span).label("set here").did_you_mean(&name, near));
        }

        // An operation on etcd is not expected to apply the settings of PostgreSQL.
        let sets_up_postgres = self.files().iter().any(|file| file.path.ends_with("patroni/tasks/main.yml"));
        of_others
            .retain(|(name, _)| sets_up_postgres || name.starts_with("etcd_") || name.starts_with("pki_"));
        if let Some((_, span)) = of_others.first() {
            let names: Vec<String> = of_others.iter().map(|(name, _)| format!("`{name}`")).collect();
            let warning = Diag::warning("W0310", format!("no role of Quorate reads {}", names.join(", ")));
            found.push(
                warning
                    .at(*span)
                    .label("has no effect")
                    .help("`quorate schema inventory` lists all variables"),
            );
        }
    }

    /// Whether the playbooks may read a variable: its name occurs as a word in any text that they can read.
    fn reads(&self, name: &str) -> bool {
        GUARD_VARIABLES.contains(&name)
            || self.in_loaded_files(name)
            || self.loaded().words.contains(name)
            || self.on_disk().words.contains(name)
    }

    /// All words in the text that the playbooks can read.
    fn words(&self) -> impl Iterator<Item = &String> {
        self.loaded().words.iter().chain(&self.on_disk().words)
    }

    fn play(&mut self, play: &Play) {
        self.loads_files |= play.vars_files.iter().any(|value| str_of(value).contains("{{"));
    }

    fn add_tags(&mut self, tags: &[Str]) {
        if self.needs_tasks {
            self.tags.extend(tags.iter().map(|tag| tag.as_str().to_owned()));
        }
    }

    fn entries(&mut self, entries: &[TaskEntry]) {
        for entry in entries {
            match entry {
                TaskEntry::Task(task) => {
                    self.add_dynamic_task(
                        quorate_playbook::playbook::short_name(task.action.name.as_str()),
                        &task.action.args,
                    );
                    self.add_tags(&task.keywords.tags);
                }
                TaskEntry::Block(block) => {
                    self.add_tags(&block.keywords.tags);
                    for part in [&block.body, &block.rescue, &block.always] {
                        self.entries(part);
                    }
                }
                TaskEntry::Role(role) => {
                    self.add_tags(&role.keywords.tags);
                    self.entries(&role.tasks);
                }
            }
        }
    }

    fn add_dynamic_task(&mut self, module: &str, args: &Value) {
        match module {
            "include_tasks" | "include_role" | "include_vars" => self.loads_files = true,
            "add_host" | "group_by" => {
                self.adds_hosts = true;
                let added = &mut self.added_words;
                quorate_playbook::program::graph::words(args, &mut |word| {
                    added.insert(word.to_owned());
                });
            }
            "meta" if str_of(args).contains("refresh_inventory") => self.adds_hosts = true,
            _ => {}
        }
    }

    fn tags(&self, selection: &[String], found: &mut Vec<Diag>) {
        for tag in selection {
            if SPECIAL_TAGS.contains(&tag.as_str()) || self.tags.contains(tag) || is_of_a_tool(tag) {
                continue;
            }
            // the tag may come from a template, or from a file that is only loaded during the run
            let templated = self.tags.iter().any(|known| known.contains("{{"));
            if templated || (self.loads_files && self.occurs(tag)) {
                continue;
            }
            found.push(
                Diag::error("E0310", format!("no task has the tag `{tag}`"))
                    .did_you_mean(tag, self.tags.iter())
                    .note("`--list-tags` lists all tags"),
            );
        }
    }

    fn occurs(&self, name: &str) -> bool {
        self.reads(name)
            || (name.contains(|c: char| !(c.is_alphanumeric() || c == '_')) && self.contains_text(name))
    }

    /// Whether any text contains `text`.
    fn contains_text(&self, text: &str) -> bool {
        self.loaded().text.contains(text) || self.on_disk().text.contains(text)
    }

    fn start_at(&self, name: Option<&str>, found: &mut Vec<Diag>) {
        let Some(name) = name else { return };
        let known = self.tasks.contains(name)
            || self.tasks.iter().any(|task| quorate_system::glob::fnmatch(task, name))
            || self.tasks.iter().any(|task| task.contains("{{"))
            || (self.loads_files && self.contains_text(name));
        if !known {
            found.push(
                Diag::error("E0312", format!("there is no task `{name}` to start at"))
                    .did_you_mean(name, self.tasks.iter())
                    .note("`--list-tasks` lists all tasks"),
            );
        }
    }

    /// Whether a name that matches no host may match one later, because tasks add hosts or groups, and the name does
    /// not look like a typo of an existing one.
    fn may_be_added(&self, name: &str, nearest: &[String]) -> bool {
        self.adds_hosts
            && (self.added_words.contains(name) || !nearest.iter().any(|near| one_typo(name, near)))
    }

    fn limit(&self, books: &[Playbook], parts: &[String], found: &mut Vec<Diag>) {
        // such a play runs although the limit matches nothing, so that the run would look successful
        let mut plays = books.iter().flat_map(|book| &book.plays);
        let goes_beyond = plays.any(|play| play.vars.contains_key("quorate_beyond_limit"));
        let may_be_added = |name: &str, near: &[String]| {
            self.may_be_added(name, near) && (!goes_beyond || self.added_words.contains(name))
        };
        found.extend(unknown_hosts(self.project, "-l: ", parts, &may_be_added));
    }

    /// The error if `-l` matches hosts, but no host of any play. Such a run would do nothing, and would look
    /// successful.
    fn empty_limit(&self, books: &[Playbook]) -> Option<Diag> {
        let limit = self.project.limit.as_ref().filter(|_| !self.adds_hosts)?;
        let inventory = self.project.shared.inventory();
        let mut patterns: Vec<String> = Vec::new();
        for play in books.iter().flat_map(|book| &book.plays) {
            let shown = match &play.hosts {
                Value::List(items) => items.iter().map(str_of).collect::<Vec<_>>().join(","),
                one => str_of(one),
            };
            let any_host = shown.contains("{{")
                || play.vars.contains_key("quorate_beyond_limit")
                || !inventory.select_value(&play.hosts, Some(limit)).hosts.is_empty();
            if any_host {
                return None;
            }
            if !patterns.contains(&shown) {
                patterns.push(shown);
            }
        }
        let plays = if patterns.len() == 1 { "the play runs on" } else { "the plays run on" };
        Some(
            Diag::error("E0302", "-l excludes every host of the playbook")
                .note(format!("{plays} {}", patterns.join(" · ")))
                .help("`--list-hosts` without -l shows the hosts of each play"),
        )
    }

    /// Checks `hosts` of plays. A group may be missing on purpose, because it is an optional part of a site. So it is
    /// only a mistake if there is a similar name, or if no play has any hosts.
    fn hosts(&self, books: &[Playbook], found: &mut Vec<Diag>) {
        let inventory = self.project.shared.inventory();
        let mut diags = Vec::new();
        let mut any_host = false;
        for play in books.iter().flat_map(|book| &book.plays) {
            let patterns: Vec<String> = match &play.hosts {
                Value::List(items) => items.iter().map(str_of).collect(),
                one => vec![str_of(one)],
            };
            if patterns.iter().any(|pattern| pattern.contains("{{")) {
                any_host = true;
                continue;
            }
            for part in patterns.iter().flat_map(|pattern| split_pattern(pattern)) {
                let plain = part.trim_start_matches(['!', '&']);
                let mut missing = unmatched(&inventory, plain);
                missing.retain(|nearest| !self.may_be_added(plain, nearest));
                any_host |= missing.is_empty() && !part.starts_with('!');
                for nearest in missing {
                    if let Some(diag) = misspelt_group(plain, &nearest, play.hosts_span) {
                        if diags.iter().all(|(_, earlier): &(bool, Diag)| earlier.message != diag.message) {
                            diags.push((true, diag));
                        }
                        continue;
                    }
                    let sure = !nearest.is_empty();
                    let message = format!("there is no host or group `{plain}` in the inventory");
                    diags.push((
                        sure,
                        no_such_host(&message, nearest, play.hosts_span, false)
                            .label("in `hosts` of this play"),
                    ));
                }
            }
        }
        found.extend(diags.into_iter().filter(|(sure, _)| *sure || !any_host).map(|(_, diag)| diag));
    }

    fn extra(&self, found: &mut Vec<Diag>) {
        for name in self.project.shared.extra.keys().filter_map(|key| key.as_str()) {
            let reaches = name.starts_with("ansible_");
            let near = if reaches { misspelled_connection_variable(name) } else { None };
            if (reaches && near.is_none()) || is_of_a_tool(name) || self.reads(name) {
                continue;
            }
            if reaches {
                found.extend(near.map(|near| {
                    Diag::error("E0311", format!("-e: nothing reads `{name}`"))
                        .help(format!("did you mean `{near}`?"))
                }));
                continue;
            }
            let known = self.words().filter(|word| word.contains('_') || word.len() > 4);
            let diag = Diag::error("E0311", format!("-e: nothing in this playbook reads `{name}`"));
            found.push(match self.words().filter(|word| lacks_prefix(name, word)).min() {
                Some(whole) => diag.help(format!("did you mean `{whole}`?")),
                None => diag.did_you_mean(name, known.collect::<BTreeSet<_>>()),
            });
        }
    }

    /// Under Ansible's names and with `--lenient`, other people's playbooks start without the search for typos in the inventory,
    /// which would take most of the controller's time.
    fn searches_inventory(&self) -> bool {
        !self.project.shared.options.ansible_mode
            || self.files().iter().any(|file| shipped::contains(&file.path))
    }

    /// Warns of variables in the inventory that nothing reads and that are one typo away from a variable that is read.
    fn inventory(&self, found: &mut Vec<Diag>) {
        let (mut seen, mut unused) = (HashSet::new(), Vec::new());
        let is_thorough = self.searches_inventory();
        let inventory = self.project.shared.inventory();
        // files of variables that cannot be read are reported by the command that needs them
        for (key, span) in inventory.all_definitions().unwrap_or_default() {
            let Some(name) = key.as_str() else { continue };
            if is_thorough && self.is_unused_by_roles(name) {
                if seen.insert(name.to_owned()) {
                    unused.push((name.to_owned(), span));
                }
                continue;
            }
            if name.len() < 5 || is_of_a_tool(name) || GUARD_VARIABLES.contains(&name) {
                continue;
            }
            // `reads` and `uses` are checked last, because they may have to read every file
            if name.starts_with("ansible_") {
                let near = misspelled_connection_variable(name);
                if let Some(near) = near.filter(|_| !self.reads(name) && seen.insert(name.to_owned())) {
                    found.push(
                        Diag::warning("W0310", format!("nothing reads `{name}`"))
                            .at(span)
                            .label("set here")
                            .help(format!("did you mean `{near}`?")),
                    );
                }
                continue;
            }
            // short words without `_` are similar to many others, such as `users` and `user`
            if (name.len() < 8 && !name.contains('_')) || !seen.insert(name.to_owned()) {
                continue;
            }
            if !is_thorough || self.reaches(name) {
                continue;
            }
            let near =
                self.reachable_words().filter(|word| one_typo(name, word) || lacks_prefix(name, word)).min();
            if let Some(near) = near.filter(|_| !self.reads(name) && !self.uses(name)) {
                found.push(
                    Diag::warning("W0310", format!("nothing in this playbook reads `{name}`"))
                        .at(span)
                        .label("set here")
                        .help(format!("did you mean `{near}`?")),
                );
            }
        }

        drop(inventory);
        self.unused_by_roles(unused, found);
    }
}

/// Whether a name is a mistake for this variable of the shipped roles. Other projects have many names that are two
/// letters away from one, such as `pg_mode` from `pg_role`.
fn is_near_miss(name: &str, known: &str) -> bool {
    let name = name.to_lowercase();
    name == known
        || one_typo(&name, known)
        || known == "etcd_safeguard" && !quorate_yaml::nearest(&name, [known]).is_empty()
}

/// Whether `variable` is `name` with the prefix of a role: `etcd_election_timeout` for `election_timeout`.
fn lacks_prefix(name: &str, variable: &str) -> bool {
    let prefix = variable.strip_suffix(name).and_then(|prefix| prefix.strip_suffix('_'));
    prefix.is_some_and(|prefix| !prefix.is_empty() && !prefix.contains('_'))
}

/// The connection variable of which `name` is a typo.
fn misspelled_connection_variable(name: &str) -> Option<&'static str> {
    if CONNECTION_VARIABLES.contains(&name) {
        return None;
    }
    CONNECTION_VARIABLES.into_iter().find(|known| one_typo(name, known))
}

/// An error for each part of the patterns that matches no host, except names for which `may_be_added` is true. `prefix`
/// is a prefix of the message.
pub(super) fn unknown_hosts(
    project: &Project,
    prefix: &str,
    parts: &[String],
    may_be_added: &dyn Fn(&str, &[String]) -> bool,
) -> Vec<Diag> {
    let mut found = Vec::new();
    for part in parts.iter().flat_map(|part| split_pattern(part)).filter(|part| !part.starts_with('@')) {
        let plain = part.trim_start_matches(['!', '&']);
        let missing = unmatched(&project.shared.inventory(), plain);
        for mut nearest in missing.into_iter().filter(|nearest| !may_be_added(plain, nearest)) {
            let message = format!("{prefix}there is no host or group `{plain}`");
            if Path::new(plain).is_file() {
                let help = format!("`{plain}` is a file: `quorate play {plain}` runs a playbook");
                found.push(Diag::error("E0302", message).help(help));
            } else if let Some(host) = host_of_member(project, plain) {
                let note = format!("`{plain}` is the name of the etcd member on the host {host}");
                found.push(Diag::error("E0302", message).note(note).help(format!("did you mean `{host}`?")));
            } else {
                nearest.retain(|near| !widens(&project.shared.inventory(), plain, near));
                found.push(no_such_host(&message, nearest, Span::default(), !prefix.is_empty()));
            }
        }
    }
    found
}

/// The host that the inventory gives an etcd member of this name.
fn host_of_member(project: &Project, name: &str) -> Option<Arc<str>> {
    let inventory = project.shared.inventory();
    let hosts: Vec<Arc<str>> = inventory.hosts().map(|id| inventory.host_name(id).clone()).collect();
    drop(inventory);

    hosts.into_iter().find(|host| {
        let scope = TaskScope::new(&project.shared, &Arc::default(), host, None);
        let naming = Naming::of(host, |variable| text(&scope, variable), |_| None);
        text(&scope, "etcd_cluster").and_then(|cluster| naming.name(&cluster)).as_deref() == Some(name)
    })
}

/// Whether a similar name is that of several hosts, while the typed one may have meant fewer: `etcd` for `etcd3`.
fn widens(inventory: &quorate_inventory::Inventory, typed: &str, near: &str) -> bool {
    let plain = |name: &str| name.to_lowercase().replace(['-', '_'], "");
    let digits = |name: &str| name.replace(|c: char| !c.is_ascii_digit(), "");
    let (word, group) = (plain(typed), plain(near));
    let is_typo = one_typo(&word, &group) && !word.contains(&group) && digits(typed) == digits(near);
    inventory.select(near).hosts.len() > 1 && word != group && !is_typo
}

/// The error at the inventory's line, if a shipped playbook names a group that is spelt differently there.
fn misspelt_group(wanted: &str, nearest: &[String], play: Span) -> Option<Diag> {
    let [near] = nearest else { return None };
    quorate_value::source_of(play.file).filter(|file| shipped::contains(&file.path))?;
    let is_heading = |line: &str| {
        let rest = line.trim_start().trim_start_matches('[').strip_prefix(near.as_str());
        rest.is_some_and(|rest| rest.starts_with([':', ']']))
    };
    let span = quorate_value::sources().iter().find_map(|file| {
        let (at, line) = file.text.lines().enumerate().find(|(_, line)| is_heading(line))?;
        let id = quorate_value::FileId::register(&file.path, file.text.clone());
        Some(Span::new(id, at as u32 + 1, line.find(near.as_str())? as u32 + 1))
    })?;
    let message =
        format!("Quorate's playbooks look for the group `{wanted}`, and the inventory has `{near}`");
    Some(Diag::error("E0302", message).at(span).help(format!("did you mean `{wanted}`?")))
}

/// The error for a host that does not exist. `limit` is true for a name in `-l`, which may be a new host for an etcd
/// operation.
fn no_such_host(message: &str, nearest: Vec<String>, span: Span, limit: bool) -> Diag {
    let mut diag = Diag::error("E0302", message).at(span);
    if limit {
        diag = diag.note(
            "add a new host to the inventory first; `quorate sync` removes members that are not in the inventory",
        );
    }
    match nearest.as_slice() {
        [] => diag.note("`quorate inventory --graph` shows all hosts and groups"),
        [near] => diag.help(format!("did you mean `{near}`?")),
        several => diag.help(format!("similar names: {}", several.join(", "))),
    }
}

/// For each part of a pattern that matches no host, a list of similar names.
fn unmatched(inventory: &quorate_inventory::Inventory, pattern: &str) -> Vec<Vec<String>> {
    inventory
        .select(pattern)
        .warnings
        .into_iter()
        .filter_map(|warning| match warning {
            quorate_inventory::InventoryWarning::NoMatch { nearest, .. } => Some(nearest),
            _ => None,
        })
        .collect()
}

/// Whether the playbooks and roles of the program use this name. A project need not have a copy of them.
fn is_shipped_variable(name: &str) -> bool {
    shipped::PROJECT.iter().any(|(_, text)| has_word(text, name))
}
