//! What `quorate-node audit` makes of the results in its folder, and of advisories.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;

use proptest::prelude::Strategy as _;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use quorate_node::blob::BlobStore;
use quorate_node::feed::{self, Feeds, Own};
use quorate_node::key;
use quorate_proto::account::{Conclusion, Effect};
use quorate_proto::certificate::NodeCertificate;
use quorate_proto::declaration::{Declaration, PackageVouch, VouchedMember};
use quorate_proto::dsse::Envelope;
use quorate_proto::result::{RebuildResult, SourceKind};
use quorate_proto::statement::{Statement, Subject};
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest, SecretKey, Timestamp};
use quorate_tally::advisories::{Advisories, Notice, Scope};
use quorate_tally::pack::Imprint;
use quorate_tally::{Disposition, Pack, Policy, State};
use quorate_tests::accounts::{account, no_source, policy_v5};
use quorate_tests::{Member, SIGNED_AT, artifact, different, failed, identical};
use serde_json::{Value, json};

use super::{Home, release, said, serve, wheel_of};

/// Signs results into the folder `auditor`. Returns a policy in which its operator stands alone.
fn store(home: &Home, results: Vec<(ArtifactId, RebuildResult)>) -> String {
    let dir = home.path().join("auditor");
    std::fs::create_dir(&dir).unwrap();
    let [root, key] = ["operator.key", "node.key"].map(|name| key::generate(&dir.join(name)).unwrap());
    let (operator, node) = (root.operator_id(), key.node_id());
    feed::begin(&dir, &node).unwrap();
    let feeds = Feeds::open(&dir, Own { node, operator }, [operator].into(), BlobStore::open(&dir.join("blobs")).unwrap()).unwrap();
    let [not_before, not_after] = [SIGNED_AT - 60, SIGNED_AT + 60].map(Timestamp::from_unix_seconds);
    let certificate = NodeCertificate { operator, node, not_before, not_after }.sign(&root).bytes().to_vec();
    for (file, result) in results {
        let sign = |feed| {
            let statement =
                Statement::new(vec![Subject::new(file.slot.file.as_str(), file.digest)], RebuildResult { operator, feed, ..result });
            Ok(FeedItem { certificate: certificate.clone(), envelope: Envelope::sign(statement.to_payload(), &key).bytes().to_vec() })
        };
        feeds.sign(sign).unwrap();
    }
    format!("version = 5\nthreshold = 1\n[[operator]]\nname = \"alice\"\nkey = \"{operator}\"\n")
}

/// A match with the published source distribution, from before results had accounts.
fn from_upload(file: &ArtifactId) -> RebuildResult {
    let member = Member::new(1);
    let mut result = member.result(file, identical(file), member.position());
    let source = result.source.as_mut().unwrap();
    (source.kind, source.commit, source.digest) = (SourceKind::SourceDistribution, None, Some(file.digest));
    result
}

/// One result of each kind.
fn kinds(file: &ArtifactId) -> [RebuildResult; 7] {
    let with = |outcome, conclusion| Member::new(1).accounted(file, outcome, account(conclusion, &[(Effect::AddedCode, "extra.py")]));
    [
        with(no_source(), Conclusion::NoCommit),
        with(no_source(), Conclusion::NotInRepository),
        with(identical(file), Conclusion::NoObjection),
        with(failed(), Conclusion::NoObjection),
        with(different("other", "extra.py"), Conclusion::NoObjection),
        with(different("other", "extra.py"), Conclusion::TooDifferent),
        from_upload(file),
    ]
}

