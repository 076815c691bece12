//! Build definitions: reviewed files that supply the build settings that a node cannot infer for an artifact.
//!
//! A definition is a YAML file that names the artifact, gives a reason and lists overrides. Each override also records the value that the
//! node inferred when the definition was reviewed. This shows readers what the override changes, and lets the node detect that the override
//! is outdated. A rebuild attestation identifies the definition that was used.
//!
//! Only [`Definitions::open`] and [`read`] do I/O.

mod moves;
mod recipes;

use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use quorate_proto::format::Format;
use quorate_proto::result::is_commit;
use quorate_proto::{Digest, FileName, Purl};
use serde::Deserialize;
use serde::de::IgnoredAny;

pub use recipes::RecipeDefinition;

/// The name of the definition file format, and the newest version of it that this code can read.
const FORMAT: Format = Format { name: "quorate-definition", version: 2 };
/// The version of the definitions that have a recipe instead of overrides.
const WITH_RECIPE: u64 = 2;
/// The maximum size of a definition file, in bytes.
const DEFINITION_BYTES_MAX: u64 = 64 << 10;
/// The maximum number of definitions in a directory, including its subdirectories.
const DEFINITIONS_MAX: usize = 100_000;
/// The maximum number of overrides in one definition.
const OVERRIDES_MAX: usize = 64;
/// The maximum length of a definition's reason, in bytes.
const REASON_BYTES_MAX: usize = 2 << 10;
/// The maximum length of a value in an override, in bytes.
const VALUE_BYTES_MAX: usize = 512;

/// A map from build settings to their values. It holds either the values that the node inferred or those that a definition sets.
pub type Settings = BTreeMap<Field, String>;

/// A build setting that the node infers, and that a definition can override.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    /// `source.repository`: the URL of the source repository.
    Repository,
    /// `source.commit`: the full commit hash, in hex.
    Commit,
    /// `source.directory`: the package's directory within the repository.
    Directory,
    /// `source-date-epoch`: the timestamp that the build uses, in Unix seconds.
    Epoch,
    /// `toolchain.NAME`: the version of a build tool.
    Tool(String),
    /// `variable.NAME`: an environment variable of the build.
    Variable(String),
}

/// A definition's replacement for one inferred build setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Override {
    /// The setting to override.
    pub field: Field,
    /// The value to use.
    pub to: String,
    /// The value that the node inferred when the definition was reviewed, or `None` if it inferred no value.
    pub instead_of: Option<String>,
}

/// A reviewed definition for one artifact, or for all artifacts of a release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Definition {
    /// The package URL of the release.
    pub package: Purl,
    /// The file that the definition applies to, or `None` if it applies to all files of the release.
    pub artifact: Option<FileName>,
    /// The explanation of why the definition is needed, written for readers of the rebuild attestation.
    pub reason: String,
    /// The settings that the definition overrides.
    pub overrides: Vec<Override>,
    /// The SHA-256 of the definition file, by which rebuild attestations identify the definition.
    pub digest: Digest,
}

/// An outdated override: the value that the node infers now differs from the one that it inferred when the definition was reviewed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Drift {
    /// The overridden setting.
    pub field: Field,
    /// The value that the node inferred when the definition was reviewed.
    pub reviewed: Option<String>,
    /// The value that the node infers now.
    pub found: Option<String>,
}

/// All definitions that were loaded from a directory.
#[derive(Clone, Debug, Default)]
pub struct Definitions {
    all: Vec<Definition>,
    recipes: Vec<RecipeDefinition>,
    /// The new repository URLs that reviewers have approved for packages. They come from signed approvals instead of definition files, and
    /// can change while the engine runs.
    pub(crate) moves: moves::Moves,
}

