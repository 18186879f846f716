//! The evaluator. Each rendering has a [`Vm`], each template in it a [`Frame`], and each scope of `{% set %}` an
//! [`Env`].
//!
//! A name is looked up in the environment, then among the caller's variables, which are rendered when they are read,
//! and then among the globals. **Invariant:** the result of a template is never rendered again.

mod call;
mod convert;
mod earlier;
mod expr;
mod growing;
mod stmt;

pub(crate) use call::ArgValues;
pub(crate) use convert::{MAX_ITEMS, RenderOutput, check_parts, check_size, count_up_to, parts_of_text};
pub use earlier::EarlierResults;
use earlier::Trace;
use expr::EMBEDDED;
pub(crate) use expr::missing;
pub(crate) use quorate_value::{MAX_PARTS, MAX_TEXT};

use crate::ast::{BlockDef, Loc};
use crate::engine::{Engine, FileResult, Template};
use crate::error::{Error, ErrorOrigin, Result, TemplateErrorKind, TemplatePosition};
use crate::globals;
use crate::host::{Layered, Notice, RenderContext, Scope, TemplateSource, Var};
use crate::lexer::TemplateSyntax;
use crate::rt::{List, Map, NativeObject, RenderScope, V};
use quorate_value::{Dict, Span, Str, Value};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;
use std::sync::Arc;

/// Stack space for a rendering, in bytes. Threads have at least twice as much.
const STACK: usize = 1 << 20;
/// Maximum number of templates that are rendered inside each other.
const MAX_NESTING: usize = 100;

thread_local! {
    /// The stack position at which the outermost rendering on this thread began, or 0.
    static STACK_BASE: Cell<usize> = const { Cell::new(0) };
}

/// One rendering.
pub(crate) struct Vm<'a> {
    pub(crate) engine: &'a Engine,
    pub(crate) ctx: RenderContext<'a>,
    /// Whether a secret has been read. [`Vm::track_secrets`] finds this out for a part of the rendering.
    secret: Cell<bool>,
    /// Whether something was read that may be different next time.
    impure: Cell<bool>,
    /// Whether reading an undefined element is an error at once. This is so in most filters.
    raises_undefined: Cell<bool>,
    /// Whether the result is the text of a file.
    pub(crate) prints_file: Cell<bool>,
    /// Whether the result of each outermost template is finished at once.
    pub(crate) renders_value: Cell<bool>,
    /// What the rendering of the innermost variable has read.
    trace: RefCell<Trace>,
    /// The templates that are being rendered, with their scopes, to detect those that depend on themselves.
    active: RefCell<Vec<(usize, usize)>>,
    /// Results of variables that are templates, if they are the same each time, and have nothing left to render.
    rendered: RefCell<HashMap<Arc<str>, (Value, Trace)>>,
    stack_limit: usize,
    outermost: bool,
    /// Scopes and frames that refer to themselves through a macro or a block. They are emptied at the end, so that they
    /// are freed.
    cycles: RefCell<Vec<Cycle>>,
}

enum Cycle {
    Env(Rc<Env>),
    Blocks(Rc<RefCell<Blocks>>),
}

/// A template that is being rendered.
pub(crate) struct Frame {
    pub(crate) template: Arc<Template>,
    pub(crate) realm: RenderScope,
    resolved: RefCell<Vec<(Arc<str>, V)>>,
    pub(crate) blocks: Rc<RefCell<Blocks>>,
    /// The variables of the top level, for blocks and macros.
    pub(crate) top: Rc<Env>,
    /// The position of the template's text.
    pub(crate) origin: Span,
}

/// The definitions of each block, the most derived first, each with the frame of its template.
pub(crate) type Blocks = BTreeMap<Arc<str>, Vec<(Arc<BlockDef>, Rc<Frame>)>>;

/// A scope of variables that the template sets.
#[derive(Default)]
pub(crate) struct Env {
    vars: RefCell<Vec<(Arc<str>, V)>>,
    parent: Option<Rc<Env>>,
}

impl Env {
    pub(crate) fn inside(parent: &Rc<Env>) -> Rc<Env> {
        Rc::new(Env { vars: RefCell::default(), parent: Some(Rc::clone(parent)) })
    }

    pub(crate) fn set(&self, name: &Arc<str>, value: V) {
        let mut vars = self.vars.borrow_mut();
        match vars.iter_mut().find(|(known, _)| known == name) {
            Some((_, slot)) => *slot = value,
            None => vars.push((Arc::clone(name), value)),
        }
    }

