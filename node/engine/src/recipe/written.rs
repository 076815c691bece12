//! Reads a recipe that a person has written, and completes it with the inferred one. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path};

use quorate_inspect::definition::RecipeDefinition;
use quorate_proto::result::is_commit;
use quorate_proto::{Digest, PackageType};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use toml::Spanned;

use super::{Command, EPOCH_VARIABLE, FromUpload, Install, Output, Recipe, RegistryDate, SourceLayout, ToolName, VERSION, Variables};

/// The maximum number of steps in each of the lists `install` and `build`.
const STEPS_MAX: usize = 64;
/// The directories below which the source may lie. They hide nothing that a build needs.
const SOURCE_PARENTS: [&str; 6] = ["/build/work", "/builds", "/home", "/Users", "/workspace", "/app"];

/// A recipe from a file. Whatever it leaves out is inferred.
#[derive(Clone, Debug)]
pub struct WrittenRecipe {
    keys: Keys,
    digest: Digest,
}

/// Why a text is no recipe.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct RecipeError {
    line: usize,
    reason: String,
}

#[derive(Deserialize)]
struct Versioned {
    version: Spanned<u32>,
}

#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
struct Keys {
    #[serde(rename = "version")]
    _version: IgnoredAny,
    registry_as_of: Option<RegistryDate>,
    from_upload: Option<BTreeSet<FromUpload>>,
    source: Option<Spanned<SourceLayout>>,
    #[serde(default)]
    tools: BTreeMap<ToolName, Spanned<String>>,
    env: Option<Spanned<Variables>>,
    install: Option<Vec<Spanned<Install>>>,
    build: Option<Vec<Spanned<Command>>>,
    output: Option<Spanned<Output>>,
}

impl WrittenRecipe {
    /// The maximum size of a recipe, in bytes.
    pub const BYTES_MAX: u64 = 64 << 10;

    /// Parses and checks a recipe.
    pub fn parse(bytes: &[u8]) -> Result<Self, RecipeError> {
        if bytes.len() as u64 > Self::BYTES_MAX {
            let limit = usize::try_from(Self::BYTES_MAX).unwrap_or(usize::MAX);
            return Err(RecipeError::at(bytes, limit, format!("a recipe may have at most {limit} bytes: move commands into a script")));
        }
        let text = quorate_lockfile::decode_file(bytes).map_err(|error| RecipeError { line: 1, reason: error.to_string() })?;
        let at = |offset, reason| RecipeError::at(text.as_bytes(), offset, reason);
        let malformed = |error: toml::de::Error| at(offset_of(&error, &text), plain_message(&error));
        // The version comes first, so that a newer recipe is reported as too new instead of as having unknown keys.
        let Versioned { version } = toml::from_str(&text).map_err(malformed)?;
        if *version.get_ref() != VERSION {
            let advice = if *version.get_ref() > VERSION { ": upgrade Quorate" } else { "" };
            let reason = format!("the recipe has version {version}, and this program reads version {VERSION}{advice}");
            return Err(at(version.span().start, reason));
        }
        let keys: Keys = toml::from_str(&text).map_err(malformed)?;
        keys.check().map_err(|(offset, reason)| at(offset, reason))?;
        Ok(Self { keys, digest: Digest::of(bytes) })
    }

    /// Parses the recipe of a build definition. An error names the line in the definition's file.
    pub fn of_definition(definition: &RecipeDefinition) -> Result<Self, RecipeError> {
        let (text, kind) = (definition.recipe.as_bytes(), definition.package.kind());
        let checked = Self::parse(text).and_then(|recipe| match recipe.keys.step_of_another_kind(kind) {
            Some(offset) => Err(RecipeError::at(text, offset, format!("this step does not make a file of {}", definition.package))),
            None => Ok(recipe),
        });
        checked.map_err(|error| RecipeError { line: error.line + definition.lines_before, ..error })
    }

    /// Returns where maintainers commit a recipe, relative to the package or to a directory above it.
    pub fn committed_path(kind: PackageType) -> String {
        format!(".quorate/{}.toml", kind.as_str())
    }

    pub(crate) fn digest(&self) -> Digest {
        self.digest
    }

