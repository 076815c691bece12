//! The settings of a parent POM that can decide what the build of a child project runs.

use std::collections::{BTreeMap, BTreeSet};

use roxmltree::Node;

use super::{content, text_of};

/// The elements that contain such settings.
const SECTIONS: [&str; 5] = ["build", "dependencyManagement", "pluginRepositories", "properties", "reporting"];
/// The properties that Maven allows in a project's version, which a release sets.
const VERSION_PROPERTIES: [&str; 3] = ["revision", "sha1", "changelist"];
/// The longest key, in bytes. An element with a longer key is compared as one text, so that deep nesting cannot exhaust memory.
const KEY_BYTES_MAX: usize = 400;

/// The value of each setting, by a key such as `project/build/plugins/plugin[maven-jar-plugin]/version`.
///
/// Each element has its own key, so that a usual difference in one plugin excuses no difference in another.
#[derive(Clone, Debug, Default)]
pub(crate) struct Inherited(BTreeMap<String, String>);

impl Inherited {
    pub(super) fn of(project: Node) -> Self {
        let mut settings = BTreeMap::new();
        let mut pending = vec![("project".to_owned(), project)];
        while let Some((key, node)) = pending.pop() {
            if key.len() > KEY_BYTES_MAX {
                settings.insert(key, node.document().input_text()[node.range()].to_owned());
                continue;
            }
            let children = named_children(node);
            if node.ancestors().any(|above| SECTIONS.contains(&above.tag_name().name())) {
                let attributes = node.attributes().flat_map(|attribute| [" ", attribute.name(), "=", attribute.value()]);
                // The order of the children counts, because the first repository or imported POM wins.
                let order = children.iter().flat_map(|(name, _)| ["<", name]);
                settings.insert(key.clone(), content(node) + &attributes.chain(order).collect::<String>());
            }
            pending.extend(children.into_iter().map(|(name, child)| (format!("{key}/{name}"), child)));
        }
        Self(settings)
    }

    /// Returns the keys that were added, removed or changed since `committed`. The project's `versions`, published and committed, may differ.
    pub(crate) fn differing(&self, committed: &Self, versions: [&String; 2]) -> BTreeSet<String> {
        let differs = |key: &&String| {
            let values = [self, committed].map(|settings| settings.0.get(*key));
            values[0] != values[1] && values != versions.map(Some)
        };
        self.0.keys().chain(committed.0.keys()).filter(differs).cloned().collect()
    }

    /// Returns whether a plugin that writes the POM can explain that this key differs from `committed`.
    ///
    /// Such a plugin removes and reorders elements, and fills in versions and properties. It adds nothing else to the build.
    pub(crate) fn may_be_rewritten(&self, key: &str, committed: &Self) -> bool {
        let prefix = format!("{key}/");
        let has_children = self.0.range(prefix.clone()..).next().is_some_and(|(next, _)| next.starts_with(&prefix));
        if has_children || !self.0.contains_key(key) {
            return true;
        }
        let section = key.split('/').find(|name| SECTIONS.contains(name));
        match committed.0.get(key) {
            _ if key.len() > KEY_BYTES_MAX => false,
            Some(value) if !value.contains("${") => {
                key.strip_prefix("project/properties/").is_some_and(|name| VERSION_PROPERTIES.contains(&name))
            }
            _ => key.ends_with("/version") || matches!(section, Some("properties" | "dependencyManagement")),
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
