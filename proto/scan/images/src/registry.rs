//! One repository of a container registry: manifests, blobs, and the artifacts that refer to an image.

mod credentials;

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::try_join_all;
use oci_client::client::{Certificate, CertificateEncoding, ClientConfig, ClientProtocol};
use oci_client::errors::{OciDistributionError as Error, OciErrorCode};
use oci_client::secrets::RegistryAuth;
use oci_client::{Client, Reference, RegistryOperation};
use quorate_proto::Digest;
use quorate_registries::cache::Cache;
use quorate_registries::http::authorities;
use serde_json::{Value, json};

use crate::image::{DOCUMENT_BYTES_MAX, parse};
use crate::{ImageError, blocking};
use credentials::Credentials;

const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const INDEX: &str = "application/vnd.oci.image.index.v1+json";
/// Without these, a registry says that it lacks the manifest.
const ACCEPTED: [&str; 4] =
    [MANIFEST, INDEX, "application/vnd.docker.distribution.manifest.v2+json", "application/vnd.docker.distribution.manifest.list.v2+json"];

/// Most referrers of an image that are opened, and most layers of each.
const REFERRERS_MAX: usize = 32;

/// A user's name and password for a registry. `Debug` shows neither.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Login {
    user: String,
    password: String,
}

impl Login {
    /// The password may be a token.
    pub fn new(user: &str, password: &str) -> Self {
        Self { user: user.to_owned(), password: password.to_owned() }
    }
}

impl std::fmt::Debug for Login {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Login").finish_non_exhaustive()
    }
}

/// A repository, with a login for its registry.
pub struct Registry {
    client: Client,
    image: Reference,
    login: RegistryAuth,
    /// Why stored credentials could not be used.
    login_problem: Option<String>,
}

impl std::fmt::Debug for Registry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.image.fmt(f)
    }
}

impl Registry {
    /// Opens the repository of an image, with the login that Docker or Podman has for its registry.
    pub async fn of(image: &Reference) -> Result<Self, ImageError> {
        let wanted = image.clone();
        let Credentials { auth, problem } = blocking(move || Ok(Credentials::stored_for(&wanted))).await?;
        Ok(Self { login_problem: problem, ..Self::open(image, auth).await? })
    }

    /// Opens the repository of an image with this login.
    pub async fn with_login(image: &Reference, login: &Login) -> Result<Self, ImageError> {
        Self::open(image, RegistryAuth::Basic(login.user.clone(), login.password.clone())).await
    }

    /// Like Docker, it speaks plain HTTP only to this machine, and only if TLS fails.
    async fn open(image: &Reference, login: RegistryAuth) -> Result<Self, ImageError> {
        let with = |protocol| {
            let own = Some(authorities::added_pem()).filter(|pem| !pem.is_empty());
            let config = ClientConfig {
                protocol,
                extra_root_certificates: own.into_iter().map(|data| Certificate { encoding: CertificateEncoding::Pem, data }).collect(),
                connect_timeout: Some(Duration::from_secs(20)),
                read_timeout: Some(Duration::from_mins(1)),
                use_monolithic_push: true,
                ..ClientConfig::default()
            };
            Ok::<_, ImageError>(Self {
                client: Client::try_from(config).map_err(|error| failure(image, error))?,
                image: image.clone(),
                login: login.clone(),
                login_problem: None,
            })
        };
        let secure = with(ClientProtocol::Https)?;
        let is_plain = Self::is_local(image)
            && matches!(secure.client.auth(image, &login, RegistryOperation::Pull).await, Err(Error::RequestError(_)));
        let registry = if is_plain { with(ClientProtocol::Http)? } else { secure };
        registry.client.store_auth_if_needed(image.resolve_registry(), &login).await;
        Ok(registry)
    }

    /// Whether an image's registry is on this machine.
    pub fn is_local(image: &Reference) -> bool {
        let host = image.registry().split(':').next().unwrap_or_default();
        host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
    }

    /// The manifest or index that the reference names. Its digest decides if it has one.
    pub async fn top(&self) -> Result<Vec<u8>, ImageError> {
        self.manifest_of(&self.image).await
    }

    /// The digest of that manifest or index. It asks by HEAD, which Docker Hub does not count as a pull.
    pub async fn top_digest(&self) -> Result<Digest, ImageError> {
        let stated = self.client.fetch_manifest_digest(&self.image, &self.login).await.map_err(|error| self.failure(&self.image, error))?;
        match stated.parse() {
            Ok(digest) => Ok(digest),
            // The registry prefers another algorithm than SHA-256.
            Err(_) => Ok(Digest::of(&self.top().await?)),
        }
    }

    pub(crate) async fn manifest(&self, digest: Digest) -> Result<Vec<u8>, ImageError> {
        self.manifest_of(&self.image.clone_with_digest(digest.to_string())).await
    }

    async fn manifest_of(&self, image: &Reference) -> Result<Vec<u8>, ImageError> {
        let (bytes, _) = self.client.pull_manifest_raw(image, &self.login, &ACCEPTED).await.map_err(|error| self.failure(image, error))?;
        ImageError::limit(bytes.len() as u64, DOCUMENT_BYTES_MAX, "bytes in a manifest")?;
        Ok(bytes.into())
    }

