//! `plan --as-shell`: prints equivalent shell commands for each host, for emergencies in which only ssh is left.
//!
//! In: the planned changes, and the module calls that make them. Out: a script for each host, to be read before it is
//! run.
//!
//! **Invariant:** a change without a shell equivalent is in a comment that begins with `# NOT SCRIPTED`, and the script
//! waits there until the user has made it by hand, because later commands may depend on it. The script contains no
//! secrets: the comment names the variable or the file that has them. Text of hosts is quoted, or part of a comment of
//! one line.

use indexmap::IndexMap;
use quorate_journal::forecast::{ExpectedStatus, PlanItem, PlannedCall};
use quorate_playbook::playbook::short_name;
use quorate_report::display;
use quorate_system::shlex;
use quorate_value::{Dict, Value, raw, str_of};
use sha2::{Digest as _, Sha256};

/// The script of a whole plan, with a part for each host.
pub(super) fn script(items: &[(PlanItem, Vec<PlannedCall>)]) -> String {
    let mut hosts: IndexMap<String, Vec<String>> = IndexMap::new();
    for (item, calls) in items {
        if !matches!(item.outlook, ExpectedStatus::Change | ExpectedStatus::Unknown) {
            continue;
        }
        for call in calls {
            let host = call.delegated.clone().unwrap_or_else(|| item.key.host.clone());
            if item.outlook == ExpectedStatus::Change && !call.changes {
                continue;
            }
            let mut lines = vec![comment(&format!("{}  [{}]  {}", item.title, item.module, item.key.place))];
            if item.outlook == ExpectedStatus::Unknown {
                lines.push("# it is unknown whether this changes anything".into());
            }
            match commands(call, item) {
                Ok(commands) => {
                    lines.extend(commands.into_iter().map(|line| become_(call.become_.as_deref(), &line)));
                }
                Err(why) => {
                    lines.push(comment(&format!("NOT SCRIPTED: {why}")));
                    if item.outlook == ExpectedStatus::Change || runs_command(call) {
                        lines.push(format!(
                            "by_hand {}",
                            quoted(&one_line(&format!("{}: {why}", item.title)))
                        ));
                        let after = ownership_of_copy(call);
                        lines.extend(after.iter().map(|line| become_(call.become_.as_deref(), line)));
                    }
                }
            }
            let part = hosts.entry(host).or_default();
            // a task that runs once for all hosts is listed once
            if !part.contains(&lines.join("\n")) {
                part.push(lines.join("\n"));
            }
        }
    }
    if hosts.is_empty() {
        return "# nothing would change".into();
    }
    let mut out = String::from(
        "# Read this script before you run any part of it. Across hosts, keep the order of the playbook:\n# stop only one member of a cluster at a time, and wait until it is healthy again.\n",
    );
    for (host, parts) in hosts {
        let waits = if parts.iter().any(|part| part.contains("\nby_hand ")) { BY_HAND } else { "" };
        // in parentheses, a shell reads the whole part before it runs it, and a failure ends the part, not the user's
        // shell
        out.push_str(&format!(
            "\n##### {}\n(\nset -eu\n{waits}",
            if host == "*" { "any one host, for all hosts".to_owned() } else { one_line(&host) }
        ));
        for part in parts {
            out.push_str(&format!("{part}\n"));
        }
        out.push_str(")\n");
    }
    out
}

/// A shell function that waits until the user has made a change by hand.
const BY_HAND: &str = "by_hand() { printf 'Do this by hand, then press Enter (Ctrl-C stops the script): %s\\n' \"$1\" >&2; read -r _ </dev/tty; }\n";

