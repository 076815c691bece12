//! Prepares the tools of an npm build and installs its requirements through the recording proxy.
//!
//! No script of a package runs while the proxy can be reached. Plugins that the source configures for pnpm or yarn do.

pub(super) mod own;

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;

use quorate_inspect::checkout::tree;
use quorate_proto::result::Phase;
use serde_json::json;

use crate::build_dir::{BuildDir, BuildError, TOOLS, violations, write_program};
use crate::ecosystems::npm::plan::{Install, InstalledBy, Work, inside};
use crate::ecosystems::npm::proxy::{PORT, TimeMachine};
use crate::ecosystems::npm::rebuild::bench::{Bench, Equipment};
use crate::fetch::Inputs;
use crate::proxy::Proxy;
use crate::sandbox::{Exit, Mode};

/// The folder for copies of the files in [`Work::kept`], below the tools folder.
pub const KEPT: &str = "kept";

/// Most locked versions that an installation may go without. Each takes another run.
const LACKING_MAX: usize = 4;

/// Runs the installation. Hides a lock file that `npm ci` does not accept, because npm would rewrite it.
const INSTALL: &str = r#"
umask 022
cd "$1"; hidden="$2"; options="$3"; shift 3
[ ! -f "$hidden" ] || mv -- "$hidden" /build/tools/hidden-lock
node /build/tools/manifests.js change "$options"
"$@"; code=$?
node /build/tools/manifests.js restore
[ ! -f /build/tools/hidden-lock ] || mv -- /build/tools/hidden-lock "$hidden"
exit $code
"#;

/// Changes manifests so that npm can install from them, and restores them afterwards. It removes requirements from
/// addresses and from missing folders, and translates ranges that only pnpm and yarn understand.
const MANIFESTS: &str = include_str!("fetch/manifests.js");

/// Installs only the packages that scripts call, in an empty project, and moves them into the source.
const INSTALL_CALLED: &str = r#"
umask 022
root="$1"; shift 3
mkdir /build/tools/called && cd /build/tools/called && echo '{}' > package.json || exit 1
"$@" && mv node_modules "$root/node_modules"
"#;

/// Replaces yarn, pnpm and bun for scripts that call them, unless that manager installed the project. It runs the same scripts with npm.
/// The counter stops scripts that call themselves, such as `"build": "yarn build"`.
const STAND_IN: &str = r#"#!/bin/sh
QUORATE_CALLS=$((${QUORATE_CALLS:-0} + 1)); export QUORATE_CALLS
[ "$QUORATE_CALLS" -lt 20 ] || { echo "a script calls itself: $*" >&2; exit 1; }
where=
while [ $# -gt 0 ]; do case "$1" in
  -r|--recursive) where=--workspaces; shift;;
  -F|--filter) where=--workspace=$2; shift 2;;
  -C|--dir|--cwd) cd "$2" || exit 1; shift 2;;
  --filter=*) where=--workspace=${1#--filter=}; shift;;
  -*) shift;;
  workspaces) where=--workspaces; shift; case "$1" in foreach) shift;; esac;;
  workspace) where=--workspace=$2; shift 2;;
  run|run-script) shift;;
  *) break;;
esac; done
case "$1" in exec|dlx) shift; exec npx --no-install "$@";; install|"") exit 0;; esac
if [ -n "$where" ]; then
  case "$where" in *[{}*!^.]*) where=--workspaces;; esac
  name="$1"; shift
  exec npm run --silent "$where" --if-present "$name" -- "$@"
fi
name="$1"; [ $# -gt 0 ] && shift
if node -e 'process.exit((JSON.parse(require("fs").readFileSync("package.json")).scripts||{})[process.argv[1]]?0:1)' "$name"; then
  exec npm run --silent "$name" -- "$@"
fi
exec npx --no-install "$name" "$@"
"#;

/// Skips what a project's own scripts call in vain: the installation of its requirements, which are installed already, and
/// scripts that only check files.
const NPM: &str = r#"name= count=0
for word in "$@"; do case "$word" in -*) ;; *) count=$((count + 1)); [ "$count" -ne 2 ] || name="$word";; esac; done
case "$1" in
  ci|clean-install|i|install) case " $* " in *" -g "*|*" --global "*) exit 0;; esac; [ "$count" -gt 1 ] || exit 0;;
  t|test) ! grep -qx test /build/tools/skipped || exit 0;;
  run|run-script) ! grep -qxF -e "$name" /build/tools/skipped || exit 0;;
