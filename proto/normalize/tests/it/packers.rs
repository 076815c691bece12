//! Equal contents that different tools have packed. `tampered_packers` has an attack for each.

use quorate_normalize::{Comparison, Detail, Input, Limits, lint, listings, normal_form};
use quorate_proto::comparison::{AnomalyKind, DifferenceClass, Level, Risk, Side};

use crate::attack::compared;
use crate::build_formats::{ArMember, ar, deb_control, deb_files, deb_of, zstd};
use crate::build_tar::{Entry, clean_entries, clean_tar, gzip, gzip_with, tar, with_records};
use crate::build_zip::clean;
use crate::tampered_packers::{
    NEW_ENTRIES, NEW_METADATA, OLD_ENTRIES, OLD_METADATA, SDIST, new_wheel, old_wheel, repeated_sizes, sdist, wheel_with_listed_folder,
    zstd_deb,
};
use crate::tampered_wheel::WHEEL;

fn passes(comparison: &Comparison) -> Vec<(&str, Risk)> {
    comparison.passes.iter().map(|used| (used.name.as_str(), used.risk)).collect()
}

/// Asserts that both directions have this level and no difference, and returns the first.
pub(crate) fn assert_equal(published: &[u8], rebuilt: &[u8], file_name: &str, level: Level) -> Comparison {
    let turned = compared(rebuilt, published, file_name);
    let comparison = compared(published, rebuilt, file_name);
    assert_eq!((comparison.level, turned.level), (level, level), "{comparison:#?}");
    assert_eq!(comparison.published.shared(), comparison.rebuilt.shared());
    assert!(comparison.differences.is_empty());
    comparison
}

#[test]
fn debian_packages_with_different_compressors_are_equal() {
    let (newer, xz) = (zstd_deb(&deb_files()), deb_of(&deb_files()));
    let comparison = assert_equal(&newer, &xz, "x_1_all.deb", Level::Normal);
    let names = passes(&comparison);
    assert_eq!(names, ["xz-compression", "zstd-compression", "ar-header", "deb-compressor"].map(|name| (name, Risk::None)));
    assert_eq!(comparison.passes[3].members, 2);
    let published = normal_form(&newer, "x_1_all.deb", &Limits::default()).unwrap();
    assert_eq!(comparison.published.normal, Some(published.digest), "the digest of the published file stays the same");
    let older = ar(&[
        ArMember::new("debian-binary", b"2.0\n"),
        ArMember::new("control.tar.gz", &gzip(&deb_control(), 6)),
        ArMember::new("data.tar.zst", &zstd(&tar(&deb_files()))),
    ]);
    assert_equal(&older, &xz, "x_1_all.deb", Level::Normal);
}

#[test]
fn members_of_debian_packages_with_different_compressors_are_compared_with_each_other() {
    let package = |text: &[u8], time: u8, set_user_id: bool| {
        let packed = gzip_with(b"same", 6, &[0x1f, 0x8b, 8, 0, time, 0, 0, 0, 2, 255]);
        let mode = if set_user_id { b"0004755\0" } else { b"0000755\0" };
        let texts = [Entry::file("./usr/text", text), Entry::file("./usr/x.gz", &packed)];
        [deb_files(), texts.to_vec(), vec![Entry::file("./usr/su", b"").with(|entry| entry.mode = mode.to_vec())]].concat()
    };
    let rebuilt = deb_of(&package(b"b\n", 2, true));
    let comparison = compared(&zstd_deb(&package(b"a\n", 1, true)), &rebuilt, "x_1_all.deb");
    let digest = normal_form(&rebuilt, "x_1_all.deb", &Limits::default()).unwrap().digest;
    assert_eq!(comparison.rebuilt.normal, Some(digest), "the digest is that of the file with its own names");
    let found: Vec<_> = comparison.differences.iter().map(|found| (found.difference.member.as_str(), found.difference.class)).collect();
    assert_eq!(found, [("data.tar.zst!/usr/text", DifferenceClass::Content)], "{comparison:#?}");
    assert!(matches!(&comparison.differences[0].detail, Some(Detail::Diff(diff)) if diff.contains("-a\n+b\n")));
    assert_eq!(comparison.anomalies.len(), 2, "both packages have a file with set-user-id");
}

#[test]
fn a_renamed_top_folder_is_one_difference() {
    let old = sdist("a.b-1", NEW_METADATA, NEW_ENTRIES, "x = 1\n");
    let new = sdist("a_b-1", NEW_METADATA, NEW_ENTRIES, "x = 1\n");
    let comparison = compared(&old, &new, SDIST);
    assert_eq!((comparison.level, comparison.differences.len()), (Level::Different, 1), "{comparison:#?}");
    let found = &comparison.differences[0];
    assert_eq!((found.difference.member.as_str(), found.difference.class), ("a.b-1", DifferenceClass::Metadata));
    assert_eq!(found.detail, Some(Detail::Metadata(vec!["name: a.b-1, a_b-1".to_owned()])));
    let digest = normal_form(&new, SDIST, &Limits::default()).unwrap().digest;
    assert_eq!(comparison.rebuilt.normal, Some(digest), "the digest is that of the file with its own names");
    let changed = compared(&old, &sdist("a_b-1", NEW_METADATA, NEW_ENTRIES, "x = 2\n"), SDIST);
    let members: Vec<&str> = changed.differences.iter().map(|found| found.difference.member.as_str()).collect();
    assert_eq!(members, ["a.b-1", "a.b-1/p.py"]);
    assert!(matches!(&changed.differences[1].detail, Some(Detail::Diff(diff)) if diff.contains("-x = 1\n+x = 2\n")));
}

