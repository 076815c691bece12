//! Measures the processor time of the programs that a benchmark starts.

/// Ticks per second in Linux's `/proc`. Fixed for programs, whatever the kernel's own clock is.
const TICKS_A_SECOND: f64 = 100.0;

/// Processor time of all finished descendants, in seconds.
pub(crate) fn children_seconds() -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").expect("a process can read of itself");
    let fields = stat.rsplit_once(')').map_or("", |(_, fields)| fields).split_whitespace();
    fields.skip(13).take(2).filter_map(|ticks| ticks.parse::<f64>().ok()).sum::<f64>() / TICKS_A_SECOND
}
