//! Go modules and Maven releases at a real coordinator: by name, by sum, in lower case, and in its OSV feed and its search.

use quorate_proto::account::Account;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, ModuleSum};
use quorate_tests::{different, identical};
use serde_json::json;

use crate::consumers::{network, pack};
use crate::network::Network;

fn file(release: &str, name: &str) -> ArtifactId {
    let slot = ArtifactSlot { package: release.parse().expect("a purl"), file: name.parse().expect("a name") };
    ArtifactId { slot, digest: Digest::of(release.as_bytes()) }
}

/// Each of the first operators reproduces a module, and signs one of these sums for it.
fn sign(network: &mut Network, module: &ArtifactId, sums: &[ModuleSum]) {
    let signed = network.world.members.iter_mut().zip(sums).map(|(member, sum)| {
        let mut result = member.result(module, identical(module), member.position());
        result.account = Some(Box::new(Account { sum: Some(*sum), ..Account::default() }));
        member.enters(module, result)
    });
    let items: Vec<_> = signed.collect();
    network.submit(&items);
    network.await_state(module, "reproduced");
}

fn page(network: &Network, path: &str) -> Vec<u8> {
    std::process::Command::new("curl").args(["-sfL", &format!("{}{path}", network.server)]).output().expect("curl runs").stdout
}

#[test]
fn a_module_is_found_by_its_sum_and_in_lower_case() {
    let (mut network, module) = (network(2), file("pkg:golang/go.example/Team/a@v1.0.0", "v1.0.0.zip"));
    let [sum, claimed] = [[0xff; 32], [1; 32]].map(|bytes| ModuleSum(Digest::from_bytes(bytes)));
    sign(&mut network, &module, &[claimed, sum, sum]);
    pack(&network);
    let line = |sum| format!("go.example/Team/a v1.0.0 {sum}");
    for (target, code) in [
        (sum.to_string(), 0),
        (line(sum), 0),
        // One operator alone says nothing.
        (claimed.to_string(), 3),
        (line(claimed), 1),
        ("go.example/team/a@v1.0.0".to_owned(), 0),
        ("go.example/TEAM/a@v1.0.0".to_owned(), 3),
    ] {
        assert_eq!(network.ask(&["verify", &target]).code, code, "{target}");
    }
    let bill = json!({"bomFormat": "CycloneDX", "components": [{"name": "a", "purl": "pkg:golang/go.example/team/a@v1.0.0"}]});
    for (name, text, code) in [
        ("go.sum", line(sum), 0),
        ("go.sum", line(claimed), 1),
        ("go.sum", line(sum).replace("Team", "team"), 3),
        ("bom.json", bill.to_string(), 0),
    ] {
        network.world.file(name, text.as_bytes());
        assert_eq!([network.ask(&["audit", name]).code, network.ask(&["audit", name, "--pack", "all.pack"]).code], [code; 2], "{text}");
    }
    for (typed, shown) in [(sum.to_string(), format!(">{sum}<")), ("go.example/Team/a@v1.0.0".to_owned(), ">Release v1.0.0<".to_owned())] {
        let query: String = url::form_urlencoded::byte_serialize(typed.as_bytes()).collect();
        assert!(String::from_utf8_lossy(&page(&network, &format!("/search?q={query}"))).contains(&shown), "{typed}");
    }
}

#[test]
fn suspect_releases_are_in_the_osv_feed_as_scanners_name_them() {
    let mut network = network(2);
    for (bad, ecosystem, name) in [
        (file("pkg:golang/go.example/Team/a@v1.0.0", "v1.0.0.zip"), "Go", "go.example/Team/a"),
        (file("pkg:maven/org.example/a@1.0.0", "a-1.0.0.jar"), "Maven", "org.example:a"),
    ] {
        let items: Vec<_> = network.world.members.iter_mut().map(|member| member.says(&bad, different("other", "A.class"))).collect();
        network.submit(&items);
        network.await_state(&bad, "suspect");
        let mut zip =
            zip::ZipArchive::new(std::io::Cursor::new(page(&network, &format!("/api/v1/osv/{ecosystem}/all.zip")))).expect("a zip");
        let record: serde_json::Value = serde_json::from_reader(zip.by_index(0).expect("a record")).expect("JSON");
        assert_eq!((&record["affected"][0]["package"]["name"], &record["affected"][0]["versions"]), (&json!(name), &json!(["1.0.0"])));
    }
}
