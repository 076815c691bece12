//! Workflows and manifests as people write them, and what is read from them.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fmt::Write as _;

use quorate_proto::action::CommitId;

use super::*;
use crate::Entry;

const COMMIT: &str = "27d5ce7f107fe9357f9df03efb73ab90386fccae";

/// Returns a workflow whose steps begin in line 4.
fn workflow(steps: &str) -> String {
    format!("jobs:\n  test:\n    steps:\n{}\n", steps.lines().map(|line| format!("    {line}")).collect::<Vec<_>>().join("\n"))
}

/// Returns `TARGET VERSION` for each `uses:` key of a workflow that has no fault.
fn uses(text: impl AsRef<[u8]>) -> Vec<String> {
    let definition = read_workflow(text.as_ref());
    assert_eq!(definition.faults, [], "{}", String::from_utf8_lossy(text.as_ref()));
    definition.uses.iter().map(|used| format!("{} {}", used.target, used.comment.as_deref().unwrap_or("-"))).collect()
}

fn entry(value: &str) -> Entry {
    entries(read_workflow(workflow(&format!("- uses: {value}")).as_bytes()), "").remove(0)
}

fn other_purls(entry: &Entry) -> Vec<String> {
    entry.other_purls().map(ToString::to_string).collect()
}

#[test]
fn every_spelling_of_a_step_gives_the_same_reference_and_comment() {
    let steps = [
        "- uses: o/r@main # v1.2.3",
        "- uses: O/R@main\t#v1.2.3",
        "- USES: 'o/r@main'  # v1.2.3",
        "- \"us\\x65s\": \"o/r\\x40main\" # v1.2.3",
        "- uses: !!str o/r@main # v1.2.3",
        "- name: Grüße # v9.9.9\n  uses: &pin o/r@main # v1.2.3\n  # v8.8.8",
        "- { uses: o/r@main, with: { color: ' # v9.9.9', empty: } } # v1.2.3",
        "- uses:\n    o/r@main # v1.2.3",
        "- uses: # v1.2.3\n    o/r@main",
        "- uses: >- # v1.2.3\n    o/r@main\n  name: x # v9.9.9",
        "- uses: | # v1.2.3\n    o/r@main\n  # v9.9.9\n- run: x # v9.9.9",
        "- ? uses\n  : o/r@main # v1.2.3",
        "- env:\n    PIN: &pin o/r@main # v1.2.3\n  uses: *pin",
        "- env:\n    PIN: &pin o/r@main\n  uses: *pin # v1.2.3",
        "- &step\n  uses: o/r@main # v1.2.3\n- *step\n- <<: *step\n  name: again",
        "- <<: [{ name: x }, { uses: o/r@main }] # v1.2.3",
        "- <<: { uses: other/action@v1 }\n  uses: o/r@main # v1.2.3",
        "- parallel:\n  - uses: o/r@main # v1.2.3",
    ];
    for step in steps {
        assert_eq!(uses(workflow(step)), ["o/r@main v1.2.3"], "{step}");
    }
    assert_eq!(uses(workflow("[{ uses: a/a@v1 }, { uses: b/b@v2 }] # v2.0.0").replace("    [", "      [")), ["a/a@v1 -", "b/b@v2 v2.0.0"]);
}

#[test]
fn encodings_and_line_ends_change_neither_references_nor_lines() {
    let text = format!("---\n# Müller\n{}...\n", workflow("- uses: o/r@v1 # v1.2.3").replace("jobs", "Jobs").replace("steps", "STEPS"));
    let expected = read_workflow(text.as_bytes());
    assert_eq!((expected.uses[0].line, expected.uses[0].comment.as_deref()), (6, Some("v1.2.3")));
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    assert_eq!(read_workflow(windows.as_bytes()), expected);
    assert_eq!(read_workflow(&windows.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()), expected);
}