#[tokio::test]
async fn both_audits_agree_about_seeded_results_and_advisories() {
    let cases = proptest::collection::vec((0..8_usize, 0..8, 0..4), 64).new_tree(&mut TestRunner::deterministic()).unwrap().current();
    let (mut results, mut advisories, mut lock) = (Vec::new(), String::new(), String::new());
    for (number, (kind, advisory, pin)) in cases.into_iter().enumerate() {
        let file = artifact(&format!("p{number}"), "1.0", &number.to_be_bytes());
        results.extend(kinds(&file).into_iter().nth(kind).map(|result| (file.clone(), result)));
        let scope = if advisory == 0 { format!("digest = \"{}\"", file.digest) } else { format!("package = \"{}\"", file.slot.package) };
        if advisory < 2 {
            writeln!(advisories, "[[advisory]]\nid = \"TEAM-9\"\nreason = \"malware\"\n{scope}").unwrap();
        }
        let hashes = [(1, file.digest.to_hex()), (2, "1".repeat(64))].into_iter().filter(|(bit, _)| pin & bit != 0);
        writeln!(lock, "p{number}==1.0{}", hashes.map(|(_, hex)| format!(" --hash=sha256:{hex}")).collect::<Vec<_>>().concat()).unwrap();
    }
    let (home, index) = (Home::new(), serve(&[]).await);
    home.write("policy.toml", &(store(&home, results) + &advisories));
    home.write("requirements.txt", &lock);
    let options = ["--policy=policy.toml", "--results=audit.results", "--format=json", "--allow-unknown"];
    let own = home.audit(&index, &options).arg("--dir=auditor").output().await.unwrap();
    let quorate = quorate_tests::programs::program(Path::new(env!("CARGO_BIN_EXE_quorate-node")).parent().unwrap(), "quorate");
    let others = home.command(quorate, &["audit"]).args(options).output().await.unwrap();
    let [own, others] = [own, others].map(|output| {
        let (code, report, notes) = said(&output);
        assert_eq!(code, Some(1), "{notes}");
        let report: Value = serde_json::from_str(&report).unwrap();
        let members = ["state", "package", "outcome", "caveat", "severity", "sources"];
        let mut rows: Vec<_> = report["packages"].as_array().unwrap().iter().map(|row| members.map(|member| row[member].clone())).collect();
        // Only `quorate-node audit` orders its packages by their decision.
        rows.sort_by_key(|row| row[1].to_string());
        rows
    });
    assert_eq!((own.len(), others.len()), (64, 64));
    for (own, others) in own.iter().zip(&others) {
        assert_eq!(own, others);
    }
    let states: BTreeSet<_> = own.iter().map(|row| row[0].as_str().unwrap()).collect();
    assert!(states.is_superset(&["compromised", "reproduced", "suspect", "unbuildable", "unknown", "unverified"].into()), "{states:?}");
}

#[tokio::test]
async fn a_result_without_a_source_is_tried_again_and_stands_until_it_is_replaced() {
    let (old, deleted) = (artifact("old", "1.0", &wheel_of("old", "1.0", "x = 1\n")), artifact("deleted", "1.0", b"deleted"));
    let home = Home::new();
    let index = serve(&[release(&home, "old", "", "x = 1\n", "x = 1\n")]).await;
    let [no_commit, ..] = kinds(&deleted);
    store(&home, vec![(old.clone(), from_upload(&old)), (deleted, no_commit)]);
    home.write("requirements.txt", "old==1.0\ndeleted==1.0\n");
    let runs =
        [("--allow-unknown", "[2 of 2, done]"), ("--allow-unknown", "`--again` tries now"), ("--again", "[1 of 1, done] pkg:pypi/deleted")];
    for (option, tried) in runs {
        let (code, table, notes) =
            said(&home.audit(&index, &["--dir=auditor", "--report=json=report.json", option]).output().await.unwrap());
        assert!(code == Some(1) && notes.contains(tried), "{table}{notes}");
        assert!(table.starts_with("FAIL  deleted 1.0") && table.contains("has no commit for this release"), "{table}");
        assert!(table.contains("1 matches its source (1 rebuilt)"), "{table}");
        let report: Value = serde_json::from_slice(&std::fs::read(home.path().join("report.json")).unwrap()).unwrap();
        assert!(report["packages"][0]["severity"] == "critical" && report["packages"][1]["sources"] == json!(["git"]), "{report}");
    }
}

