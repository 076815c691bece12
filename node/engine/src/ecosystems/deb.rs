//! Rebuilds Debian's binary packages: those for all architectures and those for this machine's architecture.

pub mod binary_only;
pub mod fetch;
pub mod plan;
pub mod proxy;
pub mod rebuild;
pub mod recorded;
pub mod release;
pub mod resolve;
pub mod upstream;
pub mod watch;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use quorate_inspect::checkout::tree;
use quorate_inspect::definition::Settings;
use quorate_inspect::release::{ARTIFACT_BYTES_MAX, ChoiceError, Release};
use quorate_inspect::source::{Candidate, LaidOut, Material, ResolveError, SourceTier};
use quorate_proto::result::{Outcome, Phase, RegistryView};
use quorate_proto::{Digest, FileName, PackageType, Purl, Timestamp};
use quorate_registries::address::AddressError;
use quorate_registries::cache::Currency;
use quorate_registries::{Download, RegistryError};
use quorate_rules::report::draft::AccountDraft;
use serde_json::json;

use crate::build_dir::{BuildDir, BuildError, Failure};
use crate::debian_archive::address::{self, Family};
use crate::debian_archive::index::{self, Binary, SourcePackage};
use crate::debian_archive::snapshot::{OF_THE_PAST, Wanted};
use crate::debian_archive::{OF_THE_HOUR, Suite};
use crate::ecosystem::{Context, Described, Ecosystem, Given, ListError, Listed, Tried, object};
use crate::fetch::Inputs;
use crate::rebuild::Built;
use plan::{Attempt, BuildPlan, Parts, Versions};
use proxy::OpenSuites;
use release::{BuildInfo, Facts, OpenSuite};

/// Most package indexes to keep in memory. One takes about 30 MiB.
const INDEXES_MAX: usize = 3;
/// Largest `.dsc` file, in bytes.
const DSC_BYTES_MAX: u64 = 1 << 20;

/// The Debian ecosystem.
#[derive(Debug)]
pub struct Deb {
    context: Context,
    indexes: Mutex<BTreeMap<Digest, Arc<Vec<Binary>>>>,
}

/// The index entry of one binary package, and its suite.
#[derive(Clone, Debug)]
pub struct Listing {
    suite: Suite,
    facts: Facts,
}

impl Deb {
    /// Creates the ecosystem. Reads no archive yet.
    pub fn new(context: Context) -> Self {
        Self { context, indexes: Mutex::default() }
    }

    /// Compares a source archive with upstream's tag. `None` if there is no tag.
    pub(crate) async fn compare_with_tag(
        &self,
        release: &Release<Facts>,
        candidate: &Candidate,
    ) -> Result<Option<AccountDraft>, ResolveError> {
        let Material::Files(files) = &candidate.material else { return Ok(None) };
        Box::pin(upstream::compare(&release.facts.binary, files, &self.context.git, &self.context.cache)).await
    }

    fn families(&self, package: &Purl) -> Result<Vec<Family>, ListError> {
        let configured = self.context.registries.get(PackageType::Deb.as_str()).map(String::as_str);
        let is_debian = package.namespace() == "debian" || configured.is_some() || package.qualifier("repository_url").is_some();
        if !is_debian || !index::is_name(package.name()) {
            return Err(ChoiceError::NoProject(Box::new(package.clone())).into());
        }
        Ok(address::families(package, configured, &self.context.deb)?)
    }

    /// Reads the package index of a suite. `None` if the archive has no such suite or the suite no such index.
    async fn open(&self, suite: &Suite, index: &str, currency: Currency) -> Result<Option<OpenSuite>, RegistryError> {
        let Context { http, cache, .. } = &self.context;
        let held = || self.indexes.lock().unwrap_or_else(PoisonError::into_inner);
        let known = |digest| held().get(&digest).cloned();
        let Some(opened) = OpenSuite::read(suite, index, currency, (http, cache), known).await? else { return Ok(None) };
        let mut kept = held();
        while kept.len() >= INDEXES_MAX && !kept.contains_key(&opened.digest) {
            // Any index may go: the disk cache still has it.
            kept.pop_first();
        }
        kept.insert(opened.digest, Arc::clone(&opened.packages));
        drop(kept);
        Ok(Some(opened))
    }

    /// The recorded build environment of a package that this node builds: from the folder, else from the service.
    async fn buildinfo(&self, binary: &Binary) -> Result<Option<BuildInfo>, RegistryError> {
        let Context { deb, http, .. } = &self.context;
        match (deb.buildinfo_dir.as_deref().and_then(|folder| release::buildinfo(folder, binary)), &deb.buildinfo_url) {
            (None, Some(service)) if release::refusal(binary).is_none() => recorded::buildinfo(service, binary, http).await,
            (found, _) => Ok(found),
        }
    }

