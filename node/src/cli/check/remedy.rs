//! The table of remedies: what a maintainer changes for each conclusion, departure and assist.

use quorate_engine::finding::Finding;
use quorate_engine::pipeline::{Place, RebuildError};
use quorate_proto::PackageType;
use quorate_proto::account::{Account, Conclusion};
use quorate_proto::result::{Assist, NotAttemptedReason, Outcome, uncounted};
use quorate_proto::track_record::{Departure, DepartureKind};
use quorate_report::text::{with_causes, word};
use serde::Serialize;

use super::differences::{Differences, listed};

const BUILD_CLEAN: &str = "build again in a fresh checkout";
const COMPLETE_BUILD: &str = "make the commit install and build from the registry alone, with its lock file unchanged";
const NAME_REPOSITORY: &str =
    "name the public repository in the manifest: `Source` in `[project.urls]`, or `repository` in package.json or Cargo.toml";
const PROVENANCE: &str = "the previous release has provenance, which no check can see before the upload: publish this one with it too";

/// The assists, each with the change that makes it needless.
const ASSISTS: &[(&[&str], &str)] = &[
    (&["published-lock", "exclude-lockfile"], "commit Cargo.lock, and pack with `cargo package --locked`"),
    (&["exclude-commit", "published-commit"], "pack the pushed commit, without `--allow-dirty`"),
    (&["no-dev-dependencies", "resolver", "manifest-fields", "manifest-times", "git-head"], "pack the manifest as it is committed"),
    (&["version", "scm-version"], "commit the version, or tag the commit before you build"),
    (&["scm-branch"], "build in a checkout of the tag, and not on a branch"),
    (&["workspace-ranges"], "commit the versions of the other packages of the workspace in the manifest"),
    (&["line-endings", "links-as-text", "plain-modes", "file-modes"], "build on Linux, in a checkout without `core.autocrlf`"),
    (&["incomplete-source"], "make every submodule public, and keep the sources out of Git LFS"),
    (&["weaker-source", "attestation-contradicted"], "build the tagged commit, in a fresh checkout"),
    (&["source-date-epoch"], "no change is needed: the times in the file are harmless"),
    (&["unfiltered-registry"], "this registry has no upload times, so pin the build's requirements to keep later rebuilds equal"),
    (
        &["nearest-toolchain"],
        "nodes may use other tools than this check: build with released versions, and do not pass --machine-toolchains",
    ),
    (
        &["build-backend", "newest-build-tools", "lowest-build-tools"],
        "pin the build's requirements in the manifest or a committed lock file",
    ),
    (&["removed-python-names", "python-in-name", "top-folder", "generator-name"], "build with a current version of the build backend"),
    (&["build-option", "compressed-data", "dist-folder"], "put this setting into the manifest, so that a plain build gives the file"),
    (&["foreign-lock", "unused-lock", "called-packages"], "commit a lock file from which the package manager can install unchanged"),
    (&["left-out-requirements"], "take all requirements from the registry, and not from other addresses"),
    (&["manager-version", "packer"], "no change is needed if `packageManager` names the package manager with its version"),
    (&["workflow-python", "workflow-node", "workflow-go"], "keep this version in the release workflow, where nodes read it"),
    (&["workflow-cargo"], "no change is needed if every version of Rust gives the same files; nodes use the one that they have"),
    (
        &["workflow-commands", "workflow-action", "workflow-variables", "left-out-action", "left-out-workflow-part"],
        "move this part of the release workflow into the package's own build",
    ),
    (
        &["build-script", "workspace-script", "sibling-scripts", "packed-folder"],
        "let the package's script `prepack` make all that is packed",
    ),
    (&["failed-step", "skipped-script"], "keep steps that need the network or a developer's machine out of the packing scripts"),
    (&["skipped-checks", "shared-build"], "no change is needed: this only saves the node time"),
    (&["unfinished-scripts"], "make the published files in `build` or `prepack`, and declare the workspace packages that they need"),
    (&["no-history"], "write nothing from the history of git into published files, or commit it before the release"),
    (&["workspace-licence"], "commit a copy of the licence in the package's directory"),
    (&["build-image", "auditwheel"], "only nodes that have this build image will verify the file"),
    (&["missing-image"], "pin cibuildwheel's version or the image in the release workflow, and let the node have that image"),
    (&["uncertain-settings"], "give cibuildwheel literal settings, and an image that needs nothing installed"),
    (&["go-program", "go-linker", "packed-by-node"], "keep building the programs with `go build -trimpath`, from the tagged commit"),
    (&["uncounted-build", "recheck-at"], COMPLETE_BUILD),
    (&["tools-until"], "update the build tools, or pin them in a committed lock file"),
    (
        &["committed-recipe"],
        "a new or changed recipe counts only once the release would pass without a rebuild, so the usual cooldown applies to it",
    ),
    (&["unused-recipe", "left-out-step"], "commit a recipe that builds as you do, after trying it with `quorate-node rebuild --recipe`"),
    (&["javascript"], "no change is needed if the Node.js project has a committed lock file"),
    (&["build-tool"], "name this tool with its version among the requirements of the build system"),
    (&["javac-only"], "nodes run no Gradle plugin, so commit a recipe for every member that one generates or changes"),
    (&["local-recipe"], "commit the recipe, so that every node follows it"),
    (&["definition", "definition-drift"], "only nodes that have this definition use it: check again without --definitions"),
];

