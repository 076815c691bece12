//! `quorate incident order`: asks nodes to rebuild releases now, and shows how they follow. `docs/spec/orders.md` describes orders.

mod status;

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::PathBuf;

use anyhow::{Context as _, bail, ensure};
use clap::Subcommand;
use quorate_audit::Moment;
use quorate_projects::settings::{Company, ProjectState, withheld};
use quorate_proto::order::way::Way;
use quorate_proto::order::{Order, PACKAGES_MAX, VerifiedOrder};
use quorate_proto::{ArtifactId, Digest, PackageType, Purl, Timestamp};
use quorate_report::text::{Paint, count, plain};
use quorate_verify::release::Releases;
use quorate_verify::session::Session;
use serde::Serialize;

use crate::commands::affected::question::Question;
use crate::commands::affected::search;
use crate::input::consent::agreed;
use crate::input::criteria::Commit;
use crate::input::key;
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::render::line;
use crate::output::view::json_answer;

/// Releases that people see before they agree. The others are counted.
const SHOWN_MAX: usize = 20;

/// Ends `quorate incident order --help`.
const EXAMPLES: &str = "\
A node follows a rebuild request if your key has `may = [\"order\"]` in its own policy, or in that of a network whose requests it follows. \
`quorate incident declare key FILE` makes a key.

With `--without`, `--commit` or `--newest-tools`, a node builds only what it has reproduced before. \
It signs the new build as evidence for `quorate incident update`, which changes no verdict.

Examples:
  quorate incident order click==8.1.8 --key team.key --reason 'backdoored tool'
  quorate incident order --key team.key --reason 'backdoored tool' \\
    --affected --tool flit-core==3.10.1
  quorate incident order status";

/// The arguments of `order`.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true, after_help = EXAMPLES)]
pub(crate) struct Args {
    /// What to do instead of requesting rebuilds
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    new: Option<New>,
}

#[derive(Clone, Copy, Debug, Subcommand)]
enum Command {
    /// Show the progress of active rebuild requests; exit code 3 until each release is attested
    Status,
}

#[derive(Debug, clap::Args)]
struct New {
    /// Releases to rebuild, such as `click==8.1.8`, the most urgent first
    #[arg(value_name = "RELEASE", required_unless_present = "affected")]
    releases: Vec<Releases>,
    /// Your secret key
    #[arg(long, value_name = "FILE")]
    key: PathBuf,
    /// Reason to show to the operators of nodes
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Expiry within 30 days, such as 2026-01-31 or 12h
    #[arg(long, value_name = "TIME", default_value = "7d")]
    until: Moment,
    /// Rebuild even what a node has attested; implied by `--affected`
    #[arg(long)]
    again: bool,
    /// Build without this tool, such as `gcc==14.2.0`. Can be repeated
    #[arg(long, value_name = "RELEASE")]
    without: Vec<Releases>,
    /// Build from this commit, such as one without the backdoor
    #[arg(long, value_name = "COMMIT")]
    commit: Option<Commit>,
    /// Build with today's tools instead of those from the release date
    #[arg(long)]
    newest_tools: bool,
    /// Send the rebuild request without asking
    #[arg(short, long)]
    yes: bool,
    /// Rebuild what `quorate incident affected` would find; must come last
    #[arg(long, value_name = "CRITERIA", num_args = 1.., allow_hyphen_values = true, conflicts_with = "releases")]
    affected: Vec<String>,
}

/// The JSON answer to a new order.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct OrderView<'a> {
    orders: Vec<Digest>,
    releases: &'a [Purl],
    #[serde(flatten)]
    way: Option<&'a Way>,
    until: Option<Timestamp>,
    /// Who follows the first order.
    operators: &'a [status::Follower],
    notes: &'a [String],
}

pub(crate) async fn run(session: &Session, args: &Args, format: Format, paint: Paint) -> anyhow::Result<Answer> {
    // Without new arguments there is the subcommand, which is the only one.
    let Some(new) = &args.new else { return status::run(&session.server, format, paint).await };
    let without = new.without.iter().map(Releases::purl).collect::<Result<Vec<_>, _>>()?;
    let (releases, mut notes) = new.releases(session, &without).await?;
    let mut signed = new.sign(&releases, without, session.times.clock)?;
    let draft = new.draft(&signed, &releases);
    if !new.yes && !agreed(&draft)? {
        let place = if new.affected.is_empty() { "" } else { ", if it stands before `--affected`" };
        notes.push(format!("nothing was ordered, because nobody agreed: `--yes` sends this without asking{place}"));
        signed.clear();
    }
    for (sent, order) in signed.iter().enumerate() {
        session.server.order(order.bytes()).await.with_context(|| format!("{sent} of {} orders sent", signed.len()))?;
    }
    // Who was asked has seen the rest.
    let ordered = if new.yes { draft.as_str() } else { draft.split_inclusive('\n').next().unwrap_or_default() };
    let followers = match signed.first() {
        Some(order) => status::followers(&session.server, order.digest()).await,
        None => Vec::new(),
    };
    Ok(answer(ordered, &signed, &releases, &followers, notes, format))
}

