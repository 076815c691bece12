//! Refuses new functions with a tuple as a parameter. A struct gives the parts names that the caller sees too.

use std::fs;

use crate::imports::code_of;
use crate::{root, tracked};

/// The tuple parameters that are left, counted per file. A count may only fall: lower it when you remove one.
const TUPLE_PARAMETERS: &[(&str, usize)] = &[
    ("coordinator/client/src/commands/affected/parts.rs", 1),
    ("coordinator/client/src/commands/bundle.rs", 3),
    ("coordinator/client/src/commands/gate.rs", 1),
    ("coordinator/client/src/commands/mirror.rs", 1),
    ("coordinator/client/src/commands/monitor/overdue.rs", 1),
    ("coordinator/client/src/commands/monitor/trigger.rs", 1),
    ("coordinator/gate/src/clients/setup.rs", 1),
    ("coordinator/src/serve/dashboard/words.rs", 1),
    ("coordinator/src/serve/outside.rs", 1),
    ("coordinator/src/store/faults/table.rs", 1),
    ("coordinator/src/verdicts.rs", 1),
    ("deploy/devnet/src/upstream/project.rs", 1),
    ("proto/scan/rules/src/differences.rs", 1),
    ("node/engine/src/ecosystems/deb/release.rs", 1),
    ("node/engine/src/ecosystems/deb/upstream.rs", 1),
    ("node/engine/src/ecosystems/maven/plan.rs", 1),
    ("node/engine/src/ecosystems/oci/build.rs", 2),
    ("node/engine/src/pipeline/route/package/programs/packing.rs", 1),
    ("node/engine/src/sandbox/seccomp.rs", 1),
    ("node/src/cli/audit/passes.rs", 1),
    ("node/src/cli/rebuild/standalone.rs", 1),
    ("node/src/feed/holds.rs", 1),
    ("node/src/queue/line.rs", 1),
    ("proto/scan/lists/src/list/table.rs", 1),
    ("proto/scan/images/src/layer.rs", 1),
    ("proto/scan/images/src/registry.rs", 1),
    ("proto/normalize/src/compare/passes.rs", 1),
    ("proto/normalize/src/tar.rs", 2),
    ("proto/src/claims.rs", 1),
    ("proto/src/statement.rs", 1),
    ("proto/tally/src/crew.rs", 1),
    ("tests/sim/src/world/mesh.rs", 1),
    ("tests/src/images.rs", 1),
];

/// Splits the text after an opening bracket at its own commas. Returns the parts, and the text after the closing bracket.
fn bracketed(text: &str) -> (Vec<&str>, &str) {
    let mut parts = Vec::new();
    let mut start = 0;
    let mut depth = 0;
    for (at, c) in text.char_indices() {
        match c {
            '>' if text[..at].ends_with('-') => {}
            '(' | '[' | '{' | '<' => depth += 1,
            ')' | ']' | '}' | '>' if depth > 0 => depth -= 1,
            ')' | ']' | '}' | '>' => {
                parts.push(&text[start..at]);
                return (parts, &text[at + 1..]);
            }
            ',' if depth == 0 => {
                parts.push(&text[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    (parts, "")
}

/// The parameters of the function whose name begins the text.
fn parameters(text: &str) -> Vec<&str> {
    let after_name = text.trim_start_matches(|c: char| c.is_alphanumeric() || c == '_');
    let after_generics = after_name.strip_prefix('<').map_or(after_name, |generics| bracketed(generics).1);
    after_generics.strip_prefix('(').map_or_else(Vec::new, |list| bracketed(list).0)
}

/// Whether a parameter takes a tuple apart, or has a tuple or a reference to one as its type.
fn is_tuple(parameter: &str) -> bool {
    let Some((pattern, kind)) = parameter.trim().split_once(": ") else { return false };
    let Some((before, inside)) = kind.split_once('(') else { return pattern.starts_with('(') };
    let is_direct = before.trim_start_matches('&').split_whitespace().all(|word| word == "mut" || word.starts_with('\''));
    pattern.starts_with('(') || (is_direct && bracketed(inside).0.len() > 1)
}

fn tuple_parameters(code: &str) -> usize {
    code.split("fn ").skip(1).flat_map(parameters).filter(|parameter| is_tuple(parameter)).count()
}

#[test]
fn no_function_gets_a_new_tuple_parameter() {
    let mut too_many = Vec::new();
    for path in tracked(".rs") {
        let name = path.strip_prefix(root()).unwrap().to_str().unwrap().to_owned();
        let found = tuple_parameters(&code_of(&fs::read_to_string(&path).unwrap()));
        let allowed = TUPLE_PARAMETERS.iter().find(|(file, _)| *file == name).map_or(0, |(_, count)| *count);
        if name.contains("/src/") && found > allowed {
            too_many.push((name, found));
        }
    }
    assert!(too_many.is_empty(), "pass a struct or separate parameters instead of a tuple: {too_many:?}");
    for (file, _) in TUPLE_PARAMETERS {
        assert!(root().join(file).exists(), "{file} is gone: remove it from TUPLE_PARAMETERS");
    }
}

#[test]
fn tuples_are_told_from_other_brackets() {
    for (code, expected) in [
        ("fn f((a, b): (u8, u8), (c, d): Pair) {}", 2),
        ("fn f(&self, pair: &'a mut (u8, Vec<u8>)) {}", 1),
        ("fn f<T: Fn(u8) -> u8>(\n    t: T,\n    pair: (T, T),\n) {}", 1),
        ("fn f(call: impl Fn(u8, u8) -> u8, list: &[(u8, u8)], map: Map<u8, (u8, u8)>) -> (u8, u8) {}", 0),
        ("fn f(value: &(dyn Any + Send), State(app): State<App>, unit: ()) {}", 0),
    ] {
        assert_eq!(tuple_parameters(code), expected, "{code}");
    }
}
