//! Five images that are made as teams make them. Each passes with one command, and no longer once it is altered.

mod builds;
mod upstream;

use quorate_proto::SecretKey;
use quorate_tests::cluster::Registry;
use quorate_tests::identical;
use quorate_tests::images::{layout, tar};
use serde_json::json;

use self::builds::Build;
use self::upstream::{GOOD, LISTED, Upstream};
use crate::advise::key_file;
use crate::consumers::{add_to_policy, advise_in_policy, network};
use crate::network::Network;
use crate::webhook::{Webhook, registry_options};
use crate::world::Ran;

/// The seed of the key that signs audits.
const RELEASER: u8 = 62;

/// A team with its registry. Operators have reproduced all packages, also the release that an advisory names.
struct Team {
    network: Network,
    registry: Registry,
    upstream: Upstream,
}

impl Team {
    fn new(listed: &str) -> Self {
        let mut network = network(2);
        let upstream = Upstream::publish(&network.world.home.path().join("upstream"));
        let mut items = Vec::new();
        for member in &mut network.world.members[..2] {
            items.extend(upstream.files.iter().map(|file| member.says(file, identical(file))));
        }
        network.submit(&items);
        network.await_state(upstream.files.last().expect("a file"), "reproduced");
        let key = SecretKey::from_seed(&[RELEASER; 32]).signer_id();
        add_to_policy(&network, &format!("[[person]]\nname = \"releaser\"\nkey = \"{key}\"\nmay = [\"vouch\"]\n"));
        advise_in_policy(&network, listed);
        network.world.file("listed.txt", listed.as_bytes());
        Self { network, registry: Registry::start(false), upstream }
    }

    /// Pushes an image, and returns its reference with the digest.
    fn push(&self, layers: &[Vec<u8>]) -> String {
        let folder = tempfile::tempdir().expect("a folder");
        let digest = layout(folder.path(), layers);
        self.registry.client(folder.path(), &format!("crane push . %/shop:{}", digest.to_hex()));
        format!("{}/shop@{digest}", self.registry.address)
    }

    /// The options with which the team says what is its own.
    fn declarations(&self, build: &Build) -> Vec<String> {
        let source = format!("--source={}", build.folder.join("checkout").display());
        let base = format!("--base={}", self.push(&[build.layer("base")]));
        [source, base].into_iter().chain(build.compiled.map(|digest| format!("--own={digest}"))).collect()
    }

    fn audit(&self, image: &str, options: &[String]) -> Ran {
        let mut command =
            self.network.world.command(&["audit", "--image", image, "--policy=policy.toml", "--server", &self.network.server]);
        command.args(registry_options(&self.upstream.address)).args(options);
        // Reading this machine's certificate authorities would take longer than the audit.
        command.env("SSL_CERT_FILE", self.network.world.path("webhook.crt"));
        command.env("PATH", std::env::var_os("PATH").expect("a search path")).output().expect("runs").into()
    }

    /// The one command of the team's pipeline.
    fn release(&self, image: &str, declarations: &[String]) -> Ran {
        let signing = ["--attach".to_owned(), format!("--key={}", key_file(&self.network, RELEASER))];
        self.audit(image, &[declarations, &signing].concat())
    }
}

#[track_caller]
fn assert_says(ran: &Ran, codes: &[i32], text: &str) {
    assert!(codes.contains(&ran.code) && ran.stdout.contains(text), "{text}: {}: {}{}", ran.code, ran.stdout, ran.stderr);
}

#[track_caller]
fn assert_admission(webhook: &Webhook<'_>, image: &str, refusal: Option<&str>) {
    let response = &webhook.ask("validate", &[json!({ "name": "shop", "image": image })])["response"];
    assert_eq!(response["allowed"], refusal.is_none(), "{refusal:?}: {response}");
    assert!(refusal.is_none_or(|text| response["status"].to_string().contains(text)), "{refusal:?}: {response}");
}

