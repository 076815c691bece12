//! What must hold at the end of the week, and its figures.

use quorate_schedule::List;

use super::operator::{END, Record};
use super::registry::{Content, Host, Registry, Release};
use super::{HOUR, Stress, Week};
use crate::invariants::BrokenPromise;
use crate::measurements::Unit;
use crate::scenario::Report;

/// The least share of the builds of listed and flagged releases that must be part of a quorum, in thousandths.
const USEFUL_BUILDS_MIN: u64 = 800;

/// The least share of listed releases with unchecked changes that must have a quorum within an hour, in thousandths.
const PROMPT_QUORUMS_MIN: u64 = 990;

/// The share of npm's downloads that its 20,000 most downloaded packages have, in thousandths.
const LISTED_DOWNLOADS: u64 = 987;

/// What everybody has done in a week.
pub(super) struct Outcome<'r> {
    pub(super) week: Week,
    pub(super) registry: &'r Registry,
    pub(super) voters: Vec<Record>,
    pub(super) volunteers: Vec<Record>,
}

impl Outcome<'_> {
    pub(super) fn report(&self) -> Report {
        let is_hidden = |release: Release| release.content == Content::HiddenHijack;
        let prompt = self.share(|release| self.needs_prompt_quorum(release), |at| self.has_prompt_quorum(at));
        let listed = self.share(|release| is_hidden(release) && release.is_listed, |at| self.has_quorum(at));
        let unlisted = self.share(|release| is_hidden(release) && !release.is_listed, |at| self.has_quorum(at));
        // A hijack is as likely to be built as any other release with unchecked changes. A week has only 330 of them, so their share
        // varies by five percentage points between seeds, while this one hardly does.
        let is_sampled = |release: Release| matches!(release.content, Content::Unchecked | Content::HiddenHijack) && !release.is_listed;
        let sampled = self.share(is_sampled, |at| self.is_built_before(at, END - HOUR));
        let shared = self.releases(|release| release.is_listed || release.content == Content::VisibleHijack).map(|at| self.votes(at));
        let shared: Vec<_> = shared.collect();
        let useful = per_mille(shared.iter().filter(|votes| **votes >= self.week.quorum()).sum(), shared.iter().sum());

        let mut exceptions = self.exceptions();
        exceptions.push(("listed_releases_have_a_quorum_within_an_hour", usize::from(prompt < PROMPT_QUORUMS_MIN)));
        exceptions.push(("builds_add_up_to_quorums", usize::from(useful < USEFUL_BUILDS_MIN)));
        exceptions.push(("samples_add_up", usize::from(sampled < self.found_min())));
        let broken = exceptions.into_iter().filter(|(_, count)| *count > 0);
        let broken = broken.map(|(promise, count)| BrokenPromise { promise, how: format!("{count} exceptions") }).collect();

        let mut report = Report { broken, ..Report::default() };
        let weighted = (listed * LISTED_DOWNLOADS + unlisted * (1000 - LISTED_DOWNLOADS)) / 1000;
        for (name, share) in [
            ("listed releases with unchecked changes that have a quorum within an hour", prompt),
            ("builds of listed and flagged releases that are part of a quorum", useful),
            ("hijacks in unchecked code that raise an alert", self.share(is_hidden, |at| self.has_quorum(at))),
            ("the same, of unlisted packages", unlisted),
            ("the same, weighted by downloads", weighted),
            ("unlisted releases with unchecked changes that somebody has built", sampled),
        ] {
            report.measurements.number(name, Unit::PerMille, share);
        }
        for record in &self.voters {
            report.measurements.number("most jobs in a queue", Unit::Count, record.jobs_max as u64);
            report.measurements.number("repeated comparisons", Unit::Count, record.repeated_comparisons as u64);
        }
        report
    }

    /// Returns the promises that allow no exception, each with the number of exceptions.
    fn exceptions(&self) -> Vec<(&'static str, usize)> {
        let voters = |is_wrong: &dyn Fn(&Record) -> bool| self.voters.iter().filter(|record| is_wrong(record)).count();
        // A backlog and a flood leave no time for unlisted releases.
        let has_time = matches!(self.week.stress, None | Some(Stress::Liars));
        let is_reached = |release: Release| release.uploaded >= 0 && (release.is_listed || has_time);
        let is_unseen = |at: &usize| voters(&|record| !record.is_compared[*at] && record.built_at(*at).is_none()) > 0;
        let is_found = |at: &usize| self.is_built_before(*at, END - HOUR);
        let with = |content| self.releases(move |release| release.content == content && is_reached(release));
        let jobs_max = List::ALL.map(List::limit).iter().sum::<usize>();
        vec![
            ("every_readable_release_is_compared", self.releases(|release| release.uploaded >= 0).filter(is_unseen).count()),
            ("every_visible_hijack_raises_an_alert", with(Content::VisibleHijack).filter(|at| !self.has_quorum(*at)).count()),
            ("every_found_hijack_raises_an_alert", with(Content::HiddenHijack).filter(is_found).filter(|at| !self.has_quorum(*at)).count()),
            ("no_release_is_built_twice", voters(&|record| record.repeated_builds > 0)),
            ("the_queue_is_bounded", voters(&|record| record.jobs_max > jobs_max || record.leaked_max > 0)),
            ("a_node_that_is_behind_says_so", voters(&|record| record.silent_seconds > 0)),
            ("searches_stay_cheap", voters(&|record| record.repeated_comparisons > self.registry.releases.len() / 10)),
        ]
    }

    /// Returns the least share of unlisted releases with unchecked changes that somebody must build, in thousandths.
    fn found_min(&self) -> u64 {
        match self.week.voters + self.week.volunteers {
            _ if self.week.stress.is_some() => 0,
            ..5 => 0,
            5..30 => 300,
            30.. => 700,
        }
    }

    /// Returns whether a release is listed, has unchecked changes, and is followed by an hour without an outage.
    fn needs_prompt_quorum(&self, release: Release) -> bool {
        let hour = [release.uploaded, release.uploaded + HOUR];
        let is_up = |record: &&Record| !hour.iter().any(|second| record.outage.contains(second));
        let is_calm = hour.iter().all(|second| self.registry.can_read(release, *second));
        let is_unchecked = matches!(release.content, Content::Unchecked | Content::HiddenHijack);
        release.is_listed
            && release.uploaded >= 0
            && is_unchecked
            && is_calm
            && self.voters.iter().filter(is_up).count() >= self.week.quorum()
    }

    fn has_prompt_quorum(&self, at: usize) -> bool {
        let end = self.registry.releases[at].uploaded + HOUR;
        self.voters.iter().filter(|record| record.built_at(at).is_some_and(|second| second <= end)).count() >= self.week.quorum()
    }

    fn is_built_before(&self, at: usize, end: i64) -> bool {
        self.voters.iter().chain(&self.volunteers).any(|record| record.built_at(at).is_some_and(|second| second < end))
    }

    fn has_quorum(&self, at: usize) -> bool {
        self.votes(at) >= self.week.quorum()
    }

    fn votes(&self, at: usize) -> usize {
        self.voters.iter().filter(|record| record.built_at(at).is_some()).count()
    }

    /// Returns the numbers of the releases that are `wanted` and whose repository exists.
    fn releases(&self, wanted: impl Fn(Release) -> bool) -> impl Iterator<Item = usize> {
        let all = self.registry.releases.iter().enumerate();
        all.filter(move |(_, release)| release.host != Host::Gone && wanted(**release)).map(|(number, _)| number)
    }

    fn share(&self, wanted: impl Fn(Release) -> bool, holds: impl Fn(usize) -> bool) -> u64 {
        per_mille(self.releases(&wanted).filter(|at| holds(*at)).count(), self.releases(&wanted).count())
    }
}

fn per_mille(part: usize, whole: usize) -> u64 {
    (1000 * part / whole.max(1)) as u64
}
