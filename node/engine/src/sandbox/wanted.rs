//! Finds out which host a command wanted to reach. Pure.

use super::{Finished, Violation};

/// What node, curl, git, wget and go print before the name of a host that they cannot reach.
const MARKS: [&str; 6] = [
    "getaddrinfo ENOTFOUND ",
    "getaddrinfo EAI_AGAIN ",
    "connect ENETUNREACH ",
    "Could not resolve host: ",
    "unable to resolve host address ",
    "dial tcp: lookup ",
];
/// Longest name of a host.
const HOST_BYTES_MAX: usize = 253;

/// The host that a command asked for. `None` unless the kernel counted an attempt, because a command can print anything.
pub fn wanted_host(finished: &Finished) -> Option<&str> {
    let is_counted = finished.violations.iter().any(|violation| matches!(violation, Violation::Network { .. }));
    host_in(&finished.log_tail).filter(|_| is_counted)
}

/// The host that a command says it cannot reach.
pub(super) fn host_in(log: &str) -> Option<&str> {
    let (_, named) = MARKS.iter().find_map(|mark| log.split_once(mark))?;
    let host = named.trim_start_matches(['\'', '"', '‘']).split(|c: char| !c.is_ascii_alphanumeric() && !".-:".contains(c)).next()?;
    Some(host.trim_end_matches([':', '.'])).filter(|host| (1..=HOST_BYTES_MAX).contains(&host.len()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sandbox::Exit;

    #[test]
    fn a_host_is_named_if_the_build_printed_it_and_the_kernel_counted_an_attempt() {
        let wanted = |log: &str, is_counted: bool| {
            let violations = is_counted.then_some(Violation::Network { unroutable: 0, refused_datagrams: 2 }).into_iter().collect();
            let finished =
                Finished { exit: Exit::Code(1), log_tail: log.to_owned(), seconds: 1.0, violations, limits_in_force: Vec::new() };
            wanted_host(&finished).map(str::to_owned)
        };
        for log in [
            "Error: getaddrinfo EAI_AGAIN files.example\n    at x",
            "curl: (6) Could not resolve host: files.example",
            "wget: unable to resolve host address ‘files.example’",
            "Get \"https://files.example/x\": dial tcp: lookup files.example: no such host",
        ] {
            assert_eq!(wanted(log, true).as_deref(), Some("files.example"), "{log}");
            assert_eq!(wanted(log, false), None, "{log}");
        }
        assert_eq!(wanted("error TS2304", true), None);
        assert_eq!(wanted("getaddrinfo ENOTFOUND \n", true), None);
    }
}
