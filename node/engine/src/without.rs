//! Finds the releases that a build must not use, whatever brings them: a registry, the system, or the machine's own tools.

use std::fmt::Display;

use quorate_proto::Purl;
use quorate_proto::result::canonical_tool_name;
use quorate_proto::version::is_meant;

/// Finds the release with this name and version in `without`. The registry does not matter: it is better to leave out a namesake than
/// to use a tool with a backdoor. Names and versions count as people write them.
pub fn named<'w>(without: &'w [Purl], name: &str, version: &impl Display) -> Option<&'w Purl> {
    // Most builds may use everything, and a registry's page has thousands of files.
    if without.is_empty() {
        return None;
    }
    let (name, version) = (canonical_tool_name(name), version.to_string());
    without.iter().find(|release| {
        let is_tool = [release.name().to_owned(), format!("{}/{}", release.namespace(), release.name())];
        is_tool.iter().any(|own| canonical_tool_name(own) == name) && release.version().is_some_and(|wanted| is_meant(&version, wanted))
    })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_release_is_meant_however_it_is_written() {
        for (release, name, version, expected) in [
            ("pkg:pypi/flit-core@3.9", "flit_core", "3.9.0", true),
            ("pkg:pypi/flit-core@3.9", "flit_core", "3.9.1", false),
            ("pkg:pypi/xz-utils@5.6.1", "xz-utils", "5.6.1-1", true),
            ("pkg:npm/npm@10.2.3", "npm", "10.2.3", true),
            ("pkg:npm/%40babel/core@7.0.0", "@babel/core", "7.0.0", true),
            ("pkg:npm/%40babel/core@7.0.0", "@other/core", "7.0.0", false),
        ] {
            let without = [release.parse().unwrap()];
            assert_eq!(named(&without, name, &version).is_some(), expected, "{release} and {name} {version}");
        }
    }
}
