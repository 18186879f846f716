//! The world for the tests: template files in a directory, a few environment variables, and a vault with one key.

use quorate_template::{Error, Result, Surroundings, TemplateErrorKind, TemplateSource};
use quorate_value::{Span, Str};
use std::path::PathBuf;
use std::sync::Arc;

/// The directory with the tables and results of the differential suite.
pub(crate) fn expressions() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../../tests/differential/expressions")
}

pub(crate) struct Files;

impl Surroundings for Files {
    fn env(&self, name: &str) -> Option<String> {
        (name == "HOME").then(|| "/root".to_owned())
    }

    fn template(&self, name: &str, _from: Option<&str>) -> Result<Option<TemplateSource>> {
        let path = expressions().join("templates").join(name);
        let Ok(text) = std::fs::read_to_string(&path) else { return Ok(None) };
        Ok(Some(TemplateSource { name: Arc::from(name), text: Str::written(&text, Span::default()) }))
    }

    fn decrypt(&self, vaulted: &str) -> Result<Str> {
        vaulted
            .strip_prefix("$VAULT;")
            .map(Str::new)
            .ok_or_else(|| Error::new(TemplateErrorKind::Vault, "not a vault of the tests'"))
    }
}
