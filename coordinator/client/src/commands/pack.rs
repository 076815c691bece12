//! `quorate pack`: signs the verdicts on many files, for use without a server.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use quorate_audit::write_file;
use quorate_proto::{ArtifactId, SignerId};
use quorate_report::text::{count, plain};
use quorate_tally::cooldown::KnownFiles;
use quorate_tally::pack::{Contents, Imprint, PACK_BYTES_MAX};
use quorate_tally::{Disposition, Pack};
use quorate_tlog::Checkpoint;
use quorate_verify::Verifier;
use quorate_verify::session::Session;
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

/// `pack`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Lock files whose packages are wanted [default: every file with a verdict]
    #[arg(value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
    /// Your secret key file, as made by `quorate declare key`
    #[arg(long, value_name = "FILE")]
    pub(crate) key: PathBuf,
    /// Path of the new pack
    #[arg(short, long, value_name = "FILE")]
    pub(crate) output: PathBuf,
}

/// The JSON answer, described in `docs/spec/cli.md`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PackView<'a> {
    written: String,
    size_bytes: usize,
    files: usize,
    violated: usize,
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
        "your policy takes no packs of {signer}: add this key under `[[person]]`, with `may = [\"pack\"]`"
    );
    let imprint = imprint(&session, signer).await?;
    let mut notes = Vec::new();
    let verifier = Verifier::from_server(Arc::clone(&session.trust), session.server.clone());
    let (artifacts, is_partial) = if args.files.is_empty() {
        let (artifacts, has_more) = session.with_verdict(FILES_MAX).await?;
        notes.extend(has_more.then(|| format!("only the newest {FILES_MAX} files are in the pack")));
        (artifacts, has_more)
    } else {
        (named(&verifier, &args.files, &mut notes).await?, true)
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
    let bytes = Pack::sign_with_cooldowns(Imprint { policy: policy.basis(), ..imprint.clone() }, contents, &cooldowns, &key);
    let size = bytes.len();
    ensure!(size <= PACK_BYTES_MAX, "the pack would have {size} bytes, and no reader takes so many: name the lock files that you need");
    write_file(&args.output, &bytes)?;
    let view = PackView {
        written: args.output.display().to_string(),
        size_bytes: size,
        files: verdicts.len(),
        violated: verdicts.iter().filter(|verdict| verdict.disposition == Disposition::Violated).count(),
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
    let note = LogFiles::Served(session.server.clone()).checkpoint().await?.context("the coordinator has no checkpoint yet")?;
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
async fn named(verifier: &Verifier, files: &[PathBuf], notes: &mut Vec<String>) -> anyhow::Result<Vec<ArtifactId>> {
    let project = quorate_projects::project(files, &[])?;
    notes.extend(project.unread());
    let found = try_map(&project.items, async |item| Candidates::of(verifier, &item.entry).await).await?;
    let files: BTreeSet<ArtifactId> = found.into_iter().flat_map(|found| [found.meant, found.others].concat()).collect();
    Ok(files.into_iter().collect())
}

impl PackView<'_> {
    fn human(&self) -> String {
        let Imprint { signer, policy, log, log_size, .. } = &self.imprint;
        let mut text = format!("{}  {} ({} bytes)\n", plain(&self.written), count(self.files, "file"), self.size_bytes);
        line(&mut text, "violated", &self.violated.to_string());
        line(&mut text, "advisories", &self.advisories.to_string());
        line(&mut text, "policy", &policy.to_string());
        line(&mut text, "log", &format!("{} at size {log_size}", plain(log)));
        line(&mut text, "signer", &signer.to_string());
        text
    }
}
