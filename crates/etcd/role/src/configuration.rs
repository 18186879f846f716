//! What `etcd.conf` has besides the variables of the inventory.

use crate::decisions::decisions;
use crate::programs::{Installed, minor};
use crate::reports::Loop;
use crate::vars::{Result, Vars, is_made_of, unique};
use quorate_host::marks::Marks;
use quorate_planner::reports::LiveView;
use quorate_settings::Settings;

/// A member compares its data with the others when it starts, and the leader does so every 12 hours. The first two lines
/// are for etcd up to 3.5, the others for later releases.
const CHECKS: [&str; 4] = [
    "experimental-initial-corrupt-check: true",
    "experimental-corrupt-check-time: 43200000000000",
    "feature-gates: InitialCorruptCheck=true",
    "corrupt-check-time: 43200000000000",
];

/// The settings of a client port with TLS that others have set up: of this host's member, or else of the member that a new
/// one takes after.
fn inherited_port(vars: &Vars<'_>) -> Result<Option<Settings>> {
    for host in with_models(vars)? {
        let has_marks = host.has_marks();
        if has_marks && !host.marks()?.is_some_and(|marks| marks.keeps_logins) {
            continue;
        }

        // During a takeover, the process still has the settings of the others.
        let has_tls = |port: &Settings| port.get("cert-file").is_some_and(|path| !path.is_empty());
        let written = quorate_settings::readable_part(host.file("etcd.conf").unwrap_or_default().as_bytes());
        let port = if has_marks && has_tls(&written) {
            written
        } else {
            host.process.client_port.unwrap_or(written)
        };
        if has_tls(&port) {
            return Ok(Some(port));
        }
    }
    Ok(None)
}

/// This host, and then the one that a new member takes after.
fn with_models(vars: &Vars<'_>) -> Result<Vec<LiveView>> {
    let mut hosts = vars.read::<Loop<LiveView>>("etcd_conf_models")?.results;
    hosts.insert(0, vars.seen()?.with_earlier_files());
    Ok(hosts)
}

/// The content of the member's file of marks.
pub(crate) fn marks(vars: &Vars<'_>) -> Result<Marks> {
    Ok(Marks {
        version: quorate_host::marks::VERSION,
        corruption_checks: vars.texts("etcd_corruption_checks")?,
        keeps_logins: vars.flag("etcd_keeps_logins")?,
        deletes_joining: vars.is_unit()?,
    })
}

/// Whether certificates were no logins before a takeover. It stays so: otherwise the JSON gateway would reject clients
/// that have a password and a certificate, as Patroni does.
pub(crate) fn keeps_logins(vars: &Vars<'_>) -> Result<bool> {
    let is_on = |value: &String| ["true", "t", "1"].contains(&value.to_lowercase().as_str());
    Ok(inherited_port(vars)?.is_some_and(|port| !port.get("client-cert-auth").is_some_and(is_on)))
}

/// Whether clients needed no certificate at all. With a CA for its client port, etcd demands one.
pub(crate) fn lacks_client_ca(vars: &Vars<'_>) -> Result<bool> {
    let has_none =
        inherited_port(vars)?.is_some_and(|port| port.get("trusted-ca-file").is_none_or(String::is_empty));
    Ok(has_none && keeps_logins(vars)? && !vars.flag("etcd_is_purged")?)
}

/// `initial-cluster` for a member that joins. etcd compares the number of members and their addresses, but only its own
/// name. Names and URLs come from the other members, so none may end a line or an entry.
pub(crate) fn listed(vars: &Vars<'_>) -> Result<String> {
    let (known, me, members) = (vars.known()?, vars.me()?, vars.members()?);
    let is_url = |url: &String| {
        url.strip_prefix("https://")
            .or(url.strip_prefix("http://"))
            .is_some_and(|rest| is_made_of(rest, "_.:%[]-"))
    };
    let mut urls: Vec<String> =
        known.members.iter().flat_map(|it| it.peer_urls.clone()).filter(is_url).collect();
    let hosts = vars.texts("etcd_hosts")?;
    let place =
        |url: &String| hosts.iter().position(|host| members.get(host).is_some_and(|it| it.peer == *url));
    urls.sort_by_key(|url| (place(url).unwrap_or(usize::MAX), url.clone()));
    let own = Some(vars.seen()?.process.member).filter(|name| !name.is_empty()).unwrap_or(me.name);
    let entry = |url: &String| match known.member_at(url) {
        _ if *url == me.peer => format!("{own}={url}"),
        Some(member) if is_made_of(&member.name, "_.-") => format!("{}={url}", member.name),
        member => format!("member-{}={url}", member.map_or("", |it| it.id.as_str())),
    };
    Ok(unique(urls).iter().map(entry).collect::<Vec<_>>().join(","))
}

