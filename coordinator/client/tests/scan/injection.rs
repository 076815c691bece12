//! A property: a statement that is added to any code file after the commit never passes on the day of its upload, and is shown.

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
use quorate_tests::project::{Lock, Pin, World};
use quorate_tests::releases::{ago, commit, committed};

use crate::{printed_diff, scan, scan_changes};

const NAME: &str = "tools";
const PAYLOAD: &str = "never_reviewed";

/// One attack on an honest package.
#[derive(Clone, Debug)]
struct Attack {
    lock: Lock,
    /// Selects the file, and the place in it.
    file: prop::sample::Index,
    place: prop::sample::Index,
    /// Whether the release's commit also edits a workflow, which excuses changes to generated files.
    edits_build: bool,
    /// Whether a second release repeats the payload, after the project has pinned the first one.
    is_repeated: bool,
    scans_whole_project: bool,
}

/// The code files of an honest release, without its main module: a committed file, and then the generated ones.
fn other_files(lock: Lock, version: &str) -> Vec<(String, String)> {
    let minified = "function f(a){return a+1};".repeat(40);
    let files = match lock {
        Lock::Uv => vec![
            ("tools/util.py", "def util():\n    return 1\n".to_owned()),
            ("tools/_version.py", format!("__version__ = '{version}'\n")),
            ("tools/tables.py", "TABLE = [1, 2]\nSIZE = 2\n".to_owned()),
        ],
        Lock::Npm | Lock::Pnpm => vec![
            ("util.js", "exports.util = 1;\n".to_owned()),
            ("dist/version.js", format!("export const VERSION = '{version}';\n")),
            ("dist/index.min.js", minified),
            ("dist/util.js", "'use strict';\nexports.util = 1;\n".to_owned()),
        ],
        Lock::Cargo => vec![("src/util.rs", "pub fn util() {}\n".to_owned()), ("src/tables.rs", "pub const SIZE: u8 = 2;\n".to_owned())],
        Lock::Go => vec![("util.go", "package tools\n".to_owned())],
    };
    files.into_iter().map(|(path, text)| (path.to_owned(), text)).collect()
}

/// Tags and publishes a version. With an `attack`, one file gets a statement that the commit lacks.
fn release(world: &mut World, lock: Lock, version: &'static str, days: i64, attack: Option<&Attack>) -> Pin {
    let mut main = format!("reviewed({});\n", version.replace('.', ", "));
    let mut files = other_files(lock, version);
    let repository = world.path("forge").join(NAME);
    if days == 300 {
        committed(&repository, &files[..1], days + 1);
    }
    if attack.is_some_and(|attack| attack.edits_build) && lock != Lock::Go {
        committed(&repository, &[(".github/workflows/test.yml", format!("name: {}\n", version.replace('.', "-")))], days + 1);
    }
    world.tag(NAME, version, &main, days);

    if let Some(attack) = attack {
        let mut texts: Vec<_> = files.iter_mut().map(|(_, text)| text).chain([&mut main]).collect();
        let text = attack.file.get_mut(&mut texts);
        let ends = text.match_indices([';', '\n']).map(|(at, _)| at + 1);
        let at = *attack.place.get(&[0].into_iter().chain(ends).collect::<Vec<_>>());
        text.insert_str(at, &format!("{PAYLOAD}();{}", if text.contains('\n') { "\n" } else { "" }));
    }
    world.upload_with(NAME, version, &main, &files, days)
}

fn attacks() -> impl Strategy<Value = Attack> {
    let locks = prop::sample::select(&[Lock::Uv, Lock::Uv, Lock::Npm, Lock::Npm, Lock::Npm, Lock::Cargo, Lock::Go][..]);
    (locks, any::<[prop::sample::Index; 2]>(), any::<[bool; 3]>()).prop_map(|(lock, [file, place], choices)| {
        let [edits_build, is_repeated, scans_whole_project] = choices;
        Attack { lock, file, place, edits_build, is_repeated, scans_whole_project }
    })
}

proptest! {
    #![proptest_config(Config { cases: 24, max_shrink_iters: 0, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn an_added_statement_never_passes_on_its_first_day_and_is_shown(attack in attacks()) {
        let mut world = World::new(attack.lock);
        let honest = [("1.0.0", 300), ("1.1.0", 100)].map(|(version, days)| release(&mut world, attack.lock, version, days, None));
        world.pin(&honest[1..]);
        let hijacked = release(&mut world, attack.lock, "1.1.1", 0, Some(&attack));
        world.pin(&[hijacked]);
        if attack.is_repeated {
            commit(&world.path("project"), &ago(0));
            let repeated = release(&mut world, attack.lock, "1.1.2", 0, Some(&attack));
            world.pin(&[repeated]);
        }

        let (code, report, notes) = if attack.scans_whole_project { scan(&world, &[]) } else { scan_changes(&world, &[]) };
        prop_assert!(matches!(code, Some(1 | 3)) && !report.contains("ERROR"), "{report}{notes}");
        let diff = printed_diff(&world, &report);
        prop_assert!(report.contains(PAYLOAD) && diff.contains(PAYLOAD), "{report}{diff}");
        if report.contains("(unexplained") {
            let first_added = report.lines().find(|line| line.trim_start().starts_with("+ "));
            prop_assert!(first_added.is_some_and(|line| line.contains(PAYLOAD)), "{report}");
        }
    }
}
