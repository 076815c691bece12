//! `quorate monitor` and `quorate mirror` with an honest log, with false entries, and with two histories.

use std::collections::BTreeMap;

use quorate_proto::dsse::Envelope;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, SecretKey, Timestamp};
use quorate_tally::{Circumstances, Engine, Policy, State, Verdict, Verifier, tally_as_of};
use quorate_tests::{Member, SIGNED_AT, artifact, different, identical, left};
use quorate_tlog::{Checkpoint, Entry, EntryBundle, LogEquivocation, Tree};

use crate::web::{Reply, serve};
use crate::world::{CONTENT, ORIGIN, Ran, World, log};

pub(crate) fn world() -> World {
    let click = artifact("click", "8.1.8", CONTENT);
    World::with([identical(&click), identical(&click), identical(&click), different("other", "m")])
}

/// Policy, certificates and results, as a coordinator logs them.
pub(crate) fn entries(world: &World) -> Vec<Vec<u8>> {
    let mut entries = vec![[b"quorate-policy/v1\n", world.policy_with_log().as_bytes()].concat()];
    for item in &world.items {
        entries.extend([item.certificate.clone(), item.envelope.clone()]);
    }
    entries
}

/// A signed verdict that considers `log_size` entries.
pub(crate) fn signed(verdict: &Verdict, log_size: u64) -> Vec<u8> {
    let verifier = Verifier { id: ORIGIN.to_owned(), time: Timestamp::from_unix_seconds(SIGNED_AT), log_size };
    Envelope::sign(verdict.to_statement(&verifier).to_payload(), &SecretKey::from_seed(&[99; 32])).bytes().to_vec()
}

pub(crate) fn checkpoint(entries: &[Vec<u8>]) -> String {
    let leaves: Vec<_> = entries.iter().map(|entry| quorate_tlog::leaf_hash(entry)).collect();
    let head = Tree::new().append(&leaves).expect("a small tree").tree.head();
    let checkpoint = Checkpoint::new(ORIGIN.parse().expect("an origin"), head).expect("a head");
    checkpoint.sign(&log(ORIGIN, 7)).expect("the origin's key").to_string()
}

pub(crate) fn served(entries: &[Vec<u8>]) -> String {
    served_with(&checkpoint(entries), entries)
}

fn served_with(note: &str, entries: &[Vec<u8>]) -> String {
    let bundle = EntryBundle::new(entries.iter().map(|entry| Entry::new(entry.clone()).expect("short")).collect()).expect("few");
    serve(BTreeMap::from([
        ("/checkpoint".to_owned(), Reply::Bytes(note.to_owned().into_bytes())),
        (format!("/tile/entries/000.p/{}", entries.len()), Reply::Bytes(bundle.encode())),
    ]))
}

pub(crate) fn monitor(world: &World, entries: &[Vec<u8>], arguments: &[&str]) -> Ran {
    monitor_shown(world, &checkpoint(entries), entries, arguments)
}

/// Runs the monitor on a log that shows this checkpoint.
pub(crate) fn monitor_shown(world: &World, note: &str, entries: &[Vec<u8>], arguments: &[&str]) -> Ran {
    let (server, policy, proof) = (served_with(note, entries), world.path("logged.toml"), world.path("two-views"));
    world.run(&[&["monitor", "--once", "--coordinator", &server, "--policy", &policy, "--proof", &proof], arguments].concat())
}

#[test]
fn an_honest_log_passes_and_all_its_verdicts_are_recomputed() {
    let world = world();
    let mut all = entries(&world);
    let verdict = world.verdict(&world.policy_with_log());
    all.push(signed(&verdict, all.len() as u64));
    let older = world.file("older", checkpoint(&all[..5]).as_bytes()).display().to_string();
    let state = world.path("state");
    let ran = monitor(&world, &all, &["--view", &older, "--state", &state]);
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
    assert_eq!(ran.first(), "PASS  quorate.example/log at size 10: 4 results, 1 of 1 verdicts recomputed");
    assert!(ran.stdout.contains("(size 5) agrees with the log"), "{}", ran.stdout);

    // The next run compares the log with the saved checkpoint. A log that went back is smaller than that.
    let json = monitor(&world, &all, &["--state", &state, "--format", "json"]).json();
    assert_eq!((&json["exit"], &json["views"][0]["standing"]), (&0.into(), &"consistent".into()), "{json}");
    let back = monitor(&world, &all[..9], &["--state", &state]);
    assert!(back.stdout.contains("(size 10) is newer than the served log"), "{}{}", back.stdout, back.stderr);
}

