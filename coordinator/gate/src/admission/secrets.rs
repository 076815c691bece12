//! Reads the pull secrets of a pod from the API server, as the webhook's service account. Nothing of them is stored or logged.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use futures::future::join_all;
use quorate_images::Reference;
use quorate_images::workload::{pull_secrets, service_account};
use reqwest::{Certificate, Client, StatusCode, redirect};
use serde_json::Value;
use tokio::time::{Instant, timeout_at};
use url::Url;

use super::keyring::Keyring;
use super::pull::Pull;

/// Most secrets that are read for one pod.
const SECRETS_MAX: usize = 32;
const NOT_READ: &str = "the webhook does not read the pull secrets of this namespace: add it to `admission.pullSecretsOf` of the chart, \
                        or pass `--pull-secrets-of NAMESPACE`";

/// The right to read the pull secrets of some namespaces.
#[derive(Debug)]
pub struct PullSecrets {
    client: Client,
    server: Url,
    token: PathBuf,
    namespaces: BTreeSet<String>,
}

/// The logins of the object in one request.
#[derive(Default)]
pub(super) struct Access {
    tenant: Option<String>,
    keyring: Keyring,
    /// The reasons why a login may be missing.
    problems: Vec<String>,
}

impl PullSecrets {
    /// `account` is the folder of a service account, with `token` and `ca.crt`.
    pub fn new(server: Url, account: &Path, namespaces: BTreeSet<String>) -> anyhow::Result<Self> {
        let read = |name| std::fs::read(account.join(name)).with_context(|| format!("reading `{}`", account.join(name).display()));
        read("token")?;
        let authorities = Certificate::from_pem_bundle(&read("ca.crt")?)?;
        anyhow::ensure!(!authorities.is_empty(), "`{}` has no certificate in PEM format", account.join("ca.crt").display());
        let client = Client::builder().tls_certs_only(authorities).https_only(true).no_proxy().redirect(redirect::Policy::none());
        Ok(Self { client: client.build()?, server, token: account.join("token"), namespaces })
    }

    async fn access(&self, namespace: &str, object: &Value, deadline: Instant) -> Access {
        let mut access = Access { tenant: Some(namespace.to_owned()), ..Access::default() };
        let mut names = pull_secrets(object);
        // Kubernetes gives the secrets of the service account to a pod that has none, before it asks any webhook.
        if names.is_empty() && object["kind"] != "Pod" {
            match self.get(namespace, "serviceaccount", service_account(object), deadline).await {
                Ok(account) => names = pull_secrets(&account),
                Err(problem) => access.problems.push(problem),
            }
        }
        if names.len() > SECRETS_MAX {
            names.truncate(SECRETS_MAX);
            access.problems.push(format!("only the first {SECRETS_MAX} pull secrets were read"));
        }
        let secrets = join_all(names.iter().map(|name| self.get(namespace, "secret", name, deadline))).await;
        for (name, secret) in names.iter().zip(secrets) {
            let invalid =
                || format!("the secret `{name}` is not a valid pull secret: make it with `kubectl create secret docker-registry`");
            access.problems.extend(secret.and_then(|secret| access.keyring.add(&secret).ok_or_else(invalid)).err());
        }
        access
    }

    /// Reads one object. The error is a sentence for the pod's owner.
    async fn get(&self, namespace: &str, kind: &str, name: &str, deadline: Instant) -> Result<Value, String> {
        let is_name =
            name.starts_with(|c: char| c.is_ascii_alphanumeric()) && name.chars().all(|c| c.is_ascii_alphanumeric() || ".-".contains(c));
        if !is_name {
            return Err(format!("`{name}` is not a valid name of a {kind}"));
        }
        let answer = timeout_at(deadline, self.fetch(&format!("/api/v1/namespaces/{namespace}/{kind}s/{name}"))).await;
        match answer.unwrap_or_else(|_| Err(anyhow::anyhow!("the API server did not answer in time"))) {
            Ok(object) => object.ok_or_else(|| format!("the {kind} `{name}` does not exist")),
            Err(error) => {
                let problem = format!("the webhook cannot read the {kind} `{name}`: {}", error.root_cause());
                tracing::warn!(namespace, "{problem}");
                Err(problem)
            }
        }
    }

    async fn fetch(&self, path: &str) -> anyhow::Result<Option<Value>> {
        // The kubelet replaces the token before it expires.
        let token = std::fs::read_to_string(&self.token).map_err(|error| anyhow::anyhow!("its token cannot be read: {error}"))?;
        let answer = self.client.get(self.server.join(path)?).bearer_auth(token.trim()).send().await?;
        match answer.status() {
            StatusCode::OK => Ok(Some(answer.json().await?)),
            StatusCode::NOT_FOUND => Ok(None),
            StatusCode::FORBIDDEN => anyhow::bail!("its service account needs the right to `get` it"),
            status => anyhow::bail!("the API server answers {status}"),
        }
    }
}

impl Access {
    /// A secret that cannot be read is left out, as by the kubelet: the image may be public, or known already.
    pub(super) async fn of(request: &Value, secrets: Option<&PullSecrets>, deadline: Instant) -> Self {
        let (namespace, object) = (request["namespace"].as_str().unwrap_or_default(), &request["object"]);
        match secrets.filter(|secrets| secrets.namespaces.contains(namespace)) {
            Some(secrets) => secrets.access(namespace, object, deadline).await,
            // The service account of a template may have secrets.
            None if object["kind"] == "Pod" && pull_secrets(object).is_empty() => Self::default(),
            None => Self { problems: vec![NOT_READ.to_owned()], ..Self::default() },
        }
    }

    pub(super) fn pull(&self, image: Reference) -> Pull {
        let logins = self.keyring.logins(&image);
        let advice = match (&self.problems[..], &logins[..]) {
            ([], []) => self.tenant.as_ref().map(|_| "the pod has no pull secret for this image: add one to `imagePullSecrets`".to_owned()),
            ([], _) => Some("the logins in the pod's pull secrets were refused too".to_owned()),
            (problems, _) => Some(problems.join("; ")),
        };
        Pull { image, tenant: self.tenant.clone(), logins, advice }
    }
}
