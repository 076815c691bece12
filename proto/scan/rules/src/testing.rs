//! Builds packages in memory for tests.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::io::{Cursor, Write as _};

use crate::contents::{Contents, PackagingRules};

/// Packs `files` as version 1.0.0 of a package whose file name is `name`.
pub(crate) fn package(packaging: &dyn PackagingRules, name: &str, files: &[(&str, &str)]) -> Contents {
    let bytes = if packaging.has_top_folder(name) {
        let mut tar = tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast()));
        for (path, text) in files {
            let mut header = tar::Header::new_ustar();
            header.set_size(text.len() as u64);
            header.set_mode(0o644);
            tar.append_data(&mut header, format!("package/{path}"), text.as_bytes()).unwrap();
        }
        tar.into_inner().unwrap().finish().unwrap()
    } else {
        let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
        for (path, text) in files {
            zip.start_file(*path, zip::write::SimpleFileOptions::default()).unwrap();
            zip.write_all(text.as_bytes()).unwrap();
        }
        zip.finish().unwrap().into_inner()
    };
    Contents::of(&bytes, name, "1.0.0", packaging)
}
