//! Analyzes a control build: how the previous release differs from its own rebuild.
//!
//! Those differences are called *noise*, because they arise when the node builds a package differently than its publisher does.

use std::collections::{BTreeSet, HashMap, HashSet};

use quorate_proto::comparison::AnomalyKind;

use super::pairing::Counterparts;
use super::text::Surplus;
use super::{Rebuild, surplus_terms, text};
use crate::contents::file_kinds::extension;
use crate::contents::vocabulary::words;
use crate::contents::{Contents, Field, PackageFile, PackagingRules, Role};

/// If at least this many files with the same extension differ from their rebuilds, all files with that extension are expected to differ.
const SYSTEMATIC_MIN: usize = 3;

/// The differences between the previous release and its rebuild.
#[derive(Debug)]
pub struct ControlBuild<'a> {
    published: Counterparts<'a>,
    rebuilt: &'a Contents,
    /// How each file of the previous release differs from its rebuild, by the file's `key`. Identical files have no entry.
    by_member: HashMap<&'a str, Noise>,
    /// For each extension, the number of files that differ from their rebuilds, and all their differences combined.
    by_extension: HashMap<&'a str, (usize, Noise)>,
    /// The top-level directory and the extension of each file that the rebuild did not produce.
    unmade: HashSet<(&'a str, &'a str)>,
    /// The `key` of each such file.
    unmade_keys: HashSet<&'a str>,
    /// The published manifest fields that the rebuild did not write.
    terms: Vec<Field>,
    pub(crate) anomalies: &'a BTreeSet<AnomalyKind>,
}

/// The lines and statements that the previous release has and its rebuild lacks. The fields are as in [`Surplus`].
#[derive(Debug, Default)]
pub(crate) struct Noise {
    pub(crate) added: BTreeSet<String>,
    pub(crate) foreign: BTreeSet<String>,
}

impl<'a> ControlBuild<'a> {
    /// Analyzes how a previous release differs from its rebuild (`control`), so that the same differences can be recognised in `release`.
    pub fn of(control: Rebuild<'a>, release: &Contents, packaging: &dyn PackagingRules) -> Self {
        let Rebuild { published, rebuilt, anomalies } = control;
        let made = Counterparts::of(rebuilt, published);
        let names: HashSet<_> = published.members.iter().flat_map(|member| words(&member.path)).collect();
        let (mut by_member, mut by_extension, mut unmade) = (HashMap::new(), HashMap::<_, (usize, Noise)>::new(), HashSet::new());
        let mut unmade_keys = HashSet::new();
        for member in published.members.iter().filter(|member| matches!(member.role, Role::Plain | Role::Hook(_))) {
            let Some(other) = made.find(member) else {
                unmade.insert((member.top(), extension(&member.key)));
                unmade_keys.insert(&*member.key);
                continue;
            };
            if other.packed.digest != member.packed.digest {
                let texts = text(member).zip(text(other));
                let Surplus { added, foreign, .. } =
                    texts.map_or_default(|(own, other)| Surplus::of(own, other, |word| names.contains(word)));
                let (count, all) = by_extension.entry(extension(&member.key)).or_default();
                *count += 1;
                all.added.extend(added.iter().cloned());
                all.foreign.extend(foreign.iter().cloned());
                by_member.insert(&*member.key, Noise { added, foreign });
            }
        }
        let terms = surplus_terms(control, packaging).into_iter().map(|(_, term)| term).collect();
        Self { published: Counterparts::of(published, release), rebuilt, by_member, by_extension, unmade, unmade_keys, terms, anomalies }
    }

    /// Returns how files like `member` differed between the previous release and its rebuild, or `None` if they did not differ.
    pub(crate) fn noise(&self, member: &'a PackageFile) -> Option<&Noise> {
        let earlier = self.published.find(member);
        let alike = self.by_extension.get(extension(&member.key));
        let systematic = alike.filter(|(count, _)| *count >= SYSTEMATIC_MIN || earlier.is_none());
        systematic.map(|(_, noise)| noise).or_else(|| self.by_member.get(&*earlier?.key))
    }

    /// Returns whether the rebuilt file `member` differs from the same file in the previous release's rebuild, apart from the version.
    pub(crate) fn made_otherwise(&self, member: &PackageFile) -> bool {
        let is_other = |made: &PackageFile| made.packed.digest != member.packed.digest && made.unstamped != member.unstamped;
        self.rebuilt.members.iter().any(|made| made.key == member.key && is_other(made))
    }

    /// Returns whether the previous release had this file, and its rebuild did not produce it.
    pub(crate) fn lacks(&self, member: &'a PackageFile) -> bool {
        self.published.find(member).is_some_and(|earlier| self.unmade_keys.contains(&*earlier.key))
    }

    /// Returns whether the previous release's rebuild also lacked a published file with the top-level directory and extension of `member`.
    pub(crate) fn lacks_alike(&self, member: &PackageFile) -> bool {
        self.unmade.contains(&(member.top(), extension(&member.key)))
    }

    /// Returns whether the previous release's rebuild also lacked a published manifest field with the same effect as `field`.
    pub(crate) fn rewrites(&self, field: &Field) -> bool {
        self.terms.iter().any(|term| term.effect == field.effect)
    }
}
