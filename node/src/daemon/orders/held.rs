//! Keeps the envelopes of the orders in force, and hands them back to a coordinator that has lost them in a restore.
//!
//! The coordinator checks them as it checks any order. The node follows an order only while the coordinator lists it.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_proto::Timestamp;
use quorate_proto::format::Format;
use quorate_proto::order::VerifiedOrder;
use quorate_registries::Http;
use serde::{Deserialize, Serialize};
use url::Url;

use crate::network::hand_back;
use crate::stored::{self, StoredError};

const FORMAT: Format = Format { name: "quorate-held-orders", version: 1 };

/// The orders that the coordinator has listed last, and those that it has lost.
pub(super) struct Held {
    path: PathBuf,
    orders: Vec<VerifiedOrder>,
}

/// The content of the file.
#[derive(Default, Serialize, Deserialize)]
struct Envelopes {
    envelopes: Vec<String>,
}

impl Held {
    /// A damaged file counts as missing.
    pub(super) fn open(data_dir: &Path) -> Result<Self, StoredError> {
        let path = data_dir.join("held-orders.json");
        let file: Envelopes = fs::read(&path).map_or(Ok(None), |json| stored::decode(FORMAT, &path, &json))?.unwrap_or_default();
        let orders = file.envelopes.iter().filter_map(|envelope| VerifiedOrder::verify(envelope.as_bytes()).ok()).collect();
        Ok(Self { path, orders })
    }

    /// Hands back the orders in force that the coordinator no longer lists. One that it refuses is forgotten.
    pub(super) async fn compare(&mut self, listed: &[VerifiedOrder], http: &Http, url: &Url, now: Timestamp) {
        let mut orders = listed.to_vec();
        for lost in self.orders.iter().filter(|held| !held.has_ended(now) && listed.iter().all(|order| order.digest() != held.digest())) {
            let answer = hand_back(http, url, lost.bytes()).await;
            if answer.as_ref().is_ok_and(reqwest::StatusCode::is_success) {
                tracing::warn!(order = %lost.digest(), "the coordinator had lost an order, as after a restore: it was handed back");
            }
            if answer.ok().is_none_or(|status| status.is_success()) {
                orders.push(lost.clone());
            }
        }
        if orders.iter().map(VerifiedOrder::digest).eq(self.orders.iter().map(VerifiedOrder::digest)) {
            return;
        }
        let envelopes = orders.iter().map(|order| String::from_utf8_lossy(order.bytes()).into_owned()).collect();
        if let Err(error) = quorate_durable::replace(&self.path, &stored::encode(FORMAT, &Envelopes { envelopes })) {
            tracing::warn!(%error, "cannot write `{}`: after a restart the node cannot hand these orders back", self.path.display());
        }
        self.orders = orders;
    }
}
