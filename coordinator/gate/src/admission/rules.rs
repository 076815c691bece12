//! Decides about the contents of an image. Each package is decided as the gate decides about its file, and the worst decision counts.

use futures::StreamExt as _;
use quorate_images::contents::{Contents, Finding, Oddity, Package};
use quorate_images::{ImageError, Location, Reference};
use quorate_proto::{Digest, Purl};
use quorate_report::text::count;
use quorate_tally::advisories::Advisories;
use quorate_tally::decision::{Question, decide};
use quorate_tally::policy::{Disposition, Unknown};

use super::Admission;
use crate::decide::{Action, Decision, Offer, decide_with};
use crate::gate::now;
use crate::judge::Away;

/// Questions that are asked at the same time.
const AT_ONCE: usize = 16;
/// Most programs of an image that are looked up by their digests.
const PROGRAMS_MAX: usize = 256;
/// Reasons that a decision names.
const REASONS_MAX: usize = 3;

impl Admission {
    /// The decision where nothing could be found out.
    pub(super) fn undecided(&self, reason: String) -> Decision {
        Decision::new(if self.rules.unknown == Unknown::Warn { Action::Warn } else { Action::Hold }, reason)
    }

    /// An image that is refused for its layers may be made so that it is not audited.
    pub(super) fn unread(&self, error: &ImageError) -> Decision {
        match error {
            ImageError::Denied(_) | ImageError::Registry(..) | ImageError::NotFound(_) => self.undecided(error.to_string()),
            _ => Decision::new(Action::Block, error.to_string()),
        }
    }

    pub(super) async fn decide(&self, image: &Reference, platforms: &[Contents]) -> Decision {
        let advisories = match self.judge.advisories().await {
            Ok(advisories) => Ok(advisories),
            Err(away) => Err(self.undecided(away.to_string())),
        };
        // A changed file and the policy's own advisories need no server.
        let (advisories, mut all) = advisories.map_or_else(|away| (std::sync::Arc::default(), vec![away]), |known| (known, Vec::new()));
        for contents in platforms {
            let package = Location::Registry(image.clone()).package(Some(&contents.digest.to_string())).ok();
            let own = self
                .of_bytes(package.as_ref(), contents.digest, &advisories)
                .await
                .unwrap_or_else(|away| Some(self.undecided(away.to_string())));
            let is_rebuilt = own.as_ref().is_some_and(|decision| decision.action == Action::Pass);
            let packages: Vec<_> = contents.packages.iter().map(|package| self.of_package(package, &advisories)).collect();
            all.extend(futures::stream::iter(packages).buffered(AT_ONCE).collect::<Vec<_>>().await);
            all.extend(self.of_files(&contents.findings, is_rebuilt, &advisories).await.into_iter().chain(own));
        }
        let action = all.iter().map(|decision| decision.action).max().unwrap_or(Action::Pass);
        all.retain(|decision| decision.action == action && action != Action::Pass);
        all.dedup_by(|one, other| one.reason == other.reason);
        let more = all
            .len()
            .checked_sub(REASONS_MAX)
            .filter(|more| *more > 0)
            .map(|more| format!("and {more} more: `quorate audit --image` lists all"));
        let reasons: Vec<_> = all.iter().take(REASONS_MAX).map(|decision| decision.reason.clone()).chain(more).collect();
        let packages = count(platforms.iter().map(|contents| contents.packages.len()).sum(), "package");
        let reason = if reasons.is_empty() { format!("{packages}, and no objection") } else { reasons.join("; ") };
        Decision { state: all.first().and_then(|worst| worst.state), ..Decision::new(action, reason) }
    }

    async fn of_package(&self, Package { package, published, .. }: &Package, advisories: &Advisories) -> Decision {
        let file = published.as_ref().ok();
        let name = file.map_or_else(|| "unknown".parse().expect("a file name"), |file| file.name.clone());
        let offer = Offer {
            package: package.clone(),
            file: name,
            digest: file.map(|file| file.digest),
            published: file.and_then(|file| file.published_at),
        };
        let question = Question { file: file.map(|file| &file.name), ..offer.question() };
        let known = self.judge.release(package).await;
        let decision = decide_with(&self.rules, &offer, &advisories.against(&self.policy, question), known.as_deref(), now());
        let decision = match published {
            // A verdict on the release says nothing good about files that were not compared with it.
            Err(lack) if decision.action != Action::Block && self.rules.exception_for(package, now()).is_none() => {
                let unknown = self.undecided(format!("its files were not compared: {}", lack.reason));
                Decision { action: if self.rules.wait_days == 0 && decision.passes() { Action::Warn } else { unknown.action }, ..unknown }
            }
            _ => decision,
        };
        if decision.action == Action::Rebuild {
            (self.rebuild)(package);
        }
        Decision { reason: format!("{package}: {}", decision.reason), ..decision }
    }

    /// Decides about an image or program by its digest. `None` if nothing speaks for or against it.
    async fn of_bytes(&self, package: Option<&Purl>, digest: Digest, advisories: &Advisories) -> Result<Option<Decision>, Away> {
        let known = self.judge.bytes(digest).await;
        let package = known.iter().flatten().next().map(|first| &first.artifact.slot.package).or(package);
        let question = Question { package, file: None, digest: Some(digest) };
        let against = advisories.against(&self.policy, question);
        let decided = decide(question, &against, if against.is_empty() { known.as_deref().map_err(Away::clone)? } else { &[] });
        let action = match decided.disposition {
            Disposition::Violated => Action::Block,
            Disposition::Met if decided.details.caveat.is_none() => Action::Pass,
            _ if decided.details.may_pass_as_unknown() => return Ok(None),
            _ => Action::Hold,
        };
        let (state, name) = (decided.ground.state(), package.map_or_else(|| digest.to_string(), |package| package.name().to_owned()));
        let reason = format!("{name} is {}: {}", state.map_or("not verified", |state| state.name()), decided.reason);
        Ok(Some(Decision { state, ..Decision::new(action, reason) }))
    }

    /// `is_rebuilt`: whether operators have reproduced the image, so that its source explains every file.
    async fn of_files(&self, findings: &[Finding], is_rebuilt: bool, advisories: &Advisories) -> Vec<Decision> {
        let (mut all, mut unexplained, mut asked) = (Vec::new(), Vec::new(), 0);
        for Finding { path, digest, is_program, oddity } in findings {
            asked += usize::from(*is_program);
            let known = match digest.filter(|_| *is_program && asked <= PROGRAMS_MAX) {
                Some(digest) => self.of_bytes(None, digest, advisories).await.ok().flatten(),
                None => None,
            };
            match (oddity, known) {
                (Oddity::Unowned, Some(decision)) => all.push(Decision { reason: format!("{path}: {}", decision.reason), ..decision }),
                (Oddity::Changed(package), _) if !is_rebuilt && self.rules.exception_for(package, now()).is_none() => {
                    all.push(Decision::new(Action::Block, format!("{path} {}", oddity.meaning())));
                }
                (Oddity::Unowned | Oddity::NotChecked, _) if !is_rebuilt => unexplained.push(path),
                _ => {}
            }
        }
        all.extend(unexplained.first().map(|first| {
            let reason = format!("no package explains {} that can run, such as {first}", count(unexplained.len(), "file"));
            Decision::new(if self.is_strict { Action::Hold } else { Action::Warn }, reason)
        }));
        all
    }
}
