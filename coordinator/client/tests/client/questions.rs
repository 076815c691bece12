//! Questions as people type them, each with its right answer, against a real coordinator. No unknown name ever gives 0.

use std::collections::BTreeSet;

use quorate_proto::result::{Environment, EnvironmentClass, RebuildResult};
use quorate_proto::{ArtifactId, ArtifactSlot, Digest};
use quorate_tests::{Member, artifact, different, identical, policy};
use serde_json::{Value, json};

use crate::affected::{COMMIT, FLIT, provenance_with};
use crate::network::Network;
use crate::world::{CONTENT, Ran};

/// What the commands say about the artifacts of [`network`].
const NEWER: &str = "click-8.1.8-py3-none-any.whl";
const OLDER: &str = "click-8.1.7-py3-none-any.whl";

/// A Debian package. Two operators have signed results under its name of today, and two under the one that it had before.
const DEBIAN: &str = "openssl_3.0.11-1~deb12u2_amd64.deb";

fn openssl() -> [ArtifactId; 2] {
    let package = "pkg:deb/debian/openssl@3.0.11-1~deb12u2?arch=amd64".parse().expect("a purl");
    let slot = ArtifactSlot { package, file: DEBIAN.parse().expect("a name") };
    let former = slot.former().expect("it had one");
    [slot, former].map(|slot| ArtifactId { slot, digest: Digest::of(DEBIAN.as_bytes()) })
}

/// Five operators have rebuilt `click` 8.1.7 and 8.1.8 and `left-pad`. `evil` is suspect, and two have rebuilt `fresh`.
pub(crate) fn network() -> Network {
    let mut members: Vec<Member> = (1..=5).map(Member::new).collect();
    let text = policy(3, &members);
    let (older, newer) = (artifact("click", "8.1.7", b"older"), artifact("click", "8.1.8", CONTENT));
    let slot =
        ArtifactSlot { package: "pkg:npm/left-pad@1.3.0".parse().expect("a purl"), file: "left-pad-1.3.0.tgz".parse().expect("a name") };
    let left_pad = ArtifactId { slot, digest: Digest::of(b"left-pad") };
    let (evil, fresh) = (artifact("evil", "1.0", b"evil"), artifact("fresh", "1.0", b"fresh"));
    let inventory = json!([{"name": "xz-utils", "version": "5.6.0"}, {"name": "gcc", "version": "4:12.2.0-3"}]).to_string().into_bytes();
    let (mut items, mut later, mut evidence) = (Vec::new(), Vec::new(), vec![b"{}".to_vec(), inventory.clone()]);
    for (at, member) in members.iter_mut().enumerate() {
        // The first two also publish the provenance of their last build.
        let (last, flit) = if at == 0 { (&newer, "3.10.1") } else { (&older, "3.9.0") };
        let same: Vec<_> = [&older, &newer, &left_pad].into_iter().filter(|about| at > 1 || *about != last).collect();
        let mut says = |about: &ArtifactId, outcome| {
            let environment = Environment { class: EnvironmentClass::Host, digest: Digest::of(b"{}") };
            let result = RebuildResult { environment, ..member.result(about, outcome, member.position()) };
            member.enters(about, result)
        };
        items.extend(same.into_iter().map(|about| says(about, identical(about))));
        items.push(says(&evil, different("other", "evil/backdoor.py")));
        match at {
            0 | 1 => items.push(says(&openssl()[0], identical(&openssl()[0]))),
            2 | 3 => later.push(says(&openssl()[1], identical(&openssl()[1]))),
            _ => {}
        }
        if at < 2 {
            items.push(says(&fresh, identical(&fresh)));
            let provenance = provenance_with(flit, last.digest, member.key());
            let result = RebuildResult {
                provenance: Some(Digest::of(&provenance)),
                environment: Environment { class: EnvironmentClass::Host, digest: Digest::of(&inventory) },
                ..member.result(last, identical(last), member.position())
            };
            items.push(member.sign(last, result));
            evidence.push(provenance);
        }
    }
    let mut network = Network::new(members, &text);
    network.submit(&items);
    network.submit_evidence(&evidence);
    for (about, state) in
        [(&older, "reproduced"), (&newer, "reproduced"), (&left_pad, "reproduced"), (&evil, "suspect"), (&fresh, "pending")]
    {
        network.await_state(about, state);
    }
    network.await_state(&openssl()[0], "pending");
    network.submit(&later);
    network.await_state(&openssl()[0], "reproduced");
    network
}

