//! Reads what setuptools-scm has noted about the publisher's checkout in a published file. Does no I/O.

use quorate_rules::contents::file_kinds::{extension, file_name};

/// The statement that ends a generated version file, up to its value.
const COMMIT: &str = "__commit_id__ = commit_id = ";
/// The file in the folder of the metadata that names the branch.
const RECORD: &str = "scm_version.json";
const BRANCH_BYTES_MAX: usize = 100;

/// The uploader's word on the checkout.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScmNotes {
    /// What a generated version file says about the commit, if there is such a file.
    pub commit: Option<NotedCommit>,
    /// The branch, if the checkout was on one with a plain name.
    pub branch: Option<String>,
}

/// The commit in a generated version file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotedCommit {
    /// The file names none, because the tool was given the version and did not ask git.
    Unnamed,
    /// The file names one.
    Named,
}

impl ScmNotes {
    /// Whether a member of this name may have such a note.
    pub(super) fn may_be_in(path: &str) -> bool {
        file_name(path) == RECORD || (extension(path) == "py" && file_name(path).contains("version"))
    }

    /// Reads such a member. Of several, one that names a commit counts: a package may bundle the version files of others.
    pub(super) fn see(&mut self, path: &str, content: &[u8]) {
        if file_name(path) == RECORD {
            let record: serde_json::Value = serde_json::from_slice(content).unwrap_or_default();
            let is_plain =
                |name: &&str| name.len() <= BRANCH_BYTES_MAX && name.chars().all(|c| c.is_ascii_alphanumeric() || "._/-".contains(c));
            self.branch = record["branch"].as_str().filter(is_plain).filter(|name| *name != "HEAD").map(str::to_owned);
            return;
        }
        match String::from_utf8_lossy(content).lines().find_map(|line| line.strip_prefix(COMMIT)) {
            Some("None") => _ = self.commit.get_or_insert(NotedCommit::Unnamed),
            Some(_) => self.commit = Some(NotedCommit::Named),
            None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn noted(members: &[(&str, &str)]) -> ScmNotes {
        let mut notes = ScmNotes::default();
        for (path, text) in members.iter().filter(|(path, _)| ScmNotes::may_be_in(path)) {
            notes.see(path, text.as_bytes());
        }
        notes
    }

    #[test]
    fn a_version_file_tells_whether_git_was_asked() {
        let unnamed = ("a/_version.py", "version = '1'\r\n__commit_id__ = commit_id = None\r\n");
        let named = ("a/version.py", "__commit_id__ = commit_id = 'gd1b64aa60'\n");
        assert_eq!(noted(&[unnamed]).commit, Some(NotedCommit::Unnamed));
        assert_eq!(noted(&[named, unnamed]).commit, Some(NotedCommit::Named));
        assert_eq!(noted(&[("a/other.py", unnamed.1), ("a/version.py", "version = '1'\n")]).commit, None);
    }

    #[test]
    fn only_a_plain_name_is_taken_for_a_branch() {
        let branch = |name: &str| noted(&[("a.dist-info/scm_version.json", &serde_json::json!({ "branch": name }).to_string())]).branch;
        assert_eq!(branch("release/1.x").as_deref(), Some("release/1.x"));
        for name in ["HEAD", "a\", node=\"b", "a'; run()", "a\nb", &"a".repeat(101)] {
            assert_eq!(branch(name), None, "{name}");
        }
    }
}
