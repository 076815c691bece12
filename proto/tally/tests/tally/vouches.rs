//! Package vouches: which later releases they clear, moves of repositories, and people who are limited to some packages.

use std::sync::Arc;

use quorate_proto::account::{Account, Conclusion, Effect};
use quorate_proto::comparison::{Anomaly, AnomalyKind, Difference, DifferenceClass, Side};
use quorate_proto::declaration::{Advisory, Declaration, PackageVouch, VerifiedDeclaration};
use quorate_proto::order::Order;
use quorate_proto::result::{DifferenceList, Outcome, RebuildResult, SourceKind};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, SecretKey, Timestamp};
use quorate_tally::advisories::Advisories;
use quorate_tally::decision::Question;
use quorate_tally::pack::Imprint;
use quorate_tally::review::{Obstacle, path};
use quorate_tally::{Circumstances, Declarations, Engine, Pack, Policy, Proposal, State, Verdict, tally_as_of};
use quorate_tests::accounts::{account, no_source, policy_v5};
use quorate_tests::{Member, SIGNED_AT, advisory, artifact, different, retraction};

use crate::fixture::{DAY, at, verified};

const MOVED: &str = "https://forge.example/new/home";

type Signed = Arc<VerifiedDeclaration>;
type Edit<'a> = &'a dyn Fn(&mut RebuildResult);

fn key() -> SecretKey {
    SecretKey::from_seed(&[60; 32])
}

fn signed(said: Declaration) -> Signed {
    Arc::new(said.sign(&key()).unwrap())
}

fn now() -> Timestamp {
    Timestamp::from_unix_seconds(SIGNED_AT)
}

/// Two of three operators must agree. `person` are more keys of the reviewer.
fn policy_text(person: &str) -> String {
    let operators = policy_v5(2, &[1, 2, 3].map(Member::new));
    format!("{operators}\n[[person]]\nname = \"p\"\nkey = \"{}\"\nmay = [\"vouch\", \"advise\", \"order\"]\n{person}\n", key().signer_id())
}

/// A release with the results of three operators.
struct Release {
    policy: Policy,
    file: ArtifactId,
    results: Vec<VerifiedStatement>,
}

impl Release {
    /// A wheel with one member that its commit lacks, changed by `edit`.
    fn of(name: &str, version: &str, edit: Edit<'_>) -> Self {
        Self::seen_by(name, version, [edit; 3])
    }

