//! The earlier spellings of commands. They keep their options and defaults, but no help text or completion lists them.

use clap::Subcommand;

use super::current::{Command, ExportCommand, IncidentCommand, LogCommand, ResponseCommand};
use crate::commands::policy::{Export, PolicyCommand};
use crate::commands::verify::{self, Explain};
use crate::commands::{self, trust};
use crate::input::target::{TARGETS, Target};

#[derive(Subcommand)]
pub(super) enum OldCommand {
    /// Earlier spelling of `quorate scan --verdicts-only`
    Audit(Box<commands::audit::Args>),
    /// Earlier spelling of `quorate diff --files`
    Compare(commands::compare::Args),
    /// Earlier spelling of `quorate verify --explain`
    #[command(group = clap::ArgGroup::new("about").required(true))]
    Explain {
        #[arg(value_name = "FILE|PURL|DIGEST", group = "about", help = TARGETS)]
        targets: Vec<Target>,
    },
    /// Earlier spelling of `quorate trust`
    #[command(subcommand)]
    Policy(OldPolicyCommand),
    /// Earlier spelling of `quorate gate admission`
    #[cfg(unix)]
    Admission(Box<commands::gate::admission::Args>),
    #[command(flatten)]
    Response(Box<ResponseCommand>),
    /// Earlier spelling of `quorate export bundle`
    Bundle(Box<commands::bundle::Args>),
    /// Earlier spelling of `quorate export pack`
    Pack(commands::pack::Args),
    #[command(flatten)]
    Log(LogCommand),
}

#[derive(Subcommand)]
pub(super) enum OldPolicyCommand {
    /// Earlier spelling of `quorate verify --explain=policy`
    Check(Box<verify::Args>),
    /// Earlier spelling of `quorate export tlog-policy`
    Tlog(Export),
    /// Earlier spelling of `quorate export log-key`
    Key(Export),
    #[command(flatten)]
    Trust(PolicyCommand),
}

impl OldCommand {
    /// Adds the earlier spellings to `program` as hidden commands.
    pub(super) fn add_to(program: clap::Command) -> clap::Command {
        let old = Self::augment_subcommands(clap::Command::default());
        program.subcommands(old.get_subcommands().map(|command| command.clone().hide(true)))
    }
}

impl From<OldCommand> for Command {
    fn from(old: OldCommand) -> Self {
        match old {
            OldCommand::Audit(args) => Self::Audit(args),
            OldCommand::Compare(args) => Self::Compare(args),
            OldCommand::Explain { targets } => {
                Self::Verify(verify::Args { targets, explain: Some(Explain::Evidence), ..Default::default() })
            }
            OldCommand::Policy(OldPolicyCommand::Check(args)) => Self::Verify(verify::Args { explain: Some(Explain::Policy), ..*args }),
            OldCommand::Policy(OldPolicyCommand::Tlog(args)) => Self::Export(ExportCommand::TlogPolicy(args)),
            OldCommand::Policy(OldPolicyCommand::Key(args)) => Self::Export(ExportCommand::LogKey(args)),
            OldCommand::Policy(OldPolicyCommand::Trust(command)) => Self::Trust(Box::new(trust::Args::of(command))),
            #[cfg(unix)]
            OldCommand::Admission(args) => Self::Gate(commands::gate::Args::of(commands::gate::Command::Admission(args))),
            OldCommand::Response(command) => Self::Incident(IncidentCommand::Response(command)),
            OldCommand::Bundle(args) => Self::Export(ExportCommand::Bundle(args)),
            OldCommand::Pack(args) => Self::Export(ExportCommand::Pack(args)),
            OldCommand::Log(command) => Self::Log(command),
        }
    }
}
