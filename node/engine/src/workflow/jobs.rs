//! Turns one workflow file into jobs. Follows the repository's own composite actions and reusable workflows.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::scope::{Scope, inside, is_name};
use super::{Command, Files, Job, Step, Tool, Work, shell};

/// Most jobs, steps and commands of one workflow together. A file that it uses counts as [`FILE_COST`] of them.
const ITEMS_MAX: usize = 2048;
const FILE_COST: usize = 32;

/// Actions that set up a tool: the action's name without its owner, and the input with the version.
const SETUPS: [(&str, &str, Tool); 10] = [
    ("setup-node", "node-version", Tool::Node),
    ("setup-vp", "node-version", Tool::Node),
    ("action-setup", "version", Tool::Pnpm),
    ("setup-python", "python-version", Tool::Python),
    ("setup-pdm", "python-version", Tool::Python),
    ("setup-uv", "python-version", Tool::Python),
    ("setup-uv", "version", Tool::Uv),
    ("setup-go", "go-version", Tool::Go),
    ("rust-toolchain", "toolchain", Tool::Rust),
    ("setup-rust-toolchain", "toolchain", Tool::Rust),
];

/// A job with the ids of the jobs that it needs.
pub(super) struct Linked {
    pub job: Job,
    pub needs: Vec<String>,
}

struct Reader<'a> {
    files: Files<'a>,
    items_left: usize,
}

/// Reads the jobs of a workflow. A job of a reusable workflow has the id `CALLER/JOB`.
pub(super) fn read(path: &Path, files: Files<'_>) -> Vec<Linked> {
    Reader { files, items_left: ITEMS_MAX }.workflow(path, &Value::Null, &Scope::default()).unwrap_or_default()
}

/// Parses a workflow or an action. `None` if the text is invalid or past a limit.
pub(super) fn parse(text: &str) -> Option<Value> {
    let budget = serde_saphyr::budget! { max_events: 100_000, max_nodes: 50_000, max_total_scalar_bytes: 1 << 20, max_aliases: 256 };
    // GitHub reads `no` and `on` as text.
    let options = serde_saphyr::options! { budget: budget, strict_booleans: true };
    serde_saphyr::from_str_with_options(text, options).ok()
}

