//! Finds the commit of a release in given repositories, also where release tools stamp the version or write the whole manifest.

use quorate_proto::result::FoundBy;
use quorate_registries::attestation::Attestation;
use quorate_rules::contents::file_kinds::names_a_platform;
use quorate_rules::judge::source_status::CommitMatch;

use crate::definition::Field;
use crate::error::InspectError;
use crate::error::describe;
use crate::git::{ManifestRule, Miss, Misses, Named, Wanted};
use crate::inspector::Inspector;
use crate::source::{Candidate, ResolveError};

/// Most repositories that are searched for one release.
const REPOSITORIES_MAX: usize = 4;

/// The outcome of a search.
#[derive(Clone, Debug, Default)]
pub struct Located {
    /// The commits, best first.
    pub candidates: Vec<Candidate>,
    /// What release tools have made of their manifest.
    pub manifest: Rewrite,
    /// Why repositories have no commit with the release's own manifest.
    pub misses: Vec<Miss>,
}

/// What release tools do to a manifest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Rewrite {
    /// They keep name and version.
    #[default]
    Kept,
    /// They set the version, as for a nightly.
    Stamped,
    /// They write it, with the version of another package of the repository, as for the binaries of one platform.
    Generated,
}

/// Reads manifests as release tools would leave them.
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
}

impl Located {
    /// Takes the answer of a search. Fails if the answer says nothing about the repository.
    pub fn of(found: Result<Vec<Candidate>, ResolveError>) -> Result<Self, InspectError> {
        let misses = match found {
            Ok(candidates) => return Ok(Self { candidates, ..Self::default() }),
            Err(error) if error.is_temporary() => return Err(error.into()),
            Err(ResolveError::Missing(Misses(misses))) => misses,
            Err(error) => vec![Miss::TooLong { address: "the repository".to_owned(), why: describe(&error) }],
        };
        Ok(Self { misses, ..Self::default() })
    }

    /// How the commits are tied to the release, if there are any.
    pub fn commit_match(&self) -> Option<CommitMatch> {
        let is_versioned = |candidate: &Candidate| match self.manifest {
            Rewrite::Stamped => candidate.source.reference.is_some(),
            Rewrite::Kept | Rewrite::Generated => candidate.source.found_by != FoundBy::Content,
        };
        (!self.candidates.is_empty())
            .then(|| if self.candidates.iter().any(is_versioned) { CommitMatch::Versioned } else { CommitMatch::Nearest })
    }

    /// Orders the answers of several repositories. One that has the package beats one where only another package has its version.
    fn rank(&self) -> Option<(bool, bool)> {
        self.commit_match().map(|commit_match| (self.manifest != Rewrite::Generated, commit_match == CommitMatch::Versioned))
    }

    /// Whether the commits can be built as this release. `stamps_version` says whether the ecosystem's builds can set the version.
    pub fn has_recipe(&self, stamps_version: bool) -> bool {
        self.manifest == Rewrite::Kept || (self.manifest == Rewrite::Stamped && stamps_version)
    }

    /// Whether a repository had no commit of the release when that was published.
    pub fn is_lacking(&self) -> bool {
        self.misses.iter().any(|miss| matches!(miss, Miss::NoCommit { .. } | Miss::LateCommit { .. }))
    }

    /// Whether the search ended at a limit.
    pub fn is_cut_short(&self) -> bool {
        self.misses.iter().any(|miss| matches!(miss, Miss::TooLong { .. }))
    }

    /// Whether no repository could be opened. Then none has said that it lacks anything.
    pub fn is_unread(&self) -> bool {
        use Miss::{Moved, NeedsPassword, NoAddress, NoRepository, Unreadable};
        let is_closed = |miss: &Miss| {
            miss.lacks_mirror() || matches!(miss, Unreadable { .. } | Moved { .. } | NeedsPassword(_) | NoRepository(_) | NoAddress)
        };
        self.candidates.is_empty() && self.misses.iter().all(is_closed)
    }

    /// The setting of this node that kept the search from an answer.
    pub fn obstacle(&self) -> Option<String> {
        let hides = |miss: &&Miss| match miss {
            Miss::NoMirror(_) | Miss::MirrorEnds { .. } => true,
            // An uploader can name any address. That must not stop the verdict of a repository that has answered.
            Miss::NoMirrorFolder(_) => self.is_unread(),
            _ => false,
        };
        self.misses.iter().find(hides).map(ToString::to_string)
    }

    /// The commits, or why there are none.
    pub fn found(&self) -> Result<Vec<Candidate>, ResolveError> {
        if self.candidates.is_empty() { Err(ResolveError::None(self.summary())) } else { Ok(self.candidates.clone()) }
    }

    /// The reasons in one line.
    pub fn summary(&self) -> String {
        if self.misses.is_empty() { Miss::NoAddress.to_string() } else { Misses(self.misses.clone()).to_string() }
    }
}

impl Inspector {
    /// Searches these repositories, and no other that the release or its attestation names.
    pub async fn locate(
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
            let found = self.services.in_git(wanted.clone(), attestation, async { Vec::new() });
            let mut located = Located::of(Box::pin(found).await)?;
            if located.is_lacking() && !located.is_cut_short() {
                Box::pin(self.loosen(&wanted, &mut located)).await?;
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

    /// Finds the commit of a package with the binaries of one platform, if that commit has no manifest of it. This comes first, because
    /// a search for the manifest would read all history, and might find one that the project has dropped long ago.
    async fn of_platform_package(&self, wanted: &Wanted<'_>) -> Result<Option<Located>, InspectError> {
        if !wanted.names.first().is_some_and(|name| names_a_platform(name)) || wanted.settings.contains_key(&Field::Commit) {
            return Ok(None);
        }
        let Some(candidate) = self.rewritten(&Wanted { commit: None, ..wanted.clone() }, Rewrite::Generated).await? else {
            return Ok(None);
        };
        let mut settings = wanted.settings.clone();
        settings.extend(candidate.source.commit.clone().map(|commit| (Field::Commit, commit)));
        let own = self.services.git.candidates(&Wanted { settings: &settings, ..wanted.clone() }, &self.services.cache).await;
        let is_generated = Located::of(own)?.candidates.is_empty() && candidate.source.found_by != FoundBy::Content;
        Ok(is_generated.then(|| Located { candidates: vec![candidate], manifest: Rewrite::Generated, misses: Vec::new() }))
    }

    /// Searches again, in a repository that had no commit with the release's name and version when it was published.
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

    /// The best commit, if manifests are read as release tools would leave them. One guess is enough to build.
    async fn rewritten(&self, wanted: &Wanted<'_>, rewrite: Rewrite) -> Result<Option<Candidate>, InspectError> {
        let manifest = Rewritten(wanted, rewrite);
        let mut wanted = Wanted { manifest: &manifest, ..wanted.clone() };
        wanted.members.retain(|member| rewrite != Rewrite::Generated && !manifest.files().contains(&member.path.as_str()));
        let found = Located::of(self.services.git.candidates(&wanted, &self.services.cache).await)?;
        let Some(mut candidate) = found.candidates.into_iter().next() else { return Ok(None) };
        match rewrite {
            Rewrite::Kept => candidate.source.found_by = FoundBy::ManifestHistory,
            Rewrite::Stamped => {}
            Rewrite::Generated => (candidate.directory, candidate.source.directory) = (None, None),
        }
        Ok(Some(candidate))
    }
}
