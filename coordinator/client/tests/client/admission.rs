//! `quorate admission` behind a real API server, with the chart's own rules and a registry that wants a login.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::Instant;

use quorate_tests::cluster::{Cluster, Registry, Running};
use quorate_tests::images::tar;
use serde_json::{Value, json};

use crate::images::{Site, installed, piped, system};

struct Scene {
    site: Site,
    registry: Registry,
    cluster: Cluster,
    _webhook: Running,
}

fn chart(options: &[String]) -> String {
    let chart = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/helm/quorate-node");
    let ended = Command::new("helm").args(["template", "own", chart, "--set=admission.enabled=true"]).args(options).output().expect("helm");
    assert!(ended.status.success(), "{ended:?}");
    String::from_utf8(ended.stdout).expect("text")
}

fn pod(name: &str, spec: &Value) -> String {
    json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name }, "spec": spec }).to_string()
}

impl Scene {
    fn new(gate: &str) -> Self {
        let (site, registry, cluster) = (Site::new(gate), Registry::start(true), Cluster::start());
        let mut command = site.command(&["admission", "--listen=127.0.0.1:0", "--data=data"]);
        command.arg("--tls-certificate").arg(cluster.path("public.crt")).arg("--tls-key").arg(cluster.path("private.key"));
        let mut webhook = Running(command.env("DOCKER_CONFIG", registry.logins()).stderr(Stdio::piped()).spawn().expect("starts"));
        let (mut said, mut line) = (BufReader::new(webhook.0.stderr.take().expect("piped")), String::new());
        said.read_line(&mut line).expect("a line");
        std::thread::spawn(move || std::io::copy(&mut said, &mut std::io::sink()));
        let url = line.split([' ', ',']).find(|word| word.starts_with("https://")).unwrap_or_else(|| panic!("{line}"));
        let options =
            [format!("--set=admission.url={url}"), format!("--set-file=admission.authority={}", cluster.path("authority.pem").display())];
        cluster.kubectl("create namespace free", "").expect("made");
        cluster.kubectl("label namespace default quorate/admission=enabled", "").expect("labelled");
        cluster.kubectl("apply -f -", &chart(&options)).expect("applied");
        let began = Instant::now();
        for kind in ["run", "create deployment"] {
            let probe = format!("{kind} probe --image={}/absent --dry-run=server", registry.address);
            while !cluster.kubectl(&probe, "").unwrap_or_else(|said| said).contains("the registry does not have") {
                assert!(began.elapsed() < quorate_tests::PATIENCE, "the API server does not ask the webhook");
            }
        }
        Self { site, registry, cluster, _webhook: webhook }
    }

