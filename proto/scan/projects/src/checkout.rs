//! Reads the files of a git checkout as they were at one revision, with the machine's own `git`.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::path::{Component, Path, PathBuf};
use std::process::{Child, ChildStdout, Stdio};

use quorate_lockfile::FILE_BYTES_MAX;
use quorate_programs::MissingObjects;

use crate::git::{self, GitError, not_started, run};
use crate::search::has_known_name;

/// A checkout at one revision.
pub(crate) struct Checkout {
    /// Its top folder, without links.
    pub(crate) top: PathBuf,
    tree: String,
    /// The dependency files and the symbolic links, from the top folder.
    files: Vec<PathBuf>,
    submodules: BTreeMap<PathBuf, Submodule>,
    reader: RefCell<Reader>,
}

struct Submodule {
    commit: String,
    /// Opened when it is first needed.
    checkout: OnceCell<Result<Checkout, GitError>>,
}

/// A file at the revision.
pub(crate) struct Blob {
    /// Git's name of the content.
    pub(crate) id: String,
    /// `None` if it is too long to be read.
    pub(crate) bytes: Option<Vec<u8>>,
}

/// A running `git cat-file --batch`.
pub(crate) struct Reader {
    child: Child,
    answers: BufReader<ChildStdout>,
}

/// The top folder of the checkout whose revision counts for a folder. For a submodule that is the project around it, as in `git diff`,
/// unless the user is in the submodule.
pub(crate) fn top_of(folder: &Path) -> Result<PathBuf, GitError> {
    let ask = |folder: &Path, question: &str| {
        let answer = String::from_utf8_lossy(&run(folder, &["rev-parse", question], MissingObjects::Leave)?).into_owned();
        Ok(Path::new(answer.trim_end_matches('\n')).canonicalize().ok())
    };
    let here = Path::new(".").canonicalize().unwrap_or_default();
    let mut top = ask(folder, "--show-toplevel")?.ok_or_else(|| GitError::NoCheckout(folder.to_owned()))?;
    while !here.starts_with(&top)
        && let Some(around) = ask(&top, "--show-superproject-working-tree")?
    {
        top = around;
    }
    Ok(top)
}

impl Checkout {
    pub(crate) fn open(top: PathBuf, revision: &str) -> Result<Self, GitError> {
        let tree = tree_of(&top, revision)?;
        let (mut files, mut submodules) = (Vec::new(), BTreeMap::new());
        for line in String::from_utf8_lossy(&run(&top, &["ls-tree", "-r", "-z", &tree], MissingObjects::Download)?).split('\0') {
            let Some((about, name)) = line.split_once('\t') else { continue };
            let path = Path::new(name);
            if let Some(commit) = about.strip_prefix("160000 commit ") {
                submodules.insert(path.to_owned(), Submodule { commit: commit.to_owned(), checkout: OnceCell::new() });
            } else if about.starts_with("120000 ") || has_known_name(&top.join(path)) {
                files.push(path.to_owned());
            }
        }
        let reader = RefCell::new(Reader::start(&top, MissingObjects::Download)?);
        Ok(Self { top, tree, files, submodules, reader })
    }

    /// The dependency files and the symbolic links below a folder, also those of submodules. Paths are absolute.
    pub(crate) fn files_below(&self, folder: &Path) -> Vec<PathBuf> {
        let mut files: Vec<_> = self.files.iter().map(|file| self.top.join(file)).filter(|file| file.starts_with(folder)).collect();
        for (place, submodule) in &self.submodules {
            let top = self.top.join(place);
            if (top.starts_with(folder) || folder.starts_with(&top))
                && let Ok(checkout) = submodule.open(top)
            {
                files.extend(checkout.files_below(folder));
            }
        }
        files
    }

    pub(crate) fn all_files(&self) -> Result<Vec<PathBuf>, GitError> {
        let names = run(&self.top, &["ls-tree", "-r", "-z", "--name-only", &self.tree], MissingObjects::Download)?;
        Ok(String::from_utf8_lossy(&names).split_terminator('\0').map(|name| self.top.join(name)).collect())
    }

