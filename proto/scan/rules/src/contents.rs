//! Lists the files and manifest fields of a published or rebuilt package, in a form that is the same for every ecosystem.

pub mod file_kinds;
pub(crate) mod version_stamp;
pub(crate) mod vocabulary;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fmt::Debug;

use quorate_normalize::{ArchiveMember, Limits, Structure, members_with_structure};
use quorate_proto::Digest;
use quorate_proto::account::Effect;
use quorate_proto::comparison::Executable;
use serde::{Deserialize, Serialize};

use crate::git::blob::{BlobIds, is_sha256, sha256_blob_id};
use file_kinds::{extension, file_name, is_compiled, is_inert, loaded_as_code, module_name};

/// The extensions that Node.js adds to the name of a required module.
const REQUIRED: [&str; 3] = ["js", "json", "node"];

/// The most file content that is kept in memory for one package, in bytes.
const HELD_BYTES_MAX: u64 = 128 << 20;
/// The placeholder that replaces a release's own version in paths and fields, so that two releases can be compared.
pub const OWN_VERSION: &str = "{version}";
/// The name of the pseudo-file that represents the registry's metadata for a release.
///
/// The name cannot collide with a real file, because no path in an archive begins with a slash.
pub const REGISTRY_ENTRY: &str = "/registry entry";

/// The rules of one ecosystem: which files its packaging tools write, and which files and fields its installers run.
pub trait PackagingRules: Sync {
    /// Returns whether a package with this file name has all its files in one top-level directory, which installers strip.
    fn has_top_folder(&self, _file: &str) -> bool {
        true
    }

    /// Returns the path that an artifact has in the source tree, if the artifact is not an archive. A `.pom` file gives `pom.xml`.
    ///
    /// Such an artifact is treated as a package with a single file.
    fn single(&self, _file: &str) -> Option<&'static str> {
        None
    }

    /// Returns whether installers unpack the package, so that names which differ only in case can collide.
    fn is_unpacked(&self) -> bool {
        true
    }

    /// Returns the repository that the manifest `member` names as the package's source, if it is not on a well-known git host.
    ///
    /// A home page does not count, because its URL looks like that of a repository too.
    fn self_hosted_source(&self, _member: &PackageFile) -> Option<String> {
        None
    }

    /// Returns whether any build may generate a file at this path, so that only a rebuild can check the file.
    fn may_make(&self, _path: &str) -> bool {
        false
    }

    /// Returns whether rebuilding is supported for a project that has these manifests.
    fn builds(&self, _source: &Manifests) -> bool {
        true
    }

    /// Returns the platform that a package's file name restricts it to, or `None` if the package is for every platform.
    fn platform(&self, _file: &str) -> Option<String> {
        None
    }

    /// Returns the name of the build tool whose version this file states, if a rebuild needs that version.
    fn named_tool(&self, _member: &PackageFile) -> Option<&'static str> {
        None
    }

    /// Returns the published files that differ from their rebuilt versions only in metadata that has no effect.
    ///
    /// Examples are the version of the packaging tool and the branch of the checkout.
    fn other_notes<'a>(&self, _published: &'a Contents, _rebuilt: &Contents) -> Vec<&'a PackageFile> {
        Vec::new()
    }

    /// Returns how the ecosystem's installers and loaders can load this file.
    fn loading(&self, _file: &Contents, _member: &PackageFile) -> Loading {
        Loading::Unknown
    }

    /// Returns whether a file is source code in a language that the ecosystem's loaders do not run, such as Python in a crate.
    fn is_foreign_source(&self, _path: &str) -> bool {
        false
    }

    /// Returns the part of a file's content to search for references to other files.
    ///
    /// Lists of files that the packaging tool wrote are left out, because they do not cause those files to be loaded.
    fn naming_part(&self, member: &PackageFile) -> Vec<u8> {
        member.content().to_vec()
    }

    /// Returns whether release tools leave a file behind at this path. Such a file counts as packaging metadata, unless code mentions it.
    fn leaves(&self, _path: &str) -> bool {
        false
    }

    /// Returns the role of the file at `path`, which is relative to the package's top-level directory.
    fn role(&self, path: &str, member: &ArchiveMember) -> Role;

    /// Returns a manifest's fields in the form used for comparing it with a rebuilt manifest.
    ///
    /// In this form, dependencies include their version requirements in a normalized spelling.
    fn terms(&self, member: &PackageFile) -> Vec<Field> {
        member.fields().to_vec()
    }

    /// Returns whether a committed file at this path is a manifest that may declare fields.
    ///
    /// This is asked about the files in the package's directory and in the directories above it.
    fn is_source_manifest(&self, path: &str) -> bool;

    /// Adds the manifests that a release tool derives from the committed ones in a fixed way.
    fn add_implied_manifests(&self, _source: &mut Manifests, _published: &Contents) {}

    /// Parses the source's manifests. Returns `None` if the ecosystem has no manifests.
    fn declarations(&self, _source: &Manifests) -> Option<Box<dyn Declarations>> {
        None
    }

    /// Returns whether the source's manifests declare a field of a published manifest.
    ///
    /// Each call parses the manifests. The rules therefore ask the commit's files, which keep the result of [`Self::declarations`].
    fn declares(&self, source: &Manifests, field: &Field) -> Declared {
        self.declarations(source).map_or(Declared::No, |declarations| declarations.declares(field))
    }

    /// Returns whether the registry's metadata should repeat the package's own manifest, so that each field of [`REGISTRY_ENTRY`] is a
    /// mismatch. That is not so for Maven, whose metadata is the only manifest of a jar.
    fn entry_repeats_manifest(&self) -> bool {
        false
    }

    /// Returns the names of the dependencies in a manifest that a default installation leaves out.
    fn optional_dependencies(&self, _manifest: &PackageFile) -> Vec<String> {
        Vec::new()
    }
}

