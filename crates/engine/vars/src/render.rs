//! Renders templates with the variables of a task. Only this module gives templates access to the controller's files
//! and environment.

use super::memory::MemoryWatch;
use super::{TaskScope, lookups, specified};
use quorate_playbook::settings::Settings;
use quorate_playbook::settings::release::Change;
use quorate_template::{
    Caller, Dialect, Engine, Error, FileAccess, LookupCall, Notice, OlderRule, RenderContext, Result,
    Surroundings, TemplateErrorKind, TemplateSource, TemplateSyntax, Var,
};
use quorate_value::{Dict, FileId, Span, Str, Value, dict};
use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError};

/// Creates the template engine of a run.
pub fn engine(settings: &Settings) -> Engine {
    let mut style = TemplateSyntax::default();
    let extensions = settings.text("DEFAULT_JINJA2_EXTENSIONS");
    style.loop_controls = extensions.contains("loopcontrols") || style.loop_controls;
    style.do_statement = extensions.contains(".do") || style.do_statement;
    Engine::new(quorate_template::EngineOptions {
        allow_broken_conditionals: settings.flag("ALLOW_BROKEN_CONDITIONALS"),
        style,
    })
}

/// The access of templates to the controller.
struct Controller<'a> {
    scope: &'a TaskScope,
    /// Whether the result is only compared with another one. Then nothing is run, written or reported.
    is_trial: bool,
    /// The change whose variants of variables a trial reads.
    variant: Option<Change>,
    /// Whether a result was read that has other keys since ansible-core 2.21.
    has_read_result: Cell<bool>,
    /// Whether a variable was undefined because of a part.
    has_undefined_part: Cell<bool>,
    /// The first template whose result may be another one in an older dialect.
    may_differ: Cell<Option<Span>>,
    memory: Cell<MemoryWatch>,
    /// The list or mapping that the caller can extend itself.
    base: Option<&'a Value>,
    /// What the result adds to it.
    added: Cell<Option<Value>>,
}

/// Why a vaulted value cannot be decrypted, with the message of ansible-core.
fn vault_message(error: &quorate_vault::VaultError) -> String {
    use quorate_vault::VaultError;
    match error {
        VaultError::NoSecrets => "Attempting to decrypt but no vault secrets found.".into(),
        VaultError::WrongSecret { .. } | VaultError::NoSecretForId { .. } => {
            "Decryption failed (no vault secrets were found that could decrypt).".into()
        }
        VaultError::NotAVault => "Input is not vault encrypted data.".into(),
        other => other.to_string(),
    }
}

/// The variable in which a template file reads the clock.
const RUN_DATE: &str = "template_run_date";

/// Called before an expression reads something that may change during a run. Returns true, and records the read, if the
/// task's turn has not come.
fn before_turn(scope: &TaskScope) -> bool {
    scope.view.as_ref().is_some_and(|view| view.before_turn())
}

/// The same for files of the controller. Those that the shipped roles read are written only by tasks, so they are read
/// like the sources of `copy`.
pub(super) fn before_files(scope: &TaskScope) -> bool {
    scope.before_files();
    !scope.is_of_quorate() && before_turn(scope)
}

