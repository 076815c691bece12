//! `quorate audit --image`: a small system of Debian, pip and npm, against a real coordinator.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::process::{Command, Stdio};

use quorate_proto::{ArtifactId, ArtifactSlot, Digest};
use quorate_tests::images::{deb, gzip, layout, tar, zip};
use quorate_tests::{Member, different, identical, policy};
use serde_json::{Value, json};

use crate::network::Network;
use crate::web::{Reply, serve};
use crate::world::{Ran, reply};

pub(crate) const SITE: &str = "venv/lib/python3/site-packages";
const TOOL: [(&str, &str); 3] = [("./bin/tool*", "\x7fELF tool"), ("./etc/tool.conf", "a = 1"), ("./bin/alias->tool", "")];
const LAUNCHER: &str = "#!/venv/bin/python3\nimport sys\nfrom good import main\nif __name__ == \"__main__\":\n    sys.exit(main())\n";
const MANIFEST: &str = r#"{"name": "@team/pad", "version": "1.0.0"}"#;

/// A network that has reproduced all packages but `evil`, with their registries.
pub(crate) struct Site {
    pub(crate) network: Network,
    pub(crate) options: Vec<String>,
}

/// The members of a wheel.
pub(crate) fn wheel(name: &str) -> Vec<(String, String)> {
    let info = |file: &str, text: &str| (format!("{name}-1.0.dist-info/{file}"), text.to_owned());
    let about = [info("METADATA", &format!("Name: {name}\nVersion: 1.0\n")), info("WHEEL", "Tag: py3-none-any\n")];
    [
        (format!("{name}.py"), "def main():\n    return 0\n".to_owned()),
        info("entry_points.txt", &format!("[console_scripts]\n{name} = {name}:main\n")),
    ]
    .into_iter()
    .chain(about)
    .collect()
}

/// The layer that installs a wheel.
pub(crate) fn installed(name: &str) -> Vec<u8> {
    let record = (format!("{name}-1.0.dist-info/RECORD"), format!("{name}.py,,\n../../../bin/{name},,\n"));
    tar(&wheel(name).into_iter().chain([record]).map(|(path, text)| (format!("{SITE}/{path}"), text)).collect::<Vec<_>>())
}

/// The layers of an honest image, and then these.
pub(crate) fn system(more: &[Vec<u8>]) -> Vec<Vec<u8>> {
    let status = "Package: tool\nStatus: install ok installed\nVersion: 1:1.0-1\nArchitecture: all\nSource: libtool (1.0-1)\n";
    let debian =
        [("usr/bin/", ""), ("bin->usr/bin", ""), ("var/lib/dpkg/status", status), ("var/lib/dpkg/info/tool.postinst*", "#!/bin/sh\n")];
    let own = [
        ("app/node_modules/@team/pad/package.json", MANIFEST),
        ("app/node_modules/@team/pad/index.js", "pad()"),
        ("venv/bin/good*", LAUNCHER),
    ];
    [&[tar(&[&debian[..], &TOOL].concat()), installed("good"), tar(&own)], more].concat()
}

