#![expect(clippy::unwrap_used, reason = "tests")]

use std::io::Write as _;

use tar::EntryType::{self, Link, Regular, Symlink, XHeader};

use super::*;
use crate::commit_files::CommitFiles;
use crate::contents::Contents;
use crate::packaging::npm::NpmPackaging;

/// The type and the name of a tar entry, and its content or its target.
type Entry<'a> = (EntryType, &'a str, &'a str);

const CODE: Entry<'_> = (Regular, "package/index.js", "honest()");

fn blocks(entries: &[Entry<'_>]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for &(kind, name, text) in entries {
        let content = if matches!(kind, Link | Symlink) { "" } else { text };
        let mut header = tar::Header::new_ustar();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        if content != text {
            header.set_link_name(text).unwrap();
        }
        header.set_entry_type(kind);
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        header.set_cksum();
        bytes.extend([header.as_bytes(), content.as_bytes()].concat());
        bytes.resize(bytes.len().next_multiple_of(512), 0);
    }
    bytes
}

/// Returns the subjects of the signals for a tarball whose commit has no files.
fn subjects(blocks: &[u8]) -> Vec<String> {
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(&[blocks, &[0; 1024]].concat()).unwrap();
    let (published, structure) =
        Contents::with_structure(&gzip.finish().unwrap(), "demo-1.0.0.tgz", "1.0.0", &NpmPackaging, crate::git::blob::BlobIds::of);
    let evidence = Evidence { packer: &NpmPackaging, published: &published, tree: &CommitFiles::default(), baselines: &[], rebuilt: None };
    missing(&evidence, &structure).into_iter().filter_map(|signal| signal.subject).collect()
}

#[test]
fn what_honest_packers_write_has_one_reading() {
    let harmless: [&[Entry<'_>]; 4] = [
        &[CODE],
        &[CODE, (Regular, "package/./index.js", "honest()")],
        &[(Regular, "package/README.md", "One"), (Regular, "package/readme.md", "Other")],
        &[(XHeader, "header", "19 SCHILY.dev=1234\n"), CODE],
    ];
    for entries in harmless {
        assert_eq!(subjects(&blocks(entries)), [""; 0], "{entries:?}");
    }
}

#[test]
fn the_times_that_types_packages_have_behind_the_prefix_are_harmless_but_excuse_nothing_else() {
    let with_times_and = |offset: usize, bytes: &[u8]| {
        let mut archive = blocks(&[CODE]);
        archive[476..500].copy_from_slice(&b"14742271765\0".repeat(2));
        archive[offset..offset + bytes.len()].copy_from_slice(bytes);
        let mut header = tar::Header::from_byte_slice(&archive[..512]).clone();
        header.set_cksum();
        subjects(&[header.as_bytes(), &archive[512..]].concat())
    };
    assert_eq!(with_times_and(0, b""), [""; 0]);
    assert_eq!(with_times_and(345, b"top"), [""; 0]);
    let others: [(usize, &[u8]); 6] = [(346, b"\nlib"), (475, b"1"), (480, b"/"), (257, b"ustar  \0"), (99, b"x"), (345, &[b'a'; 131])];
    for (offset, bytes) in others {
        assert!(!with_times_and(offset, bytes).is_empty(), "{offset}");
    }
}

#[test]
fn an_entry_that_installers_may_read_otherwise_is_named() {
    for (entry, subject) in [
        ((Regular, "package/index.js", "other()"), "index.js (several entries with different contents)"),
        ((Regular, "package/./index.js", "other()"), "index.js (several entries with different contents)"),
        ((Regular, "package/INDEX.js", "other()"), "index.js (several entries with different contents)"),
        ((Symlink, "package/notes.txt", "index.js"), "notes.txt (a link that the commit lacks)"),
        ((Link, "package/notes.txt", "package/index.js"), "notes.txt (a link that the commit lacks)"),
        ((Regular, "./lib/notes.txt", ""), "./lib/notes.txt (in another top-level directory)"),
        ((Regular, "package/a/../notes.txt", ""), "package/a/../notes.txt (`..` in the name)"),
    ] {
        assert_eq!(subjects(&blocks(&[CODE, entry])), [subject]);
    }
}

#[test]
fn entries_that_only_some_installers_find_are_an_ambiguity() {
    let after_one_empty_block = [blocks(&[CODE]), vec![0; 512], blocks(&[(Regular, "package/index.js", "other()")])].concat();
    assert!(subjects(&after_one_empty_block)[0].starts_with("data after the end of archive"));
    assert_eq!(subjects(&blocks(&[(Regular, "./package/index.js", "")])), ["./package/index.js (`.` or an empty part comes first)"]);
    let within_a_comment = blocks(&[(XHeader, "header", "27 comment=\n15 path=p/a.js\n"), CODE]);
    assert_eq!(subjects(&within_a_comment), ["pax record with a line end"]);
}
