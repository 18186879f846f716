//! Repeats the request of each Patroni and vip-manager from its host, with the settings of its next start, compares these
//! with its process, and collects what each client that does not work says.

use super::attempts::unread;
use super::{Inspected, script};
use crate::context::cluster::EtcdContext;
use crate::discovery::host::{Host, Route, Routes};
use crate::patroni::host::Instance;
use crate::report;
use futures::future::join_all;
use quorate_cluster::error::Answer;
use quorate_cluster::kv::ReadConsistency;
use quorate_cluster::{Access, Endpoint, EtcdLogin, MemberClient};
use quorate_host::clients::{ClientRequest, ClientTrace, TracedClient};
use quorate_host::excerpt::printable;
use quorate_host::surroundings::ClientFiles;
use quorate_host::{Question, Reading, Unread};
use quorate_planner::clients::{Api, Fault, UnitState};
use std::sync::Arc;
use zeroize::Zeroizing;

impl Inspected {
    /// The clients that these faults are about, and those whose traces show a difference, each by a name such as `Patroni on db1`.
    pub async fn traces(&self, context: &EtcdContext, faults: &[Fault]) -> Vec<(String, ClientTrace)> {
        let all = || self.instances.iter().filter(|it| it.state != UnitState::Unreachable);
        let has_fault = |patroni: &Instance| faults.iter().any(|fault| fault.is_about(patroni));

        let of_host = async |patroni: &Instance| {
            let is_sibling = |other: &&Instance| other.prefix == patroni.prefix && other.host != patroni.host;
            let siblings: Vec<&Instance> = all().filter(is_sibling).collect();
            let working = siblings.iter().filter(|it| !has_fault(it));
            let addresses = working.flat_map(|it| advertised(it).chain(virtual_ip(it))).collect();

            let next = NextStart::of(context, patroni).await;
            let (own, of_vip) = tokio::join!(
                Box::pin(of_patroni(context, patroni, &next, addresses)),
                Box::pin(of_vip_manager(context, patroni, &next, &siblings))
            );

            let own = if has_fault(patroni) {
                Some(own)
            } else if faults.contains(&Fault::Unread(patroni.scope().to_owned())) {
                // Without a login to etcd, only its own request shows whether it is served.
                (!own.is_clear()).then_some(own)
            } else {
                own.of_working()
            };

            // Beside a replica, one that has never reached etcd does the same as one that works.
            let is_connected = patroni.vip.as_ref().is_some_and(|vip| vip.is_connected);
            let of_vip = of_vip.and_then(|trace| {
                let has_fault = faults.iter().any(|fault| fault.is_about_vip_of(patroni));
                let is_in_doubt = has_fault || !is_connected && trace.failure.is_some();
                if is_in_doubt { Some(trace) } else { trace.of_working() }
            });

            let own = own.map(|trace| (patroni.program().to_string(), trace));
            (own, of_vip.map(|trace| (format!("vip-manager on {}", patroni.host), trace)))
        };
        let (own, of_vips): (Vec<_>, Vec<_>) = join_all(all().map(of_host)).await.into_iter().unzip();
        let mut traces: Vec<_> = own.into_iter().chain(of_vips).flatten().collect();
        traces.extend(all().filter_map(|one| all().find_map(|other| namesake(one, other))));

        for fault in faults {
            if let Fault::ApiServer { host, .. } = fault {
                let client =
                    TracedClient { pod: Some("kube-apiserver".to_owned()), ..TracedClient::default() };
                traces.push((format!("the API server on {host}"), ask(context, host, client).await));
            }
        }
        traces
    }
}

fn advertised(patroni: &Instance) -> impl Iterator<Item = (String, String)> {
    patroni
        .advertised
        .iter()
        .map(|(setting, address)| (format!("{setting} on {}", patroni.host), address.clone()))
}

