//! Dependencies: each is used and listed in ARCHITECTURE.md, and the licence of each is one that `deny.toml` allows.
//!
//! A package that has a dependency for its features alone names it in `[package.metadata.cargo-shear]`, as for cargo-shear.

use std::collections::{BTreeMap, BTreeSet};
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
            taken.insert(dependency["rename"].as_str().unwrap_or(name).to_owned());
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

/// The folder of each crate of the program, with those of the crates that it uses directly.
fn own_crates() -> BTreeMap<String, BTreeSet<String>> {
    let folder = |path: &Path| match path.strip_prefix(root()).expect("in the workspace").to_string_lossy() {
        top if top.is_empty() => "src".to_owned(),
        below => below.trim_start_matches("crates/").to_owned(),
    };

    let mut all = BTreeMap::new();
    for package in packages().iter().filter(|package| package["source"].is_null()) {
        let used = items(&package["dependencies"]).iter().filter(|used| used["kind"].is_null());
        let used = used.filter_map(|used| Some(folder(Path::new(used["path"].as_str()?))));
        all.insert(
            folder(Path::new(text(&package["manifest_path"])).parent().expect("a folder")),
            used.collect(),
        );
    }
    all.remove("tests/chaos");
    all
}

fn below<'a>(all: &'a BTreeMap<String, BTreeSet<String>>, name: &str) -> BTreeSet<&'a String> {
    let mut found = BTreeSet::new();
    let mut left: Vec<_> = all[name].iter().collect();
    while let Some(next) = left.pop() {
        if found.insert(next) {
            left.extend(&all[next]);
        }
    }
    found
}

#[test]
fn engine_and_helper_use_no_crate_of_etcd() {
    let all = own_crates();
    for name in all.keys().filter(|name| name.starts_with("engine/") || name.starts_with("helper/")) {
        let is_barred = |used: &&String| used.starts_with("etcd/") || *used == "helper/ansible";
        assert_eq!(below(&all, name).into_iter().find(is_barred), None, "{name}");
    }
}

#[test]
fn the_architecture_has_the_crates_as_cargo_has_them() {
    let page = std::fs::read_to_string(root().join("ARCHITECTURE.md")).expect("ARCHITECTURE.md");
    let all = own_crates();

    let mut picture = String::from("flowchart TD\n");
    for (name, used) in &all {
        assert!(page.contains(&format!("\n| `{name}` | ")), "the map lacks {name}");
        let indirect: BTreeSet<_> = used.iter().flat_map(|other| below(&all, other)).collect();
        let direct: Vec<&str> =
            used.iter().filter(|other| !indirect.contains(other)).map(String::as_str).collect();
        if !direct.is_empty() {
            picture += &format!("  {name} --> {}\n", direct.join(" & "));
        }
    }
    assert!(page.contains(&format!("{picture}```")), "the picture has to be:\n{picture}");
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

/// The modules of `crates/engine/playbook`: each uses only those in front of it. Between crates, cargo sees to that.
const ORDER: [&str; 8] = ["codes", "os", "place", "secrets", "diag", "settings", "playbook", "program"];

#[test]
fn modules_use_only_what_is_below_them() {
    let folder = root().join("crates/engine/playbook/src");
    let level = |path: &str| {
        let first =
            path.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').find(|part| !part.is_empty())?;
        ORDER.iter().position(|module| *module == first)
    };

    let mut files = Vec::new();
    rust_files(&folder, &mut files);
    for path in files.iter().filter(|path| !path.ends_with("lib.rs")) {
        let name = path.strip_prefix(&folder).expect("below the folder").display().to_string();
        let own = level(&name).unwrap_or_else(|| panic!("{name} has no place in ORDER"));
        for used in product_of(path).split("crate::").skip(1) {
            assert!(
                level(used) <= Some(own),
                "{name} uses crate::{}",
                used.lines().next().unwrap_or_default()
            );
        }
    }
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
