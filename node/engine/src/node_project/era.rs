//! Finds out which versions of node and npm may have packed a tarball. Pure.
//!
//! It uses the registry's data, the bytes of the tarball, and the date. The compressed bytes depend on node's zlib,
//! of which there were three lines on Linux. npm uses the strongest compression since version 7. The choice and order
//! of files changed with its major versions.

use std::ops::RangeInclusive;

use quorate_inspect::registry::npm::release::GzipHeader;
use semver::Version;

use crate::executor::toolchains::node::{NEWEST, version_text};
use crate::recipe::{ToolName, ToolVersions};

/// A version of node and a version of npm that work together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pair {
    /// The runtime.
    pub node: Version,
    /// The package manager.
    pub npm: Version,
}

impl Pair {
    /// Returns its entries among the tools of a recipe.
    pub(crate) fn versions(&self) -> ToolVersions {
        [(ToolName::Node, version_text(&self.node)), (ToolName::Npm, version_text(&self.npm))].into()
    }
}

/// A line of zlib in node. All versions of node in a line give the same compressed bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Zlib {
    /// Before node 12.
    First,
    /// Node 12 to 17, and later versions on some other platforms.
    Second,
    /// Node 18 and later.
    Third,
}

impl Zlib {
    /// Its name in provenance.
    pub fn name(self) -> &'static str {
        match self {
            Self::First => "first",
            Self::Second => "second",
            Self::Third => "third",
        }
    }

    /// The line of a version of node.
    pub fn of(node: &Version) -> Self {
        match node.major {
            0..12 => Self::First,
            12..18 => Self::Second,
            _ => Self::Third,
        }
    }
}

struct Era {
    /// Since when most publishers used it, in Unix seconds.
    since: i64,
    node: [u64; 3],
    npm: [u64; 3],
}

/// Common pairs in order of time, with their last patch releases. Patch releases pack in the same way.
const ERAS: [Era; 11] = [
    Era { since: 0, node: [4, 9, 1], npm: [1, 4, 29] },
    Era { since: 1_420_070_400, node: [4, 9, 1], npm: [2, 15, 12] }, // 2015-01
    Era { since: 1_461_628_800, node: [6, 17, 1], npm: [3, 10, 10] }, // 2016-04-26
    Era { since: 1_496_102_400, node: [8, 17, 0], npm: [5, 6, 0] },  // 2017-05-30
    Era { since: 1_525_132_800, node: [10, 24, 1], npm: [6, 4, 1] }, // 2018-05
    Era { since: 1_559_347_200, node: [12, 22, 12], npm: [6, 14, 18] }, // 2019-06
    Era { since: 1_617_235_200, node: [16, 20, 2], npm: [8, 19, 4] }, // 2021-04
    Era { since: 1_675_209_600, node: [18, 20, 4], npm: [9, 8, 1] }, // 2023-02
    Era { since: 1_698_796_800, node: [20, 14, 0], npm: [10, 7, 0] }, // 2023-11
    Era { since: 1_732_000_000, node: [22, 12, 0], npm: [10, 9, 0] }, // 2024-11
    Era { since: 1_748_736_000, node: [24, 11, 0], npm: [11, 6, 1] }, // 2025-06
];

/// The oldest pair that builds: earlier versions of npm have no `npm ci`.
const OLDEST_BUILDER: Pair = Pair { node: Version::new(8, 17, 0), npm: Version::new(6, 14, 18) };
/// The first major version of node that the old versions of npm here run on.
const OLDEST_NODE: u64 = 4;
/// The oldest pair that installs workspaces.
const OLDEST_FOR_WORKSPACES: Pair = Pair { node: Version::new(10, 24, 1), npm: Version::new(7, 24, 2) };

/// Facts that limit the choice.
#[derive(Clone, Debug, Default)]
pub struct Basis {
    /// The npm version that the registry names.
    pub npm: Option<Version>,
    /// The node version that the registry names.
    pub node: Option<Version>,
    /// The zlib line that gives the published bytes, if one was found.
    pub zlib: Option<Zlib>,
    /// The gzip header of the published file.
    pub gzip: GzipHeader,
    /// The major versions of npm that could have packed the published files, if anything is known.
    pub majors: Option<RangeInclusive<u64>>,
    /// When it was packed, in Unix seconds, if known.
    pub date: Option<i64>,
}

/// All known pairs, the likeliest first.
pub fn pairs(basis: &Basis) -> Vec<Pair> {
    let now_at = ERAS.iter().rposition(|era| basis.date.is_none_or(|date| era.since <= date)).unwrap_or_default();
    let mut ranked: Vec<_> = (0..ERAS.len()).map(|at| (unlikeness(&pair(at), basis), at.abs_diff(now_at), at)).collect();
    ranked.sort_unstable();
    let mut pairs: Vec<_> = named(basis, &pair(ranked[0].2)).into_iter().collect();
    for (_, _, at) in ranked {
        if !pairs.contains(&pair(at)) {
            pairs.push(pair(at));
        }
    }
    pairs
}