/// Arguments, exit code, and a part of the answer.
type Question = (&'static [&'static str], i32, &'static str);

const AFFECTED: &[Question] = &[
    (&["--tool", "flit-core 3.10.1"], 1, NEWER),
    (&["--tool", "Flit-Core==3.10.1"], 1, NEWER),
    (&["--tool", "flit-core@v3.10.1"], 1, NEWER),
    (&["--tool", "flit_core@3.10.1"], 1, NEWER),
    (&["--tool", "FLIT.CORE = 3.9"], 1, OLDER),
    (&["--tool", "flit-core"], 1, "2 artifacts affected"),
    (&["--tool", "flit-core>=3.9,<3.11"], 1, "2 artifacts affected"),
    (&["--tool", "flit-core > 3.9, < 4"], 1, NEWER),
    (&["--tool", "flit-core==3.10.*"], 1, NEWER),
    (&["--tool", "flit-core>=4"], 0, "known versions: 3.9.0, 3.10.1"),
    (&["--tool", "flit-core@9.9"], 2, "known versions: 3.9.0, 3.10.1"),
    (&["--tool", "flit-cores"], 2, "similar names that it knows: flit-core"),
    (&["--tool", "flit 3.10.1"], 2, "similar names that it knows: flit-core"),
    (&["--tool", "nonsense"], 2, "knows no tool `nonsense`"),
    (&["--tool", "flit-core@"], 2, "is not a version"),
    (&["--tool", "flit-core~=3.10"], 1, NEWER),
    (&["--tool", "flit-core~=3"], 2, "a range like"),
    (&["--tool", "xz-utils 5.6.0"], 1, "xz-utils 5.6.0"),
    (&["--tool", "xz-utils 5.6.1"], 2, "known versions: 5.6.0"),
    (&["--tool", "gcc>=12,<13"], 1, "gcc 4:12.2.0-3"),
    (&["--tool", "gcc 12.2"], 1, "gcc 4:12.2.0-3"),
    (&["--tool", "gcc>=13"], 0, "known versions: 4:12.2.0-3"),
    (&["--tool", "flit-core", "--operator", "operator-1"], 1, OLDER),
    (&["--tool", "flit-core", "--until", "2026-01-14"], 0, "no affected artifact"),
    (&["--purl", "pkg:pypi/flit-core==3.10.1"], 1, NEWER),
    (&["--purl", "pkg:pypi/flit-core@3.10.1"], 1, NEWER),
    (&["--purl", "flit_core>=3.9,<3.10"], 1, OLDER),
    (&["--purl", "npm:left-pad@1.3.0"], 1, "left-pad-1.3.0.tgz"),
    (&["--purl", "click==8.1.7"], 1, OLDER),
    (&["--purl", "pkg:pypi/clik"], 2, "pkg:pypi/click"),
    (&["--purl", "pkg:pypi/click@9"], 2, "known versions: 8.1.7, 8.1.8"),
    (&["--purl", "click@8.1.8"], 2, "which registry is meant"),
    (&["--purl", "deb:openssl"], 1, "1 artifact affected, by 4 signed results"),
    (&["--purl", "deb:openssl@3.0.11"], 1, "1 artifact affected, by 4 signed results"),
    (&["--purl", "openssl=3.0.11-1~deb12u2"], 1, "1 artifact affected, by 4 signed results"),
    (&["--purl", "pkg:deb/debian/openssl@3.0.11-1~deb12u2?arch=amd64"], 1, "1 artifact affected, by 4 signed results"),
    (&["--purl", "deb:openssl@3.0.12"], 2, "known versions: 3.0.11-1~deb12u2"),
    (&["--commit", COMMIT], 1, NEWER),
    (&["--commit", "934813e"], 2, "not a full commit id"),
    (&["--commit", "0000000000000000000000000000000000000000"], 0, "no affected artifact"),
    (&["--operator", "nobody"], 2, "not the name or key of an operator"),
    (&["--since", "2026-01-15", "--until", "2026-01-15"], 1, NEWER),
    (&["--since", "7d"], 0, "no affected artifact"),
    (&["--since", "yesterday"], 2, "not a time"),
    (&["--since", "2999-01-01"], 2, "`--since` is in the future: 2999-01-01 00:00 UTC"),
    (&["--published-since", "2999-01-01"], 2, "`--published-since` is in the future"),
    (&["--since", "2026-01-16", "--until", "2026-01-15"], 2, "`--since` is later than `--until`"),
];

