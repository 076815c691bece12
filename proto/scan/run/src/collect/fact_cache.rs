//! Stores the facts that an inspection has found about a settled release, so that later scans need not inspect the release again.
//!
//! Decisions are never stored, because settings, approvals and advisories change. Each scan derives them from the facts again. The rules
//! are summarized in `docs/reference/scan.md`, section "The cache".

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_inspect::inspector::changes::FileOrigin;
use quorate_inspect::{Inspection, Inspector};
use quorate_lockfile::target::Names;
use quorate_proto::account::Account;
use quorate_proto::comparison::Anomaly;
use quorate_proto::result::{Outcome, RegistryView, Source};
use quorate_proto::track_record::DepartureKind;
use quorate_proto::{ArtifactId, Digest, Purl, Timestamp};
use quorate_registries::cache::limit::{FACTS_LIFETIME, FACTS_PREFIX};
use quorate_registries::cache::{Cache, Currency, Reuse};
use quorate_registries::secret::redacted;
use quorate_report::Commits;
use quorate_tally::TallyVersion;
use serde::{Deserialize, Serialize};

use super::findings::{CheckedRelease, Evidence, Method};
use crate::select::files::ChosenFile;
use crate::select::project::Project;
use crate::settings::sources::SourceOptions;

/// The version of the stored format. Entries of other versions have other names, so they are never read.
const FORMAT: u32 = 2;
/// How long facts are reused if the release has no commit or its history could not be read, because both can appear later.
const ABSENCE_LIFETIME: Duration = Duration::from_hours(24);
/// The environment variables with which package clients choose a registry or a checksum database.
const REGISTRY_VARIABLES: [&str; 10] = [
    "GONOPROXY",
    "GONOSUMDB",
    "GOPRIVATE",
    "GOPROXY",
    "GOSUMDB",
    "NPM_CONFIG_REGISTRY",
    "PIP_INDEX_URL",
    "UV_DEFAULT_INDEX",
    "UV_INDEX_URL",
    "npm_config_registry",
];

/// The stored facts that were found by this program under the current settings for registries and repositories.
pub(crate) struct FactCache {
    cache: Cache,
    /// The digest of everything besides the package that an inspection depends on.
    context: Digest,
    /// Whether this scan may use stored facts. It stores its own in any case.
    reuses: bool,
    /// The age at which a release is settled.
    longest_cooldown: Duration,
}

/// The stored facts about one release.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct ReleaseFacts {
    /// The files that a Python index listed for the release.
    pub(crate) names: Names,
    /// Those of them that count on every machine.
    pub(crate) unusual: BTreeSet<Digest>,
    pub(crate) files: Vec<FileFacts>,
}

/// What the inspection of one published file has found.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct FileFacts {
    /// The file that the scan asked for.
    pub(crate) chosen: ChosenFile,
    /// The lower version that the project had pinned.
    pub(crate) upgraded_from: Option<String>,
    inspected_at: Timestamp,
    pub(crate) artifact: ArtifactId,
    pub(crate) registry: RegistryView,
    pub(crate) outcome: Outcome,
    pub(crate) source: Option<Source>,
    pub(crate) anomalies: Vec<Anomaly>,
    pub(crate) account: Account,
    report: Option<String>,
    differences: Option<String>,
    /// The most urgent origin of any file in the package.
    pub(crate) worst: FileOrigin,
    /// The checksums other than SHA-256 that the file is known to match.
    pub(crate) checksums: BTreeSet<String>,
    /// The commits since `upgraded_from`, once a report has asked for them.
    commits: Option<Commits>,
}

impl FactCache {
    pub(crate) fn open(cache: &Cache, project: &Project, sources: &SourceOptions) -> anyhow::Result<Self> {
        // Builds between two releases have the same version, but hardly ever the same size.
        let program_bytes = std::env::current_exe().and_then(std::fs::metadata).map_or(0, |metadata| metadata.len());
        let program = format!("{FORMAT} {} {} {program_bytes}", TallyVersion::NEWEST.name(), env!("CARGO_PKG_VERSION"));
        let variables = REGISTRY_VARIABLES.map(|name| std::env::var(name).ok().map(|value| redacted(&value)));
        let context = format!("{program} {} {variables:?} {:?}", sources.inspection_settings()?, project.advice.accepted_moves());
        Ok(Self {
            cache: cache.clone(),
            context: Digest::of(context.as_bytes()),
            reuses: sources.reuse() == Reuse::Kept && project.standards.settled_before().is_some(),
            longest_cooldown: project.standards.longest_cooldown(),
        })
    }

