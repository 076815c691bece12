//! Verifies rows of the coordinator's index: the signature of the result, the signatures or digests of its evidence, and whether the
//! criteria match.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::rc::Rc;

use quorate_normalize::Comparison;
use quorate_proto::account::Report;
use quorate_proto::dsse::Envelope;
use quorate_proto::provenance::{BLOB_BYTES_MAX, Provenance};
use quorate_proto::result::Outcome;
use quorate_proto::statement::Statement;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Digest};
use quorate_verify::assess::Assessment;
use quorate_verify::session::Session;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::builds::Checked;
use super::list::{AffectedResult, List, RowFault};
use crate::input::criteria::{Criteria, Criterion, Match, Record, describe};

/// The reason for refusing results of operators that the policy does not list.
pub(super) const NOT_COUNTED: &str = "result does not count";

/// Verifies rows for one question.
pub(crate) struct Prover<'a> {
    session: &'a Session,
    criteria: &'a Criteria,
    /// The files that the coordinator calls affected. Empty if builds are not followed.
    suspects: HashSet<Digest>,
    /// Most results name the same few inventories.
    inventories: RefCell<HashMap<Digest, Option<Rc<Value>>>>,
}

/// The evidence beside a result.
#[derive(Default)]
struct Beside {
    provenance: Option<Provenance>,
    inventory: Option<Rc<Value>>,
    report: Option<Comparison>,
    changes: Option<Report>,
}

impl<'a> Prover<'a> {
    pub(super) fn new(session: &'a Session, criteria: &'a Criteria, suspects: HashSet<Digest>) -> Self {
        Self { session, criteria, suspects, inventories: RefCell::default() }
    }

    /// Verifies further results for a question that is answered. A build may use the `cleared` files.
    pub(crate) fn of(session: &'a Session, list: &'a List, cleared: &BTreeSet<Digest>) -> Self {
        let affected = list.artifacts.iter().filter(|affected| list.follows_builds && !cleared.contains(&affected.artifact.digest));
        Self::new(session, &list.criteria, affected.map(|affected| affected.artifact.digest).collect())
    }

    /// Verifies all rows about one artifact.
    pub(super) async fn check(&self, artifact: &ArtifactId, results: &[Digest]) -> Vec<Result<Checked, RowFault>> {
        // If the evidence about one artifact cannot be fetched, the others are still checked.
        let Ok(assessment) = self.session.assess(self.session.renamed(artifact).await).await else {
            return results.iter().map(|_| Err(RowFault::Unchecked)).collect();
        };
        let mut checked = Vec::with_capacity(results.len());
        for result in results {
            checked.push(self.check_row(artifact, *result, &assessment).await);
        }
        checked
    }

