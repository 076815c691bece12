//! Finds the earlier releases that are needed only for detecting risk signals. SPEC risk-signals: Earlier releases.

use quorate_proto::version::list_order;
use quorate_rules::contents::Contents;
use quorate_rules::contents::file_kinds::names_a_platform;
use quorate_rules::judge::source_status::CommitMatch;
use quorate_rules::origins::commit_files::CommitFiles;
use quorate_rules::releases::ONE_UPLOAD;
use quorate_rules::releases::baseline::Baseline;
use quorate_rules::signals::package::source::Prereleases;
use quorate_rules::signals::settled::has_new_script;

use super::{Listing, ReleaseHistory, has};
use crate::comparison::contents_of;
use crate::comparison::context::Context;
use crate::comparison::locate::Rewrite;
use crate::error::{InspectError, answered};
use crate::git::Wanted;
use crate::memory::PreviousRelease;
use crate::registry::Artifact;
use crate::source::Candidate;

/// An earlier release that is known only from its published package, without a commit.
pub(crate) struct Upload {
    pub(crate) version: String,
    pub(crate) baseline: Baseline,
    /// Whether this earlier release and the release being checked both name a repository that the package's older releases came from.
    pub(crate) names_repository: bool,
}

/// Returns the package's versions that have a tag in the repository that `artifact` names.
pub(super) async fn tagged_versions(context: &Context, artifact: &Artifact) -> Result<Vec<String>, InspectError> {
    let Some(address) = artifact.registry.repositories().first() else { return Ok(Vec::new()) };
    tagged_versions_at(address, context, artifact).await
}

async fn tagged_versions_at(address: &str, context: &Context, artifact: &Artifact) -> Result<Vec<String>, InspectError> {
    let wanted = artifact.registry.wanted_without_members().await;
    let services = &context.services;
    Ok(answered(services.git.tagged_versions(address, &wanted, &services.cache).await)?.unwrap_or_default())
}

impl ReleaseHistory {
    /// Returns the previous releases if the search for them has already run, and otherwise searches for only the nearest one.
    ///
    /// `home` is the repository of the release being checked. It is searched as a fallback, because it may have the commits of earlier
    /// releases that do not name it.
    pub(crate) async fn known_or_nearest(&self, home: Option<&String>) -> Result<Vec<PreviousRelease>, InspectError> {
        let walk = match self.previous.get() {
            Some(walk) => walk,
            None => self.nearest.get_or_try_init(|| self.find_predecessors(1)).await?,
        };
        match home.filter(|home| walk.found.is_empty() && !has(&self.established, home)) {
            Some(home) => Ok(self.walk(self.releases.predecessors(self.at()), 1, |_| vec![home.clone()]).await?.releases()),
            None => Ok(walk.releases()),
        }
    }

    /// Returns up to `count` much older releases whose commits were found. Comparing with them keeps an attacker from making a risky change
    /// look normal by repeating it.
    ///
    /// Only the releases before `nearest`, the nearest previous release, in the list of older releases are searched, so the result is empty
    /// if `nearest` heads that list. A release whose commit was found only by similar content is returned only if the commit of `nearest`
    /// was found that way too.
    pub(crate) async fn anchors(&self, count: usize, nearest: &PreviousRelease) -> Result<Vec<PreviousRelease>, InspectError> {
        let mut anchors = self.releases.anchors(self.at());
        anchors.truncate(anchors.iter().position(|one| one.version == nearest.version).unwrap_or(anchors.len()));
        let found = self.walk(anchors, count, |_| self.established.clone()).await?.found.into_iter().map(|one| one.previous_release);
        Ok(found.filter(|one| one.tie == CommitMatch::Versioned || nearest.tie == CommitMatch::Nearest).collect())
    }

    /// Returns the release that the user's project had pinned.
    pub(super) fn pinned(&self) -> Option<&Listing> {
        let order = self.artifact.release.package.version_order();
        let pinned = self.context.pinned.as_deref()?;
        self.releases.others.iter().find(|other| list_order(order, &other.version, pinned).is_eq())
    }

    /// Returns the pinned release, if its version is lower than `previous`.
    pub(crate) fn pinned_before(&self, previous: &str) -> Option<&Listing> {
        self.pinned().filter(|pinned| list_order(self.artifact.release.package.version_order(), &pinned.version, previous).is_lt())
    }

    /// Returns a much older release, if it lacks a script that `published` runs at installation or start-up.
    pub(crate) async fn anchor_without_scripts(&self, published: &Contents) -> Result<Option<&Listing>, InspectError> {
        for anchor in self.releases.anchors(self.at()).into_iter().filter(|_| published.has_script()) {
            if let Some(artifact) = self.download(anchor).await? {
                return Ok(has_new_script(published, &contents_of(&artifact).await?).then_some(anchor));
            }
        }
        Ok(None)
    }

