//! `quorate audit --results`: signed results from files, without a server.

use quorate_proto::verified::FeedItem;
use quorate_tests::{Member, different, identical};

use crate::monitor::feed_file;
use crate::world::{Ran, World};

/// Three of five operators, as many as the policy requires, have rebuilt `click`.
fn world() -> World {
    let world = World::with([(); 3].map(|()| identical(&World::new().artifact)));
    world.file("requirements.txt", b"click==8.1.8\n");
    world
}

fn audit(world: &World, files: &[&str], policy: &str) -> Ran {
    let results = files.iter().flat_map(|file| ["--results", file]);
    world.run(&["audit", "--policy", policy].into_iter().chain(results).collect::<Vec<_>>())
}

#[test]
fn results_from_files_count_under_the_users_policy() {
    let mut world = world();
    feed_file(&world, "two", &world.items[..2]);
    feed_file(&world, "third", &world.items[2..]);
    let ran = audit(&world, &["two"], "policy.toml");
    assert!(ran.code == 3 && ran.stdout.contains("Waiting (pending): 2 matched"), "{}{}", ran.stdout, ran.stderr);
    let ran = audit(&world, &["two", "third"], "policy.toml");
    assert_eq!(
        (ran.code, ran.stdout.as_str(), ran.stderr.as_str()),
        (0, "1 of 1 package verified.\nRebuilt from git (1).\nScan passed.\n", "")
    );
    // A log would have to prove the verdict.
    let ran = audit(&world, &["two", "third"], "logged.toml");
    assert!(ran.code == 3 && ran.stderr.contains("`[log]`"), "{}{}", ran.stdout, ran.stderr);
    assert!(ran.stdout.contains("but the log does not confirm it"), "{}", ran.stdout);

    let artifact = world.artifact.clone();
    let others: Vec<_> = world.members[2..].iter_mut().map(|member| member.says(&artifact, different("other", "click/core.py"))).collect();
    feed_file(&world, "others", &others);
    let ran = audit(&world, &["others"], "policy.toml");
    assert!(
        ran.code == 1 && ran.stdout.starts_with("FAIL  click 8.1.8  (pypi, requirements.txt:1)\n      Suspect (critical): 3 of 5"),
        "{}{}",
        ran.stdout,
        ran.stderr
    );
}

#[test]
fn results_of_strangers_and_forged_ones_do_not_count() {
    let world = world();
    let mut stranger = Member::new(9);
    let foreign = stranger.says(&world.artifact, identical(&world.artifact));
    let [first, second, third] = &world.items[..] else { panic!("three items") };
    let forged = FeedItem { certificate: first.certificate.clone(), ..third.clone() };
    feed_file(&world, "results", &[first.clone(), second.clone(), foreign, forged]);
    let ran = audit(&world, &["results"], "policy.toml");
    assert!(ran.code == 3 && ran.stdout.contains("Waiting (pending): 2 matched"), "{}{}", ran.stdout, ran.stderr);
    let stranger = format!("your policy has no operator {}", stranger.operator());
    assert!(ran.stderr.contains(&stranger) && ran.stderr.contains("do not count: 1 bad-signature"), "{}", ran.stderr);
}

#[test]
fn a_damaged_file_says_what_is_wrong() {
    let world = world();
    let path = feed_file(&world, "results", &world.items);
    let whole = std::fs::read(path).expect("written");
    world.file("cut", &whole[..whole.len() - 5]);
    let ran = audit(&world, &["cut"], "policy.toml");
    assert!(ran.code == 3 && ran.stderr.contains("`cut` ends within a result"), "{}{}", ran.stdout, ran.stderr);
    for (file, part) in [("absent", "No such file"), ("requirements.txt", "not a feed file")] {
        let ran = audit(&world, &[file], "policy.toml");
        assert!(ran.code == 2 && ran.stderr.contains(file) && ran.stderr.contains(part), "{}", ran.stderr);
    }
}