impl Surroundings for Controller<'_> {
    fn lookup(&self, call: &LookupCall, caller: &dyn Caller) -> Option<Result<Vec<Value>>> {
        let only_reads = || {
            matches!(
                quorate_playbook::playbook::short_name(&call.name),
                "file" | "fileglob" | "first_found" | "template"
            ) && self.scope.shared.plugins.own.file("lookup", &call.name).is_none()
        };
        if self.is_trial && !only_reads() && !self.is_computation(&call.name) {
            return None;
        }
        lookups::run(self.scope, call, caller)
    }

    fn is_computation(&self, lookup: &str) -> bool {
        matches!(lookup, "quorate.etcd" | "quorate.etcd_setup")
    }

    fn earlier_results(&self) -> Option<&quorate_template::EarlierResults> {
        self.scope.earlier_results.as_deref().filter(|_| !self.is_trial)
    }

    fn note_random_value(&self) {
        self.scope.note_random_value();
    }

    fn joins_later(&self, base: &Value, more: &Value) -> bool {
        let is_same = match (self.base, base) {
            (Some(Value::List(own)), Value::List(items)) => Arc::ptr_eq(own, items),
            (Some(Value::Dict(own)), Value::Dict(entries)) => Arc::ptr_eq(own, entries),
            _ => false,
        };
        self.added.set(is_same.then(|| more.clone()));
        is_same
    }

    fn check_memory(&self) -> Result<()> {
        let mut watch = self.memory.get();
        let checked = watch.check();
        self.memory.set(watch);
        checked.map_err(|why| Error::runtime(why.to_string()))
    }

    fn plugin(&self, kind: &str, call: &LookupCall, caller: &dyn Caller) -> Option<Result<Value>> {
        if self.is_trial || before_turn(self.scope) {
            return None;
        }
        self.scope.shared.plugins.run(kind, call, caller)
    }

    fn now_micros(&self) -> i128 {
        before_turn(self.scope);
        std::time::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_micros().cast_signed())
    }

    fn may_differ(&self, at: Span) {
        self.may_differ.set(self.may_differ.get().or(Some(at)));
    }

    fn follows(&self, rule: OlderRule) -> bool {
        let change = match rule {
            OlderRule::SingleTerms => Change::SingleTerms,
            OlderRule::NullPassesFilters => Change::NullPassesFilters,
        };
        if self.is_trial {
            return self.scope.follows(change);
        }
        self.scope.meets(change, self.scope.task_span())
    }

    fn undefined_part(&self) {
        self.has_undefined_part.set(true);
    }

    fn variable(&self, name: &str, var: Var) -> Var {
        if name == RUN_DATE {
            before_turn(self.scope);
        }
        let (Var::Lazy(value) | Var::LazyIn(value, _) | Var::Final(value)) = &var else { return var };
        match self.scope.shared.releases.variants.find(name, value) {
            Some((change, other)) if self.variant == Some(change) => return Var::Final(other),
            Some((Change::ResultKeys, _)) => self.has_read_result.set(true),
            Some(_) => self.may_differ(self.scope.task_span()),
            None => {}
        }
        var
    }

    fn converts(&self, name: &str, is_collection: bool) -> bool {
        self.scope.is_of_quorate() && specified::converts(name, is_collection)
    }

    fn convert(&self, name: &str, value: Value) -> Result<Value> {
        if let Some(doubt) = specified::doubt(name, &value) {
            self.notice(Notice::Warning(doubt));
        }
        specified::convert(name, value)
    }

    fn writes_vault_text(&self) -> bool {
        self.scope.meets(Change::VaultTextInYaml, self.scope.task_span())
    }

    fn env(&self, name: &str) -> Option<String> {
        let value = quorate_playbook::environment(name)?;
        quorate_playbook::secrets::register_variable(name, &value);
        Some(value)
    }

    fn read(&self, name: &str, text: &str) {
        quorate_playbook::secrets::of_host(|| quorate_playbook::secrets::register_variable(name, text));
    }

    fn template(&self, name: &str, from: Option<&str>) -> Result<Option<TemplateSource>> {
        self.scope.before_files();
        let mut candidates = Vec::new();
        if let Some(dir) = from.and_then(|from| Path::new(from).parent()) {
            candidates.push(dir.join(name));
        }
        for dir in search_path(self.scope) {
            candidates.push(dir.join("templates").join(name));
            candidates.push(dir.join(name));
        }
        let Some(path) = candidates.into_iter().find(|path| path.is_file()) else { return Ok(None) };
        source(self.scope, &path).map(Some)
    }

    fn decrypt(&self, vaulted: &str) -> Result<Str> {
        let opened = &self.scope.shared.opened;
        if let Some(plain) = opened.read().unwrap_or_else(PoisonError::into_inner).get(vaulted) {
            return Ok(plain.clone());
        }
        let plain = quorate_playbook::secrets::open_value(vaulted, &self.scope.shared.vault)
            .map_err(|e| Error::new(TemplateErrorKind::Undecryptable, vault_message(&e)))?;
        let plain = Str::from(quorate_value::raw::decode(&plain)).secret();
        opened.write().unwrap_or_else(PoisonError::into_inner).insert(Arc::from(vaulted), plain.clone());
        Ok(plain)
    }

    fn ciphertext(&self, plain: &Str) -> Option<Str> {
        let opened = self.scope.shared.opened.read().unwrap_or_else(PoisonError::into_inner);
        // compared by address, since several vaults may have the same text
        let address = |text: &Str| text.shared().map(|shared| shared.as_ptr());
        let (vaulted, _) = opened.iter().find(|(_, text)| address(text) == address(plain))?;
        Some(Str::from(vaulted.clone()))
    }

    fn encrypt(&self, request: &quorate_template::EncryptRequest<'_>) -> Result<String> {
        let secret = quorate_vault::VaultPassword::new(request.password.as_bytes())
            .map_err(|e| Error::new(TemplateErrorKind::Vault, e.to_string()))?;
        let encrypted =
            quorate_vault::Encryption::new(&secret, request.vault_id, request.salt.map(str::as_bytes))
                .map(|it| it.of(request.plain.as_bytes()));
        encrypted.map_err(|e| Error::new(TemplateErrorKind::Vault, e.to_string()))
    }

    fn decrypt_with(&self, vaulted: &str, password: &str, vault_id: Option<&str>) -> Result<Str> {
        let mut secrets = quorate_vault::VaultSecrets::default();
        let secret = quorate_vault::VaultPassword::new(password.as_bytes())
            .map_err(|e| Error::new(TemplateErrorKind::Vault, e.to_string()))?;
        secrets.push(vault_id.unwrap_or("default"), secret);
        let plain = quorate_playbook::secrets::open_value(vaulted, &secrets)
            .map_err(|e| Error::new(TemplateErrorKind::Vault, e.to_string()))?;
        Ok(Str::from(quorate_value::raw::decode(&plain)).secret())
    }

    fn files(&self) -> Option<&dyn FileAccess> {
        before_files(self.scope);
        Some(&Disk)
    }

    fn register_secret(&self, secret: &str) -> bool {
        quorate_playbook::secrets::register_declared(secret)
    }

    fn recoded(&self, secret: &str) {
        // nothing to do if the text already contains a known secret, which is masked
        if !quorate_playbook::secrets::contains_secret(secret) {
            quorate_playbook::secrets::register(secret);
        }
    }

    fn recoded_from(&self, text: &str, form: &str) {
        if quorate_playbook::secrets::contains_secret(text) {
            self.recoded(form);
        }
    }

    fn secrets_in(&self, text: &str) -> Vec<String> {
        quorate_playbook::secrets::found_in(text).into_iter().map(str::to_owned).collect()
    }

    fn parsed(&self, value: &Value) {
        quorate_playbook::secrets::of_host(|| quorate_playbook::secrets::register_parsed(value));
    }

    fn rendered(&self, template: &str, result: &str) -> bool {
        quorate_playbook::secrets::register_rendered(template, result)
    }

    fn notice(&self, notice: Notice) {
        // a task that is sent ahead is evaluated again at its turn, and reports the notice then
        if self.is_trial || before_turn(self.scope) {
            return;
        }
        match notice {
            Notice::Warning(text) => self.scope.shared.notice(text),
            Notice::Deprecation(text) => self.scope.shared.deprecation(text),
        }
    }
}