/// One thing to change or to know.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(super) struct Remedy {
    /// The name of the conclusion, outcome, departure or assist, or one of the check's own.
    pub(super) cause: String,
    pub(super) text: String,
}

/// The facts that remedies name.
pub(super) struct Release<'a> {
    pub(super) finding: &'a Finding,
    pub(super) account: &'a Account,
    /// The checkout's commit.
    pub(super) head: &'a str,
    /// The release's tag in the checkout.
    pub(super) tag: Option<&'a str>,
    /// The release's tag on any commit of the checkout.
    pub(super) any_tag: Option<&'a str>,
    /// The release's tag in the repository, if nodes have found one.
    pub(super) pushed_tag: Option<&'a str>,
    /// Whether the build tool generated the version, so that no tag should be named after it.
    pub(super) has_generated_version: bool,
}

pub(super) fn of_conclusion(release: &Release<'_>) -> Vec<Remedy> {
    let conclusion = release.account.plain_conclusion();
    let differences = Differences::of(release.finding, release.account);
    let is_of_outcome = matches!(conclusion, Conclusion::NoObjection | Conclusion::NotRebuilt);
    let cause = if is_of_outcome { release.finding.outcome.class() } else { conclusion.name() };
    let mut texts = if conclusion.awaits_commit() { Vec::new() } else { of_known_causes(&differences) };
    let is_of_repository = matches!(conclusion, Conclusion::NewRepository | Conclusion::NoRepository);
    if texts.is_empty() || is_of_repository || !differences.others.is_empty() {
        texts.insert(0, of_other_causes(release, &listed(&differences.others)));
    }
    texts.into_iter().map(|text| Remedy::new(cause, text)).collect()
}

fn of_known_causes(differences: &Differences<'_>) -> Vec<String> {
    let mut texts = Vec::new();
    if !differences.missing.is_empty() {
        texts.push(format!(
            "the file lacks {}, which the commit's build packs: run `git submodule update --init --recursive` if there are submodules, \
             run the whole build, and pack again",
            listed(&differences.missing)
        ));
    }
    if let Some((published, rebuilt)) = &differences.backends {
        texts.push(format!(
            "the file has `{published}` and the rebuild has `{rebuilt}`, so another version of the backend made it: build with \
             `python -m build`, which takes the backend from `[build-system]` as nodes do"
        ));
    }
    if differences.has_other_branch {
        texts.push("setuptools-scm wrote the name of your branch into the file: run `git switch --detach`, and build again".to_owned());
    }
    texts
}

