//! The program `quorate-node`: runs a command, or a stage of the sandbox.

use std::process::ExitCode;

mod cli;

fn main() -> ExitCode {
    // The sandbox starts this same program for its stages. A stage must stay small and single-threaded, so this comes first.
    if let Some(code) = quorate_engine::sandbox::intercept() {
        return code;
    }
    cli::main()
}
