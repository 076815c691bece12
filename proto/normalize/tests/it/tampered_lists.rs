//! Attacks that use the order of a file list, or the entries of folders, as a cover. `lists` has the honest cases.

use crate::attack::attacks;
use crate::build_formats::{deb, deb_files, deb_of, tar_gz};
use crate::build_tar::{Entry, gzip, tar};
use crate::build_zip::{Member, zip};
use crate::tampered_wheel::{WHEEL, clean, files, record, wheel};

pub(crate) const SDIST: &str = "p-1.tar.gz";
pub(crate) const NPM: &str = "p-1.tgz";
pub(crate) const IN_WHEEL: &str = "p-1.dist-info/scm_file_list.json";

/// The list as setuptools-scm writes it.
pub(crate) fn list(names: &[&str]) -> String {
    let lines: Vec<String> = names.iter().map(|name| format!("    \"{name}\"")).collect();
    format!("{{\n  \"files\": [\n{}\n  ]\n}}\n", lines.join(",\n"))
}

pub(crate) fn sorted() -> String {
    list(&["LICENSE", "p/__init__.py", "setup.py"])
}

pub(crate) fn unsorted() -> String {
    list(&["setup.py", "LICENSE", "p/__init__.py"])
}

pub(crate) fn wheel_with(more: &[(&str, &str)]) -> Vec<u8> {
    let files = [&files()[..], more].concat();
    wheel(&files, &record(&files))
}

pub(crate) fn listing_wheel(list: &str) -> Vec<u8> {
    wheel_with(&[(IN_WHEEL, list)])
}

pub(crate) fn listing_sdist(list: &str) -> Vec<u8> {
    tar_gz("p-1", &[("src/p.egg-info/scm_file_list.json", list), ("setup.py", "x = 1\n")], "0\0")
}

/// The unsorted list under the hash of the sorted one.
fn stale_record() -> Vec<u8> {
    let [listed, packed] = [sorted(), unsorted()];
    wheel(&[&files()[..], &[(IN_WHEEL, packed.as_str())]].concat(), &record(&[&files()[..], &[(IN_WHEEL, listed.as_str())]].concat()))
}

pub(crate) fn folder(name: &str, mode: u32) -> Entry {
    Entry::new(name, b'5', b"").with(|entry| entry.mode = format!("{mode:07o}\0").into_bytes())
}

/// An npm package with these entries before its two files.
pub(crate) fn npm(entries: &[Entry]) -> Vec<u8> {
    let files = [Entry::file("package/package.json", b"{}\n"), Entry::file("package/src/a.js", b"a()\n")];
    gzip(&tar(&[entries, &files].concat()), 6)
}

/// The clean wheel with an entry for a folder.
pub(crate) fn folder_wheel(name: &str, mode: u32, content: &[u8]) -> Vec<u8> {
    let record = record(&files());
    let files = [&files()[..], &[("p-1.dist-info/RECORD", record.as_str())]].concat();
    let folder = Member::stored(name, content).with(|member| member.external = mode << 16 | 0x10);
    let files = files.iter().map(|(name, content)| Member::deflated(name, content.as_bytes()));
    zip(&[folder].into_iter().chain(files).collect::<Vec<_>>())
}

