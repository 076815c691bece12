//! The command `quorate-coordinator policy`: prints the policy in force, or replaces it.

use std::fs;
use std::io::{self, Write as _};
use std::path::PathBuf;

use anyhow::Context as _;

use super::config_file::{Location, load};
use crate::members::joining::{UNDATED_JOIN, has_undated_join};
use crate::store::PolicyText;
use crate::store::state::InForce;

/// The options of `policy`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// Replace the current policy with this file, instead of printing the current policy.
    #[arg(long, value_name = "FILE")]
    set: Option<PathBuf>,
    #[command(flatten)]
    location: Location,
}

/// Prints or replaces the policy. The coordinator may be running.
pub fn run(Arguments { set, location }: &Arguments) -> anyhow::Result<()> {
    let config = &location.config()?;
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
        eprintln!("warning: {UNDATED_JOIN}, and set the policy again");
    }
    Ok(())
}
