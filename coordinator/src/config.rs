//! The configuration file of `quorate-coordinator run`, and the key files that it names.
//!
//! `coordinator.example.toml` documents every key with its default. A test reads it with this code.

pub(crate) mod log_key;
pub(crate) mod log_settings;

use std::fs;
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use data_encoding::HEXLOWER;
use quorate_gossip::Multiaddr;
use quorate_listen::{Tls, at_home};
use quorate_proto::SecretKey;
use quorate_proto::format::{Format, FormatError};
use quorate_tlog::Signer;
use serde::{Deserialize, Serialize};

use crate::store::access_list::AccessLists;
use crate::store::files::{Paths, Publication, write_new};
use crate::store::refuse_shared;
pub use crate::store::shared::{BucketSection, SharedSection};
use crate::store::state::State;
use crate::verdicts::filter::Filter;
use log_settings::LogSettings;

/// Key files. Version 1 is the seed in hex and has no marker; a later one has to begin with a line such as `quorate-key/2`.
const KEY: Format = Format { name: "quorate-key", version: 1 };

/// The whole file.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The directory with the transparency log, the index and the evidence. Only one running coordinator may use it.
    pub data_dir: PathBuf,
    /// Where to serve the API, the dashboard and gRPC. With port 0 the system chooses a port, and `ready.json` names it.
    pub listen: SocketAddr,
    /// The public URL for invitations, such as `https://quorate.example`. Default: that of `listen`.
    pub address: Option<String>,
    /// The certificate for `listen`. Renewed files apply to the next connection. Without this table, the coordinator serves plain HTTP.
    pub tls: Option<TlsSection>,
    /// The policy for verdicts, of at most 65,517 bytes. After a change, every artifact is tallied again. With `[shared]`, this is only the
    /// first policy, and `quorate-coordinator policy --set` replaces it.
    pub policy: PathBuf,
    /// The key that signs verdicts. Default: the log's key.
    pub statement_key_file: Option<PathBuf>,
    /// The transparency log.
    pub log: LogConfig,
    /// PostgreSQL and a bucket, which several front ends share. Without this table, the log is in the data directory.
    pub shared: Option<SharedSection>,
    /// With this table, a checkpoint is published only after enough witnesses have cosigned it. Until then, newer verdicts have no proof.
    pub witnesses: Option<WitnessSection>,
    /// The peer-to-peer connections to nodes. Without this table, attestations arrive only over gRPC.
    pub mesh: Option<MeshSection>,
    /// Alert destinations. `quorate-coordinator receiver add` adds others without a restart.
    #[serde(default)]
    pub alerts: AlertsSection,
    /// Limits of connections, time and memory.
    #[serde(default)]
    pub limits: Limits,
}

/// The section `[log]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "log_settings::LogSection")]
pub struct LogConfig {
    /// The origin line and key name. It must not change once the log has an entry.
    pub origin: String,
    /// The file with the seed of the log's key, as `init` writes it.
    pub key_file: PathBuf,
    /// Addresses or absolute paths of copies of the log. At a start they show whether the data folder is an old copy.
    pub mirrors: Vec<String>,
}

/// The section `[tls]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TlsSection {
    /// The server's certificate and those of its issuers, as PEM.
    pub certificate_file: PathBuf,
    /// The certificate's private key, as PEM.
    pub key_file: PathBuf,
}

/// The section `[witnesses]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WitnessSection {
    /// A C2SP `tlog-policy` file: witnesses with their submission prefixes, and the quorum.
    pub policy: PathBuf,
    /// Milliseconds within which a witness must answer.
    #[serde(default = "witness_timeout")]
    pub timeout_ms: u64,
    /// How often an idle log's checkpoint is cosigned again. If this is too long, clients may suspect that the log hides new entries.
    #[serde(default = "recosign_after")]
    pub recosign_seconds: u64,
}

fn witness_timeout() -> u64 {
    5_000
}

fn recosign_after() -> u64 {
    600
}

/// The section `[mesh]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MeshSection {
    /// The multiaddresses to listen on. Nodes need them, so use fixed ports.
    pub listen: Vec<String>,
    /// Multiaddresses of the first peers to dial.
    #[serde(default)]
    pub bootstrap: Vec<String>,
    /// The coordinator connects to known peers until it has this many.
    #[serde(default = "peers_wanted")]
    pub peers_wanted: usize,
    /// Public multiaddresses that the coordinator cannot discover itself, such as a forwarded port.
    #[serde(default)]
    pub external: Vec<String>,
    /// Whether the coordinator relays connections for nodes behind NAT. It needs a public address.
    #[serde(default)]
    pub relay: bool,
    /// The secret key for peer connections, which the first start creates. Default: `mesh.key` in the data directory.
    pub key_file: Option<PathBuf>,
}

