//! Reads the constants and instructions of a Java class file, to tell differences between compilers from changed code. Does no I/O.

use std::collections::HashSet;

const UTF8: u8 = 1;
/// Names that some versions of the Java compiler add to a class file and other versions do not.
const OF_COMPILERS: [&str; 14] = [
    "java/lang/Object",
    "java/lang/String",
    "java/util/Objects",
    "getClass",
    "requireNonNull",
    "valueOf",
    "LineNumberTable",
    "LocalVariableTable",
    "LocalVariableTypeTable",
    "MethodParameters",
    "SourceFile",
    "StackMapTable",
    "InnerClasses",
    "this",
];

/// A parsed Java class file.
#[derive(Debug)]
pub struct Class<'c> {
    /// The major version of the class file format.
    pub format: u16,
    /// The entries of the constant pool, each starting with its tag byte.
    constants: Vec<&'c [u8]>,
    /// The raw flags, names and types of the class and its fields and methods, and each method's instructions and exception handlers.
    members: Vec<&'c [u8]>,
    methods: usize,
}

struct Reader<'c>(&'c [u8]);

impl<'c> Reader<'c> {
    fn take(&mut self, count: usize) -> Option<&'c [u8]> {
        self.0.split_off(..count)
    }

    fn number(&mut self, bytes: usize) -> Option<usize> {
        Some(self.take(bytes)?.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)))
    }
}

impl<'c> Class<'c> {
    /// Parses a class file. Returns `None` if `bytes` is not a class file or is malformed.
    pub fn parse(bytes: &'c [u8]) -> Option<Self> {
        let mut reader = Reader(bytes.strip_prefix(b"\xca\xfe\xba\xbe")?);
        let (format, count) = (u16::try_from(reader.number(4)? & 0xffff).ok()?, reader.number(2)?);
        let mut constants: Vec<&[u8]> = vec![&[0]];
        while constants.len() < count {
            let length = match reader.0.first()? {
                &UTF8 => 3 + Reader(reader.0.get(1..)?).number(2)?,
                7 | 8 | 16 | 19 | 20 => 3,
                15 => 4,
                3 | 4 | 9..=12 | 17 | 18 => 5,
                5 | 6 => 9,
                _ => return None,
            };
            let constant = reader.take(length)?;
            // A `long` or `double` takes two slots in the constant pool.
            constants.extend(std::iter::repeat_n(constant, if matches!(constant[0], 5 | 6) { 2 } else { 1 }));
        }
        let mut members = vec![reader.take(6)?];
        let (interfaces, mut methods) = (reader.number(2)?, 0);
        members.push(reader.take(2 * interfaces)?);
        for _ in ["fields", "methods"] {
            methods = reader.number(2)?;
            for _ in 0..methods {
                members.push(reader.take(6)?);
                for _ in 0..reader.number(2)? {
                    let (name, length) = (constants.get(reader.number(2)?)?, reader.number(4)?);
                    let mut code = Reader(reader.take(length)?);
                    if name.get(3..) == Some(b"Code") {
                        let length = code.take(4).and_then(|_| code.number(4))?;
                        let (instructions, handlers) = (code.take(length)?, code.number(2)?);
                        members.extend([instructions, code.take(8 * handlers)?]);
                    }
                }
            }
        }
        Some(Self { format, constants, members, methods })
    }

    /// Returns whether the class has no methods.
    pub fn has_no_code(&self) -> bool {
        self.methods == 0
    }

    /// Returns whether this class has no name, string or number that `other` lacks, apart from names that compilers add.
    ///
    /// If both constant pools are identical, the instructions must be identical too.
    pub fn adds_nothing_to(&self, other: &Self) -> bool {
        if self.constants == other.constants {
            return self.members == other.members;
        }
        let known: HashSet<_> = other.constants.iter().collect();
        let is_text = |at: usize| self.constants.iter().any(|one| one[0] == 8 && Reader(&one[1..]).number(2) == Some(at));
        let is_compilers = |name: &str| {
            let is_version = name.starts_with(|c: char| c.is_ascii_digit());
            OF_COMPILERS.contains(&name)
                || is_version
                || name.starts_with('(')
                || name.starts_with("lambda$")
                || name.starts_with("access$")
        };
        self.constants.iter().enumerate().filter(|(_, one)| !known.contains(one)).all(|(at, one)| match one[0] {
            UTF8 => std::str::from_utf8(&one[3..]).is_ok_and(is_compilers) && !is_text(at),
            3..=6 => false,
            _ => true,
        })
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use super::*;

    /// Builds a class file with the given extra constants and one method. `line` stands in for the method's line number table.
    fn class(constants: &[&[u8]], instructions: [u8; 2], line: u8) -> Vec<u8> {
        let count = [0, u8::try_from(constants.len()).unwrap() + 2];
        let method =
            [&[0, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 1, 0, 0, 0, 13, 0, 0, 0, 0, 0, 0, 0, 2][..], &instructions, &[0, 0, line]].concat();
        [&b"\xca\xfe\xba\xbe\0\0\0\x34"[..], &count, b"\x01\0\x04Code", &constants.concat(), &[0; 10], &method].concat()
    }

    #[test]
    fn lines_and_the_compilers_names_are_nothing_new() {
        let rebuilt = class(&[], [1, 2], 7);
        let is_old = |published: Vec<u8>| Class::parse(&published).unwrap().adds_nothing_to(&Class::parse(&rebuilt).unwrap());
        assert!(is_old(class(&[], [1, 2], 8)) && is_old(class(&[b"\x01\0\x07valueOf"], [1, 3], 7)));
        assert!(!is_old(class(&[], [1, 3], 7)));
        for new in [&[&b"\x01\0\x04exec"[..]][..], &[b"\x03\0\0\0\x09"], &[b"\x01\0\x0810.0.0.1", b"\x08\0\x02"]] {
            assert!(!is_old(class(new, [1, 2], 7)), "{new:?}");
        }
    }

    proptest! {
        #[test]
        fn no_damage_makes_the_reader_panic(at in 0..60_usize, byte: u8, length in 0..70_usize) {
            let mut bytes = class(&[b"\x01\0\x01a", b"\x08\0\x02"], [1, 2], 7);
            bytes[at] = byte;
            bytes.truncate(length);
            prop_assert!(Class::parse(&bytes).is_none_or(|class| class.adds_nothing_to(&class)));
        }
    }
}
