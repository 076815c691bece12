//! Compares the version tags of a repository with those that were seen before. SPEC action-comparison: Tags.

#[cfg(test)]
pub(super) mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use quorate_proto::action::{CommitId, VersionTag};
use serde::{Deserialize, Serialize};

/// The most version tags that are remembered for one repository.
pub const TAGS_MAX: usize = 20_000;
/// The longest name of a version tag, in bytes.
const NAME_BYTES_MAX: usize = 255;
/// The number of different versions on one commit from which their tags count as moved, if the commit is on no branch.
const CROWD_MIN: usize = 3;

/// The version tags of a repository, each with a commit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Stored", into = "Stored")]
pub struct KnownTags(BTreeMap<String, CommitId>);

/// The JSON form of [`KnownTags`].
#[derive(Serialize, Deserialize)]
struct Stored {
    tags: BTreeMap<String, String>,
    /// The tags with a prefix. They are kept apart, because earlier programs refuse them among the others.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    prefixed: BTreeMap<String, String>,
}

/// The error for a repository with more than [`TAGS_MAX`] version tags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TooManyTags;

/// A tag that does not point to the commit where it should be.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TagMove {
    /// The tag's name.
    pub tag: String,
    /// The remembered commit. `None` if the move was not seen, but several versions are on a commit that is on no branch.
    pub from: Option<CommitId>,
    /// The commit that the tag points to now.
    pub to: CommitId,
}

/// The version tags that a repository has now, and those that are remembered.
#[derive(Clone, Debug)]
pub struct Tags {
    current: KnownTags,
    /// The first-seen commit of each full tag, and the commit of each moving tag after its last permitted move.
    remembered: KnownTags,
}

impl KnownTags {
    /// Collects the version tags among pairs of a tag's name and its commit.
    pub fn of(tags: impl IntoIterator<Item = (String, CommitId)>) -> Self {
        Self(tags.into_iter().filter(|(name, _)| is_version(name)).collect())
    }

    /// Returns the commit of a tag.
    pub fn get(&self, tag: &str) -> Option<&CommitId> {
        self.0.get(tag)
    }

    /// Returns the tags that point to another commit in `later`, each with its commit here.
    pub fn changed_in(&self, later: &Self) -> impl Iterator<Item = (&String, &CommitId)> {
        self.0.iter().filter(|(tag, commit)| later.get(tag).is_some_and(|other| other != *commit))
    }

    /// Adds the tags of `other` that are not known yet. Nothing is ever dropped to make room, because an attacker could then erase a tag
    /// from the memory by pushing many others.
    pub fn add_unknown(&mut self, other: &Self) -> Result<(), TooManyTags> {
        let unknown: Vec<_> = other.0.iter().filter(|(name, _)| !self.0.contains_key(*name)).collect();
        if self.0.len() + unknown.len() > TAGS_MAX {
            return Err(TooManyTags);
        }
        self.0.extend(unknown.into_iter().map(|(name, commit)| (name.clone(), commit.clone())));
        Ok(())
    }

    /// Lists the tags with their commits, the highest version first.
    pub fn highest_first(&self) -> Vec<(VersionTag<'_>, &CommitId)> {
        let mut tags: Vec<_> = self.iter().collect();
        tags.sort_by_cached_key(|(tag, _)| std::cmp::Reverse(sort_key(*tag)));
        tags
    }

    /// Lists the full tags of `commit`, the highest version first.
    pub fn full_tags_of(&self, commit: &CommitId) -> Vec<VersionTag<'_>> {
        let mut tags: Vec<_> = self.iter().filter(|(tag, at)| tag.is_full() && *at == commit).map(|(tag, _)| tag).collect();
        tags.sort_by_cached_key(|tag| std::cmp::Reverse(sort_key(*tag)));
        tags
    }

    fn iter(&self) -> impl Iterator<Item = (VersionTag<'_>, &CommitId)> {
        self.0.iter().filter_map(|(name, commit)| Some((VersionTag::of(name)?, commit)))
    }

    /// Lists the full tags with this prefix, each with its name and its commit.
    fn releases<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (VersionTag<'a>, &'a str, &'a CommitId)> {
        self.0.iter().filter_map(move |(name, commit)| {
            let (_, tag) = VersionTag::after_prefix(name).filter(|(own, tag)| *own == prefix && tag.is_full())?;
            Some((tag, name.as_str(), commit))
        })
    }

    /// Lists the full tags of the line that the moving tag `line` follows.
    fn in_line<'a>(&'a self, prefix: &'a str, line: VersionTag<'a>) -> impl Iterator<Item = (VersionTag<'a>, &'a str, &'a CommitId)> {
        self.releases(prefix).filter(move |(tag, ..)| line.covers(*tag))
    }

    /// Lists the full tags of `commit` that have a prefix.
    fn prefixed_tags_of<'a>(&'a self, commit: &CommitId) -> impl Iterator<Item = (&'a str, &'a str, VersionTag<'a>)> {
        self.0.iter().filter(move |(_, at)| *at == commit).filter_map(|(name, _)| {
            let (prefix, tag) = VersionTag::after_prefix(name).filter(|(prefix, tag)| !prefix.is_empty() && tag.is_full())?;
            Some((name.as_str(), prefix, tag))
        })
    }
}

