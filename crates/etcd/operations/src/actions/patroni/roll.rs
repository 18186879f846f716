//! Gives the running Patronis or vip-managers of a cluster their new files, one host at a time and replicas first:
//! `state: configured`.
//!
//! In: the text that the role has for each host. Out: all hosts have it, and what worked before still works; or all have
//! their former files again.
//!
//! **Invariants.** PostgreSQL is never restarted. Until all hosts are verified, each keeps its former file as
//! `FILE.former`, from which the next run continues if this one is killed.
//!
//! Not here: Patroni's settings for etcd, which are only tried, and the files of programs that are stopped. The roles write
//! these afterwards.

use super::Work;
use super::machine::{Machine, Settings};
use super::verify::{self, Check, Fault, INTERVAL};
use futures::future::join_all;
use quorate_host::clients::Activity;
use quorate_looking::clients::script;
use quorate_looking::context::cluster::flag;
use quorate_looking::patroni::host::{Instance, cannot_inspect};
use quorate_looking::session::message;
use quorate_run::FailureCause;
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, Value, dict, str_of};
use std::time::{Duration, Instant};
use zeroize::Zeroizing;

/// The time in which a restarted vip-manager has to work. Clients are without their address meanwhile.
const VIP_LIMIT: Duration = Duration::from_secs(20);

/// Replaces the file `$1` by the input. The first version since the last verification is kept. Only root may read a file of
/// vip-manager that has a password.
const WRITE: &str = r#"set -e; umask 077; cat >"$1.next"
[ -e "$1.former" ] || ln "$1" "$1.former"
chown --reference="$1" "$1.next"; grep -q '^etcd-password:' "$1.next" || chmod --reference="$1" "$1.next"
sync "$1.next"; mv -T "$1.next" "$1""#;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Program {
    Patroni,
    VipManager,
}

impl Program {
    fn unit(self) -> &'static str {
        match self {
            Self::Patroni => "patroni",
            Self::VipManager => "vip-manager",
        }
    }

    fn file(self) -> &'static str {
        match self {
            Self::Patroni => "/etc/patroni/config.yml",
            Self::VipManager => "/etc/default/vip-manager.yml",
        }
    }

    /// The variable of the role that has the text of the file.
    fn variable(self) -> &'static str {
        match self {
            Self::Patroni => "pg_patroni_text",
            Self::VipManager => "pg_vip_text",
        }
    }

    /// The lines for etcd in a file.
    fn etcd_part(self, text: &str) -> &str {
        let first = if self == Self::Patroni { "\netcd3:" } else { "\ndcs-endpoints:" };
        let Some(start) = text.find(first) else { return "" };

        let mut lines = text[start + 1..].split_inclusive('\n');
        let head = lines.next().map_or(0, str::len);
        let rest = lines.take_while(|line| line.starts_with([' ', '-']) || line.starts_with("etcd-"));
        &text[start + 1..][..head + rest.map(str::len).sum::<usize>()]
    }

    /// A file with the lines for etcd of another one.
    fn with_etcd_of(self, text: &str, other: &str) -> Zeroizing<String> {
        Zeroizing::new(match (self.etcd_part(text), self.etcd_part(other)) {
            ("", _) | (_, "") => text.to_owned(),
            (own, others) => text.replacen(own, others, 1),
        })
    }
}

/// The change of one host.
struct Change {
    host: String,
    /// The last file that was verified.
    former: Zeroizing<String>,
    present: Zeroizing<String>,
    wanted: Zeroizing<String>,
    /// Whether the program runs, or is meant to.
    is_started: bool,
    /// An earlier run has written the present file, and was killed before it had verified it.
    is_left_over: bool,
}

