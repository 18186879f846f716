//! What commands such as `kubectl delete pod etcd-0` do to pods. Kubernetes creates a deleted pod again if a controller
//! owns it.

use super::{DetectedAction, DetectedEffect, PodSelection, Pods, Subject};
use crate::words::base;

/// Options whose value is the next word, and which do not matter here.
const WITH_VALUE: [&str; 17] = [
    "-f",
    "-o",
    "-c",
    "-s",
    "--context",
    "--cluster",
    "--user",
    "--kubeconfig",
    "--server",
    "--token",
    "--as",
    "--grace-period",
    "--timeout",
    "--container",
    "--output",
    "--cascade",
    "--field-manager",
];

#[derive(Default)]
struct Line<'a> {
    /// The verb, and the types and names of objects.
    names: Vec<&'a str>,
    namespace: Option<&'a str>,
    selector: Option<&'a str>,
    replicas: Option<&'a str>,
    all: bool,
    returns_early: bool,
    /// The command for a container.
    inside: &'a [String],
}

pub(super) fn effects(words: &[String]) -> Vec<DetectedAction> {
    let Some(line) = Line::read(words) else { return Vec::new() };
    let on_sets = |names, effect, left| {
        let sets = objects(names).into_iter().filter(|(kind, _)| is_set(kind)).filter_map(|(_, name)| name);
        sets.map(|name| line.action(effect, PodSelection::Set(name.to_owned(), left))).collect()
    };

    match line.names.as_slice() {
        ["delete", rest @ ..] => {
            objects(rest).into_iter().filter_map(|(kind, name)| line.deletion(kind, name)).collect()
        }
        ["scale", rest @ ..] => on_sets(
            rest,
            DetectedEffect::Stop,
            line.replicas.and_then(|number| number.parse().ok()).unwrap_or(0),
        ),
        // Kubernetes restarts one pod after another, but does not check etcd's quorum in between.
        ["rollout", "restart", rest @ ..] => on_sets(rest, DetectedEffect::Restart, 0),
        // The pods on a node may be in any namespace.
        ["drain", nodes @ ..] => {
            let pods = nodes.iter().map(|node| PodSelection::Some(format!("those on {node}")));
            pods.map(|which| Line::default().action(DetectedEffect::Restart, which)).collect()
        }
        // etcd is the first process of its pod.
        ["exec", name, ..] if sends_signal(line.inside) => {
            vec![line.action(DetectedEffect::Kill, pod(name.rsplit('/').next().unwrap_or(name)))]
        }
        _ => Vec::new(),
    }
}

impl<'a> Line<'a> {
    /// `None` if the command changes nothing.
    fn read(words: &'a [String]) -> Option<Self> {
        let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
        let mut line = Self { inside: words.get(end + 1..).unwrap_or_default(), ..Self::default() };

        let mut words = words[..end].iter().map(String::as_str);
        while let Some(word) = words.next() {
            let (option, value) =
                word.split_once('=').map_or((word, None), |(option, value)| (option, Some(value)));
            match option {
                "-n" | "--namespace" => line.namespace = value.or_else(|| words.next()),
                "-l" | "--selector" => line.selector = value.or_else(|| words.next()),
                "--replicas" => line.replicas = value.or_else(|| words.next()),
                "--dry-run" if value != Some("none") => return None,
                "--help" | "-h" => return None,
                "--wait" => line.returns_early = value == Some("false"),
                "--all" => line.all = value != Some("false"),
                _ if WITH_VALUE.contains(&word) => _ = words.next(),
                _ if option.starts_with('-') => {}
                _ => line.names.push(word),
            }
        }
        Some(line)
    }

    fn action(&self, kind: DetectedEffect, which: PodSelection) -> DetectedAction {
        let subject = Subject::Pods(Pods { which, namespace: self.namespace.map(str::to_owned) });
        DetectedAction {
            kind,
            subject,
            returns_early: self.returns_early,
            is_scheduled: false,
            keeps_files: false,
        }
    }

    fn deletion(&self, kind: &str, name: Option<&str>) -> Option<DetectedAction> {
        Some(match (kind, name) {
            ("pod" | "pods" | "po", Some(name)) => self.action(DetectedEffect::Restart, pod(name)),
            ("pod" | "pods" | "po", None) => self.action(DetectedEffect::Restart, self.selected()?),
            ("namespace" | "namespaces" | "ns", Some(_)) => {
                Line { namespace: name, returns_early: self.returns_early, ..Line::default() }
                    .action(DetectedEffect::Stop, PodSelection::All)
            }
            (_, Some(name)) if is_set(kind) => {
                self.action(DetectedEffect::Stop, PodSelection::Set(name.to_owned(), 0))
            }
            (_, None) if is_set(kind) || kind == "all" => self.action(DetectedEffect::Stop, self.selected()?),
            _ => return None,
        })
    }

    /// Only Kubernetes knows the pods of a selector. If that contains `etcd`, they count as the members.
    fn selected(&self) -> Option<PodSelection> {
        match self.selector {
            Some(text) if text.contains('$') => Some(PodSelection::Some(format!("-l {text}"))),
            Some(text) if text.contains("etcd") => Some(PodSelection::All),
            _ => self.all.then_some(PodSelection::All),
        }
    }
}

/// The type and the name of each object in `TYPE/NAME…` or `TYPE,TYPE NAME…`.
fn objects<'a>(words: &[&'a str]) -> Vec<(&'a str, Option<&'a str>)> {
    if words.iter().any(|word| word.contains('/')) {
        return words
            .iter()
            .filter_map(|word| word.split_once('/'))
            .map(|(kind, name)| (kind, Some(name)))
            .collect();
    }
    match words {
        [] => Vec::new(),
        [kinds] => kinds.split(',').map(|kind| (kind, None)).collect(),
        [kinds, names @ ..] => {
            kinds.split(',').flat_map(|kind| names.iter().map(move |name| (kind, Some(*name)))).collect()
        }
    }
}

fn is_set(kind: &str) -> bool {
    matches!(kind.split('.').next(), Some("statefulset" | "statefulsets" | "sts"))
}

fn pod(name: &str) -> PodSelection {
    if name.contains('$') {
        PodSelection::Some(name.to_owned())
    } else {
        PodSelection::Named(name.to_owned())
    }
}

fn sends_signal(command: &[String]) -> bool {
    let words =
        || command.iter().flat_map(|word| word.split(|c: char| c.is_whitespace() || ";&|()".contains(c)));
    words().any(|word| matches!(base(word), "kill" | "pkill" | "killall"))
        && !words().any(|word| matches!(word, "-0" | "-l" | "-L"))
}
