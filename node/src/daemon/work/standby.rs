//! Leaves jobs to other operators, and takes them up again after a dissent.

use std::sync::Arc;
use std::time::Duration;

use quorate_tally::crew::{Answers, Duty, Release};
use tokio::time::Instant;

use super::{Share, Work, now};
use crate::daemon::DaemonError;
use crate::queue::Claim;

/// How often the node looks for dissents.
const CALL_EVERY: Duration = Duration::from_secs(1);

/// Most releases that one round takes up again when sharing has ended.
const CALLED_MAX: usize = 1000;

impl Work {
    pub(in crate::daemon) fn set_share(&mut self, share: Option<Share>) {
        self.share = share.map(Arc::new);
    }

    /// Returns the claim if the node has to build the job now.
    pub(super) async fn unless_shared(&mut self, claim: Claim) -> Result<Option<Claim>, DaemonError> {
        let Some(share) = self.share.clone() else { return Ok(Some(claim)) };
        let Some(job) = self.backlog.claimed(&claim, now())? else { return Ok(Some(claim)) };
        let (package, waited) = (job.job.package.clone(), job.standby());
        let release = Release::of(&package);
        let decide = move |answers: &Answers| (share.duty(&job, answers), answers.is_disputed(release));
        let (duty, is_disputed) = self.on_feeds(move |feeds| Ok(feeds.answers(decide))).await?;
        match duty {
            Duty::Build => {
                if waited.is_some() && !is_disputed {
                    tracing::info!(%package, "stepping in: other operators have reached no quorum");
                }
                return Ok(Some(claim));
            }
            Duty::StandBy(standby, pause) => {
                if waited.is_none() {
                    tracing::info!(%package, "standing by: other operators build it");
                }
                self.backlog.stand_by(claim, standby, now().plus(pause), now())?;
            }
            Duty::Done => self.backlog.finish(claim.id())?,
        }
        Ok(None)
    }

    /// Ends the pause of every job that stands by for a release with a dissent, or of all if the node no longer shares.
    pub(super) async fn call_disputed(&mut self) -> Result<(), DaemonError> {
        let waiting = self.backlog.standing_by().len();
        if waiting == 0 || self.called_at.elapsed() < CALL_EVERY {
            return Ok(());
        }
        self.called_at = Instant::now();
        let (called, reason): (Vec<_>, _) = if self.share.is_some() {
            (self.on_feeds(|feeds| Ok(feeds.answers(|answers| answers.disputed().collect()))).await?, "somebody dissents")
        } else {
            (self.backlog.standing_by().take(CALLED_MAX).collect(), "this node does not share")
        };
        called.into_iter().try_for_each(|release| self.backlog.call(release, now()))?;
        let releases = waiting - self.backlog.standing_by().len();
        if releases > 0 {
            tracing::info!(releases, "no longer standing by: {reason}");
        }
        Ok(())
    }
}
