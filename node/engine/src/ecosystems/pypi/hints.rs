//! Takes from a release workflow what a Python build can use: variables, the commands before the build, and Python's version. Pure.
//!
//! Hints come from the commit alone. Nothing of the published file goes into them.

use std::path::{Path, PathBuf};

use crate::ecosystem::{WORKFLOW_COMMANDS, WORKFLOW_VARIABLES, assist};
use crate::ecosystems::pypi::plan::{Toolchain, checked_requirement, requirement};
use crate::ecosystems::pypi::release::Target;
use crate::executor::subject::Plan;
use crate::recipe::{self, Directory, Install};
use crate::workflow::{Command, Job, Publication, Step, Tool, Variables, Work};

/// Most scripts that run before a build, and most requirements for them.
const SCRIPTS_MAX: usize = 16;
const REQUIREMENTS_MAX: usize = 16;
const ASSIST_BYTES_MAX: usize = 300;

/// Programs that may prepare a tree. So may the project's own scripts.
const PREPARING: &str = "python python3 make bash sh cp mv rm mkdir ln touch chmod sed perl pybabel msgfmt";
/// Parts of words that show another purpose than preparing the tree.
const OTHER_PURPOSES: &str = "pip install test pytest lint check verify docs mkdocs sphinx coverage venv twine";
/// Projects that build or upload, which the node does in their place.
const FRONT_ENDS: &str = "build twine pip uv poetry hatch flit pdm setuptools wheel tox nox cibuildwheel";
/// Variables that change only what a tool prints.
const COSMETIC: [&str; 5] = ["FORCE_COLOR", "NO_COLOR", "PY_COLORS", "COLUMNS", "TERM"];
/// Expressions for the release's tag, which a build gets as a variable.
const TAG_EXPRESSIONS: [&str; 2] = ["${{ github.ref_name }}", "${{ github.event.release.tag_name }}"];

/// How the publisher's workflow builds one kind of file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hints {
    variables: Variables,
    scripts: Vec<recipe::Command>,
    /// Projects that the job installs for its scripts.
    requirements: Vec<String>,
    /// The minor version of Python 3 that the job sets up.
    pub python: Option<u64>,
    /// Whether the job builds the wheel from a source distribution.
    pub is_through_source: bool,
    /// Whether any release workflow was found.
    pub(super) has_workflow: bool,
    /// The directory in which the job first runs a script of a Node.js project.
    pub(super) node_folder: Option<PathBuf>,
}

/// Returns a command that prepares the tree. It was written for a machine with a network and more tools, so each of its lines may fail.
pub(super) fn preparing(text: &str, folder: &Path, variables: &Variables) -> recipe::Command {
    let run = if text.trim().contains('\n') { format!("set +e\n{text}") } else { text.to_owned() };
    recipe::Command { run, directory: Directory::of(folder), env: variables.clone(), optional: true, ..recipe::Command::default() }
}

impl Hints {
    /// Finds the command that builds `target` for the package in `folder`, and reads its job up to there.
    pub fn of(publications: &[Publication], target: Target, folder: &Path) -> Self {
        let jobs = || publications.iter().flat_map(Publication::jobs);
        let in_jobs = |is_it: &dyn Fn(&Command) -> bool| jobs().find_map(|job| Some((job, job.commands().find(|command| is_it(command))?)));
        let is_here = |command: &Command| command.folder == folder || command.words.iter().any(|word| Path::new(word).ends_with(folder));
        let found = in_jobs(&|command| builds(command, target) && command.folder == folder)
            .or_else(|| in_jobs(&|command| builds(command, target) && is_here(command)))
            .or_else(|| in_jobs(&is_build_script))
            .map(|(job, build)| Self::before(job, build));
        // An action may build, in another job than the one that uploads.
        let by_action =
            || jobs().find_map(|job| job.steps.iter().position(is_building_action).map(|place| Self::before_action(job, place)));
        found.or_else(by_action).or_else(|| publications.first().map(|first| Self::before(&first.job, &first.publish))).unwrap_or_default()
    }

