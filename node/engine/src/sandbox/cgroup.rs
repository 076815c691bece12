//! Control groups (version 1 or 2) that limit memory and the number of processes, where this process may make them.
//!
//! In version 1, groups are made below our own. In version 2, a group with processes of its own cannot delegate
//! controllers to children. So our own group is tried first, and then its parent, which a delegated systemd unit owns.
//!
//! Several nodes may share a parent group, also from containers that cannot see each other's processes. So a node holds a lock on each
//! of its groups, and only groups without a lock count as left behind.

use std::fs::{self, File, TryLockError};
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::Limits;
use super::init::OWN_TASKS;

const ROOT: &str = "/sys/fs/cgroup";
/// Begins the name of every group. Earlier releases take no locks, and remove the groups that begin with `quorate-`.
const PREFIX: &str = "quorate.";

/// A starting node may remove a new group before its lock is taken. It is then made again, after [`REMOVAL_PAUSE`].
const MAKING_TRIES: u32 = 10;

/// Processes of a killed run leave their groups within milliseconds. After 3 seconds (300 × 10 ms) we give up.
const REMOVAL_TRIES: u32 = 300;
const REMOVAL_PAUSE: Duration = Duration::from_millis(10);

/// The groups below which this process can make new ones, one for each controller.
#[derive(Clone, Debug, Default)]
pub(super) struct Cgroups {
    memory: Option<Parent>,
    pids: Option<Parent>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Parent {
    dir: PathBuf,
    version: Version,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Version {
    One,
    Two,
}

impl Cgroups {
    /// Finds usable parent groups by making and removing a test group. Also removes groups that dead nodes left behind.
    pub(super) fn detect() -> Self {
        let own = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let found = Self { memory: Parent::find(&own, "memory"), pids: Parent::find(&own, "pids") };
        for parent in [&found.memory, &found.pids].into_iter().flatten() {
            sweep(&parent.dir);
        }
        found
    }

    /// Makes the groups of one run. Skips a group that cannot be made; `limits_in_force` of the run then omits it.
    pub(super) fn create(&self, limits: &Limits) -> Run {
        let name = new_name();
        let mut run = Run { memory: None, pids: None };
        if let Some(parent) = &self.memory {
            let dir = parent.dir.join(&name);
            run.memory = parent.group(&dir, || parent.limit_memory(&dir, limits.memory_bytes)).ok();
            if run.memory.is_none() {
                let _ = fs::remove_dir(&dir);
            }
        }
        if let Some(parent) = &self.pids {
            let dir = parent.dir.join(&name);
            let max = (limits.process_count_max + OWN_TASKS).to_string();
            run.pids = parent.group(&dir, || fs::write(dir.join("pids.max"), max)).ok();
            // In version 2 both limits share one folder, which must stay if the memory limit works.
            if run.pids.is_none() && run.memory.as_ref().is_none_or(|memory| memory.dir != dir) {
                let _ = fs::remove_dir(&dir);
            }
        }
        run
    }
}

impl Parent {
    fn find(own: &str, controller: &str) -> Option<Self> {
        let mut lines = own.lines().filter_map(|line| {
            let mut fields = line.splitn(3, ':').skip(1);
            Some((fields.next()?, fields.next()?.trim_start_matches('/')))
        });
        let one = lines.clone().find(|(names, _)| names.split(',').any(|name| name == controller));
        if let Some((names, path)) = one {
            let mount = [controller, names].into_iter().map(|name| Path::new(ROOT).join(name)).find(|dir| dir.is_dir())?;
            return [mount.join(path), mount]
                .into_iter()
                .map(|dir| Self { dir, version: Version::One })
                .find(|parent| parent.works(controller));
        }
        let (_, path) = lines.find(|(names, _)| names.is_empty())?;
        let own = Path::new(ROOT).join(path);
        let above = own.parent().filter(|above| above.starts_with(ROOT)).map(Path::to_owned);
        [Some(own), above].into_iter().flatten().map(|dir| Self { dir, version: Version::Two }).find(|parent| parent.works(controller))
    }

    fn works(&self, controller: &str) -> bool {
        if self.version == Version::Two {
            // This fails if the controller is on already, or if the group has processes. The test group below decides.
            let _ = fs::write(self.dir.join("cgroup.subtree_control"), format!("+{controller}"));
        }
        let file = match (controller, self.version) {
            ("memory", Version::One) => "memory.limit_in_bytes",
            ("memory", Version::Two) => "memory.max",
            _ => "pids.max",
        };
        let probe = self.dir.join(new_name());
        let held = make(&probe);
        let works = held.is_ok()
            && fs::OpenOptions::new().write(true).open(probe.join(file)).is_ok()
            && fs::OpenOptions::new().write(true).open(probe.join("cgroup.procs")).is_ok()
            && fs::OpenOptions::new().write(true).open(self.dir.join("cgroup.procs")).is_ok();
        let _ = fs::remove_dir(&probe);
        works
    }

    /// Makes a group, and lets `limit` write its limit.
    fn group(&self, dir: &Path, limit: impl FnOnce() -> io::Result<()>) -> io::Result<Group> {
        let lock = make(dir)?;
        limit().map(|()| Group { dir: dir.to_owned(), version: self.version, _lock: lock })
    }

    fn limit_memory(&self, dir: &Path, bytes: u64) -> io::Result<()> {
        let bytes = bytes.to_string();
        match self.version {
            Version::One => {
                fs::write(dir.join("memory.limit_in_bytes"), &bytes)?;
                // The file is missing where swap is not accounted. Then only resident memory is limited.
                let _ = fs::write(dir.join("memory.memsw.limit_in_bytes"), &bytes);
            }
            Version::Two => {
                fs::write(dir.join("memory.max"), &bytes)?;
                // Otherwise a build could exceed its limit by swapping.
                let _ = fs::write(dir.join("memory.swap.max"), "0");
            }
        }
        Ok(())
    }
}

/// The groups of one run. Dropping it removes them.
#[derive(Debug)]
pub(super) struct Run {
    memory: Option<Group>,
    pids: Option<Group>,
}

#[derive(Debug)]
struct Group {
    dir: PathBuf,
    version: Version,
    _lock: File,
}

impl Group {
    /// Returns false while a process is still in the group.
    fn remove(&self) -> bool {
        fs::remove_dir(&self.dir).is_ok() || !self.dir.exists()
    }

    fn version_name(&self) -> &'static str {
        match self.version {
            Version::One => "cgroup-v1",
            Version::Two => "cgroup-v2",
        }
    }
}

impl Run {
    /// The `cgroup.procs` files into which the first stage writes itself.
    pub(super) fn procs(&self) -> Vec<PathBuf> {
        let mut files: Vec<_> = self.groups().map(|group| group.dir.join("cgroup.procs")).collect();
        files.dedup();
        files
    }

