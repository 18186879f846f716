//! The parameter tables of modules, as constants.
//!
//! `args` validates arguments by these tables, and the reference pages of the modules are written from them.
//!
//! **Invariant:** the tables are constant. An invalid table does not compile, or fails the tests in `modules.rs`.

/// The type of a parameter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ParamType {
    /// A string.
    Str,
    /// An integer.
    Int,
    /// A number.
    Float,
    /// A boolean.
    Bool,
    /// A list. A string is split at commas.
    List,
    /// A mapping. A string is parsed as JSON, a Python dictionary or `k=v` pairs.
    Dict,
    /// A path on the host; `~` and `$VAR` are expanded there.
    Path,
    /// Any value, without conversion.
    Raw,
    /// A string with JSON. Lists and mappings are converted to JSON.
    Json,
    /// The same as [`ParamType::Json`]; Ansible has two names for it.
    JsonArg,
    /// A size such as `10M`, converted to bytes.
    Bytes,
    /// A size such as `10Mb`, converted to bits.
    Bits,
}

impl ParamType {
    /// Ansible's name for the type.
    pub const fn name(self) -> &'static str {
        match self {
            ParamType::Str => "str",
            ParamType::Int => "int",
            ParamType::Float => "float",
            ParamType::Bool => "bool",
            ParamType::List => "list",
            ParamType::Dict => "dict",
            ParamType::Path => "path",
            ParamType::Raw => "raw",
            ParamType::Json => "json",
            ParamType::JsonArg => "jsonarg",
            ParamType::Bytes => "bytes",
            ParamType::Bits => "bits",
        }
    }
}

/// A constant value: a default, or the value that a `required_if` rule compares with.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum ConstValue {
    /// No value.
    None,
    /// A string.
    Str(&'static str),
    /// An integer.
    Int(i64),
    /// A floating-point number.
    Float(f64),
    /// A boolean.
    Bool(bool),
    /// A list of strings.
    List(&'static [&'static str]),
    /// An empty mapping.
    EmptyDict,
}

/// One parameter. Built with the `const` methods below.
#[derive(Debug, Clone, Copy)]
pub struct Param {
    /// Its name.
    pub name: &'static str,
    /// Its type.
    pub kind: ParamType,
    /// Whether a task must set it.
    pub required: bool,
    /// Other names.
    pub aliases: &'static [&'static str],
    /// Deprecated names, each with the version that removes it and the collection of that version.
    pub deprecated_aliases: &'static [(&'static str, &'static str, &'static str)],
    /// The allowed values; empty if all are allowed.
    pub choices: &'static [&'static str],
    /// The value if the task does not set it.
    pub default: ConstValue,
    /// `Some(true)`: the value is secret. `Some(false)`: the value is not secret although the name looks like it.
    pub no_log: Option<bool>,
    /// The type of a list's items.
    pub elements: Option<ParamType>,
    /// The parameters of a mapping, or of each mapping in a list.
    pub options: &'static [Param],
    /// Rules between the options.
    pub option_rules: ParamRules,
    /// Whether an absent mapping is filled with the defaults of its options.
    pub apply_defaults: bool,
    /// Environment variables that set the value if the task does not.
    pub env: &'static [&'static str],
    /// For a deprecated parameter: the version that removes it, and the collection of that version.
    pub removed_in: Option<(&'static str, &'static str)>,
    /// Only the controller sets it; it is in no message and no result.
    pub hidden: bool,
    /// ansible-core added it after 2.19. Messages and results stay those of 2.19, unless a task sets it.
    pub newer: bool,
    /// The module passes it to a program as a name, so it must not begin with `-`, as an option does.
    pub operand: bool,
    /// The values that the module refuses, although its original supports them; if empty, each value that is true.
    pub refused: Option<&'static [&'static str]>,
    /// One or two sentences for the reference page.
    pub doc: &'static str,
}

/// Appends parameters that several modules share to those of one module. `ALL` must be the sum of both lengths.
pub const fn joined<const OWN: usize, const SHARED: usize, const ALL: usize>(
    own: [Param; OWN],
    shared: [Param; SHARED],
) -> [Param; ALL] {
    let mut all = [shared[0]; ALL];
    let mut at = 0;
    while at < ALL {
        all[at] = if at < OWN { own[at] } else { shared[at - OWN] };
        at += 1;
    }
    all
}