fn peers_wanted() -> usize {
    24
}

/// The section `[alerts]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct AlertsSection {
    /// The destinations that get alerts over HTTP.
    pub webhook: Vec<WebhookSection>,
    /// The destinations that get alerts by email.
    pub mail: Vec<MailSection>,
}

/// A section `[[alerts.webhook]]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WebhookSection {
    /// The destination's name. Its position in the log is stored under this name, so a renamed destination starts anew.
    pub name: String,
    /// The webhook's URL. Set either this key or `url_file`.
    pub url: Option<String>,
    /// A file with the URL, if that is a secret.
    pub url_file: Option<PathBuf>,
    /// The format of the messages.
    #[serde(default)]
    pub template: Template,
    /// A file with the bearer token that the destination requires.
    pub token_file: Option<PathBuf>,
    /// The conditions that a verdict must all meet to be sent. Default: every alert.
    #[serde(default = "Filter::of_alerts")]
    pub only: Filter,
}

/// The form of a webhook's body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Template {
    /// The verdict as JSON.
    #[default]
    Json,
    /// A message for an incoming webhook of Slack, or of a system that reads the same.
    Slack,
    /// A message for an incoming webhook of Mattermost.
    Mattermost,
    /// A message in a room of Matrix.
    Matrix,
    /// A message for a webhook of Discord.
    Discord,
    /// An Adaptive Card for a workflow of Microsoft Teams.
    Teams,
}

/// A section `[[alerts.mail]]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MailSection {
    /// The destination's name. Its position in the log is stored under this name, so a renamed destination starts anew.
    pub name: String,
    /// The recipients' addresses.
    pub to: Vec<String>,
    /// The sender's address. Without it, the mail program chooses one.
    pub from: Option<String>,
    /// The mail program.
    #[serde(default = "sendmail")]
    pub sendmail: PathBuf,
    /// The conditions that a verdict must all meet to be sent. Default: every alert.
    #[serde(default = "Filter::of_alerts")]
    pub only: Filter,
}

pub(crate) fn sendmail() -> PathBuf {
    PathBuf::from("/usr/sbin/sendmail")
}

/// The section `[limits]`.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Limits {
    /// The time limit for an HTTP request or a gRPC call.
    pub request_seconds: u64,
    /// The maximum number of HTTP and gRPC connections. Keep it below half of `ulimit -n`, and above the number that your proxy opens.
    pub connections_max: usize,
    /// The maximum number of incoming peer connections.
    pub mesh_connections_max: u32,
    /// Above this memory use, the coordinator accepts no new peer connections.
    pub memory_bytes_max: usize,
}

