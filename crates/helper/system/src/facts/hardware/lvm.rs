//! LVM: volume groups, logical and physical volumes.

use crate::facts::FactSource;
use quorate_value::{Dict, Value, dict};

/// The fact `lvm`. It is `N/A` without root privileges or without LVM's programs.
pub(super) fn lvm(host: &FactSource) -> Value {
    if !host.is_live() || !rustix::process::geteuid().is_root() || host.program("vgs").is_none() {
        return Value::from("N/A");
    }
    let run = |program: &str| {
        let options = ["--noheadings", "--nosuffix", "--units", "g", "--separator", ","];
        host.output_of(program, &options).unwrap_or_default()
    };
    let (mut vgs, mut lvs, mut pvs) = (Dict::new(), Dict::new(), Dict::new());
    for fields in rows(&run("vgs")) {
        if let [name, _, lv_count, .., size, free] = fields.as_slice() {
            let (pv_count, lv_count) = (fields[1], lv_count);
            vgs.insert(
                *name,
                dict! {"size_g" => *size, "free_g" => *free, "num_lvs" => *lv_count, "num_pvs" => pv_count},
            );
        }
    }
    for fields in rows(&run("lvs")) {
        if let [name, group, _, size, ..] = fields.as_slice() {
            lvs.insert(*name, dict! {"size_g" => *size, "vg" => *group});
        }
    }
    for fields in rows(&run("pvs")) {
        if let [name, group, _, _, size, free] = fields.as_slice() {
            pvs.insert(*name, dict! {"size_g" => *size, "free_g" => *free, "vg" => *group});
        }
    }
    Value::dict(dict! {"lvs" => lvs, "vgs" => vgs, "pvs" => pvs})
}

fn rows(text: &str) -> Vec<Vec<&str>> {
    text.lines().map(|line| line.trim().split(',').collect()).collect()
}