const VERIFY: &[Question] = &[
    (&[NEWER], 0, "reproduced"),
    (&["click==8.1.8"], 0, "reproduced"),
    (&["click@8.1.8"], 0, "reproduced"),
    (&["click 8.1.8"], 0, "reproduced"),
    (&["PyPI:Click@v8.1.8"], 0, "reproduced"),
    (&["pkg:pypi/click==8.1.8"], 0, "reproduced"),
    (&["npm:left-pad@1.3.0"], 0, "reproduced"),
    (&["https://registry.example/project/click/8.1.8/"], 0, "reproduced"),
    (&["pkg:pypi/click"], 0, OLDER),
    (&["click==8.1.8", "left-pad@1.3.0"], 0, "left-pad-1.3.0.tgz"),
    (&["click==8.1.8", "nothing==1.0"], 3, "no artifact of pkg:pypi/nothing@1.0 is known"),
    (&["click==8.1.8", "evil==1.0"], 1, "suspect"),
    (&["click==8.1.9"], 3, "known versions: 8.1.7, 8.1.8"),
    (&["click@8.1.9"], 3, "note: no artifact of pkg:pypi/click@8.1.9 is known; known versions: 8.1.7, 8.1.8\n"),
    (&["clik==8.1.8"], 3, "similar names that are known: pkg:pypi/click"),
    (&["click>=8"], 2, "names several versions"),
    (&["click==8.1.8", "--package", "click==8.1.7"], 0, "reproduced"),
    (&[NEWER, "--package", "click==8.1.8"], 0, "reproduced"),
    (&["fresh==1.0"], 3, "pending"),
    (&[DEBIAN], 0, "4 of 5 operators rebuilt the published bytes"),
    (&[DEBIAN, "--package", "deb:openssl@3.0.11-1~deb12u2"], 0, "4 of 5 operators rebuilt the published bytes"),
    (&["deb:openssl"], 0, "4 of 5 operators rebuilt the published bytes"),
    (&["deb:openssl@3.0.11"], 0, "4 of 5 operators rebuilt the published bytes"),
    (&["openssl@3.0.11"], 0, "4 of 5 operators rebuilt the published bytes"),
    (&["openssl=3.0.11-1~deb12u2"], 0, "4 of 5 operators rebuilt the published bytes"),
    (&["pkg:deb/debian/openssl@3.0.11-1~deb12u2"], 0, "4 of 5 operators rebuilt the published bytes"),
    (&["pkg:deb/debian/openssl@3.0.11-1~deb12u2?arch=amd64"], 0, "4 of 5 operators rebuilt the published bytes"),
    (&["pkg:deb/debian/openssl@3.0.11-1~deb12u2?distro=bookworm"], 0, "4 of 5 operators rebuilt the published bytes"),
    (&["pkg:deb/debian/openssl@3.0.11-1~deb12u2?arch=arm64"], 3, "no artifact of"),
    (&["deb:openssl@3.0.12"], 3, "known versions: 3.0.11-1~deb12u2"),
    (&["tampered/click-8.1.8-py3-none-any.whl"], 1, "not the published file: that is sha256:"),
    (&["tampered/click-8.1.8-py3-none-any.whl", "--package", "click==8.1.8"], 1, "not the published file: that is sha256:"),
    (&["tampered/fresh-1.0-py3-none-any.whl"], 3, "pending"),
    (&["missing-1.0.whl"], 2, "No such file"),
    (&["click"], 2, "A package is written like `pypi:click` or `click==1.0`"),
    (&["sha256:63c1"], 2, "malformed digest"),
];

