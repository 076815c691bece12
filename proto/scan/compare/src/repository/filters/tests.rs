#![expect(clippy::unwrap_used, reason = "tests")]

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;

use quorate_rules::contents::Contents;
use quorate_rules::differences::{DifferenceWeight, Differences, Rebuild};
use quorate_rules::origins::commit_files::CommitFiles;
use quorate_rules::origins::{Evidence, FileOrigins};
use quorate_rules::packaging::npm::NpmPackaging;

use crate::definition::Settings;
use crate::git::Fixture;
use crate::git::{VersionRule, Wanted};
use crate::registry::npm::search::NpmManifest;
use crate::source::{Candidate, Material};

type Files = BTreeMap<String, Vec<u8>>;

/// The files that git rewrites, as they are in a work tree.
const REWRITTEN: [(&str, &[u8]); 3] = [
    ("lib/version.js", b"// $Id$\nexports.refs = '$Format:%d$';\nexports.commit = '$Format:%H %h %p %cI %aN %(describe:tags)$';\n"),
    ("lib/id.js", b"exports.id = '$Id$';\n"),
    ("run.ps1", b"\xff\xfea\0\r\0\n\0"),
];
const OTHER: [(&str, &[u8]); 7] = [
    (".gitattributes", b"[attr]stamped export-subst ident\n*.ps1 text working-tree-encoding=UTF-16LE-BOM eol=crlf\ntools/ export-ignore\n"),
    ("lib/.gitattributes", b"/version.js stamped\nid.js ident\nold.js export-ignore\n"),
    ("package.json", br#"{"name":"demo","version":"1.2.3"}"#),
    ("index.js", b"require('./lib/version'); require('./lib/id'); require('./version');\n"),
    ("version.js", b"exports.refs = '$Format:%D$';\n"),
    ("lib/old.js", b"old();\n"),
    ("tools/deep/make.js", b"make();\n"),
];

/// Commits and tags the files. Returns the commit as the search finds it, and the files that `git archive` gives for it.
async fn exported(fixture: &Fixture) -> (Candidate, Files) {
    let project = fixture.project("demo");
    project.commit("README.md", "demo");
    for (path, content) in REWRITTEN.into_iter().chain(OTHER) {
        let path = project.folder.join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }
    project.commit("README.md", "demo 1.2.3");
    project.git("tag v1.2.3");
    project.git("branch only-here");
    project.git("archive --output=export.tar v1.2.3");
    let mut files = Files::new();
    for entry in tar::Archive::new(std::fs::File::open(project.folder.join("export.tar")).unwrap()).entries().unwrap() {
        let mut entry = entry.unwrap();
        if entry.header().entry_type().is_file() {
            let path = entry.path().unwrap().display().to_string();
            entry.read_to_end(files.entry(path).or_default()).unwrap();
        }
    }
    let wanted = Wanted {
        repositories: &[project.url],
        directory: None,
        commit: None,
        names: vec!["demo".to_owned()],
        version: "1.2.3".to_owned(),
        published_at: None,
        members: Vec::new(),
        versions: VersionRule::Semver,
        manifest: &NpmManifest,
        settings: &Settings::new(),
    };
    (fixture.services.git.candidates(&wanted, &fixture.services.cache).await.unwrap().remove(0), files)
}

fn packed(files: &Files) -> Contents {
    let mut tar = tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast()));
    for (path, content) in files {
        let mut header = tar::Header::new_ustar();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        tar.append_data(&mut header, format!("package/{path}"), content.as_slice()).unwrap();
    }
    Contents::of(&tar.into_inner().unwrap().finish().unwrap(), "demo-1.2.3.tgz", "1.2.3", &NpmPackaging)
}

/// Returns the paths of the published files that do not count as files of the commit.
async fn unexplained(commit: &Candidate, files: &Files) -> Vec<String> {
    let published = packed(files);
    let tree = CommitFiles::read(commit, &published, &NpmPackaging).await.unwrap();
    published.members.iter().filter(|member| !tree.has(member)).map(|member| member.path.clone()).collect()
}

#[tokio::test]
async fn only_what_git_exports_counts_as_the_commits_file() {
    let fixture = Fixture::new().await;
    let (commit, files) = exported(&fixture).await;
    assert!(String::from_utf8_lossy(&files["lib/version.js"]).contains("only-here"));
    assert_eq!(unexplained(&commit, &files).await, [""; 0]);

    let mut tampered = files.clone();
    for (path, _) in REWRITTEN {
        tampered.get_mut(path).unwrap().extend(b"evil();\n");
    }
    tampered.insert("version.js".to_owned(), b"exports.refs = 'tag: v1.2.3';\n".to_vec());
    assert_eq!(unexplained(&commit, &tampered).await, ["lib/id.js", "lib/version.js", "run.ps1", "version.js"]);
}

#[tokio::test]
async fn an_export_differs_from_a_rebuilt_checkout_only_in_packaging() {
    let fixture = Fixture::new().await;
    let (commit, files) = exported(&fixture).await;
    let published = packed(&files);
    let mut checkout = files;
    checkout.extend(REWRITTEN.map(|(path, content)| (path.to_owned(), content.to_vec())));
    let rebuilt = packed(&checkout);
    let tree = CommitFiles::read(&commit, &published, &NpmPackaging).await.unwrap();
    let evidence = Evidence { packer: &NpmPackaging, published: &published, tree: &tree, baselines: &[], rebuilt: Some(&rebuilt) };
    let differences = Differences {
        release: Rebuild { published: &published, rebuilt: &rebuilt, anomalies: &BTreeSet::new() },
        evidence: &evidence,
        ledger: &FileOrigins::of(&evidence),
        earlier: &[],
        control: None,
        lacks_a_step: false,
        git_history: None,
    };
    assert_eq!(differences.weigh().members.into_values().collect::<Vec<_>>(), [DifferenceWeight::Packing; 2]);
}

#[tokio::test]
async fn export_ignore_applies_to_files_and_to_directories() {
    let fixture = Fixture::new().await;
    let (commit, _) = exported(&fixture).await;
    let Material::Commit { repository, commit, .. } = commit.material else { panic!("the source is a commit") };
    let ignored = repository.export_ignored(&commit, &["index.js", "lib/id.js", "lib/old.js", "tools/deep/make.js"]).await.unwrap();
    assert_eq!(Vec::from_iter(ignored), ["lib/old.js", "tools/deep/make.js"]);
}
