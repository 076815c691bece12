//! Whether the maintainers have made a release: its tag, its branch, and the commit that it is compared with.

use quorate_proto::Digest;
use quorate_tests::project::{Lock, Pin, Reply, World};
use quorate_tests::releases::{committed, git, packed, wheel_files};
use serde_json::{Value, json};

use crate::{first_package, scan};

const CODE: &str = "reviewed();\n";
const VERSION_FILE: &str = "__version__ = '1.0.0'\n";

/// Returns a project that has committed `bravo` 1.1.0, whose releases have a generated file if `is_built`.
fn with_history(lock: Lock, is_built: bool) -> World {
    let mut world = World::new(lock);
    for (version, days) in [("1.0.0", 700), ("1.1.0", 600)] {
        world.tag("bravo", version, CODE, days);
        let pin = upload(&mut world, version, is_built, days);
        world.pin(&[pin]);
    }
    committed::<&str, &str>(&world.path("project"), &[], 1);
    world
}

fn upload(world: &mut World, version: &'static str, is_built: bool, days: i64) -> Pin {
    let bundle = is_built.then(|| ("dist/index.js".to_owned(), format!("reviewed({days});\n")));
    world.upload_with("bravo", version, CODE, bundle.as_slice(), days)
}

fn manifest(version: &str) -> (&'static str, String) {
    ("package.json", json!({ "name": "bravo", "version": version, "repository": "https://github.com/example/bravo" }).to_string())
}

