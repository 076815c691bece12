//! Tests of the comparison between a module's `go.mod` and the proxy's `.mod` file.

use super::*;

const MANIFEST: &str = "module go.example/demo\n\ngo 1.21\n\nrequire go.example/a v1.0.0\n";

/// Returns the subjects of the trust downgrades of a module with these two files.
fn downgrades(served: Option<&str>, packed: Option<&str>) -> Vec<String> {
    let manifests =
        ModuleManifests { module_path: "go.example/demo".to_owned(), served: served.map(str::to_owned), packed: packed.map(str::to_owned) };
    let history = ModuleHistory::Read { commits: Arc::default(), additions: Additions::default() };
    let commit = ModuleCommit::Found { tag: ModuleTag::NotExpected, history };
    let record = detect(&GoModule { previous_version: Some("v1.0.0".to_owned()), is_pseudo_version: false, commit, manifests });
    assert!(record.departures.iter().all(|signal| (signal.weight, signal.kind) == (Weight::Downgraded, DepartureKind::RegistryEntry)));
    record.departures.into_iter().filter_map(|signal| signal.subject).collect()
}

#[test]
fn a_mod_file_must_have_the_lines_of_the_manifest_in_the_zip() {
    assert!(downgrades(Some(MANIFEST), Some(MANIFEST)).is_empty());
    assert!(downgrades(Some(MANIFEST), Some(&MANIFEST.replace('\n', "\r\n"))).is_empty());
    assert!(downgrades(None, Some(MANIFEST)).is_empty());
    assert_eq!(downgrades(Some(&format!("{MANIFEST}require go.example/b v1.0.0\n")), Some(MANIFEST)), ["require go.example/b v1.0.0"]);
    assert_eq!(downgrades(Some(&MANIFEST.replace("v1.0.0", "v1.0.1")), Some(MANIFEST)), ["require go.example/a v1.0.1"]);
    assert_eq!(downgrades(Some("module go.example/demo\n"), Some(MANIFEST)), ["go.mod"]);
}

#[test]
fn a_module_without_a_manifest_may_declare_only_its_path() {
    for served in ["module go.example/demo\n", "module \"go.example/demo\"\n"] {
        assert!(downgrades(Some(served), None).is_empty(), "{served}");
    }
    assert_eq!(downgrades(Some(MANIFEST), None), ["go 1.21", "require go.example/a v1.0.0"]);
    assert_eq!(downgrades(Some("module go.example/other\n"), None), ["module go.example/other"]);
    assert_eq!(downgrades(Some(""), None), ["go.mod"]);
}

#[test]
fn a_comment_declares_no_module_path() {
    assert_eq!(declared_path("// module go.example/new\nmodule go.example/old // go.example/new\n"), Some("go.example/old"));
}
