//! `etcd_plan` for the operations whose stages are fixed plays: `move` and `certificates`.
//!
//! In: `given`, which the role has collected for its host. Out: the planner's decision, or its refusal.

use super::advice;
use crate::run::FailureCause;
use crate::run::actions::etcd::session::EtcdSession;
use crate::run::task::TaskFailure;
use quorate_value::{Dict, from_json_str, to_json};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Display;

pub(super) async fn decide<Input: DeserializeOwned, Output: Serialize, Refusal: Display>(
    session: &EtcdSession<'_>,
    decision: fn(&Input) -> Result<Output, Refusal>,
) -> Result<Dict, TaskFailure> {
    let invalid = |error: &dyn Display| TaskFailure::action(format!("invalid `given`: {error}"));
    let input = serde_json::from_str(&session.args.value("given").map(to_json).unwrap_or_default());
    let decided = decision(&input.map_err(|error| invalid(&error))?).map_err(|why| why.to_string());
    let text = match decided.map(|output| serde_json::to_string(&output)) {
        Ok(text) => text.map_err(|error| invalid(&error))?,
        Err(why) => {
            let (why, next) = advice::checked(session.call, &why).await;
            let message = format!("{why}. Nothing was changed{next}");
            return Err(TaskFailure::action(message).because(FailureCause::Refused));
        }
    };
    let mut result = from_json_str(&text).ok().and_then(|it| it.as_dict().cloned()).unwrap_or_default();
    result.insert("changed", false);
    Ok(result)
}
