//! Remembers answers of git that cannot change, such as the files of a commit, so that a command starts fewer git processes.
//!
//! A long-running node uses no memo, because it must notice when a cached clone is damaged.

use std::fmt;
use std::sync::Arc;

use quorate_proto::Digest;
use quorate_proto::result::is_commit;

use super::command::{Call, words};
use super::readers::Readers;
use super::{GitError, Repository};
use crate::recent::Recent;

const MEMO_BYTES_MAX: usize = 48 << 20;

tokio::task_local! {
    static CURRENT: Arc<Memo>;
}

pub(crate) struct Memo {
    /// The output of git commands, by a digest of the repository, the arguments and the input.
    answers: Recent<Arc<[u8]>>,
    readers: Readers,
}

impl Default for Memo {
    fn default() -> Self {
        Self { answers: Recent::new(MEMO_BYTES_MAX), readers: Readers::default() }
    }
}

impl fmt::Debug for Memo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Memo")
    }
}

impl Memo {
    /// Runs `work` with this memo.
    pub(crate) fn run<F: Future>(self: &Arc<Self>, work: F) -> impl Future<Output = F::Output> + use<F> {
        CURRENT.scope(Arc::clone(self), work)
    }

    /// Remembers an answer unless it is very large, and returns it.
    fn keep(&self, question: Digest, answer: Vec<u8>) -> Arc<[u8]> {
        let answer: Arc<[u8]> = answer.into();
        if answer.len() < MEMO_BYTES_MAX / 4 {
            self.answers.keep(question, Arc::clone(&answer), answer.len());
        }
        answer
    }
}

/// A git command that reads objects.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reading<'a> {
    pub(super) args: &'a [&'a str],
    pub(super) input: &'a str,
    /// The objects that the command reads. Its answer is remembered only if each is named by its ID, because a ref can move.
    pub(super) objects: &'a [&'a str],
}

impl Repository {
    /// Returns the output of a command that reads objects. An answer that reports a missing object is not remembered.
    pub(super) async fn read(&self, reading: Reading<'_>) -> Result<Arc<[u8]>, GitError> {
        let Reading { args, input, objects } = reading;
        let words = words(args);
        let call = Call::new(&words).within(&self.git_dir).input(input.as_bytes());
        let Some(memo) = CURRENT.try_with(Arc::clone).ok().filter(|_| objects.iter().all(|object| is_commit(object))) else {
            return Ok(call.bytes().await?.into());
        };
        let question = Digest::of(format!("{:?}{input}", (&self.git_dir, self.made_at(), args)).as_bytes());
        if let Some(answer) = memo.answers.get(question) {
            return Ok(answer);
        }
        if let ["cat-file", option, ..] = args
            && let Some(answer) = memo.readers.ask(self, option, input).await
        {
            return Ok(memo.keep(question, answer));
        }
        let answer = call.bytes().await?;
        Ok(if args[0] == "cat-file" { answer.into() } else { memo.keep(question, answer) })
    }

    /// Returns the output of a command that lists refs. For a cached clone, it is remembered until the next fetch.
    pub(super) async fn list_refs(&self, args: &[&str]) -> Result<String, GitError> {
        let Some((memo, fetch)) = CURRENT.try_with(Arc::clone).ok().zip(self.last_fetch()) else { return self.git(args).await };
        let question = Digest::of(format!("{:?}", (&self.git_dir, fetch, args)).as_bytes());
        let answer = match memo.answers.get(question) {
            Some(answer) => answer,
            None => memo.keep(question, self.git(args).await?.into_bytes()),
        };
        Ok(String::from_utf8_lossy(&answer).into_owned())
    }
}
