//! The result of reading one archive, the same for every format.
//!
//! Readers account for every byte of an archive. Each ends in one of three places:
//! - a [`Member`]: the byte counts in the comparison;
//! - the [`Facts`] of a [`Pass`](crate::Pass): the byte is dropped, and a difference in it is reported;
//! - the [`Findings`]: the byte is a fault.

use std::cell::OnceCell;

use quorate_proto::comparison::{Anomaly, AnomalyKind, Side};

pub(crate) use container::Format;
pub use container::{Codec, Container};
pub(crate) use facts::Facts;
pub(crate) use findings::{Findings, Mark, describe};
pub(crate) use member::{Content, End, HEAD_BYTES, Kind, Member, Outcome, Packed, Summary, is_folder_mode};
pub(crate) use rename::Rename;

mod container;
mod facts;
mod findings;
mod member;
mod rename;

/// How much of an archive could be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ReadState {
    /// All of it.
    Complete,
    /// All members, but not all of their contents.
    Partial,
    /// Only the part before a structural fault.
    Broken,
}

/// One archive, as its reader found it.
pub(crate) struct Reading<'a> {
    pub(crate) container: Container,
    pub(crate) members: Vec<Member<'a>>,
    pub(crate) facts: Facts<'a>,
    pub(crate) findings: Findings,
    /// Faults of nested archives that were compared as archives.
    pub(crate) nested: Findings,
    pub(crate) state: ReadState,
    /// Digest of the decompressed stream, where the format has one. Contents go into it by their digests.
    pub(crate) stream: Option<[u8; 32]>,
    /// Indices of the members, sorted by name. Computed by the first call of [`by_name`](Self::by_name).
    order: OnceCell<Vec<u32>>,
    /// Names that the comparison has replaced.
    renames: Vec<Rename>,
}

/// Positions of members of a nested archive carry its rank in the top 8 bits, which no file offset reaches.
const PART_RANK_SHIFT: u32 = 56;

impl<'a> Reading<'a> {
    pub(crate) fn new(container: Container, anomalies_max: usize) -> Self {
        Self {
            container,
            members: Vec::new(),
            facts: Facts::default(),
            findings: Findings::new(anomalies_max),
            nested: Findings::new(anomalies_max),
            state: ReadState::Complete,
            stream: None,
            order: OnceCell::new(),
            renames: Vec::new(),
        }
    }

    /// Adds everything found in a nested archive, with `prefix` before the names. `rank` orders the nested archives.
    pub(crate) fn absorb(&mut self, prefix: &[u8], rank: u64, part: Reading<'_>) {
        for member in part.members {
            let name = [prefix, &member.name].concat().into();
            let position = member.position.saturating_add(rank << PART_RANK_SHIFT);
            self.members.push(Member { name, position, packed: None, ..member });
        }
        self.facts.append(part.facts.into_owned());
        self.findings.absorb(prefix, part.findings);
        self.state = self.state.max(part.state);
    }

    /// Returns the members sorted by name, each with its index. Members with the same name keep their order. Must be
    /// called only after the last member was added, because the order is computed once.
    pub(crate) fn by_name(&self) -> impl ExactSizeIterator<Item = (u32, &Member<'a>)> {
        let order = self.order.get_or_init(|| by_name(&self.members));
        debug_assert_eq!(order.len(), self.members.len(), "members were added behind the sorting");
        order.iter().filter_map(|&at| Some((at, self.members.get(usize::try_from(at).ok()?)?))).collect::<Vec<_>>().into_iter()
    }

    /// Replaces the beginnings of names for the rest of the comparison, also in findings and in targets of hard links.
    pub(crate) fn rename(&mut self, rename: Rename) {
        for member in &mut self.members {
            if let Some(name) = rename.name(&member.name) {
                member.name = name.into();
            }
            let target = member.link.as_ref().filter(|_| member.kind == Kind::Hardlink);
            if let Some(target) = target.and_then(|target| rename.target(target)) {
                member.link = Some(target.into());
            }
        }
        self.findings.rename(&rename);
        self.order = OnceCell::new();
        self.renames.push(rename);
    }

    /// Returns the name in the archive itself for one that the comparison uses.
    pub(crate) fn own_name(&self, name: &[u8]) -> Vec<u8> {
        rename::own_name(&self.renames, name)
    }

    /// Returns the findings as anomalies of `side`. Those of nested archives come last.
    pub(crate) fn anomalies(&self, side: Side) -> impl Iterator<Item = Anomaly> {
        self.findings.anomalies(side).into_iter().chain(self.nested.anomalies(side))
    }

    /// Records that some content could not be read.
    pub(crate) fn partial(&mut self) {
        self.state = self.state.max(ReadState::Partial);
    }

    /// Records a fault that ends the reading of the archive.
    pub(crate) fn broken(&mut self, kind: AnomalyKind, member: Option<&[u8]>, detail: impl Into<String>) {
        self.state = ReadState::Broken;
        self.findings.add(kind, member, detail);
    }
}

/// Returns the indices of members, sorted by name and then by index.
pub(crate) fn by_name(members: &[Member<'_>]) -> Vec<u32> {
    let mut order: Vec<(&[u8], u32)> = members.iter().map(|member| &*member.name).zip(0..).collect();
    order.sort_unstable();
    order.into_iter().map(|(_, at)| at).collect()
}
