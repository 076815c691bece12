//! Compares the files that an action runs with its rebuild, and expresses the result as an outcome. SPEC build-types: GitHub Actions.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use quorate_inspect::inspector::action::ActionRelease;
use quorate_inspect::source::ResolveError;
use quorate_normalize::published_diff;
use quorate_proto::account::{Change, Effect, MemberDiff, Report};
use quorate_proto::comparison::{Difference, DifferenceClass, Executable, Level, PassUse, Risk};
use quorate_proto::result::{DIFFERENCES_LISTED_MAX, DifferenceList, Outcome, RebuiltFile};
use quorate_proto::{Digest, NormalDigest};
use quorate_rules::actions::code::file_digest;
use quorate_rules::git::Entry;
use quorate_rules::origins::commit_files::CommitReader as _;
use quorate_rules::report::{CHANGES_MAX, DIFF_BYTES_MAX, DIFFS_MAX, NAME_BYTES_MAX, clip};
use quorate_rules::syntax::is_same_bundle;

use crate::ecosystems::npm::bundle::Bundle;
use crate::ecosystems::npm::bundle::outputs::is_install_record;
use crate::pipeline::RebuildError;

/// The most committed files whose content is read for one comparison.
pub(super) const CONTENTS_MAX: usize = 32;
/// The maximum size of such a file, in bytes.
const CONTENT_BYTES_MAX: u64 = 16 << 20;

/// The files of an action that are not byte for byte those of its rebuild.
#[derive(Default)]
pub(super) struct BundleComparison {
    /// The files that differ only in formatting, comments or line endings.
    equivalent: Vec<ComparedFile>,
    pub(super) differing: Vec<ComparedFile>,
}

/// A committed file that is not the same as the rebuilt one.
pub(super) struct ComparedFile {
    pub(super) entry: Entry,
    /// The committed content. `None` if the repository lacks it, or if it is past the limits.
    pub(super) content: Option<Vec<u8>>,
    /// The git object ID of the rebuilt file. `None` if the build did not write the file.
    pub(super) rebuilt_id: Option<String>,
    /// Whether the file has code that neither the rebuild nor the previous release has.
    pub(super) has_new_code: bool,
    /// The file's content in the previous release, if it has been read.
    pub(super) previous: Option<Vec<u8>>,
}

/// Reads files of a release's commit. Only the first [`CONTENTS_MAX`] get a content.
pub(super) async fn contents(release: &ActionRelease, entries: &[&Entry]) -> Result<Vec<Option<Vec<u8>>>, RebuildError> {
    let ids: Vec<&str> = entries.iter().take(CONTENTS_MAX).map(|entry| entry.id.as_str()).collect();
    let mut contents = release.candidate.contents(&ids, CONTENT_BYTES_MAX).await.map_err(ResolveError::from)?;
    contents.resize(entries.len(), None);
    Ok(contents)
}

/// Runs work that parses bundles on a thread of its own, because it takes seconds.
pub(super) async fn parsing<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, RebuildError> {
    tokio::task::spawn_blocking(work).await.map_err(std::io::Error::other).map_err(RebuildError::disk("comparing the bundles"))
}

impl BundleComparison {
    pub(super) async fn of(release: &ActionRelease, bundle: &Bundle) -> Result<Self, RebuildError> {
        let generated: BTreeSet<&str> = release.code.generated.iter().map(|entry| entry.path.as_str()).collect();
        let mut comparison = Self::default();
        let mut unequal = Vec::new();
        for entry in release.code.runs.iter().filter(|entry| !is_install_record(&entry.path)) {
            match bundle.outputs.get(&entry.path) {
                Some(output) if output.id == entry.id => {}
                Some(output) if output.id_with_lf.as_ref() == Some(&entry.id) => {
                    comparison.equivalent.push(ComparedFile::new(entry, bundle, None));
                }
                // A script may clear the output directory, and with it a data file that somebody wrote by hand.
                None if !generated.contains(entry.path.as_str()) => {}
                Some(_) | None => unequal.push(entry),
            }
        }
        for (entry, content) in unequal.iter().zip(contents(release, &unequal).await?) {
            let rebuilt = bundle.outputs.get(&entry.path).and_then(|output| output.content.clone());
            let file = ComparedFile::new(entry, bundle, content);
            let compare = move || {
                let both = file.content.as_deref().zip(rebuilt.as_deref());
                (both.is_some_and(|(committed, rebuilt)| is_same_bundle(&file.entry.path, committed, rebuilt)), file)
            };
            match parsing(compare).await? {
                (true, file) => comparison.equivalent.push(ComparedFile { content: None, ..file }),
                (false, file) => comparison.differing.push(file),
            }
        }
        Ok(comparison)
    }

