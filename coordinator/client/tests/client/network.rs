//! A real coordinator, with results and evidence of some operators. Each test has its own.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use quorate_proto::ArtifactId;
use quorate_proto::api;
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::EntryStatement;
use quorate_proto::feed::FeedPosition;
use quorate_proto::invitation::{Invitation, Join};
use quorate_proto::result::RESULT_ENVELOPE_BYTES_MAX;
use quorate_proto::source_comparison::ComparisonAttestation;
use quorate_proto::statement::Statement;
use quorate_proto::verified::FeedItem;
use quorate_tests::Member;
use quorate_tests::PATIENCE;
use tokio::runtime::Runtime;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic_prost::ProstCodec;

use crate::world::{ORIGIN, Ran, World};

/// A coordinator, and the user's home. The coordinator ends when this value is dropped.
pub(crate) struct Network {
    pub(crate) world: World,
    pub(crate) server: String,
    coordinator: Child,
    runtime: Runtime,
    client: Grpc<Channel>,
}

impl Drop for Network {
    fn drop(&mut self) {
        self.stop();
    }
}

/// The program `quorate-coordinator`, beside that of the client.
fn program() -> PathBuf {
    let folder = Path::new(env!("CARGO_BIN_EXE_quorate")).parent().expect("a folder");
    quorate_tests::programs::program(folder, "quorate-coordinator")
}

impl Network {
    /// Ends the coordinator, as a crash would.
    pub(crate) fn stop(&mut self) {
        // It may have ended already.
        let _ = self.coordinator.kill();
        let _ = self.coordinator.wait();
    }

    /// Starts a coordinator under this policy. The user has the same one.
    pub(crate) fn new(members: Vec<Member>, policy: &str) -> Self {
        Self::with_program(&program(), members, policy)
    }

    /// Like [`Self::new`], with this `quorate-coordinator`.
    pub(crate) fn with_program(program: &Path, members: Vec<Member>, policy: &str) -> Self {
        let world = World { members, ..World::new() };
        let data = world.home.path().join("coordinator");
        let made = Command::new(program).args(["init", "--origin", ORIGIN, "--dir"]).arg(&data).output().expect("runs");
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        world.file("policy.toml", policy.as_bytes());
        // A file of its own, because the coordinator follows edits, and tests edit the policy of the user.
        world.file("coordinator-policy.toml", policy.as_bytes());
        let log = format!("[log]\norigin = \"{ORIGIN}\"\nkey_file = \"coordinator/log.key\"\n");
        let text = format!("data_dir = \"coordinator\"\nlisten = \"127.0.0.1:0\"\npolicy = \"coordinator-policy.toml\"\n{log}");
        let config = world.file("coordinator.toml", text.as_bytes());
        let said = std::fs::File::create(world.home.path().join("coordinator.log")).expect("made");
        let mut command = Command::new(program);
        command.args(["run", "--config"]).arg(config).stdin(Stdio::null()).stdout(Stdio::null()).stderr(said);
        let mut coordinator = command.spawn().expect("starts");
        let server = await_address(&data.join("ready.json"), &mut coordinator);
        let runtime = Runtime::new().expect("a runtime");
        let channel = Channel::from_shared(server.clone()).expect("an address");
        let client = Grpc::new(runtime.block_on(channel.connect()).expect("connected"));
        Self { world, server, coordinator, runtime, client }
    }

    /// Calls a method of the coordinator's gRPC service.
    fn call<Q: prost::Message + 'static, A: prost::Message + Default + 'static>(&mut self, path: &'static str, request: Q) -> A {
        let Self { runtime, client, .. } = self;
        runtime.block_on(async {
            client.ready().await.expect("connected");
            let answer = client.unary(tonic::Request::new(request), PathAndQuery::from_static(path), ProstCodec::default()).await;
            answer.expect("answered").into_inner()
        })
    }

    /// Submits feed items, as nodes do. All must be accepted. Returns once they can be read, which is a moment after they are durable.
    pub(crate) fn submit(&mut self, items: &[FeedItem]) {
        let request = api::SubmitRequest { items: items.iter().map(FeedItem::to_message).collect() };
        let outcomes = self.call::<_, api::SubmitResponse>("/quorate.v1.Coordinator/Submit", request).outcomes;
        assert!(outcomes.iter().all(|outcome| outcome.status() == api::submit_outcome::Status::Accepted), "{outcomes:?}");
        let last = Envelope::parse(&items[items.len() - 1].envelope, RESULT_ENVELOPE_BYTES_MAX).expect("an envelope");
        let FeedPosition { node, sequence, .. } = EntryStatement::parse(last.payload()).expect("an entry").position();
        let published = api::ProveEntryRequest { node: node.as_bytes().to_vec().into(), sequence };
        let began = Instant::now();
        while self.call::<_, api::EntryProofView>("/quorate.v1.Coordinator/ProveEntry", published.clone()).proof.is_empty() {
            assert!(began.elapsed() < PATIENCE, "accepted results are not published");
        }
    }

