//! Chooses the release that speaks for a package on its page, in its badge and in the figures of the watch list.
//!
//! npm installs the latest upload whatever its version, so an honest higher version must not hide a hijacked lower one.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_proto::version::VersionOrder;
use quorate_proto::{Purl, Timestamp};
use quorate_report::advice::Decision;

use super::{Release, ReleaseReader, Versions, version};
use crate::store::StoreError;

/// The most releases that are read because they may have been uploaded after a package's highest.
const RIVALS_READ_MAX: usize = 20;

/// The release that speaks for a package.
pub(crate) enum Newest {
    Known(Arc<Release>),
    /// No release is known, or the newest has no verdict yet.
    Unchecked,
    /// The package has too many releases to read, or upload times are missing.
    Unclear,
}

impl ReleaseReader<'_> {
    /// Reads a release, or the newest release of a package that has no version.
    pub(crate) fn newest(&self, package: &Purl) -> Result<Newest, StoreError> {
        if package.version().is_some() { self.read(package).map(Newest::from) } else { self.newest_of(&self.versions_of(package)?) }
    }

    /// Reads the highest release, or the worst later upload if that has a worse decision.
    pub(crate) fn newest_of(&self, versions: &Versions) -> Result<Newest, StoreError> {
        if versions.is_truncated {
            return Ok(Newest::Unclear);
        }
        let highest = match self.highest_of(versions)? {
            Some(highest) if highest.decision() != Decision::Fail => highest,
            failed_or_none => return Ok(failed_or_none.into()),
        };
        let uploaded = highest.uploaded();
        let since = if uploaded.is_some() { uploaded } else { self.store.compared_at(&highest.package)? };
        let Some(rivals) = self.rivals_of(versions, &highest.package, since)? else { return Ok(Newest::Unclear) };
        let gravity = |release: &Release| (release.decision(), release.is_flagged());
        let (mut worst, mut undated_gravity) = (highest, None);
        for rival in rivals {
            // Advisories also name old releases that no operator has seen, and those must not hold a package for ever.
            let Some(rival) = self.read(rival)?.filter(|rival| rival.attestations() > 0) else { continue };
            // The cooldowns of nightly builds would hold their package all the time.
            if gravity(&rival) <= gravity(&worst) || (versions.is_prerelease(&rival.package) && !rival.is_flagged()) {
                continue;
            }
            match rival.uploaded().zip(uploaded) {
                Some((of_rival, of_highest)) if of_rival >= of_highest => worst = rival,
                Some(_) => {}
                None => undated_gravity = undated_gravity.max(Some(gravity(&rival))),
            }
        }
        Ok(if undated_gravity > Some(gravity(&worst)) { Newest::Unclear } else { Some(worst).into() })
    }

    /// Lists the releases that may be later and worse than `highest`, or returns `None` if they are too many. Evidence follows an upload,
    /// so a release whose evidence is older than `since` is left out.
    fn rivals_of<'v>(&self, versions: &'v Versions, highest: &Purl, since: Option<Timestamp>) -> Result<Option<Vec<&'v Purl>>, StoreError> {
        let suspects = self.suspects_of(&versions.package, since)?;
        let mut rivals = Vec::new();
        for release in versions.releases.iter().filter(|release| *release != highest) {
            let compared = if versions.is_prerelease(release) { None } else { self.store.compared_at(release)? };
            if suspects.contains(version(release)) || (compared.is_some() && compared >= since) {
                rivals.push(release);
            }
            if rivals.len() > RIVALS_READ_MAX {
                return Ok(None);
            }
        }
        Ok(Some(rivals))
    }

    /// Returns the versions that an advisory names, and those with a verdict that needs attention and is no older than `since`.
    fn suspects_of(&self, package: &Purl, since: Option<Timestamp>) -> Result<BTreeSet<String>, StoreError> {
        let advised = self.advisories.releases_of(self.policy, package);
        let mut suspects: BTreeSet<_> = advised.iter().map(|release| version(release).to_owned()).collect();
        for file in self.store.files_needing_attention(package)? {
            let version = version(&file.slot.package);
            if suspects.contains(version) {
                continue;
            }
            // All further verdicts are older still.
            if self.store.verdict(&file)?.is_some_and(|view| Some(view.time) < since) {
                break;
            }
            suspects.insert(version.to_owned());
        }
        Ok(suspects)
    }

    /// Reads the highest release about which evidence counts. Returns `None` if that still waits for its first verdict, because an older
    /// release must not speak for it. Like an installer, this prefers releases to pre-releases.
    fn highest_of(&self, versions: &Versions) -> Result<Option<Release>, StoreError> {
        let (early, usual): (Vec<_>, Vec<_>) = versions.releases.iter().partition(|release| versions.is_prerelease(release));
        for release in usual.into_iter().chain(early) {
            let (release, is_complete) = self.read_counted(release)?;
            if release.is_some() || !is_complete {
                return Ok(release);
            }
        }
        Ok(None)
    }
}

impl Versions {
    fn is_prerelease(&self, release: &Purl) -> bool {
        is_prerelease(self.package.version_order(), version(release))
    }
}

impl Newest {
    pub(crate) const fn release(&self) -> Option<&Arc<Release>> {
        match self {
            Self::Known(release) => Some(release),
            Self::Unchecked | Self::Unclear => None,
        }
    }
}

impl From<Option<Release>> for Newest {
    fn from(release: Option<Release>) -> Self {
        release.map_or(Self::Unchecked, |release| Self::Known(Arc::new(release)))
    }
}

/// In every ecosystem, a pre-release such as `2.0rc1` comes before the numbers with which it begins. A version that the ecosystem's
/// order cannot read counts as a release.
fn is_prerelease(order: Option<VersionOrder>, version: &str) -> bool {
    let numbers = version.split(|c: char| !c.is_ascii_digit() && !"v.".contains(c)).next().unwrap_or_default();
    order.and_then(|order| order.compare(version, numbers.trim_end_matches('.'))) == Some(Ordering::Less)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pre_release_is_recognised_in_each_ecosystem() {
        for (kind, early, usual) in [
            ("npm", ["3.0.0-beta.1", "1.0.0-0"], ["3.0.0", "1.0.0+build"]),
            ("pypi", ["2.0rc1", "2.0.dev1"], ["2.0.post1", "1!2.0"]),
            ("cargo", ["1.0.0-alpha", "0.1.0-rc.1"], ["0.1.0", "0.11.0+wasi"]),
            ("golang/go.example", ["v1.2.3-rc.1", "v0.0.0-20200101000000-abcdefabcdef"], ["v1.2.3", "v2.0.0+incompatible"]),
            ("maven/org.example", ["1.0-rc1", "2.0-beta-1"], ["33.0-jre", "5.4.Final"]),
            ("deb/debian", ["1.0~rc1-1", "2~git1"], ["1.0-1", "1:2.0-1+deb12u1"]),
        ] {
            let order = format!("pkg:{kind}/a").parse::<Purl>().ok().and_then(|package| package.version_order());
            assert_eq!([early, usual].map(|all| all.map(|version| is_prerelease(order, version))), [[true; 2], [false; 2]], "{kind}");
        }
    }
}
