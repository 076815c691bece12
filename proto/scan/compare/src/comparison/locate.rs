//! Finds the commit of a release in a given list of repositories.
//!
//! The search also handles projects whose release tooling sets the version at publish time, or generates the whole manifest.

use quorate_proto::result::FoundBy;
use quorate_registries::attestation::Attestation;
use quorate_rules::commit_files::CommitReader as _;
use quorate_rules::contents::file_kinds::{is_inert, names_a_platform};
use quorate_rules::judge::source_status::CommitMatch;
use quorate_rules::releases::ONE_UPLOAD;

use crate::definition::Field;
use crate::error::{InspectError, describe};
use crate::git::{ManifestRule, Miss, Misses, Named, PublishedMember, Wanted, package_names, type_declarations};
use crate::repository::GitError;
use crate::services::Services;
use crate::source::{Candidate, ResolveError};

/// The maximum number of repositories that are searched for one release.
const REPOSITORIES_MAX: usize = 4;

/// The result of searching for a release's commit.
#[derive(Clone, Debug, Default)]
pub struct Located {
    /// The commits that the release may have been made from, best match first.
    pub candidates: Vec<Candidate>,
    /// How the release tooling changed the manifest between the commit and the published package.
    pub manifest: Rewrite,
    /// The reasons why the searched repositories have no commit whose manifest has the release's name and version.
    pub misses: Vec<Miss>,
}

/// How a project's release tooling changes the committed manifest when it publishes a package.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Rewrite {
    /// The tooling keeps the name and version of the committed manifest.
    #[default]
    Kept,
    /// The tooling sets the version at publish time, as is common for nightly releases.
    Stamped,
    /// The tooling generates the whole manifest, and takes the version from another package in the repository.
    ///
    /// This is common for packages that hold the binaries of one platform.
    Generated,
}

/// A [`ManifestRule`] that applies a [`Rewrite`] to each manifest that it reads, to simulate the release tooling.
struct Rewritten<'a>(&'a Wanted<'a>, Rewrite);

impl ManifestRule for Rewritten<'_> {
    fn files(&self) -> &[&str] {
        self.0.manifest.files()
    }

    fn read(&self, file: &str, bytes: &[u8], workspace: Option<&[u8]>) -> Option<Named> {
        let named = self.0.manifest.read(file, bytes, workspace)?;
        Some(match self.1 {
            Rewrite::Kept => named,
            Rewrite::Stamped => Named { version: Some(self.0.version.clone()), ..named },
            Rewrite::Generated => Named { name: self.0.names.first().cloned(), ..named },
        })
    }

    fn as_committed(&self) -> Option<&dyn ManifestRule> {
        (self.1 != Rewrite::Kept).then_some(self.0.manifest)
    }
}

impl Located {
    /// Converts the result of a repository search. A permanent failure is recorded in `misses`.
    ///
    /// A temporary failure is returned as an error, because it says nothing about the repository's contents.
    pub fn of(found: Result<Vec<Candidate>, ResolveError>) -> Result<Self, InspectError> {
        let misses = match found {
            Ok(candidates) if candidates.iter().any(Candidate::is_one_folder) => {
                return Ok(Self { candidates, manifest: Rewrite::Generated, misses: Vec::new() });
            }
            Ok(candidates) => return Ok(Self { candidates, ..Self::default() }),
            Err(error) if error.is_temporary() => return Err(error.into()),
            Err(ResolveError::Missing(Misses(misses))) => misses,
            Err(error) => vec![Miss::TooLong { address: "the repository".to_owned(), why: describe(&error) }],
        };
        Ok(Self { misses, ..Self::default() })
    }

    /// Returns whether the release was matched to a commit by version or only by content, or `None` if no commit was found.
    pub fn commit_match(&self) -> Option<CommitMatch> {
        let is_versioned = |candidate: &Candidate| match self.manifest {
            Rewrite::Stamped => candidate.source.reference.is_some(),
            Rewrite::Kept | Rewrite::Generated => candidate.source.found_by != FoundBy::Content,
        };
        (!self.candidates.is_empty())
            .then(|| if self.candidates.iter().any(is_versioned) { CommitMatch::Versioned } else { CommitMatch::Nearest })
    }

    /// Returns a key for choosing among the results from several repositories, where a greater key is better.
    ///
    /// A repository that has the package itself ranks above one in which only another package has the release's version. After that, a
    /// match by version ranks above a match by content.
    fn rank(&self) -> Option<(bool, bool)> {
        self.commit_match().map(|commit_match| (self.manifest != Rewrite::Generated, commit_match == CommitMatch::Versioned))
    }

    /// Returns whether building the commits that were found can produce a package with this release's name and version.
    ///
    /// `stamps_version` says whether rebuilds in this ecosystem can set the version themselves.
    pub fn has_recipe(&self, stamps_version: bool) -> bool {
        self.manifest == Rewrite::Kept || (self.manifest == Rewrite::Stamped && stamps_version)
    }

