//! The criteria of `quorate incident affected`, and whether a result matches them. Pure.

mod difference;

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use quorate_normalize::Comparison;
use quorate_proto::account::Report;
use quorate_proto::provenance::{Provenance, ResourceDescriptor};
use quorate_proto::result::{canonical_tool_name, is_commit};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::version::{UnorderedError, VersionOrder, Versions, VersionsError};
use quorate_proto::{Digest, NodeId, OperatorId, PackageType, Purl, Timestamp};
use quorate_report::text::word;
use quorate_verify::release::{Releases, split_name, versions};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use url::Url;

/// Deeper levels of an inventory are not searched.
const INVENTORY_DEPTH_MAX: usize = 8;

/// A full git commit id, in lower-case hex.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Commit(pub(crate) String);

/// The text is not a full commit id.
#[derive(Debug, thiserror::Error)]
#[error("not a full commit id: give all 40 or 64 hex digits")]
pub(crate) struct CommitError;

/// A tool in some versions, as people type it: `flit-core 3.10.1`, `flit_core==3.10.1` or `flit-core>=3.9,<3.11`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ToolQuery {
    /// The name in its canonical form.
    pub(crate) name: String,
    pub(crate) versions: Versions,
}

/// The host of a registry, with its port if it has an unusual one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Registry(String);

/// The text is neither a host nor an address.
#[derive(Debug, thiserror::Error)]
#[error("not a registry: give a host such as `registry.example`, or a URL")]
pub(crate) struct RegistryError;

/// A span of time, both ends included.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Span {
    pub(crate) since: Option<Timestamp>,
    pub(crate) until: Option<Timestamp>,
}

/// The criteria. All that are set must match. Of several packages or tools one is enough.
#[derive(Clone, Debug, Default)]
pub(crate) struct Criteria {
    pub(crate) digest: Option<Digest>,
    pub(crate) purl: Vec<Releases>,
    /// Files that count beside these packages.
    pub(crate) files: Vec<Digest>,
    /// Members of files that count beside these packages.
    pub(crate) members: Vec<Digest>,
    /// The file that packages, files and members come from.
    pub(crate) list: Option<String>,
    /// The advisory that they come from.
    pub(crate) advisory: Option<String>,
    pub(crate) commit: Option<Commit>,
    pub(crate) tool: Vec<ToolQuery>,
    pub(crate) registry: Option<Registry>,
    /// A file, digest or line that differs.
    pub(crate) difference: Option<String>,
    /// Whether that may be a part of a name or line, in any letter case, with `*` for any text.
    pub(crate) is_part: bool,
    /// The files that are known to have that part. An index is asked for these in its place.
    pub(crate) with_part: BTreeSet<Digest>,
    pub(crate) operator: Option<OperatorId>,
    pub(crate) node: Option<NodeId>,
    /// When the result was signed.
    pub(crate) finished: Span,
    /// When the file was published.
    pub(crate) published: Span,
}

/// The name of a criterion. Matches are sorted by it, so the order is alphabetical.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Criterion {
    Builds,
    Commit,
    Difference,
    Digest,
    Node,
    Operator,
    Publication,
    Purl,
    Registry,
    Time,
    Tool,
}

impl Criterion {
    /// The reason for refusing a row whose evidence does not match this criterion.
    pub(crate) fn refusal(self) -> String {
        format!("{} does not hold", word(&self))
    }
}

/// A match of a criterion: the part of the evidence, and the text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Match {
    /// Name of the option.
    pub(crate) criterion: Criterion,
    /// Part of the evidence that matched.
    pub(crate) place: &'static str,
    /// The matching text.
    pub(crate) found: String,
}

/// A result and its evidence, all verified.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Record<'a> {
    pub(crate) statement: &'a VerifiedStatement,
    pub(crate) provenance: Option<&'a Provenance>,
    /// The inventory of the build environment.
    pub(crate) inventory: Option<&'a Value>,
    /// The report of all differences.
    pub(crate) report: Option<&'a Comparison>,
    /// The report of the account.
    pub(crate) changes: Option<&'a Report>,
}

