//! Compares two images by their merged files and their configuration, since builders write layers differently. Does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use quorate_images::layer::{Form, Kind, Node};
use quorate_images::{Image, Tree, installed};
use quorate_proto::account::{Change, Effect, Origins};
use quorate_proto::comparison::{Difference, DifferenceClass, Executable, Level, PassUse, Risk};
use quorate_proto::result::{DIFFERENCES_LISTED_MAX, DifferenceList, Outcome, RebuiltFile};
use quorate_proto::{Digest, NormalDigest, Purl};
use quorate_rules::contents::file_kinds::is_inert;
use quorate_rules::judge::case::Heaviest;
use quorate_rules::report::{CHANGES_MAX, NAME_BYTES_MAX};
use serde_json::{Value, json};

use super::Plan;
use super::containerfile::Steered;
use crate::build_dir::clip;

/// Logs and caches of package managers. Only folders, and files that cannot run, are left out.
const LEFTOVERS: [&str; 11] = [
    "root/.cache",
    "root/.npm",
    "tmp/node-compile-cache",
    "var/cache/apt",
    "var/cache/debconf",
    "var/cache/ldconfig",
    "var/lib/apt/lists",
    "var/lib/dpkg/diversions-old",
    "var/lib/dpkg/status-old",
    "var/lib/systemd/catalog/database",
    "var/log",
];
/// What a runtime mounts over, and builders leave behind in different ways.
const MOUNT_POINTS: [&str; 8] = ["dev", "etc/hostname", "etc/hosts", "etc/resolv.conf", "proc", "run", "run/.containerenv", "sys"];
/// The members of a configuration that decide what runs. Labels, history and times do not.
const SETTINGS: [&str; 10] =
    ["Cmd", "Entrypoint", "Env", "ExposedPorts", "Healthcheck", "OnBuild", "StopSignal", "User", "Volumes", "WorkingDir"];
/// Begins the name under which a setting is listed. No path begins with `/` here.
const SETTING: &str = "/config.";
const USUAL_PATH: &str = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The normal form of an image.
#[derive(Debug)]
pub(crate) struct Listing {
    lines: BTreeMap<String, Line>,
    /// The number of files that were left out.
    leftovers: u32,
    packages: BTreeSet<Purl>,
    tree: Tree,
}

#[derive(Debug, PartialEq, Eq)]
struct Line {
    /// Type, mode, owner and capabilities.
    metadata: String,
    content: Digest,
    is_code: bool,
}

/// The outcome of a comparison, with its weight and evidence.
#[derive(Debug)]
pub(crate) struct Compared {
    pub(crate) outcome: Outcome,
    /// `None` if the images are equivalent.
    pub(crate) heaviest: Option<Heaviest>,
    pub(crate) members: Origins,
    pub(crate) changes: Vec<Change>,
}

impl Listing {
    pub(crate) fn of(image: &Image, tree: Tree) -> Self {
        let (mut lines, mut leftovers) = (BTreeMap::new(), 0);
        for (path, node) in tree.nodes() {
            let is_below = |place: &&str| path.strip_prefix(place).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
            let is_harmless = node.kind == Kind::Folder || (node.content().is_some() && !node.is_code(path));
            // Builders make the folder above their mount points if the image has none.
            let is_mount_point = MOUNT_POINTS.contains(&path) && (node.kind == Kind::Folder || node.content().is_some());
            if is_mount_point
                || (is_harmless && LEFTOVERS.iter().any(is_below))
                || (path == "etc" && node.kind == Kind::Folder && node.mode == 0o755)
            {
                leftovers += 1;
            } else {
                lines.insert(path.to_owned(), line(path, node));
            }
        }
        let settings = SETTINGS.into_iter().filter_map(|name| Some((name, setting(name, &image.config["config"][name])?)));
        for (name, value) in settings.chain([("Platform", json!([image.config["os"], image.config["architecture"]]))]) {
            let is_code = ["Cmd", "Entrypoint", "Env", "Healthcheck", "OnBuild", "User"].contains(&name);
            lines.insert(
                format!("{SETTING}{name}"),
                Line { metadata: "setting".to_owned(), content: Digest::of(value.to_string().as_bytes()), is_code },
            );
        }
        Self { lines, leftovers, packages: installed::all(&tree).into_iter().map(|one| one.package).collect(), tree }
    }

