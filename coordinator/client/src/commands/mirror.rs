//! `quorate log mirror`: copies a log to a folder, or checks the copy.
//!
//! The copy has the same files as the log, so any static web server can serve it. Each run first checks the existing
//! copy, and adds entries only if they continue it. New entries are written first, then tiles, then the checkpoint.
//! After a crash the old checkpoint is still valid, and files beyond it are ignored.
//!
//! [`crate::commands::monitor`] checks what the entries say.

mod folder;
mod follow;

use std::fmt::Write as _;
use std::path::PathBuf;

use anyhow::Context as _;
use quorate_report::text::{json_line, plain};
use quorate_tlog::tile::TILE_WIDTH;
use quorate_tlog::{BundlePath, Checkpoint, Entry, EntryBundle, Hash, SignedNote, Tree};
use quorate_verify::Trust;
use quorate_verify::server::ServerError;
use quorate_verify::session::Session;
use quorate_verify::trusted_log::TrustedLog;
use serde::Serialize;

use crate::log::backup::ACCESS_LIST_BYTES_MAX;
use crate::log::files::{ENTRIES_PER_BUNDLE, LogFiles};
use crate::log::formats::{MIRROR, MIRROR_MARKER};
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::view::SCHEMA_VERSION;
use folder::Folder;

/// The file that tells a restored coordinator which receivers and invitations were in force.
const ACCESS_LIST: &str = "access-list";

/// The finding for a log with another history than the copy.
const OTHER_HISTORY: &str = "the served log does not continue the mirror, which was left as it is";

/// `mirror`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Directory of the copy. Created if it does not exist
    #[arg(value_name = "DIR")]
    pub(crate) folder: PathBuf,
    /// Check the copy without a server, and copy nothing
    #[arg(long)]
    pub(crate) check: bool,
    /// Keep copying new entries until stopped, even through outages
    #[arg(long, conflicts_with = "check")]
    follow: bool,
    /// Act as a backup, with the token from `quorate-coordinator backup enable`
    #[arg(long, value_name = "FILE", requires = "follow")]
    token_file: Option<PathBuf>,
    /// Require no cosignatures, because a backup gets each checkpoint first
    #[arg(long, requires = "check")]
    ignore_witnesses: bool,
}

/// The JSON answer, described in `docs/reference/json.md`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct MirrorView {
    schema_version: u32,
    command: &'static str,
    exit: u8,
    origin: String,
    size: u64,
    copied: u64,
    findings: Vec<String>,
}

/// The existing copy.
#[derive(Default)]
struct LocalCopy {
    tree: Tree,
    /// Leaf hashes of the last entry bundle, if it is incomplete. The bundle is read again with the new entries.
    tail: Vec<Hash>,
    findings: Vec<String>,
}

/// Checks the copy, and adds new entries.
pub(crate) async fn run(session: &Session, args: &Args, format: Format) -> anyhow::Result<Answer> {
    if args.follow {
        return Box::pin(follow::run(session, args, format)).await;
    }
    let log = session.trust.named_log()?;
    let served = LogFiles::Served(session.server.clone());
    let note = served.required_checkpoint().await?;
    let checkpoint = Checkpoint::from_note(&note, log.key()).context("checking the checkpoint")?;
    let folder = Folder::open(&args.folder)?;
    let mut held = held(log, args).await?;
    let mut view = MirrorView::new(log, held.tree.size(), held.findings.clone());
    if let Some(witnesses) = log.witnesses()
        && let Err(error) = witnesses.accept_of(log.key(), &note)
    {
        view.find(error.to_string());
    }
    if held.tree.size() > checkpoint.size() {
        view.find(format!("the coordinator serves an older log of size {}. To see whether it is the same log, run `quorate log monitor --view` with the mirror's checkpoint", checkpoint.size()));
    }
    // With any finding the copy stays as it is: it may be the evidence that the log has changed.
    if view.findings.is_empty() {
        if copy(&mut held, &folder, &served, &checkpoint, &note).await? {
            view.copied = checkpoint.size() - view.size;
            view.size = checkpoint.size();
            copy_access_list(&folder, &served).await?;
        } else {
            view.find(OTHER_HISTORY.to_owned());
        }
    }
    Ok(view.answer(format))
}