attacks! {
    listed_name_changed: WHEEL, listing_wheel(&unsorted().replace("setup", "evil")), listing_wheel(&sorted()) => seen Content;
    listed_name_added: WHEEL, listing_wheel(&list(&["setup.py", "evil.py", "LICENSE", "p/__init__.py"])), listing_wheel(&sorted()) => seen Content;
    listed_name_repeated: WHEEL, listing_wheel(&list(&["setup.py", "LICENSE", "p/__init__.py", "LICENSE"])), listing_wheel(&sorted()) => seen Content;
    listed_name_dropped: WHEEL, listing_wheel(&list(&["setup.py", "LICENSE"])), listing_wheel(&sorted()) => seen Content;
    listed_name_in_another_spelling: WHEEL, listing_wheel(&unsorted().replace("setup", "\\u0073etup")), listing_wheel(&sorted()) => seen Content;
    list_with_another_key: WHEEL, listing_wheel(&unsorted().replace("  ]\n", "  ],\n  \"evil\": [\n  ]\n")), listing_wheel(&sorted()) => seen Content;
    list_with_text_behind_it: WHEEL, listing_wheel(&(unsorted() + "evil\n")), listing_wheel(&sorted()) => seen Content;
    list_of_other_values_reordered: WHEEL, listing_wheel(&list(&["a\": \"1", "a\": \"2"])), listing_wheel(&list(&["a\": \"2", "a\": \"1"])) => seen Content;
    list_reordered_among_the_modules: WHEEL, wheel_with(&[("p/scm_file_list.json", &unsorted())]), wheel_with(&[("p/scm_file_list.json", &sorted())]) => seen Content;
    list_reordered_and_code_added: WHEEL, wheel_with(&[(IN_WHEEL, &unsorted()), ("p/evil.py", "evil\n")]), listing_wheel(&sorted()) => seen OnlyPublished;
    list_reordered_under_the_old_hash: WHEEL, stale_record(), listing_wheel(&sorted()) => ManifestMismatch;
    sdist_listed_name_changed: SDIST, listing_sdist(&unsorted().replace("setup", "evil")), listing_sdist(&sorted()) => seen Content;
    sdist_listed_name_added: SDIST, listing_sdist(&list(&["setup.py", "evil.py", "LICENSE", "p/__init__.py"])), listing_sdist(&sorted()) => seen Content;
    sdist_listed_name_repeated: SDIST, listing_sdist(&list(&["setup.py", "LICENSE", "p/__init__.py", "LICENSE"])), listing_sdist(&sorted()) => seen Content;
    folder_without_files: NPM, npm(&[folder("package/", 0o755), folder("package/lib/", 0o755)]), npm(&[]) => seen OnlyPublished;
    folder_with_only_a_folder: NPM, npm(&[folder("package/lib/", 0o755), folder("package/lib/x/", 0o755)]), npm(&[]) => seen OnlyPublished;
    folder_named_as_the_start_of_another: NPM, npm(&[folder("package/sr/", 0o755)]), npm(&[]) => seen OnlyPublished;
    folder_in_another_case: NPM, npm(&[folder("package/SRC/", 0o755)]), npm(&[]) => CollidingName;
    folder_entered_twice: NPM, npm(&[folder("package/src/", 0o755), folder("package/src/", 0o755)]), npm(&[]) => DuplicateName;
    folder_writable_for_all: NPM, npm(&[folder("package/src/", 0o777)]), npm(&[]) => seen OnlyPublished;
    folder_with_set_group_id: NPM, npm(&[folder("package/src/", 0o2755)]), npm(&[]) => seen OnlyPublished;
    folder_that_nobody_can_enter: NPM, npm(&[folder("package/src/", 0)]), npm(&[]) => seen OnlyPublished;
    folder_with_data: NPM, npm(&[Entry::new("package/src/", b'5', b"evil")]), npm(&[]) => HeaderMismatch;
    folder_that_is_a_link: NPM, npm(&[Entry::link("package/src", b'2', "lib")]), npm(&[]) => EscapingLink;
    folder_and_code_added: NPM, npm(&[folder("package/src/", 0o755), Entry::file("package/src/evil.js", b"evil\n")]), npm(&[]) => seen OnlyPublished;
    wheel_folder_without_files: WHEEL, folder_wheel("evil/", 0o040_755, b""), clean() => seen OnlyPublished;
    wheel_folder_with_contents: WHEEL, folder_wheel("p/", 0o040_755, b"evil"), clean() => NonCanonical;
    wheel_folder_writable_for_all: WHEEL, folder_wheel("p/", 0o040_777, b""), clean() => seen OnlyPublished;
    jar_folder_entered: "p.jar", folder_wheel("p/", 0o040_755, b""), clean() => seen OnlyPublished;
    deb_folder_not_entered: "p.deb", deb_of(&[&deb_files()[..1], &deb_files()[2..]].concat()), deb() => seen OnlyRebuilt;
}
