//! `quorate init`: writes the settings and the CI workflow that check a project. It changes no file that somebody has edited.

mod origin;

use std::fmt::Write as _;
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use quorate_manual::wrap;
use quorate_projects::settings::{Company, FILE, ProjectState};
use quorate_report::text::visible;

use crate::output::answer::Answer;
use crate::output::exit::Exit;
use origin::{Origin, git};

const SETTINGS: &str = include_str!("init/settings.toml.in");
const GITHUB_WORKFLOW: &str = include_str!("init/github.yml.in");
const GITLAB_PIPELINE: &str = include_str!("init/gitlab.yml.in");

const GITHUB: &str = "https://github.com";
const GITLAB_FILE: &str = ".gitlab-ci.yml";
/// The directories for GitHub's kind of workflow. Forgejo and Gitea ignore the last one if they find their own.
const WORKFLOW_DIRECTORIES: [&str; 3] = [".forgejo/workflows", ".gitea/workflows", ".github/workflows"];

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// github (also Gitea and Forgejo), gitlab or none [default: detected]
    #[arg(long, value_enum, value_name = "SERVICE", hide_possible_values = true)]
    ci: Option<Service>,
    /// Your copy of Quorate, as OWNER/NAME@COMMIT [default: OWNER/quorate]
    #[arg(long, value_name = "REPO")]
    from: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Service {
    Github,
    Gitlab,
    None,
}

/// The text of a new workflow, and the lines of `quorate.toml` that it needs.
#[derive(Default)]
struct Workflow {
    text: String,
    settings: String,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<Answer> {
    let top = Path::new(".").join(git(&["rev-parse", "--show-cdup"]).unwrap_or_default());
    let origin = Origin::of_checkout(&Company::read(ProjectState::WorkingTree)?.git.hosts);
    let mut screen = String::from("Found these dependency files:\n");
    for file in quorate_projects::Search::new(std::slice::from_ref(&top), &[]).find()? {
        writeln!(screen, "  {}", visible(&file.path.strip_prefix(&top).unwrap_or(&file.path).to_string_lossy()))?;
    }
    let service = args.ci.unwrap_or_else(|| Service::detect(&top, origin.as_ref()));
    let mut path = service.file(&top);
    let mut last_step = about_workflow(path.as_deref());
    // Both texts are made first, so that an error leaves nothing half done.
    let missing = path.as_deref().filter(|path| !top.join(path).exists());
    let workflow = match missing.map(|path| service.new_workflow(origin.as_ref(), args.from.as_deref(), path)).transpose() {
        // The settings are useful without a workflow, so this is an error only if the user has asked for one.
        Err(error) if args.ci.is_none() && args.from.is_none() => {
            (path, last_step) = (None, format!("No workflow was written, because {error}. Then run `quorate init` again."));
            Workflow::default()
        }
        workflow => workflow?.unwrap_or_default(),
    };

    let usual = settings(origin.as_ref());
    let kept = fs::read_to_string(top.join(FILE)).ok();
    let mut steps = vec![format!("If you have private packages or a registry proxy, list them in {FILE}.")];
    if !workflow.settings.is_empty() && kept.as_ref() == Some(&usual) {
        // An earlier run has written the file without a workflow.
        fs::remove_file(top.join(FILE))?;
    } else if let Some(kept) = kept {
        let warning = format!("To be only warned about old findings, set `old = \"warn\"` under `[findings]` in {FILE}.");
        steps.extend((!kept.contains("findings")).then_some(warning));
        let lines: Vec<_> = workflow.settings.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
        steps.extend((!lines.is_empty()).then(|| format!("For the workflow, add these lines to {FILE}: `{}`.", lines.join("`, `"))));
    }
    for (path, text) in [(PathBuf::from(FILE), workflow.settings + &usual)].into_iter().chain(path.map(|path| (path, workflow.text))) {
        if top.join(&path).symlink_metadata().is_ok() {
            writeln!(screen, "\nKept {}, which exists already.", path.display())?;
            continue;
        }
        create(&top, &path, &text).with_context(|| format!("writing `{}`", path.display()))?;
        writeln!(screen, "\nWrote {}:\n", path.display())?;
        text.lines().try_for_each(|line| writeln!(screen, "{}", format!("    {line}").trim_end()))?;
    }
    if origin.as_ref().is_some_and(Origin::has_assumed_port) {
        steps.push("If your git host does not serve HTTPS on port 443, add its port in the new files.".into());
    }
    steps.extend(["Run `quorate scan`, and commit the new files.".into(), last_step]);
    writeln!(screen, "\nNext steps:")?;
    for (number, step) in (1..).zip(steps) {
        // Only the steps are wrapped, because the files above must appear as they were written.
        writeln!(screen, "{}", wrap::for_stdout(&format!("  {number}. {step}")))?;
    }
    Ok(Answer { stdout: screen, notes: Vec::new(), exit: Exit::Met })
}

/// Returns the last step for a project whose workflow is at `path`.
fn about_workflow(path: Option<&Path>) -> String {
    match path {
        Some(path) if path.starts_with(".gitlab") => format!("Add `- local: {}` under `include:` in {GITLAB_FILE}.", path.display()),
        Some(_) => "Make the job a required check of your default branch.".into(),
        None => "No workflow was written. To get one, run `quorate init --ci github` or `--ci gitlab`.".into(),
    }
}

fn settings(origin: Option<&Origin>) -> String {
    let host = origin.filter(|origin| origin.is_self_hosted()).map(|origin| origin.server.trim_start_matches("https://"));
    SETTINGS.replace("@HOSTS@", &toml::Value::from(Vec::from_iter(host)).to_string())
}

/// Returns the settings that keep scans from looking for the company's copy of Quorate among GitHub's public repositories.
fn own_action(origin: &Origin, repository: &str, workflow: &Path) -> String {
    if origin.server == GITHUB {
        return format!("# Your copy of Quorate.\n[[private]]\npackages = [\"github:{repository}\"]\nregistry = \"{GITHUB}\"\n\n");
    }
    let path = workflow.to_string_lossy().replace('\\', "/");
    format!("# A scan looks for actions on github.com, but this workflow takes them from your server.\nexclude = [\"/{path}\"]\n\n")
}

fn create(top: &Path, path: &Path, text: &str) -> anyhow::Result<()> {
    ensure!(!path.ancestors().any(|above| top.join(above).is_symlink()), "its directory is a link, which may lead out of the project");
    fs::create_dir_all(quorate_durable::parent(&top.join(path)))?;
    Ok(fs::File::create_new(top.join(path))?.write_all(text.as_bytes())?)
}

impl Service {
    fn detect(top: &Path, origin: Option<&Origin>) -> Self {
        let has_workflows = WORKFLOW_DIRECTORIES.iter().any(|directory| top.join(directory).is_dir());
        match origin {
            Some(origin) if origin.server.contains("gitlab") => Self::Gitlab,
            Some(origin) if origin.server.contains("bitbucket") => Self::None,
            Some(_) if !has_workflows && top.join(GITLAB_FILE).exists() => Self::Gitlab,
            Some(_) => Self::Github,
            None => Self::None,
        }
    }

