//! Builds `loader/main.rs`, which has no library and so fits into a `ConfigMap`.

use std::path::PathBuf;
use std::process::Command;

fn main() {
    let variable = |name: &str| std::env::var(name).expect("cargo sets it");
    let out = PathBuf::from(variable("OUT_DIR")).join("loader");
    println!("cargo::rerun-if-changed=loader/main.rs");
    if !["x86_64", "aarch64"].contains(&variable("CARGO_CFG_TARGET_ARCH").as_str()) {
        return std::fs::write(out, "").expect("OUT_DIR is writable");
    }
    let options = [
        "panic=abort",
        "opt-level=s",
        "relocation-model=static",
        "strip=symbols",
        "link-args=-static -nostartfiles -nostdlib",
    ];
    let status = Command::new(variable("RUSTC"))
        .args(["loader/main.rs", "--edition=2024", "-Dwarnings", "--target", &variable("TARGET")])
        .args(options.map(|option| format!("-C{option}")))
        .args(variable("TARGET").contains("musl").then_some("-Clink-self-contained=no"))
        .args(std::env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")))
        .arg("-o")
        .arg(out)
        .status()
        .expect("rustc runs");
    assert!(status.success(), "the loader does not build");
}