impl New {
    /// The releases to rebuild, each once, and notes about what is left out. `tools` are those of `--without`.
    async fn releases(&self, session: &Session, tools: &[Purl]) -> anyhow::Result<(Vec<Purl>, Vec<String>)> {
        let (found, mut notes) = if self.affected.is_empty() {
            (self.releases.iter().map(Releases::purl).collect::<Result<Vec<_>, _>>()?, Vec::new())
        } else {
            let question = Question::parse(&self.affected).unwrap_or_else(|error| error.exit());
            let list = search::ask(session, &question.args).await?;
            // A search for a tool also finds the tool itself, which nobody can build without it.
            let files = list.artifacts.iter().map(|affected| file_of(&affected.artifact));
            (files.filter(|file| !tools.iter().any(|tool| tool.is_same_release(file))).collect(), list.notes())
        };
        let (elsewhere, mut releases): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|release| release.qualifier("repository_url").is_some());
        let mut seen = BTreeSet::new();
        releases.retain(|release| seen.insert(release.to_string()));
        if !elsewhere.is_empty() {
            notes.push(format!("{} of other registries left out, because nodes use their own", count(elsewhere.len(), "release")));
        }
        let mut private = Company::read(ProjectState::WorkingTree)?.private;
        withheld::add(&mut private, [])?;
        for tool in tools {
            ensure!(!private.covers(tool), "--without: [[private]] lists {}, and everybody can read a request", plain(&tool.path()));
        }
        let kept: Vec<_> = releases.extract_if(.., |release| private.covers(release)).map(|release| plain(&release.path())).collect();
        if !kept.is_empty() {
            notes.push(format!("left out, because [[private]] lists them and everybody can read a request: {}", kept.join(", ")));
        }
        if releases.is_empty() {
            notes.insert(0, "there is nothing to rebuild".to_owned());
            bail!("{}", notes.join("; "));
        }
        Ok((releases, notes))
    }

    /// All orders are signed before the first one is sent, so that a wrong argument orders nothing.
    fn sign(&self, releases: &[Purl], without: Vec<Purl>, now: Timestamp) -> anyhow::Result<Vec<VerifiedOrder>> {
        let key = key::load(&self.key)?;
        let (signer, signed_at) = (key.signer_id(), now.whole_seconds());
        let until = self.until.expiry(signed_at).whole_seconds();
        let way = Way { without, commit: self.commit.clone().map(|commit| commit.0), newest_tools: self.newest_tools };
        // All that is affected has a result already. Nodes of earlier releases do not know other ways, and must not build as usual again.
        let again = way.is_usual() && (self.again || !self.affected.is_empty());
        let orders = releases.chunks(PACKAGES_MAX).map(|packages| {
            let (packages, way, reason) = (packages.to_vec(), way.clone(), self.reason.clone());
            Order { signer, signed_at, until, packages, again, way, reason }.sign(&key)
        });
        orders.collect::<Result<_, _>>().context("signing the rebuild request")
    }

    /// What the orders ask for. They differ only in their releases.
    fn draft(&self, signed: &[VerifiedOrder], releases: &[Purl]) -> String {
        let mut text = format!("rebuilds of {}\n", count(releases.len(), "release"));
        line(&mut text, "reason", &plain(&self.reason));
        if let Some(Order { until, again, way, .. }) = signed.first().map(VerifiedOrder::order) {
            line(&mut text, "until", &until.to_minute());
            let nodes = match (way.is_usual(), again) {
                (false, _) => "those that have reproduced the file",
                (true, true) => "all, also those with a result",
                (true, false) => "those without a result",
            };
            line(&mut text, "nodes", nodes);
            for release in &way.without {
                line(&mut text, "without", &release.to_string());
            }
            if let Some(commit) = &way.commit {
                line(&mut text, "commit", commit);
            }
            if way.newest_tools {
                line(&mut text, "tools", "today's");
            }
        }
        for release in releases.iter().take(SHOWN_MAX) {
            let _ = writeln!(text, "    {release}");
        }
        if releases.len() > SHOWN_MAX {
            let _ = writeln!(text, "    and {} more", releases.len() - SHOWN_MAX);
        }
        text
    }
}

/// `ordered` are the orders in words. `sent` is empty if the user did not agree.
fn answer(
    ordered: &str,
    sent: &[VerifiedOrder],
    releases: &[Purl],
    followers: &[status::Follower],
    notes: Vec<String>,
    format: Format,
) -> Answer {
    let exit = if sent.is_empty() { Exit::Failed } else { Exit::Met };
    let stdout = match format {
        Format::Json => json_answer(
            "order",
            exit,
            &OrderView {
                orders: sent.iter().map(VerifiedOrder::digest).collect(),
                releases,
                way: sent.first().map(|order| &order.order().way),
                until: sent.first().map(|order| order.order().until),
                operators: followers,
                notes: &notes,
            },
        ),
        Format::Human if sent.is_empty() => String::new(),
        Format::Human => {
            let mut text = format!("ordered {ordered}");
            for order in sent {
                line(&mut text, "order", &order.digest().to_string());
            }
            line(&mut text, "follow", "quorate incident order status");
            text + &status::followers_in_words(followers)
        }
    };
    Answer { stdout, notes, exit }
}

/// The package URL that orders exactly this file. Without a file name, a node chooses one file of the release.
fn file_of(artifact: &ArtifactId) -> Purl {
    let (package, file) = (&artifact.slot.package, artifact.slot.file.as_str());
    match package.kind() {
        Some(PackageType::Pypi | PackageType::Maven) => {}
        None if package.is_action() => {}
        Some(PackageType::Npm | PackageType::Cargo | PackageType::Deb | PackageType::Golang) | None => return package.clone(),
    }
    let file: String = url::form_urlencoded::byte_serialize(file.as_bytes()).collect();
    let (text, sign) = (package.to_string(), if package.to_string().contains('?') { '&' } else { '?' });
    format!("{text}{sign}file_name={file}").parse().unwrap_or_else(|_| package.clone())
}