/// PostgreSQL at the virtual IP of its host. Only for an instance of `pgsql.yml` is it known that it listens there.
fn virtual_ip(patroni: &Instance) -> Option<(String, String)> {
    let vip = patroni.vip.as_ref().filter(|vip| vip.has_address && vip.managed && patroni.primary)?;
    let (_, own) = patroni.advertised.iter().find(|(setting, _)| setting.starts_with("postgresql."))?;
    let (_, port) = own.rsplit_once(':')?;
    Some((format!("the virtual IP on {}", patroni.host), format!("{}:{port}", vip.address)))
}

/// Two clusters may have the same scope on purpose, so this is only evidence.
fn namesake(one: &Instance, other: &Instance) -> Option<(String, ClientTrace)> {
    let note = format!(
        "its keys are below {}, and those of the same scope on {} below {}, so these are two clusters, each with its own primary. \
         For one cluster, they need the same namespace",
        one.prefix, other.host, other.prefix
    );
    let trace = ClientTrace { notes: vec![note], ..ClientTrace::new(Reading::Seen(String::new())) };
    (one.scope() == other.scope() && one.prefix < other.prefix).then(|| (one.program().to_string(), trace))
}

pub(super) async fn ask(context: &EtcdContext, host: &str, client: TracedClient) -> ClientTrace {
    let question = Question { client: Some(client), ..Question::default() };
    let report = Box::pin(report::ask(context, host, question, script::TIMEOUT)).await;
    let trace = report.and_then(|report| report.client.ok_or(report::NoReport::Lost));
    trace.unwrap_or_else(|why| ClientTrace::new(Reading::unfinished(why.to_string())))
}

/// What a client connects with.
fn credentials(request: &ClientRequest) -> String {
    let part = |what: &str, value: Option<&String>| {
        value.map_or(format!("no {what}"), |it| format!("the {what} {it}"))
    };
    format!(
        "it has {}, {} and {}",
        part("CA", request.ca.as_ref()),
        part("certificate", request.certificate.as_ref()),
        part("login", request.login.as_ref().map(|(name, _)| name))
    )
}

/// A Patroni and its vip-manager, as their units would start them.
enum NextStart {
    Seen(Box<Instance>),
    WithoutEtcd,
    Unknown(String),
}

impl NextStart {
    async fn of(context: &EtcdContext, patroni: &Instance) -> Self {
        match Box::pin(patroni.at_next_start(context)).await {
            Ok(Some(next)) => Self::Seen(Box::new(next)),
            Ok(None) => Self::WithoutEtcd,
            Err(why) => Self::Unknown(format!("the settings of its next start cannot be read: {why}")),
        }
    }

    fn seen(&self) -> Option<&Instance> {
        if let Self::Seen(next) = self { Some(next) } else { None }
    }
}

/// The settings of a request by name, with the values that may be shown.
fn settings(request: &ClientRequest) -> Vec<(&'static str, String)> {
    let or_none = |value: Option<&String>| value.map_or("none", String::as_str).to_owned();
    vec![
        ("endpoints", request.urls.join(", ")),
        ("key", request.key.clone()),
        ("CA", or_none(request.ca.as_ref())),
        ("certificate", or_none(request.certificate.as_ref())),
        ("private key", or_none(request.private_key.as_ref())),
        ("login", or_none(request.login.as_ref().map(|(name, _)| name))),
    ]
}

