//! Findings: what the [accounts](quorate_proto::account) of results add to votes and verdicts.
//!
//! Only the conclusion of an account is counted. Its other members are evidence, on which nodes need not agree. Implements
//! `docs/spec/tally.md`, section "Source comparisons".

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_proto::account::{Account, Conclusion};
use quorate_proto::result::RebuildResult;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{Digest, Timestamp, is_hidden};
use serde::{Deserialize, Serialize};

use crate::assessor::{Assessor, ResultView};
use crate::ballot::{Ballot, Vote, other_file};
use crate::count::Case;
use crate::state::State;
use crate::version::TallyVersion;

/// Longest headline of a verdict, in characters. Publishers choose the names in it, and a verdict must fit into a log entry.
const HEADLINE_CHARS_MAX: usize = 400;

/// The account that stands for a verdict: the one that most operators share.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// Its conclusion.
    pub conclusion: Conclusion,
    /// Its [headline](quorate_proto::account::Account::headline_with). Publishers wrote parts of it.
    pub headline: String,
    /// The envelope digest of a result with this account.
    pub result: Digest,
}

/// The name of an accusation in [`Ballot::Different`]. It has the form of a digest, so that a vouch can name it like a rebuilt file.
pub fn accusation(conclusion: Conclusion) -> String {
    Digest::of(format!("quorate-accusation/v1 {}", conclusion.name()).as_bytes()).to_string()
}

/// The values of a vouch's `rebuilt` that explain a result. Empty if the result does not speak against the file.
pub fn vouchable(result: &RebuildResult) -> Vec<String> {
    let conclusion = result.account.as_ref().map_or_default(|account| account.conclusion);
    let rebuilt = other_file(&result.outcome).filter(|_| conclusion.accuses() || conclusion.admits_a_match());
    conclusion.accuses().then(|| accusation(conclusion)).into_iter().chain(rebuilt).collect()
}

/// The first moment at which a result's accusation takes effect. `None`: it has no grace time.
///
/// The grace time lets a publisher push the commit after the upload. An upload time that is missing, or later than the result,
/// gives none.
pub fn grace_end(result: &RebuildResult, grace: Duration) -> Option<Timestamp> {
    let can_wait = result.account.as_deref().is_some_and(has_grace_time);
    grace_from_upload(result.registry.published_at, result.finished_at, grace).filter(|_| can_wait)
}

/// Whether an account's accusation waits for a late commit. Code that runs unasked does not.
pub(crate) fn has_grace_time(account: &Account) -> bool {
    account.conclusion.accuses() && account.conclusion.awaits_commit() && !account.changes.iter().any(|change| change.effect.runs_unasked())
}

/// The end of a grace time that begins with the upload.
pub(crate) fn grace_from_upload(published_at: Option<Timestamp>, finished_at: Timestamp, grace: Duration) -> Option<Timestamp> {
    let published = published_at?.whole_seconds();
    (!grace.is_zero() && published <= finished_at).then(|| published.plus(grace))
}

/// Replaces the hidden and control characters in a text that publishers have written parts of.
pub(crate) fn printable(text: &str) -> String {
    text.chars().map(|c| if is_hidden(c) || c.is_control() { char::REPLACEMENT_CHARACTER } else { c }).collect()
}

