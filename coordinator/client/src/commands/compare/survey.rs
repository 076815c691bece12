//! Groups the differences for people: only in A, only in B, and changed. A folder that exists on one side only is one
//! entry. Knows nothing about terminals and web pages.

use std::collections::{BTreeMap, BTreeSet};

use quorate_normalize::{Comparison, Detail, MemberDifference, Unshown};
use quorate_proto::comparison::{Anomaly, Difference, DifferenceClass, Executable, Side};
use quorate_report::text::plain;

use super::alike;
use super::contents::{Contents, Member, Shape, folders};

/// Separates the names of nested archives.
const NESTED: &str = "!/";

/// A comparison, grouped.
#[derive(Debug, Default)]
pub(super) struct Survey<'a> {
    /// The top folder, if both sides have the same. Names are printed without it.
    pub(super) top: Option<String>,
    /// The top folders, if they differ.
    pub(super) tops: Option<[String; 2]>,
    /// Anomalies, first those that only one side has.
    pub(super) faults: Vec<Fault<'a>>,
    /// Members that only A has.
    pub(super) only_a: Vec<Entry<'a>>,
    /// Members that only B has.
    pub(super) only_b: Vec<Entry<'a>>,
    /// Names of A and B that look the same, or nearly so.
    pub(super) alike: Vec<[String; 2]>,
    /// Members that both have, with differences.
    pub(super) changed: Vec<Item<'a>>,
    /// The difference between the files as a whole, if they cannot be unpacked.
    pub(super) opaque: Option<&'a MemberDifference>,
    /// Number of equal members, if known.
    pub(super) same: Option<usize>,
}

/// An anomaly, and the sides that have it.
#[derive(Debug)]
pub(super) struct Fault<'a> {
    pub(super) anomaly: &'a Anomaly,
    pub(super) owner: Owner,
}

/// The sides that have an anomaly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Owner {
    A,
    B,
    Both,
}

/// A member, or a whole folder.
#[derive(Debug)]
pub(super) struct Entry<'a> {
    /// The name. A folder's name ends with a slash.
    pub(super) name: String,
    /// The member. For a folder everything in it, and the folder itself if the archive lists it.
    pub(super) items: Vec<Item<'a>>,
}

/// One member with differences.
#[derive(Debug)]
pub(super) struct Item<'a> {
    pub(super) name: String,
    pub(super) kind: Kind,
    /// Sizes in A and B, if known.
    pub(super) sizes: [Option<u64>; 2],
    /// Link targets in A and B.
    pub(super) links: [Option<String>; 2],
    /// One difference, or two if content and metadata differ.
    pub(super) differences: Vec<&'a MemberDifference>,
}

/// Kind of a member, as printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Folder,
    Link,
    Special,
    /// Code, or a file that influences how code runs.
    Code,
    /// Text with a diff.
    Text,
    /// Other data: binary, or too long for a diff.
    Data,
}

impl<'a> Survey<'a> {
    /// Groups `comparison`. `sides` are the members of A and B.
    pub(super) fn of(comparison: &'a Comparison, sides: &[Option<Contents>; 2]) -> Self {
        let [a, b] = sides.each_ref().map(Option::as_ref);
        let tops = [a, b].map(|side| side.and_then(Contents::top).filter(|top| plain(top) == **top));
        let mut survey = Self { faults: faults(&comparison.anomalies), ..Self::default() };
        match tops {
            [Some(a), Some(b)] if a == b => survey.top = Some(a.to_owned()),
            [Some(a), Some(b)] => survey.tops = Some([a, b].map(str::to_owned)),
            _ => {}
        }
        let items = survey.items(comparison, [a, b]);
        // Every member of A either differs or is equal, so counting one side is enough.
        survey.same = a.map(|a| a.len().saturating_sub(touched(&items, a)));
        let (only_a, rest): (Vec<_>, _) = items.into_iter().partition(|item| item.class() == DifferenceClass::OnlyPublished);
        let (only_b, changed) = rest.into_iter().partition(|item| item.class() == DifferenceClass::OnlyRebuilt);
        survey.only_a = survey.entries(only_a, b);
        survey.only_b = survey.entries(only_b, a);
        survey.alike = alike::pairs(names(&survey.only_a), names(&survey.only_b));
        survey.changed = changed;
        survey
    }

