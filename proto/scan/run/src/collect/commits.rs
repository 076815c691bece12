//! Finds the commits between the version that a project used before and the current one.

use futures::StreamExt as _;
use quorate_inspect::Inspector;
use quorate_inspect::inspector::upgrade::Upgrade;
use quorate_manual::say;
use quorate_proto::result::SourceKind;
use quorate_report::Commits;
use quorate_report::text::{plain, with_causes};

use super::fact_cache::FactCache;
use super::findings::Findings;
use super::package::PackageFacts;
use crate::clock::now;
use crate::select::project::{is_lower, replaced_version};

/// The maximum number of repositories that are queried concurrently.
const AT_ONCE: usize = 4;

/// Adds the commits to the facts about each upgraded package. An error only prints a note, because no decision depends on these commits.
pub(super) async fn add(packages: &mut [PackageFacts<'_>], findings: &Findings, stored: Option<&FactCache>, inspector: &Inspector) {
    let asked = futures::stream::iter(packages).for_each_concurrent(AT_ONCE, async |facts| {
        facts.commits = of(facts, findings, stored, inspector).await;
    });
    asked.await;
}

async fn of(facts: &PackageFacts<'_>, findings: &Findings, stored: Option<&FactCache>, inspector: &Inspector) -> Option<Commits> {
    let package = facts.entry().purl.as_ref()?;
    let since = replaced_version(package, &facts.before).filter(|version| is_lower(version, package))?;
    let source = findings.get(package)?.source().filter(|source| source.kind == SourceKind::Git)?;
    if let Some(commits) = stored.and_then(|stored| stored.commits(package, source, &since, now())) {
        return Some(commits);
    }
    let tell = |error| say!("note: the commits of {package} are not shown: {}", plain(&with_causes(&error)));
    let Upgrade { commits: count, has_more, people, comparison, .. } =
        inspector.upgrade(package, source, &since).await.map_err(tell).ok()??;
    let commits = Commits { since, count, has_more, people, comparison };
    if let Some(stored) = stored {
        stored.store_commits(package, source, &commits);
    }
    Some(commits)
}
