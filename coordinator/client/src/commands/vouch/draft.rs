//! A vouch that is not sent yet: as text for the reviewer, as signed declarations, and as entries of a policy.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use quorate_proto::declaration::{Declaration, DeclarationError, ID_CHARS_MAX, PackageVouch, VerifiedDeclaration, VouchedMember};
use quorate_proto::{Digest, Purl, SecretKey, Timestamp};
use quorate_report::text::{plain, short};
use quorate_tally::review::Obstacle;
use quorate_tally::{Policy, Proposal};
use quorate_verify::assess::Assessment;
use serde::Serialize;

use crate::log::declarations::Sent;
use crate::output::render::line;

/// Most members in one declaration. So many fit into its envelope with the longest names that nodes sign.
const MEMBERS_MAX: usize = 12;

/// All that the files of one release need.
#[derive(Debug, Serialize)]
pub(super) struct Draft {
    id: String,
    package: Purl,
    members: Vec<VouchedMember>,
    repositories: BTreeSet<String>,
    /// Files that can be cleared only as a whole.
    files: BTreeMap<Digest, WholeFile>,
    until: Option<Timestamp>,
    reason: String,
}

#[derive(Debug, Serialize)]
struct WholeFile {
    name: String,
    because: Obstacle,
}

/// One declaration without its signer, with the keys of a policy's `[[package_vouch]]`.
#[derive(Clone, Serialize)]
struct Part<'a> {
    id: &'a str,
    package: &'a Purl,
    repository: Option<&'a str>,
    digest: Option<Digest>,
    until: Option<Timestamp>,
    reason: &'a str,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    members: &'a [VouchedMember],
}

impl Draft {
    pub(super) fn new(
        policy: &Policy,
        release: &Purl,
        proposed: &[(&Assessment, Proposal)],
        id: Option<String>,
        until: Option<Timestamp>,
        reason: &str,
    ) -> Self {
        let (mut all, mut repositories, mut files) = (BTreeSet::new(), BTreeSet::new(), BTreeMap::new());
        for (file, proposal) in proposed {
            let artifact = &file.verdict.artifact;
            match proposal {
                Proposal::Releases { members, repository } => {
                    all.extend(members.iter().cloned());
                    repositories.extend(repository.clone());
                }
                Proposal::File { because } => {
                    files.insert(artifact.digest, WholeFile { name: artifact.slot.file.to_string(), because: *because });
                    all.extend(Proposal::usual_members(policy, &file.verdict, file.evidence.statements()));
                }
            }
        }
        let usual = || format!("{}@{}", release.name(), release.version().unwrap_or_default()).chars().take(ID_CHARS_MAX).collect();
        let (id, package, members) = (id.unwrap_or_else(usual), release.without_version(), all.into_iter().collect());
        Self { id, package, members, repositories, files, until, reason: reason.to_owned() }
    }

    /// Lists all that is being cleared.
    pub(super) fn human(&self) -> String {
        let mut text = format!("vouch {} for {}\n", plain(&self.id), self.package);
        for VouchedMember { member, content, metadata, .. } in &self.members {
            let content =
                content.map_or_else(|| "is left out".to_owned(), |content| format!("with content {}", short(&content.to_string())));
            let aspect = if *metadata { ": its type or executable bit" } else { "" };
            line(&mut text, "file", &format!("{} {content}{aspect}", plain(member)));
        }
        for address in &self.repositories {
            line(&mut text, "moved to", &plain(address));
        }
        if !self.members.is_empty() || !self.repositories.is_empty() {
            line(&mut text, "holds for", "every release that differs in nothing else");
        }
        for WholeFile { name, because } in self.files.values() {
            line(&mut text, "whole file", &format!("{}, and no other release: {}", plain(name), because.meaning()));
        }
        line(&mut text, "until", &self.until.map_or_else(|| "it is withdrawn".to_owned(), Timestamp::to_minute));
        line(&mut text, "reason", &plain(&self.reason));
        text
    }

    /// Says where the vouch is, and how to take it back.
    pub(super) fn outcome(sent: &[Sent]) -> String {
        let mut text = String::new();
        line(&mut text, "log index", &sent.iter().map(|one| one.log_index.to_string()).collect::<Vec<_>>().join(", "));
        let _ = writeln!(text, "To take it back, run the same command with --withdraw, and without --id or --until.");
        text
    }

    pub(super) fn sign(&self, key: &SecretKey, signed_at: Timestamp) -> Result<Vec<VerifiedDeclaration>, DeclarationError> {
        let said = |part: Part<'_>| PackageVouch {
            signer: key.signer_id(),
            signed_at,
            id: part.id.to_owned(),
            package: part.package.clone(),
            members: part.members.to_vec(),
            repository: part.repository.map(str::to_owned),
            digest: part.digest,
            until: part.until,
            reason: part.reason.to_owned(),
        };
        self.parts().into_iter().map(|part| Declaration::PackageVouch(said(part)).sign(key)).collect()
    }

    /// The text to append to a policy.
    pub(super) fn entry(&self) -> Result<String, toml::ser::Error> {
        Ok(format!("\n{}", toml::to_string(&BTreeMap::from([("package_vouch", self.parts())]))?))
    }

    fn parts(&self) -> Vec<Part<'_>> {
        let Self { id, package, until, reason, .. } = self;
        let empty = Part { id, package, repository: None, digest: None, until: *until, reason, members: &[] };
        let members = self.members.chunks(MEMBERS_MAX).map(|members| Part { members, ..empty.clone() });
        let moves = self.repositories.iter().map(|address| Part { repository: Some(address), ..empty.clone() });
        members.chain(moves).chain(self.files.keys().map(|digest| Part { digest: Some(*digest), ..empty.clone() })).collect()
    }
}
