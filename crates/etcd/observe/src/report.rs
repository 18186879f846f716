//! Asks the examiner on a host for its report: as root, on any host of the inventory, and also in check mode.

use super::facts::Patience;
use super::preview::Preview;
use crate::context::cluster::EtcdContext;
use crate::inventory;
use quorate_connect::{ConnectError, ConnectStage, Link};
use quorate_host::{EXAMINER, HostReport, Question};
use quorate_protocol::Job;
use quorate_value::{Value, dict, str_of};
use std::time::{Duration, Instant};

/// The time for the answer to an empty question.
const SIGN_OF_LIFE: Duration = Duration::from_secs(5);

/// Why there is no report.
#[derive(Debug, thiserror::Error)]
pub enum NoReport {
    #[error("{}", one_line(.0))]
    NoLogin(ConnectError),
    #[error("no answer within {} s", .0.as_secs())]
    Late(Duration),
    #[error("the host answers, but has not finished the examination within {} s", .0.as_secs())]
    Slow(Duration),
    #[error("the host does not answer")]
    Lost,
    #[error("{0}")]
    Failed(String),
}

/// The message of ssh about a host's key says neither whether it is new or has changed, nor what to do. The help says both.
fn one_line(error: &ConnectError) -> &str {
    error.help.as_ref().filter(|_| error.stage == ConnectStage::HostKey).unwrap_or(&error.message)
}

impl NoReport {
    /// Whether the host has answered, so that it is not simply off.
    pub fn is_answer(&self) -> bool {
        match self {
            Self::NoLogin(error) => error.is_answer(),
            Self::Late(_) | Self::Lost => false,
            Self::Slow(_) | Self::Failed(_) => true,
        }
    }
}

/// The report of a host, within a time that includes the login.
pub async fn ask(
    context: &EtcdContext,
    host: &str,
    question: Question,
    limit: Duration,
) -> Result<Box<HostReport>, NoReport> {
    if !inventory::runtime_of(context, host).has_host() {
        // a pod has no clients and no files of Quorate, and only an operation reads its volume
        let Some(link) = super::pods::stand_in(context, host).await else { return Ok(Box::default()) };
        return over(
            &link,
            Question { member: question.member, activity: question.activity, ..Question::default() },
            limit,
        )
        .await;
    }
    let report = of_machine(context, host, question, limit).await;
    if !report.as_ref().is_err_and(|why| matches!(why, NoReport::Slow(_) | NoReport::Failed(_))) {
        context.memory.drains.note(host, report.as_ref().ok().map(|it| &it.drains));
    }
    report
}

async fn of_machine(
    context: &EtcdContext,
    host: &str,
    question: Question,
    limit: Duration,
) -> Result<Box<HostReport>, NoReport> {
    let (target, become_) = context.as_root(host).map_err(NoReport::Failed)?;
    context.run.pool.meet(&target).await;
    let login = async {
        let login = context.run.pool.link(&target, become_.as_ref());
        match Preview::of(context) {
            // as long as `status` waits, and only once: a connection that is open notices a dead host after a minute
            Some(_) => context.run.pool.give_up_after(Patience::REPORT.host, &target, login).await,
            None => login.await,
        }
    };
    let began = Instant::now();
    let link = tokio::time::timeout(limit, Box::pin(login)).await.map_err(|_| NoReport::Late(limit))?;
    let link = link.map_err(NoReport::NoLogin)?;

    // A host that is only slow must not be taken for one that is off.
    match over(&link, question, limit.saturating_sub(began.elapsed())).await {
        Err(NoReport::Late(_)) if over(&link, Question::default(), SIGN_OF_LIFE).await.is_ok() => {
            Err(NoReport::Slow(limit))
        }
        Err(NoReport::Late(_)) => Err(NoReport::Late(limit)),
        answer => answer,
    }
}

/// Asks the user about the keys of those hosts that are new. Call it before a time limit on their logins begins.
pub(crate) async fn meet(context: &EtcdContext, hosts: &[&str]) {
    let hosts = hosts.iter().filter(|host| inventory::runtime_of(context, host).has_host());
    let targets: Vec<_> = hosts.filter_map(|host| Some(context.as_root(host).ok()?.0)).collect();
    futures::future::join_all(targets.iter().map(|target| context.run.pool.meet(target))).await;
}

/// Whether a helper runs on the host, and answers.
pub async fn is_alive(context: &EtcdContext, host: &str) -> bool {
    let Some(link) = context.run.pool.running(host) else { return false };
    over(&link, Question::default(), SIGN_OF_LIFE).await.is_ok()
}

/// Waits for work on a host. After the `limit`, it gets three times as much again, if the helper still answers.
pub async fn patiently<T>(
    link: &Link,
    limit: Duration,
    work: impl Future<Output = T>,
) -> Result<T, NoReport> {
    let mut work = Box::pin(work);
    if let Ok(result) = tokio::time::timeout(limit, &mut work).await {
        return Ok(result);
    }
    over(link, Question::default(), SIGN_OF_LIFE).await.map_err(|_| NoReport::Late(limit))?;
    tokio::time::timeout(3 * limit, work).await.map_err(|_| NoReport::Slow(4 * limit))
}

/// The report of a helper that runs already.
pub async fn over(link: &Link, question: Question, limit: Duration) -> Result<Box<HostReport>, NoReport> {
    tracing::trace!(postgres = question.postgres, "a host is examined");
    // the parser's message could quote a password
    let invalid = |_| NoReport::Failed("its answer was not understood".to_owned());
    let args = dict! {"question" => serde_json::to_string(&question).map_err(invalid)?};
    let job = link.run(Job { module: EXAMINER.to_owned(), args, ..Job::default() }, Vec::new(), None);
    let result = tokio::time::timeout(limit, Box::pin(job)).await.map_err(|_| NoReport::Late(limit))?;
    let result = result.map_err(|_| NoReport::Lost)?;
    match result.get("report").and_then(Value::as_str) {
        Some(report) => serde_json::from_str(report).map_err(invalid),
        None => Err(NoReport::Failed(result.get("msg").map_or_default(str_of))),
    }
}
