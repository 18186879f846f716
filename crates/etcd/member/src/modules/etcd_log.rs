//! `etcd_log`: changes the data of a stopped member: for a recovery with `force-new-cluster`, or after a restore.
//! Also reads the revision of a member's data.

use crate::examiner::data::{is_held, log_directory, log_end};
use crate::examiner::member::with_salvage;
use crate::examiner::settings::StartSettings;
use crate::examiner::view;
use crate::modules::etcd_service::{self, PROCESS};
use crate::modules::etcd_trial::{Member, Wishes, as_value, next_start};
use crate::modules::etcd_volume::{Places, id};
use quorate_data::{auth, patroni, revision, salvage, wal};
use quorate_host::Runtime;
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_settings::trial::{Trial, doubt};
use quorate_value::{Dict, Value};
use std::path::Path;

/// The `etcd_log` module.
pub struct EtcdLog;

static SPEC: Spec = Spec::new(
    "etcd_log",
    "Prepares the data of a stopped etcd member for a start with `force-new-cluster`, or after a restore.",
)
.collection("quorate.etcd")
.params(&[
    Param::path("data").required().doc("The member's data directory."),
    Param::str("state").choices(&["committed", "alone", "tried", "restored", "emptied", "raised", "read", "joining"]).default_str("committed").doc(
        "`committed`: marks all log entries as committed and makes a learner a voting member. Use it only for the one member \
         that starts with `force-new-cluster`: etcd would drop the uncommitted entries, and cannot form a new cluster from a \
         learner. `alone`: the same, and removes all other members, so that the member starts as a cluster of one without \
         that setting; it deletes the keys with Patroni's primary, and raises the revision above any that a client has seen. If the data is damaged, it is rebuilt from what can be read, and \
         `damaged` is where the former files are. `tried`: only returns in `trial` whether etcd would start with such rebuilt data. `restored`: for data restored from a snapshot. Hides the keys in which Patroni recorded its primary, because a \
         replica that finds its own name there becomes a second primary. `emptied`: empties the keys with Patroni's settings and \
         system identifier, so that running Patronis keep theirs; `etcd_patroni` with `state: restored` fills them. `raised`: raises the data's revision to `revision`, and \
         marks all older ones as compacted, so that watchers read their keys again. All members need the same number. `read`: only \
         returns `revision`, that of the data, or 0 if there is none, the IDs in `cluster` and `member`, and in `auth` whether it has authentication. The member may be running; if not, `logged` has the lowest and the highest revision that it may reach with its log. `joining`: if there is no data, writes an \
         empty log for a member that was just added, so that it joins whatever its settings `initial-…` say.",
    ),
    Param::str("peer").doc("For `alone`: the member's peer URL from now on."),
    Param::new("revision", ParamType::Int).doc("`raised`: the new revision. Data that has reached it is not changed."),
    Param::str("member").doc("For `joining`: the ID of the member, which must never have run."),
    Param::str("cluster").doc("For `joining`: the ID of its cluster."),
    Param::str("unit").default_str("etcd").doc("The systemd unit that runs the member."),
    Param::new("process", ParamType::Dict)
        .options(PROCESS)
        .apply_defaults()
        .doc("How the member runs, if not as a systemd unit."),
]);

