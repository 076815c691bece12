//! Looks up the conclusions about an image, and renders the answers of [`decide_image`] as one decision. The worst answer counts.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::{StreamExt as _, stream};
use quorate_images::contents::{Contents, Oddity, Package};
use quorate_images::{ImageError, Location, Reference};
use quorate_proto::Digest;
use quorate_report::text::count;
use quorate_tally::State;
use quorate_tally::decision::Ground;
use quorate_tally::passage::{Clause, Gap, Tolerance};

use super::Admission;
use super::pull::Pull;
use crate::clock::now;
use crate::decide::{Action, Decision, without_evidence};
use crate::image::{FileDecision, ImageEvidence, ImageRules, PartDecision, decide_image, digests_to_look_up, releases_to_look_up};
use crate::signed::apply_audits;

/// Questions that are asked at the same time.
const AT_ONCE: usize = 16;
/// Reasons that a decision names.
const REASONS_MAX: usize = 3;
/// Unexplained files that it names.
const FILES_MAX: usize = 10;

impl Admission {
    /// The decision where nothing could be found out.
    pub(super) fn undecided(&self, reason: String) -> Decision {
        Decision::new(Action::of(&without_evidence(Gap::NotLookedUp, self.tolerance())), reason)
    }

    /// An image that is refused for its layers may be made so that it is not audited.
    pub(super) fn unread(&self, error: &ImageError) -> Decision {
        match error {
            ImageError::Denied(_) | ImageError::Registry(..) | ImageError::NotFound(_) => self.undecided(error.to_string()),
            _ => Decision::new(Action::Block, error.to_string()),
        }
    }

    pub(super) async fn decide(&self, pull: &Pull, platforms: &[Contents]) -> Decision {
        let mut all = Vec::new();
        let advisories = self.judge.advisories().await.unwrap_or_else(|away| {
            all.push(self.undecided(away.to_string()));
            // A changed file and the policy's own advisories need no server.
            Arc::default()
        });
        let mut signed = BTreeSet::new();
        let mut compared = 0;
        for contents in platforms {
            let contents = &mut contents.clone();
            signed.extend(apply_audits(contents, &pull.image, pull.registry(), &self.policy, &self.audits.cache).await);
            let evidence = self.look_up(&pull.image, contents).await;
            let decisions = decide_image(contents, &evidence, ImageRules::of_admission(&self.policy, &advisories, self.tolerance()));
            for (package, part) in &decisions.packages {
                let decision = self.of_package(package, part);
                if decision.action == Action::Rebuild {
                    (self.rebuild)(&package.package);
                }
                compared += usize::from(part.passage.clause == Clause::Compared);
                all.push(decision);
            }
            for (program, part) in &decisions.programs {
                let decision = of_bytes(program.digest.unwrap_or(contents.digest), part);
                all.push(Decision { reason: format!("{}: {}", program.path, decision.reason), ..decision });
            }
            for (held, part) in &decisions.held {
                let decision = Decision::of(&part.by_policy, &part.passage, &self.rules);
                let name = part.package.as_ref().map_or_else(|| "a file".to_owned(), ToString::to_string);
                all.push(Decision { reason: format!("{name} in {}: {}", held.path, decision.reason), ..decision });
            }
            all.extend(decisions.unread.iter().map(|unread| Decision::new(Action::of(&unread.passage), unread.reason.clone())));
            all.extend(of_files(&decisions.files));
            all.extend(decisions.image.map(|part| of_bytes(contents.digest, &part)));
        }
        let mut decision = worst_of(all, platforms);
        let compared = (compared > 0 && decision.passes()).then(|| format!("{} only compared with the source", count(compared, "package")));
        decision.reason.extend(compared.iter().chain(&signed).flat_map(|note| ["; ", note]));
        decision
    }

