//! Makes the whole file once its programs are compiled, and compares it with the published one.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;
use quorate_inspect::release::Release;
use quorate_inspect::source::{Candidate, LaidOut};
use quorate_inspect::tarball::is_ours;
use quorate_registries::cache::Cache;
use quorate_rules::contents::{Contents, REGISTRY_ENTRY};

use crate::ecosystem::{PackageEcosystem, Tried, assist};
use crate::ecosystems::go_programs::pack;
use crate::ecosystems::go_programs::{Compiled, Program};
use crate::pipeline::fallback::{Setup, Target};
use crate::pipeline::record::Record;
use crate::pipeline::trial::Trial;
use crate::pipeline::{Engine, RebuildError, rank};

impl Engine {
    /// Puts the programs into the package's folder, and builds as for any other release. `None` if no attempt could begin.
    pub(super) async fn packed_by_ecosystem<E: PackageEcosystem>(
        &self,
        target: &Target<'_, E>,
        candidate: &Candidate,
        compiled: &Compiled,
        record: &mut Record,
    ) -> Result<Option<Trial>, RebuildError> {
        let Target { ecosystem, release, .. } = *target;
        let (mut tried, mut best) = (Vec::new(), None::<Trial>);
        while let Some(attempt) = ecosystem.next_attempt(&tried, release, candidate) {
            let build_dir = self.build_dir()?;
            let (source, folder) = (build_dir.source(), candidate.directory.clone().unwrap_or_default());
            let time = candidate.lay_out(&source).await?;
            for program in &compiled.programs {
                place(program, (&source, &folder), self.cache()).map_err(RebuildError::disk("copying a compiled program"))?;
            }
            let Ok((folder, manifest)) = ecosystem.find(release, candidate, &source) else { break };
            let laid_out = &LaidOut { folder, manifest, time };
            let setup = Setup { candidate, laid_out, attempt: &attempt, build_dir: &build_dir, earlier: &[] };
            let trial = self.trial(&setup, target, record).await?;
            tried.push(Tried { attempt, outcome: trial.outcome.clone(), cause: trial.cause, is_toolless: trial.inputs.files.is_empty() });
            let is_identical = rank(&trial.outcome) == 0;
            best = best.filter(|best| rank(&best.outcome) <= rank(&trial.outcome)).or(Some(trial));
            if is_identical {
                break;
            }
        }
        Ok(best.map(|trial| with_programs(trial, compiled)))
    }

    /// Packs the compiled programs with the other published members. The caller must have accounted for those, or accuse the file.
    pub(super) async fn packed_by_node<F>(
        &self,
        release: &Release<F>,
        candidate: &Candidate,
        published: &Contents,
        compiled: &Compiled,
    ) -> Result<Trial, RebuildError> {
        let mut contents = pack::Contents::new();
        for member in published.members.iter().filter(|member| member.path != REGISTRY_ENTRY) {
            let content = match compiled.programs.iter().find(|program| program.path == member.path) {
                Some(program) => {
                    path_of(program, self.cache()).and_then(fs::read).map_err(RebuildError::disk("reading a compiled program"))?
                }
                None => member.content().to_vec(),
            };
            contents.insert(member.packed.name.clone(), content);
        }
        let mut trial = with_programs(Trial::of(candidate), compiled);
        let reason = "the repository does not pack this file, so the node packed the programs with the members that the commit explains";
        trial.assists.push(assist("packed-by-node", release.file.as_str(), reason));
        let path = release.path.clone();
        let pack = if published.has_top_folder { pack::tarball } else { pack::wheel };
        self.packed(trial, release, "packing the compiled programs", move || pack(&path, &contents)).await
    }
}

/// Adds the tools, modules and settings of the programs.
pub(in crate::pipeline::route) fn with_programs(mut trial: Trial, Compiled { described, inputs, .. }: &Compiled) -> Trial {
    trial.described.tools.extend(described.tools.iter().cloned());
    trial.described.parameters.extend(described.parameters.clone());
    trial.assists.extend(described.assists.iter().cloned());
    trial.inputs.files.extend(inputs.files.clone());
    trial.violations.extend(inputs.violations.iter().cloned());
    trial
}

/// Copies a program into the source. It replaces no file, and follows no link: the rebuild then differs.
fn place(program: &Program, (source, package): (&Path, &Path), cache: &Cache) -> io::Result<()> {
    let path = package.join(&program.path);
    let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else { return Ok(()) };
    let created = tree::make_folder(source, parent).and_then(|folder| folder.map(|folder| File::create_new(folder.join(name))).transpose());
    match created {
        Ok(Some(mut file)) => {
            io::copy(&mut File::open(path_of(program, cache)?)?, &mut file)?;
            file.set_permissions(fs::Permissions::from_mode(0o755))
        }
        Err(error) if is_ours(&error) => Err(error),
        _ => Ok(()),
    }
}

fn path_of(program: &Program, cache: &Cache) -> io::Result<PathBuf> {
    cache.get(program.digest).ok_or(io::ErrorKind::NotFound.into())
}
