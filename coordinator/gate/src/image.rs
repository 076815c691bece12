//! Decides about each part of an image, from its contents and the conclusions about them. Pure.
//!
//! `quorate audit --image` and admission look up the conclusions, call [`decide_image`], and only render its answers. Implements
//! `docs/spec/decision.md`, section "Images".

use std::collections::{BTreeMap, BTreeSet};

use quorate_images::contents::{Contents, Finding, Oddity, Package};
use quorate_images::declared::Whose;
use quorate_images::held::{Held, Holding};
use quorate_images::installed::Origin;
use quorate_images::published::PublishedFile;
use quorate_proto::{Digest, Purl};
use quorate_tally::advisories::{Advisories, Notice, Scope};
use quorate_tally::comparisons::ComparisonVerdict;
use quorate_tally::conclusion::Details;
use quorate_tally::cooldown::{CooldownIndex, KnownFiles};
use quorate_tally::decision::{Decision, Ground, Question, decide};
use quorate_tally::passage::{Clause, ComparedCase, FileAge, FileCase, Gap, Passage, Tolerance, decide_passage};
use quorate_tally::{Disposition, Policy, State};

use crate::decide::{without_evidence, without_verdicts};
use crate::judge::{Away, Known};

/// Most different programs and inner archives of an image whose verdicts are looked up.
const PROGRAMS_MAX: usize = 1024;
/// The same for the releases that its archives and programs name.
const RELEASES_MAX: usize = 4096;

/// The policy and the caller's settings.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct ImageRules<'a> {
    policy: &'a Policy,
    advisories: &'a Advisories,
    tolerance: Tolerance<'a>,
    purpose: Purpose,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    Audit,
    Admission,
}

/// The conclusions that a caller has looked up for an image.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct ImageEvidence {
    /// The image's own package URL, for advisories that name it.
    pub image: Option<Purl>,
    /// For each package of the image, in their order: the conclusions about its release.
    pub packages: Vec<Result<Vec<Known>, Away>>,
    /// For each of [`digests_to_look_up`]: the conclusions about the files with these bytes.
    pub digests: BTreeMap<Digest, Result<Vec<Known>, Away>>,
    /// For each of [`releases_to_look_up`]: the conclusions about it.
    pub releases: BTreeMap<Purl, Result<Vec<Known>, Away>>,
    /// The packages that the source lists for these digests, whether or not any result counts under the policy.
    pub listed_as: BTreeMap<Digest, Purl>,
    /// The facts that decide the cooldowns of all these files.
    cooldowns: CooldownIndex,
    /// What source comparisons say about the release of each package, by the package's position.
    compared: BTreeMap<usize, Vec<ComparisonVerdict>>,
}

