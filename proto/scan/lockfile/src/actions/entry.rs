//! Represents a `uses:` key as an [`Entry`], so that an action is checked and reported like any other dependency.

use std::collections::HashSet;

use quorate_proto::Purl;
use quorate_proto::action::{ActionError, ActionName, ActionRef, CommitId, VersionTag};

use super::{Definition, LockedActions, Runs, Use, UseTarget};
use crate::{Entry, Fault, Source};

const NOT_IN_REPOSITORY: &str = "the repository has no such action, so what a job puts there at run time is not checked";
const IN_WORKSPACE: &str = "it is a path in the workspace of the job that calls the action, so what a job puts there is not checked";
const DOCKERFILE: &str = "it builds and runs a container image, and the contents of that image are not checked";

/// What an [`Entry`] knows about the action that it stands for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ActionUse {
    target: UseTarget,
    written: String,
    comment: Option<String>,
    commit: Option<CommitId>,
    is_resolved: bool,
    /// The package URLs of the commit and of its full version tags.
    releases: Vec<Purl>,
    used_by: Vec<ActionRef>,
    unchecked_reason: Option<&'static str>,
    /// The commits that `actions.lock` has for what this action uses.
    locked: LockedActions,
}

impl ActionUse {
    /// Returns what the `uses:` key names.
    pub fn target(&self) -> &UseTarget {
        &self.target
    }

    /// Returns the repository, directory and reference, unless the key names a path or an image.
    pub fn reference(&self) -> Option<&ActionRef> {
        if let UseTarget::Remote(reference) = &self.target { Some(reference) } else { None }
    }

    /// Returns the value of the key as it is written.
    pub fn written(&self) -> &str {
        &self.written
    }

    /// Returns the version that the comment beside the key names.
    pub fn comment(&self) -> Option<&str> {
        self.comment.as_deref()
    }

    /// Returns the commit that the reference was resolved to, or else the one that it pins.
    pub fn commit(&self) -> Option<&CommitId> {
        self.commit.as_ref()
    }

    /// Returns whether the reference is written as a full commit ID.
    pub fn is_pinned(&self) -> bool {
        self.reference().is_some_and(|reference| reference.commit().is_some())
    }

    /// Returns whether [`Entry::resolve_action`] has been applied.
    pub fn is_resolved(&self) -> bool {
        self.is_resolved
    }

    /// Returns the actions through which the project uses this one, starting with the one that the project names itself.
    pub fn used_by(&self) -> &[ActionRef] {
        &self.used_by
    }

    /// Returns why a local action cannot be checked. A local action that can be read has no entry, because it is the project's own code.
    pub fn unchecked_reason(&self) -> Option<&str> {
        self.unchecked_reason
    }

    /// Returns what two mentions must share to have the same findings.
    pub(crate) fn identity(&self) -> (&UseTarget, Option<&str>, Option<&str>) {
        (&self.target, self.comment(), self.unchecked_reason)
    }
}

/// Returns the entries of one of the project's own files. Mentions with the same reference and comment become one entry.
///
/// `directory` is the path of the action in its repository, if the file is a manifest. The result has an entry for every local action,
/// and the caller replaces those that it finds with what they use.
pub fn entries(definition: Definition, directory: &str) -> Vec<Entry> {
    let mut seen = HashSet::new();
    let uses = definition.uses.into_iter().filter(|used| seen.insert((used.target.clone(), used.comment.clone())));
    let faults =
        definition.faults.into_iter().map(|fault| Entry { line: Some(fault.line), unread: Some(fault.reason), ..Entry::default() });
    let mut entries: Vec<_> = uses.map(Entry::of_action).chain(faults).collect();
    entries.sort_by_key(|entry| entry.line);
    if let Some(Runs::Image(image)) = definition.runs {
        entries.push(match UseTarget::of_step(&image) {
            Ok(target @ UseTarget::Image(_)) => Entry::of_action(Use { line: 0, target, written: image, comment: None }),
            _ => Entry::of_use(Use { line: 0, target: UseTarget::Local(directory.to_owned()), written: image, comment: None }, DOCKERFILE),
        });
    }
    entries
}

impl Entry {
    /// Returns the entry of a `uses:` key.
    ///
    /// Until the reference is [resolved](Self::resolve_action), the version is what the line claims. A moving tag or a branch claims
    /// none, and becomes the `constraint`.
    pub fn of_action(used: Use) -> Self {
        Self::of_use(used, NOT_IN_REPOSITORY)
    }

    /// Returns the entry that stands for this one if the workflow's lock file pins its reference. It has the line of that file.
    pub fn locked_by(&self, locked: &LockedActions) -> Option<Self> {
        let ActionUse { target, written, comment, .. } = self.action()?.clone();
        let mut used = Use { line: 0, target, written, comment };
        let (line, below) = locked.apply(&mut used)?;
        let mut entry = Self::of_action(Use { line, ..used });
        below.pins().for_each(|pin| entry.installation.note(&pin));
        entry.installation.action.as_mut()?.locked = below;
        Some(entry)
    }

