//! Path patterns with the rules of Python's `glob`.

pub use quorate_value::fnmatch;
use std::path::{Path, PathBuf};

fn has_wildcard(part: &str) -> bool {
    part.contains(['*', '?', '['])
}

/// The paths that match a pattern. Relative patterns start at `base`.
pub fn glob(pattern: &str, base: Option<&str>) -> Vec<PathBuf> {
    let start = if pattern.starts_with('/') { PathBuf::from("/") } else { PathBuf::from(base.unwrap_or("")) };
    let mut found = vec![start];
    let mut parts = pattern.split('/').filter(|part| !part.is_empty()).peekable();
    while let Some(part) = parts.next() {
        let last = parts.peek().is_none();
        let mut next = Vec::new();
        for directory in found {
            if !has_wildcard(part) {
                let path = directory.join(part);
                if !last || std::fs::symlink_metadata(&path).is_ok() {
                    next.push(path);
                }
                continue;
            }
            let listed = if directory.as_os_str().is_empty() { Path::new(".") } else { &directory };
            let mut names: Vec<_> = std::fs::read_dir(listed)
                .into_iter()
                .flatten()
                .flatten()
                .map(|entry| entry.file_name())
                .filter(|name| {
                    let name = name.to_string_lossy();
                    fnmatch(&name, part) && (!name.starts_with('.') || part.starts_with('.'))
                })
                .collect();
            names.sort();
            next.extend(names.into_iter().map(|name| directory.join(name)));
        }
        found = next;
    }
    found.retain(|path| std::fs::symlink_metadata(path).is_ok());
    found
}

/// Whether any path matches a pattern.
pub fn matches_any(pattern: &str, base: Option<&str>) -> bool {
    !glob(pattern, base).is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matching_paths_are_listed() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("d1")).unwrap();
        for name in ["d1/a.txt", "d1/b.txt", "d1/.hidden"] {
            std::fs::write(directory.path().join(name), "").unwrap();
        }
        let base = directory.path().to_str().unwrap();
        assert_eq!(glob("d*/*.txt", Some(base)).len(), 2);
        assert_eq!(glob(&format!("{base}/d1/*"), None).len(), 2);
        assert!(matches_any("d1", Some(base)) && !matches_any("d2", Some(base)));
    }
}
