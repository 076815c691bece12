//! Finds the credentials for an image in the files of Docker and Podman.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use docker_credential::{CredentialRetrievalError, DockerCredential, get_credential_from_reader};
use oci_client::Reference;
use oci_client::secrets::RegistryAuth;
use serde_json::{Map, Value, json};

/// Docker Hub's name in references.
const HUB: &str = "docker.io";
/// Azure issues identity tokens, and accepts one as the password of this user.
const TOKEN_USER: &str = "00000000-0000-0000-0000-000000000000";

/// The result of looking up the credentials for an image.
pub(super) struct Credentials {
    pub(super) auth: RegistryAuth,
    /// Why stored credentials could not be used. Public images need none, so this is only reported if the registry refuses access.
    pub(super) problem: Option<String>,
}

/// A `config.json` of Docker, or an `auth.json` of Podman.
struct AuthFile {
    path: PathBuf,
    document: Value,
}

/// The credentials that a file may have for an image.
struct Candidate<'f> {
    file: &'f Path,
    /// The length of the repository path that they are limited to. It is 0 if they are for the whole registry.
    specificity: usize,
    address: String,
    /// A configuration that has only these credentials, or only their helper.
    config: Value,
}

impl Credentials {
    /// Looks in the files that the environment points to. This may run a credential helper.
    pub(super) fn stored_for(image: &Reference) -> Self {
        let variable = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
        let in_home = |name: &str| Some(variable("HOME")?.join(name));
        let docker = variable("DOCKER_CONFIG").or_else(|| in_home(".docker"));
        let podman = [variable("XDG_RUNTIME_DIR"), variable("XDG_CONFIG_HOME").or_else(|| in_home(".config")), docker.clone()];
        let explicit = variable("REGISTRY_AUTH_FILE");
        let mut paths: Vec<_> = explicit.iter().cloned().chain(docker.map(|directory| directory.join("config.json"))).collect();
        if explicit.is_none() {
            paths.extend(podman.into_iter().flatten().map(|directory| directory.join("containers/auth.json")));
        }
        Self::in_files(&paths, image)
    }

    fn in_files(paths: &[PathBuf], image: &Reference) -> Self {
        let mut problem = None;
        let mut files = Vec::new();
        for path in paths {
            match AuthFile::read(path) {
                Ok(file) => files.extend(file),
                Err(cause) => problem = problem.or(Some(format!("`{}` {cause}", path.display()))),
            }
        }
        let mut candidates: Vec<_> = files.iter().flat_map(|file| file.candidates(image)).collect();
        candidates.sort_by_key(|candidate| std::cmp::Reverse(candidate.specificity));
        for candidate in candidates {
            match candidate.resolve() {
                Ok(Some(auth)) => return Self { auth, problem },
                Ok(None) => {}
                Err(cause) => problem = problem.or(Some(cause)),
            }
        }
        Self { auth: RegistryAuth::Anonymous, problem }
    }
}

impl AuthFile {
    /// Returns `None` for a missing or empty file. An error never quotes the file, because it has passwords.
    fn read(path: &Path) -> Result<Option<Self>, String> {
        let bytes = match std::fs::read(path) {
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => return Ok(None),
            bytes => bytes.map_err(|error| format!("cannot be read: {error}"))?,
        };
        let text = quorate_lockfile::decode(&bytes).ok_or("is not a text file: repair or delete it, and log in again")?;
        if text.trim().is_empty() {
            return Ok(None);
        }
        let document: Value =
            serde_json::from_str(&text).map_err(|error| format!("is not valid JSON ({error}): repair or delete it, and log in again"))?;
        let is_table = |key: &&str| document[*key].is_object() || document[*key].is_null();
        if !document.is_object() || !["auths", "credHelpers"].iter().all(is_table) {
            return Err(
                "must be a JSON object in which `auths` and `credHelpers` are objects: repair or delete it, and log in again".into()
            );
        }
        Ok(Some(Self { path: path.to_owned(), document }))
    }

