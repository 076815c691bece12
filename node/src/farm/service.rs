//! The node's end of the connections to its workers.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_proto::Digest;
use tokio::task::{JoinSet, spawn_blocking};
use tonic::transport::server::TcpIncoming;
use tonic::transport::{Server, ServerTlsConfig};
use tonic::{Request, Response, Status};

use super::link::Welcome;
use super::remembered::{decode_memory, encode_memory};
use super::roster::{Member, Roster};
use super::rpc::farm_server::{self, FarmServer};
use super::rpc::{HandInRequest, HandInResponse, HelloRequest, LeaseRequest, LeaseResponse, RenewRequest, RenewResponse};
use super::{Builder, Delivery, Farm, MESSAGE_BYTES_MAX, Remembered, Report, Stage};

/// How often leases are looked at, and the list of workers is read.
const TICK: Duration = Duration::from_millis(500);

/// Longest time that a worker waits for a job in one call, and that a stranger has for its handshake.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// The running server. It ends when this is dropped.
pub(crate) struct Serving {
    pub(crate) address: SocketAddr,
    pub(crate) service: Service,
    _tasks: JoinSet<()>,
}

#[derive(Clone)]
pub(crate) struct Service {
    pub(crate) farm: Farm,
    roster: Roster,
    members: Arc<RwLock<BTreeMap<String, Member>>>,
    welcome: Welcome,
}

impl Serving {
    /// Listens for workers. Each is told the settings in `welcome`.
    pub(crate) fn start(address: SocketAddr, farm: Farm, roster: Roster, welcome: Welcome) -> anyhow::Result<Self> {
        let credentials = roster.of_node()?;
        let tls = ServerTlsConfig::new().identity(credentials.identity()).client_ca_root(credentials.authority()).timeout(WAIT_MAX);
        let listening = || format!("cannot listen on {address}: choose another address in `workers.listen`");
        let incoming = TcpIncoming::bind(address).with_context(listening)?.with_nodelay(Some(true));
        let address = incoming.local_addr()?;
        let service = Service { farm, members: Arc::new(RwLock::new(roster.members()?)), roster, welcome };
        let mut server = Server::builder().tls_config(tls)?.http2_keepalive_interval(Some(WAIT_MAX));
        let server = server.add_service(FarmServer::new(service.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX));
        let mut tasks = JoinSet::new();
        tasks.spawn(async move {
            if let Err(error) = server.serve_with_incoming(incoming).await {
                tracing::error!(error = &error as &dyn std::error::Error, "workers are no longer served: restart the node");
            }
        });
        tasks.spawn(service.clone().keep_up());
        Ok(Self { address, service, _tasks: tasks })
    }
}

impl Service {
    /// The workers that were invited.
    pub(crate) fn members(&self) -> BTreeMap<String, Member> {
        self.members.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    async fn keep_up(self) {
        let (mut shown, mut complaint) = (None, None);
        loop {
            self.farm.dispatch().tick(Instant::now());
            let (service, workers) = (self.clone(), self.farm.figures().workers);
            let news = (shown.replace(workers.clone()).as_ref() != Some(&workers)).then_some(workers);
            let write = move || service.read_roster().and_then(|()| Ok(news.map_or(Ok(()), |news| service.roster.show(&news))?));
            let error = spawn_blocking(write).await.ok().and_then(Result::err).map(|error| format!("{error:#}"));
            if let Some(error) = error.as_ref().filter(|_| error != complaint) {
                tracing::error!(error, "cannot keep the list of workers");
            }
            complaint = error;
            self.farm.changed();
            tokio::time::sleep(TICK).await;
        }
    }

    /// Reads the list of workers, and writes down who is shut out.
    fn read_roster(&self) -> anyhow::Result<()> {
        // Held meanwhile, so that an older list never replaces a newer one.
        let mut members = self.members.write().unwrap_or_else(PoisonError::into_inner);
        let before = std::mem::replace(&mut *members, self.roster.members()?);
        // A name that was invited anew belongs to another worker.
        let is_same = |name: &str, member: &Member| before.get(name).is_none_or(|before| before.certificate == member.certificate);
        let is_admitted = |name: &str| members.get(name).is_some_and(|member| member.shut_out.is_none() && is_same(name, member));
        let banned = self.farm.dispatch().admit(is_admitted);
        for (name, reason) in banned {
            tracing::error!(worker = name, reason, "a worker is shut out: examine it, and enqueue again what it has built");
            if let Some(member) = members.get_mut(&name) {
                member.shut_out = Some(reason);
                self.roster.shut_out(&name, member)?;
            }
        }
        Ok(())
    }

    /// The name of the worker that calls, if it is admitted.
    async fn caller<T>(&self, request: &Request<T>) -> Result<String, Status> {
        let certificate = request.peer_certs().and_then(|chain| chain.first().map(|own| Digest::of(own)));
        let find = || {
            let members = self.members.read().unwrap_or_else(PoisonError::into_inner);
            let found = members.iter().find(|(_, member)| Some(member.certificate) == certificate);
            found.map(|(name, member)| (name.clone(), member.shut_out.clone()))
        };
        if find().is_none() {
            // It may have been invited a moment ago.
            let service = self.clone();
            let read = spawn_blocking(move || service.read_roster()).await;
            read.ok().and_then(Result::ok).ok_or_else(|| Status::unavailable("the node cannot read its list of workers"))?;
        }
        match find() {
            Some((name, None)) => Ok(name),
            Some((name, Some(reason))) => Err(Status::permission_denied(format!("the node has shut out worker {name}: {reason}"))),
            None => Err(Status::permission_denied("this worker was removed: `quorate-node workers invite NAME` prints a new line")),
        }
    }
}

#[tonic::async_trait]
impl farm_server::Farm for Service {
    async fn hello(&self, request: Request<HelloRequest>) -> Result<Response<Welcome>, Status> {
        let name = self.caller(&request).await?;
        tracing::info!(worker = name, "a worker has joined");
        Ok(Response::new(Welcome { name, ..self.welcome.clone() }))
    }

