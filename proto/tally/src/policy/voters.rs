//! The enrolled operators, the rebuilders outside of this network, and their groups.

use std::collections::{BTreeMap, BTreeSet};

use icu_normalizer::ComposingNormalizerBorrowed;
use quorate_proto::{OperatorId, RebuilderKey};

use super::error::PolicyError;
use super::file::{self, PolicyFile, Rebuilder};
use crate::attribute::Attribute;
use crate::groups::Group;

/// An enrolled operator with its name and attributes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voter {
    /// The operator.
    pub operator: OperatorId,
    /// Its name in the policy.
    pub name: String,
    since: Option<u64>,
    attributes: BTreeMap<Attribute, String>,
}

/// A member of a group, by its [seat](crate::Policy::seats) or by its index in the file's groups.
#[derive(Clone, Copy)]
enum Member {
    Seat(usize),
    Group(usize),
}

impl Voter {
    /// The index in the log at which its membership begins. `None`: it has always been a member.
    pub fn since(&self) -> Option<u64> {
        self.since
    }

    /// Whether it was a member before this index in the log.
    pub(crate) fn was_member_before(&self, index: u64) -> bool {
        self.since.is_none_or(|since| since < index)
    }

    /// The value of an attribute, if the policy has one.
    pub fn attribute(&self, attribute: Attribute) -> Option<&str> {
        self.attributes.get(&attribute).map(String::as_str)
    }
}

/// Checks the operators, and sorts them by name.
pub(super) fn voters(operators: &[file::Operator]) -> Result<Vec<Voter>, PolicyError> {
    let (mut keys, mut names) = (BTreeSet::new(), BTreeSet::new());
    let mut voters = Vec::with_capacity(operators.len());
    for operator in operators {
        check_name(&operator.name)?;
        if !keys.insert(operator.key) || !names.insert(&operator.name) {
            return Err(PolicyError::DuplicateOperator(operator.name.clone()));
        }
        voters.push(Voter {
            operator: operator.key,
            name: operator.name.clone(),
            since: operator.since,
            attributes: operator.attributes(),
        });
    }
    voters.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(voters)
}

/// Checks the rebuilders, and sorts them by name.
pub(super) fn rebuilders(file: &PolicyFile, voters: &[Voter]) -> Result<Vec<Rebuilder>, PolicyError> {
    // An operator that was a rebuilder too would count twice.
    let mut keys: BTreeSet<_> = voters.iter().map(|voter| RebuilderKey::Ed25519(voter.operator.into())).collect();
    let mut names: BTreeSet<_> = voters.iter().map(|voter| &voter.name).collect();
    for rebuilder in &file.rebuilder {
        check_name(&rebuilder.name)?;
        if !keys.insert(rebuilder.key) || !names.insert(&rebuilder.name) {
            return Err(PolicyError::DuplicateRebuilder(rebuilder.name.clone()));
        }
    }
    let mut rebuilders = file.rebuilder.clone();
    rebuilders.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(rebuilders)
}

impl PolicyFile {
    /// Writes accented letters of names as one character each. Some editors write two, and the name would look misspelt.
    pub(super) fn compose_names(&mut self) {
        let groups = self.group.iter_mut().flat_map(|group| group.members.iter_mut().chain([&mut group.name]));
        let others = self.operator.iter_mut().map(|it| &mut it.name).chain(self.person.iter_mut().map(|it| &mut it.name));
        let others = others.chain(self.rebuilder.iter_mut().map(|it| &mut it.name));
        let revoked = self.revocation.iter_mut().filter_map(|it| it.operator.as_mut());
        // Valid names stay as they are, because verdicts in logs have them.
        for name in groups.chain(others).chain(revoked).filter(|name| check_name(name).is_err()) {
            *name = ComposingNormalizerBorrowed::new_nfc().normalize(name).into_owned();
        }
    }
}

