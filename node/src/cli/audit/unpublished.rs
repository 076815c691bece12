//! The audit behind `quorate-node attest build`: it rebuilds what a publisher has not published yet, and makes no report.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_proto::result::RebuildResult;
use quorate_proto::statement::Statement;
use quorate_proto::{ArtifactId, Purl};
use quorate_report::text::count;
use quorate_scan::SourceOptions;
use quorate_scan::collect::known::KnownProject;
use tokio::time::{Instant, timeout_at};

use super::shared::Audit;
use super::task::Task;
use super::{Args, Sandbox, open, work};

impl Args {
    pub(crate) const fn sources(&self) -> &SourceOptions {
        &self.engine.sources
    }

    pub(crate) const fn repeats_failures(&self) -> bool {
        self.again
    }

    /// Reads the project. Returns `None` if it has no packages.
    pub(crate) async fn select(&self) -> anyhow::Result<Option<KnownProject>> {
        quorate_scan::select_project(self.invocation(), &Sandbox { args: self, ended: OnceCell::new() }).await
    }

    /// Rebuilds the files of the `public` packages that are not `published`, until the `deadline`. Returns the latest result about each.
    pub(crate) async fn rebuild_unpublished(
        &self,
        known: KnownProject,
        public: &BTreeSet<Purl>,
        published: Vec<ArtifactId>,
        deadline: Option<Instant>,
    ) -> anyhow::Result<Vec<Statement<RebuildResult>>> {
        let audit = Arc::new(Audit { published, ..open(self, &known.project.advice)? });
        let mut packages = known.packages_to_check(known.given(), |_| true);
        packages.retain(|package, _| public.contains(package));
        let private = known.project.packages().len() - public.len();
        if private > 0 {
            eprintln!("note: left out {} that may be private", count(private, "package"));
        }
        let work = Box::pin(work(self, &audit, Task::of_project(&audit, &Arc::new(known), packages)));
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
