//! Lets invited operators into the coordinator's policy file.
//!
//! The file keeps every byte that it has; a joining operator is added at its end, with the log index at which its membership
//! begins. Only the version may rise. The running coordinator then puts the new policy in force (`daemon/reload.rs`).
//! In scope: who may join, and the new text. Out of scope: how requests arrive (`serve/join.rs`).

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::{fmt, io};

use anyhow::Context as _;
use quorate_proto::invitation::{Join, JoinError, Joined, enrolment};
use quorate_proto::{OperatorId, Timestamp};
use quorate_tally::Policy;
use tokio::sync::oneshot;

use crate::config::{Config, MeshSection};
use crate::members::invitations::{Invited, Status, Terms};
use crate::store::state::InForce;
use crate::store::{PolicyText, Store};

/// Adds operators to the policy.
pub struct Joining {
    policy: InForce,
    /// The log, which shows the invitations that were used. There is none before the first operator.
    log: Option<Arc<Store>>,
    /// Addresses for the mesh of the new operator's node.
    mesh: Vec<String>,
    /// Reports the first change of the policy.
    changed: Mutex<Option<oneshot::Sender<()>>>,
}

/// The reason why an operator cannot join.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// Not a valid request.
    #[error("the request is not valid")]
    Request(#[from] JoinError),
    /// No invitation has this secret.
    #[error("this coordinator has no such invitation: ask its owner for a new one")]
    Unknown,
    /// Somebody has used it.
    #[error("this invitation was used already: ask for a new one")]
    Used,
    /// The owner has ended it.
    #[error("this invitation was withdrawn: ask for a new one")]
    Withdrawn,
    /// It is too late.
    #[error("this invitation was valid until {}: ask for a new one", .0.to_minute())]
    Expired(Timestamp),
    /// The invitation is for another name.
    #[error("this invitation is for the name `{0}`: pass `--name {0}`")]
    OtherName(String),
    /// Another operator has this name.
    #[error("another operator of this coordinator has the name `{0}`: choose another one")]
    NameTaken(String),
    /// The key stands in the policy with another name.
    #[error("this operator is in the policy already, as `{0}`: pass `--name {0}`")]
    KeyTaken(String),
    /// The policy cannot be extended by a program.
    #[error("the coordinator cannot change its policy: its owner has to add these lines by hand:\n{lines}")]
    ByHand {
        /// The lines of the operator.
        lines: String,
        /// The reason, for the coordinator's owner only.
        reason: anyhow::Error,
    },
    /// The data folder cannot be read or written.
    #[error("the coordinator cannot read its invitations: its owner finds the reason in the process log")]
    Folder(#[from] io::Error),
}

impl Joining {
    /// `listening` are the addresses of the mesh. The receiver resolves when the policy has changed.
    pub(crate) fn with(policy: InForce, config: &Config, listening: &[String]) -> (Self, oneshot::Receiver<()>) {
        let (changed, told) = oneshot::channel();
        let mut mesh = config.mesh.as_ref().map_or_else(Vec::new, |section| for_others(section, listening));
        // The name stays valid when the machine moves, and is right behind NAT too.
        let named: BTreeSet<_> = host_name(config).iter().flat_map(|host| listening.iter().filter_map(move |at| named(host, at))).collect();
        mesh.extend(named);
        (Self { policy, log: None, mesh, changed: Mutex::new(Some(changed)) }, told)
    }

    /// Refuses invitations that this log shows as used.
    pub(crate) fn beside(self, log: Arc<Store>) -> Self {
        Self { log: Some(log), ..self }
    }

    /// Returns the addresses for the mesh of a new node.
    pub(crate) fn mesh(&self) -> &[String] {
        &self.mesh
    }

    /// Answers a request, the bytes of a signed [`Join`]. Blocks.
    ///
    /// Returns `None` while a changed policy is not in effect. The same request is then sent again, which changes nothing.
    pub fn answer(&self, request: &[u8], now: Timestamp) -> Result<Option<Joined>, Refusal> {
        let join = Join::verify(request)?;
        let _turn = self.policy.lock();
        let state = &self.policy.state;
        let invited = Invited::find(state, &join.token)?.ok_or(Refusal::Unknown)?;
        let logged = self.log.as_ref().map(|log| log.policies()).transpose().map_err(io::Error::other)?;
        let user = logged.as_ref().and_then(|policies| invited.user_in(policies));
        let terms = Terms { used_by: user.or(invited.terms.used_by), ..invited.terms.clone() };
        let by_hand = |reason| Refusal::ByHand { lines: enrolment(&join.name, join.operator), reason };
        // Others may change the policy at the same time.
        loop {
            let policy =
                self.policy.read().map_err(anyhow::Error::from).and_then(|bytes| Ok(String::from_utf8(bytes)?)).map_err(by_hand)?;
            let standing = standing(&policy, &join);
            admit(&terms, &join, matches!(standing, Ok(Standing::Enrolled)), now)?;
            if standing? == Standing::Enrolled {
                // Only the log makes the use last.
                if logged.is_some() && user.is_none() && policy.contains(&invited.mention()) {
                    return Ok(None);
                }
                return invited
                    .use_up(state, join.operator)?
                    .then(|| Some(Joined { policy, mesh: self.mesh.clone() }))
                    .ok_or(Refusal::Used);
            }
            let extended = || with_operator(&policy, &lines_of(&join, &invited.mention(), now), self.log_size()?);
            let (longer, mut is_used) = (extended().map_err(by_hand)?, false);
            // A crash after this costs the invitation. In the other order, it could let a second operator in.
            let use_up = || invited.use_up(state, join.operator).inspect(|is_own| is_used = !is_own);
            if self.policy.replace(policy.as_bytes(), longer.as_bytes(), use_up).map_err(|error| by_hand(error.into()))? {
                if let Err(error) = self.move_up(&longer, extended) {
                    tracing::warn!("verdicts from the moment of a join may be pending until the new operator has voted: {error:#}");
                }
                break;
            }
            if is_used {
                return Err(Refusal::Used);
            }
        }
        tracing::info!(name = join.name, operator = %join.operator, "an operator has joined; `quorate-coordinator remove` undoes that");
        // Fails if nobody waits for it.
        let _ = self.changed.lock().unwrap_or_else(PoisonError::into_inner).take().map(|changed| changed.send(()));
        Ok(None)
    }

    /// Moves a join behind the verdicts that were made while it was `written`. The tally has stopped now, so once is enough.
    fn move_up(&self, written: &str, extended: impl Fn() -> anyhow::Result<String>) -> anyhow::Result<()> {
        self.policy.announce()?;
        let later = extended()?;
        let is_current = later == written || self.policy.replace(written.as_bytes(), later.as_bytes(), || Ok(true))?;
        anyhow::ensure!(is_current, "the policy has changed again");
        Ok(())
    }

    fn log_size(&self) -> anyhow::Result<u64> {
        Ok(self.log.as_ref().map_or(Ok(0), |log| log.present_size())?)
    }
}

impl fmt::Debug for Joining {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Joining").field("policy", &self.policy).finish_non_exhaustive()
    }
}

