//! Takes a release file to its finding: a Go program, or an archive of a commit's files and Go programs.

use std::io;

use quorate_proto::FileName;
use quorate_proto::account::{Account, Change, Conclusion, Effect};
use quorate_proto::result::{NotAttemptedReason, Outcome, Phase, RegistryView};
use quorate_provenance::DOCUMENT_BYTES_MAX;
use quorate_registries::cache::{Currency, digest_of_file};
use quorate_registries::{Download, RegistryError, address};
use url::Url;

use super::{Published, plain, unbuilt};
use crate::account::report::attach;
use crate::build_dir::Failure;
use crate::definition::Field;
use crate::ecosystem::assist;
use crate::ecosystems::go::{Compiled, Request};
use crate::ecosystems::release_file::{Held, ReleaseFile, pack};
use crate::finding::Finding;
use crate::pipeline::fallback::Trial;
use crate::pipeline::programs::{PROGRAMS_MAX, with_go};
use crate::pipeline::record::Record;
use crate::pipeline::{Engine, Job, Progress, RebuildError, Step, now, subject_digests};
use crate::rebuild::Built;
use crate::release::repository::repository;
use crate::release::{ARTIFACT_BYTES_MAX, Release};
use crate::resolve::{Candidate, LaidOut, Material, ResolveError};
use crate::source::unpack::is_ours;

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
        let (address, http) = (url("download_url")?, &self.context.http);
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
        let (places, mut documents): (Vec<Url>, _) =
            (url("provenance_url")?.map_or_else(|| beside.collect(), |named| vec![named]), Vec::new());
        for place in places {
            match http.bytes(&place, "*/*", Currency::Now, DOCUMENT_BYTES_MAX).await {
                Ok(body) => documents.push(body.bytes.into()),
                // Buckets answer 403 for what they lack, and some servers a web page.
                Err(RegistryError::NotFound { .. } | RegistryError::Status { status: 403, .. } | RegistryError::Unreadable { .. }) => {}
                Err(source) => return Err(failed(source)),
            }
        }
        let url = address.map_or_else(|| format!("file:{file}"), String::from);
        let registry = RegistryView { url, size_bytes: download.size_bytes, index_checksum: None, published_at: None, observed_at: now() };
        let (package, Download { path, digest, .. }) = (plain(&job.package), download);
        let own = repository(&format!("https://{}", package.path()));
        let digests = subject_digests(&path, digest).await;
        let release = Release { package, file, digest, path, registry, settings: [].into(), way: job.way.clone(), facts: None };
        Ok(Published { release, documents, digests, own, named: (None, None) })
    }

    pub(super) async fn judge_file<F>(
        &self,
        release: &Release<F>,
        candidate: &Candidate,
        record: &mut Record,
        progress: &dyn Progress,
    ) -> Result<Finding, RebuildError> {
        let (build_dir, version) = (self.build_dir()?, release.package.version().unwrap_or_default());
        candidate.lay_out(&build_dir.source()).await?;
        let folder = release.settings.get(&Field::Directory).map(|folder| format!("{folder}/")).unwrap_or_default();
        let Material::Commit { repository, commit, .. } = &candidate.material else {
            return Err(ResolveError::None("it is no commit".to_owned()).into());
        };
        let entries = repository.entries(commit).await.map_err(ResolveError::Git)?;
        let paths: Vec<_> = entries.iter().filter_map(|entry| entry.path.strip_prefix(&folder)).map(str::to_owned).collect();
        let source = build_dir.source().join(&folder);
        let (path, name, within, own) = (release.path.clone(), release.file.clone(), source.clone(), version.to_owned());
        let read = tokio::task::spawn_blocking(move || {
            Ok(ReleaseFile::read(&path, name.as_str())?.map(|mut file| {
                file.strip_top(&within);
                (file.hold(&within, &paths, &own), file)
            }))
        });
        let read = read.await.map_err(io::Error::other).flatten().map_err(RebuildError::disk("reading the release file"))?;
        let Some((mut held, file)) = read.filter(|(_, file)| file.programs().len() <= PROGRAMS_MAX) else {
            let finding =
                unbuilt(record, release, Outcome::NotAttempted { reason: NotAttemptedReason::UnsupportedKind }, Conclusion::NotRebuilt);
            return Ok(Finding { source: Some(candidate.source.clone()), ..finding });
        };
        record.lap("account");
        let (programs, trial) =
            (file.programs(), Trial::of(candidate, &LaidOut { folder: folder.trim_end_matches('/').into(), manifest: (), time: None }));
        let compiled = if programs.is_empty() {
            Ok(Compiled::default())
        } else {
            progress.step(Step::Build, "Go programs");
            self.compile(&Request { candidate, version: version.trim_start_matches('v'), programs: &programs }).await?
        };
        record.lap("build");
        let trial = match compiled {
            Ok(compiled) => self.packed(release, (&file, &source), &mut held, &compiled, with_go(trial, &compiled)).await?,
            Err(failure) => trial.failed(failure),
        };
        record.lap("compare");
        let mut finding = record.finding_of(release, trial, &[], now());
        let conclusion = match (held.conclusion, &finding.outcome) {
            (Conclusion::NoObjection, Outcome::Different { .. }) if finding.anomalies.is_empty() => Conclusion::OtherPacking,
            (Conclusion::NoObjection, Outcome::BuildFailed { .. }) => Conclusion::NotRebuilt,
            (conclusion, _) => conclusion,
        };
        let mut account = Account { conclusion, members: held.members, ..Account::default() };
        finding.blobs.extend(attach(&mut account, held.report));
        Ok(Finding { account: Some(Box::new(account)), ..finding })
    }

    /// Makes the whole file, and compares it. No earlier release shows how its programs are built, so one that differs accuses nobody.
    async fn packed<F>(
        &self,
        release: &Release<F>,
        (file, source): (&ReleaseFile, &std::path::Path),
        held: &mut Held,
        compiled: &Compiled,
        mut trial: Trial,
    ) -> Result<Trial, RebuildError> {
        let mut contents = std::mem::take(&mut held.contents);
        for ((member, _), program) in file.programs().iter().zip(&compiled.programs) {
            let bytes = self.cache().get(program.digest).ok_or(io::ErrorKind::NotFound.into()).and_then(std::fs::read);
            contents.insert(member.packed.name.clone(), bytes.map_err(RebuildError::disk("reading a compiled program"))?);
            if program.is_identical {
                held.members.rebuilt += 1;
            } else {
                held.members.unexplained += 1;
                held.report.changes.push(Change {
                    effect: Effect::Generated,
                    member: member.packed.name.clone(),
                    field: None,
                    published: member.packed.digest,
                });
                held.conclusion = if held.conclusion.accuses() { held.conclusion } else { Conclusion::TooDifferent };
            }
        }
        if file.is_archive {
            trial.assists.push(assist(
                "packed-by-node",
                release.file.as_str(),
                "the node packed the commit's files under the published names",
            ));
        }
        let (path, name, source, is_archive, cache) =
            (release.path.clone(), release.file.clone(), source.to_owned(), file.is_archive, self.cache().clone());
        let packed = tokio::task::spawn_blocking(move || {
            let bytes = if is_archive {
                pack(&path, name.as_str(), &contents, &source)?
            } else {
                contents.into_values().next().unwrap_or_default()
            };
            Ok(Built { name, digest: cache.put(&bytes)?.0, size_bytes: bytes.len() as u64, violations: Vec::new(), assists: Vec::new() })
        });
        match packed.await.map_err(io::Error::other).flatten() {
            Ok(built) => {
                let compared = self.compared(release, &built).await?;
                Ok(trial.compared(built, compared))
            }
            Err(error) if is_ours(&error) => Err(RebuildError::disk("packing the release file")(error)),
            Err(error) => Ok(trial.failed(Failure::found(Phase::Build, format!("cannot pack the members again: {error}")))),
        }
    }
}
