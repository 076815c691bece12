//! Answers questions about published files under one policy, from any source of evidence.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use quorate_lockfile::release::Releases;
use quorate_proto::bundle::Bundle;
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::result::RebuildResult;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Digest, PackageType, Purl};
use quorate_tally::advisories::Advisories;
use quorate_tally::comparisons::ComparisonVerdict;
use quorate_tally::cooldown::{CooldownIndex, KnownFiles};
use quorate_tally::decision::{Decision, Ground, Question, decide};
use quorate_tally::file_comparisons::FileComparisons;
use quorate_tally::pack::{Conclusion, PACK_BYTES_MAX};
use quorate_tally::passage::{FileCase, Tolerance, decide_passage};
use quorate_tally::{Pack, Policy, State};

use crate::assess::{Assessment, Gathered, Times, assess_bundle};
use crate::error::Error;
use crate::file::{read_bundle, read_file};
use crate::lookup::{Listing, Lookup, LookupAnswer};
use crate::published::spellings;
use crate::results::Results;
use crate::server::Server;
use crate::session::Session;
use crate::threads::on_thread;
use crate::trust::Trust;

/// Seconds after which users are told how old a pack is.
const PACK_IS_OLD: i64 = 24 * 60 * 60;

/// Most files that a coordinator lists of one package.
const LISTED_MAX: usize = 500;

/// The most files whose rebuild attestations [`Verifier::look_up`] fetches at the same time.
const FILES_AT_ONCE: usize = 16;

/// A policy and a source of evidence.
///
/// Threads can share a verifier, and a service can keep it: each question reads the clock, and asks a server again. Files are read once.
#[derive(Debug)]
pub struct Verifier {
    trust: Arc<Trust>,
    source: Source,
}

#[derive(Debug)]
enum Source {
    Server(Session),
    Pack(Box<Pack>),
    Bundle(Bundle),
    Results(Results),
}

impl Verifier {
    /// Fetches the evidence from a coordinator, and verifies it for each question. Questions need a Tokio runtime.
    pub fn from_server(trust: impl Into<Arc<Trust>>, server: Server) -> Self {
        let trust = trust.into();
        Self { source: Source::Server(Session::new(Arc::clone(&trust), server, now())), trust }
    }

    /// Takes the verdicts from a file of `quorate pack`. It must be made under this policy, by a signer that the policy lists.
    pub fn from_pack(trust: impl Into<Arc<Trust>>, path: impl AsRef<Path>) -> Result<Self, Error> {
        let (trust, path) = (trust.into(), path.as_ref());
        let pack = Pack::open(read_file(path, PACK_BYTES_MAX)?, &trust.policy).map_err(|source| Error::Pack(path.to_owned(), source))?;
        Ok(Self { source: Source::Pack(Box::new(pack)), trust })
    }

    /// Takes the evidence about one artifact from a file of `quorate bundle`.
    pub fn from_bundle(trust: impl Into<Arc<Trust>>, path: impl AsRef<Path>) -> Result<Self, Error> {
        Ok(Self { source: Source::Bundle(read_bundle(path.as_ref())?), trust: trust.into() })
    }

    /// Takes signed results from feeds, or from files of `quorate-node audit`. They cannot meet a policy that names a log.
    pub fn from_results(trust: impl Into<Arc<Trust>>, paths: &[impl AsRef<Path>]) -> Result<Self, Error> {
        let trust = trust.into();
        Ok(Self { source: Source::Results(Results::open(paths, &trust, now().clock)?), trust })
    }

    /// Decides whether a file meets the policy, by the advisories and the evidence about its release.
    pub async fn decide(&self, artifact: &ArtifactId) -> Result<Decision, Error> {
        let ArtifactId { slot, digest } = artifact;
        let question = Question { package: Some(&slot.package), file: Some(&slot.file), digest: Some(*digest) };
        let advisories = self.advisories().await?;
        let KnownFiles { conclusions: known, cooldowns, .. } = self.known_release(&slot.package).await?;
        let own = || known.iter().filter(|file| file.artifact.digest == *digest);
        // The caller may have left out the version, or a part of it. An advisory names the release as it was published.
        let published = own().map(|file| &file.artifact.slot.package);
        let against = |package| advisories.against(self.policy(), Question { package: Some(package), ..question });
        let against = [&slot.package].into_iter().chain(published).map(against).find(|found| !found.is_empty());
        let mut decision = decide(question, &against.unwrap_or_default(), &known);
        if let (Source::Bundle(bundle), Ground::NoVerdict) = (&self.source, &decision.ground)
            && bundle.artifact != *artifact
        {
            decision.reason = format!("the bundle is about another file: {}", bundle.artifact.slot.file);
        }
        let age = own().filter_map(|file| file.published).max().into();
        let cooldown = cooldowns.of_question(question, &known);
        let rules = self.policy().gate();
        let tolerance = Tolerance::of_check(&rules, now().as_of).with_cooldowns_of(self.policy());
        let passage = decide_passage(FileCase::of(&decision, age).with_cooldown(cooldown.as_ref()), tolerance);
        Ok(Decision { disposition: passage.disposition(), reason: passage.explain(&decision.reason), ..decision })
    }

