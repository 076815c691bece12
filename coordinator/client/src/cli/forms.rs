//! The second forms of `scan` and `diff`, which an option selects and which have options of their own.
//!
//! Clap has one set of options for each command. So the form is chosen before parsing, and replaces the command's definition. Its help then
//! lists only the options that apply, and any other option is refused.

use std::ffi::OsString;

use clap::{Arg, ArgAction, ArgMatches, Args as _, FromArgMatches as _};

use super::current::Command;
use crate::commands::{audit, compare};

pub(super) struct Form {
    /// The name of the command.
    pub(super) command: &'static str,
    about: &'static str,
    usage: &'static str,
    /// Returns the options that select the form. The first is a flag that does nothing else, and the form defines the others itself.
    selectors: fn() -> Vec<Arg>,
    add_options: fn(clap::Command) -> clap::Command,
    pub(super) parse: fn(&ArgMatches) -> Result<Command, clap::Error>,
}

static FORMS: [Form; 2] = [
    Form {
        command: "scan",
        about: "Check lock files, images or installed packages against a network's verdicts alone. This form compares nothing with its \
                source, does not ask OSV, and reads neither `quorate.toml` nor `.quorate-accepted`",
        usage: "quorate scan --verdicts-only [OPTIONS] [PATH]...\n       quorate scan --image <REF> [OPTIONS]",
        selectors: || {
            vec![
                flag("verdicts-only", "Use only the network's verdicts; add --help for the options of this form"),
                #[cfg(unix)]
                option("image", "Check a container image against the network").value_name("REF"),
                option("installed", "Check installed packages against the network").value_name("pip|npm|dpkg"),
            ]
        },
        add_options: audit::Args::augment_args,
        parse: |typed| Box::from_arg_matches(typed).map(Command::Audit),
    },
    Form {
        command: "diff",
        about: "Compare two files, such as a published one and a rebuilt one",
        usage: "quorate diff --files [OPTIONS] <A> <B>",
        selectors: || vec![flag("files", "Compare two files on disk; add --help for the options of this form")],
        add_options: compare::Args::augment_args,
        parse: |typed| compare::Args::from_arg_matches(typed).map(Command::Compare),
    },
];

fn option(name: &'static str, help: &'static str) -> Arg {
    Arg::new(name).long(name).help(help).help_heading(None::<&str>)
}

fn flag(name: &'static str, help: &'static str) -> Arg {
    option(name, help).action(ArgAction::SetTrue)
}

/// Adds the selecting options to the usual form of each command, so that its help and the completions list them.
pub(super) fn with_selectors(program: clap::Command) -> clap::Command {
    FORMS.iter().fold(program, |program, form| program.mut_subcommand(form.command, |usual| usual.args((form.selectors)())))
}

/// Returns the forms of which a selecting option is among the `words` of the command line.
pub(super) fn selected_by(words: &[OsString]) -> impl Iterator<Item = &'static Form> {
    let is_typed = move |selector: &Arg| {
        let mut options = words.iter().map(|word| word.to_string_lossy()).take_while(|word| word != "--");
        options.any(|word| word.strip_prefix("--").and_then(|rest| rest.split('=').next()) == selector.get_long())
    };
    FORMS.iter().filter(move |form| (form.selectors)().iter().any(is_typed))
}

impl Form {
    /// Replaces the usual form of the command in `program`.
    pub(super) fn replace_in(&self, program: clap::Command) -> clap::Command {
        let command = (self.add_options)(clap::Command::new(self.command)).arg((self.selectors)().remove(0).hide(true));
        program.mut_subcommand(self.command, |_| command.about(self.about).override_usage(self.usage))
    }
}
