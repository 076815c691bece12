//! Decides how to run Maven, and what to try after a build that failed or differs.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;
use quorate_inspect::definition::Field;
use quorate_inspect::release::Release;
use quorate_inspect::source::LaidOut;
use quorate_proto::result::{Assist, Outcome, Phase};
use quorate_rules::packaging::maven::OTHER_JDK;
use quorate_rules::packaging::maven::pom::{Coordinates, POM, POM_BYTES_MAX, Pom};
use quorate_rules::packaging::maven::{MANIFEST, POM_WRITERS};

use super::hints::Hints;
use super::javac::Library;
use super::{Facts, Part};
use crate::build_dir::{Cause, Failure};
use crate::ecosystem::{Tried, assist, refuse_environment};
use crate::executor::maven::MAVEN;
use crate::executor::proxies::maven::Withheld;
use crate::executor::subject::{Plan, UploadValue};
use crate::executor::toolchains::jdk::USUAL;
use crate::line_endings::converted;
use crate::recipe::{Directory, Git, MavenPackage, Output, Recipe, ToolName};
use crate::workflow::inside;

/// The last Maven with the old defaults for plugins without a version.
const OLD_MAVEN: &str = "3.6.3";
const ATTEMPTS_MAX: usize = 4;
const USUAL_UMASK: u32 = 0o022;
/// Switches off what checks, signs or documents a release. None of it changes a jar.
const SKIPPED: [&str; 13] = [
    "gpg.skip",
    "maven.javadoc.skip",
    "enforcer.skip",
    "rat.skip",
    "checkstyle.skip",
    "japicmp.skip",
    "animal.sniffer.skip",
    "jacoco.skip",
    "spotless.check.skip",
    "cyclonedx.skip",
    "spdx.skip",
    "assembly.skipAssembly",
    "skipTests",
];

/// One way to run Maven.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent switches")]
pub struct MavenRun {
    /// Whether tests are compiled. They never run.
    tests: bool,
    old_maven: bool,
    /// Whether the lifecycle runs twice, as under the release plugin.
    twice: bool,
    /// Whether the profiles for a release are on.
    release: bool,
}

/// The project in a source tree.
#[derive(Debug)]
pub struct Project {
    /// The module's POM. `None` in a tree of another build tool.
    pom: Option<Vec<u8>>,
    /// The folder of the topmost POM that builds the module.
    root: PathBuf,
    /// Whether a plugin writes the POM that is published.
    writes_pom: bool,
    /// The options in `.mvn/jvm.config`.
    options: Vec<String>,
    /// The topmost POM and all modules below it.
    modules: Vec<Coordinates>,
    /// The sources of the published classes. `None` for other files than the main jar.
    pub(super) library: Option<Library>,
}

impl MavenRun {
    pub(super) fn first(facts: &Facts) -> Self {
        let is_sources = facts.listing.part() == Some(Part::Sources);
        Self { tests: false, old_maven: false, twice: facts.published.was_packed_twice, release: is_sources }
    }
}

impl fmt::Display for MavenRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words =
            [(true, "package"), (self.tests, " tests"), (self.old_maven, " old-maven"), (self.twice, " twice"), (self.release, " release")];
        words.iter().filter(|(is_on, _)| *is_on).try_for_each(|(_, word)| f.write_str(word))
    }
}

impl Project {
    pub(super) fn read(tree: &Path, folder: &Path, library: Option<Library>) -> std::io::Result<Self> {
        let (mut root, mut writes_pom) = (folder.to_owned(), false);
        for above in folder.ancestors() {
            let Some(text) = tree::read(tree, above.join(POM), POM_BYTES_MAX)? else { continue };
            writes_pom |= POM_WRITERS.iter().any(|plugin| String::from_utf8_lossy(&text).contains(plugin));
            if Pom::parse(&text).is_some_and(|pom| pom.modules.iter().any(|module| above.join(module) == root)) {
                above.clone_into(&mut root);
            }
        }
        let options = tree::read(tree, root.join(".mvn/jvm.config"), POM_BYTES_MAX)?.unwrap_or_default();
        let options = String::from_utf8_lossy(&options).split_whitespace().map(str::to_owned).collect();
        let modules = modules_below(tree, &root)?;
        Ok(Self { pom: tree::read(tree, folder.join(POM), POM_BYTES_MAX)?, root, writes_pom, options, modules, library })
    }

