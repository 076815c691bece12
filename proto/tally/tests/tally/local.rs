//! Compares the conclusion of a local scan with that of a tally in which one operator signs the same finding.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_proto::account::{self, Account, Effect};
use quorate_proto::declaration::{Declaration, PackageVouch, VerifiedDeclaration, Vouch, VouchedMember};
use quorate_proto::result::{NotAttemptedReason, Outcome, RebuildResult};
use quorate_proto::track_record::{Departure, DepartureKind, Weight};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{Digest, ModuleSum, SecretKey, Timestamp};
use quorate_tally::conclusion::{Caveat, Conclusion};
use quorate_tally::decision::{Question, decide};
use quorate_tally::finding::accusation;
use quorate_tally::local::{LocalFinding, conclude};
use quorate_tally::passage::{FileAge, FileCase, Permission, Tolerance, decide_passage};
use quorate_tally::policy::GateRules;
use quorate_tally::{Circumstances, Disposition, Policy, Severity, State, Verdict, tally_as_of};
use quorate_tests::accounts::{account, departing, no_source, policy_v5};
use quorate_tests::{Member, SIGNED_AT, different, equivalent, identical, retraction, vouch};

use crate::fixture::{DAY, at, click, verified};

type Signed = Arc<VerifiedDeclaration>;

const EXTRA_FILE: &str = "click/extra.py";
const NEW_REPOSITORY: &str = "https://forge.example/moved/example";

const CONCLUSIONS: [account::Conclusion; 13] = {
    use account::Conclusion as C;
    [
        C::OtherRepository,
        C::NoCommit,
        C::UnexplainedCode,
        C::NoObjection,
        C::NotInRepository,
        C::NewRepository,
        C::NoRepository,
        C::NotRebuilt,
        C::InertData,
        C::LikePredecessor,
        C::TooDifferent,
        C::IncompleteSource,
        C::OtherPacking,
    ]
};

/// What the release history adds to an account.
#[derive(Clone, Copy, Debug)]
enum Signal {
    /// The account has no track record, and says that the commit is off the branch.
    OffBranchFlag,
    None,
    Departure(Weight, DepartureKind),
}

/// A vouch for a file's members can excuse the first kind of each weight, but not the second.
const SIGNALS: [Signal; 6] = [
    Signal::OffBranchFlag,
    Signal::None,
    Signal::Departure(Weight::Notable, DepartureKind::NewlyGenerated),
    Signal::Departure(Weight::Notable, DepartureKind::HistoryNotRead),
    Signal::Departure(Weight::Downgraded, DepartureKind::UnexplainedMember),
    Signal::Departure(Weight::Downgraded, DepartureKind::NoTag),
];

/// The user, who is the tally's only operator, and whose policy lets one reviewer vouch.
struct User {
    member: Member,
    policy: Policy,
}

fn reviewer() -> SecretKey {
    SecretKey::from_seed(&[60; 32])
}

fn ago(seconds: i64) -> Timestamp {
    Timestamp::from_unix_seconds(SIGNED_AT - seconds)
}

fn now() -> Timestamp {
    ago(0)
}

fn not_attempted() -> Outcome {
    Outcome::NotAttempted { reason: NotAttemptedReason::UnsupportedKind }
}

fn account_with(conclusion: account::Conclusion, signal: Signal) -> Account {
    let is_moved = matches!(conclusion, account::Conclusion::OtherRepository | account::Conclusion::NewRepository);
    let plain = Account {
        named_repository: is_moved.then(|| NEW_REPOSITORY.to_owned()),
        sum: Some(ModuleSum::of([("go.mod", Digest::of(b"module"))])),
        ..account(conclusion, &[(Effect::AddedCode, EXTRA_FILE)])
    };
    let departures = match signal {
        Signal::OffBranchFlag => return Account { off_branch: true, ..plain },
        Signal::None => Vec::new(),
        Signal::Departure(weight, kind) => vec![Departure::new(weight, kind).about(EXTRA_FILE)],
    };
    let departed = departing(plain, departures);
    // A downgrade does not replace an accusation.
    if conclusion.accuses() { Account { conclusion, ..departed } } else { departed }
}

/// The outcomes that an account can have without a build. The last three are those of Go modules.
fn outcomes(account: &Account) -> Vec<Outcome> {
    let all = [not_attempted(), no_source(), different("other", EXTRA_FILE), identical(&click()), equivalent()];
    all.into_iter().filter(|outcome| !outcome.reproduces() || account.conclusion.admits_a_match()).collect()
}

fn signed(declaration: Declaration) -> Signed {
    Arc::new(declaration.sign(&reviewer()).unwrap())
}

