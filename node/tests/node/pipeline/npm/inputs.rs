//! A match counts only if the packages that its build installed are settled.

use std::time::Duration;

use quorate_proto::Timestamp;
use quorate_proto::account::Conclusion;
use quorate_proto::result::uncounted;
use quorate_tally::advisories::{Notice, Scope};

use super::*;

const HOUR: Duration = Duration::from_hours(1);
/// One day before the release.
const YOUNG: &str = "2024-05-31T00:00:00Z";

/// `helper` has no repository, so its young version is held for 48 hours.
fn helpers() -> Vec<Listed> {
    vec![helper("1.0.0", BEFORE), helper("1.1.0", YOUNG)]
}

async fn published(built: &str, pinned: Option<&Listed>, helpers: Vec<Listed>) -> Option<Release> {
    let mut release = release(built, pinned, helpers)?;
    release.publish().await;
    Some(release)
}

fn engine(release: &Release, age: Duration) -> Engine {
    Engine::new(release.bench.config.clone()).unwrap().judging_inputs_at_age(Some(age))
}

async fn finding_of(engine: &Engine) -> Finding {
    engine.rebuild(&Job::of("pkg:npm/demo@1.0.0".parse().unwrap()), &Silent).await.unwrap()
}

pub(super) fn node(release: &Release, arguments: &[&str]) -> tokio::process::Command {
    let folder = release.bench.folder.path();
    let mut node = tokio::process::Command::new(env!("CARGO_BIN_EXE_quorate-node"));
    node.args(arguments).args(["--machine-toolchains", "--no-debian", "--cache-dir=cache"]).current_dir(folder);
    node.arg(format!("--registry=npm={}", release.bench.config.registries["npm"]));
    node.arg(format!("--git-mirror=https://github.com/={}/{{owner}}+{{name}}", folder.display()));
    node.env("QUORATE_GIT_DIRECT", "never").env("QUORATE_OSV", "off");
    node
}

#[track_caller]
fn assert_uncounted(finding: &Finding, reason: &str, recheck_at: Option<&str>) {
    assert!(matches!(finding.outcome, Outcome::SourceUnavailable { .. }), "{:?}", finding.outcome);
    assert_eq!(uncounted::because(&finding.assists), Some(reason));
    assert_eq!(uncounted::recheck_at(&finding.assists), recheck_at.map(|time| time.parse::<Timestamp>().unwrap()));
}

#[tokio::test]
async fn a_match_waits_for_a_young_locked_input_and_is_not_built_again() {
    let Some(release) = published("helped by 1.1.0\n", Some(&helpers()[1]), helpers()).await else { return };
    let waiting = finding_of(&engine(&release, HOUR)).await;
    let reason = "its build used helper 1.1.0, which is held for unchecked code until 2024-06-02 00:00 UTC";
    assert_uncounted(&waiting, reason, Some("2024-06-02T00:00:00Z"));
    let account = waiting.account.as_ref().unwrap();
    assert_eq!((account.conclusion, account.members.rebuilt), (Conclusion::NotRebuilt, 0));
    let headline = account.headline_if_uncounted("1.0.0", &waiting.assists).unwrap();
    assert!(headline.starts_with("1.0.0 is not verified") && headline.ends_with(reason), "{headline}");
    assert_eq!(fetched(&waiting), ["pkg:npm/helper@1.1.0"], "an incident about the input must find the release");
    assert!(waiting.seconds.contains_key("build"));

    let counted = finding_of(&engine(&release, 24 * HOUR)).await;
    assert!(matches!(counted.outcome, Outcome::Identical { .. }), "{:?}", counted.outcome);
    assert_eq!((counted.seconds.contains_key("build"), uncounted::because(&counted.assists)), (false, None));
    assert!(finding_of(&engine(&release, 24 * HOUR)).await.seconds.contains_key("build"), "only a waiting match is kept");
}

