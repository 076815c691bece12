//! Chooses the environment variables that another program inherits.
//!
//! Secrets are recognized by their names. A list of allowed variables is not possible, because version managers and package clients need
//! variables that nobody can list.

use std::ffi::OsString;

/// A variable is a secret if a word of its name ends in one of these, as in `GITHUB_TOKEN` and `SYSTEM_ACCESSTOKEN`.
const SECRET_ENDINGS: [&str; 11] =
    ["TOKEN", "TOKENS", "SECRET", "SECRETS", "PASSWORD", "PASSWD", "PASSPHRASE", "CREDENTIAL", "CREDENTIALS", "KEY", "JWT"];
/// These words mark a secret only if they stand alone, because harmless words end in them too.
const SECRET_WORDS: [&str; 3] = ["AUTH", "PASS", "PAT"];
/// The beginnings of other names of secrets. Quorate's own settings can have passwords, and GitLab puts the job's token into a URL.
const SECRET_PREFIXES: [&str; 2] = ["QUORATE_", "CI_REPOSITORY_URL"];
/// The beginnings of the variables that hold settings for git. They are secrets, because a setting can be an `Authorization` header.
pub(crate) const GIT_SETTINGS: [&str; 4] = ["GIT_CONFIG_COUNT", "GIT_CONFIG_KEY_", "GIT_CONFIG_VALUE_", "GIT_CONFIG_PARAMETERS"];

/// These variables name the project's directory to shells, npm and pyenv. `PATH` is passed on without its relative entries instead.
const DROPPED: [&str; 6] = ["PATH", "PWD", "OLDPWD", "INIT_CWD", "NPM_CONFIG_LOCAL_PREFIX", "PYENV_DIR"];
/// These variables name configuration files. A relative path in them must keep its meaning in the other working directory.
const FILE_VARIABLES: [&str; 4] = ["APT_CONFIG", "DOCKER_CONFIG", "PIP_CONFIG_FILE", "GOOGLE_APPLICATION_CREDENTIALS"];

/// Returns the variables of `all` that a program inherits. `needs` selects the secrets among them.
pub(crate) fn inherited(
    all: impl Iterator<Item = (OsString, OsString)>,
    needs: impl Fn(&str) -> bool,
) -> impl Iterator<Item = (OsString, OsString)> {
    all.filter_map(move |(name, value)| {
        let capitals = name.to_string_lossy().to_ascii_uppercase();
        if DROPPED.contains(&capitals.as_str()) || (is_secret(&capitals) && !needs(&name.to_string_lossy())) {
            return None;
        }
        // pip recognizes the null device of Windows by this name.
        let is_file = FILE_VARIABLES.contains(&capitals.as_str()) && value != "nul";
        let absolute = is_file.then(|| std::path::absolute(&value).ok()).flatten();
        Some((name, absolute.map_or(value, OsString::from)))
    })
}

fn is_secret(name: &str) -> bool {
    let marks_secret = |word: &str| SECRET_WORDS.contains(&word) || SECRET_ENDINGS.iter().any(|ending| word.ends_with(ending));
    name.split(|c: char| !c.is_ascii_alphabetic()).any(marks_secret)
        || SECRET_PREFIXES.iter().chain(&GIT_SETTINGS).any(|prefix| name.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn value_of(name: &str, value: &str, needed: &str) -> Option<OsString> {
        inherited([(name.into(), value.into())].into_iter(), |name| name == needed).next().map(|(_, value)| value)
    }

    #[test]
    fn a_secret_is_inherited_only_by_a_program_that_needs_it() {
        let secrets = "GITHUB_TOKEN GH_ENTERPRISE_TOKEN CI_JOB_TOKEN CI_JOB_JWT_V2 CI_REPOSITORY_URL SYSTEM_ACCESSTOKEN SSH_AUTH_SOCK \
                       ACTIONS_ID_TOKEN_REQUEST_URL AWS_SECRET_ACCESS_KEY QUORATE_GIT_MIRROR GIT_CONFIG_VALUE_0 npm_config__authToken";
        for name in secrets.split(' ') {
            assert_eq!((value_of(name, "x", ""), value_of(name, "x", name)), (None, Some("x".into())), "{name}");
        }
    }

    #[test]
    fn settings_are_inherited_and_the_directory_of_the_project_is_not() {
        let settings = "HOME RUSTUP_HOME PYENV_VERSION JAVA_HOME PIP_INDEX_URL npm_config_registry GOPRIVATE https_proxy \
                        GNOME_KEYRING_CONTROL GIT_CONFIG_GLOBAL PATHEXT";
        for name in settings.split(' ') {
            assert_eq!(value_of(name, "x", ""), Some("x".into()), "{name}");
        }
        assert_eq!(value_of("PWD", "/project", "PWD"), None);
    }

    #[test]
    fn a_relative_configuration_file_keeps_its_meaning() {
        assert_eq!(value_of("PIP_CONFIG_FILE", "pip.conf", ""), Some(std::env::current_dir().unwrap().join("pip.conf").into()));
        for special in ["", "nul"] {
            assert_eq!(value_of("PIP_CONFIG_FILE", special, ""), Some(special.into()));
        }
    }
}