/// Returns the status of the changed package, followed by the kind of each risk signal.
fn result(world: &World) -> String {
    let (_, package) = first_package(world, &["--all-history"]);
    let kinds = package["signals"].as_array().into_iter().flatten().map(|signal| &signal["kind"]);
    [&package["status"]].into_iter().chain(kinds).filter_map(Value::as_str).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_release_without_its_usual_tag_waits_and_its_rewritten_manifest_is_unchecked() {
    for (is_rewritten, evidence) in [(false, "checked"), (true, "unchecked")] {
        let mut world = with_history(Lock::Npm, false);
        committed(&world.path("forge/bravo"), &[manifest("1.2.0")], 2);
        let rewritten = ("package.json".to_owned(), manifest("1.2.0").1.replacen('{', r#"{"homepage":"https://files.example","#, 1));
        let pin = world.upload_with("bravo", "1.2.0", CODE, is_rewritten.then_some(rewritten).as_slice(), 1);
        world.pin(&[pin]);
        assert_eq!((result(&world).as_str(), &first_package(&world, &[]).1["evidence"]), ("hold irregular-upload", &json!(evidence)));
    }
}

#[test]
fn an_untagged_release_with_a_file_of_an_old_commit_is_a_trust_downgrade() {
    let mut world = World::new(Lock::Npm);
    for (version, code, days) in [("0.9.0", "vulnerable();\n", 800), ("1.0.0", CODE, 700), ("1.1.0", CODE, 600)] {
        world.tag("bravo", version, code, days);
        let pin = world.upload("bravo", version, code, days);
        world.pin(&[pin]);
    }
    committed::<&str, &str>(&world.path("project"), &[], 1);
    committed(&world.path("forge/bravo"), &[manifest("1.2.0")], 21);
    let pin = world.upload("bravo", "1.2.0", "vulnerable();\n", 20);
    world.pin(&[pin]);
    assert_eq!(result(&world), "hold no-tag");
}

#[test]
fn a_tag_counts_for_the_commit_that_only_sets_the_version() {
    for (tagged_version, has_other_change, expected) in
        [("1.2.0-dev", false, "pass"), ("1.1.0", false, "pass"), ("1.1.0", true, "hold no-tag")]
    {
        let mut world = with_history(Lock::Npm, true);
        let repository = world.path("forge/bravo");
        committed(&repository, &[manifest(tagged_version), ("src/a.ts", "one();\n".to_owned())], 22);
        git(&repository, &["tag", "v1.2.0"]);
        let source = if has_other_change { "two();\n" } else { "one();\n" };
        committed(&repository, &[manifest("1.2.0"), ("src/a.ts", source.to_owned()), ("CHANGELOG.md", "New.\n".to_owned())], 21);
        let pin = upload(&mut world, "1.2.0", true, 20);
        world.pin(&[pin]);
        assert_eq!(result(&world), expected, "{tagged_version}");
    }
}

#[test]
fn a_placeholder_version_does_not_let_the_uploader_borrow_a_tag_of_another_series() {
    for (tag, is_passed) in [("v1.3.0", true), ("bravo-1.3.0", false), ("1.3.0", false), ("v1.3", false), ("v1.3.0+chart", false)] {
        let mut world = with_history(Lock::Npm, true);
        let repository = world.path("forge/bravo");
        committed(&repository, &[manifest("0.0.0-development"), ("src/a.ts", "one();\n".to_owned())], 300);
        git(&repository, &["tag", tag]);
        let pin = upload(&mut world, "1.3.0", true, 5);
        world.pin(&[pin]);
        assert_eq!(result(&world) == "pass", is_passed, "{tag}: {}", result(&world));
    }
}

#[test]
fn a_second_tag_of_another_series_does_not_hide_the_usual_one() {
    let mut world = with_history(Lock::Npm, true);
    let repository = world.path("forge/bravo");
    committed(&repository, &[manifest("0.0.0-development"), ("src/a.ts", "one();\n".to_owned())], 300);
    git(&repository, &["tag", "v1.3.0"]);
    git(&repository, &["tag", "bravo-1.3.0"]);
    let pin = upload(&mut world, "1.3.0", true, 5);
    world.pin(&[pin]);
    assert_eq!(result(&world), "pass");
}

#[test]
fn earlier_releases_are_not_taken_for_another_product_with_the_same_versions() {
    let mut world = World::new(Lock::Npm);
    let repository = world.path("forge/bravo");
    world.tag("bravo", "0.9.0", CODE, 900);
    for (version, days) in [("1.0.0", 700), ("1.1.0", 600), ("1.2.0", 500)] {
        for (tag, code, days) in [(format!("bravo-{version}"), "draft();\n", days + 10), (format!("v{version}"), CODE, days)] {
            committed(&repository, &[manifest("0.0.0-development"), ("index.js", code.to_owned())], days);
            git(&repository, &["tag", &tag]);
        }
        let pin = upload(&mut world, version, false, days);
        world.pin(&[pin]);
    }
    committed::<&str, &str>(&world.path("project"), &[], 1);
    committed(&repository, &[("chart.txt", "1.2.1\n")], 20);
    git(&repository, &["tag", "bravo-1.2.1"]);
    let pin = world.upload("bravo", "1.2.1", "reviewed();\nunreviewed();\n", 5);
    world.pin(&[pin]);
    assert!(result(&world).starts_with("fail"), "{}", result(&world));
}

#[test]
fn the_uploader_cannot_borrow_an_unrelated_tag_by_choosing_its_version() {
    let result_with = |tag: &str, version| {
        let mut world = with_history(Lock::Npm, true);
        let repository = world.path("forge/bravo");
        committed(&repository, &[("CHANGELOG.md", "New.\n")], 300);
        git(&repository, &["tag", tag]);
        let pin = upload(&mut world, version, true, 5);
        world.pin(&[pin]);
        result(&world)
    };
    assert_eq!(result_with("v1.3.0", "1.3.0"), "pass");
    for (tag, version) in [("docs-v1.3.0", "1.3.0"), ("bravo-1.3.0", "1.3.0"), ("other@1.3.0", "1.3.0"), ("v2", "2.0.0")] {
        assert_eq!(result_with(tag, version), "fail", "{tag}");
    }
}

#[test]
fn an_install_script_in_a_tagged_commit_of_another_branch_is_no_trust_downgrade() {
    for (is_on_branch, expected) in [(true, "pass"), (false, "hold")] {
        let mut world = with_history(Lock::Npm, false);
        let repository = world.path("forge/bravo");
        git(&repository, &["checkout", "--quiet", "-b", "1.x"]);
        let text = manifest("1.2.0").1.replacen('{', r#"{"scripts":{"install":"node index.js"},"#, 1);
        committed(&repository, &[("package.json", &text)], 21);
        git(&repository, &["tag", "v1.2.0"]);
        git(&repository, &["checkout", "--quiet", "main"]);
        if !is_on_branch {
            git(&repository, &["branch", "-D", "1.x"]);
        }
        let pin = world.upload_with("bravo", "1.2.0", CODE, &[("package.json".to_owned(), text)], 20);
        world.pin(&[pin]);
        assert_eq!(result(&world), format!("{expected} install-script off-branch"));
    }
}

#[test]
fn the_report_offers_no_bulk_acceptance_while_a_young_release_has_a_strong_signal() {
    let mut world = with_history(Lock::Npm, true);
    world.tag("bravo", "1.2.0", CODE, 1);
    let unchecked = upload(&mut world, "1.2.0", true, 1);
    let (old, first) = (world.release("alpha", "1.0.0", 300), world.release("delta", "1.0.0", 1));
    for (pins, ending) in [
        ([&unchecked, &old], "To accept the 1 hold that would expire anyway, run the same command with --accept-holds"),
        ([&unchecked, &first], "Begin with what may be a recent hijack: delta@1.0.0"),
        ([&old, &first], "Scan again after"),
    ] {
        world.pin(&pins.map(Pin::clone));
        let (code, screen, notes) = scan(&world, &[]);
        assert!(code == Some(3) && screen.contains(ending), "{screen}{notes}");
    }
}

#[test]
fn a_late_wheel_with_unchecked_code_is_a_strong_signal_whatever_its_tag() {
    let world = World::new(Lock::Uv);
    world.tag("bravo", "1.0.0", CODE, 300);
    pin_late_wheel(&world, ["generated(1)\n", "generated(2)\n"], VERSION_FILE);
    assert!(result(&world).contains(" late-file"), "{}", result(&world));
}

#[test]
fn a_late_wheel_is_only_a_weak_signal_if_its_generated_file_states_the_version() {
    for (version_file, is_strong) in [(VERSION_FILE, false), ("", true)] {
        let world = World::new(Lock::Uv);
        world.tag("bravo", "1.0.0", CODE, 300);
        pin_late_wheel(&world, [CODE, CODE], version_file);
        let result = result(&world);
        assert_eq!((result.contains("late-file"), result.contains("irregular-upload")), (is_strong, !is_strong), "{result}");
    }
}

#[test]
fn an_added_wheel_cannot_take_its_code_from_another_commit_than_the_release() {
    const LATER: &str = "later()\n";
    for (first_code, expected) in [(CODE, "fail"), (LATER, "hold first-release late-file irregular-upload")] {
        let world = World::new(Lock::Uv);
        world.tag("bravo", "1.0.0", CODE, 302);
        committed(&world.path("forge/bravo"), &[("bravo/__init__.py", LATER)], 301);
        pin_late_wheel(&world, [first_code, LATER], VERSION_FILE);
        assert_eq!(result(&world), expected);
    }
}

/// Publishes two wheels of one release with this code and a version file, and pins the second, which comes much later.
fn pin_late_wheel(world: &World, [first, second]: [&str; 2], version_file: &str) {
    let files = [("py3-none-any", first, 300), ("py2.py3-none-any", second, 5)].map(|(tags, code, days)| {
        let mut members = wheel_files("bravo", "1.0.0", code);
        members.push(("bravo/_version.py".to_owned(), version_file.to_owned()));
        let (name, bytes) = (format!("bravo-1.0.0-{tags}.whl"), packed(members));
        let hashes = json!({ "sha256": Digest::of(&bytes).to_hex() });
        world.server.set(&name, Reply::Bytes(bytes));
        json!({ "filename": name, "url": format!("/{name}"), "hashes": hashes, "upload-time": quorate_tests::releases::ago(days) })
    });
    let page = json!({ "meta": { "api-version": "1.1" }, "name": "bravo", "files": files });
    world.server.set("simple/bravo/", Reply::Bytes(page.to_string().into_bytes()));
    committed(&world.path("project"), &[("requirements.txt", "")], 1);
    world.write("project/requirements.txt", &format!("bravo==1.0.0 --hash=sha256:{}\n", files[1]["hashes"]["sha256"].as_str().unwrap()));
}

#[test]
fn the_pinned_version_is_the_earlier_release_behind_a_mirror_that_lists_only_the_new_one() {
    let mut world = with_history(Lock::Npm, false);
    world.tag("bravo", "1.2.0", CODE, 5);
    world.unlist("bravo");
    let pin = upload(&mut world, "1.2.0", false, 5);
    world.pin(&[pin]);
    assert_eq!(result(&world), "pass");

    // Without the earlier tarball, only the uploader names the repository.
    std::fs::remove_dir_all(world.path(".cache")).unwrap();
    world.server.set("npm/bravo/-/bravo-1.1.0.tgz", Reply::Status(404));
    assert_eq!(result(&world), "hold history-not-read");
}