    /// Returns whether a repository was searched and had no commit for the release at the time the release was published.
    pub fn is_lacking(&self) -> bool {
        self.misses.iter().any(|miss| matches!(miss, Miss::NoCommit { .. } | Miss::LateCommit { .. }))
    }

    /// Returns whether the search hit a limit before it finished.
    pub fn is_cut_short(&self) -> bool {
        self.misses.iter().any(|miss| matches!(miss, Miss::TooLong { .. }))
    }

    /// Returns whether none of the repositories could be opened. In that case, finding no commit is not evidence that the commit is
    /// missing.
    pub fn is_unread(&self) -> bool {
        use Miss::{Empty, NeedsPassword, NoAddress, NoRepository};
        let is_closed = |miss: &Miss| miss.hides_repository() || matches!(miss, NeedsPassword(_) | NoRepository(_) | Empty(_) | NoAddress);
        self.candidates.is_empty() && self.misses.iter().all(is_closed)
    }

    /// Returns whether there was a repository to search, but [none could be opened](Self::is_unread).
    pub(crate) fn names_unread_repository(&self) -> bool {
        self.is_unread() && self.misses.iter().any(|miss| *miss != Miss::NoAddress)
    }

    /// Describes what kept the search from reading a repository, such as a missing mirror or a time limit. Finding no commit then says
    /// nothing about the release.
    pub fn obstacle(&self) -> Option<String> {
        let hides = |miss: &&Miss| match miss {
            Miss::NoMirror(_) | Miss::MirrorEnds { .. } => true,
            // These matter only if no repository could be read. Otherwise an uploader could suppress the verdict by naming an additional
            // URL that cannot be opened.
            _ if miss.hides_repository() => self.is_unread(),
            Miss::TooLong { .. } => self.candidates.is_empty(),
            _ => false,
        };
        self.misses.iter().find(hides).map(ToString::to_string)
    }

    /// Returns the commits that were found, or an error that explains why there are none.
    pub fn found(&self) -> Result<Vec<Candidate>, ResolveError> {
        if self.candidates.is_empty() { Err(ResolveError::None(self.summary())) } else { Ok(self.candidates.clone()) }
    }

    /// Returns a one-line explanation of why the search found no matching commit.
    pub fn summary(&self) -> String {
        if self.misses.is_empty() { Miss::NoAddress.to_string() } else { Misses(self.misses.clone()).to_string() }
    }
}

impl Services {
    /// Searches for a release's commit in the repositories at `addresses` only, even if the release or its attestation names others.
    pub(crate) async fn locate(
        &self,
        wanted: &Wanted<'_>,
        attestation: Option<&Attestation>,
        addresses: &[String],
    ) -> Result<Located, InspectError> {
        let (mut nearest, mut misses) = (Located::default(), Vec::new());
        for address in addresses.iter().take(REPOSITORIES_MAX) {
            let mut settings = wanted.settings.clone();
            settings.insert(Field::Repository, address.clone());
            let wanted = Wanted { settings: &settings, repositories: std::slice::from_ref(address), ..wanted.clone() };
            if let Some(located) = Box::pin(self.of_platform_package(&wanted)).await? {
                return Ok(located);
            }
            let found = self.in_git(wanted.clone(), attestation, async { Vec::new() });
            let mut located = Located::of(Box::pin(found).await)?;
            if located.is_lacking() && !located.is_cut_short() && type_declarations::folder(address, &wanted).is_none() {
                Box::pin(self.loosen(&wanted, &mut located)).await?;
            }
            if let Some(tagged) = Box::pin(self.tagged_instead(&wanted, &located)).await? {
                located = Located { misses: located.misses, ..tagged };
            }
            if located.commit_match() == Some(CommitMatch::Versioned) && located.manifest == Rewrite::Kept {
                return Ok(located);
            }
            misses.append(&mut located.misses);
            if located.rank() > nearest.rank() {
                nearest = located;
            }
        }
        Ok(Located { misses, ..nearest })
    }

    /// Finds the commit of a platform-specific binary package whose manifest is generated at publish time.
    ///
    /// Returns `None` for any other package, including one whose manifest is in the commit. This runs before the normal search, because a
    /// search for the missing manifest would read the whole history, and might find a manifest that the project deleted long ago.
    async fn of_platform_package(&self, wanted: &Wanted<'_>) -> Result<Option<Located>, InspectError> {
        if !wanted.names.first().is_some_and(|name| names_a_platform(name)) || wanted.settings.contains_key(&Field::Commit) {
            return Ok(None);
        }
        let Some(candidate) = self.rewritten(&Wanted { commit: None, ..wanted.clone() }, Rewrite::Generated).await? else {
            return Ok(None);
        };
        let mut settings = wanted.settings.clone();
        settings.extend(candidate.source.commit.clone().map(|commit| (Field::Commit, commit)));
        let own = self.git.candidates(&Wanted { settings: &settings, ..wanted.clone() }, &self.cache).await;
        let is_generated = Located::of(own)?.candidates.is_empty() && candidate.source.found_by != FoundBy::Content;
        Ok(is_generated.then(|| Located { candidates: vec![candidate], manifest: Rewrite::Generated, misses: Vec::new() }))
    }

