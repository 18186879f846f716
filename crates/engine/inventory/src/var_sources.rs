//! The variables of groups and hosts below one directory: from `group_vars/`, `host_vars/` and vars plug-ins.
//!
//! In: a directory, and some groups or one host. Out: their variables, the weakest first.
//!
//! **Invariant:** the ciphertext in a file of SOPS never becomes the value of a variable.
//!
//! Not here: reading the files (`var_files`), the order of directories (`merge`).

use crate::error::InventoryError;
use crate::model::{GroupId, HostId, Inventory};
use crate::options::VarsSource;
use crate::var_files::{FileVars, VarsDirectory};
use crate::vars::Vars;
use quorate_value::{Span, Value, dict};
use std::path::Path;
use std::sync::Arc;

/// Whose variables are read.
#[derive(Clone, Copy)]
pub(crate) enum Owners<'a> {
    Groups(&'a [GroupId]),
    Host(HostId),
}

/// Variables, and the name of their group or host.
type Owned<'a> = (&'a Arc<str>, Arc<FileVars>);

impl Inventory {
    /// The variables that files and plug-ins have for `owners`. As in ansible-core, a plug-in is called once for all
    /// groups.
    pub(crate) fn vars_below(
        &self,
        base: &Path,
        owners: Owners<'_>,
    ) -> Result<Vec<Owned<'_>>, Arc<InventoryError>> {
        let (kind, names) = match owners {
            Owners::Groups(groups) => {
                (VarsDirectory::Group, groups.iter().map(|group| &self.group(*group).name).collect())
            }
            Owners::Host(host) => (VarsDirectory::Host, vec![self.host_name(host)]),
        };
        let Some(&last) = names.last() else { return Ok(Vec::new()) };
        let sources = match self.options.plugins.as_ref().filter(|plugins| plugins.has_vars_plugins()) {
            None => vec![VarsSource::Files],
            Some(plugins) => plugins.vars(base, self.describe(owners)).map_err(|error| {
                InventoryError::External { span: Span::default(), problem: error.to_string() }
            })?,
        };
        let is_decrypted = |name: &str| {
            sources.iter().any(|source| match source {
                VarsSource::Plugin { vars, .. } => vars.as_ref().is_none_or(|vars| vars.contains_key(name)),
                VarsSource::Files => false,
            })
        };
        let mut found = Vec::new();
        for source in &sources {
            let VarsSource::Plugin { path, vars: values } = source else {
                for &name in &names {
                    for file in self.files.of(base, kind, name)?.iter() {
                        let mut keys = file.vars.values().keys().map(|key| key.json_text());
                        if !file.is_sops() {
                            found.push((name, file.clone()));
                        } else if !keys.all(|key| key == "sops" || is_decrypted(&key)) {
                            return Err(Arc::new(InventoryError::Sops { path: file.path.clone() }));
                        }
                    }
                }
                continue;
            };
            let mut vars = Vars::new();
            for (key, value) in values.iter().flatten() {
                let value = crate::source::decode_script_value(value.clone());
                vars.set(key.clone(), value, Span::default(), self.options.hash_behaviour);
            }
            if !vars.is_empty() {
                found.push((last, Arc::new(FileVars { path: path.clone(), vars })));
            }
        }
        Ok(found)
    }

    /// What a plug-in may know about groups or a host.
    fn describe(&self, owners: Owners<'_>) -> Value {
        match owners {
            Owners::Groups(groups) => {
                let groups = groups.iter().map(|group| self.group(*group));
                groups
                    .map(|it| Value::dict(dict! {"name" => &*it.name, "vars" => it.vars.values().clone()}))
                    .collect()
            }
            Owners::Host(id) => {
                let (host, groups) = (self.host(id), self.group_names(id).clone());
                let about =
                    dict! {"name" => &*host.name, "vars" => host.vars.values().clone(), "groups" => groups};
                Value::list([Value::dict(about)])
            }
        }
    }
}
