//! The libp2p behaviours of one peer, and the swarm that runs them over QUIC and TCP.

#![expect(unreachable_code, reason = "the derived `NetworkBehaviour` passes on events of behaviours that have none")]

use std::time::Duration;

use libp2p::dns::{ResolverConfig, ResolverOpts};
use libp2p::gossipsub::{
    self, ConfigBuilder, MessageAuthenticity, PeerScoreParams, PeerScoreThresholds, TopicScoreParams, ValidationMode,
    WhitelistSubscriptionFilter,
};
use libp2p::identity::Keypair;
use libp2p::request_response::{self, ProtocolSupport};
use libp2p::swarm::NetworkBehaviour;
use libp2p::swarm::behaviour::toggle::Toggle;
use libp2p::{
    StreamProtocol, Swarm, SwarmBuilder, allow_block_list, autonat, connection_limits, dcutr, identify, kad, memory_connection_limits,
    noise, ping, relay, tcp, yamux,
};
use quorate_proto::wire::{FEED_ITEM_BYTES_MAX, SYNC_PROTOCOL};

use crate::codec::SyncCodec;
use crate::config::{MeshConfig, MeshError, Reach};
use crate::counters::Counters;
use crate::gate::Gate;
use crate::topics::{OurTopics, comparison_topic, feed_topic, message_id, notice_topic, subscriptions};

/// Bytes that gossipsub adds to a frame: topic and field headers.
const FRAME_OVERHEAD_BYTES: usize = 1024;

/// Most messages that wait for one slow peer, which is at most 32 MiB. The peer fetches the results that it has missed by feed sync.
const UNSENT_PER_PEER_MAX: usize = 512;

/// Time limit for the answer to a sync request. It is enough for 4 MiB over a slow line.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// Most sync requests served at the same time on one connection. An honest peer sends one at a time.
const STREAMS_PER_CONNECTION_MAX: usize = 8;

/// Time after which an unused connection closes. Peers ask for heads every 30 seconds, so this affects only peers without
/// feed sync.
const IDLE_TIMEOUT: Duration = Duration::from_mins(10);

/// Most incoming handshakes at the same time. A handshake is the most expensive operation that strangers can cause. Refused
/// peers dial again.
const HANDSHAKES_MAX: u32 = 32;

/// Time limit for a connection including its handshake. It must be below the 10 s after which `AutoNAT` repeats a test.
/// Otherwise a peer behind a router that drops packets would be tested again and again, without a result.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(8);

/// The protocol of the routing table.
const KAD_PROTOCOL: StreamProtocol = StreamProtocol::new("/quorate/kad/1");

/// Connections that lookups in the routing table may open in addition to the wanted peers.
const LOOKUP_CONNECTIONS_MAX: usize = 8;

/// Limits of a relayed connection. They leave room for feed sync, because some peers never get a direct connection.
const CIRCUIT_BYTES_MAX: u64 = 64 << 20;
const CIRCUIT_TIME_MAX: Duration = Duration::from_mins(30);
const CIRCUITS_MAX: usize = 64;

type Gossip = gossipsub::Behaviour<OurTopics, WhitelistSubscriptionFilter>;

#[derive(NetworkBehaviour)]
pub(crate) struct Behaviour {
    memory: memory_connection_limits::Behaviour,
    limits: connection_limits::Behaviour,
    pub(crate) gate: Gate,
    pub(crate) banned: allow_block_list::Behaviour<allow_block_list::BlockedPeers>,
    pub(crate) gossip: Gossip,
    pub(crate) sync: request_response::Behaviour<SyncCodec>,
    identify: identify::Behaviour,
    ping: ping::Behaviour,
    pub(crate) kad: kad::Behaviour<kad::store::MemoryStore>,
    relay_client: relay::client::Behaviour,
    relay: Toggle<relay::Behaviour>,
    dcutr: dcutr::Behaviour,
    /// Enabled only if the configuration does not say whether we can be dialled, because it stores every address that any peer
    /// reports for us.
    autonat_client: Toggle<autonat::v2::client::Behaviour>,
    autonat_server: Toggle<autonat::v2::server::Behaviour>,
}

