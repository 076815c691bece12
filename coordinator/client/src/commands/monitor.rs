//! `quorate log monitor`: audits a log.
//!
//! Each pass reads the new entries, recomputes every verdict, and compares the log's checkpoint with those that other
//! people were shown. The log's key comes from the user's policy. If the log has shown two histories, the proof is
//! written to a file that anybody can check.

mod audit;
mod history;
mod overdue;
mod own;
mod parsed;
mod recompute;
mod rules;
#[cfg(test)]
mod simulation;
mod store;
mod timing;
mod trigger;
mod view;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use quorate_audit::write_file;
use quorate_proto::Timestamp;
use quorate_report::text::json_line;
use quorate_tally::Policy;
use quorate_tlog::{Checkpoint, Cosignature, LogEquivocation, SignedNote};
use quorate_verify::trusted_log::TrustedLog;
use quorate_verify::{Server, Trust};

use crate::input::target::OwnResults;
use crate::log::files::{ENTRIES_PER_BUNDLE, LogFiles};
use crate::log::formats::MONITOR_STATE;
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use audit::Audit;
use view::{CheckpointRelation, OtherCheckpoint, PassView};

/// Largest checkpoint that is accepted, in bytes.
const NOTE_BYTES_MAX: usize = quorate_tlog::note::NOTE_BYTES_MAX;

/// `monitor`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Run one pass, instead of repeating until a violation is found
    #[arg(long)]
    pub(crate) once: bool,
    /// Seconds between two passes
    #[arg(long, value_name = "SECONDS", default_value = "60")]
    pub(crate) every: u64,
    /// Save the checkpoint here, and check consistency with it next time
    #[arg(long, value_name = "FILE")]
    pub(crate) state: Option<PathBuf>,
    /// Compare with a checkpoint that others were shown. Can be repeated
    #[arg(long, value_name = "FILE")]
    pub(crate) view: Vec<PathBuf>,
    /// Compare with this witness's checkpoint. Can be repeated
    #[arg(long, value_name = "URL")]
    pub(crate) witness: Vec<String>,
    /// Check that all of your node's attestations are logged. Pass its journal,
    /// or its key to find gaps only. Can be repeated
    #[arg(long, value_name = "JOURNAL|NODE")]
    pub(crate) own: Vec<OwnResults>,
    /// Read the transparency log from this mirror instead of a server
    #[arg(long, value_name = "DIR")]
    pub(crate) mirror: Option<PathBuf>,
    /// Where to save proof of a split view
    #[arg(long, value_name = "FILE", default_value = "log-equivocation.proof")]
    pub(crate) proof: PathBuf,
}

/// A checkpoint that somebody was shown, and who.
struct ShownCheckpoint {
    from: String,
    note: SignedNote,
}

/// Runs one pass with `--once`, else passes until one finds a violation.
pub(crate) async fn run(trust: &Trust, files: &LogFiles, args: &Args, format: Format) -> anyhow::Result<Answer> {
    let log = trust.named_log()?;
    let names = &trust.policy;
    let mut pass = Pass { files, args, log, names, audit: Audit::new(log.key().clone())?, last: remembered(args)? };
    loop {
        let report = pass.run().await;
        // Missing results and overdue verdicts may still arrive, so they are reported and the watch goes on.
        let stays = !args.once && report.as_ref().map_or(true, |report| report.exit() != Exit::Violated);
        if !stays {
            let report = report?;
            let stdout = match format {
                Format::Human => report.human(),
                Format::Json => json_line(&report),
            };
            return Ok(Answer { stdout, notes: Vec::new(), exit: report.exit() });
        }
        match report {
            // stdout has only the last report, which ends the watch.
            Ok(report) => eprint!("{}", report.human()),
            Err(error) => eprintln!("this pass failed, trying again: {}", quorate_report::text::plain(&format!("{error:#}"))),
        }
        // With `--every 0` passes would follow each other without a pause.
        tokio::time::sleep(Duration::from_secs(args.every.max(1))).await;
    }
}

