//! Renders declarations: advisories, vouches, revocations and retractions, with their effect under this coordinator's policy.

use std::collections::BTreeMap;
use std::sync::Arc;

use maud::{Html, html};
use quorate_proto::declaration::{Advisory, Declaration, PackageVouch, Retraction, Revocation, VerifiedDeclaration};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{Digest, OperatorId, Purl, PurlPattern, Timestamp};
use quorate_tally::{Declarations, Policy};

use super::layout::{advisory_path, columns, package_path, signer};
use super::words;
use crate::store::Store;

/// Largest number of declarations in a list.
const DECLARED_SHOWN: usize = 25;

/// The newest declarations of some kind.
pub(super) struct Declared {
    rows: Vec<(u64, Arc<VerifiedDeclaration>)>,
    /// For the row of an advisory with several statements, the number of the others.
    others: BTreeMap<u64, usize>,
    more: bool,
    known: Arc<Declarations>,
}

impl Declared {
    pub(super) fn load(store: &Store, is_meant: impl Fn(&VerifiedDeclaration) -> bool) -> Self {
        let known = store.declarations();
        let (mut rows, mut others, mut groups, mut more) = (Vec::new(), BTreeMap::new(), BTreeMap::new(), false);
        for (leaf, one) in known.all().rev().filter(|(_, one)| is_meant(one)) {
            // One row stands for all statements of an advisory, and one for all their retractions.
            let said = match one.declaration() {
                Declaration::Retraction(back) => known.leaf_of(&back.statement).and_then(|leaf| known.at(leaf)).map(|it| it.declaration()),
                said => Some(said),
            };
            let id = said
                .and_then(|said| if let Declaration::Advisory(advisory) = said { Some((&advisory.id, &advisory.reason)) } else { None });
            let group = id.map(|id| (id, one.signer(), one.declaration().kind(), known.retracted_at(one).is_some()));
            match group.as_ref().and_then(|group| groups.get(group)) {
                Some(first) => *others.entry(*first).or_default() += 1,
                None if rows.len() == DECLARED_SHOWN => more = true,
                None => {
                    groups.extend(group.map(|group| (group, leaf)));
                    rows.push((leaf, Arc::clone(one)));
                }
            }
        }
        Self { rows, others, more, known }
    }

    /// What an operator declared: keys that it revoked, and results that it took back.
    pub(super) fn by(store: &Store, operator: OperatorId) -> Self {
        Self::load(store, |one| one.signer() == operator.into())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Whether one of them revokes a key.
    pub(super) fn revokes(&self) -> bool {
        self.rows.iter().any(|(_, one)| matches!(one.declaration(), Declaration::Revocation(_)))
    }

    /// Whether a result no longer counts because of one of them.
    pub(super) fn silence(&self, result: &VerifiedStatement) -> bool {
        self.rows.iter().any(|(_, one)| one.silences(result))
    }

    pub(super) fn render(&self, policy: &Policy, now: Timestamp) -> Html {
        html! {
            table class="list" {
                (columns(&["Declaration", "About", "Reason", "By", "Signed (UTC)"], &[]))
                tbody { @for (leaf, one) in &self.rows {
                    @let said = one.declaration();
                    tr {
                        td data-label="Declaration" { strong { (kind(said)) } span class="detail" { (self.effect(one, policy, now)) } }
                        td data-label="About" class="break" {
                            (self.about(said))
                            @if let Some(others) = self.others.get(leaf) { span class="detail" { "and " (others) " more of this advisory" } }
                        }
                        td data-label="Reason" class="break" { (words::plain(said.reason(), 200)) }
                        td data-label="By" class="break" { (signer(policy, one.signer())) }
                        td data-label="Signed (UTC)" class="time" { (words::time(said.signed_at())) span class="detail" { "log entry " (words::number(*leaf)) } }
                    }
                } }
            }
            @if self.more { p class="quiet" { "Only the newest " (DECLARED_SHOWN) " are shown. " a href="/api/v1/declarations" { "All declarations (JSON)" } } }
        }
    }

    fn effect(&self, one: &VerifiedDeclaration, policy: &Policy, now: Timestamp) -> String {
        let said = one.declaration();
        match (self.known.retracted_at(one), said.until()) {
            _ if !policy.hears(said) && policy.limit_of(one.signer()).is_some() => {
                "not counted here: beyond the signer's rights".to_owned()
            }
            _ if !policy.hears(said) => "not counted here: this policy does not name the signer".to_owned(),
            (Some(leaf), _) => format!("retracted, log entry {}", words::number(leaf)),
            (None, Some(until)) if until < now => "expired".to_owned(),
            (None, Some(until)) => format!("until {}", until.to_minute()),
            (None, None) => "in force".to_owned(),
        }
    }

    fn about(&self, said: &Declaration) -> Html {
        html! { @match said {
            Declaration::Advisory(Advisory { id, digest, package, .. }) => {
                a href=(advisory_path(id)) { (words::plain(id, 64)) } ": "
                @if let Some(digest) = digest { (file(digest)) }
                @if let Some(pattern) = package { (packages(pattern)) }
            }
            Declaration::Vouch(vouch) => { (words::plain(&vouch.id, 64)) ": " (file(&vouch.digest)) }
            Declaration::PackageVouch(vouch) => {
                (words::plain(&vouch.id, 64)) ": " a href=(package_path(&vouch.package)) { (words::plain(&vouch.package.to_string(), 200)) }
                span class="detail" { (cleared(vouch)) }
            }
            Declaration::Revocation(Revocation { node: None, .. }) => "all nodes of the operator",
            Declaration::Revocation(Revocation { node: Some(node), since, .. }) => {
                "node " code title=(node) { (words::short(&node.to_string())) "…" } ", from its entry " (words::number(*since)) " on"
            }
            Declaration::Retraction(Retraction { statement, .. }) => {
                @match self.known.leaf_of(statement).and_then(|leaf| self.known.at(leaf)) {
                    Some(earlier) => { "the " (kind(earlier.declaration())) " of " (words::time(earlier.declaration().signed_at())) }
                    None => { "a rebuild attestation, " code title=(statement) { (words::short(&statement.to_string())) "…" } }
                }
            }
        } }
    }
}

/// Names the kind of a declaration for people.
pub(super) fn kind(said: &Declaration) -> &'static str {
    match said {
        Declaration::Vouch(_) => "approval of a file",
        Declaration::PackageVouch(_) => "approval for a package",
        _ => said.kind(),
    }
}

/// Lists what a package vouch clears.
pub(super) fn cleared(vouch: &PackageVouch) -> Html {
    html! {
        @for (at, one) in vouch.members.iter().enumerate() { @if at > 0 { ", " } code { (words::plain(&one.member, 300)) } }
        @if let Some(address) = &vouch.repository { " the repository " code { (words::plain(address, 160)) } }
        @if let Some(digest) = &vouch.digest { " the " (file(digest)) }
    }
}

fn file(digest: &Digest) -> Html {
    html! { a href={ "/artifact/" (digest) } title=(digest) { "file " code { (words::short(&digest.to_string())) "…" } } }
}

/// A pattern without a `*` names one package, which has a page.
fn packages(pattern: &PurlPattern) -> Html {
    let package: Option<Purl> = pattern.as_str().parse().ok().filter(|_| !pattern.as_str().contains('*'));
    html! {
        @match package {
            Some(package) => a href=(package_path(&package)) { (words::plain(pattern.as_str(), 200)) },
            None => code { (words::plain(pattern.as_str(), 200)) },
        }
    }
}
