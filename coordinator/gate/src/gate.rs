//! What all registries share: deciding about files, and sending them.

mod marks;

use std::net::SocketAddr;
use std::path::Path;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderMap, header};
use axum::response::Response;
use futures::future::{BoxFuture, Either, join, ready, select, try_join_all};
use futures::{FutureExt as _, stream};
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_registries::cache::{Cache, Currency, Reuse};
use quorate_registries::{Http, private};
use quorate_report::advice::DO_NOT_INSTALL;
use quorate_tally::advisories::Notice;
use quorate_tally::cooldown::KnownFiles;
use quorate_tally::passage::Tolerance;
use quorate_tally::policy::{GateMode, GateRules};
use quorate_tally::{Disposition, Policy};
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use url::Url;

use crate::answers::Answers;
use crate::clock::now;
use crate::decide::{Action, Decision, Offer, decide_under, refuse_description};
use crate::deliver::{Stop, deliver, final_digest};
use crate::files::{Files, Flow, Origin};
use crate::index::answer;
use crate::journal::{Journal, Line};
use crate::judge::{Away, Judge};
use crate::private::Scans;
use crate::refusal::{KEEP_VERSION, failed, refused, unavailable};

/// Longest wait for an answer about a release. Clients give up after 15 seconds of silence.
const JUDGE_MAX: Duration = Duration::from_secs(10);

/// The pause between two looks at the size of the folder.
const TIDY_EVERY: Duration = Duration::from_mins(10);

/// Largest page that is passed on unchanged.
const PAGE_BYTES_MAX: u64 = 256 << 20;

/// Longest description of a client.
const CLIENT_CHARS_MAX: usize = 100;

/// Asks the consumer's own node to rebuild a release.
pub type Rebuild = Box<dyn Fn(&Purl) + Send + Sync>;

/// The state of a running gate under one policy.
pub struct Gate {
    bytes_max: u64,
    policy: Arc<Policy>,
    rules: GateRules,
    pub(crate) judge: Box<dyn Judge>,
    rebuild: Arc<Rebuild>,
    pub(crate) http: Http,
    files: Files,
    answers: Answers,
    scans: Arc<Scans>,
    pub(crate) journal: Arc<Journal>,
    /// Why the changed policy file is not in force, if that is so.
    policy_problem: Mutex<Option<String>>,
}

/// Who asks for a file, and for which part of it.
#[derive(Clone, Debug)]
pub(crate) struct Asked {
    pub(crate) headers: HeaderMap,
    pub(crate) from: SocketAddr,
}

impl Asked {
    fn text(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }

    /// The address by which the client knows this gate. A server before the gate says what that is.
    pub(crate) fn base(&self) -> String {
        format!("{}://{}", self.text("x-forwarded-proto").unwrap_or("http"), self.text("host").unwrap_or_default())
    }

    /// Whether the client takes this type of content.
    pub(crate) fn accepts(&self, kind: &str) -> bool {
        self.text("accept").is_some_and(|accept| accept.contains(kind))
    }

    /// `127.0.0.1 pip/26.3.1`.
    fn client(&self) -> String {
        // Behind its name a client tells much about its machine.
        let name = self.text("user-agent").unwrap_or_default().split(' ').next().unwrap_or_default();
        let forwarded = self.text("x-forwarded-for").and_then(|all| all.rsplit(',').next()?.trim().parse().ok());
        format!("{} {name}", forwarded.unwrap_or(self.from.ip())).trim_end().chars().take(CLIENT_CHARS_MAX).collect()
    }
}

impl Gate {
    /// A gate that keeps its downloads in `folder`, at most `bytes_max` bytes.
    pub fn open(folder: &Path, bytes_max: u64, policy: &Policy, judge: Box<dyn Judge>, rebuild: Rebuild) -> anyhow::Result<Arc<Self>> {
        let cache = Cache::open(folder.join("cache"))?;
        let http = Http::new()?.keeping(cache.clone(), Reuse::Kept);
        let journal = Arc::new(Journal::open(&folder.join("decisions.jsonl"))?);
        let policy = Arc::new(policy.clone());
        Ok(Arc::new(Self {
            bytes_max,
            policy: Arc::clone(&policy),
            rules: policy.gate(),
            judge,
            rebuild: Arc::new(rebuild),
            scans: Scans::new(folder.join("scans"), &policy.gate()),
            answers: Answers::new(cache.clone(), policy),
            files: Files::new(http.clone(), cache),
            http,
            journal,
            policy_problem: Mutex::default(),
        }))
    }

