//! Describes why a package has no result, and whether `--allow-unknown` may let the package pass.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context as _;
use quorate_inspect::InspectError;
use quorate_inspect::registry::ListError;
use quorate_proto::Purl;
use quorate_registries::http::limiter::{HostProblem, reopen_hosts};
use quorate_report::text::count;
use serde::{Deserialize, Serialize};

use super::progress::Progress;

/// How long failing hosts get to recover before their packages are tried again.
const RECOVERY_TIME: Duration = Duration::from_secs(2);

/// The packages that have no result, each with the reason.
pub type Failures = BTreeMap<Purl, Failure>;

/// Why a package has no result.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Failure {
    /// The error message to show to the user.
    pub text: String,
    /// Whether the check itself failed, for example because of a server error, a full disk or the time limit.
    ///
    /// The package has not been checked in that case, so no command-line option lets it pass.
    pub is_outage: bool,
    /// The problem of a registry or git host that caused the outage, if there was one.
    pub host: Option<HostProblem>,
    pub(crate) cause: Cause,
}

/// The causes of a failure that a scan treats differently from the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Cause {
    OutOfTime,
    /// This machine knows no address of the package's registry.
    NoRegistry,
    /// The registry has answered that it does not have the release.
    Unlisted,
    /// A request to the registry has failed.
    RegistryOutage,
    /// No source comparison supports the package's ecosystem.
    Unsupported,
    Other,
}

/// The error of a package whose check has reached the time limit.
#[derive(Debug, thiserror::Error)]
#[error("stopped after {} seconds, so it is not known whether the release is sound: pass a longer --time-limit", .0.as_secs())]
struct OutOfTime(Duration);

/// An error that is caused by the package itself instead of by an outage, such as a file that the registry does not have.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct PackageProblem(pub String);

impl Failure {
    /// Describes a failure of which only the error message is known.
    pub const fn new(text: String, is_outage: bool) -> Self {
        Self { text, is_outage, host: None, cause: Cause::Other }
    }

    /// Describes an error that the caller has classified, and finds the failing host among its causes.
    pub fn caused_by(error: &anyhow::Error, is_outage: bool) -> Self {
        let host = quorate_inspect::error::host_problem(error.as_ref()).filter(|_| is_outage);
        Self { host, ..Self::new(format!("{error:#}"), is_outage) }
    }

    /// Classifies an error. Every error is treated as an outage unless it is known to be caused by the package.
    pub fn of(error: &anyhow::Error) -> Self {
        let is_about_package = error.is::<PackageProblem>() || error.downcast_ref::<InspectError>().is_some_and(|error| !error.is_outage());
        let cause = match error.downcast_ref() {
            _ if error.is::<OutOfTime>() => Cause::OutOfTime,
            Some(InspectError::List { source: ListError::Address(_), .. }) => Cause::NoRegistry,
            Some(InspectError::List { .. }) if is_about_package => Cause::Unlisted,
            Some(InspectError::List { .. } | InspectError::Registry { .. }) => Cause::RegistryOutage,
            Some(InspectError::Unsupported(_)) => Cause::Unsupported,
            _ => Cause::Other,
        };
        Self { cause, ..Self::caused_by(error, !is_about_package) }
    }

    /// Returns whether the error message says what to do, and merely scanning again would not help.
    pub(crate) const fn has_remedy(&self) -> bool {
        matches!(self.cause, Cause::OutOfTime | Cause::NoRegistry)
    }

    /// Returns whether this machine had no package to compare, as when it is offline.
    pub(crate) const fn lacks_package(&self) -> bool {
        matches!(self.cause, Cause::NoRegistry | Cause::Unlisted | Cause::RegistryOutage | Cause::Unsupported)
    }

    /// Returns whether a rebuild can succeed where a source comparison has failed in this way.
    ///
    /// A rebuild can also take its source from Debian, supports packages that a source comparison does not, and can download Go.
    pub(crate) const fn yields_to_rebuild(&self) -> bool {
        !self.is_outage || matches!(self.cause, Cause::NoRegistry)
    }

    /// Returns whether the package gets a second try. One that has used up its time limit does not.
    pub const fn is_worth_retrying(&self) -> bool {
        self.is_outage && !matches!(self.cause, Cause::OutOfTime)
    }
}

/// Fails if git does not run, so that the user gets one clear error instead of one for each package.
pub(crate) async fn require_git() -> anyhow::Result<()> {
    let version = quorate_inspect::git::repository::version().await;
    version.map(drop).context("nothing was checked, because git does not run: install git, and make sure that it is in PATH")
}

/// Returns the error for a package whose check has reached the time limit.
pub fn out_of_time(limit: Duration) -> anyhow::Error {
    OutOfTime(limit).into()
}

/// Prepares the second try of the packages that have these `failures`: waits briefly for failing hosts, and allows requests to them again.
pub async fn prepare_retry(failures: &[Failure], progress: &Progress) {
    let problems = failures.iter().filter_map(|failure| failure.host.as_ref());
    let asked_again = problems.filter(|problem| !problem.closes_host_for(RECOVERY_TIME)).count();
    if asked_again > 0 {
        progress.print(&format!("note: trying {} again, because a host has failed", count(asked_again, "package")));
        tokio::time::sleep(RECOVERY_TIME).await;
    }
    reopen_hosts();
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn only_a_known_problem_of_the_package_is_not_an_outage() {
        let package = Box::new("pkg:deb/debian/hello@1".parse().unwrap());
        let table: [(anyhow::Error, bool); 5] = [
            (out_of_time(Duration::from_secs(1)), true),
            (anyhow::anyhow!("signing the result"), true),
            (InspectError::Disk { activity: "reading".to_owned(), source: std::io::ErrorKind::StorageFull.into() }.into(), true),
            (InspectError::Unsupported(package).into(), false),
            (PackageProblem("its registry does not serve the file".to_owned()).into(), false),
        ];
        for (error, is_outage) in table {
            assert_eq!(Failure::of(&error).is_outage, is_outage, "{error}");
        }
    }

    #[test]
    fn an_outage_is_retried_unless_the_time_limit_was_reached() {
        let errors = [anyhow::anyhow!("cannot reach the host"), out_of_time(Duration::from_secs(1)), PackageProblem(String::new()).into()];
        assert_eq!(errors.map(|error| Failure::of(&error).is_worth_retrying()), [true, false, false]);
    }
}
