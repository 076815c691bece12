//! Look-ups: artifacts, verdicts, results and feeds, as of the published checkpoint.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::certificate::VerifiedCertificate;
use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::entry::{EntryStatement, VerifiedCheck, VerifiedCommitment, VerifiedEntry};
use quorate_proto::feed::{EquivocationProof, FeedHead};
use quorate_proto::statement::Statement;
use quorate_proto::verified::{FeedItem, VerifiedStatement};
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, NodeId, OperatorId, Purl, Timestamp};
use quorate_tally::share::Kind;
use quorate_tally::{Flag, State, Verdict, VerdictSummary};
use quorate_tlog::{SignedNote, TlogProof, TreeView};

use super::budget::Budget;
use super::index::{IndexError, Order};
use super::objects::LateVerdict;
use super::rows::{self, ArtifactKey, FeedRow, NodeRow, ShareRow, SlotKey, VerdictRow};
use super::{Store, StoreError, leaf};
use crate::store::cache::Bounded;

/// Verdicts that a filter reads for one request.
const FILTERED_MAX: usize = 20_000;

/// Slots that are listed for one digest. Honest publishers use one file in a few places at most.
pub(crate) const SLOTS_OF_A_DIGEST_MAX: usize = 500;

/// A verdict as it was logged.
#[derive(Clone, Debug)]
pub struct VerdictView {
    /// The verdict.
    pub verdict: Verdict,
    /// Its exact bytes.
    pub envelope: Vec<u8>,
    /// Its position in the log.
    pub log_index: u64,
    /// Size of the log that it considers.
    pub log_size: u64,
    /// When it was made.
    pub time: Timestamp,
}

/// Selects the verdicts of a list.
#[derive(Clone, Copy, Debug, Default)]
pub struct VerdictFilter {
    /// Only this state.
    pub state: Option<State>,
    /// Only those with this flag.
    pub flag: Option<Flag>,
    /// Only those that need attention.
    pub attention: bool,
    /// Only those that stand before this position in the log.
    pub before: Option<u64>,
    /// Largest number of verdicts.
    pub limit: usize,
}

/// A page of a list of verdicts.
#[derive(Clone, Debug, Default)]
pub struct VerdictPage {
    /// Newest first.
    pub verdicts: Vec<VerdictView>,
    /// Whether the filter stopped before it had found enough. The next page continues.
    pub truncated: bool,
    /// The next page has `before` set to this. `None`: this is the last one.
    pub next: Option<u64>,
}

/// The evidence about a slot.
#[derive(Clone, Debug)]
pub struct SlotResults {
    /// Results with their leaves and exact bytes, in the order of the log.
    pub results: Vec<(u64, FeedItem, Arc<VerifiedStatement>)>,
    /// Commitments to a result in the slot, in the order of the log.
    pub commitments: Vec<FeedItem>,
    /// Checks that confirm results in the slot, in the order of the log.
    pub checks: Vec<FeedItem>,
    /// Declarations about the slot, in the order of the log.
    pub declarations: Vec<Arc<VerifiedDeclaration>>,
    /// Exact bytes of the outside results about files of the slot.
    pub outside: Vec<Vec<u8>>,
    /// Equivocation proofs against operators with a result in the slot.
    pub equivocations: Vec<EquivocationProof>,
    /// Size of the log that was read.
    pub log_size: u64,
}

/// A node in the list of its operator.
#[derive(Clone, Debug)]
pub struct NodeSummary {
    /// The node.
    pub node: NodeId,
    /// Number of entries in its feed.
    pub entries: u64,
    /// When the last entry was signed.
    pub last: Option<Timestamp>,
    /// Whether it signed two histories.
    pub equivocated: bool,
    /// End of its last certificate.
    pub certified_until: Timestamp,
}

impl SlotResults {
    /// The exact bytes of all declarations and outside results.
    pub fn declared(&self) -> impl Iterator<Item = &[u8]> {
        self.declarations.iter().map(|declared| declared.bytes()).chain(self.outside.iter().map(Vec::as_slice))
    }
}

