//! Which files and packages a target installs.
#![expect(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests, which start programs of their own choice")]

use std::path::Path;
use std::process::Command;

use quorate_lockfile::project::Item;
use quorate_lockfile::target::{Machine, Names, Platform, Python, Wish};
use quorate_lockfile::{Entry, Target, read};
use quorate_proto::Digest;

const FILES: [&str; 26] = [
    "a-1.0.tar.gz",
    "a-1.0-py2-none-any.whl",
    "a-1.0-py2.py3-none-any.whl",
    "a-1.0-1-py3-none-any.whl",
    "a-1.0-py311-none-any.whl",
    "a-1.0-py3-none-manylinux1_x86_64.whl",
    "a-1.0-cp38-abi3-manylinux_2_17_x86_64.manylinux2014_x86_64.whl",
    "a-1.0-cp310-abi3-manylinux2010_x86_64.whl",
    "a-1.0-cp311-cp311-manylinux1_x86_64.whl",
    "a-1.0-cp311-cp311-manylinux2014_x86_64.whl",
    "a-1.0-cp311-cp311-manylinux_2_28_x86_64.whl",
    "a-1.0-cp311-cp311-manylinux_2_98_x86_64.whl",
    "a-1.0-cp311-cp311-manylinux2014_aarch64.whl",
    "a-1.0-cp311-cp311-musllinux_1_2_x86_64.whl",
    "a-1.0-cp312-cp312-manylinux2014_x86_64.whl",
    "a-1.0-cp313-cp313t-manylinux2014_x86_64.whl",
    "a-1.0-pp310-pypy310_pp73-manylinux2014_x86_64.whl",
    "a-1.0-cp312-cp312-macosx_10_9_universal2.whl",
    "a-1.0-cp312-cp312-macosx_10_13_x86_64.whl",
    "a-1.0-cp312-cp312-macosx_11_0_arm64.whl",
    "a-1.0-cp312-cp312-macosx_14_0_arm64.whl",
    "a-1.0-cp312-cp312-macosx_15_0_arm64.whl",
    "a-1.0-cp39-abi3-macosx_11_0_arm64.whl",
    "a-1.0-cp312-cp312-win_amd64.whl",
    "a-1.0-cp312-cp312-win32.whl",
    "a-1.0-cp39-abi3-win_amd64.whl",
];

/// Prints the files of a page in the order in which pip prefers them.
const PIP: &str = r#"
import sys
from pip._internal.commands import create_command
from pip._internal.cli.cmdoptions import make_target_python
command = create_command("download")
options, _ = command.parse_args(["--isolated", "--no-index", "--find-links", *sys.argv[1:]])
finder = command._build_package_finder(options, command._build_session(options), make_target_python(options))
found = finder.make_candidate_evaluator("a").get_applicable_candidates(finder.find_all_candidates("a"))
print(*(one.link.filename for one in reversed(found)))
"#;

fn target(platform: &str, python: &str) -> Target {
    Target::new(vec![platform.parse().unwrap()], vec![Python::of_version(python).unwrap()])
}

fn digest(name: &str) -> Digest {
    Digest::of(name.as_bytes())
}

fn names(files: &[&str]) -> Names {
    files.iter().map(|name| (digest(name), (*name).to_owned())).collect()
}

fn entries(file_name: &str, text: &str) -> Vec<Entry> {
    read(file_name, text.as_bytes()).unwrap().entries
}

fn hashed(files: &[&str]) -> String {
    files.iter().fold("a==1.0".to_owned(), |line, name| line + " --hash=" + &digest(name).to_string())
}

fn installed(target: &Target, entry: &Entry, known: &[&str]) -> Vec<&'static str> {
    let choice = target.choose(entry, &names(known));
    assert_eq!(choice.installed.len() + choice.apart.len(), entry.sha256().len());
    FILES.into_iter().filter(|name| choice.installed.contains(&digest(name))).collect()
}

fn found(wish: Wish<'_>, entries: Vec<Entry>) -> Target {
    let run = |program: &str, argument: &str| Command::new(program).arg(argument).output();
    let machine = Machine { run: &run, open: &|_: &Path| Err(std::io::ErrorKind::NotFound.into()) };
    let items: Vec<_> = entries.into_iter().map(|entry| Item { file: String::new(), entry }).collect();
    Target::find(wish, &items, machine, &mut Vec::new()).unwrap()
}

