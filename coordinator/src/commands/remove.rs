//! The command `quorate-coordinator remove`: takes an operator out of the policy file, and has the running coordinator read it again.

use anyhow::{Context as _, ensure};
use quorate_tally::Policy;

use super::config_file::{Location, load};
use crate::store::state::InForce;

/// The options of `remove`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The operator's name in the policy.
    name: String,
    #[command(flatten)]
    location: Location,
}

/// Removes an operator. The coordinator may be running.
pub fn run(Arguments { name, location }: &Arguments) -> anyhow::Result<()> {
    let config = &location.config()?;
    let config = load(config)?;
    let in_force = InForce::new(&config.policy, config.state()?);
    let path = in_force.place();
    let reading = || format!("reading the policy `{}`", path.display());
    let old = in_force.read().with_context(reading)?;
    let policy = Policy::parse(&quorate_lockfile::decode_exact(&old).with_context(reading)?).with_context(reading)?;
    let names: Vec<_> = policy.voters().iter().map(|voter| voter.name.as_str()).collect();
    ensure!(names.contains(&name.as_str()), "the policy has no operator `{name}`: it has {}", names.join(", "));
    ensure!(names.len() > 1, "`{name}` is the only operator: invite another one first");
    let rest = policy.without_operator(name).with_context(|| format!("removing `{name}` from `{}`", path.display()))?;
    in_force.put(&old, rest.text().as_bytes())?;
    println!("removed `{name}`; now {} of {} must agree", rest.threshold(), rest.size());
    eprintln!("Its votes no longer count here. Nodes follow by themselves, and consumers with `quorate trust update`.");
    Ok(())
}
