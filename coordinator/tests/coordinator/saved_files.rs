//! The coordinator's commands read files as editors save them, and leave the files of a newer release alone.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs;
use std::process::Command;

use crate::fixture::Network;
use crate::harness::{Place, binary};

/// Returns a text as Windows PowerShell saves it.
fn as_utf_16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}\n\n").replace('\n', "\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// Runs a command in the folder of the configuration. Returns its output, or else its error.
fn run(place: &Place, words: &[&str]) -> Result<String, String> {
    let output = binary().args(words).args(["--config", "coordinator.toml"]).current_dir(place.folder.path()).output().unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

#[test]
fn configuration_key_list_and_token_may_be_saved_as_utf_16() {
    let place = Place::new(&Network::new(1).policy(1));
    let folder = place.folder.path();
    for path in [folder.join("coordinator.toml"), place.data().join("log.key")] {
        fs::write(&path, as_utf_16(&fs::read_to_string(&path).unwrap())).unwrap();
    }
    let list = "pkg:npm/wordy\npkg:pypi/wordy\n";
    fs::write(folder.join("watch.txt"), as_utf_16(list)).unwrap();
    run(&place, &["watch", "add", "watch.txt"]).unwrap();
    assert_eq!(run(&place, &["watch", "list"]).unwrap(), list);

    fs::write(folder.join("token"), as_utf_16("s3cret")).unwrap();
    let add = ["receiver", "add", "team", "--url", "http://127.0.0.1:9/hook", "--token-file", "token"];
    run(&place, &add).unwrap();
    let stored = place.data().join("receivers/team.json");
    assert!(fs::read_to_string(&stored).unwrap().contains("\"s3cret\""));

    let newer = r#"{"format":"quorate-added-receiver/9"}"#;
    fs::write(&stored, newer).unwrap();
    let refusal = run(&place, &add).unwrap_err();
    assert!(refusal.contains("team.json") && refusal.contains("quorate-added-receiver/9 comes from a newer release"), "{refusal}");
    assert_eq!(fs::read_to_string(&stored).unwrap(), newer);
}

#[test]
fn a_policy_in_utf_16_is_refused_for_its_encoding() {
    let policy = Network::new(1).policy(1);
    let place = Place::new(&policy);
    fs::write(place.folder.path().join("new.toml"), as_utf_16(&policy)).unwrap();
    let refusal = run(&place, &["policy", "--set", "new.toml"]).unwrap_err();
    assert!(refusal.contains("it is saved as UTF-16: save it as UTF-8"), "{refusal}");
}

#[test]
fn the_lines_of_the_guide_turn_the_rankings_into_a_watch_list() {
    let place = Place::new(&Network::new(1).policy(1));
    let folder = place.folder.path();
    // These rankings have the form of the real ones. npm packs a local directory in place of the published package.
    let names = ["@scope/name".to_owned(), "UpperCase".to_owned()].into_iter().chain((0..15_000).map(|number| format!("name-{number}")));
    let names: Vec<_> = names.collect();
    let rows: Vec<_> = names[1..].iter().map(|name| format!("1000,\"{name}\"\r\n")).collect();
    fs::write(folder.join("top-pypi-packages.csv"), format!("download_count,project\r\n{}", rows.concat())).unwrap();
    fs::create_dir_all(folder.join("ranking/lib")).unwrap();
    fs::write(folder.join("ranking/package.json"), r#"{"name": "npm-high-impact", "version": "1.0.0"}"#).unwrap();
    fs::write(folder.join("ranking/lib/top-download.js"), format!("export const topDownload = [\n  '{}'\n]\n", names.join("',\n  '")))
        .unwrap();

    let guide = include_str!("../../../docs/run-a-coordinator.md");
    let lines = guide.split("```sh").find_map(|block| block.split("```").next().filter(|block| block.contains(">npm.txt"))).unwrap();
    let lines = lines.replace("--silent npm-high-impact", "--silent --offline ./ranking");
    assert!(Command::new("sh").args(["-ec", &lines]).current_dir(folder).status().unwrap().success());
    run(&place, &["watch", "add", "npm.txt", "pypi.txt"]).unwrap();
    let list = run(&place, &["watch", "list"]).unwrap();
    let count = |prefix: &str| list.lines().filter(|line| line.starts_with(prefix)).count();
    assert_eq!([count("pkg:npm/"), count("pkg:pypi/")], [12_000, 5_000]);
    assert_eq!(["pkg:npm/%40scope/name", "pkg:npm/UpperCase", "pkg:pypi/uppercase"].map(count), [1, 1, 1]);
}