/// Each method returns `None` once the workflow is past [`ITEMS_MAX`]. That also ends files that use each other.
impl Reader<'_> {
    fn spend(&mut self, items: usize) -> Option<()> {
        self.items_left = self.items_left.checked_sub(items)?;
        Some(())
    }

    /// A missing or invalid file is `null`.
    fn document(&mut self, path: &Path) -> Option<Value> {
        self.spend(FILE_COST)?;
        Some((self.files)(path).and_then(|text| parse(&text)).unwrap_or_default())
    }

    fn workflow(&mut self, path: &Path, with: &Value, outer: &Scope) -> Option<Vec<Linked>> {
        let workflow = self.document(path)?;
        let scope = defaults(Scope::default(), &workflow["on"]["workflow_call"]).with("inputs", with, outer).with_env(&workflow);
        let mut all = Vec::new();
        for (name, text) in workflow["jobs"].as_object().into_iter().flatten() {
            self.spend(1 + name.len() / 64)?;
            let list = text["needs"].as_array().map_or(std::slice::from_ref(&text["needs"]), Vec::as_slice);
            let mut needs: Vec<String> = list.iter().filter_map(|need| Some(need.as_str()?.to_owned())).collect();
            let mut scope = matrix(scope.clone(), &text["strategy"]["matrix"]).with_env(text);
            let mut job = Job { name: name.clone(), ..Job::default() };
            if let Some(called) = local(&text["uses"]) {
                let before = needs.clone();
                for mut inner in self.workflow(&called, &text["with"], &scope)? {
                    self.spend(1 + name.len() / 64 + before.len() + inner.needs.len())?;
                    inner.job.name = format!("{name}/{}", inner.job.name);
                    inner.needs = inner.needs.iter().map(|need| format!("{name}/{need}")).chain(before.iter().cloned()).collect();
                    needs.push(inner.job.name.clone());
                    all.push(inner);
                }
            } else if text["uses"].is_string() {
                self.steps(&steps_of_call(text), &[], &mut scope, &mut job)?;
            }
            self.steps(&text["steps"], &[&text["defaults"]["run"], &workflow["defaults"]["run"]], &mut scope, &mut job)?;
            all.push(Linked { job, needs });
        }
        Some(all)
    }

    fn steps(&mut self, steps: &Value, defaults_of_run: &[&Value], scope: &mut Scope, job: &mut Job) -> Option<()> {
        for text in steps.as_array().into_iter().flatten() {
            self.spend(1)?;
            let own = scope.with_env(text);
            let work = if let Some(folder) = local(&text["uses"]) {
                let named = ["action.yml", "action.yaml"].map(|name| folder.join(name));
                let action = self.document(&named[usize::from((self.files)(&named[0]).is_none())])?;
                let mut inner = defaults(own.clone(), &action).with("inputs", &text["with"], &own);
                self.steps(&action["runs"]["steps"], &[], &mut inner, job)?;
                continue;
            } else if let Some(uses) = own.known(&text["uses"]) {
                self.action(&uses, &Scope::default().with("with", &text["with"], &own), job)
            } else {
                let setting = |key: &str| [text].iter().chain(defaults_of_run).find_map(|owner| own.fill(&owner[key]));
                let folder = setting("working-directory").and_then(|folder| inside(Path::new(""), &folder)).unwrap_or_default();
                let script = own.fill(&text["run"]);
                let commands = self.commands(script.as_deref().unwrap_or_default(), folder.clone(), own.clone(), scope)?;
                job.tools.extend(commands.iter().flat_map(installed));
                Work::Run { script: script.filter(|script| !script.contains("${{")), shell: setting("shell"), folder, commands }
            };
            job.steps.push(Step { condition: own.fill(&text["if"]), variables: own.variables(), options: own.options(), work });
        }
        Some(())
    }

    fn action(&self, uses: &str, with: &Scope, job: &mut Job) -> Work {
        let (action, reference) = uses.split_once('@').unwrap_or((uses, ""));
        let (action, inputs) = (action.to_ascii_lowercase(), with.context("with"));
        for (_, input, tool) in SETUPS.iter().filter(|(name, ..)| action.split('/').nth(1) == Some(name)) {
            let in_file = || version_in(&self.file(Path::new(""), inputs.get(&format!("{input}-file"))?)?, *tool);
            let in_reference = || (*tool == Tool::Rust && reference.starts_with("1.")).then(|| reference.to_owned());
            let version = inputs.get(*input).cloned().or_else(in_file).or_else(in_reference);
            job.tools.extend(version.map(|version| (*tool, version.trim().trim_start_matches('v').to_owned())));
        }
        Work::Uses { action, reference: reference.to_owned(), inputs }
    }

    /// The commands of a script. `later` gets the variables that the script sets for later steps.
    fn commands(&mut self, script: &str, mut folder: PathBuf, mut scope: Scope, later: &mut Scope) -> Option<Vec<Command>> {
        let mut commands = Vec::new();
        for simple in shell::split(script) {
            self.spend(1)?;
            let skipped = usize::from(simple.words.first().is_some_and(|word| word == "export" || word == "env"));
            let assigned: Vec<_> = simple.words[skipped..].iter().map_while(|word| assignment(word)).collect();
            let words = &simple.words[skipped + assigned.len()..];
            let mut own = scope.clone();
            for (name, value) in assigned {
                own.set("env", name, literal(value));
            }
            match words {
                [] if skipped == 1 => scope = own,
                [] => {}
                [cd, to] if cd == "cd" || cd == "pushd" => folder = inside(&folder, to).unwrap_or(folder),
                [echo, set, .., target] if echo == "echo" && target.contains("GITHUB_ENV") => {
                    let Some((name, value)) = assignment(set) else { continue };
                    let read = || self.file(&folder, value.strip_prefix("$(cat ")?.strip_suffix(')')?);
                    later.set("env", name, literal(value).or_else(|| Some(read()?.trim().to_owned())));
                }
                _ => {
                    let text = script[simple.span.clone()].to_owned();
                    commands.push(Command { text, words: words.to_vec(), folder: folder.clone(), variables: own.variables() });
                }
            }
        }
        Some(commands)
    }

    fn file(&self, folder: &Path, path: &str) -> Option<String> {
        (self.files)(&inside(folder, path)?)
    }
}

