//! Terms, by which incident queries find results.
//!
//! A term is a kind and a text, such as `commit:<hex>`, `tool:<name>` or `tool:<name>@<version>`. Package URLs have no qualifiers, and
//! tools have their canonical names. The other kinds are `digest:` (a file that the build used), `rebuilt:` (an output that is not the
//! published file), `purl:`, `registry:`, `difference:`, `environment:`, `report:`, `unreported` and `cut`.
//!
//! Terms of a result are indexed with it. Those of the files that it names (provenance, inventory, report of differences) follow when
//! these files arrive. A term only finds candidates: clients check the result and its evidence.

mod difference;

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};

use quorate_proto::provenance::{Provenance, ResourceDescriptor};
use quorate_proto::result::{Outcome, RebuildResult, Tool, canonical_tool_name, is_commit};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{Digest, Purl, Timestamp};
use serde_json::Value;

use super::index::{IndexDraft, IndexError, List};
use super::rows::{self, Role};
pub(crate) use difference::difference_term;

/// Terms that are indexed for one file. Honest files of the largest size have hardly more.
const TERMS_MAX: usize = 65_536;

/// Longest term that is indexed, in bytes.
pub(crate) const TERM_BYTES_MAX: usize = 1_024;

/// The term of results and files that have or may have more terms than are indexed.
pub(crate) const CUT: &str = "cut";

/// The term of results about another file that name no report of the differences: it was too large.
pub(crate) const UNREPORTED: &str = "unreported";

/// Longest name of a host, in bytes. DNS has no longer ones.
const HOST_BYTES_MAX: usize = 253;

/// The terms of a result or a file that are indexed. Strangers choose how many there are, and how long.
#[derive(Debug, Default)]
struct Terms {
    listed: BTreeSet<String>,
    /// Whether others are missing.
    are_cut: bool,
}

impl Terms {
    /// The terms of a file that this release cannot read. It may have any.
    fn unreadable() -> Self {
        Self { are_cut: true, ..Self::default() }
    }

    /// Adds a term, unless it is too long or there are enough. Returns whether it is new.
    fn insert(&mut self, term: String) -> bool {
        let is_full = self.listed.len() == TERMS_MAX;
        self.are_cut |= is_full;
        !is_full && term.len() <= TERM_BYTES_MAX && self.listed.insert(term)
    }

    /// All terms, with [`CUT`] if others are missing.
    fn indexed(self) -> impl Iterator<Item = String> {
        self.listed.into_iter().chain(self.are_cut.then(|| CUT.to_owned()))
    }
}

impl Extend<String> for Terms {
    fn extend<T: IntoIterator<Item = String>>(&mut self, terms: T) {
        for term in terms {
            self.insert(term);
        }
    }
}

/// Toolchains of the results in one batch, by environment. Most results name the same one, so its terms are made once.
#[derive(Default)]
pub(crate) struct Toolchains(HashMap<Digest, Toolchain>);

struct Toolchain {
    tools: Vec<Tool>,
    /// Its terms, each behind the key of its posting list.
    prefixes: Vec<(Vec<u8>, String)>,
}

/// Notes that a result names a report or an environment. One naming is enough for all results, since the file says the same for each.
fn name_once(rows: &mut IndexDraft<'_>, blob: Digest, role: Role) -> Result<(), IndexError> {
    let key = rows::role_naming(blob, role);
    if !rows.contains(&key)? {
        rows.put(key, rows::naming_value(role, None, false));
        rows.put(rows::wanted(blob), Vec::new());
    }
    Ok(())
}

impl Toolchains {
    /// The terms of a result's toolchain. Its environment is named when the batch meets it first.
    fn of(&mut self, rows: &mut IndexDraft<'_>, result: &RebuildResult) -> Result<&Toolchain, IndexError> {
        let environment = result.environment.digest;
        let known = match self.0.entry(environment) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                name_once(rows, environment, Role::Environment)?;
                place.insert(Toolchain::of(environment, &result.toolchain))
            }
        };
        if known.tools != result.toolchain {
            *known = Toolchain::of(environment, &result.toolchain);
        }
        Ok(known)
    }
}

impl Toolchain {
    fn of(environment: Digest, tools: &[Tool]) -> Self {
        let mut terms = Terms::default();
        terms.insert(naming_term(Role::Environment, environment));
        for tool in tools {
            tool_terms(&mut terms, &tool.name, &tool.version);
            terms.extend(tool.digest.map(material_term));
        }
        let prefixes = terms.indexed().map(|term| (rows::term_prefix(&term), term)).collect();
        Self { tools: tools.to_vec(), prefixes }
    }
}

