"""Writes tar and zip archives header by header, because the standard library refuses to write most ambiguous archives."""

import gzip
import struct
import tarfile
import zlib
from dataclasses import dataclass

TAR_BLOCK_BYTES = 512
TAR_TIME = 499162500
# The first of January 1980, which is the earliest date of the zip format.
ZIP_DATE = 0x21
ZIP_UTF8_FLAG = 0x800
ZIP_MADE_ON_UNIX = 0x314


@dataclass
class Member:
    name: str
    content: bytes = b""
    # A type flag of the tar format. A zip archive expresses links and directories by the mode.
    kind: bytes = tarfile.REGTYPE
    link: str = ""
    mode: int = 0o644
    # Only in a tar archive: the blocks that precede the header, a size that differs from the content's, and a new gzip stream.
    preamble: bytes = b""
    stated_size: int | None = None
    starts_stream: bool = False
    # Only in a zip archive: another name for the local header, an extra field, and whether the central directory has the member.
    local_name: str = ""
    extra: bytes = b""
    is_listed: bool = True


def tar_entry(member: Member) -> bytes:
    header = tarfile.TarInfo(member.name)
    header.type = member.kind
    header.linkname = member.link
    header.mode = member.mode
    header.mtime = TAR_TIME
    header.size = len(member.content) if member.stated_size is None else member.stated_size
    padding = bytes(-len(member.content) % TAR_BLOCK_BYTES)
    return member.preamble + header.tobuf(tarfile.PAX_FORMAT) + member.content + padding


def pax_header(kind: bytes, key: str, value: str) -> bytes:
    """Returns an extended header with one record."""
    record = f" {key}={value}\n".encode()
    # The length at the start of a record counts its own digits.
    length = len(record) + len(str(len(record) + len(str(len(record)))))
    return tar_entry(Member("PaxHeader", str(length).encode() + record, kind))


def long_name_header(name: str) -> bytes:
    return tar_entry(Member("././@LongLink", name.encode() + b"\0", tarfile.GNUTYPE_LONGNAME))


def tar_archive(members: list[Member]) -> bytes:
    streams = [b""]
    for member in members:
        if member.starts_stream:
            streams.append(b"")
        streams[-1] += tar_entry(member)
    streams[-1] += bytes(2 * TAR_BLOCK_BYTES)
    return b"".join(gzip.compress(stream, mtime=0) for stream in streams)


def unicode_path_field(stated_name: str, name: str) -> bytes:
    """Returns the extra field by which some readers of zip archives replace a member's name."""
    body = struct.pack("<BI", 1, zlib.crc32(stated_name.encode())) + name.encode()
    return struct.pack("<HH", 0x7075, len(body)) + body


def zip_archive(members: list[Member]) -> bytes:
    body = b""
    directory = []
    for member in members:
        content = member.link.encode() or member.content
        file_type = 0o120000 if member.link else 0o040000 if member.kind == tarfile.DIRTYPE else 0o100000
        name = member.name.encode()
        local_name = member.local_name.encode() or name
        shared = struct.pack("<5H3I", 20, ZIP_UTF8_FLAG, 0, 0, ZIP_DATE, zlib.crc32(content), len(content), len(content))
        if member.is_listed:
            place = struct.pack("<5H2I", len(name), len(member.extra), 0, 0, 0, (file_type | member.mode) << 16, len(body))
            directory.append(b"PK\1\2" + struct.pack("<H", ZIP_MADE_ON_UNIX) + shared + place + name + member.extra)
        body += b"PK\3\4" + shared + struct.pack("<2H", len(local_name), len(member.extra)) + local_name + member.extra + content
    listing = b"".join(directory)
    return body + listing + b"PK\5\6" + struct.pack("<4H2IH", 0, 0, len(directory), len(directory), len(listing), len(body), 0)
