//! Collects the command's output: writes it to a file up to the limit, keeps the tail, and discards the rest.

use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::io::{AsyncReadExt, AsyncWriteExt, BufWriter};
use tokio::net::unix::pipe;
use tokio::sync::oneshot;

/// Bytes of the end that are kept for the report.
const TAIL_BYTES: usize = 64 << 10;

/// The end of the output so far. Clones share it.
#[derive(Clone, Debug, Default)]
pub(super) struct Tail(Arc<Mutex<VecDeque<u8>>>);

impl Tail {
    fn add(&self, bytes: &[u8]) {
        let mut tail = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        tail.extend(bytes);
        let surplus = tail.len().saturating_sub(TAIL_BYTES);
        tail.drain(..surplus);
    }

    pub(super) fn text(&self) -> String {
        let mut tail = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        String::from_utf8_lossy(tail.make_contiguous()).into_owned()
    }
}

/// Copies until every writer has closed the pipe. Fires `exceeded` once, when there are more
/// than `max` bytes.
pub(super) async fn collect(
    mut from: pipe::Receiver,
    file: Option<PathBuf>,
    max: u64,
    exceeded: oneshot::Sender<()>,
    tail: Tail,
) -> io::Result<()> {
    let mut file = match file {
        Some(path) => Some(BufWriter::new(tokio::fs::File::create(path).await?)),
        None => None,
    };
    let mut exceeded = Some(exceeded);
    let mut left = max;
    let mut buffer = vec![0; 32 << 10];
    loop {
        // Reads on past the limit: a full pipe would block the command until the time limit.
        let count = from.read(&mut buffer).await?;
        if count == 0 {
            break;
        }
        let kept = count.min(usize::try_from(left).unwrap_or(usize::MAX));
        left -= kept as u64;
        if let Some(file) = &mut file {
            file.write_all(&buffer[..kept]).await?;
        }
        tail.add(&buffer[..kept]);
        if kept < count
            && let Some(exceeded) = exceeded.take()
        {
            let _ = exceeded.send(());
        }
    }
    if let Some(file) = &mut file {
        file.flush().await?;
    }
    Ok(())
}
