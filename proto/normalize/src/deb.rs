//! Debian binary packages: a Unix archive of a version, the control archive and the files, in this order.
//!
//! Members of the two nested archives become members of the package, with names such as `data.tar.xz!/usr/bin/x`.
//! `dpkg` runs as root and restores modes and owners, so no pass drops them here. SPEC normal-form: Debian packages.

use std::collections::BTreeSet;

use quorate_proto::comparison::AnomalyKind;
use sha2::{Digest as _, Sha256};

use crate::ar::{self, Raw};
use crate::fields::{count64, len64};
use crate::limits::{LimitError, Limits, Quantity};
use crate::lint::{self, Target};
use crate::names;
use crate::pass::Pass;
use crate::reading::{Codec, Container, Kind, Member, ReadState, Reading, describe};
use crate::tar::{self, Style};
use crate::unpack::{Hold, Sink};

/// Separates the name of a nested archive from the name of its member.
pub(crate) const JOINT: &[u8] = b"!/";

const VERSION_NAME: &[u8] = b"debian-binary";
const VERSION: &[u8] = b"2.0\n";

/// Names of the three members in their order, without the extension of their compression.
const ORDER: [&[u8]; 3] = [VERSION_NAME, b"control.tar", b"data.tar"];

/// Reads a whole package into `reading`.
pub(crate) fn read<'a>(bytes: &'a [u8], limits: &Limits, hold: Hold<'_>, reading: &mut Reading<'a>) -> Result<(), LimitError> {
    let members = ar::walk(bytes, limits, reading)?;
    lint_order(&members, reading);
    let mut skeleton = Sha256::new();
    let mut parts = Vec::new();
    for mut raw in members {
        skeleton.update(len64(&raw.name).to_le_bytes());
        skeleton.update(&raw.name);
        if let Some((style, codec)) = part_of(&raw.name) {
            let part = read_part(&raw, style, codec, limits, hold, reading)?;
            skeleton.update(part.stream.unwrap_or_default());
            raw.facts.add(Pass::DebCompressor, ending_of(&raw.name).to_vec());
            reading.members.push(outer_member(&raw, Kind::Archive, hold));
            parts.push(part);
        } else {
            let member = outer_member(&raw, Kind::File, hold);
            skeleton.update(member.content.summary.digest.as_bytes());
            reading.members.push(member);
        }
    }
    lint::members(reading, Target::Folder);
    let names: Vec<Vec<u8>> = archives(reading).collect();
    for ((rank, name), part) in (1..).zip(names).zip(parts) {
        reading.absorb(&[name.as_slice(), JOINT].concat(), rank, part);
    }
    reading.stream = Some(skeleton.finalize().into());
    Ok(())
}

/// Returns the parts that two packages name differently, because they are compressed in different ways. Each is the name in
/// the published package and the one in the rebuilt package.
pub(crate) fn renamed_parts(published: &Reading<'_>, rebuilt: &Reading<'_>) -> Vec<[Vec<u8>; 2]> {
    let (Some(ours), Some(theirs)) = (usual_parts(published), usual_parts(rebuilt)) else { return Vec::new() };
    let parts = ours.into_iter().zip(theirs).map(|(one, other)| [one, other]);
    parts.filter(|[one, other]| one != other).collect()
}

/// Returns the names of the control archive and the files, if `dpkg-deb` pairs such compressions: the same one for both, or
/// gzip for the control archive. Any other pair was made by hand, and its names count.
fn usual_parts(reading: &Reading<'_>) -> Option<[Vec<u8>; 2]> {
    let [control, data] = <[Vec<u8>; 2]>::try_from(archives(reading).collect::<Vec<_>>()).ok()?;
    let is_usual = ending_of(&control) == ending_of(&data) || ending_of(&control) == b".gz";
    (is_usual && ORDER.ends_with(&[stem_of(&control), stem_of(&data)])).then_some([control, data])
}

fn archives(reading: &Reading<'_>) -> impl Iterator<Item = Vec<u8>> {
    reading.members.iter().filter(|member| member.kind == Kind::Archive).map(|member| member.name.to_vec())
}

