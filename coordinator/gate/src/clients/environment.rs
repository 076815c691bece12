//! Points the package clients of one command at the gate. No setting of the machine changes.
//!
//! Most clients take the address from a variable. cargo, Maven and apt only read files, so they get another folder in place of
//! the real one: their settings in it lead to the gate, and everything else is a link. npm has a file there as well, because many shells
//! drop variables such as `npm_config_@scope:registry`.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::os::unix::fs::{DirBuilderExt as _, symlink};
use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context as _;
use quorate_proto::Digest;
use quorate_registries::secret::joined;
use quorate_registries::{apt, former, npm, pypi};
use tokio::process::Command;
use url::Url;

use super::doctor;
use super::edit::{EditError, installs_to, without_tls};
use super::private::Served;
use super::setting::{PYTHON, Private, Setting, apt_settings, below, cargo, maven, public_index};

/// A command for `program` whose package clients ask the gate, and warnings about what still bypasses it. `folder` must be empty, and
/// outlive the command.
pub async fn command(gate: &Url, program: &OsStr, folder: &Path) -> anyhow::Result<(Command, Vec<String>)> {
    command_line(gate, &[program.to_owned()], folder).await
}

/// The same for a program with its arguments, which tell more about the clients that it starts.
pub async fn command_line(gate: &Url, words: &[OsString], folder: &Path) -> anyhow::Result<(Command, Vec<String>)> {
    let (program, arguments) = words.split_first().context("no command")?;
    let pypi = public_index().await;
    let mut warnings = doctor::of_command(words, gate, pypi.is_some());
    let (indexes, scopes) = private(gate, &mut warnings).await?;
    prepare(gate, folder, &scopes)?;
    let mut command = Command::new(program);
    command.args(arguments).env("CARGO_HOME", cargo_home(gate, folder)?);
    for (name, value) in environment(gate, folder, pypi.as_deref()) {
        // Java has other options there.
        let own = std::env::var(&name).ok().filter(|_| name == "MAVEN_OPTS");
        command.env(name, own.map_or_else(|| value.clone(), |own| format!("{own} {value}")));
    }
    command.env_remove("NPM_CONFIG_USERCONFIG");
    command.envs(scopes.iter().map(|(name, address)| (format!("npm_config_{name}"), address)));
    if !indexes.is_empty() {
        command.env("PIP_EXTRA_INDEX_URL", indexes.join(" "));
    }
    Ok((command, warnings))
}

/// Further indexes for pip, and npm's settings for the registries of scopes. The gate stands in place of those that it serves.
async fn private(gate: &Url, warnings: &mut Vec<String>) -> anyhow::Result<(Vec<String>, BTreeMap<String, String>)> {
    let served = Served::by(gate).await;
    let indexes = pypi::extra_indexes(Path::new(PYTHON)).await?.into_iter().map(|index| (former::PYPI_EXTRA.to_owned(), index));
    let scopes = npm::SCOPES.iter().map(|(scope, registry)| (format!("@{scope}"), registry.clone()));
    let (indexes, scopes): (Vec<_>, Vec<_>) = (indexes.collect(), scopes.collect());
    warnings.extend([&indexes, &scopes].into_iter().filter_map(|all| served.lacks(all)));
    let at = |key: &str, registry: Url, path| if served.has(key, &registry) { below(gate, path) } else { joined(registry).into() };
    let indexes = indexes.into_iter().map(|(key, index)| at(&key, index, "pypi/simple/")).collect();
    let scopes = scopes.into_iter().map(|(key, registry)| (format!("{key}:registry"), at(&key, registry, "npm/"))).collect();
    Ok((indexes, scopes))
}

