//! Three operators rebuild an image with buildah, from a real registry.

use std::fs;
use std::path::Path;

use quorate_tests::cluster::Registry;
use quorate_tests::images::{Chains, tar};

use super::*;
use crate::pipeline::release::{commit, git};

const REPOSITORY: &str = "https://github.com/example/app";

/// The step gives a file to another user, takes a package from the proxy, and leaves a log that differs each time.
const STEPS: &str = r#"
RUN touch /owned && chown 7:7 /owned && mkdir -p /var/log && cat /proc/sys/kernel/random/uuid >/var/log/build.log
RUN test -z "$PIP_INDEX_URL" || wget -qO- "${PIP_INDEX_URL}good/" | grep -q good-1.0
COPY run.sh /app/
CMD ["/app/run.sh"]
"#;

/// Commits a Containerfile, and publishes its image as `app:1.0`. Returns the commit.
fn publish(folder: &Path, registry: &Registry, steps: &str, options: &str) -> String {
    let busybox = std::env::split_paths(&std::env::var_os("PATH").unwrap()).find_map(|path| fs::read(path.join("busybox")).ok()).unwrap();
    let links = ["sh", "touch", "chown", "mkdir", "cat", "wget", "grep"].map(|name| (format!("bin/{name}->busybox"), Vec::new()));
    let base =
        registry.push("base:1", &[tar(&[&[("bin/".to_owned(), Vec::new()), ("bin/busybox*".to_owned(), busybox)], &links[..]].concat())]);
    fs::create_dir(folder).unwrap();
    fs::write(folder.join("Containerfile"), format!("FROM {base}@{}{steps}", registry.client(folder, "crane digest %/base:1"))).unwrap();
    fs::write(folder.join("run.sh"), "#!/bin/sh\n").unwrap();
    git(folder, &["init", "--quiet"]);
    let commit = commit(folder, "2025-01-01T00:00:00Z");
    git(folder, &["tag", "v1.0"]);
    let storage = "--root ../storage --runroot ../run --storage-driver vfs";
    registry.client(
        folder,
        &format!("buildah {storage} build --quiet --isolation chroot --tls-verify=false {options}--tag docker://%/app:1.0 ."),
    );
    registry.client(folder, &format!("buildah {storage} rmi --all --force"));
    commit
}