    /// The policy that decides.
    pub fn policy(&self) -> &Policy {
        &self.trust.policy
    }

    /// When the pack was made, if the source is one.
    pub fn packed_at(&self) -> Option<quorate_proto::Timestamp> {
        if let Source::Pack(pack) = &self.source { Some(pack.imprint().signed_at) } else { None }
    }

    /// Warnings about the source, such as the age of a pack.
    pub fn notes(&self) -> Vec<String> {
        match &self.source {
            Source::Server(_) | Source::Bundle(_) => Vec::new(),
            Source::Pack(pack) => {
                let age = now().clock.unix_seconds() - pack.imprint().signed_at.unix_seconds();
                let is_old = age > PACK_IS_OLD;
                let old = is_old.then(|| format!("the pack is {} days old, and has no newer verdicts", age / PACK_IS_OLD));
                let is_lacking = pack.advisories().is_none() && Advisories::can_be_signed(self.policy());
                let lacking = "a pack of version 1 lacks the log's advisories about files that nobody rebuilt: make a new one";
                let partial = "the pack has only some verdicts of its log, so a file that it does not know may be a suspect one";
                old.into_iter().chain(is_lacking.then(|| lacking.to_owned())).chain(pack.is_partial().then(|| partial.to_owned())).collect()
            }
            Source::Results(results) => results.notes.clone(),
        }
    }
}

/// The steps of a decision, for callers that cache them or know less about a file. A conclusion alone is not a decision: pass it to
/// [`decide`] with the advisories.
impl Verifier {
    /// The signed advisories in force.
    pub async fn advisories(&self) -> Result<Arc<Advisories>, Error> {
        Ok(match &self.source {
            Source::Server(session) => session.logged.current(&session.server, self.policy()).await?,
            Source::Pack(pack) => pack.advisories().unwrap_or_default(),
            Source::Bundle(bundle) => {
                let evidence = assess_bundle(&self.trust, bundle, now()).evidence;
                Arc::new(Advisories::among(self.policy(), evidence.declarations().iter().map(AsRef::as_ref)))
            }
            Source::Results(_) => Arc::default(),
        })
    }

    /// The conclusions about all known files of a release.
    pub async fn conclusions(&self, release: &Purl) -> Result<Vec<Conclusion>, Error> {
        Ok(self.known_release(release).await?.conclusions)
    }

    /// The conclusion about a file. `None`: nobody in the policy has said anything about it.
    pub async fn conclusion(&self, artifact: ArtifactId) -> Result<Option<Conclusion>, Error> {
        Ok(self.known_file(artifact).await?.known.conclusions.pop())
    }

    /// Returns the conclusions about all known files of a release, with the facts that decide their cooldowns.
    pub async fn known_release(&self, release: &Purl) -> Result<KnownFiles, Error> {
        // Names of Debian files leave out the epoch of a version.
        let package = if release.kind() == Some(PackageType::Deb) { &release.without_version() } else { release };
        let releases = Releases::from(release);
        let mut files = self.files_of(package).await?;
        files.retain(|artifact| releases.include(&artifact.slot.package));
        self.known_files(files).await
    }

    /// Answers as [`Self::known_release`] does, and adds the release's source comparisons if the policy accepts them. The gate decides by
    /// this answer.
    pub async fn known_release_with_comparisons(&self, release: &Purl) -> Result<KnownFiles, Error> {
        let (mut known, compared) = futures::future::try_join(self.known_release(release), self.accepted_comparisons(release)).await?;
        known.compared = compared.into_iter().filter(|file| file.artifact.slot.is_of(release)).collect();
        Ok(known)
    }

