//! Finds the plug-ins and modules in Python that plays need, but that cannot run. A run ends before its first task then.
//!
//! In: plays, the selected tags, the project's own plug-ins. Out: errors, and warnings about callbacks.
//!
//! **Invariant:** a plug-in of the project counts if a selected task uses it, whatever its conditions are. A module of
//! a collection stops a run only if its task has none, since roles have tasks for systems that a run never meets. The
//! others are named in one warning.
//!
//! Not here: vars and inventory plug-ins, which fail when the inventory is read. A run does not follow includes whose
//! names are templates: their tasks fail when they are reached.

use super::PlayCompiler;
use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::{
    InheritedKeyword, Keywords, LoadContext, Loader, Play, RoleArguments, RoleFrom, Task, TaskEntry,
    short_name,
};
use quorate_value::{Dict, Span, source_of, str_of};
use quorate_vars::originals::{Reason, Replaceable};
use quorate_vars::{OwnAction, PlayVars, Plugins, TaskScope, render};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The kinds of connection that Quorate has, without their collections.
const CONNECTIONS: [&str; 9] =
    ["local", "ssh", "smart", "paramiko", "paramiko_ssh", "openssh", "docker", "podman", "kubectl"];

const INSTALL: &str = "install ansible-core on this controller";
const CORRECT: &str = "correct the file, or install what it imports in the Python of ansible-core";

/// What [`PlayCompiler::unusable_plugins`] has found.
#[derive(Default)]
pub struct UnusablePlugins {
    /// Errors about the project's own files, connections and strategies.
    pub own: Vec<Diag>,
    /// Errors about modules of collections, which another controller may have.
    pub installed: Vec<Diag>,
    /// Warnings about callbacks, and about modules that a run may need.
    pub warnings: Vec<Diag>,
    /// The modules and plug-ins that can run here, but only with ansible-core.
    pub in_python: BTreeSet<String>,
}

impl PlayCompiler {
    /// Checks the plug-ins of these plays. Plays that match no host are left out, and modules of collections behind
    /// conditions and includes get only a warning, unless `all_plays` is set.
    pub fn unusable_plugins(&self, plays: &[&Play], all_plays: bool) -> UnusablePlugins {
        let plugins = &*self.shared.plugins;
        let mut search = self.search(all_plays);
        let is_shipped = |play: &&Play| quorate_vars::shipped::contains(&play.file);
        // Reading an included role adds its plug-ins, whose order must be that of the run.
        let reads_includes =
            || if self.may_include_plugins() { !plugins.can_run() } else { !plays.iter().all(is_shipped) };
        if all_plays || reads_includes() {
            search.includes = Some(Arc::new(self.shared.loader().detached()));
        }
        // earlier plays may add hosts
        let mut hosts_are_known = true;
        for play in plays {
            let vars = Arc::new(PlayVars::new(play));
            let scope = TaskScope::new(&self.shared, &vars, &Arc::from("localhost"), None);
            let pattern = render::value(&scope, &play.hosts).ok();
            let inventory = self.shared.inventory();
            let hosts = pattern.map(|pattern| inventory.select_value(&pattern, self.limit.as_ref()).hosts);
            let connections: BTreeSet<Option<String>> = (hosts.iter().flatten())
                .filter_map(|host| inventory.host_vars(*host).ok())
                .map(|vars| vars.get("ansible_connection").map(str_of))
                .collect();
            drop(inventory);
            let has_hosts = hosts.is_some_and(|hosts| !hosts.is_empty());
            if !has_hosts && hosts_are_known && !all_plays {
                continue;
            }
            let dir = play.file.parent().unwrap_or(Path::new("")).to_path_buf();
            let around = LoadContext {
                beside: self.shared.loader().foreign_playbook_dir(&dir),
                ..LoadContext::default()
            };
            let outer = Outer {
                is_certain: has_hosts || all_plays,
                is_of_quorate: is_shipped(play),
                ..Outer::default()
            }
            .inside(&play.keywords);
            let mut uses = Uses::default();
            for entries in [&play.pre_tasks, &play.roles, &play.tasks, &play.post_tasks] {
                search.entries(entries, &outer, &around, &mut uses);
            }
            search.entries(&play.handlers, &outer.of_handlers(), &around, &mut uses);
            hosts_are_known &= !uses.adds_hosts;
            search.strategy(play);
            for connection in connections.into_iter().filter(|_| uses.connects) {
                search.connection(play, connection);
            }
        }
        search.template_plugins();

        let callbacks = quorate_vars::callbacks::unasked(&plugins.own);
        if !callbacks.is_empty() && quorate_vars::python().is_none() {
            search.found.warnings.extend(callbacks.iter().map(unloaded_callback));
        }
        // An operation on a cluster has to work in any folder at night, and it reads no cached facts.
        if !plays.iter().all(is_shipped) {
            search.found.own.extend(self.unusable_settings());
        }
        search.finish()
    }