    pub(crate) fn own(&self, name: &str) -> Option<V> {
        self.vars.borrow().iter().find(|(known, _)| &**known == name).map(|(_, value)| value.clone())
    }

    pub(crate) fn get(&self, name: &str) -> Option<V> {
        let mut env = self;
        loop {
            if let Some(found) = env.own(name) {
                return Some(found);
            }
            env = env.parent.as_deref()?;
        }
    }

    /// Removes all variables if nothing else refers to this scope. Returns whether it did so.
    fn clear_if_unshared(self: &Rc<Self>) -> bool {
        let alone = Rc::strong_count(self) == 1;
        if alone {
            self.vars.borrow_mut().clear();
        }
        alone
    }

    /// Copies the variables of this scope and of those around it, for a template that is included.
    fn flatten(&self, into: &Env) {
        if let Some(parent) = &self.parent {
            parent.flatten(into);
        }
        for (name, value) in &*self.vars.borrow() {
            into.set(name, value.clone());
        }
    }
}

impl Frame {
    pub(crate) fn new(template: &Arc<Template>, realm: RenderScope, top: Rc<Env>, origin: Span) -> Rc<Frame> {
        Rc::new(Frame {
            template: Arc::clone(template),
            realm,
            resolved: RefCell::default(),
            blocks: Rc::default(),
            top,
            origin,
        })
    }

    pub(crate) fn place(&self, loc: Loc) -> TemplatePosition {
        TemplatePosition { origin: self.origin, ..self.template.place(loc) }
    }
}

impl Drop for Vm<'_> {
    fn drop(&mut self) {
        if self.outermost {
            STACK_BASE.set(0);
        }
        for circle in self.cycles.take() {
            match circle {
                Cycle::Env(env) => drop(env.vars.take()),
                Cycle::Blocks(blocks) => drop(blocks.take()),
            }
        }
    }
}

fn stack_position() -> usize {
    let marker = 0u8;
    std::ptr::from_ref(&marker) as usize
}

impl<'a> Vm<'a> {
    pub(crate) fn new(engine: &'a Engine, ctx: RenderContext<'a>) -> Self {
        let here = stack_position();
        let known = STACK_BASE.get();
        let outermost = known == 0;
        if outermost {
            STACK_BASE.set(here);
        }
        let base = if outermost { here } else { known };
        Vm {
            engine,
            ctx,
            secret: Cell::new(false),
            impure: Cell::new(false),
            raises_undefined: Cell::new(false),
            prints_file: Cell::new(false),
            renders_value: Cell::new(false),
            trace: RefCell::default(),
            active: RefCell::default(),
            rendered: RefCell::default(),
            stack_limit: base.saturating_sub(STACK),
            outermost,
            cycles: RefCell::default(),
        }
    }

    pub(crate) fn register_env_cycle(&self, env: &Rc<Env>) {
        self.cycles.borrow_mut().push(Cycle::Env(Rc::clone(env)));
    }

    pub(crate) fn register_frame_cycle(&self, frame: &Frame) {
        self.cycles.borrow_mut().push(Cycle::Blocks(Rc::clone(&frame.blocks)));
    }

    /// Returns an error if the stack space is nearly used up.
    pub(crate) fn check_stack(&self) -> Result<()> {
        if stack_position() < self.stack_limit {
            return Err(Error::new(TemplateErrorKind::Recursion, "maximum recursion depth exceeded"));
        }
        Ok(())
    }

    pub(crate) fn record_secret_read(&self) {
        self.secret.set(true);
    }

    pub(crate) fn record_impure_read(&self) {
        self.impure.set(true);
        self.end_trace();
    }

    /// A generator whose values differ in each rendering.
    pub(crate) fn unseeded_random(&self) -> crate::random::Random {
        self.record_impure_read();
        self.ctx.world.note_random_value();
        crate::random::Random::unpredictable()
    }

    /// Runs `work`. Meanwhile, `raises_undefined` determines whether reading an undefined element is an error.
    pub(crate) fn raising_undefined<T>(&self, raises_undefined: bool, work: impl FnOnce() -> T) -> T {
        let before = self.raises_undefined.replace(raises_undefined);
        let result = work();
        self.raises_undefined.set(before);
        result
    }

    /// Returns an element that was read, or its error if it is undefined and that is an error now.
    pub(crate) fn check_element(&self, value: V) -> Result<V> {
        match &value {
            V::Undefined(error) if self.raises_undefined.get() => Err((**error).clone()),
            _ => Ok(value),
        }
    }

    pub(crate) fn has_read_secret(&self) -> bool {
        self.secret.get()
    }

