//! `quorate export pack`: signs the verdicts on many files, for use without a server.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use quorate_audit::write_file;
use quorate_lockfile::project::Item;
use quorate_proto::{ArtifactId, Digest, Purl, SignerId};
use quorate_report::text::{count, plain};
use quorate_tally::cooldown::KnownFiles;
use quorate_tally::pack::{Contents, Imprint, PACK_BYTES_MAX};
use quorate_tally::{Disposition, Pack};
use quorate_tlog::Checkpoint;
use quorate_verify::session::Session;
use quorate_verify::{FileComparisons, Verifier};
use serde::Serialize;

use crate::commands::audit::Candidates;
use crate::input::key;
use crate::log::declarations;
use crate::log::files::LogFiles;
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::progress::try_map;
use crate::output::render::line;
use crate::output::view::json_answer;

/// Greatest number of files in a pack.
const FILES_MAX: usize = 1_000_000;

/// The most releases whose source comparisons are fetched if no lock file is named. With three operators, they fill most of a pack.
const COMPARED_RELEASES_MAX: usize = 20_000;

/// The note about a pack that has no room for source comparisons.
const TOO_MANY_COMPARISONS: &str =
    "the source comparisons were left out, because there are too many for 256 MiB: create one database for each project's lock files";

/// `pack`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Lock files whose packages to include [default: every file with a verdict]
    #[arg(value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
    /// Your secret key file, as made by `quorate incident declare key`
    #[arg(long, value_name = "FILE")]
    pub(crate) key: PathBuf,
    /// Path of the new offline verdict database
    #[arg(short, long, value_name = "FILE")]
    pub(crate) output: PathBuf,
}

/// The JSON answer, described in `docs/reference/json.md`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PackView<'a> {
    written: String,
    size_bytes: usize,
    files: usize,
    violated: usize,
    /// The number of files with source comparisons.
    compared: usize,
    advisories: usize,
    #[serde(flatten)]
    imprint: Imprint,
    notes: &'a [String],
}

/// Verifies the verdicts as `audit` does, signs and writes them.
pub(crate) async fn run(session: Session, args: &Args, format: Format) -> anyhow::Result<Answer> {
    let key = key::load(&args.key)?;
    let signer = key.signer_id();
    ensure!(
        session.trust.policy.takes_packs_of(signer),
        "your policy trusts no database from {signer}: add this key under `[[person]]`, with `may = [\"pack\"]`"
    );
    let imprint = imprint(&session, signer).await?;
    let mut notes = Vec::new();
    let verifier = Verifier::from_server(Arc::clone(&session.trust), session.server.clone());
    let (artifacts, is_partial, compared) = if args.files.is_empty() {
        let (artifacts, has_more) = session.with_verdict(FILES_MAX).await?;
        notes.extend(has_more.then(|| format!("only the newest {FILES_MAX} files are in the database")));
        // A comparison must not let a file pass whose verdict was left out.
        (artifacts, has_more, if has_more { None } else { all_comparisons(&session, &verifier).await? })
    } else {
        let project = quorate_projects::project(&args.files, &[])?;
        notes.extend(project.unread());
        (named(&verifier, &project.items).await?, true, Some(named_comparisons(&verifier, &project.items).await?))
    };
    let mut known = KnownFiles::default();
    for file in try_map(artifacts, async |artifact| Ok(verifier.known_files(vec![artifact]).await?)).await? {
        known.merge(file);
    }
    let KnownFiles { conclusions: verdicts, cooldowns, .. } = known;
    let advisories = verifier.advisories().await?;
    let policy = &session.trust.policy;
    let vouches =
        if policy.takes_vouches() { declarations::vouches(&session.server, |said| policy.hears(said)).await? } else { Vec::new() };
    let contents = Contents { advisories: &advisories, vouches: &vouches, verdicts: &verdicts, is_partial };
    let sign = |compared: &[FileComparisons]| {
        Pack::sign_with_comparisons(Imprint { policy: policy.basis(), ..imprint.clone() }, contents, &cooldowns, compared, &key)
    };
    let fitting = compared.map(|compared| (sign(&compared), compared.len())).filter(|(bytes, _)| bytes.len() <= PACK_BYTES_MAX);
    notes.extend(fitting.is_none().then(|| TOO_MANY_COMPARISONS.to_owned()));
    let (bytes, compared) = fitting.unwrap_or_else(|| (sign(&[]), 0));
    let size = bytes.len();
    ensure!(size <= PACK_BYTES_MAX, "the database would have {size} bytes, which is too large to read: name the lock files that you need");
    write_file(&args.output, &bytes)?;
    let view = PackView {
        written: args.output.display().to_string(),
        size_bytes: size,
        files: verdicts.len(),
        violated: verdicts.iter().filter(|verdict| verdict.disposition == Disposition::Violated).count(),
        compared,
        advisories: advisories.signed().count(),
        imprint,
        notes: &notes,
    };
    let stdout = match format {
        Format::Human => view.human(),
        Format::Json => json_answer("pack", Exit::Met, &view),
    };
    Ok(Answer { stdout, notes, exit: Exit::Met })
}