    /// Returns whether two recipes differ at most in their comments, layout and encoding.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        self.keys == other.keys
    }

    /// Returns whether the recipe has its own list of commands, so that nothing shows which requirements they need.
    pub(crate) fn has_commands(&self) -> bool {
        self.keys.build.is_some()
    }

    /// Returns whether the recipe's own `from-upload` has this value.
    pub(crate) fn names(&self, kind: FromUpload) -> bool {
        self.keys.from_upload.as_ref().is_some_and(|kinds| kinds.contains(&kind))
    }

    /// Completes the recipe. Its tools and variables are added to the inferred ones, and each other key replaces the inferred one.
    pub(crate) fn over(&self, mut inferred: Recipe) -> Result<Recipe, String> {
        let Keys { registry_as_of, from_upload, source, tools, env, install, build, output, .. } = self.keys.clone();
        let output = output.map_or_else(|| inferred.output.clone(), Spanned::into_inner);
        if output.kind() != inferred.output.kind() {
            return Err("its `[output]` makes another kind of file than the published one".to_owned());
        }
        inferred.tools.extend(tools.into_iter().map(|(name, version)| (name, version.into_inner())));
        inferred.env.extend(env.map_or_default(Spanned::into_inner));
        Ok(Recipe {
            registry_as_of: registry_as_of.unwrap_or(inferred.registry_as_of),
            from_upload: from_upload.unwrap_or(inferred.from_upload),
            source: source.map_or(inferred.source, Spanned::into_inner),
            install: install.map_or(inferred.install, without_spans),
            build: build.map_or(inferred.build, without_spans),
            output,
            ..inferred
        })
    }
}

impl Keys {
    /// Returns the offset of the first step that cannot serve a package of this `kind`.
    fn step_of_another_kind(&self, kind: Option<PackageType>) -> Option<usize> {
        let by_pip = self.install.iter().flatten().find(|step| matches!(step.get_ref(), Install::Pip { .. }));
        let install = by_pip.filter(|_| kind != Some(PackageType::Pypi)).map(Spanned::span);
        let output = self.output.as_ref().filter(|step| step.get_ref().kind() != kind).map(Spanned::span);
        install.or(output).map(|span| span.start)
    }

    /// Returns the offset and the description of the first problem.
    fn check(&self) -> Result<(), (usize, String)> {
        for (name, version) in &self.tools {
            check_version(*name, version.get_ref()).map_err(|reason| (version.span().start, reason))?;
        }
        check_each(self.install.as_deref().unwrap_or_default(), check_install)?;
        check_each(self.build.as_deref().unwrap_or_default(), check_command)?;
        check_each(self.source.as_slice(), |source| source.path.as_deref().map_or(Ok(()), check_source_path))?;
        check_each(self.env.as_slice(), check_variables)?;
        check_each(self.output.as_slice(), check_output)
    }
}

impl RecipeError {
    fn at(bytes: &[u8], offset: usize, reason: String) -> Self {
        Self { line: 1 + memchr::memchr_iter(b'\n', &bytes[..offset.min(bytes.len())]).count(), reason }
    }
}

/// Returns where an error is. For a step, the parser knows only the table, so this looks there for the word that the error names.
fn offset_of(error: &toml::de::Error, text: &str) -> usize {
    let (start, message) = (error.span().map_or(0, |span| span.start), error.message());
    let table = text.get(start..).filter(|rest| rest.starts_with('[') && !message.starts_with("missing "));
    start + table.and_then(|table| table.find(message.split(['`', '"']).nth(1)?)).unwrap_or(0)
}

fn plain_message(error: &toml::de::Error) -> String {
    match error.message() {
        "invalid type: map, expected a sequence" => {
            "this must be a list: begin each step with double brackets, as in `[[build]]`".to_owned()
        }
        "duplicate key" => "this key is already set: remove the earlier one, such as `build = []`".to_owned(),
        message if message.ends_with("expected a string") => format!("{message}: put the value in quotes"),
        message if message.ends_with("expected struct Command") => "write each command as `[[build]]`, with the key `run`".to_owned(),
        message => message.to_owned(),
    }
}

fn without_spans<T>(steps: Vec<Spanned<T>>) -> Vec<T> {
    steps.into_iter().map(Spanned::into_inner).collect()
}

fn check_each<T: Serialize>(steps: &[Spanned<T>], check: impl Fn(&T) -> Result<(), String>) -> Result<(), (usize, String)> {
    if let Some(extra) = steps.get(STEPS_MAX) {
        return Err((extra.span().start, format!("a list may have at most {STEPS_MAX} steps")));
    }
    let check_step = |step: &T| {
        check(step)?;
        check_texts(&toml::Value::try_from(step).map_err(|error| error.to_string())?)
    };
    steps.iter().try_for_each(|step| check_step(step.get_ref()).map_err(|reason| (step.span().start, reason)))
}