impl Module for EtcdLog {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let data = Path::new(args.text("data"));
        let member = std::fs::canonicalize(data).unwrap_or_else(|_| data.to_path_buf()).join("member");
        let database = member.join("snap/db");
        match args.text("state") {
            "restored" => return hide_patroni_keys(ctx, data, &database),
            "emptied" => return empty_patroni_settings(ctx, data, &database),
            "raised" => return raise_revision(ctx, data, &database, args.int("revision")),
            "joining" => return write_empty_log(args, ctx, &member),
            "read" => return read(data, &member),
            _ => {}
        }
        let process = args.sub("process").unwrap_or_else(|| Args::new(Dict::new(), &SPEC));
        let (_, process) = etcd_service::inspect(ctx, &process, args.text("unit"))?;
        if args.text("state") != "tried" {
            check_unused(data)?;
        }
        let log_dir = log_directory(ctx, &member, &process, args.text("unit"));
        let log_error = |error: std::io::Error| {
            Failure::new(format!(
                "cannot prepare the log in {} for a new cluster: {error}",
                log_dir.display()
            ))
        };
        let leave_alone = |member: &Path, log: &Path| {
            let database = member.join("snap/db");
            let keys = if database.exists() { patroni::outdated(&database)? } else { Vec::new() };
            let snapshots = member.join("snap");
            let before = wal::history::read(log, &snapshots)?;
            let own = before.members.get(&before.end.member);
            let own = own.ok_or_else(|| std::io::Error::other("its member was removed from the cluster"))?;
            // the members are those of the store from now on, where a restore of etcd 3.4 has not put this one
            let former = Some(&own.peer_urls).filter(|urls| urls.len() == 1).map(|urls| urls[0].as_str());
            wal::raise::raise(log, &snapshots, jiff::Timestamp::now().as_second())?;
            let (_, end) =
                wal::history::remove_others(log, &snapshots, args.nonempty("peer").or(former), &keys)?;
            Ok((before.end, end))
        };
        if args.text("state") == "tried" {
            let rehearse = |left: &salvage::Salvage<'_>| {
                left.rehearse(|new| leave_alone(new, &new.join("wal")).map(|_| start_with(args, ctx, new)))
            };
            let settings = StartSettings::of(ctx, &process, args.text("unit"));
            let is_due = !ctx.check && !salvage::is_sound(&member, &log_dir);
            let trial = match is_due.then(|| with_salvage(&settings, &member, rehearse)).flatten() {
                Some(result) => result.unwrap_or_else(|why| Trial::Inconclusive(why.to_string())),
                None => Trial::NotNeeded,
            };
            return Ok(Outcome::ok().with("trial", as_value(&trial)));
        }
        if args.text("state") == "alone" && !salvage::is_sound(&member, &log_dir) {
            let settings = StartSettings::of(ctx, &process, args.text("unit"));
            let salvaged = with_salvage(&settings, &member, |left| {
                let salvage = left.describe();
                let warnings = salvage.doubts.warnings(&data.to_string_lossy()).into_iter();
                let outcome =
                    warnings.fold(Outcome::changed().with("salvage", view(&salvage)), Outcome::warn);
                if ctx.check {
                    return Ok(outcome);
                }
                let ((end, trial), kept) = left.carry_out(|new| {
                    let (_, end) = leave_alone(new, &new.join("wal"))?;
                    Ok((end, try_salvaged(args, ctx, new)?))
                })?;
                let outcome = trial.into_iter().fold(outcome, Outcome::warn);
                Ok(outcome.with("log", view(&log_end(&end))).with("damaged", kept.display().to_string()))
            });
            return salvaged.unwrap_or_else(|| Err(std::io::Error::other("too little can be read"))).map_err(
                |why| Failure::new(format!("cannot salvage the damaged data in {}: {why}", data.display())),
            );
        }
        if ctx.check {
            let end = wal::end(&log_dir)
                .ok_or_else(|| Failure::new(format!("no etcd log found in {}", log_dir.display())))?;
            return Ok(Outcome::changed_if(end.commit < end.index || args.text("state") == "alone")
                .with("log", view(&log_end(&end))));
        }
        let (before, after) = match args.text("state") {
            "alone" => leave_alone(&member, &log_dir),
            _ => wal::commit(&log_dir),
        }
        .map_err(log_error)?;
        Ok(Outcome::changed_if(before != after)
            .with("before", view(&log_end(&before)))
            .with("log", view(&log_end(&after))))
    }
}

fn read(data: &Path, member: &Path) -> Result<Outcome, Failure> {
    let (database, log) = (member.join("snap/db"), member.join("wal"));
    let failed = |error| Failure::new(format!("cannot read the revision of {}: {error}", database.display()));
    let found = if database.exists() { revision::read(&database).map_err(failed)? } else { 0 };
    let end = wal::end(&log).map(|end| log_end(&end));
    let logged =
        (end.is_some() && !is_held(data)).then(|| salvage::logged_revisions(&database, &log)).flatten();
    let (cluster, id) = end.map(|end| (end.cluster.to_string(), end.member.to_string())).unzip();
    Ok(Outcome::ok()
        .with("revision", found)
        .with("logged", logged.map(|(lowest, highest)| Value::list([lowest, highest].map(Value::from))))
        .with("cluster", cluster)
        .with("member", id)
        .with("auth", std::fs::File::open(&database).and_then(|file| auth::is_enabled(&file)).ok()))
}