    /// Repeats the search with looser rules, for a repository that had no commit with the release's name and version at publish time.
    ///
    /// It first tries a commit made after the release, then assumes a version set at publish time, and then a generated manifest.
    async fn loosen(&self, wanted: &Wanted<'_>, located: &mut Located) -> Result<(), InspectError> {
        let late =
            located.misses.iter().find_map(|miss| if let Miss::LateCommit { commit, .. } = miss { Some(commit.clone()) } else { None });
        let late = late.as_deref().map(|commit| (Rewrite::Kept, Some(commit)));
        for (rewrite, commit) in late.into_iter().chain([(Rewrite::Stamped, wanted.commit), (Rewrite::Generated, None)]) {
            if let Some(candidate) = self.rewritten(&Wanted { commit, ..wanted.clone() }, rewrite).await? {
                (located.candidates, located.manifest) = (vec![candidate], rewrite);
                break;
            }
        }
        Ok(())
    }

    /// Returns the commit of the version's tag, if the search has passed over that tag and has found only a doubtful commit.
    ///
    /// A commit is doubtful if it was made long after the release, or if only its contents resemble the release.
    async fn tagged_instead(&self, wanted: &Wanted<'_>, located: &Located) -> Result<Option<Located>, InspectError> {
        let Some(found) = located.candidates.first().filter(|_| located.candidates.iter().all(|one| one.source.reference.is_none())) else {
            return Ok(None);
        };
        let is_late = found.time.zip(wanted.published_at).is_some_and(|(made, published)| made > published.plus(ONE_UPLOAD).unix_seconds());
        let rewrite = match located.manifest {
            Rewrite::Kept if is_late && found.source.found_by == FoundBy::ManifestHistory => Rewrite::Stamped,
            Rewrite::Stamped => Rewrite::Generated,
            Rewrite::Kept | Rewrite::Generated => return Ok(None),
        };
        let tagged = self.rewritten(&Wanted { commit: None, ..wanted.clone() }, rewrite).await?;
        let Some(tagged) = tagged.filter(|one| one.source.reference.is_some()) else { return Ok(None) };
        // Without the package's manifest, the tag could be that of a sibling, which must not excuse code that its commit lacks.
        let is_own = rewrite == Rewrite::Stamped || has_only_the_code(&tagged, wanted).await.map_err(ResolveError::Git)?;
        Ok(is_own.then(|| Located { candidates: vec![tagged], manifest: rewrite, misses: Vec::new() }))
    }

    /// Returns the best matching commit, assuming that the release tooling changed the manifest as `rewrite` describes.
    ///
    /// Only one commit is returned, because the match is a guess and it is enough to build the best guess.
    async fn rewritten(&self, wanted: &Wanted<'_>, rewrite: Rewrite) -> Result<Option<Candidate>, InspectError> {
        let manifest = Rewritten(wanted, rewrite);
        let mut wanted = Wanted { manifest: &manifest, ..wanted.clone() };
        wanted.members.retain(|member| rewrite != Rewrite::Generated && !manifest.files().contains(&member.path.as_str()));
        let found = Located::of(self.git.candidates(&wanted, &self.cache).await)?;
        let Some(mut candidate) = found.candidates.into_iter().next() else { return Ok(None) };
        match rewrite {
            Rewrite::Kept => candidate.source.found_by = FoundBy::ManifestHistory,
            Rewrite::Stamped => {}
            Rewrite::Generated => (candidate.directory, candidate.source.directory) = (None, None),
        }
        Ok(Some(candidate))
    }
}

/// Returns whether a commit has no manifest of the wanted package, but all its published files apart from manifests and documents.
async fn has_only_the_code(commit: &Candidate, wanted: &Wanted<'_>) -> Result<bool, GitError> {
    if package_names(commit, wanted).await?.iter().any(|name| wanted.is_named(name)) {
        return Ok(false);
    }
    let entries = commit.listing().await?.unwrap_or_default().entries;
    let ids = entries.iter().map(|entry| entry.id.as_str()).collect();
    let is_code = |file: &&PublishedMember| !is_inert(&file.path, b"") && !wanted.manifest.files().contains(&file.path.as_str());
    Ok(wanted.members.iter().filter(is_code).all(|file| file.is_among(&ids)))
}
