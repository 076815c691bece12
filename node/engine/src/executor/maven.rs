//! Runs the steps `maven/package` and `maven/pom`.
//!
//! Maven runs twice: on a copy of the tree with the recording proxy, to learn what the build needs, and then without a network.

use std::path::Path;

use quorate_inspect::checkout::tree;
use quorate_inspect::checkout::unpack::unpack;
use quorate_inspect::registry::maven::repository::{Repository, is_plain};
use quorate_proto::result::Phase;
use quorate_rules::packaging::maven::pom::{Coordinates, POM, POM_BYTES_MAX};

use super::proxies;
use super::session::Session;
use super::subject::{OwnRegistry, UploadValue, from_upload};
use super::tools::required;
use crate::build_dir::{BuildError, Failure, OUT, TOOLS, Task};
use crate::ecosystem::{NEAREST_TOOLCHAIN, assist};
use crate::executor::proxies::maven::PORT;
use crate::line_endings::converted;
use crate::proxy::{Proxy, describe};
use crate::rebuild::{Built, blocking, store};
use crate::recipe::{MavenPackage, ToolName};
use crate::sandbox::Mode;

/// The usual version of Maven.
pub(crate) const MAVEN: &str = "3.9.9";
/// The path of the copy inside the sandbox. It disappears when the command ends.
const REHEARSAL: &str = "/tmp/src";
const MAVEN_BYTES_MAX: u64 = 64 << 20;
/// Arguments: the usual name of the file, and its ending. A POM may give the file another name.
const TAKE: &str = r#"[ -f "$1" ] && exec cp -- "./$1" "/build/out/$1"
found=$(ls -- *"$2" | case $2 in .jar) grep -Ev '^original-|-(sources|javadoc|tests|test-sources)[.]jar$' ;; *) grep -v test-sources ;; esac)
[ -f "$found" ] && exec cp -- "./$found" "/build/out/$1"
echo "the build made no $1"; exit 1"#;

/// Installs Maven, and fills its local repository.
pub(super) async fn fetch(session: &mut Session<'_>, step: &MavenPackage) -> Result<(), BuildError> {
    let OwnRegistry::Maven(repository, withheld) = &session.subject.registry else {
        return Err(Failure::found(Phase::Plan, "`maven/package` works only for a Maven artifact").into());
    };
    install(session, repository).await?;
    let mirror = format!("<mirror><id>recorded</id><mirrorOf>*</mirrorOf><url>http://127.0.0.1:{PORT}/</url></mirror>");
    std::fs::write(session.dir.free_tool_path("settings.xml")?, format!("<settings><mirrors>{mirror}</mirrors></settings>"))?;
    session.dir.hand_over()?;
    let withheld = proxies::maven::Withheld { cutoff: session.cutoff(), ..withheld.clone() };
    let proxy = Proxy::start(|recorder| proxies::maven::routes(repository.clone(), withheld, recorder))?;
    let finished = session.dir.run(session.online(command(session, step, None)?, proxy.network(PORT))).await?;
    session.record(&proxy, &finished)
}

/// Builds without a network.
pub(super) async fn package(session: &mut Session<'_>, step: &MavenPackage) -> Result<Built, BuildError> {
    let argv = command(session, step, Some(&session.inside(Path::new(""))))?;
    session.run(Task { tools: Mode::ReadWrite, ..session.offline(argv) }).await?;
    let file = &session.subject.file;
    let ending = if file.as_str().ends_with("-sources.jar") { "-sources.jar" } else { ".jar" };
    let results = session.inside(&step.directory.join("target"));
    session.run(session.offline_in(&results, ["/bin/sh", "-c", TAKE, "sh", file.as_str(), ending])).await?;
    store(session.dir, session.dir.out(), file.clone(), &session.context.cache, Vec::new()).await
}

/// Takes the POM from the tree, with the published line endings if the upload's values allow that.
pub(super) fn pom(session: &Session<'_>, directory: &Path) -> Result<Built, BuildError> {
    let text = tree::read(&session.dir.source(), directory.join(POM), POM_BYTES_MAX)?;
    let text = text.ok_or_else(|| Failure::found(Phase::Build, format!("the directory has no {POM}")))?;
    let text = from_upload!(session.subject, UploadValue::OtherLineEndings => converted(&text)).flatten().unwrap_or(text);
    Ok(Built::by_node(session.subject.file.clone(), session.context.cache.put(&text)?.0, text.len() as u64))
}

