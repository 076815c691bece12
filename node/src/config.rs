//! The configuration: one TOML file. Each section has its own struct. Unknown keys are errors.
//!
//! Paths are relative to the folder of the file. Secrets are given as paths to files.

mod deb;
mod engine;
mod participation;
mod source;

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_engine::environment::{ImageRepository, ImageRule};
use quorate_engine::sandbox;
use quorate_gossip::{Multiaddr, Reach};
use quorate_listen::at_home;
use quorate_proto::PackageType;
use quorate_proto::commitment::SEEN_LISTED_MAX;
use quorate_proto::hold::Terms;
use quorate_tally::Policy;
use serde::Deserialize;

pub use self::deb::DebConfig;
pub use self::participation::Participation;
use self::participation::{CoordinatorSection, LimitsSection};
pub use self::source::{DebianSource, GitDirect, SourceConfig};
pub use crate::farm::WorkersConfig;
pub use crate::watch::settings::WatchConfig;
use crate::watch::source::Places;
pub use crate::witness::WitnessConfig;

/// Longest `commit.deadline_seconds`: 12 hours. A commitment promises to reveal within twice that time, and at most a day.
const COMMIT_SECONDS_MAX: u64 = 43_200;

/// The whole configuration.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The directory with the node's journal, queue, evidence and `ready.json`. Only one running node may use it.
    pub data_dir: PathBuf,
    /// The node's identity.
    pub node: NodeConfig,
    /// The connections to peers.
    #[serde(default)]
    pub mesh: MeshSection,
    /// The coordinator that receives attestations directly. A node that cannot reach peers needs one.
    #[serde(default)]
    pub coordinator: CoordinatorConfig,
    /// How long attestations stay sealed, so that other operators cannot copy them. Not used if the policy has only one operator.
    #[serde(default)]
    pub commit: CommitConfig,
    /// How the node runs builds.
    #[serde(default)]
    pub build: BuildConfig,
    /// Other machines that build for this node, and hold no signing key.
    #[serde(default)]
    pub workers: WorkersConfig,
    /// Where the jobs are kept.
    #[serde(default)]
    pub queue: QueueConfig,
    /// The package registries. Credentials in a URL are sent only to that URL's host, and are never stored.
    #[serde(default)]
    pub registry: RegistryConfig,
    /// Where the node finds source code. See `docs/reference/git-hosts.md`.
    #[serde(default)]
    pub source: SourceConfig,
    /// How builds are isolated.
    #[serde(default)]
    pub sandbox: sandbox::Config,
    /// The releases that the node rebuilds automatically. A change feed's URL overrides the one that the network names.
    #[serde(default)]
    pub watch: WatchConfig,
    /// With this table, the node is a witness, which cosigns the checkpoints of transparency logs.
    pub witness: Option<WitnessConfig>,
    /// The resource limits of the node, and of one build command. If the latter are too low, large packages count as `build-failed`.
    #[serde(default)]
    pub limits: LimitsConfig,
    /// The node's health checks and metrics.
    #[serde(default)]
    pub monitoring: MonitoringConfig,
}

/// `[node]`: the node's identity.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeConfig {
    /// The node's secret key file, with mode 600, from `quorate-node key init`.
    pub key: PathBuf,
    /// The certificate from `quorate-node operator certify`, which is read again when it changes. Without a valid one, nothing is signed.
    pub certificate: PathBuf,
    /// The policy that names the network's transparency log, the trusted signers and the first operators.
    pub policy: PathBuf,
    /// Whether the node keeps the operators of that policy, instead of following those in the network's log.
    #[serde(default)]
    pub pin_policy: bool,
    /// A PEM file with certificate authorities to trust in addition to the system's, for the coordinator, registries and git.
    pub authorities: Option<PathBuf>,
}

/// `[mesh]`: the connection to peers.
#[derive(Clone, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MeshSection {
    /// The addresses to listen on. `ready.json` lists them. Default: QUIC and TCP on every interface, with ports that the system chooses.
    pub listen: Vec<Multiaddr>,
    /// The peers that the node keeps trying to connect to. Without any, it waits for others to connect.
    pub bootstrap: Vec<Multiaddr>,
    /// The node connects to known peers until it has this many. With fewer than 6, gossip is slow and the node is easier to isolate.
    pub peers_wanted: usize,
    /// Further public addresses to announce, which the node cannot discover itself, such as a forwarded port.
    pub external: Vec<Multiaddr>,
    /// Whether peers can connect to this node directly (`open`) or only through relays (`behind`). `automatic` finds out.
    pub reach: MeshReach,
    /// Whether this node relays connections for nodes behind NAT. It needs a public address, so `reach` then counts as `open`.
    pub relay: bool,
    /// The maximum number of incoming connections.
    pub connections_max: u32,
    /// Above this memory use, the node accepts no new connections.
    pub memory_bytes_max: usize,
    /// The space for other nodes' journals and evidence, at least 1 MiB. Above it, the oldest entries are removed.
    pub others_bytes_max: u64,
}

