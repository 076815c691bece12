//! The command `quorate-coordinator receiver`: adds, lists and removes receivers of alerts. The running coordinator follows.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context as _, ensure};
use reqwest::Url;
use serde::Deserialize as _;
use serde::de::value::{Error as ValueError, StrDeserializer};

use super::backup::{Change, with_access_list};
use super::config_file::{Location, load};
use crate::alerts::receivers::added::{self, Added, Target};
use crate::alerts::receivers::{disabled, secret};
use crate::config::{Config, Template, kept_key, sendmail};
use crate::store::files::Paths;
use crate::store::state::{State, WEBHOOK_KEY};

/// Time that a running coordinator gets to notice a new receiver.
const NOTICE_MAX: Duration = Duration::from_secs(10);

/// The options of `receiver`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    location: Location,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Add an alert destination, or replace the one with this name without losing alerts.
    Add(Box<Add>),
    /// List all alert destinations, without their secrets.
    List,
    /// Enable an alert destination that a restore disabled, and send it the alerts that it missed.
    Enable {
        /// The name of the alert destination.
        name: String,
    },
    /// Remove an alert destination that was added with `receiver add`.
    Remove {
        /// The name of the alert destination.
        name: String,
    },
}

#[derive(Debug, clap::Args)]
#[command(
    group = clap::ArgGroup::new("target").required(true),
    override_usage = "quorate-coordinator receiver add [OPTIONS] <NAME>\n       <--url <URL>|--url-file <FILE>|--mail <ADDRESS>>"
)]
struct Add {
    /// The name of the alert destination: letters, digits, `-` and `_`.
    name: String,
    /// The URL of a webhook.
    #[arg(long, group = "target")]
    url: Option<String>,
    /// A file with the webhook's URL, if the URL is secret. The file is read only once.
    #[arg(long, value_name = "FILE", group = "target")]
    url_file: Option<PathBuf>,
    /// The message format: json (the default), slack, mattermost, matrix, discord or teams.
    #[arg(long, value_parser = template, conflicts_with = "mail")]
    template: Option<Template>,
    /// A file with the webhook's bearer token. The file is read only once.
    #[arg(long, value_name = "FILE", conflicts_with = "mail")]
    token_file: Option<PathBuf>,
    /// An e-mail address to send alerts to; can be repeated.
    #[arg(long, value_name = "ADDRESS", group = "target")]
    mail: Vec<String>,
    /// The sender of the e-mail.
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["url", "url_file"])]
    from: Option<String>,
    /// A filter, such as `alarm=high`; can be repeated.
    #[arg(long, value_name = "NAME=VALUE")]
    only: Vec<String>,
}

/// Adds, lists or removes receivers. The coordinator may be running.
pub fn run(Arguments { command, location }: &Arguments) -> anyhow::Result<()> {
    let config = &location.config()?;
    let config = load(config)?;
    let state = config.state()?;
    match command {
        // It may replace the address of a receiver.
        Command::Add(arguments) => with_access_list(&config, Change::Revokes, || add(arguments, &config, &state)),
        Command::List => with_access_list(&config, Change::None, || list(&config, &state)),
        Command::Enable { name } => with_access_list(&config, Change::Grants, || enable(name, &config, &state)),
        Command::Remove { name } => with_access_list(&config, Change::Revokes, || remove(name, &config, &state)),
    }
}

fn add(arguments: &Add, config: &Config, state: &State) -> anyhow::Result<()> {
    let name = &arguments.name;
    ensure!(!config.alerts.has(name), "the configuration has an alert destination `{name}`: choose another name, or delete it there");
    let is_replaced = added::list(state).context("reading the alert destinations")?.contains_key(name);
    let key = kept_key(state, WEBHOOK_KEY).context("loading the key for webhooks")?;
    Added::new(arguments.target()?, arguments.only.clone(), SystemTime::now().into()).store(name, key, state)?;
    disabled::enable(name, state).with_context(|| format!("enabling `{name}`"))?;
    println!("{} `{name}`", if is_replaced { "replaced" } else { "added" });
    if !arguments.mail.is_empty() && !sendmail().exists() {
        eprintln!("warning: its alerts wait until `{}` is there: install a mail program, such as msmtp-mta", sendmail().display());
    }
    let is_running = Paths::new(&config.data_dir).ready().exists();
    if is_running && await_place(name, state)? {
        eprintln!("It gets every alert from now on.");
    } else {
        eprintln!("It gets alerts as soon as a running coordinator that has an operator notices it.");
    }
    Ok(())
}

