//! A copy that is kept gives the same answers as a new one: after the project has rewritten its history, and after damage.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use quorate_node::resolve::git::{GitAccess, Released, blob_id};
use quorate_registries::cache::{Cache, Reuse};

use super::served::{copy, released, wait};
use super::server::{Manner, Server};
use super::{ADDRESS, World};

/// The source of version 1.2.3, whether the history has a content, and how the newest commit stands to an earlier one.
fn answers(world: &World, access: &GitAccess, earlier: &str) -> String {
    let sources = world.find_with(access, |_| ()).map(|found| found.into_iter().map(|one| one.source).collect::<Vec<_>>());
    let upstream = wait(access.upstream(ADDRESS, None, &Cache::open(world.dir.path().join("cache")).unwrap())).unwrap();
    let (tip, holding) = (world.git(&["rev-parse", "HEAD"]), wait(upstream.holding(&[&blob_id(b"reviewed")])).unwrap());
    let [own, before] = [(&*tip, "1.2.4"), (earlier, "1.2.3")].map(|(commit, version)| Released { commit, version, tag: None });
    let departures = wait(upstream.descent(own, &[before], "")).unwrap().departures;
    format!("{sources:?} {holding:?} {departures:?} {:?}", wait(upstream.changed_files(earlier, &tip)).unwrap())
}

#[test]
fn moved_and_deleted_tags_and_force_pushes_are_followed() {
    let (mut world, tagged) = released();
    let serve = |world: &World| GitAccess { reuse: Reuse::Anew, ..Server::start(world, |_| Manner::Usual).access() };
    let kept = serve(&world);
    let mut last = answers(&world, &kept, &tagged);
    let mut compare = |world: &World| {
        let now = answers(world, &kept, &tagged);
        assert_eq!(now, answers(world, &serve(world), &tagged));
        assert_ne!(std::mem::replace(&mut last, now), last);
    };
    world.git(&["reset", "--quiet", "--hard", "HEAD~"]);
    world.commit(&[("manifest", "demo 1.2.3"), ("code", "replaced")]);
    world.git(&["tag", "--force", "v1.2.3"]);
    compare(&world);
    world.git(&["tag", "--delete", "v1.2.3"]);
    world.git(&["tag", "v1.2.3/aside"]);
    compare(&world);
}

fn pack(copy: &Path) -> PathBuf {
    let files = fs::read_dir(copy.join("objects/pack")).unwrap().map(|file| file.unwrap().path());
    files.into_iter().find(|path| path.extension().is_some_and(|ending| ending == "pack")).unwrap()
}

/// Changes bytes in the first object, and keeps the size.
fn garble(path: &Path) {
    let mut bytes = fs::read(path).unwrap();
    bytes[20..60].fill(0xff);
    fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
    fs::write(path, bytes).unwrap();
}

#[test]
fn a_damaged_copy_decides_nothing_and_is_replaced() {
    let (world, tagged) = released();
    let access = Server::start(&world, |_| Manner::Usual).access();
    let damages: [fn(&Path); 6] = [
        |copy| fs::remove_file(pack(copy)).unwrap(),
        |copy| fs::remove_file(copy.join("HEAD")).unwrap(),
        |copy| garble(&pack(copy)),
        |copy| fs::write(copy.join("refs/tags/v1.2.3"), "garbage").unwrap(),
        |copy| fs::write(copy.join("packed-refs"), "# pack-refs with: peeled fully-peeled sorted \n0123").unwrap(),
        |copy| fs::write(copy.join("packed-refs"), "garbage\n").unwrap(),
    ];
    let mut found = world.find_with(&access, |_| ()).unwrap();
    for damage in damages {
        damage(copy(&found[0]).path());
        found = world.find_with(&access, |_| ()).unwrap_or_else(|error| {
            assert!(error.is_temporary(), "{error:?}");
            world.find_with(&access, |_| ()).unwrap()
        });
        assert_eq!((found[0].source.commit.as_ref(), found[0].source.reference.as_deref()), (Some(&tagged), Some("refs/tags/v1.2.3")));
    }
}
