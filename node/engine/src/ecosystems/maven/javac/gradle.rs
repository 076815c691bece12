//! Takes hints from the text of Gradle's build scripts, which never run. Pure.
//!
//! A wrong hint costs only an attempt, so this looks for common spellings and understands nothing else.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::executor::jar::class_path;
use crate::workflow::inside;

/// The maximum number of compile-only dependencies.
const ARTIFACTS_MAX: usize = 32;

/// The texts that configure one module.
#[derive(Clone, Debug, Default)]
pub(super) struct Scripts {
    /// The build scripts and properties of the module, of the directories above it, and of the project's own plugins.
    pub(super) text: String,
    /// `gradle/libs.versions.toml`.
    pub(super) catalog: toml::Table,
}

/// Returns the major versions of the JDKs that the scripts ask for.
pub(super) fn toolchains(scripts: &Scripts) -> impl Iterator<Item = u16> {
    let after =
        |call| scripts.text.split(call).skip(1).filter_map(|rest: &str| rest.split(')').next()?.trim_matches(['"', '\'']).parse().ok());
    ["JavaLanguageVersion.of(", "jvmToolchain("].into_iter().flat_map(after)
}

pub(super) fn asks_for_release(scripts: &Scripts) -> bool {
    ["options.release", "--release", "release.set(", "compiler.release", "<release>"].iter().any(|words| scripts.text.contains(words))
}

/// Returns the internal packages of the JDK that the scripts open to the compiler, each as `module/package`.
pub(super) fn exported_packages(scripts: &Scripts) -> BTreeSet<&str> {
    let is_part = |letter: char| letter.is_ascii_alphanumeric() || "./".contains(letter);
    let before =
        scripts.text.match_indices("=ALL-UNNAMED").filter_map(|(end, _)| scripts.text[..end].rsplit(|letter| !is_part(letter)).next());
    before.filter(|name| name.split_once('/').is_some_and(|(_, package)| package.contains("sun."))).take(ARTIFACTS_MAX).collect()
}

/// Returns the dependencies that only the compiler gets, as `group:artifact:version`. The published POM lacks them.
pub(super) fn compile_only(scripts: &Scripts) -> Vec<String> {
    let words = compile_only_words(scripts);
    let artifacts = words.iter().filter_map(|word| if word.contains(':') { Some(filled(word, scripts)) } else { aliased(word, scripts) });
    let valid: BTreeSet<_> = artifacts.filter(|text| class_path::parse(text).is_some()).collect();
    valid.into_iter().take(ARTIFACTS_MAX).collect()
}

/// Returns the usual directories of the project's own modules that only the compiler gets.
pub(super) fn compile_only_projects(scripts: &Scripts) -> impl Iterator<Item = PathBuf> + use<> {
    compile_only_words(scripts).into_iter().filter_map(|word| inside(Path::new(""), &word.strip_prefix(':')?.replace(':', "/")))
}

fn compile_only_words(scripts: &Scripts) -> Vec<String> {
    let joined = scripts.text.replace(",\n", ", ");
    let lines = joined.lines().map(str::trim).filter(|line| line.trim_start_matches(['"', '\'']).starts_with("compileOnly"));
    lines.flat_map(|line| line.split([' ', ',', '(', ')', '"', '\''])).map(str::to_owned).collect()
}

/// Resolves a name such as `libs.error.prone`, from the catalog or from an assignment in a script.
fn aliased(word: &str, scripts: &Scripts) -> Option<String> {
    let (_, alias) = word.split_once('.')?;
    let libraries = scripts.catalog.get("libraries").and_then(toml::Value::as_table).into_iter().flatten();
    let Some((_, entry)) = libraries.into_iter().find(|(name, _)| name.replace(['-', '_'], ".") == alias) else {
        return assigned(alias.rsplit('.').next()?, scripts).map(|text| filled(text, scripts));
    };
    let text = |value: &toml::Value, key| value.get(key)?.as_str().map(str::to_owned);
    let module = || text(entry, "module").or_else(|| Some(format!("{}:{}", text(entry, "group")?, text(entry, "name")?)));
    let referenced = || Some(scripts.catalog.get("versions")?.get(text(entry.get("version")?, "ref")?)?.as_str()?.to_owned());
    entry.as_str().map(str::to_owned).or_else(|| Some(format!("{}:{}", module()?, text(entry, "version").or_else(referenced)?)))
}

/// Replaces a final `$name` or `${versions.name}` by its value.
fn filled(text: &str, scripts: &Scripts) -> String {
    let Some((start, variable)) = text.split_once('$') else { return text.to_owned() };
    let name = variable.trim_matches(['{', '}']).rsplit('.').next().unwrap_or_default();
    format!("{start}{}", assigned(name, scripts).unwrap_or_default())
}

/// Returns the first value that a line such as `name = "value"` or `name: 'value'` gives.
fn assigned<'s>(name: &str, scripts: &'s Scripts) -> Option<&'s str> {
    scripts.text.lines().find_map(|line| {
        let (left, right) = line.split_once(['=', ':'])?;
        let is_it = left.trim().trim_matches(['"', '\'']).rsplit([' ', '.']).next() == Some(name);
        is_it.then(|| right.trim().trim_end_matches(',').trim_matches(['"', '\'']))
    })
}
