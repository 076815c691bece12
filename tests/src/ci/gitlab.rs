//! Runs the jobs of GitLab's templates.

use serde_json::Value;

use super::{Job, Runner, Values, inputs, members, parse, text, values};

impl Runner<'_> {
    /// Includes a template with these inputs, and runs its job of this name. All lines of a job share one shell.
    pub fn gitlab(&self, path: &str, name: &str, given: &[(&str, &str)]) -> Job {
        let described = self.included(path, name, given);
        let mut variables: Values = members(&described["variables"]).map(|(name, value)| (name.clone(), text(value))).collect();
        variables.insert("CI_PROJECT_DIR".to_owned(), self.workspace.display().to_string());
        let lines = ["before_script", "script"].into_iter().filter_map(|key| described[key].as_array()).flatten();
        let mut job = self.begin();
        self.shell(&mut job, &lines.map(text).collect::<Vec<_>>().join("\n"), "", &variables);
        job
    }

    /// Returns the job's stage in the pipeline that the runner's variables describe, or `None` if GitLab leaves the job out of it.
    pub fn gitlab_stage(&self, path: &str, name: &str, given: &[(&str, &str)]) -> Option<String> {
        let described = self.included(path, name, given);
        let is_included = match described["rules"].as_array() {
            Some(rules) => rules.iter().find(|rule| self.holds(&text(&rule["if"]))).is_some_and(|rule| rule["when"] != "never"),
            None => !self.holds("$CI_PIPELINE_SOURCE == \"merge_request_event\""),
        };
        is_included.then(|| described["stage"].as_str().unwrap_or("test").to_owned())
    }

    /// Returns a template's job, with the inputs filled in.
    pub fn included(&self, path: &str, name: &str, given: &[(&str, &str)]) -> Value {
        let template = self.read(path);
        let (header, jobs) = template.split_once("\n---\n").expect("a header");
        let inputs = inputs(&parse(header)["spec"]["inputs"], &values(given), str::to_owned);
        let mut described = parse(jobs).get(name).unwrap_or_else(|| panic!("{path} has no job `{name}`")).clone();
        fill(&mut described, &inputs);
        described
    }

    /// Evaluates `$NAME`, `$NAME == "TEXT"` and `$NAME == $OTHER`, joined by `&&`. Any other condition panics, so that it is not misread.
    fn holds(&self, condition: &str) -> bool {
        if let Some((left, right)) = condition.split_once(" && ") {
            return self.holds(left) && self.holds(right);
        }
        let variable = |word: &str| self.variables.get(word.strip_prefix('$').expect("a variable")).map_or("", String::as_str);
        match condition.split(' ').collect::<Vec<_>>().as_slice() {
            [name] => !variable(name).is_empty(),
            [name, "==", other] if other.starts_with('$') => variable(name) == variable(other),
            [name, "==", quoted] => format!("\"{}\"", variable(name)) == *quoted,
            _ => panic!("the runner cannot evaluate `{condition}`"),
        }
    }
}

fn fill(value: &mut Value, inputs: &Values) {
    match value {
        Value::String(text) => {
            for (name, input) in inputs {
                *text = text.replace(&format!("$[[ inputs.{name} ]]"), input);
            }
        }
        Value::Array(items) => {
            for item in items {
                fill(item, inputs);
            }
        }
        Value::Object(map) => {
            for member in map.values_mut() {
                fill(member, inputs);
            }
        }
        _ => {}
    }
}
