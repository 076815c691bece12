//! Jars of a Gradle project, which the node compiles with `javac` alone. The machine's `javac` stands in for Gradle.

use std::process::Command;

use super::folder::{Site, member, repacked};

const RELEASE: &str = "pkg:maven/org.example/demo@1.1";
const JAR: &str = "registry/org/example/demo/1.1/demo-1.1.jar";
const SOURCE: &str = "lib/src/main/java/org/example/Demo.java";
const TEST: &str = "lib/src/test/java/org/example/Probe.java";
const CODE: &str = "package org.example;\npublic class Demo { static String word(Context c) { return \"honest\".repeat(c.times); } }\n";
const OTHER: (&str, &str) = ("lib/src/main/java/org/example/Other.java", "package org.example;\nclass Other {}\n");
const THIRD: (&str, &str) = ("lib/src/main/java/org/example/Third.java", "package org.example;\nclass Third {}\n");
const CONTEXT: (&str, &str) = ("lib/src/context/java/org/example/Context.java", "package org.example;\nclass Context { int times; }\n");
const FAST: (&str, &str) =
    ("lib/src/main/java17/org/example/Fast.java", "package org.example;\nclass Fast { String word = \"honest\"; }\n");
const SETTINGS: &str = "strict=true\n";
const LICENCE: &str = "Anybody may use this.\n";
const EMPTY_ZIP: &[u8] = b"PK\x05\x06\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0";

type Members = Vec<(String, Vec<u8>)>;

fn class(site: &Site, name: &str) -> (String, Vec<u8>) {
    let path = format!("org/example/{name}.class");
    (path.clone(), std::fs::read(site.path("classes").join(path)).unwrap())
}

fn compile(site: &Site, release: &str, sources: &[&str]) {
    let options = ["-g", "--release", release, "-d", "../classes"];
    assert!(Command::new("javac").args(options).args(sources).current_dir(site.path("demo")).status().unwrap().success());
}

/// Publishes the releases 1.0 and 1.1, each from its tag.
async fn published() -> Site {
    let site = Site::serve("", String::new()).await;
    let versions = "<metadata><versions><version>1.0</version><version>1.1</version></versions></metadata>";
    site.write("registry/org/example/demo/maven-metadata.xml", versions);
    for version in ["1.0", "1.1"] {
        let script =
            format!("version = '{version}'\ncompileJava.options.release = 11\nfrom sourceSets.context.output\nsourceSets.test.output\n");
        let sources =
            [(SOURCE, CODE), (TEST, "package org.example;\nclass Probe {}\n"), ("lib/src/main/resources/demo.properties", SETTINGS)];
        site.commit(
            &[&sources[..], &[("build.gradle", &script), ("LICENSE", LICENCE), OTHER, THIRD, CONTEXT, FAST]].concat(),
            &[&format!("v{version}")],
        );
        compile(&site, "11", &[SOURCE, TEST, OTHER.0, THIRD.0, CONTEXT.0]);
        compile(&site, "17", &[FAST.0]);
        let fast = ("META-INF/versions/17/org/example/Fast.class".to_owned(), class(&site, "Fast").1);
        let manifest = format!("Manifest-Version: 1.0\r\nImplementation-Version: {version}\r\n\r\n");
        let texts = [("META-INF/", ""), ("META-INF/MANIFEST.MF", &manifest), ("META-INF/LICENSE", LICENCE), ("demo.properties", SETTINGS)];
        let members = texts
            .map(|(name, text)| (name.to_owned(), text.into()))
            .into_iter()
            .chain(["Demo", "Other", "Third", "Context"].map(|name| class(&site, name)))
            .chain([fast]);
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
async fn an_honest_jar_is_verified() {
    assert_eq!(published().await.answer(&[RELEASE]).await, "0 equivalent no-objection");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_class_is_flagged() {
    let site = published().await;
    let honest = std::fs::read(site.path(JAR)).unwrap();
    for name in ["Demo.class", "Fast.class"] {
        let hijack = |all: &mut Members| {
            let (_, bytes) = member(all, name);
            let at = bytes.windows(6).position(|part| part == b"honest").unwrap();
            bytes[at..at + 6].copy_from_slice(b"hijack");
        };
        site.write(JAR, repacked(&honest, hijack));
        assert_eq!(site.answer(&[RELEASE]).await, "1 different unexplained-code", "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_jar_is_verified_only_if_it_has_exactly_the_members_of_its_module() {
    let site = published().await;
    let honest = std::fs::read(site.path(JAR)).unwrap();
    let changes: [&dyn Fn(&mut Members); 4] = [
        &|all| all.push(class(&site, "Probe")),
        &|all| all.retain(|(name, _)| !name.ends_with("Fast.class")),
        &|all| all.retain(|(name, _)| name != "demo.properties"),
        &|all| {
            member(all, ".MF").1 = b"Manifest-Version: 1.0\r\nClass-Path: other.jar\r\n\r\n".into();
        },
    ];
    for (place, change) in changes.into_iter().enumerate() {
        site.write(JAR, repacked(&honest, change));
        let (code, answer, _) = site.rebuild(&[RELEASE], &[]).await;
        assert!([1, 3].contains(&code) && answer["attempts"][0]["result"] == "different", "{place}: {answer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_project_that_never_packs_a_source_set_is_not_flagged() {
    let site = published().await;
    for path in [JAR, &JAR.replace("1.1", "1.0")] {
        let whole = std::fs::read(site.path(path)).unwrap();
        site.write(path, repacked(&whole, |all| all.retain(|(name, _)| !name.ends_with("Fast.class"))));
    }
    assert_eq!(site.answer(&[RELEASE]).await, "3 different other-packing");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_compiler_gets_the_jvm_variant_of_a_kotlin_library() {
    let site = published().await;
    let dependency = "<dependencies><dependency><groupId>org.example</groupId><artifactId>multi</artifactId><version>2</version>\
                      </dependency></dependencies></project>";
    for path in ["1.0", "1.1"].map(|version| format!("registry/org/example/demo/{version}/demo-{version}.pom")) {
        site.write(&path, std::fs::read_to_string(site.path(&path)).unwrap().replace("</project>", dependency));
    }
    let mark = ("META-INF/kotlin-project-structure-metadata.json".to_owned(), b"{}".to_vec());
    for (name, only) in [("multi", mark), ("multi-jvm", class(&site, "Probe"))] {
        site.write(&format!("registry/org/example/{name}/2/{name}-2.jar"), repacked(EMPTY_ZIP, |all| all.push(only)));
    }
    let (_, answer, messages) = site.rebuild(&[RELEASE], &[]).await;
    let tools = answer["toolchain"].as_array().unwrap();
    assert!(tools.iter().any(|tool| tool["name"] == "org.example:multi-jvm"), "{answer}{messages}");
}
