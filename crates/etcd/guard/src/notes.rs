//! Notes in the journals of a cluster's hosts when a run begins and ends to change it, for the timeline of `doctor`.
//!
//! **Invariant:** no host is connected to for that, and a host that does not take the line stops nothing.

use quorate_host::events::{BEGINS, ENDS};
use quorate_observe::EtcdCall;
use quorate_observe::context::cluster::EtcdContext;
use quorate_observe::events::note_run;
use std::collections::BTreeSet;
use tokio::sync::Mutex;

#[derive(Default)]
pub(crate) struct RunNotes(Mutex<Option<Begun>>);

struct Begun {
    context: EtcdContext,
    hosts: BTreeSet<String>,
}

impl RunNotes {
    /// The run is about to change the cluster on these hosts, and on that of the task.
    pub(crate) async fn begin(&self, call: &EtcdCall<'_>, mut hosts: Vec<String>) {
        if call.check {
            return;
        }

        let mut begun = self.0.lock().await;
        let begun =
            begun.get_or_insert_with(|| Begun { context: EtcdContext::of(call), hosts: BTreeSet::new() });
        hosts.push(call.host.to_string());
        hosts.retain(|host| call.run.pool.running(host).is_some() && begun.hosts.insert(host.clone()));
        if !hosts.is_empty() {
            note_run(&EtcdContext::of(call), &hosts, BEGINS).await;
        }
    }

    pub(super) async fn end(&self) {
        let Some(Begun { context, hosts }) = self.0.lock().await.take() else { return };
        note_run(&context, &Vec::from_iter(hosts), ENDS).await;
    }
}
