//! The files of an image as a container sees them: its layers, merged in memory with their whiteouts.

use std::collections::{BTreeMap, HashSet};
use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::layer::{Budget, Content, Entry, Kind, Limits, Node, scan};
use crate::{Image, ImageError, Layer, blocking};

/// Begins the name of an entry that removes a file of the lower layers.
const WHITEOUT: &str = ".wh.";
/// What follows [`WHITEOUT`] in the entry that removes all files of the lower layers from its folder.
const OPAQUE: &str = ".wh..opq";
/// Most links in one path, as in Linux.
const LINKS_MAX: usize = 40;
/// Most layers that are read at the same time.
const THREADS_MAX: usize = 4;

/// All nodes of an image, by their paths without the first `/`. No path has a link among its folders.
#[derive(Clone, Debug, Default)]
pub struct Tree(BTreeMap<String, Node>);

impl Tree {
    /// Reads and checks all layers.
    pub async fn of(image: &Image, limits: Limits) -> Result<Self, ImageError> {
        let layers = image.layers.clone();
        blocking(move || {
            let (budget, mut tree) = (Budget::new(limits), Self::default());
            for entries in scan_all(&layers, &budget)? {
                tree.apply(entries, &budget)?;
            }
            Ok(tree)
        })
        .await
    }

    /// All nodes, sorted by path.
    pub fn nodes(&self) -> impl Iterator<Item = (&str, &Node)> {
        self.0.iter().map(|(path, node)| (path.as_str(), node))
    }

    /// The nodes below a folder.
    pub fn below(&self, folder: &str) -> impl Iterator<Item = (&str, &Node)> + use<'_> {
        let prefix = if folder.is_empty() { String::new() } else { format!("{folder}/") };
        self.0.range(prefix.clone()..).take_while(move |(path, _)| path.starts_with(&prefix)).map(|(path, node)| (path.as_str(), node))
    }

    /// The node at a path, with its real path. Links among the folders are followed.
    pub fn get(&self, path: &str) -> Option<(&str, &Node)> {
        let found = self.0.get_key_value(path).or_else(|| self.0.get_key_value(&self.place(path, false)?));
        found.map(|(path, node)| (path.as_str(), node))
    }

    /// The file to which a path leads, with its real path.
    pub fn file(&self, path: &str) -> Option<(&str, &Content)> {
        let (path, node) = self.0.get_key_value(&self.place(path, true)?)?;
        Some((path, node.content()?))
    }

    pub(crate) fn text(&self, path: &str) -> Option<&str> {
        self.file(path)?.1.text.as_deref()
    }

    /// Resolves links as within a container, where nothing is above the root. `None` for a circle of links.
    fn place(&self, path: &str, follows_last: bool) -> Option<String> {
        let (mut place, mut open, mut links) = (String::new(), path.rsplit('/').collect::<Vec<_>>(), 0);
        while let Some(part) = open.pop() {
            let before = place.len();
            match part {
                "" | "." => continue,
                ".." => place.truncate(place.rfind('/').unwrap_or(0)),
                part => place.extend([if before == 0 { "" } else { "/" }, part]),
            }
            if let Some(Node { kind: Kind::Link(target), .. }) = self.0.get(&place).filter(|_| follows_last || !open.is_empty()) {
                links = Some(links + 1).filter(|links| *links <= LINKS_MAX)?;
                place.truncate(if target.starts_with('/') { 0 } else { before });
                open.extend(target.rsplit('/'));
            }
        }
        Some(place)
    }

    fn apply(&mut self, entries: Vec<Entry>, budget: &Budget) -> Result<(), ImageError> {
        // A layer's whiteouts leave its own entries alone.
        let mut written = HashSet::new();
        for Entry { path: name, mut node, original } in entries.into_iter().filter(|entry| !entry.path.is_empty()) {
            let refused = |reason| ImageError::Refused { entry: name.clone(), reason };
            let path = self.place(&name, false).ok_or_else(|| refused("its path has a circle of links"))?;
            let (folder, file) = path.rsplit_once('/').unwrap_or(("", &path));
            match file.strip_prefix(WHITEOUT) {
                Some(OPAQUE) => self.remove(folder, false, &written),
                Some("" | "." | "..") => return Err(refused("it is a whiteout that names no file")),
                Some(hidden) => self.remove(&format!("{}{hidden}", &path[..path.len() - file.len()]), true, &written),
                None => {
                    if let Some(original) = original {
                        let found = self.get(&original).map(|(_, node)| node.kind.clone()).filter(|kind| *kind != Kind::Folder);
                        node.kind = found.ok_or_else(|| refused("it is a hard link to a file that does not come before it"))?;
                        let own = self.get(&original).map_or(&node, |(_, own)| own).clone();
                        // Runtimes apply the link's mode to both names.
                        node = Node { mode: node.mode | own.mode, capabilities: node.capabilities.or(own.capabilities), ..node };
                    }
                    self.write(&path, node, &mut written, budget)?;
                }
            }
        }
        Ok(())
    }

    fn write(&mut self, path: &str, node: Node, written: &mut HashSet<String>, budget: &Budget) -> Result<(), ImageError> {
        for (end, _) in path.rmatch_indices('/') {
            let is_folder = self.0.get(&path[..end]).is_some_and(|node| node.kind == Kind::Folder);
            if !written.insert(path[..end].to_owned()) && is_folder {
                break;
            }
            if !is_folder {
                budget.hold(end + size_of::<Node>())?;
                self.0.insert(path[..end].to_owned(), Node::FOLDER);
            }
        }
        let is_folder = node.kind == Kind::Folder;
        if self.0.insert(path.to_owned(), node).is_some_and(|former| former.kind == Kind::Folder) && !is_folder {
            self.remove(path, false, &HashSet::new());
        }
        written.insert(path.to_owned());
        Ok(())
    }

    fn remove(&mut self, path: &str, itself: bool, kept: &HashSet<String>) {
        let paths = self.below(path).map(|(path, _)| path).chain(itself.then_some(path));
        for gone in paths.filter(|path| !kept.contains(*path)).map(str::to_owned).collect::<Vec<_>>() {
            self.0.remove(&gone);
        }
    }
}