#[test]
fn listings_have_the_names_of_the_comparison() {
    let (old, new) = (sdist("a.b-1", NEW_METADATA, NEW_ENTRIES, ""), sdist("a_b-1", NEW_METADATA, NEW_ENTRIES, ""));
    let [published, rebuilt] = listings(&Input { published: &old, rebuilt: &new, file_name: SDIST }, &Limits::default());
    assert!(published.is_some());
    assert_eq!(published, rebuilt);
}

#[test]
fn records_of_the_packer_are_dropped_by_a_pass() {
    let records = [
        ("SCHILY.dev", "16777220"),
        ("SCHILY.ino", "1234"),
        ("SCHILY.nlink", "1"),
        ("NODETAR.package.name", "p"),
        ("NODETAR.package.license", ""),
        ("path", "p-1/a.py"),
    ];
    let recorded = with_records(&records);
    let comparison = assert_equal(&recorded, &clean_tar(), "p.tar", Level::Normal);
    assert!(comparison.anomalies.is_empty());
    let names = passes(&comparison);
    assert_eq!(names[..3], ["tar-times", "tar-owner", "tar-format"].map(|name| (name, Risk::None)));
    assert_eq!(names[3..], [("tar-packer-records", Risk::Low)]);
    let needless = with_records(&[("path", "p-1/a.py")]);
    let comparison = assert_equal(&needless, &clean_tar(), "p.tar", Level::Normal);
    assert!(passes(&comparison).contains(&("tar-packer-records", Risk::Low)));
    let alone = lint(&recorded, "p.tar", Side::Published, &Limits::default()).unwrap();
    assert_eq!(alone.len(), 7, "a file alone still has them as anomalies: {alone:#?}");
}

#[test]
fn an_anomaly_of_an_extension_header_names_its_member() {
    let attributed = with_records(&[("LIBARCHIVE.xattr.com.apple.provenance", "AQAA")]);
    let comparison = compared(&attributed, &clean_tar(), "p.tar");
    assert_eq!((comparison.level, comparison.anomalies.len()), (Level::Different, 1));
    assert!(comparison.anomalies[0].detail.ends_with("in the headers of `p-1/a.py`"), "{:?}", comparison.anomalies);
    let moved = [Entry::pax(b'x', &[("LIBARCHIVE.xattr.com.apple.provenance", "AQAA")])];
    let moved = tar(&[&moved[..], &clean_entries()].concat());
    assert_eq!(compared(&attributed, &moved, "p.tar").level, Level::Different, "the attribute belongs to another member");
}

#[test]
fn sizes_that_a_zip64_field_repeats_are_layout() {
    let comparison = assert_equal(&repeated_sizes(|_, _| {}), &clean(), "p.zip", Level::Normal);
    assert_eq!(passes(&comparison), ["zip-layout", "zip-repeated-sizes"].map(|name| (name, Risk::None)));
    assert!(comparison.anomalies.is_empty());
    let wide = crate::tampered_zip::first(|member| {
        let sizes = [member.local.size, member.local.packed].map(|size| u64::from(size).to_le_bytes()).concat();
        (member.local.size, member.local.packed) = (u32::MAX, u32::MAX);
        member.local.extra = crate::tampered_zip::extra(1, &sizes);
    });
    let comparison = assert_equal(&repeated_sizes(|_, _| {}), &wide, "p.zip", Level::Normal);
    assert_eq!(passes(&comparison), ["zip-layout", "zip-repeated-sizes"].map(|name| (name, Risk::None)));
}

#[test]
fn a_folder_in_record_is_called_a_folder() {
    let anomalies = lint(&wheel_with_listed_folder(), WHEEL, Side::Published, &Limits::default()).unwrap();
    let found: Vec<_> = anomalies.iter().map(|found| (found.kind, found.member.as_deref(), found.detail.as_str())).collect();
    assert_eq!(found, [(AnomalyKind::ManifestMismatch, Some("p/"), "RECORD lists a folder")]);
}

#[test]
fn metadata_of_other_versions_of_setuptools_and_wheel_has_the_level_manifest() {
    let comparison = assert_equal(&old_wheel("", ""), &new_wheel(), WHEEL, Level::Manifest);
    let used = comparison.passes.iter().find(|used| used.name == "python-metadata").unwrap();
    assert_eq!((used.risk, used.version, used.members), (Risk::Medium, 2, 4), "three files and RECORD");
    assert!(comparison.passes.iter().all(|used| used.name != "wheel-metadata"));
    let (old, new) = (sdist("a-1", OLD_METADATA, OLD_ENTRIES, ""), sdist("a-1", NEW_METADATA, NEW_ENTRIES, ""));
    let comparison = assert_equal(&old, &new, "a-1.tar.gz", Level::Manifest);
    assert!(passes(&comparison).contains(&("python-metadata", Risk::Medium)));
    assert!(comparison.header_replay.is_some());
}
