//! Finds the steps of a release workflow that run cibuildwheel for a wheel, and the version that they run. Pure.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use pep440_rs::VersionSpecifiers;
use pep508_rs::VersionOrUrl;

use super::options::selects;
use super::tags::Tags;
use crate::ecosystems::pypi::hints::Hints;
use crate::ecosystems::pypi::plan::requirement;
use crate::workflow::{CIBUILDWHEEL, Command, Job, Publication, Step, Texts, Variables, Work, inside};

pub(super) const NAME: &str = "cibuildwheel";
/// Options of the command that take a value.
const WITH_VALUE: [&str; 6] = ["platform", "archs", "output-dir", "config-file", "only", "enable"];
/// Parts of the names of jobs that build for other systems.
const OTHER_SYSTEMS: [&str; 8] = ["win", "mac", "osx", "darwin", "ios", "android", "pyodide", "wasm"];

/// One run of cibuildwheel.
#[derive(Debug)]
pub(super) struct Call<'a> {
    job: &'a Job,
    /// The place of its step in the job.
    place: usize,
    /// Its command, unless it is the action.
    command: Option<&'a Command>,
    /// The action's inputs, or the command's arguments under the same names.
    inputs: BTreeMap<String, String>,
}

impl<'a> Call<'a> {
    /// The calls that may have built a wheel of the package in `folder`, the likeliest first.
    pub(super) fn all(publications: &'a [Publication], tags: &Tags, folder: &Path) -> Vec<Self> {
        let mut all: Vec<Self> = Vec::new();
        for job in publications.iter().flat_map(Publication::jobs) {
            if all.iter().all(|known| known.job != job) {
                all.extend((0..job.steps.len()).filter_map(|place| Self::at(job, place)).filter(|call| call.may_build(tags)));
            }
        }
        let rank = |call: &Self| (call.package().as_deref() != Some(folder), call.is_for_another_system());
        let best = all.iter().map(rank).min();
        all.retain(|call| Some(rank(call)) == best);
        all
    }

    fn at(job: &'a Job, place: usize) -> Option<Self> {
        match &job.steps[place].work {
            Work::Uses { action, inputs, .. } => {
                (action == CIBUILDWHEEL).then(|| Self { job, place, command: None, inputs: inputs.clone() })
            }
            Work::Run { commands, .. } => {
                commands.iter().find_map(|command| Some(Self { job, place, command: Some(command), inputs: arguments(&command.words)? }))
            }
        }
    }