/// Text without line ends and other control characters.
fn one_line(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

fn comment(text: &str) -> String {
    format!("# {}", one_line(text))
}

/// A path as an argument. One that begins with `-` is not taken for an option.
fn path_of(path: &str) -> String {
    if path.starts_with('-') { quoted(&format!("./{path}")) } else { quoted(path) }
}

/// Why the script has no commands for a task. The user has to do the task by hand.
#[derive(Debug, thiserror::Error)]
enum NotScripted {
    #[error("`no_log` hides the task")]
    Hidden,
    /// `target` and `place` are empty, or begin with their separator.
    #[error("the task needs a secret{target}, which a plan does not show{place}")]
    Secret { target: String, place: String },
    #[error("{0} contains masked text, which a plan does not show")]
    Masked(String),
    #[error("the arguments depend on the results of earlier tasks")]
    UnknownArguments,
    #[error("the argument `{0}` is not known")]
    UnknownArgument(String),
    #[error("whether a container or a manifest must be created again depends on earlier results")]
    UnknownProcess,
    #[error("the plan does not contain the new content of {0}")]
    UnknownContent(String),
    #[error("the plan does not contain the changes of {0}")]
    UnknownChanges(String),
    #[error("the last line of {0} changes: see the plan")]
    LastLine(String),
    #[error("copy the file {src} from the controller to {path}, for example with scp")]
    Copy { src: String, path: String },
    #[error("`{0}` is an option, not a name")]
    OptionAsName(String),
    #[error(transparent)]
    Quotes(#[from] shlex::SplitError),
    #[error("the text contains a NUL character, which a shell cannot handle")]
    Nul,
    #[error("`{0}` depends on the state of the cluster: use etcdctl by hand, one member at a time")]
    ClusterModule(String),
    #[error("`{0}` has no shell equivalent")]
    OtherModule(String),
    #[error("the task has no shell equivalent")]
    NoCommands,
}

/// The name of a unit, a package or a user as an argument. No such name begins with `-`, so one that does is an error.
fn name_of(name: &str) -> Result<String, NotScripted> {
    if name.starts_with('-') { Err(NotScripted::OptionAsName(name.to_owned())) } else { Ok(quoted(name)) }
}

/// Whether output would show this character in another form, so that it cannot be in the script as it is. NUL is left
/// to [`NotScripted::Nul`].
fn needs_printf(c: char) -> bool {
    c != '\0' && (!display::is_printable(c) || raw::byte_of(c).is_some())
}

/// A text as one word of the shell, with only printable characters: `printf` creates the others.
fn quoted(text: &str) -> String {
    if !text.contains(needs_printf) {
        return shlex::quote(text);
    }
    let mut word = String::new();
    for part in text.split_inclusive(needs_printf) {
        let plain = part.trim_end_matches(needs_printf);
        if !plain.is_empty() {
            word += &shlex::quote(plain);
        }
        if let Some(c) = part[plain.len()..].chars().next() {
            let bytes = raw::byte_of(c).map_or_else(|| c.to_string().into_bytes(), |byte| vec![byte]);
            let escapes: String = bytes.iter().map(|byte| format!("\\{byte:03o}")).collect();
            word += &format!("\"$(printf '{escapes}')\"");
        }
    }
    word
}

fn joined(words: &[String]) -> String {
    words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")
}

/// Whether the task runs a command, whose effect a plan cannot know.
fn runs_command(call: &PlannedCall) -> bool {
    matches!(short_name(&call.module), "command" | "shell" | "raw" | "script")
}

/// A line as one simple command, which a program such as `sudo` or `env` can run.
fn simple_command(line: &str) -> String {
    let compound = line.starts_with('(') || line.contains(" || ");
    if compound { format!("sh -c {}", quoted(line)) } else { line.to_owned() }
}

/// A command that another user runs, with sudo. Its here-document stays outside: the shell that reads the script reads
/// it.
fn become_(user: Option<&str>, line: &str) -> String {
    let Some(user) = user else { return line.to_owned() };
    let flag = if user == "root" { String::new() } else { format!("-u {} ", quoted(user)) };
    format!("sudo {flag}{}", simple_command(line))
}

struct Args<'a>(&'a Dict);

impl Args<'_> {
    fn text(&self, names: &[&str]) -> Option<String> {
        names.iter().find_map(|name| self.0.get(name)).filter(|value| !value.is_null()).map(str_of)
    }

    fn need(&self, names: &[&str]) -> Result<String, NotScripted> {
        self.text(names).ok_or_else(|| NotScripted::UnknownArgument(names[0].to_owned()))
    }

    fn flag(&self, name: &str) -> bool {
        self.0.get(name).and_then(Value::to_bool_loose).unwrap_or(false)
    }

    fn list(&self, names: &[&str]) -> Vec<String> {
        match names.iter().find_map(|name| self.0.get(name)) {
            Some(Value::List(items)) => items.iter().map(str_of).collect(),
            Some(Value::Null) | None => Vec::new(),
            Some(one) => str_of(one).split(',').map(|word| word.trim().to_owned()).collect(),
        }
    }
}

/// An owner or a mode as an argument before a path. Both may begin with `-`.
fn operand(word: &str) -> String {
    if word.starts_with('-') { format!("-- {}", quoted(word)) } else { quoted(word) }
}