/// Where the flags and variables of a unit differ from those of its process. `more` has further settings, now and next.
fn unit_differences(
    now: &ClientRequest,
    next: &ClientRequest,
    more: &[(&'static str, &String, &String)],
) -> Vec<String> {
    let (old, new) = (settings(now), settings(next));
    let own = old.iter().zip(&new).map(|((name, old), (_, new))| (*name, old, new));
    let changed = own.chain(more.iter().copied()).filter(|(_, old, new)| old != new);
    let mut all: Vec<String> = changed
        .map(|(name, old, new)| {
            printable(&format!("its unit gives it the {name} `{new}`, in place of `{old}`"))
        })
        .collect();

    if now.login.as_ref().zip(next.login.as_ref()).is_some_and(|(old, new)| *old.1 != *new.1) {
        all.push("its unit gives it another password than its process has".to_owned());
    }
    all
}

async fn of_patroni(
    context: &EtcdContext,
    patroni: &Instance,
    next_start: &NextStart,
    siblings: Vec<(String, String)>,
) -> ClientTrace {
    let next = next_start.seen().unwrap_or(patroni);
    let mut trace = ask(context, &patroni.host, TracedClient { siblings, ..next.traced.clone() }).await;
    trace.notes.extend(next.traced.request.as_ref().map(credentials));
    if patroni.settings.is_some_and(|settings| settings.synchronous) && !patroni.primary {
        trace.notes.push(
            "its cluster has synchronous_mode, so only a replica that was synchronous takes over by itself"
                .to_owned(),
        );
    }

    let (owner, variables) =
        if patroni.process.is_some() { ("process", &patroni.variables) } else { ("unit", &next.variables) };
    if !variables.is_empty() {
        trace.notes.push(format!("its {owner} has the variables {}", variables.join(", ")));
    }

    if patroni.process.is_some() && !patroni.knows_config {
        trace.differences.push(format!("{} is newer than its process", patroni.config));
    }
    if let (Some(_), Some(old), Some(new)) = (patroni.process, &patroni.traced.request, &next.traced.request)
    {
        trace.differences.extend(unit_differences(old, new, &[("name", &patroni.name, &next.name)]));
    }

    match next_start {
        NextStart::Seen(_) => {}
        NextStart::Unknown(why) => trace.differences.push(why.clone()),
        NextStart::WithoutEtcd => {
            let why = "its unit starts it without settings for etcd".to_owned();
            trace.differences.push(why.clone());
            trace.failure = Some(why);
        }
    }
    trace
}

async fn of_vip_manager(
    context: &EtcdContext,
    patroni: &Instance,
    next_start: &NextStart,
    siblings: &[&Instance],
) -> Option<ClientTrace> {
    let (vip, (old_request, old_awaited)) = patroni.vip.as_ref().zip(patroni.vip_request.as_ref())?;
    let next = next_start.seen().filter(|next| next.prefix == patroni.prefix).unwrap_or(patroni);
    let planned = next.vip.as_ref().zip(next.vip_request.as_ref());
    let (next_vip, (request, awaited)) = planned.or(Some(vip).zip(patroni.vip_request.as_ref()))?;

    let client = TracedClient {
        unit: Some(vip.unit.clone()),
        process: vip.process,
        credentials: request.files(),
        ..TracedClient::default()
    };
    let mut trace = ask(context, &patroni.host, client).await;
    Box::pin(repeat_for_vip_manager(context, patroni, (request, awaited), &mut trace)).await;
    trace.notes.push(credentials(request));

    if !vip.knows_config {
        trace.differences.push(format!("{} is newer than its process", vip.config));
    }
    let more = [("trigger-value", old_awaited, awaited), ("virtual IP", &vip.address, &next_vip.address)];
    trace.differences.extend(unit_differences(old_request, request, &more));
    if planned.is_none() {
        let why = format!("with the settings of its unit, it does not watch {}leader", patroni.prefix);
        trace.differences.push(why.clone());
        trace.failure = Some(why);
    }

    // Instances in several subnets have several addresses on purpose, so this is only evidence.
    let others = siblings.iter().filter_map(|it| Some((&it.host, &it.vip.as_ref()?.address)));
    for (host, other) in others.filter(|(_, other)| **other != next_vip.address) {
        let note = format!("it has the virtual IP {}, and that on {host} has {other}", next_vip.address);
        trace.notes.push(printable(&note));
    }
    Some(trace)
}

async fn repeat_for_vip_manager(
    context: &EtcdContext,
    patroni: &Instance,
    (request, awaited): (&ClientRequest, &str),
    trace: &mut ClientTrace,
) {
    let key = &request.key;
    if request.urls.is_empty() {
        let note = format!("it asks Patroni's REST API for `{key}`, and waits for `{awaited}`");
        let is_status = key.is_empty() || awaited.parse::<u16>().is_ok() || key.matches('/').count() == 1;
        trace.failure = (!is_status).then(|| format!("{note}, but that API answers `/leader` with `200`"));
        trace.notes.push(note);
        return;
    }
    if patroni.vip.as_ref().is_some_and(|vip| vip.uses_v2) {
        trace.notes.push("its version reads etcd's v2 API, so its request was not repeated".to_owned());
        return;
    }
    let Ok(host) = Host::open(context, &patroni.host).await.map(Arc::new) else {
        trace.notes.push("its request was not repeated, since its host does not answer".to_owned());
        return;
    };

    let leader = format!("{}leader", patroni.prefix);
    let answers = join_all(request.urls.iter().map(|url| Box::pin(read_key(&host, request, url)))).await;
    let sentence = |(url, answer): (&String, &Result<Option<Vec<u8>>, Unread>)| match answer {
        Ok(Some(value)) if value == awaited.as_bytes() => {
            Ok(format!("{url} answers `{awaited}` for {key}, as it expects"))
        }
        Ok(Some(_)) => Ok(format!("{url} answers another value than `{awaited}` for {key}")),
        Ok(None) if patroni.api == Api::V2 => Err(format!(
            "it reads {key} with etcd's v3 API, and {}",
            quorate_planner::remedies::PATRONI_HAS_V2
        )),
        Ok(None) if *key == leader => Ok(format!("{url} has no key {key}")),
        Ok(None) => Err(format!("it asks for {key}, and its Patroni writes {leader}")),
        Err(why) => Err(format!("its request to {url} fails: {why}")),
    };
    let sentences: Vec<_> = request.urls.iter().zip(&answers).map(sentence).collect();
    trace.add_answers(&sentences);

    if trace.failure.is_none() {
        let refused = answers.iter().position(|it| matches!(it, Err(Unread::Unavailable(_))));
        trace.odd_answer = refused.and_then(|at| Some(printable(sentences[at].as_ref().err()?)));
    }
    if trace.failure.is_none() && !key.is_empty() && awaited != patroni.name {
        let why = format!("it waits for the leader `{awaited}`, but its Patroni is `{}`", patroni.name);
        trace.notes.push(printable(&why));
        trace.failure = Some(printable(&why));
    }
}

/// vip-manager speaks gRPC, which the helper does not. So the controller asks, over a connection from that host.
///
/// A request without a key only has to be accepted, and needs no permission.
pub(super) async fn read_key(
    host: &Arc<Host>,
    request: &ClientRequest,
    url: &str,
) -> Result<Option<Vec<u8>>, Unread> {
    let unusable = |why: &dyn std::fmt::Display| Unread::Unavailable(why.to_string());
    let url = if url.contains("://") { url.to_owned() } else { format!("http://{url}") };
    let endpoint = url.parse::<Endpoint>().map_err(|error| unusable(&error))?;
    let identity = match request.ca.clone() {
        Some(ca) => {
            let files =
                ClientFiles { ca, pair: request.certificate.clone().zip(request.private_key.clone()) };
            let keys = host
                .keys(&files)
                .await
                .ok_or_else(|| unusable(&"the files of its certificates cannot be read"))?;
            Some(keys.identity().map_err(|error| unusable(&error))?)
        }
        None if url.starts_with("https:") => return Err(unusable(&"it has no etcd-ca-file")),
        None => None,
    };

    let address = endpoint.address();
    let route =
        Route { host: host.clone(), public: address.clone(), local: address.clone(), container: None };
    let login = request
        .login
        .as_ref()
        .map(|(name, password)| EtcdLogin::new(name, Zeroizing::new((**password).to_owned())));
    let access = Access { login, ..Routes(vec![route]).access(identity) };

    let key = if request.key.is_empty() { "health" } else { &request.key };
    let read = async {
        MemberClient::connect(&endpoint, &access)
            .await?
            .get(key.as_bytes(), ReadConsistency::Linearizable)
            .await
    };
    match Box::pin(read).await {
        Ok(entry) => Ok(entry.map(|entry| entry.value)),
        Err(error) if request.key.is_empty() && error.is_answer(&Answer::PermissionDenied) => Ok(None),
        Err(error) => Err(unread(&error)),
    }
}
