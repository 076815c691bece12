//! Selects the tags whose names may refer to a given version. Does no I/O.

use super::version::VersionRule;

pub(super) const SEPARATORS: [char; 6] = ['-', '_', '/', '@', '.', ' '];
/// Generic words that can precede the version in a tag without being a package name, as in `release-1.2.3`.
pub(super) const WORDS: [&str; 7] = ["release", "releases", "rel", "version", "ver", "v", "tag"];
/// Words that follow the version in tags whose commit contains the build output of a release, as in `4.5.0-npm-packages`.
const FORMS: [&str; 7] = ["build", "built", "dist", "module", "modules", "npm", "packages"];

/// Returns the tags that refer to `version` of the package with these `names`, best match first.
///
/// Exact spellings of the version rank before equivalent ones such as `1.2.03`. Within each group, tags with the package name rank
/// before tags with only a version. Tags of build output, such as `1.2.3-npm`, rank last. Tags of other packages and versions are
/// omitted.
///
/// Monorepos often omit the project name from a tag, as in `core-v1.2.3` for `demo-core`. Such tags are returned only if no other tag
/// matches.
///
/// This compares only names. In a monorepo, the search also reads the tagged commit to rule out the tags of sibling packages.
pub fn matching<'a>(tags: impl Iterator<Item = &'a str>, names: &[String], version: &str, rule: VersionRule) -> Vec<&'a str> {
    let (tags, names): (Vec<_>, Vec<_>) = (tags.collect(), names.iter().map(|name| plain(name)).collect());
    let ranked = |names: &[String]| tags.iter().filter_map(|tag| Some((rank(tag, names, version, rule)?, *tag))).collect::<Vec<_>>();
    let short: Vec<_> = names.iter().filter_map(|name| Some(name.split_once('-')?.1.to_owned())).collect();
    let mut found = ranked(&names);
    if found.is_empty() && !short.is_empty() {
        found = ranked(&short);
    }
    found.sort_unstable();
    found.into_iter().map(|(_, tag)| tag).collect()
}

fn rank(tag: &str, names: &[String], version: &str, rule: VersionRule) -> Option<u8> {
    let ranked = |tag| splits(tag).filter_map(|(words, rest)| rank_of(words, rest, names, version, rule)).min();
    ranked(tag).or_else(|| ranked(without_form(tag)?).map(|rank| rank + 8))
}

/// Strips build output suffixes from a tag, e.g. `4.5.0-npm-packages` becomes `4.5.0`. Returns `None` if the tag has no such suffix.
fn without_form(tag: &str) -> Option<&str> {
    let (before, _) = tag.rsplit_once('-').filter(|(_, last)| FORMS.contains(last))?;
    without_form(before).or(Some(before))
}

fn rank_of(words: &str, rest: &str, names: &[String], version: &str, rule: VersionRule) -> Option<u8> {
    let dotted = if rest.contains('.') { rest.to_owned() } else { rest.replace(['_', '-'], ".") };
    let spelled = [rest.to_owned(), dotted].into_iter().find(|text| rule.is_same(text, version))?;
    let words = plain(words);
    let rank = match words.as_str() {
        "" => 1,
        _ if WORDS.contains(&words.as_str()) => 2,
        _ if names.contains(&words) => 0,
        _ if words.rsplit_once('-').is_some_and(|(name, word)| WORDS.contains(&word) && names.iter().any(|n| n == name)) => 0,
        _ if words.split_once('-').is_some_and(|(word, name)| WORDS.contains(&word) && names.iter().any(|n| n == name)) => 0,
        _ => return None,
    };
    Some(if spelled == version { rank } else { rank + 4 })
}

/// Converts `text` to lower case and joins its words with single hyphens, e.g. `@Scope/Demo` becomes `scope-demo`.
fn plain(text: &str) -> String {
    words(text).join("-")
}

/// Splits a name, a path or a tag's prefix into lower-case words.
pub(super) fn words(text: &str) -> Vec<String> {
    text.split(SEPARATORS).filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

/// A tag's name, split into a prefix and a version. For example, `sdk/js@1.2.3` has the prefix `sdk/js@`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TagName<'a> {
    pub(super) prefix: &'a str,
    pub(super) version: &'a str,
}

impl<'a> TagName<'a> {
    /// Splits a tag at its first dotted number, or else at its first number. Returns `None` if the tag has no version.
    pub(super) fn parse(tag: &'a str) -> Option<Self> {
        let is_digit = |c: char| c.is_ascii_digit();
        let is_dotted = |rest: &str| rest.trim_start_matches(is_digit).strip_prefix('.').is_some_and(|next| next.starts_with(is_digit));
        let (prefix, version) = splits(tag).find(|(_, rest)| is_dotted(rest)).or_else(|| splits(tag).next())?;
        Some(Self { prefix, version })
    }

    /// Returns whether the tag has this version. A lone number, as in `build-2`, is not another spelling of `2.0.0`.
    pub(super) fn has_version(self, version: &str, rule: VersionRule) -> bool {
        self.version == version || (self.version.contains('.') && rule.is_same(self.version, version))
    }

