//! What `verify`, `explain` and `audit` print about departures, and about files that are unverified as usual.

use quorate_proto::account::{Account, Conclusion, Effect};
use quorate_proto::result::{NotAttemptedReason, Outcome};
use quorate_proto::track_record::{Departure, DepartureKind, Person, Weight};
use quorate_proto::{ArtifactId, Digest};
use quorate_tests::accounts::{account, departing, no_source};
use quorate_tests::identical;
use serde_json::json;

use crate::consumers::{OLD, add_to_policy, lock, network, wheel};
use crate::network::Network;
use crate::world::masked;

/// A text that would be a link, an element, a table cell or a command to the terminal.
const HOSTILE: &str = "[x](y) <b>|`\u{202e}";

const COMPILED: Outcome = Outcome::NotAttempted { reason: NotAttemptedReason::ForeignPlatform };

fn all_say(network: &mut Network, file: &ArtifactId, outcome: &Outcome, found: &Account, state: &str) {
    let items: Vec<_> = network.world.members.iter_mut().map(|member| member.accounts(file, outcome.clone(), found.clone())).collect();
    network.submit(&items);
    network.await_state(file, state);
}

/// A release whose first install script a stranger has committed.
fn with_install_script() -> Account {
    let script = Departure::new(Weight::Notable, DepartureKind::InstallScript).about(HOSTILE).in_commit("4f1c2a0ffee", true);
    let mut found = departing(account(Conclusion::NoObjection, &[]), vec![script]);
    let (mut stranger, mut known) = (Person::named("Mallory", true), Person::named("Ada", false));
    stranger.add_commit(HOSTILE);
    stranger.tagged = true;
    known.add_commit("fix a typo");
    known.add_commit("add a test");
    found.track_record.as_mut().expect("a track record").people = vec![stranger, known];
    found
}

