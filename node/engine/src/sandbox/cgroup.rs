//! Control groups (version 1 or 2) that limit memory and the number of processes, where this process may make them.
//!
//! In version 1, groups are made below our own. In version 2, a group with processes of its own cannot delegate
//! controllers to children. So our own group is tried first, and then its parent, which a delegated systemd unit owns.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::Limits;
use super::init::OWN_TASKS;

const ROOT: &str = "/sys/fs/cgroup";
/// Groups are named `quorate-<process>-<number>`, so that a later node can find and remove those of a killed one.
const PREFIX: &str = "quorate-";

/// Processes of a killed run leave their groups within milliseconds. After 3 seconds (300 × 10 ms) we give up.
const REMOVAL_TRIES: u32 = 300;
const REMOVAL_PAUSE: Duration = Duration::from_millis(10);

static NUMBER: AtomicU64 = AtomicU64::new(0);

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
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let name = format!("{PREFIX}{}-{number}", std::process::id());
        let mut run = Run { memory: None, pids: None };
        if let Some(parent) = &self.memory {
            let dir = parent.dir.join(&name);
            if parent.limit_memory(&dir, limits.memory_bytes).is_ok() {
                run.memory = Some(Group { dir, version: parent.version });
            } else {
                let _ = fs::remove_dir(&dir);
            }
        }
        if let Some(parent) = &self.pids {
            let dir = parent.dir.join(&name);
            let max = (limits.process_count_max + OWN_TASKS).to_string();
            if make(&dir).and_then(|()| fs::write(dir.join("pids.max"), max)).is_ok() {
                run.pids = Some(Group { dir, version: parent.version });
            // In version 2 both limits share one folder, which must stay if the memory limit works.
            } else if run.memory.as_ref().is_none_or(|memory| memory.dir != dir) {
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
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let probe = self.dir.join(format!("{PREFIX}{}-{number}", std::process::id()));
        let works = fs::create_dir(&probe).is_ok()
            && fs::OpenOptions::new().write(true).open(probe.join(file)).is_ok()
            && fs::OpenOptions::new().write(true).open(probe.join("cgroup.procs")).is_ok()
            && fs::OpenOptions::new().write(true).open(self.dir.join("cgroup.procs")).is_ok();
        let _ = fs::remove_dir(&probe);
        works
    }

    fn limit_memory(&self, dir: &Path, bytes: u64) -> io::Result<()> {
        make(dir)?;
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
}

impl Group {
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
        let left = self.groups().filter(|group| fs::remove_dir(&group.dir).is_err() && group.dir.exists());
        left.count() == 0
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
        let left = Self { memory: self.memory.take(), pids: self.pids.take() };
        let sweeper = move || {
            // Without this, the end of the thread would call `drop` again and start another thread.
            let left = std::mem::ManuallyDrop::new(left);
            for _ in 0..REMOVAL_TRIES {
                std::thread::sleep(REMOVAL_PAUSE);
                if left.remove() {
                    return;
                }
            }
        };
        // If no thread can be started, the next `detect` removes the folder.
        let _ = std::thread::Builder::new().name("sandbox-sweeper".into()).spawn(sweeper);
    }
}

/// Makes a group. It may exist already: in version 2 both controllers share one folder.
fn make(dir: &Path) -> io::Result<()> {
    match fs::create_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        outcome => outcome,
    }
}

fn sweep(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let process = name.to_str().and_then(|name| name.strip_prefix(PREFIX)?.split_once('-')).map(|(id, _)| id);
        if process.is_some_and(|id| !Path::new("/proc").join(id).exists()) {
            let _ = fs::remove_dir(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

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
            let run = Run { memory: Some(Group { dir: dir.path().to_owned(), version }), pids: None };
            assert_eq!(run.was_starved(1000), expected, "{version:?} {events} {peak}");
        }
    }
}
