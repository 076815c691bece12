//! Renders the account behind a verdict: the unexplained members with their lines, and what the file was held against.

use maud::{Html, html};
use quorate_proto::account::{Account, Change, Report};

use crate::serve::dashboard::{diff, git_links, words};

pub(in crate::serve::dashboard) fn render(account: &Account, report: Option<&Report>) -> Html {
    // Several fields of one manifest share its diff.
    let mut members: Vec<Vec<&Change>> = Vec::new();
    for change in &account.changes {
        match members.iter_mut().find(|known| known[0].member == change.member) {
            Some(known) => known.push(change),
            None => members.push(vec![change]),
        }
    }
    html! {
        section aria-labelledby="changes" {
            h2 id="changes" { @if members.is_empty() { "Source comparison" } @else { "Code to review" } }
            article class="group account" {
                ul class="members" { @for changes in &members { (member(changes, report)) } }
                (basis(account))
                @if let Some(digest) = report.and(account.report) { a href={ "/api/v1/blobs/" (digest) } { "The whole report (JSON)" } }
            }
        }
    }
}

fn member(changes: &[&Change], report: Option<&Report>) -> Html {
    let name = &changes[0].member;
    let lines = report.and_then(|report| report.diffs.iter().find(|one| one.member == *name));
    html! {
        li class="member" {
            p {
                code class="break" { (words::plain(name, 300)) }
                @for change in changes {
                    span class={ "kind break" @if change.effect.accuses() { " code" } } {
                        (change.effect.meaning()) @if let Some(field) = &change.field { ": " (words::plain(field, 80)) }
                    }
                }
            }
            @if let Some(lines) = lines { (diff::to_published(&lines.diff)) }
        }
    }
}

fn basis(account: &Account) -> Html {
    let origins = account.members;
    html! {
        dl {
            @let repository = account.repository.as_deref();
            @if let Some(url) = repository { dt { "Repository" } dd class="break" { (git_links::repository(url)) } }
            // An attacker may have written this URL, so it is no link.
            @if let Some(url) = &account.named_repository { dt { "Repository in its metadata" } dd { code { (words::plain(url, 160)) } } }
            @if let Some(commit) = &account.commit { dt { "Commit" } dd { (git_links::commit(repository, commit)) } }
            @if let Some(earlier) = &account.predecessor {
                dt { "Previous release" }
                dd class="break" { (words::plain(&earlier.version, 60)) ", commit " (git_links::commit(repository, &earlier.commit)) }
            }
            dt { "Files" }
            dd {
                (origins.source) " from the repository, " (origins.rebuilt) " rebuilt, " (origins.packer) " packaging metadata, "
                (origins.unchanged) " unchanged, " (origins.unexplained) " unexplained"
            }
        }
    }
}
