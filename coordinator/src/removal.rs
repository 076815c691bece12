//! The command `quorate-coordinator remove`: takes an operator out of the policy file, and has the running coordinator read it again.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use quorate_tally::Policy;

use crate::invitations::command::{CONFIG, load};
use crate::joining::turn;
use crate::store::files::{Paths, rewrite};

/// How often the running coordinator looks for a request.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// The options of `remove`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The operator's name in the policy.
    name: String,
    /// The configuration file.
    #[arg(long, default_value = CONFIG)]
    config: PathBuf,
}

/// Removes an operator. The coordinator may be running.
pub fn run(Arguments { name, config }: &Arguments) -> anyhow::Result<()> {
    let config = load(config)?;
    let (path, paths) = (&config.policy, Paths::new(&config.data_dir));
    let reading = || format!("reading the policy `{}`", path.display());
    let _turn = turn(path).with_context(reading)?;
    let policy = Policy::parse(&fs::read_to_string(path).with_context(reading)?).with_context(reading)?;
    let names: Vec<_> = policy.voters().iter().map(|voter| voter.name.as_str()).collect();
    ensure!(names.contains(&name.as_str()), "the policy has no operator `{name}`: it has {}", names.join(", "));
    ensure!(names.len() > 1, "`{name}` is the only operator: invite another one first");
    let rest = policy.without_operator(name).with_context(|| format!("removing `{name}` from `{}`", path.display()))?;
    rewrite(path, rest.text().as_bytes()).with_context(|| format!("writing `{}`", path.display()))?;
    fs::write(paths.reload(), "").context("the policy is changed, but the coordinator cannot be told: restart it")?;
    println!("removed `{name}`; now {} of {} must agree", rest.threshold(), rest.size());
    eprintln!("Its votes no longer count here. Nodes follow by themselves, and consumers with `quorate policy update`.");
    Ok(())
}

/// Resolves when the policy is to be read again.
pub(crate) async fn requested(paths: &Paths) {
    while !paths.reload().exists() {
        tokio::time::sleep(LOOK_EVERY).await;
    }
}