    /// Finds a package that its suite no longer has in the snapshot archive.
    async fn find_earlier(&self, families: &[Family], package: &Purl, wanted: Option<&FileName>) -> Result<Option<Listing>, ListError> {
        let snapshots = self.context.deb.snapshots().filter(|_| package.qualifier("repository_url").is_none());
        let (Some(snapshots), Some(version)) = (snapshots, package.version()) else { return Ok(None) };
        let releases: Vec<String> = families.iter().filter_map(|family| Some(family.first()?.name.clone())).collect();
        let architecture = package.qualifier("arch").unwrap_or(release::machine());
        let earlier =
            snapshots.first_with(Wanted { package: package.name(), version, architecture }, &releases, &self.context.http).await?;
        self.find_in(&earlier, package, wanted, OF_THE_PAST).await
    }

    /// Finds a package in one Debian release; `None` if the release does not have it.
    async fn look(
        &self,
        family: &Family,
        package: &Purl,
        wanted: Option<&FileName>,
        currency: Currency,
    ) -> Result<Option<Listing>, ListError> {
        let index = release::index_name(package.qualifier("arch"));
        let mut base = match address::base(&self.context.deb)? {
            Some(suite) => self.open(&suite, &index, OF_THE_HOUR).await?,
            None => None,
        };
        for suite in family {
            let Some(opened) = self.open(suite, &index, currency).await? else { continue };
            if let Some(binary) = release::choose(&opened.packages, package, wanted)? {
                let suites: Vec<_> = base.iter().chain([&opened]).collect();
                let buildinfo = self.buildinfo(binary).await?;
                let facts = Facts {
                    binary: binary.clone(),
                    suites: suites.iter().map(|opened| opened.suite.clone()).collect(),
                    dates: suites.iter().map(|opened| opened.signed.release.date).collect(),
                    is_mixed: release::is_mixed(&opened.packages, binary),
                    buildinfo,
                    binary_only: None,
                };
                return Ok(Some(Listing { suite: opened.suite, facts }));
            }
            // The first suite of a release is complete. The others have only updates for it.
            base.get_or_insert(opened);
        }
        Ok(None)
    }

    /// Finds a package in the first release that has it. A failed archive is reported only if no release has the package.
    async fn find_in(
        &self,
        families: &[Family],
        package: &Purl,
        wanted: Option<&FileName>,
        currency: Currency,
    ) -> Result<Option<Listing>, ListError> {
        let mut failed = None;
        for family in families {
            match self.look(family, package, wanted, currency).await {
                Ok(None) => {}
                Err(ListError::Registry(error)) => failed = Some(error),
                other => return other,
            }
        }
        failed.map_or(Ok(None), |error| Err(error.into()))
    }

    async fn open_all(&self, release: &Release<Facts>) -> Result<OpenSuites, BuildError> {
        let mut all = Vec::new();
        for suite in &release.facts.suites {
            let opened = self.open(suite, &release::index_name(None), OF_THE_HOUR).await;
            all.extend(opened.map_err(|error| BuildError::Registry(crate::proxy::describe(&error)))?);
        }
        let Context { http, cache, .. } = self.context.clone();
        Ok(OpenSuites { all, http, cache })
    }
}

impl Ecosystem for Deb {
    type Listing = Listing;
    type Facts = Facts;
    type Manifest = SourcePackage;
    type Attempt = Attempt;
    type Plan = BuildPlan;

    const BUILD_TYPE: &'static str = "urn:quorate:build/deb/v1";
    const FALLBACK_ORDER: &'static [SourceTier] = &[SourceTier::Index];
    const GIVEN: Given = Given::Fetched;

    async fn list(&self, package: &Purl, wanted: Option<&FileName>) -> Result<Listed<Listing>, ListError> {
        let observed_at = Timestamp::from(SystemTime::now());
        let families = self.families(package)?;
        // The index of the last hour may lack a new package, or name files that the archive has removed. Then read a fresh one.
        let found = match self.find_in(&families, package, wanted, OF_THE_HOUR).await {
            Ok(None) | Err(ListError::Registry(RegistryError::Checksum { .. })) => {
                self.find_in(&families, package, wanted, Currency::Now).await?
            }
            found => found?,
        };
        let found = match found {
            None => self.find_earlier(&families, package, wanted).await?,
            found => found,
        };
        match (found, families.first().and_then(|family| family.first())) {
            (Some(listing), _) => listed(listing, observed_at),
            (None, None) => Err(AddressError::Unknown { client: "apt".to_owned() }.into()),
            (None, Some(suite)) => {
                Err(ChoiceError::UnknownVersion { package: Box::new(package.clone()), index: suite.archive.to_string() }.into())
            }
        }
    }

