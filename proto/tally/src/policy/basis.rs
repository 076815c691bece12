//! The part of a policy that verdicts follow from: all of it but the rules of the gate and the cooldowns. Packs and remembered verdicts
//! are bound to it.

use quorate_proto::Digest;
use serde_json::Value;

use super::Policy;

/// Most places in a policy's text between which lines are left out to find an earlier text. Each pair is hashed.
const CUTS_MAX: usize = 48;

impl Policy {
    /// The digest of the policy without `[gate]`, `[cooldown]`, `[signals]`, `[comparisons]`, comments and layout. Implements
    /// `docs/spec/pack.md`, section "The policy".
    pub fn basis(&self) -> Digest {
        basis_of(&self.text).expect("a policy is TOML")
    }

    /// Looks for something that was stored for this policy, whatever the gate's rules were then.
    ///
    /// Earlier releases stored the digest of the whole text. That is found again if lines of the gate's rules were only added since.
    pub fn find_stored<T>(&self, look: impl Fn(Digest) -> Option<T>) -> Option<T> {
        let (text, basis) = (&*self.text, self.basis());
        let earlier = |(from, to): (usize, usize)| {
            let text = [&text[..from], &text[to..]].concat();
            look(Digest::of(text.as_bytes())).filter(|_| basis_of(&text) == Some(basis))
        };
        look(basis).or_else(|| look(self.digest())).or_else(|| {
            let cuts = cuts(text);
            cuts.iter().enumerate().flat_map(|(at, from)| cuts[at + 1..].iter().map(|to| (*from, *to))).find_map(earlier)
        })
    }
}

fn basis_of(text: &str) -> Option<Digest> {
    let mut table: toml::Table = toml::from_str(text).ok()?;
    table.retain(|key, _| !matches!(key, "gate" | "cooldown" | "signals" | "comparisons"));
    // Version 7 adds only such tables, so a policy keeps its packs when it is raised from version 6.
    if let Some(toml::Value::Integer(version @ 7)) = table.get_mut("version") {
        *version = 6;
    }
    let mut json = as_json(toml::Value::Table(table));
    json.sort_all_objects();
    Some(Digest::of(json.to_string().as_bytes()))
}

fn as_json(value: toml::Value) -> Value {
    match value {
        toml::Value::String(text) => text.into(),
        toml::Value::Integer(number) => number.into(),
        toml::Value::Float(number) => number.into(),
        toml::Value::Boolean(truth) => truth.into(),
        toml::Value::Datetime(time) => time.to_string().into(),
        toml::Value::Array(values) => values.into_iter().map(as_json).collect(),
        toml::Value::Table(table) => table.into_iter().map(|(key, value)| (key, as_json(value))).collect(),
    }
}

/// The places at which an addition to the gate's rules may begin or end: the first one, and the last ones.
fn cuts(text: &str) -> Vec<usize> {
    let (mut cuts, mut loose, mut is_in_gate, mut at) = (Vec::new(), Vec::new(), false, 0);
    for line in text.split_inclusive('\n') {
        let (start, words) = (at, line.trim());
        at += line.len();
        loose.push(start);
        if words.is_empty() || words.starts_with('#') {
            continue;
        }
        let was_in_gate = is_in_gate;
        if words.starts_with('[') {
            is_in_gate = words.trim_start_matches(['[', ' ']).starts_with("gate");
        }
        let is_within_exception = ["package", "until", "reason"].iter().any(|key| words.starts_with(key));
        cuts.extend(loose.drain(..).filter(|_| (was_in_gate || is_in_gate) && !is_within_exception));
    }
    cuts.extend(loose.into_iter().chain([at]).filter(|_| is_in_gate));
    cuts.drain(cuts.len().min(CUTS_MAX / 4)..cuts.len().saturating_sub(CUTS_MAX * 3 / 4).max(cuts.len().min(CUTS_MAX / 4)));
    cuts
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::SecretKey;

    use super::*;

    #[test]
    fn only_the_rules_of_the_gate_may_change() {
        let key = SecretKey::from_seed(&[1; 32]).signer_id();
        let (head, operator) = ("version = 3\nthreshold = 1\n", format!("[[operator]]\nname = \"a\"\nkey = \"{key}\"\n"));
        let exception = "\n# reviewed\n[[gate.exception]]\npackage = \"npm:a\"\nuntil = 2099-01-01\nreason = \"ours\"\n";
        let advisory = "[[advisory]]\nid = \"A\"\npackage = \"pkg:npm/a\"\nreason = \"bad\"\n";
        let policy = |parts: &[&str]| Policy::parse(&parts.concat()).unwrap();
        let finds = |now: &Policy, stored: Digest| now.find_stored(|digest| (digest == stored).then_some(())).is_some();
        let (bare, with_one) = (policy(&[head, &operator]), policy(&[head, &operator, exception]));
        for now in [policy(&[head, &operator, exception, exception]), policy(&[head, exception, &operator])] {
            assert!(finds(&now, bare.basis()) && finds(&now, with_one.basis()) && finds(&now, bare.digest()));
        }
        assert!(finds(&policy(&[head, &operator, &exception.repeat(40)]), bare.digest()));
        assert!(finds(&policy(&[head, &operator, exception, exception]), with_one.digest()));
        let other = policy(&[head, &operator, exception, advisory, exception]);
        assert!(!finds(&other, bare.basis()) && !finds(&other, bare.digest()) && !finds(&other, with_one.digest()));
    }
}
