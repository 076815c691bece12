//! Tiles, checkpoints and evidence in S3-compatible storage, under the names that they have in a data folder. Every call blocks.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key};
use object_store::path::Path;
use object_store::{Certificate, ClientOptions, Error, ObjectStore as _, ObjectStoreExt as _, PutMode, RetryConfig, UpdateVersion};
use quick_cache::sync::Cache;
use quorate_postgres::wait;
use serde::Deserialize;

use crate::store::state::away;

/// Memory for tiles and entry bundles, and their usual number. A bundle has some 600 KB.
const CACHE_BYTES: u64 = 64 << 20;
const CACHE_FILES: usize = 128;

/// Requests at the same time.
const AT_ONCE: usize = 16;

/// Time limits of connecting, of a request, and of a sign of life.
const CONNECT_MAX: Duration = Duration::from_secs(2);
const REQUEST_MAX: Duration = Duration::from_secs(20);
const PROBE_MAX: Duration = Duration::from_secs(3);

/// Some servers take one write a second for each name. A write that came too soon is repeated with this pause, for this long.
const THROTTLED_PAUSE: Duration = Duration::from_millis(250);
const THROTTLED_MAX: Duration = Duration::from_secs(10);

/// The section `[shared.bucket]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BucketSection {
    /// The bucket and a prefix in it, such as `s3://quorate/coordinator`.
    pub url: String,
    /// The server, such as `https://s3.example`. Default: Amazon's.
    pub endpoint: Option<String>,
    /// The region. Default: that of the environment, else `us-east-1`.
    pub region: Option<String>,
    /// The id of the access key. Default: the credentials in the environment's `AWS_` variables.
    pub access_key_id: Option<String>,
    /// A file with the secret of the access key.
    pub secret_key_file: Option<PathBuf>,
    /// Further authorities for the server's certificate, as PEM.
    pub authority_file: Option<PathBuf>,
}

/// A folder in a bucket. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Bucket {
    store: AmazonS3,
    folder: Arc<str>,
    /// The bucket and its server, for messages.
    pub(super) place: Arc<str>,
    /// An empty file that shows whether the bucket works. It is one of 256, so that front ends seldom share one.
    probe: Arc<str>,
    cache: Arc<Cache<String, Bytes, BySize>>,
}

#[derive(Clone)]
struct BySize;

impl quick_cache::Weighter<String, Bytes> for BySize {
    fn weight(&self, name: &String, bytes: &Bytes) -> u64 {
        (name.len() + bytes.len()) as u64
    }
}

