//! Runs Maven twice: on a copy of the tree with the recording proxy, to learn what the build needs, and then without a network.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_inspect::checkout::unpack::unpack;
use quorate_inspect::registry::maven::repository::is_plain;
use quorate_inspect::release::Release;
use quorate_inspect::tarball::UNPACKED_BYTES_MAX;
use quorate_proto::result::Phase;
use quorate_rules::packaging::maven::pom::Coordinates;

use super::plan::{Build, MAVEN};
use super::proxy::{self, PORT};
use super::{Facts, Listing, Part};
use crate::build_dir::{BuildDir, BuildError, Failure, OUT, SOURCE, TOOLS, Task};
use crate::ecosystem::{Context, NEAREST_TOOLCHAIN, assist};
use crate::fetch::{Inputs, check_out};
use crate::proxy::{FetchedFile, Proxy, describe};
use crate::rebuild::{Built, blocking, store};
use crate::sandbox::{Mode, Network};

/// Path of the copy inside the sandbox. It disappears when the command ends.
const REHEARSAL: &str = "/tmp/src";
const MAVEN_BYTES_MAX: u64 = 64 << 20;
/// Arguments: the umask, the tree, the folder to start in, the number of runs, and Java with its arguments. Maven's own script would
/// split `-Dline.separator`.
const RUN: &str = r#"umask "$1" && { [ "$2" = /build/src ] || cp -a /build/src "$2"; } && chmod -R =rwX "$2" && cd "$2/$3" || exit
runs=$4 java=$5; shift 5
for _ in $(seq "$runs"); do "$java" -classpath /build/tools/maven/boot/plexus-classworlds-*.jar "$@" || exit; done"#;
/// Arguments: the folder of the results, the usual name, and the ending. A POM may give the file another name.
const TAKE: &str = r#"cd "$1" || exit
[ -f "$2" ] && exec cp -- "./$2" "/build/out/$2"
found=$(ls -- *"$3" | case $3 in .jar) grep -Ev '^original-|-(sources|javadoc|tests|test-sources)[.]jar$' ;; *) grep -v test-sources ;; esac)
[ -f "$found" ] && exec cp -- "./$found" "/build/out/$2"
echo "the build made no $2"; exit 1"#;

/// Prepares the tree, installs Maven, and fills its local repository.
pub(super) async fn fetch(context: &Context, listing: &Listing, build_dir: &BuildDir, plan: &Build) -> Result<Inputs, BuildError> {
    if let Some(head) = &plan.head {
        if plan.has_crlf {
            let written = head.repository.export_with_crlf(&head.commit, &build_dir.replace_source()?, UNPACKED_BYTES_MAX).await;
            written.map_err(std::io::Error::other)?;
        }
        check_out(build_dir, head).await?;
    }
    let maven = install(context, listing, build_dir, &plan.maven).await?;
    let mirror = format!("<mirror><id>recorded</id><mirrorOf>*</mirrorOf><url>http://127.0.0.1:{PORT}/</url></mirror>");
    std::fs::write(build_dir.tools().join("settings.xml"), format!("<settings><mirrors>{mirror}</mirrors></settings>"))?;
    build_dir.hand_over()?;
    let proxy = Proxy::start(|recorder| proxy::routes(listing.repository.clone(), plan.withheld.clone(), recorder))?;
    let finished = build_dir.run(task(plan, command(plan, REHEARSAL, 1, &[]), proxy.network(PORT))).await?;
    let mut inputs = Inputs::served(&proxy, build_dir, Phase::Fetch, &finished)?;
    // The key puts it first among the tools of a result.
    inputs.files.insert(String::new(), maven);
    Ok(inputs)
}

/// Builds without a network.
pub(super) async fn rebuild(context: &Context, release: &Release<Facts>, build_dir: &BuildDir, plan: &Build) -> Result<Built, BuildError> {
    let finished = build_dir.run(task(plan, command(plan, SOURCE, plan.runs, &["--offline"]), Network::None)).await?;
    let seen = build_dir.check(Phase::Build, &finished)?;
    let results = Path::new(SOURCE).join(&plan.folder).join("target");
    let ending = if release.facts.listing.part() == Some(Part::Sources) { "-sources.jar" } else { ".jar" };
    let argv = ["/bin/sh", "-c", TAKE, "sh", &results.to_string_lossy(), release.file.as_str(), ending].map(str::to_owned);
    build_dir.check(Phase::Build, &build_dir.run(task(plan, argv.into(), Network::None)).await?)?;
    let mut built = store(build_dir, build_dir.out(), release.file.clone(), &context.cache, seen).await?;
    if !build_dir.tools().join(mark(&plan.maven)).exists() {
        built.assists.push(assist(NEAREST_TOOLCHAIN, &format!("maven {MAVEN}"), &format!("Maven {} cannot be had", plan.maven)));
    }
    Ok(built)
}

/// The file that tells which Maven was installed.
fn mark(version: &str) -> String {
    format!("maven-{version}")
}

/// Unpacks Maven's own archive from the repository: the wanted version, or else the usual one.
async fn install(context: &Context, listing: &Listing, build_dir: &BuildDir, wanted: &str) -> Result<FetchedFile, BuildError> {
    const ENDING: &str = "-bin.tar.gz";
    for version in [wanted, MAVEN].into_iter().filter(|version| is_plain(version)) {
        let maven = Coordinates { group: "org.apache.maven".to_owned(), artifact: "apache-maven".to_owned(), version: version.to_owned() };
        let Some(url) = listing.repository.address(&maven, ENDING) else { continue };
        let bytes = match context.http.lasting(&url, MAVEN_BYTES_MAX).await {
            Ok(bytes) => bytes,
            Err(error) if error.is_temporary() && version == MAVEN => return Err(BuildError::Registry(describe(&error))),
            Err(_) => continue,
        };
        let Some(file) = proxy::fetched(&maven.path(ENDING), url, &bytes) else { continue };
        let ((_, archive), into) = (context.cache.put(&bytes)?, build_dir.tools().join("maven"));
        std::fs::create_dir(&into)?;
        std::fs::write(build_dir.tools().join(mark(version)), [])?;
        blocking(move || Ok(unpack(&archive, ENDING, &into).map(drop).map_err(std::io::Error::other)?)).await?;
        return Ok(file);
    }
    Err(Failure::found(Phase::Fetch, format!("the repository does not have Maven's own archive, apache-maven {MAVEN}")).into())
}

fn command(plan: &Build, tree: &str, runs: usize, more: &[&str]) -> Vec<String> {
    let (root, java) = (plan.root.to_string_lossy(), plan.jdk.home.join("bin/java"));
    let shell = ["/bin/sh", "-c", RUN, "sh", &format!("{:03o}", plan.umask), tree, &root, &runs.to_string(), &java.to_string_lossy()]
        .map(str::to_owned);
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
    let more = more.iter().map(ToString::to_string);
    shell.into_iter().chain(options).chain(plan.options.clone()).chain(maven).chain(more).chain(plan.arguments.clone()).collect()
}

fn task(plan: &Build, argv: Vec<String>, network: Network) -> Task {
    let home = plan.jdk.home.to_string_lossy();
    let variables = BTreeMap::from([("JAVA_HOME".to_owned(), home.to_string()), ("PATH".to_owned(), format!("{home}/bin:/usr/bin:/bin"))]);
    Task { argv, variables, network, folders: plan.jdk.folders.clone(), tools: Mode::ReadWrite }
}
