//! Decisions from each source of evidence, through the public API. Nothing here installs a TLS provider.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use quorate_proto::bundle::{BUNDLE_FORMAT, Bundle, BundledItem};
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::dsse::Envelope;
use quorate_proto::result::Outcome;
use quorate_proto::verified::{FeedItem, VerifiedStatement};
use quorate_proto::{SecretKey, Timestamp};
use quorate_tally::advisories::Advisories;
use quorate_tally::pack::{Conclusion, Imprint};
use quorate_tally::{Pack, tally};
use quorate_tests::{Member, SIGNED_AT, advisory, artifact, different, identical};
use quorate_tlog::Signer;
use quorate_verify::Disposition::{Met, NotEnoughEvidence, Violated};
use quorate_verify::server::ServerError;
use quorate_verify::trust::TrustError;
use quorate_verify::{ArtifactId, Digest, Disposition, Error, Ground, Policy, Server, State, Trust, Verifier};
use serde_json::json;
use tempfile::NamedTempFile;

const LOG: &str = "quorate.example/log";

/// The evidence about [`wheel`], under a policy that needs two of the operators 1 to 3.
struct World {
    policy: String,
    items: Vec<FeedItem>,
    /// Shared with the server, so that a test can declare something later.
    declarations: Arc<Mutex<Vec<String>>>,
}

fn wheel() -> ArtifactId {
    artifact("click", "8.1.8", b"the published wheel")
}

/// The key that may sign packs and advisories.
fn team() -> SecretKey {
    SecretKey::from_seed(&[40; 32])
}

fn file(bytes: &[u8]) -> NamedTempFile {
    let mut file = NamedTempFile::new().unwrap();
    file.write_all(bytes).unwrap();
    file
}

impl World {
    fn new(operators: &[u8], outcome: &Outcome) -> Self {
        let person = format!("\n[[person]]\nname = \"team\"\nkey = \"{}\"\nmay = [\"pack\", \"advise\"]\n", team().signer_id());
        let policy = quorate_tests::policy(2, &[1, 2, 3].map(Member::new)).replace("version = 1", "version = 3") + &person;
        let items = operators.iter().map(|seed| Member::new(*seed).says(&wheel(), outcome.clone())).collect();
        Self { policy, items, declarations: Arc::default() }
    }

    fn reproduced() -> Self {
        Self::new(&[1, 2], &identical(&wheel()))
    }

    fn trust(&self) -> Trust {
        Trust::of(Policy::parse(&self.policy).unwrap()).unwrap()
    }

    fn advise(&self, digest: Digest) {
        let signed = Declaration::Advisory(advisory(team().signer_id(), "BAD-1", digest)).sign(&team()).unwrap();
        self.declarations.lock().unwrap().push(String::from_utf8(signed.bytes().to_vec()).unwrap());
    }

    fn statements(&self, policy: &Policy) -> Vec<VerifiedStatement> {
        self.items.iter().filter_map(|item| VerifiedStatement::verify_item(item, policy.enrolled()).ok()).collect()
    }

    fn bundle(&self) -> Bundle {
        let policy = self.trust().policy;
        let coordinator = quorate_tally::Verifier { id: LOG.to_owned(), time: Timestamp::from_unix_seconds(SIGNED_AT), log_size: 1 };
        let verdict = tally(&policy, &wheel(), &self.statements(&policy), &[]).to_statement(&coordinator);
        Bundle {
            format: BUNDLE_FORMAT.to_owned(),
            artifact: wheel(),
            verdict: String::from_utf8(Envelope::sign(verdict.to_payload(), &team()).into_bytes()).unwrap(),
            proof: String::new(),
            results: self.items.iter().map(|item| BundledItem::try_from(item).unwrap()).collect(),
            commitments: Vec::new(),
            checks: Vec::new(),
            declarations: self.declarations.lock().unwrap().clone(),
            equivocations: Vec::new(),
        }
    }

