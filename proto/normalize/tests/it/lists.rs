//! File lists in another order, and entries of folders. `tampered_lists` has the attacks.

use quorate_normalize::{Comparison, Limits, ReplayOutcome, normal_form};
use quorate_proto::comparison::Level;

use crate::attack::compared;
use crate::build_tar::Entry;
use crate::packers::assert_equal;
use crate::tampered_lists::{IN_WHEEL, NPM, SDIST, folder, folder_wheel, listing_sdist, listing_wheel, npm, sorted, unsorted};
use crate::tampered_wheel::{METADATA, WHEEL, clean, files, record, wheel};

fn members(comparison: &Comparison, pass: &str) -> Option<u32> {
    comparison.passes.iter().find(|used| used.name == pass).map(|used| used.members)
}

#[test]
fn the_order_of_a_file_list_is_dropped() {
    let comparison = assert_equal(&listing_wheel(&unsorted()), &listing_wheel(&sorted()), WHEEL, Level::Manifest);
    assert_eq!(members(&comparison, "scm-file-list"), Some(2), "the list and RECORD");
    assert_eq!(comparison.passes.len(), 1, "{:?}", comparison.passes);
    let comparison = assert_equal(&listing_sdist(&unsorted()), &listing_sdist(&sorted()), SDIST, Level::Manifest);
    assert_eq!(members(&comparison, "scm-file-list"), Some(1));
    assert_eq!(comparison.header_replay.unwrap().outcome, ReplayOutcome::Proven);
    assert_equal(&listing_wheel(&unsorted().replace('\n', "\r\n")), &listing_wheel(&sorted()), WHEEL, Level::Manifest);
}

#[test]
fn entries_of_folders_that_hold_files_are_dropped() {
    let entered = npm(&[folder("package", 0o755), folder("package/src/", 0o775)]);
    let comparison = assert_equal(&entered, &npm(&[]), NPM, Level::Manifest);
    assert_eq!(members(&comparison, "folder-entries"), Some(2));
    assert_eq!(comparison.header_replay.unwrap().outcome, ReplayOutcome::Proven);
    assert_equal(&npm(&[folder("package/", 0o755)]), &npm(&[folder("package/src/", 0o755)]), NPM, Level::Manifest);
    for mode in [0o040_755, 0] {
        let comparison = assert_equal(&folder_wheel("p/", mode, b""), &clean(), WHEEL, Level::Manifest);
        assert_eq!(members(&comparison, "folder-entries"), Some(1));
    }
}

/// Signed results and vouches name the normal digest of a rebuilt file that differs.
#[test]
fn a_file_that_differs_keeps_its_normal_digest() {
    let rebuilt = npm(&[folder("package/src/", 0o755)]);
    let comparison = compared(&npm(&[Entry::file("package/evil.js", b"evil\n")]), &rebuilt, NPM);
    let form = normal_form(&rebuilt, NPM, &Limits::default()).unwrap();
    assert!(String::from_utf8(form.listing).unwrap().lines().any(|line| line.starts_with("d ") && line.ends_with(" package/src")));
    assert_eq!(comparison.rebuilt.shared(), Some(form.digest));
    let differing: Vec<&str> = comparison.differences.iter().map(|found| found.difference.member.as_str()).collect();
    assert_eq!(differing, ["package/evil.js"]);
}

/// Signed results name the manifest digest of files that were equal without these passes.
#[test]
fn a_list_that_both_sides_have_counts_as_it_is() {
    let turned = METADATA.replace("A\nClassifier: B", "B\nClassifier: A");
    let digest = |list: &str| {
        let [one, other] = [METADATA, turned.as_str()].map(|metadata| {
            let files = [files()[0], (files()[1].0, metadata), (IN_WHEEL, list)];
            wheel(&files, &record(&files))
        });
        let comparison = assert_equal(&one, &other, WHEEL, Level::Manifest);
        assert_eq!(members(&comparison, "scm-file-list"), None);
        comparison.published.manifest.unwrap()
    };
    assert_ne!(digest(&sorted()), digest(&unsorted()));
}
