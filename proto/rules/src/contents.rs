//! Lists the members of a published or rebuilt file, and the fields of its manifests, in terms that every ecosystem has.

pub mod file_kinds;

use std::collections::{BTreeMap, HashSet};

use quorate_normalize::{ArchiveMember, Limits};
use quorate_proto::Digest;
use quorate_proto::account::Effect;
use quorate_proto::comparison::Executable;
use serde::{Deserialize, Serialize};

use crate::git::blob::BlobIds;
use file_kinds::{extension, file_name, is_compiled, is_inert, loaded_as_code, module_name};

/// Most bytes of contents that are held of one file.
const HELD_BYTES_MAX: u64 = 128 << 20;
/// Stands for the release's own version in paths and fields, so that those of two releases can be compared.
pub const OWN_VERSION: &str = "{version}";
/// The name of the member that stands for the registry's entry. No path in an archive begins with a slash.
pub const REGISTRY_ENTRY: &str = "/registry entry";

/// What an ecosystem's packing tools write, and what its installers run.
pub trait PackagingRules: Sync {
    /// Whether all members of such a file are below one folder that installers remove.
    fn has_top_folder(&self, _file: &str) -> bool {
        true
    }

    /// The path in the source of a file that is no archive. Such a file is its own only member.
    fn single(&self, _file: &str) -> Option<&'static str> {
        None
    }

    /// Whether any build may make a member at this path, so that only a rebuild can judge it.
    fn may_make(&self, _path: &str) -> bool {
        false
    }

    /// Whether nodes can build a source with these manifests.
    fn builds(&self, _source: &Manifests) -> bool {
        true
    }

    /// The platform that a file's name limits it to, if it does.
    fn platform(&self, _file: &str) -> Option<String> {
        None
    }

    /// The build tool whose version a member states, if a rebuild needs that.
    fn named_tool(&self, _member: &PackageFile) -> Option<&'static str> {
        None
    }

    /// The members that differ from the rebuilt ones only in what the packer notes about itself and the checkout, without effect.
    fn other_notes<'a>(&self, _published: &'a Contents, _rebuilt: &Contents) -> Vec<&'a PackageFile> {
        Vec::new()
    }

    /// How the ecosystem's tools come to load a member.
    fn loading(&self, _file: &Contents, _member: &PackageFile) -> Loading {
        Loading::Unknown
    }

    /// The part of a member that can make others load. The packer's own lists of files are left out.
    fn naming_part(&self, member: &PackageFile) -> Vec<u8> {
        member.content().to_vec()
    }

    /// Whether release tools leave a file at this path. It is the packer's, unless code names it.
    fn leaves(&self, _path: &str) -> bool {
        false
    }

    /// The role of the member at `path`, below the top folder.
    fn role(&self, path: &str, member: &ArchiveMember) -> Role;

    /// The fields of a manifest for comparing it with a rebuilt one: dependencies have their versions, in one spelling.
    fn terms(&self, member: &PackageFile) -> Vec<Field> {
        member.fields().to_vec()
    }

    /// Whether a source file at this path, in the package's folder or above it, may declare fields.
    fn is_source_manifest(&self, path: &str) -> bool;

    /// Whether the source declares a field of a published manifest.
    fn declares(&self, source: &Manifests, field: &Field) -> Declared;
}

/// How installers and loaders come to a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Loading {
    /// They never take it. Only code of the package could open it.
    Never,
    /// It is a module in the package's own folders, and is loaded if something imports it.
    ByName,
    /// Neither is shown.
    Unknown,
}

/// The texts of a source's manifests.
#[derive(Clone, Debug, Default)]
pub struct Manifests {
    /// Those of the package, by their paths in its folder.
    pub own: BTreeMap<String, String>,
    /// Those in folders above it.
    pub above: Vec<String>,
}

/// The role of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// An ordinary file.
    Plain,
    /// A file that installers act on because of its name.
    Hook(Effect),
    /// Metadata of the packer that makes nothing run.
    Metadata,
    /// A manifest, with the fields that make something run.
    Manifest(Vec<Field>),
}

/// A field of a manifest that makes something run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Field {
    /// What it does.
    pub effect: Effect,
    /// The name of the script, dependency or entry point.
    pub name: String,
    /// Its value.
    pub value: String,
}

/// Whether a source declares a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Declared {
    /// It does.
    Yes,
    /// Release tools are known to derive such a field from such a source.
    Derivable,
    /// It does not.
    No,
}

/// The members of one file.
#[derive(Debug)]
pub struct Contents {
    /// The file's name.
    pub file: String,
    /// The release's version.
    pub version: String,
    /// Whether the file has a top folder. This tells a source distribution from a wheel.
    pub has_top_folder: bool,
    /// The members.
    pub members: Vec<PackageFile>,
}

