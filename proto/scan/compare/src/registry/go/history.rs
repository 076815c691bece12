//! Finds the risk signals of a Go module by comparing it with its earlier versions. SPEC risk-signals: Go modules.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::Timestamp;
use quorate_proto::track_record::{Departure, DepartureKind, TrackRecord};
use quorate_rules::contents::file_kinds::{extension, is_inert};
use quorate_rules::releases::SETTLED;
use quorate_rules::signals::capability::{Capability, used_by};
use quorate_rules::signals::go::{Additions, GoModule, ModuleCommit, ModuleHistory, ModuleManifests, ModuleTag};
use quorate_rules::signals::{Observations, detect, hidden_code};

use super::archive::{Archive, File};
use super::files::MANIFEST;
use super::module::{Module, Revision};
use super::search::{Compared, Search};
use super::versions::Predecessors;
use super::{Listing, ModuleProxy};
use crate::git::{ChangedFile, Descent, Released, Upstream};
use crate::repository::GitError;
use crate::source::ResolveError;

/// The maximum size of a file that is read from git for the comparison with the previous version, in bytes.
const FILE_BYTES_MAX: u64 = 8 << 20;

/// A module version together with the earlier versions that its proxy serves.
pub(super) struct Past<'a> {
    pub(super) modules: &'a ModuleProxy,
    pub(super) listing: &'a Listing,
    /// The version's commit time according to the proxy, or the current time if the commit time is unknown or in the future.
    pub(super) at: Timestamp,
    pub(super) predecessors: Option<Predecessors>,
    pub(super) manifests: ModuleManifests,
}

/// The result of reading the repository's history since the previous version.
enum History<'a> {
    /// The commits since the previous version were read.
    Read { changes: Box<Changes<'a>>, new_capabilities: Vec<NewCapability>, young_dependencies: Vec<String> },
    /// There are no commits to read, for the given reason.
    Unavailable(ModuleHistory),
}

/// A capability, such as network access, that the module's code uses and its previous version did not.
struct NewCapability {
    capability: Capability,
    /// The path of a file that uses the capability.
    path: String,
    /// The source text in that file by which the capability was detected.
    text: &'static str,
}

/// The commit of an earlier version of the module.
struct Earlier {
    commit: String,
    version: String,
    tag: Option<String>,
}

