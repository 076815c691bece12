//! Leaves jobs to other operators, and takes them up again after a dissent.

use std::sync::Arc;
use std::time::Duration;

use quorate_tally::crew::Duty;
use tokio::time::Instant;

use super::{Share, Work, now};
use crate::daemon::DaemonError;
use crate::queue::Claim;

/// How often the node looks for dissents.
const CALL_EVERY: Duration = Duration::from_secs(1);

impl Work {
    pub(in crate::daemon) fn set_share(&mut self, share: Option<Share>) {
        self.share = share.map(Arc::new);
    }

    /// Returns the claim if the node has to build the job now.
    pub(super) async fn unless_shared(&mut self, claim: Claim) -> Result<Option<Claim>, DaemonError> {
        let Some(share) = self.share.clone() else { return Ok(Some(claim)) };
        let Some(job) = self.backlog.claimed(&claim, now())? else { return Ok(Some(claim)) };
        let package = job.job.package.clone();
        match self.on_feeds(move |feeds| Ok(feeds.answers(|answers| share.duty(&job, answers)))).await? {
            Duty::Build => return Ok(Some(claim)),
            Duty::StandBy(standby, pause) => {
                tracing::debug!(%package, ?standby, "standing by for other operators");
                self.backlog.stand_by(claim, standby, now().plus(pause), now())?;
            }
            Duty::Done => self.backlog.finish(claim.id())?,
        }
        Ok(None)
    }

    /// Ends the pause of every job that stands by for a release with a dissent.
    pub(super) async fn call_disputed(&mut self) -> Result<(), DaemonError> {
        if !self.backlog.has_standby() || self.called_at.elapsed() < CALL_EVERY {
            return Ok(());
        }
        self.called_at = Instant::now();
        let disputed: Vec<_> = self.on_feeds(|feeds| Ok(feeds.answers(|answers| answers.disputed().collect()))).await?;
        Ok(disputed.into_iter().try_for_each(|release| self.backlog.call(release, now()))?)
    }
}