    /// Whether a value contains secret text. This is cheap if no secret has been read.
    pub(crate) fn is_secret(&self, value: &V) -> bool {
        self.has_read_secret() && self.has_secret(value, 0)
    }

    /// Searches ten levels only, because a value may contain itself.
    fn has_secret(&self, value: &V, depth: usize) -> bool {
        let any = |items: Result<Vec<V>>| {
            items.is_ok_and(|items| items.iter().any(|item| self.has_secret(item, depth + 1)))
        };
        match value {
            _ if depth > 10 => false,
            V::Str(text) => text.is_secret(),
            V::Lazy(lazy) => lazy.0.holds_secret(),
            V::Tuple(items) => any(Ok(items.to_vec())),
            V::List(list) => match list.untouched() {
                Some((base, _)) => Value::List(base).holds_secret(),
                None => any(list.items(self)),
            },
            V::Dict(map) => match map.untouched() {
                Some((base, _)) => Value::Dict(base).holds_secret(),
                None => any(map.entries(self).map(|all| all.into_iter().map(|(_, value)| value).collect())),
            },
            _ => false,
        }
    }

    /// Marks the text in a result as secret, because it was made from secret text.
    pub(crate) fn mark_secret(value: V) -> V {
        match value {
            V::Str(text) => V::Str(text.secret()),
            V::List(list) if list.untouched().is_none() => {
                list.change(|items| {
                    for item in items {
                        if let V::Str(text) = item {
                            *text = text.clone().secret();
                        }
                    }
                });
                V::List(list)
            }
            other => other,
        }
    }

    /// Runs `work`, and also returns whether it has read a secret.
    pub(crate) fn track_secrets<T>(&self, work: impl FnOnce() -> Result<T>) -> Result<(T, bool)> {
        let before = self.secret.replace(false);
        let result = work();
        let saw = self.secret.get();
        self.secret.set(before || saw);
        match result {
            Ok(value) => Ok((value, saw)),
            Err(error) => Err(if saw { error.secret() } else { error }),
        }
    }

    pub(crate) fn notice(&self, notice: Notice) {
        self.end_trace();
        self.ctx.world.notice(notice);
    }

    pub(crate) fn warn(&self, message: impl Into<String>) {
        self.notice(Notice::Warning(message.into()));
    }

    /// Warns of a template in a string literal.
    pub(crate) fn warn_of_embedded(&self) {
        if !self.is_older() {
            self.warn(EMBEDDED);
        }
    }

    pub(crate) fn deprecated(&self, message: impl Into<String>) {
        if !self.is_older() {
            self.notice(Notice::Deprecation(message.into()));
        }
    }

    /// Converts a shared value for the running template. A string that is a template is rendered now, and the elements
    /// of containers when they are read.
    pub(crate) fn load_value(&self, value: &Value, realm: &RenderScope) -> Result<V> {
        Ok(match value {
            Value::Str(text) => {
                if text.is_secret() {
                    self.record_secret_read();
                }
                if matches!(realm, RenderScope::Done) || !text.is_template() {
                    V::from_finished(value)
                } else {
                    return self.render_lazily(text, realm);
                }
            }
            Value::List(items) => V::List(Rc::new(List::shared(Arc::clone(items), realm.clone()))),
            Value::Dict(entries) => V::Dict(Rc::new(Map::shared(Arc::clone(entries), realm.clone()))),
            Value::Vault(vaulted) => {
                // decrypted text is not a template: a password may contain braces
                let plain = self.ctx.world.decrypt(vaulted)?.untrusted();
                let plain = plain.secret().vaulted().at(vaulted.span());
                return self.load_value(&Value::Str(plain), realm);
            }
            other => V::from_finished(other),
        })
    }

    /// Renders a trusted template. An error is raised only when the value is used.
    fn render_lazily(&self, text: &Str, realm: &RenderScope) -> Result<V> {
        match self.render_nested(text, realm) {
            Ok(value) => Ok(value),
            Err(error) => Ok(V::Undefined(Rc::new(error))),
        }
    }

    pub(crate) fn render_nested(&self, text: &Str, realm: &RenderScope) -> Result<V> {
        self.check_stack()?;
        let template = self.engine.compile_text(text)?;
        let scope = match realm {
            RenderScope::Foreign(scope) => Rc::as_ptr(scope).cast::<u8>() as usize,
            RenderScope::Root | RenderScope::Done | RenderScope::Empty => 0,
        };
        let id = (text.as_str().as_ptr() as usize, scope);
        {
            let active = self.active.borrow();
            if active.contains(&id) || active.len() >= MAX_NESTING {
                return Err(Error::new(TemplateErrorKind::Recursion, "maximum recursion depth exceeded")
                    .at(|| template.place(Loc::default())));
            }
        }
        self.active.borrow_mut().push(id);
        let result = self.raising_undefined(false, || {
            self.track_secrets(|| self.run_template(&template, realm.clone(), text.span()))
        });
        self.active.borrow_mut().pop();
        let (value, secret) = result?;
        let value = self.result_of_text(value, text, realm)?;
        let secret = self.has_secret_text(text, &value) || secret;
        self.finish_result(value, &template, secret)
    }