fn ownership(args: &Args<'_>, path: &str) -> Vec<String> {
    let mut out = Vec::new();
    let path = path_of(path);
    let deep = if args.flag("recurse") { "-R " } else { "" };
    match (args.text(&["owner"]), args.text(&["group"])) {
        (Some(owner), Some(group)) => {
            out.push(format!("chown {deep}{} {path}", operand(&format!("{owner}:{group}"))));
        }
        (Some(owner), None) => out.push(format!("chown {deep}{} {path}", operand(&owner))),
        (None, Some(group)) => out.push(format!("chgrp {deep}{} {path}", operand(&group))),
        (None, None) => {}
    }
    if let Some(mode) = args.0.get("mode") {
        let mode = match mode {
            Value::Int(number) => format!("{number:04o}"),
            other => str_of(other),
        };
        if mode != "preserve" {
            out.push(format!("chmod {deep}{} {path}", operand(&mode)));
        }
    }
    out
}

/// The commands that set owner and mode of a file that the user copies by hand.
fn ownership_of_copy(call: &PlannedCall) -> Vec<String> {
    let args = Args(&call.args);
    let copied = matches!(short_name(&call.module), "copy" | "template") && !call.hidden;
    let path =
        args.text(&["dest"]).filter(|path| copied && !quorate_playbook::secrets::contains_secret(path));
    path.map_or_else(Vec::new, |path| ownership(&args, &path))
}

/// The command that writes a file: with a here-document, or with `printf` if the last line has no line end.
fn write_command(path: &str, content: &str) -> String {
    if !content.is_empty() && !content.ends_with('\n') {
        return format!("(printf %s {} >{})", quoted(content), path_of(path));
    }
    here_document(&format!("tee {} >/dev/null", path_of(path)), content)
}

/// A command with `text` as its standard input. `text` must be empty or end with a line end.
fn here_document(command: &str, text: &str) -> String {
    if text.contains(needs_printf) {
        return format!("(printf %s {} | {command})", quoted(text));
    }
    let mut end = "END".to_owned();
    while text.lines().any(|line| line == end) {
        end.push('_');
    }
    format!("{command} <<'{end}'\n{text}{end}")
}

/// The content of a new file, from its difference. `None` if the file exists: then the difference only has the parts
/// that change.
fn content_of(diff: &str) -> Option<String> {
    let mut out = String::new();
    let mut whole = false;
    for line in diff.split_terminator('\n') {
        if let Some(place) = line.strip_prefix("@@ ") {
            if !place.starts_with("-0,0 ") {
                return None;
            }
            whole = true;
        } else if let Some(text) = line.strip_prefix('+').filter(|_| whole) {
            out.push_str(text);
            out.push('\n');
        } else if whole && line.starts_with('\\') {
            // "\ No newline at end of file"
            out.pop();
        }
    }
    whole.then_some(out)
}

/// The commands that apply a difference to a file. First, they check that the affected lines are as they were when the
/// plan was made, then `sed` changes them. (`patch` is missing on many hosts.) `None` if `sed` cannot make the change.
fn edit_commands(diff: &str, path: &str) -> Option<Vec<String>> {
    let (mut before, mut places, mut edits) = (String::new(), Vec::new(), String::new());
    let mut lines = diff[diff.find("@@ ")?..].split_terminator('\n').peekable();
    while let Some(line) = lines.next() {
        let (first, count) = old_lines(line)?;
        let (mut after, mut only_added) = (Vec::new(), true);
        while let Some(line) = lines.next_if(|line| !line.starts_with("@@ ")) {
            // an empty line has no mark, so it comes after the difference
            let Some((mark, text)) = line.split_at_checked(1) else { continue };
            // the last line has no line end, but `sed` would write one
            if mark == "\\" {
                return None;
            }
            if matches!(mark, " " | "-") {
                only_added = false;
                before.push_str(text);
                before.push('\n');
            }
            if matches!(mark, " " | "+") {
                after.push(text.replace('\\', "\\\\"));
            }
        }
        let text = after.join("\\\n");
        let last = first + count.saturating_sub(1);
        if only_added {
            let place = if first == 0 { "1i".to_owned() } else { format!("{first}a") };
            edits.push_str(&format!("{place}\\\n{text}\n"));
        } else {
            places.push(format!("{first},{last}p"));
            if after.is_empty() {
                edits.push_str(&format!("{first},{last}d\n"));
            } else {
                edits.push_str(&format!("{first},{last}c\\\n{text}\n"));
            }
        }
    }
    let file = path_of(path);
    let mut commands = Vec::new();
    if !places.is_empty() {
        let digest = quorate_value::hex(&Sha256::digest(&before));
        let other = quoted(&format!("{} has changed since the plan was made", one_line(path)));
        commands.push(format!(
            "(sed -n '{}' {file} | sha256sum | grep -q ^{digest} || {{ echo {other} >&2; exit 1; }})",
            places.join(";")
        ));
    }
    commands.push(here_document(&format!("sed -i -f - {file}"), &edits));
    Some(commands)
}

