//! Oddities of honest releases, and the advice that a project gets on its first day.

use quorate_tests::project::{INJECTED, Lock, Pin, World, run};
use quorate_tests::releases::{committed, git};
use serde_json::{Value, json};

use crate::{first_package, scan};

const CODE: &str = "reviewed();\n";
/// Code that can load any file, so that nothing shows a file to be unused.
const LOADER: &str = "require(process.argv[2]);\n";

fn files(files: &[(&str, &str)]) -> Vec<(String, String)> {
    files.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned())).collect()
}

/// Returns a project that has committed `bravo` 1.0.0 with this code.
fn pinning(code: &str) -> World {
    let mut world = World::new(Lock::Npm);
    world.tag("bravo", "1.0.0", code, 700);
    let base = world.upload("bravo", "1.0.0", code, 700);
    world.pin(&[base]);
    world
}

/// Tags `bravo`, and publishes it with further files that its commit lacks.
fn release(world: &mut World, version: &'static str, code: &str, added: &[(&str, &str)], days: i64) -> Pin {
    world.tag("bravo", version, code, days);
    world.upload_with("bravo", version, code, &files(added), days)
}

fn status(world: &World) -> Value {
    first_package(world, &[]).1["status"].take()
}

#[test]
fn a_file_that_cannot_run_is_held_only_for_a_short_time() {
    let settings = (".assistant/settings.json", "{}");
    let declarations = ("extra.d.ts", "export declare const extra: number;\n");
    for (file, days, expected) in [
        (settings, 1, "hold"),
        (settings, 3, "pass"),
        (declarations, 1, "hold"),
        (declarations, 3, "pass"),
        (("extra.d.ts", INJECTED), 3, "fail"),
        (("extra.js", INJECTED), 3, "fail"),
    ] {
        let mut world = pinning(LOADER);
        let pin = release(&mut world, "1.1.0", LOADER, &[file], days);
        world.pin(&[pin]);
        assert_eq!(status(&world), expected, "{file:?} after {days} days");
    }
}

#[test]
fn a_file_that_is_no_longer_committed_passes_if_git_ignores_its_whole_path() {
    for (ignored, expected) in [("/out/extra.js", "pass"), ("/other/out/extra.js", "fail")] {
        let mut world = World::new(Lock::Npm);
        let repository = world.path("forge/bravo");
        committed(&repository, &[("out/extra.js", "one();\n"), ("other/out/extra.js", "other();\n")], 702);
        let base = release(&mut world, "1.0.0", LOADER, &[("out/extra.js", "one();\n")], 700);
        world.pin(&[base]);
        git(&repository, &["rm", "--quiet", "out/extra.js"]);
        committed(&repository, &[(".gitignore", ignored)], 200);
        let pin = release(&mut world, "1.1.0", LOADER, &[("out/extra.js", "two();\n")], 100);
        world.pin(&[pin]);
        assert_eq!(status(&world), expected, "{ignored}");
    }
}

#[test]
fn a_new_repository_of_the_same_owner_that_has_no_mirror_is_an_error() {
    let mut world = pinning(CODE);
    let manifest = json!({ "name": "bravo", "version": "1.1.0", "repository": "https://github.com/example/bravo-next" }).to_string();
    let pin = world.upload_with("bravo", "1.1.0", "changed();\n", &files(&[("package.json", &manifest)]), 30);
    world.pin(&[pin]);
    assert_eq!(status(&world), "error");
}

#[test]
fn a_package_that_is_split_off_needs_only_a_short_hold_if_the_commit_has_it() {
    let capable = "require('child_process');\n";
    for (source, published, is_held) in [(CODE, CODE, false), (CODE, INJECTED, true), (capable, capable, true)] {
        let mut world = pinning(CODE);
        let manifest = |name: &str, dependencies: Value| {
            json!({ "name": name, "version": "1.1.0", "repository": "https://github.com/example/bravo", "dependencies": dependencies })
                .to_string()
        };
        let [parent, core] = [manifest("bravo", json!({ "core": "1.1.0" })), manifest("core", json!({}))];
        let repository = world.path("forge/bravo");
        committed(&repository, &[("package.json", parent.as_str()), ("core/package.json", &core), ("core/index.js", source)], 4);
        git(&repository, &["tag", "v1.1.0"]);
        let core = world.upload_with("core", "1.1.0", published, &files(&[("package.json", &core)]), 3);
        let parent = world.upload_with("bravo", "1.1.0", CODE, &files(&[("package.json", &parent)]), 3);
        world.pin(&[parent, core]);
        let (exit, screen, notes) = scan(&world, &[]);
        assert_eq!(exit != Some(0), is_held, "{screen}{notes}");
    }
}

#[test]
fn a_later_release_of_a_new_package_does_not_shorten_the_hold_of_its_first_one() {
    let mut world = World::new(Lock::Npm);
    let first = release(&mut world, "1.0.0", CODE, &[], 5);
    release(&mut world, "1.1.0", CODE, &[], 4);
    world.pin(&[first]);
    let mut command = world.command(env!("CARGO_BIN_EXE_quorate"));
    let (_, report, _) = run(command.args(["scan", "--format=json", "npm:bravo@1.0.0", "npm:bravo@1.1.0"]).args(world.locations()));
    let row = &serde_json::from_str::<Value>(&report).expect("JSON")["packages"][0];
    assert_eq!((&row["package"], &row["status"]), (&json!("pkg:npm/bravo@1.0.0"), &json!("hold")), "{row}");
}

