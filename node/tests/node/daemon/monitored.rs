//! What operators watch: `/healthz`, `/metrics`, and the list of jobs.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};

use quorate_node::pipeline::Job;
use quorate_node::queue::{Lane, Queue};
use quorate_proto::PackageType;
use quorate_proto::certificate::NodeCertificate;
use quorate_tests::services::Postgres;

use super::*;

const OPEN_METRICS: &str = "application/openmetrics-text";

impl Node {
    /// Asks the running node. Returns the status and the body.
    fn get(&self, path: &str, accept: &str) -> (u16, String) {
        let url = self.ready().unwrap().monitoring.unwrap();
        let mut stream = TcpStream::connect(url.strip_prefix("http://").unwrap()).unwrap();
        write!(stream, "GET {path} HTTP/1.1\r\nHost: node\r\nAccept: {accept}\r\nConnection: close\r\n\r\n").unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        (head.split(' ').nth(1).unwrap().parse().unwrap(), body.to_owned())
    }

    fn figure(&self, series: &str) -> Option<i64> {
        let (_, text) = self.get("/metrics", "*/*");
        text.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok())
    }

    fn jobs(&self, args: &[&str]) -> String {
        let output = run(&[&["queue", "--dir", text(&self.path("data"))], args].concat());
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    /// Replaces the certificate by one that ended long ago.
    fn let_certificate_end(&self) {
        let root = quorate_node::key::load(&self.path("root/operator.key")).unwrap();
        let at = |day: i64| Timestamp::from_unix_seconds(1_700_000_000 + day * 86_400);
        let certificate = NodeCertificate { operator: self.operator, node: self.id, not_before: at(0), not_after: at(1) };
        fs::write(self.path("node.cert"), certificate.sign(&root).bytes()).unwrap();
    }
}

#[test]
fn a_node_says_whether_it_does_its_work_and_counts_it() {
    let node = Node::new(&[]);
    append(&node.path("node.toml"), "[monitoring]\nlisten = \"127.0.0.1:0\"\n");
    let child = node.start_ready();
    until("ok", || node.get("/healthz", "*/*") == (200, "ok".to_owned()));
    assert_eq!(node.get("/readyz", "*/*"), (200, "ready".to_owned()));
    assert_eq!(node.figure("quorate_node_ready_jobs{lane=\"asked\",ecosystem=\"npm\"}"), Some(0));
    let outcomes =
        [("not-attempted", 0), ("identical", 0)].map(|(name, count)| (format!("quorate_node_results_total{{outcome=\"{name}\"}}"), count));
    for (series, count) in &outcomes {
        assert_eq!(node.figure(series), Some(*count), "{series}");
    }
    node.add_built(1);
    until("a result", || node.figure(&outcomes[0].0) == Some(1));
    until("an empty queue", || node.figure("quorate_node_jobs{state=\"built\"}") == Some(0));
    assert_eq!(node.figure("quorate_node_oldest_job_seconds"), Some(0));
    assert_eq!(node.figure("quorate_node_peers"), Some(0));
    assert!(node.figure("quorate_node_disk_free_bytes{folder=\"cache\"}") > Some(0));
    let (_, text) = node.get("/metrics", OPEN_METRICS);
    assert!(text.contains("# TYPE quorate_node_results counter\n") && text.ends_with("# EOF\n"), "{text}");

    let problem = "quorate_node_problem{part=\"certificate\"}";
    assert_eq!(node.figure(problem), Some(0));
    node.let_certificate_end();
    until("the end of the certificate", || node.figure(problem) == Some(1));
    assert_eq!(node.figure("quorate_node_certificate_end_timestamp_seconds"), Some(1_700_086_400));
    for path in ["/healthz", "/readyz"] {
        let (status, said) = node.get(path, "*/*");
        assert!(status == 503 && said.contains("renew it with `quorate-node operator certify`"), "{path}: {said}");
    }
    assert_eq!(terminate(child), 0);
}

