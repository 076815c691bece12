//! Gives a pure Python package that `CMake` builds the `CMake` of its publisher, because `CMake` writes its own templates into the wheel. Pure.

use crate::ecosystem::assist;
use crate::executor::subject::Plan;
use crate::recipe::{Install, Output};

/// GitHub's runners for Ubuntu followed the releases of `CMake` up to this one, and then kept it.
const OF_RUNNERS: &str = "cmake<=3.31.6";

/// Adds the requirement if the backend starts `CMake`. The registry's date then chooses the version.
pub(super) fn provide(plan: &mut Plan, is_built_on_runner: bool) {
    let Output::Python(step) = &plan.recipe.output else { return };
    let requires = |name: &str| step.requires.iter().any(|requirement| requirement.starts_with(name));
    if requires("scikit-build") && !requires("cmake") {
        let requirement = if is_built_on_runner { OF_RUNNERS } else { "cmake" };
        plan.assists.push(assist("build-tool", requirement, "the backend starts CMake, and the source names no version of it"));
        plan.recipe.install.push(Install::Pip { requirements: vec![requirement.to_owned()] });
    }
}