    /// Checks the modules and actions of tasks that were loaded without a play. Their includes are not followed.
    pub fn unusable_modules(&self, entries: &[TaskEntry]) -> UnusablePlugins {
        let mut search = self.search(true);
        search.entries(
            entries,
            &Outer::default().of_handlers(),
            &LoadContext::default(),
            &mut Uses::default(),
        );
        search.finish()
    }

    fn search(&self, is_complete: bool) -> Search<'_> {
        Search {
            compiler: self,
            plugins: &self.shared.plugins,
            is_complete,
            includes: None,
            followed: HashSet::new(),
            modules: HashMap::new(),
            missing: Vec::new(),
            found: UnusablePlugins::default(),
        }
    }

    fn unusable_settings(&self) -> impl Iterator<Item = Diag> {
        let refused = self.shared.settings.refused(&quorate_playbook::environment).into_iter().map(|name| {
            Diag::error(
                "E0209",
                format!("the setting {name} would change results, and Quorate cannot honour it"),
            )
            .help("remove it, or run without it: --lenient")
        });
        let names = self.shared.settings.original_modules.iter();
        let unknown = names.filter(|name| *name != "all" && Replaceable::of(name).is_none()).map(|name| {
            Diag::error(
                "E0209",
                format!(
                    "original_modules names `{name}`, which is no built-in module whose original can run"
                ),
            )
            .help("correct the name, or remove it: modules that Quorate does not have always run in Python")
        });
        refused.chain(unknown).chain(self.shared.check_cache().err())
    }

    /// Whether a dynamic include may have a task that needs a plug-in of the project.
    fn may_include_plugins(&self) -> bool {
        const KINDS: [(&str, &str); 5] = [
            ("action", "action_plugins"),
            ("module", "library"),
            ("filter", "filter_plugins"),
            ("test", "test_plugins"),
            ("lookup", "lookup_plugins"),
        ];
        let plugins = &self.shared.plugins;
        let paths = self.shared.loader().paths();
        let folders = std::iter::once(paths.playbook_dir.join("roles")).chain(paths.roles.iter().cloned());
        let mut roles = folders.filter_map(|folder| folder.read_dir().ok()).flatten().flatten();
        KINDS.iter().any(|(kind, _)| plugins.own.has_any(kind))
            || roles.any(|role| KINDS.iter().any(|(_, folder)| role.path().join(folder).is_dir()))
    }
}

/// What tasks inherit.
#[derive(Clone, Default)]
struct Outer {
    tags: Vec<String>,
    /// Whether they run and have to succeed, unless an earlier task fails.
    is_certain: bool,
    /// Whether they use another connection than that of their host.
    is_elsewhere: bool,
    /// Whether they belong to one of Quorate's own playbooks.
    is_of_quorate: bool,
}

impl Outer {
    fn inside(&self, keywords: &Keywords) -> Outer {
        let is_set = |keyword| keywords.get(keyword).is_some();
        Outer {
            tags: self.tags.iter().cloned().chain(keywords.tags.iter().map(|tag| tag.to_string())).collect(),
            is_certain: self.is_certain
                && keywords.when.is_empty()
                && !is_set(InheritedKeyword::IgnoreErrors),
            is_elsewhere: self.is_elsewhere || is_set(InheritedKeyword::DelegateTo),
            is_of_quorate: self.is_of_quorate,
        }
    }

    /// Handlers run with any selection of tags, but only if they are notified.
    fn of_handlers(&self) -> Outer {
        Outer { tags: vec!["always".into()], is_certain: false, ..self.clone() }
    }
}

