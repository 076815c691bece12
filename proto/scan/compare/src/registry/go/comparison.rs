//! Compares a Go module with its repository, and classifies the differences by severity. SPEC build-types: Go modules.

use quorate_normalize::published_diff;
use quorate_proto::Timestamp;
use quorate_proto::account::{Change, Effect, MemberDiff, Origins, Report};
use quorate_proto::result::{FoundBy, Source};
use quorate_proto::track_record::{DepartureKind, TrackRecord};
use quorate_registries::RegistryError;
use quorate_rules::contents::file_kinds::is_inert;
use quorate_rules::judge::case::{Case, Code, FileForm, Heaviest, Unexplained, Weighing};
use quorate_rules::judge::source_status::{CommitMatch, CommitPresence, RepositoryStatus, SourceStatus};
use quorate_rules::report::draft::AccountDraft;
use quorate_rules::report::{DIFF_BYTES_MAX, DIFFS_MAX};
use quorate_rules::signals::go::ModuleManifests;

use super::archive::{Archive, CONTENTS_BYTES_MAX, Content, File};
use super::history::Past;
use super::module::Revision;
use super::place::{Place, ToldBy};
use super::search::{Compared, Search};
use super::{Facts, Info, Listing, ModuleProxy};
use crate::definition::Field;
use crate::git::{Miss, Misses};
use crate::release::Release;
use crate::repository::GitError;
use crate::source::miss::of_search;
use crate::source::{Candidate, ResolveError};

/// The note that is added to the `evidence` field, which explains how a commit was found, if the git history could not be read.
pub const UNREAD_HISTORY: &str = "the history could not be read, so the commit's branch and people are not checked";

/// The result of comparing a module with its repository.
pub(crate) struct ModuleComparison {
    /// The input to the rules that decide the verdict. It does not yet say whether the published zip matches the rebuilt one.
    pub(crate) case: Case,
    pub(crate) draft: AccountDraft,
    /// The module's commit and the zip that was built from it, or `None` if no commit was found.
    pub(crate) rebuilt: Option<(Candidate, Vec<u8>)>,
    /// A message that explains one of three problems: no commit was found, the commit that the version refers to has different files, or
    /// only the proxy names the repository. Empty if there is no such problem.
    pub(crate) reason: String,
    /// A problem in this node's own setup that may be why the commit was not found, such as a git mirror that is missing or was last
    /// updated before the release.
    pub(crate) obstacle: Option<String>,
}

/// What is known about a module version before its repository is opened.
struct Inspected<'a> {
    listing: &'a Listing,
    at: Timestamp,
    pinned: Option<&'a str>,
    manifests: ModuleManifests,
}

impl ModuleProxy {
    /// Compares a module with its source repository. `pinned` is the lower version that the user's project had pinned, if any.
    pub(crate) async fn compare_with_repository(
        &self,
        release: &Release<Facts>,
        pinned: Option<&str>,
    ) -> Result<ModuleComparison, ResolveError> {
        let Facts { listing, archive } = &release.facts;
        let archive = archive.as_ref().map_err(|reason| ResolveError::None(reason.clone()))?;
        let info = listing.info(&self.services).await?;
        let now = Timestamp::from(std::time::SystemTime::now());
        let at = info.time.map_or(now, |time| time.min(now));
        let inspected = Inspected { listing, at, pinned, manifests: self.manifests(listing, archive).await? };
        let mut comparison = Box::pin(self.compare_in_first_place(release, archive, &info, &inspected)).await?;
        if let Some((record, manifest)) = comparison.draft.track_record.as_mut().zip(inspected.manifests.packed.as_deref()) {
            Box::pin(self.clear_old_requirements(record, manifest, &listing.proxy, at)).await;
        }
        Ok(comparison)
    }

