//! Orders: people ask nodes to rebuild releases now. The coordinator keeps each order for the nodes that ask, until it ends.
//!
//! An order changes no verdict, so it is kept beside the log. `docs/spec/orders.md`.

mod progress;

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Path as Segment, State};
use axum::routing::get;
use axum::{Json, Router};
use quorate_gossip::store::reason;
use quorate_proto::order::{ORDER_BYTES_MAX, Order, OrderError, VerifiedOrder};
use quorate_proto::{Digest, Timestamp};
use quorate_tally::Policy;
use serde::Serialize;

use crate::ingest::door::{Refused, TOO_MANY, UNHEARD};
use crate::serve::site::{ApiError, App, digest};
use crate::store::{Store, StoreError};
use progress::Progress;

/// Most orders of one signer that are in force. Each has up to 256 releases.
const OF_A_SIGNER_MAX: usize = 32;

/// Name of the error about an order that has ended.
const ENDED: &str = "ended";

/// Held while the folder is read or written. Otherwise a signer could pass the limit with many orders at the same time, and a reader
/// that found a damaged file could remove the good one that has just replaced it.
static FOLDER: Mutex<()> = Mutex::new(());

#[derive(Serialize)]
struct List {
    orders: Vec<Row>,
}

/// An order, with the name that the policy gives to its signer.
#[derive(Serialize)]
struct Row {
    digest: Digest,
    name: String,
    order: Order,
    envelope: String,
}

#[derive(Serialize)]
struct Taken {
    outcome: &'static str,
    digest: Digest,
}

/// The routes of orders.
pub(crate) fn routes() -> Router<App> {
    let all = get(list).post(order).layer(DefaultBodyLimit::max(ORDER_BYTES_MAX));
    Router::new().route("/api/v1/orders", all).route("/api/v1/orders/{digest}", get(one))
}

/// Accepts one envelope as the body. Answers once it is durable.
async fn order(State(app): State<App>, body: Bytes) -> Result<Json<Taken>, ApiError> {
    let _permit = app.limits.calls.acquire().await.map_err(|_| ApiError::unavailable())?;
    let now = now();
    let order = admit(&body, &app.policy, now)?;
    let digest = order.digest();
    let outcome = app.read(move |store| keep(store, &order, now)).await??;
    Ok(Json(Taken { outcome, digest }))
}

/// Lists the orders in force, the oldest first.
async fn list(State(app): State<App>) -> Result<Json<List>, ApiError> {
    let policy = app.policy.clone();
    let orders = app.read(move |store| in_force(store, &policy, now())).await?;
    Ok(Json(List { orders: orders.iter().map(|order| Row::of(order, &app.policy)).collect() }))
}

/// Shows how nodes follow one order.
async fn one(State(app): State<App>, Segment(text): Segment<String>) -> Result<Json<Progress>, ApiError> {
    let (wanted, policy) = (digest(&text)?, app.policy.clone());
    let found = app.read(move |store| {
        let order = in_force(store, &policy, now())?.into_iter().find(|order| order.digest() == wanted);
        order.map(|order| Progress::of(store, &order, &policy, now())).transpose()
    });
    found.await?.map(Json).ok_or_else(|| ApiError::not_found("no order in force has this digest"))
}

/// Verifies an order: size → form → signature → time → whether the policy lets the signer order.
fn admit(envelope: &[u8], policy: &Policy, now: Timestamp) -> Result<VerifiedOrder, Refused> {
    let order = VerifiedOrder::verify(envelope)?;
    let Order { signer, signed_at, until, .. } = order.order();
    let refused = |name, detail| Err(Refused { name, detail });
    if order.is_ahead_of(now) {
        return refused(reason::FUTURE, format!("signed at {}, but it is {} here", signed_at.to_minute(), now.to_minute()));
    }
    if order.has_ended(now) {
        return refused(ENDED, format!("the rebuild request expired at {}: sign a new one", until.to_minute()));
    }
    if !policy.takes_order(order.order()) {
        return refused(UNHEARD, format!("the policy does not let {signer} order rebuilds{}", policy.limit_in_words(*signer)));
    }
    Ok(order)
}

impl From<OrderError> for Refused {
    fn from(error: OrderError) -> Self {
        let cause = std::error::Error::source(&error).map_or_else(String::new, |cause| format!(": {cause}"));
        Self { name: error.name(), detail: format!("{error}{cause}") }
    }
}

/// Writes an order durably, unless it is there already or its signer has too many.
fn keep(store: &Store, order: &VerifiedOrder, now: Timestamp) -> Result<Result<&'static str, Refused>, StoreError> {
    let failed = |source| StoreError::Io { activity: "writing an order", source };
    let _locked = lock();
    let held = read(store, now)?;
    if held.iter().any(|other| other.digest() == order.digest()) {
        return Ok(Ok("duplicate"));
    }
    if held.iter().filter(|other| other.order().signer == order.order().signer).count() >= OF_A_SIGNER_MAX {
        let detail = format!("{OF_A_SIGNER_MAX} orders of this key are in force: wait until one ends");
        return Ok(Err(Refused { name: TOO_MANY, detail }));
    }
    store.state().put(&format!("orders/{}.json", order.digest().to_hex()), order.bytes()).map_err(failed)?;
    Ok(Ok("accepted"))
}

/// The orders in force, the oldest first. The policy may have changed since they came.
fn in_force(store: &Store, policy: &Policy, now: Timestamp) -> Result<Vec<VerifiedOrder>, StoreError> {
    let _locked = lock();
    let mut orders = read(store, now)?;
    orders.retain(|order| policy.takes_order(order.order()));
    orders.sort_by_key(|order| (order.order().signed_at, order.digest()));
    Ok(orders)
}

fn lock() -> MutexGuard<'static, ()> {
    FOLDER.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Reads all orders, and removes those that are damaged or have ended. The caller holds the lock.
fn read(store: &Store, now: Timestamp) -> Result<Vec<VerifiedOrder>, StoreError> {
    let failed = |source| StoreError::Io { activity: "reading an order", source };
    let (state, mut orders) = (store.state(), Vec::new());
    for (name, bytes) in state.list("orders").map_err(failed)? {
        match VerifiedOrder::verify(&bytes) {
            Ok(order) if !order.has_ended(now) => orders.push(order),
            ended => {
                if let Err(error) = ended {
                    tracing::warn!(path = %state.place(&name).display(), %error, "removing an order that cannot be read: its signer can send it again");
                }
                state.remove(&name).map_err(failed)?;
            }
        }
    }
    Ok(orders)
}

fn now() -> Timestamp {
    Timestamp::from(SystemTime::now())
}

impl Row {
    fn of(order: &VerifiedOrder, policy: &Policy) -> Self {
        Self {
            digest: order.digest(),
            name: policy.name_of_signer(&order.order().signer),
            order: order.order().clone(),
            envelope: String::from_utf8_lossy(order.bytes()).into_owned(),
        }
    }
}
