//! Incident queries: finds the results that a digest, package, commit, tool, operator, node or time is part of, and those of artifacts
//! that were built with what is found.
//!
//! The index alone gives the whole answer, as leaves of results. Only the results of one page are read. The answer names evidence
//! that the client verifies itself.

mod builds;
mod candidates;
mod gaps;
mod known;

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_proto::entry::EntryStatement;
use quorate_proto::result::RebuildResult;
use quorate_proto::statement::Statement;
use quorate_proto::{Digest, NodeId, OperatorId, Purl, Timestamp};
use quorate_tally::share::Kind;

use super::budget::Budget;
use super::index::{IndexError, Order};
use super::read::SLOTS_OF_A_DIGEST_MAX;
use super::rows::{self, Role, SlotKey};
use super::terms::{
    TERM_BYTES_MAX, difference_term, hour_of, material_term, naming_term, purl_term, rebuilt_term, registry_term, tool_term,
};
use super::{Store, StoreError, leaf};
use candidates::{CANDIDATES_MAX, Candidates};

/// An incident query. A result must match all parts that are given.
#[derive(Clone, Debug, Default)]
pub struct AffectedQuery {
    /// A file that was published, rebuilt or used in a build.
    pub digest: Option<Digest>,
    /// A package that was published or used in a build.
    pub purl: Option<Purl>,
    /// A source commit, lower-case hex.
    pub commit: Option<String>,
    /// A build tool: `name` or `name@version`.
    pub tool: Option<String>,
    /// The host of a registry that published the file, or that a build fetched from.
    pub registry: Option<String>,
    /// A file or line in the differences between published and rebuilt file.
    pub difference: Option<String>,
    /// The operator of the node.
    pub operator: Option<OperatorId>,
    /// The node that signed.
    pub node: Option<NodeId>,
    /// When the result was finished.
    pub finished: Span,
    /// When the file was published, according to the registry.
    pub published: Span,
    /// How far builds are followed.
    pub reach: Reach,
    /// Only results that stand before this position in the log.
    pub before: Option<u64>,
    /// Largest number of results.
    pub limit: usize,
}

/// A span of time, both ends included.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Span {
    /// At or after.
    pub since: Option<Timestamp>,
    /// At or before.
    pub until: Option<Timestamp>,
}

/// How far builds are followed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reach {
    /// Only results that match themselves.
    #[default]
    Direct,
    /// Also results about artifacts that were built with an artifact in the answer, to any depth.
    Builds,
}

/// A page of the answer to an incident query.
#[derive(Clone, Debug, Default)]
pub struct Affected {
    /// Newest first.
    pub results: Vec<AffectedResult>,
    /// Whether there is or may be more.
    pub truncated: bool,
    /// The next page has `before` set to this. `None`: this is the last one.
    pub next: Option<u64>,
}

/// A result in the answer.
#[derive(Clone, Debug)]
pub struct AffectedResult {
    /// Its position in the log.
    pub leaf: u64,
    /// Digest of its envelope.
    pub digest: Digest,
    /// What it says. The log has verified the signature.
    pub statement: Statement<RebuildResult>,
    /// The affected file that its build used. `None`: the result matches the query itself.
    pub built_with: Option<Digest>,
}

/// A query without any part: it would list everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the query is empty: give at least one of digest, purl, commit, tool, registry, difference, operator, node, since, until, \
     publishedSince, publishedUntil"
)]
pub struct EmptyQuery;

/// All results that a query finds, in the order of the log.
#[derive(Debug, Default)]
pub(super) struct Found {
    rows: Vec<Row>,
    truncated: bool,
}

/// A result that a query finds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Row {
    leaf: u64,
    /// The result whose published file its build used. Its own leaf, if it matches the query itself.
    from: u64,
}

impl Span {
    fn is_open(&self) -> bool {
        self.since.is_none() && self.until.is_none()
    }

    fn covers(&self, time: Timestamp) -> bool {
        self.since.is_none_or(|since| since <= time) && self.until.is_none_or(|until| time <= until)
    }
}

