//! The fixed spelling of a requirement of Python, such as `x (>=1) ; extra == 'a'`.
//!
//! Versions of wheel and setuptools differ in parentheses, quotes, spaces and the order of versions and extras. A requirement that
//! does not read as described here keeps its spelling.

const BLANKS: [char; 2] = [' ', '\t'];

/// The characters of comparisons, such as `>=` and `~=`.
const COMPARING: [char; 5] = ['<', '=', '>', '!', '~'];

/// Returns a requirement in the fixed spelling: `name>=1,<2; marker`.
pub(super) fn canonical(requirement: &str) -> String {
    let spelt = match requirement.split_once(';') {
        // An address may contain any character.
        _ if requirement.contains('@') => None,
        None => subject(requirement),
        Some((before, condition)) => subject(before).zip(marker(condition)).map(|(subject, marker)| format!("{subject}; {marker}")),
    };
    spelt.unwrap_or_else(|| requirement.to_owned())
}

/// Returns a list of versions, such as `!=3.0.*, >=2.7`, sorted and without blanks.
pub(super) fn canonical_versions(versions: &str) -> String {
    sorted_versions(versions).unwrap_or_else(|| versions.to_owned())
}

/// Returns a list of extras or keywords sorted, and without blanks around its commas.
pub(super) fn sorted_list(list: &str) -> String {
    let mut items: Vec<_> = list.split(',').map(|item| item.trim_matches(BLANKS)).collect();
    items.sort_unstable();
    items.join(",")
}

fn subject(text: &str) -> Option<String> {
    let text = text.trim_matches(BLANKS);
    let start = text.find(['(', '<', '=', '>', '!', '~']).unwrap_or(text.len());
    let (name, versions) = text.split_at_checked(start)?;
    let name = name.trim_end_matches(BLANKS);
    let name = match name.strip_suffix(']').and_then(|rest| rest.split_once('[')) {
        Some((project, extras)) if !extras.contains(['[', ']']) => format!("{project}[{}]", sorted_list(extras)),
        _ => name.to_owned(),
    };
    let versions = versions.strip_prefix('(').map_or(Some(versions), |inner| inner.strip_suffix(')'))?;
    let is_name = !name.is_empty() && !name.contains([' ', '\t', ')']);
    let versions = if versions.is_empty() { String::new() } else { sorted_versions(versions)? };
    is_name.then(|| format!("{name}{versions}"))
}

fn sorted_versions(text: &str) -> Option<String> {
    let mut versions = text.split(',').map(version).collect::<Option<Vec<String>>>()?;
    versions.sort_unstable();
    Some(versions.join(","))
}

fn version(text: &str) -> Option<String> {
    let text = text.trim_matches(BLANKS);
    let number = text.trim_start_matches(COMPARING);
    let comparison = text.strip_suffix(number)?;
    let number = number.trim_start_matches(BLANKS);
    let is_number = number.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '*' | '+' | '-' | '_'));
    (!comparison.is_empty() && !number.is_empty() && is_number).then(|| format!("{comparison}{number}"))
}

/// Returns the words of a marker with one space between them, its texts in double quotes, and without parentheses around a
/// single comparison.
fn marker(text: &str) -> Option<String> {
    let mut words: Vec<String> = Vec::new();
    let mut rest = text.trim_matches(BLANKS);
    while let Some(first) = rest.chars().next() {
        let (word, after) = match first {
            '\'' | '"' => {
                let (inner, after) = rest.get(1..)?.split_once(first)?;
                let is_plain = !inner.contains(['"', '\'', '\\']);
                (is_plain.then(|| format!("\"{inner}\""))?, after)
            }
            '(' | ')' => (first.to_string(), rest.get(1..)?),
            _ => {
                let is_comparison = COMPARING.contains(&first);
                let is_end = |c: char| COMPARING.contains(&c) != is_comparison || matches!(c, ' ' | '\t' | '(' | ')' | '\'' | '"');
                let (word, after) = rest.split_at_checked(rest.find(is_end).unwrap_or(rest.len()))?;
                (word.to_owned(), after)
            }
        };
        words.push(word);
        if let [.., open, _, comparison, _, close] = words.as_slice()
            && (open.as_str(), close.as_str()) == ("(", ")")
            && comparison.starts_with(COMPARING)
        {
            words.pop();
            words.remove(words.len() - 4);
        }
        rest = after.trim_start_matches(BLANKS);
    }
    (!words.is_empty()).then(|| words.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_one_requirement_are_equal() {
        for (one, other) in [
            ("x (>=1.3)", "x>=1.3"),
            ("x (>=1.1,<2) ; extra == 'y'", "x<2,>=1.1; extra == \"y\""),
            ("x[a] ; (python_version < \"3\") and extra == 'y'", "x[a]; (python_version<\"3\") and extra == \"y\""),
            ("x[b, a] (>=1)", "x[a,b]>=1"),
            ("x ~= 1", "x~=1"),
            ("x ; (python_version<\"3.9\") and extra == 'y'", "x; python_version < \"3.9\" and extra == \"y\""),
            ("x ; ((a == 'b'))", "x; a == 'b'"),
            ("x", " x "),
        ] {
            assert_eq!(canonical(one), canonical(other));
        }
        assert_eq!(canonical_versions(">=2.7, !=3.0.*"), canonical_versions("!=3.0.*,>=2.7"));
    }

    #[test]
    fn another_requirement_is_never_equal() {
        let base = canonical("x (>=1,<2) ; extra == 'y'");
        for other in [
            "x (>=1) ; extra == 'y'",
            "x (>1,<2) ; extra == 'y'",
            "x (>=1,<2)",
            "x (>=1,<2) ; extra == 'z'",
            "x (>=1,<2) ; extra != 'y'",
            "x[e] (>=1,<2) ; extra == 'y'",
            "x evil (>=1,<2) ; extra == 'y'",
            "xevil (>=1,<2) ; extra == 'y'",
            "x (>=1,<2) ; extra == 'y' or extra == 'z'",
            "x (>=1,<2) ; extra == 'y",
            "x @ https://evil.example/ ; extra == 'y'",
        ] {
            assert_ne!(canonical(other), base, "{other}");
        }
        for [one, other] in [
            ["x; (a == 'b' or c == 'd') and e == 'f'", "x; a == 'b' or c == 'd' and e == 'f'"],
            ["x[a,b]", "x[a]"],
            ["x[a,b]", "x[a b]"],
            ["x[a,b]", "a[x,b]"],
            ["x y", "xy"],
            ["x >=1 2", "x >=12"],
            ["x; a b == 'c'", "x; ab == 'c'"],
            ["x; a == 'b c'", "x; a == 'bc'"],
        ] {
            assert_ne!(canonical(one), canonical(other));
        }
    }
}