    /// Downloads a blob into the cache, unless it is there.
    pub(crate) async fn blob(&self, expected: Digest, bytes_max: u64, cache: &Cache) -> Result<PathBuf, ImageError> {
        let held = cache.clone();
        if let Some(path) = blocking(move || Ok(held.get(expected))).await? {
            return Ok(path);
        }
        let blob = self.client.pull_blob_stream(&self.image, expected.to_string().as_str()).await;
        let (mut chunks, mut incoming) = (blob.map_err(|error| self.failure(&self.image, error))?.stream, cache.incoming()?);
        while let Some(chunk) = chunks.next().await {
            incoming.write(&chunk.map_err(|error| ImageError::Registry(self.image.registry().to_owned(), error.to_string()))?)?;
            ImageError::limit(incoming.size_bytes(), bytes_max, "bytes in a blob of that stated size")?;
        }
        let arrived = incoming.finish()?;
        if arrived.digest != expected {
            return Err(ImageError::Damaged { expected, got: arrived.digest });
        }
        Ok(cache.keep(arrived)?)
    }

    /// The signed statements about a manifest: its referrers, and the layers of cosign's `.att` tag with their annotations.
    pub async fn attestations(&self, subject: Digest, cache: &Cache) -> Result<Vec<Vec<u8>>, ImageError> {
        let image = self.image.clone_with_digest(subject.to_string());
        let referrers = self.client.pull_referrers(&image, None).await.map_err(|error| self.failure(&image, error))?;
        let mut manifests = Vec::from_iter(self.if_tagged(subject, ".att").await?);
        // cosign lists its bundles without their type, so each referrer is opened.
        for digest in referrers.manifests.iter().filter_map(|entry| entry.digest.parse().ok()).take(REFERRERS_MAX) {
            manifests.push(parse(&self.manifest(digest).await?, "a referrer")?);
        }
        let mut documents = Vec::new();
        for layer in manifests.iter().flat_map(|manifest| manifest["layers"].as_array().into_iter().flatten().take(REFERRERS_MAX)) {
            let kind = layer["mediaType"].as_str().unwrap_or_default();
            let is_signed = kind.contains("sigstore.bundle") || kind.contains("dsse.envelope");
            let is_small = layer["size"].as_u64().is_some_and(|size| size <= DOCUMENT_BYTES_MAX);
            let Some(digest) = layer["digest"].as_str().and_then(|text| text.parse().ok()).filter(|_| is_signed && is_small) else {
                continue;
            };
            let bytes = std::fs::read(self.blob(digest, DOCUMENT_BYTES_MAX, cache).await?)?;
            let Ok(Value::Object(mut document)) = serde_json::from_slice(&bytes) else { continue };
            if document.contains_key("payload") || document.contains_key("dsseEnvelope") {
                document.extend(document.contains_key("payload").then(|| ("annotations".to_owned(), layer["annotations"].clone())));
                documents.push(Value::Object(document).to_string().into_bytes());
            }
        }
        Ok(documents)
    }

    /// The newest referrers of a manifest that have this artifact type.
    pub(crate) async fn referrers(&self, subject: Digest, kind: &str) -> Result<Vec<Digest>, ImageError> {
        let image = self.image.clone_with_digest(subject.to_string());
        let mut listed = self.client.pull_referrers(&image, Some(kind)).await.map_err(|error| self.failure(&image, error))?.manifests;
        if listed.is_empty() {
            // Where the list is kept under a tag, the library takes any refusal for an empty list, also a 429.
            self.if_tagged(subject, "").await?;
        }
        listed.retain(|entry| entry.artifact_type.as_deref() == Some(kind));
        listed.sort_by_key(|entry| entry.annotations.as_ref().and_then(|all| all.get("org.opencontainers.image.created").cloned()));
        let newest = listed.iter().rev().filter_map(|entry| entry.digest.parse().ok()).take(REFERRERS_MAX);
        // A list under a tag still names a referrer that was deleted.
        Ok(try_join_all(newest.map(|referrer| self.if_present(referrer))).await?.into_iter().flatten().collect())
    }

    async fn if_present(&self, manifest: Digest) -> Result<Option<Digest>, ImageError> {
        let image = self.image.clone_with_digest(manifest.to_string());
        match self.client.fetch_manifest_digest(&image, &self.login).await.map_err(|error| self.failure(&image, error)) {
            Err(ImageError::NotFound(_)) => Ok(None),
            answer => answer.map(|_| Some(manifest)),
        }
    }

    /// The file that [`Self::attach`] has stored as this referrer.
    pub(crate) async fn file_of(&self, referrer: Digest, cache: &Cache) -> Result<Vec<u8>, ImageError> {
        let manifest: Value = parse(&self.manifest(referrer).await?, "a referrer")?;
        let file = manifest["layers"][0]["digest"].as_str().and_then(|text| text.parse().ok());
        let file = file.ok_or_else(|| ImageError::Malformed(format!("the referrer {referrer} has no file")))?;
        Ok(std::fs::read(self.blob(file, DOCUMENT_BYTES_MAX, cache).await?)?)
    }

