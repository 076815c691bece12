//! Tallies slots with new results, and signs and logs the verdicts that have changed.
//!
//! `quorate-tally` counts the votes. This module selects the evidence: everything about the slot in the log before one size. It
//! also makes sure that a restart loses no verdict.
//!
//! The modules below serve those who read verdicts: a [`filter`] selects them, `advisories` finds the advisories behind them, and
//! `row` is their short form. A [`drill`] tests the operators whose votes make a verdict.

pub(crate) mod advisories;
pub(crate) mod answer;
pub(crate) mod built_with;
mod clock;
pub mod drill;
pub mod filter;
pub(crate) mod release;
pub(crate) mod row;
pub(crate) mod taint;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::VerifiedCommitment;
use quorate_proto::feed::EquivocationProof;
use quorate_proto::outside::OutsideResult;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, Purl, SecretKey, Timestamp};
use quorate_tally::summary::VERDICT_ENVELOPE_BYTES_MAX;
use quorate_tally::{Circumstances, Confirmation, Drilled, Policy, State, Verdict, Verifier, marks, tally_as_of};
use quorate_traces::Span;

use self::clock::SteadyClock;
use crate::ingest::untallied::Untallied;
use crate::ingest::{Ingest, Round};
use crate::store::batch::MarkChanges;
use crate::store::leaf::content_of;
use crate::store::rows::{ArtifactKey, SlotKey};
use crate::store::{SignedVerdict, Store, StoreError};

/// Largest number of slots in a round. Their verdicts fit into one batch of the writer.
const ROUND_SLOTS_MAX: usize = 1_024;

/// Time limit of a round, and its limit while many items wait to be stored, which is more urgent. A number of slots alone would
/// not limit the time: one takes 30 to 3,000 µs, depending on its results and on whether they are in memory.
const ROUND: Duration = Duration::from_millis(100);
const BUSY_ROUND: Duration = Duration::from_millis(20);

/// Number of waiting slots from which on the tally uses all cores, unless an item waits to be stored. While results keep coming in,
/// a second thread would slow down their acknowledgement.
const SLOTS_FOR_ALL_CORES: usize = 64;

/// Longest time that the tally waits for a busy writer before a round. Results gather meanwhile, so one tally covers several.
/// Under constant load the tally takes about a thirtieth of a core.
const YIELD: Duration = Duration::from_millis(600);
const YIELD_STEP: Duration = Duration::from_millis(20);

/// Pause after a round that could not be logged.
const RETRY_AFTER: Duration = Duration::from_millis(200);

/// Policies of the log, if they differ from the current one only in their operators and advisories.
type EarlierPolicies = BTreeMap<Digest, Option<Policy>>;

/// The outcome of one round.
#[derive(Debug, Default)]
struct Tallied {
    /// Number of slots within the time limit.
    slots: usize,
    round: Round,
    /// Slots with the time when a vouch or a grace time in them ends, which can change their verdicts.
    ends: Vec<(SlotKey, Timestamp)>,
    /// Slots whose results count in another slot too, each with that one.
    renamed: BTreeMap<SlotKey, SlotKey>,
}

impl Tallied {
    fn add(&mut self, other: Self) {
        self.slots += other.slots;
        self.round.verdicts.extend(other.round.verdicts);
        self.round.marks.extend(other.round.marks);
        self.ends.extend(other.ends);
        self.renamed.extend(other.renamed);
    }
}

/// Tallies slots under a policy, and signs the verdicts.
pub struct Tallier {
    /// The policy.
    pub policy: Arc<Policy>,
    /// The key that signs verdicts.
    pub key: SecretKey,
    /// The URI that verdicts name as their verifier.
    pub id: String,
}

impl Tallier {
    /// Starts the tally's thread. It ends when `untallied` is stopped.
    pub fn start(self, ingest: Ingest, untallied: Arc<Untallied>) -> std::io::Result<thread::JoinHandle<()>> {
        thread::Builder::new().name("tally".to_owned()).spawn(move || self.run(&ingest, &untallied))
    }

