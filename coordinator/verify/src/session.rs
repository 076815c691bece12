//! Fetches all evidence about an artifact from a server, and has it assessed.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_lockfile::release::Releases;
use quorate_proto::bundle::Bundle;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest, ModuleSum, PackageType, Purl};
use quorate_report::text::plain;
use quorate_tally::advisories::Notice;
use quorate_tally::decision::Question;
use quorate_tally::{Disposition, Policy};

use crate::advisories::LoggedAdvisories;
use crate::assess::{Assessment, Gathered, Subject, Times, assess, assess_bundle, assess_with_kept};
use crate::claim::Claim;
use crate::published::{named_releases, releases_of, spellings};
use crate::server::{ArtifactList, KnownKind, Server, ServerError};
use crate::trust::Trust;

/// Greatest number of artifacts of a package that are checked.
const ARTIFACTS_MAX: usize = 500;

/// Greatest number of versions or names in a note.
const NAMES_SHOWN_MAX: usize = 8;

/// The qualifier of a package URL that names another registry than the usual one.
const REGISTRY: &str = "repository_url";

/// Greatest number of slots with the same file that are checked.
const SLOTS_MAX: usize = 16;

/// Policy, server and time for a batch of requests. [`Session::find`] reads the advisories once, so a service uses a
/// [`Verifier`](crate::Verifier) instead.
#[derive(Clone, Debug)]
pub struct Session {
    /// The policy that decides.
    pub trust: Arc<Trust>,
    /// The source of the evidence.
    pub server: Server,
    /// The times of every assessment. They do not advance.
    pub times: Times,
    pub(crate) logged: Arc<LoggedAdvisories>,
}

