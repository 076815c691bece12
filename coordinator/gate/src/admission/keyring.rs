//! Reads the logins in pull secrets, and matches them with images by the rules of the kubelet. Does no I/O.

use data_encoding::{BASE64, BASE64_NOPAD};
use glob::Pattern;
use quorate_images::{Login, Reference};
use serde_json::Value;

/// Most logins that are tried for one image.
const LOGINS_MAX: usize = 8;
/// Docker Hub's name in references, and the name under which `docker login` stores its login.
const HUB: &str = "docker.io";
const HUB_KEY: &str = "index.docker.io";

/// The logins of one pod.
#[derive(Default)]
pub(super) struct Keyring {
    /// Each login under `HOST[:PORT][/PATH]`.
    entries: Vec<(String, Login)>,
}

impl Keyring {
    /// Adds the logins of a Secret. `None` if it is not a valid pull secret. A parser's error could quote a password.
    pub(super) fn add(&mut self, secret: &Value) -> Option<()> {
        let (file, pointer) = match secret["type"].as_str()? {
            "kubernetes.io/dockerconfigjson" => (".dockerconfigjson", "/auths"),
            "kubernetes.io/dockercfg" => (".dockercfg", ""),
            _ => return None,
        };
        let document: Value = serde_json::from_slice(&BASE64.decode(secret["data"][file].as_str()?.as_bytes()).ok()?).ok()?;
        let entries = document.pointer(pointer)?.as_object()?;
        self.entries.extend(entries.iter().filter_map(|(address, entry)| Some((key(address), login(entry)?))));
        Some(())
    }

    /// The logins for an image, the most specific first.
    pub(super) fn logins(&self, image: &Reference) -> Vec<Login> {
        let mut matching: Vec<_> = self.entries.iter().filter(|(key, _)| covers(key, image)).collect();
        matching.sort_by(|(one, _), (other, _)| other.cmp(one));
        if matching.is_empty() && image.registry() == HUB {
            matching.extend(self.entries.iter().filter(|(key, _)| key == HUB_KEY));
        }
        matching.into_iter().take(LOGINS_MAX).map(|(_, login)| login.clone()).collect()
    }
}

/// An address without its scheme and the version of the API.
fn key(address: &str) -> String {
    let address = address.strip_prefix("https://").or(address.strip_prefix("http://")).unwrap_or(address);
    let (host, path) = address.split_once('/').unwrap_or((address, ""));
    let path = path.strip_prefix("v1/").or(path.strip_prefix("v2/")).unwrap_or(path);
    if path.is_empty() { host.to_owned() } else { format!("{host}/{path}") }
}

/// `auth` wins over `username` and `password`.
fn login(entry: &Value) -> Option<Login> {
    let Some(auth) = entry["auth"].as_str().filter(|auth| !auth.is_empty()) else {
        return Some(Login::new(entry["username"].as_str()?, entry["password"].as_str()?));
    };
    // `base64` breaks long lines.
    let auth = auth.replace(['\r', '\n'], "");
    let text = String::from_utf8(BASE64_NOPAD.decode(auth.trim_end_matches('=').as_bytes()).ok()?).ok()?;
    text.split_once(':').map(|(user, password)| Login::new(user, password))
}

/// A pattern stands for one label of the host. The ports must be equal, and the path is a prefix.
fn covers(key: &str, image: &Reference) -> bool {
    let (address, path) = key.split_once('/').unwrap_or((key, ""));
    let [(patterns, port), (labels, image_port)] = [address, image.registry()].map(|address| {
        let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
        (host.split('.').collect::<Vec<_>>(), port)
    });
    let is_match = |(pattern, label): (&&str, &&str)| Pattern::new(pattern).is_ok_and(|pattern| pattern.matches(label));
    port == image_port
        && patterns.len() == labels.len()
        && patterns.iter().zip(&labels).all(is_match)
        && image.repository().starts_with(path)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_most_specific_login_comes_first_and_docker_hub_has_two_names() {
        let addresses = ["https://index.docker.io/v1/", "docker.io/team", "*.example", "registry.example/team"];
        let keyring = Keyring { entries: addresses.map(|address| (key(address), Login::new(address, ""))).into() };
        for (image, expected) in [("app", &[0][..]), ("team/app", &[1]), ("registry.example/team/app", &[3, 2]), ("a.b.example/app", &[])] {
            let expected: Vec<_> = expected.iter().map(|&place| Login::new(addresses[place], "")).collect();
            assert_eq!(keyring.logins(&image.parse().unwrap()), expected, "{image}");
        }
    }
}
