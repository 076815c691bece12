//! Joins: the indexes in the log at which operators became members, and the thresholds before them.
//!
//! Reads them from a policy, and writes them into its text. Implements `docs/spec/tally.md`, section "Joins".

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::num::NonZeroUsize;

use quorate_proto::OperatorId;
use toml_edit::DocumentMut;

use super::file::{self, PolicyFile};
use super::members::document;
use super::threshold::Threshold;
use super::{EditError, Policy, Taken, Voter};
use crate::groups::Group;

/// The first version of policies with joins.
const VERSION: u32 = 6;

/// The earliest version that gives the same verdicts as [`VERSION`], so that a program may raise it.
const RAISED_FROM: u32 = 5;

/// A join, with the network as it was before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Join {
    /// The index in the log at which the new membership begins.
    pub index: u64,
    /// The number of members before it.
    pub members: usize,
    /// How many of them had to agree, unless a package rule says otherwise.
    pub threshold: usize,
}

/// The joins of a policy, the earliest first. `top` has its members.
pub(super) fn joins(file: &PolicyFile, voters: &[Voter], top: &Group) -> Vec<Join> {
    let unlisted = voters.iter().filter_map(Voter::since).filter(|since| file.join.iter().all(|join| join.index != *since));
    let all = file.join.iter().copied().chain(unlisted.map(|index| file::Join { index, members: 0, threshold: None }));
    let resolved = all.map(|file::Join { index, members, threshold }| {
        let later = top.seats.iter().filter_map(|seat| voters.get(*seat)).filter(|voter| !voter.was_member_before(index));
        // A number that is too small must not let a minority of the earlier members decide.
        let members = members.max(top.len() - later.count());
        let stated = threshold.filter(|_| file.threshold != Threshold::Majority);
        Join { index, members, threshold: stated.map_or_else(|| file.threshold.among(members), NonZeroUsize::get) }
    });
    let mut joins: Vec<_> = resolved.collect();
    joins.sort_unstable();
    joins.dedup();
    joins
}

impl Policy {
    /// The joins, the earliest first.
    pub fn joins(&self) -> &[Join] {
        &self.joins
    }

    /// Whether a join came after the entry with this index in the log.
    pub fn has_join_after(&self, index: u64) -> bool {
        self.joins.last().is_some_and(|join| index < join.index)
    }

    /// The policy with one more operator, whose membership begins at `index` in the log. `lines` end with its table.
    ///
    /// A policy of version 5 gets version 6 if its threshold follows the number of members. With a number as threshold a join changes no
    /// verdict, so such a policy keeps its version, and an earlier version gets only the lines.
    pub fn with_newcomer(&self, lines: &str, index: u64) -> Result<Self, EditError> {
        let end = if self.text.ends_with('\n') { "" } else { "\n" };
        if self.version < VERSION && self.file.threshold != Threshold::Majority {
            return Ok(Self::parse(&format!("{}{end}{lines}", self.text))?);
        }
        let text = if self.version < VERSION { raised(document(&self.text)) } else { self.text.to_string() };
        let join = table(file::Join { index, members: self.size(), threshold: None });
        self.edited(&format!("{text}{end}{lines}since = {index}\n{join}"))
    }

    /// As [`Self::with_members_of`], but earlier verdicts keep the threshold that they had. `logged_at` is the proved index of the
    /// other policy in this one's log: no membership begins later, whatever the other policy says.
    pub fn with_members_and_joins_of(&self, other: &Self, taken: Taken, logged_at: u64) -> Result<Self, EditError> {
        let new = self.with_members_of(other, taken)?;
        let is_news = |index: &u64| *index <= logged_at && self.joins.last().is_none_or(|last| last.index < *index);
        let newcomers = other.voters.iter().filter(|voter| !self.enrolled.contains(&voter.operator));
        let since: BTreeMap<_, _> = newcomers.map(|voter| (voter.operator, voter.since().filter(is_news).unwrap_or(logged_at))).collect();
        let Some(first) = since.values().copied().min().filter(|_| self.version >= RAISED_FROM) else { return Ok(new) };
        let entry = |index, members, threshold: usize| {
            let has_risen = self.file.threshold != Threshold::Majority && threshold < new.threshold();
            file::Join { index, members, threshold: NonZeroUsize::new(threshold).filter(|_| has_risen) }
        };
        let theirs = other.joins.iter().filter(|join| is_news(&join.index));
        let theirs = theirs.map(|join| entry(join.index, join.members, join.threshold.max(self.threshold())));
        let own = entry(first, self.size(), self.threshold());
        let tables: String = [own].into_iter().chain(theirs.filter(|join| *join != own)).map(table).collect();
        self.edited(&format!("{}\n{tables}", raised(with_since(&new, &since)).trim_end()))
    }
}

fn with_since(policy: &Policy, since: &BTreeMap<OperatorId, u64>) -> DocumentMut {
    let mut document = document(&policy.text);
    let tables = document["operator"].as_array_of_tables_mut().into_iter().flat_map(toml_edit::ArrayOfTables::iter_mut);
    for (table, operator) in tables.zip(&policy.file.operator) {
        if let Some(index) = since.get(&operator.key) {
            table["since"] = toml_edit::value(i64::try_from(*index).unwrap_or(i64::MAX));
        }
    }
    document
}

/// The text with the version that has joins, unless it has a later one. A comment behind the number stays.
fn raised(mut document: DocumentMut) -> String {
    if let Some(version) = document["version"].as_value_mut().filter(|version| version.as_integer() < Some(VERSION.into())) {
        let decor = version.decor().clone();
        *version = i64::from(VERSION).into();
        *version.decor_mut() = decor;
    }
    document.to_string()
}

fn table(file::Join { index, members, threshold }: file::Join) -> String {
    let mut text = format!("\n[[join]] # the earlier members still decide about earlier results\nindex = {index}\nmembers = {members}\n");
    if let Some(threshold) = threshold {
        let _ = writeln!(text, "threshold = {threshold}");
    }
    text
}
