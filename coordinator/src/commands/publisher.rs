//! The command `quorate-coordinator publisher`: adds, lists and removes the publishers that the coordinator follows.

use std::io::{self, Write as _};

use anyhow::{Context as _, ensure};
use quorate_proto::OperatorId;
use quorate_publishers::FolderUrl;
use quorate_tally::Policy;

use super::config_file::{Location, load};
use crate::members::joining::{self, has_undated_join};
use crate::publishers::followed;
use crate::store::PolicyText;
use crate::store::state::InForce;

/// The options of `publisher`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    location: Location,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Import an operator's attestations from a URL, or change the URL.
    Add {
        /// The operator's name or key.
        operator: String,
        /// The URL of the operator's published directory.
        url: FolderUrl,
        /// Add this key to the policy first. Earlier verdicts keep their threshold.
        #[arg(long)]
        key: Option<OperatorId>,
        /// Seconds between two polls.
        #[arg(long, value_name = "S", default_value_t = 300, value_parser = clap::value_parser!(u32).range(1..))]
        every: u32,
    },
    /// List the publishers, each with the time of its newest imported file.
    List,
    /// Stop following a publisher. Its attestations stay in the transparency log.
    Remove {
        /// The operator's name or key.
        operator: String,
    },
}

/// Adds, lists or removes publishers. The coordinator may be running.
pub fn run(Arguments { command, location }: &Arguments) -> anyhow::Result<()> {
    let config = &location.config()?;
    let config = load(config)?;
    let state = config.state()?;
    let in_force = InForce::new(&config.policy, state.clone());
    let reading = || format!("reading the policy `{}`", in_force.place().display());
    let policy = PolicyText::parse(in_force.read().with_context(reading)?).with_context(reading)?.policy;
    let listed = || followed::list(&state).context("reading the publishers");
    let mut out = io::stdout().lock();
    match command {
        Command::Add { operator: name, url, key, every } => {
            let policy = match key.filter(|key| policy.named(name) != Some(*key)) {
                Some(key) => enrol(&in_force, &policy, name, key)?,
                None => policy,
            };
            let operator = key_of(name, &policy).filter(|operator| policy.enrolled().contains(operator));
            let operator = operator.with_context(|| format!("the policy has no operator `{name}`: pass its key with `--key`"))?;
            followed::add(&state, operator, url, *every).context("storing the publisher")?;
            writeln!(out, "following `{}` at {url}", policy.name_of(&operator))?;
            if policy.without_operator(&policy.name_of(&operator)).is_ok_and(|without| has_undated_join(&without, &policy)) {
                eprintln!(
                    "warning: `{name}` raises the threshold for earlier releases too, so their verdicts may become `pending`. To keep \
                     them, add `since = {}` to its `[[operator]]` table",
                    state.log_size().context("reading the size of the log")?
                );
            }
        }
        Command::List => {
            for publisher in listed()? {
                let newest =
                    publisher.newest.map_or_else(|| "nothing imported yet".to_owned(), |time| format!("newest file {}", time.to_minute()));
                let name = if policy.enrolled().contains(&publisher.operator) {
                    policy.name_of(&publisher.operator)
                } else {
                    format!("{} (not in the policy)", publisher.operator)
                };
                writeln!(out, "{name}: {}, {newest}", publisher.url)?;
            }
        }
        Command::Remove { operator: name } => {
            let unknown = || format!("`{name}` is not followed: `quorate-coordinator publisher list` shows all publishers");
            let operator = key_of(name, &policy).with_context(unknown)?;
            ensure!(listed()?.iter().any(|publisher| publisher.operator == operator), unknown());
            followed::remove(&state, operator).context("removing the publisher")?;
            writeln!(out, "removed `{name}`")?;
        }
    }
    Ok(())
}

fn enrol(in_force: &InForce, policy: &Policy, name: &str, key: OperatorId) -> anyhow::Result<Policy> {
    let longer = joining::enrol(in_force, policy, name, key)?;
    println!("added `{name}` to the policy: new releases need {} of {} operators", longer.threshold(), longer.size());
    let publishers = followed::list(&in_force.state)?.into_iter().filter(|publisher| policy.enrolled().contains(&publisher.operator));
    if longer.threshold() + publishers.count() > policy.size() {
        eprintln!("warning: the nodes cannot reach that threshold, and a publisher votes only on its own dependencies: lower `threshold`");
    }
    Ok(longer)
}

fn key_of(name: &str, policy: &Policy) -> Option<OperatorId> {
    policy.named(name).or_else(|| name.parse().ok())
}