#[test]
fn a_node_whose_watch_keeps_failing_is_not_ready() {
    let node = Node::new(&[]);
    // A registry that hangs up.
    let registry = TcpListener::bind("127.0.0.1:0").unwrap();
    let index = format!("[registry.pypi]\nindex_url = \"http://{}/simple\"\n", registry.local_addr().unwrap());
    std::thread::spawn(move || registry.incoming().for_each(drop));
    let watch = "[watch]\npackages = [\"pkg:pypi/sample\"]\nevery_seconds = 1\n";
    append(&node.path("node.toml"), &format!("[monitoring]\nlisten = \"127.0.0.1:0\"\n{watch}{index}"));
    let child = node.start_ready();
    until("blindness", || node.figure("quorate_node_problem{part=\"watch\"}") == Some(1));
    let (status, said) = node.get("/readyz", "*/*");
    assert!(status == 503 && said.contains("a watch keeps failing: pypi http://127.0.0.1:"), "{said}");
    assert!(node.figure("quorate_node_watch_failing_seconds{ecosystem=\"pypi\"}") >= Some(2));
    assert_eq!(node.figure("quorate_node_watch_failing_seconds{ecosystem=\"npm\"}"), Some(0));
    assert_eq!(node.figure("quorate_node_watch_missing_packages{ecosystem=\"pypi\"}"), Some(0));
    until("health", || node.get("/healthz", "*/*").0 == 200);
    assert_eq!(terminate(child), 0);
}

#[test]
fn a_node_whose_watch_makes_no_request_is_not_ready() {
    let node = Node::new(&[]);
    // A registry that accepts connections and never answers.
    let registry = TcpListener::bind("127.0.0.1:0").unwrap();
    let index = format!("[registry.pypi]\nindex_url = \"http://{}/simple\"\n", registry.local_addr().unwrap());
    append(
        &node.path("node.toml"),
        &format!("[monitoring]\nlisten = \"127.0.0.1:0\"\n[watch]\nfeeds = [\"pypi\"]\nevery_seconds = 1\n{index}"),
    );
    let child = node.start_ready();
    until("blindness", || node.figure("quorate_node_problem{part=\"watch\"}") == Some(1));
    let (status, said) = node.get("/readyz", "*/*");
    assert!(status == 503 && said.contains("the watch has made no request for"), "{said}");
    assert!(node.figure("quorate_node_watch_failing_seconds{ecosystem=\"pypi\"}") >= Some(20));
    until("the status", || {
        let status = run(&["watch", "status", "--dir", text(&node.path("data"))]);
        status.status.code() == Some(2) && String::from_utf8_lossy(&status.stdout).contains("no poll has ended since")
    });
    assert_eq!(terminate(child), 0);
}

#[test]
fn a_node_whose_watch_of_an_action_fails_is_not_ready() {
    let node = Node::new(&[]);
    let unreadable = node.path(&format!("data/watch/actions/{}.json", Digest::of(b"pkg:github/team/unreadable").to_hex()));
    fs::create_dir_all(&unreadable).unwrap();
    // No git host can be reached, because direct requests are switched off.
    let watch = "[watch]\npackages = [\"pkg:github/team/unlisted\", \"pkg:github/team/unreadable\"]\nevery_seconds = 1\n";
    append(&node.path("node.toml"), &format!("[monitoring]\nlisten = \"127.0.0.1:0\"\n{watch}"));
    let child = node.start_ready();
    let says = |words: &str| matches!(node.get("/readyz", "*/*"), (503, said) if said.contains(words));
    let file_problem = "github pkg:github/team/unreadable: the file of the watch cannot be read";
    until("both watches", || says("a watch keeps failing: github pkg:github/team/unlisted: ") && says(file_problem));
    assert_eq!(node.figure("quorate_node_problem{part=\"watch\"}"), Some(1));
    assert!(node.figure("quorate_node_watch_failing_seconds{ecosystem=\"github\"}") >= Some(2));
    fs::remove_dir(&unreadable).unwrap();
    until("the watch stores its file again", || unreadable.is_file() && !says(file_problem));
    assert_eq!(terminate(child), 0);
}

