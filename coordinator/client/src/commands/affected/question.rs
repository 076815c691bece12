//! A question of `affected` as it was typed, so that it can be asked again later.

use clap::parser::ValueSource;
use clap::{ArgMatches, Args as _, Command, FromArgMatches};
use quorate_audit::Moment;
use quorate_proto::Timestamp;

use super::args::Args;

/// The arguments of `affected`, and their text.
#[derive(Debug)]
pub(crate) struct Question {
    pub(crate) typed: Vec<String>,
    pub(crate) args: Args,
}

impl Question {
    /// Parses the text of a question.
    pub(crate) fn parse(typed: &[String]) -> Result<Self, clap::Error> {
        let command = Args::augment_args(Command::new("affected").no_binary_name(true));
        Self::from_arg_matches(&command.try_get_matches_from(typed)?)
    }

    /// The question as it was meant at this time: whenever it is asked again, `7d` stands for the same days.
    pub(crate) fn as_of(&self, time: Timestamp) -> Result<Self, clap::Error> {
        Self::parse(&self.typed.iter().map(|option| fixed(option, time)).collect::<Vec<_>>())
    }
}

fn fixed(option: &str, time: Timestamp) -> String {
    let (name, value) = option.split_once('=').unwrap_or((option, ""));
    match (name, value.parse::<Moment>()) {
        ("--since" | "--published-since", Ok(moment)) => format!("{name}={}", moment.since(time)),
        ("--until" | "--published-until", Ok(moment)) => format!("{name}={}", moment.until(time)),
        _ => option.to_owned(),
    }
}

/// The options that were typed, each in one text such as `--tool=gcc`. Those with a default are left out.
fn typed(matches: &ArgMatches) -> Vec<String> {
    let command = Args::augment_args(Command::new("affected"));
    let given = command.get_arguments().filter(|arg| matches.value_source(arg.get_id().as_str()) == Some(ValueSource::CommandLine));
    let texts = given.flat_map(|arg| {
        let values = matches.get_raw(arg.get_id().as_str()).into_iter().flatten().map(|value| value.to_string_lossy().into_owned());
        match arg.get_long().map(|name| format!("--{name}")) {
            Some(name) if arg.get_action().takes_values() => values.map(|value| format!("{name}={value}")).collect(),
            Some(name) => vec![name],
            None => values.collect::<Vec<_>>(),
        }
    });
    texts.collect()
}

impl FromArgMatches for Question {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self { typed: typed(matches), args: Args::from_arg_matches(matches)? })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl clap::Args for Question {
    fn augment_args(command: Command) -> Command {
        Args::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Args::augment_args_for_update(command)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_question_is_the_same_when_it_is_asked_again() {
        let typed = ["--tool=flit-core >=3.9,<3.11", "--since=7d"].map(str::to_owned);
        let question = Question::parse(&typed).expect("a question");
        assert_eq!(question.typed, typed);
        assert!(Question::parse(&[]).is_err());
    }

    #[test]
    fn a_span_before_now_becomes_a_fixed_time() {
        let typed = ["--tool=since=7d", "--since=7d", "--until=2026-02-01", "--published-since=12:00"].map(str::to_owned);
        let question = Question::parse(&typed).and_then(|question| question.as_of("2026-02-10T15:30:00Z".parse().expect("a time")));
        let question = question.expect("a question");
        let fixed = ["--since=2026-02-03T15:30:00Z", "--until=2026-02-01T23:59:59Z", "--published-since=2026-02-10T12:00:00Z"];
        assert!(fixed.iter().all(|option| question.typed.iter().any(|typed| typed == option)), "{:?}", question.typed);
        assert_eq!(question.as_of("2027-01-01T00:00:00Z".parse().expect("a time")).expect("a question").typed, question.typed);
    }
}
