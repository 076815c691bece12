//! Answers the gate's questions with a [`Verifier`].

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use anyhow::Context as _;
use futures::TryFutureExt as _;
use futures::future::BoxFuture;
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_tally::Disposition;
use quorate_tally::advisories::Advisories;
use quorate_tally::comparisons::ComparisonVerdict;
use quorate_tally::cooldown::KnownFiles;
use quorate_verify::{Error, Lookup, Server, Trust, Verifier};

use crate::judge::{Away, Judge, Known, Listed};

/// A judge that asks a coordinator, or reads a pack.
pub struct Verdicts(Source);

enum Source {
    Server(Arc<Verifier>),
    Pack(Arc<PackFile>),
}

struct PackFile {
    trust: Arc<Trust>,
    path: PathBuf,
    /// The last usable pack, and the time at which its file was written.
    loaded: Mutex<(SystemTime, Arc<Verifier>)>,
}

impl Verdicts {
    /// Asks a coordinator.
    pub fn from_server(trust: Trust, server: Server) -> Self {
        Self(Source::Server(Arc::new(Verifier::from_server(trust, server))))
    }

    /// Reads a pack, and again when its file is replaced. A pack that cannot be used is an error now, and a warning later.
    pub fn from_pack(trust: Trust, path: &Path) -> anyhow::Result<Self> {
        let trust = Arc::new(trust);
        let loaded = Mutex::new((written_at(path)?, Arc::new(Verifier::from_pack(Arc::clone(&trust), path)?)));
        Ok(Self(Source::Pack(Arc::new(PackFile { trust, path: path.to_owned(), loaded }))))
    }

    /// Asks in a task of its own, so that a long first reading of the advisories ends even if its client has gone.
    async fn ask<T: Send + 'static, F>(&self, question: impl FnOnce(Arc<Verifier>) -> F) -> Result<T, Away>
    where
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        let verifier = match &self.0 {
            Source::Server(verifier) => Arc::clone(verifier),
            Source::Pack(file) => {
                let file = Arc::clone(file);
                tokio::task::spawn_blocking(move || file.newest()).await.map_err(away)?
            }
        };
        tokio::spawn(question(verifier)).await.map_err(away)?.map_err(away)
    }
}

impl Judge for Verdicts {
    fn advisories(&self) -> BoxFuture<'_, Result<Arc<Advisories>, Away>> {
        Box::pin(self.ask(|verifier| async move { verifier.advisories().await }))
    }

    fn release<'a>(&'a self, release: &'a Purl) -> BoxFuture<'a, Result<Vec<Known>, Away>> {
        Box::pin(self.release_with_cooldowns(release).map_ok(|known| known.conclusions))
    }

    fn release_with_cooldowns<'a>(&'a self, release: &'a Purl) -> BoxFuture<'a, Result<KnownFiles, Away>> {
        let release = release.clone();
        Box::pin(self.ask(|verifier| async move { verifier.known_release_with_comparisons(&release).await }))
    }

    fn releases<'a>(&'a self, package: &'a Purl) -> BoxFuture<'a, Result<Vec<Listed>, Away>> {
        let package = package.clone();
        Box::pin(self.ask(|verifier| async move {
            let listed = verifier.unverified_states(&package).await?;
            Ok(listed.into_iter().map(|(artifact, state)| Listed { release: artifact.slot.package, state }).collect())
        }))
    }

    fn bytes(&self, digest: Digest) -> BoxFuture<'_, Result<Vec<Known>, Away>> {
        Box::pin(self.bytes_with_cooldowns(digest).map_ok(|known| known.conclusions))
    }

    fn bytes_with_cooldowns(&self, digest: Digest) -> BoxFuture<'_, Result<KnownFiles, Away>> {
        Box::pin(self.ask(move |verifier| async move { verifier.known_files(verifier.files_with(digest).await?).await }))
    }

    fn bytes_in_release<'a>(&'a self, release: &'a Purl, digest: Digest) -> BoxFuture<'a, Result<KnownFiles, Away>> {
        let release = release.clone();
        Box::pin(self.ask(move |verifier| async move {
            let mut known = verifier.known_files(verifier.files_with(digest).await?).await?;
            let compared = verifier.accepted_comparisons(&release).await?;
            // The caller has the release's own comparisons already. One operator may claim these bytes for any other registry.
            let has_bytes = |file: &&ComparisonVerdict| file.artifact.digest == digest && file.state.is_some();
            let packages: BTreeSet<_> = compared.iter().filter(has_bytes).map(|file| file.artifact.slot.package.clone()).collect();
            for package in packages.into_iter().filter(|package| *package != release) {
                // A bad file of that release must hold this one, whether it was rebuilt or compared.
                known.merge(verifier.known_release(&package).await?);
                known.compared.extend(compared.iter().filter(|file| file.artifact.slot.package == package).cloned());
            }
            Ok(known)
        }))
    }

    fn kept_findings(&self, release: &Purl) -> Option<KnownFiles> {
        let Source::Server(verifier) = &self.0 else { return None };
        let digest = release.qualifier("checksum").and_then(|digest| digest.parse().ok());
        let kept = verifier.kept_findings(&digest.map_or_else(|| Lookup::Release(release.clone()), Lookup::Digest));
        let mut known = kept.rebuilt;
        if verifier.policy().accepts_comparisons() {
            known.compared = kept.compared.into_iter().map(|file| file.verdict).collect();
        }
        // A finding that expires must not turn an outage into an answer, because the file would then pass by its age.
        let is_lasting = |file: &Known| file.disposition == Disposition::Violated || !file.details.may_pass_by_age();
        (known.conclusions.iter().any(is_lasting) || !known.compared.is_empty()).then_some(known)
    }

    fn kept_advisories(&self) -> Advisories {
        if let Source::Server(verifier) = &self.0 { verifier.kept_advisories() } else { Advisories::default() }
    }

    fn warnings(&self) -> Vec<String> {
        if let Source::Pack(file) = &self.0 { file.newest().notes() } else { Vec::new() }
    }

    fn packed_at(&self) -> Option<Timestamp> {
        if let Source::Pack(file) = &self.0 { file.newest().packed_at() } else { None }
    }
}

