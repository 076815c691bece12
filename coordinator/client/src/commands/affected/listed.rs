//! Resolves lists, advisories and short digests into the packages and files that a coordinator knows.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, bail, ensure};
use quorate_audit::list::List;
use quorate_proto::{Digest, PackageType};
use quorate_report::text::{count, plain};
use quorate_tally::advisories::{Notice, Scope};
use quorate_verify::Verifier;
use quorate_verify::release::{Releases, unqualified};
use quorate_verify::server::{KnownAnswer, KnownKind, Server};
use quorate_verify::session::Session;

use super::args::Args;
use super::query::QueryError;
use crate::input::criteria::Criteria;
use crate::input::value::Digits;
use crate::output::progress::try_map;

/// What is left out, as far as a note says it. The rest is counted.
const SHOWN_MAX: usize = 8;

/// Longest answer about a short digest.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// What a coordinator has no index of.
pub(super) const NO_MEMBERS: &str = "a file within a package is indexed only where it differs from the source";

/// A question, as far as a coordinator can answer it.
pub(super) struct Resolved {
    pub(super) criteria: Criteria,
    /// The parts of the question that have no answer.
    pub(super) gaps: Vec<String>,
}

pub(super) async fn resolve(session: &Session, args: &Args, list: Option<&List>) -> anyhow::Result<Resolved> {
    let mut resolved = Resolved { criteria: args.criteria(session)?, gaps: Vec::new() };
    if let Some(digits) = &args.digest {
        let digest = whole(&session.server, digits).await?;
        let criteria = &mut resolved.criteria;
        if criteria.difference.is_some() || is_file(&session.server, digest).await? {
            criteria.digest = Some(digest);
        } else {
            criteria.difference = Some(digest.to_string());
        }
    }
    if let Some(list) = list {
        resolved.add_list(&session.server, list).await?;
    }
    if let Some(id) = &args.advisory {
        ensure!(args.purl.is_none() && list.is_none(), "`--advisory` names packages itself: leave out `--purl` and `--list`");
        resolved.add_advisory(session, id).await?;
    }
    Ok(resolved)
}

impl Resolved {
    async fn add_list(&mut self, server: &Server, list: &List) -> anyhow::Result<()> {
        let unread = list.unread.iter().map(|item| format!("{}: {}", item.place(), item.entry.unread.as_deref().unwrap_or_default()));
        self.gap("left out of the list", unread);
        let (certain, unclear): (Vec<_>, Vec<_>) = list.named.iter().partition(|named| named.versions.is_some());
        self.gap("left out of the list, which does not say which versions", unclear.iter().map(|named| named.name.to_string()));
        let (mut digests, mut others) = (BTreeSet::new(), Vec::new());
        for (digest, _) in &list.digests {
            match digest.parse() {
                Ok(digest) => drop(digests.insert(digest)),
                Err(_) => others.push(digest.clone()),
            }
        }
        self.gap("left out of the list, because results have only SHA-256", others.into_iter());
        let releases: Vec<_> = certain.iter().map(|named| named.releases()).collect();
        // A coordinator finds the builds of a source package, but knows what builds used only by the names of binary ones.
        let is_of_sources = |all: &&Vec<Releases>| matches!(all.as_slice(), [only] if only.package.kind() == Some(PackageType::Deb));
        let sources = releases.iter().filter(is_of_sources).map(|all| all[0].package.name().to_owned()).filter(|_| list.has_records);
        let sources: BTreeSet<_> = sources.collect();
        self.gap(
            "OSV names Debian's source packages; for builds that used a binary one with another name, ask with --tool",
            sources.into_iter(),
        );
        self.add(server, releases, digests).await
    }

