//! The command `quorate-coordinator volunteer`: lets strangers help without a vote, shows their records, and promotes or removes them.

use std::io::{self, Write};
use std::time::SystemTime;

use anyhow::Context as _;
use quorate_manual::say;
use quorate_proto::Timestamp;
use quorate_report::text::visible;
use quorate_tally::Policy;

use super::config_file::{Location, load};
use super::invite::public_address;
use crate::members::joining::enrol;
use crate::members::volunteers::{self, Credit, Volunteer};
use crate::store::PolicyText;
use crate::store::state::{InForce, State};

/// The options of `volunteer`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    location: Location,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Let anybody join as a volunteer, and print the command for that.
    Allow {
        /// The coordinator's public URL. Default: `address` in the configuration, else `listen`.
        #[arg(long)]
        address: Option<String>,
    },
    /// Take no new volunteers. The present ones continue.
    Close,
    /// List the volunteers with their records.
    List,
    /// Show one volunteer's key, record and confirmed findings.
    Show {
        /// The volunteer's name or key.
        volunteer: String,
    },
    /// Give a volunteer a vote. Its node follows by itself, and earlier verdicts keep their threshold.
    Promote {
        /// The volunteer's name or key.
        volunteer: String,
    },
    /// Remove a volunteer with its record and its open calls.
    Remove {
        /// The volunteer's name or key.
        volunteer: String,
    },
}

/// Runs the command. The coordinator may be running.
pub fn run(Arguments { command, location }: &Arguments) -> anyhow::Result<()> {
    let config = load(&location.config()?)?;
    let state = config.state()?;
    let in_force = InForce::new(&config.policy, state.clone());
    let policy = || {
        let reading = || format!("reading the policy `{}`", in_force.place().display());
        anyhow::Ok(PolicyText::parse(in_force.read().with_context(reading)?).with_context(reading)?.policy)
    };
    let (mut out, now) = (io::stdout().lock(), Timestamp::from(SystemTime::now()));
    match command {
        Command::Allow { address } => {
            let address = public_address(&config, address.as_ref())?;
            volunteers::set_open(&state, true).context("storing the setting")?;
            say!("anybody can now join as a volunteer, who has no vote. You can publish this command:");
            writeln!(out, "quorate-node setup --volunteer {address}")?;
        }
        Command::Close => {
            volunteers::set_open(&state, false).context("storing the setting")?;
            writeln!(out, "no new volunteer can join")?;
        }
        Command::List => list(&mut out, &state, policy().ok().as_ref(), now)?,
        Command::Show { volunteer } => show(&mut out, &find(&state, volunteer)?, policy().ok().as_ref(), now)?,
        Command::Promote { volunteer } => {
            let Volunteer { name, operator, report, .. } = find(&state, volunteer)?;
            let longer = enrol(&in_force, &policy()?, &name, operator)?;
            writeln!(out, "promoted `{name}` ({operator}): new releases need {} of {} operators", longer.threshold(), longer.size())?;
            if report.is_some_and(|report| report.is_working(now)) {
                say!("Its node begins to vote within a minute.");
            } else {
                say!("warning: its node is not working now, but it counts towards the majority: `/readyz` says whether a quorum is left");
            }
            say!("`quorate-coordinator remove {name}` makes it a volunteer again.");
        }
        Command::Remove { volunteer } => {
            let Volunteer { name, operator, .. } = find(&state, volunteer)?;
            let has_vote = policy()?.enrolled().contains(&operator);
            anyhow::ensure!(!has_vote, "`{name}` was promoted: first take its vote away with `quorate-coordinator remove {name}`");
            volunteers::remove(&state, operator).context("removing the volunteer")?;
            writeln!(out, "removed `{name}`")?;
            if volunteers::is_open(&state)? {
                say!("It can join again as a newcomer, unless you run `quorate-coordinator volunteer close`.");
            }
        }
    }
    Ok(())
}

fn find(state: &State, wanted: &str) -> anyhow::Result<Volunteer> {
    let mut all = volunteers::all(state).context("reading the volunteers")?.into_iter();
    all.find(|volunteer| volunteer.name == wanted || volunteer.operator.to_string() == wanted)
        .with_context(|| format!("there is no volunteer `{wanted}`: `quorate-coordinator volunteer list` shows all"))
}

fn standing(volunteer: &Volunteer, policy: Option<&Policy>, now: Timestamp) -> &'static str {
    if policy.is_some_and(|policy| policy.enrolled().contains(&volunteer.operator)) {
        "promoted"
    } else if volunteer.is_new(now) {
        "new"
    } else {
        "established"
    }
}

fn last_report(volunteer: &Volunteer) -> String {
    volunteer.report.as_ref().map_or_else(|| "never".to_owned(), |report| report.received_at.to_minute())
}

fn list(out: &mut impl Write, state: &State, policy: Option<&Policy>, now: Timestamp) -> anyhow::Result<()> {
    let all = volunteers::all(state).context("reading the volunteers")?;
    if all.is_empty() {
        let remedy = if volunteers::is_open(state)? { "" } else { ": `quorate-coordinator volunteer allow` lets them join" };
        say!("this network has no volunteers{remedy}");
        return Ok(());
    }
    let width = all.iter().map(|volunteer| volunteer.name.len()).max().unwrap_or_default().max("NAME".len());
    writeln!(out, "{:width$}  {:11}  RESULTS  CONFIRMED  UNCONFIRMED  LAST REPORT", "NAME", "STANDING")?;
    for volunteer in &all {
        let Volunteer { name, credit: Credit { results, confirmed, .. }, unconfirmed, .. } = volunteer;
        let (standing, last) = (standing(volunteer, policy, now), last_report(volunteer));
        writeln!(out, "{name:width$}  {standing:11}  {results:7}  {confirmed:9}  {unconfirmed:11}  {last}")?;
    }
    Ok(())
}

fn show(out: &mut impl Write, volunteer: &Volunteer, policy: Option<&Policy>, now: Timestamp) -> io::Result<()> {
    let Volunteer { name, operator, joined_at, credit, unconfirmed, declined, .. } = volunteer;
    writeln!(out, "name         {name} ({})", standing(volunteer, policy, now))?;
    writeln!(out, "key          {operator}")?;
    writeln!(out, "joined       {}", joined_at.to_minute())?;
    writeln!(out, "last report  {}", last_report(volunteer))?;
    writeln!(out, "results      {}, of which {} matched, by its own word", credit.results, credit.matches)?;
    writeln!(
        out,
        "mismatches   {} confirmed by the voters, {unconfirmed} not confirmed, {declined} beyond the allowance",
        credit.confirmed
    )?;
    for file in &credit.findings {
        writeln!(out, "found        {}", visible(&format!("{}  {}", file.slot.package, file.slot.file)))?;
    }
    let state = volunteer.report.iter().flat_map(|report| report.state.stopped.iter().chain(&report.state.declined));
    state.into_iter().try_for_each(|text| writeln!(out, "reports      {}", visible(text)))
}
