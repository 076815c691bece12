//! A seeded property: `verify`, `audit` and the gate agree about every file, and more bad news never gives a better answer.
//!
//! `decision.rs` puts the table of the manual to these and to the other callers.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::Strategy as _;
use proptest::sample::select;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use quorate_proto::account::{Account, Conclusion, Effect};
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest};
use quorate_tests::accounts::{account, no_source};
use quorate_tests::{Member, different, failed, identical};

use crate::consumers::{OLD, YOUNG, advise_in_policy, advisory_against, declare, lock, network, refusal, registry, responder, wheel};
use crate::gate::Gate;
use crate::network::Network;

/// Pairs of packages. The second of a pair has one more piece of bad news.
const PAIRS: usize = 60;

/// An operator's result.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Says {
    Nothing,
    Same,
    OffBranch,
    Failed,
    NotRebuilt,
    TooDifferent,
    Differs,
    NoCommit,
}

/// Bad news about a package.
#[derive(Clone, Copy, Debug, PartialEq)]
enum News {
    Vote(Says),
    Sibling(usize),
    PolicyByName,
    PolicyByDigest,
    LogByName,
    LogByDigest,
}

/// All that is known about a package. Two operators vote, and the third one only brings bad news.
#[derive(Clone, Debug)]
struct Case {
    name: String,
    votes: [Says; 2],
    published: &'static str,
    news: Vec<News>,
}

/// The answers about a package. Greater is worse.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Answers {
    audit: usize,
    by_age: usize,
    is_refused: bool,
}

fn cases() -> Vec<Case> {
    use Says::{Differs, Failed, NoCommit, NotRebuilt, Nothing, OffBranch, Same, TooDifferent};
    let says = || select(&[Nothing, Nothing, Same, Same, OffBranch, Failed, NotRebuilt, TooDifferent, Differs, NoCommit][..]);
    let votes = [News::Vote(Differs), News::Vote(NoCommit), News::Vote(TooDifferent), News::Sibling(1), News::Sibling(2)];
    let news = select([&votes[..], &[News::PolicyByName, News::PolicyByDigest, News::LogByName, News::LogByDigest]].concat());
    let pair = (says(), proptest::option::weighted(0.4, says()), select(&[OLD, OLD, YOUNG][..]), news);
    let pairs = proptest::collection::vec(pair, PAIRS).new_tree(&mut TestRunner::deterministic()).expect("values").current();
    let cases = pairs.into_iter().enumerate().flat_map(|(number, (first, second, published, news))| {
        let case = Case { name: format!("before{number}"), votes: [first, second.unwrap_or(first)], published, news: Vec::new() };
        [case.clone(), Case { name: format!("after{number}"), news: vec![news], ..case }]
    });
    cases.collect()
}

fn result(member: &mut Member, file: &ArtifactId, says: Says) -> Option<FeedItem> {
    let found = |conclusion| account(conclusion, &[(Effect::AddedCode, "extra.py")]);
    Some(match says {
        Says::Nothing => return None,
        Says::Same => member.says(file, identical(file)),
        Says::OffBranch => member.accounts(file, identical(file), Account { off_branch: true, ..account(Conclusion::NoObjection, &[]) }),
        Says::Failed => member.says(file, failed()),
        Says::NotRebuilt => member.accounts(file, failed(), found(Conclusion::NotRebuilt)),
        Says::TooDifferent => member.accounts(file, different("other", "extra.py"), found(Conclusion::TooDifferent)),
        Says::Differs => member.says(file, different("other", "extra.py")),
        Says::NoCommit => member.accounts(file, no_source(), found(Conclusion::NoCommit)),
    })
}

/// Publishes the advisories of a case, and returns its results with their files.
fn publish(network: &mut Network, case: &Case) -> Vec<(Digest, FeedItem)> {
    let file = wheel(&case.name);
    let mut sibling = ArtifactId { digest: Digest::of(file.digest.as_bytes()), ..file.clone() };
    sibling.slot.file = format!("{}-1.0.tar.gz", case.name).parse().expect("a name");
    let mut votes = vec![(0, &file, case.votes[0]), (1, &file, case.votes[1])];
    for news in &case.news {
        let is_by_name = matches!(news, News::PolicyByName | News::LogByName);
        let target = if is_by_name { file.slot.package.to_string() } else { file.digest.to_string() };
        match *news {
            News::Vote(says) => votes.push((2, &file, says)),
            News::Sibling(accusers) => votes.extend((0..accusers).map(|seat| (seat, &sibling, Says::NoCommit))),
            News::PolicyByName | News::PolicyByDigest => advise_in_policy(network, &target),
            News::LogByName | News::LogByDigest => {
                declare(network, advisory_against(&target), &responder());
            }
        }
    }
    votes.into_iter().filter_map(|(seat, file, says)| Some((file.digest, result(&mut network.world.members[seat], file, says)?))).collect()
}

