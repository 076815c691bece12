//! What `mvn dependency:list` and `mvn dependency:tree` print, or write to a file.

use std::collections::BTreeSet;

use quorate_proto::Purl;

use crate::installation::File;
use crate::met::{Met, Parts};
use crate::{Entry, Source};

const SCOPES: [&str; 6] = ["compile", "provided", "runtime", "test", "system", "import"];
/// Types of dependencies whose files are jars.
const JARS: [&str; 7] = ["bundle", "maven-plugin", "ejb", "ejb-client", "test-jar", "java-source", "javadoc"];
const RUN_BEGINS: &str = "Scanning for projects...";
const LIST_BEGINS: &str = "The following files have been resolved:";
/// What the branches of a tree are drawn with.
const BRANCHES: &str = "+-|\\│├└─ ";
/// So many lines tell the format.
const FIRST_LINES: usize = 50;

/// Whether a text is such an output.
pub(crate) fn is_output(text: &str) -> bool {
    text.lines().take(FIRST_LINES).filter(|line| line.len() < 1000).any(|line| {
        let (_, line) = message(line);
        [LIST_BEGINS, RUN_BEGINS].contains(&line.trim()) || coordinates(&line).iter().skip(4).any(|part| SCOPES.contains(part))
    })
}

/// Reads the output. The modules of the project itself count as folders.
pub(crate) fn output(text: &str) -> Result<Parts, String> {
    let lines = || (1..).zip(text.lines().map(message));
    let own = modules(lines().map(|(_, (_, line))| line));
    let (mut is_listing, mut has_list) = (false, false);
    let met = |(number, (level, line)): (usize, (String, String))| {
        let begins = line.trim() == LIST_BEGINS || root(&line).is_some();
        let is_listed = is_listing && !line.trim().is_empty() && line.starts_with(|c| BRANCHES.contains(c)) && !line.starts_with('-');
        has_list |= begins;
        if ["", "INFO"].contains(&&*level) {
            is_listing = begins || is_listed;
        }
        let parts = coordinates(&line);
        match &*level {
            _ if line.trim() == "BUILD FAILURE" => Met::not_read(number, "Maven failed, so its list may be incomplete"),
            "" | "INFO" if is_listed || parts.iter().skip(4).any(|part| SCOPES.contains(part)) => {
                has_list = true;
                dependency(number, &line, &own)
            }
            _ => Met::Nothing,
        }
    };
    let parts = lines().map(met).chain(cuts(text)).collect();
    if has_list { Ok(parts) } else { Err("it lists no dependencies: run `mvn dependency:list`".to_owned()) }
}

/// A fault at the last line of each run of Maven that begins in the log and does not end there.
fn cuts(text: &str) -> Vec<Met> {
    let cut = |number| Met::not_read(number, "Maven's log ends before `BUILD SUCCESS`, so its list may be incomplete: save the whole log");
    let (mut cuts, mut is_running, mut last) = (Vec::new(), false, 0);
    for (number, (level, line)) in (1..).zip(text.lines().map(message)) {
        match line.trim() {
            RUN_BEGINS if is_running => cuts.push(cut(last)),
            RUN_BEGINS | "Reactor Build Order:" => is_running = true,
            "BUILD SUCCESS" | "BUILD FAILURE" => is_running = false,
            // The heading of a plugin's goal.
            line => is_running |= level == "INFO" && line.starts_with("--- "),
        }
        last = number;
    }
    cuts.extend(is_running.then(|| cut(last)));
    cuts
}

/// The file of a release with this classifier and type.
pub(crate) fn file(release: &Purl, classifier: Option<&str>, kind: Option<&str>) -> File {
    let classifier = classifier.or((kind == Some("test-jar")).then_some("tests")).map_or_default(|it| format!("-{it}"));
    let extension = kind.filter(|kind| !JARS.contains(kind)).unwrap_or("jar");
    File { name: Some(format!("{}-{}{classifier}.{extension}", release.name(), release.version().unwrap_or_default())), sha256: None }
}

fn dependency(number: usize, line: &str, own: &BTreeSet<String>) -> Met {
    let parts = coordinates(line);
    let scope = parts.iter().skip(4).position(|part| SCOPES.contains(part)).map(|at| at + 4);
    let (group, name, kind, classifier, version) = match parts[..scope.unwrap_or(parts.len())] {
        // A verbose tree has the versions that Maven did not choose in parentheses.
        [first, ..] if first.starts_with('(') || first == "none" => return Met::Nothing,
        [group, name, kind, version] => (group, name, kind, None, version),
        [group, name, kind, classifier, version] => (group, name, kind, Some(classifier), version),
        _ => return Met::not_read(number, "it is not group:artifact:type:version:scope"),
    };
    let scope = scope.map(|at| parts[at]);
    let mut entry = Entry::new("maven", &format!("{group}/{name}"), Some(version));
    entry.installation.files.extend(entry.purl.as_ref().map(|release| file(release, classifier, Some(kind))));
    let entry = Entry { name: Some(name.to_owned()), dev: scope.map(|scope| scope == "test"), ..entry };
    let is_local = scope == Some("system") || own.contains(&format!("{group}:{name}:{version}"));
    Met::at(number, Ok(if is_local { entry.from(Source::Path, None) } else { entry }))
}

/// The level of a line of the log, and its text without colours.
fn message(line: &str) -> (String, String) {
    let mut pieces = line.split('\u{1b}');
    let plain: String = pieces.next().into_iter().chain(pieces.map(|piece| piece.split_once('m').map_or("", |(_, rest)| rest))).collect();
    match plain.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((level, text)) => (level.to_owned(), text.strip_prefix(' ').unwrap_or(text).to_owned()),
        None => (String::new(), plain),
    }
}

fn coordinates(line: &str) -> Vec<&str> {
    line.trim_start_matches(|c| BRANCHES.contains(c)).split_whitespace().next().unwrap_or_default().splitn(8, ':').collect()
}

/// `group:artifact:version` of the module at the root of a tree.
fn root(line: &str) -> Option<String> {
    let [group, name, _, version] = coordinates(line)[..] else { return None };
    (line.starts_with(char::is_alphanumeric) && !line.trim_end().contains(' ')).then(|| format!("{group}:{name}:{version}"))
}

/// The same for all modules that Maven builds. Its log announces each with `< group:artifact >`, and then `Building NAME VERSION`.
fn modules(lines: impl Iterator<Item = String>) -> BTreeSet<String> {
    let (mut all, mut announced) = (BTreeSet::new(), None);
    for line in lines {
        let version = line.strip_prefix("Building ").and_then(|rest| rest.split_whitespace().rfind(|word| !word.starts_with('[')));
        all.extend(announced.take().zip(version).map(|(name, version)| format!("{name}:{version}")).or_else(|| root(&line)));
        announced = line.trim().trim_matches('-').strip_prefix("< ").and_then(|rest| rest.strip_suffix(" >")).map(str::to_owned);
    }
    all
}