impl BucketSection {
    fn client(&self, bucket: &str) -> Result<AmazonS3, String> {
        let read = |key, path: &PathBuf| {
            std::fs::read(path)
                .and_then(quorate_lockfile::decode_file)
                .map_err(|error| format!("cannot read `{key}`, `{}`: {error}", path.display()))
        };
        let mut options = ClientOptions::new().with_connect_timeout(CONNECT_MAX).with_timeout(REQUEST_MAX).with_allow_http(true);
        if let Some(path) = &self.authority_file {
            let authorities = Certificate::from_pem_bundle(read("authority_file", path)?.as_bytes()).ok().filter(|all| !all.is_empty());
            options =
                authorities.ok_or("`authority_file` has no certificate")?.into_iter().fold(options, ClientOptions::with_root_certificate);
        }
        let retry = RetryConfig { max_retries: 2, retry_timeout: CONNECT_MAX, ..RetryConfig::default() };
        let mut builder = AmazonS3Builder::from_env().with_bucket_name(bucket).with_client_options(options).with_retry(retry);
        let secret = self.secret_key_file.as_ref().map(|path| read("secret_key_file", path)).transpose()?;
        let secret = secret.map(|secret| secret.trim().to_owned());
        let values = [
            (Key::Endpoint, &self.endpoint),
            (Key::Region, &self.region),
            (Key::AccessKeyId, &self.access_key_id),
            (Key::SecretAccessKey, &secret),
        ];
        for (key, value) in values {
            builder = value.iter().fold(builder, |builder, value| builder.with_config(key, value));
        }
        let is_web = |url: reqwest::Url| ["http", "https"].contains(&url.scheme()) && url.username().is_empty() && url.password().is_none();
        if builder.get_config_value(&Key::Endpoint).is_some_and(|endpoint| !endpoint.parse().is_ok_and(is_web)) {
            return Err("`endpoint` must look like `https://s3.example`".to_owned());
        }
        // Without any, the library would ask the cloud's metadata service, which only those want who name it.
        let ways = [
            Key::AccessKeyId,
            Key::WebIdentityTokenFile,
            Key::ContainerCredentialsRelativeUri,
            Key::ContainerCredentialsFullUri,
            Key::MetadataEndpoint,
        ];
        if ways.iter().all(|key| builder.get_config_value(key).is_none()) {
            return Err("there are no credentials: set `access_key_id` and `secret_key_file`, or the `AWS_` variables".to_owned());
        }
        let is_plain = |key| builder.get_config_value(&key).is_none_or(|value| value.bytes().all(|byte| byte.is_ascii_graphic()));
        if !(is_plain(Key::AccessKeyId) && is_plain(Key::Region)) {
            return Err("`access_key_id` and `region` must be one word each".to_owned());
        }
        builder.build().map_err(|error| error.to_string())
    }
}