/// Whether peers can connect to a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MeshReach {
    /// The node finds out with the help of relays.
    #[default]
    Automatic,
    /// Peers can connect to it.
    Open,
    /// Peers cannot connect to it, because it is behind address translation (NAT).
    Behind,
}

impl From<MeshReach> for Reach {
    fn from(reach: MeshReach) -> Self {
        match reach {
            MeshReach::Automatic => Self::Automatic,
            MeshReach::Open => Self::Open,
            MeshReach::Behind => Self::Behind,
        }
    }
}

/// `[coordinator]`: the coordinator that receives results directly, and has orders.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "CoordinatorSection")]
pub struct CoordinatorConfig {
    /// The coordinator's URL.
    pub submit: Option<String>,
    /// The daily limit of builds for rebuild requests.
    pub orders_per_day: u32,
}

/// `[commit]`: how long results stay hidden until other operators have one too. With only one operator in the policy, results
/// are published at once.
#[derive(Clone, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CommitConfig {
    /// Whether the node publishes a commitment before each attestation. Without one, its votes cannot have the grade `blind`.
    pub enabled: bool,
    /// How many operators, including this one, must have committed before the node reveals its attestation. With too few, others cannot
    /// confirm that the node did not copy. Default: the policy's threshold.
    pub operators: Option<usize>,
    /// When the attestation is revealed in any case, from 1 to 43,200. If this is too short, slower operators miss the chance to commit. If
    /// it is too long, verdicts wait for operators that never build.
    pub deadline_seconds: u64,
    /// How long to wait after the last needed commitment, so that it reaches all peers.
    pub settle_seconds: u64,
}

/// `[build]`: settings of builds.
#[derive(Clone, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BuildConfig {
    /// How many builds run at once on this machine, in addition to up to two source comparisons. With 0, only workers build.
    pub jobs: usize,
    /// The Python interpreter for builds. A bare name is looked up in `PATH`.
    pub python: PathBuf,
    /// The directory for running builds. Default: `work` in the data directory.
    pub work_dir: Option<PathBuf>,
    /// The download cache. One operator's nodes on the same machine may share it. Default: `cache` in the data directory.
    pub cache_dir: Option<PathBuf>,
    /// The size limit of the cache. Above it, the least recently used files are removed between builds.
    pub cache_bytes_max: u64,
    /// A directory with reviewed build definitions, one YAML file each.
    pub definitions: Option<PathBuf>,
    /// `exact` downloads the tool versions that made a package. `machine` uses only installed tools, so fewer rebuilds are identical.
    pub toolchains: Toolchains,
    /// Build images as `TAG=PATH`. Compiled wheels with this platform tag are built in the root file system or OCI layout at this path.
    pub images: Vec<ImageRule>,
    /// Repositories as `PREFIX` or `PREFIX=MIRROR`, from which the build images that releases pin may be pulled. You trust every image in
    /// them. Without this key or `images`, compiled wheels are not verified.
    pub image_repositories: Vec<ImageRepository>,
}

/// `[queue]`: where the jobs are kept.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct QueueConfig {
    /// A database that no other node uses. Without it, jobs are files in the data directory. They move automatically when this changes.
    pub postgres: Option<quorate_postgres::Settings>,
}

/// The build tools that may be used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Toolchains {
    /// The exact version that made the artifact, if it can be downloaded or built.
    #[default]
    Exact,
    /// Only the tools that are installed on this machine.
    Machine,
}

