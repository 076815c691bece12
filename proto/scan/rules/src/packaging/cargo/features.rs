//! Finds the dependencies of a crate that its default features leave out.

use std::collections::BTreeSet;

use toml::{Table, Value};

use super::{dependencies, texts};

/// Returns the crate names of the optional dependencies that no default feature enables.
pub(super) fn optional_dependencies(manifest: &Table) -> BTreeSet<String> {
    let enabled = enabled_by_default(manifest);
    let mut optional = BTreeSet::new();
    let mut installed = BTreeSet::new();
    for (key, dependency) in dependencies(manifest) {
        let is_left_out = dependency.get("optional").and_then(Value::as_bool) == Some(true) && !enabled.contains(key.as_str());
        let name = dependency.get("package").and_then(Value::as_str).unwrap_or(key);
        if is_left_out { &mut optional } else { &mut installed }.insert(name.to_owned());
    }
    &optional - &installed
}

/// Returns the features and dependency keys that the feature `default` enables, directly or through other features.
fn enabled_by_default(manifest: &Table) -> BTreeSet<&str> {
    let mut enabled = BTreeSet::new();
    let mut pending = vec!["default"];
    while let Some(value) = pending.pop() {
        // `a/b` enables `a`. `a?/b` does not, and its `a?` matches no name.
        let name = value.split('/').next().unwrap_or_default().trim_start_matches("dep:");
        if enabled.insert(name) {
            pending.extend(texts(manifest.get("features").and_then(|features| features.get(name))));
        }
    }
    enabled
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_dependency_is_optional_unless_a_default_feature_reaches_it() {
        for (rest, is_optional) in [
            ("", true),
            ("[features]\nspeed = ['dep:key']", true),
            ("[features]\ndefault = ['key?/std']", true),
            ("[features]\ndefault = ['key']", false),
            ("[features]\ndefault = ['key/std']", false),
            ("[features]\ndefault = ['speed']\nspeed = ['default', 'dep:key']", false),
            ("[target.'cfg(unix)'.build-dependencies]\nfast = '1'", false),
        ] {
            let manifest = toml::from_str(&format!("[dependencies]\nkey = {{ package = 'fast', optional = true }}\n{rest}")).unwrap();
            assert_eq!(optional_dependencies(&manifest).contains("fast"), is_optional, "{rest}");
        }
    }
}
