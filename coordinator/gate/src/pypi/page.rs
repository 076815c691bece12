//! A project's page: read in either form, marked, and written in either form. Pure.

use std::fmt::Write as _;

use quorate_proto::{Digest, FileName, Purl};
use quorate_registries::RegistryError;
use quorate_registries::pypi::file_name::{Distribution, ProjectName};
use quorate_registries::pypi::html::{self, Link};
use serde_json::{Map, Value, json};
use url::Url;

use crate::decide::Offer;

/// A project's page in the JSON form, whichever form the registry has.
pub(super) struct Project {
    pub(super) name: ProjectName,
    page: Map<String, Value>,
    /// Relative addresses refer to it.
    url: Url,
}

impl Project {
    pub(super) fn parse(name: ProjectName, bytes: &[u8], url: Url) -> Result<Self, RegistryError> {
        let page = if bytes.trim_ascii_start().starts_with(b"<") {
            html::links(&String::from_utf8_lossy(bytes)).map(|links| of_links(&name, &links))
        } else {
            serde_json::from_slice(bytes).map_err(|error| error.to_string())
        };
        match page {
            Ok(Value::Object(page)) if page.get("files").is_some_and(Value::is_array) => Ok(Self { name, page, url }),
            Ok(_) => Err(RegistryError::Unreadable { url: Box::new(url), reason: "the page lists no files".to_owned() }),
            Err(reason) => Err(RegistryError::Unreadable { url: Box::new(url), reason }),
        }
    }

    pub(super) fn files(&self) -> impl Iterator<Item = &Value> {
        self.page["files"].as_array().into_iter().flatten()
    }

    /// The address of a file on its own host.
    pub(super) fn address(&self, file: &Value) -> Option<Url> {
        let mut url = self.url.join(file["url"].as_str()?).ok().filter(|url| matches!(url.scheme(), "http" | "https"))?;
        url.set_fragment(None);
        Some(url)
    }

    pub(super) fn offer(&self, file: &Value) -> Option<Offer> {
        let name: FileName = file["filename"].as_str()?.parse().ok()?;
        let version = Distribution::parse(&name)?.version.to_string();
        Some(Offer {
            package: Purl::pypi(self.name.as_str(), &version).ok()?,
            file: name,
            digest: file["hashes"]["sha256"].as_str().and_then(|hex| Digest::from_hex(&hex.to_ascii_lowercase()).ok()),
            published: file["upload-time"].as_str().and_then(|time| time.parse().ok()),
        })
    }

    /// Leads to this gate instead of the file's own host, and marks refused files as yanked: installers then choose another version.
    pub(super) fn rewrite(&mut self, refusals: &[Option<String>]) {
        let addresses: Vec<Option<Url>> = self.files().map(|file| self.address(file)).collect();
        let files = self.page.get_mut("files").and_then(Value::as_array_mut).expect("checked in `parse`");
        for ((file, address), refusal) in files.iter_mut().zip(addresses).zip(refusals) {
            file["url"] = address.map_or(Value::Null, |url| json!(format!("../../files{}", url.path())));
            if let Some(reason) = refusal {
                file["yanked"] = json!(format!("quorate: {reason}"));
            }
        }
        files.retain(|file| file["url"].is_string());
    }

    /// The page in JSON.
    pub(super) fn json(self) -> String {
        Value::Object(self.page).to_string()
    }

    /// The page in HTML, for clients that do not read JSON.
    pub(super) fn html(&self) -> String {
        let mut text = "<!DOCTYPE html>\n<html><head><meta name=\"pypi:repository-version\" content=\"1.1\"></head><body>\n".to_owned();
        for file in self.files() {
            let digest = file["hashes"]["sha256"].as_str().map_or_default(|hex| format!("#sha256={hex}"));
            let _ = write!(text, "<a href=\"{}{digest}\"", escaped(file["url"].as_str().unwrap_or_default()));
            for (attribute, member) in [("requires-python", "requires-python"), ("yanked", "yanked"), ("core-metadata", "core-metadata")] {
                let value = match &file[member] {
                    Value::String(text) => text.clone(),
                    Value::Bool(true) => String::new(),
                    Value::Object(hashes) => hashes.get("sha256").and_then(Value::as_str).map_or_default(|hex| format!("sha256={hex}")),
                    _ => continue,
                };
                let _ = write!(text, " data-{attribute}=\"{}\"", escaped(&value));
            }
            let _ = writeln!(text, ">{}</a>", escaped(file["filename"].as_str().unwrap_or_default()));
        }
        text + "</body></html>\n"
    }
}

/// The JSON form of a page that the registry has in HTML only.
fn of_links(name: &ProjectName, links: &[Link]) -> Value {
    let file = |link: &Link| {
        let sha256 = link.href.split_once("#sha256=").map(|(_, hex)| hex.split('&').next().unwrap_or_default());
        let mut file = json!({ "filename": link.name, "url": link.href, "hashes": {} });
        for (member, value) in [("requires-python", &link.requires_python), ("yanked", &link.yanked)] {
            if let Some(value) = value {
                file[member] = json!(value);
            }
        }
        if let Some(hex) = sha256 {
            file["hashes"] = json!({ "sha256": hex });
        }
        file
    };
    json!({ "meta": { "api-version": "1.1" }, "name": name.as_str(), "files": links.iter().map(file).collect::<Vec<_>>() })
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn project(page: &str) -> Project {
        Project::parse("demo".parse().unwrap(), page.as_bytes(), "https://registry.example/simple/demo/".parse().unwrap()).unwrap()
    }

    #[test]
    fn a_page_keeps_everything_but_addresses_and_marks() {
        let mut project = project(
            r#"{"meta":{"api-version":"1.3"},"name":"demo","versions":["1.0"],"files":[
            {"filename":"demo-1.0.tar.gz","url":"https://files.example/p/demo-1.0.tar.gz","hashes":{"sha256":"00"},"upload-time":"2024-12-21T18:38:41Z","size":7,"core-metadata":true},
            {"filename":"demo-1.1.tar.gz","url":"../../p/demo-1.1.tar.gz","hashes":{}}]}"#,
        );
        assert_eq!(project.offer(project.files().next().unwrap()).unwrap().published.unwrap().unix_seconds(), 1_734_806_321);
        project.rewrite(&[None, Some("too young".to_owned())]);
        let html = project.html();
        assert!(html.contains("<a href=\"../../files/p/demo-1.0.tar.gz#sha256=00\" data-core-metadata=\"\">demo-1.0.tar.gz</a>"), "{html}");
        assert!(html.contains("<a href=\"../../files/p/demo-1.1.tar.gz\" data-yanked=\"quorate: too young\">"), "{html}");
        let json: Value = serde_json::from_str(&project.json()).unwrap();
        assert_eq!(
            (&json["versions"][0], &json["files"][0]["size"], &json["files"][0]["yanked"]),
            (&json!("1.0"), &json!(7), &Value::Null)
        );
    }

    #[test]
    fn a_page_in_html_is_read_too() {
        let project = project(
            "<html><a href=\"../../p/demo-1.0.tar.gz#sha256=aa\" data-yanked=\"bad\" data-requires-python=\"&gt;=3\">demo-1.0.tar.gz</a></html>",
        );
        let file = project.files().next().unwrap();
        assert_eq!(project.address(file).unwrap().as_str(), "https://registry.example/p/demo-1.0.tar.gz");
        assert_eq!((&file["yanked"], &file["requires-python"]), (&json!("bad"), &json!(">=3")));
    }
}
