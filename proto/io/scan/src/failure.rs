//! Describes why a package has no result, and whether `--allow-unknown` may let the package pass.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_inspect::InspectError;
use quorate_proto::Purl;

/// The packages that have no result, each with the reason.
pub type Failures = BTreeMap<Purl, Failure>;

/// Why a package has no result.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The error message to show to the user.
    pub text: String,
    /// Whether the check itself failed, for example because of a server error, a full disk or the time limit.
    ///
    /// The package has not been checked in that case, so no command-line option lets it pass.
    pub is_outage: bool,
}

/// An error that is caused by the package itself instead of by an outage, such as a file that the registry does not have.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct PackageProblem(pub String);

impl Failure {
    /// Classifies an error. Every error is treated as an outage unless it is known to be caused by the package.
    pub fn of(error: &anyhow::Error) -> Self {
        let is_about_package = error.is::<PackageProblem>() || error.downcast_ref::<InspectError>().is_some_and(|error| !error.is_outage());
        Self { text: format!("{error:#}"), is_outage: !is_about_package }
    }
}

/// Returns the error for a package whose check has reached the time limit.
pub fn out_of_time(limit: Duration) -> anyhow::Error {
    anyhow::anyhow!(
        "stopped after {} seconds, so it is not known whether the release is sound: pass a longer --time-limit",
        limit.as_secs()
    )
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
}