/// The controller's file system.
struct Disk;

impl FileAccess for Disk {
    fn exists(&self, path: &Path) -> bool {
        path.exists()
    }
    fn is_file(&self, path: &Path) -> bool {
        path.is_file()
    }
    fn is_dir(&self, path: &Path) -> bool {
        path.is_dir()
    }
    fn is_link(&self, path: &Path) -> bool {
        path.is_symlink()
    }
    fn is_mount(&self, path: &Path) -> bool {
        use std::os::unix::fs::MetadataExt as _;
        let Ok(own) = std::fs::symlink_metadata(path) else { return false };
        let parent = std::fs::metadata(path.join(".."));
        parent.is_ok_and(|parent| own.is_dir() && (parent.dev() != own.dev() || parent.ino() == own.ino()))
    }
    fn same_file(&self, a: &Path, b: &Path) -> Option<bool> {
        use std::os::unix::fs::MetadataExt as _;
        let (a, b) = (std::fs::metadata(a).ok()?, std::fs::metadata(b).ok()?);
        Some(a.dev() == b.dev() && a.ino() == b.ino())
    }
    fn begins_with(&self, path: &Path, bytes: &[u8]) -> Option<bool> {
        use std::io::Read as _;
        let mut head = Vec::new();
        std::fs::File::open(path).ok()?.take(bytes.len() as u64).read_to_end(&mut head).ok()?;
        Some(head == bytes)
    }
    fn real_path(&self, path: &Path) -> PathBuf {
        std::fs::canonicalize(path)
            .or_else(|_| std::path::absolute(path))
            .unwrap_or_else(|_| path.to_path_buf())
    }
    fn current_dir(&self) -> PathBuf {
        std::env::current_dir().unwrap_or_else(|_| PathBuf::from("/"))
    }
    fn home(&self, user: Option<&str>) -> Option<PathBuf> {
        match user {
            None => Some(quorate_playbook::home().to_path_buf()),
            Some(name) => quorate_system::users::by_name(name).map(|user| PathBuf::from(user.home)),
        }
    }
    fn glob(&self, pattern: &str) -> Vec<PathBuf> {
        quorate_system::glob::glob(pattern, None)
    }
}

