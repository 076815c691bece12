//! A worker's end of its connection to the node, and the line with which it joins.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use data_encoding::{BASE64, BASE64URL_NOPAD};
use quorate_engine::account::memory::Origin;
use quorate_engine::pipeline::ComparisonDetails;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity};
use tonic::{Code, Status};

use super::remembered::{decode_memory, encode_memory};
pub use super::rpc::HelloResponse as Welcome;
use super::rpc::farm_client::FarmClient;
use super::rpc::{HandInRequest, HelloRequest, LeaseRequest, RenewRequest};
use super::{Assignment, MESSAGE_BYTES_MAX, Report, Stage, Task};

/// The name in the node's certificate. Only the node's own authority is trusted, so the host's name does not matter.
pub(super) const NODE_NAME: &str = "node.quorate.invalid";

const PREFIX: &str = "quorate-worker1:";

/// Time limits of connecting and of a call, and how soon a dead connection is noticed.
const CONNECT_MAX: Duration = Duration::from_secs(5);
const CALL_MAX: Duration = Duration::from_mins(1);
const PING_EVERY: Duration = Duration::from_secs(5);

/// What one end needs for mutual TLS, as DER.
#[derive(Clone)]
pub(super) struct Credentials {
    pub(super) authority: Vec<u8>,
    pub(super) certificate: Vec<u8>,
    pub(super) key: Vec<u8>,
}

/// Everything that a worker needs to join. It is a secret.
#[derive(Clone)]
pub struct JoinLine {
    /// Host and port of the node.
    pub address: String,
    pub(super) credentials: Credentials,
}

/// A text that is not a line for a worker.
#[derive(Debug, thiserror::Error)]
#[error("this is not a whole line for a worker: `quorate-node workers invite NAME` prints one, which begins with `{PREFIX}`")]
pub struct NoJoinLine;

/// Why a call to the node failed.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    /// The node does not admit this worker. Asking again does not help.
    #[error("{0}")]
    Refused(String),
    /// The lease has ended.
    #[error("the node has given the job to another builder")]
    TooLate,
    /// The node may answer later.
    #[error("{0}")]
    Unreachable(String),
}

/// A connection to the node. It is made again when it breaks. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Link(FarmClient<Channel>);

/// What a worker hands in besides its [`Report`].
#[derive(Clone, Copy, Default)]
pub(crate) struct Extras<'a> {
    /// The release to remember of a release file or image.
    pub(crate) origin: Option<&'a Origin>,
    pub(crate) comparison: Option<&'a ComparisonDetails>,
    /// The digest of the refs that were listed before the comparison.
    pub(crate) refs: Option<quorate_proto::Digest>,
}

impl Credentials {
    pub(super) fn authority(&self) -> Certificate {
        Certificate::from_pem(pem("CERTIFICATE", &self.authority))
    }

    pub(super) fn identity(&self) -> Identity {
        Identity::from_pem(pem("CERTIFICATE", &self.certificate), pem("PRIVATE KEY", &self.key))
    }
}

fn pem(label: &str, der: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64.encode(der))
}

/// Refuses what is not a host with a port.
pub fn check_address(address: &str) -> Result<(), String> {
    let parsed = address.parse::<tonic::codegen::http::uri::Authority>().ok().filter(|_| !address.contains([',', '@']));
    parsed.and_then(|parsed| parsed.port_u16()).map(drop).ok_or_else(|| "write a host and a port, such as `node.example:7900`".to_owned())
}

impl fmt::Display for JoinLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Credentials { authority, certificate, key } = &self.credentials;
        let parts = [key, certificate, authority].map(|der| BASE64URL_NOPAD.encode(der)).join(",");
        write!(f, "{PREFIX}{},{parts},{}", self.address, checksum(&parts))
    }
}

/// Tells a mistyped line from a node that is away.
fn checksum(parts: &str) -> String {
    BASE64URL_NOPAD.encode(&quorate_proto::Digest::of(parts.as_bytes()).as_bytes()[..6])
}

impl FromStr for JoinLine {
    type Err = NoJoinLine;

    /// Reads the line, also with the command before it.
    fn from_str(text: &str) -> Result<Self, NoJoinLine> {
        let (address, rest) =
            text.split_once(PREFIX).and_then(|(_, rest)| rest.trim_end().trim_end_matches('\'').split_once(',')).ok_or(NoJoinLine)?;
        let (rest, _) = rest.rsplit_once(',').filter(|(parts, sum)| checksum(parts) == *sum).ok_or(NoJoinLine)?;
        let parts = rest.split(',').map(|part| BASE64URL_NOPAD.decode(part.as_bytes()).ok()).collect::<Option<Vec<_>>>();
        let [key, certificate, authority] = parts.and_then(|parts| parts.try_into().ok()).ok_or(NoJoinLine)?;
        check_address(address).map_err(|_| NoJoinLine)?;
        rustls::RootCertStore::empty().add(authority.clone().into()).map_err(|_| NoJoinLine)?;
        Ok(Self { address: address.to_owned(), credentials: Credentials { authority, certificate, key } })
    }
}