/// A configuration that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// A file cannot be read or written.
    #[error("file `{}` cannot be read or written", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// Why it failed.
        #[source]
        source: io::Error,
    },
    /// The file is not TOML, or has other keys than documented.
    #[error("the configuration is malformed")]
    Malformed(#[source] Box<toml::de::Error>),
    /// Others can read the key.
    #[error("key file `{}` can be read by others (mode {mode:o}): run `chmod 600`", path.display())]
    KeyMode {
        /// The key file.
        path: PathBuf,
        /// Its mode.
        mode: u32,
    },
    /// A later release wrote the key.
    #[error("key file `{}` cannot be used by this release", path.display())]
    KeyFormat {
        /// The key file.
        path: PathBuf,
        /// Both versions, and what to do.
        #[source]
        source: FormatError,
    },
    /// The file does not hold the seed of a key.
    #[error("key file `{}` does not hold 64 lower-case hex digits", .0.display())]
    KeyForm(PathBuf),
    /// The text is not a multiaddress.
    #[error("`{0}` is not a valid multiaddress: write one such as `/ip4/0.0.0.0/udp/4001/quic-v1`")]
    Address(String),
    /// The system has no random bytes for a new key.
    #[error("the system gives no random bytes")]
    Random(#[source] getrandom::Error),
}

impl Default for Limits {
    fn default() -> Self {
        Self { request_seconds: 10, connections_max: 512, mesh_connections_max: 256, memory_bytes_max: 2 << 30 }
    }
}

impl Config {
    /// Reads a configuration file. Relative paths in it start at the folder of the file.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        let text = fs::read(path)
            .and_then(quorate_lockfile::decode_file)
            .map_err(|source| ConfigError::File { path: path.to_path_buf(), source })?;
        let mut config: Self =
            toml::from_str(&text).map_err(|error| ConfigError::Malformed(Box::new(quorate_registries::secret::masking(&text, error))))?;
        let folder = path.parent().unwrap_or(Path::new(""));
        let mesh_key = config.mesh.as_mut().and_then(|mesh| mesh.key_file.as_mut());
        let paths = [&mut config.data_dir, &mut config.policy, &mut config.log.key_file];
        let witnesses = config.witnesses.as_mut().map(|witnesses| &mut witnesses.policy);
        let tls = config.tls.iter_mut().flat_map(|tls| [&mut tls.certificate_file, &mut tls.key_file]);
        let shared = config.shared.iter_mut().flat_map(|SharedSection { postgres, bucket }| {
            postgres.paths().chain(&mut bucket.secret_key_file).chain(&mut bucket.authority_file)
        });
        let alerts = config.alerts.paths().chain(tls).chain(shared);
        for relative in paths.into_iter().chain(config.statement_key_file.as_mut()).chain(mesh_key).chain(witnesses).chain(alerts) {
            *relative = folder.join(at_home(relative));
        }
        for list in config.mesh.iter().flat_map(|mesh| [&mesh.listen, &mesh.bootstrap, &mesh.external]) {
            MeshSection::addresses(list)?;
        }
        Ok(config)
    }

    /// Returns the data directory, for a process that writes the log.
    pub(crate) fn log_paths(&self, settings: LogSettings) -> Paths {
        let publication = if self.witnesses.is_some() { Publication::Witnessed } else { Publication::AtOnce };
        Paths::new(&self.data_dir).publishing(publication).storing(settings.bundle_form)
    }

    /// What is kept beside the log.
    pub(crate) fn state(&self) -> anyhow::Result<State> {
        if let Some(shared) = &self.shared {
            return Ok(shared.state()?);
        }
        refuse_shared(&Paths::new(&self.data_dir))?;
        Ok(State::Files(self.data_dir.clone()))
    }

    /// The places of the access list.
    pub(crate) fn access_lists(&self) -> anyhow::Result<AccessLists> {
        match &self.shared {
            Some(section) => Ok(AccessLists::in_shared(crate::store::shared::Shared::open(section)?)),
            None => Ok(AccessLists::in_folder(self.state()?)),
        }
    }

    /// Reads the files of `[tls]`.
    pub(crate) fn load_tls(&self) -> anyhow::Result<Option<Tls>> {
        self.tls.as_ref().map(|tls| Tls::load(&tls.certificate_file, &tls.key_file)).transpose().context("setting up TLS")
    }

    /// The address of a socket that this coordinator listens on.
    pub(crate) fn url_of(&self, socket: SocketAddr) -> String {
        format!("{}://{socket}", if self.tls.is_some() { "https" } else { "http" })
    }
}

impl AlertsSection {
    /// The names of all its receivers.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.webhook.iter().map(|hook| hook.name.as_str()).chain(self.mail.iter().map(|mail| mail.name.as_str()))
    }

    pub(crate) fn has(&self, receiver: &str) -> bool {
        self.names().any(|name| name == receiver)
    }

    fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        let secrets = self.webhook.iter_mut().flat_map(|hook| hook.url_file.iter_mut().chain(&mut hook.token_file));
        secrets.chain(self.mail.iter_mut().map(|mail| &mut mail.sendmail))
    }
}

impl MeshSection {
    /// Parses a list of multiaddresses.
    pub fn addresses(list: &[String]) -> Result<Vec<Multiaddr>, ConfigError> {
        list.iter().map(|text| text.parse().map_err(|_| ConfigError::Address(text.clone()))).collect()
    }
}

/// Reads a key's seed from a file that only its owner can read.
pub fn load_key(path: &Path) -> Result<SecretKey, ConfigError> {
    let failed = |source| ConfigError::File { path: path.to_path_buf(), source };
    let mode = fs::metadata(path).map_err(failed)?.permissions().mode() & 0o777;
    if mode & 0o077 != 0 {
        return Err(ConfigError::KeyMode { path: path.to_path_buf(), mode });
    }
    read_key(&fs::read(path).and_then(quorate_lockfile::decode_file).map_err(failed)?, path)
}

