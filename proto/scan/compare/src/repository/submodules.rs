//! Lists the submodules of a commit.

use std::collections::BTreeMap;

use super::{EntryKind, GitError, Repository, or_nothing};

/// A submodule as recorded in a commit's tree and `.gitmodules` file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedSubmodule {
    /// The submodule's path, relative to the root of the tree.
    pub path: String,
    /// The commit that the submodule is pinned to.
    pub commit: String,
    /// The submodule's URL from `.gitmodules`, if there is one. The URL may be relative.
    pub url: Option<String>,
}

impl Repository {
    /// Lists the submodules of a commit.
    pub async fn submodules(&self, commit: &str) -> Result<Vec<NamedSubmodule>, GitError> {
        let entries = self.entries(commit).await?;
        let mut pinned = entries.into_iter().filter(|entry| entry.kind == EntryKind::Submodule).peekable();
        if pinned.peek().is_none() {
            return Ok(Vec::new());
        }
        let blob = format!("--blob={commit}:.gitmodules");
        let args = ["config", "--null", &blob, "--get-regexp", r"^submodule\..*\.(path|url)$"];
        // `git config` also fails if the commit has no `.gitmodules` file. The submodules then have no URLs.
        let listing = or_nothing(self.git(&args).await)?;
        let mut urls = urls_in(&listing);
        let named = |entry: super::Entry| NamedSubmodule { url: urls.remove(&entry.path), path: entry.path, commit: entry.id };
        Ok(pinned.map(named).collect())
    }
}

/// Maps each submodule path to its URL.
///
/// `listing` is the output of `git config --null --get-regexp`, whose records are `submodule.NAME.KEY LF VALUE NUL`.
fn urls_in(listing: &str) -> BTreeMap<String, String> {
    let values: BTreeMap<&str, &str> = listing.split_terminator('\0').filter_map(|record| record.split_once('\n')).collect();
    let url = |(key, path): (&&str, &&str)| {
        let url = values.get(format!("{}.url", key.strip_suffix(".path")?).as_str())?;
        Some(((*path).to_owned(), (*url).to_owned()))
    };
    values.iter().filter_map(url).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_submodule_has_the_address_that_stands_beside_its_path() {
        let listing =
            "submodule.a.b.path\nlib/x\0submodule.a.b.url\n../x.git\0submodule.c.path\nlib/y\0submodule.d.url\nhttps://forge.example/z\0";
        assert_eq!(urls_in(listing), BTreeMap::from([("lib/x".to_owned(), "../x.git".to_owned())]));
    }
}