/// What the pack says about itself. The size of the log is taken first, so that the verdicts consider at least so much of it.
async fn imprint(session: &Session, signer: SignerId) -> anyhow::Result<Imprint> {
    let note = LogFiles::Served(session.server.clone()).required_checkpoint().await?;
    let checkpoint = match &session.trust.log {
        Some(log) => log.open(&note).context("checking the checkpoint")?.checkpoint,
        None => Checkpoint::parse(note.unverified_text()).context("reading the checkpoint")?,
    };
    Ok(Imprint {
        signer,
        signed_at: session.times.clock.whole_seconds(),
        policy: session.trust.policy.digest(),
        log: checkpoint.origin().as_str().to_owned(),
        log_size: checkpoint.size(),
    })
}

/// The known files of the packages that lock files name.
async fn named(verifier: &Verifier, items: &[Item]) -> anyhow::Result<Vec<ArtifactId>> {
    let found = try_map(items, async |item| Candidates::of(verifier, &item.entry).await).await?;
    let files: BTreeSet<ArtifactId> = found.into_iter().flat_map(|found| [found.meant, found.others].concat()).collect();
    Ok(files.into_iter().collect())
}

/// Returns the source comparisons of the releases that lock files name. Those from another registry count only for pinned bytes.
async fn named_comparisons(verifier: &Verifier, items: &[Item]) -> anyhow::Result<Vec<FileComparisons>> {
    let mut pinned: BTreeMap<Purl, BTreeSet<Digest>> = BTreeMap::new();
    for Item { entry, .. } in items {
        if let Some(release) = entry.purl.as_ref().filter(|purl| purl.version().is_some()) {
            pinned.entry(release.clone()).or_default().extend(entry.sha256());
        }
    }
    let answers = verifier.comparisons_in_any_registry(&pinned.keys().cloned().collect::<Vec<_>>()).await?;
    let mut compared = Vec::new();
    for ((release, digests), files) in pinned.iter().zip(answers) {
        let is_meant = |file: &ArtifactId| file.slot.is_of(release) || digests.contains(&file.digest);
        compared.extend(files.into_iter().filter(|file| is_meant(&file.verdict.artifact)));
    }
    Ok(compared)
}

/// Returns all source comparisons of the coordinator, or `None` if there are too many for a pack.
async fn all_comparisons(session: &Session, verifier: &Verifier) -> anyhow::Result<Option<Vec<FileComparisons>>> {
    let Some(releases) = session.server.compared_releases(COMPARED_RELEASES_MAX).await? else { return Ok(None) };
    Ok(Some(verifier.comparisons_in_any_registry(&releases).await?.into_iter().flatten().collect()))
}

impl PackView<'_> {
    fn human(&self) -> String {
        let Imprint { signer, policy, log, log_size, .. } = &self.imprint;
        let mut text = format!("{}  {} ({} bytes)\n", plain(&self.written), count(self.files, "file"), self.size_bytes);
        line(&mut text, "violated", &self.violated.to_string());
        if self.compared > 0 {
            line(&mut text, "compared", &count(self.compared, "file"));
        }
        line(&mut text, "advisories", &self.advisories.to_string());
        line(&mut text, "policy", &policy.to_string());
        line(&mut text, "log", &format!("{} at size {log_size}", plain(log)));
        line(&mut text, "signer", &signer.to_string());
        text
    }
}
