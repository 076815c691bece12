//! The packaging rules for Maven artifacts. Does no I/O.
//!
//! They say which files Maven writes into a jar, which files and fields can cause code to run, and which differences another JDK explains.

pub mod class;
pub mod gradle_module;
pub mod pom;

use std::collections::{BTreeSet, HashMap};

use quorate_normalize::{ArchiveMember, jar_manifest};
use quorate_proto::account::Effect;
use quorate_proto::result::Assist;

use super::Settings;
use crate::contents::file_kinds::{extension, file_name, is_inert, is_leftover};
use crate::contents::{Contents, Declarations, Declared, Field, Loading, Manifests, PackageFile, PackagingRules, REGISTRY_ENTRY, Role};
use crate::difference_weight::DifferenceWeight;
use crate::git::url::self_hosted_repository;
use class::Class;
use pom::{GRADLE, POM, Pom, may_be};

/// The name of the [`Assist`] which records that a rebuild used a different major version of the JDK than the publisher.
pub const OTHER_JDK: &str = "other-jdk";
/// The path of a jar's manifest.
pub const MANIFEST: &str = "META-INF/MANIFEST.MF";
/// The attributes of a jar's manifest that choose which code runs, in lower case.
const ENTRY_POINTS: [&str; 8] = [
    "main-class",
    "class-path",
    "multi-release",
    "premain-class",
    "agent-class",
    "launcher-agent-class",
    "boot-class-path",
    "bundle-activator",
];
/// The extensions of source files in JVM languages.
pub const SOURCES: [&str; 4] = ["java", "kt", "scala", "groovy"];
/// The plugins that publish a different POM than the one in the source.
pub const POM_WRITERS: [&str; 2] = [FLATTEN_PLUGIN, "maven-shade-plugin"];
/// The only one of them that also writes parent POMs.
const FLATTEN_PLUGIN: &str = "flatten-maven-plugin";

/// The packaging rules of Maven.
#[derive(Clone, Copy, Debug)]
pub struct MavenPackaging;

/// What the committed POMs declare.
#[derive(Debug)]
struct Committed {
    /// The names of the dependencies. A name may contain a property that another POM defines.
    dependencies: Vec<String>,
    /// Whether a tool writes the published POM, which may then have other dependencies than the committed POMs.
    is_written: bool,
    /// Whether that tool also writes the settings of a parent POM.
    has_written_settings: bool,
    own: Pom,
    /// The text of `own`.
    text: String,
}

impl PackagingRules for MavenPackaging {
    fn is_unpacked(&self) -> bool {
        false
    }

    fn self_hosted_source(&self, member: &PackageFile) -> Option<String> {
        let pom = (file_name(&member.path) == POM).then(|| Pom::parse(member.content()))??;
        // The last address is the home page. Without a connection, the page in `<scm>` is taken for a git repository.
        let stated = pom.addresses.split_last()?.1;
        let prefix = if stated.iter().any(|address| address.starts_with("scm:")) { "scm:git:" } else { "" };
        stated.iter().find_map(|address| self_hosted_repository(address.strip_prefix(prefix)?))
    }

    fn has_top_folder(&self, _: &str) -> bool {
        false
    }

    fn single(&self, file: &str) -> Option<&'static str> {
        (extension(file) == "pom").then_some(POM)
    }

    fn may_make(&self, path: &str) -> bool {
        !SOURCES.contains(&extension(path))
    }

    fn builds(&self, source: &Manifests) -> bool {
        source.own.contains_key(POM)
    }

    fn named_tool(&self, member: &PackageFile) -> Option<&'static str> {
        (member.path == MANIFEST && stated_jdk(member.content()).is_some()).then_some("the JDK")
    }

    fn loading(&self, _: &Contents, member: &PackageFile) -> Loading {
        // Leftovers such as backups are never loaded. Any other file may be, because frameworks search the class path for resources.
        if is_leftover(&member.path) { Loading::Never } else { Loading::Unknown }
    }

    fn role(&self, path: &str, member: &ArchiveMember) -> Role {
        let content = member.content.as_deref().unwrap_or_default();
        let is_signature =
            path.strip_prefix("META-INF/").is_some_and(|name| !name.contains('/') && ["SF", "RSA", "DSA", "EC"].contains(&extension(name)));
        match path {
            POM => Pom::parse(content).map_or(Role::Plain, |pom| Role::Manifest(pom.fields)),
            MANIFEST => entry_points(content).map_or(Role::Plain, |all| {
                Role::Manifest(all.iter().map(|(name, value)| Field::new(Effect::EntryPoint, name, value)).collect())
            }),
            _ if is_signature || (path.starts_with("META-INF/maven/") && ["pom.properties", POM].contains(&file_name(path))) => {
                Role::Metadata
            }
            _ => Role::Plain,
        }
    }

    fn terms(&self, member: &PackageFile) -> Vec<Field> {
        let pom = if member.path == POM { Pom::parse(member.content()) } else { None };
        pom.map_or_else(|| member.fields().to_vec(), |pom| pom.terms)
    }

    fn is_source_manifest(&self, path: &str) -> bool {
        path == POM || GRADLE.contains(&path)
    }

    fn declarations(&self, source: &Manifests) -> Option<Box<dyn Declarations>> {
        let poms = source.texts().filter_map(|text| Pom::parse(text.as_bytes()));
        // In a parent POM, `${project.groupId}` resolves to the group of each child module, so the unresolved name is matched too.
        let names =
            |pom: Pom| pom.fields.into_iter().chain(pom.terms.into_iter().filter(|term| term.name.starts_with("${project.groupId}:")));
        let is_written_by = |plugin: &str| source.text(POM).is_empty() || source.texts().any(|text| text.contains(plugin));
        Some(Box::new(Committed {
            dependencies: poms.flat_map(names).map(|field| field.name).collect(),
            is_written: POM_WRITERS.into_iter().any(is_written_by),
            has_written_settings: is_written_by(FLATTEN_PLUGIN),
            own: Pom::parse(source.text(POM).as_bytes()).unwrap_or_default(),
            text: source.text(POM).to_owned(),
        }))
    }
}

