//! What the passes for jars drop, and what they never do.

use std::io::{Cursor, Write as _};

use quorate_normalize::{Input, Limits, compare};
use quorate_proto::comparison::Level;

const MANIFEST: &str = "META-INF/MANIFEST.MF";
const PROPERTIES: &str = "META-INF/maven/g/a/pom.properties";
const REBUILT: [(&str, &str); 4] = [
    (MANIFEST, "Manifest-Version: 1.0\r\nExport-Package: a\r\n\r\n"),
    (PROPERTIES, "groupId=g\nversion=1\n"),
    ("A.class", "a"),
    ("module-info.class", "m"),
];

fn jar(members: &[(&str, &str)]) -> Vec<u8> {
    let mut jar = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in members {
        jar.start_file(*name, zip::write::SimpleFileOptions::default()).unwrap();
        jar.write_all(content.as_bytes()).unwrap();
    }
    jar.finish().unwrap().into_inner()
}

/// The level and the passes for jars, if the published jar has these members in the place of, or beside, the rebuilt ones.
fn compared(changed: &[(&str, &str)]) -> String {
    let kept = REBUILT.into_iter().filter(|(name, _)| changed.iter().all(|(other, _)| !other.eq_ignore_ascii_case(name)));
    let published: Vec<_> = kept.chain(changed.iter().copied().filter(|(_, content)| !content.is_empty())).collect();
    let comparison =
        compare(&Input { published: &jar(&published), rebuilt: &jar(&REBUILT), file_name: "a-1.jar" }, &Limits::default()).unwrap();
    let passes = comparison.passes.iter().map(|pass| &*pass.name).filter(|name| name.starts_with("jar-") || name.starts_with("pom-"));
    format!("{:?} {}", comparison.level, passes.collect::<Vec<_>>().join(" "))
}

#[test]
fn the_fields_of_tools_and_a_signature_are_named_passes() {
    assert_eq!(compared(&[(MANIFEST, "Built-By: me\nExport-Pack\n age: a\nManifest-Version: 1.0\n")]), "Manifest jar-manifest");
    assert_eq!(compared(&[(PROPERTIES, "#Generated\r\nversion=1\r\ngroupId=g\r\n")]), "Manifest pom-properties");
    let digests = format!("{}Name: A.class\r\nSHA-256-Digest: AA==\r\n\r\n", REBUILT[0].1);
    let signed = [(MANIFEST, &*digests), ("META-INF/K.SF", "Signature-Version: 1.0"), ("META-INF/K.RSA", "0")];
    assert_eq!(compared(&signed), "Manifest jar-manifest jar-signature");
}

#[test]
fn nothing_else_is_equal() {
    for changed in [
        &[("A.class", "b")][..],
        &[("a.class", "a")],
        &[("A.class", "")],
        &[("B.class", "b")],
        &[("module-info.class", "n")],
        &[(MANIFEST, "Manifest-Version: 1.0\nExport-Package: b\n")],
        &[(MANIFEST, "Manifest-Version: 1.0\nExport-Package: a\nMain-Class: A\n")],
        &[(MANIFEST, "Manifest-Version: 1.0\nExport-Package: a\nTool: a\rMain-Class: A\n")],
        &[(MANIFEST, "Manifest-Version: 1.0\n\nExport-Package: a\n")],
        &[(MANIFEST, "Manifest-Version: 1.0\nExport-Package: a")],
        &[(PROPERTIES, "groupId=g\n#a\rmore=1\nversion=1\n")],
        &[("META-INF/K.RSA", "0")],
        &[("META-INF/K.SF", "Signature-Version: 1.0"), ("META-INF/K.RSA", "text")],
        &[("META-INF/services/K.SF", "Signature-Version: 1.0"), ("META-INF/services/K.RSA", "0")],
    ] {
        assert!(compared(changed).starts_with("Different"), "{changed:?}");
    }
}

/// The level, and whether line ends were dropped, if the only member of a jar of this name has these two contents.
fn with_line_ends(file_name: &str, published: &str, rebuilt: &str) -> (Level, bool) {
    let [published, rebuilt] = [published, rebuilt].map(|content| jar(&[("A.java", content)]));
    let comparison = compare(&Input { published: &published, rebuilt: &rebuilt, file_name }, &Limits::default()).unwrap();
    (comparison.level, comparison.passes.iter().any(|pass| pass.name == "source-line-ends"))
}

#[test]
fn texts_of_a_source_jar_may_end_their_lines_in_either_way() {
    for (published, rebuilt) in [("a\r\nb\r\n", "a\nb\n"), ("a\nb", "a\r\nb"), ("a\r\nb\nc\r\n", "a\nb\nc\n")] {
        assert_eq!(with_line_ends("a-1-sources.jar", published, rebuilt), (Level::Manifest, true), "{published:?}");
        assert_eq!(with_line_ends("a-1.jar", published, rebuilt), (Level::Different, false), "{published:?}");
    }
}

#[test]
fn no_other_change_of_a_source_jar_passes_for_a_line_end() {
    let late_nul = "a".repeat(1 << 16) + "\0";
    for (published, rebuilt) in [
        ("a\r\nevil\r\n", "a\nb\n"),
        // Java ends a comment at a single CR.
        ("// a\revil();\r\n", "// aevil();\n"),
        ("a\rb\r\n", "a\nb\n"),
        ("a\r\r\n", "a\n"),
        ("a\r\n\r\n", "a\n"),
        ("a\r\n", "a"),
        ("a \r\n", "a\n"),
        ("#!/bin/sh\necho \\\r\nevil\n", "#!/bin/sh\necho \\\nevil\n"),
        ("\0\r\n", "\0\n"),
        (&format!("{late_nul}\r\n"), &format!("{late_nul}\n")),
    ] {
        assert_eq!(with_line_ends("a-1-sources.jar", published, rebuilt), (Level::Different, false), "{published:.40?}");
    }
}