impl<'a> Controller<'a> {
    fn new(scope: &'a TaskScope) -> Self {
        Controller {
            scope,
            is_trial: false,
            variant: None,
            has_read_result: Cell::new(false),
            has_undefined_part: Cell::new(false),
            may_differ: Cell::new(None),
            memory: Cell::default(),
            base: None,
            added: Cell::new(None),
        }
    }

    fn trial(scope: &'a TaskScope, variant: Option<Change>) -> Self {
        Controller { is_trial: true, variant, ..Controller::new(scope) }
    }

    /// Calls `work` with the engine and a context.
    fn render<T>(
        &self,
        dialect: Dialect,
        work: impl FnOnce(&Engine, &RenderContext<'_>) -> Result<T>,
    ) -> Result<T> {
        work(&self.scope.shared.engine, &RenderContext { scope: self.scope, world: self, dialect })
    }
}

/// Calls `work` with the engine and a context for this scope. If the project does not name its release, warns when the
/// result or the error would be another one with a release that it may expect.
fn with_context<T: Clone + Into<Value>>(
    scope: &TaskScope,
    work: impl Fn(&Engine, &RenderContext<'_>) -> Result<T>,
) -> Result<T> {
    const OLDER: [Change; 2] = [Change::ResultsAreText, Change::UndefinedParts];
    let world = Controller::new(scope);
    let result = world.render(scope.dialect(), &work);
    let value = || result.as_ref().ok().cloned().map(Into::<Value>::into);
    let trial = |world: &Controller<'_>, dialect| world.render(dialect, &work).ok().map(Into::<Value>::into);
    let older_world = Controller::trial(scope, Some(Change::ResultsAreText));
    let older = || trial(&older_world, scope.shared.releases.older_dialect());
    // a template may have another result each time
    let is_repeatable = || trial(&Controller::trial(scope, None), Dialect::Current) == value();
    if world.has_read_result.get() && scope.wants_comparison(&[Change::ResultKeys], scope.task_span()) {
        let newer = trial(&Controller::trial(scope, Some(Change::ResultKeys)), Dialect::Current);
        // a result that is only passed on differs, too, but has the same effect
        if !matches!(newer, Some(Value::List(_) | Value::Dict(_))) && newer != value() && is_repeatable() {
            scope.warn_of(Change::ResultKeys, scope.task_span());
        }
    }
    let differs = || older().zip(value()).is_some_and(|(older, value)| !is_alike(&older, &value));
    match (&result, world.may_differ.get()) {
        (Ok(_), Some(at)) if scope.wants_comparison(&OLDER, at) && differs() && is_repeatable() => {
            let is_part = older_world.has_undefined_part.get();
            scope.warn_of(if is_part { Change::UndefinedParts } else { Change::ResultsAreText }, at);
        }
        // A read of another host's variable may have come too early, and succeed by now in any dialect.
        (Err(error), _) if scope.wants_cure() && older().is_some() && is_repeatable() => {
            scope.name_cure(place_of(error).unwrap_or_else(|| scope.task_span()));
        }
        _ => {}
    }
    result
}

/// Whether a value of an older dialect is the same for modules, which convert text to numbers.
fn is_alike(older: &Value, value: &Value) -> bool {
    match (older, value) {
        (Value::Str(text), Value::Int(_) | Value::Big(_) | Value::Float(_)) => {
            text.as_str() == quorate_value::str_of(value)
        }
        (Value::Str(text), Value::Null) => text.is_empty(),
        (Value::List(older), Value::List(items)) => {
            older.len() == items.len() && older.iter().zip(items.iter()).all(|(a, b)| is_alike(a, b))
        }
        (Value::Dict(older), Value::Dict(entries)) => {
            older.len() == entries.len() && older.values().zip(entries.values()).all(|(a, b)| is_alike(a, b))
        }
        _ => older == value,
    }
}

/// What a value would be with ansible-core 2.18. `None` if it has an error there, or needs a program.
pub fn older_value(scope: &TaskScope, value: &Value) -> Option<Value> {
    let dialect = scope.shared.releases.older_dialect();
    Controller::trial(scope, Some(Change::ResultsAreText))
        .render(dialect, |engine, context| engine.render_value(value, context))
        .ok()
}

/// Renders the templates in a value.
pub fn value(scope: &TaskScope, value: &Value) -> Result<Value> {
    match value {
        Value::Str(text) if !text.is_template() => Ok(value.clone()),
        Value::Null | Value::Bool(_) | Value::Int(_) | Value::Big(_) | Value::Float(_) | Value::Omit => {
            Ok(value.clone())
        }
        _ => with_context(scope, |engine, context| engine.render_value(value, context)),
    }
}

/// The same for a template that may extend `base`, as `all + [item]` does. Then it returns `base`, and what the caller
/// has to join to it. It gives no warnings about other releases of ansible-core.
pub fn extension(scope: &TaskScope, written: &Value, base: &Value) -> Result<(Value, Option<Value>)> {
    // older releases print a result, and read it again
    if scope.dialect() != Dialect::Current || written.as_text().is_none_or(Str::is_secret) {
        return Ok((value(scope, written)?, None));
    }
    let world = Controller { base: Some(base), ..Controller::new(scope) };
    let result = world.render(Dialect::Current, |engine, context| engine.render_value(written, context))?;
    Ok((result, world.added.take()))
}

/// Renders a value for a description of a task that does not run. Lookups that run programs or write files fail.
pub fn without_effects(scope: &TaskScope, value: &Value) -> Result<Value> {
    Controller::trial(scope, None)
        .render(scope.dialect(), |engine, context| engine.render_value(value, context))
}

/// Whether a condition is true.
pub fn condition(scope: &TaskScope, value: &Value) -> Result<bool> {
    if let Value::Bool(flag) = value {
        return Ok(*flag);
    }
    with_context(scope, |engine, context| engine.condition(value, context))
}

/// Renders a keyword's value as a boolean, in all forms that Ansible accepts, such as `yes`.
pub fn flag(scope: &TaskScope, written: &Value) -> Result<bool> {
    let rendered = value(scope, written)?;
    rendered.to_bool_loose().ok_or_else(|| {
        Error::runtime(format!("The value '{}' is not a valid boolean.", quorate_value::str_of(&rendered)))
    })
}

/// The value of an expression without `{{ }}`.
pub fn expression(scope: &TaskScope, text: &Str) -> Result<Value> {
    with_context(scope, |engine, context| engine.eval_expression(text, context))
}

/// The same, with each undefined part replaced by what `marker` returns for it.
pub fn with_markers(scope: &TaskScope, text: &Str, marker: &mut dyn FnMut(Error) -> Value) -> Result<Value> {
    Controller::new(scope)
        .render(scope.dialect(), |engine, context| engine.eval_with_markers(text, context, marker))
}

/// The items of `with_NAME: terms`.
pub fn with_lookup(scope: &TaskScope, name: &str, terms: &Value) -> Result<Vec<Value>> {
    // remove blanks around a template, since they would turn a list into text
    let terms = &match terms {
        Value::Str(text) if text.is_template() && text.trim().len() < text.len() => {
            let bare = Str::new(text.trim()).at(text.span()).trusted();
            Value::Str(if text.is_secret() { bare.secret() } else { bare })
        }
        other => other.clone(),
    };
    let rendered = if matches!(name, "first_found" | "ansible.builtin.first_found") {
        match without_undefined(scope, terms, 0)? {
            Some(found) => found,
            None => value(scope, terms)?,
        }
    } else {
        value(scope, terms)?
    };
    let takes_keys = matches!(
        quorate_playbook::playbook::short_name(name),
        "items" | "nested" | "together" | "vars" | "varnames" | "env"
    );
    let terms = match rendered {
        Value::List(items) => items.to_vec(),
        Value::Dict(entries) if takes_keys && scope.meets(Change::MappingTerms, scope.task_span()) => {
            entries.keys().map(quorate_value::Key::to_value).collect()
        }
        other => vec![other],
    };
    // only in a loop, `first_found` also searches in `files/`, `templates/` and similar folders
    let more =
        if matches!(name, "first_found" | "ansible.builtin.first_found") { ", loops=true" } else { "" };
    let call = Str::from(format!("query(quorate_lookup_name, *quorate_lookup_terms{more})")).trusted();
    let mut here = scope.fork();
    here.locals.insert("quorate_lookup_name", name);
    here.locals.insert("quorate_lookup_terms", Value::list(terms));
    match expression(&here, &call)? {
        Value::List(items) => Ok(items.to_vec()),
        Value::Null => Ok(Vec::new()),
        one => Ok(vec![one]),
    }
}

/// Renders a value and leaves out undefined parts: `with_first_found` skips undefined names as it skips missing files.
fn without_undefined(scope: &TaskScope, written: &Value, depth: usize) -> Result<Option<Value>> {
    match written {
        Value::List(items) => {
            let items = items.iter().map(|item| without_undefined(scope, item, depth));
            Ok(Some(
                items.filter_map(Result::transpose).collect::<Result<Vec<Value>>>()?.into_iter().collect(),
            ))
        }
        Value::Dict(entries) => {
            let mut out = Dict::new();
            for (key, entry) in entries.iter() {
                if let Some(entry) = without_undefined(scope, entry, depth)? {
                    out.insert(key.clone(), entry);
                }
            }
            Ok(Some(Value::dict(out)))
        }
        other => match value(scope, other) {
            Ok(rendered) => Ok(Some(rendered)),
            Err(error) if error.is_undefined() => {
                // the template may be a variable with a list of names, of which only some are undefined
                let name = other.as_str().and_then(|text| text.strip_prefix("{{")?.strip_suffix("}}"));
                match name.and_then(|name| scope.lookup(name.trim())) {
                    Some(inner) if depth < 20 => without_undefined(scope, &inner, depth + 1),
                    _ => Ok(None),
                }
            }
            Err(error) => Err(error),
        },
    }
}

/// The text of a template file on the controller.
pub fn source(scope: &TaskScope, path: &Path) -> Result<TemplateSource> {
    let bytes = std::fs::read(path).map_err(|e| {
        Error::runtime(format!("could not read {}: {}", path.display(), quorate_playbook::os::plain_io(&e)))
    })?;
    // Only UTF-16 is converted. As in ansible-core, all bytes of another template reach its output, also a mark.
    let bytes = match quorate_value::encoding::to_utf8(&bytes) {
        Ok(std::borrow::Cow::Owned(converted)) => converted,
        _ => bytes,
    };
    let vaulted = bytes.starts_with(b"$ANSIBLE_VAULT");
    let bytes = if vaulted {
        quorate_playbook::secrets::open(&String::from_utf8_lossy(&bytes), &scope.shared.vault)
            .map_err(|e| Error::new(TemplateErrorKind::Vault, format!("{e}: {}", path.display())))?
            .to_vec()
    } else {
        bytes
    };
    // bytes that are not valid UTF-8 are kept in the output
    let text = quorate_value::raw::decode(&bytes);
    let shown = if vaulted { "" } else { text.as_str() };
    let full = std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf());
    let file = FileId::register(&full, shown.into());
    let text = Str::written(&text, Span::new(file, 1, 1));
    Ok(TemplateSource {
        name: path.display().to_string().into(),
        text: if vaulted { text.secret() } else { text },
    })
}

/// A template file rendered with the options of the `template` module.
pub fn template_file(scope: &TaskScope, path: &Path, options: &Dict) -> Result<Str> {
    let source = source(scope, path)?;
    let mut style = scope.shared.engine.file_syntax();
    apply_options(&mut style, options);
    let mut here = scope.fork();
    here.locals.update(&template_vars(scope, path, options));
    with_context(&here, |engine, context| engine.render_text(&source, &style, context))
}

fn apply_options(style: &mut TemplateSyntax, options: &Dict) {
    let text = |name: &str| options.get(name).filter(|v| !v.is_null()).map(quorate_value::str_of);
    let flag = |name: &str| options.get(name).and_then(Value::to_bool_loose);
    for (name, slot) in [
        ("block_start_string", &mut style.block_start),
        ("block_end_string", &mut style.block_end),
        ("variable_start_string", &mut style.variable_start),
        ("variable_end_string", &mut style.variable_end),
        ("comment_start_string", &mut style.comment_start),
        ("comment_end_string", &mut style.comment_end),
    ] {
        if let Some(text) = text(name) {
            *slot = text;
        }
    }
    if let Some(newline) = text("newline_sequence") {
        style.newline_sequence = newline.replace("\\n", "\n").replace("\\r", "\r");
    }
    if let Some(flag) = flag("trim_blocks") {
        style.trim_blocks = flag;
    }
    if let Some(flag) = flag("lstrip_blocks") {
        style.lstrip_blocks = flag;
    }
}

/// The variables that exist only in template files, such as `ansible_managed` and `template_path`.
pub fn template_vars(scope: &TaskScope, path: &Path, options: &Dict) -> Dict {
    let full = std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf());
    let meta = std::fs::metadata(path).ok();
    let uid = meta.as_ref().map_or(0, std::os::unix::fs::MetadataExt::uid);
    let owner = quorate_system::users::by_uid(uid).map_or_else(|| uid.to_string(), |user| user.name);
    let mtime = meta.as_ref().and_then(|m| m.modified().ok()).unwrap_or(std::time::UNIX_EPOCH);
    let node = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let managed = scope.lookup("ansible_managed").unwrap_or_else(|| {
        let quoted = scope.shared.settings.quoted("defaults", "ansible_managed");
        let quoted = quoted.filter(|_| scope.meets(Change::QuotedHeader, scope.task_span()));
        let text = quoted.unwrap_or_else(|| scope.shared.settings.text("DEFAULT_MANAGED_STR"));
        if !text.contains(['{', '}', '%']) {
            return Value::from(text);
        }
        let mut here = scope.fork();
        here.locals.update(&dict! {
            "quorate_managed" => text,
            "quorate_host" => node.as_str(),
            "quorate_uid" => owner.as_str(),
            "quorate_time" => mtime.duration_since(std::time::UNIX_EPOCH).map_or(0, |since| since.as_secs()),
            "quorate_file" => options.get("src").map_or_else(|| path.display().to_string(), quorate_value::str_of),
        });
        // the text becomes a template, and the name of a file must not
        let form = "quorate_managed.format(host='{' ~ '{ quorate_host }}', uid='{' ~ '{ quorate_uid }}', \
                    file='{' ~ '{ quorate_file }}') | strftime(quorate_time)";
        expression(&here, &Str::new(form).trusted())
            .and_then(|text| value(&here, &Value::Str(Str::from(quorate_value::str_of(&text)).trusted())))
            .unwrap_or_else(|_| Value::from(text))
    });
    dict! {
        "ansible_managed" => managed,
        "template_host" => node,
        "template_uid" => owner,
        "template_path" => path.display().to_string(),
        "template_fullpath" => full.display().to_string(),
        RUN_DATE => quorate_system::clock::datetime(&quorate_system::clock::now()),
        "template_mtime" => quorate_system::clock::format(mtime, "%Y-%m-%d %H:%M:%S"),
        "template_destpath" => options.get("dest").map_or(Value::Null, Clone::clone),
    }
}