/// Creates a swarm that does not listen yet.
pub(crate) fn swarm(keypair: Keypair, config: &MeshConfig, counters: &Counters) -> Result<Swarm<Behaviour>, MeshError> {
    let refused = |reason: String| MeshError::Transport { reason };
    let (resolver, options) = hickory_resolver::system_conf::read_system_conf().unwrap_or_else(|error| {
        tracing::debug!(%error, "no name server is configured: only names in the hosts file are resolved");
        (ResolverConfig::from_parts(None, Vec::new(), Vec::new()), ResolverOpts::default())
    });
    let swarm = SwarmBuilder::with_existing_identity(keypair)
        .with_tokio()
        .with_tcp(tcp::Config::default().nodelay(true), noise::Config::new, yamux::Config::default)
        .map_err(|e| refused(e.to_string()))?
        .with_quic()
        .with_dns_config(resolver, options)
        .with_relay_client(noise::Config::new, yamux::Config::default)
        .map_err(|e| refused(e.to_string()))?
        .with_behaviour(|keypair, circuits| behaviour(keypair, circuits, config, counters).map_err(Box::from))
        .map_err(|e| refused(e.to_string()))?
        .with_swarm_config(|swarm| swarm.with_idle_connection_timeout(IDLE_TIMEOUT))
        .with_connection_timeout(CONNECTION_TIMEOUT)
        .build();
    Ok(swarm)
}

fn behaviour(
    keypair: &Keypair,
    relay_client: relay::client::Behaviour,
    config: &MeshConfig,
    counters: &Counters,
) -> Result<Behaviour, MeshError> {
    let own = keypair.public().to_peer_id();
    let sync_config =
        request_response::Config::default().with_request_timeout(REQUEST_TIMEOUT).with_max_concurrent_streams(STREAMS_PER_CONNECTION_MAX);
    let sync_protocol = [(StreamProtocol::new(SYNC_PROTOCOL), ProtocolSupport::Full)];
    let identify = identify::Config::new("/quorate/1".to_owned(), keypair.public())
        .with_agent_version(concat!("quorate/", env!("CARGO_PKG_VERSION")).to_owned())
        // Peers learn new addresses at once, and not only with the next connection.
        .with_push_listen_addr_updates(true);
    Ok(Behaviour {
        memory: memory_connection_limits::Behaviour::with_max_bytes(config.memory_bytes_max),
        limits: limits(config),
        gate: Gate::new(config.limited),
        banned: allow_block_list::Behaviour::default(),
        gossip: gossip()?,
        sync: request_response::Behaviour::with_codec(SyncCodec::new(counters.clone()), sync_protocol, sync_config),
        identify: identify::Behaviour::new(identify),
        ping: ping::Behaviour::new(ping::Config::default()),
        kad: routing(own, config),
        relay_client,
        relay: config.relay.then(|| relay::Behaviour::new(own, relay_config())).into(),
        dcutr: dcutr::Behaviour::new(own),
        autonat_client: (config.reach == Reach::Automatic).then(autonat::v2::client::Behaviour::default).into(),
        autonat_server: config.relay.then(autonat::v2::server::Behaviour::default).into(),
    })
}

fn limits(config: &MeshConfig) -> connection_limits::Behaviour {
    let outgoing = config.peers_wanted + config.bootstrap.len() + LOOKUP_CONNECTIONS_MAX;
    let limits = connection_limits::ConnectionLimits::default()
        .with_max_pending_incoming(Some(config.connections_max.min(HANDSHAKES_MAX)))
        .with_max_established_incoming(Some(config.connections_max))
        .with_max_established_outgoing(Some(u32::try_from(outgoing).unwrap_or(u32::MAX)))
        // A relayed and a direct connection, each possibly twice, because both sides can dial at the same time.
        .with_max_established_per_peer(Some(4));
    connection_limits::Behaviour::new(limits)
}