    /// Returns the gate for another policy. It shares the downloads and the decision log with this one.
    pub(crate) fn with_policy(&self, policy: Policy, judge: Box<dyn Judge>) -> Arc<Self> {
        let policy = Arc::new(policy);
        Arc::new(Self {
            bytes_max: self.bytes_max,
            rules: policy.gate(),
            scans: self.scans.with_rules(&policy.gate()),
            answers: self.answers.with_policy(Arc::clone(&policy)),
            policy,
            judge,
            rebuild: Arc::clone(&self.rebuild),
            files: self.files.without_refusals(),
            http: self.http.clone(),
            journal: Arc::clone(&self.journal),
            policy_problem: Mutex::default(),
        })
    }

    pub(crate) fn policy(&self) -> &Policy {
        &self.policy
    }

    pub(crate) fn policy_problem(&self) -> Option<String> {
        self.policy_problem.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn set_policy_problem(&self, problem: Option<String>) {
        *self.policy_problem.lock().unwrap_or_else(PoisonError::into_inner) = problem;
    }

    /// Keeps the folder small, and logs the judge's warnings when they change. Ends never.
    pub(crate) async fn tidy(self: Arc<Self>) {
        let mut logged = Vec::new();
        loop {
            let warnings = self.judge.warnings();
            warnings.iter().filter(|warning| !logged.contains(*warning)).for_each(|warning| tracing::warn!("{warning}"));
            logged = warnings;
            let (files, bytes_max) = (self.files.clone(), self.bytes_max);
            if let Ok(Err(error)) = spawn_blocking(move || files.trim(bytes_max)).await {
                tracing::warn!(%error, "old downloads cannot be removed");
            }
            self.answers.restore_advisories();
            tokio::time::sleep(TIDY_EVERY).await;
        }
    }

    /// Answers with a file, or with the reason why it is refused.
    pub(crate) async fn file(self: &Arc<Self>, offer: Offer, origin: Origin, asked: Asked) -> Response {
        self.file_made_at(None, offer, origin, asked).await
    }

    /// The same for a file whose author chose the time `made_at`. A registry that only repeats this time says nothing about its age.
    pub(crate) async fn file_made_at(
        self: &Arc<Self>,
        made_at: Option<Timestamp>,
        mut offer: Offer,
        origin: Origin,
        asked: Asked,
    ) -> Response {
        let is_own = |changed_at: &Timestamp| made_at.is_none_or(|made_at| *changed_at > made_at);
        if let Some(reason) = self.files.spoilt(&origin.url) {
            return refused(&reason);
        }
        if let Some(noted) = self.files.noted(&origin).await {
            offer.digest = offer.digest.or(Some(noted.digest));
            offer.published = offer.published.or(noted.changed_at.filter(is_own));
        }
        // The download begins before the answer about the file is there. Without a time in the index, the file's own age decides.
        let opening = pin!(self.files.open(&origin));
        let is_private = private::covers(&offer.package);
        let (decision, flow) = if offer.published.is_some() && !is_private {
            match select(pin!(self.decide(&offer, Some(&origin.url))), opening).await {
                Either::Left((decision, opening)) if decision.passes() => (decision, Some(opening.await)),
                Either::Left((decision, _)) => (decision, None),
                Either::Right((flow, deciding)) => (deciding.await, Some(flow)),
            }
        } else {
            let mut flow = opening.await;
            if is_private && let Ok(flow) = &mut flow {
                offer.digest = final_digest(flow).await;
            }
            if let (Ok(flow), None) = (&flow, offer.published) {
                offer.published = Some(match flow.changed_at.filter(is_own) {
                    Some(changed_at) => changed_at,
                    None => self.files.first_asked(&origin).await,
                });
            }
            (self.decide(&offer, Some(&origin.url)).await, Some(flow))
        };
        let decided = offer.clone();
        let (journal, package) = (Arc::clone(&self.journal), offer.package.clone());
        let (files, url, client) = (self.files.clone(), origin.url.clone(), asked.client());
        let write = move |decision: &Decision| journal.write(Line::new(&offer, decision, client.clone(), now()));
        let flow = match flow {
            Some(Ok(flow)) if decision.passes() => flow,
            Some(Err(error)) if decision.passes() => return unavailable(&error),
            _ => {
                write(&decision);
                return refused(&with_advice(decision.action, &package, &decision.reason));
            }
        };
        let refuse = {
            let write = write.clone();
            let package = package.clone();
            move |reason: &str| {
                files.spoil(&url, &with_advice(Action::Block, &package, reason));
                write(&Decision::new(Action::Block, reason.to_owned()));
            }
        };
        let check = Arc::clone(self).check(decided, decision.clone(), flow.clone()).boxed().shared();
        match deliver(flow, check, &asked.headers, refuse.clone()).await {
            Ok(response) => {
                write(&decision);
                response
            }
            Err(Stop::Failed(reason)) => failed(&reason),
            Err(Stop::Refused(reason)) => {
                refuse(&reason);
                refused(&with_advice(Action::Block, &package, &reason))
            }
        }
    }

    /// Answers with a file in which nothing is installed, such as an index that names its files by their digests.
    pub(crate) async fn unjudged(&self, origin: &Origin, asked: &Asked) -> Response {
        match self.files.open(origin).await {
            Ok(flow) => deliver(flow, ready(None).boxed().shared(), &asked.headers, |_| ())
                .await
                .unwrap_or_else(|(Stop::Refused(reason) | Stop::Failed(reason))| failed(&reason)),
            Err(error) => unavailable(&error),
        }
    }

    /// Passes on what the registry sends, and keeps nothing of it.
    pub(crate) async fn through(&self, url: &Url) -> Response {
        let registry = match self.http.open(url, u64::MAX).await {
            Ok(registry) => registry,
            Err(error) => return unavailable(&error),
        };
        let mut response = Response::new(Body::empty());
        for name in [header::CONTENT_LENGTH, header::CONTENT_TYPE, header::CONTENT_ENCODING, header::LAST_MODIFIED] {
            if let Some(value) = registry.headers().get(&name) {
                response.headers_mut().insert(name, value.clone());
            }
        }
        let next = async |mut registry: reqwest::Response| Some((registry.chunk().await.transpose()?, registry));
        *response.body_mut() = Body::from_stream(stream::unfold(registry, next));
        response
    }

    /// Answers with a page as the registry has it.
    pub(crate) async fn page(&self, url: &Url, kind: &'static str, asked: &Asked) -> Response {
        match self.http.bytes(url, "*/*", Currency::Latest, PAGE_BYTES_MAX).await {
            Ok(body) => answer(&asked.headers, kind, body.bytes.to_vec()),
            Err(error) => unavailable(&error),
        }
    }

    /// Answers with a file that describes a release and can add dependencies to it, unless something speaks against it.
    pub(crate) async fn description(&self, offer: Offer, url: &Url, asked: &Asked) -> Response {
        let is_private = private::covers(&offer.package);
        let by_name = async { if is_private { None } else { Some(self.known(&offer.package).await) } };
        let (body, by_name) = join(self.http.bytes(url, "*/*", Currency::Latest, PAGE_BYTES_MAX), by_name).await;
        let bytes = match body {
            Ok(body) => body.bytes,
            Err(error) => return unavailable(&error),
        };
        let offer = Offer { digest: Some(Digest::of(&bytes)), ..offer };
        let known = if let Some(known) = by_name { known } else { self.known_by_digest(&offer).await };
        // A description without a verdict passes, so it also passes while nobody answers.
        let mut refusal = refuse_description(&self.rules, self.tolerance(), &offer, &self.against(&offer), &known.unwrap_or_default());
        if refusal.is_none() && is_private && self.rules.exception_for(&offer.package, now()).is_none() {
            refusal = self.scans.refuse_description(&offer, &bytes, url, &self.http).await;
        }
        if let Some(decision) = refusal {
            let decision = decision.under(self.rules.mode);
            self.journal.write(Line::new(&offer, &decision, asked.client(), now()));
            if !decision.passes() {
                return refused(&with_advice(decision.action, &offer.package, &decision.reason));
            }
        }
        answer(&asked.headers, "application/octet-stream", bytes.to_vec())
    }

    /// Checks the downloaded bytes. Some registries name no SHA-256, so what is known about that digest can be found only now.
    async fn check(self: Arc<Self>, offer: Offer, decision: Decision, mut flow: Flow) -> Option<Stop> {
        let digest = final_digest(&mut flow).await?;
        let other_bytes = decision.refuses(digest).map(Stop::Refused);
        if offer.digest == Some(digest) {
            return other_bytes;
        }
        let by_digest = self.decide(&Offer { digest: Some(digest), ..offer }, None).await;
        match by_digest.action {
            Action::Block => Some(Stop::Refused(by_digest.reason)),
            // A hold may end, so it must not spoil the file. The client's next attempt is decided by the digest from the start.
            _ => other_bytes.or((!by_digest.passes()).then_some(Stop::Failed(by_digest.reason))),
        }
    }

    fn tolerance(&self) -> Tolerance<'_> {
        Tolerance::of_gate(&self.rules, now()).with_cooldowns_of(&self.policy)
    }