/// The lines of `etcd.conf` for corruption checks. A new cluster gets them. After that, a member keeps what it has, and
/// one that joins gets what another member has. If `etcd_extra_config` has such a setting, it alone decides.
pub(crate) fn corruption_checks(vars: &Vars<'_>) -> Result<Vec<&'static str>> {
    let extra = vars.value("etcd_extra_config")?;
    let keys: Vec<String> =
        extra.as_dict().into_iter().flatten().map(|(key, _)| key.json_text().into_owned()).collect();
    let gates = extra.get("feature-gates").map_or_default(quorate_value::str_of);
    if keys.iter().any(|key| key.contains("corrupt-check")) || gates.contains("CorruptCheck") {
        return Ok(Vec::new());
    }
    let given = vars.read::<Installed>("etcd_given")?.version;
    let present = with_models(vars)?.iter().find_map(|host| host.marks().transpose()).transpose()?;
    // a restore founds a cluster, too, but does not ask for its release
    let mut lines: Vec<&str> = if (given.is_some() || present.is_none()) && vars.setup()?.founds {
        let release = given.as_deref().and_then(minor).or(minor(&vars.text("etcd_version")?));
        if release.is_some_and(|minor| minor >= 6) { &CHECKS[2..] } else { &CHECKS[..2] }.to_vec()
    } else {
        // in a plan, the file that an earlier task would write does not exist
        let earlier = match present {
            Some(marks) => marks.corruption_checks,
            None => vars.texts("etcd_checks_written")?,
        };
        CHECKS.into_iter().filter(|known| earlier.iter().any(|line| line == known)).collect()
    };
    // 3.6 reads both forms, 3.5 only the first, and 3.7 only the second
    let runs = vars.entry()?.map_or_default(|entry| entry.status.version);
    let others = match minor(&vars.text("etcd_checks_release")?).or(minor(&runs).filter(|_| given.is_none()))
    {
        Some(..=5) => &CHECKS[..2],
        Some(7..) => &CHECKS[2..],
        _ => &[],
    };
    for line in &mut lines {
        *line =
            CHECKS.iter().position(|known| known == line).and_then(|at| others.get(at % 2)).unwrap_or(line);
    }
    lines.retain(|line| !keys.iter().any(|key| line.split(':').next() == Some(key)));
    Ok(lines)
}

/// The member whose `etcd.conf` is read for [`corruption_checks`], if this host gets a member of a running cluster, and has none.
pub(crate) fn configuration_models(vars: &Vars<'_>) -> Result<Vec<String>> {
    if vars.seen()?.file("etcd.conf").is_some_and(|text| !text.is_empty())
        || vars.flag("etcd_adopted")?
        || vars.is_process()?
        || !vars.is_existing()?
    {
        return Ok(Vec::new());
    }
    let healthy = vars.known()?.members.into_iter().filter(|it| it.healthy && !it.host.is_empty());
    Ok(healthy.map(|it| it.host).take(1).collect())
}

decisions! {
    /// For `tasks/conf.yml`.
    Conf {
        /// The unit may start the member without data once. That holds if `etcd_setup` founds a cluster, `etcd_runtime`
        /// is systemd, and the member is not `etcd_adopted`.
        founds_unit: bool,
        /// The files in /etc/etcd that get the ID of a member which joins by `etcd_setup`.
        id_files: &'static [&'static str],
        /// True if the member starts when its host boots. For an `etcd_adopted` member, that is left to others.
        enabled: Option<bool>,
    }
}

pub(crate) fn conf(vars: &Vars<'_>) -> Result<Conf> {
    let (setup, is_unit) = (vars.setup()?, vars.is_unit()?);
    let id_files: &[&str] = match (setup.joins && !setup.has_served, is_unit) {
        (false, _) => &[],
        (true, false) => &["joined"],
        (true, true) => &["joined", "joining"],
    };
    let is_own = !vars.flag("etcd_adopted")?;
    Ok(Conf { founds_unit: setup.founds && is_unit && is_own, id_files, enabled: is_own.then_some(true) })
}
