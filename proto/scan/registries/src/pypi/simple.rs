//! Parses a project's page in JSON, as PEP 691 and PEP 700 define it, or in HTML.

use quorate_proto::{Digest, FileName, Timestamp};
use serde::Deserialize;
use serde_json::Value;
use url::Url;

use super::html;
use crate::secret::stripped;

/// Largest index page of one project, in bytes. The largest one seen has about 40 MiB.
pub const INDEX_BYTES_MAX: u64 = 128 << 20;

/// Prefers JSON, because the HTML form has no upload times.
pub const ACCEPT: &str = "application/vnd.pypi.simple.v1+json, application/vnd.pypi.simple.v1+html;q=0.2, text/html;q=0.1";

/// Longest address of a file, in bytes. Results contain it.
pub const URL_BYTES_MAX: usize = 2 << 10;
const REQUIRES_PYTHON_BYTES_MAX: usize = 1 << 10;

/// The files of one project.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Project {
    /// All files, in the index's order.
    pub files: Vec<PublishedFile>,
}

/// One file in an index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublishedFile {
    /// Its name.
    pub name: FileName,
    /// Its absolute address.
    pub url: Url,
    /// The digest in the index. Downloads are checked against it.
    pub sha256: Option<Digest>,
    /// The size in the index.
    pub size_bytes: Option<u64>,
    /// When it was uploaded.
    pub uploaded_at: Option<Timestamp>,
    /// The Python versions that it supports, as the index writes them.
    pub requires_python: Option<String>,
    /// The address of the publisher's attestations (PEP 740).
    pub provenance: Option<Url>,
}

#[derive(Deserialize)]
struct Page {
    meta: Meta,
    files: Vec<File>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Meta {
    api_version: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct File {
    filename: String,
    url: String,
    #[serde(default)]
    hashes: Hashes,
    /// Not every index sends a number here. Other values are ignored.
    #[serde(default)]
    size: Value,
    upload_time: Option<String>,
    requires_python: Option<String>,
    #[serde(default)]
    provenance: Value,
}

#[derive(Default, Deserialize)]
struct Hashes {
    sha256: Option<String>,
}

/// Reads a page from the address `base`. Skips invalid entries. Another API version than 1 is an error.
pub fn parse(bytes: &[u8], base: &Url) -> Result<Project, String> {
    if bytes.trim_ascii_start().starts_with(b"<") {
        let links = html::links(&String::from_utf8_lossy(bytes))?;
        return Ok(Project { files: links.into_iter().filter_map(|link| published(link.into(), base)).collect() });
    }
    let page: Page = serde_json::from_slice(bytes).map_err(|error| format!("the project page cannot be read: {error}"))?;
    if page.meta.api_version != "1" && !page.meta.api_version.starts_with("1.") {
        return Err(format!("the project page has API version {:?}; only version 1 is supported", page.meta.api_version));
    }
    Ok(Project { files: page.files.into_iter().filter_map(|file| published(file, base)).collect() })
}

impl From<html::Link> for File {
    fn from(link: html::Link) -> Self {
        let sha256 = link.href.rsplit_once("#sha256=").map(|(_, hex)| hex.split('&').next().unwrap_or_default().to_owned());
        Self {
            filename: link.name,
            url: link.href,
            hashes: Hashes { sha256 },
            size: Value::Null,
            upload_time: None,
            requires_python: link.requires_python,
            provenance: Value::Null,
        }
    }
}

fn published(file: File, base: &Url) -> Option<PublishedFile> {
    let mut url = stripped(base.join(&file.url).ok()?);
    url.set_fragment(None);
    if url.as_str().len() > URL_BYTES_MAX || file.requires_python.as_ref().is_some_and(|text| text.len() > REQUIRES_PYTHON_BYTES_MAX) {
        return None;
    }
    let is_web = |url: &Url| matches!(url.scheme(), "http" | "https");
    Some(PublishedFile {
        name: file.filename.parse().ok()?,
        url: Some(url).filter(is_web)?,
        sha256: file.hashes.sha256.and_then(|hex| Digest::from_hex(&hex.to_ascii_lowercase()).ok()),
        size_bytes: file.size.as_u64(),
        uploaded_at: file.upload_time.and_then(|time| time.parse().ok()),
        requires_python: file.requires_python,
        provenance: file.provenance.as_str().and_then(|text| base.join(text).ok()).filter(is_web).map(stripped),
    })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn base() -> Url {
        "https://registry.example/simple/demo/".parse().unwrap()
    }

    #[test]
    fn relative_addresses_refer_to_the_page() {
        let page = br#"{"meta":{"api-version":"1.1"},"name":"demo","files":[
            {"filename":"demo-1.0.tar.gz","url":"../../files/demo-1.0.tar.gz#sha256=00","hashes":{},"upload-time":"2024-12-21T18:38:41.666429Z"},
            {"filename":"demo-1.1.tar.gz","url":"https://files.registry.example/demo-1.1.tar.gz","hashes":{"sha256":"BAD"},"yanked":"why"}]}"#;
        let project = parse(page, &base()).unwrap();
        assert_eq!(project.files[0].url.as_str(), "https://registry.example/files/demo-1.0.tar.gz");
        assert_eq!(project.files[0].uploaded_at.unwrap().unix_seconds(), 1_734_806_321);
        assert_eq!(project.files[1].url.host_str(), Some("files.registry.example"));
        assert_eq!(project.files[1].sha256, None);
    }

    #[test]
    fn names_and_addresses_that_could_lead_elsewhere_are_left_out() {
        let page = br#"{"meta":{"api-version":"1.0"},"files":[
            {"filename":"../../etc/passwd","url":"x"},{"filename":"a-1.tar.gz","url":"file:///etc/passwd"}]}"#;
        assert_eq!(parse(page, &base()).unwrap().files, []);
    }

    #[test]
    fn an_address_that_would_fill_a_result_is_left_out() {
        let page = format!(r#"{{"meta":{{"api-version":"1.0"}},"files":[{{"filename":"a-1.tar.gz","url":"{}"}}]}}"#, "x".repeat(3000));
        assert_eq!(parse(page.as_bytes(), &base()).unwrap().files, []);
    }

    #[test]
    fn a_page_in_html_names_files_and_digests() {
        let hex = "0".repeat(64);
        let page = format!("<a href=\"https://u:p@files.example/demo-1.0.tar.gz#sha256={hex}\">demo-1.0.tar.gz</a>");
        let project = parse(page.as_bytes(), &base()).unwrap();
        assert_eq!(project.files[0].url.as_str(), "https://files.example/demo-1.0.tar.gz");
        assert_eq!(project.files[0].sha256.unwrap().to_hex(), hex);
    }

    #[test]
    fn another_api_version_is_refused() {
        assert!(parse(br#"{"meta":{"api-version":"2.0"},"files":[]}"#, &base()).is_err());
        assert!(parse(b"<!DOCTYPE html>", &base()).is_err());
    }
}
