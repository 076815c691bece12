//! The node as a witness: it cosigns checkpoints of transparency logs over HTTP (C2SP tlog-witness).
//!
//! [`quorate_tlog::witness`] decides what is cosigned. This module gives it a socket, a clock and a folder. The folder has one
//! file for each log with the last cosigned checkpoint, which is replaced durably before a cosignature is sent. Proofs against
//! the log lie beside it. `docs/spec/witness.md`, section 4.

use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{ConnectInfo, Path as UrlPath, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use quorate_durable as durable;
use quorate_listen::{Limits, Shares};
use quorate_proto::Digest;
use quorate_tlog::note::KeyError;
use quorate_tlog::witness::{REQUEST_BYTES_MAX, Record, ResumeError, WitnessError, origin_hash};
use quorate_tlog::{AddCheckpoint, Cosigner, LogEquivocation, Origin, VerifierKey, Witness};
use serde::{Deserialize, Serialize};
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;

use crate::key::{self, KeyFileError};
use crate::logs::Logs;

/// How long the body of a request may take to arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

/// Most requests that are arriving or waiting. Each holds up to 260 KiB in memory.
const ARRIVING_MAX: usize = 256;

/// Most open connections. Each one uses a file descriptor of the node.
const CONNECTIONS_MAX: usize = ARRIVING_MAX;

/// Most requests that are processed at the same time.
const REQUESTS_MAX: usize = 32;

/// Most stored proofs against one log. One is enough to convict it, and a log that signs many must not fill the disk.
const EVIDENCE_MAX: usize = 16;

/// The section `[witness]` of the configuration.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WitnessConfig {
    /// The address to listen on. With port 0 the system chooses a port, and `ready.json` names it.
    pub listen: SocketAddr,
    /// The name in cosignatures, such as `alpha.example/witness`. Never change it, because another name is another witness.
    pub name: String,
    /// The witness's secret key, which the first start creates. It must not be the node's. Default: `witness/key` in the data directory.
    pub key: Option<PathBuf>,
    /// Verifier keys of the witnessed logs, in addition to the log in the policy's `[log]`.
    #[serde(default)]
    pub logs: Vec<String>,
}

/// Address and key of a running witness, as `ready.json` names them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listening {
    /// The prefix of the submission and monitoring URLs.
    pub url: String,
    /// The verifier key of the cosigner.
    pub vkey: String,
}

