//! Recognises published files that git has rewritten on checkout or export, as `.gitattributes` asks. Does no I/O.
//!
//! Git itself applies `ident`, `working-tree-encoding` and `eol`, because their results depend only on the commit. The result of
//! `export-subst` also depends on the exporter's clone, so [`export_subst`] checks it. SPEC account: Git attributes.

use std::collections::BTreeMap;

use memchr::memmem;

use super::export_subst::{self, CommitFields};
use crate::contents::PackageFile;

/// The name of the files that set attributes.
pub(crate) const FILE: &str = ".gitattributes";

/// Some files of a commit, as a checkout writes them.
#[derive(Clone, Debug, Default)]
pub struct Checkouts {
    /// The files that have an attribute which changes their content, by their path in the commit.
    pub files: BTreeMap<String, CheckedOutFile>,
    /// The values that `export-subst` can insert. Empty if no file has that attribute.
    pub commit: CommitFields,
}

/// One file as a checkout writes it.
#[derive(Clone, Debug)]
pub struct CheckedOutFile {
    /// The file's content in a checkout on Unix and in one on Windows.
    pub contents: Vec<Vec<u8>>,
    /// Whether `git archive` also fills in the file's `$Format:…$` placeholders.
    pub is_export_subst: bool,
}

impl CheckedOutFile {
    /// Returns whether a checkout or an export of this file gives the published file.
    pub(crate) fn yields(&self, published: &PackageFile, commit: &CommitFields) -> bool {
        let is_exported = |content: &[u8]| self.is_export_subst && export_subst::is_expansion(content, published, commit);
        self.contents.iter().any(|content| content == published.content() || is_exported(content))
    }
}

/// Which attributes the `.gitattributes` files of a commit mention. This only saves needless requests to git, and excuses no file.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AttributeUse {
    /// Whether an attribute may change the content of a file.
    pub(crate) may_rewrite: bool,
    /// Whether an attribute may keep a file out of an archive.
    pub(crate) may_ignore: bool,
}

impl AttributeUse {
    /// Adds the attributes that the text of one `.gitattributes` file mentions.
    pub(crate) fn add(&mut self, text: &str) {
        for word in text.split_whitespace() {
            self.may_rewrite |= matches!(word, "export-subst" | "ident" | "eol=crlf") || word.starts_with("working-tree-encoding=");
            self.may_ignore |= word == "export-ignore";
        }
    }
}

/// Returns whether any attribute could turn `committed` into `published`. Git is asked only about such files.
pub(crate) fn may_be_rewritten(committed: &[u8], published: &[u8]) -> bool {
    let has_keyword = ["$Format:", "$Id"].iter().any(|keyword| memmem::find(committed, keyword.as_bytes()).is_some());
    let is_utf8_text = |content: &[u8]| !content.contains(&0) && std::str::from_utf8(content).is_ok();
    let is_kept = |byte: &&u8| **byte != b'\r';
    has_keyword
        || (is_utf8_text(committed) && !is_utf8_text(published))
        || committed.iter().filter(is_kept).eq(published.iter().filter(is_kept))
}