impl AffectedQuery {
    /// Refuses a query that would list everything.
    pub fn check(&self) -> Result<(), EmptyQuery> {
        let named = self.digest.is_some() || self.purl.is_some() || self.commit.is_some() || self.tool.is_some();
        let found = self.registry.is_some() || self.difference.is_some();
        let signed = self.operator.is_some() || self.node.is_some();
        let timed = !self.finished.is_open() || !self.published.is_open();
        if named || found || signed || timed { Ok(()) } else { Err(EmptyQuery) }
    }

    /// Whether a result is in the spans that are asked for. The index knows only hours.
    fn covers(&self, result: &RebuildResult) -> bool {
        self.finished.covers(result.finished_at)
            && (self.published.is_open() || result.registry.published_at.is_some_and(|time| self.published.covers(time)))
    }

    /// The same for all pages of one answer.
    fn of_all_pages(&self) -> String {
        format!("{:?}", Self { before: None, limit: 0, ..self.clone() })
    }
}

impl Store {
    /// Answers an incident query. Complexity: one index row for each 128 results that match, and with [`Reach::Builds`] for each
    /// artifact. The results of the page are read.
    pub fn affected(&self, query: &AffectedQuery) -> Result<Affected, StoreError> {
        self.affected_within(query, &Budget::default())
    }

    pub(super) fn affected_within(&self, query: &AffectedQuery, budget: &Budget) -> Result<Affected, StoreError> {
        let key = query.of_all_pages();
        let size = self.log().published().head.size;
        // An answer is complete up to the size that the log had when the search began.
        let begun = query.before.and_then(|before| self.answers.get(&key).filter(|(size, _)| before <= *size));
        let (size, found) = match begun {
            Some(begun) => begun,
            None => (size, Arc::new(self.find(query, budget)?)),
        };
        let page = self.page(query, &found, budget)?;
        if page.next.is_some() {
            self.answers.put(key, (size, found));
        }
        Ok(page)
    }

    fn find(&self, query: &AffectedQuery, budget: &Budget) -> Result<Found, StoreError> {
        let direct = self.direct(query, budget)?;
        match query.reach {
            Reach::Direct => Ok(Found::direct(direct)),
            Reach::Builds => self.through_builds(self.sift(query, direct, budget)?),
        }
    }

    /// Drops results outside of the spans that are asked for. Those of the first and the last hour are read.
    fn sift(&self, query: &AffectedQuery, mut found: Candidates, budget: &Budget) -> Result<Candidates, StoreError> {
        let mut at_ends = Candidates::default();
        for (span, prefix) in [(query.finished, rows::hour_prefix as fn(u32) -> Vec<u8>), (query.published, rows::publication_prefix)] {
            for end in [span.since, span.until].into_iter().flatten() {
                at_ends.extend(self.by_hours(Span { since: Some(end), until: Some(end) }, prefix)?.leaves);
            }
        }
        let mut outside = BTreeSet::new();
        for leaf in at_ends.sorted().and(&found).leaves {
            if !budget.spend() {
                found.truncated = true;
            } else if self.result_at(leaf)?.is_some_and(|(_, statement)| query.covers(&statement.predicate)) {
                continue;
            }
            outside.insert(leaf);
        }
        found.leaves.retain(|leaf| !outside.contains(leaf));
        Ok(found)
    }

    /// Reads the results of a page.
    fn page(&self, query: &AffectedQuery, found: &Found, budget: &Budget) -> Result<Affected, StoreError> {
        let before = query.before.unwrap_or(u64::MAX).min(self.log().published().head.size);
        let mut page = Affected { truncated: found.truncated, ..Affected::default() };
        let rows = found.rows[..found.rows.partition_point(|row| row.leaf < before)].iter().rev();
        self.log().prefetch(rows.clone().take(query.limit).map(|row| row.leaf));
        for row in rows {
            if page.results.len() == query.limit || !budget.spend() {
                (page.next, page.truncated) = (Some(row.leaf + 1), true);
                break;
            }
            let Some((digest, statement)) = self.result_at(row.leaf)? else { continue };
            let is_direct = row.from == row.leaf;
            if !is_direct || query.covers(&statement.predicate) {
                let built_with = if is_direct { None } else { self.file_of(row.from)? };
                page.results.push(AffectedResult { leaf: row.leaf, digest, statement, built_with });
            }
        }
        Ok(page)
    }