    fn pack(&self, key: &SecretKey) -> NamedTempFile {
        let (policy, signed_at) = (self.trust().policy, Timestamp::from_unix_seconds(SIGNED_AT));
        let statements = self.statements(&policy);
        let conclusion = Conclusion::of(&policy, &tally(&policy, &wheel(), &statements, &[]), &statements);
        let declared: Vec<_> =
            self.bundle().declarations.iter().map(|text| VerifiedDeclaration::verify(text.as_bytes()).unwrap()).collect();
        let imprint = Imprint { signer: key.signer_id(), signed_at, policy: policy.digest(), log: LOG.to_owned(), log_size: 1 };
        file(&Pack::sign_with(imprint, &Advisories::among(&policy, &declared), &[conclusion], key))
    }

    fn by_pack(&self) -> Verifier {
        Verifier::from_pack(self.trust(), self.pack(&team())).unwrap()
    }

    fn by_bundle(&self) -> Verifier {
        Verifier::from_bundle(self.trust(), file(&self.bundle().to_bytes())).unwrap()
    }

    fn by_results(&self) -> Verifier {
        let mut bytes = b"QFEED/1\n".to_vec();
        for record in self.items.iter().map(FeedItem::encode) {
            bytes.extend([&u32::try_from(record.len()).unwrap().to_le_bytes(), &[0; 4], &record[..]].concat());
        }
        Verifier::from_results(self.trust(), &[file(&bytes)]).unwrap()
    }

    /// The server lists the wheel as reproduced, whatever the question and the results are.
    fn by_server(&self) -> Verifier {
        let (bundle, declarations) = (self.bundle(), Arc::clone(&self.declarations));
        let mut listed = json!(wheel());
        listed["state"] = json!("reproduced");
        let server = serve(move |route| {
            let declared: Vec<_> = declarations.lock().unwrap().iter().rev().map(|envelope| json!({"envelope": envelope})).collect();
            Some(match route {
                "packages" => json!({"artifacts": [listed]}),
                "verdict" => json!({"envelope": bundle.verdict}),
                "bundle" => json!(bundle),
                "results" => json!({"results": bundle.results}),
                "declarations" => json!({"declarations": declared}),
                _ => return None,
            })
        });
        Verifier::from_server(self.trust(), server)
    }
}

/// Answers by the last segment of the path.
fn serve(answer: impl Fn(&str) -> Option<serde_json::Value> + Send + 'static) -> Server {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = Server::at(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map(Result::unwrap) {
            let head: Vec<_> = BufReader::new(&stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
            let route = head[0].split([' ', '?']).nth(1).unwrap().rsplit('/').next().unwrap();
            let (status, body) = answer(route).map_or(("404 Not Found", String::new()), |body| ("200 OK", body.to_string()));
            write!(stream, "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
        }
    });
    server
}

async fn decide(verifier: &Verifier, artifact: &ArtifactId) -> (Disposition, Ground) {
    let decision = verifier.decide(artifact).await.unwrap();
    (decision.disposition, decision.ground)
}

async fn assert_decides(source: fn(&World) -> Verifier) {
    let verifier = source(&World::reproduced());
    assert_eq!(decide(&verifier, &wheel()).await, (Met, Ground::Verdict(State::Reproduced)));
    assert_eq!(decide(&verifier, &artifact("click", "8.1.8", b"tampered")).await, (Violated, Ground::OtherBytes(wheel().digest)));
    for (name, version) in [("click", "8.1.9"), ("clack", "8.1.8")] {
        assert_eq!(decide(&verifier, &artifact(name, version, b"the published wheel")).await, (NotEnoughEvidence, Ground::NoVerdict));
    }
    let differs = World::new(&[1, 2], &different("clean", "click/core.py"));
    assert_eq!(decide(&source(&differs), &wheel()).await, (Violated, Ground::Verdict(State::Suspect)));
    let strangers = World::new(&[1, 8, 9], &identical(&wheel()));
    assert_eq!(decide(&source(&strangers), &wheel()).await, (NotEnoughEvidence, Ground::Verdict(State::Pending)));
}

