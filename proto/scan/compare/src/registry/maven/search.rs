//! Extracts source repository URLs from a POM, and recognises the POM of a release among the files of a commit.

use quorate_rules::packaging::maven::pom::{Coordinates, GRADLE, POM, Pom, filled, may_be};

use crate::git::address::repository;
use crate::git::{ManifestRule, Named};

/// The URL prefixes of Apache's own git servers. Their repositories are mirrored on GitHub under the same names.
const APACHE: [&str; 2] = ["gitbox.apache.org/repos/asf", "git-wip-us.apache.org/repos/asf"];

/// Recognises a release by the coordinates in a commit's POMs. Gradle build files are not parsed, so a directory with a Gradle build file
/// counts as a possible match for any package.
impl ManifestRule for Coordinates {
    fn files(&self) -> &[&str] {
        &[POM, GRADLE[0], GRADLE[1]]
    }

    fn read(&self, file: &str, bytes: &[u8], _: Option<&[u8]>) -> Option<Named> {
        if file != POM {
            return Some(Named::default());
        }
        let Pom { own, properties, .. } = Pom::parse(bytes)?;
        let [group, artifact] = [&own.group, &own.artifact].map(|text| filled(text, &properties));
        let is_own = may_be(&group, &self.group) && may_be(&artifact, &self.artifact) && !artifact.starts_with('$');
        let name = if is_own { self.artifact.clone() } else { format!("{group}:{artifact}") };
        // A version that still contains a `${...}` property is set on the command line, so it is treated as unknown.
        Some(Named { name: Some(name), version: Some(own.version).filter(|version| !version.contains("${")) })
    }
}

/// Returns the source repository URLs that a POM names, most likely first.
pub(super) fn repositories(pom: &Pom) -> Vec<String> {
    let mut all: Vec<_> = pom.addresses.iter().filter_map(|text| repository_in(text)).collect();
    all.dedup_by(|one, other| one.eq_ignore_ascii_case(other));
    all
}

fn repository_in(text: &str) -> Option<String> {
    let text = text.trim_start_matches("scm:").trim_start_matches("git:").trim_start_matches("//");
    let rest = text.split_once("://").map_or(text, |(_, rest)| rest);
    if let Some(name) = APACHE.iter().find_map(|server| rest.strip_prefix(server)) {
        return repository(&format!(
            "https://github.com/apache/{}",
            name.trim_start_matches("?p=").trim_start_matches('/').split(';').next()?
        ));
    }
    // Strip the user from an SSH URL such as `git@host:owner/name`, with or without a leading `ssh://`.
    let rest = rest.split_once('@').map_or(rest, |(_, rest)| rest);
    // An address for SSH stays one, because it says nothing about the web server's port.
    let protocol = if text.starts_with("ssh://") || text.starts_with("git@") { "ssh" } else { "https" };
    repository(&format!("{protocol}://{rest}")).or_else(|| repository(&format!("{protocol}://{}", rest.replacen(':', "/", 1))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ssh_address_gets_the_port_of_its_listed_host() {
        "jars.example:3000".parse::<crate::git::address::Forge>().expect("a host").admit();
        for text in ["scm:git:git@jars.example:team/demo.git", "scm:git:ssh://git@jars.example:22/team/demo.git"] {
            assert!(repository_in(text).is_some_and(|address| address.starts_with("https://jars.example:3000/team/demo")), "{text}");
        }
    }

    #[test]
    fn the_usual_spellings_of_a_repository_are_read() {
        for text in [
            "scm:git:git@github.com:apache/demo.git",
            "scm:git:ssh://git@github.com:apache/demo.git",
            "scm:git:git://github.com/apache/demo.git",
            "scm:git://github.com/apache/demo",
            "https://github.com/apache/demo/tree/main/core",
            "scm:git:http://gitbox.apache.org/repos/asf/demo.git",
            "https://gitbox.apache.org/repos/asf?p=demo.git;a=summary",
        ] {
            assert_eq!(repository_in(text).as_deref(), Some("https://github.com/apache/demo"), "{text}");
        }
    }

    proptest::proptest! {
        #[test]
        fn no_text_makes_the_reader_panic(text in "([$][{]|[}&:é/@]|project[.]version|scm:git:|[a-z]){0,20}") {
            proptest::prop_assert_eq!(repository_in(&text), None);
        }
    }
}