    fn against(&self, offer: &Offer) -> Vec<Notice> {
        self.answers.advisories().against(&self.policy, offer.question())
    }

    /// Asks the judge a question, and for the advisories at the same time. Without them its answer is incomplete, and is not used.
    async fn ask<T>(&self, question: impl Future<Output = Result<T, Away>>) -> Result<T, Away> {
        let advised = async { self.judge.advisories().await.map(|advisories| self.answers.keep_advisories(advisories)) };
        let late = |_| Away(format!("nobody has answered within {} seconds: try again", JUDGE_MAX.as_secs()));
        let answer = timeout(JUDGE_MAX, join(advised, question)).await.map_err(late).and_then(|(advised, answer)| advised.and(answer));
        answer.inspect_err(|_| self.answers.add_advisories(|| self.judge.kept_advisories()))
    }

    /// Decides about a file, which the registry has at `address`.
    pub(crate) async fn decide(&self, offer: &Offer, address: Option<&Url>) -> Decision {
        if private::covers(&offer.package) {
            return self.decide_private(offer).await.under(self.rules.mode);
        }
        let known = self.known_with_others(offer, address).await;
        let decision = decide_under(&self.rules, self.tolerance(), offer, &self.against(offer), known.as_ref());
        if decision.action == Action::Rebuild && self.rules.mode == GateMode::Enforce {
            (self.rebuild)(&offer.package);
            return Decision { reason: format!("{}; your node rebuilds it now: try again in 5 minutes", decision.reason), ..decision };
        }
        decision.under(self.rules.mode)
    }

