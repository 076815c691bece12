//! Renders the section "Proof": how to check a verdict without trusting this server.

use maud::{Html, html};

use super::artifact_data::ArtifactData;
use super::layout::slot_query;
use super::{advice, words};
use crate::serve::site::Site;
use crate::store::VerdictView;

pub(super) fn render(page: &ArtifactData, view: &VerdictView, site: &Site) -> Html {
    let digest = page.artifact.digest;
    let slot = slot_query(&page.artifact);
    html! {
        section aria-labelledby="proof" class="proof" {
            h2 id="proof" { "Proof" }
            dl {
                dt { "Transparency log entry" } dd { (words::number(view.log_index)) " of " (words::number(page.found.log_size)) }
                dt { "Signed statements" } dd { (view.verdict.rests_on().len()) ", all before entry " (words::number(view.log_size)) }
                dt { "Policy" } dd { a href="/api/v1/policy" { code class="break" { (view.verdict.policy) } } }
                dt { "Rules" } dd { (words::plain(&view.verdict.engine, 60)) }
                dt { "Log key" } dd { code class="break" { (site.vkey) } }
            }
            (advice::policy_setup())
            p { "Check this verdict yourself, with your own policy:" }
            pre tabindex="0" { code { "quorate verify " (digest) "\n"
                "quorate export bundle " (digest) " -o verdict.bundle\n"
                "quorate verify --bundle verdict.bundle   # works offline" } }
            p class="links" {
                a href={ "/api/v1/artifacts/" (digest) "/bundle?" (slot) } { "Bundle" }
                a href={ "/api/v1/artifacts/" (digest) "/results?" (slot) } { "Rebuild attestations" }
                a href={ "/api/v1/artifacts/" (digest) "/verdict?" (slot) } { "Verdict" }
                a href="/checkpoint" { "Checkpoint" }
            }
            details { summary { "Latest checkpoint" } pre tabindex="0" { (words::plain(&page.checkpoint, 4_000)) } }
        }
    }
}
