//! Walks through the jobs and steps of a workflow or manifest.

use std::collections::{BTreeMap, BTreeSet};

use super::yaml::{Document, Member, Node};
use super::{Definition, Runs, Use, UseTarget, version_in_comment};
use crate::{Fault, without_secrets};

/// The keys below which `uses` is only the name of an input, a variable or the like.
const DATA_KEYS: [&str; 8] = ["with", "env", "secrets", "strategy", "inputs", "outputs", "on", "services"];

/// The most characters of a value that a fault quotes.
const QUOTED_CHARS_MAX: usize = 120;

/// Collects what a document uses. Keys are identified by their offset, so a step that aliases repeat is read once.
pub(super) struct Reader<'d> {
    document: &'d Document,
    /// The `uses` keys that belong to a step or job.
    seen: BTreeSet<usize>,
    uses: BTreeMap<usize, (Member<'d>, UseTarget)>,
    scripts: BTreeMap<usize, &'d str>,
    runs: Option<Runs>,
    faults: BTreeSet<(usize, String)>,
}

impl<'d> Reader<'d> {
    pub(super) fn new(document: &'d Document) -> Self {
        Self { document, seen: BTreeSet::new(), uses: BTreeMap::new(), scripts: BTreeMap::new(), runs: None, faults: BTreeSet::new() }
    }

    pub(super) fn workflow(mut self) -> Definition {
        for root in self.roots() {
            for jobs in self.get(root, "jobs") {
                if self.expect_mapping(jobs.value, "`jobs`") {
                    for job in jobs.value.members() {
                        self.job(job.value);
                    }
                }
            }
        }
        self.finish()
    }

    pub(super) fn manifest(mut self) -> Definition {
        for root in self.roots() {
            for runs in self.get(root, "runs") {
                if self.expect_mapping(runs.value, "`runs`") {
                    self.steps_of(runs.value, "steps");
                    self.runs = self.runs_in(runs.value).map_err(|reason| self.fault(runs.key.line, reason)).ok();
                }
            }
        }
        if self.runs.is_none() && self.faults.is_empty() {
            self.fault(1, "the manifest has no `runs`, so it does not say what the action runs");
        }
        self.finish()
    }

    fn finish(mut self) -> Definition {
        for root in &self.document.roots {
            self.report_misplaced(root);
        }
        // If a line has several references, its comment belongs to the last one.
        let mut taken = BTreeSet::new();
        let mut uses = Vec::new();
        for (Member { key, value }, target) in self.uses.into_values().rev() {
            // The comment of a block scalar follows the key, and that of an alias may follow its anchor.
            let beside = [value.end, key.end].into_iter().filter_map(|end| self.document.comment_after(end));
            let at_anchor = value.anchored().and_then(|anchored| self.document.comment_after(anchored.end));
            let mut comments = beside.filter(|(start, _)| taken.insert(*start)).chain(at_anchor);
            let comment = comments.find_map(|(_, text)| version_in_comment(text)).map(str::to_owned);
            uses.push(Use { line: key.line, target, written: value.text().unwrap_or_default().to_owned(), comment });
        }
        uses.reverse();
        Definition {
            uses,
            scripts: self.scripts.into_values().map(str::to_owned).collect(),
            runs: self.runs,
            faults: self.faults.into_iter().map(|(line, reason)| Fault { line, reason }).collect(),
        }
    }

