//! Faults of an archive, in the order in which they were found.
//!
//! A fault is *excused* if a pass drops it: it is listed for one archive alone, and no anomaly of a comparison.
//!
//! Every other fault is also an *ambiguity*, which means that installers may unpack other files than this reader lists, unless the
//! reader adds it as harmless.

use quorate_proto::Digest;
use quorate_proto::comparison::{Anomaly, AnomalyKind, Side};
use sha2::{Digest as _, Sha256};

use super::rename::Rename;
use crate::names;

/// The faults of one archive.
pub(crate) struct Findings {
    faults: List,
    excused: List,
    ambiguities: Vec<Finding>,
}

/// The most ambiguities that are kept. One is enough to hold a package.
const AMBIGUITIES_MAX: usize = 8;

/// A bounded list of faults. Further ones are counted and hashed, so that two long lists can still be compared.
struct List {
    shown: Vec<Finding>,
    shown_max: usize,
    more: u64,
    more_hash: Sha256,
}

/// A fault. It becomes an anomaly once it is known whether the archive is the published or the rebuilt one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Finding {
    kind: AnomalyKind,
    member: Option<String>,
    /// The member whose extension headers have the fault. It ends the detail.
    headers_of: Option<String>,
    detail: String,
}

/// A position in the findings.
#[derive(Clone, Copy)]
pub(crate) struct Mark {
    faults: usize,
    excused: usize,
}

impl Findings {
    pub(super) fn new(list_max: usize) -> Self {
        Self { faults: List::new(list_max), excused: List::new(list_max), ambiguities: Vec::new() }
    }

    pub(crate) fn add(&mut self, kind: AnomalyKind, member: Option<&[u8]>, detail: impl Into<String>) {
        let detail = detail.into();
        self.add_ambiguity(kind, member, &detail);
        self.add_harmless(kind, member, detail);
    }

    /// Adds a fault that does not change which files an installer unpacks.
    pub(crate) fn add_harmless(&mut self, kind: AnomalyKind, member: Option<&[u8]>, detail: impl Into<String>) {
        self.faults.push(Finding::new(kind, member.map(names::display), detail.into()));
    }

    /// Adds an ambiguity that is no fault in a comparison with a rebuild.
    pub(crate) fn add_ambiguity(&mut self, kind: AnomalyKind, member: Option<&[u8]>, detail: &str) {
        if self.ambiguities.len() < AMBIGUITIES_MAX {
            self.ambiguities.push(Finding::new(kind, member.map(names::display), detail.to_owned()));
        }
    }

    /// Returns the first ambiguities.
    pub(crate) fn ambiguities(&self) -> Vec<Anomaly> {
        self.ambiguities.iter().map(|finding| finding.clone().into_anomaly(Side::Published)).collect()
    }

    /// Adds a fault of a member whose name is already formatted for people.
    pub(crate) fn add_shown(&mut self, kind: AnomalyKind, member: String, detail: String) {
        self.faults.push(Finding::new(kind, Some(member), detail));
    }

    /// Adds a fault that a pass drops. The caller adds it to the facts of that pass as well.
    pub(crate) fn excuse(&mut self, kind: AnomalyKind, member: Option<&[u8]>, detail: impl Into<String>) {
        self.excused.push(Finding::new(kind, member.map(names::display), detail.into()));
    }

    /// Returns the position behind the last finding.
    pub(crate) fn mark(&self) -> Mark {
        Mark { faults: self.faults.shown.len(), excused: self.excused.shown.len() }
    }

    /// Names the member that the findings behind `mark` belong to, where they have none. The extension headers of a
    /// member are read before its name is known.
    pub(crate) fn name_headers(&mut self, mark: Mark, member: &[u8]) {
        let behind = self.faults.shown.iter_mut().skip(mark.faults).chain(self.excused.shown.iter_mut().skip(mark.excused));
        for finding in behind.filter(|finding| finding.member.is_none()) {
            finding.headers_of = Some(names::display(member));
        }
    }

    /// Adds the findings of a nested archive, with `prefix` before the names.
    pub(crate) fn absorb(&mut self, prefix: &[u8], part: Findings) {
        self.ambiguities.extend(part.ambiguities);
        self.faults.absorb(prefix, part.faults);
        self.excused.absorb(prefix, part.excused);
    }

    /// Replaces the beginnings of names.
    pub(super) fn rename(&mut self, rename: &Rename) {
        for finding in self.faults.shown.iter_mut().chain(&mut self.excused.shown) {
            for name in [&mut finding.member, &mut finding.headers_of].into_iter().flatten() {
                if let Some(renamed) = rename.shown(name) {
                    *name = renamed;
                }
            }
        }
    }

    /// Returns the findings that count in a comparison, as anomalies of `side`.
    pub(crate) fn anomalies(&self, side: Side) -> Vec<Anomaly> {
        self.faults.all().map(|finding| finding.into_anomaly(side)).collect()
    }

    /// Returns all findings as anomalies of `side`, also those that a pass drops.
    pub(crate) fn all(&self, side: Side) -> Vec<Anomaly> {
        self.faults.all().chain(self.excused.all()).map(|finding| finding.into_anomaly(side)).collect()
    }
}

impl List {
    fn new(shown_max: usize) -> Self {
        Self { shown: Vec::new(), shown_max, more: 0, more_hash: Sha256::new() }
    }

    fn push(&mut self, finding: Finding) {
        if self.shown.len() < self.shown_max {
            self.shown.push(finding);
        } else {
            // An attacker can cause millions of faults. Hashing them takes no memory, and still tells two archives apart.
            self.more += 1;
            self.more_hash.update(format!("{finding:?}\n"));
        }
    }

    fn absorb(&mut self, prefix: &[u8], part: List) {
        let rest = part.rest();
        for finding in part.shown.into_iter().chain(rest) {
            let shown = names::display(prefix);
            let member = finding.member.map_or_else(|| shown.trim_end_matches("!/").to_owned(), |member| format!("{shown}{member}"));
            self.push(Finding { member: Some(names::clip(member)), ..finding });
        }
    }

    fn all(&self) -> impl Iterator<Item = Finding> {
        self.shown.iter().cloned().chain(self.rest())
    }

    fn rest(&self) -> Option<Finding> {
        let digest = Digest::from_bytes(self.more_hash.clone().finalize().into());
        (self.more > 0).then(|| Finding::new(AnomalyKind::AbsurdSize, None, format!("{} more anomalies, {digest}", self.more)))
    }
}

impl Finding {
    fn new(kind: AnomalyKind, member: Option<String>, detail: String) -> Self {
        Self { kind, member, headers_of: None, detail }
    }

    fn into_anomaly(self, side: Side) -> Anomaly {
        let Self { kind, member, headers_of, detail } = self;
        let detail = match headers_of {
            Some(name) => format!("{detail}, in the headers of `{name}`"),
            None => detail,
        };
        Anomaly { side, kind, member, detail }
    }
}

/// Describes unexpected bytes by length and digest, so that different bytes have different descriptions.
pub(crate) fn describe(bytes: &[u8]) -> String {
    format!("{} bytes, {}", bytes.len(), Digest::of(bytes))
}