    /// The normal form as a text.
    pub(crate) fn text(&self) -> String {
        let lines = self.lines.iter().map(|(path, line)| json!([path, line.metadata, line.content]).to_string() + "\n");
        ["quorate-image/1\n".to_owned()].into_iter().chain(lines).collect()
    }

    fn normal(&self) -> NormalDigest {
        NormalDigest::from_bytes(*Digest::of(self.text().as_bytes()).as_bytes())
    }

    /// The code that this one has and the other lacks, except for compiled Python.
    fn has_more_code(&self, other: &Self) -> bool {
        self.lines
            .iter()
            .any(|(path, line)| line.is_code && !path.starts_with(SETTING) && !is_cached(path) && !other.lines.contains_key(path))
    }
}

fn line(path: &str, node: &Node) -> Line {
    let (kind, mode, content) = match &node.kind {
        Kind::Folder => ("folder", node.mode, Digest::of(b"")),
        Kind::Special => ("special", node.mode, Digest::of(b"")),
        Kind::Link(target) => ("link", 0, Digest::of(target.as_bytes())),
        // The header has the time of the source, and the rest depends on the state of the compiler.
        Kind::File(content)
            if is_cached(path)
                && let Form::Bytecode { body, .. } = content.form =>
        {
            ("bytecode", node.mode, body)
        }
        Kind::File(content) => ("file", node.mode, content.digest),
    };
    let capabilities = node.capabilities.map_or_default(|digest| format!(" {digest}"));
    Line { metadata: format!("{kind} {mode:o} {}:{}{capabilities}", node.owner.0, node.owner.1), content, is_code: node.is_code(path) }
}

fn is_cached(path: &str) -> bool {
    path.contains("__pycache__/") && path.rsplit('.').next() == Some("pyc")
}

/// `None` for a value that means the same as none.
fn setting(name: &str, value: &Value) -> Option<Value> {
    let mut value = value.clone();
    if let (Value::Array(variables), "Env") = (&mut value, name) {
        // Of two values for one name the order decides, so a stable sort keeps it.
        variables.sort_by_key(|variable| variable.as_str().and_then(|text| text.split('=').next()).map(str::to_owned));
        let is_path = |variable: &&Value| variable.as_str().is_some_and(|text| text.starts_with("PATH="));
        if variables.iter().filter(is_path).count() == 1 {
            variables.retain(|variable| variable != USUAL_PATH);
        }
    }
    (![json!(null), json!(""), json!([]), json!({})].contains(&value) && (name != "WorkingDir" || value != "/")).then_some(value)
}

impl Compared {
    /// `again` is the control, a second build of the same source. What differs between the two accuses nobody.
    pub(crate) fn of(published: &Listing, rebuilt: &Listing, again: Option<&Listing>, plan: &Plan) -> Self {
        let text = rebuilt.text();
        let file = RebuiltFile { digest: Digest::of(text.as_bytes()), size_bytes: text.len() as u64, normal: Some(rebuilt.normal()) };
        let mut differences = differences(published, rebuilt);
        let open: Vec<_> = differences.iter().filter(|one| one.published.is_some()).collect();
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let members = Origins { rebuilt: count(published.lines.len() - open.len()), unexplained: count(open.len()), ..Origins::default() };
        if differences.is_empty() {
            let pass = |name: &str, risk, members| PassUse { name: name.to_owned(), version: 1, risk, members };
            let passes = vec![pass("image-layers", Risk::Low, members.rebuilt), pass("image-leftovers", Risk::Low, published.leftovers)];
            let outcome = Outcome::Equivalent { rebuilt: file, published_normal: published.normal(), level: Level::Normal, passes };
            return Self { outcome, heaviest: None, members, changes: Vec::new() };
        }
        let effect = |one: &Difference| effect(one, published, rebuilt, again, plan);
        let mut changes: Vec<_> = open
            .iter()
            .filter_map(|one| Some(Change { effect: effect(one), member: one.member.clone(), field: None, published: one.published? }))
            .collect();
        // Folders would crowd the files in them out of a headline.
        let is_file = |change: &Change| published.tree.get(&change.member).is_none_or(|(_, node)| node.kind != Kind::Folder);
        if changes.iter().any(is_file) {
            changes.retain(is_file);
        }
        changes.sort();
        // Other versions of packages, or generated files under other names, show that the node has built something else.
        let has_drifted = !rebuilt.packages.is_subset(&published.packages)
            || (plan.has_open_arguments() && rebuilt.packages != published.packages)
            || rebuilt.has_more_code(published)
            || again.is_some_and(|again| rebuilt.has_more_code(again));
        let heaviest = match changes.first().map(|gravest| gravest.effect) {
            _ if plan.given.is_incomplete => Heaviest::Unmade,
            Some(effect) if effect.accuses() && !has_drifted => Heaviest::NewCode,
            None => Heaviest::Packing,
            Some(Effect::Data) if !has_drifted => Heaviest::Data,
            Some(_) => Heaviest::Unclear,
        };
        let total = count(differences.len());
        differences.sort_by_key(|one| (effect(one), one.executable));
        differences.truncate(DIFFERENCES_LISTED_MAX);
        changes.truncate(CHANGES_MAX);
        differences.iter_mut().map(|one| &mut one.member).chain(changes.iter_mut().map(|one| &mut one.member)).for_each(|name| {
            *name = name.trim_start_matches('/').escape_debug().to_string();
            clip(name, NAME_BYTES_MAX);
        });
        let differences = DifferenceList { count: total, members: differences, report: None };
        Self {
            outcome: Outcome::Different { rebuilt: file, published_normal: Some(published.normal()), differences },
            heaviest: Some(heaviest),
            members,
            changes,
        }
    }
}

