//! Runs the scripts of an npm package and packs it, without a network.

pub mod bench;
pub mod git_archive;
pub mod packed_folder;
pub mod replay;

use std::fs;
use std::path::{Path, PathBuf};

use flate2::read::MultiGzDecoder;
use quorate_inspect::checkout::tree;
use quorate_proto::FileName;
use quorate_proto::result::{Assist, Phase};
use quorate_registries::cache::Cache;
use serde_json::json;

use crate::build_dir::{BuildDir, BuildError, Cause, Failure, OUT, SOURCE, TOOLS, Task, violations};
use crate::ecosystem::{LEFT_OUT_REQUIREMENTS, assist};
use crate::ecosystems::npm::action;
use crate::ecosystems::npm::fetch::KEPT;
use crate::ecosystems::npm::fetch::own::LACKING;
use crate::ecosystems::npm::plan::installer::Manager;
use crate::ecosystems::npm::plan::packer::Packer;
use crate::ecosystems::npm::plan::recipe::Chore;
use crate::ecosystems::npm::plan::scripts::{Owner, Step};
use crate::ecosystems::npm::plan::{Call, Work, inside};
use crate::ecosystems::npm::release::{manifest, read_members};
use crate::rebuild::{BUILT_BYTES_MAX, Built, blocking, take_in};
use crate::sandbox::{Exit, Mode, Network, wanted_host};
use bench::{Bench, Equipment};

/// Most times that pnpm packs. It writes the requirements of a workspace in the order in which it happens to have read their versions.
const PACKINGS_MAX: usize = 8;

/// Runs a command in a folder.
const IN_FOLDER: &str = r#"umask 022; cd "$1" && shift && exec "$@""#;

/// Runs `clean-publish`, which leaves the package in a new folder, and gives that folder a fixed name. Depending on the version it was
/// `tmpXXXXXXa1b2c3` or `tmpa1b2c3`.
const CLEAN: &str = r#"
umask 022; PATH="$2/node_modules/.bin:$PATH"
cd "$1" && clean-publish --without-publish && mv -T "$(ls -dt tmp*/ | head -n 1)" "$3"
"#;

/// Takes the executable bits from all files.
const WITHOUT_MODES: &str = r#"find "$1" -name node_modules -prune -o -type f -perm /111 -exec chmod a-x {} +"#;

/// Changes a manifest as the publisher's tool did: see [`crate::ecosystems::npm::plan::rewrite`].
const REWRITE: &str = r"
const fs = require('fs'), path = require('path'), rewrite = JSON.parse(process.argv[1]);
if (rewrite.folder && !fs.existsSync(rewrite.folder)) process.exit(0);
let text = fs.readFileSync('package.json', 'utf8');
for (const [old, now] of rewrite.replaced) text = text.split(old).join(now);
if (rewrite.leftOut.length) {
  const manifest = JSON.parse(text);
  for (const name of rewrite.leftOut) delete manifest[name];
  if (rewrite.folder) manifest.main = manifest.main.replace(rewrite.folder + '/', '').replace('./', '');
  text = JSON.stringify(manifest, null, 2) + '\n';
}
fs.writeFileSync(path.join(rewrite.folder, 'package.json'), text);
";

