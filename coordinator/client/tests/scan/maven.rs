//! Maven releases, whose repository need not list their versions, and which Gradle may install differently than Maven.

use quorate_tests::images::zip;
use quorate_tests::project::{INJECTED, Lock, Reply, World, run};
use quorate_tests::releases::{committed, git};
use serde_json::{Value, json};

use crate::{QUORATE, scan};

const FOLDER: &str = "maven/org/example/bravo";
const CODE: &str = "reviewed();\n";

/// Tags a version of `bravo`, and publishes its POM and a jar whose one resource has `code`.
fn release(world: &World, version: &str, code: &str) {
    release_from(world, "example/bravo", version, code);
}

fn release_from(world: &World, repository: &str, version: &str, code: &str) {
    let checkout = world.path("forge").join(repository.rsplit('/').next().unwrap());
    let pom = format!(
        "<project><!-- do_not_remove: published-with-gradle-metadata --><groupId>org.example</groupId><artifactId>bravo</artifactId>\
         <version>{version}</version><scm><url>https://github.com/{repository}</url></scm></project>"
    );
    committed(&checkout, &[("pom.xml", pom.as_str()), ("src/main/resources/a.js", CODE)], 100);
    git(&checkout, &["tag", &format!("v{version}")]);
    let jar = zip(&[("a.js", code), ("META-INF/maven/org.example/bravo/pom.xml", &pom)]);
    publish(world, version, ".jar", jar);
    publish(world, version, ".pom", pom.into_bytes());
}

fn publish(world: &World, version: &str, ending: &str, bytes: Vec<u8>) {
    world.server.set(&format!("{FOLDER}/{version}/bravo-{version}{ending}"), Reply::Bytes(bytes));
}

fn list(world: &World, versions: &[&str]) {
    let versions = versions.join("</version><version>");
    let metadata = format!("<metadata><versions><version>{versions}</version></versions></metadata>");
    world.server.set(&format!("{FOLDER}/maven-metadata.xml"), Reply::Bytes(metadata.into_bytes()));
}

fn pin(world: &World, version: &str) {
    committed(&world.path("project"), &[("gradle.lockfile", format!("org.example:bravo:{version}=runtimeClasspath\n"))], 1);
}

/// Scans the project, and returns the JSON of `bravo`.
fn scanned(world: &World, options: &[&str]) -> Value {
    let registry = format!("--registry=maven={}/maven/", world.server.url);
    let (_, report, notes) = scan(world, &[&[&registry, "--format=json", "--refresh"], options].concat());
    serde_json::from_str::<Value>(&report).unwrap_or_else(|_| panic!("{report}{notes}"))["packages"][0].take()
}

fn has_downgrade(package: &Value, kind: &str) -> bool {
    package["signals"].as_array().into_iter().flatten().any(|signal| signal["kind"] == kind && signal["strength"] == "downgrade")
}

#[test]
fn earlier_releases_are_found_by_their_tags_if_the_repository_lists_none() {
    let world = World::new(Lock::Npm);
    release(&world, "1.0", CODE);
    release(&world, "1.1", INJECTED);
    pin(&world, "1.1");
    let package = scanned(&world, &[]);
    assert!(has_downgrade(&package, "unexplained-member"), "{package}");
}

#[test]
fn the_pinned_version_counts_however_many_uploads_follow_it() {
    let world = World::new(Lock::Npm);
    let versions = ["1.0", "1.1", "1.2", "1.3", "1.4"];
    for version in versions {
        release(&world, version, if version == "1.0" { CODE } else { INJECTED });
    }
    list(&world, &versions);
    pin(&world, "1.0");
    pin(&world, "1.4");
    let package = scanned(&world, &["--since=HEAD~"]);
    assert!(has_downgrade(&package, "unexplained-member"), "{package}");
}

