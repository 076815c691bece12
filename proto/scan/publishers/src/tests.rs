//! Writes files and reads them back, in memory and over HTTP on loopback.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};

use quorate_proto::result::{Outcome, RebuildResult};
use quorate_proto::statement::{Statement, Subject};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Digest, OperatorId, SecretKey, Timestamp};
use quorate_tests::{Member, SIGNED_AT, artifact, different, identical};

use crate::header::Header;
use crate::{
    FILE_BYTES_MAX, FINDINGS_BYTES_MAX, Findings, FolderUrl, Publication, ReadError, WriteError, fetch, fetch_if_newer, index_page, publish,
};

fn root() -> SecretKey {
    SecretKey::from_seed(&[1; 32])
}

fn key() -> OperatorId {
    root().operator_id()
}

fn day(number: i64) -> Timestamp {
    Timestamp::from_unix_seconds(SIGNED_AT + number * 86_400)
}

fn file(name: &str) -> ArtifactId {
    artifact(name, "1.0", name.as_bytes())
}

fn finding(artifact: &ArtifactId, outcome: Outcome) -> Statement<RebuildResult> {
    let builder = Member::new(9);
    Statement::new(vec![Subject::new(artifact.slot.file.as_str(), artifact.digest)], builder.result(artifact, outcome, builder.position()))
}

fn matching(names: &[&str]) -> Findings {
    Findings::new(names.iter().map(|name| finding(&file(name), identical(&file(name)))).collect())
}

fn run(findings: Findings, previous: Option<Publication>, number: i64) -> Publication {
    let node = SecretKey::from_seed(Digest::of(&number.to_be_bytes()).as_bytes());
    publish(findings, previous, &root(), &node, day(number)).unwrap()
}

fn outcomes(publication: &Publication) -> Vec<(&str, &str)> {
    publication.results().map(|result| (result.result().package.name(), result.result().outcome.class())).collect()
}

fn lines(publication: &Publication) -> Vec<Vec<u8>> {
    publication.bytes().split_inclusive(|byte| *byte == b'\n').map(<[u8]>::to_vec).collect()
}

#[test]
fn earlier_runs_are_carried_over_unchanged_and_an_empty_run_adds_no_node() {
    let first = run(matching(&["a", "b"]), None, 0);
    let second = run(matching(&["c"]), Some(first.clone()), 1);
    let third = run(matching(&[]), Some(second.clone()), 2);
    assert_eq!(lines(&second)[2..5], lines(&first)[2..]);
    assert_eq!(lines(&third)[2..], lines(&second)[2..]);
    let read = Publication::verify(&third.bytes(), key(), Some(day(1)), day(400)).unwrap();
    assert_eq!(outcomes(&read), [("a", "identical"), ("b", "identical"), ("c", "identical")]);
    assert_eq!((read.signed_at(), read.runs().len()), (day(2), 2));
    assert!(read.results().all(|result| result.operator() == key()));
}

#[test]
fn the_time_of_a_file_grows_even_if_the_clock_does_not() {
    let second = run(matching(&[]), Some(run(matching(&["a"]), None, 1)), 0);
    assert_eq!(second.signed_at().unix_seconds(), day(1).unix_seconds() + 1);
}

#[test]
fn a_corrected_result_is_retracted_for_as_long_as_it_is_in_the_file() {
    let mut findings = matching(&["b"]);
    findings.results.push(finding(&file("a"), different("clean", "extra.py")));
    let first = run(findings, None, 0);
    let wrong = first.results().next().unwrap().clone();
    let second = run(matching(&["a", "b"]), Some(first), 1);
    assert_eq!(outcomes(&second), [("a", "identical"), ("b", "identical")]);
    assert!(matches!(second.retractions(), [only] if only.silences(&wrong)));

    let dropping = |previous: Publication, number| {
        let mut findings = matching(&[]);
        findings.drop_runs.insert(previous.runs().last().unwrap().node());
        run(findings, Some(previous), number)
    };
    let third = dropping(second, 200);
    assert_eq!(outcomes(&third), [("b", "identical")], "the corrected result does not come back");
    assert_eq!(lines(&dropping(third, 201)).len(), 2);
}

