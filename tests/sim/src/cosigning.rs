//! Requests to the witnesses of a log.
//!
//! The rounds follow `coordinator/src/peers/witnesses.rs`. A round asks all witnesses at once to cosign the newest checkpoint. The
//! checkpoint is published when a quorum has cosigned it.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_tlog::policy::{self, Quorum};
use quorate_tlog::{CosignerKey, SignedNote, TlogPolicy, TreeHead};

use crate::timing::{WITNESS_REQUESTS_MAX, WITNESS_RETRY_FIRST, WITNESS_RETRY_LAST, WITNESS_TIMEOUT};
use crate::witness::Answer;

/// An action for the caller to carry out.
#[derive(Clone, Debug)]
pub enum Effect {
    /// Ask a witness to cosign.
    Ask {
        /// The witness.
        witness: usize,
        /// Number of the round, to match the answer.
        round: u64,
        /// Size of the last checkpoint that the witness has cosigned, as far as is known.
        old: u64,
    },
    /// Call [`Cosigning::wake`] at this time, with this round.
    WakeAt(Duration, u64),
    /// A checkpoint has its quorum for the first time.
    Published(TreeHead),
}

/// A signed checkpoint.
pub type Signed = (TreeHead, SignedNote);

/// The state of all requests.
#[derive(Debug)]
pub struct Cosigning {
    policy: TlogPolicy,
    keys: Vec<CosignerKey>,
    /// Size of the last checkpoint that each witness has cosigned.
    sizes: Vec<u64>,
    newest: Option<Signed>,
    round: Option<Round>,
    round_count: u64,
    /// Pause after the next round without a quorum.
    pause: Duration,
    published: Vec<Signed>,
}

#[derive(Debug)]
struct Round {
    number: u64,
    head: TreeHead,
    note: SignedNote,
    /// Number of requests to each witness that has not answered yet.
    unanswered: BTreeMap<usize, u8>,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Too few have cosigned, and others may still answer.
    Asking,
    /// A quorum has cosigned.
    Published,
    /// Too few have cosigned. The next round starts after a pause.
    Pausing,
}

/// Makes a policy under which `threshold` of these witnesses must cosign.
pub fn witness_policy(keys: &[CosignerKey], threshold: usize) -> TlogPolicy {
    let log = policy::Log { key: crate::log::signer().verifier().clone(), url: None };
    let witness = |(number, key): (usize, &CosignerKey)| policy::Witness {
        name: format!("w{number}").parse().expect("the name is valid"),
        key: key.clone(),
        url: None,
    };
    let witnesses = keys.iter().enumerate().map(witness).collect();
    TlogPolicy::k_of_n(vec![log], witnesses, threshold).expect("the threshold is not above the number of witnesses")
}

impl Cosigning {
    /// Starts without a checkpoint. `threshold` of these witnesses must cosign.
    pub fn new(keys: Vec<CosignerKey>, threshold: usize) -> Self {
        let (policy, sizes) = (witness_policy(&keys, threshold), vec![0; keys.len()]);
        Self { policy, keys, sizes, newest: None, round: None, round_count: 0, pause: WITNESS_RETRY_FIRST, published: Vec::new() }
    }

    /// The policy.
    pub fn policy(&self) -> &TlogPolicy {
        &self.policy
    }

    /// Every published checkpoint with its cosignatures.
    pub fn published(&self) -> &[Signed] {
        &self.published
    }

    /// Returns the checkpoint of a round. Returns `None` if the round is over.
    pub fn checkpoint_of(&self, round: u64) -> Option<(TreeHead, &SignedNote)> {
        self.round.as_ref().filter(|current| current.number == round).map(|current| (current.head, &current.note))
    }

    /// Returns the checkpoint of the current round with the cosignatures so far. A dishonest coordinator could show it to clients
    /// without a quorum.
    pub fn without_quorum(&self) -> Option<Signed> {
        let current = self.round.as_ref().map(|round| (round.head, round.note.clone()));
        current.or_else(|| self.newest.clone())
    }

    /// Receives a new checkpoint of the log.
    pub fn on_checkpoint(&mut self, signed: Signed, now: Duration) -> Vec<Effect> {
        self.newest = Some(signed);
        match &self.round {
            // The newest checkpoint has to wait. If each one ended the round before it, a busy log would never get a quorum.
            Some(round) if round.state != State::Published => Vec::new(),
            _ => self.begin_round(now),
        }
    }

