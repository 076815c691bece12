//! Reads a log from its first entry, rebuilds its tree, and checks that each verdict follows from the results before
//! it.
//!
//! `docs/spec/storage.md`, section "Leaves", says which entries are tallied and which prove an
//! equivocation. Only the order of entries is taken from the log; the rest is verified.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::sync::Arc;

use quorate_proto::certificate::{CERTIFICATE_BYTES_MAX, NodeCertificate, VerifiedCertificate};
use quorate_proto::commitment::Commitment;
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::drill::{Drill, VerifiedDrill};
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::VerifiedEntry;
use quorate_proto::feed::EquivocationProof;
use quorate_proto::network::POLICY_MAGIC;
use quorate_proto::outside::OutsideResult;
use quorate_proto::result::RebuildResult;
use quorate_proto::source_comparison::ComparisonAttestation;
use quorate_proto::statement::{Predicate as _, Statement, predicate_type};
use quorate_proto::verified::FeedItem;
use quorate_proto::witness_check::WitnessCheck;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, NodeId, OperatorId, Timestamp};
use quorate_tally::drills::{self, Drilled, Void};
use quorate_tally::record::{Ownership, Record, owners};
use quorate_tally::{ENGINE, Mark, Policy, TallyVersion, Verdict, VerdictSummary};
use quorate_tlog::bundle::ENTRY_BYTES_MAX;
use quorate_tlog::tree::TreeFull;
use quorate_tlog::{Entry as LogEntry, MemoryTiles, Tree, TreeHead, VerifierKey};

use super::overdue::{OverdueCandidates, ReadLog};
use super::parsed::{Certificates, Content, NodeEntry, ParsedEntry};
use super::recompute::{SlotMarks, TallyInputs, contradiction};
use super::rules::RulesInUse;
use super::store::{EntryStore, FeedEntry, Feeds, SlotId};
use super::timing::{self, Delay, LastVerdict, LastVerdicts};
use super::trigger::Scope;

/// The part of a log that was read, and what was found in it.
pub(super) struct Audit {
    /// The log's key. It signs drills too.
    key: VerifierKey,
    tree: Tree,
    tiles: MemoryTiles,
    /// The current certificate of each node, by the key id that its envelopes name.
    certificates: Certificates,
    /// The logged entries of each node's feed.
    feeds: Feeds,
    store: EntryStore,
    inputs: TallyInputs,
    /// Marks by slot. Removed when an entry about the slot arrives.
    marked: HashMap<SlotId, SlotMarks>,
    /// The last verdict on each artifact.
    verdicts: LastVerdicts,
    /// Slots with results that may be newer than their verdicts.
    unconsidered: BTreeSet<SlotId>,
    /// Verdicts that may be overdue for another reason than a new result.
    candidates: OverdueCandidates,
    /// Operators with at least one vote graded better than `follower`, which proves that it was not copied.
    owners: BTreeSet<OperatorId>,
    pub(super) rules: RulesInUse,
    /// Numbers of results and verdicts that were read.
    pub(super) counts: Counts,
    /// Violations, each with the index of its entry.
    pub(super) findings: Vec<(u64, String)>,
}

/// An opened drill, and what it shows.
pub(super) type DrillOutcome<'a> = (&'a drills::Opened, Result<Drilled, Void>);

/// An error that ends the audit. Violations in the log are findings instead.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AuditError {
    /// The log has more entries than a tree can hold.
    #[error("the log has more entries than a tree can hold")]
    Full(#[from] TreeFull),
    /// The temporary file failed.
    #[error("storing entries in a temporary file")]
    Storage(#[from] io::Error),
}

/// The reason for not accepting an entry.
enum EntryError {
    /// The entry violates a rule of the log.
    Finding(String),
    /// An earlier entry cannot be read back, so this one cannot be judged.
    Storage(io::Error),
}

/// Numbers of entries that were read, by kind.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counts {
    pub(super) results: u64,
    pub(super) comparisons: u64,
    pub(super) verdicts: u64,
    pub(super) other_engines: u64,
    /// Part of `other_engines`: verdicts whose rules are newer than this program's, or unknown.
    pub(super) unknown_engines: u64,
}

impl From<String> for EntryError {
    fn from(content: String) -> Self {
        Self::Finding(content)
    }
}

impl From<&str> for EntryError {
    fn from(content: &str) -> Self {
        Self::Finding(content.to_owned())
    }
}

