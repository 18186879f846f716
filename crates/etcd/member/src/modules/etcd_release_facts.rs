//! `etcd_release_facts`: returns the release of etcd that the next start of a member would run, and what its host's
//! packages offer.

use super::etcd_service::{self, PROCESS, Runner};
use crate::examiner::settings::StartSettings;
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};

/// The `etcd_release_facts` module.
pub struct EtcdReleaseFacts;

static SPEC: Spec = Spec::new(
    "etcd_release_facts",
    "Returns in `version` the version of etcd that a member would start with; empty if the host does not have it yet.",
)
.collection("quorate.etcd")
.params(&[
    Param::new("process", ParamType::Dict).options(PROCESS).apply_defaults().doc("How the member runs."),
    Param::str("program").default_str("etcd").doc("The program that the member's unit runs."),
    Param::bool("flags").default_bool(false).doc("Whether to try the member's flags with that version. `refusal` is what it says about them."),
    Param::str("candidate").doc("A package, or the path of its file. `offered` is the version that installing it would give."),
    Param::list("packages", ParamType::Str).doc("Installed packages. `is_unfinished` tells whether their installation was interrupted."),
]);

impl Module for EtcdReleaseFacts {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let (process, program) = (etcd_service::process(args), args.text("program"));
        let unit = process.nonempty("name").unwrap_or("etcd");
        let runtime = etcd_service::runtime(ctx, &process, unit);
        let printed = runtime.run_once(program, &["--version"]).map_or_default(|it| it.stdout_text());
        let version = printed.lines().find_map(|line| line.strip_prefix("etcd Version:"));
        let mut facts = Outcome::ok().with("version", version.unwrap_or_default().trim());
        if args.bool("flags") {
            let settings = StartSettings::of(ctx, &runtime.inspect()?.1, unit);
            facts = facts.with("refusal", refusal(&*runtime, &settings, program).unwrap_or_default());
        }
        if let Some(candidate) = args.nonempty("candidate") {
            facts = facts.with("offered", first_release(&offer(ctx, candidate)).unwrap_or_default());
        }
        if args.has("packages") {
            let states: Result<Vec<bool>, Failure> =
                args.strings("packages").iter().map(|package| is_unfinished(ctx, package)).collect();
            facts = facts.with("is_unfinished", states?.contains(&true));
        }
        Ok(facts)
    }
}

/// etcd checks its flags before it prints its version.
fn refusal(runtime: &dyn Runner, settings: &StartSettings, program: &str) -> Option<String> {
    let is_etcd = |word: &String| quorate_settings::is_server(word);
    let (words, _) = settings.commands.iter().rev().find(|(words, _)| words.first().is_some_and(is_etcd))?;
    let flags = words[1..].iter().map(String::as_str).filter(|word| !word.starts_with('$'));
    let tried = runtime.run_once(program, &flags.chain(["--version"]).collect::<Vec<_>>())?;
    (!tried.ok()).then(|| tried.stderr_text().lines().next().unwrap_or("it has failed").to_owned())
}

fn uses_rpm(ctx: &Ctx) -> bool {
    ["dnf", "dnf5", "yum"].contains(&quorate_ansible::packages::package::find(ctx).as_str())
}

fn output(ctx: &Ctx, words: &[&str]) -> Result<String, Failure> {
    Ok(ctx.run(&ctx.command(words.iter().copied()).env("LC_ALL", "C"))?.stdout_text())
}

/// What the package manager prints; empty if it cannot run, so that the offered release is unknown.
fn offer(ctx: &Ctx, candidate: &str) -> String {
    let words: &[&str] = match (uses_rpm(ctx), candidate.starts_with('/')) {
        (true, true) => &["rpm", "-qp", "--nosignature", "--qf", "%{VERSION}\n", candidate],
        (true, false) => &["dnf", "-q", "repoquery", "--latest-limit=1", "--qf", "%{version}", candidate],
        (false, true) => &["dpkg-deb", "--field", candidate, "Version"],
        (false, false) => &["apt-cache", "policy", "--", candidate],
    };
    output(ctx, words).unwrap_or_default()
}

/// The first line that is a release of etcd, or apt's candidate, without epoch and revision.
fn first_release(printed: &str) -> Option<&str> {
    printed.lines().find_map(|line| {
        let version = line.trim_start().strip_prefix("Candidate: ").unwrap_or(line);
        let version =
            version.split_once(':').filter(|it| it.0.parse::<u32>().is_ok()).map_or(version, |it| it.1);
        let numbers =
            version.split(|it: char| !it.is_ascii_digit() && it != '.').next()?.trim_end_matches('.');
        (numbers.starts_with("3.") && numbers.split('.').count() == 3).then_some(numbers)
    })
}

/// An interrupted upgrade leaves two releases in rpm's database, and a state of its own in that of dpkg.
fn is_unfinished(ctx: &Ctx, package: &str) -> Result<bool, Failure> {
    if uses_rpm(ctx) {
        let listed = output(ctx, &["rpm", "-q", "--qf", "installed\n", "--", package])?;
        return Ok(listed.lines().filter(|line| *line == "installed").count() > 1);
    }
    let state = output(ctx, &["dpkg-query", "--show", "--showformat=${db:Status-Status}", "--", package])?;
    Ok(["half-", "unpacked", "triggers-"].iter().any(|start| state.starts_with(start)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_is_found_in_the_output_of_each_program() {
        let policy = "etcd-server:\n  Installed: 3.4.1-1\n  Candidate: 1:3.4.23-4+b4\n  Version table:\n";
        let printed = [policy, "3.5.16+dfsg-1\n", "3.6.2", "x:\n  Installed: 3.4.1\n  Candidate: (none)\n"];
        assert_eq!(printed.map(first_release), [Some("3.4.23"), Some("3.5.16"), Some("3.6.2"), None]);
    }
}