    /// Returns the facts about a release that this scan may use at the time `now`.
    pub(crate) fn recall(&self, package: &Purl, now: Timestamp) -> ReleaseFacts {
        let mut release = if self.reuses { self.read(package) } else { ReleaseFacts::default() };
        release.files.retain(|file| self.is_valid(file, now));
        release
    }

    /// Stores the facts about a file that passes. If its release is not settled, removes the file's earlier facts instead.
    pub(crate) fn store(&self, package: &Purl, listed: &CheckedRelease, facts: FileFacts) {
        if !self.is_valid(&facts, facts.inspected_at) {
            self.forget(package, &facts.chosen);
            return;
        }
        self.update(package, |release| {
            let still_holds = |file: &FileFacts| file.upgraded_from != facts.upgraded_from && file.artifact == facts.artifact;
            release.files.retain(|file| file.chosen != facts.chosen || still_holds(file));
            release.files.push(facts);
            release.names.clone_from(&listed.names);
            release.unusual.clone_from(&listed.unusual);
        });
    }

    /// Removes all facts about a file, so that no later scan contradicts a newer inspection.
    pub(crate) fn forget(&self, package: &Purl, chosen: &ChosenFile) {
        self.update(package, |release| release.files.retain(|file| file.chosen != *chosen));
    }

    /// Returns the stored commits between the version `since` and `source`.
    pub(crate) fn commits(&self, package: &Purl, source: &Source, since: &str, now: Timestamp) -> Option<Commits> {
        self.recall(package, now).files.into_iter().filter(|file| file.is_upgrade(source, since)).find_map(|file| file.commits)
    }

    /// Adds the commits of an upgrade to the stored facts about the release, if there are any.
    pub(crate) fn store_commits(&self, package: &Purl, source: &Source, commits: &Commits) {
        self.update(package, |release| {
            for file in release.files.iter_mut().filter(|file| file.is_upgrade(source, &commits.since)) {
                file.commits = Some(commits.clone());
            }
        });
    }

    fn is_valid(&self, facts: &FileFacts, now: Timestamp) -> bool {
        let public_since = facts.registry.published_at.unwrap_or_else(|| self.cache.first_seen(facts.artifact.digest));
        let was_settled = public_since.plus(self.longest_cooldown) < facts.inspected_at;
        facts.lifetime(was_settled).is_some_and(|lifetime| Currency::Within(lifetime).allows(facts.inspected_at, now))
    }

    /// Reads a release's entry. A damaged entry counts as missing.
    fn read(&self, package: &Purl) -> ReleaseFacts {
        let name = self.name(package);
        let parse = |text: String| {
            let (checksum, json) = text.split_once('\n')?;
            (checksum == checksum_of(&name, json)).then(|| serde_json::from_str(json).ok())?
        };
        self.cache.own_derived(&name).and_then(parse).unwrap_or_default()
    }

    fn update(&self, package: &Purl, change: impl FnOnce(&mut ReleaseFacts)) {
        let before = self.read(package);
        let mut release = before.clone();
        change(&mut release);
        if release == before {
            return;
        }
        let name = self.name(package);
        let write = |json: String| self.cache.put_own_derived(&name, &[checksum_of(&name, &json).as_bytes(), b"\n", json.as_bytes()]);
        // If the disk is full, the outdated entry must not stay. Without an entry, the next scan merely inspects the release again.
        if release.files.is_empty() || serde_json::to_string(&release).map_err(Into::into).and_then(write).is_err() {
            let _ = std::fs::remove_file(self.cache.derived(&name));
        }
    }

    fn name(&self, package: &Purl) -> String {
        let key = Digest::of(format!("{} {package}", self.context).as_bytes());
        format!("{FACTS_PREFIX}{}-{}", quorate_registries::owner::user_id(), key.to_hex())
    }
}

impl FileFacts {
    /// Takes the facts from an inspection that began at `inspected_at`. Returns `None` if it has no source comparison.
    ///
    /// The package's code counts as unchecked until the caller sets `worst`.
    pub(crate) fn of(inspection: &Inspection, chosen: ChosenFile, upgraded_from: Option<String>, inspected_at: Timestamp) -> Option<Self> {
        let text = |json: &Vec<u8>| String::from_utf8_lossy(json).into_owned();
        Some(Self {
            chosen,
            upgraded_from,
            inspected_at,
            artifact: inspection.artifact.clone(),
            registry: inspection.registry.clone(),
            outcome: inspection.outcome.clone(),
            source: inspection.source.clone(),
            anomalies: inspection.anomalies.clone(),
            account: inspection.account.clone()?,
            report: inspection.report.as_ref().map(text),
            differences: inspection.differences.as_ref().map(text),
            worst: FileOrigin::default(),
            checksums: BTreeSet::new(),
            commits: None,
        })
    }

