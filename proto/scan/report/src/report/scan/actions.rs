//! Keeps the report about a project's workflows short: people see each action and each warning once, however many lines mention it.

use std::collections::{BTreeMap, BTreeSet};

use super::{Decision, Scanned};
use crate::action::{ReferenceFinding, ReferenceFindingKind};
use crate::assessment::Prose;
use crate::text::count;

/// The most lines that are named for one action or warning.
const PLACES_NAMED_MAX: usize = 3;

/// The packages of a scan, in which the mentions of an action that have the same result are merged.
pub(super) struct Merged<'a>(Vec<(Scanned<'a>, Vec<String>)>);

/// The warnings of one kind.
pub(super) struct Warnings<'a> {
    pub(super) headline: String,
    /// Each warning, with the lines that it is about.
    pub(super) findings: Vec<(&'a ReferenceFinding, Vec<String>)>,
}

/// What two mentions of an action must share to be merged.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Likeness<'a> {
    status: Decision,
    package: &'a str,
    name: &'a str,
    commit: Option<&'a str>,
    is_accepted: bool,
    /// The reason of a mention that gets an entry of its own. It includes the chain and the problems of the reference.
    reason: Option<&'a str>,
}

impl<'a> Merged<'a> {
    pub(super) fn of(packages: &[Scanned<'a>]) -> Self {
        let mut merged: Vec<(Scanned<'a>, Vec<String>)> = Vec::new();
        let mut positions = BTreeMap::new();
        for package in packages {
            let position = Likeness::of(*package).map_or(merged.len(), |likeness| *positions.entry(likeness).or_insert(merged.len()));
            if position == merged.len() {
                merged.push((*package, Vec::new()));
            }
            add_place(&mut merged[position].1, *package);
        }
        Self(merged)
    }

    pub(super) fn packages(&self) -> Vec<Scanned<'_>> {
        self.0.iter().map(|(package, places)| Scanned { places, ..*package }).collect()
    }
}

impl<'a> Likeness<'a> {
    fn of(package: Scanned<'a>) -> Option<Self> {
        let Scanned { row, status, assessment, .. } = package;
        let action = assessment.action.as_ref()?;
        let reason = package.label().map(|_| row.reason.as_str());
        Some(Self {
            status,
            package: &row.package,
            name: &action.name,
            commit: action.commit.as_deref(),
            is_accepted: row.is_accepted,
            reason,
        })
    }
}

/// Returns the warnings about the references of `packages`, which have not been merged, by kind.
pub(super) fn warnings<'a>(packages: &[Scanned<'a>]) -> Vec<Warnings<'a>> {
    let mut kinds: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
    for package in packages {
        for finding in package.assessment.action.iter().flat_map(crate::ActionReport::warnings) {
            // The references that the project can pin itself come first.
            let order = (finding.replacement.is_none(), finding.line());
            let (_, places) = kinds.entry(finding.kind).or_default().entry(order).or_insert_with(|| (finding, Vec::new()));
            add_place(places, *package);
        }
    }
    let of_kind = |(kind, findings): (_, BTreeMap<_, _>)| Warnings {
        headline: headline(kind, findings.len()),
        findings: findings.into_values().collect(),
    };
    kinds.into_iter().map(of_kind).collect()
}

fn headline(kind: ReferenceFindingKind, number: usize) -> String {
    if kind == ReferenceFindingKind::Unpinned {
        format!("{}: whoever can move the tag or branch chooses the code that runs.", count(number, "unpinned reference"))
    } else {
        format!("{} no longer at the pinned commit. The pin has protected you: review the tag before you follow it.", count(number, "tag"))
    }
}

/// Returns the one sentence that says for how many repositories moved tags go unnoticed.
pub(super) fn unseen_moves(packages: &[Scanned<'_>]) -> Option<Prose> {
    let blind = packages.iter().filter(|package| package.assessment.action.as_ref().is_some_and(|action| action.cannot_see_moves));
    let repositories: BTreeSet<_> = blind.filter_map(|package| package.purl()).map(|purl| purl.path()).collect();
    let subject = match repositories.len() {
        0 => return None,
        1 => Prose::default().quoting(repositories.first()?),
        number => Prose::new(format!("{number} repositories")),
    };
    let reason = ", because neither the cache nor a network knows the earlier tags. Later scans with this cache can.";
    Some(Prose::new("This scan cannot see moved tags in ").followed_by(subject).then(reason))
}

/// Returns a list such as `ci.yml:3, release.yml:9, pages.yml:7, and 2 more`.
pub(super) fn place_list(places: &[String]) -> String {
    let named = places[..places.len().min(PLACES_NAMED_MAX)].join(", ");
    match places.len().saturating_sub(PLACES_NAMED_MAX) {
        0 => named,
        more => format!("{named}, and {more} more"),
    }
}

fn add_place(places: &mut Vec<String>, package: Scanned<'_>) {
    let place = package.row.place();
    if !places.contains(&place) {
        places.push(place);
    }
}