    /// Returns the name of a file of the same release that was uploaded over a day earlier, if there is one.
    pub(crate) fn original_file(&self) -> Option<&str> {
        let is_original = |other: &&Listing| other.published_at.zip(self.at()).is_some_and(|(own, at)| own.plus(ONE_UPLOAD) < at);
        self.releases.others.iter().filter(|other| other.order.is_eq()).find(is_original).map(|other| other.file.name().as_str())
    }

    /// Returns `release` with its commit, or nothing if the package's repository has none for it.
    pub(crate) async fn with_commit(&self, release: &Listing) -> Result<Vec<PreviousRelease>, InspectError> {
        Ok(self.walk(vec![release], 1, |_| self.established.clone()).await?.releases())
    }

    /// Returns whether a repository has tags of earlier releases, although the registry does not show which releases are earlier.
    ///
    /// The first release of a fork often names the original's repository, whose tags are those of another package.
    pub(crate) async fn has_only_earlier_tags(&self) -> Result<bool, InspectError> {
        let package = &self.artifact.release.package;
        if !self.founders().is_empty() {
            return Ok(false);
        }
        // Without upload times, a higher version may be an earlier release too.
        let is_earlier = |order: std::cmp::Ordering| order.is_lt() || (order.is_gt() && self.at().is_none());
        let is_lower = |version: &String| package.version_order()?.compare(version, package.version()?).map(is_earlier);
        let lower = tagged_versions(&self.context, &self.artifact).await?.into_iter().filter(|version| is_lower(version) == Some(true));
        let Some(version) = lower.max_by(|one, other| list_order(package.version_order(), one, other)) else { return Ok(false) };
        let wanted = Wanted { version, commit: None, ..self.artifact.registry.wanted_without_members().await };
        let located = Box::pin(self.context.services.locate(&wanted, None, &self.named()[..1])).await?;
        Ok(located.manifest != Rewrite::Generated || names_a_platform(&package.path()))
    }

    /// Returns whether the repository of `own` lists a tag for one of the releases of the past year.
    pub(crate) async fn has_recent_tag(&self, own: &Candidate) -> Result<bool, InspectError> {
        let order = self.artifact.release.package.version_order();
        let tagged = tagged_versions_at(&own.source.uri, &self.context, &self.artifact).await?;
        let is_tagged = |other: &&Listing| tagged.iter().any(|version| list_order(order, version, &other.version).is_eq());
        Ok(self.releases.of_past_year(self.at()).iter().any(is_tagged))
    }

    /// Returns the nearest previous release that the registry still serves, without searching for its commit.
    pub(crate) async fn nearest_upload(&self) -> Result<Option<Upload>, InspectError> {
        for other in self.releases.predecessors(self.at()) {
            if let Some(upload) = self.upload(other).await? {
                return Ok(Some(upload));
            }
        }
        Ok(None)
    }

    /// Downloads the nearest previous release for which the repository of `own` lists a tag, and the release that the project had pinned
    /// if that is older. Returns nothing if no previous release has a tag.
    ///
    /// A release without a tag is skipped, because an attacker could have uploaded it to make a change look normal. An `@types` package
    /// needs no tag, because it has no code that could be removed.
    pub(crate) async fn previous_with_tag(&self, own: &Candidate) -> Result<Vec<Artifact>, InspectError> {
        let services = &self.context.services;
        let wanted = self.artifact.registry.wanted_without_members().await;
        for other in self.releases.predecessors(self.at()) {
            let release = wanted.expecting(&other.version);
            let is_tagged = services.git.lists_tag(&own.source.uri, &release, self.at(), &services.cache);
            if own.is_one_folder() || answered(is_tagged.await)? == Some(true) {
                let Some(previous) = self.download(other).await? else { break };
                let Some(pinned) = self.pinned_before(&other.version) else { return Ok(vec![previous]) };
                return Ok(self.download(pinned).await?.into_iter().chain([previous]).collect());
            }
        }
        Ok(Vec::new())
    }

    /// Downloads the older releases that determine which repository is the package's own, skipping those that the registry no longer
    /// serves.
    pub(crate) async fn founding_uploads(&self) -> Result<Vec<Upload>, InspectError> {
        let mut uploads = Vec::new();
        for founder in self.founders() {
            uploads.extend(self.upload(founder).await?);
        }
        Ok(uploads)
    }

    pub(crate) fn prereleases(&self) -> Prereleases {
        if !self.releases.is_prerelease || !self.previous.get().is_some_and(|walk| walk.has_unversioned_prerelease) {
            Prereleases::No
        } else if self.releases.has_established_prereleases(self.at()) {
            Prereleases::Established
        } else {
            Prereleases::Recent
        }
    }

    pub(crate) async fn upload(&self, other: &Listing) -> Result<Option<Upload>, InspectError> {
        let Some(artifact) = self.download(other).await? else { return Ok(None) };
        let baseline = Baseline::of(&contents_of(&artifact).await?, &CommitFiles::default(), self.artifact.packaging);
        let names_repository =
            artifact.registry.repositories().iter().any(|named| has(self.named(), named) && has(&self.established, named));
        Ok(Some(Upload { version: other.version.clone(), baseline, names_repository }))
    }
}