impl Store {
    /// The artifact with this digest in `slot`. Without a slot: those in all slots, at most [`SLOTS_OF_A_DIGEST_MAX`]. A file that has
    /// had two names is found by each, and once.
    pub fn artifacts(&self, digest: Digest, slot: Option<&ArtifactSlot>) -> Result<Vec<ArtifactId>, StoreError> {
        if let Some(slot) = slot {
            let names = [slot.renamed(), Some(slot.clone()), slot.former()].into_iter().flatten();
            let found = names.map(|name| self.artifact(&ArtifactKey { digest, slot: SlotKey::of(&name) }));
            return found.filter_map(Result::transpose).take(1).collect();
        }
        let rows = self.index.scan(&rows::artifact_prefix(digest), Order::Ascending).take(SLOTS_OF_A_DIGEST_MAX);
        let mut found = Vec::new();
        for row in rows {
            let artifact = read_artifact(&row?.1)?;
            if !self.is_renamed(&artifact)? {
                found.push(artifact);
            }
        }
        Ok(found)
    }

    /// Whether there are results about the same file under the name that it has today. They count together there.
    fn is_renamed(&self, artifact: &ArtifactId) -> Result<bool, StoreError> {
        let Some(slot) = artifact.slot.renamed() else { return Ok(false) };
        Ok(self.index.contains(&rows::artifact(&ArtifactKey { digest: artifact.digest, slot: SlotKey::of(&slot) }))?)
    }

    /// Whether a digest is published in one slot only.
    pub fn is_sole(&self, digest: Digest) -> bool {
        self.index.scan(&rows::artifact_prefix(digest), Order::Ascending).take(2).count() == 1
    }

    /// The artifacts for which a result has this sum.
    pub fn artifacts_with_sum(&self, sum: quorate_proto::ModuleSum) -> Result<Vec<ArtifactId>, StoreError> {
        let rows = self.index.scan(&rows::sum_prefix(sum), Order::Ascending).take(SLOTS_OF_A_DIGEST_MAX);
        rows.map(|row| Ok(self.artifact(&rows::artifact_of_sum(&row?.0)?)?.ok_or(IndexError::Row("sum"))?)).collect()
    }

    /// The files of a release, or of all releases of a package, and whether there may be more. A package URL without qualifiers stands
    /// for all registries, one with qualifiers for itself only. A Go module in lower case stands for its path in any case.
    pub fn artifacts_of(&self, package: &Purl, limit: usize, budget: &Budget) -> Result<(Vec<ArtifactId>, bool), StoreError> {
        let (mut found, is_meant) = (Vec::new(), is_meant_by(package));
        for row in self.index.scan(&rows::package_prefix(package), Order::Ascending) {
            if found.len() == limit || !budget.spend() {
                return Ok((found, true));
            }
            found.extend(self.artifact_in_row(&row?.0, &is_meant)?);
        }
        Ok((found, false))
    }

    /// Lists the releases among [`Self::artifacts_of`] a package, and whether there may be more. Only one file of each is read, because a
    /// release can have dozens of wheels.
    pub(crate) fn rebuilt_releases_of(&self, package: &Purl, limit: usize) -> Result<(Vec<Purl>, bool), StoreError> {
        let (prefix, is_meant) = (rows::package_prefix(package), is_meant_by(package));
        let (mut found, mut found_prefix) = (Vec::new(), None);
        for row in self.index.scan(&prefix, Order::Ascending) {
            let (key, _) = row?;
            if found_prefix.as_ref().is_some_and(|prefix: &Vec<u8>| key.starts_with(prefix)) {
                continue;
            }
            if found.len() == limit {
                return Ok((found, true));
            }
            if let Some(artifact) = self.artifact_in_row(&key, &is_meant)? {
                found_prefix = Some(rows::package_prefix(&artifact.slot.package));
                found.push(artifact.slot.package);
            }
        }
        Ok((found, false))
    }

    /// Lists the files of a package with a verdict that needs attention, the latest verdict first.
    pub(crate) fn files_needing_attention(&self, package: &Purl) -> Result<Vec<ArtifactId>, StoreError> {
        let (mut found, is_meant) = (Vec::new(), is_meant_by(package));
        for row in self.index.scan(&rows::package_prefix(package), Order::Ascending) {
            let (key, _) = row?;
            if let Some(verdict) = self.verdict_row(&rows::artifact_of_package(&key)?)?.filter(VerdictRow::needs_attention) {
                found.extend(self.artifact_in_row(&key, &is_meant)?.map(|artifact| (verdict.leaf, artifact)));
            }
        }
        found.sort_unstable();
        Ok(found.into_iter().rev().map(|(_, file)| file).collect())
    }

