//! A Node.js addon of Rust, which its publisher builds with the real napi-rs and its cross toolchain.

use std::process::Command;

use quorate_registries::npm::default_registry;

use super::super::publisher::registry_and_beyond;
use super::*;

const ADDON: &str = "demo.linux-x64-gnu.node";
const CRATE: &str = "[package]\nname = 'demo'\nversion = '0.0.0'\nedition = '2021'\n[lib]\ncrate-type = ['cdylib']\n";
const LOCK: (&str, &str) = ("Cargo.lock", "version = 4\n\n[[package]]\nname = \"demo\"\nversion = \"0.0.0\"\n");

#[tokio::test]
#[ignore = "foreign: the npm registry"]
async fn an_addon_is_compiled_and_other_machine_code_is_flagged() {
    let Ok(beyond) = default_registry(None).await else { return eprintln!("SKIPPED: this machine has no npm") };
    let (mut package, home) = (Package::new(), tempfile::tempdir().unwrap());
    let run = |script: &str| {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(home.path()).env_remove("CARGO_TARGET_DIR").env_remove("CARGO");
        assert!(shell.status().unwrap().success(), "{script}");
    };
    run("npm install --prefix . --no-save --ignore-scripts @napi-rs/cli @napi-rs/cross-toolchain");
    let scripts = json!({ "build": "napi build --platform --release" });
    let fields = json!({ "main": ADDON, "files": [ADDON], "napi": { "binaryName": "demo" }, "scripts": scripts });
    for (version, days, added) in [("1.0.0", 90, 0), ("1.1.0", 60, 0), ("1.2.0", 1, 1)] {
        let code = |number: i64| format!("#[no_mangle]\npub extern \"C\" fn days() -> i64 {{ {number} }}\n");
        package.tag(
            version,
            &[("package.json", &manifest(version, &fields)), ("Cargo.toml", CRATE), LOCK, ("src/lib.rs", &code(days))],
            days,
        );
        run(&format!("rm -rf demo && git clone -q {} demo", package.repository.display()));
        std::fs::write(home.path().join("demo/src/lib.rs"), code(days + added)).unwrap();
        run("cd demo && npm run build -- --target x86_64-unknown-linux-gnu --use-napi-cross && strip *.node && npm pack");
        let packed = std::fs::read(home.path().join(format!("demo/demo-{version}.tgz"))).unwrap();
        package.release.listed.push(Listed::new("demo", version, ago(days).leak(), packed));
    }
    let mut release = package.release;
    release.bench.config.registries = [("npm".to_owned(), registry_and_beyond(release.listed, beyond).await)].into();
    for (version, expected) in [("1.1.0", "reproduced"), ("1.2.0", &format!("unexplained-code, changed code {ADDON}"))] {
        let finding = release.bench.rebuild_package(&format!("pkg:npm/demo@{version}")).await.unwrap();
        assert_eq!(answer(&finding), expected, "{:?}", finding.outcome);
    }
}