impl Bucket {
    /// Connects, and refuses a server that would let two writers replace each other's files.
    pub(super) fn open(section: &BucketSection, lot: u64) -> io::Result<Self> {
        let invalid = |reason: &str| io::Error::other(format!("the settings of the bucket are not valid: {reason}"));
        let is_plain = |rest: &&str| !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte));
        let rest =
            section.url.strip_prefix("s3://").filter(is_plain).ok_or_else(|| invalid("`url` must look like `s3://BUCKET/FOLDER`"))?;
        let (bucket, folder) = rest.split_once('/').unwrap_or((rest, ""));
        let store = section.client(bucket).map_err(|reason| invalid(&reason))?;
        let place = format!("`{}`{}", section.url, section.endpoint.as_ref().map_or_default(|server| format!(" at `{server}`")));
        let cache = Arc::new(Cache::with_weighter(CACHE_FILES, CACHE_BYTES, BySize));
        let probe = format!("probes/{:02x}", lot % 256).into();
        let bucket = Self { store, folder: folder.into(), place: place.into(), probe, cache };
        bucket.try_writing()?;
        for mode in [PutMode::Create, PutMode::Update(UpdateVersion { e_tag: Some("\"0\"".to_owned()), version: None })] {
            match wait(bucket.put_if(&bucket.probe, &Bytes::new(), mode)) {
                Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => {}
                Err(error) => return Err(bucket.failure(&error)),
                Ok(()) => return Err(io::Error::other(format!("bucket {} ignores conditional writes: use a newer server", bucket.place))),
            }
        }
        Ok(bucket)
    }

    pub(super) fn try_writing(&self) -> io::Result<()> {
        self.promptly(self.write(&self.probe, &Bytes::new(), PutMode::Overwrite))
    }

    pub(super) fn try_reading(&self) -> io::Result<()> {
        self.promptly(async { self.store.head(&self.path(&self.probe)).await.map(drop) })
    }

    fn promptly(&self, request: impl Future<Output = Result<(), Error>>) -> io::Result<()> {
        let answer = wait(async { tokio::time::timeout(PROBE_MAX, request).await });
        answer.map_err(|_| away(format!("bucket {} does not answer: check `endpoint`", self.place)))?.map_err(|error| self.failure(&error))
    }

    pub(crate) fn get(&self, name: &str) -> io::Result<Option<Bytes>> {
        Ok(wait(self.fetch(name))?.map(|(bytes, _)| bytes))
    }

    /// Reads a file that never changes.
    pub(crate) fn cached(&self, name: &str) -> io::Result<Option<Bytes>> {
        self.cache.get(name).map_or_else(|| wait(self.load(name)), |bytes| Ok(Some(bytes)))
    }

    /// Fetches files that never change, as many as half the cache holds. Whoever reads one later learns of a failure.
    pub(crate) fn prefetch(&self, names: impl Iterator<Item = String>) {
        let mut wanted = BTreeSet::new();
        let names = names.filter(|name| wanted.insert(name.clone())).take(CACHE_FILES / 2).filter(|name| !self.cache.contains_key(name));
        wait(stream::iter(names).for_each_concurrent(AT_ONCE, |name| async move { drop(self.load(&name).await) }));
    }

    async fn load(&self, name: &str) -> io::Result<Option<Bytes>> {
        // A copy, because the answer may be a part of a larger buffer.
        let bytes = self.fetch(name).await?.map(|(bytes, _)| Bytes::copy_from_slice(&bytes));
        Ok(bytes.inspect(|bytes| self.cache.insert(name.to_owned(), bytes.clone())))
    }

    async fn fetch(&self, name: &str) -> io::Result<Option<(Bytes, UpdateVersion)>> {
        let found = match self.store.get(&self.path(name)).await {
            Err(Error::NotFound { .. }) => return Ok(None),
            found => found.map_err(|error| self.failure(&error))?,
        };
        let version = UpdateVersion { e_tag: found.meta.e_tag.clone(), version: found.meta.version.clone() };
        Ok(Some((found.bytes().await.map_err(|error| self.failure(&error))?, version)))
    }

    pub(crate) fn put(&self, name: &str, bytes: Vec<u8>) -> io::Result<()> {
        self.upload([Ok((name.to_owned(), bytes))])
    }

    /// Writes files side by side, whatever was there.
    pub(super) fn upload(&self, files: impl IntoIterator<Item = io::Result<(String, Vec<u8>)>>) -> io::Result<()> {
        let put = |(name, bytes): (String, Vec<u8>)| async move {
            self.write(&name, &bytes.into(), PutMode::Overwrite).await.map_err(|error| self.failure(&error))
        };
        wait(stream::iter(files).try_for_each_concurrent(AT_ONCE, put))
    }

    /// Reads files side by side. All must exist.
    pub(super) fn download(
        &self,
        names: impl IntoIterator<Item = String>,
        mut take: impl FnMut(&str, &[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        let get = |name: String| async move {
            let found = self.fetch(&name).await?.ok_or_else(|| io::Error::other(format!("bucket {} lacks `{name}`", self.place)))?;
            Ok((name, found.0))
        };
        wait(stream::iter(names).map(get).buffer_unordered(AT_ONCE).try_for_each(|(name, bytes)| std::future::ready(take(&name, &bytes))))
    }

    /// Writes files that never change. One that exists with other bytes is replaced only if `may_replace` agrees.
    pub(super) fn create(&self, files: &[(String, Bytes)], may_replace: impl Fn() -> io::Result<()>) -> io::Result<()> {
        let create = async |file @ (name, bytes): &(String, Bytes)| match self.put_if(name, bytes, PutMode::Create).await {
            Ok(()) => Ok(None),
            Err(Error::AlreadyExists { .. }) => Ok(Some(file.clone())),
            Err(error) => Err(self.failure(&error)),
        };
        let existing: Vec<_> = wait(stream::iter(files).map(create).buffer_unordered(AT_ONCE).try_collect())?;
        for (name, bytes) in existing.into_iter().flatten() {
            self.advance(&name, &bytes, |held| if *held == bytes { Ok(false) } else { may_replace().map(|()| true) })?;
        }
        for (name, bytes) in files {
            self.cache.insert(name.clone(), bytes.clone());
        }
        Ok(())
    }

    /// Writes a file, if there is none or `is_due` agrees with the present one. Fails if that changes meanwhile.
    pub(super) fn advance(&self, name: &str, bytes: &Bytes, is_due: impl FnOnce(&[u8]) -> io::Result<bool>) -> io::Result<()> {
        let mode = match wait(self.fetch(name))? {
            Some((held, version)) => is_due(&held)?.then_some(PutMode::Update(version)),
            None => Some(PutMode::Create),
        };
        let Some(mode) = mode else { return Ok(()) };
        wait(self.put_if(name, bytes, mode)).map_err(|error| self.failure(&error))
    }

    /// Writes a file on a condition. A server may close its connection after a refusal, and the library repeats no such write. Repeating
    /// is safe: if the first one took effect, the condition fails.
    async fn put_if(&self, name: &str, bytes: &Bytes, mode: PutMode) -> Result<(), Error> {
        let put = async || self.write(name, bytes, mode.clone()).await;
        let began = Instant::now();
        match put().await {
            Err(Error::Generic { .. }) if began.elapsed() < CONNECT_MAX => put().await,
            first => first,
        }
    }

    /// Writes a file, and waits while the server refuses that as too frequent.
    async fn write(&self, name: &str, bytes: &Bytes, mode: PutMode) -> Result<(), Error> {
        let began = Instant::now();
        loop {
            match self.store.put_opts(&self.path(name), bytes.clone().into(), mode.clone().into()).await {
                Err(error) if is_throttled(&error) && began.elapsed() < THROTTLED_MAX => tokio::time::sleep(THROTTLED_PAUSE).await,
                outcome => return outcome.map(drop),
            }
        }
    }

    /// The last parts of the names in a folder, at any depth.
    pub(super) fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        let names = self.store.list(Some(&self.path(folder))).map_ok(|file| file.location.filename().unwrap_or_default().to_owned());
        wait(names.try_collect()).map_err(|error| self.failure(&error))
    }

    /// Removes in the background the partial files that these full ones have replaced.
    pub(super) fn remove_partials(&self, full: Vec<String>) {
        let bucket = self.clone();
        quorate_postgres::spawn(async move {
            for name in full {
                let partials = bucket.store.list(Some(&bucket.path(&format!("{name}.p")))).map_ok(|file| file.location).boxed();
                if let Err(error) = bucket.store.delete_stream(partials).try_collect::<Vec<_>>().await {
                    tracing::warn!(error = %bucket.failure(&error), "partial tiles cannot be removed, and take up room");
                }
            }
        });
    }

    fn path(&self, name: &str) -> Path {
        Path::from(format!("{}/{name}", self.folder))
    }

    /// Names the cause. Of the server's answer only the code is kept: the rest may quote a token.
    fn failure(&self, error: &Error) -> io::Error {
        let text = error.to_string();
        let code = text.split_once("<Code>").and_then(|(_, rest)| rest.split_once('<')).map(|(code, _)| code);
        let causes = std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source());
        let cause = code.map_or_else(|| causes.last().map_or_default(ToString::to_string), str::to_owned);
        let advice = match error {
            Error::PermissionDenied { .. } | Error::Unauthenticated { .. } => {
                "check `access_key_id`, `secret_key_file` and the key's rights"
            }
            Error::NotFound { .. } => "create the bucket, or correct `url`",
            Error::AlreadyExists { .. } | Error::Precondition { .. } => "another front end has written the same file",
            _ if is_throttled(error) => "the server limits requests: raise its limit",
            _ if cause.contains("certificate") => "check the server's name and `authority_file`",
            _ => "check `endpoint`, `region` and the server",
        };
        away(format!("bucket {}: {}: {advice}", self.place, cause.split('<').next().unwrap_or_default()))
    }
}

/// The library has the status only in its text.
fn is_throttled(error: &Error) -> bool {
    let text = error.to_string();
    text.contains("status code: 429") || text.contains("<Code>SlowDown</Code>")
}
