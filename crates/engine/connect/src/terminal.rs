//! Gives sudo the terminal that `requiretty` demands.
//!
//! Ansible gets one from `ssh -tt`. That would mix the helper's messages with standard error, and change their bytes. So
//! `script` makes the terminal on the host, and the command keeps the three streams of the connection.

use super::{ConnectError, ConnectStage, Target, quote};

const REFUSAL: &str = "sudo requires a terminal";

/// Lets `start` run a command line, and once more with a terminal if sudo has refused it for the lack of one.
pub(crate) async fn if_required<T, Started>(
    line: String,
    start: impl Fn(String) -> Started,
) -> Result<T, ConnectError>
where
    Started: Future<Output = Result<T, ConnectError>>,
{
    match start(line.clone()).await {
        Err(error) if error.message.starts_with(REFUSAL) => start(with_terminal(&line)).await,
        result => result,
    }
}

/// On a host without `script`, the line runs as it is, and so ends with sudo's refusal again.
fn with_terminal(line: &str) -> String {
    let outer = r#"command -v script >/dev/null || exec sh -c "$1"
export SHELL=/bin/sh
exec script -qec "exec <&7 >&8 2>&9 7<&- 8>&- 9>&-; $1" /dev/null 7<&0 8>&1 9>&2 </dev/null >/dev/null"#;
    format!("exec sh -c {} sh {}", quote(outer), quote(line))
}

/// The error for what sudo has printed, if that is about `requiretty`.
pub(crate) fn refusal(printed: &str, target: &Target) -> Option<ConnectError> {
    printed.contains("must have a tty").then(|| {
        ConnectError::new(ConnectStage::Become, format!("{REFUSAL} on {}", target.host)).help(
            "install the program `script` of util-linux there, or set `!requiretty` for this user in sudoers",
        )
    })
}