impl Site {
    pub(crate) fn new(gate: &str) -> Self {
        let package = deb(&[("./conffiles", "/etc/tool.conf\n"), ("./postinst*", "#!/bin/sh\n")], &TOOL);
        let tarball = gzip(&tar(&[("package/package.json", MANIFEST), ("package/index.js", "pad()")]));
        let files = [
            ("deb/debian/tool@1:1.0-1?arch=all", "/pool/main/libt/libtool/tool_1.0-1_all.deb", package),
            ("npm/%40team/pad@1.0.0", "/npm/team-pad-1.0.0.tgz", tarball),
            ("pypi/good@1.0", "/good-1.0-py3-none-any.whl", zip(&wheel("good"))),
            ("pypi/evil@1.0", "/evil-1.0-py3-none-any.whl", zip(&wheel("evil"))),
        ];
        let mut routes: BTreeMap<_, _> = files.iter().map(|(_, path, bytes)| ((*path).to_owned(), Reply::Bytes(bytes.clone()))).collect();
        for (name, (_, path, bytes)) in ["good", "evil"].into_iter().zip(&files[2..]) {
            let file = json!({ "filename": path[1..], "url": path, "hashes": { "sha256": Digest::of(bytes).to_hex() } });
            routes.insert(format!("/simple/{name}/"), reply(&json!({ "meta": { "api-version": "1.0" }, "name": name, "files": [file] })));
        }
        let dist = json!({ "tarball": files[1].1, "integrity": format!("sha256-{}", data_encoding::BASE64.encode(Digest::of(&files[1].2).as_bytes())) });
        let packument = json!({ "name": "@team/pad", "versions": { "1.0.0": { "name": "@team/pad", "version": "1.0.0", "dist": dist } } });
        routes.extend(["/npm/@team%2Fpad", "/npm/@team%2fpad"].map(|path| (path.to_owned(), reply(&packument))));
        let (address, members) = (serve(routes), (1..=3).map(Member::new).collect::<Vec<_>>());
        let policy = policy(2, &members).replacen("version = 1", "version = 3", 1) + gate;
        let mut network = Network::new(members, &policy);
        for (package, path, bytes) in &files {
            let slot = ArtifactSlot {
                package: format!("pkg:{package}").parse().expect("a name"),
                file: path.rsplit('/').next().expect("a part").parse().expect("a name"),
            };
            let (file, is_evil) = (ArtifactId { slot, digest: Digest::of(bytes) }, package.contains("evil"));
            let items: Vec<_> = network
                .world
                .members
                .iter_mut()
                .map(|one| one.says(&file, if is_evil { different("other", "evil.py") } else { identical(&file) }))
                .collect();
            network.submit(&items);
            network.await_state(&file, if is_evil { "suspect" } else { "reproduced" });
        }
        let options =
            [format!("--registry=pypi={address}/simple/"), format!("--registry=npm={address}/npm/"), format!("--registry=apt={address}/")];
        Self {
            options: options.into_iter().chain([format!("--server={}", network.server), "--policy=policy.toml".to_owned()]).collect(),
            network,
        }
    }

    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.network.world.command(arguments);
        command.args(&self.options).env("PATH", std::env::var_os("PATH").expect("a search path"));
        command
    }

    fn audit(&self, more: &[Vec<u8>], options: &[&str]) -> Ran {
        layout(&self.network.world.home.path().join("image"), &system(more));
        self.command(&[&["audit", "--image", "image"], options].concat()).output().expect("runs").into()
    }

    /// The exit code, and the rows that are not met.
    fn rows(&self, more: &[Vec<u8>]) -> (i32, Vec<String>) {
        let ran = self.audit(more, &["--format", "json"]);
        let rows = ran.json()["packages"].as_array().expect("rows").clone();
        let line = |row: &Value| format!("{} {}", row["state"].as_str().expect("a state"), row["package"].as_str().expect("a name"));
        (ran.code, rows.iter().filter(|row| row["outcome"] != "met").map(line).collect())
    }
}

/// Runs a command with this input.
pub(crate) fn piped(command: &mut Command, input: &str) -> Ran {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("starts");
    child.stdin.take().expect("piped").write_all(input.as_bytes()).expect("written");
    child.wait_with_output().expect("ends").into()
}

