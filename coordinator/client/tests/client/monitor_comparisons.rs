//! `quorate monitor` and `quorate mirror` on a log that has comparison attestations.

use quorate_proto::source_comparison::CodeStatus;
use quorate_tests::{Member, SIGNED_AT, compared};

use crate::monitor::{entries, monitor, served, signed, world};

#[test]
fn comparisons_are_verified_and_copied_but_change_no_verdict() {
    let world = world();
    let mut all = entries(&world);
    // The last operator has no feed entry.
    all.push(world.members[4].certificate().to_vec());
    for member in &world.members {
        all.push(compared::signed(member, &world.artifact, compared::findings(CodeStatus::Unexplained), SIGNED_AT).envelope);
    }
    all.push(signed(&world.verdict(&world.policy_with_log()), all.len() as u64));
    let json = monitor(&world, &all, &["--format", "json"]).json();
    assert_eq!([&json["exit"], &json["results"], &json["comparisons"], &json["verdicts"]], [0, 4, 5, 1], "{json}");

    let folder = world.path("mirror");
    let policy = world.path("logged.toml");
    let copied = world.run(&["mirror", &folder, "--coordinator", &served(&all), "--policy", &policy]);
    assert_eq!(copied.code, 0, "{}", copied.stderr);
    assert_eq!(world.run(&["monitor", "--once", "--mirror", &folder, "--policy", &policy, "--format", "json"]).json()["comparisons"], 5);
}

#[test]
fn a_comparison_without_a_valid_certificate_before_it_is_a_violation() {
    let world = world();
    for (member, signed_at, finding) in [
        (&Member::new(77), SIGNED_AT, "entry 9: a comparison whose node has no certificate"),
        (&world.members[0], SIGNED_AT - 400 * 86_400, "entry 9: a comparison that is not valid"),
    ] {
        let mut all = entries(&world);
        all.push(compared::signed(member, &world.artifact, compared::findings(CodeStatus::Checked), signed_at).envelope);
        let ran = monitor(&world, &all, &[]);
        assert!(ran.code == 1 && ran.stdout.contains(finding), "{}{}", ran.stdout, ran.stderr);
    }
}
