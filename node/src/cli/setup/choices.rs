//! What the person decides about a new node: by options, or by answers in a terminal.

use std::io::{self, BufRead, IsTerminal as _};

use anyhow::{Context as _, bail, ensure};
use quorate_proto::PackageType;
use quorate_proto::invitation::{Invitation, is_plain_name};
use quorate_registries::npm::change_feed;
use quorate_scan::settings::sources::Stated;
use url::Url;

use super::Args;
use super::allowed::{self, Allowed};
use super::places::Places;

/// What a volunteer samples unless it chooses. Maven Central blocks heavy users, and Debian's builds need further privileges.
const OF_VOLUNTEERS: [PackageType; 4] = [PackageType::Pypi, PackageType::Npm, PackageType::Cargo, PackageType::Golang];

const REQUESTS_QUESTION: &str = "During an incident, the signers in the network's policy can request rebuilds of\n\
    any public release. If you decline, each new signer needs a restart of this node.\n\
    Follow the network's rebuild requests? [Y/n]";

const TOKEN_QUESTION: &str = "GitHub refuses some anonymous downloads, so the node works better with a token.\n\
    Create one without any permission at https://github.com/settings/personal-access-tokens/new\n\
    Token for GitHub, which is not shown, or nothing to go without:";

pub(super) struct Choices {
    pub(super) name: String,
    pub(super) allowed: Allowed,
    pub(super) follows_requests: bool,
    pub(super) npm_feed: Option<Url>,
    pub(super) github_token: Option<String>,
}

impl Args {
    pub(super) fn may_ask(&self) -> bool {
        !self.yes && io::stdin().is_terminal()
    }
}

impl Choices {
    pub(super) fn make(places: &Places, args: &Args, invitation: Option<&Invitation>, stated: &Stated) -> anyhow::Result<Self> {
        let name = name(places, args, invitation)?;
        let asks_voter = args.may_ask() && invitation.is_some() && args.volunteer.is_none();
        let allowed = match &args.allow_registries {
            Some(given) => given.clone(),
            None if args.volunteer.is_some() => Allowed::of(OF_VOLUNTEERS.into()),
            None if asks_voter => ask(allowed::QUESTION, |answer| answer.unwrap_or_default().parse().map_err(anyhow::Error::msg))?,
            None => Allowed::default(),
        };
        let follows_requests = args.follow_requests || (asks_voter && agrees(REQUESTS_QUESTION)?);
        // A node without a network has nobody else to name the feed.
        let watches_npm = args.watch.iter().any(|package| package.kind() == Some(PackageType::Npm));
        let may_need_feed = invitation.is_none() || watches_npm || (asks_voter && allowed.has(PackageType::Npm));
        let question =
            format!("URL of npm's change feed, {} (or nothing, to use the network's feed or to poll):", change_feed::DESCRIPTION);
        let parse_feed = |address: Option<&str>| Ok(address.map(change_feed::parse).transpose()?);
        let npm_feed = match args.npm_feed.as_deref() {
            None if args.may_ask() && may_need_feed => ask(&question, parse_feed)?,
            given => parse_feed(given)?,
        };
        let may_need_token = args.may_ask() && stated.tokens.is_empty() && args.git_mirror.is_empty();
        let github_token = if may_need_token { ask_for_secret(TOKEN_QUESTION)? } else { None };
        Ok(Self { name, allowed, follows_requests, npm_feed, github_token })
    }
}

/// The operator's name: as given, as invited, as at the first attempt, or as the person answers.
pub(super) fn name(places: &Places, args: &Args, invitation: Option<&Invitation>) -> anyhow::Result<String> {
    let known = args.name.clone().or_else(|| invitation?.name.clone());
    match (known, places.names().as_slice()) {
        (Some(name), _) => checked_name(&name),
        (None, [name]) => checked_name(name),
        (None, _) if args.may_ask() => {
            ask("Your public name, such as that of your organisation:", |name| checked_name(name.unwrap_or_default()))
        }
        (None, _) => bail!("the operator has no name: pass --name NAME"),
    }
}

fn checked_name(name: &str) -> anyhow::Result<String> {
    ensure!(is_plain_name(name), "name `{name}`: expected 1 to 64 letters, digits, `-`, `_` and `.`");
    Ok(name.to_owned())
}

/// Asks a question until `parse` accepts the answer. An empty answer is `None`, but the end of the input is no answer.
pub(super) fn ask<T>(question: &str, parse: impl Fn(Option<&str>) -> anyhow::Result<T>) -> anyhow::Result<T> {
    ask_from(io::stdin().lock(), question, parse)
}

fn ask_from<T>(mut input: impl BufRead, question: &str, parse: impl Fn(Option<&str>) -> anyhow::Result<T>) -> anyhow::Result<T> {
    loop {
        eprint!("{question} ");
        let mut answer = String::new();
        ensure!(input.read_line(&mut answer).context("reading the answer")? > 0, "the input has ended without an answer");
        match parse(Some(answer.trim()).filter(|answer| !answer.is_empty())) {
            Ok(value) => return Ok(value),
            Err(error) => eprintln!("{error:#}"),
        }
    }
}

fn agrees(question: &str) -> anyhow::Result<bool> {
    ask(question, |answer| match answer.map(str::to_lowercase).as_deref() {
        None | Some("y" | "yes") => Ok(true),
        Some("n" | "no") => Ok(false),
        Some(_) => bail!("answer `y` or `n`"),
    })
}

fn ask_for_secret(question: &str) -> anyhow::Result<Option<String>> {
    eprint!("{question} ");
    let answer = console::Term::stderr().read_secure_line().context("reading the answer")?;
    let answer = answer.trim();
    ensure!(answer.chars().all(|c| c.is_ascii_graphic()), "a token has only visible ASCII characters: copy it again");
    Ok(Some(answer.to_owned()).filter(|answer| !answer.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_answer_repeats_the_question_and_the_end_of_the_input_is_no_consent() {
        let name = |typed: &str| ask_from(typed.as_bytes(), "Name:", |name| checked_name(name.unwrap_or_default())).ok();
        assert_eq!(name("two words\n\n acme \nother\n").as_deref(), Some("acme"));
        assert!(ask_from(io::empty(), "Agree?", |_| Ok(true)).is_err());
    }
}