/// Adds the commit to the end of a manifest, as tools do that publish from a workspace.
const STAMP: &str = r#"
const fs = require('fs'), [file, commit] = process.argv.slice(1);
const text = fs.readFileSync(file, 'utf8'), end = text.lastIndexOf('}');
const indent = (/^([ \t]+)"/m.exec(text) || ['', '  '])[1];
fs.writeFileSync(file, text.slice(0, end).replace(/\s+$/, '') + ',\n' + indent + '"gitHead": ' + JSON.stringify(commit) + '\n}\n');
"#;

/// Runs the scripts, then packs.
pub async fn rebuild(build_dir: &BuildDir, bench: &Bench, work: &Work, cache: &Cache) -> Result<Built, BuildError> {
    let mut build = Build::new(build_dir, bench);
    build.run_scripts(work, 0).await?;
    build.finish(work, cache).await
}

/// The folder of the source tree that was published, and how many of the files that the source lacks are now in it. Only a build makes
/// another folder than the package's own.
async fn published_folder(build_dir: &BuildDir, work: &Work) -> Result<(PathBuf, usize), BuildError> {
    let (tree, own, published, missing) = (build_dir.source(), work.folder.clone(), work.published.clone(), work.missing.clone());
    if !work.is_built() {
        return Ok((own, 0));
    }
    let (named, name) = (work.named_folder.clone(), work.name.clone());
    blocking(move || {
        let folder = match named {
            Some(named) if packed_folder::has_package(&tree, &named, &name) => named,
            _ => packed_folder::packed_folder(&tree, &own, &published)?,
        };
        let made = packed_folder::count(&tree, &folder, &missing)?;
        Ok((folder, made))
    })
    .await
}

/// Whether the packed manifest has the values of the published one, but other bytes.
async fn is_reordered(build_dir: &BuildDir, work: &Work) -> Result<bool, BuildError> {
    let (out, name, published) = (build_dir.out(), work.file.clone(), work.manifest_text.clone());
    blocking(move || {
        let packed = tree::open(&out, name.as_ref()).ok().flatten().and_then(|file| read_members(MultiGzDecoder::new(file)).ok());
        Ok(packed.is_some_and(|packed| packed.manifest_text != published && packed.manifest == manifest(&published)))
    })
    .await
}

fn lacking(build_dir: &BuildDir) -> Option<Assist> {
    let listed = tree::read(&build_dir.tools(), LACKING, 2048).ok()??;
    Some(assist(LEFT_OUT_REQUIREMENTS, String::from_utf8_lossy(&listed).trim(), "the lock file has them, and the registry does not"))
}

fn elsewhere(work: &Work, packed: &Path) -> Option<Assist> {
    let inner = packed.strip_prefix(&work.folder).unwrap_or(packed).to_str().filter(|inner| !inner.is_empty())?;
    Some(assist("packed-folder", inner, "the build makes a whole package there, and the workflow or the published files point to it"))
}

/// A build, and what its commands tried to do against the rules.
pub(super) struct Build<'a> {
    dir: &'a BuildDir,
    bench: &'a Bench,
    seen: Vec<String>,
    /// The last failure of a command that the build may do without.
    failure: Option<Failure>,
    /// The scripts whose files are in the tree, in order.
    calls: Vec<Call>,
    assists: Vec<Assist>,
}

impl<'a> Build<'a> {
    pub(super) fn new(dir: &'a BuildDir, bench: &'a Bench) -> Self {
        Self { dir, bench, seen: Vec::new(), failure: None, calls: Vec::new(), assists: lacking(dir).into_iter().collect() }
    }

    /// The scripts that have made the tree. `None` if one has failed, or if something else has run.
    pub(super) fn calls(&self, work: &Work) -> Option<Vec<Call>> {
        (self.failure.is_none() && work.recipe.is_none()).then(|| self.calls.clone())
    }

    /// Runs everything that makes files. The tree already has those of the first `done` scripts.
    pub(super) async fn run_scripts(&mut self, work: &Work, done: usize) -> Result<(), BuildError> {
        let folder = inside(&work.folder);
        if let Some(version) = &work.version {
            let args =
                ["version", "--no-git-tag-version", "--allow-same-version", "--ignore-scripts", "--workspaces-update=false", version];
            self.manager(&self.bench.build.npm_command(), &folder, &args).await?;
        }
        for chore in work.recipe.iter().flat_map(|recipe| &recipe.chores) {
            let ended = self.chore(chore).await;
            self.bear(&chore.to_string(), ended)?;
        }
        self.scripts(work, &work.steps, done).await?;
        if !work.reserve.is_empty() && published_folder(self.dir, work).await?.1 < work.missing.len() {
            self.assists.push(assist("build-script", "build", "some published files were missing after the scripts that publishing runs"));
            self.scripts(work, &work.reserve, 0).await?;
        }
        Ok(())
    }

    /// Changes the made files as the publisher's tools did, and packs them.
    pub(super) async fn finish(mut self, work: &Work, cache: &Cache) -> Result<Built, BuildError> {
        let packed = self.folder_to_pack(work).await?;
        let folder = self.prepare(work, inside(&packed)).await?;
        for _ in 0..PACKINGS_MAX {
            self.pack(work, &folder).await?;
            if !matches!(work.packer, Packer::Pnpm(_)) || !is_reordered(self.dir, work).await? {
                break;
            }
        }
        let (out, cache, seen, assists) = (self.dir.out(), cache.clone(), self.seen, self.assists);
        let limit = self.dir.limits().file_bytes_max.min(BUILT_BYTES_MAX);
        blocking(move || {
            let failed = |message: &str| BuildError::Failed(Failure { violations: seen.clone(), ..Failure::found(Phase::Build, message) });
            let name = made(&out).ok_or_else(|| failed("packing made no tarball, or more than one"))?;
            take_in(&out, name, &cache, seen, limit)
        })
        .await
        .map(|built| Built { assists: assists.into_iter().chain(elsewhere(work, &packed)).collect(), ..built })
    }