    /// Returns what source comparisons say about a release in any registry. Asks nobody unless the policy accepts comparisons.
    pub async fn accepted_comparisons(&self, release: &Purl) -> Result<Vec<ComparisonVerdict>, Error> {
        if !self.policy().accepts_comparisons() || release.version().is_none() {
            return Ok(Vec::new());
        }
        let answers = self.comparisons_in_any_registry(std::slice::from_ref(release)).await?;
        Ok(answers.into_iter().flatten().map(|file| file.verdict).collect())
    }

    /// Returns the conclusions about these files, with the facts that decide their cooldowns. A file is left out if nobody in the policy
    /// has said anything about it.
    pub async fn known_files(&self, files: Vec<ArtifactId>) -> Result<KnownFiles, Error> {
        let mut known = KnownFiles::default();
        for artifact in files {
            known.merge(self.known_file(artifact).await?.known);
        }
        Ok(known)
    }

    async fn known_file(&self, artifact: ArtifactId) -> Result<RebuiltFile, Error> {
        let of_facts = |conclusion: Conclusion, facts| {
            let cooldowns = CooldownIndex::from(vec![(conclusion.artifact.clone(), facts)]);
            RebuiltFile { known: KnownFiles::new(vec![conclusion], cooldowns), approved: Vec::new() }
        };
        let known = match &self.source {
            Source::Server(session) => {
                let session = session.at(now());
                let gathered = session.gather(&artifact).await?;
                of_assessment(on_thread(move || session.assess_gathered(artifact, &gathered)).await)
            }
            Source::Bundle(bundle) if bundle.artifact == artifact => of_assessment(assess_bundle(&self.trust, bundle, now())),
            Source::Pack(pack) => pack.verdict_on(&artifact)?.zip(pack.cooldown_of(&artifact)?).map(|(file, facts)| of_facts(file, facts)),
            Source::Results(results) if results.files.contains(&artifact) => {
                let (conclusion, facts) = results.judge(&self.trust, &artifact, now().as_of);
                Some(of_facts(conclusion, facts))
            }
            Source::Bundle(_) | Source::Results(_) => None,
        };
        Ok(known.unwrap_or_default())
    }

    /// The repositories and commits that operators name for a file, as `ADDRESS@COMMIT`. Only a server and a bundle have them.
    pub async fn commits(&self, artifact: ArtifactId) -> Result<BTreeSet<String>, Error> {
        let assessment = match &self.source {
            Source::Server(session) => session.at(now()).assess(artifact.clone()).await?,
            Source::Bundle(bundle) => assess_bundle(&self.trust, bundle, now()),
            Source::Pack(_) | Source::Results(_) => return Ok(BTreeSet::new()),
        };
        let results = assessment.evidence.statements().iter().filter(|one| *one.artifact() == artifact).map(VerifiedStatement::result);
        let named = |result: &RebuildResult| {
            let built = result.source.as_ref().and_then(|source| Some((&source.uri, source.commit.as_ref()?)));
            let (address, commit) =
                built.or_else(|| result.account.as_ref().and_then(|it| it.repository.as_ref().zip(it.commit.as_ref())))?;
            Some(format!("{address}@{commit}"))
        };
        Ok(results.filter_map(named).collect())
    }

    /// The files of a release that the source lists.
    pub async fn files_of(&self, release: &Purl) -> Result<Vec<ArtifactId>, Error> {
        Ok(match &self.source {
            Source::Server(session) => session.listed(release).await?.unwrap_or_default().artifacts,
            Source::Pack(pack) => pack.files_of(release)?.into_iter().map(|file| file.artifact).collect(),
            Source::Bundle(Bundle { artifact, .. }) => Vec::from_iter(artifact.slot.is_of(release).then(|| artifact.clone())),
            Source::Results(results) => results.files.iter().filter(|file| file.slot.is_of(release)).cloned().collect(),
        })
    }

    /// The files of a release, also if the registry spells its version otherwise: for pip, `1.0` is `1.0.0`.
    pub async fn files_meant_by(&self, release: &Purl) -> Result<Vec<ArtifactId>, Error> {
        let files = self.files_of(release).await?;
        let has_spellings = matches!(release.kind(), Some(PackageType::Pypi | PackageType::Deb | PackageType::Cargo));
        let Some(version) = release.version().filter(|_| files.is_empty() && has_spellings) else { return Ok(files) };
        let mut files = self.files_of(&release.without_version()).await?;
        // A coordinator cuts a long list, so the usual spellings are asked for by themselves.
        let is_cut = files.len() >= LISTED_MAX;
        files.retain(|file| file.slot.package.is_same_release(release));
        let short = version.trim_end_matches(".0");
        for spelling in [short.to_owned(), format!("{short}.0"), format!("{short}.0.0")] {
            let other = Releases::from(release).release(&spelling).ok().filter(|other| other.is_same_release(release));
            if let Some(other) = other.filter(|_| is_cut && files.is_empty()) {
                files = self.files_of(&other).await?;
            }
        }
        Ok(files)
    }

