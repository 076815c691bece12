//! `--source`, `--own` and `--base` let an honest image pass, and accept no other bytes.

use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use quorate_proto::{ArtifactId, ArtifactSlot, Digest};
use quorate_tests::images::{layout, tar};

use crate::consumers::{advise_in_policy, network};
use crate::image_decisions::{accuse, audit};
use crate::images::{SITE, installed};
use crate::network::Network;
use crate::webhook::{Shelf, wheel_of};
use crate::world::Ran;

const SERVER: &str = "\x7fELF server";
const TOOL: (&str, &str) = ("tool", "\x7fELF tool");
const BASE: [(&str, &str); 3] =
    [("bin/busybox*", "\x7fELF busybox"), ("bin/sh->busybox", ""), ("lib/apk/db/installed", "P:busybox\nV:1.36.1-r0\n")];
const OWN: [(&str, &str); 3] = [("app/main.py", "serve()\n"), ("app/start.sh*", "#!/bin/sh\n"), ("app/server*", SERVER)];

/// A checkout and a base image. No index has the package of the base.
struct Team {
    network: Network,
    shelf: String,
}

impl Team {
    fn new() -> Self {
        let network = network(2);
        let home = network.world.home.path();
        layout(&home.join("base"), &[tar(&BASE), installed("old")]);
        let others = [(".gitignore", "dist\n"), ("dist/built.js", "built()"), ("node_modules/pad/pad.js", "pad()"), TOOL];
        for (path, text) in [("src/main.py", OWN[0].1), ("start.sh", OWN[1].1)].into_iter().chain(others) {
            let path = home.join("checkout").join(path);
            std::fs::create_dir_all(path.parent().expect("a folder")).expect("writable");
            std::fs::write(path, text).expect("writable");
        }
        Self { network, shelf: Shelf::default().serve() }
    }

    /// Audits the team's image with one more layer.
    fn audit(&self, more: &[(&str, &str)]) -> Ran {
        layout(&self.network.world.home.path().join("image"), &[tar(&BASE), installed("old"), tar(&OWN), tar(more)]);
        let own = format!("--own={}", Digest::of(SERVER.as_bytes()));
        audit(&self.network, &self.shelf, &["--image=./image", "--source=checkout", "--base=./base", &own])
    }
}

#[test]
fn a_declared_image_passes_and_is_not_called_verified() {
    let team = Team::new();
    let ran = team.audit(&[]);
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.stdout.contains("2 base, 3 own") && !ran.stdout.contains("1 of 1"), "{}", ran.stdout);
    assert_eq!(audit(&team.network, &team.shelf, &["--image=./image"]).code, 3);
}

#[test]
fn a_declaration_accepts_nothing_else() {
    let team = Team::new();
    let module = format!("{SITE}/old.py");
    for file in [
        ("app/built.js", "built()"),
        ("app/pad.js", "pad()"),
        ("app/main.py", ""),
        ("app/renamed.py", OWN[0].1),
        ("app/busybox*", BASE[0].1),
        TOOL,
        (&module, "def main():\n    return 1\n"),
    ] {
        assert_eq!(team.audit(&[file]).code, 3, "{file:?}");
    }
}

#[test]
fn an_own_package_without_a_record_of_its_origin_passes_only_with_the_files_of_the_checkout() {
    let team = Team::new();
    let manifest = r#"{"name":"util","version":"1.0.0"}"#;
    team.network.world.file("checkout/package.json", manifest.as_bytes());
    let about = [("METADATA", "Name: shop\nVersion: 1.0\n"), ("WHEEL", "Tag: py3-none-any\n"), ("RECORD", "shop/main.py,,\n")];
    let wheel = about.map(|(name, text)| (format!("{SITE}/shop-1.0.dist-info/{name}"), text)).to_vec();
    let copied = "app/node_modules/.pnpm/util@file+packages+util/node_modules/util";
    for (records, folder) in [(wheel, format!("{SITE}/shop")), (vec![(format!("{copied}/package.json"), manifest)], copied.to_owned())] {
        for (main, code) in [(OWN[0].1, 0), ("other()\n", 3)] {
            let files = [&records[..], &[(format!("{folder}/main.py"), main)]].concat();
            let ran = team.audit(&files.iter().map(|(path, text)| (path.as_str(), *text)).collect::<Vec<_>>());
            assert_eq!(ran.code, code, "{}{}", ran.stdout, ran.stderr);
        }
    }
}

