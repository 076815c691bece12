//! Remembers answers of git that cannot change, such as the files of a commit, so that a command starts fewer git processes.
//!
//! A long-running node uses no memo, because it must notice when a cached clone is damaged.

use std::fmt;
use std::sync::Arc;

use quorate_proto::Digest;
use quorate_proto::result::is_commit;

use super::command::{Call, words};
use super::{GitError, Repository};
use crate::recent::Recent;

const MEMO_BYTES_MAX: usize = 48 << 20;

tokio::task_local! {
    static CURRENT: Arc<Memo>;
}

/// The output of git commands, by a digest of the repository, the arguments and the input.
pub(crate) struct Memo(Recent<Arc<[u8]>>);

impl Default for Memo {
    fn default() -> Self {
        Self(Recent::new(MEMO_BYTES_MAX))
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
        let memo = CURRENT.try_with(Arc::clone).ok().filter(|_| objects.iter().all(|object| is_commit(object)));
        let memo = memo.map(|memo| (memo, Digest::of(format!("{:?}{input}", (&self.git_dir, self.made_at(), args)).as_bytes())));
        if let Some(answer) = memo.as_ref().and_then(|(memo, question)| memo.0.get(*question)) {
            return Ok(answer);
        }
        let answer: Arc<[u8]> = Call::new(&words(args)).within(&self.git_dir).input(input.as_bytes()).bytes().await?.into();
        let is_complete = || !answer.split(|byte| *byte == b'\n').any(|line| line.ends_with(b" missing"));
        if let Some((memo, question)) = memo.filter(|_| answer.len() < MEMO_BYTES_MAX / 4 && is_complete()) {
            memo.0.keep(question, Arc::clone(&answer), answer.len());
        }
        Ok(answer)
    }
}
