//! Checks whether a project has moved, using the repositories that its earlier releases came from. SPEC source-comparison.

use std::collections::HashSet;
use std::path::Path;

use quorate_rules::judge::source_status::CommitMatch;
use quorate_rules::origins::commit_files::CommitFiles;

use super::{ReleaseHistory, has};
use crate::comparison::contents_of;
use crate::comparison::locate::{Located, Rewrite};
use crate::error::{InspectError, answered};
use crate::git::address::repository;
use crate::git::location::Location;
use crate::git::{Miss, Upstream};
use crate::source::{Candidate, ResolveError};

/// The README file names that are searched for an announcement that the project has moved.
const READMES: [&str; 4] = ["README.md", "README.rst", "README", "readme.md"];
/// The words and phrases that announce a move in a README. A link alone is not enough, because a README links to many other repositories.
const ANNOUNCEMENTS: [&str; 12] = [
    "archived",
    "continues",
    "migrated",
    "moved",
    "new home",
    "new location",
    "now at",
    "now hosted",
    "now lives",
    "now maintained",
    "relocated",
    "transferred",
];
/// The maximum number of repositories linked from READMEs that are searched for a release's commit.
const LEADS_MAX: usize = 2;

/// A repository that the project may have moved to, according to the README of its old repository.
pub(super) struct Lead {
    pub(super) address: String,
    /// Whether the only evidence of the move is a link. A confirmed announcement, or a repository for a new major version, is stronger
    /// evidence.
    pub(super) is_only_linked: bool,
}

/// How a README refers to another repository. The variants are ordered from the strongest evidence of a move to the weakest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mention {
    /// The linked URL is the old URL plus a suffix, such as `demo-next` for `demo`, and the release is a new major version.
    NextMajor,
    /// The link is in a paragraph that announces a move, or in the next paragraph.
    Announcement,
    /// Any other link.
    Link,
}

fn is_url_of(url: &str, address: &str) -> bool {
    repository(url).is_some_and(|named| named.eq_ignore_ascii_case(address))
}