    /// Reads a job up to the command `build`, or all of it if it lacks that command.
    pub(super) fn before(job: &Job, build: &Command) -> Self {
        let is_earlier = |command: &&Command| !std::ptr::eq(*command, build);
        let mut scripts = Vec::new();
        for step in &job.steps {
            let earlier: Vec<_> = step.commands().iter().take_while(is_earlier).collect();
            scripts.extend(scripts_of(step, &earlier));
            if earlier.len() < step.commands().len() {
                break;
            }
        }
        scripts.truncate(SCRIPTS_MAX);
        let installed = job.commands().take_while(is_earlier).flat_map(installed).filter(|_| !scripts.is_empty());
        let minor = |text: &String| text.strip_prefix("3.")?.split('.').next()?.parse().ok();
        Self {
            variables: build.variables.clone().into_iter().filter(|(name, _)| !COSMETIC.contains(&name.as_str())).collect(),
            requirements: installed.take(REQUIREMENTS_MAX).collect(),
            scripts,
            has_workflow: true,
            node_folder: job.commands().take_while(is_earlier).find(|it| starts_node(it) && prepares(it)).map(|it| it.folder.clone()),
            python: job.tools.get(&Tool::Python).and_then(minor),
            is_through_source: (has(build, &["-m", "build"]) || has(build, &["uv", "build"])) && !has_any(build, &["--wheel", "-w"]),
        }
    }

    /// Reads a job up to its step number `place`, which builds as the common front ends do.
    fn before_action(job: &Job, place: usize) -> Self {
        let build = Command { variables: job.steps[place].variables.clone(), ..Command::default() };
        Self { is_through_source: true, ..Self::before(&Job { steps: job.steps[..place].to_vec(), ..job.clone() }, &build) }
    }

    /// Whether there are hints besides those of the first attempt. `manifests` is the text of the package's manifests.
    pub fn has_more(&self, manifests: &str) -> bool {
        !self.scripts.is_empty() || self.variables.iter().any(|(name, value)| !is_switch(name, value, manifests))
    }

    /// Adds the hints of an attempt to its plan. Every attempt gets the variables that switch something in a manifest.
    pub(super) fn apply(&self, plan: &mut Plan, toolchain: Toolchain, manifests: &str) {
        let is_all = matches!(toolchain, Toolchain::OfWorkflow | Toolchain::OfWorkflowWithPython);
        let mut add = |name, mut value: String, reason| {
            crate::build_dir::clip(&mut value, ASSIST_BYTES_MAX);
            plan.assists.extend((!value.is_empty()).then(|| assist(name, &value.replace(char::is_control, " "), reason)));
        };
        let mut variables = self.variables.clone();
        variables.retain(|name, value| (is_all || is_switch(name, value, manifests)) && !plan.recipe.env.contains_key(name));
        let pairs: Vec<_> = variables.iter().map(|(name, value)| format!("{name}={value}")).collect();
        add(WORKFLOW_VARIABLES, pairs.join(" "), "the release workflow of the commit sets these variables for its build");
        plan.recipe.env.extend(variables);
        if is_all {
            let texts: Vec<_> = self.scripts.iter().map(|script| script.run.trim_start_matches("set +e").trim()).collect();
            add(WORKFLOW_COMMANDS, texts.join("; "), "the release workflow of the commit runs these commands before its build");
            plan.recipe.build.clone_from(&self.scripts);
            plan.recipe.source.github_variables = !self.scripts.is_empty();
            plan.recipe.install.extend((!self.requirements.is_empty()).then(|| Install::Pip { requirements: self.requirements.clone() }));
        }
    }
}

