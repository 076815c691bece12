//! Measurements of runs: times, ratios and counts, collected over all seeds.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// The unit of a measurement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unit {
    /// Milliseconds of simulated time.
    Milliseconds,
    /// Thousandths.
    PerMille,
    /// A count.
    Count,
    /// 1 for a run in which something was true, otherwise 0.
    YesOrNo,
}

/// Measurements by name.
#[derive(Clone, Debug, Default)]
pub struct Measurements(BTreeMap<(&'static str, Unit), Vec<u64>>);

impl Measurements {
    /// Adds a time.
    pub fn time(&mut self, name: &'static str, span: Duration) {
        let ms = u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
        self.0.entry((name, Unit::Milliseconds)).or_default().push(ms);
    }

    /// Adds a number.
    pub fn number(&mut self, name: &'static str, unit: Unit, value: u64) {
        self.0.entry((name, unit)).or_default().push(value);
    }

    /// Adds whether something was true in this run.
    pub fn yes_or_no(&mut self, name: &'static str, is_true: bool) {
        self.number(name, Unit::YesOrNo, u64::from(is_true));
    }

    /// Adds the measurements of another run.
    pub fn merge(&mut self, other: Self) {
        for (name, values) in other.0 {
            self.0.entry(name).or_default().extend(values);
        }
    }

    /// Returns the measured value that `per_mille` of a thousand measurements do not exceed. Returns `None` without measurements.
    pub fn quantile(&self, name: &str, per_mille: usize) -> Option<u64> {
        let mut values = self.0.iter().find(|((known, _), _)| *known == name)?.1.clone();
        values.sort_unstable();
        let rank = (values.len() * per_mille).div_ceil(1000).max(1);
        values.get(rank - 1).copied()
    }
}

impl fmt::Display for Measurements {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for ((name, unit), values) in &self.0 {
            let unit = match unit {
                Unit::Milliseconds => " ms",
                Unit::PerMille => " ‰",
                Unit::Count => "",
                Unit::YesOrNo => {
                    writeln!(f, "  {name}: {} of {}", values.iter().sum::<u64>(), values.len())?;
                    continue;
                }
            };
            let at = |per_mille| self.quantile(name, per_mille).unwrap_or_default();
            let (count, [min, p50, p99, max]) = (values.len() as u64, [0, 500, 990, 1000].map(at));
            let mean = values.iter().fold(0_u64, |sum, value| sum.saturating_add(*value)) / count;
            writeln!(f, "  {name}: mean {mean}{unit}, min {min}{unit}, p50 {p50}{unit}, p99 {p99}{unit}, max {max}{unit} (n = {count})")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quantile_is_a_measured_value() {
        let mut measurements = Measurements::default();
        (1..=100).for_each(|n| measurements.number("n", Unit::Count, n));
        assert_eq!([500, 990, 1000].map(|q| measurements.quantile("n", q)), [Some(50), Some(99), Some(100)]);
        assert_eq!(measurements.quantile("other", 500), None);
    }
}
