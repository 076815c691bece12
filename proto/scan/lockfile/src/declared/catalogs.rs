//! Resolves the `catalog:` versions of pnpm, Yarn and Bun, so that they count like versions that a manifest states itself.

use serde_json::{Map, Value};

use super::{Manifest, overridden_by};

/// The catalogs of a workspace, by their names.
#[derive(Debug)]
pub struct Catalogs(Map<String, Value>);

impl Catalogs {
    /// Returns the catalogs that a manifest or a settings file defines, if it has any.
    pub fn of(manifest: &Manifest) -> Option<Self> {
        let named = ["/catalogs", "/workspaces/catalogs"].into_iter().flat_map(|table| manifest.members(table));
        let default = ["/catalog", "/workspaces/catalog"].into_iter().filter_map(|table| manifest.document.pointer(table));
        let named = named.map(|(name, table)| (name.clone(), table.clone()));
        let all: Map<_, _> = named.chain(default.map(|table| ("default".to_owned(), table.clone()))).collect();
        (!all.is_empty()).then_some(Self(all))
    }

    /// Returns a copy of `manifest` in which the entries of these catalogs replace the references to them.
    pub fn applied_to(&self, manifest: &Manifest) -> Manifest {
        let mut document = manifest.document.clone();
        self.resolve(&mut document);
        Manifest { document, ..*manifest }
    }

    fn resolve(&self, table: &mut Value) {
        for (key, value) in table.as_object_mut().into_iter().flatten() {
            let name = value.as_str().and_then(|spec| spec.strip_prefix("catalog:")).map(str::trim);
            let catalog = name.and_then(|name| self.0.get(if name.is_empty() { "default" } else { name }));
            match catalog.and_then(|catalog| catalog.get(overridden_by(key))) {
                // YAML reads a range such as `2` as a number.
                Some(Value::Number(range)) => *value = range.to_string().into(),
                Some(entry) => *value = entry.clone(),
                None => self.resolve(value),
            }
        }
    }
}
