//! Runs the jobs of GitLab's templates.

use super::{Job, Runner, Values, inputs, members, parse, text, values};

impl Runner<'_> {
    /// Includes a template with these inputs, and runs its job of this name. All lines of a job share one shell.
    pub fn gitlab(&self, path: &str, name: &str, given: &[(&str, &str)]) -> Job {
        let template = self.read(path);
        let (header, jobs) = template.split_once("\n---\n").expect("a header");
        let inputs = inputs(&parse(header)["spec"]["inputs"], &values(given), str::to_owned);
        let fill = |text: String| inputs.iter().fold(text, |text, (name, value)| text.replace(&format!("$[[ inputs.{name} ]]"), value));
        let jobs = parse(jobs);
        let described = jobs.get(name).unwrap_or_else(|| panic!("{path} has no job `{name}`"));
        let mut variables: Values = members(&described["variables"]).map(|(name, value)| (name.clone(), fill(text(value)))).collect();
        variables.insert("CI_PROJECT_DIR".to_owned(), self.workspace.display().to_string());
        let lines = ["before_script", "script"].into_iter().filter_map(|key| described[key].as_array()).flatten();
        let mut job = self.begin();
        self.shell(&mut job, &fill(lines.map(text).collect::<Vec<_>>().join("\n")), "", &variables);
        job
    }
}
