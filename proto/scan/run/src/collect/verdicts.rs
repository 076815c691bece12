//! The evidence of `quorate audit`: the verdicts of a network, which the program that runs the audit looks up and verifies.

use futures::future::LocalBoxFuture;
use quorate_lockfile::project::Item;
use quorate_proto::Timestamp;
use quorate_report::{PackageResult, Reason};
use quorate_tally::cooldown::CooldownFacts;
use quorate_tally::passage::FileAge;

use super::package::PackageFacts;
use crate::select::VerdictAudit;
use crate::select::project::Project;

/// A coordinator, a pack or a file of signed results, read under the user's policy.
pub trait VerdictSource {
    /// Returns what the audit needs to select its packages.
    fn audit(&self) -> anyhow::Result<VerdictAudit<'_>>;

    /// Returns the verdicts on each item of the project, in their order.
    fn look_up<'a>(&'a self, project: &'a Project) -> LocalBoxFuture<'a, anyhow::Result<Vec<Verdicts>>>;
}

/// What a network knows about one package.
pub struct Verdicts {
    /// What the advisories and the verdicts on the package's files say.
    pub result: PackageResult,
    /// When the package was published, if the lock file, an operator or the registry says so.
    pub published: Option<Timestamp>,
    /// The cooldown facts of the files that may be installed.
    pub cooldown: Option<CooldownFacts>,
    /// Whether a quorum has seen the action's version tag at another commit, and none has seen it at this one.
    pub has_other_commit: bool,
}

impl Verdicts {
    pub(crate) fn into_facts<'a>(self, item: &'a Item, project: &Project) -> PackageFacts<'a> {
        let Self { result, published, cooldown, has_other_commit } = self;
        // A package that comes from no registry has no age.
        let age = if Reason::outside(&item.entry).is_some() { FileAge::NotConsidered } else { published.into() };
        PackageFacts { has_other_commit, age, cooldown, ..PackageFacts::in_project(item, result, project) }
    }
}
