//! Works out which Maven artifacts a jar or a directory of classes may contain, from its POMs, manifest, file name and class names.

use std::collections::BTreeSet;

use super::unidentified::{Candidate, Known, MAVEN, Unidentified};

/// The endings of Java archives.
const ENDINGS: [&str; 6] = ["jar", "war", "ear", "aar", "hpi", "jpi"];
/// The first parts of package names that say nothing about the vendor.
const DOMAINS: [&str; 10] = ["ch", "co", "com", "de", "dev", "edu", "io", "me", "net", "org"];
/// The parts of package names below which build tools relocate other libraries.
const RELOCATIONS: [&str; 6] = ["relocated", "repackaged", "shade", "shaded", "shadow", "vendor"];
/// Spring Boot copies its launcher into every application.
const LAUNCHER: &str = "org/springframework/boot/loader";
/// The standard interfaces that implementations such as Tomcat and Spring ship beside their own classes.
const INTERFACES: [&str; 3] = ["jakarta/", "javax/", "org/aopalliance/"];
/// The packages of the Java runtime itself.
const RUNTIME: [&str; 5] = ["com/sun/", "java/", "javax/", "jdk/", "sun/"];
/// The attributes of a manifest that may name the artifact, and those that give its version.
const TITLES: [&str; 4] = ["Implementation-Title", "Bundle-SymbolicName", "Bundle-Name", "Automatic-Module-Name"];
const VERSIONS: [&str; 2] = ["Implementation-Version", "Bundle-Version"];
/// Most words of a title that are used.
const TITLE_WORDS_MAX: usize = 8;
/// Most ways to read the name of a jar. Ordinary names have fewer than 30.
const READINGS_MAX: usize = 256;

/// An artifact that has a POM in `META-INF/maven`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Pom {
    pub(super) group: String,
    pub(super) artifact: String,
    pub(super) version: Option<String>,
}

/// What a jar or a directory of classes says about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Jar {
    /// The Java packages of its classes, such as `org/example/web`.
    pub(super) packages: BTreeSet<String>,
    /// Those of them in `BOOT-INF/classes` or `WEB-INF/classes`, where build tools put only the application's own code.
    pub(super) application: BTreeSet<String>,
    pub(super) poms: Vec<Pom>,
    /// The artifacts that its manifest suggests.
    pub(super) titles: Vec<Candidate>,
}

/// The classes of a jar or directory, with the artifacts that are known to be among them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Classes {
    /// The words of each Java package.
    packages: Vec<Vec<String>>,
    words: BTreeSet<String>,
    /// The group, which may be empty, and the name of each known artifact.
    artifacts: Vec<(String, String)>,
}

impl Classes {
    fn new(packages: &[&str], artifacts: Vec<(String, String)>) -> Self {
        let packages: Vec<_> =
            packages.iter().flat_map(|package| [*package, unrelocated(package)]).collect::<BTreeSet<_>>().into_iter().map(words).collect();
        Self { words: packages.iter().flatten().cloned().collect(), packages, artifacts }
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.packages.is_empty()
    }

    /// Whether classes that no metadata explains look like those of `GROUP/ARTIFACT`, `GROUP:ARTIFACT` or `ARTIFACT`.
    pub fn may_be_of(&self, name: &str) -> bool {
        let (group, artifact) = name.rsplit_once(['/', ':']).unwrap_or(("", name));
        let own = words(artifact);
        let shares_a_word = own.iter().any(|word| self.words.contains(word)) || self.words.contains(&own.concat());
        if !shares_a_word || self.artifacts.iter().any(|(_, known)| known.eq_ignore_ascii_case(artifact)) {
            return false;
        }
        // The classes in `io/netty/handler/codec/http` look like those of `netty-codec`, but `netty-codec-http` explains them better.
        self.packages.iter().any(|package| {
            let is_explained = |depth| self.artifacts.iter().any(|(group, known)| match_depth(package, group, known) >= Some(depth));
            match_depth(package, group, artifact).is_some_and(|depth| !is_explained(depth))
        })
    }
}

impl Jar {
    /// Roughly the memory that it takes.
    pub(super) fn size_bytes(&self) -> usize {
        let poms = self.poms.iter().map(|pom| size_of::<Pom>() + pom.group.len() + pom.artifact.len());
        self.packages.iter().map(String::len).chain(poms).chain(self.titles.iter().map(|title| title.name.len())).sum()
    }