/// Matches of all criteria.
type Matches = BTreeSet<Match>;

impl FromStr for Commit {
    type Err = CommitError;

    fn from_str(text: &str) -> Result<Self, CommitError> {
        let text = text.to_ascii_lowercase();
        if is_commit(&text) { Ok(Self(text)) } else { Err(CommitError) }
    }
}

impl FromStr for Registry {
    type Err = RegistryError;

    fn from_str(text: &str) -> Result<Self, RegistryError> {
        let address = if text.contains("://") { text.to_owned() } else { format!("http://{text}") };
        let url = Url::parse(&address).map_err(|_| RegistryError)?;
        let host = url.host_str().filter(|host| !host.is_empty()).ok_or(RegistryError)?;
        Ok(Self(url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"))))
    }
}

impl fmt::Display for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Registry {
    /// Whether an address is one of this host, or of a host below it.
    fn has(&self, address: &str) -> bool {
        let Some(url) = Url::parse(address).ok() else { return false };
        let Some(host) = url.host_str() else { return false };
        let port = url.port_or_known_default().map(|port| format!("{host}:{port}"));
        host == self.0 || port.is_some_and(|port| port == self.0) || host.strip_suffix(&self.0).is_some_and(|rest| rest.ends_with('.'))
    }
}

impl Span {
    fn is_open(&self) -> bool {
        self.since.is_none() && self.until.is_none()
    }

    fn covers(&self, time: Timestamp) -> bool {
        self.since.is_none_or(|since| time >= since) && self.until.is_none_or(|until| time <= until)
    }
}

impl FromStr for ToolQuery {
    type Err = VersionsError;

    fn from_str(text: &str) -> Result<Self, VersionsError> {
        let (name, rest) = split_name(text.trim());
        Ok(Self { name: canonical_tool_name(name), versions: versions(rest)? })
    }
}

impl ToolQuery {
    /// Whether to ask an index for this version. Only the evidence tells a tool's ecosystem, so the order of any is enough here.
    pub(crate) fn may_mean(&self, version: &str) -> Result<bool, UnorderedError> {
        let is_meant = |kind: PackageType| self.versions.check(Some(kind.version_order()), version) == Ok(true);
        if PackageType::ALL.into_iter().any(is_meant) { Ok(true) } else { self.versions.check(None, version) }
    }

    /// `order` is that of the tool's ecosystem, if the evidence tells it.
    fn matches(&self, name: &str, version: &str, order: Option<VersionOrder>) -> bool {
        self.name == canonical_tool_name(name)
            && self.versions.check(order, version).unwrap_or_else(|_| self.versions.include(None, version))
    }
}

impl fmt::Display for ToolQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.name, self.versions)
    }
}

impl fmt::Display for Criteria {
    /// The question in words.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let listed =
            self.list.as_ref().map(|file| format!("packages in {file}")).or(self.advisory.as_ref().map(|id| format!("advisory {id}")));
        let packages = listed.or_else(|| any_of("package", &self.purl));
        let rest = self.parameters(Timestamp::to_minute).into_iter().filter_map(|(_, words, value)| Some(format!("{words} {}", value?)));
        let all: Vec<_> = packages.into_iter().chain(any_of("tool", &self.tool)).chain(rest).collect();
        f.write_str(&all.join(", "))
    }
}

fn any_of(what: &str, values: &[impl fmt::Display]) -> Option<String> {
    let values: Vec<_> = values.iter().map(ToString::to_string).collect();
    (!values.is_empty()).then(|| format!("{what} {}", values.join(" or ")))
}

