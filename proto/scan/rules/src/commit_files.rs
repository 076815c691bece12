//! Reads the parts of a commit that the source comparison needs.
//!
//! These are the object IDs of all files, the manifests, and the committed version of each file that was published with other content.

mod attributes;
mod export_subst;
mod outputs;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::OnceLock;

use quorate_proto::Digest;

use crate::contents::file_kinds::{extension, file_name, is_compilable, is_inert, stem};
use crate::contents::version_stamp::Stamp;
use crate::contents::{Contents, Declarations, Declared, Field, Manifests, PackageFile, PackagingRules, Role, words};
use crate::git::attributes::Checkouts;
use crate::git::blob::blob_id;
use crate::git::{Entry, EntryKind};
use attributes::AttributeUse;
use outputs::DeclaredOutputs;

/// The size of the largest source file that is read, in bytes.
const TEXT_BYTES_MAX: u64 = 4 << 20;
/// The estimated memory for the path and object ID of one file, in bytes.
const FILE_BYTES: usize = 512;
/// The directories that packaging tools strip from the start of a path, as when `src/a.py` is published as `a.py`.
const LAYOUTS: [&str; 6] = ["", "src/", "lib/", "python/", "src/main/java/", "src/main/resources/"];
/// Tools that compile sources whose extension does not suggest compilation, such as `.py` files.
const COMPILERS: [&str; 4] = ["mypyc", "cython", "nuitka", "cffi"];
const IGNORE_FILE: &str = ".gitignore";
const MAKEFILE: &str = "Makefile";

/// Gives access to the files of one commit. The rules choose which files to read, and the caller does the reading.
pub trait CommitReader: Sync {
    /// The error that is returned if the commit cannot be read.
    type Error;

    /// Lists the commit's files. Returns `None` if the source is not a commit.
    fn listing(&self) -> impl Future<Output = Result<Option<CommitListing>, Self::Error>> + Send;

    /// Reads files by their object IDs. The content of a file is `None` if it is missing or larger than `bytes_max`.
    fn contents(&self, ids: &[&str], bytes_max: u64) -> impl Future<Output = Result<Vec<Option<Vec<u8>>>, Self::Error>> + Send;

    /// Returns the files at `paths` as a checkout writes them under the commit's `.gitattributes`. By default, no file is known.
    fn checkouts(&self, _paths: &[&str]) -> impl Future<Output = Result<Checkouts, Self::Error>> + Send {
        async { Ok(Checkouts::default()) }
    }

    /// Returns those of `paths` that `git archive` leaves out because of the attribute `export-ignore`. By default, there are none.
    fn export_ignored(&self, _paths: &[&str]) -> impl Future<Output = Result<BTreeSet<String>, Self::Error>> + Send {
        async { Ok(BTreeSet::new()) }
    }
}

/// The names and object IDs of the files in a commit.
#[derive(Clone, Debug, Default)]
pub struct CommitListing {
    /// The entries of the commit itself.
    pub entries: Vec<Entry>,
    /// The submodules that could be fetched, each with its path and its entries.
    pub submodules: Vec<(String, Vec<Entry>)>,
    /// The package's directory, which is empty for the repository's root. `None` if the commit has no manifest for the package.
    pub directory: Option<String>,
}