/// An error while loading definitions.
#[derive(Debug, thiserror::Error)]
pub enum DefinitionError {
    /// A file or directory could not be read.
    #[error("cannot read `{}`", path.display())]
    Disk {
        /// The path of the file or directory.
        path: PathBuf,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// The file is not a valid definition.
    #[error("`{}` is not a valid definition: {reason}", path.display())]
    Malformed {
        /// The path of the file.
        path: PathBuf,
        /// What is wrong with the file.
        reason: String,
    },
    /// A limit is exceeded.
    #[error("`{}` has more than {limit} {what}", path.display())]
    TooMany {
        /// The file or directory that exceeds the limit.
        path: PathBuf,
        /// What was counted, such as `definitions`.
        what: &'static str,
        /// The maximum that is allowed.
        limit: usize,
    },
    /// Two definitions apply to the same artifact. This is an error because the choice between them would be arbitrary.
    #[error("{package} {} has two definitions: delete one", artifact.as_ref().map_or("(all files)", FileName::as_str))]
    Twice {
        /// The package URL of the release.
        package: Box<Purl>,
        /// The file that both definitions name, or `None` if both apply to the whole release.
        artifact: Option<FileName>,
    },
}

/// The content of a definition file.
#[derive(Clone, Debug)]
pub enum DefinitionFile {
    /// Overrides for one release.
    Overrides(Definition),
    /// A recipe for a range of versions.
    Recipe(RecipeDefinition),
}

#[derive(Deserialize)]
struct Versioned {
    /// It is read as text, because some files have the number in quotes.
    version: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
struct Text {
    /// The version of the format, which is 1.
    #[serde(rename = "version")]
    _version: IgnoredAny,
    /// The release's package URL, with a version.
    package: String,
    /// The name of the published file. Default: all files of the release.
    artifact: Option<String>,
    /// Why the definition is needed, in at most 2,048 bytes.
    reason: String,
    /// From 1 to 64 overrides, each for a different setting.
    overrides: Vec<OverrideText>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
struct OverrideText {
    /// `source.repository`, `source.commit`, `source.directory`, `source-date-epoch`, `toolchain.NAME` or `variable.NAME`.
    set: String,
    /// The value to use, of at most 512 bytes.
    to: String,
    /// The value that was inferred when the definition was reviewed. It lets `quorate-node definition check` find outdated overrides.
    instead_of: Option<String>,
}

impl Definition {
    /// Parses and validates a definition file.
    ///
    /// The file must be UTF-8 YAML in format version 1, with a reason and at least one override. No setting may be overridden twice.
    pub fn parse(bytes: &[u8]) -> Result<Self, String> {
        let (text, version) = versioned(bytes)?;
        if version == WITH_RECIPE {
            return Err("it has a recipe, and no overrides".to_owned());
        }
        if text.lines().any(|line| line.starts_with("recipe:")) {
            return Err(format!("a definition with a recipe needs `version: {WITH_RECIPE}`"));
        }
        let text: Text = serde_saphyr::from_str(&text).map_err(|error| error.to_string())?;
        let package: Purl = text.package.parse().map_err(|error| format!("package: {error}"))?;
        if package.version().is_none() {
            return Err("package: add a version, because a definition applies to one release".to_owned());
        }
        let artifact = text.artifact.map(|name| name.parse()).transpose().map_err(|error| format!("artifact: {error}"))?;
        let reason = checked_reason(&text.reason)?;
        let overrides = overrides(text.overrides)?;
        Ok(Self { package, artifact, reason, overrides, digest: Digest::of(bytes) })
    }