/// The folders in which a task's files are searched: those of the role and its parents, of the task file, of the
/// playbook.
pub fn search_path(scope: &TaskScope) -> Vec<PathBuf> {
    let mut dirs: Vec<PathBuf> = Vec::new();
    if let Some(role) = &scope.context.role {
        dirs.push(role.role.path.clone());
        dirs.extend(role.parents.iter().rev().map(|parent| parent.role.path.clone()));
    }
    if let Some(step) = &scope.step {
        dirs.push(step.dir());
    }
    dirs.push(scope.play.dir.clone());
    dirs.push(scope.shared.playbook_dir());
    let mut seen = std::collections::HashSet::new();
    dirs.retain_mut(|dir| {
        // the playbook was given without a folder
        if dir.as_os_str().is_empty() {
            dir.push(".");
        }
        seen.insert(std::path::absolute(&*dir).unwrap_or_else(|_| dir.clone()))
    });
    dirs
}

/// Finds a file on the controller by the name in a task. Returns the searched paths if it does not exist.
pub fn find_file(scope: &TaskScope, kind: &str, name: &str) -> std::result::Result<PathBuf, Vec<PathBuf>> {
    search_file(scope, kind, name, false)
}

/// The same for a lookup. In a role, it looks in `tasks` before a folder that is directly below `tasks`.
pub fn find_for_lookup(
    scope: &TaskScope,
    kind: &str,
    name: &str,
) -> std::result::Result<PathBuf, Vec<PathBuf>> {
    search_file(scope, kind, name, scope.context.role.is_some())
}

