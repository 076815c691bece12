//! Runs GitHub's composite actions, and the jobs of its workflows.

use std::fs;

use serde_json::Value;

use super::expression::Scope;
use super::{Job, Runner, Used, Values, inputs, members, parse, text, values};

/// The folder of this project's actions.
const ACTIONS: &str = "deploy/github";

/// The values of `github` that scripts also get as variables.
const EXPORTED: [&str; 7] = ["event_name", "ref", "ref_name", "ref_type", "repository", "server_url", "sha"];

/// The files through which a step talks to the runner.
const FILES: [&str; 4] = ["GITHUB_OUTPUT", "GITHUB_ENV", "GITHUB_PATH", "GITHUB_STEP_SUMMARY"];

/// A job that has begun.
struct Running<'r> {
    runner: &'r Runner<'r>,
    job: Job,
    variables: Values,
}

impl Runner<'_> {
    /// Runs a job whose only step uses the action in this folder, such as `deploy/github`.
    pub fn action(&self, folder: &str, with: &[(&str, &str)]) -> Job {
        let mut running = Running::new(self);
        let outputs = running.action(folder, &values(with), &Values::new());
        Job { outputs, ..running.job }
    }

    /// Returns a workflow as it is written.
    pub fn parsed_workflow(&self, file: &str) -> Value {
        parse(&self.read(file))
    }

    /// Runs one job of a workflow. The test runs the jobs that it needs, and passes their outputs as [context](Self::context).
    pub fn workflow(&self, file: &str, name: &str) -> Job {
        let workflow = self.parsed_workflow(file);
        let job = workflow["jobs"].get(name).unwrap_or_else(|| panic!("{file} has no job `{name}`"));
        let mut running = Running::new(self);
        let mut scope = running.scope();
        for map in [&workflow["env"], &job["env"]] {
            let variables = expanded(map, &scope);
            scope.add("env", &variables);
            running.variables.extend(variables);
        }
        running.steps(&job["steps"], &mut scope, &Values::new());
        Job { outputs: expanded(&job["outputs"], &scope), ..running.job }
    }
}

impl<'r> Running<'r> {
    fn new(runner: &'r Runner<'r>) -> Self {
        let mut running = Self { runner, job: runner.begin(), variables: values(&[("CI", "true"), ("GITHUB_ACTIONS", "true")]) };
        let exported = EXPORTED.map(|name| format!("github.{name}"));
        let is_exported = |name: &String| exported.contains(name) || name == "github.workspace" || name.starts_with("runner.");
        for (name, value) in running.scope().values.into_iter().filter(|(name, _)| is_exported(name)) {
            running.variables.insert(name.replace('.', "_").to_uppercase(), value);
        }
        running
    }

    fn scope(&self) -> Scope {
        let (temporary, workspace) = (self.runner.temporary().display().to_string(), self.runner.workspace.display().to_string());
        let mut values = values(&[("runner.os", "Linux"), ("runner.temp", &temporary), ("github.workspace", &workspace)]);
        values.extend(self.runner.context.clone());
        Scope { values, has_failed: false }
    }

    fn action(&mut self, folder: &str, with: &Values, inherited: &Values) -> Values {
        let action = parse(&self.runner.read(&format!("{folder}/action.yml")));
        let mut scope = self.scope();
        let inputs = inputs(&action["inputs"], with, |default| scope.expand(default));
        scope.add("inputs", &inputs);
        let mut variables = inherited.clone();
        variables.insert("GITHUB_ACTION_PATH".to_owned(), self.runner.project.join(folder).display().to_string());
        self.steps(&action["runs"]["steps"], &mut scope, &variables);
        members(&action["outputs"]).map(|(name, output)| (name.clone(), scope.expand(&text(&output["value"])))).collect()
    }

    fn steps(&mut self, steps: &Value, scope: &mut Scope, inherited: &Values) {
        for step in steps.as_array().expect("steps") {
            scope.has_failed = self.job.code != 0;
            if !scope.allows(step["if"].as_str()) {
                continue;
            }
            let mut variables = inherited.clone();
            variables.extend(expanded(&step["env"], scope));
            let outputs = match step["uses"].as_str() {
                Some(uses) => self.uses(uses, expanded(&step["with"], scope), &variables),
                None => self.run(step, scope, variables),
            };
            if let Some(id) = step["id"].as_str() {
                scope.add(&format!("steps.{id}.outputs"), &outputs);
            }
        }
    }

    fn uses(&mut self, uses: &str, with: Values, variables: &Values) -> Values {
        let action = uses.split_once('@').map_or(uses, |(action, _)| action);
        if let Some(start) = action.find(ACTIONS) {
            return self.action(&action[start..], &with, variables);
        }
        let other = Used { action: action.to_owned(), with };
        let outputs = (self.runner.stand_in)(&other);
        self.job.used.push(other);
        outputs
    }

    fn run(&mut self, step: &Value, scope: &Scope, own: Values) -> Values {
        let mut variables = self.variables.clone();
        variables.extend(own);
        let paths = FILES.map(|name| {
            let path = self.runner.temporary.path().join(name);
            fs::write(&path, "").expect("written");
            variables.insert(name.to_owned(), path.display().to_string());
            path
        });
        let [lines, folder] = ["run", "working-directory"].map(|key| scope.expand(&text(&step[key])));
        self.runner.shell(&mut self.job, &lines, &folder, &variables);
        let [outputs, exported, path, summary] = paths.map(|path| fs::read_to_string(path).expect("readable"));
        self.variables.extend(assignments(&exported));
        self.job.path.splice(..0, path.lines().rev().map(str::to_owned));
        self.job.summary += &summary;
        assignments(&outputs)
    }
}

fn expanded(map: &Value, scope: &Scope) -> Values {
    members(map).map(|(name, value)| (name.clone(), scope.expand(&text(value)))).collect()
}

fn assignments(lines: &str) -> Values {
    values(&lines.lines().map(|line| line.split_once('=').expect("NAME=VALUE")).collect::<Vec<_>>())
}