#[test]
fn a_notable_release_is_explained_with_its_people_its_wait_and_its_vouch() {
    let (mut network, hook) = (network(2), wheel("hook"));
    all_say(&mut network, &hook, &identical(&hook), &with_install_script(), "reproduced");
    let ended = network.ask(&["verify", "hook==1.0"]);
    assert!(ended.code == 0 && ended.stdout.contains("but its cooldown has ended"), "{}", ended.stdout);

    add_to_policy(&network, "[gate]\nwait_days = 3650\n");
    let ran = network.ask(&["explain", "hook==1.0"]);
    assert_eq!(ran.code, 3, "{}", ran.stderr);
    let text = masked(&ran.stdout);
    let news = r"it is the first release with an install script: [x](y) <b>|`\u{202e}, added in 4f1c2a0 by a new committer";
    let first = "HOLD  pkg:pypi/hook@1.0: 1.0 is rebuilt from its tag, but it is the first release with an install script";
    assert!(text.starts_with(first), "{text}");
    for part in [
        "\n  review       it has a risk signal, so it waits until 2036-01-",
        &format!("\nrisk signals\n  review      {news}  (operator-0, operator-1, operator-2)\n"),
        "\nWhat to do\n  1. Do not install it until somebody has reviewed what is new.\n",
        "\n       quorate diff pypi:hook 1.0.0 1.0 --file=hook-1.0-py3-none-any.whl\n",
        "\npeople since 1.0.0, as their commits name them  (operator-0, operator-1, operator-2)\n",
        "\n  Mallory (new): 1 commit, the tag; latest: [x](y) <b>|`\\u{202e}\n  Ada: 2 commits; latest: fix a typo\n",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert!(text.ends_with("\n       quorate incident vouch sha256:<hex>\n") && !text.contains('\u{202e}'), "{text}");
    let said = network.ask(&["explain", "hook==1.0", "--format", "json"]).json()["artifacts"][0].take();
    assert_eq!((&said["departure"], &said["departures"][0]["kind"]), (&json!("notable"), &json!("install-script")));
    assert!(
        said["people"]["people"][0]["isNew"] == true && said["waitsUntil"].as_str().is_some_and(|end| end.starts_with("2036")),
        "{said}"
    );
}

#[test]
fn an_audit_holds_departures_in_every_format_and_keeps_their_texts_as_text() {
    let (mut network, hook, native) = (network(2), wheel("hook"), wheel("native"));
    all_say(&mut network, &hook, &identical(&hook), &with_install_script(), "reproduced");
    let library = Departure::new(Weight::Downgraded, DepartureKind::MachineCode).about("native/lib/fast.so");
    all_say(&mut network, &native, &COMPILED, &departing(account(Conclusion::NotRebuilt, &[]), vec![library]), "unverified");
    add_to_policy(&network, "[gate]\nwait_days = 3650\n");
    lock(&network, &[("hook", OLD), ("native", OLD)]);
    for (format, parts) in [
        (
            "human",
            [
                "HOLD  hook 1.0  (pypi, uv.lock:2)\n      Waiting (risk signal): 1.0 is rebuilt",
                "0 of 2 packages verified; 1 not verified, 1 waiting.\n",
            ],
        ),
        ("human", ["HOLD  native 1.0  (pypi, uv.lock:7)\n      Not verified (trust downgrade): ", "machine code: native/lib/fast.so"]),
        ("human", ["it waits until 2036-01-", "held until a reviewer approves it or its commit appears"]),
        ("markdown", ["| waiting (risk signal) | ``1.0 is rebuilt", r"[x](y) <b>\u{7c}`"]),
        ("junit", ["failures=\"2\"", "[x](y) &lt;b&gt;|`"]),
        ("sarif", ["\"ruleId\":\"notable\"", r"\\[x\\](y)"]),
        ("json", ["\"state\":\"reproduced\"", "\"departure\":\"downgraded\""]),
    ] {
        let ran = network.ask(&["audit", "--allow-unknown", "--format", format]);
        assert!(ran.code == 3 && parts.iter().all(|part| ran.stdout.contains(part)), "{format}: {}{}", ran.stdout, ran.stderr);
        assert!(!ran.stdout.contains('\u{202e}'), "{format}");
    }
}

#[test]
fn an_audit_names_the_verified_file_that_the_lock_also_pins() {
    let mut network = network(2);
    let file = |name: &str| {
        let mut file = ArtifactId { digest: Digest::of(name.as_bytes()), ..wheel("fast") };
        file.slot.file = name.parse().expect("a file name");
        file
    };
    let (compiled, sdist) = (file("fast-1.0-cp312-cp312-win_amd64.whl"), file("fast-1.0.tar.gz"));
    all_say(&mut network, &compiled, &COMPILED, &departing(account(Conclusion::NotRebuilt, &[]), Vec::new()), "unverified");
    all_say(&mut network, &sdist, &identical(&sdist), &departing(account(Conclusion::NoObjection, &[]), Vec::new()), "reproduced");
    let wheel_only = format!("fast==1.0 --hash={}", compiled.digest);
    let absent = "other==1.0 ; sys_platform == 'darwin'";
    network.world.file("both.txt", format!("{wheel_only} --hash={}\n{absent}\n", sdist.digest).as_bytes());
    network.world.file("one.txt", wheel_only.as_bytes());
    let audit = |arguments: &[&str]| network.ask(&[&["audit", "--platform=windows-x86_64", "--python=3.12"], arguments].concat());
    let advice = "\n      fast-1.0.tar.gz is pinned too, and verified: --no-binary fast installs it.\n";
    let ran = audit(&["both.txt"]);
    assert!(ran.code == 3 && ran.stdout.contains(advice), "{}{}", ran.stdout, ran.stderr);
    assert!(
        ran.stdout.contains("\n0 of 1 package verified; 1 not verified.\nSkipped: 1 package and 1 other pinned file, "),
        "{}",
        ran.stdout
    );
    assert!(ran.stdout.ends_with(".\nScan failed.\n"), "{}", ran.stdout);
    let instead = json!({ "name": sdist.slot.file, "digest": sdist.digest, "option": "--no-binary fast" });
    assert_eq!(audit(&["both.txt", "--format=json"]).json()["packages"][0]["instead"], instead);
    assert!(!audit(&["one.txt"]).stdout.contains("--no-binary"));

    add_to_policy(&network, "[states]\nunverified = \"warn\"\n");
    let ran = audit(&["both.txt"]);
    assert!(ran.code == 0 && ran.stdout.contains(advice) && ran.stdout.contains("0 of 1 package verified"), "{}{}", ran.stdout, ran.stderr);
}

#[test]
fn nothing_is_called_rebuilt_where_nothing_was_built() {
    let (mut network, evil) = (network(2), wheel("evil"));
    all_say(&mut network, &evil, &no_source(), &account(Conclusion::NoCommit, &[(Effect::StartupFile, "evil.pth")]), "suspect");
    let text = network.ask(&["explain", "evil==1.0"]).stdout;
    assert!(text.contains("the release has no commit") && !text.lines().any(|line| line.trim().starts_with("rebuilt")), "{text}");
}
