//! The command line: the global options, and the list of commands.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

use crate::commands;
use crate::output::format::FormatName;

/// Heading of the options that every command has.
const GLOBAL: &str = "Global options";

/// Begins `quorate --help`. Clap does not break lines, so all help texts fit into 100 columns as they are.
const ABOUT: &str = "\
Checks whether published packages match their source.

Start by running `quorate scan` in your project. It needs no server and no configuration.

Most other commands use a network of independent operators, who rebuild packages and sign
attestations. Those commands fetch the attestations from the network's coordinator, verify them,
and apply your own policy.";

/// Ends `quorate --help`.
const AFTER_HELP: &str = "\
Exit codes:
  0  pass: the policy is met, or nothing was found
  1  fail: the policy is violated, or a difference or an affected artifact was found
  2  error: the arguments are wrong, or the command could not finish
  3  hold: a release needs a review, a cooldown or more evidence

Examples:
  quorate scan
  quorate scan --since origin/main
  quorate verify click-8.1.8-py3-none-any.whl
  quorate explain click==8.1.8
  quorate affected --tool 'flit-core>=3.9,<3.11'";

/// The groups in which `quorate --help` lists the commands.
const GROUPS: [(&str, &[&str]); 3] = [
    (
        "Check",
        &[
            "scan",
            "init",
            "diff",
            "trust",
            "cache",
            "verify",
            "explain",
            "audit",
            "compare",
            "bundle",
            "pack",
            "gate",
            "admission",
            "policy",
        ],
    ),
    ("Respond", &["watch", "affected", "what-if", "incident", "order", "advise", "vouch", "declare", "import"]),
    ("Audit the transparency log", &["history", "monitor", "mirror"]),
];

/// The command line.
#[derive(Debug, Parser)]
#[command(name = "quorate", version, about = ABOUT, after_help = AFTER_HELP)]
#[command(mut_subcommand("scan", commands::scan::with_help))]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
    /// Output format
    #[arg(long, global = true, value_enum, default_value = "human", help_heading = GLOBAL)]
    pub(crate) format: FormatName,
    /// Policy file: the operators that you trust, and how many must agree
    /// [default: ~/.config/quorate/policy.toml]
    #[arg(long, global = true, value_name = "FILE", env = "QUORATE_POLICY", help_heading = GLOBAL, verbatim_doc_comment)]
    pub(crate) policy: Option<PathBuf>,
    /// URL of the coordinator
    #[arg(long, visible_alias = "coordinator", global = true, value_name = "URL", env = "QUORATE_SERVER", help_heading = GLOBAL)]
    pub(crate) server: Option<String>,
    /// The arguments of the subcommand as clap has matched them. Unlike the fields, they tell which options the user has typed.
    #[arg(skip)]
    pub(crate) typed: clap::ArgMatches,
}

impl Cli {
    /// Parses the command line.
    ///
    /// After an error it is parsed again without the environment, because clap would list the options that the environment provides as
    /// if they were missing. A scan continues with that result: it reads `QUORATE_POLICY` itself, and accepts an empty value.
    pub(crate) fn read() -> Self {
        let parse = |command| {
            let matches = with_groups(command).try_get_matches()?;
            let typed = matches.subcommand().map(|(_, typed)| typed.clone()).unwrap_or_default();
            Self { typed, ..Self::from_arg_matches(&matches)? }.checked()
        };
        parse(Self::command()).unwrap_or_else(|error| match parse(Self::without_environment()) {
            // `--help` and `--version` come here as well.
            _ if !error.use_stderr() => error.exit(),
            Ok(cli)
                if matches!(
                    cli.command,
                    Command::Scan(_) | Command::Init(_) | Command::Diff(_) | Command::Trust(_) | Command::Cache(_)
                ) =>
            {
                cli
            }
            Ok(_) => error.exit(),
            Err(clearer) => clearer.exit(),
        })
    }

