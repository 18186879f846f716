//! The command that leads out of a fault of a client. An operation is advised only if the planner accepts it.

use super::endpoints::{Keeper, Stale};
use super::secrets::KeyCopy;
use super::{Fault, Obstacle, Severity};
use crate::setting::Setting;
use crate::{Advice, Cure, Finding, Kind, Reason};

/// [`crate::advise`] on the present facts of the cluster.
pub type Adviser<'a> = &'a dyn Fn(Cure) -> Result<Advice, Option<Reason>>;

/// What to do about a fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// Run this.
    Run(Advice),
    /// Its cure would be refused for this reason.
    Refused(Cure, Reason),
    /// A renewal would cure it, but the project lacks the key of the CA.
    NeedsKey,
    /// What its own sentence says.
    ByHand,
}

impl Next {
    /// The command.
    pub fn advice(&self) -> Option<&Advice> {
        if let Self::Run(advice) = self { Some(advice) } else { None }
    }

    /// When to run the command; without one, what prevents the cure.
    pub fn remark(&self) -> Option<String> {
        match self {
            Self::Run(advice) => advice.condition.map(str::to_owned),
            Self::Refused(cure, reason) => Some(format!("`{cure}` would be refused: {reason}")),
            Self::NeedsKey => {
                Some(format!("`{}` needs the key of the CA, as ca.key in pki_dir", Cure::Renew))
            }
            Self::ByHand => None,
        }
    }

    /// The sentence that follows the fault, after a full stop; empty if there is nothing to add.
    pub fn sentence(&self, options: &str) -> String {
        match self {
            Self::Run(advice) => advice.sentence(options),
            _ => self.remark().map_or_default(|obstacle| format!(". {obstacle}")),
        }
    }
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
            Self::Stopped { host, unit, .. } => Cure::StartUnit(host.clone(), unit.clone()),
            Self::Disabled { host, unit } => Cure::EnableUnit(host.clone(), unit.clone()),
            Self::Drained { host, .. } => Cure::Undrain(host.clone()),
            Self::Address { host, unit, .. } | Self::TwoHolders { host, unit, .. } => {
                Cure::RestartUnit(host.clone(), unit.clone())
            }
            Self::TwoPrimaries { former: Some((host, data)), .. } => {
                Cure::StopPostgres(host.clone(), data.clone())
            }
            Self::ApiServerLeftStopped(host) => Cure::StartApiServer(host.clone()),
            Self::CaUnfinished => Cure::RenewCa,
            Self::TimerStopped(unit) => Cure::StartTimer(unit.clone()),
            Self::Blocked { obstacle: Obstacle::NoGateway, .. } => {
                Cure::Set(vec![Setting::new("enable-grpc-gateway", "true")])
            }
            Self::ControlPlaneCertificate { expiry, .. } if !expiry.is_of_ca() => Cure::RenewExpiring,
            Self::Certificate { .. } | Self::AppCertificate { .. } => Cure::Renew,
            Self::AppRenewed { name, .. } | Self::AppUser(name) => Cure::Client(name.clone()),
            Self::HalfMoved(_) | Self::OldApi(_) | Self::Blocked { obstacle: Obstacle::NoV2, .. } => {
                Cure::MoveToEtcd3
            }
            Self::Gateway(gateway) if !gateway.is_fixed_by_sync() => return None,
            Self::AuthOff | Self::AuthOn | Self::MissingUsers(_) | Self::Gateway(_) => {
                Cure::Configure(Vec::new())
            }
            Self::NotSetUp(_) | Self::NoVipManager(_) | Self::MissingReplica { .. } | Self::Edited { .. } => {
                Cure::SetUpPostgres
            }
            Self::Schedule { wanted, .. } => Cure::Schedule(wanted.clone()),
            _ => return None,
        })
    }

    /// The command for a fault that no operation cures: it shows more, or changes only the project.
    fn closer_look(&self) -> Option<Cure> {
        match self {
            Self::LacksKeys { copy: Some(KeyCopy::Vault), .. } => Some(Cure::UnpackVault),
            Self::LacksKeys { copy: Some(KeyCopy::Backup), .. } => Some(Cure::UnpackBackup),
            Self::ControlPlaneCertificate { host, .. } => Some(Cure::ShowExpiry(host.clone())),
            Self::TimerFailed(unit) => Some(Cure::ShowTimerLog(unit.clone())),
            _ => None,
        }
    }

    /// The fault with what leads on.
    pub fn finding(&self, check: Adviser<'_>) -> Finding<&Self, Next> {
        // Its cure changes nothing of etcd, and must not wait for a quorum.
        let check = |cure| if self.splits_writes() { Ok(Advice::new(None, cure)) } else { check(cure) };
        let advice = match self.cure().map(|cure| (check(cure.clone()), cure)) {
            Some((Ok(accepted), _)) => Next::Run(accepted),
            Some((Err(Some(reason)), cure)) => Next::Refused(cure, reason),
            Some((Err(None), Cure::Renew)) => Next::NeedsKey,
            Some((Err(None), _)) => Next::ByHand,
            None => self.closer_look().map_or(Next::ByHand, |look| Next::Run(Advice::new(None, look))),
        };
        let kind = match self.severity() {
            Severity::Broken => Kind::Down,
            _ if matches!(
                self,
                Self::Idle(_)
                    | Self::Stray { .. }
                    | Self::HoldsCommits(_)
                    | Self::CommitsWait { .. }
                    | Self::UnseenWithoutPrimary(_)
            ) =>
            {
                Kind::Down
            }
            Severity::Unapplied | Severity::Attention => Kind::Later,
            Severity::Omitted | Severity::Advice => Kind::Advice,
        };
        let lines = if let Self::Stale(stale) = self { &stale.lines[..] } else { &[] };
        let evidence = lines.iter().take(3).map(ToString::to_string).collect();
        Finding { kind, reason: self, hosts: Vec::new(), evidence, advice }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_is_the_one_that_the_planner_accepts() {
        let accept = |cure| {
            Ok(Advice { allows_outage: true, limit: vec!["a".into()], ..Advice::new(Some("at night"), cure) })
        };
        let sentence = ". Next, at night: quorate sync --allow outage -l a -i x";
        assert_eq!(Fault::AuthOff.finding(&accept).advice.sentence(" -i x"), sentence);
        let without_quorum =
            |cure| crate::advise(&crate::Facts::default(), &crate::Inventory::default(), cure);
        let refused = Fault::AppUser("shop".into()).finding(&without_quorum).advice.sentence("");
        assert!(refused.starts_with(". `quorate client shop` would be refused: "), "{refused}");
    }
}
