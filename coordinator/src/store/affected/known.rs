//! Names and versions that the index knows, for a question about one that it does not know.

use std::collections::BTreeSet;

use quorate_proto::Purl;
use strsim::osa_distance;

use crate::store::budget::Budget;
use crate::store::index::Order;
use crate::store::rows;
use crate::store::terms::{purl_term, registry_term, split_version, tool_term};
use crate::store::{Store, StoreError};

/// Versions that are listed.
const VERSIONS_MAX: usize = 1_000;

/// Similar names that are listed.
const NEAREST_MAX: usize = 5;

/// What the index knows of a tool, package or registry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Known {
    /// Whether any result has a part of this name.
    pub found: bool,
    /// Its versions, as the evidence writes them.
    pub versions: BTreeSet<String>,
    /// Similar names, the most similar first. Only if the name is not known.
    pub nearest: Vec<String>,
    /// Whether there may be more versions.
    pub truncated: bool,
}

impl Store {
    /// Versions of a tool, or similar names.
    pub fn known_tool(&self, name: &str, budget: &Budget) -> Result<Known, StoreError> {
        let known = self.versions_of(&tool_term(name), str::to_owned)?;
        self.or_nearest(known, &tool_term(name), "tool:", budget)
    }

    /// Versions of a package, or similar names. The version and qualifiers of `package` are ignored.
    pub fn known_package(&self, package: &Purl, budget: &Budget) -> Result<Known, StoreError> {
        let term = purl_term(&package.without_version());
        // Package URLs have versions encoded.
        let decoded = |version: &str| format!("{}@{version}", text_of(&term)).parse::<Purl>().ok()?.version().map(str::to_owned);
        let known = self.versions_of(&term, |version| decoded(version).unwrap_or_else(|| version.to_owned()))?;
        self.or_nearest(known, &term, &format!("purl:pkg:{}/", package.package_type()), budget)
    }

    /// Whether a registry is known, or which ones are.
    pub fn known_registry(&self, host: &str, budget: &Budget) -> Result<Known, StoreError> {
        let term = registry_term(host);
        let known = Known { found: self.index.contains(&rows::name(&term))?, ..Known::default() };
        self.or_nearest(known, &term, "registry:", budget)
    }

    /// The digests of published files that begin with these hex digits, as the versions of that name.
    pub fn known_digest(&self, digits: &str) -> Result<Known, StoreError> {
        let bytes = digits.get(..digits.len() / 2 * 2).and_then(|even| data_encoding::HEXLOWER.decode(even.as_bytes()).ok());
        let files = bytes.map(|bytes| self.artifacts_beginning(&bytes, VERSIONS_MAX)).transpose()?.unwrap_or_default();
        let meant = files.iter().filter(|file| file.digest.to_hex().starts_with(digits));
        let versions: BTreeSet<_> = meant.map(|file| file.digest.to_string()).collect();
        Ok(Known { found: !versions.is_empty(), versions, nearest: Vec::new(), truncated: files.len() >= VERSIONS_MAX })
    }

    fn versions_of(&self, term: &str, read: impl Fn(&str) -> String) -> Result<Known, StoreError> {
        // A question about a name may have a version.
        if let (_, Some(version)) = split_version(text_of(term)) {
            let name = &term[..term.len() - version.len() - 1];
            return Ok(Known { found: self.index.contains(&rows::version(name, version))?, ..Known::default() });
        }
        let mut known = Known { found: self.index.contains(&rows::name(term))?, ..Known::default() };
        for row in self.index.scan(&rows::versions_prefix(term), Order::Ascending) {
            if known.versions.len() == VERSIONS_MAX {
                known.truncated = true;
                break;
            }
            known.versions.insert(read(rows::version_at_end(&row?.0)?));
        }
        Ok(known)
    }

    /// Adds similar names among those that begin with `kind`, unless the name is known.
    fn or_nearest(&self, known: Known, term: &str, kind: &str, budget: &Budget) -> Result<Known, StoreError> {
        if known.found {
            return Ok(known);
        }
        let wanted = term.strip_prefix(kind).unwrap_or_default();
        let (namespace, name) = wanted.split_at(wanted.rfind('/').map_or(0, |slash| slash + 1));
        // The budget may not suffice for all names, so those that begin in the same way are read first.
        let beginnings = [format!("{kind}{namespace}{name:.2}"), format!("{kind}{namespace}{name:.1}"), kind.to_owned()];
        let names = beginnings.iter().flat_map(|beginning| self.index.scan(&rows::name(beginning), Order::Ascending));
        let mut ranked = BTreeSet::new();
        for row in names.take_while(|_| budget.spend()) {
            let key = row?.0;
            let name = rows::name_at_end(&key)?;
            ranked.extend(unlikeness(wanted, &name[kind.len()..]).map(|unlikeness| (unlikeness, text_of(name).to_owned())));
        }
        Ok(Known { nearest: ranked.into_iter().take(NEAREST_MAX).map(|(_, name)| name).collect(), ..known })
    }
}

/// A term without its kind.
fn text_of(term: &str) -> &str {
    term.split_once(':').map_or(term, |(_, text)| text)
}

/// How much a known name differs from the wanted one: the number of edits, less where one contains the other, and nothing where only
/// the namespace is missing. `None` if nobody would confuse them.
fn unlikeness(wanted: &str, known: &str) -> Option<usize> {
    if known.strip_suffix(wanted).is_some_and(|namespace| namespace.ends_with('/')) {
        return Some(0);
    }
    let (short, long) = if wanted.len() <= known.len() { (wanted, known) } else { (known, wanted) };
    if short.len() >= 3 && long.contains(short) {
        return Some(1 + (long.len() - short.len()) / 8);
    }
    let allowed = (long.len() / 4).max(1);
    // Comparing a long text with every name would take seconds.
    (long.len() - short.len() <= allowed).then(|| osa_distance(short, long)).filter(|edits| *edits <= allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_similar_if_few_characters_differ_or_one_contains_the_other() {
        for (one, other, expected) in [
            ("flit-core", "flit-core", Some(1)),
            ("flit-cores", "flit-core", Some(1)),
            ("flit", "flit-core", Some(1)),
            ("flit", "flit-core-3-10-1-py3-none-any-whl", Some(4)),
            ("flit", "git", None),
            ("filt-core", "flit-core", Some(1)),
            ("parser", "%40babel/parser", Some(0)),
            ("xz-util", "xz-utils", Some(1)),
            ("setuptols", "setuptools", Some(1)),
            ("gcc", "xz", None),
            ("hatchling", "flit-core", None),
        ] {
            assert_eq!(unlikeness(one, other), expected, "{one} {other}");
        }
    }
}