    /// A result by its leaf, without another check of its signature.
    fn result_at(&self, leaf: u64) -> Result<Option<(Digest, Statement<RebuildResult>)>, StoreError> {
        let bytes = self.log().leaf(leaf).map_err(StoreError::io("reading a result"))?;
        Ok(match leaf::unverified_entry(&bytes)? {
            EntryStatement::Result(statement) => Some((Digest::of(&bytes), *statement)),
            EntryStatement::Commitment(_) | EntryStatement::Check(_) => None,
        })
    }

    /// The published file that a result is about.
    pub(super) fn file_of(&self, leaf: u64) -> Result<Option<Digest>, StoreError> {
        let chunk = self.index.get(&rows::files_chunk(leaf))?;
        Ok(chunk.and_then(|chunk| rows::file_in(&chunk, leaf)))
    }

    /// The results that match the query themselves.
    fn direct(&self, query: &AffectedQuery, budget: &Budget) -> Result<Candidates, StoreError> {
        let mut found: Option<Candidates> = None;
        let mut narrow = |part: Candidates| {
            found = Some(match found.take() {
                Some(all) => all.and(&part),
                None => part,
            });
        };
        if let Some(digest) = query.digest {
            narrow(self.by_digest(digest)?);
        }
        if let Some(purl) = &query.purl {
            narrow(self.by_purl(purl, budget)?);
        }
        if let Some(commit) = &query.commit {
            narrow(self.by_terms(&[format!("commit:{commit}")])?);
        }
        if let Some(tool) = &query.tool {
            narrow(self.by_evidence(&tool_term(tool), &[Role::Provenance, Role::Environment])?);
        }
        if let Some(registry) = &query.registry {
            narrow(self.by_terms(&[registry_term(registry)])?);
        }
        if let Some(difference) = &query.difference {
            narrow(self.by_evidence(&difference_term(difference), &[Role::Report])?);
        }
        if let Some(node) = query.node {
            narrow(self.by_nodes([node], |_| Ok(true))?);
        }
        if let Some(operator) = query.operator {
            // A node may have had several operators. The certificate of each entry says which one answers for it.
            let is_own = |certificate| Ok(self.certificate(certificate)?.operator() == operator);
            narrow(self.by_nodes(self.operator_nodes(operator)?, is_own)?);
        }
        if !query.finished.is_open() {
            narrow(self.by_hours(query.finished, rows::hour_prefix)?);
        }
        if !query.published.is_open() {
            narrow(self.by_hours(query.published, rows::publication_prefix)?);
        }
        // Rows show results a moment before the log can be read that far.
        let found = found.unwrap_or_default().before(self.log().published().head.size);
        Ok(Candidates { truncated: found.truncated || self.any_is(found.unsettled(), |result| query.covers(result))?, ..found })
    }

    fn by_digest(&self, digest: Digest) -> Result<Candidates, StoreError> {
        let mut found = self.by_terms(&[material_term(digest), rebuilt_term(digest), naming_term(Role::Environment, digest)])?;
        let artifacts = self.artifacts(digest, None)?;
        found.truncated |= artifacts.len() == SLOTS_OF_A_DIGEST_MAX;
        for artifact in artifacts {
            let rows = self.slot_rows(&SlotKey::counted_in(&artifact.slot), Kind::Result, u64::MAX)?;
            for (leaf, _) in rows {
                // Another file may have been published under the same name.
                if self.file_of(leaf)? == Some(digest) {
                    found.extend([leaf]);
                }
            }
        }
        Ok(found.sorted())
    }

    fn by_purl(&self, purl: &Purl, budget: &Budget) -> Result<Candidates, StoreError> {
        let mut found = self.by_terms(&[purl_term(purl)])?;
        // Without qualifiers: a mirror's copy of a bad release is as bad.
        let package = rows::unqualified(purl).parse().map_err(|_| IndexError::Row("package"))?;
        let (artifacts, truncated) = self.artifacts_of(&package, CANDIDATES_MAX, budget)?;
        let slots: BTreeSet<_> = artifacts.iter().flat_map(|artifact| SlotKey::counted_in(&artifact.slot)).collect();
        for slot in slots {
            // Every result in a slot is about its package.
            if !found.extend(self.slot_rows(&[slot], Kind::Result, u64::MAX)?.into_iter().map(|(leaf, _)| leaf)) {
                break;
            }
        }
        found.truncated |= truncated;
        Ok(found.sorted())
    }