fn scan_all(layers: &[Layer], budget: &Budget) -> Result<Vec<Vec<Entry>>, ImageError> {
    let next = AtomicUsize::new(0);
    let work = || {
        let mut done = Vec::new();
        while let place = next.fetch_add(1, Ordering::Relaxed)
            && let Some(layer) = layers.get(place)
        {
            done.push((place, scan_one(layer, budget).inspect_err(|_| next.store(layers.len(), Ordering::Relaxed))?));
        }
        Ok::<_, ImageError>(done)
    };
    let threads = std::thread::available_parallelism().map_or(1, NonZeroUsize::get).min(THREADS_MAX);
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
        let done: Result<Vec<_>, _> = workers.into_iter().map(|worker| worker.join().expect("readers do not panic")).collect();
        Ok(done?.into_iter().flatten().collect::<BTreeMap<_, _>>().into_values().collect())
    })
}

/// Runtimes identify a layer by its unpacked bytes, so that digest is the one to check.
fn scan_one(layer: &Layer, budget: &Budget) -> Result<Vec<Entry>, ImageError> {
    let expected = layer
        .diff_id
        .ok_or_else(|| ImageError::Malformed("it is no container image: its configuration lacks the digest of a layer".to_owned()))?;
    match scan(layer.open()?, budget) {
        Ok((entries, got)) if got == expected => Ok(entries),
        Ok((_, got)) => Err(ImageError::Damaged { expected, got }),
        // The reader's message may quote the layer's bytes.
        Err(ImageError::Io(error)) if error.raw_os_error().is_none() => {
            layer.check().and(Err(ImageError::Malformed(format!("layer {expected} is cut off, or is no tar archive"))))
        }
        Err(error) => Err(error),
    }
}