#[test]
fn a_jar_is_checked_unless_its_module_file_sends_gradle_to_another_one() {
    for (jar, is_honest) in [("bravo-1.1.jar", true), ("bravo-1.1-x.jar", false)] {
        let world = World::new(Lock::Npm);
        release(&world, "1.0", CODE);
        release(&world, "1.1", CODE);
        list(&world, &["1.0", "1.1"]);
        let module = json!({ "variants": [{ "files": [{ "name": "bravo-1.1.jar", "url": jar }] }] });
        publish(&world, "1.1", ".module", module.to_string().into_bytes());
        pin(&world, "1.1");
        let package = scanned(&world, &[]);
        assert_eq!((package["evidence"] == "checked", has_downgrade(&package, "registry-entry")), (is_honest, !is_honest), "{package}");
    }
}

fn plugin(name: &str, version: &str) -> String {
    format!("<plugin><artifactId>{name}</artifactId><version>{version}</version></plugin>")
}

/// Tags a parent POM with the `reviewed` plugins, and publishes one with the `published` plugins.
fn release_parent(world: &World, version: &str, reviewed: &str, published: &str) {
    release_settings(world, version, &build(reviewed), &build(published));
}

fn build(plugins: &str) -> String {
    format!("<build><plugins>{plugins}</plugins></build>")
}

fn release_settings(world: &World, version: &str, reviewed: &str, published: &str) {
    let pom = |settings: &str| {
        format!(
            "<project><groupId>org.example</groupId><artifactId>bravo</artifactId><version>{version}</version><packaging>pom</packaging>\
             <scm><url>https://github.com/example/bravo</url></scm>{settings}</project>"
        )
    };
    committed(&world.path("forge/bravo"), &[("pom.xml", pom(reviewed))], 100);
    git(&world.path("forge/bravo"), &["tag", &format!("v{version}")]);
    publish(world, version, ".pom", pom(published).into_bytes());
    pin(world, version);
}

#[test]
fn a_parent_pom_is_held_if_a_setting_is_removed_or_swapped() {
    let reviewed = plugin("a", "2") + &plugin("b", "3");
    let reordered = plugin("b", "3") + &plugin("a", "2");
    for published in [reviewed.clone(), reordered, plugin("a", "3") + &plugin("b", "2"), plugin("a", "2"), plugin("a", "3") + "<added/>"] {
        let world = World::new(Lock::Npm);
        release_parent(&world, "1.0", &reviewed, &published);
        let package = scanned(&world, &["pkg:maven/org.example/bravo@1.0?type=pom"]);
        assert_eq!(package["status"] == "hold" && package["holdEnds"].is_null(), published != reviewed, "{package}");
        assert_eq!(package.to_string().contains("plugins/added"), published.contains("<added/>"), "{package}");
    }
}

#[test]
fn a_usual_difference_in_one_plugin_excuses_none_in_another() {
    let reviewed = plugin("a", "2") + &plugin("b", "3");
    let usual = plugin("a", "2.1") + &plugin("b", "3");
    for published in [usual.clone(), plugin("a", "2.1") + &plugin("b", "2"), plugin("a", "2.1")] {
        let world = World::new(Lock::Npm);
        release_parent(&world, "1.0", &reviewed, &usual);
        release_parent(&world, "1.1", &reviewed, &published);
        let target = "pkg:maven/org.example/bravo@1.1?type=pom";
        let package = scanned(&world, &[target]);
        assert_eq!(has_downgrade(&package, "unknown-setting"), published != usual, "{package}");

        let registry = format!("--registry=maven={}/maven/", world.server.url);
        let (_, diff, notes) = run(world.command(QUORATE).args(["diff", target, &registry]).args(world.locations()));
        assert!(diff.contains(if published == usual { "unchecked    pom.xml" } else { "unexplained  pom.xml" }), "{diff}{notes}");
    }
}

