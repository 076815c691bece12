//! Publishers' files and unsigned findings: no panic, and findings that are signed give a file that readers accept.

use quorate_proto::{SecretKey, Timestamp};
use quorate_publishers::{Findings, FolderUrl, Publication, publish};

pub(super) fn run(bytes: &[u8]) {
    let root = SecretKey::from_seed(&[1; 32]);
    let now = Timestamp::from_unix_seconds(4_000_000_000);
    if let Ok(publication) = Publication::verify(bytes, root.operator_id(), None, now) {
        assert!(publication.results().all(|result| result.operator() == root.operator_id()));
    }
    if let Ok(findings) = Findings::parse(bytes) {
        let count = findings.results.len();
        if let Ok(written) = publish(findings, None, &root, &SecretKey::from_seed(&[2; 32]), now) {
            let read = Publication::verify(&written.bytes(), root.operator_id(), None, now).expect("the writer's own file");
            assert_eq!(read.results().count(), count);
        }
    }
    if let Some(url) = str::from_utf8(bytes).ok().and_then(|text| text.parse::<FolderUrl>().ok()) {
        assert_eq!(url.as_str().parse(), Ok(url.clone()));
    }
}