/// The files of a commit, indexed for comparison with one published package. The default value has no files.
#[derive(Debug, Default)]
pub struct CommitFiles {
    /// For each object ID, the names of the files that have this content.
    blobs: HashMap<String, Vec<String>>,
    /// The object ID and the file name of each symbolic link.
    links: HashSet<(String, String)>,
    /// The paths of all files except inert data, by file name without extensions.
    by_stem: HashMap<String, Vec<String>>,
    /// The package's directory with a trailing slash, or empty for the repository's root.
    base: String,
    /// Whether this commit was identified by the release's version, for example through its tag.
    pub(crate) is_versioned: bool,
    /// The paths of the published files that the commit has at the corresponding path with the same content.
    in_place: HashSet<String>,
    /// The published files that git has rewritten on checkout or export, by published path.
    rewritten: HashMap<String, RewrittenFile>,
    /// The paths of the commit's unpublished files that `git archive` leaves out.
    export_ignored: BTreeSet<String>,
    /// The paths of the published files that were swapped for a file of the same name from another directory of the commit.
    ///
    /// The value is the SHA-256 of the file that the commit has at the published path.
    pub displaced: HashMap<String, Digest>,
    /// The object IDs of the published files that this commit lacks but other commits contain. These files count as coming from the source.
    ///
    /// The set is filled only if neither a tag nor the publisher names this commit, because the search may then have picked a commit next
    /// to the real one.
    pub elsewhere: BTreeSet<String>,
    /// Like `elsewhere`, but filled only if a tag or the publisher names this commit.
    ///
    /// These files do not count as coming from the source, but they suggest that the package was published from a stale checkout.
    pub former: BTreeSet<String>,
    /// The committed content of each published file that differs from the commit, by published path. `None` if it could not be read.
    pub originals: BTreeMap<String, Option<Vec<u8>>>,
    /// The manifests in the package's directory and in the directories above it.
    pub manifests: Manifests,
    /// The parsed form of `manifests`. It is made on first use, because a manifest that is published unchanged needs no parsing.
    declarations: OnceLock<Option<Box<dyn Declarations>>>,
    /// Names that the manifests or `.gitignore` mention but the package's directory does not contain. They are probably build outputs.
    outputs: HashSet<String>,
    declared_outputs: DeclaredOutputs,
    /// The names of the submodules that could not be fetched.
    missing: HashSet<String>,
    /// Whether a build of this source can produce machine code.
    pub compiles: bool,
}

/// A published file that is exactly what git makes of a committed file under `.gitattributes`.
#[derive(Debug)]
struct RewrittenFile {
    /// The SHA-256 of the published content.
    published: Digest,
    /// The object IDs of the same file as it is committed and as it is checked out.
    forms: Vec<String>,
}

/// Finds the files of a commit from which a published file may have been copied.
struct Places<'e> {
    by_path: HashMap<&'e str, &'e Entry>,
    /// The package's directory with a trailing slash, or empty for the repository's root.
    base: &'e str,
    /// The directory that the package was probably packed from.
    packed: Option<&'e str>,
}

impl<'e> Places<'e> {
    fn new(entries: &'e [Entry], base: &'e str, published: &Contents) -> Self {
        let by_path = entries.iter().filter(|entry| entry.kind != EntryKind::Link).map(|entry| (&*entry.path, entry)).collect();
        Self { by_path, base, packed: packed_folder(entries, published) }
    }

    /// Returns the files at the path of `member`, in the package's directory or in a layout directory such as `src/`.
    fn at_its_path(&self, member: &PackageFile) -> impl Iterator<Item = &'e Entry> + use<'e> {
        LAYOUTS.map(|layout| self.get(&format!("{}{layout}{}", self.base, member.path))).into_iter().flatten()
    }

    /// Like [`Self::at_its_path`], but also looks in `src/`, which many packages copy to a directory such as `lib/`.
    fn in_layout(&self, member: &PackageFile) -> impl Iterator<Item = &'e Entry> + use<'e> {
        let in_src = member.path.split_once('/').and_then(|(_, rest)| self.get(&format!("{}src/{rest}", self.base)));
        self.at_its_path(member).chain(in_src)
    }

    /// Like [`Self::in_layout`], but also looks in the directory that the package was packed from.
    fn all(&self, member: &PackageFile) -> impl Iterator<Item = &'e Entry> + use<'e> {
        self.in_layout(member).chain(self.packed.and_then(|packed| self.get(&format!("{packed}{}", member.path))))
    }

    fn get(&self, path: &str) -> Option<&'e Entry> {
        self.by_path.get(path).copied()
    }
}