#[test]
fn every_change_to_a_file_is_refused() {
    let publication = run(matching(&["a", "b"]), None, 1);
    let refusal = |bytes: &[u8]| Publication::verify(bytes, key(), None, day(1)).unwrap_err().name();
    let original = lines(&publication);
    for index in 0..original.len() {
        let mut changed = original.clone();
        changed[index][original[index].len() / 2] ^= 1;
        assert_eq!(refusal(&changed.concat()), "forged", "line {index} is changed");
        changed.remove(index);
        assert_eq!(refusal(&changed.concat()), "forged", "line {index} is removed");
    }
    let stranger = SecretKey::from_seed(&[2; 32]);
    assert_eq!(refusal(&publish(matching(&["a"]), None, &stranger, &root(), day(1)).unwrap().bytes()), "forged");
    assert_eq!(refusal(b"<html>Sign in</html>"), "forged");
    assert_eq!(refusal(b"quorate-publication/2\nanything"), "newer-format");
    let dated = |seen, now| Publication::verify(&publication.bytes(), key(), Some(day(seen)), day(now)).err();
    assert_eq!(dated(1, 1), None);
    assert_eq!(dated(2, 2), Some(ReadError::Older { signed_at: day(1), seen: day(2) }));
    assert_eq!(dated(0, 0), Some(ReadError::Future { signed_at: day(1) }));
}

#[test]
fn a_publisher_cannot_sign_a_broken_feed_or_the_results_of_another() {
    let own = lines(&run(matching(&["a", "b"]), None, 1));
    let foreign = lines(&publish(matching(&["a"]), None, &SecretKey::from_seed(&[2; 32]), &root(), day(1)).unwrap());
    let unknown = b"revocation {}\n".to_vec();
    for (entries, line) in [
        (vec![&own[2], &own[4]], 4),
        (vec![&own[3]], 3),
        (vec![&own[2], &own[3], &own[2]], 5),
        (vec![&foreign[2], &foreign[3]], 3),
        (vec![&own[2], &foreign[3]], 4),
        (vec![&unknown], 3),
    ] {
        let entries: Vec<u8> = entries.into_iter().flatten().copied().collect();
        let file = [Header::sign(&entries, &root(), day(1)), entries].concat();
        let expected = ReadError::Forged(format!("line {line} is not a valid entry"));
        assert_eq!(Publication::verify(&file, key(), None, day(1)).err(), Some(expected));
    }
}

#[test]
fn invalid_findings_are_not_signed() {
    let refusal = |findings: &Findings| Findings::parse(&findings.to_bytes()).unwrap_err().to_string();
    assert!(refusal(&matching(&["a", "a"])).contains("result 2: an earlier result"));
    assert!(refusal(&Findings::new(vec![finding(&file("a"), identical(&file("b")))])).contains("the digests differ"));
    assert!(Findings::parse(br#"{"format":"quorate-findings/2"}"#).unwrap_err().to_string().contains("newer release"));
    assert_eq!(Findings::parse(&vec![b' '; FINDINGS_BYTES_MAX + 1]).err(), Some(WriteError::Oversized));
    let mut long = matching(&["a"]);
    long.results[0].predicate.violations.push("x".repeat(50_000));
    assert!(publish(long, None, &root(), &root(), day(0)).unwrap_err().to_string().contains("pkg:pypi/a@1.0 is larger"));
}

#[test]
fn findings_and_files_are_cut_to_their_limits() {
    let large = |prefix: &str| {
        let mut findings = Findings::new(Vec::new());
        for number in 0..600 {
            let artifact = file(&format!("{prefix}{number}"));
            findings.results.push(finding(&artifact, identical(&artifact)));
            findings.results[number].predicate.violations.push("x".repeat(30_000));
        }
        assert!((1..100).contains(&findings.shorten_to_fit()));
        assert!(findings.to_bytes().len() <= FINDINGS_BYTES_MAX);
        findings
    };
    let first = run(large("a"), None, 0);
    let second = run(matching(&["small"]), Some(first), 1);
    let third = run(large("b"), Some(second), 2);
    let signed: Vec<_> = third.runs().iter().map(|run| run.results().next().unwrap().signed_at()).collect();
    assert_eq!(signed, [day(1), day(2)]);
}

#[test]
fn the_url_on_the_page_stays_one_word_in_a_shell() {
    let page = index_page(&"https://team.example/a;$(b)&'c'".parse().unwrap(), key());
    assert!(page.contains(&format!("<pre>quorate trust https://team.example/a%3B%24%28b%29%26%27c%27/ --key {}</pre>", key())), "{page}");
}

/// Starts a host on loopback that gives every request this answer.
fn host(answer: impl Fn(&mut TcpStream) -> std::io::Result<()> + Send + 'static) -> FolderUrl {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut connection in listener.incoming().flatten() {
            BufReader::new(&connection).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).for_each(drop);
            // A reader that refuses the answer closes the connection.
            let _ = answer(&mut connection);
        }
    });
    url.parse().unwrap()
}

