//! An npm package with generated files, for the tests of unchecked code.

use quorate_tests::project::{Lock, Pin, World};
use quorate_tests::releases::committed;

pub(crate) const NAME: &str = "sdk";

/// Returns a project that has committed `sdk` 1.2.0, the last of three honest releases with these generated files.
pub(crate) fn pinned(generated: &[(&str, &str)]) -> World {
    let mut world = World::new(Lock::Npm);
    let pins = [("1.0.0", 300), ("1.1.0", 200), ("1.2.0", 100)].map(|(version, days)| release(&mut world, version, generated, days));
    world.pin(&pins[2..]);
    world
}

/// Tags and publishes a version. Its commit also edits a workflow, as most real releases do, so any generated file may change.
pub(crate) fn release(world: &mut World, version: &'static str, generated: &[(&str, &str)], days: i64) -> Pin {
    let code = format!("reviewed({days});\n");
    committed(&world.path("forge").join(NAME), &[(".github/workflows/test.yml", format!("name: run{days}\n"))], days + 1);
    world.tag(NAME, version, &code, days);
    let generated: Vec<_> = generated.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned())).collect();
    world.upload_with(NAME, version, &code, &generated, days)
}

/// Publishes a version, and pins it in the working tree.
pub(crate) fn upgrade(world: &mut World, version: &'static str, generated: &[(&str, &str)], days: i64) {
    let pin = release(world, version, generated, days);
    world.pin(&[pin]);
}
