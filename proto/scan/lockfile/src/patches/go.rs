//! Finds the `vendor` directory that Go compiles in place of the downloaded modules. No hash in `go.sum` covers the files in it.

use std::path::Path;

use crate::hosts::is_fetched;
use crate::project::{Item, Open};

/// Marks the modules of `lock_file` as patched if it has a `vendor` directory beside it. Go uses none without a list of modules.
pub(super) fn mark(lock_file: &Path, items: &mut [Item], open: Open<'_>) {
    let is_of_go = ["go.mod", "go.sum", "go.work", "go.work.sum"].iter().any(|name| lock_file.ends_with(name));
    if !is_of_go || super::read(&lock_file.with_file_name("vendor/modules.txt"), open).is_ok_and(|list| list.is_empty()) {
        return;
    }
    for entry in items.iter_mut().map(|item| &mut item.entry).filter(|entry| is_fetched(entry) && !entry.is_toolchain()) {
        entry.patched = true;
    }
}