impl Assessor<'_> {
    /// The conclusion of a result's account, if that decides the ballot instead of the outcome.
    pub(crate) fn conclusion(&self, result: ResultView<'_>) -> Option<Conclusion> {
        let own = self.rules.deciding(self.in_force.engine, result)?;
        Some(if self.accepted_move(result).is_some() { Conclusion::NewRepository } else { own })
    }

    /// The names under which a result counts against the file: its accusation, and the other file that it rebuilt.
    pub(crate) fn names_against(&self, result: ResultView<'_>) -> Vec<String> {
        match self.conclusion(result) {
            Some(conclusion) if !conclusion.accuses() => Vec::new(),
            conclusion => conclusion.map(accusation).into_iter().chain(other_file(result.outcome)).collect(),
        }
    }

    /// The ids of the vouches for this file that name the result's accusation, or the other file that it rebuilt.
    pub(crate) fn file_vouches(&self, result: ResultView<'_>) -> BTreeSet<String> {
        self.names_against(result).iter().flat_map(|name| self.in_force.vouches(name, self.as_of).ids).collect()
    }

    /// Whether a result speaks against the file, and no vouch for this file explains it. Callers must also ask whether package vouches
    /// [clear](Self::clear) it.
    pub(crate) fn is_accused(&self, result: ResultView<'_>) -> bool {
        // Anybody with the registry's token can name an accepted repository. So the file waits for a rebuild, at any age.
        self.accepted_move(result).is_some() || (!self.names_against(result).is_empty() && self.file_vouches(result).is_empty())
    }

    /// What a result's account says is new, as a verdict states it.
    pub(crate) fn headline(&self, result: ResultView<'_>) -> Option<String> {
        let version = result.artifact.slot.package.version().unwrap_or_default();
        self.worded_headline(result, |account| {
            if self.in_force.engine >= TallyVersion::V13 {
                account.headline_with(version, result.outcome, result.source)
            } else {
                account.headline(version)
            }
        })
    }

    /// The same in the words for screens.
    pub(crate) fn headline_for_people(&self, result: ResultView<'_>) -> Option<String> {
        self.worded_headline(result, |account| account.headline_about(&result.artifact.slot.package, result.outcome, result.source))
    }

    fn worded_headline(&self, result: ResultView<'_>, words: impl FnOnce(&Account) -> String) -> Option<String> {
        let version = result.artifact.slot.package.version().unwrap_or_default();
        let account = self.in_force.engine.read_account(result.account?);
        let headline = match self.accepted_move(result).and_then(|terms| terms.repository) {
            Some(address) => format!("{version} names the accepted repository {address}, and awaits a rebuild from there"),
            None => words(&account),
        };
        Some(headline.chars().take(HEADLINE_CHARS_MAX).collect())
    }
}

impl<'s> Case<'_, 's> {
    /// The results of a vote that count against the file.
    pub(crate) fn differing(&self, vote: &Vote) -> impl Iterator<Item = &'s VerifiedStatement> {
        let latest = self.selection.latest(&vote.operator, self.artifact.digest);
        latest.filter(|statement| matches!(self.ballot(statement), Ballot::Different { .. }))
    }

    /// Whether a result with an account speaks against the file, and no vouch explains it. Its grade and age do not matter.
    pub(crate) fn is_accused_by(&self, vote: &Vote) -> bool {
        let mut latest = self.selection.latest(&vote.operator, self.artifact.digest).map(ResultView::from);
        !vote.cleared && latest.any(|result| self.in_force.engine.account(result).is_some() && self.assessor().is_accused(result))
    }

    /// The end of a vote's grace time: the earliest of its results. `None` if one of them has none.
    pub(crate) fn grace_end(&self, vote: &Vote) -> Option<Timestamp> {
        vote.conclusion?;
        self.differing(vote).map(|statement| grace_end(statement.result(), self.rules.grace)).min()?
    }

    /// Chooses the account that explains a state. Of equals the graver conclusion wins, then the first text.
    pub(crate) fn finding(&self, votes: &[Vote], state: State) -> Option<Finding> {
        let explains = |conclusion: &Conclusion| match state {
            State::Reproduced | State::Equivalent => false,
            State::Unverified => !conclusion.accuses(),
            _ => conclusion.accuses() || state.is_undecided(),
        };
        let mut found: BTreeMap<(Conclusion, String), BTreeSet<Digest>> = BTreeMap::new();
        for (vote, conclusion) in votes.iter().filter_map(|vote| Some((vote, vote.conclusion.filter(explains)?))) {
            let mut latest = self.selection.latest(&vote.operator, self.artifact.digest);
            let statement = latest.find(|statement| self.assessor().conclusion((*statement).into()) == Some(conclusion))?;
            found.entry((conclusion, self.assessor().headline(statement.into())?)).or_default().insert(statement.digest());
        }
        let sharing = |conclusion| votes.iter().filter(|vote| vote.conclusion == Some(conclusion)).count();
        let ((conclusion, headline), results) =
            found.into_iter().min_by_key(|((one, _), results)| Reverse((one.accuses(), sharing(*one), results.len())))?;
        Some(Finding { conclusion, headline, result: *results.first()? })
    }
}
