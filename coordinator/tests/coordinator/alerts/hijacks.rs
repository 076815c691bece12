//! A release without a commit: its alert and page, its grace time, and its end when the commit arrives.

use std::time::SystemTime;

use axum::http::StatusCode;
use quorate_proto::account::{Account, Conclusion, Effect, MemberDiff, Report};
use quorate_proto::{Digest, Timestamp, api};
use quorate_tests::accounts::{account, no_source, policy_v5};
use quorate_tests::{Member, artifact, identical};

use super::inbox::{Inbox, configure};
use super::text;
use crate::harness::Place;

const HEADLINE: &str = "1.0.1 has no commit; the 12 releases before it had one. New since 1.0.0: extra.py, start.pth";

#[tokio::test(flavor = "multi_thread")]
async fn alerts_and_the_page_begin_with_what_is_new_and_a_late_commit_clears_them() {
    let mut members: Vec<Member> = (1..=2).map(Member::new).collect();
    let place = Place::new(&policy_v5(2, &members));
    let mut team = Inbox::open(StatusCode::OK).await;
    configure(&place, &format!("[[alerts.webhook]]\nname = \"team\"\nurl = \"{}\"\n", team.url));
    let mut running = place.start().await;
    let file = artifact("wordy", "1.0.1", b"hijacked");
    let found = account(Conclusion::NoCommit, &[(Effect::StartupFile, "start.pth"), (Effect::AddedCode, "wordy/extra.py")]);
    let diffs = vec![MemberDiff { member: "start.pth".to_owned(), diff: "@@ -0,0 +1 @@\n+import wordy.extra # <b>\n".to_owned() }];
    let report = serde_json::to_string(&Report { changes: found.changes.clone(), diffs }).unwrap();
    let found = Account { report: Some(Digest::of(report.as_bytes())), ..found };
    let items: Vec<_> = members.iter_mut().map(|member| member.accounts(&file, no_source(), found.clone())).collect();
    running.submit(&items).await.unwrap();
    running.client.submit_blobs(api::SubmitBlobsRequest { blobs: vec![report.clone().into()] }).await.unwrap();
    assert_eq!(text(&running, &format!("/api/v1/blobs/{}", found.report.unwrap())).await, report);

    let alert = team.next().await.json();
    let said = ["headline", "conclusion", "state", "severity"].map(|member| alert["data"][member].as_str().unwrap());
    assert_eq!(said, [HEADLINE, "no-commit", "suspect", "critical"]);
    let lists = [
        ("/api/v1/alerts.atom", " is suspect (critical alarm): wordy "),
        ("/api/v1/osv/PyPI/all.zip", "\"summary\":\""),
        ("/api/v1/verdicts?attention=true", "\"reason\":\""),
        ("/incidents", ">"),
    ];
    for (path, before) in lists {
        assert!(text(&running, path).await.contains(&format!("{before}{HEADLINE}")), "{path}");
    }
    let address = format!("/artifact/{}", file.digest);
    let page = text(&running, &address).await;
    let parts = [HEADLINE, "<span class=\"add\">+import wordy.extra # &lt;b&gt;", "What to do", "id=\"votes\""];
    assert!(parts.map(|part| page.find(part).expect(part)).is_sorted(), "{page}");
    assert!(text(&running, "/package/pkg:pypi/wordy").await.contains(">critical<"));

    let cleared = account(Conclusion::NoObjection, &[]);
    let items: Vec<_> = members.iter_mut().map(|member| member.accounts(&file, identical(&file), cleared.clone())).collect();
    running.submit(&items).await.unwrap();
    running.await_state(&file.digest, "reproduced").await;
    assert_ne!(team.next().await.json()["data"]["state"], "suspect");
    for (path, _) in lists {
        assert!(!text(&running, path).await.contains("wordy"), "{path}");
    }
    for path in ["/verdicts", "/package/pkg:pypi/wordy", "/package/pkg:pypi/wordy@1.0.1", &address] {
        let page = text(&running, path).await.to_lowercase();
        assert!(page.contains("source: git") && !page.contains("start.pth"), "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grace_time_ends_without_a_new_result_also_after_a_restart() {
    let ends = async |restarts: usize| {
        let now = || Timestamp::from(SystemTime::now()).unix_seconds();
        let mut member = Member::with_validity(1, 0, now() - 3_600, now() + 3_600);
        let place = Place::new(&policy_v5(1, [&member]));
        let mut running = place.start().await;
        let file = artifact("wordy", "1.0.1", b"hijacked");
        let mut result = member.accounted(&file, no_source(), account(Conclusion::NoCommit, &[(Effect::AddedCode, "extra.py")]));
        result.finished_at = Timestamp::from_unix_seconds(now());
        // A third of a minute is left of the fifteen.
        result.registry.published_at = Some(Timestamp::from_unix_seconds(now() - 880));
        running.submit(&[member.enters(&file, result)]).await.unwrap();
        let pending = running.await_state(&file.digest, "pending").await;
        for _ in 0..restarts {
            running.stop();
            running = place.start().await;
        }
        let suspect = running.await_state(&file.digest, "suspect").await;
        assert!(suspect["verdict"]["asOf"].as_str().unwrap() >= pending["verdict"]["graceUntil"].as_str().unwrap());
        running.stop();
        place.check().unwrap();
    };
    tokio::join!(ends(0), ends(1));
}
