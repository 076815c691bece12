//! The image that is audited or admitted is the one that was named: by platform, by a node's id, or by a tag.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use quorate_proto::Digest;
use quorate_tests::images::{gzip, list, manifest, tar};
use serde_json::{Value, json};

use crate::consumers::{add_to_policy, advise_in_policy, network};
use crate::images::{installed, piped};
use crate::web::TLS_HANDSHAKE;
use crate::webhook::{Shelf, Webhook, registry_options};
use crate::world::{Ran, World};

/// A registry that has the tag `shop:1`, and leaves all else to a shelf.
struct Front {
    url: String,
    state: Arc<Mutex<State>>,
}

struct State {
    tagged: Digest,
    is_limited: bool,
    pulls_by_tag: usize,
}

impl Front {
    fn start(shelf: Shelf, tagged: Digest) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        let state = Arc::new(Mutex::new(State { tagged, is_limited: false, pulls_by_tag: 0 }));
        let (shared, shelf) = (Arc::clone(&state), shelf.serve());
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (shared, shelf) = (Arc::clone(&shared), shelf.clone());
                std::thread::spawn(move || answer(&stream, &shared, &shelf));
            }
        });
        Self { url, state }
    }

    fn image(&self) -> String {
        format!("{}/shop:1", self.url.trim_start_matches("http://"))
    }
}

fn answer(mut stream: &TcpStream, state: &Mutex<State>, shelf: &str) -> std::io::Result<()> {
    let mut reader = BufReader::new(stream);
    if reader.fill_buf()?.first() == Some(&TLS_HANDSHAKE) {
        return Ok(());
    }
    let lines: Vec<_> = reader.lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let mut state = state.lock().expect("no panic");
    let head = match lines.first().map(|line| line.split(' ').take(2).collect::<Vec<_>>()).as_deref() {
        _ if state.is_limited => "429 Too Many Requests".to_owned(),
        Some(["HEAD", "/v2/shop/manifests/1"]) => format!("200 OK\r\nDocker-Content-Digest: {}", state.tagged),
        Some(["GET", "/v2/shop/manifests/1"]) => {
            state.pulls_by_tag += 1;
            format!("302 Found\r\nLocation: {shelf}/v2/shop/manifests/{}", state.tagged)
        }
        Some([_, path]) => format!("302 Found\r\nLocation: {shelf}{path}"),
        _ => "400 Bad Request".to_owned(),
    };
    write!(stream, "HTTP/1.1 {head}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
}

fn notes(text: &str) -> Vec<u8> {
    tar(&[("notes.txt", text)])
}

fn against(world: &World, input: &str) -> Ran {
    world.file("bad.txt", b"evil==1.0\n");
    piped(&mut world.command(&["audit", "-", "--against", "bad.txt"]), input)
}

#[track_caller]
fn assert_ends(ran: &Ran, code: i32, words: &str) {
    let said = format!("{}{}", ran.stdout, ran.stderr);
    assert!(ran.code == code && said.contains(words), "{}: {said}", ran.code);
}

#[test]
fn an_image_for_another_platform_does_not_pass_for_the_one_that_was_asked() {
    let network = network(2);
    let folder = network.world.home.path().join("image");
    list(&folder, &[manifest(&folder, "amd64", &[notes("a")], gzip)]);
    network.world.file("bad.txt", b"evil==1.0\n");
    let registries = registry_options(&Shelf::default().serve());
    for kind in [&registries.each_ref().map(String::as_str)[..], &["--against=bad.txt"]] {
        let audit = |platforms: &[&str]| network.ask(&[&["audit", "--image=./image"], kind, platforms].concat());
        assert_ends(&audit(&["--platform=linux/amd64"]), 0, "");
        assert_ends(&audit(&["--platform=linux/arm64"]), 2, "not for linux/arm64, but for linux/amd64");
        let both = audit(&["--platform=linux/amd64", "--platform=linux/arm64"]);
        assert_ends(&both, 2, ": the image is not for linux/arm64");
        assert!(both.stdout.starts_with("ERROR image\n"), "{}", both.stdout);
        assert_ends(&audit(&["--platform=windows-x86_64"]), 2, "only images for Linux");
    }
}

#[test]
fn a_tag_stands_for_a_running_image_only_if_it_has_the_id_that_the_node_reports() {
    let (network, mut shelf) = (network(2), Shelf::default());
    let world = &network.world;
    let image = shelf.push(world, "image", notes("a"));
    let manifest = std::fs::read(world.path(&format!("image/blobs/sha256/{}", image.to_hex()))).expect("written");
    let manifest: Value = serde_json::from_slice(&manifest).expect("JSON");
    let config: Digest = manifest["config"]["digest"].as_str().expect("a digest").parse().expect("a digest");
    let front = Front::start(shelf, image);
    let pod = |id: &str| {
        let spec = json!({ "containers": [{ "name": "app", "image": front.image() }] });
        let status = json!({ "containerStatuses": [{ "name": "app", "imageID": id }] });
        json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "web" }, "spec": spec, "status": status }).to_string()
    };
    for id in [config.to_string(), format!("docker://{image}"), config.to_hex(), String::new()] {
        assert_ends(&against(world, &pod(&id)), 0, "");
    }
    let other = Digest::of(b"another configuration").to_string();
    assert_ends(&against(world, &pod(&other)), 2, &format!("the image that runs is {other}"));
    let mut audit = world.command(&["audit", "-", "--policy=policy.toml", "--server", &network.server]);
    assert_ends(&piped(audit.args(registry_options(&front.url)), &pod(&other)), 2, "not-read");
}

