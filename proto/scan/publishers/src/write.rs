//! Signs findings, and makes the next file from them and the previous file.
//!
//! Each run signs with a new node key, so a job that has lost its state, or that reads a stale copy of its file, can never sign two
//! entries for one position of a feed. Earlier runs are carried over byte for byte, so a transparency log stores each result once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_proto::certificate::NodeCertificate;
use quorate_proto::commitment::answer_digest;
use quorate_proto::declaration::{Declaration, Retraction, VerifiedDeclaration};
use quorate_proto::dsse::Envelope;
use quorate_proto::feed::FeedHead;
use quorate_proto::result::{Outcome, RESULT_ENVELOPE_BYTES_MAX, RebuildResult};
use quorate_proto::statement::Statement;
use quorate_proto::statement::Subject;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{Digest, OperatorId, SecretKey, Timestamp};
use quorate_tally::word::is_finding;

use crate::error::WriteError;
use crate::findings::Findings;
use crate::folder_url::FolderUrl;
use crate::header::{Expected, HEADER_BYTES_MAX, Header};
use crate::publication::{CERTIFICATE, Publication, RESULT, RETRACTION, Run, line, retracted_by};
use crate::{FILE_BYTES_MAX, FILE_NAME, KEPT_FOR};

/// The validity of a run's certificate. The run signs everything at the first second of it.
const VALIDITY: Duration = Duration::from_mins(1);

/// Signs `findings` with the new key `node`, and returns the next file. `previous` must be a file of the same `root` key.
///
/// A finding replaces the previous result about its artifact. The caller leaves out findings that say nothing new.
pub fn publish(
    findings: Findings,
    previous: Option<Publication>,
    root: &SecretKey,
    node: &SecretKey,
    now: Timestamp,
) -> Result<Publication, WriteError> {
    findings.check()?;
    // Readers order files by this time, so it must grow even if the clock does not.
    let after_previous = previous.as_ref().map(|previous| previous.signed_at().plus(Duration::from_secs(1)));
    let signed_at = now.whole_seconds().max(after_previous.unwrap_or(now.whole_seconds()));
    let entries = match previous {
        Some(previous) => continued(&findings, &previous, Signer { root, node, now: signed_at })?,
        None => sign_run(findings.results, root, node, signed_at)?,
    };
    let file = [Header::sign(&entries, root, signed_at), entries].concat();
    Publication::read(file, Expected { key: Some(root.operator_id()), seen: None, now: signed_at }).map_err(WriteError::Unreadable)
}

/// The keys and the time of a run.
#[derive(Clone, Copy)]
struct Signer<'a> {
    root: &'a SecretKey,
    node: &'a SecretKey,
    now: Timestamp,
}

/// Returns the entries of the file after `previous`: the earlier runs that stay, and then the new run.
///
/// A finding whose run is left out moves into the new run, so that it ends only by a correction or a withdrawal.
fn continued(findings: &Findings, previous: &Publication, signer: Signer<'_>) -> Result<Vec<u8>, WriteError> {
    let Signer { root, node, now } = signer;
    let kept: Vec<_> = previous.runs().iter().filter(|run| !findings.drop_runs.contains(&run.node())).collect();
    let retractions = retraction_lines(findings, previous, &kept, root, now);
    let replaced: BTreeSet<_> = findings.results.iter().map(Statement::<RebuildResult>::artifact).collect();
    let is_standing = |result: &&VerifiedStatement| !replaced.contains(result.artifact()) && !findings.withdrawn.contains(&result.digest());
    let standing: Vec<_> = previous.results().filter(|result| is_finding(result.result())).filter(is_standing).collect();
    let new_run = |carried: &[&Run]| {
        let homeless = standing.iter().filter(|result| carried.iter().all(|run| run.node() != result.node()));
        let again = homeless.map(|result| {
            Statement::new(vec![Subject::new(result.artifact().slot.file.as_str(), result.artifact().digest)], result.result().clone())
        });
        sign_run(findings.results.iter().cloned().chain(again).collect(), root, node, now)
    };
    // The oldest runs make room if the file is too large. The next runs rebuild what they still need of those.
    let mut size = HEADER_BYTES_MAX + new_run(&[])?.len() + retractions.len();
    let fits = |run: &&&Run| {
        size += run.lines().len();
        size <= FILE_BYTES_MAX
    };
    let carried = &kept[kept.len() - kept.iter().rev().take_while(fits).count()..];
    Ok([carried.iter().flat_map(|run| run.lines()).collect(), new_run(carried)?, retractions].concat())
}

