//! `quorate audit` with a real coordinator.

use quorate_proto::Digest;
use quorate_tests::identical;

use crate::questions::network;
use crate::world::{CONTENT, World};

const LOCK: &str = "\
-r more.txt
-c constraints.txt
click==8.1.8 --hash=sha256:CLICK
fresh==1.0
-e .
";

pub(crate) fn write_files(world: &World) {
    let click = Digest::of(CONTENT).to_hex();
    world.file("requirements.txt", LOCK.replace("CLICK", &click).as_bytes());
    world.file("more.txt", b"evil==1.0\r\nunheard==2.0\r\nclick\r\n");
    world.file("constraints.txt", b"click==8.1.7\nnever-asked==1.0\n");
    // Of `click` the network knows one of these two files.
    world.file("part.txt", format!("click==8.1.8 --hash=sha256:{click} --hash=sha256:{}\n", "0".repeat(64)).as_bytes());
    world.file("beside.txt", format!("click==8.1.8 --hash=sha256:{click} --hash={}\n", Digest::of(b"evil")).as_bytes());
    let left_pad = |content: &[u8]| {
        let integrity = format!("sha256-{}", data_encoding::BASE64.encode(Digest::of(content).as_bytes()));
        format!(r#"{{"packages": {{"node_modules/left-pad": {{"version": "1.3.0", "integrity": "{integrity}"}}}}}}"#)
    };
    world.file("package-lock.json", left_pad(b"left-pad").as_bytes());
    world.file("changed.json", left_pad(b"changed").as_bytes());
}

#[test]
fn the_hash_of_a_verified_file_verifies_no_other_release() {
    let world = World::with(vec![identical(&World::new().artifact); 3]);
    for (requirement, code) in [("Click==8.1.8.0", 0), ("click==8.1.9", 3), ("other==8.1.8", 3)] {
        world.file("requirements.txt", format!("{requirement} --hash={}\n", world.artifact.digest).as_bytes());
        let ran = world.ask(world.routes(), &["scan", "--verdicts-only", "requirements.txt"]);
        assert_eq!(ran.code, code, "{requirement}: {}{}", ran.stdout, ran.stderr);
    }
    for (release, code) in [("click==8.1.8.0", 0), ("click==8.1", 3)] {
        assert_eq!(world.ask(world.routes(), &["verify", release]).code, code, "{release}");
    }
}

#[test]
fn packages_of_lock_files() {
    let network = network();
    write_files(&network.world);
    let ran = network.ask(&["audit", "requirements.txt"]);
    insta::assert_snapshot!(crate::world::masked(&ran.stdout), @r"
    FAIL  evil 1.0  (pypi, more.txt:1)
          Suspect (critical): 5 of 5 operators found a mismatch and got the same file, threshold 3 [source: git].
          Details: quorate verify --explain sha256:<hex>

    HOLD  fresh 1.0  (pypi, requirements.txt:4)
          Waiting (pending): 2 matched, 0 mismatched, 0 could not build; 2 of 5 operators have answered, threshold 3 [source: git].
          Details: quorate verify --explain pkg:pypi/fresh@1.0

    HOLD  unheard 2.0  (pypi, more.txt:2)
          Not verified (unknown): nobody has rebuilt it yet.

    Read constraints.txt, more.txt, requirements.txt.
    2 of 5 packages verified; 1 not verified, 1 waiting, 1 suspect.
    Rebuilt from git (2).
    Scan failed. Remove each suspect release. If it was installed, rotate the credentials that those machines could reach.
    ");
    assert_eq!(ran.code, 1);
    let said = network.ask(&["audit", "requirements.txt", "--format", "json"]).stdout;
    network.world.file("earlier.json", said.as_bytes());
    for (arguments, code, part) in [
        // Without a name the lock files of the folder count.
        (&["audit"][..], 1, "3 of 6 packages verified"),
        (&["audit", "package-lock.json"], 0, "1 of 1 package verified.\n"),
        (&["audit", "changed.json"], 1, "Suspect (other-bytes): not the published file: that is sha256:"),
        (&["audit", "part.txt"], 3, "Not verified (partly): 1 of its 2 files are not known"),
        (&["audit", "part.txt", "--allow-unknown"], 0, "partly"),
        // The second hash is that of another package's suspect file.
        (&["audit", "beside.txt", "--allow-unknown"], 1, "FAIL  click 8.1.8  (pypi, beside.txt:1)\n      Suspect"),
        (&["audit", "requirements.txt", "--platform", "beos"], 2, ""),
        (&["audit", "requirements.txt", "--python", "2.7"], 2, ""),
        (&["audit", "requirements.txt", "--allow-unknown"], 1, "FAIL "),
        (&["audit", "requirements.txt", "--baseline", "earlier.json"], 0, "2 of 5 packages verified"),
        (&["audit", "requirements.txt", "--format", "sarif"], 1, r#""level":"error""#),
        (&["audit", "requirements.txt", "--format", "junit"], 1, r#"<testsuite name="quorate" tests="6" failures="3">"#),
        (&["audit", "requirements.txt", "--format", "markdown"], 1, "| `pkg:pypi/evil@1.0` | suspect (critical) |"),
        (&["audit", "requirements.txt", "--format", "csv"], 1, "\"pkg:pypi/click@8.1.8\",\"reproduced\",\"met\","),
        (&["audit", "click-8.1.8-py3-none-any.whl"], 2, ""),
        (&["audit", "requirements.txt", "--format", "html"], 2, ""),
    ] {
        let ran = network.ask(arguments);
        assert_eq!(ran.code, code, "{arguments:?}: {}{}", ran.stdout, ran.stderr);
        assert!(ran.stdout.contains(part), "{arguments:?}: {}", ran.stdout);
    }
}

#[test]
fn a_package_from_an_unusual_host_is_not_called_rebuilt() {
    let network = network();
    let package = |name: &str, version: &str, host: &str| {
        let resolved = format!("https://{host}/{name}/-/{name}-{version}.tgz");
        format!(r#""node_modules/{name}": {{"version": "{version}", "resolved": "{resolved}", "integrity": "sha512-AAAA"}}"#)
    };
    let audit = ["audit", "package-lock.json"];
    for (host, code, part) in [
        ("registry.example", 3, "1 of 3 packages verified"),
        (
            "evil.example",
            3,
            "HOLD  left-pad 1.3.0  (npm, package-lock.json:1)\n      Not verified (other-host): comes from evil.example, unlike most packages here",
        ),
    ] {
        let others = [package("a", "1.0.0", "registry.example"), package("b", "1.0.0", "registry.example")].join(",");
        let lock = format!(r#"{{"lockfileVersion": 3, "packages": {{{others},{}}}}}"#, package("left-pad", "1.3.0", host));
        network.world.file("package-lock.json", lock.as_bytes());
        let ran = network.ask(&audit);
        assert!(ran.code == code && ran.stdout.contains(part), "{host}: {} {}{}", ran.code, ran.stdout, ran.stderr);
    }
    // The earlier report had the package as `unknown`, from the usual host.
    let unknown = r#"{"packages": [{"file": "", "package": "pkg:npm/left-pad@1.3.0", "state": "unknown", "outcome": "not-enough-evidence", "reason": ""}]}"#;
    network.world.file("known.json", unknown.as_bytes());
    for accepted in [&["--allow-unknown"][..], &["--allow-unknown", "--baseline", "known.json"]] {
        let ran = network.ask(&[&audit[..], accepted].concat());
        assert!(ran.code == 3 && ran.stdout.contains("evil.example"), "{accepted:?}: {} {}", ran.code, ran.stdout);
    }
    let aged = network.ask(&["audit", "package-lock.json", "--min-age", "14d"]);
    assert!(aged.code == 1 && aged.stdout.contains("too young, since nobody knows"), "{}", aged.stdout);
}

#[test]
fn one_audit_writes_several_reports() {
    let network = network();
    write_files(&network.world);
    let formats = ["json", "sarif", "junit", "markdown", "csv"];
    let reports = formats.map(|format| format!("--report={format}=report.{format}"));
    let arguments = [&["audit", "requirements.txt"][..], &reports.each_ref().map(String::as_str)].concat();
    let ran = network.ask(&arguments);
    assert!(ran.code == 1 && ran.stdout.starts_with("FAIL "), "{}{}", ran.stdout, ran.stderr);
    for format in formats {
        let written = std::fs::read_to_string(network.world.path(&format!("report.{format}"))).expect("written");
        assert_eq!(written, network.ask(&["audit", "requirements.txt", "--format", format]).stdout);
    }
    let refused = network.ask(&["audit", "--report", "pdf=report.pdf"]);
    assert!(refused.code == 2 && refused.stderr.contains("expected human, json, sarif, junit, markdown or csv"), "{}", refused.stderr);
}

#[test]
fn packages_without_results_wait_until_they_are_old_enough() {
    let network = network();
    let file = |name: &str, text: &str| network.world.file(name, text.as_bytes());
    file("pending.txt", &format!("fresh==1.0 --hash=sha256:{}\n", Digest::of(b"fresh").to_hex()));
    file("borrowed.txt", &format!("other==1.0 --hash=sha256:{}\n", Digest::of(b"fresh").to_hex()));
    file("any-file.txt", "fresh==1.0\n");
    file("undated.txt", "unheard==2.0\n");
    file("git.txt", "mine @ git+https://forge.example/mine@0102\n");
    let dated = |time: &str| {
        let wheel = format!("{{ hash = \"sha256:{}\", upload-time = \"{time}\" }}", "0".repeat(64));
        format!(
            "[[package]]\nname = \"unheard\"\nversion = \"2.0\"\nsource = {{ registry = \"https://r.example/simple\" }}\nwheels = [{wheel}]\n"
        )
    };
    file("uv.lock", &dated("2024-05-01T00:00:00Z"));
    let unheard = "Not verified (unknown): nobody has rebuilt it yet";
    for (name, min_age, code, part) in [
        // Operators have signed that `fresh` was published on the 14th of January 2026.
        ("pending.txt", "2026-02-01", 0, "WARN  fresh 1.0  (pypi, pending.txt:1)\n      Waiting (pending): 2 matched"),
        ("pending.txt", "2026-01-01", 1, "FAIL  fresh 1.0  (pypi, pending.txt:1)\n      Waiting (pending): 2 matched"),
        // The age of `fresh` says nothing about another package that pins its hash.
        ("borrowed.txt", "2026-02-01", 1, "too young, since nobody knows when it was published"),
        ("any-file.txt", "2026-02-01", 1, "too young, since nobody knows when it was published"),
        ("uv.lock", "14d", 0, &format!("{unheard}; published 2024-05-01")),
        ("uv.lock", "2024-01-01", 1, &format!("{unheard}; too young, published 2024-05-01")),
        ("undated.txt", "14d", 1, &format!("{unheard}; too young, since nobody knows when it was published")),
        ("git.txt", "14d", 3, "Not verified (git): comes from the repository"),
    ] {
        let ran = network.ask(&["audit", name, "--min-age", min_age]);
        assert!(ran.code == code && ran.stdout.contains(part), "{name} {min_age}: {} {}{}", ran.code, ran.stdout, ran.stderr);
    }
}

#[test]
fn entries_need_no_server() {
    let world = World::new();
    write_files(&world);
    let ran = world.run(&["audit", "--entries", "--format", "json", "more.txt"]);
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    let names: Vec<_> = ran.json().as_array().expect("a list").iter().map(|entry| entry["name"].clone()).collect();
    assert_eq!(names, ["evil", "unheard", "click"]);
    let nothing = World::new().run(&["audit", "--entries"]);
    assert_eq!((nothing.code, nothing.stderr.contains("no lock file")), (2, true), "{}", nothing.stderr);
}
