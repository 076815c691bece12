//! Infers which versions of setuptools could have written a published file's metadata. Does no I/O.
//!
//! A wheel built by `bdist_wheel` records the version of `wheel`, but not the version of setuptools, which wrote most of the metadata.
//! Assuming a current version does not work, because many publishers used a setuptools that was years old.
//!
//! The rules were derived by building one small project with 23 versions from 49.6 to 70.0, and by reading how 20 versions from 40.8 to
//! 67.0 write the files.

use super::Target;

/// The parts of a published file that reveal which version of setuptools built it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Traces<'a> {
    /// The text of `METADATA` or `PKG-INFO`.
    pub(super) metadata: &'a str,
    /// The text of `entry_points.txt`, if there is one.
    pub(super) entry_points: Option<&'a str>,
    /// The kind of the published file.
    pub(super) target: Target,
    /// Whether the distribution contains a licence file that setuptools would detect.
    pub(super) has_licence: bool,
}

/// A change in the output of setuptools, and the version that introduced it.
struct Change {
    since: &'static str,
    /// Returns `Some(true)` if the metadata was written after the change, `Some(false)` if before, and `None` if the file does not tell.
    shows: fn(&Seen<'_>) -> Option<bool>,
}

struct Seen<'a> {
    fields: &'a [(&'a str, &'a str)],
    traces: Traces<'a>,
}

impl Seen<'_> {
    fn has(&self, name: &str) -> bool {
        self.position(name).is_some()
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.fields.iter().position(|(key, _)| key.eq_ignore_ascii_case(name))
    }
}

/// All known changes, the oldest first.
const CHANGES: [Change; 5] = [
    Change { since: "57", shows: |seen| seen.traces.has_licence.then(|| seen.has("License-File")) },
    Change {
        since: "60.6",
        shows: |seen| match (seen.position("Download-URL"), seen.position("License")) {
            (Some(address), Some(licence)) => Some(address < licence),
            _ => seen.fields.contains(&("Home-page", "UNKNOWN")).then_some(false),
        },
    },
    Change {
        since: "60.9",
        // Versions before 60.9 wrote a blank line after every section of `entry_points.txt`, so a trailing blank line indicates such a
        // version. Its absence proves nothing, because entry points that the project provides as text are copied unchanged.
        shows: |seen| seen.traces.entry_points.filter(|text| text.ends_with("\n\n")).map(|_| false),
    },
    Change {
        since: "62",
        shows: |seen| {
            let is_unknown = seen.fields.contains(&("Platform", "UNKNOWN"));
            // Versions before 62 wrote `Platform: UNKNOWN` if the package declared no platform, and later ones omit the field. Any other
            // value reveals nothing about the version.
            (is_unknown || !seen.has("Platform")).then_some(!is_unknown)
        },
    },
    Change {
        since: "68.1",
        // Only source distributions show this change, because in a wheel the requirements are written by the `wheel` package.
        shows: |seen| match (seen.traces.target, seen.has("Requires-Dist"), seen.has("Provides-Extra")) {
            (Target::SourceDistribution, true, _) => Some(true),
            (Target::SourceDistribution, false, true) => Some(false),
            _ => None,
        },
    },
];

/// Returns the range of setuptools versions that could have written the metadata, such as `>=57,<62`. Returns `None` if the metadata has no
/// clues or its clues contradict each other.
pub(super) fn bounds(traces: Traces<'_>) -> Option<String> {
    let fields: Vec<_> = header(traces.metadata).collect();
    let seen = Seen { fields: &fields, traces };
    let known: Vec<_> = CHANGES.iter().filter_map(|change| Some((change.since, (change.shows)(&seen)?))).collect();
    let is_ordered = known.windows(2).all(|pair| pair[0].1 || !pair[1].1);
    let since = known.iter().rev().find(|(_, shows)| *shows).map(|(version, _)| format!(">={version}"));
    let before = known.iter().find(|(_, shows)| !shows).map(|(version, _)| format!("<{version}"));
    let parts: Vec<_> = since.into_iter().chain(before).collect();
    (is_ordered && !parts.is_empty()).then(|| parts.join(","))
}

