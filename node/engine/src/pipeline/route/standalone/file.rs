//! Downloads and rebuilds a release file: a Go program, or an archive of a commit's files and Go programs.

use std::io;
use std::path::Path;

use quorate_inspect::definition::Field;
use quorate_inspect::git::address::repository;
use quorate_inspect::release::{ARTIFACT_BYTES_MAX, Release};
use quorate_inspect::source::{Candidate, Material, ResolveError};
use quorate_proto::FileName;
use quorate_proto::account::{Change, Effect};
use quorate_proto::result::{NotAttemptedReason, Outcome, RegistryView};
use quorate_provenance::DOCUMENT_BYTES_MAX;
use quorate_registries::cache::{Currency, digest_of_file};
use quorate_registries::{Download, RegistryError, address};
use quorate_rules::judge::case::{End, Heaviest, Weighing};
use url::Url;

use super::{Made, Published, StandaloneRoute, plain};
use crate::ecosystem::assist;
use crate::ecosystems::go_programs::pack::Contents;
use crate::ecosystems::go_programs::{Compiled, Request};
use crate::ecosystems::release_file::{FileComparison, ReleaseFile, pack};
use crate::finding::Finding;
use crate::pipeline::record::Record;
use crate::pipeline::route::package::programs::{PROGRAMS_MAX, with_programs};
use crate::pipeline::trial::Trial;
use crate::pipeline::{Engine, Job, RebuildError, Step, now, subject_digests};

impl Engine {
    pub(super) async fn published_file(&self, job: &Job) -> Result<Published, RebuildError> {
        let lacking = |what: &str| RebuildError::Lacking(format!("{} {what}", job.package));
        let failed = |source| RebuildError::Registry { package: Box::new(job.package.clone()), source };
        let url = |key| {
            job.package
                .qualifier(key)
                .map(|text| address::parse(text, key).map_err(|_| lacking("has an address that is not valid")))
                .transpose()
        };
        let address = url("download_url")?;
        let http = &self.context.http;
        job.package.version().ok_or_else(|| lacking("has no version: add its tag, such as `@v1.0.0`"))?;
        let download = match (&job.artifact_path, &address) {
            (Some(path), _) => {
                let (digest, size_bytes) = digest_of_file(path).map_err(RebuildError::disk(format!("reading {}", path.display())))?;
                Some(Download { path: path.clone(), digest, size_bytes })
                    .filter(|_| size_bytes <= ARTIFACT_BYTES_MAX)
                    .ok_or_else(|| lacking("has more than 256 MiB"))?
            }
            (None, Some(address)) => http.download(address, None, ARTIFACT_BYTES_MAX, self.cache()).await.map_err(failed)?,
            (None, None) => {
                return Err(lacking("names no file: add `?download_url=URL`, or pass a file of this machine with `--artifact`"));
            }
        };
        let in_address = || address.as_ref()?.path().rsplit('/').next()?.parse::<FileName>().ok();
        let file = job.file.clone().or_else(in_address).ok_or_else(|| lacking("has no file name in its address"))?;
        let beside = [format!("./{file}.sigstore.json"), format!("./{file}.intoto.jsonl"), "./multiple.intoto.jsonl".to_owned()];
        let beside = address.iter().flat_map(|address| beside.iter().filter_map(|name| address.join(name).ok()));
        let named = url("provenance_url")?;
        let is_guessed = named.is_none();
        let places: Vec<Url> = named.map_or_else(|| beside.collect(), |named| vec![named]);
        let mut documents = Vec::new();
        for place in places {
            match http.bytes(&place, "*/*", Currency::Now, DOCUMENT_BYTES_MAX).await {
                Ok(body) => documents.push(body.bytes.into()),
                Err(RegistryError::NotFound { .. }) => {}
                // Buckets answer 403 for what they lack, and some servers a web page.
                Err(RegistryError::Status { status: 403, .. } | RegistryError::Unreadable { .. }) if is_guessed => {}
                Err(source) => return Err(failed(source)),
            }
        }
        let url = address.map_or_else(|| format!("file:{file}"), String::from);
        let registry = RegistryView { url, size_bytes: download.size_bytes, index_checksum: None, published_at: None, observed_at: now() };
        let package = plain(&job.package);
        let Download { path, digest, .. } = download;
        let own = repository(&format!("https://{}", package.path()));
        let digests = subject_digests(&path, digest).await;
        let release = Release { package, file, digest, path, registry, settings: [].into(), way: job.way.clone(), facts: None };
        Ok(Published { release, documents, digests, own, named_repository: None, named_commit: None })
    }
}