    /// Returns the top mapping of each YAML document that is not empty.
    fn roots(&mut self) -> Vec<&'d Node> {
        let mut roots: Vec<&Node> = self.document.roots.iter().map(AsRef::as_ref).filter(|root: &&Node| !root.is_null()).collect();
        if let Some(second) = roots.get(1) {
            self.fault(second.line, "a second YAML document begins here, but GitHub accepts only one in a file");
        }
        roots.retain(|root| self.expect_mapping(root, "the file"));
        roots
    }

    fn job(&mut self, job: &'d Node) {
        if self.expect_mapping(job, "a job") {
            self.uses_of(job, UseTarget::of_job);
            self.steps_of(job, "steps");
        }
    }

    fn steps_of(&mut self, parent: &'d Node, name: &str) {
        for Member { key, value } in self.get(parent, name) {
            match value.elements() {
                Some(steps) => {
                    for step in steps {
                        self.step(step);
                    }
                }
                None if value.is_null() => {}
                None => self.fault(key.line, &format!("`{name}` is not a list, so the actions that it uses cannot be read")),
            }
        }
    }

    fn step(&mut self, step: &'d Node) {
        if !self.expect_mapping(step, "a step") {
            return;
        }
        self.uses_of(step, UseTarget::of_step);
        self.steps_of(step, "parallel");
        for script in ["run", "shell", "working-directory"].into_iter().flat_map(|name| step.get(name)) {
            self.scripts.extend(script.value.text().map(|text| (script.key.end, text)));
        }
    }

    fn uses_of(&mut self, parent: &'d Node, parse: fn(&str) -> Result<UseTarget, String>) {
        // This includes a merged key that the mapping overrides.
        self.seen.extend(parent.members().into_iter().filter(|member| member.is("uses")).map(|member| member.key.end));
        for member in self.get(parent, "uses") {
            let Some(text) = member.value.text().filter(|_| !member.value.is_null()) else {
                self.fault(member.key.line, "the value of `uses` is empty or is not a string");
                continue;
            };
            match parse(text) {
                Ok(target) => _ = self.uses.insert(member.key.end, (member, target)),
                Err(reason) => {
                    let text = without_secrets(text);
                    self.fault(member.key.line, &format!("`uses: {text:.QUOTED_CHARS_MAX$}` cannot be checked, because {reason}"));
                }
            }
        }
    }

    fn runs_in(&mut self, runs: &'d Node) -> Result<Runs, &'static str> {
        let using = self.text(runs, "using").map(|using| using.to_ascii_lowercase());
        match using {
            Some(using) if using.starts_with("node") => {
                let main = self.text(runs, "main").ok_or("`runs` has no `main`, so it does not say which file the action runs")?;
                Ok(Runs::Node { using, main, pre: self.text(runs, "pre"), post: self.text(runs, "post") })
            }
            Some(using) if using == "composite" => Ok(Runs::Composite),
            Some(using) if using == "docker" => self.text(runs, "image").map(Runs::Image).ok_or("`runs` has no `image`"),
            Some(_) => Err("`runs.using` is not `composite`, `docker` or a version of Node.js"),
            None => self.text(runs, "plugin").map(Runs::Plugin).ok_or("`runs` has no `using`"),
        }
    }

    fn text(&mut self, parent: &'d Node, name: &str) -> Option<String> {
        let member = self.get(parent, name).pop().filter(|member| !member.value.is_null())?;
        let text = member.value.text().filter(|text| !text.contains("${{"));
        if text.is_none() {
            self.fault(member.key.line, &format!("the value of `{name}` is an expression or is not a string"));
        }
        text.map(str::to_owned)
    }

    /// Returns the members with this key. A duplicate is a fault, but it is returned too, because parsers differ in which one they keep.
    fn get(&mut self, parent: &'d Node, name: &str) -> Vec<Member<'d>> {
        let members = parent.get(name);
        if let Some(second) = members.get(1) {
            self.fault(second.key.line, &format!("`{name}` occurs more than once in one mapping"));
        }
        members
    }

    /// Returns whether a node is a mapping. It is a fault if the node is something else, or if one of its keys could turn into `uses`.
    fn expect_mapping(&mut self, node: &Node, subject: &str) -> bool {
        if !node.is_mapping() && !node.is_null() {
            self.fault(node.line, &format!("{subject} is not a mapping, so the actions that it uses cannot be read"));
        }
        for Member { key, .. } in node.members() {
            if key.text().is_none_or(|key| key.contains("${{")) {
                self.fault(key.line, "a key is an expression or is not a string, so it could stand for `uses`");
            }
        }
        node.is_mapping()
    }

    /// Reports each `uses` that is neither data nor part of a step or job. Wrong indentation causes this, and so would new syntax.
    fn report_misplaced(&mut self, node: &Node) {
        for element in node.elements().unwrap_or_default() {
            self.report_misplaced(element);
        }
        for member in node.own_members().filter(|member| !DATA_KEYS.iter().any(|name| member.is(name))) {
            if member.is("uses") && member.value.text().is_some() && !self.seen.contains(&member.key.end) {
                self.fault(member.key.line, "`uses` is not part of a step or job: check its indentation");
            }
            self.report_misplaced(member.value);
        }
    }

    fn fault(&mut self, line: usize, reason: &str) {
        self.faults.insert((line, reason.to_owned()));
    }
}
