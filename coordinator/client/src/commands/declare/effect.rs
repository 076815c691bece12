//! Whether a declaration changes anything that a coordinator knows. Without this a typing error in a digest or key would look
//! like success.
//!
//! The answers of the coordinator are not verified: they only decide what the user is told. If one is missing, the
//! declaration counts as effective.

use quorate_proto::declaration::{Advisory, Declaration, Retraction, Revocation, VerifiedDeclaration, Vouch};
use quorate_proto::{Digest, PurlPattern};
use quorate_report::text::plain;
use quorate_verify::server::{OperatorRow, Server};

/// Pages of verdicts that are searched for a pattern.
const PAGES_MAX: usize = 10;

/// Results of an operator that are searched for a retracted one.
const RESULTS_MAX: usize = 1_000;

/// The effect of a declaration.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// It has one, or nobody can tell.
    Some,
    /// It concerns nothing that is known so far.
    NotYet(String),
    /// It blocks a file that nobody has rebuilt, so a typing error would not show.
    Unseen(String),
    /// It will never have one.
    Never(String),
}

/// Finds out what a declaration will change.
pub(super) async fn of(server: &Server, declared: &VerifiedDeclaration) -> Effect {
    let found = match declared.declaration() {
        Declaration::Advisory(Advisory { digest: Some(digest), .. }) => of_advisory_on_file(server, digest).await,
        Declaration::Advisory(Advisory { package: Some(pattern), .. }) => of_advisory_on_packages(server, pattern).await,
        Declaration::Advisory(_) => None,
        Declaration::Vouch(Vouch { digest, .. }) => is_unknown(server, digest).await.map(Effect::NotYet),
        Declaration::Revocation(revocation) => of_revocation(server, revocation).await,
        Declaration::Retraction(retraction) => of_retraction(server, retraction).await,
    };
    found.unwrap_or(Effect::Some)
}

async fn is_unknown(server: &Server, digest: &Digest) -> Option<String> {
    let known = server.artifacts(digest).await.ok()?.unwrap_or_default();
    known.artifacts.is_empty().then(|| "no artifact with this digest is known here, so no verdict changes".to_owned())
}

async fn of_advisory_on_file(server: &Server, digest: &Digest) -> Option<Effect> {
    let unknown = is_unknown(server, digest).await?;
    Some(Effect::Unseen(format!("{unknown}. To find everything that was built with it: quorate affected --digest {digest}")))
}

async fn of_advisory_on_packages(server: &Server, pattern: &PurlPattern) -> Option<Effect> {
    if has_artifact(server, pattern).await? {
        return None;
    }
    let built_with = if pattern.as_str().contains('*') {
        "To find everything that was built with a package: quorate affected --purl PACKAGE".to_owned()
    } else {
        format!("To find everything that was built with it: quorate affected --purl {pattern}")
    };
    Some(Effect::Unseen(format!("no artifact of {pattern} is known here, so no verdict changes. {built_with}")))
}

/// Whether a pattern matches a known artifact. `None` if nobody can tell.
async fn has_artifact(server: &Server, pattern: &PurlPattern) -> Option<bool> {
    if let Ok(package) = pattern.as_str().parse()
        && !pattern.as_str().contains('*')
    {
        return Some(server.package(&package).await.ok()?.is_some_and(|list| !list.artifacts.is_empty()));
    }
    let mut before = None;
    for _ in 0..PAGES_MAX {
        let page = server.verdicts(before).await.ok()?;
        if page.verdicts.iter().any(|artifact| pattern.matches(&artifact.slot.package)) {
            return Some(true);
        }
        before = page.next;
        if before.is_none() {
            return Some(false);
        }
    }
    None
}

async fn of_revocation(server: &Server, revocation: &Revocation) -> Option<Effect> {
    let operators = server.operators().await.ok()??;
    let is_signer = |row: &&OperatorRow| row.operator == revocation.signer;
    let Some(own) = operators.iter().find(is_signer) else {
        return Some(Effect::Never(
            "only the root key of an operator can revoke, and the coordinator's policy has no such operator".to_owned(),
        ));
    };
    let Some(node) = revocation.node else {
        let none = own.nodes.iter().all(|node| node.entries == 0);
        return none.then(|| Effect::NotYet("no entry of this operator is known here".to_owned()));
    };
    if let Some(known) = own.nodes.iter().find(|known| known.node == node) {
        let entries = known.entries;
        let said = format!("the node has signed {entries} entries so far, and entry {} is not among them", revocation.since);
        return (entries <= revocation.since).then_some(Effect::NotYet(said));
    }
    let other = operators.iter().find(|row| row.nodes.iter().any(|known| known.node == node));
    Some(match other {
        Some(other) => {
            Effect::Never(format!("the node belongs to {}: only the root key of that operator can revoke it", plain(&other.name)))
        }
        None => Effect::NotYet("no entry of this node is known here".to_owned()),
    })
}

async fn of_retraction(server: &Server, retraction: &Retraction) -> Option<Effect> {
    let (signer, statement) = (retraction.signer, retraction.statement);
    let declared = server.declarations().await.ok()?;
    let earlier = declared.iter().filter_map(|envelope| VerifiedDeclaration::verify(envelope).ok()).find(|one| one.digest() == statement);
    if let Some(earlier) = earlier {
        let kind = earlier.declaration().kind();
        return match earlier.declaration() {
            Declaration::Revocation(_) | Declaration::Retraction(_) => Some(Effect::Never(format!("a {kind} cannot be taken back"))),
            _ if earlier.signer() != signer => {
                Some(Effect::Never(format!("another key signed this {kind}, and only that key can take it back")))
            }
            _ => None,
        };
    }
    let of_signer = [("operator", signer.to_string()), ("limit", RESULTS_MAX.to_string())];
    let results = server.affected(&of_signer).await.ok()?;
    let is_known = results.truncated || results.affected.iter().any(|row| row.result == statement);
    (!is_known)
        .then(|| Effect::NotYet("nothing that this key or its nodes signed has this digest here, so nothing is taken back".to_owned()))
}