fn rank(outcome: &serde_json::Value) -> usize {
    ["met", "warning", "not-enough-evidence", "violated"].iter().position(|known| outcome == known).expect("an outcome")
}

/// Asks `audit` and a gate. `source` are their options for the source of verdicts.
fn answers(network: &Network, cases: &[Case], source: &[&str]) -> Vec<Answers> {
    let releases: Vec<_> = cases.iter().map(|case| (case.name.as_str(), case.published)).collect();
    lock(network, &releases);
    let [audit, by_age] = [&[][..], &["--min-age=14d"]].map(|options| {
        let report = network.ask(&[&["audit", "--format=json"], source, options].concat()).json();
        let rows = report["packages"].as_array().expect("rows").iter();
        rows.map(|row| (row["package"].as_str().expect("a name").to_owned(), rank(&row["outcome"]))).collect::<BTreeMap<_, _>>()
    });
    let gate = Gate::start_with(network, &registry(&releases), source);
    let answer = |case: &Case| {
        let package = wheel(&case.name).slot.package.to_string();
        Answers { audit: audit[&package], by_age: by_age[&package], is_refused: refusal(&gate, &case.name).is_some() }
    };
    cases.iter().map(answer).collect()
}

#[test]
fn all_consumers_agree_and_bad_news_never_helps() {
    let (mut network, cases) = (network(2), cases());
    let (files, items): (BTreeSet<_>, Vec<_>) = cases.iter().flat_map(|case| publish(&mut network, case)).unzip();
    network.submit(&items);
    network.until(&["pack", "--key=team.key", "-o", "all.pack", "--format=json"], |ran| ran.json()["files"] == files.len());
    let answers = [["--server", &network.server], ["--pack", "all.pack"]].map(|source| answers(&network, &cases, &source));
    let [asked, packed] = &answers;
    let write = |case: &Case| network.world.file(wheel(&case.name).slot.file.as_str(), case.name.as_bytes()).display().to_string();
    let paths: Vec<_> = cases.iter().map(write).collect();
    let verified = network.ask(&["verify", "--format=json"].into_iter().chain(paths.iter().map(String::as_str)).collect::<Vec<_>>()).json();

    for (number, (case, answer)) in cases.iter().zip(asked).enumerate() {
        assert_eq!(*answer, packed[number], "the pack: {case:?}");
        assert_eq!(answer.audit, rank(&verified["artifacts"][number]["outcome"]), "verify: {case:?}");
        let is_off_branch = answer.audit == 0 && case.votes.contains(&Says::OffBranch);
        let is_due = if is_off_branch { case.published == YOUNG || !case.news.is_empty() } else { answer.by_age > 1 };
        assert_eq!(answer.is_refused, is_due, "the gate: {case:?} {answer:?}");
        let is_advised = case.news.iter().any(|news| !matches!(news, News::Vote(_) | News::Sibling(_)));
        assert!(!is_advised || answer.audit == 3, "an advisory: {case:?} {answer:?}");
        assert!(case.news.is_empty() || answer.audit == 0 || answer.is_refused, "only a quorum outweighs bad news: {case:?} {answer:?}");
    }
    for ([before, after], cases) in asked.as_chunks().0.iter().zip(cases.chunks(2)) {
        let is_no_better = after.audit >= before.audit && after.by_age >= before.by_age && after.is_refused >= before.is_refused;
        assert!(is_no_better, "{cases:?}: {before:?}, then {after:?}");
    }
    let reached: BTreeSet<_> = asked.iter().map(|answer| (answer.by_age, answer.is_refused)).collect();
    assert_eq!(reached, [(0, false), (0, true), (1, false), (2, true), (3, true)].into(), "the cases cover every kind of answer");
}