/// The first old line and the number of old lines in the header of a hunk: 3 and 7 in `@@ -3,7 +3,8 @@`.
fn old_lines(header: &str) -> Option<(usize, usize)> {
    let old = header.strip_prefix("@@ -")?.split(' ').next()?;
    let (first, count) = old.split_once(',').unwrap_or((old, "1"));
    Some((first.parse().ok()?, count.parse().ok()?))
}

/// The commands that start or stop a member: its unit or its container. A container that may have to be created is an
/// error.
fn member_process(given: &Dict, args: &Args<'_>) -> Result<Vec<String>, NotScripted> {
    let process = given.get("process").and_then(Value::as_dict);
    let text =
        |name: &str| process.and_then(|process| process.get(name)).filter(|v| !v.is_null()).map(str_of);
    let runtime = text("runtime").unwrap_or_else(|| "systemd".into());
    let name = name_of(&text("name").unwrap_or_else(|| "etcd".into()))?;
    let state = args.need(&["state"])?;
    let verb = match state.as_str() {
        "started" => "start",
        "restarted" => "restart",
        _ => "stop",
    };
    let kills = verb == "stop" && given.get("kill").and_then(Value::to_bool_loose) == Some(true);
    match runtime.as_str() {
        "systemd" => {
            let enabled = given.get("enabled").and_then(Value::to_bool_loose);
            let mut lines: Vec<String> = Vec::new();
            match enabled.or((state == "absent").then_some(false)) {
                Some(true) => lines.push(format!("systemctl enable {name}")),
                Some(false) => lines.push(format!("systemctl disable {name}")),
                None => {}
            }
            lines.extend(kills.then(|| format!("systemctl kill --signal=KILL {name} || true")));
            lines.push(format!("systemctl {verb} {name}"));
            Ok(lines)
        }
        "podman" | "docker" if kills && state == "stopped" => {
            Ok(vec![format!("{runtime} kill {name} || true"), format!("{runtime} stop {name}")])
        }
        "podman" | "docker" if state == "absent" => Ok(vec![format!("{runtime} rm -f {name}")]),
        "podman" | "docker" if state != "started" => Ok(vec![format!("{runtime} {verb} -t 60 {name}")]),
        _ => Err(NotScripted::UnknownProcess),
    }
}

