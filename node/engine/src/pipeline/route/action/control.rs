//! Finds new code in a bundle that differs from its rebuild, and makes the builds that must confirm it. SPEC build-types: GitHub Actions.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_inspect::inspector::action::ActionRelease;
use quorate_rules::contents::file_kinds::extension;
use quorate_rules::git::Entry;
use quorate_rules::judge::case::{Heaviest, Weighing};
use quorate_rules::syntax::has_new_code;

use super::comparison::{CONTENTS_MAX, ComparedFile, contents, parsing};
use super::{ActionRoute, Rebuilt};
use crate::ecosystem::assist;
use crate::ecosystems::npm::bundle::Bundle;
use crate::pipeline::record::Record;
use crate::pipeline::{RebuildError, Step};

/// A file of the previous release that this release has changed or removed, with its content if the repository has that.
struct EarlierFile {
    path: String,
    content: Option<Vec<u8>>,
}

impl ActionRoute<'_> {
    /// Weighs the differences of the first build. Returns `None` if it has none.
    pub(super) async fn weigh(&mut self) -> Result<Option<Weighing>, RebuildError> {
        let Some(Rebuilt { bundle, comparison }) = self.rebuilt.as_mut().filter(|rebuilt| !rebuilt.comparison.differing.is_empty()) else {
            return Ok(None);
        };
        if !bundle.is_complete {
            return Ok(Some(self.undecided("the build lacked a part of the source, or a dependency that is not in the registry")));
        }
        let Some(previous) = self.previous.as_ref().filter(|previous| previous.code.can_be_rebuilt()) else {
            return Ok(Some(self.undecided("there is no previous release with a bundle, so no control build is possible")));
        };
        // A cached clone may not have the contents of the previous release yet.
        self.engine.inspector.action_source(previous).await?;
        let earlier = earlier_files(previous, &self.release).await?;
        let unchanged: BTreeSet<String> = previous.code.runs.iter().map(|entry| entry.id.clone()).collect();
        let bundle = Arc::clone(bundle);
        let generated = self.release.code.generated.clone();
        let mut files = std::mem::take(&mut comparison.differing);
        let (files, has_other_code) = parsing(move || {
            for file in files.iter_mut().filter(|file| !unchanged.contains(&file.entry.id)) {
                file.has_new_code = is_new(file, &bundle, &earlier, &generated);
                file.previous = earlier.iter().find(|old| old.path == file.entry.path).and_then(|old| old.content.clone());
            }
            // Code that the previous release also has needs a control build too, or else a second release would clear a payload.
            let lacks_in_rebuild = |file: &ComparedFile| file.rebuilt_id.is_some() && is_new(file, &bundle, &[], &generated);
            let has_other_code = files.iter().any(|file| file.has_new_code) || files.iter().any(lacks_in_rebuild);
            (files, has_other_code)
        })
        .await?;
        comparison.differing = files;
        if has_other_code {
            return Ok(Some(Weighing { lacks_control: true, ..Weighing::settled(Heaviest::NewCode) }));
        }
        Ok(Some(self.undecided("no code is known to be new: the bundle may be out of date, or depend on the machine that built it")))
    }

    /// Builds the previous release. New code counts only if the same scripts reproduce that release.
    pub(super) async fn build_control(&mut self) -> Result<Weighing, RebuildError> {
        let (previous, first) = self.previous.as_ref().zip(self.rebuilt.as_ref()).expect("only new code needs a control build");
        self.progress.step(Step::Build, &format!("{}@{} (control)", previous.name, previous.version));
        let Ok(control) = self.engine.rebuild_bundle(previous).await? else {
            return Ok(self.undecided("the control build of the previous release failed"));
        };
        if let Some(predecessor) = &mut self.draft.predecessor {
            predecessor.control = control.comparison.outcome(previous).rebuilt().map(|rebuilt| rebuilt.digest);
        }
        if !control.comparison.differing.is_empty() {
            // No source explains the code, so no cooldown may pass it.
            self.explain("the previous release does not match its rebuild either");
            return Ok(Weighing::settled(Heaviest::Unclear));
        }
        if !first.comparison.differing.iter().any(|file| file.has_new_code) {
            return Ok(self.undecided("the bundle is out of date: the previous release's source produces the code that differs"));
        }
        if (&control.bundle.folder, &control.bundle.scripts) != (&first.bundle.folder, &first.bundle.scripts) {
            return Ok(self.undecided("the previous release is built by other scripts, so it does not show that these are the right ones"));
        }
        Ok(Weighing { lacks_second_build: true, ..Weighing::settled(Heaviest::NewCode) })
    }

    /// Builds the release again. A match replaces the first build, and a file whose code varies between the builds does not count.
    pub(super) async fn build_again(&mut self, record: &Record) -> Result<Option<Weighing>, RebuildError> {
        self.progress.step(Step::Build, &format!("{}@{} (again)", self.release.name, self.release.version));
        let Ok(second) = self.engine.rebuild_bundle(&self.release).await? else {
            return Ok(Some(self.undecided("a second build of the release failed")));
        };
        if second.comparison.differing.is_empty() {
            self.take(second, record)?;
            return Ok(None);
        }
        let first = self.rebuilt.as_mut().expect("only a finished build is repeated");
        for file in first.comparison.differing.iter_mut().filter(|file| file.has_new_code) {
            let path = file.entry.path.clone();
            let bundles = [Arc::clone(&first.bundle), Arc::clone(&second.bundle)];
            file.has_new_code = !parsing(move || varies(&path, &bundles[0], &bundles[1])).await?;
        }
        if first.comparison.differing.iter().any(|file| file.has_new_code) {
            return Ok(Some(Weighing::settled(Heaviest::NewCode)));
        }
        Ok(Some(self.undecided("two builds of the release write different code")))
    }

    /// Leaves the release unchecked, for the given `reason`.
    fn undecided(&mut self, reason: &str) -> Weighing {
        self.explain(reason);
        Weighing::settled(Heaviest::Irreproducible)
    }

    /// Records why the differences neither verify nor flag the release.
    fn explain(&mut self, reason: &str) {
        if let Some(finding) = &mut self.finding {
            finding.assists.push(assist("unverified-bundle", "differs", reason));
        }
    }
}