    fn seen_by(name: &str, version: &str, edits: [Edit<'_>; 3]) -> Self {
        let (file, policy) = (artifact(name, version, format!("{name} {version}").as_bytes()), Policy::parse(&policy_text("")).unwrap());
        let items = (1..).map(Member::new).zip(edits).map(|(member, edit)| {
            let found = account(Conclusion::UnexplainedCode, &[(Effect::AddedCode, "click/extra.py")]);
            let mut result = member.accounted(&file, different(version, "click/extra.py"), found);
            edit(&mut result);
            member.sign(&file, result)
        });
        Self { results: verified(&policy, &items.collect::<Vec<_>>()), policy, file }
    }

    fn under(self, text: &str) -> Self {
        Self { policy: Policy::parse(text).unwrap(), ..self }
    }

    fn verdict(&self, declarations: &[Signed], day: i64) -> Verdict {
        let verdict = tally_as_of(&self.policy, &self.file, &self.results, Circumstances { declarations, ..at(day) });
        // Bundles and monitors compute a verdict again from what it names.
        let named: Vec<_> = declarations.iter().filter(|one| verdict.declarations.contains(&one.digest())).cloned().collect();
        let again = Circumstances { declarations: &named, as_of: verdict.as_of, ..at(0) };
        assert_eq!(Engine::named(&verdict.engine).unwrap().tally(&self.policy, &self.file, &self.results, again), verdict);
        verdict
    }

    fn state(&self, declarations: &[Signed]) -> State {
        self.verdict(declarations, 0).state
    }

    fn proposal(&self, declarations: &[Signed]) -> Option<Proposal> {
        Proposal::of(&self.policy, &self.verdict(declarations, 0), &self.results, declarations, now())
    }

    /// The vouch that `quorate vouch` would sign.
    fn vouch(&self, declarations: &[Signed]) -> PackageVouch {
        let (members, repository, digest) = match self.proposal(declarations).unwrap() {
            Proposal::Releases { members, repository } => (members, repository, None),
            Proposal::File { .. } => (Vec::new(), None, Some(self.file.digest)),
        };
        let (package, id, reason) = (self.file.slot.package.without_version(), "V".to_owned(), "reviewed".to_owned());
        PackageVouch { signer: key().signer_id(), signed_at: now(), id, package, members, repository, digest, until: None, reason }
    }

    fn vouched(&self, declarations: &[Signed]) -> Vec<Signed> {
        [declarations, &[signed(Declaration::PackageVouch(self.vouch(declarations)))]].concat()
    }
}

fn first() -> Release {
    Release::of("click", "1.1", &|_| {})
}

fn found(result: &mut RebuildResult) -> &mut Account {
    result.account.as_mut().unwrap()
}

fn differences(result: &mut RebuildResult) -> &mut DifferenceList {
    let Outcome::Different { differences, .. } = &mut result.outcome else { panic!("it differs") };
    differences
}

fn differ(result: &mut RebuildResult, member: &str, class: DifferenceClass, content: Option<&str>) {
    let list = differences(result);
    let published = content.map(|content| Digest::of(content.as_bytes()));
    list.members.push(Difference { member: member.to_owned(), class, published, ..list.members[0].clone() });
    list.count += 1;
}

fn change_content(result: &mut RebuildResult, content: &str) {
    found(result).changes[0].published = Digest::of(content.as_bytes());
    differences(result).members[0].published = Some(Digest::of(content.as_bytes()));
}

fn concluding(conclusion: Conclusion) -> impl Fn(&mut RebuildResult) {
    move |result| found(result).conclusion = conclusion
}

#[test]
fn a_vouch_clears_later_releases_whatever_the_account_makes_of_the_difference() {
    use Conclusion as C;
    for conclusion in [C::UnexplainedCode, C::NoObjection, C::LikePredecessor, C::TooDifferent, C::InertData, C::IncompleteSource] {
        let later = Release::of("click", "1.2", &concluding(conclusion));
        assert!(matches!(later.state(&[]), State::Suspect | State::Unverified));
        for vouches in [first().vouched(&[]), Release::of("click", "1.1", &concluding(conclusion)).vouched(&[])] {
            let verdict = later.verdict(&vouches, 1000);
            assert_eq!((verdict.state, verdict.is_accused(), verdict.dissent().count()), (State::Explained, false, 0), "{conclusion:?}");
            assert_eq!(later.proposal(&vouches), None);
        }
    }
    let vouches = first().vouched(&[]);
    assert_eq!(Release::of("click", "1.2", &|result| result.account = None).state(&vouches), State::Explained);
    assert_eq!(Release::of("click", "1.2", &|result| result.outcome = no_source()).state(&vouches), State::Explained);
    assert_eq!(Release::of("clack", "1.2", &|_| {}).state(&vouches), State::Suspect);
}

#[test]
fn anything_else_in_a_later_release_needs_another_review() {
    let anomaly = Anomaly { side: Side::Published, kind: AnomalyKind::DuplicateName, member: None, detail: "twice".to_owned() };
    let unbuilt = |result: &mut RebuildResult| {
        result.outcome = no_source();
        found(result).members.unchanged = 1;
    };
    let rows: [(Edit<'_>, Option<Obstacle>); 13] = [
        (&|result| change_content(result, "payload"), None),
        (&|result| found(result).changes[0].published = Digest::of(b"payload"), None),
        (&|result| differ(result, "click/more.py", DifferenceClass::OnlyPublished, Some("click/extra.py")), None),
        (&|result| differ(result, "click/guard.py", DifferenceClass::OnlyRebuilt, None), None),
        (&|result| differences(result).members[0].class = DifferenceClass::Metadata, None),
        (&|result| found(result).repository = None, None),
        (&|result| differences(result).count += 1, Some(Obstacle::CutShort)),
        (&|result| found(result).members.unexplained += 1, Some(Obstacle::CutShort)),
        (&|result| differ(result, "click/link", DifferenceClass::OnlyPublished, None), Some(Obstacle::Structure)),
        (&|result| result.anomalies.push(anomaly.clone()), Some(Obstacle::Structure)),
        (&concluding(Conclusion::NoCommit), Some(Obstacle::NoSource)),
        (&|result| result.source.as_mut().unwrap().kind = SourceKind::SourceDistribution, Some(Obstacle::NoSource)),
        (&unbuilt, Some(Obstacle::NotCompared)),
    ];
    let vouches = first().vouched(&[]);
    for (row, (edit, obstacle)) in rows.into_iter().enumerate() {
        let [later, last] = ["1.2", "1.3"].map(|version| Release::of("click", version, edit));
        assert_eq!(later.state(&vouches), State::Suspect, "{row}");
        let because = if let Some(Proposal::File { because }) = later.proposal(&vouches) { Some(because) } else { None };
        assert_eq!(because, obstacle, "{row}");
        let more = later.vouched(&vouches);
        let lasting = if obstacle.is_some() { State::Suspect } else { State::Explained };
        assert_eq!((later.state(&more), last.state(&more)), (State::Explained, lasting), "{row}");
    }
}

#[test]
fn versions_in_folders_and_contents_do_not_matter() {
    let stamped = |version: &'static str, template: &'static str| {
        Release::of("click", version, &|result| {
            change_content(result, &format!("{template} {version}"));
            found(result).unstamped.insert(Digest::of(format!("{template} {version}").as_bytes()), Digest::of(template.as_bytes()));
            differ(result, &format!("click-{version}.dist-info/RECORD"), DifferenceClass::Content, Some(version));
            differ(result, &format!("click-{version}.data/scripts/run"), DifferenceClass::Content, Some("run"));
        })
    };
    let vouches = stamped("1.1", "version").vouched(&[]);
    assert_eq!([stamped("1.2", "version").state(&vouches), stamped("1.2", "payload").state(&vouches)], [State::Explained, State::Suspect]);
    for (package, file, name, expected) in [
        ("pypi/a-b@1", "a_b-1.tar.gz", "A_b-1.0/src/a.py", "src/a.py"),
        ("pypi/a@1", "a-1-py3-none-any.whl", "a/a.py", "a/a.py"),
        ("cargo/a@1", "a-1.crate", "a-1/build.rs", "build.rs"),
        ("npm/a@1", "a-1.tgz", "package/dist/a.js", "dist/a.js"),
        ("npm/a@1", "a-1.tgz", "/registry entry", "/registry entry"),
        ("deb/debian/a@1", "a_1_all.deb", "data/usr/bin/a", "data/usr/bin/a"),
    ] {
        let slot = ArtifactSlot { package: format!("pkg:{package}").parse().unwrap(), file: file.parse().unwrap() };
        assert_eq!(path(&slot, name), expected);
    }
}

#[test]
fn one_operator_cannot_slip_a_member_into_a_proposal() {
    let lies = |result: &mut RebuildResult| differ(result, "click/future.py", DifferenceClass::OnlyPublished, Some("payload"));
    assert_eq!(Release::seen_by("click", "1.1", [&lies, &|_| {}, &|_| {}]).proposal(&[]), first().proposal(&[]));
    let apart = Release::seen_by("click", "1.1", [&lies, &|_| {}, &|result| change_content(result, "other")]);
    assert_eq!(apart.proposal(&[]), Some(Proposal::File { because: Obstacle::Disagreement }));
    assert!(Release::seen_by("click", "1.2", [&lies, &|_| {}, &|_| {}]).verdict(&first().vouched(&[]), 0).is_accused());
}

#[test]
fn a_vouch_ends_with_its_time_or_its_retraction_and_needs_the_newest_rules() {
    let until = Some(Timestamp::from_unix_seconds(SIGNED_AT + DAY));
    let timed = [signed(Declaration::PackageVouch(PackageVouch { until, ..first().vouch(&[]) }))];
    assert_eq!([1, 2].map(|day| first().verdict(&timed, day).state), [State::Explained, State::Suspect]);
    let mut vouches = first().vouched(&[]);
    let old = Release::of("click", "1.2", &|result| result.account = None).under(&policy_text("").replace("version = 5", "version = 3"));
    assert_eq!((old.state(&vouches), old.verdict(&vouches, 0).engine), (State::Explained, Engine::V12.name().to_owned()));
    vouches.push(signed(Declaration::Retraction(retraction(key().signer_id(), vouches[0].digest()))));
    assert_eq!((old.state(&vouches), old.verdict(&vouches, 0).engine), (State::Suspect, Engine::V6.name().to_owned()));
}

#[test]
fn an_accepted_move_verifies_only_what_was_rebuilt_from_the_new_repository() {
    let moved = |version, conclusion, address: &str, changes: &[(Effect, &str)]| {
        Release::of("click", version, &|result| {
            (result.outcome, result.source) = (no_source(), None);
            *found(result) = Account { named_repository: Some(address.to_owned()), ..account(conclusion, changes) };
        })
    };
    let code = [(Effect::AddedCode, "click/extra.py")];
    for conclusion in [Conclusion::OtherRepository, Conclusion::NewRepository] {
        let vouches = moved("2.0", conclusion, MOVED, &[]).vouched(&[]);
        assert_eq!(moved("2.1", Conclusion::NewRepository, &MOVED.to_uppercase(), &[]).state(&vouches), State::Explained);
        assert_eq!(moved("2.1", Conclusion::NewRepository, "https://forge.example/thief/x", &[]).state(&vouches), State::Unverified);
        let waiting = moved("2.1", Conclusion::OtherRepository, MOVED, &code).verdict(&vouches, 0);
        assert_eq!((waiting.state, waiting.is_accused()), (State::Unverified, true));
        assert!(waiting.reason().contains("awaits a rebuild from there"), "{}", waiting.reason());
        let (policy, package) = (first().policy, first().file.slot.package.without_version());
        assert_eq!(policy.accepted_moves(&vouches, now()), [(package, MOVED.to_owned())]);
        let back = signed(Declaration::Retraction(retraction(key().signer_id(), vouches[0].digest())));
        assert_eq!(policy.accepted_moves(&[vouches[0].clone(), back], now()), []);
        for hijacked in [
            moved("2.1", Conclusion::OtherRepository, "https://forge.example/thief/x", &code),
            moved("2.1", Conclusion::OtherRepository, MOVED, &[(Effect::StartupFile, "a.pth")]),
            moved("2.1", Conclusion::NoCommit, MOVED, &code),
        ] {
            assert_eq!(hijacked.state(&vouches), State::Suspect);
        }
    }
}

#[test]
fn a_limited_person_has_no_effect_on_other_packages() {
    let text = policy_text("packages = [\"pkg:pypi/cli*\"]");
    let packer = format!("[[person]]\nname = \"q\"\nkey = \"{}\"\nmay = [\"pack\"]", SecretKey::from_seed(&[61; 32]).signer_id());
    for (name, counts) in [("click", true), ("flask", false)] {
        let release = Release::of(name, "1.1", &|_| {}).under(&format!("{text}{packer}"));
        let (policy, file, signer) = (&release.policy, &release.file, key().signer_id());
        let of_file = quorate_tests::vouch(signer, "V", file.digest, &Digest::of(b"1.1").to_string());
        let by_digest = advisory(signer, "A", file.digest);
        let by_name = Advisory { digest: None, package: format!("pkg:pypi/{name}@1.*").parse().ok(), ..by_digest.clone() };
        let advisories = [by_digest, by_name].map(|one| signed(Declaration::Advisory(one)));
        for said in [&release.vouched(&[])[..], &[signed(Declaration::Vouch(of_file))], &advisories[..1], &advisories[1..]] {
            assert_eq!(release.state(said) != State::Suspect, counts, "{name}");
        }
        // A pack keeps the limit, for files that nobody has rebuilt.
        let packer = SecretKey::from_seed(&[61; 32]);
        let imprint = Imprint { signer: packer.signer_id(), signed_at: now(), policy: policy.digest(), log: "l".to_owned(), log_size: 1 };
        let question = Question { package: Some(&file.slot.package), file: None, digest: Some(file.digest) };
        for said in &advisories {
            let pack = Pack::sign_with(imprint.clone(), &Advisories::among(policy, [said.as_ref()]), &[], &packer);
            assert_eq!(Pack::open(pack, policy).unwrap().advisories().unwrap().against(policy, question).len(), usize::from(counts));
        }
        let packages = vec![first().file.slot.package, file.slot.package.clone()];
        let way = quorate_proto::order::way::BuildOverrides::default();
        let order = Order { signer, signed_at: now(), until: now(), packages, again: false, way, reason: "r".to_owned() };
        assert_eq!(policy.takes_order(&order), counts);
    }
    for (pattern, is_heard) in [("pkg:pypi/click-*", true), ("pkg:pypi/c*", false), ("pkg:*", false)] {
        let said = Advisory { digest: None, package: pattern.parse().ok(), ..advisory(key().signer_id(), "A", Digest::of(b"")) };
        assert_eq!(Policy::parse(&text).unwrap().hears(&Declaration::Advisory(said)), is_heard, "{pattern}");
    }
}

#[test]
fn entries_that_could_not_work_are_refused() {
    let entry = |rest| policy_text(&format!("[[package_vouch]]\nid = \"V\"\nreason = \"r\"\n{rest}"));
    let limited = policy_text("packages = [\"pkg:npm/a\"]");
    for (text, said) in [
        (policy_text("packages = []"), "at least one pattern"),
        (policy_text("packages = [\"pkg:npm/a@1\"]"), "without versions"),
        (limited.replace("\"order\"", "\"pack\""), "may not `pack`"),
        (limited.replace("version = 5", "version = 4"), "needs `version = 5`"),
        (entry("package = \"pkg:npm/a\""), "`members`, `repository` or `digest`"),
        (entry("package = \"pkg:npm/a@1\"\nrepository = \"x\""), "without a version"),
    ] {
        let error = Policy::parse(&text).unwrap_err().to_string();
        assert!(error.contains(said), "{error}");
    }
}

#[test]
fn many_vouches_displace_neither_the_newest_one_nor_an_advisory() {
    let (release, mut log) = (first(), Declarations::default());
    let vouch = release.vouch(&[]);
    for leaf in 0..40 {
        log.take(leaf, signed(Declaration::PackageVouch(PackageVouch { id: leaf.to_string(), ..vouch.clone() })));
    }
    log.take(40, signed(Declaration::Advisory(advisory(key().signer_id(), "A", release.file.digest))));
    let about = log.about(&release.file.slot, 41, release.results.iter(), std::iter::empty());
    let ids: Vec<_> = about.iter().filter_map(|one| one.declaration().id()).collect();
    assert_eq!((ids.len(), ids[0], ids[31], ids[32]), (33, "8", "39", "A"));
}
