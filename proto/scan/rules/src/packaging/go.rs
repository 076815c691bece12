//! Lists the files of a Go module. A module is a plain copy of the files in its commit, so no file has a special role.

use quorate_normalize::ArchiveMember;

use crate::contents::{Contents, PackagingRules, Role};

struct GoPackaging;

impl PackagingRules for GoPackaging {
    fn role(&self, _path: &str, _member: &ArchiveMember) -> Role {
        Role::Plain
    }

    fn is_source_manifest(&self, _path: &str) -> bool {
        false
    }
}

/// Lists the files in a module's zip file, with paths that are relative to the module's directory.
pub fn contents(zip: &[u8], version: &str) -> Contents {
    let mut contents = Contents::of(zip, &format!("{version}.zip"), version, &GoPackaging);
    let prefix_end = format!("@{version}/");
    for file in &mut contents.members {
        if let Some((_, path)) = file.packed.name.split_once(&prefix_end) {
            path.clone_into(&mut file.path);
            path.clone_into(&mut file.key);
        }
    }
    contents
}
