//! The canonical form of `scm_file_list.json`, in which setuptools-scm lists the tracked files in the order of a set.

/// The text around the names, as `json.dumps` writes it with an indent of 2.
const OPENING: &str = "{\n  \"files\": [\n";
const CLOSING: &str = "\n  ]\n}\n";
const INDENT: &str = "    ";

/// Sorts the names. Returns `None` for any other layout, so that nothing but the order and the line ends is dropped.
pub(super) fn canonical(content: &[u8]) -> Option<Vec<u8>> {
    let text = std::str::from_utf8(content).ok()?.replace("\r\n", "\n");
    let mut lines: Vec<&str> = text.strip_prefix(OPENING)?.strip_suffix(CLOSING)?.split(",\n").collect();
    if !lines.iter().all(|line| line.strip_prefix(INDENT).is_some_and(is_name)) {
        return None;
    }
    lines.sort_unstable();
    Some([OPENING, &lines.join(",\n"), CLOSING].concat().into_bytes())
}

fn is_name(json: &str) -> bool {
    json.starts_with('"') && json.ends_with('"') && serde_json::from_str::<String>(json).is_ok()
}
