//! Finds the changed settings of package clients. Each of them needs a review, unless it is known to be harmless.
//!
//! Settings that allow install scripts are harmless, because a scan checks every package as if its scripts ran. A report names the changed
//! keys and never their values, because a value may be a secret.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::Value;

use crate::declared::{is_script, script_metadata, split_requirement};
use crate::python::normal;
use crate::syntax::{from_json, from_toml, from_yaml, members, strings};
use crate::{decode, without_secrets};

/// The names of the files that package clients read in a project's directory, or in one above it.
pub const FILE_NAMES: [&str; 19] = [
    ".npmrc",
    ".yarnrc",
    ".yarnrc.yml",
    "pnpm-workspace.yaml",
    "bunfig.toml",
    ".pnpmfile.cjs",
    ".pnpmfile.mjs",
    "pnpmfile.js",
    ".cargo/config",
    ".cargo/config.toml",
    "uv.toml",
    "pdm.toml",
    "poetry.toml",
    "pip.conf",
    "pip.ini",
    "pyproject.toml",
    "Pipfile",
    ".mvn/extensions.xml",
    ".mvn/settings.xml",
];

/// The most characters of a key that a report shows.
const KEY_CHARS_MAX: usize = 60;

/// The build requirements that most Python projects have. No lock file pins a build requirement, so any other one needs a review.
const USUAL_BUILD_REQUIREMENTS: [&str; 18] = [
    "cffi",
    "cython",
    "flit-core",
    "hatch-fancy-pypi-readme",
    "hatch-vcs",
    "hatchling",
    "maturin",
    "meson-python",
    "numpy",
    "packaging",
    "pdm-backend",
    "poetry-core",
    "pybind11",
    "scikit-build-core",
    "setuptools",
    "setuptools-scm",
    "uv-build",
    "wheel",
];

const BUN_VARIABLES: [&str; 4] = ["BUN_CONFIG_REGISTRY", "BUN_INSTALL_CACHE_DIR", "NPM_CONFIG_REGISTRY", "npm_config_registry"];

