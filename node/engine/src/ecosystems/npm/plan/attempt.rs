//! The choices that distinguish the recipes for one npm package. Pure. SPEC build-types: npm.

use std::fmt;

/// One way to make the package.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attempt {
    pub(crate) steps: Steps,
    pub(crate) effort: Effort,
    pub(crate) installer: Installer,
    pub(crate) view: View,
    /// The place of its node and npm in the list of likely ones.
    pub(crate) rank: usize,
}

/// Where the commands come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Steps {
    /// There are none, because `git archive` packs the commit.
    GitArchive,
    Workflow,
    /// The scripts of the manifests.
    Scripts,
    /// A written recipe, which the planner does not see.
    Written,
}

/// How much of the project's own work an attempt does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effort {
    /// It goes without the programs that only check, and without the requirements that the scripts are unlikely to need.
    Least,
    /// It skips only the scripts whose names say that they check.
    Usual,
    /// It runs those too, and builds the whole workspace first.
    Full,
}

/// Which package manager installs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Installer {
    /// The project's own.
    Own,
    /// The same, but pnpm installs only the packages of the workspace that this one needs.
    OwnForPackage,
    /// npm, in place of the project's own.
    Npm,
}

/// The versions that the registry offers during the installation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum View {
    /// Versions from before the publication of the artifact.
    AsOfPublication,
    /// The same versions, but the lock file does not choose among them. It helps if the lock file does not fit the manifests.
    Unlocked,
    /// All versions of today. Some registries report wrong publication times, which hide versions that the build needs.
    Today,
    /// All versions of today, because somebody ordered that. A lock file still chooses among them.
    Ordered,
    /// All versions of today, but only the packages that the scripts call. Other requirements may need the very artifact that is hidden.
    TodayNeeded,
}

impl Attempt {
    /// The scripts of the manifests, with the publisher's tools and requirements.
    pub(crate) const SCRIPTS: Self =
        Self { steps: Steps::Scripts, effort: Effort::Usual, installer: Installer::Own, view: View::AsOfPublication, rank: 0 };
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let steps = match self.steps {
            Steps::GitArchive => return f.write_str("packer=git-archive"),
            Steps::Workflow => " steps=workflow",
            Steps::Scripts | Steps::Written => "",
        };
        let view = match self.view {
            View::AsOfPublication => "as-of-publication",
            View::Unlocked => "as-of-publication-unlocked",
            View::Today => "today",
            View::Ordered => "ordered-today",
            View::TodayNeeded => "today-needed",
        };
        let installer = match self.installer {
            Installer::Own => "",
            Installer::OwnForPackage => " packages=needed",
            Installer::Npm => " installer=npm",
        };
        let effort = match self.effort {
            Effort::Least => " effort=least",
            Effort::Usual => "",
            Effort::Full => " effort=full",
        };
        write!(f, "toolchain={} registry={view}{installer}{steps}{effort}", self.rank + 1)
    }
}
