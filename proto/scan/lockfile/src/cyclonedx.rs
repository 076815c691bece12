//! Bills of materials in `CycloneDX`, as JSON and as XML.

use roxmltree::{Document, Node, ParsingOptions};
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::format::unwrapped;
use crate::met::{Met, Parts};
use crate::syntax::{Lines, check_version, from_json, from_value, too_deep};
use crate::{DEPTH_MAX, Digest, Entry};

/// Most elements and texts of an XML file. Each takes about 70 bytes.
pub(crate) const NODES_MAX: u32 = 2_000_000;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Bill<'t> {
    spec_version: Option<String>,
    #[serde(borrow)]
    metadata: Option<Metadata<'t>>,
    #[serde(borrow)]
    components: Option<Vec<&'t RawValue>>,
    #[serde(borrow)]
    compositions: Option<Vec<&'t RawValue>>,
}

#[derive(Deserialize)]
struct Composition {
    aggregate: String,
}

#[derive(Deserialize)]
struct Metadata<'t> {
    /// What the bill is about.
    #[serde(borrow)]
    component: Option<Whole<'t>>,
}

#[derive(Deserialize)]
struct Whole<'t> {
    #[serde(borrow)]
    components: Option<Vec<&'t RawValue>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Component {
    name: String,
    group: Option<String>,
    version: Option<String>,
    purl: Option<String>,
    #[serde(default)]
    hashes: Vec<Hash>,
    #[serde(default)]
    external_references: Vec<Reference>,
}

#[derive(Deserialize)]
struct Hash {
    alg: String,
    content: String,
}

#[derive(Deserialize)]
struct Reference {
    r#type: String,
    #[serde(default)]
    hashes: Vec<Hash>,
}

pub(crate) fn json(text: &str) -> Result<Parts, String> {
    let bill: Bill = from_json(unwrapped(text))?;
    check_version("specVersion", bill.spec_version, 1)?;
    let of_root = bill.metadata.and_then(|metadata| metadata.component?.components);
    let mut left: Vec<_> = [bill.components, of_root].into_iter().flatten().flatten().map(|component| (component, 1)).rev().collect();
    let lines = Lines::of(text);
    let all = std::iter::from_fn(|| {
        let (value, depth) = left.pop()?;
        let parts = if depth > DEPTH_MAX { Err(too_deep()) } else { from_value::<Whole>(value) };
        let parts = parts.map(|whole| left.extend(whole.components.into_iter().flatten().rev().map(|part| (part, depth + 1))));
        Some(Met::at(lines.of_json(value), parts.and_then(|()| entry(&from_value(value)?))))
    });
    let compositions = bill.compositions.into_iter().flatten().filter_map(|value| Some((value, from_value::<Composition>(value).ok()?)));
    Ok(all.chain(compositions.map(|(value, it)| completeness(lines.of_json(value), &it.aggregate))).collect())
}

pub(crate) fn xml(text: &str) -> Result<Parts, String> {
    let options = ParsingOptions { nodes_limit: NODES_MAX, ..ParsingOptions::default() };
    let document = Document::parse_with_options(text, options).map_err(|error| error.to_string())?;
    let bill = document.root_element();
    if bill.tag_name().name() == "project" {
        return Err("it is a POM: audit the output of `mvn dependency:list` in its place".to_owned());
    } else if bill.tag_name().name() != "bom" {
        return Err(format!("its first element is `{}`, not `bom`", bill.tag_name().name()));
    }
    check_version("xmlns", bill.tag_name().namespace().and_then(|namespace| Some(namespace.rsplit_once("/bom/")?.1)), 1)?;
    // A component can have components, and so can the one that the bill is about. The rest of `metadata` has the tools that wrote it.
    let wholes = children(bill, "metadata", "component").chain([bill]);
    let lists = wholes.flat_map(|whole| whole.children()).filter(|node| node.tag_name().name() == "components");
    let components = lists.flat_map(|list| list.descendants()).filter(|node| node.tag_name().name() == "component");
    let lines = Lines::of(text);
    let components = components.map(|node| Met::at(lines.at(node.range().start), entry(&component(node))));
    let aggregates = children(bill, "compositions", "composition").flat_map(|node| node.children());
    let aggregates = aggregates.filter(|node| node.tag_name().name() == "aggregate");
    Ok(components.chain(aggregates.map(|node| completeness(lines.at(node.range().start), node.text().unwrap_or_default()))).collect())
}

/// Reads the `aggregate` of a composition, in which an SBOM can declare that it leaves out components.
fn completeness(line: usize, aggregate: &str) -> Met {
    let reason = "the SBOM declares that it is incomplete: generate a complete one, or scan the lock file in its place";
    if aggregate.trim().starts_with("incomplete") { Met::not_read(line, reason) } else { Met::Nothing }
}

fn entry(component: &Component) -> Result<Entry, String> {
    let Component { name, group, version, purl, hashes, external_references } = component;
    // Tools for Python list the digests of a release's files beside their addresses.
    let files = external_references.iter().filter(|reference| reference.r#type == "distribution").flat_map(|reference| &reference.hashes);
    let digests = hashes.iter().chain(files).filter_map(|hash| Digest::hex(&hash.alg, &hash.content));
    let name = group.as_ref().filter(|group| !group.is_empty()).map_or_else(|| name.clone(), |group| format!("{group}/{name}"));
    Ok(Entry::of_bill(&name, version.clone(), purl.as_deref())?.with(digests))
}

fn component(node: Node) -> Component {
    let text = |name: &str| {
        // A comment can divide a text.
        let pieces = node.children().find(|child| child.tag_name().name() == name)?.children().filter(Node::is_text);
        Some(pieces.filter_map(|piece| piece.text()).collect::<String>().trim().to_owned()).filter(|text| !text.is_empty())
    };
    let reference = |node: Node| Reference { r#type: node.attribute("type").unwrap_or_default().to_owned(), hashes: hashes(node) };
    Component {
        name: text("name").unwrap_or_default(),
        group: text("group"),
        version: text("version"),
        purl: text("purl"),
        hashes: hashes(node),
        external_references: children(node, "externalReferences", "reference").map(reference).collect(),
    }
}

fn hashes(of: Node) -> Vec<Hash> {
    let hash = |node: Node| Hash {
        alg: node.attribute("alg").unwrap_or_default().to_owned(),
        content: node.text().unwrap_or_default().to_owned(),
    };
    children(of, "hashes", "hash").map(hash).collect()
}

fn children<'a, 'input: 'a>(of: Node<'a, 'input>, list: &'static str, each: &'static str) -> impl Iterator<Item = Node<'a, 'input>> {
    let lists = of.children().filter(move |node| node.tag_name().name() == list);
    lists.flat_map(|node| node.children()).filter(move |node| node.tag_name().name() == each)
}
