//! Packs: who may make them, for whom, and that nobody can change one.

use quorate_proto::dsse::Envelope;
use quorate_proto::result::SourceKind;
use quorate_proto::statement::{Statement, Subject};
use quorate_proto::track_record::{DepartureKind, Weight};
use quorate_proto::{ArtifactId, Digest, SecretKey, Timestamp};
use quorate_tally::advisories::{Advisories, Notice, Scope};
use quorate_tally::conclusion::{Caveat, Details};
use quorate_tally::cooldown::{CooldownFacts, CooldownIndex};
use quorate_tally::pack::{Conclusion, Contents, Imprint, PackError};
use quorate_tally::policy::Disposition;
use quorate_tally::{Pack, Policy, Severity, State};
use quorate_tests::{Member, SIGNED_AT, artifact, policy};

/// A pack as the first release with packs wrote it.
const STORED: &[u8] = include_bytes!("../../../../tests/vectors/pack-v1.quorate");

/// A pack with advisories and details.
const STORED_V2: &[u8] = include_bytes!("../../../../tests/vectors/pack-v2.quorate");

/// A pack with departures.
const STORED_V3: &[u8] = include_bytes!("../../../../tests/vectors/pack-v3.quorate");

/// A pack with cooldown facts.
const STORED_V4: &[u8] = include_bytes!("../../../../tests/vectors/pack-v4.quorate");

fn key() -> SecretKey {
    SecretKey::from_seed(&[60; 32])
}

/// A policy that takes packs of [`key`].
fn taking() -> Policy {
    let text = policy(2, &[1, 2, 3].map(Member::new)).replace("version = 1", "version = 3");
    let person = format!("[[person]]\nname = \"release team\"\nkey = \"{}\"\nmay = [\"pack\"]\n", key().signer_id());
    Policy::parse(&format!("{text}\n{person}")).unwrap()
}

fn imprint(policy: &Policy) -> Imprint {
    let signed_at = Timestamp::from_unix_seconds(SIGNED_AT);
    Imprint { signer: key().signer_id(), signed_at, policy: policy.digest(), log: "quorate.example/log".to_owned(), log_size: 8124 }
}

fn verdict(artifact: ArtifactId, state: State) -> Conclusion {
    let disposition = if state == State::Reproduced { Disposition::Met } else { Disposition::Violated };
    let published = (state == State::Suspect).then(|| Timestamp::from_unix_seconds(SIGNED_AT));
    Conclusion { artifact, state, disposition, published, reason: "3 of 3\toperators".to_owned(), details: Details::default() }
}

fn click(version: &str, content: &[u8]) -> ArtifactId {
    artifact("click", version, content)
}

fn content() -> Vec<Conclusion> {
    let debian = ArtifactId {
        slot: quorate_proto::ArtifactSlot {
            package: "pkg:deb/debian/openssl@3.0?arch=amd64".parse().unwrap(),
            file: "openssl_3.0_amd64.deb".parse().unwrap(),
        },
        digest: Digest::of(b"openssl"),
    };
    let other = |name| verdict(artifact(name, "1.0", name.as_bytes()), State::Reproduced);
    let clicks = [("8.1", State::Reproduced), ("8.1.8", State::Suspect), ("8.1.10", State::Reproduced)];
    let clicks = clicks.map(|(version, state)| verdict(click(version, version.as_bytes()), state));
    let same_bytes = verdict(artifact("copy-of-click", "1", b"8.1"), State::Reproduced);
    [vec![other("zlib"), other("click-plugins"), same_bytes, verdict(debian, State::Reproduced)], clicks.to_vec()].concat()
}

fn of_version_1(line: &str) -> Vec<u8> {
    let subject = Subject::new("verdicts", Digest::of(line.as_bytes()));
    let envelope = Envelope::sign(Statement::new(vec![subject], imprint(&taking())).to_payload(), &key());
    [b"quorate-pack/1\n", envelope.bytes(), b"\n", line.as_bytes()].concat()
}

fn versions(found: &[Conclusion]) -> Vec<&str> {
    found.iter().map(|verdict| verdict.artifact.slot.package.version().unwrap()).collect()
}