impl Criteria {
    /// The parameters of a coordinator's index, each with its name in words. Without `tool` and `purl`, which depend on the versions
    /// that it knows.
    fn parameters(&self, write_time: fn(Timestamp) -> String) -> [(&'static str, &'static str, Option<String>); 10] {
        let time = |time: Option<Timestamp>| time.map(write_time);
        [
            ("digest", "digest", self.digest.map(|digest| digest.to_string())),
            ("commit", "commit", self.commit.as_ref().map(|commit| commit.0.clone())),
            ("registry", "registry", self.registry.as_ref().map(ToString::to_string)),
            ("difference", "difference", self.difference.clone()),
            ("publishedSince", "published since", time(self.published.since)),
            ("publishedUntil", "published until", time(self.published.until)),
            ("operator", "operator", self.operator.map(|operator| operator.to_string())),
            ("node", "node", self.node.map(|node| node.to_string())),
            ("since", "signed since", time(self.finished.since)),
            ("until", "signed until", time(self.finished.until)),
        ]
    }

    /// The query parameters for a coordinator's index, except for `tool` and `purl`.
    pub(crate) fn to_query(&self) -> Vec<(&'static str, String)> {
        self.parameters(|time| time.to_string()).into_iter().filter_map(|(name, _, value)| Some((name, value?))).collect()
    }

    /// Whether the criteria are about files, and not only about who signed results and when. What was built with an affected file is
    /// affected too, but not what was built with a file about which an operator has signed a result.
    pub(crate) fn are_about_files(&self) -> bool {
        let named = self.digest.is_some() || self.has_packages() || self.commit.is_some() || !self.tool.is_empty();
        named || self.registry.is_some() || self.difference.is_some() || !self.published.is_open()
    }

    /// The part about what builds used. Who signed a result, and when, does not change that.
    pub(crate) fn of_builds(&self) -> Self {
        Self { operator: None, node: None, finished: Span::default(), published: Span::default(), ..self.clone() }
    }

    /// Whether the inventory has to be searched.
    pub(crate) fn asks_for_inventory(&self) -> bool {
        !self.tool.is_empty()
    }

    /// Whether the report of differences has to be searched.
    pub(crate) fn asks_for_report(&self) -> bool {
        self.difference.is_some() || !self.members.is_empty()
    }

    fn has_packages(&self) -> bool {
        !self.purl.is_empty() || !self.files.is_empty() || !self.members.is_empty()
    }

    fn find_packages(&self, record: Record<'_>) -> Found {
        let packages = self.purl.iter().flat_map(|purl| find_purl(record, purl));
        let files = self.files.iter().flat_map(|digest| find_digest(record, *digest));
        packages.chain(files).chain(self.members.iter().flat_map(|digest| difference::whole(record, &digest.to_string()))).collect()
    }

    /// Matches of all criteria. If one does not match, its name.
    pub(crate) fn check(&self, record: Record<'_>) -> Result<Matches, Criterion> {
        let published = record.statement.result().registry.published_at;
        // The first criterion that fails is reported, so the order is part of the output.
        let parts = [
            (Criterion::Operator, self.operator.map(|operator| signed_by(record, operator))),
            (Criterion::Node, self.node.map(|node| signed_on(record, node))),
            (Criterion::Time, within(self.finished, Some(record.statement.result().finished_at), "result")),
            (Criterion::Publication, within(self.published, published, "published")),
            (Criterion::Digest, self.digest.map(|digest| find_digest(record, digest))),
            (Criterion::Purl, self.has_packages().then(|| self.find_packages(record))),
            (Criterion::Commit, self.commit.as_ref().map(|commit| find_commit(record, commit))),
            (Criterion::Registry, self.registry.as_ref().map(|registry| find_registry(record, registry))),
            (
                Criterion::Difference,
                self.difference
                    .as_ref()
                    .map(|text| if self.is_part { difference::part(record, text) } else { difference::whole(record, text) }),
            ),
            (Criterion::Tool, any(&self.tool, |tool| find_tool(record, tool))),
        ];
        let mut all = Matches::new();
        for (criterion, found) in parts {
            let Some(found) = found else { continue };
            if found.is_empty() {
                return Err(criterion);
            }
            all.extend(found.into_iter().map(|(place, found)| Match { criterion, place, found }));
        }
        Ok(all)
    }
}