#[tokio::test]
async fn a_server_passes_only_what_a_quorum_has_reproduced() {
    assert_decides(World::by_server).await;
}

#[tokio::test]
async fn a_pack_passes_only_what_a_quorum_has_reproduced() {
    assert_decides(World::by_pack).await;
}

#[tokio::test]
async fn a_bundle_passes_only_what_a_quorum_has_reproduced() {
    assert_decides(World::by_bundle).await;
}

#[tokio::test]
async fn files_of_results_pass_only_what_a_quorum_has_reproduced() {
    assert_decides(World::by_results).await;
}

#[tokio::test]
async fn an_advisory_blocks_a_reproduced_file() {
    let world = World::reproduced();
    world.advise(wheel().digest);
    for verifier in [world.by_server(), world.by_pack(), world.by_bundle()] {
        assert_eq!(decide(&verifier, &wheel()).await, (Violated, Ground::Advisory));
    }
}

#[tokio::test]
async fn leaving_out_the_version_does_not_escape_an_advisory() {
    let mut world = World::reproduced();
    world.policy += "\n[[advisory]]\nid = \"BAD-2\"\nreason = \"hijacked\"\npackage = \"pkg:pypi/click@8.1.8\"\n";
    let mut asked = wheel();
    asked.slot.package = asked.slot.package.without_version();
    for verifier in [world.by_server(), world.by_pack(), world.by_bundle(), world.by_results()] {
        assert_eq!(decide(&verifier, &asked).await, (Violated, Ground::Advisory));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_verifier_that_tasks_share_sees_a_later_advisory() {
    let world = World::reproduced();
    let verifier = Arc::new(world.by_server());
    let ask = |verifier: Arc<Verifier>| tokio::spawn(async move { decide(&verifier, &wheel()).await.0 });
    assert_eq!(ask(Arc::clone(&verifier)).await.unwrap(), Met);
    world.advise(wheel().digest);
    assert_eq!(ask(verifier).await.unwrap(), Violated);
}

#[tokio::test]
async fn a_policy_that_names_a_log_is_not_met_without_a_proof() {
    let (mut world, log) = (World::reproduced(), Signer::from_seed(LOG.parse().unwrap(), &[7; 32]));
    world.policy = format!("{}\n[log]\norigin = \"{LOG}\"\nkey = \"{}\"\n", world.policy, log.verifier());
    for verifier in [world.by_server(), world.by_bundle(), world.by_results()] {
        assert_eq!(decide(&verifier, &wheel()).await, (NotEnoughEvidence, Ground::Verdict(State::Reproduced)));
    }
}

#[tokio::test]
async fn a_source_that_fails_is_an_error_of_its_own_kind() {
    let (world, junk, empty) = (World::reproduced(), file(b"junk"), tempfile::tempdir().unwrap());
    assert!(matches!(Trust::load(&junk), Err(TrustError::Policy { .. })));
    assert!(matches!(Verifier::from_bundle(world.trust(), empty.path().join("missing")), Err(Error::Open(..))));
    assert!(matches!(Verifier::from_bundle(world.trust(), &junk), Err(Error::Bundle(..))));
    assert!(matches!(Verifier::from_results(world.trust(), &[&junk]), Err(Error::Results(..))));
    assert!(matches!(Verifier::from_pack(world.trust(), world.pack(&SecretKey::from_seed(&[41; 32]))), Err(Error::Pack(..))));
    let answer = Verifier::from_server(world.trust(), serve(|_| None)).decide(&wheel()).await;
    assert!(matches!(answer, Err(Error::Server(ServerError::NoCoordinator { .. }))), "{answer:?}");
}

#[tokio::test]
async fn a_bundle_of_another_file_is_named_as_the_reason() {
    let other = quorate_tests::artifact("other", "1.0", b"other");
    let decision = World::reproduced().by_bundle().decide(&other).await.unwrap();
    assert_eq!(decision.reason, "the bundle is about another file: click-8.1.8-py3-none-any.whl");
}
