//! The parts that need no Kubernetes. `tests/lab/pods` has the others.

use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Stdio};

use serde_json::{Value as Json, json};

use crate::definition::{Contents, used_by};
use crate::{Definition, Error, Pod, stand_in};

fn pod(mut container: Json, volumes: Json) -> Pod {
    container["name"] = "main".into();
    container["image"] = "etcd:3".into();
    let spec = json!({"containers": [{"name": "proxy", "image": "envoy"}, container], "volumes": volumes, "nodeName": "n1"});
    Pod { json: json!({"metadata": {"name": "kv-1", "namespace": "ns"}, "spec": spec}), wanted: None }
}

fn contents(all: &[(&str, &str, &str)]) -> Contents {
    let content = |key: &str, value: &str| Ok([(key.to_owned(), value.as_bytes().to_vec().into())].into());
    all.iter().map(|(resource, key, value)| ((*resource).to_owned(), content(key, value))).collect()
}

fn own_name() -> Json {
    json!({"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}})
}

#[test]
fn settings_are_found_in_arguments_variables_scripts_and_files() {
    let script = "N=$(hostname)\nexport ETCD_DATA_DIR=\"/v/d\"\nif x; then\n  ETCD_DATA_DIR=/no\nfi\nexec etcd \\\n -initial-advertise-peer-urls http://${N}.s:2380";
    let file = "data-dir: /v/d\nname: m\ninitial-cluster: a=http://a:1,m=http://kv-1.s:2380";
    let mounted = json!([{"name": "c", "mountPath": "/c/one", "subPath": "renamed"}]);
    let volume = |key| json!([{"name": "c", "configMap": {"name": "files", "items": [{"key": key, "path": "renamed"}]}}]);
    let url = json!({"name": "ETCD_INITIAL_ADVERTISE_PEER_URLS", "value": "http://$(POD).s:2380"});
    for (container, key, content) in [
        (
            json!({"env": [own_name()], "args": ["--data-dir=/v/d", "--initial-advertise-peer-urls=http://$(POD).s:2380"]}),
            "",
            "",
        ),
        (
            json!({"env": [own_name(), url], "envFrom": [{"prefix": "ETCD_", "configMapRef": {"name": "files"}}]}),
            "DATA_DIR",
            "/v/d",
        ),
        (json!({"command": ["/bin/sh", "-ec", script]}), "", ""),
        (json!({"command": ["sh", "/c/one"], "volumeMounts": mounted}), "start", script),
        (json!({"command": ["etcd", "--config-file", "/c/one"], "volumeMounts": mounted}), "etcd.yml", file),
    ] {
        let member = Definition::new(
            pod(container.clone(), volume(key)),
            contents(&[("configmaps/files", key, content)]),
        );
        let found = (member.data(), member.peer().map(|url| url.to_string()));
        assert_eq!(found, (Some("/v/d".to_owned()), Some("http://kv-1.s:2380".to_owned())), "{container}");
    }
}

#[test]
fn url_of_a_common_service_is_not_that_of_a_member() {
    let client = |urls: &str| {
        let args = json!([
            "--initial-advertise-peer-urls=http://kv-1.peers:2380",
            format!("--advertise-client-urls={urls}")
        ]);
        Definition::new(pod(json!({"args": args}), json!([])), Contents::new()).client().unwrap().to_string()
    };
    assert_eq!(client("http://kv:2379,http://kv-1.own:2379"), "http://kv-1.own:2379");
    assert_eq!(client("https://kv:3379"), "https://kv-1.peers:3379");
}

#[test]
fn password_comes_from_a_projected_secret_unless_that_is_forbidden() {
    let container = json!({"env": [{"name": "ETCD_ROOT_PASSWORD_FILE", "value": "/s/word"}], "volumeMounts": [{"name": "s", "mountPath": "/s"}]});
    let volumes = json!([{"name": "s", "projected": {"sources": [{"secret": {"name": "kv"}}]}}, {"name": "other", "secret": {"secretName": "no"}}]);
    let pod = pod(container, volumes);
    assert_eq!(Vec::from_iter(used_by(&pod)), ["secrets/kv"]);
    assert!(Definition::new(pod.clone(), contents(&[("secrets/kv", "word", "w\n")])).login().is_some());
    let denied = Definition::new(pod, [("secrets/kv".to_owned(), Err(Error::Closed))].into());
    assert!(denied.login().is_none() && denied.unread().is_some());
}

#[test]
fn stand_in_has_only_the_claims_and_no_secret_and_needs_a_claim() {
    let container = json!({
        "args": ["--data-dir=/v/d", "--wal-dir=/w"], "env": [own_name(), {"name": "ETCD_ROOT_PASSWORD", "value": "s3cret"}],
        "volumeMounts": [{"name": "w", "mountPath": "/w"}, {"name": "v", "mountPath": "/v", "subPathExpr": "$(POD)"}, {"name": "tls", "mountPath": "/tls"}],
    });
    let claim = |name: &str| json!({"name": name, "persistentVolumeClaim": {"claimName": name}});
    let manifest =
        |volumes| stand_in::manifest(&Definition::new(pod(container.clone(), volumes), Contents::new()), "l");
    let spec = &manifest(json!([claim("v"), claim("w"), {"name": "tls", "secret": {"secretName": "tls"}}]))
        .unwrap()["spec"];
    assert_eq!(
        spec["containers"][0]["volumeMounts"][0],
        json!({"name": "v", "mountPath": "/v", "subPath": "kv-1"})
    );
    assert_eq!(spec["nodeName"], "n1");
    assert!(
        spec.to_string().contains("/v:/w")
            && !spec.to_string().contains("s3cret")
            && !spec.to_string().contains("tls")
    );
    let error = manifest(json!([claim("v"), {"name": "w", "emptyDir": {}}])).unwrap_err();
    assert!(error.to_string().contains("in no PersistentVolumeClaim"), "{error}");
}

#[test]
fn substitute_has_the_name_of_the_member_and_no_hook() {
    let container = json!({"env": [own_name()], "lifecycle": {"preStop": {"exec": {}}}});
    let own = pod(container, json!([]));
    let other = Pod { json: stand_in::as_substitute(own.json.clone(), "kv-1"), wanted: None };
    assert!(own.has_hook() && !other.has_hook());
    assert_eq!(other.container()["env"], json!([{"name": "POD", "value": "kv-1"}]));
}

#[test]
fn loader_runs_a_program_from_its_input_and_leaves_it_the_rest() {
    let folder = tempfile::tempdir().unwrap();
    let (path, cat) = (folder.path().join("loader"), std::fs::read("/bin/cat").unwrap());
    std::fs::write(&path, stand_in::LOADER).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    let run = |input: &[u8]| {
        let mut child = Command::new(&path)
            .arg("cat")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdin.take().unwrap().write_all(input).unwrap();
        let output = child.wait_with_output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let input = [&cat.len().to_le_bytes()[..], &cat, b"the rest"].concat();
    assert_eq!(run(&input), "the rest");
    assert_eq!(run(&input[..100]), "the helper was not received completely\n");
}
