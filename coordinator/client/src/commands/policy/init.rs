//! `quorate trust init`: writes a first policy with comments, from a coordinator's policy or from a list of operators.
//!
//! A coordinator's policy is taken over with all of its rules, and raised to version 6 if it is older. Its owner could have put
//! anybody into it: the comments ask the user to compare the keys.

use std::fmt::Write as _;
use std::path::PathBuf;

use anyhow::{Context as _, bail, ensure};
use quorate_audit::write_file;
use quorate_proto::key::KeyError;
use quorate_proto::{Digest, OperatorId};
use quorate_report::text::{count, visible};
use quorate_tally::Policy;
use quorate_tally::policy::GateRules;
use quorate_tlog::VerifierKey;
use quorate_verify::Server;
use serde::Serialize;

use crate::input::settings;
use crate::output::answer::{Answer, say};
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::render::line;
use crate::output::view::json_answer;

/// The version of new policies. They have no cooldowns, which would need version 7, so earlier programs can read them.
const VERSION: u32 = 6;

/// Explains the first keys. `SOURCE` is replaced.
const HEAD: &str = "\
# Whose results count, and how many operators must agree. SOURCE
# Compare each key with the one that its operator publishes, and remove whoever you do not trust.
# `quorate trust doctor` then says who could fool this policy. Unknown keys are refused, so no typing error goes unnoticed.
";

/// What a user may want next.
const TAIL: &str = "
# More rules, each switched on by removing its `# `. All keys: docs/reference/settings.md.
#
# [states]                    # releases that too few operators have rebuilt so far pass with a warning
# pending = \"warn\"
# unverified = \"warn\"         # so do files that nobody can tie to public source, such as compiled wheels
#
# [[advisory]]                # a file or package that must not be used
# id = \"TEAM-1\"
# package = \"pkg:pypi/example@1.2.3\"
# reason = \"why\"
";

/// The same for a policy without a log.
const NO_LOG: &str = "\
#
# [log]                       # every verdict must stand in this log
# origin = \"log.example/name\"
# key = \"the line that the log's operator publishes\"
";

/// `policy init`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Trust this operator instead of the coordinator's. Can be repeated
    #[arg(long, value_name = "NAME=KEY", value_parser = named_key)]
    pub(crate) operator: Vec<(String, OperatorId)>,
    /// Write to this file [default: that of --policy, else the usual one]
    #[arg(short, long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
}

/// The JSON answer.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct InitView {
    written: String,
    policy: Digest,
    operators: usize,
    threshold: usize,
}

/// Writes the policy. An existing file is left as it is.
pub(crate) async fn run(args: &Args, server: Option<&str>, usual: Option<PathBuf>, format: Format) -> anyhow::Result<Answer> {
    let path = args.output.clone().or(usual).context("there is no home directory: pass --output FILE")?;
    ensure!(!path.exists(), "`{}` exists already: remove it, or pass --output FILE", path.display());
    let text = if args.operator.is_empty() { of_coordinator(&settings::server(server)?).await? } else { of_operators(&args.operator) };
    let policy = Policy::parse(&text).context("the new policy would not be valid")?;
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    folder.map_or(Ok(()), std::fs::create_dir_all).with_context(|| format!("creating the directory of `{}`", path.display()))?;
    write_file(&path, text.as_bytes())?;
    let (operators, threshold, written) = (policy.voters().len(), policy.threshold(), path.display().to_string());
    let stdout = match format {
        Format::Json => json_answer("policy init", Exit::Met, &InitView { written, policy: policy.digest(), operators, threshold }),
        Format::Human => {
            let mut text = format!("{threshold} of {} must agree\n", count(policy.size(), "member"));
            for voter in policy.voters() {
                key_lines(&mut text, "operator", &voter.name, &voter.operator.to_string());
            }
            for signer in signers(&policy) {
                key_lines(&mut text, "signer", &describe_signer(&signer), text_of(&signer, "key"));
            }
            if let Some(log) = policy.log() {
                key_lines(&mut text, "log", &log.origin, &log.key);
            }
            line(&mut text, "written", &written);
            text
        }
    };
    warn_of_lone_operator(&policy);
    let notes = vec!["compare each key with the one that its operator publishes, before you rely on this policy".to_owned()];
    Ok(Answer { stdout, notes, exit: Exit::Met })
}

pub(super) fn warn_of_lone_operator(policy: &Policy) {
    if policy.threshold() == 1 {
        say("warning: the threshold is 1, so a single operator decides every verdict: once the network has a higher one, run \
             `quorate trust update`");
    }
}

