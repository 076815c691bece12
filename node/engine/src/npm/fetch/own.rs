//! Installs with the project's own pnpm or yarn, and lets scripts call it. Pure.

use std::path::Path;

use crate::npm::plan::manager::Manager;
use crate::npm::plan::{Install, InstalledBy, inside};
use crate::npm::proxy::PORT;
use crate::npm::rebuild::bench::Program;

/// Runs pnpm with a store of its own. The store is in the source tree, because hard links do not cross mounts.
const PNPM: &str = r#"
umask 022; cd "$1" && shift && "$@" --store-dir "$PWD/.quorate-store"; code=$?
rm -rf .quorate-store
exit $code
"#;

/// Runs yarn 1, which downloads from the addresses in its lock file. They lead to the proxy during the installation.
const CLASSIC: &str = r#"
umask 022; cd "$1" && shift && cp yarn.lock /build/tools/hidden-lock || exit 1
sed -i -E "s#^(  resolved \"?)https?://[^/]+/(.*/-/)#\1$npm_config_registry\2#" yarn.lock
"$@"; code=$?
cp /build/tools/hidden-lock yarn.lock
exit $code
"#;

const BERRY: &str = r#"umask 022; cd "$1" && shift && exec "$@""#;

/// Skips what scripts call in vain: the installation, which is done, and scripts that only check files.
const SKIP: &str = r#"name=
for word in "$@"; do case "$word" in -v|--version) name=version; break;; -*|run|run-script) ;; *) name=$word; break;; esac; done
case "$name" in ""|i|install|ci) exit 0;; esac
! grep -qxF -e "$name" /build/tools/skipped || exit 0
"#;

/// The command that installs exactly the versions of the lock file, and runs no script of a package.
pub(super) fn command(program: &Program, install: &Install) -> Vec<String> {
    let is_locked = install.by == InstalledBy::Lock;
    let (script, words): (_, &[&str]) = match &program.manager {
        Manager::Pnpm(_) => (PNPM, &["--ignore-scripts", if is_locked { "--frozen-lockfile" } else { "--no-frozen-lockfile" }]),
        Manager::Yarn(version) => match version.major {
            ..=1 => (CLASSIC, &["--ignore-scripts", "--frozen-lockfile", "--ignore-engines", "--non-interactive", "--no-progress"]),
            2 => (BERRY, &["--immutable", "--skip-builds"]),
            _ => (BERRY, &["--immutable", "--mode=skip-build"]),
        },
    };
    let mut argv: Vec<String> = ["sh", "-c", script, "sh", &inside(&install.root)].map(str::to_owned).into();
    argv.extend(program.command.iter().cloned());
    argv.extend(["install"].iter().chain(words).map(|word| (*word).to_owned()));
    if matches!(program.manager, Manager::Pnpm(_)) {
        // With `dedupe-peer-dependents`, pnpm installs the whole workspace in spite of a filter.
        let settings = ["engine-strict=false", "dedupe-peer-dependents=false", "enable-global-virtual-store=false", "runtime=false"];
        argv.extend(settings.map(|setting| format!("--config.{setting}")));
        argv.extend(["--reporter=append-only".to_owned(), format!("--registry=http://127.0.0.1:{PORT}/")]);
        let filter = |folder: &Path| format!("--filter={{./{}}}...", folder.strip_prefix(&install.root).unwrap_or(folder).display());
        argv.extend(install.filters.iter().map(|folder| filter(folder)));
    }
    argv
}

/// The script that stands in `PATH` under the manager's name.
pub(super) fn wrapper(program: &Program) -> String {
    let quoted: Vec<_> = program.command.iter().map(|word| format!("'{}'", word.replace('\'', r"'\''"))).collect();
    format!("#!/bin/sh\n{SKIP}exec {} \"$@\"\n", quoted.join(" "))
}
