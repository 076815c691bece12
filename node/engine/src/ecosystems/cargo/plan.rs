//! Plans how to pack a crate: which cargo, which lock file, and the date at which registries are read. Pure.
//!
//! The published archive shows which versions of cargo are possible. The publication date orders them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;

use quorate_proto::Timestamp;
use quorate_proto::comparison::{DifferenceClass, Level};
use quorate_proto::result::{Assist, Outcome, Phase};
use quorate_registries::cargo::index::Line;
use semver::Version;

use crate::ecosystem::{NEAREST_TOOLCHAIN, ToolchainUse, Tried, assist};
use crate::ecosystems::cargo::release::Facts;
use crate::ecosystems::cargo::release::fingerprint::Fingerprint;
use crate::ecosystems::cargo::resolve::Manifest;
use crate::executor::cargo::{SPARSE_SINCE, lock};
use crate::executor::subject::{Plan, Taken, UploadValue};
use crate::executor::toolchains::cargo::nearest;
use crate::recipe::{CargoPackage, Directory, Git, Output, Recipe, ToolName};

mod manifests;

/// Most versions of cargo to try per candidate: those available on this machine, and those that would first
/// have to be downloaded.
const HELD_MAX: usize = 2;
const BROUGHT_MAX: usize = 2;
/// The first cargo that always adds a lock file, but has a flag against it.
const EXCLUDES_LOCK_SINCE: u64 = 90;
/// The first cargo that records the commit, in `.cargo_vcs_info.json`.
const RECORDS_COMMIT_SINCE: u64 = 30;
/// Files that cargo itself writes into an archive.
const GENERATED: [&str; 3] = ["Cargo.toml", "Cargo.lock", ".cargo_vcs_info.json"];

/// One way to pack the crate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// The cargo to use.
    pub cargo: Choice,
    /// The lock file to use.
    pub lock: Lock,
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.cargo {
            Choice::Version(version) => write!(f, "cargo={version}"),
            Choice::Nearest => write!(f, "cargo=nearest"),
            Choice::Newest => write!(f, "cargo=ordered-newest"),
        }?;
        f.write_str(match self.lock {
            Lock::Own => " lock=own",
            Lock::Published => " lock=published",
        })
    }
}

/// Selects a cargo.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Choice {
    /// Exactly this minor version.
    Version(Version),
    /// The nearest version that is available.
    Nearest,
    /// The newest version that is available, because somebody ordered that.
    Newest,
}

/// Selects a lock file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lock {
    /// The repository's own, else one that cargo resolves as of the publication date.
    Own,
    /// The published one. It is an input of the build, and cargo checks it.
    Published,
}

/// Input for a plan.
#[derive(Debug)]
pub struct Basis<'a> {
    /// Facts from the published file.
    pub facts: &'a Facts,
    /// The folder of the package in the tree.
    pub folder: PathBuf,
    /// Facts from the source tree.
    pub manifest: &'a Manifest,
    /// Whether the tree comes from a commit.
    pub is_commit: bool,
    /// The commit that the published file names, if it cannot give that file.
    pub lost_commit: Option<String>,
    /// The version of the cargo that runs the build.
    pub cargo: &'a Version,
}

/// An attempt that does not apply to this source.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// The published lock file must not replace one from the repository.
    #[error("the repository already has a lock file; the published one is not used")]
    OwnLock,
}

