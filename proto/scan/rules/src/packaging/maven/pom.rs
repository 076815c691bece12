//! Parses a Maven POM on its own, without resolving parent POMs. Does no I/O.

mod inherited;

use std::collections::BTreeMap;

use quorate_proto::account::Effect;
use roxmltree::{Document, Node, ParsingOptions};

use crate::contents::Field;
use crate::packaging::Settings;

/// The file name of a POM in a source tree.
pub const POM: &str = "pom.xml";
/// The size of the largest POM that is read, in bytes.
pub const POM_BYTES_MAX: u64 = 4 << 20;
/// The file names of Gradle build scripts.
pub const GRADLE: [&str; 2] = ["build.gradle", "build.gradle.kts"];

/// The Maven coordinates of a release. With an empty version, they identify the artifact as a whole.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Coordinates {
    /// The `groupId`.
    pub group: String,
    /// The `artifactId`.
    pub artifact: String,
    /// The version, which is empty if the coordinates identify the artifact as a whole.
    pub version: String,
}

impl Coordinates {
    /// Returns the coordinates of the same artifact at `version`.
    #[must_use]
    pub fn at(&self, version: &str) -> Self {
        Self { version: version.to_owned(), ..self.clone() }
    }

    /// Returns the name of one of the release's files. `ending` is the text after the version, such as `.jar`.
    pub fn file(&self, ending: &str) -> String {
        format!("{}-{}{ending}", self.artifact, self.version)
    }

    /// Returns the directory that holds all releases of the artifact in a Maven repository, with a trailing slash.
    pub fn folder(&self) -> String {
        format!("{}/{}/", self.group.replace('.', "/"), self.artifact)
    }

    /// Returns the path of one of the release's files in a Maven repository. `ending` is the text after the version, such as `.jar`.
    pub fn path(&self, ending: &str) -> String {
        format!("{}{}/{}", self.folder(), self.version, self.file(ending))
    }
}

/// A parsed POM. The properties that the POM itself defines are substituted in `addresses` and `fields`.
#[derive(Clone, Debug, Default)]
pub struct Pom {
    /// The project's coordinates. A missing group or version is inherited from the parent.
    pub own: Coordinates,
    /// The coordinates of the parent POM, if there is one.
    pub parent: Option<Coordinates>,
    packaging: String,
    has_gradle_module: bool,
    /// The settings that a child project inherits.
    inherited: Settings,
    /// The URLs in `<scm>`, followed by the project's home page.
    pub addresses: Vec<String>,
    /// The properties that the POM defines, plus `project.groupId`, `project.artifactId` and `project.version`.
    pub properties: BTreeMap<String, String>,
    /// The IDs of the build profiles.
    pub profiles: Vec<String>,
    /// The paths of the modules, including modules that only a profile lists.
    pub modules: Vec<String>,
    /// What Maven downloads for users of this POM, without versions: the parent, dependencies, relocations and extra repositories.
    pub fields: Vec<Field>,
    /// The entries of `fields` with their versions, and without properties substituted.
    pub terms: Vec<Field>,
    /// The dependencies outside of profiles, without properties substituted.
    pub dependencies: Vec<Dependency>,
    /// The entries of `<dependencyManagement>`, in the same form.
    pub managed: Vec<Dependency>,
}

/// A `<dependency>` of a POM.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Dependency {
    /// The artifact. Its version is empty if `<dependencyManagement>` chooses it.
    pub coordinates: Coordinates,
    /// The scope, which is empty if the POM states none.
    pub scope: String,
    /// Whether the users of the POM go without it.
    pub is_optional: bool,
}

impl Pom {
    /// Parses a POM. Returns `None` if `bytes` is not XML with a `<project>` root.
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let text = quorate_lockfile::decode(bytes).unwrap_or_else(|| bytes.iter().copied().map(char::from).collect());
        let options = ParsingOptions { allow_dtd: true, ..ParsingOptions::default() };
        let text = without_entities(text.trim_start());
        let document = Document::parse_with_options(&text, options).ok()?;
        let project = Some(document.root_element()).filter(|root| root.tag_name().name() == "project")?;
        let listed = children(project, "properties").flat_map(|all| all.children()).filter(Node::is_element);
        let mut properties: BTreeMap<_, _> = listed.map(|node| (node.tag_name().name().to_owned(), content(node))).collect();
        let parent = children(project, "parent").next().map(coordinates);
        let (own, above) = (coordinates(project), parent.clone().unwrap_or_default());
        let or = |own: String, above: String| if own.is_empty() { above } else { own };
        let own = Coordinates { group: or(own.group, above.group), artifact: own.artifact, version: or(own.version, above.version) };
        for (name, value) in [("groupId", &own.group), ("artifactId", &own.artifact), ("version", &own.version)] {
            properties.insert(format!("project.{name}"), value.clone());
        }
        let scm = children(project, "scm").flat_map(|scm| ["connection", "developerConnection", "url"].map(|name| text_of(scm, name)));
        let profiles = || children(project, "profiles").flat_map(|all| children(all, "profile"));
        let modules =
            [project].into_iter().chain(profiles()).flat_map(|part| children(part, "modules")).flat_map(|all| children(all, "module"));
        let terms: Vec<_> = project.descendants().filter_map(term).collect();
        Some(Self {
            packaging: text_of(project, "packaging"),
            has_gradle_module: text.contains("published-with-gradle-metadata"),
            inherited: inherited::settings(project),
            addresses: scm.chain([text_of(project, "url")]).map(|text| filled(&text, &properties)).collect(),
            profiles: profiles().map(|profile| text_of(profile, "id")).collect(),
            modules: modules.map(content).collect(),
            fields: terms.iter().map(|term| Field::new(term.effect, &filled(&term.name, &properties), "")).collect(),
            dependencies: dependencies(project).collect(),
            managed: children(project, "dependencyManagement").flat_map(dependencies).collect(),
            own,
            parent,
            properties,
            terms,
        })
    }

    /// Returns whether a comment in the POM tells Gradle to read the release's `.module` file instead.
    pub const fn has_gradle_module(&self) -> bool {
        self.has_gradle_module
    }

    /// Returns the extension of the release's main file, such as `jar`.
    pub fn extension(&self) -> &str {
        if ["pom", "war", "ear", "aar"].contains(&&*self.packaging) { &self.packaging } else { "jar" }
    }
}

