//! `quorate doc` and `ansible-doc`: show the reference of the built-in modules, plug-ins and keywords.
//!
//! In: the parameter tables that also validate tasks. Out: pages, lists, snippets, JSON.
//!
//! **Invariant:** a module's page has exactly the parameters that the module accepts, because both use the same table.

mod actions;
mod examples;
mod keywords;
mod reference;
mod roles;
pub(super) mod summaries;

use super::error::CommandError;
use super::status;
use clap::Parser;
use quorate_module::spec::{CheckSupport, ConstValue, Param, Spec};
use quorate_report::display::{self, OutputStyle};
use quorate_value::{Dict, JsonStyle, Value, dict, str_of};
use summaries::Summaries;

const KINDS: &[&str] = &[
    "become",
    "cache",
    "callback",
    "cliconf",
    "connection",
    "httpapi",
    "inventory",
    "lookup",
    "netconf",
    "shell",
    "vars",
    "module",
    "strategy",
    "test",
    "filter",
    "role",
    "keyword",
];

/// Show the reference of modules, filters, tests and lookups.
#[derive(Debug, Parser)]
#[command(
    name = "quorate doc",
    disable_version_flag = true,
    after_help = "Examples:\n  quorate doc -l\n  quorate doc copy\n  quorate doc -s systemd_service\n  quorate doc -t filter -l"
)]
struct Args {
    /// Modules or plug-ins to describe, by short or full name
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Type of plug-in
    #[arg(short = 't', long = "type", value_name = "TYPE", default_value = "module", value_parser = clap::builder::PossibleValuesParser::new(KINDS))]
    kind: String,
    /// Print the original of a template of Quorate's roles, such as etcd.conf.j2
    #[arg(long, value_name = "NAME", exclusive = true)]
    template: Option<String>,
    /// List the names, with a summary of each
    #[arg(short, long)]
    list: bool,
    /// List the names, with the source of each
    #[arg(short = 'F', long = "list_files", conflicts_with = "list")]
    list_files: bool,
    /// Print a task with all parameters, to be filled in
    #[arg(short, long, conflicts_with_all = ["list", "list_files"])]
    snippet: bool,
    /// Print JSON
    #[arg(short, long)]
    json: bool,
    /// Show only this entry point of a role
    #[arg(short, long, value_name = "NAME", hide = true)]
    entry_point: Option<String>,
    /// Folders to search for roles
    #[arg(short, long, value_name = "PATH", hide = true)]
    roles_path: Option<String>,
    /// Accepted for compatibility; has no effect, as modules are built in
    #[arg(short = 'M', long, value_name = "PATH", hide = true)]
    module_path: Vec<String>,
    /// Accepted for compatibility; has no effect
    #[arg(long, value_name = "DIR", hide = true)]
    playbook_dir: Option<String>,
    /// Accepted for compatibility; has no effect
    #[arg(short, long, action = clap::ArgAction::Count, hide = true)]
    verbose: u8,
    /// Write the pages of docs/reference into a folder
    #[arg(long, value_name = "DIR", hide = true)]
    reference: Option<std::path::PathBuf>,
    /// Print the version
    #[arg(long)]
    version: bool,
}

pub(super) fn command() -> clap::Command {
    <Args as clap::CommandFactory>::command()
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String], ansible: bool) -> u8 {
    let name = if ansible { "ansible-doc" } else { "quorate doc" };
    let args = match super::parsed::<Args>(name, args, ansible) {
        Ok(args) => args,
        Err(status) => return status,
    };
    if args.version {
        return super::print_version(name);
    }
    super::finish(doc(&args, ansible), ansible)
}

