//! Builds sources in the form that a publisher on Windows has: with other line endings, without symbolic links and executable
//! bits.
//!
//! A source is first built as it is. Only if the result differs and some files were published in their other form, the same
//! attempt is repeated with these files as published. The result then has an assist.

use std::fmt::Display;

use quorate_inspect::release::Release;
use quorate_normalize::{Limits, normal_form};
use quorate_proto::Digest;
use quorate_proto::result::Assist;

use super::{Engine, RebuildError};
use crate::build_dir::BuildDir;
use crate::ecosystem::assist;
use crate::line_endings::{self, Published, Rewritten};

/// Most files that an assist names.
const NAMES_MAX: usize = 8;

/// The form of a source's files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Form {
    /// As the source has them.
    #[default]
    OfSource,
    /// As published, where that is the other form of the source's file.
    AsPublished,
}

impl Form {
    /// The words of an attempt in the provenance.
    pub(super) fn words(self, attempt: &impl Display) -> String {
        match self {
            Self::OfSource => attempt.to_string(),
            Self::AsPublished => format!("{attempt} files=as-published"),
        }
    }
}

impl Engine {
    /// Gives the files in a build directory their form. Returns what the result must say about it. No code of the source may have run.
    pub(super) async fn take_form<F>(&self, form: Form, build_dir: &BuildDir, release: &Release<F>) -> Result<Vec<Assist>, RebuildError> {
        if form == Form::OfSource {
            return Ok(Vec::new());
        }
        let (tree, path, name) = (build_dir.source(), release.path.clone(), release.file.clone());
        let follow = move || line_endings::follow(&tree, &published(&std::fs::read(path)?, name.as_str()));
        let rewritten = tokio::task::spawn_blocking(follow).await.map_err(std::io::Error::other).and_then(|done| done);
        Ok(assists(&rewritten.map_err(RebuildError::disk("giving source files their published line endings"))?))
    }
}

/// Reads the form of the published files from the archive's listing. An archive without a listing changes no file.
fn published(archive: &[u8], name: &str) -> Published {
    let listing = normal_form(archive, name, &Limits::default()).map_or_default(|form| form.listing);
    let mut published = Published::default();
    // SPEC normal-form: `TYPE EXECUTABLE SIZE SHA256 LINK NAME`, all in ASCII.
    for line in std::str::from_utf8(&listing).unwrap_or_default().lines() {
        if let ["f", executable, _, digest, ..] = line.split(' ').collect::<Vec<_>>()[..] {
            published.contents.extend(Digest::from_hex(digest));
            published.has_executables |= executable.starts_with('x');
        }
    }
    published
}

fn assists(rewritten: &Rewritten) -> Vec<Assist> {
    let of = |name, files: &[String], reason| (!files.is_empty()).then(|| assist(name, &listed(files), reason));
    let texts =
        of("line-endings", &rewritten.texts, "the files were published with other line endings than in the source, as by git on Windows");
    let links =
        of("links-as-text", &rewritten.links, "symbolic links were published as text files with their targets, as by git on Windows");
    let modes = of("plain-modes", &rewritten.modes, "no file was published with an executable bit, as by git on Windows");
    texts.into_iter().chain(links).chain(modes).collect()
}

/// The number of files, and the first names.
fn listed(files: &[String]) -> String {
    let more = if files.len() > NAMES_MAX { ", …" } else { "" };
    format!("{}: {}{more}", files.len(), files[..files.len().min(NAMES_MAX)].join(", "))
}
