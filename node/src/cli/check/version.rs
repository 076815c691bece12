//! Recognises a version that a Python build tool has generated because it found no tag, such as setuptools-scm's `0.1.dev1+g1a2b3c4`.

use quorate_engine::release::unpublished::Unpublished;
use quorate_proto::PackageType;

use super::checkout::Checkout;
use super::remedy::Remedy;

/// The words that build tools put into the local part of a version, besides a commit ID.
const LOCAL_WORDS: [&str; 3] = ["unknown", "untagged", "dirty"];
/// The minimum length of an abbreviated commit ID.
const COMMIT_DIGITS_MIN: usize = 7;

/// A version that the maintainer did not choose.
pub(super) struct GeneratedVersion {
    /// Whether the version has a local part, for which PyPI refuses the upload. Otherwise it may be an intended nightly release.
    pub(super) is_local: bool,
    pub(super) remedy: Remedy,
}

/// Returns `None` if the maintainer seems to have chosen the file's version.
pub(super) fn generated(file: &Unpublished, checkout: &Checkout) -> Option<GeneratedVersion> {
    let version = file.package.version().filter(|_| file.package.kind() == Some(PackageType::Pypi))?;
    let is_generated = has_generated_local_part(version) || (is_placeholder(version) && !checkout.mentions(version));
    if !is_generated || file.tag_among(&checkout.all_tags).is_some() {
        return None;
    }
    let change = if let Some(tag) = checkout.tags.first() {
        format!(
            "The commit has the tag {tag}, so build again in a clean checkout, and check that the tool can read a version from that tag"
        )
    } else if checkout.is_shallow {
        "This checkout is shallow: run `git fetch --unshallow --tags`, or set `fetch-depth: 0` in `actions/checkout`. If the commit has no \
         tag yet, tag it with the release's version and push the tag. Then build again"
            .to_owned()
    } else {
        "Run `git fetch --tags`. If the commit has no tag yet, tag it with the release's version and push the tag. Then build again"
            .to_owned()
    };
    let text = format!("the build tool generated the version {version}, because it found no release tag for these files. {change}");
    Some(GeneratedVersion { is_local: version.contains('+'), remedy: Remedy::new("generated-version", text) })
}

/// Returns whether tools fall back to such a version. A maintainer can also choose it, but then a file of the commit states it.
fn is_placeholder(version: &str) -> bool {
    version.contains(".dev") || version == "0.0.0"
}

fn has_generated_local_part(version: &str) -> bool {
    let is_commit = |part: &str| {
        let digits = part.strip_prefix('g').unwrap_or(part);
        digits.len() >= COMMIT_DIGITS_MIN && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    version.split_once('+').is_some_and(|(_, local)| local.split('.').any(|part| is_commit(part) || LOCAL_WORDS.contains(&part)))
}

#[cfg(test)]
mod tests {
    use super::{has_generated_local_part, is_placeholder};

    #[test]
    fn the_versions_that_build_tools_generate_differ_from_chosen_ones() {
        for version in ["0.1.dev1+g1a2b3c4", "1.0.1.dev0+d20260101", "0+untagged.1.g1a2b3c4", "0+unknown", "1.0+3.g1a2b3c4"] {
            assert!(has_generated_local_part(version), "{version}");
        }
        for version in ["0.1.dev1", "0.0.0"] {
            assert!(is_placeholder(version) && !has_generated_local_part(version), "{version}");
        }
        for version in ["1.0.0", "1.0rc1", "1.0.post1", "2.1.0+cpu", "2.1.0+cu121"] {
            assert!(!is_placeholder(version) && !has_generated_local_part(version), "{version}");
        }
    }
}
