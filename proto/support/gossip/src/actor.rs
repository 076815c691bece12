//! The task that owns the swarm. It carries out the effects of the sync state machine, and answers requests of peers.

mod comparisons;
mod events;
mod notices;
mod peers;
mod reach;
mod serve;
mod show;

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use libp2p::gossipsub::PublishError;
use libp2p::identity::Keypair;
use libp2p::request_response::OutboundRequestId;
use libp2p::swarm::dial_opts::DialOpts;
use libp2p::swarm::{ConnectionId, DialError};
use libp2p::{PeerId, Swarm};
use quorate_proto::feed::FeedHead;
use quorate_proto::wire::{BeginningWanted, SyncRequest, Told, notices_digest};
use quorate_proto::{Digest, NodeId, OperatorId};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::behaviour::Behaviour;
use crate::circuits::Circuits;
use crate::config::MeshConfig;
use crate::counters::{Activity, Counters};
use crate::dial::Dialer;
use crate::ingest::{self, Deliveries, Delivery, Judged};
use crate::limit::{FRAMES, Limiter, OPERATOR_ITEMS, REQUESTS};
use crate::penalty::Offence;
use crate::priority::{PeerPriorities, Priority};
use crate::snapshot::{MeshStatus, Snapshot};
use crate::store::{FeedStore, WANTED_MAX};
use crate::sync::{AskId, Effect, Event, Sync};
use crate::topics::feed_topic;
use comparisons::Comparisons;
use notices::{CheckedNotice, Notices};
use peers::PeerTable;
use reach::Reachability;
use serve::{Reply, Serving};

/// Capacity of the queue of finished answers. If it is full, the tasks that make answers wait.
const REPLIES_MAX: usize = 64;

/// Capacity of the queue of store snapshots. Usually there is one, because only one task reads the store at a time.
const STORE_READS_MAX: usize = 4;

/// Most own frames kept while no peer is subscribed. Peers fetch older items by feed sync.
const UNHEARD_MAX: usize = 64;

/// Interval of [`Actor::maintain`].
const HOUSEKEEPING: Duration = Duration::from_millis(250);

/// Most open questions about the history of logs at a time.
const BEGINNINGS_MAX: usize = 16;

/// Longest time between two reads of the store. It can change without notice to the mesh, for example through an HTTP
/// request.
const READ_STORE_EVERY: Duration = Duration::from_secs(5);

/// Commands of [`Mesh`](crate::Mesh).
#[derive(Debug)]
pub(crate) enum Command {
    /// Gossip a frame.
    Publish(Vec<u8>),
    /// Read the store, because it has new content.
    ReadStore,
    /// Describe the mesh.
    Describe(oneshot::Sender<Snapshot>),
    /// Stop.
    Stop,
}

/// The state of the store, as far as feed sync needs it.
#[derive(Debug)]
struct StoreSnapshot {
    held: Vec<(NodeId, FeedHead)>,
    wanted: Vec<Digest>,
    told: Vec<Told>,
    beginnings: Vec<BeginningWanted>,
}

/// The reason for a dial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Dial {
    /// A bootstrap address, by its index.
    Bootstrap(usize),
    /// A peer from the book.
    Known(PeerId),
}

/// The parts that an actor is created from.
pub(crate) struct Start {
    pub(crate) keypair: Keypair,
    pub(crate) config: MeshConfig,
    pub(crate) counters: Counters,
    pub(crate) status: watch::Sender<MeshStatus>,
    /// The frames of own comparisons.
    pub(crate) comparisons: mpsc::Receiver<Vec<u8>>,
}

pub(crate) struct Actor<S> {
    swarm: Swarm<Behaviour>,
    store: Arc<S>,
    sync: Sync,
    dialer: Dialer,
    dials: HashMap<ConnectionId, Dial>,
    peer_table: PeerTable,
    reachability: Reachability,
    notices: Notices,
    comparisons: Comparisons,
    asks: HashMap<OutboundRequestId, (AskId, SyncRequest)>,
    frames: Limiter<PeerId>,
    requests: Limiter<PeerId>,
    operators: Limiter<OperatorId>,
    priorities: PeerPriorities,
    serving: Serving,
    counters: Counters,
    status: watch::Sender<MeshStatus>,
    channels: Channels,
    /// Own frames that no peer has received yet, newest first.
    unheard: VecDeque<Vec<u8>>,
    store_read: StoreRead,
    files_wanted: usize,
    beginnings_wanted: usize,
    began: Instant,
    store_read_at: Duration,
    wake_at: Option<Duration>,
}

/// Whether a task is reading the store, and whether it must be read once more after that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StoreRead {
    Idle,
    Running,
    RunningAndDue,
}

struct Channels {
    deliveries: Deliveries,
    judged: mpsc::Receiver<Judged>,
    reply: mpsc::Sender<Reply>,
    replies: mpsc::Receiver<Reply>,
    snapshot: mpsc::Sender<StoreSnapshot>,
    snapshots: mpsc::Receiver<StoreSnapshot>,
    checked: mpsc::Sender<CheckedNotice>,
    all_checked: mpsc::Receiver<CheckedNotice>,
}

