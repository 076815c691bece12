//! `quorate-node attest`: publishes rebuild attestations as static files.
//!
//! It has two steps, so that the machine that runs package code never has the publisher's key.

mod build;
mod privacy;
mod published;
mod sign;

use std::process::ExitCode;

#[derive(clap::Subcommand)]
pub(crate) enum Command {
    /// Rebuild the public packages in lock files, and write unsigned results; needs no key
    Build(Box<build::BuildArgs>),
    /// Sign the results, and write a directory for a static host; runs no package code
    Sign(sign::SignArgs),
}

pub(crate) async fn run(command: Command) -> anyhow::Result<ExitCode> {
    match command {
        Command::Build(args) => Box::pin(build::run(&args)).await,
        Command::Sign(args) => sign::run(&args).await.map(|()| ExitCode::SUCCESS),
    }
}