esac
"#;

/// Runs an installed program at once. npx looks for it in fewer folders, and then asks the registry.
const NPX: &str = r#"while :; do case "$1" in --no-install|--no|-y|--yes|-q|--quiet|--) shift;; *) break;; esac; done
case "$1" in -*) ;; *) ! command -v "$1" >/dev/null || exec "$@";; esac
"#;

/// Replaces corepack, because the package managers are there already.
const COREPACK: &str = "#!/bin/sh\ncase \"$1\" in npm|npx|pnpm|yarn) exec \"$@\";; esac\n";

/// The shell for scripts that go without checking programs. A package manager puts the installed programs first in `PATH`, so only
/// the shell can put others before them.
const SHELL: &str = "#!/bin/sh\nPATH=/build/tools/checkers:$PATH exec /bin/sh \"$@\"\n";

/// The variables that make package managers use [`SHELL`], if the build skips programs.
pub(super) fn shell_variables(checkers: &[String]) -> impl Iterator<Item = (String, String)> {
    let names = ["npm_config_script_shell", "pnpm_config_script_shell"].into_iter().filter(|_| !checkers.is_empty());
    names.map(|name| (name.to_owned(), format!("{TOOLS}/shell")))
}

/// Prepares the tools, and copies of files that scripts must not change.
pub fn lay_out(build_dir: &BuildDir, build: &Equipment, work: &Work) -> Result<(), BuildError> {
    lay_out_programs(build_dir, build, &work.skipped, &work.checkers)?;
    let choices = work.install.as_ref().map(|install| &install.choices);
    fs::write(build_dir.tools().join("choices.json"), json!(choices).to_string())?;
    lay_out_kept(&build_dir.source(), &build_dir.tools().join(KEPT), work)?;
    Ok(build_dir.hand_over()?)
}

/// Writes the programs that scripts start. They do nothing for the scripts in `skipped` and the programs in `checkers`.
pub(super) fn lay_out_programs(build_dir: &BuildDir, build: &Equipment, skipped: &[String], checkers: &[String]) -> io::Result<()> {
    lay_out_tools(&build_dir.tools(), build)?;
    fs::write(build_dir.tools().join("skipped"), skipped.join("\n"))?;
    lay_out_checkers(&build_dir.tools(), checkers)
}

/// Whether npm installs peer dependencies.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Peers {
    /// It ignores them, because newer versions of npm reject trees that the publisher's version accepted.
    Ignored,
    /// It installs those in the lock file, because a bundle may contain them.
    Locked,
}

/// Installs the requirements of a build.
pub async fn install(build_dir: &BuildDir, bench: &Bench, install: &Install, machine: TimeMachine) -> Result<Inputs, BuildError> {
    install_with(build_dir, bench, install, machine, Peers::Ignored).await
}

pub(super) async fn install_with(
    build_dir: &BuildDir,
    bench: &Bench,
    install: &Install,
    machine: TimeMachine,
    peers: Peers,
) -> Result<Inputs, BuildError> {
    let own = bench.other.as_ref().filter(|_| install.manager.is_some());
    if let Some(own) = own {
        write_program(&build_dir.tools().join("bin").join(own.manager.name()), &own::wrapper(&own.command))?;
    }
    let proxy = Proxy::start(|recorder| machine.routes(recorder))?;
    let mut lacking = Vec::new();
    let finished = loop {
        let argv = own.map_or_else(|| command(bench, install, peers), |own| own::command(own, install, &lacking));
        let finished = build_dir.run(bench.task(&bench.build, argv, proxy.network(PORT), Mode::ReadWrite)).await?;
        // A registry that fails must not look like one that lacks a version.
        let may_go_on = finished.exit == Exit::Code(1) && violations(&finished).is_empty() && proxy.served().failures.is_empty();
        match own::lacking_in(install, &finished.log_tail).filter(|one| may_go_on && !lacking.contains(one)) {
            Some(one) if lacking.len() < LACKING_MAX => lacking.push(one),
            _ => break finished,
        }
    };
    let inputs = Inputs::served(&proxy, build_dir, Phase::Fetch, &finished)?;
    Ok(if machine_sees_time(install) { inputs } else { Inputs { unfiltered: Vec::new(), ..inputs } })
}

