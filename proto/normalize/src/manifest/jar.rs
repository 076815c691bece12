//! The manifest, Maven's `pom.properties` and the signature of a jar. SPEC normal-form: Jars.

use std::collections::BTreeSet;

use crate::pairing::Pairing;
use crate::reading::{Kind, Member};

/// Fields of the main section that only tell who packed the jar, when and with what.
const OF_TOOLS: [&str; 8] =
    ["archiver-version", "bnd-lastmodified", "build-jdk", "build-jdk-spec", "built-by", "created-by", "originally-created-by", "tool"];
/// Most signatures that are left out.
const SIGNERS_MAX: usize = 4;
const SIGNATURE_BLOCKS: [&[u8]; 3] = [b".RSA", b".DSA", b".EC"];

/// The sections of a jar's manifest with their fields, the main one first. `None` if Java might read it in another way.
pub fn jar_manifest(content: &[u8]) -> Option<Vec<Vec<(String, String)>>> {
    // Java ignores a last line without an end.
    let lines = content.strip_suffix(b"\n")?.split(|byte| *byte == b'\n').map(|line| line.strip_suffix(b"\r").unwrap_or(line));
    let mut sections: Vec<Vec<Vec<u8>>> = vec![Vec::new()];
    for line in lines {
        let section = sections.last_mut().filter(|_| !line.contains(&b'\r'))?;
        match line.split_first() {
            None => sections.push(Vec::new()),
            Some((b' ', rest)) => section.last_mut()?.extend(rest),
            Some(_) => section.push(line.to_vec()),
        }
    }
    let field = |line: Vec<u8>| String::from_utf8(line).ok()?.split_once(": ").map(|(name, value)| (name.to_owned(), value.to_owned()));
    let fields = |section: Vec<Vec<u8>>| {
        let fields: Vec<_> = section.into_iter().map(field).collect::<Option<_>>()?;
        (fields.iter().map(|(name, _)| name.to_ascii_lowercase()).collect::<BTreeSet<_>>().len() == fields.len()).then_some(fields)
    };
    sections.into_iter().enumerate().filter(|(at, section)| *at == 0 || !section.is_empty()).map(|(_, section)| fields(section)).collect()
}

/// Unfolds and sorts the fields, without those of tools and without the digests that signing adds.
pub(super) fn canonical_manifest(content: &[u8]) -> Option<Vec<u8>> {
    let mut sections = jar_manifest(content)?;
    let (main, others) = sections.split_first_mut()?;
    main.retain(|(name, _)| !OF_TOOLS.contains(&name.to_ascii_lowercase().as_str()));
    main.sort();
    for section in others.iter_mut() {
        section.first().filter(|(name, _)| name == "Name")?;
        section.retain(|(name, _)| !name.ends_with("-Digest"));
        section.get_mut(1..)?.sort();
    }
    let kept = [&*main].into_iter().chain(others.iter().filter(|section| section.len() > 1));
    let parts = kept.flat_map(|section| section.iter().flat_map(|(name, value)| [name, ": ", value, "\n"]).chain(["\n"]));
    Some(parts.collect::<String>().into_bytes())
}

/// Sorts the entries, without comments. `None` if their order could matter.
pub(super) fn canonical_properties(content: &[u8]) -> Option<Vec<u8>> {
    let lines = content.split(|byte| matches!(byte, b'\n' | b'\r')).filter(|line| !line.is_empty() && !line.starts_with(b"#"));
    let mut lines: Vec<_> = lines.collect();
    lines.sort_unstable();
    let keys = lines.iter().filter_map(|line| line.split(|byte| *byte == b'=').next());
    let keys: BTreeSet<_> = keys.filter(|key| key.iter().all(u8::is_ascii_alphanumeric)).collect();
    (keys.len() == lines.len() && lines.iter().all(|line| !line.ends_with(b"\\"))).then(|| lines.join(&b'\n'))
}

/// Removes the files of signatures that only the published jar has from `pairing`, and returns their names.
pub(crate) fn take_signatures<'r>(pairing: &mut Pairing<'r, '_>) -> BTreeSet<&'r [u8]> {
    let stem = |member: &'r Member<'_>, ending: &[u8], head: &[u8]| {
        let stem = member.name.strip_prefix(b"META-INF/")?.strip_suffix(ending)?;
        (member.kind == Kind::File && !member.executable && !stem.contains(&b'/') && member.content.head.starts_with(head)).then_some(stem)
    };
    let own = || pairing.only_published.iter().copied();
    // A list begins with `Signature-Version`, and its block with a sequence of DER.
    let pair = own().filter_map(|list| Some((list, stem(list, b".SF", b"Sign")?))).take(SIGNERS_MAX).filter_map(|(list, name)| {
        let block = own().find(|block| SIGNATURE_BLOCKS.iter().any(|ending| stem(block, ending, b"\x30") == Some(name)))?;
        Some([&*list.name, &*block.name])
    });
    let names: BTreeSet<_> = pair.flatten().collect();
    pairing.only_published.retain(|member| !names.contains(&*member.name));
    names
}
