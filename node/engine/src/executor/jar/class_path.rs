//! Runs the step `maven/download`, which gets the jars that a compiler needs. It runs no code.
//!
//! The nearest declaration of an artifact wins, and exclusions and ranges are ignored. Where Maven or Gradle would choose otherwise, the
//! build at worst fails or differs.

use std::collections::{BTreeSet, VecDeque};
use std::fs;

use memchr::memmem;
use quorate_inspect::registry::maven::repository::{Repository, is_plain};
use quorate_proto::result::Phase;
use quorate_registries::RegistryError;
use quorate_rules::packaging::maven::pom::{Coordinates, Dependency, filled};

use crate::build_dir::{BuildError, Failure};
use crate::ecosystem::{LEFT_OUT_REQUIREMENTS, assist};
use crate::executor::proxies::maven::fetched;
use crate::executor::session::Session;
use crate::executor::subject::{OwnRegistry, UploadValue, from_upload};
use crate::proxy::describe;

/// The folder of the jars, below the tools folder.
pub(crate) const JARS: &str = "jars";
const JARS_MAX: usize = 200;
const JARS_BYTES_MAX: u64 = 1 << 30;
const JAR_BYTES_MAX: u64 = 128 << 20;
/// The maximum number of imported POMs that are read for one artifact.
const IMPORTS_MAX: usize = 16;
/// The member that marks a jar of Kotlin Multiplatform.
const KOTLIN_MARK: &[u8] = b"kotlin-project-structure-metadata.json";

pub(in crate::executor) async fn download(session: &mut Session<'_>, artifacts: &[String]) -> Result<(), BuildError> {
    let OwnRegistry::Maven(repository, withheld) = &session.subject.registry else {
        return Err(Failure::found(Phase::Plan, "`maven/download` works only for a Maven artifact").into());
    };
    let mut open = VecDeque::new();
    if let Some(own) = from_upload!(session.subject, UploadValue::Dependencies(own) => own) {
        let all = dependencies(repository, own).await?.into_iter();
        open.extend(all.filter(|one| one.scope != "test").map(|one| one.coordinates));
    }
    for text in artifacts {
        open.push_back(parse(text).ok_or_else(|| Failure::found(Phase::Plan, format!("{text:?} is not `group:artifact:version`")))?);
    }
    let folder = session.dir.tools().join(JARS);
    fs::create_dir_all(&folder)?;
    let (mut seen, mut lacking, mut bytes_left) = (BTreeSet::new(), Vec::new(), JARS_BYTES_MAX);
    while let Some(artifact) = open.pop_front().filter(|_| seen.len() < JARS_MAX) {
        let (name, path) = (format!("{}:{}", artifact.group, artifact.artifact), artifact.path(".jar"));
        let is_offered = path.split('/').all(is_plain) && !withheld.hides(&(artifact.folder() + &artifact.version));
        let Some(url) = repository.address(&artifact, ".jar").filter(|_| is_offered && seen.insert(name.clone())) else { continue };
        let passed_on = |one: &Dependency| !one.is_optional && ["", "compile"].contains(&one.scope.as_str());
        open.extend(dependencies(repository, &artifact).await?.into_iter().filter(passed_on).map(|one| one.coordinates));
        let bytes = unless_missing(repository.http.lasting(&url, bytes_left.min(JAR_BYTES_MAX)).await)?;
        let Some((file, bytes)) = bytes.and_then(|bytes| Some((fetched(&path, url, &bytes)?, bytes))) else {
            lacking.push(name);
            continue;
        };
        // A library for several platforms of Kotlin has an empty jar, and only Gradle's own metadata leads to the one for the JVM.
        if memmem::find(&bytes, b".class").is_none() && memmem::find(&bytes, KOTLIN_MARK).is_some() {
            open.push_front(Coordinates { artifact: format!("{}-jvm", artifact.artifact), ..artifact });
        }
        bytes_left -= file.size_bytes;
        fs::write(folder.join(file.name.as_str()), bytes)?;
        session.progress.notes.inputs.files.insert(path, file);
    }
    let left_out = assist(LEFT_OUT_REQUIREMENTS, &format!("{:.300}", lacking.join(" ")), "the repository has no jar of them");
    session.progress.notes.assists.extend((!lacking.is_empty()).then_some(left_out));
    Ok(session.dir.hand_over()?)
}

/// Parses `group:artifact:version`.
pub(crate) fn parse(text: &str) -> Option<Coordinates> {
    let [group, artifact, version] = text.split(':').collect::<Vec<_>>()[..] else { return None };
    let [group, artifact, version] = [group, artifact, version].map(|part| is_plain(part).then(|| part.to_owned()));
    Some(Coordinates { group: group?, artifact: artifact?, version: version? })
}

/// Returns the dependencies of a release, with the versions that its parents and their imports manage.
async fn dependencies(repository: &Repository, release: &Coordinates) -> Result<Vec<Dependency>, BuildError> {
    let (mut direct, mut managed) = declared(repository, release).await?;
    for _ in 0..IMPORTS_MAX {
        for one in direct.iter_mut().filter(|one| one.coordinates.version.is_empty()) {
            if let Some(entry) = managed.iter().find(|entry| entry.coordinates.at("") == one.coordinates) {
                one.coordinates.version.clone_from(&entry.coordinates.version);
            }
        }
        let is_open = direct.iter().any(|one| one.coordinates.version.is_empty());
        let Some(import) = managed.iter().position(|entry| is_open && entry.scope == "import") else { break };
        let imported = managed.remove(import).coordinates;
        managed.extend(declared(repository, &imported).await?.1);
    }
    Ok(direct)
}

/// Returns the dependencies and the managed versions that a POM and its parents declare.
async fn declared(repository: &Repository, release: &Coordinates) -> Result<(Vec<Dependency>, Vec<Dependency>), BuildError> {
    let poms = unless_missing(repository.with_parents(release).await)?.unwrap_or_default();
    let properties = poms.iter().rev().flat_map(|pom| pom.properties.clone()).collect();
    let resolved = |one: &Dependency| {
        let mut one = one.clone();
        let Coordinates { group, artifact, version } = &mut one.coordinates;
        for text in [group, artifact, version] {
            // A property often names another one.
            *text = filled(&filled(text, &properties), &properties);
        }
        one
    };
    let direct = poms.iter().flat_map(|pom| &pom.dependencies).map(resolved).collect();
    Ok((direct, poms.iter().flat_map(|pom| &pom.managed).map(resolved).collect()))
}

fn unless_missing<T>(answer: Result<T, RegistryError>) -> Result<Option<T>, BuildError> {
    match answer {
        Err(error) if error.is_temporary() => Err(BuildError::Registry(describe(&error))),
        answer => Ok(answer.ok()),
    }
}
