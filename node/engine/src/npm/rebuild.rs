//! Runs the scripts of an npm package and packs it, without a network.

pub mod bench;
pub mod git_archive;
pub mod packed_folder;
pub mod replay;

use std::fs;
use std::path::{Path, PathBuf};

use quorate_proto::FileName;
use quorate_proto::result::{Assist, Phase};
use quorate_registries::cache::Cache;
use serde_json::json;

use crate::build_dir::{BuildDir, BuildError, Failure, OUT, TOOLS, Task, violations};
use crate::ecosystem::assist;
use crate::npm::fetch::KEPT;
use crate::npm::plan::packer::Packer;
use crate::npm::plan::scripts::Owner;
use crate::npm::plan::{Work, inside};
use crate::rebuild::{BUILT_BYTES_MAX, Built, blocking, take_in};
use crate::sandbox::{Exit, Mode, Network, wanted_host};
use bench::{Bench, Equipment};

/// Runs a command in a folder.
const IN_FOLDER: &str = r#"umask 022; cd "$1" && shift && exec "$@""#;

/// Runs a command in a folder. The build goes on if it fails.
const IF_POSSIBLE: &str = r#"umask 022; cd "$1" && shift && { "$@" || echo "the build goes on without this"; }"#;

/// Runs `clean-publish`, which leaves the package in a new folder, and gives that folder a fixed name. Depending on the version it was
/// `tmpXXXXXXa1b2c3` or `tmpa1b2c3`.
const CLEAN: &str = r#"
umask 022; PATH="$2/node_modules/.bin:$PATH"
cd "$1" && clean-publish --without-publish && mv -T "$(ls -dt tmp*/ | head -n 1)" "$3"
"#;

/// Takes the executable bits from all files.
const WITHOUT_MODES: &str = r#"find "$1" -name node_modules -prune -o -type f -perm /111 -exec chmod a-x {} +"#;

/// Changes a manifest as the publisher's tool did: see [`crate::npm::plan::rewrite`].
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
    let mut build = Build { dir: build_dir, bench, seen: Vec::new() };
    build.run_scripts(work).await?;
    let packed = published_folder(build_dir, work).await?;
    let folder = build.prepare(work, inside(&packed)).await?;
    build.pack(work, &folder).await?;
    let (out, cache, seen) = (build_dir.out(), cache.clone(), build.seen);
    let limit = build_dir.limits().file_bytes_max.min(BUILT_BYTES_MAX);
    blocking(move || {
        let failed = |message: &str| BuildError::Failed(Failure { violations: seen.clone(), ..Failure::found(Phase::Build, message) });
        let name = made(&out).ok_or_else(|| failed("packing made no tarball, or more than one"))?;
        take_in(&out, name, &cache, seen, limit)
    })
    .await
    .map(|built| Built { assists: elsewhere(work, &packed).into_iter().collect(), ..built })
}

/// The folder of the source tree that was published. Only a build makes another one than the package's own.
async fn published_folder(build_dir: &BuildDir, work: &Work) -> Result<PathBuf, BuildError> {
    let (tree, own, published) = (build_dir.source(), work.folder.clone(), work.published.clone());
    if work.steps.is_empty() {
        return Ok(own);
    }
    blocking(move || Ok(packed_folder::packed_folder(&tree, &own, &published)?)).await
}

fn elsewhere(work: &Work, packed: &Path) -> Option<Assist> {
    let inner = packed.strip_prefix(&work.folder).ok()?.to_str().filter(|inner| !inner.is_empty())?;
    Some(assist("packed-folder", inner, "the build makes a whole package there, which has more of the published files"))
}

/// A build, and what its commands tried to do against the rules.
struct Build<'a> {
    dir: &'a BuildDir,
    bench: &'a Bench,
    seen: Vec<String>,
}

impl Build<'_> {
    async fn run_scripts(&mut self, work: &Work) -> Result<(), BuildError> {
        let (folder, root) = (inside(&work.folder), inside(&work.root));
        let tools = &self.bench.build;
        if let Some(version) = &work.version {
            let args = ["version", "--no-git-tag-version", "--allow-same-version", "--ignore-scripts", version];
            self.manager(tools, IN_FOLDER, &folder, &args).await?;
        }
        for step in &work.steps {
            // Otherwise npm's own messages hide those of the script.
            let words = ["run", "--silent", &step.script];
            match &step.of {
                Owner::Package => self.manager(tools, IN_FOLDER, &folder, &words).await?,
                Owner::Workspace => self.manager(tools, IN_FOLDER, &root, &words).await?,
                Owner::Sibling(other) => self.manager(tools, IF_POSSIBLE, &inside(other), &words).await?,
            }
        }
        if let Some(rewrite) = &work.rewrite {
            self.command(&["sh", "-c", IN_FOLDER, "sh", &folder, "node", "-e", REWRITE, &json!(rewrite).to_string()]).await?;
        }
        Ok(())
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

    /// Packs a folder. Runs no scripts, because they could change the files again.
    async fn pack(&mut self, work: &Work, folder: &str) -> Result<(), BuildError> {
        let tools = &self.bench.pack;
        match work.packer {
            Packer::Npm => self.manager(tools, IN_FOLDER, OUT, &["pack", folder, "--ignore-scripts"]).await,
            Packer::Pnpm(_) => {
                let words = ["pack", "--pack-destination", OUT, "--config.ignore-scripts=true"];
                self.manager(tools, IN_FOLDER, folder, &words).await
            }
        }
    }

    /// Runs the package manager in a folder, by one of the scripts above.
    async fn manager(&mut self, tools: &Equipment, how: &str, folder: &str, words: &[&str]) -> Result<(), BuildError> {
        let manager = tools.npm_command();
        let argv = ["sh", "-c", how, "sh", folder].into_iter().chain(manager.iter().map(String::as_str)).chain(words.iter().copied());
        self.run(tools, argv.collect()).await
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