    fn run(mut self, ingest: &Ingest, untallied: &Untallied) {
        let mut clock = SteadyClock::new(Instant::now(), SystemTime::now());
        while untallied.wait() {
            let waiting = Instant::now();
            while ingest.is_busy() && waiting.elapsed() < YIELD {
                thread::sleep(YIELD_STEP);
            }
            let Some(time) = clock.read(Instant::now(), SystemTime::now()) else {
                thread::sleep(RETRY_AFTER);
                continue;
            };
            self.policy = ingest.current_policy(&self.policy);
            let continued = untallied.continue_recount(|from, count| ingest.store().slots_with_verdicts(from, count));
            let mut slots = untallied.take(ROUND_SLOTS_MAX);
            // Read after the slots are taken. At an older size the tally could miss the result that put a slot into the queue.
            let size = ingest.store().log().published().head.size;
            let began = SystemTime::now();
            let logged = match continued.and_then(|()| self.round(ingest, &slots, size, time)) {
                Ok(tallied) => {
                    let decided = SystemTime::now();
                    untallied.mark(slots.split_off(tallied.slots));
                    tallied.ends.iter().for_each(|(slot, at)| untallied.later(*slot, *at));
                    let again = blind_to_history(&tallied.round.verdicts);
                    untallied.mark(slots.iter().filter(|(slot, _)| again.contains(slot)).copied());
                    untallied.mark(slots.iter().filter_map(|(slot, leaf)| Some((*tallied.renamed.get(slot)?, *leaf))));
                    let made: Vec<_> =
                        tallied.round.verdicts.iter().map(|made| (made.verdict.artifact.clone(), made.verdict.state)).collect();
                    // Asked after the size was read. So no verdict of these members considers entries from after a join's index.
                    let is_in_force =
                        ingest.store().is_policy_replaced(self.policy.text().as_bytes()).is_ok_and(|is_replaced| !is_replaced);
                    let round = Round { policy: Some(self.policy.digest()), is_recounting: untallied.is_recounting(), ..tallied.round };
                    let logged = is_in_force && ingest.log_round(round, untallied.reflected(size)).is_ok();
                    if logged {
                        for (artifact, state) in &made {
                            report(artifact, *state);
                            trace(artifact, *state, [began, decided]);
                        }
                    }
                    logged
                }
                Err(error) => {
                    tracing::error!(error = &error as &dyn std::error::Error, "the tally of a slot failed; it is tried again");
                    false
                }
            };
            ingest.metrics().untallied.set(i64::try_from(untallied.len()).unwrap_or(i64::MAX));
            if logged {
                untallied.note_logged();
            } else {
                untallied.mark(slots);
                thread::sleep(RETRY_AFTER);
            }
        }
    }

    /// Tallies the first of these slots in the log before `size`, at least one, until the time is over.
    fn round(&self, ingest: &Ingest, slots: &[(SlotKey, u64)], size: u64, time: Timestamp) -> Result<Tallied, StoreError> {
        let (began, taken) = (Instant::now(), AtomicUsize::new(0));
        let next = || {
            // Asked before each slot, because many items may arrive during the round.
            let limit = if ingest.is_busy() { BUSY_ROUND } else { ROUND };
            let goes_on = taken.load(Ordering::Relaxed) == 0 || began.elapsed() < limit;
            goes_on.then(|| slots.get(taken.fetch_add(1, Ordering::Relaxed))).flatten().map(|(slot, _)| slot)
        };
        let part = || self.part(ingest, std::iter::from_fn(next), size, time);
        let helpers = if slots.len() >= SLOTS_FOR_ALL_CORES && ingest.is_idle() { cores() - 1 } else { 0 };
        thread::scope(|scope| {
            let helpers: Vec<_> = (0..helpers).map(|_| scope.spawn(part)).collect();
            let mut tallied = part()?;
            for helper in helpers {
                tallied.add(helper.join().unwrap_or_else(|panic| resume_unwind(panic))?);
            }
            Ok(tallied)
        })
    }