#[test]
#[cfg_attr(windows, ignore = "needs pip on Unix")]
fn files_are_preferred_in_the_order_of_pip() {
    let folder = tempfile::tempdir().unwrap();
    for name in FILES {
        std::fs::write(folder.path().join(name), "").unwrap();
    }
    let mut targets = vec![(found(Wish { platforms: &[], python: None }, entries("requirements.txt", "a==1.0")), Vec::new())];
    for (platform, python) in [
        ("manylinux2014_x86_64", "3.12"),
        ("manylinux2014_x86_64", "3.9"),
        ("musllinux_1_2_x86_64", "3.11"),
        ("macosx_14_0_arm64", "3.12"),
        ("macosx_12_0_x86_64", "3.12"),
        ("win_amd64", "3.12"),
        ("win32", "3.12"),
    ] {
        targets.push((target(platform, python), vec!["--platform", platform, "--python-version", python]));
    }
    for (target, options) in targets {
        let pip = Command::new("python3").args(["-c", PIP]).arg(folder.path()).args(&options).output().unwrap();
        assert!(pip.status.success(), "{}", String::from_utf8_lossy(&pip.stderr));
        let order = String::from_utf8(pip.stdout).unwrap();
        let mut left = FILES.to_vec();
        for best in order.split_whitespace() {
            assert_eq!(installed(&target, &entries("requirements.txt", &hashed(&left))[0], &left), [best], "{options:?}");
            left.retain(|name| *name != best);
        }
        // The source distribution is the last resort. If nothing fits, all files are judged.
        assert!(!left.contains(&FILES[0]), "{order}");
        assert_eq!(installed(&target, &entries("requirements.txt", &hashed(&left))[0], &left), left, "{options:?}");
    }
}

#[test]
fn a_file_that_might_be_installed_counts() {
    let (linux, [source, pure, windows]) = (target("linux", "3.12"), [FILES[0], FILES[2], FILES[23]]);
    let (all, line) = ([source, pure, windows], hashed(&[source, pure, windows]));
    let entry = |text: &str| entries("requirements.txt", text).remove(0);
    assert_eq!(installed(&linux, &entry(&line), &all), [pure]);
    assert_eq!(installed(&linux, &entry(&line), &[source, pure]), [pure, windows], "a hash without a name");
    assert_eq!(installed(&linux, &entry(&format!("--no-binary b,A\n{line}")), &all), [source, pure]);
    assert_eq!(installed(&Target::default(), &entry(&line), &all), all);
    assert_eq!(linux.choose(&entry(&format!("{line} --hash=sha512:{}", "0".repeat(128))), &names(&all)).unhashed, 1);
    assert_eq!(installed(&target("linux", "3.13t"), &entry(&hashed(&FILES)), &FILES), [FILES[15]]);

    // The lock file calls the pure wheel one for Windows, and the registry does not.
    let file = |name: &str, of: &str| format!("{{file = \"{name}\", hash = \"{}\"}}", digest(of));
    let lock = format!("[[package]]\nname = \"a\"\nversion = \"1.0\"\nfiles = [{}, {}]\n", file(source, source), file(windows, pure));
    assert_eq!(installed(&linux, &entries("poetry.lock", &lock)[0], &[]), [source]);
    assert_eq!(installed(&linux, &entries("poetry.lock", &lock)[0], &all), [source, pure]);
}

/// The packages that Linux with Python 3.12 leaves out.
fn left_out(file_name: &str, text: &str) -> String {
    let (linux, entries) = (target("linux-x86_64", "3.12"), entries(file_name, text));
    assert!(entries.iter().all(|entry| !Target::default().choose(entry, &Names::new()).is_left_out));
    entries.into_iter().filter(|entry| linux.choose(entry, &Names::new()).is_left_out).filter_map(|entry| entry.name).collect()
}