/// Indexes the terms of a result, and the files that it names.
pub(crate) fn index_result(
    rows: &mut IndexDraft<'_>,
    toolchains: &mut Toolchains,
    leaf: u64,
    statement: &VerifiedStatement,
) -> Result<(), IndexError> {
    let result = statement.result();
    let toolchain = toolchains.of(rows, result)?;
    for (prefix, term) in &toolchain.prefixes {
        index_term(rows, leaf, term, prefix)?;
    }
    let mut terms = Terms::default();
    if let Some(commit) = result.source.as_ref().and_then(|source| source.commit.as_ref()) {
        terms.insert(format!("commit:{}", commit.to_lowercase()));
    }
    if let Some(rebuilt) = result.outcome.rebuilt().filter(|rebuilt| rebuilt.digest != statement.artifact().digest) {
        terms.insert(rebuilt_term(rebuilt.digest));
    }
    registry_terms(&mut terms, &result.registry.url);
    if let Outcome::Different { differences, .. } = &result.outcome {
        terms.insert(differences.report.map_or_else(|| UNREPORTED.to_owned(), |report| naming_term(Role::Report, report)));
        differences.members.iter().for_each(|difference| difference::member_terms(&mut terms, &difference.member, difference.published));
    }
    if let Some(account) = &result.account {
        let unreported = || (!account.changes.is_empty()).then(|| UNREPORTED.to_owned());
        terms.extend(account.report.map(|report| naming_term(Role::Report, report)).or_else(unreported));
        account.changes.iter().for_each(|change| difference::change_terms(&mut terms, change));
    }
    index_terms(rows, leaf, terms)?;
    rows.extend(rows::files_chunk(leaf), &rows::file_entry(leaf, statement.artifact().digest))?;
    rows.append(&rows::hour_prefix(hour_of(result.finished_at)), &leaf.to_be_bytes())?;
    if let Some(published) = result.registry.published_at {
        rows.append(&rows::publication_prefix(hour_of(published)), &leaf.to_be_bytes())?;
    }
    name_evidence(rows, leaf, statement)
}

/// Hours since 1970.
pub(crate) fn hour_of(time: Timestamp) -> u32 {
    u32::try_from(time.unix_seconds().max(0) / 3600).unwrap_or(u32::MAX)
}

fn name_evidence(rows: &mut IndexDraft<'_>, leaf: u64, statement: &VerifiedStatement) -> Result<(), IndexError> {
    let result = statement.result();
    let report = match &result.outcome {
        Outcome::Different { differences, .. } => differences.report,
        _ => None,
    };
    for report in report.into_iter().chain(result.account.as_ref().and_then(|account| account.report)) {
        name_once(rows, report, Role::Report)?;
    }
    if let Some(provenance) = result.provenance {
        rows.put(rows::naming(provenance, leaf), rows::naming_value(Role::Provenance, Some(statement.node()), false));
        rows.put(rows::wanted(provenance), Vec::new());
    }
    Ok(())
}

/// Indexes a provenance for the result that names it.
pub(crate) fn index_provenance(rows: &mut IndexDraft<'_>, leaf: u64, provenance: &Provenance) -> Result<(), IndexError> {
    let mut terms = Terms { are_cut: !provenance.build_definition.names_all(), ..Terms::default() };
    provenance.build_definition.resolved_dependencies.iter().for_each(|dependency| dependency_terms(&mut terms, dependency));
    index_terms(rows, leaf, terms)
}

fn dependency_terms(terms: &mut Terms, dependency: &ResourceDescriptor) {
    terms.extend(dependency.digest.as_ref().map(|digest| material_term(digest.sha256)));
    if let Some(from) = dependency.annotations.get("fetchedFrom").and_then(Value::as_str) {
        registry_terms(terms, from);
    }
    if let Some(uri) = &dependency.uri {
        match uri.parse::<Purl>() {
            Ok(purl) => purl_terms(terms, &purl),
            Err(_) => terms.extend(commit_in(uri).map(|commit| format!("commit:{commit}"))),
        }
    }
    if let Some(commit) = dependency.annotations.get("commit").and_then(Value::as_str) {
        terms.insert(format!("commit:{}", commit.to_lowercase()));
    }
    if let Some(version) = dependency.annotations.get("version").and_then(Value::as_str) {
        tool_terms(terms, &dependency.name, version);
    }
}

fn purl_terms(terms: &mut Terms, purl: &Purl) {
    terms.insert(purl_term(purl));
    terms.insert(purl_term(&purl.without_version()));
    if let Some(version) = purl.version() {
        tool_terms(terms, purl.name(), version);
    }
}