    async fn lease(&self, request: Request<LeaseRequest>) -> Result<Response<LeaseResponse>, Status> {
        let stage = if request.get_ref().account { Stage::Account } else { Stage::Build };
        // The number of subscribers tells the node how many workers wait.
        let mut offered = self.farm.0.offered[stage as usize].subscribe();
        let until = Instant::now() + WAIT_MAX.min(Duration::from_secs(self.welcome.lease_seconds) / 3);
        self.farm.0.wanted.notify_one();
        loop {
            let builder = Builder::Worker(self.caller(&request).await?);
            let leased = self.farm.dispatch().lease(&builder, stage, Instant::now());
            if let Some((fence, id, task)) = leased {
                tracing::info!(package = %task.job().package, job = %id, %builder, "{stage} begins");
                let assignment = serde_json::to_vec(&task.assignment).map_err(|error| Status::internal(error.to_string()))?;
                let origin = encode_memory(task.origin.as_ref());
                let tags = encode_memory(task.tags.as_ref());
                let advisories = encode_memory(Some(&*task.advisories).filter(|_| stage == Stage::Build));
                let refs = encode_memory(task.refs.as_ref());
                return Ok(Response::new(LeaseResponse { fence, assignment, origin, tags, advisories, refs }));
            }
            if tokio::time::timeout_at(until.into(), offered.changed()).await.is_err() || Instant::now() >= until {
                return Ok(Response::new(LeaseResponse::default()));
            }
        }
    }

    async fn renew(&self, request: Request<RenewRequest>) -> Result<Response<RenewResponse>, Status> {
        let builder = Builder::Worker(self.caller(&request).await?);
        let fits = self.farm.dispatch().renew(&builder, request.get_ref().fence, Instant::now());
        fits.then(|| Response::new(RenewResponse {})).ok_or_else(too_late)
    }

    async fn hand_in(&self, request: Request<HandInRequest>) -> Result<Response<HandInResponse>, Status> {
        let builder = Builder::Worker(self.caller(&request).await?);
        let request = request.into_inner();
        let fence = request.fence;
        let task = self.farm.dispatch().leased_task(&builder, fence);
        if let (Some(check), Ok(Some(refs))) = (task.as_ref().and_then(|task| task.refs.as_ref()), decode_memory(&request.refs)) {
            check.answer(refs);
        }
        let read = spawn_blocking(move || (!request.report.is_empty()).then(|| read_delivery(&request)).transpose()).await;
        let unreadable =
            |error| Status::invalid_argument(format!("a finding cannot be read ({error}): install the same release as the node"));
        let delivery = read.map_err(|error| Status::internal(error.to_string()))?.map_err(unreadable)?;
        self.farm.hand_in(&builder, fence, delivery).then(|| Response::new(HandInResponse {})).ok_or_else(too_late)
    }
}

fn read_delivery(request: &HandInRequest) -> serde_json::Result<Delivery> {
    let Report { outcome, precedent } = serde_json::from_slice(&request.report)?;
    let comparison = (!request.comparison.is_empty()).then(|| serde_json::from_slice(&request.comparison)).transpose()?;
    Ok(Delivery { outcome, remembered: Remembered { precedent, origin: decode_memory(&request.origin)? }, comparison })
}

fn too_late() -> Status {
    Status::aborted("the lease has ended")
}
