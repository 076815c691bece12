//! Chooses the steps of the release workflow that may make published files. Pure.
//!
//! Everything here comes from the source. Conditions are not evaluated: a step that the publisher skipped can only make the rebuild differ.

use std::path::{Path, PathBuf};

use quorate_proto::result::{Assist, is_commit};
use serde_json::Value;

use super::{checks, scripts};
use crate::ecosystem::{LEFT_OUT_STEP, WORKFLOW_ACTION, WORKFLOW_COMMANDS, WORKFLOW_VARIABLES, assist};
use crate::ecosystems::npm::source::Source;
use crate::recipe::{Command, Directory};
use crate::workflow::{Command as Simple, Job, Publication, Step, Variables, Work, prepares_runner, publishes_to_npm};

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
pub(crate) struct Workflow {
    /// The workflow's file.
    pub(super) file: PathBuf,
    /// The steps, in order. Each is optional, because it was written for a machine with a network and more tools.
    pub(crate) commands: Vec<Command>,
    /// The variables of the command that publishes.
    pub(super) variables: Variables,
    /// The folder that is published, if a step makes it.
    pub(super) folder: Option<PathBuf>,
    /// Whether publishing runs the scripts of the package's manifest.
    pub(super) runs_scripts: bool,
}

impl Workflow {
    /// Returns `None` if no workflow adds anything to the package's scripts.
    pub(crate) fn of_package(source: &Source) -> Option<Self> {
        let Source { project, folder, .. } = source;
        let publication = project.publication.as_ref()?;
        let manifest = project.workspace.as_ref().filter(|_| publication.publish.folder != *folder).unwrap_or(&project.manifest);
        Self::of(publication, folder, manifest)
    }

    /// `manifest` has the scripts that the publishing command can call.
    fn of(publication: &Publication, own: &Path, manifest: &Value) -> Option<Self> {
        let publish = &publication.publish;
        let folder = Some(publish.folder.clone()).filter(|folder| !own.starts_with(folder));
        // Most actions need a network. They are worth a try if something must make the published folder.
        let commands = steps(publication).flat_map(commands).filter(|command| folder.is_some() || command.uses.is_none());
        let mut commands: Vec<_> = commands.take(STEPS_MAX).chain(release_script(publish, manifest)).collect();
        let checks = steps(publication).flat_map(Step::commands).flat_map(|command| scripts::checks(&command.words.join(" ")));
        for name in checks {
            for command in &mut commands {
                command.skip.insert(name.clone());
            }
        }
        let runs_scripts = folder.is_none() && !publish.words.iter().any(|word| word == "--ignore-scripts");
        let workflow = Self { file: publication.file.clone(), commands, variables: publish.variables.clone(), runs_scripts, folder };
        (!workflow.commands.is_empty() || !workflow.variables.is_empty()).then_some(workflow)
    }

    /// Names the steps that may make files, and that no recipe can infer.
    pub(crate) fn left_out(source: &Source) -> Option<Assist> {
        let (publication, own) = (source.project.publication.as_ref()?, Self::of_package(source).unwrap_or_default());
        let is_run = |action: &str| own.commands.iter().any(|command| command.uses.as_ref().is_some_and(|run| run.starts_with(action)));
        let names = steps(publication).filter_map(|step| match &step.work {
            Work::Uses { action, .. } => (!prepares_runner(action) && !is_run(action)).then(|| action.clone()),
            Work::Run { commands: all, .. } => {
                all.iter().find(|one| makes(one)).filter(|_| commands(step).is_empty()).map(|one| one.text.clone())
            }
        });
        let mut names = names.collect::<Vec<_>>().join("; ").replace(char::is_control, " ");
        crate::build_dir::clip(&mut names, 300);
        let reason = format!("{} runs these steps, which need a network, another shell or an action", publication.file.display());
        (!names.is_empty()).then(|| assist(LEFT_OUT_STEP, &names, &reason))
    }

    /// Names every step and variable.
    pub(super) fn assists(&self) -> Vec<Assist> {
        let file = self.file.display();
        let of_command = |command: &Command| {
            let name = if command.uses.is_some() { WORKFLOW_ACTION } else { WORKFLOW_COMMANDS };
            assist(name, &command.summary(), &format!("{file} runs it before it publishes"))
        };
        let all: Variables =
            self.variables.clone().into_iter().chain(self.commands.iter().flat_map(|command| command.env.clone())).collect();
        let set: Vec<_> = all.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let of_variables = (!set.is_empty()).then(|| assist(WORKFLOW_VARIABLES, &set.join(" "), &format!("{file} sets them")));
        self.commands.iter().map(of_command).chain(of_variables).collect()
    }
}