async fn earlier_files(previous: &ActionRelease, release: &ActionRelease) -> Result<Vec<EarlierFile>, RebuildError> {
    let kept: BTreeSet<_> = release.code.runs.iter().map(|entry| (&entry.path, &entry.id)).collect();
    let changed: Vec<&Entry> = previous.code.runs.iter().filter(|entry| !kept.contains(&(&entry.path, &entry.id))).collect();
    let contents = contents(previous, &changed).await?;
    Ok(changed.iter().zip(contents).map(|(entry, content)| EarlierFile { path: entry.path.clone(), content }).collect())
}

/// Returns whether a committed file is known to have code that neither the rebuild nor the previous release has.
fn is_new(file: &ComparedFile, bundle: &Bundle, earlier: &[EarlierFile], generated: &[Entry]) -> bool {
    let path = file.entry.path.as_str();
    let Some(content) = &file.content else { return false };
    let old = earlier.iter().find(|old| old.path == path);
    // If the build no longer writes a file of the previous release, it has probably missed a step.
    if old.is_some_and(|old| old.content.is_none() || file.rebuilt_id.is_none()) {
        return false;
    }
    // A file that the build does not write may have been written by hand, unless it is in a directory of generated files.
    if file.rebuilt_id.is_none() && !generated.iter().any(|other| bundle.outputs.contains_key(&other.path) && is_beside(path, &other.path))
    {
        return false;
    }
    // A bundler may move code between files, and may name files by their content.
    let rebuilt = bundle.outputs.iter().filter_map(|(other, output)| Some((other.as_str(), output.content.as_deref()?)));
    let before = earlier.iter().filter_map(|old| Some((old.path.as_str(), old.content.as_deref()?)));
    let mut known: Vec<_> = rebuilt.chain(before).filter(|(other, _)| extension(other) == extension(path)).collect();
    known.sort_by_key(|(other, _)| *other != path);
    has_new_code(path, content, &known.iter().take(CONTENTS_MAX).map(|(_, content)| *content).collect::<Vec<_>>())
}

/// Returns whether two files are below the same directory of the repository's root.
fn is_beside(path: &str, other: &str) -> bool {
    path.split_once('/').zip(other.split_once('/')).is_some_and(|(one, other)| one.0 == other.0)
}

/// Returns whether two builds of one commit have written different code to a file.
fn varies(path: &str, first: &Bundle, second: &Bundle) -> bool {
    match [first, second].map(|bundle| bundle.outputs.get(path).and_then(|output| output.content.as_deref())) {
        [Some(first), Some(second)] => first != second && has_new_code(path, second, &[first]),
        [None, None] => false,
        [Some(_), None] | [None, Some(_)] => true,
    }
}
