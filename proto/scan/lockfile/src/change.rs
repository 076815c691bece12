//! Compares an entry with one of an earlier revision, for `--since`.
//!
//! In doubt an entry has changed. Markers are compared as texts, so a narrower marker is a change too.

use std::collections::BTreeSet;

use crate::actions::ActionUse;
use crate::installation::{Condition, Dependants, Installation, Machines};
use crate::{Entry, Source};

/// Dependencies that are followed in one search.
const STEPS_MAX: usize = 10_000;

/// Most combinations of markers that are tried for one package.
const COMBINATIONS_MAX: usize = 64;

/// Markers that all hold, each without its [formatting](plain).
type Markers = BTreeSet<String>;

impl Entry {
    /// Whether this entry installs only what `earlier` did: the same bytes from the same place, and on no further machine.
    pub fn is_covered_by(&self, earlier: &Self) -> bool {
        let is_same_release =
            self.purl == earlier.purl && self.version == earlier.version && (self.purl.is_some() || self.name == earlier.name);
        if !is_same_release || self.unread.is_some() || earlier.unread.is_some() {
            return false;
        }
        if self.gomod_only {
            return self.installation.fingerprints.is_subset(&earlier.installation.fingerprints);
        }
        self.has_origin_of(earlier) && self.has_no_wider_use_than(earlier) && !self.adds_command_to(earlier)
    }

    /// Whether this entry gives the same release a command that `earlier` did not. A new command can replace another package's.
    pub fn adds_command_to(&self, earlier: &Self) -> bool {
        let commands = self.installation.commands.as_ref().zip(earlier.installation.commands.as_ref());
        self.purl == earlier.purl && self.source != Some(Source::Path) && commands.is_some_and(|(own, earlier)| !own.is_subset(earlier))
    }

    /// Returns an extra that this entry asks for, and that `earlier` did not.
    pub fn extra_added_to(&self, earlier: &Self) -> Option<&String> {
        self.installation.extras.iter().find(|extra| !earlier.installation.extras.contains(*extra))
    }

    /// The keys of the entry that are neither read nor known to be harmless.
    pub fn unknown_keys(&self) -> impl Iterator<Item = &str> {
        // Packages from other places are held for a review anyway, and a directory is the project's own.
        let is_of_registry = matches!(self.source, Some(Source::Registry | Source::OtherRegistry));
        self.installation.unknown_keys.iter().filter(move |_| is_of_registry).map(String::as_str)
    }

    /// Lets a reviewer accept something that was not read, for as long as its file has this digest.
    pub const fn make_reviewable(&mut self, digest: Option<quorate_proto::Digest>) {
        self.installation.reviewable = digest;
    }

    /// The digest that an acceptance of something that was not read must name.
    pub const fn reviewable_digest(&self) -> Option<quorate_proto::Digest> {
        self.installation.reviewable
    }

    fn has_origin_of(&self, earlier: &Self) -> bool {
        // Every field is named, so that a new one needs a decision here. `hosts` follows from the fingerprints of the whole file.
        // So does `private_sources`, apart from the project's configuration, which need not be committed.
        // The contents of `patch_files` are among the fingerprints. So are `unknown_keys` and `registry_name`.
        // The digests cover the packages of `bundled_names`.
        let Self {
            digests,
            other_digests,
            source,
            location,
            constraint,
            alias,
            bundled,
            patched,
            gomod_only,
            indexes,
            source_package,
            installation:
                Installation {
                    files,
                    is_from_source,
                    is_toolchain,
                    fingerprints,
                    action,
                    conditions: _,
                    requires_python: _,
                    private_sources: _,
                    other_registries: _,
                    sources: _,
                    file_hosts: _,
                    unpinned_places: _,
                    change: _,
                    counts_added_files: _,
                    privacy: _,
                    patch_files: _,
                    bundled_names: _,
                    unknown_keys: _,
                    commands: _,
                    extras: _,
                    registry_name: _,
                    reviewable: _,
                },
            purl: _,
            name: _,
            version: _,
            dev: _,
            optional: _,
            marker: _,
            hosts: _,
            published: _,
            line: _,
            unread: _,
        } = self;
        *digests == earlier.digests
            && *other_digests == earlier.other_digests
            && *source == earlier.source
            && *location == earlier.location
            && *constraint == earlier.constraint
            && *alias == earlier.alias
            && *bundled == earlier.bundled
            && *patched == earlier.patched
            && *gomod_only == earlier.gomod_only
            && *indexes == earlier.indexes
            && *source_package == earlier.source_package
            && *files == earlier.installation.files
            && *is_from_source == earlier.installation.is_from_source
            && *is_toolchain == earlier.installation.is_toolchain
            && *fingerprints == earlier.installation.fingerprints
            && action.as_deref().map(ActionUse::identity) == earlier.action().map(ActionUse::identity)
    }