impl PackFile {
    fn newest(&self) -> Arc<Verifier> {
        let mut loaded = self.loaded.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(written) = written_at(&self.path).ok().filter(|written| *written != loaded.0) {
            match Verifier::from_pack(Arc::clone(&self.trust), &self.path) {
                Ok(verifier) => *loaded = (written, Arc::new(verifier)),
                Err(error) => tracing::warn!("the new pack cannot be used, the last one still decides: {:#}", anyhow::Error::new(error)),
            }
        }
        Arc::clone(&loaded.1)
    }
}

fn written_at(path: &Path) -> anyhow::Result<SystemTime> {
    path.metadata().and_then(|found| found.modified()).with_context(|| format!("reading the time of `{}`", path.display()))
}

fn away(error: impl Into<anyhow::Error>) -> Away {
    Away(format!("nobody can be asked about it: {}", error.into().root_cause()))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::time::Duration;

    use quorate_tally::pack::Imprint;
    use quorate_tally::{Pack, Policy, tally};
    use quorate_tests::{Member, artifact, policy};

    use super::*;

    #[tokio::test]
    async fn a_replaced_pack_is_read_again_unless_it_is_damaged() {
        let key = quorate_proto::SecretKey::from_seed(&[40; 32]);
        let person = format!("[[person]]\nname = \"team\"\nkey = \"{}\"\nmay = [\"pack\"]\n", key.signer_id());
        let policy = Policy::parse(&(policy(2, &[1, 2, 3].map(Member::new)).replace("version = 1", "version = 3") + &person)).unwrap();
        let signed_at = crate::clock::now().whole_seconds();
        let imprint = Imprint { signer: key.signer_id(), signed_at, policy: policy.digest(), log: "log.example".to_owned(), log_size: 1 };
        let (click, file) = (artifact("click", "1.0", b"click"), tempfile::NamedTempFile::new().unwrap());
        let known = [Known::of(&policy, &tally(&policy, &click, &[], &[]), &[])];
        let write = |second, bytes: &[u8]| {
            std::fs::write(&file, bytes).unwrap();
            file.as_file().set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(second)).unwrap();
        };
        write(1, &Pack::sign(imprint.clone(), &[], &key));
        let verdicts = Verdicts::from_pack(Trust::of(policy).unwrap(), file.path()).unwrap();
        let count = async || verdicts.release(&click.slot.package).await.unwrap().len();
        assert_eq!(count().await, 0);
        write(2, &Pack::sign(imprint, &known, &key));
        assert_eq!(count().await, 1);
        write(3, b"damaged");
        assert_eq!(count().await, 1);
        file.close().unwrap();
        assert_eq!(count().await, 1);
    }
}
