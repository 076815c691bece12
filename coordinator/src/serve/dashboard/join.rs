//! The page `/join`: the owner's contact, the network's rules, and the commands for taking part.

use std::io;
use std::sync::Arc;

use maud::{Html, html};
use quorate_proto::network::WatchList;
use quorate_tally::Policy;

use super::words;
use crate::members::{contact, volunteers};
use crate::store::state::State;

/// What the owner has decided, apart from the policy.
pub(super) struct Owner {
    /// The coordinator's public URL.
    pub address: String,
    pub list: Arc<WatchList>,
    contact: Option<String>,
    takes_volunteers: bool,
}

impl Owner {
    pub(super) fn load(state: &State, address: String, list: Arc<WatchList>) -> io::Result<Self> {
        Ok(Self { address, list, contact: contact::read(state)?, takes_volunteers: volunteers::is_open(state)? })
    }

    /// Renders one sentence. The contact is a link only if it is a single web or email address.
    pub(super) fn contact(&self) -> Html {
        let Some(text) = &self.contact else { return html! { "The owner has published no contact." } };
        let link = if text.contains(char::is_whitespace) {
            None
        } else if text.starts_with("https://") {
            Some(text.clone())
        } else {
            text.contains('@').then(|| format!("mailto:{}", text.trim_start_matches("mailto:")))
        };
        let text = words::plain(text, 200);
        html! { "The owner's contact is " @if let Some(link) = link { a class="break" href=(link) { (text) } } @else { span class="break" { (text) } } "." }
    }
}

/// Renders the page. A new coordinator has no `policy` until its first operator has joined.
pub(super) fn render(owner: &Owner, policy: Option<&Policy>) -> Html {
    let address = &owner.address;
    html! {
        section class="lead" {
            h1 { "Join this network" }
            p class="sub" {
                "Nodes rebuild newly published packages from their source, and flag a release that contains other code. "
                @if policy.is_none() { strong { "This network is new, and waits for its first operator. " } }
                (owner.contact())
            }
        }
        @if let Some(policy) = policy { (rules(policy, &owner.list)) }
        section aria-labelledby="machine" class="advice" {
            h2 id="machine" { "What you need" }
            p {
                "A node runs strangers' build scripts in a sandbox, so give it a Linux machine of its own with two cores, 4 GiB of memory and "
                "40 GB of disk. Install it from a clone of Quorate's repository, and check the machine:"
            }
            pre tabindex="0" { code { "cargo install --locked --path node\nquorate-node doctor" } }
        }
        section aria-labelledby="volunteer" class="advice" {
            h2 id="volunteer" { "Help as a volunteer" }
            p { "A volunteer rebuilds a sample of new releases, and calls the operators to each mismatch. It gets credit, but no vote." }
            @if owner.takes_volunteers && policy.is_some() {
                p { "Replace " code { "NAME" } " with the name under which you want to be credited:" }
                pre tabindex="0" { code { "quorate-node setup --volunteer " (address) " --name NAME" } }
            } @else {
                p { "This network takes no volunteers at the moment. Its owner can allow them with " code { "quorate-coordinator volunteer allow" } "." }
            }
        }
        section aria-labelledby="operator" class="advice" {
            h2 id="operator" { "Vote as an operator" }
            p {
                "Ask the owner for an invitation, which " code { "quorate-coordinator invite" } " creates. It is one command of this form. "
                "Operators keep their node running, because every verdict needs a quorum of them."
            }
            pre tabindex="0" { code { "quorate-node setup --join quorate1:…" } }
        }
        @if policy.is_some() {
            section aria-labelledby="use" class="advice" {
                h2 id="use" { "Check your project against this network" }
                pre tabindex="0" { code { "cargo install --locked --path coordinator/client\nexport QUORATE_SERVER=" (address) "\nquorate trust init\nquorate scan" } }
            }
        }
    }
}

fn rules(policy: &Policy, list: &WatchList) -> Html {
    let registries: Vec<_> = list.registries.iter().map(|kind| kind.osv_ecosystem()).collect();
    html! {
        section aria-labelledby="rules" {
            h2 id="rules" { "The rules" }
            ul {
                li { "A verdict needs " (policy.threshold()) " of " (policy.size()) " operators with the same result. " a href="/api/v1/policy" { "The whole policy" } }
                li { "Every operator rebuilds the new releases on the watch list. Its number of entries is " (words::number(list.packages.len() as u64)) "." }
                @if registries.is_empty() { li { "The network follows no whole registry, so volunteers can only repeat the watch list." } } @else {
                    li { "Operators and volunteers also sample the new releases of " (registries.join(", ")) "." }
                }
                li { "A publisher has " (policy.grace().as_secs() / 60) " minutes to push a release's commit before its absence raises an alert." }
                li { "Names and results are public, and an operator's results stay in the transparency log for ever." }
            }
        }
    }
}
