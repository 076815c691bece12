//! The address of npm's change feed. The public registry serves it on another host, and no registry address is built in.

use url::Url;

/// Tells a person which address is meant.
pub const DESCRIPTION: &str = "the database with `_changes`, which npm calls its replication API and serves from a separate host";

/// Why an address cannot be that of the change feed. No message repeats the address, because it may contain a password.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AddressError {
    /// It is no web address.
    #[error("the address of npm's change feed is not an http or https URL")]
    Malformed,
    /// It has a user name or a password.
    #[error("the address of npm's change feed has credentials: leave them out, and put them into the `.netrc` of the node's user")]
    Credentials,
}

/// Validates an address that a person has given.
pub fn parse(text: &str) -> Result<Url, AddressError> {
    let url = text.trim().parse::<Url>().ok().filter(|url| matches!(url.scheme(), "http" | "https")).ok_or(AddressError::Malformed)?;
    if !url.username().is_empty() || url.password().is_some() {
        return Err(AddressError::Credentials);
    }
    // The watch appends `_changes` itself.
    if url.path().ends_with("/_changes") { url.join(".").map_err(|_| AddressError::Malformed) } else { Ok(url) }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn an_address_names_the_database_and_has_no_password() {
        for text in ["https://registry.example/db/", "https://registry.example/db/_changes?since=1"] {
            assert_eq!(parse(text).unwrap().as_str(), "https://registry.example/db/");
        }
        for text in ["registry.example", "ftp://me:hunter2@registry.example", "https://me:hunter2@registry.example"] {
            assert!(!format!("{:#}", parse(text).unwrap_err()).contains("hunter2"), "{text}");
        }
    }
}