impl Param {
    /// Creates an optional parameter without a default.
    pub const fn new(name: &'static str, kind: ParamType) -> Self {
        Param {
            name,
            kind,
            required: false,
            aliases: &[],
            deprecated_aliases: &[],
            choices: &[],
            default: ConstValue::None,
            no_log: None,
            elements: None,
            options: &[],
            option_rules: ParamRules::NONE,
            apply_defaults: false,
            env: &[],
            removed_in: None,
            hidden: false,
            newer: false,
            operand: false,
            refused: None,
            doc: "",
        }
    }
    /// Creates a parameter of [`ParamType::Str`].
    pub const fn str(name: &'static str) -> Self {
        Param::new(name, ParamType::Str)
    }
    /// Creates a parameter of [`ParamType::Int`].
    pub const fn int(name: &'static str) -> Self {
        Param::new(name, ParamType::Int)
    }
    /// Creates a parameter of [`ParamType::Bool`].
    pub const fn bool(name: &'static str) -> Self {
        Param::new(name, ParamType::Bool)
    }
    /// Creates a parameter of [`ParamType::Path`].
    pub const fn path(name: &'static str) -> Self {
        Param::new(name, ParamType::Path)
    }
    /// Creates a parameter of [`ParamType::Raw`].
    pub const fn raw(name: &'static str) -> Self {
        Param::new(name, ParamType::Raw)
    }
    /// Creates a parameter that is a list with items of type `elements`.
    pub const fn list(name: &'static str, elements: ParamType) -> Self {
        let mut it = Param::new(name, ParamType::List);
        it.elements = Some(elements);
        it
    }
    /// Sets that a task must set the parameter.
    pub const fn required(mut self) -> Self {
        self.required = true;
        self
    }
    /// Sets other names.
    pub const fn aliases(mut self, aliases: &'static [&'static str]) -> Self {
        self.aliases = aliases;
        self
    }
    /// Sets deprecated names, each as (name, version that removes it, collection).
    pub const fn deprecated_aliases(
        mut self,
        aliases: &'static [(&'static str, &'static str, &'static str)],
    ) -> Self {
        self.deprecated_aliases = aliases;
        self
    }
    /// Sets the allowed values.
    pub const fn choices(mut self, choices: &'static [&'static str]) -> Self {
        self.choices = choices;
        self
    }
    /// Sets the default.
    pub const fn default(mut self, default: ConstValue) -> Self {
        self.default = default;
        self
    }
    /// Sets a string as the default.
    pub const fn default_str(self, text: &'static str) -> Self {
        self.default(ConstValue::Str(text))
    }
    /// Sets an integer as the default.
    pub const fn default_int(self, number: i64) -> Self {
        self.default(ConstValue::Int(number))
    }
    /// Sets a boolean as the default.
    pub const fn default_bool(self, flag: bool) -> Self {
        self.default(ConstValue::Bool(flag))
    }
    /// Marks the value as secret.
    pub const fn no_log(mut self) -> Self {
        self.no_log = Some(true);
        self
    }
    /// Marks the parameter as set only by the controller.
    pub const fn hidden(mut self) -> Self {
        self.hidden = true;
        self
    }

    /// Marks it as added after ansible-core 2.19.
    pub const fn newer(mut self) -> Self {
        self.newer = true;
        self
    }
    /// Refuses values that begin with `-`, which a program would read as options.
    pub const fn operand(mut self) -> Self {
        self.operand = true;
        self
    }
    /// Sets [`Param::refused`]: with such a value, the original runs the task if it is installed.
    pub const fn only_in_original(mut self, values: &'static [&'static str]) -> Self {
        self.refused = Some(values);
        self
    }
    /// Marks the value as not secret although the name looks like one of a secret.
    pub const fn no_log_false(mut self) -> Self {
        self.no_log = Some(false);
        self
    }
    /// Sets the type of a list's items.
    pub const fn elements(mut self, kind: ParamType) -> Self {
        self.elements = Some(kind);
        self
    }
    /// Sets the parameters of a mapping, or of each mapping in a list.
    pub const fn options(mut self, options: &'static [Param]) -> Self {
        self.options = options;
        self
    }
    /// Sets rules between the options.
    pub const fn option_rules(mut self, rules: ParamRules) -> Self {
        self.option_rules = rules;
        self
    }
    /// Fills an absent mapping with the defaults of its options.
    pub const fn apply_defaults(mut self) -> Self {
        self.apply_defaults = true;
        self
    }
    /// Sets environment variables that set the value if the task does not.
    pub const fn env(mut self, names: &'static [&'static str]) -> Self {
        self.env = names;
        self
    }
    /// Marks the parameter as deprecated: the version that removes it, and the collection of that version.
    pub const fn removed_in(mut self, version: &'static str, collection: &'static str) -> Self {
        self.removed_in = Some((version, collection));
        self
    }
    /// Sets one or two sentences for the reference page. Ignored without the feature `docs`.
    pub const fn doc(mut self, doc: &'static str) -> Self {
        if cfg!(feature = "docs") {
            self.doc = doc;
        }
        self
    }
}