#[tokio::test]
async fn a_second_build_without_the_young_input_counts_only_if_it_matches() {
    let Some(release) = published("helped by 1.1.0\n", None, helpers()).await else { return };
    assert!(uncounted::because(&finding_of(&engine(&release, HOUR)).await.assists).is_some());

    let manifest = json!({ "name": "helper", "version": "1.1.0" }).to_string();
    let same_output = tarball(&[("package.json", &manifest), ("index.js", "module.exports = 'helped by ' + '1.0.0\\n';\n")]);
    let helpers = vec![helper("1.0.0", BEFORE), Listed::new("helper", "1.1.0", YOUNG, same_output)];
    let release = published("helped by 1.0.0\n", None, helpers).await.unwrap();
    let finding = finding_of(&engine(&release, HOUR)).await;
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?}", finding.outcome);
    assert_eq!(fetched(&finding), ["pkg:npm/helper@1.0.0"]);
}

#[tokio::test]
async fn an_unsettled_input_takes_back_no_finding() {
    let Some(release) = published("helped by 1.1.0\nrequire('child_process')", Some(&helpers()[1]), helpers()).await else { return };
    let finding = finding_of(&engine(&release, HOUR)).await;
    assert!(matches!(finding.outcome, Outcome::Different { .. }), "{:?}", finding.outcome);
}

#[tokio::test]
async fn a_match_without_the_lock_file_never_counts() {
    let gone = helper("1.0.0", BEFORE);
    let Some(release) = published("helped by 1.1.0\n", Some(&gone), vec![helper("1.1.0", BEFORE)]).await else { return };
    let finding = release.rebuild().await.unwrap();
    assert_uncounted(&finding, "it could not install the versions in the commit's package-lock.json", None);
}

#[tokio::test]
async fn an_advisory_unsettles_an_input_of_any_age() {
    let Some(release) = published("helped by 1.0.0\n", Some(&helpers()[0]), helpers()).await else { return };
    let engine = engine(&release, 1000 * HOUR);
    let scope = Scope::Package("pkg:npm/helper@1.0.0".parse().unwrap());
    engine.accept_advisories([Notice { id: "TEAM-1".to_owned(), scope, reason: "a backdoor".to_owned(), within: Vec::new() }]);
    assert_uncounted(&finding_of(&engine).await, "its build used helper 1.0.0, which has the advisory TEAM-1", None);
    engine.accept_advisories([]);
    assert!(finding_of(&engine).await.outcome.reproduces());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_malware_record_unsettles_an_input_of_any_age() {
    let Some(release) = published("helped by 1.0.0\n", Some(&helpers()[0]), helpers()).await else { return };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let osv = format!("http://{}", listener.local_addr().unwrap());
    let answer = async |queries: String| {
        let records = if queries.contains("\"helper\"") { json!([{ "id": "MAL-2024-1" }]) } else { json!([]) };
        json!({ "results": [{ "vulns": records }] }).to_string()
    };
    tokio::spawn(async move { axum::serve(listener, Router::new().route("/v1/querybatch", axum::routing::post(answer))).await });

    let ended = node(&release, &["rebuild", "pkg:npm/demo@1.0.0"]).env("QUORATE_OSV", osv).output().await.unwrap();
    let report = String::from_utf8_lossy(&ended.stdout);
    assert!(ended.status.code() == Some(3) && report.contains("helper 1.0.0, which has the malware record MAL-2024-1"), "{ended:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_advisory_takes_back_the_match_of_an_earlier_audit() {
    let Some(release) = published("helped by 1.0.0\n", Some(&helpers()[0]), helpers()).await else { return };
    let audit = async |policy: &str| {
        let operator = quorate_proto::SecretKey::from_seed(&[1; 32]).operator_id();
        let text = format!("version = 7\nthreshold = 1\n[[operator]]\nname = 'alice'\nkey = '{operator}'\n{policy}");
        std::fs::write(release.bench.folder.path().join("policy.toml"), text).unwrap();
        let arguments = ["audit", "npm:demo@1.0.0", "--dir=audit", "--policy=policy.toml"];
        let ended = node(&release, &arguments).output().await.unwrap();
        (ended.status.code(), String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned())
    };
    let (code, report) = audit("").await;
    assert_eq!(code, Some(0), "{report}");
    let (code, report) = audit("[[advisory]]\nid = 'TEAM-1'\npackage = 'pkg:npm/helper@1.0.0'\nreason = 'a backdoor'\n").await;
    assert!(code != Some(0) && report.contains("helper 1.0.0, which has the advisory TEAM-1"), "{report}");
}