#[test]
fn the_documents_of_a_rendered_chart_are_read() {
    let (world, mut shelf) = (World::new(), Shelf::default());
    let image = shelf.push(&world, "image", installed("evil"));
    let image = Front::start(shelf, image).image();
    let chart = format!(
        "---
# Source: shop/templates/empty.yaml
---
apiVersion: v1
kind: ConfigMap
data: {{ 8080: shop/web, mode: 0644 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: &labels {{ app: first, app: web }}
spec:
  template:
    metadata: {{ labels: *labels }}
    spec:
      containers:
        - name: on
          image: {image}
"
    );
    assert_ends(&against(&world, &chart), 1, "Deployment/web, container on");
    let pulled = format!("Pulled: registry.example/charts/shop:1.0.0\nDigest: {}\n{chart}", Digest::of(b"chart"));
    assert_ends(&against(&world, &pulled), 1, "Deployment/web, container on");
    let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "last" }, "spec": { "containers": [{ "image": image }] } });
    let empty = json!({ "apiVersion": "v1", "kind": "List", "items": [] });
    assert_ends(&against(&world, &format!("{empty:#}\n{pod:#}\n")), 1, "Pod/last");
    assert_ends(&against(&world, &format!("{pod}\n{{\"kind\":")), 2, "`helm template` prints");
    assert_ends(&against(&world, &format!("{chart}---\nspec: {{}}\n")), 2, "lacks `apiVersion` or `kind`");
    assert_ends(&against(&world, &format!("{chart}---\nspec: [\n")), 2, "`helm template` prints");
}

#[test]
fn audit_refuses_a_foreign_format_and_names_its_own() {
    let world = World::new();
    let run = |arguments: &[&str]| Ran::from(world.command(arguments).output().expect("runs"));
    assert_ends(&run(&["audit", "--against=bad.txt", "--format=html"]), 2, "use human, json, sarif, junit, markdown or csv");
}

#[test]
fn a_registry_at_its_limit_refuses_no_admitted_image_but_an_advisory_does() {
    let (network, mut shelf) = (network(2), Shelf::default());
    let [first, second] = ["first", "second"].map(|name| shelf.push(&network.world, name, notes(name)));
    let front = Front::start(shelf, first);
    let start = |more: &[&str]| Webhook::start(&network.world, &front.url, &[&["--server", &*network.server], more].concat());
    let ask =
        |webhook: &Webhook<'_>, route, image: &str| webhook.ask(route, &[json!({ "name": "app", "image": image })])["response"].take();
    let patch = |webhook: &Webhook<'_>| {
        let patch = ask(webhook, "mutate", &front.image())["patch"].as_str().expect("a patch").to_owned();
        String::from_utf8(data_encoding::BASE64.decode(patch.as_bytes()).expect("Base64")).expect("text")
    };
    let webhook = start(&[]);
    assert!(patch(&webhook).contains(&first.to_string()));
    front.state.lock().expect("no panic").tagged = second;
    assert_eq!(ask(&webhook, "validate", &front.image()), json!({ "uid": "1", "allowed": true, "warnings": [] }));
    assert_eq!(front.state.lock().expect("no panic").pulls_by_tag, 0);
    drop(webhook);

    front.state.lock().expect("no panic").is_limited = true;
    let webhook = start(&[]);
    assert!(patch(&webhook).contains(&second.to_string()));
    assert_eq!(webhook.validate(&[second])[0]["action"], "pass");
    let by_tag = ask(&webhook, "validate", &front.image());
    assert!(by_tag["allowed"] == true && by_tag["warnings"].to_string().contains("last known digest"), "{by_tag}");
    assert_eq!(ask(&webhook, "validate", &format!("{}0", front.image()))["allowed"], false);
    drop(webhook);

    advise_in_policy(&network, &second.to_string());
    let advised = ask(&start(&[]), "validate", &front.image());
    assert!(advised["allowed"] == false && advised["status"].to_string().contains("TEAM-9"), "{advised}");
    let observed = ask(&start(&["--observe"]), "validate", &front.image());
    assert!(observed["allowed"] == true && observed["warnings"].to_string().contains("observed only"), "{observed}");
}

#[test]
fn an_unfinished_audit_holds_while_the_registry_is_at_its_limit() {
    let (network, mut shelf) = (network(2), Shelf::default());
    add_to_policy(&network, "[gate]\nunknown = \"warn\"\n");
    let image = shelf.push(&network.world, "image", installed("evil"));
    advise_in_policy(&network, "pkg:pypi/evil@1.0");
    let front = Front::start(shelf, image);
    let decide = || Webhook::start(&network.world, &front.url, &["--server", &network.server]).validate(&[image]).remove(0);
    assert_eq!(decide()["action"], "block");
    let mut stored =
        std::fs::read_dir(network.world.path("admission/cache/derived")).expect("a cache").map(|file| file.expect("listed").path());
    let stored = stored.find(|path| path.to_string_lossy().contains("/audit-")).expect("an audit");
    let mut audit: Value = serde_json::from_slice(&std::fs::read(&stored).expect("stored")).expect("JSON");
    audit["auditedAt"] = json!(quorate_proto::Timestamp::from_unix_seconds(0));
    let unfinished = audit.to_string().replace("emporary\":false", "emporary\":true");
    assert!(unfinished.contains("emporary\":true"), "{unfinished}");
    std::fs::write(stored, unfinished).expect("written");
    front.state.lock().expect("no panic").is_limited = true;
    assert_eq!(decide()["action"], "block");
}