/// The term of a file that builds used.
pub(crate) fn material_term(digest: Digest) -> String {
    format!("digest:{digest}")
}

/// The term of a file that builds made, if it is not the published one.
pub(crate) fn rebuilt_term(digest: Digest) -> String {
    format!("rebuilt:{digest}")
}

/// The term of the results that name a report or an inventory. Those that name a provenance stand in its namings.
pub(crate) fn naming_term(role: Role, file: Digest) -> String {
    let kind = match role {
        Role::Provenance => "provenance",
        Role::Report => "report",
        Role::Environment => "environment",
    };
    format!("{kind}:{file}")
}

/// The terms of a registry: the host in an address, with and without its port, and the domains above the host. A name that is too
/// long for a host has none.
fn registry_terms(terms: &mut Terms, address: &str) {
    let Some((_, rest)) = address.split_once("://") else { return };
    let place = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let place = place.rsplit('@').next().unwrap_or_default().to_lowercase();
    let host = place.rsplit_once(':').map_or(place.as_str(), |(host, _)| host);
    if !(1..=HOST_BYTES_MAX).contains(&host.len()) {
        return;
    }
    let domains = host.match_indices('.').map(|(dot, _)| &host[dot + 1..]);
    // The parts of an IP address are no domains, and neither is `com`.
    let domains = domains.filter(|domain| domain.contains('.') && !host.ends_with(|c: char| c.is_ascii_digit()));
    for name in [host].into_iter().chain(domains) {
        // The domains above a known name are known too.
        if !terms.insert(registry_term(name)) {
            break;
        }
    }
    terms.insert(registry_term(&place));
}

/// The term of a registry.
pub(crate) fn registry_term(host: &str) -> String {
    format!("registry:{}", host.to_lowercase())
}

/// The term of a package.
pub(crate) fn purl_term(purl: &Purl) -> String {
    format!("purl:{}", rows::unqualified(&purl.folded()))
}

fn tool_terms(terms: &mut Terms, name: &str, version: &str) {
    let name = canonical_tool_name(name);
    terms.insert(format!("tool:{name}@{version}"));
    terms.insert(format!("tool:{name}"));
}

/// The term for a tool that is asked for as `name` or `name@version`.
pub(crate) fn tool_term(asked: &str) -> String {
    let (name, version) = split_version(asked);
    let version = version.map_or_else(String::new, |version| format!("@{version}"));
    format!("tool:{}{version}", canonical_tool_name(name))
}

/// Splits a name from its version, which follows an `@`. A scoped npm name begins with another `@`.
pub(crate) fn split_version(text: &str) -> (&str, Option<&str>) {
    let version_at = text.char_indices().skip(1).find(|(_, c)| *c == '@');
    version_at.map_or((text, None), |(at, _)| (&text[..at], Some(&text[at + 1..])))
}

/// The commit in an address such as `git+https://host/repository@<commit>`.
fn commit_in(uri: &str) -> Option<String> {
    let commit = uri.rsplit_once('@')?.1.to_ascii_lowercase();
    is_commit(&commit).then_some(commit)
}

fn index_terms(rows: &mut IndexDraft<'_>, leaf: u64, terms: Terms) -> Result<(), IndexError> {
    terms.indexed().try_for_each(|term| index_term(rows, leaf, &term, &rows::term_prefix(&term)))
}

fn index_term(rows: &mut IndexDraft<'_>, leaf: u64, term: &str, prefix: &[u8]) -> Result<(), IndexError> {
    if rows.append(prefix, &leaf.to_be_bytes())? == List::New {
        note_name(rows, term);
    }
    Ok(())
}

/// Notes the name or version in a term, so that a question with a misspelt one can be told from one without an answer.
fn note_name(rows: &mut IndexDraft<'_>, term: &str) {
    let Some((kind @ ("tool" | "purl" | "registry"), text)) = term.split_once(':') else { return };
    match split_version(text) {
        (_, None) => rows.put(rows::name(term), Vec::new()),
        (name, Some(version)) => rows.put(rows::version(&format!("{kind}:{name}"), version), Vec::new()),
    }
}

/// Notes the package of an artifact, and its version.
pub(crate) fn note_package(rows: &mut IndexDraft<'_>, package: &Purl) {
    for term in [purl_term(&package.without_version()), purl_term(package)] {
        note_name(rows, &term);
    }
}

