//! Keeps `git cat-file` running between questions, because starting git costs more than reading a few objects.
//!
//! A reader gives only complete answers. Anything else is left to a new process, whose error messages tell damage from a missing object.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quorate_proto::Digest;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::Child;

use super::Repository;
use super::command::{Call, words};

/// The option of `git cat-file` that prints each object's size and content.
pub(super) const CONTENTS: &str = "--batch=%(objectsize)";
/// The option that prints only the sizes.
pub(super) const SIZES: &str = "--batch-check=%(objectsize)";
/// The most processes that wait for a question. Windows has none, because it cannot delete a clone whose files are open.
const IDLE_MAX: usize = if cfg!(windows) { 0 } else { 16 };
const ANSWER_BYTES_MAX: u64 = 8 << 20;
const ANSWER_MAX: Duration = Duration::from_mins(1);

/// The waiting processes by a digest of their repository and option, the most recently used first.
#[derive(Default)]
pub(super) struct Readers(Mutex<VecDeque<(Digest, Child)>>);

impl Readers {
    /// Returns what `git cat-file` prints with `option` for the lines of `ids`, or `None` if it does not print every object.
    pub(super) async fn ask(&self, repository: &Repository, option: &str, ids: &str) -> Option<Vec<u8>> {
        let key = Digest::of(format!("{:?}", (repository.path(), repository.made_at(), option)).as_bytes());
        let mut reader = match self.take(key) {
            Some(reader) => reader,
            None => Call::new(&words(&["cat-file", option])).within(repository.path()).start().await.ok()?,
        };
        let answer = tokio::time::timeout(ANSWER_MAX, answer_of(&mut reader, option, ids)).await.ok()?.ok()?;
        let mut idle = self.idle();
        idle.push_front((key, reader));
        idle.truncate(IDLE_MAX);
        answer
    }

    fn take(&self, key: Digest) -> Option<Child> {
        let mut idle = self.idle();
        let place = idle.iter().position(|(own, _)| *own == key)?;
        idle.remove(place).map(|(_, reader)| reader)
    }

    fn idle(&self) -> MutexGuard<'_, VecDeque<(Digest, Child)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns `None` if an object is missing. After an error, the process cannot be used again.
async fn answer_of(reader: &mut Child, option: &str, ids: &str) -> std::io::Result<Option<Vec<u8>>> {
    let cut_off = || std::io::Error::from(std::io::ErrorKind::UnexpectedEof);
    let (stdin, stdout) = reader.stdin.as_mut().zip(reader.stdout.as_mut()).ok_or_else(cut_off)?;
    let answering = async {
        let mut output = BufReader::new(stdout.take(ANSWER_BYTES_MAX));
        let mut answer = Vec::new();
        let mut is_complete = true;
        for _ in ids.lines() {
            let mut header = String::new();
            output.read_line(&mut header).await?;
            let size: Option<u64> = header.strip_suffix('\n').ok_or_else(cut_off)?.parse().ok();
            is_complete &= size.is_some();
            answer.extend(header.bytes());
            // A line feed follows the content.
            let rest = size.filter(|_| option == CONTENTS).map_or(0, |size| size.saturating_add(1));
            if (&mut output).take(rest).read_to_end(&mut answer).await? as u64 != rest {
                return Err(cut_off());
            }
        }
        Ok(is_complete.then_some(answer))
    };
    Ok(tokio::try_join!(stdin.write_all(ids.as_bytes()), answering)?.1)
}
