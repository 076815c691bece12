//! Tells whether a tag has the form of the tags of earlier releases. Does no I/O. SPEC source-comparison: The commit.

use super::tags::TagName;

/// The tags that have the version of one release, each with its commit.
#[derive(Clone, Debug)]
pub(crate) struct ReleaseTags(Vec<(Series, String)>);

/// The tags of the previous releases. Without any, every form is usual.
#[derive(Clone, Debug, Default)]
pub(crate) struct UsualTags(pub(crate) Vec<ReleaseTags>);

/// Everything in a tag's name that does not spell the release's version.
#[derive(Clone, Debug)]
struct Series {
    prefix: String,
    /// The words that follow the version, such as `chart` in `v1.2.0+chart`.
    suffix: String,
    /// Whether the tag omits a number of the version, as `v1.2` does for `1.2.0`.
    is_shortened: bool,
}

impl ReleaseTags {
    /// Takes the name and the commit of each tag.
    pub(crate) fn of<'a>(tags: impl Iterator<Item = (&'a str, &'a str)>, version: &str) -> Self {
        Self(tags.map(|(name, commit)| (Series::of(name, version), commit.to_owned())).collect())
    }

    fn has(&self, form: &Series) -> bool {
        self.0.iter().any(|(own, _)| own.has_words_of(form))
    }
}

impl UsualTags {
    /// Returns whether a tag that the search has found for `version` has the form of an earlier one.
    pub(crate) fn admit(&self, tag: &str, version: &str) -> bool {
        let (own, mut forms) = (Series::of(tag, version), self.0.iter().flat_map(|tags| &tags.0));
        self.0.is_empty() || forms.any(|(form, _)| form.has_words_of(&own) && (form.is_shortened || !own.is_shortened))
    }

    /// Returns whether a release is tagged like one of the previous releases: it has a form of each commit that had that one's version.
    ///
    /// Tags on different commits are those of different products, and nothing shows which of them is the package.
    pub(crate) fn are_continued_by(&self, release: &ReleaseTags) -> bool {
        self.0.iter().any(|ReleaseTags(earlier)| {
            earlier.iter().all(|(_, commit)| earlier.iter().any(|(form, other)| other == commit && release.has(form)))
        })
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

    /// Tags that are joined by `=` stand on one commit.
    fn tags(names: &str, version: &str) -> ReleaseTags {
        ReleaseTags::of(names.split(' ').flat_map(|commit| commit.split('=').map(move |name| (name, commit))), version)
    }

    fn usual(previous: &[(&str, &str)]) -> UsualTags {
        UsualTags(previous.iter().map(|(names, version)| tags(names, version)).collect())
    }

    #[test]
    fn a_release_needs_a_form_of_each_commit_that_had_an_earlier_version() {
        let of_two_products = usual(&[("v1.1.0 1.1.0", "1.1.0"), ("v1.0.0 1.0.0", "1.0.0")]);
        let doubled = usual(&[("v1.1.0=1.1.0", "1.1.0"), ("v1.0.0=1.0.0", "1.0.0")]);
        for (names, is_of_both) in [("1.2.0", false), ("v1.2.0", false), ("v1.2.0 1.2.0", true)] {
            assert_eq!(of_two_products.are_continued_by(&tags(names, "1.2.0")), is_of_both, "{names}");
            assert!(doubled.are_continued_by(&tags(names, "1.2.0")), "{names}");
        }
    }

    #[test]
    fn a_tag_needs_the_prefix_and_the_suffix_of_an_earlier_one() {
        let usual = usual(&[("refs/tags/v1.2.0", "1.2.0"), ("rel-1.1.0", "1.1.0"), ("v1.0.0", "1.0.0")]);
        for (tag, version) in
            [("v1.3", "1.3"), ("rel-1.3.0", "1.3.0"), ("v2.0-rc.1", "2.0rc1"), ("v2024.07.04", "2024.7.4"), ("v1.2.0-1", "1.2.0.post1")]
        {
            assert!(usual.admit(tag, version), "{tag}");
        }
        for tag in ["1.3.0", "V1.3.0", "v1.3", "v1.3.0+chart", "v1.3.0-npm", "js/v1.3.0"] {
            assert!(!usual.admit(tag, "1.3.0"), "{tag}");
        }
    }

    #[test]
    fn a_project_may_omit_a_final_zero_if_it_has_done_so_before() {
        let usual = usual(&[("v1.1.1", "1.1.1"), ("v1.1", "1.1.0")]);
        assert!(usual.admit("v1.2", "1.2.0") && usual.admit("v1.2.1", "1.2.1"));
    }
}
