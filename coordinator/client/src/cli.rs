//! Parses the command line: the global options, and a command in its current or an earlier spelling.

mod compat;
mod current;
mod forms;

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::{Args as _, FromArgMatches as _, Subcommand as _};

use crate::commands;
use crate::output::format::FormatName;
use compat::OldCommand;
pub(crate) use current::{Command, ExportCommand, IncidentCommand, LogCommand, ResponseCommand};

/// Heading of the options that every command has.
const GLOBAL: &str = "Global options";

/// Begins `quorate --help`.
const ABOUT: &str = "\
Checks whether published packages match their source.

In a Quorate network, independent operators rebuild new packages and sign the results. This program verifies their signatures, and counts \
their votes under your own policy.

To start without a network, run `quorate scan` in your project.";

/// Ends `quorate --help`.
const AFTER_HELP: &str = "\
Exit codes:
  0  pass: the policy is met, or nothing was found
  1  fail: the policy is violated, or something differs or is affected
  2  error: the arguments are wrong, or the command could not finish
  3  hold: a release needs a review, a cooldown or more evidence

Examples:
  quorate scan --since origin/main
  quorate verify --explain click==8.1.8
  quorate incident affected --tool 'flit-core>=3.9,<3.11'";

/// The parsed command line.
#[derive(Debug)]
pub(crate) struct Cli {
    pub(crate) command: Command,
    pub(crate) global: GlobalOptions,
    /// The arguments of the subcommand as clap has matched them. Unlike the fields, they tell which options the user has typed.
    pub(crate) typed: clap::ArgMatches,
}

#[derive(Debug, clap::Args)]
pub(crate) struct GlobalOptions {
    /// Output format
    #[arg(long, global = true, value_enum, default_value = "human", help_heading = GLOBAL)]
    pub(crate) format: FormatName,
    /// Policy file: the operators that you trust, and how many must agree [default: ~/.config/quorate/policy.toml]
    #[arg(long, global = true, value_name = "FILE", env = "QUORATE_POLICY", help_heading = GLOBAL)]
    pub(crate) policy: Option<PathBuf>,
    /// URL of the coordinator
    #[arg(long, visible_alias = "coordinator", global = true, value_name = "URL", env = "QUORATE_SERVER", help_heading = GLOBAL)]
    pub(crate) server: Option<String>,
}

/// Returns the definition of the command line, without the old spellings.
pub(crate) fn program() -> clap::Command {
    let program = Command::augment_subcommands(GlobalOptions::augment_args(clap::Command::new("quorate")));
    let program = program.version(env!("CARGO_PKG_VERSION")).about(ABOUT).after_help(AFTER_HELP);
    let program = program.subcommand_required(true).arg_required_else_help(true);
    forms::with_selectors(program).mut_subcommand("scan", commands::scan::with_help)
}

fn without_environment(program: clap::Command) -> clap::Command {
    let without = |command: clap::Command, option| command.mut_arg(option, |argument| argument.env(None::<&'static str>));
    ["policy", "server"].into_iter().fold(program, without)
}

impl Cli {
    /// Parses the command line.
    ///
    /// After an error it is parsed again without the environment, because clap would list the options that the environment provides as
    /// if they were missing. A scan continues with that result: it reads `QUORATE_POLICY` itself, and accepts an empty value.
    pub(crate) fn read() -> Self {
        let words: Vec<_> = std::env::args_os().collect();
        Self::parse(program(), &words).unwrap_or_else(|error| match Self::parse(without_environment(program()), &words) {
            // `--help` and `--version` come here as well.
            _ if !error.use_stderr() => error.exit(),
            Ok(cli) if !cli.command.uses_global_policy() => cli,
            Ok(_) => error.exit(),
            Err(clearer) => clearer.exit(),
        })
    }

    fn parse(program: clap::Command, words: &[OsString]) -> Result<Self, clap::Error> {
        let program = forms::selected_by(words).fold(OldCommand::add_to(program), |program, form| form.replace_in(program));
        let matches = program.try_get_matches_from(words)?;
        let (name, typed) = matches.subcommand().expect("a command is required");
        let command = match forms::selected_by(words).find(|form| form.command == name) {
            Some(form) => (form.parse)(typed)?,
            None if OldCommand::has_subcommand(name) => OldCommand::from_arg_matches(&matches)?.into(),
            None => Command::from_arg_matches(&matches)?,
        };
        Self { command, global: GlobalOptions::from_arg_matches(&matches)?, typed: typed.clone() }.checked()
    }

    /// The definition of `quorate scan`.
    pub(crate) fn scan_command() -> clap::Command {
        program().find_subcommand("scan").expect("scan is a command").clone()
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Words of the formats and the source code that a newcomer would misread. `docs/reference/results.md` says what to write instead.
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
        assert_eq!(private_words_in("--pack <FOLDER>  Judge the members, as `quorate incident vouch` does"), ["member", "judge", "folder"]);
        assert_has_no_private_word(&without_environment(OldCommand::add_to(program())));
    }

    fn parse(line: &str) -> Result<Cli, clap::Error> {
        let words: Vec<_> = ["quorate"].into_iter().chain(line.split(' ')).map(OsString::from).collect();
        Cli::parse(without_environment(program()), &words)
    }

    #[test]
    fn an_audit_takes_its_format_before_or_after_the_command() {
        for line in ["--format=sarif audit", "audit --format=sarif", "--format=sarif scan --verdicts-only"] {
            assert_eq!(parse(line).expect("valid").global.format, FormatName::Sarif);
        }
        let help = parse("scan --verdicts-only --help").expect_err("prints the help").to_string();
        assert!(help.contains("sarif") && help.contains("--ask-index") && !help.contains("html"), "{help}");
    }

    #[cfg(unix)]
    #[test]
    fn an_old_spelling_means_the_same_as_the_new_one() {
        for (old, new) in [
            ("audit uv.lock --min-age 7d", "scan uv.lock --min-age 7d --verdicts-only"),
            ("audit --image=registry.example/a:1", "scan --image=registry.example/a:1"),
            ("audit --installed pip", "scan --installed pip"),
            ("compare a b --html c", "diff --files a b --html c"),
            ("explain a==1", "verify --explain a==1"),
            ("policy check --bundle b", "verify --explain=policy --bundle b"),
            ("policy doctor", "trust doctor"),
            ("policy update", "trust update"),
            ("policy tlog", "export tlog-policy"),
            ("policy key -o k", "export log-key -o k"),
            ("bundle a==1 -o b", "export bundle a==1 -o b"),
            ("affected --tool a", "incident affected --tool a"),
            ("declare key k", "incident declare key k"),
            ("monitor --once", "log monitor --once"),
        ] {
            let [before, now] = [old, new].map(|line| format!("{:?}", parse(line).expect(line).command));
            assert_eq!(before, now);
        }
    }

    #[test]
    fn an_option_is_refused_where_it_would_be_ignored() {
        for line in
            ["scan --verdicts-only --rebuild", "scan --ask-index", "scan --require rebuilt --allow-unknown", "diff --files a b --all"]
        {
            assert!(parse(line).expect_err(line).use_stderr());
        }
        assert!(matches!(parse("scan -- --image").expect("names a file").command, Command::Scan(_)));
    }
}