/// The parsed manifests of a commit. It has no access to their text, so a question about a field cannot parse them again.
pub trait Declarations: Debug + Send + Sync {
    /// Returns whether the manifests declare a field of a published manifest.
    fn declares(&self, field: &Field) -> Declared;

    /// Returns whether the manifests have this very field, and not only a placeholder that packaging tools replace.
    fn declares_verbatim(&self, field: &Field) -> bool {
        self.declares(field) == Declared::Yes
    }

    /// Returns the keys that `manifest`, a file of `published`, adds, changes or removes, apart from added fields and harmless keys.
    fn unknown_settings(&self, _published: &Contents, _manifest: &PackageFile) -> BTreeSet<String> {
        BTreeSet::new()
    }

    /// Returns the keys of the settings that `manifest`, a file of `published`, adds, changes or removes.
    ///
    /// Removing or reordering a setting can change which code runs too, so it is not enough that each published field is declared.
    fn differing_settings(&self, _published: &Contents, _manifest: &PackageFile) -> BTreeSet<String> {
        BTreeSet::new()
    }
}

/// How an ecosystem's installers and loaders can load a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Loading {
    /// Installers and loaders never load the file. Only the package's own code could open it.
    Never,
    /// The file is a module in the package's own directories, and is loaded only if something imports it.
    ByName,
    /// The file is a module in a top-level directory that has no build target, and is loaded only if something names that directory.
    ByDirectory,
    /// The file may be loaded automatically, because the rules cannot show otherwise.
    Unknown,
}

/// The texts of the manifests in a commit.
#[derive(Clone, Debug, Default)]
pub struct Manifests {
    /// The package's own manifests, by their path relative to the package's directory.
    pub own: BTreeMap<String, String>,
    /// The manifests in the directories above the package, such as a workspace manifest.
    pub above: Vec<String>,
}

/// The role that a file has in its package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// An ordinary file.
    Plain,
    /// A file that installers act on because of its name, such as `build.rs` or `binding.gyp`.
    Hook(Effect),
    /// Metadata that the packaging tool wrote, and that causes no code to run.
    Metadata,
    /// A manifest, with those of its fields that can cause code to run.
    Manifest(Vec<Field>),
}

