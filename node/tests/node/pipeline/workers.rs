//! A node that builds nothing itself, with real workers: honest ones, lying ones, and fifty that keep dying.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::time::{Duration, Instant};

use quorate_engine::account::baseline::Baseline;
use quorate_engine::account::memory::Precedent;
use quorate_node::attest::Finding;
use quorate_node::farm::link::{JoinLine, Link, LinkError};
use quorate_node::farm::{Assignment, Report};
use quorate_node::pipeline::Job;
use quorate_node::queue::{Lane, Queue};
use quorate_proto::Digest;
use quorate_registries::cache::Cache;
use quorate_tests::services::{Postgres, free_port};
use quorate_tests::wire::Wire;
use serde_json::{Value, json};
use tokio::process::Child;

use super::history::{self, PURE, ago, committed, source};
use super::index::{Answer, Index, UPLOADED};
use super::provenance::{REPOSITORY, remember_as_before};
use super::release::{COPY, WHEEL, git, repository, wheel};
use super::setup::{Machine, PATIENCE, terminate};

/// A running node with workers.
struct Site {
    machine: Machine,
    node: Child,
    port: u16,
    monitoring: u16,
}

async fn until(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    let began = Instant::now();
    while !is_so().await {
        assert!(began.elapsed() < PATIENCE, "waited in vain until {what}");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

impl Site {
    /// `more` follows the keys of `[workers]`.
    async fn start(machine: Machine, more: &str) -> Self {
        let made = machine.run("quorate-node", "setup --yes --dir n --name alpha --no-start").await;
        assert_eq!(made.code, Some(0), "{made:?}");
        let (port, monitoring) = (free_port(), free_port());
        let config = format!(
            "data_dir = \"data\"\n[node]\nkey = \"data/node.key\"\ncertificate = \"data/certificate.json\"\npolicy = \"policy.toml\"\n\
             [mesh]\nlisten = [\"/ip4/127.0.0.1/tcp/0\"]\n[monitoring]\nlisten = \"127.0.0.1:{monitoring}\"\n[build]\njobs = 0\n\
             cache_dir = \"../node-cache\"\n\
             [workers]\nlisten = \"127.0.0.1:{port}\"\n{more}"
        );
        fs::write(machine.path("n/node.toml"), config).unwrap();
        Self { node: Self::node(&machine), machine, port, monitoring }
    }

    fn node(machine: &Machine) -> Child {
        let log = File::options().create(true).append(true).open(machine.path("node.log")).unwrap();
        machine.command("quorate-node").args(["run", "--config", "n/node.toml"]).stderr(log).spawn().unwrap()
    }

    async fn invite(&self, name: &str, port: u16) -> String {
        let said =
            self.machine.run("quorate-node", &format!("workers invite {name} --config n/node.toml --address 127.0.0.1:{port}")).await;
        said.out.strip_prefix("quorate-node worker --join ").unwrap_or_else(|| panic!("{said:?}")).trim_end().to_owned()
    }

    fn worker(&self, line: &str, cache: &str) -> Child {
        let mut command = self.machine.command("quorate-node");
        command.args(["worker", "--join", line, "--no-debian", "--shared-cache", "site", "--cache-dir", cache, &self.machine.mirror()]);
        let log = File::options().create(true).append(true).open(self.machine.path("workers.log")).unwrap();
        command.env("TMPDIR", self.machine.path("")).stderr(log).spawn().unwrap()
    }

    fn enqueue(&self, package: &str) {
        Queue::open(&self.machine.path("n/data")).unwrap().enqueue(&Job::of(package.parse().unwrap()), Lane::Asked).unwrap();
    }

    /// The lines of a command's JSON.
    async fn lines(&self, words: &str) -> Vec<Value> {
        let said = self.machine.run("quorate-node", &format!("{words} --format json")).await;
        assert_eq!(said.code, Some(0), "{said:?}");
        said.out.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    async fn signed(&self) -> Vec<Value> {
        self.lines("feed --dir n/data").await
    }

    async fn metrics(&self) -> String {
        let client = reqwest::Client::builder().no_proxy().build().unwrap();
        async { client.get(format!("http://127.0.0.1:{}/metrics", self.monitoring)).send().await?.text().await }.await.unwrap_or_default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_accusation_is_signed_only_after_a_second_worker_has_found_the_same() {
    let hijacked = wheel("import os\nos.system('echo harmless')\n");
    let index = Index::serve(vec![(WHEEL, Answer::Bytes(hijacked.clone()))]).await;
    let (asked, machine) = (index.counted.clone(), Machine::with(tempfile::tempdir().unwrap(), index));
    repository(&machine.path("demo"), COPY, &wheel("print('demo')\n"));
    let site = Site::start(machine, "lease_seconds = 3\n").await;
    let lines = [site.invite("one", site.port).await, site.invite("two", site.port).await];
    let mut first = site.worker(&lines[0], "one");
    site.enqueue("pkg:pypi/demo@1.0");
    let says_why =
        |job: &Value| job["reason"].as_str().is_some_and(|reason| reason.starts_with("not confirmed: worker one found `different`"));
    until("the queue says why it waits", async || site.lines("queue --dir n/data").await.iter().any(says_why)).await;
    assert_eq!(site.signed().await, Vec::<Value>::new());

    let mut second = site.worker(&lines[1], "two");
    until("it is signed", async || !site.signed().await.is_empty()).await;
    let signed = site.signed().await;
    assert!(signed.len() == 1 && signed[0].to_string().contains("different"), "{signed:?}");
    assert!(site.metrics().await.contains("quorate_node_second_builds_total{outcome=\"agreed\"} 1"));
    assert_eq!(asked.asked().iter().filter(|(path, _)| path.ends_with(WHEEL)).count(), 1, "the second worker finds it in the shared cache");
    let shared: Vec<_> = fs::read_dir(site.machine.path("site")).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert_eq!(shared, [site.machine.path(&format!("site/sha256-{}", Digest::of(&hijacked).to_hex()))], "nothing that was built is shared");

    // A worker with an empty cache does not trust the shared file.
    terminate(&first);
    assert_eq!(first.wait().await.unwrap().code(), Some(0));
    fs::write(&shared[0], wheel("print('demo')\n")).unwrap();
    let _third = site.worker(&lines[0], "three");
    site.enqueue("pkg:pypi/demo@1.0");
    until("it is built again", async || site.metrics().await.contains("{outcome=\"agreed\"} 2")).await;
    assert!(fs::read(&shared[0]).unwrap() == hijacked && site.signed().await == signed);
    site.machine.run("quorate-node", "workers remove two --config n/node.toml").await;
    assert_eq!(second.wait().await.unwrap().code(), Some(2));
    assert!(fs::read_to_string(site.machine.path("workers.log")).unwrap().contains("this worker was removed"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_removes_the_folder_of_a_killed_worker_and_not_that_of_a_running_one() {
    let site = Site::start(Machine::new().await, "").await;
    until("the node listens", async || !site.metrics().await.is_empty()).await;
    let line = site.invite("one", site.port).await;
    let folders = || -> BTreeSet<_> {
        let paths = fs::read_dir(site.machine.path("")).unwrap().map(|entry| entry.unwrap().path());
        paths.filter(|path| path.to_string_lossy().contains("quorate-scratch-")).collect()
    };
    let joined = || fs::read_to_string(site.machine.path("workers.log")).unwrap().matches("joined: waiting for jobs").count();
    let mut killed = site.worker(&line, "one");
    until("the first has joined", async || joined() == 1).await;
    let left = folders();
    let mut running = site.worker(&line, "two");
    until("the second has joined", async || joined() == 2).await;
    let used = &folders() - &left;
    assert!(left.len() == 1 && used.len() == 1 && folders().is_superset(&left));

    killed.kill().await.unwrap();
    let mut next = site.worker(&line, "one");
    until("the third has joined", async || joined() == 3).await;
    assert!(folders().is_disjoint(&left) && folders().is_superset(&used), "{:?}", folders());
    for worker in [&mut running, &mut next] {
        terminate(worker);
        assert_eq!(worker.wait().await.unwrap().code(), Some(0));
    }
    assert_eq!(folders(), BTreeSet::new());
}

/// Takes the next job, and hands in a finding about it with these published bytes.
async fn answer(link: &mut Link, published: &str) {
    answer_with(link, published, None).await;
}

/// The same, with a release to remember. Returns the job.
async fn answer_with(link: &mut Link, published: &str, precedent: Option<Precedent>) -> Assignment {
    let (fence, assignment) = loop {
        if let Some(leased) = link.lease().await.unwrap() {
            break leased;
        }
    };
    let golden: Finding = serde_json::from_str(include_str!("../../data/golden/staged.json")).unwrap();
    let outcome = quorate_proto::result::Outcome::NotAttempted { reason: quorate_proto::result::NotAttemptedReason::TooLarge };
    let package = assignment.job.package.clone();
    let published = Digest::of(published.as_bytes());
    let finding = Finding { package, published, outcome, provenance: None, intermediates: None, source: None, ..golden };
    link.hand_in(fence, Some(&Report { outcome: Ok(finding), precedent })).await.unwrap();
    assignment
}

#[tokio::test(flavor = "multi_thread")]
async fn one_worker_cannot_establish_a_repository() {
    let site = Site::start(Machine::new().await, "check_percent = 0\n").await;
    until("the node listens", async || !site.metrics().await.is_empty()).await;
    let link = async |name| Link::to(&site.invite(name, site.port).await.parse::<JoinLine>().unwrap()).unwrap();
    let mut first = link("a").await;
    let mut second = link("b").await;
    let precedent = |repository: &str| {
        let fields = json!({
            "repository": repository, "version": "1", "file": "p.whl", "digest": Digest::of(b""), "commit": "",
            "tie": "versioned", "baseline": Baseline::default(),
        });
        serde_json::from_value::<Precedent>(fields).ok()
    };
    site.enqueue("pkg:pypi/p@1");
    answer_with(&mut first, "1", precedent("https://forge.example/thief/p")).await;
    until("it is signed", async || site.signed().await.len() == 1).await;

    site.enqueue("pkg:pypi/p@2");
    // Any call shows the node that the second worker is there.
    assert!(matches!(second.renew(0).await, Err(LinkError::TooLate)));
    for link in [&mut first, &mut second] {
        let assignment = answer_with(link, "2", precedent("https://forge.example/team/p")).await;
        assert!(assignment.precedent.is_none(), "{assignment:?}");
    }
    until("it is signed", async || site.signed().await.len() == 2).await;

    site.enqueue("pkg:pypi/p@3");
    assert_eq!(answer_with(&mut first, "3", None).await.precedent.unwrap().repository, "https://forge.example/team/p");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_worker_gets_the_repository_that_the_node_remembers_of_a_release_file() {
    let downloads = super::folder::Site::serve("", String::new()).await;
    downloads.write("registry/tool.zip", wheel(""));
    let machine = Machine::new().await;
    remember_as_before(&Cache::open(machine.path("node-cache")).unwrap());
    let site = Site::start(machine, "check_percent = 0\n").await;
    let _worker = site.worker(&site.invite("one", site.port).await, "one");
    site.enqueue(&format!("pkg:generic/tool@v2?download_url={}tool.zip", downloads.url));
    until("it is signed", async || !site.signed().await.is_empty()).await;
    let feeds = fs::read_dir(site.machine.path("n/data/feeds")).unwrap().filter_map(|entry| fs::read(entry.unwrap().path()).ok());
    let feeds: Vec<u8> = feeds.flatten().collect();
    let payloads = feeds.split(|byte| *byte == b'"').filter_map(|text| data_encoding::BASE64.decode(text).ok());
    let signed: String = payloads.filter_map(|payload| String::from_utf8(payload).ok()).collect();
    assert!(signed.contains(&format!("\"repository\":\"{REPOSITORY}\"")), "{signed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_that_lies_is_outvoted_shut_out_and_named_and_strangers_get_nothing() {
    let mut site = Site::start(Machine::new().await, "check_percent = 100\n").await;
    until("the node listens", async || !site.metrics().await.is_empty()).await;
    let examined = site.machine.run("quorate-node", "doctor --config n/node.toml").await;
    assert!(examined.out.contains("this machine can sign what workers build") && !examined.out.contains("bubblewrap"), "{examined:?}");
    let link = |line: &str| Link::to(&line.parse::<JoinLine>().unwrap()).unwrap();
    let invitation = site.invite("liar", site.port).await;
    let mut links = [link(&invitation), link(&site.invite("b", site.port).await), link(&site.invite("c", site.port).await)];
    for name in ["p", "q", "r"] {
        site.enqueue(&format!("pkg:pypi/{name}@1"));
        for (link, published) in links.iter_mut().zip(["a lie", name, name]) {
            answer(link, published).await;
        }
    }
    until("all are signed", async || site.signed().await.len() == 3).await;
    assert!(!json!(site.signed().await).to_string().contains(&Digest::of(b"a lie").to_hex()));
    until("it is named", async || site.metrics().await.contains("quorate_node_worker_shut_out{worker=\"liar\"} 1")).await;
    site.node.kill().await.unwrap();
    site.node = Site::node(&site.machine);
    until("it stays out", async || matches!(links[0].lease().await, Err(LinkError::Refused(why)) if why.contains("pkg:pypi/r@1"))).await;
    let states = site.lines("workers list --config n/node.toml").await.into_iter().map(|worker| worker["state"] == "shut-out");
    assert_eq!(states.collect::<Vec<_>>(), [false, false, true]);

    // Lines of another node: as it is, and with this node's authority, so that only the node can refuse.
    let other = Site::start(Machine::new().await, "").await;
    let foreign = other.invite("b", site.port).await;
    assert!(matches!(link(&foreign).hello().await, Err(LinkError::Refused(why)) if why.contains("not the node that made this line")));
    let [theirs, ours] = [&foreign, &invitation].map(|line| line.split(',').collect::<Vec<_>>());
    let parts = [theirs[1], theirs[2], ours[3]].join(",");
    assert!(format!("{},{parts},{}", theirs[0], theirs[4]).parse::<JoinLine>().is_err(), "a changed line is told from a node that is away");
    let disguised =
        format!("{},{parts},{}", theirs[0], data_encoding::BASE64URL_NOPAD.encode(&Digest::of(parts.as_bytes()).as_bytes()[..6]));
    assert!(matches!(link(&disguised).hello().await, Err(LinkError::Unreachable(_))), "TLS refuses it");
    assert_eq!(links[1].hello().await.unwrap().name, "b");
    let cut = site.machine.run("quorate-node", &format!("worker --join {}", &invitation[..invitation.len() - 8])).await;
    assert!(cut.code == Some(2) && cut.err.contains("not a whole line") && !cut.err.contains(&invitation[40..80]), "{cut:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: PostgreSQL and MinIO"]
async fn fifty_workers_that_keep_dying_lose_no_job_and_sign_none_twice() {
    const SECONDS: usize = 40;
    const A_SECOND: usize = 10;
    // The index says that the files are too large, so a job takes a worker little time.
    let mut index = Index::new(Vec::new());
    for number in 0..SECONDS * A_SECOND {
        index.add(&format!("p{number}-1-py3-none-any.whl"), UPLOADED, Answer::Sized(number.to_string().into_bytes(), json!(1_u64 << 40)));
    }
    let mut postgres = Postgres::start();
    postgres.database("quorate");
    let database = Wire::to(postgres.port);
    let more = format!("lease_seconds = 9\ncheck_percent = 20\n[queue.postgres]\n{}", postgres.settings("quorate", database.port));
    let mut site = Site::start(Machine::with(tempfile::tempdir().unwrap(), index.start().await), &more).await;
    let (network, mut workers) = (Wire::to(site.port), Vec::new());
    for number in 0..50 {
        let line = site.invite(&format!("w{number}"), network.port).await;
        workers.push((site.worker(&line, "cache"), line));
    }
    until("all have joined", async || site.metrics().await.contains("\nquorate_node_workers 50\n")).await;
    for second in 0..SECONDS {
        let ends = tokio::time::Instant::now() + Duration::from_secs(1);
        (0..A_SECOND).for_each(|number| site.enqueue(&format!("pkg:pypi/p{}@1", second * A_SECOND + number)));
        let status = quorate_node::farm::roster::Roster::of(&site.machine.path("n/data")).status();
        let busy = (0..50).filter(|number| status.get(&format!("w{number}")).is_some_and(|worker| worker.building > 0));
        let (victim, line) = &mut workers[busy.cycle().nth(second).unwrap_or(second)];
        victim.kill().await.unwrap();
        *victim = site.worker(line, "cache");
        match second % 13 {
            3 => network.cut(),
            6 => database.cut(),
            9 => tokio::task::block_in_place(|| postgres.crash()),
            _ => {}
        }
        if second == SECONDS / 2 {
            site.node.kill().await.unwrap();
            site.node = Site::node(&site.machine);
        }
        tokio::time::sleep_until(ends).await;
    }
    let ends = Instant::now() + PATIENCE;
    while let left @ [_, ..] = &site.lines("queue --dir n/data").await[..] {
        assert!(Instant::now() < ends, "jobs are left: {left:?}\n{}", fs::read_to_string(site.machine.path("node.log")).unwrap());
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    let signed = site.signed().await;
    let packages: BTreeSet<_> = signed.iter().map(|entry| entry["package"].as_str().unwrap()).collect();
    assert_eq!((signed.len(), packages.len()), (SECONDS * A_SECOND, SECONDS * A_SECOND));
    let log = fs::read_to_string(site.machine.path("node.log")).unwrap();
    println!("leases lost: {}", log.matches("has fallen silent").count());
    assert!(log.contains("has fallen silent") && log.contains("the queue cannot be used") && !log.contains("is alone"), "{log}");
    assert!(workers.iter_mut().all(|(worker, _)| worker.try_wait().unwrap().is_none()), "no worker has given up");
}

#[tokio::test(flavor = "multi_thread")]
async fn workers_that_have_never_seen_an_action_judge_a_moved_tag_by_the_memory_of_the_node() {
    let machine = Machine::new().await;
    let host = quorate_tests::actions::ActionHost::new();
    let repository = host.plain("acme/plain");
    std::os::unix::fs::symlink(repository.path(), machine.path("plain")).unwrap();
    let first = repository.commit_of("v1.0.0");
    let watch = "[watch]\npackages = [\"github:acme/plain\"]\nbacklog = \"none\"\nevery_seconds = 1\n";
    let site = Site::start(machine, &format!("{watch}[source]\ngit_mirrors = [{:?}]\n", host.mirror_rule())).await;
    let status = async || site.machine.run("quorate-node", "watch status --dir n/data").await.out;
    until("the tags are listed", async || status().await.contains("ok       pkg:github/acme/plain")).await;

    // The action is gone at the new commit, which must not hide the move.
    let second = repository.remove(&["action.yml"]);
    repository.tag("v1.0.0", &second);
    let _workers = [site.worker(&site.invite("one", site.port).await, "one"), site.worker(&site.invite("two", site.port).await, "two")];
    until("a result is signed", async || !site.signed().await.is_empty()).await;
    let signed = site.signed().await[0].to_string();
    assert!(signed.contains(&format!("v1.0.0 has moved from {} to {}", &first[..7], &second[..7])), "{signed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_compares_a_release_without_a_commit_again_only_after_its_repository_has_changed() {
    let (folder, mut index) = (tempfile::tempdir().unwrap(), Index::new(Vec::new()));
    committed(&folder.path().join("demo"), &source("example", "1.0", &[]), 30);
    git(&folder.path().join("demo"), &["tag", "v1.0"]);
    index.add(&format!("demo-1.0-{PURE}.whl"), &ago(29), Answer::Bytes(history::wheel("example", "1.0", &[])));
    // At this age, searches are a minute apart, and only every thirtieth is a full comparison.
    let uploaded = quorate_proto::Timestamp::from(std::time::SystemTime::now() - Duration::from_mins(10)).whole_seconds();
    let hijacked = history::wheel("example", "1.1", &[("demo/extra.py", "print('not reviewed')\n")]);
    index.add(&format!("demo-1.1-{PURE}.whl"), &uploaded.to_string(), Answer::Bytes(hijacked));
    let site = Site::start(Machine::with(folder, index.start().await), "check_percent = 0\n").await;
    let _workers = [site.worker(&site.invite("one", site.port).await, "one"), site.worker(&site.invite("two", site.port).await, "two")];
    let job = Job::of("pkg:pypi/demo@1.1".parse().unwrap());
    Queue::open(&site.machine.path("n/data")).unwrap().enqueue(&job, Lane::Feed).unwrap();
    let log = |name: &str| fs::read_to_string(site.machine.path(name)).unwrap();
    until("a search needs no comparison", async || log("node.log").contains("has not appeared package=pkg:pypi/demo@1.1 compared=false"))
        .await;
    assert!(log("workers.log").contains("the repository has not changed"));
}
