//! Recognises the machine code that a node can compile without the publisher's build image. Pure.

use quorate_rules::contents::PackageFile;

use crate::ecosystems::go_programs::binary::BuildInfo;
use crate::ecosystems::npm::addon_info::AddonInfo;

/// Published members, with what they say about their own build.
pub(super) enum Published<'a> {
    Go(Vec<(&'a PackageFile, BuildInfo)>),
    Addon(&'a PackageFile, AddonInfo),
}

impl<'a> Published<'a> {
    /// Returns `None` unless the `members` are one addon, or are all Go programs.
    pub(super) fn of(members: &[&'a PackageFile]) -> Option<Self> {
        if let [member] = members
            && let Some(info) = AddonInfo::of(&member.path, member.content())
        {
            return Some(Self::Addon(member, info));
        }
        members.iter().map(|member| Some((*member, BuildInfo::of(member.content())?))).collect::<Option<_>>().map(Self::Go)
    }

    /// Names the members for a person who waits.
    pub(super) fn words(&self) -> &str {
        match self {
            Self::Go(_) => "Go programs",
            Self::Addon(member, _) => &member.path,
        }
    }

    /// Returns the commits that the members name as their source.
    pub(super) fn revisions(&self) -> Vec<String> {
        match self {
            Self::Go(programs) => programs.iter().map(|(_, info)| info.setting("vcs.revision").to_owned()).collect(),
            Self::Addon(..) => Vec::new(),
        }
    }
}