/// Everything that any of the values matches. `None`: there are no values.
fn any<T>(values: &[T], find: impl Fn(&T) -> Found) -> Option<Found> {
    (!values.is_empty()).then(|| values.iter().flat_map(find).collect())
}

fn within(span: Span, time: Option<Timestamp>, place: &'static str) -> Option<Found> {
    let found = || time.filter(|time| span.covers(*time)).map(|time| (place, time.to_string()));
    (!span.is_open()).then(|| found().into_iter().collect())
}

/// Parts of the evidence, each with the matching text.
type Found = Vec<(&'static str, String)>;

fn dependencies(record: Record<'_>) -> impl Iterator<Item = &ResourceDescriptor> {
    record.provenance.into_iter().flat_map(|provenance| &provenance.build_definition.resolved_dependencies)
}

/// A dependency in words.
pub(crate) fn describe(dependency: &ResourceDescriptor) -> String {
    let digest = dependency.digest.as_ref().map_or_default(|set| format!(" {}", set.sha256));
    let what = dependency.uri.as_deref().unwrap_or(&dependency.name);
    format!("{what}{digest}")
}

fn signed_by(record: Record<'_>, operator: OperatorId) -> Found {
    let signer = record.statement.operator();
    (signer == operator).then(|| ("certificate", signer.to_string())).into_iter().collect()
}

fn signed_on(record: Record<'_>, node: NodeId) -> Found {
    let signer = record.statement.node();
    (signer == node).then(|| ("signature", signer.to_string())).into_iter().collect()
}

fn find_digest(record: Record<'_>, digest: Digest) -> Found {
    let result = record.statement.result();
    let source = result.source.as_ref().and_then(|source| Some((source.digest?, source.uri.clone())));
    let named = [
        ("artifact", Some((record.statement.artifact().digest, record.statement.artifact().slot.file.to_string()))),
        ("rebuilt", result.outcome.rebuilt().map(|rebuilt| (rebuilt.digest, "the rebuilt file".to_owned()))),
        ("source", source),
        ("environment", Some((result.environment.digest, "the environment's inventory".to_owned()))),
    ];
    let tools = result.toolchain.iter().filter_map(|tool| Some((tool.digest?, format!("{} {}", tool.name, tool.version))));
    let named =
        named.into_iter().filter_map(|(place, found)| found.map(|found| (place, found))).chain(tools.map(|found| ("toolchain", found)));
    let named = named.filter(|(_, (found, _))| *found == digest).map(|(place, (_, what))| (place, what));
    let resolved = dependencies(record).filter(|dependency| dependency.digest.as_ref().is_some_and(|set| set.sha256 == digest));
    named.chain(resolved.map(|dependency| ("dependency", describe(dependency)))).collect()
}

fn find_purl(record: Record<'_>, wanted: &Releases) -> Found {
    if let Some(commit) = wanted.action_commit() {
        return find_commit(record, &Commit(commit.to_string()));
    }
    let own = &record.statement.artifact().slot.package;
    let own = wanted.include(own).then(|| ("artifact", own.to_string()));
    let uses = |dependency: &&ResourceDescriptor| {
        dependency.uri.as_ref().and_then(|uri| uri.parse::<Purl>().ok()).is_some_and(|found| wanted.include(&found))
    };
    let source = record.statement.result().source.as_ref().and_then(|source| source.uri.parse::<Purl>().ok());
    let own = own.or(source.filter(|source| wanted.include(source)).map(|source| ("source", source.to_string())));
    own.into_iter().chain(dependencies(record).filter(uses).map(|dependency| ("dependency", describe(dependency)))).collect()
}

fn find_commit(record: Record<'_>, wanted: &Commit) -> Found {
    let is = |text: &str| text.eq_ignore_ascii_case(&wanted.0);
    let source = record.statement.result().source.as_ref();
    let source = source.filter(|source| source.commit.as_deref().is_some_and(is)).map(|source| ("source", source.uri.clone()));
    let from = |dependency: &&ResourceDescriptor| {
        // Nodes write the commit of a dependency as an annotation, or at the end of its URI.
        let annotated = dependency.annotations.get("commit").and_then(Value::as_str).is_some_and(is);
        let addressed = dependency.uri.as_ref().and_then(|uri| uri.rsplit_once('@')).is_some_and(|(_, commit)| is(commit));
        annotated || addressed
    };
    source.into_iter().chain(dependencies(record).filter(from).map(|dependency| ("dependency", describe(dependency)))).collect()
}

fn find_registry(record: Record<'_>, wanted: &Registry) -> Found {
    let url = &record.statement.result().registry.url;
    let published = wanted.has(url).then(|| ("registry", url.clone()));
    let from = |dependency: &&ResourceDescriptor| {
        dependency.annotations.get("fetchedFrom").and_then(Value::as_str).is_some_and(|address| wanted.has(address))
    };
    published.into_iter().chain(dependencies(record).filter(from).map(|dependency| ("dependency", describe(dependency)))).collect()
}

fn find_tool(record: Record<'_>, wanted: &ToolQuery) -> Found {
    let tools = record.statement.result().toolchain.iter().filter(|tool| wanted.matches(&tool.name, &tool.version, None));
    let tools = tools.map(|tool| ("toolchain", format!("{} {}", tool.name, tool.version)));
    let resolved = dependencies(record).filter(|dependency| is_tool(dependency, wanted));
    let mut found: Found = tools.chain(resolved.map(|dependency| ("dependency", describe(dependency)))).collect();
    if let Some(inventory) = record.inventory {
        find_in_inventory(inventory, wanted, INVENTORY_DEPTH_MAX, &mut found);
    }
    found
}

fn is_tool(dependency: &ResourceDescriptor, wanted: &ToolQuery) -> bool {
    let annotated = dependency.annotations.get("version").and_then(Value::as_str);
    let package = dependency.uri.as_ref().and_then(|uri| uri.parse::<Purl>().ok());
    let order = package.as_ref().and_then(Purl::version_order);
    annotated.is_some_and(|version| wanted.matches(&dependency.name, version, order))
        || package.is_some_and(|purl| purl.version().is_some_and(|version| wanted.matches(purl.name(), version, order)))
}

/// Searches an inventory for a tool: objects with `name` and `version`, and maps from package names to versions. Other
/// parts of its structure may change between nodes' releases.
fn find_in_inventory(inventory: &Value, wanted: &ToolQuery, depth_left: usize, found: &mut Found) {
    // The inventory comes from a node, which could nest it deeply enough to exhaust the stack.
    let Some(depth_left) = depth_left.checked_sub(1) else { return };
    match inventory {
        Value::Array(values) => values.iter().for_each(|value| find_in_inventory(value, wanted, depth_left, found)),
        Value::Object(fields) => {
            let named = fields.get("name").and_then(Value::as_str).zip(fields.get("version").and_then(Value::as_str));
            let mapped = fields.get("packages").and_then(Value::as_object).into_iter().flatten();
            let mapped = mapped.filter_map(|(name, version)| Some((name.as_str(), version.as_str()?)));
            // Packages are those of dpkg. Other programs have no architecture.
            let order = (fields.contains_key("architecture") || named.is_none()).then_some(VersionOrder::Dpkg);
            let matching = named.into_iter().chain(mapped).filter(|(name, version)| wanted.matches(name, version, order));
            found.extend(matching.map(|(name, version)| ("environment", format!("{name} {version}"))));
            fields.values().for_each(|value| find_in_inventory(value, wanted, depth_left, found));
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tool_and_its_version_have_many_spellings() {
        for text in [
            "flit-core 3.10.1",
            "Flit-Core==3.10.1",
            "flit_core@v3.10.1",
            " flit.core = 3.10.1",
            "flit-core (3.10.1)",
            "flit-core>=3.10,<3.11",
        ] {
            let tool: ToolQuery = text.parse().expect(text);
            assert!(tool.matches("flit_core", "3.10.1", None) && !tool.matches("flit-core", "3.9", None), "{text}");
        }
        let scoped: ToolQuery = "@scope/tool@1".parse().expect("a tool");
        assert_eq!((scoped.name.as_str(), scoped.versions), ("@scope/tool", Versions::One("1".to_owned())));
        assert!("flit-core@".parse::<ToolQuery>().is_err() && "flit-core the newest".parse::<ToolQuery>().is_err());
    }

    #[test]
    fn tools_and_packages_match_in_any_spelling_and_from_any_mirror() {
        let tool: ToolQuery = "flit_core@3.10.1".parse().expect("a tool");
        assert!(["flit-core", "Flit.Core", "flit__core"].iter().all(|name| tool.matches(name, "3.10.1", None)));
        assert!(!tool.matches("flitcore", "3.10.1", None) && !tool.matches("flit-core", "3.10.2", None));
    }

    #[test]
    fn a_registry_is_its_host_and_the_hosts_below_it() {
        let registry = |text: &str| text.parse::<Registry>().expect("a registry");
        for (text, address, has) in [
            ("Registry.example", "https://registry.example/a", true),
            ("https://registry.example/simple", "https://files.registry.example/a", true),
            ("registry.example", "https://notregistry.example/a", false),
            ("127.0.0.1:8080", "http://127.0.0.1:8080/a", true),
            ("127.0.0.1:8080", "http://127.0.0.1:8081/a", false),
            ("127.0.0.1", "http://127.0.0.1:8081/a", true),
        ] {
            assert_eq!(registry(text).has(address), has, "{text} {address}");
        }
        assert!("".parse::<Registry>().is_err() && "a b".parse::<Registry>().is_err());
    }

    #[test]
    fn a_question_has_words() {
        let tools = ["xz-utils 5.6.0", "xz-utils@5.6.1"].map(|text| text.parse().expect("a tool"));
        let since = Some(Timestamp::from_unix_seconds(0));
        let criteria = Criteria { tool: tools.into(), finished: Span { since, until: None }, ..Criteria::default() };
        assert_eq!(criteria.to_string(), "tool xz-utils@5.6.0 or xz-utils@5.6.1, signed since 1970-01-01 00:00 UTC");
    }

    #[test]
    fn a_shortened_commit_is_refused() {
        assert!("934813e".parse::<Commit>().is_err());
        assert!("934813e4d421071a1b3db3973c02fe2721359a6e".parse::<Commit>().is_ok());
    }

    #[test]
    fn an_inventory_of_any_shape_is_searched_by_name_and_version() {
        let listed = serde_json::json!([{"name": "xz-utils", "version": "5.6.0"}, {"name": "gcc", "version": "12"}]);
        let mapped = serde_json::json!({"class": "host", "packages": {"xz-utils": "5.6.0", "gcc": "12"}});
        for inventory in [listed, mapped] {
            let search = |text: &str| {
                let mut found = Found::new();
                find_in_inventory(&inventory, &text.parse().expect("a tool"), INVENTORY_DEPTH_MAX, &mut found);
                found
            };
            assert_eq!(search("xz-utils@5.6.0"), [("environment", "xz-utils 5.6.0".to_owned())]);
            assert_eq!(search("xz-utils@5.6.1"), []);
        }
    }
}
