//! What published archives contain about their own build, and the build plans made from it. The first byte selects the
//! parser.

use quorate_node::account::baseline::Baseline;
use quorate_node::account::inventory::{Inventory, Packer};
use quorate_node::account::ledger::{Evidence, Ledger};
use quorate_node::account::tree::Tree;
use quorate_node::cargo::account::CargoPacker;
use quorate_node::cargo::release::archive::read_from;
use quorate_node::npm::account::NpmPacker;
use quorate_node::npm::release::archive::read_members;
use quorate_node::npm::source::lock::{LockKind, parse};
use quorate_node::pypi::account::PythonPacker;
use quorate_node::pypi::plan::{checked_requirement, generator::Generator};
use quorate_node::pypi::release::{Metadata, members_of, sdist_facts, wheel_facts};
use quorate_node::resolve::git::{GitAccess, location::Location};
use quorate_proto::result::is_commit;
use quorate_registries::npm::packument::version;

const MEMBERS_BYTES_MAX: u64 = 1 << 20;

pub(super) fn run(bytes: &[u8]) {
    let Some((kind, bytes)) = bytes.split_first() else { return };
    match kind % 5 {
        0 => wheel(bytes),
        1 => tar(bytes),
        2 => requirement(&String::from_utf8_lossy(bytes)),
        3 => generator(&String::from_utf8_lossy(bytes)),
        _ => lock(bytes),
    }
}

/// Every member has one origin, and no field of a manifest is new to the release that has it.
fn account(bytes: &[u8], file: &str) {
    for packer in [&CargoPacker as &dyn Packer, &NpmPacker, &PythonPacker] {
        let (published, tree) = (&Inventory::of(bytes, file, "1.0", packer), &Tree::default());
        let baselines = &[&Baseline::of(published, tree, packer)];
        let Ledger { origins, open, .. } = Ledger::of(&Evidence { packer, published, tree, baselines, rebuilt: None });
        assert_eq!((origins.packer + origins.unchanged + origins.unexplained) as usize, published.members.len());
        assert!(open.iter().all(|open| open.change.field.is_none()));
    }
}

fn tar(bytes: &[u8]) {
    account(bytes, "demo.tar");
    sdist_facts(bytes).iter().for_each(plain);
    if let Ok(archive) = read_members(bytes) {
        assert!(archive.manifest.is_null() || archive.manifest.is_object());
        assert!(archive.members.keys().all(|path| !path.is_empty() && !path.ends_with('/')));
    }
    if let Ok(published) = read_from(bytes) {
        mirrored(&published.repositories);
        assert!(published.commit.is_none_or(|commit| is_commit(&commit)));
        assert!(published.folder.is_none_or(|folder| !folder.starts_with('/') && folder.split('/').all(|part| part != "..")));
    }
}

/// A lock file gives only valid packages and versions.
fn lock(bytes: &[u8]) {
    for kind in LockKind::ALL {
        for versions in parse(kind, bytes).pins.values() {
            assert!(!versions.is_empty() && versions.keys().all(|text| version(text).is_some()));
        }
    }
}

fn wheel(bytes: &[u8]) {
    account(bytes, "demo.whl");
    if let Some(facts) = wheel_facts(bytes) {
        plain(&facts);
    }
    if let Some(members) = members_of(bytes, 20, MEMBERS_BYTES_MAX) {
        assert!(members.len() <= 20 && members.iter().map(|(_, content)| content.len() as u64).sum::<u64>() <= MEMBERS_BYTES_MAX);
    }
}

/// No text of a publisher leads out of the folder of mirrors.
fn plain(facts: &Metadata) {
    mirrored(&facts.repositories);
    if let Some(text) = &facts.generator {
        generator(text);
    }
}

fn mirrored(addresses: &[String]) {
    let mirror = "https://=/mirrors/{owner}+{name}/repo".parse().expect("a rule");
    let access = GitAccess { mirrors: vec![mirror], ..GitAccess::default() };
    for address in addresses {
        let Some(Location::Folder(folder)) = access.location(address) else { panic!("{address}") };
        let parts: Vec<_> = folder.components().collect();
        assert!(!parts.contains(&std::path::Component::ParentDir), "{address}");
        // Each of GitLab's subgroups adds a folder.
        assert!(parts.len() == address.matches('/').count() && folder.starts_with("/mirrors") && folder.ends_with("repo"), "{address}");
    }
}

/// A requirement for pip is one line without an address, and normalising it again changes nothing.
fn requirement(text: &str) {
    if let Ok(checked) = checked_requirement(text) {
        assert!(!checked.contains(char::is_control) && !checked.starts_with('-') && !checked.contains(" @ "), "{checked:?}");
        assert_eq!(checked_requirement(&checked).as_deref().ok(), Some(checked.as_str()), "{text:?}");
    }
}

fn generator(text: &str) {
    let Some(generator) = Generator::parse(text) else { return };
    for pin in generator.pins(None).into_iter().chain(generator.pins(Some("<57"))) {
        if pin.to_string().len() < 500 {
            let checked = checked_requirement(&pin.to_string());
            assert!(checked.is_ok(), "{pin}: {checked:?}");
        }
    }
}