#[test]
fn paths_images_and_reusable_workflows_are_told_apart() {
    let steps = workflow("- uses: ./a//b/\n- uses: .\\a\n- uses: ./\n- uses: $/a\n- uses: Docker://alpine:3");
    let text = format!("{steps}  uses:\n    uses: ./.github/workflows/x.yml\n  far:\n    uses: o/r/.github/workflows/x.yml@v1\n");
    let targets: Vec<_> = read_workflow(text.as_bytes()).uses.into_iter().map(|used| used.target).collect();
    let expected = [
        UseTarget::Local("a/b".into()),
        UseTarget::Local("a".into()),
        UseTarget::Local(String::new()),
        UseTarget::Sibling("a".into()),
        UseTarget::Image("docker://alpine:3".into()),
        UseTarget::Sibling(".github/workflows/x.yml".into()),
        UseTarget::Remote("o/r/.github/workflows/x.yml@v1".parse().unwrap()),
    ];
    assert_eq!(targets, expected);
}

#[test]
fn uses_in_data_scripts_and_comments_is_no_reference() {
    let steps = "- run: |\n    uses: a/a@v1\n  env:\n    uses: b/b@v1\n# - uses: c/c@v1\n- uses: o/r@v1\n  with:\n    uses: d/d@v1";
    let text = workflow(steps) + "    strategy:\n      matrix:\n        include:\n        - uses: e/e@v1\n";
    assert_eq!(uses(text), ["o/r@v1 -"]);
    assert_eq!(read_workflow(b"# disabled\n"), Definition::default());
}

#[test]
fn a_uses_that_cannot_be_read_is_a_fault_with_its_line() {
    let table = [
        ("- uses: o/r@${{ matrix.tag }}", 4, "contains an expression"),
        ("- uses: o/r", 4, "does not end with `@`"),
        ("- uses: checkout@v4", 4, "OWNER/REPOSITORY"),
        ("- uses: docker://", 4, "image name"),
        ("- uses:", 4, "empty or is not a string"),
        ("- uses: [o/r@v1]", 4, "is not a string"),
        ("- uses: o/r@v1\n  Uses: o/r@v2", 5, "more than once"),
        ("- uses:o/r@v1", 4, "a step is not a mapping"),
        ("- ${{ 'uses' }}: o/r@v1", 4, "could stand for `uses`"),
        ("  ${{ fromJSON(inputs.steps) }}", 3, "`steps` is not a list"),
        ("- name:\n    uses: o/r@v1", 5, "indentation"),
        ("- run: x\n- uses: *missing", 5, "not valid YAML"),
        ("- run: x\n   uses: o/r@v1", 5, "not valid YAML"),
        ("- &a [*a]", 4, "contains it"),
        ("- run: x # note\u{2028}    - uses: o/r@v1", 4, "line separator"),
    ];
    for (steps, line, reason) in table {
        assert!(is_workflow(workflow(steps).as_bytes()), "{steps}");
        let faults = read_workflow(workflow(steps).as_bytes()).faults;
        assert!(matches!(faults.as_slice(), [fault] if fault.line == line && fault.reason.contains(reason)), "{steps}: {faults:?}");
    }
}

#[test]
fn the_references_around_a_fault_are_still_read() {
    let text = format!("{}---\n{}", workflow("- uses: a/a\n- uses: b/b@v1\n  uses: c/c@v1"), workflow("- uses: d/d@v1"));
    let definition = read_workflow(text.as_bytes());
    assert_eq!(definition.uses.iter().map(|used| used.line).collect::<Vec<_>>(), [5, 6, 11]);
    assert_eq!(definition.faults.iter().map(|fault| fault.line).collect::<Vec<_>>(), [4, 6, 8]);
}

#[test]
fn bombs_and_oversized_files_are_refused() {
    let chain = |levels: usize, copies: usize| {
        let mut text = "a0: &a0 x\n".to_owned();
        for level in 1..levels {
            writeln!(text, "a{level}: &a{level} [{}]", vec![format!("*a{}", level - 1); copies].join(",")).unwrap();
        }
        text
    };
    let table = [
        (chain(30, 9), "too many values"),
        (chain(100, 1), "nested too deeply"),
        ("- ".repeat(100), "nested too deeply"),
        ("#".repeat(3 << 20), "at most 2097152"),
        ("PK\u{3}\u{4}\0\0".to_owned(), "not a text file"),
    ];
    for (text, reason) in table {
        let faults = read_workflow(text.as_bytes()).faults;
        assert!(faults[0].reason.contains(reason), "{reason}: {faults:?}");
    }
}

