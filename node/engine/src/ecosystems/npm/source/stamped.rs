//! Finds the published files into which a build or a release tool may have written the version or the date.

use std::io::{self, Read};

use flate2::read::MultiGzDecoder;
use memchr::memmem;
use quorate_proto::Timestamp;
use quorate_registries::npm::packument::word;

use super::Project;

/// The maximum number of such files, and the size of the largest one.
const FILES_MAX: usize = 256;
const FILE_BYTES_MAX: u64 = 32 << 20;
/// The maximum number of unpacked bytes that are searched.
const SEARCHED_BYTES_MAX: u64 = 512 << 20;
const DAY_SECONDS: i64 = 24 * 60 * 60;

/// Returns the manifest's placeholder for the version, if it is distinctive enough to be searched for, as `0.0.0-development` is.
pub(crate) fn placeholder(project: &Project) -> Option<&str> {
    let is_plain = |text: &&str| text.chars().all(|letter| letter.is_ascii_alphanumeric() || ".-".contains(letter));
    word(&project.manifest["version"]).filter(|text| project.is_placeholder && text.starts_with("0.0.0-")).filter(is_plain)
}

/// What a build may have written into the published files.
#[derive(Clone, Debug, Default)]
pub(crate) struct Stamps {
    /// The files that have the release's version where the source may have a placeholder.
    pub(crate) versioned: Vec<String>,
    /// The likeliest time of the build whose year a file contains, in Unix seconds.
    pub(crate) time: Option<i64>,
}

/// What to search for.
pub(super) struct Wanted<'a> {
    /// The release's version, and the source's placeholder for it, if it has one.
    pub(super) version: Option<(&'a str, &'a str)>,
    /// The times at which the build may have run, the likeliest first.
    pub(super) times: &'a [i64],
}

/// Returns the times at which a commit of this time may have been built, the likeliest first.
///
/// Most packages are built just before their upload. The start of that day stands for it, so that the packages of a commit can share a
/// build. The commit's time comes second, because a mirror may report a later upload.
pub(super) fn build_times(commit: i64, upload: Option<Timestamp>) -> Vec<i64> {
    let day = upload.map(|upload| upload.unix_seconds() / DAY_SECONDS * DAY_SECONDS).filter(|day| *day > commit);
    day.into_iter().chain([commit]).collect()
}

/// Searches the files of the `tarball` for which `is_made` holds, in one pass.
pub(super) fn search(tarball: impl Read, wanted: &Wanted<'_>, is_made: impl Fn(&str) -> bool) -> io::Result<Stamps> {
    let mut archive = tar::Archive::new(MultiGzDecoder::new(tarball).take(SEARCHED_BYTES_MAX));
    let (mut entries, mut found) = (archive.entries()?, Stamps::default());
    // Only the times that are likelier than the one found so far are still open.
    let mut open = wanted.times;
    while (wanted.version.is_some() && found.versioned.len() < FILES_MAX) || !open.is_empty() {
        let Some(entry) = entries.next().transpose()? else { break };
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let Some((_, name)) = path.split_once('/').filter(|(_, name)| *name != "package.json" && is_made(name)) else { continue };
        let mut content = Vec::new();
        entry.take(FILE_BYTES_MAX).read_to_end(&mut content)?;
        let has = |text: &str| memmem::find(&content, text.as_bytes()).is_some();
        if found.versioned.len() < FILES_MAX && wanted.version.is_some_and(|(version, placeholder)| has(version) && !has(placeholder)) {
            found.versioned.push(name.to_owned());
        }
        let year = |time: &i64| format!("{:.4}", Timestamp::from_unix_seconds(*time).to_string());
        if let Some(place) = open.iter().position(|time| has_number(&content, &year(time))) {
            (found.time, open) = (Some(open[place]), &open[..place]);
        }
    }
    Ok(found)
}

/// Returns whether `number` occurs on its own, and not as a part of a digest or of an escape such as `\u2026`.
fn has_number(content: &[u8], number: &str) -> bool {
    let continues = |place: Option<usize>| place.and_then(|place| content.get(place)).is_some_and(u8::is_ascii_alphanumeric);
    memmem::find_iter(content, number).any(|start| !continues(start.checked_sub(1)) && !continues(Some(start + number.len())))
}

#[cfg(test)]
mod tests {
    use super::has_number;

    #[test]
    fn only_a_whole_number_is_a_year() {
        for text in ["2026", "(c) 2014-2026 Demo", "built 2026-01-08", r"'\u2026' and 2026."] {
            assert!(has_number(text.as_bytes(), "2026"), "{text}");
        }
        for text in [r"'\u2026'", "12026", "2026f3", ""] {
            assert!(!has_number(text.as_bytes(), "2026"), "{text}");
        }
    }
}
