//! Finds the risk signals of a GitHub Action. SPEC action-comparison: Risk signals.

use std::collections::BTreeMap;

use quorate_lockfile::actions::{Definition, Runs};
use quorate_proto::track_record::{Departure, DepartureKind, Person, TrackRecord, Weight};

use super::commits::CommitFacts;
use super::hidden_code;
use crate::actions::tags::TagMove;
use crate::capability::{self, Capability, has_patterns};
use crate::contents::vocabulary::masked;

/// What is known about the tag and the commit of an action's release.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ActionHistory {
    /// The version of the previous release.
    pub previous_version: Option<String>,
    /// The move of the release's own tag.
    pub moved: Option<TagMove>,
    /// Whether the commit is on no branch, and does more than add build output to a commit that is on one.
    pub has_left_branches: bool,
    /// The signals from the comparison with the previous release.
    since_previous: Vec<Departure>,
    people: Vec<Person>,
}

/// The contents of some files of one release, by their paths. `None` marks a file that could not be read.
pub type Files<'a> = BTreeMap<&'a str, Option<Vec<u8>>>;

impl ActionHistory {
    /// Adds what the commits since the previous release show, by the rules for packages.
    ///
    /// `is_on_branch` is false for a commit that only a tag reaches, which [`Self::has_left_branches`] judges.
    pub fn add_commits(&mut self, facts: &CommitFacts, is_on_branch: bool) {
        let counts =
            |signal: &Departure| signal.kind == DepartureKind::NewCommitter || (signal.kind == DepartureKind::OffBranch && is_on_branch);
        self.since_previous.extend(facts.departures().into_iter().filter(counts));
        self.people = facts.people();
    }

    /// Adds the signal that the commits since the previous release are unknown, because the history is too large to read.
    pub fn add_oversized_history(&mut self) {
        self.since_previous.push(Departure::new(Weight::Notable, DepartureKind::LargeHistory));
    }

    /// Adds a signal for each of the `changed` files that has hidden code.
    pub fn add_hidden_code(&mut self, changed: &Files<'_>) {
        self.since_previous.extend(changed.iter().filter_map(|(path, content)| hidden_code::signal(path, content.as_ref()?)));
    }

    /// Adds a signal for each way in which the runner starts the action now, and did not start the previous release.
    pub fn add_entry_points(&mut self, previous: &Definition, own: &Definition) {
        let earlier = entry_points(previous);
        let new = entry_points(own).into_iter().filter(|kind| !earlier.contains(kind));
        self.since_previous.extend(new.map(|kind| Departure::new(Weight::Notable, DepartureKind::Capability).about(kind)));
    }

    /// Adds a signal for each capability of the action's source files that no file of the previous release had.
    ///
    /// Programs are also compared on their own, because otherwise a `curl` in any step would hide what they gain.
    pub fn add_capabilities(&mut self, previous: &Files<'_>, own: &Files<'_>) {
        let (earlier, now) = (capabilities(previous), capabilities(own));
        let is_new = |(capability, path): &(Capability, &str)| {
            !earlier.iter().any(|(known, file)| known == capability && (has_patterns(file) || !has_patterns(path)))
        };
        let new: BTreeMap<_, _> = now.into_iter().filter(is_new).collect();
        let signal = |(capability, path): (Capability, &str)| {
            Departure::new(Weight::Notable, DepartureKind::Capability).about(&capability.used_in(path))
        };
        self.since_previous.extend(new.into_iter().map(signal));
    }

    /// Adds a signal for each generated file that has changed in more than versions and hashes. The caller has found no changed input.
    pub fn add_unprompted_changes(&mut self, previous: &Files<'_>, own: &Files<'_>) {
        let text = |content: &Option<Vec<u8>>| Some(masked(&String::from_utf8_lossy(content.as_ref()?)));
        let changed = own.iter().filter(|(path, content)| text(content).is_none_or(|own| previous.get(*path).and_then(text) != Some(own)));
        self.since_previous.extend(changed.map(|(path, _)| Departure::new(Weight::Notable, DepartureKind::NewWords).about(path)));
    }
}

pub(super) fn detect(history: &ActionHistory) -> TrackRecord {
    let signals = if let Some(moved) = &history.moved {
        // The others are left out, because beside `OffBranch` the alert would wait for a commit that may still be pushed.
        vec![Departure::new(Weight::Downgraded, DepartureKind::MovedTag).about(&moved.to_string())]
    } else {
        // No registry removes a tag, so waiting does not end this danger.
        let off_branch = history.has_left_branches.then(|| Departure::new(Weight::Downgraded, DepartureKind::OffBranch));
        off_branch.into_iter().chain(history.since_previous.iter().cloned()).collect()
    };
    let mut record = TrackRecord::of(history.previous_version.clone(), signals);
    record.people.clone_from(&history.people);
    record
}

/// Lists the ways in which the runner starts an action, each as the subject of a signal.
fn entry_points(definition: &Definition) -> Vec<&'static str> {
    match &definition.runs {
        Some(Runs::Node { pre, post, .. }) => {
            let hooks = [pre.as_ref().map(|_| "it runs at the start of the job"), post.as_ref().map(|_| "it runs at the end of the job")];
            hooks.into_iter().flatten().chain(["it runs JavaScript"]).collect()
        }
        Some(Runs::Composite) => vec!["it runs steps"],
        Some(Runs::Image(_)) => vec!["it runs a container image"],
        _ => Vec::new(),
    }
}

/// Returns the capabilities of some files, each with a file that has it. A file that runs counts in any directory.
fn capabilities<'a>(files: &Files<'a>) -> Vec<(Capability, &'a str)> {
    let of_file = |(path, content): (&&'a str, &Option<Vec<u8>>)| {
        let path = *path;
        capability::in_action(path, content.as_deref().unwrap_or_default()).into_iter().map(move |capability| (capability, path))
    };
    files.iter().flat_map(of_file).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_download_in_a_script_does_not_hide_that_a_program_starts_to_use_the_network() {
        let files = |script: &str, program: &str| Files::from([("run.sh", Some(script.into())), ("main.js", Some(program.into()))]);
        let download = "curl https://host.example/tool";
        for (previous, count) in [(files(download, ""), 1), (files("", "fetch(url)"), 0)] {
            let mut history = ActionHistory::default();
            history.add_capabilities(&previous, &files(download, "fetch(url)"));
            assert_eq!(history.since_previous.len(), count);
        }
    }
}
