//! Compares a published manifest with the committed one in both directions.
//!
//! The source comparison only asks whether the commit declares each published field. Removing or reordering a setting can change which
//! code runs too, so a manifest is checked only if no setting differs.

use std::collections::{BTreeMap, BTreeSet};

use crate::contents::{Contents, Manifests, PackageFile};
use crate::packaging::{cargo, npm};

const NPM: &str = "package.json";
const CARGO: &str = "Cargo.toml";

/// Returns the settings of a published manifest by their keys. Only those of npm and cargo have any.
pub(super) fn settings(manifest: &PackageFile) -> BTreeMap<String, String> {
    match manifest.path.as_str() {
        NPM => npm::settings::of(manifest.content()),
        CARGO => cargo::settings(&String::from_utf8_lossy(manifest.content()), &Manifests::default()),
        _ => BTreeMap::new(),
    }
}

/// Returns the keys of the settings that `manifest` adds, changes or removes, compared with the commit.
pub(super) fn differing_settings(published: &Contents, manifest: &PackageFile, source: &Manifests) -> BTreeSet<String> {
    let own = settings(manifest);
    let text = source.text(&manifest.path);
    let differing = |committed: &BTreeMap<String, String>| -> BTreeSet<String> {
        own.keys().chain(committed.keys()).filter(|key| own.get(*key) != committed.get(*key)).cloned().collect()
    };
    match manifest.path.as_str() {
        NPM => {
            let replacements = npm::settings::of_publish_config(text.as_bytes());
            let mut keys = differing(&npm::settings::of(text.as_bytes()));
            keys.retain(|key| own.get(key).map_or(!npm::settings::may_be_removed(key), |value| replacements.get(key) != Some(value)));
            keys
        }
        CARGO => {
            let has_build_script = published.members.iter().any(|file| file.path == cargo::BUILD_SCRIPT);
            let mut keys = differing(&cargo::settings(text, source));
            keys.retain(|key| has_build_script || key != cargo::NO_BUILD_SCRIPT);
            keys
        }
        _ => BTreeSet::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::contents::PackagingRules;
    use crate::testing::package;

    fn differs(packaging: &dyn PackagingRules, files: &[(&str, &str)], committed: &str) -> bool {
        let published = package(packaging, "demo.tgz", files);
        let source = Manifests { own: [(files[0].0.to_owned(), committed.to_owned())].into(), above: Vec::new() };
        let manifests = published.members.iter().filter(|file| file.path == files[0].0);
        manifests.flat_map(|manifest| differing_settings(&published, manifest, &source)).next().is_some()
    }

    #[test]
    fn a_package_json_differs_if_it_loads_or_installs_something_else() {
        for (committed, published, expected) in [
            (r#"{ "exports": { "node": "a", "default": "b" } }"#, r#"{ "exports": { "default": "b", "node": "a" } }"#, true),
            (r#"{ "main": "safe.js" }"#, "{}", true),
            (r#"{ "config": { "verify": true } }"#, "{}", true),
            (r#"{ "dependencies": { "guard": "1" } }"#, r#"{ "dependencies": {} }"#, true),
            (r#"{ "binary": { "host": "ours" } }"#, r#"{ "binary": { "host": "theirs" } }"#, true),
            (r#"{ "type": "module", "main": "a.js" }"#, r#"{ "main": "a.js", "type": "module", "gitHead": "0", "_id": "a" }"#, false),
            (r#"{ "jest": {}, "scripts": { "test": "jest" } }"#, "{}", false),
            (r#"{ "dependencies": { "core": "workspace:*" } }"#, r#"{ "dependencies": { "core": "1.0.0" } }"#, false),
            (r#"{ "main": "a.ts", "publishConfig": { "main": "a.js" } }"#, r#"{ "main": "a.js" }"#, false),
        ] {
            assert_eq!(differs(&npm::NpmPackaging, &[(NPM, published)], committed), expected, "{published}");
        }
    }

    #[test]
    fn a_cargo_toml_differs_if_it_compiles_something_else() {
        for (committed, published, other_file, expected) in [
            ("build = false", "", "build.rs", true),
            ("", "build = false", "build.rs", true),
            ("[lib]\npath = 'src/real.rs'", "", "src/lib.rs", true),
            ("[features]\ndefault = ['verify']", "", "src/lib.rs", true),
            ("", "build = false\n[lib]\npath = 'src/lib.rs'", "src/lib.rs", false),
            ("", "build = 'build.rs'", "build.rs", false),
        ] {
            let [committed, published] = [committed, published].map(|text| format!("[package]\nname = 'demo'\n{text}\n"));
            assert_eq!(differs(&cargo::CargoPackaging, &[(CARGO, &published), (other_file, "")], &committed), expected, "{published}");
        }
    }
}