#[test]
fn the_monitor_applies_the_same_limits_to_a_flood_of_results_as_the_coordinator() {
    let mut world = world();
    let mut nodes = Member::with_nodes(5, 12);
    let flood: Vec<_> = (0..12 * 18).map(|n| nodes[n % 12].says(&world.artifact, different("flood", "m"))).collect();
    let mut all = entries(&world);
    all.extend(nodes.iter().map(|node| node.certificate().to_vec()).chain(flood.iter().map(|item| item.envelope.clone())));
    // Of each operator the first eight nodes count, with sixteen results each.
    world.items.extend(flood.iter().enumerate().filter(|(n, _)| n % 12 < 8 && n / 12 < 16).map(|(_, item)| item.clone()));
    let counted = world.verdict(&world.policy_with_log());
    world.items.extend(flood);
    let everything = world.verdict(&world.policy_with_log());
    assert_eq!((counted.votes[4].results.len(), everything.votes[4].results.len()), (8, 12));
    for (verdict, code) in [(counted, 0), (everything, 1)] {
        let mut all = all.clone();
        all.push(signed(&verdict, all.len() as u64));
        let ran = monitor(&world, &all, &[]);
        assert_eq!(ran.code, code, "{}{}", ran.stdout, ran.stderr);
        assert_eq!(ran.stdout.contains("OVERDUE"), code == 1, "{}", ran.stdout);
    }
}

