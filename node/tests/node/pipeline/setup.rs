//! From nothing to a vote that a coordinator has counted: one command on each side, as people type them.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use quorate_proto::Digest;
pub(crate) use quorate_tests::PATIENCE;
use quorate_tests::free_port;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

use super::index::{Answer, Index};
use super::release::{COPY, SDIST, WHEEL, packed, repository, sdist, wheel, wheel_files};

/// A machine of its own: a home folder, and an index that pip uses there.
pub(crate) struct Machine {
    folder: tempfile::TempDir,
    index: Index,
}

/// What a command has said. It has ended, or was ended after its first vote.
#[derive(Debug)]
pub(crate) struct Said {
    pub(crate) code: Option<i32>,
    pub(crate) out: String,
    pub(crate) err: String,
}

impl Machine {
    pub(crate) async fn new() -> Self {
        let wheel = wheel("print('demo')\n");
        let index = Index::serve(vec![(WHEEL, Answer::Bytes(wheel.clone())), (SDIST, Answer::Bytes(sdist(COPY, &wheel)))]).await;
        let machine = Self { folder: tempfile::tempdir().unwrap(), index };
        repository(&machine.path("demo"), COPY, &wheel);
        machine
    }

    /// A machine whose index has these files, and whose repositories are in `folder`.
    pub(crate) fn with(folder: tempfile::TempDir, index: Index) -> Self {
        Self { folder, index }
    }

