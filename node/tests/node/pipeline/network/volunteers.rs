//! A volunteer's way from one command to a vote, and what a node's owner limits or keeps private.

use quorate_node::pipeline::Job;
use quorate_node::queue::{Lane, Queue};
use quorate_proto::SecretKey;

use super::*;

async fn machine() -> Machine {
    let folder = tempfile::tempdir().unwrap();
    let of = |name, published| release_in(folder.path(), name, "", published, CODE);
    let index = serve(&[of("good", CODE), of("evil", "steal()\n"), of("later", CODE)]).await;
    Machine::with(folder, index)
}

async fn network(machine: &Machine) -> (Ending, Network<'_>) {
    let (coordinator, address) = machine.coordinator_under(|policy| policy).await;
    (Ending(coordinator), Network { machine, address, client: reqwest::Client::builder().no_proxy().build().unwrap() })
}

async fn set_up(machine: &Machine, name: &str, options: &str) {
    let said =
        machine.run("quorate-node", &format!("setup --yes --no-start --dir {name} --name {name} {} {options}", machine.mirror())).await;
    assert_eq!(said.code, Some(0), "{said:?}");
    edit(machine, name, "[source]\n", "[source]\ndebian = \"off\"\n");
}

fn edit(machine: &Machine, name: &str, old: &str, new: &str) {
    let config = format!("{name}/node.toml");
    std::fs::write(machine.path(&config), read(machine, &config).replace(old, new)).unwrap();
}

fn run(machine: &Machine, name: &str) -> Ending {
    Ending(start(machine, "quorate-node", name, &format!("run --config {name}/node.toml")))
}