    fn file(self, top: &Path) -> Option<PathBuf> {
        match self {
            Self::Github => {
                let used = WORKFLOW_DIRECTORIES.into_iter().find(|directory| top.join(directory).is_dir());
                Some(Path::new(used.unwrap_or(".github/workflows")).join("quorate.yml"))
            }
            Self::Gitlab => {
                let lacks_template = |bytes: Vec<u8>| !String::from_utf8_lossy(&bytes).contains("deploy/gitlab/audit.yml");
                Some(if fs::read(top.join(GITLAB_FILE)).is_ok_and(lacks_template) { ".gitlab/quorate.yml" } else { GITLAB_FILE }.into())
            }
            Self::None => None,
        }
    }

    /// Makes the workflow for the file at `path`. `from` names the copy of Quorate that it runs.
    fn new_workflow(self, origin: Option<&Origin>, from: Option<&str>, path: &Path) -> anyhow::Result<Workflow> {
        let origin = origin.context("the project has no remote `origin` on a git host: add one, or pass `--ci none`")?;
        let (repository, commit) = origin.copy_of_quorate(from)?;
        let settings = if self == Self::Github { own_action(origin, &repository, path) } else { String::new() };
        Ok(Workflow { text: self.workflow(origin, &repository, &commit)?, settings })
    }

    fn workflow(self, origin: &Origin, repository: &str, commit: &str) -> anyhow::Result<String> {
        let template = if self == Self::Gitlab { GITLAB_PIPELINE } else { GITHUB_WORKFLOW };
        Ok(template
            .replace("@REPOSITORY@", repository)
            .replace("@COMMIT@", commit)
            .replace("@SERVER@", &origin.server)
            // A scan looks for actions on github.com, whereas another server may run its own.
            .replace("@ACTIONS@", if origin.server == GITHUB { "true" } else { "false" })
            .replace("@BRANCH@", &serde_json::to_string(&origin::default_branch())?))
    }
}