impl CommitFiles {
    /// Reads the parts of a commit that are needed to explain the files of `published`.
    pub async fn read<C: CommitReader>(commit: &C, published: &Contents, packaging: &dyn PackagingRules) -> Result<Self, C::Error> {
        let mut tree = Self::default();
        let Some(CommitListing { entries, submodules, directory }) = commit.listing().await? else { return Ok(tree) };
        tree.add(&entries);
        for (_, entries) in &submodules {
            tree.add(entries);
        }
        let is_missing = |entry: &&Entry| entry.kind == EntryKind::Submodule && submodules.iter().all(|(path, _)| *path != entry.path);
        tree.missing = entries.iter().filter(is_missing).map(|entry| file_name(&entry.path).to_owned()).collect();
        tree.compiles |= !tree.missing.is_empty();
        if let Some(directory) = directory {
            let base = if directory.is_empty() { directory } else { format!("{directory}/") };
            let attributes = tree.read_manifests(commit, &entries, &base, packaging).await?;
            packaging.add_implied_manifests(&mut tree.manifests, published);
            let places = Places::new(&entries, &base, published);
            tree.read_originals(commit, &places, published).await?;
            if attributes.may_rewrite {
                tree.read_rewritten(commit, &places, published).await?;
            }
            if attributes.may_ignore {
                tree.export_ignored = read_export_ignored(commit, &entries, &base, published).await?;
            }
            tree.base = base;
        }
        Ok(tree)
    }

    /// Returns an estimate of the memory that this value uses, in bytes.
    pub fn size_bytes(&self) -> usize {
        let texts = self.originals.values().flatten().map(Vec::len).chain(self.manifests.texts().map(str::len));
        self.blobs.len() * FILE_BYTES + texts.sum::<usize>()
    }

    /// Returns the parsed manifests, or `None` if the ecosystem has none.
    pub(crate) fn declarations(&self, packaging: &dyn PackagingRules) -> Option<&dyn Declarations> {
        self.declarations.get_or_init(|| packaging.declarations(&self.manifests)).as_deref()
    }

    /// Returns the settings that the `published` manifests add, change or remove, and that are not known to be harmless, each with its manifest.
    pub(crate) fn unknown_settings(&self, published: &Contents, packaging: &dyn PackagingRules) -> BTreeSet<String> {
        let is_rewritten = |file: &&PackageFile| matches!(file.role, Role::Manifest(_)) && self.originals.contains_key(&file.path);
        let mut found = BTreeSet::new();
        for manifest in published.members.iter().filter(is_rewritten) {
            let keys = self.declarations(packaging).map_or_default(|parsed| parsed.unknown_settings(published, manifest));
            found.extend(keys.iter().map(|key| format!("{key} in {}", manifest.path)));
        }
        found
    }

    /// Returns whether the commit's manifests declare a field of a published manifest.
    pub(crate) fn declares(&self, field: &Field, packaging: &dyn PackagingRules) -> Declared {
        // Packaging rules outside this crate may implement only `PackagingRules::declares`.
        self.declarations(packaging).map_or_else(|| packaging.declares(&self.manifests, field), |parsed| parsed.declares(field))
    }

    /// Returns whether the commit contains the content of `member`.
    ///
    /// The file name must match too in two cases: installers run `member` because of its name (as with `build.rs`), or the commit has a
    /// different file at its path.
    pub fn has(&self, member: &PackageFile) -> bool {
        if matches!(member.role, Role::Hook(_)) || self.originals.contains_key(&member.path) {
            self.has_by_name(member)
        } else {
            self.has_content(member)
        }
    }

    /// Returns whether the commit contains the content of `member` under any name.
    pub fn has_content(&self, member: &PackageFile) -> bool {
        member.blobs.iter().any(|blob| self.blobs.contains_key(blob)) || self.is_rewritten(member)
    }

    /// Returns whether the commit contains the content of `member` under the same file name, in any directory.
    pub fn has_by_name(&self, member: &PackageFile) -> bool {
        let mut names = member.blobs.iter().filter_map(|blob| self.blobs.get(blob)).flatten();
        names.any(|name| name == file_name(&member.path)) || self.is_rewritten(member)
    }

    /// Returns whether `member` is a form of a committed file that git has rewritten for the published package.
    ///
    /// That holds for the published file itself, and for a rebuilt file at the same path that has the committed or checked-out content.
    pub(crate) fn is_rewritten(&self, member: &PackageFile) -> bool {
        let is_form =
            |file: &RewrittenFile| file.published == member.packed.digest || member.blobs.iter().any(|id| file.forms.contains(id));
        self.rewritten.get(&member.path).is_some_and(is_form)
    }