    /// The releases that a Go module in lower case may stand for: those with a known file, or else with an advisory.
    pub async fn spellings(&self, release: &Purl) -> Result<BTreeSet<Purl>, Error> {
        let files = match &self.source {
            Source::Server(session) => session.server.package(release).await?.unwrap_or_default().artifacts,
            Source::Pack(pack) => pack.files_in_any_case(release)?.into_iter().map(|file| file.artifact).collect(),
            Source::Bundle(bundle) => vec![bundle.artifact.clone()],
            Source::Results(results) => results.files.iter().cloned().collect(),
        };
        Ok(spellings(release, &files, &self.advisories().await?.releases_of(self.policy(), release)))
    }

    /// A listed file with these bytes, under whatever name.
    pub async fn file_with(&self, digest: Digest) -> Result<Option<ArtifactId>, Error> {
        Ok(self.files_with(digest).await?.into_iter().next())
    }

    /// The listed files with these bytes, under whatever names.
    pub async fn files_with(&self, digest: Digest) -> Result<Vec<ArtifactId>, Error> {
        let mut files = match &self.source {
            Source::Server(session) => session.server.artifacts(&digest).await?.unwrap_or_default().artifacts,
            Source::Pack(pack) => pack.files_with(digest)?.into_iter().map(|file| file.artifact).collect(),
            Source::Bundle(bundle) => vec![bundle.artifact.clone()],
            Source::Results(results) => results.files.iter().filter(|file| file.digest == digest).cloned().collect(),
        };
        files.retain(|file| file.digest == digest);
        Ok(files)
    }

    /// The listed files of a package with the states that the source claims. They are a hint: nothing was verified.
    pub async fn unverified_states(&self, package: &Purl) -> Result<Vec<(ArtifactId, Option<State>)>, Error> {
        Ok(match &self.source {
            Source::Server(session) => {
                session.server.states(package).await?.into_iter().filter(|(file, _)| file.slot.is_of(package)).collect()
            }
            Source::Pack(pack) => pack.files_of(package)?.into_iter().map(|file| (file.artifact, Some(file.state))).collect(),
            Source::Bundle(_) | Source::Results(_) => self.files_of(package).await?.into_iter().map(|file| (file, None)).collect(),
        })
    }
}

/// Questions about many releases at once.
impl Verifier {
    /// Returns what the policy's operators have signed about each question, in their order: rebuilds and source comparisons.
    ///
    /// Requests to a coordinator are batched, and its answers are verified on all cores. A coordinator of an earlier version, a bundle
    /// and files of results have no comparisons.
    pub async fn look_up(&self, questions: &[Lookup]) -> Result<Vec<LookupAnswer>, Error> {
        let listings = questions.iter().zip(self.listings(questions).await?);
        let completed: Vec<_> = listings.map(|(question, listing)| self.completed(question, listing)).collect();
        let listings: Vec<_> = stream::iter(completed).buffered(FILES_AT_ONCE).try_collect().await?;
        // Several questions may name the same file, which is then assessed once.
        let files: BTreeSet<_> = listings.iter().flat_map(|(rebuilt, _)| rebuilt).collect();
        let assessed: Vec<_> = files.iter().map(|file| self.known_file((*file).clone())).collect();
        let known: Vec<_> = stream::iter(assessed).buffered(FILES_AT_ONCE).try_collect().await?;
        let known: BTreeMap<_, _> = files.into_iter().cloned().zip(known).collect();
        let mut answers = Vec::new();
        for (files, Listing { compared, rejected, .. }) in listings {
            let mut answer = LookupAnswer { compared, rejected, ..LookupAnswer::default() };
            for file in &files {
                known[file].clone().add_to(&mut answer, self.policy());
            }
            answers.push(answer);
        }
        Ok(answers)
    }