#[tokio::test]
async fn a_file_that_is_too_different_is_held_although_unverified_files_are_allowed() {
    let (home, index) = (Home::new(), serve(&[]).await);
    let (noisy, unbuilt) = (artifact("noisy", "1.0", b"noisy"), artifact("unbuilt", "1.0", b"unbuilt"));
    let [_, _, _, _, _, too_different, _] = kinds(&noisy);
    let [_, _, _, failed, ..] = kinds(&unbuilt);
    store(&home, vec![(noisy, too_different), (unbuilt, failed)]);
    for (requirement, expected) in [("noisy==1.0", 3), ("unbuilt==1.0", 0)] {
        home.write("requirements.txt", requirement);
        let (code, table, notes) = said(&home.audit(&index, &["--dir=auditor", "--allow-unverified"]).output().await.unwrap());
        assert_eq!(code, Some(expected), "{table}{notes}");
    }
}

#[tokio::test]
async fn an_advisory_in_a_pack_blocks_a_package_without_a_build() {
    let (home, index, key) = (Home::new(), serve(&[]).await, SecretKey::from_seed(&[60; 32]));
    let signer = key.signer_id();
    let text =
        format!("{}[[person]]\nname = \"team\"\nkey = \"{signer}\"\nmay = [\"pack\", \"advise\"]\n", policy_v5(1, [&Member::new(1)]));
    let (policy, signed_at) = (Policy::parse(&text).unwrap().digest(), Timestamp::from_unix_seconds(SIGNED_AT));
    let imprint = Imprint { signer, signed_at, policy, log: "quorate.example/log".to_owned(), log_size: 1 };
    let notice = Notice {
        id: "TEAM-9".to_owned(),
        scope: Scope::Package("pkg:pypi/worm".parse().unwrap()),
        reason: "malware".to_owned(),
        within: Vec::new(),
    };
    home.write("all.pack", &String::from_utf8(Pack::sign_with(imprint, &[notice].into_iter().collect(), &[], &key)).unwrap());
    home.write("policy.toml", &text);
    home.write("requirements.txt", "worm==1.0\n");
    let audit = || home.audit(&index, &["--allow-unknown", "--policy=policy.toml"]);
    let (code, _, notes) = said(&audit().output().await.unwrap());
    assert!(code == Some(0) && notes.contains("advisories in a log are not checked"), "{notes}");
    let (code, table, notes) = said(&audit().arg("--pack=all.pack").output().await.unwrap());
    assert!(code == Some(1) && notes.is_empty(), "{table}{notes}");
    assert!(table.starts_with("FAIL  worm 1.0") && table.contains("Advisory TEAM-9: malware"), "{table}");
}

#[tokio::test]
async fn only_what_a_pack_lacks_is_built() {
    let (home, key) = (Home::new(), SecretKey::from_seed(&[60; 32]));
    let signer = key.signer_id();
    let text = format!("{}[[person]]\nname = \"team\"\nkey = \"{signer}\"\nmay = [\"pack\"]\n", policy_v5(1, [&Member::new(1)]));
    let (policy, signed_at) = (Policy::parse(&text).unwrap().digest(), Timestamp::from_unix_seconds(SIGNED_AT));
    let imprint = Imprint { signer, signed_at, policy, log: "quorate.example/log".to_owned(), log_size: 1 };
    let verdict = |name, bytes: &[u8], state, disposition| quorate_tally::pack::Conclusion {
        artifact: artifact(name, "1.0", bytes),
        state,
        disposition,
        published: None,
        reason: "by the network".to_owned(),
        details: quorate_tally::conclusion::Details::default(),
    };
    let verdicts = [
        verdict("known", b"known", State::Reproduced, Disposition::Met),
        verdict("evil", b"evil", State::Suspect, Disposition::Violated),
        verdict("young", &wheel_of("young", "1.0", "x = 1\n"), State::Pending, Disposition::NotEnoughEvidence),
    ];
    home.write("all.pack", &String::from_utf8(Pack::sign(imprint, &verdicts, &key)).unwrap());
    home.write("policy.toml", &text);
    let pin = |name: &str| format!("{name}==1.0 --hash={}\n", Digest::of(name.as_bytes()));
    home.write("requirements.txt", &format!("{}{}young==1.0\n", pin("known"), pin("evil")));
    // The registry has neither of the first two.
    let index = serve(&[release(&home, "young", "", "x = 1\n", "x = 1\n")]).await;
    let (code, table, notes) = said(&home.audit(&index, &["--policy=policy.toml", "--pack=all.pack"]).output().await.unwrap());
    assert!(code == Some(1) && table.starts_with("FAIL  evil 1.0") && table.contains("By the network"), "{table}{notes}");
    assert!(table.contains("3 packages: 1 failed, 2 passed.\nOf those that passed, 2 match their source (2 rebuilt)."), "{table}{notes}");
    assert!(notes.contains("the pack has verdicts on 2 of 3") && notes.contains("[1 of 1, done] pkg:pypi/young"), "{notes}");
}