/// Returns the policy's `[[person]]` tables.
pub(super) fn signers(policy: &Policy) -> Vec<toml::Value> {
    let keys: toml::Table = policy.text().parse().unwrap_or_default();
    keys.get("person").and_then(toml::Value::as_array).cloned().unwrap_or_default()
}

/// Adds the owner of a key, and below it the key, which would not fit beside it in 80 columns.
fn key_lines(text: &mut String, role: &str, owner: &str, key: &str) {
    line(text, role, &visible(owner));
    let _ = writeln!(text, "    {}", visible(key));
}

fn text_of<'a>(signer: &'a toml::Value, key: &str) -> &'a str {
    signer.get(key).and_then(toml::Value::as_str).unwrap_or_default()
}

fn describe_signer(signer: &toml::Value) -> String {
    let list = |key: &str| Some(signer.get(key)?.as_array()?.iter().filter_map(toml::Value::as_str).collect::<Vec<_>>().join(", "));
    let scope = list("packages").map_or_default(|packages| format!(" for {packages}"));
    format!("{}, who may: {}{scope}", text_of(signer, "name"), list("may").unwrap_or_default())
}

/// The text of the coordinator's policy.
pub(super) async fn theirs(server: &Server) -> anyhow::Result<String> {
    let bytes = server.policy().await?.context("the coordinator shows no policy")?;
    let text = String::from_utf8(bytes).context("reading the coordinator's policy")?;
    // An invisible or reordering character could make a line look like another one.
    if let Some(hidden) = text.lines().find(|line| visible(&line.replace('\t', " ")) != line.replace('\t', " ")) {
        bail!("the coordinator's policy has hidden characters: {}", visible(hidden));
    }
    Ok(text)
}

async fn of_coordinator(server: &Server) -> anyhow::Result<String> {
    let text = theirs(server).await?;
    let theirs = Policy::parse(&text).context("the new policy would not be valid")?;
    let text = if theirs.version() < VERSION { raised(&text, theirs.version()) } else { text };
    let text = if theirs.gate().verified_wait_hours.is_none() { with_verified_wait(&text) } else { text };
    let (log, tail) = match (theirs.log(), server.network().await?) {
        (Some(_), _) => (String::new(), ""),
        (None, None) => (String::new(), NO_LOG),
        (None, Some(network)) => {
            let key: VerifierKey = network.log.parse().context("reading the key of the coordinator's log")?;
            let [origin, key] = [key.name().to_string(), key.to_string()].map(toml::Value::from);
            (format!("\n# Every verdict must stand in this log. Compare its key too.\n[log]\norigin = {origin}\nkey = {key}\n"), "")
        }
    };
    Ok(format!("{}\n{text}{log}{TAIL}{tail}", HEAD.replace("SOURCE", "Taken over from a coordinator.")))
}

/// Replaces the line with a policy's version.
fn raised(text: &str, from: u32) -> String {
    let mut lines: Vec<_> = text.lines().map(str::to_owned).collect();
    let is_version = |line: &&mut String| line.split_once('=').is_some_and(|(key, _)| key.trim().trim_matches(['"', '\'']) == "version");
    if let Some(line) = lines.iter_mut().find(is_version) {
        let lacks = if from < 5 { "by default accepts a file that matches only its own upload" } else { "passes a verified file at once" };
        *line = format!("# The coordinator has version {from}, which {lacks}.\nversion = {VERSION}");
    }
    lines.join("\n") + "\n"
}

/// Adds the section `[gate]` of a new policy, or its keys to the section that is there. An inline table stays as it is.
fn with_verified_wait(text: &str) -> String {
    let appended = format!("{text}\n{}", GateRules::NEW_SECTION);
    let inserted = text.replacen("\n[gate]", &format!("\n{}", GateRules::NEW_SECTION.trim_end()), 1);
    [appended, inserted].into_iter().find(|text| Policy::parse(text).is_ok()).unwrap_or_else(|| text.to_owned())
}

/// A policy for these operators, of whom more than half must agree.
fn of_operators(operators: &[(String, OperatorId)]) -> String {
    let mut text = HEAD.replace(" SOURCE", "");
    let threshold = operators.len() / 2 + 1;
    let _ = write!(
        text,
        "\nversion = {VERSION}\nthreshold = {threshold}                 # more than half, so that no two groups can both decide\n"
    );
    for (name, key) in operators {
        let _ = write!(text, "\n[[operator]]\nname = {name:?}\nkey = \"{key}\"\n");
    }
    text + "\n" + GateRules::NEW_SECTION + TAIL + NO_LOG
}

fn named_key(text: &str) -> Result<(String, OperatorId), String> {
    let (name, key) = text.split_once('=').ok_or("expected the operator's name, `=` and its key")?;
    Ok((name.to_owned(), key.parse().map_err(|error: KeyError| error.to_string())?))
}
