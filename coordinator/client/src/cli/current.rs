//! The commands that the help lists.

use clap::Subcommand;

use crate::commands;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Check your project's packages against their source
    Scan(Box<commands::scan::Args>),
    /// Write the settings and the CI workflow that check this project
    Init(commands::init::Args),
    /// Show what changed between two releases, or between two files
    Diff(Box<commands::diff::Args>),
    /// Show the network's verdict on a file or package, under your policy
    Verify(commands::verify::Args),
    /// Choose whose rebuilds count: a network's operators, or other teams
    Trust(Box<commands::trust::Args>),
    /// Let package clients and Kubernetes use only what your policy allows
    #[cfg(unix)]
    Gate(commands::gate::Args),
    /// Check your own release, or share your rebuilds with other teams
    #[command(subcommand)]
    Publish(commands::publish::Command),
    /// Find affected packages, and sign advisories and approvals
    #[command(subcommand)]
    Incident(IncidentCommand),
    /// Follow, audit or copy the transparency log
    #[command(subcommand)]
    Log(LogCommand),
    /// Save verdicts and keys, to use them without a server
    #[command(subcommand)]
    Export(ExportCommand),
    /// Show or clear the cache of `scan` and `diff`
    Cache(commands::cache::Args),
    /// `scan --verdicts-only`, which [`super::forms`] parses.
    #[command(skip)]
    Audit(Box<commands::audit::Args>),
    /// `diff --files`, which [`super::forms`] parses.
    #[command(skip)]
    Compare(commands::compare::Args),
}

#[derive(Debug, Subcommand)]
pub(crate) enum IncidentCommand {
    #[command(flatten)]
    Response(Box<ResponseCommand>),
    #[command(flatten)]
    Report(commands::incident::Command),
}

#[derive(Debug, Subcommand)]
pub(crate) enum ResponseCommand {
    /// Find the artifacts that an incident affects, by build tool, source, operator or time
    #[command(after_help = "`--format` also takes csv, markdown, osv, openvex and cyclonedx.")]
    Affected(commands::affected::args::Args),
    /// Show what would change without an operator, or under another policy
    WhatIf(commands::what_if::Args),
    /// Ask nodes to rebuild artifacts now
    Order(commands::order::Args),
    /// Sign one advisory for all artifacts that match the criteria of `affected`
    Advise(commands::advise::Args),
    /// Sign an approval of a finding that you have reviewed, also for later releases
    Vouch(commands::vouch::Args),
    /// Sign and publish an advisory, an approval, a revocation or a retraction
    #[command(subcommand)]
    Declare(commands::declare::args::Declare),
}

#[derive(Debug, Subcommand)]
pub(crate) enum LogCommand {
    /// Print new verdicts as the network reaches them
    Watch(commands::watch::Args),
    /// Show how the verdicts on a package or file changed
    History(commands::history::Args),
    /// Audit the transparency log, and detect a split view
    Monitor(commands::monitor::Args),
    /// Copy the transparency log to a directory, or check such a copy
    Mirror(commands::mirror::Args),
    /// Import attestations from outside rebuilders
    Import(commands::import::Args),
}

#[derive(Debug, Subcommand)]
pub(crate) enum ExportCommand {
    /// Save a verdict with its evidence, to verify it later without a server
    Bundle(Box<commands::bundle::Args>),
    /// Create an offline verdict database, to check projects without a server
    Pack(commands::pack::Args),
    /// Export the policy's transparency log and witnesses in the C2SP tlog-policy format
    TlogPolicy(commands::policy::Export),
    /// Export the transparency log's public key as PEM, for tools that verify signatures
    LogKey(commands::policy::Export),
}

impl Command {
    pub(super) fn uses_global_policy(&self) -> bool {
        match self {
            Self::Scan(_) | Self::Init(_) | Self::Diff(_) | Self::Compare(_) | Self::Publish(_) | Self::Cache(_) => false,
            Self::Trust(args) => args.policy_command.is_some(),
            _ => true,
        }
    }

    /// Returns whether the human output is prose, whose lines may be wrapped. The other commands print code or files.
    pub(crate) fn prints_prose(&self) -> bool {
        match self {
            Self::Scan(_) | Self::Verify(_) | Self::Trust(_) | Self::Incident(_) | Self::Log(_) => true,
            Self::Export(command) => matches!(command, ExportCommand::Bundle(_)),
            Self::Audit(args) => !args.entries,
            _ => false,
        }
    }
}