/// Returns the lines of a new run, or nothing if there are no results.
fn sign_run(results: Vec<Statement<RebuildResult>>, root: &SecretKey, node: &SecretKey, now: Timestamp) -> Result<Vec<u8>, WriteError> {
    if results.is_empty() {
        return Ok(Vec::new());
    }
    let operator = root.operator_id();
    let certificate = NodeCertificate { operator, node: node.node_id(), not_before: now, not_after: now.plus(VALIDITY) };
    let mut lines = line(CERTIFICATE, certificate.sign(root).bytes());
    let mut head = FeedHead::default();
    for mut statement in results {
        let result = &mut statement.predicate;
        result.operator = operator;
        result.feed = head.position(node.node_id());
        result.started_at = result.started_at.min(now);
        result.finished_at = now;
        remove_references(result);
        let envelope = Envelope::sign(statement.to_payload(), node);
        if envelope.bytes().len() > RESULT_ENVELOPE_BYTES_MAX {
            let package = &statement.predicate.package;
            return Err(WriteError::Invalid(format!("the result about {package} is larger than {RESULT_ENVELOPE_BYTES_MAX} bytes")));
        }
        head = FeedHead::behind(head.next() + 1, envelope.digest());
        lines.extend(line(RESULT, envelope.bytes()));
    }
    Ok(lines)
}

/// Removes the parts that belong to another node key, and the digests of reports, which the folder does not contain.
fn remove_references(result: &mut RebuildResult) {
    result.build_witness = None;
    result.reveals = None;
    result.provenance = None;
    if let Some(account) = &mut result.account {
        account.report = None;
    }
    if let Outcome::Different { differences, .. } = &mut result.outcome {
        differences.report = None;
    }
}

/// Returns the lines of the retractions that readers still need, and of new ones for the results that the findings correct.
///
/// Without a retraction, a transparency log would have two contradicting results of this operator, which cancel its vote.
fn retraction_lines(findings: &Findings, previous: &Publication, kept: &[&Run], root: &SecretKey, now: Timestamp) -> Vec<u8> {
    let in_file: BTreeSet<_> = kept.iter().flat_map(|run| run.results()).map(quorate_proto::verified::Verified::digest).collect();
    let is_needed = |declared: &&VerifiedDeclaration| {
        now < declared.declaration().signed_at().plus(KEPT_FOR) || retracted_by(declared).is_some_and(|result| in_file.contains(&result))
    };
    let mut lines: Vec<_> = previous.retractions().iter().filter(is_needed).map(|declared| line(RETRACTION, declared.bytes())).collect();
    let current: BTreeMap<_, _> = previous.results().map(|result| (result.artifact(), result)).collect();
    for finding in &findings.results {
        let artifact = finding.artifact();
        let Some(replaced) = current.get(&artifact) else { continue };
        if answer(artifact.digest, replaced.result()) != answer(artifact.digest, &finding.predicate) {
            let reason = "replaced by a later rebuild".to_owned();
            let retraction = Retraction { signer: root.signer_id(), signed_at: now, statement: replaced.digest(), reason };
            let signed = Declaration::Retraction(retraction).sign(root).expect("the reason is one line, and the time has whole seconds");
            lines.push(line(RETRACTION, signed.bytes()));
        }
    }
    lines.concat()
}

/// Returns the parts of a result that decide its vote.
fn answer(published: Digest, result: &RebuildResult) -> impl PartialEq + use<> {
    let account = result.account.as_deref();
    (answer_digest(published, &result.outcome, account), account.map(|account| (account.conclusion, account.departure())))
}

/// Returns the web page that tells visitors how to trust the publisher.
pub fn index_page(url: &FolderUrl, key: OperatorId) -> String {
    // Visitors paste the command into a shell, so no character of the URL may have a meaning there, or in HTML.
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~:/%[]".contains(&byte);
    let escaped = |byte: u8| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") };
    let url: String = url.as_str().bytes().map(escaped).collect();
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n<title>Rebuild attestations</title>\n\
         <h1>Rebuild attestations</h1>\n\
         <p>This team rebuilds the public packages that it depends on, and signs <a href=\"{FILE_NAME}\">the results</a> with the key \
         <code>{key}</code>.</p>\n\
         <p>To use the results in <code>quorate scan</code>, confirm the key with the team, and then run:</p>\n\
         <pre>quorate trust {url} --key {key}</pre>\n</html>\n"
    )
}
