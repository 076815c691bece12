//! Collects what is needed to search git for the commit of a Python release.

use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};

use quorate_proto::FileName;

use crate::git::{MEMBERS_BYTES_MAX, MEMBERS_MAX, ManifestRule, Named, PublishedMember, VersionRule, Wanted, tar_members};
use crate::registry::pypi::manifest::Manifest;
use crate::registry::pypi::release::{Facts, Target, target_of, wheel_members};
use crate::release::Release;

/// Collects what is needed to search for the release's commit. The contents of all archives in `files` are combined, because all archives
/// of a release come from one commit.
pub async fn wanted(release: &Release<Facts>, files: Vec<(PathBuf, FileName)>) -> Wanted<'_> {
    // An unreadable archive is skipped. The search then ranks commits by the other archives and by how it found them, such as by a tag.
    let members = tokio::task::spawn_blocking(move || members_of(&files)).await.unwrap_or_default();
    let name = release.package.name();
    let bare = name.strip_prefix("python-").unwrap_or(name);
    Wanted {
        repositories: &release.facts.metadata.repositories,
        directory: None,
        commit: None,
        names: vec![name.to_owned(), bare.to_owned(), format!("python-{bare}")],
        version: release.facts.version.to_string(),
        published_at: release.registry.published_at,
        settings: &release.settings,
        members,
        versions: VersionRule::Pep440,
        manifest: &PythonManifest,
    }
}

/// Returns the files inside all of the given archives. A file is skipped if an earlier archive has a file with the same content.
fn members_of(files: &[(PathBuf, FileName)]) -> Vec<PublishedMember> {
    let mut all: Vec<PublishedMember> = Vec::new();
    for (path, name) in files {
        let known: HashSet<_> = all.iter().map(|member| member.blob.clone()).collect();
        all.extend(members(path, name).unwrap_or_default().into_iter().filter(|member| !known.contains(&member.blob)));
    }
    all.truncate(MEMBERS_MAX);
    all
}

fn members(path: &Path, name: &FileName) -> Option<Vec<PublishedMember>> {
    let mut members = Vec::new();
    // A platform wheel cannot be rebuilt, but its files still help to identify the commit, so it is read like any other wheel.
    match target_of(name).unwrap_or(Target::Wheel) {
        Target::Wheel => {
            for (path, content) in wheel_members(path, MEMBERS_MAX, MEMBERS_BYTES_MAX)? {
                members.push(PublishedMember::of(path, &content, false));
            }
        }
        Target::SourceDistribution => members = tar_members(path, name.as_str()),
    }
    members.retain(|member| !is_generated(&member.path));
    Some(members)
}

/// Returns whether a packaging tool generates the file at `path`, in which case the repository is not expected to have it.
fn is_generated(path: &str) -> bool {
    path == "PKG-INFO" || path == "setup.cfg" || path.split('/').any(|part| part.ends_with(".egg-info")) || {
        // Only these files in `.dist-info` are generated. Others, such as licences, are copied from the source.
        let generated = ["METADATA", "WHEEL", "RECORD", "entry_points.txt", "top_level.txt", "zip-safe", "namespace_packages.txt"];
        path.split_once('/').is_some_and(|(folder, file)| folder.ends_with(".dist-info") && generated.contains(&file))
    }
}

/// Reads name and version from `pyproject.toml`, `setup.cfg` and `setup.py`, without running them.
#[derive(Clone, Copy, Debug)]
pub struct PythonManifest;

impl ManifestRule for PythonManifest {
    fn files(&self) -> &[&str] {
        &["pyproject.toml", "setup.cfg", "setup.py"]
    }

    fn read(&self, file: &str, bytes: &[u8], _workspace: Option<&[u8]>) -> Option<Named> {
        let text = String::from_utf8_lossy(bytes);
        let parsed = match file {
            "pyproject.toml" => Manifest::parse(&text, "", ""),
            "setup.cfg" => Manifest::parse("", &text, ""),
            _ => {
                let arguments = setup_arguments(&text)?;
                let named = |key: &str| arguments.get(key).cloned();
                return Some(Named { name: named("name"), version: named("version") });
            }
        };
        parsed.ok().map(|manifest| Named { name: manifest.name, version: manifest.version })
    }
}

/// Returns the keyword arguments of the last `setup(...)` call whose values are string literals. Computed values are skipped, because
/// `setup.py` is not run.
fn setup_arguments(text: &str) -> Option<BTreeMap<String, String>> {
    let starts = text.match_indices("setup(").filter(|(at, _)| !text[..*at].ends_with(|c: char| c.is_alphanumeric() || c == '_'));
    let (at, call) = starts.last()?;
    let mut arguments = BTreeMap::new();
    let (mut depth, mut word) = (1_usize, String::new());
    let mut rest = text[at + call.len()..].chars().peekable();
    let mut argument: Option<(String, Option<String>)> = None;
    while let Some(c) = rest.next() {
        match c {
            '#' => while rest.next_if(|c| *c != '\n').is_some() {},
            '"' | '\'' => {
                let mut literal = String::new();
                while let Some(inner) = rest.next_if(|inner| *inner != c && *inner != '\n') {
                    literal.push(inner);
                }
                rest.next();
                // Accept a string literal only if it is the argument's whole value. For example, `"a" + b` is a computed value.
                argument =
                    argument.map(|(key, value)| (key, if value.is_none() && word.is_empty() && depth == 1 { Some(literal) } else { None }));
            }
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' | ',' => {
                if c != ',' {
                    depth -= 1;
                }
                if depth == 0 || (c == ',' && depth == 1) {
                    if let Some((key, Some(value))) = argument.take().filter(|_| word.is_empty()) {
                        arguments.insert(key, value);
                    }
                    word.clear();
                }
                if depth == 0 {
                    break;
                }
            }
            '=' if depth == 1 && argument.is_none() => argument = Some((std::mem::take(&mut word), None)),
            c if c.is_whitespace() => {}
            c if depth == 1 => word.push(c),
            _ => {}
        }
    }
    Some(arguments)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn setup(text: &str) -> (Option<String>, Option<String>) {
        let named = PythonManifest.read("setup.py", text.as_bytes(), None).unwrap();
        (named.name, named.version)
    }

    #[test]
    fn plain_texts_in_the_call_of_setup_are_read() {
        let text =
            "from x import setup\nsetup(\n    name='demo', # a name\n    version = \"1.2\",\n    ext=[E(name='other', version='9')],\n)\n";
        assert_eq!(setup(text), (Some("demo".to_owned()), Some("1.2".to_owned())));
    }

    #[test]
    fn computed_values_are_skipped() {
        assert_eq!(setup("setup(name=NAME, version='1.' + minor, x=f('name', version='3'))"), (None, None));
        assert_eq!(setup("setup(name=about['name'], version=f\"{v}\")"), (None, None));
        assert_eq!(PythonManifest.read("setup.py", b"my_setup(name='x')", None), None);
        for broken in ["setup(", "setup(name='", "setup(name='x", "setup())))", "setup([{(", "setup(='x')"] {
            let _ = setup(broken);
        }
    }

    #[test]
    fn generated_members_are_not_searched_for() {
        for path in ["PKG-INFO", "demo.egg-info/SOURCES.txt", "demo-1.0.dist-info/METADATA", "src/demo.egg-info/PKG-INFO", "setup.cfg"] {
            assert!(is_generated(path), "{path}");
        }
        for path in ["demo/METADATA", "demo-1.0.dist-info/LICENSE", "demo-1.0.dist-info/licenses/LICENSE", "pyproject.toml"] {
            assert!(!is_generated(path), "{path}");
        }
    }
}
