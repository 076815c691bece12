//! Finds the linker flags in a repository's build files, and fills in the release's version, commit and time. Pure.
//!
//! Go leaves these flags out of a program's build information. That is just as well: `-X` sets any variable of the program.

use super::recipes::Recipes;

/// Flags that many projects use. They only leave things out.
const USUAL: [&str; 6] = ["-s -w", "", "-w -s", "-s -w -buildid=", "-w", "-s"];
/// The flags of `GoReleaser` if its configuration has none.
const GORELEASER: &str = "-s -w -X main.version=<version> -X main.commit=<commit> -X main.date=<time> -X main.builtBy=goreleaser";
/// Most flags to read after one `ldflags`, in characters.
const CHARS_MAX: usize = 2000;
/// Most templates to keep, and most of their fillings to try. Each try links the program again.
const TEMPLATES_MAX: usize = 32;
const TRIES_MAX: usize = 8;
/// The ways to write a variable in Make, shells, workflows, `GoReleaser`, Python and JavaScript.
const BRACKETS: [(&str, &str); 5] = [("${{", "}}"), ("{{", "}}"), ("$(", ")"), ("${", "}"), ("{", "}")];
/// The meaning of a variable, by the first part that its name has.
const MEANINGS: [(&[&str], &str); 4] = [
    (&["date", "time"], "<time>"),
    (&["short"], "<short>"),
    (&["commit", "sha", "rev"], "<commit>"),
    (&["version", "tag", "ref", "describe"], "<version>"),
];
const UNKNOWN: &str = "<?>";
const SHORT_COMMIT_CHARS: usize = 7;

/// The values that flags may take from a release.
pub(super) struct Values<'a> {
    pub(super) module: &'a str,
    pub(super) version: &'a str,
    pub(super) commit: &'a str,
    pub(super) times: &'a [String],
}

/// The flags in the build files, with marks such as `<version>` for their variables.
pub(super) fn templates(recipes: &Recipes) -> Vec<String> {
    let mut found = Vec::new();
    for text in &recipes.texts {
        let lower = text.to_ascii_lowercase();
        let after = lower.match_indices("ldflags").map(|(at, word)| text[at + word.len()..].chars().take(CHARS_MAX).collect::<String>());
        found.extend(after.take(TEMPLATES_MAX).map(|rest| flags_at(&marked(&rest))).filter(|flags| !flags.is_empty()));
    }
    found.extend(recipes.has_goreleaser.then(|| GORELEASER.to_owned()));
    distinct(found, TEMPLATES_MAX)
}

/// The flags to try, the likeliest first.
pub(super) fn candidates(templates: &[String], values: &Values<'_>) -> Vec<String> {
    let Values { module, version, commit, times } = *values;
    let mut all = Vec::new();
    for template in templates {
        // A variable before the name of a package is the module's path.
        let template = template.replace(&format!("{UNKNOWN}/"), &format!("{module}/"));
        let template = template.replace("<commit>", commit).replace("<short>", commit.get(..SHORT_COMMIT_CHARS).unwrap_or(commit));
        for versioned in [version.to_owned(), format!("v{version}")].map(|version| template.replace("<version>", &version)) {
            all.extend(times.iter().map(|time| versioned.replace("<time>", time)));
            all.push(versioned);
        }
    }
    all.retain(|flags| !flags.contains('<'));
    distinct(distinct(all, TRIES_MAX).into_iter().chain(USUAL.map(str::to_owned)), usize::MAX)
}

/// Replaces each variable by a mark.
fn marked(mut text: &str) -> String {
    let mut result = String::new();
    while let Some(first) = text.chars().next() {
        let bracketed = BRACKETS.iter().find_map(|(open, close)| text.strip_prefix(open)?.split_once(close));
        let bare = || {
            text.strip_prefix('$').map(|rest| rest.split_at(rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len())))
        };
        if let Some((name, rest)) = bracketed.or_else(bare) {
            let name = name.to_ascii_lowercase();
            result.push_str(
                MEANINGS.iter().find(|(parts, _)| parts.iter().any(|part| name.contains(part))).map_or(UNKNOWN, |(_, mark)| mark),
            );
            text = rest;
        } else {
            result.push(first);
            text = &text[first.len_utf8()..];
        }
    }
    result
}

/// Reads flags up to the first word that is none of the harmless ones.
fn flags_at(text: &str) -> String {
    let words = text.trim_start_matches(['"', '\'', '=', ':']).split(|c: char| c.is_whitespace() || "\"'`\\,[];".contains(c));
    let is_syntax = |word: &str| word.chars().all(|c| "=:+?|>-".contains(c));
    let mut flags: Vec<&str> = Vec::new();
    for word in words.filter(|word| !is_syntax(word)) {
        let is_value = flags.last() == Some(&"-X") && word.contains('=') && !word.starts_with('-');
        if !(is_value || matches!(word, "-s" | "-w" | "-buildid=" | "-X") || word.starts_with("-X=")) {
            break;
        }
        flags.push(word);
    }
    flags.pop_if(|last| *last == "-X");
    flags.join(" ")
}

fn distinct(all: impl IntoIterator<Item = String>, count_max: usize) -> Vec<String> {
    let mut seen = std::collections::BTreeSet::new();
    all.into_iter().filter(|one| seen.insert(one.clone())).take(count_max).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_are_read_from_each_kind_of_build_file() {
        let values = Values { module: "a.example/m", version: "1.2.3", commit: "0123456789", times: &["2024-06-01T00:00:00Z".to_owned()] };
        for (text, expected) in [
            ("GO_FLAGS += \"-ldflags=-s -w -buildid=\" -buildvcs=false", "-s -w -buildid="),
            ("LDFLAGS := -w \\\r\n\t-X '$(PKG)/info.V=$(VERSION)'\r\nall:", "-w -X a.example/m/info.V=1.2.3"),
            (
                "ldflags:\n  - -s -X main.c={{ .ShortCommit }}\n  - -X main.d={{.Date}}\ngoos:",
                "-s -X main.c=0123456 -X main.d=2024-06-01T00:00:00Z",
            ),
            ("go build -ldflags \"-X main.v=v$VERSION -X main.c=${{ github.sha }}\" -o x", "-X main.v=v1.2.3 -X main.c=0123456789"),
            ("run(['go', 'build', '-ldflags', '-w -extld other'])", "-w"),
            // Nobody but the uploader knows the value.
            ("go build -ldflags \"-X main.server=$SERVER\"", USUAL[0]),
            ("é ldflags é {", USUAL[0]),
        ] {
            let recipes = Recipes { texts: vec![text.to_owned()], ..Recipes::default() };
            assert_eq!(candidates(&templates(&recipes), &values)[0], expected, "{text}");
        }
    }
}
