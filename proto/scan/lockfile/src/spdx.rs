//! Bills of materials in SPDX: 2 as JSON and as tags, 3 as JSON.

use serde::Deserialize;
use serde_json::value::RawValue;

use crate::format::unwrapped;
use crate::met::{Met, Parts};
use crate::syntax::{Lines, check_version, from_json, from_value};
use crate::{Digest, Entry};

#[derive(Deserialize)]
struct Document<'t> {
    #[serde(rename = "spdxVersion")]
    version: String,
    #[serde(default, borrow)]
    packages: Vec<&'t RawValue>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Package {
    name: String,
    version_info: Option<String>,
    #[serde(default)]
    checksums: Vec<Checksum>,
    #[serde(default)]
    external_refs: Vec<Reference>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Checksum {
    algorithm: String,
    checksum_value: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Reference {
    reference_type: String,
    reference_locator: String,
}

pub(crate) fn json(text: &str) -> Result<Parts, String> {
    let document: Document = from_json(unwrapped(text))?;
    check_version("spdxVersion", Some(document.version), 2)?;
    let lines = Lines::of(text);
    Ok(document.packages.into_iter().map(|value| Met::at(lines.of_json(value), from_value(value).and_then(entry))).collect())
}

fn entry(package: Package) -> Result<Entry, String> {
    let purl = package.external_refs.iter().find(|reference| reference.reference_type.to_ascii_lowercase().ends_with("purl"));
    let digests = package.checksums.iter().filter_map(|sum| Digest::hex(&sum.algorithm, &sum.checksum_value));
    Ok(Entry::of_bill(&package.name, package.version_info, purl.map(|reference| reference.reference_locator.as_str()))?.with(digests))
}

#[derive(Deserialize)]
struct Graph<'t> {
    #[serde(rename = "@graph", borrow)]
    elements: Vec<&'t RawValue>,
}

#[derive(Deserialize)]
struct Kind {
    #[serde(default, alias = "@type")]
    r#type: String,
}

#[derive(Deserialize)]
struct Element {
    name: Option<String>,
    #[serde(rename = "software_packageVersion")]
    version: Option<String>,
    #[serde(rename = "software_packageUrl")]
    purl: Option<String>,
    #[serde(rename = "verifiedUsing", default)]
    hashes: Vec<Hash>,
    #[serde(rename = "externalIdentifier", default)]
    identifiers: Vec<Identifier>,
}

#[derive(Deserialize)]
struct Identifier {
    #[serde(default)]
    identifier: String,
}

#[derive(Deserialize)]
struct Hash {
    /// `Hash`, or a code that covers a list of files and is no archive's digest.
    #[serde(default)]
    r#type: String,
    #[serde(default)]
    algorithm: String,
    #[serde(rename = "hashValue", default)]
    value: String,
}

pub(crate) fn graph(text: &str) -> Result<Parts, String> {
    let (graph, lines): (Graph, _) = (from_json(unwrapped(text))?, Lines::of(text));
    let entry = |package: Element| {
        let digests =
            package.hashes.iter().filter(|hash| hash.r#type == "Hash").filter_map(|hash| Digest::hex(&hash.algorithm, &hash.value));
        let identifier = package.identifiers.iter().map(|it| it.identifier.as_str()).find(|text| text.starts_with("pkg:"));
        Ok(Entry::of_bill(&package.name.unwrap_or_default(), package.version, package.purl.as_deref().or(identifier))?.with(digests))
    };
    let met = |value| match from_value::<Kind>(value) {
        // Files, licences, relationships and the like.
        Ok(kind) if !kind.r#type.ends_with("Package") => Met::Nothing,
        kind => Met::at(lines.of_json(value), kind.and_then(|_| from_value(value)).and_then(entry)),
    };
    Ok(graph.elements.into_iter().map(met).collect())
}

/// Reads `Tag: value` lines. Each `PackageName` begins a package, and a file or the next package ends it.
pub(crate) fn tags(text: &str) -> Result<Parts, String> {
    check_version("SPDXVersion", text.lines().find_map(|line| Some(line.strip_prefix("SPDXVersion:")?.trim())), 2)?;
    let mut tags = tags_of(text).peekable();
    let all = std::iter::from_fn(|| {
        let (line, tag) = tags.next()?;
        let name = match tag {
            Some(("PackageName", name)) => name.to_owned(),
            Some(_) => return Some(Met::Nothing),
            None => return Some(Met::not_read(line, "it is neither a tag nor a part of a closed text")),
        };
        let mut package = Package { name, version_info: None, checksums: Vec::new(), external_refs: Vec::new() };
        let goes_on = |(_, tag): &Tag<'_>| tag.is_some_and(|(tag, _)| !matches!(tag, "PackageName" | "FileName" | "SnippetSPDXID"));
        let own: Vec<_> = std::iter::from_fn(|| tags.next_if(goes_on)?.1).collect();
        Some(Met::at(line, own.into_iter().try_for_each(|(tag, value)| package.set(tag, value)).and_then(|()| entry(package))))
    });
    Ok(all.collect())
}

/// The number of a line, with its tag and value if it has them.
type Tag<'t> = (usize, Option<(&'t str, &'t str)>);

/// The lines that are neither empty, nor comments, nor a later part of a `<text>`.
fn tags_of(text: &str) -> impl Iterator<Item = Tag<'_>> {
    let mut lines = (1..).zip(text.lines().map(str::trim));
    std::iter::from_fn(move || {
        let (number, line) = lines.find(|(_, line)| !line.is_empty() && !line.starts_with('#'))?;
        let tag = line.split_once(':').map(|(tag, value)| (tag.trim(), value.trim()));
        let is_open = tag.is_some_and(|(_, value)| value.starts_with("<text>") && !value.contains("</text>"));
        let is_closed = !is_open || lines.any(|(_, line)| line.contains("</text>"));
        Some((number, tag.filter(|_| is_closed)))
    })
}

impl Package {
    fn set(&mut self, tag: &str, value: &str) -> Result<(), String> {
        match (tag, value.split_whitespace().collect::<Vec<_>>().as_slice()) {
            ("PackageVersion", _) => self.version_info = Some(value.to_owned()),
            ("PackageChecksum", _) => {
                let (algorithm, sum) = value.split_once(':').ok_or("its checksum names no algorithm")?;
                self.checksums.push(Checksum { algorithm: algorithm.to_owned(), checksum_value: sum.trim().to_owned() });
            }
            ("ExternalRef", [_, kind, locator, ..]) => {
                self.external_refs.push(Reference { reference_type: (*kind).to_owned(), reference_locator: (*locator).to_owned() });
            }
            ("ExternalRef", _) => return Err("its `ExternalRef` lacks a category, a type or a locator".to_owned()),
            _ => {}
        }
        Ok(())
    }
}
