//! `package`: installs and removes packages with the package manager of the host.
//!
//! Detects the package manager, and runs its module with the task's arguments.

use quorate_module::args::{self, Args};
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::facts::FactSource;
use quorate_system::facts::distribution::distribution;
use quorate_system::facts::packages::package_manager;
use quorate_value::{Dict, Value};
use std::time::Duration;

/// The `package` module.
pub struct Package;

static SPEC: Spec = Spec::new("package", "Installs and removes packages with the host's package manager.")
    .diff()
    .any_params()
    .params(&[
        Param::raw("name").required().doc("Names of the packages, as the host's package manager uses them."),
        Param::str("state").required().doc(
            "`present`, `absent`, `latest`, or another state that the package manager's module supports.",
        ),
        Param::str("use")
            .default_str("auto")
            .doc("Package manager: `apt`, `dnf`, or `apk` with its collection. `auto` detects it."),
    ]);

impl Module for Package {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let requested = args.text("use");
        let manager = if matches!(requested, "auto" | "") { find(ctx) } else { requested.to_owned() };
        let unknown = || {
            Failure::new(format!("Could not find a matching action for the \"{manager}\" package manager."))
        };
        let module: &dyn Module = match manager.rsplit('.').next().unwrap_or_default() {
            "dnf" | "dnf5" | "yum" => &super::dnf::Dnf,
            "apt" => &super::apt::Apt,
            _ => return Err(unknown()),
        };
        let given: Dict = args
            .all()
            .iter()
            .filter(|(key, value)| key.as_str() != Some("use") && !value.is_null())
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect();
        let checked = args::check(module.spec(), module.spec().name, &given, ctx.checked_on());
        if let Some(complaint) = checked.error {
            return Err(Failure::new(complaint.msg));
        }
        let outcome = module.run(&Args::new(checked.args, module.spec()), ctx)?;
        Ok(checked.warnings.into_iter().fold(outcome, Outcome::warn))
    }
}

/// The host's package manager, by Ansible's name.
pub fn find(ctx: &Ctx) -> String {
    let host = FactSource::here(&ctx.environment, Duration::from_secs(10));
    let facts = distribution(&host);
    package_manager(&host, facts.get("os_family").and_then(Value::as_str).unwrap_or_default())
}