/// Each kind of vouch: in force, expired and retracted.
fn vouch_cases(conclusion: account::Conclusion) -> Vec<(String, Vec<Signed>)> {
    let signer = reviewer().signer_id();
    let member =
        VouchedMember { member: EXTRA_FILE.to_owned(), content: Some(Digest::of(EXTRA_FILE.as_bytes())), unstamped: None, metadata: false };
    let kinds = |until: Timestamp| {
        let of_file =
            |rebuilt: &str| Declaration::Vouch(Vouch { signed_at: ago(DAY), until, ..vouch(signer, "V", click().digest, rebuilt) });
        let empty = PackageVouch {
            signer,
            signed_at: ago(DAY),
            id: "V".to_owned(),
            package: click().slot.package.without_version(),
            members: Vec::new(),
            repository: None,
            digest: None,
            until: Some(until),
            reason: "reviewed".to_owned(),
        };
        [
            ("accusation", of_file(&accusation(conclusion))),
            ("rebuilt file", of_file(&Digest::of(b"other").to_string())),
            ("whole file", Declaration::PackageVouch(PackageVouch { digest: Some(click().digest), ..empty.clone() })),
            ("members", Declaration::PackageVouch(PackageVouch { members: vec![member.clone()], ..empty.clone() })),
            ("repository", Declaration::PackageVouch(PackageVouch { repository: Some(NEW_REPOSITORY.to_owned()), ..empty })),
        ]
    };
    let mut cases = vec![("none".to_owned(), Vec::new())];
    for (name, declaration) in kinds(ago(-DAY)) {
        let valid = signed(declaration);
        let taken_back = signed(Declaration::Retraction(retraction(signer, valid.digest())));
        cases.push((name.to_owned(), vec![valid.clone()]));
        cases.push((format!("{name}, retracted"), vec![valid, taken_back]));
    }
    cases.extend(kinds(ago(1)).map(|(name, declaration)| (format!("{name}, expired"), vec![signed(declaration)])));
    cases
}

impl User {
    fn new() -> Self {
        Self::with_rules("", "")
    }

    /// `keys` go to the top of the policy, and `tables` to its end.
    fn with_rules(keys: &str, tables: &str) -> Self {
        let member = Member::new(1);
        let person = format!("[[person]]\nname = \"p\"\nkey = \"{}\"\nmay = [\"vouch\"]\n", reviewer().signer_id());
        let policy = Policy::parse(&format!("{keys}\n{}\n{person}\n{tables}", policy_v5(1, [&member]))).unwrap();
        Self { member, policy }
    }

    fn result(&self, outcome: Outcome, account: Account, uploaded: Option<Timestamp>) -> RebuildResult {
        let mut result = self.member.accounted(&click(), outcome, account);
        result.registry.published_at = uploaded;
        result
    }

    fn sign(&self, result: &RebuildResult) -> VerifiedStatement {
        verified(&self.policy, &[self.member.sign(&click(), result.clone())]).remove(0)
    }

    fn tally(&self, statement: &VerifiedStatement, vouches: &[Signed], seconds_later: i64) -> (Verdict, Conclusion) {
        let circumstances = Circumstances { declarations: vouches, as_of: Some(ago(-seconds_later)), ..at(0) };
        let verdict = tally_as_of(&self.policy, &click(), [statement], circumstances);
        let conclusion = Conclusion::of(&self.policy, &verdict, [statement]);
        (verdict, conclusion)
    }
}

fn scan(result: &RebuildResult, policy: &Policy, vouches: &[Signed], first_seen: Timestamp) -> Conclusion {
    let finding = LocalFinding {
        artifact: &click(),
        registry: &result.registry,
        outcome: &result.outcome,
        source: result.source.as_ref(),
        anomalies: &result.anomalies,
        account: result.account.as_ref().unwrap(),
        first_seen,
    };
    conclude(finding, policy, vouches, now())
}

/// What happens to a file under each option of an audit.
fn permissions(file: &Conclusion) -> [Permission; 4] {
    let rules = GateRules::default();
    let check = Tolerance::of_check(&rules, now());
    [check, check.allowing_unverified(), check.allowing_unknown(), check.with_min_age(ago(14 * DAY))].map(|tolerance| {
        let known = Conclusion { disposition: tolerance.disposition_of(file), ..file.clone() };
        let decision = decide(Question { digest: Some(file.artifact.digest), ..Question::default() }, &[], &[known]);
        decide_passage(FileCase::of(&decision, FileAge::from(file.published)), tolerance).permission
    })
}

/// Asserts that the scan and the tally agree about a result, apart from the two intended differences. Returns the scan's conclusion.
fn compare(user: &User, statement: &VerifiedStatement, vouches: &[Signed], case: &str) -> Conclusion {
    let local = scan(statement.result(), &user.policy, vouches, now());
    let (verdict, mut tallied) = user.tally(statement, vouches, 0);

    // First difference: a scan grants no grace time, so it says at once what the tally says when the grace time has ended.
    let is_in_grace = verdict.state == State::Pending && verdict.is_in_grace();
    if is_in_grace {
        tallied = user.tally(statement, vouches, 15 * 60).1;
        assert_eq!(tallied.state, State::Suspect, "{case}");
    }
    assert_eq!(local.reason.ends_with(". It is only minutes old, so its commit may still be pushed"), is_in_grace, "{case}");

    // Second difference: a scan builds nothing, so it neither calls a file verified by a rebuild, nor names the source of one.
    let state = if matches!(tallied.state, State::Suspect | State::Explained) { tallied.state } else { State::Unverified };
    assert_eq!(local.state, state, "{case}");
    assert!(local.details.sources.is_empty(), "{case}");

    let facts = |file: &Conclusion| {
        let details = &file.details;
        let waits_since = details.departure.and(details.public_since);
        (file.disposition, details.caveat, details.departure, details.severity, details.sum, file.published, waits_since)
    };
    assert_eq!(facts(&local), facts(&tallied), "{case}");
    assert_eq!(permissions(&local), permissions(&tallied), "{case}");
    local
}

