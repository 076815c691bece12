//! Finds the texts of a source jar that differ only in their line ends. SPEC normal-form: Jars.
//!
//! Nothing runs from a source jar, and the languages of the JVM read CR LF as LF.

use std::collections::{BTreeSet, HashMap};

use quorate_proto::comparison::Side;

use super::{CompareError, Input, contents};
use crate::limits::Limits;
use crate::pairing::Pairing;
use crate::pass::Pass;
use crate::reading::{Kind, Member, ReadState, Reading, Summary};

/// Most bytes of differing texts in each jar. All of them are in memory together.
const BYTES_MAX: u64 = 64 << 20;

/// Gives such texts the same canonical content.
pub(super) fn reconcile<'a>(input: &Input<'a>, limits: &Limits, [published, rebuilt]: [&mut Reading<'a>; 2]) -> Result<(), CompareError> {
    let is_complete = published.state == ReadState::Complete && rebuilt.state == ReadState::Complete;
    if !is_complete || !input.file_name.ends_with("-sources.jar") {
        return Ok(());
    }
    let Some(names) = differing_texts(published, rebuilt) else { return Ok(()) };
    let limit = |side| move |source| CompareError::Limit { side, source };
    let ours = contents::of(input.published, published, limits, &names, BYTES_MAX).map_err(limit(Side::Published))?;
    let theirs = contents::of(input.rebuilt, rebuilt, limits, &names, BYTES_MAX).map_err(limit(Side::Rebuilt))?;
    let shared = |name: &[u8]| {
        let form = with_line_feeds(ours.get(name)?)?;
        (with_line_feeds(theirs.get(name)?)? == form).then(|| Summary::of(&form))
    };
    let equal: HashMap<&[u8], Summary> = names.iter().filter_map(|name| Some((name.as_slice(), shared(name)?))).collect();
    for member in published.members.iter_mut().chain(&mut rebuilt.members) {
        if let Some(form) = equal.get(&*member.name) {
            member.set_manifest(*form, Pass::SourceLineEnds);
        }
    }
    Ok(())
}

/// Returns the names of the texts that differ. `None` if there are none or too many, or if a jar has a name twice: contents are
/// looked up by name.
fn differing_texts(published: &Reading<'_>, rebuilt: &Reading<'_>) -> Option<BTreeSet<Vec<u8>>> {
    let has_unique_names =
        |reading: &Reading<'_>| reading.members.iter().map(|member| &*member.name).collect::<BTreeSet<_>>().len() == reading.members.len();
    let pairing = Pairing::of(published, rebuilt);
    let differing = pairing.both.iter().filter(|pair| pair.published.manifest() != pair.rebuilt.manifest());
    let texts: Vec<_> = differing.filter(|pair| is_text(pair.published) && is_text(pair.rebuilt)).collect();
    let sizes = texts.iter().map(|pair| pair.published.content.summary.size.max(pair.rebuilt.content.summary.size));
    let fits = sizes.fold(0, u64::saturating_add) <= BYTES_MAX;
    let is_usable = !texts.is_empty() && fits && has_unique_names(published) && has_unique_names(rebuilt);
    is_usable.then(|| texts.iter().map(|pair| pair.published.name.to_vec()).collect())
}

/// Returns whether a member may be such a text. A shell takes a CR for a part of the line, so scripts keep their bytes.
fn is_text(member: &Member<'_>) -> bool {
    member.kind == Kind::File && !member.content.is_binary && !member.content.head.starts_with(b"#!")
}

/// Returns the text with LF for each CR LF, or `None` if it has a NUL. Any other CR stays.
fn with_line_feeds(text: &[u8]) -> Option<Vec<u8>> {
    let lines = text.split_inclusive(|byte| *byte == b'\n');
    let parts = lines.flat_map(|line| line.strip_suffix(b"\r\n").map_or([line, &[]], |line| [line, b"\n"]));
    (!text.contains(&0)).then(|| parts.flatten().copied().collect())
}
