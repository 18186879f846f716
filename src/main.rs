//! The `quorate` binary.

use std::process::ExitCode;

fn main() -> ExitCode {
    quorate_report::delivery::exit_status(quorate::main(quorate_commit::commit!()))
}
