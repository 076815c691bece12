//! An OSV record: <https://ossf.github.io/osv-schema/>.

use std::collections::BTreeSet;

use quorate_proto::{PackageType, Purl};
use quorate_report::text::{code_span as code, count, json_line};
use serde_json::{Value, json};

use super::{by_package, identifier, reasons, summary};
use crate::commands::affected::list::{AffectedArtifact, List};

/// The version of the schema that has the prefix `x_`.
const SCHEMA_VERSION: &str = "1.9.0";

pub(super) fn write(list: &List) -> String {
    // The details are Markdown.
    let mut details = vec![format!("Their builds used, or they are, what this question is about: {}.", code(&list.question))];
    details.extend(list.notes().iter().chain(&left_out(list)).map(|note| format!("Note: {}.", code(note))));
    let packages = by_package(list);
    let here = packages.iter().filter(|(package, _)| !is_elsewhere(package));
    let affected: Vec<_> = here.map(|(package, artifacts)| package_entry(package, artifacts)).collect();
    json_line(&json!({
        "schema_version": SCHEMA_VERSION,
        "id": identifier(list),
        "modified": list.asked_at.whole_seconds(),
        "published": list.asked_at.whole_seconds(),
        "summary": summary(list),
        "details": details.join("\n\n"),
        "affected": affected,
        "database_specific": { "policy": list.policy },
    }))
}

/// Says how many artifacts the record does not have. OSV's names mean the packages of the public registries.
pub(super) fn left_out(list: &List) -> Option<String> {
    let elsewhere = list.artifacts.iter().filter(|affected| is_elsewhere(&affected.artifact.slot.package)).count();
    (elsewhere > 0).then(|| format!("{} of other registries left out, because OSV cannot name them", count(elsewhere, "artifact")))
}

fn is_elsewhere(package: &Purl) -> bool {
    package.qualifier("repository_url").is_some()
}

fn package_entry(package: &Purl, artifacts: &[&AffectedArtifact]) -> Value {
    let named: Vec<_> = artifacts.iter().map(|affected| as_named(affected)).collect();
    let versions: BTreeSet<_> = named.iter().filter_map(|release| release.osv_version()).collect();
    let file = |affected: &&AffectedArtifact| {
        let artifact = &affected.artifact;
        json!({
            "version": artifact.slot.package.version(),
            "file": artifact.slot.file,
            "sha256": artifact.digest.to_hex(),
            "verdict": affected.state,
            "because": reasons(affected),
        })
    };
    let files: Vec<_> = artifacts.iter().map(file).collect();
    let mut entry = json!({ "versions": versions, "database_specific": { "purl": package, "files": files } });
    let package = named.first().map_or_else(|| package.clone(), |release| release.without_version());
    if let Some((ecosystem, name)) = package.to_osv() {
        entry["package"] = json!({ "ecosystem": ecosystem, "name": name, "purl": package });
    }
    entry
}

/// The release under the name that OSV has for it. That of a Debian package is its source package.
fn as_named(affected: &AffectedArtifact) -> &Purl {
    let own = &affected.artifact.slot.package;
    let source = affected.results.iter().find_map(|result| result.source_package.as_ref());
    source.filter(|_| own.kind() == Some(PackageType::Deb)).unwrap_or(own)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packages_have_the_names_that_scanners_look_for() {
        for (purl, expected) in [
            ("pkg:pypi/flit-core", Some(("PyPI", "flit-core"))),
            ("pkg:npm/%40babel/core", Some(("npm", "@babel/core"))),
            ("pkg:golang/example.com/x/y", Some(("Go", "example.com/x/y"))),
            ("pkg:maven/org.example/core", Some(("Maven", "org.example:core"))),
            ("pkg:deb/debian/xz-utils?arch=amd64", Some(("Debian", "xz-utils"))),
            ("pkg:generic/x", None),
        ] {
            let found = purl.parse::<Purl>().expect("a purl").to_osv();
            assert_eq!(found.as_ref().map(|(ecosystem, name)| (*ecosystem, name.as_str())), expected, "{purl}");
        }
    }
}
