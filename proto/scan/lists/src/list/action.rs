//! Reads the entries of a list that name GitHub Actions. Pure.

use std::borrow::Cow;
use std::sync::Arc;

use quorate_lockfile::release::TypedAction;
use quorate_proto::PackageType;
use quorate_proto::action::{ActionName, CommitId, PURL_TYPE, VersionTag};
use quorate_proto::version::Versions;

use super::{Named, line};

/// The characters around the commits and tags in a cell.
const SEPARATORS: [char; 12] = [' ', '\t', '\n', ',', ';', '|', '@', ':', '(', ')', '[', ']'];

impl Named {
    /// Returns whether this entry may name an action: its registry is GitHub, or it has none and its name is `OWNER/REPOSITORY`.
    pub fn is_action(&self) -> bool {
        match self.registry.as_deref() {
            Some(registry) => registry == PURL_TYPE,
            None => self.name.matches('/').count() == 1 && TypedAction::is_bare_name(&self.name),
        }
    }

    /// Reduces an action's name to its repository. Vendors also write `github` for npm packages that GitHub hosts, so an entry with
    /// any other name loses that registry.
    pub(super) fn normalize_action(&mut self) {
        if self.registry.as_deref() != Some(PURL_TYPE) {
            return;
        }
        match self.name.parse::<ActionName>() {
            Ok(name) => self.name = name.repository().into(),
            Err(_) => self.registry = None,
        }
    }
}

/// Returns what a text names, given its reading as the `package` of a registry.
///
/// A text without a prefix keeps that reading, because `ruby/setup-ruby@v1` may be an action or a gem.
pub(super) fn meanings(text: &str, package: Option<Named>, origin: &Arc<str>) -> Vec<Named> {
    let entry = |name: &ActionName, versions: Versions, is_certain: bool| Named {
        registry: is_certain.then_some(Cow::Borrowed(PURL_TYPE)),
        name: name.repository().into(),
        versions: Some(versions),
        is_of_file: false,
        origin: Arc::clone(origin),
    };
    let Some((name, versions)) = without_prefix(text) else {
        let typed = TypedAction::parse(text).and_then(Result::ok).filter(|action| action.reference().is_none_or(is_one_word));
        return typed.map(|action| entry(&action.name, action.versions, true)).or(package).into_iter().collect();
    };
    let has_commit = versions.alternatives().iter().any(|one| matches!(one, Versions::One(text) if CommitId::is_abbreviation(text)));
    let has_v = matches!(&versions, Versions::One(tag) if tag.starts_with('v'));
    let is_of_registry = name.repository().split('/').next().and_then(PackageType::from_alias).is_some();
    match package {
        None => vec![entry(&name, versions, has_commit || !name.path().is_empty())],
        Some(package) if has_commit && !is_of_registry => vec![package, entry(&name, versions, true)],
        Some(package) if is_of_registry || package.is_action() => vec![package],
        // The path of a file, such as `src/lib/index.js`.
        Some(package) if package.registry.is_none() && versions == Versions::Any => vec![package],
        Some(package) if has_v || versions == Versions::Any || !text.contains('@') => vec![package, entry(&name, versions, true)],
        Some(package) => vec![package],
    }
}

/// Returns whether a reference has nothing that separates the entries of a line.
fn is_one_word(reference: &str) -> bool {
    !reference.contains(SEPARATORS)
}

/// Reads `OWNER/REPOSITORY`, followed by commits, or by versions as people list them.
fn without_prefix(text: &str) -> Option<(ActionName, Versions)> {
    let ends = |c: char| SEPARATORS.contains(&c) || "<>=^~".contains(c);
    let (name, rest) = text.split_at(text.find(ends).unwrap_or(text.len()));
    let name: ActionName = Some(name).filter(|name| TypedAction::is_bare_name(name))?.parse().ok()?;
    if rest.trim().is_empty() {
        return Some((name, Versions::Any));
    }
    Some((name, line::versions(rest).or_else(|| references(rest))?))
}