fn answering(head: &str, body: Vec<u8>) -> FolderUrl {
    let answer = [format!("HTTP/1.1 {head}\r\nConnection: close\r\n\r\n").into_bytes(), body].concat();
    host(move |connection| connection.write_all(&answer))
}

#[tokio::test]
async fn a_file_is_downloaded_through_a_redirect_and_only_if_it_is_newer() {
    let url = answering("200 OK", run(matching(&["a"]), None, 1).bytes());
    let moved = answering(&format!("301 Moved\r\nLocation: {}", url.file()), Vec::new());
    assert_eq!(outcomes(&fetch(&moved, key(), Some(day(1)), day(1)).await.unwrap()), [("a", "identical")]);
    assert!(fetch_if_newer(&url, key(), Some(day(1)), day(1)).await.unwrap().is_none());
    assert!(fetch_if_newer(&url, key(), Some(day(0)), day(1)).await.unwrap().is_some());
}

#[tokio::test]
async fn each_failure_of_a_host_has_its_own_error() {
    let valid = run(matching(&["a"]), None, 1).bytes();
    let endless = host(move |connection| {
        connection.write_all(&[b"HTTP/1.1 200 OK\r\n\r\n", valid.as_slice()].concat())?;
        let filler = vec![b'x'; 1 << 20];
        loop {
            connection.write_all(&filler)?;
        }
    });
    for (url, expected) in [
        (answering("404 Not Found", Vec::new()), ReadError::Missing { status: 404 }),
        (answering("503 Busy", Vec::new()), ReadError::Unreachable("the host answered with status 503".to_owned())),
        (answering("302 Found\r\nLocation: /again", Vec::new()), ReadError::Unreachable("too many redirects".to_owned())),
        (answering(&format!("200 OK\r\nContent-Length: {}", FILE_BYTES_MAX + 1), Vec::new()), ReadError::Oversized),
        (endless, ReadError::Oversized),
    ] {
        assert_eq!(fetch(&url, key(), None, day(1)).await.err(), Some(expected));
    }
}

#[test]
fn a_finding_outlasts_its_run_unless_its_package_is_withdrawn() {
    let mut findings = matching(&["honest"]);
    findings.results.extend(["private", "tampered"].map(|name| finding(&file(name), different("rebuilt", "index.js"))));
    let first = run(findings, None, 0);
    let mut dropping = matching(&[]);
    dropping.drop_runs.insert(first.runs()[0].node());
    dropping.withdrawn.extend(first.results().filter(|result| *result.artifact() == file("private")).map(VerifiedStatement::digest));
    assert_eq!(outcomes(&run(dropping, Some(first), 1)), [("tampered", "different")]);
}

#[test]
fn a_byte_order_mark_and_other_line_ends_change_nothing() {
    let written = run(matching(&["a", "b"]), None, 0).bytes();
    let saved = format!("\u{feff}{}", String::from_utf8(written.clone()).unwrap().replace('\n', "\r\n"));
    assert_eq!(Publication::verify(saved.as_bytes(), key(), None, day(0)).unwrap().bytes(), written);
}
