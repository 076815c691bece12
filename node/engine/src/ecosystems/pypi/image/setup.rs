//! Takes from a commit how cibuildwheel builds a wheel: the image, the variables and the commands. Pure.
//!
//! Of the published file only its tags count. SPEC: `docs/reference/build-images.md`.

use std::collections::BTreeMap;
use std::path::Path;

use pep440_rs::VersionSpecifiers;
use quorate_proto::{Digest, PackageType};

use super::PROJECT;
use super::call::Call;
use super::options::{Options, Unknown};
use super::tags::Tags;
use crate::build_dir::clip;
use crate::ecosystem::{UNCERTAIN_SETTINGS, WORKFLOW_COMMANDS, WORKFLOW_VARIABLES, assist};
use crate::ecosystems::pypi::hints::preparing;
use crate::executor::subject::Plan;
use crate::recipe::Output;
use crate::workflow::{Texts, Variables, may_be_hint};

/// Most variables or settings of the backend, the longest of them, and the longest command.
const PAIRS_MAX: usize = 64;
const PAIR_BYTES_MAX: usize = 1 << 10;
const COMMAND_BYTES_MAX: usize = 16 << 10;
const ASSIST_BYTES_MAX: usize = 300;

/// The settings of cibuildwheel for one wheel.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Setup {
    /// The versions of cibuildwheel that the workflow may have run, if it says so.
    pub(super) versions: Option<VersionSpecifiers>,
    /// A reference, or a name in cibuildwheel's table. `None` means its default.
    pub(super) image: Option<String>,
    variables: Variables,
    /// The `config_settings` of the backend.
    settings: BTreeMap<String, Vec<String>>,
    /// The commands that run in the image before the build.
    commands: Vec<String>,
    /// The command in the place of `auditwheel repair`. With an empty one the wheel is not repaired.
    pub(super) repair: Option<String>,
    /// The reasons why the build may not be the publisher's.
    pub(super) doubts: Vec<String>,
}

impl Setup {
    /// Reads the settings for the package in `folder`. `None` if no release workflow runs cibuildwheel for such a wheel.
    pub(super) fn of(texts: &Texts, tags: &Tags, folder: &Path) -> Option<Self> {
        let publications = texts.publications(PackageType::Pypi);
        let calls = Call::all(&publications, tags, folder);
        let mut all = calls.iter().map(|call| Self::of_call(call, texts, tags, folder));
        let mut first = all.next()?;
        if all.any(|other| other != first) {
            first.doubts.push("another step runs cibuildwheel in another way".to_owned());
        }
        Some(first)
    }

    fn of_call(call: &Call<'_>, texts: &Texts, tags: &Tags, folder: &Path) -> Self {
        let mut setup = Self { versions: call.versions(texts), ..Self::default() };
        let file = call.config_file(folder).and_then(|path| texts.0.get(&path));
        let is_file_lost = file.is_none() && call.config_file(folder) != Some(folder.join("pyproject.toml"));
        let options = Options::of(file.map_or("", String::as_str), call.options(), &tags.identifier());
        for (holds, doubt) in [
            (call.package().as_deref() != Some(folder), "cibuildwheel builds another folder"),
            (is_file_lost, "the file with the settings is not in the commit"),
            (options.has_other_inheritance(), "options inherit from others"),
        ] {
            setup.doubts.extend(holds.then(|| doubt.to_owned()));
        }
        let image = options.joined(&tags.image_option(), "");
        setup.image = if image.is_ok() { None } else { Some(tags.image_name()) }.or(setup.known(image));
        setup.take_variables(&options, call.variables());
        let settings = setup.known(options.pairs("config-settings"));
        for (name, value) in setup.fitting(settings) {
            setup.settings.entry(name).or_default().push(value);
        }
        for name in ["before-all", "before-build"] {
            let Some(command) = setup.command(&options, name, folder).filter(|command| !command.is_empty()) else { continue };
            // Most install something, and here the image is read-only and has no network.
            setup.doubts.push(format!("`{command}` may have failed"));
            setup.commands.push(command);
        }
        setup.repair = setup.command(&options, "repair-wheel-command", folder);
        setup
    }

