//! The audit behind `quorate-node attest build`: it rebuilds what a publisher has not published yet, and makes no report.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_proto::result::RebuildResult;
use quorate_proto::statement::Statement;
use quorate_proto::{ArtifactId, Purl};
use quorate_report::text::count;
use quorate_scan::SourceOptions;
use quorate_scan::project::{Project, Start};
use tokio::time::{Instant, timeout_at};

use super::known::Audit;
use super::{Args, open, work};

impl Args {
    pub(crate) const fn sources(&self) -> &SourceOptions {
        &self.engine.sources
    }

    pub(crate) const fn repeats_failures(&self) -> bool {
        self.again
    }

    /// Reads the project. Returns `None` if it has no packages.
    pub(crate) async fn select(&self) -> anyhow::Result<Option<Project>> {
        Ok(match Project::select(self.invocation(), || self.inspector()).await? {
            Start::Selected(project) => Some(*project),
            Start::Accepted | Start::Reported(_) => None,
        })
    }

    /// Rebuilds the files of the `public` packages that are not `published`, until the `deadline`. Returns the latest result about each.
    pub(crate) async fn rebuild_unpublished(
        &self,
        project: Project,
        public: &BTreeSet<Purl>,
        published: Vec<ArtifactId>,
        deadline: Option<Instant>,
    ) -> anyhow::Result<Vec<Statement<RebuildResult>>> {
        let dir = self.dir()?;
        let config = self.config(&dir);
        let audit = Arc::new(Audit { published, ..open(self, &dir, &config, Arc::new(project))? });
        let mut packages = audit.project.packages_to_check(&*audit);
        packages.retain(|package, _| public.contains(package));
        let private = audit.project.packages().len() - public.len();
        if private > 0 {
            eprintln!("note: left out {} that may be private", count(private, "package"));
        }
        let work = Box::pin(work(self, &config, &audit, packages));
        let ended = match deadline {
            Some(deadline) => timeout_at(deadline, work).await.ok(),
            None => Some(work.await),
        };
        match ended.transpose()? {
            Some(failures) if failures.is_empty() => {}
            Some(failures) => eprintln!("warning: no result for {}; the next run tries again", count(failures.len(), "package")),
            None => eprintln!("warning: the time of `--stop-after` is over; the next run rebuilds the remaining packages"),
        }
        Ok(audit.results.latest(public))
    }
}
