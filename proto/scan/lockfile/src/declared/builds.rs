//! Reads the requirements that a Python package leaves to its build, as far as that is possible without running the build.

use quorate_proto::PackageType;
use serde_json::{Value, json};

use super::Manifest;
use crate::syntax::{members, strings};

/// The tables in which a build tool lists requirements in its own syntax.
const TOOL_TABLES: [&str; 2] = ["/tool/poetry/dependencies", "/tool/flit/metadata"];
const SETUP_KEYWORDS: [&str; 3] = ["install_requires", "extras_require", "setup_requires"];
/// The modules that are known to add no requirements when a `setup.py` imports them.
const PLAIN_MODULES: [&str; 10] = ["__future__", "codecs", "distutils", "glob", "io", "os", "pathlib", "re", "setuptools", "sys"];

impl Manifest {
    /// Adds the requirements that setuptools or Hatch takes from other files or tables. `read` gets a path that is relative to the manifest.
    ///
    /// The requirements stay unknown if a file cannot be read, or has an option such as `-r`.
    #[must_use]
    pub fn with_requirement_files(mut self, read: &dyn Fn(&str) -> Option<String>) -> Self {
        let requirements_in = |setting: &Value| {
            let texts: Vec<_> = strings(setting.get("file").unwrap_or(setting)).map(read).collect::<Option<_>>()?;
            let lines = texts.iter().flat_map(|text| text.lines()).map(|line| line.split(" #").next().unwrap_or_default().trim());
            let lines: Vec<_> = lines.filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
            (!texts.is_empty() && lines.iter().all(|line| !line.starts_with('-'))).then(|| json!(lines))
        };
        for key in self.dynamic_keys().map(str::to_owned).collect::<Vec<_>>() {
            // A list under a key that is also dynamic does not say what the build does.
            self.document["project"][&key] = Value::Null;
            let (tools, is_required) = (&self.document["tool"], key == "dependencies");
            let hooks = &tools["hatch"]["metadata"]["hooks"];
            let of_hatch = |name: &str| hooks["requirements_txt"].get(name);
            let of_hatch = if is_required { of_hatch("files").or(of_hatch("filename")) } else { of_hatch(&key) };
            let in_files = tools["setuptools"]["dynamic"].get(&key).into_iter().chain(of_hatch).map(|setting| {
                let of_extra = |(extra, files): (&String, _)| Some((extra.clone(), requirements_in(files)?));
                if is_required { requirements_in(setting) } else { members(setting).map(of_extra).collect() }
            });
            let in_table = hooks["uv-dynamic-versioning"].get(&key).map(|lists| Some(lists.clone()));
            let candidates: Vec<_> = in_files.chain(in_table).chain(hooks.get("custom").map(|_| None)).collect();
            // With several candidates, it is not clear which one the build takes.
            if let [Some(requirements)] = &candidates[..] {
                self.document["project"][key] = requirements.clone();
            }
        }
        self
    }

    /// Returns whether `pyproject.toml` leaves some requirements to the build, even if they have been read from files.
    pub fn has_dynamic_requirements(&self) -> bool {
        self.dynamic_keys().next().is_some()
    }

    fn has_unknown_requirements(&self) -> bool {
        self.dynamic_keys().any(|key| self.document["project"][key].is_null())
    }

    fn dynamic_keys(&self) -> impl Iterator<Item = &str> {
        strings(&self.document["project"]["dynamic"]).filter(|key| key.ends_with("dependencies"))
    }

    /// Returns whether [`Self::declared`] lists all requirements. Otherwise only a Python package's build tool knows them.
    pub fn states_requirements(&self) -> bool {
        self.kind != PackageType::Pypi || (self.document["project"].is_object() && !self.has_unknown_requirements())
    }

    /// Returns whether `pyproject.toml` lists requirements in a build tool's own table.
    pub fn has_requirements_for_tool(&self) -> bool {
        TOOL_TABLES.iter().any(|table| self.document.pointer(table).is_some())
    }

    /// Returns whether a program computes requirements that `pyproject.toml` does not list in any form.
    pub fn computes_requirements(&self) -> bool {
        (self.has_unknown_requirements() && !self.has_requirements_for_tool()) || !self.document["build-system"]["backend-path"].is_null()
    }

    /// Lists the packages that a client installs to run the build.
    pub fn build_requirements(&self) -> impl Iterator<Item = &str> {
        strings(&self.document["build-system"]["requires"])
    }

    /// Returns the settings in which a build tool may be told where to find the requirements.
    pub fn build_settings(&self) -> String {
        let tools = &self.document["tool"];
        let mut of_setuptools = tools["setuptools"]["dynamic"].as_object().cloned().unwrap_or_default();
        of_setuptools.retain(|key, _| key.ends_with("dependencies"));
        json!([
            self.dynamic_keys().collect::<Vec<_>>(),
            self.document["build-system"]["build-backend"],
            tools["hatch"]["metadata"],
            tools["pdm"]["build"],
            of_setuptools
        ])
        .to_string()
    }
}

/// Returns the parts of a `setup.py` or `setup.cfg` that list requirements, or `None` if it computes them or reads them from a file.
pub fn literal_requirements<'t>(file_name: &str, text: &'t str) -> Option<Vec<&'t str>> {
    let after_keywords = SETUP_KEYWORDS.iter().flat_map(|keyword| text.match_indices(keyword)).map(|(at, word)| &text[at + word.len()..]);
    let parts: Vec<_> = if file_name == "setup.cfg" {
        let sections = text.split("\n[");
        sections.filter(|section| section.to_lowercase().contains("require") && section.contains("options")).collect()
    } else {
        let has_hidden_arguments = text.split("**").skip(1).any(|rest| !rest.starts_with(['/', '*', '"', '\'']));
        let runs_other_code = !text.contains("setup(") || imports(text).any(|module| !PLAIN_MODULES.contains(&module));
        // pbr reads the requirements from files without being told to.
        if has_hidden_arguments || runs_other_code || text.contains("pbr") {
            return None;
        }
        after_keywords.map(|rest| literal_argument(rest.trim_start().strip_prefix('=')?)).collect::<Option<_>>()?
    };
    parts.iter().all(|part| !part.contains("file:")).then_some(parts)
}

/// Lists the top-level modules that a script imports. A relative import has an empty name.
fn imports(script: &str) -> impl Iterator<Item = &str> {
    let statements = script.split(['\n', ';', ':']).map(str::trim_start);
    let lists =
        statements.filter_map(|line| line.strip_prefix("import ").or_else(|| Some(line.strip_prefix("from ")?.split_once(" import")?.0)));
    lists.flat_map(|list| list.split(',')).filter_map(|module| module.trim().split(['.', ' ']).next())
}

/// Returns the argument at the start of `code`, if it consists only of strings in lists and dictionaries.
fn literal_argument(code: &str) -> Option<&str> {
    let (mut characters, mut depth) = (code.char_indices(), 0_usize);
    loop {
        match characters.next()? {
            (end, ',' | ')') if depth == 0 => return Some(&code[..end]),
            (_, '[' | '{' | '(') => depth += 1,
            (_, ']' | '}' | ')') => depth = depth.checked_sub(1)?,
            (_, '#') => _ = characters.find(|(_, next)| *next == '\n')?,
            (_, quote @ ('"' | '\'')) => _ = characters.find(|(_, next)| [quote, '\\'].contains(next)).filter(|(_, end)| *end == quote)?,
            (_, other) if other.is_whitespace() || ",:".contains(other) => {}
            _ => return None,
        }
    }
}