/// Why a witness does not start. It never starts with empty state instead, because it could then cosign a second history.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The cosigner's key cannot be used.
    #[error(transparent)]
    Key(#[from] KeyFileError),
    /// The name cannot stand in a cosignature.
    #[error("`witness.name` is not valid: `{name}`")]
    Name {
        /// The name.
        name: String,
        /// The cause.
        #[source]
        source: KeyError,
    },
    /// A verifier key of a log is not valid.
    #[error("verifier key of a log is not valid: `{text}`")]
    Log {
        /// The key as it was given.
        text: String,
        /// The cause.
        #[source]
        source: KeyError,
    },
    /// No log is configured.
    #[error("no log to witness: name one in `witness.logs`, or in the policy's `[log]`")]
    NoLog,
    /// The name in a log's verifier key is not a valid origin.
    #[error("verifier key of a log names no valid origin")]
    Origin(#[source] ResumeError),
    /// The stored checkpoint of a log cannot be continued.
    #[error("cannot continue from the stored checkpoint `{path}`: restore the file")]
    Kept {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: ResumeError,
    },
    /// A file or the address cannot be used.
    #[error("witness cannot use `{what}`")]
    Io {
        /// The file or the address.
        what: String,
        /// The cause.
        #[source]
        source: io::Error,
    },
}

/// A running witness.
#[derive(Debug)]
pub struct Serving {
    /// Its address and key.
    pub listening: Listening,
    task: JoinHandle<()>,
}

/// The state behind all requests.
#[derive(Debug)]
struct Service {
    /// Locked for a whole request: no other request may come between the comparison and the write.
    witness: Mutex<Witness>,
    folder: PathBuf,
    arriving: Shares,
    turns: Semaphore,
    /// Receives every checkpoint that arrives, to compare it with what the log shows to others.
    logs: Option<Logs>,
}

impl Serving {
    /// Reads the stored state and starts to answer. `policy_log` is the verifier key of the policy's log. `logs` receives the
    /// checkpoints of all requests.
    pub async fn start(config: &WitnessConfig, data_dir: &Path, policy_log: Option<&str>, logs: Option<Logs>) -> Result<Self, StartError> {
        let failed = |what: String| move |source| StartError::Io { what, source };
        let service = Arc::new(Service { logs, ..Service::open(config, &data_dir.join("witness"), policy_log)? });
        let vkey = service.lock().cosigner().verifier().to_string();
        let listener = TcpListener::bind(config.listen).await.map_err(failed(config.listen.to_string()))?;
        let address = listener.local_addr().map_err(failed(config.listen.to_string()))?;
        let listening = Listening { url: format!("http://{address}"), vkey };
        tracing::info!(url = %listening.url, vkey = %listening.vkey, "witness listens");
        let limits = Limits { connections_max: CONNECTIONS_MAX, ..Limits::default() };
        let task = tokio::spawn(quorate_listen::serve(listener, router(service), limits, std::future::pending()));
        Ok(Self { listening, task })
    }

    /// Stops answering.
    pub fn stop(self) {
        self.task.abort();
    }
}

fn router(service: Arc<Service>) -> Router {
    Router::new().route("/add-checkpoint", post(add_checkpoint)).route("/{origin}/checkpoint", get(checkpoint)).with_state(service)
}

async fn add_checkpoint(State(service): State<Arc<Service>>, ConnectInfo(from): ConnectInfo<SocketAddr>, body: Body) -> Response {
    let (share, lost) = service.arriving.take(from.ip(), 1);
    let coming = async {
        let arrived = tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, REQUEST_BYTES_MAX)).await;
        let bytes = arrived.ok().and_then(Result::ok).ok_or((StatusCode::BAD_REQUEST, "the request is too long, or too slow\n"))?;
        // A request waits for its turn only when it is complete, so slow senders do not delay others.
        let turn = service.turns.acquire().await.map_err(|_| (StatusCode::SERVICE_UNAVAILABLE, "stopping\n"))?;
        Ok::<_, (StatusCode, &str)>((bytes, turn))
    };
    let arrived = tokio::select! {
        arrived = coming => arrived,
        () = lost.told() => Err((StatusCode::SERVICE_UNAVAILABLE, "too many requests are arriving; ask again\n")),
    };
    drop(share);
    let (bytes, _turn) = match arrived {
        Ok(arrived) => arrived,
        Err(refused) => return refused.into_response(),
    };
    let request = match AddCheckpoint::parse(&bytes) {
        Ok(request) => request,
        Err(error) => return (StatusCode::BAD_REQUEST, format!("{error}\n")).into_response(),
    };
    let asked = Arc::clone(&service);
    let answer = tokio::task::spawn_blocking(move || asked.answer(&request, now())).await;
    answer.unwrap_or_else(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response())
}

// SPEC tlog-witness: GET <monitoring prefix>/<origin hash>/checkpoint; 404 if there is none.
async fn checkpoint(State(service): State<Arc<Service>>, UrlPath(origin): UrlPath<String>) -> Response {
    let kept = service.lock().by_origin_hash(&origin).map(Record::to_bytes);
    let text = [(header::CONTENT_TYPE, "text/plain; charset=utf-8")];
    kept.map_or_else(|| StatusCode::NOT_FOUND.into_response(), |kept| (text, kept).into_response())
}