#[test]
fn a_plugin_that_writes_a_parent_pom_explains_only_what_it_fills_in() {
    let reviewed = plugin("flatten-maven-plugin", "1") + &plugin("a", "${a.version}") + &plugin("b", "3");
    let honest = plugin("b", "3") + &plugin("a", "2");
    let with = |element: &str| honest.replacen("<plugin>", &format!("<plugin>{element}"), 1);
    let hijacks =
        [with("<groupId>other</groupId>"), with("<configuration><run>x</run></configuration>"), plugin("b", "4"), plugin("c", "1")];
    for published in hijacks.iter().chain([&honest]) {
        let world = World::new(Lock::Npm);
        release_parent(&world, "1.0", &reviewed, published);
        let package = scanned(&world, &["pkg:maven/org.example/bravo@1.0?type=pom"]);
        assert_eq!(has_downgrade(&package, "unknown-setting"), *published != honest, "{published}: {package}");
    }
}

#[test]
fn a_parent_pom_with_a_value_that_its_commit_lacks_is_never_checked() {
    let property = "<properties><a.version>6</a.version></properties>";
    let [shaded, flattened] =
        ["maven-shade-plugin", "flatten-maven-plugin"].map(|name| build(&(plugin(name, "1") + &plugin("a", "${a.version}"))));
    let defined = flattened.clone() + property;
    for (reviewed, published, expected) in [
        (&defined, defined.clone(), "checked"),
        (&defined, defined.replace("${a.version}", "6"), "unchecked"),
        (&defined, defined.replace("${a.version}", "7"), "unexplained"),
        (&defined, defined.replace("<plugins>", "<plugins combine.self='override'>"), "unchecked"),
        (&flattened, defined.clone(), "unchecked"),
        (&shaded, shaded.clone() + property, "unexplained"),
    ] {
        let world = World::new(Lock::Npm);
        release_settings(&world, "1.0", reviewed, &published);
        let package = scanned(&world, &["pkg:maven/org.example/bravo@1.0?type=pom"]);
        assert_eq!(package["evidence"], expected, "{published}: {package}");
        assert_eq!(has_downgrade(&package, "unknown-setting"), expected == "unexplained", "{published}: {package}");
    }
}

#[test]
fn only_a_pom_that_equals_its_commit_is_checked() {
    let bom = "<project><groupId>org.example</groupId><artifactId>bravo</artifactId><version>1.0</version><packaging>pom</packaging>\n\
        <name>Bravo</name><scm><url>https://github.com/example/bravo</url></scm>\n\
        <profiles><profile><id>p</id><activation><jdk>5</jdk></activation></profile></profiles>\n\
        <dependencyManagement><dependencies><dependency><artifactId>a</artifactId><version>2</version></dependency>\n\
        <dependency><artifactId>b</artifactId><version>1.0</version></dependency></dependencies></dependencyManagement></project>\n";
    let library = bom.replace(">pom<", ">jar<");
    for (file, reviewed, published, expected) in [
        ("pom.xml", bom, bom.to_owned(), "checked"),
        ("pom.xml", bom, bom.replace('\n', "\r\n"), "checked"),
        ("pom.xml", bom, library.replace(">2<", ">666<"), "unexplained"),
        ("pom.xml", bom, bom.replace(">5<", ">[5,)<"), "unexplained"),
        ("pom.xml", bom, bom.replace(">1.0<", ">666<"), "unexplained"),
        ("pom.xml", bom, bom.replace(">2<", ">1.0<"), "unexplained"),
        ("pom.xml", bom, bom.replace("Bravo", "Other"), "unchecked"),
        ("pom.xml", bom, bom.replace("<jdk>5</jdk>", "<x:jdk xmlns:x='x'>5</x:jdk>"), "unchecked"),
        ("pom.xml", &library, library.replace(">2<", ">666<"), "unchecked"),
        ("pom.xml", &library, library.replace(">2<", ">1.0<"), "unchecked"),
        ("build.gradle", "plugins { id 'java-platform' }", library.clone(), "unchecked"),
    ] {
        let world = World::new(Lock::Npm);
        committed(&world.path("forge/bravo"), &[(file, reviewed)], 100);
        git(&world.path("forge/bravo"), &["tag", "v1.0"]);
        publish(&world, "1.0", ".pom", published.clone().into_bytes());
        pin(&world, "1.0");
        let package = scanned(&world, &["pkg:maven/org.example/bravo@1.0?type=pom"]);
        assert_eq!(package["evidence"], expected, "{file}, {published}: {package}");
    }
}

