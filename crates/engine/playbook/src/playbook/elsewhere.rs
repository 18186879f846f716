//! Names of modules in Ansible's collections, whether or not Quorate supports them.
//!
//! In: a module's name as written. Out: its full name. Playbooks may have tasks for systems that a run never manages
//! (`yum_repository` with `when`). Such tasks are loaded and listed; the run reports that a module is missing only if
//! it reaches the task. The loader reports names that are not in the list as errors.
//!
//! The list has one line per collection, which starts with the collection's name. `+` marks a module that Ansible also
//! finds without its collection; `=` precedes the module's current name.
//!
//! Not here: modules of a `library/` folder.

/// The names in the `ansible` package that belongs to ansible-core 2.19.
const NAMES: &str = include_str!("elsewhere.txt");

/// The full name of a module in Ansible's collections.
pub fn find(name: &str, collections: &[String]) -> Option<String> {
    let lines = || NAMES.lines().filter_map(|line| line.split_once(' '));
    let has = |collection: &str, module: &str| {
        let (_, names) = lines().find(|(of, _)| *of == collection)?;
        names.split(' ').find_map(|word| named(word.strip_prefix('+').unwrap_or(word), collection, module))
    };
    if let Some((collection, module)) = name.rsplit_once('.') {
        if !matches!(collection, "ansible.builtin" | "ansible.legacy") {
            return has(collection, module);
        }
        // Some modules of Ansible have moved to a collection.
        return find(module, &[]);
    }
    let short = || {
        lines().find_map(|(of, names)| {
            names.split(' ').find_map(|word| named(word.strip_prefix('+')?, of, name))
        })
    };
    collections.iter().find_map(|c| has(c, name)).or_else(short)
}

/// Whether the list has a collection.
pub(super) fn has_collection(name: &str) -> bool {
    NAMES.lines().any(|line| line.split(' ').next() == Some(name))
}

/// The current full name of a module, if this word of the list is about it.
fn named(word: &str, collection: &str, module: &str) -> Option<String> {
    match word.strip_prefix(module)? {
        "" => Some(format!("{collection}.{module}")),
        rest => rest.strip_prefix('=').map(str::to_owned),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modules_of_collections_are_found() {
        let none: &[&str] = &[];
        let cases: [(&str, &[&str], Option<&str>); 15] = [
            ("yum_repository", none, Some("ansible.builtin.yum_repository")),
            ("ansible.builtin.yum_repository", none, Some("ansible.builtin.yum_repository")),
            ("ansible.legacy.git", none, Some("ansible.builtin.git")),
            ("virt", none, Some("community.libvirt.virt")),
            ("community.libvirt.virt", none, Some("community.libvirt.virt")),
            ("seport", none, Some("community.general.seport")),
            // Found only with its collection.
            ("zabbix_item", none, None),
            ("zabbix_item", &["community.zabbix"], Some("community.zabbix.zabbix_item")),
            ("ansible.builtin.seboolean", none, Some("ansible.posix.seboolean")),
            ("ansible.builtin.zabbix_item", none, None),
            // Old names.
            ("openssl_certificate", none, Some("community.crypto.x509_certificate")),
            ("ansible.builtin.openssl_certificate", none, Some("community.crypto.x509_certificate")),
            ("community.general.docker_compose_v2_", none, None),
            ("community.libvirt.vert", none, None),
            ("my.own.virt", none, None),
        ];
        for (name, collections, wanted) in cases {
            let collections: Vec<String> = collections.iter().map(|c| (*c).to_owned()).collect();
            assert_eq!(find(name, &collections).as_deref(), wanted, "{name}");
        }
    }
}
