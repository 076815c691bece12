//! A verdict on a Debian package, in the words of rebuilderd.

use quorate_proto::{Digest, PackageType, Timestamp};
use quorate_tally::{Flag, Policy, State, Verdict};
use serde::{Deserialize, Serialize};

use super::link::is_attested;
use crate::store::VerdictView;

/// The only part of an archive that nodes rebuild.
const COMPONENT: &str = "main";

/// A Debian package with its newest verdict.
#[derive(Clone, Debug)]
pub(super) struct Package {
    pub(super) place: Place,
    pub(super) status: Status,
    purl: String,
    /// The verdict's place in the log.
    number: u64,
    made: Timestamp,
    differs: bool,
    attested: bool,
    /// Becomes known with a later verdict. Then the package is in no answer any more.
    is_drill: bool,
}

/// What tells packages apart, in the order of lists.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    name: String,
    version: String,
    architecture: String,
    distribution: String,
    digest: Digest,
}

/// Whether the published bytes were rebuilt. Rebuilderd has no word for equal contents in other bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Status {
    #[serde(rename = "GOOD")]
    Good,
    #[serde(rename = "BAD")]
    Bad,
    #[serde(rename = "UNKWN")]
    Unknown,
}

/// The packages that a client asks for. What is `None` may be anything.
#[derive(Debug)]
pub(super) struct Wanted {
    pub(super) name: Option<String>,
    pub(super) version: Option<String>,
    pub(super) distribution: Option<String>,
    pub(super) component: Option<String>,
    pub(super) architecture: Option<String>,
}

impl Package {
    /// `None` for packages of other kinds and of private archives. The name of a private archive's package may mean another one in
    /// Debian.
    pub(super) fn of(policy: &Policy, view: &VerdictView) -> Option<Self> {
        let verdict = &view.verdict;
        let slot = verdict.artifact.slot.renamed().unwrap_or_else(|| verdict.artifact.slot.clone());
        let purl = &slot.package;
        if purl.kind() != Some(PackageType::Deb) || purl.qualifier("repository_url").is_some() {
            return None;
        }
        let place = Place {
            name: purl.name().to_owned(),
            version: purl.version()?.to_owned(),
            architecture: purl.qualifier("arch")?.to_owned(),
            distribution: purl.namespace(),
            digest: verdict.artifact.digest,
        };
        Some(Self {
            place,
            status: Status::of(verdict),
            purl: purl.to_string(),
            number: view.log_index,
            made: view.time,
            differs: verdict.differ > 0,
            attested: is_attested(policy, verdict),
            is_drill: verdict.flags.contains(&Flag::Drill),
        })
    }
}

impl Status {
    fn of(verdict: &Verdict) -> Self {
        // Clients do not say which bytes they have. If there are several under one name, none of them is good for everybody.
        let is_one_file = !verdict.flags.contains(&Flag::RegistrySplit) && !verdict.flags.contains(&Flag::Mutated);
        match verdict.state {
            State::Reproduced if is_one_file => Self::Good,
            State::Reproduced | State::Unbuildable | State::Unverified | State::Inconclusive | State::Pending => Self::Unknown,
            State::Compromised
            | State::Contested
            | State::Equivalent
            | State::Explained
            | State::Suspect
            | State::EnvironmentDependent
            | State::Unreproducible => Self::Bad,
        }
    }
}

impl Wanted {
    pub(super) fn has(&self, package: &Package) -> bool {
        let Place { name, version, architecture, distribution, .. } = &package.place;
        let fits = |wanted: &Option<String>, found: &str| wanted.as_deref().is_none_or(|wanted| wanted == found);
        !package.is_drill
            && fits(&self.name, name)
            && fits(&self.version, version)
            && fits(&self.architecture, architecture)
            && fits(&self.distribution, distribution)
            && fits(&self.component, COMPONENT)
    }
}

/// A package in version 0 of the interface.
#[derive(Serialize)]
pub(super) struct PkgRelease<'a> {
    name: &'a str,
    version: &'a str,
    status: Status,
    distro: &'a str,
    suite: &'static str,
    architecture: &'a str,
    artifact_url: &'a str,
    build_id: u64,
    built_at: String,
    has_diffoscope: bool,
    has_attestation: bool,
}

