//! Hashes the code in a `.pyc` file by its meaning. Pure.
//!
//! The bytes also depend on what the compiling process had interned and shared, and on the path of the source, which Python replaces
//! when it loads the file. Python's own reader is not safe for the files of strangers.

use quorate_proto::Digest;
use sha2::{Digest as _, Sha256};

/// Marks a value to which later ones may refer.
const SHARED: u8 = 0x80;
const DEPTH_MAX: usize = 200;
/// The first format numbers of Python 3.8 and 3.11.
const OF_3_8: u16 = 3410;
const OF_3_11: u16 = 3450;

struct Reader<'b> {
    rest: &'b [u8],
    shared: Vec<Option<Digest>>,
    /// The fields of a code object: a number, a value, or the name of the file.
    layout: &'static str,
}

/// `None` unless the bytes are one whole value of a known format.
pub(crate) fn meaning(magic: u16, body: &[u8]) -> Option<Digest> {
    let layout = match magic {
        ..OF_3_8 => return None,
        OF_3_8..OF_3_11 => "nnnnnnvvvvvvfvnv",
        OF_3_11.. => "nnnnnvvvvvfvvnvv",
    };
    let mut reader = Reader { rest: body, shared: Vec::new(), layout };
    reader.value(0).filter(|_| reader.rest.is_empty())
}

impl<'b> Reader<'b> {
    fn bytes(&mut self, count: usize) -> Option<&'b [u8]> {
        self.rest.split_off(..count)
    }

    fn length(&mut self, is_short: bool) -> Option<usize> {
        if is_short { Some(self.bytes(1)?[0].into()) } else { usize::try_from(self.number()?).ok() }
    }

    fn number(&mut self) -> Option<i32> {
        Some(i32::from_le_bytes(self.bytes(4)?.try_into().ok()?))
    }

    fn value(&mut self, depth: usize) -> Option<Digest> {
        let first = self.bytes(1).filter(|_| depth < DEPTH_MAX)?[0];
        let (kind, place, mut hash) = (first & !SHARED, self.shared.len(), Sha256::new());
        match kind {
            // Python gives these no place, even if they are marked.
            b'r' => return self.length(false).and_then(|place| *self.shared.get(place)?),
            b'N' | b'F' | b'T' | b'.' => return Some(Digest::of(&[kind])),
            _ => self.shared.extend((first & SHARED != 0).then_some(None)),
        }
        let (class, count) = match kind {
            b'i' => (kind, 4),
            b'g' => (kind, 8),
            b'y' => (kind, 16),
            b'l' => {
                let digits = self.number()?;
                (if digits < 0 { b'-' } else { kind }, usize::try_from(digits.unsigned_abs()).ok()?.checked_mul(2)?)
            }
            b'a' | b'A' | b'z' | b'Z' | b't' | b'u' => (b'u', self.length(matches!(kind, b'z' | b'Z'))?),
            b'(' | b')' => (b'(', self.length(kind == b')')?),
            b's' | b'>' => (kind, self.length(false)?),
            b':' => (kind, 3),
            b'c' => (kind, 0),
            _ => return None,
        };
        hash.update([class]);
        match class {
            b'c' => self.code(depth, &mut hash)?,
            b'(' | b'>' | b':' => {
                let mut items = (0..count).map(|_| self.value(depth + 1)).collect::<Option<Vec<_>>>()?;
                if class == b'>' {
                    items.sort_unstable();
                }
                hash.update(items.iter().flat_map(Digest::as_bytes).copied().collect::<Vec<_>>());
            }
            // Python reads these kinds of text as Latin-1, and the others as UTF-8.
            _ => hash.update(self.bytes(count).filter(|text| text.is_ascii() || !b"aAzZ".contains(&kind))?),
        }
        let digest = Digest::from_bytes(hash.finalize().into());
        if first & SHARED != 0 {
            self.shared[place] = Some(digest);
        }
        Some(digest)
    }

    fn code(&mut self, depth: usize, hash: &mut Sha256) -> Option<()> {
        for field in self.layout.bytes() {
            match field {
                b'n' => hash.update(self.bytes(4)?),
                b'v' => hash.update(self.value(depth + 1)?.as_bytes()),
                _ => drop(self.value(depth + 1)?),
            }
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn sharing_and_interning_do_not_count_and_values_do() {
        let of = |body: &[u8]| meaning(OF_3_11, body);
        let plain = of(b")\x02z\x01az\x01a");
        assert!(plain.is_some() && plain == of(b"\xa9\x02\xda\x01ar\x01\0\0\0"));
        for other in [
            &b")\x02z\x01az\x01b"[..],
            b")\x02z\x01as\x01\0\0\0a",
            b")\x02z\x01az\x01aN",
            b"\xa9\x02z\x01ar\0\0\0\0",
            &b")\x01".repeat(100_000),
        ] {
            assert_ne!(of(other), plain);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(31), ..ProptestConfig::default() })]

        #[test]
        fn no_value_is_the_beginning_of_another(body in prop::collection::vec(prop::sample::select(b"\0\0\0\x01\x02\xa9\xff)(>:cilrNz".to_vec()), 0..40)) {
            prop_assert!((0..=body.len()).filter(|end| meaning(OF_3_11, &body[..*end]).is_some()).count() <= 1);
        }
    }
}