    /// Looks up the earlier versions of a module. `tagged` holds the versions of its repository's tags.
    async fn past<'a>(&'a self, inspected: &Inspected<'a>, tagged: &[semver::Version]) -> Result<Past<'a>, RegistryError> {
        let Inspected { listing, at, pinned, .. } = *inspected;
        let predecessors = Box::pin(self.predecessors(listing, at, tagged, pinned)).await?;
        Ok(Past { modules: self, listing, at, predecessors, manifests: inspected.manifests.clone() })
    }

    /// Compares a module with the first of its possible repositories that exists.
    async fn compare_in_first_place(
        &self,
        release: &Release<Facts>,
        archive: &Archive,
        info: &Info,
        inspected: &Inspected<'_>,
    ) -> Result<ModuleComparison, ResolveError> {
        let listing = inspected.listing;
        let defined = |field| release.settings.get(&field).cloned();
        let places = match defined(Field::Repository) {
            Some(repository) => {
                vec![Place { repository, folder: defined(Field::Directory).unwrap_or_default(), told_by: ToldBy::Definition }]
            }
            None => self.places(listing.module.split_major().0, info).await?,
        };
        let mut misses = match places[..] {
            [] if quorate_registries::private::is_own(&release.package) => {
                let why = "its git host is not known: add it to `git.hosts` in quorate.toml".to_owned();
                vec![Miss::Unreadable { address: listing.module.path.clone(), why }]
            }
            [] => vec![Miss::NoAddress],
            _ => Vec::new(),
        };
        for place in &places {
            let compared = async {
                let revisions = self.services.git.revisions(&place.repository, &self.services.cache).await?;
                let search = Search { module: &listing.module, archive, revisions: &revisions, folder: &place.folder };
                let time = info.time.map(Timestamp::unix_seconds);
                let tagged = listing.module.tagged_versions(&place.folder, revisions.tags.iter().map(|tag| tag.name.as_str()));
                let past = self.past(inspected, &tagged).await?;
                self.compare_in(&search, place, &past, defined(Field::Commit), time).await.map_err(|error| match error {
                    ResolveError::Git(error) => of_search(&place.repository, error),
                    other => other,
                })
            };
            match Box::pin(compared).await {
                Err(ResolveError::Missing(Misses(more))) => misses.extend(more),
                compared => return compared,
            }
        }
        let obstacle = misses.iter().find(|miss| miss.hides_repository()).map(ToString::to_string);
        let presence = if misses == [Miss::NoAddress] { CommitPresence::NoRepository } else { CommitPresence::Unsearched };
        let track_record = Some(self.past(inspected, &[]).await?.without_commit(Vec::new()));
        Ok(ModuleComparison {
            case: Case::of(FileForm::Copy, SourceStatus::alone(presence)),
            draft: AccountDraft { members: origins(archive, archive.files.len()), track_record, ..AccountDraft::default() },
            rebuilt: None,
            reason: Misses(misses).to_string(),
            obstacle,
        })
    }

