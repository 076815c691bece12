//! OSV records: <https://ossf.github.io/osv-schema/>. Members that decide nothing here are left out.

use std::cmp::Ordering;
use std::path::Path;
use std::sync::Arc;

use anyhow::{anyhow, ensure};
use quorate_lockfile::release::Releases;
use quorate_proto::Purl;
use quorate_proto::version::{VersionOrder, Versions, list_order};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::{List, Named, registry};

#[derive(Deserialize)]
pub(super) struct Record {
    id: Option<String>,
    modified: Option<IgnoredAny>,
    withdrawn: Option<IgnoredAny>,
    affected: Option<Vec<Affected>>,
}

#[derive(Deserialize)]
struct Affected {
    package: Option<Package>,
    versions: Option<Vec<String>>,
    ranges: Option<Vec<Range>>,
}

#[derive(Deserialize)]
struct Package {
    #[serde(default)]
    ecosystem: String,
    #[serde(default)]
    name: String,
    purl: Option<String>,
}

#[derive(Deserialize)]
struct Range {
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    events: Vec<Event>,
}

/// One of these is set.
#[derive(Deserialize)]
struct Event {
    introduced: Option<String>,
    fixed: Option<String>,
    last_affected: Option<String>,
}

/// Reads records in YAML: one for each document, or a list of them.
pub(super) fn read_yaml(list: &mut List, path: &Path, text: &str) -> anyhow::Result<()> {
    let is_list = text.lines().find(|line| !line.trim().is_empty() && !line.starts_with(['#', '%']) && !line.starts_with("---"));
    let records: Vec<Record> = if is_list.is_some_and(|first| first.starts_with('-')) {
        yaml::<Vec<_>>(text)?.into_iter().flatten().collect()
    } else {
        yaml(text)?
    };
    ensure!(records.iter().all(Record::is_one), "it is not an OSV record: it has no `affected`");
    for record in &records {
        record.add_to(list, path, 1);
    }
    Ok(())
}

fn yaml<T: DeserializeOwned>(text: &str) -> anyhow::Result<Vec<T>> {
    let budget = serde_saphyr::budget! { max_events: text.len() + 16, max_nodes: text.len() + 16, max_documents: text.len() };
    serde_saphyr::from_str_multiple_with_options(text, serde_saphyr::options! { budget: budget })
        .map_err(|error| anyhow!("it is not an OSV record: {}", error.without_snippet()))
}

impl Record {
    /// Whether it has the members by which a record is known.
    pub(super) fn is_one(&self) -> bool {
        self.affected.is_some() || (self.id.is_some() && self.modified.is_some())
    }

    pub(super) fn add_to(&self, list: &mut List, path: &Path, line: usize) {
        let origin: Arc<str> = self.id.as_deref().map_or_else(|| format!("{}:{line}", path.display()).into(), Arc::from);
        list.has_records = true;
        match self.affected.as_deref() {
            _ if self.withdrawn.is_some() => list.withdrawn += 1,
            None | Some([]) => list.not_read(path, line, &format!("{origin} names no package: use the whole record")),
            Some(all) => {
                for affected in all {
                    match affected.package.as_ref().and_then(|package| package.named(&origin)) {
                        Some(named) => {
                            list.named.extend(affected.versions(&named).into_iter().map(|versions| Named { versions, ..named.clone() }));
                        }
                        None => list.not_read(
                            path,
                            line,
                            &format!("{origin} names commits, and no package: ask with `quorate incident affected --commit`"),
                        ),
                    }
                }
            }
        }
    }
}

/// Returns whether an OSV record lists the version of `release`, or has it in a range.
pub fn record_names(record: &serde_json::Value, release: &Purl) -> bool {
    let Some((record, version)) = Record::deserialize(record).ok().zip(release.osv_version()) else { return false };
    let is_about = |affected: &Affected| {
        let named = affected.package.as_ref()?.named(&Arc::from(""))?;
        let is_own = named.releases().iter().any(|releases| releases.package.path().eq_ignore_ascii_case(&release.path()));
        let has_version =
            |versions: &Option<Versions>| versions.as_ref().is_some_and(|it| it.check(release.version_order(), version) == Ok(true));
        Some(is_own && affected.versions(&named).iter().any(has_version))
    };
    record.affected.iter().flatten().any(|affected| is_about(affected) == Some(true))
}