/// Checks the copy without a server.
pub(crate) async fn check(trust: &Trust, args: &Args, format: Format) -> anyhow::Result<Answer> {
    let log = trust.named_log()?;
    let held = held(log, args).await?;
    let mut view = MirrorView::new(log, held.tree.size(), held.findings);
    if held.tree.size() == 0 && view.findings.is_empty() {
        view.exit = Exit::NotEnoughEvidence.code();
    }
    Ok(view.answer(format))
}

/// Reads and checks a copy: its entries must match the checkpoint's root hash, and its tiles must match the entries.
async fn held(log: &TrustedLog, args: &Args) -> anyhow::Result<LocalCopy> {
    let files = LogFiles::mirror(&args.folder)?;
    let Some(note) = files.checkpoint().await? else { return Ok(LocalCopy::default()) };
    let mut findings = Vec::new();
    let checkpoint = Checkpoint::from_note(&note, log.key()).context("checking the mirror's checkpoint")?;
    if let Some(witnesses) = log.witnesses().filter(|_| !args.ignore_witnesses && args.token_file.is_none())
        && let Err(error) = witnesses.accept_of(log.key(), &note)
    {
        findings.push(error.to_string());
    }
    let leaves = leaves(&files, 0, checkpoint.size(), |_, _| Ok(())).await.context("reading the mirror")?;
    let appended = Tree::new().append(&leaves)?;
    if appended.tree.head() != *checkpoint.head() {
        findings.push("the entries in the directory do not match its checkpoint's root hash".to_owned());
        // Tiles are not compared: they would all differ from wrong entries.
        return Ok(LocalCopy { tree: appended.tree, tail: Vec::new(), findings });
    }
    for tile in &appended.tiles {
        let path = tile.path.path();
        match files.file(&path, tile.bytes.len()).await {
            Ok(Some(bytes)) if bytes == tile.bytes => {}
            Ok(None) => findings.push(format!("{path} is missing")),
            Ok(Some(_)) | Err(_) => findings.push(format!("{path} does not match the entries")),
        }
    }
    Ok(LocalCopy { tree: appended.tree, tail: tail_of(&leaves), findings })
}

/// The leaves in the last, incomplete bundle. The first of `leaves` must begin a bundle.
fn tail_of(leaves: &[Hash]) -> Vec<Hash> {
    leaves[leaves.len() - leaves.len() % usize::from(TILE_WIDTH)..].to_vec()
}

/// Reads the entries of a log with `size` entries, from bundle number `first` on. Returns their leaf hashes, and passes
/// each bundle to `keep`.
async fn leaves(
    files: &LogFiles,
    first: u64,
    size: u64,
    mut keep: impl FnMut(&BundlePath, Vec<Entry>) -> anyhow::Result<()>,
) -> anyhow::Result<Vec<Hash>> {
    let (mut leaves, mut next) = (Vec::new(), first);
    while next < size.div_ceil(ENTRIES_PER_BUNDLE) {
        for (path, entries) in files.bundles(next, size).await? {
            leaves.extend(entries.iter().map(Entry::leaf_hash));
            keep(&path, entries)?;
            next += 1;
        }
    }
    Ok(leaves)
}