/// A `required_if` rule: if `param` has `value`, a task must set all (or one) of `needs`.
#[derive(Debug, Clone, Copy)]
pub struct RequiredIf {
    /// The parameter that the rule depends on.
    pub param: &'static str,
    /// The value of `param` for which the rule applies.
    pub value: ConstValue,
    /// The parameters that are required.
    pub needs: &'static [&'static str],
    /// Whether one of `needs` is enough.
    pub any: bool,
}

impl RequiredIf {
    /// Requires all of `needs` if `param` is the string `value`.
    pub const fn str(param: &'static str, value: &'static str, needs: &'static [&'static str]) -> Self {
        RequiredIf { param, value: ConstValue::Str(value), needs, any: false }
    }
    /// Requires all of `needs` if `param` is the boolean `value`.
    pub const fn bool(param: &'static str, value: bool, needs: &'static [&'static str]) -> Self {
        RequiredIf { param, value: ConstValue::Bool(value), needs, any: false }
    }
    /// Requires only one of `needs`.
    pub const fn any(mut self) -> Self {
        self.any = true;
        self
    }
}

/// Rules between parameters.
#[derive(Debug, Clone, Copy)]
pub struct ParamRules {
    /// A task may set at most one parameter of each group.
    pub mutually_exclusive: &'static [&'static [&'static str]],
    /// A task must set at least one parameter of each group.
    pub required_one_of: &'static [&'static [&'static str]],
    /// A task must set all parameters of a group or none.
    pub required_together: &'static [&'static [&'static str]],
    /// Parameters that are required if another one has a certain value.
    pub required_if: &'static [RequiredIf],
    /// If a task sets the first parameter, it must set the others, too.
    pub required_by: &'static [(&'static str, &'static [&'static str])],
}

impl ParamRules {
    /// No rules.
    pub const NONE: ParamRules = ParamRules {
        mutually_exclusive: &[],
        required_one_of: &[],
        required_together: &[],
        required_if: &[],
        required_by: &[],
    };
}

/// How well a module supports check mode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CheckSupport {
    /// As `Full`. Also, if check mode finds nothing to change, a real run has no effect at all, and exactly the same
    /// result; each exception calls `Ctx::end_if_tentative`. Only such a module can run a tentative job.
    Exact,
    /// The result in check mode is the same as in a real run.
    Full,
    /// Check mode predicts only some of the changes.
    Partial,
    /// The module is skipped in check mode.
    None,
}

/// The description of a module: name, parameters, rules, documentation.
#[derive(Debug, Clone, Copy)]
pub struct Spec {
    /// The module's short name.
    pub name: &'static str,
    /// Other short names.
    pub aliases: &'static [&'static str],
    /// The module's collection.
    pub collection: &'static str,
    /// One sentence for the reference page.
    pub summary: &'static str,
    /// The module's parameters, without [`FILE_PARAMS`].
    pub params: &'static [Param],
    /// Rules between the parameters.
    pub rules: ParamRules,
    /// Whether the module also has `mode`, `owner`, `group` and the other [`FILE_PARAMS`].
    pub files: bool,
    /// How well the module supports check mode.
    pub check: CheckSupport,
    /// Whether the module reports differences in diff mode.
    pub diff: bool,
    /// Whether the module accepts text that is not `k=v`, as `_raw_params`.
    pub free_form: bool,
    /// Whether parameters outside the table are accepted.
    pub any_params: bool,
}