    /// Results with a term, and those whose evidence for these purposes has it.
    fn by_evidence(&self, term: &str, roles: &[Role]) -> Result<Candidates, StoreError> {
        let mut found = self.having(&[term.to_owned()])?;
        for role in roles {
            self.add_naming(&mut found, term, *role)?;
        }
        Ok(found.sorted().or_possibly(self.unindexed(roles)?))
    }

    /// Results with one of these terms, of their own or of their provenance.
    fn by_terms(&self, terms: &[String]) -> Result<Candidates, StoreError> {
        Ok(self.having(terms)?.or_possibly(self.unindexed(&[Role::Provenance])?))
    }

    /// Adds the results that name a file with a term for this purpose.
    fn add_naming(&self, found: &mut Candidates, term: &str, role: Role) -> Result<(), StoreError> {
        for row in self.index.scan(&rows::in_files_prefix(term), Order::Ascending) {
            if !self.add_term(found, &naming_term(role, rows::digest_at_end(&row?.0)?))? {
                break;
            }
        }
        Ok(())
    }

    fn having(&self, terms: &[String]) -> Result<Candidates, StoreError> {
        let mut found = Candidates::default();
        for term in terms {
            self.add_term(&mut found, term)?;
        }
        // Longer ones are not indexed.
        found.truncated |= terms.iter().any(|term| term.len() > TERM_BYTES_MAX);
        Ok(found.sorted())
    }

    /// Adds the results with a term. Returns whether there is room for more.
    fn add_term(&self, found: &mut Candidates, term: &str) -> Result<bool, StoreError> {
        for value in self.index.postings(&rows::term_prefix(term))? {
            if !found.extend(rows::numbers(&value?)) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn operator_nodes(&self, operator: OperatorId) -> Result<Vec<NodeId>, StoreError> {
        self.index.scan(&rows::operator_prefix(operator), Order::Ascending).map(|row| Ok(rows::node_at_end(&row?.0)?)).collect()
    }

    /// The entries of some nodes, as far as they are meant. `is_meant` gets the leaf of an entry's certificate.
    fn by_nodes(
        &self,
        nodes: impl IntoIterator<Item = NodeId>,
        is_meant: impl Fn(u64) -> Result<bool, StoreError>,
    ) -> Result<Candidates, StoreError> {
        let mut found = Candidates::default();
        for node in nodes {
            for row in self.index.scan(&rows::feed_prefix(node), Order::Descending) {
                let chunk = row?.1;
                let mut leaves = Vec::new();
                for entry in (0..rows::FEED_CHUNK).map_while(|sequence| rows::FeedRow::read(&chunk, sequence)) {
                    if is_meant(entry.certificate)? {
                        leaves.push(entry.leaf);
                    }
                }
                if !found.extend(leaves) {
                    break;
                }
            }
        }
        Ok(found.sorted())
    }

    fn by_hours(&self, span: Span, prefix: impl Fn(u32) -> Vec<u8>) -> Result<Candidates, StoreError> {
        let (from, to) = (span.since.map_or(0, hour_of), span.until.map_or(u32::MAX - 1, hour_of).min(u32::MAX - 1));
        let mut found = Candidates::default();
        if from > to {
            return Ok(found);
        }
        // Newest first, so that the limit cuts off the oldest.
        for row in self.index.range(prefix(from), prefix(to + 1), Order::Descending) {
            if !found.extend(rows::numbers(&row?.1)) {
                break;
            }
        }
        Ok(found.sorted())
    }
}

impl Found {
    fn direct(found: Candidates) -> Self {
        Self { rows: found.leaves.into_iter().map(|leaf| Row { leaf, from: leaf }).collect(), truncated: found.truncated }
    }
}
