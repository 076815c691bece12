//! Whether a declaration changes anything that a coordinator knows. Without this a typing error in a digest or key would look
//! like success.
//!
//! The answers of the coordinator are not verified: they only decide what the user is told. If one is missing, the
//! declaration counts as effective.

use std::collections::BTreeSet;

use quorate_proto::declaration::{Advisory, Declaration, Retraction, Revocation, VerifiedDeclaration, Vouch};
use quorate_proto::dsse::Envelope;
use quorate_proto::result::{RESULT_ENVELOPE_BYTES_MAX, RebuildResult};
use quorate_proto::statement::Statement;
use quorate_proto::verified::FeedItem;
use quorate_proto::{Digest, PurlPattern};
use quorate_report::text::plain;
use quorate_tally::Policy;
use quorate_tally::finding::vouchable;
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
    /// It may concern something that the coordinator cannot look up.
    Unsure(&'static str),
    /// It will never have one.
    Never(String),
}

/// Finds out what a declaration will change.
pub(super) async fn of(server: &Server, declared: &VerifiedDeclaration) -> Effect {
    if let Some(effect) = beyond_limit(server, declared.declaration()).await {
        return effect;
    }
    let found = match declared.declaration() {
        Declaration::Advisory(Advisory { digest: Some(digest), .. }) => of_advisory_on_file(server, digest).await,
        Declaration::Advisory(Advisory { package: Some(pattern), .. }) => of_advisory_on_packages(server, pattern).await,
        Declaration::Advisory(_) | Declaration::PackageVouch(_) => None,
        Declaration::Vouch(vouch) => match is_unknown(server, &vouch.digest).await {
            Some(unknown) => Some(Effect::NotYet(unknown)),
            None => of_vouch(server, vouch).await,
        },
        Declaration::Revocation(revocation) => of_revocation(server, revocation).await,
        Declaration::Retraction(retraction) => of_retraction(server, retraction).await,
    };
    found.unwrap_or(Effect::Some)
}

/// Finds a declaration about a file of a package on which its signer has no effect. The coordinator accepts it, since it names no package.
async fn beyond_limit(server: &Server, said: &Declaration) -> Option<Effect> {
    let (Declaration::Advisory(Advisory { digest: Some(digest), .. }) | Declaration::Vouch(Vouch { digest, .. })) = said else {
        return None;
    };
    let policy = Policy::parse(&String::from_utf8(server.policy().await.ok()??).ok()?).ok().filter(|policy| policy.hears(said))?;
    policy.limit_of(said.signer())?;
    let files = server.artifacts(digest).await.ok()??.artifacts;
    let package = &files.first()?.slot.package;
    let is_beyond = files.iter().all(|file| !policy.hears_about(said, &file.slot.package));
    is_beyond.then(|| Effect::Never(format!("the file is of {package}{}", policy.limit_in_words(said.signer()))))
}

/// Compares `rebuilt` with what the results about the file name.
async fn of_vouch(server: &Server, vouch: &Vouch) -> Option<Effect> {
    let files = server.artifacts(&vouch.digest).await.ok()??.artifacts;
    let (mut named, mut is_unverified) = (BTreeSet::new(), false);
    for file in &files {
        for item in server.results(file).await.ok()??.results {
            let envelope = Envelope::parse(&FeedItem::from(item).envelope, RESULT_ENVELOPE_BYTES_MAX).ok()?;
            let statement = Statement::<RebuildResult>::parse(envelope.payload()).ok()?;
            if statement.artifact().digest == vouch.digest {
                named.extend(vouchable(&statement.predicate));
                is_unverified |= statement.predicate.account.is_some_and(|account| !account.conclusion.admits_a_match());
            }
        }
    }
    if named.contains(&vouch.rebuilt) {
        return None;
    }
    let instead = format!("run `quorate incident vouch {}`", vouch.digest);
    Some(match Vec::from_iter(named).join(" or ") {
        right if !right.is_empty() => Effect::Never(format!("no rebuild gave {}. Pass --rebuilt {right}, or {instead}", vouch.rebuilt)),
        _ if is_unverified => Effect::Never(format!("the file is not verified, and `--rebuilt` explains only accusations: {instead}")),
        _ => Effect::NotYet("no rebuild of this file differs from it".to_owned()),
    })
}

async fn is_unknown(server: &Server, digest: &Digest) -> Option<String> {
    let known = server.artifacts(digest).await.ok()?.unwrap_or_default();
    known.artifacts.is_empty().then(|| "no artifact with this digest is known here, so no verdict changes".to_owned())
}

async fn of_advisory_on_file(server: &Server, digest: &Digest) -> Option<Effect> {
    let unknown = is_unknown(server, digest).await?;
    Some(Effect::Unseen(format!("{unknown}. To find everything that was built with it: quorate incident affected --digest {digest}")))
}

async fn of_advisory_on_packages(server: &Server, pattern: &PurlPattern) -> Option<Effect> {
    if has_artifact(server, pattern).await? {
        return None;
    }
    let built_with = if pattern.as_str().contains('*') {
        "To find everything that was built with a package: quorate incident affected --purl PACKAGE".to_owned()
    } else {
        format!("To find everything that was built with it: quorate incident affected --purl {pattern}")
    };
    Some(Effect::Unseen(format!("no artifact of {pattern} is known here, so no verdict changes. {built_with}")))
}

/// Whether a pattern matches a known artifact. `None` if nobody can tell.
async fn has_artifact(server: &Server, pattern: &PurlPattern) -> Option<bool> {
    // The artifacts of an action are listed under their tags, so a look-up would not find them by their commit.
    if let Ok(package) = pattern.as_str().parse::<quorate_proto::Purl>()
        && !pattern.as_str().contains('*')
        && !package.is_action()
    {
        return Some(server.package(&package).await.ok()?.is_some_and(|list| !list.artifacts.is_empty()));
    }
    let mut before = None;
    for _ in 0..PAGES_MAX {
        let page = server.verdicts(before).await.ok()?;
        if page.verdicts.iter().any(|artifact| pattern.matches_artifact(artifact)) {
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
    (!is_known).then_some(Effect::Unsure(
        "no declaration or rebuild of this key has this digest here, so the retraction has an effect only if it names a comparison",
    ))
}
