//! Exit code 0 of `quorate scan --verdicts-only` means that everything was checked: nothing drops out, and no spelling hides a bad file.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_proto::{ArtifactId, ArtifactSlot, Digest, ModuleSum, SecretKey};
use quorate_tally::conclusion::{Conclusion, Details};
use quorate_tally::pack::Imprint;
use quorate_tally::{Disposition, Pack, Policy, State};
use serde_json::{Value, json};

use crate::web::serve;
use crate::world::{Ran, World, reply};

/// A user with `all.pack`, by which `good` 1.0.0 is reproduced and `bad` 1.0.0 suspect in every registry.
pub(crate) fn world() -> World {
    world_at("2099-01-01T00:00:00Z", &[])
}

/// The same with a pack of this time, in which these further files are suspect. The content of each file is its name.
pub(crate) fn world_at(time: &str, suspect: &[(&str, &str)]) -> World {
    let (world, key) = (World::new(), SecretKey::from_seed(&[40; 32]));
    let person = format!("\n[[person]]\nname = \"team\"\nkey = \"{}\"\nmay = [\"pack\"]\n", key.signer_id());
    let text = world.policy().replace("version = 1", "version = 3") + &person;
    let usual = [
        ("pypi/NAME@1.0.0", "NAME-1.0.0-py3-none-any.whl"),
        ("npm/NAME@1.0.0", "NAME-1.0.0.tgz"),
        ("maven/org.example/NAME@1.0.0", "NAME-1.0.0.jar"),
        ("golang/go.example/NAME@v1.0.0", "NAME.zip"),
        ("golang/go.example/Team/NAME@v1.0.0", "Team-NAME.zip"),
        ("maven/org.example/NAME@2.0.0", "NAME-2.0.0.pom"),
        ("deb/debian/NAME@1:1.0.0-1?arch=amd64", "NAME_1.0.0-1_amd64.deb"),
    ];
    let verdict = |name: &str, (purl, file): &(&str, &str)| {
        let [purl, file] = [purl, file].map(|text| text.replace("NAME", name));
        let slot = ArtifactSlot { package: format!("pkg:{purl}").parse().expect("a purl"), file: file.parse().expect("a name") };
        let (state, disposition) =
            if name == "good" { (State::Reproduced, Disposition::Met) } else { (State::Suspect, Disposition::Violated) };
        let artifact = ArtifactId { slot, digest: Digest::of(file.as_bytes()) };
        let details = Details { sum: file.starts_with("Team").then_some(ModuleSum(artifact.digest)), ..Details::default() };
        Conclusion { artifact, state, disposition, published: None, reason: "rebuilt".to_owned(), details }
    };
    let verdicts: Vec<_> =
        usual.iter().map(|one| verdict("good", one)).chain(usual.iter().chain(suspect).map(|one| verdict("bad", one))).collect();
    let (policy, signed_at) = (Policy::parse(&text).expect("a policy").digest(), time.parse().expect("a time"));
    let imprint = Imprint { signer: key.signer_id(), signed_at, policy, log: "log.example".to_owned(), log_size: 1 };
    world.file("policy.toml", text.as_bytes());
    world.file("all.pack", &Pack::sign(imprint, &verdicts, &key));
    world
}

/// Writes files, with their folders.
pub(crate) fn write(world: &World, files: &[(&str, &str)]) {
    for (name, text) in files {
        std::fs::create_dir_all(Path::new(&world.path(name)).parent().expect("a folder")).expect("made");
        world.file(name, text.as_bytes());
    }
}

fn audit(world: &World, arguments: &[&str]) -> Ran {
    world.run(&[&["audit", "--policy", "policy.toml", "--pack", "all.pack"], arguments].concat())
}

/// The exit code with `--allow-unknown`, and `STATE PLACE` of each package that is not fine, for a folder with these files.
fn findings(files: &[(&str, &str)]) -> (i32, Vec<String>) {
    let world = world();
    write(&world, files);
    let ran = audit(&world, &["--allow-unknown", "--format", "json"]);
    assert!(!ran.stdout.is_empty(), "{files:?}: {}", ran.stderr);
    let rows = ran.json()["packages"].as_array().expect("rows").clone();
    let shown = |row: &Value| format!("{} {}:{}", row["state"], row["file"], row["line"]).replace('"', "").replace(":null", "");
    (ran.code, rows.iter().filter(|row| row["outcome"] != "met" && row["outcome"] != "ignored").map(shown).collect())
}

