//! Reads versions and ranges as pip, npm, cargo and Maven write them, and as people list them.

use std::cmp::Ordering;
use std::str::FromStr;

use super::{Bound, Relation, SIGNS, Versions, VersionsError};
use crate::version::{VersionOrder, without_v};

const NO_VERSION: &str = "is not a version: write one like `3.10.1`, or a range like `>=3.9,<3.11`";

/// Most bounds that must all hold. Each pair of them is compared.
const BOUNDS_MAX: usize = 64;

impl FromStr for Versions {
    type Err = VersionsError;

    fn from_str(text: &str) -> Result<Self, VersionsError> {
        if text.trim() == "*" {
            return Ok(Self::Any);
        }
        let ranges = text.split("||").map(|part| if part.trim().starts_with(['[', '(']) { intervals(part) } else { listed(part) });
        let ranges = ranges.collect::<Option<Vec<_>>>().map(|ranges| ranges.concat());
        let ranges = ranges.filter(|ranges| ranges.iter().all(|range| (1..=BOUNDS_MAX).contains(&range.len())));
        let mut ranges = ranges.ok_or_else(|| VersionsError(text.to_owned(), NO_VERSION))?;
        if ranges.iter().any(|range| is_empty(range)) {
            return Err(VersionsError(text.to_owned(), "is a range in which no version can be: separate alternatives with `||`"));
        }
        ranges.iter_mut().skip(1).for_each(|range| range[0].follows_or = true);
        Ok(Self::of(ranges.concat()))
    }
}

/// Bounds that commas or spaces separate. All must hold, but no version can equal two others: those are alternatives.
fn listed(text: &str) -> Option<Vec<Vec<Bound>>> {
    if let Some((first, last)) = text.split_once(" - ") {
        return Some(vec![vec![bound(Relation::AtLeast, first.trim())?, bound(Relation::AtMost, last.trim())?]]);
    }
    let words = text.split(',').map(words).collect::<Option<Vec<_>>>()?.concat();
    let bounds = words.iter().map(|word| bounds(word)).collect::<Option<Vec<_>>>()?.concat();
    let (single, mut rest): (Vec<_>, Vec<_>) = bounds.into_iter().partition(|bound| bound.relation == Relation::Equal);
    if single.len() < 2 && words.iter().all(|word| !word.starts_with(char::is_alphanumeric)) {
        rest.splice(..0, single);
        return Some(vec![rest]);
    }
    Some(single.into_iter().map(|bound| vec![bound]).chain((!rest.is_empty()).then_some(rest)).collect())
}

/// Splits at spaces, except those after a sign. `None` if a later word is neither a bound nor a number.
fn words(text: &str) -> Option<Vec<String>> {
    let mut words: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match words.last_mut() {
            Some(sign) if !sign.contains(char::is_alphanumeric) => sign.push_str(word),
            Some(_) if without_v(word).starts_with(char::is_alphabetic) => return None,
            _ => words.push(word.to_owned()),
        }
    }
    (!words.is_empty()).then_some(words)
}

/// A version with or without a sign, or the two ends of `^1.2`, `~1.2` or `~=1.2`.
fn bounds(word: &str) -> Option<Vec<Bound>> {
    let Some((sign, version)) = ["~=", "~>", "~", "^"].into_iter().find_map(|sign| Some((sign, word.strip_prefix(sign)?))) else {
        let word = word.strip_prefix('=').filter(|rest| rest.starts_with("==")).unwrap_or(word);
        let sign = SIGNS.iter().find(|(sign, _)| word.starts_with(sign));
        let (relation, version) = sign.map_or((Relation::Equal, word), |(sign, relation)| (*relation, &word[sign.len()..]));
        return Some(vec![bound(relation, version)?]);
    };
    let version = without_v(version).trim_end_matches(".x").trim_end_matches(".*");
    let release = version.split(|c: char| !c.is_ascii_digit() && c != '.').next()?.trim_end_matches('.');
    let mut numbers = release.split('.').map(|number| number.parse().ok()).collect::<Option<Vec<u64>>>()?;
    numbers.truncate(match sign {
        "^" => numbers.iter().position(|number| *number != 0).map_or(numbers.len(), |first| first + 1),
        "~" => 2,
        _ => numbers.len() - 1,
    });
    let last = numbers.last_mut()?;
    *last = last.checked_add(1)?;
    let end: Vec<_> = numbers.iter().map(u64::to_string).collect();
    Some(vec![bound(Relation::AtLeast, version)?, bound(Relation::Less, &end.join("."))?])
}

/// Maven's intervals: `[1.0]`, `[1.0,2.0)`, `(,1.0]`.
fn intervals(text: &str) -> Option<Vec<Vec<Bound>>> {
    let interval = |text: &str| {
        let text = text.trim_start_matches([',', ' ']);
        let inner = text.strip_prefix(['[', '('])?.strip_suffix([']', ')'])?;
        let Some((first, last)) = inner.split_once(',') else { return Some(vec![bound(Relation::Equal, inner.trim())?]) };
        let from = if text.starts_with('[') { Relation::AtLeast } else { Relation::Greater };
        let to = if text.ends_with(']') { Relation::AtMost } else { Relation::Less };
        let ends = [(from, first.trim()), (to, last.trim())].into_iter().filter(|(_, version)| !version.is_empty());
        ends.map(|(relation, version)| bound(relation, version)).collect()
    };
    text.trim().split_inclusive([']', ')']).map(interval).collect()
}

fn bound(relation: Relation, version: &str) -> Option<Bound> {
    let is_plain =
        |stem: &str| stem.starts_with(char::is_alphanumeric) && stem.chars().all(|c| c.is_alphanumeric() || ".-_+:!~".contains(c));
    let stem = version.trim_end_matches(".x").trim_end_matches(".X").trim_end_matches(".*");
    if stem != version && matches!(relation, Relation::Equal | Relation::Different) {
        return is_plain(stem).then(|| Bound::new(relation, &format!("{stem}.*")));
    }
    is_plain(version).then(|| Bound::new(relation, version))
}

/// Whether a lower bound is above an upper one, by every order that can compare the two.
fn is_empty(range: &[Bound]) -> bool {
    let excludes = |lower: &Bound, upper: &Bound| {
        // An inclusive bound such as `<=5.1` covers its series.
        if upper.admits(Ordering::Equal) && lower.version.starts_with(&upper.version) && lower.version != upper.version {
            return false;
        }
        let meet = lower.admits(Ordering::Equal) && upper.admits(Ordering::Equal);
        let orders = [VersionOrder::Pep440, VersionOrder::Semver, VersionOrder::Dpkg];
        let found: Vec<_> = orders.into_iter().filter_map(|order| order.compare(&lower.version, &upper.version)).collect();
        !found.is_empty() && found.iter().all(|order| order.is_gt() || (order.is_eq() && !meet))
    };
    let uppers = || range.iter().filter(|bound| !bound.admits(Ordering::Greater));
    range.iter().filter(|bound| !bound.admits(Ordering::Less)).any(|lower| uppers().any(|upper| excludes(lower, upper)))
}