#[test]
fn markers_leave_out_a_package_only_if_they_cannot_hold() {
    let requirements = "a==1 ; sys_platform == 'win32'\nb==1 ; python_version < '3.12'\nc==1 ; python_full_version >= '3.12.7'\n\
        d==1 ; extra == 'x'\ne==1 ; os_name == 'nt' or platform_release > '5'\nf==1 ; os_name == 'nt'\nf==1\n\
        g==1 ; os_name == 'nt' or python_version == 'three'\nh==1 ; 'arm' in platform_machine\n";
    assert_eq!(left_out("requirements.txt", requirements), "abh");
    let poetry = |name: &str, markers: &str| {
        format!("[[package]]\nname = '{name}'\nversion = '1'\ngroups = ['main', 'test']\nmarkers = {markers}\n")
    };
    let windows = "\"os_name == 'nt'\"";
    let lock = poetry("a", windows)
        + &poetry("b", &format!("{{main = {windows}}}"))
        + &poetry("c", &format!("{{main = {windows}, test = {windows}}}"));
    assert_eq!(left_out("poetry.lock", &lock), "ac");
    let uv = r#"version = 1
[[package]]
name = "app"
source = { virtual = "." }
dependencies = [{ name = "a", marker = "sys_platform == 'win32'" }, { name = "d", version = "1.0", marker = "python_full_version < '3.12'" }]
[package.dev-dependencies]
test = [{ name = "C" }]
[[package]]
name = "a"
version = "1"
source = { registry = "https://registry.example/simple" }
dependencies = [{ name = "b" }, { name = "c" }]
"#;
    let plain =
        |name: &str| format!("[[package]]\nname = '{name}'\nversion = '1'\nsource = {{ registry = 'https://registry.example/simple' }}\n");
    assert_eq!(left_out("uv.lock", &(uv.to_owned() + &["b", "c", "d", "e"].map(plain).concat())), "abd");
}

#[test]
fn optional_npm_packages_of_other_machines_are_left_out() {
    let npm = r#"{"packages": {
        "node_modules/a": {"version": "1.0.0", "optional": true, "os": ["darwin"]},
        "node_modules/b": {"version": "1.0.0", "optional": true, "os": ["linux"], "cpu": ["x64"], "libc": ["musl"]},
        "node_modules/c": {"version": "1.0.0", "optional": true, "os": "linux", "cpu": ["x64"], "libc": ["glibc"]},
        "node_modules/d": {"version": "1.0.0", "optional": true, "os": ["!win32"]},
        "node_modules/e": {"version": "1.0.0", "optional": true, "os": ["!linux"]},
        "node_modules/f": {"version": "1.0.0", "os": ["darwin"]}}}"#;
    assert_eq!(left_out("package-lock.json", npm), "abe");
    let pnpm = "lockfileVersion: '9.0'\npackages:\n  a@1.0.0:\n    resolution: {}\n    cpu: [arm64]\n  b@1.0.0:\n    resolution: {}\n    cpu: [arm64]\n\
        snapshots:\n  a@1.0.0:\n    optional: true\n  b@1.0.0: {}\n";
    assert_eq!(left_out("pnpm-lock.yaml", pnpm), "a");
    let berry =
        |name: &str, conditions: &str| format!("\"{name}@npm:1\":\n  resolution: \"{name}@npm:1.0.0\"\n  conditions: {conditions}\n");
    let yarn = "__metadata:\n  version: 8\n".to_owned() + &berry("a", "os=linux & cpu=arm64") + &berry("b", "(os=darwin | os=linux)");
    assert_eq!(left_out("yarn.lock", &yarn), "a");
    let bun =
        r#"{"lockfileVersion": 1, "packages": {"a": ["a@1.0.0", "", {"os": "win32"}, ""], "b": ["b@1.0.0", "", {"bin": {"b": "b"}}, ""]}}"#;
    assert_eq!(left_out("bun.lock", bun), "a");
}

#[test]
fn a_project_that_forbids_the_python_of_this_machine_gets_those_that_it_allows() {
    let lock =
        "version = 1\nrequires-python = '==3.8.*'\n[[package]]\nname = 'a'\nversion = '1'\nsource = { registry = 'https://r.example' }\n";
    let name = |python| found(Wish { platforms: &["windows".parse().unwrap()], python }, entries("uv.lock", lock)).name().unwrap();
    assert_eq!([name(None), name(Some("3.13.1"))], ["windows-x86_64, Python 3.8", "windows-x86_64, Python 3.13"]);
}

#[test]
fn platforms_in_the_words_of_other_tools() {
    for (text, expected) in [
        ("Linux/AMD64", "linux-x86_64"),
        ("x86_64-unknown-linux-musl", "linux-x86_64-musl"),
        ("aarch64-manylinux_2_28", "linux-aarch64-glibc-2.28"),
        ("aarch64-apple-darwin", "macos-arm64"),
        ("macos-14.5-x64", "macos-14.0-x86_64"),
        ("win32-x64", "windows-x86_64"),
    ] {
        let platform: Platform = text.parse().unwrap();
        assert_eq!((platform.to_string().as_str(), expected.parse()), (expected, Ok(platform)));
    }
    for text in ["", "beos", "linux-windows", "linux-x64-arm64", "manylinux_2_65535_x86_64"] {
        assert!(text.parse::<Platform>().is_err(), "{text}");
    }
}
