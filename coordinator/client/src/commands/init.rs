//! `quorate init`: writes the settings and the CI workflow that check a project. It never changes an existing file.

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

pub(crate) fn run(args: &Args) -> anyhow::Result<Answer> {
    let top = Path::new(".").join(git(&["rev-parse", "--show-cdup"]).unwrap_or_default());
    let origin = Origin::of_checkout(&Company::read(ProjectState::WorkingTree)?.git.hosts);
    let has_assumed_port = origin.as_ref().is_some_and(Origin::has_assumed_port);
    let mut screen = String::from("Found these dependency files:\n");
    for file in quorate_projects::Search::new(std::slice::from_ref(&top), &[]).find()? {
        writeln!(screen, "  {}", visible(&file.path.strip_prefix(&top).unwrap_or(&file.path).to_string_lossy()))?;
    }
    let service = args.ci.unwrap_or_else(|| Service::detect(&top, origin.as_ref()));
    let workflow = service.file(&top);
    // Both texts are made first, so that an error leaves nothing half done.
    let mut settings = settings(origin.as_ref());
    let mut text = String::new();
    if let Some(path) = workflow.as_ref().filter(|path| !top.join(path).exists()) {
        let origin = origin.context("the project has no remote `origin` on a git host: add one, or pass `--ci none`")?;
        let (repository, commit) = origin.copy_of_quorate(args.from.as_deref())?;
        text = service.workflow(&origin, &repository, &commit)?;
        if service == Service::Github {
            settings = own_action(&origin, &repository, path) + &settings;
        }
    }
    for (path, text) in [(PathBuf::from(FILE), settings)].into_iter().chain(workflow.clone().map(|path| (path, text))) {
        if top.join(&path).symlink_metadata().is_ok() {
            writeln!(screen, "\nKept {}, which exists already.", path.display())?;
            continue;
        }
        create(&top, &path, &text).with_context(|| format!("writing `{}`", path.display()))?;
        writeln!(screen, "\nWrote {}:\n", path.display())?;
        text.lines().try_for_each(|line| writeln!(screen, "{}", format!("    {line}").trim_end()))?;
    }
    let mut steps = vec![format!("If you have private packages or a registry proxy, list them in {FILE}.")];
    if has_assumed_port {
        steps.push("If your git host does not serve HTTPS on port 443, add its port in the new files.".into());
    }
    steps.push("Run `quorate scan`, and commit the new files.".into());
    steps.push(match workflow {
        Some(path) if path.starts_with(".gitlab") => format!("Add `- local: {}` under `include:` in {GITLAB_FILE}.", path.display()),
        Some(_) => "Make the job a required check of your default branch.".into(),
        None => "No workflow was written. To get one, run `quorate init --ci github` or `--ci gitlab`.".into(),
    });
    writeln!(screen, "\nNext steps:")?;
    for (number, step) in (1..).zip(steps) {
        // Only the steps are wrapped, because the files above must appear as they were written.
        writeln!(screen, "{}", wrap::for_stdout(&format!("  {number}. {step}")))?;
    }
    Ok(Answer { stdout: screen, notes: Vec::new(), exit: Exit::Met })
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
