//! Reads the facts about an npm release from the packument and from the release's only tarball.

pub mod archive;

use quorate_proto::result::{RegistryView, is_commit};
use quorate_proto::{FileName, Purl, Timestamp};
use quorate_registries::attestation::Attestation;
use quorate_registries::npm::PackageName;
use quorate_registries::npm::packument::Entry;
use quorate_registries::npm::packument::Packument;
use quorate_registries::npm::packument::{version, word};
use quorate_registries::secret::stripped;
use quorate_rules::contents::Field;
use quorate_rules::packaging::npm::only_indexed;
use quorate_rules::packaging::npm::repository_in;
use semver::Version;
use serde_json::{Value, json};
use url::Url;

use crate::git::address::repository;
use crate::release::ChoiceError;
pub(super) use archive::read_description;
pub use archive::read_members;
pub use archive::{Archive, GzipHeader, Member, manifest, read_archive};

/// The maximum number of repository URLs that are taken from a package's metadata.
const REPOSITORIES_MAX: usize = 4;

/// Facts about how a published tarball was made.
#[derive(Clone, Debug)]
pub struct Facts {
    /// The package's name.
    pub name: PackageName,
    /// The version.
    pub version: Version,
    /// The commit that the publisher had checked out, if the registry names it.
    pub git_head: Option<String>,
    /// The version of npm that the publisher used, if the registry records it.
    pub npm_version: Option<Version>,
    /// The version of Node.js that the publisher used, if the registry records it.
    pub node_version: Option<Version>,
    /// The possible URLs of the source repository, most likely first.
    pub repositories: Vec<String>,
    /// The repository URL in the metadata of the `latest` release.
    pub later_repository: Option<String>,
    /// The package's directory in the repository, from `repository.directory`.
    pub directory: Option<String>,
    /// A reference to the publisher's attestations for the tarball, if the registry has any.
    pub attestation: Option<Attestation>,
    /// The scripts and dependencies that the registry's metadata lists but the tarball's `package.json` does not.
    pub only_indexed: Vec<Field>,
    /// The facts that were read from the tarball.
    pub archive: Archive,
}

/// One version of a package, as listed in its packument (the registry's metadata document for the package).
#[derive(Clone, Debug)]
pub struct Published {
    /// The package's name.
    pub name: PackageName,
    /// The version.
    pub version: Version,
    /// The version's entry in the packument.
    pub entry: Entry,
    /// The URL of the tarball.
    pub tarball: Url,
    /// The file name of the tarball.
    pub file: FileName,
    /// The publication time that the registry reports.
    pub published_at: Option<Timestamp>,
    /// The `repository` field of the newest release.
    pub later_repository: Value,
}

/// Parses the version in a package URL as a semantic version.
pub fn version_of(package: &Purl) -> Result<Version, ChoiceError> {
    package.version().and_then(version).ok_or_else(|| ChoiceError::NoVersion(Box::new(package.clone())))
}

/// Parses the name in a package URL as an npm package name, including its scope.
pub fn name_of(package: &Purl) -> Result<PackageName, ChoiceError> {
    PackageName::of(package).map_err(|_| ChoiceError::NoProject(Box::new(package.clone())))
}

/// Finds the release `package` and its tarball in a packument. `wanted` may be the tarball's name in the registry or the name that
/// `npm pack` gives it.
pub fn choose(packument: &Packument, wanted: Option<&FileName>, package: &Purl, registry: &str) -> Result<Published, ChoiceError> {
    let (name, version) = (name_of(package)?, version_of(package)?);
    let unknown = || ChoiceError::UnknownVersion { package: Box::new(package.clone()), index: registry.to_owned() };
    let text = version.to_string();
    let entry = packument.versions.get(&text).ok_or_else(unknown)?;
    let tarball = packument.tarball(entry).ok_or_else(unknown)?;
    let packed: Vec<FileName> =
        [name.flat(), name.bare().to_owned()].iter().filter_map(|name| format!("{name}-{text}.tgz").parse().ok()).collect();
    let served = tarball.path_segments().and_then(|mut segments| segments.next_back()).and_then(|last| last.parse::<FileName>().ok());
    let known: Vec<_> = served
        .into_iter()
        .filter(|name| std::path::Path::new(name.as_str()).extension().is_some_and(|ending| ending == "tgz"))
        .chain(packed)
        .collect();
    let file = match wanted {
        None => known.first().cloned().ok_or_else(unknown)?,
        Some(wanted) if known.contains(wanted) => wanted.clone(),
        Some(wanted) => {
            let known = known.iter().map(FileName::as_str).collect::<Vec<_>>().join(", ");
            return Err(ChoiceError::UnknownFile { package: Box::new(package.clone()), file: wanted.clone(), known });
        }
    };
    let published_at = packument.times.get(&text).copied();
    let newest = packument.tags.get("latest").and_then(|latest| packument.versions.get(latest));
    let later_repository = newest.map_or_default(|newest| newest.repository.clone());
    Ok(Published { name, version, entry: entry.clone(), tarball, file, published_at, later_repository })
}