    async fn download(&self, listed: &Listed<Listing>, limit: u64) -> Result<Download, RegistryError> {
        let Listing { suite, facts } = &listed.listing;
        let url = suite.address(&facts.binary.path)?;
        self.context.http.download(&url, Some(facts.binary.digest), limit, &self.context.cache).await
    }

    async fn facts(&self, listed: Listed<Listing>, download: &Download) -> Facts {
        let facts = listed.listing.facts;
        let (path, binary) = (download.path.clone(), facts.binary.clone());
        let read = tokio::task::spawn_blocking(move || binary_only::entry(&path, &binary)).await;
        // An unreadable package has no entry, and the plan then says so.
        Facts { binary_only: read.ok().and_then(Result::ok).flatten(), ..facts }
    }

    fn named(&self, package: &Purl, listed: &Listed<Listing>) -> Purl {
        // Watching an archive gives the same name.
        package.clone().for_architecture(&listed.listing.facts.binary.architecture)
    }

    async fn candidates(&self, _tier: SourceTier, release: &Release<Facts>) -> Result<Vec<Candidate>, ResolveError> {
        resolve::candidates(release, &self.context.http, &self.context.cache).await
    }

    fn find(&self, release: &Release<Facts>, candidate: &Candidate, tree: &Path) -> Result<(PathBuf, SourcePackage), ResolveError> {
        let none = |what: &str| ResolveError::None(format!("{}: {what}", candidate.source.uri));
        let names = std::fs::read_dir(tree)?.flatten().filter_map(|entry| entry.file_name().into_string().ok());
        let name = names
            .into_iter()
            .find(|name| Path::new(name).extension().is_some_and(|extension| extension == "dsc"))
            .ok_or_else(|| none("the source package has no .dsc file"))?;
        let bytes = tree::read(tree, &name, DSC_BYTES_MAX)?.ok_or_else(|| none("its .dsc is not a regular file"))?;
        let mut source = index::dsc(&bytes).ok_or_else(|| none("its .dsc cannot be read"))?;
        let wanted = &release.facts.binary;
        if (&source.source, &source.version) != (&wanted.source, &wanted.source_version) {
            return Err(none(&format!("its .dsc describes {} {}", source.source, source.version)));
        }
        // A .dsc does not list itself.
        let digest = Digest::of(&bytes);
        source.files.push(index::SourceFile { name, size_bytes: bytes.len() as u64, digest });
        Ok((PathBuf::new(), source))
    }

    fn next_attempt(&self, tried: &[Tried<Attempt>], release: &Release<Facts>, _candidate: &Candidate) -> Option<Attempt> {
        next_attempt(tried, &release.facts, release.way.newest_tools)
    }

    async fn plan(
        &self,
        release: &Release<Facts>,
        _candidate: &Candidate,
        laid_out: &LaidOut<SourcePackage>,
        attempt: &Attempt,
    ) -> Result<BuildPlan, BuildError> {
        if let Some(field) = release.settings.keys().next() {
            return Err(Failure::found(
                Phase::Plan,
                format!("the definition sets {field}, which has no effect on a Debian build; remove it"),
            )
            .into());
        }
        if release.file.as_str() != release::file_name(&release.facts.binary) {
            let reason = format!("{} is not the file that the index names", release.file);
            return Err(Failure::found(Phase::Plan, reason).into());
        }
        if release.facts.binary_only.is_none()
            && let Some(version) = binary_only::version(&release.facts.binary)
        {
            let reason =
                format!("the published package cannot be read, so the changelog entry of its binary-only rebuild {version} is not known");
            return Err(Failure::found(Phase::Plan, reason).into());
        }
        Ok(plan::plan(&release.facts, &laid_out.manifest, *attempt))
    }

    fn describe(&self, plan: &BuildPlan) -> Described {
        let parameters = object(json!({
            "source": plan.source.source,
            "sourceVersion": plan.source.version,
            "build": plan.build,
            "path": format!("{}/{}", plan::PLACE, plan.folder),
            "requires": plan.source.requires,
            "sourceDateEpoch": "debian/changelog",
            "buildinfo": plan.buildinfo.as_ref().map(|buildinfo| buildinfo.digest),
            "binaryOnlyChangelog": plan.binary_only.as_ref().map(|entry| &entry.text),
        }));
        let words = plan.source.requires.values().map(|text| text.replace('\n', " ")).collect::<Vec<_>>().join(", ");
        Described {
            words: words.chars().take(200).collect(),
            parameters,
            assists: plan.assists.clone(),
            settings: Settings::new(),
            tools: Vec::new(),
        }
    }

