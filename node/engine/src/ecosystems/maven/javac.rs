//! Infers the recipe that compiles a jar with `javac` alone, whatever the project's build tool. Pure. SPEC build-types: Maven.
//!
//! The sources and resources come from the commit, and all of them are packed. The published classes only choose the module, the target
//! and the options for debugging.

mod gradle;
mod library;
mod manifest;
mod source_sets;
#[cfg(test)]
mod tests;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::slice;

use quorate_inspect::definition::Field;
use quorate_inspect::release::Release;
use quorate_proto::result::{Outcome, Phase};
use quorate_rules::packaging::maven::pom::Coordinates;

use super::Facts;
use crate::build_dir::{Failure, TOOLS};
use crate::ecosystem::{JAVAC_ONLY, assist, refuse_environment};
use crate::executor::jar::class_path::JARS;
use crate::executor::subject::{Plan, UploadValue};
use crate::recipe::{Command, Directory, Git, Install, Output, Recipe, ToolName};
use library::Descriptor;
pub(super) use library::Library;
use source_sets::SourceSet;

/// The JDKs with long support, the most widely used first.
pub(super) const JDKS: [u16; 5] = [17, 21, 11, 8, 25];
/// The words with which `javac` says that it is too old or too new.
const OTHER_JDK_NEEDED: [&str; 4] = ["has wrong version", "not supported", "no longer supported", "invalid target"];
/// The directory of the jar's members, in the module.
const CLASSES: &str = "quorate-classes";

/// Chooses the major version of the next JDK. `tried` are the earlier ones, each with its outcome.
///
/// A jar seldom names its JDK, so another one is tried if classes differ, or if the compiler is too old or too new.
pub(super) fn next_jdk(library: &Library, stated: Option<u16>, tried: &[(u16, &Outcome)]) -> Option<u16> {
    let may_help = |(_, outcome): &(u16, &Outcome)| match outcome {
        Outcome::Different { differences, .. } => {
            differences.members.iter().any(|one| one.published.is_some() && one.rebuilt.is_some() && library::is_class(&one.member))
        }
        Outcome::BuildFailed { phase: Phase::Build, summary } => OTHER_JDK_NEEDED.iter().any(|words| summary.contains(words)),
        _ => false,
    };
    let mut likely = stated.into_iter().chain(gradle::toolchains(&library.scripts)).chain(JDKS);
    let lowest = library.source_sets.iter().map(|set| set.target).fold(library.target.max(8), u16::max);
    let is_new = |jdk: &u16| *jdk >= lowest && tried.iter().all(|(other, _)| other != jdk);
    // If one JDK compiles the sources, another one's failure says nothing about the rest.
    let deciding = tried.iter().rfind(|(_, outcome)| outcome.rebuilt().is_some()).or(tried.last());
    likely.find(is_new).filter(|_| deciding.is_none_or(may_help) && tried.len() < JDKS.len())
}

/// Plans the compilation with a JDK of the major version `jdk`, unless a build definition names another one.
pub(super) fn plan(release: &Release<Facts>, library: Option<&Library>, jdk: u16) -> Result<Plan, Failure> {
    refuse_environment(&release.settings, "a compilation with javac")?;
    let Some((library, module)) = library.and_then(|library| Some((library, library.module.as_ref()?))) else {
        return Err(Failure::found(Phase::Plan, "no module of the commit has the Java sources of most published classes"));
    };
    let java = release.settings.get(&Field::Tool("java".to_owned())).cloned().unwrap_or_else(|| jdk.to_string());
    Ok(plan_for(library, module, &release.facts.listing.release, &java))
}