/// Checks that the package has exactly the three members, in their order. With any other list, some readers take the
/// first member of each name and others refuse the package.
fn lint_order(members: &[Raw<'_>], reading: &mut Reading<'_>) {
    for (at, raw) in members.iter().enumerate() {
        let expected = ORDER.get(at).copied();
        let is_right = expected.is_some_and(|stem| raw.name == stem || (at > 0 && stem_of(&raw.name) == stem));
        if !is_right {
            let what = expected.map_or("nothing".to_owned(), names::display);
            reading.findings.add(AnomalyKind::NonCanonical, Some(&raw.name), format!("stands where {what} should, {}", describe(raw.data)));
        }
        if raw.name == VERSION_NAME && raw.data != VERSION {
            reading.findings.add(
                AnomalyKind::UnsupportedFeature,
                Some(&raw.name),
                format!("format other than 2.0: {}", describe(raw.data)),
            );
        }
        if ORDER.iter().skip(1).any(|stem| raw.name.starts_with(stem)) && part_of(&raw.name).is_none() {
            reading.partial();
            reading.findings.add(AnomalyKind::UnsupportedFeature, Some(&raw.name), "compressed in an unknown way");
        }
    }
    for stem in ORDER.iter().skip(members.len()) {
        reading.partial();
        reading.findings.add(AnomalyKind::Truncated, None, format!("package without {}", names::display(stem)));
    }
}

/// Returns the name without the extension of its compression.
fn stem_of(name: &[u8]) -> &[u8] {
    let endings: [&[u8]; 4] = [b".gz", b".xz", b".zst", b".bz2"];
    endings.iter().find_map(|ending| name.strip_suffix(*ending)).unwrap_or(name)
}

/// Returns the extension of a part's compression. It is empty without a compression.
fn ending_of(name: &[u8]) -> &[u8] {
    name.get(stem_of(name).len()..).unwrap_or_default()
}

/// Returns how to read a nested archive, or `None` if the member is not one.
fn part_of(name: &[u8]) -> Option<(Style, Option<Codec>)> {
    let stem = stem_of(name);
    let style = match ORDER.iter().position(|known| *known == stem)? {
        1 => Style::DebPart,
        2 => Style::DebFiles,
        _ => return None,
    };
    let Container::Tar(codec) = Container::of(std::str::from_utf8(name).ok()?) else { return None };
    Some((style, codec))
}

fn outer_member<'a>(raw: &Raw<'a>, kind: Kind, hold: Hold<'_>) -> Member<'a> {
    let mut sink = Sink::new(hold.bytes_max(&raw.name));
    if kind == Kind::File {
        sink.write(raw.data);
    }
    let mut member = Member::new(&raw.name, kind, sink.finish());
    member.executable = kind == Kind::File && raw.mode & 0o111 != 0;
    member.position = raw.offset;
    member.facts = raw.facts.seal();
    member
}

fn read_part<'a>(
    raw: &Raw<'a>,
    style: Style,
    codec: Option<Codec>,
    limits: &Limits,
    hold: Hold<'_>,
    whole: &Reading<'_>,
) -> Result<Reading<'a>, LimitError> {
    let mut part = Reading::new(Container::Tar(codec), limits.anomalies_max);
    let prefix = [&raw.name, JOINT].concat();
    let inner: BTreeSet<Vec<u8>>;
    let hold = match hold {
        Hold::Only(names, bytes_max) => {
            inner = names.iter().filter_map(|name| name.strip_prefix(prefix.as_slice())).map(<[u8]>::to_vec).collect();
            Hold::Only(&inner, bytes_max)
        }
        Hold::Manifests(..) | Hold::All(_) => hold,
    };
    tar::read((raw.data, codec), (style, None), limits, hold, &mut part)?;
    Quantity::Members.check(raw.offset, count64(&whole.members) + count64(&part.members), limits.members_max)?;
    let target = if style == Style::DebFiles { Target::Root } else { Target::Folder };
    lint_part(&mut part, target);
    Ok(part)
}

/// Lints a nested archive. Debian's archives contain their root as `.`, which is a fault anywhere else, so that member
/// is taken out for the time of the lint.
fn lint_part(part: &mut Reading<'_>, target: Target) {
    let roots: Vec<usize> =
        (0..part.members.len()).filter(|&at| part.members.get(at).is_some_and(|member| *member.name == *b".")).collect();
    match roots.as_slice() {
        [at] if part.members.get(*at).is_some_and(|member| member.kind == Kind::Directory) => {
            let root = part.members.remove(*at);
            lint::members(part, target);
            part.members.insert(*at, root);
        }
        _ => lint::members(part, target),
    }
    if part.state == ReadState::Complete && part.members.is_empty() {
        part.findings.add(AnomalyKind::NonCanonical, None, "archive without members");
    }
}