fn relay_config() -> relay::Config {
    relay::Config {
        max_circuits: CIRCUITS_MAX,
        max_circuit_duration: CIRCUIT_TIME_MAX,
        max_circuit_bytes: CIRCUIT_BYTES_MAX,
        ..relay::Config::default()
    }
}

/// Creates the routing table, which finds peers that no known peer has named. It stores no records for others.
fn routing(own: libp2p::PeerId, config: &MeshConfig) -> kad::Behaviour<kad::store::MemoryStore> {
    let mut kad_config = kad::Config::new(KAD_PROTOCOL);
    kad_config.set_record_filtering(kad::StoreInserts::FilterBoth);
    let mut kad = kad::Behaviour::with_config(own, kad::store::MemoryStore::new(own), kad_config);
    // Other peers would waste their lookups on a server that they cannot dial.
    let serves = !config.listen.is_empty() && config.reach != Reach::Behind;
    kad.set_mode(Some(if serves { kad::Mode::Server } else { kad::Mode::Client }));
    kad
}

/// Creates gossipsub. Its messages are anonymous, because each item has the signature of its node already. A message is
/// passed on only after the store has verified the item.
fn gossip() -> Result<Gossip, MeshError> {
    let refused = |reason: String| MeshError::Transport { reason };
    let config = ConfigBuilder::default()
        .validation_mode(ValidationMode::Anonymous)
        .validate_messages()
        .message_id_fn(message_id)
        .max_transmit_size(FEED_ITEM_BYTES_MAX + FRAME_OVERHEAD_BYTES)
        .connection_handler_queue_len(UNSENT_PER_PEER_MAX)
        .heartbeat_initial_delay(Duration::from_millis(100))
        .heartbeat_interval(Duration::from_millis(700))
        .duplicate_cache_time(Duration::from_mins(2))
        .build()
        .map_err(|e| refused(e.to_string()))?;
    let anonymous = MessageAuthenticity::Anonymous;
    let gossip = Gossip::new_with_subscription_filter_and_transform(anonymous, config, subscriptions(), OurTopics);
    let mut gossip = gossip.map_err(|e| refused(e.to_owned()))?;
    gossip.with_peer_score(score_parameters(), PeerScoreThresholds::default()).map_err(refused)?;
    gossip.subscribe(&feed_topic()).map_err(|e| refused(e.to_string()))?;
    gossip.subscribe(&notice_topic()).map_err(|e| refused(e.to_string()))?;
    gossip.subscribe(&comparison_topic()).map_err(|e| refused(e.to_string()))?;
    Ok(gossip)
}

/// Returns the rules for the score of peers. Only invalid messages lower it. Silence does not, because an honest node may
/// have no results for hours.
fn score_parameters() -> PeerScoreParams {
    let topic = TopicScoreParams {
        mesh_message_deliveries_weight: 0.0,
        mesh_failure_penalty_weight: 0.0,
        invalid_message_deliveries_weight: -20.0,
        ..TopicScoreParams::default()
    };
    // Comparisons earn no score. Otherwise peers that do not know their topic would lose their places in the mesh of the feed topic.
    let comparisons = TopicScoreParams { time_in_mesh_weight: 0.0, first_message_deliveries_weight: 0.0, ..topic.clone() };
    PeerScoreParams {
        topics: [(feed_topic().hash(), topic.clone()), (notice_topic().hash(), topic), (comparison_topic().hash(), comparisons)].into(),
        // The application sets this part from the peer's penalty points, which include offences over feed sync.
        app_specific_weight: 1.0,
        // Many peers can share an address without any fault, for example behind one relay. `gate` limits addresses.
        ip_colocation_factor_weight: 0.0,
        ..PeerScoreParams::default()
    }
}