fn doc(args: &Args, ansible: bool) -> Result<u8, CommandError> {
    let pages: Vec<Page> = match args.kind.as_str() {
        "module" => modules().into_iter().map(Page::Module).collect(),
        "filter" => plugin_pages(summaries::FILTERS),
        "test" => plugin_pages(summaries::TESTS),
        "lookup" => plugin_pages(summaries::LOOKUPS),
        "keyword" => keywords::all().map(Page::Keyword).collect(),
        other => {
            let of_kind = summaries::PLUGINS.iter().filter(|(kind, ..)| *kind == other);
            of_kind.map(|(_, name, text)| Page::Plugin(name, text)).collect()
        }
    };
    if let Some(name) = &args.template {
        return roles::template(name);
    }
    if args.kind == "role" {
        return roles::doc(args);
    }
    if let Some(dir) = &args.reference {
        for (name, text) in reference::pages() {
            let path = dir.join(name);
            std::fs::write(&path, text)
                .map_err(|e| CommandError::start(format!("cannot write {}: {e}", path.display())))?;
        }
        return Ok(status::DONE);
    }
    if args.list || args.list_files {
        list(args, &pages);
        return Ok(status::DONE);
    }
    if args.names.is_empty() {
        return Err(CommandError::usage(
            "Missing name(s), incorrect options passed for detailed documentation.",
        ));
    }
    let mut missing = false;
    let mut json = Dict::new();
    for name in &args.names {
        let Some(page) = pages.iter().find(|page| page.has_name(name)) else {
            if !ansible && !args.json && roles::variable(args, name)? {
                continue;
            }
            let near =
                quorate_yaml::nearest(name.rsplit('.').next().unwrap_or(name), pages.iter().map(Page::name));
            let hint = near.first().map_or_else(String::new, |near| format!("; did you mean `{near}`?"));
            display::warning(&if ansible {
                format!("{name} was not found")
            } else {
                format!("{name} was not found{hint}")
            });
            missing = true;
            continue;
        };
        match (args.json, args.snippet, page) {
            (true, ..) => drop(json.insert(page.name(), page.json(&args.kind))),
            (false, true, Page::Module(spec)) => display::out(snippet(spec).trim_end()),
            (false, true, Page::Plugin(name, _)) => display::out(&format!("{{{{ … | {name} }}}}")),
            (false, _, page) => display::out(&page.text(&args.kind)),
        }
    }
    if args.json {
        display::out(&style().write(&Value::dict(json)));
    }
    // ansible-doc exits with 0 even if a name was not found
    Ok(if missing && !ansible { status::CANNOT_START } else { status::DONE })
}

fn yaml(value: &Value) -> String {
    quorate_yaml::to_yaml(value, &quorate_yaml::EmitStyle::nice()).unwrap_or_else(|e| e.to_string())
}

fn style() -> JsonStyle {
    JsonStyle { indent: Some(4), sort_keys: true, ascii: false, compact: false }
}

/// The modules for etcd that are meant for users. The others are steps of the shipped roles, and may change in any release.
const PUBLIC_ETCD_MODULES: [&str; 18] = [
    "etcd_alarm",
    "etcd_auth",
    "etcd_compact",
    "etcd_defrag",
    "etcd_guard",
    "etcd_health",
    "etcd_info",
    "etcd_key",
    "etcd_leader",
    "etcd_lock",
    "etcd_member",
    "etcd_release",
    "etcd_restore",
    "etcd_role",
    "etcd_snapshot",
    "etcd_snapshot_copy",
    "etcd_snapshot_sync",
    "etcd_user",
];

fn is_internal(module: &str) -> bool {
    module.starts_with("etcd_") && !PUBLIC_ETCD_MODULES.contains(&module)
}

/// The modules that the manual, the schemas and completions offer.
pub(super) fn modules() -> Vec<&'static Spec> {
    let mut all = all_modules();
    all.retain(|spec| !is_internal(spec.name));
    all
}

/// The specs of all modules of the helper and all actions of the controller, sorted by collection and name.
pub(super) fn all_modules() -> Vec<&'static Spec> {
    let helper = quorate_module::catalogue::all().map(quorate_module::Module::spec);
    let mut all: Vec<&'static Spec> = helper.collect();
    let own = actions::ACTIONS.iter().chain(quorate_operations::actions::specs());
    let own = own.filter(|spec| all.iter().all(|known| known.name != spec.name));
    let own: Vec<&'static Spec> = own.collect();
    all.extend(own);
    // `quorate_foreign` only starts the custom modules of a playbook
    all.retain(|spec| !spec.name.starts_with('_') && spec.name != "quorate_foreign");
    all.sort_by_key(|spec| (spec.collection, spec.name));
    all
}

fn plugin_pages(summaries: Summaries) -> Vec<Page> {
    summaries.iter().map(|(name, text)| Page::Plugin(name, text)).collect()
}

/// A page of the reference.
enum Page {
    Module(&'static Spec),
    Plugin(&'static str, &'static str),
    Keyword(keywords::Keyword),
}

impl Page {
    fn name(&self) -> &'static str {
        match self {
            Page::Module(spec) => spec.name,
            Page::Plugin(name, _) => name,
            Page::Keyword(keyword) => keyword.name,
        }
    }

