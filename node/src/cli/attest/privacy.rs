//! Keeps private package names and internal URLs out of the findings. Where there is doubt, a package is left out.
//!
//! A scan takes a lock file's main registry for a proxy of the public one, although such a proxy may also serve private packages. So a
//! result is only published if its registry is open to everybody, or if the user says that it serves only public packages.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::result::{Outcome, RebuildResult, SourceKind};
use quorate_proto::statement::Statement;
use quorate_proto::{PackageType, Purl};
use quorate_registries::{address, cargo, go, maven, npm, pypi, secret};
use quorate_report::text::visible;
use quorate_scan::SourceOptions;
use quorate_scan::select::project::Packages;
use url::Url;

/// Replaces each text that may describe the publisher's machines.
const WITHHELD: &str = "not published";

/// Returns the releases that no dependency file and no setting takes from a place other than the public registry.
pub(super) async fn public_packages(mut packages: Packages) -> BTreeSet<Purl> {
    packages.retain(|_, entries| entries.iter().all(|entry| entry.other_index().or(entry.other_host()).is_none()));
    quorate_scan::select::public::public_releases(packages).await.into_iter().collect()
}

/// Knows which registries serve only public packages.
pub(super) struct Registries<'a> {
    /// The values of `--public-registry`, and the registries of the settings files.
    declared: Vec<Url>,
    sources: &'a SourceOptions,
    /// Whether each host that was looked up has only public addresses.
    hosts: BTreeMap<String, bool>,
    /// Whether all Python indexes serve only public packages, once that is known.
    python: Option<bool>,
    refused: BTreeSet<String>,
}

impl<'a> Registries<'a> {
    pub(super) fn new(declared: &[Url], sources: &'a SourceOptions) -> Self {
        let stated = sources.public_registries().into_iter().filter_map(|url| url.parse().ok());
        let declared = declared.iter().cloned().chain(stated).map(|url| address::with_slash(secret::stripped(url))).collect();
        Self { declared, sources, hosts: BTreeMap::new(), python: None, refused: BTreeSet::new() }
    }

    /// Leaves out the packages whose registry rules out a publication, so that they are not rebuilt in vain.
    pub(super) async fn with_public_registry(&mut self, packages: &BTreeSet<Purl>) -> BTreeSet<Purl> {
        let mut left = packages.clone();
        for kind in packages.iter().filter_map(Purl::kind).collect::<BTreeSet<_>>() {
            if !self.may_publish(kind).await {
                left.retain(|package| package.kind() != Some(kind));
            }
        }
        left
    }

    async fn may_publish(&mut self, kind: PackageType) -> bool {
        let registries = self.sources.registries();
        let configured = registries.iter().find(|(name, _)| PackageType::from_alias(name) == Some(kind)).map(|(_, url)| url.as_str());
        let registry = match kind {
            PackageType::Pypi => return self.are_indexes_public().await,
            PackageType::Npm => npm::default_registry(configured).await,
            PackageType::Cargo => cargo::default_index(configured).await,
            PackageType::Golang => go::default_proxy(configured).await,
            PackageType::Maven => maven::default_repository(configured).await,
            PackageType::Deb => return true,
        };
        // The rebuild reports a registry that is not known. A declared URL may be that of the downloads, which only the result shows.
        let Ok(registry) = registry else { return true };
        self.declared.iter().any(|url| url.origin() == registry.origin()) || self.serves_public(&registry).await
    }

    /// Warns once that nothing from `place` is published.
    fn refuse(&mut self, place: &str) {
        if self.refused.insert(place.to_owned()) {
            eprintln!(
                "warning: nothing from {} is published, because it may serve private packages: it has credentials, or no public address. \
                 If [[private]] lists all of those, name it under [registries] in quorate.toml, or pass `--public-registry` with its URL",
                visible(place)
            );
        }
    }

    /// Returns the result without what it says about this machine, or `None` if its package may be private.
    pub(super) async fn publishable(&mut self, mut statement: Statement<RebuildResult>) -> Option<Statement<RebuildResult>> {
        let result = &mut statement.predicate;
        let file: Url = result.registry.url.parse().ok()?;
        if result.package.is_action() {
            // A mirror may also hold private repositories, whereas a token is only used for those that GitHub shows to everybody.
            if self.sources.has_mirrors() && !self.is_declared(&address::with_slash(file.clone())) {
                self.refuse(&format!("the mirror of {}", file.origin().ascii_serialization()));
                return None;
            }
            withhold_texts(result);
            return Some(statement);
        }
        // A private Python index may link to files on a host that is open to everybody.
        let is_python = result.package.kind() == Some(PackageType::Pypi);
        let is_public = if is_python { self.are_indexes_public().await } else { self.serves_public(&file).await };
        if !is_public {
            return None;
        }
        withhold_texts(result);
        if self.is_declared(&file) || !self.is_open(&file).await {
            result.registry.url = result.package.to_string();
            // No other field is known to name the registry. One that does must not reveal it.
            let internal = format!("//{}", file.authority());
            if String::from_utf8_lossy(&statement.to_payload()).contains(&internal) {
                eprintln!("warning: the result about {} is not published, because it names an internal host", statement.predicate.package);
                return None;
            }
        }
        Some(statement)
    }

    async fn are_indexes_public(&mut self) -> bool {
        if let Some(known) = self.python {
            return known;
        }
        let configured = self.sources.registries().remove(PackageType::Pypi.as_str());
        let indexes = pypi::default_index(configured.as_deref(), self.sources.interpreter()).await;
        let mut are_public = indexes.is_ok();
        for index in indexes.map_or_default(|indexes| indexes.all().cloned().collect::<Vec<_>>()) {
            are_public &= self.serves_public(&address::with_slash(index)).await;
        }
        *self.python.insert(are_public)
    }

