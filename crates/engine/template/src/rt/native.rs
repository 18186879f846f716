//! Other objects of Python and Jinja2: functions, methods, macros, loops, namespaces, dates.

use super::V;
use crate::ast::Macro;
use crate::dates::{DateTime, TimeDelta};
use crate::error::Error;
use crate::eval::{Env, Frame};
use crate::globals::Global;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

/// An object that is not plain data.
pub(crate) enum NativeObject {
    /// `range`, `lookup`, `now`, ...
    Global(&'static Global),
    Method(Method),
    Macro(MacroObject),
    Loop(Rc<LoopState>),
    Namespace(Namespace),
    Module(ImportedTemplate),
    Cycler(Cycler),
    Joiner(Joiner),
    /// `super()`: the definition of the block with this name at this level; 0 is the most derived one.
    Super(Arc<str>, usize, Rc<Frame>),
    /// `self`, whose attributes are the template's blocks.
    Blocks(Rc<Frame>),
    /// One block of `self`.
    Block(Arc<str>, Rc<Frame>),
    Date(DateTime),
    Delta(TimeDelta),
    Bytes(Rc<[u8]>),
    /// An item in the result of `groupby`: a pair whose elements have names.
    Group(V, V),
    /// The result of an `if` without `else` whose condition is false. It prints as nothing, and using it as a value is
    /// an error. The number is its line in the template.
    Nothing(u32),
}

/// A method and the object it belongs to.
pub(crate) struct Method {
    pub(crate) object: V,
    pub(crate) name: Arc<str>,
}

/// A macro with the scope in which it was defined.
pub(crate) struct MacroObject {
    pub(crate) definition: Arc<Macro>,
    pub(crate) frame: Rc<Frame>,
    pub(crate) env: Rc<Env>,
}

/// The variable `loop` in a `for`.
pub(crate) struct LoopState {
    pub(crate) items: Vec<V>,
    pub(crate) index: Cell<usize>,
    pub(crate) depth: usize,
    pub(crate) last_changed: RefCell<Option<Vec<V>>>,
    /// What `loop(...)` needs in a recursive loop.
    pub(crate) recurse: Option<(Arc<crate::ast::For>, Rc<Frame>, Rc<Env>)>,
}

/// `namespace()`: attributes that inner scopes can set.
pub(crate) struct Namespace(pub(crate) RefCell<Vec<(Arc<str>, V)>>);

impl Drop for Namespace {
    fn drop(&mut self) {
        super::drop_iteratively(self.0.get_mut().drain(..).map(|(_, value)| value));
    }
}

/// An imported template.
pub(crate) struct ImportedTemplate {
    pub(crate) name: Arc<str>,
    pub(crate) env: Rc<Env>,
    pub(crate) body: V,
}

/// `cycler()`
pub(crate) struct Cycler {
    pub(crate) items: Vec<V>,
    pub(crate) at: Cell<usize>,
}

/// `joiner()`
pub(crate) struct Joiner {
    pub(crate) separator: V,
    pub(crate) used: Cell<bool>,
}

impl NativeObject {
    pub(crate) fn type_name(&self) -> &'static str {
        match self {
            NativeObject::Global(global) => global.type_name,
            NativeObject::Method(_) => "builtin_function_or_method",
            NativeObject::Macro(_) => "Macro",
            NativeObject::Loop(_) => "LoopContext",
            NativeObject::Namespace(_) => "Namespace",
            NativeObject::Module(_) => "TemplateModule",
            NativeObject::Cycler(_) => "Cycler",
            NativeObject::Joiner(_) => "Joiner",
            NativeObject::Super(..) | NativeObject::Block(..) => "BlockReference",
            NativeObject::Blocks(_) => "TemplateReference",
            NativeObject::Date(date) => date.type_name(),
            NativeObject::Delta(_) => "timedelta",
            NativeObject::Bytes(_) => "bytes",
            NativeObject::Group(..) => "GroupTuple",
            NativeObject::Nothing(_) => "Undefined",
        }
    }

    /// The error for using [`NativeObject::Nothing`] as a value.
    pub(crate) fn nothing(&self) -> Error {
        let line = match self {
            NativeObject::Nothing(line) => *line,
            _ => 0,
        };
        Error::runtime(format!(
            "the inline if-expression on line {line} evaluated to false and no else section was defined."
        ))
    }
}
