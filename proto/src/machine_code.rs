//! Recognises machine code by its first bytes. SPEC normal-form: Code and data.

/// A file format of machine code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MachineCode {
    /// Linux and most other Unix systems.
    Elf,
    /// AIX: programs and objects, and the archives that hold its libraries.
    Xcoff,
    /// Windows.
    Pe,
    /// macOS. A Java class begins as a universal program does.
    MachO,
    /// WebAssembly.
    WebAssembly,
    /// A Unix archive, which is the format of static libraries.
    Archive,
}

impl MachineCode {
    /// The number of first bytes that decide.
    pub const HEAD_BYTES: usize = 8;

    /// The format of a file that begins with these bytes.
    pub fn of(head: &[u8]) -> Option<Self> {
        match head {
            [0x7f, b'E', b'L', b'F', ..] => Some(Self::Elf),
            // 32 bits, 64 bits in AIX 4, and 64 bits since.
            [0x01, 0xdf | 0xef | 0xf7, ..] => Some(Self::Xcoff),
            _ if head.starts_with(b"<bigaf>\n") || head.starts_with(b"<aiaff>\n") => Some(Self::Xcoff),
            [b'M', b'Z', ..] => Some(Self::Pe),
            [0xfe, 0xed, 0xfa, 0xce | 0xcf, ..] | [0xce | 0xcf, 0xfa, 0xed, 0xfe, ..] | [0xca, 0xfe, 0xba, 0xbe, ..] => Some(Self::MachO),
            [0, b'a', b's', b'm', ..] => Some(Self::WebAssembly),
            _ if head.starts_with(b"!<arch>") => Some(Self::Archive),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_and_libraries_of_aix_are_machine_code() {
        for head in [&b"\x01\xdf\0\x04"[..], b"\x01\xef\0\x04", b"\x01\xf7\0\x03", b"<bigaf>\n1138", b"<aiaff>\n"] {
            assert_eq!(MachineCode::of(head), Some(MachineCode::Xcoff), "{head:?}");
        }
        for head in [&b""[..], b"\x01", b"\xf7\x01\0\x03", b"<bigaf>", b"<big>af</big>"] {
            assert_eq!(MachineCode::of(head), None, "{head:?}");
        }
    }
}