    async fn serves_public(&mut self, url: &Url) -> bool {
        let is_public = self.is_declared(url) || self.is_open(url).await;
        if !is_public {
            self.refuse(&url.origin().ascii_serialization());
        }
        is_public
    }

    fn is_declared(&self, url: &Url) -> bool {
        self.declared.iter().any(|registry| url.as_str().starts_with(registry.as_str()))
    }

    /// Returns whether everybody can download from `url`: it needs no credentials, and its host has only public addresses.
    async fn is_open(&mut self, url: &Url) -> bool {
        if url.query().is_some() || url.authority().contains('@') || secret::header(url).is_some() {
            return false;
        }
        let Some(host) = url.host_str() else { return false };
        if let Some(known) = self.hosts.get(host) {
            return *known;
        }
        let addresses: Vec<_> = tokio::net::lookup_host(format!("{host}:443")).await.into_iter().flatten().collect();
        let is_open = !addresses.is_empty() && addresses.iter().all(|address| quorate_gossip::is_public(address.ip().to_canonical()));
        self.hosts.insert(host.to_owned(), is_open);
        is_open
    }
}

/// Removes the free texts of a result. They quote build logs and error messages, which name mirrors and paths. No vote depends on them.
fn withhold_texts(result: &mut RebuildResult) {
    let mut texts: Vec<&mut String> = result.violations.iter_mut().collect();
    texts.extend(result.assists.iter_mut().flat_map(|assist| [&mut assist.value, &mut assist.reason]));
    match &mut result.outcome {
        Outcome::BuildFailed { summary, .. }
        | Outcome::SourceUnavailable { summary }
        | Outcome::ArtifactUnavailable { summary }
        | Outcome::SandboxViolation { summary, .. } => texts.push(summary),
        Outcome::Identical { .. } | Outcome::Equivalent { .. } | Outcome::Different { .. } | Outcome::NotAttempted { .. } => {}
    }
    if let Some(source) = &mut result.source {
        source.evidence = None;
        // A source that is not a repository was downloaded from a registry or its mirror.
        texts.extend((source.kind != SourceKind::Git).then_some(&mut source.uri));
    }
    let provenance = result.account.as_mut().and_then(|account| account.attested.as_mut());
    let unverified = provenance.filter(|provenance| provenance.state != quorate_proto::attested::Standing::Verified);
    texts.extend(unverified.map(|provenance| &mut provenance.detail).filter(|detail| detail.contains("://")));
    for text in texts {
        WITHHELD.clone_into(text);
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use clap::{Args as _, FromArgMatches as _};
    use quorate_proto::result::{Assist, Phase};
    use quorate_proto::statement::Subject;
    use quorate_tests::{Member, artifact};

    use super::*;

    /// Returns the published text of a failed build of an npm package from `url`. Only IP addresses are used, so nothing is looked up.
    async fn published(url: &str, change: impl FnOnce(&mut RebuildResult)) -> Option<String> {
        let file = artifact("demo", "1.0.0", b"demo");
        let builder = Member::new(1);
        let outcome = Outcome::BuildFailed { phase: Phase::Fetch, summary: format!("GET {url} for secret-plugin failed") };
        let mut result = builder.result(&file, outcome, builder.position());
        result.package = "pkg:npm/demo@1.0.0".parse().unwrap();
        url.clone_into(&mut result.registry.url);
        result.assists.push(Assist { name: "unfiltered-registry".to_owned(), value: url.to_owned(), reason: "secret".to_owned() });
        result.violations.push("read /home/secret".to_owned());
        change(&mut result);
        let matches = SourceOptions::augment_args(clap::Command::new("test")).get_matches_from(["test"]);
        let sources = SourceOptions::from_arg_matches(&matches).unwrap();
        let mut registries = Registries::new(&["https://10.0.0.1/proxy".parse().unwrap()], &sources);
        let statement = Statement::new(vec![Subject::new(file.slot.file.as_str(), file.digest)], result);
        registries.publishable(statement).await.map(|statement| String::from_utf8(statement.to_payload()).unwrap())
    }

    #[tokio::test]
    async fn only_registries_that_are_open_to_everybody_or_declared_are_published() {
        address::parse("https://me:password@192.0.2.2/", "a test").unwrap();
        for (url, expected) in [
            ("https://192.0.2.1/demo.tgz", true),
            ("https://192.0.2.1/demo.tgz?token=1", false),
            ("https://192.0.2.2/demo.tgz", false),
            ("http://127.0.0.1/demo.tgz", false),
            ("https://[fd00::1]/demo.tgz", false),
            ("https://10.0.0.1/proxy/demo.tgz", true),
            ("https://10.0.0.1/proxy-private/demo.tgz", false),
            ("not a URL", false),
        ] {
            assert_eq!(published(url, |_| {}).await.is_some(), expected, "{url}");
        }
    }

    #[tokio::test]
    async fn no_internal_url_and_no_build_log_is_published() {
        let text = published("https://10.0.0.1/proxy/demo.tgz", |_| {}).await.unwrap();
        assert!(!text.contains("10.0.0.1") && !text.contains("secret") && text.contains("unfiltered-registry"), "{text}");
        assert!(published("https://192.0.2.1/demo.tgz", |_| {}).await.unwrap().contains(r#""url":"https://192.0.2.1/demo.tgz""#));
        let elsewhere = |result: &mut RebuildResult| result.builder.version = "https://10.0.0.1/builder".to_owned();
        assert_eq!(published("https://10.0.0.1/proxy/demo.tgz", elsewhere).await, None);
    }
}