    /// Returns the overrides that are outdated because the node now infers a different value than the one recorded in their `instead-of`.
    /// `inferred` holds the values that the node infers now.
    pub fn drift(&self, inferred: &Settings) -> Vec<Drift> {
        let drifted = self.overrides.iter().filter(|change| inferred.get(&change.field) != change.instead_of.as_ref());
        drifted
            .map(|change| Drift {
                field: change.field.clone(),
                reviewed: change.instead_of.clone(),
                found: inferred.get(&change.field).cloned(),
            })
            .collect()
    }
}

/// Returns the text of a file and the version of its format. A newer file is reported as too new instead of as having unknown keys.
fn versioned(bytes: &[u8]) -> Result<(String, u64), String> {
    if bytes.len() as u64 > DEFINITION_BYTES_MAX {
        return Err(format!("it has more than {DEFINITION_BYTES_MAX} bytes"));
    }
    let text = quorate_lockfile::decode_file(bytes).map_err(|error| error.to_string())?;
    let Versioned { version } = serde_saphyr::from_str(&text).map_err(|error| error.to_string())?;
    let version = version.parse().map_err(|_| "version: write a whole number, such as 1")?;
    FORMAT.accept(version).map_err(|error| error.to_string())?;
    Ok((text, version))
}

fn checked_reason(reason: &str) -> Result<String, String> {
    let is_valid = !reason.trim().is_empty() && reason.len() <= REASON_BYTES_MAX;
    is_valid.then(|| reason.trim().to_owned()).ok_or_else(|| format!("reason: write 1 to {REASON_BYTES_MAX} bytes"))
}

fn overrides(texts: Vec<OverrideText>) -> Result<Vec<Override>, String> {
    if texts.is_empty() || texts.len() > OVERRIDES_MAX {
        return Err(format!("overrides: write 1 to {OVERRIDES_MAX}"));
    }
    let mut all: Vec<Override> = Vec::new();
    for text in texts {
        let field: Field = text.set.parse()?;
        let values = [Some(&text.to), text.instead_of.as_ref()];
        if values.into_iter().flatten().any(|value| value.len() > VALUE_BYTES_MAX || value.contains(char::is_control)) {
            return Err(format!("{field}: a value may have at most {VALUE_BYTES_MAX} bytes and no control characters"));
        }
        if all.iter().any(|other| other.field == field) {
            return Err(format!("{field} is set twice"));
        }
        if text.instead_of.as_ref() == Some(&text.to) {
            return Err(format!("{field} is set to the value that the node infers anyway: remove it"));
        }
        check(&field, &text.to)?;
        all.push(Override { field, to: text.to, instead_of: text.instead_of });
    }
    Ok(all)
}

fn check(field: &Field, value: &str) -> Result<(), String> {
    let is_fine = match field {
        Field::Commit => is_commit(value),
        Field::Epoch => value.parse::<u32>().is_ok(),
        Field::Repository => value.starts_with("https://"),
        Field::Directory => Path::new(value).components().all(|part| matches!(part, std::path::Component::Normal(_))),
        Field::Tool(_) => value.chars().all(|c| c.is_ascii_alphanumeric() || ".+-~".contains(c)) && !value.is_empty(),
        Field::Variable(_) => true,
    };
    if is_fine { Ok(()) } else { Err(format!("{field}: {value:?} is not a valid value")) }
}

impl Definitions {
    /// Returns whether [`Self::open`] loads a file of this name.
    pub fn loads(path: &Path) -> bool {
        path.extension().is_some_and(|extension| extension == "yaml")
    }

    /// Loads every `.yaml` file in a directory and its subdirectories.
    ///
    /// A single invalid file makes the whole call fail. If the file were skipped, the node could publish a rebuild attestation without
    /// applying a definition that its operator wrote.
    pub fn open(folder: &Path) -> Result<Self, DefinitionError> {
        let (mut all, mut recipes) = (Vec::<Definition>::new(), Vec::new());
        let mut folders = vec![folder.to_owned()];
        while let Some(folder) = folders.pop() {
            let disk = |source| DefinitionError::Disk { path: folder.clone(), source };
            for entry in fs::read_dir(&folder).map_err(disk)? {
                let entry = entry.map_err(disk)?;
                let path = entry.path();
                if entry.file_type().map_err(disk)?.is_dir() {
                    folders.push(path);
                } else if Self::loads(&path) {
                    match DefinitionFile::read(&path)? {
                        DefinitionFile::Overrides(definition) => all.push(definition),
                        DefinitionFile::Recipe(definition) => recipes.push(definition),
                    }
                }
                if all.len() + recipes.len() > DEFINITIONS_MAX {
                    return Err(DefinitionError::TooMany { path: folder, what: "definitions", limit: DEFINITIONS_MAX });
                }
            }
        }
        all.sort_by(|a, b| (a.package.to_string(), &a.artifact).cmp(&(b.package.to_string(), &b.artifact)));
        if let Some(pair) = all.windows(2).find(|pair| pair[0].package == pair[1].package && pair[0].artifact == pair[1].artifact) {
            return Err(DefinitionError::Twice { package: Box::new(pair[0].package.clone()), artifact: pair[0].artifact.clone() });
        }
        recipes.sort_by(|a, b| a.path.cmp(&b.path));
        Ok(Self { all, recipes, ..Self::default() })
    }