    /// Records that this commit was identified by the release's version, for example through its tag.
    ///
    /// The directory that holds most of the published files is then trusted as the package's directory. That is unsafe for other commits,
    /// because an uploader could publish a directory of mocks in place of the real code.
    pub fn accept_version(&mut self) {
        self.is_versioned = true;
        self.displaced.retain(|path, _| !self.in_place.contains(path));
    }

    /// Returns whether the commit contains the content of `member` at the corresponding path.
    pub(crate) fn has_in_place(&self, member: &PackageFile) -> bool {
        self.in_place.contains(&member.path)
    }

    /// Returns whether the commit has a symbolic link with the name and the target of `member`.
    pub(crate) fn has_link(&self, member: &PackageFile) -> bool {
        member.blobs.iter().any(|blob| self.links.contains(&(blob.clone(), file_name(&member.path).to_owned())))
    }

    /// Returns whether the commit contains the content of `member`, but only at other paths.
    pub(crate) fn has_only_elsewhere(&self, member: &PackageFile) -> bool {
        self.has_content(member) && !self.has_in_place(member)
    }

    /// Returns whether the commit has a file with the same name as `path`, ignoring directories and extensions.
    pub(crate) fn has_namesake(&self, path: &str) -> bool {
        self.namesakes(path).next().is_some()
    }

    /// Returns whether the commit has a file at `path`, relative to any of its directories.
    pub(crate) fn has_path(&self, path: &str) -> bool {
        self.namesakes(path).filter_map(|own| own.strip_suffix(path)).any(|folder| folder.is_empty() || folder.ends_with('/'))
    }

    /// Returns whether the commit has a file at `path`, relative to the package's directory or to a layout directory such as `src/`.
    pub(crate) fn has_own_path(&self, path: &str) -> bool {
        self.namesakes(path).filter_map(|own| own.strip_prefix(&self.base)?.strip_suffix(path)).any(|folder| LAYOUTS.contains(&folder))
    }

    /// Returns whether `git archive` leaves out the unpublished file that [`Self::has_own_path`] finds at `path`.
    pub(crate) fn is_export_ignored(&self, path: &str) -> bool {
        LAYOUTS.iter().any(|layout| self.export_ignored.contains(&format!("{}{layout}{path}", self.base)))
    }

    /// Returns whether `path` is a C or C++ file that Cython would generate from a file in the commit.
    pub(crate) fn translates_to(&self, path: &str) -> bool {
        let uses_cython = || self.manifests.texts().any(|text| text.to_lowercase().contains("cython"));
        let is_translated = |own: &str| extension(own) == "pyx" || (extension(own) == "py" && uses_cython());
        ["c", "cc", "cpp"].contains(&extension(path)) && self.namesakes(path).any(is_translated)
    }

    fn namesakes(&self, path: &str) -> impl Iterator<Item = &str> {
        self.by_stem.get(stem(path)).into_iter().flatten().map(String::as_str)
    }

    /// If `member` is the committed file with only `version` written into it, returns how certain it is that no code was changed.
    pub(crate) fn stamp(&self, member: &PackageFile, version: &str) -> Option<Stamp> {
        Stamp::of(self.originals.get(&member.path)?.as_deref()?, member.content(), version)
    }

    /// Returns whether the file or one of its directories is probably a build output.
    ///
    /// That is assumed if a manifest or `.gitignore` mentions its name, but the package's directory in the commit does not contain it.
    pub fn expects(&self, path: &str) -> bool {
        path.split('/').any(|part| self.outputs.contains(part))
    }

    /// Like [`Self::expects`], but checks only the file's own name, and not the names of its directories.
    pub fn expects_file(&self, path: &str) -> bool {
        self.outputs.contains(file_name(path))
    }