    fn of_use(used: Use, reason_if_local: &'static str) -> Self {
        let Use { line, target, written, comment } = used;
        let entry = match &target {
            UseTarget::Remote(reference) => Self::of_reference(reference, comment.as_deref()),
            UseTarget::Image(image) => Self { name: Some(image.clone()), ..Self::default() }.from(Source::Url, Some(image)),
            UseTarget::Local(_) | UseTarget::Sibling(_) => {
                Self { name: Some(target.to_string()), ..Self::default() }.from(Source::Path, None)
            }
        };
        let mut entry = Self { line: Some(line).filter(|line| *line > 0), ..entry };
        let unchecked_reason = (entry.source == Some(Source::Path)).then_some(reason_if_local);
        let mut action = ActionUse {
            target,
            written,
            comment,
            commit: None,
            is_resolved: false,
            releases: Vec::new(),
            used_by: Vec::new(),
            unchecked_reason,
            locked: LockedActions::default(),
        };
        if let Some((name, commit)) = action.reference().and_then(|reference| Some((reference.name().clone(), reference.commit()?))) {
            entry.digests.insert(name.digest(&commit).into());
            action.releases.extend(name.release(commit.as_str()));
            action.commit = Some(commit);
        }
        entry.installation.action = Some(Box::new(action));
        entry
    }

    fn of_reference(reference: &ActionRef, comment: Option<&str>) -> Self {
        let is_full = |tag: &&str| VersionTag::of(tag).is_some_and(VersionTag::is_full);
        let name = reference.name();
        let written = reference.reference();
        let version = if reference.commit().is_some() { comment.filter(is_full).or(Some(written)) } else { Some(written).filter(is_full) };
        Self {
            purl: Some(version.and_then(|version| name.release(version).ok()).unwrap_or_else(|| name.package())),
            name: Some(name.to_string()),
            version: version.map(str::to_owned),
            constraint: version.is_none().then(|| written.to_owned()),
            ..Self::default()
        }
    }

    /// Turns a `pkg:github` or `pkg:githubactions` entry of an SBOM into the entry of an action. Other entries stay as they are.
    pub fn treat_as_action(&mut self) {
        let is_of_github = |purl: &&Purl| ["github", "githubactions"].contains(&purl.package_type());
        let Some(purl) = self.purl.as_ref().filter(is_of_github).filter(|_| self.action().is_none()) else { return };
        let Ok(in_purl) = purl.path().parse::<ActionName>() else { return };
        // Some tools write the action's directory only in the name.
        let named = self.name.as_deref().and_then(|name| name.parse::<ActionName>().ok());
        let name = named.filter(|name| name.repository() == in_purl.repository() && in_purl.path().is_empty()).unwrap_or(in_purl);
        if let Some(reference) = purl.version().and_then(|version| ActionRef::new(name, version).ok()) {
            *self = Self { line: self.line, ..Self::of_action(Use::remote(reference, None)) };
        }
    }

    /// Returns the action that the entry stands for, or `None` if it stands for a package.
    pub fn action(&self) -> Option<&ActionUse> {
        self.installation.action.as_deref()
    }

    /// Returns the entry of something that this action uses. It has the line of this entry, because that line is what the project can change.
    #[must_use]
    pub fn nested_action(&self, mut used: Use) -> Self {
        if let UseTarget::Sibling(path) = &used.target {
            let Some(reference) = self.sibling(path) else {
                return self
                    .nested_fault(&Fault { line: used.line, reason: format!("`uses` cannot be checked, because {}", ActionError::Path) });
            };
            used.target = UseTarget::Remote(reference);
            used.comment = None;
        }
        let locked = self.action().map_or_default(|parent| parent.locked.clone());
        locked.apply(&mut used);
        let mut nested = Self { line: self.line, ..Self::of_use(used, IN_WORKSPACE) };
        if let Some((action, parent)) = nested.installation.action.as_mut().zip(self.action()) {
            action.used_by = parent.used_by.iter().chain(parent.reference()).cloned().collect();
            action.locked = locked;
        }
        nested
    }

    /// Returns the reference to another path in the repository and commit of this action.
    fn sibling(&self, path: &str) -> Option<ActionRef> {
        let action = self.action()?;
        let reference = action.reference()?;
        let name = format!("{}/{path}", reference.name().repository()).parse().ok()?;
        ActionRef::new(name, action.commit().map_or(reference.reference(), CommitId::as_str)).ok()
    }

    /// Returns an entry that stands for a line in this action's own definition that could not be read.
    #[must_use]
    pub fn nested_fault(&self, fault: &Fault) -> Self {
        let name = self.action().map_or_default(|action| action.target.to_string());
        let reason = format!("in line {} of the definition of {name}, {}", fault.line, fault.reason);
        Self { line: self.line, unread: Some(reason), ..Self::default() }
    }

    /// Records the commit that the reference leads to, its canonical version, and all full version tags of that commit.
    ///
    /// An entry that names no remote action stays as it is.
    pub fn resolve_action(&mut self, commit: &CommitId, version: &str, full_tags: &[String]) -> Result<(), ActionError> {
        let Some(action) = &mut self.installation.action else { return Ok(()) };
        let Some(name) = action.reference().map(|reference| reference.name().clone()) else { return Ok(()) };
        self.purl = Some(name.release(version)?);
        self.version = Some(version.to_owned());
        self.constraint = None;
        self.digests = [name.digest(commit).into()].into();
        let versions = [commit.as_str()].into_iter().chain(full_tags.iter().map(String::as_str));
        action.releases = versions.filter_map(|version| name.release(version).ok()).collect();
        action.commit = Some(commit.clone());
        action.is_resolved = true;
        Ok(())
    }

    /// Returns the package URLs other than `purl` under which advisories and lists may name the entry.
    ///
    /// These are the source package of a Debian package, and the commit and the full version tags of an action.
    pub fn other_purls(&self) -> impl Iterator<Item = &Purl> {
        let releases = self.action().into_iter().flat_map(|action| &action.releases);
        self.source_package.iter().chain(releases).filter(|purl| Some(*purl) != self.purl.as_ref())
    }
}