/// Copies new entries, and then accepts them by writing the new checkpoint. Returns false, and leaves the copy as it is, if the
/// checkpoint does not continue it.
async fn copy(
    held: &mut LocalCopy,
    folder: &Folder,
    served: &LogFiles,
    checkpoint: &Checkpoint,
    note: &SignedNote,
) -> anyhow::Result<bool> {
    if checkpoint.size() == held.tree.size() {
        // The bundles have the same names as ours, so writing any of them would destroy the copy's own entries.
        if *checkpoint.head() != held.tree.head() {
            return Ok(false);
        }
        folder.write("checkpoint", note.to_string().as_bytes())?;
        return Ok(true);
    }
    folder.write(MIRROR_MARKER, format!("{}\n", MIRROR.marker()).as_bytes())?;
    // Bundles are written before they are verified. Their names are new, and nothing reads them until a checkpoint covers them.
    let mut full = Vec::new();
    let keep = |path: &BundlePath, entries| {
        full.extend(path.width().is_full().then(|| path.path()));
        folder.write(&path.path(), &EntryBundle::new(entries)?.encode())
    };
    let leaves = leaves(served, held.tree.size() / ENTRIES_PER_BUNDLE, checkpoint.size(), keep).await?;
    // The last bundle was incomplete and has been fetched again. It must begin with the entries of the copy.
    let (again, new) = leaves.split_at_checked(held.tail.len()).context("an entry bundle has fewer entries than before")?;
    let appended = held.tree.append(new)?;
    if again != held.tail || appended.tree.head() != *checkpoint.head() {
        return Ok(false);
    }
    for tile in &appended.tiles {
        folder.write(&tile.path.path(), &tile.bytes)?;
        full.extend(tile.path.width().is_full().then(|| tile.path.path()));
    }
    // Last, because this is the moment at which the new files count. A crash before it leaves the old mirror.
    folder.write("checkpoint", note.to_string().as_bytes())?;
    held.tree = appended.tree;
    held.tail = tail_of(&leaves);
    for name in &full {
        folder.remove_partials(name);
    }
    Ok(true)
}

/// Copies the access list, if the server has one. Only the coordinator can read its lines.
async fn copy_access_list(folder: &Folder, served: &LogFiles) -> anyhow::Result<()> {
    match served.file(ACCESS_LIST, ACCESS_LIST_BYTES_MAX).await {
        Ok(Some(list)) if list.starts_with(b"quorate-access-list/") => folder.write(ACCESS_LIST, &list),
        Ok(_) => Ok(()),
        // A public bucket gives this status for a file that does not exist.
        Err(error) if matches!(error.downcast_ref(), Some(ServerError::Status { status: 403, .. })) => Ok(()),
        Err(error) => Err(error.context("copying the access list")),
    }
}

impl MirrorView {
    fn new(log: &TrustedLog, size: u64, findings: Vec<String>) -> Self {
        let exit = if findings.is_empty() { Exit::Met } else { Exit::Violated }.code();
        Self { schema_version: SCHEMA_VERSION, command: "mirror", exit, origin: log.key().name().to_string(), size, copied: 0, findings }
    }

    fn find(&mut self, says: String) {
        self.findings.push(says);
        self.exit = Exit::Violated.code();
    }

    fn answer(self, format: Format) -> Answer {
        // The report has the exit code as a number, for its JSON.
        let exit = match self.exit {
            0 => Exit::Met,
            3 => Exit::NotEnoughEvidence,
            _ => Exit::Violated,
        };
        let stdout = match format {
            Format::Json => json_line(&self),
            Format::Human => self.human(),
        };
        Answer { stdout, notes: Vec::new(), exit }
    }

    fn human(&self) -> String {
        if self.exit == Exit::NotEnoughEvidence.code() {
            return format!("HOLD  the directory has no entries of {}: check its path\n", plain(&self.origin));
        }
        let outcome = if self.findings.is_empty() { "ok" } else { "VIOLATION" };
        let mut text = format!("{outcome}  mirror of {} at size {}, {} entries copied\n", plain(&self.origin), self.size, self.copied);
        for finding in &self.findings {
            let _ = writeln!(text, "  {}", plain(finding));
        }
        text
    }
}
