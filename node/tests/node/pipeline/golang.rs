//! Modules that the real Go has packed, against their repository.

use quorate_tlog::{SignedNote, Signer, Tree, leaf_hash};
use serde_json::Value;

use super::folder::{Site, member, repacked};
use crate::git_ladder::server::{Manner, Server};

const MODULE: &str = "github.com/Example/demo";
const RELEASE: &str = "pkg:golang/github.com/Example/demo@v1.0.0";
const ZIP: &str = "registry/github.com/!example/demo/@v/v1.0.0.zip";
const FILES: [(&str, &str); 3] = [("go.mod", "module github.com/Example/demo\n"), ("demo.go", "package demo\n"), ("LICENSE", "MIT\n")];

async fn site() -> Site {
    let site = Site::serve("", String::new()).await;
    std::os::unix::fs::symlink("go/cache/download", site.path("registry")).unwrap();
    site
}

/// Lets Go fetch a module from the repository, as a proxy does. Returns its version and sum.
fn publish(site: &Site, module: &str, version: &str) -> (String, String) {
    site.write("gitconfig", format!("[url \"file://{}\"]\ninsteadOf = https://{MODULE}\n", site.path("demo").display()));
    let mut go = std::process::Command::new("go");
    go.args(["mod", "download", "-json", &format!("{module}@{version}")]).current_dir(site.path("")).env("GOMODCACHE", site.path("go"));
    go.envs([("GOPROXY", "direct"), ("GOSUMDB", "off"), ("GOFLAGS", "-modcacherw"), ("GIT_ALLOW_PROTOCOL", "file")]);
    let answer: Value = serde_json::from_slice(&go.env("GIT_CONFIG_GLOBAL", site.path("gitconfig")).output().unwrap().stdout).unwrap();
    assert!(answer["Error"].is_null(), "{answer}");
    (answer["Version"].as_str().unwrap().to_owned(), answer["Sum"].as_str().unwrap().to_owned())
}

async fn published() -> (Site, String) {
    let site = site().await;
    site.commit(&FILES, &["v1.0.0"]);
    let (_, sum) = publish(&site, MODULE, "v1.0.0");
    (site, sum)
}

