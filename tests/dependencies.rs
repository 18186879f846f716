//! Dependencies: each is used and listed in ARCHITECTURE.md, and the licence of each is one that `deny.toml` allows.
//!
//! A package that has a dependency for its features alone names it in `[package.metadata.cargo-shear]`, as for cargo-shear.

use std::collections::BTreeSet;
use std::path::Path;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The workspace and all packages that it depends on, as cargo knows them.
fn packages() -> Vec<serde_json::Value> {
    let output = std::process::Command::new(env!("CARGO"))
        .args(["metadata", "--locked", "--format-version", "1"])
        .args(["--filter-platform", "x86_64-unknown-linux-gnu"])
        .current_dir(root())
        .output()
        .expect("cargo starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).expect("cargo prints JSON");
    let packages = items(&metadata["packages"]).to_vec();
    assert!(packages.len() > 100, "{} packages", packages.len());
    packages
}

fn text(value: &serde_json::Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &serde_json::Value) -> &[serde_json::Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// All the Rust below a folder, without what is built and without other packages.
fn sources(dir: &Path, all: &mut String) {
    for entry in std::fs::read_dir(dir).expect("a folder of the sources").flatten() {
        let path = entry.path();
        let other = path.join("Cargo.toml").exists() || path.ends_with("target");
        if path.is_dir() && !other {
            sources(&path, all);
        } else if path.extension().is_some_and(|ext| ext == "rs") {
            all.push_str(&std::fs::read_to_string(&path).expect("a source file"));
        }
    }
}

/// Whether code has the name of a crate in a place where only a crate can be meant.
fn names(code: &str, word: &str) -> bool {
    code.match_indices(word).any(|(at, _)| {
        let before = code[..at].chars().next_back();
        let after = &code[at + word.len()..];
        !before.is_some_and(|c| c.is_alphanumeric() || c == '_' || c == '.')
            && (after.starts_with("::") || after.starts_with(';') || after.starts_with(" as "))
    })
}

#[test]
fn every_dependency_is_used() {
    let packages = packages();
    // crates whose name in code is another than that of their package
    let library = |package: &str| {
        let package = packages.iter().find(|other| text(&other["name"]) == package)?;
        let targets = items(&package["targets"]).iter();
        let kinds = ["lib", "proc-macro", "rlib"];
        let mut libraries =
            targets.filter(|target| items(&target["kind"]).iter().any(|k| kinds.contains(&text(k))));
        libraries.next().map(|target| text(&target["name"]).replace('-', "_"))
    };
    let (mut unused, mut taken) = (Vec::new(), BTreeSet::new());
    for package in packages.iter().filter(|package| package["source"].is_null()) {
        let manifest = Path::new(text(&package["manifest_path"]));
        let mut code = String::new();
        sources(manifest.parent().expect("a folder"), &mut code);
        let for_features = items(&package["metadata"]["cargo-shear"]["ignored"]);
        for dependency in items(&package["dependencies"]) {
            let name = text(&dependency["name"]);
            taken.insert(name.to_owned());
            let word = match text(&dependency["rename"]) {
                "" => library(name).unwrap_or_else(|| name.replace('-', "_")),
                other => other.replace('-', "_"),
            };
            if !names(&code, &word) && !for_features.iter().any(|other| text(other) == name) {
                unused.push(format!("{}: {name}", text(&package["name"])));
            }
        }
    }
    assert!(taken.len() > 50, "{taken:?}");
    let manifest = std::fs::read_to_string(root().join("Cargo.toml")).expect("the manifest");
    let (_, table) = manifest.split_once("[workspace.dependencies]\n").expect("the table of dependencies");
    let lines = table.lines().take_while(|line| !line.starts_with('['));
    let names = lines.filter_map(|line| line.split_once(" = ")).map(|(name, _)| name);
    unused.extend(names.filter(|name| !taken.contains(*name)).map(|name| format!("workspace: {name}")));
    assert!(unused.is_empty(), "remove them from their Cargo.toml: {unused:#?}");
}

#[test]
fn the_architecture_lists_the_dependencies() {
    let page = std::fs::read_to_string(root().join("ARCHITECTURE.md")).expect("ARCHITECTURE.md");
    let (_, table) = page.split_once("| crates | for |\n|---|---|\n").expect("the table of dependencies");
    let rows = table.lines().map_while(|row| row.split('|').nth(1));
    let listed: BTreeSet<&str> = rows.flat_map(|names| names.split(',')).map(str::trim).collect();
    let packages = packages();
    let own = packages.iter().filter(|package| package["source"].is_null());
    let used: BTreeSet<&str> = own
        .flat_map(|package| items(&package["dependencies"]))
        .filter(|dependency| dependency["kind"] != "dev" && !dependency["source"].is_null())
        .map(|dependency| text(&dependency["name"]))
        .collect();
    let wrong: Vec<_> = listed.symmetric_difference(&used).collect();
    assert!(wrong.is_empty(), "only in ARCHITECTURE.md, or only in a Cargo.toml: {wrong:?}");
}

/// The folders of `src/etcd`, from the lowest to the highest.
const FLOORS: [&str; 7] = ["context", "looking", "guard", "operations", "actions", "supervisor", "commands"];

/// The code of a module and of those below it, without comments.
fn code_of(module: &str) -> String {
    let path = root().join("src").join(module);
    let mut code = std::fs::read_to_string(path.with_extension("rs")).unwrap_or_default();
    if path.is_dir() {
        sources(&path, &mut code);
    }
    assert!(!code.is_empty(), "src/{module} has no code");
    code.lines().filter(|line| !line.trim_start().starts_with("//")).collect::<Vec<_>>().join("\n")
}

/// Whether code names a module at the top of `parent`: in a path, or in a list that is imported.
fn uses(code: &str, parent: &str, module: &str) -> bool {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let begins =
        |text: &str| text.trim_start().strip_prefix(module).is_some_and(|rest| !rest.starts_with(is_word));
    code.match_indices(&format!("{parent}::")).any(|(at, found)| {
        let rest = &code[at + found.len()..];
        let list = rest.strip_prefix('{').and_then(|list| list.split(';').next());
        !code[..at].ends_with(is_word) && list.map_or(begins(rest), |list| list.split(',').any(begins))
    })
}

#[test]
fn each_floor_of_the_etcd_part_uses_only_those_below_it() {
    let found = std::fs::read_dir(root().join("src/etcd")).expect("src/etcd").flatten();
    let found: BTreeSet<String> =
        found.filter_map(|entry| Some(entry.path().file_stem()?.to_str()?.to_owned())).collect();
    assert_eq!(found, FLOORS.map(str::to_owned).into());
    for (at, floor) in FLOORS.iter().enumerate() {
        let code = code_of(&format!("etcd/{floor}"));
        let top = std::fs::read_to_string(root().join(format!("src/etcd/{floor}.rs"))).expect("a floor");
        for higher in &FLOORS[at + 1..] {
            let is_used = uses(&code, "etcd", higher)
                || uses(&code, "super::super", higher)
                || uses(&top, "super", higher);
            assert!(!is_used, "src/etcd/{floor} uses src/etcd/{higher}");
        }
    }
}

/// Whether an expression of SPDX is met by licences that are allowed.
fn allowed(expression: &str, list: &BTreeSet<&str>) -> bool {
    let expression = expression.replace('/', " OR ").replace(['(', ')'], " ");
    // in what crates write, `AND` binds the parts that are in brackets
    expression.split(" AND ").all(|part| part.split(" OR ").any(|licence| list.contains(licence.trim())))
}

#[test]
fn every_licence_is_allowed() {
    let rules = std::fs::read_to_string(root().join("deny.toml")).expect("deny.toml");
    let line = rules.lines().find(|line| line.starts_with("allow = [")).expect("the list of licences");
    let list: BTreeSet<&str> = line.split('"').skip(1).step_by(2).collect();
    let denied: BTreeSet<&str> =
        rules.split("{ crate = \"").skip(1).filter_map(|rest| rest.split('"').next()).collect();
    assert!(list.len() > 10 && denied.len() > 3, "{list:?} {denied:?}");
    assert!(!allowed("MIT AND GPL-3.0", &list) && allowed("(MIT OR GPL-3.0) AND Unicode-3.0", &list));
    for package in &packages() {
        let (name, licence) = (text(&package["name"]), text(&package["license"]));
        assert!(
            allowed(licence, &list),
            "{name} has the licence {licence:?}, which deny.toml does not allow"
        );
        assert!(!denied.contains(name), "{name} is a crate that deny.toml denies");
        let source = text(&package["source"]);
        assert!(source.is_empty() || source.starts_with("registry+"), "{name} comes from {source}");
    }
}

/// Modules from the lowest to the highest: each uses those in front of it, and none behind it. (Between crates, cargo sees to
/// that.)
const ORDER: [(&str, &[&str]); 2] = [
    (
        "crates/engine/playbook/src",
        &["codes", "os", "place", "secrets", "diag", "settings", "playbook", "program"],
    ),
    ("src", &["heap", "trace", "vars", "compile", "journal", "forecast", "run", "etcd", "cli"]),
];

#[test]
fn modules_use_only_what_is_below_them() {
    let mut wrong = Vec::new();
    for (folder, order) in ORDER {
        let level = |path: &str| {
            let mut parts =
                path.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').filter(|part| !part.is_empty());
            // the commands of both halves use each other
            let name = match (parts.next()?, parts.next()) {
                ("etcd", Some("commands")) => "cli",
                (name, _) => name,
            };
            order.iter().position(|module| *module == name)
        };
        let (mut seen, mut files) = (BTreeSet::new(), Vec::new());
        rust_files(&root().join(folder), &mut files);
        for path in files {
            let name =
                path.strip_prefix(root().join(folder)).expect("below the folder").display().to_string();
            if matches!(name.as_str(), "lib.rs" | "main.rs") {
                continue;
            }
            let own = level(&name).unwrap_or_else(|| panic!("{folder}/{name} has no place in ORDER"));
            seen.insert(own);
            for used in product_of(&path).split("crate::").skip(1).filter(|used| level(used) > Some(own)) {
                wrong
                    .push(format!("{folder}/{name} uses crate::{}", used.lines().next().unwrap_or_default()));
            }
        }
        assert_eq!(seen.len(), order.len(), "ORDER names a module of {folder} that is not there");
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn rust_files(dir: &Path, all: &mut Vec<std::path::PathBuf>) {
    for entry in std::fs::read_dir(dir).expect("a folder of the sources").flatten() {
        let path = entry.path();
        match path.is_dir() {
            true => rust_files(&path, all),
            false if path.extension().is_some_and(|ext| ext == "rs") => all.push(path),
            false => {}
        }
    }
}

/// A source file without its tests.
fn product_of(path: &Path) -> String {
    let name = path.file_name().expect("a name").to_string_lossy();
    if name.contains("tests") {
        return String::new();
    }
    let text = std::fs::read_to_string(path).expect("a source file");
    text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default().to_owned()
}