fn commands(call: &PlannedCall, item: &PlanItem) -> Result<Vec<String>, NotScripted> {
    if call.hidden {
        return Err(NotScripted::Hidden);
    }
    let module = short_name(&call.module);
    let module = module.strip_prefix("quorate.etcd.").unwrap_or(module);
    // the commands for other modules do not depend on the environment
    let needs_environment =
        matches!(module, "command" | "shell" | "package" | "apt" | "dnf" | "yum" | "get_url");
    if let Some(sources) =
        call.secret.as_ref().or(call.environment_secret.as_ref().filter(|_| needs_environment))
    {
        let text = |names: &[&str]| {
            let found = names.iter().find_map(|name| call.args.get(name)).map(str_of);
            found.filter(|text| !quorate_playbook::secrets::contains_secret(text))
        };
        let target = text(&["dest", "path"]).map_or_else(String::new, |path| format!(" for {path}"));
        let file = text(&["src"]).map(|src| format!("the file {src} on this computer"));
        let places: Vec<&str> = sources.iter().chain(&file).map(String::as_str).collect();
        let place = if places.is_empty() {
            String::new()
        } else {
            format!("; the secret is in {}", places.join(", "))
        };
        return Err(NotScripted::Secret { target, place });
    }
    let (args, diff) = (Args(&call.args), call.diff.as_str());
    // secrets in a difference are masked, so the file would get wrong content, and its digest would not match
    if diff.contains(quorate_playbook::secrets::STARS)
        || args.text(&["content"]).is_some_and(|text| text.contains(quorate_playbook::secrets::STARS))
    {
        let target = args.text(&["dest", "path"]).unwrap_or_default();
        return Err(NotScripted::Masked(target));
    }
    let needs_no_content = matches!(
        module,
        "command" | "shell" | "raw" | "service" | "systemd" | "systemd_service" | "etcd_service"
    ) || (module == "file"
        && matches!(args.text(&["state"]).as_deref(), Some("absent" | "directory" | "link")));
    if item.outlook == ExpectedStatus::Unknown && !needs_no_content {
        return Err(NotScripted::UnknownArguments);
    }
    let mut out = Vec::new();
    match module {
        "command" | "shell" | "raw" => {
            let argv = args.list(&["argv"]);
            let shell = args.text(&["executable"]).map_or_else(|| "sh".to_owned(), |shell| path_of(&shell));
            let mut line = match (module, argv.as_slice()) {
                ("command", []) => joined(&shlex::split(&args.need(&["_raw_params", "cmd"])?)?),
                ("command", words) => joined(words),
                (_, []) => format!("{shell} -c {}", quoted(&args.need(&["_raw_params", "cmd"])?)),
                (_, words) => format!("{shell} -c {}", quoted(&joined(words))),
            };
            if let Some(mut input) = args.text(&["stdin"]) {
                if call.args.get("stdin_add_newline").and_then(Value::to_bool_loose) != Some(false) {
                    input.push('\n');
                }
                line = format!("(printf %s {} | {line})", quoted(&input));
            }
            if let Some(dir) = args.text(&["chdir"]) {
                line = format!("sh -c {}", quoted(&format!("cd {} && {line}", quoted(&dir))));
            }
            match (args.text(&["creates"]), args.text(&["removes"])) {
                (Some(path), _) => line = format!("test -e {} || {line}", quoted(&path)),
                (None, Some(path)) => line = format!("test ! -e {} || {line}", quoted(&path)),
                (None, None) => {}
            }
            out.push(line);
        }
        "copy" | "template" => {
            let path = args.need(&["dest"])?;
            let content = args.text(&["content"]).or_else(|| content_of(diff));
            match content {
                Some(content) => out.push(write_command(&path, &content)),
                None if diff.contains("@@ ") => match edit_commands(diff, &path) {
                    Some(lines) => out.extend(lines),
                    None => return Err(NotScripted::LastLine(path)),
                },
                None if diff.is_empty() && module == "copy" => {
                    let src = args.need(&["src"])?;
                    return Err(NotScripted::Copy { src, path });
                }
                None => return Err(NotScripted::UnknownContent(path)),
            }
            out.extend(ownership(&args, &path));
        }
        "file" => {
            let path = args.need(&["path", "dest", "name"])?;
            match args.text(&["state"]).unwrap_or_else(|| "file".into()).as_str() {
                "directory" => out.push(format!("mkdir -p {}", path_of(&path))),
                "absent" => out.push(format!("rm -rf {}", path_of(&path))),
                "touch" => out.push(format!("touch {}", path_of(&path))),
                "link" => out.push(format!("ln -sfn {} {}", path_of(&args.need(&["src"])?), path_of(&path))),
                "hard" => out.push(format!("ln -f {} {}", path_of(&args.need(&["src"])?), path_of(&path))),
                _ => {}
            }
            out.extend(ownership(&args, &path));
        }
        "service" | "systemd" | "systemd_service" => {
            if args.flag("daemon_reload") {
                out.push("systemctl daemon-reload".into());
            }
            if let Some(unit) = args.text(&["name", "service", "unit"]) {
                let unit = name_of(&unit)?;
                match args.0.get("enabled").and_then(Value::to_bool_loose) {
                    Some(true) => out.push(format!("systemctl enable {unit}")),
                    Some(false) => out.push(format!("systemctl disable {unit}")),
                    None => {}
                }
                match args.0.get("masked").and_then(Value::to_bool_loose) {
                    Some(true) => out.push(format!("systemctl mask {unit}")),
                    Some(false) => out.push(format!("systemctl unmask {unit}")),
                    None => {}
                }
                let verb = match args.text(&["state"]).as_deref() {
                    Some("started") => Some("start"),
                    Some("stopped") => Some("stop"),
                    Some("restarted") => Some("restart"),
                    Some("reloaded") => Some("reload"),
                    _ => None,
                };
                out.extend(verb.map(|verb| format!("systemctl {verb} {unit}")));
            }
        }
        "etcd_service" => out.extend(member_process(&call.args, &args)?),
        "etcd_volume"
            if args.need(&["action"])? == "empty" && args.text(&["log"]).is_none_or(|log| log.is_empty()) =>
        {
            let data = path_of(&args.need(&["data"])?);
            out.push(format!(
                "{{ to={data}.purged-$(date -u +%Y%m%dT%H%M%SZ); [ ! -e {data}/member ] || {{ mkdir -m 700 \"$to\" && mv {data}/member \"$to\"; }}; }}"
            ));
        }
        "package" | "apt" | "dnf" | "yum" => {
            let names = args.list(&["name", "pkg", "package"]);
            let names = names.iter().map(|name| name_of(name)).collect::<Result<Vec<_>, _>>()?.join(" ");
            let absent = matches!(args.text(&["state"]).as_deref(), Some("absent" | "removed"));
            if args.flag("update_cache") && module == "apt" {
                out.push("apt-get update".into());
            }
            if !names.is_empty() {
                out.push(match (module, absent) {
                    ("apt", true) => format!("apt-get remove -y {names}"),
                    ("apt", false) => format!("apt-get install -y {names}"),
                    ("package", true) => format!("(apt-get remove -y {names} || dnf remove -y {names})"),
                    ("package", false) => format!("(apt-get install -y {names} || dnf install -y {names})"),
                    (_, true) => format!("dnf remove -y {names}"),
                    (_, false) => format!("dnf install -y {names}"),
                });
            }
        }
        "user" => {
            let name = name_of(&args.need(&["name", "user"])?)?;
            if args.text(&["state"]).as_deref() == Some("absent") {
                out.push(format!("userdel {name}"));
            } else {
                let home = args.0.get("create_home").or_else(|| args.0.get("createhome"));
                let without = home.and_then(Value::to_bool_loose) == Some(false);
                let mut line = format!("useradd {}", if without { "-M" } else { "-m" });
                for (flag, names) in
                    [("-u", "uid"), ("-g", "group"), ("-d", "home"), ("-s", "shell"), ("-c", "comment")]
                {
                    if let Some(value) = args.text(&[names]) {
                        line.push_str(&format!(" {flag} {}", quoted(&value)));
                    }
                }
                if args.flag("system") {
                    line.push_str(" -r");
                }
                let groups = args.list(&["groups"]).join(",");
                if !groups.is_empty() {
                    line.push_str(&format!(" -G {}", quoted(&groups)));
                }
                out.push(format!("(id -u {name} >/dev/null 2>&1 || {line} {name})"));
            }
        }
        "group" => {
            let name = name_of(&args.need(&["name"])?)?;
            out.push(if let Some("absent") = args.text(&["state"]).as_deref() {
                format!("groupdel {name}")
            } else {
                let gid = args.text(&["gid"]).map_or_else(String::new, |gid| format!(" -g {}", quoted(&gid)));
                format!("(getent group {name} >/dev/null || groupadd{gid} {name})")
            });
        }
        "get_url" => {
            let (url, path) = (args.need(&["url"])?, args.need(&["dest"])?);
            out.push(format!("curl -fsSL -o {} {}", path_of(&path), name_of(&url)?));
            out.extend(ownership(&args, &path));
        }
        "unarchive" if args.flag("remote_src") => {
            let (src, dest) = (args.need(&["src"])?, args.need(&["dest"])?);
            out.push(format!("tar -C {} -xf {}", path_of(&dest), path_of(&src)));
        }
        "hostname" => out.push(format!("hostnamectl set-hostname {}", name_of(&args.need(&["name"])?)?)),
        "sysctl" => {
            let (name, value) = (args.need(&["name"])?, args.need(&["value"])?);
            out.push(format!("sysctl -w {}", name_of(&format!("{name}={value}"))?));
        }
        "lineinfile" | "blockinfile" | "replace" | "ini_file" => {
            let path = args.need(&["path", "dest"])?;
            // `sed` cannot add lines to a file that is empty or does not exist
            if let Some(content) = content_of(diff) {
                let folder =
                    path.rsplit_once('/').map(|(folder, _)| folder).filter(|folder| !folder.is_empty());
                out.extend(folder.map(|folder| format!("mkdir -p {}", path_of(folder))));
                out.push(write_command(&path, &content));
            } else {
                out.extend(
                    edit_commands(diff, &path).ok_or_else(|| NotScripted::UnknownChanges(path.clone()))?,
                );
            }
            out.extend(ownership(&args, &path));
        }
        "wait_for" | "pause" | "debug" | "set_fact" => {}
        other if other.starts_with("etcd_") => {
            return Err(NotScripted::ClusterModule(other.to_owned()));
        }
        other => return Err(NotScripted::OtherModule(other.to_owned())),
    }
    if out.is_empty() {
        return Err(NotScripted::NoCommands);
    }
    if needs_environment && !call.environment.is_empty() {
        let pairs = call.environment.iter().map(|(name, value)| name_of(&format!("{name}={value}")));
        let pairs = pairs.collect::<Result<Vec<_>, _>>()?.join(" ");
        out = out.iter().map(|line| format!("env {pairs} {}", simple_command(line))).collect();
    }
    if out.iter().any(|line| line.contains('\0')) {
        return Err(NotScripted::Nul);
    }
    Ok(out)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_journal::forecast::PlanKey;
    use quorate_value::{Str, dict};

    fn call(module: &str, args: Dict, diff: &str) -> PlannedCall {
        let secret = args.values().any(Value::holds_secret).then(|| vec!["`word` (vault.yml:1:1)".into()]);
        PlannedCall {
            module: module.into(),
            secret,
            environment: Vec::new(),
            environment_secret: None,
            args,
            become_: None,
            delegated: None,
            hidden: false,
            nth: 0,
            changes: true,
            diff: diff.into(),
            after: quorate_journal::forecast::PlannedContent::Unknown,
        }
    }

    fn item(title: &str, diff: &str) -> PlanItem {
        let key = PlanKey { host: "a".into(), play: 1, place: "p.yml:3:5".into(), handler: false, nth: 0 };
        PlanItem {
            key,
            title: title.into(),
            module: "copy".into(),
            outlook: ExpectedStatus::Change,
            diff: diff.into(),
            before: None,
            after: None,
        }
    }

    /// The shell must not run names from a host as commands, or take them for options.
    #[test]
    fn text_of_hosts_is_not_run() {
        let odd = "x\ntouch /tmp/pwned\r; $(id) `id` 'q'";
        for args in [
            dict! {"path" => odd, "state" => "directory", "owner" => odd, "mode" => odd},
            dict! {"path" => "-rf", "state" => "touch"},
        ] {
            let script = script(&[(item(odd, ""), vec![call("file", args, "")])]);
            let mut shell = std::process::Command::new("sh")
                .args(["-c", "mkdir() { printf '[%s]' \"$@\"; }; chown() { :; }; chmod() { :; }; touch() { printf '(%s)' \"$@\"; }; eval \"$1\"", "sh", &script])
                .output()
                .unwrap();
            shell.stdout.extend(shell.stderr);
            let printed = String::from_utf8_lossy(&shell.stdout);
            assert!(printed == format!("[-p][{odd}]") || printed == "(./-rf)", "{printed}\n{script}");
        }
        assert!(
            printed("systemd", dict! {"name" => "--now", "state" => "started"}, "")
                .starts_with("NOT SCRIPTED")
        );
    }

    /// In the differences of a plan, asterisks replace secrets.
    #[test]
    fn masked_text_is_not_written() {
        let diff = "--- before\n+++ after\n@@ -0,0 +1,2 @@\n+user: me\n+password: ********\n";
        for (module, path) in [("template", "dest"), ("lineinfile", "path")] {
            let shown = printed(module, dict! {path => "/etc/app.conf", "mode" => "0600"}, diff);
            assert_eq!(shown, "NOT SCRIPTED: /etc/app.conf contains masked text, which a plan does not show");
        }
    }

    #[test]
    fn text_of_hosts_is_no_option_and_does_not_end_a_here_document() {
        let owner = dict! {"path" => "/d", "state" => "directory", "owner" => "--from=x", "mode" => "-rwx"};
        assert_eq!(printed("file", owner, ""), "mkdir -p /d\nchown -- --from=x /d\nchmod -- -rwx /d");
        let copy = call("copy", dict! {"dest" => "/f", "content" => "one\nEND\0\necho run"}, "");
        let script = script(&[(item("Copy", ""), vec![copy])]);
        assert!(
            script.contains("# NOT SCRIPTED: the text contains a NUL") && !script.contains("\necho run"),
            "{script}"
        );
    }

    /// Later commands may need a file that the user must create by hand.
    #[test]
    fn script_waits_for_missing_files() {
        let key = call("copy", dict! {"dest" => "/k", "content" => Str::new("word-of-6").secret()}, "");
        let script = script(&[
            (item("Key", ""), vec![key]),
            (
                item("Same", ""),
                vec![PlannedCall {
                    changes: false,
                    ..call("copy", dict! {"dest" => "/s", "content" => "s"}, "")
                }],
            ),
        ]);
        assert!(script.contains("\nby_hand 'Key: the task needs a secret for /k, which a plan does not show; the secret is in `word` (vault.yml:1:1)'\n"), "{script}");
        assert!(!script.contains("word-of-6") && !script.contains("/s"), "{script}");
    }

    fn printed(module: &str, args: Dict, diff: &str) -> String {
        let item = item("Do", diff);
        commands(&call(module, args, diff), &item)
            .map_or_else(|why| format!("NOT SCRIPTED: {why}"), |lines| lines.join("\n"))
    }

    /// The commands must produce exactly the planned content, whatever characters the lines contain.
    #[test]
    fn edited_file_is_as_planned() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("it's a file");
        let path = file.display().to_string();
        let long: String = (1..40).map(|n| format!("line {n}\n")).collect();
        let run = |text: &str| {
            let ran = std::process::Command::new("sh").args(["-euc", text]).output().unwrap();
            (ran.status.success(), String::from_utf8(ran.stderr).unwrap())
        };
        for (before, after) in [
            ("a\nb\nc\n".to_owned(), "a\n  x \\n $HOME `id` \\\nc\n".to_owned()),
            ("a\nb\n".to_owned(), "a\n\n\n\tb\nEND\n".to_owned()),
            (long.clone(), long.replace("line 3\n", "").replace("line 30\n", "line 30\nand more\n")),
            (long.clone(), format!("first\n{long}last\n")),
            (long.clone(), long.replace("line 1\n", "").replace("line 39\n", "")),
        ] {
            for context in [0, 3] {
                let value = Value::dict(dict! {"before" => before.as_str(), "after" => after.as_str()});
                let diff = quorate_report::diff::render_within(&value, context);
                let commands = edit_commands(&diff, &path).unwrap().join("\n");
                std::fs::write(&file, &before).unwrap();
                assert_eq!(run(&commands), (true, String::new()), "{commands}");
                assert_eq!(std::fs::read_to_string(&file).unwrap(), after, "{diff}\n{commands}");
                // a second run, or a run on a file that was changed meanwhile, changes nothing
                if commands.starts_with('(') {
                    let (went, why) = run(&commands);
                    assert!(!went && why.contains("has changed since the plan was made"), "{why}");
                    assert_eq!(std::fs::read_to_string(&file).unwrap(), after);
                }
            }
        }
        let without_line_end =
            quorate_report::diff::render_within(&Value::dict(dict! {"before" => "a", "after" => "b"}), 3);
        assert_eq!(edit_commands(&without_line_end, "/x"), None, "{without_line_end}");
    }

    #[test]
    fn modules_have_shell_commands() {
        let new = "--- before\n+++ after: /x\n@@ -0,0 +1,2 @@\n+one\n+END\n";
        let old = "--- before: /x\n+++ after: /x\n@@ -1 +1 @@\n-one\n+two\n";
        #[rustfmt::skip] // read in columns
        let cases: Vec<(&str, Dict, &str, &str)> = vec![
            ("command", dict! {"_raw_params" => "etcdctl get x"}, "", "etcdctl get x"),
            ("quorate.etcd.etcd_service", dict! {"state" => "restarted", "process" => dict! {"name" => "etcd"}}, "", "systemctl restart etcd"),
            ("shell", dict! {"_raw_params" => "a | b"}, "", "sh -c 'a | b'"),
            ("file", dict! {"path" => "/a b", "state" => "directory", "mode" => "0750", "owner" => "etcd"}, "", "mkdir -p '/a b'\nchown etcd '/a b'\nchmod 0750 '/a b'"),
            ("template", dict! {"dest" => "/x"}, new, "tee /x >/dev/null <<'END_'\none\nEND\nEND_"),
            ("template", dict! {"dest" => "/x"}, old, "(sed -n '1,1p' /x | sha256sum | grep -q ^2c8b08da5ce60398e1f19af0e5dccc744df274b826abe585eaba68c525434806 || { echo '/x has changed since the plan was made' >&2; exit 1; })\nsed -i -f - /x <<'END'\n1,1c\\\ntwo\nEND"),
            ("copy", dict! {"dest" => "/x", "src" => "bin/etcd"}, "", "NOT SCRIPTED: copy the file bin/etcd from the controller to /x, for example with scp"),
            ("systemd", dict! {"name" => "etcd", "state" => "restarted", "daemon_reload" => true, "enabled" => true}, "", "systemctl daemon-reload\nsystemctl enable etcd\nsystemctl restart etcd"),
            ("copy", dict! {"dest" => "/x", "content" => Str::new("word-of-6").secret()}, "", "NOT SCRIPTED: the task needs a secret for /x, which a plan does not show; the secret is in `word` (vault.yml:1:1)"),
            ("etcd_member", dict! {"name" => "x"}, "", "NOT SCRIPTED: `etcd_member` depends on the state of the cluster: use etcdctl by hand, one member at a time"),
            ("mount", dict! {"path" => "/x"}, "", "NOT SCRIPTED: `mount` has no shell equivalent"),
        ];
        for (module, args, diff, wanted) in cases {
            assert_eq!(printed(module, args, diff), wanted, "{module}");
        }
    }
}
