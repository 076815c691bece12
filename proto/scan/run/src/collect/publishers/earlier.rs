//! Keeps a publisher's earlier files for as long as they have findings that its current file has lost.
//!
//! A publisher's job starts over if its host has lost the file, so a host could otherwise erase a finding by failing once.

use std::io;

use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::verified::VerifiedStatement;
use quorate_publishers::{Publication, Run, is_finding};
use quorate_registries::cache::memory::MemoryFolder;
use quorate_tally::word::Word;

use crate::clock::now;

/// The most earlier files that are kept for one publisher. The oldest ones stay.
const FILES_MAX: usize = 4;
/// Separates the stored files, none of which contains this byte.
const SEPARATOR: u8 = 0;

/// Returns the findings that `current` has lost, and updates the stored files. `replaced` is the file that `current` has just replaced.
pub(super) fn lost_findings(
    memory: &MemoryFolder,
    name: &str,
    replaced: Option<&[u8]>,
    current: &Publication,
) -> io::Result<Vec<VerifiedStatement>> {
    let name = format!("{name}-earlier");
    let stored = memory.read(&name)?.unwrap_or_default();
    let is_lost = |result: &&VerifiedStatement| is_finding(result.result()) && !is_answered(result, current);
    let mut findings = Vec::new();
    let mut kept = Vec::new();
    for bytes in stored.split(|byte| *byte == SEPARATOR).chain(replaced) {
        let Ok(earlier) = Publication::verify(bytes, current.operator(), None, now()) else { continue };
        let before = findings.len();
        findings.extend(earlier.results().filter(is_lost).cloned());
        if findings.len() > before && kept.len() < FILES_MAX {
            kept.push(bytes);
        }
    }
    let kept = kept.join(&SEPARATOR);
    if kept != stored {
        memory.write(&name, &kept)?;
    }
    Ok(findings)
}

/// Returns whether a file retracts a finding, repeats it, or has a later result that may replace it. A failed build may not.
fn is_answered(finding: &VerifiedStatement, current: &Publication) -> bool {
    let word = |statement: &VerifiedStatement| {
        let result = statement.result();
        Word::with_account(statement.artifact(), &result.outcome, &result.assists, result.account.as_deref())
    };
    let answers = |other: &VerifiedStatement| {
        other.artifact() == finding.artifact()
            && other.result().finished_at >= finding.result().finished_at
            && (word(other) == word(finding) || word(other).replaces(word(finding)))
    };
    let retracts = |declared: &VerifiedDeclaration| matches!(declared.declaration(), Declaration::Retraction(retraction) if retraction.statement == finding.digest());
    current.retractions().iter().any(retracts) || current.runs().iter().flat_map(Run::results).any(answers)
}