    /// The version of the group that limits memory, if there is one.
    pub(super) fn memory_force(&self) -> Option<&'static str> {
        self.memory.as_ref().map(Group::version_name)
    }

    /// The version of the group that limits the number of processes, if there is one.
    pub(super) fn pids_force(&self) -> Option<&'static str> {
        self.pids.as_ref().map(Group::version_name)
    }

    /// True after the kernel killed a process of the run because of the memory limit.
    pub(super) fn memory_was_exceeded(&self) -> bool {
        let Some(group) = &self.memory else { return false };
        let file = match group.version {
            Version::One => "memory.oom_control",
            Version::Two => "memory.events",
        };
        fs::read_to_string(group.dir.join(file))
            .unwrap_or_default()
            .lines()
            .filter_map(|line| line.strip_prefix("oom_kill "))
            .any(|count| count.trim() != "0")
    }

    /// True if the kernel killed a process of a run that was below its `limit`: the machine itself had no memory left.
    pub(super) fn was_starved(&self, limit: u64) -> bool {
        let Some(group) = self.memory.as_ref().filter(|_| self.memory_was_exceeded()) else { return false };
        let read = |file| fs::read_to_string(group.dir.join(file)).unwrap_or_default();
        match group.version {
            Version::One => {
                let peaks = ["memory.max_usage_in_bytes", "memory.memsw.max_usage_in_bytes"].map(|file| read(file).trim().parse::<u64>());
                // The request that exceeds the limit is not counted, so the peak can stay a little below it.
                peaks.into_iter().flatten().max().is_some_and(|peak| peak < limit - limit / 10)
            }
            Version::Two => read("memory.events").lines().any(|line| line == "oom 0"),
        }
    }

    /// Removes the groups. Returns false while a process is still in one of them.
    pub(super) fn remove(&self) -> bool {
        self.groups().filter(|group| !group.remove()).count() == 0
    }

    fn groups(&self) -> impl Iterator<Item = &Group> {
        self.memory.iter().chain(&self.pids)
    }
}