/// Lists the versions of cargo that may have packed a crate, likeliest first.
///
/// `lines` are the index lines of the crate `cargo`: its version 0.(N+1) is cargo 1.N. Available versions come
/// first, because equal bytes are proof enough whichever cargo made them.
pub fn cargos(lines: &[Line], published_at: Option<Timestamp>, print: &Fingerprint, held: &BTreeSet<u64>) -> Vec<Version> {
    let mut releases: BTreeMap<u64, Option<Timestamp>> = BTreeMap::new();
    let mut compressors: BTreeMap<u64, String> = BTreeMap::new();
    for line in lines.iter().filter(|line| line.version.major == 0 && line.version.pre.is_empty()) {
        let Some(minor) = line.version.minor.checked_sub(1) else { continue };
        let first = releases.entry(minor).or_insert(line.published_at);
        // `None` is less than any time. If one line has no time, keep the one that is known.
        *first = (*first).min(line.published_at).or(*first);
        compressors.insert(minor, compressor(line));
    }
    let is_out = |time: &Option<Timestamp>| published_at.is_none() || time.is_some_and(|time| Some(time) <= published_at);
    let Some(stable) = releases.iter().filter(|(_, time)| is_out(time)).map(|(minor, _)| *minor).max() else { return Vec::new() };
    let bounds = print.bounds();
    let mut fitting: Vec<u64> = releases.into_keys().filter(|minor| bounds.contains(minor)).collect();
    // Order by distance from the stable version of that day: that one, the one before, the next, and so on.
    fitting.sort_by_key(|minor| if *minor > stable { (minor - stable) * 2 } else { (stable - minor) * 2 - u64::from(*minor < stable) });
    let likeliest = fitting.first().copied();
    // Another compressor writes the same archive with different bytes.
    let is_alike = |minor: &u64| compressors.get(minor) == likeliest.and_then(|minor| compressors.get(&minor));
    let (at_hand, mut others): (Vec<_>, Vec<_>) = fitting.into_iter().partition(|minor| held.contains(minor) && is_alike(minor));
    // A missing version is a download of 200 MB. If an available one fits, only the likeliest is worth that.
    others.retain(|minor| at_hand.is_empty() || Some(*minor) == likeliest);
    at_hand.into_iter().take(HELD_MAX).chain(others.into_iter().take(BROUGHT_MAX)).map(|minor| Version::new(1, minor, 0)).collect()
}

/// The features of `flate2` that a version of cargo asks for. They select its compressor.
fn compressor(line: &Line) -> String {
    let line: serde_json::Value = serde_json::from_str(&line.text).unwrap_or_default();
    let dependency = line["deps"].as_array().into_iter().flatten().find(|dependency| dependency["name"] == "flate2");
    dependency.map_or_default(|dependency| dependency["features"].to_string())
}

/// The first way to pack with today's cargo, if somebody ordered it.
pub const ORDERED: Attempt = Attempt { cargo: Choice::Newest, lock: Lock::Own };

/// Returns the attempt for a written recipe that asks for the published lock file.
pub(super) fn with_published_lock(attempt: &Attempt, facts: &Facts, manifest: &Manifest) -> Attempt {
    let is_usable = !manifest.has_lock && facts.published.lock.as_deref().is_some_and(lock::is_checkable);
    Attempt { lock: if is_usable { Lock::Published } else { Lock::Own }, ..attempt.clone() }
}

/// Chooses the next attempt from the outcomes so far.
pub fn next_attempt(tried: &[Tried<Attempt>], facts: &Facts, toolchains: ToolchainUse) -> Option<Attempt> {
    let own = |cargo| Attempt { cargo, lock: Lock::Own };
    let Some(Tried { attempt: last, outcome, .. }) = tried.last() else {
        let exact = facts.cargos.first().filter(|version| toolchains == ToolchainUse::Exact && !is_costly(version, facts));
        return Some(own(exact.cloned().map_or(Choice::Nearest, Choice::Version)));
    };
    if last.lock == Lock::Own && facts.published.lock.as_deref().is_some_and(lock::is_checkable) && may_be_the_lock(outcome) {
        return Some(Attempt { cargo: last.cargo.clone(), lock: Lock::Published });
    }
    if toolchains == ToolchainUse::Machine || last.cargo == Choice::Newest {
        return None;
    }
    let worth = another_cargo(tried, facts);
    let is_new = |version: &&Version| tried.iter().all(|tried| tried.attempt.cargo != Choice::Version((*version).clone()));
    let is_worth = |version: &&Version| worth == Worth::Minutes || worth == Worth::Seconds && facts.held.contains(&version.minor);
    let mut others = facts.cargos.iter().filter(is_new).filter(is_worth).cloned().map(Choice::Version);
    let nearest = (worth != Worth::Nothing && is_nearest_new(tried, facts)).then_some(Choice::Nearest);
    others.next().or(nearest).or_else(|| last_resort(tried, facts).filter(|_| worth != Worth::Nothing)).map(own)
}