#[test]
fn only_a_comment_that_states_a_version_is_a_version_comment() {
    let versions = ["v4", "tag=v4", "pin@v4", "ratchet:o/r@v4", "renovate: tag=v4", "@v4", "v4 (latest)", "v4, see #12", "nosemgrep # v4"];
    for comment in versions.into_iter().chain(["v4 # zizmor: ignore[x]", "v4 zizmor: ignore[x]"]) {
        assert_eq!(version_in_comment(comment), Some("v4"), "{comment}");
    }
    assert_eq!(version_in_comment(" 0.35.0"), Some("0.35.0"));
    assert_eq!(version_in_comment("v2.0.0-beta.1"), Some("v2.0.0-beta.1"));
    for comment in ["", "main", "needs v4", "v4.2.0 breaks the build", "2024-05-01", "see #1234", "3.12", "retries=3", "ratchet:exclude"] {
        assert_eq!(version_in_comment(comment), None, "{comment}");
    }
}

#[test]
fn words_may_introduce_the_version_of_a_pin() {
    let labelled =
        ["pinned to v9.0.0", "Pinned at v9.0.0", "pinned to version 9.0.0", "version v9.0.0", "tag: v9.0.0", "owner/repo@v9.0.0"];
    let followed = ["v9.0.0 (2026-01-02)", "v9.0.0 # zizmor: ignore[x]", "pinned to v9.0.0 because v10 is slow"];
    for comment in labelled.into_iter().chain(followed) {
        assert_eq!(version_in_comment(comment).map(|tag| tag.trim_start_matches('v')), Some("9.0.0"), "{comment}");
    }
    for comment in ["TODO upgrade to v5.0.0", "version v4.2.0 breaks the build", "to v5.0.0", "pinned at 2026-01-02", "pinned to main"] {
        assert_eq!(version_in_comment(comment), None, "{comment}");
    }
}

#[test]
fn a_manifest_says_what_the_action_runs() {
    let node = Runs::Node { using: "node20".into(), main: "dist/a.js".into(), pre: None, post: Some("dist/b.js".into()) };
    let table = [
        ("Runs: { Using: Node20, main: dist/a.js, post: 'dist/b.js' }", Some(node)),
        ("runs: { using: docker, image: Dockerfile }", Some(Runs::Image("Dockerfile".into()))),
        ("runs: { plugin: checkout }", Some(Runs::Plugin("checkout".into()))),
        ("runs: { using: node20 }", None),
        ("runs: { using: wasm, main: a }", None),
        ("name: x", None),
    ];
    for (text, runs) in table {
        let definition = read_manifest(text.as_bytes());
        assert_eq!((definition.faults.is_empty(), definition.runs), (runs.is_some(), runs), "{text}");
    }
    assert_eq!(read_manifest(b"runs: { using: node20, main: a.js, main: b.js }").faults.len(), 1);
    let composite = read_manifest(b"runs:\n  using: composite\n  steps:\n  - uses: o/r@v1\n  - run: node a.js\n    shell: bash\n");
    assert_eq!((composite.runs, composite.uses[0].line), (Some(Runs::Composite), 4));
    assert_eq!(composite.scripts, ["node a.js", "bash"]);
}

#[test]
fn an_entry_has_the_version_that_its_line_claims() {
    let table = [
        (format!("o/r@{COMMIT} # v1.2.3"), Some("v1.2.3"), true),
        (format!("o/r@{COMMIT} # v1"), Some(COMMIT), true),
        ("o/r@v1.2.3 # v9.9.9".to_owned(), Some("v1.2.3"), false),
        ("o/r@v1".to_owned(), None, false),
    ];
    for (value, version, is_pinned) in table {
        let entry = entry(&value);
        assert_eq!((entry.purl.as_ref().unwrap().version(), entry.version.as_deref()), (version, version), "{value}");
        assert_eq!((entry.action().unwrap().is_pinned(), entry.sha256().len()), (is_pinned, usize::from(is_pinned)), "{value}");
        assert_eq!(entry.constraint.is_some(), version.is_none(), "{value}");
    }
}

