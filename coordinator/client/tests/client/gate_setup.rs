//! `quorate gate setup`, `doctor` and `run`. Only the files matter here: `tests/gate/run` installs packages with real clients.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use crate::web::{Reply, serve};
use crate::world::{Ran, World};

/// Settings as people have them: with remarks, passwords, Windows line ends, and without a last line end.
const OWN: [(&str, &str); 6] = [
    (".npmrc", "; ours\r\nregistry=https://u:secret@a.example/\r\n@own:registry=https://b.example/\r\n"),
    (
        ".config/pip/pip.conf",
        "[global]\ntimeout = 60 # slow\n\n\n[install]\nextra-index-url =\n  https://u:secret@b.example/simple\nindex-url = https://a.example/simple",
    ),
    (".config/uv/uv.toml", "[[index]]\nurl = \"https://u:secret@b.example/simple\" # ours\n"),
    (".cargo/config.toml", "[build] # ours\njobs = 2\n"),
    (".config/go/env", "GOFLAGS=-mod=mod\nGOPROXY=https://a.example,direct"),
    (".m2/settings.xml", "<settings>\n  <!-- ours -->\n  <servers/>\n</settings>"),
];

/// A home folder with these files, and something that answers in place of a gate.
fn home() -> (World, String) {
    let world = World::new();
    for (name, text) in OWN {
        fs::create_dir_all(Path::new(&world.path(name)).parent().expect("a folder")).expect("made");
        world.file(name, text.as_bytes());
    }
    (world, serving(&json!({ "@own": ["https://b.example/"], "pypi-extra": ["https://b.example/simple/"] })))
}

/// The address of something that answers as a gate with these private registries does.
fn serving(private: &Value) -> String {
    serve([("/registries".to_owned(), Reply::Bytes(private.to_string().into_bytes()))].into()) + "/"
}

/// All files below a folder, with their content. npm writes logs to one of its own.
fn files(folder: &Path) -> BTreeMap<PathBuf, String> {
    let mut all = BTreeMap::new();
    for entry in folder.read_dir().expect("a folder").flatten().filter(|entry| entry.file_name() != ".npm" && entry.file_name() != ".cache")
    {
        if entry.file_type().expect("a type").is_dir() {
            all.extend(files(&entry.path()));
        } else {
            all.insert(entry.path(), fs::read_to_string(entry.path()).expect("text"));
        }
    }
    all
}

#[test]
fn undoing_gives_every_file_back() {
    let (world, gate) = home();
    let before = files(world.home.path());
    let clients = ["pip", "uv", "poetry", "pdm", "npm", "pnpm", "yarn", "cargo", "go", "maven"];
    let setup = |options: &[&str]| world.run(&[&["gate", "setup"], &clients[..], options].concat());

    let shown = setup(&["--address", &gate]);
    assert!(shown.code == 0 && shown.stderr.contains("nothing was changed"), "{}", shown.stderr);
    assert!(shown.stdout.contains("  - registry=https://a.example/") && !shown.stdout.contains("secret"), "{}", shown.stdout);
    assert_eq!(files(world.home.path()), before);

    let written = setup(&["--address", &gate, "--yes"]);
    assert_eq!((written.code, written.stdout), (0, shown.stdout), "{}", written.stderr);
    for (name, _) in OWN {
        let text = fs::read_to_string(world.path(name)).expect("read");
        assert!(text.contains(&gate) && !text.contains("b.example"), "{name}: {text}");
    }
    assert!(setup(&["--address", &gate, "--yes"]).stderr.contains("nothing was changed"));
    // Another address replaces the first one, and does not count as the user's own.
    assert_eq!(setup(&["--address", &serve(BTreeMap::new()), "--yes"]).code, 0);

    // `all` also means clients that are not installed any more.
    assert_eq!(world.run(&["gate", "setup", "all", "--undo", "--yes"]).code, 0);
    assert_eq!(files(world.home.path()), before);
}

#[test]
fn private_registries_stay_unless_the_gate_serves_them() {
    let (world, _) = home();
    for private in [json!({}), json!({ "@own": ["https://c.example/"], "pypi-extra": ["https://c.example/simple/"] })] {
        let ran = world.run(&["gate", "setup", "pip", "uv", "npm", "--address", &serving(&private), "--yes"]);
        assert!(ran.code == 0 && ran.stderr.matches("go past the gate").count() == 3, "{}", ran.stderr);
        assert!(ran.stderr.contains("https://b.example/simple") && !ran.stderr.contains("secret"), "{}", ran.stderr);
        for (name, line) in [
            (".npmrc", "@own:registry=https://b.example/\r\n"),
            (".config/pip/pip.conf", "extra-index-url =\n  https://u:secret@b.example/simple\n"),
            (".config/uv/uv.toml", "url = \"https://u:secret@b.example/simple\""),
        ] {
            let text = fs::read_to_string(world.path(name)).expect("read");
            assert!(text.contains(line) && text.contains("http://127.0.0.1:"), "{name}: {text}");
        }
    }
}