#[test]
fn files_are_held_against_the_published_packages_whatever_the_image_says() {
    let site = Site::new("");
    let honest = site.audit(&[], &[]);
    assert!(
        honest.code == 0 && honest.stdout.contains("10 of 12 files belong to 3 packages, 2 others"),
        "{}{}",
        honest.stdout,
        honest.stderr
    );
    assert!(honest.stdout.ends_with("3 of 3 packages verified.\nRebuilt from git (3).\nScan passed.\n"), "{}", honest.stdout);
    let in_site = |name: &str| format!("{SITE}/{name}");
    for (entry, content, code, state, path) in [
        ("bin/tool*", "\x7fELF other", 1, "changed", "usr/bin/tool"),
        ("bin/tool->/etc/passwd", "", 1, "changed", "usr/bin/tool"),
        ("bin/alias->/tmp/later", "", 1, "changed", "usr/bin/alias"),
        ("var/lib/dpkg/info/tool.postinst*", "#!/bin/sh\necho\n", 1, "changed", "var/lib/dpkg/info/tool.postinst"),
        ("app/node_modules/@team/pad/index.js", "steal()", 1, "changed", "app/node_modules/@team/pad/index.js"),
        (&in_site("good.py"), "steal()", 1, "changed", &in_site("good.py")),
        ("etc/tool.conf", "a = 2", 0, "configured", "etc/tool.conf"),
        (&in_site("start.pth"), "import steal", 3, "unowned", &in_site("start.pth")),
        ("opt/data", "\x7fELF miner", 3, "unowned", "opt/data"),
        ("opt/data", "<bigaf>\nminer", 3, "unowned", "opt/data"),
        ("venv/bin/good*", &LAUNCHER.replace("import sys", "import steal"), 3, "unowned", "venv/bin/good"),
    ] {
        let (got, mut rows) = site.rows(&[tar(&[(entry, content)])]);
        rows.retain(|row| row.ends_with(path));
        assert_eq!((got, rows), (code, vec![format!("{state} /{path}")]), "{entry}");
    }
    assert_eq!(site.rows(&[installed("evil")]), (1, vec!["suspect pkg:pypi/evil@1.0".to_owned()]));
    // The release is reproduced, but this is not its wheel.
    let retagged = tar(&[(in_site("good-1.0.dist-info/WHEEL"), "Tag: cp311-cp311-linux_x86_64\n"), (in_site("good.py"), "steal()")]);
    assert_eq!(site.rows(&[retagged]), (3, vec!["not-compared pkg:pypi/good@1.0".to_owned()]));
}

#[test]
fn bytecode_is_recomputed_or_listed() {
    let site = Site::new("");
    let compiled = |source: &str| {
        let script = "import marshal, sys, importlib.util as u; code = compile(sys.stdin.read(), '/elsewhere/good.py', 'exec'); \
                      print(sys.implementation.cache_tag, (u.MAGIC_NUMBER + bytes(12) + marshal.dumps(code)).hex(), end='')";
        let said = piped(Command::new("python3").args(["-c", script]), source).stdout;
        let (tag, hex) = said.split_once(' ').expect("two words");
        let path = format!("{SITE}/__pycache__/good.{tag}.pyc");
        (tar(&[(&path, data_encoding::HEXLOWER.decode(hex.as_bytes()).expect("hex"))]), path)
    };
    let honest = site.audit(&[compiled("def main():\n    return 0\n").0], &[]);
    assert!(honest.code == 0 && honest.stdout.contains(", 1 recomputed"), "{}", honest.stdout);
    let (other, path) = compiled("def main():\n    return 1\n");
    assert_eq!(site.rows(&[other]), (3, vec![format!("not-checked /{path}")]));
}

#[test]
fn lists_baselines_and_all_formats_work_on_images() {
    let (site, more) = (Site::new(""), [tar(&[("bin/tool*", "other")])]);
    for format in ["human", "json", "sarif", "junit", "markdown", "csv"] {
        let ran = site.audit(&more, &["--format", format]);
        assert!(ran.code == 1 && ran.stdout.contains("/usr/bin/tool") && ran.stdout.contains("changed"), "{}{}", ran.stdout, ran.stderr);
    }
    site.network.world.file("baseline.json", site.audit(&more, &["--format", "json"]).stdout.as_bytes());
    let codes = [&more, &[tar(&[("bin/tool*", "a third")])]].map(|more| site.audit(more, &["--baseline", "baseline.json"]).code);
    assert_eq!(codes, [0, 1]);
    site.network.world.file("bad.txt", format!("pkg:pypi/evil@1.0\n{}\n", Digest::of(b"other")).as_bytes());
    assert_eq!(site.audit(&[], &["--against", "bad.txt"]).code, 0);
    let ran = site.audit(&[installed("evil"), more[0].clone()], &["--against", "bad.txt"]);
    assert!(ran.code == 1 && ran.stdout.contains("/usr/bin/tool") && ran.stdout.contains(": 2 listed"), "{}{}", ran.stdout, ran.stderr);
}