impl Drop for Run {
    /// Removes the groups, in the background if needed: a dropped run was killed just now, and its processes may
    /// still be leaving.
    fn drop(&mut self) {
        if self.remove() {
            return;
        }
        let mut left: Vec<_> = self.memory.take().into_iter().chain(self.pids.take()).collect();
        let sweeper = move || {
            for _ in 0..REMOVAL_TRIES {
                std::thread::sleep(REMOVAL_PAUSE);
                left.retain(|group| !group.remove());
                if left.is_empty() {
                    return;
                }
            }
        };
        // If no thread can be started, the next `detect` removes the folder.
        let _ = std::thread::Builder::new().name("sandbox-sweeper".into()).spawn(sweeper);
    }
}

/// A random name. Process ids repeat in other containers.
fn new_name() -> String {
    format!("{PREFIX}{:016x}", RandomState::new().hash_one(()))
}

/// Makes a group, and returns its lock. The group may exist already: in version 2 both controllers share one folder.
fn make(dir: &Path) -> io::Result<File> {
    for _ in 0..MAKING_TRIES {
        match fs::create_dir(dir) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
        // Where locks do not work at all, `sweep` removes nothing.
        let held = File::open(dir).ok().filter(|folder| !matches!(folder.try_lock_shared(), Err(TryLockError::WouldBlock)));
        if let Some(lock) = held.filter(|_| dir.exists()) {
            return Ok(lock);
        }
        std::thread::sleep(REMOVAL_PAUSE);
    }
    Err(io::Error::other("the group cannot be locked"))
}

/// Removes the groups of nodes that have ended.
fn sweep(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        if entry.file_name().to_str().is_some_and(|name| name.starts_with(PREFIX))
            && let Ok(folder) = File::open(entry.path())
            && folder.try_lock().is_ok()
        {
            let _ = fs::remove_dir(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_starting_node_removes_only_groups_that_no_node_holds() {
        let parent = tempfile::tempdir().unwrap();
        let groups = [new_name(), new_name(), "quorate-4194305-0".to_owned(), "other".to_owned()].map(|name| parent.path().join(name));
        let _held = [make(&groups[0]).unwrap(), make(&groups[0]).unwrap()];
        groups[1..].iter().for_each(|group| fs::create_dir(group).unwrap());
        sweep(parent.path());
        assert_eq!(groups.map(|group| group.exists()), [true, false, true, true]);
    }

    #[test]
    fn a_kill_below_the_limit_is_the_fault_of_the_machine() {
        for (version, events, peak, expected) in [
            (Version::One, "oom_kill 1", "300", true),
            (Version::One, "oom_kill 1", "999", false),
            (Version::One, "oom_kill 0", "300", false),
            (Version::Two, "oom 0\noom_kill 1", "", true),
            (Version::Two, "oom 1\noom_kill 1", "", false),
            (Version::Two, "oom 0\noom_kill 0", "", false),
        ] {
            let dir = tempfile::tempdir().unwrap();
            for (file, text) in [("memory.oom_control", events), ("memory.events", events), ("memory.max_usage_in_bytes", peak)] {
                fs::write(dir.path().join(file), text).unwrap();
            }
            let group = Parent { dir: PathBuf::new(), version }.group(dir.path(), || Ok(())).unwrap();
            let run = Run { memory: Some(group), pids: None };
            assert_eq!(run.was_starved(1000), expected, "{version:?} {events} {peak}");
        }
    }
}