    async fn folder_to_pack(&mut self, work: &Work) -> Result<PathBuf, BuildError> {
        if let Some(rewrite) = &work.rewrite {
            let folder = inside(&work.folder);
            self.command(&["sh", "-c", IN_FOLDER, "sh", &folder, "node", "-e", REWRITE, &json!(rewrite).to_string()]).await?;
        }
        // The uploader can add files, but cannot make a build fail that way: one made file is enough for a comparison.
        match (published_folder(self.dir, work).await?, self.failure.take()) {
            ((_, 0), Some(failure)) if !work.missing.is_empty() => Err(Failure { violations: self.seen.clone(), ..failure }.into()),
            ((folder, _), _) => Ok(folder),
        }
    }

    /// Runs a script of the manifest in `folder`, with pnpm or yarn if `is_by_other` and otherwise with npm.
    pub(super) async fn script(&mut self, is_by_other: bool, folder: &str, name: &str) -> Result<(), BuildError> {
        let own = self.bench.other.as_ref().filter(|_| is_by_other);
        let program = own.map_or_else(|| self.bench.build.npm_command().to_vec(), |own| own.command.clone());
        // Otherwise npm's own messages hide those of the script.
        let run: &[&str] = if own.is_some() { &["run"] } else { &["run", "--silent"] };
        self.manager(&program, folder, &[run, &[name]].concat()).await
    }

    /// Ends a build that packs nothing. Returns the forbidden actions of its commands, and its assists.
    pub(super) fn into_notes(self) -> (Vec<String>, Vec<Assist>) {
        (self.seen, self.assists)
    }

    async fn scripts(&mut self, work: &Work, steps: &[Step], done: usize) -> Result<(), BuildError> {
        let is_by_other = work.install.as_ref().is_some_and(|install| install.manager.is_some());
        for (at, (step, call)) in steps.iter().filter_map(|step| Some((step, work.call(step)?))).enumerate() {
            self.calls.push(call.clone());
            if at < done {
                continue;
            }
            let ended = self.script(is_by_other, &inside(&call.folder), &call.script).await;
            match step.of {
                Owner::Package | Owner::Workspace => ended?,
                Owner::Publishing | Owner::Sibling(_) => self.bear(&step.to_string(), ended)?,
            }
        }
        Ok(())
    }

    /// Runs a step of the release workflow.
    async fn chore(&mut self, chore: &Chore) -> Result<(), BuildError> {
        let (folder, words) = match chore {
            Chore::Script { text, folder, variables } => {
                let variables = variables.iter().map(|(name, value)| format!("{name}={value}"));
                (inside(folder), variables.chain(["bash", "-ec", text].map(str::to_owned)).collect())
            }
            Chore::Action(action) => {
                let other = || Failure::found(Phase::Build, format!("the action {} is not written in JavaScript", action.name));
                (SOURCE.to_owned(), action::command(self.dir, action).ok_or_else(other)?)
            }
        };
        let argv = ["sh", "-c", IN_FOLDER, "sh", &folder, "env"].into_iter().chain(words.iter().map(String::as_str));
        self.command(&argv.collect::<Vec<_>>()).await
    }

    /// Goes on after a command that failed, unless it reached a limit.
    fn bear(&mut self, what: &str, ended: Result<(), BuildError>) -> Result<(), BuildError> {
        match ended {
            Err(BuildError::Failed(mut failure)) if failure.cause != Cause::Stopped => {
                self.assists.push(assist("failed-step", what, "it failed, and the build went on without it"));
                self.seen.append(&mut failure.violations);
                self.failure = Some(failure);
                Ok(())
            }
            ended => ended,
        }
    }

