//! Infers which versions of cargo could have packed a `.crate` file. Does no I/O.
//!
//! The tar headers and manifests that cargo writes have changed every few years. The version numbers here were measured on published
//! crates. Where the exact version of a change is unknown, the wider range is used.

use std::ops::RangeInclusive;

/// Pairs of a fixed modification time and the minor versions of cargo that set it on every file copied from the source. Before 1.50, cargo
/// kept each file's own time.
const TIMES: [(u64, RangeInclusive<u64>); 3] = [(0, 50..=53), (123_456_789, 54..=63), (1_153_704_088, 64..=u64::MAX)];
/// The files that cargo generates instead of copying them from the source.
const GENERATED: [&str; 3] = ["Cargo.toml", "Cargo.lock", ".cargo_vcs_info.json"];

/// The features of a `.crate` file that reveal which version of cargo packed it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fingerprint {
    copied: Times,
    /// The modification time of the generated `Cargo.toml`.
    generated: Option<u64>,
    is_ustar: bool,
    has_lock: bool,
    /// Whether `.cargo_vcs_info.json` has the key `path_in_vcs`, or `None` if the crate has no such file.
    pub has_path_in_vcs: Option<bool>,
    /// Whether the generated `Cargo.toml` has the key `autobins`, or `None` if the crate has no readable `Cargo.toml`.
    pub has_autobins: Option<bool>,
    /// Whether the generated `Cargo.toml` has the key `autolib`, or `None` if the crate has no readable `Cargo.toml`.
    pub has_autolib: Option<bool>,
    /// Whether the generated manifest has a `[lib]` table.
    pub has_lib: bool,
    /// Whether the manifest's header comment mentions `Cargo.toml.orig`, or `None` if the crate has no generated manifest.
    pub names_original: Option<bool>,
}

/// A summary of the modification times of the files that cargo copied from the source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Times {
    #[default]
    NoFile,
    One(u64),
    Several,
}

/// The fields of a tar header that depend on the version of cargo.
#[derive(Clone, Copy, Debug)]
pub struct Stamp {
    /// The modification time.
    pub time: u64,
    /// Whether the header has the GNU format.
    pub is_gnu: bool,
}

impl Fingerprint {
    /// Records one entry of the archive. `name` is the entry's file name if it is in the crate's top-level directory, and empty if it is in
    /// a subdirectory.
    pub fn see(&mut self, name: &str, stamp: Stamp) {
        self.is_ustar |= !stamp.is_gnu;
        self.has_lock |= name == "Cargo.lock";
        if name == "Cargo.toml" {
            self.generated = Some(stamp.time);
        } else if !GENERATED.contains(&name) {
            self.copied = match self.copied {
                Times::NoFile => Times::One(stamp.time),
                Times::One(time) if time == stamp.time => Times::One(time),
                _ => Times::Several,
            };
        }
    }

    /// Returns the range of cargo versions that could have packed the crate, as minor versions: `80..=82` means 1.80 to 1.82.
    pub fn bounds(&self) -> RangeInclusive<u64> {
        let all = [self.by_headers(), self.by_note(), self.by_manifest(), self.by_comment(), self.by_lock()];
        let (from, to) = all.iter().fold((0, u64::MAX), |(from, to), range| (from.max(*range.start()), to.min(*range.end())));
        // If the clues contradict each other, they match no known version of cargo, so no version is ruled out.
        if from <= to { from..=to } else { 0..=u64::MAX }
    }

    /// Returns whether the files kept their modification times from the publisher's disk, which a rebuild cannot reproduce.
    pub fn has_own_times(&self) -> bool {
        match self.copied {
            Times::NoFile => false,
            Times::One(time) => TIMES.iter().all(|(known, _)| *known != time),
            Times::Several => true,
        }
    }

    fn by_headers(&self) -> RangeInclusive<u64> {
        let known = match self.copied {
            Times::NoFile => return 0..=u64::MAX,
            Times::One(time) => TIMES.iter().find(|(known, _)| *known == time),
            Times::Several => None,
        };
        match known {
            Some((1_153_704_088, _)) if self.generated == Some(1_153_704_088) => 93..=u64::MAX,
            Some((1_153_704_088, _)) if self.generated.is_some() => 64..=92,
            Some((_, range)) if !self.is_ustar => range.clone(),
            _ if self.is_ustar && self.generated == Some(0) => 0..=44,
            _ if self.is_ustar => 40..=45,
            _ => 46..=49,
        }
    }

