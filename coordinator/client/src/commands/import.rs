//! `quorate log import`: brings what rebuilders outside of this network have signed into a coordinator's log.
//!
//! The coordinator's policy says which rebuilders count. Each attestation has its rebuilder's own signature, which is verified here
//! before it is sent, and by everybody who reads the log. So nobody has to trust whoever runs this command.
//! `docs/spec/declarations.md`, section "Outside results".

mod oss_rebuild;
mod rebuilderd;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use anyhow::Context as _;
use clap::Subcommand;
use futures::{StreamExt as _, stream};
use quorate_proto::outside::OutsideResult;
use quorate_proto::{Digest, FileName, RebuilderKey};
use quorate_report::text::{count, plain};
use quorate_tally::{Policy, Rebuilder};
use quorate_verify::Server;
use serde::{Deserialize, Serialize};

use crate::input::consent::agreed;
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::progress::progress;
use crate::output::render::line;
use crate::output::view::json_answer;

/// Largest page of outside results that is accepted, in bytes.
const PAGE_BYTES_MAX: usize = 8 << 20;

/// Outside results that are asked for at once.
const PAGE: &str = "10000";

/// Attestations that are fetched or submitted at the same time.
const AT_ONCE: usize = 8;

/// Files and reasons in the text. The JSON has all of them.
const SHOWN_MAX: usize = 20;

/// The arguments of `import`.
#[derive(Debug, clap::Args)]
#[command(after_help = "The coordinator's policy must list the rebuilder under [[rebuilder]]: see docs/use-a-network.md.")]
pub(crate) struct Args {
    #[command(subcommand)]
    from: Source,
    /// Send without asking
    #[arg(short, long, global = true)]
    yes: bool,
}

#[derive(Debug, Subcommand)]
enum Source {
    /// Import from a rebuilderd, such as that of a distribution
    Rebuilderd(rebuilderd::Args),
    /// Import attestation bundles of OSS Rebuild
    OssRebuild(oss_rebuild::Args),
}

/// A coordinator's log, and the rebuilders that count there.
struct Log {
    server: Server,
    policy: Policy,
    yes: bool,
}

/// The published files about which the log has a result of a rebuilder.
#[derive(Default)]
struct Known(BTreeMap<FileName, BTreeSet<Digest>>);

/// What became of the attestations.
#[derive(Default)]
struct Imported {
    sent: Vec<Sent>,
    /// Number of those that the log had before.
    known: usize,
    refused: Vec<String>,
    notes: Vec<String>,
    /// Whether the user did not want to send something.
    declined: bool,
}

/// What became of one attestation.
enum Fate {
    Sent(Sent),
    Known,
    Refused(String),
}

/// An outside result that is new in the log.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Sent {
    rebuilder: String,
    file: FileName,
    digest: Digest,
    log_index: u64,
}

#[derive(Default, Deserialize)]
struct Page {
    results: Vec<Row>,
    next: Option<u64>,
}

#[derive(Deserialize)]
struct Row {
    file: FileName,
    digest: Digest,
}

/// The JSON answer.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ImportView<'a> {
    sent: &'a [Sent],
    known: usize,
    refused: &'a [String],
    notes: &'a [String],
}

pub(crate) async fn run(args: &Args, server: Server, format: Format) -> anyhow::Result<Answer> {
    let policy = server.policy().await?.context("the coordinator shows no policy")?;
    let policy = std::str::from_utf8(&policy).context("reading the coordinator's policy")?;
    let policy = Policy::parse(policy).context("reading the coordinator's policy")?;
    let log = Log { server, policy, yes: args.yes };
    let imported = match &args.from {
        Source::Rebuilderd(args) => rebuilderd::run(&log, args).await?,
        Source::OssRebuild(args) => oss_rebuild::run(&log, args).await?,
    };
    Ok(imported.answer(format))
}

impl Log {
    /// The files about which the log has a result of this rebuilder.
    async fn known(&self, rebuilder: &RebuilderKey) -> anyhow::Result<Known> {
        let (mut known, mut before) = (Known::default(), None);
        loop {
            let mut url = self.server.url(&["api", "v1", "outside-results"]);
            url.query_pairs_mut().extend_pairs([("rebuilder", rebuilder.to_string().as_str()), ("limit", PAGE)]);
            url.query_pairs_mut().extend_pairs(before.map(|before: u64| ("before", before.to_string())));
            let page: Option<Page> = self.server.json(url, PAGE_BYTES_MAX).await?;
            let page = page.context("the coordinator is too old for results of other rebuilders")?;
            for Row { file, digest } in page.results {
                known.0.entry(file).or_default().insert(digest);
            }
            // A server whose pages do not advance would keep us here for ever.
            match page.next.filter(|next| before.is_none_or(|before| *next < before)) {
                Some(next) => before = Some(next),
                None => return Ok(known),
            }
        }
    }