/// A manifest field that can cause code to run, such as an install script, a dependency or an entry point.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Field {
    /// The way in which the field causes code to run.
    pub effect: Effect,
    /// The name of the script, dependency or entry point.
    pub name: String,
    /// The field's value, such as a command, a version range or a path.
    pub value: String,
}

/// Whether a package's source declares a field of its published manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Declared {
    /// The source declares the field.
    Yes,
    /// The source does not declare this exact field, but release tools are known to generate such a field from what the source declares.
    Derivable,
    /// The source does not declare the field.
    No,
}

/// The files in one published or rebuilt package.
#[derive(Debug)]
pub struct Contents {
    /// The package's file name, such as `demo-1.0.tar.gz`.
    pub file: String,
    /// The release's version.
    pub version: String,
    /// Whether all files are in one top-level directory. This distinguishes a source distribution from a wheel.
    pub has_top_folder: bool,
    /// The files in the package.
    pub members: Vec<PackageFile>,
}

/// One file in a package.
#[derive(Debug)]
pub struct PackageFile {
    /// The file as it is stored in the archive.
    pub packed: ArchiveMember,
    /// The file's path, without the package's top-level directory.
    pub path: String,
    /// The path with the release's version replaced by [`OWN_VERSION`], for matching files across releases.
    pub key: String,
    /// The SHA-256 of the content with the release's version replaced by [`OWN_VERSION`].
    pub unstamped: Digest,
    /// The git object IDs that the content can have: as published, with LF line endings, and as a Git LFS pointer.
    ///
    /// Empty if the content was not kept in memory.
    pub blobs: Vec<String>,
    /// The file's role in the package.
    pub role: Role,
    /// Whether the file looks like inert data by its name, but a manifest or another file runs it as code.
    pub is_run: bool,
}

impl Contents {
    /// Lists the files in a package.
    ///
    /// If the archive cannot be read completely, the whole archive is added as one more code file, so that the unread part counts as
    /// unexplained.
    pub fn of(bytes: &[u8], file: &str, version: &str, packaging: &dyn PackagingRules) -> Self {
        Self::with_structure(bytes, file, version, packaging, BlobIds::of).0
    }

    /// Works like [`Self::of`], and also returns the structure of the archive. `ids_of` lets the caller cache [`BlobIds::of`].
    pub fn with_structure(
        bytes: &[u8],
        file: &str,
        version: &str,
        packaging: &dyn PackagingRules,
        ids_of: fn(&[u8], Digest) -> BlobIds,
    ) -> (Self, Structure) {
        let (mut read, structure) = members_with_structure(bytes, file, &Limits::default(), HELD_BYTES_MAX).unwrap_or_default();
        if !read.is_complete {
            let (name, content) = packaging.single(file).map_or((file, None), |path| (path, Some(bytes.into())));
            read.all.push(ArchiveMember { name: name.to_owned(), digest: Digest::of(bytes), executable: Executable::Code, content });
        }
        let has_top_folder = packaging.has_top_folder(file);
        let member = |packed: ArchiveMember| {
            let parts: Vec<_> = packed.name.split('/').filter(|part| !matches!(*part, "" | ".")).collect();
            let path = parts[usize::from(has_top_folder && parts.len() > 1)..].join("/");
            let mut blobs = packed.content.as_deref().map_or_default(|content| ids_of(content, packed.digest).all());
            blobs.extend(packed.content.iter().flat_map(|content| blobs_of_wheel_script(&path, content)));
            let stamped = packed.content.as_deref().filter(|content| memchr::memmem::find(content, version.as_bytes()).is_some());
            let text = stamped.and_then(|content| std::str::from_utf8(content).ok());
            PackageFile {
                key: path.replace(version, OWN_VERSION),
                unstamped: text.map_or(packed.digest, |text| Digest::of(text.replace(version, OWN_VERSION).as_bytes())),
                blobs,
                role: role_of(&packed, &path, packaging),
                is_run: false,
                path,
                packed,
            }
        };
        let mut members: Vec<_> = read.all.into_iter().map(member).collect();
        if let Some(left) = members.iter().position(|member| packaging.leaves(&member.path)) {
            let name = members[left].path.as_bytes();
            let mut programs = members.iter().filter(|member| module_name(&member.path).is_some() && !extension(&member.path).is_empty());
            if programs.all(|program| memchr::memmem::find(program.content(), name).is_none()) {
                members[left].role = Role::Metadata;
            }
        }
        mark_run_documents(&mut members);
        (Self { file: file.to_owned(), version: version.to_owned(), has_top_folder, members }, structure)
    }