#[tokio::test]
async fn a_vouch_in_a_pack_or_in_the_policy_clears_an_own_rebuild() {
    let (home, index, key) = (Home::new(), serve(&[]).await, SecretKey::from_seed(&[60; 32]));
    let (file, signer, content) = (artifact("demo", "1.4", b"demo"), key.signer_id(), Digest::of(b"extra.py"));
    let [_, _, _, _, differs, ..] = kinds(&file);
    let text = store(&home, vec![(file.clone(), differs)]);
    let text = format!("{text}[[person]]\nname = \"team\"\nkey = \"{signer}\"\nmay = [\"pack\", \"vouch\"]\n");
    let (policy, signed_at) = (Policy::parse(&text).unwrap().digest(), Timestamp::from_unix_seconds(SIGNED_AT));
    let members = vec![VouchedMember { member: "extra.py".to_owned(), content: Some(content), unstamped: None, metadata: false }];
    let (id, package, reason) = ("V-1".to_owned(), file.slot.package.without_version(), "reviewed".to_owned());
    let vouch = PackageVouch { signer, signed_at, id, package, members, repository: None, digest: None, until: None, reason };
    let imprint = Imprint { signer, signed_at, policy, log: "quorate.example/log".to_owned(), log_size: 1 };
    let pack = Pack::sign_with_vouches(imprint, &Advisories::default(), &[Declaration::PackageVouch(vouch).sign(&key).unwrap()], &[], &key);
    let entry = "[[package_vouch]]\nid = \"V-2\"\npackage = \"pkg:pypi/demo\"\nreason = \"reviewed\"";
    home.write("all.pack", &String::from_utf8(pack).unwrap());
    home.write("policy.toml", &text);
    home.write("own.toml", &format!("{text}{entry}\nmembers = [{{ member = \"extra.py\", content = \"{content}\" }}]\n"));
    home.write("requirements.txt", "demo==1.4\n");
    for (options, expected, shown) in [
        (&["--policy=policy.toml"][..], 1, "suspect"),
        (&["--policy=policy.toml", "--pack=all.pack"], 0, "approval V-1"),
        (&["--policy=own.toml"], 0, "approval V-2"),
    ] {
        let (code, report, notes) = said(&home.audit(&index, &["--dir=auditor", "--format=json"]).args(options).output().await.unwrap());
        assert!(code == Some(expected) && report.contains(shown), "{options:?}: {report}{notes}");
    }
}

#[tokio::test]
async fn the_results_of_an_audit_are_enough_to_write_a_vouch() {
    let (home, index, file) = (Home::new(), serve(&[]).await, artifact("demo", "1.4", b"demo"));
    let [_, _, _, _, differs, ..] = kinds(&file);
    let policy = store(&home, vec![(file, differs)]);
    home.write("policy.toml", &policy);
    home.write("requirements.txt", "demo==1.4\n");
    let options = ["--policy=policy.toml", "--results=audit.results"];
    let audit = async || said(&home.audit(&index, &options).arg("--dir=auditor").output().await.unwrap());
    assert_eq!(audit().await.0, Some(1));
    let quorate = quorate_tests::programs::program(Path::new(env!("CARGO_BIN_EXE_quorate-node")).parent().unwrap(), "quorate");
    let vouch = async |release| said(&home.command(quorate.clone(), &["vouch", release, "--entry"]).args(options).output().await.unwrap());
    assert_eq!(vouch("demo==1.5").await.0, Some(2));
    home.write("policy.toml", &(policy + &vouch("demo==1.4").await.1));
    let (code, table, notes) = audit().await;
    assert!(code == Some(0) && table.contains("1 passed by a signed approval: demo@1.4."), "{table}{notes}");
}
