//! Reads `netrc` files, in which pip, uv, Go and apt keep passwords.

use std::path::PathBuf;

use crate::secret::{Place, Secret};
use crate::{home, text_of};

/// The passwords in the file `.netrc` of the home folder, or in the one that `NETRC` names.
pub(crate) fn secrets() -> Vec<Secret> {
    let path = std::env::var_os("NETRC").map(PathBuf::from).or_else(default_file);
    in_netrc(&path.map_or_default(text_of), None)
}

/// On Windows, clients also accept the name `_netrc`.
fn default_file() -> Option<PathBuf> {
    let home = home()?;
    let usual = home.join(".netrc");
    Some(if cfg!(windows) && !usual.exists() { home.join("_netrc") } else { usual })
}

/// Reads a `netrc` file. `scheme` is for machines that name none.
pub(crate) fn in_netrc(text: &str, scheme: Option<&str>) -> Vec<Secret> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let mut words = lines.flat_map(str::split_whitespace);
    let (mut all, mut machine, mut login) = (Vec::new(), None, "");
    while let Some(word) = words.next() {
        match word {
            "machine" => {
                machine = words.next().and_then(Place::parse);
                login = "";
            }
            "default" => machine = None,
            "login" => login = words.next().unwrap_or_default(),
            "password" => {
                let place = machine.take().map(|place| Place { scheme: place.scheme.or_else(|| scheme.map(str::to_owned)), ..place });
                let password = words.next().unwrap_or_default();
                all.extend(place.and_then(|place| Secret::basic(place, login.as_bytes(), password.as_bytes())));
            }
            _ => {}
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secret::basic;

    #[test]
    fn netrc_names_machines_in_any_layout() {
        let text = "# machine no.example login a password b\nmachine a.example login u password p\nmachine b.example:81\n  login v\n  password q\ndefault login x password y\n";
        assert_eq!(in_netrc(text, None), [basic("a.example", "u", "p"), basic("b.example:81", "v", "q")]);
    }
}