impl From<io::Error> for EntryError {
    fn from(error: io::Error) -> Self {
        Self::Storage(error)
    }
}

impl Audit {
    /// Begins the audit of the log with this key.
    pub(super) fn new(key: VerifierKey) -> io::Result<Self> {
        Ok(Self {
            key,
            tree: Tree::default(),
            tiles: MemoryTiles::default(),
            certificates: Certificates::new(),
            feeds: Feeds::new(),
            store: EntryStore::new()?,
            inputs: TallyInputs::default(),
            marked: HashMap::new(),
            verdicts: LastVerdicts::new(),
            unconsidered: BTreeSet::new(),
            candidates: OverdueCandidates::default(),
            owners: BTreeSet::new(),
            rules: RulesInUse::default(),
            counts: Counts::default(),
            findings: Vec::new(),
        })
    }

    pub(super) fn size(&self) -> u64 {
        self.tree.size()
    }

    /// The digest of the logged entry with this sequence number. Of two, the first one.
    pub(super) fn at(&self, node: NodeId, sequence: u64) -> Option<Digest> {
        Some(self.feeds.get(&node)?.get(&sequence)?.digest)
    }

    /// The sequence numbers of a node's logged entries, in order.
    pub(super) fn sequences(&self, node: NodeId) -> impl Iterator<Item = u64> {
        self.feeds.get(&node).into_iter().flat_map(BTreeMap::keys).copied()
    }

    pub(super) fn head(&self) -> TreeHead {
        self.tree.head()
    }

    pub(super) fn tiles(&self) -> &MemoryTiles {
        &self.tiles
    }

    /// Sets this machine's time. No entry may be from a later time.
    pub(super) fn now_is(&mut self, now: Timestamp) {
        self.inputs.times.now = Some(now);
    }

