//! Jars of a Gradle project, which the node compiles with `javac` alone. The machine's `javac` stands in for Gradle.

use std::process::Command;

use super::folder::{Site, member, repacked};

const RELEASE: &str = "pkg:maven/org.example/demo@1.1";
const JAR: &str = "registry/org/example/demo/1.1/demo-1.1.jar";
const SOURCE: &str = "lib/src/main/java/org/example/Demo.java";
const TEST: &str = "lib/src/test/java/org/example/Probe.java";
const CODE: &str = "package org.example;\npublic class Demo { static String word(int times) { return \"honest\".repeat(times); } }\n";
const SETTINGS: &str = "strict=true\n";
const LICENCE: &str = "Anybody may use this.\n";
const EMPTY_ZIP: &[u8] = b"PK\x05\x06\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0";

type Members = Vec<(String, Vec<u8>)>;

fn class(site: &Site, name: &str) -> (String, Vec<u8>) {
    let path = format!("org/example/{name}.class");
    (path.clone(), std::fs::read(site.path("classes").join(path)).unwrap())
}

/// Publishes the releases 1.0 and 1.1, each from its tag.
async fn published() -> Site {
    let site = Site::serve("", String::new()).await;
    let versions = "<metadata><versions><version>1.0</version><version>1.1</version></versions></metadata>";
    site.write("registry/org/example/demo/maven-metadata.xml", versions);
    for version in ["1.0", "1.1"] {
        let script = format!("version = '{version}'\ncompileJava.options.release = 11\n");
        let sources =
            [(SOURCE, CODE), (TEST, "package org.example;\nclass Probe {}\n"), ("lib/src/main/resources/demo.properties", SETTINGS)];
        site.commit(&[&sources[..], &[("build.gradle", &script), ("LICENSE", LICENCE)]].concat(), &[&format!("v{version}")]);
        let options = ["-g", "--release", "11", "-d", "../classes", SOURCE, TEST];
        assert!(Command::new("javac").args(options).current_dir(site.path("demo")).status().unwrap().success());
        let manifest = format!("Manifest-Version: 1.0\r\nImplementation-Version: {version}\r\n\r\n");
        let texts = [("META-INF/", ""), ("META-INF/MANIFEST.MF", &manifest), ("META-INF/LICENSE", LICENCE), ("demo.properties", SETTINGS)];
        let members = texts.map(|(name, text)| (name.to_owned(), text.into())).into_iter().chain([class(&site, "Demo")]);
        let pom = format!(
            "<project><groupId>org.example</groupId><artifactId>demo</artifactId><version>{version}</version>\
             <scm><url>https://github.com/Example/demo</url></scm></project>"
        );
        site.write(&format!("registry/org/example/demo/{version}/demo-{version}.pom"), pom);
        site.write(&format!("registry/org/example/demo/{version}/demo-{version}.jar"), repacked(EMPTY_ZIP, |all| all.extend(members)));
    }
    site
}

#[tokio::test(flavor = "multi_thread")]
async fn an_honest_jar_is_verified_and_a_changed_class_is_flagged() {
    let site = published().await;
    assert_eq!(site.answer(&[RELEASE]).await, "0 equivalent no-objection");
    let hijack = |all: &mut Members| {
        let (_, bytes) = member(all, "Demo.class");
        let at = bytes.windows(6).position(|part| part == b"honest").unwrap();
        bytes[at..at + 6].copy_from_slice(b"hijack");
    };
    site.write(JAR, repacked(&std::fs::read(site.path(JAR)).unwrap(), hijack));
    assert_eq!(site.answer(&[RELEASE]).await, "1 different unexplained-code");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_jar_is_verified_only_if_it_has_exactly_the_members_of_its_module() {
    let site = published().await;
    let honest = std::fs::read(site.path(JAR)).unwrap();
    let changes: [&dyn Fn(&mut Members); 3] =
        [&|all| all.push(class(&site, "Probe")), &|all| all.retain(|(name, _)| name != "demo.properties"), &|all| {
            member(all, ".MF").1 = b"Manifest-Version: 1.0\r\nClass-Path: other.jar\r\n\r\n".into();
        }];
    for (place, change) in changes.into_iter().enumerate() {
        site.write(JAR, repacked(&honest, change));
        let answer = site.answer(&[RELEASE]).await;
        assert!(answer.starts_with(['1', '3']), "{place}: {answer}");
    }
}