/// The newest available cargo, if nothing has matched and it can do better. It can leave out a lock file, and knows all fields of
/// manifests. So older versions that the machine has got for other crates lose none.
fn last_resort(tried: &[Tried<Attempt>], facts: &Facts) -> Option<Choice> {
    let newest = *facts.held.last()?;
    let minor = |one: &Tried<Attempt>| match &one.attempt.cargo {
        Choice::Version(version) => Some(version.minor),
        Choice::Nearest => nearest(&facts.held, facts.cargos.first().map(|version| version.minor)),
        Choice::Newest => Some(newest),
    };
    let can_do_better = |one: &Tried<Attempt>| match one.outcome {
        Outcome::BuildFailed { phase: Phase::Fetch, .. } => one.attempt.cargo == Choice::Nearest && facts.published.lock.is_none(),
        _ => differs_only_in_work_of_cargo(&one.outcome),
    };
    let is_open = tried.iter().all(|one| !one.outcome.reproduces() && minor(one) != Some(newest));
    (is_open && tried.iter().any(can_do_better)).then(|| Choice::Version(Version::new(1, newest, 0)))
}

/// Whether to try the nearest cargo before getting this one. The download is wasted if files
/// carry the times of the publisher's disk: no cargo can reproduce those bytes.
fn is_costly(version: &Version, facts: &Facts) -> bool {
    facts.published.fingerprint.has_own_times() && !facts.held.contains(&version.minor)
}

/// Whether every build failed and the nearest available cargo is still untried.
fn is_nearest_new(tried: &[Tried<Attempt>], facts: &Facts) -> bool {
    let wanted = facts.cargos.first().map(|version| version.minor);
    let nearest = nearest(&facts.held, wanted);
    tried.iter().all(|tried| {
        let is_another = match &tried.attempt.cargo {
            Choice::Version(version) => Some(version.minor) != nearest,
            Choice::Nearest | Choice::Newest => false,
        };
        tried.outcome.rebuilt().is_none() && is_another
    })
}

/// How much effort another version of cargo is worth.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Worth {
    /// None: another version cannot give a better outcome.
    Nothing,
    /// Seconds: try only versions that are available.
    Seconds,
    /// Minutes: also download one.
    Minutes,
}

/// Decides whether another cargo may give a better outcome than the last attempt.
fn another_cargo(tried: &[Tried<Attempt>], facts: &Facts) -> Worth {
    let Some(Tried { outcome, .. }) = tried.last() else { return Worth::Minutes };
    let is_missing = |tried: &Tried<Attempt>| {
        tried.attempt.lock == Lock::Own && matches!(tried.outcome, Outcome::BuildFailed { phase: Phase::Plan, .. })
    };
    // If one version could not be downloaded, its neighbours will most likely fail too.
    let effort = if tried.iter().any(is_missing) { Worth::Seconds } else { Worth::Minutes };
    match outcome {
        // If one cargo fails to pack the source, another seldom succeeds.
        Outcome::BuildFailed { .. } => Worth::Seconds,
        Outcome::Different { .. } if differs_only_in_work_of_cargo(outcome) => effort,
        Outcome::Equivalent { .. } => match outcome.level() {
            Some(Level::Normal) if facts.published.fingerprint.has_own_times() => Worth::Nothing,
            // Only the compression differs. The contents are already proven equal.
            Some(Level::Stream) => Worth::Seconds,
            // No cargo marks the tree of a commit as changed.
            Some(Level::Manifest) if facts.published.is_dirty => Worth::Seconds,
            _ => effort,
        },
        _ => Worth::Nothing,
    }
}

/// Whether the published lock file may help: only the lock file differs, or cargo could not make one.
fn may_be_the_lock(outcome: &Outcome) -> bool {
    match outcome {
        Outcome::Different { .. } => differs_only_in(outcome, |name, _| name == "Cargo.lock"),
        Outcome::BuildFailed { phase: Phase::Fetch, .. } => true,
        _ => false,
    }
}

/// Whether only files differ that depend on the version of cargo. Newer ones copy a README or licence from outside the crate's folder.
fn differs_only_in_work_of_cargo(outcome: &Outcome) -> bool {
    let is_copied = |name: &str| !name.contains('/') && ["README", "LICEN"].iter().any(|start| name.to_uppercase().starts_with(start));
    differs_only_in(outcome, |name, class| GENERATED.contains(&name) || (class != DifferenceClass::Content && is_copied(name)))
}

