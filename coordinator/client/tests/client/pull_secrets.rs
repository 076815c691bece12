//! Admission with the pull secrets of pods and with credential helpers: against a registry with a login, and a stand-in for the API server.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::sync::{Arc, Mutex, MutexGuard};

use data_encoding::BASE64;
use quorate_images::{ImageError, Location, Login, Registry};
use quorate_proto::Digest;
use quorate_tests::images::tar;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::{Value, json};

use crate::consumers::network;
use crate::network::Network;
use crate::web::TLS_HANDSHAKE;
use crate::webhook::{Shelf, Webhook};
use crate::world::World;

const PASSWORD: &str = "first-password";
/// The webhook names this file of the image in a warning.
const PRIVATE_FILE: &str = "/app/takeover-plan";
const DENIED: &str = "refuses access";

/// A registry with the private image `shop:1`, and an API server.
struct Scene {
    network: Network,
    registry: String,
    api_port: String,
    digest: Digest,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    password: String,
    is_limited: bool,
    token: String,
    /// The API server's objects by their paths.
    objects: BTreeMap<String, Value>,
}

/// The path and the `Authorization` header of a request.
fn request(stream: impl Read) -> (String, String) {
    let lines: Vec<_> = BufReader::new(stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let path = lines.first().and_then(|line| line.split(' ').nth(1)).unwrap_or_default();
    (path.to_owned(), lines.iter().find_map(|line| line.strip_prefix("authorization: ")).unwrap_or_default().to_owned())
}

fn respond(mut stream: impl Write, head: &str, body: &str) {
    let _ = write!(stream, "HTTP/1.1 {head}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    let _ = stream.flush();
}

fn auth(password: &str) -> String {
    BASE64.encode(format!("shop:{password}").as_bytes())
}

/// The repository `shop` wants the login. The repository `copy` is open, and has the same manifest without its blobs.
fn serve_registry(shelf: String, digest: Digest, state: Arc<Mutex<State>>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let mut first = [0];
            if stream.peek(&mut first).is_err() || first == [TLS_HANDSHAKE] {
                continue;
            }
            let (path, login) = request(&stream);
            let state = state.lock().expect("no panic");
            let manifest = format!("302 Found\r\nLocation: {shelf}/v2/shop/manifests/{digest}");
            let head = match path.as_str() {
                _ if state.is_limited => "429 Too Many Requests".to_owned(),
                _ if path == format!("/v2/copy/manifests/{digest}") => manifest,
                _ if path.starts_with("/v2/copy/") => "404 Not Found".to_owned(),
                _ if login != format!("Basic {}", auth(&state.password)) => "401 No\r\nWWW-Authenticate: Basic realm=\"shop\"".to_owned(),
                "/v2/shop/manifests/1" => manifest,
                _ => format!("302 Found\r\nLocation: {shelf}{path}"),
            };
            respond(&stream, &head, "");
        }
    });
    address
}

/// Serves over TLS with the certificate `ca.crt`, and returns the port.
fn serve_api(world: &World, state: Arc<Mutex<State>>) -> String {
    let words = "req -x509 -days 2 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=api -addext basicConstraints=CA:FALSE \
                 -addext subjectAltName=IP:127.0.0.1 -keyout api.key -out ca.crt";
    let made = Command::new("openssl").args(words.split_whitespace()).current_dir(world.home.path()).output().expect("openssl");
    assert!(made.status.success(), "{made:?}");
    let chain = vec![CertificateDer::from_pem_file(world.path("ca.crt")).expect("a certificate")];
    let key = PrivateKeyDer::from_pem_file(world.path("api.key")).expect("a key");
    let config = rustls::ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
    let config = config.with_safe_default_protocol_versions().expect("versions").with_no_client_auth();
    let config = Arc::new(config.with_single_cert(chain, key).expect("a pair"));
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = listener.local_addr().expect("bound").port().to_string();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let mut stream = rustls::StreamOwned::new(rustls::ServerConnection::new(Arc::clone(&config)).expect("TLS"), stream);
            let (path, login) = request(&mut stream);
            let state = state.lock().expect("no panic");
            match state.objects.get(&path) {
                _ if login != format!("Bearer {}", state.token) => respond(stream, "401 Unauthorized", ""),
                Some(object) => respond(stream, "200 OK", &object.to_string()),
                None => respond(stream, "404 Not Found", ""),
            }
        }
    });
    port
}

impl Scene {
    fn new() -> Self {
        let (network, mut shelf) = (network(2), Shelf::default());
        let digest = shelf.push(&network.world, "image", tar(&[(format!("{}*", &PRIVATE_FILE[1..]), "#!/bin/sh\n")]));
        let state = Arc::new(Mutex::new(State { password: PASSWORD.to_owned(), ..State::default() }));
        let registry = serve_registry(shelf.serve(), digest, Arc::clone(&state));
        let scene = Self { api_port: serve_api(&network.world, Arc::clone(&state)), network, registry, digest, state };
        scene.issue_token("first-token");
        scene
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic")
    }

    fn issue_token(&self, token: &str) {
        token.clone_into(&mut self.state().token);
        self.network.world.file("token", token.as_bytes());
    }

