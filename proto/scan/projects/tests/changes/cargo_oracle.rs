//! Compares the findings about seeded changes to a cargo workspace with what the real cargo then adds to the lock file.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use quorate_lockfile::cargo::{Index, IndexAnswer, Summary};
use quorate_proto::Digest;
use serde_json::{Value, json};

use super::{Repository, run};

const SEEDS: u32 = 150;
const CRATES: usize = 24;
const FEATURES: [&str; 3] = ["default", "one", "two"];
const SETTINGS: &str = "[source.crates-io]\nreplace-with = 'own'\n[source.own]\nlocal-registry = 'registry'";
/// The directory of each local crate, and the local crates on which it depends. Only `app` and `member` are in the workspace.
const LOCAL: [(&str, &[&str]); 4] =
    [("app", &["member", "excluded"]), ("app/member", &["../../helper"]), ("app/excluded", &[]), ("helper", &[])];

struct Random(Cell<Digest>);

impl Random {
    fn below(&self, limit: usize) -> usize {
        self.0.set(Digest::of(self.0.get().as_bytes()));
        usize::from(self.0.get().as_bytes()[0]) % limit
    }

    /// Returns the switches of a dependency, in the spelling that both an index and a manifest accept.
    fn switches(&self) -> Value {
        let features: Vec<_> = FEATURES[1..].iter().filter(|_| self.below(4) == 0).collect();
        json!({ "optional": self.below(3) > 0, "default_features": self.below(2) == 0, "features": features })
    }

    fn features(&self, dependencies: &[(String, Value)]) -> Value {
        let value = |(key, how): &(String, Value)| {
            let feature = FEATURES[1 + self.below(2)];
            match self.below(9) {
                0 => Some(format!("{key}/{feature}")),
                1 if how["optional"] == true => Some(format!("{key}?/{feature}")),
                2 if how["optional"] == true => Some(if key.starts_with("alias") { key.clone() } else { format!("dep:{key}") }),
                _ => None,
            }
        };
        FEATURES.iter().map(|name| (*name, dependencies.iter().filter_map(value).collect::<Value>())).collect()
    }

    /// Returns dependencies on these crates of the registry. Every third crate is renamed.
    fn dependencies(&self, numbers: BTreeSet<usize>) -> Vec<(String, Value)> {
        let dependency = |number: usize| {
            let mut how = self.switches();
            how["package"] = format!("crate{number}").into();
            (format!("{}{number}", if number.is_multiple_of(3) { "alias" } else { "crate" }), how)
        };
        numbers.into_iter().filter(|number| *number < CRATES).map(dependency).collect()
    }

    fn index_line(&self, number: usize) -> String {
        let mut dependencies = self.dependencies((0..3).map(|_| number + 1 + self.below(12)).collect());
        let features = self.features(&dependencies);
        for (key, how) in &mut dependencies {
            (how["name"], how["req"]) = (key.as_str().into(), "^1".into());
        }
        let (name, dependencies): (_, Vec<_>) = (format!("crate{number}"), dependencies.into_iter().map(|(_, how)| how).collect());
        json!({ "name": name, "vers": "1.0.0", "cksum": "0".repeat(64), "deps": dependencies, "features": {}, "features2": features, "v": 2 })
            .to_string()
    }

    /// Returns a manifest of one of the `LOCAL` crates. It always has the same dependencies, but with random switches.
    fn manifest(&self, number: usize) -> String {
        let (directory, local) = LOCAL[number];
        let name_of = |directory: &str| directory.rsplit('/').next().unwrap().to_owned();
        let mut dependencies = self.dependencies([number, number + 1].into());
        for (_, how) in &mut dependencies {
            how["version"] = "1".into();
        }
        for path in local {
            let mut how = self.switches();
            how["path"] = (*path).into();
            dependencies.push((name_of(path), how));
        }
        let mut manifest = json!({
            "package": { "name": name_of(directory), "version": "1.0.0", "edition": "2021" },
            "lib": { "path": "lib.rs" },
            "features": self.features(&dependencies),
            "dependencies": dependencies.into_iter().collect::<Value>(),
        });
        if directory == "app" {
            manifest["workspace"] = json!({ "exclude": ["excluded"] });
        }
        toml::to_string(&manifest).unwrap()
    }
}

fn update_lock_file(repository: &Repository) {
    let mut cargo = Command::new(env!("CARGO"));
    run(cargo
        .args(["update", "--workspace", "--offline"])
        .env("CARGO_HOME", repository.path(".git/cargo"))
        .current_dir(repository.path("app")));
}

fn locked_crates(repository: &Repository) -> BTreeSet<String> {
    let lock = fs::read_to_string(repository.path("app/Cargo.lock")).unwrap();
    lock.lines().filter_map(|line| line.strip_prefix("name = ")).filter(|name| name.contains("crate")).map(str::to_owned).collect()
}

/// Removes a crate from the lock file, together with every reference to it.
fn remove_crate(repository: &Repository, quoted_name: &str) {
    let lock = fs::read_to_string(repository.path("app/Cargo.lock")).unwrap().replace(&format!(" {quoted_name},\n"), "");
    let kept: Vec<_> = lock.split("\n\n").filter(|package| !package.contains(quoted_name)).collect();
    repository.write(&[("app/Cargo.lock", &kept.join("\n\n"))]);
}

fn has_finding(repository: &Repository) -> bool {
    repository.changes("app").cargo_changes.iter().any(|change| {
        let mut index = Index::new();
        while let Some(questions) = Some(change.questions(&index)).filter(|questions| !questions.is_empty()) {
            for release in questions {
                let line = fs::read_to_string(repository.path(&format!("registry/index/cr/at/{}", release.name))).unwrap();
                index.insert(release.clone(), IndexAnswer::Listed(Summary::of_index_line(&line, &release).unwrap()));
            }
        }
        !change.findings(&index).items.is_empty()
    })
}

#[test]
fn a_change_has_a_finding_exactly_if_cargo_adds_a_crate_to_the_lock_file() {
    let mut outdated = 0;
    for seed in 0..SEEDS {
        let random = Random(Cell::new(Digest::of(&seed.to_be_bytes())));
        let repository = Repository::with(&[(".cargo/config.toml", SETTINGS)]);
        let write_manifest = |number: usize| repository.write(&[(&format!("{}/Cargo.toml", LOCAL[number].0), &random.manifest(number))]);
        for number in 0..CRATES {
            repository.write(&[(&format!("registry/index/cr/at/crate{number}"), &random.index_line(number))]);
        }
        (0..LOCAL.len()).for_each(write_manifest);
        update_lock_file(&repository);
        repository.commit();

        write_manifest(random.below(LOCAL.len()));
        if seed.is_multiple_of(3) {
            update_lock_file(&repository);
            remove_crate(&repository, &format!("\"crate{}\"", random.below(CRATES)));
        }
        let (is_found, before) = (has_finding(&repository), locked_crates(&repository));
        update_lock_file(&repository);
        assert_eq!(is_found, !locked_crates(&repository).is_subset(&before), "seed {seed}");
        assert!(!has_finding(&repository), "seed {seed}, with the lock file that cargo has written");
        outdated += u32::from(is_found);
    }
    assert!(
        (SEEDS / 5..SEEDS * 4 / 5).contains(&outdated),
        "{outdated} changes leave the lock file outdated, so one answer is hardly tested"
    );
}
