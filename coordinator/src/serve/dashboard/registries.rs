//! The page `/registries`: files that a registry showed differently to different nodes, or to one node at different times.
//!
//! No rebuild is needed to notice this. Every result names the file that its node downloaded.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Html, html};
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, Timestamp};
use quorate_tally::{Flag, Policy};

use super::layout::{artifact_path, columns, flag_badge, package_path};
use super::words;
use crate::store::rows::SlotKey;
use crate::store::{Store, StoreError, VerdictFilter};

/// Verdicts that are read for each flag. Each file with the same name has one.
const VERDICTS_READ: usize = 60;

/// Largest numbers of names, and of different files with one name.
const SLOTS_SHOWN: usize = 15;
const FILES_SHOWN: usize = 5;

/// The data of the page.
pub(super) struct Registries {
    splits: Vec<Split>,
    more: bool,
    files: u64,
}

/// A name under which a registry served several files.
struct Split {
    slot: ArtifactSlot,
    flags: BTreeSet<Flag>,
    seen: BTreeMap<Digest, Sight>,
}

/// Who downloaded one of the files, and when.
struct Sight {
    operators: BTreeSet<String>,
    first: Timestamp,
    last: Timestamp,
}

impl Registries {
    pub(super) fn load(store: &Store, policy: &Policy) -> Result<Self, StoreError> {
        // The newest first. A slot has a verdict for each of its files.
        let mut slots: Vec<(u64, ArtifactSlot, BTreeSet<Flag>)> = Vec::new();
        let mut more = false;
        for flag in [Flag::RegistrySplit, Flag::Mutated] {
            let filter = VerdictFilter { flag: Some(flag), attention: true, limit: VERDICTS_READ, ..VerdictFilter::default() };
            let page = store.verdicts(&filter)?;
            more |= page.next.is_some();
            for view in page.verdicts {
                let slot = view.verdict.artifact.slot;
                match slots.iter_mut().find(|(_, known, _)| *known == slot) {
                    Some((leaf, _, flags)) => {
                        *leaf = view.log_index.max(*leaf);
                        flags.insert(flag);
                    }
                    None => slots.push((view.log_index, slot, BTreeSet::from([flag]))),
                }
            }
        }
        slots.sort_by_key(|(leaf, ..)| std::cmp::Reverse(*leaf));
        more |= slots.len() > SLOTS_SHOWN;
        let splits = slots.into_iter().take(SLOTS_SHOWN).map(|(_, slot, flags)| Split::load(store, policy, slot, flags));
        Ok(Self { splits: splits.collect::<Result<_, _>>()?, more, files: store.census().states.values().sum() })
    }

    pub(super) fn render(&self) -> Html {
        html! {
            section class="lead" {
                h1 { "Did registries show everybody the same file?" }
                p class="sub" {
                    "Operators in different places download " strong { (words::number(self.files)) } " files and compare their digests. "
                    "A registry that serves one name with two contents may be attacking some of its users, or may have replaced a file."
                }
            }
            @if self.splits.is_empty() {
                p {
                    strong { @if self.more { "The newest files were the same for all operators." } @else { "All operators downloaded the same files." } }
                    " Canary tests are not counted."
                }
            } @else {
                section class="advice" aria-labelledby="advice" {
                    h2 id="advice" { "What to do" }
                    ol {
                        li { "Find out which file you have: " code { "sha256sum FILE" } ". Compare it with the digests below." }
                        li { "Do not use a file that only one operator saw before you know why." }
                        li { "Ask the registry whether the file was replaced. Most registries promise that it cannot be." }
                    }
                }
            }
            @for split in &self.splits { (split.render()) }
            @if self.more { p class="quiet" { "Older differences may be missing. " a href="/api/v1/verdicts?flag=registry-split" { "More (JSON)" } } }
        }
    }
}

impl Split {
    fn load(store: &Store, policy: &Policy, slot: ArtifactSlot, flags: BTreeSet<Flag>) -> Result<Self, StoreError> {
        let mut seen: BTreeMap<Digest, Sight> = BTreeMap::new();
        for (_, statement) in store.slot_results(SlotKey::of(&slot), store.log().published().head.size)? {
            let at = statement.result().registry.observed_at;
            let sight = seen.entry(statement.artifact().digest).or_insert(Sight { operators: BTreeSet::new(), first: at, last: at });
            sight.operators.insert(policy.name_of(&statement.operator()));
            (sight.first, sight.last) = (sight.first.min(at), sight.last.max(at));
        }
        Ok(Self { slot, flags, seen })
    }

    fn render(&self) -> Html {
        let (name, version) = words::package(&self.slot.package);
        html! {
            section class="release" {
                h2 { a href=(package_path(&self.slot.package)) { (name) " " (version) } @for flag in &self.flags { (flag_badge(*flag)) } }
                p class="file break" { (words::plain(self.slot.file.as_str(), 200)) @if let Some(origin) = words::origin(&self.slot.package) { " from " (origin) } }
                table class="list" {
                    (columns(&["Digest", "Downloaded by", "First (UTC)", "Last (UTC)"], &[]))
                    tbody { @for (digest, sight) in self.seen.iter().take(FILES_SHOWN) {
                        @let artifact = ArtifactId { slot: self.slot.clone(), digest: *digest };
                        tr {
                            td data-label="Digest" { a href=(artifact_path(&artifact)) { code class="break" { (digest) } } }
                            td data-label="Downloaded by" class="break" { (words::plain(&sight.operators.iter().map(String::as_str).collect::<Vec<_>>().join(", "), 300)) }
                            td data-label="First (UTC)" class="time" { (words::time(sight.first)) }
                            td data-label="Last (UTC)" class="time" { (words::time(sight.last)) }
                        }
                    } }
                }
                @if self.seen.len() > FILES_SHOWN { p class="quiet" { "Only " (FILES_SHOWN) " of " (self.seen.len()) " files are shown." } }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_said_about_files_that_were_not_looked_at() {
        let says_all = |more| {
            let page = Registries { splits: Vec::new(), more, files: 9 }.render().into_string();
            page.contains("All operators downloaded the same files.")
        };
        assert!(says_all(false) && !says_all(true));
    }
}