fn bill(component: &Value) -> String {
    json!({"bomFormat": "CycloneDX", "specVersion": "1.6", "components": [component]}).to_string()
}

fn npm(entry: &Value) -> String {
    format!("{{\"lockfileVersion\": 3, \"packages\": {{\n\"node_modules/bad\": {entry}\n}}}}")
}

#[test]
fn no_spelling_hides_a_bad_release() {
    let hashes =
        ["good", "bad"].map(|name| format!(" --hash={}", Digest::of(format!("{name}-1.0.0-py3-none-any.whl").as_bytes()))).concat();
    let named = |purl: &str| bill(&json!({"name": "bad", "version": "1.0.0", "purl": purl}));
    let parts = json!({"bomFormat": "CycloneDX", "metadata": {"component": {"components": [{"name": "b", "purl": "pkg:npm/bad@1.0.0"}]}}});
    for (name, text, line) in [
        ("requirements.txt", "good==1.0.0\nbad==1.0.0\t# why\n".to_owned(), 2),
        ("requirements.txt", "bad==1.0.0\t#why\n".to_owned(), 1),
        ("requirements.txt", "bad[one, two]==1.0.0".to_owned(), 1),
        ("requirements.txt", "BAD == v1.0".to_owned(), 1),
        ("requirements.txt", "bad>=0.5,==1.0.0.0".to_owned(), 1),
        ("requirements.txt", "good==1.0.0\n# a comment\x0cbad==1.0.0".to_owned(), 2),
        ("requirements.txt", format!("good==1.0.0{hashes}"), 1),
        ("requirements.txt", "other @ https://files.example/bad-1.0.0-py3-none-any.whl".to_owned(), 1),
        ("package-lock.json", npm(&json!({"resolved": "https://registry.example/bad/-/bad-1.0.0.tgz"})), 2),
        ("package-lock.json", npm(&json!({"version": "v1.0.0+built"})), 2),
        ("package-lock.json", npm(&json!({"version": "2.0.0", "resolved": "https://registry.example/bad/-/bad-1.0.0.tgz"})), 2),
        ("package-lock.json", npm(&json!({"version": "1.0.0"})).replacen('{', "{\"bomFormat\": \"CycloneDX\",", 1), 2),
        ("package-lock.json", r#"{"lockfileVersion": 2, "packages": {}, "dependencies": {"bad": {"version": "1.0.0"}}}"#.to_owned(), 1),
        ("pnpm-lock.yaml", "lockfileVersion: '9.0'\nsnapshots:\n  bad@1.0.0: {}\n".to_owned(), 3),
        ("go.mod", "module a\nrequire(\n\tgo.example/bad v1.0.0// indirect\n)\ngo 1.17\n".to_owned(), 3),
        ("bom.json", named("pkg:npm/bad"), 1),
        ("bom.json", named("pkg:npm/bad@v1.0.0?vcs_url=git%2Bhttps://forge.example/bad#lib"), 1),
        ("bom.json", named("pkg:maven/org.example/bad@1.0.0?type=jar"), 1),
        ("bom.json", named("pkg:golang/go.example/bad@1.0.0"), 1),
        ("bom.json", named("pkg:deb/debian/bad@1.0.0-1?arch=amd64&distro=debian-12"), 1),
        ("bom.json", parts.to_string(), 1),
        ("bom.json", format!(r#"{{"_type": "https://in-toto.io/Statement/v1", "predicate": {}}}"#, named("pkg:npm/bad@1.0.0")), 1),
    ] {
        assert_eq!(findings(&[(name, &text)]), (1, vec![format!("suspect {name}:{line}")]), "{text}");
    }
}

#[test]
fn a_module_counts_by_its_own_case_and_its_sum() {
    let sum = |name: &str| ModuleSum(Digest::of(name.as_bytes()));
    for (module, sum, code, state) in [
        ("Team/good", sum("Team-good.zip"), 0, None),
        ("Team/good", sum("other"), 1, Some("other-bytes")),
        ("Team/bad", sum("Team-bad.zip"), 1, Some("suspect")),
        ("team/good", sum("Team-good.zip"), 0, Some("unknown")),
        ("team/bad", sum("other"), 0, Some("unknown")),
        ("good", sum("good.zip"), 0, Some("partly")),
    ] {
        let found = findings(&[("go.sum", &format!("go.example/{module} v1.0.0 {sum}\n"))]);
        assert_eq!(found, (code, Vec::from_iter(state.map(|state| format!("{state} go.sum:1")))), "{module}");
    }
    let of_bill =
        |name: &str| findings(&[("bom.json", &bill(&json!({"name": name, "purl": format!("pkg:golang/go.example/team/{name}@v1.0.0")})))]);
    assert_eq!([of_bill("good"), of_bill("bad")], [(0, Vec::new()), (1, vec!["suspect bom.json:1".to_owned()])]);
}

#[test]
fn a_pom_never_answers_for_a_jar_but_can_block_it() {
    let lock = "org.example:good:1.0.0=a\norg.example:good:2.0.0=a\norg.example:bad:2.0.0=a\n";
    assert_eq!(
        findings(&[("gradle.lockfile", lock)]),
        (1, vec!["suspect gradle.lockfile:3".to_owned(), "unknown gradle.lockfile:2".to_owned()])
    );
}

#[test]
fn another_checksum_than_the_published_jar_has_is_blocked() {
    let pinning = |content: &str| {
        let artifact = format!("<artifact name='good-1.0.0.jar'><sha256 value='{}'/></artifact>", Digest::of(content.as_bytes()).to_hex());
        let component = format!("<component group='org.example' name='good' version='1.0.0'>{artifact}</component>");
        findings(&[("gradle/verification-metadata.xml", &format!("<verification-metadata>{component}</verification-metadata>"))])
    };
    assert_eq!(pinning("good-1.0.0.jar"), (0, Vec::new()));
    assert_eq!(pinning("other"), (1, vec!["other-bytes gradle/verification-metadata.xml:1".to_owned()]));
}

#[test]
fn a_suspect_pom_does_not_hide_the_wrong_checksum_of_its_jar() {
    let world = world_at("2099-01-01T00:00:00Z", &[("maven/org.example/good@1.0.0", "good-1.0.0.pom")]);
    let artifact = |name: &str, content: &str| {
        format!("<artifact name='{name}'><sha256 value='{}'/></artifact>", Digest::of(content.as_bytes()).to_hex())
    };
    let artifacts = artifact("good-1.0.0.pom", "good-1.0.0.pom") + &artifact("good-1.0.0.jar", "other");
    let component = format!("<component group='org.example' name='good' version='1.0.0'>{artifacts}</component>");
    write(&world, &[("gradle/verification-metadata.xml", &format!("<verification-metadata>{component}</verification-metadata>"))]);
    let ran = audit(&world, &[]);
    assert!(ran.code == 1 && ran.stdout.contains("other-bytes"), "{}", ran.stdout);
}

#[test]
fn includes_and_constraints_count_as_they_do_for_pip() {
    let both = [("requirements.txt", "-c base.txt\n-rweb.txt"), ("web.txt", "--pre --requirem base.txt"), ("base.txt", "bad==1.0.0")];
    assert_eq!(findings(&both), (1, vec!["suspect base.txt:1".to_owned()]));
    let markers = "bad==1.0.0 ; python_version >= \"3\"\nbad==0.9.0 ; python_version < \"3\"";
    let found = findings(&[("requirements.txt", "bad\n-c pins.txt"), ("pins.txt", markers)]);
    assert_eq!(found, (1, vec!["suspect pins.txt:1".to_owned(), "unknown pins.txt:2".to_owned()]));
    // One project's constraints say nothing about another project.
    let found = findings(&[("a/requirements.txt", "good\n-c pins.txt"), ("a/pins.txt", "good==1.0.0"), ("b/requirements.txt", "good")]);
    assert_eq!(found, (0, vec!["unpinned b/requirements.txt:1".to_owned()]));
}

#[test]
fn what_was_not_read_has_a_row_and_never_passes() {
    let deep = format!("good==1.0.0 ; {}os_name=='a'{}", "(".repeat(200_000), ")".repeat(200_000));
    for line in ["bad==${VERSION}", "-r https://files.example/more.txt", "--frobnicate", "bad==1.0.0 --hash=sha256:12", "bad 1.0.0", &deep]
    {
        let found = findings(&[("requirements.txt", &format!("good==1.0.0\n{line}\n"))]);
        assert_eq!(found, (3, vec!["not-read requirements.txt:2".to_owned()]), "{line:.40}");
    }
    let good = ("requirements.txt", "good==1.0.0");
    for (name, text, code, place) in [
        ("yarn.lock", "good@file:good:\n  version \"1.0.0\"\n<<<<<<< HEAD\n", 3, "yarn.lock:3"),
        (
            "package-lock.json",
            "{\"packages\": {\"node_modules/good\": {\"version\": \"1.0.0\"},\n\"node_modules/a\": 7}}",
            3,
            "package-lock.json:2",
        ),
        ("package-lock.json", r#"{"lockfileVersion": 99, "packages": {}}"#, 2, "package-lock.json"),
        ("uv.lock", "version = 2\n", 2, "uv.lock"),
        ("bom.json", r#"{"payloadType": "a", "payload": "e30="}"#, 2, "bom.json"),
        ("web/package.json", r#"{"dependencies": {"bad": "^1"}}"#, 3, "web/package.json:1"),
        ("Gemfile.lock", "GEM\n", 3, "Gemfile.lock:1"),
    ] {
        assert_eq!(findings(&[good, (name, text)]), (code, vec![format!("not-read {place}")]), "{text}");
    }
    let world = world();
    write(&world, &[("requirements.txt", "good==1.0.0\nbad==${VERSION}")]);
    assert_eq!(audit(&world, &["--report", "json=known.json"]).code, 3);
    for format in ["human", "json", "sarif", "junit", "markdown", "csv"] {
        let ran = audit(&world, &["--allow-unknown", "--min-age", "1d", "--baseline", "known.json", "--format", format]);
        assert!(ran.code == 3 && ran.stdout.contains("requirements.txt:2") && ran.stdout.contains("fills in a variable"), "{}", ran.stdout);
    }
    write(&world, &[("known.json", r#"{"schemaVersion": 2, "rows": []}"#)]);
    assert!(audit(&world, &["--baseline", "known.json"]).stderr.contains("its `schemaVersion` is 2"));
}

#[test]
fn what_installs_nothing_is_not_held_against_a_project() {
    let sums = "go.example/good v1.0.0 h1:AA=\ngo.example/bad v1.0.0/go.mod h1:AA=\n";
    let world = world();
    write(&world, &[("go.sum", sums), ("go.mod", "module a\nrequire go.example/bad v1.0.0\n")]);
    write(&world, &[("yarn.lock", "# yarn lockfile v1\n\"bad@file:./vendor/bad\":\n  version \"1.0.0\"\n")]);
    assert_eq!(audit(&world, &[]).code, 0);
    for (status, code) in [("install ok half-configured", 1), ("install ok unpacked", 1), ("deinstall ok config-files", 0)] {
        let stanza = |name: &str, status: &str| format!("Package: {name}\nStatus: {status}\nArchitecture: amd64\nVersion: 1:1.0.0-1\n\n");
        write(&world, &[("status", &(stanza("good", "install ok installed") + &stanza("bad", status)))]);
        assert_eq!(audit(&world, &["status"]).code, code, "{status}");
    }
}

#[test]
fn another_index_does_not_inherit_the_verdict_of_the_public_one() {
    for option in ["--index-url https://other.example/simple", "--extra-index-url=https://other.example/simple", "-f ./wheels"] {
        let found = findings(&[("requirements.txt", "good==1.0.0\n-r more.txt"), ("more.txt", option)]);
        assert_eq!(found, (3, vec!["other-host requirements.txt:1".to_owned()]), "{option}");
    }
    let (world, hash) = (world(), Digest::of(b"good-1.0.0-py3-none-any.whl"));
    let pipfile = json!({"_meta": {"sources": [{"url": "https://other.example/simple"}]}, "default": {"good": {"version": "==1.0.0"}}});
    let lock = npm(&json!({"name": "good", "version": "1.0.0", "resolved": "https://other.example/npm/good/-/good-1.0.0.tgz"}));
    let hashed = format!("-i https://other.example/simple\ngood==1.0.0 --hash={hash}");
    write(&world, &[("Pipfile.lock", &pipfile.to_string()), ("package-lock.json", &lock), ("hashed.txt", &hashed)]);
    for file in ["Pipfile.lock", "package-lock.json"] {
        assert_eq!([audit(&world, &[file]).code, audit(&world, &[file, "--mirror", "other.example"]).code], [3, 0], "{file}");
    }
    assert_eq!(audit(&world, &["hashed.txt"]).code, 0, "the digest decides");
    let mut own = world.command(&["audit", "--policy", "policy.toml", "--pack", "all.pack", "package-lock.json"]);
    let own = own.env("npm_config_registry", "https://other.example/npm/").env("PATH", std::env::var_os("PATH").expect("set"));
    assert_eq!(Ran::from(own.output().expect("runs")).code, 0, "this machine's own registry");
}

#[test]
fn a_folder_is_searched_at_any_depth_as_git_sees_it() {
    let (world, bad) = (world(), "bad==1.0.0");
    write(&world, &[("p/.gitignore", "build/\n"), ("p/build/requirements.txt", bad), ("p/node_modules/a/requirements.txt", bad)]);
    write(&world, &[("p/requirements.txt", "good==1.0.0"), ("p/requirements-dev.txt", "-r requirements.txt")]);
    assert_eq!(audit(&world, &["p"]).stdout.lines().nth_back(1), Some("1 of 1 package verified."));
    write(&world, &[("p/.ci/my app #1/requirements/test.txt", "\n\nbad==1.0.0")]);
    assert!(audit(&world, &["p"]).first().ends_with("(pypi, p/.ci/my app #1/requirements/test.txt:3)"));
    let sarif = audit(&world, &["p", "--format", "sarif"]).json();
    let place = json!({"artifactLocation": {"uri": "p/.ci/my%20app%20%231/requirements/test.txt"}, "region": {"startLine": 3}});
    assert_eq!(sarif["runs"][0]["results"][0]["locations"][0]["physicalLocation"], place);
    assert_eq!(sarif["runs"][0]["tool"]["driver"]["rules"][1]["properties"]["security-severity"], "8.5");
    assert_eq!(audit(&world, &["p", "--exclude", ".ci/"]).code, 0);
}

#[test]
fn a_lock_file_stands_only_for_the_manifests_whose_packages_it_has() {
    let lock = r#"{"lockfileVersion": 3, "packages": {"apps/web": {}, "node_modules/good": {"version": "1.0.0"}}}"#;
    let (good, other) = (r#"{"dependencies": {"good": "^1", "own": "workspace:*"}}"#, r#"{"devDependencies": {"goo": "^1"}}"#);
    let python = "[project]\ndependencies = [\"Good>=1\", \"colorama; os_name == 'nt'\"]";
    for (name, text, row) in [
        ("package.json", good, None),
        ("apps/web/package.json", good, None),
        ("package.json", other, Some("not-read")),
        ("tools/package.json", good, Some("not-read")),
        ("tools/package.json", r#"{"dependencies": {}}"#, None),
        ("pyproject.toml", python, None),
        ("svc/pyproject.toml", python, Some("not-read")),
        ("requirements.in", "bad", None),
        ("svc/requirements.in", "bad==1.0.0", Some("suspect")),
        ("requirements/prod/base.txt", "bad==1.0.0", Some("suspect")),
        ("constraints.txt", "bad==1.0.0", None),
        ("svc/my-constraints.txt", "bad==1.0.0", Some("suspect")),
    ] {
        let found = findings(&[
            ("package-lock.json", lock),
            ("requirements.txt", "good==1.0.0\n-c constraints.txt"),
            ("constraints.txt", ""),
            (name, text),
        ]);
        assert_eq!(found.1, Vec::from_iter(row.map(|state| format!("{state} {name}:1"))), "{name}: {text}");
    }
}

#[test]
fn reports_have_no_password_no_link_and_no_failure_that_was_allowed() {
    let world = world();
    let lines = "-i https://ci:s3cret@other.example/s3cret/\nold==1\ntool @ git+https://ci:s3cret@forge.example/t.git\n-r https://a.example/r?token=s3cret";
    write(&world, &[("requirements.txt", lines), ("bom.json", &bill(&json!({"name": "[all is well](https://link.example/)"})))]);
    for format in ["human", "json", "sarif", "junit", "markdown", "csv"] {
        let ran = audit(&world, &["--format", format]);
        assert!(ran.code == 3 && ran.stdout.contains("forge.example/t.git") && !(ran.stdout + &ran.stderr).contains("s3cret"), "{format}");
    }
    assert!(audit(&world, &["bom.json", "--format", "markdown"]).stdout.contains("| `[all is well](https://link.example/)` |"));
    let allowed = audit(&world, &["bom.json", "--allow-unknown", "--format", "junit"]);
    assert!(allowed.code == 0 && allowed.stdout.contains("failures=\"0\"") && !allowed.stdout.contains("<failure"), "{}", allowed.stdout);
}

#[test]
fn a_file_past_a_limit_is_refused_with_the_limit() {
    let world = world();
    std::fs::File::create(world.path("huge.json")).and_then(|file| file.set_len(1 << 40)).expect("a sparse file");
    let nested = format!("{{\"dependencies\": {}{{}}{}}}", "{\"a\": {\"version\": \"1\", \"dependencies\": ".repeat(100), "}}".repeat(100));
    write(&world, &[("Cargo.lock", &format!("[[package]]\na = {}", "[".repeat(1 << 20))), ("package-lock.json", &nested)]);
    write(&world, &[("many.txt", &format!("good==1.0.0\n{}", "?\n".repeat(quorate_lockfile::ENTRIES_MAX)))]);
    let markers: Vec<_> = (0..=2000).map(|number| format!("good==1.0.0; os_name == '{number}'\n")).collect();
    write(&world, &[("markers.txt", &markers.concat()), ("uv.lock", &format!("[[package]]\na = [{}]", "1,".repeat(600_000)))]);
    for file in ["markers.txt", "uv.lock", "huge.json", "Cargo.lock", "package-lock.json", "many.txt"] {
        let ran = audit(&world, &[file, "--allow-unknown"]);
        assert!(ran.code >= 2 && (ran.stdout + &ran.stderr).contains("at most"), "{file}");
    }
}

#[test]
fn the_registry_says_how_old_a_package_is_where_the_lock_does_not() {
    let world = world();
    let document =
        |name: &str, time: &str| (format!("/{name}"), reply(&json!({"name": name, "time": {"1.0.0": time}, "versions": {"1.0.0": {}}})));
    let registry = serve(BTreeMap::from([document("old", "2020-01-01T00:00:00Z"), document("young", "2099-01-01T00:00:00Z")]));
    let packages: BTreeMap<_, _> =
        ["old", "young", "gone"].map(|name| (format!("node_modules/{name}"), json!({"version": "1.0.0"}))).into();
    write(&world, &[("package-lock.json", &json!({"lockfileVersion": 3, "packages": packages}).to_string())]);
    let mut command = world.command(&["audit", "--policy", "policy.toml", "--pack", "all.pack", "--min-age", "14d"]);
    let command = command.env("npm_config_registry", registry).env("PATH", std::env::var_os("PATH").expect("set"));
    let said = Ran::from(command.output().expect("runs")).stdout;
    let ends = |name: &str, end: &str| said.split("\n\n").any(|entry| entry.starts_with(name) && entry.contains(end));
    assert!(ends("WARN  old 1.0.0", "; published 2020-01-01") && ends("FAIL  young 1.0.0", "too young, published 2099"), "{said}");
    assert!(ends("FAIL  gone 1.0.0", "nobody knows when"), "{said}");
}

#[test]
fn verify_of_a_lock_file_points_to_audit() {
    let network = crate::consumers::network(2);
    network.world.file("uv.lock", b"version = 1\n");
    let ran = network.ask(&["verify", "uv.lock"]);
    assert!(ran.code == 3 && ran.stderr.contains("run `quorate scan uv.lock`"), "{}", ran.stderr);
}

#[test]
fn a_go_workspace_counts_with_its_replacements_sums_and_members() {
    let module = ("web/go.mod", "module a\ngo 1.22\nrequire go.example/good v1.0.0\n");
    let with = |lines: &str| findings(&[module, ("go.work", &format!("go 1.22\nuse (\n\t./web\n)\n{lines}"))]);
    assert_eq!(with("replace go.example/other => ./other\n"), (0, Vec::new()));
    assert_eq!(with("replace go.example/good => go.example/bad v1.0.0\n"), (1, vec!["suspect go.work:5".to_owned()]));
    assert_eq!(with("replace go.example/good\nreplace go.example/other => ./other\n"), (3, vec!["not-read go.work:5".to_owned()]));
    let sums = "go.example/bad v1.0.0 h1:AA=\n";
    assert_eq!(findings(&[module, ("go.work.sum", sums)]), (1, vec!["suspect go.work.sum:1".to_owned()]));

    let world = world();
    write(&world, &[module, ("web/go.sum", sums), ("work/go.work", "go 1.22\nuse ../web\n")]);
    for path in ["work", "work/go.work"] {
        let ran = audit(&world, &[path]);
        assert!(ran.code == 1 && ran.stdout.contains("web/go.sum"), "{path}: {}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn only_lists_and_advisories_judge_the_release_of_go() {
    let world = world();
    let affected = json!({"package": {"ecosystem": "Go", "name": "stdlib"}, "versions": ["1.23.6", "1.24.0-rc.1", "1.20.0"]});
    write(&world, &[("osv.json", &json!({"id": "GO-2099-1", "affected": [affected]}).to_string())]);
    let ask_for = |lines: &str| write(&world, &[("go.mod", &format!("module a\n{lines}\nrequire go.example/good v1.0.0\n"))]);
    for (lines, listed, audited) in [
        ("go 1.22\ntoolchain go1.23.6", 1, 0),
        ("go 1.23.6\ntoolchain default", 1, 0),
        ("go 1.22\ntoolchain go1.24rc1-custom", 1, 0),
        ("go 1.23.6\ntoolchain go1.23.7", 0, 0),
        ("go 1.20", 0, 0),
        ("toolchain newest", 3, 3),
    ] {
        ask_for(lines);
        assert_eq!((world.run(&["audit", "--against", "osv.json"]).code, audit(&world, &[]).code), (listed, audited), "{lines}");
    }

    ask_for("go 1.23.6");
    assert_eq!(world.run(&["audit", "--entries"]).json().as_array().expect("entries").len(), 1);
    let network = crate::network::Network::new(Vec::new(), &world.policy());
    crate::consumers::advise_in_policy(&network, "pkg:golang/toolchain@v1.23.6");
    let ran = network.ask(&["audit", &world.path("go.mod")]);
    assert!(ran.code == 1 && ran.stdout.contains("TEAM-9"), "{}{}", ran.stdout, ran.stderr);
}

#[test]
fn a_log_of_maven_without_its_end_is_not_read() {
    let begin = "[INFO] Scanning for projects...\n";
    let list = "[INFO] The following files have been resolved:\n[INFO]    org.example:good:jar:1.0.0:compile\n";
    let end = "[INFO] BUILD SUCCESS\n";
    let world = world();
    for (parts, code) in [(&[begin, list, end][..], 0), (&[list], 0), (&[begin, list], 3), (&[begin, list, begin, list, end], 3)] {
        write(&world, &[("list.txt", &parts.concat())]);
        assert_eq!(audit(&world, &["list.txt"]).code, code, "{parts:?}");
    }
}