#[test]
fn files_are_found_by_release_package_and_digest() {
    let policy = taking();
    let pack = Pack::open(Pack::sign(imprint(&policy), &content(), &key()), &policy).unwrap();
    assert_eq!(pack.imprint(), &imprint(&policy));
    let of = |purl: &str| pack.files_of(&purl.parse().unwrap()).unwrap();
    for verdict in &content() {
        assert_eq!(of(&verdict.artifact.slot.package.to_string()).len(), 1, "{verdict:?}");
        assert!(pack.files_with(verdict.artifact.digest).unwrap().iter().any(|found| found.artifact == verdict.artifact));
        assert_eq!(pack.verdict_on(&verdict.artifact).unwrap().unwrap().artifact, verdict.artifact);
    }
    assert_eq!(of("pkg:pypi/click@8.1.8"), [Conclusion { reason: "3 of 3 operators".to_owned(), ..content().remove(5) }]);
    assert_eq!(versions(&of("pkg:pypi/click")), ["8.1", "8.1.10", "8.1.8"]);
    assert_eq!(versions(&of("pkg:deb/debian/openssl@3.0")), ["3.0"]);
    for unknown in ["pkg:pypi/click@8", "pkg:pypi/clic", "pkg:npm/click", "pkg:pypi/zzz@1", "pkg:deb/debian/openssl@3.0?arch=arm64"] {
        assert_eq!(of(unknown), [], "{unknown}");
    }
    assert_eq!(pack.files_with(Digest::of(b"8.1")).unwrap().len(), 2);
    assert_eq!(pack.files_with(Digest::of(b"unknown")).unwrap(), []);
    assert_eq!(pack.verdict_on(&click("8.1", b"other bytes")).unwrap(), None);
}

#[test]
fn every_changed_byte_is_noticed() {
    let policy = taking();
    let bytes = Pack::sign(imprint(&policy), &content()[..2], &key());
    for at in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[at] ^= 1;
        assert!(Pack::open(changed, &policy).is_err(), "byte {at}");
        assert!(Pack::open(bytes[..at].to_vec(), &policy).is_err(), "cut at {at}");
    }
}

#[test]
fn a_pack_counts_only_under_its_policy_and_by_its_people() {
    let policy = taking();
    let opened = |imprint: Imprint, key: &SecretKey| Pack::open(Pack::sign(imprint, &content(), key), &policy);
    let stranger = SecretKey::from_seed(&[61; 32]);
    let by_stranger = Imprint { signer: stranger.signer_id(), ..imprint(&policy) };
    assert!(matches!(opened(by_stranger, &stranger), Err(PackError::Signer(signer)) if signer == stranger.signer_id()));
    assert!(matches!(opened(imprint(&policy), &stranger), Err(PackError::Envelope(_))));
    let other = Digest::of(b"another policy");
    let made_elsewhere = Imprint { policy: other, ..imprint(&policy) };
    assert!(matches!(opened(made_elsewhere, &key()), Err(PackError::Policy { made, .. }) if made == other));
}

#[test]
fn a_line_that_no_reader_knows_is_an_error_and_not_an_unknown_file() {
    let policy = taking();
    let line = format!("{}\tpkg:pypi/click@9\tclick-9.whl\t-\tmet\tbetter-than-ever\treason\n", Digest::of(b"9").to_hex());
    let bytes = of_version_1(&line);
    let newer = [b"quorate-pack/5\n", &bytes[15..]].concat();
    let pack = Pack::open(bytes, &policy).unwrap();
    assert!(matches!(pack.files_of(&"pkg:pypi/click@9".parse().unwrap()), Err(PackError::Line(_))));
    assert!(matches!(pack.files_with(Digest::of(b"9")), Err(PackError::Line(_))));
    assert!(matches!(Pack::open(newer, &policy), Err(PackError::Format(_))));
}

#[test]
fn packs_of_version_1_open() {
    let pack = Pack::open(STORED.to_vec(), &taking()).unwrap();
    assert_eq!(pack.advisories(), None);
    for verdict in content() {
        assert_eq!(pack.verdict_on(&verdict.artifact).unwrap(), Some(Conclusion { reason: "3 of 3 operators".to_owned(), ..verdict }));
    }
    for (differ, caveat) in [(0, None), (2, Some(Caveat::Accused))] {
        let reason = format!("0 agree, {differ} differ, 0 could not build; 2 of 3 operators have answered, threshold 3");
        let line = format!("{}\tpkg:pypi/click@9\tclick-9.whl\t-\tnot-enough-evidence\tpending\t{reason}\n", Digest::of(b"9").to_hex());
        let pack = Pack::open(of_version_1(&line), &taking()).unwrap();
        assert_eq!(pack.files_with(Digest::of(b"9")).unwrap()[0].details.caveat, caveat);
    }
}