    /// Tallies slots in the log before `size`.
    fn part<'k>(
        &self,
        ingest: &Ingest,
        slots: impl Iterator<Item = &'k SlotKey>,
        size: u64,
        now: Timestamp,
    ) -> Result<Tallied, StoreError> {
        let store = ingest.store();
        let equivocations = store.equivocations();
        let drills = store.drills();
        let (mut tallied, mut earlier) = (Tallied::default(), EarlierPolicies::new());
        for slot in slots {
            tallied.slots += 1;
            let mut statements = store.slot_results(*slot, size)?;
            let name = statements.first().map(|(_, any)| any.artifact().slot.clone());
            let slots = name.as_ref().map_or_else(|| vec![*slot], SlotKey::counted_in);
            for former in &slots[1..] {
                statements.extend(store.slot_results(*former, size)?);
            }
            for (leaf, statement) in statements.iter_mut().filter(|(leaf, _)| self.policy.has_join_after(*leaf)) {
                *statement = Arc::new(VerifiedStatement::clone(statement).logged_at(*leaf));
            }
            tallied.renamed.extend(name.as_ref().and_then(ArtifactSlot::renamed).map(|today| (*slot, SlotKey::of(&today))));
            let commitments = store.commitments(&slots, size)?;
            let checks = store.checks(&slots, size)?;
            let results = statements.iter().map(|(_, statement)| statement.as_ref());
            let declared = |name| store.declared(name, results.clone(), &commitments, &checks, size);
            let declarations = name.as_ref().map_or_default(declared);
            let outside = name.as_ref().map_or_default(|name| store.outside_about(name, results.clone(), size));
            let time = clock::not_before_evidence(now, results.clone().map(VerifiedStatement::signed_at));
            let ends = declarations.iter().filter_map(|declared| declared.declaration().until()).filter(|end| *end >= time);
            tallied.ends.extend(ends.map(|end| (*slot, end)));
            let evidence = SlotEvidence {
                statements: &statements,
                commitments: &commitments,
                confirmations: &Confirmation::among(checks.iter().map(Arc::as_ref), results),
                equivocations: &equivocations,
                drills: &name.as_ref().map_or_default(|name| drills.shown(name, size, &with_leaves(&statements))),
                declarations: &declarations,
                outside: &outside,
                time,
                size,
            };
            let artifacts: BTreeSet<&ArtifactId> = statements.iter().map(|(_, statement)| statement.artifact()).collect();
            for artifact in artifacts.into_iter().filter(|artifact| name.as_ref() == Some(&artifact.slot)) {
                let verdict = tally_as_of(&self.policy, artifact, evidence.statements(), evidence.circumstances());
                tallied.ends.extend(verdict.grace_until.map(|end| (*slot, end)));
                tallied.round.verdicts.extend(self.sign(ingest, verdict, &evidence, &mut earlier)?);
            }
            tallied.round.marks.extend(evidence.marks(store)?);
        }
        Ok(tallied)
    }

    /// Whether the verdict at a leaf, made before operators or advisories changed, says the same as a new one.
    fn still_holds(
        &self,
        store: &Store,
        (leaf, new): (u64, &Verdict),
        evidence: &SlotEvidence<'_>,
        earlier: &mut EarlierPolicies,
    ) -> Result<bool, StoreError> {
        if store.policy_leaf(new.policy)?.is_some_and(|since| since < leaf) {
            return Ok(false);
        }
        let held = store.verdict_at(leaf)?.verdict;
        if !new.says_the_same_as(&held) {
            return Ok(false);
        }
        if let Entry::Vacant(unknown) = earlier.entry(held.policy) {
            let policy = store.policy(held.policy)?.and_then(|bytes| Policy::parse(&String::from_utf8(bytes).ok()?).ok());
            unknown.insert(policy.filter(|policy| policy.has_rules_of(&self.policy)));
        }
        // Monitors hold a verdict against the policy that it names, so it must still follow from that one too.
        let again = |policy| tally_as_of(policy, &new.artifact, evidence.statements(), evidence.circumstances());
        let same = |again| held.says_the_same_as(&Verdict { history: held.history, ..again });
        Ok(earlier[&held.policy].as_ref().map(again).is_some_and(same))
    }

    /// Adds the history to a verdict, and signs it if it differs from the latest logged one.
    fn sign(
        &self,
        ingest: &Ingest,
        verdict: Verdict,
        evidence: &SlotEvidence<'_>,
        earlier: &mut EarlierPolicies,
    ) -> Result<Option<SignedVerdict>, StoreError> {
        let SlotEvidence { time, size, .. } = *evidence;
        let verdict = verdict.with_history(|verdict| ingest.store().history(verdict, size))?;
        let artifact = &verdict.artifact;
        let held = ingest.store().verdict_row(&ArtifactKey::of(artifact))?;
        if let Some(held) = held
            && (held.content == content_of(&verdict) || self.still_holds(ingest.store(), (held.leaf, &verdict), evidence, earlier)?)
        {
            return Ok(None);
        }
        let statement = verdict.to_statement(&Verifier { id: self.id.clone(), time, log_size: size });
        let envelope = Envelope::sign(statement.to_payload(), &self.key);
        let got = envelope.bytes().len();
        if got > VERDICT_ENVELOPE_BYTES_MAX {
            // It does not fit into a log entry. Skipped, because an error would stop the verdicts on all other artifacts.
            ingest.metrics().oversized_verdicts.inc();
            tracing::error!(
                artifact = %artifact.digest,
                got,
                limit = VERDICT_ENVELOPE_BYTES_MAX,
                "a verdict is too large for the log: the artifact keeps its previous one"
            );
            return Ok(None);
        }
        Ok(Some(SignedVerdict { verdict, envelope: envelope.bytes().to_vec(), log_size: size, time }))
    }
}

