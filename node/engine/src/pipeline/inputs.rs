//! Finds the inputs of a build that are not settled. SPEC source-comparison: When a rebuild counts.
//!
//! A match proves that the commit and the packages that the build installed give the published bytes. All nodes install the same
//! packages, so without this check a hijacked build tool would get its payload verified by every one of them.

mod notes;
mod reports;
mod standing;

use std::cmp::Reverse;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt as _, StreamExt as _, stream};
use quorate_inspect::release::Release;
use quorate_proto::action::ActionRef;
use quorate_proto::provenance::ResourceDescriptor;
use quorate_proto::{Digest, FileName, PackageType, Purl, Timestamp};
use tokio::time::{Instant, timeout_at};

use super::uncounted::Doubt;
use super::{Engine, now};
use crate::ecosystem::WORKFLOW_ACTION;
use crate::finding::Finding;
use crate::proxy::describe;
use notes::Notes;
pub(super) use reports::Reports;
pub use reports::has_blocked_input;
pub(super) use standing::SETTLED_AGE;
use standing::{Scan, Times};

/// How many inputs are looked up in their registry at once, and how many are scanned.
const LOOKUPS_AT_ONCE: usize = 8;
const SCANS_AT_ONCE: usize = 4;
/// The time limit for the scans of all inputs of one build. An input that is not reached has no result, and the next check goes on there.
const SCANS_TIME_LIMIT: Duration = Duration::from_mins(5);

/// A published file or an action that a build has used.
#[derive(Clone, Debug)]
struct Input {
    package: Purl,
    /// `None` if the release has only one file.
    file: Option<FileName>,
    digest: Digest,
    /// Whether its registry has been found to state no upload time.
    is_undated: bool,
}

/// An input that keeps a build from counting.
pub(super) struct Unsettled {
    pub(super) doubt: Doubt,
    /// When the input was uploaded, if a build that sees an earlier registry could go without it.
    pub(super) uploaded_at: Option<Timestamp>,
}

impl Input {
    /// Lists the inputs of a build from its provenance.
    fn all_of(built: &Finding) -> Vec<Self> {
        let fetched = built.provenance.iter().flat_map(|provenance| &provenance.predicate.build_definition.resolved_dependencies);
        let actions = built.assists.iter().filter(|assist| assist.name == WORKFLOW_ACTION);
        let files = fetched.filter_map(|file| Self::of_file(file, &built.package));
        files.chain(actions.filter_map(|assist| Self::of_action(&assist.value.parse().ok()?))).collect()
    }

    fn of_file(fetched: &ResourceDescriptor, release: &Purl) -> Option<Self> {
        // Only the files that the proxy has served have a size. The others are the source, the system and the toolchains.
        let package: Purl = fetched.uri.as_ref().filter(|_| fetched.annotations.contains_key("sizeBytes"))?.parse().ok()?;
        match package.kind()? {
            // Packing a crate runs no code of its dependencies, and copies none.
            PackageType::Cargo if release.kind() == Some(PackageType::Cargo) => return None,
            PackageType::Npm | PackageType::Pypi | PackageType::Maven | PackageType::Cargo => {}
            // A module is a copy of a commit that `go.sum` pins, and Debian's packages come from a signed archive.
            PackageType::Golang | PackageType::Deb => return None,
        }
        let file = fetched.name.parse().ok().filter(|_| !package.has_one_file());
        Some(Self { package, file, digest: fetched.digest.as_ref()?.sha256, is_undated: false })
    }

    fn of_action(action: &ActionRef) -> Option<Self> {
        let (name, commit) = (action.name(), action.commit()?);
        Some(Self {
            package: name.release(commit.as_str()).ok()?,
            file: Some(name.file_name()),
            digest: name.digest(&commit),
            is_undated: false,
        })
    }

    fn name(&self) -> String {
        format!("{} {}", self.package.path(), self.package.version().unwrap_or_default())
    }

    fn doubt(&self, problem: &str, recheck_at: Option<Timestamp>) -> Doubt {
        Doubt { subject: self.package.to_string(), reason: format!("its build used {}, which {problem}", self.name()), recheck_at }
    }
}

impl Engine {
    /// Judges the inputs of each build as if its release had this age. It is for benchmarks and tests, whose findings nobody signs.
    #[doc(hidden)]
    #[must_use]
    pub fn judging_inputs_at_age(self, age: Option<Duration>) -> Self {
        Self { judges_inputs_at_age: age, ..self }
    }

    fn times(&self, public_since: Timestamp, released_at: Timestamp) -> Times {
        Times { public_since, released_at, now: self.judges_inputs_at_age.map_or_else(now, |age| released_at.plus(age)) }
    }

