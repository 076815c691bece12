//! The [packaging rules](crate::contents::PackagingRules) of each ecosystem: which files its packaging tools write, and which files and
//! manifest fields make an installer run something.

pub mod cargo;
pub mod go;
pub mod maven;
pub mod npm;
pub mod pypi;

use std::collections::{BTreeMap, BTreeSet};

use crate::contents::PackageFile;

/// The settings of a manifest by their keys.
pub(crate) type Settings = BTreeMap<String, String>;

/// Returns the settings of a published manifest. Only those of npm, cargo and Maven have any.
pub(crate) fn settings(manifest: &PackageFile) -> Settings {
    match manifest.path.as_str() {
        npm::MANIFEST => npm::settings::of(manifest.content()),
        cargo::MANIFEST => cargo::published_settings(manifest),
        maven::pom::POM => maven::published_settings(manifest),
        _ => Settings::new(),
    }
}

/// Returns the keys that only one side has, or whose values differ.
fn differing_keys(own: &Settings, committed: &Settings) -> BTreeSet<String> {
    own.keys().chain(committed.keys()).filter(|key| own.get(*key) != committed.get(*key)).cloned().collect()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::contents::{Manifests, PackagingRules};
    use crate::testing::package;

    fn differs(packaging: &dyn PackagingRules, files: &[(&str, &str)], committed: &str) -> bool {
        let published = package(packaging, "demo.tgz", files);
        let source = Manifests { own: [(files[0].0.to_owned(), committed.to_owned())].into(), above: Vec::new() };
        let declarations = packaging.declarations(&source).unwrap();
        let manifests = published.members.iter().filter(|file| file.path == files[0].0);
        manifests.flat_map(|manifest| declarations.differing_settings(&published, manifest)).next().is_some()
    }

    #[test]
    fn a_package_json_differs_if_it_loads_or_installs_something_else() {
        for (committed, published, expected) in [
            (r#"{ "exports": { "node": "a", "default": "b" } }"#, r#"{ "exports": { "default": "b", "node": "a" } }"#, true),
            (r#"{ "main": "safe.js" }"#, "{}", true),
            (r#"{ "config": { "verify": true } }"#, "{}", true),
            (r#"{ "gypfile": false }"#, "{}", true),
            (r#"{ "dependencies": { "guard": "1" } }"#, r#"{ "dependencies": {} }"#, true),
            (r#"{ "binary": { "host": "ours" } }"#, r#"{ "binary": { "host": "theirs" } }"#, true),
            (r#"{ "type": "module", "main": "a.js" }"#, r#"{ "main": "a.js", "type": "module", "gitHead": "0", "_id": "a" }"#, false),
            (r#"{ "jest": {}, "scripts": { "test": "jest" } }"#, "{}", false),
            (r#"{ "dependencies": { "core": "workspace:*" } }"#, r#"{ "dependencies": { "core": "1.0.0" } }"#, false),
            (r#"{ "main": "a.ts", "publishConfig": { "main": "a.js" } }"#, r#"{ "main": "a.js" }"#, false),
        ] {
            assert_eq!(differs(&npm::NpmPackaging, &[(npm::MANIFEST, published)], committed), expected, "{published}");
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
            assert_eq!(
                differs(&cargo::CargoPackaging, &[(cargo::MANIFEST, &published), (other_file, "")], &committed),
                expected,
                "{published}"
            );
        }
    }
}