/// Whether the registry's publication times affect the result. With a lock file of the installing tool they do not.
fn machine_sees_time(install: &Install) -> bool {
    install.by != InstalledBy::Lock
}

fn command(bench: &Bench, install: &Install, peers: Peers) -> Vec<String> {
    let script = if install.only.is_empty() { INSTALL } else { INSTALL_CALLED };
    let mut argv: Vec<String> = ["sh", "-c", script, "sh"].map(str::to_owned).into();
    let package = install.package.as_ref().and_then(|folder| folder.strip_prefix(&install.root).ok());
    let is_locked = install.by == InstalledBy::Lock;
    let options = json!({ "lowest": install.is_lowest, "locked": is_locked, "package": package, "whole": install.is_whole, "without": install.without });
    argv.extend([inside(&install.root), install.hidden().unwrap_or_default().to_owned(), options.to_string()]);
    argv.extend(bench.build.npm_command());
    argv.extend(match install.by {
        InstalledBy::Lock if install.only.is_empty() => ["ci", "--ignore-scripts"].map(str::to_owned).to_vec(),
        _ => ["install", "--ignore-scripts", "--no-save", "--no-package-lock"].map(str::to_owned).to_vec(),
    });
    argv.extend((peers == Peers::Ignored).then(|| "--legacy-peer-deps".to_owned()));
    argv.extend(install.only.iter().cloned());
    argv
}

/// Copies the files that will be packed exactly as they are in the source.
fn lay_out_kept(source: &Path, kept: &Path, work: &Work) -> io::Result<()> {
    for name in &work.kept {
        let Some(mut file) = tree::open(source, &work.folder.join(name))? else { continue };
        let copy = kept.join(name);
        fs::create_dir_all(copy.parent().unwrap_or(kept))?;
        // The mask drops set-user bits.
        let mode = file.metadata()?.permissions().mode() & 0o777;
        io::copy(&mut file, &mut fs::File::create(&copy)?)?;
        fs::set_permissions(&copy, Permissions::from_mode(mode))?;
    }
    Ok(())
}

/// Writes the programs that scripts find in `PATH`.
fn lay_out_tools(tools: &Path, build: &Equipment) -> io::Result<()> {
    let bin = tools.join("bin");
    fs::create_dir_all(&bin)?;
    symlink(&build.node, bin.join("node"))?;
    let [node, script] = [&build.node, &build.npm].map(|path| path.display().to_string());
    fs::write(tools.join("manifests.js"), MANIFESTS)?;
    let npx = script.replace("npm-cli.js", "npx-cli.js");
    write_program(&bin.join("npm"), &format!("#!/bin/sh\n{NPM}exec {node} {script} \"$@\"\n"))?;
    write_program(&bin.join("npx"), &format!("#!/bin/sh\n{NPX}exec {node} {npx} \"$@\"\n"))?;
    write_program(&bin.join("corepack"), COREPACK)?;
    ["yarn", "pnpm", "bun"].iter().try_for_each(|name| write_program(&bin.join(name), STAND_IN))
}

/// Writes programs that do nothing, and the shell that finds them.
fn lay_out_checkers(tools: &Path, names: &[String]) -> io::Result<()> {
    let folder = tools.join("checkers");
    fs::create_dir_all(&folder)?;
    write_program(&tools.join("shell"), SHELL)?;
    names.iter().try_for_each(|name| write_program(&folder.join(name), "#!/bin/sh\n"))
}