    /// Returns the artifact that a package's row names, unless it is not meant or has a newer name.
    fn artifact_in_row(&self, key: &[u8], is_meant: impl Fn(&ArtifactSlot) -> bool) -> Result<Option<ArtifactId>, StoreError> {
        let artifact = self.artifact(&rows::artifact_of_package(key)?)?.ok_or(IndexError::Row("package"))?;
        Ok((is_meant(&artifact.slot) && !self.is_renamed(&artifact)?).then_some(artifact))
    }

    pub(super) fn artifact(&self, key: &ArtifactKey) -> Result<Option<ArtifactId>, StoreError> {
        self.index.get(&rows::artifact(key))?.map(|value| read_artifact(&value)).transpose()
    }

    /// The verdict in force, if there is one.
    pub fn verdict(&self, artifact: &ArtifactId) -> Result<Option<VerdictView>, StoreError> {
        match self.verdict_row(&ArtifactKey::of(artifact))? {
            Some(row) if self.is_published(row.leaf) => self.verdict_at(row.leaf).map(Some),
            Some(row) if self.objects.rules().late_verdict == LateVerdict::Unavailable => Err(StoreError::Unpublished(row.leaf)),
            _ => Ok(None),
        }
    }

    /// Waits until a leaf is published, which takes milliseconds after its commit. Without this a verdict that is being replaced would
    /// be missing for that time. Returns false if it takes too long.
    pub(super) fn is_published(&self, leaf: u64) -> bool {
        (0..self.objects.rules().publication_wait_ms).any(|wait| {
            if wait > 0 {
                std::thread::sleep(Duration::from_millis(1));
            }
            leaf < self.log().published().head.size
        })
    }

    pub(crate) fn verdict_row(&self, artifact: &ArtifactKey) -> Result<Option<VerdictRow>, StoreError> {
        let row = self.index.get(&rows::verdict(artifact))?;
        Ok(row.map(|value| VerdictRow::read(&value)).transpose()?)
    }

    pub(crate) fn verdict_at(&self, leaf: u64) -> Result<VerdictView, StoreError> {
        let envelope = self.leaf(leaf)?;
        let statement: Statement<VerdictSummary> = leaf::verdict(&envelope)?;
        let summary = statement.predicate;
        Ok(VerdictView { verdict: summary.verdict, envelope, log_index: leaf, log_size: summary.log_size, time: summary.time_verified })
    }

    /// The slots with a verdict that waits for the end of a grace time, each with that end.
    pub(crate) fn grace_times(&self) -> Result<Vec<(SlotKey, Timestamp)>, StoreError> {
        let mut found = Vec::new();
        for row in self.index.scan(rows::GRACE_PREFIX, Order::Ascending) {
            let verdict = self.verdict_at(rows::listed_leaf(&row?.0)?)?.verdict;
            found.extend(verdict.grace_until.map(|end| (SlotKey::of(&verdict.artifact.slot), end)));
        }
        Ok(found)
    }

    /// The published verdicts that wait for the end of a grace time, newest first.
    pub(crate) fn in_grace(&self, count_max: usize) -> Result<Vec<VerdictView>, StoreError> {
        let (size, mut found) = (self.log().published().head.size, Vec::new());
        for row in self.index.scan(rows::GRACE_PREFIX, Order::Ascending).take(count_max) {
            let leaf = rows::listed_leaf(&row?.0)?;
            if leaf < size {
                found.push(self.verdict_at(leaf)?);
            }
        }
        Ok(found)
    }

    /// Lists verdicts, newest first. Complexity: O(limit) without a filter, else up to [`FILTERED_MAX`] rows.
    pub fn verdicts(&self, filter: &VerdictFilter) -> Result<VerdictPage, StoreError> {
        let prefix = if filter.attention { rows::ATTENTION_PREFIX } else { rows::LISTING_PREFIX };
        let size = self.log().published().head.size;
        let newest = filter.before.unwrap_or(u64::MAX).min(size);
        let from = newest.checked_sub(1).map(|leaf| rows::listing(prefix, leaf));
        let Some(from) = from else { return Ok(VerdictPage::default()) };
        let mut page = VerdictPage::default();
        let end = [prefix, &[0xff; 9]].concat();
        for (seen, row) in self.index.range(from, end, Order::Ascending).enumerate() {
            let (key, value) = row?;
            let (_, state, flags) = rows::read_listing(&value)?;
            let leaf = rows::listed_leaf(&key)?;
            if page.verdicts.len() == filter.limit || seen == FILTERED_MAX {
                page.next = Some(leaf + 1);
                page.truncated = seen == FILTERED_MAX;
                break;
            }
            let flag_holds = filter.flag.is_none_or(|flag| flags & rows::flag_bit(flag) != 0);
            if flag_holds && filter.state.is_none_or(|wanted| wanted == state) {
                let view = self.verdict_at(leaf)?;
                if !self.is_renamed(&view.verdict.artifact)? {
                    page.verdicts.push(view);
                }
            }
        }
        Ok(page)
    }