impl Past<'_> {
    /// Returns the risk signals of a module whose commit was not found. `uncommitted_code` lists the module's code files whose content is
    /// on no branch or tag.
    pub(super) fn without_commit(&self, uncommitted_code: Vec<String>) -> TrackRecord {
        self.detect(ModuleCommit::Missing { uncommitted_code })
    }

    /// Returns the risk signals of a module whose commit is `own`. `named` is the commit that the version's tag or pseudo-version points
    /// to, which can differ from `own`.
    pub(super) async fn with_commit(
        &self,
        search: &Search<'_>,
        own: &Compared<'_>,
        named: Option<&Compared<'_>>,
    ) -> Result<TrackRecord, ResolveError> {
        let was_tagged = self.since().is_some_and(|version| search.tag_of(&version).is_some());
        let tag = match named {
            Some(tagged) if tagged.tag.is_some() => ModuleTag::Present { differing_code: differing_code(search, tagged) },
            None if was_tagged => ModuleTag::Removed,
            _ => ModuleTag::NotExpected,
        };
        let history = match Box::pin(self.read_history(search, own)).await {
            Ok(history) => history,
            // Return a temporary failure, such as a request that the git host refused, so that the inspection is retried. Retrying does not
            // help if the history is too large or too slow to fetch, so the next arm reports that the history was not read.
            Err(ResolveError::Git(error)) if error.is_temporary() && !matches!(error, GitError::TooLong { .. }) => return Err(error.into()),
            Err(
                ResolveError::Git(GitError::TooLarge { .. } | GitError::TooLong { .. } | GitError::Forge { .. }) | ResolveError::Missing(_),
            ) => return Ok(self.detect(ModuleCommit::Found { tag, history: ModuleHistory::NotRead })),
            Err(error) => return Err(error),
        };
        let (changes, new_capabilities, young_dependencies) = match history {
            History::Read { changes, new_capabilities, young_dependencies } => (changes, new_capabilities, young_dependencies),
            History::Unavailable(history) => return Ok(self.detect(ModuleCommit::Found { tag, history })),
        };
        let capabilities = new_capabilities.iter().map(|found| (found.capability, found.path.clone())).collect();
        let touched: BTreeSet<_> = changes.files.iter().map(|file| &file.path).collect();
        let published = own.files.iter().filter(|(_, entry, _)| touched.contains(&entry.path)).filter_map(|(.., file)| *file);
        let additions =
            Additions { capabilities, young_dependencies, hidden_code: hidden_code_in(published, search.archive, search.module) };
        let history = ModuleHistory::Read { commits: changes.descent.facts(), additions };
        let mut record = self.detect(ModuleCommit::Found { tag, history });
        for signal in &mut record.departures {
            changes.name_commit(signal, &new_capabilities).await?;
        }
        Ok(record)
    }

    fn detect(&self, commit: ModuleCommit) -> TrackRecord {
        let module = GoModule {
            previous_version: self.since(),
            is_pseudo_version: self.listing.module.is_pseudo(),
            commit,
            manifests: self.manifests.clone(),
        };
        detect(Observations::GoModule(&module))
    }

    /// Reads the repository's changes since the previous version.
    async fn read_history<'s>(&self, search: &'s Search<'s>, own: &'s Compared<'s>) -> Result<History<'s>, ResolveError> {
        let earlier = self.earlier(search, own).await?;
        let Some(nearest) = earlier.first() else { return Ok(History::Unavailable(ModuleHistory::NoPreviousCommit)) };
        let upstream = match search.revisions.upstream().await {
            Ok(upstream) => upstream,
            Err(unread) if unread.is_oversized => return Ok(History::Unavailable(self.compare_zips(search.archive).await?)),
            Err(unread) => return Err(unread.error),
        };
        let released = Released { commit: &own.commit.id, version: &search.module.version, tag: own.tag.map(|tag| &*tag.name) };
        // Omit the tags of the earlier versions if this is a pseudo-version. It has no tag, so there is no tag signature to compare with
        // the signatures of those tags.
        let before = earlier.iter().map(|one| Released {
            commit: &one.commit,
            version: &one.version,
            tag: one.tag.as_deref().filter(|_| !search.module.is_pseudo()),
        });
        let aged = self.predecessors.as_ref().and_then(|predecessors| predecessors.aged.as_deref());
        let descent = upstream.descent_with_aged(released, &before.collect::<Vec<_>>(), aged, own.base.trim_end_matches('/')).await?;
        let files = upstream.changed_files(&nearest.commit, &own.commit.id).await?.unwrap_or_default();
        let changes = Changes { search, own, upstream, descent, files };
        let new_capabilities = changes.capabilities().await?;
        let young_dependencies = self.young_dependencies(&changes).await?;
        Ok(History::Read { changes: Box::new(changes), new_capabilities, young_dependencies })
    }

    /// Finds the module's additions without git, by comparing its zip with the previous version's zip.
    ///
    /// An oversized history is only a weak signal, so it must not hide these strong ones.
    async fn compare_zips(&self, archive: &Archive) -> Result<ModuleHistory, ResolveError> {
        let Some(Predecessors { nearest, .. }) = &self.predecessors else { return Ok(ModuleHistory::NotRead) };
        let Some(previous) = self.modules.archive_of(nearest).await? else { return Ok(ModuleHistory::NotRead) };
        let usual = capabilities_in(&previous, &nearest.module);
        let mut capabilities = capabilities_in(archive, &self.listing.module);
        capabilities.retain(|capability, _| !usual.contains_key(capability));
        let previous_manifest = previous.manifest(&nearest.module).unwrap_or_default();
        let manifests = [previous_manifest.as_str(), self.manifests.packed.as_deref().unwrap_or_default()];
        let young_dependencies = self.modules.young_requirements(self.listing, manifests, self.at).await?;
        // Without git, it is not known which files have changed.
        let hidden_code = hidden_code_in(archive.files.iter(), archive, &self.listing.module);
        Ok(ModuleHistory::Oversized(Additions { capabilities: capabilities.into_iter().collect(), young_dependencies, hidden_code }))
    }

    /// Returns the direct dependencies that were added to `go.mod` since the previous version and were less than 30 days old at the time of
    /// this version.
    async fn young_dependencies(&self, changes: &Changes<'_>) -> Result<Vec<String>, ResolveError> {
        let path = format!("{}{MANIFEST}", changes.own.base);
        let Some(file) = changes.files.iter().find(|file| file.path == path) else { return Ok(Vec::new()) };
        let mut manifests = [String::new(), String::new()];
        for (text, id) in manifests.iter_mut().zip([&file.before, &file.after]) {
            let content = changes.upstream.contents(id.as_deref().as_slice(), FILE_BYTES_MAX).await?.pop().flatten();
            *text = String::from_utf8_lossy(&content.unwrap_or_default()).into_owned();
        }
        Ok(self.modules.young_requirements(self.listing, [&manifests[0], &manifests[1]], self.at).await?)
    }

    fn since(&self) -> Option<String> {
        self.predecessors.as_ref().map(|predecessors| predecessors.nearest.module.version.clone())
    }

    /// Returns the commits of the earlier versions, most recent first. The list is empty if there is no earlier version, or if the
    /// repository has no commit for the previous one.
    async fn earlier(&self, search: &Search<'_>, own: &Compared<'_>) -> Result<Vec<Earlier>, ResolveError> {
        let Some(predecessors) = &self.predecessors else {
            if !search.module.is_pseudo() {
                return Ok(Vec::new());
            }
            // This is a pseudo-version with no earlier tagged version to compare it with. Any commit can be installed as a pseudo-version,
            // so use the ancestor commit from `SETTLED` (14 days) earlier as the previous version.
            let settled = self.at.unix_seconds().saturating_sub(SETTLED.as_secs().cast_signed());
            let commit = search.revisions.ancestor_at(&own.commit, settled).await?;
            return Ok(commit.into_iter().map(|commit| Earlier { version: commit[..12].to_owned(), commit, tag: None }).collect());
        };
        let Some(commit) = self.commit_of(predecessors, search).await? else { return Ok(Vec::new()) };
        let version = predecessors.nearest.module.version.clone();
        let nearest = Earlier { commit, tag: search.tag_of(&version).map(|tag| tag.name.clone()), version };
        let further = predecessors.further.iter().filter_map(|version| {
            let tag = search.tag_of(version)?;
            Some(Earlier { commit: tag.commit.clone(), version: version.clone(), tag: Some(tag.name.clone()) })
        });
        Ok([nearest].into_iter().chain(further).collect())
    }

    /// Finds the commit of the previous version, as the proxy serves that version.
    ///
    /// The version's tag alone is not proof, because a new owner of the repository can point it at any commit. The tag is accepted if the
    /// proxy recorded the same commit, or if the previous version's zip cannot be downloaded or read. Otherwise the commit must contain the
    /// code in that zip.
    async fn commit_of(
        &self,
        Predecessors { nearest, info, .. }: &Predecessors,
        search: &Search<'_>,
    ) -> Result<Option<String>, ResolveError> {
        let tagged = search.tag_of(&nearest.module.version).map(|tag| tag.commit.clone());
        if tagged.is_some() && tagged.as_ref() == info.origin.as_ref().map(|origin| &origin.commit) {
            return Ok(tagged);
        }
        let Some(archive) = self.modules.archive_of(nearest).await? else {
            return match nearest.module.revision() {
                Revision::Tag(_) => Ok(tagged),
                Revision::Commit(digits) => Ok(search.revisions.own_commit(digits).await?.map(|commit| commit.id)),
            };
        };
        let search = Search { module: &nearest.module, archive: &archive, ..*search };
        let has_code = |one: &&Compared<'_>| one.lacking.iter().all(|file| is_inert(&file.name, &archive.content(file)));
        let named = search.named().await?;
        if let Some(named) = named.as_ref().filter(has_code) {
            return Ok(Some(named.commit.id.clone()));
        }
        let other = search.by_content(named.as_ref(), info.time.map(Timestamp::unix_seconds)).await?;
        Ok(other.as_ref().filter(has_code).map(|other| other.commit.id.clone()))
    }
}

