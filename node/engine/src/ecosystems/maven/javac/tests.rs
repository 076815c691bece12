#![expect(clippy::unwrap_used, reason = "tests")]

use quorate_proto::Digest;
use quorate_proto::comparison::{Difference, DifferenceClass, Executable};
use quorate_proto::result::{DifferenceList, RebuiltFile};

use super::gradle::Scripts;
use super::*;

fn scripts(text: &str) -> Scripts {
    let catalog = "[versions]\nmarks = '2.1'\n[libraries]\nnull-marks = { module = 'org.example:marks', version.ref = 'marks' }\n\
                   plain = 'org.example:plain:1'\nunused = 'org.example:unused:1'";
    Scripts { text: text.to_owned(), catalog: catalog.parse().unwrap() }
}

#[test]
fn compile_only_dependencies_come_from_literals_variables_and_the_catalog() {
    let text = "apiVersion=4.0\ncompileOnly(libs.null.marks)\ncompileOnly libs.plain,\n  \"org.example:api:$apiVersion\"\n\
                testCompileOnly 'org.example:tests:1'\ncompileOnly 'org.example:no-version'\ncompileOnly project(':tools:stubs')";
    assert_eq!(gradle::compile_only(&scripts(text)), ["org.example:api:4.0", "org.example:marks:2.1", "org.example:plain:1"]);
    assert_eq!(gradle::compile_only_projects(&scripts(text)).collect::<Vec<_>>(), [Path::new("tools/stubs")]);
}

#[test]
fn a_manifest_is_taken_only_if_the_scripts_explain_what_it_can_do() {
    let scripts = scripts("attributes 'Main-Class': 'org.example.Main'\nattributes('Git-Commit': commit)");
    for (attributes, is_taken) in [
        ("Implementation-Version: 1.1\nMulti-Release: true", true),
        ("Main-Class: org.example.Main\nGit-Commit: abc", true),
        ("Main-Class: org.example.Other", false),
        ("Premain-Class: org.example.Main", false),
        ("Class-Path: other.jar", false),
        ("Bundle-ClassPath: other.jar", false),
        ("\nName: org/example/\nSealed: false", false),
    ] {
        let text = format!("Manifest-Version: 1.0\n{attributes}\n\n");
        assert_eq!(manifest::only_describes(text.as_bytes(), &scripts), is_taken, "{attributes}");
    }
}

#[test]
fn another_jdk_is_tried_only_if_it_can_change_the_outcome() {
    let library = Library { target: 11, scripts: scripts("languageVersion = JavaLanguageVersion.of(21)"), ..Library::default() };
    let failed = |summary: &str| Outcome::BuildFailed { phase: Phase::Build, summary: summary.to_owned() };
    assert_eq!(next_jdk(&library, None, &[]), Some(21));
    assert_eq!(next_jdk(&library, Some(8), &[(21, &failed("class file has wrong version 69.0"))]), Some(17));
    assert_eq!(next_jdk(&library, None, &[(21, &failed("package org.example does not exist"))]), None);

    let (member, digest) = ("Demo.class".to_owned(), Some(Digest::of(b"")));
    let class = Difference { member, class: DifferenceClass::Content, executable: Executable::Data, published: digest, rebuilt: digest };
    let different = Outcome::Different {
        rebuilt: RebuiltFile { digest: Digest::of(b""), size_bytes: 0, normal: None },
        published_normal: None,
        differences: DifferenceList { count: 1, members: vec![class], report: None },
    };
    assert_eq!(next_jdk(&library, None, &[(17, &different), (21, &failed("cannot find symbol"))]), Some(11));
}

#[test]
fn the_compiler_sees_the_internal_packages_that_the_scripts_export() {
    let text = "args += '--add-exports=java.base/sun.security.x509=ALL-UNNAMED'\njvmArgs '--add-opens', 'java.base/java.lang=ALL-UNNAMED'";
    let library = Library { scripts: scripts(text), ..Library::default() };
    let exports = |target| compilation(&library, "17", &[], target, "").matches("--add-exports=java.base/sun.security.x509=").count();
    assert_eq!((exports(11), exports(8), gradle::exported_packages(&library.scripts).len()), (1, 0, 1));
}
