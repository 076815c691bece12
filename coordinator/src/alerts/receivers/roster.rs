//! Decides which receivers are served: those of the configuration, and those that commands add and remove meanwhile.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use quorate_proto::{SecretKey, Timestamp};
use quorate_tally::Policy;
use tokio::task::{JoinSet, block_in_place};
use tokio::time::sleep;

use super::added::{self, Added};
use super::mail::Mail;
use super::place::Place;
use super::webhook::{Webhook, public_key};
use super::{Receiver, Way, check_name};
use crate::attendance::roll_call::RollCall;
use crate::config::{AlertsSection, Config, kept_key};
use crate::ingest::Ingest;
use crate::ingest::reloading::Reloads;
use crate::ingest::views::Views;
use crate::metrics::{Metrics, ToReceiver};
use crate::store::Store;
use crate::store::state::WEBHOOK_KEY;
use crate::verdicts::filter::Filter;

/// How often the added receivers are read.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Receivers that are being served, until this is dropped.
pub(crate) struct Receivers {
    _tasks: JoinSet<()>,
}

/// The parts of a running coordinator from which alerts are made.
pub(crate) struct AlertSources<'a> {
    /// Gives access to the store and the counters.
    pub(crate) ingest: &'a Ingest,
    pub(crate) views: &'a Arc<Views>,
    pub(crate) policy: &'a Arc<Policy>,
    /// When the policy was read.
    pub(crate) started: Timestamp,
    pub(crate) roll_call: &'a RollCall,
}

struct Roster {
    store: Arc<Store>,
    metrics: Metrics,
    views: Arc<Views>,
    policy: Arc<Policy>,
    reloads: Reloads,
    roll_call: RollCall,
    started: Timestamp,
    /// The dashboard's address.
    address: Option<String>,
    configured: AlertsSection,
    added: BTreeMap<String, Served>,
}

/// An added receiver.
struct Served {
    settings: Vec<u8>,
    /// Empty while the receiver cannot be set up.
    task: JoinSet<()>,
    /// The last reason for that, so that the process log has it once.
    problem: String,
}

impl Receivers {
    /// Begins to serve every receiver. New ones get the verdicts from now on, so call it before any is made.
    pub(crate) fn start(config: &Config, sources: &AlertSources<'_>) -> anyhow::Result<Self> {
        let mut roster = Roster {
            store: Arc::clone(sources.ingest.store()),
            metrics: sources.ingest.metrics().clone(),
            views: Arc::clone(sources.views),
            policy: Arc::clone(sources.policy),
            reloads: sources.ingest.reloads(),
            roll_call: sources.roll_call.clone(),
            started: sources.started,
            address: config.address.clone(),
            configured: config.alerts.clone(),
            added: BTreeMap::new(),
        };
        let mut tasks = JoinSet::new();
        for receiver in roster.open_configured()? {
            roster.spawn(receiver, &mut tasks);
        }
        roster.start_added(added::list(&roster.store.state()).context("reading the added alert destinations")?);
        tasks.spawn(roster.follow());
        Ok(Self { _tasks: tasks })
    }
}

impl Roster {
    fn open_configured(&self) -> anyhow::Result<Vec<Receiver>> {
        let names: Vec<_> = self.configured.names().collect();
        if names.is_empty() {
            return Ok(Vec::new());
        }
        for (index, name) in names.iter().enumerate() {
            ensure!(!names[..index].contains(name), "two alert destinations have the name `{name}`: give each its own");
        }
        let key = self.key()?;
        let webhooks = self.configured.webhook.iter();
        let webhooks = webhooks.map(|hook| self.open(&hook.name, &hook.only, Webhook::new(hook, &key).map(Box::new).map(Way::Webhook)));
        webhooks.chain(self.configured.mail.iter().map(|mail| self.open(&mail.name, &mail.only, Mail::new(mail).map(Way::Mail)))).collect()
    }

    /// Follows the commands that add and remove receivers.
    async fn follow(mut self) {
        loop {
            sleep(LOOK_EVERY).await;
            // While the store is away, the present receivers stay. The coordinator's health reports that.
            let Ok(wanted) = block_in_place(|| added::list(&self.store.state())) else { continue };
            self.stop_unwanted(&wanted).await;
            block_in_place(|| self.start_added(wanted));
        }
    }