/// What the tasks of a play do.
#[derive(Default)]
struct Uses {
    connects: bool,
    adds_hosts: bool,
    /// Whether a `meta` task may end the play, a host or a role before the next task.
    may_have_ended: bool,
}

struct Search<'a> {
    compiler: &'a PlayCompiler,
    plugins: &'a Plugins,
    /// Whether tasks that may never run count, too.
    is_complete: bool,
    /// Reads dynamic includes, if they are followed.
    includes: Option<Arc<Loader>>,
    /// The includes that were followed; one may include itself.
    followed: HashSet<Span>,
    /// The answers of ansible-core.
    modules: HashMap<String, bool>,
    /// The modules that are not installed, each with its task, and whether that counts as certain.
    missing: Vec<(String, Span, bool)>,
    found: UnusablePlugins,
}

impl Search<'_> {
    fn entries(&mut self, entries: &[TaskEntry], outer: &Outer, around: &LoadContext, uses: &mut Uses) {
        for entry in entries {
            match entry {
                TaskEntry::Task(task) => self.task(task, outer, around, uses),
                TaskEntry::Block(block) => {
                    let inner = outer.inside(&block.keywords);
                    let uncertain = Outer { is_certain: false, ..inner.clone() };
                    self.entries(
                        &block.body,
                        if block.rescue.is_empty() { &inner } else { &uncertain },
                        around,
                        uses,
                    );
                    self.entries(&block.rescue, &uncertain, around, uses);
                    self.entries(&block.always, &inner, around, uses);
                }
                TaskEntry::Role(role) => {
                    let inner = outer.inside(&role.keywords);
                    let mut around = LoadContext { role_dir: Some(role.role.path.clone()), ..around.clone() };
                    around.parents.push(role.clone());
                    self.entries(&role.tasks, &inner, &around, uses);
                    self.entries(&role.handlers, &inner.of_handlers(), &around, uses);
                }
            }
        }
    }

    fn task(&mut self, task: &Task, outer: &Outer, around: &LoadContext, uses: &mut Uses) {
        let own = outer.inside(&task.keywords);
        if !own.tags.iter().any(|tag| tag.contains("{{")) && !self.compiler.tags.selects(&own.tags) {
            return;
        }
        let (full, written) = (task.action.name.as_str(), task.action.written.as_str());
        let module = short_name(full);
        let span = task.action.name.span();
        uses.may_have_ended |= module == "meta" && str_of(&task.action.args).contains("end_");
        let may_pass = task.looped.is_some() || task.failed_when.is_some() || uses.may_have_ended;
        let is_certain = own.is_certain && !may_pass;
        uses.adds_hosts |=
            matches!(module, "add_host" | "group_by" | "meta" | "include_tasks" | "include_role");
        uses.connects |= is_certain && !own.is_elsewhere && module != "meta";
        match self.plugins.own.action(written) {
            Some(OwnAction::Unsupported(why)) => {
                let help = "replace the task by tasks with modules, or run this playbook with ansible-core";
                self.found.own.push(error(why, help, span));
            }
            Some(OwnAction::Plugin(_)) if self.plugins.can_run() => {
                self.found.in_python.insert(written.to_owned());
            }
            Some(OwnAction::Plugin(file)) => {
                let why = format!("`{written}` is an action plug-in in Python ({})", file.display());
                self.found.own.push(error(why, INSTALL, span));
            }
            Some(OwnAction::Module(file)) => {
                let needs_python =
                    || std::fs::read_to_string(&file).is_ok_and(|text| uses_ansible_libraries(&text));
                if self.plugins.can_run() {
                    self.found
                        .in_python
                        .extend((self.is_complete && needs_python()).then(|| written.to_owned()));
                } else if needs_python() {
                    let why =
                        format!("the module `{written}` ({}) needs Ansible's libraries", file.display());
                    self.found.own.push(error(why, INSTALL, span));
                }
            }
            None if matches!(module, "include_tasks" | "include_role") => {
                // included tasks do not inherit tags, but `apply` may give them some
                let tags =
                    if task.action.args.get("apply").is_some() { own.tags } else { outer.tags.clone() };
                self.include(task, &Outer { tags, is_certain: false, ..own }, around, uses);
            }
            None if full.contains("{{") => {}
            None if !is_built_in(full) => self.installed(full, None, span, is_certain),
            None if own.is_of_quorate
                || around.parents.last().is_some_and(|used| used.role.is_of_quorate) => {}
            None => self.built_in(task, is_certain),
        }
    }

    /// Checks a module that Quorate has, since its original may run in its place.
    fn built_in(&mut self, task: &Task, is_certain: bool) {
        let (shared, span) = (&self.compiler.shared, task.action.name.span());
        let is_relevant = self.is_complete || !shared.settings.original_modules.is_empty();
        let Some(module) = is_relevant.then(|| Replaceable::of(&task.action.name)).flatten() else { return };
        let none = Dict::new();
        if let Some(reason) = shared.reason_for_original(&module, task.action.args.as_dict().unwrap_or(&none))
        {
            self.installed(&module.name, Some(reason), span, is_certain);
        } else if let Some(reason) = shared.other_release(&module) {
            let text = format!(
                "without ansible-core, the original of `{}` cannot run, although {reason}",
                module.name
            );
            self.found.warnings.push(Diag::warning("E0208", text).at(span).help(INSTALL));
        }
    }

    /// Checks a module in Python.
    fn installed(&mut self, name: &str, reason: Option<Reason>, span: Span, is_certain: bool) {
        let counts = is_certain || self.is_complete;
        let is_installed = if counts {
            let ask = || self.plugins.has("module", name) || self.plugins.has("action", name);
            *self.modules.entry(name.to_owned()).or_insert_with(ask)
        } else {
            // no process starts for a task that may never run
            let collections = &self.compiler.shared.loader().paths().collections;
            self.plugins.can_run() && (short_name(name) != name || collections.module(name).is_some())
        };
        if is_installed {
            self.found
                .in_python
                .insert(reason.map_or_else(|| name.to_owned(), |why| format!("{name} ({why})")));
        } else {
            self.missing.push((name.to_owned(), span, counts));
        }
    }

    /// Reports the missing modules. Each message names all that has to be installed.
    fn finish(mut self) -> UnusablePlugins {
        let help = how_to_install(self.missing.iter().map(|(name, ..)| name.as_str()), self.plugins);
        let mut possible = BTreeSet::new();
        for (name, span, counts) in &self.missing {
            if !counts {
                possible.insert(name.as_str());
            } else if is_built_in(name) {
                let why =
                    format!("original_modules chooses the original of `{name}`, which is not installed");
                self.found.installed.push(error(why, &help, *span));
            } else {
                self.found.installed.push(error(
                    format!("Quorate does not have the module `{name}`"),
                    &help,
                    *span,
                ));
            }
        }
        if !possible.is_empty() {
            let names = Vec::from_iter(possible).join(", ");
            let text = format!(
                "the run fails if it reaches a task with one of these modules, which are not installed: {names}"
            );
            self.found.warnings.push(Diag::warning("E0208", text).help(help));
        }
        self.found
    }

    /// Follows an include. The run reports what cannot be read.
    fn include(&mut self, task: &Task, outer: &Outer, around: &LoadContext, uses: &mut Uses) {
        let Some(loader) = self.includes.clone().filter(|_| self.followed.insert(task.span)) else { return };
        let text = |keys: &[&str]| keys.iter().find_map(|key| task.action.args.get(key)).map(str_of);
        let dir = source_of(task.span.file).and_then(|source| source.path.parent().map(PathBuf::from));
        let around = LoadContext {
            dir: dir.unwrap_or_default(),
            via: task.via.clone(),
            is_included: true,
            ..around.clone()
        };
        let entries = if let Some(role) = text(&["name", "role"]) {
            let from = RoleFrom { tasks: text(&["tasks_from"]), ..RoleFrom::default() };
            let (keywords, given) = (Keywords::default(), RoleArguments::default());
            let role = loader.role(&role, task.span, keywords, given, from, &around, false, true);
            role.into_iter().map(TaskEntry::Role).collect()
        } else {
            let name = text(&["_raw_params", "file"]).unwrap_or_default();
            let paths = if self.is_complete && name.contains("{{") {
                possible_files(name.trim(), &around)
            } else {
                Vec::from_iter(loader.find_tasks(name.trim(), &around, false))
            };
            let inside = around.through(name.trim());
            paths.iter().filter_map(|path| loader.task_file(path, &inside).ok()).flatten().collect::<Vec<_>>()
        };
        self.entries(&entries, outer, &around, uses);
    }

    fn strategy(&mut self, play: &Play) {
        let configured = || self.compiler.shared.settings.text("DEFAULT_STRATEGY").to_owned();
        let name = play.strategy.as_ref().map_or_else(configured, str_of);
        let short = name.rsplit('.').next().unwrap_or_default();
        let is_own = self.plugins.own.file("strategy", &name).is_some() && !short.starts_with("mitogen_");
        if is_own || (name.contains('.') && !name.contains("{{") && super::is_free(short).is_none()) {
            let why = format!("the strategy `{name}` is a plug-in in Python, which Quorate cannot run");
            self.found.own.push(error(why, "use linear, free or host_pinned", play.span));
        }
    }

    /// Checks the connection of hosts that have this value of `ansible_connection`.
    fn connection(&mut self, play: &Play, of_host: Option<String>) {
        let shared = &self.compiler.shared;
        let variable = |vars: &Dict| vars.get("ansible_connection").map(str_of);
        let name = (variable(&shared.extra).or_else(|| variable(&play.vars)).or(of_host))
            .or_else(|| play.keywords.get(InheritedKeyword::Connection).map(str_of))
            .or_else(|| shared.options.connection.connection.clone())
            .unwrap_or_else(|| shared.settings.text("DEFAULT_TRANSPORT").to_owned());
        let short = name.rsplit('.').next().unwrap_or_default();
        let is_plugin = name.contains('.') || matches!(short, "winrm" | "psrp");
        if self.plugins.own.file("connection", &name).is_some()
            || (is_plugin && !name.contains("{{") && !CONNECTIONS.contains(&short))
        {
            let why = format!("the connection `{name}` is a plug-in in Python, which Quorate cannot run");
            let help = "use ssh, local, docker, podman or kubectl, or leave its hosts out with -l";
            self.found.own.push(error(why, help, play.hosts_span));
        }
    }

    /// Checks the project's filters, tests and lookups that its files use.
    fn template_plugins(&mut self) {
        let of_kind =
            |kind| self.plugins.own.all(kind).into_iter().map(move |(name, file)| (kind, name, file));
        let own: Vec<_> = ["filter", "test", "lookup"].into_iter().flat_map(of_kind).collect();
        if own.is_empty() {
            return;
        }
        let loaders = std::iter::once(self.compiler.shared.loader()).chain(&self.includes);
        let sources = &self.compiler.shared.options.sources;
        let texts = project_texts(loaders.flat_map(|loader| loader.files()), sources);
        for (kind, name, file) in own {
            if !texts.iter().any(|text| uses_plugin(text, kind, &name)) {
                continue;
            }
            let (why, help) = match self.plugins.load(kind, &name) {
                Some(Ok(true)) => {
                    self.found.in_python.insert(format!("the {kind} {name}"));
                    continue;
                }
                Some(Ok(false)) => match quorate_vars::bridge::import_error(&file) {
                    Some(why) => (format!("cannot be loaded: {why}"), CORRECT),
                    None => ("cannot be loaded".to_owned(), "ansible-playbook prints the cause as a warning"),
                },
                Some(Err(why)) => (format!("cannot be loaded: {}", why.detail()), CORRECT),
                None => ("is written in Python".to_owned(), INSTALL),
            };
            let place = quorate_vars::whole_file(&file).unwrap_or_default();
            self.found.own.push(error(
                format!("the {kind} `{name}` ({}) {why}", file.display()),
                help,
                place,
            ));
        }
    }
}

