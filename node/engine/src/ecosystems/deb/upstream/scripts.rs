//! Judges the build scripts of a release archive that its tag does not have in the same form. Does no I/O.
//!
//! Honest archives have many: autotools generate some and copy others. `docs/spec/build-types.md` has the rule and its limits.

use std::collections::BTreeSet;

/// Scripts that a project writes itself, and that a build reads if they are at the top.
const ENTRIES: &str = "configure configure.ac configure.in acinclude.m4 Makefile.am CMakeLists.txt meson.build build.rs";
/// Other names of build scripts, and their endings.
const NAMES: &str = "Configure Makefile makefile GNUmakefile Makefile.in SConstruct SConscript wscript bootstrap setup.py";
const ENDINGS: &str = "m4 am ac mk cmake sh gyp PL";
/// Files that autoreconf, libtoolize and autopoint replace with their own, also where a project has committed them.
const REPLACED: &str = "aclocal.m4 ar-lib compile config.guess config.rpath config.sub depcomp install-sh ltmain.sh missing \
                        mkinstalldirs test-driver ylwrap Makefile.in.in libtool.m4 ltoptions.m4 ltsugar.m4 ltversion.m4 lt~obsolete.m4 \
                        pkg.m4 gettext.m4 host-cpu-c-abi.m4 iconv.m4 intlmacosx.m4 lib-ld.m4 lib-link.m4 lib-prefix.m4 nls.m4 po.m4 \
                        progtest.m4";
/// Generated scripts, each with the file beside it from which it is made.
const MADE_FROM: [(&str, &str); 5] = [
    ("configure", "configure.ac"),
    ("configure", "configure.in"),
    ("Makefile.in", "Makefile.am"),
    ("Makefile.PL", "dist.ini"),
    ("Build.PL", "dist.ini"),
];
const SHELLS: &str = "sh bash dash $SHELL $CONFIG_SHELL";
/// The line with which autoconf itself pipes text into a shell, for `AC_SUBST_FILE`.
const AUTOCONF_PIPES: [&str; 2] = [r#"$AWK -f "$ac_tmp/subs.awk" | $SHELL"#, r#"$AWK -f "$tmp/subs.awk" | $SHELL"#];

/// The facts about a tag that the rule needs.
pub(super) struct Tagged<'a> {
    pub(super) version: &'a str,
    /// The paths of its files, from the folder that the archive was made of.
    pub(super) paths: BTreeSet<&'a str>,
    /// The lines of its own build scripts that pipe text into a shell. Generated scripts repeat them.
    pub(super) pipes: BTreeSet<String>,
}

/// Whether a build may run the file at `path`.
pub(super) fn is_script(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default();
    [ENTRIES, NAMES, REPLACED].iter().any(|list| has(list, name)) || name.rsplit_once('.').is_some_and(|(_, ending)| has(ENDINGS, ending))
}

/// The lines of a script that pipe text into a shell, reduced to their letters and digits: m4 and make change the quoting.
pub(super) fn pipes(text: &str) -> impl Iterator<Item = String> {
    code(text)
        .filter(|line| feeds_shell(line) && !AUTOCONF_PIPES.contains(line))
        .map(|line| line.replace(|c: char| !c.is_alphanumeric(), ""))
}

impl Tagged<'_> {
    /// Whether the archive's script at `path` counts against it. `committed` is the tag's file at that path.
    pub(super) fn objects_to(&self, path: &str, published: &str, committed: Option<&str>) -> bool {
        if pipes(published).any(|line| !self.pipes.contains(&line)) {
            return true;
        }
        match committed {
            _ if self.is_made_by_tools(path) => false,
            Some(committed) => !self.is_same_code(published, committed),
            None => has(ENTRIES, path) || self.is_stray_macro(path, published),
        }
    }

    fn is_made_by_tools(&self, path: &str) -> bool {
        let (folder, name) = path.split_at(path.rfind('/').map_or(0, |at| at + 1));
        let is_beside = |name: &str| self.paths.contains(format!("{folder}{name}").as_str());
        has(REPLACED, name) || is_beside(&format!("{name}.in")) || MADE_FROM.iter().any(|(made, from)| *made == name && is_beside(from))
    }

    /// Whether no tool would have copied this file into `m4/`: it defines no macro, or the project does not use autoconf.
    fn is_stray_macro(&self, path: &str, text: &str) -> bool {
        let defines = code(text).any(|line| ["defun", "define", "alias"].iter().any(|word| line.to_lowercase().contains(word)));
        let is_used = self.is_made_by_tools("configure") || self.is_made_by_tools("configure.ac");
        path.starts_with("m4/") && path.rsplit('.').next() == Some("m4") && code(text).next().is_some() && !(defines && is_used)
    }

    /// Whether two scripts differ only in comments, indentation and version stamps.
    fn is_same_code(&self, published: &str, committed: &str) -> bool {
        code(published).count() == code(committed).count()
            && code(published).zip(code(committed)).all(|(new, old)| new == old || self.is_stamp(new, old))
    }

    /// Whether `new` is `old` with the version put in, or with a placeholder of `git archive` filled in.
    fn is_stamp(&self, new: &str, old: &str) -> bool {
        let filled = || {
            let (before, rest) = old.split_once("$Format:")?;
            new.strip_prefix(before)?.strip_suffix(rest.split_once('$')?.1)
        };
        new.split_once(self.version).is_some_and(|(before, after)| old.strip_prefix(before).is_some_and(|rest| rest.ends_with(after)))
            || filled().is_some_and(|value| value.replace("->", "").chars().all(|c| c.is_alphanumeric() || " .,:+-_/()".contains(c)))
    }
}

