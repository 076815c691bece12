//! Carries calls to the coordinator as gRPC-Web, through the node's ordinary HTTP client.
//!
//! So they take the same way as joining does: through `HTTPS_PROXY` and any reverse proxy, with the same authorities. Coordinators
//! of earlier releases know only plain gRPC, and get the call again in that form.

use std::time::Duration;

use axum::body::{Bytes, to_bytes};
use axum::http::{Request, Response, StatusCode, Version, header};
use tonic::Status;
use tonic::body::Body;
use tonic::transport::{Channel, Endpoint};
use tonic_web::{GrpcWebCall, GrpcWebClientService};
use tower::util::BoxCloneSyncService;
use tower::{ServiceExt as _, service_fn};

/// Longest time for a call.
const CALL_MAX: Duration = Duration::from_mins(1);

/// Largest request or answer, in bytes.
const BODY_BYTES_MAX: usize = 16 << 20;

/// The connection to a coordinator. It is opened when it is first needed.
pub(crate) type Link = BoxCloneSyncService<Request<Body>, Response<Body>, Status>;

#[derive(Clone)]
struct Ways {
    address: String,
    web: reqwest::Client,
    plain: Channel,
}

pub(crate) fn to(address: &str, plain: Endpoint) -> Result<Link, reqwest::Error> {
    let plain = plain.connect_timeout(Duration::from_secs(5)).timeout(CALL_MAX).connect_lazy();
    let web = quorate_registries::http::client::client(CALL_MAX)?;
    let ways = Ways { address: address.trim_end_matches('/').to_owned(), web, plain };
    Ok(Link::new(service_fn(move |request| ways.clone().call(request))))
}

impl Ways {
    async fn call(self, request: Request<Body>) -> Result<Response<Body>, Status> {
        let (head, body) = request.into_parts();
        let body = whole(axum::body::Body::new(body)).await?;
        let request = || Request::from_parts(head.clone(), Body::new(axum::body::Body::from(body.clone())));
        let ways = self.clone();
        let web = GrpcWebClientService::new(service_fn(move |request| ways.clone().post(request)));
        let answer = web.oneshot(request()).await?;
        let kind = answer.headers().get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
        match answer.status() {
            StatusCode::OK if kind.starts_with("application/grpc-web") => Ok(answer.map(Body::new)),
            StatusCode::OK if kind.starts_with("application/grpc") => self.plain.oneshot(request()).await.map_err(unreached),
            StatusCode::PAYLOAD_TOO_LARGE => Err(Status::out_of_range("a proxy refuses a request of this size: raise its limit to 9 MiB")),
            // Without its headers: the date of a proxy's error is no answer of the coordinator.
            status => Err(Status::unavailable(format!("{} answers with status {status}, and not as a coordinator", self.address))),
        }
    }

    async fn post(self, request: Request<GrpcWebCall<Body>>) -> Result<Response<axum::body::Body>, Status> {
        let (head, body) = request.into_parts();
        let body = whole(axum::body::Body::new(body)).await?;
        let sent = self.web.post(format!("{}{}", self.address, head.uri.path())).headers(head.headers).body(body).send().await;
        let (mut head, body) = Response::from(sent.map_err(unreached)?).into_parts();
        head.version = Version::HTTP_2;
        Ok(Response::from_parts(head, whole(axum::body::Body::new(body)).await?.into()))
    }
}

async fn whole(body: axum::body::Body) -> Result<Bytes, Status> {
    to_bytes(body, BODY_BYTES_MAX).await.map_err(unreached)
}

fn unreached(error: impl Into<anyhow::Error>) -> Status {
    Status::unavailable(format!("{:#}", error.into()))
}