fn of_other_causes(release: &Release<'_>, members: &str) -> String {
    let (repository, push) = (release.repository(), release.push());
    match release.account.plain_conclusion() {
        Conclusion::NoObjection | Conclusion::NotRebuilt => of_outcome(release, members),
        Conclusion::OtherRepository => {
            format!("name the established repository {repository} in the manifest, commit that, and release from it: {push}")
        }
        Conclusion::NoCommit | Conclusion::NotInRepository => format!("{repository} must be public and have this release: {push}"),
        Conclusion::UnexplainedCode | Conclusion::InertData => remove_or_commit(members),
        Conclusion::NewRepository => {
            "name the repository of the earlier releases, and push the release there. If the project has moved, transfer the old \
             repository, so that it redirects to the new one"
                .to_owned()
        }
        Conclusion::NoRepository => format!("{NAME_REPOSITORY}. A self-hosted git host needs --git-forge, here and on the nodes"),
        Conclusion::LikePredecessor | Conclusion::TooDifferent => {
            format!("make the build give the same {members} each time: commit a lock file, and keep times and paths out of the output")
        }
        Conclusion::IncompleteSource => {
            format!(
                "the rebuild lacks a step or an input for {members}: let the package's build or a committed recipe make all that is packed, \
                 pack the committed manifest, make every submodule public, and do not use Git LFS"
            )
        }
        Conclusion::OtherPacking => format!("{BUILD_CLEAN} on Linux, and pack with the usual tool; it packs {members} in another way"),
    }
}

/// The remedy where the account leaves the answer to the build.
fn of_outcome(release: &Release<'_>, members: &str) -> String {
    match &release.finding.outcome {
        Outcome::Different { .. } => remove_or_commit(members),
        Outcome::BuildFailed { summary, .. } if let Some(name) = missing_crate(summary) => format!(
            "the registry lacks the required version of {name}. If that crate is in this workspace, pack with `cargo package --workspace` \
             and check all files together, or publish {name} first"
        ),
        Outcome::BuildFailed { .. } => {
            "make the commit build with no network but the registry: declare all build requirements, and download nothing else".to_owned()
        }
        Outcome::SandboxViolation { .. } => "remove the step of the build that reaches for the network or for other files".to_owned(),
        Outcome::NotAttempted { reason: NotAttemptedReason::ForeignPlatform } => {
            "nodes rebuild a compiled wheel only in its build image: pass --build-image or --build-image-repository, or check only the \
             source distribution and any pure wheel, and publish this file unverified"
                .to_owned()
        }
        Outcome::NotAttempted { reason: NotAttemptedReason::TooLarge } => "nodes rebuild no file this large: split the package".to_owned(),
        Outcome::NotAttempted { .. } => "build with the ecosystem's usual tools, from a manifest that the commit has".to_owned(),
        _ if uncounted::because(&release.finding.assists).is_some() => COMPLETE_BUILD.to_owned(),
        _ => format!("commit the package's manifest with this name and version, and {}", release.push()),
    }
}

fn remove_or_commit(files: &str) -> String {
    format!("remove or commit {files}, and {BUILD_CLEAN}. If a script makes such a file, run it in the package's build or in a recipe")
}

/// Returns the name of the dependency that cargo did not find, according to its `log`.
fn missing_crate(log: &str) -> Option<&str> {
    let marks = ["no matching package named `", "searched package name: `", "failed to select a version for the requirement `"];
    marks.into_iter().find_map(|mark| log.split_once(mark)?.1.split(['`', ' ']).next())
}