/// Returns the project's own script that publishes, if it may also build. It ends at the upload, because the sandbox has no network.
fn release_script(publish: &Simple, manifest: &Value) -> Option<Command> {
    let called = |name: &str| scripts::Step { script: name.to_owned(), of: scripts::Owner::Publishing };
    let called: Vec<_> = scripts::called(manifest, &publish.text).into_iter().map(called).collect();
    let texts = if called.is_empty() { vec![publish.text.as_str()] } else { scripts::texts(manifest, &called) };
    let may_build = texts.into_iter().flat_map(scripts::commands).any(|command| scripts::makes(command) && !publishes_to_npm(command));
    (may_build && !publishes_to_npm(&publish.text) && !publish.text.contains("${{")).then(|| Command {
        run: publish.text.clone(),
        directory: Directory::of(&publish.folder),
        skip: scripts::idle_scripts(manifest, &called).into_iter().collect(),
        optional: true,
        env: publish.variables.clone(),
        ..Command::default()
    })
}

/// Returns the steps of the publishing job, after those of the earlier jobs that pass files on.
fn steps(publication: &Publication) -> impl Iterator<Item = &Step> {
    let uploads = |step: &Step| matches!(&step.work, Work::Uses { action, .. } if action.ends_with("/upload-artifact"));
    let earlier = publication.needed.iter().filter(move |job: &&Job| job.steps.iter().any(uploads));
    earlier.chain([&publication.job]).flat_map(|job| &job.steps)
}

fn commands(step: &Step) -> Vec<Command> {
    let optional = || Command { optional: true, ..Command::default() };
    let script = |text: &String, folder: &Path, env: &Variables| Command {
        run: text.clone(),
        directory: Directory::of(folder),
        env: env.clone(),
        ..optional()
    };
    match &step.work {
        Work::Run { shell: Some(shell), .. } if !shell.starts_with("bash") && shell != "sh" => Vec::new(),
        Work::Run { commands, .. } if !commands.iter().any(makes) || commands.iter().any(is_online) => Vec::new(),
        Work::Run { script: Some(text), folder, .. } => vec![script(text, folder, &step.variables)],
        Work::Run { script: None, commands, .. } => {
            let known = commands.iter().filter(|command| makes(command) && !command.text.contains("${{"));
            known.map(|command| script(&command.text, &command.folder, &command.variables)).collect()
        }
        // A tag could have been moved since.
        Work::Uses { action, reference, inputs } if is_commit(reference) && !prepares_runner(action) => {
            vec![Command { uses: Some(format!("{action}@{reference}")), with: inputs.clone(), ..optional() }]
        }
        Work::Uses { .. } => Vec::new(),
    }
}

fn among(list: &str, word: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

fn is_online(command: &Simple) -> bool {
    command.words.first().is_some_and(|program| among(ONLINE_PROGRAMS, program))
}

fn makes(command: &Simple) -> bool {
    let mut words = command.words.iter().map(String::as_str).filter(|word| !word.starts_with('-'));
    let is_idle = match words.next().unwrap_or("true") {
        "npm" | "pnpm" | "yarn" | "bun" => words.next().is_none_or(|subcommand| among(IDLE_SUBCOMMANDS, subcommand)),
        program => among(IDLE_PROGRAMS, program) && !(["cat", "echo"].contains(&program) && writes_file(command)),
    };
    !is_idle && !checks::only_checks(&command.text) && scripts::checks(&command.words.join(" ")).is_empty()
}

/// Whether a command sends its output to a file of the tree.
fn writes_file(command: &Simple) -> bool {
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
        let scripts = serde_json::json!({
            "release": "npm test && npm run build && changeset publish", "ci:publish": "changeset publish", "build": "tsc", "test": "tap",
        });
        let workflow = Workflow::of(&found[0], Path::new(""), &serde_json::json!({ "scripts": scripts }));
        workflow.iter().flat_map(Workflow::assists).map(|assist| assist.value).collect()
    }

    #[test]
    fn installations_and_checks_are_left_out() {
        let idle = "run: npm ci, run: yarn --immutable, run: npm i -g npm@11, run: pnpm lint, run: npm test, run: npx playwright install, \
                    run: pnpm run e2e, run: git push, run: echo a > ~/.npmrc";
        assert_eq!(assists(&format!("out: {{ steps: [{idle}, run: npm publish] }}")), [""; 0]);
        let building = "{ run: pnpm build, env: { MODE: a } }, run: echo 1 > VERSION, { run: make, shell: pwsh }, run: wget a && tar xf a";
        assert_eq!(
            assists(&format!("out: {{ steps: [{idle}, {building}, run: npm publish] }}")),
            ["pnpm build", "echo 1 > VERSION", "MODE=a"]
        );
    }

    #[test]
    fn the_script_that_publishes_runs_if_it_may_also_build() {
        for (step, expected) in [
            ("run: pnpm release", &["pnpm release"][..]),
            ("run: node scripts/publish.js", &["node scripts/publish.js"]),
            ("{ uses: changesets/action@v1, with: { publish: pnpm release } }", &["pnpm release"]),
            ("{ uses: changesets/action@v1, with: { publish: 'pnpm ci:publish' } }", &[]),
            ("uses: changesets/action@v1", &[]),
            ("run: npx semantic-release", &[]),
        ] {
            assert_eq!(assists(&format!("out: {{ steps: [run: npm ci, {step}] }}")), expected, "{step}");
        }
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