#[test]
fn a_grade_without_its_check_is_found_in_the_log() {
    let mut world = World::new();
    let click = world.artifact.clone();
    world.items = world.members[..3].iter_mut().map(|member| member.builds(&click, identical(&click), &left(1))).collect();
    let follower = world.verdict(&world.policy_with_log());
    world.checks = vec![world.members[1].checks(&world.items[0], &left(1)), world.members[2].checks(&world.items[0], &left(2))];
    let witnessed = world.verdict(&world.policy_with_log());
    assert_ne!(follower, witnessed);
    let mut all = entries(&world);
    all.push(signed(&follower, all.len() as u64));
    all.extend(world.checks.iter().map(|item| item.envelope.clone()));
    all.push(signed(&witnessed, all.len() as u64));
    let ran = monitor(&world, &all, &[]);
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.first().ends_with("3 results, 2 of 2 verdicts recomputed"), "{}", ran.stdout);
    for (lie, size) in [(&witnessed, 7), (&follower, 10)] {
        let last = all.len() - 1;
        all[last] = signed(lie, size);
        let ran = monitor(&world, &all, &[]);
        assert!(ran.code == 1 && ran.stdout.contains("entry 10: "), "{}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn results_under_two_names_of_a_debian_file_count_and_earlier_verdicts_still_hold() {
    let slot =
        ArtifactSlot { package: "pkg:deb/debian/a@1?arch=all".parse().expect("a purl"), file: "a_1_all.deb".parse().expect("a name") };
    let former = ArtifactId { slot: slot.former().expect("it had one"), digest: Digest::of(CONTENT) };
    let mut world = World { artifact: ArtifactId { slot, digest: former.digest }, ..World::new() };
    for (at, name) in [&world.artifact.clone(), &former, &former].into_iter().enumerate() {
        let item = world.members[at].says(name, identical(name));
        world.items.push(item);
    }
    let policy = Policy::parse(&world.policy_with_log()).expect("a policy");
    let results: Vec<_> = world.items.iter().flat_map(|item| VerifiedStatement::verify_item(item, policy.enrolled())).collect();
    let earlier = [&world.artifact, &former].map(|name| Engine::V6.tally(&policy, name, &results, Circumstances::default()));
    let newest = world.verdict(&world.policy_with_log());
    assert_eq!((earlier.each_ref().map(|verdict| verdict.agree), newest.state), ([1, 2], State::Reproduced));
    let mut all = entries(&world);
    let size = all.len() as u64;
    all.extend(earlier.iter().chain([&newest]).map(|verdict| signed(verdict, size)));
    let ran = monitor(&world, &all, &[]);
    assert_eq!(
        (ran.code, ran.first()),
        (0, "PASS  quorate.example/log at size 10: 3 results, 3 of 3 verdicts recomputed"),
        "{}",
        ran.stdout
    );

    // By the new rules a verdict cannot leave these results out.
    all.push(signed(&Verdict { engine: newest.engine, ..earlier[0].clone() }, size));
    let ran = monitor(&world, &all, &[]);
    assert!(ran.code == 1 && ran.stdout.contains("entry 10"), "{}", ran.stdout);
}

#[test]
fn a_false_verdict_in_the_log_is_reported_with_its_index() {
    let world = world();
    let honest = world.verdict(&world.policy_with_log());
    let lie = Verdict { state: State::Suspect, ..honest.clone() };
    let mut fewer = world.verdict(&world.policy_with_log());
    fewer.agree = 5;
    for (lie, size) in [(lie, 9), (fewer, 9), (honest.clone(), 5), (honest, 11)] {
        let mut all = entries(&world);
        all.push(signed(&lie, size));
        let ran = monitor(&world, &all, &[]);
        assert_eq!(ran.code, 1, "{}{}", ran.stdout, ran.stderr);
        assert!(ran.stdout.starts_with("FAIL") && ran.stdout.contains("entry 9: "), "{}", ran.stdout);
    }
}

/// A log in which an artifact is reproduced, and then two operators disagree.
fn overtaken() -> (World, Vec<Vec<u8>>, Vec<u8>) {
    let click = artifact("click", "8.1.8", CONTENT);
    let (identical, other) = (|| identical(&click), || different("other", "m"));
    let mut world = World::with([identical(), identical(), other(), other()]);
    for name in ["policy.toml", "logged.toml"] {
        let text = std::fs::read_to_string(world.path(name)).expect("written");
        world.file(name, text.replacen("threshold = 3\n", "threshold = 2\n", 1).as_bytes());
    }
    let policy = std::fs::read_to_string(world.path("logged.toml")).expect("written");
    let items = world.items.split_off(2);
    let mut all = entries(&world);
    all[0] = [b"quorate-policy/v1\n", policy.as_bytes()].concat();
    let reproduced = signed(&world.verdict(&policy), all.len() as u64);
    all.push(reproduced.clone());
    for item in &items {
        all.extend([item.certificate.clone(), item.envelope.clone()]);
    }
    world.items.extend(items);
    (world, all, reproduced)
}

#[test]
fn an_old_verdict_cannot_be_logged_again() {
    let (world, mut all, reproduced) = overtaken();
    let policy = std::fs::read_to_string(world.path("logged.toml")).expect("written");
    let contested = world.verdict(&policy);
    assert_eq!(contested.state, State::Contested);
    all.push(signed(&contested, all.len() as u64));
    assert_eq!(monitor(&world, &all, &[]).code, 0);
    all.push(reproduced);
    let ran = monitor(&world, &all, &[]);
    assert_eq!(ran.code, 1, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.stdout.contains("OVERDUE verdict on click-8.1.8-py3-none-any.whl"), "{}", ran.stdout);
    assert!(
        ran.stdout
            .contains("entry 11: the verdict on click-8.1.8-py3-none-any.whl considers less of the log than the one before it, entry 10"),
        "{}",
        ran.stdout
    );
}

#[test]
fn an_entry_that_the_log_omits_from_a_feed_is_missed() {
    let mut world = world();
    let click = world.artifact.clone();
    let dissent = world.members[0].says(&click, different("other", "m"));
    let later = world.members[0].says(&artifact("other", "1", b"other"), different("another", "m"));
    let mut all = entries(&world);
    all.extend([dissent.envelope, later.envelope]);
    assert!(monitor(&world, &all, &[]).first().starts_with("HOLD"));
    all.remove(9);
    let ran = monitor(&world, &all, &[]);
    assert_eq!(ran.code, 1, "{}{}", ran.stdout, ran.stderr);
    assert!(
        ran.stdout.contains(&format!("entry 9: entry 2 of {} does not follow the previous entry of its feed", world.members[0].node())),
        "{}",
        ran.stdout
    );
}

#[test]
fn a_missing_verdict_is_reported_as_overdue() {
    let (world, all, _) = overtaken();
    let ran = monitor(&world, &all, &[]);
    assert_eq!(ran.code, 3, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.first().starts_with("HOLD") && ran.stdout.contains("OVERDUE verdict on click-8.1.8-py3-none-any.whl"), "{}", ran.stdout);
    // A missing verdict is overdue as well. A new result that changes nothing makes none overdue.
    let json = monitor(&world, &all[..5], &["--format", "json"]).json();
    assert_eq!(
        (&json["exit"], &json["dueCount"], &json["due"][0]["digest"]),
        (&3.into(), &1.into(), &world.artifact.digest.to_string().into())
    );
    assert_eq!(monitor(&world, &all[..6], &[]).code, 0);
}

#[test]
fn a_verdict_on_one_file_does_not_count_for_another_with_the_same_name() {
    let mut world = world();
    let other = artifact("click", "8.1.8", b"another file of that name");
    assert_eq!(other.slot, world.artifact.slot);
    let item = world.members[0].says(&other, identical(&other));
    world.items.push(item);
    let mut all = entries(&world);
    all.push(signed(&world.verdict(&world.policy_with_log()), all.len() as u64));
    let json = monitor(&world, &all, &["--format", "json"]).json();
    assert_eq!((&json["dueCount"], &json["due"][0]["digest"]), (&1.into(), &other.digest.to_string().into()));
}

#[test]
fn the_time_of_a_verdict_must_fit_the_log() {
    let mut world = world();
    let policy = format!("max_age_days = 900\n{}", world.policy_with_log());
    world.file("logged.toml", policy.as_bytes());
    let mut all = entries(&world);
    all[0] = [b"quorate-policy/v1\n", policy.as_bytes()].concat();
    let parsed = Policy::parse(&policy).expect("a policy");
    let statements: Vec<_> =
        world.items.drain(..).map(|item| VerifiedStatement::verify_item(&item, parsed.enrolled()).expect("enrolled")).collect();
    let of = |as_of: Option<i64>| {
        let as_of = as_of.map(Timestamp::from_unix_seconds);
        tally_as_of(&parsed, &world.artifact, &statements, Circumstances { as_of, ..Circumstances::default() })
    };
    let now = i64::try_from(std::time::UNIX_EPOCH.elapsed().expect("after 1970").as_secs()).expect("a time");
    for (as_of, said) in [
        (Some(SIGNED_AT), ""),
        (Some(SIGNED_AT - 600), ""),
        (Some(SIGNED_AT - 86_400), "but considers an entry signed at 2026-01-15 00:00 UTC"),
        (Some(now + 86_400), "which is in the future by this machine's clock"),
        (None, "the results before it give"),
    ] {
        let mut all = all.clone();
        all.push(signed(&of(as_of), all.len() as u64));
        let ran = monitor(&world, &all, &[]);
        assert_eq!(ran.code, i32::from(!said.is_empty()), "{}{}", ran.stdout, ran.stderr);
        assert!(ran.stdout.contains(said), "{said}: {}", ran.stdout);
    }
}

#[test]
fn a_verdict_cannot_escape_the_audit_by_naming_unknown_rules() {
    let world = world();
    let honest = world.verdict(&world.policy_with_log());
    let by = |engine: &str| Verdict { engine: engine.to_owned(), state: State::Suspect, ..honest.clone() };
    let run = |verdicts: &[Verdict]| {
        let mut all = entries(&world);
        for verdict in verdicts {
            all.push(signed(verdict, all.len() as u64));
        }
        let ran = monitor(&world, &all, &[]);
        (ran.code, ran.stdout)
    };
    assert_eq!(run(&[by("quorate-tally/1"), honest.clone()]).0, 0, "older rules came first");
    let (code, said) = run(&[honest.clone(), by("quorate-tally/1")]);
    assert!(code == 1 && said.contains("entry 10: a verdict by the older rules `quorate-tally/1` after one by"), "{said}");
    for engine in ["quorate-tally/4000", "anything"] {
        let (code, said) = run(&[honest.clone(), by(engine)]);
        assert!(code == 3 && said.contains("1 verdicts use rules that this program does not know"), "{said}");
    }
    assert_eq!(run(&[by("quorate-tally/1")]).0, 3, "nothing was made again");
}

#[test]
fn a_log_with_two_histories_is_convicted_by_a_proof_file() {
    let world = world();
    let all = entries(&world);
    let mut other = all.clone();
    other[3] = all[4].clone();
    for size in [4, 9] {
        let shown = world.file("shown", checkpoint(&other[..size]).as_bytes()).display().to_string();
        let ran = monitor(&world, &all, &["--view", &shown]);
        assert_eq!(ran.code, 1, "{}{}", ran.stdout, ran.stderr);
        assert!(ran.stdout.contains("CONTRADICTS"), "{}", ran.stdout);
        let proof = LogEquivocation::parse(&std::fs::read(world.path("two-views")).expect("written")).expect("a proof");
        assert_eq!(proof.verify(log(ORIGIN, 7).verifier()).expect("it convicts").size, size as u64);
    }
}

#[test]
fn entries_that_do_not_match_the_root_and_foreign_checkpoints_are_reported() {
    let world = world();
    let all = entries(&world);
    let mut other = all.clone();
    other.swap(3, 4);
    let bundle = EntryBundle::new(other.into_iter().map(|entry| Entry::new(entry).expect("short")).collect()).expect("few");
    let server = serve(BTreeMap::from([
        ("/checkpoint".to_owned(), Reply::Bytes(checkpoint(&all).into_bytes())),
        (format!("/tile/entries/000.p/{}", all.len()), Reply::Bytes(bundle.encode())),
    ]));
    let foreign = checkpoint(&all[..3]).replace(ORIGIN, "other.example");
    let foreign = world.file("foreign", foreign.as_bytes()).display().to_string();
    let arguments = ["monitor", "--once", "--server", &server, "--policy", &world.path("logged.toml"), "--view", &foreign];
    let ran = world.run(&arguments);
    assert_eq!(ran.code, 1, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.stdout.contains("do not match the checkpoint's root hash"), "{}", ran.stdout);
    assert!(ran.stdout.contains("is not signed by this log"), "{}", ran.stdout);
    let unlogged = world.run(&["monitor", "--once", "--server", &server, "--policy", &world.path("policy.toml")]);
    assert_eq!(unlogged.code, 2);
}

#[test]
fn operators_that_may_copy_are_found_from_the_log_alone() {
    let mut world = World::new();
    let mut all = vec![[b"quorate-policy/v1\n", world.policy_with_log().as_bytes()].concat()];
    for (member, tasks) in world.members.iter_mut().zip([20, 19]) {
        all.push(member.certificate().to_vec());
        all.extend(
            (0..tasks).map(|n| artifact("package", &format!("1.{n}"), CONTENT)).map(|file| member.says(&file, identical(&file)).envelope),
        );
    }
    let ran = monitor(&world, &all, &[]);
    assert_eq!(ran.code, 3, "no verdict has come: {}{}", ran.stdout, ran.stderr);
    assert_eq!(ran.stdout.matches("  OVERDUE verdict on package-1.").count(), 20, "{}", ran.stdout);
    assert!(ran.stdout.contains("operator-0 may copy other operators: none of its votes on 20 files"), "{}", ran.stdout);
    let followers = monitor(&world, &all, &["--format", "json"]).json()["followers"].clone();
    assert_eq!((followers.as_array().map(Vec::len), &followers[0]["tasks"]), (Some(1), &20.into()));
}

/// A feed file in the format of `quorate-node`.
pub(crate) fn feed_file(world: &World, name: &str, items: &[quorate_proto::verified::FeedItem]) -> String {
    let mut bytes = b"QFEED/1\n".to_vec();
    for item in items {
        let content = item.encode();
        bytes.extend(u32::try_from(content.len()).expect("short").to_le_bytes());
        // A reader outside the node ignores the checksum.
        bytes.extend([0; 4]);
        bytes.extend(content);
    }
    world.file(name, &bytes).display().to_string()
}

#[test]
fn own_results_are_compared_with_the_log() {
    let mut world = world();
    let mut all = entries(&world);
    all.push(signed(&world.verdict(&world.policy_with_log()), all.len() as u64));
    let (first, artifact) = (world.items[0].clone(), world.artifact.clone());
    let node = world.members[0].node();
    let honest = feed_file(&world, "honest.feed", std::slice::from_ref(&first));
    let ran = monitor(&world, &all, &["--own", &honest, "--own", &node.to_string()]);
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.stdout.contains(&format!("own {honest}: 1 of 1 in the log\n  own {node}: 1 of 1 in the log")), "{}", ran.stdout);

    // Signed, but not logged yet.
    let second = world.members[0].says(&artifact, identical(&artifact));
    let longer = feed_file(&world, "longer.feed", &[first.clone(), second.clone()]);
    let ran = monitor(&world, &all, &["--own", &longer]);
    assert_eq!(ran.code, 3, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.stdout.contains("1 of 2 in the log; 1 MISSING: 1\n"), "{}", ran.stdout);

    // The feed of a node that has removed its first entry.
    let trimmed = std::fs::read(feed_file(&world, "trimmed.feed", std::slice::from_ref(&second))).expect("written");
    let trimmed = world.file("trimmed.feed", &[b"QTAIL/2\n", &trimmed[8..]].concat()).display().to_string();

    // Logged, but not in the feed file: with a new sequence number, and with an existing one.
    let mut more = all.clone();
    more.push(second.envelope);
    let ran = monitor(&world, &more, &["--own", &honest]);
    assert_eq!(ran.code, 1, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.stdout.contains("the log has entry 1 of"), "{}", ran.stdout);
    let ran = monitor(&world, &more, &["--own", &trimmed]);
    assert!(ran.stdout.contains("1 of 1 in the log") && !ran.stdout.contains("the log has entry"), "{}{}", ran.stdout, ran.stderr);
    let forged = quorate_tests::Member::new(1).says(&artifact, different("forged", "m"));
    let ran = monitor(&world, &all, &["--own", &feed_file(&world, "forged.feed", &[forged])]);
    assert_eq!(ran.code, 1, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.stdout.contains("differs from the one in the log"), "{}", ran.stdout);

    // An incomplete file, and one that is not a feed file.
    let torn = std::fs::read(&longer).expect("written");
    let torn = world.file("torn.feed", &torn[..torn.len() - 5]).display().to_string();
    assert_eq!(monitor(&world, &all, &["--own", &torn]).code, 0);
    let garbage = world.file("garbage.feed", b"no feed").display().to_string();
    let ran = monitor(&world, &all, &["--own", &garbage]);
    assert!(ran.code == 2 && ran.stderr.contains("not a feed file"), "{}", ran.stderr);
}