impl Add {
    fn target(&self) -> anyhow::Result<Target> {
        let read = |file: Option<&Path>| file.map(secret).transpose();
        Ok(match read(self.url_file.as_deref())?.or_else(|| self.url.clone()) {
            Some(url) => Target::Webhook { url, template: self.template.unwrap_or_default(), token: read(self.token_file.as_deref())? },
            None => Target::Mail { to: self.mail.clone(), from: self.from.clone() },
        })
    }
}

fn template(name: &str) -> Result<Template, ValueError> {
    Template::deserialize(StrDeserializer::new(name))
}

/// Waits until a coordinator has noticed the receiver. Returns false if none does.
fn await_place(name: &str, state: &State) -> anyhow::Result<bool> {
    let began = Instant::now();
    while !added::has_place(name, state).context("the alert destination is stored, but its delivery state cannot be read")? {
        if began.elapsed() > NOTICE_MAX {
            return Ok(false);
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(true)
}

fn list(config: &Config, state: &State) -> anyhow::Result<()> {
    let mut out = io::stdout().lock();
    let status = |name: &str| -> io::Result<String> {
        Ok(if disabled::is_disabled(name, state)? { format!("; {}", disabled::explain(name)) } else { String::new() })
    };
    for name in config.alerts.names() {
        writeln!(out, "{name}: in the configuration{}", status(name)?)?;
    }
    for (name, settings) in added::list(state).context("reading the alert destinations")? {
        let said = Added::parse(&settings).map_or_else(|error| format!("cannot be used: {error:#}"), |added| describe(&added));
        writeln!(out, "{name}: {said}{}", status(&name)?)?;
    }
    Ok(())
}

/// Names only the host of a webhook, because the rest of its address may be a secret.
fn describe(added: &Added) -> String {
    let target = match &added.target {
        Target::Webhook { url, .. } => format!("webhook at {}", Url::parse(url).ok().as_ref().and_then(Url::host_str).unwrap_or("no host")),
        Target::Mail { to, .. } => format!("mail to {}", to.join(", ")),
    };
    if added.only.is_empty() { target } else { format!("{target}; only {}", added.only.join(" ")) }
}

fn enable(name: &str, config: &Config, state: &State) -> anyhow::Result<()> {
    let exists = config.alerts.has(name) || added::list(state).context("reading the alert destinations")?.contains_key(name);
    ensure!(exists, "there is no alert destination `{name}`: `quorate-coordinator receiver list` shows all");
    disabled::enable(name, state).with_context(|| format!("enabling `{name}`"))?;
    println!("enabled `{name}`");
    Ok(())
}

fn remove(name: &str, config: &Config, state: &State) -> anyhow::Result<()> {
    let is_configured = config.alerts.has(name);
    if !added::list(state).context("reading the alert destinations")?.contains_key(name) {
        ensure!(!is_configured, "`{name}` is in the configuration: delete it there, and restart the coordinator");
        anyhow::bail!("there is no alert destination `{name}`: `quorate-coordinator receiver list` shows all");
    }
    added::remove(name, state).with_context(|| format!("removing `{name}`"))?;
    if !is_configured {
        disabled::enable(name, state).with_context(|| format!("removing `{name}`"))?;
        added::forget_place(name, state).with_context(|| format!("removing the place of `{name}`"))?;
    }
    println!("removed `{name}`");
    Ok(())
}