impl Declarations for Committed {
    fn declares(&self, field: &Field) -> Declared {
        match field.effect {
            Effect::Dependency if self.dependencies.iter().any(|own| *own == field.name || is_open(own, &field.name)) => Declared::Yes,
            Effect::Dependency if !self.is_written => Declared::No,
            _ => Declared::Derivable,
        }
    }

    fn unknown_settings(&self, published: &Contents, manifest: &PackageFile) -> BTreeSet<String> {
        let pom = (manifest.path == POM).then(|| Pom::parse(manifest.content())).flatten();
        // The commit's packaging counts too, because the uploader chooses the published one.
        let is_parent = |pom: &Pom| pom.extension() == "pom" || self.own.extension() == "pom";
        let Some(parent) = pom.filter(is_parent) else { return BTreeSet::new() };
        let mut keys = parent.changed_settings(&self.own, &published.version);
        keys.retain(|key| !self.has_written_settings || !parent.may_have_rewritten(key, &self.own, &published.version));
        keys
    }

    fn differing_settings(&self, _: &Contents, manifest: &PackageFile) -> BTreeSet<String> {
        let differs = manifest.path == POM && manifest.content() != self.text.as_bytes();
        differs.then(|| POM.to_owned()).into_iter().collect()
    }
}

/// Returns the whole text of a POM as one setting, so that only an unchanged POM is checked.
///
/// No part of it is harmless, because a property can refer to any element, and Gradle even acts on a comment.
pub(super) fn published_settings(manifest: &PackageFile) -> Settings {
    [(POM.to_owned(), manifest.content().iter().copied().map(char::from).collect())].into()
}

/// Returns whether `own`, a dependency name with a property that another POM defines, could resolve to `name`.
///
/// `own` must not both begin and end with a property, because it could then match any name.
fn is_open(own: &str, name: &str) -> bool {
    (!own.starts_with('$') || !own.ends_with('}')) && may_be(own, name)
}

/// Returns how severely a jar differs from its rebuild, if the use of another compiler or JDK can explain every difference.
///
/// Returns `None` if any difference may be new code. SPEC build-types: Maven.
pub fn weight_of_other_tools(published: &Contents, rebuilt: &Contents, assists: &[Assist]) -> Option<DifferenceWeight> {
    let made: HashMap<_, _> = rebuilt.members.iter().map(|member| (&*member.path, member)).collect();
    let is_other_jdk = assists.iter().any(|assist| assist.name == OTHER_JDK);
    let is_of_compiler = |own: &PackageFile| match made.get(&*own.path) {
        Some(other) => {
            is_other_jdk || Class::parse(own.content()).zip(Class::parse(other.content())).is_some_and(|(a, b)| a.adds_nothing_to(&b))
        }
        // Compilers number their helper classes in different ways.
        None => match own.path.split_once('$') {
            Some((outer, _)) => is_other_jdk && made.contains_key(&*format!("{outer}.class")),
            None => file_name(&own.path) == "package-info.class" && Class::parse(own.content()).is_some_and(|class| class.has_no_code()),
        },
    };
    let mut weight = None;
    for own in published.members.iter().filter(|own| own.path != REGISTRY_ENTRY) {
        let other = made.get(&*own.path);
        match &own.role {
            _ if other.is_some_and(|other| other.packed.digest == own.packed.digest) => {}
            Role::Plain if extension(&own.path) == "class" && is_of_compiler(own) => weight = Some(DifferenceWeight::Unclear),
            Role::Manifest(fields)
                if own.path == MANIFEST && other.is_some_and(|other| fields.iter().all(|it| other.fields().contains(it))) =>
            {
                weight = weight.max(Some(DifferenceWeight::Packing));
            }
            Role::Metadata => weight = weight.max(Some(DifferenceWeight::Packing)),
            _ if is_inert(&own.path, own.content()) => {}
            _ => return None,
        }
    }
    // Accept the differences only if all paths in the jar are unique, because one of two files with the same path hides the other.
    weight.filter(|_| {
        published.members.iter().map(|own| &own.path).collect::<std::collections::HashSet<_>>().len() == published.members.len()
    })
}

/// Returns the attributes of a jar's manifest that choose which code runs, or `None` if the manifest is malformed.
pub fn entry_points(manifest: &[u8]) -> Option<Vec<(String, String)>> {
    let main = jar_manifest(manifest)?.into_iter().next()?;
    Some(main.into_iter().filter(|(name, _)| ENTRY_POINTS.contains(&name.to_ascii_lowercase().as_str())).collect())
}

/// Returns the JDK version that a jar's manifest states.
pub fn stated_jdk(manifest: &[u8]) -> Option<String> {
    let main = jar_manifest(manifest)?.into_iter().next()?;
    let field = |wanted: &str| main.iter().find(|(name, _)| name.eq_ignore_ascii_case(wanted));
    ["Build-Jdk", "Created-By", "Build-Jdk-Spec"].into_iter().find_map(|name| version_at(&field(name)?.1))
}

/// Returns the version number at the start of `text`, such as `17.0.2` for `17.0.2 (Vendor)`.
pub fn version_at(text: &str) -> Option<String> {
    let version = text.split(|c: char| !c.is_ascii_digit() && !"._".contains(c)).next()?.trim_end_matches(['.', '_']);
    (version.starts_with(|c: char| c.is_ascii_digit()) && version.len() < 20).then(|| version.to_owned())
}
