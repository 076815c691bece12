//! Tells whether a tag has the form of the tags of earlier releases. Does no I/O. SPEC source-comparison: The commit.

use super::tags::TagName;

/// The forms that most of the previous releases' tags have. Without such tags, every form is usual.
#[derive(Clone, Debug, Default)]
pub(crate) struct UsualTags(Vec<Series>);

/// Everything in a tag's name that does not spell the release's version.
#[derive(Clone, Debug)]
struct Series {
    prefix: String,
    /// The words that follow the version, such as `chart` in `v1.2.0+chart`.
    suffix: String,
    /// Whether the tag omits a number of the version, as `v1.2` does for `1.2.0`.
    is_shortened: bool,
}

impl UsualTags {
    /// Takes the tag and the version of each previous release. The majority decides, so that one mistyped tag changes nothing.
    pub(crate) fn of<'a>(previous: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        let all: Vec<_> = previous.map(|(tag, version)| Series::of(tag, version)).collect();
        let count = |one: &Series| all.iter().filter(|other| one.has_words_of(other)).count();
        let most = all.iter().map(count).max();
        Self(all.iter().filter(|one| Some(count(one)) == most).cloned().collect())
    }

    /// Returns whether a tag that the search has found for `version` has a usual form.
    pub(crate) fn admit(&self, tag: &str, version: &str) -> bool {
        let own = Series::of(tag, version);
        self.0.is_empty() || self.0.iter().any(|usual| usual.has_words_of(&own) && (usual.is_shortened || !own.is_shortened))
    }
}

impl Series {
    fn of(reference: &str, version: &str) -> Self {
        let (tag, version) = (reference.trim_start_matches("refs/tags/"), version.trim_start_matches('v'));
        let name = TagName::parse(tag).unwrap_or(TagName { prefix: tag, version: "" });
        Self {
            prefix: tag.strip_suffix(name.version).unwrap_or(tag).to_owned(),
            suffix: words(name.version).skip(words(version).count()).collect(),
            is_shortened: name.numbers().len() < TagName { prefix: "", version }.numbers().len(),
        }
    }

    fn has_words_of(&self, other: &Self) -> bool {
        self.prefix == other.prefix && self.suffix == other.suffix
    }
}

fn words(version: &str) -> impl Iterator<Item = &str> {
    version.split(|letter: char| !letter.is_alphabetic()).filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_needs_the_prefix_and_the_suffix_of_most_earlier_ones() {
        let usual = UsualTags::of([("refs/tags/v1.2.0", "1.2.0"), ("1.1.0", "1.1.0"), ("v1.0.0", "1.0.0")].into_iter());
        for (tag, version) in [("v1.3", "1.3"), ("v2.0-rc.1", "2.0rc1"), ("v2024.07.04", "2024.7.4"), ("v1.2.0-1", "1.2.0.post1")] {
            assert!(usual.admit(tag, version), "{tag}");
        }
        for tag in ["1.3.0", "V1.3.0", "v1.3", "v1.3.0+chart", "v1.3.0-npm", "js/v1.3.0"] {
            assert!(!usual.admit(tag, "1.3.0"), "{tag}");
        }
    }

    #[test]
    fn a_project_may_omit_a_final_zero_if_it_has_done_so_before() {
        let usual = UsualTags::of([("v1.1.1", "1.1.1"), ("v1.1", "1.1.0")].into_iter());
        assert!(usual.admit("v1.2", "1.2.0") && usual.admit("v1.2.1", "1.2.1"));
    }
}
