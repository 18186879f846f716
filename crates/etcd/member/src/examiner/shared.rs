//! Tells a member's own unit from one in which it only runs, such as that of sshd or of a supervisor.
//!
//! **Invariant:** a unit that runs an unknown program beside etcd is not the member's own, since stopping it would stop
//! that program, too.

use super::Process;
use super::installation::is_member;
use quorate_host::Reading;
use quorate_module::Ctx;

/// Services that start programs for others at any time.
const GENERAL: &str = "ssh sshd dropbear getty serial-getty console-getty cron crond atd rc-local cloud-final \
    supervisor supervisord runit monit docker containerd kubelet salt-minion puppet";
/// What a script runs around etcd, or passes its log through.
const HELPERS: &str = "sh bash dash sleep timeout flock etcdctl curl cat tee grep sed awk ts logger systemd-cat \
    rotatelogs cronolog svlogd multilog";

/// Properties of a unit, as `systemctl show` prints them.
pub(crate) fn unit_properties(ctx: &Ctx, unit: &str, properties: &[&str]) -> Option<String> {
    shown(ctx, unit, properties).into_seen()
}

/// The same as a reading.
pub(super) fn shown(ctx: &Ctx, unit: &str, properties: &[&str]) -> Reading<String> {
    match quorate_system::bus::properties(unit, properties) {
        Some(lines) => Reading::Seen(lines),
        None => super::answer(
            ctx,
            &["systemctl", "show", &format!("--property={}", properties.join(",")), "--", unit],
        ),
    }
}

/// Whether a unit has the name of such a service.
pub(crate) fn is_general_service(unit: &str) -> bool {
    let name = unit.trim_end_matches(".service").split('@').next();
    GENERAL.split(' ').any(|known| Some(known) == name)
}

/// Whether stopping a unit would stop more than etcd.
pub(crate) fn is_shared(ctx: &Ctx, unit: &str) -> bool {
    let name = unit.trim_end_matches(".service");
    // while a unit starts or stops, it may run any program
    let is_up = || {
        let shown = unit_properties(ctx, &format!("{name}.service"), &["ActiveState"]);
        shown.is_some_and(|shown| shown.trim() == "ActiveState=active")
    };
    is_general_service(name) || runs_others(name) && is_up()
}

/// Whether a person or a shared unit has started this process.
pub(crate) fn is_detached(ctx: &Ctx, pid: i64) -> bool {
    let process = Process(pid);
    process.cgroup().contains("/user.slice/") || process.unit().is_some_and(|unit| is_shared(ctx, &unit))
}

fn runs_others(unit: &str) -> bool {
    let all: Vec<Process> =
        Process::all().into_iter().filter(|process| process.unit().as_deref() == Some(unit)).collect();
    let parent = |process: &Process| {
        process.stat().get(1)?.parse().ok().map(Process).filter(|parent| all.contains(parent))
    };
    let descends = |process: Process, from: Process| {
        std::iter::successors(Some(process), parent).take(all.len()).any(|ancestor| ancestor == from)
    };
    let members: Vec<Process> = all.iter().copied().filter(|process| is_member(*process)).collect();
    let serves_etcd = |process: Process| {
        let name = process.name();
        // one that has ended has no program
        process.link("exe").is_empty()
            || HELPERS.split(' ').any(|helper| helper == name)
            || members.iter().any(|member| descends(*member, process) || descends(process, *member))
            // the unit's first process may be about to start etcd
            || members.is_empty() && parent(&process).is_none()
    };
    !all.iter().copied().all(serves_etcd)
}
