//! Installs with the project's own pnpm or yarn, and lets scripts call it. Pure.

use std::path::Path;

use crate::ecosystems::npm::plan::installer::Manager;
use crate::ecosystems::npm::plan::{Install, InstalledBy, inside};
use crate::ecosystems::npm::proxy::PORT;
use crate::ecosystems::npm::rebuild::bench::Program;

/// The file that lists the locked versions which the registry lacks, below the tools folder.
pub(in crate::ecosystems::npm) const LACKING: &str = "lacking";

/// Runs pnpm with a store of its own. The store is in the source tree, because hard links do not cross mounts. After a failure it stays
/// for the next try.
///
/// Versions that the registry lacks are marked as optional in the lock file during the installation, so that pnpm goes on without them.
const PNPM: &str = r#"
umask 022; cd "$1" && lacking=$2 && shift 2 || exit 1
if [ -n "$lacking" ]; then
  echo "$lacking" > /build/tools/lacking && cp pnpm-lock.yaml /build/tools/hidden-lock || exit 1
  for one in $lacking; do
    key=$(echo "${one%@*}[@/]${one##*@}" | sed 's/[.+]/\\&/g')
    sed -i -E "s#^(  '?/?$key([(_].*)?'?:)( \{\})?\r?\$#\1\n    optional: true#" pnpm-lock.yaml
  done
fi
"$@" --store-dir "$PWD/.quorate-store"; code=$?
[ $code != 0 ] || rm -rf .quorate-store
[ -z "$lacking" ] || cp /build/tools/hidden-lock pnpm-lock.yaml
exit $code
"#;

/// Runs yarn 1, which downloads from the addresses in its lock file. They lead to the proxy during the installation.
///
/// Its cache has every package unpacked, for all platforms. In the home folder, which is in memory, a large project would not fit.
const CLASSIC: &str = r#"
umask 022; cd "$1" && shift && cp yarn.lock /build/tools/hidden-lock || exit 1
sed -i -E "s#^(  resolved \"?)https?://[^/]+/(.*/-/)#\1$npm_config_registry\2#" yarn.lock
"$@" --cache-folder /build/tools/yarn-cache; code=$?
rm -rf /build/tools/yarn-cache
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
pub(super) fn command(program: &Program, install: &Install, lacking: &[String]) -> Vec<String> {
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
    argv.extend((script == PNPM).then(|| lacking.join(" ")));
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

/// The locked version, as `name@version`, for which pnpm's output says that the registry lacks it.
pub(super) fn lacking_in(install: &Install, log: &str) -> Option<String> {
    if !matches!(install.manager, Some(Manager::Pnpm(_))) || !log.contains("404") {
        return None;
    }
    // pnpm 12 breaks long lines.
    let log = log.replace([' ', '\n', '│'], "");
    let pinned = install.pins.iter().flat_map(|(name, versions)| versions.keys().map(move |version| (name, version)));
    let mut named = pinned.filter(|(name, version)| log.contains(&format!("{PORT}/{name}/-/{}-{version}.tgz", name.bare())));
    named.next().map(|(name, version)| format!("{name}@{version}"))
}

/// The script that stands in `PATH` under the manager's name.
pub(in crate::ecosystems::npm) fn wrapper(command: &[String]) -> String {
    let quoted: Vec<_> = command.iter().map(|word| format!("'{}'", word.replace('\'', r"'\''"))).collect();
    format!("#!/bin/sh\n{SKIP}exec {} \"$@\"\n", quoted.join(" "))
}