    /// Submits source comparisons, as nodes do. All must be accepted. Returns once the last one can be read with its log proof.
    pub(crate) fn submit_comparisons(&mut self, items: &[FeedItem]) {
        let request = api::SubmitRequest { items: items.iter().map(FeedItem::to_message).collect() };
        let outcomes = self.call::<_, api::SubmitResponse>("/quorate.v1.Comparisons/Submit", request).outcomes;
        assert!(outcomes.iter().all(|outcome| outcome.status() == api::submit_outcome::Status::Accepted), "{outcomes:?}");
        let last = &items[items.len() - 1].envelope;
        let envelope = Envelope::parse(last, RESULT_ENVELOPE_BYTES_MAX).expect("an envelope");
        let package = Statement::<ComparisonAttestation>::parse(envelope.payload()).expect("a comparison").predicate.package;
        let question = serde_json::json!({ "questions": [package], "proofs": true });
        let is_last = |row: &serde_json::Value| row["envelope"].as_str().map(str::as_bytes) == Some(last) && row["proof"].is_string();
        // Fails only if a provider is installed already.
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let http = reqwest::Client::builder().no_proxy().build().expect("a client");
        let began = Instant::now();
        self.runtime.block_on(async {
            loop {
                let response = http.post(format!("{}/api/v1/lookup", self.server)).json(&question).send().await.expect("answered");
                let page: serde_json::Value = response.json().await.expect("JSON");
                if page["answers"][0]["comparisons"].as_array().is_some_and(|rows| rows.iter().any(is_last)) {
                    return;
                }
                assert!(began.elapsed() < PATIENCE, "accepted comparisons are not published: {page}");
            }
        });
    }

    /// Submits evidence that results name.
    pub(crate) fn submit_evidence(&mut self, blobs: &[Vec<u8>]) {
        let request = api::SubmitBlobsRequest { blobs: blobs.iter().map(|blob| blob.clone().into()).collect() };
        let taken = self.call::<_, api::SubmitBlobsResponse>("/quorate.v1.Coordinator/SubmitBlobs", request).taken;
        assert_eq!(taken.len(), blobs.len());
    }

    /// Submits a declaration. Returns once it can be read.
    pub(crate) fn declare(&self, envelope: &[u8]) {
        // Fails only if a provider is installed already.
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let (url, digest) = (format!("{}/api/v1/declarations", self.server), quorate_proto::Digest::of(envelope).to_string());
        self.runtime.block_on(async {
            let http = reqwest::Client::builder().no_proxy().build().expect("a client");
            http.post(&url).body(envelope.to_vec()).send().await.expect("answered").error_for_status().expect("accepted");
            let began = Instant::now();
            while !http.get(&url).send().await.expect("answered").text().await.expect("text").contains(&digest) {
                assert!(began.elapsed() < PATIENCE, "an accepted declaration is not listed");
            }
        });
    }

    /// Lets a member join by invitation. Returns once the coordinator runs with the new policy.
    pub(crate) fn join(&mut self, member: usize) {
        let invited = Command::new(program()).args(["invite", "--config", &self.world.path("coordinator.toml")]).output().expect("runs");
        let invitation: Invitation = String::from_utf8_lossy(&invited.stdout).parse().expect("an invitation");
        let (name, member) = (format!("operator-{member}"), &self.world.members[member]);
        let request = Join { operator: member.operator(), name, token: invitation.token }.sign(member.root_key());
        // Fails only if a provider is installed already.
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let (http, began) = (reqwest::Client::builder().no_proxy().build().expect("a client"), Instant::now());
        loop {
            let answer = self
                .runtime
                .block_on(async { http.post(format!("{}/api/v1/join", self.server)).body(request.bytes().to_vec()).send().await });
            if answer.is_ok_and(|answer| answer.status() == 200) {
                break;
            }
            assert!(began.elapsed() < PATIENCE, "the operator cannot join");
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// Waits until `quorate verify` says so about an artifact.
    pub(crate) fn await_state(&self, artifact: &ArtifactId, state: &str) {
        self.until(&["verify", &artifact.digest.to_string(), "--format", "json"], |ran| {
            let artifact = &ran.json()["artifacts"][0];
            artifact["state"] == state && artifact["coordinator"]["status"] == "follows"
        });
    }

    /// Runs the command until its answer is as expected.
    pub(crate) fn until(&self, arguments: &[&str], expected: impl Fn(&Ran) -> bool) {
        let began = Instant::now();
        loop {
            let ran = self.ask(arguments);
            if expected(&ran) {
                return;
            }
            assert!(began.elapsed() < PATIENCE, "{arguments:?}: {}{}", ran.stdout, ran.stderr);
        }
    }

    /// Runs the command with the user's policy, against this coordinator.
    pub(crate) fn ask(&self, arguments: &[&str]) -> Ran {
        self.world
            .command(arguments)
            .env("QUORATE_POLICY", self.world.path("policy.toml"))
            .env("QUORATE_SERVER", &self.server)
            .output()
            .expect("runs")
            .into()
    }
}

fn await_address(path: &Path, coordinator: &mut Child) -> String {
    let began = Instant::now();
    loop {
        let ready = std::fs::read(path).ok().and_then(|bytes| serde_json::from_slice::<serde_json::Value>(&bytes).ok());
        if let Some(address) = ready.as_ref().and_then(|ready| ready["http"].as_str()) {
            return address.to_owned();
        }
        let has_ended = coordinator.try_wait().expect("a child").is_some();
        assert!(!has_ended && began.elapsed() < PATIENCE, "the coordinator does not get ready");
        std::thread::sleep(Duration::from_millis(5));
    }
}