    /// Returns whether the tag has only the first number of `version`, as `v2` does for `2.0.0`.
    pub(super) fn is_major_of(self, version: &str) -> bool {
        version.split_once('.').is_some_and(|(major, _)| major == self.version)
    }

    /// Returns the leading numbers of the version, by which tags are ordered. For example, `1.2.3-rc.1` gives `[1, 2, 3]`.
    pub(super) fn numbers(self) -> Vec<u64> {
        let leading = self.version.split(|c: char| !c.is_ascii_digit() && c != '.' && c != '_').next().unwrap_or_default();
        leading.split(['.', '_']).map_while(|part| part.parse().ok()).collect()
    }
}

/// Returns every way to split a tag such as `name-v1.2` into a prefix and a version.
///
/// A version starts with a digit, optionally preceded by `v`, either at the start of the tag or after a separator.
fn splits(tag: &str) -> impl Iterator<Item = (&str, &str)> {
    tag.char_indices().filter(|(_, c)| c.is_ascii_digit()).filter_map(|(at, _)| {
        let before = &tag[..at];
        let words = before.strip_suffix(['v', 'V']).filter(|words| words.is_empty() || words.ends_with(SEPARATORS));
        let words = words.unwrap_or(before);
        (words.is_empty() || words.ends_with(SEPARATORS)).then_some((words, &tag[at..]))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matched(package: &str, version: &str, tags: &[&'static str]) -> Vec<&'static str> {
        let names = [package.to_owned(), package.rsplit('/').next().unwrap_or_default().to_owned()];
        let found = matching(tags.iter().copied(), &names, version, VersionRule::Pep440);
        let semantic = matching(tags.iter().copied(), &names, version, VersionRule::Semver);
        assert!(version.contains("rc") || found == semantic, "{found:?} {semantic:?}");
        found
    }

    #[test]
    fn the_usual_spellings_of_a_version_are_found() {
        for tag in [
            "1.2.3",
            "v1.2.3",
            "demo-1.2.3",
            "demo-v1.2.3",
            "demo@1.2.3",
            "release_1.2.3",
            "release-1.2.3",
            "v1_2_3",
            "demo/v1.2.3",
            "Demo_1_2_3",
            "rel_1_2_3",
            "demo-release-1.2.3",
            "release/demo-1.2.3",
            "@scope/demo@1.2.3",
        ] {
            assert_eq!(matched("@scope/demo", "1.2.3", &[tag]), [tag], "{tag}");
        }
        assert_eq!(matched("certifi", "2024.7.4", &["2024.07.04"]), ["2024.07.04"]);
        assert_eq!(matched("demo", "1.0rc1", &["v1.0-rc.1", "1.0"]), ["v1.0-rc.1"]);
    }

    #[test]
    fn tags_of_other_versions_and_packages_are_not() {
        let tags = [
            "v1.2.3rc1",
            "v1.2.3-rc.1",
            "1.2.3.post1",
            "v1.2",
            "v11.2.3",
            "other-1.2.3",
            "demo-extra-1.2.3",
            "@other/demo@1.2.3",
            "x1.2.3",
            "main",
            "v",
            "",
        ];
        assert_eq!(matched("demo", "1.2.3", &tags), [""; 0]);
    }

    #[test]
    fn the_packages_own_name_comes_first_and_padding_last() {
        assert_eq!(matched("demo", "1.2.3", &["1.2.03", "v1.2.3", "demo-v1.2.3"]), ["demo-v1.2.3", "v1.2.3", "1.2.03"]);
    }

    #[test]
    fn a_tag_without_the_name_of_the_monorepo_counts_if_there_is_no_other() {
        assert_eq!(matched("demo-core", "1.2.3", &["core-v1.2.3", "demo-v1.2.3"]), ["core-v1.2.3"]);
        assert_eq!(matched("demo-core", "1.2.3", &["core-v1.2.3", "v1.2.3"]), ["v1.2.3"]);
    }

    #[test]
    fn tags_of_built_forms_are_last() {
        let tags = ["1.2.3-npm-packages", "1.2.3-npm", "1.2.3-rc", "1.2.4-npm", "1.2.3"];
        assert_eq!(matched("demo", "1.2.3", &tags), ["1.2.3", "1.2.3-npm", "1.2.3-npm-packages"]);
    }

    #[test]
    fn a_tag_with_any_prefix_has_one_version() {
        let has = |tag, version| TagName::parse(tag).is_some_and(|name| name.has_version(version, VersionRule::Semver));
        for tag in ["js/v1.2.0", "sdk/js@1.2.0", "packages/core-2/v1.2", "oauth-2-1.2.0"] {
            assert!(has(tag, "1.2.0"), "{tag}");
        }
        for tag in ["v0.2.0", "v1.2.0.0", "js/v1.0.0-rc.2.0", "build-2", "main"] {
            assert!(!has(tag, "2.0.0"), "{tag}");
        }
    }

    #[test]
    fn digits_in_a_name_are_not_its_version() {
        assert_eq!(matched("base64", "0.21.0", &["base64-v0.21.0"]), ["base64-v0.21.0"]);
        assert_eq!(matched("demo-2", "1.0.0", &["demo-2-1.0.0", "demo-1.0.0"]), ["demo-2-1.0.0"]);
    }
}