/// One version of node for each zlib line to test, the likeliest first.
pub fn representatives(basis: &Basis) -> Vec<Version> {
    let mut found: Vec<Version> = Vec::new();
    for pair in pairs(&Basis { zlib: None, ..basis.clone() }) {
        let is_old_line = Zlib::of(&pair.node) == Zlib::First && basis.gzip.is_strongest();
        // At the strongest level, the first two lines give the same bytes, so one test is enough.
        if !is_old_line && found.iter().all(|node| Zlib::of(node) != Zlib::of(&pair.node)) {
            found.push(pair.node);
        }
    }
    found
}

/// The pair to build with. Usually the pair that packs. A newer one is used if that pair is too old for the sources of
/// the time, or if its npm cannot install them.
pub fn builder(pack: &Pair, date: Option<i64>, is_linked: bool) -> Pair {
    let of_day = of_day(date);
    let build = if of_day.node.major > pack.node.major && pack.node.major < 18 { of_day } else { pack.clone() };
    let oldest = if is_linked { OLDEST_FOR_WORKSPACES } else { OLDEST_BUILDER };
    let is_too_old = build.npm.major < oldest.npm.major;
    if is_too_old { Pair { node: build.node.max(oldest.node), npm: oldest.npm } } else { build }
}

/// The pair that most publishers used on that day. Without a date, the newest.
pub fn of_day(date: Option<i64>) -> Pair {
    pair(ERAS.iter().rposition(|era| date.is_none_or(|date| era.since <= date)).unwrap_or_default())
}

/// Stands for the newest version with this major number.
pub fn newest_of(major: u64) -> Version {
    Version::new(major, NEWEST, 0)
}

/// The pair with the newest node of another major version, and an npm that runs on it. `None` if nothing would change, or if that
/// node is too old to build with.
pub fn with_node(own: &Pair, major: u64) -> Option<Pair> {
    let node = newest_of(major);
    let mut known = [own.npm.clone()].into_iter().chain((0..ERAS.len()).rev().map(|at| pair(at).npm));
    let npm = known.find(|npm| runs_on(npm, &node))?;
    (major != own.node.major && major >= OLDEST_FOR_WORKSPACES.node.major).then_some(Pair { node, npm })
}

fn pair(at: usize) -> Pair {
    let version = |[major, minor, patch]: [u64; 3]| Version::new(major, minor, patch);
    Pair { node: version(ERAS[at].node), npm: version(ERAS[at].npm) }
}

/// Scores the evidence against a pair. The published files count most, then the compression level, zlib, and the npm
/// version.
fn unlikeness(pair: &Pair, basis: &Basis) -> u8 {
    let by_zlib = basis.zlib.is_some_and(|zlib| zlib != Zlib::of(&pair.node));
    let by_level = basis.gzip.is_strongest() != (pair.npm.major >= 7);
    let by_name = basis.npm.as_ref().is_some_and(|npm| npm.major != pair.npm.major);
    let by_files = basis.majors.as_ref().is_some_and(|majors| !majors.contains(&pair.npm.major));
    8 * u8::from(by_files) + 4 * u8::from(by_level) + 2 * u8::from(by_zlib) + u8::from(by_name)
}

/// The pair that the registry names. If the zlib line contradicts its node, the same npm with a node of the right line.
fn named(basis: &Basis, likeliest: &Pair) -> Option<Pair> {
    let npm = basis.npm.clone()?;
    let node = basis.node.clone().filter(|node| node.major >= OLDEST_NODE).unwrap_or_else(|| likeliest.node.clone());
    let fits = basis.zlib.is_none_or(|zlib| zlib == Zlib::of(&node));
    let node = if fits { node } else { likeliest.node.clone() };
    runs_on(&npm, &node).then_some(Pair { node, npm })
}

