//! Sorts the files of an image once its packages are compared: explained, inert, or a finding. Does no I/O.

use std::collections::HashSet;

use quorate_proto::Digest;

use super::{Ties, inert, name, shim, written};
use crate::contents::{Counts, Finding, Oddity};
use crate::installed::is_in_node_folder;
use crate::layer::{self, Content, Form, Node, has_code_name};

impl Ties<'_> {
    /// Sorts all files. Bytecode with a source is left as not checked. The files that the image's command names are not inert.
    pub(crate) fn conclude(&self, in_command: &[String]) -> (Counts, Vec<Finding>) {
        let started: HashSet<_> = in_command.iter().filter_map(|path| Some(self.tree.file(path)?.0)).collect();
        // An install script may put another package's program in the place of its own launcher, as esbuild does.
        let programs = self.tied.iter().filter_map(|path| self.tree.file(path)).filter(|(_, content)| content.form == Form::Elf);
        let programs: HashSet<_> = programs.map(|(path, content)| (name(path), content.digest)).collect();
        let skeleton = self.tree.below("etc/skel").filter(|(path, _)| self.tied.contains(path) || self.claimed.contains(path));
        let skeleton = skeleton.filter_map(|(path, node)| Some((name(path), node.content()?.digest))).collect();
        let (mut counts, mut findings) = (Counts::default(), Vec::new());
        for (path, node) in self.tree.nodes().filter(|(_, node)| node.kind != layer::Kind::Folder) {
            let content = node.content();
            let is_moved =
                content.is_some_and(|content| path.contains("node_modules/") && programs.contains(&(name(path), content.digest)));
            let is_written = content.is_some_and(|it| self.is_written(path, it));
            let is_diverted = self.diverted.contains(path) && !self.differing.contains_key(path);
            let is_tied = self.is_tied(path) || is_moved || is_written || is_diverted;
            let target = content.is_none().then(|| self.tree.file(path)).flatten();
            let oddity = match (self.differing.get(path), content.map(|content| &content.form)) {
                _ if is_tied => None,
                // Installers compile again what a package brought, and alternatives lead a link to another package.
                (_, Some(Form::Bytecode { .. })) if crate::bytecode::source_of(path).is_some() => Some(Oddity::NotChecked),
                (Some(Oddity::Changed(package)), None)
                    if package.to_string().starts_with("pkg:deb/") && target.is_some_and(|(real, _)| self.tied.contains(real)) =>
                {
                    Some(Oddity::Configured(package.clone()))
                }
                (Some(oddity), _) => Some(oddity.clone()),
                _ if self.claimed.contains(path) => None,
                _ => (started.contains(path) || self.is_unowned(path, node, &skeleton)).then_some(Oddity::Unowned),
            };
            if content.is_some() {
                counts.files += 1;
                counts.of_packages += u64::from(is_tied);
                counts.not_compared += u64::from(!is_tied && oddity.is_none() && self.claimed.contains(path));
            }
            let is_program = content.is_some_and(|content| content.is_compiled(path) || content.is_tar());
            findings.extend(oddity.map(|oddity| Finding {
                path: format!("/{path}"),
                digest: content.map(|content| content.digest),
                is_program,
                oddity,
            }));
        }
        (counts, findings)
    }

    /// Whether a package has this file, or the image says so.
    pub(crate) fn is_of_package(&self, path: &str) -> bool {
        self.is_tied(path) || self.claimed.contains(path)
    }

    /// Whether a file equals a member of a package, or was written for one.
    pub(crate) fn is_tied(&self, path: &str) -> bool {
        self.tied.contains(path) || self.tree.get(path).is_some_and(|(_, node)| self.is_inner(path, node))
    }

    /// Whether this is a file that an installer or a base image is known to write.
    fn is_written(&self, path: &str, content: &Content) -> bool {
        let started = shim::target(path, content).and_then(|target| self.tree.file(&target));
        written::is_service_stub(path, content)
            || written::is_of_environment(path, content)
            || started.is_some_and(|(real, _)| self.is_accounted_for(real))
    }

    /// Whether a file belongs to a package, or is code and so gets a finding of its own.
    fn is_accounted_for(&self, path: &str) -> bool {
        self.tied.contains(path) || self.claimed.contains(path) || self.tree.get(path).is_some_and(|(_, node)| node.is_code(path))
    }

    /// Whether a file or link that no package has needs an explanation. `skeleton` has the files that a new user gets.
    fn is_unowned(&self, path: &str, node: &Node, skeleton: &HashSet<(&str, Digest)>) -> bool {
        let is_emptied_code = node.content().is_some() && has_code_name(path);
        // Python loads plug-ins from a folder that names no package too.
        let is_nameless =
            |folder: &str| ["METADATA", "PKG-INFO"].iter().all(|record| self.tree.get(&format!("{folder}/{record}")).is_none());
        let is_stray_plugin = path.strip_suffix("/entry_points.txt").is_some_and(is_nameless);
        if node.is_code(path) || is_emptied_code || is_stray_plugin || self.is_added(path, node) {
            return true;
        }
        match node.content() {
            Some(content) => content.size_bytes > 0 && !skeleton.contains(&(name(path), content.digest)) && !inert::is_inert(path),
            None => self.is_hiding(path),
        }
    }

    /// Whether a link gives another name to something that needs no explanation under its own, or lets code come from outside the image.
    fn is_hiding(&self, link: &str) -> bool {
        let is_in_inert_folder = |folder: &str| inert::is_inert(&format!("{folder}/file"));
        match self.tree.get(&format!("{link}/.")) {
            None => has_code_name(link),
            Some((real, node)) if node.kind == layer::Kind::Folder => is_in_inert_folder(real) && !is_in_inert_folder(link),
            Some((real, _)) => {
                let is_hidden = !self.tied.contains(real) && !self.claimed.contains(real) && !has_code_name(real);
                is_hidden && (has_code_name(link) || (inert::is_inert(real) && !inert::is_inert(link)))
            }
        }
    }

    /// Whether a file or link that no package has lies among the files of a package, which may load it.
    fn is_added(&self, path: &str, node: &Node) -> bool {
        // Node loads a file below these folders whatever its name is.
        let is_for_node = path.contains("node_modules/") || is_in_node_folder(path);
        // Links in `node_modules` itself, in a scope and in `.bin` are the installer's.
        let is_installed_link = node.content().is_none()
            && path
                .rsplit_once("node_modules/")
                .is_some_and(|(_, rest)| rest.matches('/').count() == usize::from(rest.starts_with('@') || rest.starts_with(".bin/")));
        let is_cached_link = node.content().is_none() && written::in_yarn_cache(path).is_some_and(|within| within.starts_with(".bin/"));
        if is_installed_link || is_cached_link {
            return self.tree.file(path).is_some_and(|(real, _)| !self.is_accounted_for(real));
        }
        let is_closed = self.closed.contains(path) || path.match_indices('/').any(|(end, _)| self.closed.contains(&path[..end]));
        (is_closed || (is_for_node && node.content().is_some())) && !written::is_record(path)
    }
}