fn search_file(
    scope: &TaskScope,
    kind: &str,
    name: &str,
    looks_above: bool,
) -> std::result::Result<PathBuf, Vec<PathBuf>> {
    scope.before_files();
    let name = match name.strip_prefix("~/") {
        Some(rest) => quorate_playbook::home().join(rest),
        None => PathBuf::from(name),
    };
    if name.is_absolute() {
        return if name.exists() { Ok(name) } else { Err(vec![name]) };
    }
    if kind == "templates"
        && scope.context.role.as_deref().is_some_and(super::shipped::is_role)
        && let Some(project) = &scope.shared.options.project
        && let own = project.join(kind).join(&name)
        && own.is_file()
    {
        return Ok(own);
    }
    let mut searched = Vec::new();
    for dir in search_path(scope) {
        if let Some(tasks) = dir.parent().filter(|above| looks_above && above.ends_with("tasks")) {
            let places = [tasks.with_file_name(kind).join(&name), tasks.join(&name)];
            if let Some(place) = places.into_iter().find(|place| place.exists()) {
                return Ok(place);
            }
        }
        let below = [(dir.join(kind).join(&name), true), (dir.join("tasks").join(kind).join(&name), false)];
        let below = below.into_iter().filter(|_| !kind.is_empty());
        for (place, reported) in below.chain([(dir.join(&name), true)]) {
            if place.exists() {
                return Ok(place);
            }
            if reported {
                searched.push(place);
            }
        }
    }
    // As ansible-core, list the folder of the playbook at the end, even if it was searched before as the task's folder.
    let playbook = &quorate_playbook::whole_folder(&scope.shared.playbook_dir());
    if scope.step.as_ref().is_some_and(|step| quorate_playbook::whole_folder(&step.dir()) == *playbook) {
        searched.extend([playbook.join(kind).join(&name), playbook.join(&name)]);
    }
    Err(searched)
}

