//! Asks the registries' indexes what the crates of a changed cargo project need, to find those that its lock file lacks.

use futures::StreamExt as _;
use quorate_audit::Selection;
use quorate_inspect::Inspector;
use quorate_lockfile::Entry;
use quorate_lockfile::cargo::{Index, IndexAnswer, Release, Summary};
use quorate_projects::settings::withheld;
use quorate_report::Reason;

use crate::settings::options::Invocation;
use crate::work::failure::Failure;
use crate::work::workspace::LazyWorkspace;

const REQUESTS_AT_ONCE: usize = 16;

/// Replaces the findings about cargo projects, which were made without any index, with exact ones.
pub(super) async fn ask_indexes(
    selection: &mut Selection,
    Invocation { options, sources, .. }: Invocation<'_>,
    workspace: &LazyWorkspace<'_>,
) -> anyhow::Result<()> {
    let mirrors = [options.audit.mirror.clone(), sources.registry_urls()].concat();
    let (mut index, mut exact) = (Index::new(), Vec::new());
    for change in &selection.cargo_changes {
        let mut private = sources.private();
        withheld::add(&mut private, [change.lock_file()])?;
        while let Some(questions) = Some(change.questions(&index)).filter(|questions| !questions.is_empty()) {
            let inspector = &workspace.get()?.inspector;
            let answers = futures::stream::iter(questions).map(async |release| {
                let mut entry = release.entry();
                entry.take_as_public(&mirrors);
                private.apply(&mut entry);
                let answer = ask(inspector, &entry, &release).await;
                (release, answer)
            });
            index.extend(answers.buffer_unordered(REQUESTS_AT_ONCE).collect::<Vec<_>>().await);
        }
        let provisional = change.findings(&Index::new());
        selection.items.retain(|item| !provisional.items.contains(item));
        selection.notes.retain(|note| !provisional.notes.contains(note));
        exact.push(change.findings(&index));
    }
    for findings in exact {
        selection.items.extend(findings.items);
        selection.notes.extend(findings.notes);
    }
    Ok(())
}

async fn ask(inspector: &Inspector, entry: &Entry, release: &Release) -> IndexAnswer {
    let may_ask = entry.may_be_looked_up() && Reason::outside(entry).is_none();
    let Some(package) = entry.purl.as_ref().filter(|_| may_ask) else { return IndexAnswer::NotAsked };
    match inspector.crate_index_line(package).await.map_err(|error| Failure::of(&error.into())) {
        Ok(line) => Summary::of_index_line(&line, release)
            .map_or_else(|| IndexAnswer::Failed(format!("the entry of {} is malformed", release.name)), IndexAnswer::Listed),
        Err(failure) if failure.is_outage => IndexAnswer::Failed(failure.text),
        Err(_) => IndexAnswer::Absent,
    }
}