/// One member.
#[derive(Debug)]
pub struct PackageFile {
    /// The member as the archive has it.
    pub packed: ArchiveMember,
    /// Its path below the top folder.
    pub path: String,
    /// The path with [`OWN_VERSION`].
    pub key: String,
    /// SHA-256 of the content with [`OWN_VERSION`].
    pub unstamped: Digest,
    /// Git's object names of the content, also with other line endings and as a pointer of Git LFS. Empty if the content is not held.
    pub blobs: Vec<String>,
    /// Its role.
    pub role: Role,
    /// Whether it is a document by its name, but a manifest or another member has it run as code.
    pub is_run: bool,
}

impl Contents {
    /// Reads a file. If it cannot be read to its end, the file as a whole is one more member, which nothing explains.
    pub fn of(bytes: &[u8], file: &str, version: &str, packaging: &dyn PackagingRules) -> Self {
        let mut read = quorate_normalize::members(bytes, file, &Limits::default(), HELD_BYTES_MAX).unwrap_or_default();
        if !read.is_complete {
            let (name, content) = packaging.single(file).map_or((file, None), |path| (path, Some(bytes.into())));
            read.all.push(ArchiveMember { name: name.to_owned(), digest: Digest::of(bytes), executable: Executable::Code, content });
        }
        let has_top_folder = packaging.has_top_folder(file);
        let member = |packed: ArchiveMember| {
            let parts: Vec<_> = packed.name.split('/').filter(|part| !matches!(*part, "" | ".")).collect();
            let path = parts[usize::from(has_top_folder && parts.len() > 1)..].join("/");
            let blobs = packed.content.as_deref().map(|content| BlobIds::of(content, packed.digest).all()).unwrap_or_default();
            let text = packed.content.as_deref().and_then(|content| std::str::from_utf8(content).ok());
            PackageFile {
                key: path.replace(version, OWN_VERSION),
                unstamped: text.map_or(packed.digest, |text| Digest::of(text.replace(version, OWN_VERSION).as_bytes())),
                blobs,
                role: if packed.content.is_some() { packaging.role(&path, &packed) } else { Role::Plain },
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
        Self { file: file.to_owned(), version: version.to_owned(), has_top_folder, members }
    }

    /// Whether a member is machine code.
    pub fn has_compiled(&self) -> bool {
        self.members.iter().any(|member| is_compiled(&member.path, member.content()))
    }

    /// Adds fields that only the registry's entry has, as one more manifest.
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

/// Marks the documents that an entry point or an install script names, or that code loads as a module.
fn mark_run_documents(members: &mut [PackageFile]) {
    let fields = members.iter().flat_map(PackageFile::fields).filter(|field| field.effect != Effect::Dependency);
    let loaded = members.iter().flat_map(|member| loaded_as_code(&member.path, member.content()));
    let names: HashSet<_> = fields.flat_map(|field| words(&field.value)).chain(loaded).map(str::to_owned).collect();
    for member in members {
        member.is_run = member.is_data() && names.contains(file_name(&member.path));
    }
}

impl PackageFile {
    /// The content; empty if it is not held.
    pub fn content(&self) -> &[u8] {
        self.packed.content.as_deref().unwrap_or_default()
    }

    /// Whether it is code, and no manifest.
    pub fn is_code(&self) -> bool {
        matches!(self.role, Role::Plain | Role::Hook(_)) && !self.is_data()
    }

    /// Whether it is inert data.
    pub(crate) fn is_data(&self) -> bool {
        !self.is_run && is_inert(&self.path, self.content())
    }

    /// Whether git would store both as one content: they differ at most in line ends, or one is the other's pointer of Git LFS.
    pub(crate) fn is_stored_like(&self, other: &Self) -> bool {
        self.packed.digest == other.packed.digest || self.blobs.iter().any(|blob| other.blobs.contains(blob))
    }

    /// The fields, if it is a manifest.
    pub fn fields(&self) -> &[Field] {
        if let Role::Manifest(fields) = &self.role { fields } else { &[] }
    }
}

impl Field {
    /// Makes a field.
    pub fn new(effect: Effect, name: &str, value: &str) -> Self {
        Self { effect, name: name.to_owned(), value: value.to_owned() }
    }

    /// The address or alias that a dependency is installed from, without its version. Empty for the registry's package of its name.
    pub fn place(&self) -> &str {
        let place = self.value.split('#').next().unwrap_or_default();
        let place = place.rsplit_once('@').filter(|(_, version)| !version.contains('/')).map_or(place, |(place, _)| place);
        if place.contains([':', '/']) { place } else { "" }
    }

    /// The field with [`OWN_VERSION`].
    #[must_use]
    pub fn unstamped(&self, version: &str) -> Self {
        Self::new(self.effect, &self.name, &self.value.replace(version, OWN_VERSION))
    }
}

impl Manifests {
    /// The text of the package's own manifest of this name; empty if there is none.
    pub fn text(&self, name: &str) -> &str {
        self.own.get(name).map_or("", String::as_str)
    }

    /// All texts.
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        self.own.values().chain(&self.above).map(String::as_str)
    }
}

/// Splits a text into names of files and packages.
pub fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && !"-_.".contains(c)).filter(|word| !word.is_empty())
}