/// Refuses a range or a part of a version, because the executor would read it as another version.
fn check_version(name: ToolName, version: &str) -> Result<(), String> {
    let numbers = version.split('.').map(str::parse).collect::<Result<Vec<u64>, _>>().map_or(0, |numbers| numbers.len());
    let (is_valid, example) = match name {
        ToolName::Node | ToolName::Npm | ToolName::Pnpm | ToolName::Yarn | ToolName::Bun => {
            (numbers == 1 || semver::Version::parse(version).is_ok(), r#"a major version such as "10", or an exact one such as "10.2.0""#)
        }
        ToolName::Python => (numbers == 2 || numbers == 3, r#"a version such as "3.12""#),
        _ => return Ok(()),
    };
    is_valid.then_some(()).ok_or_else(|| format!("{name} needs {example}, and has {version:?}"))
}

fn check_install(step: &Install) -> Result<(), String> {
    let option = step.of_node().and_then(|(_, step)| step.only.iter().find(|name| name.starts_with('-')));
    option.map_or(Ok(()), |option| Err(format!("{option:?} is not the name of a package")))
}

fn check_output(step: &Output) -> Result<(), String> {
    step.of_node().iter().flat_map(|(_, step)| &step.tools).try_for_each(|(name, version)| check_version(*name, version))
}

fn check_command(command: &Command) -> Result<(), String> {
    match (command.run.trim(), &command.uses) {
        ("", None) => return Err("a command needs `run` or `uses`".to_owned()),
        ("", Some(action)) if !action.rsplit_once('@').is_some_and(|(_, commit)| is_commit(commit)) => {
            return Err(format!("name the action {action:?} by its whole commit, because a tag can move"));
        }
        (run, Some(_)) if !run.is_empty() => return Err("a command cannot have both `run` and `uses`".to_owned()),
        _ => {}
    }
    check_variables(&command.env)
}

fn check_variables(variables: &Variables) -> Result<(), String> {
    let is_name = |name: &str| !name.is_empty() && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    if variables.get(EPOCH_VARIABLE).is_some_and(|time| time.parse::<u32>().is_err()) {
        return Err(format!("{EPOCH_VARIABLE} must be a number of seconds since 1970"));
    }
    variables.keys().find(|name| !is_name(name)).map_or(Ok(()), |name| Err(format!("{name:?} is not a valid variable")))
}

/// Refuses a NUL character, because no program can get it as an argument.
fn check_texts(value: &toml::Value) -> Result<(), String> {
    match value {
        toml::Value::String(text) if text.contains('\0') => Err("a text contains a NUL character".to_owned()),
        toml::Value::Array(items) => items.iter().try_for_each(check_texts),
        toml::Value::Table(table) if table.keys().any(|key| key.contains('\0')) => Err("a key contains a NUL character".to_owned()),
        toml::Value::Table(table) => table.values().try_for_each(check_texts),
        _ => Ok(()),
    }
}

fn check_source_path(path: &Path) -> Result<(), String> {
    let is_plain = path.components().skip(1).all(|part| matches!(part, Component::Normal(_)));
    let is_free = !Path::new(crate::sandbox::HOME).starts_with(path) && !path.to_string_lossy().contains(char::is_control);
    let is_allowed = is_plain && is_free && SOURCE_PARENTS.iter().any(|parent| path.starts_with(parent));
    is_allowed.then_some(()).ok_or_else(|| format!("`path` must be a directory in one of {}", SOURCE_PARENTS.join(", ")))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use super::*;
    use crate::recipe::{CargoPackage, NodePack, ToolName};

    const WHOLE: &str = "version = 1\nregistry-as-of = \"2024-01-02T03:04:05Z\"\nfrom-upload = [\"version\"]\n\n\
        [source]\npath = \"/home/runner/work/a/a\"\n\n[tools]\nnode = \"22\"\n\n[env]\nMODE = \"lean\"\n\n\
        [[install]]\nuses = \"pnpm/install\"\ndirectory = \".\"\n\n[[install]]\nuses = \"go/download\"\n\n\
        [[build]]\nrun = \"make\"\ndirectory = \"web\"\n\n[output]\nuses = \"pnpm/pack\"\ndirectory = \"web\"\n";

    fn inferred() -> Recipe {
        Recipe::new(Output::NpmPack(NodePack::default()))
    }

    #[test]
    fn a_printed_recipe_reads_as_itself_in_every_encoding() {
        let utf16: Vec<u8> = [0xff, 0xfe].into_iter().chain(WHOLE.encode_utf16().flat_map(u16::to_le_bytes)).collect();
        for bytes in [WHOLE.into(), format!("\u{feff}{}", WHOLE.replace('\n', "\r\n")).into_bytes(), utf16] {
            assert_eq!(WrittenRecipe::parse(&bytes).unwrap().over(inferred()).unwrap().to_toml(), WHOLE);
        }
    }

    #[test]
    fn what_a_recipe_leaves_out_is_inferred() {
        let tools = [(ToolName::Node, "20".to_owned()), (ToolName::Npm, "10".to_owned())].into();
        let written = WrittenRecipe::parse(b"version = 1\ntools.node = '22'\n[[build]]\nrun = 'make'").unwrap();
        let recipe = written.over(Recipe { tools, ..inferred() }).unwrap();
        assert_eq!(recipe.tools.values().collect::<Vec<_>>(), ["22", "10"]);
        assert_eq!((&recipe.build[0].run[..], recipe.output), ("make", inferred().output));
        assert!(WrittenRecipe::parse(WHOLE.as_bytes()).unwrap().over(Recipe::new(Output::Cargo(CargoPackage::default()))).is_err());
    }

    #[test]
    fn an_error_names_its_line() {
        let (large, long) =
            (format!("version = 1\n\n#{}", "x".repeat(70_000)), format!("version = 1\n{}", "[[build]]\nrun = 'a'\n".repeat(65)));
        for (text, expected) in [
            ("", "line 1: missing field `version`"),
            ("\nversion = 2\nlater = 1", "line 2: the recipe has version 2"),
            ("version = 1\n[[build]]\nrun = 'a\n", "line 3: "),
            ("version = 1\n[[build]]\n\nrnu = 'a'", "line 4: unknown field `rnu`"),
            ("version = 1\n\n[[build]]\ndirectory = 'a'", "line 3: a command needs"),
            ("version = 1\n[[build]]\nrun = 'a'\ndirectory = '../a'", "line 4: \"../a\" is not a directory"),
            ("version = 1\n[[build]]\nuses = 'a/b@v1'", "line 2: name the action"),
            ("version = 1\n[[build]]\nrun = \"a\\u0000\"", "line 2: a text contains"),
            ("version = 1\n[[install]]\nuses = 'npm/ci'", "line 3: unknown variant `npm/ci`"),
            ("version = 1\n\n[[install]]\nuses = 'npm/install'\nlock = 1", "line 5: unknown field `lock`"),
            ("version = 1\n[build]\nrun = 'a'", "line 2: this must be a list"),
            ("version = 1\nregistry-as-of = 'soon'", "line 2: expected \"release\""),
            ("version = 1\nfrom-upload = ['scripts']", "line 2: unknown variant `scripts`"),
            ("version = 1\n[tools]\ndeno = '2'", "line 3: unknown variant `deno`"),
            ("version = 1\n[tools]\nnpm = '10'\nnode = '22.11'", "line 4: node needs a major version"),
            ("version = 1\n[tools]\npnpm = '>=9'", "line 3: pnpm needs a major version"),
            ("version = 1\n[tools]\npython = '3'", "line 3: python needs a version such as"),
            ("version = 1\n[tools]\nnode = 22", "line 3: invalid type: integer `22`, expected a string: put"),
            ("version = 1\nbuild = []\n[[build]]\nrun = 'a'", "line 3: this key is already set"),
            ("version = 1\nbuild = ['make']", "line 2: write each command as"),
            ("version = 1\n[[install]]\nuses = 'go/download'\n[[install]]\nuses = 'npm/install'\ndirectory = '../a'", "line 6: "),
            ("version = 1\n[source]\npath = '/usr'", "line 2: `path` must be"),
            ("version = 1\n[env]\nSOURCE_DATE_EPOCH = '2024-06-11'", "line 2: SOURCE_DATE_EPOCH must be a number"),
            ("version = 1\n[env]\n'A=B' = 'c'", "line 2: \"A=B\" is not"),
            (&large, "line 3: a recipe may have at most 65536 bytes"),
            (&long, "line 130: a list may have at most 64"),
        ] {
            let error = WrittenRecipe::parse(text.as_bytes()).unwrap_err().to_string();
            assert!(error.starts_with(expected), "{expected}: {error}");
        }
    }

    proptest! {
        #[test]
        fn a_damaged_recipe_is_refused_or_can_be_printed(at in 0..WHOLE.len(), cut in 0..20_usize, inserted in ".{0,8}") {
            let text = format!("{}{inserted}{}", &WHOLE[..at], &WHOLE[(at + cut).min(WHOLE.len())..]);
            if let Ok(Ok(recipe)) = WrittenRecipe::parse(text.as_bytes()).map(|written| written.over(inferred())) {
                prop_assert_eq!(WrittenRecipe::parse(recipe.to_toml().as_bytes()).unwrap().over(inferred()), Ok(recipe));
            }
        }
    }
}
