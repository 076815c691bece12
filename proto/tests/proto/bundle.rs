//! The stored format of bundles: a fixed file that every later release reads, and writes back byte for byte.

use quorate_proto::SecretKey;
use quorate_proto::bundle::{BUNDLE_FORMAT, Bundle, BundleError, BundledItem};
use quorate_proto::declaration::Declaration;
use quorate_proto::dsse::Envelope;
use quorate_proto::format::FormatError;
use quorate_tests::{Member, advisory, artifact, different, identical, left};

const STORED: &[u8] = include_bytes!("../../../tests/vectors/bundle-v1.quorate");

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

/// The content of the stored file. Verdicts and proofs have vectors of their own; here they are only text.
fn content() -> Bundle {
    let (mut alpha, mut bravo) = (Member::new(1), Member::new(2));
    let click = artifact("click", "8.1.8", b"click");
    let item = |item| BundledItem::try_from(&item).unwrap();
    let forked =
        [identical(&click), different("other", "click/evil.py")].map(|outcome| item(bravo.says_at(bravo.position(), &click, outcome)));
    let committed = alpha.commits(&click, &identical(&click), 1);
    let revealed = alpha.reveals(&click, identical(&click), 0, &[]);
    let built = alpha.builds(&click, identical(&click), &left(1));
    let checked = bravo.checks(&built, &left(1));
    let signer = SecretKey::from_seed(&[9; 32]);
    let declared = Declaration::Advisory(advisory(signer.signer_id(), "A-1", click.digest)).sign(&signer).unwrap();
    Bundle {
        format: BUNDLE_FORMAT.to_owned(),
        verdict: text(Envelope::sign(b"{}".to_vec(), &signer).bytes()),
        proof: "c2sp.org/tlog-proof@v1\nindex 0\n\nlog.example\n1\nAAAA\n\n\u{2014} log.example AAAA\n".to_owned(),
        commitments: vec![item(committed)],
        results: vec![item(revealed), item(built)],
        checks: vec![item(checked)],
        declarations: vec![text(declared.bytes())],
        equivocations: vec![forked],
        artifact: click,
    }
}

#[test]
fn the_stored_bundle_is_read_and_written_back_byte_for_byte() {
    let bundle = Bundle::parse(STORED).unwrap();
    // Not `assert_eq!`, because a printed bundle fills pages.
    assert!(bundle == content(), "a member was parsed wrongly");
    assert!(bundle.to_bytes() == STORED, "the written bytes have changed");
}

#[test]
fn members_of_a_later_release_are_ignored() {
    let added = text(STORED).replacen('{', "{\"later\":{\"a\":[1]},", 1).replacen("{\"certificate\"", "{\"later\":1,\"certificate\"", 1);
    assert!(Bundle::parse(added.as_bytes()).unwrap() == content());
}

#[test]
fn a_newer_bundle_is_named_whatever_it_holds_and_another_file_is_not_taken_for_one() {
    let newer = Bundle::parse(br#"{"format":"quorate-bundle/v2","artifact":7}"#).unwrap_err();
    assert!(matches!(newer, BundleError::Format(FormatError::Newer { found: 2, known: 1, .. })), "{newer}");
    let other = Bundle::parse(text(STORED).replacen(BUNDLE_FORMAT, "another-file/v1", 1).as_bytes()).unwrap_err();
    assert!(matches!(other, BundleError::Format(FormatError::Foreign { .. })), "{other}");
    assert!(matches!(Bundle::parse(b"{\"format\":"), Err(BundleError::Malformed(_))));
}