/// Returns a range of old setuptools versions that is worth trying if the newer versions in [`bounds`] do not reproduce the metadata.
///
/// Since 41.4, setuptools sorts the `python_requires` specifiers from `setup.cfg` and writes them without spaces, so a space suggests an
/// older version. That is only a hint, because every version copies a value from `setup.py` unchanged. Returns `None` if nothing suggests
/// an old version.
pub(super) fn hint(metadata: &str) -> Option<&'static str> {
    let has_space = header(metadata).any(|(key, value)| key == "Requires-Python" && value.contains(", "));
    let is_newer = header(metadata).any(|(key, _)| key == "License-File");
    (has_space && !is_newer).then_some("<41.4")
}

fn header(metadata: &str) -> impl Iterator<Item = (&str, &str)> {
    let lines = metadata.lines().take_while(|line| !line.is_empty());
    lines.filter_map(|line| line.split_once(':')).map(|(key, value)| (key.trim(), value.trim()))
}

/// Returns whether setuptools treats a file of this name in the package's root as a licence file.
pub(super) fn is_licence(file: &str) -> bool {
    ["LICEN", "COPYING", "NOTICE", "AUTHORS"].iter().any(|begin| file.starts_with(begin))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bounds(metadata: &str, target: Target, has_licence: bool) -> Option<String> {
        super::bounds(Traces { metadata, entry_points: None, target, has_licence })
    }

    #[test]
    fn a_blank_line_after_entry_points_and_the_place_of_an_address_show_an_older_setuptools() {
        let of = |metadata, entry_points| {
            super::bounds(Traces { metadata, entry_points: Some(entry_points), target: Target::Wheel, has_licence: true })
        };
        let old = "License: MIT\nDownload-URL: x\nPlatform: UNKNOWN\nLicense-File: LICENSE\n";
        let new = "Download-URL: x\nLicense: MIT\nPlatform: UNKNOWN\nLicense-File: LICENSE\n";
        assert_eq!(of(old, "[a]\nb = c:d\n\n").as_deref(), Some(">=57,<60.6"));
        assert_eq!(of(new, "[a]\nb = c:d\n\n").as_deref(), Some(">=60.6,<60.9"));
        assert_eq!(of(new, "[a]\nb = c:d\n").as_deref(), Some(">=60.6,<62"));
        assert_eq!(of("Home-page: UNKNOWN\nPlatform: any\nLicense-File: LICENSE\n", "").as_deref(), Some(">=57,<60.6"));
    }

    #[test]
    fn spaces_between_python_versions_hint_at_a_very_old_setuptools() {
        assert_eq!(hint("Requires-Python: >=2.7, !=3.0.*\n"), Some("<41.4"));
        assert_eq!(hint("Requires-Python: !=3.0.*,>=2.7\n"), None);
        assert_eq!(hint("Requires-Python: >=2.7, !=3.0.*\nLicense-File: LICENSE\n"), None);
        assert_eq!(hint("Name: a\n\nRequires-Python: >=2.7, !=3.0.*\n"), None);
    }

    #[test]
    fn fields_show_the_age_of_setuptools() {
        let of = |metadata: &str, target| bounds(metadata, target, true);
        let (sdist, wheel) = (Target::SourceDistribution, Target::Wheel);
        assert_eq!(of("Name: a\nPlatform: UNKNOWN\n\nLicense-File: body\n", wheel).as_deref(), Some("<57"));
        assert_eq!(of("Platform: UNKNOWN\nLicense-File: LICENSE\n", wheel).as_deref(), Some(">=57,<62"));
        assert_eq!(of("License-File: LICENSE\nProvides-Extra: t\n", sdist).as_deref(), Some(">=62,<68.1"));
        assert_eq!(of("License-File: LICENSE\nRequires-Dist: six\n", sdist).as_deref(), Some(">=68.1"));
        assert_eq!(of("License-File: LICENSE\nRequires-Dist: six\n", wheel).as_deref(), Some(">=62"));
        assert_eq!(of("License-File: LICENSE\nPlatform: any\n", wheel).as_deref(), Some(">=57"));
    }

    #[test]
    fn contradictory_fields_show_nothing() {
        assert_eq!(bounds("Platform: UNKNOWN\nRequires-Dist: six\n", Target::SourceDistribution, false), None);
        assert_eq!(bounds("Name: a\n", Target::Wheel, true), None);
        assert_eq!(bounds("", Target::Wheel, false).as_deref(), Some(">=62"));
    }
}