    /// A scan takes the place of the waiting time. Exceptions, advisories and the findings of a private network still come first.
    async fn decide_private(&self, offer: &Offer) -> Decision {
        let known = self.known_by_digest(offer).await;
        let mut by_policy = decide_under(&self.rules, self.tolerance(), offer, &self.against(offer), known.as_ref());
        if by_policy.action == Action::Rebuild {
            by_policy.action = Action::Hold;
            by_policy.reason += "; your node is not asked to rebuild it, because the result would publish a private name";
        }
        let is_only_unknown = by_policy.action != Action::Block && known.is_ok_and(|known| known.conclusions.is_empty());
        if self.rules.exception_for(&offer.package, now()).is_some() || !(by_policy.passes() || is_only_unknown) {
            return by_policy;
        }
        self.scans.decide(offer).await.unwrap_or(by_policy)
    }

    /// Asks about a file without naming its package.
    async fn known_by_digest(&self, offer: &Offer) -> Result<KnownFiles, Away> {
        let Some(digest) = offer.digest else { return Ok(KnownFiles::default()) };
        let name = offer.package.clone().with_qualifier("checksum", &digest.to_string());
        Ok(self.remembered(&name, self.judge.bytes_with_cooldowns(digest)).await?.0)
    }

    async fn known(&self, release: &Purl) -> Result<KnownFiles, Away> {
        self.remembered(release, self.judge.release_with_cooldowns(release)).await.map(|(known, _)| known)
    }