    /// What its POMs leave open. `links` are further names of the file. `is_packaged` says that a system package or runtime has it.
    pub(super) fn unidentified(&self, path: &str, links: &[&str], is_packaged: bool) -> Vec<Unidentified> {
        let mut names = if has_jar_name(path) { candidates(path) } else { Vec::new() };
        names.extend(links.iter().flat_map(|link| candidates(link)).filter(|name| name.version.is_some()));
        let is_of_runtime = |package: &str| is_packaged && RUNTIME.iter().any(|start| format!("{package}/").starts_with(start));
        let packages: Vec<_> = self.packages.iter().map(String::as_str).filter(|package| !is_of_runtime(package)).collect();
        let anything = self.why_anything(&packages, &names).filter(|_| !is_packaged);
        let is_open = |name: &Candidate| !self.poms.iter().any(|pom| pom.settles(name));
        names.retain(is_open);
        let versioned = names.iter().filter(|name| name.version.is_some()).map(|name| (String::new(), name.name.clone()));
        let artifacts = self.poms.iter().map(|pom| (pom.group.clone(), pom.artifact.clone())).chain(versioned).collect();
        let classes = Classes::new(&packages, artifacts);
        // A title is free text, so it may suggest an artifact but explains no classes.
        names.extend(self.titles.iter().filter(|title| is_open(title)).cloned());
        let reason = if self.poms.is_empty() { "it has no Maven metadata" } else { "its Maven metadata may not cover all its classes" };
        let has_hints = !names.is_empty() || !classes.is_empty();
        // The hints still count if an SBOM settles the rest under a name that it has guessed.
        let hints = has_hints.then(|| Unidentified::new(path, reason, MAVEN, Known::Hints { names, classes }));
        hints.into_iter().chain(anything.map(|reason| Unidentified::new(path, &reason, MAVEN, Known::Nothing))).collect()
    }

    /// Why the classes may be those of any artifact. A file name with a version explains the classes of one vendor, and so does each POM.
    fn why_anything(&self, packages: &[&str], names: &[Candidate]) -> Option<String> {
        let own_poms: Vec<_> =
            self.poms.iter().filter(|pom| names.iter().chain(&self.titles).any(|name| name.name == pom.artifact)).collect();
        let is_named = !own_poms.is_empty() || names.iter().any(|name| name.version.is_some());
        let own_words: BTreeSet<_> = own_poms.into_iter().flat_map(Pom::words).collect();
        let all_words: BTreeSet<_> = self.poms.iter().flat_map(Pom::words).collect();
        let is_interface = |package: &str| is_named && INTERFACES.iter().any(|start| package.starts_with(start));
        let is_library = |package: &str| !package.starts_with(LAUNCHER) && !is_interface(package) && !self.application.contains(package);
        let libraries = packages.iter().filter(|package| is_library(package)).map(|package| unrelocated(package));
        let is_name_used = libraries.clone().any(|package| is_of_vendor(package, &own_words));
        let vendors: BTreeSet<_> = libraries.filter(|package| !is_of_vendor(package, &all_words)).map(vendor).collect();
        if vendors.len() <= usize::from(is_named && !is_name_used) {
            return None;
        }
        let shown: Vec<_> = vendors.iter().take(3).map(|name| if name.is_empty() { "the default package" } else { name }).collect();
        Some(format!("it has classes in {} that no Maven metadata explains", shown.join(", ").replace('/', ".")))
    }
}

impl Pom {
    fn words(&self) -> Vec<String> {
        words(&format!("{}.{}", self.group, self.artifact))
    }

    /// Whether the POM says all that a file name or title does.
    fn settles(&self, name: &Candidate) -> bool {
        let is_same_version = |version: &String| {
            self.version
                .as_ref()
                .is_some_and(|own| version == own || version.starts_with(&format!("{own}-")) || own.starts_with(&format!("{version}-")))
        };
        self.artifact == name.name && name.version.as_ref().is_none_or(is_same_version)
    }
}

pub(super) fn has_jar_name(path: &str) -> bool {
    path.rsplit_once('.').is_some_and(|(_, ending)| ENDINGS.iter().any(|known| ending.eq_ignore_ascii_case(known)))
}

/// The artifacts and versions that a file name may stand for: `[GROUP.]ARTIFACT[-VERSION[-CLASSIFIER]].jar`.
pub(super) fn readings(path: &str) -> Vec<(&str, Option<&str>)> {
    let name = path.rsplit('/').next().unwrap_or_default();
    let stem = name.rsplit_once('.').map_or(name, |(stem, _)| stem);
    let splits = stem.match_indices('-').flat_map(|(at, _)| {
        let (artifact, rest) = (&stem[..at], &stem[at + 1..]);
        let ends = rest.match_indices('-').map(|(end, _)| end).chain([rest.len()]);
        ends.filter(move |_| rest.starts_with(|c: char| c.is_ascii_digit())).map(move |end| (artifact, Some(&rest[..end])))
    });
    let without_groups = splits.chain([(stem, None)]).flat_map(|(named, version)| {
        let starts = named.match_indices('.').map(|(at, _)| at + 1);
        [0].into_iter().chain(starts).map(move |start| (&named[start..], version))
    });
    without_groups.take(READINGS_MAX).collect()
}

pub(super) fn candidates(path: &str) -> Vec<Candidate> {
    readings(path).into_iter().map(|(name, version)| Candidate::new(name, version)).collect()
}

