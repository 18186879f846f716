//! `list + [item]` and `mapping | combine(entry)` as the result of a whole value, as in a `set_fact` that a loop repeats.
//!
//! The parts of the first operand are neither converted nor examined: they are shared with the result.
//!
//! **Invariant:** the result is that of the usual evaluation. Nothing can change it afterwards, since it is finished next.

use super::{ArgValues, Frame, Vm};
use crate::ast::{Expr, ExprKind, Stmt};
use crate::error::Result;
use crate::filters::Filter;
use crate::rt::V;
use quorate_value::{Dict, Value};

impl Vm<'_> {
    /// Whether the value of an operation is the result of the whole rendering.
    pub(super) fn is_last_operation(&self, frame: &Frame, is_it: impl Fn(&ExprKind) -> bool) -> bool {
        fn gives_result(expr: &Expr, is_it: &impl Fn(&ExprKind) -> bool) -> bool {
            match &expr.kind {
                ExprKind::Cond(both, otherwise) => {
                    gives_result(&both[1], is_it)
                        || otherwise.as_deref().is_some_and(|it| gives_result(it, is_it))
                }
                other => is_it(other),
            }
        }
        self.renders_value.get()
            && self.active.borrow().len() == 1
            && frame.template.name.is_none()
            && matches!(frame.template.tree().body.as_slice(), [Stmt::Print(only)] if gives_result(only, &is_it))
    }

    /// `list + more`. `None` if it needs the usual evaluation.
    pub(super) fn extended(&self, list: &V, more: &V) -> Result<Option<V>> {
        let (V::List(list), V::List(more)) = (list, more) else { return Ok(None) };
        let Some(base) = list.untouched().and_then(|(base, _)| plain(Value::List(base))) else {
            return Ok(None);
        };
        super::check_size(list.len() + more.len(), super::MAX_ITEMS)?;
        let more = self.finished_early(&V::list(more.items(self)?));
        Ok(more.and_then(|more| self.joined(base, &more)))
    }

    /// `mapping | combine(more)`. The filter gets only those entries that it may replace. `None` if it needs all.
    pub(super) fn combined(&self, combine: &'static Filter, args: &ArgValues) -> Result<Option<V>> {
        let [V::Dict(map), more @ V::Dict(of_more)] = args.pos.as_slice() else { return Ok(None) };
        let Some(base) = map.untouched().and_then(|(base, _)| plain(Value::Dict(base))) else {
            return Ok(None);
        };
        let keys = of_more.keys();
        let old = keys.iter().filter_map(|key| Some((key.clone(), base.as_dict()?.get_key(key)?.clone())));
        let old: Dict = old.collect();
        let pos = vec![V::from_finished(&Value::dict(old)), more.clone()];
        let part = self.run_filter(combine, ArgValues { pos, named: args.named.clone() })?;
        if part.is_undefined() {
            return Ok(Some(part));
        }

        // an entry that is `omit` is missing here, and would keep its old value
        let part =
            self.finished_early(&part).filter(|part| part.as_dict().is_some_and(|it| it.len() == keys.len()));
        Ok(part.and_then(|part| self.joined(base, &part)))
    }

    fn joined(&self, base: Value, more: &Value) -> Option<V> {
        // a secret marks the whole result
        let is_plain = !self.has_read_secret() && more.summary().is_plain();
        if is_plain && self.ctx.world.joins_later(&base, more) {
            return Some(V::from_finished(&base));
        }
        base.joined(more).as_ref().map(V::from_finished)
    }

    /// Finishes a part of the result. A secret in it counts as read only when the whole is finished, as without this step.
    /// An error is left to the usual evaluation, which gives it its place.
    fn finished_early(&self, part: &V) -> Option<Value> {
        let has_read_secret = self.secret.get();
        let finished = self.finalize(part).ok()?;
        self.secret.set(has_read_secret);
        Some(finished)
    }
}

fn plain(value: Value) -> Option<Value> {
    value.summary().is_plain().then_some(value)
}

#[cfg(test)]
mod tests {
    use crate::{Engine, RenderContext};
    use quorate_value::{Str, Value, dict, from_json_str, repr};

    #[test]
    fn results_are_those_of_the_usual_evaluation() {
        let data = r#"{"l": [1, [2], {"a": "b"}], "m": {"a": {"x": [1]}, "b": 2}, "lazy": {"t": "{{ l[0] }}"}, "broken": ["{{ no }}"]}"#;
        let mut vars = from_json_str(data).unwrap().trusted().as_dict().unwrap().clone();
        let secret = Value::from(Str::new("hidden").secret());
        vars.update(
            &dict! {"gone" => Value::Omit, "inner" => dict! {"s" => secret.clone()}, "secret" => secret},
        );
        let render = |template: String| {
            let result =
                Engine::default().render_str(&Str::from(template).trusted(), &RenderContext::new(&vars));
            let marks = |text: &Str| Str::from(format!("{} {}", text.as_str(), text.is_secret()));
            result.map(|value| repr(&value.map_text(&marks))).map_err(|error| error.to_string())
        };
        for expression in [
            "l + [3, (4, 5), gone, lazy]",
            "l + l if l else []",
            "l + broken",
            "l + [range(2)]",
            "l + [inner]",
            "l + [secret]",
            "m | combine({'c': lazy, 'b': 3, 'd': inner})",
            "m | combine({'a': {'x': [2], 'y': 3}}, recursive=true, list_merge='append')",
            "m | combine({'a': gone, 'e': secret})",
            "m | combine({'a': broken})",
            "m | combine({'a': 1}, other=1)",
        ] {
            let usual = render(format!("{{% set it = {expression} %}}{{{{ it }}}}"));
            assert_eq!(render(format!("{{{{ {expression} }}}}")), usual, "{expression}");
        }
    }
}
