//! The command `quorate-coordinator contact`: says on the dashboard how to reach the network's owner.

use anyhow::{Context as _, ensure};
use quorate_proto::is_hidden;

use super::config_file::{Location, load};
use crate::members::contact;

const CHARS_MAX: usize = 200;

/// The options of `contact`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// An email address, a URL or one line of text. An empty text removes the contact. Default: print the current one.
    text: Option<String>,
    #[command(flatten)]
    location: Location,
}

/// Sets or prints the contact.
pub fn run(Arguments { text, location }: &Arguments) -> anyhow::Result<()> {
    let state = load(&location.config()?)?.state()?;
    if let Some(text) = text.as_deref().map(str::trim) {
        ensure!(text.chars().count() <= CHARS_MAX && !text.chars().any(is_hidden), "write one line of at most {CHARS_MAX} characters");
        contact::write(&state, text).context("storing the contact")?;
    }
    match contact::read(&state).context("reading the contact")? {
        Some(text) => println!("the dashboard names this contact: {text}"),
        None => println!("the dashboard names no contact"),
    }
    Ok(())
}
