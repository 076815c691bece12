//! Tar archives (v7, ustar, GNU, pax), read from their raw blocks in one pass over a stream.
//!
//! Tools disagree about some archives: those with data behind a link, a prefix in a GNU header, a single zero block, or
//! an extension that contradicts its header. An attacker can use that to show different files to different tools, so
//! each such case is a finding. SPEC normal-form: Tar.

use quorate_proto::comparison::AnomalyKind;
use sha2::{Digest as _, Sha256};

use crate::limits::{LimitError, Limits, Quantity, is_absurd_count};
use crate::packed::PackedStream;
use crate::pass::Pass;
use crate::reading::{Codec, Content, Facts, Kind, Member, Reading, describe};
use crate::tape::Tape;
use crate::unpack::{Hold, Sink};
use extension::{Earlier, Pending};
use header::{BLOCK_BYTES, Block, Header};
pub(crate) use stream::Stream;

/// Size of a tar block. The content of a member starts one block behind its header.
pub(crate) const BLOCK_BYTES_64: u64 = 512;

mod extension;
mod header;
mod packer;
mod stream;

/// Longest name or link target of an extension header. No common system can create longer ones.
const NAME_BYTES_MAX: usize = 4096;

/// The conventions that a tar archive follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Style {
    /// Those of tar itself.
    Plain,
    /// Those of a Debian control archive: names begin with `./`.
    DebPart,
    /// Those of the files of a Debian package: names begin with `./`, and modes and owners are restored.
    DebFiles,
}

/// Reads a tar archive, compressed or not, and returns the tape that received its stream.
pub(crate) fn read<'a>(
    (bytes, codec): (&'a [u8], Option<Codec>),
    (style, tape): (Style, Option<Tape>),
    limits: &Limits,
    hold: Hold<'_>,
    reading: &mut Reading<'a>,
) -> Result<Option<Tape>, LimitError> {
    let Some(codec) = codec else {
        return Ok(read_stream(Stream::plain(bytes).with_tape(tape), style, limits, hold, reading)?.into_parts().1);
    };
    let Some(stream) = PackedStream::open(codec, bytes, limits, reading) else { return Ok(None) };
    let stream = read_stream(Stream::packed(stream).with_tape(tape), style, limits, hold, reading)?;
    let (stream, tape) = stream.into_parts();
    if let Some(stream) = stream {
        stream.close(bytes, reading);
    }
    Ok(tape)
}

/// Reads the whole archive into `reading`, and returns the stream, which is then at its end.
fn read_stream<'a>(
    stream: Stream<'a>,
    style: Style,
    limits: &Limits,
    hold: Hold<'_>,
    reading: &mut Reading<'a>,
) -> Result<Stream<'a>, LimitError> {
    let mut reader = TarReader {
        stream,
        style,
        limits,
        hold,
        skeleton: Sha256::new(),
        pending: Pending::default(),
        earlier: Earlier::default(),
        reading,
    };
    while let Next::More = reader.step()? {}
    reader.drain()?;
    let TarReader { stream, skeleton, reading, .. } = reader;
    reading.stream = Some(skeleton.finalize().into());
    Ok(stream)
}

/// Whether there is more to read.
enum Next {
    More,
    End,
}

struct TarReader<'a, 'r, 'h> {
    stream: Stream<'a>,
    style: Style,
    limits: &'r Limits,
    hold: Hold<'h>,
    /// Hash of the stream, with the digest of each content in place of the content.
    skeleton: Sha256,
    /// Values that extension headers set for the next member.
    pending: Pending,
    earlier: Earlier,
    reading: &'r mut Reading<'a>,
}