    /// Groups the differences by member.
    fn items(&mut self, comparison: &'a Comparison, sides: [Option<&Contents>; 2]) -> Vec<Item<'a>> {
        let mut items: BTreeMap<(&str, bool), Item<'a>> = BTreeMap::new();
        for difference in &comparison.differences {
            let Difference { member, class, .. } = &difference.difference;
            match class {
                DifferenceClass::Anomaly => {}
                DifferenceClass::Opaque if !member.contains(NESTED) => self.opaque = Some(difference),
                class => {
                    let is_changed = !matches!(class, DifferenceClass::OnlyPublished | DifferenceClass::OnlyRebuilt);
                    let item = items.entry((member, is_changed)).or_insert_with(|| self.item(difference, sides));
                    item.differences.push(difference);
                    // Only a diff shows that a member is text.
                    item.kind = if item.diff().is_some() && item.kind == Kind::Data { Kind::Text } else { item.kind };
                }
            }
        }
        items.into_values().collect()
    }

    fn item(&self, difference: &'a MemberDifference, sides: [Option<&Contents>; 2]) -> Item<'a> {
        let Difference { member, class, executable, .. } = &difference.difference;
        let known = sides.map(|side| side.and_then(|side| side.member(member)));
        let known = match class {
            DifferenceClass::OnlyPublished => [known[0], None],
            DifferenceClass::OnlyRebuilt => [None, known[1]],
            _ => known,
        };
        // Archives need not list the folders that they have.
        let is_folder = known == [None, None] && sides.iter().flatten().any(|side| side.has_path(member));
        let size = |member: &Member| (member.shape == Shape::File).then_some(member.size_bytes);
        Item {
            name: self.within_top(member).to_owned(),
            kind: if is_folder { Kind::Folder } else { kind_of(known, *executable) },
            sizes: known.map(|member| member.and_then(size)),
            links: known.map(|member| member.and_then(|member| member.link.clone())),
            differences: Vec::new(),
        }
    }

    fn within_top<'n>(&self, name: &'n str) -> &'n str {
        let rest = self.top.as_ref().and_then(|top| name.strip_prefix(top.as_str())?.strip_prefix('/'));
        rest.filter(|rest| !rest.is_empty()).unwrap_or(name)
    }

    /// Groups members that only one side has. A folder that is missing in `other` becomes one entry.
    fn entries(&self, items: Vec<Item<'a>>, other: Option<&Contents>) -> Vec<Entry<'a>> {
        let mut entries: BTreeMap<String, Vec<Item<'a>>> = BTreeMap::new();
        for item in items {
            let folder = other.and_then(|other| self.lacking_folder(&item, other));
            let name = folder.map_or_else(|| item.name.clone(), |folder| format!("{folder}/"));
            entries.entry(name).or_default().push(item);
        }
        entries.into_iter().map(|(name, items)| Entry { name, items }).collect()
    }

    /// The highest folder of the item that is missing in `other`. `None` if the name cannot be looked up: it was
    /// escaped (has a backslash), is inside a nested archive, or contains `..`.
    fn lacking_folder(&self, item: &Item<'a>, other: &Contents) -> Option<String> {
        let full = item.member();
        let climbs = full.split('/').any(|part| matches!(part, "" | "." | ".."));
        if full.contains('\\') || full.contains(NESTED) || climbs {
            return None;
        }
        let itself = (item.kind == Kind::Folder).then_some(full);
        let folder = folders(full).chain(itself).find(|folder| !other.has_path(folder))?;
        Some(self.within_top(folder).to_owned())
    }

    /// Number of anomalies that only one side has. Each makes the files different.
    pub(super) fn one_sided_faults(&self) -> usize {
        self.faults.iter().filter(|fault| fault.owner != Owner::Both).count()
    }
}

impl<'a> Entry<'a> {
    /// Whether the entry is a folder.
    pub(super) fn is_folder(&self) -> bool {
        self.name.ends_with('/')
    }

    /// The entry's members other than folders.
    pub(super) fn files(&self) -> impl Iterator<Item = &Item<'a>> {
        self.items.iter().filter(|item| item.kind != Kind::Folder)
    }

    /// Number of members that are code.
    pub(super) fn code_count(&self) -> usize {
        self.items.iter().filter(|item| item.is_grave()).count()
    }

    /// Their total size.
    pub(super) fn size_bytes(&self) -> u64 {
        self.items.iter().flat_map(|item| item.sizes).flatten().fold(0, u64::saturating_add)
    }
}

