//! The declarations in a coordinator's log, and many of them at once.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use futures::{StreamExt as _, TryStreamExt as _};
use quorate_proto::bundle::BUNDLE_BYTES_MAX;
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::{Digest, SignerId};
use quorate_verify::server::{Server, ServerError};
use serde::{Deserialize, Serialize};

use crate::output::progress::progress;

/// Declarations that are submitted at the same time.
const AT_ONCE: usize = 8;

#[derive(Default, Deserialize)]
struct Page {
    declarations: Vec<Row>,
    next: Option<u64>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    log_index: u64,
    envelope: String,
}

/// A declaration with its index in the log, as the coordinator claims.
#[derive(Clone, Debug)]
pub(crate) struct LoggedDeclaration {
    pub(crate) log_index: u64,
    pub(crate) declared: VerifiedDeclaration,
}

/// A submitted declaration, for the JSON answer.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Sent {
    /// Digest of its envelope.
    pub(crate) digest: Digest,
    /// What it is about.
    pub(crate) about: String,
    pub(crate) log_index: u64,
}

/// All declarations in the log, oldest first.
pub(crate) async fn all(server: &Server) -> Result<Vec<LoggedDeclaration>, ServerError> {
    let (mut said, mut before) = (Vec::new(), None);
    loop {
        let mut url = server.url(&["api", "v1", "declarations"]);
        url.query_pairs_mut().append_pair("limit", "500").extend_pairs(before.map(|before: u64| ("before", before.to_string())));
        let page: Page = server.json(url, BUNDLE_BYTES_MAX).await?.unwrap_or_default();
        let verified = page.declarations.into_iter().filter_map(|row| {
            Some(LoggedDeclaration { log_index: row.log_index, declared: VerifiedDeclaration::verify(row.envelope.as_bytes()).ok()? })
        });
        said.extend(verified);
        // A server whose pages do not advance would keep us here for ever.
        match page.next.filter(|next| before.is_none_or(|before| *next < before)) {
            Some(next) => before = Some(next),
            None => break,
        }
    }
    said.reverse();
    Ok(said)
}

/// The advisories and vouches that a key has declared under an id, and has not taken back.
pub(crate) async fn in_force(server: &Server, signer: SignerId, id: &str) -> Result<Vec<VerifiedDeclaration>, ServerError> {
    unretracted(server, |said| said.signer() == signer && said.id() == Some(id)).await
}

/// The statements that their own signers have taken back.
pub(crate) fn taken_back<'d>(declared: impl IntoIterator<Item = &'d VerifiedDeclaration> + Clone) -> BTreeSet<Digest> {
    let signers: BTreeMap<Digest, SignerId> = declared.clone().into_iter().map(|one| (one.digest(), one.signer())).collect();
    let retracted = declared.into_iter().filter_map(|one| match one.declaration() {
        // Nobody can take back the word of somebody else.
        Declaration::Retraction(retraction) if signers.get(&retraction.statement) == Some(&one.signer()) => Some(retraction.statement),
        _ => None,
    });
    retracted.collect()
}

/// The vouches of both kinds that are wanted, and that nobody has taken back. Oldest first.
pub(crate) async fn vouches(server: &Server, is_wanted: impl Fn(&Declaration) -> bool) -> Result<Vec<VerifiedDeclaration>, ServerError> {
    unretracted(server, |said| matches!(said, Declaration::Vouch(_) | Declaration::PackageVouch(_)) && is_wanted(said)).await
}

async fn unretracted(server: &Server, is_wanted: impl Fn(&Declaration) -> bool) -> Result<Vec<VerifiedDeclaration>, ServerError> {
    let all: Vec<_> = all(server).await?.into_iter().map(|said| said.declared).collect();
    let taken_back = taken_back(&all);
    Ok(all.into_iter().filter(|one| is_wanted(one.declaration()) && !taken_back.contains(&one.digest())).collect())
}

/// Submits declarations. After an error the same command goes on with the rest, because those in the log are left out.
pub(crate) async fn send(server: &Server, declared: &[VerifiedDeclaration]) -> anyhow::Result<Vec<Sent>> {
    let bar = progress(declared.len());
    let submitted = futures::stream::iter(declared).map(async |declared| {
        let answer = server.declare(declared.bytes()).await?;
        bar.inc(1);
        let about = declared.declaration().subject().name;
        Ok::<_, ServerError>(Sent { digest: declared.digest(), about, log_index: answer.log_index })
    });
    let sent = submitted.buffered(AT_ONCE).try_collect().await;
    let done = bar.position();
    bar.finish_and_clear();
    sent.with_context(|| format!("{done} of {} signed statements are in the log", declared.len()))
}