impl TarReader<'_, '_, '_> {
    fn step(&mut self) -> Result<Next, LimitError> {
        let offset = self.stream.offset();
        let mut block: Block = [0; BLOCK_BYTES];
        let len = self.stream.fill(&mut block)?;
        self.skeleton.update(block.get(..len).unwrap_or_default());
        if len < BLOCK_BYTES {
            if len == 0 {
                self.reading.findings.add_harmless(AnomalyKind::Truncated, None, format!("no end of archive at {offset}"));
            } else {
                self.reading.broken(AnomalyKind::Truncated, None, format!("header cut off at {offset}"));
            }
            return Ok(Next::End);
        }
        if block == [0; BLOCK_BYTES] {
            self.end_of_archive()?;
            return Ok(Next::End);
        }
        match Header::parse(&block) {
            Ok(header) => self.entry(&header, offset),
            Err(fault) => {
                self.reading.broken(fault.kind, None, format!("{} at {offset}", fault.detail));
                Ok(Next::End)
            }
        }
    }

    fn entry(&mut self, header: &Header<'_>, offset: u64) -> Result<Next, LimitError> {
        if matches!(header.type_flag(), b'x' | b'g' | b'L' | b'K') {
            return self.extension(header, offset);
        }
        // Extension headers apply to one member, so the next one starts without them.
        let mut pending = std::mem::take(&mut self.pending);
        let name = pending.name(header, &mut self.reading.findings);
        let link = pending.link(header, &mut self.reading.findings);
        if let Some(mark) = pending.mark {
            self.reading.findings.name_headers(mark, &name);
        }
        let size = pending.size(header, &name, &mut self.reading.findings);
        header.report_faults(&mut self.reading.findings, Some(&name), "");
        let Some(kind) = self.kind(header, &name) else { return Ok(Next::End) };
        if kind != Kind::File && size > 0 {
            // Some tools skip such data, others read it as the next header.
            self.reading.broken(AnomalyKind::HeaderMismatch, Some(&name), format!("{size} bytes of data where there can be none"));
            return Ok(Next::End);
        }
        let count = crate::fields::count64(&self.reading.members) + 1;
        if is_absurd_count(count) {
            self.reading.broken(AnomalyKind::AbsurdSize, None, format!("{count} members or more"));
            return Ok(Next::End);
        }
        Quantity::Members.check(offset, count, self.limits.members_max)?;
        let plain = self.plain_name(&name);
        let Some(content) = self.content(plain, size)? else { return Ok(Next::End) };
        let mut member = Member::new(plain, kind, content);
        member.executable = kind == Kind::File && header.mode() & 0o111 != 0;
        member.has_folder_mode = crate::reading::is_folder_mode(header.mode());
        member.access = (self.style == Style::DebFiles).then(|| header.access(kind).into());
        member.link = match kind {
            Kind::Symlink => Some(link.into()),
            Kind::Hardlink => Some(self.plain_name(&link).into()),
            _ => None,
        };
        member.position = offset;
        let mut facts: Facts<'_> = std::mem::take(&mut pending.facts);
        header.facts().for_each(|(pass, fact)| facts.add(pass, fact));
        if kind == Kind::Directory {
            facts.add(Pass::TarFormat, vec![u8::from(name.ends_with(b"/"))]);
        }
        member.facts = facts.seal();
        self.reading.members.push(member);
        Ok(Next::More)
    }

    /// Removes the `./` that every name in a Debian package begins with.
    fn plain_name<'n>(&self, name: &'n [u8]) -> &'n [u8] {
        match name {
            b"./" if self.style != Style::Plain => b".",
            _ if self.style != Style::Plain => name.strip_prefix(b"./").unwrap_or(name),
            _ => name,
        }
    }

    /// Returns the type of a member. If the type is unknown, so is the meaning of its data: returns `None` to stop.
    fn kind(&mut self, header: &Header<'_>, name: &[u8]) -> Option<Kind> {
        let named_directory = name.ends_with(b"/");
        let kind = match header.type_flag() {
            b'0' | 0 if named_directory => Kind::Directory,
            b'0' | 0 => Kind::File,
            b'1' => Kind::Hardlink,
            b'2' => Kind::Symlink,
            b'3' | b'4' | b'6' => Kind::Special,
            b'5' => Kind::Directory,
            flag => {
                let what = if flag == b'S' { "sparse file" } else { "member type" };
                let detail = format!("{what} `{}`", flag.escape_ascii());
                self.reading.broken(AnomalyKind::UnsupportedFeature, Some(name), detail);
                return None;
            }
        };
        if kind == Kind::File && header.mode() & 0o6000 != 0 {
            self.reading.findings.add(AnomalyKind::SpecialFile, Some(name), "set-user-id or set-group-id bit");
        }
        Some(kind)
    }

    /// Reads a content and its padding. Returns `None` if the stream ends too early.
    fn content(&mut self, name: &[u8], size: u64) -> Result<Option<Content>, LimitError> {
        let mut sink = Sink::new(self.hold.reserve(name, size));
        self.stream.begin_content(size, name, self.hold.bytes_max(name).is_some());
        let mut left = size;
        while left > 0 {
            let piece = self.stream.chunk(usize::try_from(left).unwrap_or(usize::MAX))?;
            if piece.is_empty() {
                self.reading.broken(AnomalyKind::Truncated, Some(name), format!("contents end {left} bytes early"));
                return Ok(None);
            }
            sink.write(piece);
            left = left.saturating_sub(crate::fields::len64(piece));
            // Check the bytes read, not the declared size: a false declaration is the archive's fault, and becomes a finding.
            Quantity::MemberBytes.check(self.stream.offset(), size - left, self.limits.member_bytes_max)?;
        }
        let content = sink.finish();
        self.stream.end_content(content.summary);
        self.skeleton.update(content.summary.digest.as_bytes());
        Ok(self.padding(Some(name), size)?.then_some(content))
    }

    /// Skips the zeros that fill the last block. Returns false if the stream ends too early.
    fn padding(&mut self, name: Option<&[u8]>, size: u64) -> Result<bool, LimitError> {
        let len = usize::try_from(size.wrapping_neg() % 512).unwrap_or(0);
        let mut block: Block = [0; BLOCK_BYTES];
        let Some(padding) = block.get_mut(..len) else { return Ok(false) };
        let got = self.stream.fill(padding)?;
        self.skeleton.update(&*padding);
        if padding.iter().any(|&byte| byte != 0) {
            let detail = format!("padding that is not zero: {}", describe(padding));
            self.reading.findings.add(AnomalyKind::InteriorData, name, detail);
        }
        if got < len {
            self.reading.broken(AnomalyKind::Truncated, name, "padding cut off");
        }
        Ok(got == len)
    }

    fn extension(&mut self, header: &Header<'_>, offset: u64) -> Result<Next, LimitError> {
        let Some(size) = header.size() else { return Ok(Next::End) };
        if header.type_flag() != b'g' {
            self.pending.mark.get_or_insert(self.reading.findings.mark());
        }
        Quantity::ExtensionBytes.check(offset, size, self.limits.extension_bytes_max)?;
        let mut data = vec![0; usize::try_from(size).unwrap_or(0)];
        let got = self.stream.fill(&mut data)?;
        self.skeleton.update(&data);
        if got < data.len() {
            self.reading.broken(AnomalyKind::Truncated, None, format!("extension header at {offset} cut off"));
            return Ok(Next::End);
        }
        if !self.padding(None, size)? {
            return Ok(Next::End);
        }
        header.report_faults(&mut self.reading.findings, None, &format!("extension header at {offset}: "));
        self.pending.take(header, &data, &mut self.earlier, &mut self.reading.findings, &mut self.reading.facts);
        if self.pending.is_sparse {
            self.reading.broken(AnomalyKind::UnsupportedFeature, None, format!("sparse file at {offset}"));
            return Ok(Next::End);
        }
        Ok(Next::More)
    }

    /// Checks the end of the archive: after the first zero block, at least one more, and only zero blocks.
    fn end_of_archive(&mut self) -> Result<(), LimitError> {
        if !self.pending.is_empty() {
            self.reading.findings.add(AnomalyKind::InteriorData, None, "extension header without a member");
        }
        let offset = self.stream.offset();
        let mut hash = Sha256::new();
        let mut is_zero = true;
        loop {
            let piece = self.stream.chunk(usize::MAX)?;
            if piece.is_empty() {
                break;
            }
            is_zero &= piece.iter().all(|&byte| byte == 0);
            hash.update(piece);
        }
        let len = self.stream.offset() - offset;
        let digest: [u8; 32] = hash.finalize().into();
        self.skeleton.update(digest);
        let findings = &mut self.reading.findings;
        if !is_zero {
            let digest = quorate_proto::Digest::from_bytes(digest);
            findings.add(AnomalyKind::TrailingData, None, format!("data after the end of archive: {len} bytes, {digest}"));
        }
        if len < 512 || !len.is_multiple_of(512) {
            findings.add_harmless(AnomalyKind::NonCanonical, None, format!("end of archive of {} bytes", len + 512));
        }
        self.reading.facts.add(Pass::TarFormat, len.to_le_bytes().to_vec());
        Ok(())
    }

    /// Reads to the end of the stream, so that the checksums of its compression can be verified.
    fn drain(&mut self) -> Result<(), LimitError> {
        while !self.stream.chunk(usize::MAX)?.is_empty() {}
        Ok(())
    }
}