    /// Adds the object IDs that the files have in the repository of `commit`, if that uses SHA-256.
    #[must_use]
    pub fn with_ids_for(mut self, commit: Option<&str>) -> Self {
        for member in self.members.iter_mut().filter(|member| commit.is_some_and(is_sha256) && !member.blobs.is_empty()) {
            let ids = BlobIds::hashed(member.content(), member.packed.digest, sha256_blob_id).all();
            member.blobs.extend(ids);
        }
        self
    }

    /// Returns the fields of all manifests in the package.
    pub(crate) fn fields(&self) -> impl Iterator<Item = &Field> {
        self.members.iter().flat_map(PackageFile::fields)
    }

    /// Returns whether anything in the package runs at installation or at interpreter start-up.
    pub fn has_script(&self) -> bool {
        self.members.iter().any(PackageFile::runs_unasked)
    }

    /// Returns whether any file in the package is compiled code.
    pub fn has_compiled(&self) -> bool {
        self.members.iter().any(|member| is_compiled(&member.path, member.content()))
    }

    /// Adds a pseudo-file, [`REGISTRY_ENTRY`], for the fields that the registry's metadata has and the package's own manifest lacks.
    #[must_use]
    pub fn with_entry(mut self, fields: &[Field]) -> Self {
        if !fields.is_empty() {
            let text: String = fields.iter().flat_map(|field| [&field.name, ": ", &field.value, "\n"]).collect();
            let (name, digest) = (REGISTRY_ENTRY.to_owned(), Digest::of(text.as_bytes()));
            let packed = ArchiveMember { name: name.clone(), digest, executable: Executable::Code, content: Some(text.as_bytes().into()) };
            let role = Role::Manifest(fields.to_vec());
            self.members.push(PackageFile {
                packed,
                path: name.clone(),
                key: name,
                unstamped: digest,
                blobs: Vec::new(),
                role,
                is_run: false,
            });
        }
        self
    }
}

/// Returns the role of a file. A path with `..` can overwrite any other file of the package, so it is never metadata or a manifest.
fn role_of(packed: &ArchiveMember, path: &str, packaging: &dyn PackagingRules) -> Role {
    let leaves_its_folder = path.split(['/', '\\']).any(|part| part == "..");
    match packed.content.as_ref().map(|_| packaging.role(path, packed)) {
        Some(role) if !leaves_its_folder || matches!(role, Role::Hook(_)) => role,
        _ => Role::Plain,
    }
}

/// Sets `is_run` on each data file that is run as code: an entry point or install script mentions it, or code loads it as a module.
///
/// That includes a file that has a module's name without the extension, because `require` tries that name first.
fn mark_run_documents(members: &mut [PackageFile]) {
    let fields = members.iter().flat_map(PackageFile::fields).filter(|field| field.effect != Effect::Dependency);
    let loaded = members.iter().flat_map(|member| loaded_as_code(&member.path, member.content()));
    let names: HashSet<_> = fields.flat_map(|field| words(&field.value)).chain(loaded).map(str::to_owned).collect();
    let modules = members.iter().filter_map(|member| member.path.rsplit_once('.')).filter(|(_, ending)| REQUIRED.contains(ending));
    let shadowing: HashSet<_> = modules.map(|(name, _)| name.to_owned()).collect();
    for member in members {
        member.is_run = member.is_data() && (names.contains(file_name(&member.path)) || shadowing.contains(&member.path));
    }
}