    /// Returns the inputs of a build that are not settled. `released_at` is the time of the release's first file.
    pub(super) fn unsettled_inputs<'a>(&'a self, built: &'a Finding, released_at: Timestamp) -> BoxFuture<'a, Vec<Unsettled>> {
        Box::pin(async move {
            if self.is_rehearsal {
                return Vec::new();
            }
            let lookups: Vec<_> = Input::all_of(built).into_iter().map(|input| self.dated(input, &built.package, released_at)).collect();
            let dated: Vec<_> = stream::iter(lookups).buffered(LOOKUPS_AT_ONCE).collect().await;
            let reported = self.reports.about(dated.iter().map(|(input, _)| input).collect()).await;

            let (mut unsettled, mut young) = (Vec::new(), Vec::new());
            for ((input, public_since), report) in dated.into_iter().zip(reported) {
                match (report, public_since) {
                    (Some(problem), since) => unsettled.push(Unsettled { doubt: input.doubt(&problem, None), uploaded_at: since.ok() }),
                    (None, Err(error)) => {
                        let recheck_at = standing::next_try(released_at, now());
                        let doubt = input.doubt(&format!("could not be looked up: {error}"), Some(recheck_at));
                        unsettled.push(Unsettled { doubt, uploaded_at: None });
                    }
                    (None, Ok(since)) if released_at < since.plus(SETTLED_AGE) => young.push((input, self.times(since, released_at))),
                    (None, Ok(_)) => {}
                }
            }
            young.sort_by_key(|(_, times)| Reverse(times.public_since));
            let deadline = Instant::now() + SCANS_TIME_LIMIT;
            let scans: Vec<_> = young.iter().map(|(input, times)| self.scan(input, *times, deadline)).collect();
            let scans: Vec<_> = stream::iter(scans).buffered(SCANS_AT_ONCE).collect().await;
            for ((input, times), scan) in young.iter().zip(scans) {
                if let Some((problem, recheck_at)) = scan.problem(*times) {
                    let problem = if input.is_undated { format!("has no upload time in its registry, and {problem}") } else { problem };
                    tracing::debug!(release = %built.package, input = %input.package, problem, "an input is not settled");
                    unsettled.push(Unsettled { doubt: input.doubt(&problem, recheck_at), uploaded_at: Some(times.public_since) });
                }
            }
            unsettled
        })
    }

    /// Scans a release as if it were an input of its own build. Returns what keeps it from passing, and when that may have ended.
    pub(super) async fn problem_without_rebuild<F>(
        &self,
        release: &Release<F>,
        released_at: Timestamp,
    ) -> Option<(String, Option<Timestamp>)> {
        let file = Some(release.file.clone()).filter(|_| !release.package.has_one_file());
        let input = Input { package: release.package.clone(), file, digest: release.digest, is_undated: false };
        let times = self.times(release.registry.published_at.unwrap_or(released_at), released_at);
        self.scan(&input, times, Instant::now() + SCANS_TIME_LIMIT).await.problem(times)
    }

    /// Finds the registry of an input, and since when the input has been public. The error says why the registry could not be asked.
    fn dated<'a>(&'a self, input: Input, release: &'a Purl, released_at: Timestamp) -> BoxFuture<'a, (Input, Result<Timestamp, String>)> {
        Box::pin(async move {
            // Git has no upload times, but the release's commit names the action's.
            if input.package.is_action() {
                return (input, Ok(released_at));
            }
            // A build asks the registry of its release first.
            let own_registry = release.qualifier("repository_url").filter(|_| release.kind() == input.package.kind());
            let places = own_registry.map(|url| input.package.clone().in_repository(url)).into_iter().chain([input.package.clone()]);
            for placed in places.map(|package| Input { package, ..input.clone() }).collect::<Vec<_>>() {
                let notes = Notes::about(&self.context, &placed);
                if let Some((since, is_undated)) = notes.public_since() {
                    return (Input { is_undated, ..placed }, Ok(since));
                }
                match self.inspector.upload_time(&placed.package, placed.file.as_ref()).await {
                    Ok(uploaded_at) => {
                        let stated = uploaded_at.filter(|time| *time <= now());
                        let since = stated.unwrap_or_else(|| self.cache().first_seen(placed.digest));
                        notes.keep_public_since(since, stated.is_none());
                        return (Input { is_undated: stated.is_none(), ..placed }, Ok(since));
                    }
                    Err(error) if error.is_outage() => return (placed, Err(describe(&error))),
                    Err(_) => {}
                }
            }
            // Registries remove malware, so a file that is no longer listed counts as young.
            (input, Ok(released_at))
        })
    }

    /// Compares an input with its source, unless an earlier scan still holds. It rebuilds nothing, and changes no later comparison.
    fn scan<'a>(&'a self, input: &'a Input, times: Times, deadline: Instant) -> BoxFuture<'a, Scan> {
        async move {
            let notes = Notes::about(&self.context, input);
            if let Some(scan) = notes.scan(now()) {
                return scan;
            }
            let settled_before = Timestamp::from_unix_seconds(times.now.unix_seconds() - SETTLED_AGE.as_secs().cast_signed());
            let inspector = self.inspector.clone().without_remembering().skipping_signals_before(Some(settled_before));
            let scan = match timeout_at(deadline, inspector.inspect(&input.package, input.file.clone())).await {
                Ok(Ok(inspection)) if inspection.artifact.digest == input.digest => Scan::of(&inspection, times.public_since),
                Ok(Ok(_)) => Scan::NoResult("its registry has other bytes under that name".to_owned()),
                Ok(Err(error)) if !error.is_outage() => Scan::NoResult(describe(&error)),
                // The next check may well succeed, so these two are not noted.
                Ok(Err(error)) => return Scan::NoResult(describe(&error)),
                Err(_) => return Scan::NoResult("the time for the build's inputs has run out".to_owned()),
            };
            notes.keep_scan(&scan, scan.holds_until(times.public_since, now()));
            scan
        }
        .boxed()
    }
}