/// The files of tasks that a name with templates, such as `setup-{{ ansible_os_family }}.yml`, can stand for.
fn possible_files(name: &str, around: &LoadContext) -> Vec<PathBuf> {
    let plain_parts = name.split("{{").map(|part| part.rsplit("}}").next().unwrap_or_default());
    let pattern = plain_parts.collect::<Vec<_>>().join("*");

    let folders =
        std::iter::once(around.dir.clone()).chain(around.role_dir.iter().map(|role| role.join("tasks")));
    let files = folders.flat_map(|folder| quorate_system::glob::glob(&pattern, folder.to_str()));
    files.filter(|file| file.extension().is_some_and(|end| end == "yml" || end == "yaml")).collect()
}

/// The advice for modules in Python that are not installed, by their full names.
pub(crate) fn how_to_install<'a>(modules: impl IntoIterator<Item = &'a str>, plugins: &Plugins) -> String {
    let collection = |name: &'a str| name.match_indices('.').nth(1).map(|(at, _)| &name[..at]);
    let collections: BTreeSet<&str> = modules.into_iter().map(short_name).filter_map(collection).collect();
    let collections = Vec::from_iter(collections).join(" ");
    let commands = [
        (!plugins.can_run() || collections.is_empty()).then(|| "`pip install ansible-core`".to_owned()),
        (!collections.is_empty()).then(|| format!("`ansible-galaxy collection install {collections}`")),
    ];
    let commands: Vec<String> = commands.into_iter().flatten().collect();
    format!("run {} on this controller; the hosts need Python", commands.join(" and "))
}

