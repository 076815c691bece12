//! Lists the passes that a comparison needed, with the number of members that each of them made equal.

use quorate_proto::comparison::PassUse;

use crate::pairing::{Pair, Pairing};
use crate::pass::Pass;
use crate::reading::{Kind, Member, Reading};

/// Returns the passes that dropped a difference, with the number of members concerned. Details of the archive as a whole
/// count as one member. `folders` is the number of folder entries that were dropped.
pub(crate) fn uses(published: &Reading<'_>, rebuilt: &Reading<'_>, pairing: &Pairing<'_, '_>, dropped: (Pass, usize)) -> Vec<PassUse> {
    let moved = moved_members(pairing);
    let count = |pass: Pass| -> usize {
        let whole = usize::from(!published.facts.agree(&rebuilt.facts, pass));
        let members = pairing.both.iter().filter(|pair| changed(pass, pair.published, pair.rebuilt)).count();
        let others = match pass {
            Pass::MemberOrder => moved,
            _ if pass == dropped.0 => dropped.1,
            _ => 0,
        };
        whole + members + others
    };
    Pass::ALL
        .into_iter()
        .map(|pass| (pass, count(pass)))
        .filter(|(_, count)| *count > 0)
        .map(|(pass, count)| pass_use(pass, count))
        .collect()
}

/// Returns whether two members differ in what a pass drops.
fn changed(pass: Pass, published: &Member<'_>, rebuilt: &Member<'_>) -> bool {
    let contents_equal = published.content.summary == rebuilt.content.summary;
    let normal_equal = published.normal() == rebuilt.normal();
    let manifest_equal = published.manifest() == rebuilt.manifest();
    match pass {
        Pass::WheelRecord => !contents_equal && normal_equal && published.kind == Kind::File,
        Pass::WheelMetadata
        | Pass::SdistMetadata
        | Pass::PythonMetadata
        | Pass::CrateManifest
        | Pass::CrateLock
        | Pass::CrateVcsInfo
        | Pass::ScmFileList
        | Pass::JarManifest
        | Pass::PomProperties
        | Pass::SourceLineEnds
        | Pass::NestedArchive => !normal_equal && manifest_equal && published.manifest_pass() == Some(pass),
        Pass::ZipCompression => {
            let is_packed_alike = published.facts.agree(&rebuilt.facts, pass) && published.deflated() == rebuilt.deflated();
            contents_equal && !is_packed_alike
        }
        Pass::ModeBits => {
            let types_equal = published.kind == rebuilt.kind && published.executable == rebuilt.executable;
            types_equal && !published.facts.agree(&rebuilt.facts, pass)
        }
        _ => !published.facts.agree(&rebuilt.facts, pass),
    }
}

/// Adds the passes of nested archives to those of the outer one.
pub(crate) fn merge(outer: &[PassUse], inner: &[PassUse]) -> Vec<PassUse> {
    let used = |pass: &Pass| {
        let same = outer.iter().chain(inner).filter(|used| used.name == pass.name());
        let members = same.fold(0u32, |sum, used| sum.saturating_add(used.members));
        (members > 0).then(|| pass_use(*pass, usize::try_from(members).unwrap_or(usize::MAX)))
    };
    Pass::ALL.iter().filter_map(used).collect()
}

fn pass_use(pass: Pass, members: usize) -> PassUse {
    PassUse {
        name: pass.name().to_owned(),
        version: pass.version(),
        risk: pass.risk(),
        members: u32::try_from(members).unwrap_or(u32::MAX),
    }
}

/// Counts the members that are at another place, either in the list of members or by the position of their bytes.
fn moved_members(pairing: &Pairing<'_, '_>) -> usize {
    let listed = |side: fn(&Pair<'_, '_>) -> u64| ranks(pairing.both.iter().map(side));
    let index = [listed(|pair| pair.published_index.into()), listed(|pair| pair.rebuilt_index.into())];
    let place = [listed(|pair| pair.published.position), listed(|pair| pair.rebuilt.position)];
    (0..pairing.both.len()).filter(|at| index[0].get(*at) != index[1].get(*at) || place[0].get(*at) != place[1].get(*at)).count()
}

/// Returns the rank of each key in sorted order.
fn ranks(keys: impl Iterator<Item = u64>) -> Vec<u32> {
    let mut order: Vec<(u64, u32)> = keys.zip(0..).collect();
    order.sort_unstable();
    let mut ranks = vec![0; order.len()];
    for (rank, (_, index)) in (0..).zip(order) {
        if let Some(place) = usize::try_from(index).ok().and_then(|index| ranks.get_mut(index)) {
            *place = rank;
        }
    }
    ranks
}