impl TryFrom<Stored> for KnownTags {
    type Error = String;

    fn try_from(stored: Stored) -> Result<Self, String> {
        if stored.tags.len() + stored.prefixed.len() > TAGS_MAX {
            return Err(TooManyTags.to_string());
        }
        let read = |(name, commit): (String, String)| match commit.parse() {
            Ok(commit) if is_version(&name) => Ok((name, commit)),
            _ => Err("an entry is not a version tag with a commit ID".to_owned()),
        };
        stored.tags.into_iter().chain(stored.prefixed).map(read).collect::<Result<_, _>>().map(Self)
    }
}

impl From<KnownTags> for Stored {
    fn from(known: KnownTags) -> Self {
        let all = known.0.into_iter().map(|(name, commit)| (name, commit.to_string()));
        let (tags, prefixed) = all.partition(|(name, _)| VersionTag::of(name).is_some());
        Self { tags, prefixed }
    }
}

impl Tags {
    /// Compares the `current` tags with the `remembered` ones. Remembers new tags, and the moves of moving tags to newer releases.
    pub fn observe(current: KnownTags, mut remembered: KnownTags) -> Result<Self, TooManyTags> {
        remembered.add_unknown(&current)?;
        let mut tags = Self { current, remembered };
        let permitted: Vec<_> = tags.moves().filter(|moved| tags.is_to_newer_release(moved)).collect();
        for moved in &permitted {
            tags.permit(moved);
        }
        Ok(tags)
    }

    /// Returns the tags that the repository has now.
    pub fn current(&self) -> &KnownTags {
        &self.current
    }

    /// Returns the tags to remember.
    pub fn remembered(&self) -> &KnownTags {
        &self.remembered
    }

    /// Lists the moves of moving tags whose line has never had a full tag. Such a move is permitted if it leads to a descendant that is
    /// on a branch, which only the history can show.
    pub fn moves_without_releases(&self) -> Vec<TagMove> {
        let has_no_release =
            |(prefix, line): (&str, VersionTag<'_>)| !line.is_full() && self.remembered.in_line(prefix, line).next().is_none();
        self.moves().filter(|moved| VersionTag::after_prefix(&moved.tag).is_some_and(has_no_release)).collect()
    }

    /// Remembers the new commit of a moving tag.
    pub fn permit(&mut self, moved: &TagMove) {
        self.remembered.0.insert(moved.tag.clone(), moved.to.clone());
    }

    /// Returns the move that has led the name `tag` to `commit`, unless it is permitted.
    ///
    /// The name may belong to a branch by now, because an attacker can replace a tag with a branch.
    pub fn move_to(&self, tag: &str, commit: &CommitId) -> Option<TagMove> {
        let from = self.remembered.get(tag).filter(|from| *from != commit)?;
        let moved = TagMove { tag: tag.to_owned(), from: Some(from.clone()), to: commit.clone() };
        (!self.is_to_newer_release(&moved)).then_some(moved)
    }

    /// Returns the move that has led a full tag with a prefix to `commit`.
    pub fn move_of_prefixed_tag(&self, commit: &CommitId) -> Option<TagMove> {
        self.current.prefixed_tags_of(commit).find_map(|(name, ..)| self.move_to(name, commit))
    }

    /// Like [`Self::move_to`], but also recognizes a move that happened before the tags were first seen.
    pub fn suspected_move_to(&self, tag: &str, commit: &CommitId, is_on_branch: bool) -> Option<TagMove> {
        let versions: BTreeSet<_> = self.current.full_tags_of(commit).into_iter().map(numbers).collect();
        let is_crowded = !is_on_branch && versions.len() >= CROWD_MIN && self.current.get(tag) == Some(commit);
        self.move_to(tag, commit).or_else(|| is_crowded.then(|| TagMove { tag: tag.to_owned(), from: None, to: commit.clone() }))
    }

    /// Returns the full tag under which `commit` is checked, if it has one. `named` is the tag that the reference or its comment names.
    pub fn canonical(&self, commit: &CommitId, named: Option<&str>) -> Option<&str> {
        let full = self.current.full_tags_of(commit);
        let named = full.iter().find(|tag| Some(tag.name()) == named);
        let unmoved = full.iter().find(|tag| self.is_unmoved(tag.name()));
        named.or(unmoved).or(full.first()).map(|tag| tag.name())
    }

    /// Returns the highest full tag. A pre-release is chosen only if there is nothing else.
    pub fn newest(&self) -> Option<&str> {
        let full = self.current.highest_first().into_iter().map(|(tag, _)| tag).filter(|tag| tag.is_full());
        full.min_by_key(|tag| tag.is_prerelease()).map(VersionTag::name)
    }

    /// Returns whether the moving tag `tag` points to another commit than the highest release of its line. Pre-releases do not count.
    pub fn is_behind_its_line(&self, tag: &str) -> bool {
        let Some(line) = VersionTag::of(tag).filter(|line| !line.is_full()) else { return false };
        let mut releases = self.current.highest_first().into_iter().filter(|(release, _)| release.is_full() && !release.is_prerelease());
        releases.find(|(release, _)| line.covers(*release)).is_some_and(|(_, commit)| self.current.get(tag) != Some(commit))
    }

    /// Lists the releases before `version`, the nearest first.
    ///
    /// Without a version, a tag of `commit` with a prefix stands in for it, and only tags with that prefix count. If there is none, all
    /// releases are earlier ones. A tag is skipped if it has moved or points to `commit`. Pre-releases come last, unless `version` is one.
    pub fn earlier<'a>(&'a self, version: Option<VersionTag<'a>>, commit: &CommitId) -> Vec<(&'a str, &'a CommitId)> {
        let prefixed = self.current.prefixed_tags_of(commit).next().filter(|_| version.is_none());
        let (prefix, version) = prefixed.map_or(("", version), |(_, prefix, own)| (prefix, Some(own)));
        let mut earlier: Vec<_> = self.current.releases(prefix).filter(|(_, name, at)| *at != commit && self.is_unmoved(name)).collect();
        earlier.retain(|(tag, ..)| version.is_none_or(|own| tag.compare(own).is_lt()));
        earlier.sort_by_cached_key(|(tag, ..)| std::cmp::Reverse(sort_key(*tag)));
        earlier.sort_by_key(|(tag, ..)| tag.is_prerelease() && !version.is_some_and(VersionTag::is_prerelease));
        earlier.into_iter().map(|(_, name, at)| (name, at)).collect()
    }