    /// Changes the files in the folder to pack as the publisher's tools did. Returns that folder, or another one that they made.
    async fn prepare(&mut self, work: &Work, mut folder: String) -> Result<String, BuildError> {
        let (own, root) = (inside(&work.folder), inside(&work.root));
        // Files that were published unchanged get their original content back.
        if !work.kept.is_empty() {
            // `--remove-destination`: a script may have left a symbolic link under this name.
            self.command(&["cp", "-R", "--remove-destination", "--", &format!("{TOOLS}/{KEPT}/."), &own]).await?;
        }
        if !work.licences.is_empty() {
            // `-n` keeps a licence file that the package already has.
            let licences: Vec<_> = work.licences.iter().map(|name| format!("{root}/{name}")).collect();
            let copy = ["cp", "-n", "-t", &folder, "--"].into_iter().chain(licences.iter().map(String::as_str));
            self.command(&copy.collect::<Vec<_>>()).await?;
        }
        if work.is_cleaned {
            let cleaned = format!("{folder}/cleaned-package");
            self.command(&["sh", "-c", CLEAN, "sh", &folder, &root, &cleaned]).await?;
            folder = cleaned;
        }
        if let Some(commit) = &work.stamp {
            self.command(&["node", "-e", STAMP, &format!("{folder}/package.json"), commit]).await?;
        }
        if work.is_without_modes {
            self.command(&["sh", "-c", WITHOUT_MODES, "sh", &folder]).await?;
        }
        Ok(folder)
    }

    /// Packs a folder. Runs no scripts, because they could change the files again. yarn 2 and later cannot be kept from that.
    async fn pack(&mut self, work: &Work, folder: &str) -> Result<(), BuildError> {
        let file = format!("{OUT}/{}", work.file);
        let (Some(other), Packer::Pnpm(_) | Packer::Yarn(_)) = (&self.bench.other, &work.packer) else {
            let npm = self.bench.pack.npm_command();
            let argv = vec!["sh", "-c", IN_FOLDER, "sh", OUT, &npm[0], &npm[1], "pack", folder, "--ignore-scripts"];
            return self.run(&self.bench.pack, argv).await;
        };
        let words: &[&str] = match &other.manager {
            Manager::Pnpm(_) => &["pack", "--pack-destination", OUT, "--config.ignore-scripts=true"],
            yarn if yarn.is_berry() => &["pack", "--out", &file],
            Manager::Yarn(_) => &["pack", "--ignore-scripts", "--filename", &file],
        };
        self.manager(&other.command, folder, words).await
    }

    /// Runs a package manager in a folder.
    async fn manager(&mut self, program: &[String], folder: &str, words: &[&str]) -> Result<(), BuildError> {
        let argv = ["sh", "-c", IN_FOLDER, "sh", folder].into_iter().chain(program.iter().map(String::as_str)).chain(words.iter().copied());
        self.command(&argv.collect::<Vec<_>>()).await
    }

    /// Runs another program.
    async fn command(&mut self, argv: &[&str]) -> Result<(), BuildError> {
        self.run(&self.bench.build, argv.to_vec()).await
    }

    async fn run(&mut self, tools: &Equipment, argv: Vec<&str>) -> Result<(), BuildError> {
        let argv = argv.into_iter().map(str::to_owned).collect();
        ended(self.dir, self.bench.task(tools, argv, Network::None, Mode::ReadOnly), &mut self.seen).await
    }
}

/// Runs a task of the build. Collects what it tried to do against the rules.
///
/// A build that needs the network fails as [`Cause::Node`](crate::build_dir::Cause): other tools would need it too.
async fn ended(build_dir: &BuildDir, task: Task, seen: &mut Vec<String>) -> Result<(), BuildError> {
    let finished = build_dir.run(task).await?;
    if finished.exit == Exit::Code(0) {
        seen.extend(violations(&finished));
        return Ok(());
    }
    let mut failure = Failure::of(Phase::Build, &finished, build_dir.limits());
    if let Some(host) = wanted_host(&finished) {
        let summary = format!("the build asks `{host}` for files, and builds have no network\n{}", failure.summary);
        failure = Failure { violations: failure.violations, ..Failure::found(Phase::Build, summary) };
    }
    failure.violations.splice(0..0, seen.drain(..));
    Err(failure.into())
}

/// The tarball in a folder; `None` unless there is exactly one.
fn made(out: &Path) -> Option<FileName> {
    let names = fs::read_dir(out).ok()?.flatten().filter_map(|entry| entry.file_name().into_string().ok());
    let mut tarballs = names.filter(|name| Path::new(name).extension().is_some_and(|ending| ending == "tgz"));
    let first = tarballs.next()?;
    tarballs.next().is_none().then(|| first.parse().ok()).flatten()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn two_tarballs_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(made(folder.path()), None);
        fs::write(folder.path().join("a-1.0.0.tgz"), "").unwrap();
        fs::write(folder.path().join("log"), "").unwrap();
        assert_eq!(made(folder.path()).unwrap().as_str(), "a-1.0.0.tgz");
        fs::write(folder.path().join("b-1.0.0.tgz"), "").unwrap();
        assert_eq!(made(folder.path()), None);
    }
}