    fn tolerance(&self) -> Tolerance<'_> {
        let tolerance = Tolerance::of_gate(&self.rules, now()).with_cooldowns_of(&self.policy);
        if self.is_strict { tolerance.refusing_unexplained() } else { tolerance }
    }

    async fn look_up(&self, image: &Reference, contents: &Contents) -> ImageEvidence {
        let mut evidence = ImageEvidence::default();
        let releases: Vec<_> = contents.packages.iter().map(|package| self.judge.release_with_cooldowns(&package.package)).collect();
        for known in stream::iter(releases).buffered(AT_ONCE).collect::<Vec<_>>().await {
            evidence.add_package(known);
        }
        let digests = stream::iter(digests_to_look_up(contents));
        let digests = digests.map(|digest| async move { (digest, self.judge.bytes_with_cooldowns(digest).await) });
        for (digest, known) in digests.buffered(AT_ONCE).collect::<Vec<_>>().await {
            evidence.add_digest(digest, known);
        }
        let releases = stream::iter(releases_to_look_up(contents).into_iter().cloned().collect::<Vec<_>>());
        let releases = releases.map(|release| async move { (release.clone(), self.judge.release_with_cooldowns(&release).await) });
        for (release, known) in releases.buffered(AT_ONCE).collect::<Vec<_>>().await {
            evidence.add_release(release, known);
        }
        evidence.image = Location::Registry(image.clone()).package(Some(&contents.digest.to_string())).ok();
        evidence
    }

    fn of_package(&self, package: &Package, part: &PartDecision) -> Decision {
        let decision = Decision::of(&part.by_policy, &part.passage, &self.rules);
        let decision = match (&package.published, part.passage.clause) {
            (Err(lack), Clause::Undecided) => Decision::new(decision.action, format!("its files were not compared: {}", lack.reason)),
            _ => decision,
        };
        Decision { reason: format!("{}: {}", package.package, decision.reason), ..decision }
    }
}

/// Renders the decision about an image or program.
fn of_bytes(digest: Digest, part: &PartDecision) -> Decision {
    let action = Action::of(&part.passage);
    if part.by_policy.ground == Ground::NoVerdict && part.passage.clause == Clause::Undecided {
        // Its verdicts were not looked up, and the reason says why.
        return Decision::new(action, part.by_policy.reason.clone());
    }
    let state = part.by_policy.ground.state();
    let name = part.package.as_ref().map_or_else(|| digest.to_string(), |package| package.name().to_owned());
    let reason = format!("{name} is {}: {}", state.map_or("not verified", State::name), part.by_policy.reason);
    Decision { state, ..Decision::new(action, part.passage.explain(&reason)) }
}

/// Renders one decision for each changed file, one for all programs that were not looked up, and one for all unexplained files.
fn of_files(files: &[FileDecision<'_>]) -> Vec<Decision> {
    let mut all = Vec::new();
    let mut not_looked_up = Vec::new();
    let mut unexplained = Vec::new();
    for file in files {
        let Some(action) = file.passage.as_ref().map(Action::of) else { continue };
        let path = &file.finding.path;
        match (&file.finding.oddity, &file.not_looked_up) {
            (oddity @ Oddity::Changed(_), _) => all.push(Decision::new(action, format!("{path} {}", oddity.meaning()))),
            (_, Some(why)) => not_looked_up.push((action, path, why)),
            (_, None) => unexplained.push((action, path)),
        }
    }
    // The files of one group have the same action.
    if let Some((action, first, why)) = not_looked_up.first() {
        let programs = count(not_looked_up.len(), "program");
        all.push(Decision::new(*action, format!("no verdict was looked up for {programs}, such as {first}: {why}")));
    }
    if let Some((action, _)) = unexplained.first() {
        let named: Vec<_> = unexplained.iter().take(FILES_MAX).map(|(_, path)| path.as_str()).collect();
        let files = count(unexplained.len(), "file");
        let remedy = "`quorate scan --image REF --attach` declares your own";
        all.push(Decision::new(*action, format!("no package explains {files} that can run, such as {} ({remedy})", named.join(", "))));
    }
    all
}

/// The worst action, with its first reasons.
fn worst_of(mut all: Vec<Decision>, platforms: &[Contents]) -> Decision {
    let action = all.iter().map(|decision| decision.action).max().unwrap_or(Action::Pass);
    if action == Action::Pass {
        let packages = platforms.iter().map(|contents| contents.packages.len()).sum();
        return Decision::new(action, format!("{}, and no objection", count(packages, "package")));
    }
    all.retain(|decision| decision.action == action);
    all.dedup_by(|one, other| one.reason == other.reason);
    let mut reasons: Vec<_> = all.iter().take(REASONS_MAX).map(|decision| decision.reason.clone()).collect();
    if all.len() > REASONS_MAX {
        reasons.push(format!("and {} more: `quorate scan --image` lists all", all.len() - REASONS_MAX));
    }
    Decision { state: all.first().and_then(|worst| worst.state), ..Decision::new(action, reasons.join("; ")) }
}
