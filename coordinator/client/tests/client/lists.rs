//! Lists of bad releases as they are published: `audit --against`, `affected --list` and `advise --list`.

use std::io::Write as _;

use proptest::prelude::*;
use quorate_proto::Digest;
use serde_json::{Value, json};

use crate::projects::write;
use crate::world::{Ran, World};

/// A user without a policy, whose project has `@ctrl/tiny` 4.1.2 in line 2, `Flit_Core` 3.10.0, and a neighbour of each.
fn world() -> World {
    let world = World::new();
    let lock = "{\"lockfileVersion\": 3, \"packages\": {\n\"node_modules/@ctrl/tiny\": {\"version\": \"4.1.2\"},\n\"node_modules/left.pad\": {\"version\": \"1.3.0\"}}}";
    write(&world, &[("all/shop/package-lock.json", lock), ("all/blog/requirements.txt", "Flit_Core==3.10.0\nclick==8.1.7\n")]);
    world
}

fn against(world: &World, list: &str) -> Ran {
    world.run(&["audit", "all", "--against", list, "--format", "json"])
}

/// The exit code, and `STATE PACKAGE` of each row.
fn found(world: &World, list: &str) -> (i32, Vec<String>) {
    let ran = against(world, list);
    assert!(!ran.stdout.is_empty(), "{}", ran.stderr);
    let shown = |row: &Value| format!("{} {}", row["state"], row["package"]).replace('"', "");
    (ran.code, ran.json()["packages"].as_array().expect("rows").iter().map(shown).collect())
}

fn found_in(name: &str, text: &str) -> (i32, Vec<String>) {
    let world = world();
    write(&world, &[(name, text)]);
    found(&world, name)
}

fn record(version: &str) -> Value {
    json!({"id": "MAL-1", "modified": "2026-01-01T00:00:00Z", "affected": [{"package": {"ecosystem": "npm", "name": "@ctrl/tiny"}, "versions": [version]}]})
}

fn tiny() -> (i32, Vec<String>) {
    (1, vec!["listed pkg:npm/%40ctrl/tiny@4.1.2".to_owned()])
}

