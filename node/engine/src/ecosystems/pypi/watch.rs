//! Watches Python indexes through their changelog, or else their RSS feed and list of projects, and through project pages.

pub mod changelog;
mod fallback;
pub mod xmlrpc;

use std::time::Duration;

use quorate_proto::Purl;
use quorate_registries::address::AddressError;
use quorate_registries::pypi::file_name::{Distribution, ProjectName};
use quorate_registries::pypi::simple;
use quorate_registries::pypi::simple::PublishedFile;
use quorate_registries::pypi::simple::{ACCEPT, INDEX_BYTES_MAX};
use serde::Deserialize;
use url::Url;

use crate::changes::listing::{Artifact, Change, Currency, Listing, Page, Position, Reading, Rest};
use crate::changes::problem::{Kind, Problem};
use crate::changes::wire::{Answer, Ask, Wire};

/// Largest changelog page, in bytes. It can have about 50,000 entries of 300 bytes, which is 15 MiB.
const CHANGELOG_BYTES_MAX: u64 = 128 << 20;
/// Most entries of a changelog page. A full page has a next one.
const ENTRIES_MAX: usize = 50_000;
/// Pause between two XML-RPC calls. The largest index allows one a second.
const CALL_EVERY: Duration = Duration::from_secs(1);
/// The shortest time between two reads of the list of projects, unless the caller chooses one.
const LIST_EVERY: Duration = Duration::from_mins(5);
/// Most projects of an index.
const PROJECTS_MAX: usize = 5_000_000;

/// An index to watch.
#[derive(Clone, Debug)]
pub struct Pypi {
    /// The base address of its simple API, ending in a slash.
    pub index: Url,
    /// Indexes that are asked for a project first, ending in a slash.
    pub extra: Vec<Url>,
    /// The address of its XML-RPC interface.
    pub changelog: Url,
    /// The `repository_url` for package URLs, if this is not the default index.
    pub repository: Option<String>,
}

impl Pypi {
    /// The usual address of the changelog for a simple index: `…/simple/` gives `…/pypi`.
    pub fn changelog_beside(index: &Url) -> Result<Url, AddressError> {
        index.join("../pypi").map_err(|_| AddressError::Malformed { text: index.to_string(), origin: "the index" })
    }

    /// Fetches the changes after `since`.
    pub async fn poll(&self, wire: &Wire, since: Option<&Position>) -> Result<Page, Problem> {
        Ok(self.read(wire, since, LIST_EVERY).await?.page)
    }

    /// The same, with remarks about damaged entries. Without a changelog, the list of projects is read at most once in `every`.
    pub async fn read(&self, wire: &Wire, since: Option<&Position>, every: Duration) -> Result<Reading, Problem> {
        match self.read_changelog(wire, since).await {
            // The index has no XML-RPC, or another service answers at its address.
            Err(problem) if matches!(problem.kind, Kind::Absent | Kind::Malformed) => {
                self.without_changelog(wire, since, every).await.map_err(|other| match other.kind {
                    Kind::Absent => problem,
                    Kind::Malformed => Problem::malformed(format!("{}; and {}", other.words, problem.words)),
                    _ => other,
                })
            }
            answer => answer,
        }
    }

    /// Fetches the changes after `since` from the changelog alone. It takes one call, if there are changes.
    pub async fn by_changelog(&self, wire: &Wire, since: Option<&Position>) -> Result<Page, Problem> {
        Ok(self.read_changelog(wire, since).await?.page)
    }

    /// The same, with remarks about damaged entries.
    pub async fn read_changelog(&self, wire: &Wire, since: Option<&Position>) -> Result<Reading, Problem> {
        let Some(since) = since else {
            let last = self.last_serial(wire).await?;
            return Ok(page(last, Vec::new(), Position::at(last), Rest::Nothing).into());
        };
        let answer = self.call(wire, &xmlrpc::call("changelog_since_serial", Some(since.number))).await?;
        let (entries, skipped) = changelog::readable_entries(&answer).map_err(|reason| self.wrong(&reason))?;
        let remark = || format!("the changelog has an unreadable entry after serial {}, so a release may be missing", since.number);
        let remarks = (skipped > 0).then(remark).into_iter().collect();
        let Some(last) = entries.iter().map(|entry| entry.serial).max() else {
            // An index that was restored from a backup has no changes after `since` either. Its end tells the cases apart.
            tokio::time::sleep(CALL_EVERY).await;
            return Ok(Reading { page: page(self.last_serial(wire).await?, Vec::new(), since.clone(), Rest::Nothing), remarks });
        };
        let rest = if entries.len() + skipped >= ENTRIES_MAX { Rest::More } else { Rest::Nothing };
        Ok(Reading { page: page(last, changelog::changes(&entries), Position::at(last.max(since.number)), rest), remarks })
    }