impl<S: FeedStore> Actor<S> {
    /// Creates the actor, and starts the task that passes items to the store.
    pub(crate) fn new(swarm: Swarm<Behaviour>, store: Arc<S>, start: Start) -> Self {
        let Start { keypair, config, counters, status, comparisons } = start;
        let (deliveries, waiting) = ingest::queues();
        let (outbox, judged) = ingest::verdicts();
        let (reply, replies) = mpsc::channel(REPLIES_MAX);
        let (snapshot, snapshots) = mpsc::channel(STORE_READS_MAX);
        let (checked, all_checked) = mpsc::channel(notices::CHECKED_MAX);
        tokio::spawn(ingest::run(Arc::clone(&store), waiting, outbox));
        let comparisons = Comparisons::start(Arc::clone(&store), comparisons);
        Self {
            swarm,
            store,
            sync: Sync::new(config.seed),
            peer_table: PeerTable::new(keypair, &config),
            reachability: Reachability::new(Circuits::new(config.reach)),
            notices: Notices::default(),
            comparisons,
            dialer: Dialer::new(config.bootstrap),
            dials: HashMap::new(),
            asks: HashMap::new(),
            frames: Limiter::new(FRAMES),
            requests: Limiter::new(REQUESTS),
            operators: Limiter::new(OPERATOR_ITEMS),
            priorities: PeerPriorities::default(),
            serving: Serving::default(),
            counters,
            status,
            channels: Channels { deliveries, judged, reply, replies, snapshot, snapshots, checked, all_checked },
            unheard: VecDeque::new(),
            store_read: StoreRead::Idle,
            files_wanted: 0,
            beginnings_wanted: 0,
            began: Instant::now(),
            store_read_at: Duration::ZERO,
            wake_at: None,
        }
    }

    pub(crate) async fn run(mut self, mut commands: mpsc::Receiver<Command>) {
        let mut housekeeping = tokio::time::interval(HOUSEKEEPING);
        self.read_book().await;
        self.read_store();
        loop {
            // The branch with `wake` is disabled while there is no time to wake, so the default is never reached.
            let wake = self.began + self.wake_at.unwrap_or(Duration::from_hours(1));
            tokio::select! {
                command = commands.recv() => match command {
                    Some(Command::Publish(frame)) => self.publish(frame),
                    Some(Command::ReadStore) => self.read_store(),
                    Some(Command::Describe(answer)) => drop(answer.send(self.snapshot())),
                    Some(Command::Stop) | None => break,
                },
                event = self.swarm.select_next_some() => self.on_swarm(event),
                Some(judged) = self.channels.judged.recv() => self.on_judged(judged),
                Some(reply) = self.channels.replies.recv() => self.on_reply(reply),
                Some(snapshot) = self.channels.snapshots.recv() => self.on_store_read(snapshot),
                Some(checked) = self.channels.all_checked.recv() => self.on_notice_checked(checked),
                Some(checked) = self.comparisons.checked.recv() => self.on_comparison_checked(checked),
                () = tokio::time::sleep_until(wake), if self.wake_at.is_some() => self.feed_machine(Event::Tick),
                _ = housekeeping.tick() => self.maintain(),
            }
        }
        self.write_book().await;
        // Before `commands`, whose end is the sign that the ports are free.
        drop(self);
    }

    /// Returns the time since the actor was created.
    fn now(&self) -> Duration {
        self.began.elapsed()
    }

    /// Gossips an own item. Keeps it for later if no peer is subscribed yet.
    fn publish(&mut self, frame: Vec<u8>) {
        let outcome = match self.swarm.behaviour_mut().gossip.publish(feed_topic(), frame.clone()) {
            Ok(_) | Err(PublishError::Duplicate) => "gossiped",
            Err(PublishError::NoPeersSubscribedToTopic) => {
                self.unheard.truncate(UNHEARD_MAX - 1);
                self.unheard.push_front(frame);
                "unheard"
            }
            Err(error) => {
                tracing::debug!(%error, "own item was not gossiped: peers fetch it by feed sync");
                "not-gossiped"
            }
        };
        self.counters.count(Activity::Publish, outcome);
        self.read_store();
    }

    fn republish(&mut self) {
        for frame in std::mem::take(&mut self.unheard).into_iter().rev() {
            self.publish(frame);
        }
    }

    fn maintain(&mut self) {
        let now = self.now();
        self.frames.forget_full(now);
        self.requests.forget_full(now);
        self.operators.forget_full(now);
        self.serving.forget_old(now);
        self.maintain_comparisons();
        self.swarm.behaviour_mut().gate.sweep();
        if now.saturating_sub(self.store_read_at) >= READ_STORE_EVERY {
            self.read_store();
        }
        for (index, address) in self.dialer.due(now) {
            self.dial(Dial::Bootstrap(index), address.into());
        }
        self.dial_more();
        self.lift_bans();
        self.close_redundant_links(now);
        self.reserve_circuits(now);
        self.save_book(now);
    }

