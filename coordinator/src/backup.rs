//! The coordinator's part in backups: it expects the continuous backup, raises an alarm if that lags, and keeps the access list current.
//!
//! `docs/spec/storage.md`. The writer's wait is in `store/backup.rs`, and the routes are in `serve/backup.rs`.

pub(crate) mod access;
pub(crate) mod leftovers;
pub(crate) mod settings;

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use quorate_proto::Digest;
use tokio::task::{JoinSet, block_in_place};
use tokio::time::sleep;

use crate::alerts::news::BACKUP_LAGS;
use crate::config::Config;
use crate::store::Store;
use access::Access;
use settings::Settings;

/// How often the settings are read, and the lag is checked.
const CHECK_EVERY: Duration = Duration::from_millis(500);

/// How often the access list is checked. Commands update it themselves, so this only notes joins and repairs failed updates.
const UPDATE_EVERY: Duration = Duration::from_secs(10);

/// Starts the tasks, which end when the set is dropped. Call it before receivers are served, because it may disable some of them.
pub(crate) fn start(config: &Config, store: &Arc<Store>) -> anyhow::Result<JoinSet<()>> {
    let access = Access::new(config, store.access_lists())?;
    let mut watch = Watch { store: Arc::clone(store), settings: None, is_unreadable: false };
    let mut problem = String::new();
    update(&access, &mut problem);
    watch.check();

    let mut tasks = JoinSet::new();
    if !store.access_lists().is_remote() {
        tasks.spawn(async move {
            loop {
                sleep(CHECK_EVERY).await;
                block_in_place(|| watch.check());
            }
        });
    }
    let store = Arc::clone(store);
    tasks.spawn(async move {
        loop {
            sleep(UPDATE_EVERY).await;
            if store.is_leading() {
                block_in_place(|| update(&access, &mut problem));
            }
        }
    });
    Ok(tasks)
}

/// Updates the access list. `last_problem` keeps a lasting failure from filling the process log.
fn update(access: &Access, last_problem: &mut String) {
    let problem = access.update().err().map_or_default(|error| format!("{error:#}"));
    if !problem.is_empty() && problem != *last_problem {
        tracing::error!(problem, "the access list cannot be updated, so a restore could bring back alert destinations and invitations");
    }
    *last_problem = problem;
}

/// Follows the commands that enable and disable the backup, and watches its lag.
struct Watch {
    store: Arc<Store>,
    settings: Option<Settings>,
    is_unreadable: bool,
}

impl Watch {
    fn check(&mut self) {
        let read = Settings::load(&self.store.state());
        let was_unreadable = std::mem::replace(&mut self.is_unreadable, read.is_err());
        match read {
            Ok(settings) => self.settings = settings,
            Err(error) if !was_unreadable => tracing::error!("the settings of the backup cannot be read: {error:#}"),
            Err(_) => {}
        }
        let backup = self.store.backup();
        backup.set_token(self.settings.as_ref().map(|settings| Digest::of(settings.token.as_bytes())));
        let lag = backup.lag(self.store.log().published().head.size);
        let is_late = match (&self.settings, lag) {
            (Some(settings), Some(lag)) => lag.time.as_secs() >= settings.alert_after_seconds,
            // A backup was enabled, but it cannot connect without its token.
            _ => self.is_unreadable,
        };
        // A restart of the coordinator is no sign that the backup has recovered.
        let is_known = is_late || lag.is_none_or(|lag| lag.has_reported);
        if is_known && backup.set_alarm(is_late, SystemTime::now().into()) && is_late {
            tracing::error!("{BACKUP_LAGS}");
        }
    }
}