    async fn stop_unwanted(&mut self, wanted: &BTreeMap<String, Vec<u8>>) {
        let unwanted: Vec<_> = self.added.extract_if(.., |name, served| wanted.get(name) != Some(&served.settings)).collect();
        for (name, mut served) in unwanted {
            // Two tasks must not write one place.
            served.task.shutdown().await;
            if wanted.contains_key(&name) || self.configured.has(&name) {
                continue;
            }
            tracing::info!(receiver = name, "an alert destination was removed");
            // The command has removed the place, but the task may have written it again since.
            if self.store.is_leading()
                && let Err(error) = block_in_place(|| added::forget_place(&name, &self.store.state()))
            {
                tracing::error!(receiver = name, %error, "the delivery state of a removed alert destination cannot be deleted");
            }
            self.metrics.alerts_refused.remove(&ToReceiver { receiver: name });
        }
    }

    /// Starts those that do not run. One that cannot be set up stops no other, and each look counts as a failed attempt.
    fn start_added(&mut self, wanted: BTreeMap<String, Vec<u8>>) {
        let mut added = std::mem::take(&mut self.added);
        for (name, settings) in wanted {
            let served = match added.entry(name.clone()) {
                Entry::Occupied(held) if !held.get().task.is_empty() => continue,
                entry => entry.or_insert_with(|| Served { settings, task: JoinSet::new(), problem: String::new() }),
            };
            match self.open_added(&name, &served.settings) {
                Ok(receiver) => self.spawn(receiver, &mut served.task),
                Err(error) => {
                    let problem = format!("{error:#}");
                    if problem != served.problem {
                        tracing::error!(receiver = name, problem, "an added alert destination gets no alerts");
                        served.problem = problem;
                    }
                    self.metrics.alerts_refused.get_or_create(&ToReceiver { receiver: name }).inc();
                }
            }
        }
        self.added = added;
    }

    fn open_added(&self, name: &str, settings: &[u8]) -> anyhow::Result<Receiver> {
        ensure!(!self.configured.has(name), "the configuration has this name too: run `quorate-coordinator receiver remove {name}`");
        let added = Added::parse(settings)?;
        self.open(name, &added.filter()?, added.way(name, &self.key()?))
    }

    /// Loads the key that signs webhooks, and writes its public half for receivers.
    fn key(&self) -> anyhow::Result<Arc<SecretKey>> {
        let folder = self.store.paths().root().join("alerts");
        std::fs::create_dir_all(&folder).with_context(|| format!("creating `{}`", folder.display()))?;
        let key = kept_key(&self.store.state(), WEBHOOK_KEY).context("loading the key for webhooks")?;
        let public = folder.join("webhook.pub");
        std::fs::write(&public, public_key(&key) + "\n").with_context(|| format!("writing `{}`", public.display()))?;
        Ok(Arc::new(key))
    }

    fn open(&self, name: &str, only: &Filter, way: anyhow::Result<Way>) -> anyhow::Result<Receiver> {
        check_name(name)?;
        let way = way.with_context(|| format!("setting up the alert destination `{name}`"))?;
        let end = self.store.log().published().head.size;
        Ok(Receiver {
            name: name.to_owned(),
            way,
            only: only.clone(),
            place: Place::open(self.store.state(), name, end).with_context(|| format!("opening the place of `{name}`"))?,
            metrics: self.metrics.clone(),
            policy: Arc::clone(&self.policy),
            store: Arc::clone(&self.store),
            roll_call: self.roll_call.clone(),
            address: self.address.clone(),
        })
    }

    fn spawn(&self, mut receiver: Receiver, tasks: &mut JoinSet<()>) {
        let (views, started, is_leading) = (Arc::clone(&self.views), self.started, self.store.is_leading());
        let reloads = self.reloads.clone();
        tasks.spawn(async move {
            if !is_leading {
                receiver.take_over().await;
            }
            receiver.serve(views, started, reloads).await;
        });
    }
}