/// Publishes an honest 1.0, and lower and higher versions that match the tags of a stranger's repository.
fn with_false_history() -> World {
    let world = World::new(Lock::Npm);
    release(&world, "1.0", CODE);
    let false_versions = ["0.1", "0.2", "1.1", "1.2", "1.3"];
    for version in false_versions {
        release_from(&world, "stranger/fork", version, CODE);
    }
    list(&world, &[&false_versions[..], &["0.9", "1.0"]].concat());
    world
}

fn make_private(world: &World) {
    let settings = format!("[[private]]\npackages = ['maven:org.example']\nregistry = '{}/maven/'", world.server.url);
    committed(&world.path("project"), &[("quorate.toml", settings)], 1);
}

fn text_of_scan(world: &World) -> String {
    let report = scan(world, &[&format!("--registry=maven={}/maven/", world.server.url)]).1;
    report.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn uploads_from_another_repository_cannot_pose_as_the_history_of_a_private_artifact() {
    let world = with_false_history();
    make_private(&world);
    for version in ["0.1", "1.3"] {
        let package = scanned(&world, &[&format!("pkg:maven/org.example/bravo@{version}")]);
        assert!(has_downgrade(&package, "new-repository"), "{package}");
    }
}

#[test]
fn a_pinned_release_without_a_repository_decides_no_dispute() {
    let world = with_false_history();
    make_private(&world);
    let pom = "<project><groupId>org.example</groupId><artifactId>bravo</artifactId><version>0.9</version></project>";
    publish(&world, "0.9", ".pom", pom.into());
    publish(&world, "0.9", ".jar", zip(&[("a.js", CODE)]));
    pin(&world, "0.9");
    pin(&world, "1.3");
    let package = scanned(&world, &["--since=HEAD~"]);
    assert!(has_downgrade(&package, "new-repository"), "{package}");
}

#[test]
fn no_cooldown_lets_a_public_artifact_leave_the_owner_of_its_pinned_release() {
    let world = with_false_history();
    pin(&world, "1.0");
    pin(&world, "1.3");
    assert_eq!(scanned(&world, &["--since=HEAD~"])["status"], "fail");
    // Now a false version is the lowest one that the scan reads.
    list(&world, &["0.2", "1.0", "1.1"]);
    pin(&world, "1.0");
    pin(&world, "1.1");
    let package = scanned(&world, &["--since=HEAD~"]);
    assert!(has_downgrade(&package, "new-repository"), "{package}");
}

#[test]
fn without_upload_times_a_failure_says_that_the_lower_versions_may_be_the_false_ones() {
    let world = with_false_history();
    pin(&world, "1.0");
    let report = text_of_scan(&world);
    assert!(report.contains("cannot tell whether this release is false, or the lower versions"), "{report}");
}

#[test]
fn without_upload_times_the_report_says_that_the_repository_is_unconfirmed() {
    let world = World::new(Lock::Npm);
    for version in ["1.0", "1.1"] {
        release(&world, version, CODE);
        publish(&world, version, ".module", json!({ "variants": [] }).to_string().into_bytes());
        pin(&world, version);
    }
    assert_eq!(scanned(&world, &[])["unconfirmedRepository"], true);
    let report = text_of_scan(&world);
    assert!(report.contains("1 passed with an unconfirmed repository"), "{report}");
    make_private(&world);
    assert_eq!(scanned(&world, &[])["unconfirmedRepository"], Value::Null);
}