    /// Whether a template is itself secret and its own text is in the result, which is then secret, too.
    pub(crate) fn has_secret_text(&self, template: &Str, result: &V) -> bool {
        let text = if let V::Str(text) = result { text.as_str() } else { "" };
        let secret = template.is_secret() && self.ctx.world.rendered(template, text);
        if secret {
            self.record_secret_read();
        }
        secret
    }

    /// Runs a template and returns its native result.
    pub(crate) fn run_template(
        &self,
        template: &Arc<Template>,
        realm: RenderScope,
        origin: Span,
    ) -> Result<V> {
        let top = Rc::new(Env::default());
        let frame = Frame::new(template, realm, Rc::clone(&top), origin);
        let mut out = RenderOutput::default();
        self.run_body(&frame, &top, &mut out)?;
        Ok(out.finish())
    }

    /// Completes a template's result: adds the newlines from the end of its text, and marks secrets.
    pub(crate) fn finish_result(&self, value: V, template: &Template, secret: bool) -> Result<V> {
        let (wanted, newline) = template.trailing_newlines();
        let value = match value {
            V::Str(text) if wanted > text.len() - text.trim_end_matches('\n').len() => {
                let have = text.len() - text.trim_end_matches('\n').len();
                V::Str(Str::from(format!("{}{}", text.as_str(), newline.repeat(wanted - have))))
            }
            other => other,
        };
        Ok(match value {
            V::Str(text) if secret => V::Str(text.secret().untrusted()),
            // a result that looks like a template is data from now on
            V::Str(text) if text.is_template() => V::Str(text.untrusted()),
            V::Native(native)
                if secret && matches!(&*native, NativeObject::Bytes(_) | NativeObject::Group(..)) =>
            {
                V::from_finished(&self.finalize(&V::Native(native))?.secret())
            }
            V::List(_) | V::Dict(_) | V::Tuple(_) if secret => {
                V::from_finished(&self.finalize(&value)?.secret())
            }
            other => other,
        })
    }

    /// Finds a name: a variable of the template, a variable of the caller, or a global.
    pub(crate) fn name(&self, name: &Arc<str>, frame: &Rc<Frame>, env: &Env, loc: Loc) -> Result<V> {
        if let Some(found) = env.get(name) {
            return Ok(found);
        }
        if let Some((_, found)) = frame.resolved.borrow().iter().find(|(known, _)| known == name) {
            return Ok(found.clone());
        }
        if let Some(found) = self.variable(name, &frame.realm)? {
            frame.resolved.borrow_mut().push((Arc::clone(name), found.clone()));
            return Ok(found);
        }
        if let Some(found) = globals::find(name) {
            return Ok(found);
        }
        if &**name == "self" {
            return Ok(V::native(NativeObject::Blocks(Rc::clone(frame))));
        }
        Ok(V::Undefined(Rc::new(Error::unknown_variable(name).at(|| frame.place(loc)))))
    }

    /// Renders a variable of the caller.
    pub(crate) fn variable(&self, name: &str, realm: &RenderScope) -> Result<Option<V>> {
        let found = self.rendered_variable(name, realm)?;
        match &found {
            Some(V::Str(text)) => self.ctx.world.read(name, text),
            Some(V::Int(number)) => self.ctx.world.read(name, &number.to_string()),
            _ => {}
        }
        found.map(|value| self.converted(name, value)).transpose()
    }

    /// The value of a variable with the type that the caller has declared for it, if there is one.
    fn converted(&self, name: &str, value: V) -> Result<V> {
        let is_collection = matches!(value, V::List(_) | V::Dict(_));
        if value.is_undefined() || !self.ctx.world.converts(name, is_collection) {
            return Ok(value);
        }

        Ok(match self.ctx.world.convert(name, self.finalize(&value)?)? {
            Value::Str(text) => V::Str(text),
            other => V::from_finished(&other),
        })
    }