    async fn last_serial(&self, wire: &Wire) -> Result<u64, Problem> {
        let last = self.call(wire, &xmlrpc::call("changelog_last_serial", None)).await?;
        changelog::last_serial(&last).map_err(|reason| self.wrong(&reason))
    }

    async fn call(&self, wire: &Wire, call: &str) -> Result<Vec<u8>, Problem> {
        let mut ask = Ask::get(self.changelog.clone(), "text/xml", CHANGELOG_BYTES_MAX);
        ask.post = Some(call.to_owned());
        Ok(wire.body(&ask).await?.bytes)
    }

    /// Fetches the files of a project; `None` if they did not change since `validator`.
    pub async fn look(&self, wire: &Wire, package: &Purl, validator: Option<String>) -> Result<Option<(Listing, Option<String>)>, Problem> {
        let name: ProjectName =
            package.name().parse().map_err(|_| Problem::malformed(format!("{package} does not name a valid project")))?;
        let mut answer = Err(Problem::new(Kind::Absent, format!("no index has {name}")));
        for index in self.extra.iter().chain([&self.index]) {
            let url = index.join(&format!("{name}/")).map_err(|error| Problem::malformed(error.to_string()))?;
            answer = wire.ask(&Ask { validator: validator.clone(), ..Ask::get(url, ACCEPT, INDEX_BYTES_MAX) }).await;
            if !matches!(&answer, Err(problem) if problem.kind == Kind::Absent) {
                break;
            }
        }
        let Answer::Body(body) = answer? else { return Ok(None) };
        let mut listing = listing(&body.bytes, &body.url, &name, self.repository.as_deref())
            .map_err(|reason| Problem::malformed(format!("{}: {reason}", body.url)))?;
        listing.serial = listing.serial.or(body.serial);
        Ok(Some((listing, body.validator)))
    }

    fn wrong(&self, reason: &changelog::ChangelogError) -> Problem {
        let words = format!("{}: {reason}", self.changelog);
        match reason {
            // Indexes announce the end of XML-RPC in this way.
            changelog::ChangelogError::Call(xmlrpc::CallError::Fault(fault)) if is_gone(fault) => Problem::new(Kind::Absent, words),
            // The server works but refuses the call, for example because of too many requests. Try again later.
            changelog::ChangelogError::Call(xmlrpc::CallError::Fault(_)) => Problem::new(Kind::Passing, words),
            _ => Problem::malformed(words),
        }
    }
}

/// Whether a fault says that the call does not exist, or will not for long.
fn is_gone(fault: &str) -> bool {
    let fault = fault.to_ascii_lowercase();
    ["deprecated", "removed", "no longer", "not supported", "not found"].iter().any(|word| fault.contains(word))
}

fn page(head: u64, changes: Vec<Change>, next: Position, rest: Rest) -> Page {
    Page { head: Some(Position::at(head)), oldest: None, changes, found: Vec::new(), next, rest }
}

/// An index's list of projects, with the serial of each project's last change (PEP 691).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Projects {
    /// The serial of the latest change in the index.
    pub last: u64,
    /// The last change of each project.
    pub changed: Vec<Change>,
}

/// Reads a list of projects. A list without serials does not show changes, so it is an error.
pub fn projects(bytes: &[u8]) -> Result<Projects, String> {
    #[derive(Deserialize)]
    struct List {
        meta: Meta,
        projects: Vec<Row>,
    }
    #[derive(Deserialize)]
    struct Row {
        name: String,
        #[serde(rename = "_last-serial")]
        serial: Option<u64>,
    }
    let page: List = serde_json::from_slice(bytes).map_err(|error| format!("the list of projects cannot be read: {error}"))?;
    let last = page.meta.serial.ok_or("the list of projects has no serial, so changes cannot be seen")?;
    if page.projects.len() > PROJECTS_MAX {
        return Err(format!("the list has {} projects; the limit is {PROJECTS_MAX}", page.projects.len()));
    }
    let change = |row: Row| {
        let name: ProjectName = row.name.parse().ok()?;
        let package = format!("pkg:pypi/{name}").parse().ok()?;
        Some(Change { package, versions: [].into(), files: [].into(), serial: Some(row.serial?) })
    };
    Ok(Projects { last, changed: page.projects.into_iter().filter_map(change).collect() })
}

