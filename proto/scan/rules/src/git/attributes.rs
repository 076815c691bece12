//! The files of a commit as a checkout writes them under its `.gitattributes`.

use std::collections::BTreeMap;

use super::export_subst::CommitFields;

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
