//! The audit behind `quorate-node attest build`: it rebuilds what a publisher has not published yet, and makes no report.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use futures::{StreamExt as _, stream};
use quorate_proto::result::RebuildResult;
use quorate_proto::statement::Statement;
use quorate_proto::{ArtifactId, PackageType, Purl};
use quorate_report::text::count;
use quorate_scan::SourceOptions;
use quorate_scan::collect::known::KnownProject;
use quorate_scan::collect::rebuilds::WantedRelease;
use tokio::time::{Instant, timeout_at};

use super::shared::Audit;
use super::task::Task;
use super::{Args, Sandbox, engine, open, work};

/// How many packages are looked up at the same time.
const LOOKUPS_AT_ONCE: usize = 8;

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

    /// Returns the newest release of each `pinned` package, unless that is the pinned one. Actions and Debian packages have none.
    pub(crate) async fn newest_releases(&self, known: &KnownProject, pinned: &BTreeSet<Purl>) -> anyhow::Result<BTreeSet<Purl>> {
        let engine = &engine(self, self.config(&self.dir()?), &open(self, &known.project.advice)?)?;
        let has_newest = |release: &&Purl| release.kind().is_some_and(|kind| kind != PackageType::Deb);
        let packages: BTreeSet<_> = pinned.iter().filter(has_newest).map(Purl::without_version).collect();
        let look_up = async |package: Purl| {
            let release =
                async { anyhow::Ok(Purl::of(package.package_type(), &package.path(), Some(&engine.newest_version(&package).await?))?) };
            release.await.inspect_err(|error| eprintln!("warning: the newest release of {package} is left out: {error:#}")).ok()
        };
        let newest: Vec<_> = stream::iter(packages).map(look_up).buffer_unordered(LOOKUPS_AT_ONCE).collect().await;
        Ok(newest.into_iter().flatten().filter(|release| !pinned.iter().any(|pin| pin.is_same_release(release))).collect())
    }

    /// Rebuilds the files of the `newest` releases and then of the `public` packages that are not `published`, until the `deadline`.
    /// Returns the latest result about each.
    pub(crate) async fn rebuild_unpublished(
        &self,
        known: KnownProject,
        public: &BTreeSet<Purl>,
        newest: &BTreeSet<Purl>,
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
        let work = Box::pin(async {
            // Nobody has pinned a file of these yet, so each gets the one that a node would choose.
            let of_release = |package: &Purl| {
                let (installed, given) = (BTreeSet::new(), BTreeSet::new());
                Task::of_list(
                    &audit,
                    WantedRelease { package: package.clone(), files: vec![(None, None)], installed, given, lacks_bytes: false },
                )
            };
            let mut failures = work(self, &audit, newest.iter().map(of_release).collect()).await?;
            failures.extend(work(self, &audit, Task::of_project(&audit, &Arc::new(known), packages)).await?);
            anyhow::Ok(failures)
        });
        let ended = match deadline {
            Some(deadline) => timeout_at(deadline, work).await.ok(),
            None => Some(work.await),
        };
        match ended.transpose()? {
            Some(failures) if failures.is_empty() => {}
            Some(failures) => eprintln!("warning: no result for {}; the next run tries again", count(failures.len(), "package")),
            None => eprintln!("warning: the time of `--stop-after` is over; the next run rebuilds the remaining packages"),
        }
        Ok(audit.results.latest(&(public | newest)))
    }
}
