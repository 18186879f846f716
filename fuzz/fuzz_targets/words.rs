//! Functions that split text into words: `k=v` arguments in playbooks and in the helper, and shell words.
#![no_main]

use libfuzzer_sys::fuzz_target;
use quorate_playbook::playbook::kv;
use quorate_value::{Span, Str};

fuzz_target!(|text: &str| {
    let _words = kv::split_args(text);
    for raw in [false, true] {
        let _pairs = kv::parse_kv(&Str::written(text, Span::default()), raw);
    }
    let _pairs = quorate_module::args::parse_kv(text);
    let _words = quorate_system::shlex::split(text);
});