/// The lines of a script that are neither empty nor comments.
fn code(text: &str) -> impl Iterator<Item = &str> {
    let is_comment = |line: &str| {
        (line.starts_with('#') && !line.starts_with("#!") && !line.starts_with("#[")) || line == "dnl" || line.starts_with("dnl ")
    };
    text.lines().map(str::trim).filter(move |line| !line.is_empty() && !is_comment(line))
}

/// Whether a line has a pipe into a shell that reads its commands from there.
fn feeds_shell(line: &str) -> bool {
    let line = line.replace("||", ";").replace("$(SHELL)", "$SHELL").replace(['{', '}', '"', '\''], "");
    let last = line.matches('|').count();
    line.split('|').enumerate().skip(1).any(|(at, stage)| {
        let mut words = stage.split([';', '`', ']', ')', '&']).next().unwrap_or_default().split_whitespace();
        let program = words.next().unwrap_or_default();
        // `sh` also names a processor, in patterns of `case`.
        let is_pattern = !program.contains(['$', '/']) && (at < last || (stage.contains(')') && !line.contains('(')));
        has(SHELLS, program.rsplit('/').next().unwrap_or_default())
            && !is_pattern
            && words.next().is_none_or(|word| word.contains('>') || (word.starts_with('-') && word != "-c"))
    })
}

fn has(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_work_of_tools_passes_and_other_changes_do_not() {
        let paths = ["configure.ac", "src/Makefile.am"].into();
        let tagged = Tagged { version: "1.2", paths, pipes: pipes("echo [own] | sh").collect() };
        for (path, published, committed, objects) in [
            ("configure", "echo new\necho own | sh", Some("echo old"), false),
            ("configure", "cat notes | $SHELL", None, true),
            ("src/Makefile.in", "all: b", Some("all: a"), false),
            ("Makefile.in", "all: b", Some("all: a"), true),
            ("m4/libtool.m4", "new", Some("old"), false),
            ("m4/own.m4", "new", Some("old"), true),
            ("m4/copied.m4", "AC_DEFUN([A], [a=1])", None, false),
            ("m4/copied.m4", "AC_DEFUN([A], [cat notes | $SHELL 2>/dev/null])", None, true),
            ("m4/copied.m4", "echo hello", None, true),
            ("acinclude.m4", "AC_DEFUN([A], [a=1])", None, true),
            ("configure.ac", "dnl Released.\r\nAC_INIT([a], [1.2])\r\n", Some("AC_INIT([a], [next])"), false),
            ("configure.ac", "AC_INIT([a], [1.2]); echo hello", Some("AC_INIT([a], [next])"), true),
            ("configure.ac", "A", Some("A\nCHECK_SANDBOX"), true),
            ("version.sh", "v=' (HEAD -> main, tag: v1)'", Some("v='$Format:%d$'"), false),
            ("version.sh", "v=''; echo 'hello'", Some("v='$Format:%d$'"), true),
        ] {
            assert!(is_script(path));
            assert_eq!(tagged.objects_to(path, published, committed), objects, "{path}: {published}");
        }
    }

    #[test]
    fn a_pipe_into_a_shell_is_told_from_similar_lines() {
        for line in ["a | sh", "a|/bin/bash -e", "x=$(a | sh)", "a | \"${SHELL}\" >log", "a | $(SHELL) | b"] {
            assert_eq!(pipes(line).count(), 1, "{line}");
        }
        for line in ["a || sh", "| sh | shl \\", "arm | sh)", "a | $SHELL ./filter", "a | shuf", "# a | sh", AUTOCONF_PIPES[0]] {
            assert_eq!(pipes(line).count(), 0, "{line}");
        }
    }
}