    fn dial(&mut self, dial: Dial, options: DialOpts) {
        let id = options.connection_id();
        self.dials.insert(id, dial);
        match self.swarm.dial(options) {
            Ok(()) => {}
            Err(error) => self.on_dial_failure(id, &error),
        }
    }

    fn on_dial_failure(&mut self, id: ConnectionId, error: &DialError) {
        let Some(dial) = self.dials.remove(&id) else { return };
        self.counters.count(Activity::Connection, "dial-failed");
        tracing::debug!(%error, ?dial, "dialling a peer failed");
        match (dial, error) {
            (Dial::Bootstrap(index), DialError::LocalPeerId { .. }) => self.dialer.own(index),
            (Dial::Bootstrap(index), _) => self.dialer.failed(index, self.now()),
            // These errors come from our own limits, or from another dial of the same peer. They are not its fault.
            (Dial::Known(_), DialError::Denied { .. } | DialError::DialPeerConditionFalse(_) | DialError::Aborted) => {}
            (Dial::Known(peer), _) => self.peer_table.failed(peer),
        }
    }

    /// Passes an event to the sync state machine, and carries out its effects.
    fn feed_machine(&mut self, event: Event) {
        // Each event returns a new time to wake, if one is needed.
        self.wake_at = None;
        for effect in self.sync.handle(event, self.began.elapsed()) {
            self.carry_out(effect);
        }
    }

    fn carry_out(&mut self, effect: Effect) {
        match effect {
            Effect::Ask { id, peer, request } => {
                let sent = self.swarm.behaviour_mut().sync.send_request(&peer, request.encode());
                self.asks.insert(sent, (id, request));
            }
            Effect::StoreItems { id, peer, items } => self.deliver_answer(id, peer, items),
            Effect::StoreFile(bytes) => self.keep(bytes),
            Effect::ReadStore => self.read_store(),
            Effect::Misbehaved { peer, reason } => {
                self.counters.count(Activity::Sync, reason);
                tracing::debug!(%peer, reason, "peer broke the sync protocol");
                self.punish(peer, Offence::Rejected);
            }
            Effect::LearnPeers { peer, records } => self.learn_records(peer, &records),
            Effect::StoreNotices { peer, notices } => self.check_notices(peer, notices),
            Effect::StoreBeginning { peer, wanted, beginning } => self.check_beginning(peer, wanted, beginning),
            Effect::WakeAt(at) => self.wake_at = Some(at),
        }
    }

    fn deliver_answer(&mut self, id: AskId, peer: PeerId, items: Vec<quorate_proto::verified::FeedItem>) {
        // Requested items have high priority. Their number is limited, because each peer has one request at a time.
        if self.channels.deliveries.put(Priority::High, Delivery::Answer { peer, id, items }).is_some() {
            self.counters.count(Activity::Sync, "busy");
            self.feed_machine(Event::Failed { id, peer });
        }
    }

    fn keep(&mut self, bytes: Vec<u8>) {
        self.counters.count(Activity::Sync, "blob");
        let (store, send) = (Arc::clone(&self.store), self.channels.snapshot.clone());
        tokio::spawn(async move {
            store.put_blob(bytes).await;
            let _ = send.send(read(store.as_ref()).await).await;
        });
    }

    /// Reads the store in the background. If a task is doing that already, the store is read once more after it.
    fn read_store(&mut self) {
        if self.store_read != StoreRead::Idle {
            self.store_read = StoreRead::RunningAndDue;
            return;
        }
        self.store_read = StoreRead::Running;
        self.store_read_at = self.now();
        let (store, send) = (Arc::clone(&self.store), self.channels.snapshot.clone());
        tokio::spawn(async move {
            let _ = send.send(read(store.as_ref()).await).await;
        });
    }

    fn on_store_read(&mut self, snapshot: StoreSnapshot) {
        let again = self.store_read == StoreRead::RunningAndDue;
        self.store_read = StoreRead::Idle;
        (self.files_wanted, self.beginnings_wanted) = (snapshot.wanted.len(), snapshot.beginnings.len());
        self.feed_machine(Event::Held(snapshot.held));
        self.feed_machine(Event::Wanted(snapshot.wanted));
        self.feed_machine(Event::Known { notices: notices_digest(&snapshot.told), beginnings: snapshot.beginnings });
        self.publish_notices(snapshot.told);
        if again {
            self.read_store();
        }
    }
}

async fn read<S: FeedStore>(store: &S) -> StoreSnapshot {
    let mut wanted = store.wanted_blobs().await;
    wanted.truncate(WANTED_MAX);
    let mut beginnings = store.wanted_beginnings().await;
    beginnings.truncate(BEGINNINGS_MAX);
    StoreSnapshot { held: store.heads().await, wanted, told: store.notices().await, beginnings }
}