/// Adds an operator whose membership begins now, as an invitation does. Returns the new policy.
pub(crate) fn enrol(in_force: &InForce, policy: &Policy, name: &str, key: OperatorId) -> anyhow::Result<Policy> {
    let index = in_force.state.log_size().context("reading the size of the log")?;
    let longer = policy.with_newcomer(&format!("\n{}", enrolment(name, key)), index);
    let longer = longer.ok().filter(|longer| longer.named(name) == Some(key));
    let longer =
        longer.with_context(|| format!("cannot add `{name}`: the name is not valid, or the policy has that name or key already"))?;
    PolicyText::parse(longer.text().into())?;
    in_force.put(policy.text().as_bytes(), longer.text().as_bytes())?;
    Ok(longer)
}

/// The warning about a policy for which [`has_undated_join`] holds.
pub(crate) const UNDATED_JOIN: &str = "earlier releases now need the new threshold too, and may become `pending`. To keep their verdicts, \
    give each new operator `since = N`, where N is the present size of the log";

/// Whether the threshold rises with an operator whose membership has no beginning.
pub(crate) fn has_undated_join(old: &Policy, new: &Policy) -> bool {
    let mut newcomers = new.voters().iter().filter(|voter| !old.enrolled().contains(&voter.operator));
    new.threshold() > old.threshold() && newcomers.any(|voter| voter.since().is_none())
}