/// The artifacts to assess.
#[derive(Clone, Copy, Debug)]
pub enum Query<'a> {
    /// A release, or all releases of a package. Several package URLs stand for the same name in different registries.
    Packages(&'a [Purl]),
    /// A file by its digest, with its name if that is known.
    File(Digest, Option<&'a str>),
    /// A Go module by its sum.
    Sum(ModuleSum),
}

/// The assessments of the artifacts that queries name.
#[derive(Debug, Default)]
pub struct Found {
    /// One per artifact. If several packages contain the same file, the worst verdict is first.
    pub assessments: Vec<Assessment>,
    /// Notes for the user.
    pub notes: Vec<String>,
    /// Packages without a known artifact. The others must not answer for them.
    pub unknown: Vec<UnknownPackage>,
    /// Whether there are more artifacts than were checked.
    pub cut: bool,
}

/// A package without a known artifact.
#[derive(Debug)]
pub struct UnknownPackage {
    purl: String,
    /// Versions or similar names that are known.
    instead: Option<String>,
}

/// Removes the qualifier that selects an action's directory, because a server knows only the repository by name.
fn without_directory(package: &Purl) -> Purl {
    if package.is_action() { package.clone().without_qualifier("file_name") } else { package.clone() }
}

/// Returns whether an assessment already shows an advisory against `release`. A signer may have signed it for each known file too.
fn shows(shown: &Assessment, advisory: &Notice, release: &Purl) -> bool {
    let is_of_release = shown.subject.artifact().is_some_and(|file| file.slot.is_of(release));
    shown.advisories.iter().any(|own| own == advisory || (is_of_release && own.identity() == advisory.identity()))
}

impl Session {
    /// A session with empty caches.
    pub fn new(trust: impl Into<Arc<Trust>>, server: Server, times: Times) -> Self {
        Self { trust: trust.into(), server, times, logged: Arc::default() }
    }

    /// The same session at other times. Both share their caches.
    #[must_use]
    pub fn at(&self, times: Times) -> Self {
        Self { times, ..self.clone() }
    }

    /// Assesses everything that `query` names. `package` narrows a file down to one package. `progress` is told how many artifacts of a
    /// package are done, and how many it has.
    pub async fn find(&self, query: Query<'_>, package: Option<&Purl>, progress: impl Fn(usize, usize)) -> Result<Found, ServerError> {
        match query {
            Query::Packages(purls) => self.find_packages(&self.spelt(purls).await?, progress).await,
            Query::File(digest, name) => self.find_bytes(digest, name, package).await,
            Query::Sum(sum) => self.find_sum(sum, package).await,
        }
    }

    /// Assesses the files for which a quorum has signed this sum. If it has signed another one for `package`, the module is not that.
    async fn find_sum(&self, sum: ModuleSum, package: Option<&Purl>) -> Result<Found, ServerError> {
        let listed = match package.filter(|package| package.version().is_some()) {
            Some(release) => self.listed(release).await?,
            None => self.server.artifacts_with_sum(sum).await?,
        };
        let (listed, mut found) = (listed.unwrap_or_default().artifacts.into_iter(), Found::default());
        for artifact in listed.filter(|one| package.is_none_or(|package| one.slot.is_of(package))).take(SLOTS_MAX) {
            found.assessments.push(self.assess(artifact).await?);
        }
        self.apply_advisories(&mut found, &[]).await?;
        let sums: BTreeSet<_> = found.assessments.iter().filter_map(|one| one.conclusion.details.sum).collect();
        let Some((published, release)) = sums.first().zip(package.filter(|package| package.version().is_some() && !sums.contains(&sum)))
        else {
            return Ok(found.with_sum(sum));
        };
        let other = Assessment {
            disposition: Disposition::Violated,
            ..assess(&self.trust, Subject::Bytes(sum.0), &Gathered::default(), self.times)
        };
        Ok(Found {
            assessments: vec![other],
            notes: vec![format!("not the published module: {release} has {published}")],
            ..Found::default()
        })
    }

    /// The packages that these may mean. People and bills of materials write the paths of Go modules in lower case.
    async fn spelt(&self, purls: &[Purl]) -> Result<Vec<Purl>, ServerError> {
        let [purl] = purls else { return Ok(purls.to_vec()) };
        if purl.kind() != Some(PackageType::Golang) || purl.folded() != *purl {
            return Ok(purls.to_vec());
        }
        let (policy, files) = (&self.trust.policy, self.server.package(purl).await?.unwrap_or_default().artifacts);
        Ok(Vec::from_iter(spellings(purl, &files, &self.logged.once(&self.server, policy).await?.releases_of(policy, purl))))
    }

    /// Assesses a package. If the user named no registry, `purls` are the packages of this name in every registry.
    async fn find_packages(&self, purls: &[Purl], progress: impl Fn(usize, usize)) -> Result<Found, ServerError> {
        let (mut known, mut unknown, mut all) = (Vec::new(), Vec::new(), Found::default());
        for purl in purls {
            let mut found = self.find_package(purl, &progress).await?;
            self.apply_advisories(&mut found, &[]).await?;
            self.add_advised_releases(&mut found, purl).await?;
            if found.unknown.is_empty() || !found.assessments.is_empty() {
                known.push(purl.to_string());
                all.extend(found);
            } else {
                unknown.extend(found.unknown);
            }
        }
        if known.len() > 1 {
            all.notes.push(format!("several registries have this name, and the worst verdict decides: choose {}", known.join(" or ")));
        }
        if known.is_empty() {
            // A known version or a similar name shows which registry was meant.
            let is_telling = |package: &UnknownPackage| package.instead.is_some();
            let any_is_telling = unknown.iter().any(is_telling);
            unknown.retain(|package| !any_is_telling || is_telling(package));
            all.notes = unknown.iter().map(UnknownPackage::note).collect();
            all.unknown = unknown;
        }
        Ok(all)
    }

    /// Applies the advisories against what was found. A file that nobody has rebuilt is taken for one of `releases`.
    async fn apply_advisories(&self, found: &mut Found, releases: &[Purl]) -> Result<(), ServerError> {
        let policy = &self.trust.policy;
        let advisories = self.logged.once(&self.server, policy).await?;
        for assessment in &mut found.assessments {
            let own = assessment.subject.question();
            let guessed = releases.iter().filter(|_| assessment.voters() == 0).map(|release| Question { package: Some(release), ..own });
            let against = guessed.chain([own]).flat_map(|question| advisories.against(policy, question)).collect();
            assessment.apply_advisories(against, policy, self.times.as_of);
        }
        Ok(())
    }

    /// Adds the releases of `purl` that an advisory names, and of which no file is known.
    async fn add_advised_releases(&self, found: &mut Found, purl: &Purl) -> Result<(), ServerError> {
        let policy = &self.trust.policy;
        let advisories = self.logged.once(&self.server, policy).await?;
        let meant = Releases::from(purl);
        let is_meant = |release: &Purl| {
            let architectures = release.qualifier("arch").zip(purl.qualifier("arch"));
            meant.include(release) && release.path() == purl.path() && architectures.is_none_or(|(named, asked)| named == asked)
        };
        for release in [purl.clone()].into_iter().chain(advisories.releases_of(policy, purl).into_iter().filter(is_meant)) {
            let subject = Subject::Release(release.clone());
            let against = advisories.against(policy, subject.question());
            if against.iter().any(|advisory| !found.assessments.iter().any(|shown| shows(shown, advisory, &release))) {
                let mut assessment = assess(&self.trust, subject, &Gathered::default(), self.times);
                assessment.apply_advisories(against, policy, self.times.as_of);
                found.assessments.push(assessment);
            }
        }
        Ok(())
    }

    /// Looks up what is known instead of a package without an artifact.
    async fn unknown(&self, purl: &Purl) -> Found {
        // The answer only adds to the note, so errors are ignored.
        let known = self.server.known(KnownKind::Package, &without_directory(purl).to_string()).await.ok().flatten();
        let listed = |names: &[String]| names.iter().take(NAMES_SHOWN_MAX).map(|name| plain(name)).collect::<Vec<_>>().join(", ");
        let instead = known.and_then(|known| match (known.versions.as_slice(), known.nearest.as_slice()) {
            ([], []) => None,
            ([], names) => Some(format!("similar names that are known: {}", listed(names))),
            (versions, _) => Some(format!("known versions: {}", listed(versions))),
        });
        Found { unknown: vec![UnknownPackage { purl: purl.to_string(), instead }], ..Found::default() }
    }

    async fn find_package(&self, purl: &Purl, progress: impl Fn(usize, usize)) -> Result<Found, ServerError> {
        let Some(mut list) = self.listed(purl).await? else { return Ok(self.unknown(purl).await) };
        if list.artifacts.is_empty() && purl.version().is_some() && matches!(purl.kind(), Some(PackageType::Deb | PackageType::Pypi)) {
            list = Some(self.respelt_releases(purl).await?).filter(|respelt| !respelt.artifacts.is_empty()).unwrap_or(list);
        }
        let mut wanted = list.artifacts;
        let cut = list.truncated || wanted.len() > ARTIFACTS_MAX;
        wanted.truncate(ARTIFACTS_MAX);
        if wanted.is_empty() && !cut {
            return Ok(self.unknown(purl).await);
        }
        let total = wanted.len();
        let mut found = Found::default();
        for artifact in wanted {
            found.assessments.push(self.assess(artifact).await?);
            progress(found.assessments.len(), total);
        }
        if cut {
            found.is_cut(&format!("{purl} has more artifacts than can be checked: name a version, or a digest"));
        }
        Ok(found)
    }

    /// The known artifacts of a package. A server may list other packages, which must not answer for this one.
    pub async fn listed(&self, purl: &Purl) -> Result<Option<ArtifactList>, ServerError> {
        let mut list = self.server.package(&without_directory(purl)).await?;
        if let Some(list) = &mut list {
            list.artifacts.retain(|artifact| artifact.slot.is_of(purl));
        }
        Ok(list)
    }

    /// Lists the artifacts whose version is written differently: with Debian's epoch or revision, or as `1.1.0` for PyPI's `1.1`.
    async fn respelt_releases(&self, purl: &Purl) -> Result<ArtifactList, ServerError> {
        let (package, releases) = (purl.without_version(), Releases::from(purl));
        let mut list = self.listed(&package).await?.unwrap_or_default();
        list.artifacts.retain(|artifact| releases.include(&artifact.slot.package));
        Ok(list)
    }

    /// Assesses a file by its digest. Several slots may contain the same file. Slots with the file's own name are
    /// checked first, and the worst verdict decides.
    async fn find_bytes(&self, digest: Digest, name: Option<&str>, package: Option<&Purl>) -> Result<Found, ServerError> {
        let list = self.server.artifacts(&digest).await?.unwrap_or_default();
        let order = Order::of(list.artifacts.into_iter().filter(|artifact| artifact.digest == digest), name, package);
        let mut known = Vec::new();
        for artifact in order.wanted {
            known.push(self.assess(artifact).await?);
        }
        // A tag that was moved onto a release's commit says nothing against that commit.
        if known.iter().any(|other| other.is_seen_by_a_quorum() && !other.verdict.is_moved_tag()) {
            known.retain(|assessment| !assessment.verdict.is_moved_tag());
        }
        let mut found = Found { assessments: weigh(known, name), ..Found::default() };
        if found.assessments.is_empty() {
            // Nobody has rebuilt this file, but somebody may have declared it compromised.
            let gathered = Gathered { declarations: self.server.declarations().await?, ..Gathered::default() };
            found.assessments.push(assess(&self.trust, Subject::Bytes(digest), &gathered, self.times));
        }
        let releases = package.map_or_else(|| name.map_or_default(named_releases), |package| vec![package.clone()]);
        self.apply_advisories(&mut found, &releases).await?;
        if list.truncated || order.cut > 0 {
            found.is_cut("more packages contain this file than can be checked: pass --package PURL to choose one");
        }
        found.note_several(name);
        if found.disposition() == Disposition::NotEnoughEvidence
            && !found.assessments[0].is_seen_by_a_quorum()
            && let Some(published) = self.published_as(name, digest, package, &found).await?
        {
            found.assessments[0].is_not(&published, &self.trust.policy, self.times.as_of);
        }
        for artifact in order.others {
            // These artifacts only add a note, so errors are ignored.
            let slot = artifact.slot.clone();
            if self.assess(artifact).await.is_ok_and(|other| other.voters() > 0) {
                found.notes.push(format!("the same file is also known as {} of {}", slot.file, slot.package));
            }
        }
        Ok(found)
    }

    /// Finds the file that is published under the name of a file with other bytes. It counts only if a quorum has seen it.
    async fn published_as(
        &self,
        name: Option<&str>,
        digest: Digest,
        package: Option<&Purl>,
        found: &Found,
    ) -> Result<Option<Assessment>, ServerError> {
        let Some(name) = name else { return Ok(None) };
        let known = found.assessments.iter().filter_map(|assessment| Some(assessment.subject.artifact()?.slot.package.clone()));
        let mut packages: Vec<_> = package.cloned().map_or_else(|| known.collect(), |package| vec![package]);
        if packages.is_empty() {
            packages = releases_of(name);
        }
        for package in packages {
            // Another registry may have other files under the same names, so it cannot answer for this one.
            let meant = |artifact: &ArtifactId| {
                artifact.slot.package.qualifier(REGISTRY) == package.qualifier(REGISTRY) && artifact.slot.file.as_str() == name
            };
            let list = self.server.package(&package).await?.unwrap_or_default();
            for artifact in list.artifacts.into_iter().filter(meant).filter(|artifact| artifact.digest != digest).take(SLOTS_MAX) {
                let other = self.assess(artifact).await?;
                if other.is_seen_by_a_quorum() {
                    return Ok(Some(other));
                }
            }
        }
        Ok(None)
    }

    /// The artifacts that have a verdict, newest first, at most `count_max`. Also returns whether there are more.
    pub async fn with_verdict(&self, count_max: usize) -> Result<(Vec<ArtifactId>, bool), ServerError> {
        let (mut artifacts, mut before) = (Vec::new(), None);
        loop {
            let page = self.server.verdicts(before).await?;
            artifacts.extend(page.verdicts);
            if artifacts.len() >= count_max && page.next.is_some() {
                artifacts.truncate(count_max);
                return Ok((artifacts, true));
            }
            // A server whose pages do not advance would keep us here for ever.
            match page.next.filter(|next| before.is_none_or(|before| *next < before)) {
                Some(next) => before = Some(next),
                None => return Ok((artifacts, false)),
            }
        }
    }

    /// The artifact under the name that its file has today, if the server has results under both.
    pub async fn renamed(&self, artifact: &ArtifactId) -> ArtifactId {
        let Some(slot) = artifact.slot.renamed() else { return artifact.clone() };
        let renamed = ArtifactId { slot, digest: artifact.digest };
        let known = self.server.artifacts(&artifact.digest).await.ok().flatten().unwrap_or_default();
        if known.artifacts.contains(&renamed) { renamed } else { artifact.clone() }
    }

    /// Fetches and assesses the evidence about one artifact.
    pub async fn assess(&self, artifact: ArtifactId) -> Result<Assessment, ServerError> {
        let gathered = self.gather(&artifact).await?;
        Ok(self.assess_gathered(artifact, &gathered))
    }

    /// Assesses a file with the log indexes of its kept findings, and updates those findings.
    pub(crate) fn assess_gathered(&self, artifact: ArtifactId, gathered: &Gathered) -> Assessment {
        let indexes = self.server.kept.log_indexes_of(&artifact);
        let assessment = assess_with_kept(&self.trust, Subject::Artifact(artifact), gathered, self.times, indexes);
        self.server.kept.follow(&assessment.verdict, &assessment.evidence);
        assessment
    }

    /// Fetches the evidence about one artifact. The verdict is fetched first. If a result arrives in between, there is
    /// one too many and not one too few, which would look withheld.
    pub async fn gather(&self, artifact: &ArtifactId) -> Result<Gathered, ServerError> {
        let mut gathered = self.claim(artifact).await?;
        if let Some(answer) = self.server.results(artifact).await? {
            gathered.keep_named_declarations(artifact);
            gathered.declarations.extend(answer.declarations.into_iter().map(String::into_bytes));
            let all = [answer.results, answer.commitments, answer.checks].into_iter().flatten();
            gathered.items.extend(all.map(FeedItem::from));
            gathered.pairs.extend(answer.equivocations.into_iter().map(|pair| pair.map(FeedItem::from)));
        }
        gathered.items.extend(self.server.kept.items_of(artifact));
        // Another policy is needed only to check the coordinator's verdict.
        let named = gathered.claim.as_ref().and_then(|claim| claim.verdict(artifact).ok()).map(|verdict| verdict.policy);
        if let Some(policy) = named.filter(|policy| *policy != self.trust.policy.digest()) {
            gathered.their_policy = self.their_policy(policy).await;
        }
        Ok(gathered)
    }

    /// Fetches the coordinator's verdict. If the policy names a log, the whole bundle is fetched, because it contains
    /// the proof.
    async fn claim(&self, artifact: &ArtifactId) -> Result<Gathered, ServerError> {
        if self.trust.log.is_some() {
            let Some(bytes) = self.server.bundle(artifact).await? else { return Ok(Gathered::default()) };
            let bundle = Bundle::parse(&bytes)?;
            return Ok(Gathered::from(&bundle));
        }
        let answer = self.server.verdict(artifact).await?;
        let claim = answer.map(|answer| Claim { envelope: answer.envelope.into_bytes(), proof: None, index: answer.log_index });
        Ok(Gathered { claim, ..Gathered::default() })
    }

    /// The coordinator's policy, if it is the one that its verdict names. Used only to check that verdict.
    async fn their_policy(&self, digest: Digest) -> Option<Policy> {
        let bytes = self.server.logged_policy(&digest).await.ok().flatten()?;
        // The digest decides whether it is the right policy, so a server cannot pass off another one.
        let policy = Policy::parse(&String::from_utf8(bytes).ok()?).ok()?;
        (policy.digest() == digest).then_some(policy)
    }
}

/// The slots that contain a file, in the order in which they are checked.
#[derive(Debug)]
struct Order {
    /// Slots of the package asked for, at most [`SLOTS_MAX`].
    wanted: Vec<ArtifactId>,
    /// Number of such slots beyond the limit.
    cut: usize,
    /// Slots of other packages, as many as fit into the limit.
    others: Vec<ArtifactId>,
}

impl Order {
    /// Sorts the slots. The server's order is ignored, so that it cannot push the real slot beyond the limit with
    /// invented ones.
    fn of(slots: impl Iterator<Item = ArtifactId>, name: Option<&str>, package: Option<&Purl>) -> Self {
        let meant = |artifact: &ArtifactId| package.is_none_or(|package| artifact.slot.is_of(package));
        // `false` sorts first, which puts slots with the file's own name in front.
        let slots: BTreeSet<_> = slots.map(|artifact| (Some(artifact.slot.file.as_str()) != name, artifact)).collect();
        let (mut wanted, mut others): (Vec<_>, Vec<_>) = slots.into_iter().map(|(_, artifact)| artifact).partition(meant);
        let cut = wanted.len().saturating_sub(SLOTS_MAX);
        wanted.truncate(SLOTS_MAX);
        others.truncate(SLOTS_MAX - wanted.len());
        Self { wanted, cut, others }
    }
}

/// Sorts the assessments, worst first, and drops slots that nobody in the policy has results about. Keeps at least one.
fn weigh(mut known: Vec<Assessment>, name: Option<&str>) -> Vec<Assessment> {
    let named = |a: &Assessment| a.file().is_some_and(|file| Some(file) == name);
    // The worst outcome comes first. The file's own name and the number of voters decide between equals.
    known.sort_by_key(|a| std::cmp::Reverse((a.has_weight(), a.disposition, named(a), a.voters())));
    let weighty = known.iter().filter(|a| a.has_weight()).count();
    known.truncate(weighty.max(1));
    known
}

impl UnknownPackage {
    /// The package as it was asked for.
    pub fn purl(&self) -> &str {
        &self.purl
    }

    fn note(&self) -> String {
        let instead = self.instead.as_ref().map_or_else(String::new, |instead| format!("; {instead}"));
        format!("no artifact of {} is known{instead}", self.purl)
    }
}

impl Found {
    /// Assesses the artifact in a bundle, without a server. `package` and every query must name this artifact.
    pub fn in_bundle(trust: &Trust, bundle: &Bundle, queries: &[Query<'_>], package: Option<&Purl>, times: Times) -> Self {
        let ArtifactId { slot, digest } = &bundle.artifact;
        let package = package.map(|package| Query::Packages(std::slice::from_ref(package)));
        let other = package.iter().chain(queries).find_map(|query| match query {
            Query::Packages(purls) => (!purls.iter().any(|purl| slot.is_of(purl))).then_some(*digest),
            Query::File(asked, _) => (asked != digest).then_some(*asked),
            Query::Sum(sum) => (assess_bundle(trust, bundle, times).conclusion.details.sum != Some(*sum)).then_some(*digest),
        });
        let Some(other) = other else { return Self { assessments: vec![assess_bundle(trust, bundle, times)], ..Self::default() } };
        let note = format!("the bundle is about another artifact: {} of {}, {digest}", slot.file, slot.package);
        let mut nothing = assess(trust, Subject::Bytes(other), &Gathered::default(), times);
        // Not just a lack of evidence: whoever names both file and bundle expects them to belong together.
        nothing.disposition = Disposition::Violated;
        Self { assessments: vec![nothing], notes: vec![note], ..Self::default() }
    }

    /// Keeps the assessments of the module with this sum. One operator may claim any sum for a file, so only a quorum counts.
    pub(crate) fn with_sum(mut self, sum: ModuleSum) -> Self {
        self.assessments.retain(|assessment| assessment.conclusion.details.sum == Some(sum));
        if self.assessments.is_empty() {
            let unknown = UnknownPackage { purl: sum.to_string(), instead: None };
            self.notes.push(unknown.note());
            self.unknown.push(unknown);
        }
        self
    }

    /// The worst outcome. A target without an artifact is a lack of evidence.
    pub fn disposition(&self) -> Disposition {
        let worst = self.assessments.iter().map(|assessment| assessment.disposition).max();
        let least = if self.unknown.is_empty() { Disposition::Met } else { Disposition::NotEnoughEvidence };
        worst.map_or(Disposition::NotEnoughEvidence, |worst| worst.max(least))
    }

    /// Adds what was found for another target.
    pub fn extend(&mut self, other: Self) {
        self.assessments.extend(other.assessments);
        self.notes.extend(other.notes);
        self.unknown.extend(other.unknown);
        self.cut |= other.cut;
    }

    /// Notes that some artifacts were not checked. The policy is then not met, whatever the others say.
    fn is_cut(&mut self, note: &str) {
        self.notes.push(note.to_owned());
        self.cut = true;
        for assessment in &mut self.assessments {
            assessment.disposition = assessment.disposition.max(Disposition::NotEnoughEvidence);
        }
    }

    /// Notes that several packages contain the file, or that it was published under another name.
    fn note_several(&mut self, name: Option<&str>) {
        if self.assessments.len() > 1 {
            self.notes
                .push("several packages contain this file, and the worst verdict decides: pass --package PURL to choose one".to_owned());
        }
        let published: Vec<_> = self.assessments.iter().filter_map(Assessment::file).collect();
        if let (Some(name), Some(first)) = (name, published.first())
            && !published.contains(&name)
        {
            self.notes.push(format!("the file is named `{name}` here, but was published as `{first}`"));
        }
    }
}
