//! Decides whether a file may be published, from a node's finding and the maintainer's checkout. Does no I/O.

use quorate_engine::finding::Finding;
use quorate_engine::pipeline::Place;
use quorate_engine::release::unpublished::Unpublished;
use quorate_proto::account::Conclusion;
use quorate_proto::attested::Standing;
use quorate_proto::result::Outcome;
use quorate_proto::track_record::Weight;

use super::checkout::Checkout;
use super::remedy::{self, Release, Remedy};
use super::version::GeneratedVersion;
use crate::cli::rebuild::{self, DIFFERENT, NOT_ENOUGH_EVIDENCE};

/// The answer about one file.
pub(super) struct Answer {
    pub(super) file: Unpublished,
    /// What a node will find. `None` if the file could not be examined.
    pub(super) finding: Option<Finding>,
    /// The changes that the file needs before it is published.
    pub(super) remedies: Vec<Remedy>,
    /// Further hints, which do not stop it.
    pub(super) advice: Vec<Remedy>,
}

impl Answer {
    pub(super) fn unexamined(file: Unpublished, remedy: Remedy) -> Self {
        Self { file, finding: None, remedies: vec![remedy], advice: Vec::new() }
    }

    pub(super) fn of(
        file: Unpublished,
        place: &Place,
        mut finding: Finding,
        checkout: &Checkout,
        generated: Option<GeneratedVersion>,
    ) -> Self {
        let mut advice = Vec::from_iter(remedy::of_place(place));
        // Provenance comes with the upload, so no unpublished file has any.
        if let Some(account) = finding.account.as_mut().filter(|_| !matches!(place, Place::Taken(_))) {
            advice.extend(account.attested.take_if(|attested| attested.state == Standing::Dropped).map(|_| remedy::provenance()));
        }
        let account = finding.account.as_deref().cloned().unwrap_or_default();
        let (tag, any_tag) = (file.tag_among(&checkout.tags), file.tag_among(&checkout.all_tags));
        // A release that repeats the code of an earlier one is built from that one's tag, which must never be moved.
        let built_tag = finding.source.as_ref().and_then(|source| source.reference.as_deref()?.strip_prefix("refs/tags/"));
        let pushed_tag = built_tag.filter(|&tag| file.tag_among(&[tag.to_owned()]).is_some());
        let generated = generated.filter(|_| !matches!(place, Place::Taken(_)));
        let release = Release {
            finding: &finding,
            account: &account,
            head: &checkout.commit,
            tag,
            any_tag,
            pushed_tag,
            has_generated_version: generated.is_some(),
        };
        let is_verified = rebuild::exit_code(&finding) == 0;
        // Whatever else differs may only follow from the wrong commit or the missing tag.
        let uncommitted = remedy::uncommitted(&checkout.changed).filter(|_| !is_verified);
        let of_commit = of_commit(&release, is_verified);
        let (of_version, nightly) = match generated {
            Some(generated) if generated.is_local || of_commit.is_some() => (Some(generated.remedy), None),
            generated => (None, generated.map(|generated| generated.remedy)),
        };
        if let Some(remedy) = of_version.or(of_commit) {
            // A tag must neither go onto a commit that lacks the release, nor be moved once the release is published.
            let remedy = if matches!(place, Place::Taken(_)) { remedy::of_earlier_release() } else { uncommitted.unwrap_or(remedy) };
            return Self { file, finding: Some(finding), remedies: vec![remedy], advice };
        }
        advice.extend(nightly.or_else(|| is_untagged(&finding).then(|| remedy::untagged(&release))));
        let mut remedies = Vec::from_iter(uncommitted);
        // The match of a downgraded release is withheld, and its departures say why.
        let is_withheld = account.departure() == Some(Weight::Downgraded) && matches!(finding.outcome, Outcome::SourceUnavailable { .. });
        if is_verified {
            advice.extend(account.named_repository.as_deref().map(|named| remedy::other_address(&release, named)));
        } else if !(is_withheld && account.plain_conclusion().admits_a_match()) {
            remedies.extend(remedy::of_conclusion(&release));
        }
        for departure in account.track_record.iter().flat_map(|record| &record.departures) {
            let list = if departure.weight == Weight::Downgraded { &mut remedies } else { &mut advice };
            list.push(remedy::of_departure(&release, departure));
        }
        advice.extend(finding.assists.iter().map(remedy::of_assist));
        remedies.dedup();
        advice.dedup();
        Self { file, finding: Some(finding), remedies, advice }
    }

    /// The code of `rebuild`, but never 0 for a file that needs a change.
    pub(super) fn exit_code(&self) -> u8 {
        match self.finding.as_ref().map(rebuild::exit_code) {
            Some(0) if self.remedies.is_empty() => 0,
            Some(DIFFERENT) => DIFFERENT,
            _ => NOT_ENOUGH_EVIDENCE,
        }
    }
}

/// The remedy if nodes do not find the checkout's commit and tag.
fn of_commit(release: &Release<'_>, is_verified: bool) -> Option<Remedy> {
    let Release { finding, account, .. } = release;
    let conclusion = account.plain_conclusion();
    if conclusion.awaits_commit() {
        let other = account.commit.as_deref().filter(|found| *found != release.head && release.pushed_tag.is_some());
        return other.map(|found| remedy::other_commit(release, found)).or_else(|| remedy::of_conclusion(release).pop());
    }
    let reads_tag = finding.assists.iter().any(|assist| assist.name == "scm-version");
    let is_compared = matches!(conclusion, Conclusion::NoObjection | Conclusion::InertData) && finding.outcome.rebuilt().is_some();
    match finding.source.as_ref().and_then(|source| source.commit.as_deref()).or(account.commit.as_deref()) {
        Some(found) if found != release.head => Some(remedy::other_commit(release, found)),
        Some(_) if is_untagged(finding) && release.tag.is_some() => Some(remedy::unpushed_tag(release)),
        Some(_) if is_untagged(finding) && reads_tag && !is_verified => Some(remedy::untagged(release)),
        None if is_verified || is_compared => Some(remedy::without_commit(release)),
        _ => None,
    }
}

fn is_untagged(finding: &Finding) -> bool {
    finding.source.as_ref().is_some_and(|source| source.commit.is_some() && source.reference.is_none())
}

/// The code of the worst answer: a suspect file counts more than an unverified one.
pub(super) fn exit_code(answers: &[Answer]) -> u8 {
    let has = |code: &u8| answers.iter().any(|answer| answer.exit_code() == *code);
    [DIFFERENT, NOT_ENOUGH_EVIDENCE].into_iter().find(has).unwrap_or(0)
}
