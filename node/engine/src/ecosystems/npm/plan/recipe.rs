//! Chooses the steps of the release workflow that may make published files. Pure.
//!
//! Everything in a recipe comes from the source. Conditions are not evaluated: a step that the publisher skipped can only make the
//! rebuild differ.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use quorate_proto::result::{Assist, is_commit};

use super::scripts;
use crate::ecosystem::{WORKFLOW_ACTION, WORKFLOW_COMMANDS, WORKFLOW_VARIABLES, assist};
use crate::workflow::{Command, Job, Publication, Step, Variables, Work, prepares_runner};

/// Most steps that are run.
const STEPS_MAX: usize = 32;
/// Programs that make no published files.
const IDLE_PROGRAMS: &str = "[ [[ cat corepack echo exit git ls pwd set sleep test true";
/// Programs that need a network, so that a step with one of them cannot succeed.
const ONLINE_PROGRAMS: &str = "apt apt-get curl docker gh pip rustup sudo wget";
/// Subcommands of package managers that make no published files.
const IDLE_SUBCOMMANDS: &str = "add audit ci clean-install config i info install set view whoami";

/// The steps before publishing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recipe {
    /// The workflow's file.
    pub file: PathBuf,
    /// The steps, in order.
    pub chores: Vec<Chore>,
    /// The variables of the command that publishes.
    pub variables: Variables,
    /// The folder that is published, if a step makes it.
    pub folder: Option<PathBuf>,
    /// Whether publishing runs the scripts of the package's manifest.
    pub runs_scripts: bool,
    /// Scripts that the steps call, and that only check files.
    pub checks: Vec<String>,
}

/// One step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Chore {
    /// A script for bash.
    Script {
        /// The script.
        text: String,
        /// The folder in which it starts.
        folder: PathBuf,
        /// Its variables.
        variables: Variables,
    },
    /// An action of another repository.
    Action(Action),
}

/// An action that the workflow pins by its commit. A tag could have been moved since.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Action {
    /// `owner/repository`, and perhaps a folder in it.
    pub name: String,
    /// The commit.
    pub commit: String,
    /// The inputs that the workflow sets.
    pub inputs: BTreeMap<String, String>,
}

impl Chore {
    pub(super) fn script(&self) -> Option<&str> {
        if let Self::Script { text, .. } = self { Some(text) } else { None }
    }
}

impl fmt::Display for Chore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Script { text, .. } => f.write_str(&text.trim().replace('\n', "; ")),
            Self::Action(Action { name, commit, .. }) => write!(f, "{name}@{commit}"),
        }
    }
}

impl Recipe {
    /// The recipe for the package in the folder `own`. `None` if the workflow adds nothing to the package's scripts.
    pub fn of(publication: &Publication, own: &Path) -> Option<Self> {
        let publish = &publication.publish;
        let folder = Some(publish.folder.clone()).filter(|folder| !own.starts_with(folder));
        let jobs = publication.needed.iter().filter(|job| hands_on(job)).chain([&publication.job]);
        let steps: Vec<&Step> = jobs.flat_map(|job| &job.steps).collect();
        // Most actions need a network. They are worth a try if something must make the published folder.
        let chores = steps.iter().flat_map(|step| chores(step)).filter(|chore| folder.is_some() || matches!(chore, Chore::Script { .. }));
        let recipe = Self {
            file: publication.file.clone(),
            chores: chores.take(STEPS_MAX).collect(),
            variables: publish.variables.clone(),
            runs_scripts: folder.is_none() && !publish.words.iter().any(|word| word == "--ignore-scripts"),
            folder,
            checks: steps.iter().flat_map(|step| step.commands()).flat_map(|command| scripts::checks(&command.words.join(" "))).collect(),
        };
        (!recipe.chores.is_empty() || !recipe.variables.is_empty()).then_some(recipe)
    }

    /// The actions, in order.
    pub fn actions(&self) -> impl Iterator<Item = &Action> {
        self.chores.iter().filter_map(|chore| if let Chore::Action(action) = chore { Some(action) } else { None })
    }

    /// Whether a step may need the project's requirements. An action brings its own.
    pub fn has_scripts(&self) -> bool {
        self.actions().count() < self.chores.len()
    }

    /// Names every step and variable.
    pub fn assists(&self) -> Vec<Assist> {
        let file = self.file.display();
        let (mut assists, mut all) = (Vec::new(), self.variables.clone());
        for chore in &self.chores {
            let name = match chore {
                Chore::Script { variables, .. } => {
                    all.extend(variables.clone());
                    WORKFLOW_COMMANDS
                }
                Chore::Action(_) => WORKFLOW_ACTION,
            };
            assists.push(assist(name, &chore.to_string(), &format!("{file} runs it before it publishes")));
        }
        let set: Vec<_> = all.iter().map(|(name, value)| format!("{name}={value}")).collect();
        assists.extend((!set.is_empty()).then(|| assist(WORKFLOW_VARIABLES, &set.join(" "), &format!("{file} sets them"))));
        assists
    }
}