/// The host in the coordinator's address, if it is a name.
pub(crate) fn host_name(config: &Config) -> Option<String> {
    reqwest::Url::parse(config.address.as_ref()?).ok()?.domain().map(str::to_owned)
}

/// A listening address with a name in place of its IPv4 address.
fn named(host: &str, listening: &str) -> Option<String> {
    Some(format!("/dns4/{host}/{}", listening.strip_prefix("/ip4/")?.split_once('/')?.1))
}

/// Whether an operator stands in a policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Standing {
    New,
    /// With the same key and the same name.
    Enrolled,
}

fn standing(policy: &str, join: &Join) -> Result<Standing, Refusal> {
    // A policy without any operator is not valid yet. Any other fault shows when the operator is added.
    let Ok(policy) = Policy::parse(policy) else { return Ok(Standing::New) };
    let name_of = |operator: OperatorId| policy.voters().iter().find(|voter| voter.operator == operator).map(|voter| voter.name.clone());
    match (name_of(join.operator), policy.named(&join.name)) {
        (Some(name), _) if name == join.name => Ok(Standing::Enrolled),
        (Some(name), _) => Err(Refusal::KeyTaken(name)),
        (None, Some(_)) => Err(Refusal::NameTaken(join.name.clone())),
        (None, None) => Ok(Standing::New),
    }
}

/// Checks the terms of an invitation. `is_enrolled`: the policy has this operator already.
fn admit(terms: &Terms, join: &Join, is_enrolled: bool, now: Timestamp) -> Result<(), Refusal> {
    match terms.status(now) {
        Status::Used(operator) if operator == join.operator && is_enrolled => return Ok(()),
        // Also if the same operator has used it: the owner has removed it from the policy since.
        Status::Used(_) => return Err(Refusal::Used),
        Status::Withdrawn => return Err(Refusal::Withdrawn),
        Status::Expired(until) => return Err(Refusal::Expired(until)),
        Status::Open(_) => {}
    }
    match &terms.name {
        Some(name) if *name != join.name => Err(Refusal::OtherName(name.clone())),
        _ => Ok(()),
    }
}

/// The lines of a new operator in the policy.
fn lines_of(join: &Join, mention: &str, now: Timestamp) -> String {
    let day = now.to_string();
    let day = day.split('T').next().unwrap_or_default();
    format!("\n# Joined by invitation on {day}. {mention}\n{}", enrolment(&join.name, join.operator))
}

/// The policy with one more operator, from `index` in the log on. Checks that the coordinator can start with it.
fn with_operator(policy: &str, lines: &str, index: u64) -> anyhow::Result<String> {
    let end = if policy.is_empty() || policy.ends_with('\n') { "" } else { "\n" };
    let longer = match Policy::parse(policy) {
        Ok(policy) => policy.with_newcomer(lines, index)?.text().to_owned(),
        // A policy without any operator is not valid yet. Any other fault shows below.
        Err(_) => format!("{policy}{end}{lines}"),
    };
    PolicyText::parse(longer.clone().into_bytes())?;
    Ok(longer)
}

