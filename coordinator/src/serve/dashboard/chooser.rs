//! Renders the choice between artifacts with the same digest in different slots, and other short lists of artifacts.

use maud::{Html, html};
use quorate_proto::ArtifactId;
use quorate_tally::Policy;

use super::layout::{artifact_path, columns, decision_cell, undecided_cell};
use super::listed::Listed;
use super::words;
use crate::store::{Store, StoreError};

/// Largest number of artifacts on the page.
const PLACES_SHOWN: usize = 50;

/// The artifacts, each with its verdict.
#[derive(Default)]
pub(super) struct Chooser {
    places: Vec<(ArtifactId, Option<Listed>)>,
    more: bool,
}

impl Chooser {
    pub(super) fn load(store: &Store, policy: &Policy, mut artifacts: Vec<ArtifactId>) -> Result<Self, StoreError> {
        let more = artifacts.len() > PLACES_SHOWN;
        artifacts.truncate(PLACES_SHOWN);
        let place = |artifact: ArtifactId| {
            let listed = store.verdict(&artifact)?.map(|view| Listed::load(store, policy, view)).transpose()?;
            Ok((artifact, listed))
        };
        let places: Result<Vec<_>, StoreError> = artifacts.into_iter().map(place).collect();
        Ok(Self { places: places?, more })
    }

    pub(super) fn render(&self) -> Html {
        html! {
            section class="lead" {
                h1 { "This file was published more than once" }
                p class="sub" { "Several packages, versions or file names have this file. Each has its own verdict." }
            }
            (self.table())
        }
    }

    /// Renders the artifacts alone.
    pub(super) fn table(&self) -> Html {
        html! {
            table class="list" {
                (columns(&["Decision", "Package"], &[]))
                tbody { @for (artifact, listed) in &self.places {
                    @let (name, version) = words::package(&artifact.slot.package);
                    tr {
                        @if let Some(listed) = listed { (decision_cell(listed.answer.decision, &listed.view.verdict)) } @else { (undecided_cell()) }
                        td data-label="Package" class="pkg" {
                            a href=(artifact_path(artifact)) { strong { (name) } " " span class="ver" { (version) } }
                            span class="file" { (words::plain(artifact.slot.file.as_str(), 120)) }
                            @if let Some(origin) = words::origin(&artifact.slot.package) { span class="file" { "from " (origin) } }
                        }
                    }
                } }
            }
            @if self.more { p class="quiet" { "Only the first " (PLACES_SHOWN) " are shown." } }
        }
    }
}
