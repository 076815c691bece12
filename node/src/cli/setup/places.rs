//! Decides where a node's files stand, and whose they are.
//!
//! | who runs the command | configuration | data | root keys |
//! |---|---|---|---|
//! | root, with the packaged service | `/etc/quorate-node` | `/var/lib/quorate-node` | `~/quorate-operator` |
//! | anybody else | `$XDG_CONFIG_HOME/quorate-node` | `$XDG_DATA_HOME/quorate-node` | `~/quorate-operator` |
//! | anybody, with `--dir DIR` | `DIR` | `DIR/data` | `DIR/operator` |

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, bail};
use quorate_durable::{Access, Draft, Flush, parent};
use quorate_node::key;
use quorate_proto::{OperatorId, SecretKey};

/// The user as whom the packaged service runs, and the name of its folders.
pub(super) const SERVICE: &str = "quorate-node";

/// Folders and owners of a node's files.
#[derive(Clone, Debug)]
pub(crate) struct Places {
    /// The folder of `node.toml` and `policy.toml`.
    pub(super) settings: PathBuf,
    /// The data folder.
    pub(super) data: PathBuf,
    /// The folder of the operator's root keys.
    pub(super) keys: PathBuf,
    /// The user as whom the node runs, if that is another one.
    pub(super) service: Option<Account>,
    /// The person who runs the command through `sudo`.
    person: Option<Account>,
}

/// A user of this machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Account {
    uid: u32,
    gid: u32,
    home: PathBuf,
}

impl Account {
    fn named(name: &str) -> Option<Self> {
        let found = quorate_programs::command("getent").ok()?.args(["passwd", name]).output().ok()?;
        Self::parse(std::str::from_utf8(&found.stdout).ok()?)
    }

    /// Reads a line of `/etc/passwd`.
    fn parse(line: &str) -> Option<Self> {
        let mut fields = line.trim_end().split(':').skip(2);
        let (uid, gid) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
        Some(Self { uid, gid, home: fields.nth(1)?.into() })
    }
}

impl Places {
    /// The places for this user, or those in `dir`.
    pub(super) fn choose(dir: Option<&Path>) -> anyhow::Result<Self> {
        if let Some(dir) = dir {
            let dir = std::path::absolute(dir).context("reading --dir")?;
            // A path such as `../node` must still work when the current directory is gone.
            let up = dir.ancestors().find(|above| above.ends_with(".."));
            let dir = up.and_then(|up| Some(up.canonicalize().ok()?.join(dir.strip_prefix(up).ok()?))).unwrap_or(dir);
            return Ok(Self { data: dir.join("data"), keys: dir.join("operator"), settings: dir, service: None, person: None });
        }
        let is_root = rustix::process::geteuid().is_root();
        let person = std::env::var("SUDO_USER").ok().filter(|_| is_root).and_then(|name| Account::named(&name));
        let home = person.as_ref().map(|person| person.home.clone()).or_else(std::env::home_dir);
        let keys = home.context("there is no home directory: pass --dir DIR")?.join("quorate-operator");
        if is_root && let Some(service) = Account::named(SERVICE) {
            let (settings, data) = (Path::new("/etc").join(SERVICE), Path::new("/var/lib").join(SERVICE));
            return Ok(Self { settings, data, keys, service: Some(service), person });
        }
        let folder = |variable, below_home| crate::cli::user_folder(variable, below_home, SERVICE).context("there is no home directory");
        Ok(Self {
            settings: folder("XDG_CONFIG_HOME", ".config")?,
            data: folder("XDG_DATA_HOME", ".local/share")?,
            keys,
            service: None,
            person,
        })
    }

    /// The configuration that `setup` wrote, for this user or else for the packaged service.
    pub(crate) fn configured() -> anyhow::Result<PathBuf> {
        let service = Path::new("/etc").join(SERVICE).join("node.toml");
        let own = Self::choose(None)?.config();
        for path in [&own, &service] {
            if path.try_exists().with_context(|| format!("run this as root, to read `{}`", path.display()))? {
                return Ok(path.clone());
            }
        }
        bail!("there is no `{}`: pass --config FILE", own.display())
    }

    /// The configuration file.
    pub(crate) fn config(&self) -> PathBuf {
        self.settings.join("node.toml")
    }

    /// This program, run by the user as whom the node runs. So the files that it makes have the right owner.
    pub(super) fn program(&self) -> anyhow::Result<Command> {
        let mut command = std::env::current_exe().and_then(quorate_programs::in_current_directory).context("looking for this program")?;
        if let Some(user) = &self.service {
            command.uid(user.uid).gid(user.gid).current_dir("/").env("HOME", &user.home);
            for variable in ["XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_CACHE_HOME"] {
                command.env_remove(variable);
            }
        }
        Ok(command)
    }

    /// Makes the folders that are missing.
    pub(super) fn make_folders(&self) -> anyhow::Result<()> {
        for (folder, mode, owner) in [(&self.settings, 0o755, None), (&self.data, 0o700, self.service.as_ref())] {
            make_folder(folder, mode, owner).with_context(|| format!("making `{}`", folder.display()))?;
        }
        Ok(())
    }

    /// Writes a file that the node reads. An existing one stays as it is.
    pub(super) fn write_missing(&self, path: &Path, content: &[u8], owner: Owner) -> anyhow::Result<()> {
        if path.exists() {
            return Ok(());
        }
        let owner = self.service.as_ref().filter(|_| owner == Owner::Node);
        write_new(path, content, 0o644, owner).with_context(|| format!("writing `{}`", path.display()))
    }