fn start_with(args: &Args, ctx: &Ctx, member: &Path) -> Trial {
    let (process, wishes) =
        (etcd_service::process(args), Wishes { copy_of: Some(member), ..Wishes::default() });
    if Runtime::of(process.all()) == Some(Runtime::StatefulSet) {
        return Trial::Inconclusive("a pod cannot cut it off from the network".to_owned());
    }
    let found =
        Member::find(ctx, &process, args.nonempty("data")).map_err(|failure| failure.message().to_owned());
    found.map_or_else(Trial::Inconclusive, |found| next_start(ctx, &found, &wishes))
}

/// Checks that etcd starts with salvaged data. Returns a warning if that is not known.
fn try_salvaged(args: &Args, ctx: &Ctx, member: &Path) -> std::io::Result<Option<String>> {
    match start_with(args, ctx, member) {
        Trial::Refused(refusal) => Err(std::io::Error::other(format!(
            "etcd does not start with what is left, so the files stay as they are: {}",
            refusal.words
        ))),
        Trial::Inconclusive(why) => Ok(Some(doubt(&why))),
        Trial::NotNeeded | Trial::Starts => Ok(None),
    }
}

fn write_empty_log(args: &Args, ctx: &Ctx, member: &Path) -> Result<Outcome, Failure> {
    let places = Places::on_host(args, ctx);
    if places.has_data() || ctx.check {
        return Ok(Outcome::changed_if(!places.has_data()));
    }
    let join = || places.join(id(args, "member")?, id(args, "cluster")?);
    join()
        .map(Outcome::changed_if)
        .map_err(|error| Failure::new(format!("cannot create {}: {error}", member.display())))
}

fn raise_revision(ctx: &Ctx, data: &Path, database: &Path, to: Option<i64>) -> Result<Outcome, Failure> {
    let to =
        to.ok_or_else(|| Failure::new("state is raised but all of the following are missing: revision"))?;
    // in check mode, an earlier task has only reported that it would create the data
    if ctx.check && !database.exists() {
        return Ok(Outcome::changed_if(true));
    }
    check_unused(data)?;
    let failed =
        |error| Failure::new(format!("cannot raise the revision of {}: {error}", database.display()));
    let before = revision::read(database).map_err(failed)?;
    if before < to && !ctx.check {
        revision::raise(database, to, None).map_err(failed)?;
    }
    Ok(Outcome::changed_if(before < to).with("revision", before.max(to)))
}

/// Hides the keys in which Patroni has recorded its former primary from restored data.
fn hide_patroni_keys(ctx: &Ctx, data: &Path, database: &Path) -> Result<Outcome, Failure> {
    check_unused(data)?;
    let hidden = patroni::hide_outdated(database, ctx.check).map_err(|error| {
        Failure::new(format!(
            "cannot hide the keys with Patroni's former primary in {}: {error}",
            database.display()
        ))
    })?;
    let names: Value = hidden.iter().map(Value::from).collect();
    Ok(Outcome::changed_if(!hidden.is_empty()).with("hidden", names))
}

fn empty_patroni_settings(ctx: &Ctx, data: &Path, database: &Path) -> Result<Outcome, Failure> {
    if ctx.check && !database.exists() {
        return Ok(Outcome::changed_if(true));
    }
    check_unused(data)?;
    let emptied = patroni::empty_settings(database, ctx.check).map_err(|error| {
        Failure::new(format!(
            "cannot empty the keys with Patroni's settings in {}: {error}",
            database.display()
        ))
    })?;
    Ok(Outcome::changed_if(!emptied.is_empty()))
}

fn check_unused(data: &Path) -> Result<(), Failure> {
    if is_held(data) {
        return Err(Failure::new(format!("a process still uses {}: stop etcd first", data.display())));
    }
    Ok(())
}
