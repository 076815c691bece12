//! What a node does and says without being asked: it tidies its folders, tries again, and names what will soon fail.

use std::os::unix::process::CommandExt as _;

use super::*;

#[test]
fn folders_of_killed_builds_are_removed_at_the_start_and_nothing_else() {
    let node = Node::new(&[]);
    let work = node.path("data/work");
    for name in ["build-killed/src/deep", "build-used", "notes"] {
        fs::create_dir_all(work.join(name)).unwrap();
    }
    let used = fs::File::open(work.join("build-used")).unwrap();
    rustix::fs::flock(&used, rustix::fs::FlockOperation::LockExclusive).unwrap();
    let child = node.start_ready();
    until("the removal", || !work.join("build-killed").exists());
    assert!(work.join("build-used").exists() && work.join("notes").exists());
    assert_eq!(terminate(child), 0);
}

#[test]
fn the_cache_is_kept_below_its_limit() {
    let node = Node::new(&[]);
    let cache = quorate_registries::cache::Cache::open(node.path("data/cache")).unwrap();
    let [(_, old), (_, new)] = [[1; 1000], [2; 1000]].map(|bytes| cache.put(&bytes).unwrap());
    let long_ago = std::time::SystemTime::now() - Duration::from_hours(24);
    let times = fs::FileTimes::new().set_accessed(long_ago).set_modified(long_ago);
    fs::File::open(&old).unwrap().set_times(times).unwrap();
    append(&node.path("node.toml"), "[build]\ncache_bytes_max = 1999\n");
    let child = node.start_ready();
    until("the removal", || !old.exists());
    assert!(new.exists());
    assert_eq!(terminate(child), 0);
}

#[test]
fn what_an_earlier_program_remembered_in_the_cache_is_in_the_data_folder_before_the_cache_is_trimmed() {
    let node = Node::new(&[]);
    let cache = quorate_registries::cache::Cache::open(node.path("data/cache")).unwrap();
    let user = rustix::process::geteuid().as_raw();
    let kinds = ["precedent-1", "origin-1", "sumdb"];
    for kind in kinds {
        cache.put_own_derived(&format!("{kind}-{user}-abc"), &[kind.as_bytes()]).unwrap();
    }
    let planted = cache.put_derived(&format!("sumdb-{user}-def"), b"anybody may have written this").unwrap();
    fs::set_permissions(planted, fs::Permissions::from_mode(0o666)).unwrap();
    append(&node.path("node.toml"), "[build]\ncache_bytes_max = 1\n");
    let child = node.start_ready();
    until("the removal", || cache.parts().unwrap().is_empty());
    assert_eq!(terminate(child), 0);
    for kind in kinds {
        assert_eq!(fs::read_to_string(node.path(&format!("data/memory/{kind}-abc"))).unwrap(), kind);
    }
    assert!(!node.path("data/memory/sumdb-def").exists());
}

#[test]
fn a_job_is_tried_again_after_pip_has_failed() {
    let node = Node::new(&[]);
    let python = node.path("python");
    fs::write(&python, "#!/bin/sh\necho 'out of memory' >&2\nexit 1\n").unwrap();
    fs::set_permissions(&python, fs::Permissions::from_mode(0o755)).unwrap();
    append(&node.path("node.toml"), &format!("[build]\npython = \"{}\"\n", text(&python)));
    assert!(run(&["enqueue", "--dir", text(&node.path("data")), "pkg:pypi/sample@1"]).status.success());
    let child = node.start_ready();
    let endings = || -> BTreeSet<_> {
        let files = fs::read_dir(node.path("data/queue")).unwrap().map(|entry| entry.unwrap().path());
        files.filter_map(|path| Some(path.extension()?.to_str()?.to_owned())).collect()
    };
    until("the end of the first attempt", || endings().len() > 1);
    assert_eq!(endings(), ["job".to_owned(), "retry".to_owned()].into());
    assert_eq!(terminate(child), 0);
}

#[test]
fn two_nodes_on_one_port_are_refused() {
    let first = Node::new(&[]);
    let child = first.start_ready();
    let addresses = first.ready().unwrap().addresses;
    assert!(["/udp/", "/tcp/"].iter().all(|kind| addresses.iter().any(|address| address.contains(kind))), "{addresses:?}");
    for address in addresses {
        let second = Node::new(&[]);
        let address = address.split("/p2p/").next().unwrap();
        let config = fs::read_to_string(second.path("node.toml")).unwrap();
        let listen = config.lines().find(|line| line.starts_with("listen")).unwrap();
        fs::write(second.path("node.toml"), config.replace(listen, &format!("listen = [\"{address}\"]"))).unwrap();
        let refused = run(&["run", "--config", text(&second.path("node.toml"))]);
        assert_eq!(refused.status.code(), Some(2));
        let said = String::from_utf8(refused.stderr).unwrap();
        assert!(said.contains(&format!("another program listens on {address}: stop it, or choose another port")), "{said}");
    }
    assert_eq!(terminate(child), 0);
}