    /// Returns the definitions that have a recipe, in the order of their paths.
    pub fn recipes(&self) -> &[RecipeDefinition] {
        &self.recipes
    }

    /// Returns the definition for an artifact. A definition that names `file` takes precedence over one for the whole release.
    pub fn find(&self, package: &Purl, file: &FileName) -> Option<&Definition> {
        let of = |artifact: Option<&FileName>| self.all.iter().find(|one| one.package == *package && one.artifact.as_ref() == artifact);
        of(Some(file)).or_else(|| of(None))
    }
}

impl DefinitionFile {
    /// Reads a definition of either kind.
    pub fn read(path: &Path) -> Result<Self, DefinitionError> {
        let bytes = bytes_of(path)?;
        let parsed = versioned(&bytes).and_then(|(text, version)| match version {
            WITH_RECIPE => RecipeDefinition::parse(path.to_owned(), &text, Digest::of(&bytes)).map(Self::Recipe),
            _ => Definition::parse(&bytes).map(Self::Overrides),
        });
        parsed.map_err(|reason| DefinitionError::Malformed { path: path.to_owned(), reason })
    }
}

/// Reads one definition with overrides from a file.
pub fn read(path: &Path) -> Result<Definition, DefinitionError> {
    Definition::parse(&bytes_of(path)?).map_err(|reason| DefinitionError::Malformed { path: path.to_owned(), reason })
}

fn bytes_of(path: &Path) -> Result<Vec<u8>, DefinitionError> {
    use std::io::Read as _;
    let disk = |source| DefinitionError::Disk { path: path.to_owned(), source };
    let mut bytes = Vec::new();
    fs::File::open(path).map_err(disk)?.take(DEFINITION_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(disk)?;
    Ok(bytes)
}

impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Repository => f.write_str("source.repository"),
            Self::Commit => f.write_str("source.commit"),
            Self::Directory => f.write_str("source.directory"),
            Self::Epoch => f.write_str("source-date-epoch"),
            Self::Tool(name) => write!(f, "toolchain.{name}"),
            Self::Variable(name) => write!(f, "variable.{name}"),
        }
    }
}

impl FromStr for Field {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let is_word = |word: &str| !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || "_-@/.".contains(c));
        let is_variable = |word: &str| !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        match text.split_once('.') {
            Some(("source", "repository")) => Ok(Self::Repository),
            Some(("source", "commit")) => Ok(Self::Commit),
            Some(("source", "directory")) => Ok(Self::Directory),
            Some(("toolchain", name)) if is_word(name) => Ok(Self::Tool(name.to_owned())),
            Some(("variable", name)) if is_variable(name) => Ok(Self::Variable(name.to_owned())),
            _ if text == "source-date-epoch" => Ok(Self::Epoch),
            _ => Err(format!("a definition cannot set {text:?}")),
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const COMMIT: &str = "c7e0fc087ceeadb8b4c84a0953a422c474093d6d";

    fn text(overrides: &str) -> String {
        format!("version: 1\npackage: pkg:pypi/demo@1.0\nreason: the tag was moved after the release\noverrides:\n{overrides}")
    }

    fn parsed(overrides: &str) -> Result<Definition, String> {
        Definition::parse(text(overrides).as_bytes())
    }

    #[test]
    fn a_definition_states_its_difference_from_inference() {
        let one = parsed(&format!("  - {{set: source.commit, to: {COMMIT}, instead-of: null}}\n")).unwrap();
        assert_eq!(one.overrides, [Override { field: Field::Commit, to: COMMIT.to_owned(), instead_of: None }]);
        assert_eq!(one.drift(&Settings::new()), []);
        let found = Some("other".to_owned());
        let inferred = [(Field::Commit, "other".to_owned())].into();
        assert_eq!(one.drift(&inferred), [Drift { field: Field::Commit, reviewed: None, found }]);
    }

    #[test]
    fn invalid_repeated_and_missing_overrides_are_rejected() {
        for overrides in [
            "  []\n",
            "  - {set: source.branch, to: main}\n",
            "  - {set: source.commit, to: main}\n",
            "  - {set: source.repository, to: 'file:///etc'}\n",
            "  - {set: source.directory, to: ../x}\n",
            "  - {set: source-date-epoch, to: soon}\n",
            "  - {set: variable.A B, to: x}\n",
            "  - {set: source-date-epoch, to: '1', instead-of: '1'}\n",
            "  - {set: source-date-epoch, to: '1'}\n  - {set: source-date-epoch, to: '2'}\n",
            "  - {set: toolchain.npm, to: '--registry=x y'}\n",
            "  - {set: toolchain.npm, to: '8', because: x}\n",
        ] {
            assert!(parsed(overrides).is_err(), "{overrides}");
        }
        assert!(parsed("  - {set: toolchain.npm, to: 8.19.4, instead-of: 10.2.0}\n").is_ok());
    }

    #[test]
    fn the_version_may_be_in_quotes() {
        let with = |version| text("  - {set: source-date-epoch, to: '1'}\n").replace("version: 1", version);
        assert!(Definition::parse(with("version: \"1\"").as_bytes()).is_ok());
        assert_eq!(Definition::parse(with("version: one").as_bytes()).unwrap_err(), "version: write a whole number, such as 1");
    }

    #[test]
    fn the_version_is_read_before_the_keys() {
        let newer = text("  - {set: source-date-epoch, to: '1'}\n").replace("version: 1", "version: 3\nreviewers: [a]");
        let error = Definition::parse(newer.as_bytes()).unwrap_err();
        assert!(error.contains("quorate-definition/3") && error.contains("up to quorate-definition/2"), "{error}");
    }

    /// The golden file is a definition in the format of Quorate's first release. Signed attestations refer to definitions by digest, so
    /// this file must always parse to the same value.
    #[test]
    fn a_definition_of_the_first_release_is_still_read() {
        let file = include_bytes!("../../../../node/tests/data/golden/definition.yaml");
        let change = Override { field: Field::Variable("FROZEN".to_owned()), to: "1".to_owned(), instead_of: None };
        let definition = Definition {
            package: "pkg:pypi/click@8.1.8".parse().unwrap(),
            artifact: None,
            reason: "frozen: shows that this file is read".to_owned(),
            overrides: vec![change],
            digest: "sha256:97c18d3da41e0d12b8d1a3f07d25cfacf58e183dca3a371c8f3fea072aaaf839".parse().unwrap(),
        };
        assert_eq!(Definition::parse(file), Ok(definition));
    }

    #[test]
    fn a_definition_without_a_reason_is_refused() {
        let text = text("  - {set: source-date-epoch, to: '1'}\n").replace("the tag was moved after the release", "''");
        assert!(Definition::parse(text.as_bytes()).is_err());
    }

    #[test]
    fn yaml_aliases_that_multiply_are_rejected() {
        let lines: Vec<_> = (1..12).map(|at| format!("  - &a{at} [{}]\n", format!("*a{}, ", at - 1).repeat(9))).collect();
        assert!(parsed(&format!("  - &a0 [x]\n{}", lines.concat())).is_err());
    }

    #[test]
    fn a_definition_of_a_file_wins_over_one_of_its_release_and_doubles_are_rejected() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
        let overrides = "  - {set: source-date-epoch, to: '1'}\n";
        write("all.yaml", &text(overrides));
        write("one.yaml", &text(overrides).replace("reason", "artifact: demo-1.0.tar.gz\nreason"));
        write("note.txt", "no definition");
        let all = Definitions::open(folder.path()).unwrap();
        let artifact = |name: &str| all.find(&"pkg:pypi/demo@1.0".parse().unwrap(), &name.parse().unwrap()).unwrap().artifact.is_some();
        assert!(artifact("demo-1.0.tar.gz") && !artifact("demo-1.0-py3-none-any.whl"));
        write("again.yaml", &text(overrides));
        assert!(matches!(Definitions::open(folder.path()), Err(DefinitionError::Twice { .. })));
    }
}
