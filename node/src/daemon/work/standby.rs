//! Leaves jobs to other operators, and takes them up again after a dissent.

use std::sync::Arc;
use std::time::Duration;

use quorate_tally::crew::{Duty, Release};
use tokio::time::Instant;

use super::{Share, Work, now};
use crate::daemon::DaemonError;
use crate::feed::Feeds;
use crate::queue::{Claim, Pending};

/// How often the node looks for dissents.
const CALL_EVERY: Duration = Duration::from_secs(1);

impl Work {
    pub(in crate::daemon) fn set_share(&mut self, share: Option<Share>) {
        self.share = share.map(Arc::new);
    }

    /// Returns the claim if the node has to build the job now.
    pub(super) async fn unless_shared(&mut self, claim: Claim, job: &Pending) -> Result<Option<Claim>, DaemonError> {
        let Some(share) = self.share.clone() else { return Ok(Some(claim)) };
        let job = job.clone();
        let (package, waited) = (job.job.package.clone(), job.standby());
        let release = Release::of(&package);
        let decide = move |feeds: &Feeds| {
            let answers = share.answers(&job, feeds);
            Ok((share.duty(&job, &answers), answers.is_disputed(release)))
        };
        let (duty, is_disputed) = self.on_feeds(decide).await?;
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
                self.jobs.stand_by(claim, standby, now().plus(pause), now())?;
            }
            Duty::Done => self.jobs.finish(claim.id())?,
        }
        Ok(None)
    }

    /// Ends the pause of every job that stands by for a release with a dissent, or of all if the node no longer shares.
    pub(super) async fn call_disputed(&mut self) -> Result<(), DaemonError> {
        if self.called_at.elapsed() < CALL_EVERY {
            return Ok(());
        }
        self.called_at = Instant::now();
        let (called, reason): (Option<Vec<_>>, _) = if self.share.is_some() {
            (Some(self.on_feeds(|feeds| Ok(feeds.answers(|answers| answers.disputed().collect()))).await?), "somebody dissents")
        } else {
            (None, "this node does not share")
        };
        let releases = self.jobs.call(called.as_deref(), now())?;
        if releases > 0 {
            tracing::info!(releases, "no longer standing by: {reason}");
        }
        Ok(())
    }
}