    /// The option of `setup` that leads to the package's repository.
    pub(crate) fn mirror(&self) -> String {
        format!("--git-mirror=https://github.com/={}", self.path("{name}").display())
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(crate) fn command(&self, program: &str) -> Command {
        let node = Path::new(env!("CARGO_BIN_EXE_quorate-node"));
        let program =
            if program == "quorate-node" { node.to_owned() } else { quorate_tests::programs::program(node.parent().unwrap(), program) };
        let mut command = Command::new(program);
        command.env("HOME", self.folder.path()).env("PIP_INDEX_URL", self.index.url()).env_remove("SUDO_USER").env_remove("RUST_LOG");
        command.env("QUORATE_GIT_DIRECT", "never").env("QUORATE_OSV", "off").env_remove("XDG_CONFIG_HOME").env_remove("XDG_DATA_HOME");
        command.current_dir(self.folder.path()).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        command
    }

    pub(crate) async fn run(&self, program: &str, words: &str) -> Said {
        let ended = self.command(program).args(words.split(' ')).output().await.unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        Said { code: ended.status.code(), out: text(ended.stdout), err: text(ended.stderr) }
    }

    /// Sets up a node in the foreground, and stops it after the first line of its messages that begins with `begin`.
    async fn stop_after(&self, begin: &str, words: &str) -> Said {
        let mut child = self.command("quorate-node").args(words.split(' ')).spawn().unwrap();
        let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
        let mut err = String::new();
        while let Some(line) = tokio::time::timeout(PATIENCE, lines.next_line()).await.expect("a message").unwrap() {
            err += &line;
            if line.starts_with(begin) {
                terminate(&child);
            }
        }
        let ended = child.wait_with_output().await.unwrap();
        Said { code: ended.status.code(), out: String::from_utf8(ended.stdout).unwrap(), err }
    }

    /// Sets up the node `name`, and stops it after its first vote.
    async fn vote(&self, name: &str, words: &str) -> Said {
        let words = format!("setup --yes --dir {name} --first pkg:pypi/demo@1.0 {words}");
        let mut child = self.command("quorate-node").args(words.trim_end().split(' ')).arg(self.mirror()).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut out = String::new();
        while let Some(line) = tokio::time::timeout(PATIENCE, lines.next_line()).await.expect("a vote").unwrap() {
            out += &line;
            if line.starts_with("first vote: ") {
                terminate(&child);
            }
        }
        let ended = child.wait_with_output().await.unwrap();
        Said { code: ended.status.code(), out, err: String::from_utf8(ended.stderr).unwrap() }
    }

    /// The bytes of all keys and settings of a node.
    fn files(&self, name: &str) -> Vec<Vec<u8>> {
        let files = ["node.toml", "policy.toml", "operator/alpha.key", "data/node.key", "data/certificate.json"];
        files.map(|file| std::fs::read(self.path(name).join(file)).unwrap()).into()
    }

    /// Starts a coordinator without operators. Returns it with its address.
    async fn coordinator(&self) -> (Child, String) {
        self.coordinator_under(|policy| policy).await
    }

    /// As [`Self::coordinator`], with changes to its policy.
    pub(crate) async fn coordinator_under(&self, change: impl FnOnce(String) -> String) -> (Child, String) {
        let port = free_port();
        let address = format!("http://127.0.0.1:{port}");
        let options = format!("setup --address {address} --listen 127.0.0.1:{port} --config c/coordinator.toml --no-start");
        let made = self.run("quorate-coordinator", &options).await;
        assert_eq!(made.code, Some(0), "{made:?}");
        // Several tests may run at the same time, and the usual ports of the mesh are there once. The ports must be fixed, because
        // nodes keep the address of the coordinator when a test restarts it.
        let [tcp, udp] = [free_port(), free_port()];
        let config = std::fs::read_to_string(self.path("c/coordinator.toml")).unwrap();
        let config = config
            .replace("0.0.0.0", "127.0.0.1")
            .replace("/tcp/4001", &format!("/tcp/{tcp}"))
            .replace("/udp/4001", &format!("/udp/{udp}"));
        std::fs::write(self.path("c/coordinator.toml"), config).unwrap();
        let policy = std::fs::read_to_string(self.path("c/data/policy.toml")).unwrap();
        std::fs::write(self.path("c/data/policy.toml"), change(policy)).unwrap();
        let log = std::fs::File::create(self.path("coordinator.log")).unwrap();
        let running = self.command("quorate-coordinator").args(["run", "--config", "c/coordinator.toml"]).stderr(log).spawn().unwrap();
        let began = std::time::Instant::now();
        while tokio::net::TcpStream::connect(("127.0.0.1", port)).await.is_err() {
            assert!(began.elapsed().as_secs() < 120, "the coordinator does not listen: see coordinator.log");
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        }
        (running, address)
    }

    pub(crate) async fn invitation(&self) -> String {
        let invited = self.run("quorate-coordinator", "invite --config c/coordinator.toml").await;
        invited.out.trim_end().strip_prefix("quorate-node setup ").expect("a command").to_owned()
    }
}

pub(crate) fn terminate(child: &Child) {
    let id = rustix::process::Pid::from_raw(child.id().unwrap().cast_signed()).unwrap();
    rustix::process::kill_process(id, rustix::process::Signal::TERM).unwrap();
}

#[tokio::test]
async fn an_invited_operator_casts_a_vote_with_one_command_and_the_coordinator_counts_it() {
    let machine = Machine::new().await;
    let (_coordinator, address) = machine.coordinator().await;
    let join = machine.invitation().await;
    let said = machine.vote("n", &format!("--name alpha {join}")).await;
    assert!(said.out.contains("identical") && said.out.contains("demo-1.0-py3-none-any.whl"), "{said:?}");
    assert_eq!(said.code, Some(0), "{said:?}");
    assert!(!said.err.contains("quorate1:"), "a secret is repeated: {said:?}");
    let made = machine.files("n");

    // The same command again goes on with the same node, and the vote stands.
    let again = machine.vote("n", &format!("--name alpha {join}")).await;
    assert_eq!((again.code, &again.out, machine.files("n")), (Some(0), &said.out, made), "{again:?}");
    let verdict = format!("{address}/api/v1/artifacts/{}/verdict", Digest::of(&wheel("print('demo')\n")));
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let counted = async {
        loop {
            if let Ok(answer) = client.get(&verdict).send().await
                && let Ok(verdict) = answer.json::<Value>().await
                && verdict["state"] == "reproduced"
            {
                return;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(PATIENCE, counted).await.expect("a verdict");

    // Somebody else finds the invitation used, and is left with nothing.
    let late = machine.run("quorate-node", &format!("setup --yes --dir late --name bravo {join}")).await;
    assert_eq!((late.code, late.err.contains("used already")), (Some(2), true), "{late:?}");
    assert!(!machine.path("late/node.toml").exists() && !machine.path("late/operator/bravo.key").exists());
}

#[tokio::test]
async fn a_new_node_clones_unless_that_is_switched_off_and_then_doctor_says_so() {
    let machine = Machine::new().await;
    machine.run("quorate-node", "setup --yes --dir n --name alpha --no-start").await;
    let doctor = async |variable: &str| {
        let mut command = machine.command("quorate-node");
        let ended = command.args(["doctor", "--config", "n/node.toml"]).env("QUORATE_GIT_DIRECT", variable).output().await.unwrap();
        String::from_utf8(ended.stdout).unwrap().lines().find(|line| line.contains("git cloning")).unwrap().to_owned()
    };
    assert!(doctor("").await.starts_with("ok "));
    assert!(doctor("never").await.ends_with("to switch it on, unset QUORATE_GIT_DIRECT"));
    let older = std::fs::read_to_string(machine.path("n/node.toml")).unwrap().replace("[source]\ngit_direct = \"clone\"\n", "");
    std::fs::write(machine.path("n/node.toml"), older).unwrap();
    assert!(doctor("clone").await.ends_with("set `source.git_direct = \"clone\"`"));
}

#[tokio::test]
async fn doctor_names_each_registry_or_what_to_do_for_it() {
    let machine = Machine::new().await;
    std::fs::create_dir(machine.path("bin")).unwrap();
    std::fs::write(machine.path("bin/cargo"), "#!/bin/sh\necho cargo 1.65.0\n").unwrap();
    std::fs::set_permissions(machine.path("bin/cargo"), Permissions::from_mode(0o755)).unwrap();
    let settings = "data_dir = \".\"\n[node]\nkey = \"k\"\ncertificate = \"c\"\npolicy = \"p\"\n[registry]\n\
        pypi.index_url = \"https://registry.example/simple\"\ndeb.mirror_url = \"https://registry.example/debian\"\n";
    std::fs::write(machine.path("node.toml"), settings).unwrap();
    let mut doctor = machine.command("quorate-node");
    doctor.args(["doctor", "--config", "node.toml"]).env_clear().env("PATH", machine.path("bin")).env("HOME", machine.path(""));
    let said = String::from_utf8(doctor.output().await.unwrap().stdout).unwrap();
    for line in [
        "ok       Python index  https://registry.example/simple",
        "warning  npm registry  no address is known: install npm, or set `registry.npm.index_url`",
        "warning  cargo index   no address is known: install cargo 1.68 or later",
        "ok       Debian mirror https://registry.example/debian",
        "warning  Go proxy      no address is known: install Go",
        "warning  Maven mirror  no address is known: install Maven, or set `registry.maven.index_url`",
    ] {
        assert!(said.contains(line), "{line}: {said}");
    }
}

#[tokio::test]
async fn rebuild_asks_the_forge_unless_a_flag_the_environment_or_a_mirror_forbids_it() {
    // A second index stands in for a forge that has no repositories.
    let elsewhere = Index::serve(Vec::new()).await;
    let forge = url::Url::parse(&elsewhere.url()).unwrap().origin().ascii_serialization();
    let files = wheel_files("demo", "1.0", "").into_iter().map(|(name, text)| (name, text.replace("https://github.com", &forge)));
    let index = Index::serve(vec![(WHEEL, Answer::Bytes(packed(files.collect())))]).await;
    let machine = Machine { folder: tempfile::tempdir().unwrap(), index };
    let row = serde_json::json!([{ "ecosystem": "pypi", "name": "demo", "version": "1.0", "artifact": WHEEL, "mirrorEnds": "2001-01-01T00:00:00Z" }]);
    std::fs::write(machine.path("list.json"), row.to_string()).unwrap();
    let (one, known) = ("pkg:pypi/demo@1.0", format!("--git-forge={forge}"));
    let mirror = format!("--git-mirror={forge}/={}", machine.path("{name}").display());
    for (options, variable, reason) in [
        (format!("{one} {known}"), "", "has failed with status 404"),
        (format!("{one} {known} --no-git-direct"), "", "no-mirror"),
        (format!("{one} {known} --git-direct"), "never", "no-mirror"),
        (one.to_owned(), "", "unlisted-host"),
        (format!("{one} {mirror} --git-mirror-ends=2001-01-01"), "", "mirror-ends"),
        (format!("--list=list.json --out=out.json {mirror}"), "", "mirror-ends"),
    ] {
        let mut command = machine.command("quorate-node");
        command.args(["rebuild", "--no-debian", "--cache-dir"]).arg(machine.path("cache")).args(options.split(' '));
        let ended = command.env("QUORATE_GIT_DIRECT", variable).output().await.unwrap();
        let said = [ended.stdout, ended.stderr, std::fs::read(machine.path("out.json")).unwrap_or_default()].concat();
        let said = String::from_utf8(said).unwrap();
        assert!(ended.status.code() == Some(3) && said.contains(reason), "{options}: {}: {said}", ended.status);
    }
}

#[tokio::test]
async fn a_node_of_ones_own_says_what_to_hand_on_and_its_certificate_is_renewed() {
    let machine = Machine::new().await;
    let said = machine.run("quorate-node", "setup --yes --dir n --name alpha --no-start --watch pkg:pypi/demo").await;
    assert_eq!(said.code, Some(0), "{said:?}");
    assert!(said.out.starts_with("[[operator]]\nname = \"alpha\"\nkey = \"ed25519:"), "{said:?}");
    let made = machine.files("n");
    let checked = machine.run("quorate-node", "operator renew --config n/node.toml --check").await;
    assert_eq!((checked.code, checked.out.starts_with("the certificate ends at ")), (Some(0), true), "{checked:?}");

    let (key, out) = ("n/data/node.key", "n/data/certificate.json");
    machine.run("quorate-node", &format!("operator certify --root n/operator/alpha.key --node-key {key} --out {out} --days 3")).await;
    let checked = machine.run("quorate-node", "operator renew --config n/node.toml --check").await;
    assert_eq!((checked.code, checked.out.contains("ends in less than two weeks")), (Some(1), true), "{checked:?}");
    // In the folder itself, the path has no parent.
    let renew =
        || machine.command("quorate-node").args(["operator", "renew", "--config", "node.toml"]).current_dir(machine.path("n")).output();
    let set_mode = |mode| std::fs::set_permissions(machine.path("n/operator/alpha.key"), Permissions::from_mode(mode)).unwrap();
    set_mode(0o644);
    let refused = String::from_utf8(renew().await.unwrap().stderr).unwrap();
    assert!(refused.contains("chmod 600"), "{refused}");
    set_mode(0o600);
    let renewed = renew().await.unwrap();
    assert_eq!(renewed.status.code(), Some(0), "{renewed:?}");
    assert_eq!(machine.run("quorate-node", "operator renew --config n/node.toml --check").await.code, Some(0));
    assert_eq!(machine.files("n")[..4], made[..4], "only the certificate is new");

    // The root key has moved to a place that stays offline.
    std::fs::rename(machine.path("n/operator/alpha.key"), machine.path("offline.key")).unwrap();
    let refused = machine.run("quorate-node", "operator renew --config n/node.toml").await;
    assert_eq!((refused.code, refused.err.contains("pass --root FILE")), (Some(2), true), "{refused:?}");
    assert_eq!(machine.run("quorate-node", "operator renew --config n/node.toml --root offline.key").await.code, Some(0));
}

#[tokio::test]
async fn a_node_of_ones_own_joins_a_network_later_and_keeps_its_keys() {
    let machine = Machine::new().await;
    let (_coordinator, _) = machine.coordinator().await;
    let join = machine.invitation().await;
    machine.run("quorate-node", "setup --yes --dir n --name alpha --no-start").await;
    let made = machine.files("n");
    let setup = format!("setup --yes --dir n --no-start {join}");

    let cut = machine.run("quorate-node", setup.rsplit_once(',').unwrap().0).await;
    assert_eq!((cut.code, cut.err.contains("not a valid invitation"), cut.err.contains("quorate1:")), (Some(2), true, false), "{cut:?}");
    for (file, advice) in [("node.toml", "move this file and `policy.toml` away"), ("policy.toml", "move it away first")] {
        let refused = machine.run("quorate-node", &setup).await;
        assert_eq!((refused.code, refused.err.contains(advice)), (Some(2), true), "{refused:?}");
        std::fs::rename(machine.path("n").join(file), machine.path(file)).unwrap();
    }
    // The root key stays offline, and no other one may be enrolled in its place.
    std::fs::rename(machine.path("n/operator/alpha.key"), machine.path("offline.key")).unwrap();
    let refused = machine.run("quorate-node", &format!("{setup} --name alpha")).await;
    assert_eq!((refused.code, refused.err.contains("put it there")), (Some(2), true), "{refused:?}");
    std::fs::rename(machine.path("offline.key"), machine.path("n/operator/alpha.key")).unwrap();

    let joined = machine.run("quorate-node", &setup).await;
    assert_eq!((joined.code, joined.err.contains("joined http://")), (Some(0), true), "{joined:?}");
    assert!(
        joined.err.contains("may not have this node follow a whole registry") && joined.err.contains("--allow-registries"),
        "{joined:?}"
    );
    assert!(std::fs::read_to_string(machine.path("n/node.toml")).unwrap().contains("\nnetwork_registries = []\n"));
    for (list, advice) in [("npm,PyPI", "write `network_registries = [\"pypi\", \"npm\"]`"), ("gem", "`gem` is not a known registry")] {
        let refused = machine.run("quorate-node", &format!("{setup} --allow-registries {list}")).await;
        assert_eq!((refused.code, refused.err.contains(advice)), (Some(2), true), "{refused:?}");
    }
    assert_eq!(machine.files("n")[2..], made[2..], "keys and certificate stay");
    assert!(std::fs::read_to_string(machine.path("n/policy.toml")).unwrap().contains("[log]"));
}

#[tokio::test]
async fn setup_stores_the_address_of_npms_feed_and_warns_about_maven() {
    let machine = Machine::new().await;
    let setup = "setup --yes --dir n --name alpha --no-start --allow-registries maven --npm-feed";
    let refused = machine.run("quorate-node", &format!("{setup} registry.example")).await;
    assert_eq!((refused.code, machine.path("n").exists()), (Some(2), false), "{refused:?}");
    let made = machine.run("quorate-node", &format!("{setup} http://127.0.0.1:9/db")).await;
    assert_eq!((made.code, made.err.contains("warning: Maven Central")), (Some(0), true), "{made:?}");
    let config = quorate_node::config::Config::load(&machine.path("n/node.toml")).unwrap();
    assert_eq!(config.watch.npm.changes_url.as_deref(), Some("http://127.0.0.1:9/db"));
    assert_eq!(machine.run("quorate-node", &format!("{setup} http://127.0.0.1:9/db")).await.code, Some(0));
    let other = machine.run("quorate-node", &format!("{setup} http://127.0.0.1:9/other")).await;
    assert_eq!((other.code, other.err.contains("write `changes_url = \"http://127.0.0.1:9/other\"`")), (Some(2), true), "{other:?}");
}

#[tokio::test]
async fn a_node_in_the_foreground_goes_on_without_a_first_vote_and_after_a_change_of_its_key() {
    let machine = Machine::new().await;
    machine.run("quorate-node", &format!("setup --yes --dir n --name alpha --no-start {}", machine.mirror())).await;
    std::fs::rename(machine.path("n/data/node.key"), machine.path("n/data/node.key.old")).unwrap();
    machine.run("quorate-node", "key init --dir n/data").await;
    assert_eq!(machine.run("quorate-node", "operator renew --config n/node.toml").await.code, Some(0));

    let said = machine.stop_after("error: ", "setup --yes --dir n --first pkg:pypi/demo").await;
    assert_eq!((said.code, said.err.contains("version")), (Some(0), true), "{said:?}");
    let said = machine.vote("n", "").await;
    assert_eq!((said.code, said.out.contains("identical")), (Some(0), true), "{said:?}");
}
