//! Changes the members or trust roots in a policy's text. Other rules and their comments stay as they are.

use toml::{Table, Value};
use toml_edit::DocumentMut;

use super::threshold::Threshold;
use super::{Policy, PolicyError};
use crate::ballot::Ballot;
use crate::state::State;
use crate::verdict::Verdict;

/// The members that are taken over from another policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Taken {
    /// Its operators.
    Operators,
    /// Its people with their rights too.
    OperatorsAndPeople,
}

/// The reason why a program cannot change a policy.
#[derive(Debug, thiserror::Error)]
pub enum EditError {
    /// The members are an inline array.
    #[error("the policy does not list its members as `[[{0}]]` tables: edit it by hand")]
    Inline(&'static str),
    /// The other rules do not fit the new members.
    #[error("the policy would not be valid: first change the rule that needs these members")]
    Invalid(#[from] PolicyError),
}

impl Policy {
    /// The exact text.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The policy without the operator of this name.
    pub fn without_operator(&self, name: &str) -> Result<Self, EditError> {
        let is_kept = |table: &Value| table.get("name").and_then(Value::as_str) != Some(name);
        self.edited(&retaining(&self.text, "operator", is_kept)?)
    }

    /// The policy with the members of another one. Operators that both have keep their names and attributes. A number as threshold
    /// rises to that of the other policy, and never falls. Earlier results then need the new threshold too: see
    /// [`Self::with_members_and_joins_of`].
    pub fn with_members_of(&self, other: &Self, taken: Taken) -> Result<Self, EditError> {
        let mut text = following(&self.text, &other.text, "operator", |a, b| a.get("key") == b.get("key"))?;
        if taken == Taken::OperatorsAndPeople {
            text = following(&text, &other.text, "person", Value::eq)?;
        }
        if matches!(self.file.threshold, Threshold::Fixed(own) if own < other.threshold()) && self.file.group.is_empty() {
            let mut document = document(&text);
            document["threshold"] = toml_edit::value(i64::try_from(other.threshold()).unwrap_or(i64::MAX));
            text = document.to_string();
        }
        self.edited(&text)
    }

    /// The policy with these Sigstore trust roots as `provenance.roots`.
    pub fn with_trust_roots(&self, roots: &[String]) -> Result<Self, EditError> {
        let mut document = document(&self.text);
        let section = document.entry("provenance").or_insert_with(toml_edit::table);
        section["roots"] = toml_edit::value(roots.iter().collect::<toml_edit::Array>());
        self.edited(&document.to_string())
    }

    /// Parses an edited text, with the line ends of this one.
    pub(super) fn edited(&self, text: &str) -> Result<Self, EditError> {
        let has_returns = self.text.contains("\r\n");
        Ok(if has_returns { Self::parse(&text.replace("\r\n", "\n").replace('\n', "\r\n")) } else { Self::parse(text) }?)
    }

    /// Whether two policies have the same rules, whatever their operators, joins and advisories are.
    pub fn has_rules_of(&self, other: &Self) -> bool {
        let [own, other] = [self, other].map(|policy| {
            let mut keys = keys(&policy.text);
            keys.remove("operator");
            keys.remove("join");
            keys.remove("advisory");
            // A join raises version 5 to 6, which gives the same verdicts.
            if matches!(policy.version, 5 | 6) {
                keys.remove("version");
            }
            keys
        });
        own == other
    }
}

impl Verdict {
    /// Whether a verdict under other members says the same, with the same votes. The threshold matters only while it is not reached.
    pub fn says_the_same_as(&self, other: &Self) -> bool {
        let threshold = if self.state == State::Pending { self.threshold } else { other.threshold };
        let cast = |verdict: &Self| verdict.votes.iter().filter(|vote| vote.ballot != Ballot::Absent).cloned().collect::<Vec<_>>();
        let Self { as_of, policy, enrolled, decided_before, votes, logged, engine, .. } = other.clone();
        let alike = Self { threshold, decided_before, enrolled, votes, logged, as_of, policy, engine, ..self.clone() };
        cast(self) == cast(other) && self.rests_on() == other.rests_on() && *other == alike
    }
}

fn keys(text: &str) -> Table {
    text.parse().expect("a policy is TOML")
}

pub(super) fn document(text: &str) -> DocumentMut {
    text.parse().expect("a policy is TOML")
}

fn tables(text: &str, section: &str) -> Vec<Value> {
    keys(text).remove(section).and_then(|tables| tables.as_array().cloned()).unwrap_or_default()
}

fn retaining(text: &str, section: &'static str, is_kept: impl Fn(&Value) -> bool) -> Result<String, EditError> {
    let (mut document, mut kept) = (document(text), tables(text, section).into_iter().map(|table| is_kept(&table)));
    if let Some(item) = document.get_mut(section) {
        item.as_array_of_tables_mut().ok_or(EditError::Inline(section))?.retain(|_| kept.next().unwrap_or(true));
    }
    Ok(document.to_string())
}

/// Removes the tables that the other text lacks, and adds those that only it has.
fn following(text: &str, other: &str, section: &'static str, is_same: fn(&Value, &Value) -> bool) -> Result<String, EditError> {
    let (own, theirs) = (tables(text, section), tables(other, section));
    let mut text = retaining(text, section, |table| theirs.iter().any(|other| is_same(table, other)))?;
    for new in theirs.iter().filter(|table| !own.iter().any(|other| is_same(table, other))) {
        // An index in the log is taken over only with a proof.
        let mut new = new.as_table().cloned().unwrap_or_default();
        new.remove("since");
        text = format!("{}\n\n{}", text.trim_end(), Table::from_iter([(section.to_owned(), vec![new].into())]));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::SecretKey;
    use quorate_proto::invitation::enrolment;

    use super::*;

    fn policy(threshold: &str, operators: &[u8], rest: &str) -> Policy {
        let enrolled = operators.iter().map(|seed| enrolment(&format!("o{seed}"), SecretKey::from_seed(&[*seed; 32]).operator_id()));
        Policy::parse(&format!("version = 5 # ours\nthreshold = {threshold}\n{}{rest}", enrolled.collect::<String>())).unwrap()
    }

    #[test]
    fn the_majority_follows_the_members_and_a_group_is_one_of_them() {
        let of = |count: u8| policy("\"majority\"", &(1..=count).collect::<Vec<_>>(), "").threshold();
        assert_eq!([1, 2, 3, 4, 5].map(of), [1, 2, 2, 3, 3]);
        let grouped = policy("\"majority\"", &[1, 2, 3, 4, 5], "[[group]]\nname = \"g\"\nk = 2\nmembers = [\"o1\", \"o2\", \"o3\"]\n");
        assert_eq!((grouped.size(), grouped.threshold()), (3, 2));
        assert!(matches!(grouped.without_operator("o1"), Err(EditError::Invalid(_))));
        assert!(matches!(Policy::parse(&grouped.text().replace("version = 5", "version = 4")), Err(PolicyError::Since { .. })));
        assert!(Policy::parse(&grouped.text().replace("majority", "most")).is_err());
    }

    #[test]
    fn members_are_taken_over_and_own_rules_stay() {
        let key = SecretKey::from_seed(&[9; 32]).signer_id();
        let theirs = policy("\"majority\"", &[2, 3, 4, 5], &format!("[[person]]\nname = \"p\"\nkey = \"{key}\"\nmay = [\"order\"]\n"));
        let own = policy("2", &[1, 2, 3], "[states] # lenient\npending = \"warn\"\n");
        let new = own.with_members_of(&theirs, Taken::Operators).unwrap();
        assert_eq!((new.enrolled(), new.threshold(), new.who_may_order().count()), (theirs.enrolled(), 3, 0));
        assert!(new.text().starts_with("version = 5 # ours\n") && new.text().contains("[states] # lenient\npending"), "{}", new.text());
        assert_eq!(new.with_members_of(&theirs, Taken::Operators).unwrap().digest(), new.digest());
        assert_eq!(own.with_members_of(&theirs, Taken::OperatorsAndPeople).unwrap().who_may_order().count(), 1);
        assert_eq!(policy("3", &[1, 2, 3], "").with_members_of(&policy("1", &[1, 2, 4], ""), Taken::Operators).unwrap().threshold(), 3);
        let windows = Policy::parse(&own.text().replace('\n', "\r\n")).unwrap();
        assert_eq!(windows.with_members_of(&theirs, Taken::Operators).unwrap().text(), new.text().replace('\n', "\r\n"));
        assert!(own.has_rules_of(&own.without_operator("o1").unwrap()) && !own.has_rules_of(&new));
    }
}