    async fn add_advisory(&mut self, session: &Session, id: &str) -> anyhow::Result<()> {
        let signed = Verifier::from_server(std::sync::Arc::clone(&session.trust), session.server.clone()).advisories().await?;
        let of_policy = session.trust.policy.all_advisories().iter().filter_map(Notice::of_policy);
        let notices: Vec<_> =
            of_policy.chain(signed.signed().cloned()).filter(|notice| notice.id.eq_ignore_ascii_case(id.trim())).collect();
        ensure!(
            !notices.is_empty(),
            "neither your policy nor the log has an advisory `{id}` in force: pass a public record with `--list FILE`"
        );
        let (mut releases, mut digests, mut patterns) = (Vec::new(), BTreeSet::new(), Vec::new());
        for Notice { scope, .. } in notices {
            match &scope {
                Scope::Digest(digest) => drop(digests.insert(*digest)),
                Scope::Package(pattern) => match pattern.as_str().parse::<Releases>() {
                    Ok(named) if !unqualified(&named.package).contains("%2A") => releases.push(vec![named]),
                    _ => patterns.push(scope.to_string()),
                },
            }
        }
        self.gap("the index cannot search for these patterns of the advisory", patterns.into_iter());
        self.criteria.advisory = Some(id.to_owned());
        self.add(&session.server, releases, digests).await
    }

    /// Adds the packages that the coordinator knows, and the digests. Each of `releases` has the readings of one name.
    async fn add(&mut self, server: &Server, releases: Vec<Vec<Releases>>, digests: BTreeSet<Digest>) -> anyhow::Result<()> {
        let names: BTreeSet<_> = releases.iter().flatten().map(|one| unqualified(&one.package)).collect();
        let known = try_map(names, async |name| Ok((server.known(KnownKind::Package, &name).await?.is_none_or(|it| it.known), name)));
        let known: BTreeMap<_, _> = known.await?.into_iter().map(|(is_known, name)| (name, is_known)).collect();
        let is_known = |one: &Releases| known[&unqualified(&one.package)];
        let unknown = releases.iter().filter(|all| !all.iter().any(is_known)).filter_map(|all| all.first());
        let unknown: BTreeSet<_> = unknown
            .map(|one| [one.package.namespace().as_str(), one.package.name()].join("/").trim_start_matches('/').to_owned())
            .collect();
        self.criteria.purl = releases.into_iter().flatten().filter(is_known).collect();
        for (digest, is_file) in try_map(digests, async |digest| Ok((digest, is_file(server, digest).await?))).await? {
            if is_file { &mut self.criteria.files } else { &mut self.criteria.members }.push(digest);
        }
        let members: Vec<_> = self.criteria.members.iter().map(Digest::to_string).collect();
        self.gap(&format!("no result has these as a published or used file, and {NO_MEMBERS}"), members.into_iter());
        self.gap("nobody rebuilt these, and no build used them; `quorate scan --against` finds them in projects", unknown.into_iter());
        if self.criteria.purl.is_empty() && self.criteria.files.is_empty() && self.criteria.members.is_empty() {
            bail!(QueryError::Nothing(self.gaps.join("; ")));
        }
        Ok(())
    }

    fn gap(&mut self, what: &str, mut which: impl Iterator<Item = String>) {
        let shown: Vec<_> = which.by_ref().take(SHOWN_MAX).map(|one| plain(&one)).collect();
        let more = Some(which.count()).filter(|more| *more > 0).map_or_default(|more| format!(", and {more} more"));
        self.gaps.extend((!shown.is_empty()).then(|| format!("{what}: {}{more}", shown.join(", "))));
    }
}

/// Whether some result has a digest as that of a whole file.
async fn is_file(server: &Server, digest: Digest) -> anyhow::Result<bool> {
    Ok(!server.affected(&[("digest", digest.to_string()), ("limit", "1".to_owned())]).await?.affected.is_empty())
}

/// The digest that begins with these digits.
async fn whole(server: &Server, Digits(digits): &Digits) -> anyhow::Result<Digest> {
    if let Ok(digest) = Digest::from_hex(digits) {
        return Ok(digest);
    }
    let mut url = server.url(&["api", "v1", "known"]);
    url.query_pairs_mut().append_pair("digest", digits);
    let known: Option<KnownAnswer> = server.json(url, ANSWER_BYTES_MAX).await.context("looking up the short digest: give all 64 digits")?;
    let all = known.into_iter().flat_map(|known| known.versions).filter_map(|digest| digest.parse::<Digest>().ok());
    match all.filter(|digest| digest.to_hex().starts_with(digits)).collect::<Vec<_>>().as_slice() {
        [] => bail!(QueryError::Nothing(format!(
            "no rebuilt file has a SHA-256 that begins with {digits}; for other files, give all 64 digits"
        ))),
        [only] => Ok(*only),
        several => bail!("{} have a SHA-256 that begins with {digits}: give more digits", count(several.len(), "file")),
    }
}