/// The message for a file that was not found, with a suggestion.
pub fn not_found(name: &str, searched: &[PathBuf]) -> String {
    let mut message = format!("Could not find or access '{name}'");
    // An absolute path is not searched in other folders.
    if !name.starts_with(['/', '~']) {
        message.push_str("\nSearched in:");
        for place in searched {
            let full = std::path::absolute(place).unwrap_or_else(|_| place.clone());
            message.push_str(&format!("\n\t{}", full.display()));
        }
    }
    message.push(' ');
    let mut names: Vec<String> = Vec::new();
    for dir in searched.iter().filter_map(|place| place.parent()) {
        names.extend(
            std::fs::read_dir(dir)
                .into_iter()
                .flatten()
                .filter_map(Result::ok)
                .map(|e| e.file_name().to_string_lossy().into_owned()),
        );
    }
    let wanted = Path::new(name).file_name().unwrap_or_default().to_string_lossy().into_owned();
    if let Some(near) = quorate_yaml::nearest(&wanted, names.iter().map(String::as_str)).first() {
        message.push_str(&format!("did you mean '{near}'? "));
    }
    message
        + "on the Ansible Controller.\nIf you are using a module and expect the file to exist on the remote, see the remote_src option"
}

/// The place of a template error in the source file.
pub fn place_of(error: &Error) -> Option<Span> {
    let place = error.place()?;
    let span = if place.template.is_some() {
        let (line, column) = place.position();
        let base = place.origin.line.max(1) - 1;
        Span::new(place.origin.file, base + line, column)
    } else {
        quorate_yaml::locate(&Str::written(&place.text, place.origin), place.start)
    };
    span.is_known().then_some(span)
}