/// `[registry]`: registries by ecosystem.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RegistryConfig {
    /// Your email address or website, for the `User-Agent` header, so that a registry can contact you instead of blocking the node.
    pub contact: Option<String>,
    /// The simple index for Python packages. Default: the one that pip uses.
    pub pypi: RegistryAddress,
    /// The sparse index for crates. Default: the one that cargo uses.
    pub cargo: RegistryAddress,
    /// The npm registry. Default: the one that npm uses.
    pub npm: RegistryAddress,
    /// The Debian archive. Default: the one that apt uses.
    pub deb: DebConfig,
    /// A mirror of conda-forge, which provides cargo, Go, Java and Python. Default: the one in `.condarc`, else the channel itself.
    pub conda: RegistryAddress,
    /// The Go module proxy. Default: the one that Go uses.
    pub go: RegistryAddress,
    /// The Maven repository. Default: the mirror in `settings.xml`, else Maven's own.
    pub maven: RegistryAddress,
    /// A copy of Reproducible Central's directory `content`, which has hints for Maven builds. Default: none.
    pub buildspecs: RegistryAddress,
}

/// A section such as `[registry.pypi]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RegistryAddress {
    /// The registry's base URL. Default: as stated for the enclosing table.
    pub index_url: Option<String>,
}

impl RegistryConfig {
    /// The configured base addresses, by package URL type.
    pub fn by_type(&self) -> BTreeMap<String, String> {
        let url = |kind| match kind {
            PackageType::Pypi => &self.pypi.index_url,
            PackageType::Npm => &self.npm.index_url,
            PackageType::Cargo => &self.cargo.index_url,
            PackageType::Deb => &self.deb.index_url,
            PackageType::Golang => &self.go.index_url,
            PackageType::Maven => &self.maven.index_url,
        };
        let others = [
            (quorate_engine::toolchain::download::REGISTRY, &self.conda.index_url),
            (quorate_engine::go::REGISTRY, &self.go.index_url),
            (quorate_engine::maven::HINTS, &self.buildspecs.index_url),
        ];
        let all = PackageType::ALL.into_iter().map(|kind| (kind.as_str(), url(kind))).chain(others);
        all.filter_map(|(kind, url)| Some((kind.to_owned(), url.clone()?))).collect()
    }
}

/// `[limits]`: resource limits of one build command.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "LimitsSection")]
pub struct LimitsConfig {
    /// The time after which the command is killed.
    pub wall_seconds: u64,
    /// The memory of all of the command's processes together.
    pub memory_bytes: u64,
    /// The maximum number of processes and threads.
    pub process_count_max: u64,
}

/// `[monitoring]`: health and figures of the node over HTTP.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MonitoringConfig {
    /// Where to serve `/healthz`, `/readyz` and `/metrics`, without authentication. With port 0, `ready.json` names the chosen port.
    pub listen: Option<SocketAddr>,
}

/// Why a configuration cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("cannot read configuration `{path}`")]
    Io {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// The file is not valid TOML, or has unknown keys or wrong types.
    #[error("configuration `{path}` is not valid")]
    Malformed {
        /// The file.
        path: PathBuf,
        /// The line and the reason.
        #[source]
        source: toml::de::Error,
    },
    /// A value is not possible.
    #[error("configuration key `{key}` is not valid: {reason}")]
    Value {
        /// The key.
        key: &'static str,
        /// The reason.
        reason: String,
    },
}

impl Default for MeshSection {
    fn default() -> Self {
        let everywhere = ["/ip4/0.0.0.0/udp/0/quic-v1", "/ip4/0.0.0.0/tcp/0"];
        Self {
            listen: everywhere.iter().filter_map(|address| address.parse().ok()).collect(),
            bootstrap: Vec::new(),
            peers_wanted: 24,
            external: Vec::new(),
            reach: MeshReach::Automatic,
            relay: false,
            connections_max: 256,
            memory_bytes_max: 2 << 30,
            others_bytes_max: 512 << 20,
        }
    }
}

impl Default for CoordinatorConfig {
    fn default() -> Self {
        CoordinatorSection::default().into()
    }
}

impl Default for CommitConfig {
    fn default() -> Self {
        Self { enabled: true, operators: None, deadline_seconds: 600, settle_seconds: 2 }
    }
}

impl CommitConfig {
    /// The rules for hiding results under this policy. `None` if the node publishes them at once.
    pub fn terms(&self, policy: &Policy) -> Option<Terms> {
        let operators = self.operators.unwrap_or_else(|| policy.threshold()).min(policy.enrolled().len());
        let others = u32::try_from(operators.saturating_sub(1).min(SEEN_LISTED_MAX)).unwrap_or(u32::MAX);
        let (hold, settle) = (Duration::from_secs(self.deadline_seconds), Duration::from_secs(self.settle_seconds));
        (self.enabled && policy.enrolled().len() > 1).then_some(Terms { enough: others, hold, settle })
    }
}

