//! Example files, held against the types that read them.

use std::fmt::Debug;

use serde::de::DeserializeOwned;
use toml::{Table, Value};

/// A key that no type has: the error about it lists those that there are.
const UNKNOWN: &str = "no-such-key";

/// Keys that `T` has and a TOML example has not, with their tables in front. A key behind `# ` counts as there; the example
/// must be valid with all of these, and with none.
pub fn missing_keys<T: DeserializeOwned>(example: &str) -> Vec<String> {
    read::<T>(example.parse().expect("the example is TOML")).expect("the example as it stands");
    let whole: Table = uncommented(example).parse().expect("the example is TOML with every key");
    read::<T>(whole.clone()).expect("the example with every key");
    let mut missing = Vec::new();
    for path in tables(&whole) {
        let mut probe = whole.clone();
        table_at(&mut probe, &path).insert(UNKNOWN.to_owned(), Value::Boolean(true));
        let refused = read::<T>(probe).err().expect("unknown keys are refused");
        let present = table_at(&mut whole.clone(), &path).clone();
        let known = known_keys(&refused).into_iter().filter(|key| !present.contains_key(key));
        missing.extend(known.map(|key| [&path[..], &[key]].concat().join(".")));
    }
    missing
}

/// Optional keys whose value in a TOML example, commented out or not, differs from their default.
pub fn other_defaults<T: DeserializeOwned + Debug>(example: &str) -> Vec<String> {
    let whole: Table = uncommented(example).parse().expect("the example is TOML with every key");
    let written = read::<T>(whole.clone()).expect("the example with every key");
    let mut other = Vec::new();
    for path in tables(&whole) {
        for key in table_at(&mut whole.clone(), &path).keys() {
            let mut without = whole.clone();
            table_at(&mut without, &path).remove(key);
            // A required key has no default: without it, reading fails.
            let is_other = read::<T>(without).is_ok_and(|default| format!("{default:?}") != format!("{written:?}"));
            other.extend(is_other.then(|| [&path[..], std::slice::from_ref(key)].concat().join(".")));
        }
    }
    other
}

/// Returns the value that the page of settings states as the default of a key, as TOML. `table` is the heading of the key's table.
///
/// The page's generator reads literal defaults from the code, but takes the others from doc comments, which can be wrong.
pub fn documented_default(table: &str, key: &str) -> &'static str {
    let (_, section) = include_str!("../../docs/reference/settings.md").split_once(&format!("# {table}\n")).expect("a heading");
    let mut rows = section.lines().take_while(|line| !line.starts_with('#'));
    let row = rows.find(|row| row.starts_with(&format!("| `{key}` |"))).expect("a row for the key");
    let mut spans = row.split(" | ").nth(2).expect("a default").split('`').skip(1).step_by(2);
    spans.find(|span| format!("key = {span}").parse::<Table>().is_ok()).expect("a value")
}

fn read<T: DeserializeOwned>(table: Table) -> Result<T, String> {
    Value::Table(table).try_into().map_err(|error: toml::de::Error| error.message().to_owned())
}

/// Takes `# ` from lines that go on with a key or a table. Sentences never begin so.
fn uncommented(example: &str) -> String {
    let is_key = |text: &str| text.split_once(" = ").is_some_and(|(key, _)| key.chars().all(|c| c.is_ascii_lowercase() || c == '_'));
    let is_table = |text: &str| text.starts_with('[') && text.ends_with(']') && !text.contains(' ');
    let line = |line: &str| match line.strip_prefix("# ") {
        Some(text) if is_key(text) || is_table(text) => text.to_owned() + "\n",
        _ => line.to_owned() + "\n",
    };
    example.lines().map(line).collect()
}

/// The paths of a table and all tables in it.
fn tables(table: &Table) -> Vec<Vec<String>> {
    let mut paths = vec![Vec::new()];
    for (key, value) in table {
        let inner = value.as_table().map_or_default(tables);
        paths.extend(inner.into_iter().map(|path| [vec![key.clone()], path].concat()));
    }
    paths
}

fn table_at<'t>(root: &'t mut Table, path: &[String]) -> &'t mut Table {
    path.iter().fold(root, |table, key| table.get_mut(key).and_then(Value::as_table_mut).expect("a path that was found"))
}

/// The keys that an error about [`UNKNOWN`] lists: "unknown field `no-such-key`, expected one of `a`, `b`".
fn known_keys(refused: &str) -> Vec<String> {
    let (_, listed) = refused.split_once(", expected ").filter(|(about, _)| about.contains(UNKNOWN)).expect("an error about the key");
    listed.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, serde::Deserialize)]
    #[serde(deny_unknown_fields)]
    #[expect(dead_code, reason = "read and thrown away")]
    struct Outer {
        name: String,
        port: Option<u16>,
        #[serde(default)]
        inner: Inner,
    }

    #[derive(Debug, Default, serde::Deserialize)]
    #[serde(default, deny_unknown_fields)]
    struct Inner {
        first: u8,
        second: u8,
    }

    #[test]
    fn a_key_that_is_neither_set_nor_commented_out_is_missing() {
        let complete = "name = \"a\"\n# A sentence about ports.\n# port = 1\n[inner]\nfirst = 1\n# second = 2\n";
        assert_eq!(missing_keys::<Outer>(complete), Vec::<String>::new());
        assert_eq!(missing_keys::<Outer>("name = \"a\"\n[inner]\n# first = 1\n"), ["port", "inner.second"]);
        assert_eq!(missing_keys::<Outer>("name = \"a\"\n"), ["port", "inner"]);
    }

    #[test]
    fn a_value_that_is_not_the_default_is_found() {
        let example = "name = \"a\"\n# port = 1\n[inner]\nfirst = 0\n# second = 2\n";
        assert_eq!(other_defaults::<Outer>(example), ["inner", "port", "inner.second"]);
    }
}
