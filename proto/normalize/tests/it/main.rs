//! Tests of the comparison, with archives that are built and damaged in code.
#![expect(clippy::unwrap_used, reason = "tests")]

mod attack;
mod attack_table;
mod bounds;
mod build_formats;
mod build_tar;
mod build_zip;
mod ecosystems;
mod jars;
mod levels;
mod lists;
mod nested;
mod oracles;
mod packers;
mod properties;
mod tampered_contents;
mod tampered_crate;
mod tampered_formats;
mod tampered_heavy;
mod tampered_lists;
mod tampered_nested;
mod tampered_packers;
mod tampered_python;
mod tampered_smuggled;
mod tampered_tar;
mod tampered_wheel;
mod tampered_zip;
mod vectors;
