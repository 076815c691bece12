//! Advice for errors that users can fix themselves.

use quorate_verify::Error;
use quorate_verify::server::ServerError;

use crate::commands::affected::query::QueryError;
use crate::commands::compare::UnreadableFile;
use crate::input::settings::MissingSetting;

/// The line that is printed below an error.
pub(crate) fn hint(error: &anyhow::Error) -> Option<String> {
    let server = match (error.downcast_ref(), error.downcast_ref()) {
        (Some(Error::Server(error)), _) | (_, Some(QueryError::Server(error))) => Some(error),
        _ => error.downcast_ref(),
    };
    let of_file = || error.downcast_ref().and_then(UnreadableFile::hint);
    let fixed = error.downcast_ref().map(of_setting).or_else(|| of_server(server?)).or_else(of_file);
    fixed.map(str::to_owned).or_else(|| error.downcast_ref().and_then(QueryError::hint))
}

fn of_setting(missing: &MissingSetting) -> &'static str {
    match missing {
        MissingSetting::Policy(_) => {
            "to check packages without a network of operators, run `quorate scan`. It needs no policy\n\
             hint: a policy lists the operators that you trust. Pass --policy FILE, set QUORATE_POLICY, or write one:\n\
             \x20     quorate trust init --server https://quorate.example\n\
             \x20     quorate trust init --operator alpha=ed25519:… --operator bravo=ed25519:…"
        }
        MissingSetting::Server => "pass --server URL or set QUORATE_SERVER to the address of your network's coordinator",
    }
}

fn of_server(error: &ServerError) -> Option<&'static str> {
    match error {
        ServerError::Address(_) => Some("use a URL such as https://quorate.example or http://127.0.0.1:8080"),
        ServerError::Unreachable { .. } if format!("{error:?}").contains("UnknownIssuer") => {
            Some("this machine does not trust the server's certificate authority: name its file in SSL_CERT_FILE")
        }
        ServerError::Unreachable { .. } => Some("check the URL, and whether the server is running"),
        ServerError::Setup(_) => Some("https needs the system's CA certificates. On Debian install the package `ca-certificates`"),
        ServerError::Refused { error, .. } if error == "unknown-signer" => {
            Some("ask the coordinator's operator to list your key in its policy, under [[person]] or [[operator]]")
        }
        ServerError::NoCoordinator { .. } | ServerError::Malformed { .. } => {
            Some("check the URL: it must be that of the coordinator's start page, with nothing appended")
        }
        _ => None,
    }
}