    /// Returns the candidates in Docker's order: the registry's own helper, stored credentials, and then the default helper.
    fn candidates(&self, image: &Reference) -> Vec<Candidate<'_>> {
        let matching = |table: &str| {
            let entries = self.document[table].as_object().into_iter().flatten();
            let mut entries: Vec<_> = entries.filter_map(|(key, value)| Some((specificity(key, image)?, key.clone(), value))).collect();
            entries.sort_by_key(|(_, key, _)| key != image.registry());
            entries
        };
        let candidate = |specificity, address, config| Candidate { file: &self.path, specificity, address, config };
        let with_helper = |specificity, address, helper: &Value| {
            let helper = helper.as_str().filter(|name| !name.is_empty())?;
            Some(candidate(specificity, address, json!({ "credsStore": helper })))
        };
        let mut all: Vec<_> =
            matching("credHelpers").into_iter().filter_map(|(rank, key, helper)| with_helper(rank, key, helper)).collect();
        let mut addresses = Vec::new();
        for (rank, key, entry) in matching("auths") {
            // Docker leaves an entry with empty members here if a helper has the secret.
            let members = entry.as_object().into_iter().flatten().filter(|(_, value)| value.as_str() != Some(""));
            let members: Map<_, _> = members.map(|(name, value)| (name.clone(), value.clone())).collect();
            let entry = if entry.is_object() { Value::Object(members) } else { entry.clone() };
            all.push(candidate(rank, key.clone(), json!({ "auths": { &key: entry } })));
            addresses.push((rank, key));
        }
        for usual in [image.registry().to_owned(), format!("https://{}/v1/", image.resolve_registry())] {
            if addresses.iter().all(|(_, key)| *key != usual) {
                addresses.push((0, usual));
            }
        }
        all.extend(addresses.into_iter().filter_map(|(rank, key)| with_helper(rank, key, &self.document["credsStore"])));
        all
    }
}

impl Candidate<'_> {
    /// An error never quotes a helper's output, because that may have a secret.
    fn resolve(&self) -> Result<Option<RegistryAuth>, String> {
        let file = self.file.display();
        let address = quorate_lockfile::without_secrets(&self.address);
        if let Some(helper) = self.config["credsStore"].as_str() {
            return ask_helper(helper, &self.address).map_err(|_| {
                format!(
                    "the credential helper that `{file}` names is missing or has failed: \
                     run `echo {address} | docker-credential-{helper} get` to see why"
                )
            });
        }
        match get_credential_from_reader(self.config.to_string().as_bytes(), &self.address) {
            Ok(DockerCredential::UsernamePassword(user, password)) => Ok(Some(RegistryAuth::Basic(user, password))),
            Ok(DockerCredential::IdentityToken(token)) => Ok(Some(RegistryAuth::Basic(TOKEN_USER.to_owned(), token))),
            Err(CredentialRetrievalError::NoCredentialConfigured) => Ok(None),
            Err(_) => Err(format!("the credentials for {address} in `{file}` are not valid: log in again")),
        }
    }
}

/// Asks a credential helper about a registry. `docker_credential` could do that too, but would start the helper inside the project.
fn ask_helper(helper: &str, address: &str) -> io::Result<Option<RegistryAuth>> {
    let mut command = quorate_programs::credential_helper(format!("docker-credential-{helper}"))?;
    let mut child = command.arg("get").stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
    let written = child.stdin.take().map(|mut input| input.write_all(address.as_bytes()));
    let output = child.wait_with_output()?;
    written.transpose()?;
    if !output.status.success() {
        let has_none = String::from_utf8_lossy(&output.stdout).contains("credentials not found");
        return if has_none { Ok(None) } else { Err(io::ErrorKind::Other.into()) };
    }
    let answer: Value = serde_json::from_slice(&output.stdout)?;
    let (user, secret) = answer["Username"].as_str().zip(answer["Secret"].as_str()).ok_or(io::ErrorKind::InvalidData)?;
    Ok(Some(RegistryAuth::Basic(if user == "<token>" { TOKEN_USER } else { user }.to_owned(), secret.to_owned())))
}

/// Returns the length of the repository path in a key that covers the image. Returns `None` if the key is for something else.
///
/// Podman stores `HOST/PATH`, which covers the repositories below that path. A URL covers its whole host, as it does for both programs.
fn specificity(key: &str, image: &Reference) -> Option<usize> {
    let without_scheme = key.strip_prefix("https://").or_else(|| key.strip_prefix("http://"));
    let address = without_scheme.unwrap_or(key).trim_end_matches('/');
    let (host, path) = address.split_once('/').unwrap_or((address, ""));
    if canonical(host) != canonical(image.registry()) {
        return None;
    }
    let is_below = image.repository().strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    if is_below { Some(path.len()) } else { (without_scheme.is_some() || ["", "v1", "v2"].contains(&path)).then_some(0) }
}

