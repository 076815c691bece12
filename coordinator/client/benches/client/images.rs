//! Measures the audit of an image whose packages are cached against `tar` and `sha256sum`, and the admission of a known digest.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant, SystemTime};

use quorate_proto::{Digest, SecretKey, Timestamp};
use quorate_tally::pack::Imprint;
use quorate_tally::{Pack, Policy};
use quorate_tests::cluster::{Registry, Running};
use quorate_tests::images::{layout, tar, zip};
use quorate_tests::services::free_port;
use quorate_tests::{Member, policy};
use serde_json::json;

use crate::web::{Reply, serve};

/// With 250 wheels: 500 MB in 16,000 files.
const FILES_EACH: usize = 64;
const LINES_EACH: usize = 340;
const LAYERS: usize = 4;
const ROUNDS: usize = 5;
const REQUESTS: usize = 5_000;

/// Prints the seconds and the greatest memory of a command, in KiB.
const MEASURE: &str = "import resource, subprocess, sys, time; began = time.monotonic(); code = subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL).returncode; \
                       print(time.monotonic() - began, resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss, code)";

fn wheel(number: usize) -> Vec<(String, String)> {
    let text = |file: usize| {
        (0..LINES_EACH).fold(String::new(), |mut text, line| {
            let _ = writeln!(
                text,
                "value_{line} = compute(arguments, '{}', '{}')",
                &Digest::of(format!("{number} {file} {line}").as_bytes()).to_hex()[..32],
                "-".repeat(22)
            );
            text
        })
    };
    let info = [("METADATA", format!("Name: p{number}\nVersion: 1.0\n")), ("WHEEL", "Tag: py3-none-any\n".to_owned())];
    let info = info.map(|(name, text)| (format!("p{number}-1.0.dist-info/{name}"), text));
    (0..FILES_EACH).map(|file| (format!("p{number}/m{file}.py"), text(file))).chain(info).collect()
}

/// Writes the image, a policy and an empty pack. Returns the options that lead to them and to the index, and the unpacked size.
fn prepare(home: &Path, wheels: usize) -> (Vec<String>, usize) {
    let (mut routes, mut layers) = (BTreeMap::new(), vec![Vec::new(); LAYERS]);
    for number in 0..wheels {
        let (files, name) = (wheel(number), format!("p{number}-1.0-py3-none-any.whl"));
        let page = json!({ "meta": { "api-version": "1.0" }, "files": [{ "filename": name, "url": format!("/{name}"), "hashes": {}, "upload-time": "2020-01-01T00:00:00Z" }] });
        routes.extend([
            (format!("/simple/p{number}/"), Reply::Bytes(page.to_string().into())),
            (format!("/{name}"), Reply::Bytes(zip(&files))),
        ]);
        layers[number % LAYERS].extend(files.into_iter().map(|(path, text)| (format!("site-packages/{path}"), text)));
    }
    let layers: Vec<_> = layers.iter().map(|files| tar(files)).collect();
    layout(&home.join("image"), &layers);
    let key = SecretKey::from_seed(&[40; 32]);
    let person = format!("[[person]]\nname = \"team\"\nkey = \"{}\"\nmay = [\"pack\"]\n", key.signer_id());
    let text = policy(2, &[1, 2, 3].map(Member::new)).replace("version = 1", "version = 3") + &person;
    let (signed_at, policy) = (Timestamp::from(SystemTime::now()).whole_seconds(), Policy::parse(&text).unwrap().digest());
    fs::write(
        home.join("pack"),
        Pack::sign(Imprint { signer: key.signer_id(), signed_at, policy, log: "log.example".to_owned(), log_size: 1 }, &[], &key),
    )
    .unwrap();
    fs::write(home.join("policy.toml"), text).unwrap();
    let address = serve(routes);
    let registries = ["pypi", "npm"].map(|kind| format!("--registry={kind}={address}/simple/"));
    (registries.into_iter().chain(["--pack=pack", "--policy=policy.toml"].map(str::to_owned)).collect(), layers.iter().map(Vec::len).sum())
}