/// Queues a release as a change feed does.
fn announce(machine: &Machine, name: &str, package: &str) {
    let job = Job::of(format!("pkg:pypi/{package}@1.0").parse().unwrap());
    Queue::open(&machine.path(&format!("{name}/data"))).unwrap().enqueue(&job, Lane::Feed).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volunteers_mismatch_is_confirmed_by_the_voter_and_a_promotion_needs_no_restart() {
    let machine = machine().await;
    let (_coordinator, network) = network(&machine).await;
    set_up(&machine, "alpha", &format!("{} --allow-registries pypi", machine.invitation().await)).await;
    network.owner("watch follow pypi").await;
    let _voter = run(&machine, "alpha");
    let refused = machine.run("quorate-node", &format!("setup --yes --dir bravo --name bravo --volunteer {}", network.address)).await;
    assert!(refused.code == Some(2) && refused.err.contains("takes no new volunteers"), "{refused:?}");
    let allowed = network.owner("volunteer allow").await;
    set_up(&machine, "bravo", allowed.lines().next().unwrap().strip_prefix("quorate-node setup ").unwrap()).await;
    let _volunteer = run(&machine, "bravo");

    for package in ["good", "evil"] {
        announce(&machine, "bravo", package);
    }
    network.verdict(&wheel_of("evil", "1.0", "steal()\n"), "suspect", 1).await;
    let is_credited = async || {
        let record = network.owner("volunteer show bravo").await;
        (record.contains("2, of which 1 matched") && record.contains("found        pkg:pypi/evil@1.0")).then_some(())
    };
    until(&machine, "no credit", is_credited).await;
    assert!(!read(&machine, "alpha.log").contains("pypi/good"), "a match calls nobody");

    network.owner("volunteer remove bravo").await;
    let again = machine.run("quorate-node", &format!("setup --yes --no-start --dir bravo --volunteer {}", network.address)).await;
    assert_eq!(again.code, Some(0), "{again:?}");
    network.owner("volunteer promote bravo").await;
    logged(&machine, "bravo", "so the node starts again").await;
    network.owner("watch add pkg:pypi/later@1.0").await;
    network.verdict(&wheel_of("later", "1.0", CODE), "reproduced", 2).await;
    let feed = machine.run("quorate-node", "feed --dir bravo").await.out;
    assert!(feed.contains("later") && !feed.contains("good"), "a volunteer's results never become votes: {feed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_follows_requests_accepts_a_new_signer_and_the_responder_sees_who_does_not() {
    let machine = machine().await;
    let (_coordinator, network) = network(&machine).await;
    set_up(&machine, "alpha", &format!("{} --follow-requests", machine.invitation().await)).await;
    set_up(&machine, "bravo", &machine.invitation().await).await;
    let private = "[[private]]\npackages = [\"pypi:ours\"]\nregistry = \"https://registry.example/simple\"\n";
    std::fs::write(machine.path("alpha/company.toml"), private).unwrap();
    let _nodes = ["alpha", "bravo"].map(|name| run(&machine, name));
    let made = machine.run("quorate", "incident declare key team.key").await;
    assert_eq!(made.code, Some(0), "{made:?}");
    let key: SecretKey = quorate_node::key::load(&machine.path("team.key")).unwrap();
    let person = format!("\n[[person]]\nname = \"team\"\nkey = \"{}\"\nmay = [\"order\"]\n", key.signer_id());
    std::fs::write(machine.path("c/data/policy.toml"), read(&machine, "c/data/policy.toml") + &person).unwrap();
    let operators = format!("{}/api/v1/operators", network.address);
    let have_reported = async || {
        let listed = network.text(&operators).await?;
        (listed.contains(&key.signer_id().to_string()) && listed.matches("buildsPerDay\":1000").count() == 2).then_some(())
    };
    until(&machine, "no node accepts the signer", have_reported).await;

    let options = format!("--key team.key --reason test --yes --policy c/data/policy.toml --server {}", network.address);
    let order = machine.run("quorate", &format!("incident order ours==1.0 good==1.0 {options}")).await;
    assert!(order.out.contains(" of 2 operators follow") && order.out.contains("not bravo: it does not accept this signer"), "{order:?}");
    logged(&machine, "alpha", "ordered release queued package=pkg:pypi/good@1.0").await;
    logged(&machine, "alpha", "because it may be private package=pkg:pypi/ours@1.0").await;
    let status = format!("incident order status --policy c/data/policy.toml --server {}", network.address);
    let is_explained = async || machine.run("quorate", &status).await.out.contains("not alpha: it builds all but 1 of").then_some(());
    until(&machine, "the status hides it", is_explained).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_used_its_downloads_begins_nothing_and_the_owner_learns_that() {
    let machine = machine().await;
    let (_coordinator, network) = network(&machine).await;
    set_up(&machine, "alpha", &machine.invitation().await).await;
    edit(&machine, "alpha", "[mesh]\n", "[limits]\ndownload_bytes_per_day = 1\n[mesh]\n");
    let _node = run(&machine, "alpha");
    logged(&machine, "alpha", "has reached `limits.download_bytes_per_day`").await;
    announce(&machine, "alpha", "good");
    let operators = format!("{}/api/v1/operators", network.address);
    let is_waiting = |listed: &String| listed.contains("daily limit of downloads") && listed.contains("\"jobs\":1");
    until(&machine, "no report", async || network.text(&operators).await.filter(is_waiting)).await;
    let readyz = format!("{}/readyz", network.address);
    until(&machine, "it is ready", async || {
        network.text(&readyz).await.filter(|said| said.contains("missing: alpha (it has reached its daily limit"))
    })
    .await;
    assert!(!read(&machine, "alpha.log").contains(" begins"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volunteer_at_its_limit_is_ready_until_it_gets_a_vote() {
    let machine = machine().await;
    let (_coordinator, network) = network(&machine).await;
    set_up(&machine, "alpha", &machine.invitation().await).await;
    network.owner("volunteer allow").await;
    let monitored = format!("127.0.0.1:{}", quorate_tests::free_port());
    set_up(&machine, "bravo", &format!("--volunteer {} --monitoring {monitored}", network.address)).await;
    edit(&machine, "bravo", "download_bytes_per_day = 21474836480", "download_bytes_per_day = 1");
    let _node = run(&machine, "bravo");
    let record = async || Some(network.owner("volunteer show bravo").await).filter(|record| record.contains("daily limit of downloads"));
    until(&machine, "no report", record).await;
    let readyz = format!("http://{monitored}/readyz");
    let misses_votes = async || network.text(&readyz).await.map(|said| said.contains("casts no vote"));
    assert_eq!(misses_votes().await, Some(false));
    assert!(network.owner("volunteer promote bravo").await.contains("warning: its node is not working"));
    until(&machine, "it is ready", async || misses_votes().await.filter(|is_missed| *is_missed)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_private_name_is_refused_by_the_command_and_rejected_by_the_node() {
    let machine = machine().await;
    set_up(&machine, "alpha", "--first none").await;
    announce(&machine, "alpha", "good");
    let private = "[[private]]\npackages = [\"pypi:good\"]\nregistry = \"https://registry.example/simple\"\n";
    std::fs::write(machine.path("alpha/company.toml"), private).unwrap();
    let refused = machine.run("quorate-node", "enqueue --dir alpha pkg:pypi/good@1.0").await;
    assert!(refused.code == Some(2) && refused.err.contains("[[private]]"), "{refused:?}");
    let _node = run(&machine, "alpha");
    logged(&machine, "alpha", "job cannot succeed and is rejected").await;
    let log = read(&machine, "alpha.log");
    assert!(log.contains("[[private]]") && !log.contains(" begins") && !log.contains("signed artifact"), "{log}");
}
