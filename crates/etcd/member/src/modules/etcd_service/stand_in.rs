//! A member of a StatefulSet, as the stand-in of its pod sees it. Only the controller starts and stops that pod.

use super::runtime::{Change, Runner};
use crate::modules::etcd_volume::Places;
use quorate_module::{Ctx, Failure, Outcome};
use quorate_system::process::Output;
use quorate_value::{Dict, Value};

pub(super) struct StandIn<'a>(pub(super) &'a Ctx);

impl Runner for StandIn<'_> {
    fn inspect(&self) -> Result<(Value, Dict), Failure> {
        Ok(("inactive".into(), Places::of_stand_in(self.0)?.describe(self.0)))
    }

    fn start(&self, change: &Change<'_>, _: bool) -> Result<Outcome, Failure> {
        self.stop(change, false)
    }

    fn stop(&self, _: &Change<'_>, _: bool) -> Result<Outcome, Failure> {
        Err(Failure::new("Kubernetes starts and stops the pods of a StatefulSet: use the module etcd_pod"))
    }

    fn run_once(&self, _: &str, _: &[&str]) -> Option<Output> {
        None
    }
}
