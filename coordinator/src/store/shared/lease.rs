//! The lease that says which front end sequences. Its times are those of the database's clock.

use std::sync::{Arc, MutexGuard, PoisonError, Weak};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_postgres::Row;
use quorate_tlog::{Hash, TreeHead};
use tokio::sync::watch;

use super::Shared;
use crate::store::index::IndexError;
use crate::store::leaves::{LeafReader, Published};
use crate::store::state::POLICY;
use crate::store::{Census, StoreError};

/// A failover takes about this long.
const LEASE: &str = "clock_timestamp() + interval '4 seconds'";
const RENEW_EVERY: Duration = Duration::from_secs(1);

/// Time without contact after which a front end answers no more questions.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// What this process knows of its part.
#[derive(Default)]
pub(super) struct Standing {
    /// Counts the times that the lease was taken. A statement from before a recovery no longer fits, however late it arrives.
    pub(super) epoch: i64,
    /// Size of the log that this process has committed.
    pub(super) committed: u64,
    role: Role,
    /// When the register last showed that this process is up to date.
    heard_at: Option<Instant>,
    seen: Seen,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum Role {
    #[default]
    Following,
    Sequencing,
    /// It has sequenced, and must recover before it goes on, for this reason.
    InDoubt(String),
}

/// The register at one moment.
#[derive(Clone, Debug, Default)]
pub(crate) struct Seen {
    /// Size of the committed log.
    pub(crate) size: u64,
    /// Who has the lease. `None` if it has run out.
    pub(crate) sequencer: Option<String>,
    /// How often the lease has gone to another process.
    pub(crate) takeovers: u64,
    pub(super) holder: Option<String>,
    pub(super) status: String,
    pub(super) note: Bytes,
    pub(super) shown: Vec<u8>,
    pub(super) census: Census,
}

/// The register when the lease was taken.
pub(super) struct Taken {
    pub(super) head: TreeHead,
    pub(super) stage: Vec<u8>,
    pub(super) seen: Seen,
}

/// What [`Seen::of`] reads.
const COLUMNS: &str = "size, holder, until > clock_timestamp(), takeovers, status, note, shown, census";

impl Standing {
    pub(super) fn is_silent(&self) -> bool {
        self.heard_at.is_none_or(|at| at.elapsed() > SILENCE_MAX)
    }
}

impl Seen {
    fn of(row: &Row) -> Self {
        let bytes = |column| row.get::<_, Option<Vec<u8>>>(column).unwrap_or_default();
        let holder: Option<String> = row.get(1);
        Self {
            size: row.get::<_, i64>(0).cast_unsigned(),
            sequencer: holder.clone().filter(|_| row.get(2)),
            holder,
            takeovers: row.get::<_, i64>(3).cast_unsigned(),
            status: row.get(4),
            note: bytes(5).into(),
            shown: bytes(6),
            census: serde_json::from_slice(&bytes(7)).unwrap_or_default(),
        }
    }
}

impl Shared {
    /// Reads the register. The empty update fails on a server that has become read-only, whose register may be out of date.
    pub(super) fn look(&self) -> Result<Seen, StoreError> {
        let statement =
            format!("with writable as (update quorate_register set one = one where false) select {COLUMNS} from quorate_register");
        let rows = self.database.query(&statement, &[])?;
        Ok(rows.first().map(Seen::of).ok_or(IndexError::Row("register"))?)
    }

    /// Notes that this process is up to date with the register.
    pub(super) fn heard(&self, seen: Seen) {
        let mut standing = self.standing();
        (standing.heard_at, standing.seen) = (Some(Instant::now()), seen);
    }

    /// The register as this process saw it last.
    pub(crate) fn seen(&self) -> Seen {
        self.standing().seen.clone()
    }

    /// Whether this process has ever sequenced. If so, it never follows again: it recovers, or starts anew.
    pub(crate) fn has_led(&self) -> bool {
        self.standing().role != Role::Following
    }

    /// Whether this process sequences.
    pub(crate) fn is_sequencing(&self) -> bool {
        self.standing().role == Role::Sequencing
    }