#[test]
fn a_pack_keeps_advisories_and_details_and_cannot_be_relabelled_to_lose_them() {
    let scopes = [Scope::Digest(Digest::of(b"worm")), Scope::Package("pkg:npm/worm@5.*".parse().unwrap())];
    let advisories: Advisories = scopes
        .into_iter()
        .map(|scope| Notice { id: "TEAM-9".to_owned(), scope, reason: "malware".to_owned(), within: Vec::new() })
        .collect();
    let sources = [SourceKind::Git, SourceKind::SourceArchive].into();
    let mut content = content();
    content[5].details = Details { caveat: Some(Caveat::Accused), severity: Some(Severity::Critical), sources, ..Details::default() };
    let assert_has = |stored: &[u8], content: &[Conclusion]| {
        let pack = Pack::open(stored.to_vec(), &taking()).unwrap();
        assert_eq!(pack.advisories().as_deref(), Some(&advisories));
        for verdict in content {
            assert_eq!(pack.verdict_on(&verdict.artifact).unwrap().unwrap().details, verdict.details);
        }
    };
    assert_has(STORED_V2, &content);

    let public_since = Some(Timestamp::from_unix_seconds(SIGNED_AT));
    let sum = Some(quorate_proto::ModuleSum(Digest::of(b"module")));
    content[0].details = Details { departure: Some(Weight::Notable), public_since, sum, ..Details::default() };
    content[1].details = Details { departure: Some(Weight::Downgraded), public_since, ..Details::default() };
    assert_has(STORED_V3, &content);
    assert_has(&Pack::sign_with(imprint(&taking()), &advisories, &content, &key()), &content);
    assert!(matches!(Pack::open([b"quorate-pack/3\n", &STORED_V4[15..]].concat(), &taking()), Err(PackError::Changed)));
    assert!(matches!(Pack::open([b"quorate-pack/2\n", &STORED_V3[15..]].concat(), &taking()), Err(PackError::Changed)));
    assert!(matches!(Pack::open([b"quorate-pack/1\n", &STORED_V2[15..]].concat(), &taking()), Err(PackError::Changed)));
}

#[test]
fn a_pack_keeps_the_facts_that_decide_a_cooldown() {
    let signed_at = Some(Timestamp::from_unix_seconds(SIGNED_AT));
    let public_since = Some(Timestamp::from_unix_seconds(SIGNED_AT - 3600));
    let sum = Some(quorate_proto::ModuleSum(Digest::of(b"module")));
    let mut verdicts = content();
    verdicts[0].details = Details { departure: Some(Weight::Notable), public_since, sum, ..Details::default() };
    verdicts[1] = Conclusion { state: State::Unverified, disposition: Disposition::NotEnoughEvidence, ..verdicts[1].clone() };
    let mut notable = CooldownFacts::default();
    notable.public_since = public_since;
    notable.signals = [DepartureKind::NewCommitter, DepartureKind::Unsigned].into();
    // This verdict has no time, so its cooldown counts from when the pack was made.
    let mut unverified = CooldownFacts::default();
    unverified.public_since = signed_at;
    unverified.unchecked_since = signed_at;
    unverified.is_examined = true;
    let facts = vec![(verdicts[0].artifact.clone(), notable), (verdicts[1].artifact.clone(), unverified)];

    let contents = Contents { advisories: &Advisories::default(), vouches: &[], verdicts: &verdicts, is_partial: false };
    let made = Pack::sign_with_cooldowns(imprint(&taking()), contents, &CooldownIndex::from(facts.clone()), &key());
    assert_eq!(String::from_utf8_lossy(&made), String::from_utf8_lossy(STORED_V4));
    let pack = Pack::open(made, &taking()).unwrap();
    for (artifact, facts) in facts {
        assert_eq!(pack.cooldown_of(&artifact).unwrap(), Some(facts));
    }
    assert_eq!(pack.cooldown_of(&click("8.1", b"other bytes")).unwrap(), None);
}

#[test]
fn the_signals_in_a_pack_of_version_3_are_of_an_unknown_kind() {
    let pack = Pack::open(STORED_V3.to_vec(), &taking()).unwrap();
    let facts = |number: usize| pack.cooldown_of(&content()[number].artifact).unwrap().unwrap();
    assert_eq!((facts(0).signals, facts(0).is_examined), ([DepartureKind::Unknown].into(), false));
    assert!(facts(2).signals.is_empty());
}