    /// Reads the file with this absolute path. Links are followed as they were at the revision.
    pub(crate) fn read(&self, path: &Path) -> io::Result<Blob> {
        let inner = path.strip_prefix(&self.top).ok().filter(|inner| inner.components().next() != Some(Component::ParentDir));
        let inner = inner.ok_or_else(|| io::Error::other("it is outside of the checkout"))?;
        if let Some((place, submodule)) = inner.ancestors().find_map(|folder| self.submodules.get_key_value(folder)) {
            return submodule.open(self.top.join(place))?.read(path);
        }
        let names: Vec<_> = inner.components().map(|name| name.as_os_str().as_encoded_bytes()).collect();
        self.reader.borrow_mut().read(&self.tree, &names.join(&b'/'))
    }

    /// The commit that the submodule with this absolute path had.
    pub(crate) fn submodule_commit(&self, path: &Path) -> Option<&str> {
        Some(&self.submodules.get(path.strip_prefix(&self.top).ok()?)?.commit)
    }

    /// Git's name for the content of a file in the working tree.
    pub(crate) fn id_of(&self, path: &Path) -> Option<String> {
        let id = run(&self.top, &["hash-object", "--no-filters", "--", dunce::simplified(path).to_str()?], MissingObjects::Leave).ok()?;
        Some(String::from_utf8_lossy(&id).trim().to_owned())
    }
}

impl Submodule {
    fn open(&self, top: PathBuf) -> io::Result<&Checkout> {
        if !top.join(".git").exists() {
            return Err(io::Error::other("its submodule is not checked out"));
        }
        self.checkout.get_or_init(|| Checkout::open(top, &self.commit)).as_ref().map_err(|error| io::Error::other(error.to_string()))
    }
}

impl Reader {
    pub(crate) fn start(top: &Path, missing: MissingObjects) -> Result<Self, GitError> {
        let command = git::command(top, &["cat-file", "--batch", "--follow-symlinks"], missing);
        let started = command.and_then(|mut git| git.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn());
        let mut child = started.map_err(|error| not_started(top, &error))?;
        let answers = BufReader::new(child.stdout.take().expect("the output is piped"));
        Ok(Self { child, answers })
    }

    /// Reads a file of a commit or tree. `name` is its path from the top of the checkout.
    pub(crate) fn read(&mut self, tree: &str, name: &[u8]) -> io::Result<Blob> {
        if name.contains(&b'\n') || name.contains(&b'\r') {
            return Err(io::Error::other("its name has a line break"));
        }
        let question = [tree.as_bytes(), b":", name, b"\n"].concat();
        let stopped = || io::Error::other("`git cat-file` has stopped: check the repository with `git fsck`");
        self.child.stdin.as_mut().ok_or_else(stopped)?.write_all(&question).map_err(|_| stopped())?;
        let mut head = Vec::new();
        self.answers.read_until(b'\n', &mut head)?;
        let head = String::from_utf8_lossy(&head);
        if head.ends_with(" missing\n") {
            return Err(io::ErrorKind::NotFound.into());
        }
        let words: Vec<_> = head.split_whitespace().collect();
        let size: usize = words.last().and_then(|size| size.parse().ok()).ok_or_else(stopped)?;
        // A line break follows the content.
        let bytes = if size > FILE_BYTES_MAX {
            io::copy(&mut (&mut self.answers).take(size as u64 + 1), &mut io::sink())?;
            None
        } else {
            let mut bytes = vec![0; size + 1];
            self.answers.read_exact(&mut bytes).map_err(|_| stopped())?;
            bytes.pop();
            Some(bytes)
        };
        match words.as_slice() {
            [id, "blob", _] => Ok(Blob { id: (*id).to_owned(), bytes }),
            ["dangling" | "notdir", _] => Err(io::ErrorKind::NotFound.into()),
            ["symlink", _] => Err(io::Error::other("it leads out of the checkout")),
            _ => Err(io::Error::other("it is not a regular file")),
        }
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        // Git ends when its input does. `wait` closes that first.
        let _ = self.child.wait();
    }
}

/// Git's name for the tree of a revision.
fn tree_of(top: &Path, revision: &str) -> Result<String, GitError> {
    let verified =
        run(top, &["rev-parse", "--verify", "--quiet", &format!("{revision}^{{tree}}")], MissingObjects::Download).unwrap_or_default();
    let tree = String::from_utf8_lossy(&verified).trim().to_owned();
    if !tree.is_empty() && tree.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Ok(tree);
    }
    let is_shallow = run(top, &["rev-parse", "--is-shallow-repository"], MissingObjects::Leave)?.starts_with(b"true");
    let top = dunce::simplified(top).to_owned();
    let revision = revision.to_owned();
    Err(if is_shallow { GitError::Shallow { top, revision } } else { GitError::Unknown { top, revision } })
}