    /// Whether any result about an artifact matches.
    pub(super) async fn finds_any(&self, artifact: &ArtifactId) -> anyhow::Result<bool> {
        for statement in self.session.assess(artifact.clone()).await?.evidence.statements() {
            if self.fetch(statement).await.is_ok_and(|beside| matches(self.criteria, statement, &beside).is_ok()) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn check_row(&self, artifact: &ArtifactId, result: Digest, assessment: &Assessment) -> Result<Checked, RowFault> {
        let evidence = &assessment.evidence;
        let Some(statement) = evidence.statement(&result).filter(|statement| statement.artifact() == artifact) else {
            // A result that was provided but does not count settles the row. One that was not provided leaves it open.
            let given = evidence.was_given(&result);
            return Err(if given { RowFault::Refused(NOT_COUNTED.to_owned()) } else { RowFault::Unchecked });
        };
        let checked = |matches, used, otherwise| Checked {
            artifact: assessment.verdict.artifact.clone(),
            state: assessment.verdict.state,
            disposition: assessment.disposition,
            result: AffectedResult::of(self.session, statement, matches),
            used,
            otherwise,
        };
        // The signed result alone often answers the question, which saves the downloads.
        if let Ok(matches) = self.criteria.check(Beside::default().record(statement)) {
            return Ok(checked(matches, Vec::new(), RowFault::Unchecked));
        }
        let beside = self.fetch(statement).await?;
        let used = beside.used(&self.suspects);
        Ok(match matches(self.criteria, statement, &beside) {
            Ok(matches) => checked(matches, used, RowFault::Unchecked),
            Err(otherwise) => checked(BTreeSet::new(), used, otherwise),
        })
    }

    /// Whether the evidence shows that a build had nothing to do with the question. Without provenance nobody knows what it used.
    pub(crate) async fn clears(&self, statement: &VerifiedStatement) -> bool {
        if !self.criteria.are_about_files() {
            return self.criteria.check(Beside::default().record(statement)).is_err();
        }
        let Ok(beside) = self.fetch(statement).await else { return false };
        let is_other = matches!(matches(&self.criteria.of_builds(), statement, &beside), Err(RowFault::Refused(_)));
        is_other && beside.names_all() && beside.used(&self.suspects).is_empty()
    }

    /// Fetches the evidence that a result names, as far as the criteria need it.
    async fn fetch(&self, statement: &VerifiedStatement) -> Result<Beside, RowFault> {
        let provenance = self.provenance(statement).await?;
        let inventory = if self.criteria.asks_for_inventory() { self.inventory(statement).await } else { None };
        let report = match report_of(statement).filter(|_| self.criteria.asks_for_report()) {
            Some(report) => self.json(&report).await,
            None => None,
        };
        let changes = match changes_of(statement).filter(|_| self.criteria.asks_for_report()) {
            Some(report) => self.json(&report).await,
            None => None,
        };
        Ok(Beside { provenance, inventory, report, changes })
    }

    /// Fetches the provenance that a result names. `None` if it names none.
    async fn provenance(&self, statement: &VerifiedStatement) -> Result<Option<Provenance>, RowFault> {
        let Some(digest) = statement.result().provenance else { return Ok(None) };
        let bytes = self.session.server.blob(&digest).await.ok().flatten().ok_or(RowFault::Unchecked)?;
        read_provenance(&bytes, statement).map(Some).map_err(RowFault::Refused)
    }

    /// Fetches the inventory of the build environment.
    async fn inventory(&self, statement: &VerifiedStatement) -> Option<Rc<Value>> {
        let digest = statement.result().environment.digest;
        let known = self.inventories.borrow().get(&digest).cloned();
        if let Some(known) = known {
            return known;
        }
        let inventory = self.json(&digest).await.map(Rc::new);
        self.inventories.borrow_mut().insert(digest, inventory.clone());
        inventory
    }

    async fn json<T: DeserializeOwned>(&self, digest: &Digest) -> Option<T> {
        let bytes = self.session.server.blob(digest).await.ok().flatten()?;
        serde_json::from_slice(&bytes).ok()
    }
}

/// Matches the criteria against all evidence.
fn matches(criteria: &Criteria, statement: &VerifiedStatement, beside: &Beside) -> Result<BTreeSet<Match>, RowFault> {
    criteria.check(beside.record(statement)).map_err(|criterion| match criterion {
        // The missing file may contain what was asked for.
        Criterion::Tool if beside.inventory.is_none() => RowFault::Unchecked,
        Criterion::Difference if beside.report.is_none() && report_of(statement).is_some() => RowFault::Unchecked,
        Criterion::Difference if beside.changes.is_none() && changes_of(statement).is_some() => RowFault::Unchecked,
        criterion => RowFault::Refused(criterion.refusal()),
    })
}

/// Verifies provenance: it must be signed by the node that signed the result, and be about the rebuilt file.
pub(crate) fn read_provenance(bytes: &[u8], statement: &VerifiedStatement) -> Result<Provenance, String> {
    let bad = |what: &str| format!("provenance: {what}");
    let envelope = Envelope::parse(bytes, BLOB_BYTES_MAX).map_err(|_| bad("malformed envelope"))?;
    envelope.verify(&statement.node()).map_err(|_| bad("not signed by the node"))?;
    let provenance = Statement::<Provenance>::parse(envelope.payload()).map_err(|_| bad("malformed statement"))?;
    let about = |digest: Digest| provenance.subject.iter().any(|subject| subject.digest.sha256 == digest);
    // A failed build has no file that its provenance could be about.
    match statement.result().outcome.rebuilt() {
        Some(rebuilt) if !about(rebuilt.digest) => Err(bad("about another file")),
        _ => Ok(provenance.predicate),
    }
}

/// The report of differences that a result names.
pub(crate) fn report_of(statement: &VerifiedStatement) -> Option<Digest> {
    match &statement.result().outcome {
        Outcome::Different { differences, .. } => differences.report,
        _ => None,
    }
}

/// The report of a result's account.
pub(crate) fn changes_of(statement: &VerifiedStatement) -> Option<Digest> {
    statement.result().account.as_ref()?.report
}

impl Beside {
    fn record<'r>(&'r self, statement: &'r VerifiedStatement) -> Record<'r> {
        let Self { provenance, inventory, report, changes } = self;
        Record {
            statement,
            provenance: provenance.as_ref(),
            inventory: inventory.as_deref(),
            report: report.as_ref(),
            changes: changes.as_ref(),
        }
    }

    /// Whether there is a provenance, and it names everything that the build used.
    fn names_all(&self) -> bool {
        self.provenance.as_ref().is_some_and(|provenance| provenance.build_definition.names_all())
    }

    /// The suspected files that the build used.
    fn used(&self, suspects: &HashSet<Digest>) -> Vec<(Digest, String)> {
        let dependencies = self.provenance.iter().flat_map(|provenance| &provenance.build_definition.resolved_dependencies);
        let files = dependencies.filter_map(|dependency| Some((dependency.digest.as_ref()?.sha256, dependency)));
        files.filter(|(file, _)| suspects.contains(file)).map(|(file, dependency)| (file, describe(dependency))).collect()
    }
}

impl AffectedResult {
    fn of(session: &Session, statement: &VerifiedStatement, matches: BTreeSet<Match>) -> Self {
        let result = statement.result();
        Self {
            operator: statement.operator(),
            name: session.trust.policy.name_of(&statement.operator()),
            node: statement.node(),
            finished_at: result.finished_at,
            result: statement.digest(),
            class: result.outcome.class(),
            provenance: result.provenance,
            matches,
            source_package: statement.result().source.as_ref().and_then(|source| source.uri.parse().ok()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_shortened_provenance_does_not_name_everything() {
        let beside = |parameters: Value| {
            let provenance = json!({
                "buildDefinition": { "buildType": "t", "externalParameters": {}, "internalParameters": parameters, "resolvedDependencies": [] },
                "runDetails": {
                    "builder": { "id": "b", "version": {} },
                    "metadata": { "startedOn": "2026-01-15T00:00:00Z", "finishedOn": "2026-01-15T00:00:00Z" },
                },
            });
            Beside { provenance: Some(serde_json::from_value(provenance).expect("a provenance")), ..Beside::default() }
        };
        let shortened = |listed: usize| json!({ "shortened": { "dependenciesListed": listed, "dependenciesFound": 8 } });
        assert!(beside(json!({})).names_all() && beside(shortened(8)).names_all());
        assert!(!beside(shortened(4)).names_all() && !Beside::default().names_all());
    }
}
