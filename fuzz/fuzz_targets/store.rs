//! A snapshot file: plain, compressed or encrypted. It is opened, measured, searched for events, and compared with an
//! earlier state of itself.
#![no_main]

use libfuzzer_sys::fuzz_target;
use quorate_store::database::Database;
use quorate_store::undo::{Plan, Request};
use quorate_store::{file, history, usage};
use quorate_vault::{VaultPassword, VaultSecrets};
use std::error::Error;

fn inspect(bytes: &[u8]) -> Result<(), Box<dyn Error>> {
    let path = std::env::temp_dir().join(format!("quorate-fuzz-store-{}", std::process::id()));
    std::fs::write(&path, bytes).expect("a temporary file");
    let mut secrets = VaultSecrets::new();
    secrets.push("default", VaultPassword::new(b"fuzz")?);
    let plain = file::open(&path, &secrets, &|_| {});
    std::fs::remove_file(&path).expect("it was written before");
    let database = Database::verified(plain?.file, &|_| {})?;
    let usage = usage::measure(&database, b"", 2, 3, &|_| {})?;
    let in_rows: u64 = usage.prefixes.iter().map(|row| row.amount.bytes()).sum();
    assert_eq!(in_rows + usage.others.bytes(), usage.total.bytes());
    history::events(&database, b"/", &|_| {})?;
    let request = Request { prefix: Vec::new(), to: 4, until: 7, deleted_only: false, overwrite: false };
    Ok(Plan::new(&database, &database, &request, &|_| {})?.steps()?.try_for_each(|step| step.map(drop))?)
}

fuzz_target!(|bytes: &[u8]| {
    inspect(bytes).ok();
});
