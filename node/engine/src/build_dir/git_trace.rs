//! Finds what a build has asked git about a history that its checkout lacks.

use std::collections::BTreeSet;
use std::io::Read as _;
use std::path::Path;

use quorate_inspect::checkout::tree;

/// The file in the source tree to which git appends each command. A build can write it too, but a build comes from the commit.
pub(super) const TRACE: &str = ".git/trace";
const TRACE_BYTES_MAX: u64 = 1 << 20;

/// Whether a source tree is a checkout without history.
pub(super) fn is_shallow(source: &Path) -> bool {
    source.join(".git/shallow").symlink_metadata().is_ok()
}

/// The subcommands whose answers a whole clone could change. `is_tagged`: the checkout has a tag of its commit.
pub(crate) fn asked_for_history(source: &Path, is_tagged: bool) -> BTreeSet<String> {
    let mut trace = Vec::new();
    if let Ok(Some(file)) = tree::open(source, TRACE.as_ref()) {
        // A part is enough.
        let _ = file.take(TRACE_BYTES_MAX).read_to_end(&mut trace);
    }
    let trace = String::from_utf8_lossy(&trace);
    let commands = trace.lines().filter_map(|line| line.split_once("trace: built-in: git ")).map(|(_, command)| command);
    commands.filter_map(|command| needing_history(command, is_tagged)).map(str::to_owned).collect()
}

/// The subcommand, if its answer depends on other commits or their tags.
fn needing_history(command: &str, is_tagged: bool) -> Option<&str> {
    let words: Vec<_> = command.split(' ').collect();
    let has = |word: &str| words.contains(&word);
    let is_one = has("-1") || has("-n1") || has("--max-count=1") || words.windows(2).any(|pair| pair == ["-n", "1"]);
    let has_path = words.iter().rev().skip(1).any(|word| *word == "--");
    let needs_it = match words[0] {
        "log" | "rev-list" => !is_one || has_path,
        "describe" => !is_tagged,
        "tag" | "for-each-ref" => !command.contains("--points-at"),
        "blame" | "shortlog" => true,
        _ => false,
    };
    needs_it.then_some(words[0])
}

#[cfg(test)]
mod tests {
    use super::needing_history;

    #[test]
    fn questions_about_the_commit_alone_need_no_history() {
        for command in ["rev-list --count HEAD", "log '--format=%an'", "log -1 -- src", "shortlog -s", "tag --list"] {
            assert_eq!(needing_history(command, true), command.split(' ').next());
        }
        for command in ["rev-parse HEAD", "ls-files", "log -n 1 HEAD '--format=%cI'", "log -1 --", "describe", "tag --points-at HEAD"] {
            assert_eq!(needing_history(command, true), None, "{command}");
        }
        assert_eq!(needing_history("describe --always", false), Some("describe"));
    }
}
