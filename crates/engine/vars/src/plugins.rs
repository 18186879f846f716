//! Runs filters, tests and lookups in Python, if ansible-core is installed on the controller.
//!
//! In: plug-in folders of the playbook and its roles, collections, and calls with rendered values. Out: the result of
//! the plug-in. The script `plugins.py` runs the plug-ins. It is started when a template uses a name that Quorate does
//! not have, or that the project defines itself.
//!
//! **Invariant:** a plug-in can request variables while it runs, and their templates may use plug-ins again. So each
//! call has a process that no other call uses, and a nested call never waits for a free process.

use super::bridge::{Bridge, collection_paths, python};
use super::{OwnPlugins, installed};
use quorate_module::spec::Spec;
use quorate_playbook::settings::Settings;
use quorate_template::{Caller, Error, LookupCall, Result, TemplateSource, TemplateSyntax};
use quorate_value::{Dict, Str, Value, dict, str_repr};
use std::cell::Cell;
use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};

const SCRIPT: &str = include_str!("plugins.py");

/// The number of processes that run at the same time. Nested calls may start more.
const MAX_PROCESSES: usize = 2;

thread_local! {
    /// The number of nested calls in this thread.
    static DEPTH: Cell<usize> = const { Cell::new(0) };
}

/// The plug-ins of a run.
#[derive(Debug)]
pub struct Plugins {
    /// The project's own modules and plug-ins.
    pub own: Arc<OwnPlugins>,
    /// The first line for a new process.
    setup: Dict,
    python: OnceLock<Option<PathBuf>>,
    pool: Mutex<Pool>,
    released: Condvar,
    /// The documented options of installed modules, by their names.
    options: Mutex<HashMap<String, Value>>,
    /// The files of installed modules, by their names.
    files: Mutex<HashMap<String, PathBuf>>,
    /// What has been printed about the choice of modules.
    notices: Mutex<BTreeSet<String>>,
    /// The kinds and names of the filters and tests that were found for a template.
    used: Mutex<BTreeSet<(String, String)>>,
}

#[derive(Debug, Default)]
struct Pool {
    idle: Vec<Bridge>,
    busy: usize,
}

impl Plugins {
    /// Creates the list of plug-ins, and registers it with the template engine.
    pub fn new(playbook_dir: &Path, settings: &Settings, own: Arc<OwnPlugins>) -> Arc<Self> {
        let plugins = Arc::new(Plugins {
            own,
            setup: dict! {
                "collections" => collection_paths(playbook_dir, settings),
                "basedir" => playbook_dir.display().to_string(),
            },
            python: OnceLock::new(),
            pool: Mutex::default(),
            released: Condvar::new(),
            options: Mutex::default(),
            files: Mutex::default(),
            notices: Mutex::default(),
            used: Mutex::default(),
        });
        let registered = Arc::downgrade(&plugins);
        quorate_template::more_plugins(move |kind, name| {
            let Some(plugins) = registered.upgrade().filter(|plugins| plugins.has(kind, name)) else {
                return false;
            };
            lock(&plugins.used).insert((kind.to_owned(), name.to_owned()));
            true
        });
        plugins
    }

    /// The kinds and names of the filters and tests in Python that the templates compiled so far use.
    pub fn used_by_templates(&self) -> BTreeSet<(String, String)> {
        lock(&self.used).clone()
    }

    /// Whether the controller has ansible-core.
    pub fn can_run(&self) -> bool {
        self.python.get_or_init(python).is_some()
    }

    /// Loads a plug-in, and returns whether it exists. `None` if the controller has no ansible-core.
    pub fn load(&self, kind: &str, name: &str) -> Option<Result<bool>> {
        let found = self.send_request(dict! { "do" => "find", "kind" => kind, "name" => name }, None)?;
        Some(found.map(|found| found == Value::Bool(true)))
    }

    /// Whether a plug-in exists and can be run.
    pub fn has(&self, kind: &str, name: &str) -> bool {
        matches!(self.load(kind, name), Some(Ok(true)))
    }

    /// Whether a plug-in exists, even if it cannot be run because the controller has no ansible-core.
    pub fn is_there(&self, kind: &str, name: &str) -> bool {
        self.own.file(kind, name).is_some() || self.has(kind, name)
    }

    /// Whether the installed module in Python runs a task instead of this built-in one, because only that knows its arguments.
    pub fn takes_over(&self, native: &Spec, args: &Dict) -> bool {
        if !installed::is_wanted(native, args) {
            return false;
        }
        let name = format!("{}.{}", native.collection, native.name);
        let mut known = lock(&self.options);
        let options = known.entry(name).or_insert_with_key(|name| {
            let request = dict! { "do" => "options", "kind" => "module", "name" => name };
            self.send_request(request, None).and_then(Result::ok).unwrap_or_default()
        });
        options.as_dict().is_some_and(|options| installed::accepts(options, args))
    }

    /// The file of an installed module.
    pub fn module_file(&self, name: &str) -> Option<PathBuf> {
        let mut known = lock(&self.files);
        if !known.contains_key(name) {
            let found =
                self.send_request(dict! { "do" => "file", "kind" => "module", "name" => name }, None)?;
            known.insert(name.to_owned(), found.ok()?.as_str()?.into());
        }
        known.get(name).cloned()
    }

    /// Whether this is the first call with this text.
    pub fn is_new_notice(&self, text: &str) -> bool {
        lock(&self.notices).insert(text.to_owned())
    }