/// The artifacts that a `MANIFEST.MF` suggests. `Apache Log4j Core` may be `apache-log4j-core` or `log4j-core`.
pub(super) fn titles(manifest: &str) -> Vec<Candidate> {
    let unfolded = manifest.replace("\r\n", "\n").replace("\n ", "");
    let main_section = unfolded.split("\n\n").next().unwrap_or_default();
    let attribute = |key: &str| {
        let value = main_section.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(':'))?;
        Some(value.split(';').next()?.trim().trim_matches('"')).filter(|value| (1..=256).contains(&value.len()))
    };
    let version = VERSIONS.into_iter().find_map(attribute);
    let mut all = Vec::new();
    for title in TITLES.into_iter().filter_map(attribute).map(str::to_lowercase) {
        let title = title.rsplit([':', '#']).next().unwrap_or_default();
        let parts: Vec<_> = title.split([' ', '.']).take(TITLE_WORDS_MAX).collect();
        all.push(Candidate::new(title, version));
        all.extend((0..parts.len() - 1).map(|start| Candidate::new(&parts[start..].join("-"), version)));
    }
    all
}

/// The lines of a `pom.properties` that says the same as this `pom.xml`. A value that needs interpolation is left out.
pub(crate) fn properties_of_pom(xml: &str) -> String {
    let Ok(document) = roxmltree::Document::parse(xml) else { return String::new() };
    let project = document.root_element();
    let parent = project.children().find(|child| child.has_tag_name("parent"));
    let line = |key: &str| {
        let inherited = parent.filter(|_| key != "artifactId");
        let element = [Some(project), inherited].into_iter().flatten().find_map(|node| node.children().find(|it| it.has_tag_name(key)))?;
        let value = element.text()?.trim();
        (!value.contains(['$', '\n'])).then(|| format!("{key}={value}\n"))
    };
    ["groupId", "artifactId", "version"].into_iter().filter_map(line).collect()
}

/// Whether a directory has the classes of a Spring Boot or web application itself.
pub(super) fn is_of_application(directory: &str) -> bool {
    ["BOOT-INF/classes", "WEB-INF/classes"].iter().any(|root| directory.contains(root))
}

/// The Java package of a directory within an archive.
pub(super) fn package_in_archive(directory: &str) -> &str {
    if let Some(versioned) = directory.strip_prefix("META-INF/versions/") {
        return versioned.split_once('/').map_or("", |(_, package)| package);
    }
    directory.split_once("-INF/classes").map_or(directory, |(_, package)| package.trim_start_matches('/'))
}

/// Splits a directory of the image into the root of its class path and its Java package.
pub(super) fn root_and_package(directory: &str) -> (&str, &str) {
    let mut start = 0;
    for part in directory.split('/') {
        let end = start + part.len();
        if part == "classes" {
            return (&directory[..end], directory[end..].trim_start_matches('/'));
        }
        if DOMAINS.contains(&part) {
            return (directory[..start].trim_end_matches('/'), &directory[start..]);
        }
        start = end + 1;
    }
    (directory, directory.rsplit('/').next().unwrap_or_default())
}

/// The words of a name in lower case, without trailing digits, because `commons-lang3` and `lang` name the same thing.
fn words(name: &str) -> Vec<String> {
    let trimmed = name.split(['/', '.', '-', '_']).map(|word| word.trim_end_matches(|c: char| c.is_ascii_digit()));
    trimmed.filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

/// The name that a package had before a build tool relocated it.
fn unrelocated(package: &str) -> &str {
    let original = RELOCATIONS.iter().find_map(|part| package.rsplit_once(&format!("/{part}/")));
    original.map_or(package, |(_, original)| original)
}

/// `org/example` or `kotlin`.
fn vendor(package: &str) -> &str {
    let has_domain = package.split('/').next().is_some_and(|first| DOMAINS.contains(&first));
    package.match_indices('/').nth(usize::from(has_domain)).map_or(package, |(end, _)| &package[..end])
}

/// Whether the start of a package's name shares a word with some POMs. Any POM explains the default package.
fn is_of_vendor(package: &str, pom_words: &BTreeSet<String>) -> bool {
    let shares_a_word = words(package).iter().take(3).any(|word| !DOMAINS.contains(&word.as_str()) && pom_words.contains(word));
    shares_a_word || (package.is_empty() && !pom_words.is_empty())
}

/// If the words of a package look like those of an artifact, the position of the last word that matches.
fn match_depth(package: &[String], group: &str, artifact: &str) -> Option<usize> {
    let position = |word: &String| package.iter().position(|own| own == word);
    let group = words(group);
    let artifact = words(artifact);
    let is_in_group = group.iter().any(|word| !DOMAINS.contains(&word.as_str()) && package.contains(word));
    // `spring-beans` of `org.springframework` has its classes in `org/springframework/beans`.
    let is_distinctive = |word: &&String| !is_in_group || !group.iter().any(|own| own.starts_with(word.as_str()) && package.contains(own));
    let mut needed: Vec<_> = artifact.iter().filter(is_distinctive).collect();
    if needed.is_empty() {
        needed.extend(&artifact);
    }
    let positions: Option<Vec<_>> = needed.into_iter().map(position).collect();
    let depth = positions.and_then(|all| all.into_iter().max()).or_else(|| position(&artifact.concat()))?;
    // Without the group, a common word deep within a package says too little.
    (is_in_group || depth <= artifact.len() + 1).then_some(depth)
}