#[test]
fn every_question_has_its_right_answer() {
    let network = network();
    std::fs::create_dir(network.world.path("tampered")).expect("made");
    network.world.file(DEBIAN, DEBIAN.as_bytes());
    for name in [NEWER, "fresh-1.0-py3-none-any.whl"] {
        network.world.file(&format!("tampered/{name}"), b"other bytes");
    }
    let mut wrong = Vec::new();
    let mut check = |arguments: &[&str], code: i32, said: &str| {
        let Ran { code: got, stdout, stderr } = network.ask(arguments);
        if got != code || !(stdout.contains(said) || stderr.contains(said)) {
            wrong.push(format!("{arguments:?} gave {got}, expected {code} and `{said}`:\n{stdout}{stderr}"));
        }
    };
    for (command, questions) in [("affected", AFFECTED), ("verify", VERIFY)] {
        for (arguments, code, said) in questions {
            check(&[&[command], *arguments].concat(), *code, said);
        }
    }
    let (wheel, flit, other) = (Digest::of(CONTENT).to_hex(), Digest::of(FLIT).to_hex(), Digest::of(b"unknown").to_hex());
    check(&["verify", &wheel], 0, "reproduced");
    check(&["verify", &format!("SHA256:{}", wheel.to_uppercase())], 0, "reproduced");
    check(&["verify", &other], 3, "no known artifact has this digest");
    check(&["affected", "--digest", &flit.to_uppercase()], 1, NEWER);
    check(&["affected", "--digest", &other], 2, "indexed only where it differs");
    check(&["affected", "--node", &Member::new(99).node().to_string()], 2, "knows no result of node");
    let stranger = Member::new(99).operator().to_string();
    check(&["affected", "--operator", &stranger], 2, "is not the name or key of an operator in the policy");
    check(&["explain", "click 8.1.8", "evil==1.0"], 1, &format!("rebuilt    {}", Digest::of(b"other")));
    check(&["explain", "deb:openssl@3.0.11"], 0, "4 of 5 operators rebuilt the published bytes");
    assert!(wrong.is_empty(), "{} wrong answers:\n{}", wrong.len(), wrong.join("\n"));

    let asked: BTreeSet<_> = AFFECTED.iter().chain(VERIFY).map(|(arguments, ..)| arguments).collect();
    assert!(asked.len() + 7 >= 60, "{}", asked.len());
}

#[test]
fn programs_get_a_summary_even_about_what_is_unknown() {
    let network = network();
    let node = Member::new(99).node().to_string();
    for (arguments, said) in
        [(["--tool", "flit-cores"], "similar names that it knows: flit-core"), (["--node", &node], "knows no result of node")]
    {
        let ran = network.ask(&[&["affected", "--format", "json"], &arguments[..]].concat());
        let summary: Value = serde_json::from_str(&ran.stdout).expect("one line of JSON");
        assert_eq!((ran.code, &summary["exit"], &summary["rows"]), (2, &json!(2), &json!(0)), "{arguments:?}");
        assert!(ran.stderr.contains(said), "{arguments:?}: {}", ran.stderr);
    }
}

#[test]
fn a_server_that_is_no_coordinator_gives_exit_code_2_everywhere() {
    let network = network();
    let wrong = format!("{}/wrong/path", network.server);
    let (bundle, key) = (network.world.path("bundle"), network.world.path("my.key"));
    assert_eq!(network.world.run(&["declare", "key", &key]).code, 0);
    for arguments in [
        vec!["verify", NEWER],
        vec!["verify", "click==8.1.8"],
        vec!["explain", "click==8.1.8"],
        vec!["policy", "check", NEWER],
        vec!["bundle", NEWER, "-o", &bundle],
        vec!["affected", "--tool", "flit-core"],
        vec!["affected", "--commit", COMMIT],
        vec!["what-if", "--without", "operator-0"],
        vec!["policy", "init", "-o", &bundle],
        vec!["declare", "advisory", "--package", "click==8.1.8", "--id", "A", "--reason", "r", "--key", &key],
    ] {
        let ran = network.ask(&[arguments.as_slice(), &["--server", &wrong]].concat());
        assert_eq!((ran.code, ran.stdout.as_str()), (2, ""), "{arguments:?}: {}", ran.stderr);
        assert!(ran.stderr.contains("/wrong/path/"), "{arguments:?}: {}", ran.stderr);
    }
    let log = network.world.path("logged.toml");
    for arguments in [["monitor", "--once"], ["mirror", "copy"]] {
        assert_eq!(network.ask(&[&arguments[..], &["--policy", &log, "--server", &wrong]].concat()).code, 2, "{arguments:?}");
    }
}