pub(super) fn check_name(name: &str) -> Result<(), PolicyError> {
    let plain = |c: char| c.is_alphanumeric() || " -_.".contains(c);
    let valid = (1..=64).contains(&name.len()) && name.chars().all(plain);
    if valid { Ok(()) } else { Err(PolicyError::OperatorName(name.chars().take(100).collect())) }
}

/// Builds the tree of groups, every group before its inner groups. The first is the policy itself, with all members that are in no
/// other group. Rebuilders have the seats behind the operators.
pub(super) fn groups(file: &PolicyFile, voters: &[Voter], rebuilders: &[Rebuilder]) -> Result<Vec<Group>, PolicyError> {
    let members = voters.iter().map(|voter| voter.name.as_str()).chain(rebuilders.iter().map(|rebuilder| rebuilder.name.as_str()));
    let mut named: BTreeMap<&str, Member> = members.enumerate().map(|(seat, name)| (name, Member::Seat(seat))).collect();
    for (at, group) in file.group.iter().enumerate() {
        check_name(&group.name)?;
        if named.insert(&group.name, Member::Group(at)).is_some() {
            return Err(PolicyError::DuplicateGroup(group.name.clone()));
        }
    }
    // Groups take their members out of `free`. The rest belongs to the policy itself.
    let mut free = named.clone();
    for group in &file.group {
        check_group(group, &named, &mut free)?;
    }
    if let Some(lone) = rebuilders.iter().find(|rebuilder| free.contains_key(rebuilder.name.as_str())) {
        return Err(PolicyError::LoneRebuilder(lone.name.clone()));
    }
    let top = Group::of(String::new(), file.needed(), free.into_values());
    Ok(in_order(top, file, &named)).and_then(|tree| match in_no_tree(file, &tree) {
        Some(group) => Err(PolicyError::Cycle(group)),
        None => Ok(tree),
    })
}

fn check_group(group: &file::Group, named: &BTreeMap<&str, Member>, free: &mut BTreeMap<&str, Member>) -> Result<(), PolicyError> {
    let members = group.members.len();
    if !(1..=members).contains(&group.k) {
        return Err(PolicyError::GroupThreshold { name: group.name.clone(), k: group.k, members });
    }
    for member in &group.members {
        if !named.contains_key(member.as_str()) {
            let member = member.chars().take(100).collect();
            return Err(PolicyError::UnknownMember { group: group.name.clone(), member });
        }
        if free.remove(member.as_str()).is_none() {
            return Err(PolicyError::SharedMember(member.clone()));
        }
    }
    Ok(())
}

/// Sorts the groups of the file into the order in which they are reached from the top, and changes the indexes accordingly.
fn in_order(top: Group, file: &PolicyFile, named: &BTreeMap<&str, Member>) -> Vec<Group> {
    let mut tree = vec![top];
    let mut at = 0;
    while at < tree.len() {
        for inner in 0..tree[at].groups.len() {
            let group = &file.group[tree[at].groups[inner]];
            let members = group.members.iter().filter_map(|name| named.get(name.as_str()).copied());
            tree[at].groups[inner] = tree.len();
            tree.push(Group::of(group.name.clone(), group.k, members));
        }
        at += 1;
    }
    tree
}

/// Finds a group that the top does not reach. Every member is in one group only, so such a group is part of a cycle.
fn in_no_tree(file: &PolicyFile, tree: &[Group]) -> Option<String> {
    let reached: BTreeSet<_> = tree.iter().map(|group| group.name.as_str()).collect();
    file.group.iter().find(|group| !reached.contains(group.name.as_str())).map(|group| group.name.clone())
}

impl Group {
    fn of(name: String, k: usize, members: impl Iterator<Item = Member>) -> Self {
        let (mut seats, mut groups) = (Vec::new(), Vec::new());
        for member in members {
            match member {
                Member::Seat(at) => seats.push(at),
                Member::Group(at) => groups.push(at),
            }
        }
        Self { name, k, seats, groups }
    }
}