    fn begin_round(&mut self, now: Duration) -> Vec<Effect> {
        let Some((head, note)) = self.newest.clone() else { return Vec::new() };
        self.round_count += 1;
        let number = self.round_count;
        let unanswered = (0..self.keys.len()).map(|witness| (witness, 1)).collect();
        self.round = Some(Round { number, head, note, unanswered, state: State::Asking });
        let old = |witness: usize| self.sizes[witness].min(head.size);
        let requests = (0..self.keys.len()).map(|witness| Effect::Ask { witness, round: number, old: old(witness) });
        requests.chain([Effect::WakeAt(now + WITNESS_TIMEOUT, number)]).collect()
    }

    /// Receives the answer of a witness.
    pub fn on_answer(&mut self, round: u64, witness: usize, answer: &Answer, now: Duration) -> Vec<Effect> {
        let Some(current) = self.round.as_mut().filter(|current| current.number == round) else { return Vec::new() };
        let Some(requests) = current.unanswered.get_mut(&witness) else { return Vec::new() };
        let mut effects = Vec::new();
        match answer {
            Answer::OtherSize(size) if *size <= current.head.size && *requests < WITNESS_REQUESTS_MAX => {
                *requests += 1;
                self.sizes[witness] = *size;
                return vec![Effect::Ask { witness, round, old: *size }];
            }
            Answer::Cosigned(signature) => {
                let cosigned = current.note.clone().with_signature(signature.clone());
                let is_valid = |note: &SignedNote| note.cosignatures(std::slice::from_ref(&self.keys[witness])).is_ok();
                if let Some(note) = cosigned.ok().filter(is_valid) {
                    current.note = note;
                    self.sizes[witness] = current.head.size;
                }
                effects = self.publish_with_quorum();
            }
            Answer::OtherSize(_) | Answer::Refused => {}
        }
        effects.extend(self.end_requests(round, witness, now));
        effects
    }

    /// Ends the requests to a witness. After the last witness the round is over.
    fn end_requests(&mut self, round: u64, witness: usize, now: Duration) -> Vec<Effect> {
        let Some(current) = self.round.as_mut().filter(|current| current.number == round) else { return Vec::new() };
        current.unanswered.remove(&witness);
        let is_newest = self.newest.as_ref().is_some_and(|(head, _)| *head == current.head);
        match current.state {
            State::Published if !is_newest => self.begin_round(now),
            State::Asking if current.unanswered.is_empty() => self.retry_later(now),
            _ => Vec::new(),
        }
    }

    fn publish_with_quorum(&mut self) -> Vec<Effect> {
        let Some(current) = &mut self.round else { return Vec::new() };
        if !has_quorum(&self.policy, &self.keys, &current.note) {
            return Vec::new();
        }
        let first = current.state != State::Published;
        current.state = State::Published;
        self.pause = WITNESS_RETRY_FIRST;
        if !first {
            // A later cosignature replaces the published checkpoint by the same one with more cosignatures.
            self.published.pop();
        }
        self.published.push((current.head, current.note.clone()));
        if first { vec![Effect::Published(current.head)] } else { Vec::new() }
    }

    fn retry_later(&mut self, now: Duration) -> Vec<Effect> {
        let Some(current) = &mut self.round else { return Vec::new() };
        current.state = State::Pausing;
        let until = now + self.pause;
        self.pause = (self.pause * 2).min(WITNESS_RETRY_LAST);
        vec![Effect::WakeAt(until, current.number)]
    }

    /// Continues at the time of [`Effect::WakeAt`].
    pub fn wake(&mut self, round: u64, now: Duration) -> Vec<Effect> {
        match self.round.as_ref().filter(|current| current.number == round).map(|current| current.state) {
            Some(State::Asking) => self.retry_later(now),
            Some(State::Pausing) => self.begin_round(now),
            Some(State::Published) | None => Vec::new(),
        }
    }
}

fn has_quorum(policy: &TlogPolicy, keys: &[CosignerKey], note: &SignedNote) -> bool {
    if *policy.quorum() == Quorum::None {
        return true;
    }
    let Ok(cosigned) = note.cosignatures(keys) else { return false };
    let has_cosigned = |witness: &&policy::Witness| cosigned.iter().any(|cosignature| *cosignature.key() == witness.key);
    policy.is_met_by(&policy.witnesses().iter().filter(has_cosigned).map(|witness| witness.name.clone()).collect())
}