    /// The evidence that counts in a slot, stands in the log before `log_size` and is within its operators' shares.
    pub fn results(&self, slot: &ArtifactSlot, log_size: u64) -> Result<SlotResults, StoreError> {
        let slots = SlotKey::counted_in(slot);
        let mut results = Vec::new();
        for (leaf, certificate) in self.slot_rows(&slots, Kind::Result, log_size)? {
            results.push((leaf, self.item(leaf, certificate)?, self.statement(leaf, certificate)?));
        }
        let here = |proof: &&EquivocationProof| results.iter().any(|(_, _, statement)| statement.operator() == proof.operator());
        let equivocations = self.equivocations().iter().filter(here).cloned().collect();
        let items = |kind| {
            let rows = self.slot_rows(&slots, kind, log_size)?.into_iter();
            rows.map(|(leaf, certificate)| self.item(leaf, certificate)).collect::<Result<Vec<_>, _>>()
        };
        let (commitments, checks) = (items(Kind::Commitment)?, items(Kind::Check)?);
        let declarations = if self.declarations().is_empty() {
            Vec::new()
        } else {
            let statements = results.iter().map(|(_, _, statement)| statement.as_ref());
            self.declared(slot, statements, &self.commitments(&slots, log_size)?, &self.checks(&slots, log_size)?, log_size)
        };
        let outside = self.attestations(&self.outside_about(slot, results.iter().map(|(_, _, one)| one.as_ref()), log_size))?;
        Ok(SlotResults { results, commitments, checks, declarations, outside, equivocations, log_size })
    }

    /// The commitments to results in these slots that stand in the log before `log_size`.
    pub(crate) fn commitments(&self, slots: &[SlotKey], log_size: u64) -> Result<Vec<Arc<VerifiedCommitment>>, StoreError> {
        let rows = self.slot_rows(slots, Kind::Commitment, log_size)?.into_iter();
        rows.filter_map(|(leaf, certificate)| self.commitment(leaf, certificate).transpose()).collect()
    }

    /// The checks that confirm results in these slots and stand in the log before `log_size`.
    pub(crate) fn checks(&self, slots: &[SlotKey], log_size: u64) -> Result<Vec<Arc<VerifiedCheck>>, StoreError> {
        let rows = self.slot_rows(slots, Kind::Check, log_size)?.into_iter();
        rows.filter_map(|(leaf, certificate)| self.check(leaf, certificate).transpose()).collect()
    }

    /// The entries of a kind in some slots before `log_size`, as leaf and certificate leaf, in the order of the log. Complexity: one
    /// index row for each operator and slot.
    pub(crate) fn slot_rows(&self, slots: &[SlotKey], kind: Kind, log_size: u64) -> Result<Vec<(u64, u64)>, StoreError> {
        let mut found = Vec::new();
        for slot in slots {
            for row in self.index.scan(&rows::shares_prefix(*slot, kind), Order::Ascending) {
                found.extend(ShareRow::read(&row?.1)?.leaves(kind).filter(|(leaf, _)| *leaf < log_size));
            }
        }
        found.sort_unstable();
        Ok(found)
    }

    fn commitment(&self, leaf: u64, certificate: u64) -> Result<Option<Arc<VerifiedCommitment>>, StoreError> {
        self.kept(&self.commitments, [leaf, certificate], |entry| match entry {
            VerifiedEntry::Commitment(commitment) => Some(commitment),
            _ => None,
        })
    }

    fn check(&self, leaf: u64, certificate: u64) -> Result<Option<Arc<VerifiedCheck>>, StoreError> {
        self.kept(&self.checks, [leaf, certificate], |entry| match entry {
            VerifiedEntry::Check(check) => Some(check),
            _ => None,
        })
    }

