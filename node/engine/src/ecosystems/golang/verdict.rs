//! Holds a module against its repository, and concludes. SPEC build-golang: Conclusions.

use quorate_normalize::published_diff;
use quorate_proto::account::{Account, Change, Conclusion, Effect, MemberDiff, Origins, Report};
use quorate_proto::result::FoundBy;

use super::archive::{Archive, CONTENTS_BYTES_MAX, Content, File};
use super::module::Revision;
use super::place::{Place, ToldBy};
use super::search::{Compared, Search};
use super::{Facts, Modules};
use crate::account::kinds::is_inert;
use crate::account::report::{DIFF_BYTES_MAX, DIFFS_MAX};
use crate::definition::Field;
use crate::release::Release;
use crate::resolve::git::miss::of_search;
use crate::resolve::git::{Miss, Misses};
use crate::resolve::{Candidate, ResolveError};
use crate::source::git::GitError;

/// What a repository says about a module.
#[derive(Default)]
pub(crate) struct Held {
    pub(crate) account: Account,
    pub(crate) report: Report,
    /// The module's commit, with the zip that it gives.
    pub(crate) rebuilt: Option<(Candidate, Vec<u8>)>,
    /// Why there is no commit, or why it is not the one that the version names.
    pub(crate) reason: String,
    /// The setting of this node that may hide the commit.
    pub(crate) obstacle: Option<String>,
}

impl Modules {
    /// Holds a module against the first of its possible repositories that exists.
    pub(crate) async fn hold(&self, release: &Release<Facts>) -> Result<Held, ResolveError> {
        let Facts { listing, archive } = &release.facts;
        let archive = archive.as_ref().map_err(|reason| ResolveError::None(reason.clone()))?;
        let (info, defined) = (listing.info(&self.context).await?, |field| release.settings.get(&field).cloned());
        let places = match defined(Field::Repository) {
            Some(repository) => {
                vec![Place { repository, folder: defined(Field::Directory).unwrap_or_default(), told_by: ToldBy::Definition }]
            }
            None => self.places(listing.module.split_major().0, &info).await?,
        };
        let mut misses = if places.is_empty() { vec![Miss::NoAddress] } else { Vec::new() };
        for place in &places {
            let held = async {
                let revisions = self.context.git.revisions(&place.repository, &self.context.cache).await?;
                let search = Search { module: &listing.module, archive, revisions: &revisions, folder: &place.folder };
                let time = info.time.map(quorate_proto::Timestamp::unix_seconds);
                self.hold_in(&search, place, defined(Field::Commit), time).await.map_err(|error| of_search(&place.repository, error))
            };
            match Box::pin(held).await {
                Err(ResolveError::Missing(Misses(more))) => misses.extend(more),
                held => return held,
            }
        }
        let obstacle = misses.iter().find(|miss| matches!(miss, Miss::NoMirror(_))).map(ToString::to_string);
        let conclusion = if places.is_empty() { Conclusion::NoRepository } else { Conclusion::NotInRepository };
        let account = Account { conclusion, members: origins(archive, archive.files.len()), ..Account::default() };
        Ok(Held { account, reason: Misses(misses).to_string(), obstacle, ..Held::default() })
    }