fn error(why: String, help: &str, span: Span) -> Diag {
    let ansible = format!("{why}; {help}");
    Diag::error("E0208", why).at(span).help(help).as_ansible(ansible, span)
}

/// Whether Quorate has the module or action with this full name.
pub(crate) fn is_built_in(name: &str) -> bool {
    quorate_playbook::playbook::actions::is_action(short_name(name))
        || quorate_module::catalogue::find(name).is_some()
}

/// Whether a module uses Ansible's libraries.
pub(crate) fn uses_ansible_libraries(text: &str) -> bool {
    ["ansible.module_utils", "ansible.plugins.action", "#<<INCLUDE_ANSIBLE_MODULE_COMMON>>", "AnsibleModule("]
        .iter()
        .any(|sign| text.contains(sign))
}

/// The text of these files, and of the templates and variables of their playbooks and roles, and of the inventory.
fn project_texts(
    files: impl Iterator<Item = (PathBuf, Arc<quorate_yaml::Node>)>,
    inventories: &[String],
) -> Vec<Arc<str>> {
    let mut texts = Vec::new();
    let mut paths = BTreeSet::new();
    for source in inventories.iter().map(PathBuf::from).filter(|source| source.exists()) {
        if source.is_file() {
            paths.extend(["group_vars", "host_vars"].map(|name| (source.with_file_name(name), 0)));
        }
        paths.insert((source, 0));
    }
    for (path, node) in files {
        texts.extend(source_of(node.span.file).map(|source| source.text.clone()));
        let dir = path.parent().unwrap_or(Path::new(""));
        let base = if dir.ends_with("tasks") { dir.parent().unwrap_or(dir) } else { dir };
        paths.extend(["templates", "group_vars", "host_vars"].map(|name| (base.join(name), 0)));
    }
    while let Some((path, depth)) = paths.pop_first() {
        match path.read_dir() {
            Ok(entries) if depth < 8 => {
                paths.extend(entries.flatten().map(|entry| (entry.path(), depth + 1)));
            }
            _ => texts.extend(std::fs::read_to_string(&path).ok().map(Arc::from)),
        }
    }
    texts
}

/// Whether a text calls a filter, a test or a lookup outside of a comment.
fn uses_plugin(text: &str, kind: &str, name: &str) -> bool {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    text.match_indices(name).any(|(at, _)| {
        let line = text[..at].rsplit('\n').next().unwrap_or_default();
        let before = line.trim_end_matches(['\'', '"']).trim_end();
        let signs: &[&str] = match kind {
            "filter" => &["|", "map("],
            "test" => &[" is", " is not", "select(", "reject("],
            _ => &["lookup(", "query(", "q(", "with_"],
        };
        !text[at + name.len()..].starts_with(is_word)
            && !line.trim_start().starts_with('#')
            && signs.iter().any(|sign| before.ends_with(sign))
    })
}

/// The warning about a callback that ansible-core would load without a setting. The output warns of the enabled ones.
fn unloaded_callback((name, file): &(String, PathBuf)) -> Diag {
    Diag::warning(
        "W0208",
        format!("the callback `{name}` ({}) is not loaded, since it is written in Python", file.display()),
    )
    .help("install ansible-core on this controller")
}