    /// Returns the cargo versions that fit `.cargo_vcs_info.json`. Cargo writes `path_in_vcs` to that file since 1.57.
    fn by_note(&self) -> RangeInclusive<u64> {
        match self.has_path_in_vcs {
            Some(true) => 57..=u64::MAX,
            Some(false) => 0..=56,
            None => 0..=u64::MAX,
        }
    }

    /// Returns the cargo versions that fit the generated manifest. Since 1.80, cargo lists the targets explicitly and writes keys such as
    /// `autobins = false`. Since 1.83, it also writes `autolib`.
    fn by_manifest(&self) -> RangeInclusive<u64> {
        match (self.has_autobins, self.has_autolib) {
            (Some(true), Some(true)) => 83..=u64::MAX,
            (Some(true), Some(false)) => 80..=82,
            (Some(false), Some(_)) if self.has_lib => 0..=79,
            _ => 0..=u64::MAX,
        }
    }

    /// Returns the cargo versions that fit the manifest's header comment, which mentions `Cargo.toml.orig` since 1.55.
    fn by_comment(&self) -> RangeInclusive<u64> {
        match self.names_original {
            Some(true) => 55..=u64::MAX,
            Some(false) => 0..=54,
            None => 0..=u64::MAX,
        }
    }

    /// Returns the cargo versions that fit the presence or absence of `Cargo.lock`. Since about 1.90, every crate includes that file.
    fn by_lock(&self) -> RangeInclusive<u64> {
        if self.has_lock || self.generated.is_none() { 0..=u64::MAX } else { 0..=89 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn print(file: u64, generated: u64, is_gnu: bool) -> Fingerprint {
        let mut print = Fingerprint::default();
        print.see("Cargo.toml", Stamp { time: generated, is_gnu });
        print.see("", Stamp { time: file, is_gnu });
        print
    }

    #[test]
    fn headers_bound_the_cargo_that_wrote_them() {
        for (file, generated, is_gnu, bounds) in [
            (1_571_008_866, 0, false, 0..=44),
            (1_571_008_866, 1_571_008_900, false, 40..=45),
            (1_571_008_866, 1_571_008_900, true, 46..=49),
            (0, 0, true, 50..=53),
            (123_456_789, 1, true, 54..=63),
            (1_153_704_088, 1, true, 64..=89),
        ] {
            assert_eq!(print(file, generated, is_gnu).bounds(), bounds);
        }
        assert!(print(1_571_008_866, 0, false).has_own_times() && !print(0, 0, true).has_own_times());
        let mut newest = print(1_153_704_088, 1_153_704_088, true);
        newest.see("Cargo.lock", Stamp { time: 1_153_704_088, is_gnu: true });
        assert_eq!(newest.bounds(), 93..=u64::MAX);
    }

    #[test]
    fn the_commit_file_and_the_manifest_narrow_the_range() {
        let old = print(123_456_789, 1, true);
        assert_eq!(Fingerprint { has_path_in_vcs: Some(false), ..old.clone() }.bounds(), 54..=56);
        assert_eq!(Fingerprint { has_path_in_vcs: Some(true), ..old.clone() }.bounds(), 57..=63);
        assert_eq!(Fingerprint { names_original: Some(false), ..old.clone() }.bounds(), 54..=54);
        assert_eq!(Fingerprint { names_original: Some(true), has_path_in_vcs: Some(false), ..old }.bounds(), 55..=56);
        let new = Fingerprint { has_autobins: Some(true), has_lib: true, ..print(1_153_704_088, 1, true) };
        assert_eq!(Fingerprint { has_autolib: Some(false), ..new.clone() }.bounds(), 80..=82);
        assert_eq!(Fingerprint { has_autolib: Some(true), ..new.clone() }.bounds(), 83..=89);
        assert_eq!(Fingerprint { has_autobins: Some(false), has_autolib: Some(false), ..new }.bounds(), 64..=79);
    }

    #[test]
    fn contradictory_traces_exclude_nothing() {
        let print = Fingerprint { has_path_in_vcs: Some(true), ..print(0, 0, true) };
        assert_eq!(print.bounds(), 0..=u64::MAX);
        assert_eq!(Fingerprint::default().bounds(), 0..=u64::MAX);
    }
}
