//! The command `quorate-coordinator policy`: prints the policy in force, or replaces it.

use std::fs;
use std::io::{self, Write as _};
use std::path::PathBuf;

use anyhow::Context as _;
use quorate_tally::Policy;

use super::config_file::{CONFIG, load};
use crate::store::PolicyText;
use crate::store::state::InForce;

/// The options of `policy`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// Put the policy in this file in force, in place of printing the present one.
    #[arg(long, value_name = "FILE")]
    set: Option<PathBuf>,
    /// The configuration file.
    #[arg(long, default_value = CONFIG)]
    config: PathBuf,
}

/// Prints or replaces the policy. The coordinator may be running.
pub fn run(Arguments { set, config }: &Arguments) -> anyhow::Result<()> {
    let config = load(config)?;
    let in_force = InForce::new(&config.policy, config.state()?);
    let old = in_force.read().with_context(|| format!("reading the policy `{}`", in_force.place().display()))?;
    let Some(path) = set else { return Ok(io::stdout().write_all(&old)?) };
    let reading = || format!("reading `{}`", path.display());
    let new = fs::read(path).with_context(reading)?;
    let policy = PolicyText::parse(new.clone()).with_context(reading)?;
    in_force.put(&old, &new)?;
    println!("the policy is in force: {} of {} must agree", policy.policy.threshold(), policy.policy.size());
    if PolicyText::parse(old).is_ok_and(|old| has_undated_join(&old.policy, &policy.policy)) {
        eprintln!(
            "warning: earlier releases now need the new threshold too, and may become `pending`. To keep their verdicts, give each new \
             operator `since = N`, where N is the present size of the log, and set the policy again"
        );
    }
    Ok(())
}

/// Whether the threshold rises with an operator whose membership has no beginning.
fn has_undated_join(old: &Policy, new: &Policy) -> bool {
    let mut newcomers = new.voters().iter().filter(|voter| !old.enrolled().contains(&voter.operator));
    new.threshold() > old.threshold() && newcomers.any(|voter| voter.since().is_none())
}