#[test]
fn a_release_without_a_tag_passes_if_only_its_type_declarations_are_generated() {
    for (path, expected) in [("dist/index.d.ts", "pass"), ("dist/index.js", "hold")] {
        let mut world = World::new(Lock::Npm);
        let base = release(&mut world, "1.0.0", CODE, &[(path, "export let one;\n")], 700);
        world.pin(&[base]);
        let pin = release(&mut world, "1.1.0", "changed();\n", &[(path, "export let two;\n")], 100);
        git(&world.path("forge/bravo"), &["tag", "--delete", "v1.1.0"]);
        world.pin(&[pin]);
        assert_eq!(status(&world), expected, "{path}");
    }
}

#[test]
fn the_first_release_of_a_fork_is_not_judged_by_the_tags_of_the_original() {
    let mut world = pinning(CODE);
    let manifest = json!({ "name": "fork", "version": "1.1.0", "repository": "https://github.com/example/bravo" }).to_string();
    let pin = world.upload_with("fork", "1.1.0", "changed();\n", &files(&[("package.json", &manifest)]), 100);
    world.pin(&[pin]);
    assert_eq!(status(&world), "pass");
}

#[test]
fn a_release_is_compared_with_earlier_ones_that_do_not_name_its_repository() {
    let built = format!("{CODE}table();\n");
    for (earlier, expected) in [(built.as_str(), "pass"), (CODE, "fail")] {
        let mut world = World::new(Lock::Npm);
        let manifest = json!({ "name": "bravo", "version": "1.0.0" }).to_string();
        world.tag("bravo", "1.0.0", CODE, 900);
        let base = world.upload_with("bravo", "1.0.0", earlier, &files(&[("package.json", &manifest)]), 900);
        world.pin(&[base]);
        world.tag("bravo", "1.1.0", CODE, 100);
        let pin = world.upload("bravo", "1.1.0", &built, 100);
        world.pin(&[pin]);
        assert_eq!(status(&world), expected, "{earlier}");
    }
}

#[test]
fn an_edited_file_that_nothing_names_passes_only_if_it_configures_a_development_tool() {
    for (path, expected) in [
        (".travis.yml", "pass"),
        ("tsconfig.build.json", "pass"),
        ("tsconfig.json", "fail"),
        ("tsconfig.base.json", "fail"),
        ("wallets.json", "fail"),
    ] {
        let mut world = World::new(Lock::Npm);
        committed(&world.path("forge/bravo"), &[(path, "[1]")], 702);
        let base = release(&mut world, "1.0.0", CODE, &[(path, "[1]")], 700);
        world.pin(&[base]);
        let pin = release(&mut world, "1.1.0", CODE, &[(path, "[2]")], 20);
        world.pin(&[pin]);
        assert_eq!(status(&world), expected, "{path}");
    }
}

#[test]
fn a_file_that_used_to_be_generated_fails_once_it_hides_a_committed_module() {
    let mut world = World::new(Lock::Npm);
    let repository = world.path("forge/bravo");
    committed(&repository, &[(".gitignore", "table.js")], 702);
    let base = release(&mut world, "1.0.0", LOADER, &[("table.js", "one();\n")], 700);
    world.pin(&[base]);
    let module = ("table/index.js", "two();\n");
    committed(&repository, &[module], 200);
    let pin = release(&mut world, "1.1.0", LOADER, &[module, ("table.js", INJECTED)], 100);
    world.pin(&[pin]);
    assert_eq!(status(&world), "fail");
}

#[test]
fn an_editor_s_settings_pass_unless_code_names_their_directory() {
    for (code, expected) in [("require(name + '.json');\n", "pass"), ("require('./.vscode/' + name + '.json');\n", "fail")] {
        let mut world = pinning(code);
        let pin = release(&mut world, "1.1.0", code, &[(".vscode/settings.json", "{}")], 3);
        world.pin(&[pin]);
        assert_eq!(status(&world), expected, "{code}");
    }
}

#[test]
fn the_settings_of_a_tool_fail_if_code_may_read_them_by_a_computed_name() {
    let code = "read(__dirname + '/' + name + '.json');\n";
    let mut world = pinning(code);
    let pin = release(&mut world, "1.1.0", code, &[("renovate.json", "{}")], 3);
    world.pin(&[pin]);
    assert_eq!(status(&world), "fail");
}

#[test]
fn another_tsconfig_than_the_committed_one_fails_only_if_either_can_decide_what_runs() {
    let harmless = r#"{ /* ours */ "compilerOptions": { "strict": true } }"#;
    let redirecting = r#"{ "compilerOptions": { "paths": { "guard": ["./index.js"] } }, "compilerOptions": {} }"#;
    for (own, published, expected) in
        [(None, harmless, "pass"), (Some("{}"), harmless, "pass"), (None, redirecting, "fail"), (Some(redirecting), harmless, "fail")]
    {
        let mut world = pinning(CODE);
        if let Some(own) = own {
            committed(&world.path("forge/bravo"), &[("tsconfig.json", own)], 5);
        }
        let pin = release(&mut world, "1.1.0", CODE, &[("tsconfig.json", published)], 3);
        world.pin(&[pin]);
        assert_eq!(status(&world), expected, "{own:?} {published}");
    }
}