/// Whether all differences are of one kind. `is_one` gets the member's path below the top folder.
fn differs_only_in(outcome: &Outcome, is_one: impl Fn(&str, DifferenceClass) -> bool) -> bool {
    let Outcome::Different { differences, .. } = outcome else { return false };
    // The list may be cut off. Then the other differences are not known.
    let is_whole = usize::try_from(differences.count).is_ok_and(|count| count == differences.members.len() && count > 0);
    is_whole && differences.members.iter().all(|one| is_one(one.member.split_once('/').map_or(&one.member, |(_, name)| name), one.class))
}

/// Plans one attempt.
pub(crate) fn plan(basis: &Basis<'_>, attempt: &Attempt) -> Result<Plan, PlanError> {
    let Basis { facts, manifest, cargo, .. } = *basis;
    let mut assists: Vec<_> = nearest_cargo(attempt, facts, cargo).into_iter().collect();
    let is_other_cargo = !facts.published.fingerprint.bounds().contains(&cargo.minor);
    let mut step = CargoPackage { directory: Directory::of(&basis.folder), ..CargoPackage::default() };
    if facts.published.lock.is_none() && is_other_cargo && cargo.minor >= EXCLUDES_LOCK_SINCE {
        step.arguments.push("--exclude-lockfile".to_owned());
        assists.push(assist("exclude-lockfile", "yes", "the published file has no lock file, which this cargo would always add"));
    }
    let is_unborn = basis.is_commit && facts.published.names_no_commit() && cargo.minor >= RECORDS_COMMIT_SINCE;
    if is_unborn {
        // Without a commit, cargo takes every file for an uncommitted change.
        step.arguments.push("--allow-dirty".to_owned());
        let reason = "the published file names no commit, and this cargo would name the one that it packs";
        assists.push(assist("exclude-commit", "yes", reason));
    }
    if cargo.minor < SPARSE_SINCE && (manifest.has_lock || facts.published.lock.is_some()) {
        step.indexed_crates = manifest.dependencies.iter().map(ToString::to_string).collect();
    }
    let mut recipe = Recipe::new(Output::Cargo(step));
    recipe.source.git = if is_unborn { Git::Staged } else { Git::Commit };
    recipe.tools.insert(ToolName::Cargo, cargo.to_string());
    let named = basis.lost_commit.as_deref().filter(|_| !is_unborn).map(|commit| named_commit(commit, facts));
    let upload = named.into_iter().chain(edited_manifests(basis, is_other_cargo)).chain(published_lock(basis, attempt)?).collect();
    Ok(Plan::new(recipe, assists, upload))
}

fn named_commit(commit: &str, facts: &Facts) -> Taken {
    let is_dirty = facts.published.is_dirty;
    let reason = if is_dirty {
        "the publisher packed this commit with uncommitted changes; another one was packed, and the file names this one as published"
    } else {
        "the repository has no such commit; another one was packed, and the file names this one as published"
    };
    UploadValue::Commit { id: commit.to_owned(), is_dirty }.with([assist("published-commit", commit, reason)])
}

fn edited_manifests(Basis { facts, folder, manifest, .. }: &Basis<'_>, is_other_cargo: bool) -> Option<Taken> {
    let own = manifests::without_dev_dependencies(&facts.published, &manifest.text).map(|changed| (folder, changed));
    let of_workspace = manifests::with_resolver(&facts.published, &manifest.workspace_text).filter(|_| is_other_cargo);
    let changes = own.into_iter().chain(of_workspace.map(|changed| (&manifest.workspace, changed)));
    let (texts, assists): (BTreeMap<_, _>, Vec<_>) = changes.map(|(folder, (text, assist))| ((folder.clone(), text), assist)).unzip();
    (!texts.is_empty()).then(|| UploadValue::CargoManifests(texts).with(assists))
}

fn published_lock(Basis { facts, manifest, .. }: &Basis<'_>, attempt: &Attempt) -> Result<Option<Taken>, PlanError> {
    let Some(lock) = facts.published.lock.clone().filter(|_| attempt.lock == Lock::Published) else { return Ok(None) };
    if manifest.has_lock {
        return Err(PlanError::OwnLock);
    }
    let reason = "the repository has none, and one resolved at the publication date differs";
    Ok(Some(UploadValue::LockFile(manifest.workspace.clone(), lock).with([assist("published-lock", "Cargo.lock", reason)])))
}

