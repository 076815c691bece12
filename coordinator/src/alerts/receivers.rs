//! Sends alerts to the receivers that the [`roster`] has. `docs/spec/alerts.md`, section "Destinations".
//!
//! Each receiver has a task and a durable [`place`] in the log. The place moves on only after the receiver has accepted an alert. So
//! each alert arrives at least once and in order, whatever is killed when, and a receiver that is down holds up no other one.

pub(crate) mod added;
pub(crate) mod disabled;
mod mail;
mod message;
mod place;
mod roster;
mod webhook;

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::{ArtifactId, Digest, Timestamp};
use quorate_tally::{Policy, Severity, Verdict};
use tokio::task::block_in_place;
use tokio::time::sleep;

use super::early::Role;
use super::follow::{Follower, Step};
use super::news::News;
use crate::attendance::roll_call::{RollCall, ShortageAlarm};
use crate::ingest::reloading::Reloads;
use crate::ingest::views::Views;
use crate::metrics::{Metrics, ToReceiver};
use crate::store::backup::Alarm;
use crate::store::{Store, VerdictView};
use crate::verdicts::advisories::{Bulletin, of_policy};
use crate::verdicts::filter::{Filter, is_alert, is_alert_by_state};
use crate::verdicts::taint::Taint;
use mail::Mail;
pub(crate) use message::{lines, one_line};
use place::{Place, name_of};
pub(crate) use roster::{AlertSources, Receivers};
use webhook::Webhook;
pub(crate) use webhook::secret;

/// Pauses between attempts: each is twice as long as the one before.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_mins(5);

/// Pause after the store has failed.
const READ_AGAIN: Duration = Duration::from_secs(10);

/// Longest pause that a receiver can ask for.
const ASKED_PAUSE_MAX: Duration = Duration::from_hours(1);

/// Begins the gist of an early warning in a receiver's place.
const WARNED: &str = "early ";

struct Receiver {
    name: String,
    way: Way,
    only: Filter,
    place: Place,
    metrics: Metrics,
    policy: Arc<Policy>,
    store: Arc<Store>,
    roll_call: RollCall,
    /// The dashboard's address.
    address: Option<String>,
}

enum Way {
    Webhook(Box<Webhook>),
    Mail(Mail),
}

