//! Connects the command to a running coordinator, through a Unix socket in the folder of drills. Only the owner may enter that
//! folder. Question and answer are one line of JSON each.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixListener;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::{Asked, Desk, DrillView};
use crate::store::files::Paths;

/// The socket's name.
const NAME: &str = "socket";

/// Longest question, in bytes.
const ASKED_BYTES_MAX: u64 = 64 * 1024;

/// Longest answer, in bytes.
const ANSWER_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Time for a question to arrive. Questions are answered one after the other, so a slow one keeps the others waiting.
const ASKING_MAX: Duration = Duration::from_secs(5);

/// Time for an answer to arrive.
const ANSWER_WITHIN: Duration = Duration::from_mins(1);

/// How long a command waits for a coordinator that is restarting, and the pause between its attempts.
const CONNECT_WITHIN: Duration = Duration::from_secs(3);
const CONNECT_EVERY: Duration = Duration::from_millis(200);

/// An answer of the coordinator.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Answer {
    Drills(Vec<DrillView>),
    Refused(String),
}

/// The reason why there is no answer.
#[derive(Debug, thiserror::Error)]
pub enum AskError {
    /// Nobody listens on the socket.
    #[error("no coordinator runs on `{}`", dir.display())]
    Silent {
        /// The data folder.
        dir: PathBuf,
        /// Why the connection failed.
        #[source]
        source: io::Error,
    },
    /// The connection failed.
    #[error("the connection to the coordinator failed")]
    Io(#[from] io::Error),
    /// The answer cannot be read.
    #[error("the coordinator's answer is malformed: use the same release for both")]
    Answer(#[from] serde_json::Error),
    /// The coordinator refuses.
    #[error("{0}")]
    Refused(String),
}

/// A socket that is answered until it is stopped.
pub struct Listening {
    answering: JoinHandle<()>,
    socket: PathBuf,
}

impl Listening {
    /// Ends the task and removes the socket.
    pub async fn stop(self) {
        self.answering.abort();
        // The task holds the store. It is gone only once the task has ended.
        let _ = self.answering.await;
        let _ = std::fs::remove_file(self.socket);
    }
}

/// Answers on the socket. The caller holds the lock of the data folder.
pub fn serve(desk: Desk, paths: &Paths) -> io::Result<Listening> {
    crate::store::prepare_drills(paths)?;
    let socket = paths.drills().join(NAME);
    // Left by a process that was killed. A socket cannot be bound to a name that exists.
    let _ = std::fs::remove_file(&socket);
    let listener = through(&paths.drills(), |short| UnixListener::bind(short))?;
    let answering = tokio::spawn(async move {
        loop {
            match listener.accept().await {
                Ok((stream, _)) => {
                    if let Err(error) = answer(&desk, stream).await {
                        tracing::debug!(%error, "a question about canary tests was not answered");
                    }
                }
                Err(error) => {
                    tracing::warn!(%error, "the socket for canary tests accepts no connection; trying again");
                    tokio::time::sleep(ASKING_MAX).await;
                }
            }
        }
    });
    Ok(Listening { answering, socket })
}

async fn answer(desk: &Desk, mut stream: tokio::net::UnixStream) -> io::Result<()> {
    let (read, mut write) = stream.split();
    let mut line = Vec::new();
    let mut read = tokio::io::BufReader::new(read.take(ASKED_BYTES_MAX));
    timeout(ASKING_MAX, read.read_until(b'\n', &mut line)).await??;
    let answer = match serde_json::from_slice::<Asked>(&line) {
        Ok(asked) => match desk.answer(asked).await {
            Ok(drills) => Answer::Drills(drills),
            Err(refusal) => Answer::Refused(format!("{:#}", anyhow::Error::from(refusal))),
        },
        Err(error) => Answer::Refused(format!("malformed question: {error}")),
    };
    let mut text = serde_json::to_vec(&answer)?;
    text.push(b'\n');
    timeout(ASKING_MAX, write.write_all(&text)).await?
}

/// Asks the coordinator that runs on a data folder. Blocks.
pub fn ask(paths: &Paths, asked: &Asked) -> Result<Vec<DrillView>, AskError> {
    let silent = |source| AskError::Silent { dir: paths.root().to_path_buf(), source };
    let mut stream = connect(&paths.drills()).map_err(silent)?;
    stream.set_read_timeout(Some(ANSWER_WITHIN))?;
    let mut line = serde_json::to_vec(asked)?;
    line.push(b'\n');
    stream.write_all(&line)?;
    let mut answer = Vec::new();
    BufReader::new(stream.take(ANSWER_BYTES_MAX)).read_until(b'\n', &mut answer)?;
    match serde_json::from_slice(&answer)? {
        Answer::Drills(drills) => Ok(drills),
        Answer::Refused(said) => Err(AskError::Refused(said)),
    }
}

/// Connects to the socket in this folder, and retries briefly while nobody listens. Without the folder, no coordinator has ever run here.
fn connect(folder: &Path) -> io::Result<UnixStream> {
    let began = Instant::now();
    let is_absent = |error: &io::Error| matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused);
    loop {
        match through(folder, |short| UnixStream::connect(short)) {
            Err(error) if is_absent(&error) && folder.is_dir() && began.elapsed() < CONNECT_WITHIN => std::thread::sleep(CONNECT_EVERY),
            outcome => return outcome,
        }
    }
}

/// Reaches the socket by a short name. Addresses of sockets hold 108 bytes, and the folder's path may be longer.
fn through<T>(folder: &Path, with: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
    let folder = std::fs::File::open(folder)?;
    with(&Path::new("/proc/self/fd").join(folder.as_raw_fd().to_string()).join(NAME))
}
