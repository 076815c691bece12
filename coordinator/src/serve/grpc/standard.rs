//! The services that every gRPC tool knows: health, and reflection, which describes all services.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::response::IntoResponse;
use futures::{Stream, stream};
use tokio::sync::watch;
use tonic::codegen::Service;
use tonic::server::NamedService;
use tonic::{Request, Response, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_server::{Health, HealthServer};
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};
use tonic_reflection::server::Builder;

use crate::rpc::{comparisons_server, coordinator_server};
use crate::serve::health::Problem;
use crate::serve::site::App;

/// Everything that `coordinator.proto` says.
const DESCRIPTION: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/coordinator.pb"));

/// Largest question about a service, in bytes.
const QUESTION_BYTES_MAX: usize = 4 * 1024;

/// Time between two looks for a client that waits for a change.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The service `grpc.health.v1.Health`, which says the same as `/readyz`.
pub(super) fn health(app: &App) -> Router {
    route(HealthServer::new(Condition { app: Arc::clone(app), stopping: app.views.stopping() }))
}

/// The service `grpc.reflection`, in both versions that tools use.
pub(super) fn reflection() -> Router {
    let described = || {
        let ours = Builder::configure().register_encoded_file_descriptor_set(DESCRIPTION);
        ours.register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
    };
    let new = described().build_v1().expect("the build wrote the description");
    let old = described().build_v1alpha().expect("the build wrote the description");
    route(new.max_decoding_message_size(QUESTION_BYTES_MAX)).merge(route(old.max_decoding_message_size(QUESTION_BYTES_MAX)))
}

/// Routes the methods of a service.
pub(super) fn route<S>(service: S) -> Router
where
    S: Service<axum::extract::Request, Error = Infallible, Response: IntoResponse, Future: Send>
        + NamedService
        + Clone
        + Send
        + Sync
        + 'static,
{
    Router::new().route_service(&format!("/{}/{{*method}}", S::NAME), service)
}

#[derive(Clone)]
struct Condition {
    app: App,
    stopping: watch::Receiver<bool>,
}

impl Condition {
    fn of(&self, service: &str) -> ServingStatus {
        let is_offered = match service {
            "" | coordinator_server::SERVICE_NAME => true,
            comparisons_server::SERVICE_NAME => self.app.ingest.logs_comparisons(),
            _ => return ServingStatus::ServiceUnknown,
        };
        let is_ready = !Problem::ALL.into_iter().any(|problem| problem.is_in(&self.app));
        if is_offered && is_ready { ServingStatus::Serving } else { ServingStatus::NotServing }
    }
}

#[tonic::async_trait]
impl Health for Condition {
    async fn check(&self, request: Request<HealthCheckRequest>) -> Result<Response<HealthCheckResponse>, Status> {
        match self.of(&request.get_ref().service) {
            ServingStatus::ServiceUnknown => Err(Status::not_found("there is no such service")),
            status => Ok(Response::new(HealthCheckResponse { status: status.into() })),
        }
    }

    type WatchStream = Pin<Box<dyn Stream<Item = Result<HealthCheckResponse, Status>> + Send>>;

    async fn watch(&self, request: Request<HealthCheckRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let (condition, service) = (self.clone(), request.into_inner().service);
        let changes = stream::unfold((condition, service, None), async |(mut condition, service, last)| {
            loop {
                let status = condition.of(&service);
                if last != Some(status) {
                    return Some((Ok(HealthCheckResponse { status: status.into() }), (condition, service, Some(status))));
                }
                tokio::select! {
                    () = tokio::time::sleep(LOOK_EVERY) => {}
                    _ = condition.stopping.wait_for(|stopping| *stopping) => return None,
                }
            }
        });
        Ok(Response::new(Box::pin(changes)))
    }
}
