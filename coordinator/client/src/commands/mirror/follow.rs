//! `quorate log mirror --follow`: keeps a copy current until the process is stopped. `docs/spec/storage.md`.

use std::time::Duration;

use anyhow::{Context as _, bail};
use quorate_proto::Digest;
use quorate_report::text::visible;
use quorate_tlog::{Checkpoint, SignedNote};
use quorate_verify::session::Session;
use quorate_verify::trusted_log::TrustedLog;
use tokio::time::sleep;

use super::folder::Folder;
use super::{ACCESS_LIST, Args, LocalCopy, MirrorView, OTHER_HISTORY, copy, copy_access_list, held};
use crate::log::backup::BackupClient;
use crate::log::files::LogFiles;
use crate::output::answer::{Answer, say};
use crate::output::format::Format;

/// The pause between two polls of a public log.
const POLL_EVERY: Duration = Duration::from_secs(1);

/// The pause after a failure. It is short, because a coordinator that has just started waits only two seconds for its backup.
const RETRY_AFTER: Duration = Duration::from_millis(500);

struct Follower<'a> {
    log: &'a TrustedLog,
    source: LogFiles,
    folder: Folder,
    held: LocalCopy,
    /// The digest of the access list that this process has stored.
    access_list: Digest,
}

/// The outcome of one round.
enum Round {
    Current,
    OtherHistory,
}

/// Follows the log through all failures. Ends only if the copy is damaged, or if the log does not continue it.
pub(super) async fn run(session: &Session, args: &Args, format: Format) -> anyhow::Result<Answer> {
    let log = session.trust.named_log()?;
    let source = match &args.token_file {
        Some(path) => LogFiles::Backup(BackupClient::new(session.server.clone(), path)?),
        None => LogFiles::Served(session.server.clone()),
    };
    let folder = Folder::open(&args.folder)?;
    let held = held(log, args).await?;
    let first_size = held.tree.size();
    let mut view = MirrorView::new(log, first_size, held.findings.clone());
    if view.findings.is_empty() {
        let mut follower = Follower { log, source, folder, held, access_list: Digest::of(b"") };
        follower.follow().await;
        view.size = follower.held.tree.size();
        view.copied = view.size - first_size;
        view.find(OTHER_HISTORY.to_owned());
    }
    Ok(view.answer(format))
}

impl Follower<'_> {
    /// Returns when the log has another history than the copy. Reports each change between working and failing once.
    async fn follow(&mut self) {
        let mut last_problem = None;
        loop {
            let problem = match self.round().await {
                Ok(Round::Current) => String::new(),
                Ok(Round::OtherHistory) => return,
                Err(error) => format!("{error:#}"),
            };
            if last_problem.as_ref() != Some(&problem) {
                let size = self.held.tree.size();
                match problem.as_str() {
                    "" => say(&format!("following the log, at size {size}")),
                    problem => say(&format!("warning: the copy stays at size {size}, and is tried again: {}", visible(problem))),
                }
            }
            if !problem.is_empty() {
                sleep(RETRY_AFTER).await;
            } else if !matches!(self.source, LogFiles::Backup(_)) {
                sleep(POLL_EVERY).await;
            }
            last_problem = Some(problem);
        }
    }

    async fn round(&mut self) -> anyhow::Result<Round> {
        // The request confirms what the last round has stored. The coordinator answers when it has news, or after a second.
        let (note, access_list) = if let LogFiles::Backup(client) = &self.source {
            let news = client.exchange(&self.held.tree.head(), self.access_list).await?;
            (SignedNote::parse(news.checkpoint.as_bytes()).context("reading the checkpoint")?, Some(news.access_list))
        } else {
            (self.public_checkpoint().await?, None)
        };
        let checkpoint = Checkpoint::from_note(&note, self.log.key()).context("checking the checkpoint")?;
        if checkpoint.size() < self.held.tree.size() {
            bail!("the coordinator serves an older log of size {}. If it has lost data, restore it from this copy", checkpoint.size());
        }
        if !copy(&mut self.held, &self.folder, &self.source, &checkpoint, &note).await? {
            return Ok(Round::OtherHistory);
        }
        match access_list {
            Some(list) if Digest::of(list.as_bytes()) != self.access_list => {
                self.folder.write(ACCESS_LIST, list.as_bytes())?;
                self.access_list = Digest::of(list.as_bytes());
            }
            Some(_) => {}
            None => copy_access_list(&self.folder, &self.source).await?,
        }
        Ok(Round::Current)
    }

    async fn public_checkpoint(&self) -> anyhow::Result<SignedNote> {
        let note = self.source.required_checkpoint().await?;
        if let Some(witnesses) = self.log.witnesses() {
            witnesses.accept_of(self.log.key(), &note)?;
        }
        Ok(note)
    }
}