    /// Writes a file that only the node may read. It replaces one from an earlier attempt.
    pub(super) fn write_secret(&self, path: &Path, content: &[u8]) -> anyhow::Result<()> {
        let written = quorate_durable::found(fs::remove_file(path)).and_then(|_| write_new(path, content, 0o600, self.service.as_ref()));
        written.with_context(|| format!("writing `{}`", path.display()))
    }

    /// The root key of this name. Makes it if it is missing.
    pub(super) fn root_key(&self, name: &str) -> anyhow::Result<RootKey> {
        let path = self.key_file(name);
        if path.exists() {
            return Ok(RootKey { key: key::load(&path).context("loading the operator's root key")?, path, is_new: false });
        }
        make_folder(&self.keys, 0o700, self.person.as_ref()).with_context(|| format!("making `{}`", self.keys.display()))?;
        let key = key::generate(&path).context("making the operator's root key")?;
        if let Some(person) = &self.person {
            chown(&path, Some(person.uid), Some(person.gid)).with_context(|| format!("giving away `{}`", path.display()))?;
        }
        Ok(RootKey { key, path, is_new: true })
    }

    /// The place of an operator's root key.
    pub(super) fn key_file(&self, name: &str) -> PathBuf {
        self.keys.join(format!("{name}.key"))
    }

    /// The names of all root keys.
    pub(super) fn names(&self) -> Vec<String> {
        let files = fs::read_dir(&self.keys).into_iter().flatten().filter_map(|entry| Some(entry.ok()?.path()));
        let keys = files.filter(|path| path.extension().is_some_and(|extension| extension == "key"));
        keys.filter_map(|path| Some(path.file_stem()?.to_str()?.to_owned())).collect()
    }

    /// The root key of an operator, if it stands where `setup` puts it: in the person's folder, or beside this configuration.
    /// Returns an error if it is not found, but another key there cannot be read.
    pub(crate) fn root_key_of(operator: OperatorId, config: &Path) -> anyhow::Result<Option<SecretKey>> {
        let config = std::path::absolute(config).context("reading --config")?;
        let places = [Self::choose(None), Self::choose(config.parent())];
        let files = places.into_iter().flatten().flat_map(|at| at.names().into_iter().map(move |name| at.key_file(&name)));
        let mut unreadable = None;
        for file in files {
            match key::load(&file) {
                Ok(key) if key.operator_id() == operator => return Ok(Some(key)),
                Ok(_) => {}
                Err(error) => unreadable = Some(error),
            }
        }
        unreadable.map_or(Ok(None), |error| Err(error).context("looking for the root key"))
    }
}

/// An operator's root key, and its file.
pub(super) struct RootKey {
    pub(super) key: SecretKey,
    pub(super) path: PathBuf,
    /// Whether it was made just now, so that nobody knows it yet.
    pub(super) is_new: bool,
}

/// Who owns a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    /// The user who runs the command.
    Caller,
    /// The user as whom the node runs.
    Node,
}

fn make_folder(folder: &Path, mode: u32, owner: Option<&Account>) -> io::Result<()> {
    if folder.is_dir() {
        return Ok(());
    }
    fs::create_dir_all(folder)?;
    fs::set_permissions(folder, Permissions::from_mode(mode))?;
    owner.map_or(Ok(()), |owner| chown(folder, Some(owner.uid), Some(owner.gid)))
}

fn write_new(path: &Path, content: &[u8], mode: u32, owner: Option<&Account>) -> io::Result<()> {
    let draft = Draft::new(parent(path), Access::Mode(mode))?.write(content)?;
    if let Some(owner) = owner {
        chown(draft.path(), Some(owner.uid), Some(owner.gid))?;
    }
    draft.create(path, Flush::ContentAndName)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_user_is_read_from_a_line_of_passwd() {
        let account = Account::parse("quorate-node:x:998:997:Quorate node:/var/lib/quorate-node:/usr/sbin/nologin\n").unwrap();
        assert_eq!(account, Account { uid: 998, gid: 997, home: "/var/lib/quorate-node".into() });
        assert_eq!(Account::parse(""), None);
    }

    #[test]
    fn an_operator_has_one_root_key_however_often_it_is_asked_for() {
        let dir = tempfile::tempdir().unwrap();
        let places = Places::choose(Some(dir.path())).unwrap();
        let made = places.root_key("alpha.org").unwrap();
        let again = places.root_key("alpha.org").unwrap();
        assert_eq!((made.is_new, again.is_new, again.key.seed()), (true, false, made.key.seed()));
        assert_eq!((places.names(), made.path.file_name().unwrap().to_str()), (vec!["alpha.org".to_owned()], Some("alpha.org.key")));
        assert!(Places::root_key_of(made.key.operator_id(), &places.config()).unwrap().is_some());
        let permissions = [&places.keys, &made.path].map(|path| fs::metadata(path).unwrap().permissions().mode() & 0o777);
        assert_eq!(permissions, [0o700, 0o600]);
    }

    #[test]
    fn an_existing_file_is_never_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.toml");
        write_new(&path, b"first", 0o644, None).unwrap();
        assert!(write_new(&path, b"second", 0o644, None).is_err());
        assert_eq!(fs::read(&path).unwrap(), b"first");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "nothing is left beside it");
    }
}