#[test]
fn resolving_replaces_the_claimed_version_with_the_tags_of_the_commit() {
    let commit: CommitId = COMMIT.parse().unwrap();
    let mut entry = entry(&format!("O/R/dir@{COMMIT} # v9.9.9"));
    assert_eq!(other_purls(&entry), [format!("pkg:github/o/r@{COMMIT}")]);
    entry.resolve_action(&commit, "v1.2.3", &["v1.2.2".into(), "v1.2.3".into()]).unwrap();
    assert_eq!(entry.purl.as_ref().unwrap().to_string(), "pkg:github/o/r@v1.2.3");
    assert_eq!(other_purls(&entry), [format!("pkg:github/o/r@{COMMIT}"), "pkg:github/o/r@v1.2.2".into()]);
    let action = entry.action().unwrap();
    assert_eq!(entry.sha256(), [action.reference().unwrap().name().digest(&commit)].into());
    assert_eq!((action.comment(), action.written()), (Some("v9.9.9"), format!("O/R/dir@{COMMIT}").as_str()));
}

#[test]
fn a_nested_action_keeps_the_line_of_the_project_and_names_its_users() {
    let mut outer = entry("o/r@v1");
    outer.resolve_action(&COMMIT.parse().unwrap(), "v1.0.0", &[]).unwrap();
    let inner = read_workflow(workflow("- run: x\n- uses: $/dir\n- uses: ./dir\n- uses: $/a+b").as_bytes()).uses;
    let sibling = outer.nested_action(inner[0].clone());
    assert_eq!((sibling.line, sibling.action().unwrap().target().to_string()), (Some(4), format!("o/r/dir@{COMMIT}")));
    let local = sibling.nested_action(inner[1].clone());
    let used_by: Vec<_> = local.action().unwrap().used_by().iter().map(ToString::to_string).collect();
    assert_eq!(used_by, ["o/r@v1".to_owned(), format!("o/r/dir@{COMMIT}")]);
    assert!(local.action().unwrap().unchecked_reason().unwrap().contains("workspace"));
    assert!(outer.nested_action(inner[2].clone()).unread.unwrap().contains("line 7 of the definition of o/r@v1"));
}

#[test]
fn only_equal_mentions_are_merged() {
    let values = ["o/r@SHA # v1.0.0", "O/R@SHA # tag=v1.0.0", "o/r@SHA # v2.0.0", "o/r@SHA # v1", "o/r@SHA", "o/r/dir@SHA", "o/r@v1.0.0"];
    let steps = values.map(|value| format!("- uses: {}", value.replace("SHA", COMMIT))).join("\n");
    let lines: Vec<_> = entries(read_workflow(workflow(&steps).as_bytes()), "").iter().map(|entry| entry.line.unwrap()).collect();
    assert_eq!(lines, [4, 6, 7, 8, 9, 10]);
}

#[test]
fn an_entry_of_an_sbom_becomes_an_action_only_on_request() {
    let table = [
        ("pkg:github/o/r@v1", "o/r/dir", Some("o/r/dir@v1")),
        ("pkg:githubactions/o/r@v1.2.3", "actions:o/r", Some("o/r@v1.2.3")),
        ("pkg:github/o/r", "o/r", None),
        ("pkg:npm/r@1.0.0", "r", None),
    ];
    for (purl, name, expected) in table {
        let mut entry = Entry::of_bill(name, None, Some(purl)).unwrap().respelt();
        assert_eq!(entry.action(), None);
        entry.treat_as_action();
        assert_eq!(entry.action().map(|action| action.target().to_string()).as_deref(), expected, "{purl}");
    }
}