/// Returns whether `text` could equal `value`, if each `${property}` in `text` may have any value.
pub fn may_be(text: &str, value: &str) -> bool {
    let Some((start, rest)) = text.split_once("${") else { return text == value };
    let end = rest.rsplit_once('}').map_or("", |(_, end)| end);
    value.strip_prefix(start).is_some_and(|value| value.ends_with(end))
}

/// Substitutes the known properties in `text`, and leaves unknown properties as they are.
pub fn filled(text: &str, properties: &BTreeMap<String, String>) -> String {
    let mut pieces = text.split("${");
    let first = pieces.next().unwrap_or_default().to_owned();
    pieces.fold(first, |all, piece| {
        let known = piece.split_once('}').and_then(|(name, rest)| Some((properties.get(name).filter(|_| all.len() < 1000)?, rest)));
        known.map_or_else(|| format!("{all}${{{piece}"), |(value, rest)| format!("{all}{value}{rest}"))
    })
}

/// Returns the field for an XML element that makes users fetch something: a parent, a dependency, a relocation or an extra repository.
fn term(node: Node) -> Option<Field> {
    let is_of_build = node.ancestors().any(|above| ["build", "reporting", "properties"].contains(&above.tag_name().name()));
    let within = |name: &str| node.ancestors().any(|above| above.tag_name().name() == name);
    let (Coordinates { group, artifact, version }, scope) = (coordinates(node), text_of(node, "scope"));
    match node.tag_name().name() {
        _ if is_of_build => None,
        "dependency" if scope == "test" || (within("dependencyManagement") && scope != "import") => None,
        "dependency" | "parent" | "relocation" => Some(Field::new(Effect::Dependency, &format!("{group}:{artifact}"), &version)),
        "repository" if within("repositories") => Some(Field::new(Effect::Dependency, &text_of(node, "url"), "")),
        _ => None,
    }
}

/// Escapes the entities that XML does not define, such as `&oslash;`. Maven accepts these HTML entities, and they occur in people's names.
fn without_entities(text: &str) -> String {
    let mut pieces = text.split('&');
    let is_known = |piece: &str| ["#", "lt;", "gt;", "amp;", "quot;", "apos;"].iter().any(|name| piece.starts_with(name));
    pieces.next().into_iter().chain(pieces.flat_map(|piece| [if is_known(piece) { "&" } else { "&amp;" }, piece])).collect()
}

fn dependencies(owner: Node) -> impl Iterator<Item = Dependency> {
    let all = children(owner, "dependencies").flat_map(|all| children(all, "dependency"));
    all.map(|node| Dependency {
        coordinates: coordinates(node),
        scope: text_of(node, "scope"),
        is_optional: text_of(node, "optional") == "true",
    })
}

fn coordinates(node: Node) -> Coordinates {
    let [group, artifact, version] = ["groupId", "artifactId", "version"].map(|name| text_of(node, name));
    Coordinates { group, artifact, version }
}

fn children<'a, 'i>(node: Node<'a, 'i>, name: &'static str) -> impl Iterator<Item = Node<'a, 'i>> {
    node.children().filter(move |child| child.tag_name().name() == name)
}

fn text_of(node: Node, name: &'static str) -> String {
    children(node, name).last().map_or_default(content)
}

/// Returns the text of an element. All its text nodes are joined, because an XML comment can split the text.
fn content(node: Node) -> String {
    node.children().filter(Node::is_text).filter_map(|piece| piece.text()).collect::<String>().trim().to_owned()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    proptest::proptest! {
        #[test]
        fn no_text_makes_the_reader_panic(text in "([$][{]|[}&:é/@]|project[.]version|scm:git:|[a-z]){0,20}") {
            let parts = ["groupId", "version", "url"].map(|name| format!("<{name}>{text}</{name}>")).concat();
            let pom = Pom::parse(format!("<project>{parts}<parent>{parts}</parent></project>").as_bytes()).unwrap();
            proptest::prop_assert!(pom.fields.len() == 1);
        }
    }

    #[test]
    fn the_fields_are_what_users_fetch() {
        let dependency = |name: &str, more: &str| {
            format!("<dependency><groupId>${{project.groupId}}</groupId><artifactId>{name}</artifactId>{more}</dependency>")
        };
        let text = format!(
            "<project><name>J&oslash;rn</name><parent><groupId>g</groupId><artifactId>top</artifactId><version>1</version></parent>
            <dependencies>{}{}</dependencies><build><plugins><plugin><dependencies>{}</dependencies></plugin></plugins></build>
            <repositories><repository><url>https://registry.example</url></repository></repositories></project>",
            dependency("us<!-- -->ed", ""),
            dependency("tested", "<scope>test</scope>"),
            dependency("tool", ""),
        );
        let latin: Vec<_> = text.bytes().chain(*b"<!-- \xe9 -->").collect();
        let names: Vec<_> = Pom::parse(&latin).unwrap().fields.into_iter().map(|field| field.name).collect();
        assert_eq!(names, ["g:top", "g:used", "https://registry.example"]);
    }
}