/// Why a receiver did not accept an alert.
#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("no answer")]
    Unreachable(#[source] reqwest::Error),
    #[error("it answered with status {status}")]
    Status { status: u16, wait: Option<Duration> },
    #[error("the mail program cannot be run")]
    Program(#[source] std::io::Error),
    #[error("the mail program failed: {0}")]
    Mail(String),
}

/// Refuses a name that cannot be part of a file's name.
fn check_name(name: &str) -> anyhow::Result<()> {
    let valid = (1..=64).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    anyhow::ensure!(valid, "`{name}` is not a valid name for an alert destination: use 1 to 64 letters, digits, `-` and `_`");
    Ok(())
}

impl Receiver {
    /// Waits until this process writes the log. Then reads the place again, because another process may have moved it meanwhile.
    async fn take_over(&mut self) {
        self.store.leading().await;
        loop {
            match block_in_place(|| Place::open(self.store.state(), &self.name, self.store.log().published().head.size)) {
                Ok(place) => {
                    self.place = place;
                    break;
                }
                Err(error) => tracing::error!(receiver = self.name, %error, "the delivery state of an alert destination cannot be read"),
            }
            sleep(READ_AGAIN).await;
        }
    }

    async fn serve(mut self, views: Arc<Views>, started: Timestamp, mut reloads: Reloads) {
        let mut follower = Follower::at(self.place.next(), &self.store, &views);
        let everything = Arc::new(Filter::default());
        self.await_enabled().await;
        self.metrics.alerts_refused.get_or_create(&self.label()).set(0);
        self.use_policy(&mut reloads, started).await;
        let mut alarm = self.store.backup().alarm();
        alarm.mark_changed();
        let mut shortage = self.roll_call.alarm();
        shortage.mark_changed();
        loop {
            let step = tokio::select! {
                // The policy goes first, because the next entry may depend on it.
                biased;
                Ok(()) = reloads.changed() => {
                    self.use_policy(&mut reloads, started).await;
                    continue;
                }
                Ok(()) = alarm.changed() => {
                    let known = *alarm.borrow_and_update();
                    if let Some(known) = known {
                        self.tell_of_backup(known).await;
                    }
                    continue;
                }
                Ok(()) = shortage.changed() => {
                    let known = shortage.borrow_and_update().clone();
                    if let Some(known) = known {
                        self.tell_of_operators(known).await;
                    }
                    continue;
                }
                step = follower.step(&everything) => step,
            };
            match step {
                Ok(Some(Step::Verdict(view))) => self.consider(&view).await,
                Ok(Some(Step::Declaration(declared))) => self.consider_declaration(&declared, follower.next() - 1).await,
                Ok(Some(Step::BuildWithout(artifact))) => self.consider_build(&artifact, follower.next() - 1).await,
                Ok(Some(Step::Passed)) => {}
                Ok(None) => return,
                Err(error) => {
                    tracing::error!(receiver = self.name, error = &error as &dyn std::error::Error, "reading the log for alerts failed");
                    sleep(READ_AGAIN).await;
                }
            }
            let passed = block_in_place(|| self.place.pass_to(follower.next()));
            self.report(passed);
        }
    }

    /// Waits while a restore has disabled the receiver. Each check counts as a failed attempt, so that monitoring shows it.
    async fn await_enabled(&self) {
        let mut is_reported = false;
        loop {
            match block_in_place(|| disabled::is_disabled(&self.name, &self.store.state())) {
                Ok(false) => return,
                Ok(true) if !is_reported => {
                    tracing::error!(receiver = self.name, "an alert destination is {}", disabled::explain(&self.name));
                    is_reported = true;
                }
                // While the store is away, the coordinator's health reports that.
                Ok(true) | Err(_) => {}
            }
            self.metrics.alerts_refused.get_or_create(&self.label()).inc();
            sleep(PAUSE_MIN).await;
        }
    }

    /// Says that the backup lags, or that it no longer does.
    async fn tell_of_backup(&mut self, alarm: Alarm) {
        self.tell_of_network(Digest::of(b"backup"), alarm.is_raised.then(|| "lagging".to_owned()), |log| News::Backup(alarm, log)).await;
    }

    /// Says that too few operators are at work, or that enough are again.
    async fn tell_of_operators(&mut self, alarm: ShortageAlarm) {
        self.tell_of_network(Digest::of(b"operators"), alarm.gist(), |log| News::Operators(alarm, log)).await;
    }

    /// Sends a change of the alarm `key`, whose `gist` is `None` while it is off. A receiver that follows only certain packages is not told.
    async fn tell_of_network(&mut self, key: Digest, gist: Option<String>, news: impl FnOnce(String) -> News) {
        if !self.only.packages.is_empty() || gist.as_deref() == self.place.told(key) {
            return;
        }
        // The first line of a checkpoint is the name of its log.
        let log = String::from_utf8_lossy(&self.store.log().published().note).lines().next().unwrap_or_default().to_owned();
        self.deliver(&news(log)).await;
        let kept = block_in_place(|| self.place.accepted(self.place.next().saturating_sub(1), key, gist));
        self.report(kept);
    }

    /// Sends a verdict, if it is wanted. One more vote makes a new verdict and is no news, so an alert is repeated only if it says
    /// something else. Whoever got it also learns what became of it. A departure is sent for the first file of a package that has it.
    async fn consider(&mut self, view: &Arc<VerdictView>) {
        let (verdict, artifact) = (&view.verdict, name_of(&view.verdict.artifact));
        let before = self.place.told(artifact);
        let was_warned = before.is_some_and(|said| said.starts_with(WARNED));
        let role = if was_warned { Role::after_warning(verdict, &self.only) } else { Role::of(verdict, &self.only) };
        let is_wanted = role == Role::Warning || self.only.matches(verdict);
        let said = if role == Role::Warning || role == Role::Interim { format!("{WARNED}{}", gist(verdict)) } else { gist(verdict) };
        let is_news =
            if is_wanted { !self.only.attention || before != Some(said.as_str()) } else { before.is_some() && role != Role::Interim };
        let departure = departure_name(verdict, role).filter(|_| is_wanted && self.only.attention);
        let is_repeated = (before.is_none() || was_warned) && departure.is_some_and(|name| self.place.told(name).is_some());
        if is_news && !is_repeated {
            self.deliver(&News::in_role(role, Arc::clone(view), &self.policy, &self.store).with_builds(&self.store)).await;
            let said = Some(said).filter(|said| said.starts_with(WARNED) || (is_wanted && is_alert(verdict)));
            self.place.note_departure(artifact, departure);
            let moved = block_in_place(|| self.place.accepted(view.log_index, artifact, said));
            self.report(moved);
        }
    }

    /// Takes over the policy in force, and sends its new advisories. `started` is when the coordinator read its first policy.
    async fn use_policy(&mut self, reloads: &mut Reloads, started: Timestamp) {
        let reloaded = reloads.borrow_and_update().clone();
        if let Some(reloaded) = &reloaded {
            self.policy = Arc::clone(&reloaded.policy);
        }
        self.tell_of_policy(reloaded.map_or(started, |reloaded| reloaded.at)).await;
    }

    /// Sends the policy's advisories that the receiver has not had yet. They have no log entry of their own, so its place stays.
    async fn tell_of_policy(&mut self, started: Timestamp) {
        for bulletin in of_policy(&Arc::clone(&self.policy)) {
            let key = bulletin.key();
            if self.place.told(key).is_none() && self.is_news(&bulletin) {
                self.deliver(&News::Advised(bulletin, started, None).with_builds(&self.store)).await;
                let kept = block_in_place(|| self.place.accepted(self.place.next().saturating_sub(1), key, Some("advisory".to_owned())));
                self.report(kept);
            }
        }
    }

    /// Sends an advisory of the log, or its withdrawal.
    async fn consider_declaration(&mut self, declared: &VerifiedDeclaration, log_index: u64) {
        let news = News::of_declaration(declared, &self.policy, &self.store);
        if let Some(news) = news.filter(|news| news.bulletin().is_some_and(|bulletin| self.is_news(bulletin))) {
            self.deliver(&news.with_builds(&self.store)).await;
            let moved = block_in_place(|| self.place.accepted(log_index, declared.digest(), None));
            self.report(moved);
        }
    }

    /// Says that a file is tainted, if the requested build in this log entry completes the quorum for that.
    async fn consider_build(&mut self, artifact: &ArtifactId, log_index: u64) {
        if !self.only.wants_taint_of(&artifact.slot.package) {
            return;
        }
        let found = loop {
            match block_in_place(|| self.store.results(&artifact.slot, log_index + 1)) {
                Ok(found) => break found,
                Err(error) => {
                    tracing::error!(receiver = self.name, error = &error as &dyn std::error::Error, "reading a requested build failed");
                }
            }
            sleep(READ_AGAIN).await;
        };
        let taint_before = |end| Taint::before(end, &self.policy, artifact, &found);
        if let Some(taint) = taint_before(log_index + 1).filter(|_| taint_before(log_index).is_none()) {
            self.deliver(&News::Tainted(taint)).await;
            let moved = block_in_place(|| self.place.accepted(log_index, Digest::of(b"taint"), None));
            self.report(moved);
        }
    }

    /// Whether an advisory is wanted, and no verdict will bring it. If the index cannot say, the receiver may hear of it twice.
    fn is_news(&self, bulletin: &Bulletin) -> bool {
        self.only.wants(bulletin) && !block_in_place(|| bulletin.has_verdicts(&self.store)).unwrap_or(false)
    }

    /// Reports that the place could not be written. The receiver is served all the same; after a restart it gets some alerts again.
    fn report(&self, written: std::io::Result<()>) {
        if let Err(error) = written {
            tracing::error!(receiver = self.name, %error, "the delivery state of an alert destination cannot be written");
        }
    }

    /// Sends news until it is accepted. For a receiver that is gone it never returns.
    async fn deliver(&self, news: &News) {
        let (refused, mut pause) = (self.metrics.alerts_refused.get_or_create(&self.label()).clone(), PAUSE_MIN);
        while let Err(refusal) = self.way.send(news, self.address.as_deref()).await {
            refused.inc();
            // The Standard Webhooks specification says so. The place stays, so nothing is lost.
            if matches!(refusal, Refusal::Status { status: 410, .. }) {
                tracing::error!(
                    receiver = self.name,
                    "the webhook is gone (status 410) and is disabled: add it again with its new address, or correct the configuration and restart"
                );
                return std::future::pending().await;
            }
            tracing::warn!(receiver = self.name, id = news.id(), error = &refusal as &dyn std::error::Error, "an alert is sent again");
            let asked = if let Refusal::Status { wait, .. } = refusal { wait.unwrap_or_default() } else { Duration::ZERO };
            sleep(pause.max(asked.min(ASKED_PAUSE_MAX))).await;
            pause = (pause * 2).min(PAUSE_MAX);
        }
        refused.set(0);
        self.metrics.alerts.get_or_create(&self.label()).inc();
    }

    fn label(&self) -> ToReceiver {
        ToReceiver { receiver: self.name.clone() }
    }
}

/// The part of a verdict that people react to: state, alarm, conclusion, flags and departure.
fn gist(verdict: &Verdict) -> String {
    let alarm = verdict.alarm().map(Severity::name);
    let conclusion = verdict.finding.as_ref().map(|finding| finding.conclusion.name());
    let departure = verdict.departure.filter(|departure| departure.alert).map(|departure| departure.gist.to_hex());
    [verdict.state.name()]
        .into_iter()
        .chain(alarm)
        .chain(conclusion)
        .chain(verdict.flags.iter().map(|flag| flag.name()))
        .chain(departure.as_deref())
        .collect::<Vec<_>>()
        .join(" ")
}

/// A name that all files of a package share if they depart in the same way, or all files of a release in an early warning. `None` unless
/// the departure alone calls for the message.
fn departure_name(verdict: &Verdict, role: Role) -> Option<Digest> {
    let (departure, release) = (verdict.departure?, &verdict.artifact.slot.package);
    let subject = match role {
        Role::Warning if !verdict.accused => format!("{WARNED}{release}"),
        _ if verdict.departure_alerts() && !is_alert_by_state(verdict) => release.without_version().to_string(),
        _ => return None,
    };
    Some(Digest::of(format!("{subject}\n{}\n{}", departure.weight.name(), departure.gist).as_bytes()))
}

impl Way {
    async fn send(&self, news: &News, address: Option<&str>) -> Result<(), Refusal> {
        match self {
            Self::Webhook(webhook) => webhook.send(news, address).await,
            Self::Mail(mail) => mail.send(news, address).await,
        }
    }
}