/// The commits and the changed files between the previous version and this one.
struct Changes<'a> {
    search: &'a Search<'a>,
    own: &'a Compared<'a>,
    upstream: Upstream,
    descent: Descent,
    files: Vec<ChangedFile>,
}

impl Changes<'_> {
    /// Returns the capabilities that the module's Go code uses and the previous version did not.
    ///
    /// The changed files are scanned first. Unchanged files and the previous contents of changed files are only read if that scan finds a
    /// capability.
    async fn capabilities(&self) -> Result<Vec<NewCapability>, ResolveError> {
        let (prefix, changed) = (self.search.module.prefix(), self.files.iter().map(|file| &*file.path).collect::<BTreeSet<_>>());
        let (mut new, mut kept) = (BTreeMap::new(), Vec::new());
        let used = |path: &str, file: &File| used_by(path, &self.search.archive.content(file));
        for (name, entry, published) in self.own.files.iter().filter(|(name, ..)| is_go(name)) {
            let (Some(path), Some(file)) = (name.strip_prefix(&prefix), published) else { continue };
            if changed.contains(&*entry.path) {
                new.extend(used(path, file).into_iter().map(|(capability, text)| (capability, (path, text))));
            } else {
                kept.push((path, *file));
            }
        }
        for (path, file) in kept {
            if new.is_empty() {
                break;
            }
            let old = used(path, file);
            new.retain(|capability, _| !old.contains_key(capability));
        }
        let own: BTreeSet<_> = self.own.files.iter().map(|(_, entry, _)| &entry.path).collect();
        let replaced =
            self.files.iter().filter(|file| !new.is_empty() && is_go(&file.path) && (file.after.is_none() || own.contains(&file.path)));
        let (paths, ids): (Vec<_>, Vec<_>) =
            replaced.filter_map(|file| Some((file.path.strip_prefix(&self.own.base)?, file.before.as_deref()?))).unzip();
        for (path, content) in paths.into_iter().zip(self.upstream.contents(&ids, FILE_BYTES_MAX).await?) {
            let old = used_by(path, &content.unwrap_or_default());
            new.retain(|capability, _| !old.contains_key(capability));
        }
        Ok(new.into_iter().map(|(capability, (path, text))| NewCapability { capability, path: path.to_owned(), text }).collect())
    }

    /// If `signal` reports a new capability or a recently created dependency, adds the commit that introduced it to the signal. Leaves the
    /// signal unchanged if that commit cannot be found.
    async fn name_commit(&self, signal: &mut Departure, new_capabilities: &[NewCapability]) -> Result<(), ResolveError> {
        let subject = signal.subject.as_deref().unwrap_or_default();
        let (path, text) = match new_capabilities.iter().find(|found| found.capability.used_in(&found.path) == subject) {
            Some(found) => (found.path.as_str(), found.text),
            None if signal.kind == DepartureKind::YoungDependency => (MANIFEST, subject),
            None => return Ok(()),
        };
        match self.upstream.introduced(&self.descent, path, Some(text)).await {
            Ok(Some((commit, by_newcomer))) => *signal = signal.clone().in_commit(&commit, by_newcomer),
            Err(error) if error.is_temporary() => return Err(error),
            Ok(None) | Err(_) => {}
        }
        Ok(())
    }
}