    fn known<T: Default>(&mut self, option: Result<T, Unknown>) -> T {
        option.unwrap_or_else(|Unknown(name)| {
            self.doubts.push(format!("{name} cannot be read"));
            T::default()
        })
    }

    fn fitting(&mut self, mut pairs: Vec<(String, String)>) -> Vec<(String, String)> {
        let count = pairs.len();
        pairs.retain(|(name, value)| name.len() + value.len() <= PAIR_BYTES_MAX && !format!("{name}{value}").contains(char::is_control));
        pairs.truncate(PAIRS_MAX);
        self.doubts.extend((pairs.len() < count).then(|| "settings are too many or too long".to_owned()));
        pairs
    }

    fn take_variables(&mut self, options: &Options, of_runner: &Variables) {
        let passed = self.known(options.joined("environment-pass", " ")).unwrap_or_default();
        // A variable that the workflow does not show may have had any value.
        let value = |name: &str| of_runner.get(name).cloned().unwrap_or_else(|| format!("${name}"));
        let mut pairs: Vec<_> = passed.split_whitespace().map(|name| (name.to_owned(), value(name))).collect();
        pairs.extend(self.known(options.pairs("environment")));
        for (name, value) in self.fitting(pairs) {
            if may_be_hint(&name) && !value.contains(['$', '`']) {
                self.variables.insert(name, value);
            } else {
                self.doubts.push(format!("{name}={value} is left out"));
            }
        }
    }

    fn command(&mut self, options: &Options, name: &str, folder: &Path) -> Option<String> {
        let fits = |text: &String| text.len() <= COMMAND_BYTES_MAX && !text.contains('\0');
        let checked = |text: Option<String>| if text.iter().all(fits) { Ok(text) } else { Err(Unknown(name.to_owned())) };
        let text = self.known(options.joined(name, " && ").and_then(checked))?;
        let package = Path::new(PROJECT).join(folder);
        let text = text.replace("{project}", PROJECT).replace("{package}", package.to_string_lossy().trim_end_matches('/'));
        self.known(checked(Some(text)))
    }

    /// Adds the settings to a plan. Those of a reviewed definition stay.
    pub(super) fn apply(&self, plan: &mut Plan) {
        let mut variables = self.variables.clone();
        variables.retain(|name, _| !plan.recipe.env.contains_key(name));
        let pairs: Vec<_> = variables.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let settings: Vec<_> = self.settings.iter().map(|(name, values)| format!("{name}={}", values.join(","))).collect();
        let commands: Vec<_> = self.commands.iter().chain(&self.repair).map(String::as_str).collect();
        for (name, value, reason) in [
            (WORKFLOW_VARIABLES, pairs.join(" "), "cibuildwheel's settings in the commit have these variables"),
            ("build-option", settings.join(" "), "cibuildwheel's settings in the commit give these options to the backend"),
            (WORKFLOW_COMMANDS, commands.join("; "), "cibuildwheel's settings in the commit have these commands"),
            (UNCERTAIN_SETTINGS, self.doubts.join("; "), "the build may not be the publisher's"),
        ] {
            plan.assists.extend((!value.is_empty()).then(|| assist(name, &shortened(&value), reason)));
        }
        plan.recipe.env.extend(variables);
        plan.recipe.env.entry("CIBUILDWHEEL".to_owned()).or_insert_with(|| "1".to_owned());
        if let Output::Python(step) = &mut plan.recipe.output {
            step.settings.extend(self.settings.clone());
        }
        let script = |text: &String| preparing(text, Path::new(""), &BTreeMap::new());
        plan.recipe.build.extend(self.commands.iter().map(script));
    }
}

/// Cuts a text for an assist. Different texts stay different, because a control is compared with its release by them.
fn shortened(text: &str) -> String {
    let mut short = text.replace(char::is_control, " ");
    clip(&mut short, ASSIST_BYTES_MAX);
    if text.len() > ASSIST_BYTES_MAX { format!("{short} {}", Digest::of(text.as_bytes())) } else { short }
}

#[cfg(test)]
mod tests;