#[test]
fn a_node_that_cannot_follow_orders_is_not_ready() {
    let node = Node::new(&[]);
    let person = SecretKey::from_seed(&[7; 32]).signer_id();
    let policy = fs::read_to_string(node.path("policy.toml")).unwrap().replace("version = 1", "version = 7");
    fs::write(node.path("policy.toml"), format!("{policy}[[person]]\nname = \"ada\"\nkey = \"{person}\"\nmay = [\"order\"]\n")).unwrap();
    fs::write(node.path("data/orders.json"), r#"{"format": "quorate-orders/99"}"#).unwrap();
    let coordinator = TcpListener::bind("127.0.0.1:0").unwrap();
    let submit = format!("[coordinator]\nsubmit = \"http://{}\"\n", coordinator.local_addr().unwrap());
    std::thread::spawn(move || coordinator.incoming().for_each(drop));
    append(&node.path("node.toml"), &format!("[monitoring]\nlisten = \"127.0.0.1:0\"\n{submit}"));
    let child = node.start_ready();
    let (status, said) = node.get("/readyz", "*/*");
    assert!(status == 503 && said.contains("the task that follows orders has stopped"), "{said}");
    assert_eq!(node.figure("quorate_node_problem{part=\"task\"}"), Some(1));
    assert_eq!(terminate(child), 0);
}

#[test]
#[ignore = "foreign: PostgreSQL and MinIO"]
fn a_node_waits_for_its_database_at_the_start_and_through_a_failover_and_says_so() {
    let (node, mut primary) = (Node::new(&[]), Postgres::start());
    let database = primary.database("quorate");
    let standby = primary.standby();
    let both = database.replace("/quorate\"", &format!(",127.0.0.1:{}/quorate\"", standby.port));
    append(&node.path("node.toml"), &format!("[monitoring]\nlisten = \"127.0.0.1:0\"\n[queue.postgres]\n{both}"));
    let waits_then_signs = |number, mend: &mut dyn FnMut()| {
        until("the queue fails", || node.figure("quorate_node_problem{part=\"queue\"}") == Some(1));
        let (status, said) = node.get("/readyz", "*/*");
        assert!(status == 503 && said.contains("the queue cannot be used: PostgreSQL at `quorate@127.0.0.1:"), "{said}");
        until("health", || node.get("/healthz", "*/*").0 == 200);
        node.add_built(number);
        mend();
        until("the result", || node.entries().len() == number);
        until("readiness", || node.get("/readyz", "*/*").0 == 200);
    };
    primary.end();
    let child = node.start_ready();
    waits_then_signs(1, &mut || primary.crash());
    primary.end();
    waits_then_signs(2, &mut || standby.promote());
    let others = "select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'quorate'";
    standby.sql("postgres", &format!("alter role quorate password 'another'; commit; {others}"));
    waits_then_signs(3, &mut || fs::write(primary.path("secret"), "another").unwrap());
    assert_eq!(terminate(child), 0);

    // Waiting would not mend a wrong password.
    fs::write(primary.path("secret"), "wrong").unwrap();
    let refused = run(&["run", "--config", text(&node.path("node.toml"))]);
    assert!(refused.status.code() == Some(2) && String::from_utf8_lossy(&refused.stderr).contains("`password_file`"), "{refused:?}");
}

#[test]
fn a_port_of_monitoring_that_is_taken_is_named() {
    let (node, taken) = (Node::new(&[]), TcpListener::bind("127.0.0.1:0").unwrap());
    let address = taken.local_addr().unwrap();
    append(&node.path("node.toml"), &format!("[monitoring]\nlisten = \"{address}\"\n"));
    let refused = run(&["run", "--config", text(&node.path("node.toml"))]);
    assert_eq!(refused.status.code(), Some(2));
    let said = String::from_utf8(refused.stderr).unwrap();
    assert!(said.contains(&format!("cannot listen on {address}: choose another address in `monitoring.listen`: ")), "{said}");
}

#[test]
fn jobs_are_listed_in_the_order_in_which_they_will_run() {
    let node = Node::new(&[]);
    let queue = Queue::open(&node.path("data")).unwrap();
    let now = Timestamp::from(std::time::SystemTime::now());
    let ids = ["pkg:npm/%40scope/a@1", "pkg:pypi/b@1", "pkg:pypi/c@1"].map(|package| {
        let file = package.contains("/b@").then(|| "b-1.whl".parse().unwrap());
        let job = Job { file, ..Job::of(package.parse().unwrap()) };
        queue.enqueue(&job, Lane::Asked).unwrap().0
    });
    for (minutes, id) in [(3, ids[0]), (2, ids[1]), (1, ids[2])] {
        let added = std::time::SystemTime::now() - Duration::from_mins(minutes);
        fs::File::open(node.path(&format!("data/queue/{id}.job"))).unwrap().set_modified(added).unwrap();
    }
    // The oldest job has failed twice, so it waits. The youngest one is being built.
    for reason in ["first", "the registry\nanswers 503"] {
        queue.postpone(ids[0], reason.to_owned(), now.plus(Duration::from_secs(119))).unwrap();
    }
    let building = queue.claim(ids[2]).unwrap();
    assert_eq!(
        node.jobs(&[]),
        "ready           pkg:pypi/b@1  b-1.whl\n\
         running         pkg:pypi/c@1\n\
         waiting 2 min   pkg:npm/%40scope/a@1  failed 2 times: the registry answers 503\n"
    );
    drop(building);
    assert_eq!(node.jobs(&["C@1"]), "ready           pkg:pypi/c@1\n");
    assert_eq!(node.jobs(&["--state", "building"]), "");
    let waiting: Value = serde_json::from_str(&node.jobs(&["@scope", "--state", "waiting", "--format", "json"])).unwrap();
    let expected = serde_json::json!({
        "schema": "quorate-queue/v1",
        "job": ids[0].to_string(),
        "package": "pkg:npm/%40scope/a@1",
        "artifact": null,
        "state": "waiting",
        "lane": "asked",
        "addedAt": waiting["addedAt"],
        "failures": 2,
        "reason": "the registry\nanswers 503",
        "nextAt": now.plus(Duration::from_secs(179)).whole_seconds(),
    });
    assert_eq!(waiting, expected);

    // A job that was given up is listed when it is asked for.
    queue.reject(ids[1], "no digest is known".to_owned(), now).unwrap();
    assert!(!node.jobs(&[]).contains("pypi/b@1"));
    assert_eq!(node.jobs(&["--state", "rejected"]), "rejected        pkg:pypi/b@1  b-1.whl  failed once: no digest is known\n");

    // The same while the node runs.
    ids[1..].iter().for_each(|id| queue.finish(*id).unwrap());
    let child = node.start_ready();
    assert!(node.jobs(&[]).starts_with("waiting"), "{}", node.jobs(&[]));
    assert_eq!(terminate(child), 0);

    // Whatever the umask of a person is, the node can read the job.
    let mut careful = std::process::Command::new("sh");
    careful.args(["-c", "umask 077; exec \"$0\" enqueue --dir \"$1\" pkg:pypi/d@1", env!("CARGO_BIN_EXE_quorate-node")]);
    assert!(careful.arg(node.path("data")).status().unwrap().success());
    let modes = fs::read_dir(node.path("data/queue")).unwrap().map(|file| file.unwrap().metadata().unwrap().permissions().mode() & 0o777);
    assert_eq!(modes.collect::<BTreeSet<_>>(), [0o644].into());
    assert!(node.jobs(&["d@1"]).starts_with("ready"));
    assert_eq!(run(&["queue", "--state", "running", "--dir", text(&node.path("data"))]).status.code(), Some(0));
    assert_eq!(run(&["queue", "--dir", text(node.dir.path())]).status.code(), Some(0), "the directory of `setup` stands for its data");
    assert_eq!(run(&["queue", "--dir", text(&node.path("data/queue"))]).status.code(), Some(2), "not a node's folder");
}

#[test]
fn a_node_that_cannot_keep_up_says_so_and_still_reads_new_releases() {
    let node = Node::new(&[]);
    let feeds = crate::watch::feeds::Feeds::start();
    let watch =
        format!("[watch]\nfeeds = ['cargo']\nevery_seconds = 1\n[registry.cargo]\nindex_url = '{}'\n", feeds.registry(PackageType::Cargo));
    let idle = "[build]\njobs = 0\n[workers]\nlisten = '127.0.0.1:0'\n[monitoring]\nlisten = '127.0.0.1:0'\n";
    append(&node.path("node.toml"), &format!("{idle}{watch}"));
    let child = node.start_ready();
    let queue = Queue::open(&node.path("data")).unwrap();
    for number in 0..50_000 {
        queue.enqueue(&Job::of(format!("pkg:cargo/old@1.0.{number}").parse().unwrap()), Lane::Feed).unwrap();
    }
    let uncompared = || node.figure("quorate_node_feed_jobs{list=\"uncompared\"}");
    until("a long list", || uncompared() == Some(50_000));
    assert!(node.get("/readyz", "*/*").1.contains("behind its registries: 50000 releases"));
    assert_eq!((node.get("/healthz", "*/*").0, node.figure("quorate_node_problem{part=\"backlog\"}")), (200, Some(1)));

    feeds.announce("pkg:cargo/demo@1.0.0", "");
    until("the new release", || uncompared() == Some(50_001));
    assert_eq!(terminate(child), 0);
}