/// Whether a version of npm runs on a version of node, according to `engines` in npm's manifests.
fn runs_on(npm: &Version, node: &Version) -> bool {
    let least = match npm.major {
        0..=6 => OLDEST_NODE,
        7 => 10,
        8 => 12,
        9 => 14,
        10 => 18,
        11 => 20,
        _ => 22,
    };
    let most = match npm.major {
        0..=1 => 6,
        2..=5 => 12,
        _ => u64::MAX,
    };
    (least..=most).contains(&node.major)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const STRONGEST: GzipHeader = GzipHeader { extra_flags: 2, system: 255 };
    const DEFAULT: GzipHeader = GzipHeader { extra_flags: 0, system: 19 };

    fn first(basis: &Basis) -> String {
        let pair = &pairs(basis)[0];
        format!("{} {}", pair.node, pair.npm)
    }

    fn day(text: &str) -> i64 {
        format!("{text}T00:00:00Z").parse::<quorate_proto::Timestamp>().unwrap().unix_seconds()
    }

    #[test]
    fn the_bytes_decide_before_the_day() {
        let at = |zlib, gzip, date| first(&Basis { zlib, gzip, date, ..Basis::default() });
        assert_eq!(at(Some(Zlib::Third), STRONGEST, Some(day("2024-03-25"))), "20.14.0 10.7.0");
        assert_eq!(at(Some(Zlib::Second), STRONGEST, Some(day("2024-03-25"))), "16.20.2 8.19.4");
        assert_eq!(at(None, DEFAULT, Some(day("2018-07-04"))), "10.24.1 6.4.1");
        assert_eq!(at(None, DEFAULT, Some(day("2020-12-08"))), "12.22.12 6.14.18");
        assert_eq!(at(None, STRONGEST, None), "24.11.0 11.6.1");
    }

    #[test]
    fn the_npm_of_the_day_packs_unless_the_files_show_another_one() {
        let at = |date, majors| first(&Basis { gzip: DEFAULT, date: Some(day(date)), majors, ..Basis::default() });
        assert_eq!(at("2013-05-18", None), "4.9.1 1.4.29");
        assert_eq!(at("2015-05-19", None), "4.9.1 2.15.12");
        assert_eq!(at("2017-01-14", None), "6.17.1 3.10.10");
        // Many publishers kept an older npm for months.
        assert_eq!(at("2017-10-03", Some(0..=4)), "6.17.1 3.10.10");
        assert_eq!(at("2017-10-03", Some(5..=u64::MAX)), "8.17.0 5.6.0");
        assert_eq!(at("2015-05-19", Some(0..=1)), "4.9.1 1.4.29");
    }

    #[test]
    fn an_old_package_is_built_with_an_npm_that_installs_by_lock_files() {
        let build = |pack: Pair, date| builder(&pack, Some(day(date)), false);
        let old = Pair { node: Version::new(4, 9, 1), npm: Version::new(2, 15, 12) };
        assert_eq!(build(old, "2015-05-19"), OLDEST_BUILDER);
        assert_eq!(build(Pair { node: Version::new(8, 17, 0), npm: Version::new(5, 6, 0) }, "2017-10-03"), OLDEST_BUILDER);
    }

    #[test]
    fn what_the_registry_names_comes_first_unless_the_bytes_speak_against_it() {
        let named = |zlib, npm: &str, node: &str| {
            let (npm, node, date) = (npm.parse().ok(), node.parse().ok(), Some(day("2024-03-25")));
            first(&Basis { zlib, gzip: STRONGEST, npm, node, date, ..Basis::default() })
        };
        assert_eq!(named(Some(Zlib::Third), "10.5.0", "21.7.1"), "21.7.1 10.5.0");
        assert_eq!(named(None, "10.5.0", "21.7.1"), "21.7.1 10.5.0");
        // Published on a machine whose node has another zlib line than ours.
        assert_eq!(named(Some(Zlib::Second), "9.6.0", "20.0.0"), "16.20.2 9.6.0");
        assert_eq!(named(Some(Zlib::Second), "10.5.0", "21.7.1"), "16.20.2 8.19.4");
    }

    #[test]
    fn one_node_stands_for_each_line_of_zlib() {
        let nodes = |gzip, date| {
            let nodes = representatives(&Basis { gzip, date, ..Basis::default() });
            nodes.iter().map(|node| node.major).collect::<Vec<_>>()
        };
        assert_eq!(nodes(STRONGEST, Some(day("2024-03-25"))), [20, 16]);
        assert_eq!(nodes(STRONGEST, Some(day("2022-03-25"))), [16, 18]);
        assert_eq!(nodes(GzipHeader { extra_flags: 0, system: 255 }, Some(day("2020-12-08"))), [12, 10, 18]);
    }

    #[test]
    fn every_pair_works_together_and_all_are_tried_in_the_end() {
        let all = pairs(&Basis::default());
        assert_eq!(all.len(), ERAS.len());
        assert!(all.iter().all(|pair| runs_on(&pair.npm, &pair.node)));
    }

    #[test]
    fn a_recent_source_is_not_built_on_an_old_node() {
        let pack = Pair { node: Version::new(16, 20, 2), npm: Version::new(8, 19, 4) };
        assert_eq!(builder(&pack, Some(day("2024-03-25")), false).node.major, 20);
        assert_eq!(builder(&pack, Some(day("2022-03-25")), false).node.major, 16);
    }

    #[test]
    fn a_workspace_is_built_with_an_npm_that_knows_workspaces() {
        let pack = Pair { node: Version::new(12, 22, 12), npm: Version::new(6, 14, 18) };
        let with = |is_linked| builder(&pack, Some(day("2020-03-25")), is_linked).npm.major;
        assert_eq!((with(false), with(true)), (6, 7));
    }
}