/// Each names `@ctrl/tiny` 4.1.1 and `VERSION`.
const FORMS: [(&str, &str); 23] = [
    ("a.csv", "Package,Version\n@ctrl/tiny,= 4.1.1 || = VERSION\n"),
    ("a.csv", "package_name,package_versions,sources\n@ctrl/tiny,\"4.1.1, VERSION\",\"one, two\"\n"),
    ("a.csv", "Ecosystem,Namespace,Name,Version,Published\nnpm,@ctrl,tiny,4.1.1,2026-01-01\nnpm,ctrl,tiny,VERSION,2026-01-01\n"),
    ("a.csv", "sep=;\nPackage Name;Fixed Version;Compromised Version(s);Status\n\n;;;\n@CTRL/Tiny;4.1.2;4.1.1, VERSION;removed\n"),
    ("a.csv", "package_name,package_type,versions,xray_ids\n@ctrl/tiny,npm,\"[4.1.1], [VERSION]\",X-1\n"),
    ("a.csv", "Package,Version,Seen\n@ctrl/tiny,4.1.1,VERSION,2026-01-01\n"),
    ("a.csv", "npm,@ctrl/tiny,4.1.1\n@ctrl/tiny,VERSION\n"),
    ("a.tsv", "Row\tPackage\tAffected versions\n1\t@ctrl/tiny\t4.1.1 and VERSION\n"),
    ("a.md", "# Affected\n\n| # | Package | Versions |\n|---|---|---|\n| 1 | [`@ctrl/tiny`](https://a.example) | 4.1.1, VERSION |\n"),
    ("a.txt", "# bad\n@ctrl/tiny@4.1.1\n@ctrl/tiny@VERSION # second wave\n"),
    ("a.txt", "@ctrl/tiny:4.1.1\nnpm:@ctrl/tiny:VERSION\n"),
    ("a.txt", "- `@ctrl/tiny` (v4.1.1, vVERSION)\n"),
    ("a.txt", "1. @ctrl/tiny@4.1.1, @VERSION\n"),
    ("a.txt", "• @ctrl/tiny – versions 4.1.1 and VERSION\n"),
    ("a.txt", "other\t1.0.0\n@ctrl/tiny\tVERSION\n"),
    ("a.txt", "@ctrl/tiny@4.1.1, other@1.0.0, @ctrl/tiny@VERSION\n"),
    ("a.txt", "pkg:npm/%40ctrl/tiny@4.1.1\npkg:npm/@ctrl/tiny@VERSION\n"),
    ("a.json", r#"{"other": null, "@ctrl/tiny": ["4.1.1", "VERSION"]}"#),
    ("a.json", r#"{"@ctrl/tiny": {"vuln_vers": ["4.1.1", "VERSION"]}}"#),
    ("a.json", r#"[{"package_name": "@ctrl/tiny", "version": "VERSION", "reason": "MALWARE"}]"#),
    ("a.json", r#"{"npm": ["@ctrl/tiny@4.1.1", "@ctrl/tiny@VERSION"]}"#),
    (
        "a.json",
        r#"[{"ghsa_id": "G", "vulnerabilities": [{"package": {"ecosystem": "npm", "name": "@ctrl/tiny"}, "vulnerable_version_range": "= VERSION"}]}]"#,
    ),
    (
        "a.yaml",
        "id: MAL-1\nmodified: 2026-01-01T00:00:00Z\naffected:\n- package:\n    ecosystem: npm\n    name: '@ctrl/tiny'\n  versions:\n  - VERSION\n",
    ),
];

#[test]
fn a_list_is_read_in_every_form_and_names_only_its_own_versions() {
    for (name, text) in FORMS {
        assert_eq!(found_in(name, &text.replace("VERSION", "4.1.2")), tiny(), "{text}");
        assert_eq!(found_in(name, &text.replace("VERSION", "4.1.3")), (0, Vec::new()), "{text}");
    }
}

#[test]
fn encodings_and_line_ends_do_not_matter() {
    let world = world();
    for (name, text) in [FORMS[0], FORMS[9], FORMS[17], FORMS[22]] {
        let text = format!("\u{feff}{}", text.replace("VERSION", "4.1.2").replace('\n', "\r\n"));
        for bytes in [text.clone().into_bytes(), text.encode_utf16().flat_map(u16::to_le_bytes).collect()] {
            world.file(name, &bytes);
            assert_eq!(found(&world, name), tiny(), "{text}");
        }
    }
}

#[test]
fn osv_records_are_read_wherever_they_are() {
    let (one, other) = (record("4.1.2"), record("1.0.0"));
    for text in [
        one.to_string(),
        json!([other, one]).to_string(),
        json!({"results": [{}, {"vulns": [one]}]}).to_string(),
        format!("{other}\n{one}\n"),
    ] {
        assert_eq!(found_in("osv.json", &text), tiny(), "{text}");
    }
    let world = world();
    write(
        &world,
        &[
            ("db/a/1.json", &other.to_string()),
            ("db/b/2.json", &one.to_string()),
            ("db/README.md", "a b"),
            ("db/requirements.txt", "click==8.1.7"),
        ],
    );
    let mut zip = zip::ZipWriter::new(std::fs::File::create(world.path("all.zip")).expect("made"));
    zip.start_file("MAL-1.json", zip::write::SimpleFileOptions::default()).expect("begun");
    zip.write_all(one.to_string().as_bytes()).expect("written");
    zip.finish().expect("finished");
    assert_eq!([found(&world, "db"), found(&world, "all.zip")], [tiny(), tiny()]);
    let piped =
        world.command(&["audit", "all", "--against", "-"]).stdin(std::fs::File::open(world.path("all.zip")).expect("made")).output();
    assert_eq!(piped.expect("ended").status.code(), Some(1));
    let said = world.run(&["audit", "all", "--against", "db"]).stdout;
    let entry = "FAIL  @ctrl/tiny 4.1.2  (npm, all/shop/package-lock.json:2)\n      It is on the list: MAL-1 has 4.1.2.\n";
    assert!(said.starts_with(&format!("{entry}\nSearched 4 packages in 2 files for 2 releases: 1 listed.\nScan failed.")), "{said}");
}

#[test]
fn ranges_of_a_record_may_have_their_events_in_any_order() {
    let with = |events: Value, more: &str| {
        let affected =
            json!([{"package": {"ecosystem": "PyPI", "name": "flit.core"}, "ranges": [{"type": "ECOSYSTEM", "events": events}]}]);
        found_in("osv.json", &format!("[{}, {{{more} \"affected\": {affected}}}]", record("1.0.0"))).0
    };
    let unsorted = json!([{"introduced": "0"}, {"introduced": "3.9"}, {"fixed": "0.5"}, {"fixed": "3.11"}]);
    assert_eq!(with(unsorted.clone(), ""), 1);
    assert_eq!(with(unsorted, r#""withdrawn": "2026-01-01T00:00:00Z","#), 0);
    assert_eq!(with(json!([{"introduced": "0"}, {"fixed": "3.10"}, {"introduced": "3.10.1"}]), ""), 0);
    assert_eq!(with(json!([{"introduced": "3"}, {"last_affected": "3.10"}]), ""), 1);
}

#[test]
fn names_match_as_their_registry_matches_them() {
    assert_eq!(found_in("a.txt", "flit-core 3.10\n").1, ["listed pkg:pypi/flit-core@3.10.0"]);
    assert_eq!(found_in("a.txt", "flit_core-3.10.0-py3-none-any.whl\n").0, 1);
    assert_eq!(found_in("a.txt", "left-pad@1.3.0\nnpm:click@8.1.7\nflitcore\n"), (0, Vec::new()));
    let world = world();
    let status = "Package: liblzma5\nStatus: install ok installed\nSource: xz-utils (5.6.0-1)\nVersion: 5.6.0-1+b1\n";
    let record = json!({"id": "DSA-1", "affected": [{"package": {"ecosystem": "Debian:13", "name": "xz-utils"}, "versions": ["5.6.0-1"]}]});
    write(&world, &[("status", status), ("osv.json", &record.to_string())]);
    assert!(
        world
            .run(&["audit", "status", "--against", "osv.json"])
            .stdout
            .contains("liblzma5 5.6.0-1+b1  (deb, status:1)\n      It is on the list: DSA-1 for Debian:13")
    );
}

#[test]
fn doubt_on_either_side_never_gives_exit_code_0() {
    let page = json!({"vulns": [record("1.0.0")], "next_page_token": "a"}).to_string();
    for (name, text, row) in [
        ("a.txt", "other@1\nThese were removed since\n", "not-read a.txt:2"),
        ("a.csv", "Package,Version\n\nother,1\n\nnot a name,1\n", "not-read a.csv:5"),
        ("a.csv", "Package,Version\nother,1\nthird,\"1\n@ctrl/tiny,4.1.2\n", "not-read a.csv:3"),
        ("a.csv", "Package,Version\nclick,see the blog\n", "unclear pkg:pypi/click@8.1.7"),
        ("a.json", &page, "not-read a.json:1"),
        ("a.txt", &Digest::of(b"a member").to_hex(), "unclear 1 digest"),
    ] {
        assert_eq!(found_in(name, text), (3, vec![row.to_owned()]), "{text}");
    }
    let world = world();
    write(&world, &[("a.txt", "flask 3.0.1\ndjango 4.0\n"), ("all/api/requirements.txt", "flask>=3\ndjango>=5\n")]);
    assert_eq!(found(&world, "a.txt"), (3, vec!["unclear pkg:pypi/flask".to_owned()]));
    write(&world, &[("all/api/requirements.txt", ""), ("all/api/uv.lock", "[[package")]);
    assert_eq!(found(&world, "a.txt"), (2, vec!["not-read all/api/uv.lock".to_owned()]));
    for empty in ["", "# nothing\n", "{}", r#"{"results": [{"vulns": [{"id": "MAL-1", "modified": "2026"}]}]}"#] {
        write(&world, &[("empty", empty)]);
        assert!(against(&world, "empty").stderr.contains("`empty` names no release"), "{empty}");
    }
}

#[test]
fn affected_reads_the_same_lists_and_never_says_none_to_what_it_cannot_search() {
    let network = crate::questions::network();
    let short = &Digest::of(crate::world::CONTENT).to_hex()[..9];
    write(&network.world, &[("a.csv", "Package,Version\nclick,= 8.1.6 || = 8.1.8\nworm,1\n"), ("b.txt", "npm:worm@1\n")]);
    crate::consumers::add_to_policy(&network, "[[advisory]]\nid = \"TEAM-9\"\npackage = \"pkg:npm/left-pad@1.*\"\nreason = \"bad\"\n");
    let member = Digest::of(b"some member").to_string();
    for (question, code, said) in [
        (["--list", "a.csv"], 1, "click-8.1.8"),
        (["--list", "b.txt"], 2, "nobody rebuilt these"),
        (["--tool", "flit-core@3.10.0,3.10.1"], 1, "click-8.1.8"),
        (["--tool", "flit-core^3.9"], 1, "click-8.1.7"),
        (["--purl", "flit-core~=3.10"], 1, "click-8.1.8"),
        (["--tool", "flit-core>=3.11,<3.9"], 2, "no version can be"),
        (["--digest", short], 1, "click-8.1.8"),
        (["--digest", "00000000"], 2, "give all 64 digits"),
        (["--digest", &member], 2, "indexed only where it differs"),
        (["--difference", "BACK*.py"], 1, "evil-1.0"),
        (["--difference", "collect.example"], 2, "As a part it was searched only"),
        (["--advisory", "team-9"], 1, "left-pad-1.3.0"),
        (["--advisory", "GHSA-1"], 2, "--list FILE"),
    ] {
        let ran = network.ask(&[&["affected"], &question[..]].concat());
        assert!(ran.code == code && (ran.stdout.contains(said) || ran.stderr.contains(said)), "{question:?}: {}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn a_public_list_is_signed_with_one_command_although_nobody_rebuilt_it() {
    let network = crate::advise::network();
    write(
        &network.world,
        &[("a.csv", "Package,Version\nworm,\"1.0.1, 1.0.2\"\n@ctrl/tiny,*\n"), ("b.txt", "npm:wide >=2,<3\nnpm:zero@4.3\nnpm:one@1.0.0\n")],
    );
    let key = crate::advise::key_file(&network, 60);
    let advise =
        |list: &[&str]| network.ask(&[&["advise", "--id", "WORM", "--reason", "malware", "--key", &key, "--yes", "--list"], list].concat());
    assert!(advise(&["a.csv"]).stderr.contains("a.csv:2 does not say in which registry `worm` is: pass --ecosystem"));
    let ran = advise(&["a.csv", "--ecosystem", "npm"]);
    assert!(ran.code == 0 && ran.stdout.contains("3 signed statements sent"), "{}{}", ran.stdout, ran.stderr);
    for target in ["npm:worm@1.0.1", "npm:worm@1.0.2", "npm:@ctrl/tiny@9.0.0"] {
        network.until(&["verify", target], |ran| ran.code == 1 && ran.stdout.contains("WORM"));
    }
    assert_eq!([network.ask(&["verify", "npm:worm@1.0.0"]).code, network.ask(&["verify", "pypi:worm@1.0.1"]).code], [3, 3]);
    assert!(advise(&["a.csv", "--ecosystem", "npm"]).stderr.contains("names all of these files already"));
    let ran = advise(&["b.txt"]);
    assert!(
        ran.code == 2
            && ran.stdout.contains("1 signed statement sent")
            && ran.stderr.contains("NOT signed")
            && ran.stderr.contains("wide>=2,<3"),
        "{}",
        ran.stderr
    );
}

#[test]
fn prose_and_tables_with_several_versions_mean_what_their_authors_meant() {
    for (text, code) in [
        ("click@8.1.7.", 1),
        ("click 8.1.5-8.1.9", 1),
        ("click 8.1.5 to 8.1.6", 0),
        ("click@8.1.5–8.1.7 (2m weekly downloads)", 1),
        ("click 8.1.1+", 1),
        ("click 8.1.6/8.1.7", 1),
        ("click >=7.0 <7.1, >=8.1.0 <8.1.8", 1),
        ("chalk, click, ms", 1),
        ("[click](https://a.example/click) 8.1.7", 1),
        ("pypi/click@8.1.7", 1),
        ("ctrl-tiny-4.1.2.tgz", 1),
        ("tiny-4.1.2.tgz", 1),
        ("tiny@4.1.2", 0),
        ("@ctrl/tiny@4.1", 3),
        ("Package,Version\nclick,08.01.2007", 3),
        ("Bad packages, as of 2026-01-01\nPackage,Scope,Version\nclick,dev,8.1.6", 0),
        ("Package,Unaffected versions,Affected versions\nclick,8.1.6,8.1.7", 1),
        ("Package,Previous version,Malicious releases\nclick,8.1.7,8.1.8", 0),
        ("Package,Affected,Fixed\nclick,8.1.5,8.1.6", 0),
        ("Package,Introduced version,Fixed version\nclick,8.1.1,8.1.8", 1),
        ("Package,First version,Last version\nclick,8.1.1,8.1.6", 0),
        ("Package,Version A,Version B\nclick,8.1.1,8.1.6", 3),
        ("Package,Which\nclick,8.1.1", 3),
        ("Package,Version,Package,Version\nother,1.0.0,click,8.1.7", 2),
        ("| Package | Versions |\n|-|-|\n| click | 8.1.6<br>8.1.7 |", 1),
    ] {
        let world = world();
        write(&world, &[("list", text)]);
        let ran = against(&world, "list");
        assert_eq!(ran.code, code, "{text}: {}{}", ran.stdout, ran.stderr);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, rng_seed: proptest::test_runner::RngSeed::Fixed(27), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_damaged_list_gets_an_answer_or_a_message(form in 0..FORMS.len(), at in 0_usize..200, cut in 0_usize..9, put in "[\\[\\](){}\"',;:@|*#=<^~ \n\té–0-9a-]{0,6}") {
        let (name, text) = FORMS[form];
        let mut text: Vec<char> = text.replace("VERSION", "4.1.2").chars().collect();
        let at = at % text.len();
        text.splice(at..text.len().min(at + cut), put.chars());
        let world = world();
        write(&world, &[(name, &String::from_iter(text))]);
        let ran = against(&world, name);
        prop_assert!(ran.code <= 3 && !ran.stderr.contains("panicked"), "{}", ran.stderr);
    }
}
