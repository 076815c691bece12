//! `quorate scan --image REF --attach`: signs the audits of images, and stores them in their registries.

use anyhow::{Context as _, bail, ensure};
use quorate_images::contents::Contents;
use quorate_images::declared::attached::attach;
use quorate_images::declared::signed::SignedAudit;
use quorate_images::{Location, Reference, Registry};
use quorate_proto::SecretKey;
use quorate_tally::Policy;

use crate::commands::audit::Args;
use crate::input::key;
use crate::output::exit::Exit;

/// A person's key, and the audits that wait for the exit code.
pub(super) struct Signing {
    key: SecretKey,
    audits: Vec<(Reference, SignedAudit)>,
}

impl Signing {
    /// `None` without `--attach`. Fails before the audit if it could not be attached, or would not count.
    pub(super) fn of(args: &Args, policy: &Policy) -> anyhow::Result<Option<Self>> {
        if !args.attach {
            return Ok(None);
        }
        let key = key::own(args.key.as_deref())?.context(key::NONE_FOUND)?;
        for location in &args.image {
            let Location::Registry(_) = location else {
                bail!("nothing can be attached to the file {location}: push the image, and pass its reference");
            };
            let signer = key.signer_id();
            ensure!(
                policy.voucher_for(signer, &location.package(None)?).is_some(),
                "the policy does not let {signer} vouch for {location}{}. Add a `[[person]]` with this key and `may = [\"vouch\"]`",
                policy.limit_in_words(signer)
            );
        }
        Ok(Some(Self { key, audits: Vec::new() }))
    }

    pub(super) fn sign(&mut self, image: &Reference, contents: &Contents) -> anyhow::Result<()> {
        self.audits.push((image.clone(), SignedAudit::sign(contents, &self.key, std::time::SystemTime::now().into())?));
        Ok(())
    }

    /// Attaches the audits if they have passed. Returns the notes.
    pub(super) async fn finish(self, exit: Exit) -> anyhow::Result<Vec<String>> {
        if exit != Exit::Met {
            return Ok(vec!["nothing was attached, because the audit has not passed".to_owned()]);
        }
        let mut notes = Vec::new();
        for (image, audit) in &self.audits {
            let repository = format!("{}/{}", image.registry(), image.repository());
            let attached = async { attach(audit, &Registry::of(image).await?).await }.await;
            let referrer = attached.with_context(|| format!("attaching the audit to {}", image.whole()))?;
            notes.push(format!("the signed audit of {} is attached as {repository}@{referrer}", audit.image()));
        }
        Ok(notes)
    }
}