/// Unpacks Maven's own archive from the repository: the wanted version, or else the usual one.
async fn install(session: &mut Session<'_>, repository: &Repository) -> Result<(), BuildError> {
    const ENDING: &str = "-bin.tar.gz";
    let wanted = session.recipe.tools.get(&ToolName::Maven).map_or(MAVEN, String::as_str);
    for version in [wanted, MAVEN].into_iter().filter(|version| is_plain(version)) {
        let maven = Coordinates { group: "org.apache.maven".to_owned(), artifact: "apache-maven".to_owned(), version: version.to_owned() };
        let Some(url) = repository.address(&maven, ENDING) else { continue };
        let bytes = match session.context.http.lasting(&url, MAVEN_BYTES_MAX).await {
            Ok(bytes) => bytes,
            Err(error) if error.is_temporary() && version == MAVEN => return Err(BuildError::Registry(describe(&error))),
            Err(_) => continue,
        };
        let Some(file) = proxies::maven::fetched(&maven.path(ENDING), url, &bytes) else { continue };
        let ((_, archive), into) = (session.context.cache.put(&bytes)?, session.dir.free_tool_path("maven")?);
        std::fs::create_dir(&into)?;
        blocking(move || Ok(unpack(&archive, ENDING, &into).map(drop).map_err(std::io::Error::other)?)).await?;
        let notes = &mut session.progress.notes;
        // The key puts it first among the tools of a result.
        notes.inputs.files.insert(String::new(), file);
        let other = assist(NEAREST_TOOLCHAIN, &format!("maven {MAVEN}"), &format!("Maven {wanted} cannot be had"));
        notes.assists.extend((version != wanted).then_some(other));
        return Ok(());
    }
    Err(Failure::found(Phase::Fetch, format!("the repository does not have Maven's own archive, apache-maven {MAVEN}")).into())
}

/// Returns the command that builds `tree` without a network, or else the one that rehearses the build.
fn command(session: &Session<'_>, step: &MavenPackage, tree: Option<&str>) -> Result<Vec<String>, Failure> {
    let java = required(session.tools.jdk.as_ref(), ToolName::Java)?.home.join("bin/java");
    let (runs, offline) = (if step.twice && tree.is_some() { "2" } else { "1" }, tree.map(|_| "--offline".to_owned()));
    let (tree, root, umask) = (tree.unwrap_or(REHEARSAL), step.root.to_string_lossy(), step.umask.as_deref().unwrap_or("022"));
    let shell = ["/bin/sh", "-c", include_str!("maven/run.sh"), "sh", umask, tree, &root, runs, &java.to_string_lossy()].map(str::to_owned);
    let options = [
        // A build is too short for the optimising compiler.
        "-XX:TieredStopAtLevel=1".to_owned(),
        "-Dfile.encoding=UTF-8".to_owned(),
        format!("-Duser.home={OUT}"),
        format!("-Dmaven.home={TOOLS}/maven"),
        format!("-Dclassworlds.conf={TOOLS}/maven/bin/m2.conf"),
        format!("-Dmaven.multiModuleProjectDirectory={tree}/{root}"),
    ];
    let maven = [
        "org.codehaus.plexus.classworlds.launcher.Launcher".to_owned(),
        "--batch-mode".to_owned(),
        "--quiet".to_owned(),
        format!("--settings={TOOLS}/settings.xml"),
        format!("-Dmaven.repo.local={TOOLS}/repository"),
    ];
    let version = from_upload!(session.subject, UploadValue::Version(version) => version);
    let revision = version.into_iter().flat_map(|version| [format!("-Drevision={version}"), "-Dsha1=".into(), "-Dchangelist=".into()]);
    let before_arguments = shell.into_iter().chain(options).chain(step.java_options.clone()).chain(maven).chain(offline);
    Ok(before_arguments.chain(revision).chain(step.arguments.clone()).collect())
}