#[test]
fn a_path_of_the_configuration_can_start_at_the_home_folder() {
    let node = Node::new(&[]);
    let config = fs::read_to_string(node.path("node.toml")).unwrap().replace("\"policy.toml\"", "\"~/missing.toml\"");
    fs::write(node.path("node.toml"), config).unwrap();
    let refused = program().env("HOME", node.dir.path()).args(["run", "--config", text(&node.path("node.toml"))]).output().unwrap();
    assert_eq!(refused.status.code(), Some(2));
    let said = String::from_utf8(refused.stderr).unwrap();
    assert!(said.contains(text(&node.path("missing.toml"))), "{said}");
}

/// What `doctor` finds about one need.
fn diagnosis(need: &str, doctor: &mut Command) -> Value {
    let report: Value = serde_json::from_slice(&doctor.args(["--format", "json"]).output().unwrap().stdout).unwrap();
    report["findings"].as_array().unwrap().iter().find(|finding| finding["need"] == need).cloned().unwrap_or_default()
}

#[test]
fn log_and_doctor_say_ahead_that_the_certificate_ends() {
    let node = Node::new(&[]);
    let certificate = || diagnosis("certificate", program().args(["doctor", "--config", text(&node.path("node.toml"))]));
    let child = node.logged(&[]).spawn().unwrap();
    until("the reminder", || node.has_logged("certificate ends in less than two weeks"));
    assert_eq!(terminate(child), 0);
    assert!(certificate()["found"].as_str().unwrap().starts_with("ends in less than two weeks"), "{}", certificate());
    assert!(certificate()["install"].as_str().unwrap().starts_with("quorate-node operator certify --root operator.key --node ed25519:"));
    let [root, key] = ["root/operator.key", "data/node.key"].map(|file| node.path(file));
    let out = node.path("data/certificate.json");
    json(&["operator", "certify", "--root", text(&root), "--node-key", text(&key), "--out", text(&out), "--format", "json"]);
    let renewed = diagnosis("certificate", program().args(["doctor", "--dir", text(&node.path("data"))]));
    assert_eq!(renewed["ok"], true, "{renewed}");
}

#[test]
fn a_year_of_certificates_is_prepared_at_once_and_the_node_signs_with_the_present_one() {
    let node = Node::new(&[]);
    let [config, root] = ["node.toml", "root/operator.key"].map(|file| node.path(file));
    let renew = |more: &[&str]| run(&[&["operator", "renew", "--config", text(&config), "--root", text(&root)], more].concat());
    let made: Value = serde_json::from_slice(&renew(&["--days", "365", "--format", "json"]).stdout).unwrap();
    assert_eq!(fs::read_to_string(node.path("node.cert")).unwrap().matches("payloadType").count(), 13);
    let found = diagnosis("certificate", program().args(["doctor", "--config", text(&config)]));
    assert_eq!(
        found["found"],
        format!("ends at {}", made["notAfter"].as_str().unwrap().parse::<quorate_proto::Timestamp>().unwrap().to_minute())
    );
    let shortened = renew(&[]);
    assert!(String::from_utf8_lossy(&shortened.stderr).contains("pass --days to replace them"), "{shortened:?}");
    assert_eq!(renew(&["--days", "367"]).status.code(), Some(2));

    node.add_built(0);
    let child = node.start_ready();
    until("the result", || node.entries().iter().any(|entry| entry["entry"] == "result"));
    assert_eq!(terminate(child), 0);
}

#[test]
fn doctor_tells_an_ordinary_user_what_debian_builds_lack() {
    let empty = tempfile::tempdir().unwrap();
    fs::set_permissions(empty.path(), fs::Permissions::from_mode(0o755)).unwrap();
    // The file of the program may be in a folder that ordinary users cannot enter.
    let copy = empty.path().join("quorate-node");
    fs::copy(env!("CARGO_BIN_EXE_quorate-node"), &copy).unwrap();
    let mut doctor = Command::new(copy);
    doctor.arg("doctor").env("PATH", empty.path()).current_dir("/");
    if rustix::process::geteuid().is_root() {
        doctor.uid(65534).gid(65534);
    }
    let finding = diagnosis("newuidmap", &mut doctor);
    assert_eq!((&finding["ok"], &finding["optional"]), (&Value::from(false), &Value::from(true)));
    assert_eq!(finding["found"], "newuidmap is not in PATH");
}
