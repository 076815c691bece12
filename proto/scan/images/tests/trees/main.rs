//! The files of images in every form in which they are stored.

#![expect(clippy::unwrap_used, reason = "tests")]

mod unidentified;

use std::io::Read as _;
use std::path::Path;

use proptest::prelude::*;
use quorate_images::held::{self, Holding};
use quorate_images::layer::{Kind, Limits};
use quorate_images::{Image, ImageError, Tree, Wanted};
use quorate_proto::Digest;
use quorate_registries::cache::Cache;
use quorate_tests::images::{blob, gzip, layout, list, manifest, tar};
use ruzstd::encoding::{CompressionLevel, compress_to_vec};
use serde_json::json;

fn tree(path: &Path, wanted: &Wanted) -> Result<Tree, ImageError> {
    let (cache, runtime) = (tempfile::tempdir().unwrap(), tokio::runtime::Builder::new_current_thread().build().unwrap());
    runtime.block_on(async {
        let images = Image::open(&path.to_str().unwrap().parse()?, wanted, &Cache::open(cache.path()).unwrap()).await?;
        Tree::of(&images[0], wanted.limits).await
    })
}

/// The files and links of the image at a path, with the size of each file.
fn listed(path: &Path, wanted: &Wanted) -> Result<Vec<String>, ImageError> {
    let line = |(path, node): (&str, &quorate_images::layer::Node)| match &node.kind {
        Kind::File(content) => Some(format!("{path}={}", content.size_bytes)),
        Kind::Link(target) => Some(format!("{path}->{target}")),
        Kind::Folder | Kind::Special => None,
    };
    Ok(tree(path, wanted)?.nodes().filter_map(line).collect())
}

fn merged(layers: &[Vec<u8>], limits: Limits) -> Result<Vec<String>, ImageError> {
    let folder = tempfile::tempdir().unwrap();
    layout(folder.path(), layers);
    listed(folder.path(), &Wanted { limits, ..Wanted::default() })
}

/// A layer of `folder/`, `file=content`, `link->target` and `hard link=>original`.
fn layer(entries: &str) -> Vec<u8> {
    tar(&entries.split(' ').map(|entry| entry.split_once('=').filter(|_| !entry.contains("=>")).unwrap_or((entry, ""))).collect::<Vec<_>>())
}

#[test]
fn upper_layers_replace_and_remove_what_lower_ones_have() {
    let lower = layer("./ a/b/old=1 a/gone=1 c/x=1 d=1 e=1 f=>e g/x=1 usr/lib/ lib->/usr/lib up->../..");
    let upper = layer("a/b/new=22 a/.wh..wh..opq= .wh.c= d/ d/x=22 d/.wh.x= e=22 g=22 .wh.absent= lib/a=22 up/h=22 i=>lib/a");
    let expected = ["a/b/new=2", "d/x=2", "e=2", "f=1", "g=2", "h=2", "i=2", "lib->/usr/lib", "up->../..", "usr/lib/a=2"];
    assert_eq!(merged(&[lower, upper], Limits::default()).unwrap(), expected);
}

#[test]
fn paths_that_leave_the_root_and_images_past_a_limit_are_refused() {
    for entries in ["../outside=1", "a/../../outside=1", "copy=>../outside", "copy=>missing", ".wh...=", "loop->loop loop/a=1"] {
        assert!(matches!(merged(&[layer(entries)], Limits::default()), Err(ImageError::Refused { .. })), "{entries}");
    }
    let layers = [layer("a=1"), tar(&[("b", vec![0; 100_000])])];
    assert!(merged(&layers, Limits { entries: 2, bytes: 110_000 }).is_ok());
    for (limits, words) in [(Limits { entries: 1, bytes: 110_000 }, "1 entries"), (Limits { entries: 2, bytes: 100_500 }, "100500 bytes")] {
        let said = merged(&layers, limits).unwrap_err().to_string();
        assert!(said.contains("refused") && said.contains(words), "{said}");
    }
}

#[test]
fn zstd_in_several_frames_and_an_index_give_the_files_of_the_wanted_platform() {
    let folder = tempfile::tempdir().unwrap();
    let frames = |bytes: &[u8]| {
        let frame = |part| compress_to_vec(part, CompressionLevel::Fastest);
        [frame(&bytes[..600]), b"\x50\x2a\x4d\x18\x02\0\0\0ab".to_vec(), frame(&bytes[600..])].concat()
    };
    let mut images = [("unknown", "u=1"), ("s390x", "s=1"), ("amd64", "a=1 b=22")]
        .map(|(name, files)| manifest(folder.path(), name, &[layer(files)], frames));
    images[0]["platform"]["os"] = json!("unknown");
    list(folder.path(), &[blob(folder.path(), "index.v1+json", json!({ "manifests": images }).to_string().as_bytes())]);
    let of = |name: &str| listed(folder.path(), &Wanted { architectures: vec![name.to_owned()], ..Wanted::default() });
    assert_eq!([of("amd64").unwrap(), of("s390x").unwrap()], [vec!["a=1", "b=2"], vec!["s=1"]]);
    assert_eq!(of("arm64").unwrap_err().to_string(), "the image is not for linux/arm64, but for linux/s390x, linux/amd64");
}