/// Returns the registry's metadata about a tarball, in the form that a rebuild attestation records.
///
/// `index_checksum` is unset, because npm registries list no SHA-256. The checksums that they do list are verified on download.
pub fn registry_view(published: &Published, observed_at: Timestamp) -> RegistryView {
    RegistryView {
        url: published.tarball.to_string(),
        size_bytes: 0,
        index_checksum: None,
        published_at: published.published_at.map(Timestamp::whole_seconds),
        observed_at,
    }
}

/// Combines the registry's metadata with the facts that were read from the tarball.
pub fn facts(name: PackageName, published: &Published, archive: Archive) -> Facts {
    let entry = &published.entry;
    let manifest = &archive.manifest;
    let mut repositories: Vec<String> = Vec::new();
    for address in [&entry.repository, &manifest["repository"], &manifest["homepage"], &manifest["bugs"]].into_iter().filter_map(address) {
        if !repositories.contains(&address) && repositories.len() < REPOSITORIES_MAX {
            repositories.push(address);
        }
    }
    let is_new =
        |address: &&String| !repositories.iter().any(|known| known.eq_ignore_ascii_case(address)) && is_own(address, &name, &repositories);
    let linked = archive.linked.iter().find(is_new).cloned();
    repositories.extend(linked);
    let directory = [&entry.repository, &manifest["repository"]].into_iter().find_map(|value| word(&value["directory"]));
    let tool = |value: &Value| word(value).and_then(version);
    let git_head = word(&entry.git_head).or_else(|| word(&manifest["gitHead"])).or(archive.commit.as_deref());
    Facts {
        name,
        version: published.version.clone(),
        git_head: git_head.filter(|text| is_commit(text)).map(str::to_owned),
        npm_version: tool(&entry.npm_version),
        node_version: tool(&entry.node_version),
        repositories,
        later_repository: address(&published.later_repository),
        directory: directory.and_then(plain_folder),
        attestation: attestation(published),
        only_indexed: only_indexed(&installed_fields(entry), manifest),
        archive,
    }
}

/// Returns whether `address`, a repository that the README links to, could be the package's own repository.
///
/// `named` holds the repositories that the package's metadata names. `address` must have the same owner as one of them, and its name must
/// contain the package's name. README links are considered because a project that was copied from another one sometimes keeps the old URL
/// in its `package.json`.
fn is_own(address: &str, package: &PackageName, named: &[String]) -> bool {
    let letters = |text: &str| text.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_lowercase();
    let owner = |address: &str| address.rsplit_once('/').map(|(owner, _)| owner.to_lowercase());
    let repository = address.rsplit('/').next().unwrap_or_default();
    named.iter().any(|named| owner(named) == owner(address)) && letters(repository).contains(&letters(package.bare()))
}

/// Returns a reference to the tarball's attestations: their URL, and the SHA-512 by which they identify the tarball.
pub(crate) fn attestation(published: &Published) -> Option<Attestation> {
    let url = published.tarball.join(word(&published.entry.dist.attestations["url"])?).ok()?;
    let digest = published.entry.integrity().key()?.strip_prefix("sha512-")?.to_owned();
    matches!(url.scheme(), "http" | "https").then(|| Attestation { url: stripped(url), digest })
}

/// Normalises an untrusted directory path. Returns `None` if the path is empty or malformed, or could lead out of the repository or into
/// `.git`.
fn plain_folder(text: &str) -> Option<String> {
    let text = text.trim_start_matches("./").trim_matches('/');
    let is_plain = !text.is_empty() && text.len() <= 300 && text.split('/').all(|part| !part.is_empty() && part != ".." && part != ".git");
    (is_plain && !text.chars().any(char::is_control)).then(|| text.to_owned())
}

/// Returns the repository URL in the value of a `repository`, `homepage` or `bugs` field.
fn address(value: &Value) -> Option<String> {
    repository_in(word(value).or_else(|| word(&value["url"]))?, repository)
}