    fn has_no_wider_use_than(&self, earlier: &Self) -> bool {
        (self.dev == Some(true) || earlier.dev != Some(true))
            && (self.optional == Some(true) || earlier.optional != Some(true))
            && (earlier.marker.is_none() || self.marker.as_deref().map(plain) == earlier.marker.as_deref().map(plain))
            && self.extra_added_to(earlier).is_none()
            && self.installation.is_within(&earlier.installation)
    }
}

impl Installation {
    /// Whether `earlier` is shown to hold on every machine on which this holds.
    fn is_within(&self, earlier: &Self) -> bool {
        if earlier.follows_from(&Markers::new()) {
            return true;
        }
        let is_covered = |condition: &Condition| match condition {
            Condition::Marker(marker) => earlier.follows_from(&[plain(marker)].into()),
            Condition::Required(dependants, package) => dependants.imply(*package, earlier),
            Condition::Machines(machines) => {
                earlier.conditions.iter().any(|other| matches!(other, Condition::Machines(other) if other.sets() == machines.sets()))
            }
        };
        // Another range of Python can make the same marker true.
        self.requires_python == earlier.requires_python && !self.conditions.is_empty() && self.conditions.iter().all(is_covered)
    }

    /// Whether the package is installed wherever these markers hold.
    fn follows_from(&self, markers: &Markers) -> bool {
        let holds = |marker: &str| !markers.is_empty() && markers.contains(&plain(marker));
        let follows = |condition: &Condition| match condition {
            Condition::Marker(marker) => holds(marker),
            Condition::Required(dependants, package) => dependants.search(*package, holds, STEPS_MAX) == Some(true),
            Condition::Machines(_) => false,
        };
        self.conditions.is_empty() || self.conditions.iter().any(follows)
    }
}

impl Dependants {
    /// Whether `earlier` follows from the markers of each chain of dependencies that leads from the project to a package.
    fn imply(&self, package: usize, earlier: &Installation) -> bool {
        let mut left = vec![(package, Markers::new())];
        let mut seen = BTreeSet::new();
        let (mut enough, mut too_few) = (BTreeSet::new(), BTreeSet::new());
        let mut steps = 0;
        while let Some((package, markers)) = left.pop() {
            let dependants = &self.0[package];
            steps += dependants.len();
            if dependants.is_empty() || steps > STEPS_MAX {
                return false;
            }
            for dependant in dependants {
                let mut markers = markers.clone();
                markers.extend(dependant.marker.as_deref().map(plain));
                if enough.len() + too_few.len() > COMBINATIONS_MAX {
                    return false;
                } else if enough.contains(&markers) || (!too_few.contains(&markers) && earlier.follows_from(&markers)) {
                    enough.insert(markers);
                    continue;
                }
                let Some(next) = dependant.package else { return false };
                too_few.insert(markers.clone());
                if seen.insert((next, markers.clone())) {
                    left.push((next, markers));
                }
            }
        }
        true
    }
}

impl Machines {
    fn sets(&self) -> [BTreeSet<&String>; 3] {
        [&self.os, &self.cpu, &self.libc].map(BTreeSet::from_iter)
    }
}

/// A marker with one sign for both kinds of quotes, and without the spaces outside of them.
fn plain(marker: &str) -> String {
    let mut text = String::with_capacity(marker.len());
    let mut quote = None;
    for c in marker.chars() {
        match (quote, c) {
            (None, '"' | '\'') => {
                quote = Some(c);
                text.push('\0');
            }
            (Some(opening), _) if opening == c => {
                quote = None;
                text.push('\0');
            }
            (None, _) if c.is_whitespace() => {}
            _ => text.push(c),
        }
    }
    text
}
