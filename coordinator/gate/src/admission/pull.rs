//! An image with the logins of the pod that names it. Decides which login is used, and who may see the stored answers.

use quorate_images::{ImageError, Login, Reference, Registry};
use quorate_proto::Digest;

/// An image, as one pod would pull it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Pull {
    pub(super) image: Reference,
    /// The pod's namespace, if the webhook reads its pull secrets. Anybody who can make a pod there can use them all.
    pub(super) tenant: Option<String>,
    /// The pod's logins for this image, in the order in which they are tried.
    pub(super) logins: Vec<Login>,
    /// Advice for the case that the registry refuses access.
    pub(super) advice: Option<String>,
}

/// The names in the cache for one answer of a registry.
pub(super) struct Places {
    /// A new answer is stored here. It is read first.
    pub(super) own: String,
    /// The other place that the pod may read.
    pub(super) other: Option<String>,
}

impl Pull {
    /// The same image by this digest, without its tag.
    pub(super) fn of_digest(&self, digest: String) -> Self {
        Self { image: self.image.clone_with_digest(digest), ..self.clone() }
    }

    /// Whether the registry's answers are for the pod's namespace only.
    pub(super) fn is_private(&self) -> bool {
        !self.logins.is_empty()
    }

    /// Answers to the webhook's own login are shared. The names do not depend on a login, so they outlast a change of its password.
    pub(super) fn places(&self, prefix: &str, key: &str) -> Places {
        let name = |key: &str| format!("{prefix}-{}", Digest::of(key.as_bytes()).to_hex());
        match self.tenant.as_ref().map(|tenant| name(&format!("{key} for {tenant}"))) {
            Some(private) if self.is_private() => Places { own: private, other: Some(name(key)) },
            private => Places { own: name(key), other: private },
        }
    }

    /// The image's repository, with a login that it accepts.
    pub(super) async fn registry(&self) -> Result<Registry, ImageError> {
        if self.is_private() { Ok(Box::pin(self.resolve()).await?.0) } else { Box::pin(Registry::of(&self.image)).await }
    }

    /// Asks for the image's digest with each login of the pod, and then with the webhook's own.
    pub(super) async fn resolve(&self) -> Result<(Registry, Digest), ImageError> {
        let ask = async |registry: Registry| registry.top_digest().await.map(|digest| (registry, digest));
        let mut failure: Option<ImageError> = None;
        for login in &self.logins {
            match ask(Registry::with_login(&self.image, login).await?).await {
                Ok(found) => return Ok(found),
                Err(error) => failure = failure.filter(|earlier| weight(earlier) >= weight(&error)).or(Some(error)),
            }
        }
        let answer = ask(Registry::of(&self.image).await?).await;
        // Some registries tell a stranger that a private image does not exist.
        answer.map_err(|error| failure.filter(|_| !matches!(error, ImageError::Registry(..))).unwrap_or(error))
    }
}

impl Places {
    /// Both names, in the order in which they are read.
    pub(super) fn all(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.own).chain(&self.other)
    }
}

/// Ranks the failures of several logins. A login that met a limit may be the right one, so that failure counts most.
fn weight(error: &ImageError) -> u8 {
    match error {
        ImageError::Denied(_) => 0,
        ImageError::Registry(..) => 2,
        _ => 1,
    }
}