fn nearest_cargo(attempt: &Attempt, facts: &Facts, cargo: &Version) -> Option<Assist> {
    let wanted = facts.cargos.first().filter(|wanted| attempt.cargo == Choice::Nearest && wanted.minor != cargo.minor)?;
    let reason = format!("cargo {wanted} is not available on this node; {cargo} was used");
    Some(assist(NEAREST_TOOLCHAIN, &format!("cargo {cargo}"), &reason))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::ecosystems::cargo::release::Published;
    use crate::ecosystems::cargo::release::fingerprint::Stamp;
    use quorate_proto::comparison::{Difference, Executable};
    use quorate_proto::result::{DifferenceList, RebuiltFile};
    use quorate_proto::{Digest, NormalDigest};
    use quorate_registries::cargo::index::parse;

    const DAYS: [(u64, &str); 6] =
        [(77, "2024-02-09"), (78, "2024-03-21"), (79, "2024-05-02"), (80, "2024-06-17"), (81, "2024-07-25"), (82, "2024-09-05")];

    fn lines() -> Vec<Line> {
        let line = |(minor, day): &(u64, &str)| {
            let feature = if *minor >= 82 { "zlib-rs" } else { "zlib" };
            let deps = format!(r#"[{{"name":"flate2","features":["{feature}"]}}]"#);
            format!(r#"{{"name":"cargo","vers":"0.{minor}.0","deps":{deps},"cksum":"{}","pubtime":"{day}T12:00:00Z"}}"#, "0".repeat(64))
        };
        parse(DAYS.iter().map(line).collect::<Vec<_>>().join("\n").as_bytes(), &"cargo".parse().unwrap()).unwrap()
    }

    fn print(has_autobins: bool) -> Fingerprint {
        let mut print = Fingerprint::default();
        (print.has_autobins, print.has_autolib, print.has_lib) = (Some(has_autobins), Some(false), true);
        print.see("Cargo.toml", Stamp { time: 1, is_gnu: true });
        print.see("", Stamp { time: 1_153_704_088, is_gnu: true });
        print
    }

    fn minors(print: &Fingerprint, published: &str, held: &[u64]) -> Vec<u64> {
        let published = Some(published.parse().unwrap());
        cargos(&lines(), published, print, &held.iter().copied().collect()).iter().map(|version| version.minor).collect()
    }

    #[test]
    fn the_stable_cargo_of_the_day_comes_first_then_the_one_before_then_the_next() {
        assert_eq!(minors(&print(false), "2024-05-20T00:00:00Z", &[]), [78, 77]);
        assert_eq!(minors(&print(false), "2024-04-01T00:00:00Z", &[]), [77, 76]);
    }

    #[test]
    fn versions_that_the_archive_rules_out_are_not_tried() {
        assert_eq!(minors(&print(true), "2024-05-20T00:00:00Z", &[]), [80, 81]);
    }

    #[test]
    fn a_fitting_available_cargo_is_tried_before_one_is_downloaded() {
        assert_eq!(minors(&print(false), "2024-05-20T00:00:00Z", &[77, 95]), [77, 78]);
        assert_eq!(minors(&print(false), "2024-05-20T00:00:00Z", &[76, 77, 78]), [78, 77]);
    }

    #[test]
    fn an_available_cargo_with_another_compressor_does_not_come_first() {
        assert_eq!(minors(&print(true), "2024-09-04T00:00:00Z", &[81]), [80, 81]);
        assert_eq!(minors(&print(true), "2024-09-06T00:00:00Z", &[80]), [81, 80]);
    }

    fn facts(cargos: &[u64], lock: Option<&str>) -> Facts {
        Facts {
            name: "demo".to_owned(),
            version: Version::new(1, 0, 0),
            published: Published { lock: lock.map(|text| text.as_bytes().to_vec()), ..Published::default() },
            cargos: cargos.iter().map(|minor| Version::new(1, *minor, 0)).collect(),
            held: BTreeSet::new(),
            newest: None,
        }
    }

    fn differs_in(members: &[&str]) -> Outcome {
        let difference = |member: &&str| Difference {
            member: (*member).to_owned(),
            class: DifferenceClass::Content,
            executable: Executable::Data,
            published: None,
            rebuilt: None,
        };
        Outcome::Different {
            rebuilt: RebuiltFile { digest: Digest::of(b""), size_bytes: 0, normal: None },
            published_normal: None,
            differences: DifferenceList {
                count: u32::try_from(members.len()).unwrap(),
                members: members.iter().map(difference).collect(),
                report: None,
            },
        }
    }

    fn equivalent(level: Level) -> Outcome {
        let rebuilt = RebuiltFile { digest: Digest::of(b""), size_bytes: 0, normal: None };
        Outcome::Equivalent { level, rebuilt, published_normal: NormalDigest::from_bytes([0; 32]), passes: Vec::new() }
    }

    fn next(facts: &Facts, tried: &[(Choice, Lock, Outcome)]) -> Option<(Choice, Lock)> {
        let tried: Vec<_> = tried
            .iter()
            .map(|(cargo, lock, outcome)| Tried {
                attempt: Attempt { cargo: cargo.clone(), lock: *lock },
                outcome: outcome.clone(),
                cause: None,
                is_toolless: false,
            })
            .collect();
        next_attempt(&tried, facts, ToolchainUse::Exact).map(|attempt| (attempt.cargo, attempt.lock))
    }

    fn exact(minor: u64) -> Choice {
        Choice::Version(Version::new(1, minor, 0))
    }

    #[test]
    fn the_published_lock_is_an_input_only_when_nothing_else_differs() {
        let facts = facts(&[78, 77], Some("version = 4"));
        let lock_differs = || (exact(78), Lock::Own, differs_in(&["demo-1.0.0/Cargo.lock"]));
        assert_eq!(next(&facts, &[lock_differs()]), Some((exact(78), Lock::Published)));
        assert_eq!(
            next(&facts, &[lock_differs(), (exact(78), Lock::Published, differs_in(&["demo-1.0.0/Cargo.toml"]))]),
            Some((exact(77), Lock::Own))
        );
        assert_eq!(next(&facts, &[(exact(78), Lock::Own, differs_in(&["demo-1.0.0/Cargo.lock", "demo-1.0.0/src/lib.rs"]))]), None);
    }

    #[test]
    fn another_cargo_is_tried_only_if_files_written_by_cargo_differ() {
        let facts = facts(&[78, 77], None);
        assert_eq!(next(&facts, &[]), Some((exact(78), Lock::Own)));
        assert_eq!(next(&facts, &[(exact(78), Lock::Own, differs_in(&["demo-1.0.0/Cargo.toml"]))]), Some((exact(77), Lock::Own)));
        assert_eq!(next(&facts, &[(exact(78), Lock::Own, differs_in(&["demo-1.0.0/src/Cargo.toml"]))]), None);
        let missing = || Outcome::BuildFailed { phase: Phase::Plan, summary: "no such cargo".to_owned() };
        let differs = || differs_in(&["demo-1.0.0/Cargo.toml"]);
        assert_eq!(next(&facts, &[(exact(78), Lock::Own, differs()), (exact(77), Lock::Own, missing())]), None);
    }

    #[test]
    fn available_versions_are_tried_after_a_missing_one() {
        let missing = || Outcome::BuildFailed { phase: Phase::Plan, summary: "no such cargo".to_owned() };
        let facts = facts(&[78, 77, 76], None);
        assert_eq!(next(&facts, &[(exact(78), Lock::Own, missing())]), Some((Choice::Nearest, Lock::Own)));
        let facts = Facts { held: [76, 95].into(), ..facts };
        assert_eq!(next(&facts, &[(exact(78), Lock::Own, missing())]), Some((exact(76), Lock::Own)));
        let tried = [(exact(78), Lock::Own, missing()), (exact(76), Lock::Own, missing())];
        assert_eq!(next(&facts, &tried), Some((Choice::Nearest, Lock::Own)));
        assert_eq!(next(&facts, &[(exact(78), Lock::Own, equivalent(Level::Normal))]), Some((exact(77), Lock::Own)));
    }

    #[test]
    fn no_cargo_is_downloaded_after_available_ones_fail() {
        let failed = || Outcome::BuildFailed { phase: Phase::Fetch, summary: "no such commit".to_owned() };
        let facts = Facts { held: [76, 77, 95].into(), ..facts(&[77, 76, 78], None) };
        let tried = [(exact(77), Lock::Own, failed()), (exact(76), Lock::Own, failed())];
        assert_eq!(next(&facts, &tried[..1]), Some((exact(76), Lock::Own)));
        assert_eq!(next(&facts, &tried), None);
        let facts = Facts { held: [76, 80].into(), ..facts };
        assert_eq!(next(&facts, &tried[1..]), Some((Choice::Nearest, Lock::Own)));
        let built = |level| [tried[1].clone(), (Choice::Nearest, Lock::Own, equivalent(level))];
        assert_eq!(next(&facts, &built(Level::Manifest)), Some((exact(77), Lock::Own)));
        assert_eq!(next(&facts, &built(Level::Stream)), None);
        assert_eq!(next(&facts, &[tried[1].clone(), (Choice::Nearest, Lock::Own, failed())]), None);
    }

    #[test]
    fn older_versions_at_hand_lose_no_crate_that_the_newest_one_packs() {
        let facts = Facts { held: [51, 62, 95].into(), ..facts(&[62], None) };
        let differs = |minor| (exact(minor), Lock::Own, differs_in(&["demo-1.0.0/Cargo.toml"]));
        assert_eq!(next(&facts, &[differs(62)]), Some((exact(95), Lock::Own)));
        assert_eq!(next(&facts, &[differs(62), differs(95)]), None);
        assert_eq!(next(&facts, &[(exact(62), Lock::Own, equivalent(Level::Manifest))]), None);
        let facts = Facts { cargos: vec![Version::new(1, 30, 0)], ..facts };
        let failed = Outcome::BuildFailed { phase: Phase::Fetch, summary: "no lock file can be made".to_owned() };
        assert_eq!(next(&facts, &[(Choice::Nearest, Lock::Own, failed)]), Some((exact(95), Lock::Own)));
    }

    #[test]
    fn another_cargo_is_tried_if_this_one_copies_a_readme() {
        let mut outcome = differs_in(&["demo-1.0.0/README.md"]);
        assert_eq!(next(&facts(&[72, 68], None), &[(exact(72), Lock::Own, outcome.clone())]), None);
        if let Outcome::Different { differences, .. } = &mut outcome {
            differences.members[0].class = DifferenceClass::OnlyRebuilt;
        }
        assert_eq!(next(&facts(&[72, 68], None), &[(exact(72), Lock::Own, outcome)]), Some((exact(68), Lock::Own)));
    }

    #[test]
    fn no_cargo_is_downloaded_if_it_cannot_improve_the_outcome() {
        let near = facts(&[78, 77, 76], None);
        let tried = |level| [(exact(78), Lock::Own, equivalent(level))];
        assert_eq!(next(&near, &tried(Level::Stream)), None);
        assert_eq!(next(&Facts { held: [76].into(), ..near.clone() }, &tried(Level::Stream)), Some((exact(76), Lock::Own)));
        let mut old = near;
        old.published.fingerprint.see("", Stamp { time: 1_571_008_866, is_gnu: false });
        assert_eq!(next(&old, &tried(Level::Normal)), None);
        assert_eq!(next(&old, &tried(Level::Manifest)), Some((exact(77), Lock::Own)));
    }

    #[test]
    fn the_nearest_cargo_comes_first_if_no_cargo_can_make_the_bytes() {
        let mut old = facts(&[38, 37], None);
        old.published.fingerprint.see("", Stamp { time: 1_571_008_866, is_gnu: false });
        let nearest = |outcome| [(Choice::Nearest, Lock::Own, outcome)];
        assert_eq!(next(&old, &[]), Some((Choice::Nearest, Lock::Own)));
        assert_eq!(next(&old, &nearest(equivalent(Level::Normal))), None);
        assert_eq!(next(&old, &nearest(equivalent(Level::Manifest))), Some((exact(38), Lock::Own)));
        let then = [(Choice::Nearest, Lock::Own, equivalent(Level::Manifest)), (exact(38), Lock::Own, equivalent(Level::Manifest))];
        assert_eq!(next(&old, &then), Some((exact(37), Lock::Own)));
        assert_eq!(next(&Facts { held: [38].into(), ..old }, &[]), Some((exact(38), Lock::Own)));
    }

    #[test]
    fn a_machine_limited_to_its_own_tools_uses_the_nearest_cargo() {
        let attempt = next_attempt(&[], &facts(&[78], None), ToolchainUse::Machine).unwrap();
        assert_eq!(attempt, Attempt { cargo: Choice::Nearest, lock: Lock::Own });
    }
}