/// State that passes share.
struct Pass<'s> {
    files: &'s LogFiles,
    args: &'s Args,
    log: &'s TrustedLog,
    /// Provides the operators' names.
    names: &'s Policy,
    audit: Audit,
    /// The checkpoint of the pass before, or of an earlier run.
    last: Option<ShownCheckpoint>,
}

impl Pass<'_> {
    async fn run(&mut self) -> anyhow::Result<PassView> {
        let note = self.files.required_checkpoint().await?;
        let checkpoint = Checkpoint::from_note(&note, self.log.key()).context("checking the checkpoint")?;
        let mut report = PassView::new(&checkpoint);
        let cosigned = self.cosigned(&mut report, &note);
        if self.read_to(&checkpoint).await? {
            // The cosignatures date these entries only because they match the checkpoint.
            if let Some(at) = cosigned {
                self.audit.cosigned(at);
            }
        } else {
            report.find(None, "the served entries do not match the checkpoint's root hash".to_owned());
        }
        report.count(&self.audit);
        let now = now();
        report.add_operators(&mut self.audit, self.names, now)?;
        report.add_overdue(self.audit.overdue(now)?);
        for own in &self.args.own {
            report.add_own(own::find(own, &self.audit)?);
        }
        let views = self.views(&checkpoint).await;
        self.compare(&mut report, &note, views)?;
        self.remember(note)?;
        Ok(report)
    }

    /// The latest cosignature's time, if enough witnesses have cosigned: they had all seen the checkpoint by then.
    fn cosigned(&self, report: &mut PassView, note: &SignedNote) -> Option<Timestamp> {
        match self.log.witnesses()?.accept_of(self.log.key(), note) {
            Ok(accepted) => {
                let latest = accepted.cosignatures.iter().map(Cosignature::timestamp).max()?;
                Some(Timestamp::from_unix_seconds(i64::try_from(latest).ok()?))
            }
            Err(error) => {
                report.find(None, error.to_string());
                None
            }
        }
    }

    /// Reads the new entries. Returns whether they lead to the checkpoint's root.
    async fn read_to(&mut self, checkpoint: &Checkpoint) -> anyhow::Result<bool> {
        if self.audit.size() <= checkpoint.size() {
            self.read_from(checkpoint).await?;
        }
        if self.audit.head() == *checkpoint.head() {
            return Ok(true);
        }
        // The log may have changed an entry that was read before, so everything is read again.
        self.audit = Audit::new(self.log.key().clone())?;
        self.read_from(checkpoint).await?;
        Ok(self.audit.head() == *checkpoint.head())
    }

    async fn read_from(&mut self, checkpoint: &Checkpoint) -> anyhow::Result<()> {
        self.audit.now_is(now());
        while self.audit.size() < checkpoint.size() {
            let begun = self.audit.size();
            let bundles = self.files.bundles(begun / ENTRIES_PER_BUNDLE, checkpoint.size()).await?;
            // The first bundle may begin with entries that an earlier pass has read.
            let known = usize::try_from(begun % ENTRIES_PER_BUNDLE)?;
            let entries: Vec<_> = bundles.into_iter().flat_map(|(_, entries)| entries).skip(known).collect();
            if let Err(error) = self.audit.take(&entries) {
                self.audit = Audit::new(self.log.key().clone())?;
                return Err(error.into());
            }
        }
        Ok(())
    }

    /// Checkpoints to compare with: from earlier passes, files and witnesses.
    async fn views(&self, checkpoint: &Checkpoint) -> Vec<Result<ShownCheckpoint, (String, String)>> {
        let mut views: Vec<Result<ShownCheckpoint, (String, String)>> = Vec::new();
        views.extend(self.last.as_ref().map(|seen| Ok(ShownCheckpoint { from: seen.from.clone(), note: seen.note.clone() })));
        for path in &self.args.view {
            let from = path.display().to_string();
            views.push(
                read_note(path).map(|note| ShownCheckpoint { from: from.clone(), note }).map_err(|error| (from, format!("{error:#}"))),
            );
        }
        let origin = quorate_tlog::witness::origin_hash(checkpoint.origin());
        for url in &self.args.witness {
            views.push(ask_witness(url, &origin).await.map_err(|error| (url.clone(), format!("{error:#}"))));
        }
        views
    }

    fn compare(
        &self,
        report: &mut PassView,
        note: &SignedNote,
        views: Vec<Result<ShownCheckpoint, (String, String)>>,
    ) -> anyhow::Result<()> {
        for view in views {
            let seen = match view {
                Ok(seen) => seen,
                Err((from, why)) => {
                    report.views.push(OtherCheckpoint { from, size: None, standing: CheckpointRelation::Unreadable, why: Some(why) });
                    continue;
                }
            };
            let (size, standing) = match Checkpoint::from_note(&seen.note, self.log.key()) {
                Err(_) => (None, CheckpointRelation::NotOfThisLog),
                Ok(other) if other.size() > report.size => (Some(other.size()), CheckpointRelation::Ahead),
                Ok(other) => (Some(other.size()), self.standing(report, note, &seen)?),
            };
            report.views.push(OtherCheckpoint { from: seen.from, size, standing, why: None });
        }
        Ok(())
    }

    fn standing(&self, report: &mut PassView, note: &SignedNote, seen: &ShownCheckpoint) -> anyhow::Result<CheckpointRelation> {
        // The entries could not be read up to the checkpoint, so there are no tiles to compare with.
        if self.audit.head().size != report.size {
            return Ok(CheckpointRelation::Unreadable);
        }
        match LogEquivocation::find(self.log.key(), &seen.note, note, self.audit.tiles()) {
            Ok(None) => Ok(CheckpointRelation::Consistent),
            Ok(Some(proof)) => {
                // Written at once: the log may never show the other history again.
                write_file(&self.args.proof, proof.to_string().as_bytes())?;
                let said =
                    format!("the log has shown two histories: {} contradicts it; proof in `{}`", seen.from, self.args.proof.display());
                report.find(None, said);
                Ok(CheckpointRelation::Contradicts)
            }
            // These tiles do not belong to the checkpoint, which `read_to` has reported already.
            Err(_) => Ok(CheckpointRelation::Unreadable),
        }
    }

    /// Saves the checkpoint for the next pass. If the log has gone back, the larger one is kept: a log that later grows again
    /// in another way must still contradict it.
    fn remember(&mut self, note: SignedNote) -> anyhow::Result<()> {
        let size = |note| Checkpoint::from_note(note, self.log.key()).map_or(0, |checkpoint| checkpoint.size());
        if self.last.as_ref().is_some_and(|last| size(&last.note) > size(&note)) {
            return Ok(());
        }
        if let Some(path) = &self.args.state {
            write_file(path, note.to_string().as_bytes())?;
        }
        self.last = Some(ShownCheckpoint { from: "the pass before".to_owned(), note });
        Ok(())
    }
}

fn now() -> Timestamp {
    Timestamp::from(std::time::SystemTime::now())
}

fn remembered(args: &Args) -> anyhow::Result<Option<ShownCheckpoint>> {
    let Some(path) = args.state.as_ref().filter(|path| path.exists()) else { return Ok(None) };
    Ok(Some(ShownCheckpoint { from: path.display().to_string(), note: read_note(path)? }))
}

fn read_note(path: &Path) -> anyhow::Result<SignedNote> {
    let reading = || format!("reading `{}`", path.display());
    let bytes = std::fs::read(path).with_context(reading)?;
    // A state file may also be passed to `--view`, so all checkpoints are read in the same way.
    MONITOR_STATE.read_first_line(&bytes).with_context(reading)?;
    SignedNote::parse(&bytes).with_context(reading)
}

async fn ask_witness(url: &str, origin: &str) -> anyhow::Result<ShownCheckpoint> {
    let path = format!("{origin}/checkpoint");
    let bytes = Server::at(url)?.log_file(&path, NOTE_BYTES_MAX).await?.context("the witness has not cosigned this log")?;
    Ok(ShownCheckpoint { from: url.to_owned(), note: SignedNote::parse(&bytes)? })
}
