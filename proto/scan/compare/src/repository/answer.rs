//! Recognises a git host's definitive answers, such as "repository not found", in git's error messages.
//!
//! Only a definitive answer says something about the repository. Any other error is treated as a failure of the network, the git host
//! or this machine, so the job waits and retries.

/// A definitive answer from a git host about a repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// There is no repository at the URL.
    Absent,
    /// The git host asks for credentials, so the repository is private or does not exist.
    Locked,
    /// The repository does not have the requested branch, tag or commit.
    Lacking,
    /// The repository has moved permanently.
    Moved,
}

/// The patterns for each answer: the prefix of a line, and a substring that must follow the prefix.
///
/// Every non-empty pattern contains a space, so a URL quoted in the same line cannot match it. Status 403 is not listed, because git
/// hosts also send it to clients that they have blocked or rate-limited.
const ANSWERS: [([&str; 2], Answer); 12] = [
    (["fatal: repository '", "' not found"], Answer::Absent),
    (["fatal: ", "' does not appear to be a git repository"], Answer::Absent),
    (["fatal: unable to access '", "The requested URL returned error: 404"], Answer::Absent),
    (["fatal: unable to access '", "The requested URL returned error: 410"], Answer::Absent),
    (["fatal: could not read Username for '", ""], Answer::Locked),
    (["fatal: could not read Password for '", ""], Answer::Locked),
    (["fatal: ", "upload-pack: not our ref "], Answer::Lacking),
    (["fatal: couldn't find remote ref ", ""], Answer::Lacking),
    (["error: no such remote ref ", ""], Answer::Lacking),
    (["error: Server does not allow request for unadvertised object ", ""], Answer::Lacking),
    (["fatal: unable to access '", "The requested URL returned error: 301"], Answer::Moved),
    (["fatal: unable to access '", "The requested URL returned error: 308"], Answer::Moved),
];

impl Answer {
    /// Returns the definitive answer in a git error message, or `None` if the message contains none.
    ///
    /// Lines that begin with `remote:` are ignored, because the server can put any text there.
    pub fn in_message(message: &str) -> Option<Self> {
        let means = |line: &str, [start, part]: [&str; 2]| line.strip_prefix(start).is_some_and(|rest| rest.contains(part));
        message.lines().find_map(|line| ANSWERS.iter().find(|(parts, _)| means(line, *parts)).map(|(_, answer)| *answer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The messages come from git 2.39 and later, without the hints that git prints after them.
    #[test]
    fn only_a_clear_answer_is_about_the_repository() {
        for (message, answer) in [
            ("fatal: repository 'https://forge.example/o/n/' not found", Some(Answer::Absent)),
            ("remote: Repository not found.\nfatal: repository 'https://forge.example/o/n/' not found", Some(Answer::Absent)),
            (
                "fatal: '/srv/o/n' does not appear to be a git repository\nfatal: Could not read from remote repository.",
                Some(Answer::Absent),
            ),
            ("fatal: unable to access 'https://forge.example/o/n/': The requested URL returned error: 410", Some(Answer::Absent)),
            (
                "error: unable to read askpass response from '/bin/false'\nfatal: could not read Username for 'https://forge.example': terminal prompts disabled",
                Some(Answer::Locked),
            ),
            ("fatal: remote error: upload-pack: not our ref 1111111111111111111111111111111111111111", Some(Answer::Lacking)),
            ("fatal: git upload-pack: not our ref 1111111111111111111111111111111111111111", Some(Answer::Lacking)),
            (
                "error: Server does not allow request for unadvertised object 1111111111111111111111111111111111111111",
                Some(Answer::Lacking),
            ),
            ("fatal: couldn't find remote ref refs/tags/v1", Some(Answer::Lacking)),
            ("fatal: unable to access 'https://forge.example/o/n/': The requested URL returned error: 301", Some(Answer::Moved)),
            ("fatal: unable to access 'https://forge.example/o/n/': The requested URL returned error: 302", None),
            ("fatal: unable to access 'https://forge.example/o/n/': The requested URL returned error: 403", None),
            ("fatal: unable to access 'https://forge.example/o/n/': The requested URL returned error: 408", None),
            ("fatal: unable to access 'https://forge.example/o/n/': The requested URL returned error: 429", None),
            ("fatal: unable to access 'https://forge.example/o/n/': The requested URL returned error: 503", None),
            ("fatal: unable to access 'https://forge.example/o/n/': Empty reply from server", None),
            ("fatal: unable to access 'https://forge.example/o/n/': Could not resolve host: forge.example (Domain name not found)", None),
            ("fatal: unable to access 'https://forge.example/o/n/': Failed to connect to forge.example port 443: Connection refused", None),
            ("fatal: unable to access 'https://forge.example/o/n/': Operation timed out after 300000 milliseconds", None),
            ("fatal: unable to access 'https://forge.example/o/n/': transfer closed with 99 bytes remaining to read", None),
            ("fatal: unable to access 'https://forge.example/o/n/': server certificate verification failed. CAfile: none", None),
            ("fatal: unable to access 'https://forge.example/o/n/': CONNECT tunnel failed, response 407", None),
            ("error: RPC failed; HTTP 404 curl 22 The requested URL returned error: 404\nfatal: expected flush after ref listing", None),
            ("error: RPC failed; curl 18 transfer closed with outstanding read data remaining\nfatal: early EOF", None),
            ("fatal: https://forge.example/o/n/info/refs not valid: is this a git repository?", None),
            ("fatal: Authentication failed for 'https://forge.example/o/n/'", None),
            ("remote: fatal: repository 'busy' not found\nfatal: the remote end hung up unexpectedly", None),
            ("fatal: write error: No space left on device", None),
            ("", None),
        ] {
            assert_eq!(Answer::in_message(message), answer, "{message}");
        }
    }
}
