//! The passes: each drops one kind of detail from an archive, and has a name, a version and a risk.
//!
//! SPEC normal-form: Passes.

use std::fmt;

use quorate_proto::comparison::Risk;

/// All passes that exist. Policies and results refer to them by [`name`](Self::name).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pass {
    /// DOS date and time of zip members.
    ZipTimes,
    /// Host system and versions in zip headers, and internal attributes.
    ZipHostAndVersion,
    /// Data descriptors, zip64 fields and the UTF-8 flag on ASCII names.
    ZipLayout,
    /// Sizes that a zip64 field repeats, though they fit into the local header. Python before 3.11.4 writes them if zip64 is forced.
    ZipRepeatedSizes,
    /// Compression method, level and bytes of zip members.
    ZipCompression,
    /// Extra fields with times.
    ZipExtraTimestamps,
    /// Extra fields with numeric owners.
    ZipExtraOwner,
    /// Order of members in the archive, and order of their bytes in the file.
    MemberOrder,
    /// Permissions other than the executable bit.
    ModeBits,
    /// Times in tar headers and pax records.
    TarTimes,
    /// Owners, groups and device numbers in tar headers and pax records.
    TarOwner,
    /// Dialect of tar, and how names and numbers are written in it.
    TarFormat,
    /// Comments in pax headers, such as the commit that `git archive` writes.
    TarComment,
    /// Pax records about the packer's own machine, such as `NODETAR.*`, and names that the header has already.
    TarPackerRecords,
    /// Fields of the gzip header.
    GzipHeader,
    /// The deflate bytes in a gzip file.
    GzipCompression,
    /// How an xz stream is compressed.
    XzCompression,
    /// How a zstd frame is compressed.
    ZstdCompression,
    /// How a bzip2 stream is compressed.
    Bzip2Compression,
    /// Times, owners and spelling of the headers of a Unix archive.
    ArHeader,
    /// How the two tar archives in a Debian package are compressed, as far as their names say so.
    DebCompressor,
    /// Order of lines and spelling of hash names in a wheel's `RECORD`.
    WheelRecord,
    /// Order of fields in a wheel's `METADATA`.
    WheelMetadata,
    /// Order of fields and lines in the metadata that setuptools generates for a source distribution.
    SdistMetadata,
    /// How `METADATA`, `PKG-INFO`, `WHEEL` and `entry_points.txt` say what they say.
    PythonMetadata,
    /// Spelling and layout of a `Cargo.toml` that cargo generated.
    CrateManifest,
    /// Order and format version of a `Cargo.lock`.
    CrateLock,
    /// Members of `.cargo_vcs_info.json` beside the commit that only one side has.
    CrateVcsInfo,
    /// Bytes of archives inside the archive, where their normal forms are equal.
    NestedArchive,
    /// Order of the names in `scm_file_list.json`.
    ScmFileList,
    /// Entries of folders that only one archive has, where both have files in them.
    FolderEntries,
    /// Fields of a jar's manifest that name tools, their user and their time, and how its lines are folded.
    JarManifest,
    /// Comments, order and line endings in Maven's `pom.properties`.
    PomProperties,
    /// The signature of a jar that only the published file has.
    JarSignature,
    /// Whether lines of the texts in a source jar end in LF or in CR LF.
    SourceLineEnds,
}

impl Pass {
    /// All passes, in the order in which results list them.
    pub const ALL: [Self; 35] = [
        Self::ZipTimes,
        Self::ZipHostAndVersion,
        Self::ZipLayout,
        Self::ZipRepeatedSizes,
        Self::ZipCompression,
        Self::ZipExtraTimestamps,
        Self::ZipExtraOwner,
        Self::MemberOrder,
        Self::ModeBits,
        Self::TarTimes,
        Self::TarOwner,
        Self::TarFormat,
        Self::TarComment,
        Self::TarPackerRecords,
        Self::GzipHeader,
        Self::GzipCompression,
        Self::XzCompression,
        Self::ZstdCompression,
        Self::Bzip2Compression,
        Self::ArHeader,
        Self::DebCompressor,
        Self::WheelRecord,
        Self::WheelMetadata,
        Self::SdistMetadata,
        Self::PythonMetadata,
        Self::CrateManifest,
        Self::CrateLock,
        Self::CrateVcsInfo,
        Self::NestedArchive,
        Self::ScmFileList,
        Self::FolderEntries,
        Self::JarManifest,
        Self::PomProperties,
        Self::JarSignature,
        Self::SourceLineEnds,
    ];

    /// Returns the name that results and policies use.
    pub fn name(self) -> &'static str {
        match self {
            Self::ZipTimes => "zip-times",
            Self::ZipHostAndVersion => "zip-host-and-version",
            Self::ZipLayout => "zip-layout",
            Self::ZipRepeatedSizes => "zip-repeated-sizes",
            Self::ZipCompression => "zip-compression",
            Self::ZipExtraTimestamps => "zip-extra-timestamps",
            Self::ZipExtraOwner => "zip-extra-owner",
            Self::MemberOrder => "member-order",
            Self::ModeBits => "mode-bits",
            Self::TarTimes => "tar-times",
            Self::TarOwner => "tar-owner",
            Self::TarFormat => "tar-format",
            Self::TarComment => "tar-comment",
            Self::TarPackerRecords => "tar-packer-records",
            Self::GzipHeader => "gzip-header",
            Self::GzipCompression => "gzip-compression",
            Self::XzCompression => "xz-compression",
            Self::ZstdCompression => "zstd-compression",
            Self::Bzip2Compression => "bzip2-compression",
            Self::ArHeader => "ar-header",
            Self::DebCompressor => "deb-compressor",
            Self::WheelRecord => "wheel-record",
            Self::WheelMetadata => "wheel-metadata",
            Self::SdistMetadata => "sdist-metadata",
            Self::PythonMetadata => "python-metadata",
            Self::CrateManifest => "crate-manifest",
            Self::CrateLock => "crate-lock",
            Self::CrateVcsInfo => "crate-vcs-info",
            Self::NestedArchive => "nested-archive",
            Self::ScmFileList => "scm-file-list",
            Self::FolderEntries => "folder-entries",
            Self::JarManifest => "jar-manifest",
            Self::PomProperties => "pom-properties",
            Self::JarSignature => "jar-signature",
            Self::SourceLineEnds => "source-line-ends",
        }
    }

    /// Returns the version. It rises whenever the pass drops something else than before.
    pub fn version(self) -> u32 {
        match self {
            // The first also drops the order in `SOURCES.txt` and `requires.txt`. The second also drops CR LF, and the order of
            // extras and keywords.
            Self::SdistMetadata | Self::PythonMetadata => 2,
            _ => 1,
        }
    }

    /// Returns how much harm could hide in what the pass drops.
    pub fn risk(self) -> Risk {
        match self {
            Self::MemberOrder
            | Self::ModeBits
            | Self::TarComment
            | Self::TarPackerRecords
            | Self::WheelRecord
            | Self::CrateVcsInfo
            | Self::NestedArchive
            | Self::ScmFileList
            | Self::FolderEntries
            | Self::JarManifest
            | Self::PomProperties
            | Self::SourceLineEnds => Risk::Low,
            Self::WheelMetadata
            | Self::SdistMetadata
            | Self::PythonMetadata
            | Self::CrateManifest
            | Self::CrateLock
            | Self::JarSignature => Risk::Medium,
            _ => Risk::None,
        }
    }
}

impl fmt::Display for Pass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
