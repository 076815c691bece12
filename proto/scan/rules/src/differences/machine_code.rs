//! Tolerates machine code that differs from its rebuild, because any small difference in the build environment changes machine code.
//!
//! SPEC source-comparison: Control builds.

use quorate_proto::comparison::{Difference, DifferenceClass};
use quorate_proto::result::Outcome;

use super::pairing::Counterparts;
use super::{DifferenceWeight, DifferenceWeights, Rebuild};
use crate::contents::file_kinds::{extension, is_compiled};
use crate::contents::{PackageFile, Role};
use crate::origins::Evidence;

impl DifferenceWeights {
    /// Lowers the severity to at most `Unclear` for each machine code file that the rebuild also compiled.
    ///
    /// Such files count against a release only if a control build reproduces the previous release exactly.
    pub fn spare_machine_code(&mut self, release: Rebuild<'_>, evidence: &Evidence<'_>) {
        let made = Counterparts::of(release.rebuilt, release.published);
        for ((place, _), weight) in &mut self.members {
            if is_compiled_by_the_build(&release.published.members[*place], &made, evidence) {
                *weight = DifferenceWeight::Unclear.min(*weight);
            }
        }
    }
}

/// Returns whether the only code that differs from the rebuild is machine code that the rebuild also compiled.
///
/// The content of inert data and of packaging metadata may differ too.
pub fn differs_only_in_machine_code(outcome: &Outcome, evidence: &Evidence<'_>) -> bool {
    let (Outcome::Different { differences, .. }, Some(rebuilt)) = (outcome, evidence.rebuilt) else { return false };
    let changed = |difference: &Difference| {
        let member = evidence.published.members.iter().find(|member| member.packed.name == difference.member);
        member.filter(|_| difference.class == DifferenceClass::Content)
    };
    let Some(members) = differences.members.iter().map(changed).collect::<Option<Vec<_>>>() else { return false };
    let made = Counterparts::of(rebuilt, evidence.published);
    let code: Vec<_> = members.iter().filter(|member| member.role != Role::Metadata && !member.is_data()).collect();
    let is_whole = usize::try_from(differences.count) == Ok(members.len());
    is_whole && !code.is_empty() && code.iter().all(|member| is_compiled_by_the_build(member, &made, evidence))
}

fn is_compiled_by_the_build<'a>(member: &'a PackageFile, made: &Counterparts<'a>, evidence: &Evidence<'_>) -> bool {
    let is_machine_code = |one: &PackageFile| one.role == Role::Plain && is_compiled(&one.path, one.content());
    // auditwheel copies the build image's libraries into a `*.libs` directory, under names that depend on their content.
    let is_same = |other: &PackageFile| other.key == member.key || extension(member.top()) == "libs";
    is_machine_code(member)
        && made.find(member).is_some_and(|other| is_same(other) && is_machine_code(other) && !evidence.tree.has_content(other))
}