    pub(super) fn has_pom(&self) -> bool {
        self.pom.is_some()
    }

    pub(super) fn withheld(&self, release: &Release<Facts>) -> Withheld {
        let own = &release.facts.listing.release;
        // A module with a version of its own is released apart from this one. A version with a property is taken for the release's.
        let is_sibling = |module: &&Coordinates| module.version == own.version || module.version.contains("${");
        let siblings = self.modules.iter().filter(is_sibling).map(|module| module.at(&own.version));
        Withheld { modules: siblings.chain([own.clone()]).collect(), cutoff: release.registry.published_at }
    }
}

/// Lists the project in the folder `root` of a tree, and its modules at any depth.
fn modules_below(tree: &Path, root: &Path) -> std::io::Result<Vec<Coordinates>> {
    let (mut modules, mut open, mut seen) = (Vec::new(), vec![root.to_owned()], BTreeSet::new());
    while let Some(folder) = open.pop() {
        let Some(pom) = tree::read(tree, folder.join(POM), POM_BYTES_MAX)?.and_then(|text| Pom::parse(&text)) else { continue };
        open.extend(pom.modules.iter().filter_map(|module| inside(&folder, module)).filter(|below| seen.insert(below.clone())));
        modules.push(pom.own);
    }
    Ok(modules)
}

pub(super) fn next_attempt(tried: &[Tried<MavenRun>], facts: &Facts) -> Option<MavenRun> {
    let is_sources = facts.listing.part() == Some(Part::Sources);
    let Some(Tried { attempt, outcome, cause, .. }) = tried.last() else {
        return Some(MavenRun::first(facts));
    };
    let has_profiles = is_sources || !facts.description.release_profiles.is_empty();
    let other_profiles = MavenRun { release: attempt.release != has_profiles, ..*attempt };
    let was_built = tried.iter().any(|tried| tried.outcome.rebuilt().is_some());
    let next = match outcome {
        _ if facts.listing.part() == Some(Part::Pom) || tried.len() >= ATTEMPTS_MAX => Vec::new(),
        Outcome::BuildFailed { phase: Phase::Plan, .. } => Vec::new(),
        Outcome::BuildFailed { .. } if !was_built && *cause != Some(Cause::Stopped) => {
            let all =
                [MavenRun { release: false, ..*attempt }, MavenRun { tests: true, ..*attempt }, MavenRun { old_maven: true, ..*attempt }];
            all.into()
        }
        // The settings of a release change the manifest and the choice of members, and not how a class is compiled.
        Outcome::Different { differences, .. } if differences.members.iter().any(|one| one.member == MANIFEST || is_one_sided(one)) => {
            vec![MavenRun { twice: !is_sources, ..*attempt }, other_profiles]
        }
        _ => Vec::new(),
    };
    next.into_iter().find(|next| tried.iter().all(|tried| tried.attempt != *next))
}

fn is_one_sided(difference: &quorate_proto::comparison::Difference) -> bool {
    difference.published.is_none() || difference.rebuilt.is_none()
}

