//! Decides whether an answer is what a registry published, or something that stood in its way: a login page, half a
//! file, or a file that was compressed for transport.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, ErrorKind, Read, Seek as _, SeekFrom};
use std::path::Path;

use flate2::read::MultiGzDecoder;
use reqwest::header::{CONTENT_ENCODING, HeaderMap};

const GZIP: &[u8] = &[0x1f, 0x8b];
const ZIP: &[u8] = b"PK\x03\x04";
const AR: &[u8] = b"!<arch>\n";
const XZ: &[u8] = &[0xfd, b'7', b'z', b'X', b'Z'];
/// The end record of a zip file, and the largest distance of its begin from the end of the file.
const ZIP_END: &[u8] = b"PK\x05\x06";
const ZIP_END_BYTES_MAX: u64 = 22 + 65_535;
const XZ_END: [u8; 2] = *b"YZ";
/// Where an `ar` header has the size of its member, and the length of the header.
const AR_SIZE: std::ops::Range<usize> = 48..58;
const AR_HEADER_BYTES: usize = 60;
/// Most bytes to unpack while looking for the end of a gzip file.
const UNPACKED_BYTES_MAX: u64 = 1 << 30;

/// Whether a text is a web page, such as the login page of a network.
pub fn is_web_page(bytes: &[u8]) -> bool {
    let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes).trim_ascii_start();
    let begins = |word: &[u8]| bytes.get(..word.len()).is_some_and(|begin| begin.eq_ignore_ascii_case(word));
    begins(b"<!doctype html") || begins(b"<html") || begins(b"<head") || begins(b"<body")
}

/// Whether a text is a web page or an error message in XML or JSON. No published archive begins like one.
pub fn is_message(bytes: &[u8]) -> bool {
    let text = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes).trim_ascii_start();
    text.starts_with(b"<") || text.starts_with(b"{")
}

/// Says why a downloaded file cannot be the published archive: it is empty, cut, or a message. `None` if it may be one.
pub fn fault(path: &Path) -> io::Result<Option<&'static str>> {
    let mut file = BufReader::new(File::open(path)?);
    let head = file.fill_buf()?.to_vec();
    let is_whole = if head.starts_with(ZIP) {
        has_zip_end(&mut file)?
    } else if head.starts_with(GZIP) {
        has_gzip_end(file)
    } else if head.starts_with(AR) {
        has_ar_end(&mut file)?
    } else if head.starts_with(XZ) {
        has_xz_end(&mut file)?
    } else {
        true
    };
    Ok(match () {
        () if head.is_empty() => Some("the answer is empty"),
        () if is_message(&head) => Some("the answer is a web page or an error message"),
        () if !is_whole => Some("the answer is only the first part of a file"),
        () => None,
    })
}

fn has_zip_end(file: &mut BufReader<File>) -> io::Result<bool> {
    let length = file.get_ref().metadata()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(ZIP_END_BYTES_MAX)))?;
    let mut tail = Vec::new();
    file.take(ZIP_END_BYTES_MAX).read_to_end(&mut tail)?;
    Ok(tail.windows(ZIP_END.len()).any(|word| word == ZIP_END))
}

fn has_gzip_end(file: BufReader<File>) -> bool {
    let read = io::copy(&mut MultiGzDecoder::new(file).take(UNPACKED_BYTES_MAX), &mut io::sink());
    // Other damage is not a sign of a cut.
    read.err().is_none_or(|error| error.kind() != ErrorKind::UnexpectedEof)
}

fn has_xz_end(file: &mut BufReader<File>) -> io::Result<bool> {
    let mut end = [0; XZ_END.len()];
    let length = file.get_ref().metadata()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(XZ_END.len() as u64)))?;
    file.read_exact(&mut end)?;
    // Zeros may follow the last stream.
    Ok(end == XZ_END || end == [0; XZ_END.len()])
}

fn has_ar_end(file: &mut BufReader<File>) -> io::Result<bool> {
    let length = file.get_ref().metadata()?.len();
    let mut at = AR.len() as u64;
    // A member of odd length has one more byte after it, which may be missing at the end.
    while at.next_multiple_of(2) < length {
        at = at.next_multiple_of(2);
        let mut header = [0; AR_HEADER_BYTES];
        file.seek(SeekFrom::Start(at))?;
        if file.read_exact(&mut header).is_err() {
            return Ok(false);
        }
        let size = std::str::from_utf8(&header[AR_SIZE]).ok().and_then(|text| text.trim().parse::<u64>().ok());
        let Some(size) = size else { return Ok(true) };
        at += AR_HEADER_BYTES as u64 + size;
    }
    Ok(at <= length)
}

