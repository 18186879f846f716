//! Output of hosts, which is searched for secrets: the first line and the rest surround a known password.
#![no_main]

use libfuzzer_sys::fuzz_target;
use quorate_playbook::secrets;
use quorate_value::Value;
use std::sync::Once;
use std::sync::atomic::{AtomicUsize, Ordering};

const PASSWORD: &str = "Tr0ub4dor&3 'x\"ü";

/// How many inputs may add secrets of their own. Each of them is searched for in all later inputs.
const MAX_REGISTERED: usize = 2_000;

fuzz_target!(|text: &str| {
    static SETUP: Once = Once::new();
    static REGISTERED: AtomicUsize = AtomicUsize::new(0);
    SETUP.call_once(|| {
        secrets::mask_plain();
        secrets::register_password(PASSWORD);
        secrets::register("first line of a vault\nkey: s3cond/line+of=it");
    });
    if REGISTERED.fetch_add(1, Ordering::Relaxed) < MAX_REGISTERED {
        secrets::of_host(|| secrets::register_shown(&Value::from(text)));
    }
    let (before, after) = text.split_once('\n').unwrap_or((text, ""));
    let printed = format!("{before}{PASSWORD}{after}");
    for shown in
        [secrets::scrub(&printed), secrets::without_parts(&printed), secrets::without_marked(&printed)]
    {
        assert!(!shown.contains(PASSWORD), "{shown:?}");
    }
});