#[test]
fn an_own_project_passes_with_the_files_of_the_checkout() {
    let team = Team::new();
    let files = |main| {
        let direct = r#"{"url":"file:///app","dir_info":{}}"#;
        let about = [("METADATA", "Name: shop\nVersion: 1.0\n"), ("direct_url.json", direct), ("RECORD", "shop/main.py,,\n")];
        let about = about.map(|(name, text)| (format!("{SITE}/shop-1.0.dist-info/{name}"), text));
        [&about[..], &[(format!("{SITE}/shop/main.py"), main)]].concat()
    };
    for (main, code) in [(OWN[0].1, 0), ("other()\n", 3)] {
        let files = files(main);
        let ran = team.audit(&files.iter().map(|(path, text)| (path.as_str(), *text)).collect::<Vec<_>>());
        assert_eq!(ran.code, code, "{}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn an_editable_install_may_name_folders_and_run_nothing() {
    let team = Team::new();
    let [about, direct, record, search] =
        ["shop-1.0.dist-info/METADATA", "shop-1.0.dist-info/direct_url.json", "shop-1.0.dist-info/RECORD", "_shop.pth"]
            .map(|name| format!("{SITE}/{name}"));
    for (text, code) in [("/app/src\n", 0), ("/app/src\nimport other\n", 3), ("/app/src\rimport other", 3)] {
        let files =
            [(&*about, "Name: shop\nVersion: 1.0\n"), (&direct, r#"{"url":"file:///app"}"#), (&record, "_shop.pth,,\n"), (&search, text)];
        assert_eq!(team.audit(&files).code, code, "{text}");
    }
}

#[test]
fn only_the_activate_script_that_python_wrote_passes() {
    let team = Team::new();
    let folder = team.network.world.home.path().join("venv");
    assert!(std::process::Command::new("python3").args(["-m", "venv", "--without-pip"]).arg(&folder).status().expect("runs").success());
    let script = std::fs::read_to_string(folder.join("bin/activate")).expect("written");
    let with_command = script.replace(folder.to_str().expect("a text"), "$(other)");
    for (text, code) in [(script.clone(), 0), (script + "other\n", 3), (with_command, 3)] {
        assert_eq!(team.audit(&[("venv/bin/activate", &text)]).code, code, "{text}");
    }
}

#[test]
fn advisories_and_verdicts_win_over_declarations() {
    for package in ["pkg:pypi/old@1.0", "pkg:apk/alpine/busybox@1.36.1-r0"] {
        let team = Team::new();
        advise_in_policy(&team.network, package);
        assert_eq!(team.audit(&[]).code, 1, "{package}");
    }
    let slot = ArtifactSlot { file: "server".parse().expect("a name"), ..wheel_of("server").slot };
    for file in [wheel_of("old"), ArtifactId { slot, digest: Digest::of(SERVER.as_bytes()) }] {
        let mut team = Team::new();
        accuse(&mut team.network, &file, 2);
        assert_eq!(team.audit(&[]).code, 1, "{file:?}");
    }
}

#[test]
fn a_declaration_that_cannot_hold_is_an_error() {
    let team = Team::new();
    assert_eq!(team.audit(&[]).code, 0);
    for (options, cause) in [
        (["--image=./image", "--base=127.0.0.1:9/base:latest"], "a tag can move"),
        (["--image=./image", "--source=missing"], "reading the checkout `missing`"),
        (["checkout", "--source=checkout"], "are about images"),
    ] {
        let ran = audit(&team.network, &team.shelf, &options);
        assert!(ran.code == 2 && ran.stderr.contains(cause), "{options:?}: {}", ran.stderr);
    }
}

#[test]
fn an_image_with_one_added_changed_or_hidden_file_that_can_run_never_passes() {
    let team = Team::new();
    let folder = prop::sample::select(vec!["", "app/", "bin/", "etc/", "tmp/.cache/", "usr/share/", "venv/lib/python3/site-packages/"]);
    let by_name = ("[a-z]{1,8}\\.(py|js|ts|sh|pth|so|jar|rb|dll|conf|x[a-z]{2})", "[a-z]{1,8}\\(\\)").boxed();
    let by_bytes = ("[a-z]{1,8}(\\.txt|\\.png)?\\*?", "(\x7fELF|#!/bin/sh\n)[a-z]{1,8}").boxed();
    let added = (folder, prop_oneof![by_name, by_bytes]).prop_map(|(folder, (name, text))| vec![(format!("{folder}{name}"), text)]);
    let known = prop::sample::select(vec![BASE[0], OWN[0], OWN[1], OWN[2]]);
    let changed = (known, "[a-z]{1,8}").prop_map(|((path, text), more)| vec![(path.to_owned(), format!("{text}{more}"))]);
    let behind_link = "[a-z]{1,8}".prop_map(|name| {
        vec![(format!("tmp/{name}.txt"), "other()".to_owned()), (format!("app/main.py->../tmp/{name}.txt"), String::new())]
    });
    let config = Config { cases: 40, failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRunner::deterministic().new_rng());
    let outcome = runner.run(&prop_oneof![4 => added, 2 => changed, 1 => behind_link], |files| {
        let ran = team.audit(&files.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect::<Vec<_>>());
        prop_assert!(matches!(ran.code, 1 | 3), "{}{}", ran.stdout, ran.stderr);
        Ok(())
    });
    outcome.expect("no image passes");
}
