//! The page `/coverage`: for each registry, the share of new releases that were compared and rebuilt, and the delay.

use maud::{Html, html};
use quorate_proto::PackageType;

use super::layout::columns;
use super::words;
use crate::store::{Coverage, Covered, RegistryCoverage};

pub(super) fn render(coverage: &Coverage, logs_comparisons: bool) -> Html {
    html! {
        section class="lead" {
            h1 { "How many new releases does the network check?" }
            p class="sub" {
                "These figures cover the releases that were uploaded in the 24 hours before " (words::time(coverage.until)) " UTC, "
                strong { "and that an operator has reported" } ". The coordinator reads no registry, so it cannot count a release that "
                "every node has missed or skipped."
            }
        }
        @if !logs_comparisons { p { strong { "This coordinator does not log source comparisons." } } }
        @for (name, seconds) in &coverage.behind {
            p class="warn" {
                @if let Some(seconds) = seconds {
                    strong { (words::plain(name, 64)) " is behind." }
                    " Its latest comparisons came about " (seconds / 60) " minutes after the upload."
                } @else {
                    strong { (words::plain(name, 64)) " has reported fewer releases than the others." }
                    " Its nodes are down, are behind, or follow other packages."
                }
            }
        }
        @if coverage.registries.is_empty() {
            p { "No operator has reported a release from these 24 hours." }
        } @else {
            table class="list" {
                (columns(&["Registry", "Reported releases", "Compared", "Delay of comparisons", "Rebuilt", "Delay of rebuilds"], &[]))
                tbody { @for registry in &coverage.registries { (row(registry)) } }
            }
        }
        @if coverage.truncated { p class="quiet" { "There were too many reports to read, so the earliest uploads are missing." } }
        section aria-labelledby="meaning" {
            h2 id="meaning" { "What the figures mean" }
            dl {
                dt { "Reported" }
                dd {
                    "At least one operator has signed a comparison or a rebuild attestation about the release, with its upload time. "
                    "One operator can raise this number, which lowers both shares."
                }
                dt { "Compared" }
                dd { "A quorum of operators has compared the same file of the release with its source, whatever they found. Nothing was built." }
                dt { "Rebuilt" }
                dd { "A quorum of operators has built the same file of the release, whether or not it matched. A failed build does not count." }
                dt { "Quorum" }
                dd { "These figures use today's threshold, so they can be lower for a day after an operator joins. Verdicts keep their threshold." }
                dt { "Delay" }
                dd { "The time from the upload until the quorum had signed, by the nodes' clocks. Releases without a quorum are not included." }
            }
            p { a href="/api/v1/coverage" { "These figures as JSON" } }
        }
    }
}

fn row(figures: &RegistryCoverage) -> Html {
    html! {
        tr {
            td data-label="Registry" { strong { (figures.registry.osv_ecosystem()) } }
            td data-label="Reported" { (words::number(figures.reported.into())) }
            td data-label="Compared" {
                @if matches!(figures.registry, PackageType::Deb | PackageType::Golang) && figures.compared.releases == 0 {
                    span class="quiet" { "not signed for this registry" }
                } @else {
                    (share(&figures.compared, figures.reported))
                }
            }
            td data-label="Delay" { (delay(&figures.compared)) }
            td data-label="Rebuilt" { (share(&figures.rebuilt, figures.reported)) }
            td data-label="Delay" { (delay(&figures.rebuilt)) }
        }
    }
}

/// Renders how soon the releases of the last 24 hours had their quorums.
pub(super) fn delays(coverage: &Coverage) -> Html {
    html! {
        @if coverage.registries.is_empty() { p { "No operator has reported a release from the last 24 hours." } } @else {
            p { "These are the median times from an upload to a quorum, for the releases of the last 24 hours." }
            ul class="shares" { @for registry in &coverage.registries {
                @for (work, covered) in [("compared", &registry.compared), ("rebuilt", &registry.rebuilt)] {
                    @if let Some(median) = covered.median_delay_seconds {
                        li {
                            strong { (duration(median)) } " until " (work)
                            span class="detail" { (words::number(covered.releases.into())) " of " (words::number(registry.reported.into())) " releases of " (registry.registry.osv_ecosystem()) }
                        }
                    }
                }
            } }
        }
        p { a href="/coverage" { "Coverage →" } }
    }
}

fn share(covered: &Covered, reported: u32) -> Html {
    html! {
        strong { (words::percent(covered.releases.into(), reported.into())) }
        span class="detail" { (words::number(covered.releases.into())) " of " (words::number(reported.into())) }
    }
}

fn delay(covered: &Covered) -> Html {
    html! {
        @if let Some((median, p95)) = covered.median_delay_seconds.zip(covered.p95_delay_seconds) {
            "median " (duration(median)) span class="detail" { "95% within " (duration(p95)) }
        } @else { "–" }
    }
}

fn duration(seconds: u32) -> String {
    let minutes = seconds.div_ceil(60);
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7200 => format!("{minutes} min"),
        _ => format!("{} h {} min", minutes / 60, minutes % 60),
    }
}