impl Package {
    fn named(&self, origin: &Arc<str>) -> Option<Named> {
        let (ecosystem, release) = self.ecosystem.split_once(':').unwrap_or((&self.ecosystem, ""));
        // Each release of a distribution has its own versions.
        let origin = if release.is_empty() { Arc::clone(origin) } else { format!("{origin} for {}", self.ecosystem).into() };
        let known = registry(ecosystem).ok().filter(|_| !self.name.is_empty());
        if let Some(purl) = self.purl.as_ref().filter(|_| known.is_none()).and_then(|purl| purl.parse::<Purl>().ok()) {
            return Some(Named::of(&Releases::from(&purl), origin));
        }
        let registry = known.unwrap_or_else(|| ecosystem.to_ascii_lowercase().into());
        let is_package = !self.name.is_empty() && registry != "git";
        is_package.then(|| Named {
            registry: Some(registry).filter(|it| !it.is_empty()),
            name: self.name.replace(':', "/").into(),
            versions: None,
            is_of_file: false,
            origin,
        })
    }
}

impl Affected {
    /// The ranges, and the listed versions outside of them. Only `None` if it has neither.
    fn versions(&self, named: &Named) -> Vec<Option<Versions>> {
        let ranges: Vec<_> = self.ranges.iter().flatten().filter(|range| range.kind != "GIT").collect();
        let order = if ranges.is_empty() { None } else { named.releases().first().and_then(|releases| releases.package.version_order()) };
        let ranges: Vec<_> = ranges.into_iter().flat_map(|range| range.spans(order)).collect();
        let listed = self.versions.iter().flatten().filter(|version| !ranges.iter().any(|range| range.check(order, version) == Ok(true)));
        let listed: Vec<_> = listed.map(|version| Versions::One(version.clone())).collect();
        if ranges.is_empty() && listed.is_empty() { vec![None] } else { ranges.into_iter().chain(listed).map(Some).collect() }
    }
}

impl Range {
    /// Each `introduced` begins a span, which the next other event ends. `0` stands for the first version.
    fn spans(&self, order: Option<VersionOrder>) -> Vec<Versions> {
        let (mut spans, mut begun) = (Vec::new(), None);
        for Event { introduced, fixed, last_affected } in self.events_in_order(order) {
            begun = begun.or(introduced.as_deref().map(|first| Some(first).filter(|first| *first != "0")));
            if fixed.is_some() || last_affected.is_some() {
                spans.extend(begun.take().map(|first| Versions::between(first, fixed.as_deref(), last_affected.as_deref())));
            }
        }
        spans.extend(begun.map(|first| Versions::between(first, None, None)));
        spans
    }

    /// OSV allows events in any order. Pairs of a beginning and its end stay as they are, because such spans may overlap.
    fn events_in_order(&self, order: Option<VersionOrder>) -> impl Iterator<Item = &Event> {
        let mut events: Vec<_> = self.events.iter().filter_map(|event| Some((event.version()?, event))).collect();
        let compare = |one: &str, other: &str| (one != "0").cmp(&(other != "0")).then_with(|| list_order(order, one, other));
        let are_pairs = events.iter().enumerate().all(|(at, (_, event))| event.introduced.is_some() == (at % 2 == 0));
        let falls = |begin, end| begin != "0" && order.and_then(|order| order.compare(begin, end)).is_some_and(Ordering::is_gt);
        if !are_pairs || events.as_chunks::<2>().0.iter().any(|pair| falls(pair[0].0, pair[1].0)) {
            // At one version, a fix ends the span before it, and `last_affected` the one that begins there.
            let rank = |event: &Event| (event.fixed.is_none(), event.last_affected.is_some());
            events.sort_by(|one, other| compare(one.0, other.0).then(rank(one.1).cmp(&rank(other.1))));
        }
        events.into_iter().map(|(_, event)| event)
    }
}

impl Event {
    fn version(&self) -> Option<&str> {
        self.fixed.as_deref().or(self.last_affected.as_deref()).or(self.introduced.as_deref())
    }
}