/// Returns the paths of the code files that differ between the tagged commit and the published module, or exist in only one of them.
fn differing_code(search: &Search<'_>, tagged: &Compared<'_>) -> Vec<String> {
    let lacking = tagged.lacking.iter().filter(|file| !is_inert(&file.name, &search.archive.content(file))).map(|file| &file.name);
    let further = tagged.files.iter().filter(|(name, _, equal)| equal.is_none() && !is_inert(name, &[])).map(|(name, ..)| name);
    let (names, prefix) = (lacking.chain(further).collect::<BTreeSet<_>>(), search.module.prefix());
    names.iter().map(|name| name.trim_start_matches(&prefix).to_owned()).collect()
}

/// Returns the capabilities that the Go files in the zip of `module` use, each with the path of a file that uses it.
fn capabilities_in(archive: &Archive, module: &Module) -> BTreeMap<Capability, String> {
    let prefix = module.prefix();
    let mut found = BTreeMap::new();
    for file in archive.files.iter().filter(|file| is_go(&file.name)) {
        let path = file.name.trim_start_matches(&prefix);
        found.extend(used_by(path, &archive.content(file)).into_keys().map(|capability| (capability, path.to_owned())));
    }
    found
}

fn hidden_code_in<'a>(files: impl Iterator<Item = &'a File>, archive: &Archive, module: &Module) -> Vec<Departure> {
    let prefix = module.prefix();
    let searched = files.filter(|file| hidden_code::is_searched(&file.name));
    searched.filter_map(|file| hidden_code::signal(file.name.trim_start_matches(&prefix), &archive.content(file))).collect()
}

fn is_go(path: &str) -> bool {
    extension(path) == "go"
}