impl Default for BuildConfig {
    fn default() -> Self {
        Self {
            jobs: 1,
            python: "python3".into(),
            work_dir: None,
            cache_dir: None,
            cache_bytes_max: 32 << 30,
            definitions: None,
            toolchains: Toolchains::Exact,
            images: Vec::new(),
            image_repositories: Vec::new(),
        }
    }
}

impl Default for LimitsConfig {
    fn default() -> Self {
        LimitsSection::default().into()
    }
}

impl Config {
    /// Reads and checks a configuration file.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        let text =
            fs::read(path).and_then(quorate_lockfile::decode_file).map_err(|source| ConfigError::Io { path: path.to_owned(), source })?;
        let base = path.parent().unwrap_or(Path::new(""));
        let base = fs::canonicalize(if base.as_os_str().is_empty() { Path::new(".") } else { base });
        let base = base.map_err(|source| ConfigError::Io { path: path.to_owned(), source })?;
        let config = toml::from_str::<Self>(&text).map_err(|error| quorate_registries::secret::masking(&text, error));
        let config = config.map_err(|source| ConfigError::Malformed { path: path.to_owned(), source })?;
        Participation::parse(path, &text)?;
        config.under(&base).checked()
    }

    /// Returns what the watches need. `[watch.deb]` falls back to `[registry.deb]`.
    pub fn watch_places(&self) -> Places {
        let (mut watch, archive) = (self.watch.clone(), &self.registry.deb);
        watch.deb.keyring = watch.deb.keyring.or_else(|| archive.keyring.clone());
        if watch.deb.suites.is_empty() {
            watch.deb.suites.clone_from(&archive.suites);
        }
        let mut registries = self.registry.by_type();
        if let Some(mirror) = &archive.mirror_url {
            registries.entry(PackageType::Deb.as_str().to_owned()).or_insert_with(|| mirror.clone());
        }
        Places { watch, registries, python: self.build.python.clone() }
    }

    /// The certificates of `node.authorities`, as PEM.
    pub fn authorities(&self) -> Result<Vec<u8>, ConfigError> {
        let Some(path) = &self.node.authorities else { return Ok(Vec::new()) };
        let refused = |error| ConfigError::Value { key: "node.authorities", reason: format!("`{}`: {error}", path.display()) };
        quorate_registries::http::authorities::read(path).map_err(refused)
    }

    fn under(mut self, base: &Path) -> Self {
        let paths = [&mut self.data_dir, &mut self.node.key, &mut self.node.certificate, &mut self.node.policy];
        let optional = [
            &mut self.node.authorities,
            &mut self.build.work_dir,
            &mut self.build.cache_dir,
            &mut self.build.definitions,
            &mut self.source.git_allowed_signers,
            &mut self.source.git_keyring,
            &mut self.source.git_mirror_ends_file,
        ];
        let deb = &mut self.registry.deb;
        let witness_key = self.witness.as_mut().and_then(|witness| witness.key.as_mut());
        let more = optional.into_iter().chain([&mut deb.keyring, &mut deb.buildinfo_dir, &mut self.watch.deb.keyring]).flatten();
        let images = self.build.images.iter_mut().map(|rule| &mut rule.path);
        let more = more.chain(self.queue.postgres.iter_mut().flat_map(quorate_postgres::Settings::paths));
        let more = more.chain(self.source.git_tokens.iter_mut().map(|token| &mut token.path));
        paths.into_iter().chain(more).chain(images).chain(witness_key).for_each(|path| *path = base.join(at_home(path)));
        // Programs are looked for in `PATH`, not in the folder of the file.
        let programs = [Some(&mut self.build.python), self.sandbox.bwrap.as_mut(), self.sandbox.init_binary.as_mut()];
        programs.into_iter().flatten().for_each(|path| *path = at_home(path));
        self
    }

    /// Rejects values that would fail later, or that nobody can have meant.
    fn checked(self) -> Result<Self, ConfigError> {
        let refuse = |key, reason: String| Err(ConfigError::Value { key, reason });
        if self.build.jobs == 0 && self.workers.listen.is_none() {
            return refuse("build.jobs", "must be at least 1, unless `workers.listen` is set".to_owned());
        }
        if self.mesh.relay && self.mesh.reach == MeshReach::Behind {
            return refuse("mesh.relay", "a relay must be reachable, so `mesh.reach` cannot be `behind`".to_owned());
        }
        if self.mesh.others_bytes_max < 1 << 20 {
            return refuse("mesh.others_bytes_max", "must be at least 1048576, which is 1 MiB".to_owned());
        }
        if !(1..=COMMIT_SECONDS_MAX).contains(&self.commit.deadline_seconds) {
            return refuse("commit.deadline_seconds", format!("must be from 1 to {COMMIT_SECONDS_MAX}"));
        }
        if self.commit.operators == Some(0) {
            return refuse("commit.operators", "must be at least 1, because this node's own commitment counts".to_owned());
        }
        let is_word = |contact: &String| contact.chars().all(|c| c.is_ascii_graphic() && !"()".contains(c)) && !contact.is_empty();
        if self.registry.contact.as_ref().is_some_and(|contact| !is_word(contact)) {
            return refuse("registry.contact", "must be one email or web address".to_owned());
        }
        if let Err((key, reason)) = self.watch.check().and_then(|()| self.workers.check()) {
            return refuse(key, reason);
        }
        if let Some(Err(error)) = self.coordinator.submit.as_ref().map(|address| address.parse::<tonic::transport::Uri>()) {
            return refuse("coordinator.submit", error.to_string());
        }
        self.mirrors()?;
        self.registry.deb.settings()?;
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const SMALLEST: &str = "data_dir = \"data\"\n[node]\nkey = \"node.key\"\ncertificate = \"node.cert\"\npolicy = \"policy.toml\"\n";

    fn load(text: &str) -> Result<Config, ConfigError> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.toml");
        fs::write(&path, text).unwrap();
        Config::load(&path)
    }

    #[test]
    fn the_smallest_configuration_has_defaults_and_paths_beside_itself() {
        let config = load(SMALLEST).unwrap();
        assert_eq!(config.mesh.listen.len(), 2);
        assert_eq!(config.build.jobs, 1);
        assert!(config.data_dir.is_absolute() && config.data_dir.ends_with("data"));
        assert!(config.engine().unwrap().work_dir.ends_with("data/work"));
    }

    #[test]
    fn the_manual_states_the_default_limits() {
        let line = |key| format!("{key} = {}\n", quorate_tests::example::documented_default("`[limits]` in node.toml", key));
        let stated = load(&format!("{SMALLEST}[limits]\n{}", ["wall_seconds", "memory_bytes", "process_count_max"].map(line).concat()));
        assert_eq!(format!("{:?}", stated.unwrap().limits), format!("{:?}", load(SMALLEST).unwrap().limits));
    }

    #[test]
    fn the_example_has_every_key_and_its_defaults() {
        let example = include_str!("../node.example.toml");
        assert_eq!(quorate_tests::example::missing_keys::<Config>(example), Vec::<String>::new());
        // Optional keys that are not commented out have their default.
        let [set, smallest] = [example, SMALLEST].map(|text| toml::from_str::<Config>(text).unwrap());
        let set = Config { node: smallest.node.clone(), ..set };
        assert_eq!(format!("{set:#?}"), format!("{smallest:#?}"));
    }

    #[test]
    fn unknown_keys_and_values_that_cannot_work_are_refused() {
        assert!(matches!(load(&format!("colour = 1\n{SMALLEST}")), Err(ConfigError::Malformed { .. })));
        for (section, key) in [
            ("[build]\njobs = 0", "build.jobs"),
            ("[workers]\nlease_seconds = 0", "workers.lease_seconds"),
            ("[workers]\naddress = \"https://node.example\"", "workers.address"),
            ("[commit]\ndeadline_seconds = 0", "commit.deadline_seconds"),
            ("[commit]\ndeadline_seconds = 43201", "commit.deadline_seconds"),
            ("[commit]\noperators = 0", "commit.operators"),
            ("[watch]\npackages = [\"pkg:gem/x\"]", "watch.packages"),
            ("[registry]\ncontact = \"two words\"", "registry.contact"),
            ("[watch]\nevery_seconds = 0", "watch.every_seconds"),
            ("[watch.deb]\nsuites = [\"../x\"]", "watch.deb"),
            ("[source]\ngit_mirrors = [\"nothing\"]", "source.git_mirrors"),
            ("[coordinator]\nsubmit = \"http://[\"", "coordinator.submit"),
            ("[mesh]\nrelay = true\nreach = \"behind\"", "mesh.relay"),
        ] {
            let refused = load(&format!("{SMALLEST}{section}\n"));
            assert!(matches!(refused, Err(ConfigError::Value { key: k, .. }) if k == key), "{section}");
        }
        assert!(load(&format!("{SMALLEST}[mesh]\nlisten = [\"127.0.0.1:1\"]\n")).is_err());
    }
}