/// Whether a manifest reads a variable. The values 0 and `false` mostly repeat the default, so they need no assist at first.
fn is_switch(name: &str, value: &str, manifests: &str) -> bool {
    let is_read = ['"', '\''].iter().any(|quote| manifests.contains(&format!("{quote}{name}{quote}")));
    is_read && !["", "0", "false"].contains(&value)
}

fn has(command: &Command, words: &[&str]) -> bool {
    command.words.windows(words.len()).any(|window| window == words)
}

fn has_any(command: &Command, words: &[&str]) -> bool {
    words.iter().any(|word| has(command, &[word]))
}

fn builds(command: &Command, target: Target) -> bool {
    let by_front_end = ["-m", "run", "uv", "poetry", "hatch", "flit", "pdm", "rye"].iter().any(|program| has(command, &[program, "build"]));
    let is_build = by_front_end && !["npm", "pnpm", "yarn"].contains(&command.words[0].as_str()) || has(command, &["pyproject-build"]);
    let wheel = has_any(command, &["--wheel", "-w", "wheel", "bdist_wheel"]);
    let source = has_any(command, &["--sdist", "-s", "sdist"]);
    let is_wanted = if target == Target::Wheel { wheel || !source } else { source || !wheel };
    is_wanted && (is_build || has(command, &["pip", "wheel"]) || has(command, &["setup.py"]) && (wheel || source))
}

fn is_building_action(step: &Step) -> bool {
    matches!(&step.work, Work::Uses { action, .. } if action.contains("build") && action.contains("python"))
}

/// Whether a command is `make dist`, `scripts/build` or the like.
fn is_build_script(command: &Command) -> bool {
    let stem = Path::new(&command.words[0]).file_stem().unwrap_or_default();
    stem == "build" || ["build", "dist", "package", "wheel"].iter().any(|goal| has(command, &["make", goal]))
}

/// The scripts for the `earlier` commands of a step: the whole step if it can run as it is, else single commands.
fn scripts_of(step: &Step, earlier: &[&Command]) -> Vec<recipe::Command> {
    let Work::Run { script, shell, folder, commands } = &step.work else { return Vec::new() };
    let is_bash = shell.as_deref().is_none_or(|shell| shell.starts_with("bash") || shell == "sh");
    let wanted: Vec<_> = earlier.iter().filter(|command| is_bash && prepares(command)).collect();
    let runnable = |text: &str, folder: &PathBuf, variables: &Variables| {
        let text = TAG_EXPRESSIONS.iter().fold(text.replace("uv run ", ""), |text, tag| text.replace(tag, "${GITHUB_REF_NAME}"));
        (!text.contains("${{") && !text.contains('\0')).then(|| preparing(&text, folder, variables))
    };
    match script {
        Some(text) if !wanted.is_empty() && earlier.len() == commands.len() => Vec::from_iter(runnable(text, folder, &step.variables)),
        _ => wanted.iter().filter_map(|command| runnable(&command.text, &command.folder, &command.variables)).collect(),
    }
}

fn starts_node(command: &Command) -> bool {
    command.words.first().is_some_and(|program| super::javascript::PROGRAMS.contains(&program.as_str()))
}

fn prepares(command: &Command) -> bool {
    let words = &command.words[if command.words.starts_with(&["uv".to_owned(), "run".to_owned()]) { 2 } else { 0 }..];
    let Some(program) = words.first() else { return false };
    let is_own_script = program.contains('/') && !program.starts_with(['/', '$']);
    let is_program = PREPARING.split(' ').any(|known| known == program) || is_own_script || starts_node(command);
    let is_other = |part: &str| OTHER_PURPOSES.split(' ').any(|other| other == part);
    let has_other_purpose = words.iter().take(3).flat_map(|word| word.split(['/', '.', '-', '_'])).any(is_other);
    let writes = program == "echo" && has_any(command, &[">", ">>"]) && !command.text.contains("GITHUB_");
    let is_build = builds(command, Target::Wheel) || builds(command, Target::SourceDistribution);
    writes || is_program && !has_other_purpose && !is_build && !has_any(command, &["--version", "-V"])
}