#[test]
fn a_file_of_docker_save_is_read_plain_or_compressed_and_its_layers_are_checked() {
    let (folder, own) = (tempfile::tempdir().unwrap(), layer("a=1"));
    let saved = |stored: &[u8]| {
        let config = json!({ "rootfs": { "diff_ids": [Digest::of(&own), Digest::of(&own)] } }).to_string();
        let image = |tag: &str| json!({ "Config": "c.json", "RepoTags": [tag], "Layers": ["1/layer.tar", "2/layer.tar"] });
        let images = json!([image("app:1"), image("app:2")]).to_string();
        tar(&[
            ("1/layer.tar", stored),
            ("2/layer.tar->../1/layer.tar", b""),
            ("c.json", config.as_bytes()),
            ("manifest.json", images.as_bytes()),
        ])
    };
    let of = |bytes: &[u8], tag: &str| {
        std::fs::write(folder.path().join("image.tar"), bytes).unwrap();
        listed(&folder.path().join(format!("image.tar{tag}")), &Wanted::default()).map_err(|error| error.to_string())
    };
    assert_eq!([of(&saved(&own), ":2").unwrap(), of(&gzip(&saved(&own)), ":app:1").unwrap()], [["a=1"], ["a=1"]]);
    for (bytes, tag, words) in [
        (saved(&own), "", "PATH:TAG"),
        (saved(&layer("a=2")), ":1", "copy the image again"),
        (saved(&own)[..900].to_vec(), ":1", "cut off"),
        (own.clone(), "", "no OCI layout"),
    ] {
        assert!(of(&bytes, tag).unwrap_err().contains(words), "{words}: {:?}", of(&bytes, tag));
    }
}

/// rpm's database in one of its formats. `rpm --justdb` has installed seven packages of the source `bad`, and has erased `gone`.
/// The header of `libbad` fills several pages. The Berkeley file has the same headers, and is from `db_load`.
fn rpm_database(format: usize) -> Vec<u8> {
    let (mut all, mut bytes) = (tar::Archive::new(flate2::read::GzDecoder::new(&include_bytes!("../data/rpm.tar.gz")[..])), Vec::new());
    all.entries().unwrap().nth(format).unwrap().unwrap().read_to_end(&mut bytes).unwrap();
    bytes
}

/// What an image of Fedora with this database holds.
fn held_by_rpm(database: &[u8]) -> Vec<Holding> {
    let folder = tempfile::tempdir().unwrap();
    layout(folder.path(), &[tar(&[("etc/os-release", &b"ID=fedora\n"[..]), ("var/lib/rpm/Packages", database)])]);
    held::all(&tree(folder.path(), &Wanted::default()).unwrap()).into_iter().map(|held| held.holding).collect()
}

fn rpm_packages() -> Vec<Holding> {
    let names = ["bad", "libbad", "other0", "other1", "other2", "other3", "other4", "other5"];
    names.map(|name| Holding::Release(format!("pkg:rpm/fedora/{name}@1.0.0-3.el9?epoch=2").parse().unwrap())).into()
}

#[test]
fn each_format_of_rpm_names_the_installed_packages_and_their_source() {
    for format in 0..3 {
        assert_eq!(held_by_rpm(&rpm_database(format)), rpm_packages(), "{format}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, rng_seed: prop::test_runner::RngSeed::Fixed(31), ..ProptestConfig::default() })]

    #[test]
    fn no_layers_give_a_path_above_the_root_or_below_a_file(layers in prop::collection::vec("((\\.wh\\.)?[ab]/?){1,3}(=1|/|->[ab./]{1,4}|=>[ab])( ((\\.wh\\.)?[ab]/?){1,3}(=1|/|->[ab./]{1,4})){0,5}", 1..4)) {
        let lines = merged(&layers.iter().map(|entries| layer(entries)).collect::<Vec<_>>(), Limits::default()).unwrap_or_default();
        let paths: Vec<_> = lines.iter().map(|line| line.split(['=', '-']).next().unwrap()).collect();
        prop_assert!(paths.iter().all(|path| !path.contains("..") && paths.iter().all(|other| !other.starts_with(&format!("{path}/")))), "{lines:?}");
    }

    #[test]
    fn a_database_that_is_cut_off_names_all_packages_or_is_not_read(format in 0..3_usize, end: prop::sample::Index) {
        let database = rpm_database(format);
        let held = held_by_rpm(&database[..end.index(database.len())]);
        prop_assert!(held == rpm_packages() || held == [Holding::ForeignDatabase], "{held:?}");
    }

    #[test]
    fn damaged_pages_neither_stop_the_audit_nor_multiply_the_packages(
        format in 0..3_usize,
        changes in prop::collection::vec((0..7_usize, 0..48_usize, any::<u8>()), 1..6),
    ) {
        let mut database = rpm_database(format);
        for (page, offset, byte) in changes {
            database[page * 4096 + offset] = byte;
        }
        prop_assert!(held_by_rpm(&database).len() <= 2 * rpm_packages().len());
    }
}