    fn full_name(&self) -> String {
        match self {
            Page::Module(spec) => format!("{}.{}", spec.collection, spec.name),
            Page::Plugin(name, _) if name.contains('.') => (*name).to_owned(),
            Page::Plugin(name, _) => format!("ansible.builtin.{name}"),
            Page::Keyword(keyword) => keyword.name.to_owned(),
        }
    }

    fn summary(&self) -> &'static str {
        match self {
            Page::Module(spec) => spec.summary,
            Page::Plugin(_, text) => text,
            Page::Keyword(keyword) => keyword.text,
        }
    }

    fn has_name(&self, name: &str) -> bool {
        let short = name
            .strip_prefix("ansible.builtin.")
            .or_else(|| name.strip_prefix("ansible.legacy."))
            .unwrap_or(name);
        match self {
            Page::Module(spec) => {
                short == spec.name || spec.aliases.contains(&short) || name == self.full_name()
            }
            Page::Plugin(own, _) => short == *own || own.ends_with(&format!(".{name}")),
            Page::Keyword(keyword) => name == keyword.name,
        }
    }

    fn text(&self, kind: &str) -> String {
        if let Page::Keyword(keyword) = self {
            return yaml(&Value::dict(dict! { keyword.name => keyword.page() })).trim_end().to_owned();
        }
        let mut out = format!("> {} {} (built in)\n\n", kind.to_uppercase(), self.full_name());
        out.push_str(&wrapped(self.summary(), "  "));
        let Page::Module(spec) = self else {
            if let Some(example) = examples::of(kind, self.name()) {
                out.push_str(&format!(
                    "\nEXAMPLE:\n\n        {{{{ {} }}}}\n        # {}\n",
                    example.expression, example.result
                ));
            }
            return out;
        };
        if !spec.aliases.is_empty() {
            out.push_str(&format!("  Also called: {}\n", spec.aliases.join(", ")));
        }
        let mut params: Vec<&Param> = public_params(spec).collect();
        params.sort_by_key(|param| param.name);
        if !params.is_empty() {
            out.push_str("\nOPTIONS (= indicates it is required):\n");
            for param in params {
                out.push('\n');
                out.push_str(&option(param.name, &description(param), ""));
            }
        }
        out.push_str("\nATTRIBUTES:\n");
        for (name, support) in attributes(spec) {
            out.push_str(&format!("\n        `{name}:`\n        support: {support}\n"));
        }
        if let Some(example) = examples::task(spec.name) {
            out.push_str(&format!("\nEXAMPLES:\n\n{}\n", example.trim_end()));
        }
        out
    }

    fn json(&self, kind: &str) -> Value {
        let mut doc = dict! {
            "collection" => self.full_name().rsplit_once('.').map_or("", |(c, _)| c),
            "plugin_name" => self.full_name(),
            "short_description" => self.summary(),
            "description" => Value::list(vec![Value::from(self.summary())]),
        };
        match self {
            Page::Keyword(keyword) => return keyword.page(),
            Page::Plugin(name, _) => drop(doc.insert("name", *name)),
            Page::Module(spec) => {
                doc.insert(kind, spec.name);
                let options: Dict =
                    public_params(spec).map(|p| (quorate_value::Key::from(p.name), description(p))).collect();
                doc.insert("options", Value::dict(options));
                let attributes: Dict = attributes(spec)
                    .into_iter()
                    .map(|(name, support)| {
                        (quorate_value::Key::from(name), Value::dict(dict! { "support" => support }))
                    })
                    .collect();
                doc.insert("attributes", Value::dict(attributes));
            }
        }
        let example = match self {
            Page::Module(spec) => examples::task(spec.name).map(ToOwned::to_owned),
            Page::Keyword(_) => None,
            Page::Plugin(name, _) => {
                examples::of(kind, name).map(|e| format!("{{{{ {} }}}}\n# {}\n", e.expression, e.result))
            }
        };
        Value::dict(dict! {
            "doc" => Value::dict(doc),
            "examples" => example.map_or(Value::Null, Value::from),
            "metadata" => Value::Null,
            "return" => Value::Null
        })
    }
}

