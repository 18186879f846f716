//! Runs a shell script on a host, and hands its streams to the caller.
//!
//! In: a script. Out: a [`Channel`] that carries only the script's own input and output.
//!
//! **Invariant:** the script is sent on standard input, so it is in no argument list and in no log of `sudo`.

use super::{BECAME, Become, Channel, ConnectError, ConnectStage, ConnectionKind, Pool, Target, bootstrap};
use tokio::io::AsyncWriteExt as _;

/// Reads a line with a length, then a script of this length, and runs it. `dd` reads no byte behind the script.
const READ_SCRIPT: &str = r#"read -r n && eval "$(dd bs="$n" count=1 iflag=fullblock 2>/dev/null || echo 'echo dd failed >&2; exit 126')""#;

impl Pool {
    /// Starts a script on a host. It has not begun if this returns an error.
    pub async fn pipe(
        &self,
        target: &Target,
        escalation: Option<&Become>,
        script: &str,
    ) -> Result<Channel, ConnectError> {
        super::check_names(target)?;
        let start = format!("echo {BECAME}; {READ_SCRIPT}");
        let line = match target.kind {
            ConnectionKind::Ssh => bootstrap::ssh_command_for(&start, escalation),
            _ => bootstrap::command_for(&start, escalation),
        };
        let open = |line| async move {
            bootstrap::until_started(self.open(target, line).await?, escalation, target).await
        };
        let (mut channel, ..) = super::terminal::if_required(line, open).await?;

        let sent = async {
            channel.stdin.write_all(format!("{}\n{script}", script.len()).as_bytes()).await?;
            channel.stdin.flush().await
        };
        sent.await.map_err(|_| {
            ConnectError::new(ConnectStage::Lost, format!("the connection to {} broke", target.host))
        })?;
        Ok(channel)
    }
}