#[test]
fn a_scan_concludes_as_the_tally_of_one_operator() {
    let user = User::new();
    let mut answers = BTreeSet::new();
    let mut effective_vouches = BTreeSet::new();
    for conclusion in CONCLUSIONS {
        let vouch_cases = vouch_cases(conclusion);
        for signal in SIGNALS {
            let account = account_with(conclusion, signal);
            for outcome in outcomes(&account) {
                for uploaded in [None, Some(ago(120)), Some(ago(400 * DAY))] {
                    let statement = user.sign(&user.result(outcome.clone(), account.clone(), uploaded));
                    let unvouched = scan(statement.result(), &user.policy, &[], now());
                    for (name, vouches) in &vouch_cases {
                        let case = format!("{conclusion:?}, {signal:?}, {}, uploaded {uploaded:?}, vouch: {name}", outcome.class());
                        let local = compare(&user, &statement, vouches, &case);
                        answers.insert((local.state, local.disposition));
                        effective_vouches.extend((local != unvouched).then(|| name.clone()));
                    }
                }
            }
        }
    }
    // The table proves little unless it reaches every answer, and every valid vouch changes some answer.
    let expected = [
        (State::Explained, Disposition::Met),
        (State::Suspect, Disposition::Violated),
        (State::Unverified, Disposition::Met),
        (State::Unverified, Disposition::NotEnoughEvidence),
    ];
    assert_eq!(Vec::from_iter(answers), expected);
    assert_eq!(Vec::from_iter(effective_vouches), ["accusation", "members", "rebuilt file", "repository", "whole file"]);
}

#[test]
fn only_the_vouches_of_the_users_policy_have_an_effect() {
    let accused = User::new().result(no_source(), account_with(account::Conclusion::NoCommit, Signal::None), Some(ago(120)));
    let by_default = scan(&accused, &Policy::without_operators(), &[], now());
    assert_eq!((by_default.details.severity, by_default.details.caveat), (Some(Severity::Critical), Some(Caveat::Accused)));

    let lenient = User::with_rules("grace_minutes = 0\nstates.suspect = \"allow\"", "");
    assert_eq!(scan(&accused, &lenient.policy, &[], now()), by_default);

    let entry =
        format!("[[package_vouch]]\nid = \"V-1\"\npackage = \"pkg:pypi/click\"\ndigest = \"{}\"\nreason = \"read\"\n", click().digest);
    let approved = scan(&accused, &User::with_rules("", &entry).policy, &[], now());
    assert_eq!(approved.state, State::Explained);
    assert!(approved.reason.ends_with("New since 1.0.0: click/extra.py. It has the approval V-1"), "{}", approved.reason);

    for (name, vouches) in vouch_cases(account::Conclusion::NoCommit) {
        assert_eq!(scan(&accused, &Policy::without_operators(), &vouches, now()), by_default, "a stranger's vouch: {name}");
    }
}

#[test]
fn the_age_counts_from_the_upload_or_else_from_the_first_scan() {
    let user = User::new();
    let first_seen = ago(3 * DAY);
    for (uploaded, expected) in [(Some(ago(DAY)), ago(DAY)), (Some(ago(-DAY)), now()), (None, first_seen)] {
        let result = user.result(not_attempted(), account_with(account::Conclusion::NotRebuilt, Signal::None), uploaded);
        assert_eq!(scan(&result, &user.policy, &[], first_seen).details.public_since, Some(expected), "{uploaded:?}");
    }
}

#[test]
fn the_reason_names_a_differing_file_without_its_hidden_characters() {
    let user = User::new();
    let result = user.result(different("other", "a\n\u{202e}.go"), account_with(account::Conclusion::NoObjection, Signal::None), None);
    assert_eq!(scan(&result, &user.policy, &[], now()).reason, "its rebuild differs in a\u{fffd}\u{fffd}.go");
}

#[test]
fn the_policy_without_operators_trusts_nobody() {
    let policy = Policy::without_operators();
    assert!(policy.enrolled().is_empty() && policy.all_advisories().is_empty() && !policy.takes_vouches());
    assert_eq!(policy.gate(), GateRules::default());
    assert_eq!(policy.digest(), Digest::of(b"version = 5\nthreshold = 1\noperator = []\n"));
    assert!(Policy::parse(policy.text()).is_err(), "a policy file still needs an operator");

    let user = User::new();
    let matching = user.sign(&user.result(identical(&click()), account_with(account::Conclusion::NoObjection, Signal::None), None));
    assert_eq!(policy.disposition(&tally_as_of(&policy, &click(), [&matching], at(0))), Disposition::NotEnoughEvidence);
}
