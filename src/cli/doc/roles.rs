//! `quorate doc -t role`: shows the argument specifications of roles (`meta/argument_specs.yml`).
//!
//! In: folders of roles. Out: the names of roles, with their entry points and options, as text or JSON.

use super::{Args, option, style, wrapped, yaml};
use crate::cli::error::CommandError;
use crate::cli::status;
use quorate_playbook::settings::Settings;
use quorate_report::display;
use quorate_value::{Dict, FileId, Value, dict, str_of};
use std::path::{Path, PathBuf};

/// A role that has argument specifications.
struct Role {
    name: String,
    path: PathBuf,
    /// The specifications by entry point.
    specs: Dict,
}

/// Prints a template of the shipped roles.
pub(super) fn template(name: &str) -> Result<u8, CommandError> {
    let files = quorate_vars::shipped::PROJECT.iter();
    let templates: Vec<_> =
        files.filter_map(|(path, text)| Some((path.split_once("/templates/")?.1, *text))).collect();
    let Some((_, text)) = templates.iter().find(|(file, _)| *file == name) else {
        let names: Vec<&str> = templates.iter().map(|(file, _)| *file).collect();
        return Err(CommandError::start(format!(
            "there is no template `{name}`. The roles have: {}",
            names.join(", ")
        )));
    };

    display::out(text.strip_suffix('\n').unwrap_or(text));
    Ok(status::DONE)
}

/// Lists all roles, or shows those that the command line names.
pub(super) fn doc(args: &Args) -> Result<u8, CommandError> {
    let roles = find_roles(args)?;
    let listed = args.list || args.names.is_empty();
    let named = |role: &&Role| args.names.is_empty() || args.names.contains(&role.name);
    for name in args.names.iter().filter(|name| roles.iter().all(|role| role.name != **name)) {
        let near = quorate_yaml::nearest(name, roles.iter().map(|role| role.name.as_str()));
        let hint = near.first().map_or_else(String::new, |near| format!("; did you mean `{near}`?"));
        display::warning(&format!("no role {name} with a meta/argument_specs.yml was found{hint}"));
    }
    let mut json = Dict::new();
    for role in roles.iter().filter(named) {
        let points = role.specs.iter().filter(|(point, _)| {
            args.entry_point.as_deref().is_none_or(|wanted| point.as_str() == Some(wanted))
        });
        if listed {
            let short = |spec: &Value| spec.get("short_description").map_or_else(String::new, str_of);
            let points: Dict = points.map(|(point, spec)| (point.clone(), short(spec))).collect();
            json.insert(role.name.as_str(), Value::dict(dict! { "entry_points" => Value::dict(points) }));
        } else if args.json {
            let points: Dict = points.map(|(point, spec)| (point.clone(), spec.clone())).collect();
            let path = role.path.display().to_string();
            json.insert(
                role.name.as_str(),
                Value::dict(dict! {
                    "collection" => Value::Null, "entry_points" => Value::dict(points), "path" => path
                }),
            );
        } else {
            display::out(&format!("> ROLE: {} ({})", role.name, role.path.display()));
            points.for_each(|(point, spec)| display::out(page(&point.json_text(), spec).trim_end()));
        }
    }
    if args.json {
        display::out(&style().write(&Value::dict(json)));
    } else if !json.is_empty() {
        display::out(yaml(&Value::dict(json)).trim_end());
    }
    Ok(status::DONE)
}

/// Prints a variable of a role. Returns false if no role has it.
pub(super) fn variable(args: &Args, name: &str) -> Result<bool, CommandError> {
    for role in find_roles(args)? {
        let options = role.specs.iter().filter_map(|(_, spec)| spec.get("options")?.as_dict());
        if let Some(about) = options.into_iter().find_map(|options| options.get(name)) {
            display::out(&format!("> VARIABLE of role {}", role.name));
            display::out(option(name, about, "").trim_end());
            return Ok(true);
        }
    }
    Ok(false)
}

fn page(point: &str, spec: &Value) -> String {
    let mut out = format!("\nENTRY POINT: {point}");
    if let Some(short) = spec.get("short_description") {
        out.push_str(&format!(" - {}", str_of(short)));
    }
    out.push('\n');
    let about = super::paragraphs(spec.get("description"));
    if !about.is_empty() {
        out.push('\n');
        for text in &about {
            out.push_str(&wrapped(text, "        "));
        }
    }
    if let Some(options) = spec.get("options").and_then(Value::as_dict).filter(|all| !all.is_empty()) {
        out.push_str("\nOPTIONS (= indicates it is required):\n");
        for (name, about) in &options.sorted() {
            out.push('\n');
            out.push_str(&option(&name.json_text(), about, ""));
        }
    }
    if let Some(author) = spec.get("author") {
        let names: Vec<String> =
            author.as_list().map_or_else(|| vec![str_of(author)], |all| all.iter().map(str_of).collect());
        out.push_str(&format!("\nAUTHOR: {}\n", names.join(", ")));
    }
    out
}

/// The roles in the folders of `-r`, the playbook and `roles_path`. If several have the same name, only the first one.
fn find_roles(args: &Args) -> Result<Vec<Role>, CommandError> {
    let here = std::env::current_dir().unwrap_or_default();
    let mut folders: Vec<PathBuf> =
        args.roles_path.iter().flat_map(|paths| paths.split(':')).map(PathBuf::from).collect();
    folders.push(args.playbook_dir.as_ref().map_or_else(|| here.clone(), PathBuf::from).join("roles"));
    folders.extend(Settings::load(&quorate_playbook::environment, &here)?.paths("DEFAULT_ROLES_PATH"));
    // the roles of the program are shown, but not listed
    if !args.names.is_empty() {
        folders.extend(quorate_vars::shipped::folder().map(|folder| folder.join("roles")));
    }
    let mut roles: Vec<Role> = Vec::new();
    for entry in folders.iter().filter_map(|folder| folder.read_dir().ok()).flatten().flatten() {
        let (name, path) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
        if roles.iter().any(|known| known.name == name) {
            continue;
        }
        if let Some(specs) = specs_of(&path)? {
            let path = std::path::absolute(&path).unwrap_or(path);
            roles.push(Role { name, path, specs });
        }
    }
    roles.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(roles)
}

fn specs_of(role: &Path) -> Result<Option<Dict>, CommandError> {
    for file in ["argument_specs.yml", "argument_specs.yaml", "argument_specs.json", "main.yml", "main.yaml"]
    {
        let path = role.join("meta").join(file);
        let Ok(text) = std::fs::read_to_string(&path) else { continue };
        let id = FileId::register(&path, text.as_str().into());
        let root =
            quorate_yaml::parse(&text, id).map_err(|e| CommandError::start(e.report()))?.root.to_value();
        if let Some(specs) = root.get("argument_specs").and_then(Value::as_dict) {
            return Ok(Some(specs.clone()));
        }
    }
    Ok(None)
}