pub(super) fn of_departure(release: &Release<'_>, departure: &Departure) -> Remedy {
    use DepartureKind as Kind;
    let subject = departure.subject.as_deref().unwrap_or("it");
    let text = match departure.kind {
        Kind::InstallScript | Kind::StartupFile => format!("remove {subject} if the package can do without it, since it runs unasked"),
        Kind::RegistryEntry => "upload the checked file itself, so that the registry's entry is its manifest".to_owned(),
        Kind::MachineCode | Kind::PlatformFile => {
            "publish compiled code in a package of its own, or ask a reviewer for an approval".to_owned()
        }
        Kind::UnexplainedMember | Kind::StrayMember => remove_or_commit(subject),
        Kind::ConstantMember | Kind::NewWords => format!("commit the change of sources or tools that alters {subject}"),
        Kind::RemovedMember => format!("pack {subject} again, or remove it from the repository too"),
        Kind::OldCode => "release a commit that follows the previous release".to_owned(),
        Kind::NoCommit | Kind::NoTag => release.push(),
        Kind::UnnamedTool | Kind::NotRebuilt => "build with the tools and steps of the previous release, or commit their change".to_owned(),
        Kind::NoProvenance => PROVENANCE.to_owned(),
        Kind::MovedTag => "release a new version, and leave the tag where it was".to_owned(),
        Kind::RewrittenHistory => "restore the commits and tags of earlier releases, and release a commit that follows them".to_owned(),
        Kind::OffBranch => "merge the commit into the branch of earlier releases, and push that branch".to_owned(),
        Kind::YoungDependency => format!("check that {subject} is the package that you mean, or wait until it is 30 days old"),
        Kind::Capability | Kind::NewlyGenerated => format!("check that this is meant, and explain it in the release notes: {subject}"),
        Kind::HiddenCode => format!("read what follows the whitespace in {subject}, and remove it unless it is yours"),
        Kind::NewCommitter => "let somebody who has committed before merge the release commit".to_owned(),
        Kind::Unsigned => "sign the tag or the commit, as for earlier releases".to_owned(),
        Kind::NewRepository => "transfer the old repository, so that it redirects to the new one".to_owned(),
        Kind::FirstRelease => {
            format!("this is a first release, so {} is taken on trust; later releases must come from there", release.repository())
        }
        _ => format!("{}: release as before, or ask a reviewer for an approval", departure.kind.meaning()),
    };
    Remedy::new(&word(&departure.kind), text)
}

pub(super) fn of_assist(assist: &Assist) -> Remedy {
    let known = ASSISTS.iter().find(|(names, _)| names.contains(&assist.name.as_str()));
    let change = known.map_or("state this in the source, since policies can refuse it", |(_, change)| change);
    Remedy::new(&assist.name, format!("{change} ({}: {})", assist.value, assist.reason))
}

pub(super) fn of_place(place: &Place) -> Option<Remedy> {
    match place {
        Place::NoPackage { page } => {
            Some(Remedy::new("unknown-package", format!("{page} does not exist. If the package has releases elsewhere, pass --registry")))
        }
        Place::Taken(_) => Some(Remedy::new("already-published", "the registry already has exactly this file, so it needs no upload")),
        _ => None,
    }
}

pub(super) fn version_taken() -> Remedy {
    Remedy::new("version-taken", "the registry already has another file for this version: raise the version, commit, tag and build again")
}

pub(super) fn unread(error: &RebuildError) -> Remedy {
    Remedy::new("repository-unread", format!("check again when the repository can be read: {}", with_causes(error)))
}

pub(super) fn other_commit(release: &Release<'_>, found: &str) -> Remedy {
    let (head, push) = (release.head, release.push());
    let text = format!(
        "nodes take {found} for this release, and the checkout is at {head}: remove the file if an earlier build has left it. Otherwise \
         build and check that commit, or {push}"
    );
    Remedy::new("other-commit", text)
}

pub(super) fn of_earlier_release() -> Remedy {
    Remedy::new("other-commit", "this file is already published, and is not of the checkout's commit: remove it from the files to upload")
}

/// `None` if no tracked file differs from the checkout's commit.
pub(super) fn uncommitted(changed: &[String]) -> Option<Remedy> {
    let names: Vec<_> = changed.iter().map(String::as_str).collect();
    let text = format!("the checkout has uncommitted changes in {}: undo them, or commit and tag them, and build again", listed(&names));
    (!names.is_empty()).then(|| Remedy::new("uncommitted", text))
}