impl Service {
    fn open(config: &WitnessConfig, folder: &Path, policy_log: Option<&str>) -> Result<Self, StartError> {
        let failed = |path: &Path| {
            let what = path.display().to_string();
            move |source| StartError::Io { what, source }
        };
        fs::create_dir_all(folder).map_err(failed(folder))?;
        let name = config.name.parse().map_err(|source| StartError::Name { name: config.name.clone(), source })?;
        let path = config.key.clone().unwrap_or_else(|| folder.join("key"));
        let key = if path.exists() { key::load(&path)? } else { key::generate(&path)? };
        let log = |text: &str| text.parse::<VerifierKey>().map_err(|source| StartError::Log { text: text.to_owned(), source });
        let logs = config.logs.iter().map(String::as_str).chain(policy_log).map(log).collect::<Result<Vec<_>, _>>()?;
        if logs.is_empty() {
            return Err(StartError::NoLog);
        }
        let mut witness = Witness::new(Cosigner::from_seed(name, &key.seed()), &logs).map_err(StartError::Origin)?;
        for origin in witness.origins().cloned().collect::<Vec<_>>() {
            let log = log_folder(folder, &origin);
            fs::create_dir_all(&log).map_err(failed(&log))?;
            durable::sweep(&log).map_err(failed(&log))?;
            let path = log.join("checkpoint");
            match fs::read(&path) {
                Ok(kept) => witness.resume(&origin, &kept).map_err(|source| StartError::Kept { path, source })?,
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(failed(&path)(error)),
            }
        }
        durable::sync_dir(folder).map_err(failed(folder))?;
        Ok(Self {
            witness: Mutex::new(witness),
            folder: folder.to_owned(),
            arriving: Shares::new(ARRIVING_MAX),
            turns: Semaphore::new(REQUESTS_MAX),
            logs: None,
        })
    }

    fn lock(&self) -> MutexGuard<'_, Witness> {
        self.witness.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Decides on a request, stores the new state, and answers. Blocks until the state is durable.
    fn answer(&self, request: &AddCheckpoint, now: u64) -> Response {
        let mut witness = self.lock();
        let cosigned = witness.add_checkpoint(request, now, |record| self.keep(record));
        let contradiction = if cosigned.is_err() { witness.contradiction(request) } else { None };
        drop(witness);
        if let Some(logs) = &self.logs {
            // Even a refused checkpoint shows what its log has signed.
            logs.hear(request.note().to_string().as_bytes());
        }
        if let Some(proof) = contradiction {
            self.convict(request, &proof);
        }
        let refused = match cosigned {
            Ok(line) => return format!("{line}\n").into_response(),
            Err(refused) => refused,
        };
        let status = StatusCode::from_u16(refused.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        tracing::debug!(%status, error = &refused as &dyn std::error::Error, "refusing to cosign a checkpoint");
        match refused {
            // SPEC tlog-witness: the body is the size and a newline, its type `text/x.tlog.size`.
            WitnessError::Conflict { size } => (status, [(header::CONTENT_TYPE, "text/x.tlog.size")], format!("{size}\n")).into_response(),
            WitnessError::Persist(error) => {
                tracing::error!(%error, "cannot store a checkpoint, so it is not cosigned");
                status.into_response()
            }
            refused => (status, format!("{refused}\n")).into_response(),
        }
    }

    // SPEC tlog-witness: the witness MUST persist the new checkpoint before responding.
    fn keep(&self, record: &Record) -> io::Result<()> {
        durable::replace(&log_folder(&self.folder, record.checkpoint().origin()).join("checkpoint"), &record.to_bytes())
    }

    fn convict(&self, request: &AddCheckpoint, proof: &LogEquivocation) {
        let origin = request.note().unverified_origin();
        tracing::error!(origin, "a log has signed two histories: storing the proof");
        if let Err(error) = origin.parse().map_or(Ok(()), |origin| self.keep_evidence(&origin, proof)) {
            tracing::error!(%error, "cannot store the proof against a log");
        }
    }

    fn keep_evidence(&self, origin: &Origin, proof: &LogEquivocation) -> io::Result<()> {
        let (folder, bytes) = (log_folder(&self.folder, origin), proof.to_string().into_bytes());
        let held = fs::read_dir(&folder)?.flatten().filter(|entry| entry.file_name().to_string_lossy().starts_with("evidence-")).count();
        let path = folder.join(format!("evidence-{}", Digest::of(&bytes).to_hex()));
        if held >= EVIDENCE_MAX || path.exists() {
            return Ok(());
        }
        durable::replace(&path, &bytes)
    }
}

fn log_folder(folder: &Path, origin: &Origin) -> PathBuf {
    folder.join(origin_hash(origin))
}

fn now() -> u64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

#[cfg(test)]
mod tests;
