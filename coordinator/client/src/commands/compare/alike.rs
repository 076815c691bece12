//! Finds names of A and B that look the same, or that some file systems take for one.

use std::collections::BTreeMap;

use quorate_normalize::folded_name;

/// Returns pairs of such names, from A and B. Characters beyond ASCII are written as their numbers, which shows how the
/// names differ.
pub(super) fn pairs<'n>(only_a: impl Iterator<Item = &'n str>, only_b: impl Iterator<Item = &'n str>) -> Vec<[String; 2]> {
    let of_b: BTreeMap<String, &str> = only_b.map(|name| (folded_name(name), name)).collect();
    only_a.filter_map(|name| Some([spelt(name), spelt(of_b.get(&folded_name(name))?)])).collect()
}

fn spelt(name: &str) -> String {
    name.chars().map(|c| if c.is_ascii() { c.to_string() } else { c.escape_unicode().to_string() }).collect()
}
