//! Secrets stay marked through templates, conditions and errors.

use crate::world::Files;
use quorate_template::{Engine, RenderContext};
use quorate_value::{Dict, Span, Str, Value, dict};

fn written(text: &str) -> Str {
    Str::written(text, Span::default())
}

fn scope() -> Dict {
    let mut scope = dict! {
        "user" => written("admin"),
        "password" => Str::new("hunter2").secret(),
        "url" => written("https://{{ user }}:{{ password }}@db1"),
        "plain" => written("{{ user }}@db1"),
        "not_trusted" => Str::new("{{ password }}"),
    };
    scope.insert("vaulted", Value::Vault(written("$VAULT;s3cret-{{ user }}")));
    let both = dict! { "name" => "x", "pass" => Str::new("hunter2").secret() };
    scope.insert("both", both);
    scope
}

fn render(text: &str) -> quorate_template::Result<Value> {
    let scope = scope();
    Engine::default().render_str(&written(text), &RenderContext::new(&scope).with_world(&Files))
}

#[test]
fn text_made_of_a_secret_is_secret() {
    for text in [
        "{{ password }}",
        "{{ url }}",
        "x{{ password }}",
        "{{ password | b64encode }}",
        "{{ password[0] }}",
        "{{ [password] | join }}",
        "{{ url.split(':') }}",
        "{{ vaulted }}",
        "{{ vaulted | upper }}",
        "{{ {'a': password} | to_json }}",
        "{% set p = password %}{{ p ~ user }}",
        "{{ both | combine({'q': 1}) }}",
        "x{{ both }}",
        "{{ both | to_json }}",
        "{{ both | to_nice_yaml }}",
        "{{ both | string | hash }}",
        "{{ both.values() | join }}",
        "{{ password.encode() }}",
    ] {
        let value = render(text).unwrap();
        assert!(value.holds_secret(), "{text}");
        assert!(!format!("{value:?}").contains("hunter2"), "{text}");
    }
}

#[test]
fn other_text_is_not_marked_as_secret() {
    for text in
        ["{{ plain }}", "{{ user }}", "{{ password | length }}", "{{ both.name }}", "{{ not_trusted }}"]
    {
        assert!(!render(text).unwrap().holds_secret(), "{text}");
    }
    // values that are only passed on keep their own marks
    let both = render("{{ both }}").unwrap();
    let secret = |key: &str| both.get(key).and_then(Value::as_text).unwrap().is_secret();
    assert!(secret("pass") && !secret("name"));
}

#[test]
fn decrypted_text_is_not_a_template() {
    assert_eq!(render("{{ vaulted }}").unwrap(), Value::from("s3cret-{{ user }}"));
    assert_eq!(render("{{ not_trusted }}").unwrap(), Value::from("{{ password }}"));
}

#[test]
fn error_messages_do_not_contain_secrets() {
    for text in [
        "{{ password + 1 }}",
        "{{ [password].index('x' ~ password) }}",
        "{{ password | from_json }}",
        "{{ 1 / (password | length - 7) }}",
        "{{ '%d' % password }}",
        "{{ password | human_to_bytes }}",
    ] {
        let error = render(text).unwrap_err();
        assert!(error.is_secret(), "{text}");
        assert!(
            !error.to_string().contains("hunter2") && !format!("{error:?}").contains("hunter2"),
            "{text}: {error}"
        );
    }
}

/// Records the forms of secrets that are reported.
#[derive(Default)]
struct RecodedSecrets(std::cell::RefCell<Vec<String>>);

/// Finds a secret by its text, and also records parsed data.
#[derive(Default)]
struct KnownSecret(RecodedSecrets);

impl quorate_template::Surroundings for KnownSecret {
    fn secrets_in(&self, text: &str) -> Vec<String> {
        text.matches("hunter2").map(str::to_owned).collect()
    }

    fn recoded(&self, secret: &str) {
        self.0.recoded(secret);
    }

    fn parsed(&self, value: &Value) {
        self.0.recoded(&quorate_value::to_json(value));
    }
}

