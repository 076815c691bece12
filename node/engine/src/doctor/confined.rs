//! Finds out which steps of the sandbox a container forbids, and the options of the container that allow them.
//!
//! Bubblewrap ends at the first step that fails, so each one is tried alone. A systemd unit can forbid the same steps.

use std::fs;
use std::path::Path;

/// A step of the sandbox that can be forbidden.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Root prepares the sandbox in a mount namespace. An ordinary user does not need one.
    Prepare,
    /// A user namespace, in which the next steps happen.
    Namespace,
    /// Mounts in it, which `AppArmor` forbids to most containers.
    Mount,
    /// A new `/proc`, which the kernel refuses if anything covers a part of the present one.
    Proc,
    /// A host name for the sandbox.
    Name,
}

/// The program that made this container, which decides how options are spelt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Engine {
    Docker,
    Podman,
    Kubernetes,
}

/// Tries the steps, and returns those that are forbidden.
pub(super) fn forbidden(bwrap: &Path) -> Vec<Step> {
    let unshare = |namespace| works(Path::new("unshare"), &[namespace, "true"]);
    let sandbox = |options: &[&str]| works(bwrap, &[options, &["--unshare-user", "--ro-bind", "/", "/", "true"]].concat());
    if !works(bwrap, &["--version"]) {
        // The program itself is missing or broken.
        return Vec::new();
    }
    if rustix::process::geteuid().is_root() && !unshare("--mount") {
        return vec![Step::Prepare];
    }
    let first = match (unshare("--user"), sandbox(&[])) {
        (false, _) => Step::Namespace,
        (true, false) => Step::Mount,
        (true, true) => {
            let trials = [(Step::Proc, ["--unshare-pid", "--proc", "/proc"]), (Step::Name, ["--unshare-uts", "--hostname", "build"])];
            return trials.into_iter().filter(|(_, options)| !sandbox(options)).map(|(step, _)| step).collect();
        }
    };
    // The next steps cannot be tried now. But what will stop them can be seen.
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let mount = (first == Step::Namespace && is_confined(&read("/proc/self/attr/current"))).then_some(Step::Mount);
    let proc = covers_proc(&read("/proc/self/mountinfo")).then_some(Step::Proc);
    [Some(first), mount, proc].into_iter().flatten().collect()
}

fn works(program: &Path, args: &[&str]) -> bool {
    let output = quorate_programs::command(program).and_then(|mut command| command.args(args).output());
    output.is_ok_and(|output| output.status.success())
}

/// Whether `AppArmor` restricts a process. Takes the profile as the kernel names it, such as `docker-default (enforce)`.
fn is_confined(profile: &str) -> bool {
    profile.trim_end().ends_with("(enforce)")
}

/// Whether something is mounted below `/proc`.
fn covers_proc(mounts: &str) -> bool {
    mounts.lines().filter_map(|line| line.split(' ').nth(4)).any(|point| point.starts_with("/proc/"))
}

impl Step {
    pub(super) const fn problem(self) -> &'static str {
        match self {
            Self::Prepare => "root may not mount anything here",
            Self::Namespace => "user namespaces are forbidden",
            Self::Mount => "the sandbox may not mount anything",
            Self::Proc => "something covers parts of /proc, so the sandbox cannot have its own",
            Self::Name => "the sandbox may not have a host name",
        }
    }

    const fn option(self, engine: Engine) -> &'static str {
        match (self, engine) {
            (Self::Prepare, Engine::Kubernetes) => "runAsUser: 1000",
            (Self::Prepare, _) => "--user 1000",
            (Self::Mount, Engine::Kubernetes) => "appArmorProfile: {type: Unconfined}",
            (Self::Mount, _) => "--security-opt apparmor=unconfined",
            (Self::Namespace | Self::Name, Engine::Kubernetes) => "seccompProfile: {type: Localhost, localhostProfile: quorate.json}",
            (Self::Namespace | Self::Name, _) => "--security-opt seccomp=quorate.json",
            (Self::Proc, Engine::Docker) => "--security-opt systempaths=unconfined",
            (Self::Proc, Engine::Podman) => "--security-opt unmask=ALL",
            (Self::Proc, Engine::Kubernetes) => "procMount: Unmasked",
        }
    }
}

impl Engine {
    /// The engine of this container, by the marks that each leaves. `None` outside of containers.
    pub(super) fn of_this_process() -> Option<Self> {
        if std::env::var_os("KUBERNETES_SERVICE_HOST").is_some() {
            return Some(Self::Kubernetes);
        }
        let marks = [("/run/.containerenv", Self::Podman), ("/.dockerenv", Self::Docker)];
        marks.into_iter().find(|(mark, _)| Path::new(mark).exists()).map(|(_, engine)| engine)
    }

    /// How to start this container so that the steps are allowed.
    pub(super) fn remedy(self, forbidden: &[Step]) -> String {
        self.command(forbidden.iter().map(|step| step.option(self)).collect())
    }

    /// The same on a host where an unconfined container may not use namespaces. Quorate's profile allows them, and mounts.
    pub(super) fn remedy_with_profile(self, forbidden: &[Step]) -> String {
        let profile = match self {
            Self::Docker | Self::Podman => "--security-opt apparmor=quorate",
            Self::Kubernetes => "appArmorProfile: {type: Localhost, localhostProfile: quorate}",
        };
        let others = forbidden.iter().filter(|step| **step != Step::Mount).map(|step| step.option(self));
        self.command(others.chain([profile]).collect())
    }

    fn command(self, mut options: Vec<&str>) -> String {
        options.sort_unstable();
        options.dedup();
        match self {
            Self::Docker => format!("docker run {} …", options.join(" ")),
            Self::Podman => format!("podman run {} …", options.join(" ")),
            Self::Kubernetes => format!("kubectl edit …  # securityContext: {{{}}}", options.join(", ")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_engine_is_told_every_missing_option_once() {
        let all = [Step::Namespace, Step::Mount, Step::Proc, Step::Name];
        let docker =
            "docker run --security-opt apparmor=unconfined --security-opt seccomp=quorate.json --security-opt systempaths=unconfined …";
        assert_eq!(Engine::Docker.remedy(&all), docker);
        assert_eq!(Engine::Podman.remedy(&[Step::Proc]), "podman run --security-opt unmask=ALL …");
        assert_eq!(Engine::Podman.remedy(&[Step::Prepare]), "podman run --user 1000 …");
        assert_eq!(Engine::Kubernetes.remedy(&[Step::Proc]), "kubectl edit …  # securityContext: {procMount: Unmasked}");
    }

    #[test]
    fn a_profile_of_apparmor_confines_only_if_it_is_enforced() {
        let confined = ["docker-default (enforce)\n", "unconfined\n", "bwrap (complain)\n", ""].map(is_confined);
        assert_eq!(confined, [true, false, false, false]);
    }

    #[test]
    fn a_mount_below_proc_covers_it_and_proc_itself_does_not() {
        let own = "22 20 0:5 / /proc rw,nosuid - proc proc rw\n";
        assert!(!covers_proc(own));
        assert!(covers_proc(&format!("{own}30 22 0:6 /null /proc/kcore rw,nosuid - tmpfs tmpfs rw\n")));
    }
}