/// Reads a key that is kept beside the log. It is made at its first use.
pub(crate) fn kept_key(state: &State, name: &str) -> Result<SecretKey, ConfigError> {
    let (path, mut seed) = (state.place(name), [0; 32]);
    getrandom::fill(&mut seed).map_err(ConfigError::Random)?;
    let held = state.get_or_put(name, format!("{}\n", HEXLOWER.encode(&seed)).into_bytes());
    let held = held.map_err(|source| ConfigError::File { path: path.clone(), source })?;
    match state {
        State::Files(_) => load_key(&path),
        State::Table(_) => read_key(&String::from_utf8_lossy(&held), &path),
    }
}

fn read_key(text: &str, path: &Path) -> Result<SecretKey, ConfigError> {
    if let Err(source) = KEY.refuse_newer(text.as_bytes()) {
        return Err(ConfigError::KeyFormat { path: path.to_path_buf(), source });
    }
    let malformed = || ConfigError::KeyForm(path.to_path_buf());
    let seed = HEXLOWER.decode(text.trim().as_bytes()).map_err(|_| malformed())?;
    let seed: [u8; 32] = seed.try_into().map_err(|_| malformed())?;
    Ok(SecretKey::from_seed(&seed))
}

/// Makes a new key and writes its seed. An existing file is an error: whoever loses a log's key loses the log.
pub fn make_key(path: &Path) -> Result<SecretKey, ConfigError> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).map_err(ConfigError::Random)?;
    let written = write_new(path, &format!("{}\n", HEXLOWER.encode(&seed)), 0o600);
    written.map_err(|source| ConfigError::File { path: path.to_path_buf(), source })?;
    Ok(SecretKey::from_seed(&seed))
}

/// Makes the key of a new log in its data folder, and writes the public key beside it. Returns that.
///
/// A key without a public key is what an interrupted call has left. It is used.
pub fn make_log(dir: &Path, origin: &str) -> anyhow::Result<String> {
    let name = origin.parse().context("reading the origin")?;
    let (public, secret) = (Paths::new(dir).vkey(), dir.join("log.key"));
    let is_interrupted = secret.exists() && !public.exists();
    let key = if is_interrupted { load_key(&secret) } else { make_key(&secret) }.context("creating the log's key")?;
    let vkey = Signer::from_seed(name, &key.seed()).verifier().to_string();
    // If there is one, its secret key is lost.
    let _ = fs::remove_file(&public);
    write_new(&public, &format!("{vkey}\n"), 0o644).context("writing the verifier key")?;
    Ok(vkey)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_example_is_a_configuration() {
        let example = include_str!("../coordinator.example.toml");
        let config: Config = toml::from_str(example).unwrap();
        assert!(config.mesh.is_some());
        assert!(toml::from_str::<Config>(&format!("unknown = 1\n{example}")).is_err());
    }

    #[test]
    fn the_receivers_of_the_example_can_be_copied() {
        let example = include_str!("../coordinator.example.toml").lines().skip_while(|line| *line != "# mail = []");
        let receivers: Vec<_> = example.filter_map(|line| line.strip_prefix("#   ")).collect();
        let sections: std::collections::BTreeMap<String, AlertsSection> = toml::from_str(&receivers.join("\n")).unwrap();
        assert_eq!((sections["alerts"].webhook.len(), sections["alerts"].mail.len()), (1, 1));
    }

    #[test]
    fn a_key_that_others_can_read_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log.key");
        let made = make_key(&path).unwrap();
        assert_eq!(load_key(&path).unwrap().node_id(), made.node_id());
        assert!(make_key(&path).is_err());
        fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
        assert!(matches!(load_key(&path), Err(ConfigError::KeyMode { .. })));
    }

    #[test]
    fn a_key_of_version_1_is_read_for_ever_and_a_newer_one_is_refused_by_name() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log.key");
        make_key(&path).unwrap();
        assert_eq!(fs::read(&path).unwrap().len(), 65, "what a new key looks like");
        let seed = SecretKey::from_seed(&[0xab; 32]);
        fs::write(&path, format!("{}\n", "ab".repeat(32))).unwrap();
        assert_eq!(load_key(&path).unwrap().node_id(), seed.node_id());
        fs::write(&path, "quorate-key/2\nabcd\n").unwrap();
        let refused = load_key(&path).unwrap_err();
        assert!(matches!(&refused, ConfigError::KeyFormat { source: FormatError::Newer { found: 2, known: 1, .. }, .. }), "{refused}");
    }
}