    /// Stores a secret of the type `dockerconfigjson` or `dockercfg`.
    fn store(&self, namespace: &str, name: &str, kind: &str, document: &Value) {
        let data = json!({ format!(".{kind}"): BASE64.encode(document.to_string().as_bytes()) });
        let secret = json!({ "type": format!("kubernetes.io/{kind}"), "data": data });
        self.state().objects.insert(format!("/api/v1/namespaces/{namespace}/secrets/{name}"), secret);
    }

    fn store_login(&self, namespace: &str, name: &str, password: &str) {
        self.store(namespace, name, "dockerconfigjson", &json!({ "auths": { &self.registry: { "auth": auth(password) } } }));
    }

    /// A webhook that reads the secrets of the namespaces `shop` and `rival`.
    fn webhook(&self) -> Webhook<'_> {
        let world = &self.network.world;
        let path = format!("{}:/usr/bin:/bin", world.home.path().display());
        let variables = [
            ("KUBERNETES_SERVICE_HOST", "127.0.0.1"),
            ("KUBERNETES_SERVICE_PORT", &self.api_port),
            ("DOCKER_CONFIG", "."),
            ("PATH", &path),
            ("RUST_LOG", "debug"),
        ];
        let options = ["--server", &self.network.server, "--pull-secrets-of=shop", "--pull-secrets-of=rival", "--service-account=."];
        Webhook::start_with(world, &format!("http://{}", self.registry), &options, &variables)
    }

    /// A pod with an image of the registry.
    fn pod(&self, image: &str, secrets: &[&str]) -> Value {
        let secrets: Vec<_> = secrets.iter().map(|name| json!({ "name": name })).collect();
        let containers = json!([{ "name": "app", "image": format!("{}/{image}", self.registry) }]);
        json!({ "kind": "Pod", "spec": { "containers": containers, "imagePullSecrets": secrets } })
    }
}

#[track_caller]
fn assert_admitted(webhook: &Webhook<'_>, namespace: &str, object: &Value) {
    let answer = webhook.ask_about("validate", namespace, object);
    assert!(answer["response"]["allowed"] == true && answer.to_string().contains(PRIVATE_FILE), "{answer}");
}

#[track_caller]
fn assert_refused(webhook: &Webhook<'_>, namespace: &str, object: &Value, words: &str) {
    let answer = webhook.ask_about("validate", namespace, object);
    let said = answer.to_string();
    assert!(answer["response"]["allowed"] == false && said.contains(words) && !said.contains(PRIVATE_FILE), "{answer}");
}

#[test]
fn the_secrets_of_a_pod_or_of_its_service_account_are_tried_and_never_logged() {
    let scene = Scene::new();
    let webhook = scene.webhook();
    scene.store_login("shop", "old", "old-password");
    scene.store_login("shop", "new", PASSWORD);
    scene.store("shop", "broken", "dockerconfigjson", &json!({ "auths": PASSWORD }));
    for (secrets, words) in [
        (&[][..], "add one to `imagePullSecrets`"),
        (&["old"], "pull secrets were refused too"),
        (&["absent"], "the secret `absent` does not exist"),
        (&["broken"], "`broken` is not a valid pull secret"),
        (&["../../rival/secrets/new"], "is not a valid name"),
    ] {
        assert_refused(&webhook, "shop", &scene.pod("shop:1", secrets), words);
    }
    assert_admitted(&webhook, "shop", &scene.pod("shop:1", &["absent", "broken", "old", "new"]));
    assert_refused(&webhook, "unlisted", &scene.pod("shop:1", &["new"]), "admission.pullSecretsOf");

    scene.issue_token("second-token");
    let mut template = scene.pod("shop:1", &[]);
    template["spec"]["serviceAccountName"] = json!("web");
    let account = json!({ "imagePullSecrets": [{ "name": "new" }] });
    scene.state().objects.insert("/api/v1/namespaces/shop/serviceaccounts/web".to_owned(), account);
    let answer = webhook.ask_about("validate", "shop", &json!({ "kind": "Deployment", "spec": { "template": template } })).to_string();
    assert!(answer.contains(PRIVATE_FILE) && !answer.contains("last known"), "{answer}");

    drop(webhook);
    let logs =
        ["webhook.log", "admission/decisions.jsonl"].map(|name| std::fs::read_to_string(scene.network.world.path(name)).expect("a log"));
    for secret in [PASSWORD, &auth(PASSWORD), "old-password", "first-token", "second-token"] {
        assert!(logs.iter().all(|log| !log.is_empty() && !log.contains(secret)), "{secret}");
    }
}