    /// Returns whether the release's own commit lacks `path`, and names that whole path in an ignore file, a manifest or its Makefile.
    pub(crate) fn declares_output(&self, path: &str) -> bool {
        self.is_versioned && !self.has_own_path(path) && self.declared_outputs.has(path)
    }

    /// Returns whether `path` may be inside a submodule that could not be fetched.
    pub fn lacks(&self, path: &str) -> bool {
        path.rsplit('/').skip(1).any(|folder| self.missing.contains(folder))
    }

    fn add(&mut self, entries: &[Entry]) {
        for entry in entries {
            self.blobs.entry(entry.id.clone()).or_default().push(file_name(&entry.path).to_owned());
            if entry.kind == EntryKind::Link {
                self.links.insert((entry.id.clone(), file_name(&entry.path).to_owned()));
            }
            self.compiles |= is_compilable(&entry.path);
            if !is_inert(&entry.path, b"") {
                self.by_stem.entry(stem(&entry.path).to_owned()).or_default().push(entry.path.clone());
            }
        }
    }

    /// Reads the manifests and, in the same request, the `.gitattributes` files. Returns which attributes those may set.
    async fn read_manifests<C: CommitReader>(
        &mut self,
        commit: &C,
        entries: &[Entry],
        base: &str,
        packaging: &dyn PackagingRules,
    ) -> Result<AttributeUse, C::Error> {
        let is_wanted = |entry: &&Entry| {
            let name = file_name(&entry.path);
            let is_above = base.starts_with(&entry.path[..entry.path.len() - name.len()]);
            let path = entry.path.strip_prefix(base).or(is_above.then_some(name));
            entry.path.strip_prefix(base) == Some(MAKEFILE)
                || path.is_some_and(|path| path == IGNORE_FILE || name == attributes::FILE || packaging.is_source_manifest(path))
        };
        let wanted: Vec<_> = entries.iter().filter(is_wanted).collect();
        let contents = commit.contents(&wanted.iter().map(|entry| &*entry.id).collect::<Vec<_>>(), TEXT_BYTES_MAX).await?;
        let own = entries.iter().filter_map(|entry| entry.path.strip_prefix(base));
        // These two directories are not build outputs: nearly every repository ignores them, and builds do not put them into a package.
        let present: HashSet<_> = own.flat_map(|path| path.split('/')).chain(["node_modules", "__pycache__"]).collect();
        let mut used = AttributeUse::default();
        for (entry, content) in wanted.into_iter().zip(contents) {
            let text = String::from_utf8_lossy(&content.unwrap_or_default()).into_owned();
            if file_name(&entry.path) == attributes::FILE {
                used.add(&text);
                continue;
            }
            let directory = &entry.path[..entry.path.len() - file_name(&entry.path).len()];
            match base.strip_prefix(directory) {
                Some(to_package) if file_name(&entry.path) == IGNORE_FILE => self.declared_outputs.add_ignore_file(to_package, &text),
                Some("") => self.declared_outputs.add_text(&text),
                _ => {}
            }
            if file_name(&entry.path) == MAKEFILE && !packaging.is_source_manifest(MAKEFILE) {
                continue;
            }
            self.outputs.extend(words(&text).filter(|word| !present.contains(word)).map(str::to_owned));
            match entry.path.strip_prefix(base) {
                _ if file_name(&entry.path) == IGNORE_FILE => {}
                Some(path) => drop(self.manifests.own.insert(path.to_owned(), text)),
                None => self.manifests.above.push(text),
            }
        }
        self.compiles |= self.manifests.texts().map(str::to_lowercase).any(|text| COMPILERS.iter().any(|tool| text.contains(tool)));
        Ok(used)
    }

