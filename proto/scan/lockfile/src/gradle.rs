//! Gradle's lock files, one for a project or for each of its configurations, and its `verification-metadata.xml`.

use roxmltree::{Document, Node, ParsingOptions};

use crate::Entry;
use crate::cyclonedx::NODES_MAX;
use crate::digest::Digest;
use crate::installation::File;
use crate::met::{Met, Parts};
use crate::syntax::Lines;

const TRUSTED: &str =
    "Gradle leaves the artifacts that this rule trusts out of the file: remove the rule, or scan a gradle.lockfile in its place";

/// The endings of the files that are not on any class path. IDEs download them, so most projects trust them.
const WITHOUT_CODE: [&str; 5] = ["-sources.jar", "-javadoc.jar", "-src.zip", ".pom", ".module"];

pub(crate) fn lock(text: &str) -> Parts {
    let met = |(number, line): (usize, &str)| match line.split('=').next().unwrap_or(line).splitn(4, ':').collect::<Vec<_>>().as_slice() {
        _ if line.is_empty() || line.starts_with('#') || line.starts_with("empty=") => Met::Nothing,
        [group, name, version] => {
            let entry = Entry::new("maven", &format!("{group}/{name}"), Some(version));
            Met::at(number, Ok(Entry { name: Some((*name).to_owned()), ..entry }))
        }
        _ => Met::not_read(number, "it is not group:name:version"),
    };
    (1..).zip(text.lines().map(str::trim)).map(met).collect()
}

/// Reads the components whose checksums Gradle verifies. Their descriptions count only where a component has nothing else.
pub(crate) fn verification(text: &str) -> Result<Parts, String> {
    let options = ParsingOptions { nodes_limit: NODES_MAX, ..ParsingOptions::default() };
    let document = Document::parse_with_options(text, options).map_err(|error| error.to_string())?;
    let lines = Lines::of(text);
    let components = document.descendants().filter(|node| node.tag_name().name() == "component");
    let components = components.map(|node| Met::at(lines.at(node.range().start), component(node)));
    let trusted = document.descendants().filter(|node| node.tag_name().name() == "trust" && may_trust_code(*node));
    let parts: Parts = components.chain(trusted.map(|node| Met::not_read(lines.at(node.range().start), TRUSTED))).collect();
    let has_keys = document.descendants().any(|node| node.tag_name().name() == "trusted-key");
    let mut faults = parts.faults;
    if has_keys {
        let reason = "files that a trusted key has signed may be missing: write it with `--write-verification-metadata sha256`";
        faults.push(crate::Fault { line: 1, reason: reason.to_owned() });
    }
    Ok(Parts { faults, ..parts })
}

/// Whether a `<trust>` rule may match a file with code. Its `file` may be a regular expression.
fn may_trust_code(rule: Node) -> bool {
    let Some(file) = rule.attribute("file") else { return true };
    let file = file.replace("[.]", ".").replace("\\.", ".");
    let file = file.replace("(sources|javadoc)", "sources").replace("(javadoc|sources)", "sources");
    file.contains('|') || !WITHOUT_CODE.iter().any(|ending| file.trim_end_matches('$').ends_with(ending))
}

fn component(node: Node) -> Result<Entry, String> {
    let [Some(group), Some(name), Some(version)] = ["group", "name", "version"].map(|key| node.attribute(key)) else {
        return Err("it lacks a group, a name or a version".to_owned());
    };
    let all: Vec<_> = node.children().filter_map(|artifact| Some((artifact.attribute("name")?, artifact))).collect();
    let is_used = |name: &str| [".pom", ".module", ".xml", "-sources.jar", "-javadoc.jar"].iter().all(|end| !name.ends_with(end));
    let pom = format!("{name}-{version}.pom");
    let has_code = all.iter().any(|(name, _)| is_used(name));
    let mut entry = Entry { name: Some(name.to_owned()), ..Entry::new("maven", &format!("{group}/{name}"), Some(version)) };
    let mut is_pinned = true;
    for (name, artifact) in all.into_iter().filter(|(name, _)| if has_code { is_used(name) } else { *name == pom }) {
        // `also-trust` names further values within a checksum.
        let values = artifact.children().filter(|sum| sum.tag_name().name() == "sha256").flat_map(|sum| sum.descendants());
        let digests = values.filter_map(|node| node.attribute("value")).map(|hex| Digest::hex("sha256", hex));
        let digests: Vec<_> = digests.collect::<Option<_>>().ok_or("one of its hashes is not valid")?;
        is_pinned &= !digests.is_empty();
        entry.digests.extend(digests);
        entry.installation.files.insert(File { name: Some(name.to_owned()), sha256: None });
    }
    entry.installation.files.extend((!has_code).then_some(File { name: Some(pom), sha256: None }));
    // The digest of one file must not answer for another.
    entry.digests.retain(|_| is_pinned);
    Ok(entry)
}