    /// Imports what a rebuilder has signed, after asking the user. `fetch` returns the name and the text of an attestation.
    async fn import<F>(
        &self,
        by: &Rebuilder,
        known: &Known,
        found: &[F],
        fetch: impl AsyncFn(&F) -> anyhow::Result<(String, String)>,
    ) -> anyhow::Result<Imported> {
        let mut imported = Imported::default();
        let mut draft = format!("import of up to {}\n", count(found.len(), "result"));
        line(&mut draft, "signed by", &plain(&by.name));
        line(&mut draft, "into", self.server.url(&[]).as_str());
        if found.is_empty() {
            return Ok(imported);
        }
        if !self.yes && !agreed(&draft)? {
            imported.notes.push("nothing was sent, because nobody agreed: `--yes` sends this without asking".to_owned());
            imported.declined = true;
            return Ok(imported);
        }
        let bar = progress(found.len());
        let bring = async |one: &F| {
            let (name, attestation) = fetch(one).await?;
            let fate = self.bring(by, &attestation, known).await?;
            bar.inc(1);
            anyhow::Ok((name, fate))
        };
        let mut brought = std::pin::pin!(stream::iter(found).map(bring).buffered(AT_ONCE));
        while let Some(next) = brought.next().await {
            let done = imported.sent.len();
            let (name, fate) = next.with_context(|| format!("{done} of {} are in the log", found.len()))?;
            imported.add(&name, fate);
        }
        bar.finish_and_clear();
        Ok(imported)
    }

    /// Verifies an attestation, and submits it unless the log has it.
    async fn bring(&self, by: &Rebuilder, attestation: &str, known: &Known) -> anyhow::Result<Fate> {
        let bytes = OutsideResult::assemble(&by.key, attestation);
        let result = match OutsideResult::verify(&bytes) {
            Ok(result) if known.has(&result) => return Ok(Fate::Known),
            Ok(result) => result,
            Err(error) => return Ok(Fate::Refused(error.to_string())),
        };
        let log_index = self.server.declare(&bytes).await?.log_index;
        Ok(Fate::Sent(Sent { rebuilder: by.name.clone(), file: result.file().clone(), digest: result.digest(), log_index }))
    }
}

impl Known {
    /// Whether the log has a result about a file with this name.
    fn names(&self, file: &str) -> bool {
        file.parse::<FileName>().is_ok_and(|file| self.0.contains_key(&file))
    }

    fn has(&self, result: &OutsideResult) -> bool {
        self.0.get(result.file()).is_some_and(|digests| digests.contains(&result.digest()))
    }
}

impl Imported {
    fn extend(&mut self, other: Self) {
        self.sent.extend(other.sent);
        self.known += other.known;
        self.refused.extend(other.refused);
        self.notes.extend(other.notes);
        self.declined |= other.declined;
    }

    fn add(&mut self, what: &str, fate: Fate) {
        match fate {
            Fate::Sent(sent) => self.sent.push(sent),
            Fate::Known => self.known += 1,
            Fate::Refused(reason) => self.refused.push(format!("{what}: {reason}")),
        }
    }

    fn answer(self, format: Format) -> Answer {
        let Self { sent, known, refused, notes, declined } = self;
        let exit = match refused.as_slice() {
            _ if declined => Exit::Failed,
            [] => Exit::Met,
            // An attestation with a wrong signature is a finding, even if all others are in the log.
            _ => Exit::Violated,
        };
        let stdout = match format {
            Format::Human if declined && sent.is_empty() => String::new(),
            Format::Human => human(&sent, known, &refused),
            Format::Json => json_answer("import", exit, &ImportView { sent: &sent, known, refused: &refused, notes: &notes }),
        };
        Answer { stdout, notes, exit }
    }
}

fn human(sent: &[Sent], known: usize, refused: &[String]) -> String {
    let mut text = format!("{} imported\n", count(sent.len(), "result"));
    for Sent { rebuilder, file, .. } in sent.iter().take(SHOWN_MAX) {
        line(&mut text, &plain(rebuilder), &plain(file.as_str()));
    }
    if sent.len() > SHOWN_MAX {
        let _ = writeln!(text, "  and {} more", sent.len() - SHOWN_MAX);
    }
    if known > 0 {
        line(&mut text, "known", &format!("{known} in the log already"));
    }
    for reason in refused.iter().take(SHOWN_MAX) {
        line(&mut text, "refused", &plain(reason));
    }
    if refused.len() > SHOWN_MAX {
        let _ = writeln!(text, "  and {} more", refused.len() - SHOWN_MAX);
    }
    text
}