/// The addresses at which others can reach the mesh. Those of this machine's loopback are of use only if there are no others.
fn for_others(section: &MeshSection, listening: &[String]) -> Vec<String> {
    let is_local = |address: &&String| address.starts_with("/ip4/127.") || address.starts_with("/ip6/::1/");
    let (local, open): (Vec<_>, Vec<_>) = section.external.iter().chain(listening).partition(is_local);
    if open.is_empty() { local } else { open }.into_iter().cloned().collect()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use quorate_proto::SecretKey;
    use quorate_proto::invitation::Token;

    const NOW: i64 = 1_798_000_000;

    fn join(seed: u8, name: &str) -> Join {
        let operator = SecretKey::from_seed(&[seed; 32]).operator_id();
        Join { operator, name: name.to_owned(), token: Token::from_bytes([1; 16]) }
    }

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_unix_seconds(NOW + seconds)
    }

    #[test]
    fn an_operator_is_added_behind_every_byte_that_stands_there() {
        let first = with_operator("version = 1\nthreshold = 1 # ours", &lines_of(&join(1, "alpha"), "", at(0)), 0).unwrap();
        assert!(first.starts_with("version = 1\nthreshold = 1 # ours\n\n# Joined by invitation on 2026-12-"), "{first}");
        let second = with_operator(&first, &lines_of(&join(2, "bravo"), "", at(0)), 0).unwrap();
        assert_eq!(second.strip_prefix(&first).unwrap().lines().nth(3), Some("name = \"bravo\""));
        let policy = Policy::parse(&second).unwrap();
        assert_eq!((policy.voters().len(), policy.threshold()), (2, 1));
    }

    #[test]
    fn a_policy_that_would_not_be_valid_is_not_written() {
        let inline = format!("version = 1\nthreshold = 1\noperator = [{{ name = \"a\", key = \"{}\" }}]\n", join(3, "a").operator);
        assert!(Policy::parse(&inline).is_ok());
        for policy in ["version = 1\nthreshold = 2\n", "version = 1\nthresh", &inline] {
            assert!(with_operator(policy, &lines_of(&join(1, "alpha"), "", at(0)), 0).is_err(), "{policy}");
        }
    }

    #[test]
    fn an_invitation_opens_once_for_its_name_and_in_time() {
        let invited = |name: Option<&str>, used_by: Option<u8>| {
            let used_by = used_by.map(|seed| join(seed, "x").operator);
            Terms { name: name.map(str::to_owned), until: at(60), used_by }
        };
        let admitted = |invited: &Terms, is_enrolled, now| admit(invited, &join(1, "alpha"), is_enrolled, at(now));
        assert!(admitted(&invited(None, None), false, 60).is_ok());
        assert!(admitted(&invited(Some("alpha"), None), false, 0).is_ok());
        assert!(matches!(admitted(&invited(Some("bravo"), None), false, 0), Err(Refusal::OtherName(_))));
        assert!(matches!(admitted(&invited(None, None), false, 61), Err(Refusal::Expired(_))));
        assert!(matches!(admitted(&invited(None, Some(2)), false, 0), Err(Refusal::Used)));
        assert!(matches!(admitted(&invited(None, Some(1)), false, 0), Err(Refusal::Used)), "it was removed since");
        assert!(admitted(&invited(None, Some(1)), true, 999).is_ok(), "its first answer may have been lost");
    }

    #[test]
    fn a_name_and_a_key_stand_in_a_policy_once() {
        let policy = with_operator("version = 1\nthreshold = 1\n", &lines_of(&join(1, "alpha"), "", at(0)), 0).unwrap();
        assert_eq!(standing(&policy, &join(1, "alpha")).unwrap(), Standing::Enrolled);
        assert_eq!(standing(&policy, &join(2, "bravo")).unwrap(), Standing::New);
        assert!(matches!(standing(&policy, &join(2, "alpha")), Err(Refusal::NameTaken(_))));
        assert!(matches!(standing(&policy, &join(1, "bravo")), Err(Refusal::KeyTaken(name)) if name == "alpha"));
    }

    #[test]
    fn nodes_elsewhere_get_no_address_of_this_machine_alone() {
        let section = |external: &[&str]| MeshSection { external: external.iter().map(|&it| it.to_owned()).collect(), ..section_of() };
        let listening = ["/ip4/127.0.0.1/tcp/4001".to_owned(), "/ip4/192.0.2.7/tcp/4001".to_owned()];
        assert_eq!(for_others(&section(&[]), &listening), listening[1..]);
        assert_eq!(for_others(&section(&[]), &listening[..1]), listening[..1]);
        assert_eq!(for_others(&section(&["/ip4/198.51.100.1/tcp/1"]), &listening).len(), 2);
    }

    fn section_of() -> MeshSection {
        toml::from_str("listen = []").unwrap()
    }
}