    /// Returns the text that stands in for the rebuilt file: the action's descriptor, and a line for each file that has other bytes.
    pub(super) fn listing(&self, release: &ActionRelease) -> String {
        let mut files: Vec<_> = self.equivalent.iter().chain(&self.differing).collect();
        files.sort_by_key(|file| &file.entry.path);
        let mut text = release.name.descriptor(&release.commit);
        for file in files {
            let _ = writeln!(text, "rebuilt {} {}", file.rebuilt_id.as_deref().unwrap_or("none"), file.entry.path);
        }
        text
    }

    pub(super) fn outcome(&self, release: &ActionRelease) -> Outcome {
        let listing = self.listing(release);
        let rebuilt = RebuiltFile { digest: Digest::of(listing.as_bytes()), size_bytes: listing.len() as u64, normal: None };
        let count = |files: &[ComparedFile]| u32::try_from(files.len()).unwrap_or(u32::MAX);
        if !self.differing.is_empty() {
            let members = self.differing.iter().take(DIFFERENCES_LISTED_MAX).map(ComparedFile::difference).collect();
            let differences = DifferenceList { count: count(&self.differing), members, report: None };
            return Outcome::Different { rebuilt, published_normal: None, differences };
        }
        if self.equivalent.is_empty() {
            return Outcome::Identical { rebuilt };
        }
        // The normal form of both sides is the descriptor alone.
        let normal = NormalDigest::from_bytes(*release.artifact.digest.as_bytes());
        let pass = PassUse { name: "bundle-formatting".to_owned(), version: 1, risk: Risk::Medium, members: count(&self.equivalent) };
        let rebuilt = RebuiltFile { normal: Some(normal), ..rebuilt };
        Outcome::Equivalent { rebuilt, published_normal: normal, level: Level::Manifest, passes: vec![pass] }
    }

    /// Lists the differing files, those with new code first, with the lines that only the commit has.
    pub(super) fn report(&self, bundle: &Bundle, is_flagged: bool) -> Report {
        let mut changed: Vec<_> = self.differing.iter().map(|file| (file.change(is_flagged), file)).collect();
        changed.sort_by(|a, b| a.0.cmp(&b.0));
        changed.truncate(CHANGES_MAX);
        let diffs = changed.iter().take(DIFFS_MAX).filter_map(|(change, file)| {
            let rebuilt = bundle.outputs.get(&file.entry.path).and_then(|output| output.content.as_deref()).unwrap_or_default();
            // A bundle that is also out of date can differ too widely from its rebuild for a diff.
            let mut bases = [Some(rebuilt), file.previous.as_deref()].into_iter().flatten();
            let diff = bases.find_map(|before| published_diff(before, file.content.as_deref()?, DIFF_BYTES_MAX))?;
            Some(MemberDiff { member: change.member.clone(), diff })
        });
        Report { diffs: diffs.collect(), changes: changed.into_iter().map(|(change, _)| change).collect() }
    }
}

impl ComparedFile {
    fn new(entry: &Entry, bundle: &Bundle, content: Option<Vec<u8>>) -> Self {
        let rebuilt_id = bundle.outputs.get(&entry.path).map(|output| output.id.clone());
        Self { entry: entry.clone(), content, rebuilt_id, has_new_code: false, previous: None }
    }

    fn name(&self) -> String {
        let mut name = self.entry.path.escape_debug().to_string();
        clip(&mut name, NAME_BYTES_MAX);
        name
    }

    fn difference(&self) -> Difference {
        Difference {
            member: self.name(),
            class: if self.rebuilt_id.is_some() { DifferenceClass::Content } else { DifferenceClass::OnlyPublished },
            executable: Executable::Code,
            published: Some(file_digest(&self.entry.id)),
            rebuilt: self.rebuilt_id.as_deref().map(file_digest),
        }
    }

    fn change(&self, is_flagged: bool) -> Change {
        let effect = match (is_flagged && self.has_new_code, &self.rebuilt_id) {
            (true, Some(_)) => Effect::ChangedCode,
            (true, None) => Effect::AddedCode,
            (false, _) => Effect::Generated,
        };
        Change { effect, member: self.name(), field: None, published: file_digest(&self.entry.id) }
    }
}
