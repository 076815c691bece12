//! `audit --attach`: admission and later audits learn a team's declarations from a signed audit, and nothing else.

use quorate_tests::cluster::Registry;
use quorate_tests::images::{layout, tar};
use serde_json::json;

use crate::consumers::{add_to_policy, advise_in_policy, network};
use crate::image_decisions::audit;
use crate::images::installed;
use crate::network::Network;
use crate::webhook::{Shelf, Webhook};
use crate::world::Ran;

const OWN: [(&str, &str); 1] = [("app/main.py", "serve()\n")];

/// A checkout, a base image with a package that no index has, and a person who may vouch for the image `web`.
struct Team {
    network: Network,
    shelf: String,
}

impl Team {
    fn new() -> Self {
        let network = network(2);
        let home = network.world.home.path();
        layout(&home.join("base"), &[installed("old")]);
        std::fs::create_dir(home.join("checkout")).expect("writable");
        network.world.file("checkout/main.py", OWN[0].1.as_bytes());
        let key = network.world.run(&["declare", "key", "builder.key"]).stdout;
        let limit = "packages = [\"pkg:oci/web*\"]";
        add_to_policy(&network, &format!("[[person]]\nname = \"builder\"\nkey = \"{}\"\nmay = [\"vouch\"]\n{limit}\n", key.trim()));
        Self { network, shelf: Shelf::default().serve() }
    }

    fn attach(&self, image: &str, options: &[&str]) -> Ran {
        let usual = ["--image", image, "--source=checkout", "--base=./base", "--attach", "--key=builder.key"];
        audit(&self.network, &self.shelf, &[&usual, options].concat())
    }

    /// Asks a new webhook, which has only the stored files of earlier ones.
    #[track_caller]
    fn assert_admits(&self, image: &str, is_admitted: bool, words: &str) {
        let webhook = Webhook::start(&self.network.world, &self.shelf, &["--server", &self.network.server, "--strict"]);
        let answer = webhook.ask("validate", &[json!({ "name": "web", "image": image })]);
        let log = std::fs::read_to_string(self.network.world.path("admission/decisions.jsonl")).expect("a log");
        let line = log.lines().last().expect("a decision");
        assert!(answer["response"]["allowed"] == is_admitted && line.contains(words), "{answer}\n{line}");
    }
}

#[track_caller]
fn assert_ends(ran: &Ran, code: i32, words: &str) {
    let said = format!("{}{}", ran.stdout, ran.stderr);
    assert!(ran.code == code && said.contains(words), "{}: {said}", ran.code);
}

#[test]
fn an_audit_that_could_not_count_is_refused_before_it_begins() {
    let team = Team::new();
    assert_ends(&team.attach("./base", &[]), 2, "push the image");
    assert_ends(&team.attach("127.0.0.1:1/other:1", &[]), 2, "this person is limited to pkg:oci/web*");
    let unsigned = audit(&team.network, &team.shelf, &["--image=127.0.0.1:1/web:1", "--attach"]);
    assert_ends(&unsigned, 2, "no key was found");
    let packer = audit(&team.network, &team.shelf, &["--image=127.0.0.1:1/web:1", "--attach", "--key=team.key"]);
    assert_ends(&packer, 2, "may = [\"vouch\"]");
}

#[test]
#[ignore = "foreign: a registry"]
fn strict_admission_takes_what_a_signed_audit_declares_and_nothing_else() {
    let (team, registry) = (Team::new(), Registry::start(false));
    let image = registry.push("web:1", &[installed("old"), tar(&OWN)]);
    team.assert_admits(&image, false, "such as /app/main.py");
    assert_ends(&team.attach(&image, &[]), 0, "is attached as");
    team.assert_admits(&image, true, "the audit signed by builder");
    assert_ends(&audit(&team.network, &team.shelf, &["--image", &image]), 0, "1 base, 1 own");

    // What the person has only tolerated is not declared.
    let added = registry.push("web:2", &[installed("old"), tar(&OWN), tar(&[("app/added.py", "added()\n")])]);
    assert_ends(&team.attach(&added, &[]), 3, "nothing was attached");
    assert_ends(&team.attach(&added, &["--allow-unknown"]), 0, "is attached as");
    team.assert_admits(&added, false, "1 file that can run, such as /app/added.py");

    // The list of referrers is not signed, so anybody who can push can copy it.
    let list_of = |name: &str| registry.client(registry.logins(), &format!("crane digest %/{name}")).replace(':', "-");
    let other = registry.push("web:3", &[installed("old"), tar(&[("app/main.py", "other()\n")])]);
    registry.client(registry.logins(), &format!("crane copy %/web:{} %/web:{}", list_of("web:1"), list_of("web:3")));
    team.assert_admits(&other, false, "such as /app/main.py");
    for tag in ["1".to_owned(), list_of("web:1")] {
        registry.client(registry.logins(), &format!("crane copy %/web:{tag} %/shop:{tag}"));
    }
    team.assert_admits(&image.replace("/web:", "/shop:"), false, "its signed audit does not count");

    drop(registry);
    team.assert_admits(&image, true, "the audit signed by builder");
    advise_in_policy(&team.network, "pkg:pypi/old@1.0");
    team.assert_admits(&image, false, "pkg:pypi/old@1.0");
}

#[test]
#[ignore = "foreign: a registry"]
fn an_audit_that_is_taken_off_the_image_counts_no_more() {
    let (team, registry) = (Team::new(), Registry::start(false));
    let image = registry.push("web:1", &[installed("old"), tar(&OWN)]);
    let said = team.attach(&image, &[]).stderr;
    let referrer = said.split_once("is attached as ").and_then(|(_, rest)| rest.split_whitespace().next()).expect("named");
    team.assert_admits(&image, true, "the audit signed by builder");
    // This leaves the audit in the list of referrers.
    registry.client(registry.logins(), &format!("crane delete {referrer}"));
    team.assert_admits(&image, false, "such as /app/main.py");
}