fn measured(home: &Path, words: &[String]) -> (f64, u64) {
    let ended = Command::new("python3").args(["-c", MEASURE]).args(words).current_dir(home).env("XDG_CACHE_HOME", home).output().unwrap();
    let said = String::from_utf8(ended.stdout).unwrap();
    let [seconds, memory, "0"] = said.split_whitespace().collect::<Vec<_>>()[..] else {
        panic!("{words:?}: {said}{}", String::from_utf8_lossy(&ended.stderr))
    };
    (seconds.parse().unwrap(), memory.parse::<u64>().unwrap() / 1024)
}

pub(crate) fn run(wheels: usize) {
    let folder = tempfile::tempdir().unwrap();
    let (home, program) = (folder.path(), env!("CARGO_BIN_EXE_quorate"));
    let (options, bytes) = prepare(home, wheels);
    // Only packages that were compared pass by their age.
    let audit: Vec<_> =
        [program, "audit", "--image", "image", "--min-age", "1d"].map(str::to_owned).into_iter().chain(options.clone()).collect();
    let blobs = fs::read_dir(home.join("image/blobs/sha256")).unwrap().map(|blob| blob.unwrap().path());
    let unpack: String = blobs
        .filter(|blob| blob.metadata().unwrap().len() > 10_000)
        .flat_map(|blob| ["tar -xzf ".to_owned(), blob.display().to_string(), " -C root; ".to_owned()])
        .collect();
    let peer = ["sh".to_owned(), "-ec".to_owned(), format!("mkdir root; {unpack} find root -type f -exec sha256sum {{}} +")];
    let first = measured(home, &audit);
    let round = |_| {
        let both = (measured(home, &audit), measured(home, &peer).0);
        fs::remove_dir_all(home.join("root")).unwrap();
        both
    };
    let mut rounds: Vec<_> = (0..ROUNDS).map(round).collect();
    rounds.sort_by(|one, other| (one.0.0 / one.1).total_cmp(&(other.0.0 / other.1)));
    let ((ours, memory), theirs) = rounds[ROUNDS / 2];
    println!(
        "audit of an image of {} MB: {ours:.2} s and {memory} MiB (goal 300); tar and sha256sum {theirs:.2} s; ratio {:.2} (goal 2); the first time {:.1} s and {} MiB",
        bytes / 1_000_000,
        ours / theirs,
        first.0,
        first.1
    );
    admission(home, program, &options);
}

fn admission(home: &Path, program: &str, options: &[String]) {
    let (registry, port) = (Registry::start(false), free_port());
    let image = registry.client(home, "crane push image %/app:1");
    let names = "-subj /CN=webhook -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
    registry.client(home, &format!("openssl req -x509 -nodes -newkey rsa:2048 -keyout tls.key -out tls.crt {names}"));
    let mut command = Command::new(program);
    command.args(["admission", "--data=data", "--tls-certificate=tls.crt", "--tls-key=tls.key", &format!("--listen=127.0.0.1:{port}")]);
    let _webhook = Running(command.args(options).current_dir(home).stderr(Stdio::null()).spawn().unwrap());
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let certificate = reqwest::Certificate::from_pem(&fs::read(home.join("tls.crt")).unwrap()).unwrap();
    let client = reqwest::Client::builder().no_proxy().tls_certs_only([certificate]).build().unwrap();
    let review =
        json!({ "request": { "uid": "1", "object": { "kind": "Pod", "spec": { "containers": [{ "name": "app", "image": image }] } } } });
    let is_admitted = async |path: &str| {
        let Ok(answer) = client.post(format!("https://127.0.0.1:{port}/{path}")).json(&review).send().await else { return false };
        answer.json::<serde_json::Value>().await.unwrap()["response"]["allowed"] == true
    };
    let mut times = tokio::runtime::Runtime::new().unwrap().block_on(async {
        let (began, mut times) = (Instant::now(), Vec::new());
        while !is_admitted("validate").await {
            assert!(began.elapsed() < Duration::from_mins(5), "the image is not admitted");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        // The pauses let the run last long enough for decisions to be made again.
        for _ in 0..REQUESTS {
            let began = Instant::now();
            assert!(is_admitted("mutate").await && is_admitted("validate").await);
            times.push(began.elapsed());
            tokio::time::sleep(Duration::from_millis(4)).await;
        }
        times
    });
    times.sort();
    println!(
        "admission of a known digest, both calls: median {:.2?}, p99 {:.2?} (goal 50 ms)",
        times[REQUESTS / 2],
        times[REQUESTS * 99 / 100]
    );
}
