//! Reads one file in the format that its name says, lints it and canonicalises its generated files.

use crate::limits::{LimitError, Limits, Quantity};
use crate::lint::{self, Target};
use crate::packed::PackedStream;
use crate::reading::{Codec, Container, Format, Kind, Member, ReadState, Reading};
use crate::tape::Tape;
use crate::tar::{self, Style};
use crate::unpack::{Hold, Sink};
use crate::{ar, deb, fields, manifest, zip};

/// Name given to the only member of a compressed file that is not a tar archive.
pub(crate) const PACKED_MEMBER: &[u8] = b"content";

/// Reads, lints and canonicalises `bytes`. Members whose compressed bytes are those of `known` are not decompressed
/// again.
pub(crate) fn read<'a>(bytes: &'a [u8], file_name: &str, limits: &Limits, known: Option<&Reading<'a>>) -> Result<Reading<'a>, LimitError> {
    read_with(bytes, file_name, limits, known, &mut None)
}

/// Does the same as [`read`], and lets `tape` record or replay the stream of a tar archive.
pub(crate) fn read_with<'a>(
    bytes: &'a [u8],
    file_name: &str,
    limits: &Limits,
    known: Option<&Reading<'a>>,
    tape: &mut Option<Tape>,
) -> Result<Reading<'a>, LimitError> {
    let format = Format::of(file_name);
    let hold = Hold::Manifests(format, limits.manifest_bytes_max);
    let mut reading = read_and_lint(bytes, file_name, limits, hold, Beside { known, tape })?;
    // In an incomplete archive, `RECORD` would seem to list missing files.
    if reading.state == ReadState::Complete {
        manifest::apply(&mut reading, format);
    }
    Ok(reading)
}

/// Reads and lints `bytes`, and keeps the contents that `hold` selects. Generated files are not canonicalised.
pub(crate) fn read_holding<'a>(bytes: &'a [u8], file_name: &str, limits: &Limits, hold: Hold<'_>) -> Result<Reading<'a>, LimitError> {
    read_and_lint(bytes, file_name, limits, hold, Beside { known: None, tape: &mut None })
}

fn read_and_lint<'a>(
    bytes: &'a [u8],
    file_name: &str,
    limits: &Limits,
    hold: Hold<'_>,
    beside: Beside<'_, 'a>,
) -> Result<Reading<'a>, LimitError> {
    Quantity::FileBytes.check(0, fields::len64(bytes), limits.file_bytes_max)?;
    let (container, format) = (Container::of(file_name), Format::of(file_name));
    let mut reading = read_container(bytes, container, limits, hold, beside)?;
    match container {
        // `deb` lints the nested archives itself, each for its own target.
        Container::Deb | Container::Opaque => {}
        _ if format == Format::Npm => lint::members(&mut reading, Target::StrippedFolder),
        _ => lint::members(&mut reading, Target::Folder),
    }
    if reading.state == ReadState::Complete {
        manifest::check_sizes(&reading, format, limits)?;
    }
    Ok(reading)
}

/// Reads `bytes` again to get the contents that `hold` selects. Formats with random access skip all others.
pub(crate) fn reread<'a>(bytes: &'a [u8], container: Container, limits: &Limits, hold: Hold<'_>) -> Result<Reading<'a>, LimitError> {
    read_container(bytes, container, limits, hold, Beside { known: None, tape: &mut None })
}

/// What a reading shares with the reading of the other archive.
struct Beside<'r, 'a> {
    known: Option<&'r Reading<'a>>,
    tape: &'r mut Option<Tape>,
}

fn read_container<'a>(
    bytes: &'a [u8],
    container: Container,
    limits: &Limits,
    hold: Hold<'_>,
    Beside { known, tape }: Beside<'_, 'a>,
) -> Result<Reading<'a>, LimitError> {
    let mut reading = Reading::new(container, limits.anomalies_max);
    match container {
        Container::Zip => zip::read(bytes, limits, hold, known, &mut reading)?,
        Container::Tar(codec) => *tape = tar::read((bytes, codec), (Style::Plain, tape.take()), limits, hold, &mut reading)?,
        Container::Packed(codec) => read_packed(bytes, codec, limits, hold, &mut reading)?,
        Container::Ar => ar::read(bytes, limits, hold, &mut reading)?,
        Container::Deb => deb::read(bytes, limits, hold, &mut reading)?,
        Container::Opaque => {}
    }
    Ok(reading)
}

fn read_packed<'a>(bytes: &'a [u8], codec: Codec, limits: &Limits, hold: Hold<'_>, reading: &mut Reading<'a>) -> Result<(), LimitError> {
    let Some(mut stream) = PackedStream::open(codec, bytes, limits, reading) else { return Ok(()) };
    let mut sink = Sink::new(hold.bytes_max(PACKED_MEMBER));
    loop {
        let piece = stream.chunk(usize::MAX)?;
        if piece.is_empty() {
            break;
        }
        sink.write(piece);
    }
    let content = sink.finish();
    Quantity::MemberBytes.check(0, content.summary.size, limits.member_bytes_max)?;
    reading.stream = Some(*content.summary.digest.as_bytes());
    reading.members.push(Member::new(PACKED_MEMBER, Kind::File, content));
    stream.close(bytes, reading);
    Ok(())
}