/// A package in version 1 of the interface.
#[derive(Serialize)]
pub(super) struct BinaryPackage<'a> {
    id: u64,
    name: &'a str,
    version: &'a str,
    distribution: &'a str,
    release: Option<&'a str>,
    component: &'static str,
    architecture: &'a str,
    url: &'a str,
    status: Status,
    build_id: u64,
    artifact_id: u64,
    diffoscope_log_id: Option<u64>,
    attestation_log_id: Option<u64>,
    last_seen: String,
    seen_in_last_sync: bool,
}

impl<'a> From<&'a Package> for PkgRelease<'a> {
    fn from(package: &'a Package) -> Self {
        Self {
            name: &package.place.name,
            version: &package.place.version,
            status: package.status,
            distro: &package.place.distribution,
            suite: COMPONENT,
            architecture: &package.place.architecture,
            artifact_url: &package.purl,
            build_id: package.number,
            built_at: without_zone(package.made),
            has_diffoscope: package.differs,
            has_attestation: package.attested,
        }
    }
}

impl<'a> From<&'a Package> for BinaryPackage<'a> {
    fn from(package: &'a Package) -> Self {
        Self {
            id: package.number,
            name: &package.place.name,
            version: &package.place.version,
            distribution: &package.place.distribution,
            // A file may be in several releases of a distribution.
            release: None,
            component: COMPONENT,
            architecture: &package.place.architecture,
            url: &package.purl,
            status: package.status,
            build_id: package.number,
            artifact_id: package.number,
            diffoscope_log_id: package.differs.then_some(package.number),
            attestation_log_id: package.attested.then_some(package.number),
            last_seen: without_zone(package.made),
            seen_in_last_sync: true,
        }
    }
}

/// Rebuilderd's times are in UTC and do not say so. Its clients refuse a zone.
fn without_zone(time: Timestamp) -> String {
    time.to_string().trim_end_matches('Z').to_owned()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::{ArtifactId, ArtifactSlot};
    use quorate_tally::tally;
    use quorate_tests::{Member, policy};

    use super::*;

    fn package(package: &str, state: State, flag: Option<Flag>) -> Option<Package> {
        let slot = ArtifactSlot { package: package.parse().unwrap(), file: "curl_8.1_amd64.deb".parse().unwrap() };
        let artifact = ArtifactId { slot, digest: Digest::of(b"curl") };
        let policy = Policy::parse(&policy(1, &[Member::new(1)])).unwrap();
        let verdict = tally(&policy, &artifact, &[], &[]);
        let verdict = Verdict { state, flags: flag.into_iter().collect(), ..verdict };
        Package::of(
            &policy,
            &VerdictView { verdict, envelope: Vec::new(), log_index: 7, log_size: 7, time: Timestamp::from_unix_seconds(0) },
        )
    }

    #[test]
    fn a_package_is_good_if_everybody_gets_the_bytes_that_were_rebuilt() {
        let curl = "pkg:deb/debian/curl@8.1?arch=amd64";
        for (state, flag, status) in [
            (State::Reproduced, None, Status::Good),
            (State::Reproduced, Some(Flag::Withheld), Status::Good),
            (State::Reproduced, Some(Flag::RegistrySplit), Status::Unknown),
            (State::Reproduced, Some(Flag::Mutated), Status::Unknown),
            (State::Equivalent, None, Status::Bad),
            (State::Compromised, None, Status::Bad),
            (State::Pending, None, Status::Unknown),
        ] {
            assert_eq!(package(curl, state, flag).unwrap().status, status, "{state:?} {flag:?}");
        }
    }

    #[test]
    fn drills_and_packages_of_other_archives_are_in_no_answer() {
        let all = Wanted { name: None, version: None, distribution: None, component: None, architecture: None };
        let is_listed = |name, flag| package(name, State::Reproduced, flag).is_some_and(|package| all.has(&package));
        assert!(is_listed("pkg:deb/debian/curl@8.1?arch=amd64", None));
        assert!(is_listed("pkg:deb/debian/curl@8.1", None), "its name before results had architectures");
        assert!(!is_listed("pkg:deb/debian/curl@8.1?arch=amd64", Some(Flag::Drill)));
        assert!(!is_listed("pkg:deb/debian/curl@8.1?arch=amd64&repository_url=https:%2F%2Fdeb.example", None));
        assert!(!is_listed("pkg:pypi/curl@8.1", None));
    }
}