/// The departures of a version, as `WEIGHT KIND SUBJECT`.
async fn departures(site: &Site, version: &str) -> Vec<String> {
    let (_, answer, messages) = site.rebuild(&[&format!("pkg:golang/{MODULE}@{version}"), "--refresh"], &[]).await;
    let record = &answer["account"]["trackRecord"];
    assert!(record.is_object(), "{answer:#}{messages}");
    let words = |one: &Value| ["weight", "kind", "subject"].iter().filter_map(|key| one[key].as_str()).collect::<Vec<_>>().join(" ");
    record["departures"].as_array().into_iter().flatten().map(words).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_release_a_first_capability_and_a_young_requirement_are_notable() {
    let (site, _) = published().await;
    for (name, first) in [("old", "2020-01-01"), ("young", "2023-12-20"), ("indirect", "2023-12-20")] {
        site.write(&format!("registry/forge.example/{name}/@v/list"), "v1.1.0\nv1.0.0\n");
        site.write(&format!("registry/forge.example/{name}/@v/v1.0.0.info"), format!(r#"{{"Time":"{first}T00:00:00Z"}}"#));
        site.write(&format!("registry/forge.example/{name}/@v/v1.1.0.info"), r#"{"Time":"2024-01-01T00:00:00Z"}"#);
    }
    let required = "require (\nforge.example/old v1.1.0\nforge.example/young v1.1.0\nforge.example/indirect v1.1.0 // indirect\n)\n";
    let [runs, calls] = ["os/exec", "net/http"].map(|name| format!("package demo\n\nimport _ \"{name}\"\n"));
    site.commit(&[("go.mod", &format!("{}{required}", FILES[0].1)), ("run.go", &runs), ("demo_test.go", &calls)], &["v1.1.0"]);
    publish(&site, MODULE, "v1.1.0");
    site.commit(&[("run.go", "package demo\n"), ("other.go", &runs)], &["v1.2.0"]);
    publish(&site, MODULE, "v1.2.0");
    assert_eq!(departures(&site, "v1.0.0").await, ["notable first-release"]);
    // A version of the same day is no predecessor.
    assert_eq!(
        departures(&site, "v1.2.0").await,
        ["notable young-dependency forge.example/young", "notable capability other.go starts processes"]
    );
    site.write(&ZIP.replace("v1.0.0.zip", "v1.1.0.info"), r#"{"Time":"2023-12-01T00:00:00Z"}"#);
    std::fs::remove_dir_all(site.path("cache")).unwrap();
    assert_eq!(departures(&site, "v1.2.0").await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_moved_tag_and_a_replaced_repository_are_notable() {
    let (site, _) = published().await;
    site.commit(&[("demo.go", "package demo\n\nconst One = 1\n")], &["v1.1.0"]);
    publish(&site, MODULE, "v1.1.0");
    site.commit(&[("README.md", "later\n")], &["v1.1.0"]);
    assert_eq!(departures(&site, "v1.1.0").await, [""; 0]);
    site.commit(&FILES, &["v1.1.0"]);
    assert_eq!(departures(&site, "v1.1.0").await, ["notable moved-tag demo.go"]);
    site.git(&["tag", "--delete", "v1.1.0"]);
    assert_eq!(departures(&site, "v1.1.0").await, ["notable no-tag"]);
    // The new owner sets the old tag, too.
    std::fs::remove_dir_all(site.path("demo/.git")).unwrap();
    std::fs::remove_file(site.path("demo/README.md")).unwrap();
    site.git(&["init", "--quiet", "--initial-branch=main"]);
    site.commit(&[("demo.go", "package demo\n\nconst One = 1\n")], &["v1.0.0", "v1.1.0"]);
    assert_eq!(departures(&site, "v1.1.0").await, ["notable rewritten-history v1.0.0"]);
    std::fs::remove_dir_all(site.path("demo")).unwrap();
    let (code, answer, messages) = site.rebuild(&[RELEASE], &[]).await;
    assert!(code == 3 && answer["account"].is_null() && messages.contains("no-mirror"), "{code}: {answer}{messages}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pseudo_version_is_downgraded_only_for_code_that_no_branch_has() {
    let (site, _) = published().await;
    let code = ("demo.go", "package demo\n\nconst One = 1\n");
    let (version, _) = publish(&site, MODULE, &site.commit(&[code], &[]));
    site.git(&["reset", "--quiet", "--hard", "HEAD~"]);
    assert_eq!(departures(&site, &version).await, ["downgraded unexplained-member demo.go", "downgraded no-commit"]);
    site.commit(&[code, ("more.go", "package demo\n")], &[]);
    assert_eq!(departures(&site, &version).await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn every_way_to_name_a_commit_gives_gos_own_bytes() {
    let site = site().await;
    site.commit(&FILES[1..], &["v3.0.0"]);
    publish(&site, MODULE, "v3.0.0+incompatible");
    std::os::unix::fs::symlink("demo.go", site.path("demo/link.go")).unwrap();
    let more = [
        (".gitattributes", "*.bat eol=crlf\nsubst.go export-subst\nignored.go export-ignore\n"),
        ("run.bat", "a\nb\n"),
        ("subst.go", "// $Format:%H$\n"),
        ("ignored.go", "package demo\n"),
        ("\u{e9}~.txt", ""),
        ("vendor/modules.txt", "a"),
        ("vendor/a/a.go", "a"),
        ("inner/vendor/a.go", "a"),
        ("tool/go.mod", "module github.com/Example/demo/tool\n\ngo 1.17\n"),
        ("tool/vendor/modules.txt", "a"),
        ("v2/go.mod", "module github.com/Example/demo/v2\n"),
    ];
    site.commit(&[&FILES[..], &more].concat(), &["v1.0.0", "v2.0.0", "tool/v0.1.0"]);
    let untagged = site.commit(&[("later.go", "package demo\n")], &[]);
    for (folder, version) in [("", "v3.0.0+incompatible"), ("", "v1.0.0"), ("/v2", "v2.0.0"), ("/tool", "v0.1.0"), ("", &untagged)] {
        let (version, sum) = publish(&site, &format!("{MODULE}{folder}"), version);
        let (code, answer, messages) = site.rebuild(&[&format!("pkg:golang/{MODULE}{folder}@{}", version.replace('+', "%2B"))], &[]).await;
        assert_eq!((code, &answer["level"], &answer["account"]["sum"]), (0, &"byte".into(), &sum.into()), "{answer:#}{messages}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn code_that_the_tag_no_longer_has_accuses_unless_a_branch_has_it() {
    let site = site().await;
    site.commit(&FILES, &["v0.9.0"]);
    publish(&site, MODULE, "v0.9.0");
    site.git(&["checkout", "--quiet", "-b", "aside"]);
    site.commit(&[("demo.go", "package demo\n\nfunc init() { println(\"stand-in\") }\n")], &["v1.0.0"]);
    publish(&site, MODULE, "v1.0.0");
    site.git(&["checkout", "--quiet", "main"]);
    assert_eq!(site.rebuild(&[RELEASE], &[]).await.1["account"]["offBranch"], true);
    site.commit(&[("README.md", "harmless\n")], &["v1.0.0"]);
    assert_eq!(site.answer(&[RELEASE]).await, "0 identical no-objection");
    site.git(&["branch", "--delete", "--force", "aside"]);
    assert_eq!(site.answer(&[RELEASE]).await, "1 different unexplained-code");
    site.git(&["tag", "--delete", "v1.0.0"]);
    assert_eq!(site.answer(&[RELEASE]).await, "1 source-unavailable no-commit");
    let (code, _, messages) = site.rebuild(&[RELEASE, "--git-mirror-ends=2024-01-01"], &[]).await;
    assert!(code == 3 && messages.contains("mirror-ends"), "{code}: {messages}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_module_whose_history_is_refused_gets_no_result() {
    let (site, _) = published().await;
    site.commit(&[("demo.go", "package demo\n\nconst One = 1\n")], &["v1.1.0"]);
    publish(&site, MODULE, "v1.1.0");
    let forge =
        Server::serve(
            &site.path(""),
            None,
            |request| if request.body.contains("filter blob:") { Manner::Status(401) } else { Manner::Usual },
        );
    let mirror = format!("--git-mirror=https://{MODULE}={}/demo", forge.url);
    let (code, answer, messages) = site.rebuild(&[&format!("pkg:golang/{MODULE}@v1.1.0"), &mirror], &[]).await;
    assert!(code != 0 && answer["account"].is_null(), "{code}: {answer:#}{messages}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_tag_counts_once_the_mirror_was_fetched_after_the_module_was_seen() {
    let site = site().await;
    site.commit(&FILES, &["v0.9.0"]);
    site.commit(&[("demo.go", "package demo\n\nfunc init() { println(\"stand-in\") }\n")], &["v1.0.0"]);
    publish(&site, MODULE, "v1.0.0");
    site.git(&["tag", "--delete", "v1.0.0"]);
    site.git(&["reset", "--quiet", "--hard", "HEAD~"]);
    site.write("ends", "https://github.com/Example=2024-01-01\n");
    let arguments = [RELEASE, "--git-mirror-ends-file=ends"];
    let (code, _, messages) = site.rebuild(&arguments, &[]).await;
    assert!(code == 3 && messages.contains("mirror-ends"), "{code}: {messages}");
    site.write("ends", quorate_proto::Timestamp::from(std::time::SystemTime::now()).to_string());
    assert_eq!(site.answer(&arguments).await, "1 source-unavailable no-commit");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_changed_zip_is_equal() {
    let (site, _) = published().await;
    let zip = std::fs::read(site.path(ZIP)).unwrap();
    let name = |path: &str| format!("{MODULE}@v1.0.0/{path}");
    for (bytes, expected) in [
        (repacked(&zip, |_| ()), "0 equivalent no-objection"),
        (repacked(&zip, |all| member(all, "demo.go").1.push(b'\n')), "1 different unexplained-code"),
        (repacked(&zip, |all| all.push((name("more.go"), b"package more".into()))), "1 different unexplained-code"),
        (repacked(&zip, |all| all.push((name("notes.md"), b"text".into()))), "3 different inert-data"),
        (repacked(&zip, |all| member(all, "demo.go").0 = name("Demo.go")), "3 different not-in-repository"),
        (repacked(&zip, |all| drop(all.pop())), "3 different other-packing"),
    ] {
        site.write(ZIP, bytes);
        assert_eq!(site.answer(&[RELEASE]).await, expected);
    }
    site.write(ZIP, &zip[..zip.len() - 30]);
    assert!(site.rebuild(&[RELEASE], &[]).await.2.contains("only the first part"));
    let mut huge = zip.clone();
    let at = zip.windows(4).position(|mark| mark == b"PK\x01\x02").unwrap() + 24;
    huge[at + 3] = 0x7f;
    site.write(ZIP, huge);
    assert!(site.rebuild(&[RELEASE], &[]).await.1["summary"].as_str().unwrap().contains("524288000 bytes"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_private_module_and_one_in_another_case_are_not_found() {
    let (site, _) = published().await;
    let (code, _, messages) = site.rebuild(&[RELEASE], &[("GOPRIVATE", "*.corp.example,github.com/Example")]).await;
    assert!(code != 0 && messages.contains("is private by GOPRIVATE"), "{messages}");
    assert!(site.rebuild(&[&RELEASE.to_lowercase()], &[]).await.2.contains("does not exist"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proxy_that_lacked_a_version_is_asked_again() {
    let site = site().await;
    site.commit(&FILES, &["v1.0.0"]);
    assert!(site.rebuild(&[RELEASE], &[]).await.2.contains("does not exist"));
    publish(&site, MODULE, "v1.0.0");
    assert_eq!(site.answer(&[RELEASE]).await, "0 identical no-objection");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_checksum_database_must_have_the_sum_in_its_only_history() {
    let (site, sum) = published().await;
    let key = Signer::from_seed("sums.example".parse().unwrap(), &[7; 32]);
    // The database has `logged` as its last entry, and shows `shown`.
    let ask = async |others: &[&str], logged: &str, shown: &str, signer: &Signer| {
        let record = |sum: &str| format!("{MODULE} v1.0.0 {sum}\n");
        let leaves: Vec<_> = others.iter().copied().chain([&*record(logged)]).map(|text| leaf_hash(text.as_bytes())).collect();
        let log = Tree::new().append(&leaves).unwrap();
        for tile in log.tiles {
            site.write(&format!("registry/sumdb/sums.example/{}", tile.path.path().replace("tile/", "tile/8/")), tile.bytes);
        }
        let head = SignedNote::sign(format!("go.sum database tree\n{}\n{}\n", leaves.len(), log.tree.root()), signer).unwrap();
        site.write("registry/sumdb/sums.example/supported", "");
        site.write(
            "registry/sumdb/sums.example/lookup/github.com/!example/demo@v1.0.0",
            format!("{}\n{}\n{head}", others.len(), record(shown)),
        );
        site.rebuild(&[RELEASE, "--refresh"], &[("GOSUMDB", &key.verifier().to_string())]).await
    };
    let (code, answer, messages) = ask(&["a"], &sum, &sum, &key).await;
    assert_eq!((code, &answer["account"]["sumEntry"]["index"]), (0, &1.into()), "{messages}");
    let (first, other) = (format!("{MODULE} v1.0.0 {sum}\n"), format!("h1:{}=", "A".repeat(43)));
    let (code, answer, _) = ask(&["a", &first], &other, &other, &key).await;
    assert!(code != 0 && answer["summary"].as_str().unwrap().contains(&format!("the checksum database has {other}")), "{answer}");
    assert!(ask(&["a", &first], &other, &sum, &key).await.2.contains("the signed tree does not have the entry"));
    // Trimming the cache does not make the node forget the first history.
    std::fs::remove_dir_all(site.path("cache/derived")).unwrap();
    assert!(ask(&["b", "c", "d"], &sum, &sum, &key).await.2.contains("two histories"));
    let stranger = Signer::from_seed("sums.example".parse().unwrap(), &[8; 32]);
    assert!(ask(&["a"], &sum, &sum, &stranger).await.2.contains("valid signature"));
}