/// Rebuilds `app:1.0` after a change by crane, with labels that name its commit.
async fn conclusion(machine: &Machine, registry: &Registry, commit: &str, change: &str) -> Value {
    let labels = format!("--label org.opencontainers.image.source={REPOSITORY} --label org.opencontainers.image.revision={commit}");
    registry.client(&machine.path(""), &format!("crane mutate %/app:1.0 --tag %/app:2 {labels}{change}"));
    let said = machine.run("quorate-node", &format!("rebuild --format json --image {}/app:2 {}", registry.address, machine.mirror())).await;
    let finding: Value = serde_json::from_str(&said.out).unwrap_or_else(|_| panic!("{said:?}"));
    finding["account"]["conclusion"].clone()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: buildah, a registry"]
async fn three_operators_reproduce_an_image_and_one_with_a_file_added_is_suspect() {
    let (folder, registry, chains) = (tempfile::tempdir().unwrap(), Registry::start(false), Chains::default());
    let index = serve(&[release_in(folder.path(), "good", "", CODE, CODE)]).await;
    let machine = Machine::with(folder, index);
    let (commit, client) = (publish(&machine.path("app"), &registry, STEPS, ""), |words: &str| registry.client(&machine.path(""), words));
    let honest: Digest = client("crane digest %/app:1.0").parse().unwrap();
    fs::write(machine.path("provenance.json"), chains.sign(&Chains::statement(("app", honest), REPOSITORY, &commit))).unwrap();
    client("oras attach --plain-http --artifact-type application/json %/app:1.0 provenance.json:application/vnd.dsse.envelope.v1+json");
    certify(&machine).await;
    let (_coordinator, address) = machine.coordinator_under(|policy| policy + &chains.policy()).await;
    ready(&machine, "c").await;
    let (network, mut nodes) = (Network::at(&machine, address), Vec::new());
    for name in ["alpha", "bravo", "charlie"] {
        nodes.push(Ending(network.join(name).await));
    }
    logged(&machine, "alpha", "operators=\"alpha, bravo, charlie\" threshold=2").await;
    logged(&machine, "bravo", "operators=\"alpha, bravo, charlie\" threshold=2").await;
    let rebuilt = async |asked: &str, state: &str| {
        for name in ["alpha", "bravo", "charlie"] {
            let said = machine.run("quorate-node", &format!("enqueue {asked} --dir {name}/data")).await;
            assert_eq!(said.code, Some(0), "{said:?}");
        }
        network.verdict_on(client("crane digest %/app:1.0").parse().unwrap(), state, 3).await
    };
    let asked = format!("pkg:oci/app@1.0?repository_url={}/app", registry.address);
    assert_eq!(rebuilt(&asked, "equivalent").await["verdict"]["flags"], serde_json::json!([]));
    assert_eq!(network.consumer("policy init").await.0, Some(0));
    let (code, said) = network.consumer(&format!("explain {honest}")).await;
    assert!(code == Some(0) && said.contains("verified, signed by the key `chains`") && said.contains(&commit[..12]), "{said}");
    // The source explains the image's own files.
    let (code, said) = network.consumer(&format!("audit --image {}/app:1.0", registry.address)).await;
    assert!(code == Some(0) && said.contains("1 of 1 package"), "{said}");
    assert_eq!(network.consumer(&format!("bundle {honest} --attach")).await.0, Some(0));
    let found: Value = serde_json::from_str(&client("oras discover --plain-http --format json %/app:1.0")).unwrap();
    let referrers = found["manifests"].as_array().unwrap();
    let verdict =
        referrers.iter().find(|one| one["artifactType"] == "application/vnd.quorate.bundle.v1+json" && referrers.len() == 2).unwrap();
    client(&format!("oras pull --plain-http %/app@{}", verdict["digest"].as_str().unwrap()));
    assert_eq!(network.consumer(&format!("verify --bundle verdict.quorate {honest}")).await.0, Some(0));

    // A thief of the registry's token moves the tag, and has no provenance.
    fs::write(machine.path("more.tar"), tar(&[("bin/update*", "#!/bin/sh\n")])).unwrap();
    client("crane append --base %/app:1.0 --new_layer more.tar --new_tag %/app:1.0");
    let verdict = rebuilt(&asked, "suspect").await;
    assert_eq!(verdict["verdict"]["flags"], serde_json::json!(["provenance-dropped"]));
    assert!(verdict["verdict"]["finding"]["headline"].as_str().unwrap().ends_with("Unexplained: update"), "{verdict}");
    let (code, said) = network.consumer(&format!("audit --image {}/app:1.0", registry.address)).await;
    assert!(code == Some(1) && said.contains("suspect"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: buildah, a registry"]
async fn an_argument_or_a_mount_of_the_publisher_excuses_only_what_it_makes() {
    let (machine, registry) = (Machine::new().await, Registry::start(false));
    let steps = "\nARG DEBUG=0\nCOPY run.sh /\nRUN if [ $DEBUG = 1 ]; then cat /run.sh >/debug.sh; fi\nCMD [\"/run.sh\"]\n";
    let options = format!("--build-arg DEBUG=1 --volume {}:/.npmrc:ro ", machine.path("app/run.sh").display());
    let commit = publish(&machine.path("app"), &registry, steps, &options);
    fs::write(machine.path("more.tar"), tar(&[("bin/update*", "#!/bin/sh\n")])).unwrap();
    for (change, expected) in [("", "too-different"), (" --append more.tar", "unexplained-code"), (" --entrypoint sh", "unexplained-code")]
    {
        assert_eq!(conclusion(&machine, &registry, &commit, change).await, expected, "{change}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: buildah, a registry"]
async fn an_added_empty_file_is_inert_and_an_emptied_setting_is_not() {
    let (machine, registry) = (Machine::new().await, Registry::start(false));
    let commit = publish(&machine.path("app"), &registry, "\nRUN echo deny >/access\n", "");
    for (name, expected) in [("mounted", "inert-data"), ("access", "too-different")] {
        fs::write(machine.path("more.tar"), tar(&[(name, "")])).unwrap();
        assert_eq!(conclusion(&machine, &registry, &commit, " --append more.tar").await, expected, "{name}");
    }
}
