use super::*;

const OWN: &str = "/etc/quorate/u.env";

fn service() -> reported::Service {
    let overrides = Some(String::new().into());
    reported::Service { unit: "u".into(), pid: Some(1), overrides, ..Default::default() }
}

/// `|` separates files, which are called `0`, `1` and so on, and also variables.
fn patroni(files: &str, variables: &str) -> Editor {
    let texts: Vec<reported::Secret> = files.split_terminator('|').map(|it| it.to_owned().into()).collect();
    Editor::of_patroni(&reported::Patroni {
        paths: (0..texts.len()).map(|at| at.to_string()).collect(),
        texts,
        environment: variables.replace('|', "\0").into(),
        service: Some(service()),
        ..Default::default()
    })
}

fn vip_manager(words: &str, variables: &str, file: &str) -> Editor {
    Editor::of_vip_manager(&reported::VipManager {
        config: if file.is_empty() { "" } else { "0" }.into(),
        text: file.to_owned().into(),
        words: words.replace(' ', "\n").into(),
        environment: variables.replace('|', "\n").into(),
        service: service(),
        ..Default::default()
    })
}

/// Each path with its lines, without Quorate's comments.
fn shown(edits: impl IntoIterator<Item = Edit>) -> String {
    let one = |edit: Edit| {
        let lines = edit.text.lines().filter(|line| !line.starts_with(MARK));
        let lines: Vec<&str> = lines.map(|line| line.trim_end_matches(MARK).trim_end()).collect();
        format!("{}> {}", edit.path.replace(OWN, "own"), lines.join("|"))
    };
    edits.into_iter().map(one).collect::<Vec<_>>().join(" ")
}