    /// An entry by its leaf and certificate leaf. It comes from the cache, or is read and verified. `None`: it is of another kind.
    fn kept<T>(
        &self,
        cache: &Bounded<u64, Arc<T>>,
        [leaf, certificate]: [u64; 2],
        of_kind: impl FnOnce(VerifiedEntry) -> Option<Arc<T>>,
    ) -> Result<Option<Arc<T>>, StoreError> {
        if let Some(entry) = cache.get(&leaf) {
            return Ok(Some(entry));
        }
        let entry = of_kind(self.entry(leaf, certificate)?);
        if let Some(entry) = &entry {
            cache.put(leaf, Arc::clone(entry));
        }
        Ok(entry)
    }

    fn entry(&self, leaf: u64, certificate: u64) -> Result<VerifiedEntry, StoreError> {
        let certificate = self.certificate(certificate)?;
        let entry = leaf::entry(&self.leaf(leaf)?, &certificate, self.signatures.get(&leaf))?;
        self.signatures.put(leaf, entry.signature());
        Ok(entry)
    }

    /// A result by its leaf and certificate leaf. It comes from the cache, or is read and verified.
    pub(crate) fn statement(&self, leaf: u64, certificate: u64) -> Result<Arc<VerifiedStatement>, StoreError> {
        let statement = self.kept(&self.statements, [leaf, certificate], |entry| match entry {
            VerifiedEntry::Result(statement) => Some(statement),
            _ => None,
        })?;
        Ok(statement.ok_or(IndexError::Row("share"))?)
    }

    /// The position of an entry in its feed. `None` for the second history of a node.
    fn feed_row_of(&self, leaf: u64, bytes: &[u8]) -> Result<Option<FeedRow>, StoreError> {
        let position = leaf::unverified_entry(bytes)?.position();
        Ok(self.feed_row(position.node, position.sequence)?.filter(|row| row.leaf == leaf))
    }

    /// The slot whose verdicts a node's entry changes: that of a result, or of a check that confirms one.
    pub(super) fn slot_of_entry(&self, leaf: u64) -> Result<Option<SlotKey>, StoreError> {
        if let Some(statement) = self.statements.get(&leaf) {
            return Ok(Some(SlotKey::of(&statement.artifact().slot)));
        }
        let bytes = self.leaf(leaf)?;
        let (leaf::Leaf::Result(_) | leaf::Leaf::Check(_)) = leaf::Leaf::read(&bytes)? else { return Ok(None) };
        if self.feed_row_of(leaf, &bytes)?.is_none() {
            return Ok(None);
        }
        Ok(match leaf::unverified_entry(&bytes)? {
            EntryStatement::Result(statement) => Some(SlotKey::of(&statement.artifact().slot)),
            EntryStatement::Check(statement) => {
                Some(statement.predicate).filter(|check| check.agreement.confirms()).map(|c| SlotKey::of(&c.slot()))
            }
            EntryStatement::Commitment(_) => None,
        })
    }

    /// A certificate by its leaf. It comes from the cache, or is read and verified.
    pub(super) fn certificate(&self, leaf: u64) -> Result<Arc<VerifiedCertificate>, StoreError> {
        if let Some(certificate) = self.certificates.get(&leaf) {
            return Ok(certificate);
        }
        let certificate = Arc::new(leaf::certificate(&self.leaf(leaf)?)?);
        self.certificates.put(leaf, Arc::clone(&certificate));
        Ok(certificate)
    }

    /// The exact bytes of an entry and its certificate.
    pub(crate) fn item(&self, leaf: u64, certificate: u64) -> Result<FeedItem, StoreError> {
        Ok(FeedItem { certificate: self.leaf(certificate)?, envelope: self.leaf(leaf)? })
    }

    pub(super) fn leaf(&self, index: u64) -> Result<Vec<u8>, StoreError> {
        self.reader.leaf(index).map_err(StoreError::io("reading a leaf"))
    }

    /// The end of each node's feed. A node that has signed only comparisons has no feed.
    pub fn heads(&self) -> Result<Vec<(NodeId, FeedHead)>, StoreError> {
        let rows = self.index.scan(rows::NODE_PREFIX, Order::Ascending).map(|row| {
            let (key, value) = row?;
            Ok((rows::node_at_end(&key)?, NodeRow::read(&value)?.head))
        });
        rows.filter(|row: &Result<(_, FeedHead), _>| !row.as_ref().is_ok_and(|(_, head)| head.next() == 0)).collect()
    }