/// Everything in the log about one slot.
#[derive(Clone, Copy)]
struct SlotEvidence<'e> {
    /// Results with their log entries.
    statements: &'e [(u64, Arc<VerifiedStatement>)],
    commitments: &'e [Arc<VerifiedCommitment>],
    confirmations: &'e [Confirmation],
    equivocations: &'e [EquivocationProof],
    drills: &'e [Drilled],
    declarations: &'e [Arc<VerifiedDeclaration>],
    outside: &'e [Arc<OutsideResult>],
    time: Timestamp,
    /// Size of the log at which the evidence was read.
    size: u64,
}

impl<'e> SlotEvidence<'e> {
    fn statements(&self) -> impl Iterator<Item = &'e VerifiedStatement> {
        self.statements.iter().map(|(_, statement)| statement.as_ref())
    }

    fn circumstances(&self) -> Circumstances<'e> {
        let Self { commitments, confirmations, equivocations, drills, declarations, outside, time, .. } = *self;
        Circumstances { as_of: Some(time), equivocations, commitments, confirmations, drills, declarations, outside }
    }

    /// Returns the changes of operators' marks in the slot, if there are any.
    fn marks(&self, store: &Store) -> Result<Option<MarkChanges>, StoreError> {
        if self.commitments.is_empty() && self.drills.is_empty() {
            return Ok(None);
        }
        let committed = || self.commitments.first().map(|entry| entry.commitment().slot());
        let Some(slot) = self.statements().next().map(|any| any.artifact().slot.clone()).or_else(committed) else { return Ok(None) };
        let marks = marks(&slot, self.statements(), self.circumstances());
        // Operators without a commitment or a new mark cannot have an old mark here either.
        let committed = self.commitments.iter().map(|entry| entry.operator());
        let operators = committed.chain(marks.iter().map(|mark| mark.operator)).collect();
        Ok(Some(store.mark_changes(&slot, &operators, &marks)?).filter(|changes| !changes.is_empty()))
    }
}

fn report(artifact: &ArtifactId, state: State) {
    tracing::info!(state = state.name(), package = %artifact.slot.package, file = %artifact.slot.file, digest = %artifact.digest, "verdict");
}

/// Adds a verdict to the trace of its artifact: the round in which it was `began` and `decided`, and the way into the log.
fn trace(artifact: &ArtifactId, state: State, [began, decided]: [SystemTime; 2]) {
    if quorate_traces::is_on() {
        for span in [Span::new("tallied", began, decided), Span::new("logged", decided, SystemTime::now())] {
            let span = span.with("quorate.package", &artifact.slot.package).with("quorate.state", state.name());
            span.send(artifact.digest.as_bytes());
        }
    }
}

/// Returns suspect slots whose history lacks verdicts of this very round.
///
/// A verdict on a suspect file includes the history of the package's other releases, which comes from the log. If verdicts on
/// other releases are logged together with it, it does not count them. These slots are tallied again, so that the history does not
/// depend on how slots are divided into rounds.
fn blind_to_history(verdicts: &[SignedVerdict]) -> BTreeSet<SlotKey> {
    let mut releases: BTreeMap<Purl, BTreeSet<&Purl>> = BTreeMap::new();
    for SignedVerdict { verdict, .. } in verdicts {
        let package = &verdict.artifact.slot.package;
        releases.entry(package.without_version()).or_default().insert(package);
    }
    let suspect = verdicts.iter().map(|signed| &signed.verdict).filter(|verdict| verdict.state == State::Suspect);
    let among = suspect.map(|verdict| &verdict.artifact.slot).filter(|slot| releases[&slot.package.without_version()].len() > 1);
    among.map(SlotKey::of).collect()
}

fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// Results with their log entries, in the shape that the tally reads.
pub(crate) fn with_leaves(results: &[(u64, Arc<VerifiedStatement>)]) -> impl Iterator<Item = (u64, &VerifiedStatement)> + Clone {
    results.iter().map(|(leaf, statement)| (*leaf, statement.as_ref()))
}