    /// Runs a plug-in. `None` if the controller has no ansible-core.
    pub fn run(&self, kind: &str, call: &LookupCall, caller: &dyn Caller) -> Option<Result<Value>> {
        let request = dict! {
            "do" => "run", "kind" => kind, "name" => &*call.name,
            "terms" => call.terms.iter().cloned().collect::<Value>(), "options" => Value::dict(call.options.clone()),
        };
        let secret = call.terms.iter().chain(call.options.values()).any(Value::holds_secret);
        let found = self.send_request(request, Some(caller))?;
        Some(found.map(|found| if secret { found.secret() } else { found }))
    }

    /// Sends a request to a process, and returns the answer. `None` if the controller has no ansible-core.
    fn send_request(&self, mut request: Dict, caller: Option<&dyn Caller>) -> Option<Result<Value>> {
        let python = self.python.get_or_init(python).as_deref()?;
        let process = self.take_idle();
        DEPTH.set(DEPTH.get() + 1);
        let start = || Bridge::start(python, SCRIPT, self.setup.clone());
        let outcome = process.map_or_else(start, Ok).and_then(|mut process| {
            request.insert("folders", self.own.folders_to_add());
            let answer = call(&mut process, request, caller)?;
            Ok((process, answer))
        });
        DEPTH.set(DEPTH.get() - 1);
        let mut pool = lock(&self.pool);
        pool.busy -= 1;
        let answer = match outcome {
            Ok((process, answer)) => {
                pool.idle.push(process);
                answer
            }
            Err(e) => Err(Error::runtime(format!(
                "cannot run plug-ins in Python with {}: {}",
                python.display(),
                quorate_playbook::os::plain_io(&e)
            ))),
        };
        drop(pool);
        self.released.notify_one();
        Some(answer)
    }

    /// Takes an idle process. `None` if a new one has to be started.
    fn take_idle(&self) -> Option<Bridge> {
        let mut pool = lock(&self.pool);
        while DEPTH.get() == 0 && pool.idle.is_empty() && pool.busy >= MAX_PROCESSES {
            pool = self.released.wait(pool).unwrap_or_else(PoisonError::into_inner);
        }
        pool.busy += 1;
        pool.idle.pop()
    }
}

/// Sends a request, answers the plug-in's requests for variables, and returns its result.
fn call(process: &mut Bridge, mut line: Dict, caller: Option<&dyn Caller>) -> std::io::Result<Result<Value>> {
    loop {
        let answer = process.exchange(line)?;
        for warning in answer.get("warnings").and_then(Value::as_list).unwrap_or_default() {
            quorate_playbook::secrets::register_shown(warning);
            quorate_report::display::warning(&quorate_value::str_of(warning));
        }
        if let Some(value) = answer.get("value") {
            return Ok(Ok(value.clone()));
        }
        if let Some(why) = answer.get("failed") {
            return Ok(Err(Error::runtime(quorate_value::str_of(why))));
        }
        let Some(caller) = caller else {
            return Err(std::io::Error::other("the plug-in needs variables, which are not available here"));
        };
        line = answer_for(&answer, caller)
            .unwrap_or_else(|error| dict! { "failed" => error.detail().to_owned() });
    }
}

/// The answer to a plug-in's request for variables, or for a template. For `hostvars`, only the values that it reads are sent.
fn answer_for(question: &Dict, caller: &dyn Caller) -> Result<Dict> {
    let path = |name: &str| -> Vec<Value> {
        question.get(name).and_then(Value::as_list).map_or_default(<[Value]>::to_vec)
    };
    if let Some(text) = question.get("render").and_then(Value::as_text) {
        let source = TemplateSource { name: "<plug-in>".into(), text: text.clone().trusted() };
        let over = question.get("with").and_then(Value::as_dict).cloned().unwrap_or_default();
        return Ok(dict! { "value" => caller.render_file(&source, &TemplateSyntax::default(), &over)? });
    }
    if question.get("names").is_some() {
        let names = match path("names").as_slice() {
            [] => caller.names().iter().map(|name| Value::from(&**name)).collect(),
            inside => expression(caller, &format!("{} | list", path_expression(inside)))?,
        };
        return Ok(dict! { "value" => names });
    }
    Ok(match path("ask").as_slice() {
        [only] if quorate_value::str_of(only) == "hostvars" => dict! { "mapping" => true },
        [only] => match caller.variable(&quorate_value::str_of(only))? {
            Some(value) => dict! { "value" => value },
            None => Dict::new(),
        },
        [] => Dict::new(),
        [inside @ .., last] => {
            let name = quorate_value::repr(last);
            if expression(caller, &format!("{name} in {}", path_expression(inside)))? != Value::Bool(true) {
                Dict::new()
            } else if inside.len() == 1 {
                dict! { "mapping" => true }
            } else {
                dict! { "value" => expression(caller, &format!("{}[{name}]", path_expression(inside)))? }
            }
        }
    })
}

/// The expression for a path, such as `hostvars['a']`.
fn path_expression(path: &[Value]) -> String {
    let Some((first, rest)) = path.split_first() else { return String::new() };
    let keys = rest.iter().map(|key| format!("[{}]", str_repr(&quorate_value::str_of(key))));
    quorate_value::str_of(first) + &keys.collect::<String>()
}

fn expression(caller: &dyn Caller, text: &str) -> Result<Value> {
    // in a list, a value keeps its type in every dialect
    let found = caller.render(&Value::Str(Str::from(format!("{{{{ [{text}] }}}}")).trusted()))?;
    Ok(found.as_list().and_then(<[Value]>::first).cloned().unwrap_or_default())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_is_written_as_an_expression() {
        let path = [Value::from("hostvars"), Value::from("it's")];
        assert_eq!(path_expression(&path), r#"hostvars["it's"]"#);
    }
}
