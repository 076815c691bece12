//! Tests which values `git archive` can write for the placeholders of `export-subst`.

use quorate_normalize::ArchiveMember;
use quorate_proto::Digest;
use quorate_proto::comparison::Executable;

use super::*;
use crate::contents::Contents;
use crate::packaging::npm::NpmPackaging;

const ID: &str = "0123456789abcdef0123456789abcdef01234567";

fn is_accepted(path: &str, template: &str, published: &str) -> bool {
    let values = [("H", ID), ("cI", "2024-01-02T03:04:05+00:00"), ("s", "Fix it"), ("n", "\n"), ("P", ID)];
    let commit = CommitFields { values: values.map(|(name, value)| (name, value.to_owned())).into(), refs: "tag: v1.2.3".to_owned() };
    let mut file = Contents::of(b"", path, "1.2.3", &NpmPackaging).members.remove(0);
    let content = published.as_bytes();
    file.path = path.to_owned();
    file.packed =
        ArchiveMember { name: path.to_owned(), digest: Digest::of(content), executable: Executable::Code, content: Some(content.into()) };
    is_expansion(template.as_bytes(), &file, &commit)
}

/// Returns whether `value` is accepted for `format` in a Python string.
fn is_accepted_in_string(format: &str, value: &str) -> bool {
    is_accepted("a.py", &format!("A = \"$Format:{format}$\"\nrun()\n"), &format!("A = \"{value}\"\nrun()\n"))
}

#[test]
fn values_that_follow_from_the_commit_must_match() {
    let good = [("%H", ID), ("%h", "0123456"), ("%p", "01234"), ("%s: 5%% %x41", "Fix it: 5% A"), ("%cI", "2024-01-02T03:04:05Z")];
    for (format, value) in good {
        assert!(is_accepted_in_string(format, value), "{format}");
    }
    for (format, value) in [("%H", "0123456"), ("%h", "012"), ("%h", "0123457"), ("%s", "Fix"), ("%G?", "N"), ("%H", "$Format:%H$")] {
        assert!(!is_accepted_in_string(format, value), "{format} {value}");
    }
}

#[test]
fn the_refs_of_any_clone_are_accepted_in_a_string() {
    for (format, value) in [
        ("%d", " (HEAD -> release/1.x, tag: v1.2.3, tag: @demo/core@1.2.3, refs/pull/7/head)"),
        ("%d", ""),
        ("%D, %h", "grafted, tag: v1.2.3, next, 0123456"),
        ("%h%d", "0123456 (next)"),
        ("%(describe:tags=true,match=*[0-9]*)", "v1.2.2-4-g0123456"),
        ("%(describe)", "%(describe)"),
    ] {
        assert!(is_accepted_in_string(format, value), "{format} {value}");
    }
}

#[test]
fn refs_cannot_carry_code() {
    for value in ["a\"+evil()+\"b", "a\\x41", "a\nb", "{evil}", "${a}", "a;b", "`a`", "a b", "a(b)", "../a", "/a", "a*/b", "a'b"] {
        assert!(!is_accepted_in_string("%D", value), "{value}");
        assert!(!is_accepted_in_string("%d", &format!(" ({value})")), "{value}");
        assert!(!is_accepted_in_string("%(describe)", value), "{value}");
    }
    assert!(!is_accepted_in_string("%(describe)", "v1.2.2-4-gabcdef0"), "a description of another commit");
}

#[test]
fn no_other_change_is_accepted() {
    let template = "A = \"$Format:%D$\"\nrun()\n";
    for published in ["A = \"main\"\nrun()\nevil()\n", "evil()\nA = \"main\"\nrun()\n", "A = \"main\"\n", "A = \"main\"\nrun(1)\n"] {
        assert!(!is_accepted("a.py", template, published), "{published}");
    }
}

#[test]
fn unknown_refs_are_accepted_only_where_they_cannot_run() {
    let accepts = |path: &str, text: &str, value: &str| is_accepted(path, &text.replace('?', "$Format:%D$"), &text.replace('?', value));
    for (path, text) in [("a.py", "# ?\n"), ("a.js", "/* ? */ run();"), ("a.ts", "const a: string = '?';"), ("a.txt", "refs: ?\n")] {
        assert!(accepts(path, text, "os.abort"), "{path} {text}");
    }
    for (path, text) in [
        ("a.py", "?()\n"),
        ("a.py", "A = f'{?()}'\n"),
        ("a.js", "`${?()}`"),
        ("a.js", "'a', ?()"),
        ("a.js", "require('?')"),
        ("a.sh", "\"?\"\n"),
    ] {
        assert!(!accepts(path, text, "os.abort"), "{path} {text}");
    }
    assert!(accepts("a.c", "char *refs = \"?\";\n", "HEAD -> main, tag: v1.2.3"));
}