#[test]
fn a_removed_line_comes_back_although_the_next_one_was_changed() {
    let (world, gate) = home();
    let own = "@own:registry=https://b.example/\n//b.example/:_authToken=old\n";
    world.file(".npmrc", own.as_bytes());
    assert_eq!(world.run(&["gate", "setup", "npm", "--address", &gate, "--yes"]).code, 0);
    let renewed = |text: &str| text.replace("old", "new");
    world.file(".npmrc", renewed(&fs::read_to_string(world.path(".npmrc")).expect("read")).as_bytes());
    // A second call in between does not count the gate's lines as the user's own.
    assert_eq!(world.run(&["gate", "setup", "npm", "--address", &serving(&json!({})), "--yes"]).code, 0);
    assert_eq!(world.run(&["gate", "setup", "npm", "--undo", "--yes"]).code, 0);
    assert_eq!(fs::read_to_string(world.path(".npmrc")).expect("read"), renewed(own));
}

#[test]
fn a_second_setup_keeps_what_the_first_one_remembers() {
    let (world, gate) = home();
    let (path, before) = (".config/go/env", fs::read_to_string(world.path(".config/go/env")).expect("read"));
    assert_eq!(world.run(&["gate", "setup", "go", "--address", &gate, "--yes"]).code, 0);
    let led = fs::read_to_string(world.path(path)).expect("read");
    world.file(path, led.replace("/go", "/go,direct").as_bytes());
    for options in [&["--address", &serving(&json!({}))][..], &["--undo"]] {
        let ran = world.run(&[&["gate", "setup", "go", "--yes"], options].concat());
        assert!(ran.stderr.contains("was changed since"), "{}", ran.stderr);
    }
    world.file(path, led.as_bytes());
    assert_eq!(world.run(&["gate", "setup", "go", "--undo", "--yes"]).code, 0);
    assert_eq!(fs::read_to_string(world.path(path)).expect("read"), before);
}

/// The command, for which apt's settings are in the home folder.
fn with_apt(world: &World, arguments: &[&str]) -> Command {
    fs::create_dir_all(world.path("apt/apt.conf.d")).expect("made");
    let config = world.file("apt.conf", format!("Dir::Etc \"{}\";\n", world.path("apt")).as_bytes());
    let mut command = world.command(arguments);
    command.env("APT_CONFIG", config);
    command
}

#[test]
fn apt_asks_over_tls_again_although_its_lists_were_changed() {
    let (world, gate) = home();
    let run = |arguments: &[&str]| -> Ran { with_apt(&world, arguments).output().expect("runs").into() };
    fs::create_dir(world.path("apt")).expect("made");
    let list = "deb https://me:secret@own.example/x bookworm main\ndeb http://other.example/ ./\n";
    world.file("apt/sources.list", list.as_bytes());
    let ran = run(&["gate", "setup", "apt", "--address", &gate, "--yes"]);
    let led = fs::read_to_string(world.path("apt/sources.list")).expect("read");
    assert!(ran.code == 0 && led.contains("http://me:secret@own.example/x bookworm"), "{led} {}", ran.stderr);
    // Others upgrade, name another folder, or write a new list.
    world.file("apt/sources.list", led.replace("bookworm", "trixie").as_bytes());
    fs::create_dir(world.path("apt/sources.list.d")).expect("made");
    world.file("apt/sources.list.d/new.list", b"deb http://me:secret@own.example/y trixie main\n");
    let undone = run(&["gate", "setup", "apt", "--undo", "--yes"]);
    assert_eq!(undone.code, 0, "{}", undone.stderr);
    assert_eq!(fs::read_to_string(world.path("apt/sources.list")).expect("read"), list.replace("bookworm", "trixie"));
    let new = fs::read_to_string(world.path("apt/sources.list.d/new.list")).expect("read");
    assert_eq!(new, "deb https://me:secret@own.example/y trixie main\n");
    assert!(!Path::new(&world.path("apt/apt.conf.d/zz-quorate-gate")).exists());
}

#[test]
fn undo_says_that_apts_settings_need_root() {
    let world = World::new();
    let mut command = with_apt(&world, &["gate", "setup", "all", "--undo", "--yes"]);
    world.file("apt/apt.conf.d/zz-quorate-gate", b"Acquire::http::Proxy \"http://127.0.0.1:8620/\";\n");
    fs::set_permissions(world.path("apt/apt.conf.d"), Permissions::from_mode(0o555)).expect("set");
    if fs::metadata(world.home.path()).expect("a folder").uid() == 0 {
        // root can write everywhere.
        command.uid(65534);
    }
    let ran: Ran = command.output().expect("runs").into();
    assert!(ran.code == 0 && ran.stderr.contains("run `sudo quorate gate setup apt --undo`"), "{}", ran.stderr);
}

#[test]
fn lines_that_were_changed_since_are_left_to_the_user() {
    let (world, gate) = home();
    let undo = || world.run(&["gate", "setup", "go", "--undo", "--yes"]);
    assert_eq!(world.run(&["gate", "setup", "go", "--address", &gate, "--yes"]).code, 0);
    world.file(".config/go/env", format!("GOPROXY={gate}go,direct\n").as_bytes());
    assert!(undo().stderr.contains("was changed since: remove the address of the gate there yourself"));
    world.file(".config/go/env", b"GOFLAGS=\n");
    assert!(undo().stderr.contains("nothing was changed"));
    assert!(!Path::new(&world.path(".config/quorate/gate/setup.json")).exists());
}

