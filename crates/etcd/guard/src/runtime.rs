//! Commands that may stop a member's container without its name: kubeadm, and the tools of container runtimes.
//!
//! In: the commands of a script on the host of a static pod or a container. Out: their possible effects on the member.
//!
//! **Invariant:** a container that is given by its ID, or comes from another command, may be the member's, unless the
//! script selects containers by a name that the member's cannot have.
//!
//! Not here: containers that a command names ([`shell`](super::shell)).

use super::files::MemberFiles;
use super::shell::DetectedAction;
use super::words::{SimpleCommand, has_option};
use quorate_planner::Runtime;

/// The possible effects. `runtime` is the member's `etcd_runtime`, and `container` the name of its container.
pub(super) fn of_commands(
    commands: &[SimpleCommand],
    files: &MemberFiles,
    runtime: Runtime,
    container: &str,
) -> Vec<DetectedAction> {
    let tools = runtime.container_tools();
    if tools.is_empty() {
        return Vec::new();
    }
    let commands = || commands.iter().filter(|command| !command.is_text);
    let selects_others = selects_others(commands(), container);
    let manifest = files.manifest.to_string();
    let effect = |command: &SimpleCommand| match command.program() {
        ("kubeadm", words) if files.is_static_pod => kubeadm(words, files),
        (tool, _) if tools.contains(&tool) => {
            let is_signal = command.words.iter().any(|word| word == "kill");
            (stops_unnamed(command) && !selects_others)
                .then(|| DetectedAction::possible_stop(&manifest, is_signal))
        }
        (tool @ ("pkill" | "killall" | "systemctl" | "rm"), words) => {
            const PARTS: [&str; 7] = [
                "containerd-shim",
                "conmon",
                "kubepods",
                "cri-containerd-",
                "/run/containerd",
                "/var/lib/containerd",
                "/var/lib/docker",
            ];
            let is_part = |word: &String| match tool {
                "rm" => PARTS.contains(&word.trim_end_matches(['/', '*'])),
                _ => PARTS.iter().any(|part| word.contains(part)),
            };
            let stops = tool != "systemctl"
                || words.iter().any(|it| matches!(it.as_str(), "stop" | "kill" | "restart"));
            (stops && words.iter().any(is_part))
                .then(|| DetectedAction::possible_stop(&manifest, tool != "rm"))
        }
        _ => None,
    };
    commands().filter_map(effect).collect()
}

fn kubeadm(words: &[String], files: &MemberFiles) -> Option<DetectedAction> {
    let has = |name: &str| words.iter().any(|word| word == name);
    let skips_etcd = words.windows(2).any(|pair| pair[0] == "--skip-phases" && pair[1].contains("etcd"))
        || words.iter().any(|word| word.starts_with("--skip-phases=") && word.contains("etcd"));
    if has("--dry-run") || has("--help") || has("-h") || has("help") || has("config") {
        return None;
    }
    let phase = words.iter().skip_while(|word| *word != "phase").nth(1).map(String::as_str);
    let writes_manifest =
        |is_later| Some(DetectedAction::possible_stop(&files.manifest.to_string(), is_later));
    let verb = words.iter().find(|word| matches!(word.as_str(), "reset" | "upgrade" | "init" | "join"))?;
    match (verb.as_str(), phase) {
        ("reset", Some("preflight")) => None,
        ("reset", _) => Some(DetectedAction::path(&files.data.first()?.to_string())),
        ("upgrade", _) if has("plan") || has("diff") || has("--etcd-upgrade=false") => None,
        // kubeadm itself waits for the new pod
        ("upgrade", None | Some("control-plane")) => writes_manifest(false),
        ("init" | "join", None | Some("etcd" | "etcd-join" | "control-plane-join")) if !skips_etcd => {
            writes_manifest(true)
        }
        _ => None,
    }
}

/// Whether a command of a container runtime stops containers whose names it does not show.
fn stops_unnamed(command: &SimpleCommand) -> bool {
    const VERBS: [&str; 17] = [
        "stop",
        "stopp",
        "kill",
        "restart",
        "pause",
        "checkpoint",
        "down",
        "rm",
        "rmp",
        "remove",
        "delete",
        "del",
        "exec",
        "run",
        "logs",
        "inspect",
        "ps",
    ];
    let (tool, words) = command.program();
    let Some(at) = words.iter().position(|word| VERBS.contains(&word.as_str())) else { return false };
    let (before, mut operands) = (&words[..at], &words[at + 1..]);
    let is_other_kind = |word: &String| {
        matches!(word.as_str(), "image" | "images" | "i" | "volume" | "network" | "content" | "leases")
    };
    let stops = match words[at].as_str() {
        _ if before.iter().any(is_other_kind) => false,
        "run" | "logs" | "inspect" | "ps" => false,
        "exec" => {
            let mut inner = operands.iter().flat_map(|word| word.split_whitespace());
            let kills = inner.any(|word| matches!(word, "kill" | "pkill" | "killall"));
            // the member's own name counts, too: etcd is the first process of its container
            return kills && (matches!(tool, "crictl" | "ctr") || operands.iter().any(|word| word == "etcd"));
        }
        // without force, only containers that have ended are removed
        "rm" | "rmp" | "remove" | "delete" | "del" => has_option(operands, &['f'], "force"),
        _ => true,
    };
    if let [option, _, rest @ ..] = operands
        && matches!(option.as_str(), "-t" | "--time" | "--timeout" | "-s" | "--signal")
    {
        operands = rest;
    }
    let mut names = operands.iter().filter(|word| !word.starts_with('-')).peekable();
    let is_unknown =
        |name: &String| name.contains('$') || name.chars().all(|c| c.is_ascii_hexdigit()) && name.len() > 2;
    let takes_ids = matches!(tool, "crictl" | "ctr" | "runc" | "crun");
    stops && (takes_ids || command.has_more_arguments || names.peek().is_none() || names.any(is_unknown))
}

/// Whether the script selects containers by name, and the member's container has none of these names.
fn selects_others<'a>(commands: impl Iterator<Item = &'a SimpleCommand>, container: &str) -> bool {
    let own = format!("k8s_etcd_etcd- kube-system {container} running ready up");
    let mut names = Vec::new();
    for command in commands {
        let (program, words) = command.program();
        let mut words = words.iter().map(String::as_str);
        if program.ends_with("grep") && command.is_piped {
            if has_option(&command.words, &['v'], "invert-match") {
                continue;
            }
            names.extend(words.find(|word| !word.starts_with('-')));
        } else if program == "for" {
            names.extend(words.skip(2).filter(|word| !word.contains('$')));
        } else {
            while let Some(word) = words.next() {
                names.extend(if word == "--name" {
                    words.next()
                } else {
                    word.split_once("name=").map(|it| it.1)
                });
            }
        }
    }
    let is_other = |name: &str| {
        let name = name.trim_matches(['^', '$', '*', '.', '/']).to_lowercase();
        let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'));
        is_plain
            && !name.chars().all(|c| c.is_ascii_hexdigit())
            && !name.contains("etcd")
            && !own.contains(&name)
    };
    !names.is_empty() && names.iter().flat_map(|name| name.split('|')).all(is_other)
}
