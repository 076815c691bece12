//! `quorate admission` without a cluster: the test sends the API server's requests, and serves the images and their wheels.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use quorate_proto::{ArtifactId, Digest, Timestamp};
use quorate_tests::artifact;
use quorate_tests::cluster::Running;
use quorate_tests::images::{layout, zip};
use serde_json::{Value, json};

use crate::images::{piped, wheel};
use crate::web::{Reply, serve};
use crate::world::{World, reply};

/// The files of a Python index and of a container registry.
#[derive(Default)]
pub(crate) struct Shelf {
    routes: BTreeMap<String, Reply>,
}

/// A running webhook.
pub(crate) struct Webhook<'w> {
    world: &'w World,
    registry: String,
    url: String,
    _process: Running,
}

/// The wheel of release 1.0 that [`crate::images::installed`] installs.
pub(crate) fn wheel_of(name: &str) -> ArtifactId {
    artifact(name, "1.0", &zip(&wheel(name)))
}

impl Shelf {
    /// Adds the wheel of a package to the index.
    pub(crate) fn publish(&mut self, name: &str, published: Timestamp) {
        let ArtifactId { slot, digest } = wheel_of(name);
        let url = format!("/files/{}", slot.file);
        let file = json!({ "filename": slot.file, "url": url, "hashes": { "sha256": digest.to_hex() }, "upload-time": published });
        self.routes.insert(format!("/simple/{name}/"), reply(&json!({ "meta": { "api-version": "1.1" }, "name": name, "files": [file] })));
        self.routes.insert(url, Reply::Bytes(zip(&wheel(name))));
    }

    /// Writes an image as the layout `name` in the home folder, and adds it to the repository `shop`. Returns its digest.
    pub(crate) fn push(&mut self, world: &World, name: &str, layer: Vec<u8>) -> Digest {
        let folder = world.home.path().join(name);
        let image = layout(&folder, &[layer]);
        for blob in std::fs::read_dir(folder.join("blobs/sha256")).expect("written") {
            let bytes = std::fs::read(blob.expect("listed").path()).expect("written");
            let digest = Digest::of(&bytes);
            let kind = if digest == image { "manifests" } else { "blobs" };
            self.routes.insert(format!("/v2/shop/{kind}/{digest}"), Reply::Bytes(bytes));
        }
        image
    }

    /// Serves the files, and returns their address.
    pub(crate) fn serve(mut self) -> String {
        self.routes.insert("/v2/".to_owned(), Reply::Bytes(b"{}".to_vec()));
        serve(self.routes)
    }
}

/// The options that take all packages of images from a shelf.
pub(crate) fn registry_options(shelf: &str) -> [String; 3] {
    [format!("--registry=pypi={shelf}/simple/"), format!("--registry=npm={shelf}/npm/"), format!("--registry=apt={shelf}/")]
}

impl<'w> Webhook<'w> {
    /// Starts it under `policy.toml`. The audits of earlier webhooks in this world stay.
    pub(crate) fn start(world: &'w World, shelf: &str, options: &[&str]) -> Self {
        Self::start_with(world, shelf, options, &[])
    }

    /// Starts it with these environment variables. Its log is `webhook.log`.
    pub(crate) fn start_with(world: &'w World, shelf: &str, options: &[&str], variables: &[(&str, &str)]) -> Self {
        let request = "req -x509 -days 2 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=webhook \
                       -addext subjectAltName=IP:127.0.0.1 -keyout webhook.key -out webhook.crt";
        let made = Command::new("openssl").args(request.split_whitespace()).current_dir(world.home.path()).output().expect("openssl");
        assert!(made.status.success(), "{made:?}");
        let mut command = world.command(&["admission", "--policy=policy.toml", "--listen=127.0.0.1:0", "--data=admission"]);
        command.args(["--tls-certificate=webhook.crt", "--tls-key=webhook.key"]).args(registry_options(shelf)).args(options);
        // Each image would otherwise cost a reading of this machine's certificate authorities.
        command.env("SSL_CERT_FILE", world.path("webhook.crt")).envs(variables.iter().copied());
        let mut process = Running(command.stderr(Stdio::piped()).spawn().expect("starts"));
        let mut said = BufReader::new(process.0.stderr.take().expect("piped"));
        let mut line = String::new();
        while !line.contains("is open at") {
            assert!(said.read_line(&mut line).expect("a line") > 0, "{line}");
        }
        let mut log = std::fs::File::create(world.path("webhook.log")).expect("created");
        std::thread::spawn(move || std::io::copy(&mut said, &mut log));
        let url = line.split([' ', ',']).rfind(|word| word.starts_with("https://")).unwrap_or_else(|| panic!("{line}"));
        Self { world, registry: shelf.trim_start_matches("http://").to_owned(), url: url.to_owned(), _process: process }
    }

    /// Sends a pod with these containers to a route, and returns the answer.
    pub(crate) fn ask(&self, route: &str, containers: &[Value]) -> Value {
        self.ask_about(route, "default", &json!({ "kind": "Pod", "spec": { "containers": containers } }))
    }

    /// Sends an object of a namespace to a route, and returns the answer.
    pub(crate) fn ask_about(&self, route: &str, namespace: &str, object: &Value) -> Value {
        let review = json!({ "request": { "uid": "1", "namespace": namespace, "object": object } }).to_string();
        let mut curl = Command::new("curl");
        curl.args(["-sSf", "--noproxy", "*", "--cacert", &self.world.path("webhook.crt"), "--data-binary", "@-"]);
        curl.args(["-H", "Content-Type: application/json", &format!("{}{route}?timeout=30s", self.url)]);
        // On a busy machine, the first audits may outlast a request.
        let is_final = |answer: &Value| !answer.to_string().contains("under way");
        (0..4).map(|_| piped(&mut curl, &review).json()).find(is_final).expect("the audits end")
    }

    /// Asks about a pod with these images. Returns the line of the decision log for each, after comparing it with the response.
    pub(crate) fn validate(&self, images: &[Digest]) -> Vec<Value> {
        let container = |image: &Digest| json!({ "name": image.to_hex(), "image": format!("{}/shop@{image}", self.registry) });
        let answer = self.ask("validate", &images.iter().map(container).collect::<Vec<_>>());
        let log = std::fs::read_to_string(self.world.path("admission/decisions.jsonl")).expect("a log");
        let lines: Vec<Value> = log.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
        let line_of = |image: &Digest| {
            let line = lines.iter().rfind(|line| line["digest"] == image.to_string()).expect("a decision");
            let is_named = |part: &str| answer["response"][part].to_string().contains(&image.to_string());
            assert_eq!(is_named("status"), line["action"] != "pass" && line["action"] != "warn", "{line}");
            assert_eq!(is_named("warnings"), line["action"] == "warn", "{line}");
            line.clone()
        };
        images.iter().map(line_of).collect()
    }
}