fn plan_for(library: &Library, module: &Path, release: &Coordinates, java: &str) -> Plan {
    let mut recipe = Recipe::new(Output::Jar { directory: Directory::of(&module.join(CLASSES)) });
    recipe.source.git = Git::None;
    recipe.tools.insert(ToolName::Java, java.to_owned());
    recipe.install.push(Install::Jars { artifacts: gradle::compile_only(&library.scripts) });
    let command = |run| Command { run, directory: Directory::of(module), ..Command::default() };
    recipe.build.push(command(compilation(library, java, &library.roots, library.target, "")));
    for SourceSet { root, prefix, target } in &library.source_sets {
        recipe.build.push(Command { optional: true, ..command(compilation(library, java, slice::from_ref(root), *target, prefix)) });
    }
    recipe
        .build
        .extend(library.descriptor.iter().map(|descriptor| Command { optional: true, ..command(description(descriptor, release)) }));
    recipe.build.extend(library.resources.iter().map(|folder| command(format!("cp -R {}/. {CLASSES}", quoted(folder)))));
    let reason = "the project's build tool did not run, so the rebuild lacks whatever its plugins generate or change";
    let upload = [
        UploadValue::Dependencies(release.clone()),
        UploadValue::JarMetadata(library.metadata.clone()),
        UploadValue::JarDocuments(library.documents.clone()),
    ];
    Plan::new(recipe, vec![assist(JAVAC_ONLY, "the build tool", reason)], upload.map(|value| value.with([])).into())
}

/// Returns the command that compiles `roots` for the Java version `target`, into the directory `prefix` of the jar.
fn compilation(library: &Library, java: &str, roots: &[PathBuf], target: u16, prefix: &str) -> String {
    let mut options = format!("-proc:none -nowarn -encoding UTF-8 -cp '{CLASSES}:{TOOLS}/{JARS}/*'");
    let has_release_option = java.split('.').next() != Some("8") && gradle::asks_for_release(&library.scripts);
    let _ = if has_release_option { write!(options, " --release {target}") } else { write!(options, " -source {target} -target {target}") };
    options.extend([(library.has_variables, " -g"), (library.has_parameters, " -parameters")].into_iter().filter(|it| it.0).map(|it| it.1));
    // javac refuses this option for Java 8, and together with `--release`.
    for package in gradle::exported_packages(&library.scripts).into_iter().filter(|_| target > 8 && !has_release_option) {
        let _ = write!(options, " --add-exports={package}=ALL-UNNAMED");
    }
    let beside = library.source_sets.iter().filter(|set| set.prefix.is_empty()).map(|set| &set.root);
    let others: Vec<_> = library.compile_only_modules.iter().chain(beside).map(|root| quoted(root)).collect();
    if !others.is_empty() {
        let _ = write!(options, " -implicit:none -sourcepath {}", others.join(":"));
    }
    let roots = roots.iter().map(|root| quoted(root)).collect::<Vec<_>>().join(" ");
    let listing = format!("find {roots} -name '*.java' ! -name module-info.java -printf '\"%p\"\\n' | sort >/tmp/sources");
    let out = format!("{CLASSES}/{prefix}");
    format!("mkdir -p {out}\n{listing}\njavac -J-XX:TieredStopAtLevel=1 -Xmaxerrs 3 {options} -d {out} @/tmp/sources")
}

/// Returns the command that compiles `module-info.java`. Projects often do that apart, for a newer Java than their classes need.
fn description(Descriptor { source, member, target, has_version }: &Descriptor, release: &Coordinates) -> String {
    let version = if *has_version { format!(" --module-version {}", release.version) } else { String::new() };
    let compile =
        format!("javac -proc:none -nowarn -implicit:none --release {target}{version} -p {TOOLS}/{JARS} -d {CLASSES} {}", quoted(source));
    match member.strip_suffix("/module-info.class") {
        Some(folder) => format!("{compile}\nmkdir -p {CLASSES}/{folder}\nmv {CLASSES}/module-info.class {CLASSES}/{folder}"),
        None => compile,
    }
}

fn quoted(path: &Path) -> String {
    shlex::try_quote(&path.to_string_lossy()).unwrap_or_default().into_owned()
}
