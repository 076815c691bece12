//! Finds the risk signals of the dependencies that a release adds to a default installation. SPEC risk-signals: New dependencies.

use quorate_proto::account::Effect;
use quorate_proto::track_record::{Departure, DepartureKind, Weight};

use super::{Backing, PackageHistory, ReleaseComparison, weight};
use crate::contents::file_kinds::{file_name, names_a_platform};
use crate::contents::{Declared, Field, PackageFile};
use crate::releases::{NameAge, ONE_UPLOAD, YOUNG};
use crate::signals::subject::dependency_script;

/// What the registry says about a new dependency.
#[derive(Clone, Debug)]
pub struct DependencyFacts {
    /// How long the dependency has existed.
    pub age: NameAge,
    /// What runs automatically once the dependency is installed, such as `postinstall` or `demo.pth`.
    pub install_scripts: Vec<String>,
    /// Whether the release's commit has the dependency's manifest too.
    pub is_in_commit: bool,
}

impl<'a> ReleaseComparison<'a> {
    /// Returns the dependencies that a default installation includes, and that one of the earlier release (`self.nearest`) did not.
    ///
    /// Each comes with the severity that its signal gets if the dependency turns out to be a recently registered package.
    pub(super) fn new_dependencies(&self) -> Vec<(&'a Field, Weight)> {
        let is_new = |(_, field): &(&PackageFile, &Field)| {
            field.effect == Effect::Dependency && self.habits.installs_by_default(field) && !self.nearest.installs(field)
        };
        let mut found: Vec<_> =
            self.fields().filter(is_new).map(|(member, field)| (field, weight(self.is_declared(member, field)))).collect();
        found.sort();
        found.dedup_by(|(one, _), (other, _)| one.name == other.name);
        found
    }

    /// Returns a signal for each new dependency that was registered recently, and for each install script of a new dependency.
    pub(super) fn of_dependencies(&self, history: &PackageHistory) -> Vec<Departure> {
        let mut found = Vec::new();
        for (dependency, weight) in self.new_dependencies() {
            let facts = history.dependencies.get(&dependency.name);
            let is_young = match facts.map(|facts| facts.age) {
                Some(NameAge::Since(first_upload)) => {
                    let is_published_together = history.uploaded_at <= first_upload.plus(ONE_UPLOAD);
                    history.uploaded_at < first_upload.plus(YOUNG) && !(is_published_together && self.is_further_platform(dependency))
                }
                Some(NameAge::Undated) => false,
                Some(NameAge::Unlisted) | None => true,
            };
            // Whoever can commit the dependency could have committed its code to this package, and the dependency is checked itself.
            let is_split_off = facts.is_some_and(|facts| facts.is_in_commit && facts.age != NameAge::Unlisted)
                && weight == Weight::Notable
                && !self.is_stray;
            found.extend(
                (is_young && !is_split_off).then(|| Departure::new(weight, DepartureKind::YoungDependency).about(&dependency.name)),
            );
            for script in facts.iter().flat_map(|facts| &facts.install_scripts) {
                let subject = dependency_script(&dependency.name, script);
                found.push(Departure::new(Weight::Notable, DepartureKind::DependencyScript).about(&subject));
            }
        }
        found
    }

    /// Returns whether the repository adds `dependency` to the platform packages that are released together with this package.
    ///
    /// Such a package is always new when it is added. It is held as a first release itself, so its parent needs no signal.
    fn is_further_platform(&self, dependency: &Field) -> bool {
        let is_sibling = |name: &str| names_a_platform(name) && family(name) == family(&dependency.name);
        let is_in_repository = self.evidence.declares(dependency) == Declared::Yes
            || self.changes.is_some_and(|changes| changes.newly_names(file_name(&dependency.name)));
        names_a_platform(&dependency.name)
            && dependency.value == self.evidence.published.version
            && self.nearest.dependencies().any(is_sibling)
            && self.backing != Backing::None
            && is_in_repository
    }
}

/// Returns the scope of a package's name, or else its first word.
fn family(name: &str) -> &str {
    name.split_once('/').or(name.split_once('-')).map_or(name, |(family, _)| family)
}
