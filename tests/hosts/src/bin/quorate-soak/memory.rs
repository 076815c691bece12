//! Measures the memory of a process over time, and checks it against a ceiling.
//!
//! Growth would be the wrong measure, because bounded caches fill for hours.

use std::fs;

use anyhow::{Context as _, ensure};

/// The ceiling of the coordinator, in MiB. Its caches alone may fill about half of this.
pub(crate) const COORDINATOR_MIB_MAX: u64 = 200;

/// The ceiling of a node without its builds, in MiB.
pub(crate) const NODE_MIB_MAX: u64 = 100;

/// The highest reading of one process. A restart would hide a leak, so the process must not end.
pub(crate) struct Memory {
    name: &'static str,
    pid: u32,
    ceiling_mib: u64,
    peak_kib: u64,
}

impl Memory {
    pub(crate) fn of(name: &'static str, pid: u32, ceiling_mib: u64) -> Self {
        Self { name, pid, ceiling_mib, peak_kib: 0 }
    }

    /// Reads the memory of the process, without mapped files.
    pub(crate) fn sample(&mut self) -> anyhow::Result<()> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.pid)).unwrap_or_default();
        let kib = status.lines().find_map(|line| line.strip_prefix("RssAnon:")?.split_whitespace().next()?.parse().ok());
        self.peak_kib = self.peak_kib.max(kib.with_context(|| format!("{} has ended by itself", self.name))?);
        Ok(())
    }

    /// Takes a last reading, and fails if any reading was above the ceiling.
    pub(crate) fn check_ceiling(&mut self) -> anyhow::Result<()> {
        self.sample()?;
        let peak_mib = self.peak_kib.div_ceil(1024);
        println!("{}: at most {peak_mib} MiB of memory, with a ceiling of {} MiB", self.name, self.ceiling_mib);
        ensure!(peak_mib <= self.ceiling_mib, "the memory of {} has exceeded its ceiling", self.name);
        Ok(())
    }
}
