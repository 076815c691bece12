//! The rows behind the coverage figures: for each hour of upload, what operators have reported about the files uploaded in it.

use quorate_proto::{ArtifactId, Digest, OperatorId, PackageType, Timestamp};

use super::{ArtifactKey, IndexError, key, unqualified};

/// The coverage figures are about the releases that were uploaded within this many seconds.
pub(crate) const WINDOW_SECONDS: u32 = 24 * 3600;

/// Length of a [`Report`] in its posting list.
const REPORT_BYTES: usize = 8 + 8 + 8 + 4 + 4 + 1 + 1;

/// What an operator has done with a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    /// It has signed a comparison attestation.
    Compared,
    /// It has signed a result whose build produced a file, whether or not that matches.
    Rebuilt,
    /// It has signed a result without a rebuilt file.
    NotBuilt,
}

/// One operator's report about a new file. Release, file and operator are the first 8 bytes of a hash or key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Report {
    pub(crate) registry: PackageType,
    pub(crate) release: u64,
    pub(crate) file: u64,
    pub(crate) operator: u64,
    /// The upload time that the operator states, in seconds since 1970.
    pub(crate) uploaded: u32,
    /// Seconds from that time until the operator signed.
    pub(crate) delay: u32,
    pub(crate) work: Work,
}

/// The posting list of the reports about files that were uploaded in one hour.
pub(crate) fn hour_prefix(hour: u32) -> Vec<u8> {
    key(b'H', &[&hour.to_be_bytes()])
}

/// Returns the number by which a report names its operator.
pub(crate) fn operator_number(operator: OperatorId) -> u64 {
    first_number(operator.as_bytes())
}

fn first_number(bytes: &[u8; 32]) -> u64 {
    u64::from_be_bytes(*bytes.first_chunk().expect("eight of 32 bytes"))
}

fn registry_byte(registry: PackageType) -> u8 {
    match registry {
        PackageType::Pypi => b'p',
        PackageType::Npm => b'n',
        PackageType::Cargo => b'c',
        PackageType::Deb => b'd',
        PackageType::Golang => b'g',
        PackageType::Maven => b'm',
    }
}

impl Work {
    const ALL: [Self; 3] = [Self::Compared, Self::Rebuilt, Self::NotBuilt];

    fn byte(self) -> u8 {
        match self {
            Self::Compared => b'c',
            Self::Rebuilt => b'r',
            Self::NotBuilt => b'n',
        }
    }
}

impl Report {
    /// Returns the report in an attestation, or `None` if the file has no upload time or was no longer new when it was signed.
    pub(crate) fn of(file: &ArtifactId, operator: OperatorId, work: Work, uploaded: Option<Timestamp>, signed: Timestamp) -> Option<Self> {
        let uploaded = uploaded?.min(signed).unix_seconds();
        Some(Self {
            delay: u32::try_from(signed.unix_seconds() - uploaded).ok().filter(|delay| *delay <= WINDOW_SECONDS)?,
            uploaded: u32::try_from(uploaded).ok()?,
            registry: file.slot.package.kind()?,
            release: first_number(Digest::of(unqualified(&file.slot.package).as_bytes()).as_bytes()),
            file: first_number(Digest::of(&ArtifactKey::of(file).bytes()).as_bytes()),
            operator: operator_number(operator),
            work,
        })
    }

    /// Returns the posting list to which the report belongs.
    pub(crate) fn list(&self) -> Vec<u8> {
        hour_prefix(self.uploaded / 3600)
    }

    pub(crate) fn write(&self) -> Vec<u8> {
        let mut entry = Vec::with_capacity(REPORT_BYTES);
        entry.extend([self.release, self.file, self.operator].into_iter().flat_map(u64::to_be_bytes));
        entry.extend([self.uploaded, self.delay].into_iter().flat_map(u32::to_be_bytes));
        entry.extend([registry_byte(self.registry), self.work.byte()]);
        entry
    }

    /// Reads a value of the posting list.
    pub(crate) fn all_in(value: &[u8]) -> impl Iterator<Item = Result<Self, IndexError>> {
        value.chunks(REPORT_BYTES).map(|entry| Self::read(entry).ok_or(IndexError::Row("reports")))
    }

    fn read(entry: &[u8]) -> Option<Self> {
        let (release, rest) = entry.split_first_chunk()?;
        let (file, rest) = rest.split_first_chunk()?;
        let (operator, rest) = rest.split_first_chunk()?;
        let (uploaded, rest) = rest.split_first_chunk()?;
        let (delay, rest) = rest.split_first_chunk()?;
        let &[registry, work] = rest else { return None };
        Some(Self {
            registry: PackageType::ALL.into_iter().find(|kind| registry_byte(*kind) == registry)?,
            release: u64::from_be_bytes(*release),
            file: u64::from_be_bytes(*file),
            operator: u64::from_be_bytes(*operator),
            uploaded: u32::from_be_bytes(*uploaded),
            delay: u32::from_be_bytes(*delay),
            work: Work::ALL.into_iter().find(|kind| kind.byte() == work)?,
        })
    }
}