    async fn compare_in(
        &self,
        search: &Search<'_>,
        place: &Place,
        past: &Past<'_>,
        defined: Option<String>,
        time: Option<i64>,
    ) -> Result<ModuleComparison, ResolveError> {
        let Search { archive, revisions, .. } = *search;
        let named = match &defined {
            Some(commit) => match revisions.own_commit(commit).await? {
                Some(commit) => Some(search.compare(commit, FoundBy::Definition).await?),
                None => None,
            },
            None => search.named().await?,
        };
        let is_settled = named.as_ref().is_some_and(Compared::is_equal);
        let nearest = if is_settled { None } else { search.by_content(named.as_ref(), time).await? };
        let reason = if is_settled { String::new() } else { miss(search, place, named.as_ref()) };
        let own = nearest.as_ref().filter(|nearest| nearest.is_equal()).or(named.as_ref());
        let base = own.or(nearest.as_ref());
        let lacking = base.map_or_else(|| archive.files.iter().collect(), |base| base.lacking.clone());
        let blobs: Vec<_> = lacking.iter().map(|file| &*file.blob).collect();
        let elsewhere = if is_settled { [].into() } else { revisions.holding(&blobs).await? };
        let unexplained: Vec<_> = lacking.iter().copied().filter(|file| !elsewhere.contains(&file.blob)).collect();
        let report = report(search, base, &unexplained).await?;
        // A repository URL that came from the built-in table or from the proxy may belong to another project. Treat such a repository as
        // the module's own, and so flag code that is missing from it, only if it has more than half of the module's files.
        let is_its_own = !matches!(place.told_by, ToldBy::Table | ToldBy::Proxy) || unexplained.len() * 2 < archive.files.len();
        let code = if is_its_own { Unexplained::of_changes(&report.changes) } else { Unexplained::default() };
        let case = case(search, place, own, code);
        let members = origins(archive, unexplained.len());
        let mut draft = AccountDraft { repository: Some(place.repository.clone()), members, report, ..AccountDraft::default() };
        let has_new_code = case.unexplained.code >= Code::New;
        let Some(own) = own else {
            let code = draft.report.changes.iter().filter(|change| change.effect.accuses()).map(|change| &*change.member);
            let prefix = search.module.prefix();
            let uncommitted = code.filter(|_| has_new_code).map(|name| name.trim_start_matches(&prefix).to_owned()).collect();
            draft.track_record = Some(past.without_commit(uncommitted));
            let has_ended = self.services.git.ends_before(&place.repository, None);
            let obstacle = has_ended.then(|| format!("mirror-ends: the mirror of {} may end before the release", place.repository));
            return Ok(ModuleComparison { case, draft, rebuilt: None, reason, obstacle });
        };
        draft.commit = Some(own.commit.id.clone());
        let candidate = revisions.candidate(&own.commit, own.found_by, own.tag, &self.services.git.keys);
        let record = async { if has_new_code { Ok(TrackRecord::default()) } else { past.with_commit(search, own, named.as_ref()).await } };
        let (record, candidate) = tokio::join!(record, candidate);
        let record = draft.track_record.insert(record?);
        let lacks_history =
            record.departures.iter().any(|signal| matches!(signal.kind, DepartureKind::HistoryNotRead | DepartureKind::LargeHistory));
        draft.off_branch = record.departures.iter().any(|departure| departure.kind == DepartureKind::OffBranch);
        let mut candidate = candidate?;
        candidate.directory = Some(own.base.trim_end_matches('/').into());
        let told_by = place.told_by.words().to_owned();
        let unread = lacks_history.then(|| UNREAD_HISTORY.to_owned());
        let words = [Some(told_by.clone()), unread, candidate.source.evidence.take(), Some(reason.clone()).filter(|_| !is_settled)];
        candidate.source.evidence = Some(words.into_iter().flatten().collect::<Vec<_>>().join("; "));
        let reason = if own.is_equal() && case.source_status.address == RepositoryStatus::New { told_by } else { reason };
        Ok(ModuleComparison { case, draft, rebuilt: Some((candidate, zip_of(search, own).await?)), reason, obstacle: None })
    }
}

/// Returns whether the evidence of a module's `source` says that the git history could not be read.
///
/// The signed format has only the text for this fact.
pub fn has_unread_history(source: &Source) -> bool {
    source.evidence.as_ref().is_some_and(|evidence| evidence.contains(UNREAD_HISTORY))
}

/// Collects the input to the rules that decide a module's verdict. `own` is the commit whose files match the module or, if none matches,
/// the commit that the version's tag or pseudo-version points to.
fn case(search: &Search<'_>, place: &Place, own: Option<&Compared<'_>>, unexplained: Unexplained) -> Case {
    let source_status = SourceStatus {
        address: if place.told_by == ToldBy::Proxy { RepositoryStatus::New } else { RepositoryStatus::Established },
        // A missing commit is less suspicious for a pseudo-version, because such commits disappear whenever a branch is squashed.
        may_be_unversioned: search.module.is_pseudo(),
        ..SourceStatus::alone(if own.is_some() { CommitPresence::Commit(CommitMatch::Versioned) } else { CommitPresence::Absent })
    };
    let heaviest = match own.filter(|own| !own.is_equal()) {
        None => None,
        Some(_) if unexplained.code >= Code::New => Some(Heaviest::NewCode),
        Some(own) if own.lacking.is_empty() => Some(Heaviest::Packing),
        Some(own) if own.lacking.iter().all(|file| is_inert(&file.name, &search.archive.content(file))) => Some(Heaviest::Data),
        Some(_) => Some(Heaviest::Elsewhere),
    };
    Case { unexplained, weighing: heaviest.map(Weighing::settled), ..Case::of(FileForm::Copy, source_status) }
}