impl StandaloneRoute<'_> {
    /// Compares the members with the commit, compiles the programs, and packs the whole file again.
    pub(super) async fn rebuild_file(&self, candidate: &Candidate, record: &mut Record) -> Result<Made, RebuildError> {
        let Self { engine, release, .. } = *self;
        let build_dir = engine.build_dir()?;
        candidate.lay_out(&build_dir.source()).await?;
        let folder = release.settings.get(&Field::Directory).map_or_default(|folder| format!("{folder}/"));
        let source = build_dir.source().join(&folder);
        let Some((file, mut comparison)) = self.compare_members(candidate, &folder, &source).await? else {
            let refused = record.unbuilt(release, Outcome::NotAttempted { reason: NotAttemptedReason::UnsupportedKind });
            return Ok(Made::of(Finding { source: Some(candidate.source.clone()), ..refused }));
        };
        record.lap("account");

        let programs = file.programs();
        let compiled = if programs.is_empty() {
            Ok(Compiled::default())
        } else {
            self.progress.step(Step::Build, "Go programs");
            let version = release.package.version().unwrap_or_default().trim_start_matches('v');
            engine.compile(&Request { candidate, version, programs: &programs }).await?
        };
        record.lap("build");

        let trial = Trial::in_folder(candidate, folder.trim_end_matches('/').as_ref());
        let trial = match compiled {
            Ok(compiled) => {
                self.add_programs(&file, &compiled, &mut comparison)?;
                self.packed(&file, &source, comparison.contents, with_programs(trial, &compiled)).await?
            }
            Err(failure) => trial.failed(failure),
        };
        record.lap("compare");

        let mut made = Made::of(record.finding_of(release, trial, &[], now()));
        if matches!(made.finding.outcome, Outcome::BuildFailed { .. }) {
            made.facts.end = End::ProgramFailure;
        }
        Ok(Made { weighing: comparison.heaviest.map(Weighing::settled), members: comparison.members, report: comparison.report, ..made })
    }

    /// Compares all members but the programs with the commit's `folder`, whose files are in `source`. `None` for an unknown kind of file.
    async fn compare_members(
        &self,
        candidate: &Candidate,
        folder: &str,
        source: &Path,
    ) -> Result<Option<(ReleaseFile, FileComparison)>, RebuildError> {
        let Material::Commit { repository, commit, .. } = &candidate.material else {
            return Err(ResolveError::None("the source is not a commit".to_owned()).into());
        };
        let entries = repository.entries(commit).await.map_err(ResolveError::Git)?;
        let paths: Vec<_> = entries.iter().filter_map(|entry| entry.path.strip_prefix(folder)).map(str::to_owned).collect();
        let path = self.release.path.clone();
        let name = self.release.file.clone();
        let source = source.to_owned();
        let version = self.release.package.version().unwrap_or_default().to_owned();
        let read = tokio::task::spawn_blocking(move || {
            let Some(mut file) = ReleaseFile::read(&path, name.as_str())? else { return Ok(None) };
            file.strip_top(&source);
            let comparison = file.compare(&source, &paths, &version);
            Ok((file.programs().len() <= PROGRAMS_MAX).then_some((file, comparison)))
        });
        read.await.map_err(io::Error::other).flatten().map_err(RebuildError::disk("reading the release file"))
    }

    /// Adds the compiled programs to the comparison. No earlier release shows how they are built, so one that differs is not new code.
    fn add_programs(&self, file: &ReleaseFile, compiled: &Compiled, comparison: &mut FileComparison) -> Result<(), RebuildError> {
        for ((member, _), program) in file.programs().iter().zip(&compiled.programs) {
            let name = member.packed.name.clone();
            let bytes = self.engine.cache().get(program.digest).ok_or(io::ErrorKind::NotFound.into()).and_then(std::fs::read);
            comparison.contents.insert(name.clone(), bytes.map_err(RebuildError::disk("reading a compiled program"))?);
            if program.is_identical {
                comparison.members.rebuilt += 1;
                continue;
            }
            comparison.members.unexplained += 1;
            comparison.report.changes.push(Change {
                effect: Effect::Generated,
                member: name,
                field: None,
                published: member.packed.digest,
            });
            comparison.heaviest = comparison.heaviest.max(Some(Heaviest::Unclear));
        }
        Ok(())
    }

    /// Makes the whole file of these contents, and compares it.
    async fn packed(&self, file: &ReleaseFile, source: &Path, contents: Contents, mut trial: Trial) -> Result<Trial, RebuildError> {
        let is_archive = file.is_archive;
        let name = self.release.file.clone();
        if is_archive {
            trial.assists.push(assist("packed-by-node", name.as_str(), "the node packed the commit's files under the published names"));
        }
        let path = self.release.path.clone();
        let source = source.to_owned();
        let whole = move || {
            if is_archive { pack(&path, name.as_str(), &contents, &source) } else { Ok(contents.into_values().next().unwrap_or_default()) }
        };
        self.engine.packed(trial, self.release, "packing the release file", whole).await
    }
}