fn differences(published: &Listing, rebuilt: &Listing) -> Vec<Difference> {
    let paths: BTreeSet<_> = published.lines.keys().chain(rebuilt.lines.keys()).collect();
    let difference = |path: &String| {
        let (theirs, ours) = (published.lines.get(path), rebuilt.lines.get(path));
        let class = match (theirs, ours) {
            _ if theirs == ours => return None,
            (Some(theirs), Some(ours)) if theirs.content == ours.content => DifferenceClass::Metadata,
            (Some(_), Some(_)) => DifferenceClass::Content,
            (Some(_), None) => DifferenceClass::OnlyPublished,
            (None, _) => DifferenceClass::OnlyRebuilt,
        };
        let executable = if theirs.into_iter().chain(ours).any(|line| line.is_code) { Executable::Code } else { Executable::Data };
        Some(Difference {
            member: path.clone(),
            class,
            executable,
            published: theirs.map(|line| line.content),
            rebuilt: ours.map(|line| line.content),
        })
    };
    paths.into_iter().filter_map(difference).collect()
}

/// What a difference does. [`Effect::Generated`] if the publisher's build may honestly have made it.
fn effect(difference: &Difference, published: &Listing, rebuilt: &Listing, again: Option<&Listing>, plan: &Plan) -> Effect {
    let (path, is_code) = (&*difference.member, difference.executable == Executable::Code);
    let is_unsteady = again.is_some_and(|again| again.lines.get(path) != rebuilt.lines.get(path));
    if let Some(name) = path.strip_prefix(SETTING) {
        let is_open = SETTINGS.into_iter().any(|known| known == name && plan.may_differ_in(Steered::Setting(known)));
        return if is_code && !is_open && !is_unsteady { Effect::EntryPoint } else { Effect::Generated };
    }
    let Some((_, node)) = published.tree.get(path) else { return Effect::Data };
    // A mount of the publisher's build adds an empty file. A setting that was emptied is something else.
    let is_of_mount = difference.class == DifferenceClass::OnlyPublished && node.content().is_some_and(|content| content.size_bytes == 0);
    let gains_rights =
        |ours: &Node| node.mode & !ours.mode & 0o6000 != 0 || (node.capabilities.is_some() && node.capabilities != ours.capabilities);
    match difference.class {
        DifferenceClass::Metadata if is_code && rebuilt.tree.get(path).is_some_and(|(_, ours)| gains_rights(ours)) => Effect::ChangedCode,
        _ if node.kind == Kind::Folder || (!is_code && (is_of_mount || is_inert(path, b""))) => Effect::Data,
        _ if is_unsteady || is_cached(path) || plan.may_differ_in(Steered::Files) => Effect::Generated,
        DifferenceClass::OnlyPublished if !plan.given.may_be_untracked(path, &rebuilt.tree) && (is_code || !path.starts_with("tmp/")) => {
            Effect::AddedCode
        }
        DifferenceClass::Content if is_code && difference.rebuilt.is_some_and(|ours| plan.given.contents.contains(&ours)) => {
            Effect::ChangedCode
        }
        _ => Effect::Generated,
    }
}