pub(super) fn without_commit(release: &Release<'_>) -> Remedy {
    Remedy::new("other-commit", format!("nodes find no commit for this release: {NAME_REPOSITORY}, and {}", release.push()))
}

pub(super) fn unpushed_tag(release: &Release<'_>) -> Remedy {
    Remedy::new("unpushed-tag", format!("{} has the commit, but not its tag: {}", release.repository(), release.push()))
}

pub(super) fn untagged(release: &Release<'_>) -> Remedy {
    Remedy::new("untagged", format!("without a tag, nodes search the history for the commit: {}", release.push()))
}

pub(super) fn other_address(release: &Release<'_>, named: &str) -> Remedy {
    let repository = release.repository();
    Remedy::new("other-address", format!("the file names {named}, and nodes build from {repository}: name that, unless it has moved"))
}

pub(super) fn provenance() -> Remedy {
    Remedy::new("no-provenance", PROVENANCE)
}

impl Remedy {
    pub(super) fn new(cause: &str, text: impl Into<String>) -> Self {
        Self { cause: cause.to_owned(), text: text.into() }
    }
}

impl Release<'_> {
    fn repository(&self) -> &str {
        let known = self.account.repository.as_ref().or(self.account.named_repository.as_ref());
        known.map_or("the repository", String::as_str)
    }

    /// How to get the release's tag onto the checkout's commit in the repository.
    fn push(&self) -> String {
        let remote = self.account.repository.as_deref().unwrap_or("origin");
        let version = self.finding.package.version().unwrap_or_default();
        let is_pushed_elsewhere = self.finding.source.as_ref().is_some_and(|source| source.commit.as_deref() != Some(self.head));
        if let Some(tag) = self.pushed_tag.filter(|_| is_pushed_elsewhere).or(self.any_tag.filter(|_| self.tag.is_none())) {
            return format!(
                "raise the version, since {tag} is on another commit. While nothing of {version} is published, you can instead move the \
                 tag with `git tag --force {tag} && git push --force {remote} {tag}`"
            );
        }
        if let Some(tag) = self.tag {
            return format!("push the tag with `git push {remote} {tag}`");
        }
        if self.has_generated_version {
            return "tag the commit with the release's version, push the tag, and build again".to_owned();
        }
        if self.finding.package.kind() == Some(PackageType::Pypi) && version.contains('+') {
            return format!("choose a version without the local part of {version}, tag the commit with it, push the tag, and build again");
        }
        let tag = format!("v{version}");
        format!("tag the commit and push the tag with `git tag {tag} && git push {remote} {tag}`")
    }
}

#[cfg(test)]
mod tests {
    use super::{ASSISTS, missing_crate};

    #[test]
    fn cargo_names_the_crate_or_the_version_that_the_registry_lacks() {
        assert_eq!(missing_crate("Caused by:\n  no matching package named `common` found"), Some("common"));
        assert_eq!(missing_crate("  failed to select a version for the requirement `common = \"=1.1.0\"`"), Some("common"));
        assert_eq!(missing_crate("error: failed to parse manifest"), None);
    }

    #[test]
    fn every_assist_that_the_specification_lists_for_a_usual_build_has_one_remedy() {
        let specification = include_str!("../../../../docs/spec/statements.md");
        let tables = specification.split("| assist | meaning |").skip(1);
        let rows = tables.flat_map(|table| table.lines().skip(2).take_while(|line| line.starts_with('|')));
        let names = rows.filter_map(|row| row.split('|').nth(1)).flat_map(|cell| cell.split(',')).map(|name| name.trim_matches([' ', '`']));
        let names: Vec<_> = names.filter(|name| !name.starts_with("ordered-")).collect();
        assert!(names.contains(&"published-lock"), "{names:?}");
        for name in names {
            assert_eq!(ASSISTS.iter().filter(|(known, _)| known.contains(&name)).count(), 1, "{name}");
        }
    }
}