    /// Takes the lease, if it is free or this process has it, and if `policy` is the one in force.
    pub(super) fn take(self: &Arc<Self>, policy: Option<&[u8]>, log: &LeafReader) -> Result<Option<Taken>, StoreError> {
        let has_led = self.has_led();
        self.doubt("it takes the lease again");
        // A front end that cannot publish must leave the lease to others.
        self.bucket.try_writing().map_err(StoreError::io("trying the bucket"))?;
        let statement = format!(
            "update quorate_register set takeovers = takeovers + (coalesce(holder, $1) <> $1)::int, holder = $1, epoch = epoch + 1, until = {LEASE}
            where status = 'live' and (holder = $1 or ($2 and until < clock_timestamp()))
                and ($3::bytea is null or $3 = (select value from quorate_state where name = '{POLICY}'))
            returning {COLUMNS}, epoch, root, stage"
        );
        let Some(row) = self.database.query(&statement, &[&self.name, &!has_led, &policy])?.pop() else { return Ok(None) };
        let (seen, root) = (Seen::of(&row), row.get::<_, &[u8]>("root").try_into().map_err(|_| IndexError::Row("register"))?);
        let (epoch, heard_at) = (row.get("epoch"), Some(Instant::now()));
        *self.standing() = Standing { epoch, committed: seen.size, role: Role::Sequencing, heard_at, seen: seen.clone() };
        if !has_led {
            let (shared, published) = (Arc::downgrade(self), log.follow());
            let keeper = thread::Builder::new().name("lease".to_owned()).spawn(move || keep(&shared, &published));
            keeper.map_err(StoreError::io("renewing the lease"))?;
        }
        let stage = row.get::<_, Option<_>>("stage").unwrap_or_default();
        Ok(Some(Taken { head: TreeHead { size: seen.size, root: Hash::from_bytes(root) }, stage, seen }))
    }

    /// Extends the lease. Fails if it is lost, or if the register lacks what this process has committed.
    pub(super) fn renew(&self) -> Result<(), StoreError> {
        let (epoch, size) = {
            let standing = self.standing();
            (standing.epoch, standing.committed.cast_signed())
        };
        let statement = format!(
            "update quorate_register set until = {LEASE} where status = 'live' and holder = $1 and epoch = $2 and size >= $3 returning {COLUMNS}"
        );
        let row = self.database.query(&statement, &[&self.name, &epoch, &size])?.pop().ok_or(IndexError::CheckpointMoved)?;
        self.heard(Seen::of(&row));
        Ok(())
    }

    /// Lets a sequencer in doubt go on answering readers, as long as nobody has published more than they see.
    fn confirm_published(&self, published: &Published) {
        // The writer reports a database that is away.
        let Ok(seen) = self.look() else { return };
        let is_current = seen.note == published.note && seen.size >= published.head.size;
        if is_current && seen.holder.as_ref() == Some(&self.name) && seen.refuse_moved().is_ok() {
            self.heard(seen);
        }
    }

    /// Stops renewing the lease until the next recovery.
    pub(crate) fn doubt(&self, reason: &str) {
        let mut standing = self.standing();
        if standing.role == Role::Sequencing {
            standing.role = Role::InDoubt(reason.to_owned());
        }
    }

    pub(super) fn refuse_doubtful_lease(&self) -> Result<(), StoreError> {
        match &self.standing().role {
            Role::InDoubt(reason) => Err(StoreError::io("renewing the lease")(std::io::Error::other(reason.clone()))),
            Role::Following | Role::Sequencing => Ok(()),
        }
    }

    /// Gives the lease up, so that another front end need not wait for its end.
    pub(super) fn release(&self) {
        if self.has_led() {
            self.doubt("it stops");
            // If this fails, the lease runs out.
            let _ =
                self.database.execute("update quorate_register set until = 'epoch', epoch = epoch + 1 where holder = $1", &[&self.name]);
        }
    }

    pub(super) fn standing(&self) -> MutexGuard<'_, Standing> {
        self.standing.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Renews the lease for as long as both services answer. The writer's thread cannot, because a request may block it.
fn keep(shared: &Weak<Shared>, published: &watch::Receiver<Arc<Published>>) {
    loop {
        thread::sleep(RENEW_EVERY);
        let Some(shared) = shared.upgrade() else { return };
        let epoch = shared.standing().epoch;
        let renew = || shared.bucket.try_reading().map_err(StoreError::io("trying the bucket")).and_then(|()| shared.renew());
        if let Some(Err(error)) = shared.is_sequencing().then(renew)
            && shared.standing().epoch == epoch
        {
            shared.doubt(&error.chain());
        }
        if !shared.is_sequencing() {
            let published = Arc::clone(&published.borrow());
            shared.confirm_published(&published);
        }
    }
}
