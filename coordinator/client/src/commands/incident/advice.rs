//! What is left to do about files that are cleared, and that an advisory still blocks.

use quorate_proto::declaration::Declaration;
use quorate_report::text::count;
use quorate_tally::advisories::{Advisories, Notice};
use quorate_tally::decision::Question;
use quorate_tally::{Policy, State};

use super::standing::{Decision, Standing};
use crate::commands::affected::list::List;
use crate::log::declarations::{LoggedDeclaration, taken_back};

/// Files that get a note of their own.
const SHOWN_MAX: usize = 10;

/// Notes with the command that ends each advisory.
pub(super) fn on_cleared(list: &List, decisions: &[Decision], said: &[LoggedDeclaration], policy: &Policy) -> Vec<String> {
    let retracted = taken_back(said.iter().map(|said| &said.declared));
    let heard =
        || said.iter().map(|said| &said.declared).filter(|one| !retracted.contains(&one.digest()) && policy.hears(one.declaration()));
    let all = list
        .artifacts
        .iter()
        .zip(decisions)
        .filter(|(it, decision)| decision.standing == Standing::Cleared && it.state == State::Compromised);
    let blocked: Vec<_> = all.map(|(affected, _)| &affected.artifact).collect();
    let signed = Advisories::among(policy, heard());
    let mut notes = Vec::new();
    for artifact in blocked.iter().take(SHOWN_MAX) {
        let question = Question { package: Some(&artifact.slot.package), file: None, digest: Some(artifact.digest) };
        for notice in signed.against(policy, question) {
            let is_it =
                |said: &Declaration| matches!(said, Declaration::Advisory(it) if Notice::under(policy, it).as_ref() == Some(&notice));
            let remedy = heard().find(|one| is_it(one.declaration())).map_or_else(
                || "remove its `[[advisory]]` from your policy".to_owned(),
                |one| {
                    let (name, statement) = (policy.name_of_signer(&one.signer()), one.digest());
                    format!(
                        "{name} ends that with `quorate incident declare retraction --statement {statement} --reason cleared --key FILE`"
                    )
                },
            );
            notes.push(format!("{} is cleared, but advisory {} still blocks it: {remedy}", artifact.slot.file, notice.id));
        }
    }
    let more = blocked.len().saturating_sub(SHOWN_MAX);
    notes.extend((more > 0).then(|| {
        format!(
            "advisories still block {} that are cleared: `quorate incident declare retraction --id ID` ends a whole one",
            count(more, "further file")
        )
    }));
    notes
}
