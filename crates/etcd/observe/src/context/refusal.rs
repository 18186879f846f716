//! A refusal of a step, as text for the terminal and as the result of a task.

use quorate_report::Event;
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, Value, dict};

/// Why a step is refused.
#[derive(Debug, Clone)]
pub struct RefusedStep {
    /// The complete text for the terminal.
    pub text: String,
    /// The reason in one line.
    pub message: String,
    /// The error code.
    pub code: String,
    /// The members, the numbers and the advice, one line each.
    pub facts: Vec<String>,
}

/// The last line of a refusal.
pub const UNCHANGED: &str = "nothing was changed";

/// How the warning about a refusal begins in check mode.
pub const WOULD_REFUSE: &str = "in a run without --check the guard would refuse";

impl RefusedStep {
    pub fn new(why: &quorate_cluster::Refusal, trouble: Option<&str>) -> Self {
        let mut facts = why.facts();
        if let Some(trouble) = trouble {
            facts.insert(1.min(facts.len()), trouble.to_owned());
        }
        Self::of(why.code(), why.to_string(), facts)
    }

    /// Creates a refusal with these lines below its headline.
    pub fn of(code: &str, message: String, facts: Vec<String>) -> Self {
        let mut text = format!("refused[{code}]: {message}");
        for line in facts.iter().map(String::as_str).chain([UNCHANGED]) {
            text.push_str(&format!("\n  {line}"));
        }
        RefusedStep { text, message, code: code.to_owned(), facts }
    }

    /// Prints the refusal, and returns it as the failure of its task.
    pub fn reported(self, context: &super::cluster::EtcdContext) -> TaskFailure {
        let start = self.text.strip_suffix(UNCHANGED).filter(|_| context.memory.has_changed());
        let text = start
            .map(|start| format!("{start}nothing was changed by this step; earlier changes of the run stay"));
        context.run.emit(Event::Refused { text: text.unwrap_or_else(|| self.text.clone()) });
        self.into_failure()
    }

    /// The text of the warning in check mode.
    pub fn check_mode_text(&self) -> String {
        let facts = self.facts.join("\n  ");
        format!("{WOULD_REFUSE} [{}]: {}\n  {facts}", self.code, self.message)
    }

    /// The warning about a refusal that `--override-guard=quorum` has overridden. It has no advice, because the user
    /// has decided.
    pub fn overridden(why: &quorate_cluster::Refusal, trouble: Option<&str>) -> Self {
        let mut refusal =
            RefusedStep::new(&quorate_cluster::Refusal { way_out: Vec::new(), ..why.clone() }, trouble);
        refusal.text = refusal.override_text();
        refusal
    }

    pub fn override_text(&self) -> String {
        let facts = self.facts.iter().map(|line| format!("\n  {line}"));
        format!("GUARD OVERRIDDEN [{}]: {}{}", self.code, self.message, facts.collect::<String>())
    }

    /// The refusal as part of the result of a step that ran nevertheless.
    pub fn into_record(self) -> Dict {
        let facts: Value = self.facts.iter().map(Value::from).collect();
        dict! {"code" => self.code, "message" => self.message, "facts" => facts}
    }

    /// The refusal as the result of a task.
    pub(crate) fn into_failure(self) -> TaskFailure {
        let facts: Value = self.facts.iter().map(Value::from).collect();
        let result = dict! {"changed" => false, "failed" => true, "msg" => self.message, "refused" => self.code, "facts" => facts};
        TaskFailure { result, ..TaskFailure::default() }
    }
}
