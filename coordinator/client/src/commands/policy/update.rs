//! `quorate trust update`: shows how the coordinator's members or Sigstore's trust roots differ from the user's, and takes them over after a yes.

use std::io::{self, IsTerminal as _};
use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use quorate_audit::write_file;
use quorate_report::text::visible;
use quorate_tally::{Policy, Taken};
use quorate_tlog::{TlogPolicy, TlogProof, VerifierKey};
use quorate_verify::Server;
use serde::Serialize;

use super::{init, roots};
use crate::input::settings;
use crate::output::answer::{Answer, say};
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::view::json_answer;

/// The warning if a threshold rises for earlier releases too.
const FOR_ALL: &str = "warning: earlier releases will need the new threshold too, and may become `pending`: to keep their verdicts, \
    a policy needs `[log]` and `version = 5` or later before it is updated";

/// The note if the coordinator trusts people whose advisories the user would miss.
const OTHER_SIGNERS: &str = "note: the coordinator trusts signers that your policy lacks, so their advisories and approvals do not count: \
    pass --people to review and adopt them";

/// `policy update`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Also adopt the coordinator's trusted signers
    #[arg(long)]
    people: bool,
    #[command(flatten)]
    sigstore: roots::Args,
    /// Change the policy without asking
    #[arg(short, long)]
    yes: bool,
}

/// The JSON answer.
#[derive(Serialize)]
struct UpdateView<'a> {
    changes: &'a [String],
    written: bool,
}

/// A new policy, with the words about it.
struct Update {
    new: Policy,
    changes: Vec<String>,
    /// The note if there are no changes.
    current: &'static str,
}

/// Exits with 3 if the policy differs and stays as it is.
pub(crate) async fn run(args: &Args, server: Option<&str>, path: Option<PathBuf>, format: Format) -> anyhow::Result<Answer> {
    let path = path.context("there is no home directory: pass --policy FILE")?;
    let reading = || format!("reading the policy `{}`", path.display());
    let own = Policy::parse(&std::fs::read(&path).and_then(quorate_lockfile::decode_exact).with_context(reading)?).with_context(reading)?;
    let Update { new, changes, current } = if args.sigstore.roots {
        of_roots(&args.sigstore, &own).await?
    } else {
        of_members(args, &settings::server(server)?, &own).await?
    };
    let mut shown: String = changes.iter().flat_map(|change| [change, "\n"]).collect();
    let asks = !changes.is_empty() && !args.yes && io::stdin().is_terminal();
    let written = !changes.is_empty() && (args.yes || (asks && agrees(&std::mem::take(&mut shown))?));
    if written {
        write_file(&std::fs::canonicalize(&path).with_context(reading)?, new.text().as_bytes())?;
    }
    let (exit, note) = match (changes.is_empty(), written) {
        (true, _) => (Exit::Met, current.to_owned()),
        (false, true) if args.sigstore.roots => (Exit::Met, format!("`{}` is updated: restart the node that uses it", path.display())),
        (false, true) => (Exit::Met, format!("`{}` is updated", path.display())),
        (false, false) => (Exit::NotEnoughEvidence, "nothing was changed: compare the new keys, and pass --yes to adopt them".to_owned()),
    };
    let stdout = match format {
        Format::Json => json_answer("policy update", exit, &UpdateView { changes: &changes, written }),
        Format::Human => shown,
    };
    if !args.sigstore.roots {
        init::warn_of_lone_operator(&new);
    }
    let has_grown = !new.enrolled().is_subset(own.enrolled()) && new.threshold() > own.threshold();
    if has_grown && new.joins().len() == own.joins().len() {
        say(FOR_ALL);
    }
    Ok(Answer { stdout, notes: vec![note], exit })
}

async fn of_members(args: &Args, server: &Server, own: &Policy) -> anyhow::Result<Update> {
    let (text, logged_at) = fetch(server, own).await?;
    let theirs = Policy::parse(&text).context("reading the coordinator's policy")?;
    let taken = if args.people { Taken::OperatorsAndPeople } else { Taken::Operators };
    let new = match logged_at {
        Some(index) => own.with_members_and_joins_of(&theirs, taken, index)?,
        None => own.with_members_of(&theirs, taken)?,
    };
    let trusted = init::signers(&new);
    if init::signers(&theirs).iter().any(|signer| trusted.iter().all(|own| own.get("key") != signer.get("key"))) {
        say(OTHER_SIGNERS);
    }
    let mut changes = differences(&members(own), &members(&new));
    changes.extend((own.threshold() != new.threshold()).then(|| format!("threshold {}, was {}", new.threshold(), own.threshold())));
    let joins = new.joins().iter().filter(|join| !own.joins().contains(join) && join.threshold < new.threshold());
    changes.extend(joins.map(|join| format!("threshold {} for results before log index {}", join.threshold, join.index)));
    // Several operators can join at one index.
    changes.dedup();
    changes.extend((own.version() != new.version()).then(|| format!("version {}, was {}", new.version(), own.version())));
    Ok(Update { new, changes, current: "your policy has the coordinator's members" })
}

async fn of_roots(args: &roots::Args, own: &Policy) -> anyhow::Result<Update> {
    let roots::Refreshed { policy, before, after } = roots::refresh(args, own).await?;
    Ok(Update { new: policy, changes: differences(&before, &after), current: "your trust roots are current" })
}

/// The coordinator's policy. If the own one names a log, it must stand in that log, and comes with its index there.
async fn fetch(server: &Server, own: &Policy) -> anyhow::Result<(String, Option<u64>)> {
    let Some(log) = own.log() else { return Ok((init::theirs(server).await?, None)) };
    let network = server.network().await?.context("this coordinator is too old to prove its policy: ask its owner to upgrade it")?;
    let proof = network.proof.as_ref().context("the coordinator's policy is not in its log yet: try again later")?;
    let (proof, key) = (TlogProof::parse(proof.as_bytes())?, log.key.parse::<VerifierKey>()?);
    proof.verify(&network.entry(), &key).context("the coordinator's policy is not in the log that your policy names")?;
    if let Some(witnesses) = &log.witnesses {
        let accepted = TlogPolicy::parse(witnesses.as_bytes())?.accept_of(&key, proof.checkpoint()).is_ok();
        ensure!(accepted, "your witnesses have not cosigned the coordinator's policy: try again later");
    }
    Ok((network.policy, Some(proof.inclusion().index)))
}

/// One line for each entry that goes or comes.
fn differences(before: &[String], after: &[String]) -> Vec<String> {
    let only = |sign, these: &[String], others: &[String]| -> Vec<String> {
        these.iter().filter(|entry| !others.contains(entry)).map(|entry| format!("{sign} {}", visible(entry))).collect()
    };
    [only('-', before, after), only('+', after, before)].concat()
}

fn members(policy: &Policy) -> Vec<String> {
    let operators = policy.voters().iter().map(|voter| format!("operator {} {}", voter.name, voter.operator));
    operators.chain(init::signers(policy).iter().map(|person| format!("person {person}"))).collect()
}

fn agrees(changes: &str) -> io::Result<bool> {
    eprint!("{changes}Apply these changes? [y/N] ");
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(["y", "yes"].contains(&answer.trim().to_lowercase().as_str()))
}
