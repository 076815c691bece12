//! Recognises published files that git has rewritten on checkout or export, as `.gitattributes` asks. Does no I/O.
//!
//! Git itself applies `ident`, `working-tree-encoding` and `eol`, because their results depend only on the commit. The result of
//! `export-subst` also depends on the exporter's clone, so [`export_subst`] checks it.

use memchr::memmem;

use super::export_subst;
use crate::contents::PackageFile;
use crate::git::attributes::CheckedOutFile;
use crate::git::export_subst::CommitFields;

/// The name of the files that set attributes.
pub(super) const FILE: &str = ".gitattributes";

impl CheckedOutFile {
    /// Returns whether a checkout or an export of this file gives the published file.
    pub(super) fn yields(&self, published: &PackageFile, commit: &CommitFields) -> bool {
        let is_exported = |content: &[u8]| self.is_export_subst && export_subst::is_expansion(content, published, commit);
        self.contents.iter().any(|content| content == published.content() || is_exported(content))
    }
}

/// Which attributes the `.gitattributes` files of a commit mention. This only saves needless requests to git, and excuses no file.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct AttributeUse {
    /// Whether an attribute may change the content of a file.
    pub(super) may_rewrite: bool,
    /// Whether an attribute may keep a file out of an archive.
    pub(super) may_ignore: bool,
}

impl AttributeUse {
    /// Adds the attributes that the text of one `.gitattributes` file mentions.
    pub(super) fn add(&mut self, text: &str) {
        for word in text.split_whitespace() {
            self.may_rewrite |= matches!(word, "export-subst" | "ident" | "eol=crlf") || word.starts_with("working-tree-encoding=");
            self.may_ignore |= word == "export-ignore";
        }
    }
}

/// Returns whether any attribute could turn `committed` into `published`. Git is asked only about such files.
pub(super) fn may_be_rewritten(committed: &[u8], published: &[u8]) -> bool {
    let has_keyword = ["$Format:", "$Id"].iter().any(|keyword| memmem::find(committed, keyword.as_bytes()).is_some());
    let is_utf8_text = |content: &[u8]| !content.contains(&0) && std::str::from_utf8(content).is_ok();
    let is_kept = |byte: &&u8| **byte != b'\r';
    has_keyword
        || (is_utf8_text(committed) && !is_utf8_text(published))
        || committed.iter().filter(is_kept).eq(published.iter().filter(is_kept))
}
