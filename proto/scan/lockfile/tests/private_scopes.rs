//! The `[[private]]` tables of `quorate.toml`: which names they match, and what they make of an entry.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;

use quorate_lockfile::project::installation;
use quorate_lockfile::{Entry, Privacy, PrivateScopes, read};
use quorate_proto::PackageType::{Cargo, Golang, Maven, Npm, Pypi};

const OWN: &str = "https://corp.example/own/";

fn parse(packages: &str, registry: &str, action: &str) -> Result<PrivateScopes, toml::de::Error> {
    let text = format!("[[private]]\npackages = [{packages}]\nregistry = '{registry}'\naction = '{action}'\n");
    toml::from_str::<BTreeMap<String, PrivateScopes>>(&text).map(|mut tables| tables.remove("private").unwrap())
}

/// The only entry of a dependency file, after the scope has been applied to it.
fn applied(file_name: &str, text: &str, action: &str) -> Entry {
    let reading = read(file_name, text.as_bytes()).unwrap();
    let mut entry = installation(file_name.into(), reading, &|_| Ok(Vec::new())).unwrap().remove(0).entry;
    parse("'npm:@corp', 'pypi:corp-*', 'cargo:corp-*'", OWN, action).unwrap().apply(&mut entry);
    entry
}

fn npm_lock(registry: &str) -> String {
    let resolved = format!("{registry}@corp/ui/-/ui-1.0.0.tgz");
    let integrity = format!("sha512-{}==", "A".repeat(86));
    format!(r#"{{"packages": {{"node_modules/@corp/ui": {{"version": "1.0.0", "resolved": "{resolved}", "integrity": "{integrity}"}}}}}}"#)
}

fn uv_lock(index: &str, files: &str) -> String {
    let wheel = format!("{{ url = '{files}corp_ui-1.0.0-py3-none-any.whl', hash = 'sha256:{}' }}", "0".repeat(64));
    format!("version = 1\n[[package]]\nname = 'corp-ui'\nversion = '1.0.0'\nsource = {{ registry = '{index}' }}\nwheels = [{wheel}]\n")
}

fn cargo_lock(source: &str) -> String {
    format!("version = 4\n[[package]]\nname = 'corp_ui'\nversion = '1.0.0'\nsource = '{source}'\nchecksum = '{}'\n", "0".repeat(64))
}

#[test]
fn a_pattern_matches_whole_segments_in_every_spelling() {
    let patterns = "'npm:@corp', 'pypi:Corp_*', 'cargo:corp-*-sys', 'go:*.corp.example/team/', 'maven:com.corp', 'maven:org.corp.*:lib*'";
    let scopes = parse(patterns, OWN, "scan").unwrap();
    for (kind, name, expected) in [
        (Npm, "@corp/ui", true),
        (Npm, "@corporate/ui", false),
        (Npm, "corp-ui", false),
        (Pypi, "CORP.ui", true),
        (Pypi, "corpus", false),
        (Cargo, "corp_tls_sys", true),
        (Cargo, "corp-sys", false),
        (Golang, "git.corp.example/team/tool/v2", true),
        (Golang, "git.corp.example/teams/tool", false),
        (Golang, "other.example/git.corp.example/team", false),
        (Maven, "com.corp:core", true),
        (Maven, "com.corp.team.web:core", true),
        (Maven, "com.corporate/core", false),
        (Maven, "org.corp:lib", true),
        (Maven, "org.corp.web:core", false),
        (Maven, "org.corp.web/library", true),
    ] {
        assert_eq!(scopes.contains(kind, name), expected, "{name}");
    }
}

#[test]
fn mistakes_in_a_table_are_errors() {
    for pattern in ["'@corp'", "'npm:'", "'npm:corp/*'", "'deb:corp'", "'pypi:corp-'", "'pypi:corp-?'", "'go:corp.example//team'"] {
        assert!(parse(pattern, OWN, "scan").unwrap_err().message().contains("is not a pattern"), "{pattern}");
    }
    assert!(parse("'npm:@corp'", "corp.example", "scan").unwrap_err().message().contains("http or https"));
    assert!(parse("'npm:@corp'", "https://ci:secret@corp.example", "scan").unwrap_err().message().contains("credentials"));
    assert!(parse("'npm:@corp'", OWN, "ignore").unwrap_err().message().contains("`scan` or `skip`"));
}

#[test]
fn a_package_from_the_listed_registry_is_scanned_there_or_skipped() {
    for (file_name, text) in [
        ("package-lock.json", npm_lock(OWN)),
        ("pnpm-lock.yaml", "lockfileVersion: '9.0'\npackages:\n  '@corp/ui@1.0.0':\n    resolution: {}\n".to_owned()),
        ("uv.lock", uv_lock(OWN, "https://corp.example/files/")),
        ("requirements.txt", format!("--index-url {OWN}\ncorp-ui==1.0.0\n")),
        ("Cargo.lock", cargo_lock(&format!("sparse+{OWN}"))),
    ] {
        let scanned = applied(file_name, &text, "scan");
        assert_eq!(scanned.privacy(), Some(&Privacy::Scanned), "{file_name}");
        assert_eq!(scanned.purl.as_ref().unwrap().qualifier("repository_url"), Some(OWN));
        assert!(scanned.may_be_looked_up() && scanned.other_index().or(scanned.other_host()).is_none());
        let skipped = applied(file_name, &text, "skip");
        assert!(skipped.privacy() == Some(&Privacy::Skipped) && !skipped.may_be_looked_up(), "{file_name}");
    }
}

#[test]
fn a_package_from_any_other_host_is_misplaced() {
    for (file_name, text) in [
        ("package-lock.json", npm_lock("https://registry.example/")),
        ("package-lock.json", npm_lock("https://corp.example.other.example/own/")),
        ("uv.lock", uv_lock("https://registry.example/simple", "https://corp.example/files/")),
        ("requirements.txt", format!("--index-url {OWN}\n--extra-index-url https://registry.example/simple\ncorp-ui==1.0.0\n")),
        ("Cargo.lock", cargo_lock("registry+https://corp.example/crates.io-index")),
    ] {
        for action in ["scan", "skip"] {
            let entry = applied(file_name, &text, action);
            assert!(matches!(entry.privacy(), Some(Privacy::Misplaced { .. })) && !entry.may_be_looked_up(), "{action}: {text}");
        }
    }
}

#[test]
fn only_a_compared_checksum_excuses_another_path_or_file_host() {
    for (file_name, text) in [
        ("package-lock.json", npm_lock("https://corp.example/other/")),
        ("package-lock.json", npm_lock("https://corp.example/own/%2e%2e/other/")),
        ("uv.lock", uv_lock(OWN, "https://files.example/")),
    ] {
        assert_eq!(applied(file_name, &text, "scan").privacy(), Some(&Privacy::Scanned), "{text}");
        assert!(matches!(applied(file_name, &text, "skip").privacy(), Some(Privacy::Misplaced { .. })), "{text}");
    }
}

#[test]
fn a_table_that_does_not_decide_only_withholds_its_names() {
    let entry = || read("package-lock.json", npm_lock(OWN).as_bytes()).unwrap().entries.remove(0);
    let withheld = Privacy::Withheld { reason: "is listed elsewhere".to_owned() };
    for (deciding, expected) in [("'npm:@other'", withheld), ("'npm:@corp'", Privacy::Scanned)] {
        let mut scopes = parse(deciding, OWN, "scan").unwrap();
        scopes.withhold(parse("'npm:@corp'", OWN, "skip").unwrap(), "is listed elsewhere");
        let mut entry = entry();
        scopes.apply(&mut entry);
        assert_eq!(entry.may_be_looked_up(), expected == Privacy::Scanned);
        assert_eq!(entry.privacy(), Some(&expected));
    }
}

#[test]
fn a_scope_without_its_at_sign_is_withheld() {
    let package = "pkg:npm/%40corp/ui".parse().unwrap();
    assert!(parse("'npm:corp'", OWN, "skip").unwrap().withheld(&package).unwrap().contains("Write npm:@corp"));
    assert_eq!(parse("'npm:corp', 'npm:@corp'", OWN, "skip").unwrap().withheld(&package), None);
}
