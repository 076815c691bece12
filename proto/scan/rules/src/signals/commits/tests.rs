//! Tests of who counts as known, and of when a signature is expected.

use super::*;

const ADA: &str = "Ada <ada@keeper.example>";
const BO: &str = "Bo <bo@stranger.example>";
const CY: &str = "Cy <cy@stranger.example>";
const BOT: &str = "formatter[bot] <formatter@bots.example>";
const HOST: &str = "GitHub <noreply@github.com>";
const PLACEHOLDER: &str = "Your Name <once@keeper.example>";

fn person(text: &str) -> Identity {
    let (name, mail) = text.trim_end_matches('>').split_once('<').unwrap_or_default();
    Identity::new(name, mail)
}

/// Returns a linear history, oldest commit first. Each commit is given as its author and its committer.
fn line(commits: &[[&str; 2]]) -> Vec<Authored> {
    let commit = |(place, [author, committer]): (usize, &[&str; 2])| Authored {
        id: (place + 1).to_string(),
        parents: vec![place.to_string()],
        author: person(author),
        committer: person(committer),
        subject: "work".to_owned(),
    };
    commits.iter().enumerate().map(commit).collect()
}

/// Returns the facts for a release from the last of `commits`.
fn released(mut commits: Vec<Authored>) -> CommitFacts {
    commits.reverse();
    let aged = [ADA, BOT, HOST, PLACEHOLDER].map(person);
    let mut known = Known { committers: Arc::new(aged.iter().collect()), ..Known::default() };
    known.add_built_on(&commits);
    CommitFacts { commit: commits[0].id.clone(), since: commits, known, ..CommitFacts::default() }
}

fn has_new_committer(commits: &[[&str; 2]]) -> bool {
    released(line(commits)).departures().iter().any(|signal| signal.kind == DepartureKind::NewCommitter)
}

#[test]
fn a_maintainer_stays_known_with_a_new_address_or_a_new_name() {
    for maintainer in ["ada <ada@employer.example>", "Ada Keeper <ADA@keeper.example>"] {
        assert!(!has_new_committer(&[[maintainer; 2]]), "{maintainer}");
    }
    assert!(has_new_committer(&[[BO; 2]]));
}

#[test]
fn a_placeholder_name_makes_nobody_known() {
    assert!(has_new_committer(&[["Your Name <you@stranger.example>"; 2]]));
    assert!(!has_new_committer(&[[PLACEHOLDER; 2]]));
}

#[test]
fn somebody_is_known_once_a_known_person_has_built_on_their_commit() {
    assert!(!has_new_committer(&[[BO; 2], [ADA; 2], [BO; 2]]));
    assert!(!has_new_committer(&[[BO; 2], [CY; 2], [ADA, HOST], [BO; 2]]));
}

#[test]
fn a_stranger_cannot_build_on_their_own_commits() {
    assert!(has_new_committer(&[[ADA; 2], [BO; 2], [BO; 2], [BO; 2]]));
    assert!(has_new_committer(&[[BO; 2], [CY; 2], [BO; 2]]), "a second stranger");
    assert!(has_new_committer(&[[BO; 2], [ADA, BO], [BO; 2]]), "a maintainer's commit that the stranger has rebased");
    assert!(has_new_committer(&[[BO; 2], [BO, HOST], [BO; 2]]), "an edit in the browser");
    assert!(has_new_committer(&[[BO; 2], [BOT; 2], [BO; 2]]), "a bot that reacts to every push");
}

#[test]
fn merging_a_maintainers_branch_does_not_make_a_stranger_known() {
    let mut commits = line(&[[BO; 2], [ADA; 2], [BO; 2]]);
    commits[1].parents = commits[0].parents.clone();
    commits[2].parents = vec![commits[0].id.clone(), commits[1].id.clone()];
    assert_eq!(released(commits).new_committer(), Some(&person(BO)));
}

#[test]
fn a_contributor_who_was_built_on_is_still_listed_as_new() {
    let people = released(line(&[[BO; 2], [ADA; 2]])).people();
    assert_eq!(people.iter().map(|one| (&*one.name, one.is_new)).collect::<Vec<_>>(), [("Bo", true), ("Ada", false)]);
}

#[test]
fn a_signature_is_expected_after_three_signed_releases_or_if_both_of_two_are_signed() {
    for earlier in [&[true; 3][..], &[true, true, true, false], &[true; 2]] {
        assert_eq!(Signing::of_unsigned(earlier), Signing::Dropped, "{earlier:?}");
    }
    for earlier in [&[][..], &[true], &[true, false], &[true, true, false], &[false, true, true, true]] {
        assert_eq!(Signing::of_unsigned(earlier), Signing::AsUsual, "{earlier:?}");
    }
}