    /// The images with a suspect package and with a changed file, and what is said about them.
    fn bad(&self) -> [(String, &'static str); 2] {
        [
            (self.registry.push("suspect:1", &system(&[installed("evil")])), "pkg:pypi/evil@1.0: suspect"),
            (
                self.registry.push("changed:1", &system(&[tar(&[("bin/tool*", "other")])])),
                "/usr/bin/tool differs from the file in pkg:deb/debian/tool",
            ),
        ]
    }
}

#[test]
#[ignore = "foreign: kube-apiserver, a registry"]
fn a_good_image_is_pinned_and_admitted_and_bad_ones_are_refused_by_every_way_in() {
    let scene = Scene::new("");
    let (kubectl, good) = (|words: &str, input: &str| scene.cluster.kubectl(words, input), scene.registry.push("good:1", &system(&[])));
    assert_eq!(kubectl(&format!("run web --image={good}"), "").expect("admitted"), "pod/web created\n");
    let digest = scene.registry.client(scene.registry.logins(), "crane digest %/good:1");
    assert_eq!(kubectl("get pod web -o jsonpath={.spec.containers[0].image}", ""), Ok(format!("{good}@{digest}")));
    kubectl(&format!("create deployment web --image={good}"), "").expect("admitted");
    assert_eq!(kubectl("get deployment web -o jsonpath={..image}", "").as_ref(), Ok(&good));
    let own = json!([{ "name": "own", "image": good }]);
    for (bad, reason) in scene.bad() {
        for (words, input) in [
            (format!("run bad --image={bad}"), String::new()),
            (format!("set image pod/web web={bad}"), String::new()),
            (format!("debug web --image={bad} --profile=baseline"), String::new()),
            (format!("create deployment bad --image={bad}"), String::new()),
            (format!("set image deployment/web good={bad}"), String::new()),
            (format!("create job bad --image={bad}"), String::new()),
            (format!("create cronjob bad --schedule=@daily --image={bad}"), String::new()),
            ("create -f -".to_owned(), pod("bad", &json!({ "containers": own, "initContainers": [{ "name": "first", "image": bad }] }))),
            (
                "create -f -".to_owned(),
                pod("bad", &json!({ "containers": own, "volumes": [{ "name": "data", "image": { "reference": bad } }] })),
            ),
        ] {
            let said = kubectl(&words, &input).expect_err(&words);
            assert!(said.contains(reason), "{words}: {said}");
        }
    }
    assert!(kubectl(&format!("run absent --image={good}0"), "").expect_err("refused").contains("the registry does not have"));
    let own_code = scene.registry.push("own:1", &system(&[tar(&[("app/run*", "#!/bin/sh\n")])]));
    assert!(kubectl(&format!("run own --image={own_code}"), "").expect("admitted").starts_with("Warning: quorate:"));
    // A tag that is moved is judged again, and the pod that runs already can still be labelled.
    scene.registry.client(scene.registry.logins(), "crane copy %/suspect:1 %/good:1");
    kubectl(&format!("run later --image={good}"), "").expect_err("refused");
    kubectl("label deployment web team=a", "").expect("labelled");
    let log = std::fs::read_to_string(scene.site.network.world.path("data/decisions.jsonl")).expect("a log");
    assert!(log.lines().any(|line| line.contains("\"block\"") && line.contains("tester default/Deployment/bad")), "{log}");
    kubectl(
        "-n free apply --dry-run=server -f -",
        &chart(&["--set=admission.server=https://quorate.example,admission.pullSecret=a".to_owned()]),
    )
    .expect("valid");
    responder_finds_the_pod(&scene);
}

fn responder_finds_the_pod(scene: &Scene) {
    let (kubectl, address) = (|words: &str| scene.cluster.kubectl(words, "").expect("done"), &scene.registry.address);
    // The tag names a good image by now, but the node has pulled the bad one.
    let pulled = format!("{address}/suspect@{}", scene.registry.client(scene.registry.logins(), "crane digest %/suspect:1"));
    kubectl(&format!("-n free run shop --image={address}/own:1"));
    let state = json!({ "status": { "containerStatuses": [{ "name": "shop", "imageID": pulled }] } });
    kubectl(&format!("-n free patch pod shop --subresource=status --type=merge -p {state}"));
    scene.site.network.world.file("bad.txt", b"evil==1.0\n");
    for arguments in [&["audit", "-"][..], &["audit", "-", "--against", "bad.txt"]] {
        let ran = piped(scene.site.command(arguments).env("DOCKER_CONFIG", scene.registry.logins()), &kubectl("get pods -A -o json"));
        let is_way = ["FAIL  evil 1.0  (pypi, ", "; from https://", "runs in free/Pod/shop, container shop", &pulled]
            .iter()
            .all(|words| ran.first_entry().contains(words));
        assert!(ran.code == 1 && is_way && ran.stdout.matches("FAIL ").count() == 1, "{}{}", ran.stdout, ran.stderr);
    }
    let locked: crate::world::Ran = scene.site.command(&["audit", "--image", &pulled]).output().expect("runs").into();
    assert!(locked.code == 2 && locked.stderr.contains("docker login"), "{}", locked.stderr);
}

#[test]
#[ignore = "foreign: helm"]
fn the_chart_refuses_nothing_until_it_is_told_to() {
    let server = "--set=admission.server=https://quorate.example".to_owned();
    let first = chart(std::slice::from_ref(&server));
    assert!(first.contains("- --observe") && !first.contains("failurePolicy: Fail"), "{first}");
    let later = chart(&[server, "--set=admission.observe=false".to_owned()]);
    assert!(!later.contains("--observe") && !later.contains("failurePolicy: Ignore"), "{later}");
}

#[test]
#[ignore = "foreign: helm, kube-apiserver"]
fn the_chart_gives_the_right_to_get_secrets_only_in_the_listed_namespaces() {
    let (cluster, server) = (Cluster::start(), "--set=admission.server=https://quorate.example".to_owned());
    let plain = chart(std::slice::from_ref(&server));
    assert!(!plain.contains("Role") && !plain.contains("serviceAccountToken:"), "{plain}");
    let values = json!({
        "enabled": true, "pullSecretsOf": ["shop"], "callers": [{ "ipBlock": { "cidr": "192.0.2.0/28" } }], "pullSecret": "logins",
        "credentialHelpers": { "image": "registry.example/helpers:1", "programs": ["/bin/docker-credential-cloud"] },
        "serviceAccountAnnotations": { "cloud.example/role": "reader" }, "podLabels": { "cloud.example/use": true },
        "env": [{ "name": "REGION", "value": "north" }],
    });
    cluster.kubectl("create namespace shop", "").expect("made");
    cluster.kubectl("apply -f -", &chart(&[format!("--set-json=admission={values}"), server])).expect("applied");
    let get = |words: &str| cluster.kubectl(&format!("get {words}"), "").expect("there");
    let rules: Value = serde_json::from_str(&get("-n shop roles -o jsonpath={.items[*].rules}")).expect("JSON");
    assert_eq!(rules, json!([{ "apiGroups": [""], "resources": ["secrets", "serviceaccounts"], "verbs": ["get"] }]));
    assert_eq!(get("-n shop rolebindings -o jsonpath={..subjects[0].namespace}/{..subjects[0].name}"), "default/own-admission");
    assert!(get("serviceaccount own-admission -o json").contains("cloud.example/role"));
    assert!(get("networkpolicy own-admission -o json").contains("192.0.2.0/28"));
    let pod = get("statefulset own-admission -o jsonpath={.spec.template}");
    for part in ["--pull-secrets-of=shop", "serviceAccountToken", "docker-credential-cloud", "helpers:1", "cloud.example/use", "REGION"] {
        assert!(pod.contains(part), "{part}: {pod}");
    }
}

#[test]
#[ignore = "foreign: kube-apiserver, a registry"]
fn the_modes_and_exceptions_of_the_gate_hold() {
    let scene = Scene::new(
        "\n[gate]\nmode = \"observe\"\n[[gate.exception]]\npackage = \"pkg:pypi/evil@1.0\"\nuntil = 2099-01-01\nreason = \"reviewed\"\n",
    );
    let [(suspect, _), (changed, reason)] = scene.bad();
    assert_eq!(scene.cluster.kubectl(&format!("run one --image={suspect}"), ""), Ok("pod/one created\n".to_owned()));
    let said = scene.cluster.kubectl(&format!("run two --image={changed}"), "").expect("admitted");
    assert!(said.contains("observed only") && said.contains(reason), "{said}");
}