    /// Answers from the [kept findings](Server::keeping_findings) alone. Use it if [`Self::look_up`] fails, because a coordinator could
    /// otherwise hide a finding behind an error.
    pub fn kept_findings(&self, question: &Lookup) -> LookupAnswer {
        let Source::Server(session) = &self.source else { return LookupAnswer::default() };
        let Listing { rebuilt, mut compared, .. } = session.at(now()).kept_listing(question);
        compared.retain(|file| question.names(&file.verdict.artifact));
        let mut answer = LookupAnswer { compared, ..LookupAnswer::default() };
        for file in rebuilt.into_iter().flatten() {
            let gathered = Gathered { items: session.server.kept.items_of(&file), ..Gathered::default() };
            of_assessment(session.at(now()).assess_gathered(file, &gathered)).unwrap_or_default().add_to(&mut answer, self.policy());
        }
        answer
    }

    /// Returns the advisories that earlier commands have verified. Use it if [`Self::advisories`] fails.
    pub fn kept_advisories(&self) -> Advisories {
        let Source::Server(session) = &self.source else { return Advisories::default() };
        Advisories::among(self.policy(), &session.server.kept.advisories())
    }

    /// Returns only the source comparisons, for each of these releases. Qualifiers are ignored, so the files may be of any registry.
    pub async fn comparisons_in_any_registry(&self, releases: &[Purl]) -> Result<Vec<Vec<FileComparisons>>, Error> {
        let questions: Vec<_> = releases.iter().cloned().map(Lookup::Release).collect();
        Ok(self.listings(&questions).await?.into_iter().map(|listing| listing.compared).collect())
    }

    /// Returns the signed approvals that the policy accepts. Those from a coordinator come with their retractions.
    pub async fn vouches(&self) -> Result<Vec<Arc<VerifiedDeclaration>>, Error> {
        let is_wanted =
            |said: &Declaration| matches!(said, Declaration::Vouch(_) | Declaration::PackageVouch(_) | Declaration::Retraction(_));
        Ok(match &self.source {
            Source::Server(session) if self.policy().takes_vouches() => {
                session.logged.declarations(&session.server, self.policy(), is_wanted).await?
            }
            Source::Pack(pack) => pack.vouches()?,
            Source::Server(_) | Source::Bundle(_) | Source::Results(_) => Vec::new(),
        })
    }

    async fn listings(&self, questions: &[Lookup]) -> Result<Vec<Listing>, Error> {
        if let Source::Server(session) = &self.source {
            return Ok(session.at(now()).listings(questions).await?);
        }
        let listing = |question: &Lookup| match (&self.source, question) {
            (Source::Pack(pack), Lookup::Release(release)) => {
                Ok(Listing { rebuilt: None, compared: pack.comparisons_in_any_registry(self.policy(), release)?, rejected: 0 })
            }
            _ => Ok(Listing::default()),
        };
        questions.iter().map(listing).collect()
    }

    /// Returns the rebuilt files and the comparisons that a question names.
    async fn completed(&self, question: &Lookup, mut listing: Listing) -> Result<(Vec<ArtifactId>, Listing), Error> {
        listing.compared.retain(|file| question.names(&file.verdict.artifact));
        let rebuilt = match (listing.rebuilt.take(), question) {
            (Some(files), _) => files,
            (None, Lookup::Release(release)) => self.files_of(release).await?,
            (None, Lookup::Digest(digest)) => self.files_with(*digest).await?,
        };
        Ok((rebuilt, listing))
    }
}

/// What the rebuilds say about one file.
#[derive(Clone, Default)]
struct RebuiltFile {
    known: KnownFiles,
    /// The rebuilds whose findings a reviewer has approved, by the digests of their envelopes.
    approved: Vec<Digest>,
}

impl RebuiltFile {
    /// Adds the file to an answer. The approval of a rebuild also ends the flag of the comparison that restates it.
    fn add_to(self, answer: &mut LookupAnswer, policy: &Policy) {
        answer.rebuilt.merge(self.known);
        let compared = std::mem::take(&mut answer.compared).into_iter();
        answer.compared = compared.filter_map(|file| file.without_restated(&self.approved, policy, now().as_of)).collect();
    }
}

fn of_assessment(assessment: Assessment) -> Option<RebuiltFile> {
    let has_weight = assessment.has_weight();
    let Assessment { verdict, conclusion, evidence, .. } = assessment;
    let is_approved = !verdict.vouches.is_empty() && conclusion.details.caveat.is_none();
    let approved = verdict.votes.into_iter().filter(|_| is_approved).flat_map(|vote| vote.results).collect();
    has_weight.then(|| RebuiltFile { known: KnownFiles::new(vec![conclusion], evidence.cooldowns), approved })
}

fn now() -> Times {
    let clock = SystemTime::now().into();
    Times { clock, as_of: clock }
}
