//! Decides whether a source comparison that still lacks its build may be signed.
//!
//! A worker's comparison is treated like its builds: a second builder repeats it if it flags the release, or if the job was drawn for a check.

use std::time::Instant;

use quorate_proto::Digest;

use super::{Builder, Case, Dispatch};
use crate::comparisons::gist;
use crate::farm::opinions::belongs;
use crate::farm::{Delivery, Remembered};

/// A worker's comparison that a second builder has to confirm.
#[derive(Debug)]
pub(super) struct FirstComparison {
    pub(super) builder: Builder,
    gist: Digest,
}

impl Dispatch {
    /// Settles a job that waits for its build, or offers its comparison to a second builder.
    pub(super) fn take_comparison(&mut self, mut case: Case, builder: &Builder, delivery: Delivery, now: Instant) {
        let is_own = *builder == Builder::Own;
        let is_of_job = is_own || delivery.outcome.as_ref().is_ok_and(|finding| belongs(finding, case.task.job()));
        let may_sign = match (delivery.compared().filter(|_| is_of_job), case.first_comparison.take()) {
            (None, _) => false,
            (Some((artifact, findings)), Some(first)) => self.confirm(&case, &first, builder, gist(&artifact, &findings)),
            (Some((artifact, findings)), None) if !is_own && (case.is_checked || findings.is_flagged()) => {
                case.first_comparison = Some(FirstComparison { builder: builder.clone(), gist: gist(&artifact, &findings) });
                if self.connected(now).iter().any(|other| case.is_for(other)) {
                    return self.open.push(case);
                }
                !findings.is_flagged()
            }
            (Some(_), None) => true,
        };
        let comparison = delivery.comparison.filter(|_| may_sign);
        self.end(&case, Delivery { outcome: delivery.outcome, remembered: Remembered::default(), comparison });
    }

    /// Returns whether the second comparison may be signed. If two workers disagree, neither is believed.
    fn confirm(&mut self, case: &Case, first: &FirstComparison, builder: &Builder, gist: Digest) -> bool {
        let is_own = *builder == Builder::Own;
        let package = &case.task.job().package;
        if first.gist != gist {
            tracing::warn!(%package, first = %first.builder, second = %builder, "two comparisons of one file differ");
            if is_own {
                self.dispute(&first.builder, Some(package));
            }
        }
        first.gist == gist || is_own
    }
}
