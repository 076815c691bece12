//! Volunteers: operators outside of the policy, whose results only [call](calls) the operators who vote. `docs/spec/reports.md`.
//!
//! Nothing of a volunteer enters the log. Each has one small document, and their number is limited, so they cannot fill the disk.

pub(crate) mod calls;

use std::io;
use std::time::Duration;

use quorate_proto::format::Format;
use quorate_proto::invitation::Join;
use quorate_proto::network::WatchList;
use quorate_proto::node_report::sample::{SampleOutcome, SampleResult};
use quorate_proto::node_report::{NodeReport, VOLUNTEER_PAUSE};
use quorate_proto::{ArtifactId, OperatorId, Timestamp};
use quorate_tally::Policy;
use serde::{Deserialize, Serialize};

use crate::attendance::reports::{StoredReport, name_in};
use crate::store::Store;
use crate::store::state::{Document, State};

const FORMAT: Format = Format { name: "quorate-volunteer", version: 1 };
const SETTINGS_FORMAT: Format = Format { name: "quorate-volunteering", version: 1 };
const FOLDER: &str = "volunteers";

const VOLUNTEERS_MAX: usize = 1_000;

/// How many results, and how many confirmed findings, a record lists.
const LISTED_MAX: usize = 10;

/// A key is new until it has this age and this many results. After a silence of this length, it can lose its place to a newcomer.
const PROBATION: Duration = Duration::from_hours(7 * 24);
const PROBATION_RESULTS: u64 = 100;

/// A volunteer's record.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Volunteer {
    pub(crate) name: String,
    pub(crate) operator: OperatorId,
    pub(crate) joined_at: Timestamp,
    pub(crate) report: Option<StoredReport>,
    #[serde(flatten)]
    pub(crate) credit: Credit,
    /// Its calls that the voters have not confirmed.
    pub(crate) unconfirmed: u64,
    /// Its mismatches that called nobody, because the day's allowance was used up.
    pub(crate) declined: u64,
}

/// The public part of a record. Only `confirmed` and `findings` rest on more than the volunteer's word.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Credit {
    pub(crate) results: u64,
    pub(crate) matches: u64,
    /// Its calls that a quorum of voters has confirmed.
    pub(crate) confirmed: u64,
    /// The files of the latest confirmed calls, the newest first.
    pub(crate) findings: Vec<ArtifactId>,
    /// Its latest results other than mismatches, the newest first.
    pub(crate) recent: Vec<SampleResult>,
}

#[derive(Serialize, Deserialize)]
struct Settings {
    open: bool,
}

/// Why a volunteer cannot join or report.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("this network takes no new volunteers: its owner can allow them with `quorate-coordinator volunteer allow`")]
    Closed,
    #[error("this network has its limit of {VOLUNTEERS_MAX} volunteers: try again in a few days, or ask its owner")]
    Full,
    #[error("somebody in this network has the name `{0}`: choose another one")]
    NameTaken(String),
    #[error("this key has joined already, as `{0}`: pass `--name {0}`")]
    KeyTaken(String),
    #[error("this operator is neither in the network's policy nor one of its volunteers: repeat `quorate-node setup`, or ask its owner")]
    Unknown,
    #[error("this volunteer's last report was only a moment ago")]
    TooSoon,
    #[error("the volunteers cannot be read or written")]
    Store(#[from] io::Error),
}

fn document(state: &State, operator: OperatorId) -> Document<'_> {
    Document { state, name: name_in(FOLDER, operator), format: FORMAT }
}

fn settings(state: &State) -> Document<'_> {
    Document { state, name: "volunteering/settings.json".to_owned(), format: SETTINGS_FORMAT }
}

/// Returns whether strangers may join.
pub(crate) fn is_open(state: &State) -> io::Result<bool> {
    Ok(settings(state).read::<Settings>()?.is_some_and(|settings| settings.open))
}

pub(crate) fn set_open(state: &State, open: bool) -> io::Result<()> {
    settings(state).update(|settings| *settings = Some(Settings { open }))
}

/// Returns all volunteers, those with the most confirmed findings and then the most results first.
pub(crate) fn all(state: &State) -> io::Result<Vec<Volunteer>> {
    let mut all: Vec<Volunteer> = Vec::new();
    for (name, bytes) in state.list(FOLDER)? {
        all.extend(Document { state, name, format: FORMAT }.decode::<Volunteer>(&bytes)?);
    }
    all.sort_by_key(|volunteer| (std::cmp::Reverse((volunteer.credit.confirmed, volunteer.credit.results)), volunteer.name.clone()));
    Ok(all)
}