/// The projects that a `pip install` names.
fn installed(command: &Command) -> Vec<String> {
    let is_plain = has(command, &["pip", "install"]) && !has_any(command, &["-r", "--requirement", "-c", "--constraint", "--group"]);
    let is_tool = |text: &&String| requirement(text).is_some_and(|wanted| FRONT_ENDS.split(' ').all(|name| name != wanted.name.as_ref()));
    let named = command.words.iter().skip_while(|word| *word != "install").skip(1).filter(|_| is_plain);
    named.filter(is_tool).filter_map(|text| checked_requirement(text).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_proto::PackageType;

    fn hints(steps: &[&str], target: Target, folder: &str) -> Hints {
        let steps = steps.join("\n    - ");
        let text = format!("jobs:\n  out:\n    steps:\n    - {steps}\n    - run: twine upload dist/*\n");
        let found = crate::workflow::publications_in(&[PathBuf::new()], PackageType::Pypi, &|_| Some(text.clone()));
        Hints::of(&found, target, Path::new(folder))
    }

    #[test]
    fn variables_are_those_of_the_command_that_builds_this_file() {
        let steps = [
            "{ uses: pypa/cibuildwheel@v3, env: { WHICH: compiled } }",
            "run: WHICH=other uv build --wheel plugins/other",
            "run: WHICH=source FORCE_COLOR=1 python -m build --sdist",
        ];
        let which = |steps: &[&str], target, folder| hints(steps, target, folder).variables.into_values().collect::<String>();
        assert_eq!(which(&steps, Target::SourceDistribution, ""), "source");
        assert_eq!(which(&steps, Target::Wheel, "plugins/other"), "other");
        assert_eq!(which(&[steps[0], steps[2], "run: WHICH=pure python setup.py bdist_wheel"], Target::Wheel, ""), "pure");
        assert_eq!(which(&["run: WHICH=script scripts/build"], Target::Wheel, ""), "script");
    }

    #[test]
    fn the_commands_before_an_action_that_builds_in_another_job_run() {
        let text = "jobs:\n  make:\n    steps:\n    - run: scripts/translate.sh\n    - uses: demo/build-python-package@v2\n    - run: rm a\n  \
                    out:\n    needs: make\n    steps:\n    - run: twine upload dist/*\n";
        let found = crate::workflow::publications_in(&[PathBuf::new()], PackageType::Pypi, &|_| Some(text.to_owned()));
        let scripts = Hints::of(&found, Target::Wheel, Path::new("")).scripts;
        assert_eq!(scripts.iter().map(|script| script.run.as_str()).collect::<Vec<_>>(), ["scripts/translate.sh"]);
    }

    #[test]
    fn only_commands_that_prepare_the_tree_run_before_the_build() {
        let steps = [
            "{ uses: actions/setup-python@v5, with: { python-version: '3.13' } }",
            "run: python -m pip install -U build 'babel>=2' .",
            "run: scripts/install && python -m pytest && git status",
            "{ shell: pwsh, run: rm setup.cfg }",
            "run: cat a | sed s/a/b/ > b",
            "run: uv run python stamp.py ${{ github.ref_name }}; make ${{ secrets.X }}; python -m build; rm -r src",
        ];
        let found = hints(&steps, Target::Wheel, "");
        let texts: Vec<_> = found.scripts.iter().map(|script| script.run.as_str()).collect();
        assert_eq!(texts, ["cat a | sed s/a/b/ > b", "python stamp.py ${GITHUB_REF_NAME}"]);
        assert_eq!((found.requirements, found.python, found.is_through_source), (vec!["babel>=2".to_owned()], Some(13), true));
        assert!(!hints(&[steps[1], steps[2], "run: uv build"], Target::Wheel, "").has_more(""));
    }
}