impl Link {
    /// Prepares the connection. It is made by the first call.
    pub fn to(JoinLine { address, credentials }: &JoinLine) -> Result<Self, NoJoinLine> {
        let tls = ClientTlsConfig::new().domain_name(NODE_NAME).ca_certificate(credentials.authority()).identity(credentials.identity());
        let endpoint = Endpoint::from_shared(format!("https://{address}")).and_then(|node| node.tls_config(tls.timeout(CONNECT_MAX)));
        let endpoint = endpoint.map_err(|_| NoJoinLine)?.connect_timeout(CONNECT_MAX).timeout(CALL_MAX);
        let channel = endpoint.http2_keep_alive_interval(PING_EVERY).keep_alive_timeout(2 * PING_EVERY).connect_lazy();
        Ok(Self(FarmClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)))
    }

    /// Asks for the worker's name and the node's settings.
    pub async fn hello(&mut self) -> Result<Welcome, LinkError> {
        let welcome = self.0.hello(HelloRequest {}).await?.into_inner();
        match env!("CARGO_PKG_VERSION") {
            own if own == welcome.version => Ok(welcome),
            own => Err(LinkError::Refused(format!("the node runs release {} and this worker {own}: install the same", welcome.version))),
        }
    }

    /// Waits some seconds for a job. Returns it with the fence of its lease.
    pub async fn lease(&mut self) -> Result<Option<(u64, Assignment)>, LinkError> {
        Ok(self.lease_task(Stage::Build).await?.map(|(fence, task)| (fence, task.assignment)))
    }

    /// The same, with the release that the node remembers of a release file or image.
    pub(crate) async fn lease_task(&mut self, stage: Stage) -> Result<Option<(u64, Task)>, LinkError> {
        let leased = self.0.lease(LeaseRequest { account: stage == Stage::Account }).await?.into_inner();
        if leased.assignment.is_empty() {
            return Ok(None);
        }
        let unreadable = |error| LinkError::Refused(format!("a job cannot be read ({error}): install the same release as the node"));
        let assignment = serde_json::from_slice(&leased.assignment).map_err(unreadable)?;
        let origin = decode_memory(&leased.origin).map_err(unreadable)?;
        let tags = decode_memory(&leased.tags).map_err(unreadable)?;
        let advisories = decode_memory::<Vec<_>>(&leased.advisories).map_err(unreadable)?.unwrap_or_default().into();
        let refs = decode_memory(&leased.refs).map_err(unreadable)?;
        Ok(Some((leased.fence, Task { assignment, origin, tags, advisories, refs })))
    }

    /// Keeps a lease alive.
    pub async fn renew(&mut self, fence: u64) -> Result<(), LinkError> {
        self.0.renew(RenewRequest { fence }).await?;
        Ok(())
    }

    /// Ends a lease. Without a report the job is given back.
    pub async fn hand_in(&mut self, fence: u64, report: Option<&Report>) -> Result<(), LinkError> {
        self.hand_in_with(fence, report, Extras::default()).await
    }

    /// The same, with the parts of a delivery that a [`Report`] lacks.
    pub(crate) async fn hand_in_with(&mut self, fence: u64, report: Option<&Report>, extras: Extras<'_>) -> Result<(), LinkError> {
        let origin = encode_memory(extras.origin);
        let comparison = extras.comparison.map(|details| serde_json::to_vec(details).expect("texts and numbers always serialise"));
        let comparison = comparison.unwrap_or_default();
        let refs = encode_memory(extras.refs.as_ref());
        let encode = |report: &Report| serde_json::to_vec(report).expect("a report holds nothing that JSON cannot say");
        let mut report = report.map_or_default(encode);
        if report.len() + origin.len() + comparison.len() + refs.len() > MESSAGE_BYTES_MAX - 64 {
            let reason = format!("the finding has {} bytes, and the limit is {MESSAGE_BYTES_MAX}", report.len());
            report = encode(&Report { outcome: Err(crate::queue::Failure::Final(reason)), precedent: None });
        }
        self.0.hand_in(HandInRequest { fence, report, origin, comparison, refs }).await?;
        Ok(())
    }
}

impl From<Status> for LinkError {
    fn from(status: Status) -> Self {
        let causes = std::iter::successors(std::error::Error::source(&status), |cause| cause.source());
        let cause = causes.last().map_or_else(|| status.message().to_owned(), ToString::to_string);
        match status.code() {
            Code::PermissionDenied | Code::InvalidArgument => Self::Refused(status.message().to_owned()),
            Code::Aborted => Self::TooLate,
            _ if cause.contains("invalid peer certificate") => {
                Self::Refused(format!("the server is not the node that made this line ({cause}): check its address, or get a new line"))
            }
            _ => Self::Unreachable(cause),
        }
    }
}