/// Indexes an environment's inventory.
pub(crate) fn index_inventory(rows: &mut IndexDraft<'_>, environment: Digest, bytes: &[u8]) {
    for term in inventory_terms(bytes).indexed() {
        rows.put(rows::in_file(&term, environment), Vec::new());
        note_name(rows, &term);
    }
}

/// Indexes a report of differences, or that of an account.
pub(crate) fn index_report(rows: &mut IndexDraft<'_>, report: Digest, bytes: &[u8]) {
    for term in difference::report_terms(bytes).indexed() {
        rows.put(rows::in_file(&term, report), Vec::new());
    }
}

/// The terms of an inventory: every JSON object with a name and a version, and every map `packages` from names to versions.
fn inventory_terms(bytes: &[u8]) -> Terms {
    let Ok(json) = serde_json::from_slice(bytes) else { return Terms::unreadable() };
    let mut terms = Terms::default();
    named_versions(&json, &mut terms);
    terms
}

fn named_versions(json: &Value, terms: &mut Terms) {
    match json {
        Value::Array(values) => values.iter().for_each(|value| named_versions(value, terms)),
        Value::Object(fields) => {
            let text = |field| fields.get(field).and_then(Value::as_str);
            if let (Some(name), Some(version)) = (text("name"), text("version")) {
                tool_terms(terms, name, version);
            }
            if let Some(Value::Object(packages)) = fields.get("packages") {
                let versions = packages.iter().filter_map(|(name, version)| Some((name, version.as_str()?)));
                versions.for_each(|(name, version)| tool_terms(terms, name, version));
            }
            fields.values().for_each(|value| named_versions(value, terms));
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_at_the_end_of_an_address_is_found_and_nothing_else_is() {
        let commit = "a".repeat(40);
        assert_eq!(commit_in(&format!("git+https://github.com/p/c@{commit}")), Some(commit));
        assert_eq!(commit_in("git+https://user@github.com/p/c"), None);
    }

    #[test]
    fn a_tool_is_found_however_its_name_is_spelt() {
        let mut terms = Terms::default();
        tool_terms(&mut terms, "Flit_Core", "3.10.1");
        for asked in ["flit-core", "flit_core@3.10.1", "FLIT.core@3.10.1"] {
            assert!(terms.listed.contains(&tool_term(asked)), "{asked}");
        }
        assert_eq!(tool_term("@scope/tool@1"), "tool:@scope/tool@1");
    }

    #[test]
    fn a_registry_is_found_by_its_host_and_the_domains_above_it() {
        let found = |address: &str| {
            let mut terms = Terms::default();
            registry_terms(&mut terms, address);
            terms.listed.into_iter().map(|term| term["registry:".len()..].to_owned()).collect::<Vec<_>>()
        };
        assert_eq!(
            found("https://user:secret@files.Registry.example:8443/a/b?c"),
            ["files.registry.example", "files.registry.example:8443", "registry.example"]
        );
        assert_eq!(found("http://127.0.0.1:80/simple"), ["127.0.0.1", "127.0.0.1:80"]);
        assert!(found("a path").is_empty() && found("file:///simple").is_empty());
        assert_eq!(found(&format!("https://{}/simple", ".".repeat(2 << 20))), [""; 0]);
    }

    #[test]
    fn a_package_is_found_from_whatever_registry_it_came() {
        let mut terms = Terms::default();
        purl_terms(&mut terms, &"pkg:pypi/x@1?repository_url=http://registry.example".parse().expect("a package URL"));
        for asked in ["pkg:pypi/x", "pkg:pypi/x@1", "pkg:pypi/x@1?repository_url=http://mirror.example"] {
            assert!(terms.listed.contains(&purl_term(&asked.parse().expect("a package URL"))), "{asked}");
        }
    }

    #[test]
    fn an_inventory_yields_its_tools_whatever_its_shape() {
        let json =
            serde_json::json!({"tools": [{"name": "gcc", "version": "12.2"}], "packages": [{"name": "xz-utils", "version": "5.6.0"}]});
        let mut terms = Terms::default();
        named_versions(&json, &mut terms);
        named_versions(&serde_json::json!({"packages": {"make": "4.3"}}), &mut terms);
        assert!(["tool:xz-utils@5.6.0", "tool:gcc", "tool:make@4.3"].iter().all(|term| terms.listed.contains(*term)));
    }

    #[test]
    fn an_inventory_that_cannot_be_read_may_have_anything() {
        let terms = |bytes| inventory_terms(bytes).indexed().collect::<Vec<_>>();
        assert_eq!(terms(b"gcc 12.2"), [CUT]);
        assert_eq!(terms(b"{}"), [""; 0]);
    }
}