/// The decisions about an image.
#[derive(Debug)]
#[non_exhaustive]
pub struct ImageDecisions<'c> {
    /// The decision about the image itself. `None` if nothing speaks for or against its digest.
    pub image: Option<PartDecision>,
    /// Whether operators have verified the image, so that its source explains every file.
    pub is_rebuilt: bool,
    /// The decision about each package.
    pub packages: Vec<(&'c Package, PartDecision)>,
    /// The packages that were not compared, that a declaration accounts for, and that nothing speaks against.
    pub declared: Vec<(&'c Package, Whose)>,
    /// The programs of no package that a verdict or an advisory decides about.
    pub programs: Vec<(&'c Finding, PartDecision)>,
    /// The other files that no package explains.
    pub files: Vec<FileDecision<'c>>,
    /// What archives and programs hold, as far as something speaks against it, or its look-up has failed.
    pub held: Vec<(&'c Held, PartDecision)>,
    /// What was not read.
    pub unread: Vec<Unread>,
}

/// A part of an image that was not read or looked up.
#[derive(Debug)]
#[non_exhaustive]
pub struct Unread {
    /// The file and the cause.
    pub reason: String,
    /// Its effect.
    pub passage: Passage,
}

/// The decision about a package, a program, or the image itself.
#[derive(Debug)]
#[non_exhaustive]
pub struct PartDecision {
    /// Its release, if that is known.
    pub package: Option<Purl>,
    /// What the policy says about it.
    pub by_policy: Decision,
    /// Whether it passes, waits or is blocked.
    pub passage: Passage,
}

/// The decision about a file that no package explains, and that has no verdict.
#[derive(Debug)]
#[non_exhaustive]
pub struct FileDecision<'c> {
    /// The file.
    pub finding: &'c Finding,
    /// Whether it passes, waits or is blocked. `None` for an edited setting, and for a file that the image's source or a
    /// declaration explains.
    pub passage: Option<Passage>,
    /// The declaration that accounts for it.
    pub whose: Option<Whose>,
    /// Why the verdicts on this program were not looked up.
    pub not_looked_up: Option<String>,
}

impl ImageEvidence {
    /// Adds the answer about the image's next package.
    pub fn add_package(&mut self, known: Result<KnownFiles, Away>) {
        self.compared.insert(self.packages.len(), known.iter().flat_map(|known| known.compared.clone()).collect());
        let conclusions = known.map(|known| self.keep_cooldowns(known));
        self.packages.push(conclusions);
    }

    /// Adds the answer about one of [`digests_to_look_up`].
    pub fn add_digest(&mut self, digest: Digest, known: Result<KnownFiles, Away>) {
        let conclusions = known.map(|known| self.keep_cooldowns(known));
        self.digests.insert(digest, conclusions);
    }

    /// Adds the answer about one of [`releases_to_look_up`].
    pub fn add_release(&mut self, release: Purl, known: Result<KnownFiles, Away>) {
        let conclusions = known.map(|known| self.keep_cooldowns(known));
        self.releases.insert(release, conclusions);
    }

    fn keep_cooldowns(&mut self, known: KnownFiles) -> Vec<Known> {
        self.cooldowns.merge(known.cooldowns);
        known.conclusions
    }
}

impl PartDecision {
    /// Whether there is evidence against the part, and not just a lack of evidence for it.
    const fn speaks_against(&self) -> bool {
        matches!(self.passage.clause, Clause::Violation | Clause::Held | Clause::Departure)
    }
}

/// The digests whose conclusions [`decide_image`] needs: that of the image, and those of its first programs.
pub fn digests_to_look_up(contents: &Contents) -> BTreeSet<Digest> {
    let mut digests = BTreeSet::new();
    for digest in programs(contents) {
        if digests.len() < PROGRAMS_MAX {
            digests.insert(digest);
        }
    }
    digests.insert(contents.digest);
    digests
}

/// The releases whose conclusions [`decide_image`] needs besides those of the packages: the first ones that files of no package hold.
pub fn releases_to_look_up(contents: &Contents) -> BTreeSet<&Purl> {
    releases(contents).into_iter().take(RELEASES_MAX).collect()
}

fn programs(contents: &Contents) -> impl Iterator<Item = Digest> {
    let archives = contents.held.iter().filter_map(|held| match held.holding {
        Holding::Archive(digest) if !held.is_owned => Some(digest),
        _ => None,
    });
    contents.findings.iter().filter_map(program_digest).chain(archives)
}

fn releases(contents: &Contents) -> BTreeSet<&Purl> {
    let unowned = contents.held.iter().filter(|held| !held.is_owned);
    let named = unowned.filter_map(|held| if let Holding::Release(release) = &held.holding { Some(release) } else { None });
    named.filter(|release| release.kind().is_some()).collect()
}

/// Decides about each part of an image. A part whose conclusions are missing from `evidence` counts as not looked up.
pub fn decide_image<'c>(contents: &'c Contents, evidence: &ImageEvidence, rules: ImageRules<'_>) -> ImageDecisions<'c> {
    let unasked = Away(format!("only the first {PROGRAMS_MAX} programs of an image are looked up"));
    let by_digest = |digest: Digest, fallback: Option<&Purl>| {
        let known = answer(evidence.digests.get(&digest), &unasked);
        rules.of_digest(digest, evidence.listed_as.get(&digest).or(fallback), known, &evidence.cooldowns)
    };
    let image = match by_digest(contents.digest, evidence.image.as_ref()) {
        DigestAnswer::Decided(part) | DigestAnswer::NotLookedUp(part) => Some(part),
        DigestAnswer::Nothing => None,
    };
    let is_rebuilt = image.as_ref().is_some_and(|image| image.passage.clause == Clause::Verified);
    let held = contents.held.iter().filter_map(|held| Some((held, rules.of_held(held, evidence)?))).collect();
    let unread = rules.unread(contents);
    let mut decisions = ImageDecisions {
        image,
        is_rebuilt,
        packages: Vec::new(),
        declared: Vec::new(),
        programs: Vec::new(),
        files: Vec::new(),
        held,
        unread,
    };
    for (number, package) in contents.packages.iter().enumerate() {
        let known = answer(evidence.packages.get(number), &unasked);
        let compared = evidence.compared.get(&number).map_or(&[][..], Vec::as_slice);
        let part = rules.of_package(package, known, &evidence.cooldowns, compared);
        match contents.declared.packages.get(&number).filter(|_| known.is_ok() && !part.speaks_against()) {
            Some(whose) => decisions.declared.push((package, *whose)),
            None => decisions.packages.push((package, part)),
        }
    }
    for finding in &contents.findings {
        let whose = contents.declared.files.get(&finding.path).copied();
        let passage = if is_rebuilt || whose.is_some() { None } else { rules.of_oddity(&finding.oddity) };
        match program_digest(finding).map_or(DigestAnswer::Nothing, |digest| by_digest(digest, None)) {
            DigestAnswer::Decided(part) if whose.is_none() || part.speaks_against() => decisions.programs.push((finding, part)),
            DigestAnswer::Decided(_) | DigestAnswer::Nothing => {
                decisions.files.push(FileDecision { finding, passage, whose, not_looked_up: None });
            }
            // The program may be suspect, which the image's source would not excuse. It is also unexplained, so the worse answer counts.
            DigestAnswer::NotLookedUp(part) => {
                let worse = passage.filter(|unexplained| unexplained.permission > part.passage.permission).unwrap_or(part.passage);
                decisions.files.push(FileDecision {
                    finding,
                    passage: Some(worse),
                    whose: None,
                    not_looked_up: Some(part.by_policy.reason),
                });
            }
        }
    }
    decisions
}

/// The digest of a file that may have been published by itself.
fn program_digest(finding: &Finding) -> Option<Digest> {
    finding.digest.filter(|_| finding.is_program && finding.oddity == Oddity::Unowned)
}

fn answer<'a>(looked_up: Option<&'a Result<Vec<Known>, Away>>, unasked: &'a Away) -> Result<&'a [Known], &'a Away> {
    looked_up.map_or(Err(unasked), Result::as_deref)
}

/// The answer about an image or program that is known only by its digest.
enum DigestAnswer {
    /// A verdict or an advisory decides.
    Decided(PartDecision),
    /// No advisory names it, and its verdicts were not looked up.
    NotLookedUp(PartDecision),
    /// Nothing speaks for or against it.
    Nothing,
}

impl<'a> ImageRules<'a> {
    /// The rules of `quorate audit --image`.
    pub const fn of_audit(policy: &'a Policy, advisories: &'a Advisories, tolerance: Tolerance<'a>) -> Self {
        Self { policy, advisories, tolerance, purpose: Purpose::Audit }
    }

    /// The rules of admission.
    pub(crate) const fn of_admission(policy: &'a Policy, advisories: &'a Advisories, tolerance: Tolerance<'a>) -> Self {
        Self { policy, advisories, tolerance, purpose: Purpose::Admission }
    }

    /// The decision about something within a file. `None` if nothing speaks against it: the file itself has its own decision.
    fn of_held(self, held: &Held, evidence: &ImageEvidence) -> Option<PartDecision> {
        // What was not asked for has only its advisories. `unread` tells of a limit.
        let asked =
            |looked_up: Option<&'_ Result<Vec<Known>, Away>>| looked_up.filter(|_| !held.is_owned).cloned().unwrap_or(Ok(Vec::new()));
        let part = match &held.holding {
            Holding::Archive(digest) => {
                let known = asked(evidence.digests.get(digest));
                match self.of_digest(*digest, evidence.listed_as.get(digest), known.as_deref(), &evidence.cooldowns) {
                    DigestAnswer::Decided(part) => part,
                    DigestAnswer::NotLookedUp(part) => return Some(part),
                    DigestAnswer::Nothing => return None,
                }
            }
            Holding::Release(release) => {
                let known = asked(evidence.releases.get(release));
                let (by_policy, gap) = match &known {
                    Ok(known) => (self.of_release(release, known), Gap::NotCompared),
                    Err(away) => {
                        (self.without_verdicts(Question { package: Some(release), file: None, digest: None }, away), Gap::NotLookedUp)
                    }
                };
                let cooldown = evidence.cooldowns.of_files(known.iter().flatten());
                let case = FileCase::of(&by_policy, FileAge::NotConsidered).with_gap(Some(gap)).in_package(release);
                let passage = decide_passage(case.with_cooldown(cooldown.as_ref()), self.tolerance);
                let part = PartDecision { package: Some(release.clone()), passage, by_policy };
                if known.is_err() {
                    return Some(part);
                }
                part
            }
            Holding::NamelessJar | Holding::ForeignDatabase | Holding::NotRead(_) => return None,
        };
        part.speaks_against().then_some(part)
    }

    fn unread(self, contents: &Contents) -> Vec<Unread> {
        let with = |gap, reason| Unread { reason, passage: without_evidence(gap, self.tolerance) };
        let mut all = Vec::new();
        for held in contents.held.iter().filter(|held| !held.is_owned) {
            // The files of such packages are unexplained in any case, and admission has a setting for those.
            let is_soft = held.holding == Holding::ForeignDatabase && self.purpose == Purpose::Admission;
            all.extend(held.unread().map(|reason| with(if is_soft { Gap::Unexplained } else { Gap::NotRead }, reason)));
        }
        let advised = self.advised_artifacts();
        for jar in contents.held.iter().filter(|held| held.holding == Holding::NamelessJar && !advised.is_empty()) {
            let suspicion = jar.artifacts().into_iter().find_map(|(artifact, version)| {
                advised
                    .get(artifact)?
                    .iter()
                    .find_map(|(name, id)| self.may_be_advised(name, version).then(|| format!("{name} of advisory {id}")))
            });
            all.extend(suspicion.map(|what| with(Gap::NotRead, format!("{}: the jar names no group, and may be {what}", jar.path))));
        }
        let counted = [
            (programs(contents).collect::<BTreeSet<_>>().len(), PROGRAMS_MAX, "programs"),
            (releases(contents).len(), RELEASES_MAX, "releases"),
        ];
        for (count, limit, what) in counted.into_iter().filter(|(count, limit, _)| count > limit) {
            all.push(with(Gap::NotRead, format!("its files of no package hold {count} {what}, and only {limit} are looked up")));
        }
        all
    }

    /// The Maven packages that advisories name, each as `GROUP/ARTIFACT` with the advisory's id, by their artifacts.
    fn advised_artifacts(self) -> BTreeMap<String, Vec<(String, String)>> {
        let of_policy: Vec<_> = self.policy.all_advisories().iter().filter_map(Notice::of_policy).collect();
        let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for notice in of_policy.iter().chain(self.advisories.signed()) {
            let Scope::Package(pattern) = &notice.scope else { continue };
            let name = pattern.as_str().strip_prefix("pkg:maven/").and_then(|rest| rest.split(['@', '?']).next()).unwrap_or_default();
            if let Some((_, artifact)) = name.split_once('/') {
                all.entry(artifact.to_owned()).or_default().push((name.to_owned(), notice.id.clone()));
            }
        }
        all
    }

    /// Whether an advisory holds for this version of a Maven package that one names. Without a version, it may.
    fn may_be_advised(self, name: &str, version: Option<&str>) -> bool {
        let is_advised = |release: Purl| {
            !self.advisories.against(self.policy, Question { package: Some(&release), file: None, digest: None }).is_empty()
        };
        version.is_none() || Purl::of("maven", name, version).is_ok_and(is_advised)
    }

    fn of_package(
        self,
        package: &Package,
        known: Result<&[Known], &Away>,
        cooldowns: &CooldownIndex,
        compared: &[ComparisonVerdict],
    ) -> PartDecision {
        let release = &package.package;
        let published = package.published.as_ref().ok();
        let question =
            Question { package: Some(release), file: published.map(|file| &file.name), digest: published.map(|file| file.digest) };
        let (by_policy, age, gap) = match (known, published) {
            (Err(away), _) => (self.without_verdicts(question, away), FileAge::NotConsidered, Some(Gap::NotLookedUp)),
            (Ok(known), None) => (self.of_release(release, known), FileAge::NotConsidered, Some(Gap::NotCompared)),
            (Ok(known), Some(file)) => (self.of_published(question, known), self.age_of(file, known), None),
        };
        // An own project counts as its code would if it were copied into the image.
        let gap = if gap == Some(Gap::NotCompared) && package.origin == Origin::Own { Some(Gap::Unexplained) } else { gap };
        let mut advised = package.namesakes().map(|other| self.decide(Question { package: Some(&other.package), ..question }, &[]));
        let by_policy = advised.find(|other| other.disposition == Disposition::Violated).unwrap_or(by_policy);
        // The verdict may be the one on these bytes under another name.
        let cooldown = cooldowns.of_question(Question { file: None, ..question }, known.unwrap_or_default());
        let case = FileCase::of(&by_policy, age).with_gap(gap).in_package(release).with_cooldown(cooldown.as_ref());
        let compared = ComparedCase::of(question, &by_policy, known.unwrap_or_default(), compared, self.tolerance);
        let passage = decide_passage(case.with_comparisons(compared.as_ref()), self.tolerance);
        PartDecision { package: Some(release.clone()), by_policy: compared.map_or(by_policy, |compared| compared.decision), passage }
    }

    /// Decides about a published file by its name. A verdict on its bytes under another name counts if it is the only one, or blocks.
    fn of_published(self, question: Question<'_>, known: &[Known]) -> Decision {
        let by_name = self.decide(question, known);
        let by_bytes = self.decide(Question { file: None, ..question }, known);
        let only_bytes_block = by_bytes.disposition == Disposition::Violated && by_name.disposition != Disposition::Violated;
        if by_name.ground == Ground::NoVerdict || only_bytes_block { by_bytes } else { by_name }
    }

    /// Decides about a release of which any file may be in the image. The worst one counts.
    fn of_release(self, release: &Purl, known: &[Known]) -> Decision {
        let question = Question { package: Some(release), file: None, digest: None };
        let of_release = self.decide(question, known);
        if of_release.ground == Ground::Advisory {
            return of_release;
        }
        let of_files = known.iter().map(|file| self.decide(Question { digest: Some(file.artifact.digest), ..question }, known));
        // One operator may claim to have seen other bytes. That says nothing about the image.
        let of_files = of_files.filter(|decision| !matches!(decision.ground, Ground::OtherBytes(_)));
        let gravity = |decision: &Decision| {
            let is_compromised = decision.ground.state() == Some(State::Compromised);
            (decision.disposition, is_compromised, decision.details.caveat, decision.details.severity)
        };
        let mut worst = of_files.max_by_key(gravity).unwrap_or(of_release);
        for file in known {
            if worst.disposition != Disposition::Violated && worst.details.adopt_departure(&file.details) {
                worst.reason = format!("{}: {}", file.artifact.slot.file, file.reason);
            }
        }
        worst.details.sources.extend(known.iter().flat_map(|file| &file.details.sources));
        worst
    }

    fn age_of(self, file: &PublishedFile, known: &[Known]) -> FileAge {
        let signed: Option<Vec<_>> = known.iter().filter(|one| one.artifact.digest == file.digest).map(|one| one.published).collect();
        match self.purpose {
            Purpose::Audit => file.published_at.max(signed.into_iter().flatten().max()).into(),
            Purpose::Admission => file.published_at.into(),
        }
    }

    /// Decides about the image or a program. `listed_as` is its package if no conclusion names one.
    fn of_digest(
        self,
        digest: Digest,
        listed_as: Option<&Purl>,
        known: Result<&[Known], &Away>,
        cooldowns: &CooldownIndex,
    ) -> DigestAnswer {
        let slot = known.unwrap_or_default().iter().find(|one| one.artifact.digest == digest).map(|one| &one.artifact.slot);
        let package = slot.map(|slot| &slot.package).or(listed_as);
        let question = Question { package, file: None, digest: Some(digest) };
        let by_policy = match known {
            Err(away) => self.without_verdicts(question, away),
            Ok(known) => {
                // Only its name tells whether a quorum got other bytes.
                let by_name = self.decide(Question { file: slot.map(|slot| &slot.file), ..question }, known);
                if by_name.disposition == Disposition::Violated { by_name } else { self.decide(question, known) }
            }
        };
        let gap = known.is_err().then_some(Gap::NotLookedUp);
        let cooldown = cooldowns.of_question(question, known.unwrap_or_default());
        let case = FileCase::of(&by_policy, FileAge::NotConsidered).with_gap(gap).with_cooldown(cooldown.as_ref());
        let passage = decide_passage(case, self.tolerance);
        let is_undecided = passage.clause == Clause::Undecided;
        let is_shown = self.purpose == Purpose::Audit && by_policy.ground != Ground::NoVerdict;
        let part = PartDecision { package: package.cloned(), by_policy, passage };
        if !is_undecided || is_shown {
            DigestAnswer::Decided(part)
        } else if gap.is_some() {
            DigestAnswer::NotLookedUp(part)
        } else {
            DigestAnswer::Nothing
        }
    }

    /// Decides about a file by what is odd about it. `None` if that is harmless.
    fn of_oddity(self, oddity: &Oddity) -> Option<Passage> {
        match oddity {
            Oddity::Changed(package) => {
                let details = Details::default();
                let case = FileCase::new(Disposition::Violated, &details, FileAge::NotConsidered).in_package(package);
                Some(decide_passage(case, self.tolerance))
            }
            Oddity::Unowned | Oddity::NotChecked => Some(without_evidence(Gap::Unexplained, self.tolerance)),
            Oddity::Configured(_) => None,
        }
    }

    fn decide(self, question: Question<'_>, known: &[Known]) -> Decision {
        decide(question, &self.advisories.against(self.policy, question), known)
    }

    fn without_verdicts(self, question: Question<'_>, away: &Away) -> Decision {
        without_verdicts(question, &self.advisories.against(self.policy, question), away)
    }
}