#[test]
fn patroni_gets_its_members_where_it_has_them() {
    for (files, variables, expected) in [
        (
            "a: 1 # stays\netcd3: {host: a, cacert: c}\nb: {x: 2}",
            "",
            r#"0> a: 1 # stays|etcd3:|  hosts: "n:1"|  cacert: c|b: {x: 2}"#,
        ),
        ("etcd3: {\n  hosts: [a]\n}\nb: 2\n", "", r#"0> etcd3:|  hosts: "n:1"|b: 2"#),
        (r#"{"etcd3": {"hosts": "a"}, "b": "no"}"#, "", r#"0> etcd3:|  hosts: "n:1"|b: 'no'"#),
        (
            "etcd3:\n  hosts: a\n|etcd3:\n  cacert: c\n|scope: s",
            "",
            r#"1> etcd3:|  hosts: "n:1"|  cacert: c"#,
        ),
        (
            "etcd3:\n  url: https://u:p@a\n",
            "",
            r#"0> etcd3:|  password: "p"|  protocol: "https"|  username: "u"|  hosts: "n:1""#,
        ),
        (
            "etcd3:\n  username: ignored\n  url: http://a\n  host: b\n",
            "",
            r#"0> etcd3:|  protocol: "http"|  hosts: "n:1""#,
        ),
        ("etcd3:\n  hosts: a\n", "PATRONI_ETCD3_HOSTS=b", r#"own> PATRONI_ETCD3_HOSTS='["n:1"]'"#),
        ("", "PATRONI_CONFIGURATION=etcd3: {host: a}", r#"own> PATRONI_ETCD3_HOSTS='["n:1"]'"#),
        (
            "",
            "PATRONI_ETCD3_URL=http://a",
            r#"own> PATRONI_ETCD3_HOSTS='["n:1"]'|PATRONI_ETCD3_PROTOCOL='http'|PATRONI_ETCD3_URL=''"#,
        ),
        ("etcd3:\n  srv: example\n", "", ""),
        ("etcd3:\n  proxy: http://a\n", "", ""),
        ("etcd:\n  hosts: a\n", "", ""),
        ("", "PATRONI_CONFIGURATION=etcd3: {url: 'http://a'}", ""),
    ] {
        let edit = patroni(files, variables).with(Some(&["n:1".into()]), &Settings::new());
        assert_eq!(shown(edit), expected, "{files} {variables}");
    }
}

#[test]
fn setting_goes_to_the_file_unless_a_variable_has_it() {
    let with_ca =
        |variables| shown(patroni("etcd3:\n  host: a\n", variables).with(None, &vec![("cacert", text("n"))]));
    assert_eq!(with_ca("PATRONI_ETCD3_HOSTS=b"), r#"0> etcd3:|  cacert: "n"|  host: a"#);
    assert_eq!(with_ca("PATRONI_ETCD3_CACERT=old"), "own> PATRONI_ETCD3_CACERT='n'");
}

#[test]
fn variables_of_a_script_are_not_overridden() {
    let editor = Editor { overrides: None, ..patroni("etcd3:\n  hosts: a\n", "PATRONI_ETCD3_HOSTS=b") };
    assert!(!editor.has_list() && editor.with_addresses(&[("b", "c")]).is_none());
}

#[test]
fn patroni_gets_a_login_although_its_members_cannot_be_edited() {
    let login = vec![("username", text("u")), ("password", text("p"))];
    for (file, of_script, expected) in [
        ("etcd3:\n  srv: example\n", "", r#"0> etcd3:|  username: "u"|  password: "p"|  srv: example"#),
        (
            "etcd3:\n  proxy: https://old@a:1\n",
            "",
            r#"0> etcd3:|  username: "u"|  password: "p"|  proxy: "https://u:p@a:1""#,
        ),
        ("scope: s", "PATRONI_ETCD3_HOSTS=a", r#"0> scope: s|etcd3:|  username: "u"|  password: "p""#),
        ("scope: s", "PATRONI_ETCD3_HOSTS=a|PATRONI_ETCD3_USERNAME=other", ""),
        ("scope: s", "PATRONI_ETCD3_PROXY=http://a", ""),
    ] {
        let editor = Editor { overrides: None, ..patroni(file, of_script) };
        assert_eq!(shown(editor.with(None, &login)), expected, "{file} {of_script}");
        assert_eq!((editor.has_list(), editor.has_access()), (false, !expected.is_empty()));
        assert!(editor.with(None, &vec![(PROTOCOL, text("https"))]).is_none() || !of_script.is_empty());
    }
}

#[test]
fn vip_manager_gets_its_members_where_it_has_them() {
    for (words, variables, file, expected) in [
        ("v", "", "endpoints: [a]\nip: x\n", r#"0> dcs-endpoints: ["n"]|ip: x"#),
        ("v", "VIP_IP=y", "{ip: x}", r#"0> dcs-endpoints: ["n"]|ip: x"#),
        ("v", "VIP_ENDPOINT=a", "", "own> VIP_DCS_ENDPOINTS='n'|VIP_ENDPOINT=''"),
        (
            "v --dcs-endpoints a --etcd-password=p",
            "",
            "ip: x",
            "own> VIP_DCS_ENDPOINTS='n'|VIP_ETCD_PASSWORD='p'",
        ),
        ("v --dcs-endpoints a --ip=$x", "", "", ""),
    ] {
        let edit = vip_manager(words, variables, file).with(Some(&["n".into()]), &Settings::new());
        assert_eq!(shown(edit), expected, "{words} {variables} {file}");
    }
}

#[test]
fn prepared_unit_runs_as_before_and_has_no_password() {
    let editor = vip_manager("/v --etcd-password p --ip=x --dcs-endpoints=a", "", "");
    let edit = editor.with(Some(&["n".into()]), &vec![("etcd-user", text("u"))]).unwrap();
    let Preparation { variables, drop_in } = editor.preparation(&edit).unwrap();

    let present = shown([Edit { text: variables, ..edit }]);
    assert_eq!(present, "own> VIP_DCS_ENDPOINTS='a'|VIP_ETCD_PASSWORD='p'|VIP_ETCD_USER=''");
    assert!(drop_in.contains(&format!(
        "=-{OWN}\nExecStart=\nExecStart=/v --ip=x\nUnsetEnvironment=VIP_DCS_ENDPOINTS=\n"
    )));
}

#[test]
fn present_value_keeps_its_quotes() {
    let editor = patroni("", "PATRONI_ETCD3_HOSTS='a:1','b:1'");
    let edit = editor.with(Some(&["n:1".into()]), &Settings::new()).unwrap();
    let present = editor.preparation(&edit).unwrap().variables;

    let script = format!("{}printf %s \"$PATRONI_ETCD3_HOSTS\"", *present);
    let by_shell = std::process::Command::new("sh").args(["-c", &script]).output().unwrap().stdout;
    assert_eq!((&by_shell[..], variables_in(&present)), (&b"'a:1','b:1'"[..], editor.variables));
}

#[test]
fn all_settings_of_the_v2_api_move() {
    let moved = |files, variables| shown(patroni(files, variables).with_etcd3().unwrap_or_default());
    assert_eq!(
        moved("etcd: {host: a}\n|etcd3:\n  host: stale\n|b: 2", ""),
        "0> etcd3:|  host: a 1> # etcd3:|#   host: stale"
    );
    assert_eq!(
        moved("b: 2", "PATRONI_ETCD_HOSTS=a|PATRONI_ETCD3_URL=stale"),
        "own> PATRONI_ETCD3_HOSTS='a'|PATRONI_ETCD3_URL=''|PATRONI_ETCD_HOSTS=''"
    );
    assert_eq!(moved("", "PATRONI_CONFIGURATION=etcd: {host: a}"), "");
}

#[test]
fn new_addresses_reach_variables_but_no_name() {
    let editor = patroni(
        "x: old|y: other",
        "PATRONI_NAME=old|PATRONI_RESTAPI_LISTEN=old:1|PATRONI_ETCD3_PASSWORD=old",
    );
    assert_eq!(
        shown(editor.with_addresses(&[("old", "new")]).unwrap()),
        "0> x: new own> PATRONI_RESTAPI_LISTEN='new:1'"
    );
}
