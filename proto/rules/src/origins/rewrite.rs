//! Recognises committed files that release tools rewrite, for source comparisons that have no rebuild to check them. Does no I/O.

use crate::contents::file_kinds::extension;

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

/// Returns whether a published JavaScript or TypeScript file is the committed file with only blank lines and comment lines removed.
pub(crate) fn only_lacks_comments(path: &str, committed: &[u8], published: &[u8]) -> bool {
    let is_script = ["js", "cjs", "mjs", "ts", "cts", "mts"].contains(&extension(path));
    let (true, Ok(committed), Ok(published)) = (is_script, str::from_utf8(committed), str::from_utf8(published)) else { return false };
    let mut rest = committed.lines();
    let adds_nothing = published.lines().filter(|line| !line.trim().is_empty()).all(|line| rest.any(|own| own == line));
    adds_nothing && code(committed).eq(code(published))
}

/// Returns the lines of `text` that are neither blank nor entirely a comment.
fn code(text: &str) -> impl Iterator<Item = &str> {
    let mut is_in_block = false;
    text.lines().filter(move |line| {
        let line = line.trim();
        let block = if is_in_block { Some(line) } else { line.strip_prefix("/*") };
        let Some(block) = block else { return !line.is_empty() && !line.starts_with("//") };
        let after = block.split_once("*/").map(|(_, after)| after);
        is_in_block = after.is_none();
        after.is_some_and(|after| !after.is_empty())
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

    #[test]
    fn nothing_but_comments_may_be_missing() {
        let committed = b"// why\ncheck();\n\n/*\nold();\n*/\nrun();\n";
        let is_stripped = |published: &str| only_lacks_comments("a.js", committed, published.as_bytes());
        assert!(is_stripped("\ncheck();\nrun();\n"));
        for published in ["run();\n", "check();\nold();\nrun();\n", "check();\n/*\nrun();\n", "check();\nrun();\n// \u{2028}evil();\n"] {
            assert!(!is_stripped(published), "{published}");
        }
    }
}
