//! Loads sources of all kinds, and checks groups, hosts and variables.

use quorate_inventory::{
    Inventory, InventoryOptions, InventoryWarning, LoadedInventory, ShowFormat, ShowOptions,
};
use quorate_value::{Value, repr};
use std::fs;
use std::path::Path;

/// Writes files to a new directory, and loads sources from it. Sources are paths relative to the directory.
pub(crate) fn load(files: &[(&str, &str)], sources: &[&str]) -> (tempfile::TempDir, LoadedInventory) {
    load_with(files, sources, |_| InventoryOptions::default())
}

pub(crate) fn load_with(
    files: &[(&str, &str)],
    sources: &[&str],
    options: impl FnOnce(&Path) -> InventoryOptions,
) -> (tempfile::TempDir, LoadedInventory) {
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = directory.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, text).unwrap();
    }
    let sources: Vec<String> = sources
        .iter()
        .map(|source| {
            let list = source.contains(',');
            if list {
                (*source).to_owned()
            } else {
                directory.path().join(source).to_string_lossy().into_owned()
            }
        })
        .collect();
    let loaded = Inventory::load(&sources, options(directory.path()));
    (directory, loaded)
}

fn hosts(inventory: &Inventory, pattern: &str) -> String {
    let found = inventory.select(pattern).hosts;
    found.into_iter().map(|host| inventory.host_name(host).to_string()).collect::<Vec<_>>().join(" ")
}

fn var(inventory: &Inventory, host: &str, name: &str) -> String {
    let vars = inventory.host_vars(inventory.host_id(host).unwrap()).unwrap();
    vars.get(name).map_or_else(|| "-".into(), repr)
}

const CLUSTER: &str = "\
etcd:
  hosts:
    10.10.10.10: { etcd_seq: 1 }
    10.10.10.11: { etcd_seq: 2 }
    10.10.10.12: { etcd_seq: 3 }
  vars: { etcd_cluster: etcd }
";

/// A host name can be text from another host (`add_host`).
#[test]
fn host_names_cannot_refer_to_files_outside_host_vars() {
    let files = [("hosts.yml", "all: {hosts: {../fetched/a: , b/c: }}\n"), ("host_vars/x.yml", "{}")];
    let more = [("fetched/a.yml", "v: out"), ("host_vars/b/c.yml", "v: in")];
    let (_kept, loaded) = load(&[files, more].concat(), &["hosts.yml"]);
    assert_eq!(var(&loaded.inventory, "../fetched/a", "v"), "-");
    assert_eq!(var(&loaded.inventory, "b/c", "v"), "'in'");
}

/// Strings with `!unsafe` are still unsafe in an inventory that was written from this one.
#[test]
fn unsafe_strings_stay_unsafe_in_the_output() {
    let text = "all:\n  hosts:\n    a: {v: !unsafe '{{ 1 + 1 }} it''s', w: '{{ 2 }}'}\n";
    let (_kept, loaded) = load(&[("hosts.yml", text)], &["hosts.yml"]);
    for (format, expected) in [
        (ShowFormat::Yaml, "v: !unsafe '{{ 1 + 1 }} it''s'"),
        (ShowFormat::Toml, r#"v = "{{ \"{{ 1 + 1 }} it's\" }}""#),
    ] {
        let written = loaded
            .inventory
            .show_list(&ShowOptions { format, mark_unsafe: true, ..ShowOptions::default() })
            .unwrap();
        assert!(written.contains(expected) && written.contains("{{ 2 }}"), "{written}");
    }
}

#[test]
fn yaml_inventory_of_a_cluster_is_loaded() {
    let (_kept, loaded) = load(&[("hosts.yml", CLUSTER)], &["hosts.yml"]);
    assert!(loaded.parsed && loaded.failures.is_empty() && loaded.warnings.is_empty(), "{loaded:?}");
    let inventory = loaded.inventory;
    assert_eq!(hosts(&inventory, "etcd"), "10.10.10.10 10.10.10.11 10.10.10.12");
    assert_eq!(var(&inventory, "10.10.10.11", "etcd_seq"), "2");
    assert_eq!(var(&inventory, "10.10.10.11", "etcd_cluster"), "'etcd'");
    let host = inventory.host_id("10.10.10.12").unwrap();
    assert_eq!(repr(inventory.group_names(host)), "['etcd']");
    assert_eq!(repr(inventory.magic_vars(host).get("inventory_hostname_short").unwrap()), "'10'");
    let cluster = inventory.host_vars(host).unwrap().get("etcd_cluster").cloned().unwrap();
    let Value::Str(text) = cluster else { panic!("text") };
    assert!(text.is_trusted());
    assert_eq!((text.span().line, text.span().column), (6, 25));
}

#[test]
fn higher_levels_override_lower_ones() {
    let files = [
        (
            "inv/hosts.ini",
            "[web]\nh v0=host\n[web:vars]\nv0=group\nv1=group\nv2=group\nv3=group\nv4=group\nv5=group\nv6=group\n[all:vars]\nv1=all\nva=all\n",
        ),
        (
            "inv/group_vars/all.yml",
            "v1: invall\nv2: invall\nv3: invall\nv4: invall\nv5: invall\nv6: invall\nva: invall\n",
        ),
        ("play/group_vars/all/main.yml", "v2: playall\nv3: playall\nv4: playall\nv5: playall\nv6: playall\n"),
        ("inv/group_vars/web.yaml", "v3: invweb\nv4: invweb\nv5: invweb\nv6: invweb\n"),
        ("play/group_vars/web", "v4: playweb\nv5: playweb\nv6: playweb\nv0: playweb\n"),
        ("inv/host_vars/h.json", "{\"v5\": \"invhost\", \"v6\": \"invhost\"}"),
        ("play/host_vars/h/x.yml", "v6: playhost\n"),
    ];
    let (kept, loaded) = load_with(&files, &["inv/hosts.ini"], |directory| InventoryOptions {
        playbook_dir: Some(directory.join("play")),
        ..InventoryOptions::default()
    });
    let inventory = loaded.inventory;
    for (name, value) in [
        ("va", "'invall'"),
        ("v0", "'host'"),
        ("v1", "'invall'"),
        ("v2", "'playall'"),
        ("v3", "'invweb'"),
        ("v4", "'playweb'"),
        ("v5", "'invhost'"),
        ("v6", "'playhost'"),
    ] {
        assert_eq!(var(&inventory, "h", name), value, "{name}");
    }
    let definitions: Vec<String> = inventory
        .explain(inventory.host_id("h").unwrap(), "v6")
        .unwrap()
        .iter()
        .map(|d| format!("{} {} {}:{} {}", d.level.number(), d.owner, d.span.line, d.span.column, d.wins))
        .collect();
    assert_eq!(
        definitions,
        [
            "3 web 10:1 false",
            "4 all 6:1 false",
            "5 all 5:1 false",
            "6 web 4:1 false",
            "7 web 3:1 false",
            "9 h 1:19 false",
            "10 h 1:1 true",
        ]
    );
    drop(kept);
}

#[test]
fn nothing_parsed_leaves_localhost() {
    let (_kept, loaded) = load(&[], &["nope"]);
    assert!(!loaded.parsed);
    assert!(loaded.warnings.contains(&InventoryWarning::NothingParsed));
    assert_eq!(hosts(&loaded.inventory, "all"), "");
    assert_eq!(hosts(&loaded.inventory, "localhost"), "localhost");
    assert_eq!(var(&loaded.inventory, "localhost", "ansible_connection"), "'local'");
}