impl<'a> Item<'a> {
    /// The full name.
    pub(super) fn member(&self) -> &'a str {
        self.differences.first().map_or("", |difference| difference.difference.member.as_str())
    }

    /// The class of the first difference.
    pub(super) fn class(&self) -> DifferenceClass {
        self.differences.first().map_or(DifferenceClass::Opaque, |difference| difference.difference.class)
    }

    /// The unified diff, if there is one.
    pub(super) fn diff(&self) -> Option<&'a str> {
        self.details().find_map(|detail| match detail {
            Detail::Diff(diff) => Some(diff.as_str()),
            _ => None,
        })
    }

    /// The reason for a missing diff, if known.
    pub(super) fn unshown(&self) -> Option<Unshown> {
        self.details().find_map(|detail| match detail {
            Detail::Unshown(reason) => Some(*reason),
            _ => None,
        })
    }

    /// Remarks other than a diff.
    pub(super) fn remarks(&self) -> Vec<String> {
        let remarks = self.details().flat_map(|detail| match detail {
            Detail::Metadata(changes) => changes.iter().map(|change| reworded(change)).collect(),
            Detail::Anomaly(text) => vec![text.clone()],
            Detail::Diff(_) | Detail::Unshown(_) => Vec::new(),
        });
        remarks.collect()
    }

    fn details(&self) -> impl Iterator<Item = &'a Detail> {
        self.differences.iter().filter_map(|difference| difference.detail.as_ref())
    }

    /// Whether the member needs attention: it can run, or its type or mode has changed.
    pub(super) fn is_grave(&self) -> bool {
        let is_changed = |found: &&MemberDifference| found.difference.class == DifferenceClass::Metadata;
        matches!(self.kind, Kind::Code | Kind::Special) || self.differences.iter().any(is_changed)
    }
}

impl Kind {
    /// The kind as a word.
    pub(super) const fn word(self) -> &'static str {
        match self {
            Self::Folder => "folder",
            Self::Link => "link",
            Self::Special => "special",
            Self::Code => "code",
            Self::Text => "text",
            Self::Data => "data",
        }
    }
}

impl Owner {
    /// The letters of the sides.
    pub(super) const fn word(self) -> &'static str {
        match self {
            Self::A => "A",
            Self::B => "B",
            Self::Both => "A, B",
        }
    }
}

/// Number of members of A that differ. Differences in a nested archive count as one.
fn touched(items: &[Item<'_>], a: &Contents) -> usize {
    items.iter().filter_map(|item| holder(item, a)).collect::<BTreeSet<_>>().len()
}

/// The member of A that a difference is in: the member itself, or the nested archive around it.
fn holder<'a>(item: &Item<'a>, a: &Contents) -> Option<&'a str> {
    let name = item.member();
    let is_added = item.class() == DifferenceClass::OnlyRebuilt;
    let outer = name.rmatch_indices(NESTED).filter_map(|(at, _)| name.get(..at));
    let mut known = Some(name).filter(|_| !is_added).into_iter().chain(outer).filter_map(|name| Some((name, a.member(name)?)));
    match known.next() {
        // The members of a part are listed themselves, so the part does not differ.
        Some((holder, member)) => (holder == name || member.shape != Shape::Part).then_some(holder),
        // Escaped names are not found. They are members all the same, unlike folders that A does not list.
        None => (!is_added && !a.has_path(name)).then_some(name),
    }
}

fn kind_of(known: [Option<&Member>; 2], executable: Executable) -> Kind {
    let is = |shape| known.iter().flatten().any(|member| member.shape == shape);
    match executable {
        _ if is(Shape::Special) => Kind::Special,
        Executable::Code if !is(Shape::Link) => Kind::Code,
        _ if is(Shape::Link) => Kind::Link,
        _ if is(Shape::Folder) => Kind::Folder,
        _ => Kind::Data,
    }
}

/// Merges anomalies that both sides have. Those that only one side has come first.
fn faults(anomalies: &[Anomaly]) -> Vec<Fault<'_>> {
    let (of_a, of_b): (Vec<&Anomaly>, Vec<&Anomaly>) = anomalies.iter().partition(|anomaly| anomaly.side == Side::Published);
    let mut faults: Vec<Fault<'_>> = Vec::new();
    let words = |anomaly: &Anomaly| (anomaly.kind, anomaly.member.clone(), anomaly.detail.clone());
    let mut rest: BTreeMap<_, Vec<&Anomaly>> = BTreeMap::new();
    for anomaly in of_b {
        rest.entry(words(anomaly)).or_default().push(anomaly);
    }
    for anomaly in of_a {
        // Each anomaly of B is used once: two in A and one in B leave a difference.
        let twin = rest.get_mut(&words(anomaly)).and_then(Vec::pop);
        faults.push(Fault { anomaly, owner: twin.map_or(Owner::A, |_| Owner::Both) });
    }
    faults.extend(rest.into_values().flatten().map(|anomaly| Fault { anomaly, owner: Owner::B }));
    faults.sort_by_key(|fault| fault.owner);
    faults
}

/// Rewords a metadata change such as `executable: true, false`.
fn reworded(change: &str) -> String {
    match change {
        "executable: true, false" => "executable in A, not in B".to_owned(),
        "executable: false, true" => "executable in B, not in A".to_owned(),
        other => format!("{other} (A, B)"),
    }
}

fn names<'e>(entries: &'e [Entry<'_>]) -> impl Iterator<Item = &'e str> {
    entries.iter().flat_map(|entry| &entry.items).map(|item| item.name.as_str())
}
