//! Packs the playbooks and roles into the program.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::{Path, PathBuf};

fn main() {
    let own = PathBuf::from(std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets it"));
    let out = PathBuf::from(std::env::var("OUT_DIR").expect("cargo sets it"));
    project(own.ancestors().nth(3).expect("this crate is three folders below the top"), &out);
}

/// Writes a table of their paths and texts, and a hash of both.
fn project(root: &Path, out: &Path) {
    let mut files = Vec::new();
    for dir in ["playbooks", "roles"] {
        println!("cargo::rerun-if-changed={}", root.join(dir).display());
        collect(&root.join(dir), &mut files);
    }
    files.sort();
    let mut hash = DefaultHasher::new();
    let mut table = String::from("pub const PROJECT: &[(&str, &str)] = &[\n");
    for path in files {
        let name = path.strip_prefix(root).expect("below the root").display().to_string();
        (&name, std::fs::read(&path).expect("the file is part of the sources")).hash(&mut hash);
        table.push_str(&format!("    ({name:?}, include_str!({:?})),\n", path.display().to_string()));
    }
    table.push_str(&format!("];\nconst HASH: &str = \"{:016x}\";\n", hash.finish()));
    std::fs::write(out.join("project.rs"), table).expect("OUT_DIR is writable");
}

fn collect(dir: &Path, files: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(dir).expect("the folder is part of the sources").flatten() {
        let path = entry.path();
        let hidden = entry.file_name().to_string_lossy().starts_with('.');
        match path.is_dir() {
            _ if hidden => {}
            true if path.ends_with("playbooks/files") => {}
            true => collect(&path, files),
            false => files.push(path),
        }
    }
}
