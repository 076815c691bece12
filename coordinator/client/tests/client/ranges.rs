//! `quorate affected` with ranges: each ecosystem has its own order, and a version without one is never cleared.

use quorate_proto::Digest;
use quorate_proto::provenance::ResourceDescriptor;
use quorate_proto::result::{Environment, EnvironmentClass, RebuildResult};
use quorate_tests::{artifact, identical};
use serde_json::json;

use crate::affected::{network, provenance_of};
use crate::network::Network;

/// A coordinator with one build, which used packages of every ecosystem.
fn one_build() -> Network {
    let mut network = network(1);
    let (member, built) = (&network.world.members[0], artifact("built", "1.0", b"built"));
    let used = ["npm/early@5.0.0-0", "cargo/late@1.0.0-post", "pypi/torch@2.0%2Bcpu", "pypi/odd@2004d", "deb/debian/zlib1g@1:1.2-9"];
    let used = used.map(|path| ResourceDescriptor::file("file", format!("pkg:{path}"), Digest::of(path.as_bytes())));
    let provenance = provenance_of(used.into(), built.digest, member.key());
    let packages = [("libc6", "2.36-9+deb12u14"), ("xz-utils", "5.6.2-1"), ("repacked", "1:1.2.13.dfsg-1")];
    let packages = packages.map(|(name, version)| json!({"name": name, "architecture": "amd64", "version": version}));
    let inventory = json!({"packages": packages, "tools": [{"name": "node", "version": "unknown"}]}).to_string().into_bytes();
    let result = RebuildResult {
        provenance: Some(Digest::of(&provenance)),
        environment: Environment { class: EnvironmentClass::Host, digest: Digest::of(&inventory) },
        ..member.result(&built, identical(&built), member.position())
    };
    let item = member.sign(&built, result);
    network.submit(&[item]);
    network.submit_evidence(&[provenance, inventory]);
    network
}

/// Exit code 0 is "none", 1 finds the build, and 2 names a version that cannot be ordered.
fn assert_answer(network: &Network, question: [&str; 2], code: i32) {
    let ran = network.ask(&["affected", question[0], question[1]]);
    let said = (ran.stdout.contains("pkg:pypi/built@1.0"), ran.stderr.contains("cannot be compared"), ran.stderr.contains("refused"));
    assert_eq!((ran.code, said), (code, (code == 1, code == 2, false)), "{question:?}: {}{}", ran.stdout, ran.stderr);
}

#[test]
fn a_typed_range_follows_the_order_of_its_ecosystem() {
    let network = one_build();
    for (option, range, code) in [
        ("--tool", "libc6<2.36.1-1", 1),
        ("--tool", "libc6>=2.36.1-1", 0),
        ("--tool", "libc6<2.36-9+deb12u9", 0),
        ("--tool", "xz-utils>=5.6.0,<5.6.2", 0),
        ("--tool", "xz-utils<=5.6.2", 1),
        ("--tool", "early<5.0.0", 1),
        ("--tool", "early>=5.0.0", 0),
        ("--tool", "torch<=2.0", 1),
        ("--tool", "libc6<latest", 2),
        ("--tool", "node>20", 2),
        ("--tool", "libc6>=2.x", 2),
        ("--tool", "repacked<=1.2.13", 1),
        ("--tool", "repacked<1.2.13", 0),
        ("--purl", "npm:early<5.0.0", 1),
        ("--purl", "npm:early>=5.0.0", 0),
        ("--purl", "cargo:late<1.0.0", 1),
        ("--purl", "deb:zlib1g<1.2.1-1", 1),
        ("--purl", "npm:early<4.x", 2),
        ("--purl", "pypi:odd<2000", 2),
    ] {
        assert_answer(&network, [option, range], code);
    }
}

#[test]
fn a_range_of_an_osv_record_follows_the_order_of_its_ecosystem() {
    let network = one_build();
    let cases = [
        ("npm", "early", json!([{"introduced": "0"}, {"fixed": "5.0.0"}]), 1),
        ("npm", "early", json!([{"introduced": "5.0.0"}]), 0),
        ("npm", "early", json!([{"introduced": "0"}, {"introduced": "4.0.0"}, {"fixed": "2.0.0"}, {"fixed": "5.0.0"}]), 1),
        ("npm", "early", json!([{"introduced": "0"}, {"fixed": "2.0.0"}, {"introduced": "0"}, {"fixed": "5.0.0"}]), 1),
        ("npm", "early", json!([{"fixed": "2.0.0"}, {"introduced": "0"}]), 0),
        ("npm", "early", json!([{"introduced": "1.0.0"}, {"fixed": "soon"}]), 2),
        ("npm", "early", json!([{"introduced": "2.0.0"}, {"introduced": "0"}, {"fixed": "2.0.0"}]), 1),
        ("npm", "early", json!([{"last_affected": "2.0.0"}, {"introduced": "2.0.0"}]), 0),
        ("Debian:12", "zlib1g", json!([{"introduced": "3.0-1"}, {"fixed": "1:1.2.1-1"}]), 1),
        ("PyPI", "odd", json!([{"introduced": "0"}, {"last_affected": "2000"}]), 2),
    ];
    for (at, (ecosystem, name, events, code)) in cases.into_iter().enumerate() {
        let affected = json!({"package": {"ecosystem": ecosystem, "name": name}, "ranges": [{"type": "ECOSYSTEM", "events": events}]});
        let file = network.world.file(&format!("osv-{at}.json"), json!({"affected": [affected]}).to_string().as_bytes());
        assert_answer(&network, ["--list", &file.display().to_string()], code);
    }
    // The epoch puts it after the fix. But the record names a source package, whose other binary packages nobody can ask for.
    let ranges = json!([{"type": "ECOSYSTEM", "events": [{"introduced": "0"}, {"fixed": "3.0-1"}]}]);
    let record = json!({"affected": [{"package": {"ecosystem": "Debian:12", "name": "zlib1g"}, "ranges": ranges}]});
    network.world.file("osv.json", record.to_string().as_bytes());
    let ran = network.ask(&["affected", "--list", "osv.json"]);
    assert!(ran.code == 2 && ran.stderr.contains("no known version") && ran.stderr.contains("source packages"), "{}", ran.stderr);
}
