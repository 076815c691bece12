//! Renders the advisories in force about a package or a file, whether or not anybody has rebuilt it.

use maud::{Html, html};
use quorate_report::advice::{Decision, Search, suspected_backdoor};
use quorate_tally::{Policy, State};

use super::layout::{advisory_path, decision_badge, state_name};
use super::{advice, inputs, words};
use crate::store::{Store, StoreError};
use crate::verdicts::advisories::{Bulletin, in_force, without_verdicts};
use crate::verdicts::built_with::BuiltWith;

/// Largest number of advisories on a page.
const SHOWN: usize = 10;

/// Files and packages that are shown of one advisory among others, and on its own page.
const SUBJECTS_SHOWN: usize = 5;
const OWN_SUBJECTS_SHOWN: usize = 500;

/// Some advisories, the newest first. It holds one more than it shows.
#[derive(Default)]
pub(super) struct Advised(Vec<Group>);

/// The statements with one id, reason and signer.
struct Group {
    first: Vec<Bulletin>,
    count: usize,
}

impl Advised {
    pub(super) fn about(store: &Store, policy: &Policy, is_meant: impl Fn(&Bulletin) -> bool) -> Self {
        Self::of(in_force(policy, &store.declarations()).filter(is_meant), SUBJECTS_SHOWN)
    }

    /// The advisories with something that no list of verdicts shows.
    pub(super) fn without_verdicts(store: &Store, policy: &Policy) -> Result<Self, StoreError> {
        let alone = without_verdicts(store, in_force(policy, &store.declarations()), SHOWN + 1)?;
        Ok(Self::about(store, policy, |one| alone.iter().any(|other| other.notice.id == one.notice.id)))
    }

    /// The advisory with this id, with much of what it names.
    pub(super) fn with_id(store: &Store, policy: &Policy, id: &str) -> Self {
        Self::of(in_force(policy, &store.declarations()).filter(|one| one.notice.id.eq_ignore_ascii_case(id)), OWN_SUBJECTS_SHOWN)
    }

    fn of(bulletins: impl Iterator<Item = Bulletin>, subjects_max: usize) -> Self {
        let mut groups: Vec<Group> = Vec::new();
        let is_same = |one: &Bulletin, other: &Bulletin| {
            let signers = [one, other].map(|it| it.signed.as_ref().map(|signed| &signed.by));
            (&one.notice.id, &one.notice.reason, signers[0]) == (&other.notice.id, &other.notice.reason, signers[1])
        };
        for one in bulletins {
            let has_room = groups.len() <= SHOWN;
            match groups.iter_mut().find(|group| is_same(&group.first[0], &one)) {
                Some(group) => {
                    group.count += 1;
                    group.first.extend((group.count <= subjects_max).then_some(one));
                }
                None => groups.extend(has_room.then(|| Group { first: vec![one], count: 1 })),
            }
        }
        Self(groups)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn render(&self) -> Html {
        let link = |one: &Bulletin| html! { a href={ "/" (one.page()) } { (words::plain(&one.subject(), 200)) } };
        html! {
            @if !self.is_empty() {
                section class="banner d-fail" aria-label="Advisories" {
                    div class="big" { (decision_badge(Decision::Fail)) (state_name(State::Compromised)) }
                    @for Group { first, count } in self.0.iter().take(SHOWN) {
                        @if *count == 1 { p class="break" { (link(&first[0])) " " (said(&first[0])) } } @else {
                            p class="break" { (said(&first[0])) }
                            ul class="break" {
                                @for one in first { li { (link(one)) } }
                                @if *count > first.len() { li { a href=(advisory_path(&first[0].notice.id)) { "and " (count - first.len()) " more" } } }
                            }
                        }
                    }
                    @if self.0.len() > SHOWN {
                        p { "There are more in " a href="/api/v1/declarations" { "the log" } " or in " a href="/api/v1/policy" { "the policy" } "." }
                    }
                }
            }
        }
    }

    /// Renders the page of a package or file without results.
    pub(super) fn page(&self, subject: &str, builds: Option<&BuiltWith>) -> Html {
        html! {
            section class="lead" { h1 class="break" { (words::plain(subject, 200)) } }
            (self.render())
            p { "No operator has rebuilt it, but an advisory applies without a rebuild." }
            (advice::render(&suspected_backdoor(Search::Advisories)))
            (inputs::built_with(builds))
            (advice::policy_setup())
        }
    }
}

/// Renders an advisory's reason, id and origin.
pub(super) fn said(bulletin: &Bulletin) -> Html {
    html! {
        strong { (words::plain(&bulletin.notice.reason, 500)) }
        span class="detail" {
            a href=(advisory_path(&bulletin.notice.id)) { "Advisory " (words::plain(&bulletin.notice.id, 64)) }
            @match &bulletin.signed {
                Some(signed) => { " by " (words::plain(&signed.by, 64)) ", " (words::time(signed.signed_at)) " UTC" }
                None => " in this coordinator's policy",
            }
        }
    }
}
