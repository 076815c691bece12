//! Writes the subjects of risk signals that say more than a name, and finds the files that a signal is about.
//!
//! A signed signal has only the text of its subject. That text is never taken apart, because a path or a name may contain any separator.
//! Instead, the subjects that a file could have are written and compared as a whole.

use quorate_proto::account::Effect;
use quorate_proto::track_record::{Departure, DepartureKind};

use crate::capability::Capability;
use crate::contents::file_kinds::file_name;
use crate::contents::{Field, PackageFile};

/// Returns the subject for an install script that the earlier release had with another command.
pub(super) fn changed_script(name: &str) -> String {
    format!("{name} with another command")
}

/// Returns the subject for a field of the manifest at `path`.
pub(super) fn field_in(name: &str, path: &str) -> String {
    format!("{name} in {}", file_name(path))
}

/// Returns the subject for an install script of a dependency.
pub fn dependency_script(dependency: &str, script: &str) -> String {
    format!("{dependency} ({script})")
}

/// Returns whether `signal` is about `file` or one of its fields.
pub(crate) fn is_about(signal: &Departure, file: &PackageFile) -> bool {
    // `about` shortens a long subject, so the expected subject must take the same way.
    let has_subject = |subject: &str| Departure::new(signal.weight, signal.kind).about(subject).subject == signal.subject;
    let is_about_field = |field: &Field| match signal.kind {
        DepartureKind::InstallScript => has_subject(&field.name) || has_subject(&changed_script(&field.name)),
        DepartureKind::YoungDependency | DepartureKind::RegistryEntry => has_subject(&field.name),
        DepartureKind::UnexplainedMember => has_subject(&field_in(&field.name, &file.path)),
        DepartureKind::UnknownSetting => true,
        // The script is in another package, so the reviewer reads the manifests that list the dependencies.
        DepartureKind::DependencyScript => field.effect == Effect::Dependency,
        _ => false,
    };
    let is_used = |capability: Capability| has_subject(&capability.used_in(&file.path));
    has_subject(&file.path)
        || file.fields().iter().any(is_about_field)
        || (signal.kind == DepartureKind::Capability && Capability::ALL.into_iter().any(is_used))
}

#[cfg(test)]
mod tests {
    use quorate_proto::track_record::Weight;

    use super::*;
    use crate::packaging::npm::NpmPackaging;
    use crate::testing::package;

    #[test]
    fn a_signal_is_about_the_file_that_its_whole_subject_names() {
        let manifest = r#"{ "scripts": { "install": "make" }, "dependencies": { "core": "1" }, "bin": { "my tool": "a" } }"#;
        let published = package(&NpmPackaging, "demo.tgz", &[("package.json", manifest), ("a", ""), ("a b.js", ""), ("install", "")]);
        for (kind, subject, expected) in [
            (DepartureKind::UnexplainedMember, "a b.js".to_owned(), "a b.js"),
            (DepartureKind::Capability, Capability::Network.used_in("a b.js"), "a b.js"),
            (DepartureKind::InstallScript, changed_script("install"), "package.json"),
            (DepartureKind::YoungDependency, "core".to_owned(), "package.json"),
            (DepartureKind::DependencyScript, dependency_script("core", "postinstall"), "package.json"),
            (DepartureKind::UnexplainedMember, field_in("my tool", "package/package.json"), "package.json"),
        ] {
            let signal = Departure::new(Weight::Notable, kind).about(&subject);
            let files = published.members.iter().filter(|file| is_about(&signal, file));
            assert_eq!(files.map(|file| file.path.as_str()).collect::<Vec<_>>(), [expected], "{subject}");
        }
    }
}
