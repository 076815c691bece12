//! Finds out whether the kernel forbids user namespaces to ordinary users, and the command that allows them.

use std::fs;
use std::path::Path;

/// One of the three ways in which distributions forbid user namespaces. A container sees the settings of its host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ban {
    /// Since Ubuntu 24.04, a process needs a profile of `AppArmor` that allows them.
    AppArmor,
    NoNamespaces,
    OnlyRoot,
}

impl Ban {
    pub(super) fn of_this_machine() -> Option<Self> {
        let settings = [
            ("kernel/apparmor_restrict_unprivileged_userns", "1", Self::AppArmor),
            ("user/max_user_namespaces", "0", Self::NoNamespaces),
            ("kernel/unprivileged_userns_clone", "0", Self::OnlyRoot),
        ];
        let is = |name: &str, value: &str| fs::read_to_string(Path::new("/proc/sys").join(name)).is_ok_and(|text| text.trim() == value);
        settings.into_iter().find(|(name, value, _)| is(name, value)).map(|(.., ban)| ban)
    }

    /// The command with which root lifts it for a node on this machine.
    pub(super) const fn remedy(self) -> &'static str {
        match self {
            Self::AppArmor => {
                "sh -c 'apt-get install --yes apparmor-profiles && \
                 ln -sf /usr/share/apparmor/extra-profiles/bwrap-userns-restrict /etc/apparmor.d/ && \
                 apparmor_parser -r /etc/apparmor.d/bwrap-userns-restrict'"
            }
            Self::NoNamespaces => "sysctl -w user.max_user_namespaces=15000",
            Self::OnlyRoot => "sysctl -w kernel.unprivileged_userns_clone=1",
        }
    }

    /// The same for a node in a container, with the place to run it.
    pub(super) fn remedy_for_containers(self) -> String {
        let (command, more) = match self {
            Self::AppArmor => (
                "sh -c 'cp quorate.apparmor /etc/apparmor.d/quorate && apparmor_parser -r /etc/apparmor.d/quorate'",
                "; the image has the file in /usr/share/quorate-node",
            ),
            Self::NoNamespaces | Self::OnlyRoot => (self.remedy(), ""),
        };
        format!("sudo {command}  # on the host, not in this container{more}")
    }
}
