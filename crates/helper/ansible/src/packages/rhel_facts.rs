//! `rhel_facts`: the package manager of image-based hosts in Red Hat's family.

use quorate_module::args::Args;
use quorate_module::spec::Spec;
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::dict;

/// The `rhel_facts` module.
pub struct RhelFacts;

static SPEC: Spec =
    Spec::new("rhel_facts", "Sets the fact `pkg_mgr` on rpm-ostree hosts.").collection("ansible.posix");

impl Module for RhelFacts {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, _: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        if !super::rhel_rpm_ostree::is_booted() {
            return Ok(Outcome::ok());
        }
        Ok(Outcome::ok().facts(dict! {"pkg_mgr" => "ansible.posix.rhel_rpm_ostree"}))
    }
}
