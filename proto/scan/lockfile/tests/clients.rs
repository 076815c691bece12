//! Varies ordinary files by a seed, and holds our reading of each against that of the client which installs from it.
#![expect(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests, which give files to other programs")]

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use proptest::prelude::RngExt as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use quorate_lockfile::project::{self, Project};
use serde_json::{Value, json};

/// Packages as `NAME VERSION`.
type Packages = BTreeSet<String>;

/// Prints the packages of each requirements file in the arguments, as pip's own parser reads them.
const PIP: &str = "
import json, sys
from pip._internal.req.constructors import install_req_from_parsed_requirement as install
from pip._internal.req.req_file import parse_requirements
from pip._vendor.packaging.utils import canonicalize_name
for path in sys.argv[1:]:
    required = [install(line) for line in parse_requirements(path, None) if not line.constraint]
    print(json.dumps([f'{canonicalize_name(one.name)} {next(iter(one.specifier)).version}' for one in required]))
";

struct Dice(TestRng);

impl Dice {
    fn new(seed: u8) -> Self {
        Self(TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]))
    }

    fn pick<'t>(&mut self, choices: &[&'t str]) -> &'t str {
        choices[self.0.random_range(0..choices.len())]
    }

    /// Replaces each `{a¦b}` of a pattern by one of its choices.
    fn fill(&mut self, pattern: &str) -> String {
        let mut pieces = pattern.split('{');
        let first = pieces.next().unwrap().to_owned();
        pieces
            .map(|piece| piece.split_once('}').unwrap())
            .fold(first, |text, (choices, rest)| text + self.pick(&choices.split('¦').collect::<Vec<_>>()) + rest)
    }
}

fn ours(path: &Path) -> Packages {
    let open = |path: &Path| std::fs::read(path);
    let project = Project::of(project::open(&[path.to_owned()], &open).unwrap(), &open).unwrap();
    assert_eq!(project.unread(), [""; 0], "{}", std::fs::read_to_string(path).unwrap());
    let shown = |purl: quorate_proto::Purl| {
        let name = [purl.namespace(), purl.name().to_owned()].join("/");
        format!("{} {}", name.trim_start_matches("debian").trim_start_matches('/'), purl.version().unwrap())
    };
    project.items.into_iter().map(|item| shown(item.entry.purl.unwrap())).collect()
}