/// How an answer was compressed for transport, in lower case.
pub fn encoding(headers: &HeaderMap) -> Option<String> {
    headers.get(CONTENT_ENCODING).and_then(|value| value.to_str().ok()).map(str::to_ascii_lowercase)
}

/// Unpacks a page that was compressed for transport.
pub fn unpacked(bytes: Vec<u8>, encoding: Option<&str>, limit: u64) -> io::Result<Vec<u8>> {
    match encoding.map(str::trim) {
        None | Some("" | "identity") => Ok(bytes),
        Some("gzip" | "x-gzip") => {
            let mut plain = Vec::new();
            // One byte more than the limit, so that the caller notices a larger page.
            MultiGzDecoder::new(&bytes[..]).take(limit.saturating_add(1)).read_to_end(&mut plain)?;
            Ok(plain)
        }
        Some(other) => Err(io::Error::other(format!("it is compressed as {other:.20}, which nobody asked for"))),
    }
}

/// Opens what is inside of a file that was compressed for transport, although nobody asked for it. `None` if the file is
/// itself the published one: some servers describe every `.tar.gz` as compressed.
pub(super) fn inside(path: &Path) -> Option<impl Read + use<>> {
    let open = || Some(MultiGzDecoder::new(BufReader::new(File::open(path).ok()?)));
    let mut head = [0; 8];
    open()?.read_exact(&mut head).ok()?;
    if [GZIP, ZIP, AR, XZ].iter().any(|magic| head.starts_with(magic)) { open() } else { None }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::io::Write as _;

    use super::*;

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut gz = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gz.write_all(bytes).unwrap();
        gz.finish().unwrap()
    }

    fn file(bytes: &[u8]) -> tempfile::NamedTempFile {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(bytes).unwrap();
        file
    }

    fn fault_of(bytes: &[u8]) -> Option<&'static str> {
        fault(file(bytes).path()).unwrap()
    }

    #[test]
    fn a_part_of_an_archive_is_told_from_a_whole_one() {
        let zip = [ZIP, &[0; 100], ZIP_END, &[0; 18]].concat();
        let member = format!("{:<48}{:<10}`\n{}", "debian-binary", 4, "2.0\n");
        let ar = [AR, member.as_bytes(), member.as_bytes()].concat();
        let xz = [XZ, &[1; 40], &XZ_END].concat();
        for whole in [zip, gzip(&[7; 5000]), ar, xz] {
            assert_eq!(fault_of(&whole), None);
            assert!(fault_of(&whole[..whole.len() / 2]).unwrap().contains("first part"), "{:?}", &whole[..8]);
        }
    }

    #[test]
    fn a_member_of_odd_length_is_followed_by_padding() {
        let member = format!("{:<48}{:<10}`\nodd\n", "control.tar.zst", 3);
        let whole = [AR, member.as_bytes(), member.as_bytes()].concat();
        let is_cut = |missing: usize| fault_of(&whole[..whole.len() - missing]).is_some();
        assert_eq!([0, 1, 2, 30].map(is_cut), [false, false, true, true]);
    }

    #[test]
    fn pages_of_a_network_are_no_archives() {
        for page in ["<!DOCTYPE html><html>", "\n <HTML lang=x>", "\u{feff}<!doctype HTML>"] {
            assert!(is_web_page(page.as_bytes()) && fault_of(page.as_bytes()).unwrap().contains("web page"), "{page}");
        }
        assert!(fault_of(b"{\"error\":\"quota\"}").unwrap().contains("error message") && !is_web_page(b"<?xml"));
        assert_eq!((fault_of(b""), fault_of(b"other bytes")), (Some("the answer is empty"), None));
    }

    #[test]
    fn compression_for_transport_is_taken_off_once() {
        assert_eq!(unpacked(gzip(b"page"), Some("gzip"), 10).unwrap(), b"page");
        assert_eq!(unpacked(gzip(&vec![0; 1 << 20]), Some("gzip"), 10).unwrap().len(), 11);
        assert!(unpacked(gzip(b"page")[..9].to_vec(), Some("gzip"), 10).is_err() && unpacked(vec![], Some("br"), 10).is_err());
        let archive = gzip(b"the files of an archive");
        let mut found = Vec::new();
        inside(file(&gzip(&archive)).path()).unwrap().read_to_end(&mut found).unwrap();
        assert_eq!(found, archive);
        assert!(inside(file(&archive).path()).is_none() && inside(file(b"PK").path()).is_none());
    }
}