impl ReleaseHistory {
    /// Returns whether a repository that earlier releases came from shows that the project has moved to the URL `named`.
    pub(super) async fn has_moved_to(&self, named: &str, located: &Located) -> Result<bool, InspectError> {
        if located.misses.iter().any(|miss| matches!(miss, Miss::Moved { to, .. } if is_url_of(to, named))) {
            return Ok(true);
        }
        for address in &self.established {
            if self.shows_move(address, named, located).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether `upstream`, which is the repository at `old`, redirects to `named`.
    pub(super) fn redirects(&self, upstream: &Upstream, old: &str, named: &str) -> bool {
        // A local mirror represents a redirect as a symbolic link, so both URLs then resolve to the same directory.
        let mirror = |address: &str| match self.context.services.git.location(address)? {
            Location::Folder(folder) => folder.canonicalize().ok(),
            Location::Forge(_) => None,
        };
        upstream.moved().is_some_and(|to| is_url_of(to, named)) || mirror(old).is_some_and(|old| mirror(named) == Some(old))
    }

    /// Returns whether the repository `old` redirects to `named`, or the package's manifest on its default branch names that URL instead.
    pub(super) async fn shows_move(&self, old: &str, named: &str, located: &Located) -> Result<bool, InspectError> {
        let Some(upstream) = self.upstream(old).await? else { return Ok(false) };
        if self.redirects(&upstream, old, named) {
            return Ok(true);
        }
        let folder = located.candidates.first().and_then(|nearest| nearest.directory.clone()).unwrap_or_default();
        for file in self.wanted().await?.manifest.files() {
            let text = answered(upstream.at_tip(&path_in(&folder, file)).await)?.flatten().unwrap_or_default();
            let text = String::from_utf8_lossy(&text);
            let words = || text.split(['"', '\'', ' ', '\n']);
            let links: Vec<_> = words().filter_map(repository).collect();
            // Count this as a move only if the old URL is gone from the manifest. A manifest with both URLs merely links to the other
            // repository.
            if has(&links, named) && !has(&links, old) && !words().any(|word| is_short_for(word, old)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Searches for the release's commit in the repositories that are linked from the README of the package's old repository.
    pub(super) async fn in_readme(&self, is_next_major: bool) -> Result<Option<(Lead, Located)>, InspectError> {
        let mut leads = self.leads(is_next_major).await?;
        leads.retain(|(address, _)| !has(&self.established, address));
        for (address, mention) in leads.into_iter().take(LEADS_MAX) {
            let there = self.search(std::slice::from_ref(&address)).await?;
            let is_declared = self.declares(&address);
            if there.commit_match() == Some(CommitMatch::Versioned) && there.manifest == Rewrite::Kept {
                // An announcement is detected only by keywords, so also check that the linked repository holds the same project.
                let continues = mention == Mention::NextMajor || self.continues_project(&there.candidates[0]).await?;
                if continues || is_declared {
                    return Ok(Some((Lead { address, is_only_linked: mention == Mention::Link || !continues }, there)));
                }
            } else if (mention != Mention::Link || is_declared) && has(self.named(), &address) && there.obstacle().is_some() {
                return Ok(Some((Lead { address, is_only_linked: mention == Mention::Link }, there)));
            }
        }
        Ok(None)
    }

    /// Returns whether `address` is the release's own repository URL, which is the first that it names. Any further URLs are only links.
    pub(super) fn declares(&self, address: &str) -> bool {
        self.named().first().is_some_and(|named| named.eq_ignore_ascii_case(address))
    }

    /// Returns whether the commit `found` belongs to this project: it contains one of the release's code files, or its repository has the
    /// previous release's commit.
    ///
    /// A matching package name is not enough, because an example in another project may have the same name.
    async fn continues_project(&self, found: &Candidate) -> Result<bool, InspectError> {
        let published = contents_of(&self.artifact).await?;
        let tree = CommitFiles::read(found, &published, self.artifact.packaging).await.map_err(ResolveError::Git)?;
        if published.members.iter().any(|member| member.is_code() && tree.has_content(member)) {
            return Ok(true);
        }
        let Some((upstream, nearest)) = self.upstream(&found.source.uri).await?.zip(self.known_previous().into_iter().next()) else {
            return Ok(false);
        };
        Ok(answered(upstream.changed_files(&nearest.commit, &nearest.commit).await)?.flatten().is_some())
    }

    /// Returns whether the README of an old repository announces a move to `address`, and the repository at `address` holds the same
    /// project.
    pub(super) async fn is_announced(&self, address: &str) -> Result<bool, InspectError> {
        let leads = self.leads(false).await?;
        if !leads.iter().any(|(link, mention)| *mention == Mention::Announcement && link.eq_ignore_ascii_case(address)) {
            return Ok(false);
        }
        match self.search(&[address.to_owned()]).await?.candidates.first() {
            Some(found) => self.continues_project(found).await,
            None => Ok(false),
        }
    }

    /// Returns the repositories that the project may have moved to, according to the READMEs of its old repositories.
    ///
    /// Each URL appears once. The URLs that the release itself names come first, and within each group the strongest [`Mention`] comes
    /// first.
    async fn leads(&self, is_next_major: bool) -> Result<Vec<(String, Mention)>, InspectError> {
        let of_successor = if is_next_major { Mention::NextMajor } else { Mention::Link };
        let mut leads = Vec::new();
        for address in &self.established {
            let Some(upstream) = self.upstream(address).await? else { continue };
            for file in READMES {
                let text = answered(upstream.at_tip(file).await)?.flatten().unwrap_or_default();
                let text = String::from_utf8_lossy(&text);
                let declared = links(&text).filter(|link| self.declares(link));
                let found = (announced(&text).into_iter().map(|address| (address, Mention::Announcement)))
                    .chain(successors(&text, address).into_iter().map(|address| (address, of_successor)))
                    .chain(declared.map(|address| (address, Mention::Link)));
                // Ignore a README's links to its own repository, because a repository cannot confirm a move to itself.
                leads.extend(found.filter(|(link, _)| !link.eq_ignore_ascii_case(address)));
            }
        }
        leads.sort_by_key(|(address, mention)| (!has(self.named(), address), *mention));
        let mut seen = HashSet::new();
        leads.retain(|(address, _)| seen.insert(address.to_ascii_lowercase()));
        Ok(leads)
    }
}

/// Returns the path of `file` in `directory` of a commit. The separator is always a slash, because git uses slashes on every system.
fn path_in(directory: &Path, file: &str) -> String {
    if directory.as_os_str().is_empty() { file.to_owned() } else { format!("{}/{file}", directory.display()) }
}

/// Returns whether `word` is npm's shorthand for the repository URL `address`, such as `owner/name` or `github:owner/name`.
fn is_short_for(word: &str, address: &str) -> bool {
    let path = word.rsplit(':').next().unwrap_or_default();
    address.splitn(4, '/').nth(3).is_some_and(|own| own.eq_ignore_ascii_case(path))
}

/// Returns the repository URLs in each paragraph that announces a move, and in the paragraph after it.
fn announced(readme: &str) -> Vec<String> {
    let readme = readme.replace('\r', "");
    let (mut addresses, mut follows) = (Vec::new(), false);
    for paragraph in readme.split("\n\n") {
        let announces = announces_move(paragraph);
        if announces || follows {
            addresses.extend(links(paragraph));
        }
        follows = announces;
    }
    addresses.dedup();
    addresses
}

/// Returns whether a paragraph contains one of the [`ANNOUNCEMENTS`] as whole words. Parts of URLs and of identifiers do not count.
fn announces_move(paragraph: &str) -> bool {
    let paragraph = paragraph.to_lowercase();
    let prose = split_at_markup(&paragraph).filter(|piece| !piece.contains("://"));
    let words = prose.flat_map(|piece| piece.split(|c: char| !c.is_alphanumeric() && !"-_".contains(c)));
    let words: Vec<_> = words.map(|word| word.trim_matches(['-', '_'])).filter(|word| !word.is_empty()).collect();
    let text = format!(" {} ", words.join(" "));
    ANNOUNCEMENTS.iter().any(|phrase| text.contains(&format!(" {phrase} ")))
}

/// Returns the repository URLs in `readme` that consist of the URL `own` plus a suffix, such as `owner/demo-next` for `owner/demo`.
///
/// Projects use such names for a new major version, and only the owner of `own` can create such a repository.
fn successors(readme: &str, own: &str) -> Vec<String> {
    let continues = |link: &String| {
        let rest = link.split_at_checked(own.len()).filter(|(start, _)| start.eq_ignore_ascii_case(own)).map(|(_, rest)| rest);
        rest.is_some_and(|rest| !rest.is_empty() && !rest.contains('/'))
    };
    links(readme).filter(continues).collect()
}

fn links(text: &str) -> impl Iterator<Item = String> {
    split_at_markup(text).filter_map(|word| repository(word.trim_end_matches(['.', ',', '!'])))
}

fn split_at_markup(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c.is_whitespace() || "\"'<>()[]`*".contains(c))
}

#[cfg(test)]
mod tests {
    use super::{announced, successors};

    #[test]
    fn a_successor_has_the_owner_and_the_name_of_the_old_repository() {
        let links = ["own/demo", "own/tool", "own-next/demo", "thief/demo-next", "own/demo.next/tree/main"];
        let readme = links.map(|link| format!("[see](https://github.com/{link})")).join(" ");
        assert_eq!(successors(&readme, "https://github.com/Own/Demo"), ["https://github.com/own/demo.next"]);
    }

    #[test]
    fn a_link_alone_announces_no_move() {
        let heir = ["https://github.com/heir/demo"];
        assert_eq!(announced("# demo\r\n\r\n**This project has moved** to [heir](https://github.com/heir/demo)."), heir);
        assert_eq!(announced("This repository is archived.\n\nSee https://github.com/heir/demo/tree/main/core"), heir);
        assert!(announced("We have moved to Rust.\n\nIt is fast.\n\nSee also https://github.com/heir/demo").is_empty());
    }

    #[test]
    fn only_whole_words_announce_a_move() {
        for text in ["The parser was removed.", "It now attempts more.", "Set `is_archived`.", "See https://example.org/moved/a."] {
            assert!(announced(&format!("{text} Use https://github.com/other/tool")).is_empty(), "{text}");
        }
        for text in ["_Moved_:", "It is now\nhosted at", "ARCHIVED/read-only, see"] {
            assert_eq!(announced(&format!("{text} https://github.com/heir/demo")), ["https://github.com/heir/demo"], "{text}");
        }
    }
}
