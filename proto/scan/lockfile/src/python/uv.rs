//! `uv.lock`.

use std::collections::BTreeMap;
use std::sync::Arc;

use pep508_rs::pep440_rs::Version;
use serde::Deserialize;
use toml::Spanned;

use super::{File, for_python, newest, normal, told_apart};
use crate::installation::{Condition, Dependant, Dependants};
use crate::met::{Met, Parts};
use crate::other_keys::OtherKeys;
use crate::syntax::{Lines, check_version, from_toml};
use crate::{Entry, Source};

/// Most versions of one package that dependencies are followed to. With more, all of them count as installed.
const VERSIONS_MAX: usize = 16;

#[derive(Deserialize)]
struct Lock {
    version: Option<u64>,
    /// The first releases of uv called them distributions.
    #[serde(default, alias = "distribution")]
    package: Vec<Package>,
    #[serde(rename = "requires-python")]
    python: Option<String>,
    /// Has the requirements of a script, and of a workspace that is no package.
    #[serde(default)]
    manifest: toml::Table,
}

#[derive(Deserialize)]
struct Package {
    name: Spanned<String>,
    version: Option<String>,
    source: Origin,
    sdist: Option<File>,
    #[serde(default)]
    wheels: Vec<File>,
    /// Has the dependencies, also those of extras and groups.
    #[serde(flatten)]
    rest: toml::Table,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Origin {
    Registry(String),
    Git(String),
    Url(String),
    Path(String),
    Directory(String),
    Editable(String),
    Virtual(String),
}

pub(crate) fn lock(text: &str) -> Result<Parts, String> {
    let lock: Lock = from_toml(text)?;
    check_version("version", lock.version, 1)?;
    let dependants = Arc::new(dependants(&lock));
    let lines = Lines::of(text);
    let entries = lock.package.iter().enumerate().map(|(number, package)| {
        Met::at(lines.at(package.name.span().start), entry(package)).map(|mut entry| {
            entry.installation.conditions.push(Condition::Required(Arc::clone(&dependants), number));
            entry
        })
    });
    Ok(for_python(told_apart(entries.collect()), lock.python.as_deref()))
}

/// uv writes markers at dependencies, and not at packages. Every extra and every group may be installed.
fn dependants(lock: &Lock) -> Dependants {
    let mut by_name: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    let mut dependants = vec![Vec::new(); lock.package.len()];
    for (number, package) in lock.package.iter().enumerate() {
        by_name.entry(normal(package.name.get_ref())).or_default().push(number);
        // A member of the workspace can be installed by itself.
        if matches!(package.source, Origin::Editable(_) | Origin::Virtual(_)) {
            dependants[number].push(Dependant { package: None, marker: None });
        }
    }
    let version = |text: Option<&str>| text?.parse::<Version>().ok();
    let tables = lock.package.iter().enumerate().map(|(number, package)| (Some(number), &package.rest));
    for (package, table) in tables.chain([(None, &lock.manifest)]) {
        for dependency in dependencies(table) {
            let text = |key: &str| dependency.get(key)?.as_str();
            let (wanted, marker) = (version(text("version")), text("marker").map(Arc::<str>::from));
            let named = by_name.get(&normal(text("name").unwrap_or_default())).filter(|named| named.len() <= VERSIONS_MAX);
            for &number in named.into_iter().flatten() {
                if wanted.is_none() || version(lock.package[number].version.as_deref()).is_none_or(|own| Some(own) == wanted) {
                    dependants[number].push(Dependant { package, marker: marker.clone() });
                }
            }
        }
    }
    Dependants(dependants)
}

/// The dependencies of a package or manifest, which stand in lists, and in tables of lists.
fn dependencies(table: &toml::Table) -> impl Iterator<Item = &toml::Value> {
    let keys = ["dependencies", "optional-dependencies", "dev-dependencies", "dependency-groups", "requirements"];
    let values = keys.into_iter().filter_map(|key| table.get(key));
    let lists = values.flat_map(|value| value.as_table().map_or_else(|| vec![value], |table| table.values().collect()));
    lists.filter_map(toml::Value::as_array).flatten()
}

fn entry(package: &Package) -> Result<Entry, String> {
    let files = || package.sdist.iter().chain(&package.wheels);
    let mut entry = Entry::new("pypi", package.name.get_ref(), package.version.as_deref()).with_files(files())?;
    entry.published = newest(files().map(|file| file.uploaded.as_ref()));
    OtherKeys::of(package.rest.iter().map(|(key, value)| (key.as_str(), value))).add_to(&mut entry);
    Ok(match &package.source {
        // A registry can be a folder of files.
        Origin::Registry(folder) if !folder.contains("://") => entry.from(Source::Path, Some(folder)),
        Origin::Registry(index) => entry.of_index(Some(index)),
        Origin::Git(address) => entry.from(Source::Git, Some(address)),
        Origin::Url(address) => entry.from(Source::Url, Some(address)),
        Origin::Path(path) | Origin::Directory(path) | Origin::Editable(path) | Origin::Virtual(path) => {
            entry.from(Source::Path, Some(path))
        }
    })
}
