//! Templates and conditions: any text is rendered or refused, within the engine's limits for time and memory.
#![no_main]

use libfuzzer_sys::fuzz_target;
use quorate_template::{Engine, RenderContext, Surroundings};
use quorate_value::{Dict, Span, Str, Value, dict};

struct NoWorld;
impl Surroundings for NoWorld {}

fn template_text(text: &str) -> Str {
    Str::written(text, Span::default())
}

fn scope() -> Dict {
    dict! {
        "a" => 1i64, "b" => "text", "f" => Value::Float(1.5),
        "l" => Value::list([Value::Int(1), Value::from("x")]),
        "d" => dict! {"k" => 2i64}, "t" => template_text("{{ a }}"), "rec" => template_text("{{ rec }}"),
    }
}

fuzz_target!(|text: &str| {
    let scope = scope();
    let context = RenderContext::new(&scope).with_world(&NoWorld);
    let engine = Engine::default();
    let _rendered = engine.render_str(&template_text(text), &context);
    let _decided = engine.condition(&Value::Str(template_text(text)), &context);
});
