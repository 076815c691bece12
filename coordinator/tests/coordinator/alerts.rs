//! Alerts through the real doors: streams that go on where their readers left, receivers, and feeds.
#![expect(clippy::unwrap_used, reason = "tests")]

mod added;
mod advisories;
mod departures;
mod early;
mod feeds;
mod hijacks;
pub(crate) mod inbox;
mod inputs;
mod kills;
mod receivers;

use futures::StreamExt as _;
use quorate_proto::comparison::DifferenceClass;
use quorate_proto::result::Outcome;
use quorate_proto::{ArtifactId, Digest, api};
use quorate_tests::{Member, artifact, different, identical, policy};
use serde_json::{Value, json};
use tokio::time::timeout;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;

use crate::harness::{PATIENCE, Place, Running, client};

/// A reader of `GET /api/v1/watch`.
struct Watcher {
    response: reqwest::Response,
    read: String,
    /// The id of the last event.
    last: Option<u64>,
}

impl Watcher {
    async fn open(running: &Running, query: &str, last: Option<u64>) -> Self {
        let mut request = client().get(format!("{}/api/v1/watch{query}", running.http));
        if let Some(last) = last {
            request = request.header("Last-Event-ID", last);
        }
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), 200);
        assert_eq!(response.headers()["content-type"], "text/event-stream");
        let mut watcher = Self { response, read: String::new(), last };
        assert_eq!(watcher.event().await, None, "the first event tells the place");
        watcher
    }

    /// The data of the next event. `None`: it only has an id.
    async fn event(&mut self) -> Option<Value> {
        let end = loop {
            if let Some(end) = self.read.find("\n\n") {
                break end + 2;
            }
            let bytes = timeout(PATIENCE, self.response.chunk()).await.expect("an event").unwrap().expect("the stream goes on");
            self.read.push_str(std::str::from_utf8(&bytes).unwrap());
        };
        let event: String = self.read.drain(..end).collect();
        let field = |name| event.lines().find_map(|line| line.strip_prefix(name));
        self.last = field("id: ").map(|id| id.parse().unwrap()).or(self.last);
        field("data: ").map(|data| serde_json::from_str(data).unwrap())
    }

    async fn verdict(&mut self) -> Value {
        loop {
            if let Some(verdict) = self.event().await {
                assert_eq!(verdict["logIndex"], json!(self.last));
                return verdict;
            }
        }
    }
}

/// The outcome of a rebuild in which a line of code differs, which is less grave than code that no rebuild has.
fn altered() -> Outcome {
    let mut outcome = different("another line", "main.py");
    if let Outcome::Different { differences, .. } = &mut outcome {
        (differences.members[0].class, differences.members[0].rebuilt) = (DifferenceClass::Content, Some(Digest::of(b"another line")));
    }
    outcome
}

/// The body of an answer that must be there. The members of an OSV database are not compressed, so they stand in it as text.
async fn text(running: &Running, path: &str) -> String {
    let (status, body) = running.get(path).await;
    assert_eq!(status, 200, "{path}");
    String::from_utf8_lossy(&body).into_owned()
}

/// Makes the coordinator decide on a file: the network agrees with the registry, or with itself.
async fn decide(running: &mut Running, members: &mut [Member], file: &ArtifactId, state: &str) {
    let says = |file| if state == "suspect" { altered() } else { identical(file) };
    let items: Vec<_> = members.iter_mut().map(|member| member.says(file, says(file))).collect();
    running.submit(&items).await.unwrap();
    running.await_state(&file.digest, state).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn who_comes_back_gets_every_verdict_that_it_missed_in_order() {
    let mut members: Vec<Member> = (1..=2).map(Member::new).collect();
    let place = Place::new(&policy(2, &members));
    let mut running = place.start().await;
    let mut everything = Watcher::open(&running, "", None).await;
    let mut alarms = Watcher::open(&running, "?alarm=critical&package=pkg:pypi/a", None).await;
    let [one, two, three, four] = ["1", "2", "3", "4"].map(|version| artifact("a", version, version.as_bytes()));
    decide(&mut running, &mut members, &one, "reproduced").await;
    let first = everything.verdict().await;
    let (_, listed) = running.json("/api/v1/verdicts").await;
    assert_eq!(first, listed["verdicts"][0], "the same members as in lists");
    let left = everything.last;
    drop(everything);
    for file in [&two, &three] {
        decide(&mut running, &mut members, file, "reproduced").await;
    }
    running.kill();
    let mut running = place.start().await;
    decide(&mut running, &mut members, &four, "suspect").await;
    let decided = [&two, &three, &four].map(|file| json!(file.digest));
    let mut back = Watcher::open(&running, "?after=0", left).await;
    for digest in &decided {
        assert_eq!(back.verdict().await["digest"], *digest);
    }

    // The stream broke with the first process. Its reader has seen no verdict, and still knows its place.
    alarms = Watcher::open(&running, "?alarm=critical&package=pkg:pypi/a", alarms.last).await;
    let alarm = alarms.verdict().await;
    let loud = json!(["suspect", "high", "critical", {"agreed": 3, "other": 0}]);
    assert_eq!(json!([alarm["state"], alarm["severity"], alarm["alarm"], alarm["history"]]), loud);

    let mut request = tonic::Request::new(api::WatchVerdictsRequest::default());
    request.metadata_mut().insert("last-event-id", left.unwrap().to_string().parse().unwrap());
    let streamed = running.client.watch_verdicts(request).await.unwrap().into_inner();
    let streamed: Vec<_> = streamed.take(3).map(|event| json!(event.unwrap().artifact)).collect().await;
    assert_eq!(streamed, decided);
    for (query, hint) in
        [("?after=99999", "the log has"), ("?afer=1", "there is no parameter `afer`"), ("?alarm=loud", "there is no `loud`")]
    {
        let (status, refused) = running.json(&format!("/api/v1/watch{query}")).await;
        assert!(status == 400 && refused["hint"].as_str().unwrap().contains(hint), "{refused}");
    }
    running.stop();
}

#[tokio::test(flavor = "multi_thread")]
async fn grpc_tools_find_the_services_and_their_health() {
    let place = Place::new(&policy(1, &[Member::new(1)]));
    let running = place.start().await;
    let channel = tonic::transport::Endpoint::from_shared(running.http.clone()).unwrap().connect().await.unwrap();
    let mut health = HealthClient::new(channel.clone());
    for service in ["", "quorate.v1.Coordinator"] {
        let answer = health.check(HealthCheckRequest { service: service.to_owned() }).await.unwrap();
        assert_eq!(answer.into_inner().status, 1, "SERVING");
    }
    assert_eq!(health.check(HealthCheckRequest { service: "another".to_owned() }).await.unwrap_err().code(), tonic::Code::NotFound);
    let question = |asked| ServerReflectionRequest { host: String::new(), message_request: Some(asked) };
    let asked = [MessageRequest::ListServices(String::new()), MessageRequest::FileContainingSymbol("quorate.v1.SubmitRequest".to_owned())];
    // Like grpcurl, which keeps its side of the call open.
    let questions = futures::stream::iter(asked.map(question)).chain(futures::stream::pending());
    let mut answers = ServerReflectionClient::new(channel).server_reflection_info(questions).await.unwrap().into_inner();
    let services = format!("{:?}", answers.next().await.unwrap().unwrap());
    assert!(services.contains("quorate.v1.Coordinator") && services.contains("grpc.health.v1.Health"), "{services}");
    let file = format!("{:?}", answers.next().await.unwrap().unwrap().message_response.unwrap());
    assert!(file.contains("FileDescriptorResponse"), "{file}");
    running.stop();
}