    async fn hold_in(&self, search: &Search<'_>, place: &Place, defined: Option<String>, time: Option<i64>) -> Result<Held, GitError> {
        let Search { module, archive, revisions, .. } = *search;
        let named = match &defined {
            Some(commit) => match revisions.own_commit(commit).await? {
                Some(commit) => Some(search.compare(commit, FoundBy::Definition).await?),
                None => None,
            },
            None => search.named().await?,
        };
        let is_settled = named.as_ref().is_some_and(Compared::is_equal);
        let nearest = if is_settled { None } else { search.by_content(named.as_ref(), time).await? };
        let reason = match (module.revision(), &named) {
            _ if is_settled => String::new(),
            (Revision::Tag(tag), Some(_)) => format!("moved-tag: tag {tag} has other files than the module"),
            (Revision::Tag(tag), None) => format!("no-commit: {} has no tag {tag} for the module", place.repository),
            (Revision::Commit(digits), Some(_)) => format!("wrong-commit: commit {digits} has other files than the module"),
            (Revision::Commit(digits), None) => format!("missing-commit: no branch or tag of {} has commit {digits}", place.repository),
        };
        let own = nearest.as_ref().filter(|nearest| nearest.is_equal()).or(named.as_ref());
        let base = own.or(nearest.as_ref());
        let lacking = base.map_or_else(|| archive.files.iter().collect(), |base| base.lacking.clone());
        let elsewhere =
            if is_settled { [].into() } else { revisions.holding(&lacking.iter().map(|file| &*file.blob).collect::<Vec<_>>()).await? };
        let unexplained: Vec<_> = lacking.iter().copied().filter(|file| !elsewhere.contains(&file.blob)).collect();
        let report = report(search, base, &unexplained).await?;
        // A guessed repository may be another project's. Commits of pseudo-versions vanish whenever a branch is squashed.
        let is_its_own = !matches!(place.told_by, ToldBy::Table | ToldBy::Proxy) || unexplained.len() * 2 < archive.files.len();
        let has_new_code = is_its_own && report.changes.iter().any(|change| change.effect.accuses());
        let conclusion = match own {
            Some(own) if own.is_equal() && place.told_by == ToldBy::Proxy => Conclusion::NewRepository,
            Some(own) if own.is_equal() => Conclusion::NoObjection,
            Some(_) if has_new_code => Conclusion::UnexplainedCode,
            Some(_) if lacking.is_empty() => Conclusion::OtherPacking,
            Some(_) if lacking.iter().all(|file| is_inert(&file.name, &archive.content(file))) => Conclusion::InertData,
            None if has_new_code && matches!(module.revision(), Revision::Tag(_)) => Conclusion::NoCommit,
            _ => Conclusion::NotInRepository,
        };
        let members = origins(archive, unexplained.len());
        let mut account = Account { conclusion, repository: Some(place.repository.clone()), members, ..Account::default() };
        let Some(own) = own else {
            let has_ended = self.context.git.ends_before(&place.repository, None);
            let obstacle = has_ended.then(|| format!("mirror-ends: the mirror of {} may end before the release", place.repository));
            return Ok(Held { account, report, rebuilt: None, reason, obstacle });
        };
        account.commit = Some(own.commit.id.clone());
        let candidate = revisions.candidate(&own.commit, own.found_by, own.tag, &self.context.git.keys);
        let (has_left, candidate) = tokio::join!(search.has_left_branches(&own.commit), candidate);
        account.off_branch = match has_left {
            Err(GitError::TooLarge { .. }) => false,
            answer => answer?,
        };
        let mut candidate = candidate?;
        candidate.directory = Some(own.base.trim_end_matches('/').into());
        let words =
            [Some(place.told_by.words().to_owned()), candidate.source.evidence.take(), Some(reason.clone()).filter(|_| !is_settled)];
        candidate.source.evidence = Some(words.into_iter().flatten().collect::<Vec<_>>().join("; "));
        let reason = if conclusion == Conclusion::NewRepository { place.told_by.words().to_owned() } else { reason };
        Ok(Held { account, report, rebuilt: Some((candidate, zip_of(search, own).await?)), reason, obstacle: None })
    }
}

fn origins(archive: &Archive, unexplained: usize) -> Origins {
    let [source, unexplained] = [archive.files.len() - unexplained, unexplained].map(|count| u32::try_from(count).unwrap_or(u32::MAX));
    Origins { source, unexplained, ..Origins::default() }
}

/// Lists the files that no commit has. Their lines are compared with those of the nearest commit.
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

/// The zip that Go makes of a commit.
async fn zip_of(search: &Search<'_>, own: &Compared<'_>) -> Result<Vec<u8>, GitError> {
    let others: Vec<_> = own.files.iter().filter(|(.., equal)| equal.is_none()).map(|(_, entry, _)| &*entry.id).collect();
    if !others.is_empty() {
        search.revisions.complete(&own.commit).await?;
    }
    let mut contents = search.revisions.repository().objects(&others, CONTENTS_BYTES_MAX).await?.into_iter();
    // A content that cannot be read must not make the zips equal, so git's name of it stands in.
    let files = own.files.iter().map(|(name, entry, equal)| {
        let other = || Content::Other(contents.next().flatten().unwrap_or_else(|| entry.id.clone().into_bytes()));
        (name.clone(), equal.map_or_else(other, Content::AsPublished))
    });
    search.archive.write(files).map_err(|source| GitError::Run { command: "archive".to_owned(), source })
}
