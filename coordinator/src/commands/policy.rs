//! The policy in force: a file, or a row of a shared store, for which the file is only the first one. Also the command
//! `quorate-coordinator policy`.

use std::fs;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use quorate_durable::{Flush, found};

use crate::commands::invite::{CONFIG, load};
use crate::config::Config;
use crate::daemon::PolicyText;
use crate::store::files::{Paths, successor, turn};
use crate::store::state::{POLICY, State};

/// How often the running coordinator looks for a change.
const LOOK_EVERY: Duration = Duration::from_millis(500);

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

/// Where the policy in force is.
#[derive(Clone, Debug)]
pub(crate) struct InForce {
    file: PathBuf,
    pub(crate) state: State,
}

/// Prints or replaces the policy. The coordinator may be running.
pub fn run(Arguments { set, config }: &Arguments) -> anyhow::Result<()> {
    let config = load(config)?;
    let in_force = InForce::of(&config, config.state()?);
    let old = in_force.read().with_context(|| format!("reading the policy `{}`", in_force.place().display()))?;
    let Some(path) = set else { return Ok(io::stdout().write_all(&old)?) };
    let reading = || format!("reading `{}`", path.display());
    let new = fs::read(path).with_context(reading)?;
    let policy = PolicyText::parse(new.clone()).with_context(reading)?;
    in_force.put(&old, &new)?;
    println!("the policy is in force: {} of {} must agree", policy.policy.threshold(), policy.policy.size());
    Ok(())
}

impl InForce {
    pub(crate) fn of(config: &Config, state: State) -> Self {
        Self { file: config.policy.clone(), state }
    }

    /// Where it is, for messages.
    pub(crate) fn place(&self) -> PathBuf {
        match &self.state {
            State::Files(_) => self.file.clone(),
            State::Table(_) => self.state.place(POLICY),
        }
    }

    /// The exact bytes.
    pub(crate) fn read(&self) -> io::Result<Vec<u8>> {
        if let State::Files(_) = self.state {
            return fs::read(&self.file);
        }
        if let Some(held) = self.state.get(POLICY)? {
            return Ok(held);
        }
        let unusable = |reason: String| io::Error::other(format!("the database has none yet, and `{}`: {reason}", self.file.display()));
        let first = fs::read(&self.file).map_err(|error| unusable(error.to_string()))?;
        if crate::daemon::lobby::with_anybody(&first).is_none() {
            PolicyText::parse(first.clone()).map_err(|error| unusable(format!("{error:#}")))?;
        }
        self.state.get_or_put(POLICY, first)
    }

    /// Says so if the file is not the policy in force, because somebody may have edited it in vain.
    pub(crate) fn note_other_file(&self, policy: &[u8]) {
        if found(fs::read(&self.file)).ok().flatten().is_some_and(|file| file != policy) {
            let file = self.file.display();
            tracing::info!(
                "the policy in the database is in force, and differs from `{file}`: `quorate-coordinator policy` shows and sets it"
            );
        }
    }

    /// Puts `new` in the place of `old`, if `may` agrees at the last moment. Returns false if that or anything else is in the way.
    pub(crate) fn replace(&self, old: &[u8], new: &[u8], may: impl FnOnce() -> io::Result<bool>) -> io::Result<bool> {
        if let State::Table(_) = self.state {
            return Ok(may()? && self.state.swap(POLICY, Some(old), new)?);
        }
        let _turn = turn(&self.file)?;
        let (draft, path) = successor(&self.file, new)?;
        draft.file().sync_all()?;
        if fs::read(&self.file)? == old && may()? { draft.replace(&path, Flush::ContentAndName).map(|()| true) } else { Ok(false) }
    }

    /// Replaces the policy for a command, and has the running coordinator read it.
    pub(crate) fn put(&self, old: &[u8], new: &[u8]) -> anyhow::Result<()> {
        let replaced = self.replace(old, new, || Ok(true)).with_context(|| format!("writing `{}`", self.place().display()))?;
        ensure!(replaced, "the policy has changed meanwhile: run the command again");
        let State::Files(root) = &self.state else { return Ok(()) };
        fs::write(Paths::new(root).reload(), "").context("the policy is changed, but the coordinator cannot be told: restart it")
    }

    /// Resolves when the policy is to be read again.
    pub(crate) async fn changed(self, running: Vec<u8>) {
        loop {
            let is_due = match self.state.clone() {
                State::Files(root) => Paths::new(root).reload().exists(),
                state @ State::Table(_) => {
                    let held = tokio::task::spawn_blocking(move || state.get(POLICY)).await;
                    matches!(held, Ok(Ok(held)) if held.as_ref() != Some(&running))
                }
            };
            if is_due {
                return;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}