    fn without_environment() -> clap::Command {
        let without = |command: clap::Command, option| command.mut_arg(option, |argument| argument.env(None::<&'static str>));
        ["policy", "server"].into_iter().fold(Self::command(), without)
    }

    /// The definition of `quorate scan`.
    pub(crate) fn scan_command() -> clap::Command {
        Self::command().find_subcommand("scan").expect("scan is a command").clone()
    }

    /// Refuses a conflict with a value, which clap cannot declare.
    fn checked(self) -> Result<Self, clap::Error> {
        match &self.command {
            Command::Audit(args) if args.options.since.is_some() && args.options.files.iter().any(|path| path == Path::new("-")) => {
                Err(clap::Error::raw(clap::error::ErrorKind::ArgumentConflict, "the argument '--since <REF>' cannot be used with '-'\n"))
            }
            _ => Ok(self),
        }
    }
}

/// The commands. Each is also listed in [`GROUPS`].
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Compare your project's packages with their source (start here; needs no server)
    Scan(Box<commands::scan::Args>),
    /// Write the settings and the CI workflow that check this project
    Init(commands::init::Args),
    /// Show what changed between two releases, and where each change comes from
    Diff(Box<commands::diff::Args>),
    /// Let `scan` use the rebuilds that other teams publish
    Trust(Box<commands::trust::Args>),
    /// Show or clear the cache of `scan` and `diff`
    Cache(commands::cache::Args),
    /// Decide whether a file or package passes, is held or fails under your policy
    Verify(commands::verify::Args),
    /// Show the reasons for a decision, the code to review, and each operator's finding
    Explain(commands::explain::Args),
    /// Check lock files, images or installed packages against a network's verdicts
    Audit(commands::audit::Args),
    /// Save a verdict with its evidence, to verify it later without a server
    Bundle(commands::bundle::Args),
    /// Create an offline verdict database, to check projects without a server
    Pack(commands::pack::Args),
    /// Run a proxy that lets package clients install only what your policy allows
    #[cfg(unix)]
    Gate(commands::gate::Args),
    /// Run a Kubernetes webhook that admits only the images that your policy allows
    #[cfg(unix)]
    Admission(commands::admission::Args),
    /// Find the artifacts that an incident affects, by build tool, source, operator or time
    #[command(after_help = "`--format` also takes csv, markdown, osv, openvex and cyclonedx.")]
    Affected(commands::affected::args::Args),
    /// Show from the transparency log how the verdicts on a package or file changed
    History(commands::history::Args),
    /// Sign one advisory for all artifacts that match the criteria of `affected`
    Advise(commands::advise::Args),
    /// Sign an approval of a finding that you have reviewed, also for later releases
    Vouch(commands::vouch::Args),
    /// Ask nodes to rebuild artifacts now
    Order(commands::order::Args),
    /// Collect an incident's report and its proofs in one directory
    Incident(commands::incident::Args),
    /// Print new verdicts as the network reaches them
    Watch(commands::watch::Args),
    /// Audit the transparency log, and detect a split view
    Monitor(commands::monitor::Args),
    /// Copy the transparency log to a directory, or check such a copy
    Mirror(commands::mirror::Args),
    /// Compare two files, such as a published one and a rebuilt one
    Compare(commands::compare::Args),
    /// Create, update, inspect or export your policy
    #[command(subcommand)]
    Policy(commands::policy::PolicyCommand),
    /// Show what would change without an operator, or under another policy
    WhatIf(commands::what_if::Args),
    /// Sign and publish an advisory, an approval, a revocation or a retraction
    #[command(subcommand)]
    Declare(commands::declare::args::Declare),
    /// Import attestations from outside rebuilders into the transparency log
    Import(commands::import::Args),
}

/// Lists the commands of the help in [`GROUPS`]. Clap has only one list, so that is hidden. Man pages and completions are made without this.
fn with_groups(program: clap::Command) -> clap::Command {
    let (header, literal) = (program.get_styles().get_header(), program.get_styles().get_literal());
    let mut template = format!("{{about}}\n\n{{usage-heading}} {{usage}}\n\n{header}Commands:{header:#}");
    for (title, names) in GROUPS {
        let _ = writeln!(template, "\n {header}{title}{header:#}");
        for command in names.iter().filter_map(|name| program.find_subcommand(name)) {
            let _ = writeln!(template, "  {literal}{:<11}{literal:#}{}", command.get_name(), command.get_about().unwrap_or_default());
        }
    }
    let program = program.help_template(template + "\n{all-args}{after-help}");
    program.override_usage("quorate [OPTIONS] <COMMAND>").mut_subcommands(|command| command.hide(true))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Words of the formats and the source code that a newcomer would misread. `docs/reference/glossary.md` says what to write instead.
    const PRIVATE_WORDS: &str = "member, account, track record, departure, notable, downgraded, as usual, apart, predecessor, accuse, \
        accused, condemned, the log, assist, packer, pack, order, drill, grade, vouch, vouches, person, people, receiver, forge, thief, \
        judge, look at, address, addresses, login, folder, bill of materials, bills of materials, alarm, heard";

    /// Returns the words of a help text in lower case, without the names of commands, options and files.
    fn prose(help: &str) -> String {
        let is_command_line = |line: &&str| line.trim_start().trim_start_matches("Usage: ").starts_with("quorate ");
        let text = help.lines().filter(|line| !is_command_line(line)).collect::<Vec<_>>().join(" ").to_lowercase();
        let words = text.split('`').step_by(2).flat_map(str::split_whitespace).filter(|word| !word.starts_with('-'));
        let words: Vec<_> = words.map(|word| word.trim_end_matches("'s").trim_matches(|c: char| !c.is_alphanumeric())).collect();
        format!(" {} ", words.join(" "))
    }

    fn private_words_in(help: &str) -> Vec<&'static str> {
        let prose = prose(help);
        PRIVATE_WORDS.split(", ").filter(|word| prose.contains(&format!(" {word} ")) || prose.contains(&format!(" {word}s "))).collect()
    }