#[test]
fn only_the_same_log_can_continue_a_mirror() {
    let world = world();
    let all = entries(&world);
    let (policy, folder) = (world.path("logged.toml"), world.path("mirror"));
    let mirror = |entries: &[Vec<u8>]| world.run(&["mirror", &folder, "--server", &served(entries), "--policy", &policy]);
    let check = || world.run(&["mirror", &folder, "--check", "--policy", &policy]);
    let empty = check();
    assert_eq!((empty.code, empty.first()), (3, "HOLD  the directory has no entries of quorate.example/log: check its path"));
    let ran = world.run(&["monitor", "--once", "--mirror", &folder, "--policy", &policy]);
    assert!(ran.code == 2 && ran.stderr.contains("mirror` has no checkpoint"), "{}", ran.stderr);
    let ran = mirror(&all[..5]);
    assert_eq!((ran.code, ran.first()), (0, "ok  mirror of quorate.example/log at size 5, 5 entries copied"), "{}", ran.stderr);
    assert_eq!(mirror(&all).first(), "ok  mirror of quorate.example/log at size 9, 4 entries copied");
    assert_eq!(check().code, 0);
    let ran = world.run(&["monitor", "--once", "--mirror", &folder, "--policy", &policy]);
    assert!(ran.first().starts_with("HOLD") && ran.stdout.contains("at size 9: 4 results"), "{}{}", ran.stdout, ran.stderr);

    // Another history, an older log, and a damaged tile.
    let mut other = all.clone();
    other.extend([all[1].clone(), all[3].clone()]);
    other.swap(2, 4);
    let ran = mirror(&other);
    assert!(ran.code == 1 && ran.stdout.contains("does not continue the mirror"), "{}", ran.stdout);
    let ran = mirror(&all[..5]);
    assert!(ran.code == 1 && ran.stdout.contains("serves an older log of size 5"), "{}", ran.stdout);
    assert_eq!(check().code, 0, "the mirror is as it was");
    std::fs::write(std::path::Path::new(&folder).join("tile/0/000.p/9"), [7; 9 * 32]).expect("written");
    let ran = check();
    assert!(ran.code == 1 && ran.stdout.contains("tile/0/000.p/9 does not match the entries"), "{}", ran.stdout);
    std::fs::remove_file(std::path::Path::new(&folder).join("tile/0/000.p/9")).expect("removed");
    assert!(check().stdout.contains("tile/0/000.p/9 is missing"));
}