/// Whether a job passes files on to later jobs.
fn hands_on(job: &Job) -> bool {
    job.steps.iter().any(|step| matches!(&step.work, Work::Uses { action, .. } if action.ends_with("/upload-artifact")))
}

fn chores(step: &Step) -> Vec<Chore> {
    let script = |text: &String, folder: &PathBuf, variables: &Variables| Chore::Script {
        text: text.clone(),
        folder: folder.clone(),
        variables: variables.clone(),
    };
    match &step.work {
        Work::Run { shell: Some(shell), .. } if !shell.starts_with("bash") && shell != "sh" => Vec::new(),
        Work::Run { commands, .. } if !commands.iter().any(makes) || commands.iter().any(is_online) => Vec::new(),
        Work::Run { script: Some(text), folder, .. } => vec![script(text, folder, &step.variables)],
        Work::Run { script: None, commands, .. } => {
            let known = commands.iter().filter(|command| makes(command) && !command.text.contains("${{"));
            known.map(|command| script(&command.text, &command.folder, &command.variables)).collect()
        }
        Work::Uses { action, reference, inputs } if is_commit(reference) && !prepares_runner(action) => {
            vec![Chore::Action(Action { name: action.clone(), commit: reference.clone(), inputs: inputs.clone() })]
        }
        Work::Uses { .. } => Vec::new(),
    }
}

fn among(list: &str, word: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

fn is_online(command: &Command) -> bool {
    command.words.first().is_some_and(|program| among(ONLINE_PROGRAMS, program))
}

fn makes(command: &Command) -> bool {
    let mut words = command.words.iter().map(String::as_str).filter(|word| !word.starts_with('-'));
    let is_idle = match words.next().unwrap_or("true") {
        "npm" | "pnpm" | "yarn" | "bun" => words.next().is_none_or(|subcommand| among(IDLE_SUBCOMMANDS, subcommand)),
        program => among(IDLE_PROGRAMS, program) && !(["cat", "echo"].contains(&program) && writes_file(command)),
    };
    !is_idle && scripts::checks(&command.words.join(" ")).is_empty()
}

/// Whether a command sends its output to a file of the tree.
fn writes_file(command: &Command) -> bool {
    command.text.rsplit_once('>').is_some_and(|(_, file)| !file.contains(['$', '~', '&']) && !file.contains(".npmrc"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workflow::publications_in;
    use quorate_proto::PackageType;

    fn assists(jobs: &str) -> Vec<String> {
        let found = publications_in(&["release.yml".into()], PackageType::Npm, &|_| Some(format!("jobs: {{ {jobs} }}")));
        assert_eq!(found.len(), 1, "{jobs}");
        Recipe::of(&found[0], Path::new("")).iter().flat_map(Recipe::assists).map(|assist| assist.value).collect()
    }

    #[test]
    fn installations_and_checks_are_left_out() {
        let idle = "run: npm ci, run: yarn --immutable, run: npm i -g npm@11, run: pnpm lint, run: npm test, run: git push, run: echo a > ~/.npmrc";
        assert_eq!(assists(&format!("out: {{ steps: [{idle}, run: npm publish] }}")), [""; 0]);
        let building = "{ run: pnpm build, env: { MODE: a } }, run: echo 1 > VERSION, { run: make, shell: pwsh }, run: wget a && tar xf a";
        assert_eq!(
            assists(&format!("out: {{ steps: [{idle}, {building}, run: npm publish] }}")),
            ["pnpm build", "echo 1 > VERSION", "MODE=a"]
        );
    }

    #[test]
    fn an_earlier_job_counts_if_it_passes_files_on() {
        let jobs = "a: { steps: [run: make a] }, b: { steps: [run: make b, uses: actions/upload-artifact@v4] }";
        assert_eq!(assists(&format!("{jobs}, out: {{ needs: [a, b], steps: [run: npm publish] }}")), ["make b"]);
    }

    #[test]
    fn only_a_pinned_action_makes_the_published_folder() {
        let commit = "1c6264b795492e8fdecbc82cb8802fcfbfc08d26";
        let uses = format!("uses: actions/checkout@{commit}, uses: o/moving@v1, uses: o/pinned@{commit}");
        assert_eq!(assists(&format!("out: {{ steps: [{uses}, run: npm publish made] }}")), [format!("o/pinned@{commit}")]);
        assert_eq!(assists(&format!("out: {{ steps: [{uses}, run: npm publish] }}")), [""; 0]);
    }
}