    /// Reads the next entries. After an error the counts are too high: continue with a new audit.
    pub(super) fn take(&mut self, entries: &[LogEntry]) -> Result<(), AuditError> {
        let first = self.size();
        let opened = ParsedEntry::all(entries, &self.certificates);
        // Invalid entries are added as well, since the root hash covers them.
        let appended = self.tree.append(&opened.iter().map(|entry| entry.hash).collect::<Vec<_>>())?;
        self.tree = appended.tree;
        self.tiles.0.extend(appended.tiles.into_iter().map(|tile| (tile.path, tile.bytes)));
        for (leaf, entry) in (first..).zip(opened) {
            match self.entry(leaf, entry) {
                Ok(()) => {}
                Err(EntryError::Finding(content)) => self.findings.push((leaf, content)),
                Err(EntryError::Storage(error)) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn entry(&mut self, leaf: u64, opened: ParsedEntry<'_>) -> Result<(), EntryError> {
        let bytes = opened.bytes;
        if let Some(policy) = bytes.strip_prefix(POLICY_MAGIC) {
            let text = std::str::from_utf8(policy).map_err(|error| error.to_string())?;
            let policy = Policy::parse(text).map_err(|error| error.to_string())?;
            self.inputs.in_force = Some(policy.digest());
            self.inputs.policies.insert(policy.digest(), policy);
            return Ok(());
        }
        // Entries are parsed in batches. An earlier entry of this batch may have brought a new certificate.
        let content = if opened.content.stands_by(&self.certificates) { opened.content } else { Content::read(bytes, &self.certificates) };
        match content {
            Content::NodeEntry(NodeEntry { certificate, entry, .. }) => {
                self.feed_entry(leaf, bytes, certificate, entry.map_err(|error| error.to_string())?)
            }
            Content::Comparison { verified, .. } => {
                verified.map_err(|error| format!("a comparison that is not valid: {error}"))?;
                self.counts.comparisons += 1;
                Ok(())
            }
            Content::Verdict(summary) => self.verdict(leaf, *summary.map_err(|error| error.to_string())?),
            Content::Other => Ok(self.other_entry(leaf, bytes)?),
        }
    }

    /// Reads certificates, drills, declarations and outside results: everything but known nodes' entries and verdicts.
    fn other_entry(&mut self, leaf: u64, bytes: &[u8]) -> Result<(), String> {
        if OutsideResult::is_meant(bytes) {
            return self.outside_result(leaf, bytes);
        }
        let envelope = Envelope::parse(bytes, ENTRY_BYTES_MAX).map_err(|error| error.to_string())?;
        let kind = predicate_type(envelope.payload()).map_err(|error| error.to_string())?;
        if kind == NodeCertificate::TYPE {
            self.certificate(bytes)
        // An entry of a known node would not have come here.
        } else if [RebuildResult::TYPE, Commitment::TYPE, WitnessCheck::TYPE].contains(&kind.as_str()) {
            Err("a feed entry whose node has no certificate in the log before it".to_owned())
        } else if kind == ComparisonAttestation::TYPE {
            Err("a comparison whose node has no certificate in the log before it".to_owned())
        } else if kind == Drill::TYPE {
            self.drill(leaf, bytes)
        } else if Declaration::is_type(&kind) {
            let declared = VerifiedDeclaration::verify(bytes).map_err(|error| format!("{:#}", anyhow::Error::from(error)))?;
            self.declaration(leaf, declared);
            Ok(())
        } else {
            Err("an entry of an unknown kind".to_owned())
        }
    }

    fn certificate(&mut self, bytes: &[u8]) -> Result<(), String> {
        let envelope = Envelope::parse(bytes, CERTIFICATE_BYTES_MAX).map_err(|error| error.to_string())?;
        let statement = Statement::<NodeCertificate>::parse(envelope.payload()).map_err(|error| error.to_string())?;
        // A log may contain certificates of any operator. The policy of each verdict decides who counts.
        let named = BTreeSet::from([statement.predicate.operator]);
        let certificate = VerifiedCertificate::verify(bytes, &named).map_err(|error| error.to_string())?;
        self.certificates.insert(certificate.node_key_id(), Arc::new(certificate));
        Ok(())
    }

    fn feed_entry(
        &mut self,
        leaf: u64,
        bytes: &[u8],
        certificate: Arc<VerifiedCertificate>,
        entry: VerifiedEntry,
    ) -> Result<(), EntryError> {
        self.counts.results += u64::from(entry.result().is_some());
        self.inputs.times.signed(leaf, entry.signed_at());
        let (digest, position, is_result) = (entry.digest(), entry.position(), entry.result().is_some());
        let feed = self.feeds.entry(position.node).or_default();
        let end = feed.last_key_value().map(|(sequence, place)| (*sequence, place.digest)).unzip();
        // Compared before the entry is added, which would change the end of the feed.
        let follows = end == (position.sequence.checked_sub(1), position.previous);
        let place = match feed.entry(position.sequence) {
            Entry::Occupied(held) if held.get().digest == digest => return Err("a duplicate of an earlier entry".into()),
            Entry::Occupied(held) => {
                let operators = BTreeSet::from([certificate.operator()]);
                let new = FeedItem { certificate: certificate.bytes().to_vec(), envelope: bytes.to_vec() };
                let held = self.store.item(held.get().entry)?;
                // Two envelopes with one sequence number: the node has signed two histories.
                let proof = EquivocationProof::verify(held, new, &operators).map_err(|error| error.to_string())?;
                let about = Scope::Signer { operator: proof.operator(), node: None, since: 0 };
                self.candidates.triggers.add(leaf, about, self.inputs.times.now);
                // This is the operator's fault and not the log's, so it is not a finding.
                self.inputs.proofs.push((leaf, proof));
                return Ok(());
            }
            Entry::Vacant(place) => place,
        };
        let (entry, slot) = self.store.take(leaf, bytes, certificate, entry)?;
        place.insert(FeedEntry { digest, entry });
        if is_result {
            self.unconsidered.insert(slot);
        }
        self.marked.remove(&slot);
        if follows {
            Ok(())
        } else {
            Err(format!("entry {} of {} does not follow the previous entry of its feed", position.sequence, position.node).into())
        }
    }

    fn drill(&mut self, leaf: u64, bytes: &[u8]) -> Result<(), String> {
        let key = NodeId::from_bytes(*self.key.public()).map_err(|error| error.to_string())?;
        let drill =
            VerifiedDrill::verify(bytes, &key, self.key.name().as_str()).map_err(|error| format!("{:#}", anyhow::Error::from(error)))?;
        if let Some(slot) = self.inputs.drills.take(leaf, &drill) {
            self.marked.remove(&self.store.slot(&slot));
            self.candidates.triggers.add(leaf, Scope::Slot(slot), self.inputs.times.now);
        }
        Ok(())
    }

    fn declaration(&mut self, leaf: u64, declared: VerifiedDeclaration) {
        // A declaration that no policy accepts can change no verdict.
        let is_accepted = self.inputs.policies.values().any(|policy| policy.hears(declared.declaration()));
        if let Some(about) = Scope::of(&self.inputs.declarations, &declared).filter(|_| is_accepted) {
            self.candidates.triggers.add(leaf, about, self.inputs.times.now);
            if let Declaration::Vouch(vouch) = declared.declaration() {
                self.candidates.triggers.add_end(vouch.until, vouch.digest);
            }
        }
        self.inputs.declarations.take(leaf, Arc::new(declared));
    }

    fn outside_result(&mut self, leaf: u64, bytes: &[u8]) -> Result<(), String> {
        let result = OutsideResult::verify(bytes).map_err(|error| error.to_string())?;
        // A rebuilder that no policy lists can change no verdict.
        if self.inputs.policies.values().any(|policy| policy.rebuilder(result.rebuilder()).is_some()) {
            self.candidates.triggers.add(leaf, Scope::File(result.digest()), self.inputs.times.now);
        }
        self.inputs.outside.take(leaf, result);
        Ok(())
    }

    fn verdict(&mut self, leaf: u64, summary: VerdictSummary) -> Result<(), EntryError> {
        self.counts.verdicts += 1;
        // A verdict proves only that the entries before it existed, whatever size it names.
        self.candidates.triggers.considered(summary.log_size.min(leaf), summary.time_verified);
        let verdict = summary.verdict;
        let slot = self.store.slot(&verdict.artifact.slot);
        // Before the rules are compared: verdicts by other rules belong to the history as well.
        self.inputs.packages.take(leaf, slot, &verdict);
        if TallyVersion::named(&verdict.engine).is_none() {
            return Ok(self.of_another_engine(&verdict.engine)?);
        }
        let policy = self.inputs.policies.get(&verdict.policy).ok_or("a verdict under a policy that is not in the log before it")?;
        if summary.log_size > leaf {
            return Err("a verdict that considers entries after itself".into());
        }
        self.rules.note(&verdict, policy);
        let counted = self.store.counted_in(slot)?;
        let by = |engine| self.inputs.recompute(&counted, policy, &verdict, summary.log_size, engine);
        // Nearly every verdict is the one that this release would log, so one tally is enough for it.
        if by(None) != verdict {
            let recomputed = by(TallyVersion::named(&verdict.engine));
            if recomputed != verdict {
                return Err(contradiction(&verdict, &recomputed).into());
            }
            self.rules.check(leaf, &verdict, |engine| by(Some(engine)))?;
        }
        let known = &self.inputs.declarations;
        let vouch_ends = verdict.declarations.iter().filter_map(|digest| known.at(known.leaf_of(digest)?)?.declaration().until());
        for end in vouch_ends.chain(verdict.grace_until) {
            self.candidates.triggers.add_end(end, verdict.artifact.digest);
        }
        self.owners.extend(owners(&verdict));
        let proofs = self.inputs.proofs_read(&verdict, summary.log_size);
        let last = LastVerdict { leaf, size: summary.log_size, as_of: verdict.as_of, policy: verdict.policy, proofs };
        let before = self.verdicts.insert((slot, verdict.artifact.digest), last);
        // The slot is done only if every artifact in it has a verdict that considers all results.
        let entries = self.store.entries(slot)?;
        let considers_all = |last: &LastVerdict| entries.results_since(last.size).next().is_none();
        if entries.artifacts().into_iter().all(|artifact| self.verdicts.get(&(slot, artifact.digest)).is_some_and(considers_all)) {
            self.unconsidered.remove(&slot);
        } else {
            self.unconsidered.insert(slot);
        }
        Ok(self.follows(&verdict, last, before)?)
    }

    /// Accepts verdicts of forgotten rules only before the first one by known rules. Otherwise a log could hide a
    /// false verdict behind rules that nobody can apply any more.
    fn of_another_engine(&mut self, engine: &str) -> Result<(), String> {
        // This verdict is already counted in `verdicts`, but not yet in `other_engines`.
        let made = self.counts.verdicts - self.counts.other_engines > 1;
        self.counts.other_engines += 1;
        match (timing::is_older(engine), made) {
            (true, true) => Err(format!("a verdict by the older rules `{}` after one by `{ENGINE}`", quorate_report::text::plain(engine))),
            (true, false) => Ok(()),
            (false, _) => {
                self.counts.unknown_engines += 1;
                Ok(())
            }
        }
    }

    /// Checks a verdict's order: it considers no less of the log than the one before it, and its time fits the entries.
    fn follows(&mut self, verdict: &Verdict, last: LastVerdict, before: Option<LastVerdict>) -> Result<(), String> {
        self.inputs.in_force = Some(verdict.policy);
        let file = || quorate_report::text::plain(verdict.artifact.slot.file.as_str());
        if let Some(before) = before.filter(|before| last.size < before.size) {
            return Err(format!("the verdict on {} considers less of the log than the one before it, entry {}", file(), before.leaf));
        }
        let fault = verdict.as_of.and_then(|as_of| self.inputs.times.contradict(as_of, last.size));
        fault.map_or(Ok(()), |fault| Err(format!("the verdict on {} {fault}", file())))
    }

    /// Witnesses saw the whole log that was read so far, by this time.
    pub(super) fn cosigned(&mut self, at: Timestamp) {
        self.candidates.triggers.cosigned(self.size(), at);
    }

    /// Artifacts whose verdict is overdue: it is missing, or results and other entries older than the grace period
    /// would change it.
    pub(super) fn overdue(&mut self, now: Timestamp) -> Result<BTreeSet<ArtifactId>, AuditError> {
        let Self { candidates, store, inputs, verdicts, feeds, .. } = self;
        let mut due = candidates.find(&mut ReadLog { store, inputs, verdicts, feeds }, now)?;
        let limits = candidates.limits(now);
        let mut waiting = BTreeSet::new();
        // Only slots with new results are searched. Those that are settled leave the list below.
        for slot in &self.unconsidered {
            let entries = self.store.entries(*slot)?;
            for artifact in entries.artifacts() {
                let lack = self.inputs.delay(entries, artifact, self.verdicts.get(&(*slot, artifact.digest)), limits);
                due.extend(lack.filter(|lack| *lack == Delay::Overdue).map(|_| artifact.clone()));
                if lack.is_some() {
                    waiting.insert(*slot);
                }
            }
        }
        self.unconsidered = waiting;
        Ok(due)
    }

    /// Operators that may have copied every result, each with its number of tasks.
    pub(super) fn followers(&self) -> Vec<(OperatorId, usize)> {
        let mut tasks: BTreeMap<OperatorId, usize> = BTreeMap::new();
        for operator in self.store.operators().flatten() {
            *tasks.entry(operator).or_default() += 1;
        }
        let owns = |operator: OperatorId| if self.owners.contains(&operator) { Ownership::Once } else { Ownership::Never };
        tasks.into_iter().filter(|(operator, tasks)| Record { tasks: *tasks, owns: owns(*operator) }.is_follower()).collect()
    }

    /// Every opened drill, and what it shows.
    pub(super) fn drills(&mut self) -> Result<Vec<DrillOutcome<'_>>, AuditError> {
        let Self { inputs, store, .. } = self;
        let all = inputs.drills.opened().map(|opened| {
            let slot = store.slot(&opened.artifact.slot);
            Ok((opened, opened.shows(store.entries(slot)?.results())))
        });
        all.collect()
    }

    /// Number of drills that are announced but not opened.
    pub(super) fn hidden_drills(&self) -> usize {
        self.inputs.drills.hidden().count()
    }

    /// Every mark that the log shows at the time `as_of`, by slot. Only slots with a commitment or a drill can have
    /// marks.
    pub(super) fn marks(&mut self, as_of: Timestamp) -> Result<Vec<(ArtifactSlot, Mark)>, AuditError> {
        let drilled: Vec<_> = self.inputs.drills.opened().map(|opened| self.store.slot(&opened.artifact.slot)).collect();
        let slots: BTreeSet<_> = self.store.committed().chain(drilled).collect();
        let mut found = Vec::new();
        for slot in slots {
            // Marks are cached, because computing them for all slots in each pass would take long.
            if !self.marked.get(&slot).is_some_and(|marked| marked.holds(as_of)) {
                let name = self.store.name(slot).clone();
                let marked = self.inputs.marked(&name, self.store.entries(slot)?, as_of);
                self.marked.insert(slot, marked);
            }
            let name = self.store.name(slot);
            found.extend(self.marked[&slot].marks.iter().map(|mark| (name.clone(), mark.clone())));
        }
        found.sort_by(|(one, _), (other, _)| one.cmp(other));
        Ok(found)
    }
}