    /// A variable of the caller as it is defined.
    pub(crate) fn definition(&self, name: &str, realm: &RenderScope) -> Option<Var> {
        let var = match realm {
            RenderScope::Foreign(scope) => scope.get(name),
            RenderScope::Root | RenderScope::Done => self.ctx.scope.get(name),
            RenderScope::Empty => None,
        };
        let var = var.map(|var| self.ctx.world.variable(name, var));
        self.trace_definition(name, realm, var.as_ref());
        var
    }

    /// An entry of a mapping of the caller, such as `hostvars[HOST]`.
    pub(crate) fn entry(
        &self,
        object: &dyn crate::host::Object,
        key: &quorate_value::Key,
    ) -> Result<Option<V>> {
        let Some(var) = object.get(key)? else { return Ok(None) };
        let Some(name) = key.as_str() else { return self.bound(var, &RenderScope::Root).map(Some) };

        let value = self.bound(self.ctx.world.variable(name, var), &RenderScope::Root)?;
        self.converted(name, value).map(Some)
    }

    fn rendered_variable(&self, name: &str, realm: &RenderScope) -> Result<Option<V>> {
        let (value, realm) = match self.definition(name, realm) {
            None => return Ok(None),
            Some(Var::Object(object)) => return Ok(Some(V::Object(object))),
            Some(Var::Lazy(value)) => {
                (value, if matches!(realm, RenderScope::Done) { RenderScope::Root } else { realm.clone() })
            }
            Some(Var::LazyIn(value, scope)) => (value, RenderScope::Foreign(scope)),
            Some(Var::Final(value)) => (value, RenderScope::Done),
        };
        let Value::Str(text) = &value else {
            return self.load_value(&value, &realm).map(Some);
        };
        if !text.is_template() || matches!(realm, RenderScope::Done) {
            return self.load_value(&value, &realm).map(Some);
        }
        let own = matches!(realm, RenderScope::Root);
        if own && let Some((found, trace)) = self.rendered.borrow().get(name) {
            self.trace.borrow_mut().join(trace);
            if found.as_text().is_some_and(Str::is_secret) {
                self.record_secret_read();
            }
            return Ok(Some(
                found.as_text().map_or_else(|| V::from_finished(found), |it| V::Str(it.clone())),
            ));
        }
        let impure = self.impure.replace(false);
        let (result, trace) = if own {
            self.render_or_recall(name, text)
        } else {
            (self.render_nested(text, &realm), Trace::default())
        };
        let pure = !self.impure.replace(impure || self.impure.get());
        let via = || ErrorOrigin { variable: Some(Arc::from(name)), defined: text.span() };
        match result {
            Ok(V::Undefined(error)) => Ok(Some(V::Undefined(Rc::new((*error).clone().through(via()))))),
            Ok(found) => {
                if let Some(value) = found.finished().filter(|_| own && pure) {
                    self.rendered.borrow_mut().insert(Arc::from(name), (value, trace));
                }
                Ok(Some(found))
            }
            Err(error) => Ok(Some(V::Undefined(Rc::new(error.through(via()))))),
        }
    }

    /// Converts a variable from a scope or an object of the caller.
    pub(crate) fn bound(&self, var: Var, realm: &RenderScope) -> Result<V> {
        match var {
            Var::Object(object) => Ok(V::Object(object)),
            Var::Lazy(value) => self.load_value(&value, realm),
            Var::LazyIn(value, scope) => self.load_value(&value, &RenderScope::Foreign(scope)),
            Var::Final(value) => self.load_value(&value, &RenderScope::Done),
        }
    }

    /// Renders a template file. The variables in `over` take precedence over the caller's.
    pub(crate) fn render_file(
        &self,
        source: &TemplateSource,
        style: &TemplateSyntax,
        over: &Dict,
        result: FileResult,
    ) -> Result<Value> {
        if !source.text.is_trusted() {
            return Err(Error::new(
                TemplateErrorKind::Untrusted,
                "Encountered untrusted template or expression.",
            ));
        }
        let scope = Layered { over, under: self.ctx.scope };
        let vm = Vm::new(self.engine, RenderContext { scope: &scope, ..self.ctx });
        let value = self.engine.render_source(&vm, source, style, result)?;
        if value.holds_secret() {
            self.record_secret_read();
        }
        Ok(value)
    }

    /// The names of all variables in a realm.
    pub(crate) fn names(&self, realm: &RenderScope) -> Vec<Arc<str>> {
        self.end_trace();
        match realm {
            RenderScope::Foreign(scope) => Scope::names(&**scope),
            RenderScope::Root | RenderScope::Done => self.ctx.scope.names(),
            RenderScope::Empty => Vec::new(),
        }
    }
}
