//! Finds the entries of a list that may mean a package of which only a clue is known, such as a file name.

use std::collections::{BTreeMap, HashMap};

use quorate_proto::Purl;

use super::{ListIndex, has, origins};
use crate::list::{Named, loose};

impl Named {
    /// Whether the entry may be a package of one of these ecosystems. An empty slice stands for every ecosystem.
    pub fn may_be_in(&self, ecosystems: &[&str]) -> bool {
        match self.registry.as_deref() {
            None => true,
            Some(quorate_proto::action::PURL_TYPE) => false,
            Some(registry) => ecosystems.is_empty() || ecosystems.contains(&registry),
        }
    }

    /// The name as a file name has it: a Maven artifact without its group, or an npm package without `@` and `/`.
    pub fn short_name(&self) -> String {
        if self.name.starts_with('@') {
            self.name.replace(['@', '/'], "")
        } else {
            self.name.rsplit('/').next().unwrap_or_default().to_owned()
        }
    }
}

impl<'l> ListIndex<'l> {
    /// Returns the entries that a package with this name may be, unless its version rules them out. The name may lack its group or
    /// the punctuation of its scope. An empty `ecosystems` stands for every ecosystem.
    pub fn may_mean(&self, ecosystems: &[&str], name: &str, version: Option<&str>) -> Vec<&'l Named> {
        let key = loose(name);
        let unscoped = name.strip_prefix('@').map(|name| [name.to_owned(), name.replace('/', "")]);
        let keys = unscoped.iter().flatten().map(|name| loose(name)).chain([key.clone()]);
        let by_name = keys.filter_map(|key| self.names.get(&key)).flatten();
        // The file name of a scoped npm package may lack the scope.
        let own_name = name.split_once('/').filter(|_| name.starts_with('@')).and_then(|(_, own)| self.names.get(&loose(own)));
        let by_name = by_name.chain(own_name.into_iter().flatten().filter(|named| named.is_of_file));
        let by_short_name = self.short_names.get_or_init(|| self.index_short_names()).get(&key).into_iter().flatten();
        let may_be_short = |named: &&&Named| {
            let ecosystem = if named.name.starts_with('@') { "npm" } else { "maven" };
            named.may_be_in(&[ecosystem]) && (ecosystems.is_empty() || ecosystems.contains(&ecosystem))
        };
        let all = by_name.chain(by_short_name.filter(may_be_short)).copied();
        all.filter(|named| named.may_be_in(ecosystems) && may_have(named, ecosystems, version)).collect()
    }

    /// Returns an entry that may be a package of one of these ecosystems. One that names its ecosystem is preferred.
    pub fn example_in(&self, ecosystems: &[&str]) -> Option<&'l Named> {
        let first_entries = self.first_entries.get_or_init(|| {
            let by_registry: BTreeMap<_, _> = self.entries.iter().rev().map(|named| (named.registry.as_deref(), named)).collect();
            by_registry.into_values().rev().collect()
        });
        first_entries.iter().copied().find(|named| named.may_be_in(ecosystems))
    }

    /// Returns an entry of the package's ecosystem that has the package's version, whatever its name. Such an entry may be the source
    /// package of a system package. An entry without an ecosystem counts only if it names particular versions.
    pub fn with_version_of(&self, package: &Purl) -> Option<&'l Named> {
        let may_be_source = |named: &&Named| match named.registry.as_deref() {
            Some(registry) => registry == package.package_type(),
            None => has(named, Some(package), Some("0"), None) == Some(false),
        };
        self.entries.iter().filter(may_be_source).find(|named| has(named, Some(package), package.version(), None) != Some(false))
    }

    /// Describes entries for a row: `MAL-1 has every version, bad.csv:7 has 1.0.0`.
    pub fn describe(entries: &[&Named]) -> String {
        origins(entries)
    }

    fn index_short_names(&self) -> HashMap<String, Vec<&'l Named>> {
        let mut index: HashMap<_, Vec<_>> = HashMap::new();
        for named in self.entries.iter().filter(|named| named.name.contains('/')) {
            index.entry(loose(&named.short_name())).or_default().push(named);
        }
        index
    }
}

/// Whether the entry may have this version, in the version order of any of the ecosystems.
fn may_have(named: &Named, ecosystems: &[&str], version: Option<&str>) -> bool {
    let own = named.registry.as_deref().map(|registry| vec![registry]);
    let ecosystems = own.unwrap_or_else(|| ecosystems.to_vec());
    ecosystems.is_empty()
        || ecosystems.into_iter().any(|ecosystem| {
            // Only the type of the package URL matters, but some types require a namespace and others forbid one.
            let purl = ["any/any", "any"].into_iter().find_map(|name| Purl::of(ecosystem, name, None).ok());
            has(named, purl.as_ref(), version, None) != Some(false)
        })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::list::List;

    #[test]
    fn a_clue_means_the_entries_that_its_ecosystem_name_and_version_do_not_rule_out() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("list.txt");
        let lines = "pkg:maven/org.example/core@1.0\n@scope/tiny@2.0.0\npkg:pypi/Some_Lib@1.0\nbare\npkg:golang/go.example/tool@v1.0.0\n";
        std::fs::write(&path, lines).unwrap();
        let list = List::read(&[path], None).unwrap();
        let index = ListIndex::of(&list);
        for (ecosystems, name, version, is_meant) in [
            (&["maven"][..], "core", Some("1.0"), true),
            (&["maven"], "core", None, true),
            (&["maven"], "core", Some("2.0"), false),
            (&["npm"], "core", Some("1.0"), false),
            (&[], "core", Some("1.0"), true),
            (&["npm"], "scope-tiny", Some("2.0.0"), true),
            (&["npm"], "@scope/tiny", None, true),
            (&["npm"], "tiny", None, false),
            (&["pypi"], "some-lib", Some("1.0.0"), true),
            (&["deb"], "bare", Some("3-1"), true),
            (&["maven"], "tool", None, false),
        ] {
            assert_eq!(!index.may_mean(ecosystems, name, version).is_empty(), is_meant, "{ecosystems:?} {name} {version:?}");
        }
    }
}