#[test]
fn doctor_finds_what_goes_past_the_gate() {
    let (world, gate) = home();
    fs::create_dir(world.path("project")).expect("made");
    let lock = "# yarn lockfile v1\n\na@1:\n  version \"1.0.0\"\n  resolved \"https://a.example/a/-/a-1.0.0.tgz#00\"\n";
    world.file("project/yarn.lock", lock.as_bytes());
    world.file("project/go.mod", b"module a\n");
    assert_eq!(world.run(&["gate", "setup", "go", "yarn", "--address", &gate, "--yes"]).code, 0);
    fs::create_dir_all(world.path("machine/pip")).expect("made");
    world.file("machine/pip/pip.conf", b"[global]\nextra-index-url = https://a.example/simple\n");
    let doctor = |proxy: &str| -> Ran {
        let mut command = world.command(&["gate", "doctor", "--format", "json"]);
        command.env("XDG_CONFIG_DIRS", world.path("machine"));
        command.current_dir(world.path("project")).env("GOPROXY", proxy).output().expect("runs").into()
    };
    let places = |ran: &Ran| -> Vec<String> {
        let report = ran.json();
        let findings = report["findings"].as_array().expect("a list").iter();
        findings.map(|finding| finding["place"].as_str().expect("text").replace(&world.path(""), "~/")).collect()
    };

    let found = doctor("direct");
    assert_eq!(
        (found.code, places(&found)),
        (
            1,
            ["yarn.lock:5", "~/.config/pip/pip.conf:7", "~/machine/pip/pip.conf:2", "~/.config/uv/uv.toml:2", "~/.npmrc:2", "GOPROXY"]
                .map(str::to_owned)
                .into()
        )
    );
    let first = &found.json()["findings"][0];
    assert_eq!((&first["client"], &first["problem"]), (&json!("yarn"), &json!("Yarn gets packages from a.example, past the gate")));

    assert_eq!(world.run(&["gate", "setup", "pip", "uv", "npm", "--address", &gate, "--yes"]).code, 0);
    world.file("project/yarn.lock", lock.replace("https://a.example/", &gate).as_bytes());
    let rest = doctor(&format!("{gate}go"));
    assert_eq!((rest.code, places(&rest)), (1, vec!["~/machine/pip/pip.conf:2".to_owned()]), "`setup` changes the user's files only");
    world.file("machine/pip/pip.conf", b"");
    assert_eq!(doctor(&format!("{gate}go")).code, 0);
}

#[test]
fn run_leads_one_command_to_the_gate_and_changes_no_file() {
    let (world, gate) = home();
    let before = files(world.home.path());
    let script = "echo $npm_config_registry; cat $CARGO_HOME/config.toml; echo more > $CARGO_HOME/../kept; exit 7";
    world.file("kept", b"");
    let ran = world.run(&["gate", "run", "--address", &gate, "--", "sh", "-c", script]);
    assert_eq!(ran.code, 7, "{}", ran.stderr);
    assert!(ran.stdout.starts_with(&format!("{gate}npm/\n[build] # ours\n")), "{}", ran.stdout);
    assert!(ran.stdout.contains(&format!("registry = \"sparse+{gate}cargo/\"")), "{}", ran.stdout);
    assert_eq!(fs::read_to_string(world.path("kept")).expect("text"), "more\n", "everything else is the real one");
    fs::remove_file(world.path("kept")).expect("removed");
    assert_eq!(files(world.home.path()), before);
}

#[test]
fn run_leads_npm_through_a_shell_to_the_gate() {
    let (world, gate) = home();
    // Some shells drop variables with a name such as `npm_config_@own:registry`.
    let script = "stat -c %a $(dirname $npm_config_userconfig); cat \"$npm_config_userconfig\"";
    let run = |gate: &str| world.run(&["gate", "run", "--address", gate, "--", "sh", "-c", script]);
    let ran = run(&gate);
    assert!(ran.stdout.starts_with("700\n; ours") && !ran.stdout.contains("b.example"), "{} {}", ran.stdout, ran.stderr);
    assert!(ran.stdout.contains(&format!("@own:registry={gate}npm/")), "{}", ran.stdout);
    let past = run(&serving(&json!({})));
    assert!(past.stdout.contains("b.example/\n") && past.stderr.contains("go past the gate"), "{}", past.stderr);
}

#[test]
fn run_says_at_once_if_there_is_no_gate() {
    let port = quorate_tests::free_port();
    let ran = World::new().run(&["gate", "run", "--address", &format!("http://127.0.0.1:{port}/"), "--", "echo", "no"]);
    assert_eq!((ran.code, &*ran.stdout), (2, ""));
    assert!(ran.stderr.contains("start it with `quorate gate`"), "{}", ran.stderr);
}