/// Plans one attempt. `hints` are what others have recorded about the release's build.
pub(super) fn plan(release: &Release<Facts>, at: &LaidOut<Project>, attempt: MavenRun, hints: Hints) -> Result<Plan, Failure> {
    refuse_environment(&release.settings, "a Maven build")?;
    let (Facts { listing, description, published, .. }, LaidOut { folder, manifest: project, .. }) = (&release.facts, at);
    let pom = project.pom.as_ref().ok_or_else(|| Failure::found(Phase::Plan, "the source has no pom.xml"))?;
    if listing.part() == Some(Part::Pom) {
        return plan_pom(release, folder, pom, project.writes_pom);
    }
    let defined = |tool: &str| release.settings.get(&Field::Tool(tool.to_owned())).cloned();
    // A hint may know the patch release of a JDK that the file states only roughly.
    let hinted = hints.jdk.clone().filter(|hint| published.jdk.as_ref().is_none_or(|own| hint.starts_with(own.as_str())));
    let usual = || USUAL.into_iter().find(|usual| *usual >= published.jdk_min).unwrap_or(published.jdk_min).to_string();
    let stated = defined("java").or(hinted).or_else(|| published.jdk.clone());
    let java = stated.clone().unwrap_or_else(usual);
    let maven = defined("maven").or(attempt.old_maven.then(|| OLD_MAVEN.to_owned())).or_else(|| published.maven.clone()).or(hints.maven);
    let offset =
        |seconds: i64| format!("GMT{}{:02}:{:02}", if seconds < 0 { '-' } else { '+' }, seconds.abs() / 3600, seconds.abs() / 60 % 60);
    let zone = published.zone.map(offset).or(hints.zone);
    let umask = published.umask.or(hints.umask).filter(|umask| *umask != USUAL_UMASK).map(|umask| format!("{umask:03o}"));
    let has_crlf = (published.has_crlf && !pom.contains(&b'\r')) || hints.has_crlf;
    let assists = [
        stated.is_none().then(|| assist(OTHER_JDK, &format!("java {java}"), "the file does not say which JDK built it")),
        zone.as_ref().map(|zone| assist("time-zone", zone, "the times of the published members are of this zone")),
        umask.as_ref().map(|umask| assist("umask", umask, "the published members have such modes")),
        has_crlf.then(crlf),
    ];
    let mut java_options = project.options.clone();
    java_options.push(format!("-Duser.timezone={}", zone.as_deref().unwrap_or("UTC")));
    java_options.extend((published.writes_crlf || hints.has_crlf).then(|| "-Dline.separator=\r\n".to_owned()));
    let profiles: Vec<_> =
        description.release_profiles.iter().filter(|_| attempt.release).chain(&hints.profiles).map(String::as_str).collect();
    let mut recipe = Recipe::new(Output::Maven(MavenPackage {
        arguments: arguments(&release.facts, attempt, folder.strip_prefix(&project.root).unwrap_or(folder), &profiles),
        directory: Directory::of(folder),
        root: Directory::of(&project.root),
        twice: attempt.twice,
        java_options,
        umask,
    }));
    recipe.source.crlf = has_crlf;
    recipe.tools.extend([(ToolName::Java, java), (ToolName::Maven, maven.unwrap_or_else(|| MAVEN.to_owned()))]);
    let has_placeholder = Pom::parse(pom).is_some_and(|pom| pom.own.version.contains("${revision}"));
    let version = has_placeholder.then(|| UploadValue::Version(listing.release.version.clone()).with([]));
    Ok(Plan::new(recipe, assists.into_iter().flatten().collect(), version.into_iter().collect()))
}

fn plan_pom(release: &Release<Facts>, folder: &Path, pom: &[u8], is_written: bool) -> Result<Plan, Failure> {
    let other = converted(pom).filter(|_| release.facts.published.has_crlf != pom.contains(&b'\r'));
    if is_written && quorate_proto::Digest::of(other.as_deref().unwrap_or(pom)) != release.digest {
        return Err(Failure::found(Phase::Plan, "a plugin writes the published POM, so only its dependencies are held against the source"));
    }
    let mut recipe = Recipe::new(Output::Pom { directory: Directory::of(folder) });
    recipe.source.git = Git::None;
    Ok(Plan::new(recipe, Vec::new(), other.map(|_| UploadValue::OtherLineEndings.with([crlf()])).into_iter().collect()))
}

fn crlf() -> Assist {
    assist("line-endings", "as published", "the POM was published with other line endings than in the source, as by git on Windows")
}

/// `module` is the module's folder below that in which Maven starts.
fn arguments(facts: &Facts, attempt: MavenRun, module: &Path, profiles: &[&str]) -> Vec<String> {
    let mut all: Vec<_> =
        SKIPPED.iter().chain((!attempt.tests).then_some(&"maven.test.skip")).map(|name| format!("-D{name}=true")).collect();
    if !module.as_os_str().is_empty() {
        all.extend([format!("--projects=./{}", module.display()), "--also-make".to_owned()]);
    }
    all.extend((!profiles.is_empty()).then(|| format!("-P{}", profiles.join(","))));
    all.extend(attempt.release.then(|| "-DperformRelease=true".to_owned()));
    all.push("package".to_owned());
    if facts.listing.part() == Some(Part::Sources) && !attempt.release {
        all.push("org.apache.maven.plugins:maven-source-plugin:jar-no-fork".to_owned());
    }
    all
}
