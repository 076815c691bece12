//! Releases that the machine's own Maven has built, against their repository. Plugins come from the machine's registry.

use super::folder::{Site, member, repacked};

const RELEASE: &str = "pkg:maven/org.example/demo@1.1";
const SOURCE: &str = "src/main/java/org/example/Demo.java";
const CODE: &str =
    "package org.example;\npublic class Demo { static String word() { return \"honest\"; } static int number() { return 77; } }\n";
const DEPENDENCY: &str =
    "<dependencies><dependency><groupId>org.example</groupId><artifactId>stand-in</artifactId></dependency></dependencies></project>";

fn pom(version: &str) -> String {
    let plugin = |(name, version)| format!("<plugin><artifactId>maven-{name}-plugin</artifactId><version>{version}</version></plugin>");
    let plugins =
        [("resources", "3.3.1"), ("compiler", "3.13.0"), ("surefire", "3.2.5"), ("jar", "3.4.1"), ("source", "3.3.1")].map(plugin);
    format!(
        "<project>\n<modelVersion>4.0.0</modelVersion><groupId>org.example</groupId><artifactId>demo</artifactId><version>{version}</version>
        <scm><url>https://github.com/Example/demo</url></scm><build><plugins>{}</plugins></build>
        <properties><maven.compiler.release>11</maven.compiler.release>
        <project.build.outputTimestamp>2024-01-02T03:04:06Z</project.build.outputTimestamp></properties>\n</project>\n",
        plugins.concat()
    )
}

fn file(version: &str, ending: &str) -> String {
    format!("registry/org/example/demo/{version}/demo-{version}{ending}")
}

/// Releases 1.0 and 1.1, each from its tag. With `crlf` they are built from a checkout as on Windows.
async fn published(crlf: bool) -> Site {
    let others = quorate_registries::address::with_slash(quorate_registries::maven::default_repository(None).await.unwrap());
    let site = Site::serve("org/example/", quorate_registries::secret::joined(others).to_string()).await;
    site.write(
        "registry/org/example/demo/maven-metadata.xml",
        "<metadata><versions><version>1.0</version><version>1.1</version></versions></metadata>",
    );
    for version in ["1.0", "1.1"] {
        site.commit(&[("pom.xml", &pom(version)), (SOURCE, CODE)], &[&format!("demo-{version}")]);
        site.git(&["clone", "--quiet", "--config", &format!("core.autocrlf={crlf}"), ".", &format!("../{version}")]);
        let mut maven = tokio::process::Command::new("mvn");
        // The build is too short for the optimising compiler.
        maven.env("MAVEN_OPTS", format!("{} -XX:TieredStopAtLevel=1", std::env::var("MAVEN_OPTS").unwrap_or_default()));
        let output = maven.args(["-B", "-q", "package", "source:jar-no-fork"]).current_dir(site.path(version)).output().await.unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
        for (ending, built) in [(".pom", "pom.xml"), (".jar", "target/demo-V.jar"), ("-sources.jar", "target/demo-V-sources.jar")] {
            site.write(&file(version, ending), std::fs::read(site.path(version).join(built.replace('V', version))).unwrap());
        }
    }
    site
}

fn replace(bytes: &mut [u8], old: &[u8], new: &[u8]) {
    let at = bytes.windows(old.len()).position(|part| part == old).unwrap();
    bytes[at..at + new.len()].copy_from_slice(new);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: Maven and its plugins come from a real registry"]
async fn the_files_of_a_release_from_windows_come_out_again() {
    let site = published(true).await;
    for name in ["demo-1.1.jar", "demo-1.1-sources.jar", "demo-1.1.pom"] {
        assert_eq!(site.answer(&[RELEASE, "--artifact", name]).await, "0 identical no-objection", "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: Maven and its plugins come from a real registry"]
async fn a_changed_jar_is_accused_unless_another_jdk_may_have_made_it() {
    let site = published(false).await;
    let jar = std::fs::read(site.path(&file("1.1", ".jar"))).unwrap();
    let class = |old: &[u8], new: &[u8]| repacked(&jar, |all| replace(&mut member(all, "Demo.class").1, old, new));
    let of_other_jdk =
        repacked(&class(b"honest", b"unknow"), |all| replace(&mut member(all, ".MF").1, b"Build-Jdk-Spec: ", b"Build-Jdk-Spec: 7 "));
    let signed = repacked(&jar, |all| {
        member(all, ".MF").1.extend(b"Name: org/example/Demo.class\r\nSHA-256-Digest: AA==\r\n\r\n");
        all.extend([("META-INF/A.SF".to_owned(), b"Signature-Version: 1.0".into()), ("META-INF/A.RSA".to_owned(), b"\x30\x00".into())]);
    });
    for (bytes, expected) in [
        (class(b"honest", b"hijack"), "1 different unexplained-code"),
        // `bipush 77`: another instruction, and no new constant.
        (class(b"\x10\x4d\xac", b"\x10\x4e"), "1 different unexplained-code"),
        (of_other_jdk, "3 different too-different"),
        (signed, "0 equivalent no-objection"),
    ] {
        site.write(&file("1.1", ".jar"), bytes);
        assert_eq!(site.answer(&[RELEASE]).await, expected);
    }
    site.write(&file("1.1", ".jar"), &jar[..jar.len() - 30]);
    assert!(site.rebuild(&[RELEASE], &[]).await.2.contains("only the first part"));

    site.write(&file("1.1", ".jar"), &jar);
    site.write(&file("1.1", ".pom"), pom("1.1").replace("</project>", DEPENDENCY));
    assert_eq!(site.answer(&[RELEASE, "--refresh"]).await, "1 source-unavailable unexplained-code");
    assert_eq!(site.answer(&[RELEASE, "--artifact", "demo-1.1.pom"]).await, "1 different unexplained-code");

    // An upload with a stolen token has no commit.
    site.commit(&[("pom.xml", &pom("1.2-SNAPSHOT"))], &[]);
    site.write(&file("1.2", ".pom"), pom("1.2"));
    site.write(&file("1.2", ".jar"), class(b"honest", b"hijack"));
    assert_eq!(site.answer(&["pkg:maven/org.example/demo@1.2"]).await, "1 source-unavailable no-commit");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_source_jar_of_a_release_of_gradle_is_not_built_but_is_accounted_for() {
    let site = Site::serve("", String::new()).await;
    site.commit(&[("build.gradle", "plugins { id 'java' }\n"), (SOURCE, CODE)], &["v1.1"]);
    site.write(&file("1.1", ".pom"), pom("1.1"));
    let jar = |name: &str, content: &[u8]| {
        repacked(b"PK\x05\x06\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0", |all| all.push((name.to_owned(), content.into())))
    };
    for (code, expected) in [(CODE, "3 not-attempted not-rebuilt"), (&CODE.replace("honest", "hijack"), "1 not-attempted unexplained-code")]
    {
        site.write(&file("1.1", "-sources.jar"), jar("org/example/Demo.java", code.as_bytes()));
        assert_eq!(site.answer(&[RELEASE, "--artifact", "demo-1.1-sources.jar"]).await, expected);
    }
}