fn output(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[track_caller]
fn agree(path: &Path, theirs: &Packages) {
    assert!(!theirs.is_empty());
    assert_eq!(&ours(path), theirs, "{}", std::fs::read_to_string(path).unwrap());
}

#[test]
#[cfg_attr(windows, ignore = "needs pip on Unix")]
fn requirements_are_read_as_pip_reads_them() {
    let folder = tempfile::tempdir().unwrap();
    let paths = (0..100).map(|seed| {
        let mut dice = Dice::new(seed);
        let mut lines = |prefix: &str| {
            let line = "{¦ ¦\t}{NAME¦My_NAME¦my.NAME}{¦¦[a]¦[a, b]¦ [a,b]}{==¦ == ¦===¦==\\\n}{1.0¦2.0.0¦1!3.1rc1¦4.0+cpu}\
                {¦¦; os_name != 'a b'¦ ;python_version>=\"3\"}{¦¦ --hash=sha256:HEX¦ \\\n  --hash sha256:HEX \\\n\t--hash=sha256:HEX}\
                {¦¦ # a==1¦\t#why¦\u{a0}# c}{\n¦\n¦\r\n¦\r¦\x0c¦\u{2028}¦\n\n# no==1\n¦\n--pre\n¦\n --no-binary :all:\n¦\n#\x0b}";
            (0..6).map(|at| dice.fill(line).replace("NAME", &format!("{prefix}{at}")).replace("HEX", &"ab".repeat(32))).collect::<String>()
        };
        let texts = ["a", "b", "c"].map(&mut lines);
        let include = |dice: &mut Dice, name: &str| {
            dice.fill(&format!(
                "{{-r ¦-r¦--requirement=¦--requirem ¦--pre -r ¦-c ¦-r\t}}{{{seed}{name}¦\"{seed}{name}\"¦./{seed}{name}}}\n"
            ))
        };
        let ends = [include(&mut dice, "c") + &include(&mut dice, "b"), include(&mut dice, "c"), String::new()];
        for ((name, text), end) in ["a", "b", "c"].iter().zip(texts).zip(ends) {
            std::fs::write(folder.path().join(format!("{seed}{name}")), text + &end).unwrap();
        }
        folder.path().join(format!("{seed}a"))
    });
    let paths: Vec<_> = paths.collect();
    let theirs = output(Command::new("python3").args(["-X", "utf8", "-c", PIP]).args(&paths));
    assert_eq!(theirs.lines().count(), paths.len());
    paths.iter().zip(theirs.lines()).for_each(|(path, theirs)| agree(path, &serde_json::from_str(theirs).unwrap()));
}

#[test]
#[cfg_attr(windows, ignore = "needs Go on Unix")]
fn a_module_is_read_as_go_reads_it() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("go.mod");
    for mut dice in (0..40).map(Dice::new) {
        let one = "{go.example/NAME¦\"go.example/NAME\"}{ ¦\t¦  }{v1.0.0¦\"v0.2.0\"¦v2.0.0+incompatible}{¦ // indirect¦// (}{\n¦\r\n}";
        let forms = [
            format!("require {one}"),
            format!("require{{¦ ¦\t}}({{¦ // a}}\n{{¦\t¦\n// require a v1\n}}{one}{{¦ }})\n{{¦require ()\n¦require()\n}}"),
            format!("require {one}exclude(\ngo.example/other v1.0.0\n)\n"),
        ];
        let mut directive = |at: u8| {
            let form = dice.pick(&forms.each_ref().map(String::as_str));
            dice.fill(form).replace("NAME", &format!("m{at}"))
        };
        std::fs::write(&path, format!("module go.example/app\n\ngo 1.19\n{}", (0..5).map(&mut directive).collect::<String>())).unwrap();
        let mut go = Command::new("go");
        let theirs: Value = serde_json::from_str(&output(go.args(["mod", "edit", "-json"]).arg(&path).current_dir(&folder))).unwrap();
        let shown = |one: &Value| format!("{} {}", one["Path"], one["Version"]).replace('"', "");
        agree(&path, &theirs["Require"].as_array().unwrap().iter().map(shown).collect());
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs dpkg")]
fn a_status_file_is_read_as_dpkg_reads_it() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("status");
    for mut dice in (0..40).map(Dice::new) {
        let stanza = "{Package: ¦package:¦PACKAGE:\t}pNAME{¦ }\n{Status¦status}: {install¦hold¦deinstall} ok \
            {installed¦installed¦unpacked¦half-configured¦half-installed¦config-files}\nMaintainer: a\nArchitecture: all\n\
            Description: a\n{¦ Package: other\n .\n Version: 9\n}{Version: ¦version:}{1.0-1¦2:1.0~rc1-1+b2}{¦ }\n{\n¦\n\n}";
        let stanzas: String = (0..6).map(|at| dice.fill(stanza).replace("NAME", &at.to_string())).collect();
        std::fs::write(&path, format!("Package: first\nStatus: install ok installed\nVersion: 1\n\n{stanzas}")).unwrap();
        let mut query = Command::new("dpkg-query");
        let theirs = output(query.arg("--admindir").arg(folder.path()).args(["-W", "-f", "${Package} ${Version}:${db:Status-Status}\n"]));
        let on_disk = theirs.lines().filter_map(|line| line.rsplit_once(':')).filter(|(_, state)| *state != "config-files");
        agree(&path, &on_disk.map(|(package, _)| package.to_owned()).collect());
    }
}

#[test]
#[cfg_attr(windows, ignore = "needs npm on Unix")]
fn a_lock_file_is_read_as_npm_reads_it() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("package-lock.json");
    for (seed, mut dice) in (0..6).map(|seed| (seed, Dice::new(seed))) {
        let (mut packages, mut wanted, mut above) = (json!({}), json!({}), String::new());
        for at in 0..25 {
            let [name, installed] = ["{p¦@s/p¦Old}", "{NAME¦NAME¦alias}"].map(|pattern| dice.fill(pattern));
            let (installed, name) = (format!("{}{at}", installed.replace("NAME", &name)), format!("{name}{at}"));
            let version = dice.pick(&["1.0.0", "2.0.0-rc.1", "0.0.3"]);
            let mut entry = json!({"version": version, dice.pick(&["dev", "optional", "peer", "hasInstallScript"]): true});
            if installed != name || dice.pick(&["named", ""]) == "named" {
                entry["name"] = json!(name);
            }
            if dice.pick(&["resolved", ""]) == "resolved" {
                entry["resolved"] = json!(format!("https://registry.example/{name}/-/{}-{version}.tgz", name.rsplit('/').next().unwrap()));
            }
            let range = json!(format!("npm:{name}@{version}"));
            if above.is_empty() || dice.pick(&["top", ""]) == "top" {
                (wanted[&installed], above) = (range, format!("node_modules/{installed}"));
            } else {
                packages[&above]["dependencies"] = json!({&installed: range});
                above = format!("{above}/node_modules/{installed}");
            }
            packages[&above] = entry;
        }
        packages[""] = json!({"name": "app", "dependencies": wanted});
        std::fs::write(folder.path().join("package.json"), packages[""].to_string()).unwrap();
        let lock = json!({"name": "app", "lockfileVersion": 2 + seed % 2, "packages": packages});
        let text = if seed < 3 { format!("\u{feff}{lock:#}").replace('\n', "\r\n") } else { lock.to_string().replace("s/p", "s\\/p") };
        std::fs::write(&path, text).unwrap();
        let theirs = output(
            Command::new("npm").args(["ls", "--all", "--package-lock-only", "--parseable", "--long", "--offline"]).current_dir(&folder),
        );
        let release = |line: &str| {
            line.split(':').skip(1).find(|part| !part.ends_with("@npm")).unwrap().rsplit_once('@').map(|(a, b)| format!("{a} {b}"))
        };
        agree(&path, &theirs.lines().skip(1).filter_map(release).collect());
    }
}
