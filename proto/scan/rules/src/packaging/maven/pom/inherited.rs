//! The settings of a parent POM that can decide what the build of a child project runs.

use std::collections::{BTreeMap, BTreeSet};

use roxmltree::Node;

use super::{Pom, content, filled, may_be, text_of};
use crate::packaging::{Settings, differing_keys};

/// The top-level elements that only describe the project. Every other element is a setting.
const DESCRIPTIONS: [&str; 12] = [
    "ciManagement",
    "contributors",
    "description",
    "developers",
    "inceptionYear",
    "issueManagement",
    "licenses",
    "mailingLists",
    "name",
    "organization",
    "scm",
    "url",
];
/// The elements to which a tool that writes the POM adds nothing but versions.
const BUILD_SECTIONS: [&str; 4] = ["activation", "build", "pluginRepositories", "reporting"];
/// The properties that Maven allows in a project's version, which a release sets.
const VERSION_PROPERTIES: [&str; 3] = ["revision", "sha1", "changelist"];
/// The longest key, in bytes. An element with a longer key is compared as one text, so that deep nesting cannot exhaust memory.
const KEY_BYTES_MAX: usize = 400;

/// Returns the value of each setting, by a key such as `project/build/plugins/plugin[maven-jar-plugin]/version`.
///
/// Each element has its own key, so that a usual difference in one plugin excuses no difference in another.
pub(super) fn settings(project: Node) -> Settings {
    let mut settings = BTreeMap::new();
    let sections = named_children(project).into_iter().filter(|(name, _)| !DESCRIPTIONS.contains(&name.as_str()));
    let mut pending: Vec<_> = sections.map(|(name, section)| (format!("project/{name}"), section)).collect();
    while let Some((key, node)) = pending.pop() {
        if key.len() > KEY_BYTES_MAX {
            settings.insert(key, node.document().input_text()[node.range()].to_owned());
            continue;
        }
        let children = named_children(node);
        let attributes = node.attributes().flat_map(|attribute| [" ", attribute.name(), "=", attribute.value()]);
        // The order of the children counts, because the first repository or imported POM wins.
        let order = children.iter().flat_map(|(name, _)| ["<", name]);
        settings.insert(key.clone(), content(node) + &attributes.chain(order).collect::<String>());
        pending.extend(children.into_iter().map(|(name, child)| (format!("{key}/{name}"), child)));
    }
    settings
}

impl Pom {
    /// Returns the keys that were added, removed or changed since `committed`. The project's own version may have become `version`.
    pub(crate) fn changed_settings(&self, committed: &Self, version: &str) -> BTreeSet<String> {
        let mut keys = differing_keys(&self.inherited, &committed.inherited);
        keys.retain(|key| {
            committed.inherited.get(key) != Some(&committed.own.version) || self.inherited.get(key).is_none_or(|value| value != version)
        });
        keys
    }

    /// Returns whether a tool that writes the POM may be why this key differs from `committed`. That is no proof, so the POM stays unchecked.
    ///
    /// Such a tool removes and reorders elements, and fills in versions and properties. It adds nothing else to the build.
    pub(crate) fn may_have_rewritten(&self, key: &str, committed: &Self, version: &str) -> bool {
        let prefix = format!("{key}/");
        let has_children = self.inherited.range(prefix.clone()..).next().is_some_and(|(next, _)| next.starts_with(&prefix));
        let Some(published) = self.inherited.get(key).filter(|_| !has_children) else { return true };
        let can_be_filled_in = key.ends_with("/version") || !key.split('/').any(|name| BUILD_SECTIONS.contains(&name));
        match committed.inherited.get(key) {
            _ if key.len() > KEY_BYTES_MAX => false,
            Some(value) if !value.contains("${") => {
                key.strip_prefix("project/properties/").is_some_and(|name| VERSION_PROPERTIES.contains(&name))
            }
            Some(value) => can_be_filled_in && (published == version || may_be(&filled(value, &committed.properties), published)),
            None => can_be_filled_in,
        }
    }
}

/// Returns the child elements, each with a name that no sibling has and that has no slash.
fn named_children<'a, 'i>(node: Node<'a, 'i>) -> Vec<(String, Node<'a, 'i>)> {
    let mut counts = BTreeMap::new();
    let mut named = Vec::new();
    for child in node.children().filter(Node::is_element) {
        let id = ["artifactId", "id"].into_iter().map(|name| text_of(child, name)).find(|id| !id.is_empty());
        let tag = child.tag_name().name();
        let name = id.map_or_else(|| tag.to_owned(), |id| format!("{tag}[{id}]")).replace('/', "-");
        let count = counts.entry(name.clone()).and_modify(|count| *count += 1).or_insert(1_usize);
        named.push((if *count == 1 { name } else { format!("{name}#{count}") }, child));
    }
    named
}