    /// Stores a file as a referrer of a manifest, and returns the referrer's digest.
    pub async fn attach(
        &self,
        subject: Digest,
        kind: &str,
        (name, bytes): (&str, &[u8]),
        annotations: Value,
    ) -> Result<Digest, ImageError> {
        let failed = |error| self.failure(&self.image, error);
        let manifest = self.manifest(subject).await?;
        let described = |kind: &str, bytes: &[u8]| json!({ "mediaType": kind, "digest": Digest::of(bytes), "size": bytes.len() });
        let subject_kind = parse::<Value>(&manifest, "the manifest")?["mediaType"].as_str().unwrap_or(MANIFEST).to_owned();
        let mut layer = described(kind, bytes);
        layer["annotations"] = json!({ "org.opencontainers.image.title": name });
        let referrer = json!({
            "schemaVersion": 2, "mediaType": MANIFEST, "artifactType": kind, "config": described("application/vnd.oci.empty.v1+json", b"{}"),
            "layers": [layer], "subject": described(&subject_kind, &manifest), "annotations": annotations,
        });
        let referrer = referrer.to_string().into_bytes();
        let digest = Digest::of(&referrer);
        self.client.auth(&self.image, &self.login, RegistryOperation::Push).await.map_err(failed)?;
        for blob in [b"{}", bytes] {
            self.client.push_blob(&self.image, blob.to_vec(), &Digest::of(blob).to_string()).await.map_err(failed)?;
        }
        let mut entry = described(MANIFEST, &referrer);
        self.put(&self.image.clone_with_digest(digest.to_string()), MANIFEST, referrer).await?;
        let listed = self.client.pull_referrers(&self.image.clone_with_digest(subject.to_string()), None).await.map_err(failed)?;
        // A registry without the referrers API leaves the list to its clients.
        if listed.manifests.iter().all(|other| other.digest != digest.to_string()) {
            (entry["artifactType"], entry["annotations"]) = (json!(kind), annotations);
            let others = self.if_tagged(subject, "").await?.and_then(|index| index["manifests"].as_array().cloned());
            let entries: Vec<_> = others.into_iter().flatten().chain([entry]).collect();
            let index = json!({ "schemaVersion": 2, "mediaType": INDEX, "manifests": entries });
            self.put(&self.tag_of(subject, ""), INDEX, index.to_string().into_bytes()).await?;
        }
        Ok(digest)
    }

    async fn put(&self, image: &Reference, kind: &str, manifest: Vec<u8>) -> Result<(), ImageError> {
        let kind = kind.parse().map_err(std::io::Error::other)?;
        self.client.push_manifest_raw(image, manifest, kind).await.map(drop).map_err(|error| self.failure(image, error))
    }

    /// Converts an error of the client. If access is refused and stored credentials could not be used, it names that cause.
    fn failure(&self, image: &Reference, error: Error) -> ImageError {
        match (failure(image, error), &self.login_problem) {
            (ImageError::Denied(host), Some(problem)) => ImageError::Registry(host, format!("it refuses access, and {problem}")),
            (error, _) => error,
        }
    }

    fn tag_of(&self, subject: Digest, suffix: &str) -> Reference {
        Reference::with_tag(
            self.image.registry().to_owned(),
            self.image.repository().to_owned(),
            format!("sha256-{}{suffix}", subject.to_hex()),
        )
    }

    async fn if_tagged(&self, subject: Digest, suffix: &str) -> Result<Option<Value>, ImageError> {
        match self.manifest_of(&self.tag_of(subject, suffix)).await {
            Err(ImageError::NotFound(_)) => Ok(None),
            manifest => parse(&manifest?, "a list of referrers").map(Some),
        }
    }
}

fn failure(image: &Reference, error: Error) -> ImageError {
    use OciErrorCode::{BlobUnknown, Denied, ManifestUnknown, NameUnknown, NotFound, Unauthorized};
    let host = image.registry().to_owned();
    let code = if let Error::RegistryError { envelope, .. } = &error { envelope.errors.first().map(|first| &first.code) } else { None };
    match (&error, code) {
        (Error::ImageManifestNotFoundError(_) | Error::ServerError { code: 404, .. }, _)
        | (_, Some(BlobUnknown | ManifestUnknown | NameUnknown | NotFound)) => ImageError::NotFound(image.whole()),
        (Error::UnauthorizedError { .. } | Error::AuthenticationFailure(_) | Error::ServerError { code: 403, .. }, _)
        | (_, Some(Denied | Unauthorized)) => ImageError::Denied(host),
        _ => match error {
            // The address may be that of a redirect, with a signature in it.
            Error::RequestError(error) => ImageError::Registry(host, root_cause(&error.without_url())),
            error => ImageError::Registry(host, error.to_string().chars().take(300).collect()),
        },
    }
}

fn root_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}