/// Reads a text that has only commits and version tags.
pub(super) fn references(text: &str) -> Option<Versions> {
    let words: Vec<_> = text.split(SEPARATORS).map(|word| word.trim_matches(['`', '"', '\''])).filter(|word| !word.is_empty()).collect();
    let is_reference = |word: &&str| CommitId::is_abbreviation(word) || VersionTag::of(word).is_some();
    words.iter().all(is_reference).then(|| words.join("||").parse().ok())?
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::path::Path;

    use crate::list::List;

    /// Returns the entries of a list as `REGISTRY:NAME@VERSIONS`.
    fn entries(text: &str) -> String {
        let mut list = List::default();
        list.bytes(Path::new("list"), text.as_bytes()).unwrap();
        assert!(list.unread.is_empty(), "{text}: {:?}", list.unread);
        let shown = list.named.iter_mut().map(|named| {
            named.normalize_action();
            let versions = named.versions.as_ref().map_or_else(|| "?".to_owned(), ToString::to_string);
            format!("{}:{}{versions}", named.registry.as_deref().unwrap_or_default(), named.name)
        });
        shown.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_line_names_an_action_by_commit_tag_range_or_repository() {
        for (text, expected) in [
            ("Team/Deploy@abc1234", "github:team/deploy@abc1234"),
            ("      - uses: team/deploy/setup@v1.2.3 # bad", "github:team/deploy@v1.2.3"),
            ("team/deploy v1.0.0 (abc1234)", "github:team/deploy@v1.0.0 github:team/deploy@abc1234"),
            ("team/deploy < 46.0.1", ":team/deploy<46.0.1"),
            ("team/deploy", ":team/deploy"),
            ("team/deploy@main", "github:team/deploy@main"),
            ("team/a@v1, team/b@v2", ":team/a@v1 :team/b@v2"),
            ("actions/cache/restore@v4", "github:actions/cache@v4"),
            ("pkg:githubactions/team/deploy/setup@1.0.0", "github:team/deploy@1.0.0"),
            ("https://github.com/team/deploy/commit/abc1234", "github:team/deploy@abc1234"),
        ] {
            assert_eq!(entries(text), expected, "{text}");
        }
    }

    #[test]
    fn a_package_keeps_its_meaning() {
        for (text, expected) in [
            ("npm/left-pad@1.3.0", "npm:left-pad@1.3.0"),
            ("python/click@8.1.8", "pypi:click@8.1.8"),
            ("ruby/setup-ruby@v1", "gem:setup-ruby@v1 github:ruby/setup-ruby@v1"),
            ("@actions/core@1.0.0", "npm:@actions/core@1.0.0"),
            ("github.com/team/module@v1.0.0", ":github.com/team/module@v1.0.0"),
            ("package,version,registry\nleft-pad,1.3.0,GitHub", ":left-pad@1.3.0"),
        ] {
            assert_eq!(entries(text), expected, "{text}");
        }
    }

    #[test]
    fn tables_and_records_name_actions() {
        let record = r#"{"affected": [{"package": {"ecosystem": "GitHub Actions", "name": "Team/Deploy/setup"},
            "ranges": [{"type": "ECOSYSTEM", "events": [{"introduced": "0"}, {"fixed": "46.0.1"}]}]}]}"#;
        for (text, expected) in [
            ("action,malicious commit,fixed commit\nteam/deploy,abc1234,def5678", "github:team/deploy@abc1234"),
            ("name,version,ecosystem\nteam/deploy,abc1234,GitHub Actions", "github:team/deploy@abc1234"),
            ("repository,version,sha\nteam/deploy,v1.0.0,abc1234", ":team/deploy@v1.0.0 github:team/deploy@abc1234"),
            ("action,tag\nteam/deploy,unknown", ":team/deploy"),
            (r#"[{"action": "team/deploy", "tags": ["v1", "v2"]}]"#, "github:team/deploy@v1 github:team/deploy@v2"),
            (r#"{"team/deploy": ["abc1234"]}"#, ":team/deploy@abc1234"),
            (record, "github:team/deploy<46.0.1"),
        ] {
            assert_eq!(entries(text), expected, "{text}");
        }
    }
}