impl PackageFile {
    /// Returns the file's content, which is empty if the content was not kept in memory.
    pub fn content(&self) -> &[u8] {
        self.packed.content.as_deref().unwrap_or_default()
    }

    /// Returns the top-level directory of the file's `key`, or an empty string for a file at the package's root.
    pub(crate) fn top(&self) -> &str {
        self.key.split_once('/').map_or("", |(top, _)| top)
    }

    /// Returns whether the file is code, as opposed to inert data, packaging metadata or a manifest.
    pub fn is_code(&self) -> bool {
        matches!(self.role, Role::Plain | Role::Hook(_)) && !self.is_data()
    }

    /// Returns whether the file runs at installation or at interpreter start-up because of its name, as `build.rs` does.
    pub(crate) fn is_automatic_hook(&self) -> bool {
        matches!(self.role, Role::Hook(effect) if effect.runs_unasked())
    }

    /// Returns whether the file or one of its fields runs at installation or at interpreter start-up.
    pub(crate) fn runs_unasked(&self) -> bool {
        self.is_automatic_hook() || self.fields().iter().any(|field| field.effect.runs_unasked())
    }

    /// Returns whether the file has no bytes. A file whose content was not kept in memory is not empty.
    pub(crate) fn is_empty(&self) -> bool {
        self.packed.content.as_ref().is_some_and(|content| content.is_empty())
    }

    /// Returns whether the file is inert data, such as documentation or an image, that nothing runs.
    pub(crate) fn is_data(&self) -> bool {
        !self.is_run && is_inert(&self.path, self.content())
    }

    /// Returns whether git could store both files as the same object.
    ///
    /// That is the case if they differ at most in line endings, or if one is the Git LFS pointer to the other.
    pub(crate) fn is_stored_like(&self, other: &Self) -> bool {
        self.packed.digest == other.packed.digest || self.blobs.iter().any(|blob| other.blobs.contains(blob))
    }

    /// Returns the fields of a manifest, or an empty slice for any other file.
    pub fn fields(&self) -> &[Field] {
        if let Role::Manifest(fields) = &self.role { fields } else { &[] }
    }
}

impl Field {
    /// Creates a field.
    pub fn new(effect: Effect, name: &str, value: &str) -> Self {
        Self { effect, name: name.to_owned(), value: value.to_owned() }
    }

    /// Returns the URL or alias that a dependency is installed from, without its version.
    ///
    /// The result is empty for an ordinary dependency, which is installed from the registry by its name.
    pub fn place(&self) -> &str {
        let place = self.value.split('#').next().unwrap_or_default();
        let place = place.rsplit_once('@').filter(|(_, version)| !version.contains('/')).map_or(place, |(place, _)| place);
        if place.contains([':', '/']) { place } else { "" }
    }

    /// Returns a copy of the field in whose value `version` is replaced by [`OWN_VERSION`].
    #[must_use]
    pub fn unstamped(&self, version: &str) -> Self {
        Self::new(self.effect, &self.name, &self.value.replace(version, OWN_VERSION))
    }
}

impl Manifests {
    /// Returns the text of the package's own manifest with this name, or an empty string if there is none.
    pub fn text(&self, name: &str) -> &str {
        self.own.get(name).map_or("", String::as_str)
    }

    /// Returns the texts of all manifests, including those above the package's directory.
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        self.own.values().chain(&self.above).map(String::as_str)
    }
}

/// Splits a text into words that could be names of files or packages.
pub fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && !"-_.".contains(c)).filter(|word| !word.is_empty())
}

/// Returns the object IDs that a script in a wheel may have had before the build replaced its interpreter with `python`.
fn blobs_of_wheel_script(path: &str, content: &[u8]) -> Vec<String> {
    let Some(code) = content.strip_prefix(b"#!python").filter(|_| path.contains(".data/scripts/")) else { return Vec::new() };
    let originals =
        ["env python", "env python3", "python", "python3"].map(|program| [format!("#!/usr/bin/{program}").as_bytes(), code].concat());
    originals.iter().flat_map(|original| BlobIds::of(original, Digest::of(original)).all()).collect()
}