/// Returns the fields of a packument entry that affect what npm installs and runs.
pub(super) fn installed_fields(entry: &Entry) -> Value {
    json!({
        "scripts": entry.scripts,
        "dependencies": entry.dependencies,
        "optionalDependencies": entry.optional_dependencies,
        "peerDependencies": entry.peer_dependencies,
        "peerDependenciesMeta": entry.peer_dependencies_meta,
        "bin": entry.bin,
    })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use serde_json::json;

    #[test]
    fn every_spelling_of_a_repository_is_one_address() {
        for text in [
            "git+https://github.com/o/n.git",
            "https://github.com/o/n",
            "git://github.com/o/n.git",
            "git+ssh://git@github.com/o/n.git",
            "ssh://git@github.com:o/n.git",
            "git@github.com:o/n.git",
            "github:o/n",
            "o/n",
            "https://github.com/o/n/tree/main/packages/x",
            "https://github.com/o/n#readme",
            "git+https://user@github.com/o/n.git",
        ] {
            assert_eq!(address(&json!({ "type": "git", "url": text })).as_deref(), Some("https://github.com/o/n"), "{text}");
        }
        for text in ["", "o", "file:///o/n", "https://example.org/o/n", "../..", "a/b/c"] {
            assert_eq!(address(&json!(text)), None, "{text}");
        }
    }

    fn packument(tarball: &str) -> Packument {
        let text = json!({ "versions": { "1.0.0": { "dist": { "tarball": tarball } } }, "time": { "1.0.0": "2024-01-01T00:00:00Z" } });
        quorate_registries::npm::packument::parse(text.to_string().as_bytes(), &"https://registry.example/x".parse().unwrap()).unwrap()
    }

    #[test]
    fn a_tarball_is_found_by_either_of_its_names() {
        let package: Purl = "pkg:npm/%40scope/name@1.0.0".parse().unwrap();
        let packument = packument("https://registry.example/@scope/name/-/name-1.0.0.tgz");
        let chosen = |wanted: Option<&str>| {
            let wanted = wanted.map(|name| name.parse().unwrap());
            choose(&packument, wanted.as_ref(), &package, "r").map(|published| published.file.to_string()).ok()
        };
        assert_eq!(chosen(None).as_deref(), Some("name-1.0.0.tgz"));
        assert_eq!(chosen(Some("scope-name-1.0.0.tgz")).as_deref(), Some("scope-name-1.0.0.tgz"));
        assert_eq!(chosen(Some("name-1.0.1.tgz")), None);
        assert!(choose(&packument, None, &"pkg:npm/%40scope/name@1.0.1".parse().unwrap(), "r").is_err());
    }

    #[test]
    fn the_newest_release_may_name_another_repository() {
        let package: Purl = "pkg:npm/demo@1.0.0".parse().unwrap();
        let version = |repository: &str| json!({ "repository": repository, "dist": { "tarball": "demo.tgz" } });
        let text = json!({ "dist-tags": { "latest": "2.0.0" }, "versions": { "1.0.0": version("old/demo"), "2.0.0": version("new/all") } });
        let url = "https://registry.example/demo".parse().unwrap();
        let packument = quorate_registries::npm::packument::parse(text.to_string().as_bytes(), &url).unwrap();
        let published = choose(&packument, None, &package, "r").unwrap();
        let facts = facts(name_of(&package).unwrap(), &published, Archive::default());
        assert_eq!(facts.repositories, ["https://github.com/old/demo"]);
        assert_eq!(facts.later_repository.as_deref(), Some("https://github.com/new/all"));
    }

    #[test]
    fn a_repository_of_the_same_owner_in_the_readme_is_tried_last() {
        let package: Purl = "pkg:npm/vuething@4.1.0".parse().unwrap();
        let text = json!({ "versions": { "4.1.0": { "repository": "o/Vue.Thing", "dist": { "tarball": "x.tgz" } } } }).to_string();
        let packument = quorate_registries::npm::packument::parse(text.as_bytes(), &"https://registry.example/x".parse().unwrap()).unwrap();
        let published = choose(&packument, None, &package, "r").unwrap();
        let linked = ["other/vuething", "o/else", "o/vue.thing.next"].map(|path| format!("https://github.com/{path}")).into();
        let facts = facts(name_of(&package).unwrap(), &published, Archive { linked, ..Archive::default() });
        assert_eq!(facts.repositories, ["https://github.com/o/Vue.Thing", "https://github.com/o/vue.thing.next"]);
    }

    #[test]
    fn facts_come_from_the_registry_before_the_archive() {
        let package: Purl = "pkg:npm/demo@1.0.0".parse().unwrap();
        let mut published = choose(&packument("demo-1.0.0.tgz"), None, &package, "r").unwrap();
        published.entry.git_head = json!("1c6264b795492e8fdecbc82cb8802fcfbfc08d26");
        published.entry.npm_version = json!("8.19.4");
        let archive = Archive {
            manifest: json!({ "repository": { "url": "o/demo", "directory": "packages/demo" }, "gitHead": "x", "homepage": "https://github.com/o/demo#readme" }),
            ..Archive::default()
        };
        let facts = facts(name_of(&package).unwrap(), &published, archive);
        assert_eq!(facts.git_head.as_deref(), Some("1c6264b795492e8fdecbc82cb8802fcfbfc08d26"));
        assert_eq!((facts.repositories, facts.directory.as_deref()), (vec!["https://github.com/o/demo".to_owned()], Some("packages/demo")));
        assert_eq!((facts.npm_version.map(|v| v.major), facts.node_version), (Some(8), None));
        for text in ["..", "a/../b", "/", "", "a//b", ".git"] {
            assert_eq!(plain_folder(text), None, "{text}");
        }
    }
}