    /// Consecutive entries of a feed, up to `bytes_max` in total.
    pub fn entries(&self, node: NodeId, from: u64, bytes_max: usize) -> Result<Vec<FeedItem>, StoreError> {
        /// Room for the lengths and tags of protobuf.
        const FRAMING_BYTES: usize = 16;
        let (mut items, mut bytes) = (Vec::new(), 0);
        let size = self.log().published().head.size;
        for sequence in from.. {
            let Some(row) = self.feed_row(node, sequence)?.filter(|row| row.leaf < size && row.certificate < size) else { break };
            let item = self.item(row.leaf, row.certificate)?;
            bytes += item.certificate.len() + item.envelope.len() + FRAMING_BYTES;
            if bytes > bytes_max {
                break;
            }
            items.push(item);
        }
        Ok(items)
    }

    pub(super) fn feed_row(&self, node: NodeId, sequence: u64) -> Result<Option<FeedRow>, StoreError> {
        let chunk = self.index.get(&rows::feed_chunk(node, sequence))?;
        Ok(chunk.and_then(|chunk| FeedRow::read(&chunk, sequence)))
    }

    /// The proof that an entry of a feed is in the log of the served checkpoint. `None`: it is not.
    pub fn entry_proof(&self, node: NodeId, sequence: u64) -> Result<Option<TlogProof>, StoreError> {
        self.feed_row(node, sequence)?.map_or(Ok(None), |row| self.proof(row.leaf))
    }

    /// The nodes with a certificate of an operator.
    pub fn nodes_of(&self, operator: OperatorId) -> Result<Vec<NodeSummary>, StoreError> {
        let mut nodes = Vec::new();
        for row in self.index.scan(&rows::operator_prefix(operator), Order::Ascending) {
            let node = rows::node_at_end(&row?.0)?;
            if let Some(value) = self.index.get(&rows::node(node))? {
                nodes.push(self.node_summary(node, &NodeRow::read(&value)?)?);
            }
        }
        Ok(nodes)
    }

    fn node_summary(&self, node: NodeId, row: &NodeRow) -> Result<NodeSummary, StoreError> {
        let entries = row.head.next();
        let last = match entries.checked_sub(1).map(|sequence| self.feed_row(node, sequence)).transpose()?.flatten() {
            Some(last) => Some(self.entry(last.leaf, last.certificate)?.signed_at()),
            None => None,
        };
        let certified_until = self.certificate(row.certificate)?.not_after();
        Ok(NodeSummary { node, entries, last, equivocated: row.equivocated, certified_until })
    }

    /// The proof that a leaf is in the log of the served checkpoint. `None`: it came later.
    pub fn proof(&self, leaf: u64) -> Result<Option<TlogProof>, StoreError> {
        self.proof_with(leaf, &[])
    }

    /// The same, with the proofs of earlier leaves in it.
    pub(crate) fn proof_with(&self, leaf: u64, earlier: &[u64]) -> Result<Option<TlogProof>, StoreError> {
        let published = self.log().shown();
        if leaf >= published.head.size {
            return Ok(None);
        }
        let proving = |error: String| StoreError::Io { activity: "proving a leaf", source: io::Error::other(error) };
        let view = TreeView::new(published.head, self.log()).map_err(|error| proving(error.to_string()))?;
        let (_, inclusion) = view.inclusion(leaf).map_err(|error| proving(error.to_string()))?;
        let note = SignedNote::parse(&published.note).map_err(|error| proving(error.to_string()))?;
        let earlier = earlier.iter().map(|leaf| view.inclusion(*leaf).map_err(|error| proving(error.to_string())));
        let earlier = earlier.collect::<Result<Vec<_>, _>>()?;
        TlogProof::new(inclusion, note).map(|proof| Some(proof.with_further(&earlier))).map_err(|error| proving(error.to_string()))
    }
}

pub(super) fn read_artifact(value: &[u8]) -> Result<ArtifactId, StoreError> {
    serde_json::from_slice(value).map_err(|_| IndexError::Row("artifact").into())
}

/// Returns a test of whether a file belongs to `package`, as [`Store::artifacts_of`] defines that.
fn is_meant_by(package: &Purl) -> impl Fn(&ArtifactSlot) -> bool {
    let name = rows::unqualified(package);
    let is_qualified = name != package.to_string();
    let is_module = package.kind() == Some(quorate_proto::PackageType::Golang);
    move |slot| {
        let found = if package.version().is_none() { &slot.package.without_version() } else { &slot.package };
        if is_qualified {
            slot.is_of(package)
        } else {
            rows::unqualified(found) == name || (is_module && rows::unqualified(&found.folded()) == name)
        }
    }
}
