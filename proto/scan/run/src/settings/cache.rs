//! The cache's default directory and its size limit.

use std::path::{Path, PathBuf};

/// The default size limit, in bytes.
const LIMIT_BYTES: u64 = 5_000_000_000;

/// The units of a size in lower case, each with its number of bytes.
const UNITS: [(&str, u64); 9] = [
    ("b", 1),
    ("kb", 1000),
    ("mb", 1_000_000),
    ("gb", 1_000_000_000),
    ("tb", 1_000_000_000_000),
    ("kib", 1 << 10),
    ("mib", 1 << 20),
    ("gib", 1 << 30),
    ("tib", 1 << 40),
];

/// The option that limits the size of the cache.
#[derive(Debug, Default, clap::Args)]
#[group(skip)]
#[non_exhaustive]
pub struct CacheLimit {
    /// Size limit of the cache [default: 5GB]
    #[arg(long, value_name = "SIZE", env = "QUORATE_CACHE_LIMIT", hide_env_values = true, value_parser = size_bytes)]
    cache_limit: Option<u64>,
}

impl CacheLimit {
    /// Returns the limit in bytes.
    pub fn bytes(&self) -> u64 {
        self.cache_limit.unwrap_or(LIMIT_BYTES)
    }
}

/// Returns the `named` cache directory or else the user's. Returns `None` if there is neither.
pub fn cache_dir(named: Option<&Path>) -> Option<PathBuf> {
    named.map(Path::to_owned).or_else(|| quorate_audit::user_folder("XDG_CACHE_HOME", ".cache"))
}

fn size_bytes(text: &str) -> Result<u64, &'static str> {
    let text = text.trim().to_ascii_lowercase();
    let in_unit = |(unit, bytes): &(&str, u64)| text.strip_suffix(unit)?.trim_end().parse::<u64>().ok()?.checked_mul(*bytes);
    match text.as_str() {
        // CI services set variables that have no value to the empty string.
        "" => Ok(LIMIT_BYTES),
        "0" => Ok(0),
        _ => UNITS.iter().find_map(in_unit).ok_or("expected a whole number and a unit, such as `500MB` or `20GiB`"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_needs_a_unit_unless_it_is_zero() {
        for (text, bytes) in [("500MB", 500_000_000), ("2 GiB", 2 << 30), ("7b", 7), ("0", 0), ("", LIMIT_BYTES)] {
            assert_eq!(size_bytes(text), Ok(bytes), "{text}");
        }
        for text in ["5", "GB", "-1GB", "1.5GB", "99999999999TB"] {
            assert!(size_bytes(text).is_err(), "{text}");
        }
    }
}