/// The parameters that users may set, without internal ones.
pub(super) fn public_params(spec: &'static Spec) -> impl Iterator<Item = &'static Param> {
    spec.all_params()
        .filter(|param| !param.hidden && (!param.name.starts_with('_') || param.name == "_raw_params"))
}

fn attributes(spec: &Spec) -> [(&'static str, &'static str); 2] {
    let check = match spec.check {
        CheckSupport::Exact | CheckSupport::Full => "full",
        CheckSupport::Partial => "partial",
        CheckSupport::None => "none",
    };
    [("check_mode", check), ("diff_mode", if spec.diff { "full" } else { "none" })]
}

fn literal(lit: &ConstValue) -> Option<Value> {
    Some(match lit {
        ConstValue::None => return None,
        ConstValue::Str(text) => Value::from(*text),
        ConstValue::Int(number) => Value::from(*number),
        ConstValue::Float(number) => Value::from(*number),
        ConstValue::Bool(flag) => Value::Bool(*flag),
        ConstValue::List(items) => items.iter().map(|item| Value::from(*item)).collect(),
        ConstValue::EmptyDict => Value::dict(Dict::new()),
    })
}

fn description(param: &Param) -> Value {
    let words = |words: &[&'static str]| words.iter().map(|word| Value::from(*word)).collect::<Value>();
    let mut doc = dict! {
        "description" => Value::list(vec![Value::from(param.doc)]),
        "type" => param.kind.name(),
    };
    if param.required {
        doc.insert("required", true);
    }
    if !param.aliases.is_empty() {
        doc.insert("aliases", words(param.aliases));
    }
    if !param.choices.is_empty() {
        doc.insert("choices", words(param.choices));
    }
    if let Some(default) = literal(&param.default) {
        doc.insert("default", default);
    }
    if let Some(elements) = param.elements {
        doc.insert("elements", elements.name());
    }
    if !param.options.is_empty() {
        let inner: Dict =
            param.options.iter().map(|p| (quorate_value::Key::from(p.name), description(p))).collect();
        doc.insert("suboptions", Value::dict(inner));
    }
    Value::dict(doc)
}

/// The paragraphs of a description, which is a string or a list of strings.
fn paragraphs(description: Option<&Value>) -> Vec<String> {
    match description {
        None | Some(Value::Null) => Vec::new(),
        Some(Value::List(all)) => all.iter().map(str_of).collect(),
        Some(text) => vec![str_of(text)],
    }
}

/// The text about an option of a module (see [`description`]) or of a role, with its suboptions.
fn option(name: &str, about: &Value, margin: &str) -> String {
    let mark = if about.get("required") == Some(&Value::Bool(true)) { '=' } else { '-' };
    let mut out = format!("{margin}{mark} {name}\n");
    for text in paragraphs(about.get("description")) {
        out.push_str(&wrapped(&text, &format!("{margin}           ")));
    }
    for fact in ["aliases", "choices", "default", "elements", "type"] {
        let text = match about.get(fact) {
            None => continue,
            Some(Value::Bool(flag)) => if *flag { "true" } else { "false" }.to_owned(),
            Some(Value::List(all)) if fact != "default" => {
                format!("[{}]", all.iter().map(str_of).collect::<Vec<_>>().join(", "))
            }
            Some(value) => str_of(value),
        };
        out.push_str(&format!("{margin}        {fact}: {text}\n"));
    }
    let within = about.get("suboptions").or_else(|| about.get("options")).and_then(Value::as_dict);
    if let Some(within) = within.filter(|all| !all.is_empty()) {
        out.push_str(&format!("{margin}        options:\n"));
        for (name, about) in within {
            out.push('\n');
            out.push_str(&option(&name.json_text(), about, &format!("{margin}        ")));
        }
    }
    out
}

/// A task with every option of a module, to be filled in.
fn snippet(spec: &'static Spec) -> String {
    let mut out = format!("- name: {}\n", spec.summary.trim_end_matches('.'));
    out.push_str(&format!(
        "  {}:\n",
        if spec.collection == "ansible.builtin" {
            spec.name.to_owned()
        } else {
            format!("{}.{}", spec.collection, spec.name)
        }
    ));
    let mut params: Vec<&Param> = public_params(spec).collect();
    params.sort_by_key(|param| param.name);
    for param in params {
        let required = if param.required { "(required) " } else { "" };
        let head = format!("      {:<23}# ", format!("{}:", param.name));
        let margin = format!("{}# ", " ".repeat(head.chars().count() - 2));
        let text = wrapped(&format!("{required}{}", param.doc), &margin);
        out.push_str(&head);
        out.push_str(text.strip_prefix(&margin).unwrap_or(&text));
    }
    out
}

fn list(args: &Args, pages: &[Page]) {
    let wanted = |page: &&Page| {
        let full = page.full_name();
        args.names.is_empty()
            || args.names.iter().any(|name| full == *name || full.starts_with(&format!("{name}.")))
    };
    let chosen: Vec<&Page> = pages.iter().filter(wanted).collect();
    if args.json {
        let what = |page: &Page| if args.list_files { "built in" } else { page.summary() };
        let all: Dict =
            chosen.iter().map(|p| (quorate_value::Key::from(p.full_name()), Value::from(what(p)))).collect();
        display::out(&style().write(&Value::dict(all)));
        return;
    }
    // ansible-doc prints keywords as YAML
    if let Some(Page::Keyword(_)) = chosen.first() {
        let all: Dict = chosen.iter().map(|page| (page.name(), page.summary())).collect();
        display::out(yaml(&Value::dict(all)).trim_end());
        return;
    }
    let width = chosen.iter().map(|page| page.full_name().len()).max().unwrap_or(0);
    let columns = OutputStyle::detect(true, false).columns.max(80);
    for page in chosen {
        let room = columns.saturating_sub(width + 2).max(20);
        let text = if args.list_files { "built in" } else { page.summary() };
        let text = if text.chars().count() > room {
            format!("{}...", text.chars().take(room - 3).collect::<String>())
        } else {
            text.to_owned()
        };
        display::out(format!("{:<width$}  {text}", page.full_name()).trim_end());
    }
}

/// Wraps a text. Each line begins with `margin`.
fn wrapped(text: &str, margin: &str) -> String {
    const WIDTH: usize = 78;
    let mut out = String::new();
    let mut line = margin.to_owned();
    for word in text.split_whitespace() {
        if line.chars().count() + word.chars().count() > WIDTH && line.len() > margin.len() {
            out.push_str(line.trim_end());
            out.push('\n');
            margin.clone_into(&mut line);
        }
        line.push_str(word);
        line.push(' ');
    }
    if line.len() > margin.len() {
        out.push_str(line.trim_end());
        out.push('\n');
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;
    use quorate_playbook::playbook::actions::Executor;
    use std::collections::BTreeSet;

    #[test]
    fn command_line_definition_is_valid() {
        Args::command().debug_assert();
    }

    #[test]
    fn every_action_has_a_page() {
        let pages = all_modules();
        for action in
            quorate_playbook::playbook::actions::ACTIONS.iter().filter(|action| action.runs != Executor::Host)
        {
            let name = action.name;
            let short = name.rsplit('.').next().unwrap_or(name);
            assert!(pages.iter().any(|spec| spec.name == short), "{name} has no page");
        }
        let names: BTreeSet<&str> = pages.iter().map(|spec| spec.name).collect();
        assert_eq!(names.len(), pages.len(), "each once");
    }

    #[test]
    fn filters_and_tests_are_those_of_the_template_language() {
        let names = |summaries: Summaries| summaries.iter().map(|(name, _)| *name).collect::<BTreeSet<_>>();
        assert_eq!(names(summaries::FILTERS), quorate_template::filter_names().into_iter().collect());
        assert_eq!(names(summaries::TESTS), quorate_template::test_names().into_iter().collect());
        for name in quorate_template::lookup_names() {
            assert!(names(summaries::LOOKUPS).contains(name), "{name} has no page");
        }
    }

    #[test]
    fn listed_plug_ins_exist() {
        let named = |kind: &str| -> BTreeSet<&str> {
            summaries::PLUGINS.iter().filter(|(of, ..)| *of == kind).map(|(_, name, _)| *name).collect()
        };
        for name in named("callback") {
            let short = name.rsplit('.').next().unwrap();
            let writes = ["default", "dense", "json", "minimal", "oneline", "yaml"].contains(&short);
            assert!(
                writes || quorate_report::callbacks::additional(short, 80).is_some(),
                "there is no callback {name}"
            );
        }
        let sources = quorate_inventory::InventoryPlugin::NAMES.iter().map(|(name, _)| *name).collect();
        assert_eq!(named("inventory"), sources);
    }

    #[test]
    fn pages_match_the_parameter_table() {
        let text = Page::Module(quorate_module::catalogue::find("stat").unwrap().spec()).text("module");
        assert!(text.starts_with("> MODULE ansible.builtin.stat (built in)\n"), "{text}");
        assert!(text.contains("\n= path\n"), "{text}");
        assert!(text.contains("        aliases: [dest, name]\n"), "{text}");
    }

    #[test]
    fn long_text_is_wrapped() {
        let text = wrapped(&"word ".repeat(40), "    ");
        assert!(
            text.lines().count() > 2
                && text.lines().all(|line| line.len() <= 78 && line.starts_with("    word")),
            "{text}"
        );
    }
}