/// Explains why the tag or commit that the version names does not match the module: it is missing, or it has different files.
fn miss(search: &Search<'_>, place: &Place, named: Option<&Compared<'_>>) -> String {
    match (search.module.revision(), named) {
        (Revision::Tag(tag), Some(_)) => format!("moved-tag: tag {tag} has other files than the module"),
        (Revision::Tag(tag), None) => format!("no-commit: {} has no tag {tag} for the module", place.repository),
        (Revision::Commit(digits), Some(_)) => format!("wrong-commit: commit {digits} has other files than the module"),
        (Revision::Commit(digits), None) => format!("missing-commit: no branch or tag of {} has commit {digits}", place.repository),
    }
}

fn origins(archive: &Archive, unexplained: usize) -> Origins {
    let [source, unexplained] = [archive.files.len() - unexplained, unexplained].map(|count| u32::try_from(count).unwrap_or(u32::MAX));
    Origins { source, unexplained, ..Origins::default() }
}

/// Builds the report on `unexplained`, the published files whose content is in no commit. Each diff is against the file of the same name in
/// `nearest`, the most similar commit.
async fn report(search: &Search<'_>, nearest: Option<&Compared<'_>>, unexplained: &[&File]) -> Result<Report, GitError> {
    let original = |file: &File| nearest?.files.iter().find(|(name, ..)| *name == file.name).map(|(_, entry, _)| &entry.id);
    let change = |file: &File| {
        let effect = match original(file) {
            _ if is_inert(&file.name, &search.archive.content(file)) => Effect::Data,
            Some(_) => Effect::ChangedCode,
            None => Effect::AddedCode,
        };
        Change { effect, member: file.name.clone(), field: None, published: file.digest }
    };
    let mut changes: Vec<_> = unexplained.iter().map(|file| (change(file), *file)).collect();
    changes.sort_by(|(one, _), (other, _)| one.cmp(other));
    let mut diffs = Vec::new();
    for (_, file) in changes.iter().take(DIFFS_MAX) {
        let before = if let Some(blob) = original(file) { search.revisions.content(blob, CONTENTS_BYTES_MAX).await? } else { None };
        let diff = published_diff(&before.unwrap_or_default(), &search.archive.content(file), DIFF_BYTES_MAX);
        diffs.extend(diff.map(|diff| MemberDiff { member: file.name.clone(), diff }));
    }
    Ok(Report { changes: changes.into_iter().map(|(change, _)| change).collect(), diffs })
}

/// Builds the module zip that Go would create from the commit `own`.
async fn zip_of(search: &Search<'_>, own: &Compared<'_>) -> Result<Vec<u8>, GitError> {
    let others: Vec<_> = own.files.iter().filter(|(.., equal)| equal.is_none()).map(|(_, entry, _)| &*entry.id).collect();
    if !others.is_empty() {
        search.revisions.complete(&own.commit).await?;
    }
    let mut contents = search.revisions.repository().objects(&others, CONTENTS_BYTES_MAX).await?.into_iter();
    // If a blob cannot be read, its ID is written as a placeholder, so that the failure cannot make the two zips equal.
    let files = own.files.iter().map(|(name, entry, equal)| {
        let other = || Content::Other(contents.next().flatten().unwrap_or_else(|| entry.id.clone().into_bytes()));
        (name.clone(), equal.map_or_else(other, Content::AsPublished))
    });
    search.archive.write(files).map_err(|source| GitError::Run { command: "archive".to_owned(), source })
}
