//! The command that leads out of a fault of a client. An operation is advised only if the planner accepts it.

use quorate_value::quote::shell;

use super::endpoints::{Keeper, Stale};
use super::secrets::{KeyCopy, UNPACK};
use super::{Fault, Obstacle};
use crate::setting::Setting;
use crate::{Advice, Cure, Reason};

/// [`crate::advise`] on the present facts of the cluster.
pub type Adviser<'a> = &'a dyn Fn(Cure) -> Result<Advice, Option<Reason>>;

/// What to do about a fault.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Next {
    /// The command, with all options that it needs.
    pub command: Option<String>,
    /// When to run it; without a command, what prevents the cure.
    pub remark: Option<String>,
}

impl Next {
    /// The sentence that follows the fault, after a full stop; empty if there is nothing to add.
    pub fn sentence(&self) -> String {
        match (&self.command, &self.remark) {
            (Some(command), Some(condition)) => format!(". Next, {condition}: {command}"),
            (Some(command), None) => format!(". Next: {command}"),
            (None, Some(obstacle)) => format!(". {obstacle}"),
            (None, None) => String::new(),
        }
    }
}

/// The options for `quorate run`, which takes a list of hosts as its inventory where others take `--host`.
fn for_run(host: &str, options: &str) -> String {
    let login = [" --host ", " --peer-url "].iter().fold(options, |rest, name| {
        rest.strip_prefix(name).map_or(rest, |value| value.trim_start_matches(|c| c != ' '))
    });
    if login == options { options.to_owned() } else { format!(" -i {},{login}", shell(host)) }
}

impl Fault {
    /// The command that cures it.
    pub fn cure(&self) -> Option<Cure> {
        Some(match self {
            Self::LostEtcd { .. }
            | Self::Waits { .. }
            | Self::Address { managed: true, .. }
            | Self::LeftPaused(_)
            | Self::Stale(Stale { keeper: Keeper::Quorate, .. })
            | Self::Outdated(_) => Cure::UpdateClients,
            Self::Stopped { host, unit } => Cure::StartUnit(host.clone(), unit.clone()),
            Self::Address { host, unit, .. } => Cure::RestartUnit(host.clone(), unit.clone()),
            Self::ApiServerLeftStopped(host) => Cure::StartApiServer(host.clone()),
            Self::TimerStopped(unit) => Cure::StartTimer(unit.clone()),
            Self::Blocked { obstacle: Obstacle::NoGateway, .. } => {
                Cure::Set(vec![Setting::new("enable-grpc-gateway", "true")])
            }
            Self::ControlPlaneCertificate { expiry, .. } if !expiry.is_of_ca() => Cure::RenewExpiring,
            Self::Certificate { .. } | Self::AppCertificate { .. } => Cure::Renew,
            Self::AppRenewed { name, .. } | Self::AppUser(name) => Cure::Client(name.clone()),
            Self::HalfMoved(_) | Self::OldApi(_) => Cure::MoveToEtcd3,
            Self::Gateway(gateway) if !gateway.is_fixed_by_sync() => return None,
            Self::AuthOff | Self::AuthOn | Self::MissingUsers(_) | Self::Gateway(_) => {
                Cure::Configure(Vec::new())
            }
            Self::NotSetUp(_) | Self::NoVipManager(_) => Cure::SetUpPostgres,
            Self::Schedule { wanted, .. } => Cure::Schedule(wanted.clone()),
            _ => return None,
        })
    }

    /// The command for a fault that no operation cures: it shows more, or changes only the project.
    fn closer_look(&self, options: &str) -> Option<String> {
        match self {
            Self::LacksKeys { copy: Some(KeyCopy::Vault), .. } => Some(UNPACK.to_owned()),
            Self::LacksKeys { copy: Some(KeyCopy::Backup), .. } => {
                Some(format!("quorate backups --unpack-keys{options}"))
            }
            Self::ControlPlaneCertificate { host, .. } => Some(format!(
                "quorate run {} -b -a 'kubeadm certs check-expiration'{}",
                shell(host),
                for_run(host, options)
            )),
            Self::TimerFailed(unit) => Some(format!("journalctl -u {}.service", shell(unit))),
            _ => None,
        }
    }

    /// What leads on. `options` select the inventory.
    pub fn next(&self, advise: Adviser<'_>, options: &str) -> Next {
        let Some(cure) = self.cure() else {
            return Next { command: self.closer_look(options), remark: None };
        };
        let options = match &cure {
            Cure::StartUnit(host, _) | Cure::RestartUnit(host, _) | Cure::StartApiServer(host) => {
                for_run(host, options)
            }
            Cure::StartTimer(_) => String::new(),
            _ => options.to_owned(),
        };
        let (command, remark) = match advise(cure.clone()) {
            Ok(accepted) => (Some(format!("{accepted}{options}")), accepted.condition.map(str::to_owned)),
            Err(Some(reason)) => (None, Some(format!("`{cure}` would be refused: {reason}"))),
            Err(None) => (
                None,
                (cure == Cure::Renew)
                    .then(|| format!("`{cure}` needs the key of the CA, as ca.key in pki_dir")),
            ),
        };
        Next { command, remark }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_is_the_one_that_the_planner_accepts() {
        let accept = |cure| {
            Ok(Advice { condition: Some("at night"), cure, allows_outage: true, limit: vec!["a".into()] })
        };
        let sentence = ". Next, at night: quorate sync -e etcd_allow_outage=true -l a -i x";
        assert_eq!(Fault::AuthOff.next(&accept, " -i x").sentence(), sentence);
        let without_quorum =
            |cure| crate::advise(&crate::Facts::default(), &crate::Inventory::default(), cure);
        let refused = Fault::AppUser("shop".into()).next(&without_quorum, "").sentence();
        assert!(refused.starts_with(". `quorate client shop` would be refused: "), "{refused}");
    }
}