#[test]
fn altered_secrets_and_parsed_data_are_reported() {
    let scope = scope();
    for (text, expected) in [
        ("{{ password | replace('unt', '-') }}", "h-er2"),
        ("{{ ('the user ' ~ password) | title }}", "Hunter2"),
        ("{{ 'a line with hunter2' | regex_replace('^h', 'g') }}", "gunter2"),
        ("{{ url.replace('2', '3') }}", "hunter3"),
        ("{{ 'innocent' | replace('i', 'x') }}", ""),
        ("{{ url | replace('admin', 'joe') }}", ""),
        ("{{ ('{\"token\": 1}' | from_json).token }}", r#"{"token": 1}"#),
        ("{{ ('a: {b: c}' | from_yaml).a.b }}", r#"{"a": {"b": "c"}}"#),
    ] {
        let known = KnownSecret::default();
        Engine::default().render_str(&written(text), &RenderContext::new(&scope).with_world(&known)).unwrap();
        assert_eq!(known.0.0.take().join(" "), expected, "{text}");
    }
}

impl quorate_template::Surroundings for RecodedSecrets {
    fn recoded(&self, secret: &str) {
        self.0.borrow_mut().push(secret.to_owned());
    }
}

#[test]
fn recoded_secrets_are_reported() {
    let scope = scope();
    let recoded_by = |text: &str| {
        let recoded = RecodedSecrets::default();
        Engine::default()
            .render_str(&written(text), &RenderContext::new(&scope).with_world(&recoded))
            .unwrap();
        recoded.0.take().join(" ")
    };
    for (text, expected) in [
        ("{{ password | b64encode }}", "aHVudGVyMg=="),
        ("{{ (user ~ ':' ~ password) | b64encode }}", "YWRtaW46aHVudGVyMg=="),
        ("{{ ('%s:%s' % (user, password)) | b64encode }}", "YWRtaW46aHVudGVyMg=="),
        ("{{ [user, password] | join(':') | b64encode }}", "YWRtaW46aHVudGVyMg=="),
        ("{{ url | upper }}", "HTTPS://ADMIN:HUNTER2@DB1"),
        ("{% set a %}{{ user }}:{{ password }}{% endset %}{{ a | b64encode }}", "YWRtaW46aHVudGVyMg=="),
        ("{{ both | to_json | b64encode }}", "eyJuYW1lIjogIngiLCAicGFzcyI6ICJodW50ZXIyIn0="),
        // text that merely depends on a secret is not secret
        ("{{ ('with a password' if password else 'without') | upper }}", ""),
        ("{{ user | b64encode }}{{ password }}", ""),
        ("{{ password }}{{ user | b64encode }}", ""),
        ("{{ both.name | upper }}", ""),
    ] {
        assert_eq!(recoded_by(text), expected, "{text}");
    }
}

/// A world with the files and vaults of the reference's examples.
struct Examples;

impl quorate_template::Surroundings for Examples {
    fn lookup(
        &self,
        call: &quorate_template::LookupCall,
        _: &dyn quorate_template::Caller,
    ) -> Option<quorate_template::Result<Vec<Value>>> {
        let name = call.terms[0].as_str()?;
        let text = if name.ends_with(".ini") { "[main]\nport = 2379\n" } else { "a,10.10.10.10" };
        Some(Ok(vec![Value::Str(Str::new(text).secret())]))
    }

    fn encrypt(&self, request: &quorate_template::EncryptRequest<'_>) -> quorate_template::Result<String> {
        Ok(format!("$ANSIBLE_VAULT;1.1;AES256\n{}", request.plain))
    }

    fn decrypt_with(&self, vaulted: &str, _: &str, _: Option<&str>) -> quorate_template::Result<Str> {
        Ok(Str::new(vaulted).secret())
    }
}

/// Renders the reference's examples with all text marked as secret, and checks that all text in the results is secret.
#[test]
fn every_filter_keeps_secrets_secret() {
    let examples = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../src/cli/doc/examples.txt");
    let examples = std::fs::read_to_string(examples).unwrap();
    let mut untested: std::collections::BTreeSet<&str> =
        quorate_template::filter_names().into_iter().collect();
    let mut lost = Vec::new();
    for line in examples.lines().filter_map(|line| line.strip_prefix("filter ")) {
        let [name, expression, _] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let mut scope = Dict::new();
        let mut template = String::new();
        for (at, part) in expression.split('\'').enumerate() {
            if at % 2 == 0 {
                template.push_str(part);
            } else {
                let text = Str::new(&part.replace("\\n", "\n").replace("\\\\", "\\")).secret();
                scope.insert(format!("text{at}"), text);
                template.push_str(&format!("text{at}"));
            }
        }
        // these examples have no text to mark, or need the controller's files
        if scope.is_empty() || matches!(name, "fileglob" | "realpath") {
            continue;
        }
        untested.remove(name);
        let context = RenderContext::new(&scope).with_world(&Examples);
        match Engine::default().render_str(&written(&format!("{{{{ {template} }}}}")), &context) {
            Ok(value) if all_secret(&value) => {}
            Ok(_) => lost.push(format!("{template} loses the mark")),
            Err(error) => lost.push(format!("{template}: {error}")),
        }
    }
    assert!(lost.is_empty(), "{}", lost.join("\n"));
    // filters for numbers, lists of numbers, or files
    assert!(untested.len() < 40, "{untested:?}");
    for name in ["b64encode", "hash", "join", "regex_replace", "replace", "to_json", "upper", "urlencode"] {
        assert!(!untested.contains(name), "{name}");
    }
}

/// Numbers, booleans, dates and keys have no marks.
fn all_secret(value: &Value) -> bool {
    match value {
        Value::Str(text) => text.is_secret() || text.is_empty(),
        Value::List(items) => items.iter().all(all_secret),
        Value::Dict(entries) => entries.values().all(all_secret),
        _ => true,
    }
}