/// Builds an image with each release of its library, and alters the good one: each of `changed` grows, and each of `added` is new.
fn only_the_honest_image_passes(make: fn(&Upstream, &str) -> Build, listed: &str, changed: &[&str], added: &[&str]) {
    let team = Team::new(listed);
    let webhook = Webhook::start(&team.network.world, &team.upstream.address, &["--strict", "--server", &team.network.server]);
    let against = ["--against=listed.txt".to_owned()];

    let build = make(&team.upstream, GOOD);
    let (layers, declarations) = ([build.layer("base"), build.layer("root")], team.declarations(&build));
    let honest = team.push(&layers);
    if build.compiled.is_some() {
        // The program lies in an ignored folder of the checkout too.
        let unstated: Vec<_> = declarations.iter().filter(|option| !option.starts_with("--own")).cloned().collect();
        assert_says(&team.release(&honest, &unstated), &[3], "1 unowned file");
    }
    assert_says(&team.release(&honest, &declarations), &[0], " own");
    assert_says(&team.audit(&honest, &against), &[0], "none is listed");
    let absent = ["apk/alpine", "cargo", "deb/debian", "gem", "golang/go.example", "maven/org.example", "npm", "pypi", "rpm/fedora"];
    let absent = absent.map(|prefix| format!("pkg:{prefix}/absent\n")).concat() + "absent 1.0.0\n";
    team.network.world.file("absent.txt", absent.as_bytes());
    assert_says(&team.audit(&honest, &["--against=absent.txt".to_owned()]), &[0], "none is listed");
    assert_admission(&webhook, &honest, None);

    let changed = changed.iter().map(|entry| (*entry, [build.read(entry.trim_end_matches('*')), b"\nother()\n".to_vec()].concat()));
    for (entry, bytes) in changed.chain(added.iter().map(|entry| (*entry, b"other()\n".to_vec()))) {
        let altered = team.push(&[&layers[..], &[tar(&[(entry, bytes)])]].concat());
        let path = format!("/{}", entry.trim_end_matches('*'));
        let ran = team.release(&altered, &declarations);
        assert_says(&ran, &[1, 3], &path);
        // Without a signed audit, the team's other files are unexplained too, and the refusal names only the first ones.
        assert_admission(&webhook, &altered, Some(if ran.code == 1 { &path } else { "no package explains" }));
    }

    // The team declares this build as it did the other one.
    let build = make(&team.upstream, LISTED);
    let image = team.push(&[build.layer("base"), build.layer("root")]);
    assert_says(&team.release(&image, &team.declarations(&build)), &[1], "advisory TEAM-9");
    let (ecosystem, release) = listed.trim_start_matches("pkg:").split_once('/').expect("a package URL");
    assert_says(&team.audit(&image, &against), &[1], &format!("FAIL  {}  ({ecosystem}, {image})", release.replace('@', " ")));
    assert_admission(&webhook, &image, Some("advisory TEAM-9"));
}

#[test]
#[ignore = "foreign: uv, a registry"]
fn debian_with_a_uv_environment_passes_until_it_is_altered() {
    let changed = ["usr/bin/dash*", "app/.venv/bin/library*", "app/src/shop/__init__.py"];
    only_the_honest_image_passes(builds::with_uv, &format!("pkg:pypi/library@{LISTED}"), &changed, &["app/src/sitecustomize.py"]);
}

#[test]
#[ignore = "foreign: a registry"]
fn an_image_of_npm_ci_passes_until_it_is_altered() {
    let changed = ["usr/local/bin/node*", "app/node_modules/library/cli.js*", "app/server.js"];
    only_the_honest_image_passes(builds::with_npm, &format!("pkg:npm/library@{LISTED}"), &changed, &["app/node_modules/library.js"]);
}

#[test]
#[ignore = "foreign: a registry"]
fn distroless_with_a_go_program_passes_until_it_is_altered() {
    only_the_honest_image_passes(builds::with_go, &format!("pkg:golang/go.example/library@v{LISTED}"), &["server*"], &["usr/bin/sh*"]);
}

#[test]
#[ignore = "foreign: a registry"]
fn a_spring_boot_jar_passes_until_it_is_altered() {
    let changed = ["app/shop.jar", "opt/java/bin/java*"];
    only_the_honest_image_passes(builds::with_spring, &format!("pkg:maven/org.example/library@{LISTED}"), &changed, &["app/Agent.class"]);
}

#[test]
#[ignore = "foreign: a registry"]
fn alpine_passes_until_it_is_altered() {
    let changed = ["bin/busybox*", "app/vendor/library/__init__.py", "app/vendor/bin/library*", "app/start.sh*"];
    only_the_honest_image_passes(builds::on_alpine, &format!("pkg:apk/alpine/musl@{LISTED}-r0"), &changed, &["etc/profile.d/more.sh"]);
}
