//! The step of the search that finds a release's commit by its tag.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use quorate_proto::result::FoundBy;

use super::inspect::InspectedCommit;
use super::ownership::{Components, Description, Owner};
use super::package::{Contradiction, Package, Sureness};
use super::tags::TagName;
use super::target::{TAGS_MAX, named_tags};
use super::{Miss, Search, SearchHints, siblings};
use crate::repository::{GitError, Tag};

/// The tags of a repository that have a version. Both lists have the same order.
struct VersionTags<'a> {
    tags: Vec<&'a Tag>,
    names: Vec<TagName<'a>>,
}

impl Search<'_> {
    /// Step 2: checks the tags that have the version.
    ///
    /// Tags with other prefixes than the package's name are fetched only if necessary, because most of them belong to siblings.
    pub(super) async fn tagged(&mut self) -> Result<(), GitError> {
        let wanted = self.inspector.wanted;
        let usable = self.target.usable_tags().await?;
        let (tags, parsed) = usable.iter().filter_map(|tag| Some((tag, TagName::parse(&tag.name)?))).unzip();
        let all = VersionTags { tags, names: parsed };
        let usual = SearchHints::current().tags;
        let mut named = named_tags(&usable, &wanted.names, &wanted.version, wanted.versions);
        named.retain(|tag| usual.admit(&tag.name, &wanted.version));
        self.target.fetch_tags(&named).await?;
        self.inspector.restart_clock();
        for tag in &named {
            if let Some(miss) = self.take_named(tag, &all).await? {
                self.misses.push(miss);
            }
        }
        if self.is_settled() {
            return Ok(());
        }
        let expected = siblings::expected(wanted);
        let mut others: Vec<(&Tag, TagName<'_>)> = all.tags.iter().copied().zip(all.names.iter().copied()).collect();
        others.retain(|(tag, name)| name.has_version(&wanted.version, wanted.versions) && !named.contains(tag));
        others.retain(|(tag, _)| usual.admit(&tag.name, &wanted.version));
        others.sort_by_cached_key(|(_, name)| expected.described_by(name.prefix).unwrap_or(Description::Plain));
        self.take_prefixed(&others, &all).await
    }

    /// Checks a tag that has the package's name or no prefix. Returns the reason if the tag does not lead to the source.
    async fn take_named(&mut self, tag: &Tag, all: &VersionTags<'_>) -> Result<Option<Miss>, GitError> {
        let name = tag.name.clone();
        let Some(inspection) = self.inspect(&tag.commit).await? else {
            return Ok(Some(Miss::MovedTag { tag: name, why: "leads to no commit".to_owned() }));
        };
        let package = match &inspection.package {
            Ok(package) => package,
            Err(why @ Contradiction::OtherPackages(_)) => return Ok(Some(Miss::NoManifest { tag: name, why: why.to_string() })),
            Err(why) => {
                self.early_tags.push((tag.clone(), Arc::clone(&inspection)));
                return Ok(Some(Miss::MovedTag { tag: name, why: why.to_string() }));
            }
        };
        let wanted = self.inspector.wanted;
        let is_rewritten = wanted.manifest.as_committed().is_some();
        if is_rewritten && TagName::parse(&tag.name).is_some_and(|parsed| parsed.is_major_of(&wanted.version)) {
            return Ok(Some(Miss::NoManifest { tag: name, why: "has only a major version, so it may be a moving tag".to_owned() }));
        }
        if let Some(parsed) = TagName::parse(&tag.name).filter(|parsed| self.may_be_contested(*parsed, package, all))
            && let Owner::Other(why) = self.components(&inspection, package).await?.owner(parsed, &all.names)
        {
            return Ok(Some(Miss::NoManifest { tag: name, why }));
        }
        self.add(inspection, FoundBy::Tag, Some(tag.clone()));
        Ok(None)
    }

    /// Returns whether the other packages of the commit must be read to decide whose tag `tag` is. For most releases they need not be.
    fn may_be_contested(&self, tag: TagName<'_>, package: &Package, all: &VersionTags<'_>) -> bool {
        let wanted = self.inspector.wanted;
        if wanted.manifest.as_committed().is_some() {
            return true;
        }
        let expected = siblings::expected(wanted);
        let is_plain = |tag: &TagName<'_>| expected.described_by(tag.prefix) == Some(Description::Plain);
        if package.sureness == Sureness::NameAndVersion {
            !is_plain(&tag) && expected.described_by(tag.prefix) != Some(Description::Name)
        } else {
            !all.names.iter().all(is_plain)
        }
    }

    /// Checks the tags that have the version and any other prefix, most promising first.
    ///
    /// Packages that are released together have many tags on one commit, so the limit applies to commits and not to tags.
    async fn take_prefixed(&mut self, tags: &[(&Tag, TagName<'_>)], all: &VersionTags<'_>) -> Result<(), GitError> {
        let mut one_per_commit: Vec<Tag> = Vec::new();
        for (tag, _) in tags {
            if one_per_commit.len() < TAGS_MAX && one_per_commit.iter().all(|known| known.commit != tag.commit) {
                one_per_commit.push((*tag).clone());
            }
        }
        if one_per_commit.is_empty() {
            return Ok(());
        }
        self.target.fetch_tags(&one_per_commit).await?;
        self.inspector.restart_clock();
        let mut presumed = None;
        for first in &one_per_commit {
            let Some(inspection) = self.inspect(&first.commit).await? else { continue };
            let Ok(package) = &inspection.package else { continue };
            let components = self.components(&inspection, package).await?;
            for (tag, name) in tags.iter().filter(|(tag, _)| tag.commit == first.commit) {
                match components.owner(*name, &all.names) {
                    Owner::Wanted => {
                        self.take_tag(tag, Arc::clone(&inspection)).await?;
                        break;
                    }
                    Owner::Presumed if presumed.is_none() => {
                        let previous = components.previous(*name, &all.names).map(|index| all.tags[index]);
                        presumed = Some((*tag, Arc::clone(&inspection), previous));
                    }
                    Owner::Presumed | Owner::Other(_) => {}
                }
            }
        }
        if let Some((tag, inspection, previous)) = presumed
            && self.found.is_empty()
            && self.follows(&inspection, previous).await?
        {
            self.take_tag(tag, inspection).await?;
        }
        Ok(())
    }

    /// Returns whether a commit is at least as new as the package's `previous` tag, so that it cannot bring back older code.
    async fn follows(&self, inspection: &InspectedCommit, previous: Option<&Tag>) -> Result<bool, GitError> {
        let Some(previous) = previous else { return Ok(true) };
        self.target.fetch_tags(std::slice::from_ref(previous)).await?;
        let before = self.target.repository().find_commit(&previous.commit).await?;
        Ok(before.is_some_and(|before| before.committed_at <= inspection.commit.committed_at))
    }

    async fn take_tag(&mut self, tag: &Tag, inspection: Arc<InspectedCommit>) -> Result<(), GitError> {
        self.target.fetch_tags(std::slice::from_ref(tag)).await?;
        self.add(inspection, FoundBy::Tag, Some(tag.clone()));
        Ok(())
    }

    async fn components(&self, inspection: &InspectedCommit, package: &Package) -> Result<Components, GitError> {
        siblings::read(&self.target.blobs, &inspection.commit.id, &package.directory, self.inspector.wanted).await
    }
}