    fn is_unmoved(&self, tag: &str) -> bool {
        self.current.get(tag) == self.remembered.get(tag)
    }

    /// Lists the tags that are not at their remembered commit.
    fn moves(&self) -> impl Iterator<Item = TagMove> {
        let changed = self.current.0.iter().filter(|(tag, _)| !self.is_unmoved(tag));
        changed.map(|(tag, to)| TagMove { tag: tag.clone(), from: self.remembered.get(tag).cloned(), to: to.clone() })
    }

    /// Returns whether a moving tag has moved to a newer release of its line.
    fn is_to_newer_release(&self, moved: &TagMove) -> bool {
        let Some((prefix, line)) = VersionTag::after_prefix(&moved.tag).filter(|(_, tag)| !tag.is_full()) else { return false };
        let left: Vec<_> = self.remembered.in_line(prefix, line).filter(|(.., at)| Some(*at) == moved.from.as_ref()).collect();
        // If the tag was not at a release, only the newest release is known to be newer.
        let releases = || self.remembered.in_line(prefix, line).filter(|(tag, _, at)| !tag.is_prerelease() && **at != moved.to).collect();
        let passed = if left.is_empty() { releases() } else { left };
        let mut reached = self.current.in_line(prefix, line).filter(|(_, name, at)| **at == moved.to && self.is_unmoved(name));
        reached.any(|(tag, ..)| passed.iter().all(|(older, ..)| older.compare(tag).is_lt()))
    }
}

impl fmt::Display for TagMove {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { tag, from, to } = self;
        match from {
            Some(from) => write!(f, "{tag} has moved from {:.7} to {:.7}", from.as_str(), to.as_str()),
            None => write!(f, "{tag} is one of several versions on {:.7}, which is on no branch", to.as_str()),
        }
    }
}

impl fmt::Display for TooManyTags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "its repository has had more than {TAGS_MAX} version tags, so moved tags cannot be detected")
    }
}

impl std::error::Error for TooManyTags {}

fn is_version(name: &str) -> bool {
    name.len() <= NAME_BYTES_MAX && VersionTag::after_prefix(name).is_some()
}

/// Returns the numbers of a version, which its pre-releases share.
fn numbers(tag: VersionTag<'_>) -> Vec<u32> {
    let numbers = tag.name().trim_start_matches(['v', 'V']).split(['-', '+']).next().unwrap_or_default();
    numbers.split('.').filter_map(|number| number.parse().ok()).collect()
}

/// Returns a key that orders versions as Semantic Versioning does, and that is a total order for all other tags too.
fn sort_key(tag: VersionTag<'_>) -> impl Ord + use<> {
    let suffix = tag.name().split('+').next().and_then(|name| name.split_once('-')).map_or("", |(_, suffix)| suffix);
    let identifiers: Vec<_> = suffix.split('.').map(|part| part.parse::<u64>().map_err(|_| part.to_owned())).collect();
    (numbers(tag), !tag.is_prerelease(), identifiers, tag.name().to_owned())
}
