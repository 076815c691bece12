//! Compares a release's `.module` file with its POM. Gradle reads that file instead of the POM, and it can name other jars and dependencies.

use std::collections::BTreeSet;

use quorate_proto::account::Effect;
use serde::Deserialize;
use serde_json::{Map, Value};

use super::pom::{Coordinates, Pom};
use crate::contents::Field;

#[derive(Deserialize)]
struct Module {
    #[serde(default)]
    variants: Vec<Variant>,
}

#[derive(Deserialize)]
struct Variant {
    #[serde(default)]
    attributes: Map<String, Value>,
    #[serde(default)]
    capabilities: Vec<Capability>,
    #[serde(default)]
    files: Vec<File>,
    #[serde(default)]
    dependencies: Vec<Dependency>,
    #[serde(rename = "available-at")]
    available_at: Option<Dependency>,
}

#[derive(Deserialize)]
struct Capability {
    name: String,
}

#[derive(Deserialize)]
struct File {
    url: String,
}

#[derive(Deserialize)]
struct Dependency {
    group: String,
    module: String,
}

/// Returns what Gradle may put on the class path beyond the release's main file and the dependencies of its `pom`.
///
/// `module` is the content of the `.module` file that the POM announces, if the repository serves it.
pub fn beyond_pom(module: Option<&[u8]>, pom: &Pom, release: &Coordinates) -> Vec<Field> {
    // Gradle's parser accepts more than JSON, and a missing file can appear later, so either may name anything.
    let Some(Module { variants }) = module.and_then(|module| serde_json::from_slice(module).ok()) else {
        return vec![Field::new(Effect::EntryPoint, "a missing or unreadable .module file", "")];
    };
    let (main_file, version) = (release.file(&format!(".{}", pom.extension())), &release.version);
    let mut fields = BTreeSet::new();
    for variant in variants.iter().filter(|variant| variant.may_be_on_class_path(&release.artifact)) {
        // A name without the version lets earlier releases show that the file is usual.
        let other_files = variant.files.iter().filter(|file| file.url != main_file).map(|file| file.url.replace(version, "VERSION"));
        fields.extend(other_files.map(|url| Field::new(Effect::EntryPoint, &format!("{url} for Gradle"), "")));
        let dependencies = variant.dependencies.iter().chain(&variant.available_at);
        fields.extend(dependencies.map(|one| Field::new(Effect::Dependency, &format!("{}:{}", one.group, one.module), "")));
    }
    fields.into_iter().filter(|field| !pom.fields.contains(field)).collect()
}

impl Variant {
    /// Returns whether Gradle may choose this variant for a plain dependency of a Java project on `artifact`.
    fn may_be_on_class_path(&self, artifact: &str) -> bool {
        let attribute = |name: &str| self.attributes.get(name).and_then(Value::as_str);
        let is_no_code = matches!(attribute("org.gradle.category"), Some("documentation" | "verification"));
        let is_for_other_platform = matches!(attribute("org.gradle.usage"), Some("kotlin-api" | "kotlin-runtime" | "kotlin-metadata"))
            && matches!(attribute("org.jetbrains.kotlin.platform.type"), Some("common" | "js" | "native" | "wasm"));
        // A user gets a variant with only other capabilities, such as test fixtures, by asking for one of them.
        let is_feature = !self.capabilities.is_empty() && self.capabilities.iter().all(|capability| capability.name != artifact);
        !(is_no_code || is_for_other_platform || is_feature)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use serde_json::json;

    use super::*;

    #[test]
    fn a_variant_may_name_only_the_main_jar_and_the_dependencies_of_the_pom() {
        let dependency = "<dependency><groupId>g</groupId><artifactId>leaf</artifactId></dependency>";
        let pom = format!("<project><artifactId>misleading</artifactId><dependencies>{dependency}</dependencies></project>");
        let pom = Pom::parse(pom.as_bytes()).unwrap();
        let release = Coordinates { group: "g".to_owned(), artifact: "demo".to_owned(), version: "1.0".to_owned() };
        assert_eq!(beyond_pom(None, &pom, &release).len(), 1);
        let other_jar = json!([{ "name": "demo-1.0.jar", "url": "demo-1.0-x.jar" }]);
        for (variant, expected) in [
            (json!({ "files": [{ "url": "demo-1.0.jar" }], "dependencies": [{ "group": "g", "module": "leaf" }] }), ""),
            (json!({ "files": other_jar, "attributes": { "org.gradle.category": "documentation" } }), ""),
            (json!({ "files": other_jar, "capabilities": [{ "name": "demo-test-fixtures" }] }), ""),
            (json!({ "files": other_jar, "capabilities": [{ "name": "other" }, { "name": "demo" }] }), "demo-VERSION-x.jar for Gradle"),
            (json!({ "files": other_jar }), "demo-VERSION-x.jar for Gradle"),
            (json!({ "dependencies": [{ "group": "g", "module": "other" }] }), "g:other"),
            (json!({ "available-at": { "group": "g", "module": "other" } }), "g:other"),
            (json!({ "files": "demo-1.0.jar" }), "a missing or unreadable .module file"),
        ] {
            let fields = beyond_pom(Some(json!({ "variants": [variant] }).to_string().as_bytes()), &pom, &release);
            assert_eq!(fields.into_iter().map(|field| field.name).collect::<String>(), expected, "{variant}");
        }
    }
}