fn canonical(host: &str) -> String {
    let host = host.to_ascii_lowercase();
    if ["index.docker.io", "registry-1.docker.io"].contains(&host.as_str()) { HUB.to_owned() } else { host }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IMAGE: &str = "registry.example/team/shop/web:1";

    /// Returns the user whose credentials are chosen from these files, and the problem.
    fn chosen(files: &[&[u8]], image: &str) -> (Option<String>, String) {
        let directory = tempfile::tempdir().expect("valid");
        let paths: Vec<_> = (0..files.len()).map(|number| directory.path().join(format!("{number}.json"))).collect();
        for (path, bytes) in paths.iter().zip(files) {
            std::fs::write(path, bytes).expect("valid");
        }
        let Credentials { auth, problem } = Credentials::in_files(&paths, &image.parse().expect("valid"));
        (if let RegistryAuth::Basic(user, _) = auth { Some(user) } else { None }, problem.unwrap_or_default())
    }

    /// Returns a file in which each key is also the name of its user.
    fn file_with(keys: &[&str]) -> Vec<u8> {
        let auths: Map<_, _> =
            keys.iter().map(|key| ((*key).to_owned(), json!({ "auth": "", "username": key, "password": "p" }))).collect();
        json!({ "auths": auths }).to_string().into_bytes()
    }

    #[test]
    fn a_key_covers_only_its_own_host_and_path() {
        for (key, image, covers) in [
            ("registry.example", IMAGE, true),
            ("Registry.Example/", IMAGE, true),
            ("registry.example/v2/", IMAGE, true),
            ("http://registry.example/v1/", IMAGE, true),
            ("https://registry.example/api/docker", IMAGE, true),
            ("registry.example/team", IMAGE, true),
            ("registry.example/team/shop/web", IMAGE, true),
            ("registry.example/tea", IMAGE, false),
            ("registry.example/other", IMAGE, false),
            ("registry.example:5000", IMAGE, false),
            ("https://registry.example.other.example", IMAGE, false),
            ("https://index.docker.io/v1/", "debian:12", true),
            ("docker.io/library", "debian:12", true),
            ("docker.io", IMAGE, false),
        ] {
            assert_eq!(chosen(&[&file_with(&[key])], image), (covers.then(|| key.to_owned()), String::new()), "{key}");
        }
    }

    #[test]
    fn the_most_specific_path_of_all_files_wins() {
        let keys = ["https://registry.example", "registry.example", "registry.example/team", "registry.example/team/shop"];
        for last in 0..keys.len() {
            assert_eq!(chosen(&[&file_with(&keys[..=last])], IMAGE).0.as_deref(), Some(keys[last]));
        }
        assert_eq!(chosen(&[&file_with(&keys[..2]), &file_with(&keys[2..3])], IMAGE).0.as_deref(), Some(keys[2]));
    }

    #[test]
    fn a_byte_order_mark_and_an_empty_file_are_no_problem() {
        let text = format!("\u{feff}{}\r\n", String::from_utf8(file_with(&["registry.example"])).expect("valid"));
        for bytes in [text.clone().into_bytes(), text.encode_utf16().flat_map(u16::to_le_bytes).collect()] {
            assert_eq!(chosen(&[b"", b" \n", &bytes], IMAGE), (Some("registry.example".to_owned()), String::new()));
        }
    }

    #[test]
    fn a_damaged_file_is_named_without_its_content_and_other_files_still_count() {
        for (text, cause) in [
            (r#"{"auths": {"registry.example": {"auth": "hunter2"#, "is not valid JSON"),
            (r#"{"auths": "hunter2"}"#, "must be a JSON object"),
            ("\0\0\0\0", "is not a text file"),
            (r#"{"auths": {"registry.example": {"auth": "hunter2!"}}}"#, "are not valid"),
            (r#"{"auths": {"registry.example": "hunter2"}}"#, "are not valid"),
            (r#"{"credsStore": "that-is-not-installed"}"#, "docker-credential-that-is-not-installed get"),
        ] {
            let (user, problem) = chosen(&[text.as_bytes(), &file_with(&["registry.example"])], IMAGE);
            assert!(user.is_some() && problem.contains(cause) && problem.contains("0.json") && !problem.contains("hunter2"), "{problem}");
        }
    }
}
