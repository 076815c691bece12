//! Reads the workflows of a commit, and the settings that their tools read, from git alone. That is much cheaper than writing the tree.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use quorate_inspect::git::repository::Repository;
use quorate_inspect::git::repository::command::GitError;
use quorate_inspect::git::repository::objects::EntryKind;
use quorate_proto::PackageType;
use serde_json::{Map, Value};

use super::publish::is_mentioned;
use super::scope::{Scope, may_be_hint};
use super::{
    CIBUILDWHEEL, FILE_BYTES_MAX, FOLDER, Publication, Work, is_yaml, jobs, prepares_runner, publications_in, text_of, workflows_among,
};

/// Most files that are read. Those near the top come first.
const TEXTS_MAX: usize = 512;

/// The workflows, actions and TOML files of a commit, by their paths.
#[derive(Debug, Default)]
pub(crate) struct Texts(pub(crate) BTreeMap<PathBuf, String>);

impl Texts {
    pub(crate) async fn of_commit(repository: &Repository, commit: &str) -> Result<Self, GitError> {
        let mut entries = repository.entries(commit).await?;
        entries.retain(|entry| matches!(entry.kind, EntryKind::File | EntryKind::Executable) && is_wanted(Path::new(&entry.path)));
        entries.sort_by_key(|entry| entry.path.matches('/').count());
        entries.truncate(TEXTS_MAX);
        let ids: Vec<_> = entries.iter().map(|entry| entry.id.as_str()).collect();
        let contents = repository.objects(&ids, FILE_BYTES_MAX).await?;
        Ok(Self(entries.iter().zip(contents).filter_map(|(entry, bytes)| Some((PathBuf::from(&entry.path), text_of(&bytes?)))).collect()))
    }

    /// Like [`publications`](super::publications).
    pub(crate) fn publications(&self, kind: PackageType) -> Vec<Publication> {
        let names = self.0.keys().filter(|path| path.parent() == Some(Path::new(FOLDER))).cloned();
        publications_in(&workflows_among(names), kind, &|path| self.0.get(path).cloned())
    }

    /// Returns the workflows that publish, and the commit's own actions and workflows that they use, to compare them between releases.
    ///
    /// The whole documents count, because a trigger, a condition or a matrix can switch a step on. Only the versions of other repositories'
    /// actions are left out, because an action that a rebuild runs is checked as an input.
    pub(crate) fn release_documents(&self, kind: PackageType) -> Vec<(PathBuf, Value)> {
        let documents = RefCell::new(Vec::new());
        let read_and_note = |path: &Path| {
            let text = self.0.get(path)?;
            documents.borrow_mut().extend(jobs::parse(text).filter(|_| is_yaml(path)).map(|document| (path.to_owned(), document)));
            Some(text.clone())
        };
        let mut files: Vec<_> = self.publications(kind).into_iter().map(|publication| publication.file).collect();
        files.dedup();
        for file in files {
            jobs::read(&file, &read_and_note);
        }
        let mut documents = documents.into_inner();
        for (_, document) in &mut documents {
            remove_action_versions(document);
        }
        documents
    }

    /// Returns the parts of the release workflow that may change the published files, and that a rebuild may go without.
    pub(crate) fn unreliable_parts(&self, kind: PackageType) -> BTreeSet<Part> {
        let mut parts = BTreeSet::new();
        for step in self.publications(kind).iter().take(1).flat_map(Publication::jobs).flat_map(|job| &job.steps) {
            if let Work::Uses { action, reference, inputs } = &step.work
                && !prepares_runner(action)
                && action != CIBUILDWHEEL
            {
                parts.insert(Part { name: format!("the action {action}@{reference}"), content: format!("{inputs:?}") });
            }
        }
        for (_, document) in self.release_documents(kind) {
            add_computed_parts(&document, &document, &mut parts);
        }
        // Another repository's workflow is not read at all, so only its name can show that it publishes.
        for document in self.0.iter().filter(|(path, _)| path.starts_with(FOLDER)).filter_map(|(_, text)| jobs::parse(text)) {
            for job in document["jobs"].as_object().into_iter().flat_map(Map::values) {
                let called = job["uses"].as_str().filter(|uses| !uses.starts_with('.') && is_mentioned(uses));
                parts.extend(called.map(|uses| Part { name: format!("the workflow {uses}"), content: job["with"].to_string() }));
            }
        }
        parts
    }
}

/// An action, a workflow, a variable or a script of a release workflow.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Part {
    /// The words for people, such as `the action OWNER/REPOSITORY@REFERENCE`.
    pub(crate) name: String,
    /// Its inputs or its text, to compare it between releases.
    content: String,
}

/// Adds the variables that a rebuild drops, and the scripts with an expression. Any part of the `document` may feed a variable.
fn add_computed_parts(value: &Value, document: &Value, parts: &mut BTreeSet<Part>) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| add_computed_parts(item, document, parts)),
        Value::Object(members) => {
            let kept = Scope::default().with_env(value).variables();
            let dropped = value["env"].as_object().into_iter().flatten().filter(|(name, _)| may_be_hint(name) && !kept.contains_key(*name));
            parts.extend(dropped.map(|(name, _)| Part { name: format!("the variable {name}"), content: document.to_string() }));
            let script = value["run"].as_str().unwrap_or_default();
            let line = script.lines().find(|line| line.contains("${{") || line.contains("GITHUB_ENV")).map(str::trim);
            parts.extend(line.map(|line| Part { name: format!("the command `{line:.100}`"), content: script.to_owned() }));
            members.values().for_each(|member| add_computed_parts(member, document, parts));
        }
        _ => {}
    }
}

fn remove_action_versions(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_action_versions),
        Value::Object(members) => {
            if let Some(Value::String(uses)) =
                members.get_mut("uses").filter(|uses| !uses.as_str().is_some_and(|uses| uses.starts_with('.')))
            {
                uses.truncate(uses.find('@').unwrap_or(uses.len()));
            }
            // Variables and inputs may have any name, and their values reach the build.
            members
                .iter_mut()
                .filter(|(name, _)| !["env", "with", "strategy"].contains(&name.as_str()))
                .for_each(|(_, member)| remove_action_versions(member));
        }
        _ => {}
    }
}

fn is_wanted(path: &Path) -> bool {
    let is_of_actions = path.starts_with(FOLDER) || path.file_stem().is_some_and(|stem| stem == "action");
    (is_yaml(path) && is_of_actions) || path.extension().is_some_and(|end| end == "toml")
}