/// Returns steps that stand for a job that calls another repository's workflow: the commands among its inputs, and then the call.
///
/// That workflow is not read, because it is no part of the commit.
fn steps_of_call(job: &Value) -> Value {
    let is_command = |name: &str| name.split(['-', '_']).any(|part| ["cmd", "command", "commands", "script"].contains(&part));
    let commands = job["with"].as_object().into_iter().flatten().filter(|(name, value)| is_command(name) && value.is_string());
    commands.map(|(_, command)| json!({ "run": command })).chain([json!({ "uses": job["uses"] })]).collect()
}

/// The path in a `uses` that names the repository itself.
fn local(uses: &Value) -> Option<PathBuf> {
    inside(Path::new(""), uses.as_str()?.strip_prefix("./")?)
}

fn assignment(word: &str) -> Option<(&str, &str)> {
    word.split_once('=').filter(|(name, _)| is_name(name))
}

fn literal(value: &str) -> Option<String> {
    (!value.contains(['$', '`'])).then(|| value.to_owned())
}

/// Adds the default values of the `inputs` of an action or a reusable workflow.
fn defaults(mut scope: Scope, owner: &Value) -> Scope {
    for (name, input) in owner["inputs"].as_object().into_iter().flatten() {
        scope.set("inputs", name, Scope::default().known(&input["default"]));
    }
    scope
}

/// Adds the keys of a matrix that have only one value.
fn matrix(mut scope: Scope, matrix: &Value) -> Scope {
    for (name, values) in matrix.as_object().into_iter().flatten().filter(|_| matrix["include"].is_null()) {
        if let Some([only]) = values.as_array().map(Vec::as_slice) {
            scope.set("matrix", name, scope.known(only));
        }
    }
    scope
}

/// The version in a file such as `.nvmrc`, `.python-version`, `.tool-versions` or `go.mod`. Other manifests give none.
pub(crate) fn version_in(text: &str, tool: Tool) -> Option<String> {
    let names: &[&str] = match tool {
        Tool::Node => &["node", "nodejs"],
        Tool::Python => &["python"],
        Tool::Go => &["go", "golang"],
        _ => &[],
    };
    let lines = || text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let stated = lines().find_map(|line| line.split_once(' ').filter(|(name, _)| names.contains(name)).map(|(_, version)| version.trim()));
    let is_version = |word: &&str| word.len() <= 32 && word.chars().all(|c| c.is_ascii_alphanumeric() || "./*-".contains(c));
    stated.or_else(|| lines().next()).filter(is_version).map(str::to_owned)
}

/// The package managers that a command such as `npm install -g npm@11` or `corepack prepare pnpm@9` installs.
fn installed(command: &Command) -> Vec<(Tool, String)> {
    let is_global = command.words.iter().any(|word| ["-g", "--global", "corepack"].contains(&word.as_str()));
    let tool = |word: &String| {
        let (name, version) = word.split_once('@')?;
        let (_, tool) = [("npm", Tool::Npm), ("pnpm", Tool::Pnpm), ("yarn", Tool::Yarn)].into_iter().find(|(known, _)| *known == name)?;
        Some((tool, literal(version)?))
    };
    command.words.iter().filter(|_| is_global).filter_map(tool).collect()
}