    async fn fetch(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Inputs, BuildError> {
        let mut suites = self.open_all(release).await?;
        if let Some(buildinfo) = &plan.buildinfo {
            recorded::complete(&mut suites, buildinfo, self.context.deb.snapshots().as_ref()).await?;
        }
        fetch::fetch(build_dir, plan, suites).await
    }

    async fn rebuild(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Built, BuildError> {
        let built = rebuild::rebuild(build_dir, plan, &release.file, &self.context.cache).await?;
        let is_substitute = release.facts.buildinfo.is_some() && plan.buildinfo.is_none() && !release.way.newest_tools;
        if is_substitute { rebuild::unless_different(built, release, &self.context.cache).await } else { Ok(built) }
    }
}

fn listed(listing: Listing, observed_at: Timestamp) -> Result<Listed<Listing>, ListError> {
    let binary = &listing.facts.binary;
    let url = listing.suite.address(&binary.path)?;
    let malformed = || RegistryError::Malformed { url: Box::new(url.clone()), reason: "the index entry has no file name".to_owned() };
    let file = release::file_name(binary).parse().map_err(|_| malformed())?;
    let view = RegistryView {
        url: url.to_string(),
        size_bytes: binary.size_bytes,
        index_checksum: Some(binary.digest),
        published_at: None,
        observed_at,
    };
    let is_large = binary.size_bytes > ARTIFACT_BYTES_MAX;
    let refusal = release::refusal(binary).or(is_large.then_some(quorate_proto::result::NotAttemptedReason::TooLarge));
    Ok(Listed { file, view, refusal, listing })
}

/// Chooses the next attempt from the outcomes so far. Pure.
fn next_attempt(tried: &[Tried<Attempt>], facts: &Facts, is_newest: bool) -> Option<Attempt> {
    let Some(Tried { attempt: last, outcome, .. }) = tried.last() else {
        let versions = if facts.buildinfo.is_some() && !is_newest { Versions::AsBuilt } else { Versions::OfSuite };
        return Some(Attempt { versions, parts: Parts::Kind });
    };
    match (last, outcome) {
        // A version in the `.buildinfo` is gone from the archive, so use those of the suite.
        (Attempt { versions: Versions::AsBuilt, .. }, Outcome::BuildFailed { phase: Phase::Fetch, .. }) => {
            Some(Attempt { versions: Versions::OfSuite, ..*last })
        }
        // A maintainer's own upload may come from one build of all packages, which can give other bytes.
        (Attempt { parts: Parts::Kind, .. }, Outcome::Different { .. } | Outcome::BuildFailed { phase: Phase::Build, .. })
            if facts.is_mixed =>
        {
            Some(Attempt { parts: Parts::All, ..*last })
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn facts(is_mixed: bool, has_buildinfo: bool) -> Facts {
        let binary = Binary {
            package: String::new(),
            version: String::new(),
            architecture: "all".to_owned(),
            source: String::new(),
            source_version: String::new(),
            path: String::new(),
            size_bytes: 0,
            digest: Digest::of(b""),
        };
        let buildinfo = has_buildinfo.then(|| BuildInfo { packages: BTreeMap::new(), built_at: None, digest: Digest::of(b"") });
        Facts { binary, suites: Vec::new(), dates: Vec::new(), is_mixed, buildinfo, binary_only: None }
    }

    fn failed(phase: Phase) -> Outcome {
        Outcome::BuildFailed { phase, summary: "ended with code 2".to_owned() }
    }

    #[test]
    fn other_versions_are_used_only_if_the_recorded_ones_are_missing() {
        let first = next_attempt(&[], &facts(false, true), false);
        assert_eq!(first, Some(Attempt { versions: Versions::AsBuilt, parts: Parts::Kind }));
        let newest = next_attempt(&[], &facts(false, true), true);
        assert_eq!(newest, Some(Attempt { versions: Versions::OfSuite, parts: Parts::Kind }));
        let after = |outcome, versions, is_mixed| {
            let tried = [Tried { attempt: Attempt { versions, parts: Parts::Kind }, outcome, cause: None, is_toolless: false }];
            next_attempt(&tried, &facts(is_mixed, true), false).map(|attempt| (attempt.versions, attempt.parts))
        };
        assert_eq!(after(failed(Phase::Fetch), Versions::AsBuilt, false), Some((Versions::OfSuite, Parts::Kind)));
        assert_eq!(after(failed(Phase::Fetch), Versions::OfSuite, true), None);
        assert_eq!(after(failed(Phase::Build), Versions::OfSuite, false), None);
        assert_eq!(after(failed(Phase::Build), Versions::OfSuite, true), Some((Versions::OfSuite, Parts::All)));
    }
}