impl Work<'_> {
    /// `state: configured`.
    pub(super) async fn roll(&mut self) -> Result<Dict, TaskFailure> {
        let args = &self.store.session.args;
        let program = if args.text("program") == "patroni" { Program::Patroni } else { Program::VipManager };
        let on = args.strings("on");

        let mut changes = Vec::new();
        let mut own = Machine::all(&self.context, &on, &on, &[]).await?;
        own.sort_by_key(Machine::is_primary);
        if program == Program::Patroni && !self.call.check {
            let running = own.iter().filter(|it| it.runs_patroni());
            join_all(running.map(|it| self.check_etcd_part(it)))
                .await
                .into_iter()
                .collect::<Result<(), _>>()?;
        }
        for machine in &own {
            changes.extend(self.change(program, machine).await?);
        }
        if changes.is_empty() {
            return Ok(dict! {"changed" => false});
        }

        let machines =
            Machine::all(&self.context, &self.store.session.args.strings("hosts"), &on, &[]).await?;
        let before = verify::try_all(&self.context, &machines).await.faults;
        if program == Program::Patroni {
            self.check_passwords(&machines, &changes, &before).await?;
        }

        let done: Value = changes
            .iter()
            .map(|it| Value::from(format!("change {} on {}", program.file(), it.host)))
            .collect();
        let mut result = dict! {"changed" => true, "changes" => done};
        // in a plan, the role's next task shows the differences
        if self.call.check {
            return Ok(result);
        }

        // what a file that is left over may have broken does not count as broken before
        let mut excused = before.clone();
        excused.retain(|fault| !changes.iter().any(|it| it.is_left_over && it.host == fault.host));
        for (at, change) in changes.iter().enumerate() {
            if let Err(why) = Box::pin(self.apply(program, change, &change.wanted, &machines, &excused)).await
            {
                return Err(
                    Box::pin(self.take_back(program, &changes[..=at], &machines, &before, &why)).await
                );
            }
        }
        for change in &changes {
            self.forget(program, change).await.map_err(TaskFailure::action)?;
        }

        if self.call.diff {
            result.insert("diff", changes.iter().map(|it| difference(program, it)).collect::<Value>());
        }
        Ok(result)
    }

    /// `None` if the role may simply write the file of this host.
    async fn change(&self, program: Program, machine: &Machine) -> Result<Option<Change>, TaskFailure> {
        let host = &machine.host;
        let (present, is_started) = match program {
            Program::Patroni if machine.runs_patroni() && machine.runs_postgres() => {
                (machine.patroni_text(), true)
            }
            Program::Patroni => return Ok(None),
            Program::VipManager => match machine.vip_manager() {
                Some(found) => (machine.vip_text(), found.service.activity != Activity::Stopped),
                None => return Ok(None),
            },
        };

        let wanted = self.wanted(program, host)?;
        let kept = self
            .run(host, r#"[ ! -e "$1.former" ] || { cat "$1.former"; echo '#'; }"#, &[program.file()], "")
            .await;
        let kept = Zeroizing::new(kept.map_err(TaskFailure::action)?);
        let own_part = program.with_etcd_of(&wanted, present);
        let due = if self.restart && is_started { &wanted } else { &own_part };
        if kept.is_empty() && Settings::of(due) == Settings::of(present) {
            return Ok(None);
        }

        Ok(Some(Change {
            host: host.clone(),
            former: program.with_etcd_of(kept.strip_suffix('#').unwrap_or(present), present),
            present: Zeroizing::new(present.to_owned()),
            // A reload must not give Patroni another login. vip-manager restarts, and needs the present members.
            wanted: if program == Program::Patroni { own_part } else { wanted },
            is_started,
            is_left_over: !kept.is_empty(),
        }))
    }

    /// The text that the role has for the file of a host.
    fn wanted(&self, program: Program, host: &str) -> Result<Zeroizing<String>, TaskFailure> {
        match quorate_vars::specified::read(&self.context.scope(host), program.variable()) {
            // the parser's message could have a password
            Ok(Some(text)) if !Settings::of(&str_of(&text)).is_valid() => Err(TaskFailure::action(format!(
                "{} for {host} would not be valid YAML, and was not changed. Correct its template in the project",
                program.file()
            ))
            .because(FailureCause::Refused)),
            Ok(Some(text)) => Ok(Zeroizing::new(str_of(&text))),
            Ok(None) => Err(TaskFailure::action(format!("{host} has no {}", program.variable()))),
            Err(error) => {
                Err(TaskFailure::action(format!("cannot render {} for {host}: {error}", program.file())))
            }
        }
    }

    /// Refuses settings for etcd with which a running Patroni could not read its keys, while it can with the present ones.
    async fn check_etcd_part(&self, machine: &Machine) -> Result<(), TaskFailure> {
        let (host, wanted) = (&machine.host, self.wanted(Program::Patroni, &machine.host)?);
        let (new, present) = (Settings::of(&wanted), Settings::of(machine.patroni_text()));
        // the role gives etcd a new password only after all Patronis have it
        let is_ahead = flag(&self.context.scope(host), "pg_etcd_managed")
            && new.text("etcd3.password") != present.text("etcd3.password");
        if is_ahead || new.text("etcd3") == present.text("etcd3") {
            return Ok(());
        }

        let found =
            Instance::inspect(&self.context, host).await.map_err(|error| cannot_inspect(host, &error))?;
        let Some(instance) = found.iter().find(|it| it.managed) else { return Ok(()) };
        let Err(failure) = instance.try_config(&self.context, &wanted, false).await else { return Ok(()) };
        if instance.patronictl(&self.context, "list -f json").await.is_err() {
            return Ok(());
        }
        Err(TaskFailure::action(format!(
            "{}. Correct pg_etcd_cluster, pg_etcd_user or pg_etcd_password, or let the host reach the members",
            message(&failure)
        ))
        .because(FailureCause::Refused))
    }

    /// Refuses passwords that PostgreSQL does not have.
    async fn check_passwords(
        &self,
        machines: &[Machine],
        changes: &[Change],
        before: &[Fault],
    ) -> Result<(), TaskFailure> {
        let mut foreseen = machines.to_vec();
        let mut has_new = false;
        for machine in &mut foreseen {
            let Some(change) = changes.iter().find(|it| it.host == machine.host) else { continue };
            let logins = |text: &str| Zeroizing::new(Settings::of(text).text("postgresql.authentication"));
            if logins(&change.wanted) != logins(&change.present)
                && let Some(patroni) = machine.report.patronis.iter_mut().find(|it| it.is_ours)
            {
                (patroni.texts, has_new) = (vec![(*change.wanted).clone().into()], true);
            }
        }
        if !has_new {
            return Ok(());
        }

        let faults = verify::try_all(&self.context, &foreseen).await.faults;
        let Some(fault) = faults.iter().find(|it| it.is_password() && !it.is_among(before)) else {
            return Ok(());
        };
        Err(TaskFailure::action(format!(
            "with the new password, {fault}. Patroni's files were not changed. Patroni does not change passwords: set the \
             new one first, in psql on the primary with \\password USER, and then run the same command again"
        ))
        .because(FailureCause::Refused))
    }

    /// Gives a host a file, and waits until all works that did `before`. The error says what does not.
    async fn apply(
        &mut self,
        program: Program,
        change: &Change,
        text: &str,
        machines: &[Machine],
        before: &[Fault],
    ) -> Result<(), String> {
        let (host, hosts) = (&change.host, machines.iter().map(|it| it.host.clone()).collect::<Vec<_>>());
        let cycle = verify::loop_wait(machines);
        let (loaded, limit) = match program {
            Program::Patroni => (self.prepare_reload(host, text, &hosts).await?, self.timeout + 2 * cycle),
            Program::VipManager => (None, VIP_LIMIT),
        };
        self.install(program, change, text).await?;

        let began = Instant::now();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let now = Machine::all(&self.context, &hosts, &hosts, &[]).await.map_err(|it| message(&it))?;
            let mut round = verify::try_all(&self.context, &now).await;
            // otherwise it would count as stopped on purpose
            let has_ended = |it: &Machine| {
                it.host == *host && it.vip_manager().is_none_or(|it| it.service.activity == Activity::Stopped)
            };
            if program == Program::VipManager && change.is_started && now.iter().any(has_ended) {
                round.faults.push(Fault::exited(host));
            }
            round.faults.retain(|it| !it.is_among(before));

            // Patroni reloads in its next cycle, and then lets PostgreSQL load its files.
            let has_loaded = match &loaded {
                Some(earlier) => round.loaded.get(host).is_some_and(|time| time != earlier),
                None => program == Program::VipManager || began.elapsed() > cycle + INTERVAL,
            };
            if has_loaded && round.faults.is_empty() {
                return Ok(());
            }

            let is_final = has_loaded && round.faults.iter().any(Fault::is_final);
            let is_stopped = self.call.run.is_interrupted() && *text != *change.former;
            if !is_final && !is_stopped && began.elapsed() < limit {
                continue;
            }
            return Err(if is_stopped {
                "the run was interrupted".to_owned()
            } else if round.faults.is_empty() {
                let errors = verify::last_errors(&self.context, host, program.unit()).await;
                format!("Patroni on {host} has not reloaded within {} s\n  {errors}", limit.as_secs())
            } else {
                verify::explain(&self.context, &round.faults).await
            });
        }
    }

    /// Writes a file, and makes its program read it.
    async fn install(&self, program: Program, change: &Change, text: &str) -> Result<(), String> {
        let (host, file) = (&change.host, program.file());
        if program == Program::Patroni {
            // without the record, a file that is newer than the process costs a restart of Patroni
            for instance in Instance::inspect(&self.context, host).await.unwrap_or_default() {
                if let Some(history) = instance.history.as_ref().filter(|_| instance.managed) {
                    instance.record(&self.context, history).await;
                }
            }
            return self
                .run(host, &format!("{WRITE}\nsystemctl reload patroni"), &[file], text)
                .await
                .map(drop);
        }

        // vip-manager leaves its address behind when it stops, and knows only the one in its file
        let mut args = vec![file.to_owned()];
        for other in [&change.former, &change.present, &change.wanted] {
            let (place, settings) = (place(other), Settings::of(other));
            if place != self::place(text) && settings.virtual_ip().is_some() {
                args.extend(place);
            }
        }
        let start = if change.is_started {
            "systemctl reset-failed vip-manager || true; systemctl start vip-manager"
        } else {
            ""
        };
        let script = format!(
            r#"{WRITE}
            systemctl stop vip-manager; shift
            while [ $# -gt 0 ]; do ip address delete "$1" dev "$2" 2>/dev/null || true; shift 2; done
            {start}"#
        );
        self.run(host, &script, &args.iter().map(String::as_str).collect::<Vec<_>>(), text).await.map(drop)
    }

    /// Gives these hosts their former files again, after the last one has failed, and returns the failure of the task.
    async fn take_back(
        &mut self,
        program: Program,
        changes: &[Change],
        machines: &[Machine],
        before: &[Fault],
        why: &str,
    ) -> TaskFailure {
        let mut problems = Vec::new();
        for change in changes.iter().rev() {
            match Box::pin(self.apply(program, change, &change.former, machines, before)).await {
                Ok(()) => problems.extend(self.forget(program, change).await.err()),
                Err(problem) => problems.push(problem),
            }
        }

        let Some(last) = changes.last() else { return TaskFailure::action(why) };
        let lines = quorate_report::diff::render_within(&difference(program, last), 0);
        let lines = lines
            .lines()
            .skip_while(|line| !line.starts_with("@@"))
            .filter(|line| line.starts_with(['-', '+']));
        let lines: String = lines.map(|line| format!("\n  {line}")).collect();
        let hosts = changes.iter().map(|it| it.host.as_str()).collect::<Vec<_>>().join(", ");
        let end = if problems.is_empty() {
            format!("The change was taken back on {hosts}, and no other host has it. Correct the inventory")
        } else {
            format!(
                "The way back on {hosts} is not verified:\n  {}\nTake the edit of the inventory back",
                problems.join("\n  ")
            )
        };
        TaskFailure::action(format!(
            "the new {} does not work on {}:\n  {why}\nThese lines differ:{lines}\n{end}, and run the same command again",
            program.file(),
            last.host
        ))
        .because(FailureCause::Refused)
    }

    /// Returns when PostgreSQL has last loaded its files. A Patroni that could not open its REST API would hang in a
    /// reload with another address, so it restarts with the new `text` first.
    async fn prepare_reload(
        &mut self,
        host: &str,
        text: &str,
        hosts: &[String],
    ) -> Result<Option<String>, String> {
        let own =
            Machine::all(&self.context, &[host.to_owned()], hosts, &[]).await.map_err(|it| message(&it))?;
        let mut round = verify::try_all(&self.context, &own).await;

        let listener = |text: &str| Settings::of(text).socket("restapi.listen");
        let is_closed = round.faults.iter().any(|it| matches!(it.check, Check::Api(_)));
        if is_closed && own.iter().any(|it| listener(it.patroni_text()) != listener(text)) {
            self.run(host, WRITE, &[Program::Patroni.file()], text).await?;
            self.restart_one(host, hosts).await.map_err(|it| message(&it))?;
            round = verify::try_all(&self.context, &own).await;
        }
        Ok(round.loaded.remove(host))
    }

    /// Restarts the Patroni of a host during a pause.
    async fn restart_one(&mut self, host: &str, hosts: &[String]) -> Result<(), TaskFailure> {
        let mut instances = self.find(hosts, true).await?;
        instances.retain(|it| it.managed);
        if instances.is_empty() {
            return Ok(());
        }

        let outdated =
            instances.iter().map(|it| (it.host == host).then_some("its REST API is closed")).collect();
        let restarted = self.restart_patronis(&instances, outdated, false).await;
        restarted.and(self.resume(&instances).await)
    }

    async fn forget(&self, program: Program, change: &Change) -> Result<(), String> {
        self.run(&change.host, r#"rm -f "$1.former""#, &[program.file()], "").await.map(drop)
    }

    async fn run(&self, host: &str, script: &str, args: &[&str], input: &str) -> Result<String, String> {
        script::run(&self.context, host, script, args, input)
            .await
            .map_err(|error| format!("{host}: {error}"))
    }
}

/// The address with its prefix, and the interface, in a file of vip-manager.
fn place(text: &str) -> [String; 2] {
    let settings = Settings::of(text);
    [format!("{}/{}", settings.text("ip"), settings.text("netmask")), settings.text("interface")]
}

/// The difference for `--diff`, without passwords.
fn difference(program: Program, change: &Change) -> Value {
    let shown = |text: &str| -> String {
        let line = |line: &str| match line.split_once("password:") {
            Some((start, _)) => format!("{start}password: ********\n"),
            None => format!("{line}\n"),
        };
        text.lines().map(line).collect()
    };
    let header = format!("{} on {}", program.file(), change.host);
    Value::from(dict! {
        "before" => shown(&change.former),
        "after" => shown(&change.wanted),
        "before_header" => header.clone(),
        "after_header" => header,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_lines_for_etcd_are_taken_from_the_other_file() {
        let patroni = |name, host| {
            format!("name: {name}\n\netcd3:\n  hosts:\n    - {host}\n\nrestapi:\n  listen: {name}\n")
        };
        assert_eq!(*Program::Patroni.with_etcd_of(&patroni("a", "x"), &patroni("b", "y")), patroni("a", "y"));

        let vip = |ip, login| format!("ip: {ip}\ndcs-endpoints:\n  - http://x\n{login}\ninterval: {ip}\n");
        assert_eq!(
            *Program::VipManager.with_etcd_of(&vip(1, ""), &vip(2, "etcd-user: u\n")),
            vip(1, "etcd-user: u\n")
        );
        assert_eq!(*Program::VipManager.with_etcd_of(&vip(1, ""), "damaged"), vip(1, ""));
    }

    #[test]
    fn difference_has_no_password() {
        let text =
            |password| Zeroizing::new(format!("etcd-password: {password}\n    password: {password}\n"));
        let change = Change {
            host: "h".into(),
            former: text("old"),
            present: text("old"),
            wanted: text("new"),
            is_started: true,
            is_left_over: false,
        };
        let shown = str_of(&difference(Program::Patroni, &change));
        assert!(
            shown.contains("etcd-password") && !shown.contains("old") && !shown.contains("new"),
            "{shown}"
        );
    }
}