    async fn read_originals<'m, C: CommitReader>(
        &mut self,
        commit: &C,
        places: &Places<'_>,
        published: &'m Contents,
    ) -> Result<(), C::Error> {
        let is_in_layout = |member: &PackageFile| places.in_layout(member).any(|entry| member.blobs.contains(&entry.id));
        let is_in_place = |member: &&PackageFile| places.all(member).any(|entry| member.blobs.contains(&entry.id));
        self.in_place = published.members.iter().filter(is_in_place).map(|member| member.path.clone()).collect();
        let with_original = |member: &'m PackageFile| Some((member, places.at_its_path(member).next()?.id.as_str()));
        let is_other = |member: &&PackageFile| !self.has_by_name(member) || (member.is_code() && !is_in_layout(member));
        let (members, ids): (Vec<_>, Vec<_>) = published.members.iter().filter(is_other).filter_map(with_original).unzip();
        for (member, original) in members.into_iter().zip(commit.contents(&ids, TEXT_BYTES_MAX).await?) {
            if !self.has_by_name(member) {
                self.originals.insert(member.path.clone(), original);
            } else if let Some(original) = original {
                self.displaced.insert(member.path.clone(), Digest::of(&original));
            }
        }
        Ok(())
    }

    /// Finds the published files that differ from the commit only because git has rewritten them on checkout or export.
    async fn read_rewritten<C: CommitReader>(&mut self, commit: &C, places: &Places<'_>, published: &Contents) -> Result<(), C::Error> {
        let mut differing = Vec::new();
        for member in published.members.iter().filter(|member| !self.has_by_name(member) && member.packed.content.is_some()) {
            let original = self.originals.get(&member.path).and_then(Option::as_deref);
            if original.is_none_or(|original| attributes::may_be_rewritten(original, member.content())) {
                differing.extend(places.all(member).next().map(|entry| (member, entry)));
            }
        }
        if differing.is_empty() {
            return Ok(());
        }
        let paths: Vec<_> = differing.iter().map(|(_, entry)| entry.path.as_str()).collect();
        let checkouts = commit.checkouts(&paths).await?;
        for (member, entry) in differing {
            if let Some(file) = checkouts.files.get(&entry.path).filter(|file| file.yields(member, &checkouts.commit)) {
                let forms = file.contents.iter().map(|content| blob_id(content)).chain([entry.id.clone()]).collect();
                self.rewritten.insert(member.path.clone(), RewrittenFile { published: member.packed.digest, forms });
                self.in_place.insert(member.path.clone());
                self.originals.remove(&member.path);
            }
        }
        Ok(())
    }
}

/// Returns the paths of the files in the package's directory `base` that are not published and that `git archive` leaves out.
async fn read_export_ignored<C: CommitReader>(
    commit: &C,
    entries: &[Entry],
    base: &str,
    published: &Contents,
) -> Result<BTreeSet<String>, C::Error> {
    let present: HashSet<_> = published.members.iter().map(|member| member.path.as_str()).collect();
    let is_published = |path: &str| LAYOUTS.iter().filter_map(|layout| path.strip_prefix(layout)).any(|path| present.contains(path));
    let is_missing = |path: &&str| path.strip_prefix(base).is_some_and(|path| !is_inert(path, b"") && !is_published(path));
    let missing: Vec<_> = entries.iter().map(|entry| entry.path.as_str()).filter(is_missing).collect();
    if missing.is_empty() { Ok(BTreeSet::new()) } else { commit.export_ignored(&missing).await }
}

/// Returns the directory of the commit (with a trailing slash) that the package was probably packed from.
///
/// This is the directory in which the largest number of the package's code files have the same relative path and content. It must be
/// searched for, because a project can publish any of its directories.
fn packed_folder<'e>(entries: &'e [Entry], published: &Contents) -> Option<&'e str> {
    let mut paths: HashMap<&str, Vec<&str>> = HashMap::new();
    for entry in entries {
        paths.entry(&entry.id).or_default().push(&entry.path);
    }
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for member in published.members.iter().filter(|member| member.is_code()) {
        let equal = member.blobs.iter().filter_map(|blob| paths.get(blob.as_str())).flatten();
        let folders = equal.filter_map(|path| path.strip_suffix(&member.path));
        for folder in folders.filter(|folder| folder.is_empty() || folder.ends_with('/')) {
            *counts.entry(folder).or_default() += 1;
        }
    }
    // On a tie, prefer the shortest path, so that a nested directory of mocks does not win.
    counts.into_iter().max_by_key(|(folder, count)| (*count, Reverse(folder.len()))).map(|(folder, _)| folder)
}
