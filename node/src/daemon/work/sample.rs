//! The results of a volunteer. They go into its reports and never into its feed, so that none counts as a vote after a promotion.
//!
//! A finding stays in the queue until the coordinator has acknowledged it, so neither an outage nor a restart loses a mismatch.

use std::collections::BTreeMap;

use quorate_proto::network::WatchList;
use quorate_proto::node_report::sample::{RESULTS_MAX, SampleOutcome, SampleResult};
use quorate_tally::word::objects;

use super::{Work, now};
use crate::attest::Finding;
use crate::daemon::DaemonError;
use crate::queue::JobId;

/// No job begins while this many results wait for the coordinator.
const UNREPORTED_MAX: usize = 10 * RESULTS_MAX;

#[derive(Default)]
pub(super) struct Sample {
    unreported: BTreeMap<JobId, SampleResult>,
    acknowledged: Vec<JobId>,
}

impl Sample {
    pub(super) fn is_full(&self) -> bool {
        self.unreported.len() >= UNREPORTED_MAX
    }
}

/// A finding that needed no build is inconclusive, because the voters compare every release themselves.
fn outcome_of(finding: &Finding) -> SampleOutcome {
    if finding.outcome.rebuilt().is_some() && objects(&finding.outcome, finding.account.as_deref()) {
        SampleOutcome::Mismatch
    } else if finding.outcome.reproduces() {
        SampleOutcome::Match
    } else {
        SampleOutcome::Inconclusive
    }
}

impl Work {
    /// Ends the jobs whose results the coordinator has, and takes in the new findings.
    pub(super) fn update_sample(&mut self) -> Result<(), DaemonError> {
        let Some(sample) = &mut self.sample else { return Ok(()) };
        while let Some(&id) = sample.acknowledged.last() {
            self.jobs.finish(id)?;
            sample.unreported.remove(&id);
            sample.acknowledged.pop();
        }
        for (_, id) in self.jobs.built()? {
            if sample.unreported.contains_key(&id) {
                continue;
            }
            let Some(finding) = self.jobs.staged(id, now())? else { continue };
            // A release of another registry may be private, and no voter could rebuild it.
            if WatchList::takes(&finding.package).is_err() {
                self.jobs.finish(id)?;
                continue;
            }
            self.results.count(finding.outcome.class());
            sample.unreported.insert(id, SampleResult::new(finding.artifact(), outcome_of(&finding)));
        }
        Ok(())
    }

    /// Returns the results for the next report, with the mismatches first.
    pub(in crate::daemon) fn unreported(&self) -> Vec<(JobId, SampleResult)> {
        let Some(sample) = &self.sample else { return Vec::new() };
        let mut results: Vec<_> = sample.unreported.iter().filter(|(id, _)| !sample.acknowledged.contains(id)).collect();
        results.sort_by_key(|(_, result)| result.outcome != SampleOutcome::Mismatch);
        results.into_iter().take(RESULTS_MAX).map(|(id, result)| (*id, result.clone())).collect()
    }

    pub(in crate::daemon) fn acknowledge(&mut self, jobs: Vec<JobId>) {
        if let Some(sample) = &mut self.sample {
            sample.acknowledged.extend(jobs);
        }
    }
}