/// The keys of one client's settings that choose no package and run no hook, or that the scan compares with the lock file.
///
/// They are separated by spaces, and are written in lower case with only their letters. A final `*` stands for any ending.
struct Harmless(&'static str);

const NPM: Harmless = Harmless(
    "access allowbuilds alloweddeprecatedversions allowscripts alwaysauth audit* auth authtoken auto autoinstallpeers blockexoticsubdeps \
     catalog* cleanupunusedcatalogs color compressionlevel dedupe* defaultsemverrangeprefix email enablecolors enableglobalcache \
     enablehardenedmode enableimmutableinstalls enableinlinebuilds enableprepostscripts enableprogressbars enablescripts enabletelemetry \
     enabletips engines* exact fetchretr* fetchtimeout fund gitchecks gittagversion hoist* httptimeout ignoredbuiltdependencies \
     ignoreengines ignorescripts ignoreworkspacerootcheck init* install legacypeerdeps linker linkworkspacepackages lockfileversion \
     logfilters loglevel maxsockets message minimumreleaseage* minreleaseage networktimeout neverbuiltdependencies nmhoistinglimits nmmode \
     nodelinker npmalwaysauth npmaudit* npmauth* npmminimalagegate npmpublish* onlybuiltdependencies overrides packageextensions packages \
     patcheddependencies peerdependencyrules pnpmode preferdedupe preferoffline preferworkspacepackages progress provenance \
     publichoistpattern publishbranch save* shamefullyhoist shellemulator sideeffectscache signgit* strictdepbuilds strictpeer* \
     tagversionprefix telemetry test trustpolicy* updateconfig updatenotifier verifydepsbeforerun versiongit* versiontagprefix",
);
const CARGO: Harmless = Harmless(
    "alias build cargonew checkrevoke doc env futureincompatreport http incremental jobs multiplexing net profile rustdocflags rustflags \
     target targetdir term timeout",
);
const PYTHON: Harmless = Harmless(
    "authors build classifiers dependencies description devdependencies devpackages disablepipversioncheck distribution documentation \
     exclude extras generatehashes group homepage include installer keywords license maintainers maxworkers name nocachedir packagemode \
     packages parallel plugins progressbar readme repository requirehashes requires requirespoetry requirevirtualenv retries scripts \
     timeout universal urls version virtualenvs",
);
/// In uv's settings, any other key counts, because uv resolves again by itself after most changes to them.
const UV: Harmless = Harmless(
    "addbounds buildbackend cachekeys checkurl compilebytecode concurrent* constraintdependencies defaultgroups dependencygroups \
     devdependencies environments linkmode nativetls nobuild nobuildpackage nocache offline overridedependencies package pip publishurl \
     pythondownloads pythonpreference reinstall* requiredversion sources trustedpublishing workspace",
);
/// The keys of an entry in uv's `sources`.
const UV_SOURCE: Harmless = Harmless("branch editable extra git group marker package path rev subdirectory tag url workspace");
/// The keys at the top of `uv.lock`. uv discards all pins if the `options` differ from the project's settings.
const UV_LOCK: Harmless =
    Harmless("conflicts manifest options package requiredmarkers requirespython resolutionmarkers revision supportedmarkers version");
/// The keys at the top of the lock files of npm, pnpm and Bun, and in pnpm's `settings`. In `yarn.lock`, each such key is a package.
const NPM_LOCK: Harmless = Harmless(
    "autoinstallpeers catalog catalogs configversion dedupepeers dependencies dependenciesmeta devdependencies excludelinksfromlockfile \
     ignoredoptionaldependencies importers injectworkspacepackages lockfileversion name neverbuiltdependencies onlybuiltdependencies \
     optionaldependencies overrides packageextensionschecksum packages patcheddependencies peerssuffixmaxlength pnpmfilechecksum requires \
     settings snapshots specifiers time trusteddependencies version workspaces",
);

enum Syntax {
    /// Each line has a key and a value.
    Lines(&'static Harmless),
    Yaml(&'static Harmless),
    /// The keys count in the tables at these JSON pointers.
    Toml(&'static Harmless, &'static [&'static str]),
    /// The keys count in the object at this JSON pointer.
    Json(&'static Harmless, &'static str),
    /// The lock file of pnpm, or that of Bun, whose trailing commas YAML allows.
    YamlLock,
    UvToml,
    UvLock,
    /// A `.env` file, from which Bun takes its registry.
    Environment,
    /// The client runs the file, or the scan knows none of its keys.
    Whole,
}

/// How two states of a settings file differ in what decides an installation.
#[derive(Debug, PartialEq, Eq)]
pub enum SettingsChange {
    /// These keys were added, changed or removed.
    Keys(BTreeSet<String>),
    /// The file is a program or cannot be parsed, so any change counts.
    Whole,
}

/// Returns whether a package client takes settings or code from the file at `path`.
pub fn is_settings_file(path: &Path) -> bool {
    Syntax::of(path).is_some()
}

/// Compares two different states of a file. A missing file is empty. Returns `None` if only harmless settings differ.
pub fn change(path: &Path, before: &[u8], after: &[u8]) -> Option<SettingsChange> {
    if is_script(path) {
        let [before, after] =
            [before, after].map(|bytes| script_metadata(&decode(bytes).unwrap_or_else(|| String::from_utf8_lossy(bytes).into())));
        return change("pyproject.toml".as_ref(), before.as_bytes(), after.as_bytes());
    }
    let syntax = Syntax::of(path)?;
    let Some(after) = syntax.settings(after) else { return Some(SettingsChange::Whole) };
    // A client cannot have used a file that does not parse, and its repair must not need a review.
    let before = syntax.settings(before).unwrap_or_default();
    let changed = before.keys().chain(after.keys()).filter(|key| before.get(*key) != after.get(*key));
    let keys: BTreeSet<_> = changed.map(|key| without_secrets(key).chars().take(KEY_CHARS_MAX).collect()).collect();
    (!keys.is_empty()).then_some(SettingsChange::Keys(keys))
}

impl Syntax {
    fn of(path: &Path) -> Option<Self> {
        let is_in = |directory: &str| path.ancestors().skip(1).take(2).any(|above| above.ends_with(directory));
        Some(match path.file_name()?.to_string_lossy().to_ascii_lowercase().as_str() {
            ".npmrc" | ".yarnrc" => Self::Lines(&NPM),
            ".yarnrc.yml" | "pnpm-workspace.yaml" => Self::Yaml(&NPM),
            "package.json" => Self::Json(&NPM, "/pnpm"),
            "package-lock.json" | "npm-shrinkwrap.json" => Self::Json(&NPM_LOCK, ""),
            name if name == "bun.lock" || name.strip_prefix("pnpm-lock.").is_some_and(|rest| rest.ends_with("yaml")) => Self::YamlLock,
            "bunfig.toml" => Self::Toml(&NPM, &["", "/install"]),
            "config" | "config.toml" if is_in(".cargo") => Self::Toml(&CARGO, &["", "/build", "/http"]),
            "uv.toml" => Self::UvToml,
            name if name == "uv.lock" || name.ends_with(".py.lock") => Self::UvLock,
            "pdm.toml" | "poetry.toml" | "pipfile" => Self::Toml(&PYTHON, &["", "/installer"]),
            "pyproject.toml" => Self::Toml(&PYTHON, &["/tool/uv/pip", "/tool/poetry", "/tool/pdm"]),
            "pip.conf" | "pip.ini" => Self::Lines(&PYTHON),
            ".pnpmfile.cjs" | ".pnpmfile.mjs" | "pnpmfile.js" => Self::Whole,
            ".env" | ".env.local" | ".env.production" | ".env.production.local" => Self::Environment,
            "extensions.xml" | "settings.xml" if is_in(".mvn") => Self::Whole,
            name if name.ends_with("js") && (is_in(".yarn/releases") || is_in(".yarn/plugins")) => Self::Whole,
            _ => return None,
        })
    }

    /// Returns the settings that count, or `None` if the file as a whole does. A removed program has none.
    fn settings(&self, bytes: &[u8]) -> Option<BTreeMap<String, String>> {
        // Projects commit encrypted `.env` files, which are not text.
        let text = decode(bytes).or_else(|| matches!(self, Self::Environment).then(|| String::from_utf8_lossy(bytes).into()))?;
        match self {
            _ if text.trim().is_empty() => Some(BTreeMap::new()),
            Self::Lines(keys) => Some(keys.in_lines(&text)),
            Self::Yaml(keys) => match from_yaml::<Value>(&text).ok()?.as_slice() {
                [] => Some(BTreeMap::new()),
                [document] => Some(keys.in_tables(document, &[""])),
                _ => None,
            },
            Self::Toml(keys, tables) => {
                let document = from_toml(&text).ok()?;
                let of_python = unusual_build_requirements(&document).chain(settings_of_uv(&document["tool"]["uv"], "tool.uv."));
                Some(keys.in_tables(&document, tables).into_iter().chain(of_python).collect())
            }
            Self::UvToml => {
                let document = from_toml(&text).ok()?;
                Some(settings_of_uv(&document, "").chain(PYTHON.in_tables(&document, &["/pip"])).collect())
            }
            Self::Json(keys, table) => Some(keys.in_tables(&from_json(&text).ok()?, &[table])),
            Self::YamlLock => Some(from_yaml(&text).ok()?.iter().flat_map(|lock| NPM_LOCK.in_tables(lock, &["", "/settings"])).collect()),
            // A lock file that cannot be parsed is reported when its packages are read.
            Self::UvLock => Some(settings_in_lock_of_uv(&from_toml(&text).unwrap_or_default())),
            // Any other line can change the value, through a variable or through quotes.
            Self::Environment => {
                Some(BUN_VARIABLES.iter().filter(|name| text.contains(**name)).map(|name| ((*name).to_owned(), text.clone())).collect())
            }
            Self::Whole => None,
        }
    }
}

impl Harmless {
    /// Returns whether a change to `key` needs a review.
    fn lacks(&self, key: &str) -> bool {
        let letters: String = key.chars().filter(char::is_ascii_alphabetic).map(|letter| letter.to_ascii_lowercase()).collect();
        let is_match = |known: &str| known.strip_suffix('*').map_or(known == letters, |start| letters.starts_with(start));
        // A variable or an escape can spell any key, and a scope may have any name.
        let is_listed = !key.contains(['$', '\\', '@', ':']) && self.0.split(' ').any(is_match);
        // npm's credentials begin with the registry's address.
        !is_listed && !key.trim_start_matches('"').starts_with("//")
    }

    fn in_tables(&self, document: &Value, tables: &[&str]) -> BTreeMap<String, String> {
        let mut settings = BTreeMap::new();
        for table in tables {
            for (key, value) in document.pointer(table).and_then(Value::as_object).into_iter().flatten().filter(|(key, _)| self.lacks(key))
            {
                let path: Vec<_> = table.split('/').skip(1).chain([key.as_str()]).collect();
                settings.insert(path.join("."), value.to_string());
            }
        }
        settings
    }

    /// A value includes its section, its repetitions and the indented lines after it, because each of these can change its meaning.
    fn in_lines(&self, text: &str) -> BTreeMap<String, String> {
        let mut settings = BTreeMap::<String, String>::new();
        let mut section = "";
        let mut continued = None;
        for line in text.split(['\r', '\n']).filter(|line| !line.trim().is_empty() && !line.trim_start().starts_with(['#', ';'])) {
            if line.starts_with('[') && line.trim_end().ends_with(']') {
                section = line.trim_end();
                continue;
            }
            let key = line.trim_start().split(|c: char| c == '=' || c.is_whitespace()).next().unwrap_or_default();
            continued = Some(key).filter(|key| self.lacks(key)).or(continued.filter(|_| line.starts_with(char::is_whitespace)));
            if let Some(key) = continued {
                let value = settings.entry(key.to_owned()).or_default();
                value.extend([section].into_iter().chain(line.split_whitespace()).chain(["\n"]));
            }
        }
        settings
    }
}

/// Returns uv's unknown settings, and the parts of the known ones that have a form which the scan does not compare.
fn settings_of_uv<'a>(table: &'a Value, prefix: &'a str) -> impl Iterator<Item = (String, String)> + 'a {
    let items = |value: &'a Value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    let has_tables = move |key: &str, list| key.ends_with("-dependencies") && items(list).iter().any(Value::is_object);
    let unknown = members(table).filter(move |(key, value)| UV.lacks(key) || has_tables(key, value));
    let is_unknown_source = move |how| items(how).iter().flat_map(members).any(|(key, _)| UV_SOURCE.lacks(key));
    let sources =
        members(&table["sources"]).filter(move |(_, how)| is_unknown_source(how)).map(|(name, how)| (format!("sources.{name}"), how));
    unknown.map(|(key, value)| (key.clone(), value)).chain(sources).map(move |(key, value)| (format!("{prefix}{key}"), value.to_string()))
}

fn settings_in_lock_of_uv(lock: &Value) -> BTreeMap<String, String> {
    // For a cooldown, uv records the span together with a time that changes at every update.
    let has_span = lock["options"]["exclude-newer-span"].is_string();
    let options = members(&lock["options"]).filter(|(key, _)| !(has_span && *key == "exclude-newer"));
    options.map(|(key, value)| (format!("options.{key}"), value.to_string())).chain(UV_LOCK.in_tables(lock, &[""])).collect()
}

/// Returns a setting for each build requirement that is unusual or has an address. Its versions do not count, because none is pinned.
fn unusual_build_requirements(document: &Value) -> impl Iterator<Item = (String, String)> {
    strings(&document["build-system"]["requires"]).filter_map(|line| {
        let name = normal(split_requirement(line).0);
        let address = line.contains(['@', '/']).then_some(line);
        let is_usual = address.is_none() && USUAL_BUILD_REQUIREMENTS.contains(&name.as_str());
        (!is_usual).then(|| (format!("build-system.requires.{name}"), address.unwrap_or_default().to_owned()))
    })
}
