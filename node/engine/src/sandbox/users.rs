//! Gives the build of an image a user namespace with many users, because its steps create accounts and give files to them.
//!
//! Root inside is the build user. The others are subordinate ids, which own nothing on the host.

use std::io::{self, Write as _};
use std::process::{Command, Stdio};

use rustix::process::{getegid, geteuid};
use serde::{Deserialize, Serialize};

use super::BuildUser;

/// The number of users besides root.
const COUNT: u32 = 65_535;
/// Where they begin if the node runs as root, which has no subordinate ids by default. systemd leaves this range unused.
const OF_ROOT: u32 = 0x7000_0000;

/// Runs its arguments in a further user namespace with the same users. Mounts that come from the one above are locked in it.
pub(super) const NEST: &str = r#"set -e; mkfifo /dev/shm/in /dev/shm/go
unshare --user --mount --keep-caps /bin/sh -c 'echo >/dev/shm/in; read -r go </dev/shm/go; exec "$@"' sh "$@" &
read -r go </dev/shm/in
for map in uid_map gid_map; do printf '0 0 1\n1 1 65535\n' >/proc/$!/$map; done
echo >/dev/shm/go; wait $!"#;

/// Maps the users of process `$1`, once it has left the host's namespace. Only root can do that without the two helpers.
const MAP: &str = r#"set -e; read -r go; if [ "$(id -u)" = 0 ]; then
printf '0 %s 1\n1 %s %s\n' "$2" "$3" "$6" >/proc/$1/uid_map; printf '0 %s 1\n1 %s %s\n' "$4" "$5" "$6" >/proc/$1/gid_map
else newuidmap "$1" 0 "$2" 1 1 "$3" "$6"; newgidmap "$1" 0 "$4" 1 1 "$5" "$6"; fi"#;

/// For users and for groups: the host's id of root inside, and the first one of the others.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Users([u32; 4]);

impl Users {
    pub(super) fn of_this_machine(build_user: Option<BuildUser>) -> io::Result<Self> {
        if let Some(BuildUser { uid, gid }) = build_user {
            return Ok(Self([uid, OF_ROOT, gid, OF_ROOT]));
        }
        let (uid, read) = (geteuid().as_raw(), |path: &str| std::fs::read_to_string(path).unwrap_or_default());
        let first = |path: &str| {
            let hint = || {
                io::Error::other(format!(
                    "{path} has no 65536 ids for this user: add them with `usermod --add-subuids` and `--add-subgids`"
                ))
            };
            subordinate(&read(path), &read("/etc/passwd"), uid).ok_or_else(hint)
        };
        Ok(Self([uid, first("/etc/subuid")?, getegid().as_raw(), first("/etc/subgid")?]))
    }

    /// Moves this process into a new namespace with these users.
    pub(super) fn enter(&self) -> io::Result<()> {
        let numbers = [std::process::id()].into_iter().chain(self.0).chain([COUNT]).map(|number| number.to_string());
        let mut helper = Command::new("/bin/sh").args(["-c", MAP, "sh"]).args(numbers).stdin(Stdio::piped()).spawn()?;
        nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWUSER)?;
        helper.stdin.take().map_or(Ok(()), |mut input| input.write_all(b"\n"))?;
        if helper.wait()?.success() { Ok(()) } else { Err(io::Error::other("cannot map the users of an image's build: install `uidmap`")) }
    }
}

/// The first id of a range of the user that is large enough.
fn subordinate(ranges: &str, accounts: &str, uid: u32) -> Option<u32> {
    let uid = uid.to_string();
    let name = accounts.lines().find(|line| line.split(':').nth(2) == Some(&uid)).and_then(|line| line.split(':').next());
    ranges.lines().find_map(|line| match line.trim().split(':').collect::<Vec<_>>()[..] {
        [owner, first, count] if (owner == uid || Some(owner) == name) && count.parse::<u32>().ok()? >= COUNT => first.parse().ok(),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_large_range_of_the_user_counts() {
        let (accounts, ranges) = ("node:x:998:998::/:/bin/sh\n", "other:100000:65536\nnode:200000:10\nnode:300000:65536\n7:400000:65536\n");
        assert_eq!([998, 7, 8].map(|uid| subordinate(ranges, accounts, uid)), [Some(300_000), Some(400_000), None]);
    }
}