#[test]
fn a_login_is_sent_only_where_the_kubelet_would_send_it() {
    let scene = Scene::new();
    let (webhook, registry) = (scene.webhook(), &scene.registry);
    let port = registry.rsplit(':').next().expect("a port");
    let uses = |address: &str| {
        scene.store("shop", "old-form", "dockercfg", &json!({ address: { "username": "shop", "password": PASSWORD } }));
        webhook.ask_about("validate", "shop", &scene.pod("shop:1", &["old-form"])).to_string()
    };
    for address in ["127.0.0.1".to_owned(), format!("*.1:{port}"), format!("{registry}/other"), "https://index.docker.io/v1/".to_owned()] {
        assert!(uses(&address).contains("no pull secret for this image"), "{address}");
    }
    for address in [format!("https://{registry}/v1/"), format!("http://{registry}/v2/shop"), format!("*.0.0.*:{port}/sh")] {
        let answer = uses(&address);
        assert!(answer.contains(PRIVATE_FILE) && !answer.contains("last known"), "{address}: {answer}");
    }
}

#[test]
fn a_private_image_is_known_only_to_its_namespace_even_while_the_registry_is_at_its_limit() {
    let scene = Scene::new();
    let (pinned, webhook) = (format!("shop@{}", scene.digest), scene.webhook());
    scene.store_login("shop", "login", PASSWORD);
    scene.store_login("rival", "login", "guessed");
    assert_refused(&webhook, "rival", &scene.pod(&pinned, &["login"]), DENIED);
    assert_admitted(&webhook, "shop", &scene.pod(&pinned, &["login"]));
    assert_admitted(&webhook, "shop", &scene.pod("shop:1", &["login"]));
    let assert_hidden = |webhook: &Webhook<'_>, words| {
        for (namespace, secrets) in [("rival", &["login"][..]), ("rival", &[]), ("unlisted", &[])] {
            assert_refused(webhook, namespace, &scene.pod(&pinned, secrets), words);
            assert_eq!(webhook.ask_about("mutate", namespace, &scene.pod("shop:1", secrets))["response"]["patch"], Value::Null);
        }
    };
    assert_hidden(&webhook, DENIED);
    assert_refused(&webhook, "rival", &scene.pod(&format!("copy@{}", scene.digest), &[]), "");
    drop(webhook);

    scene.state().is_limited = true;
    scene.store_login("shop", "login", "a later password");
    let webhook = scene.webhook();
    assert_hidden(&webhook, "429");
    assert_admitted(&webhook, "shop", &scene.pod("shop:1", &["login"]));
    "no longer valid".clone_into(&mut scene.state().token);
    assert_admitted(&webhook, "shop", &scene.pod("shop:1", &["login"]));
}

#[test]
fn a_credential_helper_is_asked_again_when_its_token_has_changed() {
    let scene = Scene::new();
    let world = &scene.network.world;
    world.file("config.json", json!({ "credHelpers": { &scene.registry: "cloud" } }).to_string().as_bytes());
    let script = r#"#!/bin/sh
[ "$1 $(cat)" = "get REGISTRY" ] && printf '{"Username": "shop", "Secret": "%s"}' "$(cat "${0%/*}/issued")"
"#;
    world.file("docker-credential-cloud", script.replace("REGISTRY", &scene.registry).as_bytes());
    std::fs::set_permissions(world.path("docker-credential-cloud"), std::fs::Permissions::from_mode(0o755)).expect("changed");
    scene.store_login("shop", "expired", "old-password");
    let webhook = scene.webhook();
    for (token, namespace, secrets) in [("morning", "unlisted", &[][..]), ("noon", "unlisted", &[]), ("night", "shop", &["expired"])] {
        token.clone_into(&mut scene.state().password);
        world.file("issued", token.as_bytes());
        let answer = webhook.ask_about("validate", namespace, &scene.pod("shop:1", secrets)).to_string();
        assert!(answer.contains(PRIVATE_FILE) && !answer.contains("last known"), "{token}: {answer}");
    }
}

#[test]
fn credentials_for_a_path_are_used_and_a_damaged_file_is_named() {
    let scene = Scene::new();
    let world = &scene.network.world;
    let image = format!("{}/shop:1", scene.registry);
    let search = || world.run(&["audit", "--against", "list", "--image", &image]);
    crate::projects::write(world, &[("list", "pkg:npm/bad"), (".docker/config.json", "{\"auths\": {")]);
    let ran = search();
    assert!(ran.code == 2 && ran.stderr.contains(DENIED) && ran.stderr.contains("config.json` is not valid JSON"), "{}", ran.stderr);
    let auths = json!({ &scene.registry: { "auth": auth("other") }, format!("{}/shop", scene.registry): { "auth": auth(PASSWORD) } });
    crate::projects::write(world, &[(".config/containers/auth.json", &format!("\u{feff}{}", json!({ "auths": auths })))]);
    let ran = search();
    assert!(ran.stdout.contains(&scene.digest.to_string()), "{}{}", ran.stdout, ran.stderr);
}

#[tokio::test]
async fn a_registry_is_trusted_under_a_configured_authority() {
    let world = World::new();
    let image = Location::reference(&format!("127.0.0.1:{}/shop:1", serve_api(&world, Arc::default()))).expect("a reference");
    let ask = async || Registry::with_login(&image, &Login::new("shop", PASSWORD)).await.expect("opens").top().await;
    assert!(matches!(ask().await, Err(ImageError::Registry(..))));
    quorate_registries::http::authorities::trust(&std::fs::read(world.path("ca.crt")).expect("written"));
    assert!(matches!(ask().await, Err(ImageError::Denied(_))));
}