impl Spec {
    /// Creates the description of an `ansible.builtin` module with full check mode that affects only its host.
    pub const fn new(name: &'static str, summary: &'static str) -> Self {
        Spec {
            name,
            aliases: &[],
            collection: "ansible.builtin",
            summary,
            params: &[],
            rules: ParamRules::NONE,
            files: false,
            check: CheckSupport::Full,
            diff: false,
            free_form: false,
            any_params: false,
        }
    }
    /// Sets other short names.
    pub const fn aliases(mut self, aliases: &'static [&'static str]) -> Self {
        self.aliases = aliases;
        self
    }
    /// Sets the module's collection.
    pub const fn collection(mut self, collection: &'static str) -> Self {
        self.collection = collection;
        self
    }
    /// Sets the module's parameters.
    pub const fn params(mut self, params: &'static [Param]) -> Self {
        self.params = params;
        self
    }
    /// Sets all rules between parameters.
    pub const fn rules(mut self, rules: ParamRules) -> Self {
        self.rules = rules;
        self
    }
    /// Sets groups of which a task may set at most one parameter.
    pub const fn mutually_exclusive(mut self, groups: &'static [&'static [&'static str]]) -> Self {
        self.rules.mutually_exclusive = groups;
        self
    }
    /// Sets groups of which a task must set at least one parameter.
    pub const fn required_one_of(mut self, groups: &'static [&'static [&'static str]]) -> Self {
        self.rules.required_one_of = groups;
        self
    }
    /// Sets groups of which a task must set all parameters or none.
    pub const fn required_together(mut self, groups: &'static [&'static [&'static str]]) -> Self {
        self.rules.required_together = groups;
        self
    }
    /// Sets the parameters that are required if another one has a certain value.
    pub const fn required_if(mut self, rules: &'static [RequiredIf]) -> Self {
        self.rules.required_if = rules;
        self
    }
    /// Sets the parameters that are required if a task sets another one: (that parameter, the required ones).
    pub const fn required_by(mut self, rules: &'static [(&'static str, &'static [&'static str])]) -> Self {
        self.rules.required_by = rules;
        self
    }
    /// Adds `mode`, `owner`, `group` and the other [`FILE_PARAMS`].
    pub const fn files(mut self) -> Self {
        self.files = true;
        self
    }
    /// Sets how well the module supports check mode.
    pub const fn check(mut self, check: CheckSupport) -> Self {
        self.check = check;
        self
    }
    /// Sets that the module reports differences in diff mode.
    pub const fn diff(mut self) -> Self {
        self.diff = true;
        self
    }
    /// Accepts text that is not `k=v`, as `_raw_params`.
    pub const fn free_form(mut self) -> Self {
        self.free_form = true;
        self
    }
    /// Accepts parameters outside the table.
    pub const fn any_params(mut self) -> Self {
        self.any_params = true;
        self
    }

    /// All parameters, including [`FILE_PARAMS`] if [`Spec::files`] is set.
    pub fn all_params(&self) -> impl Iterator<Item = &'static Param> {
        let files = if self.files { FILE_PARAMS } else { &[] };
        let own = self.params;
        own.iter().chain(files.iter().filter(move |p| own.iter().all(|own| own.name != p.name)))
    }
}

/// The parameters of all modules that create files.
pub const FILE_PARAMS: &[Param] = &[
    Param::raw("mode").doc(
        "Permission bits: a quoted octal number (`'0644'`), or symbolic (`u=rw,g=r,o=r`). If not set, an existing file keeps its mode.",
    ),
    Param::str("owner").doc("Owner: a user name or UID."),
    Param::str("group").doc("Group: a group name or GID."),
    Param::str("seuser").doc("User part of the SELinux context; `_default` uses the value from the policy."),
    Param::str("serole").doc("Role part of the SELinux context; `_default` uses the value from the policy."),
    Param::str("selevel").doc("Level part of the SELinux context; `_default` uses the value from the policy."),
    Param::str("setype").doc("Type part of the SELinux context; `_default` uses the value from the policy."),
    Param::str("attributes")
        .aliases(&["attr"])
        .doc("File attributes in the format of `chattr`, such as `i`, optionally with `+`, `-` or `=` in front."),
    Param::bool("unsafe_writes")
        .default_bool(false)
        .doc("Write the file in place if it cannot be replaced atomically, such as a bind-mounted file."),
];
