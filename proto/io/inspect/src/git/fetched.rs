//! Reads when mirrors were last fetched, from files that their update jobs write.
//!
//! A file that cannot be understood counts as a mirror without any commit. Releases then wait, and none is accused.

use std::io::ErrorKind;
use std::path::Path;

use quorate_proto::Timestamp;

use super::MirrorEnd;

/// The file in a mirror folder, or in a folder above it.
const MARK: &str = "quorate-fetched";

/// Reads the operator's file, which has one end on each line.
pub(super) fn in_file(path: &Path) -> Vec<MirrorEnd> {
    let text = std::fs::read_to_string(path).map_err(|error| error.to_string());
    let ends = text.and_then(|text| {
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        let ends: Vec<_> = lines.map(str::parse::<MirrorEnd>).collect::<Result<_, _>>().map_err(|error| error.to_string())?;
        if ends.is_empty() { Err("it is empty".to_owned()) } else { Ok(ends) }
    });
    ends.unwrap_or_else(|reason| vec![MirrorEnd::of_all(unusable(path, &reason))])
}

/// The time in the nearest mark from `folder` up to `top`. An empty mark states the time of its last change.
pub(super) fn of_folder(folder: &Path, top: &Path) -> Option<Timestamp> {
    let folders = folder.ancestors().take_while(|above| above.starts_with(top));
    folders.map(|above| above.join(MARK)).find_map(|path| {
        let time = match std::fs::read_to_string(&path) {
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
