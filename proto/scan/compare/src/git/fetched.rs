//! Reads when mirrors were last fetched, from the files that the mirrors' update jobs write.
//!
//! If a file cannot be read or parsed, the mirror is treated as last fetched in 1970. A release whose commit is missing from the mirror
//! then waits for an update instead of being flagged.

use std::io::ErrorKind;
use std::path::Path;

use quorate_proto::Timestamp;
use quorate_registries::secret::redacted;

/// The name of the file that records the last fetch. It is in the mirror's directory or in a parent directory.
const MARK: &str = "quorate-fetched";

/// A mirror cutoff time, written as `[PREFIX=]TIME`. The mirror may be missing commits that were pushed after this time.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(try_from = "String")]
pub struct MirrorEnd {
    /// The URL of the git host, owner or repository that the cutoff applies to, without a trailing slash. Empty for all mirrors.
    pub(super) prefix: String,
    pub(super) at: Timestamp,
}

/// The error for a string that is not a valid [`MirrorEnd`].
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a valid end of a mirror: expected [PREFIX=]TIME, such as 2026-07-24 or https://github.com/owner=2026-07-24T15:43:11Z"
)]
pub struct MirrorEndError(String);

impl std::str::FromStr for MirrorEnd {
    type Err = MirrorEndError;

    fn from_str(text: &str) -> Result<Self, MirrorEndError> {
        let (prefix, time) = text.rsplit_once('=').unwrap_or(("", text));
        let at = time.parse().or_else(|_| format!("{time}T00:00:00Z").parse()).ok();
        let at = at.filter(|_| prefix.is_empty() || prefix.contains("://")).ok_or_else(|| MirrorEndError(redacted(text)))?;
        Ok(Self { prefix: prefix.trim_end_matches('/').to_owned(), at })
    }
}

impl TryFrom<String> for MirrorEnd {
    type Error = MirrorEndError;

    fn try_from(text: String) -> Result<Self, MirrorEndError> {
        text.parse()
    }
}

/// Reads the file in which the operator states when each mirror was last updated. It has one [`MirrorEnd`] per line.
pub(super) fn in_file(path: &Path) -> Vec<MirrorEnd> {
    let text = std::fs::read(path).and_then(quorate_lockfile::decode_file).map_err(|error| error.to_string());
    let ends = text.and_then(|text| {
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        let ends: Vec<_> = lines.map(str::parse::<MirrorEnd>).collect::<Result<_, _>>().map_err(|error| error.to_string())?;
        if ends.is_empty() { Err("it is empty".to_owned()) } else { Ok(ends) }
    });
    ends.unwrap_or_else(|reason| vec![MirrorEnd { prefix: String::new(), at: unusable(path, &reason) }])
}

/// Returns the fetch time in the nearest [`MARK`] file, searching from `folder` up to `top`.
///
/// If the file is empty, its modification time is used.
pub(super) fn of_folder(folder: &Path, top: &Path) -> Option<Timestamp> {
    let folders = folder.ancestors().take_while(|above| above.starts_with(top));
    folders.map(|above| above.join(MARK)).find_map(|path| {
        let time = match std::fs::read(&path).and_then(quorate_lockfile::decode_file) {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => return None,
            Err(error) => Err(error.to_string()),
            Ok(text) if text.trim().is_empty() => {
                path.metadata().and_then(|meta| meta.modified()).map(Timestamp::from).map_err(|error| error.to_string())
            }
            Ok(text) => text.trim().parse().map_err(|_| "expected a time such as 2026-07-24T15:43:11Z".to_owned()),
        };
        Some(time.unwrap_or_else(|reason| unusable(&path, &reason)))
    })
}

fn unusable(path: &Path, reason: &str) -> Timestamp {
    tracing::warn!(file = %path.display(), reason, "cannot read when the mirror was fetched, so releases that it lacks wait");
    Timestamp::from_unix_seconds(0)
}
