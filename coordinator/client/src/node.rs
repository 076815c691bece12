//! Finds `quorate-node`, which runs the builds for `scan --rebuild` and `publish`, because only it has a sandbox.

use std::path::PathBuf;

use anyhow::Context as _;

pub(crate) const PROGRAM: &str = "quorate-node";

/// Returns the path of the program. `user` is the option or command that needs it.
pub(crate) fn find(user: &str) -> anyhow::Result<PathBuf> {
    anyhow::ensure!(cfg!(target_os = "linux"), "{user} needs Linux, because packages are built in a Linux sandbox. Run it in CI instead");
    // The program beside this one belongs to the same release.
    let beside = std::env::current_exe().ok().map(|own| own.with_file_name(PROGRAM));
    beside.filter(|path| path.is_file()).or_else(|| quorate_programs::find(PROGRAM).ok()).with_context(|| {
        format!(
            "{user} needs `{PROGRAM}`, which is not installed. Install it with `cargo install --locked --path node` in a clone of \
             Quorate's repository"
        )
    })
}
