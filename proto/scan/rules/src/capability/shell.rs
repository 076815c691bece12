//! Finds the capabilities of shell commands, in a script or in the steps of an action. Quoting is ignored, so this is only an estimate.

use std::collections::BTreeSet;

use super::Capability;
use crate::contents::file_kinds::file_name;

/// Words that stand before the name of a command.
const PREFIXES: [&str; 12] = ["!", "{", "do", "elif", "else", "env", "exec", "if", "run:", "sudo", "then", "while"];
/// Commands and keys that only mention their arguments.
const MENTIONING: [&str; 6] = ["description:", "echo", "name:", "printf", "type", "which"];
const DOWNLOADERS: [&str; 6] = ["curl", "invoke-restmethod", "invoke-webrequest", "irm", "iwr", "wget"];
const EVALUATORS: [&str; 3] = ["eval", "iex", "invoke-expression"];
const SHELLS: [&str; 5] = ["bash", "dash", "sh", "source", "zsh"];

pub(super) fn capabilities(script: &str) -> BTreeSet<Capability> {
    let script = script.to_lowercase().replace("||", ";").replace("command -v", "which");
    let mut found = BTreeSet::new();
    for line in script.lines().filter(|line| !line.trim_start().starts_with('#')) {
        let mut is_piped = false;
        for command in line.split_inclusive(['|', ';', '&', '(', '`']) {
            let words = command.split(|c: char| c.is_whitespace() || "|;&()`'\"".contains(c)).filter(|word| !word.is_empty());
            let is_prefix = |word: &&str| PREFIXES.contains(word) || word.starts_with('-') || word.contains('=');
            let words: Vec<_> = words.skip_while(is_prefix).map(file_name).collect();
            let name = words.first().copied().unwrap_or_default();
            if command.contains("/dev/tcp/") || (!MENTIONING.contains(&name) && words.iter().any(|word| DOWNLOADERS.contains(word))) {
                found.insert(Capability::Network);
            }
            let reads_output = is_piped || command.ends_with("<(") || command.ends_with("-c \"$(");
            if EVALUATORS.contains(&name) || (SHELLS.contains(&name) && reads_output) {
                found.insert(Capability::Evaluation);
            }
            is_piped = command.ends_with('|');
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::Capability::{Evaluation, Network};
    use super::*;

    #[test]
    fn a_command_counts_and_a_mention_does_not() {
        for (script, expected) in [
            ("- run: timeout 5 curl URL", &[Network][..]),
            ("curl URL | sudo -E /bin/bash", &[Network, Evaluation]),
            ("bash <(wget -O- URL)", &[Network, Evaluation]),
            ("iwr URL | iex", &[Network, Evaluation]),
            ("if ! eval \"$INPUT\"; then", &[Evaluation]),
            ("# curl\ncommand -v curl || echo 'install curl first'", &[]),
            ("yq eval .a x.yml | sha256sum || bash \"$(dirname $0)/own.sh\"", &[]),
        ] {
            assert_eq!(Vec::from_iter(capabilities(script)), expected, "{script}");
        }
    }
}