    fn step(&self) -> &'a Step {
        &self.job.steps[self.place]
    }

    /// Its variables that are options. `None` stands for a value that only the runner knew.
    pub(super) fn options(&self) -> BTreeMap<String, Option<String>> {
        let mut options = self.step().options.clone();
        let own = self.variables().iter().filter(|(name, _)| name.starts_with("CIBW_"));
        options.extend(own.map(|(name, value)| (name.clone(), Some(value.clone()))));
        options
    }

    /// Its variables on the runner. The container gets only those that the options pass on.
    pub(super) fn variables(&self) -> &'a Variables {
        self.command.map_or(&self.step().variables, |command| &command.variables)
    }

    fn may_build(&self, tags: &Tags) -> bool {
        let (options, identifier) = (self.options(), tags.identifier());
        let option = |name: &str| options.get(name)?.as_deref().filter(|value| !value.trim().is_empty());
        let input = |name: &str| self.inputs.get(name).map(String::as_str).filter(|value| !value.is_empty() && !value.contains('$'));
        input("platform").or(option("CIBW_PLATFORM")).is_none_or(|platform| ["linux", "auto"].contains(&platform))
            && input("only").or(option("CIBW_BUILD")).is_none_or(|patterns| selects(patterns, &identifier))
            && !option("CIBW_SKIP").is_some_and(|patterns| selects(patterns, &identifier))
    }

    fn is_for_another_system(&self) -> bool {
        let name = self.job.name.to_ascii_lowercase();
        !name.contains("linux") && name.split(['-', '_', '/']).any(|part| OTHER_SYSTEMS.iter().any(|system| part.starts_with(system)))
    }

    /// The folder of the package that it builds. `None` if it is not a literal folder of the tree.
    pub(super) fn package(&self) -> Option<PathBuf> {
        inside(self.folder(), self.inputs.get("package-dir").map_or(".", String::as_str))
    }

    /// The file with its settings, for the package in `package`.
    pub(super) fn config_file(&self, package: &Path) -> Option<PathBuf> {
        let named = self.inputs.get("config-file").map(String::as_str).filter(|path| !path.is_empty());
        let named = named.unwrap_or("{package}/pyproject.toml");
        match named.strip_prefix("{package}/") {
            Some(rest) => inside(package, rest),
            None => inside(self.folder(), named),
        }
    }

    fn folder(&self) -> &Path {
        self.command.map_or(Path::new(""), |command| &command.folder)
    }

    /// The versions that it may have run. `None` for a branch of the action, or a commit without its version in a comment.
    pub(super) fn versions(&self, texts: &Texts) -> Option<VersionSpecifiers> {
        let Work::Uses { reference, .. } = &self.step().work else {
            let stated = self.job.commands().flat_map(|command| &command.words).find_map(|word| stated_versions(word));
            return Some(stated.unwrap_or_else(VersionSpecifiers::empty));
        };
        let used = format!("{NAME}@{reference}");
        let comment = |line: &str| line.split_once(&used)?.1.split_once('#')?.1.split([' ', '@', '=']).find_map(versions_of_tag);
        versions_of_tag(reference).or_else(|| texts.0.values().flat_map(|text| text.lines()).find_map(comment))
    }

    /// What the job does to the tree on the runner, before this step.
    pub(super) fn hints(&self) -> Hints {
        let earlier = Job { name: self.job.name.clone(), tools: BTreeMap::new(), steps: self.job.steps[..self.place].to_vec() };
        Hints::before(&earlier, &Command::default())
    }
}

/// The arguments of a command that builds with cibuildwheel. `None` for any other command.
fn arguments(words: &[String]) -> Option<BTreeMap<String, String>> {
    let at = words.iter().rposition(|word| word.split(['=', '@', '[', '~', '<', '>']).next() == Some(NAME))?;
    let is_run = at == 0 || words[..at].iter().any(|word| ["-m", "run", "uvx"].contains(&word.as_str()));
    if !is_run || words.iter().any(|word| ["install", "--print-build-identifiers", "--version"].contains(&word.as_str())) {
        return None;
    }
    let (mut inputs, mut rest) = (BTreeMap::new(), words[at + 1..].iter());
    while let Some(word) = rest.next() {
        let (name, value) = match word.strip_prefix("--") {
            Some(name) if WITH_VALUE.contains(&name) => (name, rest.next().map_or("", String::as_str)),
            Some(option) => option.split_once('=').unwrap_or((option, "")),
            None => ("package-dir", word.as_str()),
        };
        inputs.entry(name.to_owned()).or_insert_with(|| value.to_owned());
    }
    Some(inputs)
}

/// The versions in a word such as `cibuildwheel==3.2.0` or `cibuildwheel@3.2.0`.
fn stated_versions(word: &str) -> Option<VersionSpecifiers> {
    let wanted = requirement(&Some(word).filter(|word| word.starts_with(NAME))?.replace('@', "=="))?;
    match wanted.version_or_url? {
        VersionOrUrl::VersionSpecifier(versions) if wanted.name.as_ref() == NAME => Some(versions),
        _ => None,
    }
}

/// The versions of a tag of the action. `v3.2` moves to each new patch release.
fn versions_of_tag(tag: &str) -> Option<VersionSpecifiers> {
    let version = tag.strip_prefix('v').unwrap_or(tag);
    match version.matches('.').count() {
        0 => None,
        1 => stated_versions(&format!("{NAME}=={version}.*")),
        _ => stated_versions(&format!("{NAME}=={version}")),
    }
}