    pub(crate) fn evidence(&self) -> Evidence {
        Evidence {
            outcome: self.outcome.clone(),
            source: self.source.clone(),
            account: Some(self.account.clone()),
            report: self.report.clone(),
            differences: self.differences.clone(),
            inconclusive_because: None,
            uncounted_because: None,
            left_out_part: None,
            method: Method::Comparison,
        }
    }

    fn is_upgrade(&self, source: &Source, since: &str) -> bool {
        self.source.as_ref() == Some(source) && self.upgraded_from.as_deref() == Some(since)
    }

    /// Returns how long the facts may be reused. `was_settled` says whether the release was older than every cooldown at its inspection.
    fn lifetime(&self, was_settled: bool) -> Option<Duration> {
        if !was_settled {
            // Without an upload time, even an old release counts as new on this machine. Its inspection has skipped no risk signal.
            return self.registry.published_at.is_none().then_some(Inspector::LISTING_LIFETIME);
        }
        let mut signals = self.account.track_record.iter().flat_map(|record| &record.departures);
        let lacks_history = signals.any(|signal| signal.kind == DepartureKind::HistoryNotRead);
        let lacks_commit = self.source.is_none() && self.account.commit.is_none();
        Some(if lacks_commit || lacks_history { ABSENCE_LIFETIME } else { FACTS_LIFETIME })
    }
}

/// Returns the checksum of an entry. It covers the entry's name, so that an entry is never taken for that of another release.
fn checksum_of(name: &str, json: &str) -> String {
    Digest::of(format!("{name}\n{json}").as_bytes()).to_hex()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::ArtifactSlot;
    use quorate_proto::result::NotAttemptedReason;

    use super::*;
    use crate::clock::now;

    const DAY: Duration = Duration::from_hours(24);

    fn fact_cache(cache: &Cache, cooldown_days: u32) -> FactCache {
        FactCache { cache: cache.clone(), context: Digest::of(b"settings"), reuses: true, longest_cooldown: DAY * cooldown_days }
    }

    fn package() -> Purl {
        "pkg:npm/demo@1.0.0".parse().unwrap()
    }

    /// Returns the facts about a release that is inspected now, at the age of `age_days`.
    fn facts(age_days: Option<i64>, commit: Option<&str>) -> FileFacts {
        let inspected_at = now();
        let published_at = age_days.map(|days| Timestamp::from_unix_seconds(inspected_at.unix_seconds() - days * 24 * 3600));
        let url = "https://registry.example/demo-1.0.0.tgz".to_owned();
        FileFacts {
            chosen: None,
            upgraded_from: None,
            inspected_at,
            artifact: ArtifactId {
                slot: ArtifactSlot { package: package(), file: "demo-1.0.0.tgz".parse().unwrap() },
                digest: Digest::of(b"demo"),
            },
            registry: RegistryView { url, size_bytes: 4, index_checksum: None, published_at, observed_at: inspected_at },
            outcome: Outcome::NotAttempted { reason: NotAttemptedReason::UnsupportedKind },
            source: None,
            anomalies: Vec::new(),
            account: Account { commit: commit.map(str::to_owned), ..Account::default() },
            report: None,
            differences: None,
            worst: FileOrigin::Generated,
            checksums: BTreeSet::new(),
            commits: None,
        }
    }

    #[test]
    fn the_lifetime_of_facts_follows_the_age_of_the_release_and_the_evidence() {
        let dir = tempfile::tempdir().unwrap();
        let stored = fact_cache(&Cache::open(dir.path()).unwrap(), 14);
        for (age_days, commit, expected) in [
            (Some(15), Some("c0ffee"), [true, true, true, false]),
            (Some(15), None, [true, true, false, false]),
            (None, Some("c0ffee"), [true, false, false, false]),
            (Some(13), Some("c0ffee"), [false; 4]),
        ] {
            stored.store(&package(), &CheckedRelease::default(), facts(age_days, commit));
            let is_reused = |hours| !stored.recall(&package(), now().plus(Duration::from_hours(hours))).files.is_empty();
            assert_eq!([0, 2, 29 * 24, 31 * 24].map(is_reused), expected, "{age_days:?} {commit:?}");
        }
    }

    #[test]
    fn facts_are_not_reused_under_a_longer_cooldown_or_other_settings() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        let facts = facts(Some(20), Some("c0ffee"));
        fact_cache(&cache, 14).store(&package(), &CheckedRelease::default(), facts.clone());
        let later = now().plus(DAY * 10);
        assert!(fact_cache(&cache, 14).recall(&package(), later).files == [facts]);
        assert!(fact_cache(&cache, 25).recall(&package(), later).files.is_empty());
        assert!(FactCache { context: Digest::of(b"other"), ..fact_cache(&cache, 14) }.recall(&package(), later).files.is_empty());
    }
}
