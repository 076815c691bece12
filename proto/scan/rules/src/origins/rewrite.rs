//! Recognises committed files that release tools rewrite, for source comparisons that have no rebuild to check them. Does no I/O.

/// The operators and options that precede the output file in a shell command.
const OUTPUTS: [&str; 5] = [">", " -o", " --outfile", " --output", " --file"];

/// Returns whether a script in `manifest` writes the file at `path`, as `bundle lib/a.js > dist/a.js` writes `dist/a.js`.
pub(crate) fn is_output(manifest: &str, path: &str) -> bool {
    manifest.match_indices(path).any(|(at, _)| {
        let before = manifest[..at].trim_end_matches("./").trim_end_matches([' ', '=']);
        let is_whole = manifest[at + path.len()..].starts_with([' ', '"', ';']);
        is_whole && OUTPUTS.iter().any(|word| before.ends_with(word))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_output_of_a_script_counts() {
        let manifest =
            r#"{"main": "lib/a.js", "scripts": {"dist": "bundle lib/a.js > dist/a.js", "min": "min --output=./b.js.gz -o c.js"}}"#;
        assert_eq!(
            ["dist/a.js", "c.js", "lib/a.js", "a.js", "b.js"].map(|path| is_output(manifest, path)),
            [true, true, false, false, false]
        );
    }
}