    /// What is known of a release, and else of the same file as a package of another registry, which may be the one behind the gate.
    async fn known_with_others(&self, offer: &Offer, address: Option<&Url>) -> Result<KnownFiles, Away> {
        let release = &offer.package;
        let (mut known, is_away) = self.remembered(release, self.judge.release_with_cooldowns(release)).await?;
        if known.conclusions.iter().any(|file| offer.digest.is_none_or(|digest| digest == file.artifact.digest)) {
            return Ok(known);
        }
        // npm names no SHA-256, but has its files below the registry's address.
        let registry = address.and_then(|address| Some(address.as_str().split_once(&format!("/{}/-/", name_of(release)))?.0));
        let spellings = registry.into_iter().flat_map(|registry| [registry.to_owned(), format!("{registry}/")]);
        let questions: Vec<_> = match offer.digest {
            Some(digest) => vec![release.clone().with_qualifier("checksum", &digest.to_string())],
            None => spellings.map(|registry| release.clone().in_repository(&registry)).collect(),
        };
        let answers = questions.iter().map(|question| match offer.digest {
            _ if is_away => Either::Left(ready(Ok((self.last_answer(question).unwrap_or_default(), is_away)))),
            Some(digest) => Either::Right(self.remembered(question, self.judge.bytes_in_release(release, digest))),
            None => Either::Right(self.remembered(question, self.judge.release_with_cooldowns(question))),
        });
        for (mut other, _) in try_join_all(answers.collect::<Vec<_>>()).await? {
            other
                .conclusions
                .retain(|file| file.artifact.slot.package.is_same_release(release) || file.disposition == Disposition::Violated);
            known.merge(other);
        }
        Ok(known)
    }

    /// A recent answer, a new one, or else the last one. Also returns whether nobody could be asked.
    async fn remembered(&self, name: &Purl, question: BoxFuture<'_, Result<KnownFiles, Away>>) -> Result<(KnownFiles, bool), Away> {
        if let Some(known) = self.answers.newest(name) {
            return Ok((known, false));
        }
        match self.ask(question).await {
            Ok(known) => {
                self.answers.keep(name, &known);
                Ok((known, false))
            }
            Err(away) => Ok((self.last_answer(name).ok_or(away)?, true)),
        }
    }

    /// An answer expires, and holds for one policy only. A verified finding must outlast both.
    fn last_answer(&self, name: &Purl) -> Option<KnownFiles> {
        let last = self.answers.last(name);
        let Some(mut kept) = self.judge.kept_findings(name) else { return last };
        // Another command may have verified a finding since the last answer, so that answer passes only the other files.
        let mut last = last.unwrap_or_default();
        let is_kept = |artifact: &_| kept.conclusions.iter().any(|found| found.artifact == *artifact);
        last.conclusions.retain(|file| file.disposition == Disposition::Violated || !is_kept(&file.artifact));
        last.compared.retain(|file| kept.compared.iter().all(|found| found.artifact != file.artifact));
        kept.merge(last);
        Some(kept)
    }
}

/// Returns the decision, the release and the reason, such as `HOLD click 8.1.8: nobody has rebuilt it yet`.
pub(crate) fn named(action: Action, package: &Purl, reason: &str) -> String {
    format!("{} {} {}: {reason}", action.shown().label(), name_of(package), package.version().unwrap_or_default())
}

/// Returns the text of a refusal: the line from [`named`], and what to do.
fn with_advice(action: Action, package: &Purl, reason: &str) -> String {
    let advice = if action == Action::Block { DO_NOT_INSTALL } else { KEEP_VERSION };
    format!("{}. {advice}", named(action, package, reason).trim_end_matches('.'))
}

fn name_of(package: &Purl) -> String {
    let scope = package.namespace();
    if scope.is_empty() { package.name().to_owned() } else { format!("{scope}/{}", package.name()) }
}
