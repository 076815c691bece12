//! `quorate trust`: adds, removes and lists the publishers whose attestations a scan imports.

use std::fmt::Write as _;
use std::num::NonZeroUsize;

use clap::ArgGroup;
use quorate_proto::OperatorId;
use quorate_publishers::FolderUrl;
use quorate_report::text::count;
use quorate_scan::trust::{self, Publisher, SettingsFile, TrustSettings};
use serde::Serialize;

use super::policy::PolicyCommand;
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::view::json_answer;

const EXAMPLES: &str = "\
The commands manage your policy, which names a network's operators. Without a command, `trust` manages the teams that publish \
their rebuilds as files, and stores them in the project's quorate.toml.

Examples:
  quorate trust init --server https://quorate.example
  quorate trust https://acme.example/quorate/ --key ed25519:... --name acme
  quorate trust                  list the publishers
  quorate trust --threshold 3    require three of them to agree
  quorate trust --remove acme";

#[derive(Debug, Default, clap::Args)]
#[command(args_conflicts_with_subcommands = true, after_help = EXAMPLES, group = ArgGroup::new("change").args(["url", "remove"]))]
pub(crate) struct Args {
    #[command(subcommand)]
    pub(crate) policy_command: Option<PolicyCommand>,
    /// URL of the directory in which a team publishes its attestations
    #[arg(requires = "key")]
    url: Option<FolderUrl>,
    /// The publisher's public key. Get it from the team, and not only from that URL
    #[arg(long, requires = "url")]
    key: Option<String>,
    /// Name to show in reports [default: the URL's host]
    #[arg(long, requires = "url")]
    name: Option<String>,
    /// Count all publishers of this group as one, such as those on one CI service
    #[arg(long, requires = "url")]
    group: Option<String>,
    /// Number of independent publishers that must agree [default: 2]
    #[arg(long, value_name = "N")]
    threshold: Option<NonZeroUsize>,
    /// Stop trusting the publisher with this name
    #[arg(long, value_name = "NAME", conflicts_with_all = ["key", "name", "group"])]
    remove: Option<String>,
}

impl Args {
    pub(crate) fn of(command: PolicyCommand) -> Self {
        Self { policy_command: Some(command), ..Self::default() }
    }
}

/// The settings after the command.
#[derive(Serialize)]
struct TrustView<'a> {
    threshold: usize,
    independent: usize,
    publishers: &'a [Publisher],
}

/// Makes the requested changes, all of them or none, and lists the publishers.
pub(crate) async fn run(args: &Args, format: Format) -> anyhow::Result<Answer> {
    let mut file = SettingsFile::read()?;
    let mut changes = String::new();
    if let Some(threshold) = args.threshold {
        file.set_threshold(threshold)?;
        let _ = writeln!(changes, "Set the threshold to {threshold}.");
    }
    if let Some(name) = &args.remove {
        file.remove(name)?;
        let _ = writeln!(changes, "Removed {name}.");
    }
    if let Some((url, key)) = args.url.clone().zip(args.key.as_deref().map(public_key).transpose()?) {
        let publisher = Publisher::new(args.name.clone(), url, key, args.group.clone());
        file.add(&publisher)?;
        let publication = trust::check(&publisher).await?;
        let attestations = count(publication.results().count(), "attestation");
        let signed = publication.signed_at().to_minute();
        let _ = writeln!(changes, "Added {}. Its file has {attestations}, and was signed on {signed}.", publisher.name);
    }
    if !changes.is_empty() {
        file.write()?;
        changes.push_str("Commit quorate.toml. A scan with --since applies the change once it is merged.\n\n");
    }
    let check = file.trust().check();
    let view = TrustView { threshold: check.threshold, independent: check.independent, publishers: file.trust().publishers() };
    let stdout = match format {
        Format::Json => json_answer("trust", Exit::Met, &view),
        Format::Human => changes + &listing(file.trust()),
    };
    Ok(Answer { stdout, notes: Vec::new(), exit: Exit::Met })
}

/// Parses the value of `--key`. The error does not repeat the value, because people confuse the public key with the secret one.
fn public_key(text: &str) -> anyhow::Result<OperatorId> {
    anyhow::ensure!(!text.contains("-seed:"), "--key is a secret key, which must stay with its owner: pass the public key, `ed25519:…`");
    text.trim().parse().map_err(|_| anyhow::anyhow!("--key is not a valid public key, which is `ed25519:` and 64 hex digits"))
}

fn listing(settings: &TrustSettings) -> String {
    let Some(width) = settings.publishers().iter().map(|publisher| publisher.name.chars().count()).max() else {
        return "This project trusts no publisher. To add one: quorate trust URL --key KEY\n".to_owned();
    };
    let mut text = "Trusted publishers:\n".to_owned();
    for Publisher { name, url, key, group, .. } in settings.publishers() {
        let group = group.as_ref().map_or_default(|group| format!("  (group {group})"));
        let _ = writeln!(text, "  {name:width$}  {url}{group}\n  {:width$}  {key}", "");
    }
    let check = settings.check();
    if let Some(warning) = check.shortfall() {
        let _ = writeln!(text, "{warning}\nAdd another publisher, or lower the number with --threshold.");
    } else {
        let independent = count(check.independent, "independent publisher");
        let _ = writeln!(text, "A package is verified if {} of {independent} rebuilt it.", check.threshold);
    }
    text
}
