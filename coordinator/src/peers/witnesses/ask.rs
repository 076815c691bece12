//! The client of one witness: sends `POST <prefix>/add-checkpoint` and reads the answer.

use std::sync::Arc;
use std::time::Duration;

use quorate_tlog::merkle::TreeHead;
use quorate_tlog::policy::Witness;
use quorate_tlog::{AddCheckpoint, CosignerKey, NoteSignature, SignedNote, TreeView};
use reqwest::Client;

use super::WitnessesError;
use crate::outbound::{client, read_body};
use crate::store::Store;
use crate::store::leaves::Published;

/// Longest answer, in bytes. A valid one has a few signature lines.
const ANSWER_BYTES_MAX: usize = 32 * 1024;

/// Largest number of requests for one checkpoint: the first, a second from the size that the witness names, and one more in case
/// the witness has moved on meanwhile.
const QUESTIONS_MAX: usize = 3;

/// A witness with its HTTP client.
#[derive(Debug)]
pub(super) struct Asked {
    name: String,
    key: CosignerKey,
    url: String,
    client: Client,
    /// Size of the last checkpoint that it is known to have cosigned.
    size: u64,
}

/// The outcome of asking one witness.
pub(super) enum Outcome {
    Cosigned(NoteSignature),
    /// It has cosigned a larger tree, of this size.
    Ahead(u64),
    /// It did not cosign, for this reason.
    Refused(&'static str),
}

impl Outcome {
    /// The label in the metrics.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Cosigned(_) => "cosigned",
            Self::Ahead(_) => "ahead",
            Self::Refused(why) => why,
        }
    }
}

/// The answer of a witness to one request.
enum Answer {
    Cosigned(NoteSignature),
    /// The last checkpoint that it cosigned has this size, and not the one that the proof began at.
    Stands(u64),
    Refused(&'static str),
}

impl Asked {
    /// Sets up the client of a witness, if the witness has an address.
    pub(super) fn new(witness: &Witness, timeout: Duration) -> Result<Option<Self>, WitnessesError> {
        let Some(url) = &witness.url else { return Ok(None) };
        let text = String::from_utf8_lossy(url).trim_end_matches('/').to_owned();
        let parsed = reqwest::Url::parse(&text).ok().filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host());
        let parsed = parsed.ok_or_else(|| WitnessesError::Address(text.clone()))?;
        let client = client(&parsed, timeout).map_err(WitnessesError::Client)?;
        let (name, key) = (witness.name.to_string(), witness.key.clone());
        Ok(Some(Self { name, key, url: format!("{text}/add-checkpoint"), client, size: 0 }))
    }

    /// The name of the witness in the policy.
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Asks for a cosignature on `newest`.
    pub(super) async fn cosign(&mut self, store: &Arc<Store>, newest: &Arc<Published>) -> Outcome {
        for _ in 0..QUESTIONS_MAX {
            match self.question(store, newest).await {
                Answer::Cosigned(line) => {
                    self.size = newest.head.size;
                    return Outcome::Cosigned(line);
                }
                Answer::Stands(size) if size > newest.head.size => {
                    // Serious: the log has lost entries, or somebody else signs with its key.
                    tracing::error!(
                        witness = self.name,
                        size,
                        ours = newest.head.size,
                        "a witness has cosigned a larger tree: this data directory is an old copy, or somebody else uses the log's key"
                    );
                    return Outcome::Ahead(size);
                }
                Answer::Stands(size) => self.size = size,
                Answer::Refused(why) => {
                    tracing::warn!(witness = self.name, why, size = newest.head.size, "a witness did not cosign");
                    return Outcome::Refused(why);
                }
            }
        }
        Outcome::Refused("conflict")
    }

    async fn question(&self, store: &Arc<Store>, newest: &Arc<Published>) -> Answer {
        let old = self.size.min(newest.head.size);
        let (reading, head, note) = (Arc::clone(store), newest.head, newest.note.clone());
        let request = tokio::task::spawn_blocking(move || request(&reading, head, &note, old)).await;
        let Ok(Some(request)) = request else { return Answer::Refused("no-proof") };
        let sent = self.client.post(&self.url).body(request.to_string()).send().await;
        let Ok(response) = sent else { return Answer::Refused("unreachable") };
        let status = response.status().as_u16();
        let body = read_body(response, ANSWER_BYTES_MAX).await.and_then(|body| String::from_utf8(body).ok());
        let Some(body) = body else { return Answer::Refused("unreadable") };
        match status {
            200 => self.cosignature(request.note(), &body).map_or(Answer::Refused("bad-cosignature"), Answer::Cosigned),
            // SPEC tlog-witness: 409 has the size of the latest cosigned checkpoint, followed by a newline.
            409 => body.trim_end_matches('\n').parse().map_or(Answer::Refused("unreadable"), Answer::Stands),
            403 | 404 => Answer::Refused("unknown-log"),
            422 => Answer::Refused("inconsistent"),
            _ => Answer::Refused("failed"),
        }
    }

    /// Returns the valid signature line of this witness. Other lines are ignored.
    // SPEC tlog-witness: the client MUST ignore any cosignatures from unknown keys.
    fn cosignature(&self, note: &SignedNote, body: &str) -> Option<NoteSignature> {
        let lines = NoteSignature::parse_lines(body).ok()?;
        let line = lines.into_iter().find(|line| self.key.claims(line))?;
        let cosigned = note.clone().with_signature(line.clone()).ok()?;
        cosigned.cosignatures(std::slice::from_ref(&self.key)).is_ok().then_some(line)
    }
}

/// Builds a request with the proof that the log only grew since size `old`. Blocks, because it reads tiles.
fn request(store: &Store, head: TreeHead, note: &[u8], old: u64) -> Option<AddCheckpoint> {
    let (_, proof) = TreeView::new(head, store.log()).ok()?.consistency(old).ok()?;
    Some(AddCheckpoint::new(old, proof, SignedNote::parse(note).ok()?))
}