/// Removes a volunteer with its record. Its open calls end too.
pub(crate) fn remove(state: &State, operator: OperatorId) -> io::Result<()> {
    state.remove(&name_in(FOLDER, operator))?;
    calls::withdraw(state, operator)
}

/// Adds a volunteer. Repeating the request changes nothing.
pub(crate) fn join(state: &State, policy: &Policy, join: &Join, now: Timestamp) -> Result<(), Refusal> {
    let all = all(state)?;
    let voters = policy.voters().iter().map(|voter| (voter.operator, &voter.name));
    let known: Vec<_> = voters.chain(all.iter().map(|volunteer| (volunteer.operator, &volunteer.name))).collect();
    if let Some((_, name)) = known.iter().find(|(operator, _)| *operator == join.operator) {
        return if **name == join.name { Ok(()) } else { Err(Refusal::KeyTaken((*name).clone())) };
    }
    if !is_open(state)? {
        return Err(Refusal::Closed);
    }
    if known.iter().any(|(_, name)| name.eq_ignore_ascii_case(&join.name)) {
        return Err(Refusal::NameTaken(join.name.clone()));
    }
    if all.len() >= VOLUNTEERS_MAX {
        let gone = all.iter().rfind(|volunteer| volunteer.last_seen().plus(PROBATION) < now).ok_or(Refusal::Full)?;
        remove(state, gone.operator)?;
    }
    let new = Volunteer {
        name: join.name.clone(),
        operator: join.operator,
        joined_at: now.whole_seconds(),
        report: None,
        credit: Credit::default(),
        unconfirmed: 0,
        declined: 0,
    };
    document(state, join.operator).update(|volunteer| *volunteer = Some(new.clone()))?;
    tracing::info!(name = join.name, operator = %join.operator, "a volunteer has joined");
    Ok(())
}

/// Credits the results in a volunteer's report, and calls the voters to its mismatches.
pub(crate) fn take_report(store: &Store, report: &NodeReport, now: Timestamp) -> Result<(), Refusal> {
    let state = store.state();
    let document = document(&state, report.operator);
    let volunteer: Volunteer = document.read()?.ok_or(Refusal::Unknown)?;
    // Half of the pause allows for a request that was slow to arrive.
    if volunteer.report.as_ref().is_some_and(|last| last.signed_at >= report.signed_at || now < last.received_at.plus(VOLUNTEER_PAUSE / 2))
    {
        return Err(Refusal::TooSoon);
    }
    let is_release = |result: &&SampleResult| {
        let package = &result.artifact.slot.package;
        package.version().is_some() && WatchList::takes(package).is_ok()
    };
    let (mismatches, others): (Vec<_>, Vec<_>) =
        report.results.iter().filter(is_release).partition(|result| result.outcome == SampleOutcome::Mismatch);
    // The calls come first, because the node sends its results again after an error, and a repeated call changes nothing.
    let declined = calls::add(store, &volunteer, mismatches.iter().map(|result| &result.artifact), now)?;
    let credited = document.update(|volunteer: &mut Option<Volunteer>| {
        let volunteer = volunteer.as_mut()?;
        volunteer.report = Some(StoredReport::of(report, now));
        volunteer.declined += declined;
        volunteer.credit.results += (mismatches.len() + others.len()) as u64;
        volunteer.credit.matches += others.iter().filter(|result| result.outcome == SampleOutcome::Match).count() as u64;
        volunteer.credit.recent.splice(..0, others.iter().copied().cloned());
        volunteer.credit.recent.truncate(LISTED_MAX);
        Some(())
    });
    credited?.ok_or(Refusal::Unknown)
}

/// Records how a call has ended. `finding` is its file if the voters have confirmed it.
fn end_call(state: &State, operator: OperatorId, finding: Option<&ArtifactId>) -> io::Result<()> {
    document(state, operator).update(|volunteer: &mut Option<Volunteer>| match (volunteer, finding) {
        (Some(Volunteer { credit, .. }), Some(file)) => {
            credit.confirmed += 1;
            credit.findings.insert(0, file.clone());
            credit.findings.truncate(LISTED_MAX);
        }
        (Some(volunteer), None) => volunteer.unconfirmed += 1,
        (None, _) => {}
    })
}

impl Volunteer {
    pub(crate) fn last_seen(&self) -> Timestamp {
        self.report.as_ref().map_or(self.joined_at, |report| report.received_at)
    }

    /// Returns whether its calls come from the half of the allowance that all new keys share. A key that cries wolf is new again.
    pub(crate) fn is_new(&self, now: Timestamp) -> bool {
        now < self.joined_at.plus(PROBATION) || self.credit.results < PROBATION_RESULTS || self.unconfirmed > self.credit.confirmed
    }
}
