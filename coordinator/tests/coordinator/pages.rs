//! The pages as people use them: what they type, every link, and what a browser and an accessibility checker say.
#![expect(clippy::unwrap_used, reason = "tests")]

mod decisions;
mod newest;
mod releases;
mod world;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::{Command, Output};

use quorate_coordinator::store::Budget;
use quorate_gossip::Accepted;

use crate::fixture::{Network, artifact, backdoored, identical};
use crate::harness::{Place, client};
use crate::limits::core;
use world::{HOSTILE, World, hostile};

/// Largest page, in bytes.
const PAGE_BYTES_MAX: usize = 100_000;

/// The accessibility checker, from the machine's own npm.
const AXE: &str = "axe-core@4.14.1";

/// Returns the address that a search leads to, and its page.
async fn search(world: &World, text: &str) -> (String, String) {
    let mut address: reqwest::Url = format!("{}/search", world.running.http).parse().unwrap();
    address.query_pairs_mut().append_pair("q", text);
    let response = client().get(address).send().await.unwrap();
    assert_eq!(response.status(), 200, "{text}");
    (response.url().path().to_owned(), response.text().await.unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_ignore_parameters_that_they_do_not_know_and_the_api_refuses_them() {
    let world = World::start().await;
    let click = artifact("click", "8.1.7", "");
    let file = format!("/artifact/{}?package=pkg:pypi/click@8.1.7&file={}&", click.digest, click.slot.file);
    for (path, shown) in [
        ("/?", "What is flagged now?"),
        ("/verdicts?", "Newest verdicts"),
        ("/join?", "The rules"),
        ("/?state=reproduced&", "click"),
        ("/search?q=clack&", "clack"),
        ("/package/pkg:pypi/click?", "8.1.7"),
        ("/package/pkg:pypi/click@8.1.7?", click.slot.file.as_str()),
        (&file, click.slot.file.as_str()),
        ("/operators?", "alpha"),
        ("/operator/alpha?", "alpha"),
        ("/incidents?", "Incidents"),
        ("/registries?", "Registries"),
        ("/network?", "alpha"),
    ] {
        for added in ["utm_source=mail&utm_source=chat", "utm_source=", "fbclid"] {
            let page = world.page(&format!("{path}{added}")).await;
            assert!(page.contains(shown) && !page.contains("utm_source"), "{path}{added}: {page}");
        }
    }
    let elsewhere = "/package/pkg:pypi/click?utm_source=mail&repository_url=other.example";
    assert_eq!(world.running.get(elsewhere).await.0, 404, "a qualifier still counts");
    assert_eq!(world.running.get("/api/v1/verdicts?utm_source=mail").await.0, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn people_find_what_they_type_however_they_type_it() {
    let world = World::start().await;
    let click = artifact("click", "8.1.7", "").digest;
    let hex = click.to_hex();
    let (file, release) = (format!("/artifact/{click}"), "/package/pkg:pypi/click@8.1.7");
    for (typed, expected) in [
        ("click", "/package/pkg:pypi/click"),
        ("\tCLICK ", "/package/pkg:pypi/click"),
        ("pkg:pypi/click", "/package/pkg:pypi/click"),
        ("click 8.1.7", release),
        ("Click==8.1.7", release),
        ("pypi:click@v8.1.7", release),
        ("pkg:pypi/click@8.1.7", release),
        ("click-8.1.7-py3-none-any.whl", &file),
        ("CLICK-8.1.7-PY3-NONE-ANY.WHL", &file),
        (&hex, &file),
        (&format!(" sha256:{}\n", hex.to_uppercase()), &file),
        (&hex[..12], &file),
        ("npm:@babel/parser", "/package/pkg:npm/%40babel/parser"),
        ("@BABEL/parser", "/package/pkg:npm/%40babel/parser"),
        ("@babel/parser@7.23.0", "/package/pkg:npm/%40babel/parser@7.23.0"),
        ("parser-7.23.0.tgz", "/artifact/"),
    ] {
        let (found, page) = search(&world, typed).await;
        assert!(found.starts_with(expected), "{typed:?} leads to {found}: {page}");
    }
    for (typed, shown) in [
        ("clikc", "href=\"/package/pkg:pypi/click\""),
        ("parser", "href=\"/package/pkg:npm/%40babel/parser\""),
        ("click-9.9-py3-none-any.whl", "href=\"/package/pkg:pypi/click\""),
        ("click 9.9", "No operator has checked version 9.9"),
        ("nobody-knows-this", "Nothing found"),
        ("", "Type one of these"),
        (HOSTILE, "&lt;img src=x onerror=alert(1)&gt;"),
    ] {
        let (_, page) = search(&world, typed).await;
        assert!(page.contains(shown), "{typed:?}: {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_similar_name_is_found_among_more_names_than_one_question_may_read() {
    let folder = tempfile::tempdir().unwrap();
    let mut network = Network::new(1);
    let core = core(folder.path(), network.policy(1)).await;
    let known = ["aiohttp", "click", "flask", "setuptools"].map(|name| artifact(name, "1.0", ""));
    let items = known.iter().map(|about| network.nodes[0].sign(about, identical(about))).collect();
    assert_eq!(core.app.ingest.accept(items).await, [Accepted::New; 4]);
    let found = core.app.store().known_package(&"pkg:pypi/setuptols".parse().unwrap(), &Budget::of(2)).unwrap();
    assert_eq!(found.nearest, ["pkg:pypi/setuptools"]);
    tokio::task::spawn_blocking(move || core.stop()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn compromised_files_come_first_whatever_else_is_newer() {
    let mut world = World::start().await;
    world.flood(201).await;
    let compromised = artifact("flask", "3.0.0", "").digest.to_string();
    for path in ["/", "/incidents"] {
        let page = world.page(path).await;
        let urgent = page.split("id=\"declared\"").next().unwrap();
        let first = urgent.split("href=\"/artifact/").nth(1).unwrap_or_default();
        assert!(first.starts_with(&compromised), "{path}: {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_link_leads_somewhere_and_every_page_is_small_and_shows_strangers_texts_as_text() {
    let world = World::start().await;
    let mut open = vec!["/".to_owned(), "/search".to_owned()];
    let mut seen: BTreeMap<String, usize> = BTreeMap::new();
    while let Some(path) = open.pop() {
        let page = world.page(&path).await;
        seen.insert(path.clone(), page.len());
        if !page.starts_with("<!DOCTYPE html>") {
            continue;
        }
        assert!(page.len() < PAGE_BYTES_MAX, "{path} has {} bytes", page.len());
        assert!(!page.contains("<img") && !page.contains("<script"), "{path}: {page}");
        let links = page.split("href=\"/").skip(1).map(|rest| format!("/{}", rest.split('"').next().unwrap().replace("&amp;", "&")));
        let links: BTreeSet<_> = links.map(|link| link.split('#').next().unwrap().to_owned()).collect();
        open.extend(links.into_iter().filter(|link| !seen.contains_key(link)));
    }
    for kind in ["/package/", "/artifact/", "/operator/", "/incidents", "/registries", "/network", "/verdicts?state=", "/join", "/api/v1/"]
    {
        assert!(seen.keys().any(|path| path.starts_with(kind)), "no page has a link to {kind}: {seen:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_stay_small_with_many_operators_releases_files_and_incidents() {
    const NAME: &str = "package-with-a-long-name";
    let mut network = Network::new(60);
    let place = Place::new(&network.policy(1));
    let mut running = place.start().await;
    let release = |number| artifact(NAME, &format!("2026.12.{number}"), "");
    let file = |number| {
        let mut file = artifact(NAME, "2027.1.0", &format!("{number}"));
        file.slot.file = format!("{NAME}-2027.1.0-cp{number}-cp{number}-manylinux_2_17_x86_64.manylinux2014_x86_64.whl").parse().unwrap();
        file
    };
    let node = &mut network.nodes[0];
    let sound: Vec<_> = (0..150).map(release).chain((0..150).map(file)).collect();
    let suspects: Vec<_> = (0..60).map(|number| artifact(&format!("suspect-{number}"), "1.0", "")).collect();
    let mut items: Vec<_> = sound.iter().map(|about| node.sign(about, identical(about))).collect();
    items.extend(suspects.iter().map(|about| node.sign(about, backdoored(about, None))));
    running.submit(&items).await.unwrap();
    for (files, state) in [(sound, "reproduced"), (suspects, "suspect")] {
        for file in files {
            running.await_state(&file.digest, state).await;
        }
    }
    let mut sizes = BTreeMap::new();
    for (path, text) in [
        ("/", "suspect-"),
        ("/incidents", "suspect-"),
        ("/network", "operator-59"),
        ("/operators", "operator-59"),
        ("/operator/alpha", "suspect-"),
        (&format!("/package/pkg:pypi/{NAME}"), "2026.12.149"),
        (&format!("/package/pkg:pypi/{NAME}@2027.1.0"), "manylinux2014"),
    ] {
        let (status, page) = running.get(path).await;
        assert!(status == 200 && String::from_utf8_lossy(&page).contains(text), "{path} lacks {text}");
        sizes.insert(path.to_owned(), page.len());
    }
    assert!(sizes.values().all(|bytes| *bytes < PAGE_BYTES_MAX), "{sizes:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_pages_say_what_happened_and_what_to_do() {
    let world = World::start().await;
    let bad = artifact("click", "8.2.0", "bad").digest;
    let [hook, native] = ["hook", "native"].map(|name| format!("/artifact/{}", artifact(name, "1.1.0", "").digest));
    for (path, expected) in [
        (
            format!("/artifact/{bad}"),
            &["<title>click 8.2.0 does not match its source", "What to do", "quorate incident affected --digest"][..],
        ),
        (
            hook,
            &[
                "but it is the first release with an install script",
                "The cooldown lasts until",
                "alert(1)&gt; (new): 1 commit",
                "quorate incident vouch",
            ],
        ),
        (native, &["is less verifiable than earlier releases", "machine code: native/lib/&lt;img", "A trust downgrade stays blocked"]),
        ("/package/pkg:pypi/hook".to_owned(), &["risk signal", "install script: preinstall"]),
        ("/incidents".to_owned(), &["Trust downgrades", "First install scripts"]),
        ("/package/pkg:pypi/click".to_owned(), &["Newest release: 8.2.0", "6, highest version first", "8.1.8rc1"]),
        ("/package/pkg:pypi/click@9.9".to_owned(), &["No operator has checked version 9.9"]),
        ("/operator/echo".to_owned(), &["Revoked keys", "a stolen key", "from its entry 3 on", "does not count any more"]),
        ("/incidents".to_owned(), &["Compromised", "Critical", "Contested", "retracted, log entry", "id=\"drills\""]),
        ("/registries".to_owned(), &["twofold 2.0", "alpha, bravo, charlie", "delta, echo"]),
        ("/network".to_owned(), &["<strong>5</strong> of <strong>5</strong> nodes", "waiting"]),
    ] {
        let page = world.page(&path).await;
        for text in expected {
            assert!(page.contains(text), "{path} lacks {text:?}: {page}");
        }
    }
    let page = world.page("/package/pkg:pypi/click").await;
    let places: Vec<_> =
        ["8.2.0", "8.1.10", "8.1.8rc1", "8.1.7", "8.0.0"].iter().map(|version| page.find(&format!("click@{version}\"")).unwrap()).collect();
    assert!(places.is_sorted(), "not the newest first: {places:?}");
    for unknown in ["/package/pkg:pypi/nothing", "/package/nothing", "/operator/nobody", "/artifact/nothing"] {
        let (status, page) = world.running.get(unknown).await;
        assert!(status == 404 && page.starts_with(b"<!DOCTYPE html>"), "{unknown}: {status}");
    }
    // Browsers ask for pages, and programs for anything.
    for (path, accepted, expected) in
        [("/nothing", "text/html,*/*;q=0.8", "<!DOCTYPE"), ("/nothing", "*/*", "{"), ("/api/v1/nothing", "text/html", "{")]
    {
        let request = client().get(format!("{}{path}", world.running.http)).header("accept", accepted);
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), 404);
        assert!(response.text().await.unwrap().starts_with(expected), "{path} for {accepted}");
    }
}

/// Set `QUORATE_SCREENSHOTS` to a folder to look at the pages yourself.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: Chromium and axe-core"]
async fn no_page_scrolls_sideways_or_breaks_a_rule_of_accessibility() {
    let axe = axe();
    let world = World::start().await;
    let (bad, split) = (artifact("click", "8.2.0", "bad").digest, artifact("twofold", "2.0", "one").digest);
    let paths = [
        "/",
        "/verdicts",
        "/join",
        "/package/pkg:pypi/nothing",
        "/search",
        "/search?q=clikc",
        "/package/pkg:pypi/click",
        "/package/pkg:pypi/click@8.2.0",
        "/incidents",
        "/coverage",
        "/registries",
        "/operators",
        "/operator/echo",
        "/network",
        "/artifact/nothing",
        "/?state=pending",
        &format!("/artifact/{bad}"),
        &format!("/artifact/{split}"),
        &format!("/artifact/{}", hostile().digest),
        &format!("/artifact/{}", artifact("wordy", "1.0.1", "").digest),
        "/package/pkg:npm/worm",
        &format!("/artifact/{}", artifact("hook", "1.1.0", "").digest),
        &format!("/artifact/{}", artifact("native", "1.1.0", "").digest),
    ]
    .map(|path| format!("{}{path}", world.running.http));
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/coordinator/pages/browser.mjs");
    let mut command = Command::new("node");
    command.arg(script).arg(axe).arg(std::env::var_os("QUORATE_SCREENSHOTS").unwrap_or_default()).args(&paths);
    let Output { status, stdout, stderr } = tokio::task::spawn_blocking(move || command.output()).await.unwrap().unwrap();
    let (faults, errors) = (String::from_utf8_lossy(&stdout), String::from_utf8_lossy(&stderr));
    assert!(status.success() && faults == format!("{} views\n", paths.len() * 4), "{faults}{errors}");
}

/// Returns the accessibility checker's file.
fn axe() -> std::path::PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(AXE);
    let file = folder.join("node_modules/axe-core/axe.min.js");
    if !file.exists() {
        let installed =
            Command::new("npm").args(["install", "--no-save", "--ignore-scripts", "--prefix"]).arg(&folder).arg(AXE).output().unwrap();
        assert!(installed.status.success(), "npm does not get {AXE}: {}", String::from_utf8_lossy(&installed.stderr));
    }
    file
}