/// The variables that lead every client to the gate, with the files that [`prepare`] wrote. `pypi` is the public index, if uv can put
/// the gate in its place.
fn environment(gate: &Url, folder: &Path, pypi: Option<&str>) -> Vec<(String, String)> {
    let (index, node) = (below(gate, "pypi/simple/"), below(gate, "npm/"));
    let within = |path: &str| folder.join(path).display().to_string();
    let mut all = vec![
        ("PIP_INDEX_URL", index.clone()),
        // It replaces those in pip's files, which the gate asks itself.
        ("PIP_EXTRA_INDEX_URL", index.clone()),
        ("POETRY_PYPI_MIRROR_URL", index.clone()),
        ("PDM_PYPI_URL", index.clone()),
        ("npm_config_userconfig", within("home/.npmrc")),
        // npm and Yarn 1. A project could forbid npm to replace the addresses in its lock, but this counts more.
        ("npm_config_registry", node.clone()),
        ("npm_config_replace_registry_host", "npmjs".to_owned()),
        ("npm_config_omit_lockfile_registry_resolved", "true".to_owned()),
        ("pnpm_config_registry", node.clone()),
        ("YARN_REGISTRY", node),
        ("YARN_NPM_REGISTRY_SERVER", below(gate, "npm")),
        ("YARN_UNSAFE_HTTP_WHITELIST", gate.host_str().unwrap_or_default().to_owned()),
        ("COREPACK_NPM_REGISTRY", below(gate, "npm")),
        ("GOPROXY", below(gate, "go")),
        ("MAVEN_OPTS", format!("-Duser.home={}", within("home"))),
        ("APT_CONFIG", within("apt.conf")),
    ];
    match pypi {
        Some(pypi) => all.extend([
            ("UV_PREVIEW_FEATURES", "proxy-index".to_owned()),
            ("UV_PROXY_INDEX", format!("quorate={index}")),
            ("UV_PROXY_INDEX_QUORATE_PROXY_FOR", pypi.to_owned()),
            ("UV_PROXY_INDEX_QUORATE_ARTIFACT_BASE_URL", below(gate, "pypi/files/packages/")),
        ]),
        None => all.push(("UV_DEFAULT_INDEX", index)),
    }
    all.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Writes the files for clients that take no variable. `scopes` has npm's settings for the registries of scopes.
fn prepare(gate: &Url, folder: &Path, scopes: &BTreeMap<String, String>) -> anyhow::Result<()> {
    let path = |setting: Setting| setting.path().context("there is no home directory: set `HOME`");
    let maven_file = path(Setting::Maven)?;
    let shown = folder.join("home");
    let home = std::env::var_os("HOME").map_or_default(PathBuf::from);
    // Some of the changed files have passwords.
    for own in [&shown, &folder.join("lists")] {
        fs::DirBuilder::new().mode(0o700).create(own).context("making a temporary directory")?;
    }
    links(&home, &shown, &[".m2", ".npmrc"])?;
    let npmrc = fs::read_to_string(path(Setting::Npmrc)?).unwrap_or_default();
    let npmrc = Setting::Npmrc.edit(&npmrc, gate, None, Private::Replaced)?;
    let scopes: Vec<_> = scopes.iter().map(|(name, address)| format!("{name}={address}")).collect();
    fs::write(shown.join(".npmrc"), format!("{npmrc}\n{}\n", scopes.join("\n"))).context("writing a changed `.npmrc`")?;
    // Without this folder downloads would be lost with the temporary one.
    let kept = maven_file.with_file_name("repository");
    fs::create_dir_all(&kept).with_context(|| format!("making `{}`", kept.display()))?;
    shadow(&maven_file, &shown.join(".m2"), |text| maven(text, gate))?;
    shadow(&path(Setting::Apt)?, &folder.join("apt"), |_| Ok(apt_settings(gate, &[])))?;
    let own = std::env::var("APT_CONFIG").map_or_default(|path| format!("#include \"{path}\";\n"));
    let lists = apt_lists(&folder.join("lists")).context("writing apt's source lists")?;
    let parts = format!("{own}Dir::Etc::parts \"{}\";\n{lists}", folder.join("apt").display());
    fs::write(folder.join("apt.conf"), parts).context("writing apt's settings")
}

/// Makes the folder that cargo gets in place of its own. cargo compiles every dependency again if the path of its sources changes, so
/// this folder stays, and is the same in each run with this gate. Only if the user has no cache is it within the temporary `folder`.
fn cargo_home(gate: &Url, folder: &Path) -> anyhow::Result<PathBuf> {
    let file = Setting::Cargo.path().context("there is no home directory: set `HOME`")?;
    let real = file.parent().unwrap_or(&file);
    fs::create_dir_all(real.join("registry")).with_context(|| format!("making `{}`", real.display()))?;
    let variable = |name: &str| std::env::var_os(name).filter(|text| !text.is_empty()).map(PathBuf::from);
    let name = &Digest::of(format!("{gate} {}", real.display()).as_bytes()).to_hex()[..16];
    let kept =
        variable("XDG_CACHE_HOME").or_else(|| Some(variable("HOME")?.join(".cache"))).map(|cache| cache.join("quorate/cargo").join(name));
    // The changed file may have passwords.
    let kept = kept.filter(|kept| fs::DirBuilder::new().recursive(true).mode(0o700).create(kept).is_ok());
    let above = kept.unwrap_or_else(|| folder.join("cargo"));
    // Relative paths in cargo's settings begin at the folder above.
    links(real.parent().unwrap_or(real), &above, &[".cargo"])?;
    let shown = above.join(".cargo");
    // cargo prefers a file without an ending, which the user may have renamed since.
    if file.extension().is_some() {
        let _ = fs::remove_file(shown.join("config"));
    }
    shadow(&file, &shown, |text| installs_to(&cargo(text, gate)?, real))?;
    Ok(shown)
}

/// Writes source lists without TLS, and returns the settings that lead apt to them.
fn apt_lists(shown: &Path) -> io::Result<String> {
    let parts = shown.join("sources.list.d");
    fs::create_dir_all(&parts)?;
    let settings = apt::settings();
    let real = settings.parent().unwrap_or(&settings);
    for file in apt::lists_in(real) {
        // Files with mirrors are named by their path, so they stay as they are. Those of others may have passwords.
        if let (Ok(name), Ok(text)) = (file.strip_prefix(real).map(|name| shown.join(name)), fs::read_to_string(&file))
            && name.parent().is_some_and(Path::is_dir)
        {
            fs::write(name, without_tls(&text))?;
        }
    }
    Ok(format!("Dir::Etc::sourcelist \"{}\";\nDir::Etc::sourceparts \"{}\";\n", shown.join("sources.list").display(), parts.display()))
}

/// Makes a folder that looks like that of `file`, but has a changed one.
fn shadow(file: &Path, shown: &Path, edit: impl Fn(&str) -> Result<String, EditError>) -> anyhow::Result<()> {
    let name = file.file_name().unwrap_or_default();
    links(file.parent().unwrap_or(file), shown, &[name])?;
    let text = fs::read_to_string(file).unwrap_or_default();
    let edited = edit(&text).with_context(|| format!("reading `{}`", file.display()))?;
    // Another run may be reading it.
    quorate_durable::replace(&shown.join(name), edited.as_bytes()).with_context(|| format!("writing a changed `{}`", name.display()))
}

/// Makes a folder with links to everything in `real`, but for some names.
fn links(real: &Path, shown: &Path, but: &[impl AsRef<OsStr>]) -> anyhow::Result<()> {
    let made = || -> io::Result<()> {
        fs::create_dir_all(shown)?;
        let all = real.read_dir().into_iter().flatten().flatten();
        for entry in all.filter(|entry| but.iter().all(|name| entry.file_name() != name.as_ref())) {
            match symlink(entry.path(), shown.join(entry.file_name())) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                made => made?,
            }
        }
        Ok(())
    };
    made().with_context(|| format!("linking to `{}`", real.display()))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn every_variable_leads_to_the_gate_or_to_the_folder() {
        let gate: Url = "http://127.0.0.1:8620/".parse().unwrap();
        let value = |pypi, name: &str| {
            environment(&gate, Path::new("/tmp/x"), pypi).into_iter().find(|(other, _)| other == name).map(|(_, value)| value)
        };
        assert_eq!(value(None, "PIP_INDEX_URL").as_deref(), Some("http://127.0.0.1:8620/pypi/simple/"));
        assert_eq!(value(None, "UV_DEFAULT_INDEX"), value(None, "PIP_INDEX_URL"));
        assert_eq!(value(None, "APT_CONFIG").as_deref(), Some("/tmp/x/apt.conf"));
        let pypi = Some("https://registry.example/simple");
        assert_eq!((value(pypi, "UV_DEFAULT_INDEX"), value(pypi, "UV_PROXY_INDEX_QUORATE_PROXY_FOR").as_deref()), (None, pypi));
    }

    #[test]
    fn a_shadow_has_everything_but_one_changed_file() {
        let folder = tempfile::tempdir().unwrap();
        let (real, shown) = (folder.path().join("real"), folder.path().join("shown"));
        fs::create_dir(&real).unwrap();
        fs::write(real.join("config.toml"), "old").unwrap();
        fs::write(real.join("credentials.toml"), "secret").unwrap();
        shadow(&real.join("config.toml"), &shown, |text| Ok(format!("{text} and new"))).unwrap();
        assert_eq!(fs::read_to_string(shown.join("config.toml")).unwrap(), "old and new");
        assert_eq!(fs::read_to_string(shown.join("credentials.toml")).unwrap(), "secret");
        assert_eq!(fs::read_to_string(real.join("config.toml")).unwrap(), "old");
    }
}
