//! Renders the list of operators with their status, work and concerns, and the volunteers.

use std::collections::BTreeMap;

use maud::{Html, html};
use quorate_proto::{OperatorId, Timestamp};
use quorate_tally::{Policy, Record};

use super::declared::Declared;
use super::dissent::{self, Dissents};
use super::layout::{columns, operator_path};
use super::words;
use crate::attendance::{Member, Presence};
use crate::members::volunteers::{self, Volunteer};
use crate::serve::survey::{DAYS, Survey};
use crate::store::{DayCoverage, NodeSummary, Store, StoreError};

/// Largest number of operators on the page. Usual policies have far fewer.
const OPERATORS_SHOWN: usize = 150;

/// Largest number of volunteers on the page.
const VOLUNTEERS_SHOWN: usize = 50;

/// The data of the page.
pub(super) struct Operators {
    threshold: usize,
    rows: Vec<Row>,
    all: usize,
    volunteers: Vec<Volunteer>,
}

/// An operator, with what its page shows in detail.
struct Row {
    name: String,
    operator: OperatorId,
    presence: Presence,
    /// The new files that it has compared, and rebuilt, in the days of the survey. `None` before the first survey.
    work: Option<[u64; 2]>,
    nodes: Vec<NodeSummary>,
    marks: usize,
    /// The number of recent verdicts that the operator contradicts.
    dissents: usize,
    record: Record,
    revokes: bool,
}

impl Operators {
    pub(super) fn load(store: &Store, policy: &Policy, survey: Option<&Survey>, now: Timestamp) -> Result<Self, StoreError> {
        let contradicted = Dissents::load(store)?;
        let row = |member: Member| {
            let (operator, presence) = (member.operator, member.presence(now));
            let (nodes, marks, record) = (store.nodes_of(operator)?, store.marks_of(operator)?.len(), store.record_of(operator)?);
            let (revokes, dissents) = (Declared::by(store, operator).revokes(), contradicted.of(operator).count());
            let total = |survey: &Survey, files: fn(&DayCoverage) -> &BTreeMap<OperatorId, u64>| {
                survey.days.iter().filter_map(|day| files(day).get(&operator)).sum()
            };
            let work = survey.map(|survey| [total(survey, |day| &day.comparisons), total(survey, |day| &day.rebuilds)]);
            Ok(Row { name: member.name, operator, presence, work, nodes, marks, dissents, record, revokes })
        };
        let mut rows = Member::all(store, policy)?.into_iter().take(OPERATORS_SHOWN).map(row).collect::<Result<Vec<_>, StoreError>>()?;
        rows.sort_by(|a, b| a.name.cmp(&b.name));
        let mut volunteers =
            volunteers::all(&store.state()).map_err(|source| StoreError::Io { activity: "reading the volunteers", source })?;
        // Anybody can choose a name, so only those who have worked get a row.
        volunteers.retain(|volunteer| volunteer.credit.results > 0 && !policy.enrolled().contains(&volunteer.operator));
        volunteers.truncate(VOLUNTEERS_SHOWN);
        Ok(Self { threshold: policy.threshold(), rows, all: policy.enrolled().len(), volunteers })
    }

    pub(super) fn render(&self) -> Html {
        html! {
            section class="lead" {
                h1 { "Operators" }
                p class="sub" {
                    strong { (self.all) } " operators can vote under this coordinator's policy. A verdict needs a quorum of "
                    strong { (self.threshold) } " operators with the same result. Each operator has one vote, even with many nodes."
                }
            }
            table class="list" {
                (columns(&["Operator", "Status", "Compared", "Rebuilt", "Concerns"], &["Compared", "Rebuilt"]))
                tbody { @for row in &self.rows { (row.render()) } }
            }
            p class="quiet" { "The numbers count the files of the last " (DAYS) " days that an operator has checked within a day of their upload. " (dissent::scope()) }
            @if self.all > self.rows.len() { p class="quiet" { "Only " (self.rows.len()) " of " (self.all) " are shown. " a href="/api/v1/operators" { "All operators (JSON)" } } }
            @if !self.volunteers.is_empty() { (self.render_volunteers()) }
            p { a href="/join" { "Join this network →" } }
        }
    }

    fn render_volunteers(&self) -> Html {
        html! {
            h2 id="volunteers" { "Volunteers" }
            p {
                "Volunteers have no vote. They rebuild samples of the releases that nobody has listed, and a mismatch calls the operators above. "
                "The number of rebuilds is each volunteer's own claim. " a href="/api/v1/volunteers" { "All volunteers (JSON)" }
            }
            table class="list" {
                (columns(&["Volunteer", "Confirmed findings", "Rebuilds", "Last seen (UTC)"], &["Confirmed findings", "Rebuilds"]))
                tbody {
                    @for volunteer in &self.volunteers {
                        tr {
                            td data-label="Volunteer" class="break" { (words::plain(&volunteer.name, 64)) }
                            td data-label="Confirmed findings" class="num" { (words::number(volunteer.credit.confirmed)) }
                            td data-label="Rebuilds" class="num" { (words::number(volunteer.credit.results)) }
                            td data-label="Last seen" class="time" { (words::time(volunteer.last_seen())) }
                        }
                    }
                }
            }
        }
    }
}

impl Row {
    fn has_two_histories(&self) -> bool {
        self.nodes.iter().any(|node| node.equivocated)
    }

    fn is_clean(&self) -> bool {
        !self.revokes && !self.has_two_histories() && self.marks == 0 && self.dissents == 0 && !self.record.is_follower()
    }

    fn render(&self) -> Html {
        html! {
            tr {
                td data-label="Operator" class="break" { a href=(operator_path(&self.operator)) { strong { (words::plain(&self.name, 64)) } } }
                td data-label="Status" class="break" { (status(&self.presence)) }
                @for (at, label) in ["Compared", "Rebuilt"].into_iter().enumerate() {
                    td data-label=(label) class="num" { (self.work.map_or_else(|| "–".to_owned(), |work| words::number(work[at]))) }
                }
                td data-label="Concerns" {
                    @if self.is_clean() { span class="quiet" { "none found" } }
                    @if self.dissents > 0 {
                        a class="warn" href={ (operator_path(&self.operator)) "#dissent" } { "disagreed with the quorum on " (words::counted(self.dissents, "file")) } " "
                    }
                    @if self.revokes { span class="badge flag" { "revoked key" } " " }
                    @if self.has_two_histories() { span class="badge flag" { "conflicting journals" } " " }
                    @if self.marks > 0 { span class="badge flag" { (words::counted(self.marks, "broken rule")) } " " }
                    @if self.record.is_follower() { span class="badge flag" { "independence unproven" } span class="detail" { "All its votes may be copies" } }
                }
            }
        }
    }
}

fn status(presence: &Presence) -> Html {
    html! {
        @match presence {
            Presence::Working => span class="badge v-agree" { "working" },
            Presence::Logging => { span class="badge v-neutral" { "active" } span class="detail" { "It sends no reports, but has signed a result within a day." } }
            Presence::Paused(reason) => { span class="badge v-failed" { "paused" } span class="detail" { (words::plain(reason, 200)) } }
            Presence::Silent(Some(time)) => { span class="badge v-differ" { "stopped" } span class="detail" { "Last seen " (words::time(*time)) " UTC" } }
            Presence::Silent(None) => span class="badge v-differ" { "never started" },
        }
    }
}
