//! A network that follows all six registries whole, after commands alone: no node's file is edited, and no node restarts.

mod registries;

use quorate_engine::archive::debian::{KEYRING, SUITES};

use self::registries::Registries;
use super::*;

const NODES: [&str; 2] = ["alpha", "bravo"];

/// Runs `quorate-node` on a machine whose package clients use the registries. Its apt has no archive, as on Ubuntu, and the
/// archive's key stands in for Debian's.
fn on_machine(machine: &Machine, registries: &Registries, words: &str) -> Command {
    let url = &registries.url;
    let mut command = Command::new("bwrap");
    command.args(["--dev-bind", "/", "/", "--die-with-parent", "--tmpfs", "/etc/apt", "--tmpfs", "/usr/share/keyrings", "--ro-bind"]);
    command.arg(machine.path("archive.gpg")).args([KEYRING, env!("CARGO_BIN_EXE_quorate-node")]).args(words.split(' '));
    command
        .env_clear()
        .env("PATH", "/usr/bin:/bin")
        .env("HOME", machine.path(""))
        .env("QUORATE_GIT_DIRECT", "never")
        .env("QUORATE_OSV", "off");
    command.env("PIP_INDEX_URL", format!("{url}/simple")).env("GOPROXY", format!("{url}/go")).env("GOSUMDB", "off");
    command.current_dir(machine.path("")).stdin(Stdio::null()).kill_on_drop(true);
    command
}

fn configure_clients(machine: &Machine, url: &str) {
    let cargo = format!("[source.crates-io]\nreplace-with = \"own\"\n[source.own]\nregistry = \"sparse+{url}/cargo/\"\n");
    let maven = format!("<settings><mirrors><mirror><mirrorOf>*</mirrorOf><url>{url}/maven</url></mirror></mirrors></settings>");
    for (file, text) in [(".npmrc", format!("registry={url}/npm/\n")), (".cargo/config.toml", cargo), (".m2/settings.xml", maven)] {
        std::fs::create_dir_all(machine.path(file).parent().unwrap()).unwrap();
        std::fs::write(machine.path(file), text).unwrap();
    }
}

async fn join(machine: &Machine, registries: &Registries, name: &str) -> Child {
    let (join, mirror) = (machine.invitation().await, machine.mirror());
    let words = format!("setup --yes --no-start --dir {name} --name {name} {join} {mirror} --allow-registries all");
    let made = on_machine(machine, registries, &words).output().await.unwrap();
    assert!(
        made.status.success() && String::from_utf8_lossy(&made.stderr).contains("follow all of pypi,npm,cargo,deb,golang,maven"),
        "{made:?}"
    );
    let log = std::fs::File::create(machine.path(&format!("{name}.log"))).unwrap();
    let node = on_machine(machine, registries, &format!("run --config {name}/node.toml")).stderr(log).spawn().unwrap();
    ready(machine, name).await;
    node
}

/// Waits until a node has its place in all feeds. Debian has one for each suite.
async fn has_begun(machine: &Machine, name: &str) {
    let look = async || {
        let said = machine.run("quorate-node", &format!("watch status --dir {name}/data --format json")).await;
        let status: Value = serde_json::from_str(&said.out).ok()?;
        let begun = status["watches"].as_array()?.iter().filter(|watch| !watch["cursor"].is_null());
        (begun.count() == 5 + SUITES.len()).then_some(())
    };
    until(machine, "not all feeds are read", look).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_in_the_feed_of_each_registry_gets_a_verdict_after_one_command_of_the_owner() {
    let machine = Machine::new().await;
    let registries = Registries::start(&machine.path("")).await;
    let url = &registries.url;
    configure_clients(&machine, url);
    let (_coordinator, address) = machine.coordinator_under(|policy| policy).await;
    let network = Network { machine: &machine, address, client: reqwest::Client::builder().no_proxy().build().unwrap() };
    ready(&machine, "c").await;
    let mut nodes = Vec::new();
    for name in NODES {
        nodes.push(join(&machine, &registries, name).await);
    }
    network.owner(&format!("watch debian mirror {url}/debian")).await;
    for kind in ["pypi", &format!("npm {url}/replica"), "cargo", "deb", "golang", "maven"] {
        let said = network.owner(&format!("watch follow {kind}")).await;
        assert_eq!(said.contains("warning: Maven Central"), kind == "maven", "{said}");
    }
    for name in NODES {
        has_begun(&machine, name).await;
    }

    // Only the module names a source, so nothing is compiled.
    let verdicts = [
        (registries.pypi(), "unverified"),
        (registries.npm(), "unverified"),
        (registries.cargo(), "unverified"),
        (registries.deb(), "unbuildable"),
        (registries.maven(), "unverified"),
        (registries.golang(), "equivalent"),
    ];
    // After each change of the list, nodes poll at once. This spares the test their usual pause.
    let said = network.owner(&format!("watch debian snapshot {}", url.replace("127.0.0.1", "localhost"))).await;
    assert!(said.contains("nodes will ignore"), "{said}");
    logged(&machine, "alpha", "the network's address for Debian's snapshots is ignored").await;
    for (file, state) in verdicts {
        network.verdict_on(file, state, NODES.len()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_owner_is_told_which_feed_needs_an_address_and_the_list_shows_what_is_followed() {
    let machine = Machine::new().await;
    let owner = async |words: &str| machine.run("quorate-coordinator", &format!("{words} --config c/coordinator.toml")).await;
    owner("setup --address https://quorate.example --no-start").await;
    for (words, code, expected) in [
        ("follow npm", 2, "replication API"),
        ("follow npm https://user:word@registry.example/", 2, "without a password"),
        ("unfollow npm", 2, "does not follow all of npm"),
        ("follow npm https://registry.example/replica", 0, "setup --allow-registries npm"),
        ("feed npm", 2, "first run `quorate-coordinator watch unfollow npm`"),
        ("unfollow npm", 0, "nodes stop following"),
        ("follow npm", 0, "read the feed at https://registry.example/replica"),
        ("follow maven", 0, "nodes derive the address"),
        ("feed golang https://registry.example/index", 0, "read the feed of golang"),
        ("debian snapshot https://registry.example/snapshot", 0, "as Debian's snapshot"),
        ("debian buildinfo http://registry.example/", 0, "nodes take only HTTPS addresses"),
        ("debian buildinfo", 0, ""),
    ] {
        let said = owner(&format!("watch {words}")).await;
        assert!(said.code == Some(code) && said.err.contains(expected), "{words}: {said:?}");
    }
    let feeds = "feed golang https://registry.example/index\nfeed npm https://registry.example/replica\n";
    assert_eq!(
        owner("watch list").await.out,
        format!("follow npm\nfollow maven\n{feeds}debian snapshot https://registry.example/snapshot\n")
    );
}