    fn assert_has_no_private_word(command: &clap::Command) {
        // Each subcommand's description is checked in its own help, where its name does not precede it.
        let mut alone = command.clone().mut_subcommands(|inner| inner.hide(true)).override_usage("quorate COMMAND");
        for help in
            [alone.render_help().to_string(), alone.render_long_help().to_string(), command.get_about().unwrap_or_default().to_string()]
        {
            assert_eq!(private_words_in(&help), [""; 0], "in the help of `{}`:\n{help}", command.get_name());
        }
        command.get_subcommands().for_each(assert_has_no_private_word);
    }

    #[test]
    fn no_help_text_uses_a_private_word() {
        assert_eq!(private_words_in("--pack <FOLDER>  Judge the members, as `quorate vouch` does"), ["member", "judge", "folder"]);
        assert_has_no_private_word(&Cli::without_environment());
    }

    #[test]
    fn an_audit_takes_its_format_before_or_after_the_command() {
        for line in [["quorate", "--format=sarif", "audit"], ["quorate", "audit", "--format=sarif"]] {
            assert_eq!(Cli::try_parse_from(line).expect("valid").format, FormatName::Sarif);
        }
        let help = Cli::try_parse_from(["quorate", "audit", "--help"]).expect_err("prints the help").to_string();
        assert!(help.contains("human, json, sarif, junit, markdown or csv") && !help.contains("html"), "{help}");
    }

    #[test]
    fn every_command_is_in_exactly_one_group() {
        let program = Cli::command();
        let mut commands: Vec<_> = program.get_subcommands().map(clap::Command::get_name).collect();
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        grouped.retain(|name| cfg!(unix) || !["gate", "admission"].contains(name));
        commands.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, commands);
    }
}