#[derive(Deserialize)]
struct Meta {
    #[serde(rename = "_last-serial")]
    serial: Option<u64>,
}

/// Reads the files in a project's page. Skips files that do not belong to this project.
pub fn listing(bytes: &[u8], base: &Url, name: &ProjectName, repository: Option<&str>) -> Result<Listing, String> {
    #[derive(Deserialize)]
    struct Serial {
        meta: Meta,
    }
    let project = simple::parse(bytes, base)?;
    let serial = serde_json::from_slice::<Serial>(bytes).ok().and_then(|page| page.meta.serial);
    let of_name =
        |file: PublishedFile| Some((Distribution::parse(&file.name).filter(|distribution| distribution.project == name.as_str())?, file));
    let files: Vec<_> = project.files.into_iter().filter_map(of_name).collect();
    let versions = || files.iter().map(|(distribution, _)| &distribution.version);
    let newest = versions().filter(|version| !version.any_prerelease()).max().or_else(|| versions().max()).cloned();
    let artifact = |(distribution, file): (Distribution, PublishedFile)| {
        let package = Purl::pypi(name.as_str(), &distribution.version.to_string()).ok()?;
        Some(Artifact {
            package: repository.map_or(package.clone(), |url| package.in_repository(url)),
            file: file.name,
            checksum: file.sha256.map_or_default(|digest| format!("sha256:{}", digest.to_hex())),
            published_at: file.uploaded_at,
            currency: if Some(&distribution.version) == newest.as_ref() { Currency::Current } else { Currency::Past },
        })
    };
    Ok(Listing { artifacts: files.into_iter().filter_map(artifact).collect(), serial })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_changelog_lies_beside_the_index() {
        let index = "https://registry.example/simple/".parse().unwrap();
        assert_eq!(Pypi::changelog_beside(&index).unwrap().as_str(), "https://registry.example/pypi");
    }

    #[test]
    fn a_project_page_lists_its_distributions_and_says_how_old_it_is() {
        let page = br#"{"meta":{"api-version":"1.1","_last-serial":77},"files":[
            {"filename":"demo-1.0.tar.gz","url":"a","hashes":{},"upload-time":"2024-12-21T18:38:41Z"},
            {"filename":"demo-1.1-py3-none-any.whl","url":"b"},{"filename":"demo-2.0rc1.tar.gz","url":"c"},
            {"filename":"demo-1.0-py2.7.egg","url":"d"},{"filename":"other-1.0.tar.gz","url":"e"}]}"#;
        let listing = listing(page, &"https://registry.example/simple/demo/".parse().unwrap(), &"Demo".parse().unwrap(), None).unwrap();
        let all: Vec<_> = listing.artifacts.iter().map(|a| (a.package.to_string(), a.currency)).collect();
        assert_eq!(
            all,
            [
                ("pkg:pypi/demo@1.0".to_owned(), Currency::Past),
                ("pkg:pypi/demo@1.1".to_owned(), Currency::Current),
                ("pkg:pypi/demo@2.0rc1".to_owned(), Currency::Past)
            ]
        );
        assert_eq!(listing.serial, Some(77));
    }

    #[test]
    fn a_deprecated_call_is_absent_and_an_overload_is_not() {
        let deprecated = "RuntimeError: This API has been deprecated. Use the Simple API instead.";
        assert!(is_gone(deprecated) && is_gone("server error; requested method not found"));
        assert!(!is_gone("HTTPTooManyRequests: there were too many requests by the client. Limit may reset in 1 seconds."));
    }

    #[test]
    fn a_list_of_projects_without_serials_is_no_feed() {
        let with = br#"{"meta":{"api-version":"1.0","_last-serial":9},"projects":[{"name":"A.b","_last-serial":8},{"name":"../x","_last-serial":9}]}"#;
        let projects = projects(with).unwrap();
        assert_eq!((projects.last, projects.changed.len()), (9, 1));
        assert_eq!(projects.changed[0].package.to_string(), "pkg:pypi/a-b");
        assert!(super::projects(br#"{"meta":{"api-version":"1.0"},"projects":[]}"#).is_err());
    }
}
